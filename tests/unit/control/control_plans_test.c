/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The plans of the management service run against a model of three ranks, with the real database. Each pair of steps gets each pair
 * of faults. The command is then repeated until it ends.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <daos_errno.h>

#include "control/server/members/ms_join_plan.h"
#include "control/server/members/ms_removal_plan.h"
#include "control/server/pools/ms_pool_plan.h"
#include "control/server/server.h"

#define RANK_NR     3
#define VOTER       0
#define STEP_MAX    20
#define REQUEST_MAX 10
#define POOL        "p"

enum fault {
	FAULT_CRASH,       /**< The server ends before the step. */
	FAULT_FAILS,       /**< The call or the write has no effect. */
	FAULT_LOSES_REPLY, /**< It takes effect, and reports a failure. */
	FAULT_LATE_CRASH,  /**< It takes effect, and the server ends. */
	FAULT_NONE,
};

static uint32_t       all_ranks[RANK_NR] = {0, 1, 2}, voter = VOTER;
static struct ms_pool wanted = {
	.uuid = POOL, .label = "tank", .ranks = {RANK_NR, all_ranks}, .svc_reps = {1, &voter}, .bytes = {1, 1}};

static struct world {
	struct server_db *db;
	json_t           *file;
	uint64_t          shard_bytes[RANK_NR]; /**< 0: the rank has no shard */
	bool              has_data[RANK_NR], has_service, has_client, may_erase_data, has_crashed;
	bool              knows_rank; /**< The superblock of the engine that joins. */
	uint32_t          step, fault_steps[2];
	enum fault        faults[2];
} world;

int
answer_fail(struct answer *a, int status, const char *fmt, ...)
{
	a->status = status;
	return status;
}

void
server_say(const char *fmt, ...)
{
}

/* ---- the model ---- */

static void
check_shards_are_named(void)
{
	const struct ms_db   *stored;
	const struct ms_pool *pool;
	const struct ms_left *left;

	assert_int_equal(ms_db_decode(world.file, &stored, NULL), 0);
	pool = ms_db_pool(stored, POOL);
	left = ms_db_left(stored, POOL);
	for (uint32_t rank = 0; rank < RANK_NR; rank++) {
		bool in_pool = pool != NULL && ms_ranks_have(pool->ranks, rank);

		assert_true(world.shard_bytes[rank] == 0 || in_pool || (left != NULL && ms_ranks_have(left->ranks, rank)));
		assert_true(!world.has_data[rank] || world.may_erase_data ||
			    (in_pool && world.shard_bytes[rank] >= pool->bytes.data));
	}
	ms_db_release(stored);
}

/** Returns whether the step takes effect. @rc is what its caller sees. A server that has crashed does nothing more. */
static bool
take_step(int *rc)
{
	enum fault fault = world.has_crashed ? FAULT_CRASH : FAULT_NONE;

	check_shards_are_named();
	world.step += !world.has_crashed;
	for (size_t i = 0; i < ARRAY_NR(world.faults); i++)
		if (fault == FAULT_NONE && world.fault_steps[i] == world.step)
			fault = world.faults[i];
	world.has_crashed = fault == FAULT_CRASH || fault == FAULT_LATE_CRASH;
	*rc = fault == FAULT_NONE ? 0 : -DER_IO;
	return fault >= FAULT_LOSES_REPLY;
}

static int
ask_somebody(void)
{
	int rc;

	(void)take_step(&rc);
	return rc;
}

static int
write_file(void *arg, json_t *doc)
{
	int rc;

	if (take_step(&rc)) {
		json_decref(world.file);
		world.file = json_incref(doc);
	}
	return rc;
}

static int
change_db(ms_edit_t edit, void *arg)
{
	return server_db_change(world.db, edit, arg, &(struct answer){0});
}

