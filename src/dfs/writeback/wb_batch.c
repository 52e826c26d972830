/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Flushes the dirty names of a directory as one transaction, a batch. Only the last state of each name is sent, so a file that was
 * created and removed again costs nothing.
 *
 * A request can be in flight for so long that another client holds the lease when it arrives. A batch therefore inserts entries on
 * the condition that they do not exist, and reads before it replaces any. If the lease is still valid when the reply arrives, one
 * request for the whole directory is enough. Otherwise the batch reads each entry and compares it with the cached one.
 *
 * In both cases the transaction fails if another client changes those entries before the commit. It also fails if a directory that
 * it removes is not empty, or if its own directory was removed. The next attempt then merges the batch with the changes
 * of the other client (wb_conflict.c).
 *
 * If a commit gets no reply, its voucher tells the next attempt whether the batch is stored.
 */
#include "dfs/writeback/wb_cache.h"

#include "client/client_array.h"
#include "container/cont_client.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/writeback/wb_journal.h"
#include "object/client/obj_client_voucher.h"
#include "platform/platform.h"

#define WRITE_NR      32u /* files whose data is in flight at the same time */
#define TRUST_TRY_NR  3u
#define TRY_NR_MAX    100u
#define FULL_PAUSE_NS (60 * NSEC_PER_SEC)

/** True for errors after which a retry can succeed, such as an engine that is offline. */
static bool
error_is_transient(int der)
{
	return (daos_rc_is_transient(der) && der != -DER_NO_HDL) || der == -DER_NOMEM || der == -DER_TX_UNCERTAIN ||
	       der == -DER_TX_RESTART;
}

/* ---- writing file data, without the lock ---- */

struct file_write {
	struct wb_file  *file; /* NULL: this slot is idle */
	daos_handle_t    oh;
	daos_event_t     ev;
	daos_range_t     range;
	daos_array_iod_t iod;
	d_iov_t          iov;
	d_sg_list_t      sgl;
};

static int
file_write_begin(dfs_t *dfs, struct file_write *w, struct wb_file *file)
{
	int rc = dfs_array_open(dfs, file->oid, DAOS_OO_RW, file->chunk_size, &w->oh);

	if (rc != 0)
		return rc;
	w->range = (daos_range_t){.rg_len = file->size};
	w->iod = (daos_array_iod_t){.arr_nr = 1, .arr_rgs = &w->range};
	w->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &w->iov};
	d_iov_set(&w->iov, file->buf, file->size);
	rc = daos_event_init(&w->ev, DAOS_HDL_INVAL, NULL);
	if (rc == 0 && (rc = daos_array_write(w->oh, DAOS_TX_NONE, &w->iod, &w->sgl, &w->ev)) != 0)
		(void)daos_event_fini(&w->ev);
	if (rc != 0)
		(void)daos_array_close(w->oh, NULL);
	w->file = rc == 0 ? file : NULL;
	return rc;
}

static int
file_write_end(struct file_write *w)
{
	daos_epoch_t epoch = 0;
	bool         ended;
	int          rc;

	if (w->file == NULL)
		return 0;
	rc = daos_event_test(&w->ev, DAOS_EQ_WAIT, &ended);
	if (rc == 0)
		rc = w->ev.ev_error;
	if (rc == 0)
		rc = client_array_changed_at(w->oh, &epoch);
	if (rc == 0)
		w->file->epoch = epoch;
	(void)daos_event_fini(&w->ev);
	(void)daos_array_close(w->oh, NULL);
	w->file = NULL;
	return rc;
}

static void
progress_note(struct wb_cache *wb)
{
	wb->written_nr++;
	if (wb->journal != NULL && wb->journal->on_progress != NULL)
		wb->journal->on_progress(wb->journal);
}

/** Writes the cached data of @nr files in parallel. Returns a DER. DER_NOSPACE: the files without an epoch did not fit */
static int
files_write(dfs_t *dfs, struct wb_file **files, uint32_t nr)
{
	uint32_t           slot_nr = MIN_OF(nr, WRITE_NR);
	struct file_write *all = nr == 0 ? NULL : calloc(slot_nr, sizeof(*all));
	bool               is_full = false;
	int                rc = nr > 0 && all == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; all != NULL && i < nr + slot_nr; i++) {
		bool is_busy = all[i % slot_nr].file != NULL;
		int  one = file_write_end(&all[i % slot_nr]);

		if (is_busy && one == 0)
			progress_note(dfs->wb);
		is_full |= one == -DER_NOSPACE;
		if (rc == 0 && one != -DER_NOSPACE)
			rc = one;
		if (rc == 0 && i < nr)
			rc = file_write_begin(dfs, &all[i % slot_nr], files[i]);
	}
	free(all);
	return rc == 0 && is_full ? -DER_NOSPACE : rc;
}

