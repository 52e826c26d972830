/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Data of files: reads and writes of the file's array, sizes, holes. */
#include "dfs/dfs_loss.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/quota/quota_charge.h"
#include "dfs/writeback/wb_ops.h"

#include "client/client_array.h"
#include "client/client_array_append.h"
#include "dfs/diff/diff_hint.h"
#include "dfs/names/dfs_voucher.h"
#include "dfs/session/dfs_session.h"
#include "dfs/session/read_leases.h"

enum io_kind { IO_READ, IO_WRITE };

/** A read or write under way: what the array call points to, until it is done. */
struct file_io {
	daos_array_iod_t iod;
	daos_range_t     range;
	daos_size_t     *ret_bytes; /* NULL: not wanted, or the caller is not there any more */

	struct dfs_loss_mark examined; /* of a read; zeroed for a write */
};

static daos_size_t
sgl_bytes(const d_sg_list_t *sgl)
{
	daos_size_t bytes = 0;

	for (uint32_t i = 0; i < sgl->sg_nr; i++)
		bytes += sgl->sg_iovs[i].iov_len;
	return bytes;
}

static int
io_check(const dfs_t *dfs, dfs_obj_t *obj, const d_sg_list_t *sgl, enum io_kind kind)
{
	if (dfs == NULL || obj == NULL || sgl == NULL || (sgl->sg_nr > 0 && sgl->sg_iovs == NULL))
		return EINVAL;
	if (!S_ISREG(obj->mode))
		return EINVAL;
	if (kind == IO_WRITE && (!dfs->writable || obj->flags == O_RDONLY))
		return EPERM;
	if (kind == IO_READ && obj->flags == O_WRONLY)
		return EPERM;
	return obj->is_kept ? dfs_session_confirm_pin(obj) : 0;
}

static int
io_done(void *arg, daos_event_t *ev, int rc)
{
	struct file_io *io = arg;

	(void)ev;
	if (rc == 0 && io->ret_bytes != NULL) {
		rc = dfs_loss_check_since(&io->examined);
		*io->ret_bytes = rc == 0 ? io->iod.arr_nr_read : 0;
	}
	free(io);
	return rc;
}

/** @param examined, ret_bytes  only of a read */
static int
io_start(dfs_obj_t *obj, const daos_array_iod_t *iod, const daos_range_t *range, d_sg_list_t *sgl, enum io_kind kind,
	 const struct dfs_loss_mark *examined, daos_size_t *ret_bytes, daos_event_t *ev)
{
	struct file_io *io = calloc(1, sizeof(*io));
	int             rc;

	if (io == NULL)
		return ENOMEM;
	io->iod       = *iod;
	io->ret_bytes = ret_bytes;
	if (kind == IO_READ)
		io->examined = *examined;
	if (range != NULL) {
		io->range       = *range;
		io->iod.arr_rgs = &io->range;
	}
	rc = dc_event_prepend_cb(ev, io_done, io);
	if (rc != 0) {
		free(io);
		return daos_der2errno(rc);
	}
	daos_event_errno_rc(ev);
	rc = kind == IO_WRITE ? daos_array_write(obj->oh, DAOS_TX_NONE, &io->iod, sgl, ev)
			      : daos_array_read(obj->oh, DAOS_TX_NONE, &io->iod, sgl, ev);
	if (rc != 0)
		io->ret_bytes = NULL; /* not started: the event frees @io at its next use */
	return daos_der2errno(rc);
}

/** Writes, or punches if @sgl is NULL. */
static int
ranges_change(dfs_obj_t *obj, daos_array_iod_t *iod, d_sg_list_t *sgl)
{
	struct dfs_vouchers *vouchers = dfs_vouchers_get();

	if (vouchers != NULL)
		return dfs_vouchers_redeem(obj->dfs, vouchers)
			       ?: daos_der2errno(client_array_change(obj->oh, iod, sgl, vouchers->ranges, vouchers->range_nr));
	return daos_der2errno(sgl == NULL ? daos_array_punch(obj->oh, DAOS_TX_NONE, iod, NULL)
					  : daos_array_write(obj->oh, DAOS_TX_NONE, iod, sgl, NULL));
}

