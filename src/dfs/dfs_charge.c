/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * In a container with quotas each file has a charge: a row, found by its inode number, of what it adds to which accounts.
 * Accounts change only by what a charge changes, and that is a transaction. So nothing is counted twice when many write one file,
 * and names do not matter: hard links, and files that are open and have none.
 *
 * Who has changed a file reads its charge, then looks at how the file is now, then writes the charge. Of two who do so at the same
 * time one tries again, so the last word is by one who has seen both changes. A count does the same with each file, and with a
 * directory before it lists it: what is made meanwhile is in the list, or gets the directory's new charge.
 *
 * A file that grows is charged ahead of its writes, so that few of them wait for that, and gets its true size when it is closed.
 */
#include "dfs/dfs_charge.h"

#include <stdatomic.h>

#include "platform/platform.h"

#define AHEAD_BYTES_MAX (64 << 20)
#define AHEAD_SHARE     16 /* of the room that is left */

/* ---- rows ---- */

/** If there is none, all is 0. */
static int
charge_get(const struct dfs_row *row, daos_handle_t th, struct dfs_charge *ret_charge)
{
	uint64_t v[5];
	int      rc = dfs_numbers_get(row, th, v, ARRAY_NR(v));

	*ret_charge = (struct dfs_charge){v[0], v[1], v[2], v[3], v[4]};
	return rc == ENOENT ? 0 : rc;
}

static int
charge_put(const struct dfs_row *row, daos_handle_t th, const struct dfs_charge *c)
{
	const uint64_t v[] = {c->round, c->dir, c->uid, c->gid, c->bytes};

	return c->dir == 0 ? dfs_entry_remove(row->oh, th, row->key) : dfs_numbers_put(row, th, v, ARRAY_NR(v));
}

static int
charge_of(dfs_t *dfs, daos_obj_id_t oid, struct dfs_charge *ret_charge)
{
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_CHARGE, dfs_oid2ino(oid), &row);

	*ret_charge = (struct dfs_charge){0};
	if (rc != 0)
		return rc;
	rc = charge_get(&row, DAOS_TX_NONE, ret_charge);
	dfs_row_close(&row);
	return rc;
}

/** It is also how a mount learns at once that a count has begun. */
int
dfs_charge_dir(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_dir)
{
	struct dfs_charge charge;
	uint64_t          round;
	int               rc = charge_of(dfs, oid, &charge);

	*ret_dir = charge.dir != 0 ? charge.dir : DFS_ROOT_INO;
	return rc == 0 ? dfs_ledger_round(dfs, charge.round, &round) : rc;
}

/** Unless this is true the caller returns *ret_rc. */
static bool
has_quotas(dfs_t *dfs, int *ret_rc)
{
	uint64_t round;

	*ret_rc = dfs_ledger_round(dfs, 0, &round);
	return *ret_rc == 0 && round != 0;
}

/* ---- changing a charge ---- */

struct job {
	dfs_t        *dfs;
	daos_obj_id_t oid;
	/** Make @charge, which is as it is stored, what it shall be. */
	int (*edit)(const struct job *job, struct dfs_charge *charge);
	struct dfs_booking *hold; /**< NULL: none */

	dfs_obj_t              *obj;       /**< whose data changes; then limits count, and it learns the outcome */
	daos_size_t             end;       /**< that is to be charged for */
	bool                    may_lead;  /**< and more */
	daos_handle_t           oh;        /**< where the entry is, */
	const char             *key;       /**< NULL: nowhere, it is @entry */
	const struct dfs_entry *entry;     /**< of a new file */
	daos_obj_id_t           parent;    /**< whose quota it gets, */
	bool                    stays;     /**< unless it has one */
	bool                    is_count;  /**< nothing that is stored is believed */
	bool                    has_quota; /**< says the count */

	struct dfs_row     row;
	struct dfs_charge  old, now;
	struct dfs_booking booking;
};

/** ECANCELED: there is nothing to change */
static int
job_tx(daos_handle_t th, void *arg)
{
	struct job *j = arg;
	uint64_t    round = 0;
	int         rc = charge_get(&j->row, th, &j->old);

	dfs_booking_cancel(j->dfs, &j->booking);
	j->now = j->old;
	if (rc == 0)
		rc = j->edit(j, &j->now);
	if (rc == 0)
		rc = dfs_ledger_round(j->dfs, j->old.round, &round);
	if (rc != 0)
		return rc;
	j->now.round = round;
	if (round == 0 || (j->old.dir == 0 && j->now.dir == 0) || memcmp(&j->old, &j->now, sizeof(j->old)) == 0)
		return ECANCELED;
	if (j->old.dir != 0 && j->old.round == round)
		rc = dfs_booking_add(j->dfs, &j->booking, &j->old, -1);
	if (rc == 0 && j->now.dir != 0)
		rc = dfs_booking_add(j->dfs, &j->booking, &j->now, 1);
	if (rc == 0 && j->end > j->old.bytes)
		rc = dfs_booking_hold(j->dfs, &j->booking);
	return rc == 0 ? charge_put(&j->row, th, &j->now) : rc;
}

