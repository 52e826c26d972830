/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_fs_diff.h>. $DIFF_FILES is the number of files of the larger container in the counted test. */
#include "dfs_mounted.h"

#include <daos_fs_diff.h>
#include <daos_undo.h>
#include <stdio.h>
#include "base/telemetry.h"
#include "dfs/dfs_internal.h"

#define TARGET_NR 2u
#define CHANGE_NR 100u
#define BATCH_NR  100u

static struct {
	dfs_diff_t          *cursor;
	struct dfs_diff_info info;
	char                 text[16384];
	uint32_t             change_nr;
} diff;

static uint64_t
larger_file_nr(void)
{
	return getenv("DIFF_FILES") != NULL ? strtoull(getenv("DIFF_FILES"), NULL, 10) : 4000;
}

static int
cluster_start(void **state)
{
	uint64_t meta_bytes = align_up((96u << 20) + 2200 * larger_file_nr(), (uint64_t)1 << 26);

	m.tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = TARGET_NR, .dev_bytes = (512u << 20) + 2 * meta_bytes});
	tc_pool_create_sized(m.tc, "pool", meta_bytes, 0, NULL);
	m.client = tc_client_start(m.tc);
	return daos_pool_connect("pool", NULL, DAOS_PC_RW, &m.poh, NULL, NULL);
}

static int
cluster_stop(void **state)
{
	assert_int_equal(daos_pool_disconnect(m.poh, NULL), 0);
	tc_client_stop(m.tc, m.client);
	tc_stop(m.tc);
	return 0;
}

static int
container_create(void **state)
{
	assert_int_equal(dfs_cont_create_with_label(m.poh, "cont", &(dfs_attr_t){.da_props = tc_env_props()}, NULL, &m.coh, &m.fs),
			 0);
	return dfs_sys_mount(m.poh, m.coh, O_RDWR, DFS_SYS_NO_CACHE, &m.sys);
}

static int
container_destroy(void **state)
{
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           snapshot_nr = 0;

	assert_int_equal(dfs_diff_close(diff.cursor), 0);
	assert_int_equal(daos_cont_list_snap(m.coh, &snapshot_nr, NULL, NULL, &anchor, NULL), 0);
	assert_int_equal(snapshot_nr, 0);
	assert_int_equal(dfs_sys_umount(m.sys), 0);
	assert_int_equal(dfs_umount(m.fs), 0);
	assert_int_equal(daos_cont_close(m.coh, NULL), 0);
	return daos_cont_destroy(m.poh, "cont", 0, NULL);
}

static void
diff_begin(uint32_t flags)
{
	assert_int_equal(dfs_diff_open(m.poh, m.coh, DFS_DIFF_NOW, flags, &diff.cursor), 0);
}

static int
change_describe(const struct dfs_change *change, void *out)
{
	diff.change_nr++;
	fprintf(out, "%s%c%s", change->dfc_old_path != NULL ? change->dfc_old_path : "", "-+>~"[change->dfc_kind],
		change -> dfc_path);
	for (uint64_t i = 0; i < change->dfc_range_nr; i++)
		fprintf(out, "[%ju,%ju]", (uintmax_t)change->dfc_ranges[i].rg_idx, (uintmax_t)change->dfc_ranges[i].rg_len);
	fputs(change->dfc_parts & DFS_CHANGED_ATTRIBUTES ? "* " : " ", out);
	return 0;
}

/** Describes the changes since the last call: -removed +created old>new ~modified[offset,length], and * for attributes. */
static const char *
diff_text(void)
{
	FILE *out = fmemopen(diff.text, sizeof(diff.text), "w+");

	diff.change_nr = 0;
	assert_int_equal(dfs_diff_next(diff.cursor, DFS_DIFF_NOW, change_describe, out, &diff.info), 0);
	fclose(out);
	return diff.text;
}

#define assert_diff_without_scan(expected) \
	do { \
		assert_string_equal(diff_text(), expected); \
		assert_int_equal(diff.info.di_scanned_nr, 0); \
	} while (0)

static void
text_write(dfs_obj_t *file, daos_off_t offset, const char *text)
{
	d_iov_t iov;

	d_iov_set(&iov, (char *)text, strlen(text));
	assert_int_equal(dfs_write(m.fs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, offset, NULL), 0);
}

static void
file_create(const char *path, const char *text)
{
	mounted_make(path, S_IFREG | 0644, NULL);
	mounted_write(path, text);
}

