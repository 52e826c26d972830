/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An open file keeps its data and attributes when it loses its last name.
 *
 * If this mount removes the name, the inode remembers them (dfuse.h, invariant 3). Another client must be told that the file is
 * open, by a hold (dfs/dfs_hold.h). A hold costs two durable transactions, and most files are closed within milliseconds. So a
 * background task takes the hold when a file has been open for DELAY_NS, and drops it after the last close.
 *
 * If this mount removes an open file that another client holds, the call waits until the task has taken this mount's hold.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include "base/crc32c.h"
#include "dfs/dfs_hold.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define DELAY_NS        (2 * NSEC_PER_SEC)
#define TICK_NS         (500 * NSEC_PER_MSEC)
#define CHECK_NS        (30 * NSEC_PER_SEC) /* how often a hold is checked, and a failed take or drop is repeated */
#define AWAIT_NS        (50 * NSEC_PER_MSEC)
#define HOLDER_LIFE_SEC 120
#define ROUND_NR        64 /* files that the task picks with one pass over the list */
#define SAME_NAME_NR    8

static bool
can_hold(const struct dfuse_inode *inode)
{
	return inode->cont != NULL && !inode->cont->read_only && S_ISREG(inode->st.st_mode);
}

static struct dfuse_inode *
inode_of_hold(struct dfuse_hold *hold)
{
	return CONTAINER_OF(hold, struct dfuse_inode, hold);
}

/** Is the file open here, and has the task yet to take its hold? Then the hold is due now. */
static bool
lacks_hold(void *arg, daos_obj_id_t oid)
{
	struct dfuse_holds *holds = arg;
	struct dfuse_hold  *hold;
	bool                lacks = false;

	pthread_mutex_lock(&holds->lock);
	d_list_for_each(hold, &holds->files, link) {
		const daos_obj_id_t *own = &inode_of_hold(hold)->ie.oid;

		if (own->lo == oid.lo && own->hi == oid.hi && hold->is_open && !hold->is_settled) {
			hold->due_ns = 0;
			lacks = holds->has_task;
		}
	}
	pthread_mutex_unlock(&holds->lock);
	return lacks;
}

void
dfuse_holds_init(struct dfuse_holds *holds, dfs_t *dfs)
{
	pthread_mutex_init(&holds->lock, NULL);
	d_list_init(&holds->files);
	dfuse_holder_init(&holds->holder, dfs, HOLDER_LIFE_SEC);
	holds->holder.use = DFUSE_HOLDER_OF_FILES;
	dfs_hold_guard(dfs, lacks_hold, holds);
}

MAY_YIELD bool
dfuse_holds_await(int rc)
{
	return rc == ETXTBSY && dfuse_pause(AWAIT_NS);
}

/* ---- the task ---- */

/** Gives up the hold without telling the engines. */
static MAY_YIELD void
hold_forget(struct dfuse_holds *holds, struct dfuse_hold *hold)
{
	if (hold->obj == NULL)
		return;
	(void)dfs_release(hold->obj);
	hold->obj = NULL;
	dfuse_holder_put(&holds->holder);
}

/** Stores the hold, unless that was done in the holder's present term. Others remove the holds of a holder that seems dead. */
static MAY_YIELD int
hold_store(struct dfuse_holds *holds, struct dfuse_hold *hold, dfs_obj_t *obj)
{
	uint64_t term = holds->holder.term;
	int      rc = hold->term == term ? 0 : dfs_hold_take(obj, hold->holder_id);

	hold->term = rc == 0 ? term : 0;
	return rc;
}

/** A file without a hold works as long as nobody removes it, so a failure is only worth a debug message. */
static MAY_YIELD void
hold_take(struct dfuse_holds *holds, struct dfuse_inode *inode)
{
	struct dfuse_hold *hold = &inode->hold;
	struct dfs_holder  stored;
	dfs_obj_t         *obj = NULL;
	int                rc;

	if (hold->obj != NULL && dfuse_holder_confirm(&holds->holder, hold->holder_id, &stored) != ENOLCK) {
		(void)hold_store(holds, hold, hold->obj); /* the next check tries again */
		return;
	}
	hold_forget(holds, hold);
	hold->term = 0;
	ult_rwlock_rdlock(&inode->lock);
	rc = inode->gone_set ? ENOENT : dfs_dup(inode->cont->dfs, inode->obj, O_RDONLY, &obj);
	ult_rwlock_unlock(&inode->lock);
	if (rc != 0)
		return;
	rc = dfuse_holder_get(&holds->holder, &hold->holder_id);
	if (rc == 0 && (rc = hold_store(holds, hold, obj)) != 0)
		dfuse_holder_put(&holds->holder);
	if (rc == 0) {
		hold->obj = obj;
		return;
	}
	D_DEBUG("cannot record that inode %ju is open: %s\n", (uintmax_t)dfs_oid2ino(inode->ie.oid), strerror(rc));
	(void)dfs_release(obj);
}

