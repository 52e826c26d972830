/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * flock() and fcntl() locks. Between programs of this mount they are decided here; to other mounts all are locks of one holder, in
 * the store (dfs/dfs_lock.h). Who waits for a program here is woken; who waits for another mount asks again and again.
 *
 * Invariants, checked by dfuse_locked_check_invariants():
 *   1. The engines store at least the locks that are held here. A lock is stored under the mount's holder before it is granted,
 *      and is released here first. A read-only container stores no locks.
 *   2. After a failed request the engines may store more. A ULT then writes the locks again until that succeeds.
 *   3. Data that was written under a lock is stored before the lock is released. The next owner sees the stored data.
 *   4. Nothing is written to a file whose locks are lost. After an outage, no step of a write is sent until they are renewed.
 *
 * Items 2 to 4 are about order in time. data_follows_the_lock in tests/unit/dfuse/dfuse_locks_test.c covers item 3, and
 * test_locks_end_with_their_mount in tests/system/test_posix.py covers item 4.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <sys/file.h>
#include "dc/dc_call.h"
#include "dc/dc_outage.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define WAIT_MIN_NS    NSEC_PER_MSEC
#define WAIT_MAX_NS    (100 * NSEC_PER_MSEC)
#define CLOSING_NS     (5 * NSEC_PER_MSEC)
#define MEND_EACH_NS   NSEC_PER_SEC
#define CIRCLE_LEN_MAX 16

#define FENCE_BUCKET_NR 1024u

/** The files with a holder, by object. The fence cannot use dfuse_locks.files, because it knows only the UUID of the container. */
struct fence_bucket {
	pthread_mutex_t lock;
	d_list_t        files;
};

struct dfuse_locks {
	struct dfuse        *d;
	struct dfuse_itable *files;
	pthread_mutex_t      lock; /* of the list */
	d_list_t             waiters;

	struct dc_write_fence fence;
	struct client        *client;
	struct fence_bucket   buckets[FENCE_BUCKET_NR];
};

/** Not a part of the inode, since a file can have several: each refers to it from its first lock on. */
struct dfuse_locked {
	struct dfuse_ientry ie;
	struct dfuse_locks *locks;
	struct dfuse_cont  *cont;
	struct ult_mutex    lock;
	struct ult_cond     changed;
	_Atomic uint64_t    change_nr;
	struct dfs_lockset  set;
	_Atomic uint64_t    holder;  /* under which they are stored, and which is in use for that; 0: none */
	d_list_t            link;    /* in a fence_bucket, if it has a holder */
	bool                mending; /* invariant 2 */

	struct restart_record *record; /* NULL: the next daemon has nothing to learn */
};

/** Waits for an fcntl() lock of another owner here. */
struct waiter {
	d_list_t             link;
	uint64_t             owner, waits_for;
	struct dfuse_locked *file;
	uint64_t             change_nr; /* the file's, when that was so */
};

/* ---- files with locks ---- */

static struct fence_bucket *
bucket_of(struct dfuse_locks *locks, daos_obj_id_t oid)
{
	return &locks->buckets[(uint32_t)(oid.lo ^ oid.hi) % FENCE_BUCKET_NR];
}

/** Invariant 4. An earlier copy of the write may have arrived while the locks were valid. */
static int
fence_check(struct dc_write_fence *fence, const uuid_t cont, daos_obj_id_t oid)
{
	struct fence_bucket *bucket = bucket_of(CONTAINER_OF(fence, struct dfuse_locks, fence), oid);
	struct dfuse_locked *f;
	int                  rc = 0;

	pthread_mutex_lock(&bucket->lock);
	d_list_for_each(f, &bucket->files, link)
		if (rc == 0 && f->ie.oid.lo == oid.lo && f->ie.oid.hi == oid.hi && uuid_compare(f->cont->uuid, cont) == 0)
			rc = dfuse_holder_peek(&f->cont->holder, f->holder);
	pthread_mutex_unlock(&bucket->lock);
	return rc == 0 ? 0 : rc == EAGAIN ? -DER_AGAIN : -DER_TX_UNCERTAIN;
}

