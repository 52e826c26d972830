/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/hardware/ctl_sysfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATH_BYTES 1024

static void
whole_path(char path[PATH_BYTES], const char *fmt, va_list ap)
{
	const char *top = getenv("SYSFS_PATH");
	int         len = snprintf(path, PATH_BYTES, "%s/", top != NULL && top[0] != '\0' ? top : "/sys");

	if (len < PATH_BYTES)
		vsnprintf(path + len, (size_t)(PATH_BYTES - len), fmt, ap);
}

int
sysfs_read(char *buf, size_t bytes, const char *fmt, ...)
{
	char    path[PATH_BYTES];
	va_list ap;
	ssize_t got;
	int     fd;

	va_start(ap, fmt);
	whole_path(path, fmt, ap);
	va_end(ap);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno;
	got = read(fd, buf, bytes - 1);
	close(fd);
	if (got < 0)
		return EIO;
	buf[got] = '\0';
	buf[strcspn(buf, "\n")] = '\0';
	for (got = (ssize_t)strlen(buf); got > 0 && buf[got - 1] == ' '; got--)
		buf[got - 1] = '\0'; /* models of disks are padded */
	return 0;
}

int
sysfs_write(const char *text, const char *fmt, ...)
{
	char    path[PATH_BYTES];
	va_list ap;
	int     fd, rc = 0;

	va_start(ap, fmt);
	whole_path(path, fmt, ap);
	va_end(ap);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return errno;
	if (write(fd, text, strlen(text)) < 0)
		rc = errno;
	close(fd);
	return rc;
}

int
sysfs_link(char *buf, size_t bytes, const char *fmt, ...)
{
	char        path[PATH_BYTES], target[PATH_BYTES];
	const char *slash;
	va_list     ap;
	ssize_t     len;

	va_start(ap, fmt);
	whole_path(path, fmt, ap);
	va_end(ap);
	len = readlink(path, target, sizeof(target) - 1);
	if (len < 0)
		return errno;
	target[len] = '\0';
	slash = strrchr(target, '/');
	snprintf(buf, bytes, "%s", slash != NULL ? slash + 1 : target);
	return 0;
}

static int
by_name(const struct dirent **a, const struct dirent **b)
{
	return strverscmp((*a)->d_name, (*b)->d_name);
}

int
sysfs_list(const struct sysfs_dir *dir, int (*cb)(const char *name, void *arg), void *arg)
{
	const char     *top = getenv("SYSFS_PATH");
	char            path[PATH_BYTES];
	struct dirent **names = NULL;
	int             nr, i, rc = 0;

	snprintf(path, sizeof(path), "%s/%s", top != NULL && top[0] != '\0' ? top : "/sys", dir->path);
	nr = scandir(path, &names, NULL, by_name);
	for (i = 0; i < nr; i++) {
		if (rc == 0 && names[i]->d_name[0] != '.')
			rc = cb(names[i]->d_name, arg);
		free(names[i]);
	}
	free(names);
	return rc;
}
