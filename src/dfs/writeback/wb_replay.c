/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Rebuilds the dirty part of the cache from the journal of a dead process, and flushes it. To the batches, the restart is then only
 * a pause: their lease may still be valid, or may have expired. The cache adopts the records, so this process may die too.
 */
#include "dfs/orphans/orphan_list.h"
#include "dfs/writeback/wb_records.h"

static int
loss_replay(struct wb_cache *wb, void *arg)
{
	struct wb_loss_record *record = arg;

	if (record->kinds != 0)
		wb_loss_record(wb, record->oid, record->kinds);
	else
		wb_lost_claim_add(wb, record->oid, record->uid,
				  record->scope == WB_RECORD_CLAIM_OF_DIR ? WB_CLAIM_OF_DIR : WB_CLAIM_OF_MOUNT);
	(void)wb_journal_free(wb, record);
	return 0;
}

static struct wb_lease *
lease_find(struct wb_cache *wb, uint64_t serial)
{
	struct wb_lease *lease;

	d_list_for_each(lease, &wb->leases, link)
		if (lease->serial == serial)
			return lease;
	return NULL;
}

static int
dir_replay(struct wb_cache *wb, void *arg)
{
	struct wb_dir_record *record = arg;
	struct wb_lease      *lease = lease_find(wb, record->lease_serial);
	struct wb_dir        *dir;

	if (record->depth > 0 && lease == NULL) { /* its lease was returned */
		(void)wb_journal_free(wb, record);
		return 0;
	}
	dir = record->depth > 0 ? wb_dir_new(wb, lease, record->oid, record->place.dir, record->place.name)
				: wb_lease_adopt(wb, record);
	if (dir == NULL)
		return ENOMEM;
	dir->record = record;
	dir->depth = record->depth;
	dir->has_record = record->has_record;
	dir->epoch = record->epoch;
	dir->mtime = record->mtime;
	dir->mtime_state = record->mtime_state;
	return 0;
}

/** The file keeps its first reference until data_finish(). */
static int
data_replay(struct wb_cache *wb, void *arg)
{
	struct wb_data_record *record = arg;
	struct wb_file        *file = wb_file_find(wb, record->oid);

	if (file != NULL) /* this record was about to replace a smaller one */
		wb_file_drop_data(wb, file, WB_DATA_CLEAN);
	else if ((file = wb_file_new(wb, record->oid, record->mode)) == NULL)
		return ENOMEM;
	if (record->size > 0) {
		file->buf = malloc(record->size);
		if (file->buf == NULL)
			return ENOMEM;
		memcpy(file->buf, record->bytes, record->size);
	}
	file->data = WB_DATA_DIRTY;
	file->data_record = record;
	file->size = file->capacity = record->size;
	file->chunk_size = record->chunk_size;
	file->mtime = record->mtime;
	wb->dirty_bytes += file->capacity;
	return 0;
}

/** Returns the directory of @change. If the change is incomplete or done, this frees its record and returns NULL. */
static struct wb_dir *
change_dir(struct wb_cache *wb, struct wb_change *change)
{
	struct wb_dir *dir = wb_dir_find(wb, change->dir);

	if (dir != NULL && change->nr > dir->record->done_nr && change->nr <= dir->record->last_nr)
		return dir;
	return wb_journal_free(wb, change);
}

/** A program may have the file open, so it becomes an orphan. */
static int
unlink_replay(struct wb_cache *wb, void *arg)
{
	struct wb_unlink_record *record = arg;
	struct wb_file          *file = wb_file_find(wb, record->entry.oid);
	struct wb_dir           *dir = change_dir(wb, &record->change);

	if (dir == NULL)
		return 0;
	if (file != NULL)
		file->refs++;
	else if ((file = wb_file_new(wb, record->entry.oid, record->entry.mode)) != NULL)
		file->data = WB_DATA_UNCACHED;
	else
		return ENOMEM;
	file->unlink = WB_UNLINK_PENDING;
	file->unlink_record = record;
	file->last_entry = record->entry;
	file->last_entry.value = NULL;
	file->gone = dfs_gone_of(&file->last_entry);
	file->named = record->named;
	file->has_data = record->has_data;
	file->was_plain = record->was_plain;
	file->closed = !S_ISREG(file->mode);
	file->as_dir = wb_dir_find(wb, file->oid);
	if (file->as_dir != NULL) {
		file->as_dir->refs++;
		file->as_dir->state = WB_DIR_REMOVED;
		file->as_dir->complete = true;
		wb_mtime_set_dirty(file->as_dir, false);
	}
	d_list_add_tail(&file->link, record->change.nr <= dir->record->sent_nr ? &dir->batch_unlinked : &dir->unlinked);
	return 0;
}

