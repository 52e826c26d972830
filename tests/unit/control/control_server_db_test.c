/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The system database's file: what is saved comes back, damage is noticed, and a failed save loses
 * nothing. */
#include <daos_errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/util.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_log.h"
#include "control_file.h"
#include "platform/platform.h"

struct world {
	struct test_dir	  dir;
	char		  path[128], errors[8192];
	struct server_db *db;
};

static int
put_file(void *path, json_t *doc)
{
	return server_file_replace(path, doc);
}

/** The steps of a server that starts with a bare file. */
static int
open_as(struct world *w, const char *system)
{
	struct server_log log;
	int               rc = server_log_read(&log, w->path, w->errors, sizeof(w->errors));

	if (rc == -DER_UNINIT)
		rc = server_db_check(w->path, log.snap.doc, system, w->errors, sizeof(w->errors));
	if (rc == 0)
		rc = server_db_open(system, put_file, w->path, &w->db);
	if (rc == 0)
		rc = server_db_take(w->db, log.snap.doc, NULL, NULL);
	server_log_free(&log);
	return rc;
}

static int
setup(void **state)
{
	struct world *w = calloc(1, sizeof(*w));

	assert_non_null(w);
	test_dir_make(&w->dir);
	test_dir_file(&w->dir, "daos_system.json", w->path, sizeof(w->path));
	assert_int_equal(server_db_create(w->path, "alpha", w->errors, sizeof(w->errors)), 0);
	assert_int_equal(open_as(w, "alpha"), 0);
	*state = w;
	return 0;
}

static int
teardown(void **state)
{
	struct world *w = *state;

	server_db_close(w->db);
	test_dir_remove(&w->dir);
	free(w);
	return 0;
}

static int
reopen(struct world *w)
{
	server_db_close(w->db);
	w->db = NULL;
	w->errors[0] = '\0';
	return open_as(w, "alpha");
}

/** @arg is the first rank and the last one. */
static int
edit_members(struct ms_db *draft, void *arg, struct answer *a)
{
	static const char *const uris[] = {"ofi+net://10.0.0.1:31516", "ofi+net://10.0.0.2:31616"};
	const uint32_t          *range = arg;

	for (uint32_t rank = range[0]; rank <= range[1]; rank++)
		MS_ADD(draft, members, .rank = rank, .uuid = ms_db_printf(draft, "00000000-0000-4000-8000-%012x", rank),
		       .state = MS_MEMBER_JOINED, .incarnation = plat_random() >> 1, .secondary_uris = {rank == 1 ? 2 : 0, uris});
	return 0;
}

static int
add_members(struct world *w, uint32_t first, uint32_t last)
{
	return server_db_change(w->db, edit_members, (uint32_t[]){first, last}, NULL);
}

static void
add_member(struct world *w, uint32_t rank)
{
	assert_int_equal(add_members(w, rank, rank), 0);
}

static int
edit_pool(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct ms_pool *pool = arg;

	MS_ADD(draft, pools, .label = pool->label, .uuid = pool->uuid);
	json_object_set_new(draft->attrs, "caf\xc3\xa9 \"x\"\n", json_string("\xe2\x82\xac"));
	return pool->uuid != NULL ? 0 : -DER_INVAL;
}

static void
add_pool(struct world *w, const char *label, const char *uuid)
{
	assert_int_equal(server_db_change(w->db, edit_pool, &(struct ms_pool){.label = label, .uuid = uuid}, NULL), 0);
}

/** Opens the database after another program has set the members @text in its file. */
static int
reopen_with(struct world *w, const char *text)
{
	json_t *doc = server_db_new_doc("alpha");

	assert_int_equal(json_object_update_new(doc, json_loads(text, 0, NULL)), 0);
	assert_int_equal(server_file_replace(w->path, doc), 0);
	json_decref(doc);
	return reopen(w);
}

