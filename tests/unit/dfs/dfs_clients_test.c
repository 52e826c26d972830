/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** One client holds open directories and files while another one removes and moves them. The tree must stay sound. */
#include "dfs_mounted.h"

#include "dc/dc.h"
#include "dfs/names/dfs_record.h"
#include "dfs/orphans/orphan_reaper.h"
#include "object/client/obj_client.h"
#include "platform/platform.h"

/* ---- watching and interrupting the calls of libdaos ---- */

static struct {
	uint32_t call_nr, at; /* before call number `at', counted from 1, ... */
	int (*other)(void);   /* ... the other client does this, */
	int      other_rc;    /* with this result */
	uint32_t read_nr, change_nr;
	int (*before_commit)(void); /* NULL, or what the other client does before each commit */
} calls;

int __wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);
int __real_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);

int
__wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task)
{
	calls.read_nr += func == dc_obj_fetch_task;
	calls.change_nr += func == dc_tx_commit_task;
	if (func == dc_tx_commit_task && calls.before_commit != NULL)
		calls.other_rc |= calls.before_commit();
	if (++calls.call_nr == calls.at)
		calls.other_rc = calls.other();
	return __real_dc_task_create(func, sched, ev, ret_task);
}

static bool
path_exists(const char *path)
{
	return dfs_sys_access(m.sys, path, F_OK, 0) == 0;
}

static void
dirs_make(const char *const *paths)
{
	for (; *paths != NULL; paths++)
		mounted_make(*paths, S_IFDIR | 0755, NULL);
}

/** Makes a directory look as older releases left it. */
static void
record_strip(const char *path)
{
	dfs_obj_t *dir = mounted_open(path, O_RDWR);
	char       key[DFS_RECORD_KEY_BYTES + 1] = "/DFS_DIR/0";

	memset(key + strlen(key), '/', DFS_RECORD_KEY_BYTES - strlen(key));
	assert_int_equal(dfs_entry_remove(dir->oh, DAOS_TX_NONE, key), 0);
	assert_int_equal(dfs_release(dir), 0);
}

/* ---- removed directories ---- */

static dfs_obj_t *top, *held;
static char       new_name[8] = "new"; /* of add_by_create() */

static int
add_by_create(void)
{
	dfs_obj_t *file;
	int        rc = dfs_open(m.fs, held, new_name, S_IFREG | 0600, O_CREAT | O_RDWR, 0, 0, NULL, &file);

	return rc != 0 ? rc : dfs_release(file);
}

static int
add_by_mkdir(void)
{
	return dfs_mkdir(m.fs, held, "new", 0700, 0);
}

static int
add_by_moving_file(void)
{
	return dfs_move(m.fs, top, "file", held, "new", NULL);
}

static int
add_by_moving_dir(void)
{
	return dfs_move(m.fs, top, "other", held, "new", NULL);
}

static int
add_by_link(void)
{
	dfs_obj_t *file;
	int        rc = dfs_lookup_rel(m.fs, top, "file", O_RDWR, &file, NULL, NULL);

	if (rc == 0) {
		rc = dfs_hard_link(m.fs, file, held, "new");
		assert_int_equal(dfs_release(file), 0);
	}
	return rc;
}

static int
remove_held(void)
{
	return dfs_sys_remove(m.sys, "/top/held", false, NULL);
}

static int
replace_held(void)
{
	return dfs_move(m.fs, top, "spare", top, "held", NULL);
}

/** @param was_used  the directory has had a name, and so has a record */
static void
held_make(daos_oclass_id_t cid, bool was_used)
{
	dirs_make((const char *[]){"/top", "/top/other", "/top/spare", NULL});
	mounted_make("/top/file", S_IFREG | 0600, NULL);
	top = mounted_open("/top", O_RDWR);
	assert_int_equal(dfs_mkdir(m.fs, top, "held", 0700, cid), 0);
	if (was_used) {
		mounted_make("/top/held/new", S_IFREG | 0600, NULL);
		mounted_remove("/top/held/new");
	}
	held = mounted_open("/top/held", O_RDWR);
}

static void
held_drop(void)
{
	assert_int_equal(dfs_release(held), 0);
	assert_int_equal(dfs_release(top), 0);
	mounted_remove("/top");
}

