/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Events that an administrator wants to know of, and calls to daos_server that tell it of them. */
#define D_LOGFAC LOG_FAC_SERVER
#include <daos_errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include "base/log.h"
#include "drpc/mgmt.pb-c.h"
#include "engine/engine_internal.h"
#include "platform/platform_time.h"

MAY_YIELD int
engine_event_call(struct engine *eng, const Mgmt__ClusterEventReq *req)
{
	size_t          bytes = mgmt__cluster_event_req__get_packed_size(req), reply_bytes;
	uint8_t        *body = malloc(bytes);
	void           *reply;
	Mgmt__DaosResp *resp;
	int             rc;

	if (body == NULL)
		return -DER_NOMEM;
	mgmt__cluster_event_req__pack(req, body);
	rc = dss_drpc_upcall(eng, DRPC_MODULE_SRV, DRPC_METHOD_SRV_CLUSTER_EVENT, body, bytes, &reply, &reply_bytes);
	free(body);
	if (rc != 0)
		return rc;
	resp = mgmt__daos_resp__unpack(NULL, reply_bytes, reply);
	free(reply);
	if (resp == NULL)
		return -DER_PROTO;
	rc = resp->status;
	mgmt__daos_resp__free_unpacked(resp, NULL);
	return rc;
}

/** On its way to the server. */
struct ras {
	struct engine *eng;
	char           id[64], msg[256], pool[37], hwid[37];
	uint32_t       sev;
	bool           state_change, of_rank;
	uint64_t       at_ns;
};

MAY_YIELD static void
ras_ult(void *arg)
{
	struct ras           *ras = arg;
	Mgmt__ClusterEventReq req = MGMT__CLUSTER_EVENT_REQ__INIT;
	int                   rc;

	req.id = ras->id;
	req.msg = ras->msg;
	req.pool_uuid = ras->pool;
	req.hwid = ras->hwid;
	req.severity = ras->sev;
	req.state_change = ras->state_change;
	req.timestamp_ns = ras->at_ns;
	req.reporter = crt_rank_self(dss_crt(ras->eng));
	req.rank = ras->of_rank ? req.reporter : CRT_NO_RANK;
	rc = engine_event_call(ras->eng, &req);
	if (rc != 0)
		D_WARN("event %s could not be reported: " DF_RC, ras->id, DP_RC(rc));
	free(ras);
}

/** The line that public DAOS writes. */
static void
ras_log(const struct ras *ras)
{
	static const char *const sevs[] = {[DSS_RAS_ERROR] = "ERROR", [DSS_RAS_WARNING] = "WARNING", [DSS_RAS_NOTICE] = "NOTICE"};
	char                     at[D_LOG_TIME_BYTES], line[768];
	int                      len;

	d_log_time(ras->at_ns, at);
	len = snprintf(line, sizeof(line), "&&& RAS EVENT id: [%s] ts: [%s] type: [%s] sev: [%s] msg: [%s] pid: [%d]",
		       ras->id, at, ras->state_change ? "STATE_CHANGE" : "INFO",
		       sevs[ras->sev], ras->msg, (int)getpid());
	D_ASSERT(len < (int)sizeof(line));
	if (ras->hwid[0] != '\0')
		len += snprintf(line + len, sizeof(line) - len, " hwid: [%s]", ras->hwid);
	if (ras->of_rank)
		len += snprintf(line + len, sizeof(line) - len, " rank: [%u]", crt_rank_self(dss_crt(ras->eng)));
	if (ras->pool[0] != '\0')
		snprintf(line + len, sizeof(line) - len, " pool: [%s]", ras->pool);
	if (ras->sev == DSS_RAS_ERROR)
		D_ERROR("%s\n", line);
	else if (ras->sev == DSS_RAS_WARNING)
		D_WARN("%s\n", line);
	else
		D_NOTE("%s\n", line);
}

void
dss_ras(struct engine *eng, const struct dss_ras *event, const char *fmt, ...)
{
	struct ras *ras = calloc(1, sizeof(*ras));
	va_list     ap;

	if (ras == NULL)
		return;
	D_ASSERT(event->sev >= DSS_RAS_ERROR && event->sev <= DSS_RAS_NOTICE);
	ras->eng = eng;
	ras->sev = event->sev;
	ras->state_change = event->state_change;
	ras->of_rank = event->of_rank;
	ras->at_ns = plat_system_ns();
	snprintf(ras->id, sizeof(ras->id), "%s", event->id);
	if (event->pool != NULL)
		uuid_unparse_lower(event->pool, ras->pool);
	if (event->hwid != NULL)
		uuid_unparse_lower(event->hwid, ras->hwid);
	va_start(ap, fmt);
	vsnprintf(ras->msg, sizeof(ras->msg), fmt, ap);
	va_end(ap);
	ras_log(ras);
	if (eng->drpc_dir[0] == '\0' || dss_ult_create(eng, DSS_TAG_SYS, ULT_POOL_GENERIC, ras_ult, ras, NULL) != 0)
		free(ras);
}
