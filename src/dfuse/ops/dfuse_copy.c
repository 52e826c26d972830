/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * copy_file_range(2). Data goes from engines to engines through this process, several pieces at a time, and not through the
 * kernel's pages. Holes stay holes. The kernel has written back both ranges, keeps the second file locked, and afterwards forgets
 * its pages of what was copied.
 */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include "dfs/dfs_loss.h"
#include "dfuse/restart/restart.h"

#define PIECE_BYTES ((off_t)DFUSE_IO_BYTES)
#define CALL_BYTES  (256 * PIECE_BYTES) /* of data; the program calls again, and can take a signal in between */

struct copy {
	struct dfuse_inode *from, *to;
	off_t               from_at, to_at;
	off_t               bytes;
	uint64_t            data_bytes; /* that were written */
	int                 rc;
	struct dfuse       *d;

	const struct dfuse_running_req *run;
	struct restart_copy            *progress; /* after a crash, that of the first run */
	unsigned                        lane_nr;  /* that have begun */
};

static bool
is_zeros(const char *buf, size_t bytes)
{
	return buf[0] == 0 && memcmp(buf, buf + 1, bytes - 1) == 0;
}

/** Another client has cut the source since the plan was made. The copy ends at @end, unless it ends earlier already. */
static void
copy_cut(struct copy *c, off_t end)
{
	if (end >= c->bytes)
		return;
	c->progress->is_cut = true;
	c->progress->bytes = c->bytes = end;
}

static int
hole_copy(struct copy *c, off_t at, off_t bytes)
{
	const struct dfs_vouchers *vouchers = dfs_vouchers_get();

	c->progress->ends_in_hole |= at + bytes == c->bytes;
	if (vouchers != NULL && vouchers->hole_at > (uint64_t)(c->to_at + at + bytes)) /* The first run has passed the new end. */
		return 0;
	return dfs_punch_hole(c->to->cont->dfs, c->to->obj, (daos_off_t)(c->to_at + at), (daos_size_t)bytes);
}

static MAY_YIELD int
piece_copy(struct copy *c, char *buf, off_t at, size_t bytes)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	size_t      got = 0;
	int         rc = dfuse_file_read(c->d, c->from, buf, bytes, c->from_at + at, &got) ?: dfuse_locks_check_read(c->from);

	if (rc != 0)
		return rc;
	D_ASSERT(got <= bytes);
	if (got < bytes)
		copy_cut(c, at + (off_t)got);
	if (at >= c->bytes) /* Another lane may have found the end, too. */
		return 0;
	bytes = MIN_OF(got, (size_t)(c->bytes - at));
	if (is_zeros(buf, bytes))
		return hole_copy(c, at, (off_t)bytes);
	d_iov_set(&iov, buf, bytes);
	c->data_bytes += bytes;
	return dfs_write(c->to->cont->dfs, c->to->obj, &sgl, (daos_off_t)(c->to_at + at), NULL);
}

/** Pieces end where chunks of the usual size do in the second file, so that each is one write. */
static off_t
piece_bytes(const struct copy *c, off_t at)
{
	return MIN_OF(c->bytes - at, PIECE_BYTES - (c->to_at + at) % PIECE_BYTES);
}

/** Copies the piece of @lane, if it has one. */
static MAY_YIELD int
lane_finish(struct copy *c, unsigned lane, char *buf)
{
	struct dfs_vouchers *vouchers = restart_copy_vouchers(c->run, lane);
	off_t                at = c->progress->lanes[lane] - 1;
	int                  rc = 0;

	if (at >= 0 && at < c->bytes) {
		c->progress->next = MAX_OF((off_t)c->progress->next, at + piece_bytes(c, at));
		dfs_vouchers_begin(vouchers);
		rc = piece_copy(c, buf, at, (size_t)piece_bytes(c, at));
		dfs_vouchers_end();
	}
	if (rc == 0)
		c->progress->lanes[lane] = 0;
	if (rc == 0 && vouchers != NULL && c->progress->next < c->bytes)
		dfs_vouchers_clear(vouchers);
	return rc;
}

static MAY_YIELD void
pieces_copy(void *arg)
{
	struct copy *c = arg;
	unsigned     lane = c->lane_nr++;
	char        *buf = dfuse_io_buf_get();
	int          rc = buf == NULL ? ENOMEM : 0;

	while (rc == 0 && c->rc == 0 && c->progress->next < c->bytes) {
		c->progress->lanes[lane] = c->progress->next + 1;
		rc = lane_finish(c, lane, buf);
	}
	if (c->rc == 0)
		c->rc = rc;
	dfuse_io_buf_put(buf);
}

/** Finishes the pieces that were in flight at a crash. */
static MAY_YIELD int
lanes_resume(struct copy *c)
{
	char *buf = dfuse_io_buf_get();
	int   rc = buf == NULL ? ENOMEM : 0;

	for (unsigned lane = 0; rc == 0 && lane < RESTART_COPY_LANE_NR; lane++)
		rc = lane_finish(c, lane, buf);
	dfuse_io_buf_put(buf);
	return rc;
}

