/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What transactions need to know of a dkey that they read, or change at an epoch that another target chose: when it was changed
 * and read last. Two tables by hash have it, as the highest epoch of all that share a slot, so an answer may be too high, never
 * too low: then a transaction begins again for nothing.
 *
 * A target has the tables from its first transaction on. What happened before counts as happened at `floor`, and so does what
 * a leader before did, whose tables are gone.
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
	(void)!hlc_follow(dss_hlc(pool->sp_engine), pool->sp_map_clock + DTX_AHEAD);
	dtx_marks_floor(tgt, hlc_get(dss_hlc(pool->sp_engine)));
}

void
dtx_mark_changed(struct dtx_tgt *tgt, const struct dtx_attempt *att)
{
	if (tgt->marks != NULL)
		mark(tgt->marks->changed, &att->oid, att->dkey_hash, att->epoch);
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
	D_ASSERT(tgt->marks != NULL);
	return MAX_OF(tgt->marks->floor, latest(tgt->marks->read, oid, dkey_hash));
}

void
dtx_mark_read(struct dtx_tgt *tgt, const daos_unit_oid_t *oid, uint64_t dkey_hash, daos_epoch_t epoch)
{
	if (!D_PLANTED(D_PLANTED_READ_UNNOTED))
		mark(tgt->marks->read, oid, dkey_hash, epoch);
}
