/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Leases, from the asking to the giving back, and the tasks that work in the background:
 *
 *     a keeper for each lease     renews it, and hears of its recall
 *     the clock, while there is   says when changes have waited long enough, and ends leases that are not used
 *     a lease
 *     some senders                send batches, and destroy what has lost its name
 *     a finisher for each lease   sends the rest and gives it back
 */
#include "dfs/dfs_kept.h"

#include "object/obj_client.h"
#include "object/obj_lease_step.h"
#include "platform/platform.h"

#define TICK_NS      (50 * NSEC_PER_MSEC)
#define DELAY_NS     (100 * NSEC_PER_MSEC) /* a change waits for others */
#define DOOM_NS      NSEC_PER_SEC          /* so long may what lost its name wait for a pause of the programs */
#define DOOM_NR_MAX  8192u
#define IDLE_NS      (3 * NSEC_PER_SEC)
#define RETRY_NS     (200 * NSEC_PER_MSEC)
#define REFUSED_NS   (500 * NSEC_PER_MSEC)
#define LEASE_NR_MAX 32u /* each has a request under way: half of what a client may have at one target */
#define NAME_NR_MAX  (1u << 18)
#define SENDER_MAX   8u

static void
lease_put(struct kept_lease *lease)
{
	D_ASSERT(lease->refs > 0);
	if (--lease->refs > 0)
		return;
	(void)daos_obj_close(lease->oh, NULL);
	free(lease);
}

/** Drops the lock meanwhile. Returns a DER. */
static int
lease_step(struct dfs_leases *ls, struct kept_lease *lease, enum obj_lease_step step)
{
	uint64_t       sent_ns = plat_boot_ns();
	bool           recalled = false;
	dc_obj_lease_t args = {.oh = lease->oh, .step = step, .serial = lease->serial, .ret_recalled = &recalled};
	int            rc;

	kept_unlock(ls);
	rc = client_run(dc_obj_lease_task, &args, sizeof(args), NULL);
	kept_lock(ls);
	if (rc == 0 && (step == OBJ_LEASE_TAKE || plat_boot_ns() < lease->until_ns)) /* else others may have had it */
		lease->until_ns = sent_ns + OBJ_LEASE_NS;
	if (rc != 0 || recalled)
		kept_lease_end(ls, lease);
	return rc;
}

/* ---- senders ---- */

/** Without a lease there may be no clock that looks again. */
static bool
doom_is_due(const struct dfs_leases *ls)
{
	uint64_t now_ns = plat_boot_ns();

	return !d_list_empty(&ls->doomed) && (ls->lease_nr == 0 || ls->debt_nr > DOOM_NR_MAX ||
					      now_ns >= MIN_OF(ls->changed_ns + TICK_NS, ls->doomed_ns + DOOM_NS));
}

static void
doomed_destroy(struct dfs_leases *ls, struct kept_file *file)
{
	struct dfs_gone gone = {.oid = file->oid, .mode = file->mode, .found = true};
	int             rc;

	d_list_del(&file->link);
	kept_unlock(ls);
	rc = dfs_gone_punch(ls->dfs, &gone);
	if (rc != 0)
		D_ERROR("the space of an unlinked file is not freed: %s\n", strerror(rc));
	kept_lock(ls);
	ls->debt_nr--;
	kept_file_put(ls, file);
}

/** Its time goes a turn later than its last change. */
static void
dir_serve(struct dfs_leases *ls, struct kept_dir *dir)
{
	d_list_del(&dir->turn);
	dir->is_due = false;
	dir->refs++;
	if (!kept_has_unsent(dir))
		kept_time_send(ls, dir);
	else if (!dir->sending)
		(void)!kept_batch_send(ls, dir);
	if (dir->lease != NULL && (kept_has_unsent(dir) || dir->time_due))
		kept_dir_queue(ls, dir, false);
	kept_dir_put(dir);
}

static void
sender_run(void *arg)
{
	struct dfs_leases *ls = arg;

	kept_lock(ls);
	while (!d_list_empty(&ls->due) || doom_is_due(ls)) {
		if (!d_list_empty(&ls->due))
			dir_serve(ls, d_list_first(&ls->due, struct kept_dir, turn));
		else
			doomed_destroy(ls, d_list_first(&ls->doomed, struct kept_file, link));
	}
	ls->sender_nr--;
	kept_unlock(ls);
}

/** If there is none, the clock tries again. */
static void
sender_add(struct dfs_leases *ls)
{
	if (ls->sender_nr < SENDER_MAX && ls->spawn(sender_run, ls) == 0)
		ls->sender_nr++;
}

