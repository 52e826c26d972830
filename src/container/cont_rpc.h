/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests about containers: to the pool's service, and to engines that hold targets of the pool.
 * Heads are those of pool/pool_rpc.h; pool.hdl is the pool handle the request is made with.
 */
#pragma once

#include <daos_cont.h>
#include "pool/pool_rpc.h"

#define CONT_RPC_VERSION 2
#define CONT_SNAP_NR_MAX 65536u

/** All requests, as in POOL_RPCS: cont_op_<function>(), and cont_<function>_handler(). */
#define CONT_RPCS(SVC, ENG)                                                                        \
	SVC(CREATE, create, cont_create)                                                           \
	SVC(DESTROY, destroy, cont_destroy)                                                        \
	SVC(OPEN, open, cont_open)                                                                 \
	SVC(CLOSE, close, cont_close)                                                              \
	SVC(QUERY, query, cont_query)                                                              \
	SVC(PROP_SET, prop_set, cont_prop_set)                                                     \
	SVC(LIST, list, cont_list)                                                                 \
	SVC(ATTR_LIST, attr, cont_attr_op)                                                         \
	SVC(ATTR_GET, attr, cont_attr_op)                                                          \
	SVC(ATTR_SET, attr, cont_attr_op)                                                          \
	SVC(ATTR_DEL, attr, cont_attr_op)                                                          \
	SVC(ALLOC_OIDS, alloc_oids, cont_alloc_oids)                                               \
	SVC(SNAP_CREATE, snap_create, cont_snap_op)                                                \
	SVC(SNAP_DESTROY, snap_destroy, cont_snap_op)                                              \
	SVC(SNAP_LIST, snap_list, cont_snap_op)                                                    \
	SVC(HDL_FIND, hdl_find, cont_hdl_find)    /* engines only */                               \
	SVC(SET_OWNER, set_owner, cont_set_owner) /* engines only: the control plane's */          \
	ENG(TGT_OPEN, tgt_open, cont_tgt_open)    /* sent only by earlier releases */              \
	ENG(TGT_CLOSE, tgt_close, cont_tgt_close)                                                  \
	ENG(TGT_DESTROY, tgt_destroy, cont_tgt_destroy)                                            \
	ENG(TGT_SNAPS, tgt_snaps, cont_tgt_snaps)                                                  \
	SVC(ACL_CHANGE, acl_change, cont_acl_change)                                               \
	SVC(FILTER, filter, cont_filter)                                                           \
	SVC(LABEL_MEND, label_mend, cont_label_mend) /* engines only: the control plane's */ \
	SVC(SET_KEY, set_key, cont_set_key)                                                        \
	SVC(LIMIT_ASK, limit_ask, cont_limit_ask) /* engines only */                               \
	ENG(TGT_LIMITS, tgt_limits, cont_tgt_limits)                                               \
	ENG(TGT_FETCH, tgt_fetch, cont_hdl_find) \
	SVC(ROLLBACK, rollback, cont_history) \
	SVC(MOMENT_FIND, moment_find, cont_history) \
	SVC(HISTORY_QUERY, history_query, cont_history) \
	SVC(HISTORY_TRIM, history_trim, cont_history) /* engines only */ \
	SVC(HISTORY_UNLOCK, history_unlock, cont_history_unlock) /* engines only: the control plane's */ \
	ENG(TGT_HISTORY_SPACE, tgt_history_space, cont_tgt_history_space) \
	SVC(EVICTION_QUERY, eviction_query, cont_history) \
	SVC(MOMENT_PIN, moment_pin, cont_moment_pin) \
	SVC(CREATE_BEGIN, create, cont_create) \
	SVC(CREATE_END, create_end, cont_create_end) \
	SVC(CALENDAR, calendar, cont_history) \
	ENG(TGT_PURGED, tgt_purged, cont_tgt_purged) \
	SVC(SESSION, session, cont_session) \
	SVC(LOSSES, losses, cont_losses)

enum cont_rpc {
#define CONT_RPC_ID(id, fn, msg) CONT_##id,
	CONT_RPCS(CONT_RPC_ID, CONT_RPC_ID)
#undef CONT_RPC_ID
		CONT_RPC_NR,
};
#define CONT_OPC(idx) CRT_OPC(CRT_MOD_CONT, CONT_RPC_VERSION, idx)

