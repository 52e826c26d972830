/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An upgrade is a restart at a quiet moment. The daemon *parks* new requests, lets the others finish, and stores its changes. Then
 * it *freezes*: no thread uses the FUSE device any more. It saves the unanswered requests, and exits. The next daemon serves those
 * first, among them the one that asked for the upgrade. So the kernel has to repeat nothing.
 *
 * A daemon without a supervisor becomes one instead of exiting, because scripts and service managers know its process ID.
 */
#include "dfuse/restart/restart_internal.h"

#include <dfuse_ioctl.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "platform/platform.h"

#define FROZEN     (INT32_MIN / 2)
#define TRY_MIN_NS (250 * NSEC_PER_MSEC) /* a request can wait for a parked one, so a try ends, and the next one is longer */
#define TRY_MAX_NS (16 * NSEC_PER_SEC)
#define CHECK_NS   NSEC_PER_MSEC
#define PARK_NS    (10 * NSEC_PER_MSEC)

/* ---- requests during a hand-over ---- */

void
restart_busy_add(struct dfuse *d, int by)
{
	if (d->restart != NULL && atomic_fetch_add(&d->restart->busy_nr, by) < 0)
		for (;;)
			(void)pause();
}

static bool
must_park(const struct dfuse *d, const struct dfuse_running_req *run, bool is_change)
{
	enum restart_hold hold = d->restart->hold;

	if (run->opcode == FUSE_FORGET || run->opcode == FUSE_BATCH_FORGET)
		return false;
	return hold == RESTART_HOLD_ALL || (hold == RESTART_HOLD_CHANGES && is_change);
}

MAY_YIELD bool
restart_request_admit(struct dfuse *d, struct dfuse_running_req *run, const struct fuse_buf *buf, bool is_change)
{
	if (d->restart == NULL)
		return true;
	run->request = buf->mem;
	if (UNLIKELY((run->unique & ~RESTART_RESENT) <= d->restart->last_saved_unique)) /* the last daemon got its interrupt */
		(void)!dfuse_interrupt_suspect(d, run->unique);
	if (LIKELY(!must_park(d, run, is_change)))
		return true;
	dfuse_request_waits(true);
	restart_busy_add(d, -1);
	while (dfuse_pause(PARK_NS) && must_park(d, run, is_change) && !run->answered)
		;
	restart_busy_add(d, 1);
	dfuse_request_waits(false);
	return !run->answered;
}

static void
requests_save(struct dfuse *d)
{
	const struct dfuse_running_req *run;

	for (struct dfuse_running_stripe *s = d->running.stripes; s < d->running.stripes + DFUSE_RUNNING_STRIPES; s++) {
		pthread_mutex_lock(&s->lock);
		d_list_for_each(run, &s->reqs, link) {
			struct restart_record *record;

			if (run->has_reply || run->answered)
				continue;
			record = restart_record_make(d->restart, run->unique & ~RESTART_RESENT, run->request->len);
			memcpy(record->data, run->request, run->request->len);
			restart_record_publish(record, SAVED_REQUEST);
		}
		pthread_mutex_unlock(&s->lock);
	}
	d->restart->state.header->has_saved_requests = true;
}

/** The list has the order of arrival, in which waiters get their locks. */
int
restart_request_restore(struct dfuse *d, struct restart_record *record)
{
	struct dfuse_restart  *restart = d->restart;
	struct restart_record *previous = NULL, *next = restart->requests;

	if (!restart->state.header->has_saved_requests) { /* a daemon has crashed since, and the kernel repeats the request */
		restart_record_free(&restart->state, record);
		return 0;
	}
	for (; next != NULL && next->key < record->key; next = next->live)
		previous = next;
	record->live = next;
	if (previous != NULL)
		previous->live = record;
	else
		restart->requests = record;
	restart->last_saved_unique = MAX_OF(restart->last_saved_unique, record->key);
	return 0;
}

