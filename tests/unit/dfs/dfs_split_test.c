/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Calls on split directories (docs/internals/split-directories.md). */
#include "dfs_split_world.h"

#include <daos_fs_diff.h>
#include <daos_undo.h>

#include "dfs/dfs_feature.h"
#include "dfs/dir/dfs_sorted.h"
#include "dfs/names/dfs_txn.h"

/* ---- the first call of the stale client ---- */

static int
stat_new(void)
{
	return dfs_stat(stale.fs, stale.dir, "new0", &(struct stat){0});
}

static int
look_up_path(void)
{
	dfs_obj_t *file;
	int        rc = dfs_lookup(stale.fs, "/dir/new0", O_RDONLY, &file, NULL, NULL);

	return rc != 0 ? rc : dfs_release(file);
}

static int
create_again(void)
{
	return file_create(&stale, "new0");
}

static int
create_more(void)
{
	return file_create(&stale, "more");
}

static int
make_subdir(void)
{
	return dfs_mkdir(stale.fs, stale.dir, "more", 0755, 0);
}

static int
remove_new(void)
{
	return dfs_remove(stale.fs, stale.dir, "new0", false, NULL);
}

static int
remove_dir(void)
{
	return dfs_remove(stale.fs, NULL, "dir", false, NULL);
}

static int
rename_old(void)
{
	return dfs_move(stale.fs, stale.dir, "old0", stale.dir, "more", NULL);
}

static int
replace_new(void)
{
	return dfs_move(stale.fs, stale.dir, "old0", stale.dir, "new0", NULL);
}

static int
replace_old(void)
{
	return dfs_move(stale.fs, stale.dir, "new0", stale.dir, "old0", NULL);
}

static int
exchange(void)
{
	return dfs_exchange(stale.fs, stale.dir, "old0", stale.dir, "new0");
}

static int
change_mode(void)
{
	return dfs_chmod(stale.fs, stale.dir, "new0", S_IFREG | 0600);
}

