/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** File systems with wrong bytes: what is refused, what is written anew, and files that lost their names. */
#include "dfs_mounted.h"

#include <endian.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <daos/dfs_lib_int.h>
#include "dfs/dfs_feature.h"
#include "dfs/check/dfs_tree.h"

/* ---- a container of its own for each test ---- */

static daos_handle_t             coh;
static struct daos_prop_co_roots roots;

/** A directory d with a file f, a link l and a FIFO p. */
static void
begin(void)
{
	dfs_sys_t *sys;
	dfs_obj_t *f;

	assert_int_equal(dfs_cont_create_with_label(m.poh, "sick", NULL, NULL, &coh, NULL), 0);
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(dfs_sys_mkdir(sys, "/d", 0750, 0), 0);
	assert_int_equal(dfs_sys_open(sys, "/d/f", S_IFREG | 0640, O_CREAT | O_RDWR, 0, 0, NULL, &f), 0);
	assert_int_equal(dfs_sys_write(sys, f, "data", 0, &(daos_size_t){4}, NULL), 0);
	assert_int_equal(dfs_release(f), 0);
	assert_int_equal(dfs_sys_symlink(sys, "f", "/d/l"), 0);
	assert_int_equal(dfs_sys_mknod(sys, "/d/p", S_IFIFO | 0600, 0, 0), 0);
	assert_int_equal(dfs_sys_umount(sys), 0);
	assert_int_equal(dfs_roots_query(coh, &roots), 0);
}

static void
end(void)
{
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_cont_destroy(m.poh, "sick", 0, NULL), 0);
}

static void
write_large_file(void)
{
	static char data[70000];
	dfs_sys_t  *sys;
	dfs_obj_t  *f;

	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(dfs_sys_open(sys, "/large", S_IFREG | 0640, O_CREAT | O_RDWR, 0, 0, NULL, &f), 0);
	assert_int_equal(dfs_sys_write(sys, f, data, 0, &(daos_size_t){sizeof(data)}, NULL), 0);
	assert_int_equal(dfs_release(f), 0);
	assert_int_equal(dfs_sys_umount(sys), 0);
}

