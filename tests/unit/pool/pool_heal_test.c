/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Ranks that fail, are excluded and come back, in any order: the rules of src/rebuild hold for each version of the map. */
#include "svc_world.h"

#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "platform/platform.h"

/* ---- each version of the map follows from the one before ---- */

static struct pool_map *before;
static uint32_t         redun_fac;
static bool             by_hand;    /* an administrator is at work: held targets may return, and any number may leave */
static bool             disks_lost; /* at least once: such ranks leave in any case */
static bool             is_old;     /* The engines run release 3480b63. */

static uint32_t
failed_nodes(const struct pool_map *map)
{
	d_rank_list_t none = {0};
	uint32_t      nr;

	(void)pool_exclusion_fits(map, &none, 0, &nr);
	return nr;
}

static bool
is_last_to_fail(const struct pool_map *map, const struct pool_target *tgt)
{
	for (uint32_t id = 0; id < pool_map_target_nr(map); id++)
		if (pool_map_target(map, id)->status == PO_COMP_ST_DOWN && pool_map_target(map, id)->fseq > tgt->fseq)
			return false;
	return true;
}

/** One target, from its state in @was to that in @now. */
static void
check_step(const struct pool_map *map, const struct pool_target *was, const struct pool_target *now)
{
	struct sw_rank *r = &sw.ranks[now->rank];

	if (was->status == now->status && was->held == now->held)
		return;
	if (now->status == PO_COMP_ST_UP) {
		assert_true((was->status & PO_ST_FAILED) != 0);
		assert_false(was->held);
		assert_true(r->ready);
		if (is_old && redun_fac > 0 && was->status == PO_COMP_ST_DOWN && failed_nodes(map) > redun_fac)
			assert_true(is_last_to_fail(map, was)); /* It has data that no other target has. */
	} else if (now->status == PO_COMP_ST_UPIN) {
		assert_true((was->status & (PO_COMP_ST_UP | PO_COMP_ST_DRAIN)) != 0);
		if (was->status == PO_COMP_ST_UP)
			assert_int_equal(r->filled, pool_map_version(map));
	} else if (was->held && !now->held) {
		assert_true(by_hand);
	}
}

static void
check_map(void)
{
	struct pool_map *map = sw_map();

	if (map == NULL || (before != NULL && pool_map_version(map) == pool_map_version(before))) {
		pool_map_decref(map);
		return;
	}
	assert_false(is_old && pool_map_has_history(map)); /* Old engines could not read it. */
	if (before != NULL) {
		assert_true(pool_map_version(map) > pool_map_version(before));
		for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
			check_step(before, pool_map_target(before, i), pool_map_target(map, i));
		for (uint32_t r = 0; r < pool_map_rank_nr(map) && pool_map_moves(map) && !pool_map_moves(before); r++)
			assert_true(!pool_rank_has(map, r, PO_ST_SERVES) || sw.ranks[r].ready);
		if (!by_hand && !disks_lost && (is_old || redun_fac == 0))
			assert_true(failed_nodes(map) <= MAX_OF(redun_fac, failed_nodes(before)));
	}
	pool_map_decref(before);
	before = map;
}

static void (*scenario)(void);

/** The scenario begins when the service has found out which release the engines run. */
static void
run_when_settled(void)
{
	for (uint32_t i = 0; i < sw.rank_nr; i++)
		sw.ranks[i].is_old = is_old;
	ult_sleep_ns(NSEC_PER_SEC);
	assert_int_equal(pool_record_has(sw.svc, POOL_RECORD_WITNESSED), !is_old);
	scenario();
}

static void
run_with(bool old_engines, uint32_t rank_nr, uint32_t rf, void (*fn)(void))
{
	redun_fac = rf;
	is_old = old_engines;
	by_hand = disks_lost = false;
	scenario = fn;
	sw_run(rank_nr, rf, run_when_settled);
	pool_map_decref(before);
	before = NULL;
}

#define OLD_ENGINES true
#define NEW_ENGINES false

/** For scenarios whose outcome does not depend on the release of the engines. */
static void
run(uint32_t rank_nr, uint32_t rf, void (*fn)(void))
{
	run_with(NEW_ENGINES, rank_nr, rf, fn);
	run_with(OLD_ENGINES, rank_nr, rf, fn);
}

static void
assert_all_in(void)
{
	assert_int_equal(pool_map_count(sw.svc->ps_map, PO_COMP_ST_UPIN), sw.rank_nr * SW_TGTS);
}

static uint32_t
status_of(d_rank_t rank)
{
	return pool_map_find(sw.svc->ps_map, rank, 0)->status;
}

/* ---- one after the other ---- */