struct holds_task {
	struct dfuse       *d;
	struct dfuse_holds *holds;
	bool                is_ending;
	bool                is_cut_off; /* the mount ends, and the engines have not answered */
};

/** Picks files that the task has work for, and makes them active. Returns their number. */
static uint32_t
round_pick(struct holds_task *task, struct dfuse_hold *ret_holds[ROUND_NR])
{
	uint64_t           now_ns = plat_now_ns();
	struct dfuse_hold *hold;
	uint32_t           nr = 0;

	pthread_mutex_lock(&task->holds->lock);
	d_list_for_each(hold, &task->holds->files, link) {
		if (nr == ROUND_NR || (now_ns < (hold->is_open ? hold->due_ns : hold->redrop_ns) && !task->is_ending))
			continue;
		if (hold->state == DFUSE_HOLD_WAITING)
			dfuse_itable_get(task->d->itable, &inode_of_hold(hold)->ie);
		hold->state = DFUSE_HOLD_ACTIVE;
		hold->due_ns = now_ns + CHECK_NS;
		hold->redrop_ns = 0;
		ret_holds[nr++] = hold;
	}
	pthread_mutex_unlock(&task->holds->lock);
	return nr;
}

/** Returns false if the drop has failed and the task will repeat it. */
static MAY_YIELD bool
hold_drop(struct holds_task *task, struct dfuse_hold *hold)
{
	bool is_possible = !task->is_cut_off && !dfuse_cont_is_stale(inode_of_hold(hold)->cont);
	int  rc = hold->obj == NULL || !is_possible ? 0 : dfs_hold_drop(hold->obj, hold->holder_id);

	hold->term = 0;
	if (rc != 0)
		D_WARN("cannot record that a file is closed; if it was removed, `daos fs check' frees it: %s\n", strerror(rc));
	if (rc != 0 && !task->is_ending) {
		pthread_mutex_lock(&task->holds->lock);
		hold->redrop_ns = plat_now_ns() + CHECK_NS;
		hold->due_ns = 0; /* if the file is opened again */
		pthread_mutex_unlock(&task->holds->lock);
		return false;
	}
	task->is_cut_off |= rc != 0;
	hold_forget(task->holds, hold);
	return true;
}

static MAY_YIELD void
hold_serve(struct holds_task *task, struct dfuse_hold *hold)
{
	struct dfuse_holds *holds = task->holds;
	bool                is_wanted;

	pthread_mutex_lock(&holds->lock);
	is_wanted = hold->is_open && !task->is_ending;
	hold->is_settled &= is_wanted;
	pthread_mutex_unlock(&holds->lock);
	if (is_wanted) {
		hold_take(holds, inode_of_hold(hold));
		pthread_mutex_lock(&holds->lock);
		hold->is_settled = true;
		pthread_mutex_unlock(&holds->lock);
		return;
	}
	if (!hold_drop(task, hold))
		return;
	pthread_mutex_lock(&holds->lock);
	hold->state = hold->is_open && !task->is_ending ? DFUSE_HOLD_WAITING : DFUSE_HOLD_NONE; /* it may be open again */
	hold->due_ns = 0;
	if (hold->state == DFUSE_HOLD_NONE)
		d_list_del(&hold->link);
	pthread_mutex_unlock(&holds->lock);
	dfuse_inode_put(task->d, inode_of_hold(hold), 1);
}

static MAY_YIELD void
holds_task_run(void *arg)
{
	struct holds_task *task = arg;
	struct dfuse_hold *picked[ROUND_NR];
	bool               goes_on = true;

	while (goes_on) {
		uint32_t nr;

		task->is_ending = !dfuse_pause(TICK_NS);
		while ((nr = round_pick(task, picked)) > 0)
			for (uint32_t i = 0; i < nr; i++)
				hold_serve(task, picked[i]);
		pthread_mutex_lock(&task->holds->lock);
		task->holds->has_task = goes_on = !d_list_empty(&task->holds->files);
		pthread_mutex_unlock(&task->holds->lock);
	}
	free(task);
}

/** If this fails, the next open tries again. */
static bool
holds_task_start(struct dfuse *d, struct dfuse_holds *holds)
{
	struct holds_task *task = malloc(sizeof(*task));

	if (task == NULL)
		return false;
	*task = (struct holds_task){.d = d, .holds = holds};
	if (dfuse_aside(holds_task_run, task) == 0)
		return true;
	free(task);
	return false;
}

