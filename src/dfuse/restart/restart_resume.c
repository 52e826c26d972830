/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Rebuilds the daemon's memory from the shared state. A daemon can die here too, so every step may be repeated.
 *
 * An error that may pass, such as engines that do not answer, ends this daemon, and the supervisor starts another. If a linked
 * container has been destroyed, its nodes get no inodes, and requests for them fail with ESTALE. The same goes for
 * nodes from before a rollback, whose dirty pages and pending removals must not reach the container.
 */
#include "dfuse/restart/restart_internal.h"

#include <unistd.h>
#include "dc/dc_call.h"
#include "dfuse/dfuse_snap.h"
#include "dfuse/dfuse_top.h"
#include "object/session/obj_read_lease_step.h"
#include "pool/pool_client.h"
#include "platform/platform.h"

static int
serials_compare(const void *a, const void *b)
{
	uint64_t first = (*(struct restart_record *const *)a)->serial, second = (*(struct restart_record *const *)b)->serial;

	return (first > second) - (first < second);
}

int
restart_records_list(struct dfuse *d, enum saved_kind kind, struct restart_list *ret_list)
{
	const struct restart_state *state = &d->restart->state;
	size_t                      nr = 0;

	for (struct restart_record *r = NULL; (r = restart_record_next(state, r, kind)) != NULL;)
		nr++;
	*ret_list = (struct restart_list){.v = calloc(nr + 1, sizeof(*ret_list->v))};
	if (ret_list->v == NULL)
		return ENOMEM;
	for (struct restart_record *r = NULL; (r = restart_record_next(state, r, kind)) != NULL;)
		ret_list->v[ret_list->nr++] = r;
	qsort(ret_list->v, nr, sizeof(*ret_list->v), serials_compare);
	return 0;
}

/** Calls @fn with the records of @kind that exist now, until one call fails. */
static MAY_YIELD int
records_each(struct dfuse *d, enum saved_kind kind, bool newest_first, int (*fn)(struct dfuse *d, struct restart_record *record))
{
	struct restart_list list;
	int                 rc = restart_records_list(d, kind, &list);

	for (size_t i = 0; rc == 0 && i < list.nr; i++)
		rc = fn(d, list.v[newest_first ? list.nr - 1 - i : i]);
	free(list.v);
	return rc;
}

static bool
is_lasting_error(int error)
{
	return error == ENOENT || error == EACCES || error == EPERM;
}

static MAY_YIELD int
pool_by_uuid(struct dfuse *d, const uuid_t uuid, struct dfuse_pool **ret_pool)
{
	char name[DAOS_UUID_STR_SIZE];

	uuid_unparse_lower(uuid, name);
	return dfuse_pool_get(d, name, ret_pool);
}

/* ---- the connections of dead daemons ---- */

int
restart_pool_disconnect(daos_handle_t poh, const uuid_t handle)
{
	d_iov_t         description = {0};
	daos_handle_t   copy;
	struct dc_pool *connection;
	int             rc = daos_pool_local2global(poh, &description);

	description.iov_buf = rc == 0 ? malloc(description.iov_buf_len) : NULL;
	if (rc == 0)
		rc = description.iov_buf == NULL ? -DER_NOMEM : daos_pool_local2global(poh, &description);
	if (rc == 0)
		rc = daos_pool_global2local(description, &copy);
	free(description.iov_buf);
	if (rc != 0)
		return rc;
	connection = dc_hdl2pool(client_current(), copy);
	uuid_copy(connection->dp_hdl, handle);
	connection->dp_shared = false;
	dc_pool_put(connection);
	return daos_pool_disconnect(copy, NULL);
}

struct fence_job {
	const struct dfuse_pool *pool;
	const unsigned char     *handle;
};

/** Disconnecting tells the agent, over a socket that blocks: not on a worker. */
static int
fence_run(void *arg)
{
	const struct fence_job *job = arg;

	return restart_pool_disconnect(job->pool->poh, job->handle);
}

