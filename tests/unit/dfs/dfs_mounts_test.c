/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What an open finds and makes, file systems that are made as said, and what is mounted or linked by names. */
#include "dfs_mounted.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <daos_uns.h>
#include "base/prop_table.h"

/* ---- one name ---- */

static const struct {
	const char *path;
	mode_t      type;
} there[] = {{"/file", S_IFREG}, {"/dir", S_IFDIR}, {"/link", S_IFLNK}, {"/fifo", S_IFIFO}, {"/none", 0}};

/** What open() says of something that is there, when @want is wanted. */
static int
type_rc(mode_t want, mode_t have)
{
	if (want == have)
		return 0;
	return want == S_IFDIR ? ENOTDIR : EINVAL; /* a link is not followed here */
}

static int
expected(mode_t want, mode_t have, int flags)
{
	if (have == 0)
		return flags & O_CREAT ? 0 : ENOENT;
	if ((flags & O_CREAT) && ((flags & O_EXCL) || (want != S_IFREG && want != S_IFDIR))) /* others are made, not opened */
		return EEXIST;
	return type_rc(want, have);
}

static void
each_type_with_each_flag(void **state)
{
	static const int    flags[] = {0, O_CREAT, O_CREAT | O_EXCL, O_TRUNC, O_CREAT | O_TRUNC};
	static const mode_t wanted[] = {S_IFREG, S_IFDIR, S_IFLNK, S_IFIFO};

	for (size_t i = 0; i < ARRAY_NR(there); i++)
		for (size_t k = 0; k < ARRAY_NR(flags); k++)
			for (size_t w = 0; w < ARRAY_NR(wanted); w++) {
				int         want = expected(wanted[w], there[i].type, flags[k]), rc;
				dfs_obj_t  *obj;
				struct stat st;

				if (there[i].type != 0)
					mounted_make(there[i].path, there[i].type | 0600, "file");
				if (there[i].type == S_IFREG)
					mounted_write(there[i].path, "data");
				rc = dfs_open(m.fs, NULL, there[i].path + 1, wanted[w] | 0600, flags[k] | O_RDWR, 0, 0, "file",
					      &obj);
				if (rc != want)
					fail_msg("%s as %o with %o: %d, not %d", there[i].path, wanted[w], flags[k], rc, want);
				if (rc == 0)
					assert_int_equal(dfs_release(obj), 0);
				if (there[i].type == 0 && rc != 0)
					continue;
				assert_int_equal(dfs_sys_stat(m.sys, there[i].path, O_NOFOLLOW, &st), 0);
				assert_int_equal(st.st_mode & S_IFMT, there[i].type == 0 ? wanted[w] : there[i].type);
				if (there[i].type == S_IFREG)
					assert_int_equal(st.st_size, rc == 0 && (flags[k] & O_TRUNC) ? 0 : 4);
				mounted_remove(there[i].path);
			}
}

/* ---- made as said ---- */

static uint64_t
prop_of(daos_handle_t coh, uint32_t type)
{
	daos_prop_t *prop = daos_prop_alloc(1);
	uint64_t     value;

	prop->dpp_entries[0].dpe_type = type;
	assert_int_equal(daos_cont_query(coh, NULL, prop, NULL), 0);
	value = prop->dpp_entries[0].dpe_val;
	daos_prop_free(prop);
	return value;
}

