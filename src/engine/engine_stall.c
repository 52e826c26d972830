/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** All limits here follow SWIM's suspect timeout, so an administrator who raises that makes the whole engine more patient. */
#define D_LOGFAC LOG_FAC_SERVER
#include "base/telemetry.h"
#include "bio/bio_fault.h"
#include "cart/crt_path.h"
#include "cart/crt_swim.h"
#include "engine/engine_internal.h"
#include "platform/platform.h"

#define POKE_TICK_NR 2u

/* ---- paths to other ranks ---- */

void
dss_paths_fn_set(struct engine *eng, dss_paths_fn_t fn)
{
	eng->stall.paths_fn = fn;
}

static void
on_suspect(void *arg)
{
	struct engine *eng = arg;
	dss_paths_fn_t fn = eng->stall.paths_fn;

	if (fn != NULL && eng->state == ENGINE_RUNNING)
		fn(eng);
}

void
engine_stall_init(struct engine *eng)
{
	struct swim_config swim;
	uint64_t           suspect_ns;

	crt_swim_config_env(&swim);
	suspect_ns = MAX_OF(swim.suspect_timeout_ns, SWIM_SUSPECT_TIMEOUT_MS_DEFAULT * NSEC_PER_MSEC);
	eng->stall.stuck_tick_nr = 2 * suspect_ns / NSEC_PER_SEC;
	/* A large probe could block the connections of SWIM: see mgmt/mgmt_probe.c. */
	crt_paths_enable(dss_crt(eng), &(struct crt_path_config){.silent_ns = suspect_ns / 4 * 5,
								 .cut_ns = suspect_ns / 8 * 3,
								 .spared_tag = DSS_TAG_MON,
								 .suspect = on_suspect,
								 .arg = eng});
}

/* ---- slow requests ---- */

void
dss_request_is_slow(struct engine *eng, d_rank_t rank)
{
	eng->stall.slow_peer = rank + 1ull;
}

struct broken {
	uint64_t silent_peer, lossy_peer;
};

static void
broken_note(const struct crt_path_info *path, void *arg)
{
	struct broken *broken = arg;

	if (path->state == CRT_PATH_SILENT && path->has_replied)
		broken->silent_peer = path->to.ep_rank + 1ull;
	else if (path->state == CRT_PATH_LOSSY)
		broken->lossy_peer = path->to.ep_rank + 1ull;
}

static void
gauge_set(struct engine *eng, struct d_tm_node **node, const char *name, const char *what, uint64_t value)
{
	if (*node == NULL && value != 0)
		(void)!d_tm_add_metric(eng->tm, node, D_TM_GAUGE, what, "", "net/%s", name);
	d_tm_set_gauge(*node, value);
}

void
engine_stall_publish(struct engine *eng)
{
	struct engine_stall *stall = &eng->stall;
	struct broken        broken = {0};

	crt_paths_foreach(dss_crt(eng), broken_note, &broken);
	gauge_set(eng, &stall->tm_silent, "silent_peer", "1 + a rank that does not answer, or 0", broken.silent_peer);
	gauge_set(eng, &stall->tm_lossy, "lossy_peer", "1 + a rank to which packets are lost, or 0", broken.lossy_peer);
	gauge_set(eng, &stall->tm_slow, "slow_peer", "1 + a rank for which writes wait, or 0",
		  atomic_exchange(&stall->slow_peer, 0));
}

/* ---- the watchdog ---- */

static void
poke_ult(void *arg)
{
}

/** Ticks count instead of time, because a pause of the whole process says nothing about one thread. */
static bool
xs_is_stuck(struct engine *eng, struct engine_xs *exs)
{
	struct ult_xs_stats stats;

	ult_xs_get_stats(exs->pub.dx_xs, &stats);
	exs->still_nr = stats.cycle_nr + stats.switch_nr == exs->step_nr ? exs->still_nr + 1 : 0;
	exs->step_nr = stats.cycle_nr + stats.switch_nr;
	/* An idle xstream stands still too, until it gets work. */
	if (exs->still_nr == POKE_TICK_NR && ult_create(exs->pub.dx_xs, ULT_POOL_GENERIC, poke_ult, NULL, 0, NULL) != 0)
		exs->still_nr = 0;
	return exs->still_nr >= eng->stall.stuck_tick_nr;
}

/** An exit would lose what is only in RAM. It would not help with a slow disk either, which has a time limit of its own. */
static bool
storage_permits_exit(const struct engine *eng)
{
	for (uint32_t i = 0; i < eng->dev_nr; i++)
		if (bio_dev_is_volatile(eng->devs[i].dev) || bio_dev_blocks_a_thread(eng->devs[i].dev))
			return false;
	return eng->meta.nr > 0;
}

const char *
engine_watchdog_tick(struct engine *eng)
{
	/* A start that takes long would be repeated for ever. */
	if (!eng->is_set_up || !storage_permits_exit(eng))
		return NULL;
	for (uint32_t i = 0; i < eng->xs_nr; i++)
		if (xs_is_stuck(eng, eng->xss[i]))
			return eng->xss[i]->name;
	return NULL;
}
