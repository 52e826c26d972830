/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Probes of other ranks, made of MGMT_ECHO requests.
 *
 * A switch port with too small an MTU drops large packets silently. TCP then sends the same packet for ever, and all later messages
 * of that connection wait behind it. Large probes therefore never use the connection between two monitoring xstreams, which
 * carries SWIM.
 */
#define D_LOGFAC LOG_FAC_MGMT
#include "mgmt/mgmt_probe.h"

#include <daos_errno.h>
#include "base/log.h"
#include "base/rank_list.h"
#include "base/telemetry.h"
#include "cart/crt_path.h"
#include "mgmt/mgmt_rpc.h"
#include "platform/platform.h"

#define PING_NS         NSEC_PER_SEC
#define PORT_NS         (8 * NSEC_PER_SEC) /**< a first message may have to wait for a connection, and for a busy host */
#define RETRY_NS        (200 * NSEC_PER_MSEC)
#define WATCH_PERIOD_NS (10 * NSEC_PER_SEC)
#define WATCH_ECHO_NS   (5 * NSEC_PER_SEC)
#define WATCH_TRY_NR    3

void
mgmt_echo_handler(crt_rpc_t *rpc)
{
	const struct mgmt_echo_in *in = rpc->cr_input;
	struct mgmt_echo_out      *out = rpc->cr_output;

	if (in->data.iov_len <= MGMT_PROBE_LARGE_BYTES)
		out->data = in->data;
	crt_reply_send(rpc);
}

struct echo {
	crt_endpoint_t ep;
	bool           large;
	crt_rpc_t     *rpc; /**< while it is in flight */
};

MAY_YIELD static int
echo_send(struct echo *echo, uint64_t timeout_ns)
{
	static char          zeroes[MGMT_PROBE_LARGE_BYTES];
	struct mgmt_echo_in *in;
	crt_rpc_t           *rpc;
	int                  rc = crt_req_create(dss_self()->dx_ctx, &echo->ep, MGMT_OPC(MGMT_ECHO), &rpc);

	if (rc != 0)
		return rc;
	in = rpc->cr_input;
	d_iov_set(&in->data, zeroes, echo->large ? sizeof(zeroes) : 1);
	crt_req_keep_direct(rpc);
	echo->rpc = rpc;
	rc = crt_req_set_timeout_ns(rpc, timeout_ns);
	if (rc == 0)
		rc = dss_rpc_send(rpc);
	echo->rpc = NULL;
	crt_req_decref(rpc);
	return rc == -DER_UNREG ? 0 : rc; /* an engine of an earlier release has received the request, and has answered */
}

/** Does the error say nothing about the other rank? */
static bool
is_local_error(int rc)
{
	return rc == -DER_OOG || rc == -DER_NOMEM || rc == -DER_SHUTDOWN;
}

/* ---- on request ---- */

struct probe {
	d_rank_t                  rank;
	uint32_t                  tag_nr;
	struct mgmt_probe_failure failure;
};

/** The first request can fail because its connection led to an earlier process of the rank. */
MAY_YIELD static int
probe_monitor(void *arg)
{
	struct probe *probe = arg;
	struct echo   echo = {.ep = {.ep_rank = probe->rank, .ep_tag = DSS_TAG_MON}};
	int           rc = echo_send(&echo, PING_NS);

	probe->failure.tag = DSS_TAG_MON;
	return rc == -DER_UNREACH ? echo_send(&echo, PING_NS) : rc;
}

MAY_YIELD static int
probe_context(struct probe *probe, uint32_t tag, bool large)
{
	struct echo echo = {.ep = {.ep_rank = probe->rank, .ep_tag = tag}, .large = large};
	uint64_t    now = plat_now_ns(), until = now + PORT_NS;
	int         rc;

	probe->failure = (struct mgmt_probe_failure){.tag = tag, .large = large};
	do {
		rc = dss_drpc_is_closing(dss_engine()) ? -DER_SHUTDOWN : echo_send(&echo, until - now);
		if (rc == 0 || is_local_error(rc))
			break;
		ult_sleep_ns(RETRY_NS);
		now = plat_now_ns();
	} while (now < until);
	return rc;
}

MAY_YIELD static int
probe_contexts(void *arg)
{
	struct probe *probe = arg;
	int           rc = 0;

	for (uint32_t tag = 0; tag < probe->tag_nr && rc == 0; tag++)
		rc = probe_context(probe, tag, false);
	return rc != 0 ? rc : probe_context(probe, DSS_TAG_SYS, true);
}

MAY_YIELD int
mgmt_probe(struct engine *eng, d_rank_t rank, uint32_t tag_nr, struct mgmt_probe_failure *ret_failure)
{
	struct probe probe = {.rank = rank, .tag_nr = tag_nr};
	int          rc = tag_nr == 0 ? dss_ult_execute(eng, DSS_TAG_MON, probe_monitor, &probe)
				      : dss_ult_execute(eng, DSS_TAG_SYS, probe_contexts, &probe);

	*ret_failure = probe.failure;
	return rc == 0 || is_local_error(rc) ? rc : -DER_UNREACH;
}

/* ---- in the background ---- */

