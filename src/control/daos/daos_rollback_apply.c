/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Carrying out the steps of a rollback. */
#include <stdlib.h>

#include "control/daos/daos_rollback.h"

static int
copy_piece(const struct rollback_plan *plan, daos_handle_t oh, struct rollback_step *step, daos_recx_t piece)
{
	daos_iod_t  iod = {.iod_name = step->akey, .iod_type = DAOS_IOD_SINGLE, .iod_size = step->rec_bytes, .iod_nr = 1};
	size_t      bytes = piece.rx_nr * step->rec_bytes;
	void       *buf = malloc(bytes);
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc;

	if (buf == NULL)
		return -DER_NOMEM;
	if (step->kind == STEP_COPY_EXTENT) {
		iod.iod_type = DAOS_IOD_ARRAY;
		iod.iod_recxs = &piece;
	}
	d_iov_set(&iov, buf, bytes);
	rc = daos_obj_fetch(oh, plan->snap, 0, &step->dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc == 0 && (iod.iod_size != step->rec_bytes || iov.iov_len != bytes))
		rc = -DER_DATA_LOSS; /* the snapshot no longer has what it listed */
	if (rc == 0)
		rc = daos_obj_update(oh, DAOS_TX_NONE, 0, &step->dkey, 1, &iod, &sgl, NULL);
	free(buf);
	return rc;
}

/** Pieces end at multiples of their size, so that they do not cut the stripes of an erasure code. */
static int
copy_records(const struct rollback_plan *plan, daos_handle_t oh, struct rollback_step *step)
{
	uint64_t    piece_nr = MAX_OF(ROLLBACK_PIECE_BYTES / step->rec_bytes, 1u), end = step->recx.rx_idx + step->recx.rx_nr;
	daos_recx_t piece = step->recx;
	int         rc = 0;

	for (; rc == 0 && piece.rx_idx < end; piece.rx_idx += piece.rx_nr) {
		piece.rx_nr = MIN_OF(end - piece.rx_idx, piece_nr - piece.rx_idx % piece_nr);
		rc = copy_piece(plan, oh, step, piece);
	}
	return rc;
}

static int
apply_step(const struct rollback_plan *plan, daos_handle_t oh, struct rollback_step *step)
{
	daos_iod_t hole = {.iod_name = step->akey, .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &step->recx};

	switch (step->kind) {
	case STEP_PUNCH_OBJECT:
		return daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL);
	case STEP_PUNCH_DKEY:
		return daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &step->dkey, NULL);
	case STEP_PUNCH_AKEY:
	case STEP_EMPTY_ARRAY:
		return daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &step->dkey, 1, &step->akey, NULL);
	case STEP_PUNCH_EXTENT:
		return daos_obj_update(oh, DAOS_TX_NONE, 0, &step->dkey, 1, &hole, &(d_sg_list_t){0}, NULL);
	default:
		return copy_records(plan, oh, step);
	}
}

static bool
is_in_copy_phase(const struct rollback_step *step)
{
	return rollback_step_copies(step) || step->kind == STEP_EMPTY_ARRAY;
}

static int
apply_phase(const struct rollback_plan *plan, bool copies)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < plan->nr;) {
		daos_obj_id_t oid = plan->v[i].oid;
		daos_handle_t oh;

		rc = daos_obj_open(plan->coh, oid, DAOS_OO_RW, &oh, NULL);
		if (rc != 0)
			break;
		for (; rc == 0 && i < plan->nr && plan->v[i].oid.hi == oid.hi && plan->v[i].oid.lo == oid.lo; i++)
			if (is_in_copy_phase(&plan->v[i]) == copies)
				rc = apply_step(plan, oh, &plan->v[i]);
		(void)daos_obj_close(oh, NULL);
	}
	return rc;
}

int
rollback_apply(const struct rollback_plan *plan, enum rollback_order order)
{
	int rc = apply_phase(plan, order == COPIES_FIRST);

	return rc != 0 ? rc : apply_phase(plan, order != COPIES_FIRST);
}
