/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Serving: how requests of the kernel meet the threads that answer them.
 *
 * A worker is an xstream. Its scheduler polls the FUSE device and the network side by side; each
 * request becomes a ULT, which calls libdfs as if it could block and is suspended while an engine
 * works. So one thread serves as many requests as there are under way, without switches between
 * threads: on the way from the kernel to the engine and back no other thread of this process is woken.
 *
 * Invariants, checked by worker_check_invariants():
 *   1. A request, its buffer and its ULT stay on the worker that read the request.
 *   2. A worker stops reading the device while REQ_NR_MAX of its requests are in flight. If none of them ends for a while, it reads
 *      some more, because the kernel reports killed programs through the same device. Only the kernel limits the requests that come
 *      through a ring (dfuse_ring.c).
 *   3. The session ends exactly once, either when a worker finds the mount gone or when a signal arrives.
 *   4. Until the session has begun only the first worker reads. It starts once all workers have made their rings, because a kernel
 *      that was promised rings waits for each of them.
 *
 * test_programs_can_be_killed_while_an_engine_is_away in tests/system/test_shared.py covers requests that do not end.
 */
#include "dc/dc_call.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include "dc/dc.h"
#include "dc/dc_outage.h"
#include "dfuse/kernel/dfuse_early.h"
#include "dfuse/kernel/dfuse_ring.h"
#include "dfuse/dfuse_squash.h"
#include "dfuse/restart/restart.h"
#include "platform/platform.h"
#include "ult/ult.h"

#define WORKER_NR_MAX   32
#define REQ_NR_MAX      128
#define REQ_NR_STUCK    4096 /* and not more than these */
#define STUCK_NS        NSEC_PER_SEC
#define READ_BATCH_NR   16
#define FREE_NR_MAX     32 /* buffers kept for later, of each kind */
#define STACK_BYTES     (128 * 1024)
#define SPIN_NS         400000 /* as other clients: an engine's read or flush often takes less than that */
#define LISTING_NS      50000
#define PAUSE_NS_MAX    (5 * NSEC_PER_MSEC)
#define QUEUE_TURNS_MAX 256
#define GRACE_NS        (10ULL * 1000000000)

struct loop;

struct request {
	struct request          *next; /* while free */
	struct worker           *worker;
	struct fuse_buf          buf;         /* the message, in one of the next two or in its entry */
	struct fuse_buf          from_device; /* libfuse allocates its memory */
	void                    *from_ring;
	struct dfuse_ring_entry *entry; /* NULL: it came through the device */
	struct dfuse_running_req run;
};

struct io_buf {
	struct io_buf *next;
};

struct worker {
	struct loop        *loop;
	struct ult_xs      *xs;
	struct ult_poller   poller;
	struct dfuse_ring  *ring;       /* NULL: none */
	int                 ring_error; /* why */
	struct ult_eventual ready;      /* it has its ring, or never will */
	struct request     *parked; /* was read when there was no memory for its stack */
	struct request     *begun;  /* last */
	struct request     *free_reqs;
	struct io_buf      *free_bufs;
	unsigned            free_req_nr, free_buf_nr, running_nr, watch_nr;
	_Atomic uint64_t    taken_nr;  /* requests so far, with the one that it may be reading */
	_Atomic uint64_t    listed_nr; /* of these: that have reached dfuse.running, or are interrupts */
	unsigned            room_nr; /* for requests: REQ_NR_MAX, or more */
	struct ult_timer    stuck;   /* armed while there is no room */
	struct ult_eventual end;  /* of reading */
	struct ult_eventual idle; /* set when the last request ends, once reading has ended */
	bool                ended;
	bool                reading; /* the device is polled */
	int                 rc;
};

struct loop {
	struct dfuse     *d;
	struct client    *client;
	struct ult_poller signals;
	int               fd; /* of the session */
	int               signal_fd;
	unsigned          worker_nr;
	_Atomic bool      ended; /* invariant 3 */
	_Atomic bool        has_begun;
	_Atomic bool        has_new_request; /* follows_repeats() */
	struct ult_eventual begun; /* the session, or its end */
	struct worker     workers[WORKER_NR_MAX];
};

static void
loop_begin(struct loop *loop)
{
	if (!atomic_exchange(&loop->has_begun, true))
		ult_eventual_set(&loop->begun, 0);
}

