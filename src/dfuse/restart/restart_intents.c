/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Carries a request out exactly once, although the kernel repeats it after a crash.
 *
 * Most requests can simply run again. The others change a name, append, truncate, or create or remove an extended attribute.
 * Before such a request runs, the daemon saves its *intent*: what was true before it. The next daemon compares that with what the
 * engines have. If the request took effect, it only gets its reply. If the comparison cannot tell, it fails with EIO.
 * Other clients can append the same bytes, so an append stores a *receipt* together with its bytes.
 */
#include "dfuse/restart/restart_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/xattr.h>

static bool
is_same_oid(daos_obj_id_t a, daos_obj_id_t b)
{
	return a.lo == b.lo && a.hi == b.hi;
}

static const void *
body_of(const struct dfuse_running_req *run)
{
	return run->request + 1;
}

/** Returns the first name in a request that changes names, or NULL for any other request. */
static const char *
name_of(const struct dfuse_running_req *run)
{
	const char *body = body_of(run);

	switch (run->request->opcode) {
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_SYMLINK:
		return body;
	case FUSE_MKDIR:
		return body + sizeof(struct fuse_mkdir_in);
	case FUSE_MKNOD:
		return body + sizeof(struct fuse_mknod_in);
	case FUSE_CREATE:
		return body + sizeof(struct fuse_create_in);
	case FUSE_LINK:
		return body + sizeof(struct fuse_link_in);
	case FUSE_RENAME:
		return body + sizeof(struct fuse_rename_in);
	case FUSE_RENAME2:
		return body + sizeof(struct fuse_rename2_in);
	}
	return NULL;
}

static const char *
xattr_name_of(const struct dfuse *d, const struct dfuse_running_req *run)
{
	const char *body = body_of(run);

	if (run->request->opcode == FUSE_REMOVEXATTR)
		return body;
	return body + (d->restart->setxattr_is_extended ? sizeof(struct fuse_setxattr_in) : FUSE_COMPAT_SETXATTR_IN_SIZE);
}

/** Would the request fail, or do harm, if it ran a second time? */
static bool
needs_intent(const struct dfuse_running_req *run)
{
	const void *body = body_of(run);

	if (run->inodes[0]->cont == NULL || (run->inodes[1] != NULL && run->inodes[1]->cont != run->inodes[0]->cont) ||
	    run->inodes[0]->cont->read_only)
		return false;
	switch (run->request->opcode) {
	case FUSE_CREATE: /* the name of a file of O_TMPFILE is "/" */
		return (((const struct fuse_create_in *)body)->flags & (O_EXCL | O_TRUNC)) && name_of(run)[0] != '/';
	case FUSE_OPEN:
		return ((const struct fuse_open_in *)body)->flags & O_TRUNC;
	case FUSE_SETATTR:
		return ((const struct fuse_setattr_in *)body)->valid & FATTR_SIZE;
	case FUSE_WRITE:
		return (((const struct fuse_write_in *)body)->flags & O_APPEND) && ((const struct fuse_write_in *)body)->size > 0;
	case FUSE_SETXATTR:
		return ((const struct fuse_setxattr_in *)body)->flags & XATTR_CREATE;
	case FUSE_REMOVEXATTR:
		return true;
	}
	return name_of(run) != NULL;
}

/* ---- asking the engines ---- */

/** Returns the object that has the name now, or zeros. */
static int
place_read(const struct dfuse_inode *dir, const char *name, daos_obj_id_t *ret_oid)
{
	dfs_obj_t *obj;
	int        rc = dfs_lookup_rel(dir->cont->dfs, dir->obj, name, O_RDONLY | O_NOFOLLOW, &obj, NULL, NULL);

	*ret_oid = DAOS_OBJ_NIL;
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	(void)dfs_obj2id(obj, ret_oid);
	return dfs_release(obj);
}

/** @param want  NULL: any value counts. Otherwise *@ret_found says whether the attribute has these @bytes. */
static MAY_YIELD int
xattr_find(struct dfuse_inode *inode, const char *name, const void *want, size_t bytes, bool *ret_found)
{
	char       *buf = malloc(DFS_MAX_XATTR_LEN);
	daos_size_t have = DFS_MAX_XATTR_LEN;
	int         rc;

	if (buf == NULL)
		return ENOMEM;
	ult_rwlock_rdlock(&inode->lock);
	rc = inode->gone_set ? ENODATA : dfs_xattr_get(inode->cont->dfs, inode->obj, name, buf, &have);
	*ret_found = rc == 0 && (want == NULL || (have == bytes && memcmp(buf, want, bytes) == 0));
	ult_rwlock_unlock(&inode->lock);
	free(buf);
	return rc == ENODATA ? 0 : rc;
}

