/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Programs that wait for an engine which is away can be killed.
 *
 * The kernel tells once that a program with a request under way has got a signal, and goes on
 * waiting for the answer. A signal that the program handles (a timer, a child that ended) is no
 * reason to fail: reads and writes of files are not interrupted on other file systems either, and
 * many programs do not expect it. So the program is watched: once it is to end, its request is
 * answered with EINTR. What it asked for goes on, or is given up when its time is over; the second
 * answer finds nobody. Only a wait for a file lock ends with any signal (dfuse_locks.c).
 *
 * EINTR tells a program that nothing has happened, so the program repeats the call. dfuse cannot watch a program in another PID
 * namespace. Such a program therefore gets EINTR only for a request without an effect.
 *
 * With the answer, the kernel lets the next writer of the file in. The write of the killed program is then *abandoned*, but still
 * in flight. Later requests for that file wait for it, so that it cannot overwrite them. So does the release of a lock.
 * But nothing waits while the abandoned request waits for the kernel's pages, because a later write may hold those pages.
 *
 * An abandoned unlink or rename names only directories, so it holds up no request for its file. But after EINTR the kernel looks
 * those names up again. That lookup waits, so that no program opens and writes a file which is about to lose its name.
 *
 * The kernel divides a large asynchronous write, and sends all pieces at once. So an append with O_DIRECT waits in the same way
 * for the earlier ones to its file. That also gives each of them the file's one receipt in turn (restart_intents.c).
 */
#include "dfuse/kernel/dfuse_interrupt.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
#include "dfuse/dfuse.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"

#define LOOK_EACH_NS    (100 * NSEC_PER_MSEC)
#define SUSPECT_EACH_NS NSEC_PER_SEC
#define AWAIT_EACH_NS   (20 * NSEC_PER_MSEC)
#define UNKNOWN_WAIT_NS (10 * NSEC_PER_SEC) /* of a program that cannot be seen */
#define SETTLE_TRY_NR   100

/* ---- requests under way ---- */

static struct dfuse_running_stripe *
stripe_of(struct dfuse_running *r, uint64_t unique)
{
	return &r->stripes[(unique >> 1) % DFUSE_RUNNING_STRIPES]; /* the kernel counts by two */
}

void
dfuse_running_init(struct dfuse_running *r)
{
	for (unsigned i = 0; i < DFUSE_RUNNING_STRIPES; i++) {
		pthread_mutex_init(&r->stripes[i].lock, NULL);
		d_list_init(&r->stripes[i].reqs);
	}
	ult_mutex_init(&r->turn_lock);
	ult_cond_init(&r->turn_passed);
}

void
dfuse_running_add(struct dfuse_running *r, struct dfuse_running_req *req)
{
	struct dfuse_running_stripe *s = stripe_of(r, req->unique);

	pthread_mutex_lock(&s->lock);
	d_list_add_tail(&req->link, &s->reqs);
	pthread_mutex_unlock(&s->lock);
}

void
dfuse_running_del(struct dfuse_running *r, struct dfuse_running_req *req)
{
	struct dfuse_running_stripe *s = stripe_of(r, req->unique);

	pthread_mutex_lock(&s->lock);
	d_list_del(&req->link);
	if (req->is_abandoned)
		r->abandoned_nr--;
	pthread_mutex_unlock(&s->lock);
}

struct dfuse_running_req *
dfuse_running_get(struct dfuse_running *r, uint64_t unique)
{
	struct dfuse_running_stripe *s = stripe_of(r, unique);
	struct dfuse_running_req    *req, *found = NULL;

	pthread_mutex_lock(&s->lock);
	d_list_for_each(req, &s->reqs, link)
		if (req->unique == unique)
			found = req;
	pthread_mutex_unlock(&s->lock);
	return found;
}

void
dfuse_running_waits_for_pages(struct dfuse_running *r, bool waits)
{
	const struct ult         *self = ult_self();
	struct dfuse_running_req *req;

	for (struct dfuse_running_stripe *s = r->stripes; s < r->stripes + DFUSE_RUNNING_STRIPES; s++) {
		pthread_mutex_lock(&s->lock);
		d_list_for_each(req, &s->reqs, link)
			if (req->task == self)
				req->page_wait_nr += waits ? 1 : -1;
		pthread_mutex_unlock(&s->lock);
	}
}

