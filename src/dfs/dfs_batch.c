/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Batches: all changes of a directory that are unsent, as one transaction. Of each name only the last state is sent, so what was
 * made and removed again costs nothing.
 *
 * A request may be under way for long, and the lease be another's when it arrives. So an entry is inserted on the condition that
 * there is none, and before any is replaced the transaction reads: the whole directory with one request if the lease lasts beyond
 * the answer, else each entry, which is compared with what memory knew. Either way it fails if somebody changes that before the
 * commit. So it does if a directory that it removes is not empty. A batch that meets another's change is lost, and so are the later
 * ones of its directory.
 */
#include "dfs/dfs_kept.h"

#include "client/client_array.h"
#include "platform/platform.h"

#define WRITE_NR      32u /* files whose bytes are under way at once */
#define TRUST_TRY_NR  3u
#define TRY_NR_MAX    100u
#define FULL_PAUSE_NS (60 * NSEC_PER_SEC)

/** Engines are away, and may come back. */
static bool
is_passing(int der)
{
	return (daos_rc_is_transient(der) && der != -DER_NO_HDL) || der == -DER_NOMEM || der == -DER_TX_UNCERTAIN ||
	       der == -DER_TX_RESTART;
}

/* ---- bytes; without the lock ---- */

struct writing {
	struct kept_file *file; /* NULL: idle */
	daos_handle_t     oh;
	daos_event_t      ev;
	daos_range_t      range;
	daos_array_iod_t  iod;
	d_iov_t           iov;
	d_sg_list_t       sgl;
};

static int
writing_begin(dfs_t *dfs, struct writing *w, struct kept_file *file)
{
	int rc = daos_array_open_with_attr(dfs->coh, file->oid, DAOS_TX_NONE, DAOS_OO_RW, 1, file->chunk_size, &w->oh, NULL);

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
writing_end(struct writing *w)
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

/** Returns a DER. */
static int
files_write(dfs_t *dfs, struct kept_file **files, uint32_t nr)
{
	struct writing *all = nr == 0 ? NULL : calloc(MIN_OF(nr, WRITE_NR), sizeof(*all));
	int             rc = nr > 0 && all == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		rc = writing_end(&all[i % WRITE_NR]);
		if (rc == 0)
			rc = writing_begin(dfs, &all[i % WRITE_NR], files[i]);
	}
	for (uint32_t i = 0; all != NULL && i < MIN_OF(nr, WRITE_NR); i++) {
		int one = writing_end(&all[i]);

		rc = rc != 0 ? rc : one;
	}
	free(all);
	return rc;
}

int
kept_file_send(struct dfs_leases *ls, struct kept_file *file)
{
	int rc;

	D_ASSERT(file->data == KEPT_HELD && file->name == NULL);
	file->data = KEPT_SENDING;
	file->has_data = true;
	kept_unlock(ls);
	rc = files_write(ls->dfs, &file, 1);
	kept_lock(ls);
	file->data = KEPT_HELD;
	if (rc == 0)
		kept_file_become(ls, file, KEPT_FREE);
	ult_cond_broadcast(&ls->changed);
	return daos_der2errno(rc);
}

static int
batch_bytes(struct dfs_leases *ls, struct kept_dir *dir)
{
	struct kept_file **files;
	struct kept_name  *name;
	uint32_t           nr = 0;
	int                rc;

	d_list_for_each(name, &dir->batch, link)
		nr += name->file != NULL;
	files = calloc(nr + 1, sizeof(struct kept_file *));
	if (files == NULL)
		return -DER_NOMEM;
	nr = 0;
	d_list_for_each(name, &dir->batch, link) {
		if (name->file != NULL && name->file->data == KEPT_SENDING && name->file->size > 0 && name->file->epoch == 0) {
			name->file->has_data = true;
			files[nr++] = name->file;
		}
	}
	kept_unlock(ls);
	rc = files_write(ls->dfs, files, nr);
	kept_lock(ls);
	free(files);
	d_list_for_each(name, &dir->batch, link)
		if (name->file != NULL && name->file->data <= KEPT_SENT)
			kept_file_stamp(name->file);
	return rc;
}