static void
names_are_reported(void **state)
{
	diff_begin(0);
	mounted_make("/d", S_IFDIR | 0755, NULL);
	mounted_make("/d/e", S_IFDIR | 0755, NULL);
	mounted_make("/link", S_IFLNK | 0777, "a");
	file_create("/d/e/f", "deep");
	file_create("/a", "one");
	file_create("/b", "");
	file_create("/brief", "x");
	mounted_remove("/brief");
	assert_diff_without_scan("+/a[0,3] +/b +/d +/d/e +/d/e/f[0,4] +/link ");
	assert_diff_without_scan("");
	assert_int_equal(dfs_exchange(m.fs, NULL, "a", NULL, "b"), 0);
	assert_int_equal(dfs_move(m.fs, NULL, "d", NULL, "moved", NULL), 0);
	mounted_write("/moved/e/f", "k");
	assert_diff_without_scan("/b>/a /a>/b /d>/moved ~/moved/e/f[0,1] ");
	assert_int_equal(dfs_move(m.fs, NULL, "a", NULL, "b", NULL), 0);
	mounted_write("/b", "new");
	assert_diff_without_scan("-/b /a>/b ~/b[0,3] ");
	assert_int_equal(dfs_sys_chmod(m.sys, "/moved/e", 0700), 0);
	assert_int_equal(dfs_chmod(m.fs, NULL, NULL, 0700), 0);
	assert_int_equal(dfs_sys_setxattr(m.sys, "/b", "user.x", "1", 1, 0, 0), 0);
	assert_diff_without_scan("~/* ~/b* ~/moved/e* ");
	mounted_remove("/moved");
	assert_diff_without_scan("-/moved -/moved/e -/moved/e/f ");
}

static void
data_is_reported_by_ranges(void **state)
{
	dfs_obj_t  *file;
	daos_size_t size;

	file_create("/f", "0123456789");
	file = mounted_open("/f", O_RDWR);
	text_write(file, 1u << 30, "end");
	diff_begin(0);
	text_write(file, 500000000, "x");
	assert_diff_without_scan("~/f[500000000,1] ");
	text_write(file, (1u << 20) - 1, "ab");
	assert_int_equal(dfs_punch(m.fs, file, 2, 3), 0);
	assert_diff_without_scan("~/f[2,3][1048575,2] ");
	text_write(file, 0, "01");
	assert_diff_without_scan("");
	assert_int_equal(dfs_move(m.fs, NULL, "f", NULL, "g", NULL), 0);
	assert_diff_without_scan("/f>/g ");
	assert_int_equal(dfs_punch(m.fs, file, 8, DFS_MAX_FSIZE), 0);
	assert_diff_without_scan("~/g ");
	assert_int_equal(dfs_punch(m.fs, file, 0, DFS_MAX_FSIZE), 0);
	assert_diff_without_scan("~/g ");
	assert_true(dfs_get_size(m.fs, file, &size) == 0 && size == 0);
	assert_int_equal(dfs_extend(m.fs, file, 100), 0);
	assert_diff_without_scan("~/g[0,100] ");
	assert_int_equal(dfs_release(file), 0);
}

/** Writes as a client of an earlier release does. */
static void
write_without_hint(const char *path, const char *text)
{
	dfs_obj_t *file = mounted_open(path, O_RDWR);

	file->findable_ns = UINT64_MAX;
	text_write(file, 0, text);
	assert_int_equal(dfs_release(file), 0);
}

static void
follower_scans_at_most_once(void **state)
{
	dfs_obj_t *file;

	mounted_make("/d", S_IFDIR | 0755, NULL);
	file_create("/d/f", "one");
	diff_begin(DFS_DIFF_FOLLOW);
	write_without_hint("/d/f", "one");
	assert_diff_without_scan("");
	write_without_hint("/d/f", "two");
	assert_string_equal(diff_text(), "~/d/f[0,3] ");
	assert_int_equal(diff.info.di_scanned_nr, 2);
	file_create("/later", "x");
	assert_int_equal(dfs_open_unnamed(m.fs, NULL, 0644, &file, &(struct stat){0}), 0);
	text_write(file, 0, "hidden");
	assert_int_equal(dfs_release(file), 0);
	assert_diff_without_scan("+/later[0,1] ");
	write_without_hint("/later", "y");
	assert_diff_without_scan("~/later[0,1] ");
}

