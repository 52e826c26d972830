/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writes the journal while the cache changes. wb_replay.c reads it. */
#include "dfs/writeback/wb_records.h"

#include "dfs/names/dfs_voucher.h"

static bool
has_changes(const struct wb_cache *wb)
{
	return wb->journal != NULL && wb->journal->has_changes;
}

static void *
record_make(struct wb_cache *wb, enum wb_record_kind kind, size_t bytes)
{
	uint32_t *record = wb->journal->make(wb->journal, bytes);

	*record = kind;
	return record;
}

void *
wb_journal_free(struct wb_cache *wb, void *record)
{
	if (record != NULL)
		wb->journal->free(wb->journal, record);
	return NULL;
}

struct wb_loss_record *
wb_journal_loss(struct wb_cache *wb, struct wb_loss_record *old, daos_obj_id_t oid, unsigned kinds, uid_t uid)
{
	struct wb_loss_record *record;

	if (wb->journal == NULL)
		return NULL;
	record = record_make(wb, WB_RECORD_LOSS, sizeof(*record));
	*record = (struct wb_loss_record){WB_RECORD_LOSS, kinds, oid, uid};
	wb->journal->publish(wb->journal, record);
	(void)wb_journal_free(wb, old);
	return record;
}

void
wb_journal_dir(struct wb_cache *wb, struct wb_dir *dir)
{
	struct wb_dir_record *record;

	if (wb->journal == NULL || dir == NULL || dir->lease == NULL || (dir->depth > 0 && !has_changes(wb)))
		return;
	record = dir->record != NULL ? dir->record : record_make(wb, WB_RECORD_DIR, sizeof(*record));
	record->depth = dir->depth;
	record->oid = dir->oid;
	record->place.dir = dir->parent_oid;
	strcpy(record->place.name, dir->name);
	record->lease_serial = dir->lease->serial;
	record->until_ns = dir->lease->until_ns;
	record->has_record = dir->has_record;
	record->epoch = dir->epoch;
	record->mtime = dir->mtime;
	if (has_changes(wb) && (!dir->mtime_flushing || wb_mtime_is_dirty(dir)))
		record->mtime_state = dir->mtime_state;
	if (dir->record == NULL)
		wb->journal->publish(wb->journal, record);
	dir->record = record;
}

void
wb_journal_data(struct wb_cache *wb, struct wb_file *file, size_t at, size_t bytes)
{
	struct wb_data_record *old = file->data_record, *record = old;

	if (!has_changes(wb))
		return;
	if (old == NULL || old->capacity < file->size) {
		record = record_make(wb, WB_RECORD_DATA, sizeof(*record) + file->capacity);
		record->mode = file->mode;
		record->oid = file->oid;
		record->chunk_size = file->chunk_size;
		record->capacity = file->capacity;
		at = 0;
		bytes = file->size;
	}
	if (bytes > 0)
		memcpy(record->bytes + at, file->buf + at, bytes);
	record->mtime = file->mtime;
	record->size = file->size;
	if (record == old)
		return;
	wb->journal->publish(wb->journal, record);
	file->data_record = record;
	(void)wb_journal_free(wb, old);
}

/** The next process stores what the journal has. So the call has taken effect, although no engine knows of it yet. */
void
wb_journal_truncation(struct wb_cache *wb, struct wb_file *file)
{
	struct dfs_vouchers *vouchers = dfs_vouchers_get();

	if (vouchers != NULL)
		vouchers->size.last.state = DC_VOUCHER_UNKNOWN;
	wb_journal_data(wb, file, 0, 0);
	if (vouchers != NULL)
		vouchers->size.last.state = DC_VOUCHER_DONE;
}

/* ---- names ---- */

static void *
change_make(struct wb_cache *wb, const struct wb_dir *dir, enum wb_record_kind kind, size_t bytes)
{
	struct wb_change *change = record_make(wb, kind, bytes);

	change->dir = dir->oid;
	change->nr = dir->record->last_nr + 1;
	return change;
}

static void
mtime_save(const struct wb_name *name)
{
	const struct wb_file *file = name->file;

	if (file == NULL || file->data > WB_DATA_CLEAN)
		return;
	name->record->entry.mtime = file->mtime;
	name->record->entry.epoch = file->epoch;
	if (file->data_record != NULL)
		file->data_record->mtime = file->mtime;
}