void
kept_dir_queue(struct dfs_leases *ls, struct kept_dir *dir, bool now)
{
	if (now && !dir->is_due && !dir->sending) {
		d_list_del(&dir->turn);
		d_list_add_tail(&dir->turn, &ls->due);
		dir->is_due = true;
		sender_add(ls);
	} else if (d_list_empty(&dir->turn)) {
		dir->changed_ns = plat_boot_ns();
		d_list_add_tail(&dir->turn, &ls->waiting);
	}
}

/** Before the clock would, which knows nothing of what programs are in the middle of. */
void
kept_dir_turn(struct dfs_leases *ls, struct kept_dir *dir)
{
	struct kept_dir *oldest = d_list_first(&ls->waiting, struct kept_dir, turn);
	bool             is_heavy = ls->held_bytes > KEPT_HELD_BYTES / 4;
	bool             is_old = !d_list_empty(&dir->turn) && dir->changed_ns + DELAY_NS - TICK_NS / 2 <= dir->lease->used_ns;

	if (is_heavy && oldest != NULL && oldest != dir)
		kept_dir_queue(ls, oldest, true);
	if ((dir->weight >= KEPT_WEIGHT || is_old || (is_heavy && oldest == dir)) && kept_batch_take(dir))
		kept_dir_queue(ls, dir, true);
}

void
kept_doom(struct dfs_leases *ls, struct kept_file *file)
{
	if (d_list_empty(&ls->doomed))
		ls->doomed_ns = plat_boot_ns();
	d_list_add_tail(&file->link, &ls->doomed);
	ls->debt_nr++;
	if (doom_is_due(ls))
		sender_add(ls);
}

/* ---- the end of a lease ---- */

/** Runs @fn on each directory, also on those that come meanwhile; some may be forgotten while it waits. */
static int
dirs_each(struct dfs_leases *ls, struct kept_lease *lease, int (*fn)(struct dfs_leases *ls, struct kept_dir *dir))
{
	d_list_t *at = lease->dirs.next;
	int       rc = 0;

	while (rc == 0 && at != &lease->dirs) {
		struct kept_dir *dir = d_list_entry(at, struct kept_dir, link);

		dir->refs++;
		rc = fn(ls, dir);
		at = dir->lease == NULL ? lease->dirs.next : dir->link.next;
		kept_dir_put(dir);
	}
	return rc;
}

static int
dir_hurry(struct dfs_leases *ls, struct kept_dir *dir)
{
	if (kept_has_unsent(dir) || dir->time_due)
		kept_dir_queue(ls, dir, true);
	return 0;
}

static int
dir_time(struct dfs_leases *ls, struct kept_dir *dir)
{
	kept_time_send(ls, dir);
	return 0;
}

/** Senders help. An error: something is unsent still. */
static int
lease_send(struct dfs_leases *ls, struct kept_lease *lease)
{
	(void)dirs_each(ls, lease, dir_hurry);
	return dirs_each(ls, lease, kept_dir_send);
}

/** Invariant 2. By who has set `finishing', and has a reference. */
static int
lease_finish(struct dfs_leases *ls, struct kept_lease *lease)
{
	struct kept_dir *dir;
	int              rc;

	if (D_PLANTED(D_PLANTED_GIVE_EARLY))
		(void)lease_step(ls, lease, OBJ_LEASE_GIVE);
	rc = lease_send(ls, lease);
	if (rc == 0) {
		(void)dirs_each(ls, lease, dir_hurry);
		(void)dirs_each(ls, lease, dir_time);
		lease->until_ns = 0;
		lease->over = true;
		if (lease->asked)
			(void)lease_step(ls, lease, OBJ_LEASE_GIVE);
		while ((dir = d_list_first(&lease->dirs, struct kept_dir, link)) != NULL)
			kept_dir_forget(ls, dir);
		d_list_del(&lease->link);
		ls->lease_nr--;
		lease->refs--;
		ult_cond_broadcast(&ls->clock_wake);
	}
	lease->finishing = false;
	lease->retry_ns = plat_boot_ns() + RETRY_NS;
	ult_cond_broadcast(&ls->changed);
	return rc;
}

static void
finisher_run(void *arg)
{
	struct kept_lease *lease = arg;
	struct dfs_leases *ls = lease->dfs->leases;

	kept_lock(ls);
	(void)lease_finish(ls, lease);
	lease_put(lease);
	kept_unlock(ls);
}

void
kept_lease_end(struct dfs_leases *ls, struct kept_lease *lease)
{
	lease->ending = true;
	if (lease->finishing || lease->over || plat_boot_ns() < lease->retry_ns || ls->spawn(finisher_run, lease) != 0)
		return;
	lease->finishing = true;
	lease->refs++;
}

