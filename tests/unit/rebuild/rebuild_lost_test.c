/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The ranges for lost cells and unlisted keys, with a list in memory as the shard. The linker drops the rest of the file. */
#include "rebuild/rebuild_lost.c" /* NOLINT(bugprone-suspicious-include): the functions under test are static */

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define DKEY_NR  200u
#define PIECE_NR 16u

static struct {
	struct vos_lost_list stored;
	size_t               set_nr, nr_max, resync_nr;
	struct ds_pool_child child;
	struct rebuild_round round;
	struct rebuild_copy  copy;
	uint64_t             local_nr; /* The shard has the dkeys below this number. */
} w;

int      __wrap_vos_lost_get(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, struct vos_lost_list *list);
int      __wrap_vos_lost_set(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, const struct vos_lost_list *list);
uint32_t __wrap_vos_pool_lost_nr(const struct vos_pool *pool);
int      __wrap_vos_iterate(const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor, vos_iter_cb_t cb,
			    void *arg);

static int
list_append(struct vos_lost_list *to, const struct vos_lost_list *from)
{
	for (size_t i = 0; i < from->nr; i++)
		assert_int_equal(vos_lost_list_add(to, &from->v[i]), 0);
	return 0;
}

int
__wrap_vos_lost_get(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, struct vos_lost_list *list)
{
	return list_append(list, &w.stored);
}

int
__wrap_vos_lost_set(struct vos_pool *pool, const uuid_t cont, daos_unit_oid_t oid, const struct vos_lost_list *list)
{
	w.set_nr++;
	w.nr_max = MAX_OF(w.nr_max, list->nr);
	w.stored.nr = 0;
	return list_append(&w.stored, list);
}

uint32_t
__wrap_vos_pool_lost_nr(const struct vos_pool *pool)
{
	return w.stored.nr > 0;
}

int
__wrap_vos_iterate(const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor, vos_iter_cb_t cb, void *arg)
{
	int rc = 0;

	for (uint64_t dkey = 0; dkey < w.local_nr && type == VOS_ITER_DKEY && rc == 0; dkey++)
		rc = cb(&(struct vos_iter_entry){.key = {&dkey, sizeof(dkey), sizeof(dkey)}}, arg);
	return rc;
}

int
ds_pool_child_lost_keys(struct ds_pool_child *child)
{
	w.resync_nr++;
	return 0;
}

int
dtx_group_find(struct ds_pool_child *child, daos_obj_id_t oid, uint32_t grp, struct dtx_group *ret_group)
{
	*ret_group = (struct dtx_group){.member = true};
	return 0;
}

static int
setup(void **state)
{
	memset(&w, 0, sizeof(w));
	w.round.child = &w.child;
	w.copy = (struct rebuild_copy){.round = &w.round, .to = uoid_of_cells((daos_unit_oid_t){.id_pub.lo = 1}, 1), .epoch = 1000};
	return 0;
}

static int
teardown(void **state)
{
	free(w.stored.v);
	return 0;
}

static struct vos_wanted
cells_of(uint64_t *dkey)
{
	return (struct vos_wanted){.dkey = {dkey, sizeof(*dkey), sizeof(*dkey)}, .iod.iod_name = {"a", 1, 1}, .epoch = *dkey + 1};
}

static void
cells_lose(uint64_t dkey_nr)
{
	for (uint64_t dkey = 0; dkey < dkey_nr; dkey++) {
		struct vos_wanted cells = cells_of(&dkey);

		for (uint32_t i = 0; i < PIECE_NR; i++)
			assert_int_equal(rebuild_lost_cells(&w.copy, &cells), 0);
	}
}

/** The end of a round keeps only the ranges that it has found, so these must cover all lost cells. */
static void
many_lost_cells_need_few_ranges(void **state)
{
	for (int round = 0; round < 3; round++) {
		struct vos_lost_list kept = {0};

		w.set_nr = w.resync_nr = 0;
		w.round.epoch = ++w.copy.epoch;
		cells_lose(DKEY_NR);
		assert_in_range(w.set_nr, 1, DKEY_NR);
		assert_in_range(w.nr_max, 1, 16);
		assert_int_equal(w.resync_nr > 0, round == 0);
		assert_int_equal(cells_ranges_keep(&w.round, w.stored.v, &kept), 0);
		for (uint64_t dkey = 0; dkey < DKEY_NR; dkey++) {
			struct vos_wanted cells = cells_of(&dkey);
			struct vos_span   span;

			vos_span_of(w.copy.to, &cells.dkey, &cells.iod.iod_name, &span);
			assert_true(is_covered(&kept, &span, cells.epoch));
		}
		free(kept.v);
	}
}

