/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writes what the next daemon needs into the shared state, while this one serves. */
#include "dfuse/restart/restart_internal.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>
#include "dc/dc_call.h"
#include "dfuse/dfuse_bypass.h"
#include "pool/pool_client.h"
#include "platform/platform.h"

/* ---- the mount ---- */

/** Earlier releases could turn the kernel's write-back cache on, and only an unmount turns it off. */
static bool
has_kernel_write_back(const struct restart_state *state)
{
	const struct restart_record *record = restart_record_next(state, NULL, SAVED_SESSION);

	return record != NULL && ((const struct saved_session *)(const void *)record->data)->wb_cache != 0;
}

/** The client has not opened the log yet, and in the background nobody reads the standard error. */
static void
refusal_log(int error)
{
	bool has_log = d_log_init() == 0;

	if (error == ENOTSUP)
		D_ERROR("release 3 has turned on the kernel's write-back cache for this mount; unmount it to use this release\n");
	else if (error == EPROTO)
		D_ERROR("another release of dfuse has written the state of this mount; unmount it to use this release\n");
	else
		D_ERROR("cannot read the state of the mount: %s\n", strerror(error));
	if (has_log)
		d_log_fini();
}

int
restart_attach(struct dfuse *d, const struct restart_inherited *inherited)
{
	static struct dfuse_restart restart;
	struct restart_header      *header;
	int                         rc;

	header = mmap(NULL, RESTART_STATE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, inherited->state_fd, 0);
	rc = header == MAP_FAILED ? errno : restart_state_attach(&restart.state, header, RESTART_STATE_BYTES);
	(void)fcntl(inherited->state_fd, F_SETFD, FD_CLOEXEC);
	if (rc == 0 && has_kernel_write_back(&restart.state))
		rc = ENOTSUP;
	if (rc != 0)
		refusal_log(rc);
	if (rc == EIO)
		header->phase = RESTART_ENDING;
	if (rc != 0)
		return rc;
	(void)madvise(header, RESTART_STATE_BYTES, MADV_DONTDUMP);
	restart.inherited = *inherited;
	restart.survives_crashes = header->supervisor_pid != 0 && restart_kernel_can_resend();
	d->args.no_io_uring |= header->supervisor_pid != 0;
	pthread_mutex_init(&restart.lock, NULL);
	restart_handles_init(&restart);
	d->restart = &restart;
	if (restart_is_resuming(d)) {
		snprintf(d->mount_path, sizeof(d->mount_path), "%s", header->mount_path);
		d->device = header->device;
	}
	return 0;
}

/** Other mounts depend on shared handles. Under a limit of the address space, the daemon needs all of that for itself. */
void
restart_begin_alone(struct dfuse *d, char **argv)
{
	struct restart_inherited own = {.socket_fd = -1, .device_fd = -1};
	char                     program[PATH_MAX] = "";
	struct rlimit            limit;

	if (d->args.dump_handles[0] != '\0' || d->args.read_handles[0] != '\0' || getrlimit(RLIMIT_AS, &limit) != 0 ||
	    limit.rlim_cur < 4 * RESTART_STATE_BYTES || readlink("/proc/self/exe", program, sizeof(program) - 1) < 0 ||
	    restart_state_file_create(&own.state_fd) != 0 || restart_attach(d, &own) != 0)
		return;
	d->restart->argv = argv;
	strcpy(d->restart->program, program);
}

bool
restart_is_resuming(const struct dfuse *d)
{
	return d->restart != NULL && d->restart->inherited.device_fd >= 0;
}

bool
restart_survives_crashes(const struct dfuse *d)
{
	return d->restart != NULL && d->restart->survives_crashes;
}

int
restart_device_fd(const struct dfuse *d)
{
	return d->restart->inherited.device_fd;
}

int
restart_mounted(struct dfuse *d)
{
	struct restart_header *header;
	int                    rc;

	if (d->restart == NULL || restart_is_resuming(d))
		return 0;
	header = d->restart->state.header;
	snprintf(header->mount_path, sizeof(header->mount_path), "%s", d->mount_path);
	header->device = d->device;
	if (d->root != NULL)
		header->root_node = d->root->node;
	if (d->restart->inherited.socket_fd < 0) /* there is no supervisor, or dfuse_early_mount() has sent the device */
		return 0;
	rc = restart_device_send(d->restart->inherited.socket_fd, fuse_session_fd(d->session));
	close(d->restart->inherited.socket_fd);
	d->restart->inherited.socket_fd = -1;
	return rc;
}