int
kept_lease_end_wait(struct dfs_leases *ls, struct kept_lease *lease)
{
	int rc = 0;

	lease->ending = true;
	lease->refs++;
	while (lease->finishing)
		kept_wait(ls, &ls->changed, NSEC_PER_SEC);
	if (!lease->over) {
		lease->finishing = true;
		rc = lease_finish(ls, lease);
	}
	lease_put(lease);
	return rc;
}

/* ---- keeper and clock ---- */

static void
keeper_run(void *arg)
{
	struct kept_lease *lease = arg;
	struct dfs_leases *ls = lease->dfs->leases;
	int                rc = 0;

	kept_lock(ls);
	while (!lease->over) {
		enum obj_lease_step step = lease->ending ? OBJ_LEASE_KEEP_RECALLED : OBJ_LEASE_KEEP;
		uint64_t            until_ns = plat_boot_ns() + RETRY_NS;

		rc = lease_step(ls, lease, rc == 0 ? step : OBJ_LEASE_CLAIM);
		while (rc != 0 && !lease->over && plat_boot_ns() < until_ns)
			kept_wait(ls, &ls->changed, TICK_NS);
	}
	lease_put(lease);
	kept_unlock(ls);
}

/** Beyond a limit the oldest one goes. */
static void
clock_tick(struct dfs_leases *ls)
{
	uint64_t           now_ns = plat_boot_ns();
	bool               crowded = ls->name_nr > NAME_NR_MAX;
	struct kept_lease *lease;
	struct kept_dir   *dir;

	while ((dir = d_list_first(&ls->waiting, struct kept_dir, turn)) != NULL && dir->changed_ns + DELAY_NS <= now_ns) {
		d_list_del(&dir->turn);
		kept_dir_queue(ls, dir, true);
	}
	d_list_for_each(lease, &ls->leases, link) {
		if (crowded || lease->ending || ls->stopping || lease->used_ns + IDLE_NS <= now_ns)
			kept_lease_end(ls, lease);
		crowded = false;
	}
	if (ls->sender_nr == 0 && !d_list_empty(&ls->due))
		sender_add(ls);
	for (uint32_t i = 0; i < SENDER_MAX && doom_is_due(ls); i++)
		sender_add(ls);
}

static void
clock_run(void *arg)
{
	struct dfs_leases *ls = arg;

	kept_lock(ls);
	while (ls->lease_nr > 0 || (ls->sender_nr == 0 && !d_list_empty(&ls->doomed))) {
		clock_tick(ls);
		kept_wait(ls, &ls->clock_wake, TICK_NS);
	}
	ls->has_clock = false;
	kept_unlock(ls);
}

/* ---- taking ---- */

static struct kept_lease *
lease_new(struct dfs_leases *ls, const dfs_obj_t *obj)
{
	struct kept_lease *lease;

	ls->has_clock = ls->has_clock || ls->spawn(clock_run, ls) == 0;
	lease = ls->has_clock ? calloc(1, sizeof(*lease)) : NULL;
	if (lease == NULL || daos_obj_open(ls->dfs->coh, obj->oid, DAOS_OO_RW, &lease->oh, NULL) != 0) {
		free(lease);
		return NULL;
	}
	lease->dfs = ls->dfs;
	lease->refs = 1;
	lease->serial = ++ls->serial;
	lease->used_ns = plat_boot_ns();
	d_list_init(&lease->dirs);
	if (kept_dir_new(ls, lease, obj->oid, obj->parent_oid, obj->name) == NULL) {
		lease_put(lease);
		return NULL;
	}
	d_list_add_tail(&lease->link, &ls->leases);
	ls->lease_nr++;
	return lease;
}

static void
lease_take(struct dfs_leases *ls, const dfs_obj_t *obj)
{
	struct kept_lease *lease = lease_new(ls, obj);
	uint64_t           begin_ns = plat_boot_ns();
	int                rc;

	if (lease == NULL)
		return;
	lease->finishing = true;
	rc = lease_step(ls, lease, OBJ_LEASE_TAKE);
	lease->finishing = false;
	lease->asked = rc != -DER_NOTSUPPORTED; /* some members may have granted it */
	if (rc == 0 && ls->spawn(keeper_run, lease) == 0)
		lease->refs++;
	else
		lease->ending = true;
	if (rc != 0) /* asking must not take much of the time */
		kept_slot(ls, obj->oid)->refused_ns = plat_boot_ns() + REFUSED_NS + 10 * (plat_boot_ns() - begin_ns);
	if (lease->ending)
		kept_lease_end(ls, lease);
	ult_cond_broadcast(&ls->changed);
}

