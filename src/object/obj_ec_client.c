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
obj_ec_update_encode(struct obj_op *op, d_sg_list_t *values)
{
	const daos_obj_rw_t *args = op->args;
	const struct obj_ec *ec = &op->obj->ec;
	uint64_t             parity_bytes = ec->parity_nr * obj_ec_slot_bytes(ec, args->nr, args->iods);
	size_t               head_bytes = align_up((1 + ec->data_nr) * sizeof(uint64_t), (size_t)64);
	uint32_t             csums[OBJ_EC_DATA_MAX];
	char                *parity;
	int                  rc;

	D_ASSERT(op->buf == NULL && values->sg_iovs == op->bulk_iovs);
	if (parity_bytes == 0)
		return 0;
	op->buf = aligned_alloc(64, align_up(head_bytes + parity_bytes, (uint64_t)64));
	if (op->buf == NULL)
		return -DER_NOMEM;
	parity = (char *)op->buf + head_bytes;
	rc = obj_ec_encode(ec, args->nr, args->iods, values, parity, csums);
	if (rc != 0)
		return rc;
	op->rooms = (struct crt_u64_array){.nr = 1 + ec->data_nr, .v = op->buf};
	op->rooms.v[0] = ec->cell_bytes;
	for (uint32_t i = 0; i < ec->data_nr; i++)
		op->rooms.v[1 + i] = csums[i];
	d_iov_set(&values->sg_iovs[values->sg_nr++], parity, parity_bytes);
	return 0;
}
