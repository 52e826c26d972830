/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * READDIR and READDIRPLUS. The attributes of a name come from the first of three sources that has them: what a read lease covers,
 * a page of the directory (dfs/dir/dfs_listing.h), or a lookup. Without a read lease, a page is good only for one request.
 */
#include "dfuse/ops/dfuse_dirs.h"
#include "dfuse/dfuse_moment.h"

#define PLUS_NR_MAX    512
#define PLUS_AT_A_TIME 16
#define PLUS_BYTES_MIN 160  /* of one name in the reply */
#define PAGE_NR_LEASED 1024 /* names in a page that later requests can use */
#define LOOKUP_NR_FEW  2    /* so many lookups cost less than a page */

/** The reply to one request, while it is being made. */
struct dir_reply {
	fuse_req_t          req;
	struct dfuse_inode *dir;
	struct dir_handle  *h;
	off_t               off;
	char               *buf;
	size_t              room, used;
};

/* ---- names alone ---- */

static MAY_YIELD int
plain_fill(struct dir_reply *reply)
{
	const struct dir_handle *h = reply->h;
	int                      rc = dir_handle_fill(reply->h, reply->dir, reply->off);

	for (size_t idx = dir_handle_index(h, reply->off); rc == 0 && idx < h->nr; idx++) {
		struct stat st = {.st_ino = h->names[idx]->ino, .st_mode = h->names[idx]->type};
		size_t      left = reply->room - reply->used;
		size_t      bytes = fuse_add_direntry(reply->req, reply->buf + reply->used, left, h->names[idx]->text, &st,
						      dir_handle_offset_after(h, idx));

		if (bytes > left)
			break;
		reply->used += bytes;
	}
	return rc;
}

/* ---- names with attributes ---- */

struct plus_name {
	const struct dir_name *name;
	struct dfuse_inode    *inode; /* a reference; NULL: not found, or not looked for */
	struct stat            st;
};

/** The names of one reply. Those of the handle stay where they are while its lock is held. */
struct plus_batch {
	struct dfuse     *d;
	struct dir_reply *reply;
	uint64_t          ticket;       /* from before the request read anything */
	bool              has_own_page; /* this request has read the page */
	size_t            first, nr;    /* the names of the handle that fit into the reply */
	size_t            missing_nr;   /* of these, those that no read lease covers */
	size_t            next;         /* to be looked up */
	struct plus_name  names[PLUS_NR_MAX];
};

/** Gives the references back. */
static void
plus_undo(struct plus_batch *b)
{
	for (size_t i = 0; i < b->nr; i++)
		if (b->names[i].inode != NULL)
			dfuse_inode_put(b->d, b->names[i].inode, 1);
	b->nr = b->missing_nr = 0;
}

/** Takes as many names as fit into the reply, with the attributes that read leases cover. */
static MAY_YIELD void
plus_collect(struct plus_batch *b)
{
	const struct dir_handle *h = b->reply->h;
	size_t                   used = 0;

	b->first = dir_handle_index(h, b->reply->off);
	for (; b->nr < PLUS_NR_MAX && b->first + b->nr < h->nr; b->nr++) {
		struct plus_name *n = &b->names[b->nr];

		*n = (struct plus_name){.name = h->names[b->first + b->nr]};
		used += fuse_add_direntry_plus(b->reply->req, NULL, 0, n->name->text, NULL, 0);
		if (used > b->reply->room)
			break;
		if (!dir_name_is_dots(n->name->text) &&
		    dfuse_lookup_leased(b->d, b->reply->dir, n->name->text, &n->inode, &n->st) != 0)
			b->missing_nr++;
	}
}

/** Returns what the page has of a name, unless another client may have changed that since an earlier request read the page. */
static const struct dfs_listed *
plus_listed(const struct plus_batch *b, const char *text)
{
	const struct dir_handle *h = b->reply->h;
	const struct dfs_listed *listed = dir_handle_page_find(h, text);

	if (listed == NULL || b->has_own_page || !listed->has_usage)
		return listed;
	return listed->is_leased && readlease_covers_object(b->reply->dir, listed->entry.oid, h->page_ticket) ? listed : NULL;
}

static MAY_YIELD void
plus_lookup(void *arg)
{
	struct plus_batch *b = arg;

	while (b->next < b->nr) {
		struct plus_name        *n = &b->names[b->next++];
		const char              *text = n->name->text;
		const struct dfs_listed *listed;
		int                      rc;

		if (n->inode != NULL || dir_name_is_dots(text))
			continue;
		listed = plus_listed(b, text);
		if (listed != NULL)
			rc = dfuse_lookup_listed(b->d, b->reply->dir, listed, b->reply->h->page_ticket, &n->inode, &n->st);
		else
			rc = dfuse_lookup(b->d, b->reply->dir, text, &n->inode, &n->st);
		if (rc != 0)
			n->inode = NULL;
	}
}

/** Finds the missing attributes, for several names at a time. */
static MAY_YIELD void
plus_lookup_all(struct plus_batch *b)
{
	struct ult *ults[PLUS_AT_A_TIME];
	unsigned    nr = 0;

	while (nr < PLUS_AT_A_TIME && nr + 1 < b->missing_nr && ult_create(NULL, ULT_POOL_IO, plus_lookup, b, 0, &ults[nr]) == 0)
		nr++;
	plus_lookup(b);
	while (nr > 0)
		ult_join(ults[--nr]);
}

