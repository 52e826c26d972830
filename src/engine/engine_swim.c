/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Watches the other engines. SWIM runs on the monitoring xstream, whose context carries nothing else.
 *
 * An engine reports each death to daos_server, and the management service decides who is a member. A report that no second host
 * confirms is repeated while the rank seems dead. A dead rank that self_heal keeps in the system is reported again when it
 * responds.
 *
 * An engine that has lost sight of more than half of the group is probably cut off itself, and reports no death. It asks the
 * service periodically whether it is still a member. So does an engine whose report got no reply, because it may be on the
 * excluded side of a split, whose pings the members ignore. An excluded engine exits, and its server restarts it so that it
 * joins again.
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

#define CUT_OFF_ASK_PERIODS 8  /* of a second: how often to ask whether we are a member */
#define SPARING_PERIODS_MAX 45 /* of a second: the longest pause between those questions */
#define REPEAT_PERIODS      4  /* of a second: the pause before an unconfirmed report is repeated */

struct death {
	struct engine *eng;
	d_rank_t       rank;
	uint64_t       incarnation;
};

/** Do we see half of the group, or are we cut off? On the monitoring xstream. */
static bool
majority_seen(struct engine *eng)
{
	d_rank_list_t *ranks;
	uint32_t       alive = 0, nr;

	if (crt_group_ranks(dss_crt(eng), &ranks) != 0)
		return false;
	nr = ranks->rl_nr;
	for (uint32_t i = 0; i < nr; i++)
		alive += crt_swim_status(dss_crt(eng), ranks->rl_ranks[i]) != SWIM_DEAD; /* self, too */
	d_rank_list_free(ranks);
	return alive * 2 >= nr;
}

/** @rank CRT_NO_RANK: only ask whether we are a member. */
MAY_YIELD static int
rank_report(struct engine *eng, d_rank_t rank, uint64_t incarnation, bool is_alive)
{
	Mgmt__ClusterEventReq req = MGMT__CLUSTER_EVENT_REQ__INIT;
	char                  msg[64] = "more than half of the ranks do not answer";
	int                   rc;

	if (rank != CRT_NO_RANK)
		snprintf(msg, sizeof(msg), "SWIM marked rank %u as %s", rank, is_alive ? "alive" : "dead");
	else if (majority_seen(eng))
		snprintf(msg, sizeof(msg), "it asks whether it is still a member");
	req.id = is_alive ? "swim_rank_alive" : "swim_rank_dead";
	req.rank = rank;
	req.msg = msg;
	req.timestamp_ns = plat_system_ns();
	req.reporter = crt_rank_self(dss_crt(eng));
	req.incarnation = incarnation;
	rc = engine_event_call(eng, &req);
	if (rc == -DER_EXCLUDED) {
		D_CRIT("%s: rank %u was excluded from the system while it was unreachable; it exits in order to rejoin\n",
		       eng->name, req.reporter);
		kill(getpid(), SIGTERM);
	} else if (rc != 0 && rc != -DER_AGAIN) {
		D_WARN("%s: '%s' could not be reported: " DF_RC "\n", eng->name, msg, DP_RC(rc));
	}
	return rc;
}

static bool
is_answer(int rc)
{
	return rc == 0 || rc == -DER_AGAIN || rc == -DER_EXCLUDED;
}

/**
 * An unanswered question delays the host's other events. An engine that sees a majority may be serving clients
 * during an outage of the service, so it asks less often.
 */
static uint32_t
periods_between_asks(struct engine *eng, uint64_t asked_ns)
{
	uint64_t periods = majority_seen(eng) ? 4 * (plat_now_ns() - asked_ns) / NSEC_PER_SEC : 0;

	return (uint32_t)MIN_OF(MAX_OF(periods, (uint64_t)CUT_OFF_ASK_PERIODS), (uint64_t)SPARING_PERIODS_MAX);
}

