/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** An engine finds its devices by their UUIDs. Ours has "log" and "data" in its bdev_list; another engine has "other". */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "bio/bio_df.h"
#include "bio/bio_grow.h"
#include "bio/bio_probe.h"
#include "engine/engine_internal.h"
#include "engine/engine_known.h"

#define LOG_ROLES (BIO_ROLE_WAL | BIO_ROLE_META)

static char               dir[64];
static struct engine_bdev bdevs[3];
static struct engine_attr attr;
static char               opened[256]; /* by the last start: "log=log data=data ", with the roles before each path. "?": absent */

static struct engine_bdev
file_entry(const char *path, uint32_t roles)
{
	return (struct engine_bdev){.attr = {.kind = BIO_FILE, .path = path, .size_bytes = 8u << 20, .roles = roles}};
}

/** Opens the devices as a start does. With @pool, the last device gets a blob. */
static int
start_with(bool pool)
{
	struct engine *eng = calloc(1, sizeof(*eng));
	int            rc, len = 0;

	*eng = (struct engine){.name = "engine", .storage_path = dir, .drpc_dir = "", .tgt_nr = 1};
	rc = engine_devs_open(eng, &attr);
	opened[0] = '\0';
	for (uint32_t i = 0; rc == 0 && i < eng->dev_nr; i++)
		len += sprintf(opened + len, "%s=%s%s ", eng->devs[i].roles == BIO_ROLE_DATA ? "data" : "log",
			       bio_dev_name(eng->devs[i].dev), bio_dev_is_faulty(eng->devs[i].dev) ? "?" : "");
	if (rc == 0 && pool)
		rc = bio_blob_create(eng->devs[eng->dev_nr - 1].dev, &(struct bio_blob_id){.role = BIO_ROLE_DATA}, 1);
	engine_devs_close(eng);
	free(eng);
	return rc;
}

static void
expect_start(const char *devices)
{
	for (int i = 0; i < 2; i++) { /* the second start reads the list that the first has written */
		assert_int_equal(start_with(false), 0);
		assert_string_equal(opened, devices);
	}
}

static void
trade_names(const char *a, const char *b)
{
	assert_int_equal(renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE), 0);
}

static enum bio_content
content_of(const char *path)
{
	struct bio_probe probe;

	bio_probe_path(path, &probe);
	return probe.content;
}

static int
host_make(void **state)
{
	static const char *const others[] = {"other"};
	struct engine_bdev       other = file_entry("other", BIO_ROLE_DATA);

	assert_non_null(mkdtemp(strcpy(dir, "/tmp/engine_find_XXXXXX")));
	assert_int_equal(chdir(dir), 0);
	bdevs[0] = file_entry("log", LOG_ROLES);
	bdevs[1] = file_entry("data", BIO_ROLE_DATA);
	bdevs[2] = file_entry("new", BIO_ROLE_DATA);
	attr = (struct engine_attr){.name = "engine", .storage_path = dir, .bdevs = bdevs, .bdev_nr = 2, .uuid = "our engine"};
	attr.other_paths = others;
	attr.other_path_nr = 1;
	assert_int_equal(engine_format(&attr, attr.uuid, false), 0);
	assert_int_equal(bio_dev_format(&other.attr, (const uuid_t){"another engine"}, false), 0);
	return start_with(false);
}

static int
host_remove(void **state)
{
	static const char *const names[] = {"log", "data", "other", "new", "devices"};

	for (size_t i = 0; i < ARRAY_NR(names); i++)
		unlink(names[i]);
	return chdir("/") != 0 || rmdir(dir) != 0;
}

static void
names_are_traded_with_another_engine(void **state)
{
	trade_names("data", "other");
	expect_start("log=log data=other ");
	assert_int_equal(unlink("devices"), 0); /* the first release kept no list */
	expect_start("log=log data=other ");
	trade_names("data", "other");
	expect_start("log=log data=data ");
}

static void
roles_follow_the_device(void **state)
{
	trade_names("log", "data");
	expect_start("log=data data=log ");
	bdevs[0].attr.path = "data"; /* the administrator adapts the configuration */
	bdevs[1].attr.path = "log";
	expect_start("log=data data=log ");
}

static void
changed_roles_stay_with_their_path(void **state)
{
	bdevs[0].attr.roles = BIO_ROLE_DATA;
	bdevs[1].attr.roles = LOG_ROLES;
	expect_start("data=log log=data ");
}

