/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The management service decides which replica of a pool service may go on alone, and says what a pool survives. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include <daos_errno.h>
#include <stdlib.h>
#include "control/server/pools/server_arbiter.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/pools/server_survival.h"
#include "raft/raft.h"

#define CONF 7 /* the entry that made rank 1 the mirror of rank 0 */

static const struct mgmt_svc_claim report = {.kind = MGMT_CLAIM_REPORT, .rank = 0, .conf_index = CONF, .mirror = 1};
static const struct mgmt_svc_claim release = {.kind = MGMT_CLAIM_RELEASE, .rank = 0, .conf_index = CONF, .mirror = 1};
static const struct mgmt_svc_claim take_over = {
	.kind = MGMT_CLAIM_TAKE_OVER, .rank = 1, .conf_index = CONF, .mirror = 1, .silent_s = ARBITER_EXCLUDED_S};

/** Decides @claim while rank 0 is in @state. A refusal must leave the record as it was. */
static int
decide_with(struct ms_pool *pool, enum ms_member_state state, struct mgmt_svc_claim claim)
{
	struct ms_member members[] = {{.rank = 0, .state = state}, {.rank = 1, .state = MS_MEMBER_JOINED}};
	struct ms_db     db = {.members = {2, members}, .pools = {1, pool}};
	json_t          *before = ms_db_encode(&db);
	int              rc = arbiter_decide(pool, &db, &claim);
	json_t          *after = ms_db_encode(&db);

	assert_true(rc == 0 || json_equal(after, before));
	json_decref(before);
	json_decref(after);
	return rc;
}

/** Every order of up to six claims, with repetitions. */
static void
test_leader_and_mirror_never_both_go_on(void **state)
{
	const struct mgmt_svc_claim claims[] = {report, release, take_over};
	uint32_t                    released_nr = 0, taken_nr = 0;

	for (uint32_t order = 0; order < 729; order++) {
		struct ms_pool *pool = &(struct ms_pool){0};
		bool    granted[3] = {false};

		for (uint32_t rest = order, i = 0; i < 6; rest /= 3, i++) {
			int rc = decide_with(pool, MS_MEMBER_EXCLUDED, claims[rest % 3]);

			assert_false(rest % 3 == 2 && rc == 0 && !granted[0]);
			assert_true(rc == 0 || !granted[rest % 3] || rest % 3 == 0); /* a lost reply can be asked for again */
			granted[rest % 3] |= rc == 0;
		}
		assert_false(granted[1] && granted[2]);
		assert_int_equal(arbiter_epoch(pool), granted[2]);
		released_nr += granted[1];
		taken_nr += granted[2];
	}
	assert_true(released_nr > 0 && taken_nr > 0);
}

static void
test_an_older_image_of_the_leader_does_not_go_on_alone(void **state)
{
	struct mgmt_svc_claim outdated = release;
	struct ms_pool       *pool = &(struct ms_pool){0};

	outdated.conf_index = CONF - 2;
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, report), 0);
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, outdated), -DER_AGAIN);
	assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, take_over), 0);
}

static void
test_an_older_image_of_the_mirror_does_not_take_over(void **state)
{
	struct mgmt_svc_claim later = report, old = take_over, current = take_over;
	struct ms_pool       *pool = &(struct ms_pool){0}, other;

	later.commit = current.commit = CONF + 5;
	old.commit = CONF + 4;
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, report), 0);
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, later), 0);
	assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, old), -DER_DATA_LOSS);
	other = *pool;
	assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, current), 0);
	assert_int_equal(decide_with(&other, MS_MEMBER_EXCLUDED, take_over), 0); /* without an index, as in release d558e95 */
}

