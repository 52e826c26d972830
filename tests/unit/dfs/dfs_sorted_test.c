/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Pages of directories against a sorted array: sorted and hashed directories, with one group and with several. */
#include "dfs_mounted.h"

#include <daos_pipeline.h>
#include <stdio.h>
#include "dfs/dfs_internal.h"
#include "dfs/dir/dfs_sorted.h"

#define NAME_NR 120
#define XATTR   "user.note"
#define FLAG    "user.flag"

static char names[NAME_NR][DFS_MAX_NAME + 1];

static int
compare_texts(const void *a, const void *b)
{
	return strcmp(a, b);
}

/** Half of the names begin with 200 equal bytes, which is more than an anchor holds. */
static void
names_make(void)
{
	srand(7);
	for (int i = 0; i < NAME_NR; i++)
		snprintf(names[i], sizeof(names[i]), "%c%0*d.%d", "a\xc3"[i % 3 == 0], i % 2 ? 205 : 1, rand() % 1000, i);
	qsort(names, NAME_NR, sizeof(names[0]), compare_texts);
}

static mode_t
type_of_name(int i)
{
	return i % 5 == 0 ? S_IFDIR : S_IFREG;
}

static dfs_obj_t *
dir_fill(dfs_t *fs, const char *name, daos_oclass_id_t cid)
{
	dfs_obj_t *dir, *obj;

	assert_int_equal(dfs_open(fs, NULL, name, S_IFDIR | 0755, O_RDWR | O_CREAT, cid, 0, NULL, &dir), 0);
	for (int i = 0; i < NAME_NR; i++) {
		assert_int_equal(dfs_open(fs, dir, names[i], type_of_name(i) | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &obj), 0);
		if (i % 7 == 0)
			assert_int_equal(dfs_setxattr(fs, obj, XATTR, names[i], strlen(names[i]), 0), 0);
		if (i % 4 == 0)
			assert_int_equal(dfs_setxattr(fs, obj, FLAG, "1", 1, 0), 0);
		if (type_of_name(i) == S_IFDIR)
			assert_int_equal(dfs_dir_is_sorted(obj), dfs_dir_is_sorted(dir));
		assert_int_equal(dfs_release(obj), 0);
	}
	return dir;
}

static void
page_compare(dfs_obj_t *dir, const struct dfs_page_args *args)
{
	struct dfs_page page;
	uint32_t        nr = 0;

	assert_int_equal(dfs_page_read(dir, args, &page), 0);
	for (int i = 0; i < NAME_NR; i++) {
		if (strcmp(names[i], args->from) < 0 || (args->until != NULL && strcmp(names[i], args->until) >= 0))
			continue;
		if (nr == args->nr_max) {
			assert_true(page.more);
			break;
		}
		assert_true(nr < page.nr);
		assert_string_equal(page.entries[nr].name, names[i]);
		assert_int_equal(page.entries[nr].type, type_of_name(i));
		assert_int_equal(page.entries[nr].has_flag, args->flag != NULL && i % 4 == 0);
		if (args->xattr != NULL && i % 7 == 0)
			assert_string_equal(page.entries[nr].xattr, names[i]);
		else
			assert_null(page.entries[nr].xattr);
		nr++;
	}
	assert_int_equal(page.nr, nr);
	assert_true(!page.more || nr == args->nr_max);
	dfs_page_fini(&page);
}

static void
pages_compare(dfs_obj_t *dir)
{
	page_compare(dir, &(struct dfs_page_args){.from = "", .nr_max = 2000, .xattr = XATTR});
	for (int round = 0; round < 30; round++) {
		char                 from[DFS_MAX_NAME + 2];
		struct dfs_page_args args = {.from = from, .nr_max = 1 + (uint32_t)rand() % 20};
		const char          *near = names[rand() % NAME_NR];

		snprintf(from, sizeof(from), "%.*s%s", rand() % 2 ? DFS_MAX_NAME : rand() % 210, near, rand() % 2 ? "" : "\x01");
		args.xattr = round % 2 ? XATTR : NULL;
		args.flag = round % 3 ? FLAG : NULL;
		if (rand() % 3 == 0)
			args.until = names[rand() % NAME_NR];
		page_compare(dir, &args);
	}
}