static int
link_with_xattr(void)
{
	dfs_obj_t  *file;
	daos_size_t bytes = 0;
	int         rc = dfs_lookup_rel(stale.fs, stale.dir, "new0", O_RDWR, &file, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_setxattr(stale.fs, file, "user.a", "value", 5, 0);
	if (rc == 0)
		rc = dfs_hard_link(stale.fs, file, stale.dir, "more");
	if (rc == 0)
		rc = dfs_listxattr(stale.fs, file, NULL, &bytes);
	OK(dfs_release(file));
	assert_true(rc != 0 || bytes == sizeof("user.a"));
	return rc;
}

static int
create_in_txn(struct dfs_txn *txn, void *arg)
{
	return dfs_txn_create(txn, stale.dir, "more", &(struct dfs_txn_file){.xattr = {.name = "user.a", .value = "", .bytes = 0}});
}

static int
create_as_gateway(void)
{
	return dfs_txn_run(stale.fs, create_in_txn, NULL);
}

static const struct call {
	int (*run)(void);
	int         rc;
	uint32_t    name_nr;
	const char *present, *absent;
} calls[] = {
	{stat_new, 0, NAME_NR},
	{look_up_path, 0, NAME_NR},
	{create_again, EEXIST, NAME_NR},
	{create_more, 0, NAME_NR + 1, "more"},
	{make_subdir, 0, NAME_NR + 1, "more"},
	{remove_new, 0, NAME_NR - 1, NULL, "new0"},
	{remove_dir, ENOTEMPTY, NAME_NR},
	{rename_old, 0, NAME_NR, "more", "old0"},
	{replace_new, 0, NAME_NR - 1, "new0", "old0"},
	{replace_old, 0, NAME_NR - 1, "old0", "new0"},
	{exchange, 0, NAME_NR},
	{change_mode, 0, NAME_NR},
	{link_with_xattr, 0, NAME_NR + 1, "more"},
	{create_as_gateway, 0, NAME_NR + 1, "more"},
};

static void
each_call_can_be_the_first_after_a_split(void **state)
{
	for (const struct call *call = calls; call < calls + ARRAY_NR(calls); call++) {
		dir_prepare();
		dir_split();
		assert_int_equal(call->run(), call->rc);
		dir_verify(call->name_nr, call->present, call->absent);
	}
}

static int
typed_add(void *names, const char *name, mode_t type, ino_t ino)
{
	names_add(names, name);
	return 0;
}

static void
each_kind_of_listing_has_each_name_once(void **state)
{
	struct names    typed = {0};
	struct dfs_page page;

	dir_split();
	for (enum reader reader = 0; reader < READER_NR; reader++, stale_reopen())
		assert_int_equal(names_of(stale.dir, reader).nr, NAME_NR);
	for (daos_anchor_t anchor = DAOS_ANCHOR_INIT; !daos_anchor_is_eof(&anchor);)
		OK(dfs_list_typed(stale.dir, &anchor, typed_add, &typed));
	assert_int_equal(typed.nr, NAME_NR);
	stale_reopen();
	OK(dfs_page_read(stale.dir, &(struct dfs_page_args){.from = "", .nr_max = NAMES_MAX}, &page));
	assert_int_equal(page.nr, NAME_NR);
	dfs_page_fini(&page);
}

static void
a_listing_with_attributes_takes_one_request_before_the_split(void **state)
{
	struct dirent entries[NAMES_MAX];
	struct stat   stats[NAMES_MAX];
	uint32_t      nr = NAMES_MAX;

	requests.nr = 0;
	OK(dfs_readdirplus(stale.fs, stale.dir, &(daos_anchor_t){0}, &nr, entries, stats));
	assert_int_equal(nr, OLD_NR);
	assert_int_equal(requests.nr, 1);
}

static void
a_listing_continues_across_the_split(void **state)
{
	for (enum reader reader = 0; reader < READER_NR; reader++) {
		daos_anchor_t anchor = DAOS_ANCHOR_INIT;
		struct names  names = {0};

		dir_prepare();
		page_read(stale.dir, reader, &anchor, &names);
		dir_split();
		rest_read(stale.dir, reader, anchor, &names);
		assert_int_equal(names.nr, NAME_NR);
	}
}

/** Each part is listed by a new client, as in a parallel find. */
static void
the_parts_divide_the_names(void **state)
{
	uint32_t      part_nr = 0;
	daos_anchor_t anchor;

	dir_split();
	OK(dfs_obj_anchor_split(stale.dir, &part_nr, NULL));
	assert_int_equal(part_nr, 1 + obj_split_tail_grp_nr(world.head));
	assert_int_equal(dfs_obj_anchor_set(stale.dir, part_nr, &anchor), EINVAL);
	for (enum reader reader = 0; reader < READER_NR; reader++) {
		struct names names = {0};

		for (uint32_t part = 0; part < part_nr; part++) {
			stale_reopen();
			OK(dfs_obj_anchor_set(stale.dir, part, &anchor));
			rest_read(stale.dir, reader, anchor, &names);
			assert_true(part > 0 || names.nr == OLD_NR);
		}
		assert_int_equal(names.nr, NAME_NR);
	}
}

/** An NFS client continues a listing at a position, possibly through another mount. */
static void
positions_ascend_and_survive_the_split(void **state)
{
	uint64_t     before = dfs_name_position(stale.dir, "old0");
	struct names all;

	dir_split();
	all = names_of(splitter.dir, READ_PLAIN);
	assert_int_equal(dfs_name_position(splitter.dir, "old0"), before);
	for (uint32_t i = 0; i < all.nr; i++) {
		uint64_t      position = dfs_name_position(splitter.dir, all.v[i]);
		struct names  by_position = {0}, by_name = {0};
		daos_anchor_t anchor;

		assert_true(i == 0 || position > dfs_name_position(splitter.dir, all.v[i - 1]));
		stale_reopen();
		assert_true(dfs_anchor_at(stale.dir, position, &anchor));
		rest_read(stale.dir, READ_PLUS, anchor, &by_position);
		stale_reopen();
		OK(dfs_dir_anchor_set(stale.dir, all.v[i], &anchor));
		rest_read(stale.dir, READ_PLAIN, anchor, &by_name);
		assert_int_equal(by_position.nr, all.nr - i);
		assert_int_equal(by_name.nr, all.nr - i);
	}
}

/** A restarted mount continues a listing without looking anything up. It takes a lower position for the end of the directory. */
static void
a_listing_that_begins_in_the_tail_has_its_positions(void **state)
{
	struct names  names = {0};
	daos_anchor_t anchor;

	dir_split();
	assert_true(dfs_anchor_at(stale.dir, dfs_name_position(splitter.dir, "new0"), &anchor));
	OK(dfs_list_typed(stale.dir, &anchor, typed_add, &names));
	assert_true(names_have(&names, "new0"));
	for (uint32_t i = 0; i < names.nr; i++)
		assert_int_equal(dfs_name_position(stale.dir, names.v[i]), dfs_name_position(splitter.dir, names.v[i]));
}

/* ---- the directory as a whole ---- */

static void
a_name_takes_as_many_requests_as_before_and_avoids_the_head(void **state)
{
	uint32_t before;

	OK(file_create(&stale, "first"));
	requests.nr = 0;
	OK(file_create(&stale, "second"));
	assert_int_equal(dfs_stat(stale.fs, stale.dir, "missing", &(struct stat){0}), ENOENT);
	before = requests.nr;
	dir_split();
	OK(file_create(&stale, "third"));
	requests.nr = 0;
	OK(file_create(&stale, "fourth"));
	assert_int_equal(dfs_stat(stale.fs, stale.dir, "missing", &(struct stat){0}), ENOENT);
	assert_int_equal(requests.nr, before);
	assert_int_equal(dkey_nr_of(world.head), OLD_NR + 4); /* with "first", "second", the record and the map */
}

static void
the_modification_time_follows_the_tail(void **state)
{
	struct stat before, by_handle, by_name;

	dir_split();
	OK(dfs_ostat(splitter.fs, splitter.dir, &before));
	OK(dfs_remove(splitter.fs, splitter.dir, "new0", false, NULL));
	OK(dfs_ostat(stale.fs, stale.dir, &by_handle));
	stale_reopen();
	OK(dfs_stat(stale.fs, NULL, "dir", &by_name));
	assert_true(dfs_is_later(&by_handle.st_mtim, &before.st_mtim));
	assert_memory_equal(&by_name.st_mtim, &by_handle.st_mtim, sizeof(struct timespec));
}

static void
a_removed_directory_leaves_nothing_and_takes_no_name(void **state)
{
	dir_split();
	for (uint32_t i = 0; i < OLD_NR; i++)
		OK(dfs_remove(splitter.fs, splitter.dir, (char[]){'o', 'l', 'd', (char)('0' + i), '\0'}, false, NULL));
	assert_int_equal(remove_dir(), ENOTEMPTY);
	OK(dfs_remove(stale.fs, NULL, "dir", true, NULL));
	assert_int_equal(file_create(&splitter, "new0"), ENOENT);
	assert_int_equal(file_create(&stale, "old0"), ENOENT);
	assert_int_equal(dfs_dir_split(splitter.fs, world.head) != 0, true);
	assert_int_equal(dkey_nr_of(world.head) + dkey_nr_of(obj_split_tail_of(world.head)), 0);
}

/** The move reads every ancestor in one transaction, and there are more of them than a client keeps maps for. */
static void
a_directory_moves_below_many_split_ancestors(void **state)
{
	dfs_obj_t *parent, *dir, *deepest;
	char       path[2 * 200 + 8] = "/dir";

	OK(dfs_mkdir(splitter.fs, NULL, "moved", 0755, 0));
	OK(dfs_dup(splitter.fs, splitter.dir, O_RDWR, &parent));
	for (size_t len = strlen(path); len + 3 < sizeof(path); len += 2, parent = dir) {
		OK(dfs_open(splitter.fs, parent, "d", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &dir));
		OK(dfs_dir_split(splitter.fs, parent->oid));
		OK(dfs_release(parent));
		memcpy(path + len, "/d", 3);
	}
	OK(dfs_release(parent));
	OK(dfs_lookup(stale.fs, path, O_RDWR, &deepest, NULL, NULL));
	OK(dfs_move(stale.fs, NULL, "moved", deepest, "moved", NULL));
	OK(dfs_release(deepest));
}

static void
a_directory_with_a_named_class_never_splits(void **state)
{
	dfs_obj_t *dir;

	OK(dfs_open(splitter.fs, NULL, "named", S_IFDIR | 0755, O_RDWR | O_CREAT, OC_RP_2G1, 0, NULL, &dir));
	assert_int_equal(dfs_dir_split(splitter.fs, dir->oid), ENOTSUP);
	OK(dfs_release(dir));
}

/* ---- failures ---- */

static void
any_request_of_a_split_or_of_the_next_create_can_fail(void **state)
{
	for (bool has_failed = true; has_failed;) {
		static uint32_t fail_at;
		bool            is_created;

		dir_prepare();
		requests.nr = 0;
		requests.fail_at = ++fail_at;
		(void)!dfs_dir_split(splitter.fs, world.head);
		(void)!create_more();
		has_failed = requests.nr >= fail_at;
		requests.fail_at = 0;
		is_created = dfs_stat(splitter.fs, splitter.dir, "more", &(struct stat){0}) == 0;
		assert_int_equal(create_more(), is_created ? EEXIST : 0);
		dir_verify(OLD_NR + 1, "more", NULL);
	}
}

static void
a_damaged_map_is_an_error(void **state)
{
	uint32_t      descending[] = {2, 1};
	daos_key_t    dkey;
	daos_iod_t    iod;
	d_iov_t       iov;
	daos_handle_t oh;

	dir_split();
	obj_split_keys(&dkey, &iod);
	iod.iod_size = sizeof(descending);
	d_iov_set(&iov, descending, sizeof(descending));
	OK(daos_obj_open(splitter.coh, world.head, DAOS_OO_RW, &oh, NULL));
	OK(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL));
	OK(daos_obj_close(oh, NULL));
	assert_int_equal(stat_new(), EIO);
	assert_int_equal(create_more(), EIO);
}