static void
a_new_database_is_empty_and_on_disk(void **state)
{
	struct world *w = *state;
	struct stat   st;
	char	      uuid[40];

	assert_int_equal(stat(w->path, &st), 0);
	assert_int_equal(st.st_mode & 0777, 0600);
	assert_int_equal(w->db->now->members.n, 0);
	assert_int_equal(w->db->now->pools.n, 0);
	snprintf(uuid, sizeof(uuid), "%s", w->db->now->uuid);
	assert_int_equal(strlen(uuid), 36);
	assert_int_equal(reopen(w), 0);
	assert_string_equal(w->db->now->uuid, uuid);
}

static void
what_is_saved_comes_back(void **state)
{
	struct world *w = *state;
	json_t	     *before;

	assert_int_equal(add_members(w, 0, 99), 0);
	add_pool(w, "tank", "12345678-1234-4234-8234-123456789abc");
	before = json_deep_copy(w->db->now->stored);
	assert_int_equal(reopen(w), 0);
	assert_true(json_equal(before, w->db->now->stored));
	json_decref(before);
}

/** Addresses by secondary providers are kept; members that have none, or are of older servers, load as they are. */
static void
secondary_uris_come_back(void **state)
{
	struct world *w = *state;

	assert_int_equal(add_members(w, 0, 1), 0);
	assert_int_equal(reopen(w), 0);
	assert_int_equal(ms_db_member(w->db->now, 0)->secondary_uris.n, 0);
	assert_int_equal(ms_db_member(w->db->now, 1)->secondary_uris.n, 2);
	assert_string_equal(ms_db_member(w->db->now, 1)->secondary_uris.v[1], "ofi+net://10.0.0.2:31616");
}

static void
a_refused_edit_changes_nothing(void **state)
{
	struct world *w = *state;

	assert_int_equal(server_db_change(w->db, edit_pool, &(struct ms_pool){.label = "tank"}, NULL), -DER_INVAL);
	assert_int_equal(w->db->now->pools.n + json_object_size(w->db->now->attrs), 0);
	assert_int_equal(reopen(w), 0);
	assert_int_equal(w->db->now->pools.n, 0);
}

static void
a_reader_keeps_its_state(void **state)
{
	struct world       *w = *state;
	const struct ms_db *before = ms_db_hold(w->db->now);

	add_member(w, 0);
	assert_int_equal(before->members.n, 0);
	assert_string_equal(before->uuid, w->db->now->uuid);
	ms_db_release(before);
}

static void
fields_of_a_later_release_survive(void **state)
{
	struct world *w = *state;

	assert_int_equal(reopen_with(w, "{\"later\": 7, \"members\": [{\"rank\": 5, \"later\": 8}]}"), 0);
	add_member(w, 0);
	assert_int_equal(reopen(w), 0);
	assert_int_equal(db_int(w->db->now->stored, "later"), 7);
	assert_int_equal(db_int(ms_db_member(w->db->now, 5)->stored, "later"), 8);
}

static void
a_wrong_value_is_named(void **state)
{
	struct world *w = *state;

	assert_int_equal(reopen_with(w, "{\"members\": [{\"state\": \"asleep\"}]}"), -DER_DF_INVAL);
	assert_non_null(strstr(w->errors, "\"state\""));
	assert_int_equal(reopen_with(w, "{\"pools\": [{\"ranks\": [-1]}]}"), -DER_DF_INVAL);
	assert_non_null(strstr(w->errors, "\"ranks\""));
}

static void
members_and_pools_are_found(void **state)
{
	struct world *w = *state;

	add_member(w, 0);
	add_member(w, 7);
	add_pool(w, "tank", "12345678-1234-4234-8234-123456789abc");
	assert_int_equal(ms_db_member(w->db->now, 7)->rank, 7);
	assert_null(ms_db_member(w->db->now, 1));
	assert_ptr_equal(ms_db_member_by_uuid(w->db->now, "00000000-0000-4000-8000-000000000007"), ms_db_member(w->db->now, 7));
	assert_null(ms_db_member_by_uuid(w->db->now, "00000000-0000-4000-8000-000000000008"));
	assert_non_null(ms_db_pool(w->db->now, "tank"));
	assert_ptr_equal(ms_db_pool(w->db->now, "12345678-1234-4234-8234-123456789ABC"), ms_db_pool(w->db->now, "tank"));
	assert_null(ms_db_pool(w->db->now, "TANK"));
	assert_null(ms_db_pool(w->db->now, ""));
}

