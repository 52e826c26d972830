/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_new_file.h"

#include <daos_errno.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

/** A file that replaces another one keeps its owner, group and group's read access, so that the daemon that reads it still can. */
static bool
new_file_set_access(int fd, const char *path, mode_t mode)
{
	struct stat old;

	if (stat(path, &old) != 0)
		return fchmod(fd, mode) == 0;
	return (geteuid() != 0 || fchown(fd, old.st_uid, old.st_gid) == 0) && fchmod(fd, mode | (old.st_mode & S_IRGRP)) == 0;
}

int
ctl_new_file_open(struct ctl_new_file *f, const char *path, mode_t mode, char *error, size_t error_bytes)
{
	int fd;

	snprintf(f->path, sizeof(f->path), "%s", path);
	snprintf(f->temporary, sizeof(f->temporary), "%s.%d.partial", f->path, getpid());
	unlink(f->temporary);
	fd = open(f->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	f->stream = fd >= 0 && new_file_set_access(fd, f->path, mode) ? fdopen(fd, "w") : NULL;
	if (f->stream != NULL)
		return 0;
	snprintf(error, error_bytes, "cannot create %s: %s", f->path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return -DER_NO_PERM;
}

int
ctl_new_file_close(struct ctl_new_file *f, bool written, char *error, size_t error_bytes)
{
	bool ok = written && fflush(f->stream) == 0 && fsync(fileno(f->stream)) == 0;

	if (fclose(f->stream) == 0 && ok)
		return 0;
	snprintf(error, error_bytes, "cannot write %s: %s", f->path, strerror(errno));
	unlink(f->temporary);
	return -DER_IO;
}

int
ctl_new_file_publish(const struct ctl_new_file *f, char *error, size_t error_bytes)
{
	int err = rename(f->temporary, f->path) == 0 ? d_file_sync_name(f->path) : errno;

	if (err == 0)
		return 0;
	snprintf(error, error_bytes, "cannot write %s: %s", f->path, strerror(err));
	unlink(f->temporary);
	return -DER_IO;
}

int
ctl_new_file_write(const char *path, mode_t mode, const char *text, char *error, size_t error_bytes)
{
	struct ctl_new_file f;
	int                 rc = ctl_new_file_open(&f, path, mode, error, error_bytes);

	if (rc == 0)
		rc = ctl_new_file_close(&f, fputs(text, f.stream) != EOF, error, error_bytes);
	return rc != 0 ? rc : ctl_new_file_publish(&f, error, error_bytes);
}