/** One range, or else those of @iod. */
static int
io_run(dfs_obj_t *obj, daos_array_iod_t *iod, const daos_range_t *range, d_sg_list_t *sgl, enum io_kind kind,
       daos_size_t *ret_bytes)
{
	int rc;

	if (range != NULL)
		iod->arr_rgs = (daos_range_t *)range;
	if (kind == IO_WRITE)
		return ranges_change(obj, iod, sgl);
	rc = daos_array_read(obj->oh, DAOS_TX_NONE, iod, sgl, NULL);
	if (rc == 0 && ret_bytes != NULL)
		*ret_bytes = iod->arr_nr_read;
	return daos_der2errno(rc);
}

static int
losses_check(dfs_obj_t *obj, const daos_range_t *ranges, daos_size_t nr)
{
	int rc = dfs_loss_check_end(obj);

	for (daos_size_t i = 0; i < nr && ranges != NULL && rc == 0; i++)
		rc = dfs_loss_check_holes(obj, ranges[i]);
	return rc;
}

/** A kept file is checked after its I/O, with requests that a callback cannot wait for. So the call waits, and ends @ev itself. */
static int
event_end(daos_event_t *ev, int error)
{
	int rc;

	if (ev == NULL || error != 0)
		return error;
	rc = dc_event_launch(ev);
	if (rc == 0)
		dc_event_complete(ev, 0);
	return daos_der2errno(rc);
}

/** The engines hold back the change of an evicted client until it has joined again. The file may have been freed by then. */
static int
change_confirm(dfs_obj_t *obj, int rc)
{
	return rc == 0 && obj->is_kept ? dfs_session_confirm_pin(obj) : rc;
}

/** A read that waits looks for lost data afterwards, when it knows whether it has met a hole, and has the newest pool map. */
static int
read_run(dfs_obj_t *obj, daos_array_iod_t *iod, const daos_range_t *range, d_sg_list_t *sgl, daos_size_t *ret_bytes,
	 daos_event_t *ev)
{
	const daos_range_t *ranges = range != NULL ? range : iod->arr_rgs;
	uint64_t            hole_read_nr;
	bool                has_hole;
	int                 rc;

	if (ev != NULL && !obj->is_kept) {
		struct dfs_loss_mark examined = dfs_loss_mark_take(obj);

		return losses_check(obj, ranges, iod->arr_nr) ?: io_start(obj, iod, range, sgl, IO_READ, &examined, ret_bytes, ev);
	}
	hole_read_nr = dfs_file_hole_read_nr(obj);
	rc = io_run(obj, iod, range, sgl, IO_READ, ret_bytes);
	has_hole = dfs_file_hole_read_nr(obj) != hole_read_nr;
	if (rc == 0)
		rc = losses_check(obj, ranges, has_hole ? iod->arr_nr : 0);
	if (rc == 0 && obj->is_kept && (has_hole || iod->arr_nr_short_read > 0))
		rc = dfs_session_confirm_data(obj);
	return event_end(ev, rc);
}

int
dfs_read(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_size_t *read_size,
	 daos_event_t *ev)
{
	daos_array_iod_t iod = {.arr_nr = 1};
	daos_range_t     range;
	int              rc;

	rc = read_size == NULL ? EINVAL : io_check(dfs, obj, sgl, IO_READ);
	if (rc != 0)
		return rc;
	rc = wb_read(obj, ev == NULL ? sgl : NULL, off, read_size);
	if (rc != WB_NOT_CACHED)
		return rc;
	range = (daos_range_t){.rg_idx = off, .rg_len = sgl_bytes(sgl)};
	if (range.rg_len == 0)
		iod.arr_nr = 0;
	return read_run(obj, &iod, &range, sgl, read_size, ev);
}

