/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists the keys and versions of a shard at its source, and removes the keys that only the local shard has. */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include <xxhash.h>
#include "base/log.h"
#include "base/planted.h"
#include "rebuild/rebuild_copy.h"
#include "vos/vos_lifetime.h"

#define COPY_NR       512u /**< A request asks for so many entries of a list. */
#define COPY_TRY_NR   50
#define COPY_PAUSE_NS (100 * NSEC_PER_MSEC)

bool
rebuild_copy_is_over(const struct rebuild_copy *copy)
{
	return copy->rc != 0 || rebuild_round_is_over(copy->round);
}

/* ---- the source's lists ---- */

static int
keys_verify(struct rebuild_copy *copy, const struct obj_enum_out *out)
{
	copy->sealed |= out->key_sums.nr > 0;
	if (out->key_sums.nr == 0 || obj_csum_keys_check(out) == 0)
		return 0;
	D_WARN("container " DF_UUID ": a key from target %u of rank %u does not match its checksum, so the "
	       "rebuild requests it again; if this continues, restart that rank",
	       DP_UUID(copy->cont), copy->source.who.tgt_idx, copy->source.who.rank);
	return -DER_AGAIN;
}

MAY_YIELD int
rebuild_list_next(struct rebuild_copy *copy, enum obj_opc opc, uint32_t flags, const daos_key_t *dkey, const daos_key_t *akey,
		  daos_anchor_t *anchor, crt_rpc_t **ret_rpc)
{
	struct obj_enum_in *in;
	crt_rpc_t          *rpc;
	int                 rc = -DER_AGAIN;

	for (uint32_t i = 0; i < COPY_TRY_NR && rc == -DER_AGAIN; i++) {
		if (i > 0)
			ult_sleep_ns(COPY_PAUSE_NS);
		if (rebuild_copy_is_over(copy))
			return -DER_AGAIN;
		rc = obj_peer_request(&copy->source, opc, flags, copy->cont, copy->from, copy->epoch, &rpc);
		if (rc != 0)
			return rc;
		in = rpc->cr_input;
		if (dkey != NULL)
			in->dkey = *dkey;
		if (akey != NULL)
			in->akey = *akey;
		in->nr = COPY_NR;
		in->room = OBJ_ENUM_BYTES_MAX;
		in->since = D_PLANTED(D_PLANTED_NOT_EMPTIED) ? copy->epoch : copy->since;
		in->anchor = *anchor;
		rc = obj_peer_send(rpc);
		if (rc == 0)
			rc = keys_verify(copy, rpc->cr_output);
		if (rc != 0)
			crt_req_decref(rpc);
	}
	if (rc != 0)
		return rebuild_lost_judge(copy->round, rc);
	*anchor = ((struct obj_enum_out *)rpc->cr_output)->anchor;
	*ret_rpc = rpc;
	return 0;
}

bool
rebuild_keys_next(const struct obj_enum_out *out, struct rebuild_keys_at *at, struct rebuild_key *ret_key, int *rc)
{
	uint64_t bytes;

	if (at->nr == out->kds.nr)
		return false;
	bytes = out->kds.v[at->nr].kd_key_len;
	*rc = -DER_PROTO;
	if (bytes > out->keys.iov_len - at->used || at->epoch_nr + 2 > out->epochs.nr)
		return false;
	*ret_key = (struct rebuild_key){.is_array = out->kds.v[at->nr].kd_val_type == DAOS_IOD_ARRAY,
					.is_bare = out->kds.v[at->nr].kd_val_type == OBJ_DKEY_BARE,
					.newest = out->epochs.v[at->epoch_nr],
					.punches = &out->epochs.v[at->epoch_nr + 2],
					.punch_nr = (uint32_t)out->epochs.v[at->epoch_nr + 1]};
	if (ret_key->punch_nr > out->epochs.nr - at->epoch_nr - 2)
		return false;
	d_iov_set(&ret_key->key, (char *)out->keys.iov_buf + at->used, bytes);
	at->used += bytes;
	at->epoch_nr += 2 + ret_key->punch_nr;
	at->nr++;
	*rc = 0;
	return true;
}

/**
 * A reclaimed punch leaves no version to copy. Without its epoch, a lost range of this key would be too old, and a target that has
 * missed the punch would count as current (rebuild_lost.c). A change after the round's epoch comes from its client.
 */
MAY_YIELD int
rebuild_change_copy(struct rebuild_copy *copy, const daos_key_t *dkey, const daos_key_t *akey, daos_epoch_t newest)
{
	return newest <= copy->epoch ? vos_key_note_change(copy->vos, copy->to, dkey, akey, newest) : 0;
}

/* ---- surplus keys ---- */

/** Stands for a key (@epoch 0), or for its punch at @epoch. */
static uint64_t
key_mark(const daos_key_t *key, daos_epoch_t epoch)
{
	return XXH3_64bits_withSeed(key->iov_buf, key->iov_len, epoch);
}

