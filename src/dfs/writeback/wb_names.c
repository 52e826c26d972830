/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Looks up, creates, removes and renames names in the cache, and prepares the cache for calls that bypass it. */
#include "dfs/writeback/wb_cache.h"

#include "dfs/dfs_ctime.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "platform/platform.h"

#define WEIGHT_BYTES 256u /* this many bytes of a symbolic link's text weigh as much as one change */

/* ---- lookups ---- */

static int
entry_copy(const struct wb_name *name, bool value, struct dfs_entry *ret_entry)
{
	if (name == NULL || name->state == WB_NAME_MISSING)
		return ENOENT;
	*ret_entry = name->entry;
	ret_entry->value = value && name->entry.value != NULL ? strdup(name->entry.value) : NULL;
	return value && name->entry.value != NULL && ret_entry->value == NULL ? ENOMEM : 0;
}

static bool
name_is_cached(const struct wb_dir *dir, const struct wb_name *name)
{
	return name == NULL ? dir->complete : name->state != WB_NAME_UNKNOWN;
}

/** Returns when the name @text in directory @oid is clean. */
static MAY_YIELD int
name_flush(struct wb_cache *wb, daos_obj_id_t oid, const char *text)
{
	struct wb_name *name;
	int             rc = 0;

	while (rc == 0 && (name = wb_name_find(wb_dir_find(wb, oid), text)) != NULL && !d_list_empty(&name->link)) {
		struct wb_dir *dir = name->dir;

		dir->refs++;
		rc = wb_dir_flush(wb, dir);
		wb_dir_put(dir);
	}
	return rc;
}

/** Fetches an entry from the engines, and caches it unless another call may have changed it meanwhile (invariant 6). */
static MAY_YIELD int
name_load(struct wb_cache *wb, daos_handle_t oh, struct wb_dir *dir, const char *text, struct dfs_entry *ret_entry)
{
	const struct wb_slot *slot = wb_slot(wb, dir->oid);
	uint32_t              version = slot->version;
	struct wb_name       *name;
	int                   rc;

	dir->refs++;
	wb_unlock(wb);
	rc = dfs_entry_fetch(oh, text, true, ret_entry);
	wb_lock(wb);
	name = (rc == 0 || rc == ENOENT) && slot->version == version && slot->bypass_nr == 0 && wb_dir_is_valid(dir)
		       ? wb_name_get(wb, dir, text)
		       : NULL;
	if (name != NULL && name->state == WB_NAME_UNKNOWN) {
		char *value = rc == 0 && ret_entry->value != NULL ? strdup(ret_entry->value) : NULL;

		if (rc != 0) {
			wb_name_set(name, WB_NAME_MISSING);
		} else if (value != NULL || ret_entry->value == NULL) {
			wb_name_set(name, WB_NAME_PRESENT);
			name->entry = *ret_entry;
			name->entry.value = value;
		}
	}
	wb_dir_put(dir);
	return rc;
}

MAY_YIELD int
wb_entry_fetch(dfs_obj_t *parent, const char *text, bool value, struct dfs_entry *ret_entry)
{
	struct wb_cache *wb = parent->dfs->wb;
	struct wb_name  *name;
	struct wb_dir   *dir;
	int              rc;

	if (wb == NULL)
		return dfs_entry_fetch(parent->oh, text, value, ret_entry);
	wb_lock(wb);
	dir = wb_dir_find(wb, parent->oid);
	name = wb_name_find(dir, text);
	if (!wb_dir_is_valid(dir)) {
		rc = name_flush(wb, parent->oid, text);
		wb_unlock(wb);
		return rc != 0 ? rc : dfs_entry_fetch(parent->oh, text, value, ret_entry);
	}
	rc = name_is_cached(dir, name) ? entry_copy(name, value, ret_entry) : name_load(wb, parent->oh, dir, text, ret_entry);
	wb_unlock(wb);
	if (rc == 0 && !value) {
		free(ret_entry->value);
		ret_entry->value = NULL;
	}
	return rc;
}

