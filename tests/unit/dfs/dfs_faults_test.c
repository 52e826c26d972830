/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Each call that libdfs makes to the storage fails in turn. What was asked for has then happened or not, and nothing between: the
 * directory looks as before or as after. Asked again it succeeds.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <daos.h>
#include <daos_fs.h>
#include "base/errno_map.h"
#include "dc/dc.h"
#include "dfs/dfs_ext.h"
#include "testcluster.h"

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh;
static dfs_t              *fs;
static dfs_obj_t          *top; /* the directory that a case works in */

/* ---- the storage fails ---- */

static struct {
	bool     on;
	uint32_t calls, at; /* from 1 on: this one fails with rc, */
	int      rc;
	int (*between)(void); /* or, if there is this, somebody else does something just before it, */
	int between_rc;       /* with this result */
} storage;

int __wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);
int __real_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);

/** All calls of libdaos begin with it. */
int
__wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task)
{
	if (!storage.on || ++storage.calls != storage.at)
		return __real_dc_task_create(func, sched, ev, ret_task);
	if (storage.between == NULL)
		return storage.rc;
	storage.on = false;
	storage.between_rc = storage.between();
	return __real_dc_task_create(func, sched, ev, ret_task);
}

/* ---- what is there ---- */

static void
write_file(dfs_obj_t *dir, const char *name, const char *text)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	dfs_obj_t  *file;

	d_iov_set(&iov, (void *)text, strlen(text));
	assert_int_equal(dfs_open(fs, dir, name, S_IFREG | 0640, O_CREAT | O_EXCL | O_RDWR, 0, 0, NULL, &file), 0);
	assert_int_equal(dfs_write(fs, file, &sgl, 0, NULL), 0);
	assert_int_equal(dfs_setxattr(fs, file, "user.of", name, strlen(name), 0), 0);
	assert_int_equal(dfs_release(file), 0);
}

static ino_t    first_inos[16]; /* what was made before the case: by name they are letters */
static char     first_names[16];
static uint32_t first_nr;

static char
letter_of(ino_t ino)
{
	for (uint32_t i = 0; i < first_nr; i++)
		if (first_inos[i] == ino)
			return first_names[i];
	return '*';
}

static void
remember(const char *name)
{
	struct stat st;

	assert_int_equal(dfs_stat(fs, top, name, &st), 0);
	first_inos[first_nr] = st.st_ino;
	first_names[first_nr++] = name[0];
}

/** A line: name, which thing it was at first, mode, owner's group, size, first bytes or link, attributes. */
static void
describe(dfs_obj_t *dir, const char *name, char *text, size_t room)
{
	char        data[16] = {0}, link[32] = {0}, value[16] = {0};
	daos_size_t got = 0, link_bytes = sizeof(link), value_bytes = sizeof(value);
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	dfs_obj_t  *obj;
	struct stat st;
	int         rc;

	assert_int_equal(dfs_lookup_rel(fs, dir, name, O_RDONLY | O_NOFOLLOW, &obj, NULL, &st), 0);
	d_iov_set(&iov, data, sizeof(data) - 1);
	if (S_ISREG(st.st_mode))
		assert_int_equal(dfs_read(fs, obj, &sgl, 0, &got, NULL), 0);
	if (S_ISLNK(st.st_mode))
		assert_int_equal(dfs_get_symlink_value(obj, link, &link_bytes), 0);
	rc = dfs_getxattr(fs, obj, "user.of", value, &value_bytes);
	assert_true(rc == 0 || rc == ENODATA);
	assert_int_equal(dfs_release(obj), 0);
	snprintf(text, room, "%s=%c %o %d %ld \"%s%s\" %.*s\n", name, letter_of(st.st_ino), st.st_mode, (int)st.st_nlink,
		 S_ISREG(st.st_mode) ? (long)st.st_size : 0L, data, link, rc == 0 ? (int)value_bytes : 0, value);
}

static int
by_name(const void *a, const void *b)
{
	return strcmp(((const struct dirent *)a)->d_name, ((const struct dirent *)b)->d_name);
}

