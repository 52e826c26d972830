/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What POSIX has beside plain files, on two mounts of one container: one with caches, and one that shows what is stored. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>
#include "mount_util.h"

static struct mount one, two;

static int
start(void **state)
{
	mount_cluster_start();
	mount_start(&one, "pool", "cont", true, true);
	mount_start(&two, "pool", "cont", false, false);
	umask(022);
	return 0;
}

static int
stop(void **state)
{
	mount_stop(&one);
	mount_stop(&two);
	mount_cluster_stop();
	return 0;
}

#define ONE(name) mount_path(&one, name)
#define TWO(name) mount_path(&two, name)

static struct stat
stat_of(const char *path)
{
	struct stat st;

	succeeds(lstat(path, &st));
	return st;
}

static void
special_files(void **state)
{
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	int                fd = socket(AF_UNIX, SOCK_DGRAM, 0);
	char               byte;

	snprintf(addr.sun_path, sizeof(addr.sun_path), "%s/socket", one.dir);
	succeeds(bind(fd, (struct sockaddr *)&addr, sizeof(addr)));
	succeeds(sendto(fd, "s", 1, 0, (struct sockaddr *)&addr, sizeof(addr)));
	assert_int_equal(read(fd, &byte, 1), 1);
	close(fd);
	assert_true(S_ISSOCK(stat_of(TWO("socket")).st_mode));
	succeeds(mknod(ONE("made"), S_IFBLK | 0600, makedev(4095, 70000)));
	succeeds(rename(ONE("made"), ONE("block")));
	assert_int_equal(stat_of(TWO("block")).st_mode, S_IFBLK | 0600);
	assert_int_equal(stat_of(TWO("block")).st_rdev, makedev(4095, 70000));
	succeeds(mknod(ONE("null"), S_IFCHR | 0600, makedev(1, 3)));
	fails(open(TWO("null"), O_RDONLY), EACCES); /* mounted without -o devices */
	succeeds(unlink(TWO("null")));
}

static void
hard_links(void **state)
{
	char byte;
	int  fd;

	fill(ONE("first"), "text");
	fd = open(TWO("first"), O_RDONLY);
	succeeds(link(ONE("first"), ONE("second")));
	assert_int_equal(stat_of(ONE("first")).st_nlink, 2);
	assert_int_equal(stat_of(TWO("second")).st_ino, stat_of(ONE("first")).st_ino);
	fill(TWO("second"), "longer text");
	expect(ONE("first"), "longer text");
	expect(ONE("second"), "longer text");
	succeeds(unlink(ONE("first")));
	assert_int_equal(stat_of(ONE("second")).st_nlink, 1);
	succeeds(fchmod(fd, 0600));
	assert_int_equal(stat_of(TWO("second")).st_mode, S_IFREG | 0600);
	succeeds(unlink(TWO("second")));
	assert_int_equal(read(fd, &byte, 1), 1);
	close(fd);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(special_files),
		cmocka_unit_test(hard_links),
	};

	if (geteuid() != 0 || access("/dev/fuse", R_OK | W_OK) != 0) {
		fprintf(stderr, "needs root and /dev/fuse\n");
		return 77;
	}
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse posix", tests, start, stop);
}
