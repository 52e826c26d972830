/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing directories. The offset of a name comes from the name alone (dfs_name_position()), with "." and ".." first. An offset
 * therefore stays valid on another descriptor or mount, and while other names come and go. NFS servers depend on that.
 *
 * An open directory keeps the names that it has read since its last seek, sorted by offset. A rewind lists them again.
 */
#include "dfs/dfs_listing.h"
#include "dfuse/dfuse_snap.h"

#define INO_UNKNOWN 0xffffffff /* glibc would skip 0 */
#define DOTS_NR     2          /* the offsets before that of the first name */

struct dir_name {
	off_t  offset;
	ino_t  ino;
	mode_t type;
	char   text[];
};

struct dir_handle {
	struct ult_mutex lock;
	daos_anchor_t   anchor; /* where to go on after what is here */
	const struct dfuse_cont *cont;
	const dfs_obj_t         *obj;        /* NULL: a directory that is not stored */
	off_t                    from;       /* `names' lacks nothing between this offset and its last name */
	bool                     is_ordered; /* each request brings later names than the one before */
	struct dir_name        **names;
	size_t          nr, room;
	bool            end;
	int                      flags; /* of open() */
	d_list_t                 link;  /* in dfuse.dirs */
	uint64_t                 ticket; /* for read leases, from before the first name was read */
};

static void
handle_reset(struct dir_handle *h)
{
	for (size_t i = 0; i < h->nr; i++)
		free(h->names[i]);
	h->nr = 0;
	h->end = false;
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

static bool
is_dots(const char *name)
{
	return name[0] == '.' && (name[1] == '\0' || (name[1] == '.' && name[2] == '\0'));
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
	added->offset = is_dots(name) ? name[1] == '.' : DOTS_NR + (off_t)dfs_name_position(h->obj, name);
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
	return (sizeof(*name) + strlen(name->text) + _Alignof(struct dir_name)) & ~(_Alignof(struct dir_name) - 1);
}

/** The handle has all names. */
static void
listing_store(const struct dir_handle *h, struct dfuse_inode *dir)
{
	size_t bytes = 0;
	char  *data;

	for (size_t i = DOTS_NR; i < h->nr; i++)
		bytes += packed_bytes(h->names[i]);
	data = calloc(1, bytes + 1);
	if (data == NULL)
		return;
	for (size_t i = DOTS_NR, at = 0; i < h->nr; at += packed_bytes(h->names[i++]))
		memcpy(data + at, h->names[i], sizeof(struct dir_name) + strlen(h->names[i]->text));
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
		if (h->is_ordered && h->nr > first)
			break;
	}
	if (rc != 0)
		handle_reset(h);
	else if (h->nr > first)
		qsort(h->names + first, h->nr - first, sizeof(struct dir_name *), name_compare);
	if (rc == 0 && h->end && h->from == 0 && h->ticket != 0)
		listing_store(h, inode);
	return rc;
}

/**
 * Replaces the names of the handle with up to @nr_max names from @off on, and returns them with their attributes. Each READDIRPLUS
 * does that again, so no attributes are older than the request. Without a page, the handle is unchanged or empty.
 */
static MAY_YIELD struct dfs_listing *
handle_read_page(struct dir_handle *h, struct dfuse_inode *inode, off_t off, uint32_t nr_max)
{
	struct dfs_listing *page;
	daos_anchor_t       anchor;
	int                 rc = 0;

	if (h->obj == NULL || inode->cont == NULL || (off > 0 && h->end && h->nr > 0 && off > h->names[h->nr - 1]->offset))
		return NULL;
	if (!dfs_anchor_at(h->obj, (uint64_t)MAX_OF(off - DOTS_NR, 0), &anchor) || daos_anchor_is_eof(&anchor) ||
	    dfs_listing_read(inode->obj, &anchor, nr_max, &page) != 0)
		return NULL;
	handle_reset(h);
	if (off < DOTS_NR)
		rc = add_dots(h, inode);
	for (uint32_t i = 0; rc == 0 && i < page->nr; i++)
		rc = handle_add(h, page->names[i].name, page->names[i].entry.mode & S_IFMT, dfs_oid2ino(page->names[i].entry.oid));
	if (rc != 0 || h->nr == 0) {
		handle_reset(h);
		dfs_listing_free(page);
		return NULL;
	}
	qsort(h->names, h->nr, sizeof(struct dir_name *), name_compare);
	h->from = off;
	h->anchor = anchor;
	h->is_ordered = true;
	h->end = daos_anchor_is_eof(&anchor);
	return page;
}

