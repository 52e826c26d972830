/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Changes that several targets store: for the object module. A group's leader gives a change its epoch and has all members
 * store it as a prepared record of VOS; when all have, it is committed. See README.md.
 *
 *     dtx_lead_begin()        an epoch; nothing below it is begun any more
 *       judge, take room      vos_dtx_begin() ... at lead.epoch
 *     dtx_lead_send()         the request goes to the members
 *       fill, vos_dtx_end(PREPARE)
 *     dtx_lead_end()          committed everywhere, or nowhere
 *
 * All of it on the target's xstream.
 */
#pragma once

#include "base/hash.h"
#include "container/cont_server.h"
#include "placement/placement.h"
#include "vos/vos_dtx.h"

#define DTX_COPY_MAX   8u                 /**< copies of a group */
#define DTX_SLOT_MAX   19u                /**< members of an erasure-coded one */
#define DTX_MEMBER_MAX (2 * DTX_SLOT_MAX) /**< with those to which data moves */

extern const struct dss_module dss_module_dtx;

struct dtx_member {
	d_rank_t rank;
	uint32_t tgt_idx;
};
/** The members of a redundancy group, by this engine's pool map: full ones, and those that are being filled, which get all
 *  changes and tell nothing. */
struct dtx_group {
	uint32_t          version; /**< of the map */
	bool              member;  /**< this target is one, whatever its state */
	bool              full;    /**< this target has all of the group's data */
	bool              leads;   /**< this target does */
	bool              lacks;   /**< A member takes no part, because it is out of service or has missed writes. */
	bool              waits;   /**< PL_GROUP_WAITING. A group that lacks cells and does not wait will never get them back. */
	bool              salvaged, reverted, vacant; /**< as in struct pl_shard */
	struct dtx_member leader;  /**< who does; rank CRT_NO_RANK: nobody is left */
	uint32_t          nr;      /**< others than this target */
	uint32_t          full_nr; /**< of those; they come first */
	uint32_t          data_nr; /**< of a group of cells: so many full members are needed; 0: it is one of copies */
	struct dtx_member others[DTX_MEMBER_MAX];
};
/**
 * An erasure-coded group is two: its first members are a group of copies, all of them a group of cells, which @grp names if
 * uoid_has_cells(). Both have one leader. A change that touches cells is one of all members, and begins its record with them.
 * Errors: AGAIN there is no map yet | NOSPACE, INVAL the object doesn't fit the pool | NOMEM
 */
int dtx_group_find(struct ds_pool_child *child, daos_obj_id_t oid, uint32_t grp, struct dtx_group *ret_group) MUST_CHECK;
/** Does the group take no requests yet, because its leader is collecting old copies (rebuild/rebuild_salvage.c)? */
static inline bool
dtx_group_is_salvaging(const struct ds_pool_child *child, const struct dtx_group *group)
{
	return UNLIKELY(group->reverted) && group->leads && child->spc_pool->sp_salvaged != group->version;
}

/** Who has which cells of an erasure-coded group. Sets of slots have a bit for each. */
struct dtx_cells {
	uint32_t          version; /**< of the map */
	uint32_t          data_nr, slot_nr;
	uint32_t          full;    /**< slots whose members have all their cells */
	uint32_t          returns; /**< others, whose members come back by themselves */
	uint32_t          remains; /**< others, whose members may have some cells: after an accepted loss, or as suppliers */
	uint32_t          own;     /**< slots whose cells this target stores: one, and while data moves perhaps another */
	uint32_t          fills;   /**< of those, which it is being filled with */
	bool              lost;    /**< PL_GROUP_LOST */
	struct dtx_member members[DTX_SLOT_MAX];
};
/** @oid: any shard of the group. Errors as above. */
int dtx_cells_find(struct ds_pool_child *child, daos_unit_oid_t oid, struct dtx_cells *ret_cells) MUST_CHECK;
/** Are enough members full? AGAIN they will be | RF not until somebody reintegrates one | DATA_LOSS */
int dtx_cells_check(const struct dtx_cells *cells) MUST_CHECK;

/** A change, as its group's leader sees it. Lives on the stack of the ULT that carries it out. */
struct dtx_attempt {
	struct d_hash_node node;    /**< dtx_tgt.attempts, by id */
	d_list_t           link;    /**< of its object's bucket, by epoch */
	d_list_t           waiters; /**< struct dtx_waiter */
	struct dtx_id      id;
	uuid_t             cont;
	daos_unit_oid_t    oid;       /**< id_shard: the group */
	uint64_t           dkey_hash; /**< 0: it may touch any dkey */
	uint64_t           pair[2];   /**< the hashes of dtx_lead_narrow(), or 0 */
	daos_epoch_t       epoch;
};

