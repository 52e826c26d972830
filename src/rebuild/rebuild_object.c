/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Brings one shard up to date, in place. Writes after the round's epoch come from the clients meanwhile, as to any member.
 *
 * At each level the copy first adds what the source has, and then removes what the source lacks. An interrupted copy therefore
 * leaves the old data, or newer data, but never less. It can start again at any point.
 *
 * Punches and small values do not wait for the log, which keeps their order. The copy of a shard waits once, at its end.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "rebuild/rebuild_copy.h"

#define DKEY_ULT_MAX 16u /**< For all shards of the target together. */

MAY_YIELD void
rebuild_ults_await(struct rebuild_round *round, const uint32_t *running, uint32_t nr_max)
{
	ult_mutex_lock(&round->lock);
	while (*running > nr_max)
		ult_cond_wait(&round->ult_ended, &round->lock);
	ult_mutex_unlock(&round->lock);
}

MAY_YIELD void
rebuild_ult_ended(struct rebuild_round *round, uint32_t *running, uint32_t *of_shard)
{
	ult_mutex_lock(&round->lock);
	(*running)--;
	if (of_shard != NULL)
		(*of_shard)--;
	ult_cond_broadcast(&round->ult_ended);
	ult_mutex_unlock(&round->lock);
}

/* ---- dkeys, several at once ---- */

struct dkey_job {
	struct rebuild_copy   *copy;
	daos_key_t             dkey;
	daos_epoch_t           newest;
	bool                   is_bare;
	struct rebuild_punches punches;
	uint64_t               mem[]; /**< The punches, and then the key. */
};

/** Nobody asks for an old copy again, so one unreadable key must not cost the others. */
static int
unreadable_skip(struct rebuild_copy *copy, int rc)
{
	if (!copy->round->salvages || rc != -DER_IO)
		return rc;
	copy->skipped_rc = rc;
	return 0;
}

MAY_YIELD static int
akeys_copy(const struct dkey_job *job)
{
	struct rebuild_copy *copy = job->copy;
	struct rebuild_array marks = {0};
	struct rebuild_unlisted rest = {.dkey = &job->dkey, .newest = job->newest};
	daos_anchor_t        anchor = {0};
	int                  rc = 0;

	while (rc == 0 && !job->is_bare && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct rebuild_keys_at at = {0};
		struct rebuild_key     akey;
		crt_rpc_t             *rpc;

		rc = rebuild_list_next(copy, OBJ_OPC_ENUM_AKEY, 0, &job->dkey, NULL, &anchor, &rpc);
		if (rc != 0) {
			rc = rebuild_lost_unlisted(copy, &rest, rc);
			break;
		}
		while (rc == 0 && rebuild_keys_next(rpc->cr_output, &at, &akey, &rc)) {
			rebuild_lost_listed(copy, &rest, &akey.key);
			rc = unreadable_skip(copy, rebuild_akey_copy(copy, &job->dkey, &akey, &job->punches));
			if (rc == 0 && copy->mode == REBUILD_COMPARE)
				rc = rebuild_keys_note(&marks, &akey);
		}
		crt_req_decref(rpc);
	}
	if (rc == 0 && copy->mode == REBUILD_COMPARE)
		rc = rebuild_keys_prune(copy, &job->dkey, &marks);
	free(marks.v);
	return rc ?: rebuild_change_copy(copy, &job->dkey, NULL, job->newest);
}

MAY_YIELD static void
dkey_ult(void *arg)
{
	struct dkey_job     *job = arg;
	struct rebuild_copy *copy = job->copy;
	int                  rc = unreadable_skip(copy, akeys_copy(job));

	free(job);
	if (copy->rc == 0)
		copy->rc = rc;
	rebuild_ult_ended(copy->round, &copy->round->dkey_nr, &copy->running);
}

