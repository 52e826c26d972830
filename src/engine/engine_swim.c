/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Watches the other engines. SWIM runs on the monitoring xstream, whose context carries nothing else.
 *
 * The management service decides who is a member. While any member seems dead, one ULT keeps reporting that to daos_server, so the
 * service catches up with whatever it has missed. Each reply also tells whether this engine is still a member. An excluded engine
 * always has to ask, because the members ignore its pings. It then exits, and its server restarts it so that it joins again.
 *
 * An engine that has lost sight of more than half of the group is probably cut off itself. It reports no death, and only asks
 * whether it is a member. So does an engine that gets no reply. What it knows afterwards may date from a split that has healed,
 * so it pings each rank for some seconds before it reports that rank.
 */
#define D_LOGFAC LOG_FAC_SWIM
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "base/rank_list.h"
#include "cart/crt_swim.h"
#include "drpc/mgmt.pb-c.h"
#include "engine/engine_internal.h"
#include "platform/platform_time.h"

#define ASK_PAUSE_S     8  /* between two questions to the service */
#define ASK_PAUSE_S_MAX 45 /* the same in a large system, or if the service is slow */
#define ASKS_PER_S      10 /* of all engines together, as far as that pause allows */
#define REPEAT_S        4  /* the pause before an unconfirmed report is repeated */
#define RECHECK_S       8  /* for so long before a later report, the engine pings the rank */

enum death_state {
	DEATH_UNCONFIRMED, /* the service has not accepted a report yet */
	DEATH_HELD,        /* no report is due until the engine sees a majority, and the service replies */
	DEATH_ACCEPTED,    /* rare reports follow, because the service may see the rank return and miss its next death */
};

struct death {
	d_list_t         link;
	d_rank_t         rank;
	uint64_t         incarnation;
	enum death_state state;
	uint32_t         wait_s; /* until the next report */
};

/** Of the ULT that reports. */
struct reporter {
	struct engine *eng;
	int            rc;      /* of the last request */
	uint32_t       pause_s; /* from that request to the next question */
	uint32_t       quiet_s; /* since that request */
};

/** Do we see half of the group, or are we cut off? On the monitoring xstream. */
static bool
majority_seen(struct engine *eng)
{
	d_rank_list_t *ranks;
	uint32_t       alive = 0, nr;
	bool           is_listed;

	if (crt_group_ranks(dss_crt(eng), &ranks) != 0)
		return false;
	nr = ranks->rl_nr;
	for (uint32_t i = 0; i < nr; i++)
		alive += crt_swim_status(dss_crt(eng), ranks->rl_ranks[i]) != SWIM_DEAD; /* self, too */
	is_listed = d_rank_list_find(ranks, crt_rank_self(dss_crt(eng))) >= 0;           /* or else SWIM watches nobody */
	d_rank_list_free(ranks);
	return is_listed && alive * 2 >= nr;
}

static bool
is_answer(int rc)
{
	return rc == 0 || rc == -DER_AGAIN || rc == -DER_EXCLUDED;
}

/**
 * A request delays the other events of its host, and all engines send them. An engine that sees a majority may be serving clients,
 * so it asks less often if that is costly.
 */
static uint32_t
pause_after(struct engine *eng, uint64_t asked_ns)
{
	uint64_t       pause_s = 4 * (plat_now_ns() - asked_ns) / NSEC_PER_SEC;
	d_rank_list_t *ranks;

	if (!majority_seen(eng) || crt_group_ranks(dss_crt(eng), &ranks) != 0)
		return ASK_PAUSE_S;
	pause_s = MAX_OF(pause_s, (uint64_t)ranks->rl_nr / ASKS_PER_S);
	d_rank_list_free(ranks);
	return (uint32_t)MIN_OF(MAX_OF(pause_s, (uint64_t)ASK_PAUSE_S), (uint64_t)ASK_PAUSE_S_MAX);
}

