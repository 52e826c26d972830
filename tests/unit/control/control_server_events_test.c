/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Events: the line in the log, and which of them are kept. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"

/* Not called: events are added here, not raised. */
bool
server_leads(struct server *srv)
{
	return true;
}

void
server_known_tell(struct server *srv)
{
}

void
server_known_joined(struct server *srv)
{
}

int
server_ms_try(struct server *srv, const char *method, json_t *req, uint32_t patience_ms, struct answer *a)
{
	return 0;
}

void
server_say(const char *fmt, ...)
{
}

int
answer_fail(struct answer *a, int status, const char *fmt, ...)
{
	return status;
}

static void
line_is_that_of_public_daos(void **state)
{
	json_t *event = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:s}", "id", "swim_rank_dead", "timestamp",
				  "2026-05-04", "type", "STATE_CHANGE", "severity", "ERROR", "msg", "it is dead", "hostname",
				  "node1", "proc_id", 12, "rank", 0, "pool_uuid", "u");
	char    line[512], cut[20];

	assert_string_equal(
		server_event_line(event, line, sizeof(line)),
		"id: [swim_rank_dead] ts: [2026-05-04] host: [node1] type: [STATE_CHANGE] sev: [ERROR] msg: [it is dead] "
		"pid: [12] rank: [0] pool: [u]");
	assert_string_equal(server_event_line(event, cut, sizeof(cut)), "id: [swim_rank_dead");
	json_decref(event);
}

static struct ms_db *
empty_draft(void)
{
	json_t       *doc = json_object();
	struct ms_db *draft = ms_db_draft(&(struct ms_db){.stored = doc});

	json_decref(doc);
	return draft;
}

static bool
add(struct ms_db *draft, const char *id, const char *pool)
{
	return server_event_add(draft, &(struct ms_event){.id = ms_db_printf(draft, "%s", id), .pool = pool});
}

static void
the_last_ones_are_kept(void **state)
{
	struct ms_db *draft = empty_draft();
	char    id[16];

	for (int i = 0; i < SERVER_EVENTS_MAX + 5; i++) {
		snprintf(id, sizeof(id), "event%d", i);
		assert_true(add(draft, id, ""));
	}
	assert_int_equal(draft->events.n, SERVER_EVENTS_MAX);
	assert_string_equal(draft->events.v[0].id, "event5");
	assert_string_equal(draft->events.v[SERVER_EVENTS_MAX - 1].id, id);
	ms_db_release(draft);
}

static void
a_full_pool_is_told_of_once(void **state)
{
	struct ms_db *draft = empty_draft();

	assert_true(add(draft, "pool_space_low", "a"));
	assert_false(add(draft, "pool_space_low", "a"));
	assert_true(add(draft, "pool_space_low", "b"));
	assert_true(add(draft, "pool_rebuild_started", "a"));
	assert_true(add(draft, "pool_rebuild_started", "a"));
	ms_db_release(draft);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(line_is_that_of_public_daos),
		cmocka_unit_test(the_last_ones_are_kept),
		cmocka_unit_test(a_full_pool_is_told_of_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