static void
loop_end(struct loop *loop)
{
	if (atomic_exchange(&loop->ended, true))
		return;
	restart_end(loop->d);
	fuse_session_exit(loop->d->session);
	loop_begin(loop);
	for (unsigned i = 0; i < loop->worker_nr; i++)
		ult_eventual_set(&loop->workers[i].end, 0);
}

/** Does the request take set-user-ID bits away beside what libfuse knows of it? */
static bool
kills_priv(const struct fuse_buf *buf)
{
	const struct fuse_in_header *hdr  = buf->mem;
	const void                  *body = hdr + 1;
	size_t                       room = buf->size - sizeof(*hdr);

	if (buf->size < sizeof(*hdr))
		return false;
	switch (hdr->opcode) {
	case FUSE_WRITE:
		return room >= sizeof(struct fuse_write_in) &&
		       (((const struct fuse_write_in *)body)->write_flags & FUSE_WRITE_KILL_SUIDGID);
	case FUSE_OPEN:
		return room >= sizeof(struct fuse_open_in) &&
		       (((const struct fuse_open_in *)body)->open_flags & FUSE_OPEN_KILL_SUIDGID);
	case FUSE_SETATTR:
		return room >= sizeof(struct fuse_setattr_in) &&
		       (((const struct fuse_setattr_in *)body)->valid &
			(FATTR_KILL_SUIDGID | FATTR_UID | FATTR_GID)) != 0;
	}
	return false;
}

/** Does the request change a file or directory for a program? Write-back does not count: its program has gone on. */
static bool
is_change(const struct fuse_buf *buf)
{
	const struct fuse_in_header *hdr = buf->mem;
	const struct fuse_write_in  *write_in = (const void *)(hdr + 1);

	switch (hdr->opcode) {
	case FUSE_WRITE:
		return buf->size >= sizeof(*hdr) + sizeof(*write_in) && !(write_in->write_flags & FUSE_WRITE_CACHE);
	case FUSE_CREATE:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_SYMLINK:
	case FUSE_LINK:
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_RENAME:
	case FUSE_RENAME2:
	case FUSE_SETATTR:
	case FUSE_SETXATTR:
	case FUSE_REMOVEXATTR:
	case FUSE_FALLOCATE:
	case FUSE_COPY_FILE_RANGE:
		return true;
	}
	return false;
}

static bool
truncates_at_open(const struct fuse_buf *buf)
{
	const struct fuse_open_in *in = dfuse_request_body(buf, sizeof(*in));

	return ((const struct fuse_in_header *)buf->mem)->opcode == FUSE_OPEN && in != NULL && (in->flags & O_TRUNC);
}

static bool
is_direct_append(const struct fuse_buf *buf)
{
	const struct fuse_write_in *in = dfuse_request_body(buf, sizeof(*in));

	return ((const struct fuse_in_header *)buf->mem)->opcode == FUSE_WRITE && in != NULL &&
	       !(in->write_flags & FUSE_WRITE_CACHE) && (in->flags & O_APPEND) && (in->flags & O_DIRECT);
}

/* ---- requests ---- */

static struct request *
request_get(struct worker *w)
{
	struct request *r = w->free_reqs;

	if (r == NULL) {
		r = calloc(1, sizeof(*r));
		if (r != NULL)
			r->worker = w;
		return r;
	}
	w->free_reqs = r->next;
	w->free_req_nr--;
	return r;
}

static void
request_free(struct request *r)
{
	free(r->from_device.mem);
	free(r->from_ring);
	free(r);
}

static void
request_put(struct request *r)
{
	struct worker *w = r->worker;

	if (w->free_req_nr >= FREE_NR_MAX) {
		request_free(r);
		return;
	}
	r->next      = w->free_reqs;
	w->free_reqs = r;
	w->free_req_nr++;
}

void *
dfuse_io_buf_get(void)
{
	struct worker *w   = ult_xs_get_data(ult_xs_self());
	struct io_buf *buf = w->free_bufs;
	void          *mem;

	if (buf == NULL)
		return posix_memalign(&mem, 4096, DFUSE_IO_BYTES) == 0 ? mem : NULL;
	w->free_bufs = buf->next;
	w->free_buf_nr--;
	return buf;
}

