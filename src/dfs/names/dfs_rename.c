/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Renaming. One transaction reads the new name and the old one, and changes both; if somebody else changes them meanwhile, it is
 * tried again with what is there by then. So a file has one of its names at any moment, whatever fails. An exchange is likewise one
 * transaction.
 *
 * Releases without transactions could leave both names when a client died. Renaming one onto the other, or removing one, ends that.
 */
#include <unistd.h>
#include "base/planted.h"
#include "dfs/dfs_ctime.h"
#include "dfs/quota/quota_charge.h"
#include "dfs/dfs_bucket.h"
#include "dfs/session/dfs_path_lease.h"
#include "dfs/names/dfs_record.h"
#include "dfs/writeback/wb_ops.h"

#define REVOKE_TRY_NR 10

struct move {
	dfs_t                  *dfs;
	dfs_obj_t              *parent, *new_parent;
	const char             *name, *new_name;
	bool                    no_replace;
	const struct dfs_permit *permits;
	struct dfs_entry_image *src, *dst; /* dst NULL: a new name */
	struct dfs_gone         gone;      /* what had the new name */
	const struct dfs_entry *whiteout;  /* gets the old name; NULL: nothing does */
	bool                    has_moved; /* false: both names are those of one file */
	daos_obj_id_t           moved_dirs[2]; /* for names_run() */
};

static const struct dfs_permit any_entries[2];

static int
permit_check(const struct dfs_permit *permit, struct dfs_entry_image *image)
{
	const struct dfs_entry *entry = dfs_image_entry(image);

	return dfs_permit_covers(permit, dfs_oid2ino(entry->oid), entry->mode, entry->uid) ? 0 : ESTALE;
}

static int
names_check(dfs_t *dfs, dfs_obj_t **p1, const char *name1, dfs_obj_t **p2, const char *name2)
{
	int rc = dfs_parent_check(dfs, p1);

	if (rc == 0)
		rc = dfs_parent_check(dfs, p2);
	if (rc == 0)
		rc = dfs_name_check(name1);
	if (rc == 0)
		rc = dfs_name_check(name2);
	return rc == 0 ? dfs_write_check(dfs) : rc;
}

/**
 * A rename writes the record of the directory @moved, which is now at @name. If that was the first write to the directory's object,
 * the engines count it as a modification. This step then declares the stored mtime valid again. If it fails, the mtime is that of
 * the rename.
 */
static void
dir_keep_mtime(dfs_obj_t *parent, const char *name, daos_obj_id_t moved)
{
	struct dfs_entry entry = {.epoch = parent->tx_at};
	daos_epoch_t     newest = 0;
	daos_handle_t    oh;

	if (daos_obj_id_is_nil(moved) || dfs_holder_open(parent->dfs->coh, moved, DAOS_OO_RO, &oh) != 0)
		return;
	/* The object's engine may not have applied the committed write yet. It then reports no modification at all. */
	if (dfs_dir_newest(parent->dfs, oh, &newest) == 0 && (newest == 0 || newest == entry.epoch))
		(void)!dfs_entry_change(parent->oh, name, DFS_FIELD(EPOCH), &entry);
	(void)daos_obj_close(oh, NULL);
}

struct names_job {
	dfs_t *dfs;
	int (*fn)(daos_handle_t th, void *arg);
	void                *arg;
	const daos_obj_id_t *moved_dirs;
	uint64_t             expired_term; /* of the path lease */
};

static int
names_tx(daos_handle_t th, void *arg)
{
	const struct names_job *job = arg;
	int                     rc = job->fn(th, job->arg);

	if (rc != 0 || (daos_obj_id_is_nil(job->moved_dirs[0]) && daos_obj_id_is_nil(job->moved_dirs[1])))
		return rc;
	return dfs_path_lease_pass(job->dfs, th, job->expired_term);
}

static int
names_try(dfs_obj_t *dir1, const char *name1, dfs_obj_t *dir2, const char *name2, struct names_job *job)
{
	int rc = wb_bypass_begin(dir1->dfs, dir1->oid, name1, DFS_USE_NAME);
	int second = wb_bypass_begin(dir2->dfs, dir2->oid, name2, DFS_USE_NAME);

	if (rc == 0)
		rc = second != 0 ? second : dfs_tx_run_in(dir1, dir2, names_tx, job);
	if (rc == 0) {
		dir_keep_mtime(dir1, name1, job->moved_dirs[0]);
		dir_keep_mtime(dir2, name2, job->moved_dirs[1]);
	}
	wb_bypass_end(dir2->dfs, dir2->oid, DFS_USE_NAME, rc);
	wb_bypass_end(dir1->dfs, dir1->oid, DFS_USE_NAME, rc);
	return rc;
}