static void
a_target_with_lost_cells_notifies_others_only_when_it_returns(void **state)
{
	struct vos_lost_list theirs = {&(struct vos_lost_range){.oid = uoid_of_cells((daos_unit_oid_t){.id_pub.lo = 1}, 2)}, 1};

	assert_true(can_supply(&w.round, &theirs, false));
	cells_lose(1);
	assert_true(can_supply(&w.round, &theirs, true));
	assert_false(can_supply(&w.round, &theirs, false));
}

/** The source has listed the dkeys below @listed_nr. */
static void
list_fails(uint64_t listed_nr, uint64_t local_nr)
{
	struct rebuild_unlisted rest = {0};

	w.round.salvages = true;
	w.copy.to = (daos_unit_oid_t){.id_pub.hi = (uint64_t)DAOS_OT_DKEY_UINT64 << OID_FMT_TYPE_SHIFT};
	w.local_nr = local_nr;
	for (uint64_t dkey = 0; dkey < listed_nr; dkey++)
		rebuild_lost_listed(&w.copy, &rest, &(daos_key_t){&dkey, sizeof(dkey), sizeof(dkey)});
	assert_int_equal(rebuild_lost_unlisted(&w.copy, &rest, -DER_DF_INVAL), -DER_IO);
}

static void
only_the_unlisted_keys_of_an_old_copy_are_lost(void **state)
{
	list_fails(3, 3);
	assert_int_equal(w.stored.nr, 0);
	w.round.gives_up = true;
	list_fails(3, 4); /* Another copy has supplied a further key. */
	assert_int_equal(w.stored.nr, 0);
	list_fails(3, 3);
	list_fails(3, 3);
	assert_int_equal(w.stored.nr, 1);
	w.copy.lost = w.stored; /* The source of the old copy is then made equal to this shard. */
	for (uint64_t dkey = 0; dkey < 6; dkey++)
		assert_int_equal(rebuild_rights_of(&w.copy, &(daos_key_t){&dkey, sizeof(dkey), sizeof(dkey)}, NULL).prunes,
				 dkey < 3);
}

/** Returns the epoch up to which a dkey counts as lost, after a source has failed to list its akeys. */
static daos_epoch_t
lost_epoch_after(daos_epoch_t newest)
{
	struct rebuild_unlisted akeys = {.dkey = &(daos_key_t){"d", 1, 1}, .newest = newest};

	assert_int_equal(rebuild_lost_unlisted(&w.copy, &akeys, -DER_IO), -DER_IO);
	w.copy.lost = w.stored;
	return rebuild_rights_of(&w.copy, akeys.dkey, NULL).lost_epoch;
}

/** Only a punch that is later than a range's epoch ends it. */
static void
unlisted_keys_are_as_old_as_their_copy(void **state)
{
	w.round.salvages = w.round.gives_up = true;
	w.copy.to = (daos_unit_oid_t){0};
	assert_int_equal(lost_epoch_after(10), 10);
	assert_int_equal(lost_epoch_after(20), 20); /* A newer copy is unreadable too. */
	assert_int_equal(lost_epoch_after(w.copy.epoch + 1), w.copy.epoch);
	w.stored.nr = 0;
	assert_int_equal(lost_epoch_after(0), w.copy.epoch);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(many_lost_cells_need_few_ranges, setup, teardown),
		cmocka_unit_test_setup_teardown(a_target_with_lost_cells_notifies_others_only_when_it_returns, setup, teardown),
		cmocka_unit_test_setup_teardown(only_the_unlisted_keys_of_an_old_copy_are_lost, setup, teardown),
		cmocka_unit_test_setup_teardown(unlisted_keys_are_as_old_as_their_copy, setup, teardown),
	};

	return cmocka_run_group_tests_name("rebuild/lost", tests, NULL, NULL);
}