static int
put_member(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_member *member = arg;

	if (ms_db_member(draft, member->rank) != NULL)
		MS_REMOVE(draft, members, ms_db_member(draft, member->rank));
	MS_ADD(draft, members, .rank = member->rank, .uuid = member->rank == RANK_NR ? "new" : "", .state = member->state);
	return 0;
}

static int
set_state(uint32_t rank, enum ms_member_state state)
{
	return change_db(put_member, &(struct ms_member){.rank = rank, .state = state});
}

static const struct ms_pool *
the_pool(void)
{
	return ms_db_pool(world.db->now, POOL);
}

static struct pool_holdings
survey_ranks(struct ms_ranks ranks)
{
	struct pool_holdings held = {.is_known = true};

	MS_EACH(rank, ranks) {
		if (ask_somebody() != 0) {
			held.unknown_nr++;
			continue;
		}
		held.voter_nr += *rank == VOTER && world.has_service;
		held.lacking_nr += world.shard_bytes[*rank] == 0 || (*rank == VOTER && !world.has_service);
		held.used_nr += world.has_data[*rank];
	}
	return held;
}

static int
erase_shard(uint32_t rank)
{
	int rc;

	if (take_step(&rc)) {
		assert_true(!world.has_data[rank] || world.may_erase_data);
		world.shard_bytes[rank] = world.has_data[rank] = 0;
		world.has_service &= rank != VOTER;
	}
	return rc;
}

/** A client can use the pool as soon as its service exists. */
static int
make_pool(void)
{
	int rc = 0;

	for (uint32_t rank = 0; rank < RANK_NR && rc == 0; rank++)
		if (take_step(&rc))
			world.shard_bytes[rank] = 1;
	if (rc == 0 && take_step(&rc)) {
		world.has_service = true;
		world.has_data[2] = world.has_client;
	}
	return rc;
}

/* ---- the requests ---- */

static void
request_destruction(bool force)
{
	struct destruction_facts facts = {.force = force, .recursive = force};
	uint32_t                 skipped[RANK_NR], rank;
	struct ms_left           left = {.uuid = POOL, .ranks.v = skipped, .destroyed = true};

	while (the_pool() != NULL) {
		enum destruction_verb verb = destruction_next(world.db->now, the_pool(), &facts, &rank);

		if (verb == DESTRUCTION_SURVEY) {
			facts.held = survey_ranks(wanted.ranks);
		} else if (verb == DESTRUCTION_ERASE_UNASKED ||
			   (verb == DESTRUCTION_ERASE && (force || !world.has_service || !world.has_data[2]))) {
			for (rank = 0; rank < RANK_NR; rank++)
				if (erase_shard(rank) != 0)
					skipped[left.ranks.n++] = rank;
			facts.is_erased = true;
		} else if (verb != DESTRUCTION_DROP || change_db(ms_pool_drop, &left) != 0) {
			return;
		}
	}
}

static void
request_creation(enum creation_progress progress)
{
	struct creation_facts facts = {.progress = progress};
	int                   rc = 0;

	while (rc == 0) {
		switch (creation_next(the_pool(), &facts)) {
		case CREATION_RECORD:
			rc = change_db(ms_pool_record, &wanted);
			facts.progress = CREATION_RECORDED;
			break;
		case CREATION_MAKE:
			rc = make_pool();
			facts.progress = CREATION_MADE;
			break;
		case CREATION_CONFIRM:
			assert_true(world.has_service);
			rc = change_db(ms_pool_confirm, &wanted);
			break;
		case CREATION_SURVEY:
			facts.held = survey_ranks(wanted.ranks);
			break;
		case CREATION_ASK_SERVICE:
			facts.service = ask_somebody() == 0 ? SERVICE_ANSWERS : SERVICE_SILENT;
			break;
		case CREATION_DROP:
			rc = change_db(ms_pool_drop, &(struct ms_left){.uuid = POOL, .ranks = wanted.ranks});
			break;
		case CREATION_REST:
			return;
		}
	}
}