static void
test_mirror_waits_until_the_leader_is_gone(void **state)
{
	struct mgmt_svc_claim late = take_over, lost = take_over, outdated = take_over, early = take_over;
	struct ms_pool       *pool = &(struct ms_pool){0}, other;

	late.silent_s = ARBITER_ABSENT_S;
	early.silent_s--;
	lost.leader_lost = true;
	outdated.conf_index = CONF - 2;
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, report), 0);
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, late), -DER_NO_PERM);
	assert_int_equal(decide_with(pool, MS_MEMBER_ERRORED, take_over), -DER_NO_PERM);
	assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, outdated), -DER_NO_PERM);
	assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, early), -DER_NO_PERM);
	other = *pool;
	assert_int_equal(decide_with(pool, MS_MEMBER_ERRORED, late), 0);
	assert_int_equal(decide_with(&other, MS_MEMBER_JOINED, lost), 0);
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, release), -DER_STALE);
	/* Once the new leader has reported, an old image of its disk cannot take over again. */
	assert_int_equal(
		decide_with(pool, MS_MEMBER_JOINED, (struct mgmt_svc_claim){MGMT_CLAIM_REPORT, 1, 1, CONF + 1, MGMT_NO_MIRROR}), 0);
	assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, take_over), -DER_STALE);
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, (struct mgmt_svc_claim){.kind = 3, .conf_index = 1}), -DER_INVAL);
}

/** A released mirror does not know that, and can claim the epoch that a command has just granted to its rank. */
static void
test_only_a_takeover_counts_as_complete(void **state)
{
	for (int by_command = 0; by_command < 2; by_command++) {
		struct ms_pool *pool = &(struct ms_pool){0};

		assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, by_command ? release : report), 0);
		if (by_command)
			arbiter_grant(pool, 1, 1);
		assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, take_over), 0);
		assert_int_equal(arbiter_in_sync(pool), by_command ? MGMT_NO_MIRROR : 1);
		assert_int_equal(arbiter_mirror(pool), MGMT_NO_MIRROR);
	}
}

static void
test_restored_database_names_no_mirror(void **state)
{
	json_t             *empty = json_object();
	const struct ms_db *db = ms_db_of_record("pools", empty);
	struct ms_db       *draft = ms_db_draft(db);
	struct ms_pool     *pool = ms_db_edit(draft, draft->pools.v);

	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, report), 0);
	arbiter_forget_mirrors(draft);
	assert_int_equal(decide_with(pool, MS_MEMBER_EXCLUDED, take_over), -DER_NO_PERM);
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, report), 0);
	assert_int_equal(arbiter_mirror(pool), 1);
	ms_db_release(draft);
	ms_db_release(db);
	json_decref(empty);
}

static void
test_recovery_chooses_the_newest_replica(void **state)
{
	struct arbiter_replica v[] = {{.rank = 1, .last_term = 2, .last_index = 30, .voter_nr = 3, .votes = true},
				      {.rank = 3, .last_term = 3, .last_index = 20, .voter_nr = 3},
				      {.rank = 2, .last_term = 3, .last_index = 19, .voter_nr = 3, .votes = true}};
	struct mgmt_svc_claim  newer_map = {.conf_index = 1, .mirror = MGMT_NO_MIRROR, .map_version = 5, .commit = 21};
	struct ms_pool        *pool = &(struct ms_pool){0};
	uint32_t               rank, epoch;

	assert_int_equal(arbiter_choose(pool, v, 0, &rank, &epoch), ARBITER_NO_REPLICA);
	assert_int_equal(arbiter_choose(pool, v, 3, &rank, &epoch), ARBITER_HAS_QUORUM);
	v[0].leads = true;
	assert_int_equal(arbiter_choose(pool, v, 2, &rank, &epoch), ARBITER_STILL_LED);
	v[0].leads = false;
	assert_int_equal(arbiter_choose(pool, v, 2, &rank, &epoch), ARBITER_RECOVER);
	assert_true(rank == 3 && epoch == 1);
	assert_int_equal(decide_with(pool, MS_MEMBER_JOINED, newer_map), 0);
	assert_int_equal(arbiter_choose(pool, v, 2, &rank, &epoch), ARBITER_OUTDATED);
	arbiter_grant(pool, 3, 1); /* a recovery that was interrupted can be repeated */
	assert_int_equal(arbiter_choose(pool, v, 3, &rank, &epoch), ARBITER_RECOVER);
	assert_true(rank == 3 && epoch == 2);
	assert_int_equal(arbiter_choose(pool, v, 1, &rank, &epoch), ARBITER_OUTDATED);
	v[1] = (struct arbiter_replica){.rank = 3, .last_term = RAFT_EPOCH_FIRST_TERM(1), .voter_nr = 1, .votes = true};
	assert_int_equal(arbiter_choose(pool, v, 3, &rank, &epoch), ARBITER_HAS_QUORUM);
}

