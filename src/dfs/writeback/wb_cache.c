/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The records of cached directories, names and files. wb_cache.h lists their invariants. */
#include "dfs/writeback/wb_cache.h"

#include "base/hlc.h"
#include "base/invariants.h"
#include "dc/dc.h"
#include "dfs/writeback/wb_records.h"
#include "platform/platform.h"

#define DIRTY_NR_MAX 32768u
#define WEIGHT_MAX   1024u /* limits a batch, because its engine does nothing else while it stores one */

/* ---- checking the invariants ---- */

#define CHECK_NR_MAX 4u /* elements that are checked in each list, which keeps the check cheap */

static void
file_check(const struct wb_cache *wb, const struct wb_file *file)
{
	D_ASSERT(file->refs > 0);
	D_ASSERT((file->buf == NULL) == (file->capacity == 0));
	D_ASSERT(file->capacity <= WB_FILE_BYTES_MAX && file->capacity <= wb->dirty_bytes);
	if (file->data < WB_DATA_CLEAN)
		D_ASSERT(file->size <= file->capacity);
	else
		D_ASSERT(file->buf == NULL);
}

/** Checks the first names of @list, which is the batch of @dir or its list of dirty names. */
static void
dirty_names_check(const struct wb_cache *wb, const struct wb_dir *dir, const d_list_t *list)
{
	const struct wb_name *name;
	uint32_t              nr = 0;

	d_list_for_each(name, list, link) {
		if (++nr > CHECK_NR_MAX)
			break;
		D_ASSERT(name->dir == dir && nr <= wb->dirty_nr);
		D_ASSERT(name->in_batch == (list == &dir->batch));
		D_ASSERT(name->state != WB_NAME_UNKNOWN); /* invariant 4 */
		D_ASSERT(name->fields == 0 || (name->had && name->state == WB_NAME_PRESENT));
		if (name->file == NULL)
			continue;
		file_check(wb, name->file);
		D_ASSERT(!name->in_batch || name->file->data != WB_DATA_DIRTY); /* invariant 3: the data cannot change either */
	}
}

/** Checks the first files of @list. They wait either for their unlink to be stored, or to be destroyed (invariant 5). */
static void
unlinked_files_check(const struct wb_cache *wb, const d_list_t *list)
{
	const struct wb_file *file;
	uint32_t              nr = 0;

	d_list_for_each(file, list, link) {
		if (++nr > CHECK_NR_MAX)
			break;
		file_check(wb, file);
		D_ASSERT(file->name == NULL && file->unlink != WB_UNLINK_LOST);
		if (list == &wb->pending_deletes)
			D_ASSERT(file->unlink == WB_UNLINK_STORED && file->closed && nr <= wb->dirty_nr);
		else
			D_ASSERT(file->unlink == WB_UNLINK_PENDING);
	}
}

static void
dir_check(const struct wb_cache *wb, const struct wb_dir *dir)
{
	bool has_batch = dir->batch_state != WB_BATCH_NONE;

	D_ASSERT(dir->refs > 0 && dir->depth <= WB_DEPTH_MAX);
	D_ASSERT(dir->present_nr <= dir->names.node_nr && dir->names.node_nr <= wb->name_nr);
	D_ASSERT(!dir->is_due || !d_list_empty(&dir->queue_link));
	D_ASSERT(!wb_lease_is_flushed(dir->lease) || !wb_dir_is_dirty(dir)); /* invariant 2 */
	D_ASSERT(has_batch == !d_list_empty(&dir->batch));                   /* invariant 3 */
	D_ASSERT(has_batch || d_list_empty(&dir->batch_unlinked));
	D_ASSERT(dir->state != WB_DIR_REMOVED || dir->entry == NULL);
	D_ASSERT((dir->weight == 0) == d_list_empty(&dir->dirty));
	D_ASSERT(d_list_empty(&dir->unlinked) || !d_list_empty(&dir->dirty));
	dirty_names_check(wb, dir, &dir->dirty);
	dirty_names_check(wb, dir, &dir->batch);
	unlinked_files_check(wb, &dir->unlinked);
	unlinked_files_check(wb, &dir->batch_unlinked);
}