void
dfuse_io_buf_put(void *mem)
{
	struct worker *w   = ult_xs_get_data(ult_xs_self());
	struct io_buf *buf = mem;

	if (mem == NULL)
		return;
	if (w->free_buf_nr >= FREE_NR_MAX) {
		free(mem);
		return;
	}
	buf->next    = w->free_bufs;
	w->free_bufs = buf;
	w->free_buf_nr++;
}

void *
dfuse_answer_buf(void)
{
	struct worker *w = ult_xs_get_data(ult_xs_self());

	return w->begun->entry == NULL ? NULL : dfuse_ring_lend(w->begun->entry, &w->begun->run);
}

struct dfuse_ring *
dfuse_ring_self(void)
{
	struct worker *w = ult_xs_get_data(ult_xs_self());

	return w->ring;
}

static void
reading_set(struct worker *w, bool reading)
{
	if (reading == w->reading)
		return;
	if (reading)
		ult_poller_add(&w->poller);
	else
		ult_poller_del(&w->poller);
	w->reading = reading;
}

/** Nothing ended for a while: read on. */
static void
worker_stuck(void *arg)
{
	struct worker *w = arg;

	if (w->ended || w->reading)
		return;
	w->room_nr = MIN_OF(w->room_nr + READ_BATCH_NR, (unsigned)REQ_NR_STUCK);
	reading_set(w, w->running_nr < w->room_nr);
}

static void
idle_check(struct worker *w)
{
	if (w->ended && w->running_nr == 0 && w->watch_nr == 0)
		ult_eventual_set(&w->idle, 0);
}

struct aside {
	struct worker *worker;
	void (*fn)(void *arg);
	void *arg;
};

static MAY_YIELD void
aside_run(void *arg)
{
	struct aside a = *(struct aside *)arg;

	free(arg);
	a.fn(a.arg);
	a.worker->watch_nr--;
	idle_check(a.worker);
}

int
dfuse_aside(void (*fn)(void *arg), void *arg)
{
	struct worker *w = ult_xs_get_data(ult_xs_self());
	struct aside  *a = malloc(sizeof(*a));

	if (a == NULL)
		return ENOMEM;
	*a = (struct aside){w, fn, arg};
	if (ult_create(NULL, ULT_POOL_GENERIC, aside_run, a, 0, NULL) != 0) {
		free(a);
		return ENOMEM;
	}
	w->watch_nr++;
	return 0;
}

MAY_YIELD bool
dfuse_pause(uint64_t ns)
{
	struct worker *w = ult_xs_get_data(ult_xs_self());
	int            ignored;

	return ult_eventual_timedwait(&w->end, ns, &ignored) != 0;
}

bool
dfuse_has_ended(void)
{
	struct worker *w = ult_xs_get_data(ult_xs_self());

	return w->ended;
}

const struct dfuse_running_req *
dfuse_request_self(void)
{
	struct worker *w = ult_xs_get_data(ult_xs_self());

	return &w->begun->run;
}

void
dfuse_request_waits(bool waits)
{
	struct worker *w = ult_xs_get_data(ult_xs_self());

	w->running_nr += waits ? -1 : 1;
	w->watch_nr += waits ? 1 : -1;
	if (!w->ended && w->running_nr <= REQ_NR_MAX / 2)
		reading_set(w, true);
}

/** A program with a request under way got a signal. */
static MAY_YIELD void
interrupt_run(void *arg)
{
	struct request                 *r = arg;
	struct worker                  *w = r->worker;
	const struct fuse_interrupt_in *in = (const void *)((const struct fuse_in_header *)r->buf.mem + 1);
	uint64_t                        unique = in->unique;

	w->listed_nr++;
	request_put(r);
	restart_busy_add(w->loop->d, -1);
	dfuse_interrupt_watch(w->loop->d, unique);
	w->watch_nr--;
	idle_check(w);
}

/** Runs on the thread of @w. */
static void
worker_check_invariants(const struct worker *w)
{
	unsigned free_nr = 0;

	D_ASSERT(w == ult_xs_get_data(ult_xs_self())); /* invariant 1 */
	for (const struct request *r = w->free_reqs; r != NULL; r = r->next, free_nr++)
		D_ASSERT(r->worker == w && free_nr < FREE_NR_MAX);
	D_ASSERT(free_nr == w->free_req_nr && w->free_buf_nr <= FREE_NR_MAX);
	D_ASSERT(w->room_nr >= REQ_NR_MAX && w->room_nr <= REQ_NR_STUCK);     /* invariant 2 */
	D_ASSERT(!w->ended || (w->loop->ended && !w->reading));               /* invariant 3 */
	D_ASSERT(!w->reading || w == w->loop->workers || w->loop->has_begun); /* invariant 4 */
}

