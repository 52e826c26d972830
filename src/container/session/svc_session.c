/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Serves CONT_SESSION: checks the handle, and carries out the request's step. */
#include "container/session/svc_session.h"

#include <daos_errno.h>

MAY_YIELD static int
with_roster_lock(struct svc_request *req, int (*step)(struct svc_request *req))
{
	int rc;

	ult_mutex_lock(&req->roster->lock);
	rc = step(req);
	ult_mutex_unlock(&req->roster->lock);
	return rc;
}

MAY_YIELD static int
news_await(struct svc_request *req, uint64_t until_ns)
{
	for (;;) {
		struct svc_session *session = svc_session_of(req);
		int                 rc = session == NULL ? -DER_EVICTED : svc_questions_reply(req, session);

		if (rc == 0)
			rc = svc_recalls_reply(req, session);
		if (rc != 0 || req->out->files.nr > 0 || req->out->recalls.nr > 0 || plat_now_ns() >= until_ns)
			return rc;
		rc = svc_roster_wait(req->roster, &req->roster->news[req->in->id % SVC_NEWS_NR]);
		if (rc != 0)
			return rc;
	}
}

/** The handle was read before the token is checked. So the reply cannot have a generation that was raised against this session. */
MAY_YIELD static int
renewal_serve(struct svc_request *req)
{
	struct svc_session *session = svc_session_hear(req);
	int                 rc = session == NULL ? -DER_EVICTED : svc_answers_take(req, session);

	if (rc != 0)
		return rc;
	req->out->generation = cont_hdl_generation(req->hdl.flags);
	if (session->state == SVC_SESSION_RECLAIMING)
		return with_roster_lock(req, svc_session_activate);
	return news_await(req, plat_now_ns() + MIN_OF(CONT_SESSION_HOLD_NS, session->df.timeout_s * NSEC_PER_SEC / 4));
}

static struct cont_session_info
session_describe(const struct svc_session *session)
{
	struct cont_session_info info = {.id = session->id, .owner = session->df.owner};

	for (uint32_t i = 0; i < session->report.nr; i++)
		info.open_nr += (uint32_t)session->report.v[i] != UINT32_MAX; /* Such a number is no file: dfs_creator_of(). */
	if (session->state == SVC_SESSION_FENCED)
		info.status = CONT_STATUS_FENCED;
	else if (session->state == SVC_SESSION_ABSENT || svc_session_is_silent(session))
		info.status = CONT_STATUS_SILENT;
	if (info.status != CONT_STATUS_ACTIVE)
		info.silent_s = (plat_boot_ns() - session->heard_ns) / NSEC_PER_SEC;
	return info;
}

static int
list_serve(struct svc_request *req)
{
	struct cont_session_info *infos = crt_req_alloc(req->rpc, (req->roster->by_id.node_nr + 1) * sizeof(*infos));
	struct crt_u64_array     *files = &req->out->files;
	struct svc_session       *session;
	size_t                    nr = 0, claim_nr = 0;

	d_list_for_each(session, &req->roster->sessions, link)
		claim_nr += session->claim_nr;
	files->v = crt_req_alloc(req->rpc, (claim_nr + 1) * sizeof(*files->v));
	if (infos == NULL || files->v == NULL)
		return -DER_NOMEM;
	d_list_for_each(session, &req->roster->sessions, link) {
		infos[nr] = session_describe(session);
		svc_claims_describe(session, &infos[nr], files->v + files->nr);
		files->nr += infos[nr++].locked_nr;
	}
	d_iov_set(&req->out->text, infos, nr * sizeof(*infos));
	return 0;
}

MAY_YIELD static int
step_serve(struct svc_request *req)
{
	switch (req->in->step) {
	case CONT_SESSION_JOIN:
		return with_roster_lock(req, svc_session_join);
	case CONT_SESSION_RENEW:
		return renewal_serve(req);
	case CONT_SESSION_CLAIM:
		return svc_claim_serve(req);
	case CONT_SESSION_LEAVE:
		return with_roster_lock(req, svc_session_leave);
	case CONT_SESSION_ASK:
		return svc_question_serve(req);
	case CONT_SESSION_LIST:
		return list_serve(req);
	case CONT_SESSION_EVICT:
		return with_roster_lock(req, svc_session_evict);
	case CONT_SESSION_EXEMPT:
		return d_list_empty(&req->roster->sessions) ? with_roster_lock(req, svc_exemption_grant) : -DER_EXIST;
	default:
		return -DER_INVAL;
	}
}

MAY_YIELD int
cont_op_session(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct svc_request req = {.rpc = rpc, .in = rpc->cr_input, .out = rpc->cr_output};
	struct rdb_tx     *tx;
	int                rc = req.in->flags & ~(uint32_t)CONT_SESSION_FLAG_MASK ? -DER_INVAL : pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	rc = cont_hdl_check(tx, req.in->cont.b, req.in->cont_hdl.b, SEC_CONT_CAPA_READ_DATA, &req.hdl);
	if (rc == 0)
		rc = svc_roster_get(svc, tx, req.in->cont.b, &req.roster);
	rc = pool_tx_end(svc, tx, false, rc);
	if (rc == 0)
		rc = step_serve(&req);
	if (req.roster != NULL)
		svc_roster_put(req.roster);
	return rc;
}