MAY_YIELD int
wb_file_flush(struct wb_cache *wb, struct wb_file *file)
{
	int rc;

	D_ASSERT(file->data == WB_DATA_DIRTY && file->name == NULL);
	file->data = WB_DATA_FLUSHING;
	file->has_data = true;
	wb_unlock(wb);
	rc = files_write(wb->dfs, &file, 1);
	wb_lock(wb);
	file->data = WB_DATA_DIRTY;
	if (rc == 0)
		wb_file_drop_data(wb, file, WB_DATA_UNCACHED);
	ult_cond_broadcast(&wb->changed);
	return daos_der2errno(rc);
}

static bool
data_is_unsent(const struct wb_name *name)
{
	return name->file != NULL && name->file->data == WB_DATA_FLUSHING && name->file->size > 0 && name->file->epoch == 0;
}

/** Returns a DER. DER_NOSPACE: the names with `lacks_data' cannot be stored */
static MAY_YIELD int
batch_write_data(struct wb_cache *wb, struct wb_dir *dir)
{
	struct wb_file **files;
	struct wb_name  *name;
	uint32_t         nr = 0;
	int              rc;

	d_list_for_each(name, &dir->batch, link)
		nr += name->file != NULL;
	files = calloc(nr + 1, sizeof(struct wb_file *));
	if (files == NULL)
		return -DER_NOMEM;
	nr = 0;
	d_list_for_each(name, &dir->batch, link) {
		if (data_is_unsent(name) && !name->lacks_data) {
			name->file->has_data = true;
			files[nr++] = name->file;
		}
	}
	wb_unlock(wb);
	rc = files_write(wb->dfs, files, nr);
	wb_lock(wb);
	free(files);
	d_list_for_each(name, &dir->batch, link) {
		name->lacks_data |= rc == -DER_NOSPACE && data_is_unsent(name);
		if (name->file != NULL && name->file->data <= WB_DATA_CLEAN)
			wb_file_copy_mtime(name->file);
	}
	return rc;
}

/* ---- writing names, without the lock: the names of a batch do not change ---- */

/** What a batch does with the record of its directory (dfs_record.h). */
enum batch_record {
	RECORD_UNUSED, /* the batch adds no name */
	RECORD_GUARD,  /* the record was stored, and must still exist */
	RECORD_FIRST,  /* the directory was created under the lease, and the batch writes its first record */
};

/** One attempt to store the names of a batch. */
struct batch_tx {
	struct wb_cache  *wb;
	struct wb_dir    *dir;
	dfs_obj_t         obj; /* the directory, as wb_dir_object() describes it */
	enum batch_record record;
	daos_handle_t     oh, th;
	bool              compares;
	bool               missed_dir; /* a try found no directory. It may have read before the name of that was stored. */
	struct wb_merge    merge;
	struct wb_charges  charges;
	struct dc_voucher *voucher;
	bool               found; /* the engines already had the wanted entries, from an earlier attempt */
	daos_epoch_t      epoch;
};

static MAY_YIELD bool
lease_is_valid(const struct batch_tx *s)
{
	bool lease_valid;

	wb_lock(s->wb);
	lease_valid = plat_boot_ns() < s->dir->lease->until_ns;
	wb_unlock(s->wb);
	return lease_valid;
}

/** Converts the errno of a failed read into the DER of the batch. Damage and a closed handle do not pass. */
static int
read_der(int err)
{
	if (err == EINVAL)
		return -DER_NO_HDL;
	return err == ERESTART || err == EPERM || err == EIO ? daos_errno2der(err) : -DER_AGAIN;
}

