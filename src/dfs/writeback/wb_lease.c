/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Acquires, renews and returns leases, and runs the background tasks of the cache:
 *
 *     one renewer for each lease     renews the lease, and learns when the engines recall it
 *     one timer, while leases exist  schedules changes that have waited long enough, and ends idle leases
 *     several flushers               store batches, and carry out pending deletes
 *     one finisher for each lease    flushes the remaining changes and returns the lease
 */
#include "dfs/writeback/wb_cache.h"

#include "client/client_array.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/writeback/wb_records.h"
#include "object/client/obj_client.h"
#include "object/session/obj_lease_step.h"
#include "platform/platform.h"

#define TICK_NS         (50 * NSEC_PER_MSEC)
#define DELAY_NS        (100 * NSEC_PER_MSEC)
#define DELETE_DELAY_NS NSEC_PER_SEC          /* how long a pending delete may wait for the mount to become idle */
#define DELETE_NR_MAX   8192u
#define IDLE_NS         (3 * NSEC_PER_SEC)
#define RETRY_NS        (200 * NSEC_PER_MSEC)
#define REFUSED_NS      (500 * NSEC_PER_MSEC)
#define LATE_NS         (30 * NSEC_PER_SEC) /* covers the time from a snapshot's recall to the question about it */
#define LEASE_NR_MAX    32u /* each lease has a request in flight; this is half of a client's limit for one target */
#define NAME_NR_MAX     (1u << 18)
#define FLUSHER_MAX     8u

static void
lease_put(struct wb_lease *lease)
{
	D_ASSERT(lease->refs > 0);
	if (--lease->refs > 0)
		return;
	(void)daos_obj_close(lease->oh, NULL);
	free(lease);
}

static int
name_end_report(struct d_hash_node *node, void *arg)
{
	const struct wb_name  *name = CONTAINER_OF(node, struct wb_name, node);
	const struct wb_cache *wb = arg;

	if (name->file != NULL)
		wb->end_ops->on_object(wb->end_arg, name->file->oid, name->dir->lease->until_ns);
	return 0;
}

/** Tells the watcher that other clients may soon change the directories and new files of @lease. Drops the lock meanwhile. */
static MAY_YIELD void
lease_end_report(struct wb_cache *wb, struct wb_lease *lease)
{
	struct wb_dir *dir;

	if (wb->end_ops == NULL)
		return;
	d_list_for_each(dir, &lease->dirs, link) {
		wb->end_ops->on_object(wb->end_arg, dir->oid, lease->until_ns);
		(void)d_hash_foreach(&dir->names, name_end_report, wb);
	}
	wb_unlock(wb);
	wb->end_ops->flush(wb->end_arg);
	wb_lock(wb);
}

/** Sends one request about @lease, and drops the lock meanwhile. Returns a DER. */
static MAY_YIELD int
lease_step(struct wb_cache *wb, struct wb_lease *lease, enum obj_lease_step step)
{
	uint64_t       sent_ns = plat_boot_ns();
	bool           recalled = false;
	dc_obj_lease_t args = {.oh = lease->oh, .step = step, .serial = lease->serial, .ret_recalled = &recalled};
	int            rc;

	wb_journal_dir(wb, d_list_first(&lease->dirs, struct wb_dir, link));
	wb_unlock(wb);
	rc = client_run(dc_obj_lease_task, &args, sizeof(args), NULL);
	wb_lock(wb);
	if (rc == 0 &&
	    (step == OBJ_LEASE_TAKE || plat_boot_ns() < lease->until_ns)) /* an expired lease may have had another holder */
		lease->until_ns = sent_ns + OBJ_LEASE_NS;
	if (rc != 0 || recalled)
		wb_lease_end(wb, lease);
	if (lease->until_ns != 0 && (rc != 0 || plat_boot_ns() >= lease->until_ns)) /* it may expire before it is returned */
		lease_end_report(wb, lease);
	return rc;
}

/* ---- flushers ---- */

/** True if pending deletes should run now. Without a lease they always should, because no timer may be left to check again. */
static bool
deletes_are_due(const struct wb_cache *wb)
{
	uint64_t now_ns = plat_boot_ns();

	return !d_list_empty(&wb->pending_deletes) && (wb->lease_nr == 0 || wb->dirty_nr > DELETE_NR_MAX ||
						       now_ns >= MIN_OF(wb->changed_ns + TICK_NS, wb->delete_ns + DELETE_DELAY_NS));
}

