/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Generated configurations name disks so that the names survive a boot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>
#include "base/util.h"
#include "control/hardware/ctl_disk_name.h"
#include "control/config/ctl_generate.h"

static void
the_best_link_is_chosen(void **state)
{
	static const struct {
		const char *link, *target, *best;
	} steps[] = {
		{"wwn-0x1", "/dev/zero", NULL},
		{"lvm-pv-uuid-abc", "/dev/null", NULL},
		{"ata-MODEL_SERIAL", "/dev/null", "./ata-MODEL_SERIAL"},
		{"wwn-0x2", "/dev/null", "./wwn-0x2"},
	};
	char dir[] = "/tmp/disk_name_XXXXXX", name[64];

	assert_int_equal(chdir(mkdtemp(dir)), 0);
	assert_false(ctl_disk_name("no such folder", "/dev/null", name, sizeof(name)));
	for (size_t i = 0; i < ARRAY_NR(steps); i++) {
		assert_int_equal(symlink(steps[i].target, steps[i].link), 0);
		assert_int_equal(ctl_disk_name(".", "/dev/null", name, sizeof(name)), steps[i].best != NULL);
		if (steps[i].best != NULL)
			assert_string_equal(name, steps[i].best);
	}
	for (size_t i = 0; i < ARRAY_NR(steps); i++)
		unlink(steps[i].link);
	assert_int_equal(rmdir(dir), 0);
}

static json_t *
free_disk(const char *path, const char *by_id, const char *by_path)
{
	return json_pack("{s:s, s:s, s:s, s:s}", "path", path, "by_id", by_id, "by_path", by_path, "use", "");
}

static json_t *
host_with(json_t *first, json_t *second)
{
	return json_pack("{s:{s:i, s:[o, o]}, s:[{s:s, s:s, s:s}]}", "hardware", "cores", 4, "block_devices", first, second,
			 "interfaces", "device", "eth0", "class", "ethernet", "provider", "ofi+tcp");
}

static void
expect_list(json_t *hosts, const char *expected)
{
	json_t *config, *list;
	char    errors[256], *text;

	assert_int_equal(ctl_generate(&(struct ctl_generate){.replicas = "a"}, hosts, &config, errors, sizeof(errors)), 0);
	assert_int_equal(json_unpack(config, "{s:[{s:[{}, {s:o}]}]}", "engines", "storage", "bdev_list", &list), 0);
	text = json_dumps(list, JSON_COMPACT);
	assert_string_equal(text, expected);
	free(text);
	json_decref(config);
	json_decref(hosts);
}

static json_t *
first_host(void)
{
	return host_with(free_disk("sda", "id1", "slot1"), free_disk("sdb", "", "slot2"));
}

static void
one_host_gets_serial_numbers(void **state)
{
	expect_list(json_pack("{s:o}", "a", first_host()), "[\"id1\",\"slot2\"]");
}

static void
equal_hosts_get_slots(void **state)
{
	json_t *other = host_with(free_disk("sda", "id3", "slot2"), free_disk("sdc", "id4", "slot1"));

	expect_list(json_pack("{s:o, s:o}", "a", first_host(), "b", other), "[\"slot1\",\"slot2\"]");
}

static void
different_hosts_get_the_names_of_the_kernel(void **state)
{
	json_t *other = host_with(free_disk("sda", "id3", "slot7"), free_disk("sdb", "id4", "slot1"));

	expect_list(json_pack("{s:o, s:o}", "a", first_host(), "b", other), "[\"sda\",\"sdb\"]");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_best_link_is_chosen),
		cmocka_unit_test(one_host_gets_serial_numbers),
		cmocka_unit_test(equal_hosts_get_slots),
		cmocka_unit_test(different_hosts_get_the_names_of_the_kernel),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
