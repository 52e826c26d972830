/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Hard links. A file with one name has its entry under that name. When it gets a second one the entry moves to a table, and all
 * names are pointers to it (dfs_internal.h, invariant 4). So files that were never linked pay nothing.
 *
 * A pointer has no inode, and an entry is changed only on the condition that it has one: a change that meets the move fails, and
 * is made again in the table.
 */
#include "dfs/quota/quota_charge.h"
#include "dfs/dfs_ctime.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/session/dfs_session.h"
#include "dfs/writeback/wb_ops.h"

#define FOLLOW_NR_MAX 100 /* renames that one call follows */
#define SIZE_HELD     0x400 /* of a file: a mount of release 3 has stored that it has the file open */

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
	if (dfs_file_has_flag(&entry, DFS_SIZE_UNLINKED))
		return ENOENT;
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

struct entry_call {
	dfs_obj_t     *obj;
	enum dfs_use   use;
	dfs_entry_fn_t fn;
	void          *arg;
};

static int
call_by_name(const struct entry_call *call, const struct dfs_place *place)
{
	dfs_t        *dfs = call->obj->dfs;
	daos_handle_t oh;
	int           rc = daos_der2errno(dfs_holder_open(dfs->coh, place->dir, dfs->writable ? DAOS_OO_RW : DAOS_OO_RO, &oh));

	if (rc != 0)
		return rc;
	rc = wb_bypass_begin(dfs, place->dir, place->name, call->use);
	if (rc == 0)
		rc = call->fn(call->obj, oh, place->name, call->arg);
	wb_bypass_end(dfs, place->dir, call->use, rc);
	daos_obj_close(oh, NULL);
	return rc;
}

static int
call_in_table(const struct entry_call *call)
{
	struct dfs_row row;
	int            rc = S_ISDIR(call->obj->mode) ? ENOENT : row_open(call->obj->dfs, call->obj->oid, &row);

	if (rc != 0)
		return rc;
	rc = call->fn(call->obj, row.oh, row.key, call->arg);
	dfs_row_close(&row);
	if (rc == 0)
		call->obj->in_table = true;
	return rc;
}

static int
call_in_orphans(const struct entry_call *call, enum dfs_orphan_kind kind)
{
	struct dfs_row row;
	int            rc = dfs_orphan_row_open(call->obj->dfs, kind, dfs_oid2ino(call->obj->oid), &row);

	if (rc != 0)
		return rc;
	rc = call->fn(call->obj, row.oh, row.key, call->arg);
	dfs_row_close(&row);
	if (rc == 0 && kind == DFS_ORPHAN_REMOVED)
		call->obj->orphan = kind;
	return rc;
}

/**
 * Tries the places that renames have noted. The object can be renamed again between two requests, even back to a place that was
 * tried. So it counts as gone only if the note is missing, or has led nowhere twice in a row.
 */
static int
call_after_renames(const struct entry_call *call, const struct dfs_place *opened_at)
{
	struct dfs_place tried = {0}, place;
	uint32_t         miss_nr = 0;

	for (uint32_t nr = 0; nr < FOLLOW_NR_MAX && miss_nr < 2; nr++) {
		int rc = dfs_place_noted(call->obj, DAOS_TX_NONE, &place);

		if (rc != 0)
			return rc;
		rc = call_by_name(call, &place);
		if (rc != ENOENT) {
			call->obj->displaced = memcmp(&place, opened_at, sizeof(place)) != 0;
			return rc;
		}
		miss_nr = memcmp(&place, &tried, sizeof(place)) == 0 ? miss_nr + 1 : 0;
		tried = place;
	}
	return call_in_table(call); /* it may have got a second name meanwhile */
}