static MAY_YIELD void
pending_delete_run(struct wb_cache *wb, struct wb_file *file)
{
	struct dfs_gone gone = file->gone;
	int             rc;

	d_list_del(&file->link);
	wb_unlock(wb);
	rc = dfs_reaper_add(wb->dfs, &gone);
	if (rc != 0)
		D_ERROR("cannot free the space of an unlinked file: %s\n", strerror(rc));
	wb_lock(wb);
	wb->dirty_nr--;
	wb_file_put(wb, file);
}

/** Flushes one batch of @dir. If the directory has no dirty names, stores its mtime instead. */
static MAY_YIELD void
dir_flush_step(struct wb_cache *wb, struct wb_dir *dir)
{
	d_list_del(&dir->queue_link);
	dir->is_due = false;
	dir->refs++;
	if (!wb_dir_is_dirty(dir))
		wb_mtime_flush(wb, dir);
	else if (!wb_batch_is_flushing(dir))
		(void)!wb_batch_flush(wb, dir);
	if (dir->lease != NULL && (wb_dir_is_dirty(dir) || wb_mtime_is_dirty(dir)))
		wb_dir_queue(wb, dir, false);
	wb_dir_put(dir);
}

static MAY_YIELD void
flusher_run(void *arg)
{
	struct wb_cache *wb = arg;

	wb_lock(wb);
	while (!d_list_empty(&wb->due) || deletes_are_due(wb)) {
		if (!d_list_empty(&wb->due))
			dir_flush_step(wb, d_list_first(&wb->due, struct wb_dir, queue_link));
		else
			pending_delete_run(wb, d_list_first(&wb->pending_deletes, struct wb_file, link));
	}
	wb->flusher_nr--;
	wb_unlock(wb);
}

/** Starts another flusher. If that fails and none runs, the timer tries again. */
static void
flusher_add(struct wb_cache *wb)
{
	if (wb->flusher_nr < FLUSHER_MAX && wb->spawn(flusher_run, wb) == 0)
		wb->flusher_nr++;
}

void
wb_dir_queue(struct wb_cache *wb, struct wb_dir *dir, bool now)
{
	if (now && !dir->is_due && !wb_batch_is_flushing(dir)) {
		d_list_del(&dir->queue_link);
		d_list_add_tail(&dir->queue_link, &wb->due);
		dir->is_due = true;
		flusher_add(wb);
	} else if (d_list_empty(&dir->queue_link)) {
		dir->queued_ns = plat_boot_ns();
		d_list_add_tail(&dir->queue_link, &wb->waiting);
	}
}

/** Starts the batch slightly before the timer would, because the timer might interrupt a program's work on one file. */
void
wb_batch_start_if_due(struct wb_cache *wb, struct wb_dir *dir)
{
	struct wb_dir *oldest = d_list_first(&wb->waiting, struct wb_dir, queue_link);
	bool           is_heavy = wb->dirty_bytes > WB_DIRTY_BYTES_MAX / 4;
	bool is_old = !d_list_empty(&dir->queue_link) && dir->queued_ns + wb->delay_ns - TICK_NS / 2 <= dir->lease->used_ns;

	if (is_heavy && oldest != NULL && oldest != dir)
		wb_dir_queue(wb, oldest, true);
	if ((dir->weight >= WB_BATCH_WEIGHT || is_old || (is_heavy && oldest == dir)) && wb_batch_start(dir))
		wb_dir_queue(wb, dir, true);
}

void
wb_delete_queue(struct wb_cache *wb, struct wb_file *file)
{
	if (d_list_empty(&wb->pending_deletes))
		wb->delete_ns = plat_boot_ns();
	d_list_add_tail(&file->link, &wb->pending_deletes);
	wb->dirty_nr++;
	if (deletes_are_due(wb))
		flusher_add(wb);
}

/* ---- ending a lease ---- */

/** Runs @fn on each directory of @lease, including those that are added meanwhile. Directories may be evicted while @fn waits. */
static MAY_YIELD int
dirs_foreach(struct wb_cache *wb, struct wb_lease *lease, int (*fn)(struct wb_cache *wb, struct wb_dir *dir))
{
	d_list_t *at = lease->dirs.next;
	int       rc = 0;

	while (rc == 0 && at != &lease->dirs) {
		struct wb_dir *dir = d_list_entry(at, struct wb_dir, link);

		dir->refs++;
		rc = fn(wb, dir);
		at = dir->lease == NULL ? lease->dirs.next : dir->link.next;
		wb_dir_put(dir);
	}
	return rc;
}

