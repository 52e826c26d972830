/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What libdfs answers where there is nothing to do, nothing to find, or no room: as public DAOS does. */
#include "dfs_mounted.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define NR 1500 /* more than one request lists */

static int
count(dfs_t *fs, dfs_obj_t *obj, const char name[], void *arg)
{
	++*(int *)arg;
	return 0;
}

static void
no_entries_wanted(void **state)
{
	dfs_obj_t    *dir = mounted_open("/", O_RDONLY), *file;
	daos_anchor_t anchor = {0};
	struct dirent ent;
	uint32_t      nr = 0;

	mounted_make("/f", S_IFREG | 0600, NULL);
	file = mounted_open("/f", O_RDONLY);
	assert_int_equal(dfs_readdir(m.fs, dir, &anchor, &nr, NULL), 0);
	assert_int_equal(dfs_readdirplus(m.fs, dir, &anchor, &nr, NULL, NULL), 0);
	assert_int_equal(dfs_iterate(m.fs, dir, &anchor, &nr, 1000, NULL, NULL), 0);
	nr = 1;
	assert_int_equal(dfs_iterate(m.fs, dir, &anchor, &nr, 0, NULL, NULL), 0);
	assert_int_equal(dfs_readdir(m.fs, dir, &anchor, &nr, NULL), EINVAL);
	assert_int_equal(dfs_readdir(m.fs, file, &anchor, &nr, &ent), ENOTDIR);
	assert_int_equal(dfs_readdir(m.fs, NULL, &anchor, &nr, &ent), ENOTDIR);
	assert_int_equal(dfs_iterate(m.fs, dir, &anchor, &nr, 1000, NULL, NULL), 0); /* only counted */
	assert_int_equal(nr, 1);
	dfs_release(file);
	dfs_release(dir);
	mounted_remove("/f");
}

/** Fewer entries than there is room for: only at the end. */
static void
all_entries_at_once(void **state)
{
	static struct dirent ents[NR + 10];
	daos_anchor_t        anchor = {0}, again = {0};
	dfs_obj_t           *dir;
	uint32_t             nr = NR;
	char                 name[32];
	int                  seen = 0;

	mounted_make("/many", S_IFDIR | 0700, NULL);
	for (int i = 0; i < NR; i++) {
		snprintf(name, sizeof(name), "/many/%d", i);
		mounted_make(name, S_IFREG | 0600, NULL);
	}
	dir = mounted_open("/many", O_RDONLY);
	assert_int_equal(dfs_readdir(m.fs, dir, &anchor, &nr, ents), 0);
	assert_int_equal(nr, NR);
	nr = NR + 10;
	assert_int_equal(dfs_iterate(m.fs, dir, &again, &nr, sizeof(ents), count, &seen), 0);
	assert_int_equal(nr, NR);
	assert_int_equal(seen, NR);
	assert_true(daos_anchor_is_eof(&again));
	dfs_release(dir);
	assert_int_equal(dfs_remove(m.fs, NULL, "many", true, NULL), 0);
}

static void
links(void **state)
{
	dfs_obj_info_t info;
	dfs_obj_t     *link;
	daos_size_t    bytes = 5;
	char           text[16] = "XXXXXXXXXXXXXXX";

	mounted_make("/l", S_IFLNK | 0777, "some/where");
	assert_int_equal(dfs_lookup(m.fs, "/l", O_RDONLY | O_NOFOLLOW, &link, NULL, NULL), 0);
	assert_int_equal(dfs_get_symlink_value(link, text, &bytes), 0);
	assert_string_equal(text, "some");
	assert_int_equal(bytes, 11);
	assert_int_equal(dfs_obj_get_info(m.fs, link, &info), 0);
	assert_int_equal(info.doi_oclass_id, 0);
	dfs_release(link);
	mounted_remove("/l");
}

static void
other_types(void **state)
{
	dfs_obj_t *obj;

	mounted_make("/d", S_IFDIR | 0700, NULL);
	mounted_make("/f", S_IFREG | 0600, NULL);
	assert_int_equal(dfs_open(m.fs, NULL, "d", S_IFREG, O_RDONLY, 0, 0, NULL, &obj), EINVAL);
	assert_int_equal(dfs_open(m.fs, NULL, "f", S_IFDIR, O_RDONLY, 0, 0, NULL, &obj), ENOTDIR);
	assert_int_equal(dfs_sys_open(m.sys, "/d", S_IFREG, O_RDONLY, 0, 0, NULL, &obj), EINVAL);
	assert_int_equal(dfs_sys_open(m.sys, "/f", S_IFDIR, O_RDONLY, 0, 0, NULL, &obj), EINVAL);
	assert_int_equal(dfs_sys_open(m.sys, "/d", S_IFDIR, O_RDONLY, 0, 0, NULL, &obj), 0);
	dfs_release(obj);
	assert_int_equal(dfs_sys_access(m.sys, "/f", R_OK, AT_EACCESS), ENOTSUP);
	mounted_remove("/d");
	mounted_remove("/f");
}

static void
mounted_to_read(void **state)
{
	dfs_t *fs;

	assert_int_equal(dfs_mount(m.poh, m.coh, O_RDONLY, &fs), 0);
	assert_int_equal(dfs_sync(fs), EPERM);
	assert_int_equal(dfs_sync(m.fs), 0);
	assert_int_equal(dfs_umount(fs), 0);
}

int
main(void)
{
	static const struct CMUnitTest tests[] = {cmocka_unit_test(no_entries_wanted), cmocka_unit_test(all_entries_at_once),
						  cmocka_unit_test(links), cmocka_unit_test(other_types),
						  cmocka_unit_test(mounted_to_read)};

	return cmocka_run_group_tests_name("dfs answers", tests, mounted_start, mounted_stop);
}