/** Returns the cached name of @obj, or NULL if the cache cannot confirm that @obj still has that name. */
static struct wb_name *
name_of(struct wb_cache *wb, const dfs_obj_t *obj)
{
	struct wb_dir  *dir = wb_dir_find(wb, obj->parent_oid);
	struct wb_name *name = wb_dir_is_valid(dir) ? wb_name_find(dir, obj->name) : NULL;

	if (name == NULL || name->state != WB_NAME_PRESENT || name->entry.is_pointer || !dfs_same_oid(name->entry.oid, obj->oid))
		return NULL;
	return name;
}

MAY_YIELD int
wb_entry_get(dfs_obj_t *obj, struct dfs_entry *ret_entry, bool *ret_plain)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_name  *name;
	int              rc;

	if (wb == NULL)
		return WB_NOT_CACHED;
	wb_lock(wb);
	name = name_of(wb, obj);
	rc = name == NULL ? WB_NOT_CACHED : entry_copy(name, false, ret_entry);
	*ret_plain = name != NULL && name->plain;
	if (obj->wb_file != NULL && obj->wb_file->unlink == WB_UNLINK_PENDING && !obj->wb_file->named) { /* a temporary file */
		*ret_entry = obj->wb_file->last_entry;
		ret_entry->size |= DFS_SIZE_UNLINKED;
		*ret_plain = true;
		rc = 0;
	}
	wb_unlock(wb);
	return rc;
}

/** Waits until neither a batch nor an mtime update of the entry of @obj is in flight. */
static MAY_YIELD int
entry_await(struct wb_cache *wb, const dfs_obj_t *obj)
{
	const struct wb_name *name = name_of(wb, obj);
	const struct wb_dir  *dir;
	int                   rc = name != NULL && name->in_batch ? name_flush(wb, obj->parent_oid, obj->name) : 0;

	while (rc == 0 && (dir = wb_dir_find(wb, obj->oid)) != NULL && dir->mtime_flushing)
		wb_wait(wb, &wb->changed, NSEC_PER_SEC);
	return rc;
}

MAY_YIELD int
wb_entry_load(dfs_obj_t *obj)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct dfs_entry entry;
	struct wb_dir   *dir;
	daos_handle_t    oh;
	int              rc;

	if (wb == NULL || obj->in_table || dfs_parent_open(obj->dfs, obj, false, &oh) != 0)
		return 0;
	wb_lock(wb);
	rc = entry_await(wb, obj);
	dir = wb_dir_find(wb, obj->parent_oid);
	if (rc == 0 && wb_dir_accepts_changes(wb, dir) && !name_is_cached(dir, wb_name_find(dir, obj->name)) &&
	    name_load(wb, oh, dir, obj->name, &entry) == 0)
		free(entry.value);
	wb_unlock(wb);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

struct listing {
	dfs_typed_cb_t cb;
	void          *arg;
};

static int
name_is_unknown(struct d_hash_node *node, void *arg)
{
	const struct wb_name *name = CONTAINER_OF(node, struct wb_name, node);

	return name->state == WB_NAME_UNKNOWN && !name->listed;
}

static int
name_list(struct d_hash_node *node, void *arg)
{
	const struct wb_name *name = CONTAINER_OF(node, struct wb_name, node);
	const struct listing *to = arg;

	if (!name->listed)
		return 0;
	return to->cb(to->arg, name->text, name->entry.is_pointer ? 0 : name->entry.mode & S_IFMT, dfs_oid2ino(name->entry.oid));
}

MAY_YIELD int
wb_list(dfs_obj_t *parent, dfs_typed_cb_t cb, void *arg)
{
	struct wb_cache *wb = parent->dfs->wb;
	struct wb_dir   *dir;
	int              rc = WB_NOT_CACHED;

	if (wb == NULL)
		return rc;
	wb_lock(wb);
	dir = wb_dir_find(wb, parent->oid);
	if (wb_dir_is_valid(dir) && dir->complete && d_hash_foreach(&dir->names, name_is_unknown, NULL) == 0)
		rc = d_hash_foreach(&dir->names, name_list, &(struct listing){cb, arg});
	wb_unlock(wb);
	return rc;
}