static int
dir_queue_now(struct wb_cache *wb, struct wb_dir *dir)
{
	if (wb_dir_is_dirty(dir) || wb_mtime_is_dirty(dir))
		wb_dir_queue(wb, dir, true);
	return 0;
}

static MAY_YIELD int
dir_flush_mtime(struct wb_cache *wb, struct wb_dir *dir)
{
	wb_mtime_flush(wb, dir);
	return 0;
}

/** Flushes all directories of @lease, with help from the flushers. After an error some are still dirty. */
static MAY_YIELD int
lease_flush_names(struct wb_cache *wb, struct wb_lease *lease)
{
	(void)dirs_foreach(wb, lease, dir_queue_now);
	return dirs_foreach(wb, lease, wb_dir_flush);
}

static struct wb_lease *
expired_claims_find(struct wb_cache *wb)
{
	struct wb_lease *lease;

	d_list_for_each(lease, &wb->leases, link)
		if (lease->claim_nr > 0 && plat_boot_ns() >= lease->until_ns)
			return lease;
	return NULL;
}

MAY_YIELD int
wb_expired_claims_flush(struct wb_cache *wb)
{
	struct wb_lease *lease;
	int              rc = 0;

	while (rc == 0 && (lease = expired_claims_find(wb)) != NULL) {
		lease->refs++;
		rc = lease_flush_names(wb, lease);
		lease_put(lease);
	}
	return rc;
}

/** Flushes and returns @lease (invariant 2). The caller has made it WB_LEASE_FLUSHING, and holds a reference. */
static MAY_YIELD int
lease_finish(struct wb_cache *wb, struct wb_lease *lease)
{
	struct wb_dir *dir;
	bool           was_granted = lease->until_ns != 0;
	int            rc;

	D_ASSERT(lease->state == WB_LEASE_FLUSHING);
	if (D_PLANTED(D_PLANTED_GIVE_EARLY))
		(void)lease_step(wb, lease, OBJ_LEASE_GIVE);
	rc = lease_flush_names(wb, lease);
	if (rc == 0) {
		(void)dirs_foreach(wb, lease, dir_queue_now);
		(void)dirs_foreach(wb, lease, dir_flush_mtime);
		lease->until_ns = 0;
		lease->state = WB_LEASE_RETURNING;
		if (was_granted)
			lease_end_report(wb, lease);
		if (lease->requested)
			(void)lease_step(wb, lease, OBJ_LEASE_GIVE);
		while ((dir = d_list_first(&lease->dirs, struct wb_dir, link)) != NULL)
			wb_dir_evict(wb, dir);
		d_list_del(&lease->link);
		wb->lease_nr--;
		lease->refs--;
		ult_cond_broadcast(&wb->timer_wake);
	}
	lease->state = rc == 0 ? WB_LEASE_RETURNED : WB_LEASE_ENDING;
	lease->retry_ns = plat_boot_ns() + RETRY_NS;
	ult_cond_broadcast(&wb->changed);
	return rc;
}

static MAY_YIELD void
finisher_run(void *arg)
{
	struct wb_lease *lease = arg;
	struct wb_cache *wb = lease->dfs->wb;

	wb_lock(wb);
	(void)lease_finish(wb, lease);
	lease_put(lease);
	wb_unlock(wb);
}

/** From now on the cache accepts no changes under @lease. */
static void
lease_stop_changes(struct wb_lease *lease)
{
	if (lease->state == WB_LEASE_ACQUIRING)
		lease->state = WB_LEASE_CANCELLED;
	else if (lease->state == WB_LEASE_HELD)
		lease->state = WB_LEASE_ENDING;
}

void
wb_lease_end(struct wb_cache *wb, struct wb_lease *lease)
{
	lease_stop_changes(lease);
	if (lease->state != WB_LEASE_ENDING || plat_boot_ns() < lease->retry_ns || wb->spawn(finisher_run, lease) != 0)
		return;
	lease->state = WB_LEASE_FLUSHING;
	lease->refs++;
}

