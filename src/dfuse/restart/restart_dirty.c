/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Saves and restores what a daemon has acknowledged but not stored: the journal of each write-back cache, and the write-behind
 * buffers. The next daemon also inherits the leases, so that other clients wait until it has stored all that.
 */
#include "dfuse/restart/restart_internal.h"

#include <sys/mman.h>
#include "client/client_internal.h"
#include "dfuse/restart/restart_supervisor.h"
#include "object/session/obj_client_holder.h"
#include "platform/platform.h"

/* ---- containers ---- */

static struct dfuse_cont *
cont_of_journal(struct dfs_journal *journal)
{
	return CONTAINER_OF(journal, struct dfuse_cont, saved.journal);
}

static struct restart_record *
record_of_data(void *data)
{
	return (void *)((char *)data - offsetof(struct restart_record, data));
}

static void *
journal_make(struct dfs_journal *journal, size_t bytes)
{
	return restart_record_make(cont_of_journal(journal)->restart, cont_of_journal(journal)->saved.record->serial, bytes)->data;
}

static void
journal_publish(struct dfs_journal *journal, void *data)
{
	restart_record_publish(record_of_data(data), SAVED_JOURNAL);
}

static size_t
journal_bytes(struct dfs_journal *journal, void *data)
{
	return record_of_data(data)->bytes;
}

static void
journal_progress(struct dfs_journal *journal)
{
	struct restart_header *header = cont_of_journal(journal)->restart->state.header;

	if (header->phase == RESTART_RESUMING)
		header->stored_nr++;
}

static void
journal_free(struct dfs_journal *journal, void *data)
{
	restart_record_free(&cont_of_journal(journal)->restart->state, record_of_data(data));
	journal_progress(journal);
}

/** Returns the record that an earlier daemon has left of a container, or NULL. */
static struct restart_record *
cont_record_find(struct dfuse *d, const struct dfuse_pool *pool, const uuid_t uuid)
{
	struct restart_record *record = NULL;

	while (restart_is_restoring(d) && (record = restart_record_next(&d->restart->state, record, SAVED_CONT)) != NULL) {
		const struct saved_cont *saved = (void *)record->data;

		if (saved->last_rollback != SAVED_STALE && uuid_compare(saved->pool, pool->uuid) == 0 &&
		    uuid_compare(saved->cont, uuid) == 0)
			break;
	}
	return record;
}

int
restart_cont_open(struct dfuse *d, const struct dfuse_pool *pool, const char *name, unsigned flags, daos_handle_t *ret_coh,
		  daos_cont_info_t *ret_info)
{
	uuid_t                       uuid;
	const struct restart_record *record = uuid_parse(name, uuid) == 0 ? cont_record_find(d, pool, uuid) : NULL;
	struct dc_holder_open_args   args = {{.poh = pool->poh, .cont = name, .flags = flags, .coh = ret_coh, .info = ret_info}};

	if (record == NULL)
		return daos_cont_open(pool->poh, name, flags, ret_coh, ret_info, NULL);
	args.holder = record->key;
	return client_run(dc_holder_open_task, &args, sizeof(args), NULL);
}

MAY_YIELD int
restart_cont_add(struct dfuse *d, struct dfuse_cont *cont)
{
	struct restart_record *record = cont_record_find(d, cont->pool, cont->uuid);
	struct saved_cont     *saved = record == NULL ? NULL : (void *)record->data;

	if (d->restart == NULL)
		return 0;
	if (saved == NULL || saved->last_rollback != cont->rollback.last) {
		if (saved != NULL)
			saved->last_rollback = SAVED_STALE;
		record = restart_record_make(d->restart, dc_lease_holder(client_current(), cont->coh), sizeof(*saved));
		saved = (void *)record->data;
		uuid_copy(saved->pool, cont->pool->uuid);
		uuid_copy(saved->cont, cont->uuid);
		saved->last_rollback = cont->rollback.last;
		saved->writer = plat_random();
		restart_record_publish(record, SAVED_CONT);
	}
	record->live = cont;
	cont->saved = (struct restart_cont){
		record,
		{journal_make, journal_publish, journal_free, journal_bytes, d->restart->survives_crashes, journal_progress}};
	return cont->lent_to == NULL || restart_is_restoring(d) ? 0 : dfs_journal_start(cont->dfs, &cont->saved.journal, NULL, 0);
}

void
restart_cont_retire(struct dfuse_cont *cont)
{
	if (cont->saved.record != NULL)
		((struct saved_cont *)(void *)cont->saved.record->data)->last_rollback = SAVED_STALE;
}

void
restart_cont_remove(struct dfuse_cont *cont)
{
	restart_record_free(&cont->restart->state, cont->saved.record);
	cont->saved.record = NULL;
}