/**
 * Finds the index of the first name at or after @off, and reads that name unless the listing ends before it.
 * @param is_new  this request has read the names of the handle
 */
static MAY_YIELD int
handle_seek(struct dir_handle *h, struct dfuse_inode *inode, off_t off, bool is_new, size_t *ret_idx)
{
	size_t low = 0, high;
	int    rc = 0;

	if ((off == 0 && !is_new) || h->nr == 0 || off < h->from || (!h->end && off > h->names[h->nr - 1]->offset + 1)) {
		handle_reset(h);
		h->from = off;
		h->is_ordered = h->obj != NULL && dfs_anchor_at(h->obj, (uint64_t)MAX_OF(off - DOTS_NR, 0), &h->anchor);
		h->ticket = readlease_ticket(inode->cont);
		listing_load(h, inode);
	}
	while (rc == 0 && !h->end && (h->nr == 0 || h->names[h->nr - 1]->offset < off))
		rc = handle_read(h, inode);
	for (high = h->nr; low < high;) {
		size_t middle = low + (high - low) / 2;

		if (h->names[middle]->offset < off)
			low = middle + 1;
		else
			high = middle;
	}
	*ret_idx = low;
	return rc;
}

/** Where a listing goes on after name @idx. Two names with the same offset may be listed twice, but none is skipped. */
static off_t
offset_after(const struct dir_handle *h, size_t idx)
{
	off_t offset = h->names[idx]->offset;

	return idx + 1 < h->nr && h->names[idx + 1]->offset == offset ? offset : offset + 1;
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
	h->cont = inode->cont;
	h->obj = inode->obj;
	h->flags = flags;
	pthread_mutex_lock(&d->dirs_lock);
	d_list_add(&h->link, &d->dirs);
	pthread_mutex_unlock(&d->dirs_lock);
	*ret_fh = (uint64_t)(uintptr_t)h;
	return 0;
}

MAY_YIELD void
dfuse_dir_handle_close(struct dfuse *d, struct dfuse_inode *inode, uint64_t fh)
{
	handle_free(d, (struct dir_handle *)(uintptr_t)fh);
	dfuse_inode_close(d, inode, DFUSE_FH_PAST);
}

MAY_YIELD void
dfuse_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse       *d = dfuse_of(req);
	struct dfuse_inode *inode = dfuse_inode_of(d, ino);
	int                 rc = is_opened_to_sync(fi->flags) ? dfuse_leases_flush(d) : 0;

	if (rc == 0)
		rc = dfuse_dir_handle_open(d, inode, fi->flags, &fi->fh);
	fi->cache_readdir = fi->keep_cache = inode->cont != NULL && inode->cont->caching.is_forever;
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else if (fuse_reply_open(req, fi) != 0)
		dfuse_dir_handle_close(d, inode, fi->fh);
}

MAY_YIELD void
dfuse_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	dfuse_dir_handle_close(dfuse_of(req), dfuse_inode_of(dfuse_of(req), ino), fi->fh);
	dfuse_reply_err(req, 0);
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
#define PLUS_BYTES_MIN 160 /* of one name in the answer */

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
	struct dfs_listing *page; /* NULL: each name is looked up */
	uint64_t            ticket;
	bool                asks; /* names that no read lease covers are looked up too */
};

static const struct dfs_listed *
page_find(const struct dfs_listing *page, const char *name)
{
	for (uint32_t i = 0; page != NULL && i < page->nr; i++)
		if (strcmp(page->names[i].name, name) == 0)
			return &page->names[i];
	return NULL;
}

