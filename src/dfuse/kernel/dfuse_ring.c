/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * FUSE over io_uring. The kernel has a queue for each core, and puts a request into a free entry of the queue where its program
 * runs. One command commits the answer and frees the entry. Looking for requests takes no system call. Forgetting, interrupts
 * and notifications still go through the device.
 *
 * Invariants, checked by dfuse_ring_check_invariants():
 *   1. The kernel writes to an entry only while the entry's worker is inside io_uring_enter().
 *   2. An entry is busy from the arrival of its request until the reply, and then returns to the kernel. A request that may be
 *      answered early, because its program was killed, therefore works on a copy. A request that uses the entry's memory is counted
 *      in dfuse.lent_nr, and is never answered early.
 *   3. A queue grows when few of its entries are free. Otherwise requests that wait for a lock could keep out the unlock.
 *
 * tests/system/test_uring.py covers the kernel's part, in test_the_write_of_a_killed_program_keeps_its_data and
 * test_an_unlock_behind_a_full_queue_of_waiters.
 *
 * The kernel leaves two things undone, which a timer makes up for while requests are under way:
 *
 *   - What found no free entry is handed out only when an answer frees one, not when the queue grows. If no answer comes, a
 *     thread asks our own mount something from that core.
 *
 *   - It does not tell of a signal that came before the request was handed out. Programs that wait long are looked at.
 */
#include "dfuse/kernel/dfuse_ring.h"

#include "dfuse/dfuse.h"

#include <liburing.h>
#include <linux/fuse.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/xattr.h>
#include <unistd.h>
#include "platform/platform.h"

#define SQ_NR        128
#define CQ_NR        1024
#define GROW_NR      8 /* entries that a queue begins with, and grows by */
#define FREE_NR_MIN  4
#define BUCKET_NR    64
#define LEAD_BYTES   4096        /* of an entry, before its payload */
#define HEAVY_BYTES  (64u << 10) /* an entry that has carried more has memory worth giving back */
#define HEAVY_NR_MAX 96
#define TICK_NS      (100 * NSEC_PER_MSEC)
#define LONG_TICK_NR 5 /* a request waits long */
#define NUDGE_NR     64

/* ---- the kernel's interface, which is younger than Debian 12's headers ---- */

enum { RING_CMD_REGISTER = 1, RING_CMD_COMMIT_AND_FETCH = 2 };

struct ring_header_wire {
	union {
		struct fuse_in_header  in;
		struct fuse_out_header out;
		char                   room[128];
	};
	char     op[128]; /* the first argument of the request */
	uint64_t flags, commit_id;
	uint32_t payload_bytes, padding;
	uint64_t reserved;
};
static_assert(sizeof(struct ring_header_wire) == 288, "struct fuse_uring_req_header");

struct ring_cmd_wire {
	uint64_t flags, commit_id;
	uint16_t queue_idx;
	uint8_t  padding[6];
};
static_assert(sizeof(struct ring_cmd_wire) == 24, "struct fuse_uring_cmd_req");

/* ---- ours ---- */

struct queue {
	unsigned core;
	unsigned entry_nr, busy_nr;
	uint64_t taken_nr;  /* requests so far */
	uint64_t nudged_at; /* taken_nr, once the last nudges have come */
	bool     has_old;   /* a request has been under way for a whole tick */
};

/** At the start of its mapping; the payload follows at LEAD_BYTES. */
struct dfuse_ring_entry {
	struct ring_header_wire         wire;
	struct iovec                    iovs[2];
	struct dfuse_ring              *ring;
	struct queue                   *queue;
	d_list_t                        all_link;
	d_list_t                        link; /* in a bucket while it is busy, in `unsent` before the kernel gets it */
	const struct dfuse_running_req *run;
	uint64_t                        unique; /* of its last request; 0: it is not registered */
	unsigned                        tick_nr;
	bool                            busy, lent, heavy;
};
static_assert(sizeof(struct dfuse_ring_entry) + sizeof(struct ring_header_wire) <= LEAD_BYTES, "a request's head fits in between");