static int
job_run(struct job *j)
{
	ino_t    ino = dfs_oid2ino(j->oid);
	uint64_t begin_ns;
	int      rc;

	if (!has_quotas(j->dfs, &rc) || (rc = dfs_row_open(j->dfs, DFS_ROW_CHARGE, ino, &j->row)) != 0)
		return rc;
	dfs_ledger_lock(j->dfs, ino);
	begin_ns = plat_now_ns();
	rc = dfs_ledger_tx(j->dfs, job_tx, j);
	if (j->obj != NULL) {
		j->obj->charged_bytes = (rc == 0 || rc == ECANCELED) && j->now.dir != 0 ? j->now.bytes : 0;
		j->obj->charged_ns = begin_ns;
	}
	if (rc == 0)
		dfs_booking_commit(j->dfs, &j->booking, j->now.round, j->hold);
	dfs_booking_cancel(j->dfs, &j->booking);
	dfs_ledger_unlock(j->dfs, ino);
	dfs_row_close(&j->row);
	return rc == ECANCELED ? 0 : rc;
}

/** After a change that is made for good. */
static void
job_follow(struct job *j)
{
	int rc = job_run(j);

	if (rc != 0)
		D_ERROR("quotas have missed a change of inode %ju: %s. Run `daos fs recount-quota`\n",
			(uintmax_t)dfs_oid2ino(j->oid), strerror(rc));
}

/* ---- names and owners ---- */

/** ECANCELED: the file is not there any more, and who took it away sees to its charge */
static int
entry_now(const struct job *j, struct dfs_entry *ret_entry)
{
	int rc;

	if (j->key == NULL) {
		*ret_entry = *j->entry;
		return 0;
	}
	rc = dfs_entry_find(j->dfs, j->oh, j->key, false, ret_entry);
	return rc == ENOENT || (rc == 0 && !dfs_same_oid(ret_entry->oid, j->oid)) ? ECANCELED : rc;
}

static int
edit_entry(const struct job *j, struct dfs_charge *c)
{
	ino_t            ino = dfs_oid2ino(j->oid);
	bool             is_sized = !j->is_count && (c->dir != 0 || j->entry != NULL);
	struct dfs_entry entry;
	int              rc = entry_now(j, &entry);

	if (rc != 0)
		return rc;
	c->uid = entry.uid;
	c->gid = entry.gid;
	if (ino == DFS_ROOT_INO || (j->is_count ? j->has_quota : c->dir == ino))
		c->dir = ino;
	else if (c->dir == 0 || !j->stays)
		rc = dfs_charge_dir(j->dfs, j->parent, &c->dir);
	if (!S_ISREG(entry.mode))
		c->bytes = 0;
	else if (rc == 0 && !is_sized)
		rc = dfs_get_size_by_oid(j->dfs, j->oid, entry.chunk_size, &c->bytes);
	return rc;
}

static struct job
job_for_name(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_booking *hold)
{
	return (struct job){.dfs = parent->dfs,
			    .oid = oid,
			    .edit = edit_entry,
			    .hold = hold,
			    .oh = parent->oh,
			    .key = name,
			    .parent = parent->oid};
}

void
dfs_charge_new(dfs_obj_t *obj, dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_booking *hold)
{
	struct job j;

	if (!dfs_may_have_quotas(obj->dfs))
		return;
	j = job_for_name(parent, dfs_name_check(obj->name) == 0 ? obj->name : NULL, obj->oid, hold);
	j.entry = entry;
	job_follow(&j);
	if (S_ISREG(entry->mode)) /* others may have written it before it had a charge */
		dfs_charge_wrote(obj);
}

void
dfs_charge_moved(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, struct dfs_booking *hold)
{
	struct job j = job_for_name(parent, name, oid, hold);

	job_follow(&j);
}

void
dfs_charge_given(dfs_obj_t *obj, daos_handle_t oh, const char *key, struct dfs_booking *hold)
{
	job_follow(&(struct job){.dfs = obj->dfs,
				 .oid = obj->oid,
				 .edit = edit_entry,
				 .hold = hold,
				 .oh = oh,
				 .key = key,
				 .parent = obj->parent_oid,
				 .stays = true});
}