/** @recx NULL: a single value */
static void
poke(daos_obj_id_t oid, const char *dkey, const char *akey, daos_recx_t *recx, const void *value, size_t bytes)
{
	daos_iod_t    iod = {.iod_type = recx == NULL ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
			     .iod_size = recx == NULL ? bytes : 1,
			     .iod_nr = 1,
			     .iod_recxs = recx};
	daos_key_t    key;
	d_iov_t       iov;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t oh;

	d_iov_set(&key, (void *)dkey, strlen(dkey));
	d_iov_set(&iod.iod_name, (void *)akey, strlen(akey));
	d_iov_set(&iov, (void *)value, bytes);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &key, 1, &iod, &sgl, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static void
poke_mode(daos_obj_id_t dir, const char *name, mode_t mode)
{
	uint32_t    le = htole32(mode);
	daos_recx_t recx;

	dfs_field_extent(DFS_F_MODE, &recx);
	poke(dir, name, DFS_INODE_AKEY, &recx, &le, sizeof(le));
}

/** A dkey is gone. */
static void
lose(daos_obj_id_t oid, const char *name)
{
	daos_handle_t oh;
	daos_key_t    dkey;

	d_iov_set(&dkey, (void *)name, strlen(name));
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	assert_int_equal(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dkey, NULL), 0);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

static int
try_mount(void)
{
	dfs_t *fs;
	int    rc = dfs_mount(m.poh, coh, O_RDONLY, &fs);

	return rc != 0 ? rc : dfs_umount(fs);
}

/** All is there again, and new files get chunks of that size. */
static void
check_whole(daos_size_t chunk)
{
	struct stat st;
	dfs_attr_t  attr;
	dfs_t      *fs;
	dfs_obj_t  *f;

	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	assert_int_equal(dfs_query(fs, &attr), 0);
	assert_int_equal(attr.da_chunk_size, chunk);
	assert_int_equal(dfs_lookup(fs, "/d/l", O_RDONLY, &f, NULL, &st), 0);
	assert_int_equal(st.st_mode, S_IFREG | 0640);
	assert_int_equal(st.st_size, 4);
	assert_int_equal(dfs_release(f), 0);
	assert_int_equal(dfs_umount(fs), 0);
}

/* ---- what a mount needs ---- */

static void
superblocks(void **state)
{
	static const struct {
		const char *akey;
		uint64_t    value;
		size_t      bytes;
		int         rc;
	} rows[] = {
		{"DFS_MAGIC", 1, 8, EINVAL},
		{"DFS_SB_VERSION", DFS_SB_VERSION + 1, 2, EPROTO},
		{"DFS_LAYOUT_VERSION", DFS_LAYOUT_VERSION + 1, 2, EPROTO},
		{"DFS_LAYOUT_VERSION", DFS_LAYOUT_VERSION - 1, 2, EPROTO},
		{"DFS_CHUNK_SIZE", 0, 8, EINVAL},
	};
	char       hints[DAOS_CONT_HINT_MAX_LEN] = "file:as large as can be";
	dfs_attr_t attr = {.da_chunk_size = 65536};

	begin();
	poke(roots.cr_oids[0], DFS_SB_DKEY, "DFS_HINTS", NULL, hints, sizeof(hints));
	check_whole(DFS_DEFAULT_CHUNK_SIZE); /* hints are no more than that */
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		uint64_t le = htole64(rows[i].value);

		poke(roots.cr_oids[0], DFS_SB_DKEY, rows[i].akey, NULL, &le, rows[i].bytes);
		assert_int_equal(try_mount(), rows[i].rc);
		assert_int_equal(dfs_recreate_sb(coh, &attr), 0);
		check_whole(65536);
	}
	write_large_file();
	lose(roots.cr_oids[0], DFS_SB_DKEY);
	assert_int_equal(try_mount(), ENOENT);
	for (daos_size_t size = 32768, longest; size <= 131072; size *= 2) {
		assert_int_equal(dfs_check_chunk_size(m.poh, coh, &size, &longest), size == 65536 ? 0 : ERANGE);
		assert_int_equal(longest, 65536);
	}
	assert_int_equal(dfs_recreate_sb(coh, NULL), 0);
	check_whole(DFS_DEFAULT_CHUNK_SIZE);
	snprintf(attr.da_hints, sizeof(attr.da_hints), "%s", hints);
	assert_int_equal(dfs_recreate_sb(coh, &attr), EINVAL);
	end();
}

/** The root's entry is lost, or something else's. */
static void
root_directories(void **state)
{
	begin();
	assert_int_equal(dfs_relink_root(coh), EEXIST); /* it is fine */
	lose(roots.cr_oids[0], DFS_ROOT_NAME);
	assert_int_equal(try_mount(), ENOENT);
	assert_int_equal(dfs_relink_root(coh), 0);
	check_whole(DFS_DEFAULT_CHUNK_SIZE);
	poke_mode(roots.cr_oids[0], DFS_ROOT_NAME, S_IFREG | 0700);
	assert_int_equal(try_mount(), EIO);
	assert_int_equal(dfs_relink_root(coh), 0);
	poke_mode(roots.cr_oids[0], DFS_ROOT_NAME, 0700); /* no type at all */
	assert_int_equal(try_mount(), EIO);
	assert_int_equal(dfs_relink_root(coh), 0);
	check_whole(DFS_DEFAULT_CHUNK_SIZE);
	end();
}

/* ---- entries ---- */

/** What the type was is seen by what there is; permissions stay. */
static void
types_of_entries(void **state)
{
	static const struct {
		const char *name;
		mode_t      wrong, right;
	} rows[] = {
		{"f", 0640, S_IFREG | 0640},
		{"f", S_IFDIR | 0640, S_IFREG | 0640},
		{"l", S_IFREG | 0777, S_IFLNK | 0777},
		{"p", S_IFSOCK | 0600, S_IFSOCK | 0600}, /* nothing tells these apart */
	};
	dfs_obj_t  *dir;
	struct stat st;
	dfs_t      *fs;

	begin();
	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	assert_int_equal(dfs_lookup(fs, "/d", O_RDWR, &dir, NULL, NULL), 0);
	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		poke_mode(dir->oid, rows[i].name, rows[i].wrong);
		assert_int_equal(dfs_obj_fix_type(fs, dir, rows[i].name), 0);
		assert_int_equal(dfs_stat(fs, dir, rows[i].name, &st), 0);
		assert_int_equal(st.st_mode, rows[i].right);
	}
	poke_mode(roots.cr_oids[1], "d", 0750);
	assert_int_equal(dfs_stat(fs, NULL, "d", &st), EIO);
	assert_int_equal(dfs_obj_fix_type(fs, NULL, "d"), 0);
	assert_int_equal(dfs_stat(fs, NULL, "d", &st), 0);
	assert_int_equal(st.st_mode, S_IFDIR | 0750);
	assert_int_equal(dfs_obj_fix_type(fs, NULL, "none"), ENOENT);
	assert_int_equal(dfs_obj_fix_type(fs, NULL, "a/b"), EINVAL);
	assert_int_equal(dfs_release(dir), 0);
	assert_int_equal(dfs_umount(fs), 0);
	check_whole(DFS_DEFAULT_CHUNK_SIZE);
	end();
}

