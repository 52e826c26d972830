/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * dfs_cont_check(): objects that no name leads to. A table has all objects of the container; those that the directories name are
 * marked in it, and what is left without a mark is lost.
 *
 * Lost directories can form a loop, if two clients moved them into each other. Then each one has a name, but none can be reached.
 * Nobody removed such a tree, so the check never deletes it.
 *
 * If others have the container open, the check is *shared*. It then reads the tree in the snapshot of the table. A mount can store
 * an object before its name, so the check spares all objects of mounts that still have a session. For the other mounts, it reads
 * the tree once more, in a snapshot from after their end.
 * The session of a restarting mount has no handle, and makes the check shared too.
 */
#include <daos/dfs_lib_int.h>
#include <daos_damage.h>
#include <daos_fs_session.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "client/client_array.h"
#include "dfs/check/dfs_chunks.h"
#include "dfs/check/dfs_drop.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/quota/quota_charge.h"
#include "dfs/check/dfs_tree.h"
#include "dfs/session/dfs_session.h"
#include "platform/platform.h"
#include "dfs/dfs_loss.h"

#define OIDS_AT_ONCE   256
#define SILENCE_NS     (60 * NSEC_PER_SEC) /* longer than it takes to fence a silent client */
#define LOST_FOUND     "lost+found"

struct check {
	dfs_t         *dfs;
	dfs_t         *view; /**< for reading the tree: @dfs, or a snapshot */
	bool           is_shared;
	daos_handle_t  table;
	daos_epoch_t   epoch; /**< of the snapshot that it is of */
	uint64_t       flags;
	dfs_obj_t     *lost; /**< directory for what is found */
	uint64_t       marked_nr, lost_nr, loop_nr, spared_nr, doubted_nr;
	daos_obj_id_t *damaged; /**< what entries that make no sense name: each may be a directory */
	uint32_t       damaged_nr, looked_nr;

	struct dfs_findings left;
};

/* ---- marks ---- */

/** Returns a DER. NONEXIST: the object is empty, and so is not in the table */
static int
mark_object(struct check *c, daos_obj_id_t oid)
{
	char    byte = 1;
	d_iov_t marker;

	d_iov_set(&marker, &byte, sizeof(byte));
	return daos_oit_mark(c->table, oid, &marker, NULL);
}

static int
spread_mark_restore(dfs_t *dfs, daos_obj_id_t head, bool stores, bool *ret_was_missing)
{
	daos_handle_t oh;
	int           rc = dfs_array_open(dfs, head, stores ? DAOS_OO_RW : DAOS_OO_RO, 1, &oh);

	if (rc != 0)
		return rc;
	rc = client_array_restore_mark(oh, stores, ret_was_missing);
	(void)daos_array_close(oh, NULL);
	return rc;
}

/** Readers do not see the tail of a file whose head was lost with its spread mark. A relink stores the mark again. */
static int
check_spread_mark(struct check *c, daos_obj_id_t head)
{
	bool stores = (c->flags & DFS_CHECK_RELINK) != 0, was_missing = false;
	int  rc = spread_mark_restore(c->view, head, false, &was_missing);

	if (daos_rc_is_damage(rc)) /* Readers get that error too, so nothing is hidden from them. */
		return 0;
	if (rc == 0 && was_missing && stores)
		rc = spread_mark_restore(c->dfs, head, true, &was_missing);
	c->left.df_hidden_nr += was_missing && !stores;
	if (rc == 0 && was_missing)
		printf("DFS checker: file %" PRIu64 ".%" PRIu64 " has data beyond its first chunk that readers do not see; %s\n",
		       head.hi, head.lo, stores ? "it is visible again" : "flag relink recovers it");
	return rc;
}

static int add_damaged(struct check *c, daos_obj_id_t oid);

/** Readers do not see the tail of a directory whose head was lost with its split map. Only a relink stores the map again. */
static int
check_split_map(struct check *c, daos_obj_id_t head)
{
	bool exists = false, stores = (c->flags & DFS_CHECK_RELINK) != 0;
	int  rc = dfs_split_map_exists(c->view, DAOS_TX_NONE, head, &exists);

	if (rc == 0 && !exists && c->view != c->dfs) { /* the snapshot does not show a repair */
		rc = add_damaged(c, obj_split_tail_of(head));
		if (rc == 0)
			rc = dfs_split_map_exists(c->dfs, DAOS_TX_NONE, head, &exists);
	}
	if (rc != 0 || exists)
		return rc;
	c->left.df_hidden_nr += !stores;
	rc = stores ? dfs_split_repair(c->dfs, head) : add_damaged(c, obj_split_tail_of(head));
	if (rc == 0)
		printf("DFS checker: directory %" PRIu64 ".%" PRIu64 " has names that readers do not see; %s\n", head.hi, head.lo,
		       stores ? "they are visible again" : "flag relink recovers them");
	return rc;
}

