/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_place.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dir/dfs_sorted.h"

#define FIRST_PAGE_NR     8 /* most callers stop at one of the first names */
#define PAGE_NR           4096
#define CREATE_TRY_NR     100 /* other gateways can remove a new directory while it is still empty */
#define HIDDEN_PATH_BYTES (S3_PATH_BYTES + 64)

const struct dfs_item_attrs s3_item_attrs = {.value = S3_XATTR, .flag = S3_XATTR_IMPLIED};
const struct dfs_xattr      s3_implied_xattr = {S3_XATTR_IMPLIED, "1", 1};

enum walk_mode { WALK_OPEN, WALK_CREATE_IMPLIED, WALK_CREATE_HIDDEN };

/** Copies the first name of *@path, and advances *@path to the next one. */
static void
take_name(const char **path, char ret_name[DFS_MAX_NAME + 1])
{
	size_t len = strcspn(*path, "/");

	snprintf(ret_name, DFS_MAX_NAME + 1, "%.*s", (int)len, *path);
	*path += len + ((*path)[len] == '/');
}

static void
release_dir(dfs_obj_t *dir)
{
	if (dir != NULL)
		(void)dfs_release(dir);
}

/* ---- opening ---- */

/** ENOENT also if the name has a regular file, which is no obstacle for longer keys. */
static int
subdir_open(struct s3_bucket *b, dfs_obj_t *dir, const char *name, dfs_obj_t **ret_subdir)
{
	mode_t mode;
	int    rc = dfs_lookup_rel(b->dfs, dir, name, s3_bucket_mode(b) | O_NOFOLLOW, ret_subdir, &mode, NULL);

	if (rc != 0 || S_ISDIR(mode))
		return rc;
	(void)dfs_release(*ret_subdir);
	*ret_subdir = NULL;
	return S_ISREG(mode) ? ENOENT : ENOTDIR;
}

struct dir_creation {
	struct s3_bucket      *b;
	const struct s3_place *place;
	enum walk_mode         mode;
	dfs_obj_t             *made;
};

/** EEXIST: another client has created the directory */
static int
subdir_create_txn(struct dfs_txn *txn, void *arg)
{
	struct dir_creation   *c = arg;
	const struct s3_place *place = c->place;
	bool                   implied = c->mode == WALK_CREATE_IMPLIED;
	struct dfs_item        item;
	int                    rc = dfs_item_open(c->b->dfs, txn, place->dir, place->name, &s3_item_attrs, &item);

	release_dir(c->made);
	c->made = NULL;
	if (rc == ENOENT)
		return dfs_txn_mkdir(txn, place->dir, place->name, implied ? 0755 : 0700, implied ? &s3_implied_xattr : NULL,
				     &c->made);
	if (rc != 0)
		return rc;
	if (implied && S_ISREG(item.entry.mode))
		rc = dfs_txn_wrap(txn, place->dir, &item, S3_NAME_SELF, &s3_implied_xattr, &c->made);
	else
		rc = S_ISDIR(item.entry.mode) ? EEXIST : ENOTDIR;
	dfs_item_close(&item);
	return rc;
}

/** Makes the subdirectory that @place names its directory. */
static int
place_descend(struct s3_bucket *b, struct s3_place *place, enum walk_mode mode)
{
	struct dir_creation c = {.b = b, .place = place, .mode = mode};
	int                 rc = subdir_open(b, place->dir, place->name, &c.made);

	if (rc == ENOENT && mode != WALK_OPEN) {
		rc = dfs_txn_run(b->dfs, subdir_create_txn, &c);
		if (rc != 0) {
			release_dir(c.made);
			c.made = NULL;
		}
		if (rc == EEXIST)
			rc = subdir_open(b, place->dir, place->name, &c.made);
	}
	if (rc != 0)
		return rc;
	release_dir(place->dir);
	place->dir = c.made;
	return 0;
}

static int
walk_to_last(struct s3_bucket *b, const char *path, enum walk_mode mode, struct s3_place *ret_place)
{
	int rc = 0;

	ret_place->dir = NULL;
	take_name(&path, ret_place->name);
	while (*path != '\0' && (rc = place_descend(b, ret_place, mode)) == 0)
		take_name(&path, ret_place->name);
	return rc;
}

int
s3_place_walk(struct s3_bucket *b, const char *path, struct s3_place *ret_place)
{
	int rc = walk_to_last(b, path, WALK_OPEN, ret_place);

	return rc == ENOTDIR ? ENOENT : rc;
}

void
s3_place_end(struct s3_place *place)
{
	release_dir(place->dir);
	place->dir = NULL;
}

static int
walk_to_dir(struct s3_bucket *b, const char *path, enum walk_mode mode, dfs_obj_t **ret_dir)
{
	for (unsigned tries = 0; tries < CREATE_TRY_NR; tries++) {
		struct s3_place place;
		int             rc = walk_to_last(b, path, mode, &place);

		if (rc == 0)
			rc = place_descend(b, &place, mode);
		if (rc == 0) {
			*ret_dir = place.dir;
			return 0;
		}
		s3_place_end(&place);
		if (rc != ENOENT || mode == WALK_OPEN)
			return rc;
	}
	return EBUSY;
}

