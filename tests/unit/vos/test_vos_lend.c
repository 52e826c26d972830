/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Another thread lists, and finds work for aggregation, while this one changes the trees. */
#include "vos/vos_internal.h"
#include "vos_test_util.h"

#define KEY_NR    3000u /**< even numbers stay, odd ones come and go */
#define LISTER_NR 3

static struct rig     rig;
static struct ult_xs *helper;
static daos_epoch_t   epoch;

static daos_unit_oid_t
oid(void)
{
	return test_oid(DAOS_OT_DKEY_UINT64, 1);
}

static void
change(uint64_t key, bool punches)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(key), .iod_nr = 1};
	d_iov_t    iov;

	d_iov_set(&iov, &key, sizeof(key));
	d_iov_set(&iod.iod_name, "a", 1);
	if (punches)
		assert_int_equal(vos_obj_punch(rig.cont, oid(), ++epoch, 0, &iov, 0, NULL), 0);
	else
		assert_int_equal(vos_obj_update(rig.cont, oid(), ++epoch, 0, &iov, 1, &iod, &(d_sg_list_t){1, 0, &iov}), 0);
}

static uint64_t
borrowed_nr(void)
{
	struct ult_xs_stats stats;

	ult_xs_get_stats(helper, &stats);
	return stats.borrowed_nr;
}

static int
setup(void **state)
{
	rig_init(&rig, RIG_VOLATILE, &(struct rig_size){.meta_bytes = 64 << 20});
	for (uint64_t i = 0; i < KEY_NR; i++)
		change(2 * i, false);
	assert_int_equal(ult_xs_create(&(struct ult_xs_attr){.name = "helper", .core = -1}, NULL, NULL, &helper), 0);
	ult_crew_join(&helper, 1);
	return 0;
}

static int
teardown(void **state)
{
	ult_crew_join(NULL, 0);
	ult_xs_stop(helper);
	assert_int_equal(vos_pool_check(rig.pool), 0);
	rig_fini(&rig);
	return 0;
}

static int
key_seen(const struct vos_iter_entry *ent, void *arg)
{
	uint64_t *next = arg, key;

	memcpy(&key, ent->key.iov_buf, sizeof(key));
	if (key % 2 == 0 && key != *next)
		return -DER_MISMATCH;
	*next += key % 2 == 0 ? 2 : 0;
	return 0;
}

static void
list(void)
{
	struct vos_iter_param param = {.cont = rig.cont, .oid = oid(), .epoch = DAOS_EPOCH_MAX, .lends = true};
	uint64_t              next = 0;

	assert_int_equal(vos_iterate(&param, VOS_ITER_DKEY, &(daos_anchor_t){0}, key_seen, &next), 0);
	assert_int_equal(next, 2 * KEY_NR);
}

static void
lister(void *stop)
{
	while (!*(bool *)stop)
		list();
}

static void
one_lister_lends_nothing(void **state)
{
	for (int i = 0; i < 20; i++)
		list();
	assert_int_equal(borrowed_nr(), 0);
}

static void
listings_are_whole_among_changes(void **state)
{
	struct rnd  rnd = rnd_init("lend", 1);
	struct ult *ults[LISTER_NR];
	bool        stop = false;

	for (int i = 0; i < LISTER_NR; i++)
		assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, lister, &stop, 0, &ults[i]), 0);
	for (uint32_t nr = 0; nr < 500 || borrowed_nr() < 50; nr++) {
		change(2 * rnd_below(&rnd, KEY_NR) + 1, rnd_below(&rnd, 2));
		if (nr % 100 == 0)
			assert_true(vos_aggregate(rig.cont, epoch, NULL, NULL) == 0 && vos_gc(rig.pool, UINT32_MAX) == 0);
		for (uint64_t i = rnd_below(&rnd, 8); i > 0; i--)
			ult_yield();
	}
	stop = true;
	for (int i = 0; i < LISTER_NR; i++)
		ult_join(ults[i]);
}

static void
busy(void *stop)
{
	while (!*(bool *)stop)
		ult_yield();
}

static void
aggregation_misses_nothing(void **state)
{
	struct rnd           rnd = rnd_init("lend", 2);
	struct vos_cont_info info;
	struct ult          *ult;
	bool                 stop = false;

	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, busy, &stop, 0, &ult), 0);
	for (uint32_t nr = 0; nr < 30 || borrowed_nr() < 30; nr++) {
		for (uint64_t i = rnd_below(&rnd, 10); i > 0; i--)
			change(2 * rnd_below(&rnd, KEY_NR), false);
		assert_int_equal(vos_aggregate(rig.cont, epoch, NULL, NULL), 0);
		vos_cont_query(rig.cont, &info);
		assert_int_equal(info.used_bytes, KEY_NR * sizeof(uint64_t));
	}
	stop = true;
	ult_join(ult);
}

static void
a_ticket_ends_with_the_next_transaction(void **state)
{
	uint32_t ticket = umem_guest_invite(rig.pool->umem);

	assert_true(umem_guest_enter(rig.pool->umem, ticket));
	umem_guest_leave(rig.pool->umem);
	change(1, false);
	assert_int_not_equal(umem_guest_invite(rig.pool->umem), ticket);
	assert_false(umem_guest_enter(rig.pool->umem, ticket));
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(one_lister_lends_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(listings_are_whole_among_changes, setup, teardown),
		cmocka_unit_test_setup_teardown(aggregation_misses_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(a_ticket_ends_with_the_next_transaction, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
