/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Several requests that one ULT starts, and then waits for. None calls back while it is being started. */
#define D_LOGFAC LOG_FAC_BIO

#include "bio/bio_group.h"

#include "base/log.h"
#include "bio/bio_int.h"

static void
request_done(void *arg, int rc)
{
	struct bio_group *group = arg;

	D_ASSERT(group->pending > 0);
	if (group->rc == 0)
		group->rc = rc;
	if (--group->pending == 0 && group->waiting)
		ult_eventual_set(&group->done, 0);
}

void
bio_group_read(struct bio_group *group, struct bio_blob *blob, uint64_t off, const struct iovec *iov, int nr)
{
	if (group->rc == 0)
		group->rc = bio_readv_async(blob, off, iov, nr, request_done, group);
	group->pending += group->rc == 0;
}

void
bio_group_write(struct bio_group *group, struct bio_blob *blob, uint64_t off, const struct iovec *iov, int nr)
{
	if (group->rc == 0)
		group->rc = bio_writev_async(blob, off, iov, nr, request_done, group);
	group->pending += group->rc == 0;
}

void
bio_group_submit(struct bio_blob *blob)
{
	if (blob->ctx->has_ring)
		bio_uring_submit(blob->ctx);
}

MAY_YIELD int
bio_group_wait(struct bio_group *group)
{
	if (group->pending > 0) {
		ult_eventual_init(&group->done);
		group->waiting = true;
		(void)ult_eventual_wait(&group->done);
		group->waiting = false;
	}
	return group->rc;
}
