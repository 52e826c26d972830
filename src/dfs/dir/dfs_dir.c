/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing and removing. A name is looked at and removed in one transaction: by then it may be another file's.
 */
#include "dfs/quota/quota_charge.h"
#include "dfs/names/dfs_expect.h"
#include "dfs/dir/dfs_listing.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/writeback/wb_ops.h"
#include "dfs/dfs_loss.h"

#define LIST_NR_MAX 1024
#define WALK_NR     256u /* A recursive walk keeps one such page for each level. */

/* ---- listing ---- */

/** Call @op with up to *nr names, which take @buf_bytes at most; *nr: how many there were. */
static int
list_names(dfs_obj_t *obj, daos_handle_t th, daos_anchor_t *anchor, uint32_t *nr, size_t buf_bytes,
	   dfs_filler_cb_t op, void *arg)
{
	uint32_t         room = MIN_OF(*nr, (uint32_t)LIST_NR_MAX), found = room, name_nr = 0;
	daos_key_desc_t *kds = calloc(room, sizeof(*kds));
	char            *buf = malloc(buf_bytes), *at = buf;
	char             name[DFS_MAX_NAME + 1];
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int              rc = kds == NULL || buf == NULL ? ENOMEM : wb_flush_dir(obj->dfs, obj->oid);

	if (rc == 0) {
		d_iov_set(&iov, buf, buf_bytes);
		rc = daos_der2errno(
			daos_obj_list_dkey(obj->oh, th, &found, kds, &sgl, anchor, NULL));
	}
	for (uint32_t i = 0; rc == 0 && i < found; at += kds[i].kd_key_len, i++) {
		if (kds[i].kd_key_len == 0 || kds[i].kd_key_len > DFS_MAX_NAME)
			continue; /* the record of the directory, or not ours */
		name_nr++;
		memcpy(name, at, kds[i].kd_key_len);
		name[kds[i].kd_key_len] = '\0';
		rc = op(obj->dfs, obj, name, arg);
	}
	*nr = name_nr;
	free(kds);
	free(buf);
	return rc;
}

static int
dir_check(const dfs_t *dfs, const dfs_obj_t *obj)
{
	if (dfs == NULL)
		return EINVAL;
	return obj != NULL && S_ISDIR(obj->mode) ? 0 : ENOTDIR;
}

/** Names for the caller of dfs_iterate(), who says how many bytes they may take. */
struct naming {
	dfs_filler_cb_t op; /* NULL: only counted */
	void           *arg;
	size_t          left_bytes;
};

static int
name_pass(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *arg)
{
	struct naming *n = arg;

	n->left_bytes -= MIN_OF(n->left_bytes, strlen(name));
	return n->op == NULL ? 0 : n->op(dfs, obj, name, n->arg);
}

static int
iterate_remaining(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, size_t size, dfs_filler_cb_t op, void *arg)
{
	struct naming naming = {op, arg, size};
	uint32_t      seen = 0;
	int           rc = dir_check(dfs, obj);

	if (rc != 0)
		return rc;
	if (nr == NULL || (*nr > 0 && size > 0 && anchor == NULL))
		return EINVAL;
	if (*nr == 0 || size == 0)
		return 0;
	if (size < DFS_MAX_NAME)
		return E2BIG;
	while (rc == 0 && seen < *nr && naming.left_bytes >= DFS_MAX_NAME && !daos_anchor_is_eof(anchor)) {
		size_t   room = MAX_OF(naming.left_bytes, (size_t)DFS_RECORD_KEY_BYTES);
		uint32_t ask = room > naming.left_bytes ? 1 : *nr - seen; /* one name always fits */

		rc = list_names(obj, DAOS_TX_NONE, anchor, &ask, room, name_pass, &naming);
		seen += ask;
	}
	*nr = seen;
	return rc;
}

int
dfs_each_remaining(dfs_obj_t *dir, const daos_anchor_t *from, dfs_filler_cb_t op, void *arg)
{
	daos_anchor_t anchor = from != NULL ? *from : (daos_anchor_t)DAOS_ANCHOR_INIT;
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor))
		rc = iterate_remaining(dir->dfs, dir, &anchor, &(uint32_t){WALK_NR}, (size_t)WALK_NR * (DFS_MAX_NAME + 1), op, arg);
	return rc;
}

