/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Making room in the heap. While it is fuller than it should be, a ULT goes round all values, and packs small ones that are not in
 * use into blocks of the data blob. It goes on where it stopped the last time, so it reads no more keys than the room takes.
 *
 *     room in the heap          45 %              35 %              25 %                     none: an update waits
 *                               it stops          it begins         young values go, too     all go
 *
 * A slice is one transaction whose record carries the blocks. So nothing yields between finding a value and moving it, and a crash
 * leaves it here or there. Nobody waits for that record: the values are the same either way.
 *
 * A lap may find nothing, and it reads all keys. So the next one begins only when enough was written or spared since, and after a
 * rest that is much longer than a lap.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_shelf.h"

#include <stdlib.h>
#include "base/log.h"
#include "bio/bio.h"
#include "platform/platform.h"
#include "vos/vos_gather.h"
#include "vos/vos_heat.h"
#include "vos/vos_pack.h"

#define BEGIN_FREE_PCT   35u
#define END_FREE_PCT     45u
#define DATA_FREE_PCT    10u                   /**< is left to large values */
#define SLICE_BYTES_MIN  (BIO_BLOCK_BYTES / 4) /**< less is not worth a block */
#define LAP_PCT          1u                    /**< of the heap is worth a lap */
#define YOUNG_SPAN       (1ULL << 37)          /**< 8.6 s of the hybrid clock */
#define REST_LAPS        10u
#define REST_NS_MIN      (100 * NSEC_PER_MSEC)
#define AGE_NS           (10 * NSEC_PER_SEC) /**< a key counts as read for so long, unless very many are */
#define WAIT_NS_MAX      (10 * NSEC_PER_SEC)
#define LOG_PAUSE_NS     (1 * NSEC_PER_MSEC)
#define LOG_PAUSE_NR_MAX 10000u

struct vos_sweep {
	struct vos_gather gather;
	uint32_t          bytes_min; /**< of a slice that is moved */
	uint64_t          lap_begun_ns, rest_until_ns, aged_ns;
	char              blocks[VOS_GATHER_BYTES_MAX];
};

/* ---- a slice ---- */

static int
values_move(struct vos_sweep *sweep, uint64_t blk_off, uint32_t blk_nr)
{
	const struct vos_gather *g = &sweep->gather;
	struct vos_pool         *pool = g->pool;
	uint64_t                 addr = blk_off * BIO_BLOCK_BYTES, at = 0;
	int                      rc = vos_tx_format(pool, VOS_POOL_VERSION_PACKED);

	for (const struct vos_gathered *one = g->found; one < g->found + g->nr && rc == 0; at += one->bytes.nr, one++) {
		memcpy(sweep->blocks + at, umem_ptr(pool->umem, one->bytes.addr), one->bytes.nr);
		rc = vos_move_out(pool, one->akey, &one->x, addr + at);
	}
	memset(sweep->blocks + at, 0, (uint64_t)blk_nr * BIO_BLOCK_BYTES - at);
	for (uint64_t i = 0; i < blk_nr && rc == 0; i++)
		rc = vos_pack_set(&pool->space, blk_off + i, MIN_OF(at - i * BIO_BLOCK_BYTES, (uint64_t)BIO_BLOCK_BYTES));
	if (rc == 0)
		rc = umem_tx_carry_data(pool->umem, addr, (uint64_t)blk_nr * BIO_BLOCK_BYTES, sweep->blocks);
	return rc != 0 ? rc : vos_csum_put(pool, blk_off, sweep->blocks, NULL, blk_nr, false);
}

/** Until the log has room to carry a slice, and that is gathered. */
MAY_YIELD static int
slice_find(struct vos_sweep *sweep)
{
	struct vos_pool *pool = sweep->gather.pool;

	for (uint32_t nr = 0; nr < LOG_PAUSE_NR_MAX && !pool->shelf.stop; nr++) {
		int rc = vos_warm(pool, vos_gather_slice, &sweep->gather);

		if (rc != 0)
			return rc;
		if (umem_may_carry(pool->umem, VOS_GATHER_BYTES_MAX)) {
			vos_gather_slice(&sweep->gather);
			return umem_sight(pool->umem);
		}
		rc = umem_wait_proven(pool->umem, umem_last_seq(pool->umem));
		if (rc != 0)
			return rc;
		if (nr > 0)
			ult_sleep_ns(LOG_PAUSE_NS);
	}
	return -DER_CANCELED;
}