MAY_YIELD static int
dkey_start(struct rebuild_copy *copy, const struct rebuild_key *dkey, const struct rebuild_punches *of_object)
{
	struct rebuild_round *round = copy->round;
	struct dkey_job      *job;
	int                   rc = rebuild_punches_copy(copy, dkey, &dkey->key, NULL);

	while (rc == 0 && round->dkey_nr >= DKEY_ULT_MAX)
		rebuild_ults_await(round, &round->dkey_nr, DKEY_ULT_MAX - 1);
	if (rc != 0 || copy->rc != 0)
		return rc != 0 ? rc : copy->rc;
	job = malloc(sizeof(*job) + dkey->punch_nr * sizeof(job->mem[0]) + dkey->key.iov_len);
	if (job == NULL)
		return -DER_NOMEM;
	*job = (struct dkey_job){
		.copy = copy, .newest = dkey->newest, .is_bare = dkey->is_bare, .punches = {of_object, job->mem, dkey->punch_nr}};
	memcpy(job->mem, dkey->punches, dkey->punch_nr * sizeof(job->mem[0]));
	d_iov_set(&job->dkey, job->mem + dkey->punch_nr, dkey->key.iov_len);
	memcpy(job->dkey.iov_buf, dkey->key.iov_buf, dkey->key.iov_len);
	round->dkey_nr++;
	copy->running++;
	rc = ult_create(NULL, ULT_POOL_GENERIC, dkey_ult, job, 0, NULL);
	if (rc != 0) {
		round->dkey_nr--;
		copy->running--;
		free(job);
	}
	return rc;
}

MAY_YIELD static int
dkeys_copy(struct rebuild_copy *copy, const struct rebuild_punches *of_object)
{
	struct rebuild_array marks = {0};
	struct rebuild_unlisted rest = {
		0}; /* An object's newest change omits quiet writes and those of copies, so it bounds nothing. */
	daos_anchor_t        anchor = {0};
	int                  rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct rebuild_keys_at at = {0};
		struct rebuild_key     dkey;
		crt_rpc_t             *rpc;

		rc = rebuild_list_next(copy, OBJ_OPC_ENUM_DKEY, 0, NULL, NULL, &anchor, &rpc);
		if (rc != 0) {
			rc = rebuild_lost_unlisted(copy, &rest, rc);
			break;
		}
		while (rc == 0 && rebuild_keys_next(rpc->cr_output, &at, &dkey, &rc)) {
			rebuild_lost_listed(copy, &rest, &dkey.key);
			if (rebuild_rights_of(copy, &dkey.key, NULL).copies)
				rc = dkey_start(copy, &dkey, of_object);
			if (rc == 0 && copy->mode == REBUILD_COMPARE)
				rc = rebuild_keys_note(&marks, &dkey);
		}
		crt_req_decref(rpc);
	}
	rebuild_ults_await(copy->round, &copy->running, 0);
	if (copy->rc != 0)
		rc = copy->rc;
	if (rc == 0 && copy->mode == REBUILD_COMPARE)
		rc = rebuild_keys_prune(copy, NULL, &marks);
	free(marks.v);
	return rc == 0 || rebuild_is_unusable(rc) ? copy->skipped_rc ?: rc : rc;
}

/* ---- the object ---- */

/** Sets *@ret_equal if the source and the local shard have the same keys and versions. */
MAY_YIELD static int
digests_compare(struct rebuild_copy *copy, uint32_t source, bool *ret_equal)
{
	struct rebuild_digest_out *out;
	struct rebuild_digest_in  *in;
	crt_rpc_t                 *rpc;
	uint64_t                   own = 0;
	int rc = D_PLANTED(D_PLANTED_COPIED_AGAIN) ? 0 : rebuild_digest(copy->vos, copy->to, copy->epoch, &own);

	*ret_equal = false;
	if (rc != 0 || own == 0 || (rc = rebuild_request(copy->round, source, REBUILD_DIGEST, &rpc)) != 0)
		return rc;
	in = rpc->cr_input;
	out = rpc->cr_output;
	uuid_copy(in->cont.b, copy->cont);
	in->hi = copy->from.id_pub.hi;
	in->lo = copy->from.id_pub.lo;
	in->shard = copy->from.id_shard;
	in->layout = copy->from.id_layout_ver;
	rc = dss_rpc_send(rpc);
	if (rc == 0)
		rc = out->rc;
	*ret_equal = rc == 0 && out->digest == own;
	crt_req_decref(rpc);
	return rc;
}