/** Properties of the caller's go along, but those that make it a file system. */
static void
properties_of_file_systems(void **state)
{
	struct daos_prop_entry given[] = {{.dpe_type = DAOS_PROP_CO_LAYOUT_TYPE, .dpe_val = DAOS_PROP_CO_LAYOUT_HDF5},
					  {.dpe_type = DAOS_PROP_CO_SNAPSHOT_MAX, .dpe_val = 7}};
	daos_prop_t            props = {.dpp_nr = ARRAY_NR(given), .dpp_entries = given};
	dfs_attr_t             attr = {.da_props = &props}, got;
	daos_handle_t          coh;
	dfs_t                 *fs;
	uuid_t                 uuid;

	assert_int_equal(dfs_cont_create(m.poh, &uuid, &attr, &coh, &fs), 0);
	assert_int_equal(prop_of(coh, DAOS_PROP_CO_LAYOUT_TYPE), DAOS_PROP_CO_LAYOUT_POSIX);
	assert_int_equal(prop_of(coh, DAOS_PROP_CO_SNAPSHOT_MAX), 7);
	assert_int_equal(dfs_query(fs, &got), 0);
	assert_int_equal(got.da_chunk_size, DFS_DEFAULT_CHUNK_SIZE);
	assert_int_equal(got.da_mode, DFS_RELAXED);
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	given[1] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_REDUN_FAC, .dpe_val = 3}; /* there is one node */
	assert_int_equal(dfs_cont_create_with_label(m.poh, "safe", &attr, NULL, NULL, NULL), EINVAL);
	assert_int_equal(daos_cont_open(m.poh, "safe", DAOS_COO_RO, &coh, NULL, NULL), -DER_NONEXIST);
}

/* ---- by names ---- */

static void
snapshots_by_name(void **state)
{
	daos_epoch_t epoch;
	d_iov_t      glob = {0};
	dfs_sys_t   *sys, *copy;
	struct stat  st;
	dfs_t       *fs;

	assert_int_equal(client_default_init(tc_client_attr(m.tc)), 0);
	assert_int_equal(dfs_init(), 0);
	mounted_make("/kept", S_IFREG | 0600, NULL);
	assert_int_equal(daos_cont_create_snap(m.coh, &epoch, "then", NULL), 0);
	mounted_remove("/kept");
	for (int i = 0; i < 2; i++) { /* by its name, by its epoch */
		assert_int_equal(dfs_connect_snap("pool", NULL, "cont", O_RDONLY, i == 0 ? 0 : epoch, i == 0 ? "then" : NULL, &fs),
				 0);
		assert_int_equal(dfs_stat(fs, NULL, "kept", &st), 0);
		assert_int_equal(dfs_mkdir(fs, NULL, "new", 0700, 0), EPERM);
		assert_int_equal(dfs_disconnect(fs), 0);
	}
	assert_int_equal(dfs_connect_snap("pool", NULL, "cont", O_RDONLY, 0, "now", &fs), ENOENT);
	assert_int_equal(dfs_connect_snap("pool", NULL, "cont", O_WRONLY, 0, "then", &fs), EINVAL);
	assert_int_equal(dfs_connect_snap("pool", NULL, "none", O_RDONLY, 0, "then", &fs), ENOENT);

	assert_int_equal(dfs_sys_connect("pool", NULL, "cont", O_RDWR, 0, NULL, &sys), 0);
	assert_int_equal(dfs_sys_local2global_all(sys, &glob), 0);
	glob.iov_buf = malloc(glob.iov_buf_len);
	assert_int_equal(dfs_sys_local2global_all(sys, &glob), 0);
	assert_int_equal(dfs_sys_global2local_all(O_RDWR, 0, glob, &copy), 0);
	assert_int_equal(dfs_sys_mkdir(copy, "/shared", 0700, 0), 0);
	assert_int_equal(dfs_sys_stat(sys, "/shared", 0, &st), 0);
	assert_int_equal(dfs_sys_umount(copy), EINVAL);
	assert_int_equal(dfs_sys_disconnect(copy), 0);
	assert_int_equal(dfs_sys_remove(sys, "/shared", false, NULL), 0);
	assert_int_equal(dfs_sys_disconnect(sys), 0);
	free(glob.iov_buf);
	assert_int_equal(dfs_fini(), 0);
	assert_int_equal(dfs_connect("pool", NULL, "cont", O_RDONLY, NULL, &fs), EACCES);
	assert_int_equal(client_default_fini(), 0);
}