/** A write of the dead daemon may still be on its way. It must not arrive after a newer write of the same bytes. */
static MAY_YIELD int
pool_fence(struct dfuse *d, struct restart_record *record)
{
	const struct saved_pool *saved = (void *)record->data;
	struct dfuse_pool       *pool;
	int                      rc = pool_by_uuid(d, saved->pool, &pool);

	if (rc == 0)
		rc = daos_der2errno(ult_offload(fence_run, &(struct fence_job){pool, saved->handle}));
	else if (is_lasting_error(rc))
		rc = 0; /* this daemon cannot write there either */
	if (rc == 0)
		restart_record_free(&d->restart->state, record);
	return rc;
}

/* ---- containers and their leases ---- */

/** The kernel may have forgotten all nodes of a container that has changes to store. */
static MAY_YIELD int
cont_restore(struct dfuse *d, struct restart_record *record)
{
	struct saved_cont *saved = (void *)record->data;
	char               name[DAOS_UUID_STR_SIZE];
	struct dfuse_pool *pool;
	struct dfuse_cont *cont;
	int                rc = saved->last_rollback == SAVED_STALE ? ENOENT : pool_by_uuid(d, saved->pool, &pool);

	uuid_unparse_lower(saved->cont, name);
	if (rc == 0)
		rc = dfuse_cont_get(d, pool, name, &cont);
	if (rc == ENOENT)
		saved->last_rollback = SAVED_STALE;
	return is_lasting_error(rc) ? 0 : rc;
}

static int
attrs_drop_run(void *arg)
{
	struct dfuse *d = arg;

	for (const fuse_ino_t *node = d->restart->cached_nodes; *node != 0; node++)
		(void)fuse_lowlevel_notify_inval_inode(d->session, *node, -1, 0);
	return 0;
}

static MAY_YIELD void
attrs_drop_task(void *arg)
{
	struct dfuse *d = arg;

	if (ult_offload(attrs_drop_run, d) == 0)
		ult_eventual_set(&d->restart->attrs_dropped, 0);
	free(d->restart->cached_nodes);
}

/**
 * The kernel must forget what it has cached under the old leases, before this daemon returns them. That can wait for a request,
 * and none is served yet. But the kernel uses no attributes for longer than a lease lasts.
 */
static MAY_YIELD int
kernel_attrs_drop(struct dfuse *d, struct restart_record *session)
{
	fuse_ino_t         *nodes = NULL;
	size_t              nr = 0;
	struct restart_list list;

	if (restart_records_list(d, SAVED_NODE, &list) == 0)
		nodes = d->restart->cached_nodes = calloc(list.nr + 1, sizeof(*nodes));
	for (size_t i = 0; nodes != NULL && i < list.nr; i++)
		nodes[nr++] = list.v[i]->live != NULL ? dfuse_ino_of(d, list.v[i]->live)
						      : restart_record_offset(&d->restart->state, list.v[i]);
	free(list.v);
	ult_eventual_init(&d->restart->attrs_dropped);
	if (nodes == NULL || dfuse_aside(attrs_drop_task, d) != 0)
		return ENOMEM;
	(void)!ult_eventual_timedwait(&d->restart->attrs_dropped, OBJ_READ_LEASE_NS, &(int){0});
	return 0;
}

static MAY_YIELD int
read_leases_begin(struct dfuse *d, struct restart_record *record)
{
	if (record->live != NULL)
		readlease_begin(record->live);
	return 0;
}

/** This daemon does not know which names the last one has let the kernel cache. */
static MAY_YIELD int
loans_await(struct dfuse *d, struct restart_record *session)
{
	uint64_t now_ns = plat_boot_ns(), end_ns = d->restart->state.header->loans_end_ns;

	if (now_ns < end_ns)
		ult_sleep_ns(end_ns - now_ns);
	return 0;
}

/* ---- nodes ---- */

/** Inode numbers contain the slot of their container, so new containers get slots that no node has. */
static int
slot_reserve(struct dfuse *d, struct restart_record *record)
{
	const struct saved_node *saved = (void *)record->data;

	d->cont_nr = MAX_OF(d->cont_nr, saved->slot + 1);
	return 0;
}

/** Until a node has its inode, its `live' points to its newest name. */
static int
name_attach(struct dfuse *d, struct restart_record *record)
{
	struct restart_record *node = restart_record_at(&d->restart->state, record->key, SAVED_NODE);

	if (node != NULL && node->live == NULL && node->serial < record->serial)
		node->live = record;
	else
		restart_record_free(&d->restart->state, record);
	return 0;
}

