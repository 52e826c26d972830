/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "base/calendar.h"

#include <float.h>
#include <stdlib.h>
#include <string.h>

#define NS_PER_SEC 1000000000LL
#define SECOND     (NS_PER_SEC * HLC_UNITS_PER_NS)
#define SHIFT_MAX  ((int64_t)(HLC_MAX / SECOND))
#define STEP_S_MIN ((int64_t)(HLC_KEPT_LEAD_NS / NS_PER_SEC)) /**< A smaller step is not worth a correction. */
#define SLACK_S    2                                          /**< for rounding */

static int64_t
bounded(int64_t seconds)
{
	return MAX_OF(MIN_OF(seconds, SHIFT_MAX), -SHIFT_MAX);
}

static uint64_t
shifted(uint64_t t, int64_t seconds)
{
	uint64_t span = (uint64_t)llabs(seconds) * SECOND;

	return seconds < 0 ? t - MIN_OF(t, span) : t + MIN_OF(HLC_MAX - t, span);
}

/** What a stopwatch would show at the start of run @i, if it had stood still during each skip. With run_nr: at the last reading. */
static uint64_t
age_at(const struct calendar *cal, size_t i)
{
	return i < cal->run_nr ? cal->runs[i].from - cal->runs[i].skipped : cal->epoch - cal->runs[i - 1].skipped;
}

static bool
is_in_doubt(const struct calendar *cal, size_t i)
{
	return age_at(cal, cal->run_nr) - age_at(cal, i) < hlc_span_from_ns(CALENDAR_DOUBT_NS);
}

/** Were the epochs already ahead at the upgrade? Nothing tells since when. */
static bool
inherits_lead(const struct calendar *cal)
{
	return cal->run_nr > 0 && cal->runs[0].lead_s >= STEP_S_MIN && cal->runs[0].step_s <= -STEP_S_MIN;
}

/* ---- readings ---- */

/** The harm of merging run @i into its predecessor: above all changed file times, and then the relative error of ages. */
static double
merge_cost(const struct calendar *cal, size_t i)
{
	const struct calendar_run *run = &cal->runs[i];
	uint64_t                   error = MIN_OF(run[1].skipped - run[-1].skipped, age_at(cal, i + 1) - age_at(cal, i - 1));

	if (i == cal->guess.first || i == cal->guess.last)
		return DBL_MAX;
	return (double)llabs(run->lead_s - run[-1].lead_s) +
	       (double)error / ((double)(age_at(cal, cal->run_nr) - age_at(cal, i)) + 1);
}

/** The skip and the step of the dropped run move to the next one. */
static void
drop_one_run(struct calendar *cal)
{
	size_t best = 1;

	for (size_t i = 2; i + 1 < cal->run_nr; i++)
		if (merge_cost(cal, i) < merge_cost(cal, best))
			best = i;
	if (is_in_doubt(cal, best))
		cal->runs[best + 1].step_s = bounded(cal->runs[best + 1].step_s + cal->runs[best].step_s);
	cal->guess.first -= cal->guess.first > best;
	cal->guess.last -= cal->guess.last > best;
	cal->run_nr--;
	memmove(&cal->runs[best], &cal->runs[best + 1], (cal->run_nr - best) * sizeof(cal->runs[0]));
}

/** Does a step forward of @step_s take back a step back of @back_s? Across a restart, that one looked shorter by the downtime. */
static bool
makes_up_for(int64_t step_s, int64_t back_s)
{
	return step_s + SLACK_S >= back_s && step_s <= 2 * back_s;
}