void
dfs_lease_want(dfs_obj_t *dir)
{
	struct dfs_leases *ls = dir->dfs->leases;
	struct kept_lease *lease;
	struct kept_dir   *kept;

	if (ls == NULL || dfs_may_have_quotas(dir->dfs))
		return;
	kept_lock(ls);
	kept_room_look(ls);
	kept = kept_dir_find(ls, dir->oid);
	if (kept != NULL && kept->depth == 0) /* renaming one that was made ends its lease */
		kept_dir_follow(kept, dir);
	if (kept == NULL && !ls->stopping &&
	    plat_boot_ns() >= MAX_OF(ls->full_ns, kept_slot(ls, dir->oid)->refused_ns)) {
		if (ls->lease_nr < LEASE_NR_MAX)
			lease_take(ls, dir);
		d_list_for_each(lease, &ls->leases, link) { /* room for the next ones */
			if (ls->lease_nr > LEASE_NR_MAX * 3 / 4 && !lease->ending) {
				kept_lease_end(ls, lease);
				break;
			}
		}
	}
	kept_unlock(ls);
}

/* ---- all of them ---- */

static int
kept_leases_each(dfs_t *dfs, int (*fn)(struct dfs_leases *ls, struct kept_lease *lease))
{
	struct dfs_leases *ls = dfs->leases;
	uint64_t           done = 0;
	d_list_t          *at;
	int                rc = 0;

	if (ls == NULL)
		return 0;
	kept_lock(ls);
	for (at = ls->leases.next; rc == 0 && at != &ls->leases;) {
		struct kept_lease *lease = d_list_entry(at, struct kept_lease, link);

		at = at->next;
		if (lease->serial <= done)
			continue;
		done = lease->serial;
		lease->refs++;
		rc = fn(ls, lease);
		lease_put(lease);
		at = ls->leases.next;
	}
	kept_unlock(ls);
	return rc;
}

int
dfs_kept_send_all(dfs_t *dfs)
{
	return kept_leases_each(dfs, lease_send);
}

/** Sends the times of directories too, which follow their last batch. */
static int
lease_flush(struct dfs_leases *ls, struct kept_lease *lease)
{
	int rc = lease_send(ls, lease);

	return rc != 0 ? rc : dirs_each(ls, lease, dir_time);
}

bool
dfs_leases_are_clean(dfs_t *dfs)
{
	struct dfs_leases *ls = dfs->leases;
	bool               clean;

	if (ls == NULL)
		return true;
	kept_lock(ls);
	clean = ls->debt_nr == 0 && ls->sender_nr == 0 && d_list_empty(&ls->waiting) && d_list_empty(&ls->due);
	kept_unlock(ls);
	return clean;
}

int
dfs_leases_flush(dfs_t *dfs)
{
	return kept_leases_each(dfs, lease_flush);
}

int
dfs_leases_start(dfs_t *dfs, dfs_spawn_t spawn)
{
	struct dfs_leases *ls = calloc(1, sizeof(*ls));

	D_ASSERT(dfs->leases == NULL && dfs->writable);
	if (ls == NULL)
		return ENOMEM;
	ult_mutex_init(&ls->lock);
	ult_cond_init(&ls->changed);
	ult_cond_init(&ls->clock_wake);
	kept_tables_init(ls);
	kept_losses_init(ls);
	d_list_init(&ls->leases);
	d_list_init(&ls->waiting);
	d_list_init(&ls->due);
	d_list_init(&ls->doomed);
	d_list_init(&ls->spared);
	ls->dfs = dfs;
	ls->spawn = spawn;
	dfs->leases = ls;
	return 0;
}

void
dfs_leases_watch(dfs_t *dfs, dfs_kept_cb_t cb, void *arg)
{
	D_ASSERT(dfs->leases != NULL && dfs->leases->lease_nr == 0);
	dfs->leases->watch = cb;
	dfs->leases->watch_arg = arg;
}

void
dfs_leases_stop(dfs_t *dfs)
{
	struct dfs_leases *ls = dfs->leases;

	if (ls == NULL)
		return;
	kept_lock(ls);
	ls->stopping = true;
	ult_cond_broadcast(&ls->clock_wake);
	kept_unlock(ls);
}

void
dfs_leases_destroy(dfs_t *dfs)
{
	struct dfs_leases *ls = dfs->leases;

	if (ls == NULL)
		return;
	D_ASSERT(ls->lease_nr == 0 && ls->sender_nr == 0 && !ls->has_clock && ls->debt_nr == 0 && ls->look_ns != UINT64_MAX);
	while (!d_list_empty(&ls->spared)) {
		struct kept_file *file = d_list_first(&ls->spared, struct kept_file, link);

		d_list_del(&file->link);
		kept_file_put(ls, file);
	}
	kept_losses_fini(ls);
	d_hash_fini(&ls->dirs);
	d_hash_fini(&ls->files);
	free(ls);
	dfs->leases = NULL;
}