static MAY_YIELD int
data_copy(struct copy *c)
{
	struct ult *ults[RESTART_COPY_LANE_NR - 1];
	unsigned    nr = 0;

	c->rc = lanes_resume(c);
	while (nr < ARRAY_NR(ults) && (nr + 1) * PIECE_BYTES < c->bytes &&
	       ult_create(NULL, ULT_POOL_IO, pieces_copy, c, 0, &ults[nr]) == 0)
		nr++;
	pieces_copy(c);
	while (nr > 0)
		ult_join(ults[--nr]);
	return c->rc;
}

/** The kernel stops where it believes the first file ends. Another client may have cut it. */
static MAY_YIELD int
end_find(const struct copy *c, off_t *ret_bytes)
{
	daos_size_t size;
	int         rc;

	rc = dfs_get_size(c->from->cont->dfs, c->from->obj, &size) ?: dfs_loss_check_end(c->from->obj);
	if (rc == 0)
		rc = dfuse_file_confirm_end(c->d, c->from, (off_t)size);
	if (rc == 0)
		*ret_bytes = MAX_OF(MIN_OF(c->bytes, (off_t)size - c->from_at), 0);
	return rc;
}

/** How much of the range is a hole at its start. Not worth a search if it is one piece. */
static MAY_YIELD int
leading_hole(const struct copy *c, off_t *ret_bytes)
{
	daos_off_t data_at = (daos_off_t)c->from_at;
	int        rc = c->bytes <= PIECE_BYTES ? 0 : dfs_seek(c->from->cont->dfs, c->from->obj, data_at, true, &data_at);

	*ret_bytes = rc == ENXIO ? c->bytes : MIN_OF((off_t)data_at - c->from_at, c->bytes);
	if (rc != 0 && rc != ENXIO)
		return rc;
	return *ret_bytes > 0 ? dfuse_file_confirm(c->d, c->from) ?: dfuse_locks_check_read(c->from) : 0;
}

static MAY_YIELD int
copy_plan(struct copy *c)
{
	off_t hole_bytes = 0;
	int   rc = end_find(c, &c->bytes) ?: leading_hole(c, &hole_bytes);

	if (rc != 0)
		return rc;
	c->progress->is_hole = hole_bytes >= PIECE_BYTES;
	c->progress->bytes = c->progress->is_hole ? hole_bytes : MIN_OF(c->bytes, CALL_BYTES);
	return 0;
}

/** A hole reads nothing, so it must ask whether the source was cut during the restart. */
static MAY_YIELD int
plan_resume(struct copy *c)
{
	off_t end = c->bytes = c->progress->bytes;
	int   rc = c->progress->is_hole ? end_find(c, &end) : 0;

	copy_cut(c, end);
	return rc;
}

/** c->bytes becomes what was copied. */
static MAY_YIELD int
range_copy(struct copy *c)
{
	int rc = dfuse_locks_check(c->to);

	if (rc == 0)
		rc = c->progress->bytes == 0 && !c->progress->is_cut ? copy_plan(c) : plan_resume(c);
	c->bytes = c->progress->bytes;
	if (rc != 0 || c->bytes == 0)
		return rc;
	if (!c->progress->is_hole)
		rc = data_copy(c);
	dfs_vouchers_begin(restart_copy_vouchers(c->run, 0));
	if (c->progress->is_hole)
		rc = hole_copy(c, 0, c->bytes);
	if (rc == 0 && c->bytes > 0 && (c->progress->ends_in_hole || c->progress->is_cut)) /* A cut may follow a hole. */
		rc = dfs_extend(c->to->cont->dfs, c->to->obj, (daos_size_t)(c->to_at + c->bytes));
	dfs_vouchers_end();
	dfuse_file_wrote(c->to, c->data_bytes);
	return rc ?: dfuse_pin_check(c->to);
}

MAY_YIELD void
dfuse_op_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_at, struct fuse_file_info *from_fi, fuse_ino_t to, off_t to_at,
			 struct fuse_file_info *to_fi, size_t bytes, int flags)
{
	struct dfuse *d = dfuse_of(req);
	struct copy   c = {dfuse_inode_of(d, from), dfuse_inode_of(d, to), from_at, to_at, (off_t)MIN_OF(bytes, (size_t)INT32_MAX)};
	const struct dfuse_running_req *run = dfuse_request_self();
	struct restart_copy             progress = {0};
	bool                            is_cut;
	int                             rc;

	c.d = d;
	c.run = run;
	c.progress = restart_copy_of(run) ?: &progress;
	dfuse_itable_get(d->itable, &c.from->ie); /* the request outlives a program that is killed */
	dfuse_itable_get(d->itable, &c.to->ie);
	if (d->kills_priv && fuse_req_ctx(req)->uid != 0) /* the kernel says so of writes alone */
		dfuse_priv_kill(d, c.to, fuse_req_ctx(req));
	dfuse_inode_accessed(d, c.from, O_RDONLY);
	rc = range_copy(&c) ?: dfuse_locks_check_read(c.from);
	is_cut = c.progress->is_cut; /* Pieces behind the new end may be stored already. */
	if (rc == 0 && c.bytes > 0)
		dfuse_file_reached(c.to, to_at + c.bytes);
	if (rc != 0)
		dfuse_reply_err(req, rc);
	if (rc != 0 || fuse_reply_write(req, (size_t)c.bytes) != 0 || is_cut) /* the kernel does not know what has changed */
		dfuse_pages_drop(d, c.to, to_at);
	dfuse_inode_put(d, c.from, 1);
	dfuse_inode_put(d, c.to, 1);
}
