/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "mount_util.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/xattr.h>
#include <unistd.h>

#define URING_SWITCH "/sys/module/fuse/parameters/enable_uring"
#define MOUNT_PREFIX "/tmp/dfuse_mount_"

static struct testcluster *cluster;
static bool                with_leases;
static char                uring_wanted; /* 'Y' or 'N'; 0: as the machine has it */

bool
mount_use_io_uring(bool use)
{
	if (access(URING_SWITCH, W_OK) != 0)
		return false;
	uring_wanted = use ? 'Y' : 'N';
	return true;
}

bool
mount_can_test(int argc, char **argv)
{
	with_leases = argc > 1 && strcmp(argv[1], "leases") == 0;
	if (geteuid() != 0 || access("/dev/fuse", R_OK | W_OK) != 0)
		fprintf(stderr, "needs root and /dev/fuse\n");
	/* Otherwise a mount namespace that another program creates would get a copy of our mounts, and keep them from ending. */
	else if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0)
		perror("needs a mount namespace of its own");
	else if (argc > 1 && strcmp(argv[1], "io_uring") == 0 && !mount_use_io_uring(true))
		fprintf(stderr, "needs a kernel with " URING_SWITCH "\n");
	else
		return true;
	return false;
}

/** The switch is the machine's: it is changed only while a mount begins, and tests take turns. Returns -1 if it stays. */
static int
uring_switch(char *ret_before)
{
	int fd = uring_wanted == 0 ? -1 : open(URING_SWITCH, O_RDWR | O_CLOEXEC);

	if (fd < 0)
		return -1;
	succeeds(flock(fd, LOCK_EX));
	assert_int_equal(pread(fd, ret_before, 1, 0), 1);
	assert_int_equal(pwrite(fd, &uring_wanted, 1, 0), 1);
	return fd;
}

static void
uring_switch_back(struct mount *m, int fd, char before)
{
	if (fd < 0)
		return;
	if (m->status == -1) /* answered once the session has begun */
		(void)lgetxattr(m->dir, "security.none", NULL, 0);
	assert_int_equal(pwrite(fd, &before, 1, 0), 1);
	succeeds(flock(fd, LOCK_UN));
	close(fd);
}

void
mount_cluster_start(void)
{
	daos_handle_t poh;

	cluster = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2, .dev_bytes = 512u << 20});
	tc_pool_create(cluster, "pool", NULL);
	assert_int_equal(client_default_init(tc_client_attr(cluster)), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(dfs_cont_create_with_label(poh, "cont", &(dfs_attr_t){.da_props = tc_env_props()}, NULL, NULL, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
}

void
mount_cluster_stop(void)
{
	assert_int_equal(client_default_fini(), 0);
	tc_stop(cluster);
}

const char *
mount_path(const struct mount *m, const char *name)
{
	static char paths[4][PATH_MAX];
	static int  at;

	at = (at + 1) % 4;
	snprintf(paths[at], sizeof(paths[at]), "%s/%s", m->dir, name);
	return paths[at];
}

static void
is_ready(void *arg)
{
	sem_post(arg);
}

static void
serve(void *arg)
{
	struct mount *m = arg;

	m->status = dfuse_serve(&m->d, is_ready, &m->ready);
	sem_post(&m->ready);
}

void
mount_start(struct mount *m, const char *pool, const char *cont, bool wb, bool caching)
{
	mount_start_with(m, pool, cont, &(struct dfuse_args){.write_behind = wb, .caching = caching});
}

void
mount_start_with(struct mount *m, const char *pool, const char *cont, const struct dfuse_args *args)
{
	struct dfuse_pool *p = NULL;
	struct dfuse_cont *c = NULL;
	char               before = 0;
	int                fd;

	memset(m, 0, sizeof(*m));
	m->d.args = *args;
	m->d.args.leases |= with_leases && args->caching && !args->exported;
	m->d.args.read_leases = args->caching;
	snprintf(m->dir, sizeof(m->dir), MOUNT_PREFIX "XXXXXX");
	assert_non_null(mkdtemp(m->dir));
	snprintf(m->d.args.mountpoint, sizeof(m->d.args.mountpoint), "%s", m->dir);
	m->status = -1;
	ult_mutex_init(&m->d.lock);
	m->d.itable = dfuse_itable_create();
	if (pool != NULL)
		assert_int_equal(dfuse_pool_get(&m->d, pool, &p), 0);
	if (cont != NULL)
		assert_int_equal(dfuse_cont_get(&m->d, p, cont, &c), 0);
	assert_int_equal(dfuse_root_make(&m->d, p, c), 0);
	sem_init(&m->ready, 0, 0);
	fd = uring_switch(&before);
	assert_int_equal(plat_thread_create("dfuse", serve, m, &m->thread), 0);
	sem_wait(&m->ready);
	uring_switch_back(m, fd, before);
	assert_int_equal(m->status, -1);
}

/** A test that has failed leaves files open. The process could not close them at its exit, because it serves their mounts. */
static void
mounts_abort(void)
{
	FILE *table = setmntent("/proc/self/mounts", "r");

	assert_non_null(table);
	for (const struct mntent *entry; (entry = getmntent(table)) != NULL;)
		if (strncmp(entry->mnt_dir, MOUNT_PREFIX, strlen(MOUNT_PREFIX)) == 0)
			(void)umount2(entry->mnt_dir, MNT_FORCE);
	endmntent(table);
}

void
mount_stop(struct mount *m)
{
	int rc = umount2(m->dir, 0);

	if (rc != 0) {
		mounts_abort();
		umount2(m->dir, MNT_DETACH);
	}
	plat_thread_join(m->thread);
	assert_int_equal(rc, 0);
	assert_int_equal(m->status, 0);
	dfuse_inodes_free(&m->d);
	dfuse_conts_close(&m->d);
	rmdir(m->dir);
}

void
fill(const char *path, const char *text)
{
	int fd = open(path, O_CREAT | O_TRUNC | O_WRONLY, 0644);

	if (fd < 0)
		fail_msg("%s: %s", path, strerror(errno));
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	assert_int_equal(close(fd), 0);
}

void
expect(const char *path, const char *text)
{
	char    buf[256] = "";
	int     fd = open(path, O_RDONLY);
	ssize_t got;

	if (fd < 0)
		fail_msg("%s: %s", path, strerror(errno));
	got = read(fd, buf, sizeof(buf) - 1);
	assert_int_equal(got, strlen(text));
	assert_memory_equal(buf, text, strlen(text));
	assert_int_equal(close(fd), 0);
}
