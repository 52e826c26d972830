/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Checks and repairs of split directories that have lost a part. */
#include "dfs_split_world.h"

#include "dfs/check/dfs_drop.h"

static void
check_run(uint64_t flags, const char *dir_name)
{
	container_stop(NULL);
	OK(dfs_cont_check(world.poh, world.label, flags, dir_name));
	mount_open(&splitter);
}

static void
file_verify(const char *dir, const char *name)
{
	char        path[128];
	struct stat st;
	dfs_obj_t  *file;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	OK(dfs_lookup(splitter.fs, path, O_RDONLY, &file, NULL, &st));
	assert_int_equal(st.st_size, strlen(name));
	OK(dfs_release(file));
}

static void
the_check_keeps_the_tail_even_if_the_head_is_lost(void **state)
{
	dir_split();
	check_run(DFS_CHECK_REMOVE, NULL);
	dir_verify(NAME_NR, NULL, NULL);
	object_punch(world.head);
	stale_reopen();
	OK(file_create(&stale, "new1")); /* It hides the name in the tail. */
	assert_int_equal(dfs_dir_split(stale.fs, world.head), ENOTSUP);
	check_run(DFS_CHECK_REMOVE, NULL);
	check_run(DFS_CHECK_RELINK, "found");
	dir_verify(NEW_NR, "new1", "old0");
	file_verify("/dir", "new0");
}

/** The file system is whole after each failure, or cannot be mounted until the rewrite is resumed. */
static void
a_rewrite_can_fail_in_any_step(void **state)
{
	uint32_t resumed_nr = 0;

	OK(dfs_dir_split(splitter.fs, world.head));
	files_create("new", 2);
	for (int of_tail = 0; of_tail <= 1; of_tail++) {
		for (int rc = ENOMEM, nr = 1; rc != 0; nr++) {
			dfs_t *fs = NULL;

			requests.fail_at = requests.nr + nr;
			rc = dfs_drop_lost_of(splitter.fs, of_tail ? obj_split_tail_of(world.head) : world.head);
			assert_int_equal(rc, requests.nr >= requests.fail_at ? ENOMEM : 0);
			requests.fail_at = 0;
			if (dfs_mount(world.poh, splitter.coh, O_RDONLY, &fs) == EUCLEAN) {
				OK(dfs_drop_resume(world.poh, splitter.coh));
				resumed_nr++;
			} else {
				OK(dfs_umount(fs));
			}
			dir_verify(OLD_NR + 2, "new1", NULL);
		}
	}
	assert_true(resumed_nr > 0);
	container_stop(NULL);
	assert_int_equal(dfs_cont_check(world.poh, world.label, DFS_CHECK_REMOVE, NULL), EUCLEAN);
	check_run(DFS_CHECK_DROP_LOST | DFS_CHECK_RELINK, "found");
	check_run(DFS_CHECK_REMOVE, NULL);
	file_verify("/dir", "old0");
	file_verify("/dir", "new0");
}

static void
a_shelter_that_has_lost_keys_replaces_nothing(void **state)
{
	daos_obj_id_t shelter = {.hi = DFS_OID_HI_SHELTER};
	dfs_t        *fs;

	for (uint32_t nr = 1; dfs_mount(world.poh, splitter.coh, O_RDONLY, &fs) == 0; nr++) { /* until the punch fails */
		OK(dfs_umount(fs));
		requests.fail_at = requests.nr + nr;
		assert_int_equal(dfs_drop_lost_of(splitter.fs, world.head), ENOMEM);
	}
	OK(daos_obj_generate_oid(splitter.coh, &shelter, DAOS_OT_AKEY_LEXICAL, daos_obj_id2class(world.head), 0, 0));
	assert_int_equal(dkey_nr_of(shelter), dkey_nr_of(world.head));
	object_punch(shelter);
	check_run(DFS_CHECK_DROP_LOST | DFS_CHECK_RELINK, "found");
	dir_verify(OLD_NR, "old0", NULL);
}

/** The snapshots keep each copy, so each rewrite has less space than the one before. */
static void
a_rewrite_does_not_begin_without_space_to_end(void **state)
{
	enum { LINK_NR = 300 };
	unsigned done_nr = 0;
	int      rc = 0;

	for (unsigned i = 0; i < LINK_NR; i++) {
		char       name[16], target[2000] = {0};
		dfs_obj_t *link;

		snprintf(name, sizeof(name), "link%u", i);
		memset(target, 't', sizeof(target) - 1);
		OK(dfs_open(splitter.fs, splitter.dir, name, S_IFLNK | 0777, O_RDWR | O_CREAT, 0, 0, target, &link));
		OK(dfs_release(link));
	}
	while (rc == 0) {
		OK(daos_cont_create_snap(splitter.coh, &(daos_epoch_t){0}, NULL, NULL));
		rc = dfs_drop_lost_of(splitter.fs, world.head);
		done_nr += rc == 0;
	}
	assert_int_equal(rc, ENOSPC);
	assert_true(done_nr > 0);
	container_stop(NULL);
	mount_open(&splitter);
	assert_true(dkey_nr_of(world.head) >= OLD_NR + LINK_NR);
}