/** Gives each name its fate. DER_ALREADY: the batch is stored. */
static MAY_YIELD int
names_compare(struct batch_tx *s)
{
	const struct wb_name *name;
	int                   err = wb_merge_judge(&s->merge);

	if (err == EALREADY)
		return -DER_ALREADY;
	wb_journal_fates(s->wb, s->dir);
	d_list_for_each(name, &s->dir->batch, link)
		if (name->fate == WB_FATE_ASIDE && s->record == RECORD_UNUSED)
			s->record = RECORD_GUARD;
	s->obj.record_doubted = true;
	return err == 0 ? 0 : read_der(err);
}

/** Makes the transaction fail if another client has changed a name that the batch replaces (invariant 4). */
static MAY_YIELD int
names_verify(struct batch_tx *s)
{
	const struct wb_name *name;
	daos_epoch_t          newest;
	bool                  replaces = false;
	int                   rc;

	if (s->compares)
		return names_compare(s);
	d_list_for_each(name, &s->dir->batch, link)
		replaces |= name->had;
	rc = replaces ? daos_obj_query_max_epoch(s->oh, s->th, &newest, NULL) : 0;
	s->compares = daos_rc_is_damage(rc) || (rc == 0 && replaces && !lease_is_valid(s));
	return s->compares ? names_compare(s) : rc;
}

/** Removes the records of the directories that the batch removes. DER_EXIST: one is not known to be empty. */
static int
dirs_retire(const struct batch_tx *s)
{
	const struct wb_name *name;
	int                   err = 0;

	d_list_for_each(name, &s->dir->batch, link)
		if (err == 0 && name->fate == WB_FATE_STORE && name->had_dir && !wb_name_is_stored(name))
			err = dfs_dir_retire(s->wb->dfs, s->th, name->had_oid);
	if (err == ENOTEMPTY || err == EIO)
		return -DER_EXIST;
	return err == 0 ? 0 : read_der(err);
}

/** The caller holds the lock. */
static enum batch_record
record_choose(const struct wb_dir *dir)
{
	const struct wb_name *name;
	bool                  adds = false;

	d_list_for_each(name, &dir->batch, link)
		adds |= !name->had && name->state == WB_NAME_PRESENT;
	if (!adds)
		return RECORD_UNUSED;
	return dir->depth == 0 || dir->has_record ? RECORD_GUARD : RECORD_FIRST;
}

/**
 * Can another client have removed the new directory of @s by now? It can if the lease has expired and the directory's name is
 * stored. If that name is in a batch, this waits for the outcome. Returns a DER.
 */
static MAY_YIELD int
new_dir_is_exposed(const struct batch_tx *s, bool *ret_exposed)
{
	struct wb_dir *dir = s->dir;
	int            err = 0;

	wb_lock(s->wb);
	*ret_exposed = plat_boot_ns() >= dir->lease->until_ns;
	if (*ret_exposed && dir->entry != NULL && !wb_name_is_stored(dir->entry)) {
		struct wb_dir *parent = dir->entry->dir;

		*ret_exposed = dir->entry->in_batch;
		parent->refs++;
		err = *ret_exposed ? wb_batch_flush(s->wb, parent) : 0;
		wb_dir_put(parent);
	}
	wb_unlock(s->wb);
	return err == 0 ? 0 : -DER_AGAIN;
}

/** Converts the errno of a step on the record into the DER of the batch. */
static int
record_der(int err)
{
	if (err == ENOENT)
		return -DER_NONEXIST;
	return err == 0 ? 0 : read_der(err);
}

/**
 * The commit can arrive long after the lease has expired. So the transaction first reads the directory, and then fails if another
 * client removes it. If that may have happened before the read, the transaction also reads the directory's entry.
 */
static MAY_YIELD int
record_write_first(struct batch_tx *s)
{
	struct dfs_place place = dfs_obj_place(&s->obj);
	daos_epoch_t     newest;
	bool             is_exposed = false;
	int              rc = D_PLANTED(D_PLANTED_BLIND_RECORD) ? 0 : daos_obj_query_max_epoch(s->oh, s->th, &newest, NULL);

	if (rc == 0)
		rc = new_dir_is_exposed(s, &is_exposed);
	if (rc != 0)
		return rc;
	s->obj.record_doubted = true;
	return record_der(is_exposed ? dfs_dir_require(&s->obj, s->th, NULL)
				     : dfs_record_put(s->wb->dfs, s->th, s->obj.oid, &place));
}

