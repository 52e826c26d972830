/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of membership, as tables. A system is written as one letter for each rank: the name of its host. Host a leads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "base/util.h"
#include "control/server/members/server_members.h"

#define RANK_NR_MAX 16
#define INCARNATION 100

/** Each member but the first lists the hosts that have this trouble. */
struct network {
	const char *hosts;
	const char *dead;       /**< nothing runs there */
	const char *firewalled; /**< its engines reach others, and nobody reaches them */
	const char *mute;       /**< others reach its engines, and they reach nobody */
	const char *cut;        /**< both; its server still answers */
	const char *small_mtu;
	const char *old;     /**< its server cannot probe */
	const char *stopped; /**< the system knows that its engines are not running */
};

struct world {
	const struct network *net;
	struct ms_member      members[RANK_NR_MAX];
	char                  names[RANK_NR_MAX][2];
	struct ms_roster      roster;
	uint32_t              probe_nr;
};

static bool
is_listed(const char *list, const struct ms_member *member)
{
	return list != NULL && strchr(list, member->addr[0]) != NULL;
}

static void
world_probe(void *arg, struct ms_probe *p)
{
	struct world         *w = arg;
	const struct network *net = w->net;
	bool                  remote = p->from->addr[0] != p->to->addr[0];
	bool blocked = is_listed(net->firewalled, p->to) || is_listed(net->mute, p->from) || is_listed(net->cut, p->from) ||
		       is_listed(net->cut, p->to);

	w->probe_nr++;
	assert_false(is_listed(net->stopped, p->from));
	if (is_listed(net->dead, p->from) || is_listed(net->old, p->from))
		p->reach = MS_REACH_UNKNOWN;
	else if (is_listed(net->dead, p->to) || (remote && blocked))
		p->reach = MS_REACH_NO;
	else if (remote && p->kind == MS_PROBE_PORTS && (is_listed(net->small_mtu, p->from) || is_listed(net->small_mtu, p->to)))
		p->reach = MS_REACH_SMALL_ONLY;
	else
		p->reach = MS_REACH_YES;
}

static void
world_init(struct world *w, const struct network *net)
{
	uint32_t nr = (uint32_t)strlen(net->hosts);

	*w = (struct world){.net = net};
	for (uint32_t i = 0; i < nr; i++) {
		w->names[i][0] = net->hosts[i];
		w->members[i] =
			(struct ms_member){.rank = i, .state = MS_MEMBER_JOINED, .addr = w->names[i], .incarnation = INCARNATION};
		if (is_listed(net->stopped, &w->members[i]))
			w->members[i].state = MS_MEMBER_STOPPED;
	}
	w->roster = (struct ms_roster){.members = w->members, .nr = nr, .leader_host = "a", .probe = world_probe, .arg = w};
}

static void
deaths_need_a_second_host(void **state)
{
	static const struct {
		const char    *name;
		struct network net;
		uint32_t       rank, by;
		enum ms_death  verdict;
		uint32_t       witness;
	} rows[] = {
		{"a dead host", {"abc", .dead = "c"}, 2, 1, MS_DEATH_CONFIRMED, 0},
		{"a healthy host", {"abc"}, 2, 1, MS_DEATH_UNCONFIRMED, 0},
		{"a firewalled host accuses", {"abcd", .firewalled = "d"}, 1, 3, MS_DEATH_UNCONFIRMED, 0},
		{"a firewalled host is accused", {"abcd", .firewalled = "d"}, 3, 1, MS_DEATH_CONFIRMED, 0},
		{"a second engine is not a second host", {"abcc", .cut = "c"}, 0, 2, MS_DEATH_UNCONFIRMED, 1},
		{"the leader's host is cut off", {"aabc", .cut = "a"}, 2, 0, MS_DEATH_UNCONFIRMED, 3},
		{"a witness that is cut off does not count", {"abcd", .cut = "ad"}, 1, 3, MS_DEATH_UNCONFIRMED, 2},
		{"nor does it if it is the only one", {"abc", .cut = "ac"}, 1, 2, MS_DEATH_UNCONFIRMED, 2},
		{"nor does it keep a dead host in", {"abc", .cut = "a", .dead = "b"}, 1, 2, MS_DEATH_CONFIRMED, 2},
		{"a dead witness is passed over", {"abcd", .dead = "bc"}, 1, 0, MS_DEATH_CONFIRMED, 3},
		{"an old witness is passed over", {"abcd", .old = "a", .firewalled = "d"}, 1, 3, MS_DEATH_UNCONFIRMED, 2},
		{"all witnesses are dead", {"aabc", .dead = "bc"}, 2, 0, MS_DEATH_CONFIRMED, 0},
		{"all servers but the leader are old", {"abc", .old = "bc", .dead = "c"}, 2, 0, MS_DEATH_CONFIRMED, 0},
		{"the third host is stopped", {"abc", .stopped = "c", .dead = "b"}, 1, 0, MS_DEATH_CONFIRMED, 0},
		{"two hosts, one dead", {"ab", .dead = "b"}, 1, 0, MS_DEATH_CONFIRMED, 0},
		{"two hosts, the leader's engine hangs", {"ab", .dead = "a"}, 0, 1, MS_DEATH_CONFIRMED, 1},
		{"two hosts, the firewalled one accuses", {"ab", .firewalled = "b"}, 0, 1, MS_DEATH_UNCONFIRMED, 1},
		{"two hosts, the firewalled leader accuses", {"ab", .firewalled = "a"}, 1, 0, MS_DEATH_UNCONFIRMED, 0},
		{"two hosts, the firewalled leader is accused", {"ab", .firewalled = "a"}, 0, 1, MS_DEATH_CONFIRMED, 1},
		{"two hosts apart, the leader's stays", {"ab", .cut = "b"}, 0, 1, MS_DEATH_UNCONFIRMED, 1},
		{"two hosts apart, the other leaves", {"ab", .cut = "b"}, 1, 0, MS_DEATH_CONFIRMED, 0},
		{"two hosts, the reporter has ended", {"ab", .dead = "a"}, 1, 0, MS_DEATH_UNCONFIRMED, 0},
		{"two hosts, an old reporter is right", {"ab", .old = "b", .dead = "a"}, 0, 1, MS_DEATH_CONFIRMED, 1},
		{"one host, the engine answers again", {"aa"}, 1, 0, MS_DEATH_UNCONFIRMED, 0},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct ms_report report = {.rank = rows[i].rank, .by = rows[i].by};
		struct world     w;
		uint32_t         witness;
		enum ms_death    verdict;

		world_init(&w, &rows[i].net);
		verdict = ms_death_judge(&w.roster, &report, &witness);
		if (verdict != rows[i].verdict || witness != rows[i].witness)
			fail_msg("%s: verdict %d on the word of rank %u", rows[i].name, verdict, witness);
	}
}