struct dfuse_ring {
	struct dfuse_ring_attr attr;
	struct io_uring        uring;
	struct ult_poller      poller;
	struct ult_timer       tick;
	bool                   polled, ticking, nudging;
	int                    error; /* the first by which the kernel gave an entry up */
	unsigned               busy_nr, heavy_nr;
	d_list_t               all, unsent, buckets[BUCKET_NR];
	unsigned               queue_nr;
	struct queue           queues[];
};

static char *
payload_of(struct dfuse_ring_entry *e)
{
	return (char *)e + LEAD_BYTES;
}

static d_list_t *
bucket_of(struct dfuse_ring *ring, uint64_t unique)
{
	return &ring->buckets[(unique >> 1) % BUCKET_NR]; /* the kernel counts by two */
}

/** Checks the counters, and the first entry of each list. */
static void
dfuse_ring_check_invariants(struct dfuse_ring *ring)
{
	const struct dfuse_ring_entry *e = d_list_first(&ring->unsent, struct dfuse_ring_entry, link);
	unsigned                       busy_nr = 0, bucket_nr = 0;

	D_ASSERT(e == NULL || (!e->busy && e->run == NULL));
	for (const struct queue *q = ring->queues; q < ring->queues + ring->queue_nr; q++) {
		D_ASSERT(q->busy_nr <= q->entry_nr && q->busy_nr <= q->taken_nr);
		busy_nr += q->busy_nr;
	}
	for (unsigned i = 0; i < BUCKET_NR; i++) {
		e = d_list_first(&ring->buckets[i], struct dfuse_ring_entry, link);
		if (e == NULL)
			continue;
		bucket_nr++;
		D_ASSERT(e->ring == ring && e->busy && bucket_of(ring, e->unique) == &ring->buckets[i]);
		D_ASSERT(!e->lent || ring->attr.d->lent_nr > 0); /* invariant 2 */
	}
	D_ASSERT(busy_nr == ring->busy_nr && bucket_nr <= busy_nr && (bucket_nr == 0) == (busy_nr == 0));
}

/* ---- giving entries to the kernel ---- */