/* ---- names; without the lock: those of a batch do not change ---- */

struct sending {
	struct dfs_leases *ls;
	struct kept_dir   *dir;
	daos_handle_t      oh, th;
	bool               compares;
	bool               found; /* the engines had its names as it wants them: by an earlier try, or by others */
	daos_epoch_t       epoch;
};

static bool
lease_lasts(const struct sending *s)
{
	bool lasts;

	kept_lock(s->ls);
	lasts = plat_boot_ns() < s->dir->lease->until_ns;
	kept_unlock(s->ls);
	return lasts;
}

static bool
is_entry(int found_rc, const struct dfs_entry *found, bool there, daos_obj_id_t oid, const struct timespec *ctime)
{
	if (found_rc != 0 || !there)
		return found_rc != 0 && !there;
	return !found->is_pointer && dfs_same_oid(found->oid, oid) && dfs_is_same_time(&found->ctime, ctime);
}

/** Of an errno of reading. */
static int
read_der(int err)
{
	if (err == ERESTART)
		return -DER_TX_RESTART;
	return err == EPERM ? -DER_NO_PERM : -DER_AGAIN;
}

/** ALREADY: the engines have it | EXIST: somebody has changed a name */
static int
names_compare(const struct sending *s)
{
	const struct kept_name *name;
	bool                    as_before = true, as_wanted = true;

	d_list_for_each(name, &s->dir->batch, link) {
		struct dfs_entry found;
		int              rc;

		if (!name->had && name->state != KEPT_THERE)
			continue;
		rc = dfs_entry_fetch_tx(s->oh, s->th, name->text, false, &found);
		if (rc != 0 && rc != ENOENT)
			return read_der(rc);
		as_before &= is_entry(rc, &found, name->had, name->had_oid, &name->had_ctime);
		as_wanted &= is_entry(rc, &found, name->state == KEPT_THERE, name->entry.oid, &name->entry.ctime);
	}
	if (as_before || D_PLANTED(D_PLANTED_NO_COMPARE))
		return 0;
	return as_wanted ? -DER_ALREADY : -DER_EXIST;
}

/** Invariant 4. */
static int
names_guard(struct sending *s)
{
	const struct kept_name *name;
	daos_epoch_t            newest;
	bool                    replaces = false;
	int                     rc;

	if (s->compares)
		return names_compare(s);
	d_list_for_each(name, &s->dir->batch, link)
		replaces |= name->had;
	rc = replaces ? daos_obj_query_max_epoch(s->oh, s->th, &newest, NULL) : 0;
	s->compares = rc == 0 && replaces && !lease_lasts(s);
	return s->compares ? names_compare(s) : rc;
}

/** EXIST: somebody has made something in a directory that is to go */
static int
dirs_guard(const struct sending *s)
{
	const struct kept_name *name;
	bool                    empty = true;
	int                     err = 0;

	d_list_for_each(name, &s->dir->batch, link)
		if (err == 0 && empty && name->had_dir && !kept_name_is_stored(name))
			err = dfs_dir_is_empty(s->ls->dfs, s->th, name->had_oid, &empty);
	if (err != 0)
		return read_der(err);
	return empty ? 0 : -DER_EXIST;
}

static int
name_store(const struct sending *s, const struct kept_name *name)
{
	int err;

	if (name->fields != 0)
		return dfs_entry_change_tx(s->oh, s->th, name->text, name->fields, &name->entry);
	err = name->had ? dfs_entry_remove(s->oh, s->th, name->text) : 0;
	return err == 0 && name->state == KEPT_THERE ? dfs_entry_insert_tx(s->oh, s->th, name->text, &name->entry) : err;
}

