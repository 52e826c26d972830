/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of `dmg status`. Each test changes some facts of a healthy system with three hosts and one pool. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "control/server/status/status_rules.h"

#define NOW_S 1800000000
#define DAY_S 86400
#define GB    1000000000ull

static struct status_host   hosts[3];
static struct status_engine engines[3];
static struct status_disk   disk;
static struct status_link   links[2];
static struct status_pool   pool;
static struct status_facts  facts;

static int
make_healthy(void **state)
{
	static const char *const names[] = {"a", "b", "c"};

	for (uint32_t i = 0; i < 3; i++) {
		hosts[i] =
			(struct status_host){.name = names[i], .addr = names[i], .is_replica = true, .error = "", .cert = "s.crt"};
		engines[i] = (struct status_engine){
			.host = &hosts[i], .rank = i, .member = MS_MEMBER_JOINED, .process = STATUS_PROCESS_SERVING};
	}
	disk = (struct status_disk){.engine = &engines[1], .path = "/dev/x", .uuid = "U", .cause = "why"};
	pool = (struct status_pool){.label = "tank",
				    .uuid = "P",
				    .error = "",
				    .dead_ranks = "",
				    .redun_fac = 1,
				    .domain_nr = 3,
				    .target_nr = 6,
				    .reserve_pct = 5,
				    .meta = {6 * GB, GB},
				    .bulk = {600 * GB, 100 * GB}};
	facts = (struct status_facts){"sys", NOW_S, hosts, hosts, engines, &disk, links, &pool, 3, 3, 1, 0, 1};
	return 0;
}

/** @wanted is the verdict, followed by the ids of all problems. @phrase is somewhere in the report. */
static void
expect_report(const char *wanted, const char *phrase)
{
	json_t *report = status_evaluate(&facts), *problem;
	char   *text = json_dumps(report, 0), found[256];
	size_t  i;

	snprintf(found, sizeof(found), "%s", json_string_value(json_object_get(report, "verdict")));
	json_array_foreach(json_object_get(report, "problems"), i, problem) {
		snprintf(found + strlen(found), sizeof(found) - strlen(found), " %s",
			 json_string_value(json_object_get(problem, "id")));
		assert_true(json_array_size(json_object_get(problem, "advice")) > 0);
	}
	assert_string_equal(found, wanted);
	if (strstr(text, phrase) == NULL)
		fail_msg("'%s' is not in %s", phrase, text);
	free(text);
	json_decref(report);
}

static void
lose_host(size_t i, enum status_reply reply)
{
	hosts[i].reply = reply;
	engines[i].process = STATUS_PROCESS_UNKNOWN;
}

static void
test_a_host_that_was_not_checked_is_never_healthy(void **state)
{
	expect_report("healthy", "\"hosts\": {\"total\": 3, \"ok\": 3}");
	lose_host(2, STATUS_FAILED);
	expect_report("critical host_down", "\"engines\": {\"total\": 3, \"ok\": 2}");
	lose_host(2, STATUS_TLS_FAILED);
	expect_report("critical host_tls_failed", "timedatectl");
	lose_host(2, STATUS_FOREIGN);
	expect_report("critical host_foreign", "another UUID");
	lose_host(2, STATUS_SKIPPED);
	expect_report("warning check_incomplete", "skipped 1");
	lose_host(2, STATUS_OUTDATED);
	facts.leader = NULL;
	expect_report("warning host_outdated", "Upgrade c");
}

static void
test_a_retired_host_counts_only_as_a_replica(void **state)
{
	lose_host(2, STATUS_FAILED);
	engines[2].member = MS_MEMBER_BARRED;
	expect_report("critical host_down", "Host c");
	hosts[2].is_replica = false;
	expect_report("healthy", "\"hosts\": {\"total\": 2, \"ok\": 2}");
}

static void
test_quorum(void **state)
{
	facts.leader = NULL;
	pool.reply = STATUS_SKIPPED;
	engines[0].member = MS_MEMBER_STOPPED; /* the stored state is old */
	lose_host(2, STATUS_FAILED);
	expect_report("critical no_leader host_down", "2 of its 3");
	lose_host(1, STATUS_FAILED);
	expect_report("critical quorum_lost host_down host_down", "No response from b, c,");
	expect_report("critical quorum_lost host_down host_down", "at least 1 of");
}