/** Runs @inner before each call of @outer in turn. Exactly one of them must succeed. */
static void
adding_meets_removing(int (*add)(void), int (*removal)(void), bool add_is_outer, daos_oclass_id_t cid, bool was_used)
{
	char path[32];

	snprintf(path, sizeof(path), "/top/held/%s", new_name);
	for (uint32_t at = 1;; at++) {
		int rc, add_rc, removal_rc;

		held_make(cid, was_used);
		calls = (typeof(calls)){.at = at, .other = add_is_outer ? removal : add};
		rc = add_is_outer ? add() : removal();
		calls.at = 0;
		if (calls.call_nr < at) {
			held_drop();
			return;
		}
		add_rc = add_is_outer ? rc : calls.other_rc;
		removal_rc = add_is_outer ? calls.other_rc : rc;
		assert_int_equal(add_rc, removal_rc == 0 ? ENOENT : 0);
		assert_int_equal(removal_rc, add_rc == 0 ? ENOTEMPTY : 0);
		assert_true(add_rc == 0 ? path_exists(path) : path_exists("/top/file") && path_exists("/top/other"));
		held_drop();
	}
}

static void
no_name_gets_into_a_removed_directory(void **state)
{
	int (*const adds[])(void) = {add_by_create, add_by_mkdir, add_by_moving_file, add_by_moving_dir, add_by_link};

	for (uint32_t i = 0; i < ARRAY_NR(adds); i++)
		adding_meets_removing(adds[i], remove_held, true, OC_S1, i % 2 == 0);
	adding_meets_removing(add_by_create, replace_held, true, OC_S1, false);
	adding_meets_removing(add_by_create, replace_held, false, OC_S1, true);
	adding_meets_removing(add_by_create, remove_held, false, OC_S1, false);
	adding_meets_removing(add_by_create, remove_held, true, OC_SX, true);
}

/** Some of the names fall into the group of the record, and others into a group that needs a copy of it. */
static void
no_first_name_gets_into_a_removed_wide_directory(void **state)
{
	for (uint32_t i = 0; i < 6; i++) {
		snprintf(new_name, sizeof(new_name), "new%u", i);
		for (int was_used = 0; was_used <= 1; was_used++) {
			adding_meets_removing(add_by_create, remove_held, true, OC_SX, was_used);
			adding_meets_removing(add_by_create, remove_held, false, OC_SX, was_used);
		}
	}
	snprintf(new_name, sizeof(new_name), "new");
}

static void
the_widest_directory_fits_a_transaction(void **state)
{
	assert_int_equal(dfs_dir_class_limit(OC_RP_3G32), OC_RP_3G32);
	assert_int_equal(dfs_dir_class_limit(OBJ_CLASS_DEF(OR_RP_3, 2453)), OBJ_CLASS_DEF(OR_RP_3, 1000));
}

static uint32_t rival_nr;

/** Runs before the commit of the other client's transaction, and arranges to run before the next one too. */
static int
rename_as_rival(void)
{
	int (*self)(void) = calls.before_commit;
	int rc;

	calls.before_commit = NULL;
	rc = rival_nr % 2 == 0 ? dfs_move(m.fs, top, "other", top, "again", NULL)
			       : dfs_move(m.fs, top, "again", top, "other", NULL);
	calls.before_commit = --rival_nr > 0 ? self : NULL;
	return rc;
}

static void
renames_of_other_names_restart_nothing(void **state)
{
	held_make(OC_S1, false);
	rival_nr = 110;
	calls = (typeof(calls)){.before_commit = rename_as_rival};
	assert_int_equal(dfs_move(m.fs, top, "file", top, "renamed", NULL), 0);
	assert_int_equal(rival_nr, 109);
	assert_int_equal(calls.other_rc, 0);
	calls.before_commit = NULL;
	held_drop();
}

static void
an_insert_is_one_request(void **state)
{
	const daos_oclass_id_t classes[] = {OC_S1, OC_SX};

	for (uint32_t c = 0; c < ARRAY_NR(classes); c++) {
		held_make(classes[c], false);
		for (uint32_t i = 0; i < 32; i++) {
			if (i == 16) /* by now each group has its record */
				calls = (typeof(calls)){0};
			assert_int_equal(dfs_mkdir(m.fs, held, (char[]){(char)('A' + i), 0}, 0700, 0), 0);
		}
		assert_int_equal(calls.read_nr, 0);
		assert_int_equal(calls.change_nr, 16);
		held_drop();
	}
}

static void
listings_do_not_show_the_record(void **state)
{
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	uint32_t      total = 0;

	held_make(OC_S1, true);
	assert_int_equal(add_by_create(), 0);
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = 4;

		assert_int_equal(dfs_iterate(m.fs, held, &anchor, &nr, DFS_MAX_NAME, NULL, NULL), 0);
		total += nr;
	}
	assert_int_equal(total, 1);
	held_drop();
}

/* ---- loops ---- */

static dfs_obj_t *in_a, *in_b;

static int
move_a_below_b(void)
{
	return dfs_move(m.fs, top, "a", in_b, "a", NULL);
}

