/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target gathers its work for a round: the shards that it lacks, from all its sources, and its own shards that the sources no
 * longer have. It also takes over the IDs of the writes that the sources have committed.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "rebuild/rebuild_copy.h"

#define PAUSE_NS_MIN (2 * NSEC_PER_MSEC) /**< While sources are scanning. */
#define PAUSE_NS_MAX (500 * NSEC_PER_MSEC)

bool
rebuild_is_source(const struct rebuild_round *round, uint32_t id)
{
	uint32_t status = pool_map_target(round->map, id)->status;

	/* A returning target can be a source only of data that no target in service has. */
	return pool_map_moves(round->map) ? (status & PO_ST_SERVES) != 0 : (status & PO_ST_HAS_ALL) != 0;
}

struct dtx_member
rebuild_member(const struct rebuild_round *round, uint32_t id)
{
	const struct pool_target *tgt = pool_map_target(round->map, id);

	return (struct dtx_member){.rank = tgt->rank, .tgt_idx = tgt->tgt_idx};
}

/* ---- the lists of the sources ---- */

static int
page_take(struct rebuild_round *round, uint32_t id, const struct rebuild_list_out *out)
{
	uint64_t punch_at = 0;
	int      rc = out->entries.iov_len % sizeof(struct rebuild_entry) == 0 ? 0 : -DER_PROTO;

	for (size_t off = 0; off < out->entries.iov_len && rc == 0; off += sizeof(struct rebuild_entry)) {
		struct rebuild_entry entry;

		memcpy(&entry, (const char *)out->entries.iov_buf + off, sizeof(entry));
		if (entry.punch_nr > out->punches.nr - punch_at || entry.source >= pool_map_target_nr(round->map) ||
		    (entry.is_own ? id != round->self : entry.source != id))
			return -DER_PROTO;
		rc = rebuild_list_add(&round->work.list, &entry, round->self,
				      entry.punch_nr == 0 ? NULL : out->punches.v + punch_at);
		punch_at += entry.punch_nr;
	}
	return rc;
}

/** Adds the whole list of one target, or nothing. *@since is replaced by that of the list. */
MAY_YIELD static int
list_fetch(struct rebuild_round *round, uint32_t id, daos_epoch_t *since)
{
	struct rebuild_list *list = &round->work.list;
	size_t               item_nr = list->items.nr, punch_nr = list->punches.nr;
	bool                 is_last = false;
	int                  rc = 0;

	while (rc == 0 && !is_last) {
		struct rebuild_list_out *out;
		struct rebuild_list_in  *in;
		crt_rpc_t               *rpc;

		rc = rebuild_request(round, id, round->salvages ? REBUILD_LIST_OLD : REBUILD_LIST, &rpc);
		if (rc != 0)
			break;
		in = rpc->cr_input;
		out = rpc->cr_output;
		in->to = round->self | (round->work.sources[id].lost.nr > 0 ? REBUILD_KNOWS_LOST : 0);
		in->since = *since;
		in->first = list->items.nr - item_nr;
		rc = dss_rpc_send(rpc);
		if (rc == 0)
			rc = out->rc == 0 && in->first > 0 && out->since != *since ? -DER_INPROGRESS : out->rc;
		if (rc == 0) {
			*since = out->since;
			is_last = out->is_last;
			rc = page_take(round, id, out);
		}
		crt_req_decref(rpc);
	}
	if (rc != 0) {
		list->items.nr = item_nr;
		list->punches.nr = punch_nr;
	}
	return rc;
}

MAY_YIELD static int
source_list(struct rebuild_round *round, uint32_t id, daos_epoch_t since)
{
	struct rebuild_source *source = &round->work.sources[id];
	int                    rc = list_fetch(round, id, &since);

	if (rc == -DER_DATA_LOSS)
		rc = rebuild_lost_fetch(round, id) ?: list_fetch(round, id, &since);
	if (rc != 0 && rc != -DER_UNREG)
		return rebuild_lost_judge(round, rc);
	source->state = REBUILD_SOURCE_LISTED;
	source->is_old = rc != 0;
	source->since = rc == 0 ? since : 0;
	return 0;
}