/** A transaction on two names. @param moved_dirs  @fn sets them to the directories that it has moved to each name, or to nil */
static int
names_run(dfs_obj_t *dir1, const char *name1, dfs_obj_t *dir2, const char *name2, int (*fn)(daos_handle_t th, void *arg), void *arg,
	  const daos_obj_id_t moved_dirs[2])
{
	struct names_job job = {.dfs = dir1->dfs, .fn = fn, .arg = arg, .moved_dirs = moved_dirs};

	for (unsigned tries = 0; tries < REVOKE_TRY_NR; tries++) {
		int rc = names_try(dir1, name1, dir2, name2, &job);

		if (rc != EINPROGRESS)
			return rc;
		rc = dfs_path_lease_revoke(job.dfs, &job.expired_term);
		if (rc != 0)
			return rc;
	}
	return EBUSY;
}

static daos_obj_id_t
oid_if_dir(const struct dfs_entry *entry)
{
	return S_ISDIR(entry->mode) ? entry->oid : DAOS_OBJ_NIL;
}

/** Transaction @th gives @image the name @new_name. Clients that have it open can follow it there. */
static int
entry_relocate(daos_handle_t th, struct dfs_entry_image *image, const dfs_obj_t *parent, dfs_obj_t *new_parent,
	       const char *new_name)
{
	struct dfs_entry *entry = dfs_image_entry(image);
	struct dfs_place  place = dfs_place_of(new_parent->oid, new_name);
	int               rc = dfs_name_moved(parent->dfs, th, entry);

	dfs_image_drop_arrival(image); /* if the directory returned, lifecycle rules would count from its first stay */
	return rc != 0 ? rc : dfs_place_moved(parent->dfs, th, entry, &place);
}

static int
loop_check(daos_handle_t th, const struct dfs_entry *moved, const dfs_obj_t *parent, dfs_obj_t *new_parent)
{
	return S_ISDIR(moved->mode) ? dfs_dir_move_check(th, moved->oid, parent, new_parent) : 0;
}

/** May the one replace the other? */
static int
replace_check(struct move *m, daos_handle_t th)
{
	mode_t src = dfs_image_entry(m->src)->mode;
	mode_t dst = dfs_image_entry(m->dst)->mode;

	if (S_ISDIR(dst) && !S_ISDIR(src))
		return EISDIR;
	if (!S_ISDIR(dst) && S_ISDIR(src))
		return ENOTDIR;
	return S_ISDIR(dst) ? dfs_dir_retire(m->dfs, th, dfs_image_entry(m->dst)->oid) : 0;
}

/** What the new name is by now, and whether it may become the file's. */
static int
target_load(struct move *m, daos_handle_t th)
{
	int rc;

	dfs_image_free(m->dst);
	m->dst = NULL;
	rc = dfs_image_load(m->new_parent->oh, th, m->new_name, &m->dst);
	if (rc == ENOENT)
		return 0;
	if (rc == 0 && m->no_replace)
		rc = EEXIST;
	if (rc == 0)
		rc = permit_check(&m->permits[1], m->dst);
	return rc != 0 || dfs_same_oid(dfs_image_entry(m->src)->oid, dfs_image_entry(m->dst)->oid) ? rc : replace_check(m, th);
}

/** Both names, in transaction @th. */
static int
names_change(struct move *m, daos_handle_t th)
{
	struct dfs_entry *src = dfs_image_entry(m->src), *dst = m->dst == NULL ? NULL : dfs_image_entry(m->dst);
	int               rc;

	if (dst != NULL && dfs_same_oid(src->oid, dst->oid)) /* two hard links of one file both stay, says POSIX */
		return src->is_pointer ? 0 : dfs_entry_remove(m->parent->oh, th, m->name);
	rc = dst != NULL || dfs_same_oid(m->parent->oid, m->new_parent->oid) ? 0 : dfs_dir_require(m->new_parent, th, m->new_name);
	if (rc == 0)
		rc = entry_relocate(th, m->src, m->parent, m->new_parent, m->new_name);
	if (rc == 0 && dst != NULL)
		rc = dfs_name_dropped_at(m->dfs, th, m->new_parent->oh, m->new_name, dst, &m->gone);
	if (rc == 0)
		rc = dst == NULL ? dfs_image_insert(m->new_parent->oh, th, m->new_name, m->src)
				 : dfs_image_replace(m->new_parent->oh, th, m->new_name, m->src, m->dst);
	m->has_moved = true;
	m->moved_dirs[1] = oid_if_dir(src);
	if (rc == 0 && m->whiteout != NULL)
		return dfs_entry_replace(m->parent->oh, th, m->name, m->whiteout, m->src);
	return rc != 0 ? rc : dfs_entry_remove(m->parent->oh, th, m->name);
}

