/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** When a login of the web console ends. The test sets the clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "console/console_session.h"
#include "platform/platform.h"

#define HOUR_NS (3600 * NSEC_PER_SEC)

static struct console      con;
static struct con_session *session;
static uint64_t            clock_ns;

typeof(plat_now_ns) __wrap_plat_now_ns;

uint64_t
__wrap_plat_now_ns(void)
{
	return clock_ns;
}

static int
log_in(void **state)
{
	clock_ns = 0;
	return con_sessions_open(&con) ?: con_login_as(&con, "ann", false, NULL, &session);
}

static int
log_out(void **state)
{
	con_session_put(&con, session);
	con_sessions_close(&con);
	return 0;
}

static bool
is_served_at(uint64_t ns)
{
	struct con_session *found;

	clock_ns = ns;
	found = con_session_get(&con, session->token);
	con_session_put(&con, found);
	return found == session;
}

static void
a_request_may_be_overtaken_by_a_later_one(void **state)
{
	assert_true(is_served_at(2));
	assert_true(is_served_at(1));
}

static void
an_idle_session_ends_after_an_hour(void **state)
{
	assert_true(is_served_at(HOUR_NS));
	assert_false(is_served_at(2 * HOUR_NS + 1));
}

static void
a_busy_session_ends_after_twelve_hours(void **state)
{
	for (uint64_t hour = 1; hour <= 12; hour++)
		assert_true(is_served_at(hour * HOUR_NS));
	assert_false(is_served_at(12 * HOUR_NS + 1));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_request_may_be_overtaken_by_a_later_one, log_in, log_out),
		cmocka_unit_test_setup_teardown(an_idle_session_ends_after_an_hour, log_in, log_out),
		cmocka_unit_test_setup_teardown(a_busy_session_ends_after_twelve_hours, log_in, log_out),
	};

	return cmocka_run_group_tests_name("sessions of the console", tests, NULL, NULL);
}
