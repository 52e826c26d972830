/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/host/server_reports.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "control/server/pools/server_pool_call.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_events.h"
#include "drpc/drpc.h"
#include "platform/platform.h"

#define PATIENCE_MS 3000 /* with an election, while other reports wait */

struct report {
	d_list_t               link;
	struct drpc_request   *req;
	Mgmt__ClusterEventReq *msg;
	uint64_t               by_incarnation; /**< at its arrival, because the engine may restart while the report waits */
	int                    rc;
};

struct server_reports {
	struct server      *srv;
	struct plat_thread *thread;
	int                 handled_fd; /**< an eventfd */
	pthread_mutex_t     lock;       /**< for the members below */
	pthread_cond_t      changed;
	d_list_t            waiting, handled;
	bool                is_stopping;
};

/* ---- one report ---- */

/** Of the engine here that has @rank. 0: there is none. */
static uint64_t
own_incarnation(struct server *srv, uint32_t rank)
{
	uint64_t incarnation = 0;

	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].rank == rank && srv->engines[i].state == ENGINE_JOINED)
			incarnation = srv->engines[i].incarnation;
	pthread_mutex_unlock(&srv->lock);
	return incarnation;
}

/** Tell the management service that a rank is dead. */
static int
report_death(struct server *srv, const struct report *report)
{
	const Mgmt__ClusterEventReq *msg = report->msg;
	struct answer                a = {0};
	json_t *ask = json_pack("{s:I, s:I, s:I, s:I}", "rank", (json_int_t)msg->rank, "by", (json_int_t)msg->reporter,
				"incarnation", (json_int_t)msg->incarnation, "by_incarnation", (json_int_t)report->by_incarnation);
	int     rc = ask != NULL ? server_ms_try(srv, "system/dead", ask, PATIENCE_MS, &a) : -DER_NOMEM;

	json_decref(ask);
	json_decref(a.response);
	return rc;
}

/** Tell the management service who has a pool's service. */
static int
report_replicas(struct server *srv, const Mgmt__ClusterEventReq *msg)
{
	struct answer a = {0};
	json_t *ask = json_pack("{s:s, s:o}", "uuid", msg->pool_uuid, "svc_reps", pool_ranks_json(msg->svc_reps, msg->n_svc_reps));
	int     rc = ask != NULL ? server_ms_call(srv, "pool/replicas", ask, &a) : -DER_NOMEM;

	json_decref(ask);
	json_decref(a.response);
	return rc;
}

/** What needs no decision. */
static void
pass_on(struct server *srv, const Mgmt__ClusterEventReq *msg)
{
	struct server_event event = {.id = msg->id,
				     .severity = msg->severity,
				     .state_change = msg->state_change,
				     .of_rank = msg->rank != NO_RANK,
				     .rank = msg->rank,
				     .incarnation = msg->incarnation,
				     .pool = msg->pool_uuid,
				     .hwid = msg->hwid,
				     .at_ns = msg->timestamp_ns};

	server_event(srv, &event, "%s", msg->msg);
}

static int
report_handle(struct server *srv, const struct report *report)
{
	const Mgmt__ClusterEventReq *msg = report->msg;
	int                          rc = 0;

	if (strcmp(msg->id, "pool_replicas_updated") == 0) {
		rc = report_replicas(srv, msg); /* often nothing new */
	} else if (strcmp(msg->id, "swim_rank_dead") == 0) {
		rc = report_death(srv, report);
		if (msg->msg[0] != '\0') /* an event of the system is the first report alone */
			server_say("rank %u: %s", msg->reporter, msg->msg);
	} else {
		pass_on(srv, msg);
	}
	return rc;
}

static void
report_end(struct report *report)
{
	Mgmt__DaosResp resp = MGMT__DAOS_RESP__INIT;

	resp.status = report->rc;
	drpc_reply_msg(report->req, &resp.base);
	mgmt__cluster_event_req__free_unpacked(report->msg, NULL);
	free(report);
}

/* ---- the thread ---- */

static struct report *
list_take(d_list_t *list)
{
	struct report *report = d_list_first(list, struct report, link);

	if (report != NULL)
		d_list_del(&report->link);
	return report;
}

static void
reports_main(void *arg)
{
	struct server_reports *reports = arg;

	pthread_mutex_lock(&reports->lock);
	while (!reports->is_stopping) {
		struct report *report = list_take(&reports->waiting);

		if (report == NULL) {
			pthread_cond_wait(&reports->changed, &reports->lock);
			continue;
		}
		pthread_mutex_unlock(&reports->lock);
		report->rc = report_handle(reports->srv, report);
		pthread_mutex_lock(&reports->lock);
		d_list_add_tail(&report->link, &reports->handled);
		eventfd_write(reports->handled_fd, 1);
	}
	pthread_mutex_unlock(&reports->lock);
}

void
server_reports_submit(struct server_reports *reports, struct drpc_request *req)
{
	Mgmt__ClusterEventReq *msg = mgmt__cluster_event_req__unpack(NULL, req->body_bytes, req->body);
	struct report         *report = msg == NULL ? NULL : malloc(sizeof(*report));

	if (report == NULL) {
		if (msg != NULL)
			mgmt__cluster_event_req__free_unpacked(msg, NULL);
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	*report = (struct report){.req = req, .msg = msg, .rc = -DER_CANCELED};
	report->by_incarnation = own_incarnation(reports->srv, msg->reporter);
	pthread_mutex_lock(&reports->lock);
	d_list_add_tail(&report->link, &reports->waiting);
	pthread_cond_signal(&reports->changed);
	pthread_mutex_unlock(&reports->lock);
}

int
server_reports_fd(const struct server_reports *reports)
{
	return reports->handled_fd;
}

static void
list_end(struct server_reports *reports, d_list_t *list)
{
	struct report *report;

	pthread_mutex_lock(&reports->lock);
	while ((report = list_take(list)) != NULL)
		report_end(report);
	pthread_mutex_unlock(&reports->lock);
}

void
server_reports_reply(struct server_reports *reports)
{
	eventfd_t nr;

	(void)eventfd_read(reports->handled_fd, &nr);
	list_end(reports, &reports->handled);
}

void
server_reports_stop(struct server_reports *reports)
{
	if (reports == NULL)
		return;
	pthread_mutex_lock(&reports->lock);
	reports->is_stopping = true;
	pthread_cond_signal(&reports->changed);
	pthread_mutex_unlock(&reports->lock);
	if (reports->thread != NULL)
		plat_thread_join(reports->thread);
	list_end(reports, &reports->handled);
	list_end(reports, &reports->waiting);
	if (reports->handled_fd >= 0)
		close(reports->handled_fd);
	pthread_cond_destroy(&reports->changed);
	pthread_mutex_destroy(&reports->lock);
	free(reports);
}

int
server_reports_start(struct server *srv, struct server_reports **ret_reports)
{
	struct server_reports *reports = malloc(sizeof(*reports));
	int                    rc;

	if (reports == NULL)
		return -DER_NOMEM;
	*reports = (struct server_reports){.srv = srv, .handled_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
	pthread_mutex_init(&reports->lock, NULL);
	pthread_cond_init(&reports->changed, NULL);
	d_list_init(&reports->waiting);
	d_list_init(&reports->handled);
	rc = reports->handled_fd < 0 ? -DER_NOMEM : plat_thread_create("reports", reports_main, reports, &reports->thread);
	if (rc != 0)
		server_reports_stop(reports);
	else
		*ret_reports = reports;
	return rc;
}
