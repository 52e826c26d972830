/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The second step of a diff finds the names of changed inodes, and of the directories above them.
 *
 * The first step has read every name that has changed. Any other name is the same in both states. So one known name of an inode
 * settles both states, unless the inode has hard links. Hints only say which name to read, so a wrong hint does no harm.
 */
#include "dfs/diff/diff.h"

#include "client/client_array.h"
#include "dfs/names/dfs_record.h"
#include "dfs/diff/diff_hint.h"
#include "object/client/obj_client.h"
#include "placement/pl_class.h"

enum hint_source {
	HINT_IN_FILE,
	HINT_OF_RENAME,
	HINT_IN_FILE_NOW, /**< A hint follows its write, so the later state may have the write without the hint. */
	HINT_IN_OLD_FILE, /**< A rollback removes the hint together with the write. */
	HINT_SOURCE_NR
};

static bool
has_name(const struct diff_inode *inode)
{
	return inode->names[DIFF_OLD] != NULL || inode->names[DIFF_NEW] != NULL;
}

static bool
has_all_links(const struct diff_inode *inode)
{
	uint32_t nr = 0;

	for (const struct diff_name *name = inode->names[DIFF_NEW]; name != NULL; name = name->next[DIFF_NEW])
		nr++;
	return nr >= inode->entries[DIFF_NEW].link_nr;
}

/** The ID of a tail does not contain the class of its head. This assumes the class that a new head would get. */
static daos_obj_id_t
likely_head(const struct diff_run *run, daos_obj_id_t oid)
{
	daos_oclass_id_t cid;

	if (client_array_is_tail(oid) &&
	    dc_obj_get_oclass(client_current(), run->coh, DAOS_OT_ARRAY_BYTE, DAOS_OCH_SHD_TINY, &cid) == 0)
		pl_oid_set(&oid, DAOS_OT_ARRAY, cid);
	return oid;
}

static int
hints_follow(struct diff_run *run, struct diff_inode *inode)
{
	dfs_obj_t        file = {.dfs = run->mounts[DIFF_NEW], .oid = likely_head(run, inode->oid), .mode = S_IFREG};
	struct dfs_place place;
	int              rc = 0;

	for (enum hint_source source = HINT_IN_FILE; source < HINT_SOURCE_NR && rc == 0 && !has_name(inode); source++) {
		if (source == HINT_OF_RENAME)
			rc = dfs_place_noted(&file, DAOS_TX_NONE, &place);
		else if (source == HINT_IN_OLD_FILE)
			rc = dfs_hint_get(run->mounts[DIFF_OLD]->coh, file.oid, &place);
		else
			rc = dfs_hint_get(source == HINT_IN_FILE ? file.dfs->coh : run->coh, file.oid, &place);
		if (rc == 0)
			rc = diff_name_read(run, place.dir, place.name, 0);
		else if (rc == ENOENT)
			rc = 0;
	}
	return rc;
}

/** Reads the missing entries of an inode from its table. That has files with hard links, and open files without a name. */
static int
rows_read(struct diff_run *run, struct diff_inode *inode)
{
	for (enum diff_side side = DIFF_OLD; side < DIFF_SIDE_NR; side++) {
		struct dfs_row row;
		int            rc;

		if (inode->entries[side].mode != 0)
			continue;
		rc = dfs_row_open(run->mounts[side], DFS_ROW_ENTRY, inode->ino, &row);
		if (rc != 0)
			return rc;
		rc = dfs_entry_fetch(row.oh, row.key, false, &inode->entries[side]);
		dfs_row_close(&row);
		if (rc == 0)
			inode->oid = inode->entries[side].oid;
		else if (rc != ENOENT)
			return rc;
	}
	return 0;
}

