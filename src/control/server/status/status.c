/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Serves reports. A background check starts only when a caller finds the cached report old, so an unwatched system stays idle. */
#include "control/server/status/status.h"

#include <daos_errno.h>
#include <stdlib.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/host/server_prom.h"
#include "platform/platform.h"

#define REFRESH_NS     (10 * NSEC_PER_SEC)
#define CONSOLE_AGE_NS (30 * NSEC_PER_SEC)
#define METRICS_AGE_NS (330 * NSEC_PER_SEC) /* longer than any practical scrape interval */

struct status_cache {
	pthread_mutex_t     lock;
	json_t             *report;             /**< NULL: none yet */
	uint64_t            begun_ns, ended_ns; /**< of the check that made the report */
	struct plat_thread *thread;             /**< of the last background check */
	bool                is_refreshing;
};

static json_t *
check_and_cache(struct server *srv, bool probe)
{
	struct status_cache *cache = srv->status;
	uint64_t             begun_ns = plat_now_ns();
	json_t              *report = status_check_system(srv, probe);

	pthread_mutex_lock(&cache->lock);
	if (begun_ns > cache->begun_ns) {
		json_decref(cache->report);
		cache->report = json_deep_copy(report);
		cache->begun_ns = begun_ns;
		cache->ended_ns = plat_now_ns();
	}
	pthread_mutex_unlock(&cache->lock);
	return report;
}

static void
refresh_cache(void *arg)
{
	struct server *srv = arg;

	json_decref(check_and_cache(srv, false));
	pthread_mutex_lock(&srv->status->lock);
	srv->status->is_refreshing = false;
	pthread_mutex_unlock(&srv->status->lock);
}

/** Returns a copy of the cached report, or NULL if it is older than @max_age_ns. */
static json_t *
cached_report(struct server *srv, uint64_t max_age_ns)
{
	struct status_cache *cache = srv->status;
	json_t              *report;
	uint64_t             age_ns;

	pthread_mutex_lock(&cache->lock);
	age_ns = cache->report != NULL ? plat_now_ns() - cache->ended_ns : UINT64_MAX;
	report = age_ns <= max_age_ns ? json_deep_copy(cache->report) : NULL;
	if (age_ns > REFRESH_NS && !cache->is_refreshing) {
		if (cache->thread != NULL)
			plat_thread_join(cache->thread);
		cache->thread = NULL;
		cache->is_refreshing = plat_thread_create("status", refresh_cache, srv, &cache->thread) == 0;
	}
	pthread_mutex_unlock(&cache->lock);
	return report;
}

int
method_system_status(struct server *srv, json_t *req, struct answer *a)
{
	if (json_is_true(json_object_get(req, "cached")))
		a->response = cached_report(srv, CONSOLE_AGE_NS);
	if (a->response == NULL)
		a->response = check_and_cache(srv, json_is_true(json_object_get(req, "probe")));
	return a->response != NULL ? 0 : -DER_NOMEM;
}

void
status_add_metrics(struct server *srv, struct prom *prom)
{
	/* If every host checked all the others, the requests would grow with the square of their number. */
	json_t *report = server_ms_is_here(srv) ? cached_report(srv, METRICS_AGE_NS) : NULL, *item;
	char    labels[PROM_LABEL_BYTES], subject[PROM_LABEL_BYTES - 100];
	size_t  i;

	if (report == NULL)
		return;
	prom_add(prom, PROM_GAUGE, "daos_health_status", "The verdict of dmg status: 0 healthy, 1 warning, 2 critical", NULL,
		 (double)db_int(report, "level"));
	json_array_foreach(json_object_get(report, "problems"), i, item) {
		snprintf(labels, sizeof(labels), "problem=\"%s\",severity=\"%s\",subject=\"%s\"", db_str(item, "id"),
			 db_str(item, "severity"), prom_escape(db_str(item, "subject"), subject, sizeof(subject)));
		prom_add(prom, PROM_GAUGE, "daos_health_problem", "A problem that dmg status reports", labels, 1);
	}
	json_array_foreach(json_object_get(report, "pools"), i, item) {
		snprintf(labels, sizeof(labels), "pool=\"%s\"", db_str(item, "uuid"));
		if (json_object_get(item, "survives") != NULL)
			prom_add(prom, PROM_GAUGE, "daos_pool_survives_hosts", "How many more hosts can fail without an outage",
				 labels, (double)db_int(item, "survives"));
	}
	json_decref(report);
}

int
status_start(struct server *srv)
{
	srv->status = calloc(1, sizeof(*srv->status));
	if (srv->status == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&srv->status->lock, NULL);
	return 0;
}

void
status_stop(struct server *srv)
{
	if (srv->status == NULL)
		return;
	if (srv->status->thread != NULL)
		plat_thread_join(srv->status->thread);
	json_decref(srv->status->report);
	pthread_mutex_destroy(&srv->status->lock);
	free(srv->status);
	srv->status = NULL;
}