/** Sets f->holder. The fence knows a file for as long as it has a holder. */
static void
holder_set(struct dfuse_locked *f, uint64_t id)
{
	struct fence_bucket *bucket = bucket_of(f->locks, f->ie.oid);

	pthread_mutex_lock(&bucket->lock);
	if (f->holder == 0 && id != 0)
		d_list_add_tail(&f->link, &bucket->files);
	else if (f->holder != 0 && id == 0)
		d_list_del(&f->link);
	f->holder = id;
	pthread_mutex_unlock(&bucket->lock);
}

int
dfuse_locks_init(struct dfuse *d)
{
	d->locks = calloc(1, sizeof(*d->locks));
	if (d->locks == NULL)
		return ENOMEM;
	d->locks->d = d;
	pthread_mutex_init(&d->locks->lock, NULL);
	d_list_init(&d->locks->waiters);
	for (unsigned i = 0; i < FENCE_BUCKET_NR; i++) {
		pthread_mutex_init(&d->locks->buckets[i].lock, NULL);
		d_list_init(&d->locks->buckets[i].files);
	}
	d->locks->files = dfuse_itable_create();
	if (d->locks->files == NULL)
		return ENOMEM;
	d->locks->fence.check = fence_check;
	d->locks->client = client_current();
	client_set_write_fence(d->locks->client, &d->locks->fence);
	return 0;
}

static void
locked_free(struct dfuse_ientry *e)
{
	struct dfuse_locked *f = CONTAINER_OF(e, struct dfuse_locked, ie);

	holder_set(f, 0);
	free(f->set.v);
	free(f);
}

void
dfuse_locks_fini(struct dfuse *d)
{
	if (d->locks == NULL)
		return;
	if (d->locks->client != NULL)
		client_set_write_fence(d->locks->client, NULL);
	dfuse_itable_destroy(d->locks->files, locked_free);
	pthread_mutex_destroy(&d->locks->lock);
	free(d->locks);
	d->locks = NULL;
}

void
dfuse_locked_put(struct dfuse_locked *f)
{
	if (f != NULL && dfuse_itable_put(f->locks->files, &f->ie, 1))
		locked_free(&f->ie);
}

/** With a reference. NULL: no memory. */
static struct dfuse_locked *
locked_get(struct dfuse *d, struct dfuse_cont *cont, daos_obj_id_t oid)
{
	struct dfuse_locked *f = calloc(1, sizeof(*f));
	struct dfuse_ientry *e;

	if (f == NULL)
		return NULL;
	dfuse_ientry_init(&f->ie, cont, oid);
	f->locks = d->locks;
	f->cont = cont;
	ult_mutex_init(&f->lock);
	ult_cond_init(&f->changed);
	e = dfuse_itable_insert(d->locks->files, &f->ie);
	if (e != &f->ie)
		free(f);
	return CONTAINER_OF(e, struct dfuse_locked, ie);
}

/** NULL: no memory. */
static struct dfuse_locked *
locked_of(struct dfuse *d, struct dfuse_inode *inode)
{
	struct dfuse_locked *f, *none = NULL;

	if (inode->locked != NULL)
		return inode->locked;
	f = locked_get(d, inode->cont, inode->ie.oid);
	if (f != NULL && !atomic_compare_exchange_strong(&inode->locked, &none, f))
		dfuse_locked_put(f);
	return inode->locked;
}

/* ---- the store; with the file's lock held ---- */

/** Tells the next daemon which locks the file has. With @is_uncertain, that daemon stores them again. */
static MAY_YIELD void
locked_save_as(struct dfuse_locked *f, bool is_uncertain)
{
	struct dfuse_saved_locks saved = {f->cont, f->ie.oid, f->holder, .set = f->set, .mending = is_uncertain && f->holder != 0};

	if (f->locks->d->restart == NULL)
		return;
	if (f->holder != 0)
		saved.holder = dfuse_holder_stored(&f->cont->holder);
	restart_locks_save(f->locks->d, &f->record, &saved);
}

