/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** pool/scrub: starts a pass of the scrubber, or tells how far it is. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/server/pools/server_pool_call.h"
#include "control/server/sysdb/server_db.h"
#include "drpc/drpc_modules.h"

#define PASS_DIGITS 16u

static json_t *
scrub_json(const Mgmt__PoolScrubResp *r)
{
	return json_pack("{s:o, s:b, s:o, s:o, s:o, s:o, s:I, s:I, s:I}", "pass",
			 json_sprintf("%016llx", (unsigned long long)r->since), "finished", r->n_running + r->n_silent == 0,
			 "running_ranks", pool_ranks_json(r->running, r->n_running), "silent_ranks",
			 pool_ranks_json(r->silent, r->n_silent), "absent_ranks", pool_ranks_json(r->absent, r->n_absent),
			 "damaged_ranks", pool_ranks_json(r->damaged, r->n_damaged), "left_bytes", (json_int_t)r->left_bytes,
			 "repaired_blocks", (json_int_t)r->repaired_blocks, "damaged_blocks", (json_int_t)r->damaged_blocks);
}

int
method_pool_scrub(struct server *srv, json_t *req, struct answer *a)
{
	Mgmt__PoolScrubReq         msg = MGMT__POOL_SCRUB_REQ__INIT;
	const Mgmt__PoolScrubResp *resp;
	const char                *pass = db_str(req, "pass");
	struct pool_call           c;
	int                        rc;

	if (json_object_get(req, "pass") != NULL &&
	    (strlen(pass) != PASS_DIGITS || strspn(pass, "0123456789abcdef") != PASS_DIGITS))
		return answer_fail(a, -DER_INVAL, "\"pass\" must come from an earlier response; leave it out to start a pass");
	rc = pool_call_begin(srv, req, &c, a);
	if (rc != 0)
		return rc;
	msg.uuid = (char *)c.rec->uuid;
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	msg.since = strtoull(pass, NULL, 16);
	rc = pool_call_send(&c, DRPC_METHOD_MGMT_POOL_SCRUB, &msg.base, &mgmt__pool_scrub_resp__descriptor, a);
	resp = (const Mgmt__PoolScrubResp *)c.resp;
	if (rc == 0 && resp->n_outdated > 0)
		rc = answer_fail(
			a, -DER_NOTSUPPORTED,
			"rank %u runs a release that cannot scrub on request; upgrade it. The upgraded ranks are scrubbing",
			resp->outdated[0]);
	else if (rc == 0)
		a->response = scrub_json(resp);
	pool_call_end(&c);
	return rc;
}
