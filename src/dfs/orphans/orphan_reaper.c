/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The queues here are only hints. A round frees a file because no session has it open and because the stored list has it, in that
 * order. So rounds of any number of tasks and clients can overlap.
 */
#include "dfs/orphans/orphan_reaper.h"

#include <stdatomic.h>
#include "base/list.h"
#include "client/client_array.h"
#include "dfs/dfs_loss.h"
#include "dfs/dir/dfs_listing.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/quota/quota_charge.h"
#include "dfs/session/dfs_session.h"
#include "object/client/obj_client.h"
#include "platform/platform.h"
#include "ult/ult.h"

#define ROUND_NR       DFS_SESSION_ASK_NR_MAX
#define ROUND_NS       NSEC_PER_SEC /* a series of removals takes one round in this time */
#define BURST_NR       4u           /* without a task: rounds that need not wait after a quiet time */
#define LARGE_BYTES    (8u << 20)
#define RETRY_NS_MAX   (64 * NSEC_PER_SEC)
#define SEARCH_NS      (600 * NSEC_PER_SEC)
#define PEEK_US        2000000
#define FULL_SEARCH_NS (5 * NSEC_PER_SEC)
#define PATIENCE_US    5000000 /* a search must not hold up a write or an unmount for a rank that these do not need */

enum orphan_source {
	SOURCE_REMOVED, /* by this mount, which keeps asking while the file is open */
	SOURCE_FOUND,   /* on the list; if it is open, this mount leaves it to its users */
};

struct orphan {
	d_list_t           link;
	struct dfs_gone    gone;
	enum orphan_source source;
};

enum reaper_mode { REAPER_INLINE, REAPER_BACKGROUND, REAPER_STOPPED };

enum exemption { EXEMPTION_UNASKED, EXEMPTION_REFUSED, EXEMPTION_GRANTED };

struct dfs_reaper {
	dfs_t                   *dfs;
	struct ult_mutex         lock; /* no request is sent under it */
	struct ult_cond          changed;
	_Atomic enum reaper_mode mode;
	_Atomic enum exemption   exemption;
	dfs_spawn_t              spawn;
	bool                     has_task, wants_search;
	bool                     has_failed; /* the last round got no answer, so callers do not wait for another one */
	d_list_t                 fresh;      /* struct orphan: for the next round */
	d_list_t                 kept;       /* they were open, or their round has failed */
	uint32_t                 fresh_nr, round_nr /* in progress */;
	uint64_t                 round_ns;                 /* when the fresh ones are due */
	uint64_t                 retry_ns, retry_pause_ns; /* when the kept ones are due */
	_Atomic uint64_t         searched_ns;              /* 0: never */
	_Atomic uint64_t         freed_nr;
	_Atomic daos_epoch_t     settled_at; /* see dfs_reaper_trust_names() */
};

/* Callers wait in these two as in any call of libdaos. They are not inlined, so that scripts/check-yield finds that boundary. */

static __attribute__((noinline)) void
reaper_lock(struct dfs_reaper *r)
{
	ult_mutex_lock(&r->lock);
}

static __attribute__((noinline)) void
reaper_wait(struct dfs_reaper *r, uint64_t ns)
{
	(void)!ult_cond_timedwait(&r->changed, &r->lock, ns);
}

/* ---- freeing ---- */

/** The shortcut for small files needs some space, and would write for an empty one. */
static bool
is_small(const dfs_t *dfs, const struct dfs_gone *gone)
{
	return gone->kind != DFS_ORPHAN_NONE && gone->bytes > 0 && gone->bytes <= dfs->attr.da_chunk_size;
}

