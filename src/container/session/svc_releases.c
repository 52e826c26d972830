/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Keeps writers of release 3 and earlier out of a container with sessions, and the reverse. Those clients store their locks and
 * open files in the container, so the two kinds would not exclude each other.
 *
 * The handle of a crashed host stays open, and such clients send no renewals. So a handle is only in the way if an engine has it.
 * Each engine has restarted for the upgrade, and has since fetched only what was used. While the container has sessions, no engine
 * can fetch such a handle. A client that was merely idle thus waits until the sessions end.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/session/svc_session.h"

#define HOSTS_BYTES 512 /* further hosts are named when these have been upgraded */

MAY_YIELD int
svc_hdl_ident(struct rdb_tx *tx, const struct cont_hdl_df *hdl, struct sec_ident **ret_ident)
{
	struct pool_hdl pool_hdl;
	int             rc = pool_hdl_find(tx, hdl->pool_hdl, &pool_hdl);

	return rc != 0 ? rc : mgmt_cred_ident(pool_hdl.cred, pool_hdl.cred_bytes, ret_ident);
}

static bool
is_old_writer(const struct cont_hdl_df *hdl)
{
	return !(hdl->flags & CONT_HDL_KNOWS_SESSIONS) && (hdl->capas & SEC_CONT_CAPA_WRITE_DATA);
}

/** Adds the host of @uuid to @hosts. Errors: ALREADY the handle is not that of an earlier writer */
MAY_YIELD static int
old_host_note(struct rdb_tx *tx, const uuid_t uuid, char hosts[HOSTS_BYTES])
{
	struct cont_hdl_df hdl;
	struct sec_ident  *ident;
	char               word[HOSTS_BYTES / 4];
	int                rc = cont_hdl_get(tx, uuid, &hdl);

	if (rc != 0 || !is_old_writer(&hdl))
		return rc ?: -DER_ALREADY;
	rc = svc_hdl_ident(tx, &hdl, &ident);
	if (rc != 0)
		return rc;
	snprintf(word, sizeof(word), " '%s'", ident->machine);
	if (strstr(hosts, word) == NULL && strlen(hosts) + strlen(word) < HOSTS_BYTES)
		memcpy(hosts + strlen(hosts), word, strlen(word) + 1);
	free(ident);
	return 0;
}

MAY_YIELD static int
old_writers_find(struct rdb_tx *tx, const uuid_t cont, struct cont_hdls *ret_hdls, char hosts[HOSTS_BYTES])
{
	uint32_t nr = 0;
	int      rc = cont_hdls_find(tx, cont, NULL, 0, ret_hdls);

	for (uint32_t i = 0; rc == 0 && i < ret_hdls->nr; i++) {
		rc = old_host_note(tx, ret_hdls->v[i], hosts);
		if (rc == 0)
			memmove(ret_hdls->v[nr++], ret_hdls->v[i], sizeof(uuid_t));
		else if (rc == -DER_ALREADY)
			rc = 0;
	}
	ret_hdls->nr = nr;
	return rc;
}

/** A service of an earlier release has opened the sender's handle, and so has not stored that its client knows sessions. */
MAY_YIELD static int
sender_mark(struct svc_request *req)
{
	struct cont_hdl_df hdl;
	struct rdb_tx     *tx;
	int                rc = pool_tx_begin(req->roster->svc, true, &tx);

	if (rc != 0)
		return rc;
	rc = cont_hdl_get(tx, req->in->cont_hdl.b, &hdl);
	if (rc == 0) {
		hdl.flags |= CONT_HDL_KNOWS_SESSIONS;
		rc = cont_hdl_put(tx, req->in->cont_hdl.b, &hdl);
	}
	return pool_tx_end(req->roster->svc, tx, true, rc);
}

MAY_YIELD int
svc_releases_admit_session(struct svc_request *req)
{
	char            *hosts = crt_req_alloc(req->rpc, HOSTS_BYTES);
	struct cont_hdls hdls = {0};
	struct rdb_tx   *tx;
	int              rc = is_old_writer(&req->hdl) ? sender_mark(req) : 0;

	if (rc == 0)
		rc = hosts == NULL ? -DER_NOMEM : pool_tx_begin(req->roster->svc, false, &tx);
	if (rc != 0)
		return rc;
	hosts[0] = '\0';
	rc = pool_tx_end(req->roster->svc, tx, false, old_writers_find(tx, req->roster->cont, &hdls, hosts));
	if (rc == 0 && hdls.nr > 0)
		rc = cont_holders_check_unused(req->roster->svc, &hdls);
	free(hdls.v);
	d_iov_set(&req->out->text, hosts, strlen(hosts));
	return rc == -DER_EXIST ? -DER_MISMATCH : rc;
}

MAY_YIELD static int
row_refuse_if_open(const d_iov_t *key, const d_iov_t *value, void *tx)
{
	struct cont_hdl_df hdl;

	static_assert(offsetof(struct svc_session_df, hdl) == 0, "the value begins with the handle");
	if (value->iov_len != sizeof(struct svc_session_df))
		return -DER_DF_INVAL;
	return cont_hdl_get(tx, value->iov_buf, &hdl) == -DER_NO_HDL ? 0 : -DER_NOTSUPPORTED;
}

MAY_YIELD int
cont_sessions_admit_hdl(struct rdb_tx *tx, const struct cont_hdl_df *hdl)
{
	struct rdb_path   path = pool_path_uuid_kvs(CONT_KVS_CONT, hdl->cont, CONT_SUB_SESSIONS);
	struct sec_ident *ident;
	int               rc = is_old_writer(hdl) ? rdb_tx_iterate(tx, &path, row_refuse_if_open, tx) : 0;

	if (rc == -DER_NOTSUPPORTED && svc_hdl_ident(tx, hdl, &ident) == 0) {
		D_ERROR("container " DF_UUID " is mounted by this release, so a client of an earlier one cannot write to it; "
			"upgrade host '%s'",
			DP_UUID(hdl->cont), ident->machine);
		free(ident);
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}