static MAY_YIELD void
request_dispatch(struct dfuse *d, struct request *r, bool changes)
{
	const struct fuse_in_header *hdr = r->buf.mem;
	struct readlease_request     leased = {0};
	struct dfuse_behind_request  flushed;

	if ((changes || truncates_at_open(&r->buf)) && !dfuse_leases_admit(d, &r->run, hdr->uid)) {
		dfuse_io_reply(d, hdr->unique, EIO);
		return;
	}
	if (dfuse_behind_request_begin(d, &r->buf, &flushed) != 0) {
		dfuse_io_reply(d, hdr->unique, EIO);
		dfuse_behind_request_end(d, &flushed);
		return;
	}
	if (d->args.read_leases)
		readlease_request_begin(d, &r->buf, changes, &leased);
	if (d->kills_priv && kills_priv(&r->buf))
		dfuse_priv_kill(d, dfuse_inode_of(d, hdr->nodeid), &(struct fuse_ctx){hdr->uid, hdr->gid, (pid_t)hdr->pid});
	r->worker->begun = r;
	fuse_session_process_buf(d->session, &r->buf);
	if (UNLIKELY(r->run.answered))
		readlease_request_abandoned(&leased);
	readlease_request_end(d, &leased);
	dfuse_behind_request_end(d, &flushed);
}

/** The kernel puts the requests that it repeats at the head of its queue. What it forgets has a queue of its own. */
static bool
follows_repeats(const struct fuse_in_header *hdr)
{
	return !(hdr->unique & RESTART_RESENT) && hdr->opcode != FUSE_FORGET && hdr->opcode != FUSE_BATCH_FORGET;
}

static bool
has_unread_requests(const struct loop *loop)
{
	return poll(&(struct pollfd){.fd = loop->fd, .events = POLLIN}, 1, 0) != 0;
}

/** Waits until dfuse.running has the requests that the workers have read. */
static MAY_YIELD void
listing_await(const struct loop *loop)
{
	for (const struct worker *w = loop->workers; w < loop->workers + loop->worker_nr; w++) {
		uint64_t taken_nr = w->taken_nr;

		while (w->listed_nr < taken_nr && w->listed_nr < w->taken_nr && dfuse_pause(LISTING_NS))
			;
	}
}

/** Waits until dfuse.running has the requests before @run. Another worker may be reading one, and repeats come in any order. */
static MAY_YIELD void
earlier_requests_await(struct loop *loop, const struct dfuse_running_req *run)
{
	dfuse_request_waits(true);
	while ((run->unique & RESTART_RESENT) && !loop->has_new_request && has_unread_requests(loop) && dfuse_pause(LISTING_NS))
		;
	listing_await(loop);
	dfuse_request_waits(false);
}

/**
 * The queue of a busy mount may never be empty. But it is served in order, so the wait also ends after a long queue's worth.
 * A resuming daemon has no room, and does not read the queue yet. Returns whether there was a write-back to wait for.
 */
static MAY_YIELD bool
queued_write_backs_await(struct worker *w, fuse_ino_t node)
{
	uint64_t end_nr = w->listed_nr + REQ_NR_STUCK, last = UINT64_MAX, pause_ns = LISTING_NS;
	bool     has_found = false;

	while (w->room_nr > 0 && w->listed_nr < end_nr && has_unread_requests(w->loop) && dfuse_pause(LISTING_NS))
		worker_stuck(w); /* all of its requests may be waiting here */
	listing_await(w->loop);
	while ((last = dfuse_running_last_write_back(&w->loop->d->running, node, last)) != 0 && dfuse_pause(pause_ns)) {
		pause_ns = MIN_OF(2 * pause_ns, PAUSE_NS_MAX);
		has_found = true;
	}
	return has_found;
}

/** The kernel queues only some background requests at a time, and each reply lets another one in. A program may never stop. */
MAY_YIELD void
dfuse_write_backs_await(fuse_ino_t node)
{
	for (uint32_t nr = 0; nr < QUEUE_TURNS_MAX && queued_write_backs_await(ult_xs_get_data(ult_xs_self()), node); nr++)
		;
}