static void
members_of_objects_have_defaults(void **state)
{
	json_t *o = json_pack("{s:s, s:i}", "text", "t", "number", 5);

	assert_string_equal(db_str(o, "text"), "t");
	assert_string_equal(db_str(o, "missing"), "");
	assert_string_equal(db_str(o, "number"), "");
	assert_string_equal(db_str(NULL, "text"), "");
	assert_int_equal(db_int(o, "number"), 5);
	assert_int_equal(db_int(o, "text"), 0);
	assert_int_equal(db_int(NULL, "number"), 0);
	json_decref(o);
}

static void
erasing_makes_a_new_system(void **state)
{
	struct world *w = *state;
	char	      uuid[40];

	add_member(w, 0);
	snprintf(uuid, sizeof(uuid), "%s", w->db->now->uuid);
	assert_int_equal(server_db_change(w->db, server_db_erase, NULL, NULL), 0);
	assert_int_equal(reopen(w), 0);
	assert_int_equal(w->db->now->members.n, 0);
	assert_string_not_equal(w->db->now->uuid, uuid);
	assert_string_equal(w->db->now->system, "alpha");
}

/** Each changed file is refused, named, and left as it is. */
static void
refuse(struct world *w, const char *bad, size_t bytes, const char *what, size_t at)
{
	size_t now_bytes;
	char  *now;
	int    rc;

	test_file_write(w->path, bad, bytes);
	rc = reopen(w);
	if (rc != -DER_DF_INVAL)
		fail_msg("%s %zu: %d", what, at, rc);
	assert_null(w->db);
	assert_non_null(strstr(w->errors, w->path));
	assert_non_null(strstr(w->errors, "damaged"));
	now = test_file_read(w->path, &now_bytes);
	assert_int_equal(now_bytes, bytes);
	assert_memory_equal(now, bad, bytes);
	free(now);
}

static char *
a_good_file(struct world *w, size_t *bytes)
{
	add_member(w, 0);
	add_member(w, 10);
	add_pool(w, "tank", "12345678-1234-4234-8234-123456789abc");
	return test_file_read(w->path, bytes);
}

static void
every_truncation_is_refused(void **state)
{
	struct world *w = *state;
	size_t	      bytes, n;
	char	     *good = a_good_file(w, &bytes);

	assert_true(bytes > 300);
	for (n = 0; n < bytes; n++)
		refuse(w, good, n, "truncated at", n);
	test_file_write(w->path, good, bytes);
	assert_int_equal(reopen(w), 0);
	free(good);
}

static void
every_bit_flip_is_refused(void **state)
{
	struct world *w = *state;
	size_t	      bytes, i;
	char	     *good = a_good_file(w, &bytes);
	int	      bit;

	for (i = 0; i < bytes; i++) {
		for (bit = 0; bit < 8; bit++) {
			good[i] ^= 1 << bit;
			refuse(w, good, bytes, "bit flipped in byte", i);
			good[i] ^= 1 << bit;
		}
	}
	test_file_write(w->path, good, bytes);
	assert_int_equal(reopen(w), 0);
	free(good);
}

static void
other_content_is_refused(void **state)
{
	const char *const texts[] = {"null",
				     "[]",
				     "{}",
				     "{\"db\": {}}",
				     "{\"crc32c\": 0, \"db\": []}",
				     "{\"crc32c\": \"1\", \"db\": {}}",
				     "\xff\xfe",
				     "{\"crc32c\": 1e3, \"db\": {}}"};
	struct world	 *w = *state;
	size_t		  i;

	for (i = 0; i < ARRAY_NR(texts); i++)
		refuse(w, texts[i], strlen(texts[i]), "text", i);
}

static void
another_system_is_refused(void **state)
{
	struct world *w = *state;

	server_db_close(w->db);
	w->db = NULL;
	assert_int_equal(open_as(w, "beta"), -DER_MISMATCH);
	assert_non_null(strstr(w->errors, "'alpha'"));
	assert_non_null(strstr(w->errors, "'beta'"));
	assert_int_equal(reopen(w), 0);
}