/* ---- folders of buckets ---- */

static int
name_compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

/** The names "!0" and "#0" come before the keys of the map and the record, and "p0" follows all names of the head. */
static void
pages_merge_the_head_and_the_tail(void **state)
{
	static const uint32_t sizes[] = {1, 2, 7, NAMES_MAX};
	struct names          all;

	files_create("#", 1);
	dir_split();
	files_create("!", 1);
	files_create("p", 1);
	all = names_of(splitter.dir, READ_PLAIN);
	assert_int_equal(all.nr, NAME_NR + 3);
	qsort(all.v, all.nr, sizeof(all.v[0]), name_compare);
	for (const uint32_t *size = sizes; size < sizes + ARRAY_NR(sizes); size++, stale_reopen()) {
		for (uint32_t first = 0; first < all.nr; first++) {
			uint32_t             end = first % 2 == 0 ? all.nr : all.nr - 1;
			struct dfs_page_args args = {.from = all.v[first], .until = all.v[end], .nr_max = *size};
			struct dfs_page      page;

			OK(dfs_page_read(stale.dir, &args, &page));
			assert_int_equal(page.nr, MIN_OF(*size, end - first));
			assert_true(page.more || first + page.nr == end);
			for (uint32_t i = 0; i < page.nr; i++)
				assert_string_equal(page.entries[i].name, all.v[first + i]);
			dfs_page_fini(&page);
		}
	}
}

