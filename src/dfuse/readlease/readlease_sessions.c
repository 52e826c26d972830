/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Connects the cache of each container to the read leases of libdfs, and follows the requests of the kernel. */
#include "dfuse/readlease/readlease_internal.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include "platform/platform.h"

#define END_POLL_NS  NSEC_PER_SEC
#define FIRST_TRY_NS (2 * NSEC_PER_SEC) /* the first requests of a container wait this long for its sessions */
#define EAGER_NR     32u
#define IDLE_NS      (60 * NSEC_PER_SEC)

/* ---- containers ---- */

static void
cache_recall(void *rl, uint32_t slot, bool will_change)
{
	readlease_lock(rl);
	if (will_change)
		readlease_slot_recall(rl, slot);
	else
		readlease_slot_lapse(rl, slot);
	readlease_unlock(rl);
}

static void
cache_set_until(void *rl, uint64_t until_ns)
{
	readlease_lock(rl);
	readlease_until_set(rl, until_ns);
	readlease_unlock(rl);
}

static MAY_YIELD void
cache_flush(void *rl, bool with_pages)
{
	readlease_flush(rl);
	if (with_pages)
		readlease_pages_flush(rl);
}

static MAY_YIELD void
handle_check(void *arg)
{
	const struct readlease *rl = arg;

	dfuse_rollback_check(rl->cont);
}

static const struct dfs_read_cache_ops cache_ops = {cache_recall, cache_set_until, cache_flush, handle_check};

static MAY_YIELD void
end_await(void *arg)
{
	const struct readlease *rl = arg;

	while (!dfuse_cont_is_stale(rl->cont) && dfuse_pause(END_POLL_NS))
		;
	dfs_read_leases_stop(rl->leases);
}

static MAY_YIELD void
sessions_run(void *arg)
{
	struct readlease *rl = arg;

	if (dfuse_aside(end_await, rl) == 0)
		dfs_read_leases_run(rl->leases);
	else
		rl->has_begun = false;
}

/** The sessions need a worker, so they begin with the container's first request. */
static MAY_YIELD void
sessions_await(struct readlease *rl)
{
	if (LIKELY(rl->has_begun) || dfuse_has_ended())
		return;
	if (!atomic_exchange(&rl->has_begun, true) && dfuse_aside(sessions_run, rl) != 0)
		rl->has_begun = false;
	else
		dfs_read_leases_await(rl->leases, FIRST_TRY_NS);
}

int
readlease_init(struct dfuse *d, struct dfuse_cont *cont)
{
	struct readlease *rl;
	int               rc;

	if (!d->args.read_leases)
		return 0;
	rl = calloc(1, sizeof(*rl));
	if (rl == NULL)
		return ENOMEM;
	rc = dfs_read_leases_create(cont->dfs,
				    &(struct dfs_read_leases_conf){&cache_ops, rl, dfuse_aside, &d->ticket_nr, EAGER_NR, IDLE_NS},
				    &rl->leases);
	if (rc != 0) {
		free(rl);
		return rc;
	}
	rl->d = d;
	rl->cont = cont;
	ult_mutex_init(&rl->drop_lock);
	pthread_mutex_init(&rl->lock, NULL);
	d_list_init(&rl->inodes);
	d_list_init(&rl->drops);
	d_list_init(&rl->page_drops);
	d_list_init(&rl->watched);
	cont->readlease = rl;
	cont->writes_behind = d->args.write_behind && !cont->read_only;
	return 0;
}

MAY_YIELD void
readlease_begin(struct dfuse_cont *cont)
{
	if (cont->readlease != NULL)
		sessions_await(cont->readlease);
}

MAY_YIELD void
readlease_retire(struct dfuse_cont *cont)
{
	struct readlease *rl = cont->readlease;

	if (rl == NULL)
		return;
	dfs_read_leases_stop(rl->leases);
	readlease_flush(rl);
}

void
readlease_fini(struct dfuse_cont *cont)
{
	struct readlease *rl = cont->readlease;

	if (rl == NULL)
		return;
	D_ASSERT(d_list_empty(&rl->inodes) && rl->name_nr == 0);
	dfs_read_leases_destroy(rl->leases);
	pthread_mutex_destroy(&rl->lock);
	free(rl);
	cont->readlease = NULL;
}

/* ---- requests of the kernel ---- */

static bool
changes_data(const struct fuse_buf *buf)
{
	const struct fuse_open_in *open_in = dfuse_request_body(buf, sizeof(*open_in));
	uint32_t                   opcode = ((const struct fuse_in_header *)buf->mem)->opcode;

	return opcode == FUSE_WRITE || (opcode == FUSE_OPEN && open_in != NULL && (open_in->flags & O_TRUNC));
}

/** Counts a request in (@by is 1) or out (-1). */
static void
request_count(struct dfuse_inode *inode, int by, bool changes, bool is_lookup)
{
	struct readlease_inode *lease = &inode->readlease;
	struct readlease       *rl = readlease_of(inode);

	readlease_lock(rl);
	lease->was_searched |= is_lookup;
	if (changes)
		readlease_change_note(rl, inode, by);
	readlease_unlock(rl);
}

MAY_YIELD void
readlease_request_begin(struct dfuse *d, const struct fuse_buf *buf, bool changes, struct readlease_request *ret_request)
{
	const struct fuse_in_header *hdr = buf->mem;
	fuse_ino_t                   nodes[] = {hdr->nodeid, dfuse_request_second_node(buf)};
	bool uses_names = hdr->opcode == FUSE_LOOKUP || hdr->opcode == FUSE_READDIR || hdr->opcode == FUSE_READDIRPLUS;

	*ret_request = (struct readlease_request){.changes = changes || changes_data(buf)};
	if (!(ret_request->changes || uses_names || hdr->opcode == FUSE_GETATTR))
		return;
	if (hdr->opcode == FUSE_LOOKUP && strcmp((const char *)(hdr + 1), ".") == 0) /* the node of a file handle may be unknown */
		return;
	for (unsigned i = 0; i < ARRAY_NR(nodes) && nodes[i] != 0; i++) {
		struct dfuse_inode *inode = dfuse_inode_of(d, nodes[i]);

		if (inode == NULL || readlease_of(inode) == NULL)
			continue;
		dfuse_itable_get(d->itable, &inode->ie); /* the request outlives a program that is killed */
		sessions_await(readlease_of(inode));
		ret_request->inodes[i] = inode;
		request_count(inode, 1, ret_request->changes, hdr->opcode == FUSE_LOOKUP);
	}
}

void
readlease_request_end(struct dfuse *d, struct readlease_request *request)
{
	for (unsigned i = 0; i < ARRAY_NR(request->inodes); i++) {
		if (request->inodes[i] == NULL)
			continue;
		request_count(request->inodes[i], -1, request->changes, false);
		dfuse_inode_put(d, request->inodes[i], 1);
	}
}
