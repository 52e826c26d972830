/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The digest of a shard lets a target find out with one request that it has the shard already. That is how a copy which was
 * interrupted finds its place again, and how a target that was away for long finds the few objects that have changed.
 *
 * The digest is a sum over punches and versions, so their order does not matter. An extent adds the difference of a function at its
 * two ends, so it does not matter either into which pieces a member has cut it.
 * The newest change of a key counts only if nothing is left of it. So other shards have the same digest as in release 3.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include <xxhash.h>
#include "base/log.h"
#include "rebuild/rebuild_target.h"

#define ENTRY_NR_MAX 4096u /**< A shard with more keys and versions is compared key by key, so that no request takes long. */

struct digest {
	struct vos_iter_param param;
	uint64_t              sum;
	uint32_t              entry_nr;
};

/** One key that a list has returned. */
struct level {
	struct digest *digest;
	uint64_t       above; /**< The hash of the key above it. */
	uint64_t       hash;
	daos_key_t     key; /**< A copy. Its iov_buf is NULL after the last key. */
	bool           is_array;
	daos_epoch_t   change, punch; /**< The key's newest change, and its last punch. */
	daos_epoch_t   below;         /**< The newest epoch of what is stored below it. */
};

static uint64_t
hash_with(uint64_t hash, uint64_t value)
{
	return XXH3_64bits_withSeed(&value, sizeof(value), hash);
}

static int
key_cb(const struct vos_iter_entry *ent, void *arg)
{
	struct level *level = arg;

	if (++level->digest->entry_nr > ENTRY_NR_MAX)
		return -DER_TRUNC;
	d_iov_set(&level->key, malloc(ent->key.iov_len + 1), ent->key.iov_len);
	if (level->key.iov_buf == NULL)
		return -DER_NOMEM;
	memcpy(level->key.iov_buf, ent->key.iov_buf, ent->key.iov_len);
	level->hash = XXH3_64bits_withSeed(ent->key.iov_buf, ent->key.iov_len, level->above);
	level->is_array = ent->is_array;
	level->change = ent->epoch;
	level->punch = ent->punch_nr == 0 ? 0 : vos_entry_punch(ent, ent->punch_nr - 1);
	for (uint32_t i = 0; i < ent->punch_nr && vos_entry_punch(ent, i) <= level->digest->param.epoch; i++)
		level->digest->sum += hash_with(~level->hash, vos_entry_punch(ent, i));
	return 1;
}

static int
version_cb(const struct vos_iter_entry *ent, void *arg)
{
	struct level  *akey = arg;
	const uint64_t facts[] = {ent->epoch, ent->rsize, ent->code, ent->is_array,
				  ent->death <= akey->digest->param.epoch ? ent->death : 0};
	uint64_t       hash = XXH3_64bits_withSeed(facts, sizeof(facts), akey->hash);

	akey->digest->sum += hash_with(hash, ent->recx.rx_idx + ent->recx.rx_nr) - hash_with(hash, ent->recx.rx_idx);
	akey->below = MAX_OF(akey->below, ent->epoch);
	return ++akey->digest->entry_nr > ENTRY_NR_MAX ? -DER_TRUNC : 0;
}

/** Sums the akeys of @dkey, or the dkeys if that is NULL, with all that is below them. */
MAY_YIELD static int
keys_sum(struct digest *digest, struct level *dkey)
{
	daos_anchor_t anchor = {0};
	int           rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct level level = {.digest = digest, .above = dkey == NULL ? 0 : dkey->hash};

		digest->param.dkey = dkey == NULL ? (daos_key_t){0} : dkey->key;
		digest->param.akey = (daos_key_t){0};
		rc = vos_iterate(&digest->param, dkey == NULL ? VOS_ITER_DKEY : VOS_ITER_AKEY, &anchor, key_cb, &level);
		digest->param.akey = level.key;
		if (rc == 0 && level.key.iov_buf != NULL && dkey == NULL)
			rc = keys_sum(digest, &level);
		else if (rc == 0 && level.key.iov_buf != NULL)
			rc = vos_iterate(&digest->param, level.is_array ? VOS_ITER_RECX_ALL : VOS_ITER_SINGLE_ALL,
					 &(daos_anchor_t){0}, version_cb, &level);
		if (level.change > level.below && level.change <= digest->param.epoch)
			digest->sum += hash_with(level.hash + 1, level.change);
		if (dkey != NULL)
			dkey->below = MAX_OF(dkey->below, MAX_OF(level.change, level.punch));
		free(level.key.iov_buf);
	}
	return rc;
}

MAY_YIELD int
rebuild_digest(struct vos_cont *vos, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t *ret_digest)
{
	struct digest digest = {.param = {.cont = vos, .oid = oid, .epoch = epoch, .all = true}};
	int           rc = keys_sum(&digest, NULL);

	*ret_digest = rc == 0 ? digest.sum | 1 : 0;
	return rc == -DER_TRUNC || rc == -DER_INPROGRESS ? 0 : rc;
}

MAY_YIELD void
rebuild_digest_handler(crt_rpc_t *rpc)
{
	const struct rebuild_digest_in *in = rpc->cr_input;
	struct rebuild_digest_out      *out = rpc->cr_output;
	daos_unit_oid_t       oid = {.id_pub = {.lo = in->lo, .hi = in->hi}, .id_shard = in->shard, .id_layout_ver = in->layout};
	struct rebuild_round *round;
	struct vos_cont      *vos;
	int                   rc = rebuild_round_of(rpc, &round);

	if (rc == 0) {
		rc = vos_cont_open(round->child->spc_vos, in->cont.b, &vos);
		if (rc == 0) {
			rc = rebuild_digest(vos, oid, round->epoch, &out->digest);
			vos_cont_close(vos);
		}
		rebuild_round_put(round);
	}
	out->rc = rc;
	(void)!crt_reply_send(rpc);
}
