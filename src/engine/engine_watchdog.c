/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The watchdog finds xstreams that are stuck, and requests that hang. It counts ticks instead of time, because a pause of the whole
 * process says nothing about one thread. docs/internals/partial-failures.md has the rules.
 */
#define D_LOGFAC LOG_FAC_SERVER
#include "base/log.h"
#include "bio/bio_fault.h"
#include "cart/crt_path.h"
#include "engine/engine_internal.h"
#include "ult/ult_wait.h"

#define LOOK_TICK_NR   3u  /**< So often an xstream gets a ULT. An idle one would otherwise stand still too. */
#define BUSY_FACTOR    20u /**< A busy thread gets so much longer than a sleeping one. Only time reveals an endless loop. */
#define HUNG_FACTOR    8u  /**< The same for a request in one wait, */
#define OVERDUE_FACTOR 5u  /**< and beyond that until any request is reported. */

/* ---- requests ---- */

static uint64_t
hung_limit(const struct engine *eng)
{
	return eng->stall.stuck_tick_nr * HUNG_FACTOR / LOOK_TICK_NR;
}

/** Could a disk, a client, another rank or a lack of CPU time explain a wait on this xstream? */
static bool
has_excuse(struct engine_xs *exs)
{
	uint64_t failed_nr = 0;
	bool     is_idle = !ult_has_ready() && bio_ctx_is_idle(exs->pub.dx_bio);

	for (uint32_t i = 0; i < ENGINE_NET_MAX; i++)
		if (exs->nets[i].ctx != NULL)
			is_idle &= crt_context_is_idle(exs->nets[i].ctx, &failed_nr);
	is_idle &= failed_nr == exs->pulse.failed_nr;
	exs->pulse.failed_nr = failed_nr;
	return !is_idle;
}

/** Finds a request of a target that nobody will wake. */
static void
wait_check(struct engine_xs *exs, uint64_t wait_id, crt_opcode_t opc)
{
	struct engine *eng = exs->pub.dx_engine;

	if (wait_id == 0 || wait_id != exs->pulse.wait_id) {
		exs->pulse.hung_nr = 0;
	} else if (!has_excuse(exs)) {
		if (exs->pulse.hung_nr + 1 == hung_limit(eng))
			D_CRIT("%s: a request with opcode %#x hangs on xstream %s, although no I/O is in progress", eng->name, opc,
			       exs->name);
		exs->pulse.hung_nr++;
	}
	exs->pulse.wait_id = wait_id;
}

/* The requests of the system xstream may be waiting for this one. */
void
dss_wait_has_reason(void)
{
	struct engine *eng = dss_engine();

	eng->xss[dss_self()->dx_id]->pulse.is_excused = true;
	eng->xss[DSS_TAG_SYS]->pulse.is_excused = true;
}

static void
suspect_note(const struct crt_path_info *path, void *is_excused)
{
	*(bool *)is_excused |= crt_path_is_suspect(path->state);
}

/**
 * Finds any other request that lasts long. Its age cannot tell a hang from slow work elsewhere, so it never ends the engine.
 * While a rank is silent, the request may be waiting for that rank or for a quorum.
 */
static void
age_check(struct engine_xs *exs, bool is_same, crt_opcode_t opc)
{
	struct engine *eng = exs->pub.dx_engine;
	bool           is_excused = atomic_exchange(&exs->pulse.is_excused, false);

	crt_paths_foreach(dss_crt(eng), suspect_note, &is_excused);
	if (!is_same || is_excused) {
		exs->pulse.overdue_nr = 0;
	} else if (!exs->bio_open || bio_ctx_is_idle(exs->pub.dx_bio)) {
		if (exs->pulse.overdue_nr + 1 == hung_limit(eng) * OVERDUE_FACTOR)
			D_ERROR("%s: a request with opcode %#x is overdue on xstream %s, although all ranks reply", eng->name, opc,
				exs->name);
		exs->pulse.overdue_nr++;
	}
}

const char *
engine_watchdog_overdue(const struct engine *eng)
{
	for (uint32_t i = 0; i < eng->xs_nr; i++) {
		uint32_t nr = eng->xss[i]->pulse.overdue_nr;

		if (nr > 0 && nr >= hung_limit(eng) * OVERDUE_FACTOR) /* A starting engine has no limit yet. */
			return eng->xss[i]->name;
	}
	return NULL;
}

/** Only the oldest request counts, because the others may be waiting for it. */
static void
look_ult(void *arg)
{
	struct engine_xs *exs = arg;
	crt_opcode_t      opc = 0;
	uint64_t          seq = UINT64_MAX;
	struct ult       *oldest = exs->sched.dx != NULL ? engine_sched_oldest(&exs->sched, &opc, &seq) : NULL;

	wait_check(exs, oldest != NULL && exs->pub.dx_tgt_id >= 0 && exs->bio_open ? ult_wait_id(oldest) : 0, opc);
	age_check(exs, oldest != NULL && seq == exs->pulse.seq, opc);
	exs->pulse.seq = seq;
}

/* ---- threads ---- */

/** Returns true if the thread is busy without making a step. */
static bool
pulse_take(struct engine *eng, struct engine_xs *exs)
{
	struct engine_pulse *pulse = &exs->pulse;
	uint64_t             fault_nr = pulse->look.fault_nr;
	struct ult_xs_stats  stats;

	ult_xs_get_stats(exs->pub.dx_xs, &stats);
	pulse->still_nr = stats.cycle_nr + stats.switch_nr == pulse->step_nr ? pulse->still_nr + 1 : 0;
	pulse->step_nr = stats.cycle_nr + stats.switch_nr;
	if (eng->stall.tick_nr % LOOK_TICK_NR == 0 && pulse->still_nr < LOOK_TICK_NR &&
	    ult_create(exs->pub.dx_xs, ULT_POOL_GENERIC, look_ult, exs, 0, NULL) != 0)
		pulse->still_nr = 0;
	if (pulse->still_nr == 0)
		pulse->points = 0;
	if (pulse->still_nr < LOOK_TICK_NR)
		return false;
	pulse->look = plat_thread_look(pulse->thread_id);
	if (pulse->still_nr > LOOK_TICK_NR && pulse->look.fault_nr != fault_nr) /* Swapping in is progress, for its waiters too. */
		for (uint32_t i = 0; i < eng->xs_nr; i++)
			eng->xss[i]->pulse.points = 0;
	return pulse->look.is_busy;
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
	uint64_t fault_nr = plat_process_fault_nr();
	bool     is_slow = fault_nr != eng->stall.fault_nr;

	/* A start that takes long would be repeated for ever. */
	if (!eng->is_set_up || !storage_permits_exit(eng))
		return NULL;
	eng->stall.fault_nr = fault_nr;
	eng->stall.tick_nr++;
	/* One busy thread excuses all, because those that sleep may be waiting for its lock. */
	for (uint32_t i = 0; i < eng->xs_nr; i++)
		is_slow |= pulse_take(eng, eng->xss[i]);
	for (uint32_t i = 0; i < eng->xs_nr; i++) {
		struct engine_pulse *pulse = &eng->xss[i]->pulse;

		if (pulse->still_nr > 0)
			pulse->points += is_slow ? 1 : BUSY_FACTOR;
		if (pulse->points >= eng->stall.stuck_tick_nr * BUSY_FACTOR || pulse->hung_nr >= hung_limit(eng))
			return eng->xss[i]->name;
	}
	return NULL;
}
