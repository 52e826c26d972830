/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The client's part of erasure coding. If members read the values from the client's memory, the client computes the parity and
 * appends it to the values. If the values travel inside the request, each member computes what it needs. The replica members serve
 * all reads (ec_read.c).
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/client/obj_client_int.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "object/csum/csum_late.h"

void
obj_ec_update_name(struct obj_op *op)
{
	if (op->obj->ec.data_nr != 0)
		op->rooms = (struct crt_u64_array){.nr = 1, .v = &op->obj->ec_cell_bytes};
}

static struct obj_ec_walk
walk_of(const struct obj_op *op, d_iov_t seals)
{
	const daos_obj_rw_t *args = op->args;

	return (struct obj_ec_walk){.ec = &op->obj->ec, .nr = args->nr, .iods = args->iods, .seals = seals};
}

/**
 * Returns the offset of the parity in the operation's buffer. The buffer holds the request's `rooms` (the cell size and the
 * checksums), then the parity, then the late checksums at the end of the bulk.
 */
static size_t
parity_off(uint32_t room_nr)
{
	return align_up(room_nr * sizeof(uint64_t), (size_t)64);
}

static int
encode_late(struct obj_op *op)
{
	struct obj_ec_walk update = walk_of(op, (d_iov_t){0});
	char              *parity = (char *)op->buf + parity_off(op->rooms.nr);
	int                rc = obj_ec_encode(update, &op->late_values, parity, op->rooms.v + 1);

	if (rc == 0)
		obj_late_put(parity + update.ec->parity_nr * obj_ec_slot_bytes(update), op->rooms.v + 1,
			     (op->rooms.nr - 1) * sizeof(uint64_t));
	return rc;
}

int
obj_ec_update_encode(struct obj_op *op, d_iov_t seals, d_sg_list_t *values)
{
	struct obj_ec_walk update = walk_of(op, seals);
	uint64_t           slot_bytes = obj_ec_slot_bytes(update), parity_bytes = update.ec->parity_nr * slot_bytes;
	uint32_t           sum_nr = obj_ec_sum_nr(&update);
	bool               late = seals.iov_buf == NULL && obj_late_pays(update.ec->data_nr * slot_bytes);
	uint64_t           late_bytes = late ? obj_late_bytes(sum_nr * sizeof(uint64_t)) : 0;
	char              *parity;
	int                rc = 0;

	D_ASSERT(op->buf == NULL);
	if (parity_bytes == 0)
		return 0;
	op->buf = aligned_alloc(64, align_up(parity_off(1 + sum_nr) + parity_bytes + late_bytes, (uint64_t)64));
	if (op->buf == NULL)
		return -DER_NOMEM;
	parity = (char *)op->buf + parity_off(1 + sum_nr);
	memset(parity + parity_bytes, 0, late_bytes);
	op->rooms = (struct crt_u64_array){.nr = 1 + sum_nr, .v = memset(op->buf, 0, parity_off(1 + sum_nr))};
	op->rooms.v[0] = update.ec->cell_bytes;
	if (late)
		obj_op_set_late(op, encode_late, values);
	else
		rc = obj_ec_encode(update, values, parity, op->rooms.v + 1);
	d_iov_set(&values->sg_iovs[values->sg_nr++], parity, parity_bytes + late_bytes);
	return rc;
}
