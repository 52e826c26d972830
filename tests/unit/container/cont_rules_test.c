/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Rules of containers, as tables. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "base/util.h"
#include "container/cont_rules.h"

static void
open_flags(void **state)
{
	static const struct {
		uint64_t flags;
		int      rc;
	} rows[] = {
		{DAOS_COO_RO, 0},
		{DAOS_COO_RW, 0},
		{DAOS_COO_EX, 0},
		{DAOS_COO_RW | DAOS_COO_FORCE, 0},
		{DAOS_COO_EX | DAOS_COO_EVICT_ALL, 0},
		{0, -DER_INVAL},                         /* what for? */
		{DAOS_COO_FORCE, -DER_INVAL},            /* what for? */
		{DAOS_COO_RO | DAOS_COO_RW, -DER_INVAL}, /* one of them */
		{DAOS_COO_RW | DAOS_COO_EVICT, 0},
		{DAOS_COO_EX | DAOS_COO_EVICT, -DER_INVAL},
		{DAOS_COO_RO | DAOS_COO_EVICT | DAOS_COO_EVICT_ALL, -DER_INVAL},
		{DAOS_COO_RO | DAOS_COO_EVICT_ALL, -DER_INVAL},
		{DAOS_COO_RW | DAOS_COO_EVICT_ALL, -DER_INVAL},
		{DAOS_COO_RW | 1ull << 63, -DER_INVAL}, /* no such flag */
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++)
		assert_int_equal(cont_open_flags_check(rows[i].flags), rows[i].rc);
}

static void
exclusive_opens(void **state)
{
	static const struct {
		uint64_t flags;
		uint32_t others;
		bool     exclusive, fits;
	} rows[] = {
		{DAOS_COO_RW, 0, false, true},
		{DAOS_COO_EX, 0, false, true},
		{DAOS_COO_RW, 3, false, true},
		{DAOS_COO_RW, 1, true, false},
		{DAOS_COO_EX, 1, false, false},
		{DAOS_COO_EX, 1, true, false},
		{DAOS_COO_RO, 1, true, false},
		{DAOS_COO_RO, 9, false, true},
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++)
		assert_int_equal(cont_open_fits(rows[i].flags, rows[i].others, rows[i].exclusive), rows[i].fits);
}

static void
snapshot_room(void **state)
{
	static const struct {
		uint32_t nr;
		uint64_t max;
		bool     fits;
	} rows[] = {
		{0, 0, true},
		{0, 1, true},
		{1, 1, false},
		{5, 4, false},
		{CONT_SNAP_NR_MAX - 1, 0, true},
		{CONT_SNAP_NR_MAX, 0, false},
		{CONT_SNAP_NR_MAX, 1ull << 40, false},
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++)
		assert_int_equal(cont_snap_fits(rows[i].nr, rows[i].max), rows[i].fits);
}

static void
snapshot_names(void **state)
{
	static const struct {
		const char *name;
		bool        valid;
	} rows[] = {{"monday", true}, {"a b", true},          {".hidden", true}, {"...", true},
		    {"", false},      {".", false},           {"..", false},     {"a/b", false},
		    {"/", false},     {"line\nbreak", false}, {"tab\t", false},  {"\x7fok", true}};
	char name[DAOS_SNAPSHOT_MAX_LEN + 1];

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++)
		assert_int_equal(cont_snap_name_is_valid(rows[i].name), rows[i].valid);
	memset(name, 'x', sizeof(name));
	name[DAOS_SNAPSHOT_MAX_LEN - 1] = '\0';
	assert_true(cont_snap_name_is_valid(name));
	name[DAOS_SNAPSHOT_MAX_LEN - 1] = 'x'; /* no room for its end */
	assert_false(cont_snap_name_is_valid(name));
}

/** A container with 3 snapshots, 2 handles, opened at 100 and changed at 200. */
static const daos_cont_info_t info = {.ci_nsnapshots = 3, .ci_nhandles = 2, .ci_md_otime = 100, .ci_md_mtime = 200};

static void
filter_functions(void **state)
{
	static const struct {
		uint64_t func;
		bool     less, equal, more; /* does 3 match, if the filter says 4, 3, 2? */
	} rows[PCF_FUNC_MAX] = {
		{PCF_FUNC_EQ, false, true, false},
		{PCF_FUNC_NE, true, false, true},
		{PCF_FUNC_LT, true, false, false},
		{PCF_FUNC_LE, true, true, false},
		{PCF_FUNC_GE, false, true, true},
		{PCF_FUNC_GT, false, false, true},
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		uint64_t              part[3] = {rows[i].func, PCF_KEY_NUM_SNAPSHOTS, 4};
		struct cont_filter_in in = {.parts = {.nr = 3, .v = part}};

		assert_int_equal(cont_filter_check(&in), 0);
		assert_int_equal(cont_filter_matches(&in, &info), rows[i].less);
		part[2] = 3;
		assert_int_equal(cont_filter_matches(&in, &info), rows[i].equal);
		part[2] = 2;
		assert_int_equal(cont_filter_matches(&in, &info), rows[i].more);
	}
}

