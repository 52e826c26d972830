/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The session with the kernel: what is asked of it, and mounting. */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mount.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "dfuse/kernel/dfuse_early.h"
#include "dfuse/restart/restart.h"

static void
op_init(void *userdata, struct fuse_conn_info *conn)
{
	struct dfuse *d = userdata;

	conn->max_write = DFUSE_IO_BYTES;
	conn->max_read  = DFUSE_IO_BYTES;
	/* what is written is wanted in memory, where it is registered for the network */
	conn->want &= ~(unsigned)FUSE_CAP_SPLICE_READ;
	conn->want |= conn->capable & (FUSE_CAP_PARALLEL_DIROPS | FUSE_CAP_ASYNC_READ |
				       FUSE_CAP_ASYNC_DIO | FUSE_CAP_READDIRPLUS | FUSE_CAP_READDIRPLUS_AUTO |
				       FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_AUTO_INVAL_DATA);
	conn->want |= conn->capable & (FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK);
	if (d->args.read_leases) /* dfuse_readdir.c chooses which names get attributes */
		conn->want &= ~(unsigned)FUSE_CAP_READDIRPLUS_AUTO;
	if ((d->args.read_leases && !d->args.atime) || d->args.snap[0] != '\0' || d->args.snap_epoch != 0)
		conn->want |= conn->capable & FUSE_CAP_CACHE_SYMLINKS;
	if (d->args.exported)
		conn->want |= conn->capable & FUSE_CAP_EXPORT_SUPPORT;
	if (d->args.local_locks)
		conn->want &= ~(unsigned)(FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS);
	conn->max_background       = 64;
	conn->congestion_threshold = 48;
}

static const struct fuse_lowlevel_ops ops = {
	.init = op_init,
	.lookup = dfuse_op_lookup,
	.forget = dfuse_op_forget,
	.forget_multi = dfuse_op_forget_multi,
	.getattr = dfuse_op_getattr,
	.setattr = dfuse_op_setattr,
	.readlink = dfuse_op_readlink,
	.mknod = dfuse_op_mknod,
	.mkdir = dfuse_op_mkdir,
	.symlink = dfuse_op_symlink,
	.unlink = dfuse_op_unlink,
	.rmdir = dfuse_op_rmdir,
	.rename = dfuse_op_rename,
	.link = dfuse_op_link,
	.statfs = dfuse_op_statfs,
	.access = dfuse_op_access,
	.create = dfuse_op_create,
	.open = dfuse_op_open,
	.release = dfuse_op_release,
	.flush = dfuse_op_flush,
	.fsync = dfuse_op_fsync,
	.fsyncdir = dfuse_op_fsync,
	.getlk = dfuse_op_getlk,
	.setlk = dfuse_op_setlk,
	.flock = dfuse_op_flock,
	.read = dfuse_op_read,
	.write_buf = dfuse_op_write_buf,
	.fallocate = dfuse_op_fallocate,
	.copy_file_range = dfuse_op_copy_file_range,
	.lseek = dfuse_op_lseek,
	.ioctl = dfuse_op_ioctl,
	.opendir = dfuse_op_opendir,
	.readdir = dfuse_op_readdir,
	.readdirplus = dfuse_op_readdirplus,
	.releasedir = dfuse_op_releasedir,
	.setxattr = dfuse_op_setxattr,
	.getxattr = dfuse_op_getxattr,
	.listxattr = dfuse_op_listxattr,
	.removexattr = dfuse_op_removexattr,
};

static struct fuse_session *
session_new(struct dfuse *d)
{
	struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
	char             opts[1024];

	snprintf(opts, sizeof(opts), "-ofsname=dfuse,subtype=daos,default_permissions,max_read=%u%s%s%s%s%s%s", DFUSE_IO_BYTES,
		 d->args.multi_user || d->args.allow_other ? ",allow_other" : "", d->args.read_only ? ",ro" : "",
		 d->args.devices ? ",dev" : "", d->args.suid ? ",suid" : "", d->args.atime ? "" : ",noatime", d->args.fuse_opts);
	if (fuse_opt_add_arg(&args, "dfuse") != 0 || fuse_opt_add_arg(&args, opts) != 0) {
		fuse_opt_free_args(&args);
		return NULL;
	}
	d->session = fuse_session_new(&args, &ops, sizeof(ops), d);
	fuse_opt_free_args(&args);
	return d->session;
}