/** As dfs_locks_store(). Who may not write to the container has its locks to itself. */
static MAY_YIELD int
store(struct dfuse_locked *f, const struct dfs_lockset *set, const struct dfs_lock *want, struct dfs_lock *ret_other)
{
	struct dfs_holder holder = {.id = f->holder};
	int               rc = 0;

	if (f->cont->read_only)
		return 0;
	if (holder.id == 0)
		rc = dfuse_holder_get(&f->cont->holder, &holder.id);
	if (rc != 0)
		return rc;
	holder_set(f, holder.id);
	/* The next daemon must know the holder of a first lock. Otherwise the lock would block its own repeated request. */
	if (f->record == NULL && set != NULL && set->nr > 0)
		locked_save_as(f, true);
	if (want != NULL)
		rc = dfuse_holder_confirm(&f->cont->holder, holder.id, &holder);
	return rc != 0 ? rc : dfs_locks_store(f->cont->dfs, &holder, f->ie.oid, set, want, ret_other);
}

static void
dfuse_locked_check_invariants(const struct dfuse_locked *f)
{
	dfs_lockset_check_invariants(&f->set);
	if (f->cont->read_only)
		D_ASSERT(f->holder == 0 && !f->mending);
	else
		D_ASSERT(f->set.nr == 0 || f->holder != 0); /* invariant 1 */
}

static MAY_YIELD void
holder_put_if_unused(struct dfuse_locked *f)
{
	if (f->set.nr == 0 && f->holder != 0) {
		holder_set(f, 0);
		dfuse_holder_put(&f->cont->holder);
	}
}

/** Call it after storing. If dfuse dies in between, the kernel repeats the request, which stores the locks again. */
static MAY_YIELD void
locked_save(struct dfuse_locked *f)
{
	locked_save_as(f, f->mending);
}

static MAY_YIELD void
mend_run(void *arg)
{
	struct dfuse_locked *f = arg;
	bool                 mending = true;

	while (mending && dfuse_pause(MEND_EACH_NS)) {
		ult_mutex_lock(&f->lock);
		f->mending = mending = !dfuse_cont_is_stale(f->cont) && store(f, &f->set, NULL, NULL) != 0;
		holder_put_if_unused(f);
		locked_save(f);
		ult_mutex_unlock(&f->lock);
	}
	dfuse_locked_put(f);
}

/** Storing failed with @err, and may have happened or not. */
static void
mend(struct dfuse_locked *f, int err)
{
	if (f->mending)
		return;
	D_WARN("cannot store the file locks of inode %ju: %s\n", (uintmax_t)dfs_oid2ino(f->ie.oid), strerror(err));
	f->mending = f->holder != 0 && dfuse_aside(mend_run, f) == 0;
	if (f->mending)
		dfuse_itable_get(f->locks->files, &f->ie);
}

/* ---- taking and giving up; with the file's lock held ---- */

static MAY_YIELD void
wake(struct dfuse_locked *f)
{
	D_CHECK_INVARIANTS(dfuse_locked_check_invariants(f));
	locked_save(f);
	f->change_nr++;
	ult_cond_broadcast(&f->changed);
}

/** Locks were given up. */
static MAY_YIELD void
store_fewer(struct dfuse_locked *f)
{
	int rc = store(f, &f->set, NULL, NULL);

	if (rc != 0)
		mend(f, rc);
	holder_put_if_unused(f);
	wake(f);
}

/** The strongest lock that the owner of @range has there. */
static enum dfs_lock_type
held_in(const struct dfuse_locked *f, const struct dfs_lock *range)
{
	enum dfs_lock_type type = DFS_LOCK_NONE;

	for (uint32_t i = 0; i < f->set.nr; i++)
		if (f->set.v[i].owner == range->owner && dfs_locks_overlap(&f->set.v[i], range))
			type = MAX_OF(type, f->set.v[i].type);
	return type;
}

static MAY_YIELD int
give_up(struct dfuse_locked *f, struct dfs_lock range)
{
	struct dfs_lockset next;
	int                rc;

	if (held_in(f, &range) == DFS_LOCK_NONE)
		return 0;
	range.type = DFS_LOCK_NONE;
	rc = dfs_lockset_apply(&f->set, &range, &next);
	if (rc != 0)
		return rc;
	free(f->set.v);
	f->set = next;
	store_fewer(f);
	return 0;
}