static void
test_clocks(void **state)
{
	hosts[1].clock_min_ms = -9000; /* a slow reply proves nothing */
	expect_report("healthy", "");
	hosts[1].clock_min_ms = hosts[1].clock_max_ms = 1000;
	expect_report("healthy", "");
	hosts[1].clock_min_ms = hosts[1].clock_max_ms = 5000;
	expect_report("warning clock_wrong", "of b is 5.0 s ahead of that of a");
	hosts[2].clock_min_ms = hosts[2].clock_max_ms = 5000;
	expect_report("warning clock_wrong", "of a is 5.0 s behind that of b");
}

static void
test_files_of_a_host(void **state)
{
	hosts[1].cert_end_s = NOW_S + 31 * DAY_S;
	expect_report("healthy", "");
	hosts[1].cert_end_s = NOW_S + 29 * DAY_S;
	expect_report("warning certificate_expires", "expires on 2027-02-13");
	hosts[1].cert_end_s = NOW_S - 1;
	expect_report("critical certificate_expires", "expired on");
	hosts[0].full_dir = "/var/lib/daos";
	expect_report("critical system_disk_full certificate_expires", "/var/lib/daos on a");
}

static void
test_engines(void **state)
{
	engines[1].member = MS_MEMBER_EXCLUDED;
	expect_report("critical engine_unresponsive", "the other ranks");
	engines[1].process = STATUS_PROCESS_ABSENT;
	expect_report("warning rank_absent", "remove --ranks 1 --force");
	engines[1].is_removed = true;
	expect_report("warning rank_removed", "Switch b off");
	engines[1].is_removed = false;
	engines[1].process = STATUS_PROCESS_STARTING;
	expect_report("warning engine_starting", "rank 1 on b");
	engines[1].process = STATUS_PROCESS_UNFORMATTED;
	expect_report("critical engine_unformatted", "format --replace`");
	engines[1].rank = STATUS_NO_RANK;
	expect_report("critical engine_unformatted", "storage format`");
	engines[2].damaged_nr = 7;
	expect_report("critical engine_unformatted blocks_corrupt", "7 in all");
}

static void
test_a_link_is_reported_once_and_only_to_an_engine_that_runs(void **state)
{
	facts.link_nr = 2;
	links[0] = (struct status_link){.from = &hosts[0], .to = &engines[2], .kind = STATUS_LINK_SMALL_ONLY};
	links[1] = (struct status_link){.from = &hosts[2], .to = &engines[0], .kind = STATUS_LINK_SMALL_ONLY};
	expect_report("critical mtu_too_small", "between a and c");
	for (size_t i = 0; i < 2; i++)
		links[i] = (struct status_link){&hosts[i], &engines[2], i == 0 ? STATUS_LINK_SLOW : STATUS_LINK_LOSSY};
	expect_report("warning slow_requests", "from b to rank 2 on c are slow: packets are lost");
	for (size_t i = 0; i < 2; i++)
		links[i] = (struct status_link){&hosts[i], &engines[2], STATUS_LINK_CLOSED, 11, 10, 12};
	expect_report("critical port_closed", "ports 10-12 of c");
	engines[2].process = STATUS_PROCESS_STOPPED;
	expect_report("warning engine_stopped", "start --ranks 2");
}

static void
test_disks(void **state)
{
	disk.is_slow = true;
	expect_report("warning disk_slow", "--old U --force");
	disk.model = "M";
	disk.serial = "S";
	expect_report("warning disk_slow", "/dev/x (M, serial number S)");
	disk.fault = BIO_FAULT_FULL;
	expect_report("critical disk_faulty", "Free some space");
	disk.fault = BIO_FAULT_HUNG;
	expect_report("critical disk_hung", "replace disk NEW_DISK --old U");
}