static void
clean_rank(uint32_t rank)
{
	struct leftover_facts facts = {.uuid = POOL, .rank = rank};
	enum leftover_verb    verb;
	int                   rc = 0;

	while (rc == 0 && (verb = leftover_next(world.db->now, &facts)) != LEFTOVER_REST) {
		if (verb == LEFTOVER_SURVEY)
			facts.held = survey_ranks((struct ms_ranks){1, &rank});
		else if (verb == LEFTOVER_ERASE)
			rc = erase_shard(rank);
		else
			rc = change_db(ms_left_strike, &(struct ms_left){.uuid = POOL, .ranks = {1, &rank}});
		facts.is_erased |= verb == LEFTOVER_ERASE;
	}
}

/* ---- the commands, which return whether they have reached their end ---- */

static bool
create_pool(void)
{
	request_creation(CREATION_REQUESTED);
	return the_pool() != NULL && the_pool()->state == MS_POOL_READY;
}

static bool
destroy_pool(void)
{
	world.may_erase_data = true;
	request_destruction(true);
	return the_pool() == NULL && world.db->now->left.n == 0;
}

static bool
destroy_pool_without_service(void)
{
	world.has_service = false;
	request_destruction(false);
	return the_pool() != NULL;
}

static bool
grow_pool(void)
{
	struct growth_facts facts = {0};
	uint32_t            rank;
	int                 rc = 0;

	while (rc == 0) {
		enum growth_verb verb = growth_next(the_pool(), &facts, &rank);

		if (verb == GROWTH_RECORD)
			return change_db(ms_pool_resize, &(struct ms_pool){.uuid = POOL, .bytes = {2, 2}}) == 0;
		if (take_step(&rc) && verb == GROWTH_RESTART) {
			assert_true(facts.is_calm && world.shard_bytes[rank] == 1);
			world.shard_bytes[rank] = 2;
			return false;
		}
		if (verb == GROWTH_ASK && world.shard_bytes[rank] == 1 && !facts.small.is_set)
			facts.small = (struct ms_optional_rank){true, rank};
		facts.asked_nr += verb == GROWTH_ASK;
		facts.is_calm = verb != GROWTH_ASK;
	}
	return false;
}

static int
drain_last_rank(struct removal_facts *facts)
{
	size_t              gone_nr = !world.has_data[2];
	Mgmt__PoolQueryResp query = {.n_enabled_ranks = RANK_NR - gone_nr,
				     .enabled_ranks = all_ranks,
				     .n_disabled_ranks = gone_nr,
				     .disabled_ranks = &all_ranks[2],
				     .n_vacated_ranks = gone_nr,
				     .vacated_ranks = &all_ranks[2]};
	enum departure      departure = departure_of(world.db->now, &query, 2);
	int                 rc;

	facts->pools_wait = departure != DEPARTURE_DONE;
	if (take_step(&rc) && facts->pools_wait) {
		assert_int_equal(departure, DEPARTURE_DRAIN);
		world.has_data[1] = true;
		world.shard_bytes[2] = world.has_data[2] = 0;
	}
	return rc;
}

static bool
remove_last_rank(void)
{
	struct removal_facts  facts = {.ranks = {1, &all_ranks[2]}};
	const struct ms_pool *pool;
	int                   rc = 0;

	while (rc == 0 && !ms_db_rank_is_removed(world.db->now, 2)) {
		enum removal_verb verb = removal_next(world.db->now, &facts, &pool);

		if (verb == REMOVAL_ASK_POOL) {
			facts.asked = pool;
			rc = drain_last_rank(&facts);
		} else if (verb == REMOVAL_MOVE_DB) {
			facts.db_has_left = take_step(&rc);
		} else if (verb == REMOVAL_DELETE) {
			rc = change_db(ms_members_delete, &facts.ranks);
		} else {
			if (verb == REMOVAL_EXCLUDE)
				(void)set_state(2, MS_MEMBER_BARRED);
			return false;
		}
	}
	return rc == 0 && ms_db_member(world.db->now, 2) == NULL && the_pool()->ranks.n == 2;
}