MAY_YIELD int
wb_lease_end_wait(struct wb_cache *wb, struct wb_lease *lease)
{
	int rc = 0;

	lease_stop_changes(lease);
	lease->refs++;
	while (lease->state != WB_LEASE_ENDING && lease->state != WB_LEASE_RETURNED) /* another task is working on it */
		wb_wait(wb, &wb->changed, NSEC_PER_SEC);
	if (lease->state == WB_LEASE_ENDING) {
		lease->state = WB_LEASE_FLUSHING;
		rc = lease_finish(wb, lease);
	}
	lease_put(lease);
	return rc;
}

/* ---- the renewer and the timer ---- */

static MAY_YIELD void
renewer_run(void *arg)
{
	struct wb_lease *lease = arg;
	struct wb_cache *wb = lease->dfs->wb;
	int              rc = 0;

	wb_lock(wb);
	while (!wb_lease_is_flushed(lease)) {
		enum obj_lease_step step = wb_lease_is_ending(lease) ? OBJ_LEASE_KEEP_RECALLED : OBJ_LEASE_KEEP;
		uint64_t            until_ns = plat_boot_ns() + RETRY_NS;

		rc = lease_step(wb, lease, rc == 0 ? step : OBJ_LEASE_CLAIM);
		while (rc != 0 && !wb_lease_is_flushed(lease) && plat_boot_ns() < until_ns)
			wb_wait(wb, &wb->changed, TICK_NS);
	}
	lease_put(lease);
	wb_unlock(wb);
}

/** Schedules flushes and pending deletes, and ends idle leases. If too many names are cached, the oldest lease ends too. */
static void
timer_tick(struct wb_cache *wb)
{
	uint64_t         now_ns = plat_boot_ns();
	bool             crowded = wb->name_nr > NAME_NR_MAX;
	struct wb_lease *lease;
	struct wb_dir   *dir;

	while ((dir = d_list_first(&wb->waiting, struct wb_dir, queue_link)) != NULL && dir->queued_ns + wb->delay_ns <= now_ns) {
		d_list_del(&dir->queue_link);
		wb_dir_queue(wb, dir, true);
	}
	d_list_for_each(lease, &wb->leases, link) {
		if (crowded || wb_lease_is_ending(lease) || wb->stopping || lease->used_ns + IDLE_NS <= now_ns)
			wb_lease_end(wb, lease);
		crowded = false;
	}
	if (wb->flusher_nr == 0 && !d_list_empty(&wb->due))
		flusher_add(wb);
	for (uint32_t i = 0; i < FLUSHER_MAX && deletes_are_due(wb); i++)
		flusher_add(wb);
}

static MAY_YIELD void
timer_run(void *arg)
{
	struct wb_cache *wb = arg;

	wb_lock(wb);
	while (wb->lease_nr > 0 || (wb->flusher_nr == 0 && !d_list_empty(&wb->pending_deletes))) {
		timer_tick(wb);
		wb_wait(wb, &wb->timer_wake, TICK_NS);
	}
	wb->has_timer = false;
	wb_unlock(wb);
}

/* ---- acquiring a lease ---- */

static struct wb_lease *
lease_new(struct wb_cache *wb, const dfs_obj_t *obj)
{
	struct wb_lease *lease;

	wb->has_timer = wb->has_timer || wb->spawn(timer_run, wb) == 0;
	lease = wb->has_timer ? calloc(1, sizeof(*lease)) : NULL;
	if (lease == NULL || daos_obj_open(wb->dfs->coh, obj->oid, DAOS_OO_RW, &lease->oh, NULL) != 0) {
		free(lease);
		return NULL;
	}
	lease->dfs = wb->dfs;
	lease->refs = 1;
	lease->state = WB_LEASE_ACQUIRING;
	lease->serial = ++wb->serial;
	lease->used_ns = plat_boot_ns();
	d_list_init(&lease->dirs);
	if (wb_dir_new(wb, lease, obj->oid, obj->parent_oid, obj->name) == NULL) {
		lease_put(lease);
		return NULL;
	}
	d_list_add_tail(&lease->link, &wb->leases);
	wb->lease_nr++;
	return lease;
}