/** @death NULL: only asks whether this engine is a member. The server logs the text, so a routine request has none. */
MAY_YIELD static void
request_send(struct reporter *rep, const struct death *death)
{
	struct engine        *eng = rep->eng;
	Mgmt__ClusterEventReq req = MGMT__CLUSTER_EVENT_REQ__INIT;
	uint64_t              asked_ns = plat_now_ns();
	char                  msg[64] = "";

	if (death != NULL && death->state != DEATH_ACCEPTED)
		snprintf(msg, sizeof(msg), "SWIM marked rank %u as dead", death->rank);
	else if (!majority_seen(eng))
		snprintf(msg, sizeof(msg), "more than half of the ranks do not answer");
	req.id = "swim_rank_dead";
	req.rank = death != NULL ? death->rank : CRT_NO_RANK;
	req.msg = msg;
	req.timestamp_ns = plat_system_ns();
	req.reporter = crt_rank_self(dss_crt(eng));
	req.incarnation = death != NULL ? death->incarnation : 0;
	rep->rc = engine_event_call(eng, &req);
	rep->pause_s = pause_after(eng, asked_ns);
	rep->quiet_s = 0;
	if (rep->rc == -DER_EXCLUDED) {
		D_CRIT("%s: rank %u was excluded from the system while it was unreachable; it exits in order to rejoin\n",
		       eng->name, req.reporter);
		kill(getpid(), SIGTERM);
	} else if (!is_answer(rep->rc) && msg[0] != '\0') {
		D_WARN("%s: '%s' could not be reported: " DF_RC "\n", eng->name, msg, DP_RC(rep->rc));
	}
}

/** A rank that has left the group does not count as dead either. Returns the number of deaths that remain. */
static uint32_t
deaths_prune(struct engine *eng)
{
	struct death *death, *next;
	uint32_t      nr = 0;

	d_list_for_each_safe(death, next, &eng->deaths, link) {
		if (atomic_load(&eng->state) == ENGINE_RUNNING && crt_swim_status(dss_crt(eng), death->rank) == SWIM_DEAD) {
			nr++;
			continue;
		}
		d_list_del(&death->link);
		free(death);
	}
	return nr;
}

static void
deaths_hold(struct engine *eng)
{
	struct death *death;

	d_list_for_each(death, &eng->deaths, link)
		death->state = DEATH_HELD;
}

static void
deaths_release(struct engine *eng)
{
	struct death *death;

	d_list_for_each(death, &eng->deaths, link) {
		if (death->state == DEATH_HELD) {
			death->state = DEATH_UNCONFIRMED;
			death->wait_s = RECHECK_S;
		}
	}
}

/** A second has passed. SWIM alone pings the dead too rarely to show that a report is still true. */
static void
deaths_tick(struct engine *eng)
{
	struct death *death;

	d_list_for_each(death, &eng->deaths, link) {
		if (death->state == DEATH_HELD || death->wait_s == 0)
			continue;
		if (death->wait_s-- <= RECHECK_S)
			crt_swim_ping_dead(dss_crt(eng), death->rank);
	}
}

/** The last one that is due, so that repeated reports do not hold up a new one. */
static struct death *
death_due(struct engine *eng)
{
	struct death *death, *due = NULL;

	d_list_for_each(death, &eng->deaths, link)
		if (death->state != DEATH_HELD && death->wait_s == 0)
			due = death;
	return due;
}

/** Only the calling ULT frees @death. The rank may return and die again meanwhile, which needs a report of its own. */
MAY_YIELD static void
death_report(struct reporter *rep, struct death *death, uint32_t death_nr)
{
	uint64_t incarnation = death->incarnation;

	request_send(rep, death);
	if (death->incarnation != incarnation)
		return;
	death->state = rep->rc == 0 ? DEATH_ACCEPTED : DEATH_UNCONFIRMED;
	death->wait_s = rep->rc == 0 ? rep->pause_s * death_nr : REPEAT_S;
}

/** Sends the request that is due, or waits for a second. Returns false if nothing is left to report or to ask. */
MAY_YIELD static bool
reporter_step(struct reporter *rep)
{
	struct engine *eng = rep->eng;
	uint32_t       death_nr = deaths_prune(eng);
	bool           is_cut_off = !majority_seen(eng);
	struct death  *due;

	if (atomic_load(&eng->state) != ENGINE_RUNNING || (death_nr == 0 && is_answer(rep->rc) && !is_cut_off))
		return false;
	if (is_cut_off)
		deaths_hold(eng);
	due = death_due(eng);
	if (rep->rc == -DER_EXCLUDED || (due == NULL && rep->quiet_s < rep->pause_s)) {
		deaths_tick(eng);
		ult_sleep_ns(NSEC_PER_SEC);
		rep->quiet_s++;
		return true;
	}
	if (due != NULL)
		death_report(rep, due, death_nr);
	else
		request_send(rep, NULL);
	if (is_answer(rep->rc))
		deaths_release(eng);
	else
		deaths_hold(eng);
	return true;
}

