/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What transactions need to know of a dkey that they read, or change at an epoch that another target chose: when it was changed
 * and read last. Two tables by hash have it, as the highest epoch of all that share a slot, so an answer may be too high, never
 * too low: then a transaction begins again for nothing.
 *
 * A target has the tables from its first transaction on. What happened before counts as happened at `floor`, and so does what
 * a leader before did, whose tables are gone.
 *
 * A new leader must also issue epochs above all reads that an earlier leader has served. If the earlier leader is still a member,
 * the new one greets it, and the reply carries its clock. A leader that has left cannot be asked. It has read at most DTX_AHEAD
 * beyond the clock of its last request here, so the new leader waits until its clock is there. That point has usually passed,
 * because it takes longer to exclude a dead rank. Moving the clock instead would give the writes of all pools epochs in the future,
 * and they would be missing from the next moment of a history.
 *
 * Changes of objects that are stored once are not listed by their leader, until there are tables.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/planted.h"
#include "dtx/dtx_internal.h"
#include "platform/platform.h"

#define SLOT_NR  (1u << 14)
#define DRAIN_NS (1 * NSEC_PER_MSEC)

/** In place of a dkey's hash, which is odd and not 1. */
enum { ALL_OF_IT = 0, ANY_OF_IT = 2 };

struct dtx_marks {
	daos_epoch_t floor;
	daos_epoch_t read_floor; /**< earlier leaders served no later read */
	daos_epoch_t changed[SLOT_NR], read[SLOT_NR];
};

static uint32_t
slot_of(const daos_unit_oid_t *oid, uint64_t what)
{
	uint64_t hash = (oid->id_pub.lo ^ oid->id_pub.hi * 0x9e3779b97f4a7c15ULL ^ oid->id_shard) * 0xff51afd7ed558ccdULL + what;

	hash ^= hash >> 33;
	return (uint32_t)(hash * 0xc4ceb9fe1a85ec53ULL >> 50);
}

static void
mark(daos_epoch_t *table, const daos_unit_oid_t *oid, uint64_t dkey_hash, daos_epoch_t epoch)
{
	daos_epoch_t *slot = &table[slot_of(oid, dkey_hash)], *any = &table[slot_of(oid, ANY_OF_IT)];

	*slot = MAX_OF(*slot, epoch);
	*any = MAX_OF(*any, epoch);
}

static daos_epoch_t
latest(const daos_epoch_t *table, const daos_unit_oid_t *oid, uint64_t dkey_hash)
{
	if (dkey_hash == ALL_OF_IT)
		return table[slot_of(oid, ANY_OF_IT)];
	return MAX_OF(table[slot_of(oid, dkey_hash)], table[slot_of(oid, ALL_OF_IT)]);
}

bool
dtx_is_watching(const struct ds_pool_child *child)
{
	return child->spc_dtx != NULL && (child->spc_dtx->marks != NULL || child->spc_pool->sp_moving);
}

MAY_YIELD void
dtx_plain_await(struct dtx_tgt *tgt)
{
	while (tgt->plain_nr > 0 && !tgt->stopping) /* they began before, and are not listed */
		ult_sleep_ns(DRAIN_NS);
}

MAY_YIELD int
dtx_watch(struct ds_pool_child *child)
{
	struct dtx_tgt   *tgt = child->spc_dtx;
	struct dtx_marks *marks;

	if (tgt == NULL)
		return -DER_NOTSUPPORTED;
	if (tgt->marks == NULL) {
		marks = calloc(1, sizeof(*marks));
		if (marks == NULL)
			return -DER_NOMEM;
		marks->floor = hlc_get(dss_hlc(child->spc_pool->sp_engine));
		tgt->marks = marks;
	}
	dtx_plain_await(tgt);
	return tgt->stopping ? -DER_SHUTDOWN : 0;
}

void
dtx_plain(struct ds_pool_child *child, int nr)
{
	if (child->spc_dtx == NULL)
		return;
	D_ASSERT(nr > 0 || child->spc_dtx->plain_nr > 0);
	child->spc_dtx->plain_nr += nr;
}

void
dtx_copied_at(struct ds_pool_child *child, daos_epoch_t epoch)
{
	if (child->spc_dtx != NULL)
		dtx_marks_floor(child->spc_dtx, epoch);
}

void
dtx_marks_floor(struct dtx_tgt *tgt, daos_epoch_t epoch)
{
	if (tgt->marks != NULL)
		tgt->marks->floor = MAX_OF(tgt->marks->floor, epoch);
}

void
dtx_marks_renew(struct dtx_tgt *tgt)
{
	const struct ds_pool *pool = tgt->child->spc_pool;
	uint32_t              version = pool->sp_map_version;

	if (tgt->floored == version || D_PLANTED(D_PLANTED_LOW_CLOCK))
		return;
	tgt->floored = version;
	dtx_marks_floor(tgt, hlc_get(dss_hlc(pool->sp_engine)));
}

/* ---- reads of earlier leaders ---- */

