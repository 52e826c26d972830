/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Reports, relinks or removes the objects that no name leads to.
 *
 * Lost directories can form a loop, if two clients moved them into each other. Then each one has a name, but none can be reached.
 * Nobody removed such a tree, so the check never deletes it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "client/client_array.h"
#include "dfs/check/check_internal.h"
#include "dfs/check/dfs_chunks.h"
#include "dfs/dfs_loss.h"
#include "dfs/quota/quota_charge.h"
#include "platform/platform.h"

/* ---- new names ---- */

#define FOUND_NAME_BYTES 48

/** An entry for an object that has none. */
static int
entry_make(struct check *c, daos_obj_id_t oid, struct dfs_entry *entry)
{
	struct timespec now = dfs_now();

	*entry = (struct dfs_entry){
		.oid = oid, .mode = S_IFDIR | 0700, .uid = geteuid(), .gid = getegid(), .mtime = now, .ctime = now};
	if (!daos_is_array(oid))
		return 0;
	entry->mode = S_IFREG | 0600;
	return dfs_chunk_size_guess(c->dfs, oid, &entry->chunk_size);
}

static void
found_name(daos_obj_id_t oid, char name[FOUND_NAME_BYTES])
{
	snprintf(name, FOUND_NAME_BYTES, "%" PRIu64 ".%" PRIu64, oid.hi, oid.lo);
}

struct relinking {
	struct check  *c;
	daos_obj_id_t  oid;
	struct dfs_row row;
};

/** ENOENT: the file has no entry in a table */
static int
pointer_restore_tx(daos_handle_t th, void *arg)
{
	const struct relinking *r = arg;
	struct dfs_entry        entry;
	char                    name[FOUND_NAME_BYTES];
	int                     rc = dfs_entry_fetch_tx(r->row.oh, th, r->row.key, false, &entry);

	if (rc == EIO) /* The entry is worthless only if it can be read, and makes no sense. */
		return dfs_entry_fetch_raw(r->row.oh, r->row.key, (uint8_t[DFS_INODE_BYTES]){0}, &(bool){false}) ?: ENOENT;
	if (rc != 0)
		return rc;
	if (!dfs_same_oid(entry.oid, r->oid) || dfs_file_has_flag(&entry, DFS_SIZE_UNLINKED))
		return ENOENT;
	entry.link_nr = 1;
	found_name(r->oid, name);
	return dfs_row_change(&r->row, th, DFS_FIELD(LINK_NR), &entry) ?: dfs_pointer_write(r->c->lost->oh, th, name, r->oid, NULL);
}

/** A file with hard links keeps its entry when it loses its names. That has the true chunk size, owner and attributes. */
static int
pointer_restore(struct check *c, daos_obj_id_t oid)
{
	struct relinking r = {.c = c, .oid = oid};
	int              rc = daos_is_array(oid) ? dfs_row_open(c->dfs, DFS_ROW_ENTRY, dfs_oid2ino(oid), &r.row) : ENOENT;

	if (rc != 0)
		return rc;
	rc = dfs_tx_run(c->dfs, pointer_restore_tx, &r);
	dfs_row_close(&r.row);
	return rc;
}

/* ---- loops ---- */

struct loop_search {
	struct check *c;
	daos_handle_t dir_oh;
	daos_obj_id_t top;
	daos_obj_id_t dir; /**< has the entry that leads back to @top */
	char          name[DFS_MAX_NAME + 1];
};

/** ELOOP: found */
static int
find_way_back(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	struct loop_search *search = arg;

	if (!item->closes_loop || !dfs_same_oid(item->entry->oid, search->top))
		return 0;
	search->dir = item->dir->oid;
	snprintf(search->name, sizeof(search->name), "%s", item->name);
	return ELOOP;
}

static int
loop_cut_tx(daos_handle_t th, void *arg)
{
	const struct loop_search *search = arg;
	struct dfs_entry          entry;
	char                      name[FOUND_NAME_BYTES];

	found_name(search->top, name);
	return entry_make(search->c, search->top, &entry)
		       ?: dfs_entry_remove(search->dir_oh, th, search->name)
		       ?: dfs_entry_insert_tx(search->c->lost->oh, th, name, &entry);
}

/** One transaction moves the top of the loop. If that lacked a name after an interruption, a later check could delete the tree. */
static int
loop_cut(struct check *c, struct loop_search *search)
{
	int rc = daos_der2errno(dfs_holder_open(c->dfs->coh, search->dir, DAOS_OO_RW, &search->dir_oh));

	if (rc != 0)
		return rc;
	dfs_charge_drop(c->dfs, search->top);
	rc = dfs_tx_run(c->dfs, loop_cut_tx, search);
	(void)daos_obj_close(search->dir_oh, NULL);
	c->lost_nr++;
	return rc ?: check_mark(c, search->top) ?: check_mark_below(c, search->top);
}

int
check_handle_loop(struct check *c, daos_obj_id_t oid)
{
	struct loop_search search = {.c = c, .top = oid};
	int                rc = check_visit_below(c, oid, find_way_back, &search);

	if (rc != ELOOP)
		return rc;
	c->loop_nr++;
	printf("DFS checker: directory \"%s\" (%" PRIu64 ".%" PRIu64 ") was moved below itself; %s\n", search.name, oid.hi, oid.lo,
	       c->flags & DFS_CHECK_RELINK ? "it moves to /" LOST_FOUND : "its files are kept, and flag relink recovers them");
	if (c->flags & DFS_CHECK_RELINK)
		return loop_cut(c, &search);
	return c->flags & DFS_CHECK_REMOVE ? check_mark_below(c, oid) : 0;
}

