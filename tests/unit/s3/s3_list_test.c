/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Listings of a bucket with awkward keys against a sorted array, and what a page costs. */
#include "../dfs/dfs_mounted.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "dfs/dir/dfs_sorted.h"
#include "s3/s3_key.h"
#include "s3/s3_list.h"

#define KEY_NR     150
#define ROUND_NR   120
#define RESULT_MAX 12

struct model_key {
	char key[S3_KEY_MAX + 1];
	bool is_current, has_versions;
};

static struct model_key model[KEY_NR];
static size_t           model_nr;
static struct s3_bucket bucket;
static daos_handle_t    bucket_coh;
static unsigned         call_nr;

int __wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);
int __real_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task);

/** All calls of libdaos begin with it. */
int
__wrap_dc_task_create(tse_task_func_t func, tse_sched_t *sched, daos_event_t *ev, tse_task_t **ret_task)
{
	call_nr++;
	return __real_dc_task_create(func, sched, ev, ret_task);
}

/* ---- storing keys as the gateway does ---- */

/** Creates the directories of @path, and opens the last one. */
static dfs_obj_t *
dirs_make(const char *path)
{
	char       copy[S3_PATH_BYTES + 32], *rest = strcpy(copy, path);
	dfs_obj_t *dir, *next;

	assert_int_equal(dfs_lookup(bucket.dfs, "/", O_RDWR, &dir, NULL, NULL), 0);
	for (char *name; path[0] != '\0' && (name = strsep(&rest, "/")) != NULL; dir = next) {
		if (dfs_lookup_rel(bucket.dfs, dir, name, O_RDWR, &next, NULL, NULL) == ENOENT) {
			assert_int_equal(dfs_open(bucket.dfs, dir, name, S_IFDIR | 0755, O_RDWR | O_CREAT, 0, 0, NULL, &next), 0);
			assert_int_equal(dfs_setxattr(bucket.dfs, next, S3_XATTR_IMPLIED, "1", 1, 0), 0);
		}
		assert_int_equal(dfs_release(dir), 0);
	}
	return dir;
}

/** If @path is a directory, the file goes into it. */
static void
file_make(const char *path)
{
	char        parent[S3_PATH_BYTES + 32];
	const char *slash = strrchr(path, '/'), *name = slash == NULL ? path : slash + 1;
	dfs_obj_t  *dir, *file;
	int         rc;

	snprintf(parent, sizeof(parent), "%.*s", slash == NULL ? 0 : (int)(slash - path), path);
	dir = dirs_make(parent);
	rc = dfs_open(bucket.dfs, dir, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &file);
	assert_int_equal(dfs_release(dir), 0);
	if (rc == EEXIST) {
		snprintf(parent, sizeof(parent), "%s/%s", path, S3_NAME_SELF);
		file_make(parent);
		return;
	}
	assert_int_equal(rc, 0);
	assert_int_equal(dfs_release(file), 0);
}

static void
key_store(const struct model_key *k, bool as_folder)
{
	char       path[S3_PATH_BYTES], old[S3_PATH_BYTES + 32];
	dfs_obj_t *dir;

	s3_key_to_path(k->key, path);
	snprintf(old, sizeof(old), S3_NAME_HIDDEN "/versions/%s/@e1", path);
	if (k->has_versions)
		file_make(old);
	if (k->is_current && as_folder && k->key[strlen(k->key) - 1] == '/') {
		*strrchr(path, '/') = '\0';
		dir = dirs_make(path);
		assert_int_equal(dfs_removexattr(bucket.dfs, dir, S3_XATTR_IMPLIED), 0);
		assert_int_equal(dfs_release(dir), 0);
	} else if (k->is_current) {
		file_make(path);
	}
}

/* ---- the model ---- */

static void
text_random(char text[S3_KEY_MAX + 1], int piece_max)
{
	static const char *const pieces[] = {"a", "a", "/", "/", "/", "-", ".", "0", "!", "%s3key", "\xff", "@", ".daos_s3", NULL};
	size_t                   len = 0;

	text[0] = '\0';
	for (int nr = 1 + rand() % piece_max; nr > 0; nr--) {
		const char *piece = pieces[(size_t)rand() % ARRAY_NR(pieces)];
		size_t      run = piece == NULL ? 236 + 6 * ((size_t)rand() % 5) : strlen(piece);

		if (len + run > S3_KEY_MAX)
			break;
		if (piece == NULL)
			memset(text + len, 'a', run);
		else
			memcpy(text + len, piece, run);
		len += run;
		text[len] = '\0';
	}
}

static int
compare_keys(const void *a, const void *b)
{
	return strcmp(((const struct model_key *)a)->key, ((const struct model_key *)b)->key);
}