/** EAGAIN: somebody is in the way. */
static MAY_YIELD int
try_take(struct dfuse_locked *f, const struct dfs_lock *want)
{
	struct dfs_lockset next;
	struct dfs_lock    other;
	int                rc = dfs_lockset_conflict(&f->set, want) != NULL ? EAGAIN : dfs_lockset_apply(&f->set, want, &next);

	if (rc != 0)
		return rc;
	rc = store(f, &next, want, &other);
	if (rc == 0) {
		free(f->set.v);
		f->set = next;
		wake(f); /* it may be weaker than what it replaces */
		return 0;
	}
	free(next.v);
	if (rc != EAGAIN && rc != EBUSY && rc != ENOLCK)
		mend(f, rc);
	holder_put_if_unused(f);
	locked_save(f);
	return rc == EAGAIN || rc == EBUSY ? EAGAIN : ENOLCK;
}

/** With the lock of the list held: does the owner that @self waits for wait for it, also through others? */
static bool
closes_circle(struct dfuse_locks *locks, const struct waiter *self)
{
	const struct waiter *at = self, *w, *next;

	for (unsigned len = 0; at != NULL && len < CIRCLE_LEN_MAX; len++, at = next) {
		if (at->waits_for == self->owner)
			return true;
		next = NULL;
		d_list_for_each(w, &locks->waiters, link)
			if (w->owner == at->waits_for && w->change_nr == w->file->change_nr)
				next = w;
	}
	return false;
}

/** Until locks change here, or for @ns. EDEADLK */
static MAY_YIELD int
wait_for_change(struct dfuse_locked *f, const struct dfs_lock *want, uint64_t ns)
{
	const struct dfs_lock *other = want->is_flock ? NULL : dfs_lockset_conflict(&f->set, want);
	struct waiter          self = {.owner = want->owner, .file = f, .change_nr = f->change_nr};
	bool                   listed = other != NULL, circle = false;

	if (listed) {
		self.waits_for = other->owner;
		pthread_mutex_lock(&f->locks->lock);
		circle = closes_circle(f->locks, &self);
		if (!circle)
			d_list_add(&self.link, &f->locks->waiters);
		pthread_mutex_unlock(&f->locks->lock);
	}
	if (circle)
		return EDEADLK;
	dfuse_request_waits(true);
	(void)!ult_cond_timedwait(&f->changed, &f->lock, ns);
	dfuse_request_waits(false);
	if (listed) {
		pthread_mutex_lock(&f->locks->lock);
		d_list_del(&self.link);
		pthread_mutex_unlock(&f->locks->lock);
	}
	return 0;
}

static MAY_YIELD int
take(struct dfuse *d, struct dfuse_locked *f, const struct dfs_lock *want, bool waits, const struct dfuse_running_req *run)
{
	int rc;

	/* close() returns before the kernel has told us, and another worker may be about to hear it */
	if (want->is_flock && !waits && dfs_lockset_conflict(&f->set, want) != NULL)
		(void)wait_for_change(f, want, CLOSING_NS);
	for (uint64_t ns = WAIT_MIN_NS;; ns = MIN_OF(2 * ns, (uint64_t)WAIT_MAX_NS)) {
		rc = run->answered ? EINTR : try_take(f, want); /* who was killed may have closed the file by now */
		if (rc != EAGAIN || !waits)
			return rc;
		if (run->signalled || fuse_session_exited(d->session))
			return run->signalled ? EINTR : ENOLCK;
		rc = want->is_flock ? give_up(f, *want) : 0; /* as flock(2) says: else two that convert would wait for each other */
		if (rc == 0)
			rc = wait_for_change(f, want, ns);
		if (rc != 0)
			return rc;
	}
}

/* ---- requests ---- */

/** Invariant 3. Lets go of the lock meanwhile: the kernel may send the pages only after releases, which need it. */
static MAY_YIELD void
write_back(struct dfuse *d, struct dfuse_inode *inode, struct dfuse_locked *f)
{
	bool has_pages = __atomic_load_n(&inode->wb_writer_nr, __ATOMIC_RELAXED) > 0;

	if (!has_pages && !dfuse_behind_has_data(inode))
		return;
	ult_mutex_unlock(&f->lock);
	dfuse_behind_flush(inode);
	if (has_pages)
		dfuse_pages_drop(d, inode, 0);
	ult_mutex_lock(&f->lock);
}