static int
touch_and_create(struct dfs_txn *txn, void *other_dir)
{
	return dfs_txn_touch(txn, other_dir, "absent", NULL) ?: create_in_txn(txn, NULL);
}

static void
a_gateway_splits_the_folder_that_is_crowded(void **state)
{
	dfs_obj_t *other;

	OK(dfs_open(stale.fs, NULL, "other", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &other));
	is_crowded = true;
	OK(dfs_txn_run(stale.fs, touch_and_create, other)); /* The leader of /other gets this commit. */
	OK(dfs_release(other));
	assert_int_equal(dkey_nr_of(obj_split_tail_of(world.head)), 0);
	OK(dfs_remove(stale.fs, stale.dir, "more", false, NULL));
	OK(create_as_gateway());
	assert_int_equal(dkey_nr_of(obj_split_tail_of(world.head)), 2); /* with a copy of the record */
	dir_verify(OLD_NR + 1, "more", NULL);
}

static void
a_gateway_that_cannot_split_still_stores_its_object(void **state)
{
	dir_split();
	object_punch(world.head);
	stale_reopen();
	is_crowded = true;
	decline_nr = 0;
	OK(create_as_gateway());
	assert_true(decline_nr > 0);
	dir_verify(1, "more", NULL);
}

static int
unwrap_in_txn(struct dfs_txn *txn, void *arg)
{
	const struct dfs_item_attrs attrs = {.value = "user.a", .flag = "user.b"};
	struct dfs_item             dir, inner = {0};
	int                         rc = dfs_item_open(stale.fs, txn, NULL, "dir", &attrs, &dir);

	if (rc == 0)
		rc = dfs_item_open(stale.fs, txn, dir.obj, "new0", &attrs, &inner);
	if (rc == 0)
		rc = dfs_txn_unwrap(txn, NULL, &dir, &inner);
	dfs_item_close(&inner);
	dfs_item_close(&dir);
	return rc;
}