/* ---- changing names ---- */

/**
 * Returns the record of a name that may be changed in the cache, or NULL. With @may_fetch it may drop the lock to fetch the entry.
 */
static MAY_YIELD struct wb_name *
name_to_change(struct wb_cache *wb, dfs_obj_t *parent, const char *text, bool may_fetch)
{
	struct wb_dir   *dir = wb_dir_find(wb, parent->oid);
	struct wb_name  *name;
	struct dfs_entry entry;

	if (may_fetch && wb_dir_accepts_changes(wb, dir) && !name_is_cached(dir, wb_name_find(dir, text))) {
		if (name_load(wb, parent->oh, dir, text, &entry) == 0)
			free(entry.value);
		dir = wb_dir_find(wb, parent->oid);
	}
	name = wb_dir_accepts_changes(wb, dir) ? wb_name_get(wb, dir, text) : NULL;
	return name == NULL || name->state == WB_NAME_UNKNOWN || name->in_batch ? NULL : name;
}

/**
 * Call this before @fields of the entry change. With 0 the whole entry is replaced. That moves the directory's mtime on the
 * engines, so the mtime must be stored again.
 */
static void
name_mark_dirty(struct wb_cache *wb, struct wb_name *name, uint32_t fields, size_t value_bytes)
{
	struct wb_dir *dir = name->dir;

	if (d_list_empty(&name->link)) {
		name->had = name->state == WB_NAME_PRESENT;
		name->had_dir = name->had && S_ISDIR(name->entry.mode);
		name->missed_quotas = !dfs_may_have_quotas(wb->dfs);
		name->had_oid = name->entry.oid;
		name->had_ctime = name->entry.ctime;
		d_list_add_tail(&name->link, &dir->dirty);
		wb->dirty_nr++;
	}
	wb->changed_ns = dir->lease->used_ns;
	dir->weight += 1 + (uint32_t)(value_bytes / WEIGHT_BYTES);
	name->fields = fields;
	if (fields == 0)
		wb_mtime_set_dirty(dir, true);
	wb_dir_queue(wb, dir, dir->weight >= 2 * WB_BATCH_WEIGHT);
}

/** Call this before a name is created, removed or given to another file. Updates the directory's mtime. */
static void
name_touch(struct wb_cache *wb, dfs_obj_t *parent, struct wb_name *name, size_t value_bytes)
{
	struct wb_dir *dir = name->dir;

	name_mark_dirty(wb, name, 0, value_bytes);
	wb_name_set_claim(name, false);
	dir->mtime = wb_now(parent);
	dir->mtime_state = WB_MTIME_DIRTY;
	if (dir->changes == WB_CHANGES_NONE)
		dir->changes = WB_CHANGES_CACHED;
}

/** Calls name_to_change() at the start of an operation. If the name is clean, the earlier changes may become a batch. */
static MAY_YIELD struct wb_name *
name_begin_change(struct wb_cache *wb, dfs_obj_t *parent, const char *text)
{
	struct wb_name *name = name_to_change(wb, parent, text, true);

	if (name != NULL && d_list_empty(&name->link))
		wb_batch_start_if_due(wb, name->dir);
	return name;
}

/** Creates the file or directory record for a new name. False: the name cannot be cached. */
static bool
name_attach_object(struct wb_cache *wb, struct wb_name *name, const struct dfs_entry *entry)
{
	struct wb_dir *dir = name->dir;

	if (!wb_quota_create(wb, name, entry))
		return false;
	if (S_ISREG(entry->mode) && (name->file = wb_file_new(wb, entry->oid, entry->mode)) != NULL) {
		name->file->name = name;
		name->file->mtime = entry->mtime;
		name->file->chunk_size = entry->chunk_size != 0 ? entry->chunk_size : wb->dfs->attr.da_chunk_size;
	}
	if (S_ISDIR(entry->mode) && dir->depth < WB_DEPTH_MAX &&
	    (name->child = wb_dir_new(wb, dir->lease, entry->oid, dir->oid, name->text)) != NULL) {
		name->child->entry = name;
		name->child->depth = dir->depth + 1;
		name->child->mtime = entry->mtime;
		name->child->mtime_state = WB_MTIME_CLEAN;
		name->child->complete = true;
	}
	if (S_ISREG(entry->mode) ? name->file != NULL : !S_ISDIR(entry->mode) || name->child != NULL)
		return true;
	wb_quota_release(wb, name);
	return false;
}

