/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing directories. An open directory keeps the names it has read so far: offset n is the n-th of
 * them, with "." and ".." first, so seeking works and each name comes once. Reading from the start
 * again reads anew.
 */
#include "dfuse/dfuse_snap.h"

#define INO_UNKNOWN 0xffffffff /* glibc would skip 0 */

struct dir_name {
	ino_t  ino;
	mode_t type;
	char   text[];
};

struct dir_handle {
	struct ult_mutex lock;
	daos_anchor_t   anchor; /* where to go on after what is here */
	const struct dfuse_cont *cont;
	struct dir_name        **names;
	size_t          nr, room;
	bool            end;
	int                      flags; /* of open() */
	d_list_t                 link;  /* in dfuse.dirs */
};

static void
handle_reset(struct dir_handle *h)
{
	for (size_t i = 0; i < h->nr; i++)
		free(h->names[i]);
	h->nr     = 0;
	h->end    = false;
	h->anchor = (daos_anchor_t)DAOS_ANCHOR_INIT;
}

static void
handle_free(struct dfuse *d, struct dir_handle *h)
{
	pthread_mutex_lock(&d->dirs_lock);
	d_list_del(&h->link);
	pthread_mutex_unlock(&d->dirs_lock);
	handle_reset(h);
	free(h->names);
	free(h);
}

void
dfuse_dirs_init(struct dfuse *d)
{
	pthread_mutex_init(&d->dirs_lock, NULL);
	d_list_init(&d->dirs);
}

void
dfuse_dirs_fini(struct dfuse *d)
{
	struct dir_handle *h;

	while ((h = d_list_first(&d->dirs, struct dir_handle, link)) != NULL)
		handle_free(d, h);
	pthread_mutex_destroy(&d->dirs_lock);
}

static int
handle_add(void *arg, const char *name, mode_t type, ino_t ino)
{
	struct dir_handle *h = arg;
	struct dir_name   *added;
	size_t             bytes = strlen(name) + 1;

	if (h->nr == h->room) {
		size_t room  = h->room == 0 ? 64 : h->room * 2;
		struct dir_name **names = realloc(h->names, room * sizeof(*names));

		if (names == NULL)
			return ENOMEM;
		h->names = names;
		h->room  = room;
	}
	added = malloc(sizeof(*added) + bytes);
	if (added == NULL)
		return ENOMEM;
	added->ino = ino == 0 ? INO_UNKNOWN : dfuse_inode_number(h->cont, ino);
	added->type = type;
	memcpy(added->text, name, bytes);
	h->names[h->nr++] = added;
	return 0;
}

static MAY_YIELD int
add_dots(struct dir_handle *h, struct dfuse_inode *dir)
{
	ino_t         self = dfs_oid2ino(dir->ie.oid);
	daos_obj_id_t above = dir->ie.oid;
	int           rc = handle_add(h, ".", S_IFDIR, self);

	if (dir->cont != NULL && self != 1) { /* above a root is that root, as at any mount point */
		ult_rwlock_rdlock(&dir->lock);
		(void)dfs_obj_where(dir->obj, &above);
		ult_rwlock_unlock(&dir->lock);
	}
	return rc != 0 ? rc : handle_add(h, "..", S_IFDIR, dfs_oid2ino(above));
}

static int
add_snap(void *arg, const char *name)
{
	return handle_add(arg, name, S_IFDIR, 0);
}

/** Read until name @idx is there, or the end. */
static MAY_YIELD int
handle_fill(struct dir_handle *h, struct dfuse_inode *inode, size_t idx)
{
	int rc = 0;

	if (h->nr == 0 && !h->end) {
		rc = add_dots(h, inode);
		h->end = inode->cont == NULL;
		if (rc == 0 && inode->snaps_of != NULL)
			rc = dfuse_snap_list(inode->snaps_of, add_snap, h);
	}
	while (rc == 0 && idx >= h->nr && !h->end) {
		rc = dfs_list_typed(inode->obj, &h->anchor, handle_add, h);
		h->end = daos_anchor_is_eof(&h->anchor);
	}
	return rc;
}

/**
 * The kernel does not pass syncfs(2) on to us, so `sync -f DIR` would store nothing. But sync(1) first opens DIR with flags that
 * programs which list or walk directories do not use.
 */
static bool
is_opened_to_sync(int flags)
{
	return (flags & (O_NONBLOCK | O_DIRECTORY | O_NOFOLLOW)) == O_NONBLOCK;
}

MAY_YIELD void
dfuse_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse       *d     = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	struct dir_handle  *h     = calloc(1, sizeof(*h));
	int                 rc;

	rc = h == NULL ? ENOMEM : 0;
	if (rc == 0 && is_opened_to_sync(fi->flags))
		rc = dfuse_leases_flush(d);
	if (rc == 0)
		rc = dfuse_inode_open(d, inode, DFUSE_FH_PAST);
	if (rc != 0) {
		free(h);
		dfuse_reply_err(req, rc);
		return;
	}
	ult_mutex_init(&h->lock);
	h->cont = inode->cont;
	h->flags = fi->flags;
	pthread_mutex_lock(&d->dirs_lock);
	d_list_add(&h->link, &d->dirs);
	pthread_mutex_unlock(&d->dirs_lock);
	fi->fh = (uint64_t)(uintptr_t)h;
	if (fuse_reply_open(req, fi) != 0) {
		dfuse_inode_close(d, inode, DFUSE_FH_PAST);
		handle_free(d, h);
	}
}

MAY_YIELD void
dfuse_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse      *d = dfuse_of(req);
	struct dir_handle *h = (struct dir_handle *)(uintptr_t)fi->fh;

	handle_free(d, h);
	dfuse_inode_close(d, dfuse_inode_of(d, ino), DFUSE_FH_PAST);
	dfuse_reply_err(req, 0);
}