/** How many dkeys the engine looks at for the names from names[@first] to before names[@first + 3]. */
static uint64_t
scanned_between(dfs_obj_t *dir, int first)
{
	static const char *const funcs[] = {"DAOS_FILTER_FUNC_GE", "DAOS_FILTER_FUNC_LT"};
	daos_filter_part_t       parts[2][3] = {0};
	daos_filter_t            filters[2] = {0};
	daos_key_desc_t          kds[8];
	char                     buf[ARRAY_NR(kds) * DFS_MAX_NAME];
	d_iov_t                  bounds[2], iov = {buf, sizeof(buf), 0};
	daos_pipeline_stats_t    stats;
	daos_pipeline_t          pipeline;
	daos_anchor_t            anchor = {0};
	uint32_t                 iod_nr = 0, nr = ARRAY_NR(kds);

	daos_pipeline_init(&pipeline);
	for (int i = 0; i < 2; i++) {
		const char *types[] = {funcs[i], "DAOS_FILTER_DKEY", "DAOS_FILTER_CONST"};

		d_iov_set(&bounds[i], names[first + 3 * i], strlen(names[first + 3 * i]));
		parts[i][0].num_operands = 2;
		parts[i][2] = (daos_filter_part_t){.num_constants = 1, .constant = &bounds[i]};
		for (int k = 0; k < 3; k++) {
			d_iov_set(&parts[i][k].part_type, (void *)types[k], strlen(types[k]));
			d_iov_set(&parts[i][k].data_type, "DAOS_FILTER_TYPE_BINARY",
				  k == 0 ? 0 : strlen("DAOS_FILTER_TYPE_BINARY"));
			assert_int_equal(daos_filter_add(&filters[i], &parts[i][k]), 0);
		}
		d_iov_set(&filters[i].filter_type, "DAOS_FILTER_CONDITION", strlen("DAOS_FILTER_CONDITION"));
		assert_int_equal(daos_pipeline_add(&pipeline, &filters[i]), 0);
	}
	assert_int_equal(daos_pipeline_run(dir->dfs->coh, dir->oh, &pipeline, DAOS_TX_NONE, 0, NULL, &iod_nr, NULL, &anchor, &nr,
					   kds, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, NULL, NULL, NULL, &stats, NULL),
			 0);
	assert_int_equal(nr, 3);
	assert_int_equal(daos_pipeline_free(&pipeline), 0);
	return stats.nr_dkeys;
}

static void
hashed_directories_give_the_same_pages(void **state)
{
	dfs_obj_t *dir = dir_fill(m.fs, "hashed", OC_SX);

	assert_false(dfs_dir_is_sorted(dir));
	pages_compare(dir);
	assert_int_equal(dfs_release(dir), 0);
}

static void
sorted_directories_give_pages_without_a_scan(void **state)
{
	daos_handle_t coh;
	uuid_t        uuid;
	dfs_t        *fs;
	dfs_obj_t    *one, *many;

	assert_int_equal(dfs_cont_create_sorted(m.poh, &uuid, &coh, &fs), 0);
	one = dir_fill(fs, "one", OC_S1);
	many = dir_fill(fs, "many", OC_SX);
	assert_true(dfs_dir_is_sorted(one) && dfs_dir_is_sorted(many));
	pages_compare(one);
	pages_compare(many);
	for (int first = 0; first + 3 < NAME_NR; first += 9)
		assert_int_equal(scanned_between(one, first), 4);
	assert_int_equal(dfs_release(one), 0);
	assert_int_equal(dfs_release(many), 0);
	assert_int_equal(dfs_umount(fs), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
}

static void
a_mount_can_ask_for_sorted_directories(void **state)
{
	struct dfs_page page;
	dfs_obj_t      *dir;

	dfs_sort_new_dirs(m.fs);
	assert_int_equal(dfs_open(m.fs, NULL, "asked", S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &dir), 0);
	m.fs->sorts_new_dirs = false;
	assert_true(dfs_dir_is_sorted(dir));
	assert_int_equal(dfs_page_read(dir, &(struct dfs_page_args){.from = "", .nr_max = 1}, &page), 0);
	assert_true(page.nr == 0 && !page.more);
	dfs_page_fini(&page);
	assert_int_equal(dfs_page_read(dir, &(struct dfs_page_args){.from = ""}, &page), EINVAL);
	assert_int_equal(dfs_release(dir), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hashed_directories_give_the_same_pages),
		cmocka_unit_test(sorted_directories_give_pages_without_a_scan),
		cmocka_unit_test(a_mount_can_ask_for_sorted_directories),
	};

	names_make();
	return cmocka_run_group_tests_name("dfs sorted", tests, mounted_start, mounted_stop);
}