static MAY_YIELD void
change(fuse_req_t req, fuse_ino_t ino, const struct dfs_lock *want, bool waits)
{
	const struct dfuse_running_req *run = dfuse_request_self();
	struct dfuse                   *d = dfuse_of(req);
	struct dfuse_inode             *inode = dfuse_inode_of(d, ino);
	struct dfuse_locked            *f = locked_of(d, inode);
	int                             rc;

	if (f == NULL) {
		dfuse_reply_err(req, ENOLCK);
		return;
	}
	dfuse_itable_get(d->itable, &inode->ie); /* the request outlives a program that is killed */
	if (want->type != DFS_LOCK_NONE && S_ISREG(inode->st.st_mode))
		(void)!dfs_locks_prepare(inode->obj); /* an error is for fsync(2) to report */
	ult_mutex_lock(&f->lock);
	if (want->type != DFS_LOCK_WRITE && held_in(f, want) == DFS_LOCK_WRITE)
		write_back(d, inode, f);
	rc = want->type == DFS_LOCK_NONE ? give_up(f, *want) : take(d, f, want, waits, run);
	ult_mutex_unlock(&f->lock);
	if (rc == 0 && want->type != DFS_LOCK_NONE) {
		dfuse_running_waits_for_pages(&d->running, true); /* also through other tasks */
		dfuse_pages_refresh(d, inode);
		dfuse_running_waits_for_pages(&d->running, false);
	}
	dfuse_reply_err(req, rc);
	dfuse_inode_put(d, inode, 1);
}

/** The kernel has checked the range. */
static struct dfs_lock
lock_of(const struct fuse_file_info *fi, const struct flock *fl)
{
	struct dfs_lock lock = {.owner = fi->lock_owner, .first = (uint64_t)fl->l_start, .pid = fl->l_pid, .handle = fi->fh};

	lock.last = fl->l_len == 0 ? DFS_LOCK_END : lock.first + (uint64_t)fl->l_len - 1;
	if (fl->l_type != F_UNLCK)
		lock.type = fl->l_type == F_RDLCK ? DFS_LOCK_READ : DFS_LOCK_WRITE;
	return lock;
}

MAY_YIELD void
dfuse_op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl, int waits)
{
	struct dfs_lock want = lock_of(fi, fl);

	change(req, ino, &want, waits);
}

MAY_YIELD void
dfuse_op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	struct dfs_lock want = {.owner = fi->lock_owner, .last = DFS_LOCK_END, .is_flock = true, .handle = fi->fh};

	if (!(op & LOCK_UN))
		want.type = op & LOCK_SH ? DFS_LOCK_READ : DFS_LOCK_WRITE;
	change(req, ino, &want, !(op & LOCK_NB));
}

/** EAGAIN: @ret_other is in the way, here or elsewhere. */
static MAY_YIELD int
look(struct dfuse_locked *f, const struct dfs_lock *want, struct dfs_lock *ret_other)
{
	const struct dfs_lock *here;
	int                    rc = EAGAIN;

	dfuse_itable_get(f->locks->files, &f->ie);
	ult_mutex_lock(&f->lock);
	here = dfs_lockset_conflict(&f->set, want);
	if (here != NULL)
		*ret_other = *here;
	else
		rc = store(f, NULL, want, ret_other);
	holder_put_if_unused(f);
	ult_mutex_unlock(&f->lock);
	dfuse_locked_put(f);
	return rc;
}

MAY_YIELD void
dfuse_op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *fl)
{
	struct dfuse_locked *f = locked_of(dfuse_of(req), dfuse_inode_of(dfuse_of(req), ino));
	struct dfs_lock      want = lock_of(fi, fl), other = {0};
	struct flock         found = {.l_type = F_UNLCK};
	int                  rc = f == NULL ? ENOMEM : look(f, &want, &other);

	if (rc == EAGAIN) {
		found.l_type = other.type == DFS_LOCK_READ ? F_RDLCK : F_WRLCK;
		found.l_start = (off_t)other.first;
		found.l_len = other.last == DFS_LOCK_END ? 0 : (off_t)(other.last - other.first + 1);
		found.l_pid = other.pid;
	}
	if (rc == 0 || rc == EAGAIN)
		fuse_reply_lock(req, &found);
	else
		dfuse_reply_err(req, ENOLCK);
}

