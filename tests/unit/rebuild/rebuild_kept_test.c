/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** When a target keeps the cells of a slot that it has left, in a group with an accepted loss. */
#include "rebuild/rebuild_kept.c" /* NOLINT(bugprone-suspicious-include): the linker drops the handler */

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define OLD_SLOT 1u
#define NEW_SLOT 2u

static struct {
	struct ds_pool       pool;
	struct ds_pool_child child;
	struct accepted_loss loss;
	struct rebuild_kept  kept;
	struct pool_bad_key  bad;
	struct pool_bad_keys bad_keys;
	bool                 has_range, has_left_keys;
	d_rank_t             member, silent_nr; /* The group's other member. The ranks below @silent_nr give no reply. */
	int                  answer;
	uint32_t             timeout_nr;
} w;

int
pl_obj_layout(const struct pool_map *map, daos_obj_id_t oid, struct pl_layout **ret_lo)
{
	*ret_lo = calloc(1, sizeof(**ret_lo) + sizeof(struct pl_shard));
	(*ret_lo)->grp_nr = (*ret_lo)->grp_size = 1;
	(*ret_lo)->shards[0].state = PL_GROUP_LOST;
	return 0;
}

int
dtx_group_find(struct ds_pool_child *child, daos_obj_id_t oid, uint32_t grp, struct dtx_group *ret_group)
{
	*ret_group = (struct dtx_group){.full = true, .full_nr = 1, .others[0].rank = w.member};
	return 0;
}

int
rebuild_shard_is_foreign(struct ds_pool_child *child, daos_unit_oid_t oid, bool *ret_is)
{
	*ret_is = uoid_has_cells(oid.id_shard) ? uoid_slot(oid.id_shard) != NEW_SLOT : w.has_left_keys;
	return 0;
}

int
vos_lost_get(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, struct vos_lost_list *list)
{
	list->nr = w.has_range;
	return 0;
}

int
pool_scrub_bad_keys(const struct ds_pool_child *child, const struct pool_bad_keys **ret_keys)
{
	*ret_keys = &w.bad_keys;
	return 0;
}

struct dss_xstream *
dss_self(void)
{
	static struct dss_xstream self;

	return &self;
}

int
crt_req_create(crt_context_t ctx, const crt_endpoint_t *ep, crt_opcode_t opc, crt_rpc_t **ret_rpc)
{
	static struct rebuild_intact_in  in;
	static struct rebuild_intact_out out;
	static crt_rpc_t                 rpc;

	out.rc = w.answer;
	rpc = (crt_rpc_t){.cr_ep = *ep, .cr_input = &in, .cr_output = &out};
	*ret_rpc = &rpc;
	return 0;
}

int
crt_req_set_timeout(crt_rpc_t *rpc, uint32_t timeout_s)
{
	return 0;
}

int
dss_rpc_send(crt_rpc_t *rpc)
{
	w.timeout_nr += rpc->cr_ep.ep_rank < w.silent_nr;
	return rpc->cr_ep.ep_rank < w.silent_nr ? -DER_TIMEDOUT : 0;
}

void
crt_req_decref(crt_rpc_t *rpc)
{
}

static int
setup(void **state)
{
	memset(&w, 0, sizeof(w));
	w.child.spc_pool = &w.pool;
	w.pool.sp_losses = &w.loss;
	return 0;
}

static daos_unit_oid_t
cells_of(uint32_t grp, uint32_t slot)
{
	return uoid_of_cells((daos_unit_oid_t){.id_shard = grp}, slot);
}

static bool
keeps_with(d_rank_t member)
{
	bool keeps;

	w.member = member;
	assert_int_equal(rebuild_kept_judge(&w.child, &w.kept, w.bad.cont, cells_of(0, OLD_SLOT), &keeps), 0);
	return keeps;
}

static void
only_damage_of_the_present_shards_counts(void **state)
{
	w.bad_keys = (struct pool_bad_keys){.v = &w.bad, .nr = 1};
	w.bad.shard = cells_of(0, NEW_SLOT).id_shard;
	assert_true(keeps_with(0));
	w.bad.shard = cells_of(0, OLD_SLOT).id_shard;
	assert_false(keeps_with(0));
	w.bad.shard = cells_of(1, NEW_SLOT).id_shard;
	assert_false(keeps_with(0));
	w.has_range = true;
	assert_true(keeps_with(0));
	w.has_left_keys = true;
	assert_false(keeps_with(0));
}

static void
a_doubt_concerns_only_the_groups_of_that_member(void **state)
{
	w.silent_nr = 1;
	assert_true(keeps_with(0));
	assert_true(keeps_with(0));
	assert_int_equal(w.timeout_nr, 1);
	assert_false(keeps_with(1));
	w.answer = -DER_AGAIN;
	assert_true(keeps_with(1));
	w.answer = 0;
	assert_false(keeps_with(1));
}

/** The cleaning holds up the next copy. */
static void
many_silent_members_cost_few_timeouts(void **state)
{
	w.silent_nr = 100;
	for (d_rank_t member = 0; member < w.silent_nr; member++)
		assert_true(keeps_with(member));
	assert_in_range(w.timeout_nr, 1, 3);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(only_damage_of_the_present_shards_counts, setup),
		cmocka_unit_test_setup(a_doubt_concerns_only_the_groups_of_that_member, setup),
		cmocka_unit_test_setup(many_silent_members_cost_few_timeouts, setup),
	};

	return cmocka_run_group_tests_name("rebuild/kept", tests, NULL, NULL);
}