int
dfs_iterate(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, size_t size, dfs_filler_cb_t op, void *arg)
{
	bool lists = dir_check(dfs, obj) == 0 && anchor != NULL && nr != NULL && *nr > 0 && size >= DFS_MAX_NAME;
	int  rc;

	if (lists)
		dfs_loss_before_list(anchor);
	rc = iterate_remaining(dfs, obj, anchor, nr, size, op, arg);
	return rc == 0 && lists ? dfs_loss_after_list(obj, anchor, *nr > 0) : rc;
}

/** Names and, if @stbufs, attributes of entries that are still there when they are looked at. */
struct fill {
	struct dirent *dirs;
	struct stat   *stbufs;
	uint32_t       nr;
};

/** Adds @name. If attributes are wanted, @stat_rc is the result of putting them into the next place. */
static int
fill_add(struct fill *fill, const char *name, int stat_rc)
{
	struct dirent *d = &fill->dirs[fill->nr];

	if (stat_rc != 0)
		return stat_rc == ENOENT ? 0 : stat_rc;
	memset(d, 0, sizeof(*d));
	snprintf(d->d_name, sizeof(d->d_name), "%s", name);
	if (fill->stbufs != NULL) {
		d->d_ino = fill->stbufs[fill->nr].st_ino;
		d->d_type = IFTODT(fill->stbufs[fill->nr].st_mode);
	}
	fill->nr++;
	return 0;
}

static int
fill_one(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *arg)
{
	struct fill *fill = arg;

	return fill_add(fill, name, fill->stbufs == NULL ? 0 : dfs_stat(dfs, obj, name, &fill->stbufs[fill->nr]));
}

/** Adds up to @room names with their attributes. ENOTSUP: as dfs_listing_read() */
static int
fill_from_page(dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t room, struct fill *fill)
{
	struct dfs_listing *page = NULL;
	int                 rc = dfs_listing_read(obj, anchor, room, &page);

	for (uint32_t i = 0; rc == 0 && i < page->nr; i++)
		rc = fill_add(fill, page->names[i].name, dfs_listed_stat(obj, &page->names[i], &fill->stbufs[fill->nr]));
	if (rc == ENOTSUP && page != NULL) /* the anchor has moved, so the caller must not list these names again */
		rc = EIO;
	dfs_listing_free(page);
	return rc;
}

/** Goes on until there is no room or no other entry. */
static int
fill_dirs(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, struct fill *fill)
{
	int rc = dir_check(dfs, obj);

	if (rc != 0)
		return rc;
	if (nr == NULL || (*nr > 0 && (anchor == NULL || fill->dirs == NULL)))
		return EINVAL;
	if (*nr == 0)
		return 0;
	dfs_loss_before_list(anchor);
	while (rc == 0 && fill->nr < *nr && !daos_anchor_is_eof(anchor)) {
		uint32_t ask = MIN_OF(*nr - fill->nr, (uint32_t)LIST_NR_MAX);

		rc = fill->stbufs == NULL ? ENOTSUP : fill_from_page(obj, anchor, *nr - fill->nr, fill);
		if (rc == ENOTSUP)
			rc = list_names(obj, DAOS_TX_NONE, anchor, &ask, (size_t)ask * (DFS_MAX_NAME + 1), fill_one, fill);
	}
	rc = rc ?: dfs_loss_after_list(obj, anchor, fill->nr > 0);
	if (rc == 0)
		*nr = fill->nr;
	return rc;
}

int
dfs_readdir(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr, struct dirent *dirs)
{
	struct fill fill = {.dirs = dirs};

	return fill_dirs(dfs, obj, anchor, nr, &fill);
}

int
dfs_readdirplus(dfs_t *dfs, dfs_obj_t *obj, daos_anchor_t *anchor, uint32_t *nr,
		struct dirent *dirs, struct stat *stbufs)
{
	struct fill fill = {.dirs = dirs, .stbufs = stbufs};

	return stbufs == NULL && nr != NULL && *nr > 0 ? EINVAL : fill_dirs(dfs, obj, anchor, nr, &fill);
}

int
dfs_obj_anchor_split(dfs_obj_t *obj, uint32_t *nr, daos_anchor_t *anchors)
{
	uint32_t part_nr = 0;
	int      rc = obj == NULL || nr == NULL || !S_ISDIR(obj->mode) ? EINVAL : dfs_dir_part_nr(obj, &part_nr);

	if (rc == 0 && *nr == 1 && obj_split_is_head(obj->oid))
		part_nr = 1; /* The directory may have split since the caller asked for the number. */
	if (rc != 0 || (*nr != 0 && *nr != part_nr))
		return rc != 0 ? rc : EINVAL;
	for (uint32_t i = 0; anchors != NULL && i < part_nr; i++)
		dfs_dir_part_anchor(obj, i, &anchors[i]);
	if (anchors != NULL && part_nr == 1 && obj_split_is_head(obj->oid))
		anchors[0] = (daos_anchor_t)DAOS_ANCHOR_INIT; /* The only part includes the tail. */
	*nr = part_nr;
	return 0;
}