static int
names_try(struct sending *s)
{
	const struct kept_name *name;
	int                     rc = daos_tx_open(s->ls->dfs->coh, &s->th, 0, NULL), err = 0;

	if (rc != 0)
		return rc;
	rc = names_guard(s);
	if (rc == 0)
		rc = dirs_guard(s);
	d_list_for_each(name, &s->dir->batch, link)
		if (rc == 0 && err == 0)
			err = name_store(s, name);
	if (rc == 0)
		rc = err != 0 ? daos_errno2der(err) : daos_tx_commit(s->th, NULL);
	if ((rc == 0 || rc == -DER_ALREADY) && daos_tx_hdl2epoch(s->th, &s->epoch) != 0)
		s->epoch = 0; /* all of it cancelled out */
	(void)daos_tx_close(s->th, NULL);
	s->found = rc == -DER_ALREADY;
	return s->found ? 0 : rc;
}

static int
names_send(struct sending *s)
{
	int rc = daos_obj_open(s->ls->dfs->coh, s->dir->oid, DAOS_OO_RW, &s->oh, NULL);

	if (rc != 0)
		return rc;
	rc = -DER_TX_RESTART;
	for (uint32_t nr = 0; rc == -DER_TX_RESTART && nr < TRY_NR_MAX; nr++) {
		s->compares |= nr == TRUST_TRY_NR; /* attributes of other names keep changing */
		rc = names_try(s);
	}
	(void)daos_obj_close(s->oh, NULL);
	return rc;
}

/* ---- a batch ---- */

static void
batch_take(struct kept_dir *dir)
{
	struct kept_name *name;

	d_list_for_each(name, &dir->changed, link) {
		name->in_batch = true;
		if (name->file != NULL && name->file->data == KEPT_HELD)
			name->file->data = KEPT_SENDING;
	}
	d_list_splice_tail(&dir->changed, &dir->batch);
	d_list_splice_tail(&dir->gone, &dir->batch_gone);
	dir->weight = 0;
}

bool
kept_batch_take(struct kept_dir *dir)
{
	if (dir->taken_nr != dir->done_nr || d_list_empty(&dir->changed))
		return false;
	batch_take(dir);
	dir->taken_nr++;
	return true;
}

static void
name_lose(struct dfs_leases *ls, struct kept_name *name)
{
	bool        is_there = name->state == KEPT_THERE;
	bool        is_amended = kept_name_is_stored(name);
	const char *what = is_there ? "made" : "removed";

	if (name->had || is_there)
		D_ERROR("lost: \"%s\" was %s in directory \"%s\"\n", name->text, is_amended ? "changed" : what, name->dir->name);
	if (name->file != NULL && !name->file->named) /* wherever its bytes are, nobody can reach them */
		kept_file_become(ls, name->file, KEPT_LOST);
	else if (is_there && (S_ISREG(name->entry.mode) || S_ISDIR(name->entry.mode)))
		kept_loss_note(ls, name->entry.oid, KEPT_LOSS_OWN);
	if (name->child != NULL && !is_amended) {
		name->child->cut = true;
		kept_loss_note(ls, name->child->oid, KEPT_LOSS_ORPHAN);
	}
	kept_name_set(name, KEPT_UNKNOWN);
}

/** @stays: it may have a name still, or something in it. */
static void
gone_end(struct dfs_leases *ls, struct kept_file *file, bool stays)
{
	struct kept_dir *dir = file->as_dir;

	d_list_del(&file->link);
	file->leaving = false;
	file->stays = stays;
	file->as_dir = NULL;
	if (dir != NULL && dir->lease != NULL && !kept_has_unsent(dir))
		kept_dir_forget(ls, dir);
	if (dir != NULL)
		kept_dir_put(dir);
	if (file->unwanted && file->has_data && !stays)
		kept_doom(ls, file);
	else if (stays && !file->unwanted) /* or it would be destroyed when it is closed */
		d_list_add_tail(&file->link, &ls->spared);
	else
		kept_file_put(ls, file);
}