/** Makes the transaction fail with DER_NONEXIST if another client has removed the directory. */
static MAY_YIELD int
record_use(struct batch_tx *s)
{
	if (s->merge.dir_is_removed)
		return 0;
	if (s->record == RECORD_FIRST)
		return record_write_first(s);
	return s->record == RECORD_GUARD ? record_der(dfs_dir_require(&s->obj, s->th, NULL)) : 0;
}

static int
name_store(struct batch_tx *s, const struct wb_name *name)
{
	int err;

	if (name->fate != WB_FATE_STORE)
		return name->fate == WB_FATE_ASIDE ? wb_merge_store_aside(&s->merge, name) : 0;
	if (name->fields != 0)
		return dfs_entry_change_tx(s->oh, s->th, name->text, name->fields, &name->entry);
	err = name->had ? dfs_entry_remove(s->oh, s->th, name->text) : 0;
	return err == 0 && name->state == WB_NAME_PRESENT ? dfs_entry_insert_tx(s->oh, s->th, name->text, &name->entry) : err;
}

/** Puts the unlinked files on the list of orphans, except for closed ones of which nothing was ever stored. Returns a DER. */
static MAY_YIELD int
orphans_add(const struct batch_tx *s)
{
	struct wb_file *file;
	int             err = 0;

	d_list_for_each(file, &s->dir->batch_unlinked, link) {
		const struct wb_name *old = wb_batch_old_name(s->dir, file->oid);
		const char           *text = old != NULL && old->fate == WB_FATE_STORE ? old->text : NULL;
		struct dfs_gone       gone;
		bool                  is_orphan;

		wb_lock(s->wb);
		is_orphan = S_ISREG(file->mode) && (file->named ? text != NULL : file->has_data || !file->closed);
		file->has_data |= is_orphan;
		wb_unlock(s->wb);
		if (!is_orphan || err != 0)
			continue;
		err = dfs_orphan_add(s->wb->dfs, s->th, s->oh, file->was_plain ? NULL : text, &file->last_entry, &gone);
		if (err == EIO) /* its extended attributes are unreadable */
			err = dfs_orphan_add(s->wb->dfs, s->th, s->oh, NULL, &file->last_entry, &gone);
		file->gone.kind = gone.kind;
	}
	return err == 0 ? 0 : read_der(err);
}

static MAY_YIELD int
names_try(struct batch_tx *s)
{
	const struct wb_name *name;
	int                   rc = daos_tx_open(s->wb->dfs->coh, &s->th, DAOS_TF_COND_AT_COMMIT, NULL), err = 0;

	if (rc != 0)
		return rc;
	dc_tx_set_voucher(client_current(), s->th, s->voucher);
	s->merge.th = s->th;
	s->merge.substitute = DAOS_OBJ_NIL;
	rc = names_verify(s);
	if (rc == 0 && (rc = record_use(s)) == -DER_NONEXIST) {
		s->merge.dir_is_removed = s->missed_dir;
		s->missed_dir = s->compares = true;
		rc = -DER_TX_RESTART;
	}
	d_list_for_each(name, &s->dir->batch, link)
		if (rc == 0 && err == 0)
			err = name_store(s, name);
	if (rc == 0 && err == 0)
		err = wb_charges_store(&s->merge, &s->charges);
	if (rc == 0 && err == 0)
		rc = dirs_retire(s) ?: orphans_add(s);
	if (rc == 0 && err != 0) {
		rc = err == EEXIST ? -DER_EXIST : read_der(err);
	} else if (rc == 0) {
		rc = daos_tx_commit(s->th, NULL);
		s->dir->commit_in_doubt |= rc != -DER_TX_RESTART && error_is_transient(rc);
	}
	if ((rc == 0 || rc == -DER_ALREADY) && dc_tx_epoch(client_current(), s->th, NULL, &s->epoch) != 0)
		s->epoch = 0; /* the changes cancelled each other out */
	(void)daos_tx_close(s->th, NULL);
	s->found = rc == -DER_ALREADY;
	return s->found ? 0 : rc;
}