/** A target of @rank reports work in a group that lacks a member. */
MAY_YIELD static int
witness(d_rank_t rank, enum pool_use use, uint64_t epoch)
{
	struct pool_witness_in in = {.version = pool_map_version(sw.svc->ps_map), .use = use, .epoch = epoch};

	sw.from = rank;
	return sw_rc(SW_POOL(WITNESS, in));
}

MAY_YIELD static int
wish(enum pool_map_change what)
{
	struct pool_map_change_in in = {.change = what};

	sw.from = 0;
	return sw_rc(SW_POOL(MAP_CHANGE, in));
}

/** Old engines cannot follow a map in which more ranks have failed than the objects survive. */
static void
run_dead_rank_stays(void)
{
	sw.committed = check_map;
	sw_rank_down(1);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	sw_rank_down(2); /* more than the objects survive: they wait for it */
	assert_int_equal(status_of(2), PO_COMP_ST_UPIN);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN); /* nobody has what it lacks while rank 2 is away */
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

static bool second_has_written;

/** Both dead ranks are excluded. The first one returns alone, and serves its groups unless the second has written without it. */
static void
run_out_and_back(void)
{
	sw.committed = check_map;
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_rank_down(1);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	assert_int_equal(witness(2, second_has_written ? POOL_USE_WRITE : POOL_USE_READ, 1000), 0);
	sw_rank_down(2);
	ult_sleep_ns(14 * NSEC_PER_SEC);
	assert_int_equal(status_of(2), PO_COMP_ST_UPIN);
	ult_sleep_ns(3 * NSEC_PER_SEC);
	assert_int_equal(status_of(2), PO_COMP_ST_DOWN);
	assert_int_equal(pool_map_verdict(sw.svc->ps_map, 1), POOL_DATA_WAITING);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	assert_int_equal(pool_map_verdict(sw.svc->ps_map, 1), second_has_written ? POOL_DATA_WAITING : POOL_DATA_SERVED);
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	assert_false(pool_map_has_history(sw.svc->ps_map));
}

/** A rank that answers again within its grace period is not excluded. */
static void
run_back_within_grace(void)
{
	sw.committed = check_map;
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_rank_down(1);
	sw_rank_down(2);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(pool_map_version(sw.svc->ps_map), 2);
}

static void
test_out_and_back(void **state)
{
	run_with(OLD_ENGINES, 3, 1, run_dead_rank_stays);
	run(3, 1, run_back_within_grace);
	second_has_written = false;
	run_with(NEW_ENGINES, 3, 1, run_out_and_back);
	second_has_written = true;
	run_with(NEW_ENGINES, 3, 1, run_out_and_back);
}

/** The administrator's stop is stored, and holds until the administrator starts the rebuild. */
static void
run_stop_survives_the_leader(void)
{
	sw.committed = check_map;
	sw.ranks[2].full = true; /* The rebuild cannot complete. */
	sw_rank_down(1);
	ult_sleep_ns(5 * NSEC_PER_SEC);
	assert_true(pool_map_moves(sw.svc->ps_map));
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_step_over();
	ult_sleep_ns(5 * NSEC_PER_SEC);
	sw.ranks[2].full = false;
	sw_step_over();
	ult_sleep_ns(600 * NSEC_PER_SEC);
	assert_int_equal(sw.svc->ps_rebuild, POOL_REBUILD_NOT);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	assert_false(pool_map_moves(sw.svc->ps_map));
	assert_int_equal(wish(POOL_MAP_REBUILD), 0);
	sw_step_over();
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWNOUT);
	assert_int_equal(sw.svc->ps_rebuild, POOL_REBUILD_LATER);
}

static void
test_stop_survives_the_leader(void **state)
{
	run(4, 1, run_stop_survives_the_leader);
}

/** A returning rank copies from the earliest epoch that any target has reported, also under another leader. */
static void
run_reports_decide_what_is_copied(void)
{
	struct pool_witness_in outdated = {.version = 1, .use = POOL_USE_WRITE, .epoch = 5};

	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_rank_down(1);
	assert_int_equal(witness(0, POOL_USE_READ, 10), 0);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[1].since, is_old ? 0 : DAOS_EPOCH_MAX);
	sw_rank_down(1);
	assert_int_equal(witness(0, POOL_USE_WRITE, 900), 0);
	assert_int_equal(witness(2, POOL_USE_WRITE, 700), 0);
	assert_int_equal(witness(0, POOL_USE_WRITE, 800), 0);
	assert_int_equal(sw_rc(SW_POOL(WITNESS, outdated)), -DER_MISMATCH);
	assert_int_equal(witness(0, POOL_USE_NR, 5), -DER_INVAL);
	assert_int_equal(witness(CRT_NO_RANK, POOL_USE_WRITE, 5), -DER_NO_PERM);
	sw_step_over();
	sw_rank_up(1, false);
	while (status_of(1) != PO_COMP_ST_UP)
		ult_sleep_ns(NSEC_PER_MSEC);
	assert_int_equal(sw.ranks[1].since, is_old ? 0 : 700);
	assert_int_equal(witness(0, POOL_USE_SETTLE, 600),
			 0); /* An old write is committed during the resync, which starts again. */
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[1].since, is_old ? 0 : 600);
	assert_all_in();
}

