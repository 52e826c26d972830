/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Several requests that one ULT starts, and then waits for. */
#pragma once

#include "bio/bio.h"
#include "ult/ult.h"

/** Zeroed: none was started. */
struct bio_group {
	uint32_t            pending;
	int                 rc; /**< the first failure; no request is started after it */
	bool                waiting;
	struct ult_eventual done;
};

/** As bio_readv_async() and bio_writev_async(); bio_group_wait() tells what failed. */
void bio_group_read(struct bio_group *group, struct bio_blob *blob, uint64_t off, const struct iovec *iov, int nr);
void bio_group_write(struct bio_group *group, struct bio_blob *blob, uint64_t off, const struct iovec *iov, int nr);
/** The device gets what was started on @blob at once, not when the caller waits. */
void bio_group_submit(struct bio_blob *blob);
/** Until all have ended, failed or not. */
MAY_YIELD int bio_group_wait(struct bio_group *group) MUST_CHECK;