/** @layout has a character for each host: its number of voters, 'c' a copy, 'm' the mirror, 'x' a voter that is down. */
static void
expect_survival(const char *layout, int db_host, uint32_t redun_fac, const char *text)
{
	struct survival_host hosts[16] = {0};
	struct survival_pool pool = {.hosts = hosts, .redun_fac = redun_fac, .database = 2};
	json_t              *survives;

	for (const char *c = layout; *c != '\0'; c++, pool.host_nr++) {
		hosts[pool.host_nr] = (struct survival_host){.has_data = *c != 'x',
							     .lacks_data = *c == 'x',
							     .voter_nr = *c <= '9' ? *c - '0' : 0,
							     .has_copy = *c == 'c' || *c == 'm',
							     .has_system_db = c - layout == db_host};
		pool.voter_nr += hosts[pool.host_nr].voter_nr + (*c == 'x');
		pool.mirrored |= *c == 'm';
	}
	survives = server_survival(&pool);
	assert_string_equal(db_str(survives, "text"), text);
	json_decref(survives);
}

static void
test_survival_counts_data_and_service(void **state)
{
	expect_survival("1", 0, 1, "no loss of a host");
	expect_survival("111", -1, 0, "no loss of a host");
	expect_survival("1m", -1, 1, "the loss of any 1 host");
	expect_survival("1m", 1, 1, "the loss of any 1 host, but needs a manual recovery if that host has the system database");
	expect_survival("21", -1, 1, "the loss of any 1 host, but may need `dmg pool recover-service`");
	expect_survival("111", -1, 2, "the loss of any 1 host, or of 2 with `dmg pool recover-service`");
	expect_survival("11x", -1, 1, "no loss of a host");
	expect_survival("1111100000", -1, 2, "the loss of any 2 hosts");
	expect_survival("100000", -1, 1, "no loss of a host (its service has fewer copies than its data)");
}

static void
test_a_stop_takes_neither_the_last_copy_nor_the_quorum(void **state)
{
	const struct survival_host voter = {.has_data = true, .voter_nr = 1}, down = {.lacks_data = true};
	struct survival_host       was[] = {voter, voter, voter}, is[] = {voter, voter, down};
	struct survival_pool       before = {.hosts = was, .host_nr = 3, .redun_fac = 1, .voter_nr = 3}, after = before;

	after.hosts = is;
	assert_int_equal(survival_loss(&before, &after), SURVIVAL_LOSES_NOTHING);
	is[1] = down;
	assert_int_equal(survival_loss(&before, &after), SURVIVAL_LOSES_DATA);
	after.redun_fac = 2;
	assert_int_equal(survival_loss(&before, &after), SURVIVAL_LOSES_QUORUM);
	is[1] = voter;
	after.redun_fac = 0;
	assert_int_equal(survival_loss(&before, &after), SURVIVAL_LOSES_DATA);
	was[2] = down; /* the pool has excluded it already */
	assert_int_equal(survival_loss(&before, &after), SURVIVAL_LOSES_NOTHING);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_leader_and_mirror_never_both_go_on),
		cmocka_unit_test(test_an_older_image_of_the_leader_does_not_go_on_alone),
		cmocka_unit_test(test_an_older_image_of_the_mirror_does_not_take_over),
		cmocka_unit_test(test_mirror_waits_until_the_leader_is_gone),
		cmocka_unit_test(test_only_a_takeover_counts_as_complete),
		cmocka_unit_test(test_restored_database_names_no_mirror),
		cmocka_unit_test(test_recovery_chooses_the_newest_replica),
		cmocka_unit_test(test_survival_counts_data_and_service),
		cmocka_unit_test(test_a_stop_takes_neither_the_last_copy_nor_the_quorum),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
