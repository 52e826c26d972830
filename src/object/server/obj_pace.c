/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The throttle of copying. The target that is read from and the target that is filled each have one.
 *
 * The throttle estimates the users' load: the part of the recent time that the target has spent on their requests. Copying gets the
 * time that is left after LOAD_WEIGHT times that load, but at least DAOS_REBUILD_SHARE. It runs in bursts of several pieces. The
 * time during which any piece is in flight builds up a debt, which a pause then pays back.
 *
 *     users      ..r.....r......r.....r..rrrrrrrrrrrrrrrrrrrrrrrrr      (none for QUIET_NS)
 *     copying    ▮▮▮▮▮▮▮▮▮▮▮ ▮▮▮▮▮▮▮▮▮▮▮ ▮▮▮   ▮        ▮        ▮      ▮▮▮▮▮▮▮▮▮▮▮▮▮▮▮▮▮▮▮
 *
 * A piece waits at most WAIT_NS_MAX. A copy therefore makes progress whatever users do, and its requests do not time out.
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include "object/server/obj_pace.h"

#include <stdlib.h>
#include "base/log.h"
#include "platform/platform.h"
#include "ult/ult.h"

#define SHARE_PCT   10u
#define QUIET_NS    (100 * NSEC_PER_MSEC)
#define WAIT_NS_MAX (2 * NSEC_PER_SEC)
#define LOOK_NS     (NSEC_PER_MSEC / 2)

#define LOAD_WEIGHT    2u                    /**< users get more time than they use, so that their queues stay short */
#define LOAD_SPAN_NS   (200 * NSEC_PER_MSEC) /**< the time constant of the load's moving average */
#define REQUEST_NS_MAX (10 * NSEC_PER_MSEC)  /**< a longer request mostly waits for something else than this target */
#define BURST_DEBT_NS  (5 * NSEC_PER_MSEC)   /**< a burst takes no new pieces when it has earned this pause */
#define FLIGHT_NR_MAX  8u                    /**< further pieces in flight beside the first, at a share of 100 % */

static uint32_t
share_of_env(void)
{
	const char   *text = getenv("DAOS_REBUILD_SHARE");
	char         *end = NULL;
	unsigned long pct = text == NULL ? SHARE_PCT : strtoul(text, &end, 10);

	if (text == NULL || (*text != '\0' && *end == '\0' && pct >= 1 && pct <= 100))
		return (uint32_t)pct;
	D_WARN("DAOS_REBUILD_SHARE=%s is not a percentage from 1 to 100; using %u", text, SHARE_PCT);
	return SHARE_PCT;
}

void
obj_pace_init(struct obj_pace *pace)
{
	*pace = (struct obj_pace){.share_pct = share_of_env()};
}

static bool
has_users(const struct obj_pace *pace, uint64_t now)
{
	return pace->share_pct < 100 && pace->user_ns != 0 && now - pace->user_ns < QUIET_NS;
}

bool
obj_pace_has_users(const struct obj_pace *pace)
{
	return has_users(pace, plat_now_ns());
}

/** The percentage of the time that copying may take while there are users. */
static uint32_t
copy_share(const struct obj_pace *pace)
{
	uint64_t users_pct = MIN_OF(pace->load_ns * LOAD_WEIGHT * 100 / LOAD_SPAN_NS, (uint64_t)100);

	return MAX_OF(pace->share_pct, 100 - (uint32_t)users_pct);
}

/** Brings the load and the debt up to @now. Call it before any other change. */
static void
pace_advance(struct obj_pace *pace, uint64_t now)
{
	uint64_t passed = now - pace->advanced_ns;
	uint32_t share = copy_share(pace);

	pace->advanced_ns = now;
	pace->load_ns -= pace->load_ns * MIN_OF(passed, (uint64_t)LOAD_SPAN_NS) / LOAD_SPAN_NS;
	if (!has_users(pace, now))
		pace->debt_ns = 0;
	else if (pace->copy_nr > 0)
		pace->debt_ns = MIN_OF(pace->debt_ns + passed * (100 - share) / share, (uint64_t)WAIT_NS_MAX);
	else
		pace->debt_ns -= MIN_OF(passed, pace->debt_ns);
}

void
obj_pace_served(struct obj_pace *pace, uint64_t begun_ns)
{
	uint64_t now;

	if (pace->copy_nr == 0 && begun_ns > pace->copied_ns + 2 * WAIT_NS_MAX) /* Nothing is being copied, so spare the clock. */
		return;
	now = plat_now_ns();
	pace_advance(pace, now);
	pace->load_ns = MIN_OF(pace->load_ns + MIN_OF(now - begun_ns, (uint64_t)REQUEST_NS_MAX), (uint64_t)LOAD_SPAN_NS);
}

static bool
may_copy(const struct obj_pace *pace, uint64_t now)
{
	if (!has_users(pace, now))
		return true;
	if (pace->copy_nr == 0)
		return pace->debt_ns == 0;
	return pace->copy_nr <= FLIGHT_NR_MAX * copy_share(pace) / 100 && pace->debt_ns < BURST_DEBT_NS;
}

MAY_YIELD uint64_t
obj_pace_begin(struct obj_pace *pace)
{
	uint64_t now = plat_now_ns(), latest = now + WAIT_NS_MAX;

	pace_advance(pace, now);
	while (!may_copy(pace, now) && now < latest) {
		uint64_t wait = pace->copy_nr == 0 ? MIN_OF(pace->debt_ns, (uint64_t)QUIET_NS) : LOOK_NS;

		ult_sleep_ns(MIN_OF(wait, latest - now));
		now = plat_now_ns();
		pace_advance(pace, now);
	}
	pace->copy_nr++;
	return now;
}

uint64_t
obj_pace_begin_now(struct obj_pace *pace)
{
	uint64_t now = plat_now_ns();

	pace_advance(pace, now);
	pace->copy_nr++;
	return now;
}

void
obj_pace_end(struct obj_pace *pace, uint64_t begun_ns)
{
	uint64_t now = plat_now_ns();

	D_ASSERT(pace->copy_nr > 0 && begun_ns <= now);
	pace_advance(pace, now);
	pace->copy_nr--;
	pace->copied_ns = now;
}