/** Returns by how much the time of day has been ahead since @earlier, if the step at @last corrects the step there. Otherwise 0. */
static int64_t
error_since(const struct calendar_run *earlier, const struct calendar_run *last, bool is_exact)
{
	int64_t grown_s = last->lead_s - last[-1].lead_s;

	/* Across a restart, the step also contains the time since the last stored reading. The lead does not. */
	if (last->step_s <= -STEP_S_MIN && earlier->step_s + SLACK_S >= -last->step_s)
		return is_exact ? -last->step_s : MAX_OF(-last->step_s, MIN_OF(grown_s, earlier->step_s));
	/* Across a restart, a short step forward is probably downtime. */
	if (last->step_s >= (is_exact ? STEP_S_MIN : (int64_t)(CALENDAR_DOUBT_NS / NS_PER_SEC)) &&
	    makes_up_for(last->step_s, -earlier->step_s))
		return -last->step_s;
	return 0;
}

static void
add_lead(struct calendar *cal, size_t first, size_t end, int64_t lead_s)
{
	for (size_t i = first; i < end; i++)
		cal->runs[i].lead_s = bounded(cal->runs[i].lead_s + lead_s);
}

/** The last step corrects the one at run @i. If that one has reversed a guess, the guess was right after all. */
static void
correct_since(struct calendar *cal, size_t i, int64_t error_s)
{
	size_t last = cal->run_nr - 1, first = i == cal->guess.last && cal->guess.error_s == 0 ? cal->guess.first : i;

	cal->runs[i].step_s = bounded(cal->runs[i].step_s - error_s);
	if (i > 0 || error_s > 0) /* Otherwise, the fast clock from before the upgrade may be back. */
		cal->runs[last].step_s += error_s;
	add_lead(cal, first, last, error_s);
	if (error_s > 0 && cal->runs[first].step_s > SLACK_S)
		cal->guess = (struct calendar_guess){first, last, error_s};
	else if (i <= cal->guess.last) /* The guess no longer describes these runs. */
		cal->guess = (struct calendar_guess){0};
}

/** The last step stays in doubt, because it may also be the return of a fast clock. */
static void
reverse_guess(struct calendar *cal)
{
	struct calendar_guess *guess = &cal->guess;
	size_t                 last = cal->run_nr - 1;

	add_lead(cal, guess->first, guess->last, -guess->error_s);
	add_lead(cal, guess->last, last, -cal->runs[last].step_s);
	*guess = (struct calendar_guess){guess->first, last, 0};
}

/** If the last step takes an earlier one back, the runs between them get their true times. */
static void
correct_runs(struct calendar *cal, bool is_exact)
{
	const struct calendar_run *last = &cal->runs[cal->run_nr - 1];

	for (size_t i = cal->run_nr - 1; i-- > 0 && is_in_doubt(cal, i);) {
		int64_t error_s = error_since(&cal->runs[i], last, is_exact);

		if (error_s != 0) {
			correct_since(cal, i, error_s);
			return;
		}
		if (is_exact && i == cal->guess.last && cal->guess.error_s != 0 && makes_up_for(last->step_s, cal->guess.error_s)) {
			reverse_guess(cal);
			return;
		}
	}
}

/** The clock may have jumped at the upgrade, so the time since the pool's last known use is in doubt, as downtime is. */
static int64_t
first_step_s(const struct calendar_reading *reading)
{
	if (reading->former_epoch == 0)
		return 0;
	if (reading->lead_s >= STEP_S_MIN)
		return -bounded(reading->lead_s);
	return (int64_t)((reading->epoch - MIN_OF(reading->epoch, reading->former_epoch)) / SECOND);
}

static struct calendar_run
next_run(const struct calendar *cal, const struct calendar_reading *reading)
{
	int64_t             step_ns = (int64_t)(reading->time_ns - cal->time_ns - reading->elapsed_ns);
	uint64_t            skipped = MIN_OF(reading->skipped, reading->epoch - cal->epoch);
	struct calendar_run run = {.from = reading->epoch, .lead_s = bounded(reading->lead_s)};

	if (cal->run_nr == 0) {
		run.step_s = first_step_s(reading);
		return run;
	}
	/* The jump happened at some time since the last reading. No epoch from before it may fall into the new run. */
	run.from = MAX_OF(cal->epoch + skipped, reading->epoch - skipped);
	run.skipped = cal->runs[cal->run_nr - 1].skipped + skipped;
	run.step_s = bounded(step_ns / NS_PER_SEC + step_ns % NS_PER_SEC / (NS_PER_SEC / 2));
	return run;
}