void
restart_marks_save(struct dfuse *d)
{
	struct restart_header *header = d->restart == NULL ? NULL : d->restart->state.header;

	if (header == NULL)
		return;
	if (header->marks_token != 0)
		dfuse_marks_retire(header->marks_id, header->marks_token);
	header->marks_id = d->marks_id;
	header->marks_token = d->marks == NULL ? 0 : d->marks->token;
}

void
restart_loan_save(struct dfuse *d, uint64_t end_ns)
{
	uint64_t saved_ns = 0;

	while (d->restart != NULL && saved_ns < end_ns &&
	       !atomic_compare_exchange_weak(&d->restart->state.header->loans_end_ns, &saved_ns, end_ns))
		;
}

void
restart_root_save(struct dfuse *d, const struct dfuse_inode *root)
{
	if (d->restart != NULL)
		d->restart->state.header->root_node = root->node;
}

void
restart_end(struct dfuse *d)
{
	if (d->restart != NULL)
		d->restart->state.header->phase = RESTART_ENDING;
}

struct restart_record *
restart_record_make(struct dfuse_restart *restart, uint64_t key, size_t bytes)
{
	struct restart_record *record = restart_record_new(&restart->state, key, bytes);

	if (record != NULL)
		return record;
	D_ERROR("the state of the mount exceeds %llu GiB, so the mount ends\n", RESTART_STATE_BYTES >> 30);
	restart->state.header->phase = RESTART_ENDING;
	_exit(1);
}

void
restart_pool_save(struct dfuse *d, const struct dfuse_pool *pool)
{
	struct dc_pool        *connection = d->restart == NULL ? NULL : dc_hdl2pool(client_current(), pool->poh);
	struct restart_record *record;
	struct saved_pool     *saved;

	if (connection == NULL)
		return;
	record = restart_record_make(d->restart, 0, sizeof(*saved));
	saved = (void *)record->data;
	uuid_copy(saved->pool, pool->uuid);
	uuid_copy(saved->handle, connection->dp_hdl);
	restart_record_publish(record, SAVED_POOL);
	dc_pool_put(connection);
}

/* ---- nodes ---- */

static struct saved_node *
saved_node_of(const struct dfuse_inode *inode)
{
	return (void *)inode->record->data;
}

struct dfuse_inode *
dfuse_saved_inode(struct dfuse *d, fuse_ino_t node)
{
	const struct restart_record *record = restart_record_at(&d->restart->state, node, SAVED_NODE);

	return record == NULL ? NULL : record->live;
}

struct dfuse_inode *
restart_inode_find(struct dfuse *d, uint64_t node)
{
	struct dfuse_ientry *e;

	if (!(node & 1) || node == FUSE_ROOT_ID)
		return dfuse_inode_of(d, node);
	e = dfuse_itable_peek(d->itable, d->root->cont, node >> 33, (uint32_t)(node >> 1)); /* see dfuse_export.c */
	return e == NULL ? NULL : CONTAINER_OF(e, struct dfuse_inode, ie);
}

static void
name_save(struct dfuse_inode *inode)
{
	struct restart_record *old = inode->name_record, *record;
	struct saved_name     *saved = old == NULL ? NULL : (void *)old->data;
	daos_obj_id_t          parent;
	const char            *link = dfs_obj_link_text(inode->obj);
	char                   name[DFS_MAX_NAME + 1];

	snprintf(name, sizeof(name), "%s", dfs_obj_where(inode->obj, &parent));
	if (saved != NULL && dfs_oid2ino(saved->parent) == dfs_oid2ino(parent) && strcmp(saved->text, name) == 0)
		return;
	record = restart_record_make(inode->restart, inode->node, sizeof(*saved) + strlen(name) + strlen(link) + 2);
	saved = (void *)record->data;
	saved->parent = parent;
	saved->xattr_nr = 0;
	strcpy(stpcpy(saved->text, name) + 1, link);
	restart_record_publish(record, SAVED_NAME);
	inode->name_record = record;
	restart_record_free(&inode->restart->state, old);
}

void
restart_node_save_size(struct dfuse_inode *inode)
{
	struct saved_node *saved;

	if (inode->record == NULL)
		return;
	saved = saved_node_of(inode);
	do /* another thread may be saving a newer size */
		saved->kernel_size = dfuse_file_size(inode);
	while (saved->kernel_size != dfuse_file_size(inode));
}