static void
half_of_the_witnesses_must_reach_a_rank_that_returns(void **state)
{
	static const struct {
		const char    *name;
		struct network net;
		enum ms_reach  reach;
	} rows[] = {
		{"it is back", {"abcde"}, MS_REACH_YES},
		{"it is still dead", {"abcde", .dead = "a"}, MS_REACH_NO},
		{"only its own host reaches it", {"aabc", .cut = "a"}, MS_REACH_NO},
		{"one of two witnesses is cut off", {"abc", .cut = "b"}, MS_REACH_YES},
		{"one of three witnesses reaches it", {"abcd", .mute = "cd"}, MS_REACH_NO},
		{"dead witnesses do not count", {"abcde", .dead = "bcd"}, MS_REACH_YES},
		{"the others are old", {"abc", .old = "bc"}, MS_REACH_UNKNOWN},
		{"one host", {"aa"}, MS_REACH_UNKNOWN},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct world  w;
		enum ms_reach reach;

		world_init(&w, &rows[i].net);
		w.members[0].silent = true;
		reach = ms_return_judge(&w.roster, &w.members[0]);
		if (reach != rows[i].reach)
			fail_msg("%s: result %d", rows[i].name, reach);
	}
}

static void
reports_are_screened_without_a_probe(void **state)
{
	static const struct {
		struct ms_report     report;
		enum ms_member_state accused, reporter;
		enum ms_death        verdict;
	} rows[] = {
		{{1, 7}, MS_MEMBER_JOINED, MS_MEMBER_JOINED, MS_DEATH_REPORTER_OUT},
		{{1, 0}, MS_MEMBER_JOINED, MS_MEMBER_EXCLUDED, MS_DEATH_REPORTER_OUT},
		{{1, 0}, MS_MEMBER_JOINED, MS_MEMBER_BARRED, MS_DEATH_REPORTER_OUT},
		{{1, 0, .by_incarnation = INCARNATION - 1}, MS_MEMBER_JOINED, MS_MEMBER_JOINED, MS_DEATH_REPORTER_OUT},
		{{UINT32_MAX, 0}, MS_MEMBER_JOINED, MS_MEMBER_EXCLUDED, MS_DEATH_REPORTER_OUT},
		{{UINT32_MAX, 0}, MS_MEMBER_JOINED, MS_MEMBER_JOINED, MS_DEATH_OUTDATED},
		{{1, 0, .incarnation = INCARNATION - 1}, MS_MEMBER_JOINED, MS_MEMBER_JOINED, MS_DEATH_OUTDATED},
		{{1, 0}, MS_MEMBER_JOINING, MS_MEMBER_JOINED, MS_DEATH_OUTDATED},
		{{1, 0}, MS_MEMBER_EXCLUDED, MS_MEMBER_JOINED, MS_DEATH_OUTDATED},
		{{1, 0}, MS_MEMBER_JOINED, MS_MEMBER_JOINING, MS_DEATH_UNCONFIRMED},
	};
	static const struct network net = {"abc", .dead = "b"};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct world w;
		uint32_t     witness;

		world_init(&w, &net);
		w.members[0].state = rows[i].reporter;
		w.members[1].state = rows[i].accused;
		if (ms_death_judge(&w.roster, &rows[i].report, &witness) != rows[i].verdict || w.probe_nr != 0)
			fail_msg("row %zu", i);
	}
}