static void
test_reports_decide_what_is_copied(void **state)
{
	run(3, 1, run_reports_decide_what_is_copied);
}

static bool is_noticed;

/** Rank 1 is about to drop a prepared write, and rank 2 has lost its disks. Rank 1 has all data of the groups that they share. */
static void
run_drop_beside_a_loss(void)
{
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_rank_down(1);
	if (!is_noticed) {
		sw.ranks[2].silent = true;
		assert_int_equal(witness(1, POOL_USE_WRITE, 1000), -DER_AGAIN);
		assert_int_equal(witness(0, POOL_USE_READ, 1000), 0);
		sw.ranks[2].silent = false;
	}
	sw_rank_down(2);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	if (witness(1, POOL_USE_WRITE, 1000) == -DER_MISMATCH)
		assert_int_equal(witness(1, POOL_USE_WRITE, 1000), 0);
	sw_step_over();
	sw_rank_up(2, true);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(pool_map_verdict(sw.svc->ps_map, 1), POOL_DATA_WAITING);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	assert_int_equal(pool_map_verdict(sw.svc->ps_map, 1), POOL_DATA_SERVED);
}

static void
test_drop_beside_a_loss(void **state)
{
	is_noticed = true;
	run_with(NEW_ENGINES, 4, 1, run_drop_beside_a_loss);
	is_noticed = false;
	run_with(NEW_ENGINES, 4, 1, run_drop_beside_a_loss);
}

MAY_YIELD static int
target_change(enum pool_map_change change, d_rank_t rank, uint32_t idx)
{
	uint32_t                  version = pool_map_version(sw.svc->ps_map);
	d_rank_list_t             ranks = {.rl_ranks = sw_keep(&rank, sizeof(rank)), .rl_nr = 1};
	struct pool_map_change_in in = {.change = change, .ranks = sw_keep(&ranks, sizeof(ranks))};

	in.tgts = (struct crt_u32_array){.nr = 1, .v = sw_keep(&idx, sizeof(idx))};
	if (change == POOL_MAP_SHARD_REWOUND)
		in.nodes = (struct crt_u32_array){.nr = 1, .v = sw_keep(&version, sizeof(version))};
	sw.from = rank;
	return sw_rc(SW_POOL(MAP_CHANGE, in));
}

/** The report of one target counts for all of its rank, also for one that an administrator has excluded. */
static void
run_rewound_rank(void)
{
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	assert_int_equal(target_change(POOL_MAP_EXCLUDE, 1, 1), 0);
	assert_int_equal(target_change(POOL_MAP_SHARD_REWOUND, 1, 0), 0);
	for (uint32_t idx = 0; idx < SW_TGTS; idx++) {
		assert_int_equal(pool_map_find(sw.svc->ps_map, 1, idx)->fseq, 1);
		assert_int_equal(pool_map_find(sw.svc->ps_map, 1, idx)->held, idx == 1);
	}
}

static void
test_rewound_rank(void **state)
{
	run(3, 1, run_rewound_rank);
}

/** A host gets new disks so quickly that nobody finds it dead. */
static void
run_lost_unnoticed(void)
{
	sw.committed = check_map;
	disks_lost = true;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	sw.ranks[2] = (struct sw_rank){.up = true, .is_old = is_old};
	pool_svc_distribute(sw.svc, NULL);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(sw.ranks[2].shard_nr, SW_TGTS);
	assert_int_not_equal(sw.ranks[2].filled, 0);
	assert_all_in();
}

static void
test_lost_unnoticed(void **state)
{
	run(3, 1, run_lost_unnoticed);
}

/** Does the pool say so of itself? */
MAY_YIELD static void
assert_says(const char *words, enum pool_next next)
{
	struct pool_outlook outlook;

	assert_int_equal(pool_svc_outlook(sw.svc, true, &outlook), 0);
	if (strstr(outlook.text, words) == NULL)
		fail_msg("'%s' is not in '%s'", words, outlook.text);
	assert_int_equal(outlook.next, next);
}