/** A folder gives way to its last key. A copy of its record that stayed in the tail would admit names that no path reaches. */
static void
an_unwrapped_directory_takes_no_name(void **state)
{
	struct names all;

	dir_split();
	all = names_of(splitter.dir, READ_PLAIN);
	for (uint32_t i = 0; i < all.nr; i++) {
		if (strcmp(all.v[i], "new0") == 0)
			continue;
		assert_int_equal(dfs_txn_run(stale.fs, unwrap_in_txn, NULL), ENOTEMPTY);
		OK(dfs_remove(splitter.fs, splitter.dir, all.v[i], false, NULL));
	}
	OK(dfs_txn_run(stale.fs, unwrap_in_txn, NULL));
	assert_int_equal(file_create(&splitter, "new1"), ENOENT);
	assert_int_equal(dkey_nr_of(world.head) + dkey_nr_of(obj_split_tail_of(world.head)), 0);
}

static void
a_bucket_of_release_3_splits_only_after_its_upgrade(void **state)
{
	OK(dfs_add_feature(splitter.fs, DFS_FEATURE_PROGRESSIVE));
	OK(dfs_add_feature(splitter.fs, DFS_FEATURE_SPLIT));
	dir_prepare();
	assert_int_equal(dfs_dir_split(splitter.fs, world.head), ENOTSUP);
	OK(dfs_upgrade_layout(splitter.fs));
	dir_prepare();
	dir_split();
	assert_int_equal(dfs_upgrade_layout(stale.fs), EALREADY);
}

/* ---- past states ---- */

static daos_epoch_t
snapshot_take(void)
{
	daos_epoch_t epoch = 0;

	OK(daos_cont_create_snap(splitter.coh, &epoch, NULL, NULL));
	return epoch;
}

static uint32_t
name_nr_at(daos_epoch_t epoch)
{
	dfs_t       *fs;
	dfs_obj_t   *dir;
	struct names names;

	OK(dfs_mount_snap(world.poh, splitter.coh, O_RDONLY, epoch, NULL, &fs));
	OK(dfs_lookup_rel(fs, NULL, "dir", O_RDONLY, &dir, NULL, NULL));
	names = names_of(dir, READ_PLAIN);
	for (uint32_t i = 0; i < names.nr; i++)
		OK(dfs_stat(fs, dir, names.v[i], &(struct stat){0}));
	OK(dfs_release(dir));
	OK(dfs_umount(fs));
	return names.nr;
}

static int
change_add(const struct dfs_change *change, void *names)
{
	assert_memory_equal(change->dfc_path, "/dir/", strlen("/dir/"));
	names_add(names, change->dfc_path + strlen("/dir/"));
	return 0;
}

static uint32_t
change_nr_between(daos_epoch_t from, daos_epoch_t to)
{
	struct names         names = {0};
	struct dfs_diff_info info;
	dfs_diff_t          *diff;

	OK(dfs_diff_open(world.poh, splitter.coh, from, 0, &diff));
	OK(dfs_diff_next(diff, to, change_add, &names, &info));
	OK(dfs_diff_close(diff));
	return names.nr;
}

/** "old0" is gone before the split, so the map does not have it, and the first snapshot must be read without the map. */
static void
snapshots_diffs_and_undo_see_both_objects(void **state)
{
	daos_epoch_t before = snapshot_take(), after, last;

	OK(dfs_remove(splitter.fs, splitter.dir, "old0", false, NULL));
	dir_split();
	after = snapshot_take();
	OK(change_mode());
	OK(dfs_remove(splitter.fs, splitter.dir, "new1", false, NULL));
	last = snapshot_take();
	assert_int_equal(name_nr_at(before), OLD_NR);
	assert_int_equal(name_nr_at(after), NAME_NR - 1);
	assert_int_equal(change_nr_between(before, after), 1 + NEW_NR);
	assert_int_equal(change_nr_between(after, last), 2);
	OK(dfs_remove(splitter.fs, NULL, "dir", true, NULL));
	OK(dfs_undo(splitter.fs, "/", &(struct daos_undo){.du_epoch = after}));
	dir_verify(NAME_NR - 1, "new1", "old0");
}

static void
a_rollback_undoes_the_split_for_open_directories(void **state)
{
	daos_epoch_t before = snapshot_take();

	dir_split();
	mount_close(&stale);
	OK(daos_cont_rollback(splitter.coh, before, NULL));
	OK(file_create(&splitter, "more"));
	dir_verify(OLD_NR + 1, "more", "new0");
	OK(dfs_dir_split(splitter.fs, world.head));
	OK(file_create(&splitter, "new0"));
	dir_verify(OLD_NR + 2, "new0", "new1");
}

