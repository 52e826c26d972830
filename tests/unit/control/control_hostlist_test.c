/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of hosts with ranges. */
#include <daos_errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <cmocka.h>

#include "control/common/ctl_hostlist.h"

static void
ranges_are_expanded(void **state)
{
	static const char *const lists[][2] = {
		{"a, b:1 c", "a,b:1,c"},
		{"n[1-3]", "n1,n2,n3"},
		{"n[1, 3] , m  k", "n1,n3,m,k"},
		{"n[09-10,7]:5,m", "n09:5,n10:5,n7:5,m"},
		{"r[1-2]n[1-2].lan", "r1n1.lan,r1n2.lan,r2n1.lan,r2n2.lan"},
		{"10.0.0.[1-2]", "10.0.0.1,10.0.0.2"},
		{"[fd00::1]:10001,::1", "[fd00::1]:10001,::1"},
	};
	char why[512], *hosts;

	for (size_t i = 0; i < ARRAY_NR(lists); i++) {
		assert_int_equal(ctl_hostlist_expand(lists[i][0], &hosts, why, sizeof(why)), 0);
		assert_string_equal(hosts, lists[i][1]);
		free(hosts);
	}
}

static void
malformed_lists_are_refused(void **state)
{
	static const char *const lists[] = {"", " , ", "n[", "n[]", "n[3-1]", "n[1-]", "n[1,]", "n[a-c]", "n1]", "n[0-99999]"};
	char                     why[512], *hosts = NULL;

	for (size_t i = 0; i < ARRAY_NR(lists); i++) {
		why[0] = '\0';
		assert_int_equal(ctl_hostlist_expand(lists[i], &hosts, why, sizeof(why)), -DER_INVAL);
		assert_true(hosts == NULL && why[0] != '\0');
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ranges_are_expanded),
		cmocka_unit_test(malformed_lists_are_refused),
	};

	return cmocka_run_group_tests_name("control/hostlist", tests, NULL, NULL);
}