static MAY_YIELD int
live_cont_reopen(struct dfuse *d, const struct saved_node *saved, struct dfuse_cont **ret_cont)
{
	struct dfuse_pool *pool;
	char               name[DAOS_UUID_STR_SIZE];
	int                rc = saved->slot + 1 == d->restart->lost_slot ? ENOENT : pool_by_uuid(d, saved->pool, &pool);

	uuid_unparse_lower(saved->cont, name);
	return rc != 0 ? rc : dfuse_cont_get(d, pool, name, ret_cont);
}

/** A node that an earlier release has saved counts as older than all rollbacks. */
static daos_epoch_t
last_rollback_of(const struct saved_node *saved)
{
	const struct restart_record *record = (const void *)((const char *)saved - offsetof(struct restart_record, data));

	return record->bytes >= sizeof(*saved) ? saved->last_rollback : 0;
}

/** Fails with ESTALE if the container was rolled back since the node was saved. */
static MAY_YIELD int
cont_reopen(struct dfuse *d, const struct saved_node *saved, struct dfuse_cont **ret_cont)
{
	int rc = live_cont_reopen(d, saved, ret_cont);

	if (rc == 0 && (*ret_cont)->rollback.last != last_rollback_of(saved))
		return ESTALE;
	if (rc == 0 && saved->snap != 0)
		rc = dfuse_snap_get(d, *ret_cont, saved->snap, NULL, ret_cont);
	if (rc == 0)
		(*ret_cont)->slot = saved->slot;
	else if (rc == ENOENT)
		d->restart->lost_slot = saved->slot + 1;
	return rc;
}

static int
xattrs_take(struct dfuse_inode *inode, const char *at, uint32_t nr)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		const char *name = at + sizeof(uint32_t), *value = name + strlen(name) + 1;
		uint32_t    bytes;

		memcpy(&bytes, at, sizeof(bytes));
		rc = dfs_xattr_set(inode->cont->dfs, inode->obj, name, value, bytes, 0);
		at = value + bytes;
	}
	return rc;
}

static MAY_YIELD int
file_reopen(struct dfuse *d, const struct saved_node *saved, const struct saved_name *name, struct dfuse_inode **ret_inode)
{
	const char        *link = name->text + strlen(name->text) + 1;
	struct dfuse_cont *cont;
	dfs_obj_t         *obj;
	int                rc = cont_reopen(d, saved, &cont);

	if (rc == 0)
		rc = dfs_obj_reopen(cont->dfs, &saved->facts, name->parent, name->text, link, &obj);
	if (rc == 0)
		rc = dfuse_inode_revive(d, cont, saved->facts.oid, ret_inode);
	if (rc != 0)
		return rc;
	(*ret_inode)->cont = cont;
	(*ret_inode)->obj = obj;
	dfs_obj_follow_renames(obj, S_ISDIR(saved->facts.mode) || d->args.exported);
	(*ret_inode)->lost_name = saved->flags & SAVED_LOST_NAME;
	(*ret_inode)->kernel_size = saved->kernel_size;
	(*ret_inode)->seen_at = (*ret_inode)->pages_at = saved->pages_at;
	(*ret_inode)->pages_doubted = true;
	(*ret_inode)->set_at = saved->set_at;
	return 0;
}

static MAY_YIELD int
virtual_dir_reopen(struct dfuse *d, const struct saved_node *saved, struct dfuse_inode **ret_inode)
{
	const void        *space = saved->type == SAVED_DIR_OF_TELL ? (const void *)saved : d;
	struct dfuse_pool *pool = NULL;
	struct dfuse_cont *cont = NULL;
	int                rc = 0;

	if (saved->type == SAVED_DIR_OF_CONTS) {
		rc = pool_by_uuid(d, saved->pool, &pool);
		space = pool;
	} else if (saved->type == SAVED_DIR_OF_SNAPS) {
		rc = cont_reopen(d, saved, &cont);
		space = rc == 0 ? &cont->snap : NULL;
	}
	if (rc == 0)
		rc = dfuse_inode_revive(d, space, DAOS_OBJ_NIL, ret_inode);
	if (rc != 0)
		return rc;
	(*ret_inode)->pool = pool;
	(*ret_inode)->snaps_of = cont;
	return 0;
}