static void
all_hard_links_are_reported(void **state)
{
	dfs_obj_t *file;

	file_create("/a", "one");
	file = mounted_open("/a", O_RDWR);
	diff_begin(0);
	assert_int_equal(dfs_hard_link(m.fs, file, NULL, "b"), 0);
	assert_diff_without_scan("+/b[0,3] ");
	assert_int_equal(dfs_hard_link(m.fs, file, NULL, "c"), 0);
	assert_diff_without_scan("+/c[0,3] ");
	text_write(file, 1, "w");
	assert_string_equal(diff_text(), "~/a[1,1] ~/b[1,1] ~/c[1,1] ");
	mounted_remove("/a");
	assert_diff_without_scan("-/a ");
	assert_int_equal(dfs_sys_chmod(m.sys, "/b", 0600), 0);
	assert_string_equal(diff_text(), "~/b* ~/c* ");
	assert_int_equal(dfs_release(file), 0);
}

static void
detached_tree_goes_and_returns_whole(void **state)
{
	struct dfs_entry entry;

	mounted_make("/d", S_IFDIR | 0755, NULL);
	mounted_make("/d/e", S_IFDIR | 0755, NULL);
	file_create("/d/e/f", "x");
	diff_begin(0);
	assert_int_equal(dfs_entry_fetch(m.fs->root.oh, "d", false, &entry), 0);
	assert_int_equal(dfs_entry_remove(m.fs->root.oh, DAOS_TX_NONE, "d"), 0);
	assert_diff_without_scan("-/d -/d/e -/d/e/f ");
	assert_int_equal(dfs_entry_insert(m.fs->root.oh, "r", &entry), 0);
	assert_diff_without_scan("+/r +/r/e +/r/e/f[0,1] ");
	assert_int_equal(dfs_diff_next(diff.cursor, diff.info.di_from, change_describe, NULL, NULL), EINVAL);
}

static void
rollback_is_reported(void **state)
{
	daos_epoch_t epoch;

	file_create("/a", "one");
	file_create("/b", "two");
	assert_int_equal(daos_cont_create_snap(m.coh, &epoch, NULL, NULL), 0);
	mounted_write("/a", "x");
	mounted_remove("/b");
	file_create("/c", "new");
	diff_begin(0);
	assert_int_equal(daos_cont_rollback(m.coh, epoch, NULL), 0);
	assert_diff_without_scan("~/a[0,1] +/b[0,3] -/c ");
	assert_int_equal(dfs_diff_close(diff.cursor), 0);
	assert_int_equal(dfs_diff_open(m.poh, m.coh, epoch, 0, &diff.cursor), 0);
	assert_diff_without_scan("");
	assert_int_equal(daos_cont_destroy_snap(m.coh, (daos_epoch_range_t){epoch, epoch}, NULL), 0);
}

/** A mount stores data before names. If this test is so slow that the name misses the next second, a scan is right. */
static void
data_before_its_name_needs_no_scan(void **state)
{
	daos_prop_t       *props = tc_props("history:1h");
	struct dfs_unnamed unnamed = {0};
	struct daos_moment moment;
	dfs_obj_t         *file;
	bool               is_in_time;

	assert_int_equal(daos_cont_set_prop(m.coh, props, NULL), 0);
	daos_prop_free(props);
	file_create("/old", "x");
	diff_begin(0);
	assert_int_equal(dfs_open_unnamed(m.fs, NULL, 0644, &file, &unnamed.st), 0);
	text_write(file, 0, "new");
	assert_int_equal(daos_cont_mark_moment(m.coh, &moment), 0);
	assert_int_equal(dfs_name_give(m.fs, file, NULL, "new", &unnamed), 0);
	is_in_time = (uint64_t)dfs_now().tv_sec == moment.dm_time;
	assert_int_equal(dfs_release(file), 0);
	diff.change_nr = 0;
	assert_int_equal(dfs_diff_next(diff.cursor, moment.dm_epoch, change_describe, stdout, &diff.info), 0);
	assert_true(diff.change_nr == 0 && (diff.info.di_scanned_nr == 0 || !is_in_time));
	mounted_write("/old", "y");
	assert_diff_without_scan("+/new[0,3] ~/old[0,1] ");
}

static uint64_t
engine_count(const char *name)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < TARGET_NR; i++) {
		struct d_tm_node *node;
		struct d_tm_value value;
		char              path[64];

		snprintf(path, sizeof(path), "io/changes/%s/tgt_%u", name, i);
		assert_int_equal(d_tm_find(dss_tm(tc_engine(m.tc, 0)), path, &node), 0);
		d_tm_read(node, &value);
		sum += value.value;
	}
	return sum;
}

