/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Whose fault is it if an old copy cannot be collected? The receiver's shard and the copy itself are stand-ins. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <daos_errno.h>
#include "rebuild/rebuild_target.h"
#include "vos/vos_dtx.h"
#include "vos/vos_probe.h"

static struct {
	struct ds_pool       pool;
	struct ds_pool_child child;
	struct rebuild_round round;
	struct rebuild_item  item;
	int                  copy_rc, probe_rc;
	unsigned             copy_nr, passes_after_nr;
} w;

int
dtx_target_fill_begin(struct ds_pool_child *child, daos_epoch_t epoch, daos_epoch_t *ret_since)
{
	return 0;
}

int
rebuild_round_get(struct ds_pool_child *child, uint32_t version, daos_epoch_t epoch, struct rebuild_round **ret_round)
{
	*ret_round = &w.round;
	return 0;
}

void
rebuild_round_put(struct rebuild_round *round)
{
}

bool
rebuild_round_is_over(const struct rebuild_round *round)
{
	return false;
}

int
rebuild_work_list(struct rebuild_round *round, daos_epoch_t since)
{
	round->work.list.items = (struct rebuild_array){.v = &w.item, .nr = 1};
	return 0;
}

int
rebuild_item_copy(struct rebuild_round *round, const struct rebuild_item *item)
{
	return ++w.copy_nr > w.passes_after_nr ? 0 : w.copy_rc;
}

bool
dtx_pause(struct ds_pool_child *child, uint64_t ns)
{
	return true;
}

int
rebuild_item_newest(struct rebuild_round *round, const struct rebuild_item *item, daos_epoch_t *ret_epoch)
{
	return 0;
}

int
rebuild_list_add(struct rebuild_list *list, const struct rebuild_entry *entry, uint32_t to, const uint64_t *punches)
{
	return -DER_NOSYS;
}

const struct pl_shard *
pl_group_leader(const struct pl_layout *lo, uint32_t grp)
{
	return NULL;
}

const struct pool_target *
pool_map_target(const struct pool_map *map, uint32_t id)
{
	static const struct pool_target source;

	return &source;
}

void
ds_cont_copied(struct ds_pool_child *child)
{
}

void
ult_yield(void)
{
}

int
vos_cont_create(struct vos_pool *pool, const uuid_t uuid)
{
	return 0;
}

int
vos_cont_open(struct vos_pool *pool, const uuid_t uuid, struct vos_cont **ret_cont)
{
	*ret_cont = NULL;
	return 0;
}

void
vos_cont_close(struct vos_cont *cont)
{
}

int
vos_obj_query_key(struct vos_cont *cont, daos_unit_oid_t oid, uint32_t flags, daos_epoch_t epoch, daos_key_t *dkey,
		  daos_key_t *akey, daos_recx_t *recx, daos_size_t *ret_cell_size, daos_epoch_t *ret_max_write)
{
	return -DER_NONEXIST;
}

int
vos_pool_probe(struct vos_pool *pool)
{
	return w.probe_rc;
}

uint64_t
vos_dtx_mark(const struct vos_pool *pool)
{
	return 0;
}

int
vos_dtx_mark_wait(struct vos_pool *pool, uint64_t mark)
{
	return 0;
}

static int
setup(void **state)
{
	memset(&w, 0, sizeof(w));
	w.child.spc_pool = &w.pool;
	w.round.child = &w.child;
	w.copy_rc = -DER_IO;
	w.passes_after_nr = 1000;
	return 0;
}

static void
a_bad_old_copy_holds_up_nothing(void **state)
{
	assert_int_equal(rebuild_salvage(&w.child, 1, 1, false), 0);
	assert_int_equal(w.item.state, REBUILD_ITEM_DONE);
}

static void
a_read_error_that_passes_costs_nothing(void **state)
{
	w.passes_after_nr = 2;
	assert_int_equal(rebuild_salvage(&w.child, 1, 1, false), 0);
	assert_int_equal(w.copy_nr, 3);
	assert_false(w.round.gives_up);
}

/** Success would let the source erase its copy, which may be intact. */
static void
a_receiver_that_stores_nothing_gives_up_no_copy(void **state)
{
	w.probe_rc = -DER_IO;
	assert_int_equal(rebuild_salvage(&w.child, 1, 1, false), -DER_IO);
	assert_int_equal(w.item.state, REBUILD_ITEM_FAILED);
}

static void
a_receiver_with_a_lost_page_gives_up_no_copy(void **state)
{
	w.child.spc_damaged = true;
	assert_int_equal(rebuild_salvage(&w.child, 1, 1, false), -DER_IO);
	assert_int_equal(w.item.state, REBUILD_ITEM_FAILED);
}

static void
a_lost_page_of_the_receiver_explains_no_contradiction(void **state)
{
	w.child.spc_damaged = true;
	w.copy_rc = -DER_MISMATCH;
	assert_int_equal(rebuild_salvage(&w.child, 1, 1, false), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_bad_old_copy_holds_up_nothing, setup),
		cmocka_unit_test_setup(a_read_error_that_passes_costs_nothing, setup),
		cmocka_unit_test_setup(a_receiver_that_stores_nothing_gives_up_no_copy, setup),
		cmocka_unit_test_setup(a_receiver_with_a_lost_page_gives_up_no_copy, setup),
		cmocka_unit_test_setup(a_lost_page_of_the_receiver_explains_no_contradiction, setup),
	};

	return cmocka_run_group_tests_name("rebuild/salvage", tests, NULL, NULL);
}