/** The inode gets one reference for each lookup, and one more until node_release(). A file's newest node is attached. */
static MAY_YIELD int
node_restore(struct dfuse *d, struct restart_record *record)
{
	const struct restart_header *header = d->restart->state.header;
	struct saved_node           *saved = (void *)record->data;
	struct restart_record       *name = record->live;
	uint64_t                     node = restart_record_offset(&d->restart->state, record);
	struct dfuse_inode          *inode;
	int                          rc;

	record->live = NULL;
	if (saved->type == SAVED_FILE && name == NULL) { /* the last daemon was freeing it */
		restart_record_free(&d->restart->state, record);
		return 0;
	}
	rc = saved->type == SAVED_FILE ? file_reopen(d, saved, (void *)name->data, &inode) : virtual_dir_reopen(d, saved, &inode);
	if (rc == ESTALE)
		return 0;
	if (rc == ENOENT && node == header->root_node)
		restart_end(d);
	if (rc != 0)
		return is_lasting_error(rc) && node != header->root_node ? 0 : rc;
	inode->st = saved->st;
	inode->restart = d->restart;
	inode->record = record;
	inode->name_record = name;
	inode->node = node;
	inode->generation = (uint32_t)record->serial;
	inode->ie.ref_nr += (uint64_t)MAX_OF(saved->lookup_nr, 0) + (node == header->root_node);
	record->live = inode;
	return saved->flags & SAVED_BYPASSED ? dfuse_behind_bypass(d, inode) : 0;
}

/** Earlier releases kept the attributes of an open file without a name in their saved state. */
static int
orphan_adopt(struct dfuse_inode *inode)
{
	const struct saved_name *name = (void *)inode->name_record->data;
	const char              *link = name->text + strlen(name->text) + 1;
	enum dfs_orphan_kind     kind = inode->is_tmpfile ? DFS_ORPHAN_UNNAMED : DFS_ORPHAN_REMOVED;
	int                      rc = dfs_orphan_adopt(inode->obj, &inode->st, kind);

	if (rc == 0)
		rc = xattrs_take(inode, link + strlen(link) + 1, name->xattr_nr);
	if (rc != 0)
		return rc == ENOSPC ? 0 : rc;
	inode->gone.kind = kind;
	inode->gone_set = false;
	restart_node_save(inode);
	return 0;
}

/** The handles are counted by now. Only a file that is open and certainly has no name is destroyed at its last close. */
static int
node_mark_gone(struct dfuse *d, struct restart_record *record)
{
	const struct saved_node *saved = (void *)record->data;
	struct dfuse_inode      *inode = record->live;

	if (inode == NULL || !(saved->flags & (SAVED_GONE | SAVED_TMPFILE)))
		return 0;
	inode->gone_set = saved->flags & SAVED_GONE;
	inode->is_tmpfile = saved->flags & SAVED_TMPFILE;
	inode->may_have_name = saved->flags & SAVED_MAY_HAVE_NAME;
	inode->gone = (struct dfs_gone){.oid = inode->ie.oid, .mode = inode->st.st_mode, .is_placed = true /* perhaps */};
	inode->gone.found = inode->open_nr > 0 && !inode->may_have_name;
	if (inode->gone_set)
		return inode->gone.found && S_ISREG(inode->st.st_mode) ? orphan_adopt(inode) : 0;
	inode->gone.kind = DFS_ORPHAN_UNNAMED;
	return dfs_unnamed_resume(inode->obj);
}

static MAY_YIELD int
node_adopt_loss(struct dfuse *d, struct restart_record *record)
{
	const struct dfuse_inode *inode = record->live;

	return inode == NULL || inode->obj == NULL || inode->open_nr == 0 ? 0 : dfs_journal_adopt(inode->obj);
}

static MAY_YIELD int
cont_end_adoptions(struct dfuse *d, struct restart_record *record)
{
	const struct dfuse_cont *cont = record->live;

	if (cont != NULL && cont->dfs != NULL)
		dfs_journal_adopt_end(cont->dfs);
	return 0;
}