/** An administrator looks after ranks that fail: the pool does nothing before it may. */
static void
run_by_policy(void)
{
	struct pool_map_change_in eval = {.change = POOL_MAP_HEAL_EVAL};

	sw.heal_off = DSS_HEAL_POOL_EXCLUDE;
	sw_rank_down(1);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	sw.from = 0;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, eval)), 0); /* still not */
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	sw.heal_off = DSS_HEAL_POOL_REBUILD;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, eval)), 0);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	assert_says("Rank 1 is excluded, and self_heal forbids an automatic rebuild", POOL_NEXT_WAITS);
	sw.heal_off = 0;
	assert_says("Rank 1 is excluded; the rebuild is about to start", POOL_NEXT_SOON);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWNOUT);
	assert_string_equal(sw.event, "pool_rebuild_finished");
}

static void
test_by_policy(void **state)
{
	run(4, 1, run_by_policy);
}

/** A disk of a rank with two: one target leaves, and comes back as one that has lost everything when the disk is replaced. */
static void
run_disk(void)
{
	d_rank_t                  rank = 1, other = 2;
	uint32_t                  tgt = 1;
	d_rank_list_t             ranks = {.rl_ranks = &rank, .rl_nr = 1}, others = {.rl_ranks = &other, .rl_nr = 1};
	struct pool_map_change_in in = {.change = POOL_MAP_DISK_LOST, .ranks = &ranks, .tgts = {.nr = 1, .v = &tgt}};

	sw.from = 1;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), -DER_BUSY); /* it serves */
	in.change = POOL_MAP_DISK_FAILED;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
	assert_int_equal(pool_map_find(sw.svc->ps_map, 1, 1)->status, PO_COMP_ST_DOWN);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	in.ranks = &others;
	in.change = POOL_MAP_PAGE_LOST; /* The other pages of that shard may be the last replicas, so it stays in service. */
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), -DER_RF);
	in.force = true; /* A shard that is open waits for its resync too. */
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), -DER_RF);
	in.force = false;
	assert_int_equal(pool_map_find(sw.svc->ps_map, 2, 1)->status, PO_COMP_ST_UPIN);
	in.change = POOL_MAP_DISK_FAILED;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), is_old ? -DER_RF : 0); /* This is more than the objects survive. */
	in.ranks = &ranks;
	in.change = POOL_MAP_DISK_LOST;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, in)), 0);
	assert_int_equal(pool_map_find(sw.svc->ps_map, 1, 1)->fseq, 1);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

static void
test_disk(void **state)
{
	run(3, 1, run_disk);
}

static void
run_first_to_fail_returns_first(void)
{
	sw.committed = check_map;
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_rank_down(1);
	sw_rank_down(2);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

static void
run_two_resync_together(void)
{
	sw.committed = check_map;
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_rank_down(1);
	sw_rank_down(2);
	sw_rank_up(1, false);
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	assert_int_equal(pool_map_version(sw.svc->ps_map), 5); /* Two exclusions, and the start and the end of one resync. */
}

static void
test_ranks_return_in_any_order(void **state)
{
	run(4, 2, run_first_to_fail_returns_first);
	run(4, 2, run_two_resync_together);
}

/** Without copies nothing is gained by going on without a rank. */
static void
run_no_copies(void)
{
	sw.committed = check_map;
	sw_rank_down(1);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	assert_int_equal(pool_map_version(sw.svc->ps_map), 1);
}

static void
test_no_copies(void **state)
{
	run(3, 0, run_no_copies);
}

/** A rank with empty disks gets new shards at once, because every group has a member on the ranks that have stayed. */
static void
run_lost_disks(void)
{
	disks_lost = true;
	sw.committed = check_map;
	sw_rank_down(1);
	sw_rank_down(2);
	sw_rank_up(2, true);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(2), PO_COMP_ST_UPIN);
	assert_int_equal(sw.ranks[2].shard_nr, SW_TGTS);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	assert_int_equal(sw.ranks[2].shard_nr, SW_TGTS);
}

static void
test_lost_disks(void **state)
{
	run(4, 2, run_lost_disks);
}