int
dfs_readx(dfs_t *dfs, dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_size_t *read_size,
	  daos_event_t *ev)
{
	daos_array_iod_t aiod;
	int              rc;

	rc = iod == NULL || read_size == NULL ? EINVAL : io_check(dfs, obj, sgl, IO_READ);
	if (rc == 0)
		rc = wb_obj_uncache(obj);
	if (rc != 0)
		return rc;
	aiod = (daos_array_iod_t){.arr_nr = iod->iod_nr, .arr_rgs = iod->iod_rgs};
	return read_run(obj, &aiod, NULL, sgl, read_size, ev);
}

/** Sizes are signed for who asks with stat(). */
static bool
is_too_far(const daos_range_t *range)
{
	return range->rg_idx > INT64_MAX || range->rg_len > INT64_MAX - range->rg_idx;
}

/** @param end  of the range that ends last, or 0 */
static int
write_run(dfs_obj_t *obj, daos_array_iod_t *iod, const daos_range_t *range, daos_size_t end, d_sg_list_t *sgl, daos_event_t *ev)
{
	int rc = wb_obj_uncache(obj);

	if (rc == 0)
		rc = dfs_charge_write(obj, end);
	if (rc != 0)
		return rc;
	dfs_loss_before_write(obj);
	if (ev != NULL && !obj->is_kept) {
		if (dfs_hint_is_due(obj) && end > 0)
			dfs_hint_store(obj);
		return io_start(obj, iod, range, sgl, IO_WRITE, NULL, NULL, ev); /* @obj may be gone afterwards */
	}
	rc = io_run(obj, iod, range, sgl, IO_WRITE, NULL);
	if (rc == ENOSPC && dfs_reap_for_space(obj->dfs))
		rc = io_run(obj, iod, range, sgl, IO_WRITE, NULL);
	if (rc == ENOSPC)
		dfs_file_note_no_space(obj);
	dfs_charge_wrote(obj);
	return event_end(ev, change_confirm(obj, dfs_hint_after(obj, rc)));
}

static daos_size_t
end_of(const daos_range_t *range)
{
	return range->rg_len == 0 ? 0 : range->rg_idx + range->rg_len;
}

int
dfs_write(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_event_t *ev)
{
	daos_array_iod_t iod = {.arr_nr = 1};
	daos_range_t     range;
	int              rc;

	rc = io_check(dfs, obj, sgl, IO_WRITE);
	if (rc != 0)
		return rc;
	range = (daos_range_t){.rg_idx = off, .rg_len = sgl_bytes(sgl)};
	if (is_too_far(&range))
		return EFBIG;
	dfs_file_note_write(obj, off, range.rg_len);
	rc = ev == NULL ? wb_write(obj, sgl, &off) : WB_NOT_CACHED;
	if (rc != WB_NOT_CACHED)
		return rc;
	if (range.rg_len == 0)
		iod.arr_nr = 0;
	return write_run(obj, &iod, &range, end_of(&range), sgl, ev);
}

int
dfs_writex(dfs_t *dfs, dfs_obj_t *obj, dfs_iod_t *iod, d_sg_list_t *sgl, daos_event_t *ev)
{
	daos_array_iod_t aiod;
	daos_size_t      end = 0;
	int              rc;

	rc = iod == NULL ? EINVAL : io_check(dfs, obj, sgl, IO_WRITE);
	for (daos_size_t i = 0; rc == 0 && iod->iod_rgs != NULL && i < iod->iod_nr; i++) {
		rc = is_too_far(&iod->iod_rgs[i]) ? EFBIG : 0;
		end = MAX_OF(end, end_of(&iod->iod_rgs[i]));
		dfs_file_note_write(obj, iod->iod_rgs[i].rg_idx, iod->iod_rgs[i].rg_len);
	}
	if (rc != 0)
		return rc;
	aiod = (daos_array_iod_t){.arr_nr = iod->iod_nr, .arr_rgs = iod->iod_rgs};
	return write_run(obj, &aiod, NULL, end, sgl, ev);
}