static int
node_release(struct dfuse *d, struct restart_record *record)
{
	if (record->live == NULL)
		return 0;
	readlease_pages_inherit(record->live);
	dfuse_inode_put(d, record->live, 1);
	return 0;
}

/** Makes a new root in place of one from before a rollback. */
static MAY_YIELD int
root_replace(struct dfuse *d, const struct restart_record *record)
{
	const struct saved_node *saved = (const void *)record->data;
	struct dfuse_cont       *cont;
	int                      rc = live_cont_reopen(d, saved, &cont);

	if (rc == 0 && d->args.exported) { /* see dfuse_rollback_init() */
		D_ERROR("the container was rolled back, so a mount with --export cannot continue; mount it again\n");
		restart_end(d);
		return ESTALE;
	}
	if (rc == 0 && (saved->snap != 0 || d->args.snap[0] != '\0'))
		rc = dfuse_snap_get(d, cont, saved->snap, saved->snap != 0 ? NULL : d->args.snap, &cont);
	if (rc == 0)
		rc = dfuse_root_make(d, cont->pool, cont);
	if (rc == 0 && dfuse_is_confined(d) && dfs_oid2ino(d->root->ie.oid) != dfs_oid2ino(saved->facts.oid))
		rc = ENOENT;
	if (dfuse_is_confined(d) && (rc == ENOENT || rc == ENOTDIR || rc == EXDEV)) {
		D_ERROR("since the rollback, subdir %s is not the directory that was mounted; mount it again\n", d->args.subdir);
		restart_end(d);
		return ESTALE;
	}
	if (rc != 0)
		return rc;
	dfuse_itable_get(d->itable, &d->root->ie); /* for node_release() */
	restart_root_save(d, d->root);
	return 0;
}

static MAY_YIELD int
nodes_restore(struct dfuse *d)
{
	struct restart_header *header = d->restart->state.header;
	int                    rc = records_each(d, SAVED_NODE, false, slot_reserve);

	if (rc == 0)
		rc = records_each(d, SAVED_NAME, true, name_attach);
	if (rc == 0)
		rc = records_each(d, SAVED_NODE, false, node_restore);
	if (rc != 0)
		return rc;
	d->root = dfuse_saved_inode(d, header->root_node);
	if (d->root == NULL) {
		const struct restart_record *record = restart_record_at(&d->restart->state, header->root_node, SAVED_NODE);

		return record == NULL ? EIO : root_replace(d, record);
	}
	if (d->root->cont != NULL)
		d->root->cont->exported = d->args.exported;
	return 0;
}

/* ---- open files, locks, and requests that were in flight ---- */

static MAY_YIELD int
handle_restore(struct dfuse *d, struct restart_record *record)
{
	const struct saved_handle *saved = (void *)record->data;
	struct dfuse_inode        *inode = restart_inode_find(d, saved->node);
	uint64_t                   own_fh = record->key;
	int                        rc;

	d->fh_nr = MAX_OF(d->fh_nr, record->key / DFUSE_FH_SERIAL);
	if (inode == NULL) /* the record stays, so that no later daemon uses its fh again */
		return 0;
	rc = saved->is_dir ? dfuse_dir_handle_open(d, inode, (int)saved->flags, &own_fh) : dfuse_inode_open(d, inode, own_fh);
	if (rc == 0 && !saved->is_dir && (own_fh & DFUSE_FH_READS)) /* the last daemon may have filled its pages */
		inode->may_be_mapped = true;
	return rc != 0 ? rc : restart_handle_insert(d->restart, record, own_fh);
}

static MAY_YIELD int
locks_restore(struct dfuse *d, struct restart_record *record)
{
	struct saved_locks      *saved = (void *)record->data;
	struct dfs_saved_locks   locks = {.ino = dfs_oid2ino(saved->oid), .record = record};
	struct dfuse_cont       *cont = d->conts;
	int                      rc;

	locks.predates_sessions = saved->holder_id != 0;
	locks.is_lost = saved->holder_now != saved->holder_id;
	locks.set = (struct cont_lockset){saved->locks, (uint32_t)((record->bytes - sizeof(*saved)) / sizeof(*saved->locks))};
	while (cont != NULL && cont->slot != saved->slot)
		cont = cont->next;
	if (cont != NULL && record->key != 0 && record->key != cont->saved.record->serial) /* from before a rollback */
		cont = NULL;
	rc = cont == NULL ? ENOENT : dfuse_session_prepare(d, cont);
	if (rc == 0)
		rc = dfs_lock_restore(cont->dfs, &locks);
	if (rc == ENOENT || rc == EEXIST)
		restart_record_free(&d->restart->state, record);
	return rc == ENOENT || rc == EEXIST ? 0 : rc;
}

