/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A target's part in a rebuild. Everything here runs on the target's xstream, unless it says otherwise. */
#pragma once

#include "dtx/dtx_server.h"
#include "rebuild/rebuild_rpc.h"
#include "vos/vos_lost.h"

/** An array that grows. A zeroed one is empty; free(v). */
struct rebuild_array {
	void  *v;
	size_t nr, room;
};
int rebuild_array_add(struct rebuild_array *array, const void *element, size_t bytes) MUST_CHECK;

/** A shard in a list, with the epochs of its object's punches at position `punch_at` of the list's `punches`. */
struct rebuild_item {
	struct rebuild_entry entry;
	uint32_t             to; /**< In a scan: the ID of the target that needs it. */
	uint32_t own_nr; /**< In a work list: the local shard exists, with own_nr - 1 punches from `own_at` on. 0: it does not. */
	size_t   punch_at, own_at;
	enum rebuild_item_state { REBUILD_ITEM_NEW, REBUILD_ITEM_FAILED, REBUILD_ITEM_DONE } state;
	bool is_wanted; /**< An old copy that was not outdated when its turn came. */
};
struct rebuild_list {
	struct rebuild_array items;   /**< Of struct rebuild_item. */
	struct rebuild_array punches; /**< Of daos_epoch_t. */
};
/** Appends an item with the entry->punch_nr epochs at @punches. */
int rebuild_list_add(struct rebuild_list *list, const struct rebuild_entry *entry, uint32_t to, const uint64_t *punches) MUST_CHECK;
void rebuild_list_fini(struct rebuild_list *list);

enum rebuild_scan_state { REBUILD_SCAN_NONE, REBUILD_SCAN_RUNNING, REBUILD_SCAN_DONE };
/** What other targets need from this one. */
struct rebuild_scan {
	enum rebuild_scan_state state;
	daos_epoch_t            since; /**< Objects that have not changed since then are left out. */
	struct rebuild_list     list;  /**< In the order of `to`. */
	int                     rc;    /**< Why the last scan has failed. The next request reports it. */
};

/** What this target knows about one of its sources. */
struct rebuild_source {
	enum rebuild_source_state {
		REBUILD_SOURCE_UNLISTED,
		REBUILD_SOURCE_LISTED,
		REBUILD_SOURCE_READY, /**< Its containers and the IDs of its writes are here too. */
	} state;
	bool         is_old; /**< It runs release 3480b63, which does not know the requests of this module. */
	daos_epoch_t since;  /**< The copy leaves out older versions. 0: it compares everything. */

	struct vos_lost_list lost; /**< Its lost ranges, in the order of their objects. */
};
/** What this target has to copy. It outlasts a job that fails, so the next attempt does only the rest. */
struct rebuild_work {
	struct rebuild_source *sources; /**< By ID in the pool map. NULL: the copy has not begun. */
	struct rebuild_list    list;
	bool                   is_sorted; /**< The list is complete, and in the order in which it is copied. */
	size_t                 next;      /**< The item at which the next attempt begins. */
	size_t                 stored_nr; /**< The items of which this target lacked a record. */
	daos_epoch_t           whole_to;  /**< This target has all writes before this epoch. 0: unknown */
};

/** A round of copying: everything up to one epoch, under one version of the map. */
struct rebuild_round {
	d_list_t              link;
	struct ds_pool_child *child;
	struct pool_map      *map;
	daos_epoch_t          epoch;
	uint32_t              self; /**< This target's ID in the map. */
	uint32_t              ref;
	bool                  is_replaced; /**< A new leader of the pool service has chosen a later epoch. */
	bool                  salvages;    /**< It collects old copies: rebuild_salvage.c. */
	bool                  gives_up;    /**< This is the last pass over them, so what is still unreadable counts as lost. */
	struct rebuild_scan   scan;
	struct vos_lost_list  lost; /**< The lost ranges that this target names to others. */
	struct rebuild_work   work;
	struct ult_mutex      discard_lock; /**< VOS runs one discard at a time. */
	struct ult_mutex      lock;
	struct ult_cond       ult_ended;
	uint32_t              object_nr, dkey_nr; /**< The ULTs that are copying. */
};