int
dfs_with_entry(dfs_t *dfs, dfs_obj_t *obj, enum dfs_use use, dfs_entry_fn_t fn, void *arg)
{
	const struct entry_call call = {obj, use, fn, arg};
	const struct dfs_place  place = dfs_obj_place(obj);
	enum dfs_orphan_kind    kind = obj->orphan;
	int                     rc = kind == DFS_ORPHAN_NONE ? ENOENT : call_in_orphans(&call, kind);

	if (rc == ENOENT && !obj->in_table)
		rc = call_by_name(&call, &place);
	if (rc == ENOENT)
		rc = call_in_table(&call);
	if (rc == ENOENT && !obj->by_name_only && (S_ISREG(obj->mode) || S_ISDIR(obj->mode)))
		rc = call_after_renames(&call, &place);
	if (rc == ENOENT && S_ISREG(obj->mode) && dfs_session_is_pinned(dfs, dfs_oid2ino(obj->oid)))
		rc = call_in_orphans(&call, DFS_ORPHAN_REMOVED);
	return rc;
}

bool
dfs_obj_had_hard_links(const dfs_obj_t *obj)
{
	return obj->in_table;
}

/* ---- counting names ---- */

/** Such a mount answers no question. It looks for the removed file in the table, and frees it when it closes it. */
static bool
is_held_by_release_3(dfs_t *dfs, const struct dfs_entry *entry)
{
	return dfs_file_has_flag(entry, SIZE_HELD) && !dfs_session_was_admitted(dfs);
}

static int
held_move_to_table(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, const char *name, struct dfs_entry entry)
{
	struct dfs_row row;
	int            rc = row_open(dfs, entry.oid, &row);

	if (rc != 0)
		return rc;
	entry.size |= DFS_SIZE_UNLINKED;
	entry.ctime = dfs_ctime_now(dfs);
	rc = dfs_entry_copy(oh, name, &entry, th, &row);
	dfs_row_close(&row);
	return rc;
}

/** The entry in the table gets @by more names, and goes with its last. @param ret_gone  is needed only if @by is negative */
static int
count_names(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, int by, struct dfs_gone *ret_gone)
{
	struct dfs_entry entry;
	struct dfs_row   row;
	int              rc = row_open(dfs, oid, &row);

	if (rc != 0)
		return rc;
	rc = row_fetch(&row, th, oid, false, &entry);
	if (rc == 0 && by > 0 && entry.link_nr >= DFS_LINK_NR_MAX)
		rc = EMLINK;
	if (rc == 0) {
		entry.link_nr += (uint32_t)by;
		entry.ctime = dfs_ctime_now(dfs);
		if (entry.link_nr == 0 && is_held_by_release_3(dfs, &entry)) {
			entry.size |= DFS_SIZE_UNLINKED;
			rc = dfs_row_change(&row, th, DFS_FIELD(LINK_NR) | DFS_FIELD(SIZE) | DFS_FIELDS_CTIME, &entry);
		} else if (entry.link_nr == 0) {
			rc = dfs_orphan_add(dfs, th, row.oh, row.key, &entry, ret_gone) ?: dfs_entry_remove(row.oh, th, row.key);
		} else {
			rc = dfs_row_change(&row, th, DFS_FIELD(LINK_NR) | DFS_FIELDS_CTIME, &entry);
		}
	}
	dfs_row_close(&row);
	return rc;
}

struct dfs_gone
dfs_gone_of(const struct dfs_entry *entry)
{
	return (struct dfs_gone){.oid = entry->oid,
				 .mode = entry->mode,
				 .found = true,
				 .is_placed = dfs_file_has_flag(entry, DFS_SIZE_PLACED),
				 .kind = S_ISREG(entry->mode) ? DFS_ORPHAN_REMOVED : DFS_ORPHAN_NONE};
}

int
dfs_name_dropped_at(dfs_t *dfs, daos_handle_t th, daos_handle_t oh, const char *name, const struct dfs_entry *entry,
		    struct dfs_gone *ret_gone)
{
	int rc;