/** To remove a directory, another client must recall its lease. So one look at its record is enough for each lease. */
static bool
dir_is_confirmed(const struct wb_cache *wb, const struct wb_dir *dir)
{
	return dir->depth > 0 || dir->has_record || dfs_is_root(wb->dfs, dir->oid);
}

MAY_YIELD bool
wb_has_dir(dfs_obj_t *obj)
{
	struct wb_cache *wb = obj->dfs->wb;
	bool             has_dir;

	if (wb == NULL)
		return false;
	wb_lock(wb);
	has_dir = wb_dir_find(wb, obj->oid) != NULL;
	wb_unlock(wb);
	return has_dir;
}

MAY_YIELD int
wb_dir_exists(dfs_obj_t *obj)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_dir   *dir;
	int              rc = WB_NOT_CACHED;

	if (wb == NULL)
		return rc;
	wb_lock(wb);
	dir = wb_dir_find(wb, obj->oid);
	if (wb_is_orphan(wb, obj->oid) || (dir != NULL && dir->state == WB_DIR_REMOVED))
		rc = ENOENT;
	else if (wb_dir_is_valid(dir) && dir_is_confirmed(wb, dir))
		rc = 0;
	wb_unlock(wb);
	return rc;
}

/** Before the cache accepts a new name, the directory must be known to exist. May drop the lock. ENOENT */
static MAY_YIELD int
leased_dir_confirm(struct wb_cache *wb, dfs_obj_t *obj)
{
	struct wb_dir *dir = wb_dir_find(wb, obj->oid);
	int            rc;

	if (wb_is_orphan(wb, obj->oid))
		return ENOENT;
	if (!wb_dir_accepts_changes(wb, dir) || dir_is_confirmed(wb, dir))
		return 0;
	dir->refs++;
	wb_unlock(wb);
	rc = dfs_record_establish(obj);
	wb_lock(wb);
	dir->has_record |= rc == 0;
	wb_dir_put(dir);
	return rc;
}

MAY_YIELD int
wb_insert(dfs_obj_t *parent, const char *text, const struct dfs_entry *entry)
{
	struct wb_cache *wb = parent->dfs->wb;
	char            *value = wb == NULL || entry->value == NULL ? NULL : strdup(entry->value);
	struct wb_name  *name;
	int              rc = WB_NOT_CACHED;

	if (wb == NULL || (value == NULL && entry->value != NULL))
		return rc;
	wb_lock(wb);
	rc = dfs_creator_pin(parent->dfs, entry->oid) ?: leased_dir_confirm(wb, parent);
	name = rc != 0 ? NULL : name_begin_change(wb, parent, text);
	if (rc == 0)
		rc = WB_NOT_CACHED;
	if (name != NULL && name->state == WB_NAME_PRESENT) {
		rc = EEXIST;
	} else if (name != NULL && dir_is_confirmed(wb, name->dir) && name_attach_object(wb, name, entry)) {
		name_touch(wb, parent, name, value == NULL ? 0 : entry->size);
		wb_name_set(name, WB_NAME_PRESENT);
		name->entry = *entry;
		name->entry.value = value;
		name->plain = true;
		name->creator = entry->uid;
		wb_name_set_claim(name, true);
		wb_journal_names(wb, name, NULL);
		value = NULL;
		rc = 0;
	}
	wb_unlock(wb);
	free(value);
	return rc;
}