/* ---- sizes and holes ---- */

int
dfs_get_size(dfs_t *dfs, dfs_obj_t *obj, daos_size_t *size)
{
	int rc = dfs == NULL || obj == NULL || size == NULL || !S_ISREG(obj->mode) ? EINVAL : wb_obj_uncache(obj);
	uint64_t end = rc == 0 ? read_memo_get_end(obj) : 0;

	if (rc != 0)
		return rc;
	if (end == CLIENT_ARRAY_END_UNKNOWN)
		rc = daos_der2errno(daos_array_get_size(obj->oh, DAOS_TX_NONE, size, NULL));
	else
		*size = end;
	return rc == 0 && obj->is_kept ? dfs_session_confirm_data(obj) : rc;
}

int
dfs_get_size_by_oid(dfs_t *dfs, daos_obj_id_t oid, daos_size_t chunk_size, daos_size_t *size)
{
	daos_handle_t oh;
	int           rc;

	if (dfs == NULL || size == NULL || !daos_is_array(oid))
		return EINVAL;
	rc = dfs_array_open(dfs, oid, DAOS_OO_RO, chunk_size != 0 ? chunk_size : dfs->attr.da_chunk_size, &oh);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = daos_array_get_size(oh, DAOS_TX_NONE, size, NULL);
	daos_array_close(oh, NULL);
	return daos_der2errno(rc);
}

static struct array_size_vouchers *
size_vouchers(void)
{
	return dfs_vouchers_get() == NULL ? NULL : &dfs_vouchers_get()->size;
}

static int
array_truncate(daos_handle_t oh, uint64_t size)
{
	return client_array_truncate(oh, size, size_vouchers());
}

static int
array_extend(daos_handle_t oh, uint64_t size)
{
	return client_array_extend(oh, size, size_vouchers());
}

static int
size_change(dfs_obj_t *obj, daos_size_t size, int (*fn)(daos_handle_t oh, uint64_t size))
{
	return dfs_vouchers_redeem(obj->dfs, dfs_vouchers_get()) ?: dfs_charge_resize(obj, size, fn);
}

int
dfs_size_set(dfs_obj_t *obj, daos_size_t size)
{
	int rc = wb_truncate(obj, size);

	if (rc != WB_NOT_CACHED)
		return rc;
	if (size == 0 && !client_array_is_head(obj->oid) && obj->findable_ns == DFS_HINT_STORED) /* This punches the hint, too. */
		obj->findable_ns = 0;
	dfs_loss_before_write(obj);
	rc = size_change(obj, size, array_truncate) ?: dfs_loss_punched(obj, size, UINT64_MAX);
	return change_confirm(obj, dfs_hint_after(obj, rc));
}

static int
punch_chunks(dfs_obj_t *obj, daos_off_t offset, daos_size_t len)
{
	daos_range_t     range = {.rg_idx = offset, .rg_len = len};
	daos_array_iod_t iod   = {.arr_nr = 1, .arr_rgs = &range};

	if (len == 0)
		return 0;
	if (dfs_vouchers_get() != NULL)
		dfs_vouchers_get()->hole_at = offset + 1;
	return dfs_hint_after(obj, ranges_change(obj, &iod, NULL));
}

