/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Memory limits of control groups, read from trees as the kernel shows them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>
#include "platform/platform.h"
#include "platform/platform_cgroup.h"

static char root[64];

static int
setup(void **state)
{
	strcpy(root, "/tmp/platform_test.XXXXXX");
	return mkdtemp(root) == NULL;
}

static int
teardown(void **state)
{
	char cmd[128];

	snprintf(cmd, sizeof(cmd), "rm -r '%s'", root);
	return system(cmd);
}

/** With the directories above it. */
static void
put(const char *name, const char *text)
{
	char  cmd[512], path[256];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", root, name);
	snprintf(cmd, sizeof(cmd), "mkdir -p \"$(dirname '%s')\"", path);
	assert_int_equal(system(cmd), 0);
	f = fopen(path, "w");
	assert_non_null(f);
	assert_true(fputs(text, f) >= 0);
	assert_int_equal(fclose(f), 0);
}

static void
no_groups(void **state)
{
	assert_true(plat_cgroup_limit(root) == UINT64_MAX);
}

static void
version_2(void **state)
{
	put("proc/self/cgroup", "0::/system.slice/daos_server.service\n");
	assert_true(plat_cgroup_limit(root) == UINT64_MAX);
	put("sys/fs/cgroup/system.slice/daos_server.service/memory.max", "max\n");
	assert_true(plat_cgroup_limit(root) == UINT64_MAX);
	put("sys/fs/cgroup/system.slice/memory.max", "4294967296\n");
	assert_int_equal(plat_cgroup_limit(root), 4294967296);
	put("sys/fs/cgroup/system.slice/daos_server.service/memory.max", "629145600\n");
	assert_int_equal(plat_cgroup_limit(root), 629145600);
}

static void
version_1(void **state)
{
	put("proc/self/cgroup", "5:devices:/x\n4:memory:/batch/job7\n0::/\n");
	put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
	put("sys/fs/cgroup/memory/batch/job7/memory.limit_in_bytes", "629145600\n");
	assert_int_equal(plat_cgroup_limit(root), 629145600);
}

/** The path is that of the host; the mount is the container's own group. */
static void
container(void **state)
{
	put("proc/self/cgroup", "4:memory:/docker/0123456789abcdef\n");
	put("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n");
	assert_int_equal(plat_cgroup_limit(root), 1073741824);
}

static void
cores_version_2(void **state)
{
	put("proc/self/cgroup", "0::/pod/daos\n");
	put("sys/fs/cgroup/pod/daos/cpu.max", "max 100000\n");
	assert_true(plat_cgroup_core_limit(root) == UINT64_MAX);
	put("sys/fs/cgroup/pod/cpu.max", "400000 100000\n");
	assert_int_equal(plat_cgroup_core_limit(root), 4);
	put("sys/fs/cgroup/pod/daos/cpu.max", "75000 50000\n");
	assert_int_equal(plat_cgroup_core_limit(root), 2);
}

static void
cores_version_1(void **state)
{
	put("proc/self/cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/job\nmalformed\n");
	put("sys/fs/cgroup/cpu/job/cpu.cfs_period_us", "100000\n");
	put("sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "-1\n");
	assert_true(plat_cgroup_core_limit(root) == UINT64_MAX);
	put("sys/fs/cgroup/cpu/job/cpu.cfs_quota_us", "1000\n");
	assert_int_equal(plat_cgroup_core_limit(root), 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(no_groups, setup, teardown),
		cmocka_unit_test_setup_teardown(version_2, setup, teardown),
		cmocka_unit_test_setup_teardown(version_1, setup, teardown),
		cmocka_unit_test_setup_teardown(container, setup, teardown),
		cmocka_unit_test_setup_teardown(cores_version_2, setup, teardown),
		cmocka_unit_test_setup_teardown(cores_version_1, setup, teardown),
	};

	return cmocka_run_group_tests_name("platform/memory", tests, NULL, NULL);
}
