/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Devices: formatting, opening, blocking I/O. An open device holds an exclusive flock, so that two
 * engines cannot write one device; the lock goes with the descriptor, also when the engine is killed.
 */
#define D_LOGFAC LOG_FAC_BIO

#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include "base/file.h"
#include "base/log.h"
#include "bio/bio_grow.h"
#include "bio/bio_int.h"
#include "bio/bio_probe.h"
#include "platform/platform.h"

#define LOCK_TRY_NR 200
#define LOCK_TRY_MS 10

int
bio_errno2der(int err)
{
	switch (err) {
	case ENOSPC:
	case EDQUOT:
		return -DER_NOSPACE;
	case ENOMEM:
		return -DER_NOMEM;
	case ETIME:
		return -DER_NVME_IO;
	default:
		return -DER_IO;
	}
}

bool
bio_dev_is_volatile(const struct bio_dev *dev)
{
	return dev->ram_owned;
}

/**
 * Linux reports a failed write-back once for each open file description. Of several flushes, only one gets that error, and it may
 * not be the one whose page was dropped. So a second description is asked under a lock, and its error stays.
 * No page lies behind the end of the file, so the call has nothing to wait for.
 */
int
bio_dev_writeback_err(struct bio_dev *dev)
{
	int err;

	if (dev->watch_fd < 0)
		return 0;
	pthread_mutex_lock(&dev->watch_lock);
	if (sync_file_range(dev->watch_fd, INT64_MAX - 1, 1, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 && errno != ENOSYS)
		dev->writeback_err = errno;
	err = dev->writeback_err;
	pthread_mutex_unlock(&dev->watch_lock);
	return err;
}

/* ---- blocking I/O ---- */

static int
call_blocking(struct bio_dev *dev, enum bio_op op, uint64_t off, void *buf, size_t bytes)
{
	int err;

	__atomic_fetch_add(&dev->blocked_nr, 1, __ATOMIC_RELAXED);
	err = bio_timeout_call(dev, op, off, buf, bytes);
	__atomic_fetch_sub(&dev->blocked_nr, 1, __ATOMIC_RELAXED);
	if (err == 0 && op == BIO_OP_FLUSH)
		err = bio_dev_writeback_err(dev);
	if (err == 0 || err == ETIME)
		return err == 0 ? 0 : -DER_NVME_IO;
	if (op == BIO_OP_FLUSH)
		D_ERROR("%s: flush failed: %s; check the device\n", dev->name, strerror(err));
	else
		D_ERROR("%s: cannot %s %zu bytes at %lu: %s; check the device\n", dev->name, op == BIO_OP_READ ? "read" : "write",
			bytes, off, err == ENODATA ? "the device is too short" : strerror(err));
	return op == BIO_OP_READ ? bio_errno2der(err) : bio_dev_note_error(dev, op, bio_errno2der(err));
}

int
bio_dev_pread(struct bio_dev *dev, uint64_t off, void *buf, size_t bytes)
{
	struct iovec iov = {buf, bytes};

	return dev->ram != NULL ? bio_ram_readv(dev->ram, off, &iov, 1) : call_blocking(dev, BIO_OP_READ, off, buf, bytes);
}

int
bio_dev_pwrite(struct bio_dev *dev, uint64_t off, const void *buf, size_t bytes)
{
	struct iovec iov = {(void *)buf, bytes};

	if (bio_dev_has_hung(dev))
		return -DER_NVME_IO;
	return dev->ram != NULL ? bio_ram_writev(dev->ram, off, &iov, 1)
				: call_blocking(dev, BIO_OP_WRITE, off, iov.iov_base, bytes);
}

int
bio_dev_sync(struct bio_dev *dev)
{
	return dev->ram != NULL ? bio_ram_flush(dev->ram) : call_blocking(dev, BIO_OP_FLUSH, 0, NULL, 0);
}

/* ---- opening the path ---- */

static int
open_errno2der(const char *name, int err)
{
	D_ERROR("%s: cannot open: %s%s\n", name, strerror(err),
		err == EBUSY ? "; it is mounted, part of another device, or in use by another engine" : "");
	switch (err) {
	case ENOENT:
	case ENOTDIR:
	case ENXIO:
	case ENODEV:
		return -DER_NONEXIST;
	case EACCES:
	case EPERM:
	case EROFS:
		return -DER_NO_PERM;
	case EBUSY:
		return -DER_BUSY;
	case EISDIR:
		return -DER_INVAL;
	default:
		return bio_errno2der(err);
	}
}

/** A disk is busy for a moment while another process probes it, and after the engine that had it was killed. */
static int
open_when_free(const char *path, int flags)
{
	int try_nr = 0, fd;

	while ((fd = open(path, flags, 0600)) < 0 && errno == EBUSY && ++try_nr < LOCK_TRY_NR)
		(void)poll(NULL, 0, LOCK_TRY_MS);
	return fd;
}

/** O_DIRECT where the file system has it, else through the page cache with fdatasync. */
static int
open_fd(struct bio_dev *dev, int flags)
{
	flags |= O_RDWR | O_CLOEXEC;
	dev->fd = open_when_free(dev->name, flags | O_DIRECT);
	if (dev->fd >= 0)
		return 0;
	if (errno == EINVAL)
		dev->fd = open(dev->name, flags, 0600);
	if (dev->fd >= 0)
		dev->watch_fd = open(dev->name, O_RDONLY | O_CLOEXEC);
	if (dev->watch_fd < 0)
		return open_errno2der(dev->name, errno);
	D_NOTE("%s: no direct I/O here, going through the page cache\n", dev->name);
	return 0;
}

static int
check_type(struct bio_dev *dev)
{
	struct stat st;

	if (fstat(dev->fd, &st) != 0)
		return bio_errno2der(errno);
	if (dev->kind == BIO_FILE ? S_ISREG(st.st_mode) : S_ISBLK(st.st_mode))
		return 0;
	D_ERROR("%s: is not a %s; correct the path or the storage class\n", dev->name,
		dev->kind == BIO_FILE ? "regular file" : "block device");
	return -DER_INVAL;
}

static int
medium_bytes(struct bio_dev *dev, uint64_t *ret_bytes)
{
	struct stat st;
	uint64_t    bytes = 0;

	if (dev->ram != NULL) {
		*ret_bytes = bio_ram_bytes(dev->ram);
		return 0;
	}
	if (fstat(dev->fd, &st) != 0)
		return bio_errno2der(errno);
	bytes = st.st_size;
	if (S_ISBLK(st.st_mode) && ioctl(dev->fd, BLKGETSIZE64, &bytes) != 0)
		return bio_errno2der(errno);
	*ret_bytes = bytes;
	return 0;
}

/**
 * The kernel finishes the requests of a killed process's ring after the process is gone, and holds
 * its files open so long. So an engine that restarts at once must give the old lock a moment.
 */
static int
lock_fd(struct bio_dev *dev)
{
	int try_nr = 0, rc;

	while ((rc = flock(dev->fd, LOCK_EX | LOCK_NB)) != 0 && errno == EWOULDBLOCK &&
	       ++try_nr < LOCK_TRY_NR)
		(void)poll(NULL, 0, LOCK_TRY_MS);
	if (rc == 0)
		return 0;
	if (errno == EWOULDBLOCK) {
		D_ERROR("%s: in use by another engine; stop that one first\n", dev->name);
		return -DER_BUSY;
	}
	D_ERROR("%s: cannot lock: %s\n", dev->name, strerror(errno));
	return bio_errno2der(errno);
}

static void
dev_free(struct bio_dev *dev)
{
	bio_patrol_end(dev);
	if (dev->fd >= 0 && !bio_dev_has_hung(dev)) /* see bio_abandon.c */
		close(dev->fd);
	if (dev->watch_fd >= 0 && !bio_dev_has_hung(dev)) /* closing a file can wait for its pages */
		close(dev->watch_fd);
	if (dev->ram_owned)
		bio_ram_destroy(dev->ram);
	pthread_mutex_destroy(&dev->watch_lock);
	pthread_mutex_destroy(&dev->change_lock);
	pthread_mutex_destroy(&dev->table_lock);
	free(dev->table);
	free(dev->name);
	free(dev);
}

static int
dev_new(const struct bio_dev_attr *attr, struct bio_dev **ret_dev)
{
	struct bio_dev *dev = calloc(1, sizeof(*dev));

	if (dev == NULL)
		return -DER_NOMEM;
	dev->fd   = -1;
	dev->watch_fd = -1;
	dev->kind = attr->kind;
	pthread_mutex_init(&dev->watch_lock, NULL);
	pthread_mutex_init(&dev->change_lock, NULL);
	pthread_mutex_init(&dev->table_lock, NULL);
	dev->name  = strdup(attr->path == NULL ? "(ram)" : attr->path);
	dev->table = aligned_alloc(BIO_BLOCK_BYTES, sizeof(*dev->table));
	if (dev->name == NULL || dev->table == NULL) {
		dev_free(dev);
		return -DER_NOMEM;
	}
	memset(dev->table, 0, sizeof(*dev->table));
	*ret_dev = dev;
	return 0;
}

/* ---- format ---- */

/** Has its file system surely no room for it? Trying would take all that is left from everybody else until it failed. */
static bool
cannot_fit(struct bio_dev *dev, uint64_t bytes)
{
	struct statvfs vfs;
	struct stat    st;

	return fstatvfs(dev->fd, &vfs) == 0 && fstat(dev->fd, &st) == 0 && vfs.f_frsize > 0 &&
	       bytes / vfs.f_frsize > vfs.f_bfree + (uint64_t)st.st_blocks * 512 / vfs.f_frsize;
}

/** Reserve a file's space, so that a full disk shows now and never later. */
static int
reserve_file(struct bio_dev *dev, uint64_t bytes)
{
	bool fits = !cannot_fit(dev, bytes);
	int  err;

	if (fits)
		bio_file_avoid_cow(dev);
	if (!fits) {
		err = ENOSPC;
	} else if (ftruncate(dev->fd, bytes) != 0) {
		err = errno;
	} else if (fallocate(dev->fd, 0, 0, bytes) == 0) {
		return 0;
	} else {
		err = errno == EOPNOTSUPP ? posix_fallocate(dev->fd, 0, bytes) : errno;
		if (err == 0)
			return 0;
	}
	D_ERROR("%s: cannot reserve %lu bytes: %s; free space on that file system or configure a "
		"smaller size\n", dev->name, bytes, strerror(err));
	return bio_errno2der(err == EFBIG ? ENOSPC : err);
}

static int
format_super(struct bio_dev *dev, const struct bio_dev_attr *attr,
	     const unsigned char system_uuid[16])
{
	uint64_t bytes = 0;
	int      rc    = medium_bytes(dev, &bytes);

	if (rc != 0)
		return rc;
	if (attr->size_bytes != 0 && attr->size_bytes < bytes)
		bytes = attr->size_bytes;
	if (bytes / BIO_CLUSTER_BYTES <= BIO_FIRST_CLUSTER ||
	    bytes / BIO_CLUSTER_BYTES > UINT32_MAX) {
		D_ERROR("%s: %lu bytes cannot be used; more than %u MiB are needed\n", dev->name,
			bytes, BIO_FIRST_CLUSTER);
		return -DER_INVAL;
	}
	dev->size_bytes = bytes;
	dev->cluster_nr = bytes / BIO_CLUSTER_BYTES;
	if (attr->uuid != NULL)
		memcpy(dev->uuid, attr->uuid, sizeof(dev->uuid));
	else
		plat_uuid_generate(dev->uuid);
	memcpy(dev->system_uuid, system_uuid, sizeof(dev->system_uuid));
	rc = bio_table_format(dev);
	return rc != 0 ? rc : bio_super_write(dev, attr->roles);
}

static int
refuse_content(const struct bio_dev *dev)
{
	struct bio_probe probe;
	char             remedy[PATH_MAX + 128];

	bio_probe_content(dev->name, &probe);
	if (probe.content == BIO_CONTENT_BLANK)
		return 0;
	bio_probe_remedy(dev->name, &probe, remedy, sizeof(remedy));
	D_ERROR("%s %s, so it is not formatted%s\n", dev->name, probe.what, remedy);
	return remedy[0] != '\0' ? -DER_EXIST : -DER_IO;
}

/** A signature that survived would have the system mount or assemble the disk at the next boot. */
static int
wipe_signatures(const struct bio_dev *dev)
{
	int err = bio_probe_wipe(dev->name);

	if (err != 0) {
		D_ERROR("%s: cannot remove its signatures: %s; check the device\n", dev->name, strerror(err));
		return bio_errno2der(err);
	}
	return 0;
}

/** Memory has no signatures of others. */
static int
refuse_ram_content(struct bio_dev *dev)
{
	uint64_t *block = aligned_alloc(BIO_BLOCK_BYTES, BIO_BLOCK_BYTES);
	int       rc = block == NULL ? -DER_NOMEM : 0;

	for (uint64_t off = 0; rc == 0 && off <= BIO_SUPER_COPY_OFF; off += BIO_SUPER_COPY_OFF) {
		rc = bio_dev_pread(dev, off, block, BIO_BLOCK_BYTES);
		if (rc == 0 && block[0] == BIO_SUPER_MAGIC) {
			D_ERROR("%s is formatted already\n", dev->name);
			rc = -DER_EXIST;
		}
	}
	free(block);
	return rc;
}

/** What is in the file, and that it is there. */
static int
sync_file(struct bio_dev *dev)
{
	int err = fsync(dev->fd) != 0 ? errno : bio_dev_writeback_err(dev) ?: d_file_sync_name(dev->name);

	if (err == 0)
		return 0;
	D_ERROR("%s: the new file cannot be made durable: %s; check the file system it is on\n",
		dev->name, strerror(err));
	return bio_errno2der(err);
}

static int
format_path(struct bio_dev *dev, const struct bio_dev_attr *attr,
	    const unsigned char system_uuid[16], bool force)
{
	bool created = false;
	int  rc;

	if (dev->kind == BIO_FILE) {
		created = access(dev->name, F_OK) != 0 && errno == ENOENT; /* after another error, the file may hold data */
		rc = open_fd(dev, O_CREAT);
	} else {
		rc = open_fd(dev, O_EXCL);
	}
	if (rc == 0)
		rc = check_type(dev);
	if (rc == 0)
		rc = lock_fd(dev);
	if (rc == 0 && !force && !created)
		rc = refuse_content(dev);
	if (rc == 0 && dev->kind == BIO_FILE)
		rc = reserve_file(dev, attr->size_bytes);
	if (rc == 0 && force && !created)
		rc = wipe_signatures(dev);
	if (rc == 0)
		rc = format_super(dev, attr, system_uuid);
	if (rc == 0 && dev->kind == BIO_FILE)
		rc = sync_file(dev);
	if (rc != 0 && created && dev->fd >= 0)
		unlink(dev->name);
	return rc;
}

int
bio_dev_format(const struct bio_dev_attr *attr, const unsigned char system_uuid[16], bool force)
{
	struct bio_dev *dev;
	int             rc;

	if (attr->kind == BIO_RAM && attr->ram == NULL)
		return 0; /* formatted by open */
	rc = dev_new(attr, &dev);
	if (rc != 0)
		return rc;
	if (attr->kind == BIO_RAM) {
		dev->ram = attr->ram;
		rc = force ? 0 : refuse_ram_content(dev);
		if (rc == 0)
			rc = format_super(dev, attr, system_uuid);
	} else {
		rc = format_path(dev, attr, system_uuid, force);
	}
	dev_free(dev);
	return rc;
}

/* ---- open ---- */

static int
open_medium(struct bio_dev *dev, const struct bio_dev_attr *attr)
{
	static const unsigned char no_system[16];
	int                        rc;

	if (attr->kind == BIO_RAM && attr->ram == NULL) {
		rc = bio_ram_create(attr->size_bytes, &dev->ram);
		dev->ram_owned = rc == 0;
		return rc != 0 ? rc : format_super(dev, attr, no_system);
	}
	if (attr->kind == BIO_RAM) {
		dev->ram = attr->ram;
		return 0;
	}
	rc = open_fd(dev, attr->kind == BIO_KDEV ? O_EXCL : 0);
	if (rc == 0)
		rc = check_type(dev);
	if (rc == 0 && attr->kind == BIO_FILE)
		bio_file_examine(dev);
	return rc != 0 ? rc : lock_fd(dev);
}

static int
check_size(struct bio_dev *dev)
{
	uint64_t bytes = 0;
	int      rc    = medium_bytes(dev, &bytes);

	if (rc != 0 || bytes >= dev->size_bytes)
		return rc;
	D_ERROR("%s: has %lu bytes of the %lu it was formatted with: truncated; restore it, or "
		"reformat it and rebuild its contents from replicas\n",
		dev->name, bytes, dev->size_bytes);
	return -DER_DF_INVAL;
}

static int
check_minimum(struct bio_dev *dev)
{
	uint64_t bytes = 0;
	int      rc    = medium_bytes(dev, &bytes);

	if (rc != 0 || bytes >= (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES)
		return rc;
	D_ERROR("%s: has only %lu bytes: %s\n", dev->name, bytes,
		bytes == 0 ? "not formatted" : "truncated; restore it, or reformat it and rebuild its contents");
	return bytes == 0 ? -DER_UNINIT : -DER_DF_INVAL;
}

int
bio_dev_open(const struct bio_dev_attr *attr, struct bio_dev **ret_dev)
{
	struct bio_dev *dev;
	int             rc = dev_new(attr, &dev);

	if (rc != 0)
		return rc;
	rc = open_medium(dev, attr);
	if (rc == 0)
		rc = check_minimum(dev);
	if (rc == 0)
		rc = bio_super_read(dev);
	if (rc == 0)
		rc = check_size(dev);
	if (rc == 0)
		rc = bio_table_read(dev);
	if (rc != 0) {
		dev_free(dev);
		return rc;
	}
	*ret_dev = dev;
	return 0;
}

int
bio_dev_open_absent(const struct bio_dev_attr *attr, const unsigned char owner[16], struct bio_dev **ret_dev)
{
	struct bio_dev *dev;
	int             rc = dev_new(attr, &dev);

	if (rc != 0)
		return rc;
	memcpy(dev->uuid, attr->uuid, sizeof(dev->uuid));
	memcpy(dev->system_uuid, owner, sizeof(dev->system_uuid));
	dev->cluster_nr = BIO_FIRST_CLUSTER;
	dev->fault = BIO_FAULT_ABSENT;
	*ret_dev = dev;
	return 0;
}

/** Reserves the new part of a file that has @file_bytes now. It does not touch the part that is in use. */
static int
lengthen_file(struct bio_dev *dev, uint64_t file_bytes, uint64_t bytes)
{
	int err = cannot_fit(dev, bytes) ? ENOSPC
					 : posix_fallocate(dev->fd, (off_t)dev->size_bytes, (off_t)(bytes - dev->size_bytes));

	if (err == 0)
		return sync_file(dev);
	(void)!ftruncate(dev->fd, (off_t)file_bytes);
	return bio_errno2der(err == EFBIG ? ENOSPC : err);
}

int
bio_dev_enlarge(struct bio_dev *dev, uint64_t bytes)
{
	uint64_t medium = 0;
	int      rc = medium_bytes(dev, &medium);

	if (dev->kind != BIO_FILE && (bytes == 0 || bytes > medium))
		bytes = medium;
	if (rc != 0 || bytes / BIO_CLUSTER_BYTES <= dev->cluster_nr)
		return rc != 0 ? rc : bio_super_label(dev);
	if (bytes / BIO_CLUSTER_BYTES > UINT32_MAX)
		return -DER_INVAL;
	if (dev->kind == BIO_FILE)
		rc = lengthen_file(dev, medium, bytes);
	if (rc == 0)
		rc = bio_super_resize(dev, bytes);
	if (rc == 0)
		D_NOTE("%s: enlarged to %lu bytes", dev->name, bytes);
	return rc != 0 ? rc : bio_super_label(dev);
}

void
bio_dev_close(struct bio_dev *dev)
{
	if (dev == NULL)
		return;
	D_ASSERT(dev->open_nr == 0);
	dev_free(dev);
}

void
bio_dev_uuid(const struct bio_dev *dev, unsigned char uuid[16])
{
	memcpy(uuid, dev->uuid, sizeof(dev->uuid));
}

void
bio_dev_system_uuid(const struct bio_dev *dev, unsigned char uuid[16])
{
	memcpy(uuid, dev->system_uuid, sizeof(dev->system_uuid));
}

const char *
bio_dev_name(const struct bio_dev *dev)
{
	return dev->name;
}