MAY_YIELD static void
reporter_ult(void *arg)
{
	struct reporter rep = {.eng = arg};

	while (reporter_step(&rep))
		;
	(void)deaths_prune(rep.eng); /* The engine may have begun to stop since the last call. */
	rep.eng->is_reporting = false;
	if (atomic_load(&rep.eng->state) == ENGINE_RUNNING)
		D_NOTE("%s: sees all members of the system", rep.eng->name);
}

static void
death_note(struct engine *eng, d_rank_t rank, uint64_t incarnation)
{
	struct death *death = NULL, *known;

	if (!eng->is_reporting)
		eng->is_reporting = ult_create(NULL, ULT_POOL_GENERIC, reporter_ult, eng, 0, NULL) == 0;
	d_list_for_each(known, &eng->deaths, link)
		if (known->rank == rank)
			death = known;
	if (death != NULL)
		d_list_del(&death->link);
	else if (eng->is_reporting)
		death = malloc(sizeof(*death));
	if (death == NULL) {
		D_ERROR("%s: no memory to report the death of rank %u", eng->name, rank);
		return;
	}
	*death = (struct death){.rank = rank, .incarnation = incarnation, .state = DEATH_UNCONFIRMED};
	d_list_add_tail(&death->link, &eng->deaths);
}

static void
on_status(struct crt *crt, d_rank_t rank, enum swim_status status, uint64_t incarnation, void *arg)
{
	struct engine *eng = arg;
	dss_rank_news_fn_t fn = eng->rank_news_fn;

	D_ASSERT(dss_self()->dx_id == DSS_TAG_MON);
	if (status == SWIM_ALIVE && fn != NULL)
		fn(eng, rank, true);
	if (status != SWIM_DEAD || rank == crt_rank_self(crt))
		return;
	engine_metrics_rank_died(eng);
	if (fn != NULL && majority_seen(eng))
		fn(eng, rank, false);
	if (eng->drpc_dir[0] != '\0')
		death_note(eng, rank, incarnation);
}

void
dss_rank_news_set(struct engine *eng, dss_rank_news_fn_t fn)
{
	eng->rank_news_fn = fn;
}

bool
dss_heals(const struct engine *eng, enum dss_heal what)
{
	return (atomic_load(&eng->heal_off) & what) == 0;
}

void
dss_heal_off_set(struct engine *eng, uint32_t off)
{
	atomic_store(&eng->heal_off, off);
}

int
dss_ended_set(struct engine *eng, const uint64_t *v, uint32_t nr)
{
	uint64_t *copy = malloc(MAX_OF(nr, 1) * sizeof(*copy)), *old;

	if (copy == NULL)
		return -DER_NOMEM;
	if (nr > 0)
		memcpy(copy, v, nr * sizeof(*copy));
	pthread_mutex_lock(&eng->ended_lock);
	old = eng->ended.v;
	eng->ended = (struct crt_u64_array){nr, copy};
	pthread_mutex_unlock(&eng->ended_lock);
	free(old);
	return 0;
}

bool
dss_has_ended(struct engine *eng, d_rank_t rank, uint32_t life)
{
	bool ended = false;

	pthread_mutex_lock(&eng->ended_lock);
	for (uint32_t i = 0; i < eng->ended.nr && !ended; i++)
		ended = eng->ended.v[i] == ((uint64_t)rank << 32 | life);
	pthread_mutex_unlock(&eng->ended_lock);
	return ended;
}

int
engine_swim_start(void *arg)
{
	struct engine     *eng = arg;
	struct swim_config config;

	D_ASSERT(dss_self()->dx_id == DSS_TAG_MON);
	d_list_init(&eng->deaths);
	crt_swim_config_env(&config);
	config.confirm_deaths = eng->drpc_dir[0] != '\0'; /* a simulation chooses with crt_swim_confirm_deaths() */
	return crt_swim_enable(dss_self()->dx_ctx, &config, on_status, eng);
}

int
engine_swim_stop(void *arg)
{
	(void)arg;
	D_ASSERT(dss_self()->dx_id == DSS_TAG_MON);
	crt_swim_disable(dss_self()->dx_ctx);
	return 0;
}
