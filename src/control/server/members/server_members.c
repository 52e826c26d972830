/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/server_members.h"

#include <string.h>

#include "base/planted.h"

/** So many hosts are asked at most. Each one that is down costs a timeout. */
#define WITNESS_NR_MAX 4

const struct ms_member *
ms_roster_find(const struct ms_roster *roster, uint32_t rank)
{
	for (uint32_t i = 0; i < roster->nr; i++)
		if (roster->members[i].rank == rank)
			return &roster->members[i];
	return NULL;
}

static bool
is_on_host(const struct ms_member *member, const char *host)
{
	return strcmp(member->addr, host) == 0;
}

static struct ms_probe
run_probe(const struct ms_roster *roster, const struct ms_member *from, const struct ms_member *to, enum ms_probe_kind kind)
{
	struct ms_probe probe = {.from = from, .to = to, .kind = kind, .reach = MS_REACH_UNKNOWN};

	roster->probe(roster->arg, &probe);
	return probe;
}

static enum ms_reach
run_ping(const struct ms_roster *roster, const struct ms_member *from, const struct ms_member *to)
{
	return run_probe(roster, from, to, MS_PROBE_PING).reach;
}

/* ---- witnesses ---- */

/** Engines in service, each on another host, and none on the host of either party. */
struct witnesses {
	const struct ms_member *subject, *reporter; /**< the parties, which may be the same */
	const struct ms_member *chosen[WITNESS_NR_MAX];
	uint32_t                nr;
};

static void
witness_consider(struct witnesses *w, const struct ms_member *member)
{
	if (w->nr == WITNESS_NR_MAX || member->state != MS_MEMBER_JOINED || member->silent ||
	    is_on_host(member, w->subject->addr) || is_on_host(member, w->reporter->addr))
		return;
	for (uint32_t i = 0; i < w->nr; i++)
		if (is_on_host(member, w->chosen[i]->addr))
			return;
	w->chosen[w->nr++] = member;
}

/**
 * The leader's host comes first, because it is known to run. The others are spread over the roster, since hosts with neighbouring
 * ranks often share a rack, and fail together.
 */
static struct witnesses
witnesses_choose(const struct ms_roster *roster, const struct ms_member *subject, const struct ms_member *reporter)
{
	struct witnesses w = {.subject = subject, .reporter = reporter};
	uint32_t         start = (uint32_t)(subject - roster->members);

	for (uint32_t i = 0; i < roster->nr; i++)
		if (is_on_host(&roster->members[i], roster->leader_host))
			witness_consider(&w, &roster->members[i]);
	for (uint32_t i = 1; i < WITNESS_NR_MAX; i++)
		witness_consider(&w, &roster->members[(start + i * roster->nr / WITNESS_NR_MAX) % roster->nr]);
	for (uint32_t i = 1; i < roster->nr; i++)
		witness_consider(&w, &roster->members[(start + i) % roster->nr]);
	return w;
}

/* ---- deaths ---- */

enum ms_death
ms_death_screen(const struct ms_roster *roster, const struct ms_report *report)
{
	const struct ms_member *accused = ms_roster_find(roster, report->rank), *reporter = ms_roster_find(roster, report->by);

	if (reporter == NULL || reporter->state == MS_MEMBER_EXCLUDED || reporter->state == MS_MEMBER_BARRED)
		return MS_DEATH_REPORTER_OUT;
	if (report->by_incarnation != 0 && report->by_incarnation != reporter->incarnation)
		return MS_DEATH_REPORTER_OUT; /* a copy of the reporter has taken its rank */
	if (accused == NULL || accused->state != MS_MEMBER_JOINED)
		return MS_DEATH_OUTDATED;
	if (report->incarnation != 0 && report->incarnation < accused->incarnation)
		return MS_DEATH_OUTDATED;
	return reporter->state == MS_MEMBER_JOINING ? MS_DEATH_UNCONFIRMED : MS_DEATH_CONFIRMED;
}

/**
 * No third host can be asked, so the reporter has to try again. If both engines run and neither reaches the other, each of them
 * reports the other. The one on the leader's host then stays, because the other may be cut off from everything.
 */
static enum ms_death
judge_without_witness(const struct ms_roster *roster, const struct ms_member *accused, const struct ms_member *reporter)
{
	enum ms_reach reach = run_ping(roster, reporter, accused);

	if (reach == MS_REACH_YES)
		return MS_DEATH_UNCONFIRMED;
	if (reach == MS_REACH_UNKNOWN) /* the reporter has ended, or is of an earlier release */
		return run_ping(roster, accused, accused) == MS_REACH_YES ? MS_DEATH_UNCONFIRMED : MS_DEATH_CONFIRMED;
	if (is_on_host(accused, roster->leader_host) && !is_on_host(reporter, roster->leader_host) &&
	    run_ping(roster, accused, reporter) == MS_REACH_NO)
		return MS_DEATH_UNCONFIRMED;
	return MS_DEATH_CONFIRMED;
}