	*ret_gone = (struct dfs_gone){.oid = entry->oid};
	if (!entry->is_pointer && is_held_by_release_3(dfs, entry))
		return held_move_to_table(dfs, th, oh, name, *entry);
	if (!entry->is_pointer)
		return dfs_orphan_add(dfs, th, oh, name, entry, ret_gone);
	rc = count_names(dfs, th, entry->oid, -1, ret_gone);
	return rc == ENOENT ? 0 : rc; /* a pointer to nothing can be removed */
}

int
dfs_name_moved(dfs_t *dfs, daos_handle_t th, struct dfs_entry *entry)
{
	if (entry->is_pointer)
		return count_names(dfs, th, entry->oid, 0, NULL);
	entry->ctime = dfs_ctime_now(dfs);
	return 0;
}

/* ---- making a link ---- */

struct linking {
	dfs_obj_t    *obj;
	daos_handle_t old_oh; /**< the directory where it was opened */
	dfs_obj_t    *parent;
	const char   *name;

	struct dfs_delta reservation; /**< for a first name */
};

/** A file that has never had a name becomes an ordinary one. */
static int
move_from_orphans(struct linking *l, daos_handle_t th)
{
	dfs_t                  *dfs = l->obj->dfs;
	struct dfs_entry_image *image;
	struct dfs_row          row;
	int                     rc = dfs_orphan_row_open(dfs, DFS_ORPHAN_UNNAMED, dfs_oid2ino(l->obj->oid), &row);

	if (rc != 0)
		return rc;
	rc = dfs_image_load(row.oh, th, row.key, &image);
	dfs_row_close(&row);
	if (rc != 0)
		return rc;
	dfs_image_entry(image)->size &= ~(daos_size_t)DFS_SIZE_UNLINKED;
	dfs_image_entry(image)->ctime = dfs_ctime_now(dfs);
	dfs_delta_cancel(dfs, &l->reservation); /* of an earlier try */
	rc = dfs_reserve_change(dfs, dfs_image_entry(image), l->parent, &l->reservation);
	if (rc == 0)
		rc = dfs_intend_name(l->parent, l->name, l->obj->oid, &l->reservation);
	if (rc == 0)
		rc = dfs_image_insert(l->parent->oh, th, l->name, image);
	dfs_image_free(image);
	return rc != 0 ? rc : dfs_unnamed_take(dfs, th, l->obj->oid, false);
}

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
		entry->ctime = dfs_ctime_now(l->obj->dfs);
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
	struct linking  *l = arg;
	struct dfs_entry entry;
	int              rc = dfs_entry_fetch_tx(l->parent->oh, th, l->name, false, &entry);

	if (rc != ENOENT)
		return rc == 0 ? EEXIST : rc;
	rc = dfs_dir_require(l->parent, th, l->name);
	if (rc != 0)
		return rc;
	if (l->obj->orphan == DFS_ORPHAN_UNNAMED)
		return move_from_orphans(l, th);
	rc = l->obj->in_table ? ENOENT : move_to_table(l, th);
	if (rc == ENOENT)
		rc = count_names(l->obj->dfs, th, l->obj->oid, 1, NULL);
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

static int
first_link_run(struct linking *l)
{
	dfs_t *dfs = l->obj->dfs;
	int    rc = wb_bypass_begin(dfs, l->parent->oid, l->name, DFS_USE_NAME);

	if (rc == 0)
		rc = dfs_tx_run_in(l->parent, l->parent, link_tx, l);
	wb_bypass_end(dfs, l->parent->oid, DFS_USE_NAME, rc);
	if (rc == 0) {
		dfs_obj_rename(l->obj, l->parent, l->name);
		dfs_charge_moved(l->parent, l->name, l->obj->oid, &l->reservation);
	}
	dfs_delta_cancel(dfs, &l->reservation);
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
	if (rc == 0 && obj->orphan == DFS_ORPHAN_UNNAMED)
		return first_link_run(&l);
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