/** Returns the previous record. */
static struct wb_name_record *
name_save(struct wb_cache *wb, struct wb_name *name)
{
	const char            *link = name->entry.value != NULL ? name->entry.value : "";
	struct wb_name_record *old = name->record, *record;

	record = name->record = change_make(wb, name->dir, WB_RECORD_NAME, sizeof(*record) + strlen(name->text) + strlen(link) + 2);
	record->state = name->state;
	record->fields = name->fields;
	record->entry = name->entry;
	record->had = name->had;
	record->had_dir = name->had_dir;
	record->had_oid = name->had_oid;
	record->had_ctime = name->had_ctime;
	record->is_claim = name->is_claim;
	record->creator = name->creator;
	record->charge = name->charge;
	record->missed_quotas = name->missed_quotas;
	strcpy(stpcpy(record->text, name->text) + 1, link);
	mtime_save(name);
	wb->journal->publish(wb->journal, record);
	return old;
}

/** A change unlinks at most one object, which is then the last of the list. */
static void
unlink_save(struct wb_cache *wb, struct wb_dir *dir)
{
	struct wb_file *file = d_list_empty(&dir->unlinked) ? NULL : d_list_entry(dir->unlinked.prev, struct wb_file, link);
	struct wb_unlink_record *record;

	if (file == NULL || file->unlink_record != NULL)
		return;
	record = file->unlink_record = change_make(wb, dir, WB_RECORD_UNLINK, sizeof(*record));
	record->entry = file->last_entry;
	record->named = file->named;
	record->has_data = file->has_data;
	record->was_plain = file->was_plain;
	wb->journal->publish(wb->journal, record);
}

void
wb_journal_names(struct wb_cache *wb, struct wb_name *name, struct wb_name *second)
{
	struct wb_name_record *old, *second_old;

	if (!has_changes(wb))
		return;
	wb_journal_dir(wb, name->dir);
	wb_journal_dir(wb, name->child);
	old = name_save(wb, name);
	second_old = second == NULL ? NULL : name_save(wb, second);
	unlink_save(wb, name->dir);
	name->dir->record->last_nr++;
	(void)wb_journal_free(wb, old);
	(void)wb_journal_free(wb, second_old);
}

/** See wb_journal_truncation(). */
void
wb_journal_rename(struct wb_cache *wb, struct wb_name *from, struct wb_name *to)
{
	struct dfs_vouchers *vouchers = dfs_vouchers_get();

	if (vouchers != NULL)
		vouchers->names.state = DC_VOUCHER_UNKNOWN;
	wb_journal_names(wb, from, to);
	if (vouchers != NULL)
		vouchers->names.state = DC_VOUCHER_DONE;
}

/** A record may end before its voucher. The one in memory is blank at first, so the batch then compares its names. */
struct dc_voucher *
wb_journal_voucher(struct wb_cache *wb, struct wb_dir *dir)
{
	bool is_saved = has_changes(wb) && wb->journal->bytes(wb->journal, dir->record) >= sizeof(*dir->record);

	return is_saved ? &dir->record->voucher : &dir->voucher;
}

/** Once its name is stored, other clients can write to a file. The next process must then not write the old data again. */
void
wb_journal_commit(struct wb_cache *wb, struct wb_dir *dir)
{
	struct wb_name *name;
	uint64_t        nr = 0;

	if (!has_changes(wb))
		return;
	d_list_for_each(name, &dir->batch, link) {
		nr = MAX_OF(nr, name->record->change.nr);
		name->record->charge = name->charge;
		mtime_save(name);
		if (name->file != NULL && !name->lacks_data)
			name->file->data_record = wb_journal_free(wb, name->file->data_record);
	}
	dir->record->sent_nr = nr;
}

/** If the next process finds the batch stored, it must still report the names that were dropped or stored aside. */
MAY_YIELD void
wb_journal_fates(struct wb_cache *wb, struct wb_dir *dir)
{
	struct wb_name *name;

	if (!has_changes(wb))
		return;
	wb_lock(wb);
	d_list_for_each(name, &dir->batch, link) {
		name->record->lacks_data = name->lacks_data;
		name->record->found = (uint8_t)name->found;
		name->record->fate = (uint8_t)name->fate;
	}
	wb_unlock(wb);
}

void
wb_journal_done(struct wb_cache *wb, struct wb_dir *dir)
{
	struct wb_name *name;
	struct wb_file *file;
	uint64_t        nr = 0;

	if (!has_changes(wb))
		return;
	wb_journal_dir(wb, dir);
	d_list_for_each(name, &dir->batch, link)
		nr = MAX_OF(nr, name->record->change.nr);
	d_list_for_each(file, &dir->batch_unlinked, link)
		wb_journal_dir(wb, file->as_dir);
	d_list_for_each(name, &dir->dirty, link)
		name->record->follows_loss = dir->has_lost_data;
	dir->record->done_nr = nr;
	d_list_for_each(name, &dir->batch, link)
		name->record = wb_journal_free(wb, name->record);
	d_list_for_each(file, &dir->batch_unlinked, link)
		file->unlink_record = wb_journal_free(wb, file->unlink_record);
}
