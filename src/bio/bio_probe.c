/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * libblkid knows the formats of others, but not ours. The first of these that applies decides:
 *  1. A good superblock of an engine at byte 0: ours. Data of pools may look like any signature, so libblkid is not asked.
 *     Nor is it for the partition of such a disk.
 *  2. A signature that libblkid knows, or that of SPDK: foreign, even if the second copy of our superblock has survived under it.
 *     Our own signature and partition table do not count.
 *  3. A good copy of the superblock: ours, or blank if it says that the device was erased.
 *  4. Our magic number in a superblock or a blob table: damaged.
 *  5. A regular file that does not begin with zeroes: foreign. Documents and archives have no signature that libblkid knows.
 *  6. Blank.
 */
#include "bio/bio_probe.h"

#include <blkid.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "base/crc32c.h"
#include "bio/bio_df.h"

#define FILE_HEAD_BYTES 256 /**< before the partition entries of a boot sector, which `wipefs -a` leaves */
#define SPDK_MAGIC      "SPDKBLOB"
#define ZFS_MAGIC       0x2fc12fc1
#define BCACHEFS_MAGIC  0xca451a4e

uint32_t
bio_super_crc(const struct bio_super_df *df)
{
	struct bio_super_df copy = *df;

	copy.crc = 0;
	return d_crc32c(0, &copy, sizeof(copy));
}

enum bio_super_state
bio_super_judge(const struct bio_super_df *df)
{
	if (df->magic != BIO_SUPER_MAGIC || df->crc != bio_super_crc(df))
		return BIO_SUPER_BAD;
	if (df->version != BIO_VERSION)
		return BIO_SUPER_OTHER_VERSION;
	if (df->cluster_bytes != BIO_CLUSTER_BYTES || df->cluster_nr <= BIO_FIRST_CLUSTER ||
	    df->size_bytes / BIO_CLUSTER_BYTES != df->cluster_nr)
		return BIO_SUPER_BAD;
	return BIO_SUPER_GOOD;
}

/* ---- signatures of others ---- */

/** Finds what wipefs finds: also signatures with a wrong checksum, and a GPT that has lost its boot sector. */
static blkid_probe
signatures_open(int fd)
{
	blkid_probe pr = blkid_new_probe();

	if (pr == NULL || blkid_probe_set_device(pr, fd, 0, 0) != 0) {
		blkid_free_probe(pr);
		return NULL;
	}
	blkid_probe_enable_superblocks(pr, 1);
	blkid_probe_set_superblocks_flags(pr, BLKID_SUBLKS_TYPE | BLKID_SUBLKS_LABEL | BLKID_SUBLKS_MAGIC | BLKID_SUBLKS_BADCSUM);
	blkid_probe_enable_partitions(pr, 1);
	blkid_probe_set_partitions_flags(pr, BLKID_PARTS_MAGIC | BLKID_PARTS_FORCE_GPT);
	return pr;
}

/** Has libblkid found the label in our damaged superblock @first? A partitioning tool leaves no such table. */
static bool
is_own_label(blkid_probe pr, const struct bio_super_df *first)
{
	static const uint8_t       none[sizeof(first->label.other_partitions)];
	const struct bio_label_df *label = &first->label;
	const char                *type;

	return blkid_probe_lookup_value(pr, "PTTYPE", &type, NULL) == 0 && strcmp(type, "dos") == 0 &&
	       label->type == BIO_LABEL_TYPE && label->first_chs[2] == 0xff && label->first_sector <= BIO_CLUSTER_BYTES / 512 &&
	       memcmp(label->other_partitions, none, sizeof(none)) == 0;
}

static bool
is_own_signature(blkid_probe pr)
{
	const char *type, *label;

	return blkid_probe_lookup_value(pr, "TYPE", &type, NULL) == 0 && strcmp(type, BIO_SIGNATURE_TYPE) == 0 &&
	       blkid_probe_lookup_value(pr, "LABEL", &label, NULL) == 0 && strcmp(label, BIO_SIGNATURE_LABEL) == 0;
}