/** The request that members get: made by the object module, which owns its contents. */
struct dtx_request_ops {
	int (*make)(void *arg, const struct dtx_member *to, uint32_t map_version, daos_epoch_t epoch,
		    crt_rpc_t **ret_rpc) MUST_CHECK;
	/** What the answer says. An error as a positive number: the member can't get the values, as its client may have died.
	 *  *ret_csum: of the values as they came there, 0: unknown. */
	int (*answer)(void *arg, crt_rpc_t *rpc, uint32_t *ret_csum) MUST_CHECK;
	/** All members have it, and nothing takes it back: its client may hear so, while it is put into the trees here. Or NULL. */
	void (*stored)(void *arg);
};
struct dtx_ask;
struct dtx_told;
struct dtx_lead {
	struct ds_cont_hdl           *hdl;
	struct dtx_tgt               *tgt;
	struct dtx_attempt            att;
	daos_unit_oid_t               oid; /**< names the group: that of the attempt, or of its cells */
	struct dtx_group              group;
	const struct dtx_request_ops *ops;
	void                         *arg;
	struct dtx_ask               *asks; /**< NULL: nobody was asked */
	uint32_t                      ask_nr;
	struct ult_eventual           answered;
	struct dtx_told              *told;     /**< of a committed change of which others have parts */
	bool                          decides;  /**< there are such */
	uint32_t                      outcome;  /**< of a part: enum dtx_ref_state, PREPARED until the decider has told */
	bool                          promised; /**< of a part */
	struct ult_eventual           decided;
};

/**
 * @param oid         a shard of cells, if the change touches any
 * @param dkey        all of the change is in this one; NULL: anywhere in the object
 * @param conditional it depends on what is there: earlier changes end first
 * Errors: STALE another target leads | AGAIN | SHUTDOWN | NOMEM | RF too few have cells. On 0 dtx_lead_end() must follow.
 */
MAY_YIELD int dtx_lead_begin(struct dtx_lead *lead, struct ds_cont_hdl *hdl, const struct dtx_id *id, daos_unit_oid_t oid,
			     const daos_key_t *dkey, bool conditional) MUST_CHECK;
/** The change touches only these two dkeys, as a rename does. It then restarts no transaction that has read other ones. */
void dtx_lead_narrow(struct dtx_lead *lead, const daos_key_t *const dkeys[2]);
/** Nobody else stores it: the change is committed as one that is stored once. */
static inline bool
dtx_lead_is_alone(const struct dtx_lead *lead)
{
	return lead->group.nr == 0;
}
void dtx_lead_send(struct dtx_lead *lead, const struct dtx_request_ops *ops, void *arg);
/**
 * @param rc   0: it is prepared here | what went wrong before
 * @param csum of the values as they came here
 * Returns when it is committed, or gone everywhere. Errors: STALE another target leads by now and settles it |
 * AGAIN, SHUTDOWN it is left to settling here; if ops->stored() was called, that commits it.
 */
MAY_YIELD int dtx_lead_end(struct dtx_lead *lead, int rc, uint32_t csum) MUST_CHECK;

/* ---- transactions of several groups (dtx_part.c) ---- */

/** Kept in the records of a transaction of several groups: the group that decides, and the id there. Nil: this one does. */
struct dtx_note {
	daos_unit_oid_t oid;
	struct dtx_id   id;
};
/** The id of part @part, from 1 on. */
struct dtx_id dtx_part_id(const struct dtx_id *id, uint32_t part);
/**
 * As dtx_lead_begin(), at an epoch that the decider chose. After it the request goes to the members, then dtx_part_promise(), and
 * if that returns 0 dtx_part_end(). Errors: also TX_BUSY the epoch is too early | INPROGRESS | ALREADY it was committed |
 * CANCELED there is a later attempt
 */
MAY_YIELD int dtx_part_begin(struct dtx_lead *lead, struct ds_cont_hdl *hdl, const struct dtx_id *id, daos_unit_oid_t oid,
			     const daos_key_t *dkey, daos_epoch_t epoch) MUST_CHECK;
