/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The copies of `daos` while single requests fail, and while another client changes the attributes of the source. */
#include "../dfs/dfs_mounted.h"

#include <daos_damage.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "control/daos/daos_copy.h"
#include "control/daos/daos_settings.h"
#include "control/daos/daos_table.h"

#define SETTINGS    "{\"versioning\":\"Enabled\"}"
#define GROWN_BYTES 3000

static struct faults {
	const char *stat_path; /* fails with EIO, after stat_pass_nr successes */
	unsigned    stat_pass_nr;
	const char *xattr; /* fails with ETIMEDOUT */
	int         damage_rc, query_rc;
	bool        grows_list, grows_value; /* once, after the next request for it */
} faults;

static void
attr_set(const char *name, const void *value, size_t bytes)
{
	assert_int_equal(daos_cont_set_attr(m.coh, 1, &name, &value, &bytes, NULL), 0);
}

#define WRAP(name) typeof(name) __real_##name, __wrap_##name
WRAP(dfs_sys_stat);
WRAP(dfs_sys_getxattr);
WRAP(daos_cont_list_attr);
WRAP(daos_cont_get_attr);
WRAP(daos_cont_query);
WRAP(daos_cont_query_damage);

int
__wrap_dfs_sys_stat(dfs_sys_t *sys, const char *path, int flags, struct stat *st)
{
	if (faults.stat_path != NULL && strcmp(path, faults.stat_path) == 0) {
		if (faults.stat_pass_nr == 0)
			return EIO;
		faults.stat_pass_nr--;
	}
	return __real_dfs_sys_stat(sys, path, flags, st);
}

int
__wrap_dfs_sys_getxattr(dfs_sys_t *sys, const char *path, const char *name, void *value, daos_size_t *size, int flags)
{
	if (faults.xattr != NULL && strcmp(name, faults.xattr) == 0)
		return ETIMEDOUT;
	return __real_dfs_sys_getxattr(sys, path, name, value, size, flags);
}

int
__wrap_daos_cont_list_attr(daos_handle_t coh, char *buf, size_t *size, daos_event_t *ev)
{
	int rc = __real_daos_cont_list_attr(coh, buf, size, ev);

	if (faults.grows_list)
		attr_set("added", "x", 1);
	faults.grows_list = false;
	return rc;
}

int
__wrap_daos_cont_get_attr(daos_handle_t coh, int n, char const *const names[], void *const bufs[], size_t sizes[], daos_event_t *ev)
{
	char grown[GROWN_BYTES];
	int  rc = __real_daos_cont_get_attr(coh, n, names, bufs, sizes, ev);

	if (faults.grows_value)
		attr_set(names[0], memset(grown, 0xff, sizeof(grown)), sizeof(grown));
	faults.grows_value = false;
	return rc;
}

int
__wrap_daos_cont_query(daos_handle_t coh, daos_cont_info_t *info, daos_prop_t *props, daos_event_t *ev)
{
	return faults.query_rc ?: __real_daos_cont_query(coh, info, props, ev);
}

int
__wrap_daos_cont_query_damage(daos_handle_t coh, enum daos_damage *damage)
{
	return faults.damage_rc ?: __real_daos_cont_query_damage(coh, damage);
}

/** Copies within the container, under @during. */
static int
copy_under(struct faults during, const char *from, const char *to)
{
	struct place src = {.pool = "pool", .cont = "cont", .cont_uuid = {1}, .sys = m.sys}, dst = src;
	int          rc;

	snprintf(src.path, sizeof(src.path), "%s", from);
	snprintf(dst.path, sizeof(dst.path), "%s", to);
	faults = during;
	rc = copy_run(&(struct copy){.src = &src, .dst = &dst});
	faults = (struct faults){0};
	return rc;
}

static void
make_file(const char *path, const char *text)
{
	mounted_make(path, S_IFREG | 0600, NULL);
	mounted_write(path, text);
}

static int
xattr_find(const char *path, const char *name)
{
	char value[64];

	return dfs_sys_getxattr(m.sys, path, name, value, &(daos_size_t){sizeof(value)}, 0);
}

/* ---- files ---- */

static void
a_failed_stat_does_not_empty_the_source(void **state)
{
	make_file("/same", "data");
	mounted_make("/second", S_IFDIR | 0700, NULL);
	mounted_make("/second/same", S_IFLNK | 0777, "../same");
	assert_int_equal(copy_under((struct faults){.stat_path = "/second/same"}, "/same", "/second"), EINVAL);
	assert_string_equal(mounted_read("/same"), "data");
}

