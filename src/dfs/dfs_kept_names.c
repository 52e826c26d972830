/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Names under a lease: looked up, made, removed and renamed in memory; and making way for calls that go to the engines. */
#include "dfs/dfs_kept.h"

#include "platform/platform.h"

#define WEIGHT_BYTES 256u /* of a link's text count as one more change */

/* ---- looking ---- */

static int
entry_copy(const struct kept_name *name, bool value, struct dfs_entry *ret_entry)
{
	if (name == NULL || name->state == KEPT_MISSING)
		return ENOENT;
	*ret_entry = name->entry;
	ret_entry->value = value && name->entry.value != NULL ? strdup(name->entry.value) : NULL;
	return value && name->entry.value != NULL && ret_entry->value == NULL ? ENOMEM : 0;
}

static bool
is_known(const struct kept_dir *dir, const struct kept_name *name)
{
	return name == NULL ? dir->complete : name->state != KEPT_UNKNOWN;
}

/** Until the engines have what memory has of a name. */
static int
name_send(struct dfs_leases *ls, daos_obj_id_t oid, const char *text)
{
	struct kept_name *name;
	int               rc = 0;

	while (rc == 0 && (name = kept_name_find(kept_dir_find(ls, oid), text)) != NULL && !d_list_empty(&name->link)) {
		struct kept_dir *dir = name->dir;

		dir->refs++;
		rc = kept_dir_send(ls, dir);
		kept_dir_put(dir);
	}
	return rc;
}

/** Ask the engines, and remember their answer if nothing can have come between (invariant 6). */
static int
name_load(struct dfs_leases *ls, daos_handle_t oh, struct kept_dir *dir, const char *text, struct dfs_entry *ret_entry)
{
	const struct kept_slot *slot = kept_slot(ls, dir->oid);
	uint32_t                turn = slot->turn;
	struct kept_name       *name;
	int                     rc;

	dir->refs++;
	kept_unlock(ls);
	rc = dfs_entry_fetch(oh, text, true, ret_entry);
	kept_lock(ls);
	name = (rc == 0 || rc == ENOENT) && slot->turn == turn && slot->call_nr == 0 && kept_is_valid(dir)
		       ? kept_name_get(ls, dir, text)
		       : NULL;
	if (name != NULL && name->state == KEPT_UNKNOWN) {
		char *value = rc == 0 && ret_entry->value != NULL ? strdup(ret_entry->value) : NULL;

		if (rc != 0) {
			kept_name_set(name, KEPT_MISSING);
		} else if (value != NULL || ret_entry->value == NULL) {
			kept_name_set(name, KEPT_THERE);
			name->entry = *ret_entry;
			name->entry.value = value;
		}
	}
	kept_dir_put(dir);
	return rc;
}

int
dfs_kept_fetch(dfs_obj_t *parent, const char *text, bool value, struct dfs_entry *ret_entry)
{
	struct dfs_leases *ls = parent->dfs->leases;
	struct kept_name  *name;
	struct kept_dir   *dir;
	int                rc;

	if (ls == NULL)
		return dfs_entry_fetch(parent->oh, text, value, ret_entry);
	kept_lock(ls);
	dir = kept_dir_find(ls, parent->oid);
	name = kept_name_find(dir, text);
	if (!kept_is_valid(dir)) {
		rc = name_send(ls, parent->oid, text);
		kept_unlock(ls);
		return rc != 0 ? rc : dfs_entry_fetch(parent->oh, text, value, ret_entry);
	}
	rc = is_known(dir, name) ? entry_copy(name, value, ret_entry) : name_load(ls, parent->oh, dir, text, ret_entry);
	kept_unlock(ls);
	if (rc == 0 && !value) {
		free(ret_entry->value);
		ret_entry->value = NULL;
	}
	return rc;
}

/** NULL: memory does not know that it has that name. */
static struct kept_name *
name_of(struct dfs_leases *ls, const dfs_obj_t *obj)
{
	struct kept_dir  *dir = kept_dir_find(ls, obj->parent_oid);
	struct kept_name *name = kept_is_valid(dir) ? kept_name_find(dir, obj->name) : NULL;

	if (name == NULL || name->state != KEPT_THERE || name->entry.is_pointer || !dfs_same_oid(name->entry.oid, obj->oid))
		return NULL;
	return name;
}