/** Each chunk that is punched is a request, whether it exists or not: holes in a long range are skipped. */
static int
punch_data(dfs_obj_t *obj, daos_off_t offset, daos_size_t len)
{
	daos_size_t step = MIN_OF(obj->chunk_size, DFS_MAX_FSIZE / DFS_PUNCH_CHUNK_NR) * DFS_PUNCH_CHUNK_NR;
	daos_off_t  end = offset + len;
	int         rc = 0;

	if (dfs_vouchers_get() != NULL && dfs_vouchers_get()->hole_at > offset && dfs_vouchers_get()->hole_at <= end) {
		offset = dfs_vouchers_get()->hole_at - 1;
		len = MIN_OF(end - offset, step);
		rc = punch_chunks(obj, offset, len);
		offset += len;
	}
	while (rc == 0 && end - offset > step) {
		rc = client_array_seek(obj->oh, offset, true, &offset);
		if (rc == -DER_NONEXIST || (rc == 0 && offset >= end))
			return 0;
		len = MIN_OF(end - offset, step);
		rc = rc != 0 ? daos_der2errno(rc) : punch_chunks(obj, offset, len);
		offset += len;
	}
	return rc != 0 ? rc : punch_chunks(obj, offset, end - offset);
}

static int
punch_range(dfs_obj_t *obj, daos_off_t offset, daos_size_t len)
{
	dfs_loss_before_write(obj);
	return change_confirm(obj, punch_data(obj, offset, len) ?: dfs_loss_punched(obj, offset, offset + len));
}

int
dfs_punch(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len)
{
	static const d_sg_list_t none;
	daos_size_t              size;
	int                      rc;

	rc = io_check(dfs, obj, &none, IO_WRITE);
	if (rc != 0)
		return rc;
	if (len == DFS_MAX_FSIZE)
		return offset > INT64_MAX ? EFBIG : dfs_size_set(obj, offset);
	rc = dfs_get_size(dfs, obj, &size);
	if (rc != 0 || offset >= size)
		return rc;
	if (len >= size - offset) /* A lost end may lie behind the range. */
		return dfs_loss_check_end(obj) ?: dfs_size_set(obj, offset);
	return punch_range(obj, offset, len);
}

/** The file ends at its last byte, so a hole at the end gets a zero there. */
int
dfs_punch_hole(dfs_t *dfs, dfs_obj_t *obj, daos_off_t offset, daos_size_t len)
{
	static const d_sg_list_t none;
	char                     zero = 0;
	d_iov_t                  iov;
	d_sg_list_t              sgl = {.sg_nr = 1, .sg_iovs = &iov};
	struct dfs_vouchers     *vouchers = dfs_vouchers_get();
	daos_size_t              size;
	int                      rc;

	rc = io_check(dfs, obj, &none, IO_WRITE);
	if (rc == 0)
		rc = dfs_get_size(dfs, obj, &size);
	if (rc == 0 && vouchers != NULL) {
		if (vouchers->hole_size == 0)
			vouchers->hole_size = size + 1;
		size = vouchers->hole_size - 1;
	}
	if (rc != 0 || offset >= size || len == 0)
		return rc;
	if (len < size - offset)
		return punch_range(obj, offset, len);
	d_iov_set(&iov, &zero, 1);
	if (vouchers == NULL || vouchers->hole_at == 0) /* The punches have taken the voucher of this write. */
		rc = dfs_write(dfs, obj, &sgl, size - 1, NULL);
	return rc == 0 ? punch_range(obj, offset, size - 1 - offset) : rc;
}

struct end_check {
	dfs_obj_t *file;
	int        error; /* As a DER, it could pass for a reason to try again. */
};

/** The search for the end may have brought the news of a loss. */
static int
end_verify(void *arg)
{
	struct end_check *check = arg;

	dfs_loss_before_write(check->file);
	check->error = dfs_loss_check_end(check->file);
	return check->error == 0 ? 0 : -DER_CANCELED;
}

/** A mount that is alone on a file knows where its last append has ended. */
static int
append_stored(dfs_obj_t *obj, const void *buf, size_t bytes, daos_off_t *ret_off)
{
	struct read_mark mark = read_mark_take(obj->dfs, obj->oid);
	struct end_check check = {obj};
	int              rc;

	*ret_off = read_memo_get_end(obj);
	rc = client_array_append(obj->oh, buf, bytes, ret_off, end_verify, &check);
	if (rc == 0)
		read_memo_put_end(obj->dfs, &mark, *ret_off + bytes);
	return check.error ?: daos_der2errno(rc);
}