/** One that fails while it is filled gets ready again; another leader goes on where the first was. */
static void
run_interrupted(void)
{
	sw.committed = check_map;
	sw_rank_down(1);
	sw_rank_up(1, false);
	while (status_of(1) != PO_COMP_ST_UP)
		ult_sleep_ns(NSEC_PER_MSEC);
	sw_rank_up(1, false); /* its engine was restarted: who knows what it missed */
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	sw_rank_down(2);
	sw_rank_up(2, false);
	while (status_of(2) != PO_COMP_ST_UP)
		ult_sleep_ns(NSEC_PER_MSEC);
	sw_step_over();
	assert_int_equal(status_of(2), PO_COMP_ST_UP);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

/** A rank without room says so, and goes on when there is some. */
static void
run_full(void)
{
	sw.committed = check_map;
	sw_rank_down(1);
	sw_rank_up(1, false);
	sw.ranks[1].full = true;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_UP);
	assert_says("The rebuild waits, because rank 1 is full", POOL_NEXT_SOON);
	assert_true(is_old || sw.ranks[1].reclaim_nr > 0);
	sw.ranks[1].full = false;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

static void
test_full(void **state)
{
	run(3, 1, run_full);
}

static void
test_interrupted(void **state)
{
	run(3, 1, run_interrupted);
}

/* ---- what an administrator asks for ---- */

/** One target, or with @tgt SW_TGTS all of the rank. */
static int
change_tgt(uint32_t what, d_rank_t rank, uint32_t tgt, bool force)
{
	d_rank_list_t             ranks = {.rl_ranks = sw_keep(&rank, sizeof(rank)), .rl_nr = 1};
	struct pool_map_change_in in = {.change = what, .ranks = sw_keep(&ranks, sizeof(ranks)), .force = force};
	int                       rc;

	if (tgt < SW_TGTS)
		in.tgts = (struct crt_u32_array){.nr = 1, .v = sw_keep(&tgt, sizeof(tgt))};
	sw.from = 0;
	by_hand = true;
	rc = sw_rc(SW_POOL(MAP_CHANGE, in));
	by_hand = false;
	return rc;
}

static int
change(uint32_t what, d_rank_t rank, bool force)
{
	return change_tgt(what, rank, SW_TGTS, force);
}

static void
run_held(void)
{
	const struct pool_map_change_out *out;

	sw.committed = check_map;
	sw.from = CRT_NO_RANK;
	assert_int_equal(sw_rc(SW_POOL(MAP_CHANGE, (struct pool_map_change_in){0})), -DER_NO_PERM); /* a client's */
	assert_int_equal(change(POOL_MAP_EXCLUDE, 1, false), 0);
	out = sw_ask_again();
	assert_int_equal(out->map_version, 2); /* it was done once */
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWNOUT); /* it stays out, and others have its data */
	assert_int_equal(change(POOL_MAP_EXCLUDE, 2, false), 0);
	assert_int_equal(change(POOL_MAP_EXCLUDE, 3, false), -DER_RF);
	sw.ranks[1].up = false;
	assert_int_equal(change(POOL_MAP_REINTEGRATE, 1, false), -DER_UNREACH);
	sw.ranks[1] = (struct sw_rank){.up = true, .is_old = is_old}; /* its disks were replaced meanwhile */
	assert_int_equal(change(POOL_MAP_REINTEGRATE, 1, false), 0);
	assert_int_equal(change(POOL_MAP_REINTEGRATE, 2, false), 0);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	assert_int_equal(sw.ranks[1].shard_nr, SW_TGTS);
}

static void
test_held(void **state)
{
	run(4, 1, run_held);
}

/** Who asks whether a rank is back, and got no answer for so long, asks again: then it is answered, whether it is or not. */
static void
run_long_return(void)
{
	uint64_t since_ns;

	sw.committed = check_map;
	assert_int_equal(change(POOL_MAP_EXCLUDE, 1, false), 0);
	sw.ranks[1].full = true;
	assert_int_equal(change(POOL_MAP_REINTEGRATE, 1, false), 0);
	since_ns = plat_now_ns();
	assert_int_equal(sw_rc(sw_ask_again()), 0);
	assert_true(plat_now_ns() < since_ns + NSEC_PER_SEC);
}

static void
test_long_return(void **state)
{
	run(3, 1, run_long_return);
}

/** Nobody has copies of what was on its disks. */
static void
run_held_and_lost(void)
{
	sw.committed = check_map;
	assert_int_equal(change(POOL_MAP_EXCLUDE, 1, true), 0);
	sw.ranks[1].shard_nr = 0;
	assert_int_equal(change(POOL_MAP_REINTEGRATE, 1, false), -DER_NONEXIST);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
}

static void
test_held_and_lost(void **state)
{
	run(3, 0, run_held_and_lost);
}

/* ---- ranks whose data has moved ---- */

/** The rank needs two jobs: one for the target that returns, and one for the target that has stayed in service. */
static void
run_one_target_returns(void)
{
	sw.committed = check_map;
	assert_int_equal(change_tgt(POOL_MAP_EXCLUDE, 1, 0, false), 0);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWNOUT);
	assert_int_equal(change_tgt(POOL_MAP_REINTEGRATE, 1, 0, false), 0);
	assert_all_in();
}