/** Marks @name as missing and its object as unlinked (invariant 5). False: that is not possible, and nothing has changed. */
static bool
name_unlink(struct wb_cache *wb, dfs_obj_t *parent, struct wb_name *name, struct dfs_gone *ret_gone)
{
	struct wb_file *file = name->file != NULL ? name->file : wb_file_find(wb, name->entry.oid);

	if (file == NULL && (file = wb_file_new(wb, name->entry.oid, name->entry.mode)) != NULL) {
		file->data = WB_DATA_UNCACHED;
		file->has_data = S_ISREG(file->mode) || (name->child != NULL && name->child->changes != WB_CHANGES_NONE);
	} else if (file == NULL || !d_list_empty(&file->link)) {
		return false;
	} else {
		file->refs += name->file == NULL; /* otherwise the name's reference is taken over */
	}
	name_touch(wb, parent, name, 0);
	name->dir->weight += name->child != NULL ? 2 : 0; /* so that a batch stays below OBJ_TX_GRP_NR_MAX */
	file->name = NULL;
	file->named |= name->file == NULL;
	file->last_entry = name->entry;
	file->was_plain = name->plain;
	file->unlink = WB_UNLINK_PENDING;
	file->closed = false;
	file->as_dir = name->child;
	d_list_add_tail(&file->link, &name->dir->unlinked);
	if (name->child != NULL) {
		name->child->refs++;
		name->child->entry = NULL;
		name->child->state = WB_DIR_REMOVED;
		wb_mtime_set_dirty(name->child, false);
		if (wb_dir_is_dirty(name->child))
			wb_dir_queue(wb, name->child, true);
	}
	name->file = NULL;
	name->child = NULL;
	*ret_gone = file->gone = dfs_gone_of(&name->entry);
	wb_name_set(name, WB_NAME_MISSING);
	return true;
}

/**
 * True if the cache can remove @name. Hard links are counted on the engines, so it cannot remove such files. It
 * knows only of a created directory that it is empty; the batch verifies that again.
 */
static bool
name_can_unlink(const struct wb_name *name, mode_t type)
{
	const struct wb_dir *child = name->child;

	if (name->state != WB_NAME_PRESENT || name->entry.is_pointer || S_ISDIR(name->entry.mode) != (type == S_IFDIR))
		return false;
	if (name->charge.dir != 0 || dfs_may_have_quotas(name->dir->lease->dfs))
		return false;
	return type != S_IFDIR ||
	       (child != NULL && child->complete && child->present_nr == 0 && daos_obj_id2grp_nr(child->oid) == 1);
}

static bool
name_is_permitted(const struct wb_name *name, const struct dfs_permit *permit)
{
	return name->state == WB_NAME_MISSING ||
	       dfs_permit_covers(permit, dfs_oid2ino(name->entry.oid), name->entry.mode, name->entry.uid);
}

MAY_YIELD int
wb_unlink(dfs_obj_t *parent, const char *text, mode_t type, const struct dfs_permit *permit, struct dfs_gone *ret_gone)
{
	struct wb_cache *wb = parent->dfs->wb;
	struct wb_name  *name;
	int              rc = WB_NOT_CACHED;

	if (wb == NULL)
		return rc;
	wb_lock(wb);
	name = name_begin_change(wb, parent, text);
	if (name != NULL && type == S_IFMT) /* the caller accepts any type */
		type = name->entry.mode & S_IFMT;
	if (name != NULL && name->state == WB_NAME_MISSING)
		rc = ENOENT;
	else if (name != NULL && name_can_unlink(name, type) && name_is_permitted(name, permit) &&
		 name_unlink(wb, parent, name, ret_gone))
		rc = 0;
	if (rc == 0)
		wb_journal_names(wb, name, NULL);
	wb_unlock(wb);
	return rc;
}