/** The tail of a progressive file or of a split directory has no name. It shares the fate of its head. */
static int
mark_tail(struct check *c, daos_obj_id_t oid)
{
	bool is_dir = obj_split_is_head(oid);
	int  rc = -DER_NONEXIST;

	if (is_dir || client_array_is_head(oid))
		rc = mark_object(c, is_dir ? obj_split_tail_of(oid) : client_array_tail_of(oid));
	if (rc == 0 && is_dir)
		return check_split_map(c, oid);
	if (rc == 0)
		rc = check_spread_mark(c, oid);
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

static int
mark(struct check *c, daos_obj_id_t oid)
{
	int rc = mark_object(c, oid);

	return rc == 0 || rc == -DER_NONEXIST ? mark_tail(c, oid) : daos_der2errno(rc);
}

/** Once: an object that is named twice, or names itself, is looked into once. */
static int
add_damaged(struct check *c, daos_obj_id_t oid)
{
	daos_obj_id_t *v;

	for (uint32_t i = 0; i < c->damaged_nr; i++)
		if (c->damaged[i].hi == oid.hi && c->damaged[i].lo == oid.lo)
			return 0;
	v = realloc(c->damaged, (c->damaged_nr + 1) * sizeof(*v));
	if (v == NULL)
		return ENOMEM;
	c->damaged = v;
	c->damaged[c->damaged_nr++] = oid;
	return 0;
}

static int
name_remove(struct check *c, daos_obj_id_t dir, const char *name)
{
	daos_handle_t oh;
	int           rc = daos_der2errno(dfs_holder_open(c->dfs->coh, dir, DAOS_OO_RW, &oh));

	if (rc != 0)
		return rc;
	rc = dfs_entry_remove(oh, DAOS_TX_NONE, name);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

static bool
points_to_nothing(dfs_t *dfs, const struct dfs_tree_item *item)
{
	struct dfs_entry entry;
	struct dfs_row   row;
	int              rc = dfs_entry_fetch(item->dir->oh, item->name, false, &entry);

	if (rc != 0 || !entry.is_pointer || dfs_row_open(dfs, DFS_ROW_ENTRY, dfs_oid2ino(entry.oid), &row) != 0)
		return false;
	rc = dfs_entry_fetch(row.oh, row.key, false, &entry);
	dfs_row_close(&row);
	return rc == ENOENT;
}

/** Also of an entry that is damaged: its object may be fine, and what is in it, too. */
static int
mark_entry(dfs_t *dfs, const struct dfs_tree_item *item, void *arg)
{
	struct check    *c = arg;
	uint8_t          bytes[DFS_INODE_BYTES] = {0};
	struct dfs_entry entry;
	bool             is_link;
	int              rc = 0;

	c->marked_nr++;
	if (item->entry != NULL)
		return mark(c, item->entry->oid);
	if ((c->flags & DFS_CHECK_DROP_LOST) && points_to_nothing(dfs, item)) { /* Without a mark, its file gets a new name. */
		printf("DFS checker: dropping the hard link \"%s\", whose entry is lost\n", item->name);
		return name_remove(c, item->dir->oid, item->name);
	}
	c->left.df_entry_nr++;
	printf("DFS checker: entry \"%s\" is damaged\n", item->name);
	rc = dfs_entry_fetch_raw(item->dir->oh, item->name, bytes, &is_link);
	if (rc == ENOENT) { /* a pointer, to an entry that is damaged */
		rc = dfs_entry_fetch(item->dir->oh, item->name, false, &entry);
		return rc != 0 ? rc : mark(c, entry.oid);
	}
	if (rc != 0)
		return rc;
	dfs_inode_fields(bytes, &entry);
	rc = mark(c, entry.oid);
	return rc == 0 ? add_damaged(c, entry.oid) : rc;
}

/** Visits what is below @oid, if that can be a directory. It needs no entry. */
static int
visit_below(struct check *c, daos_obj_id_t oid, dfs_tree_cb_t cb, void *arg)
{
	const struct dfs_entry entry = {.oid = oid, .mode = S_IFDIR | 0700};
	dfs_obj_t             *dir;
	int                    rc;

	if (daos_is_array(oid) || dfs_oid_is_table(oid))
		return 0;
	rc = dfs_obj_from_entry(c->view, c->dfs->root.oid, LOST_FOUND, O_RDONLY, &entry, &dir);
	if (rc != 0)
		return rc;
	rc = dfs_tree_each(c->view, dir, cb, arg);
	(void)dfs_release(dir);
	return rc;
}

/** What is below a directory comes back with it, and needs no name of its own. */
static int
mark_below(struct check *c, daos_obj_id_t oid)
{
	return visit_below(c, oid, mark_entry, c);
}

static int
mark_below_damaged(struct check *c)
{
	int rc = 0;

	while (rc == 0 && c->looked_nr < c->damaged_nr) {
		rc = mark_below(c, c->damaged[c->looked_nr++]);
		if (rc == EINVAL)
			rc = 0; /* the number was damaged, too: there is no such object */
	}
	return rc;
}

/** A reaper may be freeing the file, so this does not compare its head with its tail. */
static int
mark_orphan(void *check, const struct dfs_gone *orphan)
{
	int rc = mark_object(check, orphan->oid);

	if ((rc == 0 || rc == -DER_NONEXIST) && client_array_is_head(orphan->oid))
		rc = mark_object(check, client_array_tail_of(orphan->oid));
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

static int
mark_all(struct check *c)
{
	int rc = mark(c, c->dfs->super_oid);

	if (rc == 0)
		rc = mark(c, c->dfs->root.oid);
	if (rc == 0)
		rc = dfs_tree_each(c->view, &c->view->root, mark_entry, c);
	for (uint32_t part = 0; rc == 0 && part < DFS_ORPHAN_PART_NR; part++)
		rc = dfs_orphans_each(c->view, part, DAOS_EQ_WAIT, mark_orphan, c);
	return rc == 0 ? mark_below_damaged(c) : rc;
}

/** Call @fn with each object without a mark that a file system makes. @fn may set marks. */
static int
each_lost(struct check *c, int (*fn)(struct check *c, daos_obj_id_t oid))
{
	daos_obj_id_t oids[OIDS_AT_ONCE];
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OIDS_AT_ONCE;

		rc = daos_der2errno(daos_oit_list_unmarked(c->table, oids, &nr, &anchor, NULL));
		for (uint32_t i = 0; i < nr && rc == 0; i++)
			if (daos_obj_id2type(oids[i]) == DAOS_OT_MULTI_HASHED ||
			    daos_obj_id2type(oids[i]) == DAOS_OT_DKEY_LEXICAL || daos_is_array(oids[i]))
				rc = fn(c, oids[i]);
	}
	return rc;
}

/* ---- beside other clients ---- */

/** Returns true, after a pause, if the call that gave @rc should be repeated. */
static bool
awaits_clients(int rc, uint64_t begin_ns)
{
	if (rc != EAGAIN || plat_now_ns() - begin_ns > SILENCE_NS)
		return false;
	dfs_pause(NSEC_PER_SEC);
	return true;
}

/** The service may not know all that a fenced client uses, and that client can return. */
static int
client_refuse_fenced(void *arg, const dfs_client_t *client)
{
	return client->dc_state == DFS_CLIENT_FENCED ? EAGAIN : 0;
}

/** The session keeps clients of earlier releases away, which would not answer. The lock does so with other checks. */
static int
sharing_begin(struct check *c)
{
	const struct cont_lock all = {.last = CONT_LOCK_END, .type = CONT_LOCK_WRITE};
	int                    rc = dfs_session_start(c->dfs, &(struct dfs_session_conf){0});

	if (rc == 0)
		rc = dfs_lock_take(c->dfs, dfs_creator_of(0), &all, &(struct dfs_lock_wait){.limit_ns = SILENCE_NS});
	return rc == EPROTONOSUPPORT || rc == EAGAIN ? EBUSY : rc;
}

static int
orphans_free(struct check *c)
{
	uint64_t begin_ns = plat_now_ns();
	int      rc;

	do
		rc = dfs_reap_all(c->dfs);
	while (awaits_clients(rc, begin_ns));
	return rc;
}

static int
mark_all_at(struct check *c, daos_epoch_t epoch)
{
	struct daos_prop_co_roots roots = {.cr_oids = {c->dfs->super_oid, c->dfs->root.oid}};
	dfs_t                    *snapshot;
	int                       rc = dfs_mount_at(c->dfs->poh, c->dfs->coh, epoch, &roots, &snapshot);

	if (rc != 0)
		return rc;
	c->marked_nr = c->left.df_entry_nr = c->left.df_hidden_nr = c->looked_nr = 0;
	c->view = snapshot;
	rc = mark_all(c);
	c->view = c->dfs;
	(void)dfs_umount(snapshot);
	return rc;
}

/** Marks @oid and what is below it, if a session has @number open. */
static int
spare_if_open(struct check *c, daos_obj_id_t oid, uint64_t number)
{
	uint64_t begin_ns = plat_now_ns();
	bool     is_open = false;
	int      rc;

	do
		rc = dfs_session_find_open(c->dfs, &number, 1, &is_open);
	while (awaits_clients(rc, begin_ns));
	if (rc == 0 && !is_open)
		rc = dfs_clients_list(c->dfs->coh, client_refuse_fenced, NULL);
	c->spared_nr += is_open;
	c->doubted_nr += !is_open;
	return rc != 0 || !is_open ? rc : daos_der2errno(mark_object(c, oid)) ?: mark_below(c, oid);
}

static int
spare_new(struct check *c, daos_obj_id_t oid)
{
	return dfs_oid_is_table(oid) ? 0 : spare_if_open(c, oid, dfs_creator_of(dfs_oid2ino(oid)));
}

static int
spare_open(struct check *c, daos_obj_id_t oid)
{
	return daos_is_array(oid) ? spare_if_open(c, oid, dfs_oid2ino(oid)) : 0;
}

/** EEXIST: @ret_id has the first client */
static int
client_take_id(void *ret_id, const dfs_client_t *client)
{
	*(uint64_t *)ret_id = client->dc_id;
	return EEXIST;
}

/** ENOENT: the container has no sessions */
static int
client_find_any(daos_handle_t coh, uint64_t *ret_id)
{
	int rc = dfs_clients_list(coh, client_take_id, ret_id);

	if (rc == 0 || rc == ENOTSUP)
		return ENOENT;
	return rc == EEXIST ? 0 : rc;
}

/** All other handles are closed, so each eviction removes its session. */
static int
clients_evict(daos_handle_t coh)
{
	uint64_t id = 0;
	int      rc;

	while ((rc = client_find_any(coh, &id)) == 0) {
		rc = dfs_client_evict(coh, id);
		if (rc != 0 && rc != ENOENT)
			return rc;
	}
	return rc == ENOENT ? 0 : rc;
}

/** A question makes the service drop the sessions of dead clients. EAGAIN: another one stays */
static int
clients_await_end(struct check *c)
{
	uint64_t begin_ns = plat_now_ns(), id = 0;
	int      rc;

	do
		rc = dfs_session_find_open(c->dfs, &id, 1, &(bool){false});
	while (awaits_clients(rc, begin_ns));
	if (rc == 0)
		rc = client_find_any(c->dfs->coh, &id) ?: EAGAIN;
	return rc == ENOENT ? 0 : rc;
}

static int
cont_open(struct check *c, daos_handle_t poh, const char *cont, daos_handle_t *ret_coh)
{
	bool evicts = (c->flags & DFS_CHECK_EVICT_ALL) != 0, may_share = !(c->flags & DFS_CHECK_DROP_LOST);
	int  rc = daos_cont_open(poh, cont, DAOS_COO_EX | (evicts ? DAOS_COO_EVICT_ALL : 0), ret_coh, NULL, NULL), err = 0;

	if (rc == 0 && may_share && !evicts)
		err = client_find_any(*ret_coh, &(uint64_t){0}) ?: EBUSY;
	if (err != 0 && err != ENOENT) {
		(void)daos_cont_close(*ret_coh, NULL);
		if (err != EBUSY)
			return err;
		rc = -DER_BUSY;
	}
	c->is_shared = rc == -DER_BUSY && may_share;
	return daos_der2errno(c->is_shared ? daos_cont_open(poh, cont, DAOS_COO_RW, ret_coh, NULL, NULL) : rc);
}

static int
mark_all_shared(struct check *c)
{
	daos_epoch_t epoch = 0;
	int          rc = mark_all_at(c, c->epoch) ?: each_lost(c, spare_new);

	if (rc == 0 && c->doubted_nr > 0)
		rc = daos_der2errno(daos_cont_create_snap(c->dfs->coh, &epoch, NULL, NULL));
	if (rc == 0 && epoch != 0) {
		rc = mark_all_at(c, epoch) ?: each_lost(c, spare_open);
		(void)daos_cont_destroy_snap(c->dfs->coh, (daos_epoch_range_t){.epr_lo = epoch, .epr_hi = epoch}, NULL);
	}
	return rc;
}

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
	return rc ?: mark(c, search->top) ?: mark_below(c, search->top);
}

/** If lost directory @oid is part of a loop, reports that. A relink cuts the loop; a removal marks all of it, so that it stays. */
static int
handle_loop(struct check *c, daos_obj_id_t oid)
{
	struct loop_search search = {.c = c, .top = oid};
	int                rc = visit_below(c, oid, find_way_back, &search);

	if (rc != ELOOP)
		return rc;
	c->loop_nr++;
	printf("DFS checker: directory \"%s\" (%" PRIu64 ".%" PRIu64 ") was moved below itself; %s\n", search.name, oid.hi, oid.lo,
	       c->flags & DFS_CHECK_RELINK ? "it moves to /" LOST_FOUND : "its files are kept, and flag relink recovers them");
	if (c->flags & DFS_CHECK_RELINK)
		return loop_cut(c, &search);
	return c->flags & DFS_CHECK_REMOVE ? mark_below(c, oid) : 0;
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
	daos_anchor_t          anchor = DAOS_ANCHOR_INIT;
	dfs_obj_t             *table;
	int                    rc = dfs_obj_from_entry(c->dfs, c->dfs->super_oid, "", O_RDWR, &entry, &table);

	if (rc != 0)
		return rc;
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 256;

		rc = dfs_iterate_remaining(c->dfs, table, &anchor, &nr, (size_t)nr * (DFS_MAX_NAME + 1), sweep_row, NULL);
	}
	(void)dfs_release(table);
	return rc;
}