int
dfs_append(dfs_t *dfs, dfs_obj_t *obj, const void *buf, size_t bytes, daos_off_t *ret_off, size_t *ret_bytes)
{
	static const d_sg_list_t none;
	daos_size_t              size = 0;
	d_iov_t                  iov;
	int                      rc = io_check(dfs, obj, &none, IO_WRITE);

	d_iov_set(&iov, (void *)buf, bytes);
	*ret_off = WB_AT_END;
	*ret_bytes = bytes;
	if (rc == 0)
		rc = wb_write(obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, ret_off);
	if (rc == 0)
		dfs_file_note_write(obj, *ret_off, bytes);
	if (rc != WB_NOT_CACHED)
		return rc;
	*ret_bytes = bytes = client_array_append_fit(obj->oh, bytes);
	dfs_loss_before_write(obj);
	rc = dfs_loss_check_end(obj);
	if (rc == 0 && dfs_may_have_quotas(dfs))
		rc = dfs_get_size(dfs, obj, &size);
	if (rc == 0)
		rc = dfs_charge_write(obj, size + bytes);
	if (rc != 0)
		return rc;
	rc = append_stored(obj, buf, bytes, ret_off);
	if (rc == ENOSPC && dfs_reap_for_space(dfs))
		rc = append_stored(obj, buf, bytes, ret_off);
	if (rc == 0)
		dfs_file_note_write(obj, *ret_off, *ret_bytes);
	else if (rc == ENOSPC)
		dfs_file_note_no_space(obj);
	dfs_charge_wrote(obj);
	return dfs_hint_after(obj, rc);
}

int
dfs_seek(dfs_t *dfs, dfs_obj_t *obj, daos_off_t from, bool data, daos_off_t *ret_off)
{
	daos_size_t size;
	int         rc;

	rc = dfs_get_size(dfs, obj, &size);
	if (rc != 0)
		return rc;
	rc = from >= size ? -DER_NONEXIST : client_array_seek(obj->oh, from, data, ret_off);
	if (rc == 0 && data && *ret_off > from) /* A program that skips lost data would copy it as zeros. */
		return losses_check(obj, &(daos_range_t){.rg_idx = from, .rg_len = *ret_off - from}, 1);
	if (rc != 0 && rc != -DER_NONEXIST)
		return daos_der2errno(rc);
	return dfs_loss_check_end(obj) ?: rc == 0 ? 0 : ENXIO;
}

int
dfs_extend(dfs_t *dfs, dfs_obj_t *obj, daos_size_t size)
{
	static const d_sg_list_t none;
	int                      rc = io_check(dfs, obj, &none, IO_WRITE);

	if (rc == 0 && size > INT64_MAX)
		rc = EFBIG;
	if (rc == 0)
		rc = wb_obj_uncache(obj);
	if (rc == 0)
		dfs_loss_before_write(obj);
	return rc != 0 ? rc : dfs_hint_after(obj, size_change(obj, size, array_extend));
}

int
dfs_missing(dfs_t *dfs, dfs_obj_t *obj, daos_off_t from, daos_size_t len, daos_size_t *ret_bytes)
{
	int rc;

	if (dfs == NULL || obj == NULL || !S_ISREG(obj->mode) || from > INT64_MAX || len > INT64_MAX - from)
		return EINVAL;
	rc = wb_obj_uncache(obj);
	return rc != 0 ? rc : daos_der2errno(client_array_missing(obj->oh, from, len, ret_bytes));
}

int
dfs_sync(dfs_t *dfs)
{
	int rc = dfs == NULL ? EINVAL : dfs_write_check(dfs);

	if (rc == 0)
		rc = wb_flush_all(dfs); /* without leases what was acknowledged is durable */
	return rc != 0 ? rc : dfs_quota_sync(dfs);
}