/** Programs must not lose their mount because another host still runs an earlier release. They only lose their locks. */
static int
sessions_continue(struct dfuse *d, struct restart_record *record)
{
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next) {
		int rc = cont->snap != 0 ? 0 : dfs_session_start(cont->dfs, NULL);

		if (rc != 0 && rc != EPROTONOSUPPORT)
			return rc;
	}
	return 0;
}

static MAY_YIELD int
intent_restore(struct dfuse *d, struct restart_record *record)
{
	record->live = d->restart->intents;
	d->restart->intents = record;
	return restart_intent_resolve(d, record);
}

/** libfuse serves nothing before it has seen FUSE_INIT. The kernel has its reply already. */
static int
session_restore(struct dfuse *d, struct restart_record *record)
{
	struct saved_session *saved = (void *)record->data;
	struct fuse_buf       request = {.mem = saved->request, .size = record->bytes - sizeof(*saved)};

	d->restart->setxattr_is_extended = saved->reply_flags & FUSE_SETXATTR_EXT;
	d->restart->replays_init = true;
	dfuse_io_arrived(d, request.mem, request.size);
	fuse_session_process_buf(d->session, &request);
	d->restart->replays_init = false;
	return fuse_session_exited(d->session) ? EPROTO : 0;
}

bool
restart_is_restoring(const struct dfuse *d)
{
	return restart_is_resuming(d) && d->restart->state.header->phase == RESTART_RESUMING;
}

MAY_YIELD void
restart_resume(struct dfuse *d)
{
	static const struct {
		enum saved_kind kind;
		bool            newest_first;
		int (*fn)(struct dfuse *d, struct restart_record *record);
	} steps[] = {
		{SAVED_CONT, false, cont_restore},
		{SAVED_SESSION, false, session_restore},
		{SAVED_SESSION, false, kernel_attrs_drop},
		{SAVED_HANDLE, false, handle_restore},
		{SAVED_NODE, false, node_mark_gone},
		{SAVED_LOCKS, true, locks_restore},
		{SAVED_JOURNAL, false, restart_journal_pin},
		{SAVED_CLIENT, false, sessions_continue},
		{SAVED_CONT, false, read_leases_begin},
		{SAVED_CONT, false, restart_journal_replay},
		{SAVED_NODE, false, node_adopt_loss},
		{SAVED_CONT, false, cont_end_adoptions},
		{SAVED_WRITE_ERROR, false, restart_write_error_restore},
		{SAVED_BATCH, false, restart_batch_replay},
		{SAVED_EXTENT, false, restart_extent_replay},
		{SAVED_INTENT, false, intent_restore},
		{SAVED_SESSION, false, loans_await},
		{SAVED_REQUEST, false, restart_request_restore},
		{SAVED_NODE, false, node_release},
	};
	struct restart_header *header = d->restart->state.header;
	int                    rc = records_each(d, SAVED_POOL, false, pool_fence);

	if (rc == 0)
		rc = nodes_restore(d);
	for (size_t i = 0; rc == 0 && i < ARRAY_NR(steps); i++) {
		header->stored_nr++; /* On a slow link, the steps before the first replay can outlast the supervisor's wait. */
		rc = records_each(d, steps[i].kind, steps[i].newest_first, steps[i].fn);
	}
	if (rc != 0) {
		D_ERROR("cannot resume the mount on %s: %s\n", header->mount_path, strerror(rc));
		_exit(1); /* freeing the inodes would free their records */
	}
	d->loss_nr += header->has_unsynced_loss;
	header->generation++;
	header->version = RESTART_STATE_VERSION;
	header->has_saved_requests = false;
	header->phase = RESTART_SERVING;
	D_NOTE("resumed the mount on %s, with %ju open files\n", header->mount_path, (uintmax_t)d->open_nr);
}