ssize_t
restart_request_read(struct dfuse *d, int fd, void *buf, size_t bytes)
{
	struct restart_record *record;

	if (d->restart == NULL || LIKELY(d->restart->requests == NULL))
		return restart_device_read(d, fd, buf, bytes);
	pthread_mutex_lock(&d->restart->lock);
	record = d->restart->requests;
	if (record != NULL)
		d->restart->requests = record->live;
	pthread_mutex_unlock(&d->restart->lock);
	if (record == NULL)
		return restart_device_read(d, fd, buf, bytes);
	bytes = MIN_OF(bytes, record->bytes);
	memcpy(buf, record->data, bytes);
	restart_record_free(&d->restart->state, record);
	return (ssize_t)bytes;
}

/* ---- handing over ---- */

static bool
has_no_change_in_flight(struct dfuse *d)
{
	return d->changing_nr == 0;
}

static MAY_YIELD bool
is_stored(struct dfuse *d)
{
	return d->behind_bytes == 0 && dfuse_leases_are_clean(d);
}

/** The request for the upgrade counts as one. */
static bool
is_idle(struct dfuse *d)
{
	return d->restart->busy_nr == 1;
}

static MAY_YIELD bool
try_freeze(struct dfuse *d)
{
	return is_stored(d) && d->phase == DFUSE_SERVING &&
	       atomic_compare_exchange_strong(&d->restart->busy_nr, &(int32_t){1}, FROZEN);
}

static MAY_YIELD bool
condition_await(struct dfuse *d, bool (*holds)(struct dfuse *d), uint64_t limit_ns)
{
	uint64_t until_ns = plat_now_ns() + limit_ns;

	while (!holds(d))
		if (plat_now_ns() >= until_ns || !dfuse_pause(CHECK_NS))
			return false;
	return true;
}

/** Stores what no timer would: the data of open files that have no name, that the sessions go on, and the usage of quotas. */
static MAY_YIELD bool
conts_store(struct dfuse *d)
{
	int rc = 0;

	for (struct dfuse_cont *cont = d->conts; rc == 0 && cont != NULL; cont = cont->next) {
		if (dfuse_cont_is_stale(cont))
			continue;
		rc = dfs_leases_flush_unnamed(cont->dfs);
		if (rc == 0)
			rc = dfs_session_make_resumable(cont->dfs);
		if (rc == 0 && !cont->read_only && dfs_quota_sync(cont->dfs) != 0)
			D_WARN("cannot store the usage of quotas before the upgrade\n");
	}
	return rc == 0;
}

/** Changes are parked first, because one in flight can wait for other requests of the kernel. Returns true when frozen. */
static MAY_YIELD bool
quiesce(struct dfuse *d, uint64_t limit_ns)
{
	d->restart->hold = RESTART_HOLD_CHANGES;
	if (!condition_await(d, has_no_change_in_flight, limit_ns) || !condition_await(d, is_stored, limit_ns))
		return false;
	d->restart->hold = RESTART_HOLD_ALL;
	return condition_await(d, is_idle, limit_ns) && conts_store(d) && condition_await(d, try_freeze, limit_ns);
}

bool
restart_is_handing_over(const struct dfuse *d)
{
	return d->restart != NULL && d->restart->hold != RESTART_HOLD_NONE;
}

static void
frozen_exit(struct dfuse *d, uint64_t unique)
{
	struct restart_header *header = d->restart->state.header;

	header->upgrade_unique = unique;
	if (header->supervisor_version > 1)
		requests_save(d);
	if (header->supervisor_pid != 0)
		_exit(0);
	dfuse_guard_stop(&d->guard);
	restart_supervisor_exec(d->restart->argv, &(struct restart_inherited){d->restart->inherited.state_fd, -1,
									      fuse_session_fd(d->session), d->restart->program});
	_exit(1);
}

