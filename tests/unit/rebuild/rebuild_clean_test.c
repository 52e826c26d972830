/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The cleaning on a fake target, which holds cells of an erasure-coded group but is no longer one of its replica members. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <daos_errno.h>
#include "rebuild/rebuild_target.h"

static const daos_unit_oid_t replica_shard = {.id_pub.lo = 1};
static struct ds_pool        fake_pool;
static struct ds_pool_child  fake_child = {.spc_pool = &fake_pool};
static uint64_t              kept_nr;

static struct fake_target {
	bool     has_replica_shard;
	uint32_t full_nr;      /* the other members that have their cells */
	uint32_t commit_after; /* the pauses until the write of the old map is committed */
	uint32_t pause_nr;
	bool     gets_later_writes; /* one write of the present map is prepared at any time */
	bool     must_keep;
} target;

void
ult_sleep_ns(uint64_t ns)
{
	if (++target.pause_nr == target.commit_after)
		target.has_replica_shard = true;
}

int
vos_pool_prepared_list(struct vos_pool *pool, vos_prepared_cb_t cb, void *arg)
{
	const uuid_t cont = {1};
	int          rc = target.pause_nr < target.commit_after ? cb(cont, NULL, 1, uoid_of_cells(replica_shard, 2), arg) : 0;

	return rc == 0 && target.gets_later_writes ? cb(cont, NULL, 2 + target.pause_nr, uoid_of_cells(replica_shard, 2), arg) : rc;
}

int
dtx_group_find(struct ds_pool_child *child, daos_obj_id_t oid, uint32_t grp, struct dtx_group *ret_group)
{
	*ret_group = (struct dtx_group){.full_nr = target.full_nr};
	ret_group->member = ret_group->full = uoid_has_cells(grp);
	ret_group->data_nr = uoid_has_cells(grp) ? 2 : 0;
	return 0;
}

int
rebuild_kept_judge(struct ds_pool_child *child, struct rebuild_kept *kept, const uuid_t cont, daos_unit_oid_t oid, bool *ret_keeps)
{
	*ret_keeps = target.must_keep;
	kept->nr += target.must_keep;
	return 0;
}

int
dtx_cells_find(struct ds_pool_child *child, daos_unit_oid_t oid, struct dtx_cells *ret_cells)
{
	return -DER_INVAL;
}

int
dtx_cells_check(const struct dtx_cells *cells)
{
	return -DER_INVAL;
}

int
vos_cont_list(struct vos_pool *pool, int (*cb)(const uuid_t uuid, void *arg), void *arg)
{
	return cb((uuid_t){1}, arg);
}

int
vos_cont_open(struct vos_pool *pool, const uuid_t uuid, struct vos_cont **ret_cont)
{
	*ret_cont = (struct vos_cont *)&target;
	return 0;
}

void
vos_cont_close(struct vos_cont *cont)
{
}

int
vos_cont_wait_durable(struct vos_cont *cont)
{
	return 0;
}

int
vos_iterate(const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg)
{
	anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	return target.has_replica_shard ? cb(&(struct vos_iter_entry){.oid = replica_shard}, arg) : 0;
}

int
vos_lost_get_all(struct vos_pool *pool, struct vos_lost_list *list)
{
	assert_false(target.must_keep); /* The ranges of a kept shard stay. */
	return 0;
}

int
vos_lost_set(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, const struct vos_lost_list *list)
{
	fail_msg("the target has no lost ranges");
	return 0;
}

int
vos_discard_surplus(struct vos_cont *cont, const struct vos_surplus *surplus)
{
	target.has_replica_shard = false;
	return 0;
}

static void
test_late_commit_leaves_nothing(void **state)
{
	target = (struct fake_target){.has_replica_shard = true, .full_nr = 2, .commit_after = 3, .gets_later_writes = true};
	assert_int_equal(rebuild_clean_finally(&fake_child, &kept_nr), 0);
	assert_int_equal(target.pause_nr, 3);
	assert_false(target.has_replica_shard);
}

static void
test_undecided_write_repeats_the_job(void **state)
{
	target = (struct fake_target){.has_replica_shard = true, .full_nr = 2, .commit_after = UINT32_MAX};
	assert_int_equal(rebuild_clean_finally(&fake_child, &kept_nr), -DER_AGAIN);
	assert_false(target.has_replica_shard);
}

static void
test_group_without_members_is_left_alone(void **state)
{
	target = (struct fake_target){.has_replica_shard = true, .commit_after = UINT32_MAX};
	assert_int_equal(rebuild_clean_finally(&fake_child, &kept_nr), 0);
	assert_true(target.has_replica_shard);
}

static void
test_kept_copy_holds_up_nothing(void **state)
{
	target = (struct fake_target){.has_replica_shard = true, .full_nr = 2, .must_keep = true};
	assert_int_equal(rebuild_clean_finally(&fake_child, &kept_nr), 0);
	assert_true(target.has_replica_shard);
	assert_int_equal(kept_nr, 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_late_commit_leaves_nothing),
		cmocka_unit_test(test_undecided_write_repeats_the_job),
		cmocka_unit_test(test_group_without_members_is_left_alone),
		cmocka_unit_test(test_kept_copy_holds_up_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
