/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The holds of a file are a row of a table. A flag in the entry says that the row exists, so other files pay nothing for it. */
#include "dfs/writeback/wb_ops.h"

#include "base/hlc.h"
#include "dfs/dfs_hold.h"

#define HOLD_NR_MAX 1024
#define ID_BYTES    8

struct holds {
	dfs_t         *dfs;
	struct dfs_row row;
	uint32_t       nr;
	uint8_t        ids[HOLD_NR_MAX][ID_BYTES];
};

static int
holds_open(dfs_t *dfs, daos_obj_id_t oid, struct holds **ret_holds)
{
	struct holds *holds = malloc(sizeof(*holds));
	int           rc = holds == NULL ? ENOMEM : dfs_row_open(dfs, DFS_ROW_HOLDS, dfs_oid2ino(oid), &holds->row);

	if (rc != 0) {
		free(holds);
		return rc;
	}
	holds->dfs = dfs;
	*ret_holds = holds;
	return 0;
}

static void
holds_close(struct holds *holds)
{
	dfs_row_close(&holds->row);
	free(holds);
}

static uint64_t
hold_id(const struct holds *holds, uint32_t idx)
{
	uint64_t id;

	(void)dfs_get_le(holds->ids[idx], &id, ID_BYTES);
	return id;
}

static void
hold_remove(struct holds *holds, uint32_t idx)
{
	memmove(holds->ids[idx], holds->ids[--holds->nr], ID_BYTES);
}

/** Reads the row, and leaves out the hold of holder @except. A row that is too long counts as missing. */
static int
holds_load(struct holds *holds, daos_handle_t th, uint64_t except)
{
	size_t bytes = sizeof(holds->ids);
	int    rc = dfs_row_get(&holds->row, th, holds->ids, &bytes);

	holds->nr = rc == 0 ? (uint32_t)(bytes / ID_BYTES) : 0;
	for (uint32_t i = holds->nr; i-- > 0;)
		if (hold_id(holds, i) == except)
			hold_remove(holds, i);
	return rc == ENOENT || rc == ERANGE ? 0 : rc;
}

/** Leaves out the holds of dead holders, until it finds a live one. The epoch of @th tells the engines' time. */
static int
holds_prune(struct holds *holds, daos_handle_t th)
{
	daos_epoch_t now;
	int          rc = daos_der2errno(daos_tx_hdl2epoch(th, &now));

	while (rc == 0 && holds->nr > 0) {
		rc = dfs_holder_confirm(holds->dfs, hold_id(holds, holds->nr - 1), hlc_to_unix_ns(now));
		if (rc != ENOENT)
			break;
		holds->nr--;
		rc = 0;
	}
	return rc;
}

static int
holds_store(const struct holds *holds, daos_handle_t th)
{
	d_iov_t dkey;

	if (holds->nr > 0)
		return dfs_row_put(&holds->row, th, 0, holds->ids, (size_t)holds->nr * ID_BYTES);
	d_iov_set(&dkey, (char *)holds->row.key, strlen(holds->row.key));
	return daos_der2errno(daos_obj_punch_dkeys(holds->row.oh, th, 0, 1, &dkey, NULL));
}

int
dfs_holds_judge(dfs_t *dfs, daos_handle_t th, const struct dfs_entry *entry, bool *ret_held)
{
	struct holds *holds;
	int           rc;

	*ret_held = false;
	if (!dfs_file_has_flag(entry, DFS_SIZE_HELD))
		return 0;
	rc = holds_open(dfs, entry->oid, &holds);
	if (rc != 0)
		return rc;
	rc = holds_load(holds, th, dfs->holder_id);
	if (rc == 0)
		rc = holds_prune(holds, th);
	*ret_held = holds->nr > 0;
	if (rc == 0 && !*ret_held)
		rc = holds_store(holds, th);
	else if (rc == 0 && dfs->lacks_hold != NULL && dfs->lacks_hold(dfs->lacks_hold_arg, entry->oid))
		rc = ETXTBSY;
	holds_close(holds);
	return rc;
}