static void
test_capacity_counts_the_reserve_the_redundancy_and_the_fullest_target(void **state)
{
	expect_report("healthy", "\"usable_bytes\": 28499"); /* 600 GB less 5 %, in two replicas */
	pool.domain_nr = 6;
	expect_report("healthy", "\"usable_bytes\": 45598"); /* 4 + 1 */
	pool.bulk.least_free = 15 * GB;
	expect_report("warning pool_nearly_full", "\"available_bytes\": 4798");
	pool.reserve_pct = 15;
	expect_report("critical pool_full", "no data space");
	pool.reserve_pct = 0;
	pool.meta.least_free = 0;
	expect_report("critical pool_full", "\"available_bytes\": 0");
	pool.target_nr = 0;
	expect_report("critical pool_full", "\"usable_bytes\": 0");
}

static void
test_the_worst_state_of_a_pool_is_reported(void **state)
{
	pool.redundancy = STATUS_REDUNDANCY_REDUCED;
	expect_report("warning pool_degraded", "pool extend tank");
	pool.redundancy = STATUS_REDUNDANCY_DEGRADED;
	expect_report("warning pool_degraded", "do not respond");
	pool.redundancy = STATUS_REDUNDANCY_FAILING;
	expect_report("critical rebuild_failing", "");
	pool.dead_ranks = "[1]";
	expect_report("critical data_unavailable", "");
	pool.data = STATUS_DATA_LOST;
	expect_report("critical data_lost", "accept-loss tank");
	pool.reply = STATUS_FAILED;
	expect_report("critical pool_unresponsive", "\"uuid\": \"P\"}");
}

static const uint32_t all_ranks[] = {0, 1, 2};

static void
test_a_pool_that_survives_too_little(void **state)
{
	pool.ranks = (struct ms_ranks){3, all_ranks};
	pool.survives = (struct status_survival){.data = 1, .service = 1, .text = ""};
	hosts[0].is_replica = hosts[2].is_replica = false;
	expect_report("warning pool_at_risk", "set-replicas b,a,c`");
	pool.survives = (struct status_survival){.data = 1, .database = 1, .text = ""};
	expect_report("warning pool_at_risk", "svc_rf:1");
	pool.ranks.n = pool.domain_nr = 2;
	expect_report("warning pool_at_risk", "extend tank --ranks 2`");
	pool.rank_target_nr = 2;
	expect_report("warning pool_at_risk", "cannot use rank 2");
	pool.redun_fac = 0;
	expect_report("healthy", "\"survives\": 0");
	pool.redun_fac = 1;
	hosts[0].addr = "a:1";
	hosts[1].addr = "a:2";
	hosts[2].addr = "a:3";
	expect_report("healthy", "");
}

static void
test_a_last_copy_is_not_given_up(void **state)
{
	lose_host(2, STATUS_FAILED);
	engines[2].member = MS_MEMBER_EXCLUDED;
	pool.ranks = (struct ms_ranks){3, all_ranks};
	pool.disabled = (struct ms_ranks){1, &all_ranks[2]};
	expect_report("critical host_down", "remove --ranks 2 --force");
	pool.data = STATUS_DATA_WAITING;
	expect_report("critical host_down data_unavailable", "last copy of some data of pool tank.\"]");
	pool.reply = STATUS_FAILED;
	expect_report("critical host_down pool_unresponsive", "recover-service tank`");
	engines[1].process = STATUS_PROCESS_STOPPED;
	expect_report("critical host_down engine_stopped pool_unresponsive", "half a minute.\"]");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_a_host_that_was_not_checked_is_never_healthy, make_healthy),
		cmocka_unit_test_setup(test_a_retired_host_counts_only_as_a_replica, make_healthy),
		cmocka_unit_test_setup(test_a_pool_that_survives_too_little, make_healthy),
		cmocka_unit_test_setup(test_a_last_copy_is_not_given_up, make_healthy),
		cmocka_unit_test_setup(test_quorum, make_healthy),
		cmocka_unit_test_setup(test_clocks, make_healthy),
		cmocka_unit_test_setup(test_files_of_a_host, make_healthy),
		cmocka_unit_test_setup(test_engines, make_healthy),
		cmocka_unit_test_setup(test_a_link_is_reported_once_and_only_to_an_engine_that_runs, make_healthy),
		cmocka_unit_test_setup(test_disks, make_healthy),
		cmocka_unit_test_setup(test_capacity_counts_the_reserve_the_redundancy_and_the_fullest_target, make_healthy),
		cmocka_unit_test_setup(test_the_worst_state_of_a_pool_is_reported, make_healthy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