/** Memory is taken only where requests touch it, and the kernel uses the entry first that was freed last. */
static int
queue_grow(struct dfuse_ring *ring, struct queue *q)
{
	for (unsigned i = 0; i < GROW_NR; i++) {
		struct dfuse_ring_entry *e = mmap(NULL, LEAD_BYTES + DFUSE_IO_BYTES, PROT_READ | PROT_WRITE,
						  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

		if (e == MAP_FAILED)
			return errno;
		(void)madvise(e, LEAD_BYTES + DFUSE_IO_BYTES, MADV_NOHUGEPAGE);
		e->ring = ring;
		e->queue = q;
		e->iovs[0] = (struct iovec){&e->wire, sizeof(e->wire)};
		e->iovs[1] = (struct iovec){payload_of(e), DFUSE_IO_BYTES};
		d_list_add_tail(&e->all_link, &ring->all);
		d_list_add_tail(&e->link, &ring->unsent);
		q->entry_nr++;
	}
	return 0;
}

static void
command_fill(struct dfuse_ring_entry *e, struct io_uring_sqe *sqe)
{
	struct ring_cmd_wire cmd = {.commit_id = e->unique, .queue_idx = (uint16_t)e->queue->core};
	char                 wide[2 * sizeof(*sqe)] = {0}; /* the command extends beyond the end of struct io_uring_sqe */

	memset(sqe, 0, sizeof(*sqe));
	io_uring_prep_rw(IORING_OP_URING_CMD, sqe, fuse_session_fd(e->ring->attr.d->session), e->iovs, ARRAY_NR(e->iovs), 0);
	sqe->cmd_op = e->unique == 0 ? RING_CMD_REGISTER : RING_CMD_COMMIT_AND_FETCH;
	io_uring_sqe_set_data(sqe, e);
	memcpy(wide, sqe, sizeof(*sqe));
	memcpy(wide + offsetof(struct io_uring_sqe, cmd), &cmd, sizeof(cmd));
	memcpy(sqe, wide, sizeof(wide));
}

static bool
has_unsent(struct dfuse_ring *ring)
{
	return !d_list_empty(&ring->unsent) || io_uring_sq_ready(&ring->uring) > 0;
}

/** What the kernel has no memory for is tried again at the next poll. */
static void
unsent_submit(struct dfuse_ring *ring)
{
	struct dfuse_ring_entry *e;

	do {
		while (io_uring_sq_space_left(&ring->uring) > 0 &&
		       (e = d_list_first(&ring->unsent, struct dfuse_ring_entry, link)) != NULL) {
			d_list_del(&e->link);
			command_fill(e, io_uring_get_sqe(&ring->uring));
		}
	} while (io_uring_submit(&ring->uring) > 0 && has_unsent(ring));
}

/* ---- answers ---- */

static void
entry_carries(struct dfuse_ring_entry *e, size_t bytes)
{
	if (bytes > HEAVY_BYTES && !e->heavy) {
		e->heavy = true;
		e->ring->heavy_nr++;
	}
}

static void
entry_commit(struct dfuse_ring_entry *e, int error, size_t bytes)
{
	D_ASSERT(e->busy && e->queue->busy_nr > 0 && bytes <= DFUSE_IO_BYTES);
	e->wire.out = (struct fuse_out_header){.len = (uint32_t)(sizeof(e->wire.out) + bytes), .error = error, .unique = e->unique};
	e->wire.payload_bytes = (uint32_t)bytes;
	entry_carries(e, bytes);
	if (e->lent)
		e->ring->attr.d->lent_nr--;
	e->busy = e->lent = false;
	e->run = NULL;
	e->queue->busy_nr--;
	e->ring->busy_nr--;
	d_list_del(&e->link);
	d_list_add_tail(&e->link, &e->ring->unsent);
}

static struct dfuse_ring_entry *
entry_find(struct dfuse_ring *ring, uint64_t unique)
{
	struct dfuse_ring_entry *e;

	d_list_for_each(e, bucket_of(ring, unique), link)
		if (e->unique == unique)
			return e;
	return NULL;
}

size_t
dfuse_ring_answer(struct dfuse_ring *ring, const struct iovec *iovs, int iov_nr)
{
	const struct fuse_out_header *out = iovs[0].iov_base;
	struct dfuse_ring_entry      *e = entry_find(ring, out->unique);
	size_t                        bytes = 0;

	if (e == NULL)
		return 0;
	for (int i = 1; i < iov_nr; bytes += iovs[i++].iov_len) {
		D_ASSERT(iovs[i].iov_len <= DFUSE_IO_BYTES - bytes);
		if (iovs[i].iov_len > 0 && iovs[i].iov_base != payload_of(e) + bytes)
			memcpy(payload_of(e) + bytes, iovs[i].iov_base, iovs[i].iov_len);
	}
	entry_commit(e, out->error, bytes);
	unsent_submit(ring);
	return sizeof(*out) + bytes;
}

/* ---- requests ---- */

/** Nobody waits for it in a way that a signal could end. */
static bool
is_write_back(const struct ring_header_wire *wire)
{
	struct fuse_write_in in;

	memcpy(&in, wire->op, sizeof(in));
	return wire->in.opcode == FUSE_WRITE && (in.write_flags & FUSE_WRITE_CACHE);
}

static bool
is_well_formed(const struct ring_header_wire *wire)
{
	size_t known = sizeof(wire->in) + wire->payload_bytes;

	return wire->payload_bytes <= DFUSE_IO_BYTES && wire->in.len >= known && wire->in.len - known <= sizeof(wire->op);
}

static void *
entry_lend(struct dfuse_ring_entry *e)
{
	struct dfuse *d = e->ring->attr.d;

	d->lent_nr++; /* before the phase is read: dfuse_writeback.c reads both in the other order */
	if (d->phase != DFUSE_SERVING) {
		d->lent_nr--;
		return NULL;
	}
	e->lent = true;
	return payload_of(e);
}

void *
dfuse_ring_message(struct dfuse_ring_entry *e, void *copy, const struct dfuse_running_req *run)
{
	size_t head_bytes = e->wire.in.len - e->wire.payload_bytes;
	char  *in_place = is_write_back(&e->wire) ? entry_lend(e) : NULL;
	char  *message = in_place != NULL ? in_place - head_bytes : copy;

	e->run = run;
	if (in_place == NULL)
		memcpy(message + head_bytes, payload_of(e), e->wire.payload_bytes);
	memcpy(message, &e->wire.in, sizeof(e->wire.in));
	memcpy(message + sizeof(e->wire.in), e->wire.op, head_bytes - sizeof(e->wire.in));
	return message;
}

/** Only this thread commits the entry early, and only after the request has been marked as answered. */
void *
dfuse_ring_lend(struct dfuse_ring_entry *e, const struct dfuse_running_req *run)
{
	if (run->answered)
		return NULL;
	D_ASSERT(e->busy && e->run == run && !e->lent);
	return entry_lend(e);
}

static void
tick_arm(struct dfuse_ring *ring)
{
	if (!ring->ticking)
		ult_timer_arm(&ring->tick, TICK_NS);
	ring->ticking = true;
}

static bool
entry_arrived(struct dfuse_ring *ring, struct dfuse_ring_entry *e)
{
	struct queue *q = e->queue;
	bool          good = is_well_formed(&e->wire);

	D_ASSERT(!e->busy);
	if (good && !ring->attr.take(ring->attr.arg, e))
		return false;
	e->unique = e->wire.commit_id;
	e->busy = true;
	e->tick_nr = 0;
	entry_carries(e, e->wire.payload_bytes);
	d_list_add(&e->link, bucket_of(ring, e->unique));
	q->taken_nr++;
	q->busy_nr++;
	ring->busy_nr++;
	if (!good) {
		D_ERROR("received a malformed request with opcode %u through io_uring; mount with --disable-io-uring\n",
			e->wire.in.opcode);
		entry_commit(e, -EIO, 0);
	}
	if (q->entry_nr - q->busy_nr < FREE_NR_MIN)
		(void)queue_grow(ring, q); /* tried again at each tick */
	tick_arm(ring);
	return true;
}

/** The kernel has given it up, as it does with all when the mount ends. */
static void
entry_lost(struct dfuse_ring *ring, struct dfuse_ring_entry *e, int error)
{
	e->queue->entry_nr--;
	if (ring->error == 0 && error != ENOTCONN && error != ECONNABORTED)
		D_WARN("the kernel rejected an io_uring entry: %s\n", strerror(error));
	if (ring->error == 0)
		ring->error = error;
}

static bool
kernel_has_work(const struct dfuse_ring *ring)
{
	return __atomic_load_n(ring->uring.sq.kflags, __ATOMIC_ACQUIRE) & (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW);
}

static int
ring_poll(void *arg)
{
	struct dfuse_ring   *ring = arg;
	struct io_uring_cqe *cqe;
	int                  nr = 0;

	if (kernel_has_work(ring))
		(void)io_uring_get_events(&ring->uring);
	for (; io_uring_cq_ready(&ring->uring) > 0 && io_uring_peek_cqe(&ring->uring, &cqe) == 0; nr++) {
		if (cqe->res < 0)
			entry_lost(ring, io_uring_cqe_get_data(cqe), -cqe->res);
		else if (!entry_arrived(ring, io_uring_cqe_get_data(cqe)))
			break;
		io_uring_cqe_seen(&ring->uring, cqe);
	}
	if (nr > 0)
		D_CHECK_INVARIANTS(dfuse_ring_check_invariants(ring));
	if (has_unsent(ring))
		unsent_submit(ring);
	return nr;
}

static bool
ring_arm(void *arg)
{
	struct dfuse_ring *ring = arg;
	eventfd_t          ignored;

	(void)eventfd_read(ring->poller.fd, &ignored);
	return !kernel_has_work(ring) && io_uring_cq_ready(&ring->uring) == 0 && !has_unsent(ring);
}

/* ---- while requests wait ---- */

struct nudge {
	const char *mount_path;
	unsigned    core;
};

/** On a thread of its own. Each answer lets the kernel hand out one request that it has kept. */
static int
nudge_make(void *arg)
{
	const struct nudge *n = arg;
	cpu_set_t           there;

	CPU_ZERO(&there);
	CPU_SET(n->core, &there);
	if (sched_setaffinity(0, sizeof(there), &there) != 0)
		return errno;
	for (unsigned i = 0; i < NUDGE_NR; i++)
		(void)lgetxattr(n->mount_path, DFUSE_NUDGE_XATTR, NULL, 0);
	return 0;
}

static int
nudge_run(void *arg)
{
	return dfuse_self_call(nudge_make, arg);
}

/** May the kernel have kept requests that no answer is about to fetch? A queue that has never grown was never short of entries. */
static bool
needs_nudge(const struct queue *q)
{
	return q->has_old && q->entry_nr > GROW_NR && q->taken_nr > q->nudged_at;
}

static MAY_YIELD void
queues_nudge(void *arg)
{
	struct dfuse_ring *ring = arg;

	for (struct queue *q = ring->queues; q < ring->queues + ring->queue_nr && ring->polled; q++) {
		struct nudge n = {ring->attr.d->mount_path, q->core};
		int          rc;

		if (!needs_nudge(q))
			continue;
		q->nudged_at = q->taken_nr + NUDGE_NR;
		rc = ult_offload(nudge_run, &n);
		if (rc != 0)
			D_DEBUG("no thread can run on core %u: %s\n", q->core, strerror(rc));
		q->nudged_at = MIN_OF(q->nudged_at, q->taken_nr);
	}
	ring->nudging = false;
}

static void
entry_waits(struct dfuse_ring *ring, struct dfuse_ring_entry *e)
{
	e->queue->has_old |= ++e->tick_nr > 1;
	if (e->lent) /* invariant 2 */
		return;
	if (e->run->answered)
		entry_commit(e, -dfuse_interrupt_error(ring->attr.d), 0);
	else if (e->tick_nr == LONG_TICK_NR && e->wire.in.opcode != FUSE_RELEASE && e->wire.in.opcode != FUSE_RELEASEDIR &&
		 dfuse_interrupt_suspect(ring->attr.d, e->unique) != 0)
		e->tick_nr--;
}

/** By invariant 1 nothing comes into a free entry meanwhile. */
static void
memory_give_back(struct dfuse_ring *ring)
{
	size_t                   skip = MAX_OF((size_t)getpagesize(), (size_t)HEAVY_BYTES);
	struct dfuse_ring_entry *e;

	if (has_unsent(ring) || io_uring_cq_ready(&ring->uring) > 0 || kernel_has_work(ring))
		return;
	d_list_for_each(e, &ring->all, all_link) {
		if (e->heavy && !e->busy && ring->heavy_nr > HEAVY_NR_MAX) {
			(void)madvise((char *)e + skip, LEAD_BYTES + DFUSE_IO_BYTES - skip, MADV_DONTNEED);
			e->heavy = false;
			ring->heavy_nr--;
		}
	}
}

static void
ring_tick(void *arg)
{
	struct dfuse_ring       *ring = arg;
	struct dfuse_ring_entry *e, *next;

	ring->ticking = false;
	if (ring->heavy_nr > HEAVY_NR_MAX)
		memory_give_back(ring);
	for (unsigned i = 0; i < ring->queue_nr; i++)
		ring->queues[i].has_old = false;
	for (unsigned i = 0; i < BUCKET_NR; i++)
		d_list_for_each_safe(e, next, &ring->buckets[i], link)
			entry_waits(ring, e);
	for (struct queue *q = ring->queues; q < ring->queues + ring->queue_nr; q++) {
		if (q->busy_nr > 0 && q->entry_nr - q->busy_nr < FREE_NR_MIN)
			(void)queue_grow(ring, q);
		if (needs_nudge(q) && !ring->nudging)
			ring->nudging = dfuse_aside(queues_nudge, ring) == 0;
	}
	if (ring->busy_nr > 0)
		tick_arm(ring);
}

/* ---- beginning and end ---- */

/** The kernel has a queue for each core that could ever be there. 0: unknown */
static unsigned
possible_core_nr(void)
{
	FILE *file = fopen("/sys/devices/system/cpu/possible", "re");
	char  text[32] = "", *end;
	long  last;

	if (file == NULL)
		return 0;
	(void)!fgets(text, sizeof(text), file);
	fclose(file);
	if (strcmp(text, "0\n") == 0)
		return 1;
	if (strncmp(text, "0-", 2) != 0)
		return 0;
	last = strtol(text + 2, &end, 10);
	return *end == '\n' && last > 0 && last < CPU_SETSIZE ? (unsigned)last + 1 : 0;
}

static int
ring_equip(struct dfuse_ring *ring, unsigned core_nr)
{
	int rc = 0;

	ring->poller.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC); /* the ring's own descriptor does not tell of deferred work */
	if (ring->poller.fd < 0)
		return errno;
	for (unsigned core = ring->attr.worker_idx; core < core_nr && rc == 0; core += ring->attr.worker_nr) {
		ring->queues[ring->queue_nr].core = core;
		rc = queue_grow(ring, &ring->queues[ring->queue_nr++]);
	}
	return rc != 0 ? rc : -io_uring_register_eventfd(&ring->uring, ring->poller.fd);
}