static void
test_one_target_returns(void **state)
{
	run(4, 1, run_one_target_returns);
}

/** Ranks 1 and 2 fail, in that order, and stay away until their data has moved. */
static void
two_move_away(void)
{
	sw.committed = check_map;
	sw_rank_down(1);
	sw_rank_down(2);
	ult_sleep_ns(300 * NSEC_PER_SEC);
	assert_int_equal(pool_map_count(sw.svc->ps_map, PO_COMP_ST_DOWNOUT), 2 * SW_TGTS);
}

static void
run_two_return_at_once(void)
{
	two_move_away();
	sw_rank_down(3);
	sw_rank_down(4);
	sw_rank_up(1, false);
	ult_sleep_ns(300 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN); /* Two nodes are too few for three replicas, but better than one. */
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	assert_int_equal(status_of(2), PO_COMP_ST_UPIN);
	assert_false(pool_map_is_degraded(sw.svc->ps_map));
}

static void
test_two_return_at_once(void **state)
{
	run(5, 2, run_two_return_at_once);
}

/** Objects with two copies may have both on these ranks, and rank 2 has taken changes without rank 1. */
static void
run_newer_copies_return_first(void)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 1};
	struct cont_create_in  in = {.hdl = sw_uuid(1), .cont = sw_uuid(2), .props = sw_props(&(daos_prop_t){1, 0, &entry})};

	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	assert_int_equal(sw_rc(SW_CONT(CREATE, in)), 0);
	sw.committed = check_map;
	sw_rank_down(1);
	assert_int_equal(witness(2, POOL_USE_WRITE, 1000), 0);
	sw_rank_down(2);
	ult_sleep_ns(300 * NSEC_PER_SEC);
	assert_int_equal(status_of(2), is_old ? PO_COMP_ST_DOWN : PO_COMP_ST_DOWNOUT);
	sw_rank_up(1, false);
	ult_sleep_ns(600 * NSEC_PER_SEC);
	if (is_old) { /* Rank 1 has to wait, or its old data would pass for current. */
		assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	} else { /* Only the groups that rank 2 has written to are waiting. */
		assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
		assert_int_equal(pool_map_verdict(sw.svc->ps_map, 1), POOL_DATA_WAITING);
		assert_int_equal(pool_map_verdict(sw.svc->ps_map, 2), POOL_DATA_SERVED);
	}
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

static void
run_any_returns_first(void)
{
	two_move_away();
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
}

static void
test_order_of_return(void **state)
{
	run(5, 2, run_newer_copies_return_first);
	run(5, 2, run_any_returns_first);
}

/* ---- containers with a higher redundancy factor than their pool ---- */

static void
cont_with_factor_create(uint32_t nr, uint32_t factor)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = factor};
	struct cont_create_in  in = {.hdl = sw_uuid(1), .cont = sw_uuid(nr), .props = sw_props(&(daos_prop_t){1, 0, &entry})};

	assert_int_equal(sw_rc(SW_CONT(CREATE, in)), 0);
}

/** The pool has the factor 0. Its strongest container decides, as the pool's own factor would. */
static void
run_container_raises_the_factor(void)
{
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	cont_with_factor_create(2, 0);
	sw_rank_down(1);
	assert_int_equal(status_of(1), PO_COMP_ST_UPIN);
	sw_rank_up(1, false);

	cont_with_factor_create(3, 1);
	redun_fac = 1;
	sw.committed = check_map;
	sw_rank_down(1);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWN);
	sw_rank_down(2);
	assert_int_equal(status_of(2), PO_COMP_ST_UPIN);
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWNOUT);
	sw_rank_up(1, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

/** The two ranks that are left cannot hold three replicas, but the containers with two are rebuilt all the same. */
static void
run_container_does_not_block_the_rebuild(void)
{
	assert_int_equal(sw_connect(1, DAOS_PC_RW, NULL), 0);
	cont_with_factor_create(2, 2);
	sw_rank_down(1);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(1), PO_COMP_ST_DOWNOUT);
}

static void
test_containers_with_a_higher_factor(void **state)
{
	run(4, 0, run_container_raises_the_factor);
	run(3, 1, run_container_does_not_block_the_rebuild);
}

/** A request that is lost keeps the service from its other work for seconds, not for a minute. */
static void
run_question_is_lost(void)
{
	two_move_away();
	sw.ranks[1].silent = true;
	ult_sleep_ns(11 * NSEC_PER_SEC); /* each of the two has been looked for */
	sw.ranks[1].silent = false;
	sw_rank_up(1, false);
	sw_rank_up(2, false);
	ult_sleep_ns(20 * NSEC_PER_SEC);
	assert_all_in();
}

