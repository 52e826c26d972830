/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Configuration files that are too large, too deep, or explode through aliases. */
#include <daos_errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "control/config/ctl_config.h"
#include "control/config/ctl_yaml_limits.h"

/** @wanted  a part of the message; NULL: the text is within the limits */
static void
assert_limits(const char *text, const char *wanted)
{
	char errors[512] = "";

	assert_int_equal(ctl_yaml_check_limits(text, strlen(text), errors, sizeof(errors)), wanted != NULL ? -DER_INVAL : 0);
	if (wanted != NULL && strstr(errors, wanted) == NULL)
		fail_msg("\"%s\" lacks \"%s\"", errors, wanted);
}

static void
nesting_has_a_limit(void **state)
{
	char *text = calloc(1, 200001);

	memset(text, '[', CTL_YAML_DEPTH_MAX);
	memset(text + CTL_YAML_DEPTH_MAX, ']', CTL_YAML_DEPTH_MAX);
	assert_limits(text, NULL);
	memset(text, '[', 200000);
	assert_limits(text, "line 1: lists and mappings are nested deeper than the limit of 32");
	free(text);
}

/** Each line is a list of @width aliases of the line before. */
static void
assert_chain(int line_nr, int width, const char *wanted)
{
	char  *text = NULL;
	size_t bytes;
	FILE  *f = open_memstream(&text, &bytes);

	fputs("a0: &a0 x\n", f);
	for (int i = 1; i < line_nr; i++) {
		fprintf(f, "a%d: &a%d [", i, i);
		for (int k = 0; k < width; k++)
			fprintf(f, "*a%d, ", i - 1);
		fputs("]\n", f);
	}
	fclose(f);
	assert_limits(text, wanted);
	free(text);
}

static void
aliases_count_as_what_they_stand_for(void **state)
{
	assert_chain(5, 10, NULL);
	assert_chain(12, 10, "line 6: with its aliases expanded");
	assert_chain(32, 1, NULL);
	assert_chain(33, 1, "line 33: lists and mappings are nested deeper");
	assert_chain(300, 0, "line 257: the file exceeds the limit of 256 anchors");
	assert_limits("a: &a [*a]\n", "inside the value that it stands for");
	assert_limits("a: *b\n", "no anchor");
}

static void
an_endless_file_is_refused(void **state)
{
	struct ctl_client_config *cfg = NULL;
	char                      errors[512];

	assert_int_equal(ctl_client_config_load("/dev/zero", &cfg, errors, sizeof(errors)), -DER_INVAL);
	assert_non_null(strstr(errors, "limit of 1 MiB"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nesting_has_a_limit),
		cmocka_unit_test(aliases_count_as_what_they_stand_for),
		cmocka_unit_test(an_endless_file_is_refused),
	};

	return cmocka_run_group_tests_name("control/yaml_limits", tests, NULL, NULL);
}
