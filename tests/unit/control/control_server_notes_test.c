/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lines that say what is not as it should be. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "control/server/host/server_notes.h"

static const char *
line(const json_t *notes, size_t i)
{
	return json_string_value(json_array_get(notes, i));
}

static void
ranks_of_one_state_share_a_line(void **state)
{
	json_t *members = json_pack("[{s:i, s:s}, {s:i, s:s}, {s:i, s:s}, {s:i, s:s}]", "rank", 0, "state", "joined", "rank", 1,
				    "state", "stopped", "rank", 2, "state", "stopped", "rank", 5, "state", "adminexcluded");
	const struct ms_db *db = ms_db_of_list("members", members);
	json_t             *notes = server_notes_system(db);

	assert_int_equal(json_array_size(notes), 2);
	assert_string_equal(line(notes, 0), "Ranks 1-2 are stopped: `dmg system start --ranks 1-2`");
	assert_string_equal(line(notes, 1),
			    "Rank 5 was excluded by an administrator: `dmg system clear-exclude --ranks 5` allows it to rejoin");
	json_decref(notes);
	json_decref(members);
	ms_db_release(db);
}

static void
lines_of_a_pool_name_it(void **state)
{
	json_t *notes = server_notes_pool("run `x {pool}`, then {pool}\n\nlast", "tank", "");

	assert_int_equal(json_array_size(notes), 2);
	assert_string_equal(line(notes, 0), "run `x tank`, then tank");
	assert_string_equal(line(notes, 1), "last");
	json_decref(notes);
	notes = server_notes_pool("", "", "[3]");
	assert_non_null(strstr(line(notes, 0), "Ranks [3] are not running"));
	json_decref(notes);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ranks_of_one_state_share_a_line),
		cmocka_unit_test(lines_of_a_pool_name_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