static void
name_move(struct wb_cache *wb, dfs_obj_t *parent, struct wb_name *from, struct wb_name *to)
{
	name_touch(wb, parent, from, 0);
	name_touch(wb, parent, to, from->entry.value == NULL ? 0 : from->entry.size);
	wb_name_set(to, WB_NAME_PRESENT);
	to->entry = from->entry;
	to->entry.ctime = dfs_ctime_now(parent->dfs);
	to->plain = true;
	to->file = from->file;
	if (to->file != NULL)
		to->file->name = to;
	from->entry.value = NULL;
	from->file = NULL;
	wb_name_set(from, WB_NAME_MISSING);
}

/** Renames within one directory. Handles only names that were created under the lease, and no directories. */
MAY_YIELD int
wb_rename(dfs_obj_t *parent, const char *text, const char *new_text, const struct dfs_permit permits[2], daos_obj_id_t *ret_oid,
	  struct dfs_gone *ret_gone)
{
	struct wb_cache *wb = parent->dfs->wb;
	struct wb_name  *from, *to;
	int              rc = WB_NOT_CACHED;

	if (wb == NULL)
		return rc;
	wb_lock(wb);
	to = name_to_change(wb, parent, new_text, true);
	from = to == NULL ? NULL : name_to_change(wb, parent, text, false);
	*ret_gone = (struct dfs_gone){0};
	if (from != NULL && from != to && from->plain && name_can_unlink(from, 0) && name_is_permitted(from, &permits[0]) &&
	    name_is_permitted(to, &permits[1]) &&
	    (to->state == WB_NAME_MISSING || (name_can_unlink(to, 0) && name_unlink(wb, parent, to, ret_gone)))) {
		name_move(wb, parent, from, to);
		wb_journal_rename(wb, from, to);
		*ret_oid = to->entry.oid;
		rc = 0;
	}
	wb_unlock(wb);
	return rc;
}

/* ---- attributes ---- */

static bool
name_can_setattr(const struct wb_cache *wb, const struct wb_name *name)
{
	if (name == NULL || name->in_batch || wb_lease_is_ending(name->dir->lease))
		return false;
	return !d_list_empty(&name->link) || wb_dir_accepts_changes(wb, name->dir);
}

/**
 * True if the cache has the whole entry and the directory's mtime, and so can replace the entry. That is preferable, because
 * after an update of single fields the next batches must compare their names.
 */
static bool
name_is_replaceable(const struct wb_name *name)
{
	return name->plain && name->dir->mtime_state != WB_MTIME_UNKNOWN;
}

static uint32_t
fields_of(const struct dfs_entry *entry, enum wb_mtime_mode how)
{
	return DFS_FIELD(MODE) | DFS_FIELD(UID) | DFS_FIELD(GID) | DFS_FIELDS_CTIME | (entry->has_atime ? DFS_FIELDS_ATIME : 0) |
	       (how != WB_SET_NO_MTIME ? DFS_FIELDS_MTIME : 0);
}

/** Sets the mtime of @dir. If the directory has changes, the mtime is stored after its last batch. False: it cannot be cached. */
static bool
dir_time_set(struct wb_cache *wb, struct wb_dir *dir, struct timespec mtime)
{
	if (dir == NULL || dir->changes == WB_CHANGES_BYPASSED)
		return false;
	dir->mtime = mtime;
	if (dir->changes != WB_CHANGES_NONE) {
		dir->mtime_state = WB_MTIME_EXPLICIT_DIRTY;
		wb_dir_queue(wb, dir, false);
	}
	return true;
}

/**
 * Sets the mtime of a name. A stored mtime is valid until the data is newer than the epoch stored with it. False: that epoch is
 * unknown, and nothing has changed.
 */
static bool
name_time_set(struct wb_cache *wb, struct wb_name *name, const struct dfs_entry *entry, enum wb_mtime_mode how)
{
	if (S_ISDIR(name->entry.mode) && !dir_time_set(wb, name->child, entry->mtime))
		return false;
	if (name->file != NULL && name->file->data <= WB_DATA_CLEAN) {
		name->file->mtime = entry->mtime;
	} else if (how == WB_SET_MTIME_AND_EPOCH) {
		name->entry.epoch = entry->epoch;
	} else if (S_ISREG(name->entry.mode)) {
		return false;
	}
	name->entry.mtime = entry->mtime;
	return true;
}