static MAY_YIELD int
links_read(struct dfuse_inode *inode, struct dfs_links_mark *ret_links)
{
	int rc;

	*ret_links = (struct dfs_links_mark){0};
	ult_rwlock_rdlock(&inode->lock);
	rc = inode->gone_set ? 0 : dfs_links_mark(inode->obj, ret_links);
	ult_rwlock_unlock(&inode->lock);
	return rc;
}

/* ---- before a request ---- */

static int
place_note(const struct dfuse *d, const struct dfuse_inode *dir, const char *name, bool reads, struct saved_place *place)
{
	if (strlen(name) > DFS_MAX_NAME)
		return ENAMETOOLONG;
	place->dir_node = dfuse_ino_of(d, dir);
	strcpy(place->name, name);
	return reads ? place_read(dir, name, &place->oid) : 0;
}

static MAY_YIELD int
links_note(struct dfuse_inode *inode, struct saved_intent *intent)
{
	struct dfs_links_mark links;
	int                   rc = links_read(inode, &links);

	intent->from.oid = inode->ie.oid;
	intent->before = links.nr;
	intent->links_stamp = links.stamp;
	intent->flags = SAVED_LINKS_COUNTED | SAVED_LINKS_STAMPED;
	return rc;
}

static MAY_YIELD int
intent_fill(struct dfuse *d, const struct dfuse_running_req *run, struct saved_intent *intent)
{
	struct dfuse_inode *inode = run->inodes[0];
	const char         *name = name_of(run);
	bool                exists = false;
	int                 rc;

	intent->opcode = run->request->opcode;
	switch (intent->opcode) {
	case FUSE_OPEN:
	case FUSE_SETATTR: /* restart_truncation_begin() follows */
		return 0;
	case FUSE_WRITE:
		intent->receipt.writer = ((struct saved_cont *)(void *)inode->cont->saved.record->data)->writer;
		intent->receipt.serial = run->unique & ~RESTART_RESENT;
		return dfs_receipt_attach(inode->obj, &intent->receipt);
	case FUSE_SETXATTR:
	case FUSE_REMOVEXATTR:
		rc = xattr_find(inode, xattr_name_of(d, run), NULL, 0, &exists);
		intent->before = exists;
		return rc;
	case FUSE_UNLINK:
	case FUSE_RMDIR:
		return place_note(d, inode, name, true, &intent->from);
	case FUSE_LINK:
		return links_note(run->inodes[1], intent) ?: place_note(d, inode, name, true, &intent->to);
	case FUSE_RENAME:
	case FUSE_RENAME2:
		intent->flags = intent->opcode == FUSE_RENAME ? 0 : ((const struct fuse_rename2_in *)body_of(run))->flags;
		rc = place_note(d, inode, name, true, &intent->from);
		return rc != 0 ? rc : place_note(d, run->inodes[1], name + strlen(name) + 1, true, &intent->to);
	}
	rc = place_note(d, inode, name, false, &intent->to);
	return rc != 0 ? rc : dfs_oid_mark(inode->cont->dfs, &intent->mark);
}

static MAY_YIELD int
intent_save(struct dfuse *d, struct dfuse_running_req *run)
{
	struct restart_record *earlier = run->intent;
	int                    rc;

	run->intent = restart_record_make(d->restart, run->unique & ~RESTART_RESENT, sizeof(struct saved_intent));
	restart_record_free(&d->restart->state, earlier); /* that try had no effect */
	rc = intent_fill(d, run, (void *)run->intent->data);
	if (rc == 0)
		restart_record_publish(run->intent, SAVED_INTENT);
	return rc;
}

MAY_YIELD void
restart_truncation_begin(const struct dfuse_running_req *run)
{
	struct saved_intent *intent;

	if (run->intent == NULL)
		return;
	intent = (void *)run->intent->data;
	if (dfs_truncation_mark(run->inodes[0]->obj, intent->opcode == FUSE_OPEN, &intent->data) == 0)
		__atomic_store_n(&intent->flags, SAVED_TRUNCATING | SAVED_DATA_MARKED, __ATOMIC_SEQ_CST);
	else /* a file with lost data can still be truncated */
		__atomic_store_n(&intent->flags, SAVED_TRUNCATING, __ATOMIC_SEQ_CST);
}

/* ---- when a daemon resumes: changes of names ---- */