/** All of @dir and of the directory "d" in it. */
static char *
picture(dfs_obj_t *dir, char *text, size_t room)
{
	struct dirent entries[32];
	daos_anchor_t anchor = {0};
	uint32_t      nr = 0, got;

	while (!daos_anchor_is_eof(&anchor)) {
		got = ARRAY_NR(entries) - nr;
		assert_int_equal(dfs_readdir(fs, dir, &anchor, &got, entries + nr), 0);
		nr += got;
	}
	qsort(entries, nr, sizeof(entries[0]), by_name);
	text[0] = '\0';
	for (uint32_t i = 0; i < nr; i++) {
		size_t     len = strlen(text);
		dfs_obj_t *sub;

		describe(dir, entries[i].d_name, text + len, room - len);
		if (strcmp(entries[i].d_name, "d") != 0 || dfs_lookup_rel(fs, dir, "d", O_RDONLY, &sub, NULL, NULL) != 0)
			continue;
		len = strlen(text);
		(void)picture(sub, text + len, room - len);
		assert_int_equal(dfs_release(sub), 0);
	}
	return text;
}

static bool linked; /* a has a second name, h */

static int
link_a(const char *name)
{
	dfs_obj_t *file;
	int        rc = dfs_lookup_rel(fs, top, "a", O_RDWR, &file, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_hard_link(fs, file, top, name);
	(void)dfs_release(file);
	return rc;
}

/** Files a and b, a link l, an empty directory e, and a directory d with a file i. */
static void
top_make(void)
{
	dfs_obj_t *d;

	assert_int_equal(dfs_open(fs, NULL, "top", S_IFDIR | 0755, O_CREAT | O_EXCL | O_RDWR, 0, 0, NULL, &top), 0);
	write_file(top, "a", "of a");
	write_file(top, "b", "what b has");
	assert_int_equal(dfs_open(fs, top, "l", S_IFLNK, O_CREAT | O_EXCL, 0, 0, "b", &d), 0);
	assert_int_equal(dfs_release(d), 0);
	assert_int_equal(dfs_mkdir(fs, top, "e", 0700, 0), 0);
	assert_int_equal(dfs_open(fs, top, "d", S_IFDIR | 0755, O_CREAT | O_EXCL | O_RDWR, 0, 0, NULL, &d), 0);
	write_file(d, "i", "inside");
	assert_int_equal(dfs_release(d), 0);
	if (linked)
		assert_int_equal(link_a("h"), 0);
	first_nr = 0;
	remember("a");
	remember("b");
	remember("l");
	remember("e");
	remember("d");
}

static void
top_drop(void)
{
	assert_int_equal(dfs_release(top), 0);
	assert_int_equal(dfs_remove(fs, NULL, "top", true, NULL), 0);
}

/* ---- what is asked for ---- */

static int
with_file(const char *name, int (*fn)(dfs_obj_t *file))
{
	dfs_obj_t *file;
	int        rc = dfs_open(fs, top, name, S_IFREG, O_RDWR, 0, 0, NULL, &file);

	if (rc != 0)
		return rc;
	rc = fn(file);
	(void)dfs_release(file);
	return rc;
}

static int
ask_create(void)
{
	dfs_obj_t *file;
	int        rc = dfs_open(fs, top, "new", S_IFREG | 0600, O_CREAT | O_RDWR, 0, 0, NULL, &file);

	return rc != 0 ? rc : dfs_release(file);
}

static int
ask_mkdir(void)
{
	return dfs_mkdir(fs, top, "new", 0700, 0);
}

static int
ask_symlink(void)
{
	dfs_obj_t *link;
	int        rc = dfs_open(fs, top, "new", S_IFLNK, O_CREAT | O_EXCL, 0, 0, "nowhere", &link);

	return rc != 0 ? rc : dfs_release(link);
}

static int
ask_rename(void)
{
	return dfs_move(fs, top, "a", top, "new", NULL);
}

static int
ask_replace(void)
{
	return dfs_move(fs, top, "a", top, "b", NULL);
}

static int
ask_replace_link(void)
{
	return dfs_move(fs, top, "a", top, "l", NULL);
}

static int
ask_replace_dir(void)
{
	return dfs_move(fs, top, "d", top, "e", NULL);
}

static int
ask_move_in(void)
{
	dfs_obj_t *d;
	int        rc = dfs_lookup_rel(fs, top, "d", O_RDWR, &d, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_move(fs, top, "a", d, "i", NULL);
	(void)dfs_release(d);
	return rc;
}

static int
ask_exchange(void)
{
	return dfs_exchange(fs, top, "a", top, "l");
}

static int
ask_remove(void)
{
	return dfs_remove(fs, top, "a", false, NULL);
}

static int
ask_remove_dir(void)
{
	return dfs_remove(fs, top, "e", false, NULL);
}

static int
ask_chmod(void)
{
	return dfs_chmod(fs, top, "a", 0444);
}

static int
set_attribute(dfs_obj_t *file)
{
	return dfs_setxattr(fs, file, "user.of", "x", 1, XATTR_REPLACE);
}

static int
ask_setxattr(void)
{
	return with_file("a", set_attribute);
}

static int
remove_attribute(dfs_obj_t *file)
{
	return dfs_removexattr(fs, file, "user.of");
}

static int
ask_removexattr(void)
{
	return with_file("a", remove_attribute);
}

static int
cut(dfs_obj_t *file)
{
	return dfs_punch(fs, file, 2, DFS_MAX_FSIZE);
}

static int
ask_truncate(void)
{
	return with_file("a", cut);
}

static int
lengthen(dfs_obj_t *file)
{
	return dfs_extend(fs, file, 100);
}

static int
ask_extend(void)
{
	return with_file("a", lengthen);
}

static int
overwrite(dfs_obj_t *file)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, "more than before", 16);
	return dfs_write(fs, file, &sgl, 0, NULL);
}

