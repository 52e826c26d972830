/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Real mounts, served by threads of the test's process. Everything asserts success. */
#pragma once

#include <semaphore.h>
#include "dfuse/dfuse.h"
#include "platform/platform.h"
#include "testcluster.h"

struct mount {
	struct dfuse        d;
	struct plat_thread *thread;
	sem_t               ready;
	char                dir[64];
	int                 status;
};

/** An engine in this process, with container "cont" in pool "pool". */
void mount_cluster_start(void);
void mount_cluster_stop(void);

/** @param pool, cont  NULL: a directory of all */
void mount_start(struct mount *m, const char *pool, const char *cont, bool wb, bool caching);
/** The same with any options. */
void mount_start_with(struct mount *m, const char *pool, const char *cont, const struct dfuse_args *args);
/** Mounts from now on are made while the kernel offers io_uring, or while it does not. False: it has no such switch. */
bool mount_use_io_uring(bool use);
/** For main(): with the argument "io_uring" all mounts use that, with "leases" those that cache have them.
 *  False, with a message: the tests cannot run here. */
bool mount_can_test(int argc, char **argv);
void mount_stop(struct mount *m);
/** Good until four more were asked for. */
const char *mount_path(const struct mount *m, const char *name);

/** Of system calls. */
#define succeeds(call)   assert_int_equal((call) < 0 ? errno : 0, 0)
#define fails(call, err) assert_int_equal((call) < 0 ? errno : 0, err)

/** Make a file of @text, or replace what is in it. */
void fill(const char *path, const char *text);
/** It holds @text, to who opens it now. */
void expect(const char *path, const char *text);
