/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Invariant: punches ascend by epoch, one per epoch; one lies in the log itself, several in an
 * array of punch_cap. Only punches are logged: a life begins with the first write above a punch,
 * which the values themselves tell, and which makes revival free.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "vos/vos_inc.h"

static const struct vos_punch_df *
punches_of(const struct umem *u, const struct vos_inc_df *inc)
{
	if (inc->punch_nr <= 1)
		return &inc->punch;
	return umem_ptr(u, inc->punches);
}

/** Number of punches at or before @epoch. */
static uint32_t
punch_bound(const struct umem *u, const struct vos_inc_df *inc, uint64_t epoch)
{
	const struct vos_punch_df *p = punches_of(u, inc);
	uint32_t		   lo = 0;
	uint32_t		   hi = inc->punch_nr;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (p[mid].epoch <= epoch)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

const struct vos_punch_df *
vos_inc_punches(const struct umem *u, const struct vos_inc_df *inc, uint32_t *ret_nr)
{
	*ret_nr = inc->punch_nr;
	return punches_of(u, inc);
}

struct vos_ver
vos_inc_punch_at(const struct umem *u, const struct vos_inc_df *inc, uint64_t epoch)
{
	uint32_t                   n = inc->punch_nr == 0 ? 0 : punch_bound(u, inc, epoch);
	const struct vos_punch_df *punch;

	if (n == 0)
		return VOS_VER_NONE;
	punch = &punches_of(u, inc)[n - 1];
	return (struct vos_ver){punch->epoch, punch->seq, punch->seq == VOS_SEQ_FIRST};
}

struct vos_ver
vos_inc_punch_shown(const struct umem *u, const struct vos_inc_df *inc, const struct vos_rollbacks *rollbacks, uint64_t reader,
		    uint64_t epoch)
{
	struct vos_ver punch = vos_inc_punch_at(u, inc, epoch);

	while (vos_rollbacks_hide(rollbacks, reader, punch.epoch))
		punch = vos_inc_punch_at(u, inc, vos_rollbacks_shown(rollbacks, reader, punch.epoch));
	return punch;
}

struct vos_ver
vos_inc_punch_last(const struct umem *u, const struct vos_inc_df *inc)
{
	return vos_inc_punch_at(u, inc, UINT64_MAX);
}

/** The invariant, at @pos: this punch is after the one before, and before the next. */
static void
punch_check(const struct umem *u, const struct vos_inc_df *inc, uint32_t pos)
{
	const struct vos_punch_df *p = punches_of(u, inc);

	D_ASSERT(pos < inc->punch_nr);
	D_ASSERT(pos == 0 || p[pos - 1].epoch < p[pos].epoch);
	D_ASSERT(pos + 1 == inc->punch_nr || p[pos].epoch < p[pos + 1].epoch);
}

/** Replace the log's punches by @nr at @from, which may be its own. */
static int
punches_set(struct umem *u, struct vos_inc_df *inc, const struct vos_punch_df *from, uint32_t nr)
{
	umem_off_t	    old = inc->punch_nr > 1 ? inc->punches : UMEM_NULL;
	struct vos_punch_df one = nr == 1 ? from[0] : (struct vos_punch_df){0};
	umem_off_t	    off = UMEM_NULL;
	uint32_t	    cap = nr;
	uint32_t            quiet = inc->quiet;
	int		    rc;

	if (nr > 1) {
		for (cap = 2; cap < nr; cap *= 2)
			;
		rc = umem_alloc(u, cap * sizeof(*from), &off);
		if (rc != 0)
			return rc;
		memcpy(umem_ptr(u, off), from, nr * sizeof(*from));
	}
	rc = umem_tx_add(u, inc, sizeof(*inc));
	if (rc != 0)
		return rc;
	inc->punch = one;
	inc->quiet = quiet;
	inc->punch_nr = nr;
	if (nr > 1) {
		inc->punches = off;
		inc->punch_cap = cap;
	}
	return old == UMEM_NULL ? 0 : umem_free(u, old);
}

/** Put @p at @pos, moving those behind. */
static int
punch_put(struct umem *u, struct vos_inc_df *inc, uint32_t pos, const struct vos_punch_df *p)
{
	struct vos_punch_df  two[2];
	struct vos_punch_df *all;
	int		     rc;

	if (inc->punch_nr == 0)
		return punches_set(u, inc, p, 1);
	if (inc->punch_nr == 1) {
		two[pos] = *p;
		two[1 - pos] = (struct vos_punch_df){.epoch = inc->punch.epoch, .seq = inc->punch.seq};
		return punches_set(u, inc, two, 2);
	}
	if (inc->punch_nr == inc->punch_cap) {
		umem_off_t off;

		rc = umem_alloc(u, 2ul * inc->punch_cap * sizeof(*all), &off);
		if (rc == 0)
			rc = umem_tx_add(u, inc, sizeof(*inc));
		if (rc != 0)
			return rc;
		memcpy(umem_ptr(u, off), umem_ptr(u, inc->punches), inc->punch_nr * sizeof(*all));
		rc = umem_free(u, inc->punches);
		if (rc != 0)
			return rc;
		inc->punches = off;
		inc->punch_cap *= 2;
	}
	all = umem_ptr(u, inc->punches);
	rc = umem_tx_add(u, inc, sizeof(*inc));
	if (rc == 0)
		rc = umem_tx_add(u, all + pos, (inc->punch_nr + 1 - pos) * sizeof(*all));
	if (rc != 0)
		return rc;
	memmove(all + pos + 1, all + pos, (inc->punch_nr - pos) * sizeof(*all));
	all[pos] = *p;
	inc->punch_nr++;
	punch_check(u, inc, pos);
	return 0;
}

int
vos_inc_punch_add(struct umem *u, struct vos_inc_df *inc, struct vos_ver ver)
{
	struct vos_punch_df  p = {.epoch = ver.epoch, .seq = ver.seq};
	uint32_t	     n = punch_bound(u, inc, ver.epoch);
	struct vos_punch_df *same;
	int		     rc;

	if (n == 0 || punches_of(u, inc)[n - 1].epoch != ver.epoch)
		return punch_put(u, inc, n, &p);
	same = (struct vos_punch_df *)&punches_of(u, inc)[n - 1];
	rc = umem_tx_add(u, same, sizeof(*same));
	if (rc == 0)
		same->seq = p.seq;
	return rc;
}

int
vos_inc_touch(struct umem *u, struct vos_inc_df *inc, struct vos_ver ver)
{
	int rc;

	if (!vos_ver_after(ver, vos_inc_change(inc)))
		return 0;
	rc = umem_tx_add(u, inc, offsetof(struct vos_inc_df, punch_nr));
	if (rc != 0)
		return rc;
	inc->change_epoch = ver.epoch;
	inc->change_seq = ver.seq;
	return 0;
}

int
vos_inc_touch_quiet(struct umem *u, struct vos_inc_df *inc, struct vos_ver ver)
{
	int rc;

	/* what nothing else makes visible must be seen all the same */
	if (!vos_ver_after(vos_inc_change(inc), vos_inc_punch_last(u, inc)))
		return vos_inc_touch(u, inc, ver);
	if (ver.epoch <= vos_inc_newest(inc))
		return 0;
	rc = umem_tx_add(u, &inc->quiet, sizeof(inc->quiet));
	if (rc == 0)
		inc->quiet = (uint32_t)MIN_OF((ver.epoch >> VOS_INC_QUIET_SHIFT) + 1, (uint64_t)UINT32_MAX);
	return rc;
}

int
vos_inc_trim(struct umem *u, struct vos_inc_df *inc, uint64_t epoch)
{
	uint32_t n = punch_bound(u, inc, epoch);

	if (n == 0)
		return 0;
	return punches_set(u, inc, punches_of(u, inc) + n, inc->punch_nr - n);
}

/** Copies the punches that vos_inc_thin() keeps to @to, unless that is NULL. Returns their number. */
static uint32_t
punches_needed(const struct umem *u, const struct vos_inc_df *inc, const struct vos_readers *readers, struct vos_punch_df *to)
{
	const struct vos_punch_df *all = punches_of(u, inc);
	uint32_t                   kept_nr = 0;

	for (uint32_t i = punch_bound(u, inc, vos_readers_first(readers, 0)); i < inc->punch_nr; i++) {
		daos_epoch_t reader = MAX_OF(all[i].epoch, vos_readers_first(readers, all[i].epoch));

		if (vos_inc_punch_shown(u, inc, &readers->abandoned, DAOS_EPOCH_MAX, reader).epoch != all[i].epoch)
			continue; /* It is abandoned, or each reader that sees it also sees a later one. */
		if (to != NULL)
			to[kept_nr] = all[i];
		kept_nr++;
	}
	return kept_nr;
}

int
vos_inc_thin(struct umem *u, struct vos_inc_df *inc, const struct vos_readers *readers)
{
	daos_epoch_t         low = vos_readers_first(readers, 0);
	uint32_t             kept_nr = punches_needed(u, inc, readers, NULL);
	struct vos_punch_df *kept;
	int                  rc;

	if (kept_nr == inc->punch_nr - punch_bound(u, inc, low))
		return vos_inc_trim(u, inc, low);
	kept = calloc(kept_nr + 1, sizeof(*kept));
	if (kept == NULL)
		return -DER_NOMEM;
	rc = punches_set(u, inc, kept, punches_needed(u, inc, readers, kept));
	free(kept);
	return rc;
}

int
vos_inc_discard(struct umem *u, struct vos_inc_df *inc, uint64_t lo, uint64_t hi)
{
	uint32_t	     from = lo == 0 || inc->punch_nr == 0 ? 0 : punch_bound(u, inc, lo - 1);
	uint32_t	     to = inc->punch_nr == 0 ? 0 : punch_bound(u, inc, hi);
	struct vos_punch_df *all = (struct vos_punch_df *)punches_of(u, inc);
	int		     rc;

	if (from >= to)
		return 0;
	/* In place first: the logged array keeps both ends, then it shrinks. */
	if (from > 0 && inc->punch_nr > 1) {
		rc = umem_tx_add(u, all, inc->punch_nr * sizeof(*all));
		if (rc != 0)
			return rc;
		memmove(all + (to - from), all, from * sizeof(*all));
	}
	return punches_set(u, inc, all + (to - from), inc->punch_nr - (to - from));
}

int
vos_inc_free(struct umem *u, struct vos_inc_df *inc)
{
	return inc->punch_nr > 1 ? umem_free(u, inc->punches) : 0;
}

int
vos_inc_check(const struct umem *u, const struct vos_inc_df *inc)
{
	const struct vos_punch_df *p;
	uint32_t		   i;

	if (inc->punch_nr > 1 && (inc->punch_nr > inc->punch_cap ||
				  !umem_off_valid(u, inc->punches, inc->punch_cap * sizeof(*p)))) {
		D_ERROR("incarnation log: %u punches in room for %u at %#lx\n", inc->punch_nr,
			inc->punch_cap, (unsigned long)inc->punches);
		return -DER_DF_INVAL;
	}
	p = punches_of(u, inc);
	for (i = 1; i < inc->punch_nr; i++) {
		if (p[i - 1].epoch >= p[i].epoch) {
			D_ERROR("incarnation log: punch %u is not after the one before\n", i);
			return -DER_DF_INVAL;
		}
	}
	return 0;
}