static int
move_tx(daos_handle_t th, void *arg)
{
	struct move *m = arg;
	int          rc;

	dfs_image_free(m->src);
	m->src = NULL;
	m->gone = (struct dfs_gone){0};
	m->has_moved = false;
	m->moved_dirs[1] = DAOS_OBJ_NIL;
	rc = dfs_image_load(m->parent->oh, th, m->name, &m->src);
	if (rc != 0)
		return rc;
	if (dfs_same_oid(m->parent->oid, m->new_parent->oid) && strcmp(m->name, m->new_name) == 0)
		return m->no_replace ? EEXIST : 0;
	rc = permit_check(&m->permits[0], m->src);
	if (rc == 0)
		rc = loop_check(th, dfs_image_entry(m->src), m->parent, m->new_parent);
	if (rc == 0)
		rc = target_load(m, th);
	if (rc != 0)
		return rc;
	if (D_PLANTED(D_PLANTED_RENAME)) {
		rc = dfs_entry_remove(m->parent->oh, DAOS_TX_NONE, m->name);
		return rc != 0 || m->dst != NULL ? rc : dfs_image_insert(m->new_parent->oh, DAOS_TX_NONE, m->new_name, m->src);
	}
	return names_change(m, th);
}

/** The transaction, with its accounting for quotas. */
static int
move_run(struct move *m, daos_obj_id_t *ret_oid, struct dfs_gone *ret_gone)
{
	struct dfs_delta reservation = {0};
	int              rc = wb_move_prepare(m->dfs, m->parent->oid, m->name, m->new_parent->oid);

	if (rc == 0)
		rc = dfs_reserve_move(m->parent, m->name, m->new_parent, m->new_name, false, &reservation);
	if (rc == 0)
		rc = names_run(m->parent, m->name, m->new_parent, m->new_name, move_tx, m, m->moved_dirs);
	if (rc == 0) {
		*ret_oid = dfs_image_entry(m->src)->oid;
		*ret_gone = m->gone;
		dfs_charge_moved(m->new_parent, m->new_name, *ret_oid, &reservation);
	}
	dfs_delta_cancel(m->dfs, &reservation);
	dfs_image_free(m->src);
	dfs_image_free(m->dst);
	return rc;
}

/** Leaves a whiteout under the old name. That is the character device 0:0, by which overlayfs hides a name of a lower layer. */
static int
move_with_whiteout(struct move *m, daos_obj_id_t *ret_oid, struct dfs_gone *ret_gone)
{
	struct timespec  now = dfs_now();
	struct dfs_entry entry = {
		.mode = S_IFCHR, .mtime = now, .ctime = dfs_ctime_at(m->dfs, now), .uid = geteuid(), .gid = getegid()};
	struct dfs_delta reservation = {0};
	dfs_obj_t       *obj;
	int              rc = dfs_oid_new(m->dfs, m->parent, entry.mode, 0, &entry.oid);

	m->whiteout = &entry;
	if (rc == 0)
		rc = dfs_reserve_new(m->parent, &entry, &reservation)
			     ?: dfs_intend_name(m->parent, m->name, entry.oid, &reservation);
	if (rc == 0)
		rc = dfs_super_raise(m->dfs);
	if (rc == 0)
		rc = move_run(m, ret_oid, ret_gone);
	if (rc == 0 && m->has_moved && dfs_obj_from_entry(m->dfs, m->parent->oid, m->name, O_RDWR, &entry, &obj) == 0) {
		dfs_charge_new(obj, m->parent, &entry, &reservation);
		(void)dfs_release(obj);
	}
	dfs_delta_cancel(m->dfs, &reservation);
	m->whiteout = NULL;
	return rc;
}

int
dfs_rename(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent, const char *new_name, unsigned int flags,
	   daos_obj_id_t *ret_oid, struct dfs_gone *ret_gone)
{
	return dfs_rename_permitted(dfs, parent, name, new_parent, new_name, flags, any_entries, ret_oid, ret_gone);
}

int
dfs_rename_permitted(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent, const char *new_name,
		     unsigned int flags, const struct dfs_permit permits[2], daos_obj_id_t *ret_oid, struct dfs_gone *ret_gone)
{
	struct move     m = {.dfs = dfs, .name = name, .new_name = new_name, .permits = permits};
	int             rc;

	if (flags & ~(unsigned int)(RENAME_NOREPLACE | RENAME_WHITEOUT))
		return EINVAL;
	rc = names_check(dfs, &parent, name, &new_parent, new_name);
	if (rc != 0)
		return rc;
	if (flags == 0 && dfs_same_oid(parent->oid, new_parent->oid) &&
	    wb_rename(parent, name, new_name, permits, ret_oid, ret_gone) == 0)
		return 0;
	m.parent     = parent;
	m.new_parent = new_parent;
	m.no_replace = flags & RENAME_NOREPLACE;
	return flags & RENAME_WHITEOUT ? move_with_whiteout(&m, ret_oid, ret_gone) : move_run(&m, ret_oid, ret_gone);
}

