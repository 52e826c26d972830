/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What POSIX has beside plain files, on two mounts of one container: one with caches, and one that shows what is stored. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/socket.h>
#include <sys/syscall.h>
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
	mount_start_with(&one, "pool", "cont", &(struct dfuse_args){.caching = true, .wb_cache = true, .multi_user = true});
	mount_start_with(&two, "pool", "cont", &(struct dfuse_args){.multi_user = true});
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

static void
links_of_directories(void **state)
{
	succeeds(mkdir(ONE("from"), 0755));
	succeeds(mkdir(ONE("to"), 0755));
	assert_int_equal(stat_of(TWO("from")).st_nlink, 2);
	succeeds(mkdir(ONE("from/sub"), 0755));
	fill(ONE("from/file"), "");
	assert_int_equal(stat_of(ONE("from")).st_nlink, 3);
	assert_int_equal(stat_of(TWO("from")).st_nlink, 3);
	succeeds(rename(ONE("from/sub"), ONE("to/sub")));
	assert_int_equal(stat_of(ONE("from")).st_nlink, 2);
	assert_int_equal(stat_of(ONE("to")).st_nlink, 3);
	succeeds(renameat2(AT_FDCWD, ONE("from/file"), AT_FDCWD, ONE("to/sub"), RENAME_EXCHANGE));
	assert_int_equal(stat_of(ONE("to")).st_nlink, 2);
	assert_int_equal(stat_of(ONE("from")).st_nlink, 3);
	succeeds(rmdir(ONE("from/file")));
	assert_int_equal(stat_of(ONE("from")).st_nlink, 2);
	assert_int_equal(stat_of(TWO("from")).st_nlink, 2);
}

/** More names than the first answer has: the kernel asks for the others without attributes. */
static void
listings_have_numbers(void **state)
{
	struct dirent *ent;
	struct stat    st;
	char           name[250];
	unsigned       nr = 0;
	DIR           *dir;

	succeeds(mkdir(ONE("list"), 0755));
	fill(ONE("listed"), "");
	for (int i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "list/%0240d", i);
		succeeds(i % 4 == 0 ? link(ONE("listed"), ONE(name)) : mkfifo(ONE(name), 0600));
	}
	dir = opendir(TWO("list"));
	for (; (ent = readdir(dir)) != NULL; nr++) {
		snprintf(name, sizeof(name), "list/%.240s", ent->d_name);
		st = stat_of(ONE(name));
		assert_int_equal(ent->d_ino, st.st_ino);
		assert_true(ent->d_type == IFTODT(st.st_mode) || (ent->d_type == DT_UNKNOWN && S_ISREG(st.st_mode)));
	}
	closedir(dir);
	assert_int_equal(nr, 102);
}

/** This thread alone: the others serve the mounts. */
static void
become(uid_t user, gid_t more)
{
	succeeds(syscall(SYS_setgroups, 1, &more));
	setfsgid(user);
	setfsuid(user);
}

static void
sticky_bits_and_groups(void **state)
{
	succeeds(mkdir(TWO("team"), 0));
	succeeds(chown(TWO("team"), 0, 50));
	succeeds(chmod(TWO("team"), 03770));
	become(1000, 51);
	fails(mkdir(TWO("team/mine"), 0777), EACCES);
	become(1000, 50);
	succeeds(mkdir(TWO("team/mine"), 0777));
	assert_int_equal(stat_of(TWO("team/mine")).st_gid, 50);
	assert_int_equal(stat_of(TWO("team/mine")).st_mode, S_IFDIR | 02755);
	become(1001, 50);
	fails(rmdir(ONE("team/mine")), EPERM);
	become(1000, 50);
	succeeds(rmdir(ONE("team/mine")));
	become(0, 0);
}

static int
name_it(int fd, const char *path)
{
	char proc[32];

	snprintf(proc, sizeof(proc), "/proc/self/fd/%d", fd);
	return linkat(AT_FDCWD, proc, AT_FDCWD, path, AT_SYMLINK_FOLLOW);
}

static void
files_that_are_named_later(void **state)
{
	const struct timespec times[] = {{.tv_sec = 1000}, {.tv_sec = 2000}};
	int                   fd = open(one.dir, O_TMPFILE | O_RDWR, 0666);
	struct stat           st;

	succeeds(fd);
	succeeds(write(fd, "whole", 5));
	succeeds(fstat(fd, &st));
	assert_int_equal(st.st_nlink, 0);
	assert_int_equal(st.st_mode, S_IFREG | 0644);
	succeeds(fchmod(fd, 0640));
	succeeds(fsetxattr(fd, "user.k", "value", 5, 0));
	succeeds(futimens(fd, times));
	succeeds(name_it(fd, ONE("named")));
	succeeds(close(fd));
	st = stat_of(TWO("named"));
	assert_int_equal(st.st_mode, S_IFREG | 0640);
	assert_int_equal(st.st_nlink, 1);
	assert_int_equal(st.st_mtime, 2000);
	assert_int_equal(getxattr(TWO("named"), "user.k", NULL, 0), 5);
	expect(TWO("named"), "whole");
	fd = open(two.dir, O_TMPFILE | O_RDWR | O_EXCL, 0600);
	succeeds(write(fd, "scratch", 7));
	fails(name_it(fd, TWO("never")), ENOENT);
	succeeds(close(fd));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(special_files),
		cmocka_unit_test(hard_links),
		cmocka_unit_test(links_of_directories),
		cmocka_unit_test(listings_have_numbers),
		cmocka_unit_test(sticky_bits_and_groups),
		cmocka_unit_test(files_that_are_named_later),
	};

	if (geteuid() != 0 || access("/dev/fuse", R_OK | W_OK) != 0) {
		fprintf(stderr, "needs root and /dev/fuse\n");
		return 77;
	}
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse posix", tests, start, stop);
}