static MAY_YIELD void
request_serve(struct dfuse *d, struct request *r, bool changes)
{
	bool is_gated = d->args.leases && dfuse_gate_enter(&d->gate, r->run.opcode);

	if (changes)
		d->changing_nr++;
	if (r->run.is_direct_append)
		earlier_requests_await(r->worker->loop, &r->run);
	if (dfuse_turn_await(d, &r->run) && dfuse_rollback_admit(d, &r->run, &r->buf, changes) &&
	    (d->restart == NULL || restart_request_begin(d, &r->run, &r->buf, changes || truncates_at_open(&r->buf))) &&
	    dfuse_squash_admit(d, &r->run, &r->buf))
		request_dispatch(d, r, changes);
	if (d->restart != NULL)
		restart_request_end(d, &r->run);
	if (changes)
		d->changing_nr--;
	if (is_gated)
		dfuse_gate_leave(&d->gate);
}

static MAY_YIELD void
request_run(void *arg)
{
	struct request              *r = arg;
	struct worker               *w = r->worker;
	struct dfuse                *d = w->loop->d;
	const struct fuse_in_header *hdr = r->buf.mem;
	bool                         is_init = hdr->opcode == FUSE_INIT, changes = is_change(&r->buf);

	r->run = (struct dfuse_running_req){.unique = hdr->unique, .pid = (pid_t)hdr->pid, .task = ult_self()};
	r->run.nodes[0] = hdr->nodeid;
	r->run.nodes[1] = dfuse_request_second_node(&r->buf);
	r->run.opcode = hdr->opcode;
	r->run.has_effect = dfuse_request_has_effect(&r->buf);
	r->run.is_direct_append = is_direct_append(&r->buf);
	r->run.is_write_back = hdr->opcode == FUSE_WRITE && !changes;
	dfuse_running_add(&d->running, &r->run);
	w->listed_nr++;
	if (UNLIKELY(!w->loop->has_new_request) && follows_repeats(hdr))
		w->loop->has_new_request = true;
	if (restart_request_admit(d, &r->run, &r->buf, changes))
		request_serve(d, r, changes);
	dfuse_running_del(&d->running, &r->run);
	if (r->run.is_direct_append)
		dfuse_turn_pass(&d->running);
	restart_busy_add(d, -1);
	if (UNLIKELY(is_init))
		loop_begin(w->loop);
	request_put(r);
	w->running_nr--;
	if (!w->ended && w->running_nr <= REQ_NR_MAX / 2) {
		w->room_nr = REQ_NR_MAX;
		reading_set(w, true);
	}
	D_CHECK_INVARIANTS(worker_check_invariants(w));
	idle_check(w);
}

static bool
is_interrupt(const struct request *r)
{
	const struct fuse_in_header *hdr = r->buf.mem;

	return r->buf.size >= sizeof(*hdr) + sizeof(struct fuse_interrupt_in) && hdr->opcode == FUSE_INTERRUPT;
}

/** The next request, or the one that is parked. Returns its size, 0: the mount is gone, -EAGAIN: none. */
static int
request_next(struct worker *w, struct request **ret_r)
{
	struct request *r = w->parked;
	int             rc;

	if (r != NULL) {
		w->parked = NULL;
		*ret_r    = r;
		return (int)r->buf.size;
	}
	r = request_get(w);
	if (r == NULL)
		return -EAGAIN;
	restart_busy_add(w->loop->d, 1); /* until the request ends */
	w->taken_nr++;
	rc = fuse_session_receive_buf(w->loop->d->session, &r->from_device);
	if (rc <= 0) {
		w->taken_nr--;
		restart_busy_add(w->loop->d, -1);
	}
	r->buf = r->from_device;
	r->entry = NULL;
	if (rc > 0)
		*ret_r = r;
	else
		request_put(r);
	return rc == -EINTR ? -EAGAIN : rc;
}