static void
another_version_is_refused(void **state)
{
	struct world *w = *state;

	assert_int_equal(reopen_with(w, "{\"version\": 2}"), -DER_DF_INCOMPT);
	assert_non_null(strstr(w->errors, "version 2"));
}

static void
a_missing_directory(void **state)
{
	struct world	 *w = *state;

	assert_int_not_equal(server_db_create("/nonexistent/daos/daos_system.json", "alpha", w->errors, sizeof(w->errors)), 0);
	assert_non_null(strstr(w->errors, "/nonexistent/daos/daos_system.json"));
}

/** A save that fails midway (here: a limit on the size of files) leaves the old state. */
static void
a_save_that_fails_loses_nothing(void **state)
{
	struct world *w = *state;
	struct rlimit old, small;
	char	     *before, *after, path[160];
	size_t	      before_bytes, after_bytes;
	int           rc;

	add_member(w, 0);
	before = test_file_read(w->path, &before_bytes);
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &old), 0);
	small = old;
	small.rlim_cur = 4096;
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
	rc = add_members(w, 1, 199);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &old), 0);
	assert_int_equal(rc, -DER_IO);
	after = test_file_read(w->path, &after_bytes);
	assert_int_equal(after_bytes, before_bytes);
	assert_memory_equal(after, before, before_bytes);
	snprintf(path, sizeof(path), "%s.new", w->path);
	assert_int_not_equal(access(path, F_OK), 0);
	assert_int_equal(w->db->now->members.n, 1);
	assert_int_equal(add_members(w, 1, 199), 0); /* once there is room again */
	assert_int_equal(reopen(w), 0);
	assert_int_equal(w->db->now->members.n, 200);
	free(before);
	free(after);
}

/** A process that died while it wrote leaves a part beside; the next one does not mind. */
static void
a_part_left_beside_is_ignored(void **state)
{
	struct world *w = *state;
	char	      path[160];

	snprintf(path, sizeof(path), "%s.new", w->path);
	add_member(w, 3);
	test_file_write(path, "{\"crc32c\": 12", 13);
	assert_int_equal(reopen(w), 0);
	assert_non_null(ms_db_member(w->db->now, 3));
	add_member(w, 4);
	assert_int_not_equal(access(path, F_OK), 0);
	assert_int_equal(reopen(w), 0);
	assert_non_null(ms_db_member(w->db->now, 4));
}

/** Who has the file open while it is replaced keeps reading the old whole one. */
static void
replacing_is_atomic(void **state)
{
	struct world *w = *state;
	char	      old[65536] = {0};
	FILE	     *f = fopen(w->path, "r");
	struct stat   a, b;
	json_t	     *doc;

	assert_non_null(f);
	assert_int_equal(fstat(fileno(f), &a), 0);
	add_member(w, 1);
	assert_int_equal(stat(w->path, &b), 0);
	assert_true(a.st_ino != b.st_ino);
	assert_true(fread(old, 1, sizeof(old) - 1, f) > 0);
	doc = json_loads(old, 0, NULL);
	assert_non_null(doc);
	assert_int_equal(json_array_size(json_object_get(json_object_get(doc, "db"), "members")),
			 0);
	json_decref(doc);
	fclose(f);
}

#define CASE(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_new_database_is_empty_and_on_disk),
		CASE(what_is_saved_comes_back),
		CASE(secondary_uris_come_back),
		CASE(a_refused_edit_changes_nothing),
		CASE(a_reader_keeps_its_state),
		CASE(fields_of_a_later_release_survive),
		CASE(a_wrong_value_is_named),
		CASE(members_and_pools_are_found),
		CASE(members_of_objects_have_defaults),
		CASE(erasing_makes_a_new_system),
		CASE(every_truncation_is_refused),
		CASE(every_bit_flip_is_refused),
		CASE(other_content_is_refused),
		CASE(another_system_is_refused),
		CASE(another_version_is_refused),
		CASE(a_missing_directory),
		CASE(a_save_that_fails_loses_nothing),
		CASE(a_part_left_beside_is_ignored),
		CASE(replacing_is_atomic),
	};

	return cmocka_run_group_tests_name("control/server_db", tests, NULL, NULL);
}
