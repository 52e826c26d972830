/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How long a thread spins, by what came of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "base/spin.h"

#define NS_MAX 100000u

/** Short sleeps until it spins again; how many. */
static uint32_t
sleeps_without_spinning(struct d_spin *spin)
{
	uint32_t nr = 0;

	for (; spin->ns == 0; nr++)
		d_spin_slept(spin, NS_MAX);
	return nr;
}

static void
long_sleeps_end_spinning_and_short_ones_bring_it_back(void **state)
{
	struct d_spin spin;

	d_spin_init(&spin, NS_MAX);
	for (uint32_t i = 0; i < 20; i++)
		d_spin_slept(&spin, 10 * (uint64_t)NS_MAX);
	assert_int_equal(spin.ns, 0);
	for (uint32_t i = 0; i < 8; i++)
		d_spin_slept(&spin, NS_MAX);
	assert_int_equal(spin.ns, NS_MAX);
}

static void
spinning_in_vain_is_given_up_for_a_while(void **state)
{
	struct d_spin spin;

	d_spin_init(&spin, NS_MAX);
	for (uint32_t i = 0; i < D_SPIN_VAIN_NR; i++)
		d_spin_slept(&spin, NS_MAX);
	assert_int_equal(sleeps_without_spinning(&spin), D_SPIN_HOLD_NR);
	assert_int_equal(spin.ns, NS_MAX);
}

static void
nobody_spins_beside_a_thread_that_computes(void **state)
{
	struct d_spin spin;

	d_spin_init(&spin, NS_MAX);
	d_spin_gave_way(&spin, D_SPIN_LOST_NS / 10); /* to the one that answers */
	assert_int_equal(spin.ns, NS_MAX);
	for (uint32_t i = 0; i < 4; i++) {
		d_spin_gave_way(&spin, D_SPIN_LOST_NS);
		assert_true(sleeps_without_spinning(&spin) > 0);
		d_spin_paid(&spin);
	}
	d_spin_gave_way(&spin, D_SPIN_LOST_NS);
	assert_in_range(sleeps_without_spinning(&spin), D_SPIN_LOST_NR - 1, D_SPIN_LOST_NR);
	assert_int_equal(spin.ns, NS_MAX);
}

static void
a_machine_that_stands_still_now_and_then_costs_a_few_sleeps(void **state)
{
	struct d_spin spin;

	d_spin_init(&spin, NS_MAX);
	for (uint32_t pause = 0; pause < 10; pause++) {
		d_spin_gave_way(&spin, 10 * (uint64_t)D_SPIN_LOST_NS);
		assert_int_equal(sleeps_without_spinning(&spin), D_SPIN_FIRST_NR);
		for (uint32_t i = 0; i < D_SPIN_DEBT_NR; i++)
			d_spin_paid(&spin);
	}
}

static void
a_core_is_offered_at_once_while_others_take_it(void **state)
{
	struct d_spin spin;

	d_spin_init(&spin, NS_MAX);
	assert_int_equal(d_spin_keep_ns(&spin), D_SPIN_KEEP_NS);
	d_spin_gave_way(&spin, D_SPIN_TAKEN_NS);
	d_spin_paid(&spin);
	assert_int_equal(d_spin_keep_ns(&spin), 0);
	d_spin_gave_way(&spin, D_SPIN_TAKEN_NS / 4);
	assert_int_equal(d_spin_keep_ns(&spin), D_SPIN_KEEP_NS);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(long_sleeps_end_spinning_and_short_ones_bring_it_back),
		cmocka_unit_test(spinning_in_vain_is_given_up_for_a_while),
		cmocka_unit_test(nobody_spins_beside_a_thread_that_computes),
		cmocka_unit_test(a_machine_that_stands_still_now_and_then_costs_a_few_sleeps),
		cmocka_unit_test(a_core_is_offered_at_once_while_others_take_it),
	};

	return cmocka_run_group_tests_name("base/spin", tests, NULL, NULL);
}