/** What the kernel has for us; on the scheduler. Returns the number of requests. */
static int
requests_read(void *arg)
{
	struct worker  *w = arg;
	struct request *r;
	int             nr = 0, rc = 1;
	bool            interrupt;

	while (nr < READ_BATCH_NR && w->running_nr < w->room_nr && rc > 0) {
		rc = request_next(w, &r);
		if (rc <= 0)
			break;
		interrupt = is_interrupt(r);
		if (ult_create(NULL, ULT_POOL_IO, interrupt ? interrupt_run : request_run, r, 0, NULL) != 0) {
			w->parked = r; /* tried again; those that run give memory back */
			break;
		}
		w->running_nr += !interrupt;
		w->watch_nr += interrupt;
		nr++;
	}
	if (rc <= 0 && rc != -EAGAIN) { /* unmounted, or broken */
		w->rc = rc;
		reading_set(w, false);
		loop_end(w->loop);
	} else if (w->running_nr >= w->room_nr) {
		reading_set(w, false); /* invariant 2: else a device that is ready keeps waking us */
		ult_timer_arm(&w->stuck, STUCK_NS);
	}
	return nr;
}

/* ---- rings ---- */

static bool
ring_request_take(void *arg, struct dfuse_ring_entry *entry)
{
	struct worker  *w = arg;
	struct request *r = request_get(w);

	if (r == NULL)
		return false;
	if (r->from_ring == NULL)
		r->from_ring = malloc(DFUSE_MESSAGE_BYTES);
	if (r->from_ring == NULL || ult_create(NULL, ULT_POOL_IO, request_run, r, 0, NULL) != 0) {
		request_put(r);
		return false;
	}
	r->entry = entry;
	r->run = (struct dfuse_running_req){0};
	r->buf = (struct fuse_buf){.mem = dfuse_ring_message(entry, r->from_ring, &r->run)};
	r->buf.size = ((const struct fuse_in_header *)r->buf.mem)->len;
	dfuse_io_arrived(w->loop->d, r->buf.mem, r->buf.size);
	restart_busy_add(w->loop->d, 1);
	w->taken_nr++;
	w->running_nr++;
	return true;
}

static void
ring_make(struct worker *w)
{
	struct loop           *loop = w->loop;
	struct dfuse_ring_attr attr = {loop->d, (unsigned)(w - loop->workers), loop->worker_nr, ring_request_take, w};

	w->ring_error = loop->d->args.no_io_uring ? ECANCELED : dfuse_ring_open(&attr, &w->ring);
}

/** Invariant 4. Returns an errno: some worker has none. */
static MAY_YIELD int
rings_wait(struct loop *loop)
{
	int rc = loop->workers[0].ring_error;

	for (struct worker *w = loop->workers + 1; w < loop->workers + loop->worker_nr; w++) {
		if (w->xs != NULL)
			(void)ult_eventual_wait(&w->ready);
		if (rc == 0)
			rc = w->xs == NULL ? EAGAIN : w->ring_error;
	}
	return rc;
}

static void
transport_log(const struct dfuse *d, int error)
{
	if (d->args.no_io_uring)
		D_NOTE("requests come through /dev/fuse, as the options say, or because /sys/fs/fuse/connections is not mounted\n");
	else if (!(d->init_wants & DFUSE_OVER_IO_URING))
		D_NOTE("requests come through /dev/fuse: io_uring needs Linux 6.14 and fuse.enable_uring=Y\n");
	else if (error != 0)
		D_NOTE("requests come through /dev/fuse: io_uring cannot be set up: %s\n", strerror(error));
	else
		D_NOTE("requests come through io_uring\n");
}

/** The session has begun. Returns an errno: the kernel refuses the ring. */
static int
ring_begin(struct worker *w)
{
	struct dfuse *d = w->loop->d;
	int           rc;

	if (w->loop->ended || !d->has_rings || !(d->init_wants & DFUSE_OVER_IO_URING)) {
		dfuse_ring_close(w->ring);
		w->ring = NULL;
		return 0;
	}
	rc = dfuse_ring_start(w->ring);
	w->poller.rare = rc == 0; /* nobody waits for what is left to the device */
	return rc;
}

/* ---- workers ---- */

static void
worker_free_bufs(struct worker *w)
{
	if (w->parked != NULL)
		request_put(w->parked);
	while (w->free_reqs != NULL) {
		struct request *r = w->free_reqs;

		w->free_reqs = r->next;
		request_free(r);
	}
	while (w->free_bufs != NULL) {
		struct io_buf *buf = w->free_bufs;

		w->free_bufs = buf->next;
		free(buf);
	}
}