static void
a_device_of_another_engine_is_not_used(void **state)
{
	trade_names("data", "other");
	attr.other_path_nr = 0;
	expect_start("log=log data=data? ");
	assert_int_equal(unlink("devices"), 0);
	expect_start("log=log data=data? ");
}

static void
an_absent_device_keeps_its_place_and_returns(void **state)
{
	assert_int_equal(start_with(true), 0);
	for (int has_list = 1; has_list >= 0; has_list--) {
		assert_int_equal(rename("data", "new"), 0);
		assert_true(has_list || unlink("devices") == 0);
		expect_start("log=log data=data? ");
		assert_int_equal(content_of("data"), BIO_CONTENT_MISSING);
		assert_int_equal(close(creat("data", 0600)), 0);
		expect_start("log=log data=data? ");
		assert_int_equal(content_of("data"), BIO_CONTENT_BLANK);
		attr.bdev_nr = 1;
		expect_start("log=log log=data? ");
		attr.bdev_nr = 2;
		assert_int_equal(rename("new", "data"), 0);
		expect_start("log=log data=data ");
	}
}

static void
a_start_needs_one_device_that_opens(void **state)
{
	assert_int_equal(truncate("data", 4 << 20), 0);
	expect_start("log=log data=data? ");
	assert_int_equal(unlink("log"), 0);
	assert_int_equal(start_with(false), -DER_DF_INVAL);
	assert_int_equal(unlink("data"), 0);
	assert_int_equal(start_with(false), -DER_UNINIT);
}

/** The blob may have been written while the disk with its successor was absent. */
static void
a_successor_gives_way_to_its_blob(void **state)
{
	struct bio_blob_id   id = {.role = BIO_ROLE_DATA | BIO_ROLE_FINISHED};
	struct bio_dev_space space;
	struct bio_dev      *dev;

	assert_int_equal(start_with(true), 0);
	assert_int_equal(bio_dev_open(&bdevs[0].attr, &dev), 0);
	assert_int_equal(bio_blob_create(dev, &id, 1), 0);
	bio_dev_close(dev);
	assert_int_equal(rename("data", "new"), 0);
	expect_start("log=log data=data? ");
	assert_int_equal(rename("new", "data"), 0);
	assert_int_equal(start_with(true), -DER_EXIST);
	assert_int_equal(bio_dev_open(&bdevs[0].attr, &dev), 0);
	bio_dev_space(dev, &space);
	assert_int_equal(space.free_bytes, space.total_bytes);
	bio_dev_close(dev);
}

static void
a_new_device_may_take_an_old_name(void **state)
{
	attr.bdev_nr = 3;
	assert_int_equal(rename("log", "new"), 0);
	expect_start("log=new data=data data=log ");
}

static void
one_device_under_two_names_is_refused(void **state)
{
	attr.bdev_nr = 3;
	assert_int_equal(symlink("data", "new"), 0);
	assert_int_equal(start_with(false), -DER_EXIST);
}

/** As an earlier release has left the devices. */
static void
clear_rosters(void)
{
	for (size_t i = 0; i < ARRAY_NR(bdevs); i++) {
		struct bio_dev *dev;

		assert_int_equal(bio_dev_open(&bdevs[i].attr, &dev), 0);
		assert_int_equal(bio_dev_set_roster(dev, &(struct bio_roster_df){0}), 0);
		bio_dev_close(dev);
	}
}

static void
an_unlisted_device_returns_unless_its_blobs_were_made_again(void **state)
{
	attr.bdev_nr = 3;
	assert_int_equal(start_with(true), 0);
	for (int again = 0; again <= 1; again++) {
		clear_rosters();
		attr.bdev_nr = 2;
		assert_int_equal(unlink("devices"), 0);
		assert_int_equal(start_with(again), 0);
		attr.bdev_nr = 3;
		assert_int_equal(start_with(false), again ? -DER_EXIST : 0);
	}
}