int
dfs_obj_anchor_set(dfs_obj_t *obj, uint32_t index, daos_anchor_t *anchor)
{
	uint32_t part_nr = 1;
	int      rc = obj == NULL || anchor == NULL || !S_ISDIR(obj->mode) ? EINVAL : 0;

	if (rc == 0 && index > 0)
		rc = dfs_dir_part_nr(obj, &part_nr);
	if (rc != 0 || index >= part_nr)
		return rc != 0 ? rc : EINVAL;
	dfs_dir_part_anchor(obj, index, anchor);
	return 0;
}

int
dfs_dir_anchor_set(dfs_obj_t *obj, const char name[], daos_anchor_t *anchor)
{
	daos_key_t dkey;
	uint32_t   part_nr;
	int        rc = obj == NULL || !S_ISDIR(obj->mode) ? EINVAL : dfs_name_check(name);

	if (rc == 0) /* The place of the name depends on whether the directory is split. */
		rc = dfs_dir_part_nr(obj, &part_nr);
	if (rc != 0)
		return rc;
	d_iov_set(&dkey, (void *)name, strlen(name));
	return daos_der2errno(daos_obj_key2anchor(obj->oh, DAOS_TX_NONE, &dkey, NULL, anchor, NULL));
}

static int
count_one(dfs_t *dfs, dfs_obj_t *obj, const char *name, void *arg)
{
	(void)dfs;
	(void)obj;
	(void)name;
	*(uint32_t *)arg += 1;
	return 0;
}

int
dfs_dir_is_empty(dfs_t *dfs, daos_handle_t th, daos_obj_id_t oid, bool *ret_empty)
{
	dfs_obj_t     dir    = {.dfs = dfs, .oid = oid, .mode = S_IFDIR};
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	uint32_t      found  = 0;
	int           rc;

	rc = daos_der2errno(dfs_holder_open(dfs->coh, oid, DAOS_OO_RO, &dir.oh));
	if (rc != 0)
		return rc;
	while (rc == 0 && found == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 8;

		rc = list_names(&dir, th, &anchor, &nr, (size_t)nr * (DFS_MAX_NAME + 1), count_one, &found);
	}
	daos_obj_close(dir.oh, NULL);
	if (rc == 0)
		*ret_empty = found == 0;
	return rc;
}

/* ---- removing ---- */

int
dfs_gone_destroy(dfs_t *dfs, const struct dfs_gone *gone)
{
	return !gone->found || wb_destroy_defer(dfs, gone) == 0 ? 0 : dfs_reaper_add(dfs, gone);
}

/** S_IFMT accepts a name of any type. */
static int
unlink_type_check(mode_t type, mode_t have)
{
	if (type == S_IFMT)
		return 0;
	if (type == S_IFDIR && !S_ISDIR(have))
		return ENOTDIR;
	return type != S_IFDIR && S_ISDIR(have) ? EISDIR : 0;
}

struct unlinking {
	dfs_t          *dfs;
	dfs_obj_t      *parent;
	const char     *name;
	mode_t          type;
	ino_t           expected;
	struct dfs_permit permit;
	struct dfs_gone gone;
	bool              is_exempt; /* see dfs_reaper_is_exempt() */
	struct dfs_entry  unlisted;  /* of a file that has bypassed the list of orphans; otherwise its mode is 0 */
};

static int
unlink_tx(daos_handle_t th, void *arg)
{
	struct unlinking *u = arg;
	struct dfs_entry  entry;
	int               rc = dfs_entry_fetch_tx(u->parent->oh, th, u->name, false, &entry);

	if (rc == 0)
		rc = unlink_type_check(u->type, entry.mode);
	if (rc == 0)
		rc = dfs_expect_check(u->expected, dfs_oid2ino(entry.oid));
	if (rc == 0 && !dfs_permit_covers(&u->permit, dfs_oid2ino(entry.oid), entry.mode, entry.uid))
		rc = ESTALE;
	if (rc == 0 && S_ISDIR(entry.mode))
		rc = dfs_dir_retire(u->dfs, th, entry.oid);
	u->unlisted.mode = 0;
	u->gone.decided_at = dfs_decided_at(th);
	if (rc == 0 && u->is_exempt && dfs_orphan_is_plain(u->dfs, &entry))
		u->unlisted = entry;
	else if (rc == 0)
		rc = dfs_name_dropped_at(u->dfs, th, u->parent->oh, u->name, &entry, &u->gone);
	return rc != 0 ? rc : dfs_entry_remove(u->parent->oh, th, u->name);
}

