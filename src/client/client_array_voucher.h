/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Changes of an array that can be repeated after a crash. The repetition gets the vouchers (dc_voucher.h) of the first run, and
 * leaves out what that has carried out. No voucher may be in the state DC_VOUCHER_SENT. With NULL, these are the plain calls.
 * The structs are a part of dfuse's saved state, so their layout must not change.
 */
#pragma once

#include <daos_array.h>
#include "base/util.h"
#include "dc/dc_voucher.h"

/** For a write or a punch in one chunk. */
struct array_range_voucher {
	struct dc_voucher voucher;
	uint64_t          from, to; /**< the first cell, and the one behind the last */
};

struct array_size_vouchers {
	struct dc_voucher cell; /**< of a new last cell, if punches follow it */
	struct dc_voucher last; /**< of the step after which the array has its size */
};

/**
 * Writes, or punches if @sgl is NULL, and waits. The ranges must ascend and lie within @nr adjacent chunks, or they get no
 * vouchers. A repetition may have fewer ranges.
 */
int client_array_change(daos_handle_t oh, daos_array_iod_t *iod, d_sg_list_t *sgl, struct array_range_voucher *vouchers,
			uint32_t nr) MUST_CHECK;
/** daos_array_set_size() that waits. */
int client_array_resize(daos_handle_t oh, uint64_t size, struct array_size_vouchers *vouchers) MUST_CHECK;
/** Sets the size. An append at the same time is removed whole, or follows the new end. */
int client_array_truncate(daos_handle_t oh, uint64_t size, struct array_size_vouchers *vouchers) MUST_CHECK;
/** Makes an array of bytes at least that long: what others write beyond @size at the same time stays. */
int client_array_extend(daos_handle_t oh, uint64_t size, struct array_size_vouchers *vouchers) MUST_CHECK;