static MAY_YIELD int
names_store(struct batch_tx *s)
{
	int rc =
		dc_voucher_redeem(s->wb->dfs->coh, s->voucher) ?: dfs_holder_open(s->wb->dfs->coh, s->dir->oid, DAOS_OO_RW, &s->oh);

	if (rc != 0)
		return rc;
	s->merge.is_stored = s->voucher->state == DC_VOUCHER_DONE;
	s->obj.oh = s->oh;
	rc = -DER_TX_RESTART;
	for (uint32_t nr = 0; rc == -DER_TX_RESTART && nr < TRY_NR_MAX; nr++) {
		s->compares |= nr == TRUST_TRY_NR; /* the attributes of other names keep changing */
		rc = names_try(s);
		if (rc == -DER_NOSPACE && !d_list_empty(&s->dir->batch_unlinked)) {
			dfs_orphans_note_full(s->wb->dfs);
			rc = names_try(s);
		}
		if ((rc == -DER_EXIST || rc == -DER_NONEXIST) && nr + 1 < TRY_NR_MAX) {
			s->compares = true;
			rc = -DER_TX_RESTART;
		}
	}
	(void)daos_obj_close(s->oh, NULL);
	return rc;
}

/* ---- starting and finishing a batch ---- */

static void
batch_add_dirty(struct wb_dir *dir)
{
	struct wb_name *name;

	d_list_for_each(name, &dir->dirty, link) {
		name->in_batch = true;
		if (name->file != NULL && name->file->data == WB_DATA_DIRTY)
			name->file->data = WB_DATA_FLUSHING;
	}
	d_list_splice_tail(&dir->dirty, &dir->batch);
	d_list_splice_tail(&dir->unlinked, &dir->batch_unlinked);
	dir->weight = 0;
}

bool
wb_batch_start(struct wb_dir *dir)
{
	if (dir->batch_state != WB_BATCH_NONE || d_list_empty(&dir->dirty))
		return false;
	batch_add_dirty(dir);
	dir->batch_state = WB_BATCH_STARTED;
	return true;
}

static void
name_report_aside(struct wb_cache *wb, const struct wb_merge *merge, struct wb_name *name)
{
	struct wb_dir *dir = name->dir;

	if (merge->dir_is_removed)
		D_ERROR("conflict: another client has removed directory \"%s\", so \"%s\" is kept in \"/%s\"\n", dir->name,
			name->text, merge->substitute_place.name);
	else
		D_ERROR("conflict: \"%s\" in directory \"%s\" cannot have that name, and is kept as \"%s\"\n", name->text,
			dir->name, wb_merge_place(merge, name).name);
	if (merge->dir_is_removed && wb->end_ops != NULL)
		wb->end_ops->on_object(wb->end_arg, wb->dfs->root.oid, 0);
	wb_name_report_file(wb, name, WB_LOSS_ASIDE);
	if (name->child != NULL) {
		name->child->state = WB_DIR_ASIDE;
		wb_loss_record(wb, name->child->oid, WB_LOSS_DIR);
	}
	wb_name_set(name, WB_NAME_UNKNOWN);
}

static void
name_keep_data(struct wb_cache *wb, const struct wb_name *name)
{
	if (name->file != NULL && name->file->data <= WB_DATA_FLUSHING && name->file->size > 0 && wb->on_unsaved != NULL)
		wb->on_unsaved(wb->unsaved_arg,
			       &(struct dfs_unsaved_file){name->dir->name, name->text, dfs_oid2ino(name->entry.oid),
							  name->entry.uid, name->file->buf, name->file->size});
}

static int
file_keep_data(struct d_hash_node *node, void *wb)
{
	const struct wb_file *file = CONTAINER_OF(node, struct wb_file, node);

	if (file->name != NULL)
		name_keep_data(wb, file->name);
	return 0;
}

/** The lock stays taken, so that no other task keeps a file a second time. */
MAY_YIELD void
dfs_leases_abandon(dfs_t *dfs)
{
	wb_lock(dfs->wb);
	(void)d_hash_foreach(&dfs->wb->files, file_keep_data, dfs->wb);
}

static void
name_lose(struct wb_cache *wb, struct wb_name *name)
{
	bool        is_there = name->state == WB_NAME_PRESENT;
	bool        is_amended = wb_name_is_stored(name);
	const char *what = is_there ? "made" : "removed";

	if (name->had || is_there)
		D_ERROR("lost: \"%s\" was %s in directory \"%s\"\n", name->text, is_amended ? "changed" : what, name->dir->name);
	name_keep_data(wb, name);
	if (name->file != NULL && !name->file->named) /* even if its data is stored, no name leads to it */
		wb_name_report_file(wb, name, WB_LOSS_ORPHAN);
	else if (is_there && (S_ISREG(name->entry.mode) || S_ISDIR(name->entry.mode)))
		wb_loss_record(wb, name->entry.oid, WB_LOSS_OWN);
	if (name->child != NULL && !is_amended) {
		name->child->state = WB_DIR_ORPHANED;
		wb_loss_record(wb, name->child->oid, WB_LOSS_ORPHAN);
	}
	wb_name_set(name, WB_NAME_UNKNOWN);
}