static void
lease_check(const struct wb_lease *lease)
{
	const struct wb_dir *leased = d_list_first(&lease->dirs, struct wb_dir, link);

	D_ASSERT(lease->refs > 0);
	D_ASSERT(leased != NULL && leased->lease == lease && leased->depth == 0);
	D_ASSERT(lease->state != WB_LEASE_RETURNED);
	D_ASSERT(lease->state != WB_LEASE_RETURNING || lease->until_ns == 0); /* invariant 2 */
}

/**
 * Runs in wb_unlock(). Checks all leases, and samples the directories: the first and the last one of the newest lease, and the next
 * one of each flush queue.
 */
static void
wb_cache_check_invariants(const struct wb_cache *wb)
{
	const struct wb_dir   *waiting = d_list_first(&wb->waiting, struct wb_dir, queue_link);
	const struct wb_dir   *due = d_list_first(&wb->due, struct wb_dir, queue_link);
	const struct wb_lease *lease, *newest = NULL;
	uint32_t               lease_nr = 0;

	d_list_for_each(lease, &wb->leases, link) {
		lease_check(lease);
		D_ASSERT(newest == NULL || newest->serial < lease->serial);
		newest = lease;
		lease_nr++;
	}
	D_ASSERT(lease_nr == wb->lease_nr && lease_nr <= wb->dirs.node_nr);
	D_ASSERT(lease_nr > 0 || (wb->dirs.node_nr == 0 && wb->name_nr == 0));
	D_ASSERT(wb->dirty_bytes <= WB_DIRTY_BYTES_MAX);
	if (newest != NULL) {
		dir_check(wb, d_list_entry(newest->dirs.next, struct wb_dir, link));
		dir_check(wb, d_list_entry(newest->dirs.prev, struct wb_dir, link));
	}
	if (waiting != NULL && waiting->lease != NULL)
		dir_check(wb, waiting);
	if (due != NULL && due->lease != NULL)
		dir_check(wb, due);
	unlinked_files_check(wb, &wb->pending_deletes);
}

/* ---- the lock: waiting blocks a thread or yields a ULT ---- */

MAY_YIELD void
wb_lock(struct wb_cache *wb)
{
	ult_mutex_lock(&wb->lock);
}

MAY_YIELD void
wb_wait(struct wb_cache *wb, struct ult_cond *cond, uint64_t ns)
{
	(void)!ult_cond_timedwait(cond, &wb->lock, ns);
}

void
wb_unlock(struct wb_cache *wb)
{
	D_CHECK_INVARIANTS(wb_cache_check_invariants(wb));
	ult_mutex_unlock(&wb->lock);
}

/* ---- tables ---- */

#define OWNER(at, type) CONTAINER_OF((struct d_hash_node *)(at), type, node)

static bool
dir_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&OWNER(node, struct wb_dir)->oid, key, bytes) == 0;
}

static bool
file_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&OWNER(node, struct wb_file)->oid, key, bytes) == 0;
}

static bool
name_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	const char *text = OWNER(node, struct wb_name)->text;

	return strncmp(text, key, bytes) == 0 && text[bytes] == '\0';
}

void
wb_tables_init(struct wb_cache *wb)
{
	d_hash_init(&wb->dirs, dir_has_key);
	d_hash_init(&wb->files, file_has_key);
}

static void
table_add(struct d_hash *table, struct d_hash_node *node, const void *key, size_t bytes)
{
	int rc = d_hash_insert(table, node, key, bytes);

	D_ASSERT(rc == 0);
}