MAY_YIELD int
wb_setattr(dfs_obj_t *obj, const struct dfs_entry *entry, enum wb_mtime_mode how)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_name  *name;
	int              rc = WB_NOT_CACHED;

	wb_lock(wb);
	name = name_of(wb, obj);
	if (name != NULL && d_list_empty(&name->link))
		wb_batch_start_if_due(wb, name->dir);
	if (name_can_setattr(wb, name) && wb_quota_chown(wb, name, entry) &&
	    (how == WB_SET_NO_MTIME || name_time_set(wb, name, entry, how))) {
		if (d_list_empty(&name->link))
			name_mark_dirty(wb, name, name_is_replaceable(name) ? 0 : fields_of(entry, how),
					name->entry.value == NULL ? 0 : name->entry.size);
		else if (name->fields != 0)
			name->fields |= fields_of(entry, how);
		if (S_ISREG(entry->mode) && wb_name_is_stored(name) &&
		    (name->entry.mode != entry->mode || name->entry.uid != entry->uid || name->entry.gid != entry->gid)) {
			obj->perm_dir = name->dir->oid;
			obj->perm_change_nr++;
		}
		name->entry.mode = entry->mode;
		name->entry.uid = entry->uid;
		name->entry.gid = entry->gid;
		name->entry.atime = entry->atime;
		name->entry.has_atime = entry->has_atime;
		name->entry.ctime = entry->ctime;
		wb_journal_names(wb, name, NULL);
		rc = 0;
	}
	wb_unlock(wb);
	return rc;
}

/* ---- calls that bypass the cache ---- */

/**
 * Prepares for a change of a name on the engines. The change may move a file into the directory, so the path to the directory is
 * flushed first. It may also move a created directory to where other clients can reach it, so that directory's lease ends.
 */
static MAY_YIELD int
name_prepare_bypass(struct wb_cache *wb, daos_obj_id_t oid, const char *text)
{
	struct wb_dir  *dir = wb_dir_find(wb, oid);
	struct wb_name *name;
	int             rc;

	if (dir == NULL)
		return wb_is_orphan(wb, oid) ? ENOENT : 0;
	if (dir->state == WB_DIR_REMOVED) /* the engines do not know that yet, and would accept a new name */
		return ENOENT;
	dir->refs++;
	dir->changes = WB_CHANGES_BYPASSED;
	rc = wb_path_flush(wb, dir, true);
	wb_dir_put(dir);
	if (rc == 0)
		rc = name_flush(wb, oid, text);
	name = rc != 0 ? NULL : wb_name_find(wb_dir_find(wb, oid), text);
	return name != NULL && name->child != NULL ? wb_lease_end_wait(wb, name->dir->lease) : rc;
}

/** True if no other client can have the object of @text open, as long as @lease lasts. */
static bool
name_is_private(const struct wb_dir *dir, const char *text, const struct wb_lease *lease)
{
	const struct wb_name *name = wb_name_find(dir, text);

	return dir != NULL && dir->lease == lease && (dir->depth > 0 || (name != NULL && name->file != NULL));
}

