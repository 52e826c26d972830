/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Hard links in libdfs, and what else reads entries. */
#include "dfs/dfs_internal.h"

#include <daos/dfs_lib_int.h>
#include "dfs_mounted.h"

static void
make_pair(const char *first, const char *second)
{
	dfs_obj_t *file;

	mounted_make(first, S_IFREG | 0644, NULL);
	mounted_write(first, "data");
	file = mounted_open(first, O_RDWR);
	assert_int_equal(dfs_hard_link(m.fs, file, NULL, second + 1), 0);
	assert_int_equal(dfs_release(file), 0);
}

static struct stat
stat_of(const char *name)
{
	struct stat st;

	assert_int_equal(dfs_stat(m.fs, NULL, name, &st), 0);
	return st;
}

static unsigned
version_of(dfs_t *fs)
{
	uint8_t     bytes[2];
	d_iov_t     dkey, iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = 2, .iod_nr = 1};

	d_iov_set(&dkey, DFS_SB_DKEY, strlen(DFS_SB_DKEY));
	d_iov_set(&iod.iod_name, "DFS_SB_VERSION", strlen("DFS_SB_VERSION"));
	d_iov_set(&iov, bytes, sizeof(bytes));
	assert_int_equal(daos_obj_fetch(fs->super_oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL), 0);
	return bytes[0];
}

static void
older_clients_are_kept_out(void **state)
{
	daos_handle_t coh;
	dfs_obj_t    *file;
	dfs_t        *fs;

	assert_int_equal(dfs_cont_create_with_label(m.poh, "new", NULL, NULL, &coh, &fs), 0);
	assert_int_equal(dfs_open(fs, NULL, "a", S_IFREG | 0600, O_CREAT | O_RDWR, 0, 0, NULL, &file), 0);
	assert_int_equal(dfs_hard_link(fs, &fs->root, NULL, "b"), EISDIR);
	assert_int_equal(dfs_hard_link(fs, file, NULL, ".."), EINVAL);
	assert_int_equal(version_of(fs), 2);
	assert_int_equal(dfs_hard_link(fs, file, NULL, "b"), 0);
	assert_int_equal(version_of(fs), 3);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static void
handles_find_the_entry(void **state)
{
	dfs_obj_t  *files[4];
	char        buf[16];
	daos_size_t bytes = sizeof(buf);
	struct stat st;

	mounted_make("/a", S_IFREG | 0644, NULL);
	for (size_t i = 0; i < ARRAY_NR(files); i++)
		files[i] = mounted_open("/a", O_RDWR);
	assert_int_equal(dfs_setxattr(m.fs, files[0], "user.k", "v", 1, 0), 0);
	assert_int_equal(dfs_hard_link(m.fs, files[0], NULL, "a"), EEXIST);
	assert_int_equal(dfs_hard_link(m.fs, files[0], NULL, "b"), 0);
	assert_int_equal(dfs_listxattr(m.fs, files[1], buf, &bytes), 0);
	assert_int_equal(bytes, sizeof("user.k"));
	assert_int_equal(dfs_getxattr(m.fs, files[2], "user.k", NULL, &bytes), 0);
	assert_int_equal(bytes, 1);
	mounted_remove("/a");
	assert_int_equal(dfs_ostat(m.fs, files[3], &st), 0);
	assert_int_equal(st.st_nlink, 1);
	mounted_remove("/b");
	assert_int_equal(dfs_hard_link(m.fs, files[0], NULL, "c"), ENOENT);
	for (size_t i = 0; i < ARRAY_NR(files); i++)
		assert_int_equal(dfs_release(files[i]), 0);
}

static void
data_goes_with_the_last_name(void **state)
{
	dfs_obj_t  *file;
	daos_size_t size;

	make_pair("/a", "/b");
	file = mounted_open("/a", O_RDWR);
	assert_int_equal(dfs_move(m.fs, NULL, "a", NULL, "b", NULL), 0);
	assert_int_equal(stat_of("a").st_nlink, 2);
	mounted_make("/plain", S_IFREG | 0644, NULL);
	assert_int_equal(dfs_move(m.fs, NULL, "plain", NULL, "a", NULL), 0);
	assert_string_equal(mounted_read("/a"), "");
	assert_string_equal(mounted_read("/b"), "data");
	assert_int_equal(dfs_move(m.fs, NULL, "a", NULL, "b", NULL), 0);
	assert_int_equal(dfs_get_size(m.fs, file, &size), 0);
	assert_int_equal(size, 0);
	assert_int_equal(dfs_release(file), 0);
	mounted_remove("/b");
}

static uint32_t
listed_after(time_t sec)
{
	daos_anchor_t   anchor = DAOS_ANCHOR_INIT;
	dfs_pipeline_t *pipe;
	struct dirent   dirs[4];
	uint32_t        nr = ARRAY_NR(dirs);

	assert_int_equal(dfs_pipeline_create(m.fs, (dfs_predicate_t){.dp_newer = sec}, DFS_FILTER_NEWER, &pipe), 0);
	assert_int_equal(dfs_readdir_with_filter(m.fs, &m.fs->root, pipe, &anchor, &nr, dirs, NULL, NULL, NULL), 0);
	assert_int_equal(dfs_pipeline_destroy(pipe), 0);
	return nr;
}

static void
filters_see_links(void **state)
{
	make_pair("/a", "/b");
	assert_int_equal(listed_after(1), 2);
	assert_int_equal(listed_after(stat_of("a").st_ctime), 0);
	mounted_remove("/a");
	mounted_remove("/b");
}

static void
limits_and_damage(void **state)
{
	const struct dfs_entry wrong = {.mode = 0644, .link_nr = DFS_LINK_NR_MAX};
	struct dfs_row         row;
	struct stat            st;
	dfs_obj_t             *file;

	make_pair("/a", "/b");
	file = mounted_open("/a", O_RDWR);
	assert_int_equal(dfs_obj_change(m.fs, file, DFS_FIELD(MODE) | DFS_FIELD(LINK_NR), &wrong), 0);
	assert_int_equal(dfs_stat(m.fs, NULL, "a", &st), EIO);
	assert_int_equal(dfs_obj_fix_type(m.fs, NULL, "b"), 0);
	assert_int_equal(dfs_hard_link(m.fs, file, NULL, "c"), EMLINK);
	assert_int_equal(dfs_row_open(m.fs, DFS_ROW_ENTRY, stat_of("a").st_ino, &row), 0);
	assert_int_equal(dfs_entry_remove(row.oh, DAOS_TX_NONE, row.key), 0);
	dfs_row_close(&row);
	assert_int_equal(dfs_stat(m.fs, NULL, "a", &st), EIO);
	assert_int_equal(dfs_obj_fix_type(m.fs, NULL, "a"), 0);
	assert_int_equal(dfs_stat(m.fs, NULL, "a", &st), ENOENT);
	assert_int_equal(dfs_remove(m.fs, NULL, "b", false, NULL), 0);
	assert_int_equal(dfs_release(file), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(older_clients_are_kept_out),
		cmocka_unit_test(handles_find_the_entry),
		cmocka_unit_test(data_goes_with_the_last_name),
		cmocka_unit_test(filters_see_links),
		cmocka_unit_test(limits_and_damage),
	};

	return cmocka_run_group_tests_name("dfs/links", tests, mounted_start, mounted_stop);
}