/** One process of a job rolls back, after all have unmounted. The directory then splits again, with other names in its head. */
static void
a_rollback_undoes_the_split_for_a_shared_handle(void **state)
{
	daos_epoch_t before = snapshot_take();
	d_iov_t      shared = {0};

	mount_close(&stale);
	OK(daos_cont_local2global(splitter.coh, &shared));
	d_iov_set(&shared, malloc(shared.iov_buf_len), shared.iov_buf_len);
	OK(daos_cont_local2global(splitter.coh, &shared));
	OK(daos_cont_global2local(world.poh, shared, &stale.coh));
	free(shared.iov_buf);
	OK(dfs_remove(splitter.fs, splitter.dir, "old0", false, NULL));
	dir_split();
	OK(daos_cont_rollback(splitter.coh, before, NULL));
	OK(dfs_dir_split(splitter.fs, world.head));
	OK(dfs_mount(world.poh, stale.coh, O_RDWR, &stale.fs));
	OK(dfs_lookup_rel(stale.fs, NULL, "dir", O_RDWR, &stale.dir, NULL, NULL));
	assert_int_equal(file_create(&stale, "old0"), EEXIST);
	mount_close(&stale);
	dir_verify(OLD_NR, "old0", "new0");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST_IN(replicated, each_call_can_be_the_first_after_a_split),
		TEST_IN(single, each_call_can_be_the_first_after_a_split),
		TEST_IN(encrypted, each_call_can_be_the_first_after_a_split),
		TEST_IN(replicated, each_kind_of_listing_has_each_name_once),
		TEST_IN(encrypted, each_kind_of_listing_has_each_name_once),
		TEST_IN(replicated, a_listing_with_attributes_takes_one_request_before_the_split),
		TEST_IN(replicated, a_listing_continues_across_the_split),
		TEST_IN(replicated, the_parts_divide_the_names),
		TEST_IN(encrypted, the_parts_divide_the_names),
		TEST_IN(replicated, positions_ascend_and_survive_the_split),
		TEST_IN(replicated, a_listing_that_begins_in_the_tail_has_its_positions),
		TEST_IN(replicated, a_name_takes_as_many_requests_as_before_and_avoids_the_head),
		TEST_IN(replicated, the_modification_time_follows_the_tail),
		TEST_IN(replicated, a_removed_directory_leaves_nothing_and_takes_no_name),
		TEST_IN(replicated, a_directory_moves_below_many_split_ancestors),
		TEST_IN(replicated, a_directory_with_a_named_class_never_splits),
		TEST_IN(replicated, any_request_of_a_split_or_of_the_next_create_can_fail),
		TEST_IN(replicated, a_damaged_map_is_an_error),
		TEST_IN(replicated, snapshots_diffs_and_undo_see_both_objects),
		TEST_IN(replicated, a_rollback_undoes_the_split_for_open_directories),
		TEST_IN(replicated, a_rollback_undoes_the_split_for_a_shared_handle),
		TEST_IN(bucket, each_call_can_be_the_first_after_a_split),
		TEST_IN(bucket, each_kind_of_listing_has_each_name_once),
		TEST_IN(bucket, a_listing_continues_across_the_split),
		TEST_IN(bucket, a_removed_directory_leaves_nothing_and_takes_no_name),
		TEST_IN(bucket, snapshots_diffs_and_undo_see_both_objects),
		TEST_IN(bucket, a_rollback_undoes_the_split_for_open_directories),
		TEST_IN(bucket, a_gateway_splits_the_folder_that_is_crowded),
		TEST_IN(bucket, a_gateway_that_cannot_split_still_stores_its_object),
		TEST_IN(bucket, an_unwrapped_directory_takes_no_name),
		TEST_IN(bucket, pages_merge_the_head_and_the_tail),
		TEST_IN(encrypted_bucket, pages_merge_the_head_and_the_tail),
		TEST_IN(replicated, pages_merge_the_head_and_the_tail),
		TEST_IN(plain_bucket, a_bucket_of_release_3_splits_only_after_its_upgrade),
		TEST_IN(compat_bucket, a_bucket_of_release_3_splits_only_after_its_upgrade),
	};

	return cmocka_run_group_tests_name("split directories", tests, world_start, world_stop);
}