static void
test_question_is_lost(void **state)
{
	run(5, 2, run_question_is_lost);
}

/** What was copied of a rank in vain stays while it is away, for nobody else has it. It goes when the rank is back. */
static void
run_cleaned_after_return(void)
{
	two_move_away();
	sw_rank_up(1, false);
	sw_rank_up(2, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(wish(POOL_MAP_REBUILD_STOP), 0);
	sw_rank_down(3);
	ult_sleep_ns(10 * NSEC_PER_SEC);
	sw_rank_up(3, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
	assert_int_equal(sw.ranks[0].cleaned, pool_map_version(sw.svc->ps_map));
}

static void
test_cleaned_after_return(void **state)
{
	run(5, 2, run_cleaned_after_return);
}

static struct {
	uint64_t epoch; /* of the job that runs; 0: none */
	uint32_t begun_nr, ended_nr;
} reviews[2];

/** Ranks 0 and 1 keep old copies. Each further cleaning fails on rank 0, and takes longer on rank 1. */
static void
review_serve(d_rank_t rank, crt_rpc_t *rpc)
{
	static uint32_t                left_nr[ARRAY_NR(reviews)];
	const struct pool_tgt_heal_in *in = rpc->cr_input;
	struct pool_tgt_heal_out      *out = rpc->cr_output;

	if (rank >= ARRAY_NR(reviews) || rpc->cr_opc != POOL_OPC(POOL_TGT_HEAL) || in->what != POOL_HEAL_CLEAN)
		return;
	out->kept_nr = 1;
	if (in->epoch <= POOL_HEAL_NO_DRAIN)
		return;
	if (reviews[rank].epoch == 0) {
		reviews[rank].epoch = in->epoch;
		reviews[rank].begun_nr++;
		left_nr[rank] = rank == 0 ? 1 : 5;
	}
	assert_int_equal(in->epoch, reviews[rank].epoch);
	out->rc = left_nr[rank]-- > 0 ? -DER_INPROGRESS : rank == 0 ? -DER_IO : 0;
	if (out->rc != -DER_INPROGRESS) {
		reviews[rank].epoch = 0;
		reviews[rank].ended_nr++;
	}
}

/** Each cleaning scans all objects, and holds up other jobs. */
static void
run_failing_review_pauses(void)
{
	memset(reviews, 0, sizeof(reviews));
	sw.replied = review_serve;
	sw_rank_down(2);
	ult_sleep_ns(1000 * NSEC_PER_SEC);
	assert_int_equal(status_of(2), PO_COMP_ST_DOWNOUT);
	assert_in_range(reviews[0].begun_nr, 5, 10);
	assert_in_range(reviews[1].ended_nr, 5, 10);
}

static void
test_failing_review_pauses(void **state)
{
	run(5, 2, run_failing_review_pauses);
}

/* ---- a rank that cannot get ready ---- */

#define UNREADY_RANK 3u

/** Each attempt begins, and then fails. */
static void
unready_serve(d_rank_t rank, crt_rpc_t *rpc)
{
	static uint32_t                asked_nr;
	const struct pool_tgt_heal_in *in = rpc->cr_input;

	if (rank == UNREADY_RANK && rpc->cr_opc == POOL_OPC(POOL_TGT_HEAL) && in->what == POOL_HEAL_RETURN)
		((struct pool_tgt_heal_out *)rpc->cr_output)->rc = asked_nr++ % 2 == 0 ? -DER_INPROGRESS : -DER_AGAIN;
}

static void
run_unready_rank_holds_up_nobody(void)
{
	sw_rank_down(UNREADY_RANK);
	sw_rank_down(4);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(4), PO_COMP_ST_DOWNOUT);
	sw.replied = unready_serve;
	sw_rank_up(UNREADY_RANK, false);
	sw_rank_up(4, false);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(status_of(4), PO_COMP_ST_UPIN);
	assert_int_equal(status_of(UNREADY_RANK), PO_COMP_ST_DOWNOUT);
	sw.replied = NULL;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_all_in();
}

static void
test_unready_rank_holds_up_nobody(void **state)
{
	run(5, 2, run_unready_rank_holds_up_nobody);
}

/* ---- ranks that join ---- */

MAY_YIELD static void
first_dies(void *arg)
{
	ult_sleep_ns(NSEC_PER_SEC);
	sw_rank_down(0);
	sw.ranks[0].silent = false;
}

/** The map is replaced while the service waits to hear how large shards are. */
static void
run_map_changes_under_a_join(void)
{
	struct ult *ult;

	ult_sleep_ns(60 * NSEC_PER_SEC);
	sw.ranks[sw.rank_nr++] = (struct sw_rank){.up = true};
	sw.ranks[0].silent = true;
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, first_dies, NULL, 0, &ult), 0);
	assert_int_equal(change(POOL_MAP_EXTEND, 3, false), 0);
	ult_join(ult);
	assert_int_equal(sw.ranks[3].shard_nr, SW_TGTS);
}