static daos_size_t
cont_nr(void)
{
	daos_size_t nr = 0;

	assert_int_equal(daos_pool_list_cont(m.poh, &nr, NULL, NULL), 0);
	return nr;
}

/** A container that is no file system is stood for by a file. What cannot be made leaves neither. */
static void
paths_of_other_layouts(void **state)
{
	struct duns_attr_t attr = {.da_type = DAOS_PROP_CO_LAYOUT_HDF5}, found = {0};
	char               dir[] = "/tmp/duns_test_XXXXXX", path[64];
	daos_size_t        before = cont_nr();
	struct stat        st;
	int                rc;

	assert_non_null(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/data", dir);
	assert_int_equal(duns_resolve_path(path, &attr), ENOENT);
	assert_int_equal(attr.da_type, DAOS_PROP_CO_LAYOUT_HDF5); /* what it was told stays */
	rc = duns_create_path(m.poh, path, &attr);
	if (rc == ENOTSUP) { /* no extended attributes on /tmp */
		assert_int_equal(rmdir(dir), 0);
		assert_int_equal(cont_nr(), before);
		skip();
	}
	assert_int_equal(rc, 0);
	assert_int_equal(cont_nr(), before + 1);
	assert_int_equal(lstat(path, &st), 0);
	assert_true(S_ISREG(st.st_mode));
	assert_int_equal(duns_resolve_path(path, &found), 0);
	assert_int_equal(found.da_type, DAOS_PROP_CO_LAYOUT_HDF5);
	assert_string_equal(found.da_cont, attr.da_cont);
	duns_destroy_attr(&found);
	assert_int_equal(duns_create_path(m.poh, path, &attr), EEXIST);
	assert_int_equal(duns_destroy_path(m.poh, path), 0);
	assert_int_equal(lstat(path, &st), -1);
	snprintf(path, sizeof(path), "%s/none/data", dir);
	assert_int_equal(duns_create_path(m.poh, path, &attr), ENOENT);
	attr.da_type = DAOS_PROP_CO_LAYOUT_POSIX;
	snprintf(attr.da_hints, sizeof(attr.da_hints), "file:huge");
	snprintf(path, sizeof(path), "%s/wrong", dir);
	assert_int_equal(duns_create_path(m.poh, path, &attr), EINVAL);
	attr.da_type = DAOS_PROP_CO_LAYOUT_UNKNOWN;
	assert_int_equal(duns_create_path(m.poh, path, &attr), EINVAL);
	assert_int_equal(cont_nr(), before);
	assert_int_equal(rmdir(dir), 0); /* nothing is left in it */
}

static void
containers_by_uri(void **state)
{
	struct duns_attr_t attr = {.da_type = DAOS_PROP_CO_LAYOUT_HDF5};
	daos_size_t        before = cont_nr();

	assert_int_equal(duns_create_path(m.poh, "daos://pool/by-uri", &attr), 0);
	assert_string_equal(attr.da_cont, "by-uri");
	assert_int_equal(cont_nr(), before + 1);
	assert_int_equal(duns_create_path(m.poh, "daos://pool/by-uri", &attr), EEXIST);
	assert_int_equal(duns_create_path(m.poh, "daos://pool", &attr), EINVAL);
	assert_int_equal(daos_cont_destroy(m.poh, "by-uri", 1, NULL), 0);
	attr.da_puuid[0] ^= 1; /* another pool than the one that is open */
	assert_int_equal(duns_create_path(m.poh, "/tmp/nowhere", &attr), EINVAL);
	assert_int_equal(cont_nr(), before);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_type_with_each_flag),
		cmocka_unit_test(properties_of_file_systems),
		cmocka_unit_test(snapshots_by_name),
		cmocka_unit_test(paths_of_other_layouts),
		cmocka_unit_test(containers_by_uri),
	};

	return cmocka_run_group_tests_name("dfs mounts", tests, mounted_start, mounted_stop);
}