static int
handle_lost(struct check *c, daos_obj_id_t oid)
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
	if (!(c->flags & (DFS_CHECK_REMOVE | DFS_CHECK_RELINK))) {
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

/** /lost+found/NAME, which must be new; NULL: the time in UTC. */
static int
make_dir(struct check *c, const char *name)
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

/* ---- copies ---- */

static int
compare_copies(struct check *c)
{
	daos_obj_id_t oids[OIDS_AT_ONCE];
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OIDS_AT_ONCE;

		rc = daos_oit_list(c->table, oids, &nr, &anchor, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			rc = daos_obj_verify(c->dfs->coh, oids[i], c->epoch);
			if (rc != -DER_MISMATCH)
				continue;
			c->left.df_mismatch_nr++;
			rc = 0;
			if (c->flags & DFS_CHECK_PRINT)
				printf("%" PRIu64 ".%" PRIu64 " failed data consistency check!\n", oids[i].hi, oids[i].lo);
		}
	}
	if (rc == 0)
		printf("DFS checker: Number of OIDs that failed data consistency check = %" PRIu64 "\n", c->left.df_mismatch_nr);
	return daos_der2errno(rc);
}

/* ---- a check ---- */

static int
run(struct check *c, const char *name)
{
	uint64_t begin_ns = plat_now_ns();
	int      rc = c->flags & DFS_CHECK_VERIFY ? compare_copies(c) : 0;

	if (rc == 0)
		rc = c->is_shared ? mark_all_shared(c) : mark_all(c);
	if (rc == 0 && c->spared_nr > 0)
		printf("DFS checker: %" PRIu64 " objects without a name stay, because clients may use them\n", c->spared_nr);
	if (rc == 0)
		printf("DFS checker: marked %" PRIu64 " files/directories\n", c->marked_nr);
	if (rc == 0 && (c->flags & DFS_CHECK_RELINK))
		rc = make_dir(c, name);
	if (rc == 0)
		rc = each_lost(c, handle_loop);
	if (rc == 0 && (c->flags & DFS_CHECK_RELINK)) /* The repair of a split map can take a name from a file. */
		rc = each_lost(c, mark_tail);
	if (rc == 0 && (c->flags & DFS_CHECK_RELINK))
		rc = each_lost(c, mark_below);
	if (rc == 0)
		rc = mark_below_damaged(c);
	if (rc == 0)
		rc = each_lost(c, mark_tail);
	if (rc == 0)
		rc = each_lost(c, handle_lost);
	if (rc == 0 && (c->flags & DFS_CHECK_DROP_LOST))
		rc = dfs_drop_note_relinked(c->dfs);
	if (c->lost != NULL)
		(void)dfs_release(c->lost);
	if (rc == 0)
		printf("DFS checker: Done! (runtime: %" PRIu64 " sec)\nDFS checker: Number of leaked OIDs in namespace = %" PRIu64
		       "\n",
		       (plat_now_ns() - begin_ns) / 1000000000, c->lost_nr);
	return rc == 0 && c->loop_nr > 0 && (c->flags & DFS_CHECK_REMOVE) ? ELOOP : rc;
}