/**
 * All snapshots of a container, ascending. Lists overtake each other on their way to the targets, which keep the one with the highest
 * version: the time of its reading, by the hybrid clock of the leader that read it.
 */
struct cont_snaps {
	uint64_t             version;
	struct crt_u64_array epochs;
	/** A struct cont_timeline of the same version. It is a separate field, because messages grow only at their end. */
	struct crt_u64_array timeline;
};
CRT_FIELD_TYPE(cont_snaps, struct cont_snaps)
enum cont_measure { CONT_OPS, CONT_BYTES, CONT_MEASURE_NR };
/** max_iops and max_bw of a container or a pool; 0: none. @version as in struct cont_snaps; 0: the sender knows of no limits. */
struct cont_limits {
	uint64_t version;
	uint64_t rates[CONT_MEASURE_NR];
};
CRT_FIELD_TYPE(cont_limits, struct cont_limits)
struct cont_amounts {
	uint64_t of[CONT_MEASURE_NR];
};
CRT_FIELD_TYPE(cont_amounts, struct cont_amounts)
CRT_FIELD_TYPE(cont_info, daos_cont_info_t)
struct cont_infos {
	uint32_t          nr;
	daos_cont_info_t *v;
};
CRT_FIELD_TYPE(cont_infos, struct cont_infos)

/** A container that need not be open: by label, or by UUID when there is none. */
#define CONT_NAME(F) F(string, label) F(uuid, cont)
/** One that is: the handle. */
#define CONT_HDL(F)  F(uuid, cont) F(handle, cont_hdl)

/** @seal: struct seal_conf, if the properties ask for one. */
#define CONT_CREATE_IN(F)  POOL_IN_HEAD(F) F(uuid, cont) F(iov, props) F(iov, seal)
#define CONT_CREATE_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_create, CONT_CREATE_IN, CONT_CREATE_OUT)

/** Ends what CREATE_BEGIN has begun (cont_svc_creation.h). */
#define CONT_CREATE_END_IN(F)  POOL_IN_HEAD(F) F(uuid, cont) F(bool, abandons)
#define CONT_CREATE_END_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_create_end, CONT_CREATE_END_IN, CONT_CREATE_END_OUT)

#define CONT_DESTROY_IN(F)  POOL_IN_HEAD(F) CONT_NAME(F) F(bool, force)
#define CONT_DESTROY_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_destroy, CONT_DESTROY_IN, CONT_DESTROY_OUT)

/** @seal_version: SEAL_CONF_VERSION of the sender; 0 of releases that seal nothing. @seal: empty if the values are plain. */
#define CONT_OPEN_IN(F)  POOL_IN_HEAD(F) CONT_NAME(F) F(handle, cont_hdl) F(uint64_t, flags) F(uint32_t, seal_version) \
	F(bool, knows_copies) F(bool, knows_sessions)
#define CONT_OPEN_OUT(F) POOL_OUT_HEAD(F) F(uuid, cont) F(uint64_t, capas) F(cont_info, info) F(iov, props) \
	F(uint32_t, seal_version) F(iov, seal) F(uint64_t, snapshot) /* not 0: all reads use it (cont_copy.h) */ \
	F(uint64_t, last_rollback) F(iov, calendar) F(iov, shape) /* DAOS_POOL_SHAPE_ATTR */
CRT_RPC_DECLARE(cont_open, CONT_OPEN_IN, CONT_OPEN_OUT)

#define CONT_CLOSE_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F)
#define CONT_CLOSE_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_close, CONT_CLOSE_IN, CONT_CLOSE_OUT)

#define CONT_QUERY_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F) F(bool, prop_all) F(u32s, prop_types)
#define CONT_QUERY_OUT(F) POOL_OUT_HEAD(F) F(cont_info, info) F(iov, props)
CRT_RPC_DECLARE(cont_query, CONT_QUERY_IN, CONT_QUERY_OUT)

#define CONT_PROP_SET_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F) F(iov, props)
#define CONT_PROP_SET_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_prop_set, CONT_PROP_SET_IN, CONT_PROP_SET_OUT)

/** Each as a label with the UUID for its value. @wrong_labels: to engines only, as cont_labels_check() has them */
#define CONT_LIST_IN(F)  POOL_IN_HEAD(F)
#define CONT_LIST_OUT(F) POOL_OUT_HEAD(F) F(pool_attrs, conts) F(pool_attrs, wrong_labels)
CRT_RPC_DECLARE(cont_list, CONT_LIST_IN, CONT_LIST_OUT)

