/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * dfuse: mount a container. In the background unless told otherwise: the process that was started
 * forks first, since neither the network nor threads survive a fork, waits for the child to say over
 * a pipe that the mount works, and ends with 0; if the child ends before, with the child's status.
 */
#include "base/descriptors.h"
#include "base/version.h"
#include "dc/dc_call.h"
#include "dc/dc_outage.h"
#include "dfuse/kernel/dfuse_early.h"
#include "dfuse/dfuse_handles.h"
#include "dfs/dfs_snap.h"
#include "dfuse/dfuse_snap.h"

#include <daos_undo.h>
#include <daos_uns.h>
#include <fcntl.h>
#include <mntent.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>
#include "dfuse/dfuse_top.h"
#include "dfuse/restart/restart.h"

#define EXIT_USAGE  2
#define FUSE_DEVICE makedev(10, 229)

/* ---- into the background ---- */

/** In the parent: until the child is ready or ended. */
static int
wait_for_child(pid_t child, int fd)
{
	int     status;
	char    byte;
	ssize_t got;

	do
		got = read(fd, &byte, 1);
	while (got < 0 && errno == EINTR);
	if (got == 1)
		return 0;
	while (waitpid(child, &status, 0) < 0)
		if (errno != EINTR)
			return 1;
	if (WIFSIGNALED(status))
		fprintf(stderr, "dfuse: ended by signal %d\n", WTERMSIG(status));
	return WIFEXITED(status) && WEXITSTATUS(status) != 0 ? WEXITSTATUS(status) : 1;
}

/** Returns in the child, with *ret_fd to write to when ready; the parent ends in here. */
static int
background(int *ret_fd)
{
	int   fds[2];
	pid_t child;

	if (pipe2(fds, O_CLOEXEC) != 0)
		return errno;
	fflush(NULL);
	child = fork();
	if (child < 0)
		return errno;
	if (child > 0) {
		close(fds[1]);
		_exit(wait_for_child(child, fds[0]));
	}
	close(fds[0]);
	setsid();
	*ret_fd = fds[1];
	return 0;
}

static void
terminal_leave(void)
{
	int null = open("/dev/null", O_RDWR);

	if (null >= 0) {
		dup2(null, STDIN_FILENO);
		dup2(null, STDOUT_FILENO);
		dup2(null, STDERR_FILENO);
		if (null > STDERR_FILENO)
			close(null);
	}
	if (chdir("/") != 0)
		D_WARN("cannot change the working directory to /: %s\n", strerror(errno));
}

/** How a process says that the mount works. */
struct readiness {
	bool in_background;
	int  fd; /* to the parent that waits for it; -1: none */
};

/** The mount works: let go of the terminal, then of the parent. */
static void
say_ready(void *arg)
{
	struct readiness *readiness = arg;
	int               fd = readiness->fd;

	readiness->fd = -1;
	if (readiness->in_background)
		terminal_leave();
	if (fd < 0)
		return;
	if (write(fd, "", 1) != 1)
		D_WARN("the parent process exited before the mount was ready\n");
	close(fd);
}

/* ---- what to mount ---- */

static void
complain(const char *what, const char *name, int err)
{
	fprintf(stderr, "dfuse: %s %s: %s\n", what, name, strerror(err));
	if (err == EPROTONOSUPPORT)
		fprintf(stderr, "dfuse: clients of an earlier release write to it; upgrade the hosts that the log names\n");
}

static int
take_linked(struct dfuse_args *a, const char *path, const struct duns_attr_t *attr)
{
	if (a->pool[0] != '\0') {
		fprintf(stderr, "dfuse: %s is linked to a container, so a pool cannot be given as well\n", path);
		return EINVAL;
	}
	snprintf(a->pool, sizeof(a->pool), "%s", attr->da_pool);
	snprintf(a->cont, sizeof(a->cont), "%s", attr->da_cont);
	return 0;
}