/* ---- files that no name leads to ---- */

#define BYTES 20000u /* more than two chunks of 8192 */

static const char *
pattern(void)
{
	static char text[BYTES];

	for (size_t i = 0; i < BYTES; i++)
		text[i] = (char)('a' + i % 23);
	return text;
}

/** Names below @path, and whether one of them is a file with the pattern. */
static uint32_t
count(dfs_sys_t *sys, const char *path, bool *ret_has_pattern)
{
	struct dirent *entry;
	uint32_t       nr = 0;
	DIR           *dir;

	*ret_has_pattern = false;
	assert_int_equal(dfs_sys_opendir(sys, path, 0, &dir), 0);
	while (dfs_sys_readdir(sys, dir, &entry) == 0 && entry != NULL) {
		char        name[512], *buf = calloc(1, BYTES + 1);
		daos_size_t bytes = BYTES + 1;
		dfs_obj_t  *f;

		nr++;
		snprintf(name, sizeof(name), "%s/%s", path, entry->d_name);
		assert_int_equal(dfs_sys_open(sys, name, 0, O_RDONLY, 0, 0, NULL, &f), 0);
		if (S_ISREG(f->mode)) {
			assert_int_equal(dfs_sys_read(sys, f, buf, 0, &bytes, NULL), 0);
			*ret_has_pattern = *ret_has_pattern || (bytes == BYTES && memcmp(buf, pattern(), BYTES) == 0);
		}
		assert_int_equal(dfs_release(f), 0);
		free(buf);
	}
	assert_int_equal(dfs_sys_closedir(dir), 0);
	return nr;
}

static void
check(uint64_t flags, const char *name)
{
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(dfs_cont_check(m.poh, "sick", flags, name), 0);
	assert_int_equal(daos_cont_open(m.poh, "sick", DAOS_COO_RW, &coh, NULL, NULL), 0);
}

/** A lost directory comes back with what is in it, a lost file with its data, though only its entry knew the chunk size. */
static void
lost_objects(void **state)
{
	dfs_sys_t *sys;
	dfs_obj_t *f;
	bool       has_pattern;

	begin();
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(dfs_sys_open(sys, "/chunks", S_IFREG | 0600, O_CREAT | O_RDWR, 0, 8192, NULL, &f), 0);
	assert_int_equal(dfs_sys_write(sys, f, pattern(), 0, &(daos_size_t){BYTES}, NULL), 0);
	assert_int_equal(dfs_release(f), 0);
	assert_int_equal(dfs_sys_umount(sys), 0);
	check(DFS_CHECK_RELINK, "nothing");
	lose(roots.cr_oids[1], "chunks");
	lose(roots.cr_oids[1], "d");
	check(DFS_CHECK_PRINT, NULL); /* which changes nothing */
	check(DFS_CHECK_RELINK, "found");
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(count(sys, "/lost+found/nothing", &has_pattern), 0);
	assert_int_equal(count(sys, "/lost+found/found", &has_pattern), 2);
	assert_true(has_pattern);
	assert_int_equal(dfs_sys_umount(sys), 0);
	lose(roots.cr_oids[1], "lost+found");
	check(DFS_CHECK_REMOVE, NULL);
	check(DFS_CHECK_RELINK, "after");
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(count(sys, "/lost+found/after", &has_pattern), 0);
	assert_int_equal(dfs_sys_umount(sys), 0);
	end();
}