static bool
compares_any(const struct rebuild_round *round)
{
	for (uint32_t id = 0; id < pool_map_target_nr(round->map); id++)
		if (round->work.sources[id].state != REBUILD_SOURCE_UNLISTED && round->work.sources[id].since == 0)
			return true;
	return false;
}

/**
 * Asks all sources in turn, so that they all scan at the same time. A comparison also needs the list of the target's own shards.
 */
MAY_YIELD int
rebuild_work_list(struct rebuild_round *round, daos_epoch_t since)
{
	uint32_t nr = pool_map_target_nr(round->map);
	uint64_t pause_ns = 0;
	int      rc = -DER_INPROGRESS;

	if (round->work.sources == NULL)
		round->work.sources = calloc(nr, sizeof(*round->work.sources));
	if (round->work.sources == NULL)
		return -DER_NOMEM;
	while (rc == -DER_INPROGRESS) {
		if (!dtx_pause(round->child, pause_ns) || rebuild_round_is_over(round))
			return -DER_AGAIN;
		pause_ns = MIN_OF(MAX_OF(2 * pause_ns, PAUSE_NS_MIN), PAUSE_NS_MAX);
		rc = 0;
		for (uint32_t i = 1; i <= nr && (rc == 0 || rc == -DER_INPROGRESS); i++) {
			uint32_t id = (round->self + i) % nr;
			int      one = 0;

			if (round->work.sources[id].state != REBUILD_SOURCE_UNLISTED)
				continue;
			if (rebuild_is_source(round, id))
				one = source_list(round, id, since);
			else if (id == round->self && compares_any(round))
				one = source_list(round, id, 0);
			rc = one != 0 ? one : rc;
		}
	}
	return rc;
}

/* ---- containers ---- */

MAY_YIELD static int
cont_visit(struct rebuild_round *round, uint32_t id, const uuid_t cont, rebuild_cont_fn_t fn)
{
	struct vos_cont *vos;
	/* Under a newer map, the service may have destroyed the container for the last time (container/cont_svc_gone.c). */
	int rc = rebuild_round_is_over(round) ? -DER_AGAIN : vos_cont_create(round->child->spc_vos, cont);

	if (rc == 0 || rc == -DER_EXIST)
		rc = vos_cont_open(round->child->spc_vos, cont, &vos);
	if (rc != 0)
		return rc;
	rc = fn(round, id, cont, vos);
	vos_cont_close(vos);
	return rc;
}

MAY_YIELD int
rebuild_each_cont(struct rebuild_round *round, uint32_t id, rebuild_cont_fn_t fn)
{
	struct dtx_member source = rebuild_member(round, id);
	uuid_t            after = {0};
	uint32_t          nr = 1;
	int               rc = 0;

	while (rc == 0 && nr > 0) {
		uuid_t *conts = NULL;

		rc = dtx_conts_of(round->child, &source, after, &conts, &nr);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			uuid_copy(after, conts[i]);
			rc = cont_visit(round, id, conts[i], fn);
		}
		free(conts);
	}
	return rc;
}

static int
old_object_add(struct rebuild_round *round, uint32_t id, const uuid_t cont, const struct rebuild_key *object)
{
	struct rebuild_entry entry = {.source = id, .punch_nr = object->punch_nr, .newest = object->newest};
	struct pl_layout    *lo;
	int                  rc;

	if (object->key.iov_len != sizeof(entry.oid))
		return -DER_PROTO;
	memcpy(&entry.oid, object->key.iov_buf, sizeof(entry.oid));
	uuid_copy(entry.cont, cont);
	rc = pl_obj_layout(round->map, entry.oid.id_pub, &lo);
	if (rc != 0)
		return rc;
	rc = rebuild_shard_judge(round, lo, entry, object->punches, round->self, &round->work.list);
	free(lo);
	return rc;
}

/** A source of release 3480b63 lists all its objects, and this target selects those that it needs. */
MAY_YIELD static int
old_objects_list(struct rebuild_round *round, uint32_t id, const uuid_t cont)
{
	struct rebuild_copy copy = {.round = round,
				    .source = {round->child, rebuild_member(round, id), pool_map_version(round->map)},
				    .epoch = round->epoch};
	daos_anchor_t       anchor = {0};
	int                 rc = 0;

	uuid_copy(copy.cont, cont);
	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct rebuild_keys_at at = {0};
		struct rebuild_key     object;
		crt_rpc_t             *rpc;

		rc = rebuild_list_next(&copy, OBJ_OPC_ENUM, 0, NULL, NULL, &anchor, &rpc);
		if (rc != 0)
			break;
		while (rc == 0 && rebuild_keys_next(rpc->cr_output, &at, &object, &rc))
			rc = old_object_add(round, id, cont, &object);
		crt_req_decref(rpc);
	}
	return rc;
}