int
dfs_kept_entry(dfs_obj_t *obj, struct dfs_entry *ret_entry, bool *ret_plain)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct kept_name  *name;
	int                rc;

	if (ls == NULL)
		return DFS_NOT_KEPT;
	kept_lock(ls);
	name = name_of(ls, obj);
	rc = name == NULL ? DFS_NOT_KEPT : entry_copy(name, false, ret_entry);
	*ret_plain = name != NULL && name->plain;
	kept_unlock(ls);
	return rc;
}

/** Until its entry is not on its way to the engines, in a batch or with its time. */
static int
entry_await(struct dfs_leases *ls, const dfs_obj_t *obj)
{
	const struct kept_name *name = name_of(ls, obj);
	const struct kept_dir  *dir;
	int                     rc = name != NULL && name->in_batch ? name_send(ls, obj->parent_oid, obj->name) : 0;

	while (rc == 0 && (dir = kept_dir_find(ls, obj->oid)) != NULL && dir->timing)
		kept_wait(ls, &ls->changed, NSEC_PER_SEC);
	return rc;
}

int
dfs_kept_learn(dfs_obj_t *obj)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct dfs_entry   entry;
	struct kept_dir   *dir;
	daos_handle_t      oh;
	int                rc;

	if (ls == NULL || obj->in_table || dfs_parent_open(obj->dfs, obj, false, &oh) != 0)
		return 0;
	kept_lock(ls);
	rc = entry_await(ls, obj);
	dir = kept_dir_find(ls, obj->parent_oid);
	if (rc == 0 && kept_takes_changes(ls, dir) && !is_known(dir, kept_name_find(dir, obj->name)) &&
	    name_load(ls, oh, dir, obj->name, &entry) == 0)
		free(entry.value);
	kept_unlock(ls);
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
	const struct kept_name *name = CONTAINER_OF(node, struct kept_name, node);

	return name->state == KEPT_UNKNOWN && !name->listed;
}

static int
name_list(struct d_hash_node *node, void *arg)
{
	const struct kept_name *name = CONTAINER_OF(node, struct kept_name, node);
	const struct listing   *to = arg;

	if (!name->listed)
		return 0;
	return to->cb(to->arg, name->text, name->entry.is_pointer ? 0 : name->entry.mode & S_IFMT, dfs_oid2ino(name->entry.oid));
}

int
dfs_kept_list(dfs_obj_t *parent, dfs_typed_cb_t cb, void *arg)
{
	struct dfs_leases *ls = parent->dfs->leases;
	struct kept_dir   *dir;
	int                rc = DFS_NOT_KEPT;

	if (ls == NULL)
		return rc;
	kept_lock(ls);
	dir = kept_dir_find(ls, parent->oid);
	if (kept_is_valid(dir) && dir->complete && d_hash_foreach(&dir->names, name_is_unknown, NULL) == 0)
		rc = d_hash_foreach(&dir->names, name_list, &(struct listing){cb, arg});
	kept_unlock(ls);
	return rc;
}

/* ---- changing ---- */

/** Its record, if it may be changed in memory; the engines are asked for it if need be. That drops the lock. */
static struct kept_name *
name_to_change(struct dfs_leases *ls, dfs_obj_t *parent, const char *text, bool may_ask)
{
	struct kept_dir  *dir = kept_dir_find(ls, parent->oid);
	struct kept_name *name;
	struct dfs_entry  entry;

	if (may_ask && kept_takes_changes(ls, dir) && !is_known(dir, kept_name_find(dir, text))) {
		if (name_load(ls, parent->oh, dir, text, &entry) == 0)
			free(entry.value);
		dir = kept_dir_find(ls, parent->oid);
	}
	name = kept_takes_changes(ls, dir) ? kept_name_get(ls, dir, text) : NULL;
	return name == NULL || name->state == KEPT_UNKNOWN || name->in_batch ? NULL : name;
}