/* ---- what is lost ---- */

static int
punch(struct check *c, daos_obj_id_t oid)
{
	daos_handle_t oh;
	int           rc = daos_obj_open(c->dfs->coh, oid, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return daos_der2errno(rc);
	rc = daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

struct place_sweep {
	dfs_obj_t  *table;
	const char *key;
};

/** The transaction reads the note first, so it fails if a rename moves the file meanwhile. */
static int
sweep_place_tx(daos_handle_t th, void *arg)
{
	const struct place_sweep *sweep = arg;
	struct dfs_place          place;
	dfs_obj_t                *obj = NULL;
	int                       rc = dfs_place_get(sweep->table->oh, th, sweep->key, &place);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = dfs_open_by_number(sweep->table->dfs, strtoull(sweep->key + 1, NULL, 16), &obj);
	if (obj != NULL)
		(void)dfs_release(obj);
	return rc == ENOENT ? dfs_entry_remove(sweep->table->oh, th, sweep->key) : 0;
}

/** No client of an earlier release runs, so their locks and their open files go. Notes of places go if they lead nowhere. */
static int
sweep_row(dfs_t *dfs, dfs_obj_t *table, const char *key, void *arg)
{
	struct dfs_entry entry;
	bool             stale = key[0] == DFS_ROW_LOCKS || key[0] == DFS_ROW_HOLDER || key[0] == DFS_ROW_HOLDS;

	if (key[0] == DFS_ROW_ENTRY)
		stale = dfs_entry_fetch(table->oh, key, false, &entry) == 0 && dfs_file_has_flag(&entry, DFS_SIZE_UNLINKED);
	if (key[0] == DFS_ROW_PLACE)
		return dfs_tx_run(dfs, sweep_place_tx, &(struct place_sweep){table, key});
	return stale ? dfs_entry_remove(table->oh, DAOS_TX_NONE, key) : 0;
}

static int
sweep_table(struct check *c, daos_obj_id_t oid)
{
	const struct dfs_entry entry = {.oid = oid, .mode = S_IFDIR}; /* its keys are listed like names */
	dfs_obj_t             *table;
	int                    rc = dfs_obj_from_entry(c->dfs, c->dfs->super_oid, "", O_RDWR, &entry, &table);

	if (rc != 0)
		return rc;
	rc = dfs_each_remaining(table, NULL, sweep_row, NULL);
	(void)dfs_release(table);
	return rc;
}

int
check_handle_lost(struct check *c, daos_obj_id_t oid)
{
	struct dfs_entry entry;
	char             name[FOUND_NAME_BYTES];
	int              rc;

	if (dfs_oid_is_table(oid)) /* which no name leads to */
		return c->flags & DFS_CHECK_REMOVE ? sweep_table(c, oid) : 0;
	if (obj_split_is_tail(oid)) { /* Nothing is left of its head. */
		oid = obj_split_head_of(oid);
		rc = c->flags & DFS_CHECK_RELINK ? dfs_split_repair(c->dfs, oid) : 0;
		if (rc != 0)
			return rc;
	}
	found_name(oid, name);
	c->lost_nr++;
	if (c->flags & DFS_CHECK_PRINT)
		printf("oid[%" PRIu64 "]: %s\n", c->lost_nr, name);
	if (!(c->flags & (DFS_CHECK_REMOVE | DFS_CHECK_RELINK)) || c->has_open_loss) {
		c->left.df_orphan_nr++;
		return 0;
	}
	rc = c->flags & DFS_CHECK_RELINK ? pointer_restore(c, oid) : ENOENT;
	if (rc != ENOENT)
		return rc;
	rc = dfs_row_remove(c->dfs, DFS_ROW_ENTRY, dfs_oid2ino(oid)); /* it may have had hard links */
	if (rc != 0 && rc != ENOENT)
		return rc;
	dfs_charge_drop(c->dfs, oid);
	if (c->flags & DFS_CHECK_REMOVE) {
		rc = client_array_is_head(oid) ? punch(c, client_array_tail_of(oid)) : 0;
		if (obj_split_is_head(oid))
			rc = punch(c, obj_split_tail_of(oid));
		return rc != 0 ? rc : punch(c, oid);
	}
	rc = entry_make(c, oid, &entry);
	return rc == 0 ? dfs_entry_insert(c->lost->oh, name, &entry) : rc;
}

int
check_make_dir(struct check *c, const char *name)
{
	time_t     now = (time_t)(plat_realtime_ns() / NSEC_PER_SEC);
	struct tm  tm;
	dfs_obj_t *top;
	char       text[32];
	int        rc = dfs_mkdir(c->dfs, NULL, LOST_FOUND, 0700, 0);

	if (rc != 0 && rc != EEXIST)
		return rc;
	if (name == NULL && gmtime_r(&now, &tm) != NULL && strftime(text, sizeof(text), "%Y-%m-%d-%H:%M:%S", &tm) > 0)
		name = text;
	rc = dfs_lookup(c->dfs, "/" LOST_FOUND, O_RDWR, &top, NULL, NULL);
	if (rc != 0)
		return rc;
	rc = dfs_mkdir(c->dfs, top, name, 0700, 0);
	if (rc == 0)
		rc = dfs_lookup_rel(c->dfs, top, name, O_RDWR, &c->lost, NULL, NULL);
	(void)dfs_release(top);
	if (rc == 0)
		printf("DFS checker: Leaked OIDs will be inserted in /" LOST_FOUND "/%s\n", name);
	return rc;
}