int
rebuild_keys_note(struct rebuild_array *marks, const struct rebuild_key *key)
{
	int rc = rebuild_array_add(marks, &(uint64_t){key_mark(&key->key, 0)}, sizeof(uint64_t));

	for (uint32_t i = 0; i < key->punch_nr && rc == 0; i++)
		rc = rebuild_array_add(marks, &(uint64_t){key_mark(&key->key, key->punches[i])}, sizeof(uint64_t));
	return rc;
}

static int
mark_cmp(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/** The search for the next local key that the source lacks, or that has punches which the source lacks. */
struct surplus_search {
	const struct rebuild_array *marks;
	daos_epoch_t                epoch;
	daos_key_t                  key; /**< A copy of the key that was found. */
	bool                        whole;
	struct rebuild_array        punches; /**< Of daos_epoch_t. */
};

static bool
is_marked(const struct surplus_search *search, const daos_key_t *key, daos_epoch_t epoch)
{
	return search->marks->nr > 0 &&
	       bsearch(&(uint64_t){key_mark(key, epoch)}, search->marks->v, search->marks->nr, sizeof(uint64_t), mark_cmp) != NULL;
}

static int
surplus_cb(const struct vos_iter_entry *ent, void *arg)
{
	struct surplus_search *search = arg;
	int                    rc = 0;

	search->whole = !is_marked(search, &ent->key, 0);
	search->punches.nr = 0;
	for (uint32_t i = 0; i < ent->punch_nr && !search->whole && rc == 0; i++) {
		daos_epoch_t punch = vos_entry_punch(ent, i);

		if (punch <= search->epoch && !is_marked(search, &ent->key, punch))
			rc = rebuild_array_add(&search->punches, &punch, sizeof(punch));
	}
	if (rc != 0 || (!search->whole && search->punches.nr == 0))
		return rc;
	d_iov_set(&search->key, malloc(ent->key.iov_len + 1), ent->key.iov_len);
	if (search->key.iov_buf == NULL)
		return -DER_NOMEM;
	memcpy(search->key.iov_buf, ent->key.iov_buf, ent->key.iov_len);
	return 1;
}

MAY_YIELD int
rebuild_discard(struct rebuild_round *round, struct vos_cont *vos, const struct vos_surplus *surplus)
{
	int rc;

	if (D_PLANTED(D_PLANTED_UNCLEAN))
		return 0;
	ult_mutex_lock(&round->discard_lock);
	rc = rebuild_round_is_over(round) ? -DER_AGAIN : vos_discard_surplus(vos, surplus);
	ult_mutex_unlock(&round->discard_lock);
	return rc == -DER_BUSY ? -DER_AGAIN : rc;
}

MAY_YIELD static int
surplus_remove(struct rebuild_copy *copy, const daos_key_t *dkey, const struct surplus_search *search)
{
	struct vos_surplus surplus = {.oid = copy->to, .dkey = dkey, .akey = &search->key, .hi = copy->epoch};
	struct rebuild_rights rights;
	int                rc = 0;

	if (dkey == NULL) {
		surplus.dkey = &search->key;
		surplus.akey = NULL;
	}
	rights = rebuild_rights_of(copy, surplus.dkey, surplus.akey);
	if (!rights.prunes && rights.copies && search->whole && dkey == NULL)
		return rebuild_keys_prune(copy, surplus.dkey, &(struct rebuild_array){0});
	if (!rights.prunes)
		return 0;
	if (search->whole)
		return rebuild_discard(copy->round, copy->vos, &surplus);
	surplus.kind = VOS_SURPLUS_PUNCHES;
	for (size_t i = 0; i < search->punches.nr && rc == 0; i++) {
		surplus.lo = surplus.hi = ((const daos_epoch_t *)search->punches.v)[i];
		rc = rebuild_discard(copy->round, copy->vos, &surplus);
	}
	return rc;
}

MAY_YIELD int
rebuild_keys_prune(struct rebuild_copy *copy, const daos_key_t *dkey, struct rebuild_array *marks)
{
	struct vos_iter_param param = {.cont = copy->vos, .oid = copy->to, .epoch = copy->epoch, .all = true};
	struct surplus_search search = {.marks = marks, .epoch = copy->epoch};
	daos_anchor_t         anchor = {0};
	int                   rc = 0;

	if (dkey != NULL)
		param.dkey = *dkey;
	if (marks->nr > 0)
		qsort(marks->v, marks->nr, sizeof(uint64_t), mark_cmp);
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		rc = vos_iterate(&param, dkey == NULL ? VOS_ITER_DKEY : VOS_ITER_AKEY, &anchor, surplus_cb, &search);
		if (rc == 0 && search.key.iov_buf != NULL)
			rc = surplus_remove(copy, dkey, &search);
		free(search.key.iov_buf);
		search.key.iov_buf = NULL;
	}
	free(search.punches.v);
	return rc;
}