int
dfs_charge_count(dfs_obj_t *parent, const char *name, daos_obj_id_t oid, bool has_quota)
{
	struct job j = job_for_name(parent, name, oid, NULL);

	j.is_count = true;
	j.has_quota = has_quota;
	return job_run(&j);
}

static int
edit_away(const struct job *j, struct dfs_charge *c)
{
	c->dir = 0;
	return 0;
}

void
dfs_charge_drop(dfs_t *dfs, daos_obj_id_t oid)
{
	struct job j = {.dfs = dfs, .oid = oid, .edit = edit_away};
	int        rc;

	job_follow(&j);
	if (j.old.dir != dfs_oid2ino(oid))
		return;
	rc = dfs_account_set(dfs, &(struct dfs_account_setting){.id = {DFS_ROW_DIR, j.old.dir}});
	if (rc != 0)
		D_WARN("the quota of a directory that is removed stays in reports: %s\n", strerror(rc));
}

/* ---- keeping room ---- */

int
dfs_hold_new(dfs_obj_t *parent, const struct dfs_entry *entry, struct dfs_booking *hold)
{
	struct dfs_charge charge = {.uid = entry->uid, .gid = entry->gid};
	int               rc;

	if (!has_quotas(parent->dfs, &rc))
		return rc;
	rc = dfs_charge_dir(parent->dfs, parent->oid, &charge.dir);
	if (rc == 0)
		rc = dfs_booking_add(parent->dfs, hold, &charge, 1);
	return rc == 0 ? dfs_booking_hold(parent->dfs, hold) : rc;
}

/** @param dir  0: as it is */
static int
change_add(dfs_t *dfs, const struct dfs_entry *entry, uint64_t dir, struct dfs_booking *hold)
{
	struct dfs_charge c;
	int               rc = charge_of(dfs, entry->oid, &c);

	if (rc != 0 || c.dir == 0)
		return rc;
	rc = dfs_booking_add(dfs, hold, &c, -1);
	c = (struct dfs_charge){.dir = dir != 0 ? dir : c.dir, .uid = entry->uid, .gid = entry->gid, .bytes = c.bytes};
	return rc == 0 ? dfs_booking_add(dfs, hold, &c, 1) : rc;
}

int
dfs_hold_change(dfs_t *dfs, const struct dfs_entry *entry, const dfs_obj_t *parent, struct dfs_booking *hold)
{
	uint64_t dir = 0;
	int      rc;

	if (!has_quotas(dfs, &rc))
		return rc;
	if (parent != NULL)
		rc = dfs_charge_dir(dfs, parent->oid, &dir);
	if (rc == 0)
		rc = change_add(dfs, entry, dir, hold);
	return rc == 0 ? dfs_booking_hold(dfs, hold) : rc;
}

static int
move_add(dfs_obj_t *from, const char *name, uint64_t to_dir, struct dfs_booking *hold)
{
	struct dfs_entry entry;
	int              rc = dfs_entry_find(from->dfs, from->oh, name, false, &entry);

	if (rc != 0)
		return rc;
	return S_ISDIR(entry.mode) || entry.link_nr > 1 ? EXDEV : change_add(from->dfs, &entry, to_dir, hold);
}

int
dfs_hold_move(dfs_obj_t *from, const char *name, dfs_obj_t *to, const char *back_name, struct dfs_booking *hold)
{
	uint64_t from_dir, to_dir;
	int      rc = 0;

	if (dfs_same_oid(from->oid, to->oid) || !has_quotas(from->dfs, &rc))
		return rc;
	rc = dfs_charge_dir(from->dfs, from->oid, &from_dir);
	if (rc == 0)
		rc = dfs_charge_dir(from->dfs, to->oid, &to_dir);
	if (rc != 0 || from_dir == to_dir)
		return rc;
	rc = move_add(from, name, to_dir, hold);
	if (rc == 0 && back_name != NULL)
		rc = move_add(to, back_name, from_dir, hold);
	return rc == 0 ? dfs_booking_hold(from->dfs, hold) : rc;
}

int
dfs_charge_link_check(dfs_obj_t *obj, const dfs_obj_t *parent)
{
	struct dfs_charge charge;
	uint64_t          dir = 0;
	int               rc;

	if (!has_quotas(obj->dfs, &rc))
		return rc;
	rc = charge_of(obj->dfs, obj->oid, &charge);
	if (rc == 0)
		rc = dfs_charge_dir(obj->dfs, parent->oid, &dir);
	return rc == 0 && charge.dir != 0 && charge.dir != dir ? EXDEV : rc;
}

