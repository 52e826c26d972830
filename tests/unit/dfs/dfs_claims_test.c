/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Old copies of directories, tables and the list of orphans bring back entries that contradict the present ones. */
#include "dfs_mounted.h"

#include "dfs/check/dfs_claims.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/orphans/orphan_reaper.h"

#define OK(call) assert_int_equal(call, 0)

/** A dkey as an old copy has it. */
struct old_key {
	daos_handle_t           oh;
	char                    name[32];
	struct dfs_entry_image *image;
};

static struct old_key
old_key_save(daos_obj_id_t holder, const char *name)
{
	struct old_key old;

	snprintf(old.name, sizeof(old.name), "%s", name);
	OK(dfs_holder_open(m.fs->coh, holder, DAOS_OO_RW, &old.oh));
	OK(dfs_image_load(old.oh, DAOS_TX_NONE, name, &old.image));
	return old;
}

static void
old_key_restore(struct old_key old)
{
	int rc = dfs_entry_remove(old.oh, DAOS_TX_NONE, old.name);

	assert_true(rc == 0 || rc == ENOENT);
	OK(dfs_image_insert(old.oh, DAOS_TX_NONE, old.name, old.image));
	dfs_image_free(old.image);
	OK(daos_obj_close(old.oh, NULL));
}

static daos_obj_id_t
oid_of(const char *path)
{
	dfs_obj_t    *obj;
	daos_obj_id_t oid;

	OK(dfs_lookup(m.fs, path, O_RDONLY | O_NOFOLLOW, &obj, NULL, NULL));
	oid = obj->oid;
	OK(dfs_release(obj));
	return oid;
}

static struct old_key
table_entry_save(const char *path)
{
	uint64_t ino = dfs_oid2ino(oid_of(path));
	char     key[32];

	snprintf(key, sizeof(key), "%c%jx", DFS_ROW_ENTRY, (uintmax_t)ino);
	return old_key_save(dfs_table_oid(m.fs, ino), key);
}

static void
move(const char *from_dir, const char *name, const char *to_dir)
{
	dfs_obj_t *from, *to;

	OK(dfs_lookup(m.fs, from_dir, O_RDWR, &from, NULL, NULL));
	OK(dfs_lookup(m.fs, to_dir, O_RDWR, &to, NULL, NULL));
	OK(dfs_move(m.fs, from, name, to, name, NULL));
	OK(dfs_release(from));
	OK(dfs_release(to));
}

static void
link_in_root(const char *path, const char *name)
{
	dfs_obj_t *obj;

	OK(dfs_lookup(m.fs, path, O_RDWR | O_NOFOLLOW, &obj, NULL, NULL));
	OK(dfs_hard_link(m.fs, obj, NULL, name));
	OK(dfs_release(obj));
}

/** 0: there is no such name */
static nlink_t
link_nr(const char *path)
{
	struct stat st = {0};
	dfs_obj_t  *obj;
	int         rc = dfs_lookup(m.fs, path, O_RDONLY | O_NOFOLLOW, &obj, NULL, &st);

	OK(rc == ENOENT ? 0 : rc ?: dfs_release(obj));
	return st.st_nlink;
}

static void
file_make(const char *path)
{
	mounted_make(path, S_IFREG | 0644, NULL);
	mounted_write(path, "data");
}

/** Returns what the repair has printed, which is valid until the next call. */
static const char *
settle(uint64_t dispute_nr)
{
	static char text[1024];
	FILE       *out = fmemopen(memset(text, 0, sizeof(text)), sizeof(text) - 1, "w");
	uint64_t    nr;

	OK(dfs_claims_count(m.fs, stdout, &nr));
	assert_int_equal(nr, dispute_nr);
	OK(dfs_claims_settle(m.fs, false, out));
	OK(fclose(out));
	OK(dfs_reap_all(m.fs));
	return text;
}

static void
a_moved_file_keeps_its_newest_name(void **state)
{
	struct old_key old;

	mounted_make("/inbox", S_IFDIR | 0755, NULL);
	file_make("/inbox/mail");
	old = old_key_save(oid_of("/inbox"), "mail");
	move("/inbox", "mail", "/");
	old_key_restore(old);
	assert_string_equal(settle(1), "Removed the name /inbox/mail, which an old copy had restored. The present name is /mail\n");
	assert_int_equal(link_nr("/inbox/mail"), 0);
	assert_string_equal(mounted_read("/mail"), "data");
}

/** The S3 gateway moves versions so. */
static void
the_noted_place_decides_between_equal_times(void **state)
{
	for (const char *const *name = (const char *[]){"left", "right", NULL}; *name != NULL; name++) {
		struct dfs_place place = dfs_place_of(m.fs->root.oid, *name);
		struct dfs_entry entry;

		file_make("/left");
		OK(dfs_entry_fetch(m.fs->root.oh, "left", false, &entry));
		OK(dfs_entry_insert(m.fs->root.oh, "right", &entry));
		OK(dfs_place_moved(m.fs, DAOS_TX_NONE, &entry, &place));
		settle(1);
		OK(dfs_remove(m.fs, NULL, *name, false, NULL));
	}
}