/**
 * Completes the unlink of @file after its batch. With @unlink_lost the object may still have a name or entries, and is not
 * destroyed.
 */
static void
unlink_finish(struct wb_cache *wb, struct wb_file *file, bool unlink_lost)
{
	struct wb_dir *dir = file->as_dir;

	d_list_del(&file->link);
	file->unlink = unlink_lost ? WB_UNLINK_LOST : WB_UNLINK_STORED;
	file->as_dir = NULL;
	if (dir != NULL && dir->lease != NULL && !wb_dir_is_dirty(dir))
		wb_dir_evict(wb, dir);
	if (dir != NULL)
		wb_dir_put(dir);
	if (file->closed && file->has_data && !unlink_lost)
		wb_delete_queue(wb, file);
	else if (unlink_lost && !file->closed) /* without the record, the last close would destroy the file */
		d_list_add_tail(&file->link, &wb->retained);
	else
		wb_file_put(wb, file);
}

/** Did the batch leave the old name of @file alone? The file may then have a name. */
static bool
unlink_is_dropped(const struct wb_dir *dir, const struct wb_file *file)
{
	const struct wb_name *old = wb_batch_old_name(dir, file->oid);

	return old != NULL && old->fate != WB_FATE_STORE;
}

static void
name_finish(struct wb_cache *wb, const struct wb_merge *merge, struct wb_name *name)
{
	if (name->fate == WB_FATE_DROP) {
		name_lose(wb, name);
	} else if (name->file != NULL) {
		name->file->named = true;
		if (name->file->data == WB_DATA_FLUSHING)
			wb_file_drop_data(wb, name->file, WB_DATA_CLEAN);
	}
	if (name->fate == WB_FATE_ASIDE)
		name_report_aside(wb, merge, name);
	wb_name_mark_clean(wb, name);
}

/**
 * Finishes a batch. If @rc is 0, each name has met its fate, and otherwise all are dropped. If an earlier attempt has stored the
 * batch, another client may have renamed the files that it unlinks.
 */
static void
batch_end(struct batch_tx *s, int rc)
{
	struct wb_cache *wb = s->wb;
	struct wb_dir   *dir = s->dir;
	bool             lease_valid = plat_boot_ns() < dir->lease->until_ns, is_whole = true;
	struct wb_name  *name;
	struct wb_file  *file;

	if (rc != 0) {
		D_ERROR("changes of directory \"%s\" that were not synced are lost: %s\n", dir->name, d_errdesc(rc));
		batch_add_dirty(dir);
	}
	d_list_for_each(name, &dir->batch, link) {
		bool is_refused = rc == -DER_NOSPACE || name->lacks_data;

		name->fate = rc == 0 ? name->fate : WB_FATE_DROP;
		is_whole &= name->fate == WB_FATE_STORE || name->fate == WB_FATE_SKIP;
		if (name->fate == WB_FATE_DROP && name->file == NULL && wb_batch_old_name(dir, name->entry.oid) == NULL)
			wb_name_report_file(wb, name, WB_LOSS_ORPHAN); /* a replayed name of a new file */
		if (is_refused)
			wb->full_ns = plat_boot_ns() + FULL_PAUSE_NS;
		if (name->fate != WB_FATE_STORE && name->is_claim && (name->found == WB_FOUND_CHANGED || s->merge.dir_is_removed))
			wb_claim_lose(wb, name, WB_CLAIM_OF_MOUNT);
		else if (name->fate != WB_FATE_STORE && name->is_claim && is_refused) /* The user must be able to free space. */
			wb_claim_lose(wb, name, WB_CLAIM_OF_DIR);
		dir->has_lost_data |= name->lacks_data;
	}
	dir->has_lost_data &= !d_list_empty(&dir->dirty);
	if (!lease_valid)
		wb->late_ns = plat_boot_ns();
	if (!is_whole) {
		wb_loss_record(wb, dir->oid, WB_LOSS_DIR);
		dir->complete = false;
		dir->mtime_state = WB_MTIME_UNKNOWN;
		wb_lease_end(wb, dir->lease);
	}
	dc_voucher_drop(client_current(), wb_journal_voucher(wb, dir));
	wb_journal_done(wb, dir);
	while ((file = d_list_first(&dir->batch_unlinked, struct wb_file, link)) != NULL) {
		file->has_data |= !lease_valid && S_ISREG(file->mode); /* another client may have written to the file */
		unlink_finish(wb, file,
			      rc != 0 || (s->found && !lease_valid) || (s->compares && unlink_is_dropped(dir, file)) ||
				      (S_ISDIR(file->mode) && (!lease_valid || (file->as_dir != NULL && !file->as_dir->complete))));
	}
	while ((name = d_list_first(&dir->batch, struct wb_name, link)) != NULL)
		name_finish(wb, &s->merge, name);
	dir->batch_state = WB_BATCH_NONE;
	dir->commit_in_doubt = false;
	dir->done_nr++;
}