/* ---- sizes ---- */

/** Ahead by as much as it has had so far: a file that is written at once is charged once. */
static int
edit_longer(const struct job *j, struct dfs_charge *c)
{
	struct dfs_room room[DFS_RESOURCE_NR];
	uint64_t        had = c->bytes, left;
	int             rc;

	if (c->dir == 0 || had >= j->end)
		return 0;
	c->bytes = j->end;
	if (!j->may_lead)
		return 0;
	rc = dfs_ledger_room(j->dfs, c, true, room);
	left = (uint64_t)room[DFS_BYTES].left;
	if (left > j->end - had)
		c->bytes += MIN_OF(MIN_OF(had, (uint64_t)AHEAD_BYTES_MAX), (left - (j->end - had)) / AHEAD_SHARE);
	return rc;
}

static int
lengthen(dfs_obj_t *obj, daos_size_t end, bool may_lead)
{
	struct job j = {.dfs = obj->dfs, .oid = obj->oid, .edit = edit_longer, .obj = obj, .end = end, .may_lead = may_lead};

	return job_run(&j);
}

static int
edit_size(const struct job *j, struct dfs_charge *c)
{
	return c->dir == 0 ? 0 : dfs_get_size(j->dfs, j->obj, &c->bytes);
}

static void
settle(dfs_obj_t *obj)
{
	job_follow(&(struct job){.dfs = obj->dfs, .oid = obj->oid, .edit = edit_size, .obj = obj});
}

void
dfs_charge_wrote(dfs_obj_t *obj)
{
	enum dfs_unsettled state = dfs_may_have_quotas(obj->dfs) ? DFS_UNSETTLED : DFS_WRITTEN;

	if (obj->unsettled != state)
		obj->unsettled = state;
}

int
dfs_charge_write(dfs_obj_t *obj, daos_size_t end)
{
	dfs_charge_wrote(obj);
	if (!dfs_may_have_quotas(obj->dfs) || (end <= obj->charged_bytes && plat_now_ns() - obj->charged_ns <= DFS_QUOTA_FRESH_NS))
		return 0;
	return lengthen(obj, end, true);
}

int
dfs_charge_resize(dfs_obj_t *obj, daos_size_t size, int (*fn)(daos_handle_t oh, uint64_t size))
{
	int rc = size == 0 ? 0 : lengthen(obj, size, false);

	if (rc != 0)
		return rc;
	rc = daos_der2errno(fn(obj->oh, size));
	settle(obj);
	return rc;
}

void
dfs_quota_settle(dfs_obj_t *obj)
{
	if (obj->unsettled != DFS_SETTLED && atomic_exchange(&obj->unsettled, DFS_SETTLED) != DFS_SETTLED)
		settle(obj);
}

/* ---- room ---- */

int
dfs_quota_left(dfs_obj_t *obj, uint64_t *ret_bytes)
{
	struct dfs_room   room[DFS_RESOURCE_NR];
	struct dfs_charge charge;
	int               rc;

	*ret_bytes = INT64_MAX;
	if (!has_quotas(obj->dfs, &rc) || (rc = charge_of(obj->dfs, obj->oid, &charge)) != 0 || charge.dir == 0)
		return rc;
	rc = dfs_ledger_room(obj->dfs, &charge, true, room);
	*ret_bytes = (uint64_t)room[DFS_BYTES].left;
	return rc;
}

int
dfs_quota_statvfs(dfs_obj_t *obj, struct statvfs *st)
{
	struct dfs_room   room[DFS_RESOURCE_NR] = {0};
	struct dfs_charge charge = {0};
	int               rc = dfs_quota_sync(obj->dfs);

	if ((rc != 0 && rc != ENOSPC) || !has_quotas(obj->dfs, &rc))
		return rc;
	rc = dfs_charge_dir(obj->dfs, obj->oid, &charge.dir);
	if (rc == 0)
		rc = dfs_ledger_room(obj->dfs, &charge, false, room);
	if (rc == 0 && room[DFS_BYTES].limit != 0) {
		st->f_blocks = room[DFS_BYTES].limit / st->f_frsize;
		st->f_bfree = (uint64_t)room[DFS_BYTES].left / st->f_frsize;
		st->f_bavail = MIN_OF(st->f_bavail, st->f_bfree);
	}
	if (rc == 0 && room[DFS_FILES].limit != 0) {
		st->f_files = room[DFS_FILES].limit;
		st->f_ffree = st->f_favail = (uint64_t)room[DFS_FILES].left;
	}
	return rc;
}