/** @rc: 0 it is stored; else it is lost. @found: it may be others who took its names away, to give the files other ones */
static void
batch_end(struct dfs_leases *ls, struct kept_dir *dir, int rc, bool found)
{
	bool              lasts = plat_boot_ns() < dir->lease->until_ns;
	struct kept_name *name;
	struct kept_file *file;

	if (rc != 0) {
		D_ERROR("changes of directory \"%s\" that were not synced are lost: %s\n", dir->name,
			rc == -DER_EXIST || rc == -DER_NONEXIST ? "its lease ran out, and others changed the same names"
								: d_errdesc(rc));
		batch_take(dir);
		kept_loss_note(ls, dir->oid, KEPT_LOSS_DIR);
		dir->complete = dir->knows_time = dir->time_due = false;
		ls->full_ns = rc == -DER_NOSPACE ? plat_boot_ns() + FULL_PAUSE_NS : ls->full_ns;
		kept_lease_end(ls, dir->lease);
	}
	while ((name = d_list_first(&dir->batch, struct kept_name, link)) != NULL) {
		if (rc != 0)
			name_lose(ls, name);
		else if (name->file != NULL && name->file->data == KEPT_SENDING)
			kept_file_become(ls, name->file, KEPT_SENT);
		if (rc == 0 && name->file != NULL)
			name->file->named = true;
		kept_name_settle(ls, name);
	}
	while ((file = d_list_first(&dir->batch_gone, struct kept_file, link)) != NULL) {
		file->has_data |= !lasts && S_ISREG(file->mode); /* others may have written to it */
		gone_end(ls, file,
			 rc != 0 || (found && !lasts) ||
				 (S_ISDIR(file->mode) && (!lasts || (file->as_dir != NULL && !file->as_dir->complete))));
	}
	dir->unsure = false;
	dir->done_nr = dir->taken_nr;
}

/** Without the lock. ENOENT: it is not under that name */
static int
entry_confirm(dfs_t *dfs, const dfs_obj_t *dir)
{
	struct dfs_entry entry;
	daos_handle_t    oh;
	int              err = dfs_parent_open(dfs, dir, false, &oh);

	if (err != 0)
		return err;
	err = dfs_entry_fetch(oh, dir->name, false, &entry);
	(void)daos_obj_close(oh, NULL);
	return err == 0 && !dfs_same_oid(entry.oid, dir->oid) ? ENOENT : err;
}

/** Its batch was stored when the lease had run out: others may have found it empty, and removed it. Returns a DER. */
static int
dir_confirm(struct dfs_leases *ls, struct kept_dir *dir)
{
	dfs_obj_t obj = kept_dir_object(ls, dir);
	int       err;

	if (dir->removed || dir->cut || dfs_same_oid(dir->oid, ls->dfs->root.oid) ||
	    (dir->entry != NULL && !kept_name_is_stored(dir->entry)))
		return 0;
	kept_unlock(ls);
	err = entry_confirm(ls->dfs, &obj);
	kept_lock(ls);
	if (err != ENOENT)
		return err == 0 ? 0 : read_der(err);
	if (!dir->removed) {
		D_ERROR("others have moved or removed directory \"%s\" since its lease ran out; if it is gone, "
			"`daos fs check' finds what was made in it\n",
			dir->name);
		dir->cut = true;
	}
	return 0;
}

/** Returns a DER. */
static int
batch_send(struct dfs_leases *ls, struct kept_dir *dir, bool *ret_found)
{
	struct sending    s = {.ls = ls, .dir = dir};
	struct kept_file *file;
	int               rc = 0;

	d_list_for_each(file, &dir->batch_gone, link)
		if (rc == 0 && file->as_dir != NULL && kept_dir_send(ls, file->as_dir) != 0)
			rc = -DER_AGAIN;
	if (rc == 0 && !D_PLANTED(D_PLANTED_NAME_FIRST))
		rc = batch_bytes(ls, dir);
	if (rc != 0)
		return rc;
	s.compares = dir->unsure;
	dir->unsure = true;
	kept_unlock(ls);
	rc = names_send(&s);
	kept_lock(ls);
	dir->epoch = MAX_OF(dir->epoch, s.epoch);
	*ret_found = s.found;
	if (rc == 0 && dir->there_nr > 0 && plat_boot_ns() >= dir->lease->until_ns)
		rc = dir_confirm(ls, dir);
	return rc == 0 && D_PLANTED(D_PLANTED_NAME_FIRST) ? batch_bytes(ls, dir) : rc;
}