/** A crash must not leave charges of files that no path leads to. Returns a DER. */
static MAY_YIELD int
own_name_flush(struct wb_cache *wb, const struct wb_dir *dir)
{
	int err = 0;

	while (err == 0 && dir->entry != NULL && !wb_name_is_stored(dir->entry)) {
		struct wb_dir *parent = dir->entry->dir;

		parent->refs++;
		err = wb_batch_flush(wb, parent);
		wb_dir_put(parent);
	}
	return err == 0 ? 0 : -DER_AGAIN;
}

/** Stores the started batch: removed directories first, then file data, then names. Returns a DER. */
static MAY_YIELD int
batch_store(struct batch_tx *s)
{
	struct wb_cache *wb = s->wb;
	struct wb_dir   *dir = s->dir;
	struct wb_file  *file;
	int              rc = 0;

	d_list_for_each(file, &dir->batch_unlinked, link)
		if (rc == 0 && file->as_dir != NULL && wb_dir_flush(wb, file->as_dir) != 0)
			rc = -DER_AGAIN;
	if (rc == 0 && wb_batch_has_charges(dir))
		rc = own_name_flush(wb, dir);
	if (rc == 0 && !D_PLANTED(D_PLANTED_NAME_FIRST))
		rc = batch_write_data(wb, dir);
	if (rc != 0 && rc != -DER_NOSPACE)
		return rc;
	s->compares = rc != 0 || dir->batch_state == WB_BATCH_COMMITTING; /* an earlier attempt may have stored the names */
	s->compares |= dir->has_lost_data;
	s->obj = wb_dir_object(wb, dir);
	s->merge = (struct wb_merge){.dir = dir, .dir_obj = &s->obj};
	s->record = record_choose(dir);
	s->voucher = wb_journal_voucher(wb, dir);
	if (dir->batch_state != WB_BATCH_COMMITTING) /* It is that of the last batch, until the journal has this one. */
		s->voucher->state = DC_VOUCHER_BLANK;
	dir->batch_state = WB_BATCH_COMMITTING;
	wb_journal_commit(wb, dir);
	wb_unlock(wb);
	rc = names_store(s);
	if (rc == 0)
		wb_charges_commit(&s->merge, &s->charges, !lease_is_valid(s));
	dfs_delta_cancel(wb->dfs, &s->charges.delta);
	wb_lock(wb);
	dir->epoch = MAX_OF(dir->epoch, s->epoch);
	dir->has_record |= rc == 0 && s->record != RECORD_UNUSED;
	return rc == 0 && D_PLANTED(D_PLANTED_NAME_FIRST) ? batch_write_data(wb, dir) : rc;
}

static MAY_YIELD int
batches_flush(struct wb_cache *wb, struct wb_dir *dir, uint64_t wanted_nr)
{
	int rc = 0;

	while (rc == 0 && dir->done_nr < wanted_nr && wb_dir_is_dirty(dir)) {
		struct batch_tx s = {.wb = wb, .dir = dir};

		if (wb_batch_is_flushing(dir)) {
			wb_wait(wb, &wb->changed, NSEC_PER_SEC);
			continue;
		}
		(void)wb_batch_start(dir);
		dir->batch_state = dir->batch_state == WB_BATCH_STARTED ? WB_BATCH_WRITING : WB_BATCH_COMMITTING;
		rc = batch_store(&s);
		dir->batch_state = dir->batch_state == WB_BATCH_WRITING ? WB_BATCH_STARTED : WB_BATCH_IN_DOUBT;
		if (rc == 0 || !error_is_transient(rc) || wb->stopping) {
			batch_end(&s, rc);
			rc = 0;
		}
		ult_cond_broadcast(&wb->changed);
	}
	return rc == 0 ? 0 : ETIMEDOUT; /* The batch is kept. EIO would make a caller drop a buffered write that waits for it. */
}