/** With a reference; NULL: the kernel does not know that object. */
static struct dfuse_inode *
inode_by_oid(struct dfuse *d, const struct dfuse_inode *dir, daos_obj_id_t oid)
{
	struct dfuse_ientry *e = dfuse_itable_find(d->itable, dir->cont, oid);

	return e == NULL ? NULL : CONTAINER_OF(e, struct dfuse_inode, ie);
}

/** Object @oid has the name of @place now. A file of O_TMPFILE thereby becomes an ordinary one. */
static MAY_YIELD void
inode_follow_name(struct dfuse *d, struct dfuse_inode *dir, const struct saved_place *place, daos_obj_id_t oid)
{
	struct dfuse_inode *inode = inode_by_oid(d, dir, oid);

	if (inode == NULL)
		return;
	ult_rwlock_wrlock(&inode->lock);
	inode->gone_set = inode->is_tmpfile = inode->gone.found = false;
	dfuse_inode_rename(inode, dir, place->name);
	restart_node_save(inode);
	ult_rwlock_unlock(&inode->lock);
	dfuse_inode_put(d, inode, 1);
}

/** Object @oid has lost its name. Another client may have renamed it at the same moment, so its data is never destroyed. */
static MAY_YIELD void
inode_lose_name(struct dfuse *d, struct dfuse_inode *dir, daos_obj_id_t oid)
{
	struct dfuse_inode *inode = inode_by_oid(d, dir, oid);

	if (inode == NULL)
		return;
	ult_rwlock_wrlock(&inode->lock);
	if (!inode->gone_set && (S_ISDIR(inode->st.st_mode) || (inode->st.st_nlink <= 1 && inode->open_nr == 0))) {
		inode->gone_set = inode->may_have_name = true;
		restart_node_save(inode);
	}
	ult_rwlock_unlock(&inode->lock);
	dfuse_inode_put(d, inode, 1);
}

static MAY_YIELD enum saved_outcome
rename_resolve(struct dfuse *d, struct saved_intent *intent, daos_obj_id_t from_now, daos_obj_id_t to_now)
{
	struct dfuse_inode *from_dir = restart_inode_find(d, intent->from.dir_node),
			   *to_dir = restart_inode_find(d, intent->to.dir_node);

	if (daos_obj_id_is_nil(intent->from.oid) || is_same_oid(from_now, intent->from.oid))
		return SAVED_NOT_DONE;
	if (!is_same_oid(to_now, intent->from.oid)) { /* another client has changed the names since */
		intent->error = EIO;
		return SAVED_FAILED;
	}
	inode_follow_name(d, to_dir, &intent->to, to_now);
	if (intent->flags & RENAME_EXCHANGE) {
		if (is_same_oid(from_now, intent->to.oid))
			inode_follow_name(d, from_dir, &intent->from, from_now);
	} else if (!daos_obj_id_is_nil(intent->to.oid) && !is_same_oid(intent->to.oid, to_now)) {
		inode_lose_name(d, to_dir, intent->to.oid);
	}
	return SAVED_DONE;
}

/** The new name is not that of the file. The link has had no effect, or another client has moved or removed the name. */
static MAY_YIELD enum saved_outcome
moved_link_resolve(struct dfuse *d, struct saved_intent *intent)
{
	struct dfuse_inode   *dir = restart_inode_find(d, intent->to.dir_node);
	struct dfuse_inode   *inode = intent->flags & SAVED_LINKS_COUNTED ? inode_by_oid(d, dir, intent->from.oid) : NULL;
	struct dfs_links_mark links;
	bool                  was_unnamed;
	int                   rc;

	if (inode == NULL)
		return SAVED_NOT_DONE;
	was_unnamed = inode->is_tmpfile;
	rc = links_read(inode, &links);
	dfuse_inode_put(d, inode, 1);
	if (rc == 0 && links.nr <= intent->before && (!(intent->flags & SAVED_LINKS_STAMPED) || links.stamp == intent->links_stamp))
		return SAVED_NOT_DONE;
	if (rc != 0 || !was_unnamed || links.nr == 0) { /* another client may have made the change by itself */
		intent->error = EIO;
		return SAVED_FAILED;
	}
	inode_follow_name(d, dir, &intent->to, intent->from.oid);
	return SAVED_DONE;
}

