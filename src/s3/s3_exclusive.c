/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_exclusive.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "platform/platform.h"

#define WAIT_NS  (8 * NSEC_PER_SEC) /* other gateways close an idle bucket within about three seconds */
#define PAUSE_US 100000

static int
query_uuid(struct s3_bucket *b, char ret_id[DAOS_UUID_STR_SIZE])
{
	daos_cont_info_t info = {0};
	daos_handle_t    coh;
	int              rc = dfs_cont_get(b->dfs, &coh);

	if (rc != 0)
		return rc;
	rc = daos_der2errno(daos_cont_query(coh, &info, NULL, NULL));
	(void)dfs_cont_put(b->dfs, coh);
	uuid_unparse_lower(info.ci_uuid, ret_id);
	return rc;
}

/** Opens the container by its UUID, because the name can pass to another bucket. EBUSY: another client has it open */
static int
run_if_alone(struct s3_pool *p, const char *id, s3_alone_fn_t fn, void *arg)
{
	daos_handle_t coh;
	int           rc = daos_der2errno(daos_cont_open(p->poh, id, DAOS_COO_EX, &coh, NULL, NULL));

	if (rc != 0)
		return rc;
	rc = fn(p, id, coh, arg);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

int
s3_bucket_run_alone(struct s3_pool *p, struct s3_bucket *b, s3_alone_fn_t fn, void *arg)
{
	uint64_t until_ns = plat_now_ns() + WAIT_NS;
	char     name[sizeof(b->name)], id[DAOS_UUID_STR_SIZE];
	int      rc = query_uuid(b, id);

	memcpy(name, b->name, sizeof(name));
	s3_bucket_put(p, b);
	if (rc != 0)
		return rc;
	for (;;) {
		pthread_mutex_lock(&p->lock); /* this gateway's requests wait for the outcome */
		s3_bucket_close_unused(p, name);
		rc = run_if_alone(p, id, fn, arg);
		pthread_mutex_unlock(&p->lock);
		if (rc != EBUSY || plat_now_ns() > until_ns)
			return rc;
		usleep(PAUSE_US);
	}
}