int
restart_journal_pin(struct dfuse *d, struct restart_record *record)
{
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->saved.record != NULL && cont->saved.record->serial == record->key)
			return dfs_journal_pin(cont->dfs, record->data);
	return 0;
}

/**
 * This daemon cannot store the @nr @records of the container of @record. If it may only read the container, they stay for a later
 * one. Without any access they cannot, because this daemon may yet open the container and begin another journal.
 */
static void
journal_set_aside(struct dfuse *d, struct restart_record *record, void **records, size_t nr)
{
	struct saved_cont *saved = (void *)record->data;
	struct dfuse_cont *cont = record->live;

	if (saved->last_rollback == SAVED_STALE && nr > 0) {
		D_ERROR("container " DF_UUID " was rolled back or destroyed: changes that were not synced are lost\n",
			DP_UUID(saved->cont));
	} else if (nr > 0 && dfuse_unsaved_keep_journal(cont, records, nr)) {
		D_ERROR("container " DF_UUID " is not writable any more, so changes that were not synced are not stored%s\n",
			DP_UUID(saved->cont), cont == NULL ? "" : ". Restore the permission, and then run `dfuse --upgrade`");
		d->lost_pages = true;
		d->loss_nr++;
		restart_loss_save(d, true);
		if (cont != NULL) {
			cont->saved.is_unstored = true;
			return;
		}
	}
	if (cont == NULL)
		saved->last_rollback = SAVED_STALE;
	while (nr > 0)
		restart_record_free(&d->restart->state, record_of_data(records[--nr]));
}

MAY_YIELD int
restart_journal_replay(struct dfuse *d, struct restart_record *record)
{
	struct dfuse_cont  *cont = record->live;
	struct restart_list list;
	bool                can_store = cont != NULL && cont->lent_to != NULL;
	size_t              nr = 0;
	int                 rc = restart_records_list(d, SAVED_JOURNAL, &list);
	void              **own = rc != 0 ? NULL : calloc(list.nr + 1, sizeof(*own));

	for (size_t i = 0; own != NULL && i < list.nr; i++)
		if (list.v[i]->key == record->serial)
			own[nr++] = list.v[i]->data;
	free(list.v);
	if (own == NULL)
		return ENOMEM;
	if (can_store)
		rc = dfs_journal_start(cont->dfs, &cont->saved.journal, own, nr);
	else
		journal_set_aside(d, record, own, nr);
	free(own);
	return rc;
}

static void
journal_keep(const struct restart_state *state, const struct restart_record *cont)
{
	void **own;
	size_t nr = 0;

	for (struct restart_record *r = NULL; (r = restart_record_next(state, r, SAVED_JOURNAL)) != NULL;)
		nr++;
	own = calloc(nr + 1, sizeof(*own));
	nr = 0;
	for (struct restart_record *r = NULL; own != NULL && (r = restart_record_next(state, r, SAVED_JOURNAL)) != NULL;)
		if (r->key == cont->serial)
			own[nr++] = r->data;
	(void)dfuse_unsaved_keep_journal(NULL, own, nr);
	free(own);
}

void
restart_journals_keep(int state_fd)
{
	void *memory = mmap(NULL, RESTART_STATE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, state_fd, 0);
	struct restart_state state;

	if (memory == MAP_FAILED)
		return;
	if (restart_state_attach(&state, memory, RESTART_STATE_BYTES) == 0)
		for (struct restart_record *cont = NULL; (cont = restart_record_next(&state, cont, SAVED_CONT)) != NULL;)
			if (((struct saved_cont *)(void *)cont->data)->last_rollback != SAVED_STALE)
				journal_keep(&state, cont);
	(void)munmap(memory, RESTART_STATE_BYTES);
}

void
restart_loss_save(struct dfuse *d, bool is_unsynced)
{
	if (d->restart != NULL)
		d->restart->state.header->has_unsynced_loss = is_unsynced;
}

/* ---- write-behind buffers ---- */

void
restart_extent_save(struct dfuse_inode *inode, struct restart_record **record, const struct restart_extent *extent, size_t at,
		    size_t bytes)
{
	struct restart_record *old = *record;
	struct saved_extent   *saved;

	if (inode->record == NULL || !inode->restart->survives_crashes)
		return;
	if (old == NULL || old->bytes < sizeof(*saved) + extent->bytes) {
		*record = restart_record_make(inode->restart, inode->node, sizeof(*saved) + extent->room);
		at = 0;
		bytes = extent->bytes;
	}
	saved = (void *)(*record)->data;
	memcpy(saved->data + at, extent->buf + at, bytes);
	saved->from = extent->from;
	saved->bytes = extent->bytes;
	if (*record == old)
		return;
	restart_record_publish(*record, SAVED_EXTENT);
	restart_extent_free(inode, old);
}