/** Sets the content to FOREIGN if there is a signature. Returns an errno. */
static int
signature_find(int fd, const struct bio_super_df *first, struct bio_probe *probe)
{
	blkid_probe pr = signatures_open(fd);
	const char *type = "an unknown format";
	int         rc = pr == NULL ? -1 : blkid_do_probe(pr);

	while (rc == 0 && (is_own_signature(pr) || is_own_label(pr, first)))
		rc = blkid_do_probe(pr);
	if (rc == 0) {
		probe->content = BIO_CONTENT_FOREIGN;
		probe->wipefs_erases = true;
		if (blkid_probe_lookup_value(pr, "TYPE", &type, NULL) != 0 &&
		    blkid_probe_lookup_value(pr, "PTTYPE", &type, NULL) == 0)
			snprintf(probe->what, sizeof(probe->what), "holds a partition table (%s)", type);
		else
			snprintf(probe->what, sizeof(probe->what), "holds a signature of %s", type);
	}
	blkid_free_probe(pr);
	return rc < 0 ? EIO : 0;
}

int
bio_probe_wipe(const char *path)
{
	int         fd = open(path, O_RDWR | O_CLOEXEC), err = fd < 0 ? errno : 0;
	blkid_probe pr = fd < 0 ? NULL : signatures_open(fd);

	if (fd < 0)
		return err;
	if (pr == NULL)
		err = EIO;
	while (err == 0 && blkid_do_probe(pr) == 0)
		err = blkid_do_wipe(pr, 0) == 0 ? 0 : EIO;
	blkid_free_probe(pr);
	if (err == 0 && fsync(fd) != 0)
		err = errno;
	close(fd);
	return err;
}

/* ---- our own format ---- */

/** Past the end there are zeroes. Returns an errno. */
static int
read_padded(int fd, uint64_t off, void *buf, size_t bytes)
{
	memset(buf, 0, bytes);
	return pread(fd, buf, bytes, (off_t)off) < 0 ? errno : 0;
}

static bool
is_all_zero(const void *buf, size_t bytes)
{
	const char *at = buf;

	return at[0] == 0 && memcmp(at, at + 1, bytes - 1) == 0;
}

static bool
is_erased(const struct bio_super_df *df)
{
	return is_all_zero(df->system_uuid, sizeof(df->system_uuid));
}

static void
probe_set(struct bio_probe *probe, enum bio_content content, const char *what)
{
	probe->content = content;
	snprintf(probe->what, sizeof(probe->what), "%s", what);
}

static void
probe_set_ours(struct bio_probe *probe, const struct bio_super_df *df)
{
	if (is_erased(df)) {
		probe_set(probe, BIO_CONTENT_BLANK, "was erased");
		return;
	}
	probe_set(probe, BIO_CONTENT_OURS, "is formatted already");
	memcpy(probe->uuid, df->dev_uuid, sizeof(probe->uuid));
	memcpy(probe->owner, df->system_uuid, sizeof(probe->owner));
	probe->roles = df->roles;
	probe->size_bytes = df->size_bytes;
}

/** Steps 3 to 6. @first: the block at byte 0. Returns an errno. */
static int
probe_without_signature(int fd, const struct bio_super_df *first, struct bio_probe *probe)
{
	struct bio_super_df copy;
	uint64_t            tables[2] = {0, 0};
	int                 err = read_padded(fd, BIO_SUPER_COPY_OFF, &copy, sizeof(copy));

	for (int i = 0; err == 0 && i < 2; i++)
		err = read_padded(fd, BIO_TABLE_OFF(i), &tables[i], sizeof(tables[i]));
	if (err != 0)
		return err;
	if (bio_super_judge(first) == BIO_SUPER_GOOD)
		probe_set_ours(probe, first);
	else if (bio_super_judge(&copy) == BIO_SUPER_GOOD)
		probe_set_ours(probe, &copy);
	else if (bio_super_judge(first) == BIO_SUPER_OTHER_VERSION)
		probe_set(probe, BIO_CONTENT_DAMAGED, "was formatted by another version of DAOS");
	else if (first->magic == BIO_SUPER_MAGIC || copy.magic == BIO_SUPER_MAGIC || tables[0] == BIO_TABLE_MAGIC ||
		 tables[1] == BIO_TABLE_MAGIC)
		probe_set(probe, BIO_CONTENT_DAMAGED, "is formatted already, but both copies of the superblock are damaged");
	else if (!probe->is_block_device && !is_all_zero(first, FILE_HEAD_BYTES))
		probe_set(probe, BIO_CONTENT_FOREIGN, "is a file with other contents");
	else
		probe_set(probe, BIO_CONTENT_BLANK, "is blank");
	return 0;
}

