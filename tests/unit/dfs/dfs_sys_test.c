/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files by path (daos_fs_sys.h), mounts by name, paths that stand for containers, and what is asked of whole containers. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <daos.h>
#include <daos_fs.h>
#include <daos_fs_sys.h>
#include <daos_uns.h>
#include "testcluster.h"

static struct testcluster *tc;
static daos_handle_t       poh, coh;
static dfs_sys_t          *sys;

static int
start(void **state)
{
	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2, .dev_bytes = 512u << 20});
	tc_pool_create(tc, "pool", NULL);
	assert_int_equal(client_default_init(tc_client_attr(tc)), 0);
	assert_int_equal(dfs_init(), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(dfs_cont_create_with_label(poh, "cont", NULL, NULL, &coh, NULL), 0);
	assert_int_equal(dfs_sys_mount(poh, coh, O_RDWR, 0, &sys), 0);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	assert_int_equal(dfs_sys_umount(sys), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(dfs_fini(), 0);
	assert_int_equal(client_default_fini(), 0);
	tc_stop(tc);
	return 0;
}

static void
fill(dfs_sys_t *fs, const char *path, const char *text)
{
	daos_size_t size = strlen(text);
	dfs_obj_t  *f;

	assert_int_equal(dfs_sys_open(fs, path, S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &f), 0);
	assert_int_equal(dfs_sys_write(fs, f, text, 0, &size, NULL), 0);
	assert_int_equal(size, strlen(text));
	assert_int_equal(dfs_sys_close(f), 0);
}

static void
expect(dfs_sys_t *fs, const char *path, const char *text)
{
	char        buf[64];
	daos_size_t size = sizeof(buf);
	dfs_obj_t  *f;

	assert_int_equal(dfs_sys_open(fs, path, S_IFREG, O_RDONLY, 0, 0, NULL, &f), 0);
	assert_int_equal(dfs_sys_read(fs, f, buf, 0, &size, NULL), 0);
	assert_int_equal(size, strlen(text));
	assert_memory_equal(buf, text, size);
	assert_int_equal(dfs_sys_close(f), 0);
}

/** A directory has one file, with this in it. */
static void
expect_only(const char *dir, const char *text)
{
	struct dirent *entry;
	char           path[512];
	DIR           *d;

	assert_int_equal(dfs_sys_opendir(sys, dir, 0, &d), 0);
	assert_int_equal(dfs_sys_readdir(sys, d, &entry), 0);
	assert_non_null(entry);
	snprintf(path, sizeof(path), "%s/%s", dir, entry->d_name);
	expect(sys, path, text);
	assert_int_equal(dfs_sys_readdir(sys, d, &entry), 0);
	assert_null(entry);
	assert_int_equal(dfs_sys_closedir(d), 0);
}

/* ---- by path ---- */

static void
names_by_path(void **state)
{
	daos_obj_id_t oid = {0};
	struct stat   st;

	(void)state;
	assert_int_equal(dfs_sys_mkdir(sys, "/d", 0750, 0), 0);
	assert_int_equal(dfs_sys_mkdir(sys, "/d", 0750, 0), EEXIST);
	assert_int_equal(dfs_sys_mkdir(sys, "/", 0750, 0), EEXIST);
	assert_int_equal(dfs_sys_mkdir(sys, "/none/d", 0750, 0), ENOENT);
	assert_int_equal(dfs_sys_mkdir(sys, "d", 0750, 0), EINVAL);
	assert_int_equal(dfs_sys_stat(sys, "/d", 0, &st), 0);
	assert_int_equal(st.st_mode, S_IFDIR | 0750);
	fill(sys, "/d/f", "text");
	expect(sys, "/d/f", "text");
	expect(sys, "//d/../d/./f", "text");
	assert_int_equal(dfs_sys_remove(sys, "/d", false, NULL), ENOTEMPTY);
	assert_int_equal(dfs_sys_remove_type(sys, "/d/f", false, S_IFDIR, NULL), ENOTDIR);
	assert_int_equal(dfs_sys_remove_type(sys, "/d", true, S_IFREG, NULL), EINVAL);
	assert_int_equal(dfs_sys_remove_type(sys, "/d/f", false, S_IFREG, &oid), 0);
	assert_true(oid.hi != 0);
	assert_int_equal(dfs_sys_remove(sys, "/d/f", false, NULL), ENOENT);
	assert_int_equal(dfs_sys_remove(sys, "/", true, NULL), EBUSY);
	assert_int_equal(dfs_sys_remove(sys, "/d/", false, NULL), 0);
	assert_int_equal(dfs_sys_stat(sys, "/d", 0, &st), ENOENT);
}

static void
attributes_by_path(void **state)
{
	struct stat st;
	char        list[32];
	daos_size_t size;

	(void)state;
	fill(sys, "/f", "123456");
	assert_int_equal(dfs_sys_symlink(sys, "f", "/link"), 0);
	assert_int_equal(dfs_sys_chmod(sys, "/link", 0600), 0);
	assert_int_equal(dfs_sys_chown(sys, "/link", 11, 12, 0), 0);
	assert_int_equal(dfs_sys_chown(sys, "/link", 13, (gid_t)-1, O_NOFOLLOW), 0);
	assert_int_equal(dfs_sys_stat(sys, "/f", 0, &st), 0);
	assert_int_equal(st.st_mode, S_IFREG | 0600);
	assert_int_equal(st.st_uid, 11);
	assert_int_equal(st.st_gid, 12);
	assert_int_equal(dfs_sys_stat(sys, "/link", O_NOFOLLOW, &st), 0);
	assert_int_equal(st.st_uid, 13);
	st.st_size = 3;
	assert_int_equal(dfs_sys_setattr(sys, "/link", &st, DFS_SET_ATTR_SIZE, 0), 0);
	expect(sys, "/f", "123");
	assert_int_equal(dfs_sys_setxattr(sys, "/f", "user.a", "1", 1, 0, 0), 0);
	size = sizeof(list);
	assert_int_equal(dfs_sys_listxattr(sys, "/link", list, &size, 0), 0);
	assert_int_equal(size, 7);
	assert_string_equal(list, "user.a");
	size = sizeof(list);
	assert_int_equal(dfs_sys_listxattr(sys, "/link", list, &size, O_NOFOLLOW), 0);
	assert_int_equal(size, 0);
	assert_int_equal(dfs_sys_removexattr(sys, "/link", "user.a", 0), 0);
	assert_int_equal(dfs_sys_removexattr(sys, "/f", "user.a", 0), ENOENT);
	assert_int_equal(dfs_sys_remove(sys, "/link", false, NULL), 0);
	assert_int_equal(dfs_sys_remove(sys, "/f", false, NULL), 0);
}

static void
directories_by_path(void **state)
{
	enum { NR = 300 };
	bool           seen[NR] = {false};
	struct dirent *entry;
	char           path[32];
	DIR           *dir;
	int            nr = 0, n;

	(void)state;
	assert_int_equal(dfs_sys_mkdir(sys, "/many", 0755, 0), 0);
	for (int i = 0; i < NR; i++) {
		snprintf(path, sizeof(path), "/many/%d", i);
		assert_int_equal(dfs_sys_mknod(sys, path, S_IFREG | 0644, 0, 0), 0);
	}
	assert_int_equal(dfs_sys_opendir(sys, "/many/7", 0, &dir), ENOTDIR);
	assert_int_equal(dfs_sys_opendir(sys, "/none", 0, &dir), ENOENT);
	assert_int_equal(dfs_sys_opendir(sys, "/many", 0, &dir), 0);
	while (dfs_sys_readdir(sys, dir, &entry) == 0 && entry != NULL) {
		n = atoi(entry->d_name);
		assert_in_range(n, 0, NR - 1);
		assert_false(seen[n]);
		seen[n] = true;
		nr++;
	}
	assert_null(entry);
	assert_int_equal(nr, NR);
	assert_int_equal(dfs_sys_readdir(sys, dir, &entry), 0);
	assert_null(entry);
	assert_int_equal(dfs_sys_closedir(dir), 0);
	assert_int_equal(dfs_sys_closedir(NULL), EINVAL);
	assert_int_equal(dfs_sys_remove(sys, "/many", true, NULL), 0);
}

static void
mounts_have_a_prefix_and_are_shared(void **state)
{
	d_iov_t    glob = {0};
	dfs_sys_t *other;
	dfs_t     *base;
	dfs_attr_t attr;

	(void)state;
	fill(sys, "/shared", "by all");
	assert_int_equal(dfs_sys_set_prefix(sys, "/mnt"), 0);
	expect(sys, "/mnt/shared", "by all");
	assert_int_equal(dfs_sys_access(sys, "/shared", F_OK, 0), EINVAL);
	assert_int_equal(dfs_sys_set_prefix(sys, NULL), 0);
	assert_int_equal(dfs_sys2base(sys, &base), 0);
	assert_int_equal(dfs_query(base, &attr), 0);
	assert_int_equal(dfs_sync(base), 0);
	assert_int_equal(dfs_sync(NULL), EINVAL);

	assert_int_equal(dfs_sys_local2global(sys, &glob), 0);
	glob.iov_buf = malloc(glob.iov_buf_len);
	assert_int_equal(dfs_sys_local2global(sys, &glob), 0);
	assert_int_equal(dfs_sys_global2local(poh, coh, 0, 0, glob, &other), 0);
	expect(other, "/shared", "by all");
	assert_int_equal(dfs_sys_mkdir(other, "/d", 0755, 0), 0); /* it may do what the first may */
	assert_int_equal(dfs_sys_remove(sys, "/d", false, NULL), 0);
	assert_int_equal(dfs_sys_disconnect(other), EINVAL); /* it was not connected by name */
	assert_int_equal(dfs_sys_umount(other), 0);
	free(glob.iov_buf);

	assert_int_equal(dfs_sys_mount(poh, coh, O_RDONLY, DFS_SYS_NO_CACHE, &other), 0);
	expect(other, "/shared", "by all");
	assert_int_equal(dfs_sys_remove(other, "/shared", false, NULL), EPERM);
	assert_int_equal(dfs_sys_umount(other), 0);
	assert_int_equal(dfs_sys_mount(poh, coh, O_RDONLY, 0, NULL), EINVAL);
	assert_int_equal(dfs_sys_remove(sys, "/shared", false, NULL), 0);
}

/* ---- by name ---- */

static void
mounts_by_name(void **state)
{
	daos_handle_t ph, ch;
	d_iov_t       glob = {0};
	dfs_sys_t    *fs;
	dfs_t        *a, *b, *all;

	(void)state;
	assert_int_equal(dfs_connect("pool", NULL, "new", O_RDWR, NULL, &a), ENOENT);
	assert_int_equal(dfs_connect("pool", NULL, "new", O_RDONLY | O_CREAT, NULL, &a), EINVAL);
	assert_int_equal(dfs_connect("pool", NULL, "new", O_RDWR | O_CREAT, NULL, &a), 0);
	assert_int_equal(dfs_connect("pool", NULL, "new", O_RDWR, NULL, &b), 0);
	assert_int_equal(dfs_destroy("pool", NULL, "new", 0, NULL), EBUSY);
	assert_int_equal(dfs_pool_get(a, &ph), 0);
	assert_int_equal(dfs_cont_get(a, &ch), 0);
	assert_int_equal(daos_pool_query(ph, NULL, NULL, NULL, NULL), 0);
	assert_int_equal(daos_cont_query(ch, NULL, NULL, NULL), 0);
	assert_int_equal(dfs_umount(a), EINVAL); /* it was connected by name */
	assert_int_equal(dfs_disconnect(a), EBUSY);
	assert_int_equal(dfs_cont_put(a, ph), EINVAL);
	assert_int_equal(dfs_cont_put(a, ch), 0);
	assert_int_equal(dfs_pool_put(a, ph), 0);
	assert_int_equal(dfs_disconnect(a), 0);
	assert_int_equal(dfs_mkdir(b, NULL, "still", 0755, 0), 0);

	assert_int_equal(dfs_local2global_all(b, &glob), 0);
	glob.iov_buf = malloc(glob.iov_buf_len);
	assert_int_equal(dfs_local2global_all(b, &glob), 0);
	assert_int_equal(dfs_global2local_all(O_RDWR, glob, &all), 0);
	assert_int_equal(dfs_access(all, NULL, "still", F_OK), 0);
	assert_int_equal(dfs_disconnect(all), 0);
	free(glob.iov_buf);
	assert_int_equal(dfs_disconnect(b), 0);

	assert_int_equal(dfs_sys_connect("pool", NULL, "new", O_RDWR, 0, NULL, &fs), 0);
	assert_int_equal(dfs_sys_access(fs, "/still", F_OK, 0), 0);
	assert_int_equal(dfs_sys_umount(fs), EINVAL);
	assert_int_equal(dfs_sys_disconnect(fs), 0);
	assert_int_equal(dfs_destroy("pool", NULL, "new", 0, NULL), 0);
	assert_int_equal(dfs_destroy("pool", NULL, "new", 0, NULL), ENOENT);
}

static void
paths_that_stand_for_containers(void **state)
{
	char              *uri;
	char               dir[] = "/tmp/duns_test_XXXXXX", made[64], linked[64];
	struct duns_attr_t attr = {.da_type = DAOS_PROP_CO_LAYOUT_POSIX}, found = {0};
	int                rc;

	(void)state;
	assert_non_null(mkdtemp(dir));
	snprintf(made, sizeof(made), "%s/made", dir);
	snprintf(linked, sizeof(linked), "%s/linked", dir);
	rc = duns_create_path(poh, made, &attr);
	if (rc == ENOTSUP) { /* no extended attributes on /tmp */
		assert_int_equal(rmdir(dir), 0);
		skip();
	}
	assert_int_equal(rc, 0);
	assert_int_equal(duns_link_cont(poh, "none", linked), ENOENT);
	assert_int_equal(duns_link_cont(poh, attr.da_cont, made), EEXIST);
	assert_int_equal(duns_link_cont(poh, attr.da_cont, linked), 0);
	strcat(linked, "/below");
	assert_int_equal(duns_resolve_path(linked, &found), ENOENT);
	assert_int_equal(mkdir(linked, 0700), 0);
	assert_int_equal(duns_resolve_path(linked, &found), 0);
	assert_string_equal(found.da_cont, attr.da_cont);
	assert_string_equal(found.da_rel_path, "/below");
	duns_destroy_attr(&found);
	assert_int_equal(rmdir(linked), 0);
	*strrchr(linked, '/') = '\0';
	assert_int_equal(duns_destroy_path(poh, dir), ENODATA);
	assert_true(asprintf(&uri, "daos://pool/%s/old", attr.da_cont) > 0);
	assert_int_equal(duns_destroy_path(poh, uri), EINVAL);
	free(uri);
	assert_int_equal(duns_destroy_path(poh, made), 0);
	assert_int_equal(access(made, F_OK), -1);
	assert_int_equal(duns_destroy_path(poh, linked), ENOENT); /* its container is gone */
	assert_int_equal(rmdir(linked), 0);
	assert_int_equal(rmdir(dir), 0);
}

/* ---- containers and objects ---- */

/** Standard output of dfs_cont_scan(). */
static void
scan(const char *name, char *ret_text, size_t room)
{
	FILE *out = tmpfile();
	int   saved = dup(1);

	fflush(stdout);
	assert_true(dup2(fileno(out), 1) == 1);
	assert_int_equal(dfs_cont_scan(poh, "cont", 0, name), 0);
	fflush(stdout);
	assert_true(dup2(saved, 1) == 1);
	close(saved);
	assert_int_equal(fseek(out, 0, SEEK_SET), 0);
	ret_text[fread(ret_text, 1, room - 1, out)] = '\0';
	fclose(out);
}

static void
containers_are_counted_and_given_away(void **state)
{
	char        text[1024];
	struct stat st;

	(void)state;
	assert_int_equal(dfs_sys_mkdir_p(sys, "/a/b", 0755, 0), 0);
	fill(sys, "/a/b/one", "12345");
	fill(sys, "/a/two", "123456789");
	scan(NULL, text, sizeof(text));
	assert_non_null(strstr(text, " 4 scanned objects\n"));
	assert_non_null(strstr(text, " 14 bytes of total data\n"));
	scan("/a/b", text, sizeof(text));
	assert_non_null(strstr(text, " 1 files\n"));
	assert_int_equal(dfs_cont_scan(poh, "cont", 0, "/a/two"), ENOTDIR);
	assert_int_equal(dfs_cont_scan(poh, "none", 0, NULL), ENOENT);
	assert_int_equal(dfs_cont_scan(poh, NULL, 0, NULL), EINVAL);
	assert_int_equal(dfs_cont_set_owner(coh, "somebody@", 1234, NULL, (gid_t)-1), 0);
	assert_int_equal(dfs_sys_stat(sys, "/", 0, &st), 0);
	assert_int_equal(st.st_uid, 1234);
	assert_int_equal(st.st_gid, getegid());
	assert_int_equal(dfs_cont_set_owner(coh, "no such user@", (uid_t)-1, NULL, 0), ENOENT);
	assert_int_equal(dfs_sys_remove(sys, "/a", true, NULL), 0);
}

/** Take a name out of the root directory as a crash might; what it stood for stays. */
static void
lose(const char *name)
{
	daos_handle_t oh;
	daos_obj_id_t oid;
	daos_key_t    dkey;
	dfs_obj_t    *root;
	dfs_t        *fs;

	assert_int_equal(dfs_sys2base(sys, &fs), 0);
	assert_int_equal(dfs_lookup(fs, "/", O_RDWR, &root, NULL, NULL), 0);
	assert_int_equal(dfs_obj2id(root, &oid), 0);
	assert_int_equal(dfs_release(root), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	d_iov_set(&dkey, (void *)name, strlen(name));
	assert_int_equal(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
lost_files_get_a_name(void **state)
{
	(void)state;
	fill(sys, "/lost", "but not gone");
	fill(sys, "/kept", "");
	lose("lost");
	assert_int_equal(dfs_cont_check(poh, "cont", DFS_CHECK_PRINT, NULL), 0);
	assert_int_equal(dfs_sys_umount(sys), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(dfs_cont_check(poh, "cont", DFS_CHECK_RELINK | DFS_CHECK_REMOVE, NULL), EINVAL);
	assert_int_equal(dfs_cont_check(poh, "cont", DFS_CHECK_RELINK, "a/b"), EINVAL);
	assert_int_equal(dfs_cont_check(poh, "none", 0, NULL), ENOENT);
	assert_int_equal(dfs_cont_check(poh, "cont", DFS_CHECK_VERIFY, NULL), 0);
	assert_int_equal(dfs_cont_check(poh, "cont", DFS_CHECK_RELINK, "found"), 0);
	assert_int_equal(dfs_cont_check(poh, "cont", DFS_CHECK_RELINK, "found"), EEXIST);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(dfs_sys_mount(poh, coh, O_RDWR, 0, &sys), 0);
	expect_only("/lost+found/found", "but not gone");
	assert_int_equal(dfs_sys_remove(sys, "/lost+found", true, NULL), 0);
	assert_int_equal(dfs_sys_remove(sys, "/kept", false, NULL), 0);
}

static int
note(dfs_t *dfs, dfs_obj_t *dir, const char name[], void *arg)
{
	unsigned *seen = arg;

	*seen |= 1u << (name[0] - '0');
	return name[0] == '9' ? 77 : 0;
}

static void
objects_by_handle(void **state)
{
	daos_anchor_t  anchor = {0};
	daos_obj_id_t  oid;
	dfs_obj_info_t info;
	dfs_obj_t     *dir, *file, *moved;
	daos_size_t    size;
	uint32_t       nr = 16;
	unsigned       seen = 0;
	dfs_t         *fs;
	char           path[] = "/dir/0";
	struct stat    st;

	(void)state;
	assert_int_equal(dfs_sys2base(sys, &fs), 0);
	assert_int_equal(dfs_sys_mkdir(sys, "/dir", 0755, 0), 0);
	assert_int_equal(dfs_lookup(fs, "/dir", O_RDWR, &dir, NULL, NULL), 0);
	for (; path[5] < '6'; path[5]++)
		fill(sys, path, "sized");
	assert_int_equal(dfs_iterate(fs, dir, &anchor, &nr, 100, note, &seen), E2BIG);
	assert_int_equal(dfs_iterate(fs, dir, &anchor, &nr, 4096, note, &seen), 0);
	assert_int_equal(nr, 6);
	assert_int_equal(seen, 0x3f);
	fill(sys, "/dir/9", "");
	anchor = (daos_anchor_t){0};
	assert_int_equal(dfs_iterate(fs, dir, &anchor, &nr, 4096, note, &seen), 77);

	assert_int_equal(dfs_lookup_rel(fs, dir, "3", O_RDWR, &file, NULL, NULL), 0);
	assert_int_equal(dfs_obj2id(file, &oid), 0);
	assert_int_equal(dfs_get_size_by_oid(fs, oid, 0, &size), 0);
	assert_int_equal(size, 5);
	assert_int_equal(dfs_obj2id(dir, &oid), 0);
	assert_int_equal(dfs_get_size_by_oid(fs, oid, 0, &size), EINVAL);

	/* what another process renamed is found again */
	assert_int_equal(dfs_move(fs, dir, "3", NULL, "three", NULL), 0);
	assert_int_equal(dfs_ostat(fs, file, &st), 0);
	assert_int_equal(st.st_size, 5);
	assert_int_equal(dfs_lookup(fs, "/three", O_RDWR, &moved, NULL, NULL), 0);
	assert_int_equal(dfs_update_parent(file, moved, "a/b"), EINVAL);
	assert_int_equal(dfs_update_parent(file, moved, "three"), 0);
	assert_int_equal(dfs_ostat(fs, file, &st), 0);
	assert_int_equal(dfs_release(moved), 0);

	assert_int_equal(dfs_obj_set_oclass(fs, file, 0, OC_S2), ENOTSUP);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_obj_set_oclass(fs, dir, 0, OC_S2), 0);
	fill(sys, "/dir/wide", "x");
	assert_int_equal(dfs_lookup(fs, "/dir/wide", O_RDONLY, &file, NULL, NULL), 0);
	assert_int_equal(dfs_obj_get_info(fs, file, &info), 0);
	assert_int_equal(info.doi_oclass_id, OC_S2);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_release(dir), 0);
	assert_int_equal(dfs_sys_remove(sys, "/dir", true, NULL), 0);
	assert_int_equal(dfs_sys_remove(sys, "/three", false, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_by_path),
		cmocka_unit_test(attributes_by_path),
		cmocka_unit_test(directories_by_path),
		cmocka_unit_test(mounts_have_a_prefix_and_are_shared),
		cmocka_unit_test(mounts_by_name),
		cmocka_unit_test(paths_that_stand_for_containers),
		cmocka_unit_test(containers_are_counted_and_given_away),
		cmocka_unit_test(objects_by_handle),
		cmocka_unit_test(lost_files_get_a_name),
	};

	return cmocka_run_group_tests_name("dfs sys", tests, start, stop);
}
