/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The client's part of erasure code. It computes the parity of what members read from its memory, and offers it behind the values.
 * Of values that travel in the request each member computes what it needs. Reading is the keepers' business (obj_ec_read.c).
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/obj_client_int.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"

void
obj_ec_update_name(struct obj_op *op)
{
	if (op->obj->ec.data_nr != 0)
		op->rooms = (struct crt_u64_array){.nr = 1, .v = &op->obj->ec_cell_bytes};
}

int
obj_ec_update_encode(struct obj_op *op, d_iov_t seals, d_sg_list_t *values)
{
	const daos_obj_rw_t *args = op->args;
	struct obj_ec_walk   update = {.ec = &op->obj->ec, .nr = args->nr, .iods = args->iods, .seals = seals};
	uint64_t             parity_bytes = update.ec->parity_nr * obj_ec_slot_bytes(update);
	uint32_t             room_nr = 1 + obj_ec_sum_nr(&update);
	size_t               head_bytes = align_up(room_nr * sizeof(uint64_t), (size_t)64);
	char                *parity;
	int                  rc;

	D_ASSERT(op->buf == NULL);
	if (parity_bytes == 0)
		return 0;
	op->buf = aligned_alloc(64, align_up(head_bytes + parity_bytes, (uint64_t)64));
	if (op->buf == NULL)
		return -DER_NOMEM;
	parity = (char *)op->buf + head_bytes;
	op->rooms = (struct crt_u64_array){.nr = room_nr, .v = op->buf};
	op->rooms.v[0] = update.ec->cell_bytes;
	rc = obj_ec_encode(update, values, parity, op->rooms.v + 1);
	d_iov_set(&values->sg_iovs[values->sg_nr++], parity, parity_bytes);
	return rc;
}
