/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests of the pool service and of the targets of a pool. Requests to the service begin with the
 * pool's UUID, their replies with struct pool_out_head: a replica that doesn't lead says who does.
 */
#pragma once

#include <daos_pool.h>
#include "cart/crt.h"
#include "pool/pool_status.h"

#define POOL_RPC_VERSION    1
#define POOL_ATTR_NR_MAX    65536u
#define POOL_ATTR_BYTES_MAX (1u << 20) /**< of all values of a request */

/**
 * All requests: name, function, format. SVC go to the leader of the pool's service, which runs pool_op_<function>(); ENG to an
 * engine, which runs pool_<function>_handler(). The order is that of the numbers on the wire: a new one comes last.
 */
#define POOL_RPCS(SVC, ENG)                                                                        \
	ENG(SVC_CREATE, svc_create, pool_svc_create)                                               \
	ENG(SVC_STOP, svc_stop, pool_svc_stop)                                                     \
	SVC(CONNECT, connect, pool_connect)                                                        \
	SVC(DISCONNECT, disconnect, pool_disconnect)                                               \
	SVC(QUERY, query, pool_query)                                                              \
	SVC(QUERY_TGTS, query_tgts, pool_query_tgts)                                               \
	SVC(ATTR_LIST, attr_list, pool_attr_op)                                                    \
	SVC(ATTR_GET, attr_get, pool_attr_op)                                                      \
	SVC(ATTR_SET, attr_set, pool_attr_op)                                                      \
	SVC(ATTR_DEL, attr_del, pool_attr_op)                                                      \
	SVC(PROP_SET, prop_set, pool_prop_set)             /* engines only: the control plane's */ \
	SVC(ACL_CHANGE, acl_change, pool_acl_change)       /* engines only */                      \
	SVC(EVICT, evict, pool_evict)                      /* engines only */                      \
	SVC(DESTROY_PREP, destroy_prep, pool_destroy_prep) /* engines only */                      \
	SVC(MAP_CHANGE, map_change, pool_map_change)       /* engines only */                      \
	ENG(TGT_CREATE, tgt_create, pool_tgt_create)                                               \
	ENG(TGT_DESTROY, tgt_destroy, pool_tgt_destroy)                                            \
	ENG(TGT_QUERY, tgt_query, pool_tgt_query)                                                  \
	ENG(TGT_UPDATE, tgt_update, pool_tgt_update)                                               \
	ENG(TGT_HDLS_CLOSE, tgt_hdls_close, pool_tgt_hdls_close)                                   \
	ENG(TGT_HEAL, tgt_heal, pool_tgt_heal)                                                     \
	SVC(SVC_RESIGN, resign, pool_svc_resign)                                                   \
	ENG(TGT_IDS, tgt_ids, pool_tgt_old_ids)                                                    \
	ENG(SVC_STATE, svc_state, pool_svc_state)                                                  \
	SVC(WITNESS, witness, pool_witness) \
	ENG(TGT_PROBE, tgt_probe, pool_tgt_probe) \
	ENG(TGT_PATHS, tgt_paths, pool_tgt_paths)

enum pool_rpc {
#define POOL_RPC_ID(id, fn, msg) POOL_##id,
	POOL_RPCS(POOL_RPC_ID, POOL_RPC_ID)
#undef POOL_RPC_ID
		POOL_RPC_NR,
};
#define POOL_OPC(idx) CRT_OPC(CRT_MOD_POOL, POOL_RPC_VERSION, idx)

/** Attributes: names with values, or names alone. */
struct pool_attr {
	char   *name;
	d_iov_t value;
};
struct pool_attrs {
	uint32_t          nr;
	struct pool_attr *v;
};
CRT_FIELD_TYPE(pool_attrs, struct pool_attrs)
CRT_FIELD_TYPE(pool_space, struct daos_pool_space)
CRT_FIELD_TYPE(pool_status, struct pool_status)

/** How every reply of a service begins. */
struct pool_out_head {
	int32_t  rc;
	bool     begun; /**< the service looked at it; false: nothing was changed */
	bool     hint_valid;
	uint32_t hint_rank;
	uint64_t hint_term;
	uint64_t time; /**< HLC of the service, 0 where it doesn't lead: names of operations are made from it */
};
#define POOL_OUT_HEAD(F)                                                                           \
	F(int32_t, rc) F(bool, begun) F(bool, hint_valid) F(uint32_t, hint_rank) F(uint64_t, hint_term) F(uint64_t, time)