static void
the_check_recovers_or_frees_a_directory_without_a_name(void **state)
{
	char path[96];

	for (int has_head = 0; has_head <= 1; has_head++) {
		dir_prepare();
		dir_split();
		if (!has_head)
			object_punch(world.head);
		OK(dfs_entry_remove(splitter.fs->root.oh, DAOS_TX_NONE, "dir"));
		check_run(DFS_CHECK_RELINK, "found");
		snprintf(path, sizeof(path), "/lost+found/found/%lu.%lu", (unsigned long)world.head.hi,
			 (unsigned long)world.head.lo);
		file_verify(path, "new0");
		OK(dfs_entry_remove(splitter.fs->root.oh, DAOS_TX_NONE, "lost+found"));
		check_run(DFS_CHECK_REMOVE, NULL);
		assert_int_equal(dkey_nr_of(world.head) + dkey_nr_of(obj_split_tail_of(world.head)), 0);
	}
}

/** Finds two names with the same hash. */
static void
twins_find(char twins[2][16])
{
	const uint32_t mask = (1u << 20) - 1;
	struct {
		uint32_t hash, number;
	} *seen = calloc(mask + 1, sizeof(*seen));

	for (uint32_t number = 1;; number++) {
		d_iov_t  dkey;
		uint32_t hash;

		d_iov_set(&dkey, twins[0], (size_t)snprintf(twins[0], sizeof(twins[0]), "t%u", number));
		hash = obj_split_hash(&dkey);
		if (seen[hash & mask].number != 0 && seen[hash & mask].hash == hash) {
			snprintf(twins[1], sizeof(twins[1]), "t%u", seen[hash & mask].number);
			break;
		}
		seen[hash & mask].hash = hash;
		seen[hash & mask].number = number;
	}
	free(seen);
}

/** The head is lost and gets new names, and then the directory loses its own name. No file of the tail may stay unreachable. */
static void
a_repair_keeps_files_whose_names_collide(void **state)
{
	char       twins[2][16], path[96], name[96];
	dfs_obj_t *hidden;

	twins_find(twins);
	dir_split();
	OK(file_create(&splitter, twins[0]));
	OK(dfs_lookup_rel(splitter.fs, splitter.dir, "new1", O_RDONLY, &hidden, NULL, NULL));
	snprintf(name, sizeof(name), "/lost+found/found/%lu.%lu", (unsigned long)hidden->oid.hi, (unsigned long)hidden->oid.lo);
	OK(dfs_release(hidden));
	object_punch(world.head);
	stale_reopen();
	OK(file_create(&stale, twins[1]));
	OK(file_create(&stale, "new1"));
	OK(dfs_entry_remove(splitter.fs->root.oh, DAOS_TX_NONE, "dir"));
	check_run(DFS_CHECK_RELINK, "found");
	snprintf(path, sizeof(path), "/lost+found/found/%lu.%lu", (unsigned long)world.head.hi, (unsigned long)world.head.lo);
	file_verify(path, twins[0]);
	file_verify(path, twins[1]);
	file_verify(path, "new1");
	OK(dfs_lookup(splitter.fs, name, O_RDONLY, &hidden, NULL, NULL));
	OK(dfs_release(hidden));
}

static int
small_world_start(void **state)
{
	world.tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2});
	tc_pool_create_sized(world.tc, "pool", 16u << 20, 16u << 20, NULL);
	world.client = tc_client_start(world.tc);
	return daos_pool_connect("pool", NULL, DAOS_PC_RW, &world.poh, NULL, NULL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST_IN(replicated, the_check_keeps_the_tail_even_if_the_head_is_lost),
		TEST_IN(bucket, the_check_keeps_the_tail_even_if_the_head_is_lost),
		TEST_IN(replicated, a_rewrite_can_fail_in_any_step),
		TEST_IN(encrypted_bucket, a_rewrite_can_fail_in_any_step),
		TEST_IN(replicated, a_shelter_that_has_lost_keys_replaces_nothing),
		TEST_IN(replicated, the_check_recovers_or_frees_a_directory_without_a_name),
		TEST_IN(replicated, a_repair_keeps_files_whose_names_collide),
	};
	const struct CMUnitTest full_tests[] = {TEST_IN(single, a_rewrite_does_not_begin_without_space_to_end)};

	return cmocka_run_group_tests_name("repairs of split directories", tests, world_start, world_stop) +
	       cmocka_run_group_tests_name("repairs in a full pool", full_tests, small_world_start, world_stop);
}
