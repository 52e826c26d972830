/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * bad_disk FILE MOUNTPOINT: MOUNTPOINT/disk is FILE. While FILE.hang exists, reads, writes and flushes wait. While FILE.fail
 * exists, writes fail with EIO. While FILE.full exists, they fail with ENOSPC. While FILE.slow exists, a write
 * takes 1.2 s. FILE.sectors has lines "OFFSET COUNT": the first COUNT reads of that byte fail with EIO.
 */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *file;
static int         fd;

static bool
is_set(const char *trouble)
{
	char path[4096];

	snprintf(path, sizeof(path), "%s.%s", file, trouble);
	return access(path, F_OK) == 0;
}

static int
disk_fsync(const char *path, int datasync, struct fuse_file_info *fi)
{
	while (is_set("hang"))
		usleep(50000);
	return 0;
}

static bool
hits_bad_sector(off_t off, size_t bytes)
{
	static _Atomic long failed_nr[16];
	char                text[4096], *end;
	bool                hits = false;
	FILE               *list;

	snprintf(text, sizeof(text), "%s.sectors", file);
	list = fopen(text, "r");
	if (list == NULL)
		return false;
	for (int i = 0; i < 16 && fgets(text, sizeof(text), list) != NULL; i++) {
		long at = strtol(text, &end, 10);

		hits |= off <= at && at < off + (off_t)bytes && failed_nr[i]++ < strtol(end, NULL, 10);
	}
	fclose(list);
	return hits;
}

static int
disk_read(const char *path, char *buf, size_t bytes, off_t off, struct fuse_file_info *fi)
{
	disk_fsync(path, 0, fi);
	return hits_bad_sector(off, bytes) ? -EIO : (int)pread(fd, buf, bytes, off);
}

static int
disk_write(const char *path, const char *buf, size_t bytes, off_t off, struct fuse_file_info *fi)
{
	disk_fsync(path, 0, fi);
	if (is_set("slow"))
		usleep(1200000);
	if (is_set("fail"))
		return -EIO;
	return is_set("full") ? -ENOSPC : (int)pwrite(fd, buf, bytes, off);
}

static int
disk_getattr(const char *path, struct stat *st, struct fuse_file_info *fi)
{
	if (strcmp(path, "/disk") == 0)
		return fstat(fd, st);
	*st = (struct stat){.st_mode = S_IFDIR | 0755, .st_nlink = 2};
	return strcmp(path, "/") == 0 ? 0 : -ENOENT;
}

static int
disk_open(const char *path, struct fuse_file_info *fi)
{
	fi->direct_io = 1;
	return 0;
}

int
main(int argc, char **argv)
{
	static const struct fuse_operations ops = {
		.getattr = disk_getattr,
		.open = disk_open,
		.read = disk_read,
		.write = disk_write,
		.fsync = disk_fsync,
	};

	file = argv[1];
	fd = open(file, O_RDWR);
	return fd < 0 ? 1 : fuse_main(3, ((char *[]){argv[0], "-f", argv[2], NULL}), &ops, NULL);
}