/** How every request to a service begins. */
struct pool_in_head {
	crt_uuid_t pool;
	crt_uuid_t hdl; /**< of the pool; null: the control plane, through an engine */
	uint64_t   op_time;   /**< with op_who the operation's name, a struct dtx_id: the same in all copies of the */
	crt_uuid_t op_who;    /**< request, and no other's. Not looked at where nothing is changed */
};
#define POOL_IN_HEAD(F) F(uuid, pool) F(handle, hdl) F(uint64_t, op_time) F(uuid, op_who)

/** CRT_RPC_DEFINE for a request to the leader: it and its reply begin with these heads. */
#define POOL_SVC_RPC_DEFINE(name, IN, OUT)                                                         \
	static_assert(offsetof(struct name##_in, pool) == 0 &&                                    \
			   offsetof(struct name##_in, op_who) == offsetof(struct pool_in_head, op_who), "in head"); \
	static_assert(offsetof(struct name##_out, rc) == 0 &&                                     \
			   offsetof(struct name##_out, time) == offsetof(struct pool_out_head, time), "out head"); \
	CRT_RPC_DEFINE(name, IN, OUT)

/** Create a replica; with @bootstrap the first leader, which writes the initial content. @props: encoded list. */
#define POOL_SVC_CREATE_IN(F)                                                                      \
	F(uuid, pool) F(ranks, svc_ranks) F(ranks, ranks) F(u32s, nodes) F(uint32_t, tgts_per_rank) F(uint64_t, bytes)  \
	F(bool, bootstrap) F(iov, props) F(u32s, groups)
#define POOL_SVC_CREATE_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(pool_svc_create, POOL_SVC_CREATE_IN, POOL_SVC_CREATE_OUT)

#define POOL_SVC_STOP_IN(F)  F(uuid, pool) F(bool, destroy)
#define POOL_SVC_STOP_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(pool_svc_stop, POOL_SVC_STOP_IN, POOL_SVC_STOP_OUT)

/**
 * Asks an engine what it holds of a pool's service; the members are those of struct rdb_status. With @seize_epoch the replica first
 * becomes the service of that epoch. With @wants_map the reply has the engine's pool map, if it knows one, whatever @rc is.
 * @copies: the copies that the replica knows of. Errors: NOTREPLICA it has no replica that works | AGAIN the engine is starting
 */
#define POOL_SVC_STATE_IN(F) F(uuid, pool) F(uint32_t, seize_epoch) F(bool, wants_map)
#define POOL_SVC_STATE_OUT(F)                                                                      \
	F(int32_t, rc) F(uint64_t, last_term) F(uint64_t, last_index) F(uint32_t, voter_nr) F(bool, votes) F(bool, leads) \
	F(bool, fenced) F(u32s, copies) F(iov, map)
CRT_RPC_DECLARE(pool_svc_state, POOL_SVC_STATE_IN, POOL_SVC_STATE_OUT)

/** @map: sent when newer than the version the caller has. So are the @losses (pool_losses.h) of the replies below. */
#define POOL_INFO_OUT(F) F(uint32_t, map_version) F(iov, map) F(ranks, svc_ranks) F(uint32_t, leader) F(pool_space, space)
#define POOL_CONNECT_RENEW (1ull << 63) /**< The only flag: the handle is open, and @cred has its user's present groups. */
#define POOL_CONNECT_IN(F)  POOL_IN_HEAD(F) F(uint64_t, flags) F(uint64_t, bits) F(iov, cred)
#define POOL_CONNECT_OUT(F) POOL_OUT_HEAD(F) F(uint64_t, capas) POOL_INFO_OUT(F) F(pool_status, status) F(iov, losses)
CRT_RPC_DECLARE(pool_connect, POOL_CONNECT_IN, POOL_CONNECT_OUT)

#define POOL_DISCONNECT_IN(F)  POOL_IN_HEAD(F)
#define POOL_DISCONNECT_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(pool_disconnect, POOL_DISCONNECT_IN, POOL_DISCONNECT_OUT)

/** @bits: DPI_SPACE asks the targets. @props: those of @prop_types, or all. copied_*: since data was copied last to restore redundancy,
 *  of @todo_objs; then @left_s, @next, @svc_lacks and @outlook as struct pool_outlook has them. @too_wide: with DPI_SPACE or
 *  POOL_QUERY_HEALTH, a class of erasure code that objects have, and too few nodes are left for. @svc_bytes: what the
 *  service's database holds, and @svc_bytes_max: what users can fill of it. @redun_shortfall: with POOL_QUERY_HEALTH, how far
 *  the weakest container or redundant object is below the pool's rd_fac plus @redun_surplus. That is for the control plane: how
 *  far the lowest rd_fac of a container is above the pool's. */
#define POOL_QUERY_HEALTH (1ull << 63)
#define POOL_QUERY_EXTRAS (1ull << 62) /**< of the control plane: all @props, and the prop_extras() that are not 0 */
#define POOL_QUERY_STANDBYS (1ull << 61) /**< of the control plane: @svc_ranks has not only the voters */
#define POOL_QUERY_IN(F)                                                                           \
	POOL_IN_HEAD(F) F(uint64_t, bits) F(uint32_t, map_version) F(bool, prop_all) F(u32s, prop_types)
#define POOL_QUERY_OUT(F) POOL_OUT_HEAD(F) POOL_INFO_OUT(F) F(iov, props) F(uint64_t, copied_objs) F(uint64_t, copied_recs) \
	F(uint64_t, copied_bytes) F(uint64_t, todo_objs) F(uint32_t, left_s) F(uint32_t, next) F(string, outlook) F(uint32_t, too_wide) \
	F(uint32_t, svc_lacks) F(pool_status, status) F(uint64_t, svc_bytes) F(uint64_t, svc_bytes_max) F(iov, losses) \
	F(uint32_t, redun_shortfall) F(uint32_t, redun_surplus) F(uint64_t, date_delay_s)
CRT_RPC_DECLARE(pool_query, POOL_QUERY_IN, POOL_QUERY_OUT)

/** @states: enum pool_comp_status; @space: of each four numbers, tier 0 total, free, tier 1 total, free. */
#define POOL_QUERY_TGTS_IN(F)  POOL_IN_HEAD(F) F(uint32_t, rank) F(u32s, tgts)
#define POOL_QUERY_TGTS_OUT(F) POOL_OUT_HEAD(F) F(u32s, states) F(u64s, space)
CRT_RPC_DECLARE(pool_query_tgts, POOL_QUERY_TGTS_IN, POOL_QUERY_TGTS_OUT)

#define POOL_ATTR_IN(F)  POOL_IN_HEAD(F) F(pool_attrs, attrs)
#define POOL_ATTR_OUT(F) POOL_OUT_HEAD(F) F(pool_attrs, attrs)
CRT_RPC_DECLARE(pool_attr_op, POOL_ATTR_IN, POOL_ATTR_OUT)

#define POOL_PROP_SET_IN(F)  POOL_IN_HEAD(F) F(iov, props)
#define POOL_PROP_SET_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(pool_prop_set, POOL_PROP_SET_IN, POOL_PROP_SET_OUT)

/** Let the replicas elect a leader anew. Errors: NO_PERM the handle may only read */
#define POOL_SVC_RESIGN_IN(F)  POOL_IN_HEAD(F)
#define POOL_SVC_RESIGN_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(pool_svc_resign, POOL_SVC_RESIGN_IN, POOL_SVC_RESIGN_OUT)

enum pool_acl_change { POOL_ACL_OVERWRITE, POOL_ACL_UPDATE, POOL_ACL_DELETE };
/** @acl: struct daos_acl; @principal: for DELETE, of type @principal_type. Returns the list as it is then. */
#define POOL_ACL_CHANGE_IN(F)  POOL_IN_HEAD(F) F(uint32_t, change) F(iov, acl) F(uint32_t, principal_type) F(string, principal)
#define POOL_ACL_CHANGE_OUT(F) POOL_OUT_HEAD(F) F(iov, acl)
CRT_RPC_DECLARE(pool_acl_change, POOL_ACL_CHANGE_IN, POOL_ACL_CHANGE_OUT)

/** Close handles: of programs on @machine, or "": all of them. */
#define POOL_EVICT_IN(F)  POOL_IN_HEAD(F) F(string, machine)
#define POOL_EVICT_OUT(F) POOL_OUT_HEAD(F) F(uint32_t, count)
CRT_RPC_DECLARE(pool_evict, POOL_EVICT_IN, POOL_EVICT_OUT)

/** Errors: BUSY there are handles, and not @force, or containers, and not @recursive. */
#define POOL_DESTROY_PREP_IN(F)  POOL_IN_HEAD(F) F(bool, force) F(bool, recursive)
#define POOL_DESTROY_PREP_OUT(F) POOL_OUT_HEAD(F)
CRT_RPC_DECLARE(pool_destroy_prep, POOL_DESTROY_PREP_IN, POOL_DESTROY_PREP_OUT)

enum pool_map_change {
	POOL_MAP_EXCLUDE,
	POOL_MAP_REINTEGRATE,
	POOL_MAP_DRAIN,
	POOL_MAP_EXTEND,
	POOL_MAP_REBUILD,       /**< without ranks: copy what lost ranks had, without waiting for them */
	POOL_MAP_REBUILD_STOP,  /**< the same: leave it, until that is asked for again */
	POOL_MAP_HEAL_EVAL,     /**< the same: deal with ranks that have failed as self_heal says by now */
	POOL_MAP_DISK_FAILED,   /**< of an engine: targets @tgts of the one rank lie on a device that is faulty */
	POOL_MAP_DISK_LOST,     /**< the same: the device is replaced, and what the targets had is lost */
	POOL_MAP_SHARD_DAMAGED, /**< the same: both at once, if others have the data; the engine then empties the shards */
	POOL_MAP_ACCEPT_LOSS,   /**< Lost groups continue with the data that is left. The absent @ranks, if any, are given up. */
	POOL_MAP_SHARD_REWOUND, /**< of an engine: one target has gone back in time. @nodes holds the engine's map version */
	POOL_MAP_DISK_SPARE,    /**< of an engine: could the pool lose targets @tgts without losing data? It changes nothing */
	POOL_MAP_PAGE_LOST, /**< of an engine: like DISK_FAILED, if others have the data; @force: the shard is open, and returns */
	POOL_MAP_CONFIRM_TIME,  /**< without ranks: the system time is right. The map does not change */
	POOL_MAP_ACCEPT_HIDDEN, /**< Like ACCEPT_LOSS, but old copies give errors. */
	POOL_MAP_CHANGE_NR
};
static_assert(POOL_MAP_ACCEPT_HIDDEN == 15, "daos_server sends this number");
static inline bool
pool_change_accepts_loss(uint32_t change)
{
	return change == POOL_MAP_ACCEPT_LOSS || change == POOL_MAP_ACCEPT_HIDDEN;
}
/**
 * Change the states of targets @tgts of each of @ranks, without a list of all. @force: exclude more than the redundancy
 * factor allows. @nodes, @groups: of new @ranks, as for POOL_SVC_CREATE. @untold: ranks that don't know yet.
 * Errors: RF | NONEXIST no such target, or its shards are gone and have no copies | EXIST the pool has such a rank
 */
#define POOL_MAP_CHANGE_IN(F)                                                                      \
	POOL_IN_HEAD(F) F(uint32_t, change) F(ranks, ranks) F(u32s, tgts) F(bool, force) F(u32s, nodes) F(u32s, groups)
#define POOL_MAP_CHANGE_OUT(F) POOL_OUT_HEAD(F) F(uint32_t, map_version) F(u32s, untold)
CRT_RPC_DECLARE(pool_map_change, POOL_MAP_CHANGE_IN, POOL_MAP_CHANGE_OUT)

/** Make the shards of this rank, on its first @tgt_nr targets. All or nothing. */
#define POOL_TGT_CREATE_IN(F)  F(uuid, pool) F(uint32_t, tgt_nr) F(uint64_t, meta_bytes) F(uint64_t, data_bytes)
#define POOL_TGT_CREATE_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(pool_tgt_create, POOL_TGT_CREATE_IN, POOL_TGT_CREATE_OUT)

#define POOL_TGT_DESTROY_IN(F)  F(uuid, pool)
#define POOL_TGT_DESTROY_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(pool_tgt_destroy, POOL_TGT_DESTROY_IN, POOL_TGT_DESTROY_OUT)

/** @space as in POOL_QUERY_TGTS, by target index. @scrub: enum pool_scrub_count, the sums of all. @widest: if asked
 *  for, the class of erasure code with most cells. @verify_since: 0, or an epoch after which the shards in service are to read
 *  all that they store. @verified: enum pool_verified, the worst of those shards. @supplier1: 0, or one more than the index of a
 *  target of the sender that supplies repairs (pool_suppliers.h). @widest_in: null, or the only container that counts for
 *  @widest. */
#define POOL_TGT_QUERY_IN(F)  F(uuid, pool) F(bool, asks_widest) F(uint64_t, verify_since) F(uint32_t, supplier1) F(uuid, widest_in)
#define POOL_TGT_QUERY_OUT(F) F(int32_t, rc) F(u64s, space) F(u64s, scrub) F(uint32_t, widest) F(uint32_t, verified)
CRT_RPC_DECLARE(pool_tgt_query, POOL_TGT_QUERY_IN, POOL_TGT_QUERY_OUT)

/**
 * The test of `dmg status`, which a client with a ticket for POOL_PROBE_USER sends to each context of an engine. Context 0 checks
 * @cred and looks the pool up, as for a connect. A target writes to its shard and reads from it, and returns @data.
 * With @of_service, context 0 instead runs pool_svc_probe() if it leads the service.
 * Errors: NO_PERM | NONEXIST the pool is not open there | AGAIN it has no map | those of vos_pool_probe() and of the credential
 */
#define POOL_PROBE_USER       "daos_server" /**< It lacks the @ of a principal, so no agent gives a user this ticket. */
#define POOL_TGT_PROBE_IN(F)  F(uuid, pool) F(iov, cred) F(iov, data) F(bool, of_service)
#define POOL_TGT_PROBE_OUT(F) F(int32_t, rc) F(iov, data)
CRT_RPC_DECLARE(pool_tgt_probe, POOL_TGT_PROBE_IN, POOL_TGT_PROBE_OUT)

/** What targets have to know, when it changes. @props: encoded. */
#define POOL_TGT_UPDATE_IN(F)  F(uuid, pool) F(iov, map) F(ranks, svc_ranks) F(iov, props) F(iov, losses)
#define POOL_TGT_UPDATE_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(pool_tgt_update, POOL_TGT_UPDATE_IN, POOL_TGT_UPDATE_OUT)

/** Pool handles are gone; @hdls: UUIDs, 16 bytes each. Only leaders of earlier releases send this. */
#define POOL_TGT_HDLS_CLOSE_IN(F)  F(uuid, pool) F(iov, hdls)
#define POOL_TGT_HDLS_CLOSE_OUT(F) F(int32_t, rc)
CRT_RPC_DECLARE(pool_tgt_hdls_close, POOL_TGT_HDLS_CLOSE_IN, POOL_TGT_HDLS_CLOSE_OUT)

/** The jobs of a rebuild (rebuild/rebuild_job.c). Release 3480b63 knows the first three, and answers INVAL to the others. */
enum pool_heal {
	POOL_HEAL_RETURN = 1, /**< The excluded and new targets get ready to copy. They lack nothing before @epoch; 0: unknown. */
	POOL_HEAL_FILL,       /**< The targets copy all that they lack up to @epoch. */
	POOL_HEAL_CLEAN,      /**< The targets in service erase the data of groups that have moved away, and get ready to copy. */
	POOL_HEAL_READY,      /**< They get ready to copy, and erase nothing. */
	POOL_HEAL_RECLAIM,    /**< They end this round of copying, and reclaim space. */
	POOL_HEAL_PROBE,      /**< The engine reports whether its excluded targets could return. @version does not matter. */
	POOL_HEAL_ROUND,      /**< As FILL, but a target may end the round, because the sender will begin another. */
	/* Release d558e95 answers INVAL to the following ones. */
	POOL_HEAL_SALVAGE,       /**< After an accepted loss, members fetch the old copies that other targets have. */
	POOL_HEAL_SALVAGE_CELLS, /**< Leaders then reconstruct their own cells of those stripes. */
};
/**
 * As the @epoch of CLEAN or READY: no drain is about to begin, so a target need not check that it could be drained.
 * An engine that keeps old copies also gets higher values, each of which repeats CLEAN.
 */
#define POOL_HEAL_NO_DRAIN 1
/** As the @epoch of RECLAIM: the copy does not need the space, but writers do. Release d558e95 reclaims everywhere all the same. */
#define POOL_HEAL_IF_CROWDED 1
/**
 * Runs a job under map @version. @objs, @recs, @bytes: what was copied so far; of @todo objects, 0: not counted yet.
 * With @returns_partly, the sender leaves the targets @unusable out of service, so the others of the rank may return.
 * @kept_nr: CLEAN has left so many shards (rebuild/rebuild_kept.c).
 * Errors: INPROGRESS ask again | AGAIN the map differs | UNINIT the engine has restarted since it got ready |
 * NONEXIST its shards are gone | NVME_IO a disk is faulty | EP_OLD a target has ended this round of copying | NOSPACE
 */
#define POOL_TGT_HEAL_IN(F) F(uuid, pool) F(uint32_t, what) F(uint32_t, version) F(uint64_t, epoch) F(bool, returns_partly)
#define POOL_TGT_HEAL_OUT(F) \
	F(int32_t, rc) \
	F(uint64_t, objs) \
	F(uint64_t, recs) F(uint64_t, bytes) F(uint64_t, todo) F(u32s, unusable) F(bool, is_release_4) F(uint64_t, kept_nr)
CRT_RPC_DECLARE(pool_tgt_heal, POOL_TGT_HEAL_IN, POOL_TGT_HEAL_OUT)

/** What a target is about to do in a group that lacks a member. */
enum pool_use {
	POOL_USE_READ,
	POOL_USE_WRITE,  /**< It stores or drops a write without the excluded members. */
	POOL_USE_SETTLE, /**< It commits an older write, which members that are being resynced may lack too. */
	POOL_USE_NR
};
/** Only engines send this. No such write has an epoch before @epoch. Errors: MISMATCH the map is not of @version */
#define POOL_WITNESS_IN(F)  POOL_IN_HEAD(F) F(uint32_t, version) F(uint32_t, use) F(uint64_t, epoch)
#define POOL_WITNESS_OUT(F) POOL_OUT_HEAD(F) F(uint32_t, wrote) /* of the sender, as in struct pool_rank_use */
CRT_RPC_DECLARE(pool_witness, POOL_WITNESS_IN, POOL_WITNESS_OUT)

/** The values of @forget. Earlier releases take RELEASE for FORGET, so it needs a `changed` from each engine. */
enum pool_ids_op { POOL_IDS_LOOK, POOL_IDS_FORGET, POOL_IDS_RELEASE };
/**
 * A round of rebuild/rebuild_forget.c; @needed, @old: struct ds_pool_ids, of all its targets. If @before is 0, @needed is
 * `changed`: the engine's clock when it got the map. Earlier releases reply 0. Errors: AGAIN the map differs from @version
 */
#define POOL_TGT_IDS_IN(F)  F(uuid, pool) F(uint32_t, version) F(uint32_t, forget) F(uint64_t, before)
#define POOL_TGT_IDS_OUT(F) F(int32_t, rc) F(uint64_t, needed) F(uint64_t, old)
CRT_RPC_DECLARE(pool_tgt_old_ids, POOL_TGT_IDS_IN, POOL_TGT_IDS_OUT)

enum pool_paths_op {
	POOL_PATHS_REPORT,  /**< The paths are suspect. Only the leader of the service takes note. */
	POOL_PATHS_FORWARD, /**< The receiver passes that report on to the replicas of the service. */
	POOL_PATHS_TEST,    /**< The receiver probes the paths that begin at its rank, and replies with their present states. */
};
/** Only engines send this. @paths: the words of an array of struct pool_path (pool_stall_plan.h). */
#define POOL_TGT_PATHS_IN(F)  F(uuid, pool) F(uint32_t, op) F(u32s, paths)
#define POOL_TGT_PATHS_OUT(F) F(int32_t, rc) F(u32s, paths)
CRT_RPC_DECLARE(pool_tgt_paths, POOL_TGT_PATHS_IN, POOL_TGT_PATHS_OUT)

/** Formats by request, with NULL handlers: what a client registers and the server's table copies. */
extern const struct crt_proto pool_proto_client;