MAY_YIELD int
wb_dir_flush(struct wb_cache *wb, struct wb_dir *dir)
{
	return batches_flush(wb, dir, dir->done_nr + (dir->batch_state != WB_BATCH_NONE) + !d_list_empty(&dir->dirty));
}

MAY_YIELD int
wb_batch_flush(struct wb_cache *wb, struct wb_dir *dir)
{
	return batches_flush(wb, dir, dir->done_nr + 1);
}

MAY_YIELD int
wb_path_flush(struct wb_cache *wb, struct wb_dir *dir, bool all)
{
	int rc = all ? wb_dir_flush(wb, dir) : 0;

	dir->refs++;
	while (rc == 0 && dir->state != WB_DIR_ORPHANED && dir->entry != NULL) {
		struct wb_dir *above = dir->entry->dir;

		above->refs++;
		if (!d_list_empty(&dir->entry->link))
			rc = wb_dir_flush(wb, above);
		rc = rc == 0 && (dir->state == WB_DIR_ORPHANED || dir->state == WB_DIR_ASIDE) ? EIO : rc;
		wb_dir_put(dir);
		dir = above;
	}
	rc = rc == 0 && dir->state == WB_DIR_ORPHANED ? EIO : rc;
	wb_dir_put(dir);
	return rc;
}

/* ---- the mtime of a directory ---- */

/**
 * Caches the entry of @dir again after the call that stored @stored invalidated it. If that call was the only one since @version,
 * nothing else in the entry has changed.
 */
static void
entry_recache(struct wb_cache *wb, const struct wb_dir *dir, uint32_t version, const struct dfs_entry *stored)
{
	struct wb_name *name = dir->entry;

	if (name == NULL || name->state != WB_NAME_UNKNOWN || name->version != version + 1 ||
	    !wb_dir_accepts_changes(wb, name->dir))
		return;
	wb_name_set(name, WB_NAME_PRESENT);
	name->entry.mtime = stored->mtime;
	name->entry.epoch = stored->epoch;
}

/**
 * Without this update the directory's mtime would jump to the time of its last batch. An mtime that a program set explicitly is
 * stored even if the lease has expired.
 */
MAY_YIELD void
wb_mtime_flush(struct wb_cache *wb, struct wb_dir *dir)
{
	dfs_obj_t        obj;
	struct dfs_entry entry = {0};
	bool             was_set, was_known;
	uint32_t         version;
	int              rc;

	while (dir->mtime_flushing)
		wb_wait(wb, &wb->changed, NSEC_PER_SEC);
	if (!wb_mtime_is_dirty(dir) || wb_dir_is_dirty(dir))
		return;
	was_set = wb_mtime_is_explicit(dir);
	wb_mtime_set_dirty(dir, false);
	if (!wb_dir_is_valid(dir) && !was_set)
		return;
	obj = wb_dir_object(wb, dir);
	entry.mtime = dir->mtime;
	entry.epoch = dir->epoch;
	was_known = dir->entry != NULL && dir->entry->state == WB_NAME_PRESENT;
	version = was_known ? dir->entry->version : 0;
	dir->mtime_flushing = true;
	wb_unlock(wb);
	rc = dfs_obj_change(wb->dfs, &obj, DFS_FIELDS_MTIME, &entry);
	wb_lock(wb);
	if (rc == 0 && was_known)
		entry_recache(wb, dir, version, &entry);
	if (rc != 0 && was_set && dir->state != WB_DIR_REMOVED) {
		D_ERROR("lost: the modification time that was set for directory \"%s\": %s\n", dir->name, strerror(rc));
		wb_loss_record(wb, dir->oid, WB_LOSS_DIR);
	}
	dir->mtime_flushing = false;
	wb_journal_dir(wb, dir);
	ult_cond_broadcast(&wb->changed);
}