uint64_t
dfuse_running_last_write_back(struct dfuse_running *r, uint64_t node, uint64_t limit)
{
	const struct dfuse_running_req *req;
	uint64_t                        last = 0;

	for (struct dfuse_running_stripe *s = r->stripes; s < r->stripes + DFUSE_RUNNING_STRIPES; s++) {
		pthread_mutex_lock(&s->lock);
		d_list_for_each(req, &s->reqs, link)
			if (req->is_write_back && req->nodes[0] == node && (req->unique & ~RESTART_RESENT) <= limit)
				last = MAX_OF(last, req->unique & ~RESTART_RESENT);
		pthread_mutex_unlock(&s->lock);
	}
	return last;
}

bool
dfuse_running_find(struct dfuse_running *r, uint64_t unique, pid_t *ret_pid)
{
	struct dfuse_running_stripe *s = stripe_of(r, unique);
	struct dfuse_running_req    *req;
	bool                         found = false;

	pthread_mutex_lock(&s->lock);
	d_list_for_each(req, &s->reqs, link) {
		if (req->unique == unique) {
			*ret_pid = req->pid;
			found = true;
			break;
		}
	}
	pthread_mutex_unlock(&s->lock);
	return found;
}

/** What is known of a program that has got a signal. */
enum caller_state {
	CALLER_LIVES,
	CALLER_UNSEEN, /* it has waited for long, and may be dying */
	CALLER_DIES,
};

/** Returns true if the request is to be answered now. */
static bool
mark(struct dfuse_running *r, uint64_t unique, enum caller_state caller)
{
	struct dfuse_running_stripe *s = stripe_of(r, unique);
	struct dfuse_running_req    *req;
	bool                         answers = false;

	pthread_mutex_lock(&s->lock);
	d_list_for_each(req, &s->reqs, link) {
		if (req->unique != unique)
			continue;
		answers = caller == CALLER_DIES || (caller == CALLER_UNSEEN && !req->has_effect);
		if (answers && req->has_effect && !req->is_abandoned) {
			req->is_abandoned = true;
			r->abandoned_nr++;
		}
		req->signalled = true;
		req->answered |= answers;
	}
	pthread_mutex_unlock(&s->lock);
	return answers;
}

/** FSYNC and FLUSH count as effects, because write(2) with O_SYNC and close(2) return their errors. */
bool
dfuse_request_has_effect(const struct fuse_buf *buf)
{
	const struct fuse_open_in *open = dfuse_request_body(buf, sizeof(*open));

	switch (((const struct fuse_in_header *)buf->mem)->opcode) {
	case FUSE_OPEN:
		return open == NULL || (open->flags & O_TRUNC);
	case FUSE_LOOKUP:
	case FUSE_FORGET:
	case FUSE_BATCH_FORGET:
	case FUSE_GETATTR:
	case FUSE_READLINK:
	case FUSE_READ:
	case FUSE_LSEEK:
	case FUSE_STATFS:
	case FUSE_GETXATTR:
	case FUSE_LISTXATTR:
	case FUSE_ACCESS:
	case FUSE_OPENDIR:
	case FUSE_READDIR:
	case FUSE_READDIRPLUS:
	case FUSE_GETLK:
		return false;
	}
	return true;
}

static bool
shares_node(const struct dfuse_running_req *a, const struct dfuse_running_req *b)
{
	for (unsigned i = 0; i < ARRAY_NR(a->nodes); i++)
		if (a->nodes[i] != 0 && (a->nodes[i] == b->nodes[0] || a->nodes[i] == b->nodes[1]))
			return true;
	return false;
}

static bool
takes_name_away(uint32_t opcode)
{
	return opcode == FUSE_UNLINK || opcode == FUSE_RMDIR || opcode == FUSE_RENAME || opcode == FUSE_RENAME2;
}

static bool
must_follow(const struct dfuse_running_req *req, const struct dfuse_running_req *abandoned)
{
	bool resolves_names = req->opcode == FUSE_LOOKUP || req->opcode == FUSE_READDIRPLUS;

	return shares_node(abandoned, req) && (req->has_effect || (resolves_names && takes_name_away(abandoned->opcode)));
}

static bool
holds_up(const struct dfuse_running_req *earlier, const struct dfuse_running_req *req)
{
	return (earlier->is_abandoned && earlier->page_wait_nr == 0 && must_follow(req, earlier)) ||
	       (earlier->is_direct_append && req->is_direct_append && shares_node(earlier, req));
}