static int
ask_write(void)
{
	return with_file("a", overwrite);
}

static int
ask_hard_link(void)
{
	return link_a("new");
}

static int
ask_remove_second(void)
{
	return dfs_remove(fs, top, "h", false, NULL);
}

static const struct change {
	const char *name;
	int (*ask)(void);
} changes[] = {
	{"create a file", ask_create},
	{"make a directory", ask_mkdir},
	{"make a link", ask_symlink},
	{"rename", ask_rename},
	{"rename onto a file", ask_replace},
	{"rename onto a link", ask_replace_link},
	{"rename a directory onto another", ask_replace_dir},
	{"move onto a file elsewhere", ask_move_in},
	{"exchange a file and a link", ask_exchange},
	{"remove a file", ask_remove},
	{"remove a directory", ask_remove_dir},
#define NAMES_NR 11u /* up to here */
	{"make a hard link", ask_hard_link},
	{"change the mode", ask_chmod},
	{"set an attribute", ask_setxattr},
	{"remove an attribute", ask_removexattr},
	{"cut a file", ask_truncate},
	{"lengthen a file", ask_extend},
	{"write", ask_write},
};

/* ---- the test ---- */

#define PICTURE 4096

/** Returns false when the call was not reached: all have failed once. */
static bool
fail_once(const struct change *change, uint32_t call, int der, const char *before, const char *after)
{
	char now[PICTURE];
	bool reached;
	int  rc;

	top_make();
	assert_string_equal(picture(top, now, sizeof(now)), before);
	storage = (typeof(storage)){.on = true, .at = call, .rc = der};
	rc = change->ask();
	storage.on = false;
	reached = storage.calls >= call;
	(void)picture(top, now, sizeof(now));
	if (rc == 0)
		assert_string_equal(now, after);
	else
		assert_int_equal(rc, daos_der2errno(der));
	if (strcmp(now, after) != 0) {
		assert_string_equal(now, before);
		assert_int_equal(change->ask(), 0);
		assert_string_equal(picture(top, now, sizeof(now)), after);
	}
	top_drop();
	return reached;
}

static void
each_call_fails(int der)
{
	char before[PICTURE], after[PICTURE];

	for (uint32_t i = 0; i < ARRAY_NR(changes); i++) {
		uint32_t call = 1;

		print_message("%s\n", changes[i].name);
		top_make();
		(void)picture(top, before, sizeof(before));
		assert_int_equal(changes[i].ask(), 0);
		(void)picture(top, after, sizeof(after));
		assert_string_not_equal(before, after);
		top_drop();
		while (fail_once(&changes[i], call, der, before, after))
			call++;
		assert_true(call > 1);
	}
}

