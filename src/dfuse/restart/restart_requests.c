/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Requests and replies, as they pass between the kernel and libfuse. This file keeps the records of open
 * files and directories, and keeps from libfuse the requests that it must not see.
 */
#include "dfuse/restart/restart_internal.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

/* ---- open files and directories ---- */

static bool
handle_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&CONTAINER_OF(node, struct restart_handle, node)->record->key, key, bytes) == 0;
}

void
restart_handles_init(struct dfuse_restart *restart)
{
	d_hash_init(&restart->handles, handle_has_key);
}

int
restart_handle_insert(struct dfuse_restart *restart, struct restart_record *record, uint64_t own_fh)
{
	struct restart_handle *handle = malloc(sizeof(*handle));
	int                    rc;

	if (handle == NULL)
		return ENOMEM;
	*handle = (struct restart_handle){.record = record, .own_fh = own_fh};
	pthread_mutex_lock(&restart->lock);
	rc = d_hash_insert(&restart->handles, &handle->node, &record->key, sizeof(record->key));
	pthread_mutex_unlock(&restart->lock);
	D_ASSERT(rc == 0);
	return 0;
}

static struct restart_handle *
handle_find(struct dfuse_restart *restart, uint64_t fh)
{
	struct d_hash_node *node;

	pthread_mutex_lock(&restart->lock);
	node = d_hash_find(&restart->handles, &fh, sizeof(fh));
	pthread_mutex_unlock(&restart->lock);
	return node == NULL ? NULL : CONTAINER_OF(node, struct restart_handle, node);
}

static void
handle_remove(struct dfuse_restart *restart, struct restart_handle *handle)
{
	pthread_mutex_lock(&restart->lock);
	d_hash_remove(&restart->handles, &handle->node);
	pthread_mutex_unlock(&restart->lock);
	restart_record_free(&restart->state, handle->record);
	free(handle);
}

struct handle_search {
	uint64_t               unique;
	struct restart_handle *found;
};

static int
handle_match(struct d_hash_node *node, void *arg)
{
	struct restart_handle     *handle = CONTAINER_OF(node, struct restart_handle, node);
	const struct saved_handle *saved = (void *)handle->record->data;
	struct handle_search      *search = arg;

	if (saved->unique == search->unique)
		search->found = handle;
	return search->found != NULL;
}

/** An earlier daemon may have opened the file for this request. The kernel never got that handle, and will not release it. */
static MAY_YIELD void
unanswered_open_close(struct dfuse *d, uint64_t unique)
{
	struct handle_search search = {.unique = unique & ~RESTART_RESENT};
	struct saved_handle  saved;
	uint64_t             own_fh;

	pthread_mutex_lock(&d->restart->lock);
	(void)d_hash_foreach(&d->restart->handles, handle_match, &search);
	pthread_mutex_unlock(&d->restart->lock);
	if (search.found == NULL)
		return;
	memcpy(&saved, search.found->record->data, sizeof(saved));
	own_fh = search.found->own_fh;
	handle_remove(d->restart, search.found);
	if (saved.is_dir)
		dfuse_dir_handle_close(d, own_fh);
	else
		dfuse_inode_close(d, dfuse_inode_of(d, saved.node), own_fh);
}

/** Saves the handle that the reply @body gives to the kernel. NULL: no memory */
static struct restart_handle *
handle_save(struct dfuse *d, const struct fuse_in_header *request, void *body)
{
	const struct fuse_entry_out *entry = request->opcode == FUSE_CREATE ? body : NULL;
	struct fuse_open_out        *opened = entry == NULL ? body : (char *)body + sizeof(*entry);
	uint64_t                     own_fh = opened->fh;
	struct saved_handle          saved = {.node = entry == NULL ? request->nodeid : entry->nodeid};
	struct restart_record       *record;

	saved.unique = request->unique & ~RESTART_RESENT;
	saved.is_dir = request->opcode == FUSE_OPENDIR;
	memcpy(&saved.flags, request + 1, sizeof(saved.flags)); /* the first member of each of these requests */
	if (saved.is_dir)                                       /* its own fh is an address */
		opened->fh = ++d->fh_nr * DFUSE_FH_SERIAL | DFUSE_FH_PAST;
	record = restart_record_make(d->restart, opened->fh, sizeof(saved));
	memcpy(record->data, &saved, sizeof(saved));
	if (restart_handle_insert(d->restart, record, own_fh) != 0) {
		restart_record_free(&d->restart->state, record);
		return NULL;
	}
	restart_record_publish(record, SAVED_HANDLE);
	return handle_find(d->restart, opened->fh);
}