/** Removes the punches of the local object that the source lacks. Both lists ascend. */
MAY_YIELD static int
punches_prune(struct rebuild_copy *copy, const struct rebuild_item *item, const struct rebuild_key *theirs)
{
	struct vos_surplus surplus = {.oid = copy->to, .kind = VOS_SURPLUS_PUNCHES};
	int                rc = 0;

	for (uint32_t i = 0, at = 0; i + 1 < item->own_nr && rc == 0; i++) {
		surplus.lo = surplus.hi = ((const uint64_t *)copy->round->work.list.punches.v)[item->own_at + i];
		while (at < theirs->punch_nr && theirs->punches[at] < surplus.lo)
			at++;
		if (at == theirs->punch_nr || theirs->punches[at] != surplus.lo)
			rc = rebuild_discard(copy->round, copy->vos, &surplus);
	}
	return rc;
}

MAY_YIELD static int
object_copy(struct rebuild_copy *copy, const struct rebuild_item *item)
{
	const struct rebuild_work *work = &copy->round->work;
	struct rebuild_key         object = {.punch_nr = item->entry.punch_nr};
	bool                       is_equal = false;
	int                        rc = 0;

	if (object.punch_nr > 0)
		object.punches = (const uint64_t *)work->list.punches.v + item->punch_at;
	if (copy->mode == REBUILD_COMPARE && !work->sources[item->entry.source].is_old)
		rc = rebuild_lost_judge(copy->round, digests_compare(copy, item->entry.source, &is_equal));
	if (rc == 0)
		rc = rebuild_punches_copy(copy, &object, NULL, NULL);
	if (rc == 0 && !is_equal)
		rc = dkeys_copy(copy, &(struct rebuild_punches){NULL, object.punches, object.punch_nr});
	if (rc == 0 && copy->mode == REBUILD_COMPARE && copy->lost.nr == 0)
		rc = punches_prune(copy, item, &object);
	return rc != 0 ? rc : vos_obj_note_change(copy->vos, copy->to, item->entry.newest);
}

static enum rebuild_mode
mode_of(const struct rebuild_item *item, daos_epoch_t since)
{
	if (since != 0)
		return REBUILD_UPDATE;
	return item->own_nr > 0 || item->state == REBUILD_ITEM_FAILED ? REBUILD_COMPARE : REBUILD_FRESH;
}

static struct rebuild_copy
copy_of(struct rebuild_round *round, const struct rebuild_item *item)
{
	struct rebuild_copy copy = {
		.round = round,
		.source = {round->child, rebuild_member(round, item->entry.source), pool_map_version(round->map)},
		.from = item->entry.oid,
		.to = item->entry.oid,
		.since = round->work.sources[item->entry.source].since,
		.epoch = round->epoch};

	copy.from.id_shard = item->entry.from;
	copy.mode = round->salvages ? REBUILD_UPDATE : mode_of(item, copy.since);
	copy.lost = rebuild_lost_of(round, &item->entry);
	copy.source.is_only = round->salvages && copy.from.id_shard == copy.to.id_shard;
	uuid_copy(copy.cont, item->entry.cont);
	return copy;
}

MAY_YIELD int
rebuild_item_newest(struct rebuild_round *round, const struct rebuild_item *item, daos_epoch_t *ret_epoch)
{
	const uint64_t     *punches = round->work.list.punches.v;
	struct rebuild_copy copy = copy_of(round, item);
	daos_anchor_t       anchor = {0};
	int                 rc = 0;

	copy.since = item->entry.newest;
	*ret_epoch = MAX_OF(copy.since, item->entry.punch_nr == 0 ? 0 : punches[item->punch_at + item->entry.punch_nr - 1]);
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct rebuild_keys_at at = {0};
		struct rebuild_key     dkey;
		crt_rpc_t             *rpc;

		rc = rebuild_list_next(&copy, OBJ_OPC_ENUM_DKEY, 0, NULL, NULL, &anchor, &rpc);
		if (rc != 0)
			break;
		while (rc == 0 && rebuild_keys_next(rpc->cr_output, &at, &dkey, &rc))
			*ret_epoch = MAX_OF(*ret_epoch, dkey.newest);
		crt_req_decref(rpc);
	}
	return rc == -DER_INPROGRESS ? -DER_AGAIN : rc;
}

