/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Marks each object that a name leads to, and finds the tails that readers do not see. */
#include <inttypes.h>
#include <stdio.h>

#include "client/client_array.h"
#include "dfs/check/check_internal.h"
#include "dfs/dfs_loss.h"
#include "dfs/orphans/orphan_list.h"

int
check_mark_object(struct check *c, daos_obj_id_t oid)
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

int
check_mark_tail(struct check *c, daos_obj_id_t oid)
{
	bool is_dir = obj_split_is_head(oid);
	int  rc = -DER_NONEXIST;

	if (is_dir || client_array_is_head(oid))
		rc = check_mark_object(c, is_dir ? obj_split_tail_of(oid) : client_array_tail_of(oid));
	if (rc == 0 && is_dir)
		return check_split_map(c, oid);
	if (rc == 0)
		rc = check_spread_mark(c, oid);
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

int
check_mark(struct check *c, daos_obj_id_t oid)
{
	int rc = check_mark_object(c, oid);

	return rc == 0 || rc == -DER_NONEXIST ? check_mark_tail(c, oid) : daos_der2errno(rc);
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
		return check_mark(c, item->entry->oid);
	if ((c->flags & DFS_CHECK_DROP_LOST) && points_to_nothing(dfs, item)) { /* Without a mark, its file gets a new name. */
		printf("DFS checker: dropping the hard link \"%s\", whose entry is lost\n", item->name);
		return name_remove(c, item->dir->oid, item->name);
	}
	c->left.df_entry_nr++;
	printf("DFS checker: entry \"%s\" is damaged\n", item->name);
	rc = dfs_entry_fetch_raw(item->dir->oh, item->name, bytes, &is_link);
	if (rc == ENOENT) { /* a pointer, to an entry that is damaged */
		rc = dfs_entry_fetch(item->dir->oh, item->name, false, &entry);
		return rc != 0 ? rc : check_mark(c, entry.oid);
	}
	if (rc != 0)
		return rc;
	dfs_inode_fields(bytes, &entry);
	rc = check_mark(c, entry.oid);
	return rc == 0 ? add_damaged(c, entry.oid) : rc;
}

int
check_visit_below(struct check *c, daos_obj_id_t oid, dfs_tree_cb_t cb, void *arg)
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

int
check_mark_below(struct check *c, daos_obj_id_t oid)
{
	return check_visit_below(c, oid, mark_entry, c);
}

int
check_mark_below_damaged(struct check *c)
{
	int rc = 0;

	while (rc == 0 && c->looked_nr < c->damaged_nr) {
		uint64_t marked_nr = c->marked_nr;

		rc = check_mark_below(c, c->damaged[c->looked_nr++]);
		/* The ID may be damaged too, and name no directory. A walk that ends halfway would leave intact files unmarked. */
		if (rc == EINVAL && c->marked_nr == marked_nr)
			rc = 0;
	}
	return rc;
}

/** A reaper may be freeing the file, so this does not compare its head with its tail. */
static int
mark_orphan(void *check, const struct dfs_gone *orphan)
{
	int rc = check_mark_object(check, orphan->oid);

	if ((rc == 0 || rc == -DER_NONEXIST) && client_array_is_head(orphan->oid))
		rc = check_mark_object(check, client_array_tail_of(orphan->oid));
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

int
check_mark_all(struct check *c)
{
	int rc = check_mark(c, c->dfs->super_oid);

	if (rc == 0)
		rc = check_mark(c, c->dfs->root.oid);
	if (rc == 0)
		rc = dfs_tree_each(c->view, &c->view->root, mark_entry, c);
	for (uint32_t part = 0; rc == 0 && part < DFS_ORPHAN_PART_NR; part++)
		rc = dfs_orphans_each(c->view, part, DAOS_EQ_WAIT, mark_orphan, c);
	return rc == 0 ? check_mark_below_damaged(c) : rc;
}

int
check_each_lost(struct check *c, int (*fn)(struct check *c, daos_obj_id_t oid))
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