/** Returns false when the engines have stored nothing for @limit_ns. */
static MAY_YIELD bool
idle_await(struct worker *w, uint64_t limit_ns)
{
	int64_t  least = dfuse_backlog(w->loop->d);
	uint64_t stalled_ns = 0;
	int      ignored;

	while (stalled_ns < limit_ns) {
		int64_t backlog;

		if (ult_eventual_timedwait(&w->idle, STUCK_NS, &ignored) == 0)
			return true;
		backlog = dfuse_backlog(w->loop->d);
		stalled_ns = backlog < least ? 0 : stalled_ns + STUCK_NS;
		least = MIN_OF(least, backlog);
	}
	return false;
}

/** Requests under way wait for engines. Who uses the mount is gone: they need not be waited for long. */
static MAY_YIELD void
worker_drain(struct worker *w)
{
	struct dfuse *d = w->loop->d;

	if (w->running_nr == 0 && w->watch_nr == 0)
		return;
	if (idle_await(w, d->phase == DFUSE_ABANDONING ? GRACE_NS / 10 : GRACE_NS))
		return;
	if (d->handle_signals) { /* the program, not a test */
		dfuse_leases_abandon(d);
		D_ERROR("the engines have not answered for %u s: dfuse exits, and changes that were not synced may be lost\n",
			(unsigned)(GRACE_NS / NSEC_PER_SEC));
		dfuse_session_unmount(d);
		_exit(1);
	}
	(void)ult_eventual_wait(&w->idle);
}

/** Invariant 4. */
static MAY_YIELD void
worker_begin(struct worker *w)
{
	struct loop *loop = w->loop;
	bool         first = w == loop->workers;
	int          rc = 0, refusal;

	w->poller = (struct ult_poller){.name = "fuse", .poll = requests_read, .fd = loop->fd, .arg = w};
	w->room_nr = REQ_NR_MAX;
	w->stuck.fn = worker_stuck;
	w->stuck.arg = w;
	ring_make(w);
	ult_eventual_set(&w->ready, 0);
	if (first) {
		rc = rings_wait(loop);
		if (rc == 0) /* After a restart there are no rings, and the other workers are already reading this. */
			loop->d->has_rings = true;
		reading_set(w, true);
	}
	(void)ult_eventual_wait(&loop->begun);
	reading_set(w, true);
	refusal = ring_begin(w);
	if (first && !loop->ended)
		transport_log(loop->d, rc != 0 ? rc : refusal);
}

static MAY_YIELD void
worker_main(void *arg)
{
	struct worker *w    = arg;
	struct loop   *loop = w->loop;
	int            rc;

	ult_xs_set_data(ult_xs_self(), w);
	rc = client_xs_attach(loop->client);
	if (rc != 0) {
		D_ERROR("a worker thread cannot connect to the network: " DF_RC "\n", DP_RC(rc));
		w->rc = -daos_der2errno(rc);
		w->ring_error = -w->rc;
		ult_eventual_set(&w->ready, 0);
		loop_end(loop);
		return;
	}
	if (w == loop->workers && restart_is_resuming(loop->d)) {
		restart_resume(loop->d);
		loop_begin(loop);
	}
	if (w == loop->workers && loop->signal_fd >= 0)
		ult_poller_add(&loop->signals);
	if (w == loop->workers)
		dfuse_conts_each(loop->d, dfs_reaper_search_soon);
	worker_begin(w);
	(void)ult_eventual_wait(&w->end);
	w->ended = true;
	client_set_waits(loop->client, false); /* dfuse has to end, with or without the engines */
	reading_set(w, false);
	ult_timer_cancel(&w->stuck);
	if (w->ring != NULL)
		dfuse_ring_stop(w->ring);
	if (w == loop->workers && loop->signal_fd >= 0)
		ult_poller_del(&loop->signals);
	dfuse_leases_stop(loop->d);
	dfuse_conts_each(loop->d, dfs_reaper_stop);
	worker_drain(w);
	dfuse_ring_close(w->ring);
	client_xs_detach(loop->client);
	worker_free_bufs(w);
}

/* ---- signals ---- */

/** Requests are still served while the kernel writes its pages back. */
static MAY_YIELD void
stop_run(void *arg)
{
	struct loop *loop = arg;

	dfuse_writeback_all(loop->d);
	dfuse_gate_stop(&loop->d->gate);
	loop_end(loop);
}