struct wb_slot *
wb_slot(struct wb_cache *wb, daos_obj_id_t oid)
{
	return &wb->slots[((oid.lo * 0x9e3779b97f4a7c15ULL + oid.hi) * 0xff51afd7ed558ccdULL >> 32) % WB_SLOT_NR];
}

struct timespec
wb_now(dfs_obj_t *obj)
{
	daos_epoch_t    epoch = hlc_get(client_hlc(client_current()));
	struct timespec now = dfs_now();

	if (hlc_to_unix_ns(epoch) < (uint64_t)now.tv_sec * NSEC_PER_SEC + HLC_KEPT_LEAD_NS) /* Otherwise it is no time of day. */
		hlc_to_timespec(epoch, &now);
	dfs_obj_note_change(obj, epoch);
	return now;
}

/* ---- directories ---- */

bool
wb_dir_is_valid(const struct wb_dir *dir)
{
	uint64_t now_ns = plat_boot_ns();

	if (dir == NULL || dir->lease == NULL || dir->state == WB_DIR_ORPHANED || now_ns >= dir->lease->until_ns)
		return false;
	dir->lease->used_ns = now_ns;
	return true;
}

bool
wb_dir_accepts_changes(const struct wb_cache *wb, const struct wb_dir *dir)
{
	return wb_dir_is_valid(dir) && !wb_lease_is_ending(dir->lease) && dir->state == WB_DIR_LINKED && dir->weight < WEIGHT_MAX &&
	       wb->dirty_nr < DIRTY_NR_MAX;
}

bool
wb_dir_is_dirty(const struct wb_dir *dir)
{
	return !d_list_empty(&dir->dirty) || dir->batch_state != WB_BATCH_NONE;
}

struct wb_dir *
wb_dir_find(struct wb_cache *wb, daos_obj_id_t oid)
{
	struct d_hash_node *node = d_hash_find(&wb->dirs, &oid, sizeof(oid));

	return node == NULL ? NULL : OWNER(node, struct wb_dir);
}

struct wb_dir *
wb_dir_new(struct wb_cache *wb, struct wb_lease *lease, daos_obj_id_t oid, daos_obj_id_t parent, const char *name)
{
	struct wb_dir *dir = calloc(1, sizeof(*dir));
	char          *copy = strdup(name);

	if (dir == NULL || copy == NULL) {
		free(dir);
		free(copy);
		return NULL;
	}
	*dir = (struct wb_dir){.oid = oid, .refs = 1, .lease = lease, .parent_oid = parent, .name = copy};
	d_hash_init(&dir->names, name_has_key);
	d_list_init(&dir->queue_link);
	d_list_init(&dir->dirty);
	d_list_init(&dir->batch);
	d_list_init(&dir->unlinked);
	d_list_init(&dir->batch_unlinked);
	d_list_add_tail(&dir->link, &lease->dirs);
	table_add(&wb->dirs, &dir->node, &dir->oid, sizeof(dir->oid));
	if (wb->watch != NULL)
		wb->watch(wb->watch_arg, dfs_oid2ino(oid), true);
	return dir;
}

dfs_obj_t
wb_dir_object(const struct wb_cache *wb, const struct wb_dir *dir)
{
	dfs_obj_t obj = {.dfs = wb->dfs, .oid = dir->oid, .mode = S_IFDIR, .parent_oid = dir->parent_oid};

	snprintf(obj.name, sizeof(obj.name), "%s", dir->name);
	return obj;
}

void
wb_dir_update_name(struct wb_dir *dir, const dfs_obj_t *obj)
{
	char *name = dfs_same_oid(dir->parent_oid, obj->parent_oid) && strcmp(dir->name, obj->name) == 0 ? NULL : strdup(obj->name);

	if (name == NULL)
		return;
	free(dir->name);
	dir->name = name;
	dir->parent_oid = obj->parent_oid;
}