void
restart_extent_free(struct dfuse_inode *inode, struct restart_record *record)
{
	if (record != NULL)
		restart_record_free(&inode->restart->state, record);
}

static struct dfs_vouchers *
batch_vouchers(struct restart_record *record)
{
	struct saved_batch *saved = (void *)record->data;

	return (void *)&saved->extents[saved->extent_nr];
}

static struct restart_record *
batch_save(struct dfuse_inode *inode, struct restart_record *const *extents, uint32_t nr)
{
	uint32_t               range_nr = dfs_vouchers_range_nr(inode->obj, DFUSE_IO_BYTES, false);
	struct saved_batch    *saved;
	struct restart_record *record = restart_record_make(
		inode->restart, inode->node, sizeof(*saved) + nr * sizeof(*saved->extents) + dfs_vouchers_bytes(range_nr));

	saved = (void *)record->data;
	saved->extent_nr = nr;
	for (uint32_t i = 0; i < nr; i++) {
		saved->extents[i].offset = restart_record_offset(&inode->restart->state, extents[i]);
		saved->extents[i].serial = extents[i]->serial;
	}
	batch_vouchers(record)->range_nr = range_nr;
	restart_record_publish(record, SAVED_BATCH);
	return record;
}

struct restart_record *
restart_batch_begin(struct dfuse_inode *inode, struct restart_record *const *extents, uint32_t nr)
{
	struct restart_record *record = nr == 0 ? NULL : batch_save(inode, extents, nr);

	if (record != NULL)
		dfs_vouchers_begin(batch_vouchers(record));
	return record;
}

void
restart_batch_end(struct dfuse_inode *inode, struct restart_record *batch)
{
	dfs_vouchers_end();
	restart_extent_free(inode, batch);
}

static MAY_YIELD int
extent_store(struct dfuse *d, struct dfuse_inode *inode, struct restart_record *record)
{
	const struct saved_extent *saved = (void *)record->data;
	int                        rc = dfuse_behind_replay(d, inode, saved->data, saved->bytes, saved->from);

	if (rc != 0)
		return rc;
	restart_record_free(&d->restart->state, record);
	d->restart->state.header->stored_nr++;
	return 0;
}

MAY_YIELD int
restart_batch_replay(struct dfuse *d, struct restart_record *record)
{
	const struct saved_batch *saved = (void *)record->data;
	struct dfuse_inode       *inode = dfuse_saved_inode(d, record->key);
	int                       rc = 0;

	dfs_vouchers_begin(batch_vouchers(record));
	for (uint64_t i = 0; inode != NULL && rc == 0 && i < saved->extent_nr; i++) {
		struct restart_record *extent = restart_record_at(&d->restart->state, saved->extents[i].offset, SAVED_EXTENT);

		if (extent != NULL && extent->serial == saved->extents[i].serial)
			rc = extent_store(d, inode, extent);
	}
	dfs_vouchers_end();
	if (rc == 0)
		restart_record_free(&d->restart->state, record);
	return rc;
}

/** An extent that was not sent yet. This daemon can die too, so it gets a batch. */
MAY_YIELD int
restart_extent_replay(struct dfuse *d, struct restart_record *record)
{
	struct dfuse_inode *inode = dfuse_saved_inode(d, record->key);

	if (inode != NULL)
		return restart_batch_replay(d, batch_save(inode, &record, 1));
	d->loss_nr++; /* No descriptor is left to report the loss. */
	restart_loss_save(d, true);
	restart_record_free(&d->restart->state, record);
	d->restart->state.header->stored_nr++;
	return 0;
}

void
restart_write_error_save(struct dfuse_inode *inode, struct restart_record **record, int error, uint64_t fh_nr)
{
	struct restart_record *old = *record;

	if (inode->record == NULL)
		return;
	*record = restart_record_make(inode->restart, inode->node, sizeof(struct saved_write_error));
	memcpy((*record)->data, &(struct saved_write_error){error, fh_nr}, sizeof(struct saved_write_error));
	restart_record_publish(*record, SAVED_WRITE_ERROR);
	restart_extent_free(inode, old);
}

MAY_YIELD int
restart_write_error_restore(struct dfuse *d, struct restart_record *record)
{
	const struct saved_write_error *saved = (void *)record->data;
	struct dfuse_inode             *inode = dfuse_saved_inode(d, record->key);
	int                             rc = inode == NULL ? 0 : dfuse_behind_fail(d, inode, saved->error, saved->fh_nr);

	d->fh_nr = MAX_OF(d->fh_nr, saved->fh_nr);
	if (rc == 0)
		restart_record_free(&d->restart->state, record);
	return rc;
}