static MAY_YIELD void
plus_lookup(void *arg)
{
	struct plus_batch *b = arg;

	while (b->next < b->nr) {
		struct plus_name *n = &b->names[b->next++];
		const char       *text = n->name->text;

		if (n->inode != NULL || is_dots(text))
			continue;
		if (dfuse_lookup_listed(b->d, b->dir, text, page_find(b->page, text), &n->inode, &n->st) != 0)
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

/** Takes what read leases cover. Returns true if other names are left. */
static MAY_YIELD bool
plus_lookup_leased(struct plus_batch *b)
{
	bool has_others = false;

	for (struct plus_name *n = b->names; n < b->names + b->nr; n++)
		if (!is_dots(n->name->text) && dfuse_lookup_leased(b->d, b->dir, n->name->text, &n->inode, &n->st) != 0)
			has_others = true;
	return has_others;
}

/** As many names from @idx on as fit into @room. The handle's names stay where they are while its lock is held. */
static void
plus_collect(fuse_req_t req, const struct dir_handle *h, size_t idx, size_t room, struct plus_batch *b)
{
	for (size_t used = 0; b->nr < PLUS_NR_MAX && idx < h->nr; idx++) {
		used += fuse_add_direntry_plus(req, NULL, 0, h->names[idx]->text, NULL, 0);
		if (used > room)
			break;
		b->names[b->nr++].name = h->names[idx];
	}
}

/** Returns the bytes that it has put into @buf. The kernel counts a lookup for each name in the answer. */
static MAY_YIELD size_t
fill_plus(fuse_req_t req, const struct dir_handle *h, size_t idx, char *buf, size_t size, struct plus_batch *b)
{
	size_t used = 0;

	plus_collect(req, h, idx, size, b);
	if (plus_lookup_leased(b) && b->asks)
		plus_lookup_all(b);
	for (size_t i = 0; i < b->nr; i++) {
		struct plus_name       *n = &b->names[i];
		struct fuse_entry_param entry = {.attr = {.st_ino = n->name->ino, .st_mode = n->name->type}};

		if (n->inode != NULL) {
			dfuse_entry_fill(n->inode, &n->st, &entry);
			readlease_entry_cache(&(struct readlease_reply){b->dir, n->name->text, b->ticket}, n->inode, &entry);
		}
		used += fuse_add_direntry_plus(req, buf + used, size - used, n->name->text, &entry, offset_after(h, idx + i));
	}
	return used;
}

/** The kernel did not get the answer. */
static void
plus_undo(struct plus_batch *b)
{
	for (size_t i = 0; i < b->nr; i++)
		if (b->names[i].inode != NULL)
			dfuse_inode_put(b->d, b->names[i].inode, 1);
}

/** Returns the bytes that it has put into @buf. */
static size_t
fill_plain(fuse_req_t req, const struct dir_handle *h, size_t idx, char *buf, size_t size)
{
	size_t used = 0;

	for (; idx < h->nr; idx++) {
		size_t bytes = add_plain(req, buf + used, size - used, h->names[idx], offset_after(h, idx));

		if (bytes > size - used)
			break;
		used += bytes;
	}
	return used;
}

static MAY_YIELD void
read_dir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi, bool plus)
{
	struct dfuse_inode *inode = dfuse_inode_of(dfuse_of(req), ino);
	struct dir_handle  *h     = (struct dir_handle *)(uintptr_t)fi->fh;
	struct plus_batch   b = {.d = dfuse_of(req), .dir = inode, .names = plus ? calloc(PLUS_NR_MAX, sizeof(*b.names)) : NULL};
	char               *buf   = malloc(size);
	size_t              used = 0, idx;
	int                 rc    = ENOMEM;

	dfuse_inode_accessed(b.d, inode, h->flags);
	b.ticket = readlease_ticket(inode->cont);
	/* With read leases the kernel always wants attributes. This is the rule by which it would otherwise choose. */
	b.asks = readlease_dir_was_searched(inode) || off == 0 || b.ticket == 0;
	if (buf != NULL && (b.names != NULL || !plus)) {
		ult_mutex_lock(&h->lock);
		/*
		 * The engines grant no read leases for the sizes in a page. The page has one more name for the record of the
		 * directory, and one to learn whether the listing ends.
		 */
		if (plus && b.ticket == 0)
			b.page = handle_read_page(h, inode, off, (uint32_t)MIN_OF(size / PLUS_BYTES_MIN, (size_t)PLUS_NR_MAX) + 2);
		rc = handle_seek(h, inode, off, b.page != NULL, &idx);
		if (rc == 0)
			used = plus ? fill_plus(req, h, idx, buf, size, &b) : fill_plain(req, h, idx, buf, size);
		ult_mutex_unlock(&h->lock);
	}
	if (rc != 0)
		dfuse_reply_err(req, rc);
	else if (fuse_reply_buf(req, buf, used) != 0)
		plus_undo(&b);
	dfs_listing_free(b.page);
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
