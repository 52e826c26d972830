/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Open directories and their names. The offset of a name comes from the name alone (dfs_name_position()), with "." and ".." first.
 * An offset therefore stays valid on another descriptor or mount, and while other names come and go. NFS servers depend on that.
 *
 * An open directory keeps the names that it has read since its last seek, sorted by offset. A rewind lists them again.
 */
#include "dfuse/ops/dfuse_dirs.h"

#include "dfuse/dfuse_snap.h"
#include "dfs/dfs_loss.h"

#define INO_UNKNOWN 0xffffffff /* glibc would skip 0 */
#define DOTS_NR     2          /* the offsets before that of the first name */

void
dir_handle_page_drop(struct dir_handle *h)
{
	dfs_listing_free(h->page);
	h->page = NULL;
}

/** Keeps the first @nr names. */
static void
handle_cut(struct dir_handle *h, size_t nr)
{
	while (h->nr > nr)
		free(h->names[--h->nr]);
	h->end = false;
	dir_handle_page_drop(h);
}

static void
handle_reset(struct dir_handle *h)
{
	handle_cut(h, 0);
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
	added->offset = dir_name_is_dots(name) ? name[1] == '.' : DOTS_NR + (off_t)dfs_name_position(h->obj, name);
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

static int
name_compare(const void *a, const void *b)
{
	const struct dir_name *x = *(struct dir_name *const *)a, *y = *(struct dir_name *const *)b;

	if (x->offset != y->offset)
		return x->offset < y->offset ? -1 : 1;
	return strcmp(x->text, y->text);
}

/* ---- listings that a read lease covers: the names without "." and "..", one after the other ---- */

static size_t
packed_bytes(const struct dir_name *name)
{
	return (sizeof(*name) + strlen(name->text) + alignof(struct dir_name)) & ~(alignof(struct dir_name) - 1);
}

/** Does nothing unless the handle has all names. */
static void
listing_store(const struct dir_handle *h, struct dfuse_inode *dir)
{
	size_t bytes = 0;
	char  *data;

	if (!h->end || h->from != 0 || h->ticket == 0)
		return;
	for (size_t i = DOTS_NR; i < h->nr; i++)
		bytes += packed_bytes(h->names[i]);
	data = calloc(1, bytes + 1);
	if (data == NULL)
		return;
	for (size_t i = DOTS_NR, at = 0; i < h->nr; at += packed_bytes(h->names[i++]))
		memcpy(data + at, h->names[i], sizeof(struct dir_name) + strlen(h->names[i]->text) + 1);
	readlease_listing_store(dir, h->ticket, data, bytes);
}

/** Fills an empty handle with all names, if there is a listing. Otherwise the handle stays empty. */
static MAY_YIELD void
listing_load(struct dir_handle *h, struct dfuse_inode *dir)
{
	size_t bytes = 0;
	char  *data = readlease_listing_copy(dir, &bytes);
	int    rc = data == NULL ? ENOENT : add_dots(h, dir);

	for (size_t at = 0; rc == 0 && at < bytes;) {
		const struct dir_name *name = (const void *)(data + at);

		rc = handle_add(h, name->text, name->type, 0);
		if (rc == 0)
			h->names[h->nr - 1]->ino = name->ino;
		at += packed_bytes(name);
	}
	free(data);
	if (rc != 0) {
		handle_reset(h);
		return;
	}
	h->from = 0;
	h->end = true;
}

/* ---- reading names ---- */

/** Adds the next names. After an error the handle is empty, so that the next call lists the directory again. */
static MAY_YIELD int
handle_read(struct dir_handle *h, struct dfuse_inode *inode)
{
	size_t first = h->nr;
	int    rc = first == 0 && h->from < DOTS_NR ? add_dots(h, inode) : 0;

	if (rc == 0 && inode->snaps_of != NULL)
		rc = dfuse_snap_list(inode->snaps_of, add_snap, h);
	h->end = inode->cont == NULL || daos_anchor_is_eof(&h->anchor);
	while (rc == 0 && !h->end) {
		rc = dfs_list_typed(inode->obj, &h->anchor, handle_add, h);
		h->end = daos_anchor_is_eof(&h->anchor);
		if ((h->is_ordered || h->anchor.da_type == DFS_ANCHOR_TYPE_LOSS) && h->nr > first)
			break;
	}
	if (rc != 0)
		handle_reset(h);
	else if (h->nr > first)
		qsort(h->names + first, h->nr - first, sizeof(struct dir_name *), name_compare);
	if (rc == 0)
		listing_store(h, inode);
	return rc;
}

size_t
dir_handle_index(const struct dir_handle *h, off_t off)
{
	size_t low = 0;

	for (size_t high = h->nr; low < high;) {
		size_t middle = low + (high - low) / 2;

		if (h->names[middle]->offset < off)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

off_t
dir_handle_offset_after(const struct dir_handle *h, size_t idx)
{
	off_t offset = h->names[idx]->offset;

	return idx + 1 < h->nr && h->names[idx + 1]->offset == offset ? offset : offset + 1;
}

bool
dir_handle_reaches(const struct dir_handle *h, off_t off)
{
	return h->end || (h->nr > 0 && h->names[h->nr - 1]->offset >= off);
}

MAY_YIELD void
dir_handle_seek(struct dir_handle *h, struct dfuse_inode *dir, off_t off)
{
	if (off != 0 && h->nr > 0 && off >= h->from && (h->end || off <= h->names[h->nr - 1]->offset + 1))
		return;
	handle_reset(h);
	h->from = off;
	h->is_ordered = h->obj != NULL && dfs_anchor_at(h->obj, (uint64_t)MAX_OF(off - DOTS_NR, 0), &h->anchor);
	h->ticket = readlease_ticket(dir->cont);
	h->last_small = DAOS_OBJ_NIL;
	listing_load(h, dir);
}

MAY_YIELD int
dir_handle_fill(struct dir_handle *h, struct dfuse_inode *dir, off_t off)
{
	int rc = 0;

	while (rc == 0 && !dir_handle_reaches(h, off))
		rc = handle_read(h, dir);
	return rc;
}

/* ---- pages: names with their attributes ---- */

static int
listed_compare(const void *a, const void *b)
{
	return strcmp(((const struct dfs_listed *)a)->name, ((const struct dfs_listed *)b)->name);
}

static int
listed_compare_name(const void *name, const void *listed)
{
	return strcmp(name, ((const struct dfs_listed *)listed)->name);
}

const struct dfs_listed *
dir_handle_page_find(const struct dir_handle *h, const char *name)
{
	return h->page == NULL ? NULL : bsearch(name, h->page->names, h->page->nr, sizeof(h->page->names[0]), listed_compare_name);
}

/** Replaces the names of the handle from @off on with those of @page. */
static MAY_YIELD int
page_take_names(struct dir_handle *h, struct dfuse_inode *dir, off_t off, const struct dfs_listing *page)
{
	size_t first = off < DOTS_NR ? 0 : dir_handle_index(h, off);
	int    rc;

	handle_cut(h, first);
	rc = off < DOTS_NR ? add_dots(h, dir) : 0;
	for (const struct dfs_listed *listed = page->names; rc == 0 && listed < page->names + page->nr; listed++) {
		rc = handle_add(h, listed->name, listed->entry.mode & S_IFMT, dfs_oid2ino(listed->entry.oid));
		if (rc == 0 && h->names[h->nr - 1]->offset < off) /* an anchor can lie a little before its position */
			free(h->names[--h->nr]);
	}
	if (h->nr > first)
		qsort(h->names + first, h->nr - first, sizeof(struct dir_name *), name_compare);
	return rc;
}

MAY_YIELD bool
dir_handle_read_page(struct dir_handle *h, struct dfuse_inode *dir, off_t off, uint32_t nr_max)
{
	uint64_t            ticket = readlease_ticket(dir->cont);
	struct dfs_listing *page;
	daos_anchor_t       anchor;

	if (h->obj == NULL || !dfs_anchor_at(h->obj, (uint64_t)MAX_OF(off - DOTS_NR, 0), &anchor) || daos_anchor_is_eof(&anchor) ||
	    dfs_listing_read(dir->obj, &anchor, nr_max, &page) != 0)
		return false;
	if (page_take_names(h, dir, off, page) != 0) {
		dfs_listing_free(page);
		handle_reset(h);
		dir_handle_seek(h, dir, off);
		return false;
	}
	qsort(page->names, page->nr, sizeof(page->names[0]), listed_compare);
	h->page = page;
	h->page_ticket = ticket;
	h->anchor = anchor;
	h->is_ordered = true;
	h->end = daos_anchor_is_eof(&anchor);
	listing_store(h, dir);
	return true;
}

/* ---- opening and closing ---- */

MAY_YIELD int
dfuse_dir_handle_open(struct dfuse *d, struct dfuse_inode *inode, int flags, uint64_t *ret_fh)
{
	struct dir_handle *h = calloc(1, sizeof(*h));
	int                rc;

	rc = h == NULL ? ENOMEM : dfuse_inode_open(d, inode, DFUSE_FH_PAST | DFUSE_FH_GONE); /* a removed directory is empty */
	if (rc != 0) {
		free(h);
		return rc;
	}
	ult_mutex_init(&h->lock);
	h->inode = inode;
	h->cont = inode->cont;
	h->obj = inode->obj;
	h->flags = flags;
	pthread_mutex_lock(&d->dirs_lock);
	d_list_add(&h->link, &d->dirs);
	pthread_mutex_unlock(&d->dirs_lock);
	*ret_fh = (uint64_t)(uintptr_t)h;
	return 0;
}

struct dir_handle *
dir_handle_of(uint64_t fh)
{
	return (struct dir_handle *)(uintptr_t)fh; /* NOLINT(performance-no-int-to-ptr): FUSE carries it as a number */
}

MAY_YIELD void
dfuse_dir_handle_close(struct dfuse *d, uint64_t fh)
{
	struct dfuse_inode *inode = dir_handle_of(fh)->inode;

	handle_free(d, dir_handle_of(fh));
	dfuse_inode_close(d, inode, DFUSE_FH_PAST);
}

/** The kernel keeps a listing without a time limit, so it gets only those of snapshots. */
static void
kernel_cache_choose(struct dfuse_inode *dir, struct fuse_file_info *fi)
{
	fi->cache_readdir = dir->cont != NULL && dir->cont->live != NULL && dir->cont->caching.dentry_sec == DFUSE_FOREVER_SEC;
	fi->keep_cache = fi->cache_readdir;
}

MAY_YIELD void
dfuse_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	int                 rc = dfuse_syncfs_at_open(d, fi->flags, fuse_req_ctx(req)->pid);

	if (rc == 0)
		rc = dfuse_dir_handle_open(d, inode, fi->flags, &fi->fh);
	kernel_cache_choose(inode, fi);
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else if (fuse_reply_open(req, fi) != 0)
		dfuse_dir_handle_close(d, fi->fh);
}

MAY_YIELD void
dfuse_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	dfuse_dir_handle_close(dfuse_of(req), fi->fh);
	dfuse_reply_err(req, 0);
}
