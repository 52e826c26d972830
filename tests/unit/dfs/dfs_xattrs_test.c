/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Extended attributes against a table in memory: set, asked for, removed, carried along by renames; and how many there may be. */
#include "dfs_mounted.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include "dfs/dfs_internal.h"
#include "object/obj_rpc.h"

#define FILES 3
#define NAMES 8
#define BYTES 40

/** What each file has: a length, or -1. */
static struct attrs {
	int  bytes[NAMES];
	char value[NAMES][BYTES];
} model[FILES];

static const char *const paths[FILES] = {"/0", "/1", "/2"};

static const char *
name_of(int i)
{
	static char names[NAMES][16];

	snprintf(names[i], sizeof(names[i]), "user.%.*s", i + 1, "abcdefgh"); /* one begins as the next does */
	return names[i];
}

static void
set(int file, int i)
{
	static const int flags[] = {0, 0, XATTR_CREATE, XATTR_REPLACE};
	int              how = flags[rand() % 4], bytes = rand() % BYTES;
	bool             is_there = model[file].bytes[i] >= 0;
	char             value[BYTES];
	int              want = how == XATTR_CREATE && is_there ? EEXIST : how == XATTR_REPLACE && !is_there ? ENOENT
													     : 0;

	for (int k = 0; k < bytes; k++)
		value[k] = (char)rand();
	assert_int_equal(dfs_sys_setxattr(m.sys, paths[file], name_of(i), value, (daos_size_t)bytes, how, 0), want);
	if (want != 0)
		return;
	model[file].bytes[i] = bytes;
	memcpy(model[file].value[i], value, (size_t)bytes);
}

/** With any room for the value: too little is told, and how much it takes. */
static void
check_one(int file, int i)
{
	int         bytes = model[file].bytes[i], want;
	char        value[BYTES];
	daos_size_t size = (daos_size_t)(rand() % (BYTES + 1)), room = size;

	want = bytes < 0 ? ENODATA : room >= (daos_size_t)bytes ? 0
			     : room == 0                        ? ERANGE
								: E2BIG;
	assert_int_equal(dfs_sys_getxattr(m.sys, paths[file], name_of(i), value, &size, 0), want);
	if (bytes >= 0)
		assert_int_equal(size, bytes);
	if (want == 0 && room > 0)
		assert_memory_equal(value, model[file].value[i], (size_t)bytes);
}

/** The list has the names of those that are there, each once. */
static void
check_list(int file)
{
	char        list[256];
	daos_size_t size = sizeof(list), found = 0;

	assert_int_equal(dfs_sys_listxattr(m.sys, paths[file], list, &size, 0), 0);
	for (int i = 0; i < NAMES; i++) {
		bool is_listed = false;

		for (const char *at = list; at < list + size; at += strlen(at) + 1)
			is_listed = is_listed || strcmp(at, name_of(i)) == 0;
		assert_int_equal(is_listed, model[file].bytes[i] >= 0);
		found += is_listed ? strlen(name_of(i)) + 1 : 0;
	}
	assert_int_equal(size, found);
}

/** Its attributes are the file's, not the name's. */
static void
rename_or_exchange(int file, int other)
{
	struct attrs moved = model[file];

	if (file == other)
		return;
	if (rand() % 2 == 0) {
		assert_int_equal(dfs_exchange(m.fs, NULL, paths[file] + 1, NULL, paths[other] + 1), 0);
		model[file] = model[other];
	} else {
		assert_int_equal(dfs_move(m.fs, NULL, paths[file] + 1, NULL, paths[other] + 1, NULL), 0);
		mounted_make(paths[file], S_IFREG | 0600, NULL);
		memset(model[file].bytes, -1, sizeof(model[file].bytes));
	}
	model[other] = moved;
}

static void
attributes_are_as_in_memory(void **state)
{
	srand(6);
	memset(model, -1, sizeof(model));
	for (int i = 0; i < FILES; i++)
		mounted_make(paths[i], S_IFREG | 0600, NULL);
	for (int step = 0; step < 1500; step++) {
		int file = rand() % FILES, i = rand() % NAMES, rc;

		switch (rand() % 10) {
		case 0:
			rename_or_exchange(file, rand() % FILES);
			break;
		case 1:
		case 2:
			rc = dfs_sys_removexattr(m.sys, paths[file], name_of(i), 0);
			assert_int_equal(rc, model[file].bytes[i] < 0 ? ENOENT : 0);
			model[file].bytes[i] = -1;
			break;
		default:
			set(file, i);
		}
		check_one(rand() % FILES, rand() % NAMES);
		check_list(file);
	}
	for (int i = 0; i < FILES; i++)
		mounted_remove(paths[i]);
}

/** More than are listed at a time, and each is there once. */
static void
hundreds_of_attributes(void **state)
{
	enum { NR = 300 };
	bool        seen[NR] = {false};
	char        name[32], list[16 * NR];
	daos_size_t size = 0, all = 0;
	int         nr = 0;

	mounted_make("/many", S_IFREG | 0600, NULL);
	for (int i = 0; i < NR; i++) {
		all += (daos_size_t)snprintf(name, sizeof(name), "user.number%d", i) + 1;
		assert_int_equal(dfs_sys_setxattr(m.sys, "/many", name, name, strlen(name), 0, 0), 0);
	}
	assert_int_equal(dfs_sys_listxattr(m.sys, "/many", NULL, &size, 0), ERANGE);
	assert_int_equal(size, all);
	size--;
	assert_int_equal(dfs_sys_listxattr(m.sys, "/many", list, &size, 0), ERANGE);
	assert_int_equal(dfs_sys_listxattr(m.sys, "/many", list, &size, 0), 0);
	for (const char *at = list; at < list + size; at += strlen(at) + 1, nr++) {
		int i = atoi(at + strlen("user.number"));

		assert_in_range(i, 0, NR - 1);
		assert_false(seen[i]);
		seen[i] = true;
	}
	assert_int_equal(nr, NR);
	assert_int_equal(dfs_move(m.fs, NULL, "many", NULL, "all", NULL), 0);
	assert_int_equal(dfs_sys_listxattr(m.sys, "/all", list, &size, 0), 0);
	assert_int_equal(size, all);
	mounted_remove("/all");
}

