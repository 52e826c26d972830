/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The decisions of rebuild_next(), as tables. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include "platform/platform.h"
#include "pool/pool_df.h"
#include "pool/pool_rules.h"
#include "rebuild/rebuild_plan.h"

#define RANK_NR_MAX 8u
#define AFTER_S     600u
#define NOW_NS      (10000 * NSEC_PER_SEC)

/** The facts, and the action that they lead to. Facts that a row leaves out describe a pool with rd_fac 1 and default settings. */
struct row {
	const char *name;
	/**
	 * A letter for each rank, which has one target. I: in service. D: DOWN. H: DOWN and held. O: DOWNOUT. R: DRAIN. U: being
	 * resynced. N: NEW. Ranks fail in their order, after the data of the ranks O has moved.
	 */
	const char           *map;
	const char           *present, *doubtful; /**< The ranks that answer, as digits. */
	bool                  migrates;           /**< The data of the ranks D and H is moving. */
	bool                  has_history;
	uint32_t              away_s;                      /**< So long the ranks have been DOWN. */
	uint32_t              last_away_s;                 /**< The same for the last rank of the map, if this is not 0. */
	bool                  no_redundancy, two_failures; /**< The rd_fac is 0 or 2. */
	bool                  old_engines;
	uint32_t              flags;  /**< enum pool_record_flag */
	uint64_t              policy; /**< 0: the default */
	enum pool_rebuild     wish;
	enum rebuild_progress progress;
	enum rebuild_litter   litter;
	bool                  round_pauses;

	enum rebuild_verb verb;
	const char       *ranks;
	bool              moves_away; /**< Data moves away from the ranks that are DOWN or DRAIN. */
	bool              per_group;
};

static void
map_replace(struct pool_map **map, struct pool_map *next)
{
	pool_map_decref(*map);
	*map = next;
}

static void
status_set(struct pool_map **map, const char *drawn, const char *letters, uint32_t status)
{
	struct pool_map *next;

	for (uint32_t id = 0; drawn[id] != '\0'; id++) {
		if (strchr(letters, drawn[id]) == NULL)
			continue;
		assert_int_equal(pool_map_set_status(*map, &id, 1, status | (drawn[id] == 'H' ? PO_ST_HELD : 0), &next), 0);
		map_replace(map, next);
	}
}

static void
migration_begin(struct pool_map **map)
{
	struct pool_map *next;

	assert_int_equal(pool_move_begin(*map, PO_SIZES_FROM(2), NULL, NULL, false, &next), 0);
	map_replace(map, next);
}

static void
keep_target(struct pool_target *tgt, void *arg)
{
}

static struct pool_map *
map_of(const struct row *row)
{
	d_rank_t         v[RANK_NR_MAX] = {0, 1, 2, 3, 4, 5, 6, 7};
	uint32_t         made_nr = (uint32_t)strcspn(row->map, "N");
	struct pool_map *map, *next;

	assert_int_equal(pool_map_create(&(d_rank_list_t){.rl_ranks = v, .rl_nr = made_nr}, NULL, 1, 1, &map), 0);
	if (strchr(row->map, 'O') != NULL) {
		status_set(&map, row->map, "O", PO_COMP_ST_DOWN);
		migration_begin(&map);
		assert_int_equal(pool_move_end(map, true, &next), 0);
		map_replace(&map, next);
	}
	if (row->map[made_nr] == 'N') {
		assert_int_equal(pool_map_extend(map, &(d_rank_list_t){.rl_ranks = &v[made_nr], .rl_nr = 1}, NULL, &next), 0);
		map_replace(&map, next);
	}
	status_set(&map, row->map, "DHU", PO_COMP_ST_DOWN);
	status_set(&map, row->map, "U", PO_COMP_ST_UP);
	status_set(&map, row->map, "R", PO_COMP_ST_DRAIN);
	if (row->migrates)
		migration_begin(&map);
	if (row->has_history) {
		assert_int_equal(pool_map_edit(map, keep_target, NULL, &next), 0);
		assert_int_equal(pool_map_record(next, map, &(struct pool_change){.begins = true}), 0);
		map_replace(&map, next);
	}
	return map;
}