/** @from_now and @to_now have the two names of @intent now. */
static MAY_YIELD enum saved_outcome
names_resolve(struct dfuse *d, struct saved_intent *intent, daos_obj_id_t from_now, daos_obj_id_t to_now)
{
	switch (intent->opcode) {
	case FUSE_UNLINK:
	case FUSE_RMDIR:
		if (daos_obj_id_is_nil(intent->from.oid) || is_same_oid(from_now, intent->from.oid))
			return SAVED_NOT_DONE;
		inode_lose_name(d, restart_inode_find(d, intent->from.dir_node), intent->from.oid);
		return SAVED_DONE;
	case FUSE_LINK:
		if (is_same_oid(to_now, intent->to.oid) && !daos_obj_id_is_nil(to_now)) /* the name was taken, and still is */
			return SAVED_NOT_DONE;
		if (!is_same_oid(to_now, intent->from.oid))
			return moved_link_resolve(d, intent);
		inode_follow_name(d, restart_inode_find(d, intent->to.dir_node), &intent->to, to_now);
		return SAVED_DONE;
	case FUSE_RENAME:
	case FUSE_RENAME2:
		return rename_resolve(d, intent, from_now, to_now);
	}
	return dfs_oid_is_after_mark(to_now, intent->mark) ? SAVED_DONE : SAVED_NOT_DONE;
}

/** The request may never come again, because its program can be killed. So the inodes must not wait for it. */
MAY_YIELD int
restart_intent_resolve(struct dfuse *d, struct saved_intent *intent)
{
	const struct saved_place *places[] = {&intent->from, &intent->to};
	daos_obj_id_t             now[ARRAY_NR(places)] = {0};

	if (intent->outcome != SAVED_BEGUN || (intent->from.dir_node == 0 && intent->to.dir_node == 0))
		return 0;
	for (size_t i = 0; i < ARRAY_NR(places); i++) {
		struct dfuse_inode *dir = places[i]->dir_node == 0 ? NULL : restart_inode_find(d, places[i]->dir_node);
		int                 rc = dir == NULL ? 0 : place_read(dir, places[i]->name, &now[i]);

		if (rc != 0 || (dir == NULL && places[i]->dir_node != 0)) /* without its directory the request fails with ESTALE */
			return rc;
	}
	intent->outcome = names_resolve(d, intent, now[0], now[1]);
	return 0;
}

/* ---- when a request comes again ---- */

static MAY_YIELD void
append_note_failure(const struct dfuse_running_req *run)
{
	const struct fuse_write_in *in = body_of(run);

	dfuse_direct_failed(run->inodes[0], in->fh, (int)in->flags, run->pid);
}

/** Answers an append that has taken effect. False: it has not, and must run again. */
static MAY_YIELD bool
append_finish(struct dfuse *d, const struct dfuse_running_req *run, const struct saved_intent *intent)
{
	const struct fuse_write_in *in = body_of(run);
	struct dfuse_inode         *inode = run->inodes[0];
	size_t                      bytes = in->size;
	bool                        has_receipt = run->intent->bytes >= offsetof(struct saved_intent, links_stamp);
	int                         rc = !has_receipt ? EIO : dfs_receipt_redeem(inode->obj, &intent->receipt, &bytes);

	if (rc == ENOENT)
		return false;
	if (rc == 0)
		rc = dfuse_pin_check(inode);
	if (rc != 0 || bytes < in->size)
		append_note_failure(run);
	if (rc != 0) {
		restart_reply_send(d, run->unique, dfuse_errno(rc), NULL, 0);
		return true;
	}
	dfuse_file_wrote(inode, bytes);
	if (in->fh & DFUSE_FH_PAST)
		dfuse_pages_passed(d, inode, (off_t)in->offset, (off_t)intent->receipt.off, bytes);
	else /* the kernel keeps a page locked until it has the reply */
		dfuse_pages_misplaced(d, inode);
	restart_reply_send(d, run->unique, 0, &(struct fuse_write_out){.size = (uint32_t)bytes}, sizeof(struct fuse_write_out));
	return true;
}

static MAY_YIELD void
xattr_resolve(struct dfuse *d, const struct dfuse_running_req *run, struct saved_intent *intent)
{
	const char *name = xattr_name_of(d, run);
	bool        creates = intent->opcode == FUSE_SETXATTR, found = false;
	size_t      bytes = creates ? ((const struct fuse_setxattr_in *)body_of(run))->size : 0;

	intent->error = dfuse_errno(xattr_find(run->inodes[0], name, creates ? name + strlen(name) + 1 : NULL, bytes, &found));
	if (intent->error != 0)
		intent->outcome = SAVED_FAILED;
	else
		intent->outcome = found == creates && (bool)intent->before != creates ? SAVED_DONE : SAVED_NOT_DONE;
}

