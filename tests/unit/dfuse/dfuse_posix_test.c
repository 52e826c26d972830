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
#include "dfs/dfs_acl.h"
#include "mount_util.h"

static struct mount one, two;

static int
start(void **state)
{
	mount_cluster_start();
	mount_start_with(&one, "pool", "cont", &(struct dfuse_args){.caching = true, .write_behind = true, .multi_user = true});
	mount_start_with(&two, "pool", "cont", &(struct dfuse_args){.multi_user = true, .atime = true});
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
	succeeds(chmod(ONE("null"), 06555));
	succeeds(chown(ONE("null"), 1000, 50));
	assert_int_equal(stat_of(TWO("null")).st_mode, S_IFCHR | 0555);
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

/** Also of a file that its group may not run. */
static void
strangers_take_the_group_bit(void **state)
{
	for (gid_t more = 50; more <= 51; more++) {
		for (int way = 0; way < 3; way++) {
			int fd = open(TWO("marked"), O_CREAT | O_WRONLY, 0666);

			succeeds(fchown(fd, 0, 50));
			succeeds(fchmod(fd, 02666));
			become(1000, more);
			succeeds(way == 0 ? (int)write(fd, "x", 1) : way == 1 ? ftruncate(fd, 5)
									      : fallocate(fd, 0, 0, 9));
			become(0, 0);
			close(fd);
			assert_int_equal(stat_of(TWO("marked")).st_mode, S_IFREG | (more == 50 ? 02666 : 0666));
		}
	}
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

#define ACCESS  "system.posix_acl_access"
#define DEFAULT "system.posix_acl_default"

/** user::rwx user:1000:rw- group::--- mask::rwx other::--x */
static const uint8_t shared_acl[] = "\2\0\0\0"
				    "\1\0\7\0\377\377\377\377"
				    "\2\0\6\0\350\3\0\0"
				    "\4\0\0\0\377\377\377\377"
				    "\20\0\7\0\377\377\377\377"
				    "\40\0\1\0\377\377\377\377";
/** user::rw- group::r-- other::--- */
static const uint8_t plain_acl[] = "\2\0\0\0"
				   "\1\0\6\0\377\377\377\377"
				   "\4\0\4\0\377\377\377\377"
				   "\40\0\0\0\377\377\377\377";

static bool
may_open(uid_t user, const char *path, int flags)
{
	int fd;

	become(user, 0);
	fd = open(path, flags);
	become(0, 0);
	return fd >= 0 && close(fd) == 0;
}

static void
access_lists(void **state)
{
	fill(ONE("guarded"), "");
	assert_false(may_open(1000, TWO("guarded"), O_RDWR));
	succeeds(setxattr(ONE("guarded"), ACCESS, shared_acl, sizeof(shared_acl) - 1, 0));
	assert_int_equal(stat_of(ONE("guarded")).st_mode, S_IFREG | 0771);
	assert_true(may_open(1000, TWO("guarded"), O_RDWR));
	assert_false(may_open(1001, TWO("guarded"), O_RDONLY));
	succeeds(link(ONE("guarded"), ONE("guarded too")));
	succeeds(chmod(ONE("guarded"), 0640));
	assert_false(may_open(1000, ONE("guarded"), O_RDWR));
	assert_true(may_open(1000, TWO("guarded too"), O_RDONLY));
	assert_false(may_open(1001, TWO("guarded too"), O_RDONLY));
	succeeds(chown(ONE("guarded"), 1000, 50));
	succeeds(chmod(ONE("guarded"), 02770));
	become(1000, 51);
	succeeds(setxattr(ONE("guarded"), ACCESS, plain_acl, sizeof(plain_acl) - 1, 0));
	become(0, 0);
	assert_int_equal(stat_of(TWO("guarded")).st_mode, S_IFREG | 0640);
	fails(getxattr(TWO("guarded"), ACCESS, NULL, 0), ENODATA);
}

static void
default_lists(void **state)
{
	int fd;

	succeeds(mkdir(ONE("project"), 0755));
	succeeds(setxattr(ONE("project"), DEFAULT, shared_acl, sizeof(shared_acl) - 1, 0));
	succeeds(mkdir(TWO("project/sub"), 0777));
	succeeds(mkfifo(ONE("project/sub/fifo"), 0666));
	assert_int_equal(stat_of(TWO("project/sub/fifo")).st_mode, S_IFIFO | 0660); /* whatever the umask */
	assert_int_equal(stat_of(TWO("project/sub/fifo")).st_size, 0);
	fill(ONE("project/file"), "");
	assert_true(may_open(1000, TWO("project/file"), O_RDONLY));
	assert_false(may_open(1000, TWO("project/file"), O_RDWR));
	fd = open(ONE("project"), O_TMPFILE | O_RDWR, 0666);
	succeeds(name_it(fd, ONE("project/later")));
	close(fd);
	assert_true(may_open(1000, TWO("project/later"), O_RDWR));
	assert_false(may_open(1001, TWO("project/later"), O_RDONLY));
	succeeds(removexattr(TWO("project"), DEFAULT));
	succeeds(mkfifo(ONE("project/fifo"), 0666));
	assert_int_equal(stat_of(TWO("project/fifo")).st_mode, S_IFIFO | 0644);
}

static bool
is_group_50(gid_t gid)
{
	return gid == 50;
}

/** As libdfs judges them, without a kernel. */
static void
lists_by_themselves(void **state)
{
	const size_t bytes = sizeof(shared_acl) - 1;
	struct stat  st = {.st_mode = 0741, .st_uid = 1, .st_gid = 50};
	uint8_t      wrong[sizeof(shared_acl)];

	for (size_t cut = 0; cut <= bytes; cut++)
		assert_int_equal(dfs_acl_is_valid(shared_acl, cut), cut == bytes);
	for (size_t tag_at = 4; tag_at < bytes; tag_at += 8) {
		memcpy(wrong, shared_acl, bytes);
		wrong[tag_at] <<= 1;
		assert_false(dfs_acl_is_valid(wrong, bytes));
	}
	assert_true(dfs_acl_permits(shared_acl, bytes, &st, 1, is_group_50, W_OK));
	assert_true(dfs_acl_permits(shared_acl, bytes, &st, 1000, is_group_50, R_OK));
	assert_false(dfs_acl_permits(shared_acl, bytes, &st, 1000, is_group_50, W_OK));
	assert_false(dfs_acl_permits(shared_acl, bytes, &st, 2, is_group_50, X_OK));
	st.st_gid = 51;
	assert_true(dfs_acl_permits(shared_acl, bytes, &st, 2, is_group_50, X_OK));
}

static void
access_times(void **state)
{
	const struct timespec times[] = {{.tv_sec = 1000, .tv_nsec = 999999999}, {.tv_sec = 2000}};
	struct stat           set, first, second;

	fill(ONE("read"), "text");
	succeeds(utimensat(AT_FDCWD, ONE("read"), times, 0));
	expect(ONE("read"), "text");
	set = stat_of(TWO("read"));
	assert_memory_equal(&set.st_atim, &times[0], sizeof(times[0]));
	expect(TWO("read"), "text"); /* with relatime */
	first = stat_of(TWO("read"));
	assert_true(first.st_atime > 2000 && first.st_mtime == 2000);
	assert_memory_equal(&first.st_ctim, &set.st_ctim, sizeof(set.st_ctim));
	expect(TWO("read"), "text");
	fill(ONE("read"), "other");
	second = stat_of(TWO("read"));
	assert_memory_equal(&second.st_atim, &first.st_atim, sizeof(first.st_atim));
	expect(TWO("read"), "other");
	second = stat_of(TWO("read"));
	assert_true(dfs_is_later(&second.st_atim, &first.st_atim));
}

union handle {
	struct file_handle fh;
	char               room[sizeof(struct file_handle) + MAX_HANDLE_SZ];
};

static void
handle_of(const char *path, union handle *ret)
{
	int mount_id;

	ret->fh.handle_bytes = MAX_HANDLE_SZ;
	succeeds(name_to_handle_at(AT_FDCWD, path, &ret->fh, &mount_id, 0));
}

/** The inode number of what it opens; 0: it is stale. */
static ino_t
opens(const struct mount *m, union handle *handle)
{
	int         root = open(m->dir, O_RDONLY), fd = open_by_handle_at(root, &handle->fh, O_RDONLY);
	struct stat st = {0};

	if (fd < 0) {
		assert_int_equal(errno, ESTALE);
	} else {
		succeeds(fstat(fd, &st));
		close(fd);
	}
	close(root);
	return st.st_ino;
}

static void
handles_outlive_the_mount(void **state)
{
	const struct dfuse_args args = {.caching = true, .exported = true};
	static struct mount     m;
	static union handle     dir, file, linked, moved, foreign;

	succeeds(mkdir(TWO("out"), 0755));
	succeeds(mkdir(TWO("out/dir"), 0755));
	fill(TWO("out/linked"), "");
	fill(TWO("out/moved"), "");
	mount_start_with(&m, "pool", "cont", &args);
	fill(mount_path(&m, "out/file"), "");
	handle_of(mount_path(&m, "out/dir"), &dir);
	handle_of(mount_path(&m, "out/file"), &file);
	handle_of(mount_path(&m, "out/linked"), &linked);
	handle_of(mount_path(&m, "out/moved"), &moved);
	handle_of(TWO("out/file"), &foreign);
	succeeds(rename(mount_path(&m, "out/file"), mount_path(&m, "out/dir/file")));
	mount_stop(&m);
	succeeds(link(TWO("out/linked"), TWO("out/dir/link")));
	succeeds(unlink(TWO("out/linked")));
	succeeds(rename(TWO("out/moved"), TWO("out/dir/moved")));
	fill(TWO("out/moved"), "another file");
	mount_start_with(&m, "pool", "cont", &args);
	assert_int_equal(opens(&m, &file), stat_of(TWO("out/dir/file")).st_ino);
	assert_int_equal(opens(&m, &linked), stat_of(TWO("out/dir/link")).st_ino);
	assert_int_equal(opens(&m, &dir), stat_of(TWO("out/dir")).st_ino);
	assert_int_equal(opens(&m, &foreign), 0);
	assert_int_equal(opens(&m, &moved), stat_of(TWO("out/dir/moved")).st_ino); /* the rename has noted its place */
	expect(mount_path(&m, "out/dir/moved"), "");
	assert_int_equal(opens(&m, &moved), stat_of(TWO("out/dir/moved")).st_ino);
	mount_stop(&m);
}

/** The mount with caches knows what is stored, without asking. */
static void
expect_time_known(const char *name)
{
	struct stat known = stat_of(ONE(name)), stored = stat_of(TWO(name));

	assert_memory_equal(&known.st_mtim, &stored.st_mtim, sizeof(known.st_mtim));
}

static void
times_of_directories(void **state)
{
	succeeds(mkdir(ONE("left"), 0755));
	succeeds(mkdir(ONE("right"), 0755));
	fill(ONE("left/a"), "");
	succeeds(link(ONE("left/a"), ONE("left/b")));
	expect_time_known("left");
	succeeds(rename(ONE("left/b"), ONE("right/b")));
	expect_time_known("left");
	expect_time_known("right");
	succeeds(unlink(ONE("right/b")));
	expect_time_known("right");
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(special_files),
		cmocka_unit_test(hard_links),
		cmocka_unit_test(links_of_directories),
		cmocka_unit_test(listings_have_numbers),
		cmocka_unit_test(sticky_bits_and_groups),
		cmocka_unit_test(strangers_take_the_group_bit),
		cmocka_unit_test(files_that_are_named_later),
		cmocka_unit_test(access_lists),
		cmocka_unit_test(default_lists),
		cmocka_unit_test(lists_by_themselves),
		cmocka_unit_test(access_times),
		cmocka_unit_test(handles_outlive_the_mount),
		cmocka_unit_test(times_of_directories),
	};

	if (!mount_can_test(argc, argv))
		return 77;
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse posix", tests, start, stop);
}