/** Returns only if there was no quiet moment. */
static MAY_YIELD void
daemon_hand_over(struct dfuse *d, const struct dfuse_running_req *run)
{
	D_NOTE("handing over for an upgrade\n");
	for (uint64_t limit_ns = TRY_MIN_NS; limit_ns <= TRY_MAX_NS && !run->answered; limit_ns *= 2) {
		if (quiesce(d, limit_ns))
			frozen_exit(d, run->unique);
		d->restart->hold = RESTART_HOLD_NONE;
		if (!dfuse_pause(5 * PARK_NS))
			break;
	}
	atomic_compare_exchange_strong(&d->restart->state.header->phase, &(uint32_t){RESTART_HANDING_OVER}, RESTART_SERVING);
}

MAY_YIELD void
restart_upgrade_serve(fuse_req_t req)
{
	struct dfuse                   *d = dfuse_of(req);
	struct restart_header          *header = d->restart == NULL ? NULL : d->restart->state.header;
	const struct dfuse_running_req *run = dfuse_request_self();
	uid_t                           uid = fuse_req_ctx(req)->uid;

	if (uid != 0 && uid != geteuid()) {
		fuse_reply_err(req, EPERM);
	} else if (header == NULL || restart_has_rings(d)) {
		fuse_reply_err(req, header == NULL ? EOPNOTSUPP : EPROTOTYPE);
	} else if (header->supervisor_pid != 0 && getppid() != header->supervisor_pid) {
		fuse_reply_err(req, ESRCH);
	} else if ((run->unique & RESTART_RESENT) || run->unique == header->upgrade_unique) {
		struct restart_upgrade_result result = {(uint32_t)getpid(), header->is_fallback};

		fuse_reply_ioctl(req, 0, &result, sizeof(result));
	} else if (d->phase != DFUSE_SERVING ||
		   !atomic_compare_exchange_strong(&header->phase, &(uint32_t){RESTART_SERVING}, RESTART_HANDING_OVER)) {
		fuse_reply_err(req, EBUSY);
	} else {
		daemon_hand_over(d, run);
		fuse_reply_err(req, ETIMEDOUT);
	}
}

/* ---- the command ---- */

static const char *
refusal_text(int error)
{
	switch (error) {
	case ENOTTY:
		return "it is not a dfuse mount, or its dfuse is too old; unmount it and mount it again";
	case ESRCH:
		return "it has no supervisor, because that was killed or the dfuse is too old; unmount it and mount it again";
	case EOPNOTSUPP:
		return "it shares its handles, or a resource limit keeps it from saving its state; unmount it and mount it again";
	case EPROTOTYPE:
		return "it uses io_uring; unmount it, and mount it again with --supervise or --disable-io-uring";
	case ETIMEDOUT:
		return "its calls do not finish, so the old daemon keeps serving it; check `dmg status`, and try again";
	case EPERM:
		return "only root and the user who mounted it can do that";
	case EBUSY:
		return "its daemon is about to exit";
	}
	return strerror(error);
}

int
restart_upgrade_ask(const char *mount_path)
{
	struct restart_upgrade_result result = {0};
	int                           fd = open(mount_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int                           rc = fd < 0 || ioctl(fd, DFUSE_IOCTL_UPGRADE, &result) != 0 ? errno : 0;

	if (fd >= 0)
		close(fd);
	if (rc != 0)
		fprintf(stderr, "dfuse: cannot upgrade %s: %s\n", mount_path, refusal_text(rc));
	else if (result.is_fallback)
		fprintf(stderr,
			"dfuse: the installed dfuse did not take over %s, which keeps working with the dfuse that mounted it; "
			"its log says why\n"
			"dfuse: if release 3 has mounted it without -o read_leases, unmount it and mount it again\n",
			mount_path);
	else
		printf("%s is now served by process %u\n", mount_path, result.pid);
	return rc != 0 || result.is_fallback;
}