/** A client that has the object open follows it to its new place. In a created directory, nothing would recall the lease. */
MAY_YIELD int
wb_move_prepare(dfs_t *dfs, daos_obj_id_t from, const char *text, daos_obj_id_t to)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_dir   *dir;
	int              rc = 0;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	dir = wb_dir_find(wb, to);
	if (dir != NULL && dir->depth > 0 && !name_is_private(wb_dir_find(wb, from), text, dir->lease))
		rc = wb_lease_end_wait(wb, dir->lease);
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
wb_bypass_begin(dfs_t *dfs, daos_obj_id_t oid, const char *text, enum dfs_use use)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_name  *name;
	struct wb_dir   *dir;
	daos_obj_id_t    leaving = DAOS_OBJ_NIL; /* a new file that may get a name outside the lease */
	int              rc;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	wb_slot(wb, oid)->bypass_nr += use != DFS_USE_READ;
	rc = use == DFS_USE_NAME ? name_prepare_bypass(wb, oid, text) : 0;
	if (rc == 0)
		rc = name_flush(wb, oid, text);
	dir = rc != 0 || use == DFS_USE_READ ? NULL : wb_dir_find(wb, oid);
	name = dir == NULL ? NULL : wb_name_get(wb, dir, text);
	if (name != NULL) {
		bool listed = name->listed && use != DFS_USE_NAME;

		wb_name_set(name, WB_NAME_UNKNOWN);
		name->version++;
		name->listed = listed;
		name->plain &= use == DFS_USE_ATTRS;
		if (use == DFS_USE_NAME && name->file != NULL) {
			leaving = name->file->oid;
			wb_name_detach_file(wb, name);
		}
	} else if (dir != NULL) {
		dir->complete = false;
	}
	wb_unlock(wb);
	if (wb->end_ops != NULL && !daos_obj_id_is_nil(leaving)) {
		wb->end_ops->on_object(wb->end_arg, leaving, 0);
		wb->end_ops->flush(wb->end_arg);
	}
	return rc;
}

MAY_YIELD void
wb_bypass_end(dfs_t *dfs, daos_obj_id_t oid, enum dfs_use use, int rc)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_dir   *dir;

	if (wb == NULL || use == DFS_USE_READ)
		return;
	wb_lock(wb);
	wb_slot(wb, oid)->bypass_nr--;
	wb_slot(wb, oid)->version++;
	dir = use == DFS_USE_NAME && rc == 0 ? wb_dir_find(wb, oid) : NULL;
	if (dir != NULL) /* the epoch of this change is now the directory's mtime */
		dir->mtime_state = WB_MTIME_UNKNOWN;
	wb_journal_dir(wb, dir);
	wb_unlock(wb);
}

MAY_YIELD int
wb_flush_dir(dfs_t *dfs, daos_obj_id_t oid)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_dir   *dir;
	int              rc = 0;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	dir = wb_dir_find(wb, oid);
	if (dir != NULL) {
		dir->refs++;
		rc = wb_dir_flush(wb, dir);
		wb_dir_put(dir);
	}
	wb_unlock(wb);
	return rc;
}

/* ---- fsync ---- */

static MAY_YIELD int
path_sync(struct wb_cache *wb, daos_obj_id_t oid, bool all)
{
	struct wb_dir *dir = wb_dir_find(wb, oid);
	int            rc;

	if (dir == NULL)
		return 0;
	dir->refs++;
	rc = wb_path_flush(wb, dir, all);
	if (rc == 0 && all && wb_mtime_is_explicit(dir))
		wb_mtime_flush(wb, dir);
	wb_dir_put(dir);
	return rc;
}

MAY_YIELD int
dfs_obj_sync(dfs_obj_t *obj)
{
	struct wb_cache *wb = obj->dfs->wb;
	bool             is_dir = S_ISDIR(obj->mode);
	daos_obj_id_t    oid = is_dir ? obj->oid : obj->parent_oid;
	int              rc;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	rc = is_dir || D_PLANTED(D_PLANTED_SYNC_LATE) ? 0 : name_flush(wb, oid, obj->name);
	if (rc == 0)
		rc = path_sync(wb, oid, is_dir);
	if (wb_loss_report(wb, obj))
		rc = EIO;
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
dfs_obj_publish(dfs_obj_t *obj)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_dir   *dir;
	int              rc = wb_obj_uncache(obj);

	if (wb == NULL || rc != 0)
		return rc;
	wb_lock(wb);
	dir = wb_dir_find(wb, obj->oid);
	if (dir != NULL && dir->depth > 0) /* the engines of a created directory know of no lease */
		rc = wb_lease_end_wait(wb, dir->lease);
	else
		rc = name_flush(wb, obj->parent_oid, obj->name);
	if (rc == 0)
		rc = path_sync(wb, obj->parent_oid, false);
	wb_unlock(wb);
	return rc;
}