static bool
is_dots(const char *name)
{
	return name[0] == '.' && (name[1] == '\0' || (name[1] == '.' && name[2] == '\0'));
}

static size_t
add_plain(fuse_req_t req, char *at, size_t room, const struct dir_name *name, off_t next)
{
	struct stat st = {.st_ino = name->ino, .st_mode = name->type};

	return fuse_add_direntry(req, at, room, name->text, &st, next);
}

/* ---- names with attributes: looked up several at a time ---- */

#define PLUS_NR_MAX    512
#define PLUS_AT_A_TIME 16

struct plus_name {
	const struct dir_name *name;
	struct dfuse_inode *inode; /* NULL: not found, or not looked for */
	struct stat         st;
};

struct plus_batch {
	struct dfuse       *d;
	struct dfuse_inode *dir;
	struct plus_name   *names;
	size_t              nr, next;
};

static MAY_YIELD void
plus_lookup(void *arg)
{
	struct plus_batch *b = arg;

	while (b->next < b->nr) {
		struct plus_name *n = &b->names[b->next++];

		if (!is_dots(n->name->text) && dfuse_lookup(b->d, b->dir, n->name->text, &n->inode, &n->st) != 0)
			n->inode = NULL;
	}
}

static MAY_YIELD void
plus_lookup_all(struct plus_batch *b)
{
	struct ult *ults[PLUS_AT_A_TIME];
	unsigned    nr = 0;

	while (nr < PLUS_AT_A_TIME && nr + 1 < b->nr &&
	       ult_create(NULL, ULT_POOL_IO, plus_lookup, b, 0, &ults[nr]) == 0)
		nr++;
	plus_lookup(b);
	while (nr > 0)
		ult_join(ults[--nr]);
}

/** As many names from @idx on as fit into @room. The handle's names stay where they are while its lock is held. */
static MAY_YIELD int
plus_collect(fuse_req_t req, struct dfuse_inode *dir, struct dir_handle *h, size_t idx, size_t room,
	     struct plus_batch *b)
{
	size_t used = 0;
	int    rc   = 0;

	for (; b->nr < PLUS_NR_MAX; idx++) {
		rc = handle_fill(h, dir, idx);
		if (rc != 0 || idx >= h->nr)
			break;
		used += fuse_add_direntry_plus(req, NULL, 0, h->names[idx]->text, NULL, 0);
		if (used > room)
			break;
		b->names[b->nr++].name = h->names[idx];
	}
	return b->nr > 0 ? 0 : rc;
}

/** The kernel counts a lookup for each name in the answer. */
static MAY_YIELD int
fill_plus(fuse_req_t req, struct dfuse_inode *dir, struct dir_handle *h, char *buf, size_t size, off_t off,
	  size_t *ret_used, struct plus_batch *b)
{
	size_t used = 0;
	int    rc;

	rc = plus_collect(req, dir, h, (size_t)off, size, b);
	if (rc == 0)
		plus_lookup_all(b);
	for (size_t i = 0; i < b->nr; i++) {
		struct plus_name       *n = &b->names[i];
		struct fuse_entry_param entry = {.attr = {.st_ino = n->name->ino, .st_mode = n->name->type}};

		if (n->inode != NULL)
			dfuse_entry_fill(n->inode, &n->st, &entry);
		used += fuse_add_direntry_plus(req, buf + used, size - used, n->name->text, &entry, off + (off_t)i + 1);
	}
	*ret_used = used;
	return rc;
}

/** The kernel did not get the answer. */
static void
plus_undo(struct plus_batch *b)
{
	for (size_t i = 0; i < b->nr; i++)
		if (b->names[i].inode != NULL)
			dfuse_inode_put(b->d, b->names[i].inode, 1);
}

static MAY_YIELD int
fill_plain(fuse_req_t req, struct dfuse_inode *inode, struct dir_handle *h, char *buf, size_t size, off_t off,
	   size_t *ret_used)
{
	size_t used = 0, idx = (size_t)off, bytes;
	int    rc;

	for (;; idx++) {
		rc = handle_fill(h, inode, idx);
		if (rc != 0 || idx >= h->nr)
			break;
		bytes = add_plain(req, buf + used, size - used, h->names[idx], (off_t)idx + 1);
		if (bytes > size - used)
			break;
		used += bytes;
	}
	*ret_used = used;
	return used > 0 ? 0 : rc;
}

static MAY_YIELD void
read_dir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi, bool plus)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	struct dir_handle  *h     = (struct dir_handle *)(uintptr_t)fi->fh;
	struct plus_batch   b = {.d = dfuse_of(req), .dir = inode, .names = plus ? calloc(PLUS_NR_MAX, sizeof(*b.names)) : NULL};
	char               *buf   = malloc(size);
	size_t              used  = 0;
	int                 rc    = ENOMEM;

	dfuse_inode_accessed(b.d, inode, h->flags);
	if (buf != NULL && (b.names != NULL || !plus)) {
		ult_mutex_lock(&h->lock);
		if (off == 0 && h->nr > 0)
			handle_reset(h);
		rc = plus ? fill_plus(req, inode, h, buf, size, off, &used, &b) : fill_plain(req, inode, h, buf, size, off, &used);
		ult_mutex_unlock(&h->lock);
	}
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else if (fuse_reply_buf(req, buf, used) != 0)
		plus_undo(&b);
	free(b.names);
	free(buf);
}

MAY_YIELD void
dfuse_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	read_dir(req, ino, size, off, fi, false);
}

MAY_YIELD void
dfuse_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	read_dir(req, ino, size, off, fi, true);
}