static int
move_b_below_a(void)
{
	return dfs_move(m.fs, top, "b", in_a, "b", NULL);
}

static int
exchange_b_below_a(void)
{
	return dfs_exchange(m.fs, in_a, "file", top, "b");
}

enum age { AGE_NEW, AGE_OLD, AGE_OLD_WITHOUT_TRAIL };

static void
two_trees_make(enum age age)
{
	dirs_make((const char *[]){"/top", "/top/a", "/top/a/x", "/top/a/x/y", "/top/b", "/top/b/x", NULL});
	mounted_make("/top/a/x/y/file", S_IFREG | 0600, NULL);
	if (age != AGE_NEW) {
		record_strip("/top/a");
		record_strip("/top/a/x");
		record_strip("/top/b");
	}
	top = mounted_open("/top", O_RDWR);
	in_a = mounted_open("/top/a/x/y", O_RDWR);
	in_b = mounted_open("/top/b/x", O_RDWR);
	if (age == AGE_OLD_WITHOUT_TRAIL) { /* as after dfs_obj_global2local() */
		dfs_trail_put(in_a->trail);
		in_a->trail = NULL;
	}
}

static void
two_trees_drop(void)
{
	assert_int_equal(dfs_release(in_a), 0);
	assert_int_equal(dfs_release(in_b), 0);
	assert_int_equal(dfs_release(top), 0);
	mounted_remove("/top");
}

static void
no_directory_gets_below_itself(void **state)
{
	for (enum age age = AGE_NEW; age <= AGE_OLD_WITHOUT_TRAIL; age++) {
		two_trees_make(age);
		assert_int_equal(dfs_move(m.fs, top, "a", in_a, "a", NULL), EINVAL);
		assert_int_equal(move_a_below_b(), 0);
		assert_int_equal(move_b_below_a(), EINVAL);
		assert_int_equal(exchange_b_below_a(), EINVAL);
		assert_int_equal(dfs_move(m.fs, in_b, "a", top, "a", NULL), 0);
		assert_int_equal(move_b_below_a(), 0);
		assert_true(path_exists("/top/a/x/y/b/x"));
		two_trees_drop();
	}
}

static void
of_two_moves_that_meet_one_fails(void **state)
{
	for (enum age age = AGE_NEW; age <= AGE_OLD; age++) {
		bool met = true;

		for (uint32_t at = 1; met; at++) {
			int rc;

			two_trees_make(age);
			calls = (typeof(calls)){.at = at, .other = move_a_below_b};
			rc = move_b_below_a();
			calls.at = 0;
			met = calls.call_nr >= at;
			assert_int_equal(rc + calls.other_rc, met ? EINVAL : 0);
			assert_true(path_exists(rc == 0 ? "/top/a/x/y/b/x" : "/top/b/x/a/x/y/file"));
			two_trees_drop();
		}
	}
}

/* ---- renamed files ---- */

static bool
place_is_noted(dfs_obj_t *obj)
{
	struct dfs_place place;

	return dfs_place_noted(obj, DAOS_TX_NONE, &place) == 0;
}

static void
open_objects_follow_renames(void **state)
{
	char        value[8];
	daos_size_t bytes = sizeof(value);
	struct stat st = {.st_mode = 0640};
	dfs_obj_t  *file, *other;

	held_make(OC_S1, false);
	file = mounted_open("/top/file", O_RDWR);
	other = mounted_open("/top/other", O_RDWR);
	assert_int_equal(dfs_setxattr(m.fs, file, "user.a", "old", 3, 0), 0);
	assert_int_equal(add_by_moving_file(), 0);
	mounted_make("/top/file", S_IFREG | 0600, NULL);
	assert_int_equal(dfs_move(m.fs, top, "held", other, "moved", NULL), 0);
	assert_int_equal(dfs_exchange(m.fs, held, "new", top, "spare"), 0);

	assert_int_equal(dfs_osetattr(m.fs, file, &st, DFS_SET_ATTR_MODE), 0);
	assert_int_equal(dfs_getxattr(m.fs, file, "user.a", value, &bytes), 0);
	assert_int_equal(dfs_sys_stat(m.sys, "/top/spare", 0, &st), 0);
	assert_int_equal(st.st_mode, S_IFREG | 0640);
	assert_int_equal(dfs_sys_stat(m.sys, "/top/file", 0, &st), 0);
	assert_int_equal(st.st_mode, S_IFREG | 0600);
	assert_int_equal(dfs_ostat(m.fs, held, &st), 0);
	assert_int_equal(dfs_mkdir(m.fs, held, "sub", 0700, 0), 0);
	assert_true(path_exists("/top/other/moved/sub"));

	assert_true(place_is_noted(file));
	mounted_remove("/top/spare");
	assert_int_equal(dfs_reap_all(m.fs), 0);
	assert_false(place_is_noted(file));
	assert_int_equal(dfs_ostat(m.fs, file, &st), ENOENT);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_release(other), 0);
	held_drop();
}