/** As POOL_ACL_CHANGE, without OVERWRITE. */
#define CONT_ACL_CHANGE_IN(F)                                                                      \
	POOL_IN_HEAD(F) CONT_HDL(F) F(uint32_t, change) F(iov, acl) F(uint32_t, principal_type) F(string, principal)
#define CONT_ACL_CHANGE_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_acl_change, CONT_ACL_CHANGE_IN, CONT_ACL_CHANGE_OUT)

/**
 * The containers that @parts match: three numbers each, function, key and value of struct daos_pool_cont_filter_part; with @any
 * one of them is enough. @infos belong to @conts, which are as CONT_LIST has them.
 */
#define CONT_FILTER_IN(F)  POOL_IN_HEAD(F) F(bool, any) F(u64s, parts)
#define CONT_FILTER_OUT(F) POOL_OUT_HEAD(F) F(pool_attrs, conts) F(cont_infos, infos)
CRT_RPC_DECLARE(cont_filter, CONT_FILTER_IN, CONT_FILTER_OUT)

/** @generation: of the sender's session, or 0. A fenced one gets -DER_EVICTED for a change. */
#define CONT_ATTR_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F) F(pool_attrs, attrs) F(uint64_t, generation)
#define CONT_ATTR_OUT(F) POOL_OUT_HEAD(F) F(pool_attrs, attrs)
CRT_RPC_DECLARE(cont_attr_op, CONT_ATTR_IN, CONT_ATTR_OUT)

#define CONT_ALLOC_OIDS_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F) F(uint64_t, num)
#define CONT_ALLOC_OIDS_OUT(F) POOL_OUT_HEAD(F) F(uint64_t, oid)
CRT_RPC_DECLARE(cont_alloc_oids, CONT_ALLOC_OIDS_IN, CONT_ALLOC_OIDS_OUT)

/**
 * CREATE returns one epoch, the same for the same number in lo; LIST all, with a name for each that ends with NUL ("": none); DESTROY
 * takes those in lo..hi. LIST also tells whether lo is a moment of the history.
 */
#define CONT_SNAP_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F) F(uint64_t, lo) F(uint64_t, hi) F(string, name)
#define CONT_SNAP_OUT(F) POOL_OUT_HEAD(F) F(u64s, epochs) F(iov, names) F(bool, is_moment)
CRT_RPC_DECLARE(cont_snap_op, CONT_SNAP_IN, CONT_SNAP_OUT)

/**
 * ROLLBACK returns to @epoch. MOMENT_FIND returns the last @moment up to @epoch. HISTORY_QUERY returns the newest @moment and the
 * other fields. HISTORY_TRIM has no handle, and its @epoch is the cut of cont_history_begin().
 * With @by_time, the @epoch of MOMENT_FIND is a time of day. Replies to clients carry the pool's @calendar if it has leads. CALENDAR
 * also returns calendar_confirmed_ns().
 */
#define CONT_HISTORY_IN(F) POOL_IN_HEAD(F) CONT_HDL(F) F(uint64_t, epoch) F(bool, by_time)
#define CONT_HISTORY_OUT(F) \
	POOL_OUT_HEAD(F) F(uint64_t, moment) F(uint64_t, oldest) F(uint64_t, hours_from) F(uint64_t, seconds_from) F(uint64_t, bytes) \
	F(iov, calendar) F(uint64_t, confirmed_ns)
CRT_RPC_DECLARE(cont_history, CONT_HISTORY_IN, CONT_HISTORY_OUT)

/** @step: enum cont_session_step, which says what the other fields mean. Locks are in the form of cont_lock_encode(). */
#define CONT_SESSION_IN(F) \
	POOL_IN_HEAD(F) CONT_HDL(F) F(uint32_t, step) F(uint32_t, flags) F(uint64_t, id) F(uint64_t, token) F(uint64_t, serial) \
	F(uint32_t, timeout_s) F(uint32_t, pid) F(string, program) F(u64s, files) F(u64s, report) \
	F(uint64_t, file) F(u64s, held) F(u64s, waiting) F(u64s, want)