void
restart_node_save(struct dfuse_inode *inode)
{
	struct saved_node *saved;

	if (inode->record == NULL || inode->cont == NULL)
		return;
	saved = saved_node_of(inode);
	dfs_obj_facts_get(inode->obj, &saved->facts);
	saved->st = inode->st;
	saved->pages_at = inode->pages_at;
	saved->set_at = inode->set_at;
	restart_node_save_size(inode);
	name_save(inode);
	saved->flags = (inode->gone_set ? SAVED_GONE : 0) | (inode->may_have_name ? SAVED_MAY_HAVE_NAME : 0) |
		       (inode->is_tmpfile ? SAVED_TMPFILE : 0) | (inode->lost_name ? SAVED_LOST_NAME : 0) |
		       (dfuse_behind_is_bypassed(inode) ? SAVED_BYPASSED : 0);
}

static enum saved_node_type
node_type_of(const struct dfuse_inode *inode)
{
	if (inode->cont != NULL)
		return SAVED_FILE;
	if (inode->snaps_of != NULL)
		return SAVED_DIR_OF_SNAPS;
	if (inode->pool != NULL)
		return SAVED_DIR_OF_CONTS;
	return SAVED_DIR_OF_POOLS;
}

void
restart_node_add(struct dfuse *d, struct dfuse_inode *inode)
{
	const struct dfuse_cont *cont = inode->cont != NULL ? inode->cont : inode->snaps_of;
	const struct dfuse_pool *pool = cont != NULL ? cont->pool : inode->pool;
	struct saved_node       *saved;

	if (d->restart == NULL)
		return;
	inode->restart = d->restart;
	inode->record = restart_record_make(d->restart, 0, sizeof(*saved));
	inode->record->live = inode;
	inode->node = restart_record_offset(&d->restart->state, inode->record);
	inode->generation = (uint32_t)inode->record->serial;
	saved = saved_node_of(inode);
	saved->type = node_type_of(inode);
	saved->st = inode->st;
	if (pool != NULL)
		uuid_copy(saved->pool, pool->uuid);
	if (cont != NULL) {
		uuid_copy(saved->cont, cont->uuid);
		saved->snap = cont->snap;
		saved->slot = cont->slot;
		saved->last_rollback = (cont->live != NULL ? cont->live : cont)->rollback.last;
	}
	restart_node_save(inode);
	restart_record_publish(inode->record, SAVED_NODE);
}

void
restart_node_count(const struct dfuse_inode *inode, int64_t by)
{
	if (inode->record != NULL)
		saved_node_of(inode)->lookup_nr += by;
}

void
restart_node_retire(const struct dfuse_inode *inode)
{
	if (inode->record != NULL)
		saved_node_of(inode)->last_rollback = SAVED_STALE;
}

void
restart_node_remove(struct dfuse_inode *inode)
{
	if (inode->record == NULL)
		return;
	restart_record_free(&inode->restart->state, inode->name_record); /* first, because the node's number will be used again */
	restart_record_free(&inode->restart->state, inode->record);
}

/* ---- locks ---- */

void
restart_locks_save(const struct dfuse_cont *cont, struct dfs_saved_locks *locks)
{
	struct dfuse_restart  *restart = cont->restart;
	struct restart_record *record = NULL;
	struct saved_locks    *saved;

	if (locks->set.nr > 0) {
		record = restart_record_make(restart, cont->saved.record == NULL ? 0 : cont->saved.record->serial,
					     sizeof(*saved) + locks->set.nr * sizeof(*saved->locks));
		saved = (void *)record->data;
		*saved = (struct saved_locks){.slot = cont->slot, .holder_now = locks->is_lost};
		saved->oid = (daos_obj_id_t){.lo = locks->ino >> 32, .hi = (uint32_t)locks->ino};
		for (uint32_t i = 0; i < locks->set.nr; i++)
			saved->locks[i] = locks->set.v[i];
		restart_record_publish(record, SAVED_LOCKS);
	}
	restart_record_free(&restart->state, locks->record);
	locks->record = record;
}

uint64_t
restart_session_id(struct dfuse_restart *restart)
{
	struct restart_record *record = restart_record_next(&restart->state, NULL, SAVED_CLIENT);

	if (record == NULL) {
		record = restart_record_make(restart, plat_random() | 1, 0);
		restart_record_publish(record, SAVED_CLIENT);
	}
	return record->key;
}