static bool
admit_engine(void)
{
	struct ms_member asked = {.uuid = "new", .addr = "host"};
	int rc = change_db(ms_join_admit, &(struct join_request){&asked, {.addr = asked.addr, .has_rank = world.knows_rank}});

	if (rc == 0 && take_step(&rc)) {
		assert_int_equal(ms_db_member_by_uuid(world.db->now, "new")->rank, RANK_NR);
		world.knows_rank = true;
	}
	return rc == 0;
}

static bool
join_engine(void)
{
	return admit_engine() && change_db(ms_join_confirm, "new") == 0 && world.db->now->members.n == RANK_NR + 1;
}

static bool
exclude_joining_engine(void)
{
	(void)admit_engine();
	if (set_state(RANK_NR, MS_MEMBER_BARRED) != 0)
		return false;
	assert_int_equal(change_db(ms_join_confirm, "new"), -DER_EXCLUDED);
	return !admit_engine();
}

/* ---- the search ---- */

struct scenario {
	bool (*command)(void);
	bool has_client;
};

static void
run_with_faults(const struct scenario *scenario, uint32_t first, uint32_t second, uint32_t faults)
{
	world = (struct world){.has_client = scenario->has_client};
	assert_int_equal(server_db_open("alpha", write_file, NULL, &world.db), 0);
	world.file = json_incref(world.db->now->stored);
	for (uint32_t rank = 0; rank < RANK_NR; rank++)
		assert_int_equal(set_state(rank, MS_MEMBER_JOINED), 0);
	assert_true(scenario->command == create_pool || create_pool());
	world.fault_steps[0] = world.step + first;
	world.fault_steps[1] = world.step + second;
	world.faults[0] = faults % FAULT_NONE;
	world.faults[1] = faults / FAULT_NONE;
	for (uint32_t request_nr = 0; !scenario->command(); request_nr++) {
		assert_true(request_nr < REQUEST_MAX);
		if (world.has_crashed)
			assert_int_equal(server_db_take(world.db, world.file, NULL, NULL), 0);
		world.has_crashed = false;
		request_creation(CREATION_ABANDONED);
		for (uint32_t rank = 0; rank < RANK_NR; rank++)
			clean_rank(rank);
	}
	check_shards_are_named();
	if (scenario->command == create_pool)
		assert_true(world.has_service && world.shard_bytes[0] && world.shard_bytes[1] && world.shard_bytes[2]);
	assert_true(json_equal(world.file, world.db->now->stored));
	server_db_close(world.db);
	json_decref(world.file);
}

static void
search_faults(void **state)
{
	for (uint32_t first = 1; first <= STEP_MAX; first++)
		for (uint32_t second = first; second <= STEP_MAX; second++)
			for (uint32_t faults = 0; faults < FAULT_NONE * FAULT_NONE; faults++) {
				run_with_faults(*state, first, second, faults);
				if (world.step < world.fault_steps[0])
					return; /* The command has fewer steps. */
			}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		{"create", search_faults, .initial_state = &(struct scenario){create_pool}},
		{"create_for_an_early_client", search_faults, .initial_state = &(struct scenario){create_pool, true}},
		{"destroy", search_faults, .initial_state = &(struct scenario){destroy_pool, true}},
		{"refuse_to_destroy", search_faults, .initial_state = &(struct scenario){destroy_pool_without_service, true}},
		{"grow", search_faults, .initial_state = &(struct scenario){grow_pool, true}},
		{"join", search_faults, .initial_state = &(struct scenario){join_engine}},
		{"exclude_during_a_join", search_faults, .initial_state = &(struct scenario){exclude_joining_engine}},
		{"remove", search_faults, .initial_state = &(struct scenario){remove_last_rank, true}},
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