#define CONT_SESSION_OUT(F) \
	POOL_OUT_HEAD(F) F(uint32_t, verdict) F(uint64_t, token) F(uint64_t, generation) F(uint64_t, serial) F(u64s, files) \
	F(u64s, recalls) F(u64s, other) F(iov, text)
CRT_RPC_DECLARE(cont_session, CONT_SESSION_IN, CONT_SESSION_OUT)

/** @action: enum cont_pin_action, which says what the other fields mean. */
#define CONT_MOMENT_PIN_IN(F) \
	POOL_IN_HEAD(F) CONT_HDL(F) F(uint32_t, action) F(uint64_t, epoch) F(uint64_t, id) F(uint32_t, seconds) F(string, name)
#define CONT_MOMENT_PIN_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_moment_pin, CONT_MOMENT_PIN_IN, CONT_MOMENT_PIN_OUT)

/** See cont_losses.h. An engine needs no handle. @losses: struct cont_loss */
#define CONT_LOSSES_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F) F(uint32_t, action) F(uint32_t, weakest)
#define CONT_LOSSES_OUT(F) POOL_OUT_HEAD(F) F(u64s, losses) F(uint32_t, weakest) F(uint32_t, verdict) F(uint64_t, weak_since)
CRT_RPC_DECLARE(cont_losses, CONT_LOSSES_IN, CONT_LOSSES_OUT)

#define CONT_HISTORY_UNLOCK_IN(F)  POOL_IN_HEAD(F) CONT_NAME(F)
#define CONT_HISTORY_UNLOCK_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_history_unlock, CONT_HISTORY_UNLOCK_IN, CONT_HISTORY_UNLOCK_OUT)

#define CONT_TGT_HISTORY_SPACE_IN(F)  F(uuid, pool) F(uuid, cont)
#define CONT_TGT_HISTORY_SPACE_OUT(F) F(int32_t, rc) F(uint64_t, bytes)
CRT_RPC_DECLARE(cont_tgt_history_space, CONT_TGT_HISTORY_SPACE_IN, CONT_TGT_HISTORY_SPACE_OUT)

/** @ranges: struct vos_rollback. @tgt_nr targets in service have nothing left of the first @purged_nr (cont_prune.h). */
#define CONT_TGT_PURGED_IN(F)  F(uuid, pool) F(uuid, cont) F(uint32_t, map_version) F(u64s, ranges)
#define CONT_TGT_PURGED_OUT(F) F(int32_t, rc) F(uint32_t, tgt_nr) F(uint32_t, purged_nr)
CRT_RPC_DECLARE(cont_tgt_purged, CONT_TGT_PURGED_IN, CONT_TGT_PURGED_OUT)

/**
 * Fetches a handle and its container's variables (cont_iv.c): CONT_HDL_FIND from the leader, and CONT_TGT_FETCH from a relay.
 * With a null handle, the leader returns only the snapshots, or -DER_NONEXIST.
 * @askers: the ranks that will keep a copy; NULL means the sender. The leader adds the pool's map if it is newer than
 * @map_version, and with @wants_props the pool's properties as in POOL_TGT_UPDATE.
 */
#define CONT_HDL_FIND_IN(F) \
	POOL_IN_HEAD(F) CONT_HDL(F) F(uint32_t, map_version) F(ranks, askers) F(bool, wants_props) F(bool, knows_timeline)
#define CONT_HDL_FIND_OUT(F) \
	POOL_OUT_HEAD(F) \
	F(uint64_t, flags) \
	F(uint64_t, capas) \
	F(uuid, pool_hdl) \
	F(cont_snaps, snaps) \
	F(iov, map) \
	F(ranks, svc_ranks) F(uint64_t, user) F(cont_limits, limits) F(cont_limits, pool_limits) F(iov, pool_props) \
		F(u64s, timeline) F(iov, losses) F(uint32_t, weakest) F(uint32_t, ec_cell_bytes) F(bool, has_csums)
CRT_RPC_DECLARE(cont_hdl_find, CONT_HDL_FIND_IN, CONT_HDL_FIND_OUT)

#define CONT_SET_OWNER_IN(F)  POOL_IN_HEAD(F) CONT_NAME(F) F(string, user) F(string, group)
#define CONT_SET_OWNER_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_set_owner, CONT_SET_OWNER_IN, CONT_SET_OWNER_OUT)