struct wb_dir *
wb_lease_adopt(struct wb_cache *wb, const struct wb_dir_record *record)
{
	dfs_obj_t        obj = {.oid = record->oid, .parent_oid = record->place.dir};
	struct wb_lease *lease;

	strcpy(obj.name, record->place.name);
	lease = lease_new(wb, &obj);
	if (lease == NULL || wb->spawn(renewer_run, lease) != 0)
		return NULL;
	lease->refs++;
	lease->serial = wb->serial = record->lease_serial;
	lease->until_ns = record->until_ns;
	lease->requested = true;
	lease->state = WB_LEASE_ENDING;
	return d_list_first(&lease->dirs, struct wb_dir, link);
}

static MAY_YIELD void
lease_acquire(struct wb_cache *wb, const dfs_obj_t *obj)
{
	struct wb_lease *lease = lease_new(wb, obj);
	uint64_t         begin_ns = plat_boot_ns();
	int              rc;

	if (lease == NULL)
		return;
	rc = lease_step(wb, lease, OBJ_LEASE_TAKE);
	lease->state = lease->state == WB_LEASE_ACQUIRING ? WB_LEASE_HELD : WB_LEASE_ENDING;
	lease->requested = rc != -DER_NOTSUPPORTED; /* even after an error, some replicas may have granted it */
	if (rc == 0 && wb->spawn(renewer_run, lease) == 0)
		lease->refs++;
	else
		lease->state = WB_LEASE_ENDING;
	if (rc != 0) /* back off, so that refused requests take a small share of the time */
		wb_slot(wb, obj->oid)->refused_ns = plat_boot_ns() + REFUSED_NS + 10 * (plat_boot_ns() - begin_ns);
	if (wb_lease_is_ending(lease))
		wb_lease_end(wb, lease);
	ult_cond_broadcast(&wb->changed);
}

MAY_YIELD void
dfs_lease_want(dfs_obj_t *dir)
{
	struct wb_cache *wb = dir->dfs->wb;
	struct wb_lease *lease;
	struct wb_dir   *cached;

	if (wb == NULL || dc_obj_is_split(client_current(), dir->oh))
		return;
	wb_lock(wb);
	wb_space_query(wb);
	cached = wb_dir_find(wb, dir->oid);
	if (cached != NULL && cached->depth == 0) /* a created directory cannot move, because renaming it ends the lease */
		wb_dir_update_name(cached, dir);
	if (cached == NULL && !wb->stopping && plat_boot_ns() >= MAX_OF(wb->full_ns, wb_slot(wb, dir->oid)->refused_ns)) {
		if (wb->lease_nr < LEASE_NR_MAX)
			lease_acquire(wb, dir);
		d_list_for_each(lease, &wb->leases, link) { /* end the oldest lease early, to leave slots for new ones */
			if (wb->lease_nr > LEASE_NR_MAX * 3 / 4 && !wb_lease_is_ending(lease)) {
				wb_lease_end(wb, lease);
				break;
			}
		}
	}
	wb_unlock(wb);
}

/* ---- operations on all leases ---- */