/* rebuild_round.c */
extern struct dss_module_key rebuild_module_key;
/** Finds or begins the round. Errors: AGAIN the map differs, or the round is over | NOMEM */
int  rebuild_round_get(struct ds_pool_child *child, uint32_t version, daos_epoch_t epoch,
		       struct rebuild_round **ret_round) MUST_CHECK;
void rebuild_round_put(struct rebuild_round *round);
/** The same for a request of another target. */
int  rebuild_round_of(crt_rpc_t *rpc, struct rebuild_round **ret_round) MUST_CHECK;
bool rebuild_round_is_over(const struct rebuild_round *round);
/** Creates a request to the target with the ID @to, and fills in its head. */
int rebuild_request(const struct rebuild_round *round, uint32_t to, enum rebuild_rpc idx, crt_rpc_t **ret_rpc) MUST_CHECK;

/* rebuild_scan.c */
/**
 * Adds to @list what the target @to needs of the local shard @entry, which lies on the target entry->source. If that is @to itself,
 * and it lacks data of the group, the entry is added as one of its own. @to UINT32_MAX: for all targets.
 */
int rebuild_shard_judge(const struct rebuild_round *round, const struct pl_layout *lo, struct rebuild_entry entry,
			const uint64_t *punches, uint32_t to, struct rebuild_list *list) MUST_CHECK;
MAY_YIELD void rebuild_list_handler(crt_rpc_t *rpc);

/* rebuild_content.c */
MAY_YIELD void rebuild_content_handler(crt_rpc_t *rpc);

/* rebuild_digest.c */
/** A checksum of the keys, punches and versions below the object, up to @epoch, without the values. 0: the shard is too large. */
MAY_YIELD int  rebuild_digest(struct vos_cont *vos, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t *ret_digest) MUST_CHECK;
MAY_YIELD void rebuild_digest_handler(crt_rpc_t *rpc);

/* rebuild_lost.c */
/** Fills round->lost. Errors: EP_OLD a range is newer than the round */
int            rebuild_lost_load(struct rebuild_round *round) MUST_CHECK;
MAY_YIELD void rebuild_lost_handler(crt_rpc_t *rpc);
/** Appends the @ranges of a reply to @lost. Errors: PROTO | NOMEM */
int rebuild_lost_unpack(struct vos_lost_list *lost, const d_iov_t *ranges) MUST_CHECK;
/** Fetches the ranges of the source with the ID @id. */
MAY_YIELD int rebuild_lost_fetch(struct rebuild_round *round, uint32_t id) MUST_CHECK;
/** Returns a source's reply @rc to a listing. If that source has lost keys since the round began, it ends the round: AGAIN. */
int rebuild_lost_judge(struct rebuild_round *round, int rc) MUST_CHECK;
/** Borrows the ranges that the source of @entry has in that shard. */
struct vos_lost_list rebuild_lost_of(const struct rebuild_round *round, const struct rebuild_entry *entry);
/** Stores the ranges of a source in the shards that this target copies from it. @since: as for rebuild_work_gather(). */
MAY_YIELD int rebuild_lost_inherit(struct rebuild_round *round, uint32_t id, daos_epoch_t since) MUST_CHECK;
/** Copies the keys of this target's ranges from the members that have them. */
MAY_YIELD int rebuild_lost_fill(struct rebuild_round *round) MUST_CHECK;

/* rebuild_offer.c */
MAY_YIELD void rebuild_offer_handler(crt_rpc_t *rpc);

/* rebuild_salvage.c */
/** As rebuild_shard_judge() for all targets, in a round that collects old copies. */
int rebuild_salvage_judge(const struct pl_layout *lo, struct rebuild_entry entry, const uint64_t *punches,
			  struct rebuild_list *list) MUST_CHECK;
/** Runs the job POOL_HEAL_SALVAGE, or (@reconstructs) POOL_HEAL_SALVAGE_CELLS. */
MAY_YIELD int rebuild_salvage(struct ds_pool_child *child, uint32_t version, daos_epoch_t epoch, bool reconstructs) MUST_CHECK;