/** Where free blocks lie singly, a slice is as small. */
static int
blocks_reserve(struct vos_sweep *sweep, d_list_t *reserved, uint32_t *ret_nr)
{
	struct vos_gather *g = &sweep->gather;

	for (;;) {
		int rc;

		*ret_nr = g->bytes < sweep->bytes_min ? 0 : align_up(g->bytes, BIO_BLOCK_BYTES) / BIO_BLOCK_BYTES;
		rc = *ret_nr == 0 ? 0 : vea_reserve(g->pool->space.vea, *ret_nr, &g->pool->prepare.hint, reserved);
		if (rc != -DER_NOSPACE || *ret_nr == 1)
			return rc;
		g->room_bytes = BIO_BLOCK_BYTES;
		vos_gather_slice(g);
	}
}

MAY_YIELD static int
slice_run(struct vos_sweep *sweep)
{
	struct vos_gather *g = &sweep->gather;
	struct vos_pool   *pool = g->pool;
	d_list_t           reserved;
	uint32_t           blk_nr = 0;
	uint64_t           seq;
	int                rc;

	d_list_init(&reserved);
	g->room_bytes = VOS_GATHER_BYTES_MAX;
	rc = slice_find(sweep);
	if (rc == 0)
		rc = blocks_reserve(sweep, &reserved, &blk_nr);
	if (rc == 0)
		rc = vos_gather_advance(g);
	if (rc == 0 && blk_nr > 0) {
		vos_tx_begin(pool);
		rc = values_move(sweep, d_list_first(&reserved, struct vea_extent, link)->blk_off, blk_nr);
		rc = vos_tx_end_settled(pool, NULL, rc != 0 ? rc : vea_publish(pool->space.vea, &reserved), &seq);
		pool->shelf.out_nr += rc == 0 ? g->nr : 0;
	}
	if (!d_list_empty(&reserved))
		vea_cancel(pool->space.vea, &reserved);
	return rc;
}

static struct vos_sweep *
sweep_create(struct vos_pool *pool)
{
	struct vos_sweep *sweep = calloc(1, sizeof(*sweep));

	if (sweep == NULL)
		return NULL;
	sweep->gather.pool = pool;
	sweep->gather.young = DAOS_EPOCH_MAX;
	sweep->bytes_min = 1;
	return sweep;
}

static void
sweep_destroy(struct vos_sweep *sweep)
{
	if (sweep != NULL)
		vos_gather_fini(&sweep->gather);
	free(sweep);
}

static bool
can_shelve(const struct vos_pool *pool)
{
	return pool->wal != NULL && pool->space.vea != NULL;
}

MAY_YIELD int
vos_pool_shelve(struct vos_pool *pool)
{
	struct vos_sweep *sweep;
	int               rc;

	if (!can_shelve(pool))
		return 0;
	sweep = sweep_create(pool);
	if (sweep == NULL)
		return -DER_NOMEM;
	do {
		rc = slice_run(sweep);
		ult_yield();
	} while (rc == 0 && sweep->gather.pos.has_cont);
	sweep_destroy(sweep);
	return rc;
}

/* ---- when ---- */

static bool
data_has_room(const struct vos_pool *pool)
{
	struct vea_stat stat;

	vea_stat(pool->space.vea, &stat);
	return stat.free_blk_nr > stat.blk_nr * MAX_OF(DATA_FREE_PCT, pool->reserve_pct) / 100;
}

static bool
lap_is_due(const struct vos_pool *pool)
{
	const struct vos_shelf *shelf = &pool->shelf;

	if (shelf->waiter_nr > 0)
		return shelf->loose_bytes >= SLICE_BYTES_MIN;
	return shelf->loose_bytes > (shelf->mode == VOS_SHELVE_ALWAYS ? 0 : vos_heap_part(pool, LAP_PCT)) &&
	       plat_now_ns() >= shelf->sweep->rest_until_ns;
}

static bool
has_work(const struct vos_pool *pool)
{
	const struct vos_shelf *shelf = &pool->shelf;

	if (shelf->stop || pool->err != 0)
		return false;
	if (shelf->waiter_nr == 0 && shelf->mode != VOS_SHELVE_ALWAYS && vos_heap_room(pool) >= vos_heap_part(pool, END_FREE_PCT))
		return false;
	return (shelf->sweep->gather.pos.has_cont || lap_is_due(pool)) && data_has_room(pool);
}

static void
sweep_aim(struct vos_pool *pool)
{
	struct vos_shelf  *shelf = &pool->shelf;
	struct vos_gather *g = &shelf->sweep->gather;
	bool               always = shelf->mode == VOS_SHELVE_ALWAYS;

	if (!g->pos.has_cont) {
		shelf->loose_bytes = 0;
		shelf->sweep->lap_begun_ns = plat_now_ns();
	}
	g->spared = shelf->waiter_nr > 0 ? NULL : shelf->heat;
	g->young = pool->df->epoch_max - MIN_OF(pool->df->epoch_max, (uint64_t)YOUNG_SPAN);
	if (always || shelf->waiter_nr > 0 || vos_heap_room(pool) < vos_heap_part(pool, VOS_SHELF_TIGHT_PCT))
		g->young = DAOS_EPOCH_MAX;
	shelf->sweep->bytes_min = always ? 1 : SLICE_BYTES_MIN;
}