static void
filter_keys(void **state)
{
	static const uint64_t values[PCF_KEY_MAX] = {[PCF_KEY_MD_OTIME] = 100,
						     [PCF_KEY_MD_MTIME] = 200,
						     [PCF_KEY_NUM_SNAPSHOTS] = 3,
						     [PCF_KEY_NUM_HANDLES] = 2};

	(void)state;
	for (uint64_t key = 0; key < PCF_KEY_MAX; key++) {
		uint64_t              part[3] = {PCF_FUNC_EQ, key, values[key]};
		struct cont_filter_in in = {.parts = {.nr = 3, .v = part}};

		assert_true(cont_filter_matches(&in, &info));
		part[2]++;
		assert_false(cont_filter_matches(&in, &info));
	}
}

static void
filter_parts(void **state)
{
	uint64_t yes[3] = {PCF_FUNC_EQ, PCF_KEY_NUM_HANDLES, 2}, no[3] = {PCF_FUNC_EQ, PCF_KEY_NUM_HANDLES, 7};
	static const struct {
		const char *parts;
		bool        all, any;
	} rows[] = {{"", true, true},    {"y", true, true},   {"n", false, false},  {"yy", true, true},
		    {"yn", false, true}, {"ny", false, true}, {"nn", false, false}, {"nnny", false, true}};

	(void)state;
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		uint64_t              v[12];
		struct cont_filter_in in = {.parts = {.nr = 3 * strlen(rows[i].parts), .v = v}};

		for (size_t k = 0; rows[i].parts[k] != '\0'; k++)
			memcpy(&v[3 * k], rows[i].parts[k] == 'y' ? yes : no, sizeof(yes));
		assert_int_equal(cont_filter_matches(&in, &info), rows[i].all);
		in.any = true;
		assert_int_equal(cont_filter_matches(&in, &info), rows[i].any);
	}
}

static void
filters_that_make_no_sense(void **state)
{
	uint64_t              v[3 * (DAOS_POOL_CONT_FILTER_MAX_NPARTS + 1)] = {0};
	struct cont_filter_in in = {.parts = {.nr = 3 * DAOS_POOL_CONT_FILTER_MAX_NPARTS, .v = v}};

	(void)state;
	assert_int_equal(cont_filter_check(&in), 0);
	in.parts.nr += 3; /* too many */
	assert_int_equal(cont_filter_check(&in), -DER_INVAL);
	in.parts.nr = 4; /* not whole */
	assert_int_equal(cont_filter_check(&in), -DER_INVAL);
	in.parts.nr = 3;
	v[0] = PCF_FUNC_MAX;
	assert_int_equal(cont_filter_check(&in), -DER_INVAL);
	v[0] = 0;
	v[1] = PCF_KEY_MAX;
	assert_int_equal(cont_filter_check(&in), -DER_INVAL);
}

#define SECOND 1000000000ul

/** Targets that always want more ask again as soon as they may use what they got. */
static void
limits_are_shared_by_any_number(void **state)
{
	const struct cont_limits limits = {.rates = {[CONT_OPS] = 100000}};

	for (uint32_t nr = 1; nr <= 1000; nr *= 10) {
		struct cont_ledger ledger = {0};
		uint64_t           at_ns[1000] = {0}, got[1000] = {0}, sum = 0, ask_nr = 0;

		for (uint32_t t = 0; at_ns[t] < 20 * SECOND; t = (t + 1) % nr) {
			struct cont_amounts amounts = {{UINT64_MAX, UINT64_MAX}};
			uint64_t wait_ns = cont_limit_book(&ledger, &limits, 1, at_ns[t], &(struct cont_amounts){0}, &amounts);

			assert_int_equal(amounts.of[CONT_BYTES], 0);
			assert_in_range(wait_ns, 0, SECOND);
			got[t] += at_ns[t] > SECOND ? amounts.of[CONT_OPS] : 0;
			at_ns[t] += wait_ns;
			sum += amounts.of[CONT_OPS];
			ask_nr++;
		}
		assert_in_range(sum, 2000000, 2100000);
		assert_in_range(ask_nr, 1, 20 * (30 + 10 * nr));
		for (uint32_t t = 0; t < nr; t++)
			assert_in_range(got[t] * nr, 1700000, 2100000);
	}
}

static void
limits_forgive_no_debt(void **state)
{
	const struct cont_limits limits = {.rates = {10, 1000}};
	struct cont_ledger       ledger = {0};
	struct cont_amounts      wanted = {{5, 5000}};

	assert_int_equal(cont_limit_book(&ledger, &limits, 1, 99 * SECOND, &(struct cont_amounts){{0, 3100}}, &wanted), 3 * SECOND);
	assert_int_equal(wanted.of[CONT_OPS], 1);
	assert_int_equal(wanted.of[CONT_BYTES], 1);
	ledger = (struct cont_ledger){0};
	assert_int_equal(cont_limit_book(&ledger, &limits, 4, 0, &(struct cont_amounts){{10, 0}}, &wanted), 4 * SECOND);
	assert_in_range(cont_limit_book(&ledger, &limits, 1, 0, &(struct cont_amounts){{UINT64_MAX, UINT64_MAX}}, &wanted),
			86400 * SECOND, 31 * 86400 * SECOND);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(open_flags),
		cmocka_unit_test(exclusive_opens),
		cmocka_unit_test(snapshot_room),
		cmocka_unit_test(snapshot_names),
		cmocka_unit_test(limits_are_shared_by_any_number),
		cmocka_unit_test(limits_forgive_no_debt),
		cmocka_unit_test(filter_functions),
		cmocka_unit_test(filter_keys),
		cmocka_unit_test(filter_parts),
		cmocka_unit_test(filters_that_make_no_sense),
	};

	return cmocka_run_group_tests_name("container rules", tests, NULL, NULL);
}
