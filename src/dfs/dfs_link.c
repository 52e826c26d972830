/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Hard links. A file with one name has its entry under that name. When it gets a second one the entry moves to a table, and all
 * names are pointers to it (dfs_internal.h, invariant 4). So files that were never linked pay nothing.
 *
 * A pointer has no inode, and an entry is changed only on the condition that it has one: a change that meets the move fails, and
 * is made again in the table.
 */
#include "dfs/quota/quota_charge.h"
#include "dfs/dfs_record.h"
#include "dfs/writeback/wb_ops.h"

static int
row_open(dfs_t *dfs, daos_obj_id_t oid, struct dfs_row *ret_row)
{
	return dfs_row_open(dfs, DFS_ROW_ENTRY, dfs_oid2ino(oid), ret_row);
}

static int
row_fetch(const struct dfs_row *row, daos_handle_t th, daos_obj_id_t oid, bool value, struct dfs_entry *ret_entry)
{
	struct dfs_entry entry;
	int              rc = dfs_entry_fetch_tx(row->oh, th, row->key, value, &entry);

	if (rc != 0)
		return rc;
	if (entry.link_nr == 0 || S_ISDIR(entry.mode) || !dfs_same_oid(entry.oid, oid)) {
		D_ERROR("entry \"%s\" of a file with hard links is damaged: restore the file from a snapshot or backup\n",
			row->key);
		free(entry.value);
		return EIO;
	}
	*ret_entry = entry;
	return 0;
}

/* ---- finding entries ---- */

int
dfs_entry_follow(dfs_t *dfs, bool value, struct dfs_entry *entry)
{
	struct dfs_row row;
	int            rc;

	if (!entry->is_pointer)
		return 0;
	rc = row_open(dfs, entry->oid, &row);
	if (rc != 0)
		return rc;
	rc = row_fetch(&row, DAOS_TX_NONE, entry->oid, value, entry);
	dfs_row_close(&row);
	return rc;
}

int
dfs_entry_find(dfs_t *dfs, daos_handle_t parent_oh, const char *name, bool value, struct dfs_entry *ret_entry)
{
	daos_obj_id_t missed = {0};

	for (;;) { /* a rename may replace the file between the two requests: the name is there all the time */
		int rc = dfs_entry_fetch(parent_oh, name, value, ret_entry);

		if (rc != 0 || !ret_entry->is_pointer)
			return rc;
		if (dfs_same_oid(ret_entry->oid, missed)) {
			D_ERROR("hard link \"%s\" is damaged: its file has no entry; `daos fs fix-entry --type` removes it\n",
				name);
			return EIO;
		}
		missed = ret_entry->oid;
		rc = dfs_entry_follow(dfs, value, ret_entry);
		if (rc != ENOENT)
			return rc;
	}
}

int
dfs_name_find(dfs_obj_t *dir, const char *name, bool value, struct dfs_entry *ret_entry)
{
	int rc;

	if (dir->dfs->wb == NULL)
		return dfs_entry_find(dir->dfs, dir->oh, name, value, ret_entry);
	rc = wb_entry_fetch(dir, name, value, ret_entry);
	return rc == 0 && ret_entry->is_pointer ? dfs_entry_find(dir->dfs, dir->oh, name, value, ret_entry) : rc;
}

int
dfs_with_entry(dfs_t *dfs, dfs_obj_t *obj, enum dfs_use use, dfs_entry_fn_t fn, void *arg)
{
	struct dfs_row row;
	daos_handle_t  oh;
	int            rc;

	if (!obj->in_table) {
		rc = dfs_parent_open(dfs, obj, dfs->writable, &oh);
		if (rc != 0)
			return rc;
		rc = wb_bypass_begin(dfs, obj->parent_oid, obj->name, use);
		if (rc == 0)
			rc = fn(obj, oh, obj->name, arg);
		wb_bypass_end(dfs, obj->parent_oid, use, rc);
		daos_obj_close(oh, NULL);
		if (rc != ENOENT || S_ISDIR(obj->mode))
			return rc;
	}
	rc = row_open(dfs, obj->oid, &row);
	if (rc != 0)
		return rc;
	rc = fn(obj, row.oh, row.key, arg);
	dfs_row_close(&row);
	if (rc == 0)
		obj->in_table = true;
	return rc;
}

bool
dfs_obj_had_hard_links(const dfs_obj_t *obj)
{
	return obj->in_table;
}

/* ---- counting names ---- */