static void
model_store(void)
{
	char path[S3_PATH_BYTES];

	for (model_nr = 0; model_nr < KEY_NR;) {
		struct model_key *k = &model[model_nr];
		bool              is_new = true;

		text_random(k->key, 5);
		k->has_versions = rand() % 4 == 0;
		k->is_current = !k->has_versions || rand() % 2;
		for (size_t i = 0; i < model_nr; i++)
			is_new &= strcmp(model[i].key, k->key) != 0;
		model_nr += is_new;
	}
	qsort(model, model_nr, sizeof(model[0]), compare_keys);
	for (size_t i = model_nr; i-- > 0;) /* longer keys first, so that a file never stands in the way of a directory */
		key_store(&model[i], rand() % 2);
	/* No key leads to these. */
	assert_int_equal(dfs_release(dirs_make("empty/below")), 0);
	file_make("%s3key=plain");
	file_make("%s3keys/x");
	file_make(S3_NAME_SELF);
	snprintf(path, sizeof(path), "%s%0*d/x", S3_NAME_ESCAPE, S3_CHUNK_MAX, 0);
	file_make(path);
}

struct result {
	uint32_t nr;
	bool     more;
	char     rows[RESULT_MAX][S3_KEY_MAX + 4]; /**< two flags, and the key */
};

static void
row_add(struct result *r, char first, char second, const char *key, size_t len)
{
	snprintf(r->rows[r->nr++], sizeof(r->rows[0]), "%c%c%.*s", first, second, (int)len, key);
}

static void
model_list(const struct s3_list_args *args, struct result *r)
{
	for (const struct model_key *k = model; k < model + model_nr && !r->more; k++) {
		const char *at;
		size_t      len;
		int         order = strcmp(k->key, args->after);

		if (strncmp(k->key, args->prefix, strlen(args->prefix)) != 0 || !(k->is_current || args->versions))
			continue;
		at = args->delimiter[0] == '\0' ? NULL : strstr(k->key + strlen(args->prefix), args->delimiter);
		len = at == NULL ? strlen(k->key) : (size_t)(at - k->key) + strlen(args->delimiter);
		if (order < 0 || (order == 0 && (!args->with_after || at != NULL)))
			continue;
		if (at != NULL && strlen(args->after) == len && strncmp(args->after, k->key, len) == 0)
			continue;
		if (at != NULL && r->nr > 0 && r->rows[r->nr - 1][0] == 'P' && strncmp(r->rows[r->nr - 1] + 2, k->key, len) == 0)
			continue;
		r->more = r->nr == args->max;
		if (!r->more && at != NULL)
			row_add(r, 'P', 'P', k->key, len);
		else if (!r->more)
			row_add(r, "-c"[k->is_current], "-v"[args->versions && k->has_versions], k -> key, len);
	}
}

static bool
has_version_file(dfs_obj_t *dir)
{
	struct stat st;

	return dir != NULL && dfs_stat(bucket.dfs, dir, "@e1", &st) == 0;
}

static int
item_collect(void *arg, const struct s3_list_item *item)
{
	if (item->common)
		row_add(arg, 'P', 'P', item->key, strlen(item->key));
	else
		row_add(arg, "-c"[item->now], "-v"[has_version_file(item->versions)], item -> key, strlen(item->key));
	return 0;
}

/** Mostly the beginning of a stored key. */
static void
text_near_key(char text[S3_KEY_MAX + 1])
{
	const char *key = model[(size_t)rand() % model_nr].key;

	if (rand() % 4 == 0)
		text_random(text, 3);
	else
		snprintf(text, S3_KEY_MAX + 1, "%.*s", rand() % 2 ? S3_KEY_MAX : rand() % ((int)strlen(key) + 1), key);
}

static void
pages_compare(void)
{
	static const char *const delimiters[] = {"", "", "/", "/", "-", "a/", "\xff"};

	for (int round = 0; round < ROUND_NR; round++) {
		char                prefix[S3_KEY_MAX + 1] = "", after[S3_KEY_MAX + 1] = "";
		struct s3_list_args args = {.prefix = prefix, .after = after, .max = 1 + (uint32_t)rand() % RESULT_MAX};
		struct result       want = {0}, got = {0};

		args.delimiter = delimiters[(size_t)rand() % ARRAY_NR(delimiters)];
		args.versions = rand() % 2;
		args.with_after = rand() % 4 == 0;
		if (rand() % 4 != 0)
			text_near_key(after);
		if (rand() % 3 == 0)
			text_near_key(prefix);
		else if (rand() % 2 == 0)
			snprintf(prefix, sizeof(prefix), "%.*s", rand() % 3, after);
		model_list(&args, &want);
		assert_int_equal(s3_list(&bucket, &args, item_collect, &got, &got.more), 0);
		for (uint32_t i = 0; i < RESULT_MAX; i++)
			if (strcmp(got.rows[i], want.rows[i]) != 0)
				fail_msg("prefix '%s', after '%s', delimiter '%s', row %u: '%s', not '%s'", prefix, after,
					 args.delimiter, i, got.rows[i], want.rows[i]);
		assert_int_equal(got.more, want.more);
	}
}