static int
object_free(dfs_t *dfs, const struct dfs_gone *gone)
{
	daos_handle_t oh;
	int           rc;

	dfs_charge_drop_decided(dfs, gone->oid, gone->decided_at);
	if (!S_ISREG(gone->mode) && !S_ISDIR(gone->mode))
		return 0;
	rc = gone->is_placed ? dfs_place_forget(dfs, gone) : 0;
	if (rc != 0 || gone->is_unwritten)
		return rc;
	if (client_array_is_head(gone->oid))
		return (is_small(dfs, gone) ? dfs_small_head_destroy : dfs_head_destroy)(dfs, gone->oid, gone->decided_at);
	rc = daos_obj_open(dfs->coh, gone->oid, DAOS_OO_RW, &oh, NULL);
	if (rc == 0) {
		dc_obj_set_decided_at(client_current(), oh, gone->decided_at);
		rc = daos_obj_punch(oh, DAOS_TX_NONE, DAOS_COND_PUNCH, NULL); /* shards without data have nothing to write */
		daos_obj_close(oh, NULL);
	}
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

/** After a loss, a file can have a name although it has lost what looked like its last one (check/dfs_claims.c). */
static bool
may_have_name(struct dfs_reaper *r, daos_obj_id_t oid)
{
	return dfs_loss_may_hide_name(r->dfs, oid, r->settled_at);
}

/** Frees closed orphans of one part. One that has left the list stays: it may have a name, even by a rollback. */
static int
part_free(struct dfs_reaper *r, struct dfs_gone *files, uint32_t nr)
{
	bool     is_listed = files->kind != DFS_ORPHAN_NONE;
	uint32_t freed_nr = 0;
	int      rc = is_listed ? dfs_orphans_claim(r->dfs, files, nr) : 0;

	if ((rc == ENOENT || rc == ENOSPC) && nr > 1) {
		rc = part_free(r, files, nr / 2);
		return part_free(r, files + nr / 2, nr - nr / 2) ?: rc;
	}
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (r->mode != REAPER_BACKGROUND && nr > 1) /* one survey replaces a punch for each file that was never written */
		dfs_gone_find_unwritten(r->dfs, files, nr);
	for (uint32_t i = 0; i < nr && rc != ETIMEDOUT; i++) {
		int one;

		if (may_have_name(r, files[i].oid)) /* An idle mount learns of a loss only through the claim. */
			continue;
		one = object_free(r->dfs, &files[i]);
		if (one == 0)
			files[freed_nr++] = files[i];
		else
			rc = one;
	}
	r->freed_nr += freed_nr;
	return is_listed && freed_nr > 0 ? dfs_orphans_remove(r->dfs, files, freed_nr) ?: rc : rc;
}

static uint32_t
part_of(const struct dfs_gone *gone)
{
	return gone->kind == DFS_ORPHAN_NONE ? DFS_ORPHAN_PART_NR : dfs_orphan_part(dfs_oid2ino(gone->oid));
}

/* ---- rounds ---- */

struct round {
	uint32_t        nr;
	struct orphan  *orphans[ROUND_NR];
	uint64_t        numbers[ROUND_NR];
	bool            is_open[ROUND_NR];
	struct dfs_gone files[ROUND_NR];
	int             part_rcs[DFS_ORPHAN_PART_NR + 1];
};

/** The owner may have accepted the loss since the mount has last asked. */
static int
round_refresh_losses(struct dfs_reaper *r, const struct round *round)
{
	for (uint32_t i = 0; i < round->nr; i++)
		if (may_have_name(r, round->orphans[i]->gone.oid))
			return dfs_loss_refresh(r->dfs);
	return 0;
}

/** The file leaves the queue even if it is open: only the stored list can show later that it has no name. */
static void
round_spare(struct dfs_reaper *r, struct round *round, uint32_t i)
{
	round->is_open[i] = false;
	if (round->orphans[i]->gone.stays_charged)
		dfs_charge_drop_decided(r->dfs, round->orphans[i]->gone.oid, round->orphans[i]->gone.decided_at);
}

/** Returns an error if the sessions or the service have not answered. */
static int
round_free(struct dfs_reaper *r, struct round *round)
{
	int rc;

	for (uint32_t i = 0; i < round->nr; i++) {
		const struct dfs_gone *gone = &round->orphans[i]->gone;
		uint64_t               ino = dfs_oid2ino(gone->oid);

		round->numbers[i] = gone->kind == DFS_ORPHAN_UNNAMED ? dfs_creator_of(ino) : ino;
	}
	rc = dfs_session_find_open(r->dfs, round->numbers, round->nr, round->is_open) ?: round_refresh_losses(r, round);
	for (uint32_t part = 0; rc == 0 && part < ARRAY_NR(round->part_rcs); part++) {
		uint32_t nr = 0;

		for (uint32_t i = 0; i < round->nr; i++) {
			const struct dfs_gone *gone = &round->orphans[i]->gone;

			if (part_of(gone) != part)
				continue;
			if (may_have_name(r, gone->oid))
				round_spare(r, round, i);
			else if (!round->is_open[i])
				round->files[nr++] = *gone;
		}
		round->part_rcs[part] = nr == 0 ? 0 : part_free(r, round->files, nr);
	}
	return rc;
}

static void
orphan_keep(struct dfs_reaper *r, struct orphan *orphan)
{
	if (d_list_empty(&r->kept) || r->retry_ns > plat_now_ns() + r->retry_pause_ns)
		r->retry_ns = plat_now_ns() + r->retry_pause_ns;
	d_list_add_tail(&orphan->link, &r->kept);
}

static void task_wake(struct dfs_reaper *r);

/** Runs a round for the oldest fresh orphans. The caller holds the lock, which is dropped meanwhile. */
static int
round_run(struct dfs_reaper *r)
{
	struct round *round = calloc(1, sizeof(*round));
	uint64_t now_ns = plat_now_ns(), burst_ns = now_ns - (r->mode == REAPER_INLINE ? MIN_OF(now_ns, BURST_NR * ROUND_NS) : 0);
	int      ask_rc, rc = 0;

	r->round_ns = MIN_OF(MAX_OF(r->round_ns, burst_ns), now_ns) + ROUND_NS;
	if (round == NULL)
		return ENOMEM;
	for (; r->fresh_nr > 0 && round->nr < ROUND_NR; r->fresh_nr--, round->nr++) {
		round->orphans[round->nr] = d_list_first(&r->fresh, struct orphan, link);
		d_list_del(&round->orphans[round->nr]->link);
	}
	r->round_nr++;
	ult_mutex_unlock(&r->lock);
	ask_rc = round_free(r, round);
	reaper_lock(r);
	r->round_nr--;
	r->has_failed = ask_rc != 0;
	for (uint32_t i = 0; i < round->nr; i++) {
		struct orphan *orphan = round->orphans[i];
		int            one = ask_rc ?: round->part_rcs[part_of(&orphan->gone)];

		rc = rc ?: one;
		if (ask_rc != 0 || (orphan->source == SOURCE_REMOVED && (one != 0 || round->is_open[i])))
			orphan_keep(r, orphan);
		else
			free(orphan);
	}
	if (rc != 0)
		D_INFO("the space of removed files will be freed later: %s\n", strerror(rc));
	task_wake(r);
	free(round);
	return rc;
}

/** Runs rounds for the orphans that are fresh now, and waits for those that other tasks have taken. The caller holds the lock. */
static int
rounds_run(struct dfs_reaper *r)
{
	int rc = 0;

	for (uint32_t nr = r->fresh_nr / ROUND_NR + 1; nr > 0 && r->fresh_nr > 0 && (rc == 0 || !r->has_failed); nr--)
		rc = round_run(r) ?: rc;
	while (r->round_nr > 0)
		reaper_wait(r, NSEC_PER_SEC);
	return rc;
}

static void
kept_retry(struct dfs_reaper *r)
{
	struct orphan *orphan;

	d_list_for_each(orphan, &r->kept, link)
		r->fresh_nr++;
	d_list_splice_tail(&r->kept, &r->fresh);
}

/** Returns when the next round is due, or UINT64_MAX. The caller holds the lock. */
static uint64_t
round_plan(struct dfs_reaper *r)
{
	if (!d_list_empty(&r->kept) && plat_now_ns() >= r->retry_ns) {
		r->retry_pause_ns = MIN_OF(2 * r->retry_pause_ns, RETRY_NS_MAX);
		kept_retry(r);
	}
	if (r->fresh_nr > 0)
		return r->fresh_nr >= ROUND_NR && !r->has_failed ? 0 : r->round_ns;
	return d_list_empty(&r->kept) ? UINT64_MAX : r->retry_ns;
}

/** The caller holds the lock. */
static int
orphan_queue(struct dfs_reaper *r, const struct dfs_gone *gone, enum orphan_source source)
{
	struct orphan *orphan = malloc(sizeof(*orphan));

	if (orphan == NULL)
		return ENOMEM;
	*orphan = (struct orphan){.gone = *gone, .source = source};
	d_list_add_tail(&orphan->link, &r->fresh);
	r->fresh_nr++;
	r->retry_pause_ns = ROUND_NS;
	return 0;
}

/* ---- searching the list ---- */

static int
search_visit(void *reaper, const struct dfs_gone *gone)
{
	struct dfs_reaper *r = reaper;
	int                rc;

	reaper_lock(r);
	rc = r->mode == REAPER_STOPPED ? ECANCELED : orphan_queue(r, gone, SOURCE_FOUND);
	if (r->fresh_nr >= ROUND_NR && !r->has_failed)
		(void)round_run(r);
	ult_mutex_unlock(&r->lock);
	return rc;
}

static bool
search_is_due(const struct dfs_reaper *r, uint64_t period_ns)
{
	uint64_t searched_ns = r->searched_ns;

	return r->dfs->writable && (searched_ns == 0 || plat_now_ns() - searched_ns >= period_ns);
}

/** The caller holds the lock, which is dropped meanwhile. */
static int
search_run(struct dfs_reaper *r, int64_t timeout_us)
{
	int rc = 0;

	r->searched_ns = plat_now_ns();
	ult_mutex_unlock(&r->lock);
	for (uint32_t part = 0; part < DFS_ORPHAN_PART_NR && r->mode != REAPER_STOPPED && rc != ETIMEDOUT; part++)
		rc = dfs_orphans_each(r->dfs, part, timeout_us, search_visit, r) ?: rc;
	reaper_lock(r);
	r->wants_search = false;
	return rc;
}

/* ---- the task ---- */

static void
task_run(void *reaper)
{
	struct dfs_reaper *r = reaper;
	uint64_t           due_ns;

	reaper_lock(r);
	while (r->mode == REAPER_BACKGROUND && ((due_ns = round_plan(r)) != UINT64_MAX || r->wants_search)) {
		uint64_t now_ns = plat_now_ns();

		if (r->wants_search)
			(void)search_run(r, PATIENCE_US);
		else if (due_ns > now_ns)
			reaper_wait(r, due_ns - now_ns);
		else if (r->fresh_nr > 0)
			(void)round_run(r);
	}
	r->has_task = false;
	ult_cond_broadcast(&r->changed);
	ult_mutex_unlock(&r->lock);
}

/** The caller holds the lock. If no task can start, the next removal tries again. */
static void
task_wake(struct dfs_reaper *r)
{
	if (r->mode == REAPER_BACKGROUND && !r->has_task && (r->fresh_nr > 0 || r->wants_search || !d_list_empty(&r->kept)))
		r->has_task = r->spawn(task_run, r) == 0;
	ult_cond_broadcast(&r->changed);
}

void
dfs_reaper_start(dfs_t *dfs, dfs_spawn_t spawn)
{
	dfs->reaper->spawn = spawn;
	dfs->reaper->mode = REAPER_BACKGROUND;
}

void
dfs_reaper_stop(dfs_t *dfs)
{
	reaper_lock(dfs->reaper);
	dfs->reaper->mode = REAPER_STOPPED;
	ult_cond_broadcast(&dfs->reaper->changed);
	ult_mutex_unlock(&dfs->reaper->lock);
}

void
dfs_reaper_trust_names(dfs_t *dfs, daos_epoch_t epoch)
{
	dfs->reaper->settled_at = epoch;
}

void
dfs_reaper_search_soon(dfs_t *dfs)
{
	struct dfs_reaper *r = dfs->reaper;

	if (!search_is_due(r, SEARCH_NS))
		return;
	reaper_lock(r);
	r->wants_search |= search_is_due(r, SEARCH_NS);
	task_wake(r);
	ult_mutex_unlock(&r->lock);
}

static int
refuse_any(void *arg, const struct dfs_gone *gone)
{
	return EEXIST;
}

void
dfs_reaper_peek(dfs_t *dfs)
{
	int rc = dfs_write_check(dfs);

	for (uint32_t part = 0; rc == 0 && part < DFS_ORPHAN_PART_NR; part++)
		rc = dfs_orphans_each(dfs, part, PEEK_US, refuse_any, NULL);
	if (rc == 0)
		dfs->reaper->searched_ns = plat_now_ns();
}

/* ---- callers ---- */

/** Without a task, the next round may be far away. So a request for the size is worth its cost. */
static bool
is_urgent(const struct dfs_reaper *r, struct dfs_gone *gone)
{
	if (gone->kind == DFS_ORPHAN_NONE)
		return true;
	if (r->mode == REAPER_INLINE && gone->bytes == 0 && dfs_get_size_by_oid(r->dfs, gone->oid, 0, &gone->bytes) != 0)
		return true;
	return gone->bytes >= LARGE_BYTES;
}

int
dfs_reaper_add(dfs_t *dfs, const struct dfs_gone *gone)
{
	struct dfs_reaper *r = dfs->reaper;
	struct dfs_gone    own = *gone;
	bool               is_due, helps;
	int                rc;

	if (!S_ISREG(gone->mode))
		return object_free(dfs, gone);
	if (gone->kind == DFS_ORPHAN_UNNAMED) /* no other client can have opened it */
		return part_free(r, &own, 1);
	if (!gone->stays_charged)
		dfs_charge_drop_decided(dfs, gone->oid, gone->decided_at);
	is_due = is_urgent(r, &own);
	reaper_lock(r);
	rc = orphan_queue(r, &own, SOURCE_REMOVED);
	if (is_due && !r->has_failed)
		r->round_ns = MIN_OF(r->round_ns, plat_now_ns());
	helps = !r->has_failed && (gone->stays_charged || r->fresh_nr >= 2 * ROUND_NR);
	if (rc == 0 && (helps || (r->mode == REAPER_INLINE && round_plan(r) <= plat_now_ns())))
		(void)round_run(r);
	else if (is_due || r->fresh_nr == 1 || r->fresh_nr == ROUND_NR || !r->has_task)
		task_wake(r);
	own.stays_charged &= r->has_failed;
	ult_mutex_unlock(&r->lock);
	if (own.stays_charged) /* a silent client must not keep a user from making room */
		dfs_charge_drop_decided(dfs, gone->oid, gone->decided_at);
	return rc;
}

/** The first file goes through the list, because only a series of removals repays the request. */
bool
dfs_reaper_is_exempt(dfs_t *dfs)
{
	struct dfs_reaper *r = dfs->reaper;
	enum exemption     unasked = EXEMPTION_UNASKED;

	if (r->mode != REAPER_INLINE || dfs->session != NULL || dfs->wb != NULL || *dfs->notice != 0 || r->freed_nr == 0)
		return false;
	if (atomic_compare_exchange_strong(&r->exemption, &unasked, EXEMPTION_REFUSED) && dfs_session_exempt(dfs) == 0)
		r->exemption = EXEMPTION_GRANTED;
	return r->exemption == EXEMPTION_GRANTED;
}

/** If the reply to the removal had no notice, the name was gone before any session began. */
int
dfs_reaper_add_exempt(dfs_t *dfs, const struct dfs_entry *entry, daos_epoch_t decided_at)
{
	struct dfs_gone gone = dfs_gone_of(entry);

	D_ASSERT(dfs->reaper->exemption == EXEMPTION_GRANTED);
	gone.decided_at = decided_at;
	if (*dfs->notice == 0 && !may_have_name(dfs->reaper, gone.oid) && object_free(dfs, &gone) == 0)
		return 0;
	if (dfs_orphan_add_late(dfs, entry, decided_at) != 0)
		gone.kind = DFS_ORPHAN_NONE;
	return dfs_reaper_add(dfs, &gone);
}

void
dfs_reaper_closed(dfs_obj_t *file)
{
	struct dfs_reaper *r = file->dfs->reaper;
	struct dfs_gone    gone = {.oid = file->oid, .mode = S_IFREG, .is_placed = true, .kind = DFS_ORPHAN_REMOVED};

	reaper_lock(r);
	if (file->dfs->writable && orphan_queue(r, &gone, SOURCE_FOUND) == 0 && r->mode == REAPER_INLINE)
		(void)round_run(r);
	task_wake(r);
	ult_mutex_unlock(&r->lock);
}

static int
reap_now(struct dfs_reaper *r, bool searches, int64_t timeout_us)
{
	int rc;

	reaper_lock(r);
	kept_retry(r);
	rc = rounds_run(r);
	if (searches) {
		rc = search_run(r, timeout_us) ?: rc;
		rc = rounds_run(r) ?: rc;
	}
	ult_mutex_unlock(&r->lock);
	return rc;
}

int
dfs_reap_all(dfs_t *dfs)
{
	return dfs_write_check(dfs) ?: reap_now(dfs->reaper, true, DAOS_EQ_WAIT);
}

bool
dfs_reap_for_space(dfs_t *dfs)
{
	struct dfs_reaper *r = dfs->reaper;
	uint64_t           freed_nr = r->freed_nr;

	(void)reap_now(r, search_is_due(r, FULL_SEARCH_NS), PATIENCE_US);
	return r->freed_nr != freed_nr;
}

struct dfs_reaper *
dfs_reaper_create(dfs_t *dfs)
{
	struct dfs_reaper *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return NULL;
	r->dfs = dfs;
	ult_mutex_init(&r->lock);
	ult_cond_init(&r->changed);
	d_list_init(&r->fresh);
	d_list_init(&r->kept);
	return r;
}

void
dfs_reaper_destroy(struct dfs_reaper *r)
{
	struct orphan *orphan, *next;

	if (r == NULL)
		return;
	dfs_reaper_stop(r->dfs);
	reaper_lock(r);
	while (r->has_task)
		reaper_wait(r, NSEC_PER_SEC);
	if (!r->has_failed)
		(void)rounds_run(r);
	kept_retry(r);
	ult_mutex_unlock(&r->lock);
	d_list_for_each_safe(orphan, next, &r->fresh, link)
		free(orphan);
	free(r);
}