/** Where index and property disagree about a label, believe one of them. NONEXIST the index has none | EXIST it is another's */
#define CONT_LABEL_MEND_IN(F)  POOL_IN_HEAD(F) F(uuid, cont) F(bool, by_index)
#define CONT_LABEL_MEND_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_label_mend, CONT_LABEL_MEND_IN, CONT_LABEL_MEND_OUT)

/** Two struct seal_conf that differ in the wrapped key. MISMATCH: it is not @before any more */
#define CONT_SET_KEY_IN(F)  POOL_IN_HEAD(F) CONT_HDL(F) F(iov, before) F(iov, after)
#define CONT_SET_KEY_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(cont_set_key, CONT_SET_KEY_IN, CONT_SET_KEY_OUT)

/** A target has used @owed beyond what it was granted, and may use @granted, of @wanted, after @wait_ns. @cont null: of the pool. */
#define CONT_LIMIT_ASK_IN(F)  POOL_IN_HEAD(F) F(uuid, cont) F(cont_amounts, owed) F(cont_amounts, wanted)
#define CONT_LIMIT_ASK_OUT(F) POOL_OUT_HEAD(F) F(cont_limits, limits) F(cont_amounts, granted) F(uint64_t, wait_ns)
CRT_RPC_DECLARE(cont_limit_ask, CONT_LIMIT_ASK_IN, CONT_LIMIT_ASK_OUT)

#define CONT_TGT_OPEN_IN(F)                                                                        \
	F(uuid, pool) CONT_HDL(F) F(uuid, pool_hdl) F(uint64_t, flags) F(uint64_t, capas) F(cont_snaps, snaps) F(uint64_t, user) \
	F(cont_limits, limits) F(cont_limits, pool_limits)
#define CONT_TGT_OPEN_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(cont_tgt_open, CONT_TGT_OPEN_IN, CONT_TGT_OPEN_OUT)

/**
 * Closes @hdls, or with @closes_others all handles but @open_hdls, which are sorted. Both are UUIDs of 16 bytes each.
 * With @drains, the reply waits for the changes that have passed the check of a closed handle.
 * A request with @sought closes nothing. @lacks_sought: the engine has none of those handles, and must fetch them to use them.
 */
#define CONT_TGT_CLOSE_IN(F)  F(uuid, pool) F(iov, hdls) F(bool, closes_others) F(iov, open_hdls) F(bool, drains) F(iov, sought)
#define CONT_TGT_CLOSE_OUT(F) F(int32_t, rc) F(bool, lacks_sought)
CRT_RPC_DECLARE(cont_tgt_close, CONT_TGT_CLOSE_IN, CONT_TGT_CLOSE_OUT)

/** Close its handles and destroy its shards. */
#define CONT_TGT_DESTROY_IN(F)  F(uuid, pool) F(uuid, cont)
#define CONT_TGT_DESTROY_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(cont_tgt_destroy, CONT_TGT_DESTROY_IN, CONT_TGT_DESTROY_OUT)

/**
 * @none_new: a snapshot was removed, so the list has none that a target could refuse as too late.
 * @doubted: the list is that of a recovered service. @removed then says what the targets know better (vos_spared.h). It has the
 * first intact epoch of each tier of moments, or 0, and then a 1 for each removed snapshot of the list. Earlier releases send none.
 * If @hold_version is not 0, the targets only wait until no target that has left by that version of the map serves reads.
 */
#define CONT_TGT_SNAPS_IN(F) \
	F(uuid, pool) \
	F(uuid, cont) F(cont_snaps, snaps) F(bool, none_new) F(u64s, timeline) F(bool, doubted) F(uint32_t, hold_version)
#define CONT_TGT_SNAPS_OUT(F) F(int32_t, rc) F(bool, knows_timeline) F(u64s, removed)
CRT_RPC_DECLARE(cont_tgt_snaps, CONT_TGT_SNAPS_IN, CONT_TGT_SNAPS_OUT)

/** They were set. @cont null: of the pool. */
#define CONT_TGT_LIMITS_IN(F)  F(uuid, pool) F(uuid, cont) F(cont_limits, limits)
#define CONT_TGT_LIMITS_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(cont_tgt_limits, CONT_TGT_LIMITS_IN, CONT_TGT_LIMITS_OUT)

/** May a snapshot be called that? It is a file name, too. */
bool cont_snap_name_is_valid(const char *name);

extern const struct crt_proto cont_proto_client;