static bool
add_believed(struct calendar *cal, const struct calendar_reading *reading)
{
	bool breaks = cal->run_nr == 0 || reading->skipped != 0 || bounded(reading->lead_s) != calendar_lead_s(cal, HLC_MAX);

	if (reading->epoch < cal->epoch)
		return false;
	if (breaks) {
		struct calendar_run run = next_run(cal, reading);

		if (cal->run_nr == CALENDAR_RUN_MAX)
			drop_one_run(cal);
		cal->runs[cal->run_nr++] = run;
	}
	cal->epoch = reading->epoch;
	cal->time_ns = reading->time_ns;
	if (breaks)
		correct_runs(cal, reading->is_exact);
	return breaks;
}

bool
calendar_add(struct calendar *cal, const struct calendar_reading *reading)
{
	struct calendar_reading believed = *reading;

	/* Epochs ignore a time beyond their range, so no run would record the step. The calendar goes on by the epochs instead. */
	if (reading->time_ns > HLC_END_UNIX_SEC * NS_PER_SEC) {
		believed.lead_s = calendar_lead_s(cal, HLC_MAX);
		believed.time_ns = hlc_to_unix_ns(shifted(reading->epoch, -believed.lead_s));
	}
	return add_believed(cal, &believed);
}

/* ---- the stored form ---- */

size_t
calendar_bytes(const struct calendar *cal)
{
	return offsetof(struct calendar, runs) + cal->run_nr * sizeof(cal->runs[0]);
}

static bool
runs_are_valid(const struct calendar *cal)
{
	for (size_t i = 0; i < cal->run_nr; i++) {
		const struct calendar_run *run = &cal->runs[i];

		if (run->from > cal->epoch || run->skipped > run->from || run->lead_s != bounded(run->lead_s) ||
		    run->step_s != bounded(run->step_s))
			return false;
		if (i > 0 && (run->skipped < run[-1].skipped || age_at(cal, i) < age_at(cal, i - 1)))
			return false;
	}
	return true;
}

bool
calendar_decode(const void *buf, size_t bytes, struct calendar *ret_cal)
{
	ret_cal->guess = (struct calendar_guess){0};
	if (bytes >= offsetof(struct calendar, runs) && bytes <= offsetof(struct calendar, guess)) {
		memcpy(ret_cal, buf, bytes);
		if (ret_cal->run_nr <= CALENDAR_RUN_MAX && bytes == calendar_bytes(ret_cal) && runs_are_valid(ret_cal))
			return true;
	}
	ret_cal->epoch = ret_cal->time_ns = ret_cal->run_nr = 0;
	return bytes == 0;
}

void
calendar_decode_guess(const void *buf, size_t bytes, struct calendar *cal)
{
	struct calendar_guess guess;

	if (bytes != sizeof(guess))
		return;
	memcpy(&guess, buf, bytes);
	if (guess.first < guess.last && guess.last < cal->run_nr && guess.error_s >= 0 && guess.error_s <= SHIFT_MAX)
		cal->guess = guess;
}

/* ---- times of day ---- */

bool
calendar_has_leads(const struct calendar *cal)
{
	for (size_t i = 0; i < cal->run_nr; i++)
		if (cal->runs[i].lead_s != 0)
			return true;
	return false;
}

int64_t
calendar_lead_s(const struct calendar *cal, uint64_t epoch)
{
	for (size_t i = cal->run_nr; i-- > 0;)
		if (cal->runs[i].from <= epoch)
			return cal->runs[i].lead_s;
	/* An epoch of an earlier release that is later than the upgrade must have had the lead. */
	return inherits_lead(cal) && epoch > shifted(cal->runs[0].from, -cal->runs[0].lead_s) ? cal->runs[0].lead_s : 0;
}

