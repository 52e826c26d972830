/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_exclusive.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "platform/platform.h"

#define WAIT_NS  (8 * NSEC_PER_SEC) /* other gateways close an idle bucket within about three seconds */
#define PAUSE_US 100000

struct lone_job {
	char          id[DAOS_UUID_STR_SIZE];
	s3_alone_fn_t fn;
	void         *arg;
	int           result;
};

/** Opens the container by its UUID, because the name can pass to another bucket. -DER_BUSY: another client has it open */
static int
run_exclusively(struct s3_connection *conn, void *arg)
{
	struct lone_job *job = arg;
	daos_handle_t    coh;
	int              rc = daos_cont_open(conn->poh, job->id, DAOS_COO_EX, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	job->result = job->fn(conn->poh, job->id, coh, job->arg);
	(void)daos_cont_close(coh, NULL);
	return 0;
}

static int
run_if_alone(struct s3_pool *p, const char *name, struct lone_job *job)
{
	struct s3_bucket *reservation;
	int               rc = s3_bucket_reserve(p, name, &reservation);

	if (rc != 0)
		return rc;
	rc = daos_der2errno(s3_connector_call(&p->connector, run_exclusively, job));
	s3_bucket_unreserve(reservation);
	return rc != 0 ? rc : job->result;
}

int
s3_bucket_run_alone(struct s3_pool *p, struct s3_bucket *b, s3_alone_fn_t fn, void *arg)
{
	uint64_t        until_ns = plat_now_ns() + WAIT_NS;
	struct lone_job job = {.fn = fn, .arg = arg};
	char            name[sizeof(b->name)];
	int             rc;

	uuid_unparse_lower(b->uuid, job.id);
	memcpy(name, b->name, sizeof(name));
	s3_bucket_put(p, b);
	while ((rc = run_if_alone(p, name, &job)) == EBUSY && plat_now_ns() <= until_ns)
		usleep(PAUSE_US);
	return rc;
}