/** What a damaged entry names is not lost, nor what is in it: once the entry is mended, all is there. */
static void
damaged_entries_are_no_loss(void **state)
{
	daos_obj_id_t nothing = {.lo = htole64(77), .hi = htole64(0x7fffffffffffffff)};
	daos_recx_t   recx;
	dfs_sys_t    *sys;
	dfs_t        *fs;
	bool          has_pattern;

	begin();
	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	assert_int_equal(dfs_mkdir(fs, NULL, "self", 0700, 0), 0);
	assert_int_equal(dfs_mkdir(fs, NULL, "nowhere", 0700, 0), 0);
	assert_int_equal(dfs_umount(fs), 0);
	dfs_field_extent(DFS_F_OID, &recx);
	poke(roots.cr_oids[1], "self", DFS_INODE_AKEY, &recx,
	     &(daos_obj_id_t){.lo = htole64(roots.cr_oids[1].lo), .hi = htole64(roots.cr_oids[1].hi)}, recx.rx_nr);
	poke(roots.cr_oids[1], "nowhere", DFS_INODE_AKEY, &recx, &nothing, recx.rx_nr);
	poke_mode(roots.cr_oids[1], "self", 0700);
	poke_mode(roots.cr_oids[1], "nowhere", 0700);
	poke_mode(roots.cr_oids[1], "d", 0750);
	check(DFS_CHECK_REMOVE, NULL);
	check(DFS_CHECK_RELINK, "found");
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(count(sys, "/lost+found/found", &has_pattern), 0);
	assert_int_equal(dfs_sys2base(sys, &fs), 0);
	assert_int_equal(dfs_obj_fix_type(fs, NULL, "d"), 0);
	assert_int_equal(dfs_sys_umount(sys), 0);
	check_whole(DFS_DEFAULT_CHUNK_SIZE);
	end();
}

/** The walk ends at a directory that does not open. The objects that it has not reached are not lost. */
static void
a_broken_walk_below_a_damaged_entry_removes_nothing(void **state)
{
	daos_obj_id_t nothing = {.lo = htole64(77), .hi = htole64(0x7fffffffffffffff)}, d;
	daos_recx_t   recx;
	dfs_sys_t    *sys;
	dfs_obj_t    *obj;
	dfs_t        *fs;
	struct stat   st;
	int           rc;

	begin();
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(dfs_sys2base(sys, &fs), 0);
	assert_int_equal(dfs_sys_mkdir(sys, "/d/intact", 0700, 0), 0);
	assert_int_equal(dfs_sys_open(sys, "/d/intact/f", S_IFREG | 0600, O_CREAT | O_RDWR, 0, 0, NULL, &obj), 0);
	assert_int_equal(dfs_sys_write(sys, obj, "data", 0, &(daos_size_t){4}, NULL), 0);
	assert_int_equal(dfs_release(obj), 0);
	assert_int_equal(dfs_lookup(fs, "/d", O_RDONLY, &obj, NULL, NULL), 0);
	assert_int_equal(dfs_obj2id(obj, &d), 0);
	assert_int_equal(dfs_release(obj), 0);
	dfs_field_extent(DFS_F_OID, &recx);
	for (int i = 0; i < 2; i++) { /* In either order of the walk, one of them comes before "intact". */
		const char *path = i == 0 ? "/d/a" : "/d/z";

		assert_int_equal(dfs_sys_mkdir(sys, path, 0700, 0), 0);
		poke(d, path + strlen("/d/"), DFS_INODE_AKEY, &recx, &nothing, recx.rx_nr);
	}
	assert_int_equal(dfs_sys_umount(sys), 0);
	poke_mode(roots.cr_oids[1], "d", 0750);

	assert_int_equal(daos_cont_close(coh, NULL), 0);
	rc = dfs_cont_check(m.poh, "sick", DFS_CHECK_REMOVE, NULL);
	assert_int_equal(daos_cont_open(m.poh, "sick", DAOS_COO_RW, &coh, NULL, NULL), 0);
	poke_mode(roots.cr_oids[1], "d", S_IFDIR | 0750);
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(dfs_sys_stat(sys, "/d/intact/f", 0, &st), 0);
	assert_int_equal(st.st_size, 4);
	assert_int_equal(rc, EINVAL);
	assert_int_equal(dfs_sys_umount(sys), 0);
	end();
}

static int
count_files(dfs_t *fs, const struct dfs_tree_item *item, void *arg)
{
	struct stat st;

	assert_false(item->closes_loop);
	if (strcmp(item->name, "f") == 0 && dfs_stat(fs, item->dir, "f", &st) == 0 && st.st_size == 4)
		*(unsigned *)arg += 1;
	return 0;
}