MAY_YIELD static int
cont_prepare(struct rebuild_round *round, uint32_t id, const uuid_t cont, struct vos_cont *vos)
{
	struct dtx_member source = rebuild_member(round, id);
	int rc = dtx_ids_copy(round->child, &source, vos, cont); /* The source settles its writes before it replies. */

	return rc == 0 && round->work.sources[id].is_old ? old_objects_list(round, id, cont) : rc;
}

MAY_YIELD static int
source_prepare(struct rebuild_round *round, uint32_t id, daos_epoch_t since)
{
	size_t item_nr = round->work.list.items.nr;
	int    rc = rebuild_each_cont(round, id, cont_prepare) ?: rebuild_lost_inherit(round, id, since);

	if (rc == 0)
		round->work.sources[id].state = REBUILD_SOURCE_READY;
	else
		round->work.list.items.nr = item_nr;
	return rc;
}

/* ---- the order of the work ---- */

static int
shard_cmp(const struct rebuild_item *x, const struct rebuild_item *y)
{
	int rc = uuid_compare(x->entry.cont, y->entry.cont);

	return rc != 0 ? rc : memcmp(&x->entry.oid, &y->entry.oid, sizeof(x->entry.oid));
}

/** The source's entry for a shard comes just before the target's own. */
static int
pairing_cmp(const void *a, const void *b)
{
	const struct rebuild_item *x = a, *y = b;

	return shard_cmp(x, y) != 0 ? shard_cmp(x, y) : x->entry.is_own - y->entry.is_own;
}

/** Removals come first, because they make room. The groups that survive the fewest further failures come next. */
static int
urgency_cmp(const void *a, const void *b)
{
	const struct rebuild_item *x = a, *y = b;

	if (x->entry.is_own != y->entry.is_own)
		return y->entry.is_own - x->entry.is_own;
	return x->entry.spare_nr != y->entry.spare_nr ? x->entry.spare_nr - y->entry.spare_nr : shard_cmp(x, y);
}

static void
work_sort(struct rebuild_round *round)
{
	struct rebuild_work *work = &round->work;
	struct rebuild_item *items = work->list.items.v;
	size_t               nr = 0;

	if (work->list.items.nr > 0)
		qsort(items, work->list.items.nr, sizeof(*items), pairing_cmp);
	for (size_t i = 0; i < work->list.items.nr; i++) {
		const struct rebuild_source *source = &work->sources[items[i].entry.source];

		if (items[i].entry.is_own && nr > 0 && shard_cmp(&items[nr - 1], &items[i]) == 0) {
			items[nr - 1].own_nr = items[i].entry.punch_nr + 1;
			items[nr - 1].own_at = items[i].punch_at;
		} else if (!items[i].entry.is_own || (source->state == REBUILD_SOURCE_READY && source->since == 0)) {
			items[nr++] = items[i]; /* Only a complete list shows that the source lacks a shard. */
		}
	}
	work->list.items.nr = nr;
	if (nr > 0)
		qsort(items, nr, sizeof(*items), urgency_cmp);
	work->is_sorted = true;
	round->child->spc_pool->sp_todo_objs += nr;
}

MAY_YIELD int
rebuild_work_gather(struct rebuild_round *round, daos_epoch_t since)
{
	struct rebuild_work *work = &round->work;
	uint32_t             nr = pool_map_target_nr(round->map);
	int                  rc;

	if (work->is_sorted)
		return 0;
	work->whole_to = since;
	rc = rebuild_work_list(round, since);
	for (uint32_t i = 1; i <= nr && rc == 0; i++) {
		uint32_t id = (round->self + i) % nr;

		if (rebuild_is_source(round, id) && work->sources[id].state != REBUILD_SOURCE_READY)
			rc = source_prepare(round, id, since);
	}
	if (rc == 0)
		work_sort(round);
	return rc;
}