static void
a_replaced_device_is_not_used_without_the_list(void **state)
{
	struct bio_roster_df roster;
	struct bio_dev      *dev;

	attr.bdev_nr = 3;
	assert_int_equal(start_with(false), 0);
	assert_int_equal(bio_dev_open(&bdevs[0].attr, &dev), 0);
	bio_dev_roster(dev, &roster);
	roster.of[1].is_retired = true;
	assert_int_equal(bio_dev_set_roster(dev, &roster), 0);
	bio_dev_close(dev);
	attr.bdev_nr = 2;
	assert_int_equal(unlink("devices"), 0);
	expect_start("log=log data=data? ");
	bdevs[1].attr.path = "new";
	expect_start("log=log data=new ");
}

static void
a_locked_device_is_absent_only_if_it_has_hung(void **state)
{
	struct bio_dev *dev;

	assert_int_equal(bio_dev_open(&bdevs[1].attr, &dev), 0);
	assert_int_equal(start_with(false), -DER_BUSY);
	assert_true(engine_note_add(&(struct engine){.storage_path = dir}, dev, "hung"));
	expect_start("log=log data=data? ");
	bio_dev_close(dev);
	expect_start("log=log data=data ");
}

/** The replica has moved from the second device to the first. Later, that of another pool has left the first. */
static void
a_moved_replica_outlives_its_condemned_twin(void **state)
{
	const struct bio_blob_id id = {.tgt = BIO_TGT_SYS, .role = BIO_ROLE_META};
	struct bio_roster_df     roster;
	struct bio_dev          *dev;

	for (int i = 0; i < 2; i++) {
		assert_int_equal(bio_dev_open(&bdevs[i].attr, &dev), 0);
		assert_int_equal(bio_blob_create(dev, &id, 1), 0);
		bio_dev_roster(dev, &roster);
		roster.of[i].vacated = 2 - i;
		assert_int_equal(bio_dev_set_roster(dev, &roster), 0);
		if (i == 1)
			assert_true(engine_note_add(&(struct engine){.storage_path = dir}, dev,
						    "00000000-0000-0000-0000-000000000000"));
		bio_dev_close(dev);
	}
	expect_start("log=log data=data ");
	for (int i = 0; i < 2; i++) {
		assert_int_equal(bio_dev_open(&bdevs[i].attr, &dev), 0);
		assert_int_equal(bio_blob_exists(dev, &id), i == 0);
		bio_dev_close(dev);
	}
}

static void
a_damaged_list_is_refused(void **state)
{
	FILE *list = fopen("devices", "a");

	fputs("something else\n", list);
	fclose(list);
	assert_int_equal(start_with(false), -DER_DF_INVAL);
}

static void
erasing_follows_the_devices(void **state)
{
	trade_names("data", "other");
	assert_int_equal(engine_erase(&attr), 0);
	assert_int_equal(content_of("log"), BIO_CONTENT_BLANK);
	assert_int_equal(content_of("other"), BIO_CONTENT_BLANK);
	assert_int_equal(content_of("data"), BIO_CONTENT_OURS);
}

static void
formatting_checks_all_devices_first(void **state)
{
	assert_int_equal(unlink("log"), 0);
	assert_int_equal(engine_format(&attr, attr.uuid, false), -DER_EXIST);
	assert_int_equal(content_of("log"), BIO_CONTENT_MISSING);
	assert_int_equal(engine_format(&attr, attr.uuid, true), 0);
	expect_start("log=log data=data ");
}

#define ON_A_HOST(fn) cmocka_unit_test_setup_teardown(fn, host_make, host_remove)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		ON_A_HOST(names_are_traded_with_another_engine),
		ON_A_HOST(roles_follow_the_device),
		ON_A_HOST(changed_roles_stay_with_their_path),
		ON_A_HOST(a_device_of_another_engine_is_not_used),
		ON_A_HOST(an_absent_device_keeps_its_place_and_returns),
		ON_A_HOST(a_start_needs_one_device_that_opens),
		ON_A_HOST(a_successor_gives_way_to_its_blob),
		ON_A_HOST(a_new_device_may_take_an_old_name),
		ON_A_HOST(one_device_under_two_names_is_refused),
		ON_A_HOST(an_unlisted_device_returns_unless_its_blobs_were_made_again),
		ON_A_HOST(a_replaced_device_is_not_used_without_the_list),
		ON_A_HOST(a_locked_device_is_absent_only_if_it_has_hung),
		ON_A_HOST(a_moved_replica_outlives_its_condemned_twin),
		ON_A_HOST(a_damaged_list_is_refused),
		ON_A_HOST(erasing_follows_the_devices),
		ON_A_HOST(formatting_checks_all_devices_first),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