static MAY_YIELD int
leases_foreach(dfs_t *dfs, int (*fn)(struct wb_cache *wb, struct wb_lease *lease))
{
	struct wb_cache *wb = dfs->wb;
	uint64_t         done = 0;
	d_list_t        *at;
	int              rc = 0;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	for (at = wb->leases.next; rc == 0 && at != &wb->leases;) {
		struct wb_lease *lease = d_list_entry(at, struct wb_lease, link);

		at = at->next;
		if (lease->serial <= done)
			continue;
		done = lease->serial;
		lease->refs++;
		rc = fn(wb, lease);
		lease_put(lease);
		at = wb->leases.next;
	}
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
wb_flush_all(dfs_t *dfs)
{
	return leases_foreach(dfs, lease_flush_names);
}

/** Flushes @lease, including the mtimes of its directories, which are stored after their last batch. */
static MAY_YIELD int
lease_flush(struct wb_cache *wb, struct wb_lease *lease)
{
	int rc = lease_flush_names(wb, lease);

	return rc != 0 ? rc : dirs_foreach(wb, lease, dir_flush_mtime);
}

MAY_YIELD bool
dfs_leases_are_clean(dfs_t *dfs)
{
	struct wb_cache *wb = dfs->wb;
	bool             clean;

	if (wb == NULL)
		return true;
	wb_lock(wb);
	clean = wb->dirty_nr == 0 && wb->flusher_nr == 0 && d_list_empty(&wb->waiting) && d_list_empty(&wb->due);
	wb_unlock(wb);
	return clean;
}

static bool
lease_is_overdue(const struct wb_lease *lease)
{
	const struct wb_dir *dir;

	if (plat_boot_ns() < lease->until_ns)
		return false;
	d_list_for_each(dir, &lease->dirs, link)
		if (wb_dir_is_dirty(dir))
			return true;
	return false;
}

MAY_YIELD bool
wb_is_late(dfs_t *dfs)
{
	struct wb_cache       *wb = dfs->wb;
	const struct wb_lease *lease;
	bool                   is_late;

	if (wb == NULL)
		return false;
	wb_lock(wb);
	is_late = wb->late_ns != 0 && plat_boot_ns() - wb->late_ns < LATE_NS;
	d_list_for_each(lease, &wb->leases, link)
		is_late |= lease_is_overdue(lease);
	wb_unlock(wb);
	return is_late;
}

MAY_YIELD int64_t
dfs_leases_backlog(dfs_t *dfs)
{
	int64_t backlog;

	wb_lock(dfs->wb);
	backlog = (int64_t)(dfs->wb->dirty_nr + dfs->wb->dirty_bytes) - (int64_t)dfs->wb->written_nr;
	wb_unlock(dfs->wb);
	return backlog;
}

MAY_YIELD int
dfs_leases_flush(dfs_t *dfs)
{
	return leases_foreach(dfs, lease_flush);
}

int
dfs_leases_start(dfs_t *dfs, dfs_spawn_t spawn)
{
	struct wb_cache *wb = calloc(1, sizeof(*wb));

	D_ASSERT(dfs->wb == NULL && dfs->writable);
	if (wb == NULL)
		return ENOMEM;
	ult_mutex_init(&wb->lock);
	ult_cond_init(&wb->changed);
	ult_cond_init(&wb->timer_wake);
	wb_tables_init(wb);
	wb_losses_init(wb);
	d_list_init(&wb->leases);
	d_list_init(&wb->waiting);
	d_list_init(&wb->due);
	d_list_init(&wb->pending_deletes);
	d_list_init(&wb->retained);
	wb->dfs = dfs;
	wb->spawn = spawn;
	wb->delay_ns = getenv("DFS_TEST_NO_FLUSH_TIMER") == NULL ? DELAY_NS : UINT64_MAX / 2;
	dfs->wb = wb;
	return 0;
}

void
dfs_leases_watch(dfs_t *dfs, dfs_lease_cb_t cb, void *arg)
{
	D_ASSERT(dfs->wb != NULL && dfs->wb->lease_nr == 0);
	dfs->wb->watch = cb;
	dfs->wb->watch_arg = arg;
}

void
dfs_leases_watch_ends(dfs_t *dfs, const struct dfs_lease_end_ops *ops, void *arg)
{
	D_ASSERT(dfs->wb != NULL && dfs->wb->lease_nr == 0);
	dfs->wb->end_ops = ops;
	dfs->wb->end_arg = arg;
}

MAY_YIELD bool
dfs_obj_is_cached(dfs_obj_t *obj)
{
	struct client_array_usage data;
	struct dfs_entry          entry;
	bool                      plain;

	if (wb_entry_get(obj, &entry, &plain) != 0)
		return false;
	return !(S_ISREG(entry.mode) || S_ISDIR(entry.mode)) || wb_size_get(obj->dfs, &entry, &data) == 0;
}

MAY_YIELD void
dfs_leases_stop(dfs_t *dfs)
{
	struct wb_cache *wb = dfs->wb;

	if (wb == NULL)
		return;
	wb_lock(wb);
	wb->stopping = true;
	ult_cond_broadcast(&wb->timer_wake);
	wb_unlock(wb);
}

void
wb_cache_destroy(dfs_t *dfs)
{
	struct wb_cache *wb = dfs->wb;

	if (wb == NULL)
		return;
	D_ASSERT(wb->lease_nr == 0 && wb->flusher_nr == 0 && !wb->has_timer && wb->dirty_nr == 0 &&
		 wb->space_query_ns != UINT64_MAX);
	while (!d_list_empty(&wb->retained)) {
		struct wb_file *file = d_list_first(&wb->retained, struct wb_file, link);

		d_list_del(&file->link);
		wb_file_put(wb, file);
	}
	wb_losses_fini(wb);
	d_hash_fini(&wb->dirs);
	d_hash_fini(&wb->files);
	free(wb);
	dfs->wb = NULL;
}