/** Before @fields of its entry change. With 0 it is replaced: that moves the time of its directory, which is then stored again. */
static void
name_amend(struct dfs_leases *ls, struct kept_name *name, uint32_t fields, size_t value_bytes)
{
	struct kept_dir *dir = name->dir;

	if (d_list_empty(&name->link)) {
		name->had = name->state == KEPT_THERE;
		name->had_dir = name->had && S_ISDIR(name->entry.mode);
		name->had_oid = name->entry.oid;
		name->had_ctime = name->entry.ctime;
		d_list_add_tail(&name->link, &dir->changed);
		ls->debt_nr++;
	}
	ls->changed_ns = dir->lease->used_ns;
	dir->weight += 1 + (uint32_t)(value_bytes / WEIGHT_BYTES);
	name->fields = fields;
	dir->time_due |= fields == 0;
	kept_dir_queue(ls, dir, dir->weight >= 2 * KEPT_WEIGHT);
}

/** Before it comes, goes, or stands for another file. */
static void
name_touch(struct dfs_leases *ls, dfs_obj_t *parent, struct kept_name *name, size_t value_bytes)
{
	struct kept_dir *dir = name->dir;

	name_amend(ls, name, 0, value_bytes);
	dir->mtime = kept_now(parent);
	dir->touched = dir->knows_time = true;
	dir->time_set = false;
}

/** name_to_change() of a call that has nothing to do with those before, unless it is about the same name. */
static struct kept_name *
name_next(struct dfs_leases *ls, dfs_obj_t *parent, const char *text)
{
	struct kept_name *name = name_to_change(ls, parent, text, true);

	if (name != NULL && d_list_empty(&name->link))
		kept_dir_turn(ls, name->dir);
	return name;
}

/** What a new name needs beside its entry. False: not in memory. */
static bool
name_bear(struct dfs_leases *ls, struct kept_name *name, const struct dfs_entry *entry)
{
	struct kept_dir *dir = name->dir;

	if (S_ISREG(entry->mode) && (name->file = kept_file_new(ls, entry->oid, entry->mode)) != NULL) {
		name->file->name = name;
		name->file->mtime = entry->mtime;
		name->file->chunk_size = entry->chunk_size != 0 ? entry->chunk_size : ls->dfs->attr.da_chunk_size;
	}
	if (S_ISDIR(entry->mode) && dir->depth < KEPT_DEPTH_MAX &&
	    (name->child = kept_dir_new(ls, dir->lease, entry->oid, dir->oid, name->text)) != NULL) {
		name->child->entry = name;
		name->child->depth = dir->depth + 1;
		name->child->mtime = entry->mtime;
		name->child->complete = name->child->knows_time = true;
	}
	return S_ISREG(entry->mode) ? name->file != NULL : !S_ISDIR(entry->mode) || name->child != NULL;
}

int
dfs_kept_insert(dfs_obj_t *parent, const char *text, const struct dfs_entry *entry)
{
	struct dfs_leases *ls = parent->dfs->leases;
	char              *value = ls == NULL || entry->value == NULL ? NULL : strdup(entry->value);
	struct kept_name  *name;
	int                rc = DFS_NOT_KEPT;

	if (ls == NULL || (value == NULL && entry->value != NULL))
		return rc;
	kept_lock(ls);
	name = name_next(ls, parent, text);
	if (name != NULL && name->state == KEPT_THERE) {
		rc = EEXIST;
	} else if (name != NULL && name_bear(ls, name, entry)) {
		name_touch(ls, parent, name, value == NULL ? 0 : entry->size);
		kept_name_set(name, KEPT_THERE);
		name->entry = *entry;
		name->entry.value = value;
		name->plain = true;
		value = NULL;
		rc = 0;
	}
	kept_unlock(ls);
	free(value);
	return rc;
}

