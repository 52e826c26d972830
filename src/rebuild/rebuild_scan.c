/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target scans its own objects, once in a round, and notes which other target needs which of them. The others then fetch their
 * parts of that list. The work of one target therefore does not grow with the size of the pool.
 *
 * The leader of a group is its source. Of an erasure-coded group, the leader's shard of cells is the pattern for every slot: all
 * have the same keys, punches and extents.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "object/server/obj_server.h"
#include "placement/pool_history.h"
#include "rebuild/rebuild_target.h"

#define BATCH_NR      64u   /**< The scan lists so many objects, and then computes their layouts. */
#define REPLY_NR      1024u /**< Entries in a reply. */
#define REPLY_PUNCHES 65536u
#define PAUSE_NS      (50 * NSEC_PER_MSEC)

/* ---- who needs a shard ---- */

struct judged {
	const struct rebuild_round *round;
	struct rebuild_entry        entry;
	const uint64_t             *punches;
	uint32_t                    to;
	struct rebuild_list        *list;
	const struct pl_shard      *leader;
	bool                        is_pattern; /**< The shard is the source of the copies of its group. */
};

/** The target of @member lacks the shard @id_shard. */
static int
need_note(const struct judged *judged, const struct pl_shard *member, uint32_t id_shard)
{
	struct rebuild_entry entry = judged->entry;

	if ((member->status & PO_ST_SERVES) == 0 || (judged->to != UINT32_MAX && member->tgt_id != judged->to))
		return 0;
	entry.is_own = member->tgt_id == entry.source && id_shard == entry.from;
	if (!entry.is_own && !judged->is_pattern)
		return 0;
	entry.oid.id_shard = id_shard;
	entry.source = judged->leader->tgt_id;
	return rebuild_list_add(judged->list, &entry, member->tgt_id, judged->punches);
}

static int
replicas_judge(struct judged *judged, const struct pl_layout *lo, uint32_t first)
{
	int rc = 0;

	for (uint32_t i = first; i < first + lo->grp_size; i++)
		judged->entry.spare_nr += pl_shard_is_full(lo, &lo->shards[i]) && &lo->shards[i] != judged->leader;
	for (uint32_t i = first; i < first + lo->grp_size && rc == 0; i++) {
		if (lo->shards[i].keeps && !pl_shard_is_full(lo, &lo->shards[i]))
			rc = need_note(judged, &lo->shards[i], judged->entry.from);
		if (rc == 0 && pl_shard_next(lo, i) != NULL)
			rc = need_note(judged, pl_shard_next(lo, i), judged->entry.from);
	}
	return rc;
}

static int
cells_judge(struct judged *judged, const struct pl_layout *lo, uint32_t first)
{
	uint32_t cell_nr = 0;
	int      rc = 0;

	judged->is_pattern = judged->is_pattern && judged->leader == &lo->shards[first + uoid_slot(judged->entry.from)];
	for (uint32_t i = first; i < first + lo->grp_size; i++)
		cell_nr += pl_shard_has_cells(lo, &lo->shards[i]);
	judged->entry.spare_nr = (uint16_t)(cell_nr - MIN_OF(cell_nr, lo->data_nr));
	for (uint32_t slot = 0; slot < lo->grp_size && rc == 0; slot++) {
		const struct pl_shard *now = &lo->shards[first + slot], *next = lo->moves ? now + lo->shard_nr : now;
		uint32_t               id_shard = uoid_of_cells(judged->entry.oid, slot).id_shard;

		if (!pl_shard_has_cells(lo, now) || (now->salvaged && now != judged->leader))
			rc = need_note(judged, now, id_shard);
		if (rc == 0 && next->tgt_id != now->tgt_id)
			rc = need_note(judged, next, id_shard);
	}
	return rc;
}

int
rebuild_shard_judge(const struct rebuild_round *round, const struct pl_layout *lo, struct rebuild_entry entry,
		    const uint64_t *punches, uint32_t to, struct rebuild_list *list)
{
	struct judged judged = {.round = round, .entry = entry, .punches = punches, .to = to, .list = list};
	uint32_t      grp = uoid_grp(entry.oid.id_shard);
	bool          has_cells = uoid_has_cells(entry.oid.id_shard);

	if (grp >= lo->grp_nr || (has_cells && (lo->data_nr == 0 || uoid_slot(entry.oid.id_shard) >= lo->grp_size)))
		return 0;
	if (round->salvages)
		return rebuild_salvage_judge(lo, entry, punches, list);
	judged.leader = pl_group_leader(lo, grp);
	if (judged.leader == NULL ||
	    (pl_group_state(lo, grp) != PL_GROUP_ACTIVE && (has_cells || pool_map_has_history(round->map))))
		return 0;
	judged.entry.from = entry.oid.id_shard;
	judged.is_pattern = judged.leader->tgt_id == entry.source;
	return has_cells ? cells_judge(&judged, lo, grp * lo->grp_size) : replicas_judge(&judged, lo, grp * lo->grp_size);
}