/** With a table of its own, which goes afterwards. */
static int
with_table(struct check *c, const char *name)
{
	daos_handle_t coh = c->dfs->coh;
	daos_epoch_t  epoch = 0;
	int           rc = daos_cont_create_snap_opt(coh, &epoch, NULL, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL);

	if (rc == 0)
		rc = daos_oit_open(coh, epoch, &c->table, NULL);
	rc = daos_der2errno(rc);
	c->epoch = epoch;
	if (rc == 0) {
		rc = run(c, name);
		daos_cont_snap_oit_destroy(coh, c->table, NULL);
	}
	if (epoch != 0)
		daos_cont_destroy_snap(coh, (daos_epoch_range_t){.epr_lo = epoch, .epr_hi = epoch}, NULL);
	return rc;
}

int
dfs_cont_check_findings(daos_handle_t poh, const char *cont, uint64_t flags, const char *name, struct dfs_findings *findings)
{
	const uint64_t known = DFS_CHECK_PRINT | DFS_CHECK_REMOVE | DFS_CHECK_RELINK | DFS_CHECK_VERIFY | DFS_CHECK_EVICT_ALL |
			       DFS_CHECK_DROP_LOST;
	struct check   c = {.flags = flags};
	daos_handle_t  coh;
	int            rc;

	if (cont == NULL || findings == NULL || (flags & ~known) != 0 || ((flags & DFS_CHECK_REMOVE) && (flags & DFS_CHECK_RELINK)))
		return EINVAL;
	if ((flags & DFS_CHECK_DROP_LOST) && !(flags & DFS_CHECK_RELINK))
		return EINVAL;
	if (name != NULL && (rc = dfs_name_check(name)) != 0)
		return rc;
	rc = cont_open(&c, poh, cont, &coh);
	if (rc != 0)
		return rc;
	rc = (flags & DFS_CHECK_DROP_LOST ? dfs_drop_resume(poh, coh) : 0) ?: dfs_mount(poh, coh, O_RDWR | DFS_BALANCED, &c.dfs);
	if (rc == 0) {
		c.view = c.dfs;
		rc = dfs_begin_maintenance(c.dfs);
		if (rc == 0 && c.is_shared)
			rc = sharing_begin(&c);
		else if (rc == 0 && (flags & DFS_CHECK_EVICT_ALL))
			rc = clients_evict(coh);
		if (rc == 0 && (flags & DFS_CHECK_REMOVE))
			rc = dfs_drop_check_relinked(c.dfs) ?: orphans_free(&c);
		if (rc == 0 && (flags & DFS_CHECK_DROP_LOST))
			rc = clients_await_end(&c) ?: dfs_drop_lost(c.dfs);
		if (rc == 0)
			rc = with_table(&c, name);
		if (rc == EAGAIN)
			printf("DFS checker: a client does not respond; `daos filesystem clients` shows it. "
			       "If its host is gone, run `dmg system cleanup HOST`, and evict that client\n");
		dfs_lock_release_tagged(c.dfs, dfs_creator_of(0), 0);
		(void)dfs_umount(c.dfs);
		free(c.damaged);
	}
	daos_cont_close(coh, NULL);
	*findings = c.left;
	return rc;
}

int
dfs_cont_check(daos_handle_t poh, const char *cont, uint64_t flags, const char *name)
{
	return dfs_cont_check_findings(poh, cont, flags, name, &(struct dfs_findings){0});
}