static void
a_file_without_a_size_is_replaced_with_its_attributes(void **state)
{
	make_file("/file", "new");
	mounted_make("/damaged", S_IFDIR | 0700, NULL);
	make_file("/damaged/file", "older");
	assert_int_equal(dfs_sys_setxattr(m.sys, "/damaged/file", "user.s3", "{}", 2, 0, 0), 0);
	assert_int_equal(copy_under((struct faults){.stat_path = "/damaged/file"}, "/file", "/damaged"), 0);
	assert_string_equal(mounted_read("/damaged/file"), "new");
	assert_int_equal(xattr_find("/damaged/file", "user.s3"), ENODATA);
}

/* ---- the settings of buckets ---- */

static void
unreadable_settings_fail_the_copy(void **state)
{
	mounted_make("/bucket", S_IFDIR | 0700, NULL);
	assert_int_equal(dfs_sys_setxattr(m.sys, "/bucket", "user.s3.bucket", SETTINGS, strlen(SETTINGS), 0, 0), 0);
	assert_int_equal(copy_under((struct faults){.xattr = "user.s3.bucket"}, "/bucket", "/copy"), ETIMEDOUT);
	assert_int_equal(copy_under((struct faults){.xattr = "user.s3.origin"}, "/bucket", "/copy"), ETIMEDOUT);
	assert_int_equal(copy_under((struct faults){0}, "/bucket", "/copy"), 0);
	assert_int_equal(xattr_find("/copy", "user.s3.bucket"), 0);
}

static void
a_root_without_a_stat_is_a_whole_bucket(void **state)
{
	struct place   place = {.sys = m.sys};
	struct copy_s3 s3;

	faults = (struct faults){.stat_path = "/", .stat_pass_nr = 1};
	assert_int_equal(copy_s3_begin(&s3, &place, "/", &place, "/"), 0);
	assert_true(s3.is_whole && s3.fills_root);
	copy_s3_fini(&s3);
}

/* ---- containers ---- */

/** The caller releases the list of pairs. */
static json_t *
attrs_under(struct faults during)
{
	json_t  *settings = json_object(), *attrs;
	uint64_t layout;

	faults = during;
	assert_int_equal(settings_read(m.coh, settings, &layout), 0);
	attrs = json_incref(json_object_get(settings, "attributes"));
	json_decref(settings);
	return attrs;
}

static void
check_attrs_under(struct faults during)
{
	json_t *raced = attrs_under(during), *after = attrs_under((struct faults){0});

	assert_true(json_equal(raced, after));
	json_decref(raced);
	json_decref(after);
}

static void
a_growing_value_is_read_whole(void **state)
{
	attr_set("value", "x", 1);
	check_attrs_under((struct faults){.grows_value = true});
}

static void
a_growing_list_is_read_whole(void **state)
{
	attr_set("value", "x", 1);
	check_attrs_under((struct faults){.grows_list = true});
}

static void
a_failed_query_does_not_vouch_for_the_objects(void **state)
{
	static const struct {
		int damage_rc, query_rc, want;
	} cases[] = {{-DER_TIMEDOUT, -DER_TIMEDOUT, -DER_TIMEDOUT},
		     {-DER_NOMEM, 0, -DER_NOMEM},
		     {0, -DER_NOMEM, -DER_NOMEM},
		     {0, -DER_NO_PERM, 0},
		     {0, 0, 0}};

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		bool may_lack = false;

		faults = (struct faults){.damage_rc = cases[i].damage_rc, .query_rc = cases[i].query_rc};
		assert_int_equal(table_may_lack_objects(m.coh, &may_lack), cases[i].want);
		assert_false(may_lack);
	}
}

static int
faults_end(void **state)
{
	faults = (struct faults){0};
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_failed_stat_does_not_empty_the_source, faults_end),
		cmocka_unit_test_teardown(a_file_without_a_size_is_replaced_with_its_attributes, faults_end),
		cmocka_unit_test_teardown(unreadable_settings_fail_the_copy, faults_end),
		cmocka_unit_test_teardown(a_root_without_a_stat_is_a_whole_bucket, faults_end),
		cmocka_unit_test_teardown(a_growing_value_is_read_whole, faults_end),
		cmocka_unit_test_teardown(a_growing_list_is_read_whole, faults_end),
		cmocka_unit_test_teardown(a_failed_query_does_not_vouch_for_the_objects, faults_end),
	};

	return cmocka_run_group_tests_name("copy", tests, mounted_start, mounted_stop);
}