uint64_t
calendar_time_of(const struct calendar *cal, uint64_t epoch)
{
	return shifted(epoch, -calendar_lead_s(cal, epoch));
}

/** Steps back first cancel the steps forward. The step of the first run is not one that this calendar has seen. */
uint64_t
calendar_latest_time_of(const struct calendar *cal, uint64_t epoch)
{
	int64_t steps_s = 0;

	for (size_t i = cal->run_nr; i-- > 1 && is_in_doubt(cal, i);)
		steps_s += cal->runs[i].from <= epoch ? cal->runs[i].step_s : 0;
	return shifted(epoch, bounded(MAX_OF(-steps_s, 0) - calendar_lead_s(cal, epoch)));
}

bool
calendar_epoch_of(const struct calendar *cal, uint64_t time, uint64_t *ret_epoch)
{
	enum { NOTHING, AFTER_A_RUN, IN_A_RUN } found = NOTHING;

	*ret_epoch = cal->run_nr == 0 ? time : MIN_OF(time, cal->runs[0].from - 1);
	for (size_t i = cal->run_nr; i-- > 0;) {
		const struct calendar_run *run = &cal->runs[i];
		uint64_t                   epoch = shifted(time, run->lead_s);

		if (epoch < run->from)
			continue;
		if (i + 1 == cal->run_nr) { /* The present clocks are the ones that the user reads. */
			*ret_epoch = epoch;
			return true;
		}
		if (epoch - run->skipped >= age_at(cal, i + 1)) {
			*ret_epoch = found == NOTHING ? MIN_OF(epoch, run[1].from - 1) : *ret_epoch;
			found = found == NOTHING ? AFTER_A_RUN : found;
		} else if (found != IN_A_RUN) {
			*ret_epoch = epoch;
			found = IN_A_RUN;
		} else if (*ret_epoch - epoch > SLACK_S * SECOND) {
			return false;
		}
	}
	return found != NOTHING || !inherits_lead(cal);
}

/* ---- elapsed time ---- */

static int64_t
largest_lead_s(const struct calendar *cal)
{
	int64_t lead_s = 0;

	for (size_t i = 0; i < cal->run_nr; i++)
		lead_s = MAX_OF(lead_s, cal->runs[i].lead_s);
	return lead_s;
}

uint64_t
calendar_epoch_before(const struct calendar *cal, uint64_t span)
{
	uint64_t age = cal->run_nr == 0 ? 0 : age_at(cal, cal->run_nr);

	if (age <= span)
		return 0;
	age -= span;
	for (size_t i = cal->run_nr; i-- > 0;)
		if (age_at(cal, i) <= age)
			return age + cal->runs[i].skipped;
	/* These epochs are from an earlier release. The clock may have jumped since. Its correction then leaves a lead. */
	return is_in_doubt(cal, 0) ? 0 : shifted(age, -largest_lead_s(cal));
}

uint64_t
calendar_confirmed_ns(const struct calendar *cal)
{
	int64_t steps_s = 0, doubt_s = 0;

	for (size_t i = cal->run_nr; i-- > 0 && is_in_doubt(cal, i);) {
		steps_s += cal->runs[i].step_s;
		doubt_s = MAX_OF(doubt_s, steps_s);
	}
	return (uint64_t)doubt_s > cal->time_ns / NS_PER_SEC ? 0 : cal->time_ns - (uint64_t)doubt_s * NS_PER_SEC;
}

void
calendar_confirm(struct calendar *cal)
{
	for (size_t i = 0; i < cal->run_nr; i++)
		cal->runs[i].step_s = i == 0 ? MIN_OF(cal->runs[i].step_s, 0) : 0; /* inherits_lead() needs the first. */
	cal->guess = (struct calendar_guess){0};
}
