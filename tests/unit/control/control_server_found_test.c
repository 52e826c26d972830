/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How a replica of the system database begins: what it decides by the others' answers, and what it makes of damaged files. */
#include <daos_errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_found.h"
#include "control/server/sysdb/server_log.h"
#include "control_file.h"

#define GROUP "00000000-0000-4000-8000-0000000000aa"

/** Answers of a, b and c, in a word each; "+": with a seed; "-": none came. We are replica @self. */
static void
expect(uint32_t self, const char *a, const char *b, const char *c, enum server_found wanted, const char *says)
{
	struct server_replicas r = {.nr = 3, .self = self, .names = {"a:1", "b:1", "c:1"}};
	const char            *words[] = {a, b, c};
	json_t                *answers[3];
	const json_t          *seed = NULL;
	char                   why[500] = "";
	enum server_found      found;

	for (int i = 0; i < 3; i++) {
		size_t len = strcspn(words[i], "+");

		answers[i] = words[i][0] == '-' ? NULL : json_pack("{s:s%}", "state", words[i], len);
		if (words[i][len] == '+')
			json_object_set_new(answers[i], "seed", json_pack("{s:i}", "of", i));
	}
	found = server_found_decide(&r, answers, &seed, why, sizeof(why));
	if (found != wanted || strstr(why, says) == NULL)
		fail_msg("%u: %s %s %s: %d, '%s'", self, a, b, c, found, why);
	if (found == FOUND_TAKE)
		assert_non_null(seed);
	for (int i = 0; i < 3; i++)
		json_decref(answers[i]);
}

static void
a_new_system(void **state)
{
	expect(1, "nothing", "nothing", "nothing", FOUND_BEGIN, "");
	expect(2, "nothing", "nothing", "nothing", FOUND_WAIT, "another host");
	expect(1, "nothing", "nothing", "-", FOUND_WAIT, "waiting for c:1");
	expect(1, "nothing", "-", "-", FOUND_WAIT, "waiting for b:1 c:1");
	expect(2, "begun+", "nothing", "nothing", FOUND_TAKE, "");
	expect(3, "begun+", "-", "nothing", FOUND_WAIT, "waiting for b:1");
	expect(3, "member+", "-", "nothing", FOUND_TAKE, "");
}

static void
a_database_of_one_host(void **state)
{
	expect(2, "nothing", "alone", "nothing", FOUND_BEGIN, "");
	expect(1, "nothing", "alone", "nothing", FOUND_WAIT, "another host");
	expect(2, "-", "alone", "nothing", FOUND_WAIT, "waiting for a:1");
	expect(2, "alone", "alone", "nothing", FOUND_CLASH, "a:1 and another host both have one");
	expect(2, "member+", "alone", "nothing", FOUND_CLASH, "a:1 and another host both have one");
	expect(3, "begun+", "nothing", "alone", FOUND_CLASH, "both have one");
}

/** What others had committed must not be lost with a disk. */
static void
a_lost_disk(void **state)
{
	expect(1, "nothing", "member", "member+", FOUND_TAKE, "");
	expect(1, "nothing", "member", "member", FOUND_WAIT, "b:1 has it, but no leader has been elected");
	expect(1, "nothing", "member", "nothing", FOUND_WAIT, "no leader has been elected");
	expect(1, "nothing", "begun+", "member", FOUND_WAIT, "no leader has been elected");
}

/* ---- its file ---- */

struct world {
	struct test_dir dir;
	char            path[128];
	char           *good;
	size_t          bytes;
};

static int
setup(void **state)
{
	struct world     *w = calloc(1, sizeof(*w));
	struct server_log log = {0};
	json_t           *names = json_pack("[s, s, s]", "a:1", "b:1", "c:1"), *doc = server_db_new_doc("alpha");

	assert_non_null(w);
	test_dir_make(&w->dir);
	test_dir_file(&w->dir, "daos_system.json", w->path, sizeof(w->path));
	snprintf(log.path, sizeof(log.path), "%s", w->path);
	server_log_begin(&log, GROUP, names, doc);
	assert_int_equal(server_log_append(&log, 1, NULL), 0);
	assert_int_equal(server_log_append(&log, 1, doc), 0);
	log.vote = 2;
	assert_int_equal(server_log_write(&log), 0);
	server_log_free(&log);
	json_decref(doc);
	json_decref(names);
	w->good = test_file_read(w->path, &w->bytes);
	*state = w;
	return 0;
}