static void
test_no_space(void **state)
{
	each_call_fails(-DER_NOSPACE);
}

static void
test_input_output_errors(void **state)
{
	each_call_fails(-DER_IO);
}

static void
test_errors_with_hard_links(void **state)
{
	linked = true;
	each_call_fails(-DER_IO);
	linked = false;
}

/* ---- two at the same time ---- */

/** How the directory looks then, and what both were told. */
struct outcome {
	char text[PICTURE];
	int  first_rc, second_rc;
};

static void
one_after_the_other(const struct change *first, const struct change *second, struct outcome *ret)
{
	top_make();
	ret->first_rc = first->ask();
	ret->second_rc = second->ask();
	(void)picture(top, ret->text, sizeof(ret->text));
	top_drop();
}

static bool
is_same(const struct outcome *now, int rc, int other_rc, const char *text)
{
	return rc == now->first_rc && other_rc == now->second_rc && strcmp(now->text, text) == 0;
}

/** @other happens within @change, before its call number @call. Returns false when there is no such call. */
static bool
meet(const struct change *change, const struct change *other, uint32_t call, const struct outcome *change_first,
     const struct outcome *other_first)
{
	char now[PICTURE];
	int  rc;

	top_make();
	storage = (typeof(storage)){.on = true, .at = call, .between = other->ask};
	rc = change->ask();
	if (storage.on) {
		storage.on = false;
		top_drop();
		return false;
	}
	(void)picture(top, now, sizeof(now));
	if (!is_same(change_first, rc, storage.between_rc, now) && !is_same(other_first, storage.between_rc, rc, now)) {
		print_error("%s (%d), and before its call %u: %s (%d)\n%s", change->name, rc, call, other->name, storage.between_rc,
			    now);
		print_error("one after the other: (%d, %d)\n%s", change_first->first_rc, change_first->second_rc,
			    change_first->text);
		print_error("or: (%d, %d)\n%s", other_first->second_rc, other_first->first_rc, other_first->text);
		fail();
	}
	top_drop();
	return true;
}

static void
meet_at_each_call(const struct change *a, const struct change *b)
{
	static struct outcome ab, ba;
	uint32_t              call = 1;

	one_after_the_other(a, b, &ab);
	one_after_the_other(b, a, &ba);
	while (meet(a, b, call, &ab, &ba))
		call++;
	assert_true(call > 1);
}

/** Changes of names that meet come out as if one had followed the other. */
static void
test_names_that_meet(void **state)
{
	for (uint32_t i = 0; i < NAMES_NR; i++)
		for (uint32_t k = 0; k < NAMES_NR; k++)
			meet_at_each_call(&changes[i], &changes[k]);
}

/** No change is lost when the entry moves to its table, and no name when they are counted. */
static void
test_hard_links_that_meet(void **state)
{
	static const struct change link = {"make a hard link", ask_hard_link};
	static const struct change unlink = {"remove the second name", ask_remove_second};
	static const struct change others[] = {
		{"make a hard link", ask_hard_link},
		{"change the mode", ask_chmod},
		{"set an attribute", ask_setxattr},
		{"remove a file", ask_remove},
	};

	for (uint32_t i = 0; i < ARRAY_NR(others); i++) {
		meet_at_each_call(&link, &others[i]);
		meet_at_each_call(&others[i], &link);
		linked = true;
		meet_at_each_call(&unlink, &others[i]);
		linked = false;
	}
}

/* ---- */

static int
start(void **state)
{
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1, .dev_bytes = 512u << 20});
	tc_pool_create(tc, "pool", NULL);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(dfs_cont_create_with_label(poh, "cont", NULL, NULL, &coh, &fs), 0);
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_no_space),
		cmocka_unit_test(test_input_output_errors),
		cmocka_unit_test(test_errors_with_hard_links),
		cmocka_unit_test(test_names_that_meet),
		cmocka_unit_test(test_hard_links_that_meet),
	};

	return cmocka_run_group_tests_name("dfs/faults", tests, start, stop);
}