static void
attributes_add(const char *path, const char *prefix, int nr, size_t bytes)
{
	static char value[DFS_MAX_XATTR_LEN];
	dfs_obj_t  *file;

	mounted_make(path, S_IFREG | 0600, NULL);
	file = mounted_open(path, O_RDWR);
	for (int i = 0; i < nr; i++) {
		char name[16];

		snprintf(name, sizeof(name), "user.%s%04d", prefix, i);
		assert_int_equal(dfs_setxattr(m.fs, file, name, value, bytes, 0), 0);
	}
	assert_int_equal(dfs_release(file), 0);
}

static size_t
attribute_nr_of(const char *path)
{
	daos_size_t size = 0;

	assert_int_equal(dfs_sys_listxattr(m.sys, path, NULL, &size, 0), ERANGE);
	return size / sizeof("user.a0000");
}

/** Such a file cannot move, but it can go. */
static void
oversized_files_go(int nr, size_t bytes)
{
	attributes_add("/a", "a", nr, bytes);
	assert_int_equal(dfs_move(m.fs, NULL, "a", NULL, "b", NULL), EOVERFLOW);
	assert_int_equal(attribute_nr_of("/a"), nr);
	mounted_remove("/a");
	attributes_add("/a", "a", nr, bytes);
	attributes_add("/b", "b", 1, 1);
	assert_int_equal(dfs_move(m.fs, NULL, "b", NULL, "a", NULL), 0);
	assert_int_equal(attribute_nr_of("/a"), 1);
	mounted_remove("/a");
}

static void
more_attributes_than_one_update_takes(void **state)
{
	oversized_files_go(OBJ_IOD_NR_MAX + 1, 1);
}

static void
more_bytes_than_one_transaction_takes(void **state)
{
	oversized_files_go(OBJ_TX_BYTES_MAX / DFS_MAX_XATTR_LEN + 1, DFS_MAX_XATTR_LEN);
}

/** The number is that of docs/reference/limits.md. Half of the names are common to both files. */
static void
the_most_attributes_move(void **state)
{
	enum { NR = 4000 };
	dfs_obj_t *file;

	attributes_add("/a", "a", NR, 1);
	attributes_add("/b", "a", NR / 2, 2);
	assert_int_equal(dfs_exchange(m.fs, NULL, "a", NULL, "b"), 0);
	assert_int_equal(attribute_nr_of("/a"), NR / 2);
	assert_int_equal(dfs_move(m.fs, NULL, "b", NULL, "a", NULL), 0);
	file = mounted_open("/a", O_RDWR);
	assert_int_equal(dfs_hard_link(m.fs, file, NULL, "b"), 0);
	assert_int_equal(dfs_release(file), 0);
	mounted_remove("/a");
	assert_int_equal(attribute_nr_of("/b"), NR);
	mounted_remove("/b");
}

static void
names_of_attributes(void **state)
{
	char        name[DFS_MAX_XATTR_NAME + 2], list[DFS_MAX_XATTR_NAME + 1], value[4];
	daos_size_t size = sizeof(list);

	memset(name, 'n', sizeof(name));
	name[DFS_MAX_XATTR_NAME + 1] = '\0';
	mounted_make("/f", S_IFREG | 0600, NULL);
	assert_int_equal(dfs_sys_setxattr(m.sys, "/f", name, "1", 1, 0, 0), EINVAL);
	assert_int_equal(dfs_sys_removexattr(m.sys, "/f", name, 0), EINVAL);
	assert_int_equal(dfs_sys_getxattr(m.sys, "/f", name, value, &(daos_size_t){4}, 0), EINVAL);
	name[DFS_MAX_XATTR_NAME] = '\0';
	assert_int_equal(dfs_sys_setxattr(m.sys, "/f", name, "1", 1, 0, 0), 0);
	assert_int_equal(dfs_sys_listxattr(m.sys, "/f", list, &size, 0), 0);
	assert_int_equal(size, sizeof(list));
	assert_string_equal(list, name);
	assert_int_equal(dfs_sys_removexattr(m.sys, "/f", name, 0), 0);
	assert_int_equal(dfs_sys_setxattr(m.sys, "/f", "", "1", 1, 0, 0), EINVAL);
	assert_int_equal(dfs_sys_setxattr(m.sys, "/f", NULL, "1", 1, 0, 0), EINVAL);
	assert_int_equal(dfs_sys_setxattr(m.sys, "/f", "user.a", NULL, 1, 0, 0), EINVAL);
	assert_int_equal(dfs_sys_setxattr(m.sys, "/f", "user.a", "1", 1, XATTR_CREATE | XATTR_REPLACE, 0), EINVAL);
	mounted_remove("/f");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(attributes_are_as_in_memory),
		cmocka_unit_test(hundreds_of_attributes),
		cmocka_unit_test(more_attributes_than_one_update_takes),
		cmocka_unit_test(more_bytes_than_one_transaction_takes),
		cmocka_unit_test(the_most_attributes_move),
		cmocka_unit_test(names_of_attributes),
	};

	return cmocka_run_group_tests_name("dfs xattrs", tests, mounted_start, mounted_stop);
}