static MAY_YIELD void
truncation_resolve(struct dfuse_running_req *run, struct saved_intent *intent)
{
	daos_size_t size = intent->opcode == FUSE_OPEN ? 0 : ((const struct fuse_setattr_in *)body_of(run))->size;
	bool        is_done = false;
	int         rc = intent->flags & SAVED_TRUNCATING ? EIO : 0;

	run->may_be_done = intent->flags & SAVED_TRUNCATING;
	ult_rwlock_rdlock(&run->inodes[0]->lock);
	if (intent->flags & SAVED_DATA_MARKED)
		rc = dfs_truncation_redeem(run->inodes[0]->obj, &intent->data, size, &is_done);
	ult_rwlock_unlock(&run->inodes[0]->lock);
	if (rc != 0) {
		intent->error = EIO;
		intent->outcome = SAVED_FAILED;
	} else if (is_done) {
		intent->outcome = SAVED_DONE;
	}
}

/** The reply to a request that makes a name is the same as that to a lookup of the name. */
static void
request_turn_into_lookup(struct fuse_buf *buf, const char *name)
{
	struct fuse_in_header *request = buf->mem;

	strcpy((char *)(request + 1), name);
	request->opcode = FUSE_LOOKUP;
	request->len = (uint32_t)(sizeof(*request) + strlen(name) + 1);
	buf->size = request->len;
}

/** For a request that has taken effect. True: it was rewritten into one that only gets the result. */
static bool
done_request_finish(struct dfuse *d, struct dfuse_running_req *run, struct fuse_buf *buf, const struct saved_intent *intent)
{
	switch (intent->opcode) {
	case FUSE_CREATE:
		((struct fuse_create_in *)((struct fuse_in_header *)buf->mem + 1))->flags &= ~(uint32_t)(O_EXCL | O_TRUNC);
		return true;
	case FUSE_MKDIR:
	case FUSE_MKNOD:
	case FUSE_SYMLINK:
		request_turn_into_lookup(buf, intent->to.name);
		return true;
	case FUSE_LINK: /* a lookup would miss a name that another client has moved */
	case FUSE_OPEN:
	case FUSE_SETATTR:
		run->is_done = true;
		return true;
	}
	restart_reply_send(d, run->unique, 0, NULL, 0);
	return false;
}

/** Removes the intent that an earlier daemon has saved for request @unique from the list, and returns it. NULL: there is none */
static struct restart_record *
earlier_intent_take(struct dfuse_restart *restart, uint64_t unique)
{
	struct restart_record *record, *previous = NULL;

	pthread_mutex_lock(&restart->lock);
	for (record = restart->intents; record != NULL && record->key != (unique & ~RESTART_RESENT); record = record->live)
		previous = record;
	if (record != NULL && previous != NULL)
		previous->live = record->live;
	else if (record != NULL)
		restart->intents = record->live;
	pthread_mutex_unlock(&restart->lock);
	return record;
}

MAY_YIELD bool
restart_intent_begin(struct dfuse *d, struct dfuse_running_req *run, struct fuse_buf *buf)
{
	struct saved_intent *earlier;
	int                  rc;

	if (!needs_intent(run))
		return true;
	run->intent = run->unique & RESTART_RESENT ? earlier_intent_take(d->restart, run->unique) : NULL;
	earlier = run->intent == NULL ? NULL : (void *)run->intent->data;
	if (earlier != NULL && earlier->opcode == FUSE_WRITE && append_finish(d, run, earlier))
		return false;
	if (earlier != NULL && earlier->outcome == SAVED_BEGUN &&
	    (earlier->opcode == FUSE_SETXATTR || earlier->opcode == FUSE_REMOVEXATTR))
		xattr_resolve(d, run, earlier);
	if (earlier != NULL && earlier->outcome == SAVED_BEGUN && (earlier->opcode == FUSE_OPEN || earlier->opcode == FUSE_SETATTR))
		truncation_resolve(run, earlier);
	if (earlier != NULL && earlier->outcome == SAVED_DONE)
		return done_request_finish(d, run, buf, earlier);
	if (earlier != NULL && earlier->outcome == SAVED_BEGUN && run->may_be_done) /* a new intent would hide the first run */
		return true;
	rc = earlier != NULL && earlier->outcome == SAVED_FAILED ? earlier->error : dfuse_errno(intent_save(d, run));
	if (rc != 0 && run->opcode == FUSE_WRITE)
		append_note_failure(run);
	if (rc != 0)
		restart_reply_send(d, run->unique, rc, NULL, 0);
	return rc == 0;
}

void
restart_intent_end(struct dfuse *d, struct dfuse_running_req *run)
{
	if (run->intent != NULL && run->opcode == FUSE_WRITE)
		dfs_receipt_detach(run->inodes[0]->obj, &((struct saved_intent *)(void *)run->intent->data)->receipt);
	restart_record_free(&d->restart->state, run->intent);
}