/* ---- replies ---- */

void
restart_reply_send(struct dfuse *d, uint64_t unique, int error, const void *body, size_t bytes)
{
	struct fuse_out_header out = {.len = (uint32_t)(sizeof(out) + bytes), .error = -error, .unique = unique};
	struct iovec           iov[] = {{&out, sizeof(out)}, {(void *)body, bytes}};

	if (writev(fuse_session_fd(d->session), iov, bytes > 0 ? 2 : 1) < 0 && errno != ENOENT)
		D_WARN("cannot reply to a request: %s\n", strerror(errno));
}

/** From now on another daemon can take over. */
static void
session_save(struct dfuse *d, const struct fuse_in_header *request, const struct fuse_init_out *reply)
{
	struct restart_record *record = restart_record_make(d->restart, 0, sizeof(struct saved_session) + request->len);
	struct saved_session  *saved = (void *)record->data;
	uint32_t               phase = RESTART_MOUNTING;

	saved->wb_cache = 0;
	saved->reply_flags = reply->flags;
	memcpy(saved->request, request, request->len);
	restart_record_publish(record, SAVED_SESSION);
	d->restart->setxattr_is_extended = reply->flags & FUSE_SETXATTR_EXT;
	atomic_compare_exchange_strong(&d->restart->state.header->phase, &phase, RESTART_SERVING);
}

static bool
is_open_request(uint32_t opcode)
{
	return opcode == FUSE_OPEN || opcode == FUSE_OPENDIR || opcode == FUSE_CREATE;
}

/** If the reply does not reach the kernel, libfuse tells the handler, which closes the file again. */
static ssize_t
open_reply_write(struct dfuse *d, const struct fuse_in_header *request, int fd, struct iovec *iov)
{
	struct restart_handle *handle = handle_save(d, request, iov[1].iov_base);
	ssize_t                written;

	if (handle == NULL) {
		restart_reply_send(d, request->unique, ENOMEM, NULL, 0);
		errno = ENOENT;
		return -1;
	}
	written = writev(fd, iov, 2);
	if (written < 0) {
		handle_remove(d->restart, handle);
		errno = ENOENT;
	}
	return written;
}

static ssize_t
reply_write(struct dfuse *d, int fd, struct iovec *iov, int iov_nr)
{
	struct fuse_out_header   *out = iov[0].iov_base;
	struct dfuse_running_req *run;
	ssize_t                   written;

	if (d->restart->replays_init)
		return out->len;
	run = out->unique == 0 || restart_has_rings(d) ? NULL : dfuse_running_get(&d->running, out->unique);
	if (run == NULL)
		return writev(fd, iov, iov_nr);
	run->has_reply = true;
	/* The kernel would repeat the call on the file that has the name now. */
	if ((run->is_done || run->may_be_done) && out->error == -ESTALE)
		out->error = -EIO;
	if (run->intent != NULL && run->opcode != FUSE_WRITE && run->opcode != FUSE_COPY_FILE_RANGE) { /* their replies say more */
		struct saved_intent *intent = (void *)run->intent->data;

		intent->error = -out->error;
		intent->outcome = out->error == 0 ? SAVED_DONE : SAVED_FAILED;
	}
	if (run->closed != NULL)
		handle_remove(d->restart, run->closed);
	run->closed = NULL;
	if (out->error == 0 && iov_nr == 2 && is_open_request(run->request->opcode))
		return open_reply_write(d, run->request, fd, iov);
	written = writev(fd, iov, iov_nr);
	if (written > 0 && out->error == 0 && iov_nr == 2 && run->request->opcode == FUSE_INIT)
		session_save(d, run->request, iov[1].iov_base);
	return written;
}

/** A thread that waits in a notification would keep the process from being replaced. */
ssize_t
restart_reply_write(struct dfuse *d, int fd, struct iovec *iov, int iov_nr)
{
	ssize_t written;

	restart_busy_add(d, 1);
	written = reply_write(d, fd, iov, iov_nr);
	restart_busy_add(d, -1);
	return written;
}

/* ---- requests ---- */

/**
 * The kernel gives a dying process no new page. If it needs one to copy a request, it fails that request with EIO instead of
 * keeping it. So each worker reads into memory that is always present.
 */