void
dtx_asked_by(struct ds_pool_child *child, const struct dtx_member *leader)
{
	struct dtx_peer *peer = dtx_peer_get(child->spc_dtx, leader);
	daos_epoch_t     clock = dss_hlc(child->spc_pool->sp_engine)->last; /* The request has advanced it. */

	if (peer != NULL)
		peer->read_bound = MAX_OF(peer->read_bound, clock + (peer->reads_near ? DTX_AHEAD : DTX_AHEAD_OLD));
	else /* The sender counts as one that asked before this target's start. */
		child->spc_dtx->first_map_clock = clock;
}

void
dtx_marks_called(struct dtx_tgt *tgt, const struct dtx_member *leader, bool reads_near)
{
	struct dtx_peer *peer = dtx_peer_get(tgt, leader);

	if (peer != NULL)
		peer->reads_near = reads_near;
	dtx_asked_by(tgt->child, leader);
}

void
dtx_marks_told(struct dtx_tgt *tgt)
{
	if (tgt->first_map_clock == 0)
		tgt->first_map_clock = tgt->child->spc_pool->sp_map_clock;
}

void
dtx_marks_greeted(struct dtx_tgt *tgt)
{
	const struct ds_pool *pool = tgt->child->spc_pool;

	if (tgt->marks != NULL && pool->sp_map_version > 1 && !D_PLANTED(D_PLANTED_LOW_CLOCK))
		tgt->marks->read_floor = hlc_get(dss_hlc(pool->sp_engine));
}

/** The highest epoch at which a target can have read that may have left a group since the last call; 0: there is none. */
static daos_epoch_t
clock_of_leavers(const struct dtx_tgt *tgt, const struct pool_map *map)
{
	bool                   moved = pool_map_moved(map) > tgt->passed;
	daos_epoch_t           clock = 0;
	const struct dtx_peer *peer;

	if (moved || pool_map_count(map, PO_ST_HAS_ALL) < pool_map_target_nr(map))
		clock = tgt->first_map_clock + DTX_AHEAD_OLD; /* This target does not know who asked before its start. */
	d_list_for_each(peer, &tgt->peers, link) {
		const struct pool_target *pt = pool_map_find(map, peer->who.rank, peer->who.tgt_idx);

		/* A target that has lost its disk no longer knows what it has read. */
		if (moved || pt == NULL || (pt->status & PO_ST_SERVES) == 0 || (pt->status == PO_COMP_ST_UP && pt->fseq == 1))
			clock = MAX_OF(clock, peer->read_bound);
	}
	return clock;
}

MAY_YIELD void
dtx_marks_pass_reads(struct dtx_tgt *tgt)
{
	struct ds_pool  *pool = tgt->child->spc_pool;
	struct hlc      *hlc = dss_hlc(pool->sp_engine);
	struct pool_map *map;
	daos_epoch_t     clock, now;
	uint32_t         version;

	if (tgt->passed == pool->sp_map_version || D_PLANTED(D_PLANTED_LOW_CLOCK))
		return;
	map = ds_pool_map_get(pool);
	dtx_marks_told(tgt);
	version = pool_map_version(map);
	clock = clock_of_leavers(tgt, map);
	pool_map_decref(map);
	now = hlc_get(hlc);
	if (clock > now) {
		(void)dtx_pause(tgt->child, hlc_span_to_ns(clock - now));
		(void)!hlc_follow(hlc, clock);
	}
	dtx_marks_greeted(tgt);
	tgt->passed = MAX_OF(tgt->passed, version);
}

/* ---- marks of dkeys ---- */

void
dtx_mark_changed(struct dtx_tgt *tgt, const struct dtx_attempt *att)
{
	if (tgt->marks == NULL)
		return;
	mark(tgt->marks->changed, &att->oid, att->pair[0] ?: att->dkey_hash, att->epoch);
	if (att->pair[1] != 0)
		mark(tgt->marks->changed, &att->oid, att->pair[1], att->epoch);
}

daos_epoch_t
dtx_changed_at(const struct dtx_tgt *tgt, const daos_unit_oid_t *oid, uint64_t dkey_hash)
{
	D_ASSERT(tgt->marks != NULL);
	return MAX_OF(tgt->marks->floor, latest(tgt->marks->changed, oid, dkey_hash));
}

daos_epoch_t
dtx_read_at(const struct dtx_tgt *tgt, const daos_unit_oid_t *oid, uint64_t dkey_hash)
{
	daos_epoch_t floor;

	D_ASSERT(tgt->marks != NULL);
	floor = MAX_OF(tgt->marks->floor, tgt->marks->read_floor);
	return MAX_OF(floor, latest(tgt->marks->read, oid, dkey_hash));
}

void
dtx_mark_read(struct dtx_tgt *tgt, const daos_unit_oid_t *oid, uint64_t dkey_hash, daos_epoch_t epoch)
{
	if (!D_PLANTED(D_PLANTED_READ_UNNOTED))
		mark(tgt->marks->read, oid, dkey_hash, epoch);
}
