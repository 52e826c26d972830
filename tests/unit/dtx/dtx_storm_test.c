/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Random changes of a few clients, while the network loses requests, engines lose power and come back, and up to two are excluded.
 * At the end each change has one outcome, the one that its client heard. DTX_SEEDS: how many storms.
 */
#include "dtx_world.h"

#include <stdlib.h>
#include "base/errno_map.h"

#define CLIENTS 6u
#define CHANGES 12u
#define PAUSE   (20 * NSEC_PER_MSEC)

static struct client {
	struct ult      *ult;
	struct dw_change changes[CHANGES];
	int              rcs[CHANGES];
} clients[CLIENTS];
static uint64_t seed;
static uint32_t excluded; /* a mask */
static uint32_t deaf;     /* the last that was */
static uint32_t ended_nr;

static enum dw_fate
storm_fate(const struct dw_msg *msg)
{
	static const enum dw_fate fates[] = {DW_LOST, DW_NO_REPLY, DW_TWICE, DW_BROKEN};
	uint32_t                  dice = dw_rand(30);

	return dice < ARRAY_NR(fates) ? fates[dice] : DW_ARRIVES;
}

/** What object/server/obj_server.c does with a client's request. */
MAY_YIELD static int
serve(struct dw_change *change)
{
	struct dw_tgt     *tgt = dw_self();
	enum vos_dtx_state state;
	int                rc = 0;

	tgt->child.spc_ref++;
	while (rc == 0 && (state = vos_dtx_check(&tgt->conts[0], &change->id, &change->epoch)) == VOS_DTX_PREPARED)
		rc = dtx_await(&tgt->hdls[0], &change->id);
	if (rc == 0)
		rc = state == VOS_DTX_COMMITTED ? vos_cont_wait_durable(&tgt->conts[0]) : dw_change(change);
	ds_pool_child_put(&tgt->child);
	return rc;
}

/** The client asks whoever leads until it has an answer. */
MAY_YIELD static int
ask_until(struct dw_change *change)
{
	struct dw_tgt *leader;
	struct engine *eng;
	int            rc = -DER_AGAIN;

	while (daos_rc_is_transient(rc)) {
		ult_sleep_ns(1 + dw_rand(PAUSE));
		leader = &dw.tgts[dw_leader(change->oid)];
		if (!leader->up)
			continue;
		eng = leader->eng;
		dw_be(leader->rank);
		rc = serve(change);
		if (leader->eng != eng || !leader->up) /* its answer did not arrive */
			rc = -DER_AGAIN;
	}
	return rc;
}

/** Invariant 2: a client hears that a change failed when no member of the map has it any more. */
static void
assert_nobody_has(const struct dw_change *change)
{
	for (uint32_t i = 0; i < dw.tgt_nr; i++) {
		if ((excluded >> i & 1) != 0 || !dw.tgts[i].up)
			continue;
		assert_int_equal(dw_rec(i, &change->id).now.state, VOS_DTX_UNKNOWN);
		assert_false(dw_rec(i, &change->id).now.applied);
	}
}

MAY_YIELD static void
client_ult(void *arg)
{
	struct client *cl = arg;

	for (uint32_t i = 0; i < CHANGES; i++) {
		struct dw_change *change = &cl->changes[i];

		*change = (struct dw_change){.id = dw_id((uint32_t)(cl - clients) * CHANGES + i),
					     .oid = dw_oid(3, dw_rand(4)),
					     .dkey = dw_rand(3),
					     .csum = dw_rand(10) == 0 ? 2 : 1};
		cl->rcs[i] = ask_until(change);
		if (cl->rcs[i] != 0)
			assert_nobody_has(change);
	}
	ended_nr++;
}

/** Something happens to an engine. */
MAY_YIELD static void
strike(void)
{
	uint32_t tgt = dw_rand(dw.tgt_nr);

	if ((excluded >> tgt & 1) != 0)
		return;
	switch (dw_rand(4)) {
	case 0: /* its store is full for a while */
		dw.tgts[tgt].vos.full_nr = dw_rand(4);
		dw.tgts[tgt].vos.commit_full_nr = dw_rand(30);
		break;
	case 1: /* it does not hear of maps, unless somebody tells it */
		dw.tgts[deaf].deaf = false;
		dw_map_give(&dw.tgts[deaf]);
		dw.tgts[tgt].deaf = true;
		deaf = tgt;
		break;
	case 2:
		dw_down(tgt);
		ult_sleep_ns(dw_rand(10) * NSEC_PER_SEC);
		dw_up(tgt);
		break;
	default: /* it is excluded, alive or not */
		if (__builtin_popcount(excluded) == 2)
			break;
		if (dw_rand(2) == 0)
			dw_down(tgt);
		excluded |= 1u << tgt;
		dw_map_set(tgt, PO_COMP_ST_DOWN);
	}
}

static void
check_outcome(const struct dw_change *change, int rc)
{
	struct dtx_group group;
	struct dw_tgt   *leader = &dw.tgts[dw_leader(change->oid)];

	assert_int_equal(dtx_group_find(&leader->child, change->oid.id_pub, change->oid.id_shard, &group), 0);
	assert_true(group.leads);
	assert_int_equal(dw_rec(leader->rank, &change->id).now.applied, rc == 0);
	for (uint32_t i = 0; i < group.nr; i++) {
		struct dw_rec rec = dw_rec(group.others[i].rank, &change->id);

		assert_int_equal(rec.now.applied, rc == 0);
		if (rc == 0)
			assert_true(rec.epoch == dw_rec(leader->rank, &change->id).epoch);
	}
}

static void
run_storm(void)
{
	dw.rand = seed * 0x9e3779b97f4a7c15ull;
	dw.fate = storm_fate;
	excluded = ended_nr = 0;
	for (uint32_t i = 0; i < CLIENTS; i++)
		assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, client_ult, &clients[i], 0, &clients[i].ult), 0);
	while (ended_nr < CLIENTS) {
		ult_sleep_ns(dw_rand(4000) * NSEC_PER_MSEC);
		strike();
	}
	for (uint32_t i = 0; i < CLIENTS; i++)
		ult_join(clients[i].ult);
	dw.fate = NULL;
	for (uint32_t i = 0; i < dw.tgt_nr; i++) { /* who is excluded never hears of the end */
		dw.tgts[i].vos.full_nr = dw.tgts[i].vos.commit_full_nr = 0;
		dw_map_give(&dw.tgts[i]);
		if ((excluded >> i & 1) != 0 && dw.tgts[i].up)
			dw_down(i);
	}
	ult_sleep_ns(30 * NSEC_PER_SEC);
	for (uint32_t i = 0; i < CLIENTS; i++)
		for (uint32_t k = 0; k < CHANGES; k++)
			check_outcome(&clients[i].changes[k], clients[i].rcs[k]);
}

static void
test_storms(void **state)
{
	const char *env = getenv("DTX_SEEDS");
	uint64_t    nr = env == NULL ? 100 : strtoull(env, NULL, 10);

	for (seed = 1; seed <= nr; seed++) {
		print_message("%lu ", (unsigned long)seed);
		dw_run(5, run_storm);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_storms)};

	return cmocka_run_group_tests_name("dtx/storm", tests, NULL, NULL);
}
