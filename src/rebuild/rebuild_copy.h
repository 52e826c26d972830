/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The copy of one shard: what rebuild_object.c, rebuild_keys.c and rebuild_values.c share. */
#pragma once

#include "object/csum/csum_server.h"
#include "rebuild/rebuild_target.h"

enum rebuild_mode {
	REBUILD_FRESH,   /**< The local shard had nothing. */
	REBUILD_UPDATE,  /**< It has everything before `since`, and the source has all versions from then on. */
	REBUILD_COMPARE, /**< It may lack anything, and may have versions that the source has reclaimed. */
};

struct rebuild_copy {
	struct rebuild_round *round;
	enum rebuild_mode     mode;
	struct obj_peer       source;
	uuid_t                cont;
	struct vos_cont      *vos;
	daos_unit_oid_t       from, to; /**< For cells, they differ in the slot. */
	daos_epoch_t          since, epoch;
	bool                  sealed;    /**< Keys have come with checksums, so the values are encoded chunks. */
	uint32_t              running;   /**< The ULTs that copy its dkeys. */
	uint64_t              record_nr; /**< The records that it has stored. */
	int                   rc;        /**< The first failure of one of them. */
	int                   skipped_rc; /**< A part of an old copy was unreadable, which does not stop the others. */

	struct vos_lost_list        lost; /**< The source's lost ranges; borrowed. */
	const struct vos_lost_list *only; /**< NULL, or the keys to which the copy is limited. */
};

/** When an object or a key was punched, and the same for the levels above it. */
struct rebuild_punches {
	const struct rebuild_punches *above;
	const uint64_t               *v;
	uint32_t                      nr;
};

/** An object or a key in a list of the source. */
struct rebuild_key {
	d_iov_t         key;
	bool            is_array;
	bool            is_bare; /**< A dkey without akeys. */
	daos_epoch_t    newest;
	const uint64_t *punches;
	uint32_t        punch_nr;
};
/** A position in such a list. It starts zeroed. */
struct rebuild_keys_at {
	uint32_t nr, epoch_nr;
	uint64_t used;
};

/* rebuild_keys.c */
bool rebuild_copy_is_over(const struct rebuild_copy *copy);
/** Fetches the next part of a list from the source. @dkey and @akey may be NULL. The caller releases *@ret_rpc. */
MAY_YIELD int rebuild_list_next(struct rebuild_copy *copy, enum obj_opc opc, uint32_t flags, const daos_key_t *dkey,
				const daos_key_t *akey, daos_anchor_t *anchor, crt_rpc_t **ret_rpc) MUST_CHECK;
/** Takes the next key from a reply. False: there is none, or *@rc says that the reply is malformed. */
bool rebuild_keys_next(const struct obj_enum_out *out, struct rebuild_keys_at *at, struct rebuild_key *ret_key, int *rc);
/** Notes in @marks that the source has @key, with its punches. */
int rebuild_keys_note(struct rebuild_array *marks, const struct rebuild_key *key) MUST_CHECK;
/** Removes the local akeys of @dkey, or the dkeys if that is NULL, and their punches, unless they are in @marks. */
MAY_YIELD int rebuild_keys_prune(struct rebuild_copy *copy, const daos_key_t *dkey, struct rebuild_array *marks) MUST_CHECK;
/** Takes over the source's @newest change of @akey, or of @dkey if that is NULL. */
MAY_YIELD int rebuild_change_copy(struct rebuild_copy *copy, const daos_key_t *dkey, const daos_key_t *akey,
				  daos_epoch_t newest) MUST_CHECK;
MAY_YIELD int rebuild_discard(struct rebuild_round *round, struct vos_cont *vos, const struct vos_surplus *surplus) MUST_CHECK;

/* rebuild_content.c */
/** The local array lacks the source's version @missing. Do both give every reader the same bytes? An error counts as no. */
MAY_YIELD bool rebuild_akey_compare(struct rebuild_copy *copy, const struct vos_wanted *missing);
/** Reads the local bytes of the source's extent @theirs, if this target has missed no write to them. Errors: NONEXIST it cannot */
MAY_YIELD int rebuild_own_read(struct rebuild_copy *copy, const struct vos_wanted *theirs, void *buf) MUST_CHECK;

/* rebuild_lost.c */
struct rebuild_rights {
	bool         copies;     /**< The copy concerns some of the keys. */
	bool         prunes;     /**< It concerns all of them, and what the source lacks there is surplus. */
	daos_epoch_t lost_epoch; /**< The source's versions up to this epoch do not count. */
};
/** The dkeys of an object, the akeys of @dkey, or the versions of @akey. */
struct rebuild_unlisted {
	const daos_key_t *dkey, *akey;
	daos_epoch_t      newest; /**< Their newest change at the source. 0: unknown */
	struct vos_pos    from;   /**< The keys before this position were listed. */
};
/** Moves keys->from behind @key. */
void rebuild_lost_listed(const struct rebuild_copy *copy, struct rebuild_unlisted *keys, const daos_key_t *key);
/** What @copy may do with the object, with @dkey, or with @akey. */
struct rebuild_rights rebuild_rights_of(const struct rebuild_copy *copy, const daos_key_t *dkey, const daos_key_t *akey);
/** The next remnant of @akey that the source serves, and that lies in a range which @copy fills. *@at starts as 0. NULL: none */
const struct vos_remnant *rebuild_remnant_next(const struct rebuild_copy *copy, const struct vos_wanted *akey, size_t *at);
/** Stores a lost range for @cells, which cannot be reconstructed now. */
MAY_YIELD int rebuild_lost_cells(struct rebuild_copy *copy, const struct vos_wanted *cells) MUST_CHECK;

/**
 * The source has failed to list @keys with @rc. The last pass over an old copy stores them as lost, unless that hides a local key.
 * Errors: IO for each kind of damage of an old copy | @rc | those of storing
 */
MAY_YIELD int rebuild_lost_unlisted(struct rebuild_copy *copy, const struct rebuild_unlisted *keys, int rc) MUST_CHECK;

/* rebuild_offer.c */
uint32_t rebuild_member_id(const struct rebuild_round *round, const struct dtx_member *member);
/** Offers the local records @own to all full members of the group, unless they are damaged here too. */
MAY_YIELD int rebuild_offer(struct rebuild_copy *copy, const struct vos_wanted *own, bool *ret_readable) MUST_CHECK;

/* rebuild_values.c */
MAY_YIELD int rebuild_akey_copy(struct rebuild_copy *copy, const daos_key_t *dkey, const struct rebuild_key *key,
				const struct rebuild_punches *above) MUST_CHECK;
/** Stores the punches of the object, of @dkey, or of @akey. */
MAY_YIELD int rebuild_punches_copy(struct rebuild_copy *copy, const struct rebuild_key *of, const daos_key_t *dkey,
				   const daos_key_t *akey) MUST_CHECK;
