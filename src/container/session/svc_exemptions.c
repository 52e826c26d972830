/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * In a container without sessions, no file is kept open. A handle there can be *exempt* from questions, so that a parallel job
 * removes files without the service. The first notice of the handle (cont_notice.h) ends that, and the reply to each removal shows
 * whether there was one.
 *
 * A container never has both a session and a handle with CONT_HDL_EXEMPT. The flag stays until all engines have confirmed the
 * notice, so a later request or leader repeats an interrupted attempt.
 */
#include <daos_errno.h>
#include "container/cont_notice.h"
#include "container/session/svc_session.h"

MAY_YIELD int
svc_exemption_grant(struct svc_request *req)
{
	struct cont_hdl_df hdl;
	struct rdb_tx     *tx;
	int                rc = d_list_empty(&req->roster->sessions) ? pool_tx_begin(req->roster->svc, true, &tx) : -DER_EXIST;

	if (rc != 0)
		return rc;
	rc = cont_hdl_check(tx, req->in->cont.b, req->in->cont_hdl.b, SEC_CONT_CAPA_WRITE_DATA, &hdl);
	if (rc == 0 && (hdl.flags >> CONT_NOTICE_SHIFT != 0 || !(hdl.flags & CONT_HDL_KNOWS_SESSIONS)))
		rc = -DER_EXIST;
	if (rc == 0 && !(hdl.flags & CONT_HDL_EXEMPT)) { /* The processes of a job share one handle. */
		hdl.flags |= CONT_HDL_EXEMPT;
		rc = cont_hdl_put(tx, req->in->cont_hdl.b, &hdl);
	}
	return pool_tx_end(req->roster->svc, tx, true, rc);
}

enum ending_step { ENDING_NOTIFY, ENDING_FORGET };

MAY_YIELD static int
hdl_end(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t uuid, struct cont_hdl_df *hdl, enum ending_step step)
{
	if (step == ENDING_FORGET) {
		hdl->flags &= ~CONT_HDL_EXEMPT;
		return cont_hdl_put(tx, uuid, hdl);
	}
	cont_hdl_notice_raise(hdl);
	return cont_holders_outdate(svc, uuid) ?: cont_hdl_put(tx, uuid, hdl);
}

/** Errors: ALREADY no handle is exempt */
MAY_YIELD static int
hdls_end(struct svc_roster *roster, enum ending_step step)
{
	struct cont_hdls   hdls = {0};
	struct cont_hdl_df hdl;
	struct rdb_tx     *tx;
	uint32_t           nr = 0;
	int                rc = pool_tx_begin(roster->svc, true, &tx);

	if (rc != 0)
		return rc;
	rdb_tx_set_level(tx, RDB_URGENT); /* A mount must work while the service is full. */
	rc = cont_hdls_find(tx, roster->cont, NULL, 0, &hdls);
	for (uint32_t i = 0; rc == 0 && i < hdls.nr; i++) {
		rc = cont_hdl_get(tx, hdls.v[i], &hdl);
		if (rc == 0 && (hdl.flags & CONT_HDL_EXEMPT)) {
			rc = hdl_end(roster->svc, tx, hdls.v[i], &hdl, step);
			nr++;
		}
	}
	free(hdls.v);
	return pool_tx_end(roster->svc, tx, true, rc == 0 && nr == 0 ? -DER_ALREADY : rc);
}

MAY_YIELD int
svc_exemptions_end(struct svc_roster *roster)
{
	int rc = d_list_empty(&roster->sessions) ? hdls_end(roster, ENDING_NOTIFY) : -DER_ALREADY;

	if (rc == 0)
		rc = cont_holders_drain(roster->svc) ?: hdls_end(roster, ENDING_FORGET);
	return rc == -DER_ALREADY ? 0 : rc;
}