/** @rc as for dtx_lead_end(). On errors this attempt is gone everywhere. TX_BUSY: the decider must choose a later epoch. */
MAY_YIELD int dtx_part_promise(struct dtx_lead *lead, int rc) MUST_CHECK;
/** Waits for the decider's word. */
MAY_YIELD void dtx_part_end(struct dtx_lead *lead, const struct dtx_note *note);
/** After dtx_lead_end() of the decider, with lead.decides set before: @parts from the first on, @nr; NULL: there was no memory
 *  for them. */
void dtx_tell_parts(struct dtx_lead *lead, const daos_unit_oid_t *parts, uint32_t nr, bool committed);

/**
 * A transaction reads at *@epoch, 0: it is taken here. Nothing changes below it afterwards.
 * @dkey NULL: all of the object. Errors: TX_RESTART there is a later change
 */
MAY_YIELD int dtx_read_begin(struct ds_pool_child *child, const uuid_t cont, daos_unit_oid_t oid, const daos_key_t *dkey,
			     daos_epoch_t *epoch) MUST_CHECK;
/**
 * Members are compared as they are at *@epoch, which becomes now if it is later: all changes up to there end first, and none comes
 * afterwards. Errors: STALE another target leads | AGAIN | SHUTDOWN | NOTSUPPORTED
 */
MAY_YIELD int dtx_view_begin(struct ds_cont_hdl *hdl, daos_unit_oid_t oid, daos_epoch_t *epoch) MUST_CHECK;
/** Is what was read at @epoch still the newest? TX_RESTART */
int dtx_read_check(const struct ds_pool_child *child, daos_unit_oid_t oid, const daos_key_t *dkey, daos_epoch_t epoch) MUST_CHECK;
/** Do transactions use this target, or does data move? Then all its changes are led, also those of objects that are stored once. */
bool dtx_is_watching(const struct ds_pool_child *child);
MAY_YIELD int dtx_watch(struct ds_pool_child *child) MUST_CHECK;
/** All is being copied as it is at @epoch: no part of a transaction is taken below it. */
void dtx_copied_at(struct ds_pool_child *child, daos_epoch_t epoch);
/** A change that is not led begins (1), or has ended (-1). */
void dtx_plain(struct ds_pool_child *child, int nr);

/** Something here depends on transaction @id: wait until it has an end. Errors: STALE ask the leader | SHUTDOWN | AGAIN */
MAY_YIELD int dtx_await(struct ds_cont_hdl *hdl, const struct dtx_id *id) MUST_CHECK;

/**
 * Cells that a change of @epoch wrote are to be read, and the reader knows that it is committed. Transaction @id, which is
 * prepared here, is in the way: bring it to its end. Errors: AGAIN | those of asking the leader
 */
MAY_YIELD int dtx_catch_up(struct ds_pool_child *child, struct vos_cont *cont, const uuid_t uuid, const struct dtx_id *id,
			   daos_epoch_t epoch) MUST_CHECK;
/** For work in the background. False: the shard is being closed. */
MAY_YIELD bool dtx_pause(struct ds_pool_child *child, uint64_t ns);

/**
 * May this target, a full member of the group, answer what the newest state is? It may have been excluded and not have heard of
 * it; asks the others if they were not heard for long. @version: of the pool's map when it looked. Errors: STALE the map has
 * changed | AGAIN | SHUTDOWN
 */
MAY_YIELD int dtx_lease(struct ds_pool_child *child, daos_unit_oid_t oid, uint32_t version) MUST_CHECK;
/**
 * May this target use its copies of replicated data? After a start or a failure, this waits while the target asks whether its
 * storage has gone back in time. @peer is the target that it is about to work with, or NULL. Errors: AGAIN
 */
MAY_YIELD int dtx_rewind_check(struct ds_pool_child *child, const struct dtx_member *peer) MUST_CHECK;
/** A request of @leader has arrived. The reply lets it serve the reads of transactions somewhat ahead of this engine's clock. */
void dtx_asked_by(struct ds_pool_child *child, const struct dtx_member *leader);
/** Before a member's answer to the leader: what it promises by it, and what others were promised. */
MAY_YIELD void dtx_answering(struct ds_pool_child *child, const struct dtx_member *leader, uint32_t life);

/**
 * This target is about to do @use in a group that lacks a member, at @epoch or later. The pool service stores that first.
 * Errors: AGAIN the service does not answer, or the map is no longer of @version
 */