/** What it names is leaving (invariant 5), and it is missing. False: no memory, and nothing has changed. */
static bool
name_drop(struct dfs_leases *ls, dfs_obj_t *parent, struct kept_name *name, struct dfs_gone *ret_gone)
{
	struct kept_file *file = name->file != NULL ? name->file : kept_file_find(ls, name->entry.oid);

	if (file == NULL && (file = kept_file_new(ls, name->entry.oid, name->entry.mode)) != NULL) {
		file->data = KEPT_FREE;
		file->has_data = S_ISREG(file->mode) || (name->child != NULL && name->child->touched);
	} else if (file == NULL || !d_list_empty(&file->link)) {
		return false;
	} else {
		file->refs += name->file == NULL; /* else that of the name */
	}
	name_touch(ls, parent, name, 0);
	name->dir->weight += name->child != NULL ? 2 : 0; /* so that a batch stays below OBJ_TX_GRP_NR_MAX */
	file->name = NULL;
	file->leaving = true;
	file->stays = file->unwanted = false;
	file->as_dir = name->child;
	d_list_add_tail(&file->link, &name->dir->gone);
	if (name->child != NULL) {
		name->child->refs++;
		name->child->entry = NULL;
		name->child->removed = true;
		name->child->time_due = false;
		if (kept_has_unsent(name->child))
			kept_dir_queue(ls, name->child, true);
	}
	name->file = NULL;
	name->child = NULL;
	*ret_gone = (struct dfs_gone){.oid = name->entry.oid, .mode = name->entry.mode, .found = true};
	kept_name_set(name, KEPT_MISSING);
	return true;
}

/** Hard links are counted elsewhere, and only a directory that was made here is known to be empty. Its batch reads it. */
static bool
may_drop(const struct kept_name *name, mode_t type)
{
	const struct kept_dir *child = name->child;

	if (name->state != KEPT_THERE || name->entry.is_pointer || S_ISDIR(name->entry.mode) != (type == S_IFDIR))
		return false;
	return type != S_IFDIR ||
	       (child != NULL && child->complete && child->there_nr == 0 && daos_obj_id2grp_nr(child->oid) == 1);
}

int
dfs_kept_unlink(dfs_obj_t *parent, const char *text, mode_t type, struct dfs_gone *ret_gone)
{
	struct dfs_leases *ls = parent->dfs->leases;
	struct kept_name  *name;
	int                rc = DFS_NOT_KEPT;

	if (ls == NULL)
		return rc;
	kept_lock(ls);
	name = name_next(ls, parent, text);
	if (name != NULL && name->state == KEPT_MISSING)
		rc = ENOENT;
	else if (name != NULL && may_drop(name, type) && name_drop(ls, parent, name, ret_gone))
		rc = 0;
	kept_unlock(ls);
	return rc;
}

static void
name_move(struct dfs_leases *ls, dfs_obj_t *parent, struct kept_name *from, struct kept_name *to)
{
	name_touch(ls, parent, from, 0);
	name_touch(ls, parent, to, from->entry.value == NULL ? 0 : from->entry.size);
	kept_name_set(to, KEPT_THERE);
	to->entry = from->entry;
	to->entry.ctime = dfs_now();
	to->plain = true;
	to->file = from->file;
	if (to->file != NULL)
		to->file->name = to;
	from->entry.value = NULL;
	from->file = NULL;
	kept_name_set(from, KEPT_MISSING);
}

/** Of what was made here, and is no directory. */
int
dfs_kept_rename(dfs_obj_t *parent, const char *text, const char *new_text, daos_obj_id_t *ret_oid, struct dfs_gone *ret_gone)
{
	struct dfs_leases *ls = parent->dfs->leases;
	struct kept_name  *from, *to;
	int                rc = DFS_NOT_KEPT;

	if (ls == NULL)
		return rc;
	kept_lock(ls);
	to = name_to_change(ls, parent, new_text, true);
	from = to == NULL ? NULL : name_to_change(ls, parent, text, false);
	*ret_gone = (struct dfs_gone){0};
	if (from != NULL && from != to && from->plain && may_drop(from, 0) &&
	    (to->state == KEPT_MISSING || (may_drop(to, 0) && name_drop(ls, parent, to, ret_gone)))) {
		name_move(ls, parent, from, to);
		*ret_oid = to->entry.oid;
		rc = 0;
	}
	kept_unlock(ls);
	return rc;
}

/* ---- attributes ---- */

static bool
may_amend(const struct dfs_leases *ls, const struct kept_name *name)
{
	if (name == NULL || name->in_batch || name->dir->lease->ending)
		return false;
	return !d_list_empty(&name->link) || kept_takes_changes(ls, name->dir);
}