enum ms_death
ms_death_judge(const struct ms_roster *roster, const struct ms_report *report, uint32_t *ret_witness)
{
	const struct ms_member *accused = ms_roster_find(roster, report->rank), *reporter = ms_roster_find(roster, report->by);
	enum ms_death           verdict = ms_death_screen(roster, report);
	struct witnesses        w;
	bool                    reporter_in_doubt = false;

	*ret_witness = report->by;
	if (verdict != MS_DEATH_CONFIRMED || D_PLANTED(D_PLANTED_ONE_WORD))
		return verdict;
	w = witnesses_choose(roster, accused, reporter);
	for (uint32_t i = 0; i < w.nr; i++) {
		enum ms_reach reach = run_ping(roster, w.chosen[i], accused);

		if (reach == MS_REACH_UNKNOWN)
			continue;
		if (reach == MS_REACH_NO && run_ping(roster, w.chosen[i], reporter) != MS_REACH_YES) {
			reporter_in_doubt = true; /* either this witness is cut off, or both parties are */
			continue;
		}
		*ret_witness = w.chosen[i]->rank;
		return reach == MS_REACH_YES ? MS_DEATH_UNCONFIRMED : MS_DEATH_CONFIRMED;
	}
	if (reporter_in_doubt && run_ping(roster, accused, accused) == MS_REACH_YES)
		return MS_DEATH_UNCONFIRMED;
	return judge_without_witness(roster, accused, reporter);
}

/** One witness is not enough, because it may be on the member's side of a split. The next report would then undo its word. */
enum ms_reach
ms_return_judge(const struct ms_roster *roster, const struct ms_member *member)
{
	struct witnesses w = witnesses_choose(roster, member, member);
	uint32_t         yes_nr = 0, no_nr = 0;

	for (uint32_t i = 0; i < w.nr && 2 * yes_nr < w.nr && 2 * no_nr <= w.nr; i++) {
		enum ms_reach reach = run_ping(roster, w.chosen[i], member);

		yes_nr += reach == MS_REACH_YES;
		no_nr += reach == MS_REACH_NO;
	}
	if (yes_nr + no_nr == 0)
		return MS_REACH_UNKNOWN;
	return yes_nr >= no_nr ? MS_REACH_YES : MS_REACH_NO;
}

/* ---- joins ---- */

bool
ms_join_has_moved(const struct ms_member *known, const struct ms_applicant *applicant)
{
	return !is_on_host(known, applicant->addr) || known->idx != applicant->idx;
}

enum ms_join
ms_join_judge(const struct ms_member *known, const struct ms_member *predecessor, const struct ms_applicant *applicant)
{
	if (known != NULL && known->state == MS_MEMBER_BARRED)
		return MS_JOIN_BARRED;
	if (known != NULL)
		return applicant->twin_runs ? MS_JOIN_DUPLICATE : MS_JOIN_RETURNS;
	if (applicant->has_rank)
		return MS_JOIN_FOREIGN;
	if (!applicant->replaces)
		return MS_JOIN_NEW;
	if (predecessor == NULL)
		return MS_JOIN_NO_RANK;
	return predecessor->state == MS_MEMBER_BARRED ? MS_JOIN_BARRED : MS_JOIN_REPLACES;
}

/**
 * One host with a closed firewall must not keep all others out, just because it was the first to start. So two hosts have to fail
 * with the joiner, unless the system has only one other host.
 */
static uint32_t
failures_needed(const struct ms_roster *roster, const struct ms_member *joiner)
{
	const char *first = NULL;

	for (uint32_t i = 0; i < roster->nr; i++) {
		const struct ms_member *member = &roster->members[i];

		if (member->state == MS_MEMBER_BARRED || is_on_host(member, joiner->addr))
			continue;
		if (first != NULL && !is_on_host(member, first))
			return 2;
		first = member->addr;
	}
	return 1;
}

/** The witness sends first. A connection that the joiner had opened would also carry messages to it, through its firewall. */
static struct ms_probe
probe_both_ways(const struct ms_roster *roster, const struct ms_member *witness, const struct ms_member *joiner)
{
	struct ms_probe probe = run_probe(roster, witness, joiner, MS_PROBE_PORTS);

	if (probe.reach != MS_REACH_YES)
		return probe;
	probe = run_probe(roster, joiner, witness, MS_PROBE_PORTS);
	if (probe.reach != MS_REACH_YES && run_ping(roster, witness, witness) != MS_REACH_YES)
		probe.reach = MS_REACH_UNKNOWN; /* the witness has ended meanwhile */
	return probe;
}

enum ms_links
ms_links_judge(const struct ms_roster *roster, const struct ms_member *joiner, struct ms_probe *ret_failure)
{
	struct witnesses w = witnesses_choose(roster, joiner, joiner);
	uint32_t         failure_nr = 0, needed = failures_needed(roster, joiner);

	for (uint32_t i = 0; i < w.nr && failure_nr < needed; i++) {
		struct ms_probe probe = probe_both_ways(roster, w.chosen[i], joiner);

		if (probe.reach == MS_REACH_YES)
			return MS_LINKS_WORK;
		if (probe.reach != MS_REACH_UNKNOWN && failure_nr++ == 0)
			*ret_failure = probe;
	}
	if (failure_nr == 0)
		return MS_LINKS_UNTESTED;
	return failure_nr < needed ? MS_LINKS_DOUBTFUL : MS_LINKS_BROKEN;
}