int
dfs_move(dfs_t *dfs, dfs_obj_t *parent, const char *name, dfs_obj_t *new_parent,
	 const char *new_name, daos_obj_id_t *oid)
{
	struct dfs_gone gone;
	daos_obj_id_t   moved;
	int             rc;

	rc = dfs_rename(dfs, parent, name, new_parent, new_name, 0, &moved, &gone);
	if (rc == 0)
		rc = dfs_gone_destroy(dfs, &gone);
	if (rc == 0 && oid != NULL)
		*oid = gone.oid;
	return rc;
}

/* ---- exchange ---- */

struct exchange {
	dfs_obj_t    *parents[2];
	const char   *names[2];
	const struct dfs_permit *permits;
	daos_obj_id_t            found[2]; /* that had them */
	daos_obj_id_t oids[2]; /* that have them afterwards; 0: as before */
	daos_obj_id_t moved_dirs[2]; /* for names_run() */
};

static int
exchange_tx(daos_handle_t th, void *arg)
{
	struct exchange        *x = arg;
	struct dfs_entry_image *a = NULL, *b = NULL;
	int                     rc = dfs_image_load(x->parents[0]->oh, th, x->names[0], &a);

	if (rc == 0)
		rc = dfs_image_load(x->parents[1]->oh, th, x->names[1], &b);
	if (rc == 0) {
		x->found[0] = dfs_image_entry(a)->oid;
		x->found[1] = dfs_image_entry(b)->oid;
		rc = permit_check(&x->permits[0], a);
	}
	if (rc == 0)
		rc = permit_check(&x->permits[1], b);
	if (rc == 0)
		rc = loop_check(th, dfs_image_entry(a), x->parents[0], x->parents[1]);
	if (rc == 0)
		rc = loop_check(th, dfs_image_entry(b), x->parents[1], x->parents[0]);
	if (rc == 0 && !dfs_same_oid(dfs_image_entry(a)->oid, dfs_image_entry(b)->oid)) {
		x->oids[0] = dfs_image_entry(b)->oid;
		x->oids[1] = dfs_image_entry(a)->oid;
		x->moved_dirs[0] = oid_if_dir(dfs_image_entry(b));
		x->moved_dirs[1] = oid_if_dir(dfs_image_entry(a));
		rc = entry_relocate(th, a, x->parents[0], x->parents[1], x->names[1]);
		if (rc == 0)
			rc = entry_relocate(th, b, x->parents[1], x->parents[0], x->names[0]);
		if (rc == 0)
			rc = dfs_image_replace(x->parents[0]->oh, th, x->names[0], b, a);
		if (rc == 0)
			rc = dfs_image_replace(x->parents[1]->oh, th, x->names[1], a, b);
	}
	dfs_image_free(a);
	dfs_image_free(b);
	return rc;
}

static int
exchange_run(dfs_t *dfs, struct exchange *x)
{
	struct dfs_delta reservation = {0};
	int              rc = names_check(dfs, &x->parents[0], x->names[0], &x->parents[1], x->names[1]);

	for (unsigned i = 0; rc == 0 && i < 2; i++)
		rc = wb_move_prepare(dfs, x->parents[i]->oid, x->names[i], x->parents[1 - i]->oid);
	if (rc == 0)
		rc = dfs_reserve_move(x->parents[0], x->names[0], x->parents[1], x->names[1], true, &reservation);
	if (rc == 0)
		rc = names_run(x->parents[0], x->names[0], x->parents[1], x->names[1], exchange_tx, x, x->moved_dirs);
	for (unsigned i = 0; rc == 0 && i < 2 && x->oids[i].lo != 0; i++)
		dfs_charge_moved(x->parents[i], x->names[i], x->oids[i], i == 1 ? &reservation : NULL);
	dfs_delta_cancel(dfs, &reservation);
	return rc;
}

int
dfs_exchange(dfs_t *dfs, dfs_obj_t *parent1, const char *name1, dfs_obj_t *parent2, const char *name2)
{
	daos_obj_id_t oids[2];

	return dfs_exchange_permitted(dfs, parent1, name1, parent2, name2, any_entries, oids);
}

int
dfs_exchange_permitted(dfs_t *dfs, dfs_obj_t *parent1, const char *name1, dfs_obj_t *parent2, const char *name2,
		       const struct dfs_permit permits[2], daos_obj_id_t ret_oids[2])
{
	struct exchange x = {.parents = {parent1, parent2}, .names = {name1, name2}, .permits = permits};
	int             rc = exchange_run(dfs, &x);

	memcpy(ret_oids, x.found, sizeof(x.found));
	return rc;
}