MAY_YIELD int dtx_witness(struct ds_pool_child *child, uint32_t version, enum pool_use use, daos_epoch_t epoch) MUST_CHECK;

/**
 * An excluded or new target gets ready to return. It drops the prepared writes that others have decided, and keeps all its data.
 * @since: the pool service knows of no earlier write without it; 0: unknown. Errors: BUSY it is in service | AGAIN | those of VOS
 */
MAY_YIELD int dtx_target_return(struct ds_pool_child *child, daos_epoch_t since) MUST_CHECK;
/** A target in service gets ready to receive data of further groups. Errors: BUSY data moves | AGAIN | those of VOS */
MAY_YIELD int dtx_target_ready(struct ds_pool_child *child) MUST_CHECK;
/**
 * The target begins to copy all writes up to @fill_epoch. It has those before *@ret_since already; 0: unknown.
 * Errors: UNINIT it has not got ready since its engine started | AGAIN it has nothing to copy under its map
 */
int dtx_target_fill_begin(struct ds_pool_child *child, daos_epoch_t fill_epoch, daos_epoch_t *ret_since) MUST_CHECK;
/** It has copied everything. Errors: AGAIN an old write is still prepared here */
int dtx_target_filled(struct ds_pool_child *child) MUST_CHECK;
/** Ends all writes up to @epoch in the groups of @cont that this target leads, and admits no further ones. Errors: AGAIN */
MAY_YIELD int dtx_settle_through(struct ds_pool_child *child, const uuid_t cont, daos_epoch_t epoch) MUST_CHECK;
/** ds_pool_dtx_ops.child_widest */
MAY_YIELD uint32_t dtx_target_widest(struct ds_pool_child *child, const uuid_t cont);
/** Can the target be drained? Errors: NOSPACE it has cells that would find no place | AGAIN | those of VOS */
MAY_YIELD int dtx_drain_check(struct ds_pool_child *child) MUST_CHECK;
/** Waits until absent members have stopped reading. A copy under @map must not end earlier: the next map hides a takeover. */
MAY_YIELD void dtx_takeover_await(struct ds_pool_child *child, const struct pool_map *map);
/** The target is UP, but has not got ready since its engine started. It may take no writes. */
bool dtx_target_is_stale(const struct ds_pool_child *child);
/** The same for its part in one group. */
bool dtx_member_is_stale(const struct ds_pool_child *child, const struct dtx_group *group);
/** Containers of another member, after *@after (zeroed: from the first). *ret_nr 0: no more. free(*ret_conts) */
MAY_YIELD int dtx_conts_of(struct ds_pool_child *child, const struct dtx_member *from, const uuid_t after, uuid_t **ret_conts,
			   uint32_t *ret_nr) MUST_CHECK;
/** Take over ids of changes that it has committed up to the fill epoch. */
MAY_YIELD int dtx_ids_copy(struct ds_pool_child *child, const struct dtx_member *from, struct vos_cont *cont,
			   const uuid_t uuid) MUST_CHECK;
/** Up to which epoch @from has aggregated the container; 0: not at all, or it is gone. */
MAY_YIELD int dtx_merged_of(struct ds_pool_child *child, const struct dtx_member *from, const uuid_t cont,
			    daos_epoch_t *ret_epoch) MUST_CHECK;

/** A member stored the change: should no news of it come, its leader is asked. */
void dtx_stored(struct ds_pool_child *child);
/** Was the attempt taken back, so that a late copy of its request means nothing? */
bool dtx_was_dropped(const struct ds_pool_child *child, const struct dtx_id *id, daos_epoch_t epoch);
/** Some ids that nobody will ask for. */
MAY_YIELD void dtx_forget_some(struct ds_pool_child *child);
/** Is it certain that no target will ask for the joint @id, which was committed at @epoch? Its client still may. */
bool dtx_id_is_released(const struct ds_pool_child *child, const struct dtx_id *id, daos_epoch_t epoch);

/** Does the client have all answers up to this change? Asked on target xstreams, of whoever knows; one an engine, set in
 *  sm_init. */
typedef bool (*dtx_settled_fn_t)(const struct dtx_id *id);
void dtx_set_settled_fn(struct engine *eng, dtx_settled_fn_t fn);
/** If the target returned to @map now, would writes wait for the leases that it may have granted before its start? */
bool dtx_start_holds(const struct ds_pool_child *child, const struct pool_map *map);