static bool
is_fuse_device(const char *path)
{
	struct stat st;

	if (stat(path, &st) == 0 && S_ISCHR(st.st_mode) && st.st_rdev == FUSE_DEVICE)
		return true;
	fprintf(stderr, "dfuse: mount point %s: that descriptor is not an open /dev/fuse; open the device and mount it first\n",
		path);
	return false;
}

/** `mount -a` looks for the first field of the fstab line among the mounts, so it overlooks a mount that has another fsname. */
static bool
is_mounted_by_name(const struct dfuse_args *a)
{
	FILE          *mounts = a->fs_name[0] == '\0' ? NULL : setmntent("/proc/self/mounts", "re");
	struct mntent *mount;
	char           path[PATH_MAX];
	bool           found = false;

	if (mounts == NULL)
		return false;
	if (realpath(a->mountpoint, path) != NULL)
		while ((mount = getmntent(mounts)) != NULL)
			if (strcmp(mount->mnt_dir, path) == 0)
				found = strcmp(mount->mnt_type, DFUSE_MOUNT_TYPE) == 0 &&
					strcmp(mount->mnt_fsname, a->fs_name) == 0;
	endmntent(mounts);
	return found;
}

/** From --path, or from the mount point, if they are linked. EALREADY: this very mount is there. */
static int
resolve(struct dfuse_args *a)
{
	struct duns_attr_t attr = {.da_flags = DUNS_NO_REVERSE_LOOKUP};
	struct stat        st;
	int                rc;

	if (a->on_descriptor && !is_fuse_device(a->mountpoint))
		return EBADF;
	if (a->path[0] != '\0') {
		rc = duns_resolve_path(a->path, &attr);
		if (rc != 0)
			complain("path", a->path, rc == ENODATA ? ENOTSUP : rc);
		else
			rc = take_linked(a, a->path, &attr);
		duns_destroy_attr(&attr);
		return rc;
	}
	if (a->on_descriptor)
		return 0;
	if (stat(a->mountpoint, &st) != 0) {
		rc = errno;
		if (rc == ENOTCONN)
			fprintf(stderr,
				"dfuse: mount point %s: it has a stale mount whose daemon has exited; remove that with "
				"'fusermount3 -uz %s'\n",
				a->mountpoint, a->mountpoint);
		else
			complain("mount point", a->mountpoint, rc);
		return rc;
	}
	if (!S_ISDIR(st.st_mode)) {
		complain("mount point", a->mountpoint, ENOTDIR);
		return ENOTDIR;
	}
	if (is_mounted_by_name(a))
		return EALREADY;
	rc = duns_resolve_path(a->mountpoint, &attr);
	rc = rc == 0 ? take_linked(a, a->mountpoint, &attr) : 0;
	duns_destroy_attr(&attr);
	return rc;
}

/** --snap @TIME. The mount stays at this moment, also if the time is relative. */
static int
resolve_moment(const struct dfuse_args *a, const struct dfuse_cont *cont, daos_epoch_t *ret_epoch)
{
	struct daos_moment moment;
	int                rc = daos_cont_resolve_moment(cont->coh, a->snap, &moment);

	if (rc != 0 || moment.dm_kind == DAOS_MOMENT_THINNED)
		fprintf(stderr, "dfuse: container %s: %s%s\n", a->cont, moment.dm_message,
			rc == 0 ? ", which is used instead" : "");
	*ret_epoch = moment.dm_epoch;
	return daos_der2errno(rc);
}