MAY_YIELD static void
cut_off_ult(void *arg)
{
	struct engine *eng = arg;
	int            rc = -DER_UNREACH;

	for (uint32_t i = 0, next = 0; !is_answer(rc) || !majority_seen(eng); i++) {
		if (atomic_load(&eng->state) != ENGINE_RUNNING)
			break;
		if (i == next) {
			uint64_t asked_ns = plat_now_ns();

			rc = rank_report(eng, CRT_NO_RANK, 0, false);
			if (rc == -DER_EXCLUDED)
				break;
			next = i + periods_between_asks(eng, asked_ns);
		}
		ult_sleep_ns(NSEC_PER_SEC);
	}
	eng->cut_off = false;
}

static void
cut_off_begin(struct engine *eng)
{
	if (!eng->cut_off && ult_create(NULL, ULT_POOL_GENERIC, cut_off_ult, eng, 0, NULL) == 0)
		eng->cut_off = true;
}

/** Returns whether the report has ended. An unanswered one is not repeated, because it is stale once a split has healed. */
MAY_YIELD static bool
death_report(const struct death *d)
{
	int rc = rank_report(d->eng, d->rank, d->incarnation, false);

	if (!is_answer(rc) && atomic_load(&d->eng->state) == ENGINE_RUNNING)
		cut_off_begin(d->eng);
	return rc != -DER_AGAIN;
}

/** A rank that has left the group does not count as dead either, so that ends the wait too. */
MAY_YIELD static void
revival_await(struct death d)
{
	while (atomic_load(&d.eng->state) == ENGINE_RUNNING && crt_swim_status(dss_crt(d.eng), d.rank) == SWIM_DEAD)
		ult_sleep_ns(NSEC_PER_SEC);
	for (uint32_t i = 0; atomic_load(&d.eng->state) == ENGINE_RUNNING; i++) {
		if (crt_swim_status(dss_crt(d.eng), d.rank) == SWIM_DEAD || /* That death has its own ULT. */
		    (i % REPEAT_PERIODS == 0 && !daos_rc_is_transient(rank_report(d.eng, d.rank, d.incarnation, true))))
			break;
		ult_sleep_ns(NSEC_PER_SEC);
	}
}

MAY_YIELD static void
death_ult(void *arg)
{
	struct death d = *(struct death *)arg;
	bool         stays = !dss_heals(d.eng, DSS_HEAL_EXCLUDE);

	free(arg);
	for (uint32_t i = 0; atomic_load(&d.eng->state) == ENGINE_RUNNING; i++) {
		if (i > 0 && crt_swim_status(dss_crt(d.eng), d.rank) != SWIM_DEAD)
			break;
		if (i % REPEAT_PERIODS == 0 && (i == 0 || majority_seen(d.eng)) && death_report(&d))
			break;
		ult_sleep_ns(NSEC_PER_SEC);
	}
	if (stays || !dss_heals(d.eng, DSS_HEAL_EXCLUDE))
		revival_await(d);
}

static void
on_status(struct crt *crt, d_rank_t rank, enum swim_status status, uint64_t incarnation, void *arg)
{
	struct engine *eng = arg;
	dss_rank_news_fn_t fn = eng->rank_news_fn;
	bool               cut_off;
	struct death      *d;

	D_ASSERT(dss_self()->dx_id == DSS_TAG_MON);
	if (status == SWIM_ALIVE && fn != NULL)
		fn(eng, rank, true);
	if (status != SWIM_DEAD || rank == crt_rank_self(crt))
		return;
	engine_metrics_rank_died(eng);
	cut_off = !majority_seen(eng);
	if (!cut_off && fn != NULL)
		fn(eng, rank, false);
	if (eng->drpc_dir[0] == '\0')
		return;
	if (cut_off) {
		cut_off_begin(eng);
		return;
	}
	d = malloc(sizeof(*d));
	if (d == NULL)
		return;
	*d = (struct death){.eng = eng, .rank = rank, .incarnation = incarnation};
	if (ult_create(NULL, ULT_POOL_GENERIC, death_ult, d, 0, NULL) != 0)
		free(d);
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