static void
lap_end(struct vos_shelf *shelf)
{
	struct vos_sweep *sweep = shelf->sweep;
	uint64_t          now = plat_now_ns();

	sweep->rest_until_ns = now + MAX_OF(REST_LAPS * (now - sweep->lap_begun_ns), (uint64_t)REST_NS_MIN);
	if (shelf->heat != NULL && now - sweep->aged_ns >= AGE_NS) {
		vos_heat_age(shelf->heat);
		sweep->aged_ns = now;
	}
}

MAY_YIELD static void
sweeper_main(void *arg)
{
	struct vos_pool  *pool = arg;
	struct vos_shelf *shelf = &pool->shelf;
	struct vos_sweep *sweep = shelf->sweep;
	int               rc = 0;

	sweep->lap_begun_ns = plat_now_ns(); /* the time in which it did not run is no part of a lap */
	while (rc == 0 && has_work(pool)) {
		uint64_t out_nr = shelf->out_nr;

		sweep_aim(pool);
		rc = slice_run(sweep);
		shelf->loose_bytes += sweep->gather.spared_bytes;
		if (rc != 0) { /* who knows what it has missed */
			sweep->gather.pos.has_cont = false;
			shelf->loose_bytes = VOS_SHELF_UNKNOWN_BYTES;
		}
		if (!sweep->gather.pos.has_cont)
			lap_end(shelf);
		if (shelf->out_nr != out_nr)
			ult_cond_broadcast(&shelf->moved);
		ult_yield();
	}
	if (rc != 0 && rc != -DER_CANCELED)
		D_INFO("pool " DF_UUID ": small values stay in the metadata for a while: " DF_RC, DP_UUID(pool->uuid), DP_RC(rc));
	shelf->running = false;
	ult_cond_broadcast(&shelf->moved);
}

void
vos_shelf_kick(struct vos_pool *pool)
{
	struct vos_shelf *shelf = &pool->shelf;

	if (shelf->running)
		return;
	if (shelf->heat == NULL)
		shelf->heat = vos_heat_create();
	if (shelf->sweep == NULL)
		shelf->sweep = sweep_create(pool);
	if (shelf->sweep != NULL && has_work(pool))
		shelf->running = ult_create(NULL, ULT_POOL_GENERIC, sweeper_main, pool, 0, NULL) == 0;
}

/** Until values have gone, the sweeper has ended, or the time is over. */
MAY_YIELD static void
slice_wait(struct vos_pool *pool, uint64_t ns)
{
	ult_mutex_lock(&pool->lock);
	if (pool->shelf.running)
		(void)!ult_cond_timedwait(&pool->shelf.moved, &pool->lock, ns);
	ult_mutex_unlock(&pool->lock);
}

MAY_YIELD bool
vos_shelf_wait(struct vos_pool *pool, uint64_t *until_ns)
{
	struct vos_shelf *shelf = &pool->shelf;
	uint64_t          now = plat_now_ns(), out_nr = shelf->out_nr;

	if (*until_ns == 0)
		*until_ns = now + WAIT_NS_MAX;
	if (shelf->mode == VOS_SHELVE_NEVER || now >= *until_ns)
		return false;
	shelf->waiter_nr++;
	vos_shelf_kick(pool);
	slice_wait(pool, *until_ns - now);
	shelf->waiter_nr--;
	return shelf->out_nr != out_nr;
}

void
vos_pool_set_shelving(struct vos_pool *pool, enum vos_shelving mode)
{
	struct vos_shelf *shelf = &pool->shelf;

	D_ASSERT(shelf->mode == VOS_SHELVE_NEVER);
	if (mode == VOS_SHELVE_NEVER || !can_shelve(pool))
		return;
	shelf->mode = mode;
	shelf->begin_bytes = mode == VOS_SHELVE_ALWAYS ? UINT64_MAX : vos_heap_part(pool, BEGIN_FREE_PCT);
	shelf->loose_bytes = VOS_SHELF_UNKNOWN_BYTES;
	ult_cond_init(&shelf->moved);
}

MAY_YIELD void
vos_shelf_fini(struct vos_pool *pool)
{
	pool->shelf.stop = true;
	while (pool->shelf.running)
		slice_wait(pool, ULT_WAIT_FOREVER);
	sweep_destroy(pool->shelf.sweep);
	free(pool->shelf.heat);
}
