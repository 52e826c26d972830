/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Messages between libfuse and the kernel, as they pass. The kernel offers more than libfuse 3.14
 * passes on; what of it is wanted is added to the answer by which a session begins:
 *
 *   - names of one directory are looked up at the same time (FUSE_PARALLEL_DIROPS: this
 *     libfuse has the option, and does not tell the kernel), else one that waits holds up all others;
 *
 *   - clearing set-user-ID bits is left to us (FUSE_HANDLE_KILLPRIV_V2), else each write is two;
 *
 *   - files that go past the kernel's pages can be mapped shared all the same (Linux 6.6);
 *
 *   - requests come through io_uring (dfuse_ring.c).
 */
#include "dfuse/dfuse.h"

#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>
#include "dfuse/kernel/dfuse_ring.h"
#include "dfuse/restart/restart.h"

/* A flag of FUSE_INIT that some of Debian 12's kernel headers lack. */
#define DIRECT_IO_ALLOW_MMAP (1ULL << 36)
#define MINOR_OF_6_16        44 /* the version of the protocol in that Linux */

/** Before Linux 5.17 the request ends after its first word of flags. */
static uint64_t
init_flags(const struct fuse_init_in *in, size_t bytes)
{
	return in->flags | (bytes >= sizeof(*in) && (in->flags & FUSE_INIT_EXT) ? (uint64_t)in->flags2 << 32 : 0);
}

void
dfuse_io_arrived(struct dfuse *d, void *message, size_t bytes)
{
	struct fuse_in_header     *hdr = message;
	const struct fuse_init_in *in = (const struct fuse_init_in *)(hdr + 1);

	if (hdr->opcode < DFUSE_OP_NR)
		atomic_fetch_add_explicit(&d->op_nrs[hdr->opcode], 1, memory_order_relaxed);
	if (bytes >= sizeof(*hdr) + offsetof(struct fuse_init_in, flags2) && hdr->opcode == FUSE_INIT) {
		d->init_wants = init_flags(in, bytes - sizeof(*hdr)) &
				(FUSE_PARALLEL_DIROPS | FUSE_HANDLE_KILLPRIV_V2 | DIRECT_IO_ALLOW_MMAP | DFUSE_OVER_IO_URING);
		d->init_unique = hdr->unique;
		d->cleans_for_direct_io = (d->init_wants & DIRECT_IO_ALLOW_MMAP) != 0;
		d->awaits_write_back = in->minor >= MINOR_OF_6_16;
	}
	if (hdr->opcode == FUSE_TMPFILE)
		hdr->opcode = FUSE_CREATE; /* which libfuse knows; it differs only in the name: DFUSE_TMPFILE_NAME */
}

const void *
dfuse_request_body(const struct fuse_buf *buf, size_t bytes)
{
	return buf->size >= sizeof(struct fuse_in_header) + bytes ? (const struct fuse_in_header *)buf->mem + 1 : NULL;
}

fuse_ino_t
dfuse_request_second_node(const struct fuse_buf *buf)
{
	const struct fuse_copy_file_range_in *copy = dfuse_request_body(buf, sizeof(*copy));
	const struct fuse_rename_in          *rename = dfuse_request_body(buf, sizeof(*rename));
	uint32_t                              opcode = ((const struct fuse_in_header *)buf->mem)->opcode;

	if (opcode == FUSE_COPY_FILE_RANGE && copy != NULL)
		return copy->nodeid_out;
	return (opcode == FUSE_RENAME || opcode == FUSE_RENAME2) && rename != NULL ? rename->newdir : 0;
}

static ssize_t
io_read(int fd, void *buf, size_t bytes, void *userdata)
{
	struct dfuse *d = userdata;
	ssize_t       got = restart_request_read(d, fd, buf, bytes);
	uint64_t      unique;

	if (got < (ssize_t)sizeof(struct fuse_in_header))
		return got;
	unique = ((struct fuse_in_header *)buf)->unique & ~RESTART_RESENT;
	if (d->guard.last_unique != NULL && unique > *d->guard.last_unique)
		atomic_store_explicit(d->guard.last_unique, unique, memory_order_relaxed);
	dfuse_io_arrived(d, buf, (size_t)got);
	return got;
}

static void
init_answer(struct dfuse *d, struct fuse_init_out *out)
{
	uint64_t wants = d->init_wants & ~(d->has_rings ? 0 : DFUSE_OVER_IO_URING);

	out->flags |= (uint32_t)wants;
	if (wants >> 32) {
		out->flags |= FUSE_INIT_EXT;
		out->flags2 |= (uint32_t)(wants >> 32);
	}
	d->kills_priv = d->init_wants & FUSE_HANDLE_KILLPRIV_V2;
}

static ssize_t
io_writev(int fd, struct iovec *iov, int count, void *userdata)
{
	struct dfuse                 *d = userdata;
	struct fuse_out_header       *hdr = iov[0].iov_base;
	struct dfuse_ring            *ring = hdr->unique == 0 ? NULL : dfuse_ring_self(); /* 0: a notification, of any thread */
	size_t                        bytes;

	if (hdr->error < 0)
		hdr->error = -dfuse_rollback_errno(d, hdr->unique, -hdr->error);
	bytes = ring == NULL ? 0 : dfuse_ring_answer(ring, iov, count);
	if (bytes > 0)
		return (ssize_t)bytes;
	if (UNLIKELY(d->init_unique != 0) && hdr->unique == d->init_unique) {
		d->init_unique = 0;
		if (count == 2 && hdr->error == 0 && iov[1].iov_len >= sizeof(struct fuse_init_out))
			init_answer(d, iov[1].iov_base);
	}
	return d->restart != NULL ? restart_reply_write(d, fd, iov, count) : writev(fd, iov, count);
}

void
dfuse_io_reply(struct dfuse *d, uint64_t unique, int error)
{
	struct fuse_out_header hdr = {.len = sizeof(hdr), .error = -error, .unique = unique};

	if (io_writev(fuse_session_fd(d->session), &(struct iovec){&hdr, sizeof(hdr)}, 1, d) < 0 && errno != ENOENT)
		D_WARN("cannot reply to a request: %s\n", strerror(errno));
}

int
dfuse_io_hook(struct dfuse *d)
{
	static const struct fuse_custom_io io = {.read = io_read, .writev = io_writev};

	return -fuse_session_custom_io(d->session, &io, fuse_session_fd(d->session));
}