/** Can the reply be made of the names that the handle has already? If so, the batch has them. */
static MAY_YIELD bool
plus_collect_known(struct plus_batch *b)
{
	struct dir_handle *h = b->reply->h;

	if (!readlease_is_quiet_since(b->reply->dir, h->page_ticket))
		dir_handle_page_drop(h);
	if (!dir_handle_reaches(h, b->reply->off))
		return false;
	plus_collect(b);
	if (b->missing_nr == 0 || h->page != NULL || (b->ticket != 0 && h->end && b->missing_nr <= LOOKUP_NR_FEW))
		return true;
	plus_undo(b);
	return false;
}

/** Fills the batch with names from the engines. */
static MAY_YIELD int
plus_collect_new(struct plus_batch *b)
{
	struct dir_reply *reply = b->reply;
	/* The page has one more name for the record of the directory, and one to learn whether the listing ends. */
	uint32_t nr_max = (uint32_t)MIN_OF(reply->room / PLUS_BYTES_MIN, (size_t)PLUS_NR_MAX) + 2;
	int      rc;

	if (readlease_is_quiet_since(reply->dir, reply->h->ticket))
		nr_max = PAGE_NR_LEASED;
	b->has_own_page = dir_handle_read_page(reply->h, reply->dir, reply->off, nr_max);
	rc = dir_handle_fill(reply->h, reply->dir, reply->off);
	if (rc == 0)
		plus_collect(b);
	return rc;
}

/** The kernel counts a lookup for each name that has an inode. */
static MAY_YIELD void
plus_encode(struct plus_batch *b)
{
	struct dir_reply *reply = b->reply;

	for (size_t i = 0; i < b->nr; i++) {
		struct plus_name       *n = &b->names[i];
		struct fuse_entry_param entry = {.attr = {.st_ino = n->name->ino, .st_mode = n->name->type}};

		if (n->inode != NULL) {
			dfuse_entry_fill(n->inode, &n->st, &entry);
			readlease_entry_cache(&(struct readlease_reply){reply->dir, n->name->text, b->ticket}, n->inode, &entry);
			dfuse_prefetch_listed(b->d, n->inode, &n->st, &reply->h->last_small);
		}
		reply->used += fuse_add_direntry_plus(reply->req, reply->buf + reply->used, reply->room - reply->used,
						      n->name->text, &entry, dir_handle_offset_after(reply->h, b->first + i));
	}
}

static MAY_YIELD int
plus_fill(struct plus_batch *b)
{
	struct dir_reply *reply = b->reply;
	/* With read leases the kernel always asks for attributes. This is the rule by which it would otherwise choose. */
	bool is_worth_lookups = readlease_dir_was_searched(reply->dir) || reply->off == 0 || b->ticket == 0;
	int  rc = plus_collect_known(b) ? 0 : plus_collect_new(b);

	if (rc != 0)
		return rc;
	if (b->missing_nr > 0 && (is_worth_lookups || reply->h->page != NULL))
		plus_lookup_all(b);
	plus_encode(b);
	return 0;
}

/* ---- requests ---- */

/** Replies. Returns false if the kernel has not got the names. @param b  NULL: no attributes are wanted */
static MAY_YIELD bool
dir_read(struct dir_reply *reply, struct plus_batch *b)
{
	bool is_sent = false;
	int  rc = ENOMEM;

	if (dfuse_cont_is_stale(reply->dir->cont)) {
		dfuse_reply_err(reply->req, ESTALE);
		return false;
	}
	dfuse_inode_accessed(dfuse_of(reply->req), reply->dir, reply->h->flags);
	reply->buf = malloc(reply->room);
	if (reply->buf != NULL) {
		ult_mutex_lock(&reply->h->lock);
		dir_handle_seek(reply->h, reply->dir, reply->off);
		rc = b != NULL ? plus_fill(b) : plain_fill(reply);
		ult_mutex_unlock(&reply->h->lock);
	}
	if (rc != 0)
		dfuse_reply_err(reply->req, dfuse_moment_errno(reply->dir, rc));
	else
		is_sent = fuse_reply_buf(reply->req, reply->buf, reply->used) == 0;
	free(reply->buf);
	return is_sent;
}

static struct dir_reply
reply_of(fuse_req_t req, size_t size, off_t off, const struct fuse_file_info *fi)
{
	return (struct dir_reply){req, dir_handle_of(fi->fh)->inode, dir_handle_of(fi->fh), off, .room = size};
}

MAY_YIELD void
dfuse_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	struct dir_reply reply = reply_of(req, size, off, fi);

	(void)dir_read(&reply, NULL);
}

MAY_YIELD void
dfuse_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	struct dir_reply   reply = reply_of(req, size, off, fi);
	struct plus_batch *b = malloc(sizeof(*b));

	if (b == NULL) {
		dfuse_reply_err(req, ENOMEM);
		return;
	}
	memset(b, 0, offsetof(struct plus_batch, names));
	b->d = dfuse_of(req);
	b->reply = &reply;
	b->ticket = readlease_ticket(reply.dir->cont);
	if (!dir_read(&reply, b))
		plus_undo(b);
	free(b);
}