/** The entry in the table gets @by more names, and goes with its last. */
static int
count_names(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, int by, struct dfs_entry *ret_entry)
{
	struct dfs_row row;
	int            rc = row_open(dfs, oid, &row);

	if (rc != 0)
		return rc;
	rc = row_fetch(&row, th, oid, false, ret_entry);
	if (rc == 0 && by > 0 && ret_entry->link_nr >= DFS_LINK_NR_MAX)
		rc = EMLINK;
	if (rc == 0) {
		ret_entry->link_nr += (uint32_t)by;
		ret_entry->ctime = dfs_now();
		if (ret_entry->link_nr == 0)
			rc = dfs_entry_remove(row.oh, th, row.key);
		else
			rc = dfs_row_change(&row, th, DFS_FIELD(LINK_NR) | DFS_FIELDS_CTIME, ret_entry);
	}
	dfs_row_close(&row);
	return rc;
}

int
dfs_name_dropped(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *entry, struct dfs_gone *ret_gone)
{
	struct dfs_entry left = {.mode = entry->mode};
	int              rc = entry->is_pointer ? count_names(dfs, th, entry->oid, -1, &left) : 0;

	*ret_gone = (struct dfs_gone){.oid = entry->oid, .mode = left.mode, .found = rc == 0 && left.link_nr == 0};
	return rc == ENOENT ? 0 : rc; /* a pointer to nothing can be removed */
}

int
dfs_name_moved(dfs_t *dfs, daos_handle_t th, struct dfs_entry *entry)
{
	struct dfs_entry changed;

	if (entry->is_pointer)
		return count_names(dfs, th, entry->oid, 0, &changed);
	entry->ctime = dfs_now();
	return 0;
}

/* ---- making a link ---- */

struct linking {
	dfs_obj_t    *obj;
	daos_handle_t old_oh; /**< the directory where it was opened */
	dfs_obj_t    *parent;
	const char   *name;
};

/** For the second name. ENOENT: the entry is not under the first */
static int
move_to_table(const struct linking *l, daos_handle_t th)
{
	struct dfs_entry_image *image;
	struct dfs_entry       *entry;
	struct dfs_row          row;
	int                     rc = dfs_image_load(l->old_oh, th, l->obj->name, &image);

	if (rc != 0)
		return rc;
	entry = dfs_image_entry(image);
	rc = entry->is_pointer || !dfs_same_oid(entry->oid, l->obj->oid) ? ENOENT : row_open(l->obj->dfs, entry->oid, &row);
	if (rc == 0) {
		entry->link_nr = 2;
		entry->ctime = dfs_now();
		rc = dfs_image_insert(row.oh, th, row.key, image);
		dfs_row_close(&row);
	}
	if (rc == 0)
		rc = dfs_pointer_write(l->old_oh, th, l->obj->name, entry->oid, image);
	dfs_image_free(image);
	return rc;
}

static int
link_tx(daos_handle_t th, void *arg)
{
	const struct linking *l = arg;
	struct dfs_entry      entry;
	int                   rc = dfs_entry_fetch_tx(l->parent->oh, th, l->name, false, &entry);

	if (rc != ENOENT)
		return rc == 0 ? EEXIST : rc;
	rc = dfs_dir_require(l->parent, th, l->name);
	if (rc != 0)
		return rc;
	rc = l->obj->in_table ? ENOENT : move_to_table(l, th);
	if (rc == ENOENT)
		rc = count_names(l->obj->dfs, th, l->obj->oid, 1, &entry);
	return rc != 0 ? rc : dfs_pointer_write(l->parent->oh, th, l->name, l->obj->oid, NULL);
}

/** The first name changes as well. */
static int
link_run(struct linking *l)
{
	dfs_obj_t *obj = l->obj;
	int        rc = wb_bypass_begin(obj->dfs, obj->parent_oid, obj->name, DFS_USE_NAME);
	int        second = wb_bypass_begin(obj->dfs, l->parent->oid, l->name, DFS_USE_NAME);

	if (rc == 0)
		rc = second != 0 ? second : dfs_tx_run_in(l->parent, l->parent, link_tx, l);
	wb_bypass_end(obj->dfs, l->parent->oid, DFS_USE_NAME, rc);
	wb_bypass_end(obj->dfs, obj->parent_oid, DFS_USE_NAME, rc);
	return rc;
}

int
dfs_hard_link(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_t *parent, const char *name)
{
	struct linking l = {.obj = obj, .parent = parent, .name = name};
	int            rc = obj == NULL || obj->dfs != dfs ? EINVAL : dfs_parent_check(dfs, &l.parent);

	if (rc == 0)
		rc = dfs_name_check(name);
	if (rc == 0)
		rc = S_ISDIR(obj->mode) ? EISDIR : dfs_write_check(dfs);
	if (rc == 0)
		rc = dfs_charge_link_check(obj, l.parent);
	if (rc == 0)
		rc = dfs_super_raise(dfs);
	if (rc == 0)
		rc = dfs_parent_open(dfs, obj, true, &l.old_oh);
	if (rc != 0)
		return rc;
	rc = link_run(&l);
	daos_obj_close(l.old_oh, NULL);
	if (rc == 0)
		obj->in_table = true;
	return rc;
}