/* ---- the scan ---- */

struct scanner {
	struct rebuild_round *round;
	uuid_t                cont;
	struct rebuild_list   batch;
};

static int
object_cb(const struct vos_iter_entry *ent, void *arg)
{
	struct scanner     *scanner = arg;
	struct rebuild_item item = {.entry = {.oid = ent->oid, .source = scanner->round->self, .newest = ent->epoch},
				    .punch_at = scanner->batch.punches.nr};
	int                 rc = 0;

	uuid_copy(item.entry.cont, scanner->cont);
	for (; item.entry.punch_nr < ent->punch_nr && rc == 0; item.entry.punch_nr++) {
		daos_epoch_t punch = vos_entry_punch(ent, item.entry.punch_nr);

		if (punch > scanner->round->epoch)
			break;
		rc = rebuild_array_add(&scanner->batch.punches, &punch, sizeof(punch));
	}
	if (rc == 0)
		rc = rebuild_array_add(&scanner->batch.items, &item, sizeof(item));
	return rc == 0 && scanner->batch.items.nr == BATCH_NR ? 1 : rc;
}

static int
batch_judge(struct scanner *scanner)
{
	const struct rebuild_item *items = scanner->batch.items.v;
	const uint64_t            *punches = scanner->batch.punches.v;
	struct rebuild_round      *round = scanner->round;
	struct pl_layout          *lo = NULL;
	int                        rc = 0;

	round->child->spc_pool->sp_scanned_objs += scanner->batch.items.nr;
	for (size_t i = 0; i < scanner->batch.items.nr && rc == 0; i++) {
		const struct rebuild_entry *entry = &items[i].entry;

		if (i == 0 || memcmp(&entry->oid.id_pub, &items[i - 1].entry.oid.id_pub, sizeof(entry->oid.id_pub)) != 0) {
			free(lo);
			lo = NULL;
			rc = pl_obj_layout(round->map, entry->oid.id_pub, &lo);
			round->child->spc_pool->sp_layout_nr++;
		}
		if (rc == 0)
			rc = rebuild_shard_judge(round, lo, *entry, entry->punch_nr == 0 ? NULL : punches + items[i].punch_at,
						 UINT32_MAX, &round->scan.list);
	}
	free(lo);
	return rc;
}

/** Waits until the container can no longer change up to the round's epoch. */
MAY_YIELD static int
cont_settle(struct rebuild_round *round, const uuid_t cont, struct vos_cont *vos)
{
	struct vos_cont_info info;
	int                  rc;

	do {
		vos_cont_query(vos, &info);
		rc = info.busy ? -DER_AGAIN : obj_leases_pass_scan(round->child, cont, vos);
		if (rc == 0)
			rc = dtx_settle_through(round->child, cont, round->epoch);
	} while (rc == -DER_AGAIN && info.busy && !rebuild_round_is_over(round) && dtx_pause(round->child, PAUSE_NS));
	return rc;
}

MAY_YIELD static int
cont_scan(struct scanner *scanner, struct vos_cont *vos)
{
	struct rebuild_round *round = scanner->round;
	struct vos_iter_param param = {.cont = vos, .epoch = round->epoch, .epoch_lo = round->scan.since, .all = true};
	daos_anchor_t         anchor = {0};
	int                   rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		scanner->batch.items.nr = scanner->batch.punches.nr = 0;
		rc = vos_iterate(&param, VOS_ITER_OBJ, &anchor, object_cb, scanner);
		if (rc == 0)
			rc = batch_judge(scanner);
		ult_yield();
		if (rc == 0 && (rebuild_round_is_over(round) || !dtx_pause(round->child, 0)))
			rc = -DER_AGAIN;
	}
	return rc;
}

/** The first pass settles all containers, so that an attempt that has to wait for one of them has cost nothing. */
MAY_YIELD static int
conts_scan(struct scanner *scanner)
{
	struct rebuild_round *round = scanner->round;
	struct vos_cont      *vos;
	int                   rc = 0;

	dtx_copied_at(round->child, round->epoch);
	for (int lists = 0; lists <= 1 && rc == 0; lists++) {
		uuid_clear(scanner->cont);
		if (lists && round->scan.since != DAOS_EPOCH_MAX && vos_pool_merged_max(round->child->spc_vos) >= round->scan.since)
			round->scan.since = 0; /* The punches that a returning target lacks may have been reclaimed. */
		while (rc == 0 && (rc = rebuild_next_cont(round->child, scanner->cont, &vos)) == 0 && vos != NULL) {
			rc = lists ? cont_scan(scanner, vos) : cont_settle(round, scanner->cont, vos);
			vos_cont_close(vos);
		}
	}
	return rc;
}