ssize_t
restart_device_read(const struct dfuse *d, int fd, void *buf, size_t bytes)
{
	static thread_local void *present = MAP_FAILED;
	ssize_t                   got;

	if (present == MAP_FAILED && restart_survives_crashes(d)) {
		present =
			mmap(NULL, DFUSE_MESSAGE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
		if (present != MAP_FAILED)
			(void)mlock(present, DFUSE_MESSAGE_BYTES);
	}
	if (present == MAP_FAILED)
		return read(fd, buf, bytes);
	got = read(fd, present, MIN_OF(bytes, (size_t)DFUSE_MESSAGE_BYTES));
	if (got > 0)
		memcpy(buf, present, (size_t)got);
	return got;
}

/** Returns the second node that a request names, or 0. */
static uint64_t
second_node_of(const struct fuse_in_header *request)
{
	const void *body = request + 1;

	switch (request->opcode) {
	case FUSE_RENAME:
	case FUSE_RENAME2:
		return ((const struct fuse_rename_in *)body)->newdir;
	case FUSE_LINK:
		return ((const struct fuse_link_in *)body)->oldnodeid;
	case FUSE_COPY_FILE_RANGE:
		return ((const struct fuse_copy_file_range_in *)body)->nodeid_out;
	}
	return 0;
}

/** Takes a reference of each inode of the request, because its program may be killed meanwhile. ESTALE: a node has none */
static int
inodes_hold(struct dfuse *d, struct dfuse_running_req *run)
{
	const uint64_t nodes[] = {run->request->nodeid, second_node_of(run->request)};

	for (size_t i = 0; i < ARRAY_NR(nodes); i++) {
		if (nodes[i] == 0)
			continue;
		run->inodes[i] = restart_inode_find(d, nodes[i]);
		if (run->inodes[i] == NULL)
			return ESTALE;
		dfuse_itable_get(d->itable, &run->inodes[i]->ie);
	}
	return 0;
}

/** Gives a request on an open directory the fh of dfuse_dirs.c. ESTALE: it is released, or its container is lost */
static int
handle_translate(struct dfuse *d, struct dfuse_running_req *run, uint64_t *fh)
{
	uint32_t               opcode = run->request->opcode;
	bool                   releases = opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR;
	struct restart_handle *handle;

	if (!releases && opcode != FUSE_READDIR && opcode != FUSE_READDIRPLUS && opcode != FUSE_FSYNCDIR)
		return 0;
	handle = handle_find(d->restart, *fh);
	if (handle == NULL)
		return ESTALE;
	*fh = handle->own_fh;
	if (releases)
		run->closed = handle;
	return 0;
}

/** These requests need no reply, or name a node that the kernel may not know. */
static bool
needs_no_node(const struct fuse_in_header *request)
{
	const char *name = (const char *)(request + 1);

	return request->opcode == FUSE_FORGET || request->opcode == FUSE_BATCH_FORGET ||
	       (request->opcode == FUSE_LOOKUP && strcmp(name, ".") == 0);
}

MAY_YIELD bool
restart_request_begin(struct dfuse *d, struct dfuse_running_req *run, struct fuse_buf *buf, bool is_change)
{
	struct fuse_in_header *request = buf->mem;
	int                    rc;

	if (needs_no_node(request) || restart_has_rings(d))
		return true;
	rc = handle_translate(d, run, (uint64_t *)(request + 1));
	if (rc == 0)
		rc = inodes_hold(d, run);
	if (rc != 0) {
		restart_reply_send(d, request->unique, rc, NULL, 0);
		return false;
	}
	if ((request->unique & RESTART_RESENT) && is_open_request(request->opcode))
		unanswered_open_close(d, request->unique);
	run->waits_for_lock = request->opcode == FUSE_SETLKW;
	if (run->waits_for_lock)
		restart_busy_add(d, -1);
	return !(is_change || run->is_write_back) || !d->restart->survives_crashes || restart_intent_begin(d, run, buf);
}

void
restart_request_end(struct dfuse *d, struct dfuse_running_req *run)
{
	if (run->waits_for_lock)
		restart_busy_add(d, 1);
	restart_intent_end(d, run);
	for (size_t i = 0; i < ARRAY_NR(run->inodes); i++)
		if (run->inodes[i] != NULL)
			dfuse_inode_put(d, run->inodes[i], 1);
}