bool
dfuse_running_is_held_up(struct dfuse_running *r, const struct dfuse_running_req *req)
{
	const struct dfuse_running_req *other;
	bool                            found = false;

	if (LIKELY(r->abandoned_nr == 0 && !req->is_direct_append))
		return false;
	for (struct dfuse_running_stripe *s = r->stripes; s < r->stripes + DFUSE_RUNNING_STRIPES && !found; s++) {
		pthread_mutex_lock(&s->lock);
		d_list_for_each(other, &s->reqs, link)
			found |= (other->unique & ~RESTART_RESENT) < (req->unique & ~RESTART_RESENT) && holds_up(other, req);
		pthread_mutex_unlock(&s->lock);
	}
	return found;
}

/** The killed program itself closes its files, and has to end. So the handlers of these requests decide whether to wait. */
static bool
is_close(uint32_t opcode)
{
	return opcode == FUSE_FLUSH || opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR;
}

/** Only the end of an append wakes the waiters. They poll for the rare events. */
MAY_YIELD bool
dfuse_turn_await(struct dfuse *d, const struct dfuse_running_req *req)
{
	struct dfuse_running *r = &d->running;

	if (is_close(req->opcode) || !dfuse_running_is_held_up(r, req))
		return true;
	dfuse_request_waits(true);
	ult_mutex_lock(&r->turn_lock);
	while (!req->answered && !dfuse_has_ended() && dfuse_running_is_held_up(r, req))
		(void)!ult_cond_timedwait(&r->turn_passed, &r->turn_lock, AWAIT_EACH_NS);
	ult_mutex_unlock(&r->turn_lock);
	dfuse_request_waits(false);
	if (!req->answered && !dfuse_has_ended())
		return true;
	dfuse_io_reply(d, req->unique, EIO); /* if its program was killed too, the kernel may have forgotten the node */
	return false;
}

MAY_YIELD void
dfuse_turn_pass(struct dfuse_running *r)
{
	ult_mutex_lock(&r->turn_lock);
	ult_cond_broadcast(&r->turn_passed);
	ult_mutex_unlock(&r->turn_lock);
}

MAY_YIELD void
dfuse_abandoned_await_close(struct dfuse *d, const struct dfuse_running_req *req)
{
	if (!dfuse_running_is_held_up(&d->running, req))
		return;
	dfuse_request_waits(true);
	while (dfuse_pause(AWAIT_EACH_NS) && dfuse_running_is_held_up(&d->running, req))
		;
	dfuse_request_waits(false);
}

/* ---- who is killed ---- */

static bool
signals_of(const char *status, const char *key, unsigned long long *ret_set)
{
	const char *line = strstr(status, key);

	return line != NULL && sscanf(line + strlen(key), "%llx", ret_set) == 1;
}

int
dfuse_is_dying(const char *status)
{
	unsigned long long pending;

	/* a signal that ends a program becomes SIGKILL for each of its threads */
	return signals_of(status, "\nSigPnd:", &pending) ? (int)(pending >> (SIGKILL - 1)) & 1 : -1;
}

int
dfuse_is_signalled(const char *status)
{
	unsigned long long own, shared, blocked;

	if (!signals_of(status, "\nSigPnd:", &own) || !signals_of(status, "\nShdPnd:", &shared) ||
	    !signals_of(status, "\nSigBlk:", &blocked))
		return -1;
	if (strstr(status, "\nThreads:\t1\n") == NULL) /* another thread may be about to take it */
		shared = 0;
	return ((own | shared) & ~blocked) != 0;
}

struct look {
	pid_t pid;
	int (*judge)(const char *status);
};

static int
look_run(void *arg)
{
	const struct look *look = arg;
	char               path[64], status[4096];
	FILE              *file;
	size_t             got;

	snprintf(path, sizeof(path), "/proc/%d/status", look->pid);
	file = fopen(path, "re");
	if (file == NULL)
		return -1;
	got = fread(status, 1, sizeof(status) - 1, file);
	status[got] = '\0';
	fclose(file);
	return look->judge(status);
}

static MAY_YIELD int
look_at(pid_t pid, int (*judge)(const char *status))
{
	return pid == 0 ? -1 : ult_offload(look_run, &(struct look){pid, judge});
}

static int
state_of(const char *status)
{
	static const char key[] = "\nState:\t";
	const char       *line = strstr(status, key);

	return line == NULL ? -1 : line[strlen(key)];
}

