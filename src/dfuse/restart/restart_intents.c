/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Carries a request out exactly once, although the kernel repeats it after a crash.
 *
 * A request that must not run twice gets an *intent* before it runs. Most intents have vouchers (dfs_voucher.h), which tell the
 * next daemon what the request has carried out. A write, a hole, a copy or a change of the size then runs again, but leaves that
 * part out. A change of names that has taken effect only gets its reply.
 *
 * An append stores a *receipt* together with its bytes. An intent also says what was true before a change of a name or an
 * extended attribute. If no voucher tells, the next daemon compares that with what the engines have.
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

static bool
is_append(const struct dfuse_running_req *run)
{
	return run->opcode == FUSE_WRITE && !run->is_write_back && (((const struct fuse_write_in *)body_of(run))->flags & O_APPEND);
}

/** Would the request fail, or do harm, if it ran a second time? */
static bool
needs_intent(const struct dfuse_running_req *run)
{
	const void *body = body_of(run);

	if (run->opcode == FUSE_COPY_FILE_RANGE) /* also between two containers */
		return run->inodes[1]->cont != NULL && !run->inodes[1]->cont->read_only;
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
		return ((const struct fuse_write_in *)body)->size > 0;
	case FUSE_SETXATTR:
		return ((const struct fuse_setxattr_in *)body)->flags & XATTR_CREATE;
	case FUSE_REMOVEXATTR:
	case FUSE_FALLOCATE:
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

/* ---- vouchers ---- */

/** Returns NULL if @record has none. Those of release 3 end before `receipt`. */
static struct dfs_vouchers *
vouchers_of(const struct restart_record *record, unsigned lane)
{
	struct saved_intent *intent = record == NULL ? NULL : (void *)record->data;
	struct dfs_vouchers *first;

	if (intent == NULL || record->bytes <= sizeof(*intent) || lane >= intent->vouchers_nr)
		return NULL;
	first = (void *)(intent + 1);
	return (void *)((char *)first + lane * dfs_vouchers_bytes(first->range_nr));
}

/** Returns how many struct dfs_vouchers a request needs. */
static uint32_t
vouchers_count(const struct dfuse_running_req *run, uint32_t *ret_range_nr)
{
	*ret_range_nr = 0;
	switch (run->opcode) {
	case FUSE_WRITE:
		*ret_range_nr =
			dfs_vouchers_range_nr(run->inodes[0]->obj, ((const struct fuse_write_in *)body_of(run))->size, false);
		return is_append(run) ? 0 : 1;
	case FUSE_FALLOCATE:
		*ret_range_nr = dfs_vouchers_range_nr(run->inodes[0]->obj, 0, true);
		return 1;
	case FUSE_COPY_FILE_RANGE:
		*ret_range_nr = dfs_vouchers_range_nr(run->inodes[1]->obj, DFUSE_IO_BYTES, true);
		return RESTART_COPY_LANE_NR;
	case FUSE_OPEN:
	case FUSE_SETATTR:
		return 1;
	}
	return name_of(run) != NULL ? 1 : 0;
}

struct restart_copy *
restart_copy_of(const struct dfuse_running_req *run)
{
	return run->intent == NULL ? NULL : &((struct saved_intent *)(void *)run->intent->data)->copy;
}

struct dfs_vouchers *
restart_copy_vouchers(const struct dfuse_running_req *run, unsigned lane)
{
	return vouchers_of(run->intent, lane);
}

/* ---- the intents of earlier daemons ---- */

/** Returns that of request @unique, or NULL. */
static struct restart_record *
earlier_intent_find(struct dfuse_restart *restart, uint64_t unique)
{
	struct restart_record *record;

	pthread_mutex_lock(&restart->lock);
	for (record = restart->intents; record != NULL && record->key != (unique & ~RESTART_RESENT); record = record->live)
		;
	pthread_mutex_unlock(&restart->lock);
	return record;
}

/** Takes NULL, and an intent of this daemon. */
static void
intent_free(struct dfuse_restart *restart, const struct dfuse_running_req *run, struct restart_record *intent)
{
	struct restart_record *record, *previous = NULL;

	if (run->unique & RESTART_RESENT) {
		pthread_mutex_lock(&restart->lock);
		for (record = restart->intents; record != NULL && record != intent; record = record->live)
			previous = record;
		if (record != NULL && previous != NULL)
			previous->live = record->live;
		else if (record != NULL)
			restart->intents = record->live;
		pthread_mutex_unlock(&restart->lock);
	}
	restart_record_free(&restart->state, intent);
}

/** The mark is in the saved state, because this daemon can die too before the write comes again. */
void
restart_writes_doubt(struct dfuse *d, const struct dfuse_inode *inode, off_t off, size_t bytes)
{
	if (dfs_vouchers_get() == NULL) /* The mount does not survive a crash. */
		return;
	pthread_mutex_lock(&d->restart->lock);
	for (struct restart_record *record = d->restart->intents; record != NULL; record = record->live) {
		struct saved_write *write =
			vouchers_of(record, 0) == NULL ? NULL : &((struct saved_intent *)(void *)record->data)->write;

		if (write != NULL && write->node == inode->node && write->from < off + (off_t)bytes && off < write->to)
			write->is_doubted = true;
	}
	pthread_mutex_unlock(&d->restart->lock);
}

MAY_YIELD int
restart_write_renew(struct dfuse *d, const struct dfuse_inode *inode)
{
	struct dfs_vouchers   *vouchers = dfs_vouchers_get();
	struct restart_record *record;
	struct saved_write    *write;
	int                    rc;

	if (vouchers == NULL)
		return 0;
	pthread_mutex_lock(&d->restart->lock);
	for (record = d->restart->intents; record != NULL && vouchers_of(record, 0) != vouchers; record = record->live)
		;
	pthread_mutex_unlock(&d->restart->lock);
	write = record == NULL ? NULL : &((struct saved_intent *)(void *)record->data)->write;
	if (write == NULL || !write->is_doubted)
		return 0;
	rc = dfs_vouchers_redeem(inode->cont->dfs, vouchers);
	if (rc != 0)
		return rc;
	dfs_vouchers_clear(vouchers);
	vouchers->taken_bytes = 0;
	write->is_doubted = false; /* last, so that a crash before it clears them again */
	return 0;
}

/* ---- before a request ---- */

static void
write_note(const struct dfuse_running_req *run, struct saved_write *write)
{
	const struct fuse_write_in *in = body_of(run);

	write->node = run->inodes[0]->node;
	write->from = (int64_t)in->offset;
	write->to = write->from + in->size;
}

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
intent_fill(struct dfuse *d, const struct dfuse_running_req *run, struct saved_intent *intent)
{
	struct dfuse_inode *inode = run->inodes[0];
	const char         *name = name_of(run);
	bool                exists = false;
	int                 rc;

	intent->opcode = run->request->opcode;
	switch (intent->opcode) {
	case FUSE_OPEN:
	case FUSE_SETATTR:
	case FUSE_FALLOCATE:
	case FUSE_COPY_FILE_RANGE:
		return 0;
	case FUSE_WRITE:
		if (!is_append(run) && !run->is_write_back)
			write_note(run, &intent->write);
		if (!is_append(run))
			return 0;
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
		intent->from.oid = run->inodes[1]->ie.oid;
		return place_note(d, inode, name, true, &intent->to);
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
	uint32_t               range_nr, vouchers_nr = vouchers_count(run, &range_nr);
	int                    rc;

	run->intent = restart_record_make(d->restart, run->unique & ~RESTART_RESENT,
					  sizeof(struct saved_intent) + vouchers_nr * dfs_vouchers_bytes(range_nr));
	((struct saved_intent *)(void *)run->intent->data)->vouchers_nr = vouchers_nr;
	for (uint32_t lane = 0; lane < vouchers_nr; lane++)
		vouchers_of(run->intent, lane)->range_nr = range_nr;
	intent_free(d->restart, run, earlier); /* that try had no effect */
	rc = intent_fill(d, run, (void *)run->intent->data);
	if (rc == 0)
		restart_record_publish(run->intent, SAVED_INTENT);
	return rc;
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

static MAY_YIELD void
rename_follow(struct dfuse *d, const struct saved_intent *intent)
{
	struct dfuse_inode *from_dir = restart_inode_find(d, intent->from.dir_node),
			   *to_dir = restart_inode_find(d, intent->to.dir_node);

	inode_follow_name(d, to_dir, &intent->to, intent->from.oid);
	if (intent->flags & RENAME_EXCHANGE)
		inode_follow_name(d, from_dir, &intent->from, intent->to.oid);
	else if (!daos_obj_id_is_nil(intent->to.oid) && !is_same_oid(intent->to.oid, intent->from.oid))
		inode_lose_name(d, to_dir, intent->to.oid);
}

/** For a rename or a link that has taken effect. */
static MAY_YIELD enum saved_outcome
move_follow(struct dfuse *d, const struct saved_intent *intent)
{
	if (intent->opcode == FUSE_LINK)
		inode_follow_name(d, restart_inode_find(d, intent->to.dir_node), &intent->to, intent->from.oid);
	else
		rename_follow(d, intent);
	return SAVED_DONE;
}

/** For a rename or a link whose voucher does not tell, or that has none because release 3 has saved it. */
static MAY_YIELD enum saved_outcome
move_resolve(struct dfuse *d, struct saved_intent *intent, bool has_voucher, daos_obj_id_t from_now, daos_obj_id_t to_now)
{
	bool is_link = intent->opcode == FUSE_LINK;

	if (is_link ? is_same_oid(to_now, intent->to.oid) && !daos_obj_id_is_nil(to_now) /* the name was taken, and still is */
		    : daos_obj_id_is_nil(intent->from.oid) || is_same_oid(from_now, intent->from.oid))
		return SAVED_NOT_DONE;
	if (is_same_oid(to_now, intent->from.oid))
		return move_follow(d, intent);
	if (is_link && !has_voucher)
		return SAVED_NOT_DONE;
	intent->error = EIO; /* another client may have changed the names since */
	return SAVED_FAILED;
}

/**
 * @from_now and @to_now have the two names of @intent now. The write-back cache fills in the voucher of a rename, but not that of a
 * creation or a removal. So for those a blank voucher proves nothing.
 */
static MAY_YIELD enum saved_outcome
names_resolve(struct dfuse *d, struct saved_intent *intent, const struct dfs_vouchers *vouchers, daos_obj_id_t from_now,
	      daos_obj_id_t to_now)
{
	enum dc_voucher_state state = vouchers == NULL ? DC_VOUCHER_UNKNOWN : vouchers->names.state;

	switch (intent->opcode) {
	case FUSE_UNLINK:
	case FUSE_RMDIR:
		if (state != DC_VOUCHER_DONE && (daos_obj_id_is_nil(intent->from.oid) || is_same_oid(from_now, intent->from.oid)))
			return SAVED_NOT_DONE;
		inode_lose_name(d, restart_inode_find(d, intent->from.dir_node), intent->from.oid);
		return SAVED_DONE;
	case FUSE_LINK:
	case FUSE_RENAME:
	case FUSE_RENAME2:
		if (state == DC_VOUCHER_UNKNOWN)
			return move_resolve(d, intent, vouchers != NULL, from_now, to_now);
		return state == DC_VOUCHER_DONE ? move_follow(d, intent) : SAVED_NOT_DONE;
	}
	if (dfs_oid_is_after_mark(to_now, intent->mark))
		return SAVED_DONE;
	if (state != DC_VOUCHER_DONE)
		return SAVED_NOT_DONE;
	intent->error = EIO; /* The reply needs the new file, which another client has moved or removed. */
	return SAVED_FAILED;
}

/** The request may never come again, because its program can be killed. So the inodes must not wait for it. */
MAY_YIELD int
restart_intent_resolve(struct dfuse *d, struct restart_record *record)
{
	struct saved_intent      *intent = (void *)record->data;
	struct dfs_vouchers      *vouchers = vouchers_of(record, 0);
	const struct saved_place *places[] = {&intent->from, &intent->to};
	daos_obj_id_t             now[ARRAY_NR(places)] = {0};

	if (intent->outcome != SAVED_BEGUN || (intent->from.dir_node == 0 && intent->to.dir_node == 0))
		return 0;
	for (size_t i = 0; i < ARRAY_NR(places); i++) {
		struct dfuse_inode *dir = places[i]->dir_node == 0 ? NULL : restart_inode_find(d, places[i]->dir_node);
		int                 rc = 0;

		if (dir != NULL)
			rc = dfs_vouchers_redeem(dir->cont->dfs, vouchers) ?: place_read(dir, places[i]->name, &now[i]);
		if (rc != 0 || (dir == NULL && places[i]->dir_node != 0)) /* without its directory the request fails with ESTALE */
			return rc;
	}
	intent->outcome = names_resolve(d, intent, vouchers, now[0], now[1]);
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
	bool                        has_receipt = run->intent->bytes > offsetof(struct saved_intent, receipt);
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

/** If nobody can tell, a second truncation could remove what another client has written since. */
static MAY_YIELD void
truncation_resolve(struct dfuse_running_req *run, struct saved_intent *intent, struct dfs_vouchers *vouchers)
{
	struct dfuse_inode *inode = run->inodes[0];
	daos_size_t         size = intent->opcode == FUSE_OPEN ? 0 : ((const struct fuse_setattr_in *)body_of(run))->size;
	int                 rc = dfs_vouchers_redeem(inode->cont->dfs, vouchers);

	run->may_be_done = vouchers->size.cell.state != DC_VOUCHER_BLANK;
	if (rc == 0 && vouchers->size.last.state == DC_VOUCHER_BLANK)
		return;
	ult_rwlock_rdlock(&inode->lock);
	rc = vouchers->size.last.state == DC_VOUCHER_DONE ? dfs_truncation_finish(inode->obj, size) : EIO;
	ult_rwlock_unlock(&inode->lock);
	intent->error = rc == 0 ? 0 : EIO;
	intent->outcome = rc == 0 ? SAVED_DONE : SAVED_FAILED;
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

/** A request with vouchers keeps those of its first run. Any other one starts again. */
static MAY_YIELD int
intent_continue(struct dfuse *d, struct dfuse_running_req *run, const struct saved_intent *earlier)
{
	int rc = 0;

	if (earlier != NULL && earlier->outcome == SAVED_FAILED)
		return earlier->error;
	if (earlier == NULL || earlier->outcome != SAVED_BEGUN || vouchers_of(run->intent, 0) == NULL)
		rc = dfuse_errno(intent_save(d, run));
	if (rc == 0 && run->opcode != FUSE_COPY_FILE_RANGE) /* Each lane of a copy has its own. */
		dfs_vouchers_begin(vouchers_of(run->intent, 0));
	return rc;
}

MAY_YIELD bool
restart_intent_begin(struct dfuse *d, struct dfuse_running_req *run, struct fuse_buf *buf)
{
	struct saved_intent *earlier;
	int                  rc;

	if (!needs_intent(run))
		return true;
	run->intent = run->unique & RESTART_RESENT ? earlier_intent_find(d->restart, run->unique) : NULL;
	earlier = run->intent == NULL ? NULL : (void *)run->intent->data;
	if (earlier != NULL && is_append(run) && append_finish(d, run, earlier))
		return false;
	if (earlier != NULL && earlier->outcome == SAVED_BEGUN) {
		if (earlier->opcode == FUSE_SETXATTR || earlier->opcode == FUSE_REMOVEXATTR)
			xattr_resolve(d, run, earlier);
		else if ((earlier->opcode == FUSE_OPEN || earlier->opcode == FUSE_SETATTR) && vouchers_of(run->intent, 0) != NULL)
			truncation_resolve(run, earlier, vouchers_of(run->intent, 0));
	}
	if (earlier != NULL && earlier->outcome == SAVED_DONE)
		return done_request_finish(d, run, buf, earlier);
	rc = intent_continue(d, run, earlier);
	if (rc != 0 && run->opcode == FUSE_WRITE)
		append_note_failure(run);
	if (rc != 0)
		restart_reply_send(d, run->unique, rc, NULL, 0);
	return rc == 0;
}

void
restart_intent_end(struct dfuse *d, struct dfuse_running_req *run)
{
	dfs_vouchers_end();
	if (run->intent != NULL && is_append(run))
		dfs_receipt_detach(run->inodes[0]->obj, &((struct saved_intent *)(void *)run->intent->data)->receipt);
	intent_free(d->restart, run, run->intent);
}