static int
teardown(void **state)
{
	struct world *w = *state;

	test_dir_remove(&w->dir);
	free(w->good);
	free(w);
	return 0;
}

static int
read_log(struct world *w, struct server_log *log)
{
	char errors[4600] = "";
	int  rc = server_log_read(log, w->path, errors, sizeof(errors));

	assert_true(rc != -DER_DF_INVAL || strstr(errors, "damaged") != NULL);
	return rc;
}

static void
a_log_comes_back(void **state)
{
	struct server_log log;

	assert_int_equal(read_log(*state, &log), 0);
	assert_int_equal(log.snap.index, 1);
	assert_int_equal(log.vote, 2);
	assert_int_equal(log.nr, 2);
	assert_null(server_log_at(&log, 2)->doc);
	assert_string_equal(db_str(server_log_newest(&log), "system"), "alpha");
	assert_null(json_object_get(log.snap.doc, "raft"));
	server_log_free(&log);
}

static void
damage_is_refused(void **state)
{
	struct world     *w = *state;
	struct server_log log;

	for (size_t i = 0; i < w->bytes; i++) {
		w->good[i] ^= 4;
		test_file_write(w->path, w->good, w->bytes);
		if (read_log(w, &log) != -DER_DF_INVAL)
			fail_msg("byte %zu changed", i);
		server_log_free(&log);
		w->good[i] ^= 4;
		test_file_write(w->path, w->good, i);
		if (read_log(w, &log) != -DER_DF_INVAL)
			fail_msg("%zu bytes are left", i);
		server_log_free(&log);
	}
}

/** With a right checksum, as a program that errs would write it. */
static void
nonsense_is_refused(void **state)
{
	static const char *const rafts[] = {"1",
					    "[]",
					    "{}",
					    "{'group': 'x', 'replicas': ['a:1']}",
					    "{'group': '" GROUP "', 'replicas': []}",
					    "{'group': '" GROUP
					    "', 'replicas': ['a:1', 'b:1', 'c:1', 'd:1', 'e:1', 'f:1'], 'entries': []}",
					    "{'group': '" GROUP "', 'replicas': ['a:1'], 'entries': 5}",
					    "{'group': '" GROUP "', 'replicas': ['a:1'], 'entries': [5]}",
					    "{'group': '" GROUP "', 'replicas': ['a:1'], 'entries': [{'term': 1, 'db': {}}]}",
					    "{'group': '" GROUP "', 'replicas': ['a:1'], 'entries': [{'term': 1}]}"};
	struct world     *w = *state;
	struct server_log log;

	for (size_t i = 0; i < ARRAY_NR(rafts); i++) {
		json_t *doc = server_db_new_doc("alpha");
		char   *text = strdup(rafts[i]);

		for (char *p = text; *p != '\0'; p++)
			*p = *p == '\'' ? '"' : *p;
		json_object_set_new(doc, "raft", json_loads(text, JSON_DECODE_ANY, NULL));
		assert_non_null(json_object_get(doc, "raft"));
		assert_int_equal(server_file_replace(w->path, doc), 0);
		if (read_log(w, &log) != -DER_DF_INVAL)
			fail_msg("%s", text);
		server_log_free(&log);
		json_decref(doc);
		free(text);
	}
}

#define CASE(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_system),
		cmocka_unit_test(a_database_of_one_host),
		cmocka_unit_test(a_lost_disk),
		CASE(a_log_comes_back),
		CASE(damage_is_refused),
		CASE(nonsense_is_refused),
	};

	return cmocka_run_group_tests_name("control/server_found", tests, NULL, NULL);
}
