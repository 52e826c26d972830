/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An append can store a receipt with its bytes. After a crash, that tells its bytes from equal ones of another client. */
#pragma once

#include <daos_types.h>
#include "base/util.h"

/** It belongs in memory that outlives the process. A writer has one append in flight for each array. */
struct client_array_receipt {
	uint64_t         writer, serial;
	_Atomic uint64_t off; /**< of the last attempt, which sets it before it sends anything */
};

/** The appends through @oh use @receipt from now on. If that is NULL, they stop using @old. */
void client_array_receipt_set(daos_handle_t oh, struct client_array_receipt *old, struct client_array_receipt *receipt);
/**
 * Finds the append of a dead process, whose handles are closed. NONEXIST: it had no effect
 * @param bytes  [in] how many it was given [out] how many it has stored
 */
int client_array_receipt_redeem(daos_handle_t oh, const struct client_array_receipt *receipt, size_t *bytes) MUST_CHECK;
