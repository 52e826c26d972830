/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The write-behind buffers of a mount whose calls of libdfs fail. Real outages: tests/system/test_outage.py */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include "mount_util.h"
#include "dfs/session/dfs_session.h"

static struct mount     mnt;
static _Atomic unsigned write_nr, timeout_nr;
/** dfuse does not yield between a write and the check of its file. */
static _Thread_local bool has_written;

__typeof__(dfs_write)               __real_dfs_write, __wrap_dfs_write;
__typeof__(dfs_session_confirm_pin) __real_dfs_session_confirm_pin, __wrap_dfs_session_confirm_pin;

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

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(an_outage_after_a_write_repeats_only_the_check)};

	if (!mount_can_test(argc, argv))
		return 77;
	setlinebuf(stdout);
	return cmocka_run_group_tests_name("dfuse behind", tests, start, stop);
}