static int
file_locate(struct diff_run *run, struct diff_inode *inode)
{
	const struct dfs_entry *old = &inode->entries[DIFF_OLD], *new = &inode->entries[DIFF_NEW];
	int                     rc = inode->span_nr > 0 ? hints_follow(run, inode) : 0;

	if (rc == 0 && (!has_name(inode) || old->link_nr > 0 || new->link_nr > 0))
		rc = rows_read(run, inode);
	if (rc != 0)
		return rc;
	if (new->mode != 0 && !has_all_links(inode))
		rc = diff_compare(run, inode);
	else if (new->mode == 0 && old->mode == 0 && inode->span_nr > 0 && !(inode->marks & DIFF_MARK_PUNCHED))
		rc = diff_compare_unnamed(run, inode);
	if (inode->parts != 0)
		inode->stage = DIFF_WANTED;
	return rc;
}

static int
dir_locate(struct diff_run *run, struct diff_inode *dir)
{
	dfs_t           *dfs = run->mounts[DIFF_NEW];
	struct dfs_place place = dfs_place_of(dfs->super_oid, DFS_ROOT_NAME);
	int              rc;

	if (has_name(dir))
		return 0;
	rc = dfs_is_root(dfs, dir->oid) ? 0 : dfs_record_get(dfs, DAOS_TX_NONE, dir->oid, &place);
	if (rc == 0)
		rc = diff_name_read(run, place.dir, place.name, 0);
	if (!has_name(dir))
		dir->stage = DIFF_WANTED;
	return rc == ENOENT ? 0 : rc;
}

/** A directory can enter or leave the tree with unchanged contents, as when it is recovered. Its names come or go with it. */
static bool
needs_listing(const struct diff_run *run, const struct diff_inode *inode)
{
	return inode->stage == DIFF_LOCATED && (S_ISDIR(inode->entries[DIFF_OLD].mode) || S_ISDIR(inode->entries[DIFF_NEW].mode)) &&
	       diff_name_is_reachable(run, inode->names[DIFF_OLD], DIFF_OLD) !=
		       diff_name_is_reachable(run, inode->names[DIFF_NEW], DIFF_NEW);
}

/** Follows hints, also for the inodes that it discovers. With @may_scan, it leaves no inode wanted. */
static int
inodes_locate(struct diff_run *run, bool may_scan)
{
	int rc = 0;

	for (struct diff_inode *inode = run->first; inode != NULL && rc == 0; inode = inode->next) {
		if (inode->stage == DIFF_UNSEEN) {
			inode->stage = DIFF_LOCATED;
			rc = inode->marks & DIFF_MARK_PARENT ? dir_locate(run, inode) : file_locate(run, inode);
		}
		if (rc == 0 && inode->stage == DIFF_WANTED && may_scan) {
			inode->stage = DIFF_LOCATED;
			rc = diff_catalog_read_names(run, inode->ino);
		}
	}
	return rc;
}

static int
dirs_list(struct diff_run *run)
{
	int rc = 0;

	for (struct diff_inode *inode = run->first; inode != NULL && rc == 0; inode = inode->next) {
		if (needs_listing(run, inode)) {
			inode->stage = DIFF_LISTED;
			rc = diff_dir_read(run, inode->oid, 0);
		}
	}
	return rc;
}

static bool
needs_scan(const struct diff_run *run)
{
	const struct diff_inode *inode = run->first;

	while (inode != NULL && inode->stage != DIFF_WANTED)
		inode = inode->next;
	return inode != NULL && run->catalog->state == CATALOG_EMPTY;
}

int
diff_locate(struct diff_run *run)
{
	uint32_t name_nr = UINT32_MAX;
	int      rc = inodes_locate(run, false);

	if (rc == 0 && needs_scan(run))
		rc = diff_look_ahead(run);
	while (rc == 0 && run->names.node_nr != name_nr) {
		name_nr = run->names.node_nr;
		rc = inodes_locate(run, true);
		if (rc == 0)
			rc = dirs_list(run);
	}
	return rc;
}