/** --snap, --snap-epoch: *@cont becomes the snapshot. */
static MAY_YIELD int
take_snapshot(struct dfuse *d, struct dfuse_cont **cont)
{
	const struct dfuse_args *a = &d->args;
	daos_epoch_t             epoch = a->snap_epoch;
	int                      rc;

	if (a->snap[0] == '\0' && a->snap_epoch == 0)
		return 0;
	if (*cont != NULL && a->snap[0] == '@' && (rc = resolve_moment(a, *cont, &epoch)) != 0)
		return rc;
	rc = *cont == NULL ? EINVAL : dfuse_snap_get(d, *cont, epoch, epoch != 0 ? NULL : a->snap, cont);
	if (rc == ENOENT)
		fprintf(stderr, "dfuse: container %s has no such snapshot; `daos container list-snaps` lists its snapshots\n",
			a->cont);
	else if (rc != 0)
		complain("snapshot of container", a->cont, rc);
	else
		dfs_pin((*cont)->dfs, CONT_PIN_READ);
	return rc;
}

/** --read-handles: what another mount has open. */
static MAY_YIELD int
open_shared(struct dfuse *d, struct dfuse_pool **pool, struct dfuse_cont **cont)
{
	int rc = dfuse_handles_read(d, d->args.read_handles, pool, cont);

	if (rc != 0)
		fprintf(stderr, "dfuse: cannot use the handles in %s: %s; the mount that wrote them must still be running\n",
			d->args.read_handles, strerror(rc));
	return rc;
}

static MAY_YIELD int
root_make(struct dfuse *d, struct dfuse_pool *pool, struct dfuse_cont *cont)
{
	int rc;

	if (dfuse_is_confined(d) && cont == NULL) {
		fprintf(stderr, "dfuse: subdir needs a pool and a container\n");
		return EINVAL;
	}
	rc = dfuse_root_make(d, pool, cont);
	if (dfuse_is_confined(d) && (rc == ENOENT || rc == ENOTDIR || rc == EXDEV || rc == ENAMETOOLONG)) {
		fprintf(stderr, "dfuse: subdir %s: %s; name a directory of container %s by a path that has no links\n",
			d->args.subdir, strerror(rc), d->args.cont);
		return EINVAL;
	}
	if (rc != 0)
		complain("root directory of container", d->args.cont, rc);
	return rc;
}

static MAY_YIELD int
open_root(struct dfuse *d)
{
	struct dfuse_pool *pool = NULL;
	struct dfuse_cont *cont = NULL;
	int                rc   = 0;

	if (d->args.read_handles[0] != '\0') {
		rc = open_shared(d, &pool, &cont);
	} else if (d->args.pool[0] != '\0') {
		rc = dfuse_pool_get(d, d->args.pool, &pool);
		if (rc != 0)
			complain("pool", d->args.pool, rc);
	}
	if (rc == 0 && cont == NULL && d->args.cont[0] != '\0') {
		rc = dfuse_cont_get(d, pool, d->args.cont, &cont);
		if (rc == EINVAL)
			fprintf(stderr,
				"dfuse: container %s has no file system; only containers created with --type POSIX can be "
				"mounted\n",
				d->args.cont);
		else if (rc != 0)
			complain("container", d->args.cont, rc);
	}
	if (rc == 0 && d->args.dump_handles[0] != '\0') {
		rc = cont == NULL ? EINVAL : dfuse_handles_write(cont, d->args.dump_handles);
		if (rc != 0)
			complain("cannot write the handles to", d->args.dump_handles, rc);
	}
	if (rc == 0)
		rc = take_snapshot(d, &cont);
	if (rc == 0 && d->args.exported && (cont == NULL || cont->read_only)) {
		fprintf(stderr, "dfuse: --export needs a single, writable container; for read-only access, use the options of the "
				"NFS export\n");
		rc = EINVAL;
	}
	if (rc != 0)
		return rc;
	return root_make(d, pool, cont);
}

static MAY_YIELD void
system_close(struct dfuse *d)
{
	if (d->itable == NULL) /* the client has not started */
		return;
	dfuse_inodes_free(d);
	dfuse_conts_close(d);
	(void)daos_fini();
}