/** Creates files as a mount does: it writes their data concurrently, and then stores their names in one transaction. */
static void
batch_create(daos_handle_t eq, uint64_t first)
{
	static daos_event_t events[BATCH_NR];
	dfs_obj_t          *files[BATCH_NR];
	d_sg_list_t         sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){"data", 4, 4}};
	daos_handle_t       th;

	assert_int_equal(daos_tx_open(m.coh, &th, DAOS_TF_COND_AT_COMMIT, NULL), 0);
	for (uint32_t i = 0; i < BATCH_NR; i++) {
		struct dfs_entry entry;
		char             name[32];

		snprintf(name, sizeof(name), "%ju", (uintmax_t)(first + i));
		assert_int_equal(dfs_open_unnamed(m.fs, NULL, 0644, &files[i], &(struct stat){0}), 0);
		entry = dfs_obj_as_entry(files[i]);
		assert_int_equal(dfs_entry_insert_tx(m.fs->root.oh, th, name, &entry), 0);
		assert_int_equal(daos_event_init(&events[i], eq, NULL), 0);
	}
	for (uint32_t i = 0; i < BATCH_NR; i++)
		assert_int_equal(dfs_write(m.fs, files[i], &sgl, 0, &events[i]), 0);
	for (uint32_t i = 0; i < BATCH_NR; i++) {
		daos_event_t *done;

		assert_int_equal(daos_eq_poll(eq, 0, DAOS_EQ_WAIT, 1, &done), 1);
		assert_int_equal(done->ev_error, 0);
		assert_int_equal(daos_event_fini(done), 0);
		assert_int_equal(dfs_release(files[done - events]), 0);
	}
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

/** All files are in one directory, and each has data. The engine restarts between the changes and the diff. */
static uint64_t
visits_after_changes(uint64_t file_nr)
{
	char          path[32], other[32];
	daos_handle_t eq;

	assert_int_equal(daos_eq_create(&eq), 0);
	assert_int_equal(container_create(NULL), 0);
	for (uint64_t i = 0; i < file_nr; i += BATCH_NR)
		batch_create(eq, i);
	assert_int_equal(daos_eq_destroy(eq, 0), 0);
	diff_begin(0);
	for (uint32_t i = 0; i < CHANGE_NR; i++) {
		snprintf(path, sizeof(path), "/%ju", (uintmax_t)(file_nr / CHANGE_NR * i));
		snprintf(other, sizeof(other), "/new%u", i);
		if (i % 4 == 0)
			mounted_write(path, "x");
		else if (i % 4 == 1)
			mounted_remove(path);
		else if (i % 4 == 2)
			file_create(other, "x");
		else
			assert_int_equal(dfs_move(m.fs, NULL, path + 1, NULL, other + 1, NULL), 0);
	}
	tc_engine_stop(m.tc, 0);
	tc_engine_start(m.tc, 0);
	diff_text();
	print_message("%ju files: the engine visited %ju records, and the client %ju\n", (uintmax_t)file_nr,
		      (uintmax_t)engine_count("visited"), (uintmax_t)diff.info.di_visited_nr);
	assert_int_equal(diff.change_nr, CHANGE_NR);
	assert_int_equal(engine_count("scans") + diff.info.di_scanned_nr, 0);
	assert_int_equal(container_destroy(NULL), 0);
	return engine_count("visited") + diff.info.di_visited_nr;
}

static void
work_does_not_grow_with_the_container(void **state)
{
	uint64_t visit_nr = visits_after_changes(MAX_OF(larger_file_nr() / 100, (uint64_t)CHANGE_NR));

	assert_in_range(visit_nr, CHANGE_NR, 12 * CHANGE_NR);
	assert_in_range(visits_after_changes(larger_file_nr()), CHANGE_NR, visit_nr + visit_nr / 10);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(names_are_reported, container_create, container_destroy),
		cmocka_unit_test_setup_teardown(data_is_reported_by_ranges, container_create, container_destroy),
		cmocka_unit_test_setup_teardown(follower_scans_at_most_once, container_create, container_destroy),
		cmocka_unit_test_setup_teardown(all_hard_links_are_reported, container_create, container_destroy),
		cmocka_unit_test_setup_teardown(detached_tree_goes_and_returns_whole, container_create, container_destroy),
		cmocka_unit_test_setup_teardown(rollback_is_reported, container_create, container_destroy),
		cmocka_unit_test_setup_teardown(data_before_its_name_needs_no_scan, container_create, container_destroy),
		cmocka_unit_test(work_does_not_grow_with_the_container),
	};

	return cmocka_run_group_tests_name("dfs/diff", tests, cluster_start, cluster_stop);
}