/** Moves a directory of the root as older releases did, without a look at the ancestors. */
static void
move_unchecked(dfs_t *fs, const char *name, dfs_obj_t *new_parent)
{
	struct dfs_entry entry;

	assert_int_equal(dfs_entry_fetch(fs->root.oh, name, false, &entry), 0);
	assert_int_equal(dfs_entry_insert(new_parent->oh, name, &entry), 0);
	assert_int_equal(dfs_entry_remove(fs->root.oh, DAOS_TX_NONE, name), 0);
}

/** Clients of older releases can move two directories into each other. */
static void
directories_in_a_loop(void **state)
{
	dfs_sys_t *sys;
	dfs_obj_t *d, *e;
	dfs_t     *fs;
	unsigned   file_nr = 0;

	begin();
	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	assert_int_equal(dfs_open(fs, NULL, "d", S_IFDIR, O_RDWR, 0, 0, NULL, &d), 0);
	assert_int_equal(dfs_open(fs, NULL, "e", S_IFDIR | 0700, O_CREAT | O_RDWR, 0, 0, NULL, &e), 0);
	assert_int_equal(dfs_move(fs, NULL, "d", e, "d", NULL), 0);
	assert_int_equal(dfs_move(fs, NULL, "e", d, "e", NULL), EINVAL);
	move_unchecked(fs, "e", d);
	assert_int_equal(dfs_mkdir(fs, NULL, "outside", 0700, 0), 0);
	assert_int_equal(dfs_move(fs, NULL, "outside", d, "outside", NULL), ENOENT);
	assert_int_equal(dfs_release(d), 0);
	assert_int_equal(dfs_release(e), 0);
	assert_int_equal(dfs_umount(fs), 0);
	check(DFS_CHECK_PRINT, NULL);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(dfs_cont_check(m.poh, "sick", DFS_CHECK_REMOVE, NULL), ELOOP);
	assert_int_equal(daos_cont_open(m.poh, "sick", DAOS_COO_RW, &coh, NULL, NULL), 0);
	check(DFS_CHECK_RELINK, "found");
	check(DFS_CHECK_REMOVE, NULL);
	assert_int_equal(dfs_sys_mount(m.poh, coh, O_RDWR, 0, &sys), 0);
	assert_int_equal(dfs_sys2base(sys, &fs), 0);
	assert_int_equal(dfs_tree_each(fs, &fs->root, count_files, &file_nr), 0);
	assert_int_equal(file_nr, 1);
	assert_int_equal(dfs_sys_umount(sys), 0);
	end();
}

static int
stat_file(dfs_t *fs, const struct dfs_tree_item *item, void *ret_st)
{
	return S_ISREG(item->entry->mode) && item->entry->chunk_size == 5000 ? dfs_stat(fs, item->dir, item->name, ret_st) : 0;
}

/** The chunk size of this sparse file cannot be guessed. */
static void
a_file_with_hard_links_returns_with_its_own_entry(void **state)
{
	struct stat st = {0};
	d_iov_t     iov = {"end", 3, 3};
	dfs_obj_t  *file;
	dfs_t      *fs;

	begin();
	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	assert_int_equal(dfs_open(fs, NULL, "one", S_IFREG | 0754, O_CREAT | O_RDWR, 0, 5000, NULL, &file), 0);
	assert_int_equal(dfs_write(fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 12000, NULL), 0);
	assert_int_equal(dfs_hard_link(fs, file, NULL, "two"), 0);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_umount(fs), 0);
	lose(roots.cr_oids[1], "one");
	lose(roots.cr_oids[1], "two");
	check(DFS_CHECK_RELINK, "found");
	check(DFS_CHECK_REMOVE, NULL);
	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	assert_int_equal(dfs_tree_each(fs, &fs->root, stat_file, &st), 0);
	assert_true(st.st_size == 12003 && st.st_mode == (S_IFREG | 0754) && st.st_nlink == 1);
	assert_int_equal(dfs_umount(fs), 0);
	end();
}

/* ---- buckets with object lock ---- */