/** A process closes a descriptor, and so loses its fcntl() locks. The kernel has written the pages. */
/** Closing any descriptor releases the locks of its owner. Invariant 3 includes the last write of a program that was killed. */
static MAY_YIELD int
give_up_at_close(struct dfuse *d, struct dfuse_inode *inode, uint64_t owner)
{
	const struct dfuse_running_req *run = dfuse_request_self();
	struct dfuse_locked            *f = inode->locked;
	struct dfs_lock                 all = {.owner = owner, .last = DFS_LOCK_END};
	bool                            has_locks;
	int                             rc;

	ult_mutex_lock(&f->lock);
	has_locks = held_in(f, &all) != DFS_LOCK_NONE;
	ult_mutex_unlock(&f->lock);
	if (has_locks)
		dfuse_abandoned_await_close(d, run);
	dfuse_behind_flush(inode);
	ult_mutex_lock(&f->lock);
	rc = give_up(f, all);
	ult_mutex_unlock(&f->lock);
	return rc;
}

MAY_YIELD void
dfuse_op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct dfuse        *d = dfuse_of(req);
	struct dfuse_inode  *inode = dfuse_inode_of(d, ino);
	struct dfuse_locked *f = inode->locked;
	bool                 is_needed = d->locks != NULL || (d->args.write_behind && !d->args.read_only);
	int                  rc = is_needed ? 0 : ENOSYS; /* then the kernel does not ask again */

	if (f != NULL)
		rc = give_up_at_close(d, inode, fi->lock_owner);
	if (fi->fh & DFUSE_FH_WRITES) { /* the release comes when the program has gone on */
		int write_rc = dfuse_behind_close_error(inode, fi->fh);

		dfs_quota_settle(inode->obj);
		if (dfs_obj_is_lost(inode->obj))
			rc = EIO;
		else if (write_rc != 0)
			rc = dfuse_errno(write_rc);
	}
	fuse_reply_err(req, rc);
}

MAY_YIELD void
dfuse_locks_release(struct dfuse_inode *inode, uint64_t fh)
{
	struct dfuse_locked *f = inode->locked;
	bool                 held = false;

	if (f == NULL)
		return;
	ult_mutex_lock(&f->lock);
	for (uint32_t i = f->set.nr; i-- > 0;) {
		if (f->set.v[i].handle == fh) {
			held = true;
			f->set.v[i] = f->set.v[--f->set.nr];
		}
	}
	if (held)
		store_fewer(f);
	ult_mutex_unlock(&f->lock);
}

MAY_YIELD int
dfuse_locks_check(struct dfuse_inode *inode)
{
	struct dfuse_locked *f = inode->locked;
	struct dfs_holder    holder;
	uint64_t             id = f == NULL ? 0 : f->holder;
	int                  rc = id == 0 ? 0 : dfuse_holder_confirm(&inode->cont->holder, id, &holder);

	return rc == ENOLCK ? EIO : rc;
}

/* ---- after a restart ---- */

int
dfuse_locks_attach(struct dfuse *d, struct dfuse_inode *inode)
{
	return d->locks == NULL || locked_of(d, inode) != NULL ? 0 : ENOMEM;
}

static MAY_YIELD int
locked_fill(struct dfuse_locked *f, const struct dfuse_saved_locks *saved)
{
	uint64_t ignored;
	int      rc = 0;

	f->set.v = calloc(saved->set.nr + 1, sizeof(*f->set.v));
	if (f->set.v == NULL)
		return ENOMEM;
	for (f->set.nr = 0; f->set.nr < saved->set.nr; f->set.nr++)
		f->set.v[f->set.nr] = saved->set.v[f->set.nr];
	holder_set(f, saved->holder_id);
	if (f->holder != 0) { /* if that holder has expired meanwhile, invariant 4 applies */
		dfuse_holder_adopt(&f->cont->holder, &saved->holder);
		rc = dfuse_holder_get(&f->cont->holder, &ignored);
	}
	if (rc == 0 && saved->mending)
		mend(f, EINTR);
	return rc;
}

MAY_YIELD int
dfuse_locks_restore(struct dfuse *d, const struct dfuse_saved_locks *saved, struct restart_record *record)
{
	struct dfuse_locked *f = locked_get(d, saved->cont, saved->oid);
	int                  rc;

	if (f == NULL)
		return ENOMEM;
	rc = f->record != NULL ? EEXIST : locked_fill(f, saved);
	if (rc == 0)
		f->record = record;
	dfuse_locked_put(f);
	return rc;
}