static int
batches_send(struct dfs_leases *ls, struct kept_dir *dir, uint64_t wanted_nr)
{
	int rc = 0;

	while (rc == 0 && dir->done_nr < wanted_nr && kept_has_unsent(dir)) {
		bool found = false;

		if (dir->sending) {
			kept_wait(ls, &ls->changed, NSEC_PER_SEC);
			continue;
		}
		(void)kept_batch_take(dir);
		dir->sending = true;
		rc = batch_send(ls, dir, &found);
		dir->sending = false;
		if (rc == 0 || !is_passing(rc) || ls->stopping) {
			batch_end(ls, dir, rc, found);
			rc = 0;
		}
		ult_cond_broadcast(&ls->changed);
	}
	return rc == 0 ? 0 : EIO;
}

int
kept_dir_send(struct dfs_leases *ls, struct kept_dir *dir)
{
	return batches_send(ls, dir, dir->taken_nr + !d_list_empty(&dir->changed));
}

int
kept_batch_send(struct dfs_leases *ls, struct kept_dir *dir)
{
	return batches_send(ls, dir, dir->done_nr + 1);
}

int
kept_way_send(struct dfs_leases *ls, struct kept_dir *dir, bool all)
{
	int rc = all ? kept_dir_send(ls, dir) : 0;

	dir->refs++;
	while (rc == 0 && !dir->cut && dir->entry != NULL) {
		struct kept_dir *above = dir->entry->dir;

		above->refs++;
		if (!d_list_empty(&dir->entry->link))
			rc = kept_dir_send(ls, above);
		rc = rc == 0 && dir->cut ? EIO : rc;
		kept_dir_put(dir);
		dir = above;
	}
	rc = rc == 0 && dir->cut ? EIO : rc;
	kept_dir_put(dir);
	return rc;
}

/* ---- the time of a directory ---- */

/** The call that stored @stored has made memory forget the entry. If it was the only one since @turn, that is all that changed. */
static void
entry_recall(struct dfs_leases *ls, const struct kept_dir *dir, uint32_t turn, const struct dfs_entry *stored)
{
	struct kept_name *name = dir->entry;

	if (name == NULL || name->state != KEPT_UNKNOWN || name->turn != turn + 1 || !kept_takes_changes(ls, name->dir))
		return;
	kept_name_set(name, KEPT_THERE);
	name->entry.mtime = stored->mtime;
	name->entry.epoch = stored->epoch;
}

/** Else it would be that of its last batch, and move without a change. One that was set is sent even if the lease has run out. */
void
kept_time_send(struct dfs_leases *ls, struct kept_dir *dir)
{
	dfs_obj_t        obj;
	struct dfs_entry entry = {0};
	bool             was_set, was_known;
	uint32_t         turn;
	int              rc;

	while (dir->timing)
		kept_wait(ls, &ls->changed, NSEC_PER_SEC);
	if (!dir->time_due || kept_has_unsent(dir))
		return;
	was_set = dir->time_set;
	dir->time_due = false;
	if (!kept_is_valid(dir) && !was_set)
		return;
	obj = kept_dir_object(ls, dir);
	entry.mtime = dir->mtime;
	entry.epoch = dir->epoch;
	was_known = dir->entry != NULL && dir->entry->state == KEPT_THERE;
	turn = was_known ? dir->entry->turn : 0;
	dir->timing = true;
	kept_unlock(ls);
	rc = dfs_obj_change(ls->dfs, &obj, DFS_FIELDS_MTIME, &entry); /* it may have been renamed */
	kept_lock(ls);
	if (rc == 0 && was_known)
		entry_recall(ls, dir, turn, &entry);
	if (rc != 0 && was_set && !dir->removed) {
		D_ERROR("lost: the time that directory \"%s\" was given: %s\n", dir->name, strerror(rc));
		kept_loss_note(ls, dir->oid, KEPT_LOSS_DIR);
	}
	dir->timing = false;
	ult_cond_broadcast(&ls->changed);
}
