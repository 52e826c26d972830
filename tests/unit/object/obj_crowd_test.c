/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** When a leader asks for the split of a head, and which split maps a client accepts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <endian.h>

#include "object/server/obj_crowd.h"
#include "object/obj_split.h"

static const struct obj_crowd_key key = {.oid = {.lo = 1, .hi = 2}};
static const struct obj_crowd_key in_same_slot = {.oid = {.lo = 2, .hi = 1}};

static struct obj_crowds crowds;
static uint64_t          now_ns;

static int
crowds_reset(void **state)
{
	crowds = (struct obj_crowds){0};
	now_ns = NSEC_PER_SEC;
	return 0;
}

/** Lets @client_nr clients take turns. Returns the number of the insert that is asked to split, from 1, or 0 if none is. */
static uint32_t
inserts_count(const struct obj_crowd_key *head, uint32_t insert_nr, uint32_t client_nr, uint64_t interval_ns)
{
	for (uint32_t i = 1; i <= insert_nr; i++) {
		now_ns += interval_ns;
		if (obj_crowd_count(&crowds, head, i % client_nr, now_ns))
			return i;
	}
	return 0;
}

static void
crowd_make(void)
{
	assert_int_equal(inserts_count(&key, 2 * OBJ_CROWD_INSERT_NR, OBJ_CROWD_CLIENT_NR, 1), OBJ_CROWD_INSERT_NR);
}

static void
few_clients_or_rare_inserts_are_no_crowd(void **state)
{
	assert_int_equal(inserts_count(&key, 100 * OBJ_CROWD_INSERT_NR, OBJ_CROWD_CLIENT_NR - 1, 1), 0);
	assert_int_equal(inserts_count(&key, 100 * OBJ_CROWD_INSERT_NR, 100, OBJ_CROWD_GAP_NS), 0);
	assert_false(obj_crowd_is_paused(&crowds, &key, now_ns));
}

static void
one_client_is_asked_and_the_others_wait_for_a_limited_time(void **state)
{
	crowd_make();
	assert_int_equal(inserts_count(&key, 2 * OBJ_CROWD_INSERT_NR, 100, 0), 0);
	assert_true(obj_crowd_is_paused(&crowds, &key, now_ns + OBJ_CROWD_PAUSE_NS - 1));
	assert_false(obj_crowd_is_paused(&crowds, &in_same_slot, now_ns));
	assert_false(obj_crowd_is_paused(&crowds, &key, now_ns + OBJ_CROWD_PAUSE_NS));
}

static void
a_client_that_declines_ends_the_pause_until_a_later_try(void **state)
{
	crowd_make();
	obj_crowd_resume(&crowds, &key, now_ns);
	assert_false(obj_crowd_is_paused(&crowds, &key, now_ns));
	assert_int_equal(inserts_count(&key, 2 * OBJ_CROWD_INSERT_NR, 100, 0), 0);
	now_ns += OBJ_CROWD_REST_NS;
	crowd_make();
}

static void
heads_that_share_a_slot_split_one_after_the_other(void **state)
{
	assert_int_equal(inserts_count(&key, 1, 1, 0), 0);
	assert_int_equal(inserts_count(&in_same_slot, 2 * OBJ_CROWD_INSERT_NR, 100, 0), 0);
	assert_int_equal(inserts_count(&key, OBJ_CROWD_INSERT_NR, 100, 0), OBJ_CROWD_INSERT_NR - 1);
	now_ns += OBJ_CROWD_PAUSE_NS;
	assert_int_equal(inserts_count(&in_same_slot, OBJ_CROWD_INSERT_NR, 100, 0), OBJ_CROWD_INSERT_NR);
}

/** Tries every sequence of up to four small hashes, with every length in bytes. */
static void
only_ascending_hashes_are_a_map(void **state)
{
	for (uint32_t digits = 0; digits < 4 * 4 * 4 * 4; digits++) {
		for (size_t bytes = 0; bytes <= 4 * sizeof(uint32_t); bytes++) {
			uint32_t hashes[4];
			bool     is_map = bytes > 0 && bytes % sizeof(uint32_t) == 0;

			for (size_t i = 0; i < ARRAY_NR(hashes); i++) {
				hashes[i] = htole32(digits >> 2 * i & 3);
				if (i > 0 && i < bytes / sizeof(uint32_t) && le32toh(hashes[i]) <= le32toh(hashes[i - 1]))
					is_map = false;
			}
			assert_int_equal(obj_split_map_decode(hashes, bytes), is_map);
		}
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(few_clients_or_rare_inserts_are_no_crowd, crowds_reset),
		cmocka_unit_test_setup(one_client_is_asked_and_the_others_wait_for_a_limited_time, crowds_reset),
		cmocka_unit_test_setup(a_client_that_declines_ends_the_pause_until_a_later_try, crowds_reset),
		cmocka_unit_test_setup(heads_that_share_a_slot_split_one_after_the_other, crowds_reset),
		cmocka_unit_test(only_ascending_hashes_are_a_map),
	};

	return cmocka_run_group_tests_name("crowd", tests, NULL, NULL);
}