int
dfuse_ring_open(const struct dfuse_ring_attr *attr, struct dfuse_ring **ret_ring)
{
	struct io_uring_params params = {.cq_entries = CQ_NR};
	unsigned               core_nr = possible_core_nr();
	struct dfuse_ring     *ring;
	int                    rc;

	D_ASSERT(attr->worker_idx < attr->worker_nr);
	if (core_nr == 0)
		return ENOENT;
	ring = calloc(1, sizeof(*ring) + (core_nr / attr->worker_nr + 1) * sizeof(*ring->queues));
	if (ring == NULL)
		return ENOMEM;
	params.flags = IORING_SETUP_SQE128 | IORING_SETUP_CQSIZE | IORING_SETUP_SUBMIT_ALL | IORING_SETUP_SINGLE_ISSUER |
		       IORING_SETUP_DEFER_TASKRUN | IORING_SETUP_TASKRUN_FLAG; /* invariant 1 */
	rc = -io_uring_queue_init_params(SQ_NR, &ring->uring, &params);
	if (rc != 0) {
		free(ring);
		return rc;
	}
	ring->attr = *attr;
	ring->poller = (struct ult_poller){.name = "fuse ring", .poll = ring_poll, .arm = ring_arm, .arg = ring};
	ring->tick.fn = ring_tick;
	ring->tick.arg = ring;
	d_list_init(&ring->all);
	d_list_init(&ring->unsent);
	for (unsigned i = 0; i < BUCKET_NR; i++)
		d_list_init(&ring->buckets[i]);
	rc = ring_equip(ring, core_nr);
	if (rc == 0)
		*ret_ring = ring;
	else
		dfuse_ring_close(ring);
	return rc;
}

int
dfuse_ring_start(struct dfuse_ring *ring)
{
	D_ASSERT(!ring->polled);
	ult_poller_add(&ring->poller);
	ring->polled = true;
	unsent_submit(ring);
	(void)ring_poll(ring); /* a refusal comes at once */
	return ring->error;
}

void
dfuse_ring_stop(struct dfuse_ring *ring)
{
	if (ring->polled)
		ult_poller_del(&ring->poller);
	ring->polled = false;
	ult_timer_cancel(&ring->tick);
}

void
dfuse_ring_close(struct dfuse_ring *ring)
{
	struct dfuse_ring_entry *e;

	if (ring == NULL)
		return;
	D_ASSERT(!ring->polled && !ring->nudging);
	io_uring_queue_exit(&ring->uring);
	if (ring->poller.fd >= 0)
		close(ring->poller.fd);
	while ((e = d_list_first(&ring->all, struct dfuse_ring_entry, all_link)) != NULL) {
		d_list_del(&e->all_link);
		munmap(e, LEAD_BYTES + DFUSE_IO_BYTES);
	}
	free(ring);
}
