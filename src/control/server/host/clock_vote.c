/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/host/clock_vote.h"

#include "base/hlc.h"
#include "base/planted.h"

#define EPOCHS_START_NS ((int64_t)(HLC_START_UNIX_SEC * NSEC_PER_SEC))
#define EPOCHS_END_NS   ((int64_t)(HLC_END_UNIX_SEC * NSEC_PER_SEC))

static bool
may_agree(int64_t a_ns, int64_t a_slack_ns, int64_t b_ns, int64_t b_slack_ns)
{
	return a_ns - (b_ns + b_slack_ns) <= PLAT_CLOCKS_AGREE_NS && b_ns - (a_ns + a_slack_ns) <= PLAT_CLOCKS_AGREE_NS;
}

/** A host that has not replied counts against it. */
static bool
has_majority(const struct clock_poll *poll, int64_t ns, int64_t slack_ns)
{
	uint32_t nr = may_agree(ns, slack_ns, poll->wall_ns, 0);

	for (uint32_t i = 0; i < poll->nr; i++)
		nr += may_agree(ns, slack_ns, poll->peers[i].wall_ns, poll->peers[i].slack_ns);
	return 2 * nr > poll->asked_nr + 1;
}

/** Returns the time of most wall clocks, or 0. It prefers this host's own, and then the most exact reading. */
static int64_t
time_of_majority(const struct clock_state *state, const struct clock_poll *poll)
{
	const struct clock_ballot *best = NULL;

	if (has_majority(poll, poll->wall_ns, 0) || D_PLANTED(D_PLANTED_OWN_CLOCK))
		return poll->wall_ns;
	for (const struct clock_ballot *peer = poll->peers; peer < poll->peers + poll->nr; peer++)
		if (has_majority(poll, peer->wall_ns, peer->slack_ns) && (best == NULL || peer->slack_ns < best->slack_ns))
			best = peer;
	if (best == NULL)
		return 0;
	return state->system_ns >= best->wall_ns && state->system_ns <= best->wall_ns + best->slack_ns ? state->system_ns
												       : best->wall_ns;
}

/** Returns the system time of the host that has had one for longest, or 0. */
static int64_t
time_of_eldest(const struct clock_state *state, const struct clock_poll *poll)
{
	struct clock_ballot eldest = {.system_ns = state->system_ns, .kept_ns = poll->now_ns - state->since_ns};

	for (const struct clock_ballot *peer = poll->peers; peer < poll->peers + poll->nr; peer++)
		if (peer->system_ns != 0 && (eldest.system_ns == 0 || peer->kept_ns > eldest.kept_ns))
			eldest = *peer;
	if (eldest.system_ns == 0)
		return 0;
	if (may_agree(poll->wall_ns, 0, eldest.system_ns, eldest.slack_ns))
		return poll->wall_ns;
	return may_agree(state->system_ns, 0, eldest.system_ns, eldest.slack_ns) ? state->system_ns : eldest.system_ns;
}

/** Epochs keep every step forward, and no pool opens after their end. So one step may use at most half of the time that is left. */
static bool
is_too_late(const struct clock_state *state, const struct clock_poll *poll, int64_t ns)
{
	int64_t end_ns = EPOCHS_END_NS - (int64_t)poll->now_ns;
	int64_t known_ns = MAX_OF(MAX_OF(state->system_ns, state->earliest_ns), EPOCHS_START_NS - (int64_t)poll->now_ns);

	if ((state->system_ns == 0 && state->earliest_ns == 0) || known_ns >= end_ns)
		return false;
	return ns > known_ns + (end_ns - known_ns) / 2;
}

/** Epochs never go back, so of two wrong times the earlier does less harm. */
static int64_t
earliest_plausible_time(const struct clock_state *state, const struct clock_poll *poll)
{
	int64_t ns = poll->wall_ns;

	for (const struct clock_ballot *peer = poll->peers; peer < poll->peers + poll->nr; peer++)
		if (peer->wall_ns >= state->earliest_ns && !is_too_late(state, poll, peer->wall_ns) &&
		    (peer->wall_ns < ns || ns < state->earliest_ns))
			ns = peer->wall_ns;
	return is_too_late(state, poll, ns) ? state->earliest_ns : ns;
}

/** A minority of all hosts can be the majority of a sample. So a sample can only confirm a time that is in use. */
static bool
is_in_use(const struct clock_state *state, const struct clock_poll *poll, int64_t ns)
{
	uint32_t nr = 0;

	if (state->system_ns != 0)
		return plat_clocks_agree(ns, state->system_ns);
	for (const struct clock_ballot *peer = poll->peers; peer < poll->peers + poll->nr; peer++) {
		if (peer->system_ns != 0 && !may_agree(ns, 0, peer->system_ns, peer->slack_ns))
			return false;
		nr += peer->system_ns != 0;
	}
	return nr > 0;
}

/** A faulty time source can move all clocks for a moment. Once one host has taken the step, waiting is pointless. */
static bool
holds_back(struct clock_state *state, const struct clock_poll *poll, int64_t ns)
{
	if (state->system_ns == 0 || ns - state->system_ns <= PLAT_CLOCKS_AGREE_NS)
		return false;
	for (const struct clock_ballot *peer = poll->peers; peer < poll->peers + poll->nr; peer++)
		if (peer->system_ns != 0 && may_agree(ns, 0, peer->system_ns, peer->slack_ns))
			return false;
	if (state->proposed_ns == 0 || !plat_clocks_agree(ns, state->proposed_ns))
		state->proposed_at_ns = poll->now_ns;
	state->proposed_ns = ns;
	return poll->now_ns - state->proposed_at_ns < CLOCK_HOLD_NS;
}

bool
clock_vote(struct clock_state *state, const struct clock_poll *poll)
{
	int64_t ns = time_of_majority(state, poll);

	state->is_confirmed = false;
	if (ns == 0 || is_too_late(state, poll, ns))
		ns = time_of_eldest(state, poll);
	if (ns == 0 && (poll->nr == poll->asked_nr || poll->now_ns >= state->wait_until_ns))
		ns = earliest_plausible_time(state, poll);
	if (ns == 0 || holds_back(state, poll, ns))
		return true;
	if (poll->is_sample && !is_in_use(state, poll, ns))
		return false;
	if (state->system_ns == 0)
		state->since_ns = poll->now_ns;
	state->system_ns = ns;
	state->proposed_ns = 0;
	state->is_confirmed = ns == poll->wall_ns && has_majority(poll, poll->wall_ns, 0);
	return true;
}