static int
replace_file(void)
{
	mounted_make("/top/next", S_IFREG | 0600, NULL);
	return dfs_move(m.fs, top, "next", top, "file", NULL);
}

static void
times_do_not_go_to_a_successor(void **state)
{
	held_make(OC_S1, false);
	for (uint32_t nr = 0; nr < 2 * 10; nr++) {
		dfs_obj_t  *file = mounted_open("/top/file", O_RDWR);
		struct stat st = {.st_atim.tv_sec = 1, .st_mtim.tv_sec = 1};
		int         rc;

		calls = (typeof(calls)){.at = 1 + nr / 2, .other = replace_file};
		rc = nr % 2 == 0 ? dfs_osetattr(m.fs, file, &st, DFS_SET_ATTR_MTIME) : dfs_accessed(m.fs, file, st.st_atim);
		calls.at = 0;
		assert_true((rc == 0 || rc == ENOENT) && calls.other_rc == 0);
		assert_int_equal(dfs_stat(m.fs, top, "file", &st), 0);
		assert_int_equal(st.st_atime == 1 || st.st_mtime == 1, st.st_ino == dfs_oid2ino(file->oid));
		assert_int_equal(dfs_release(file), 0);
	}
	held_drop();
}

/* ---- positions in listings ---- */

struct positions {
	uint64_t from, last_of_call, last_before;
	uint32_t nr;
};

static int
position_check(void *arg, const char *name, mode_t type, ino_t ino)
{
	struct positions *p = arg;
	uint64_t          position = dfs_name_position(held, name);

	assert_true(position >= p->from && position >= p->last_before);
	p->last_of_call = MAX_OF(p->last_of_call, position);
	p->nr++;
	return 0;
}

static void
a_listing_begins_at_any_position(void **state)
{
	uint64_t positions[24];

	held_make(OC_SX, false);
	for (uint32_t i = 0; i < ARRAY_NR(positions); i++) {
		char name[] = {(char)('a' + i), 0};

		assert_int_equal(dfs_mkdir(m.fs, held, name, 0700, 0), 0);
		positions[i] = dfs_name_position(held, name);
	}
	for (uint32_t i = 0; i < 2 * ARRAY_NR(positions); i++) {
		struct positions p = {.from = positions[i / 2] + i % 2};
		daos_anchor_t    anchor;
		uint32_t         later_nr = 0;

		assert_true(dfs_anchor_at(held, p.from, &anchor));
		for (; !daos_anchor_is_eof(&anchor); p.last_before = p.last_of_call)
			assert_int_equal(dfs_list_typed(held, &anchor, position_check, &p), 0);
		for (uint32_t k = 0; k < ARRAY_NR(positions); k++)
			later_nr += positions[k] >= p.from;
		assert_int_equal(p.nr, later_nr);
	}
	held_drop();
}

static void
an_export_keeps_the_note_of_a_later_rename(void **state)
{
	dfs_obj_t *file, *found;

	mounted_make("/exported", S_IFREG | 0644, NULL);
	file = mounted_open("/exported", O_RDWR);
	assert_int_equal(dfs_move(m.fs, NULL, "exported", NULL, "exported-moved", NULL), 0);
	assert_int_equal(dfs_place_note(file), 0);
	assert_int_equal(dfs_open_by_number(m.fs, dfs_oid2ino(file->oid), &found), 0);
	assert_int_equal(dfs_release(found), 0);
	assert_int_equal(dfs_release(file), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_export_keeps_the_note_of_a_later_rename),
		cmocka_unit_test(no_name_gets_into_a_removed_directory),
		cmocka_unit_test(no_first_name_gets_into_a_removed_wide_directory),
		cmocka_unit_test(the_widest_directory_fits_a_transaction),
		cmocka_unit_test(renames_of_other_names_restart_nothing),
		cmocka_unit_test(an_insert_is_one_request),
		cmocka_unit_test(listings_do_not_show_the_record),
		cmocka_unit_test(no_directory_gets_below_itself),
		cmocka_unit_test(of_two_moves_that_meet_one_fails),
		cmocka_unit_test(open_objects_follow_renames),
		cmocka_unit_test(times_do_not_go_to_a_successor),
		cmocka_unit_test(a_listing_begins_at_any_position),
	};

	return cmocka_run_group_tests_name("dfs/clients", tests, mounted_start, mounted_stop);
}