/** It waits for the log after a failure too, because the readable part of an old copy counts as collected. */
MAY_YIELD static int
copy_end(struct rebuild_copy *copy, int rc)
{
	int log_rc = vos_cont_wait_durable(copy->vos);

	vos_cont_close(copy->vos);
	return log_rc ?: rc;
}

/** The source does not have the object. */
MAY_YIELD static int
object_remove(struct rebuild_copy *copy)
{
	if (copy->lost.nr > 0)
		return rebuild_keys_prune(copy, NULL, &(struct rebuild_array){0});
	return rebuild_discard(copy->round, copy->vos, &(struct vos_surplus){.oid = copy->to, .hi = copy->epoch});
}

MAY_YIELD int
rebuild_item_copy(struct rebuild_round *round, const struct rebuild_item *item)
{
	struct rebuild_copy copy = copy_of(round, item);
	int                 rc = vos_cont_open(round->child->spc_vos, item->entry.cont, &copy.vos);

	if (rc == 0)
		rc = copy_end(&copy, item->entry.is_own ? object_remove(&copy) : object_copy(&copy, item));
	round->work.stored_nr += copy.record_nr > 0;
	if (rc == -DER_NONEXIST) /* The container was destroyed. */
		return 0;
	return rc == -DER_INPROGRESS ? -DER_AGAIN : rc;
}

/** Only a leader's scan names an object's punches, so this takes them from a list of the source's objects. */
MAY_YIELD static int
unlisted_copy(struct rebuild_copy *copy)
{
	daos_anchor_t      anchor = {.da_type = DAOS_ANCHOR_TYPE_KEY};
	struct rebuild_key object = {0}, first;
	crt_rpc_t         *rpc;
	int                rc;

	memcpy(anchor.da_buf, &copy->from, sizeof(copy->from));
	for (size_t i = sizeof(copy->from); i > 0 && anchor.da_buf[i - 1]-- == 0;) /* The list begins after its anchor. */
		i--;
	rc = rebuild_list_next(copy, OBJ_OPC_ENUM, 0, NULL, NULL, &anchor, &rpc);
	if (rc != 0)
		return rc;
	if (rebuild_keys_next(rpc->cr_output, &(struct rebuild_keys_at){0}, &first, &rc) &&
	    first.key.iov_len == sizeof(copy->from) && memcmp(first.key.iov_buf, &copy->from, sizeof(copy->from)) == 0)
		object = first;
	if (rc == 0)
		rc = rebuild_punches_copy(copy, &object, NULL, NULL);
	if (rc == 0)
		rc = dkeys_copy(copy, &(struct rebuild_punches){NULL, object.punches, object.punch_nr});
	crt_req_decref(rpc);
	return rc != 0 || object.newest == 0 ? rc : vos_obj_note_change(copy->vos, copy->to, object.newest);
}

MAY_YIELD int
rebuild_ranges_copy(struct rebuild_round *round, const struct rebuild_entry *entry, const struct vos_lost_list *only)
{
	struct rebuild_copy copy = copy_of(round, &(struct rebuild_item){.entry = *entry});
	int                 rc = vos_cont_open(round->child->spc_vos, entry->cont, &copy.vos);

	if (rc != 0)
		return rc;
	copy.mode = REBUILD_COMPARE;
	copy.since = 0;
	copy.only = only;
	rc = copy_end(&copy, unlisted_copy(&copy));
	return rc == -DER_INPROGRESS ? -DER_AGAIN : rc;
}