/** The file may have got a name in a directory that was then lost. */
static void
a_copy_keeps_a_file_that_is_listed_as_new(void **state)
{
	daos_size_t bytes;
	dfs_obj_t  *file;

	OK(dfs_open_unnamed(m.fs, NULL, S_IFREG | 0600, &file, &(struct stat){0}));
	OK(dfs_write(m.fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &(d_iov_t){"data", 4, 4}}, 0, NULL));
	settle(0);
	OK(dfs_claims_settle(m.fs, true, stdout));
	assert_int_equal(dfs_orphans_claim(m.fs, &(struct dfs_gone){.oid = file->oid, .kind = DFS_ORPHAN_UNNAMED}, 1), ENOENT);
	OK(dfs_get_size(m.fs, file, &bytes));
	assert_int_equal(bytes, 4);
	OK(dfs_release(file));
}

/** The newest name of `a` is below `b`, whose only remaining name is below `a`. */
static void
directories_that_changed_places_stay_reachable(void **state)
{
	struct old_key old_a, old_b;

	mounted_make("/a", S_IFDIR | 0755, NULL);
	mounted_make("/a/b", S_IFDIR | 0755, NULL);
	file_make("/a/b/file");
	old_a = old_key_save(m.fs->root.oid, "a");
	old_b = old_key_save(oid_of("/a"), "b");
	move("/a", "b", "/");
	move("/", "a", "/b");
	old_key_restore(old_a);
	old_key_restore(old_b);
	OK(dfs_entry_remove(m.fs->root.oh, DAOS_TX_NONE, "b"));
	settle(1);
	assert_int_equal(link_nr("/a/b/a"), 0);
	assert_string_equal(mounted_read("/a/b/file"), "data");
	mounted_make("/other", S_IFDIR | 0755, NULL);
	move("/", "other", "/a/b"); /* This follows the records up to the root. */
}

static void
the_names_in_a_moved_directory_count_once(void **state)
{
	struct old_key old;

	mounted_make("/from", S_IFDIR | 0755, NULL);
	mounted_make("/from/moved", S_IFDIR | 0755, NULL);
	file_make("/from/moved/file");
	link_in_root("/from/moved/file", "twin");
	old = old_key_save(oid_of("/from"), "moved");
	move("/from", "moved", "/");
	old_key_restore(old);
	settle(1);
	assert_int_equal(link_nr("/from/moved"), 0);
	assert_int_equal(link_nr("/moved/file"), 2);
}

static void
a_first_name_becomes_a_link_again(void **state)
{
	struct old_key old_file, old_link;

	file_make("/first");
	mounted_make("/symbol", S_IFLNK | 0777, "first");
	old_file = old_key_save(m.fs->root.oid, "first");
	old_link = old_key_save(m.fs->root.oid, "symbol");
	link_in_root("/first", "second");
	link_in_root("/symbol", "symbol2");
	old_key_restore(old_file);
	old_key_restore(old_link);
	OK(dfs_row_remove(m.fs, DFS_ROW_ENTRY, dfs_oid2ino(oid_of("/symbol"))));
	settle(2);
	assert_int_equal(link_nr("/first"), 2);
	assert_int_equal(link_nr("/symbol2"), 2);
	mounted_remove("/first");
	OK(dfs_reap_all(m.fs));
	assert_string_equal(mounted_read("/second"), "data");
}

static void
an_old_count_of_links_is_raised(void **state)
{
	struct old_key old;

	file_make("/one");
	link_in_root("/one", "two");
	old = table_entry_save("/one");
	link_in_root("/one", "three");
	old_key_restore(old);
	settle(1);
	assert_int_equal(link_nr("/three"), 3);
}

static int
orphan_add_tx(daos_handle_t th, void *entry)
{
	return dfs_orphan_add(m.fs, th, DAOS_HDL_INVAL, NULL, entry, &(struct dfs_gone){0});
}

static void
orphan_list(const char *name)
{
	struct dfs_entry entry;

	OK(dfs_entry_find(m.fs, m.fs->root.oh, name, false, &entry));
	OK(dfs_tx_run(m.fs, orphan_add_tx, &entry));
}

/** That is the state after the removal of a restored name. A file with hard links has then lost its entry. */
static void
a_file_with_a_name_leaves_the_list_of_orphans(void **state)
{
	file_make("/plain");
	file_make("/linked");
	link_in_root("/linked", "linked2");
	orphan_list("plain");
	orphan_list("linked");
	OK(dfs_row_remove(m.fs, DFS_ROW_ENTRY, dfs_oid2ino(oid_of("/linked"))));
	settle(2);
	assert_string_equal(mounted_read("/plain"), "data");
	assert_string_equal(mounted_read("/linked2"), "data");
	assert_int_equal(link_nr("/linked"), 2);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_moved_file_keeps_its_newest_name),
		cmocka_unit_test(the_noted_place_decides_between_equal_times),
		cmocka_unit_test(a_copy_keeps_a_file_that_is_listed_as_new),
		cmocka_unit_test(directories_that_changed_places_stay_reachable),
		cmocka_unit_test(the_names_in_a_moved_directory_count_once),
		cmocka_unit_test(a_first_name_becomes_a_link_again),
		cmocka_unit_test(an_old_count_of_links_is_raised),
		cmocka_unit_test(a_file_with_a_name_leaves_the_list_of_orphans),
	};

	return cmocka_run_group_tests_name("dfs claims", tests, mounted_start, mounted_stop);
}