/** A thread that has just sent its request may need a CPU before it can go to sleep. */
MAY_YIELD bool
dfuse_thread_sleeps(pid_t pid)
{
	int state = look_at(pid, state_of);

	for (unsigned nr = 0; state == 'R' && nr < SETTLE_TRY_NR && dfuse_pause(NSEC_PER_MSEC); nr++)
		state = look_at(pid, state_of);
	return state == 'S';
}

struct mapping_search {
	pid_t pid;
	ino_t ino;
};

/** Returns 1 if it has read all mappings, and none is a shared one of the file. */
static int
mapping_search_run(void *arg)
{
	const struct mapping_search *search = arg;
	char                         path[64], mode[5];
	uintmax_t                    ino;
	int                          nr, is_absent = 0;
	FILE                        *file;

	snprintf(path, sizeof(path), "/proc/%d/maps", search->pid);
	file = fopen(path, "re");
	if (file == NULL)
		return 0;
	while ((nr = fscanf(file, "%*s %4s %*s %*s %ju%*[^\n]", mode, &ino)) == 2 && !(mode[3] == 's' && ino == search->ino))
		is_absent = 1;
	is_absent &= nr == EOF && !ferror(file);
	fclose(file);
	return is_absent;
}

MAY_YIELD bool
dfuse_thread_may_map(pid_t pid, ino_t ino)
{
	return pid == 0 || ult_offload(mapping_search_run, &(struct mapping_search){pid, ino}) != 1;
}

/** When dfuse gives up, the programs live on, and their requests may still take effect. */
int
dfuse_interrupt_error(const struct dfuse *d)
{
	return d->phase == DFUSE_ABANDONING ? EIO : EINTR;
}

/** One that came through a ring is not known to the device: its worker sees the mark, and answers. */
static void
answer(struct dfuse *d, uint64_t unique)
{
	const struct fuse_out_header out = {.len = sizeof(out), .error = -dfuse_interrupt_error(d), .unique = unique};

	if (write(fuse_session_fd(d->session), &out, sizeof(out)) != sizeof(out) && errno != ENOENT)
		D_WARN("cannot interrupt the request of a killed program: %s\n", strerror(errno));
}

void
dfuse_interrupt_all(struct dfuse *d)
{
	struct dfuse_running_req *req;

	for (struct dfuse_running_stripe *s = d->running.stripes; s < d->running.stripes + DFUSE_RUNNING_STRIPES; s++) {
		pthread_mutex_lock(&s->lock);
		d_list_for_each(req, &s->reqs, link)
			if (!atomic_exchange(&req->answered, true))
				answer(d, req->unique);
		pthread_mutex_unlock(&s->lock);
	}
}

MAY_YIELD void
dfuse_interrupt_watch(struct dfuse *d, uint64_t unique)
{
	uint64_t begin_ns = plat_now_ns();
	unsigned missed = 0;
	pid_t    pid = 0;
	int      dying;

	/* another worker may have read the request and not begun with it */
	while (missed < 2) {
		if (!dfuse_running_find(&d->running, unique, &pid)) {
			missed++;
		} else {
			(void)mark(&d->running, unique, CALLER_LIVES);
			dying = look_at(pid, dfuse_is_dying);
			if ((dying > 0 || (dying < 0 && plat_now_ns() - begin_ns > UNKNOWN_WAIT_NS)) &&
			    mark(&d->running, unique, dying > 0 ? CALLER_DIES : CALLER_UNSEEN)) {
				answer(d, unique);
				return;
			}
		}
		if (!dfuse_pause(LOOK_EACH_NS))
			return;
	}
}

/* ---- signals that the kernel does not tell of ---- */

struct suspect {
	struct dfuse *d;
	uint64_t      unique;
};

static MAY_YIELD void
suspect_run(void *arg)
{
	struct suspect s = *(struct suspect *)arg;
	pid_t          pid;
	int            signalled = 0;

	free(arg);
	while (signalled == 0 && dfuse_running_find(&s.d->running, s.unique, &pid)) {
		signalled = look_at(pid, dfuse_is_signalled);
		if (signalled == 0 && !dfuse_pause(SUSPECT_EACH_NS))
			return;
	}
	if (signalled > 0)
		dfuse_interrupt_watch(s.d, s.unique);
}

int
dfuse_interrupt_suspect(struct dfuse *d, uint64_t unique)
{
	struct suspect *s = malloc(sizeof(*s));
	int             rc;

	if (s == NULL)
		return ENOMEM;
	*s = (struct suspect){d, unique};
	rc = dfuse_aside(suspect_run, s);
	if (rc != 0)
		free(s);
	return rc;
}