static void
check_read_only(dfs_t *fs)
{
	struct stat st = {.st_size = 0};
	char        byte = 'x';
	d_iov_t     iov;
	dfs_obj_t  *dir, *file, *other;

	d_iov_set(&iov, &byte, 1);
	assert_int_equal(dfs_lookup(fs, "/d", O_RDONLY, &dir, NULL, NULL), 0);
	assert_int_equal(dfs_lookup(fs, "/d/f", O_RDONLY, &file, NULL, NULL), 0);
	assert_int_equal(dfs_lookup(fs, "/d/f", O_RDWR, &other, NULL, NULL), EPERM);
	assert_int_equal(dfs_dup(fs, file, O_RDWR, &other), EPERM);
	assert_int_equal(dfs_open(fs, dir, "f", S_IFREG, O_RDONLY | O_TRUNC, 0, 0, NULL, &other), EPERM);
	assert_int_equal(dfs_write(fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL), EPERM);
	assert_int_equal(dfs_punch(fs, file, 0, DFS_MAX_FSIZE), EPERM);
	assert_int_equal(dfs_osetattr(fs, file, &st, DFS_SET_ATTR_SIZE), EPERM);
	assert_int_equal(dfs_setxattr(fs, file, "user.s3", "{}", 2, 0), EPERM);
	assert_int_equal(dfs_removexattr(fs, file, "user.s3"), EPERM);
	assert_int_equal(dfs_remove(fs, dir, "f", false, NULL), EPERM);
	assert_int_equal(dfs_remove(fs, NULL, "d", true, NULL), EPERM);
	assert_int_equal(dfs_move(fs, dir, "p", dir, "f", NULL), EPERM);
	assert_int_equal(dfs_move(fs, NULL, "d", NULL, "e", NULL), EPERM);
	assert_int_equal(dfs_exchange(fs, dir, "p", dir, "f"), EPERM);
	assert_int_equal(dfs_mkdir(fs, NULL, "new", 0755, 0), EPERM);
	assert_int_equal(dfs_ostat(fs, file, &st), 0);
	assert_int_equal(st.st_size, 4);
	assert_int_equal(dfs_release(file), 0);
	assert_int_equal(dfs_release(dir), 0);
}

static void
object_lock_makes_mounts_read_only(void **state)
{
	char    description[256];
	d_iov_t glob = {.iov_buf = description, .iov_buf_len = sizeof(description)};
	dfs_t  *fs, *shared;

	begin();
	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	assert_int_equal(dfs_add_feature(fs, DFS_FEATURE_OBJECT_LOCK), 0);
	assert_int_equal(dfs_add_feature(fs, DFS_FEATURE_ENCRYPTED_OBJECTS), 0);
	assert_int_equal(dfs_local2global(fs, &glob), 0);
	assert_int_equal(dfs_global2local(m.poh, coh, O_RDWR, glob, &shared), 0);
	check_read_only(shared);
	assert_int_equal(dfs_umount(shared), 0);
	assert_int_equal(dfs_umount(fs), 0);

	assert_int_equal(dfs_recreate_sb(coh, NULL), 0); /* a repair retains the features */
	assert_int_equal(dfs_mount(m.poh, coh, O_RDONLY, &fs), 0);
	assert_true(dfs_has_feature(fs, DFS_FEATURE_ENCRYPTED_OBJECTS));
	assert_int_equal(dfs_begin_maintenance(fs), 0);
	check_read_only(fs);
	assert_int_equal(dfs_umount(fs), 0);

	assert_int_equal(dfs_mount(m.poh, coh, O_RDWR, &fs), 0);
	check_read_only(fs);
	assert_int_equal(dfs_begin_maintenance(fs), 0);
	assert_int_equal(dfs_mkdir(fs, NULL, "new", 0755, 0), 0);
	assert_int_equal(dfs_umount(fs), 0);
	end();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(superblocks),
		cmocka_unit_test(root_directories),
		cmocka_unit_test(types_of_entries),
		cmocka_unit_test(lost_objects),
		cmocka_unit_test(damaged_entries_are_no_loss),
		cmocka_unit_test(directories_in_a_loop),
		cmocka_unit_test(a_file_with_hard_links_returns_with_its_own_entry),
		cmocka_unit_test(object_lock_makes_mounts_read_only),
		cmocka_unit_test(a_broken_walk_below_a_damaged_entry_removes_nothing),
	};

	return cmocka_run_group_tests_name("dfs repair", tests, mounted_start, mounted_stop);
}