static void
name_free(struct wb_cache *wb, struct wb_name *name)
{
	D_ASSERT(d_list_empty(&name->link));
	wb_name_detach_file(wb, name);
	wb_name_set(name, WB_NAME_MISSING);
	if (name->child != NULL)
		name->child->entry = NULL;
	d_hash_remove(&name->dir->names, &name->node);
	wb->name_nr--;
	free(name);
}

static int
name_evict(struct d_hash_node *node, void *wb)
{
	struct wb_name *name = OWNER(node, struct wb_name);

	if (name->dir->state == WB_DIR_ORPHANED)
		wb_name_report_file(wb, name, WB_LOSS_ORPHAN);
	if (name->dir->state == WB_DIR_ORPHANED && name->child != NULL)
		name->child->state = WB_DIR_ORPHANED;
	if (name->dir->state == WB_DIR_ASIDE)
		wb_name_report_file(wb, name, WB_LOSS_ASIDE);
	if (name->dir->state == WB_DIR_ASIDE && name->child != NULL && name->child->state == WB_DIR_LINKED) {
		name->child->state = WB_DIR_ASIDE;
		wb_loss_record(wb, name->child->oid, WB_LOSS_DIR);
	}
	if (name->child != NULL && wb_is_orphan(wb, name->dir->oid))
		wb_loss_record(wb, name->child->oid, WB_LOSS_ORPHAN);
	name_free(wb, name);
	return 0;
}

void
wb_dir_evict(struct wb_cache *wb, struct wb_dir *dir)
{
	D_ASSERT(dir->lease != NULL && !wb_dir_is_dirty(dir) && d_list_empty(&dir->unlinked));
	if (dir->state == WB_DIR_ORPHANED)
		wb_loss_record(wb, dir->oid, WB_LOSS_DIR);
	(void)d_hash_foreach(&dir->names, name_evict, wb);
	if (dir->entry != NULL)
		dir->entry->child = NULL;
	dir->entry = NULL;
	dir->lease = NULL;
	dir->mtime_state = WB_MTIME_UNKNOWN;
	dir->record = wb_journal_free(wb, dir->record);
	d_hash_remove(&wb->dirs, &dir->node);
	if (wb->watch != NULL)
		wb->watch(wb->watch_arg, dfs_oid2ino(dir->oid), false);
	d_list_del(&dir->link);
	d_list_del(&dir->queue_link);
	wb_dir_put(dir);
}

void
wb_dir_put(struct wb_dir *dir)
{
	D_ASSERT(dir->refs > 0);
	if (--dir->refs > 0)
		return;
	d_hash_fini(&dir->names);
	free(dir->name);
	free(dir);
}

void
wb_mtime_set_dirty(struct wb_dir *dir, bool is_dirty)
{
	if (wb_mtime_is_explicit(dir))
		dir->mtime_state = is_dirty ? WB_MTIME_EXPLICIT_DIRTY : WB_MTIME_EXPLICIT_CLEAN;
	else if (dir->mtime_state != WB_MTIME_UNKNOWN)
		dir->mtime_state = is_dirty ? WB_MTIME_DIRTY : WB_MTIME_CLEAN;
}

/* ---- names ---- */

struct wb_name *
wb_name_find(const struct wb_dir *dir, const char *text)
{
	struct d_hash_node *node = dir == NULL ? NULL : d_hash_find(&dir->names, text, strlen(text));

	return node == NULL ? NULL : OWNER(node, struct wb_name);
}

struct wb_name *
wb_name_get(struct wb_cache *wb, struct wb_dir *dir, const char *text)
{
	struct wb_name *name = wb_name_find(dir, text);
	size_t          len = strlen(text);

	if (name != NULL)
		return name;
	name = calloc(1, sizeof(*name) + len + 1);
	if (name == NULL)
		return NULL;
	memcpy(name->text, text, len + 1);
	name->dir = dir;
	name->state = WB_NAME_MISSING;
	if (!dir->complete)
		wb_name_set(name, WB_NAME_UNKNOWN);
	d_list_init(&name->link);
	table_add(&dir->names, &name->node, name->text, len);
	wb->name_nr++;
	return name;
}