static void
ranks_fill(const struct row *row, struct rebuild_rank *ranks)
{
	for (uint32_t r = 0; row->map[r] != '\0'; r++) {
		uint32_t away_s = row->map[r + 1] == '\0' && row->last_away_s != 0 ? row->last_away_s : row->away_s;

		ranks[r] = (struct rebuild_rank){.down_ns = NOW_NS - away_s * NSEC_PER_SEC};
		if (row->present != NULL && strchr(row->present, (int)('0' + r)) != NULL)
			ranks[r].presence = REBUILD_PRESENT;
		if (row->doubtful != NULL && strchr(row->doubtful, (int)('0' + r)) != NULL)
			ranks[r].presence = REBUILD_DOUBTFUL;
	}
}

static bool
row_holds(const struct row *row)
{
	uint32_t              rd_fac = row->no_redundancy ? 0 : 1u + row->two_failures;
	struct pool_map      *map = map_of(row);
	struct rebuild_rank   ranks[RANK_NR_MAX];
	struct rebuild_facts  facts = {.map = map,
				       .ranks = ranks,
				       .factors = {rd_fac, rd_fac, rd_fac},
				       .record_flags = row->flags | (row->old_engines ? 0 : POOL_RECORD_WITNESSED),
				       .wish = row->wish,
				       .policy = row->policy != 0 ? row->policy
								  : DAOS_SELF_HEAL_AUTO_EXCLUDE | DAOS_SELF_HEAL_AUTO_REBUILD,
				       .progress = row->progress,
				       .litter = row->litter,
				       .now_ns = NOW_NS,
				       .after_ns = AFTER_S * NSEC_PER_SEC,
				       .round_ns = NOW_NS + row->round_pauses};
	d_rank_t              room[RANK_NR_MAX];
	char                  named[RANK_NR_MAX + 1] = "";
	struct rebuild_action action;

	ranks_fill(row, ranks);
	action = rebuild_next(&facts, room);
	pool_map_decref(map);
	for (uint32_t i = 0; i < action.ranks.rl_nr; i++)
		named[i] = (char)('0' + action.ranks.rl_ranks[i]);
	if (action.verb == row->verb && strcmp(named, row->ranks == NULL ? "" : row->ranks) == 0 &&
	    (action.lost != 0) == row->moves_away && action.per_group == row->per_group)
		return true;
	print_error("%s: verb %u, ranks '%s', lost %#x, per_group %d\n", row->name, action.verb, named, action.lost,
		    action.per_group);
	return false;
}

static void
rows_check(const struct row *rows, size_t nr)
{
	size_t held_nr = 0;

	for (size_t i = 0; i < nr; i++)
		held_nr += row_holds(&rows[i]);
	assert_int_equal(held_nr, nr);
}

#define RESYNCS(returning)  .verb = REBUILD_RESYNC, .ranks = (returning)
#define MIGRATES(returning) .verb = REBUILD_MIGRATE, .ranks = (returning)
#define REBUILDS            .verb = REBUILD_MIGRATE, .moves_away = true
#define WAITS               .verb = REBUILD_WAIT