void
dfs_hold_guard(dfs_t *dfs, bool (*lacks_hold)(void *arg, daos_obj_id_t oid), void *arg)
{
	dfs->lacks_hold = lacks_hold;
	dfs->lacks_hold_arg = arg;
}

/* ---- taking and dropping ---- */

struct holding {
	dfs_obj_t    *file;
	uint64_t      id;
	struct holds *holds;
	int (*change)(struct holding *h, daos_handle_t th, struct dfs_entry *entry);
	daos_handle_t   oh; /* where the entry is */
	const char     *key;
	struct dfs_gone gone;
};

static int
hold_add(struct holding *h, daos_handle_t th, struct dfs_entry *entry)
{
	int rc = h->holds->nr == HOLD_NR_MAX ? holds_prune(h->holds, th) : 0;

	if (rc != 0 || h->holds->nr == HOLD_NR_MAX)
		return rc != 0 ? rc : ENOLCK;
	(void)dfs_put_le(h->holds->ids[h->holds->nr++], h->id, ID_BYTES);
	if (entry->size & DFS_SIZE_HELD)
		return 0;
	entry->size |= DFS_SIZE_HELD;
	return dfs_entry_change_tx(h->oh, th, h->key, DFS_FIELD(SIZE), entry);
}

/** The last hold takes the flag with it, or the whole entry if the file has no name any more. */
static int
hold_end(struct holding *h, daos_handle_t th, struct dfs_entry *entry)
{
	int rc = holds_prune(h->holds, th);

	if (rc != 0 || h->holds->nr > 0)
		return rc;
	if (entry->size & DFS_SIZE_UNLINKED) {
		h->gone = dfs_gone_of(entry);
		return dfs_entry_remove(h->oh, th, h->key);
	}
	entry->size &= ~(daos_size_t)DFS_SIZE_HELD;
	return dfs_entry_change_tx(h->oh, th, h->key, DFS_FIELD(SIZE), entry);
}

static int
holding_tx(daos_handle_t th, void *arg)
{
	struct holding  *h = arg;
	struct dfs_entry entry;
	int              rc = dfs_entry_fetch_tx(h->oh, th, h->key, false, &entry);

	h->gone.found = false;
	if (rc == 0 && (entry.is_pointer || !dfs_same_oid(entry.oid, h->file->oid)))
		rc = ENOENT;
	if (rc == 0)
		rc = holds_load(h->holds, th, h->id);
	if (rc == 0)
		rc = h->change(h, th, &entry);
	return rc != 0 ? rc : holds_store(h->holds, th);
}

static int
holding_at(dfs_obj_t *file, daos_handle_t oh, const char *key, void *arg)
{
	struct holding *h = arg;

	h->oh = oh;
	h->key = key;
	return dfs_tx_run(file->dfs, holding_tx, h);
}

static int
holding_run(struct holding *h)
{
	dfs_t *dfs = h->file->dfs;
	int    rc = S_ISREG(h->file->mode) ? dfs_write_check(dfs) : EINVAL;

	if (rc == 0)
		rc = holds_open(dfs, h->file->oid, &h->holds);
	if (rc != 0)
		return rc;
	rc = dfs_with_entry(dfs, h->file, DFS_USE_ATTRS, holding_at, h);
	holds_close(h->holds);
	return rc != 0 ? rc : dfs_gone_punch(dfs, &h->gone);
}

int
dfs_hold_take(dfs_obj_t *file, uint64_t holder_id)
{
	int rc;

	file->dfs->holder_id = holder_id;
	rc = holding_run(&(struct holding){.file = file, .id = holder_id, .change = hold_add});
	if (rc == 0)
		(void)!wb_entry_load(file); /* the change has taken the entry out of the write-back cache */
	return rc;
}

int
dfs_hold_drop(dfs_obj_t *file, uint64_t holder_id)
{
	int rc = holding_run(&(struct holding){.file = file, .id = holder_id, .change = hold_end});

	return rc == ENOENT ? 0 : rc;
}