/** The checksum of the superblock covers the partition table, so a disk that somebody has partitioned since does not count. */
static bool
probe_whole_disk(dev_t device, struct bio_probe *probe)
{
	struct bio_super_df df;
	dev_t               whole;
	char               *path;
	int                 fd;

	if (blkid_devno_to_wholedisk(device, NULL, 0, &whole) != 0 || whole == device)
		return false;
	path = blkid_devno_to_devname(whole);
	fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
	if (fd >= 0 && read_padded(fd, 0, &df, sizeof(df)) == 0 && bio_super_judge(&df) == BIO_SUPER_GOOD && !is_erased(&df)) {
		probe->content = BIO_CONTENT_INSIDE;
		snprintf(probe->what, sizeof(probe->what), "lies inside the DAOS disk %s, which is used only as a whole", path);
	}
	if (fd >= 0)
		close(fd);
	free(path);
	return probe->content == BIO_CONTENT_INSIDE;
}

/** Returns an errno. */
static int
probe_fd(int fd, struct bio_probe *probe)
{
	struct bio_super_df first;
	struct stat         st;
	int                 err;

	if (fstat(fd, &st) != 0)
		return errno;
	probe->is_block_device = S_ISBLK(st.st_mode);
	if (!S_ISBLK(st.st_mode) && !S_ISREG(st.st_mode))
		return S_ISDIR(st.st_mode) ? EISDIR : ENOTBLK;
	err = read_padded(fd, 0, &first, sizeof(first));
	if (err == 0 && bio_super_judge(&first) == BIO_SUPER_GOOD && !is_erased(&first)) {
		probe_set_ours(probe, &first);
		return 0;
	}
	if (probe->is_block_device && probe_whole_disk(st.st_rdev, probe))
		return 0;
	if (err == 0 && memcmp(&first, SPDK_MAGIC, strlen(SPDK_MAGIC)) == 0) {
		probe_set(probe, BIO_CONTENT_FOREIGN, "holds an SPDK blobstore, as the disks of public DAOS do");
		return 0;
	}
	if (err == 0 && (probe->is_block_device || st.st_size > 0))
		err = signature_find(fd, &first, probe);
	return err != 0 || probe->content == BIO_CONTENT_FOREIGN ? err : probe_without_signature(fd, &first, probe);
}

void
bio_probe_content(const char *path, struct bio_probe *ret_probe)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO would block */
	int err = fd < 0 ? errno : 0;

	memset(ret_probe, 0, sizeof(*ret_probe));
	if (fd >= 0) {
		(void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); /* pages that are read ahead slow direct writes down */
		err = probe_fd(fd, ret_probe);
		close(fd);
	}
	if (err == ENOENT) {
		probe_set(ret_probe, BIO_CONTENT_MISSING, "does not exist");
	} else if (err != 0) {
		ret_probe->content = BIO_CONTENT_UNREADABLE;
		snprintf(ret_probe->what, sizeof(ret_probe->what), "cannot be read (%s)", strerror(err));
	}
}

/** The kernel refuses O_EXCL for a disk that is mounted, has a mounted partition, or is part of another device. */
static bool
path_is_busy(const char *path, bool is_block_device)
{
	int  fd = open(path, O_RDONLY | O_CLOEXEC | (is_block_device ? O_EXCL : 0));
	bool busy;

	if (fd < 0)
		return errno == EBUSY;
	busy = !is_block_device && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
	close(fd);
	return busy;
}