static int
receiver_cmp(const void *a, const void *b)
{
	const struct rebuild_item *x = a, *y = b;

	return x->to != y->to ? (x->to > y->to) - (x->to < y->to) : memcmp(&x->entry, &y->entry, sizeof(x->entry));
}

MAY_YIELD static void
scan_ult(void *arg)
{
	struct rebuild_round *round = arg;
	struct scanner        scanner = {.round = round};
	int                   rc = conts_scan(&scanner);

	rebuild_list_fini(&scanner.batch);
	if (rc == 0 && round->scan.list.items.nr > 0)
		qsort(round->scan.list.items.v, round->scan.list.items.nr, sizeof(struct rebuild_item), receiver_cmp);
	round->scan.state = rc == 0 ? REBUILD_SCAN_DONE : REBUILD_SCAN_NONE;
	round->scan.rc = rc == -DER_AGAIN ? 0 : rc;
	rebuild_round_put(round);
}

/** Returns 0 if the scan lists all that has changed since @since. Otherwise it starts such a scan. */
static int
scan_want(struct rebuild_round *round, daos_epoch_t since)
{
	struct rebuild_scan *scan = &round->scan;
	int                  failure = scan->rc;

	if (scan->state == REBUILD_SCAN_RUNNING)
		return -DER_INPROGRESS;
	if (scan->state == REBUILD_SCAN_DONE && scan->since <= since)
		return 0;
	rebuild_list_fini(&scan->list);
	*scan = (struct rebuild_scan){.since = since};
	if (failure != 0 || ult_create(NULL, ULT_POOL_GENERIC, scan_ult, round, 0, NULL) != 0)
		return failure != 0 ? failure : -DER_NOMEM;
	scan->state = REBUILD_SCAN_RUNNING;
	round->ref++;
	return -DER_INPROGRESS;
}

/* ---- replies ---- */

static size_t
first_for(const struct rebuild_list *list, uint32_t to)
{
	size_t lo = 0, hi = list->items.nr;

	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;

		if (((const struct rebuild_item *)list->items.v)[mid].to < to)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

static int
list_reply(const struct rebuild_scan *scan, uint32_t to, crt_rpc_t *rpc)
{
	const struct rebuild_list_in *in = rpc->cr_input;
	struct rebuild_list_out      *out = rpc->cr_output;
	const struct rebuild_item    *items = scan->list.items.v;
	size_t                        begin = first_for(&scan->list, to), last = first_for(&scan->list, to + 1);
	size_t                        first = begin + MIN_OF(in->first, (uint64_t)(last - begin)), end = first, punch_nr = 0;
	struct rebuild_entry         *entries;

	while (end < last && end - first < REPLY_NR && punch_nr < REPLY_PUNCHES)
		punch_nr += items[end++].entry.punch_nr;
	entries = crt_req_alloc(rpc, (end - first) * sizeof(*entries) + 1);
	out->punches.v = crt_req_alloc(rpc, punch_nr * sizeof(uint64_t) + 1);
	if (entries == NULL || out->punches.v == NULL)
		return -DER_NOMEM;
	for (size_t i = first; i < end; i++) {
		entries[i - first] = items[i].entry;
		for (uint32_t k = 0; k < items[i].entry.punch_nr; k++)
			out->punches.v[out->punches.nr++] = ((const uint64_t *)scan->list.punches.v)[items[i].punch_at + k];
	}
	d_iov_set(&out->entries, entries, (end - first) * sizeof(*entries));
	out->since = scan->since;
	out->is_last = end == last;
	return 0;
}

MAY_YIELD void
rebuild_list_handler(crt_rpc_t *rpc)
{
	const struct rebuild_list_in *in = rpc->cr_input;
	uint32_t                      to = in->to & ~REBUILD_KNOWS_LOST;
	struct rebuild_round         *round;
	int                           rc = rebuild_round_of(rpc, &round);

	if (rc == 0) {
		round->salvages |= CRT_OPC_IDX(rpc->cr_opc) == REBUILD_LIST_OLD;
		rc = to < pool_map_target_nr(round->map) ? rebuild_lost_load(round) : -DER_PROTO;
		if (rc == 0)
			rc = round->lost.nr > 0 && to == in->to ? -DER_DATA_LOSS : scan_want(round, in->since);
		if (rc == 0)
			rc = list_reply(&round->scan, to, rpc);
		rebuild_round_put(round);
	}
	((struct rebuild_list_out *)rpc->cr_output)->rc = rc;
	(void)!crt_reply_send(rpc);
}
