/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of the pool service for a follower's copy (cont_copy.h). */
#pragma once

#include "container/cont_copy.h"
#include "container/cont_internal.h"

/**
 * Checks an open request. A reader of a copy gets its snapshot in the reply.
 * Errors: NO_PERM it would write a copy | RF the copy has no complete snapshot | NOTSUPPORTED the client would ignore the snapshot
 */
MAY_YIELD int cont_copy_admit(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc) MUST_CHECK;
/** For an open with CONT_OPEN_COPY_WRITER: moves an earlier writer from @hdls to the empty list @evicted, or returns -DER_BUSY. */
MAY_YIELD int cont_copy_replace_writer(struct rdb_tx *tx, uint64_t flags, struct cont_hdls *hdls,
				       struct cont_hdls *evicted) MUST_CHECK;
/** Errors: BUSY a snapshot from @lo to @hi is the last complete one of a copy, or an open handle reads it */
MAY_YIELD int cont_copy_check_unused(struct rdb_tx *tx, const uuid_t cont, uint64_t lo, uint64_t hi) MUST_CHECK;