/* ---- tests ---- */

static int
sorted_bucket_start(void **state)
{
	uuid_t uuid;

	return dfs_cont_create_sorted(m.poh, &uuid, &bucket_coh, &bucket.dfs);
}

static int
hashed_bucket_start(void **state)
{
	uuid_t uuid;

	return dfs_cont_create(m.poh, &uuid, NULL, &bucket_coh, &bucket.dfs);
}

static int
bucket_stop(void **state)
{
	assert_int_equal(dfs_umount(bucket.dfs), 0);
	return daos_cont_close(bucket_coh, NULL);
}

static void
pages_are_as_in_the_model(void **state)
{
	static unsigned run_nr;

	srand((getenv("SEED") == NULL ? 1 : (unsigned)strtoul(getenv("SEED"), NULL, 10)) + run_nr++);
	model_store();
	pages_compare();
}

/** How many calls of libdaos a page of ten items takes. */
static unsigned
page_cost(const char *prefix, const char *delimiter, const char *after)
{
	struct s3_list_args args = {.prefix = prefix, .delimiter = delimiter, .after = after, .max = 10};
	struct result       got = {0};

	call_nr = 0;
	assert_int_equal(s3_list(&bucket, &args, item_collect, &got, &got.more), 0);
	assert_true(got.nr > 0);
	return call_nr;
}

static void
a_deep_prefix_costs_its_depth(void **state)
{
	char     prefix[2][S3_KEY_MAX + 1] = {"", ""}, path[2 * S3_KEY_MAX];
	unsigned costs[2];

	for (int i = 0; i < 2; i++) {
		for (int depth = 0; depth < (i == 0 ? 10 : 80); depth++)
			strcat(prefix[i], i == 0 ? "d/" : "e/");
		snprintf(path, sizeof(path), "%sk", prefix[i]);
		file_make(path);
		costs[i] = page_cost(prefix[i], "/", "");
	}
	assert_in_range(costs[1], costs[0], 8 * costs[0]);
}

static void
a_page_does_not_visit_later_folders(void **state)
{
	unsigned costs[2][3];
	char     path[32];

	for (int size = 0; size < 2; size++) {
		for (int i = size * 40; i < 40 + size * 160; i++) {
			snprintf(path, sizeof(path), "top/%03d/k", i);
			file_make(path);
		}
		costs[size][0] = page_cost("", "", "");
		costs[size][1] = page_cost("top/", "/", "");
		costs[size][2] = page_cost("top/", "", size == 0 ? "top/010/k" : "top/150/k");
	}
	assert_memory_equal(costs[0], costs[1], sizeof(costs[0]));
}

/** Replaces directory "b" with a file, as the gateway does when only the file of key "b" is left in it. */
static int
item_collect_and_unwrap(void *arg, const struct s3_list_item *item)
{
	if (strcmp(item->key, "a") == 0) {
		assert_int_equal(dfs_remove(bucket.dfs, NULL, "b", true, NULL), 0);
		file_make("b");
	}
	return item_collect(arg, item);
}

static void
a_key_that_leaves_its_directory_is_listed(void **state)
{
	struct s3_list_args args = {.prefix = "", .delimiter = "", .after = "", .max = 10};
	struct result       got = {0};

	file_make("a");
	file_make("b/" S3_NAME_SELF);
	assert_int_equal(s3_list(&bucket, &args, item_collect_and_unwrap, &got, &got.more), 0);
	assert_int_equal(got.nr, 2);
	assert_string_equal(got.rows[1], "c-b");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(pages_are_as_in_the_model, sorted_bucket_start, bucket_stop),
		cmocka_unit_test_setup_teardown(pages_are_as_in_the_model, hashed_bucket_start, bucket_stop),
		cmocka_unit_test_setup_teardown(a_key_that_leaves_its_directory_is_listed, sorted_bucket_start, bucket_stop),
		cmocka_unit_test_setup_teardown(a_deep_prefix_costs_its_depth, sorted_bucket_start, bucket_stop),
		cmocka_unit_test_setup_teardown(a_page_does_not_visit_later_folders, sorted_bucket_start, bucket_stop),
	};

	return cmocka_run_group_tests_name("s3 listings", tests, mounted_start, mounted_stop);
}
