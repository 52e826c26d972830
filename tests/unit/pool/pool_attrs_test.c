/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What clients make of attributes and properties: arguments that are refused before they are sent, and answers that fit or not. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "base/prop_table.h"
#include "pool/pool_client_int.h"

static void
arguments(void **state)
{
	static char       longest[DAOS_ATTR_NAME_MAX + 2];
	static const char value[] = "v";
	const struct {
		int         n;
		const char *name, *value;
		size_t      bytes;
		int         rc_get, rc_set;
	} rows[] = {
		{1, "colour", value, 1, 0, 0},
		{0, "colour", value, 1, -DER_INVAL, -DER_INVAL},
		{-1, "colour", value, 1, -DER_INVAL, -DER_INVAL},
		{POOL_ATTR_NR_MAX + 1, "colour", value, 1, -DER_INVAL, -DER_INVAL},
		{1, "", value, 1, -DER_INVAL, -DER_INVAL},
		{1, NULL, value, 1, -DER_INVAL, -DER_INVAL},
		{1, longest, value, 1, -DER_INVAL, -DER_INVAL},
		{1, longest + 1, value, 1, 0, 0},
		{1, "colour", NULL, 1, 0, -DER_INVAL},
		{1, "colour", value, 0, 0, -DER_INVAL}, /* an attribute has a value */
	};

	memset(longest, 'n', sizeof(longest) - 1);
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		char const *const         names[] = {rows[i].name};
		void const *const         values[] = {rows[i].value};
		size_t const              sizes[] = {rows[i].bytes};
		const struct dc_attr_args args = {.n = rows[i].n, .names = names, .in = values, .in_sizes = sizes};
		struct pool_attrs         attrs = {0};

		assert_int_equal(dc_attrs_make(&args, false, &attrs), rows[i].rc_get);
		free(attrs.v);
		attrs.v = NULL;
		assert_int_equal(dc_attrs_make(&args, true, &attrs), rows[i].rc_set);
		if (rows[i].rc_set == 0)
			assert_ptr_equal(attrs.v[0].value.iov_buf, rows[i].value);
		free(attrs.v);
	}
	assert_int_equal(dc_attrs_make(&(struct dc_attr_args){.n = 1}, false, &(struct pool_attrs){0}), -DER_INVAL);
}

/** Names that fit are there whole, whatever stands between them; the size is that of all. */
static void
names_that_fit(void **state)
{
	static const struct {
		size_t      room;
		const char *names; /* with dots for the ends */
	} rows[] = {{0, ""},       {1, ""},          {2, "c."},         {3, "bb."},          {4, "bb."},         {5, "bb.c."},
		    {6, "aaaaa."}, {9, "aaaaa.bb."}, {10, "aaaaa.bb."}, {11, "aaaaa.bb.c."}, {30, "aaaaa.bb.c."}};
	struct pool_attr        v[] = {{.name = "aaaaa"}, {.name = "bb"}, {.name = "c"}};
	const struct pool_attrs attrs = {.nr = ARRAY_NR(v), .v = v};

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		size_t size = rows[i].room, len = strlen(rows[i].names);
		char   buf[32];

		memset(buf, '#', sizeof(buf));
		dc_attrs_list_out(&(struct dc_attr_args){.buf = buf, .size = &size}, &attrs);
		assert_int_equal(size, 11);
		for (size_t k = 0; k < len; k++)
			assert_int_equal(buf[k], rows[i].names[k] == '.' ? '\0' : rows[i].names[k]);
		assert_int_equal(buf[len], '#');
	}
}

/** As many bytes as there is room for, and how long the value is. */
static void
values_that_fit(void **state)
{
	struct pool_attr        v[] = {{.name = "a", .value = {.iov_buf = "12345", .iov_len = 5}},
				       {.name = "b", .value = {.iov_buf = "6", .iov_len = 1}}};
	const struct pool_attrs attrs = {.nr = ARRAY_NR(v), .v = v};
	char                    a[8] = "-------", b[8] = "-------";
	void *const             out[] = {a, b};
	size_t                  sizes[] = {3, 8};
	struct dc_attr_args     args = {.n = 2, .out = out, .out_sizes = sizes};

	assert_int_equal(dc_attrs_get_out(&args, &attrs), 0);
	assert_string_equal(a, "123----");
	assert_string_equal(b, "6------");
	assert_int_equal(sizes[0], 5);
	assert_int_equal(sizes[1], 1);
	args.out = NULL; /* the lengths alone */
	sizes[0] = 0;
	assert_int_equal(dc_attrs_get_out(&args, &attrs), 0);
	assert_int_equal(sizes[0], 5);
	args.n = 3;
	assert_int_equal(dc_attrs_get_out(&args, &attrs), -DER_PROTO);
}

static daos_prop_t *
props(uint32_t nr, uint32_t first, uint32_t second)
{
	daos_prop_t *prop = daos_prop_alloc(nr);

	assert_non_null(prop);
	if (nr > 0)
		prop->dpp_entries[0].dpe_type = first;
	if (nr > 1)
		prop->dpp_entries[1].dpe_type = second;
	return prop;
}

/** Who asks for some gets these, in his order; who asks for none gets all. */
static void
properties_in_the_order_of_who_asks(void **state)
{
	daos_prop_t *got, *some = props(2, DAOS_PROP_PO_SPACE_RB, DAOS_PROP_PO_LABEL), *all = props(0, 0, 0);

	for (int i = 0; i < 2; i++) {
		got = props(2, DAOS_PROP_PO_LABEL, DAOS_PROP_PO_SPACE_RB);
		got->dpp_entries[0].dpe_str = strdup("tank");
		got->dpp_entries[1].dpe_val = 7;
		assert_int_equal(dc_pool_prop_hand_out(i == 0 ? some : all, got), 0);
		daos_prop_free(got);
	}
	assert_int_equal(some->dpp_entries[0].dpe_val, 7);
	assert_string_equal(some->dpp_entries[1].dpe_str, "tank");
	assert_int_equal(all->dpp_nr, 2);
	assert_string_equal(prop_list_str(all, DAOS_PROP_PO_LABEL), "tank");
	got = props(1, DAOS_PROP_PO_SPACE_RB, 0);
	assert_int_equal(dc_pool_prop_hand_out(some, got), -DER_PROTO); /* the label is missing */
	assert_int_equal(dc_pool_prop_hand_out(some, NULL), -DER_PROTO);
	daos_prop_free(got);
	daos_prop_free(some);
	daos_prop_free(all);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(arguments),
		cmocka_unit_test(names_that_fit),
		cmocka_unit_test(values_that_fit),
		cmocka_unit_test(properties_in_the_order_of_who_asks),
	};

	return cmocka_run_group_tests_name("pool attributes", tests, NULL, NULL);
}
