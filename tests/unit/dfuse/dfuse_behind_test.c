/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A mount whose calls of libdfs fail or are overtaken. Real outages: tests/system/test_outage.py */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include "mount_util.h"
#include "dfs/session/dfs_session.h"

static struct mount     mnt;
static _Atomic unsigned write_nr, timeout_nr;
static _Atomic uint64_t overtaken_ns;
static dfs_t           *truncating_dfs;
/** dfuse does not yield between a write and the check of its file. */
static thread_local bool has_written;

typeof(dfs_write)               __real_dfs_write, __wrap_dfs_write;
typeof(dfs_session_confirm_pin) __real_dfs_session_confirm_pin, __wrap_dfs_session_confirm_pin;

int
__wrap_dfs_write(dfs_t *dfs, dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_event_t *ev)
{
	int rc = __real_dfs_write(dfs, obj, sgl, off, ev);

	write_nr++;
	has_written = timeout_nr > 0;
	return rc;
}

int
__wrap_dfs_session_confirm_pin(dfs_obj_t *file)
{
	if (!has_written)
		return __real_dfs_session_confirm_pin(file);
	has_written = false;
	timeout_nr--;
	return ETIMEDOUT;
}

typeof(dfuse_op_setattr) __real_dfuse_op_setattr, __wrap_dfuse_op_setattr;
int                      __real_dfs_size_set(dfs_obj_t *obj, daos_size_t size);
int                      __wrap_dfs_size_set(dfs_obj_t *obj, daos_size_t size);

/** Each size comes with the present time, as from the kernel's NFS server. */
MAY_YIELD void
__wrap_dfuse_op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set, struct fuse_file_info *fi)
{
	int time_flags = to_set & FUSE_SET_ATTR_SIZE ? FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW : 0;

	truncating_dfs = dfuse_inode_of(dfuse_of(req), ino)->cont->dfs;
	__real_dfuse_op_setattr(req, ino, attr, to_set | time_flags, fi);
}

/** A write follows each truncation at once. */
int
__wrap_dfs_size_set(dfs_obj_t *obj, daos_size_t size)
{
	d_iov_t iov;
	int     rc = __real_dfs_size_set(obj, size);

	overtaken_ns = plat_realtime_ns();
	d_iov_set(&iov, "n", 1);
	return rc ?: __real_dfs_write(truncating_dfs, obj, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL);
}

static int
start(void **state)
{
	mount_cluster_start();
	mount_start_with(&mnt, "pool", "cont", &(struct dfuse_args){.caching = true, .write_behind = true, .thread_nr = 2});
	return 0;
}

static int
stop(void **state)
{
	mount_stop(&mnt);
	mount_cluster_stop();
	return 0;
}

/** A second write would replace what another client has written meanwhile. */
static void
an_outage_after_a_write_repeats_only_the_check(void **state)
{
	int fd = open(mount_path(&mnt, "file"), O_RDWR | O_CREAT, 0600);

	succeeds(fd);
	succeeds(fsync(fd));
	write_nr = 0;
	timeout_nr = 1;
	succeeds(pwrite(fd, "once", 4, 0));
	assert_true(fsync(fd) == 0 || errno == EIO); /* A stall fails the calls that it finds waiting. */
	succeeds(fsync(fd));
	assert_int_equal(timeout_nr, 0);
	assert_int_equal(write_nr, 1);
	succeeds(close(fd));
	expect(mount_path(&mnt, "file"), "once");
}

static void
a_truncation_hides_no_write_behind_an_earlier_time(void **state)
{
	int         fd = open(mount_path(&mnt, "cut"), O_RDWR | O_CREAT, 0600);
	struct stat st;

	succeeds(pwrite(fd, "older", 5, 0));
	succeeds(fsync(fd));
	succeeds(ftruncate(fd, 2));
	succeeds(close(fd));
	expect(mount_path(&mnt, "cut"), "nl");
	succeeds(stat(mount_path(&mnt, "cut"), &st));
	assert_true((uint64_t)st.st_mtim.tv_sec * NSEC_PER_SEC + (uint64_t)st.st_mtim.tv_nsec >= overtaken_ns);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_outage_after_a_write_repeats_only_the_check),
		cmocka_unit_test(a_truncation_hides_no_write_behind_an_earlier_time),
	};

	if (!mount_can_test(argc, argv))
		return 77;
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse behind", tests, start, stop);
}