/* rebuild_work.c */
/** Adds the lists of all sources to round->work. */
MAY_YIELD int rebuild_work_list(struct rebuild_round *round, daos_epoch_t since) MUST_CHECK;
/** Completes round->work. The target has all writes before @since; 0: unknown. */
MAY_YIELD int rebuild_work_gather(struct rebuild_round *round, daos_epoch_t since) MUST_CHECK;
/** Runs @fn for each container of the source with the ID @id. The local shard of the container is created if need be. */
typedef MAY_YIELD int (*rebuild_cont_fn_t)(struct rebuild_round *round, uint32_t id, const uuid_t cont, struct vos_cont *vos);
MAY_YIELD int rebuild_each_cont(struct rebuild_round *round, uint32_t id, rebuild_cont_fn_t fn) MUST_CHECK;
/** Can the target with this ID lead a group that this target copies? */
bool              rebuild_is_source(const struct rebuild_round *round, uint32_t id);
struct dtx_member rebuild_member(const struct rebuild_round *round, uint32_t id);

/* rebuild_object.c */
/** Makes the local shard equal to its source's, up to the round's epoch. */
MAY_YIELD int rebuild_item_copy(struct rebuild_round *round, const struct rebuild_item *item) MUST_CHECK;
/** The same for the keys in @only, from any full member. @entry names only the shard and the source. */
MAY_YIELD int rebuild_ranges_copy(struct rebuild_round *round, const struct rebuild_entry *entry,
				  const struct vos_lost_list *only) MUST_CHECK;
/** Asks the source for the newest change of the shard. The entry lacks punches, and what an interrupted copy has stored there. */
MAY_YIELD int rebuild_item_newest(struct rebuild_round *round, const struct rebuild_item *item, daos_epoch_t *ret_epoch) MUST_CHECK;
/** Waits until *@running is at most @nr_max. */
MAY_YIELD void rebuild_ults_await(struct rebuild_round *round, const uint32_t *running, uint32_t nr_max);
/** Decrements *@running, and *@of_shard unless that is NULL. */
MAY_YIELD void rebuild_ult_ended(struct rebuild_round *round, uint32_t *running, uint32_t *of_shard);

/* rebuild_pull.c */
/** Copies all that the target lacks. Errors: UNINIT its engine has restarted | AGAIN | NOSPACE | those of the sources */
MAY_YIELD int rebuild_pull(struct ds_pool_child *child, uint32_t version, daos_epoch_t epoch) MUST_CHECK;

/* rebuild_kept.c */
/** The old copies that one cleaning has kept. It starts zeroed. */
struct rebuild_kept {
	uint64_t nr;
	d_rank_t silent[3]; /**< They gave no reply, and are not asked again. Nobody is once this is full, to limit the timeouts. */
	uint32_t silent_nr;
};
/** The target has left the group of this shard. Must it keep the shard all the same? */
MAY_YIELD int  rebuild_kept_judge(struct ds_pool_child *child, struct rebuild_kept *kept, const uuid_t cont, daos_unit_oid_t oid,
				  bool *ret_keeps) MUST_CHECK;
MAY_YIELD void rebuild_intact_handler(crt_rpc_t *rpc);

/* rebuild_clean.c */
/** Has this target left the place of the shard, in a group that has enough full members? */
int rebuild_shard_is_foreign(struct ds_pool_child *child, daos_unit_oid_t oid, bool *ret_is) MUST_CHECK;
/** Erases the data of groups that are elsewhere. *@ret_kept_nr: so many of their shards had to stay. */
MAY_YIELD int rebuild_clean(struct ds_pool_child *child, uint64_t *ret_kept_nr) MUST_CHECK;
/** Like rebuild_clean(), but succeeds only if no prepared write can bring such data back. AGAIN: one is still undecided */
MAY_YIELD int rebuild_clean_finally(struct ds_pool_child *child, uint64_t *ret_kept_nr) MUST_CHECK;
/** Opens the container after @at (zeroed: the first), and sets @at. *@ret_cont is NULL after the last. */
int rebuild_next_cont(struct ds_pool_child *child, uuid_t at, struct vos_cont **ret_cont) MUST_CHECK;

/* rebuild_job.c */
/** ds_pool_rebuild_ops.job, on xstream 0. */
MAY_YIELD int rebuild_job_serve(crt_rpc_t *rpc);

/** An old copy that is damaged, or that contradicts another one, must not hold up the pool. */
static inline bool
rebuild_is_unusable(int rc)
{
	return rc == -DER_CSUM || rc == -DER_IO || rc == -DER_DF_INVAL || rc == -DER_DATA_LOSS || rc == -DER_INVAL ||
	       rc == -DER_NO_PERM || rc == -DER_MISMATCH;
}