/** @attribute: /sys/block/loopN/loop/backing_file */
static bool
loop_has_file(const char *attribute, const struct stat *file)
{
	char        path[PATH_MAX + 1];
	struct stat st;
	int         fd = open(attribute, O_RDONLY | O_CLOEXEC);
	ssize_t     bytes = fd >= 0 ? read(fd, path, sizeof(path)) : -1;

	if (fd >= 0)
		close(fd);
	if (bytes <= 0)
		return false;
	path[bytes - 1] = '\0'; /* the newline */
	return stat(path, &st) == 0 && st.st_dev == file->st_dev && st.st_ino == file->st_ino;
}

/** A mounted image is not locked: only its loop device is busy. */
static bool
file_has_busy_loop(const char *path)
{
	struct stat file;
	glob_t      loops = {0};
	bool        busy = false;

	if (stat(path, &file) == 0 && glob("/sys/block/loop*/loop/backing_file", GLOB_NOSORT, NULL, &loops) == 0) {
		for (size_t i = 0; i < loops.gl_pathc && !busy; i++) {
			const char *name = loops.gl_pathv[i] + strlen("/sys/block/");
			char        device[64];

			snprintf(device, sizeof(device), "/dev/%.*s", (int)strcspn(name, "/"), name);
			busy = loop_has_file(loops.gl_pathv[i], &file) && path_is_busy(device, true);
		}
	}
	globfree(&loops);
	return busy;
}

void
bio_probe_path(const char *path, struct bio_probe *ret_probe)
{
	bio_probe_content(path, ret_probe);
	if (ret_probe->content != BIO_CONTENT_MISSING && ret_probe->content != BIO_CONTENT_UNREADABLE)
		ret_probe->busy =
			path_is_busy(path, ret_probe->is_block_device) || (!ret_probe->is_block_device && file_has_busy_loop(path));
}

void
bio_probe_when_free(const char *path, struct bio_probe *ret_probe)
{
	enum { TRY_NR = 20, PAUSE_MS = 100 };

	bio_probe_path(path, ret_probe);
	for (int i = 1; ret_probe->busy && i < TRY_NR; i++) {
		(void)poll(NULL, 0, PAUSE_MS);
		bio_probe_path(path, ret_probe);
	}
}

void
bio_probe_remedy(const char *path, const struct bio_probe *probe, char *buf, size_t bytes)
{
	if (probe->content != BIO_CONTENT_FOREIGN && probe->content != BIO_CONTENT_DAMAGED && probe->content != BIO_CONTENT_OURS)
		buf[0] = '\0';
	else if (!probe->is_block_device)
		snprintf(buf, bytes, "; if nobody needs its contents, delete the file");
	else if (probe->wipefs_erases)
		snprintf(buf, bytes, "; if nobody needs its contents, erase it with `wipefs -a %s`", path);
	else
		snprintf(buf, bytes, "; if nobody needs its contents, erase it with `dd if=/dev/zero of=%s bs=1M count=%u`", path,
			 BIO_FIRST_CLUSTER);
}

const char *
bio_probe_file_risk(int fd)
{
	struct statfs fs;
	struct stat   st;
	int           flags = 0;

	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || fstatfs(fd, &fs) != 0)
		return NULL;
	switch ((uint32_t)fs.f_type) {
	case BTRFS_SUPER_MAGIC:
		if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) != 0)
			return NULL;
		return "btrfs copies this file on write, so writes fail when the file system is full; keep space free there, or "
		       "copy the device to a new file with `ddb dev_replace`";
	case ZFS_MAGIC:
	case BCACHEFS_MAGIC:
		return "its file system copies on write, so writes fail when that is full; keep space free there";
	case NFS_SUPER_MAGIC:
		return "an NFS server may not reserve space, so writes can fail when it is full; keep space free there";
	default:
		return NULL;
	}
}