static void
ranks_return(void **state)
{
	static const struct row rows[] = {
		{"a whole pool", "IIII", .verb = REBUILD_REST},
		{"the rank is absent", "IDII", WAITS},
		{"the rank is back", "IDII", "1", RESYNCS("1")},
		{"its last attempt has failed", "IDII", .doubtful = "1", RESYNCS("1")},
		{"it is held", "IHII", "1", .wish = POOL_REBUILD_NOT, WAITS},
		{"a stop does not keep it out", "IDII", "1", .wish = POOL_REBUILD_NOT, RESYNCS("1")},
		{"a return goes before a rebuild", "DDIII", "1", .two_failures = true, .away_s = AFTER_S, RESYNCS("1")},
		{"two return together", "DDII", "01", .two_failures = true, RESYNCS("01")},
		{"too many failed, and the first returns", "DDII", "0", RESYNCS("0"), .per_group = true},
		{"too many failed, and both return", "DDII", "01", RESYNCS("01"), .per_group = true},
		{"its data has moved, and it is absent", "IOII", WAITS},
		{"its data has moved, and it is back", "IOII", "1", MIGRATES("1")},
		{"a resync goes before a migration", "ODII", "01", RESYNCS("1")},
		{"a rank joins", "IIIN", MIGRATES("")},
		{"a new rank waits for an absent one", "IDIN", WAITS},
	};

	rows_check(rows, ARRAY_NR(rows));
}

static void
data_moves_away(void **state)
{
	static const struct row rows[] = {
		{"too early", "IDII", .away_s = AFTER_S - 1, WAITS},
		{"due", "IDII", .away_s = AFTER_S, REBUILDS},
		{"an administrator has excluded the rank", "IHII", REBUILDS},
		{"an administrator starts it", "IDII", .wish = POOL_REBUILD_NOW, REBUILDS},
		{"an administrator has stopped it", "IDII", .away_s = AFTER_S, .wish = POOL_REBUILD_NOT, WAITS},
		{"the policy forbids it", "IDII", .away_s = AFTER_S, .policy = DAOS_SELF_HEAL_AUTO_EXCLUDE, WAITS},
		{"the policy delays it", "IDII", .away_s = AFTER_S,
		 .policy = DAOS_SELF_HEAL_AUTO_REBUILD | DAOS_SELF_HEAL_DELAY_REBUILD, WAITS},
		{"a start overrides the policy", "IDII", .policy = DAOS_SELF_HEAL_AUTO_EXCLUDE, .wish = POOL_REBUILD_NOW, REBUILDS},
		{"a new leader does not wait again", "IDII", .flags = POOL_RECORD_OVERDUE, REBUILDS},
		{"a second rank may be restarting", "DIIID", .two_failures = true, .away_s = AFTER_S, .last_away_s = 29, WAITS},
		{"the second rank stays away", "DIIID", .two_failures = true, .away_s = AFTER_S, .last_away_s = 30, REBUILDS},
		{"too many have failed", "DDII", .away_s = AFTER_S, REBUILDS, .per_group = true},
		{"no node is left for a second replica", "DI", .away_s = AFTER_S, WAITS},
		{"there are no replicas", "IHII", .no_redundancy = true, .verb = REBUILD_REST},
		{"a drain", "IRII", .policy = DAOS_SELF_HEAL_AUTO_EXCLUDE, REBUILDS},
		{"a drain that is stopped", "IRII", .wish = POOL_REBUILD_NOT, WAITS},
	};

	rows_check(rows, ARRAY_NR(rows));
}