static void
name_link_object(struct wb_cache *wb, struct wb_name *name)
{
	struct wb_dir *child = wb_dir_find(wb, name->entry.oid);

	name->file = wb_file_find(wb, name->entry.oid);
	if (name->file != NULL) {
		name->file->refs++;
		name->file->name = name;
		name->charge.bytes = name->file->size;
		name->file->data = name->in_batch ? WB_DATA_FLUSHING : WB_DATA_DIRTY;
	}
	if (child != NULL && child->depth > 0) {
		name->child = child;
		child->entry = name;
	}
}

static void
name_enlist(struct wb_cache *wb, struct wb_name *name)
{
	struct wb_dir *dir = name->dir;

	name->in_batch = name->record->change.nr <= dir->record->sent_nr;
	d_list_add(&name->link, name->in_batch ? &dir->batch : &dir->dirty);
	wb->dirty_nr++;
	dir->weight += !name->in_batch;
	if (name->in_batch) {
		dir->batch_state = WB_BATCH_IN_DOUBT;
		dir->commit_in_doubt = true;
	}
}

/** The newest records come first. */
static int
name_replay(struct wb_cache *wb, void *arg)
{
	struct wb_name_record *record = arg;
	struct wb_dir         *dir = change_dir(wb, &record->change);
	struct wb_name        *name = dir == NULL ? NULL : wb_name_get(wb, dir, record->text);

	if (name == NULL)
		return dir == NULL ? 0 : ENOMEM;
	if (name->record != NULL) {
		(void)wb_journal_free(wb, record);
		return 0;
	}
	wb_name_set(name, record->state);
	wb_name_set_claim(name, record->is_claim);
	name->record = record;
	name->entry = record->entry;
	if (name->entry.value != NULL && (name->entry.value = strdup(record->text + strlen(record->text) + 1)) == NULL)
		return ENOMEM;
	name->fields = record->fields;
	name->had = record->had;
	name->had_dir = record->had_dir;
	name->had_oid = record->had_oid;
	name->had_ctime = record->had_ctime;
	name->creator = record->creator;
	name->charge = record->charge;
	name->missed_quotas = record->missed_quotas;
	name->lacks_data = record->lacks_data;
	dir->has_lost_data |= record->follows_loss;
	name->found = record->found;
	name->fate = record->fate;
	name_enlist(wb, name);
	if (name->state == WB_NAME_PRESENT)
		name_link_object(wb, name);
	return 0;
}

/* ---- all records ---- */

/** A record that one step frees can be used again by the next, so the kinds are read first. */
static int
records_replay(struct wb_cache *wb, void *const *records, size_t nr)
{
	static int (*const steps[WB_RECORD_KIND_NR])(struct wb_cache * wb, void *record) = {loss_replay, dir_replay, data_replay,
											    unlink_replay, name_replay};
	uint32_t *kinds = calloc(nr + 1, sizeof(*kinds));
	int       rc = kinds == NULL ? ENOMEM : 0;

	for (size_t i = 0; rc == 0 && i < nr; i++)
		kinds[i] = *(const uint32_t *)records[i];
	for (uint32_t kind = 0; kind < WB_RECORD_KIND_NR; kind++) {
		for (size_t i = 0; rc == 0 && i < nr; i++) {
			size_t at = kind == WB_RECORD_NAME ? nr - 1 - i : i;

			if (kinds[at] == kind)
				rc = steps[kind](wb, records[at]);
		}
	}
	free(kinds);
	return rc;
}

static int
data_collect(struct d_hash_node *node, void *arg)
{
	struct wb_file *file = CONTAINER_OF(node, struct wb_file, node), ***end = arg;

	if (file->data_record != NULL)
		*(*end)++ = file;
	return 0;
}