/* ---- opening and closing ---- */

void
dfuse_hold_update(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_hold  *hold = &inode->hold;
	struct dfuse_holds *holds;
	daos_obj_id_t       parent;

	if (!can_hold(inode))
		return;
	holds = &inode->cont->holds;
	dfuse_hold_named(inode, dfs_obj_where(inode->obj, &parent));
	pthread_mutex_lock(&holds->lock);
	hold->is_open = inode->open_nr > 0;
	if (hold->is_open && hold->state == DFUSE_HOLD_NONE) {
		hold->state = DFUSE_HOLD_WAITING;
		hold->due_ns = plat_now_ns() + DELAY_NS;
		d_list_add_tail(&hold->link, &holds->files);
	} else if (!hold->is_open && hold->state == DFUSE_HOLD_WAITING) {
		hold->state = DFUSE_HOLD_NONE;
		d_list_del(&hold->link);
	}
	if (hold->is_open && !holds->has_task)
		holds->has_task = holds_task_start(d, holds);
	pthread_mutex_unlock(&holds->lock);
}

void
dfuse_hold_named(struct dfuse_inode *inode, const char *name)
{
	inode->hold.name_hash = d_crc32c(0, name, strlen(name));
}

void
dfuse_hold_hurry(struct dfuse_inode *inode)
{
	if (!can_hold(inode))
		return;
	pthread_mutex_lock(&inode->cont->holds.lock);
	inode->hold.due_ns = 0;
	pthread_mutex_unlock(&inode->cont->holds.lock);
}

/* ---- extended attributes of a file that this mount unlinks ---- */

static uint64_t
ctime_ns(const struct dfuse_inode *inode)
{
	return (uint64_t)inode->st.st_ctim.tv_sec * NSEC_PER_SEC + (uint64_t)inode->st.st_ctim.tv_nsec;
}

void
dfuse_hold_saw_no_xattrs(struct dfuse_inode *inode)
{
	inode->hold.bare_at = ctime_ns(inode);
}

/** The caller holds the inode's write lock. */
static int
xattrs_copy(struct dfuse_inode *inode)
{
	char       *names = malloc(XATTR_LIST_MAX + DFS_MAX_XATTR_LEN);
	daos_size_t names_bytes = XATTR_LIST_MAX;
	int         rc = names == NULL ? ENOMEM : dfs_xattr_list(inode->cont->dfs, inode->obj, names, &names_bytes);

	dfuse_gone_xattrs_fini(&inode->gone_xattrs);
	for (const char *name = names; rc == 0 && name < names + names_bytes; name += strlen(name) + 1) {
		daos_size_t bytes = DFS_MAX_XATTR_LEN;

		rc = dfs_xattr_get(inode->cont->dfs, inode->obj, name, names + XATTR_LIST_MAX, &bytes);
		if (rc == 0)
			rc = dfuse_gone_setxattr(&inode->gone_xattrs, name, names + XATTR_LIST_MAX, bytes, 0);
		else if (rc == ENODATA) /* another client has just removed it */
			rc = 0;
	}
	free(names);
	return rc;
}

MAY_YIELD void
dfuse_holds_save_xattrs(struct dfuse *d, struct dfuse_inode *dir, const char *name)
{
	struct dfuse_holds *holds = &dir->cont->holds;
	struct dfuse_inode *found[SAME_NAME_NR];
	struct dfuse_hold  *hold;
	uint32_t            name_hash = d_crc32c(0, name, strlen(name)), nr = 0;

	if (dir->cont->read_only)
		return;
	pthread_mutex_lock(&holds->lock);
	d_list_for_each(hold, &holds->files, link) {
		if (hold->name_hash == name_hash && hold->is_open && nr < SAME_NAME_NR) {
			found[nr] = inode_of_hold(hold);
			dfuse_itable_get(d->itable, &found[nr++]->ie);
		}
	}
	pthread_mutex_unlock(&holds->lock);
	for (uint32_t i = 0; i < nr; i++) {
		daos_obj_id_t parent;
		int           rc = 0;

		ult_rwlock_wrlock(&found[i]->lock);
		if (!found[i]->gone_set && strcmp(dfs_obj_where(found[i]->obj, &parent), name) == 0 &&
		    dfs_oid2ino(parent) == dfs_oid2ino(dir->ie.oid) && found[i]->hold.bare_at != ctime_ns(found[i]))
			rc = xattrs_copy(found[i]);
		restart_node_save(found[i]);
		ult_rwlock_unlock(&found[i]->lock);
		if (rc != 0)
			D_WARN("open file \"%s\" loses its extended attributes with its name: %s\n", name, strerror(rc));
		dfuse_inode_put(d, found[i], 1);
	}
}