static void
test_map_changes_under_a_join(void **state)
{
	run(3, 1, run_map_changes_under_a_join);
}

/* ---- all of it, at random ---- */

static uint64_t seed;

MAY_YIELD static void
strike(void)
{
	static const crt_opcode_t opcs[] = {POOL_OPC(POOL_TGT_UPDATE), POOL_OPC(POOL_TGT_QUERY), POOL_OPC(POOL_TGT_HEAL)};
	d_rank_t                  rank = sw_rand(sw.rank_nr);
	struct sw_rank           *r = &sw.ranks[rank];

	switch (sw_rand(8)) {
	case 0:
	case 1:
		if (r->up)
			sw_rank_down(rank);
		break;
	case 2:
	case 3:
		if (!r->up) {
			bool lost = sw_rand(8) == 0 && redun_fac > 0;

			disks_lost = disks_lost || lost;
			sw_rank_up(rank, lost);
		}
		break;
	case 4:
		r->refuses = sw_rand(2) == 0 ? 0 : opcs[sw_rand(ARRAY_NR(opcs))];
		r->refuse_rc = -DER_TIMEDOUT;
		break;
	case 5:
		sw_step_over();
		break;
	case 6:
		(void)change_tgt(POOL_MAP_EXCLUDE, rank, sw_rand(SW_TGTS + 1), sw_rand(4) == 0);
		break;
	default:
		(void)change_tgt(POOL_MAP_REINTEGRATE, rank, sw_rand(SW_TGTS + 1), false);
	}
}

static void
run_random(void)
{
	for (uint64_t i = 0; i < 10 * seed; i++)
		(void)sw_rand(2);
	sw.committed = check_map;
	for (uint32_t i = 0; i < 40; i++) {
		strike();
		ult_sleep_ns(sw_rand(3000) * NSEC_PER_MSEC);
	}
	for (d_rank_t i = 0; i < sw.rank_nr; i++) {
		sw.ranks[i].refuses = 0;
		if (!sw.ranks[i].up)
			sw_rank_up(i, false);
	}
	for (uint32_t i = 0; i < 3 * sw.rank_nr; i++) /* in an order that nobody knows */
		(void)change(POOL_MAP_REINTEGRATE, i % sw.rank_nr, false);
	ult_sleep_ns(300 * NSEC_PER_SEC);
	assert_all_in();
	assert_int_equal(sw.svc->ps_heal_term, 0); /* and there is nothing left to do */
}

static void
test_at_random(void **state)
{
	assert_int_equal(d_log_setmasks("FATAL"), 0); /* most of it goes wrong */
	for (seed = 1; seed <= 150; seed++) {
		print_message("%lu ", (unsigned long)seed);
		run_with(NEW_ENGINES, 3 + seed % 3, seed % 3, run_random);
		if (seed <= 50)
			run_with(OLD_ENGINES, 3 + seed % 3, seed % 3, run_random);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_out_and_back),
		cmocka_unit_test(test_drop_beside_a_loss),
		cmocka_unit_test(test_rewound_rank),
		cmocka_unit_test(test_lost_unnoticed),
		cmocka_unit_test(test_by_policy),
		cmocka_unit_test(test_disk),
		cmocka_unit_test(test_ranks_return_in_any_order),
		cmocka_unit_test(test_stop_survives_the_leader),
		cmocka_unit_test(test_reports_decide_what_is_copied),
		cmocka_unit_test(test_no_copies),
		cmocka_unit_test(test_lost_disks),
		cmocka_unit_test(test_interrupted),
		cmocka_unit_test(test_full),
		cmocka_unit_test(test_held),
		cmocka_unit_test(test_long_return),
		cmocka_unit_test(test_held_and_lost),
		cmocka_unit_test(test_one_target_returns),
		cmocka_unit_test(test_two_return_at_once),
		cmocka_unit_test(test_order_of_return),
		cmocka_unit_test(test_containers_with_a_higher_factor),
		cmocka_unit_test(test_question_is_lost),
		cmocka_unit_test(test_cleaned_after_return),
		cmocka_unit_test(test_failing_review_pauses),
		cmocka_unit_test(test_unready_rank_holds_up_nobody),
		cmocka_unit_test(test_map_changes_under_a_join),
		cmocka_unit_test(test_at_random),
	};

	return cmocka_run_group_tests_name("pool/heal", tests, NULL, NULL);
}