void
wb_name_set(struct wb_name *name, enum wb_name_state state)
{
	name->dir->present_nr += (state != WB_NAME_MISSING) - (name->state != WB_NAME_MISSING);
	name->state = state;
	name->listed = state == WB_NAME_PRESENT;
	free(name->entry.value);
	name->entry.value = NULL;
}

bool
wb_name_is_stored(const struct wb_name *name)
{
	return d_list_empty(&name->link) ||
	       (name->had && name->state == WB_NAME_PRESENT && dfs_same_oid(name->had_oid, name->entry.oid));
}

void
wb_name_detach_file(struct wb_cache *wb, struct wb_name *name)
{
	struct wb_file *file = name->file;

	if (file == NULL)
		return;
	if (file->data != WB_DATA_LOST)
		wb_file_drop_data(wb, file, WB_DATA_UNCACHED);
	file->name = NULL;
	name->file = NULL;
	wb_file_put(wb, file);
}

void
wb_name_set_claim(struct wb_name *name, bool is_claim)
{
	name->dir->lease->claim_nr += is_claim - name->is_claim;
	name->is_claim = is_claim;
	if (name->record != NULL)
		name->record->is_claim = is_claim;
}

void
wb_name_mark_clean(struct wb_cache *wb, struct wb_name *name)
{
	wb_name_set_claim(name, false);
	wb_quota_release(wb, name);
	name->found = WB_FOUND_UNCHANGED;
	name->fate = WB_FATE_STORE;
	name->lacks_data = false;
	wb->dirty_nr -= !d_list_empty(&name->link);
	d_list_del(&name->link);
	name->in_batch = false;
	name->fields = 0;
	if (name->state == WB_NAME_MISSING && name->dir->complete)
		name_free(wb, name);
}

/* ---- files ---- */

struct wb_file *
wb_file_find(struct wb_cache *wb, daos_obj_id_t oid)
{
	struct d_hash_node *node = d_hash_find(&wb->files, &oid, sizeof(oid));

	return node == NULL ? NULL : OWNER(node, struct wb_file);
}

struct wb_file *
wb_file_new(struct wb_cache *wb, daos_obj_id_t oid, mode_t mode)
{
	struct wb_file *file = calloc(1, sizeof(*file));

	if (file == NULL)
		return NULL;
	file->oid = oid;
	file->mode = mode;
	file->refs = 1;
	d_list_init(&file->link);
	table_add(&wb->files, &file->node, &file->oid, sizeof(file->oid));
	return file;
}

void
wb_file_drop_data(struct wb_cache *wb, struct wb_file *file, enum wb_data_state data)
{
	D_ASSERT(data != WB_DATA_DIRTY && data != WB_DATA_FLUSHING && wb->dirty_bytes >= file->capacity);
	wb->dirty_bytes -= file->capacity;
	file->data_record = wb_journal_free(wb, file->data_record);
	free(file->buf);
	file->buf = NULL;
	file->capacity = 0;
	file->data = data;
	file->has_data |= data == WB_DATA_UNCACHED;
}

void
wb_file_put(struct wb_cache *wb, struct wb_file *file)
{
	D_ASSERT(file->refs > 0);
	if (--file->refs > 0)
		return;
	D_ASSERT(file->name == NULL && file->as_dir == NULL && d_list_empty(&file->link));
	wb_file_drop_data(wb, file, WB_DATA_UNCACHED);
	(void)wb_journal_free(wb, file->aside_record);
	d_hash_remove(&wb->files, &file->node);
	free(file);
}

void
wb_file_copy_mtime(const struct wb_file *file)
{
	struct dfs_entry *entry = &file->name->entry;

	entry->mtime = file->mtime;
	entry->epoch = file->epoch;
}
