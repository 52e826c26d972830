/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Updates and fetches in one call, from and to the caller's own memory. */
#define D_LOGFAC LOG_FAC_VOS

#include <string.h>
#include "base/copy.h"
#include "base/log.h"
#include "vos/vos_io.h"

/** A place in a scatter-gather list. */
struct sgl_pos {
	const d_sg_list_t *sgl;
	uint32_t           iov_idx;
	size_t             off;
};

/** Bytes from here to the end of the current piece; 0 at the end. */
static size_t
sgl_room(struct sgl_pos *pos, bool filled)
{
	while (pos->sgl != NULL && pos->iov_idx < pos->sgl->sg_nr) {
		const d_iov_t *iov = &pos->sgl->sg_iovs[pos->iov_idx];
		size_t         bytes = filled ? iov->iov_len : iov->iov_buf_len;

		if (iov->iov_buf != NULL && pos->off < bytes)
			return bytes - pos->off;
		pos->iov_idx++;
		pos->off = 0;
	}
	return 0;
}

static char *
sgl_at(const struct sgl_pos *pos)
{
	return (char *)pos->sgl->sg_iovs[pos->iov_idx].iov_buf + pos->off;
}

static int
copy_in(d_sg_list_t *to, const d_sg_list_t *from)
{
	struct sgl_pos pos = {.sgl = from};
	uint32_t       i;

	for (i = 0; i < to->sg_nr; i++) {
		size_t done = 0;

		while (done < to->sg_iovs[i].iov_buf_len) {
			size_t n = MIN_OF(sgl_room(&pos, true), to->sg_iovs[i].iov_buf_len - done);

			if (n == 0)
				return -DER_IO_INVAL;
			d_copy((char *)to->sg_iovs[i].iov_buf + done, sgl_at(&pos), n);
			pos.off += n;
			done += n;
		}
	}
	return 0;
}

/** Holes read as zeroes. Sets iov_len and sg_nr_out. */
static int
copy_out(d_sg_list_t *to, const d_sg_list_t *from)
{
	struct sgl_pos pos = {.sgl = to};
	uint32_t       i;

	for (i = 0; i < to->sg_nr; i++)
		to->sg_iovs[i].iov_len = 0;
	for (i = 0; i < from->sg_nr; i++) {
		const d_iov_t *src = &from->sg_iovs[i];
		size_t         done = 0;

		while (done < src->iov_buf_len) {
			size_t n = MIN_OF(sgl_room(&pos, false), src->iov_buf_len - done);

			if (n == 0)
				return -DER_REC2BIG;
			if (src->iov_buf != NULL)
				d_copy(sgl_at(&pos), (char *)src->iov_buf + done, n);
			else
				memset(sgl_at(&pos), 0, n);
			pos.off += n;
			done += n;
			to->sg_iovs[pos.iov_idx].iov_len = pos.off;
		}
	}
	to->sg_nr_out = from->sg_nr == 0 ? 0 : pos.iov_idx + 1;
	return 0;
}

MAY_YIELD int
vos_obj_update(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags,
	       const daos_key_t *dkey, unsigned nr, const daos_iod_t *iods, const d_sg_list_t *sgls)
{
	struct vos_cond cond = {oid, epoch, flags, dkey, nr, iods};

	return vos_obj_update_cond(cont, &cond, sgls);
}

MAY_YIELD int
vos_obj_update_cond(struct vos_cont *cont, const struct vos_cond *cond, const d_sg_list_t *sgls)
{
	struct vos_io *io;
	unsigned       i;
	int            rc;

	rc = vos_aim_warm(cont, &(struct vos_aim){cond->oid, cond->dkey, cond->nr, cond->iods});
	if (rc == 0)
		rc = vos_update_cond_begin(cont, cond, &(struct vos_from){.sgls = sgls}, &io);
	if (rc != 0)
		return rc;
	for (i = 0; i < cond->nr && rc == 0; i++)
		if (vos_io_sgl(io, i)->sg_nr > 0)
			rc = copy_in(vos_io_sgl(io, i), sgls == NULL ? NULL : &sgls[i]);
	return vos_update_end(io, rc);
}

MAY_YIELD int
vos_obj_update_coded(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags, const daos_key_t *dkey,
		     const daos_iod_t *iod, uint32_t code)
{
	struct vos_cond cond = {oid, epoch, flags, dkey, 1, iod, 0};
	struct vos_io  *io;
	int             rc;

	D_ASSERT(iod->iod_nr == 1 && code != 0);
	rc = vos_update_cond_begin(cont, &cond, &(struct vos_from){.codes = &code}, &io);
	return rc != 0 ? rc : vos_update_end(io, 0);
}

static int
iod_copy_out(struct vos_io *io, unsigned idx, daos_iod_t *iod, d_sg_list_t *sgl)
{
	uint64_t asked = iod->iod_size;

	iod->iod_size = vos_io_iod_size(io, idx);
	if (sgl == NULL || sgl->sg_iovs == NULL)
		return 0;
	sgl->sg_nr_out = 0;
	if (iod->iod_type == DAOS_IOD_ARRAY && asked != DAOS_REC_ANY && iod->iod_size != 0 &&
	    asked != iod->iod_size)
		return -DER_REC_SIZE;
	if (iod->iod_size == 0) {
		for (uint32_t i = 0; i < sgl->sg_nr; i++)
			sgl->sg_iovs[i].iov_len = 0;
		return 0;
	}
	return copy_out(sgl, vos_io_sgl(io, idx));
}

MAY_YIELD int
vos_obj_fetch(struct vos_cont *cont, daos_unit_oid_t oid, daos_epoch_t epoch, uint64_t flags,
	      const daos_key_t *dkey, unsigned nr, daos_iod_t *iods, d_sg_list_t *sgls)
{
	struct vos_cond cond = {oid, epoch, flags | VOS_FETCH_OPENED, dkey, nr, iods};
	struct vos_io  *io;
	unsigned        i;
	int             rc;

	rc = vos_fetch_cond_begin(cont, &cond, true, &io);
	if (rc != 0)
		return rc;
	for (i = 0; i < nr && rc == 0; i++)
		rc = iod_copy_out(io, i, &iods[i], sgls == NULL ? NULL : &sgls[i]);
	vos_fetch_end(io);
	return rc;
}