/** If memory has all of it, and the time of its directory: after a change of fields the next batches must compare their names. */
static bool
is_sent_whole(const struct kept_name *name)
{
	return name->plain && name->dir->knows_time;
}

static uint32_t
fields_of(const struct dfs_entry *entry, enum dfs_kept_time how)
{
	return DFS_FIELD(MODE) | DFS_FIELD(UID) | DFS_FIELD(GID) | DFS_FIELDS_CTIME | (entry->has_atime ? DFS_FIELDS_ATIME : 0) |
	       (how != DFS_KEPT_NO_TIME ? DFS_FIELDS_MTIME : 0);
}

/** That of a directory with changes follows its last batch. False: not in memory. */
static bool
dir_time_set(struct dfs_leases *ls, struct kept_dir *dir, struct timespec mtime)
{
	if (dir == NULL || dir->passed)
		return false;
	dir->mtime = mtime;
	if (dir->touched) {
		dir->time_due = dir->time_set = true;
		kept_dir_queue(ls, dir, false);
	}
	return true;
}

/** A time counts until the data is newer than the epoch beside it. False: that is not known, and nothing has changed. */
static bool
name_time_set(struct dfs_leases *ls, struct kept_name *name, const struct dfs_entry *entry, enum dfs_kept_time how)
{
	if (S_ISDIR(name->entry.mode) && !dir_time_set(ls, name->child, entry->mtime))
		return false;
	if (name->file != NULL && name->file->data <= KEPT_SENT)
		name->file->mtime = entry->mtime;
	else if (how == DFS_KEPT_TIME_AND_EPOCH)
		name->entry.epoch = entry->epoch;
	else if (S_ISREG(name->entry.mode))
		return false;
	name->entry.mtime = entry->mtime;
	return true;
}

int
dfs_kept_change(dfs_obj_t *obj, const struct dfs_entry *entry, enum dfs_kept_time how)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct kept_name  *name;
	int                rc = DFS_NOT_KEPT;

	kept_lock(ls);
	name = name_of(ls, obj);
	if (name != NULL && d_list_empty(&name->link))
		kept_dir_turn(ls, name->dir);
	if (may_amend(ls, name) && (how == DFS_KEPT_NO_TIME || name_time_set(ls, name, entry, how))) {
		if (d_list_empty(&name->link))
			name_amend(ls, name, is_sent_whole(name) ? 0 : fields_of(entry, how),
				   name->entry.value == NULL ? 0 : name->entry.size);
		else if (name->fields != 0)
			name->fields |= fields_of(entry, how);
		if (S_ISREG(entry->mode) && kept_name_is_stored(name) &&
		    (name->entry.mode != entry->mode || name->entry.uid != entry->uid || name->entry.gid != entry->gid)) {
			obj->rights_dir = name->dir->oid;
			obj->rights_nr++;
		}
		name->entry.mode = entry->mode;
		name->entry.uid = entry->uid;
		name->entry.gid = entry->gid;
		name->entry.atime = entry->atime;
		name->entry.has_atime = entry->has_atime;
		name->entry.ctime = entry->ctime;
		rc = 0;
	}
	kept_unlock(ls);
	return rc;
}

/* ---- calls that go to the engines ---- */

/** Something may get into the directory, which must not be lost with it; and out of it, where others can reach it. */
static int
name_yield(struct dfs_leases *ls, daos_obj_id_t oid, const char *text)
{
	struct kept_dir  *dir = kept_dir_find(ls, oid);
	struct kept_name *name;
	int               rc;

	if (dir == NULL)
		return 0;
	dir->refs++;
	dir->touched = dir->passed = true;
	rc = kept_way_send(ls, dir, true);
	kept_dir_put(dir);
	if (rc == 0)
		rc = name_send(ls, oid, text);
	name = rc != 0 ? NULL : kept_name_find(kept_dir_find(ls, oid), text);
	return name != NULL && name->child != NULL ? kept_lease_end_wait(ls, name->dir->lease) : rc;
}