static int
unlink_run(struct unlinking *u)
{
	int rc = wb_bypass_begin(u->dfs, u->parent->oid, u->name, DFS_USE_NAME);

	if (rc == 0)
		rc = dfs_tx_run_in(u->parent, u->parent, unlink_tx, u);
	if (rc == ENOSPC && (u->gone.kind != DFS_ORPHAN_NONE || dfs_may_have_quotas(u->dfs))) {
		dfs_orphans_note_full(u->dfs);
		rc = dfs_tx_run_in(u->parent, u->parent, unlink_tx, u);
	}
	wb_bypass_end(u->dfs, u->parent->oid, DFS_USE_NAME, rc);
	return rc;
}

static int
unlink_checked(struct unlinking *u)
{
	int rc = dfs_parent_check(u->dfs, &u->parent);

	if (rc == 0)
		rc = dfs_name_check(u->name);
	if (rc == 0)
		rc = dfs_write_check(u->dfs);
	if (rc == 0)
		rc = wb_unlink(u->parent, u->name, u->type, &u->permit, &u->gone);
	return rc == WB_NOT_CACHED ? unlink_run(u) : rc;
}

int
dfs_unlink(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t type, struct dfs_gone *ret_gone)
{
	return dfs_unlink_permitted(dfs, parent, name, type, &(struct dfs_permit){0}, ret_gone);
}

int
dfs_unlink_permitted(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t type, const struct dfs_permit *permit,
		     struct dfs_gone *ret_gone)
{
	struct unlinking u = {.dfs = dfs, .parent = parent, .name = name, .type = type, .permit = *permit};
	int              rc = unlink_checked(&u);

	if (rc == 0)
		*ret_gone = u.gone;
	return rc;
}

int
dfs_remove_if(dfs_t *dfs, dfs_obj_t *parent, const char *name, ino_t expected)
{
	struct unlinking u = {.dfs = dfs, .name = name, .expected = expected};
	int              rc = dfs_parent_check(dfs, &parent);

	if (rc == 0)
		rc = dfs_name_check(name);
	if (rc == 0)
		rc = dfs_write_check(dfs);
	if (rc != 0)
		return rc;
	u.parent = parent;
	rc = unlink_run(&u);
	return rc != 0 ? rc : dfs_gone_destroy(dfs, &u.gone);
}

static int
remove_child(dfs_t *dfs, dfs_obj_t *dir, const char *name, void *arg)
{
	int rc = dfs_remove(dfs, dir, name, true, NULL);

	(void)arg;
	return rc == ENOENT ? 0 : rc;
}

static int
remove_children(dfs_t *dfs, dfs_obj_t *parent, const char *name)
{
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	dfs_obj_t    *dir;
	int           rc;

	rc = dfs_open(dfs, parent, name, S_IFDIR, O_RDWR, 0, 0, NULL, &dir);
	if (rc != 0)
		return rc;
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 64;

		rc = list_names(dir, DAOS_TX_NONE, &anchor, &nr, (size_t)nr * (DFS_MAX_NAME + 1), remove_child, NULL);
	}
	(void)dfs_release(dir);
	return rc;
}

int
dfs_remove(dfs_t *dfs, dfs_obj_t *parent, const char *name, bool force, daos_obj_id_t *oid)
{
	struct unlinking u = {.dfs = dfs, .parent = parent, .name = name, .type = S_IFMT};
	int              rc;

	u.is_exempt = dfs != NULL && dfs_reaper_is_exempt(dfs);
	rc = unlink_checked(&u);
	u.type = S_IFDIR;
	for (unsigned tries = 0; rc == ENOTEMPTY && force && tries < 16; tries++)
		rc = remove_children(dfs, parent, name) ?: unlink_checked(&u);
	if (rc == 0)
		rc = u.unlisted.mode != 0 ? dfs_reaper_add_exempt(dfs, &u.unlisted, u.gone.decided_at)
					  : dfs_gone_destroy(dfs, &u.gone);
	if (rc == 0 && oid != NULL)
		*oid = u.unlisted.mode != 0 ? u.unlisted.oid : u.gone.oid;
	return rc;
}