static void
a_dead_rack_costs_few_probes(void **state)
{
	static const struct network net = {"abcdefghijklmnop", .dead = "bcdefg"};
	struct ms_report            report = {.rank = 1, .by = 0, .incarnation = INCARNATION, .by_incarnation = INCARNATION};
	struct world                w;
	uint32_t                    witness;

	world_init(&w, &net);
	assert_int_equal(ms_death_judge(&w.roster, &report, &witness), MS_DEATH_CONFIRMED);
	assert_true(witness > 6);
	assert_int_equal(w.probe_nr, 3);
}

static void
joiners_are_tested_in_both_directions(void **state)
{
	static const struct {
		const char    *name;
		struct network net; /**< the last rank joins */
		enum ms_links  verdict;
		enum ms_reach  reach;
		uint32_t       to;
	} rows[] = {
		{"the first engine", {"a"}, MS_LINKS_UNTESTED},
		{"one host", {"aa"}, MS_LINKS_UNTESTED},
		{"a healthy host", {"abcd"}, MS_LINKS_WORK},
		{"a firewall", {"abcd", .firewalled = "d"}, MS_LINKS_BROKEN, MS_REACH_NO, 3},
		{"a firewall for outgoing connections", {"abcd", .mute = "d"}, MS_LINKS_BROKEN, MS_REACH_NO, 0},
		{"a small MTU", {"abcd", .small_mtu = "d"}, MS_LINKS_BROKEN, MS_REACH_SMALL_ONLY, 3},
		{"two hosts", {"aab", .firewalled = "b"}, MS_LINKS_BROKEN, MS_REACH_NO, 2},
		{"the first witness has the firewall", {"abc", .firewalled = "a"}, MS_LINKS_WORK},
		{"the only one that runs has it", {"abc", .firewalled = "a", .stopped = "b"}, MS_LINKS_DOUBTFUL, MS_REACH_NO, 0},
		{"after a power cut", {"abcdefgh", .dead = "abcdefg"}, MS_LINKS_UNTESTED},
		{"the others are old", {"abc", .old = "ab"}, MS_LINKS_UNTESTED},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		struct ms_probe failure = {0};
		struct world    w;
		enum ms_links   verdict;

		world_init(&w, &rows[i].net);
		w.members[w.roster.nr - 1].state = MS_MEMBER_JOINING;
		verdict = ms_links_judge(&w.roster, &w.members[w.roster.nr - 1], &failure);
		if (verdict != rows[i].verdict)
			fail_msg("%s: verdict %d", rows[i].name, verdict);
		if (verdict >= MS_LINKS_DOUBTFUL && (failure.reach != rows[i].reach || failure.to->rank != rows[i].to))
			fail_msg("%s: result %d for rank %u", rows[i].name, failure.reach, failure.to->rank);
	}
}

static void
applicants_get_a_rank_or_are_refused(void **state)
{
	static const struct ms_member joined = {.state = MS_MEMBER_JOINED, .addr = "a"};
	static const struct ms_member barred = {.state = MS_MEMBER_BARRED, .addr = "a"};
	static const struct {
		const struct ms_member *known, *predecessor;
		struct ms_applicant     applicant;
		enum ms_join            verdict;
	} rows[] = {
		{NULL, NULL, {"a"}, MS_JOIN_NEW},
		{NULL, NULL, {"a", .replaces = true}, MS_JOIN_NO_RANK},
		{NULL, &joined, {"a"}, MS_JOIN_NEW},
		{NULL, &barred, {"a"}, MS_JOIN_NEW},
		{NULL, &joined, {"a", .replaces = true}, MS_JOIN_REPLACES},
		{NULL, &barred, {"a", .replaces = true}, MS_JOIN_BARRED},
		{NULL, &joined, {"a", .has_rank = true}, MS_JOIN_FOREIGN},
		{&joined, &joined, {"a", .has_rank = true}, MS_JOIN_RETURNS},
		{&joined, NULL, {"b", .has_rank = true}, MS_JOIN_RETURNS},
		{&joined, NULL, {"b", .has_rank = true, .twin_runs = true}, MS_JOIN_DUPLICATE},
		{&barred, NULL, {"a", .has_rank = true}, MS_JOIN_BARRED},
	};

	for (size_t i = 0; i < ARRAY_NR(rows); i++)
		if (ms_join_judge(rows[i].known, rows[i].predecessor, &rows[i].applicant) != rows[i].verdict)
			fail_msg("row %zu", i);
	assert_false(ms_join_has_moved(&joined, &(struct ms_applicant){"a"}));
	assert_true(ms_join_has_moved(&joined, &(struct ms_applicant){"b"}));
	assert_true(ms_join_has_moved(&joined, &(struct ms_applicant){"a", .idx = 1}));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(deaths_need_a_second_host),
		cmocka_unit_test(half_of_the_witnesses_must_reach_a_rank_that_returns),
		cmocka_unit_test(reports_are_screened_without_a_probe),
		cmocka_unit_test(a_dead_rack_costs_few_probes),
		cmocka_unit_test(joiners_are_tested_in_both_directions),
		cmocka_unit_test(applicants_get_a_rank_or_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