int
dfs_kept_enter(dfs_t *dfs, daos_obj_id_t oid, const char *text, enum dfs_use use)
{
	struct dfs_leases *ls = dfs->leases;
	struct kept_name  *name;
	struct kept_dir   *dir;
	int                rc;

	if (ls == NULL)
		return 0;
	kept_lock(ls);
	kept_slot(ls, oid)->call_nr += use != DFS_USE_READ;
	rc = use == DFS_USE_NAME ? name_yield(ls, oid, text) : 0;
	if (rc == 0)
		rc = name_send(ls, oid, text);
	dir = rc != 0 || use == DFS_USE_READ ? NULL : kept_dir_find(ls, oid);
	name = dir == NULL ? NULL : kept_name_get(ls, dir, text);
	if (name != NULL) {
		bool stays = name->listed && use != DFS_USE_NAME;

		kept_name_set(name, KEPT_UNKNOWN);
		name->turn++;
		name->listed = stays;
		name->plain &= use == DFS_USE_ATTRS;
		if (use == DFS_USE_NAME)
			kept_name_disown(ls, name);
	} else if (dir != NULL) {
		dir->complete = false;
	}
	kept_unlock(ls);
	return rc;
}

void
dfs_kept_leave(dfs_t *dfs, daos_obj_id_t oid, enum dfs_use use, int rc)
{
	struct dfs_leases *ls = dfs->leases;
	struct kept_dir   *dir;

	if (ls == NULL || use == DFS_USE_READ)
		return;
	kept_lock(ls);
	kept_slot(ls, oid)->call_nr--;
	kept_slot(ls, oid)->turn++;
	dir = use == DFS_USE_NAME && rc == 0 ? kept_dir_find(ls, oid) : NULL;
	if (dir != NULL) /* the epoch of this change is its time */
		dir->knows_time = dir->time_due = false;
	kept_unlock(ls);
}

int
dfs_kept_send(dfs_t *dfs, daos_obj_id_t oid)
{
	struct dfs_leases *ls = dfs->leases;
	struct kept_dir   *dir;
	int                rc = 0;

	if (ls == NULL)
		return 0;
	kept_lock(ls);
	dir = kept_dir_find(ls, oid);
	if (dir != NULL) {
		dir->refs++;
		rc = kept_dir_send(ls, dir);
		kept_dir_put(dir);
	}
	kept_unlock(ls);
	return rc;
}

/* ---- fsync ---- */

static int
way_sync(struct dfs_leases *ls, daos_obj_id_t oid, bool all)
{
	struct kept_dir *dir = kept_dir_find(ls, oid);
	int              rc;

	if (dir == NULL)
		return 0;
	dir->refs++;
	rc = kept_way_send(ls, dir, all);
	if (rc == 0 && all && dir->time_set)
		kept_time_send(ls, dir);
	kept_dir_put(dir);
	return rc;
}

int
dfs_obj_sync(dfs_obj_t *obj)
{
	struct dfs_leases *ls = obj->dfs->leases;
	bool               is_dir = S_ISDIR(obj->mode);
	daos_obj_id_t      oid = is_dir ? obj->oid : obj->parent_oid;
	int                rc;

	if (ls == NULL)
		return 0;
	kept_lock(ls);
	rc = is_dir || D_PLANTED(D_PLANTED_SYNC_LATE) ? 0 : name_send(ls, oid, obj->name);
	if (rc == 0)
		rc = way_sync(ls, oid, is_dir);
	if (kept_loss_report(ls, obj))
		rc = EIO;
	kept_unlock(ls);
	return rc;
}

int
dfs_obj_publish(dfs_obj_t *obj)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct kept_dir   *dir;
	int                rc = dfs_kept_release(obj);

	if (ls == NULL || rc != 0)
		return rc;
	kept_lock(ls);
	dir = kept_dir_find(ls, obj->oid);
	if (dir != NULL && dir->depth > 0) /* its engines know of no lease */
		rc = kept_lease_end_wait(ls, dir->lease);
	else
		rc = name_send(ls, obj->parent_oid, obj->name);
	if (rc == 0)
		rc = way_sync(ls, obj->parent_oid, false);
	kept_unlock(ls);
	return rc;
}