/** Starts the client unless it runs, and opens the root. Returns an errno. */
static MAY_YIELD int
system_open(struct dfuse *d)
{
	int rc = d->itable != NULL ? 0 : daos_init();

	if (rc != 0) {
		fprintf(stderr, "dfuse: the DAOS client cannot start: " DF_RC "; does daos_agent run here?\n", DP_RC(rc));
		return EHOSTUNREACH;
	}
	if (d->itable == NULL && (d->itable = dfuse_itable_create()) == NULL) {
		(void)daos_fini();
		return ENOMEM;
	}
	client_set_reports_waits(client_current(), true);
	rc = restart_is_resuming(d) ? 0 : open_root(d); /* the first worker opens what the last daemon had open */
	client_set_reports_waits(client_current(), false);
	if (rc != 0 && d->pools == NULL) /* a client that has started before any engine knows no rank to ask */
		system_close(d);
	return rc;
}

static MAY_YIELD int
run(struct dfuse *d, struct readiness *readiness)
{
	int rc;

	rc = restart_is_resuming(d) ? 0 : resolve(&d->args);
	if (rc == EALREADY) {
		fprintf(stderr, "dfuse: %s is mounted on %s already\n", d->args.fs_name, d->args.mountpoint);
		say_ready(readiness);
		return 0;
	}
	if (rc != 0)
		return 1;
	if (d->args.early && !restart_is_resuming(d))
		rc = dfuse_early_mount(d, &(struct dfuse_early_ops){system_open, say_ready, readiness});
	else
		rc = system_open(d);
	rc = rc == 0 ? dfuse_serve(d, say_ready, readiness) : rc != ECANCELED;
	system_close(d);
	return rc;
}

/** @param inherited  NULL: there is no supervisor. Returns an exit status. */
static MAY_YIELD int
daemon_run(struct dfuse *d, char **argv, const struct restart_inherited *inherited, struct readiness *readiness)
{
	int status = 1;

	if ((d->args.leases || d->args.write_behind) && !d->args.read_only && !d->args.on_descriptor)
		dfuse_gate_fork(&d->gate, argv);
	if (inherited == NULL) {
		dfuse_guard_fork(&d->guard, argv);
		restart_begin_alone(d, argv);
	}
	if (inherited == NULL || restart_attach(d, inherited) == 0)
		status = run(d, readiness);
	dfuse_guard_stop(&d->guard);
	dfuse_gate_fini(&d->gate);
	return status;
}

/** Becomes the daemon, the supervisor, or the supervisor's daemon. Returns an exit status. */
static MAY_YIELD int
process_run(struct dfuse *d, char **argv)
{
	struct readiness         readiness = {.in_background = !d->args.foreground, .fd = -1};
	struct restart_inherited inherited;
	int                      rc;

	if (restart_inherited_take(&inherited))
		return inherited.program != NULL ? restart_supervise_mounted(argv, d->args.sys, &inherited)
						 : daemon_run(d, argv, &inherited, &readiness);
	rc = d->args.foreground ? 0 : background(&readiness.fd);
	if (rc != 0) {
		fprintf(stderr, "dfuse: cannot start: %s\n", strerror(rc));
		return 1;
	}
	return d->args.supervised ? restart_supervise(argv, d->args.sys, say_ready, &readiness)
				  : daemon_run(d, argv, NULL, &readiness);
}

int
main(int argc, char **argv)
{
	static struct dfuse d;
	char                err[256];

	d_descriptors_raise_limit();
	if (dfuse_args_parse(argc, argv, &d.args, err, sizeof(err)) != 0) {
		fprintf(stderr, "dfuse: %s\n", err);
		return EXIT_USAGE;
	}
	if (d.args.show_help) {
		dfuse_args_usage("dfuse");
		return 0;
	}
	if (d.args.show_version) {
		printf("dfuse version %s\nUsing fuse %s\n", D_RELEASE_NAME, fuse_pkgversion());
		return 0;
	}
	if (d.args.upgrade)
		return restart_upgrade_ask(d.args.mountpoint);
	ult_mutex_init(&d.lock);
	d.handle_signals = true;
	return process_run(&d, argv);
}