static int
signal_seen(void *arg)
{
	struct loop            *loop = arg;
	struct signalfd_siginfo info;

	if (read(loop->signal_fd, &info, sizeof(info)) != sizeof(info))
		return 0;
	D_NOTE("ended by signal %u\n", info.ssi_signo);
	if (loop->d->phase != DFUSE_SERVING)
		return 1;
	loop->d->phase = DFUSE_STOPPING;
	if (dfuse_aside(stop_run, loop) != 0) {
		loop->d->lost_pages = true;
		loop_end(loop);
	}
	return 1;
}

static int
signals_open(struct loop *loop)
{
	static const int ends[] = {SIGTERM, SIGINT, SIGHUP};
	sigset_t         set;

	loop->signal_fd = -1;
	if (!loop->d->handle_signals)
		return 0;
	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&set);
	for (unsigned i = 0; i < ARRAY_NR(ends); i++)
		sigaddset(&set, ends[i]);
	if (pthread_sigmask(SIG_BLOCK, &set, NULL) != 0)
		return errno;
	loop->signal_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	loop->signals   = (struct ult_poller){
	      .name = "signals", .poll = signal_seen, .fd = loop->signal_fd, .rare = true, .arg = loop};
	return loop->signal_fd < 0 ? errno : 0;
}

/* ---- all of it ---- */

static unsigned
worker_nr(const struct dfuse_args *args)
{
	if (args->thread_nr != 0)
		return MIN_OF(args->thread_nr, (unsigned)WORKER_NR_MAX);
	return MIN_OF(MAX_OF(plat_core_nr() / 2, 1U), 8U); /* engines and users need cores, too */
}

/** Whoever sets a time limit for the client's retries wants calls to fail after it. */
static bool
is_soft(const struct dfuse_args *args)
{
	const char *limit = getenv("DAOS_OBJ_RETRY_S");

	if (args->soft_choice != DFUSE_CHOICE_DEFAULT)
		return args->soft_choice == DFUSE_CHOICE_ON;
	return limit != NULL && *limit != '\0';
}

/** The calling thread is the first worker. */
static MAY_YIELD int
workers_run(struct loop *loop)
{
	struct ult_xs_attr attr = {.name = "dfuse", .stack_bytes = STACK_BYTES, .core = -1, .spin_ns_max = SPIN_NS};
	int                rc   = 0;

	for (unsigned i = 1; i < loop->worker_nr && rc == 0; i++) {
		rc = ult_xs_create(&attr, worker_main, &loop->workers[i], &loop->workers[i].xs);
		if (rc != 0)
			D_WARN("only %u of %u worker threads could be started: " DF_RC "\n", i, loop->worker_nr, DP_RC(rc));
	}
	rc = ult_xs_run(&attr, worker_main, &loop->workers[0]);
	loop_end(loop);
	for (unsigned i = 1; i < loop->worker_nr; i++)
		if (loop->workers[i].xs != NULL)
			ult_xs_stop(loop->workers[i].xs);
	return rc == 0 ? -loop->workers[0].rc : daos_der2errno(rc);
}

MAY_YIELD int
dfuse_loop(struct dfuse *d)
{
	struct loop *loop = calloc(1, sizeof(*loop));
	int          rc;

	if (loop == NULL)
		return ENOMEM;
	dfuse_running_init(&d->running);
	loop->d         = d;
	loop->client    = client_current();
	loop->fd        = fuse_session_fd(d->session);
	loop->worker_nr = worker_nr(&d->args);
	ult_eventual_init(&loop->begun);
	for (unsigned i = 0; i < loop->worker_nr; i++) {
		loop->workers[i].loop = loop;
		ult_eventual_init(&loop->workers[i].ready);
		ult_eventual_init(&loop->workers[i].end);
		ult_eventual_init(&loop->workers[i].idle);
	}
	client_set_waits(loop->client, !is_soft(&d->args));
	rc = signals_open(loop);
	if (rc == 0 && fcntl(loop->fd, F_SETFL, fcntl(loop->fd, F_GETFL) | O_NONBLOCK) != 0)
		rc = errno;
	if (rc == 0)
		rc = workers_run(loop);
	if (loop->signal_fd >= 0)
		close(loop->signal_fd);
	free(loop);
	return rc == ENOTCONN || rc == ENODEV ? 0 : rc;
}