static void
data_is_being_copied(void **state)
{
	static const struct row rows[] = {
		{"a resync runs", "IUII", .progress = REBUILD_COPYING, .verb = REBUILD_COPY},
		{"it is complete", "IUII", .progress = REBUILD_COPIED, .verb = REBUILD_COMPLETE},
		{"it has missed a write", "IUII", .progress = REBUILD_COPIED, .flags = POOL_RECORD_OVERTAKEN,
		 .verb = REBUILD_CANCEL},
		{"an engine has restarted", "IUII", .progress = REBUILD_RESTARTED, .verb = REBUILD_CANCEL},
		{"an engine is full", "IUII", .progress = REBUILD_BLOCKED, .verb = REBUILD_RECLAIM},
		{"an engine has ended the round", "IUII", .progress = REBUILD_ENDED, .verb = REBUILD_RECLAIM},
		{"it has reclaimed space", "IUII", .progress = REBUILD_RECLAIMED, .verb = REBUILD_NEW_ROUND},
		{"the next round has to wait", "IUII", .progress = REBUILD_RECLAIMED, .round_pauses = true, WAITS},
		{"a stop does not end a resync", "IUII", .progress = REBUILD_COPYING, .wish = POOL_REBUILD_NOT,
		 .verb = REBUILD_COPY},
		{"a second rank returns", "DUII", "0", .two_failures = true, .progress = REBUILD_COPYING, .verb = REBUILD_CANCEL},
		{"a rebuild runs", "IDII", .migrates = true, .progress = REBUILD_COPYING, .verb = REBUILD_COPY},
		{"its rank returns", "IDII", "1", .migrates = true, .progress = REBUILD_COPYING, .verb = REBUILD_CANCEL},
		{"its rank returns too late", "IDII", "1", .migrates = true, .progress = REBUILD_COPIED, .verb = REBUILD_COMPLETE},
		{"its rank is doubtful", "IDII", .doubtful = "1", .migrates = true, .progress = REBUILD_COPYING,
		 .verb = REBUILD_COPY},
		{"it is stopped", "IDII", .migrates = true, .progress = REBUILD_COPYING, .wish = POOL_REBUILD_NOT,
		 .verb = REBUILD_CANCEL},
		{"a rank without data returns", "ODII", "0", .migrates = true, .progress = REBUILD_COPYING, .verb = REBUILD_COPY},
		{"groups may wait for that rank", "ODII", "0", .migrates = true, .has_history = true, .progress = REBUILD_COPYING,
		 .verb = REBUILD_CANCEL},
	};

	rows_check(rows, ARRAY_NR(rows));
}

static void
targets_are_cleaned(void **state)
{
	static const struct row rows[] = {
		{"after a migration", "IOII", .litter = REBUILD_OLD_PLACES, .verb = REBUILD_CLEAN},
		{"after a cancelled one", "IIII", .litter = REBUILD_PARTIAL_COPIES, .verb = REBUILD_CLEAN},
		{"the next one can use the copies", "IDII", .litter = REBUILD_PARTIAL_COPIES, WAITS},
		{"there will be no next one", "IDII", .litter = REBUILD_PARTIAL_COPIES, .wish = POOL_REBUILD_NOT,
		 .verb = REBUILD_CLEAN},
		{"a return is more urgent", "IOII", "1", .litter = REBUILD_OLD_PLACES, MIGRATES("1")},
	};

	rows_check(rows, ARRAY_NR(rows));
}

/** Engines of release 3480b63 cannot read a history, so the order of failures has to be undone one rank at a time. */
static void
old_engines_keep_the_order(void **state)
{
	static const struct row rows[] = {
		{"the first to fail waits", "DDII", "0", .old_engines = true, WAITS},
		{"the last to fail returns", "DDII", "1", .old_engines = true, RESYNCS("1")},
		{"it returns alone", "DDII", "01", .old_engines = true, RESYNCS("1")},
		{"it is held", "DHII", "01", .old_engines = true, WAITS},
		{"its resync is not cancelled", "DUII", "0", .old_engines = true, .progress = REBUILD_COPYING,
		 .verb = REBUILD_COPY},
		{"no data moves away", "DDII", .old_engines = true, .wish = POOL_REBUILD_NOW, WAITS},
		{"every group has a member in service", "DDII", "01", .old_engines = true, .two_failures = true, RESYNCS("01")},
		{"there are no replicas", "HDDI", "12", .old_engines = true, .no_redundancy = true, RESYNCS("12")},
	};

	rows_check(rows, ARRAY_NR(rows));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ranks_return),
		cmocka_unit_test(data_moves_away),
		cmocka_unit_test(data_is_being_copied),
		cmocka_unit_test(targets_are_cleaned),
		cmocka_unit_test(old_engines_keep_the_order),
	};

	return cmocka_run_group_tests_name("rebuild/plan", tests, NULL, NULL);
}