int
s3_dir_open(struct s3_bucket *b, const char *path, bool create, dfs_obj_t **ret_dir)
{
	return walk_to_dir(b, path, create ? WALK_CREATE_IMPLIED : WALK_OPEN, ret_dir);
}

int
s3_bucket_hidden(struct s3_bucket *b, const char *path, bool create, dfs_obj_t **ret_dir)
{
	char full[HIDDEN_PATH_BYTES];

	if (snprintf(full, sizeof(full), S3_NAME_HIDDEN "/%s", path) >= (int)sizeof(full))
		return ENAMETOOLONG;
	return walk_to_dir(b, full, create ? WALK_CREATE_HIDDEN : WALK_OPEN, ret_dir);
}

int
s3_dir_each(dfs_obj_t *dir, const char *from, const char *until, s3_name_cb_t cb, void *arg)
{
	char                 next[DFS_MAX_NAME + 2];
	struct dfs_page_args args = {.from = from, .until = until, .nr_max = dfs_dir_is_sorted(dir) ? FIRST_PAGE_NR : PAGE_NR};
	bool                 more = true;
	int                  rc = 0;

	while (more) {
		struct dfs_page page;

		rc = dfs_page_read(dir, &args, &page);
		for (uint32_t i = 0; rc == 0 && i < page.nr; i++)
			rc = cb(arg, page.entries[i].name, page.entries[i].type);
		more = rc == 0 && page.more && page.nr > 0;
		if (more)
			snprintf(next, sizeof(next), "%s\1", page.entries[page.nr - 1].name); /* the least name behind it */
		dfs_page_fini(&page);
		args.from = next;
		args.nr_max = MIN_OF(args.nr_max * 8, (uint32_t)PAGE_NR);
	}
	return rc;
}

/* ---- pruning ---- */

struct pruning {
	struct s3_bucket *b;
	dfs_obj_t        *parent;
	const char       *name;
	bool              hidden;    /**< the directory need not be implied */
	bool              only_self; /**< it held only S3_NAME_SELF a moment ago */
};

static int
prune_txn(struct dfs_txn *txn, void *arg)
{
	const struct pruning *p = arg;
	struct dfs_item       dir, self = {0};
	int                   rc = dfs_item_open(p->b->dfs, txn, p->parent, p->name, &s3_item_attrs, &dir);

	if (rc == 0 && (!S_ISDIR(dir.entry.mode) || (!p->hidden && !dir.has_flag)))
		rc = EEXIST;
	if (rc == 0 && p->only_self)
		rc = dfs_item_open(p->b->dfs, txn, dir.obj, S3_NAME_SELF, &s3_item_attrs, &self);
	if (rc == 0)
		rc = p->only_self ? dfs_txn_unwrap(txn, p->parent, &dir, &self) : dfs_txn_rmdir(txn, p->parent, &dir);
	dfs_item_close(&self);
	dfs_item_close(&dir);
	return rc;
}

/** Returns true if the name of @dir is vacant afterwards. Most directories have other keys, which one request shows. */
static bool
prune_one(struct s3_bucket *b, dfs_obj_t *parent, dfs_obj_t *dir, bool hidden)
{
	struct dirent  entries[2];
	daos_anchor_t  anchor = {0};
	daos_obj_id_t  parent_oid;
	uint32_t       nr = ARRAY_NR(entries);
	struct pruning p = {.b = b, .parent = parent, .name = dfs_obj_where(dir, &parent_oid), .hidden = hidden};
	int            rc = dfs_readdir(b->dfs, dir, &anchor, &nr, entries);

	p.only_self = rc == 0 && !hidden && nr == 1 && strcmp(entries[0].d_name, S3_NAME_SELF) == 0;
	if (rc != 0 || (nr > 0 && !p.only_self) || !daos_anchor_is_eof(&anchor)) /* A listing with lost names has no end. */
		return false;
	rc = dfs_txn_run(b->dfs, prune_txn, &p);
	return rc == ENOENT || (rc == 0 && !p.only_self);
}

/** Opens each directory once, so the time grows in proportion to the depth. The first @kept_nr directories stay. */
static void
prune_path(struct s3_bucket *b, const char *path, uint32_t kept_nr, bool hidden)
{
	dfs_obj_t *dirs[S3_PATH_NAME_NR + 3] = {NULL}; /* the first is the root */
	uint32_t   last = 0;
	bool       going_up = true;

	while (*path != '\0' && last + 1 < ARRAY_NR(dirs)) {
		char name[DFS_MAX_NAME + 1];

		take_name(&path, name);
		if (subdir_open(b, dirs[last], name, &dirs[last + 1]) != 0)
			break;
		last++;
	}
	for (; last > 0; last--) {
		going_up = going_up && last > kept_nr && prune_one(b, dirs[last - 1], dirs[last], hidden);
		release_dir(dirs[last]);
	}
}

void
s3_dir_prune(struct s3_bucket *b, const char *path)
{
	prune_path(b, path, 0, false);
}

void
s3_hidden_prune(struct s3_bucket *b, const char *path)
{
	char full[HIDDEN_PATH_BYTES];

	snprintf(full, sizeof(full), S3_NAME_HIDDEN "/%s", path);
	prune_path(b, full, 2, true);
}