/** Can the device be opened? libfuse would only say that it could not mount. */
static bool
device_check(void)
{
	int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);

	if (fd >= 0) {
		close(fd);
		return true;
	}
	if (errno == ENOENT || errno == ENODEV || errno == ENXIO)
		fprintf(stderr,
			"dfuse: /dev/fuse: %s: FUSE is not available in this kernel or container; load it with "
			"'modprobe fuse', or run the container with --device /dev/fuse\n",
			strerror(errno));
	else
		fprintf(stderr,
			"dfuse: /dev/fuse: %s: run as root, or give this user access to the device: "
			"'chmod 666 /dev/fuse', or a udev rule KERNEL==\"fuse\", MODE=\"0666\"; inside a user "
			"namespace bind-mount an accessible device node\n",
			strerror(errno));
	return false;
}

static MAY_YIELD int
serve_mounted(struct dfuse *d, void (*ready)(void *arg), void *arg)
{
	int rc = dfuse_io_hook(d);

	if (rc == 0)
		rc = restart_mounted(d);
	if (rc == 0) {
		dfuse_marks_init(d);
		restart_marks_save(d);
		dfuse_gate_init(&d->gate, d->device);
		if (!dfuse_guard_arm(&d->guard, fuse_session_fd(d->session), d->device))
			d->args.no_io_uring = true;
		ready(arg);
		D_NOTE("mounted on %s\n", d->args.mountpoint);
		if (d->gate.is_unavailable && d->args.leases)
			D_NOTE("ustat(2) is not available, so an unmount cannot wait for cached changes. %s\n",
			       d->args.asks_for_leases ? "Run `sync -f` first" : "Names are stored at once; -o leases is faster");
		dfuse_dirs_init(d);
		rc = dfuse_loop(d);
		dfuse_dirs_fini(d);
	}
	if (rc != 0)
		D_ERROR("the session with the kernel ended: %s\n", strerror(rc));
	if (d->lost_pages || dfuse_leases_lost_changes(d)) {
		D_ERROR("some changes that programs made in %s were not stored\n", d->args.mountpoint);
		return 1;
	}
	return rc == 0 ? 0 : 1;
}

static int
device_adopt(struct dfuse *d, int fd)
{
	char path[32];

	snprintf(path, sizeof(path), "/dev/fd/%d", fd);
	return fuse_session_mount(d->session, path);
}

static unsigned long
mount_flags(const struct dfuse_args *a)
{
	static const struct {
		const char   *option;
		unsigned long flag;
	} passed[] = {{",noexec", MS_NOEXEC}, {",nodev", MS_NODEV}, {",sync", MS_SYNCHRONOUS}, {",dirsync", MS_DIRSYNC}};
	unsigned long flags = (a->read_only ? MS_RDONLY : 0) | (a->devices ? 0 : MS_NODEV) | (a->suid ? 0 : MS_NOSUID) |
			      (a->atime ? 0 : MS_NOATIME);

	for (size_t i = 0; i < ARRAY_NR(passed); i++)
		if (strstr(a->fuse_opts, passed[i].option) != NULL)
			flags |= passed[i].flag;
	return flags;
}

/** libfuse does not know this flag. If it were set afterwards, the copies of the mount in other namespaces would lack it. */
static int
mount_nosymfollow(struct dfuse *d)
{
	const struct dfuse_args *a = &d->args;
	char                     opts[256];
	int                      fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);

	snprintf(opts, sizeof(opts), "fd=%d,rootmode=%o,user_id=%u,group_id=%u,default_permissions,max_read=%u%s", fd, S_IFDIR,
		 getuid(), getgid(), DFUSE_IO_BYTES, a->multi_user || a->allow_other ? ",allow_other" : "");
	if (fd >= 0 && mount(a->fs_name[0] != '\0' ? a->fs_name : "dfuse", d->mount_path, DFUSE_MOUNT_TYPE,
			     mount_flags(a) | MS_NOSYMFOLLOW, opts) == 0)
		return device_adopt(d, fd);
	fprintf(stderr, "dfuse: cannot apply nosymfollow to %s: %s; this option needs root\n", a->mountpoint, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -1;
}