/** No batch stores the data of an open file that has lost its name. */
static MAY_YIELD int
data_finish(struct wb_cache *wb, struct wb_file *file)
{
	int rc = file->data == WB_DATA_DIRTY && file->size > 0 ? wb_file_flush(wb, file) : 0;

	if (rc == ENOSPC) {
		D_ERROR("lost: the data of a removed file that is still open, because the pool is full\n");
		wb_file_lose(wb, file);
		rc = 0;
	}
	if (rc == 0)
		wb_file_put(wb, file);
	return rc;
}

static MAY_YIELD int
cache_flush(struct wb_cache *wb)
{
	struct wb_file **files = calloc(wb->files.node_nr + 1, sizeof(struct wb_file *)), **end = files;
	struct wb_lease *lease;
	int              rc = files == NULL ? ENOMEM : d_hash_foreach(&wb->files, data_collect, &end);

	while (rc == 0 && (lease = d_list_first(&wb->leases, struct wb_lease, link)) != NULL)
		rc = wb_lease_end_wait(wb, lease);
	while (rc == 0 && end > files)
		rc = data_finish(wb, *--end);
	free(files);
	return rc;
}

MAY_YIELD int
dfs_journal_start(dfs_t *dfs, struct dfs_journal *journal, void *const *records, size_t nr)
{
	struct wb_cache *wb = dfs->wb;
	int              rc;

	wb_lock(wb);
	wb->journal = journal;
	rc = records_replay(wb, records, nr);
	if (rc != 0) /* the lock stays taken, so that no task stores a part of a change */
		return rc;
	wb->is_replaying = true;
	rc = cache_flush(wb);
	wb->is_replaying = false;
	wb_unlock(wb);
	return rc;
}

int
dfs_journal_pin(dfs_t *dfs, const void *record)
{
	const struct wb_name_record *name = record;

	if (*(const uint32_t *)record != WB_RECORD_NAME || name->state != WB_NAME_PRESENT)
		return 0;
	return name->had && dfs_same_oid(name->had_oid, name->entry.oid) ? 0 : dfs_creator_pin(dfs, name->entry.oid);
}

/* ---- a journal that cannot be stored ---- */

static enum wb_record_kind
kind_of(const void *record)
{
	return *(const uint32_t *)record;
}

static const struct wb_name_record *
newest_name_find(void *const *records, size_t nr, daos_obj_id_t oid)
{
	const struct wb_name_record *newest = NULL;

	for (size_t i = 0; i < nr; i++) {
		const struct wb_name_record *name = records[i];

		if (kind_of(name) == WB_RECORD_NAME && name->state == WB_NAME_PRESENT && dfs_same_oid(name->entry.oid, oid) &&
		    (newest == NULL || name->change.nr > newest->change.nr))
			newest = name;
	}
	return newest;
}

static const char *
dir_name_find(void *const *records, size_t nr, daos_obj_id_t oid)
{
	for (size_t i = 0; i < nr; i++) {
		const struct wb_dir_record *dir = records[i];

		if (kind_of(dir) == WB_RECORD_DIR && dfs_same_oid(dir->oid, oid))
			return dir->place.name;
	}
	return "";
}

bool
dfs_journal_keep_files(void *const *records, size_t nr, dfs_unsaved_cb_t cb, void *arg)
{
	bool has_changes = false;

	for (size_t i = 0; i < nr; i++) {
		const struct wb_dir_record  *dir = records[i];
		const struct wb_data_record *data = records[i];
		const struct wb_name_record *name = NULL;

		has_changes |= kind_of(dir) != WB_RECORD_DIR || dir->mtime_state == WB_MTIME_EXPLICIT_DIRTY;
		if (kind_of(data) == WB_RECORD_DATA && data->size > 0)
			name = newest_name_find(records, nr, data->oid);
		if (name != NULL)
			cb(arg, &(struct dfs_unsaved_file){dir_name_find(records, nr, name->change.dir), name->text,
							   dfs_oid2ino(data->oid), name->entry.uid, data->bytes, data->size});
	}
	return has_changes;
}