/** Belongs to the monitoring xstream. */
struct mgmt_link_watch {
	struct engine      *eng;
	struct ult         *ult;
	struct ult_eventual stop;
	struct echo         echo;
	d_rank_t            rank;   /**< the rank that was tested last */
	bool                broken; /**< an event has named the link to that rank; no other link is tested until it works */
};

MAY_YIELD static int
watch_echo(struct mgmt_link_watch *watch, uint32_t tag, bool large)
{
	if (ult_eventual_is_set(&watch->stop))
		return -DER_SHUTDOWN;
	watch->echo = (struct echo){.ep = {.ep_rank = watch->rank, .ep_tag = tag}, .large = large};
	return echo_send(&watch->echo, WATCH_ECHO_NS);
}

/** A rank that does not answer small messages either is left to SWIM. */
MAY_YIELD static bool
only_large_messages_fail(struct mgmt_link_watch *watch)
{
	if (watch_echo(watch, DSS_TAG_SYS, false) != 0)
		return false;
	for (uint32_t i = 0; i < WATCH_TRY_NR; i++) {
		int rc = watch_echo(watch, DSS_TAG_SYS, true);

		if (rc == 0 || is_local_error(rc) || watch_echo(watch, DSS_TAG_MON, false) != 0)
			return false;
	}
	return true;
}

/** Advances to the next higher rank of the group, or to the lowest. False: there is no other rank. */
static bool
watch_advance(struct mgmt_link_watch *watch)
{
	struct crt    *crt = dss_crt(watch->eng);
	d_rank_list_t *ranks;
	uint32_t       at = 0;
	bool           found;

	if (crt_group_ranks(crt, &ranks) != 0)
		return false;
	while (at < ranks->rl_nr && ranks->rl_ranks[at] <= watch->rank)
		at++;
	found = ranks->rl_nr > 1;
	if (found && ranks->rl_ranks[at % ranks->rl_nr] == crt_rank_self(crt))
		at++;
	if (found)
		watch->rank = ranks->rl_ranks[at % ranks->rl_nr];
	d_rank_list_free(ranks);
	return found;
}

MAY_YIELD static void
watch_step(struct mgmt_link_watch *watch)
{
	struct dss_ras event = {.id = "link_drops_large_messages", .sev = DSS_RAS_ERROR, .state_change = true, .of_rank = true};
	d_rank_t       self = crt_rank_self(dss_crt(watch->eng));
	int            rc;

	if (!watch->broken) {
		watch->broken = watch_advance(watch) && only_large_messages_fail(watch);
		if (watch->broken)
			dss_ras(watch->eng, &event,
				"messages of %u bytes are lost between rank %u and rank %u, but small ones arrive; check the MTU "
				"of both hosts and of the switches between them",
				MGMT_PROBE_LARGE_BYTES, self, watch->rank);
		return;
	}
	rc = watch_echo(watch, DSS_TAG_SYS, true);
	watch->broken = rc != 0 && rc != -DER_OOG;
	event.id = "link_restored";
	event.sev = DSS_RAS_NOTICE;
	if (rc == 0)
		dss_ras(watch->eng, &event, "large messages arrive again between rank %u and rank %u", self, watch->rank);
}

MAY_YIELD static void
watch_ult(void *arg)
{
	struct mgmt_link_watch *watch = arg;
	struct d_tm_node       *peer = NULL; /* `dmg status` reads this metric */
	int                     value;

	(void)!d_tm_add_metric(dss_tm(watch->eng), &peer, D_TM_GAUGE, "1 + the rank that only small messages reach, or 0", "",
			       "net/small_mtu_peer");
	while (ult_eventual_timedwait(&watch->stop, WATCH_PERIOD_NS, &value) == -DER_TIMEDOUT) {
		watch_step(watch);
		d_tm_set_gauge(peer, watch->broken ? watch->rank + 1ull : 0);
	}
}

int
mgmt_link_watch_start(struct engine *eng, struct mgmt_link_watch **ret_watch)
{
	struct mgmt_link_watch *watch = calloc(1, sizeof(*watch));
	int                     rc;

	if (watch == NULL)
		return -DER_NOMEM;
	watch->eng = eng;
	watch->rank = crt_rank_self(dss_crt(eng)); /* so that each rank is tested by another one in each period */
	ult_eventual_init(&watch->stop);
	rc = dss_ult_create(eng, DSS_TAG_MON, ULT_POOL_GENERIC, watch_ult, watch, &watch->ult);
	if (rc == 0)
		*ret_watch = watch;
	else
		free(watch);
	return rc;
}

static int
watch_abort(void *arg)
{
	struct mgmt_link_watch *watch = arg;

	if (watch->echo.rpc != NULL)
		crt_req_abort(watch->echo.rpc);
	return 0;
}

MAY_YIELD void
mgmt_link_watch_stop(struct mgmt_link_watch *watch)
{
	if (watch == NULL)
		return;
	ult_eventual_set(&watch->stop, 0);
	(void)!dss_ult_execute(watch->eng, DSS_TAG_MON, watch_abort, watch); /* without memory, the request times out */
	ult_join(watch->ult);
	free(watch);
}