static int
session_mount(struct dfuse *d)
{
	if (restart_is_resuming(d))
		return device_adopt(d, restart_device_fd(d));
	if (d->args.on_descriptor || realpath(d->args.mountpoint, d->mount_path) == NULL) /* the daemon leaves its directory */
		snprintf(d->mount_path, sizeof(d->mount_path), "%s", d->args.mountpoint);
	return d->args.no_symfollow ? mount_nosymfollow(d) : fuse_session_mount(d->session, d->mount_path);
}

/** Returns the device number of what is on the mount point, or 0. Sends no request. */
static dev_t
mount_point_device(const struct dfuse *d)
{
	struct statx stx;

	return statx(AT_FDCWD, d->mount_path, AT_STATX_DONT_SYNC, 0, &stx) == 0 ? makedev(stx.stx_dev_major, stx.stx_dev_minor) : 0;
}

/** Notes the device number. Setting nosymfollow again fails on an old kernel, whose mount(2) has ignored that flag. */
static bool
mount_finish(struct dfuse *d)
{
	struct mount_attr attr = {.attr_set = MOUNT_ATTR_NOSYMFOLLOW};

	if (d->args.on_descriptor || restart_is_resuming(d))
		return true;
	d->device = mount_point_device(d);
	if (!d->args.no_symfollow || mount_setattr(AT_FDCWD, d->mount_path, 0, &attr, sizeof(attr)) == 0)
		return true;
	fprintf(stderr, "dfuse: cannot apply nosymfollow to %s: %s; this option needs Linux 5.14\n", d->args.mountpoint,
		strerror(errno));
	return false;
}

/** libfuse removes only a mount that it has made. MNT_FORCE fails the requests for which the unmount would wait. */
void
dfuse_session_unmount(struct dfuse *d)
{
	struct pollfd device = {.fd = fuse_session_fd(d->session)};

	dfuse_guard_stop(&d->guard); /* an unmount needs the device to be closed */
	if (d->args.no_symfollow && poll(&device, 1, 0) == 0 && mount_point_device(d) == d->device)
		(void)umount2(d->mount_path, MNT_FORCE | MNT_DETACH | UMOUNT_NOFOLLOW);
	fuse_session_unmount(d->session);
}

void
dfuse_session_close(struct dfuse *d)
{
	dfuse_session_unmount(d);
	fuse_session_destroy(d->session);
	d->session = NULL;
}

bool
dfuse_session_open(struct dfuse *d)
{
	if (d->args.suid && geteuid() != 0) {
		fprintf(stderr, "dfuse: only root can mount with suid; remove that option\n");
		return false;
	}
	if (!d->args.on_descriptor && !restart_is_resuming(d) && !device_check())
		return false;
	if (session_new(d) == NULL) {
		fprintf(stderr, "dfuse: the FUSE library rejected the mount options\n");
		return false;
	}
	ult_mutex_init(&d->root_lock);
	ult_rwlock_init(&d->names_lock);
	if (session_mount(d) != 0) {
		fprintf(stderr, "dfuse: cannot mount on %s; see the message above\n", d->args.mountpoint);
		fuse_session_destroy(d->session);
		d->session = NULL;
		return false;
	}
	if (mount_finish(d))
		return true;
	dfuse_session_close(d);
	return false;
}

MAY_YIELD int
dfuse_serve(struct dfuse *d, void (*ready)(void *arg), void *arg)
{
	int status;

	if (d->session == NULL && !dfuse_session_open(d))
		return 1;
	status = serve_mounted(d, ready, arg);
	dfuse_session_close(d);
	return status;
}
