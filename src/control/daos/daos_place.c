/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_place.h"

#include <daos/dfs_lib_int.h>
#include <daos_uns.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/errno_map.h"

#define SNAPS_DIR      "/.snapshots/" /* dfuse/dfuse_snap.h */
#define OR_ERRNO(call) ((call) == 0 ? 0 : errno)
#define NAMES_BYTES_USUAL 1024
#define NAMES_BYTES_MAX   (32u << 20)

int
place_resolve(const char *path, struct duns_attr_t *attr)
{
	size_t len = strlen(path), at;
	char   dir[PATH_MAX], *rel;
	int    rc = duns_resolve_path(path, attr);

	if (rc != ENOENT || len >= sizeof(dir) - 1)
		return rc;
	while (len > 1 && path[len - 1] == '/')
		len--;
	for (at = len; at > 0 && path[at - 1] != '/';)
		at--;
	snprintf(dir, sizeof(dir), "%.*s.", (int)at, path);
	rc = duns_resolve_path(dir, attr);
	if (rc != 0)
		return rc;
	if (asprintf(&rel, "%s/%.*s", attr->da_rel_path != NULL ? attr->da_rel_path : "", (int)(len - at), path + at) < 0)
		return ENOMEM;
	free(attr->da_rel_path);
	attr->da_rel_path = rel;
	return 0;
}

int
place_parse(const char *text, struct place *p)
{
	struct duns_attr_t attr = {0};
	int                rc = place_resolve(text, &attr);

	*p = (struct place){0};
	if (rc == 0 && attr.da_rel_path != NULL && strncmp(attr.da_rel_path, SNAPS_DIR, strlen(SNAPS_DIR)) == 0) {
		rc = 0; /* the mount alone has that directory */
		snprintf(p->path, sizeof(p->path), "%s", text);
	} else if (rc == 0 && attr.da_cont[0] != '\0') {
		const char *rel = attr.da_rel_path != NULL ? attr.da_rel_path : "";

		snprintf(p->pool, sizeof(p->pool), "%s", attr.da_pool);
		snprintf(p->cont, sizeof(p->cont), "%s", attr.da_cont);
		snprintf(p->path, sizeof(p->path), "%s%s", rel[0] == '/' ? "" : "/", rel);
	} else if (rc == 0 || strncmp(text, "daos:", 5) == 0) {
		rc = EINVAL; /* a pool alone is no place for files */
	} else if (rc != ENOMEM && strlen(text) < sizeof(p->path)) {
		rc = 0;
		snprintf(p->path, sizeof(p->path), "%s", text);
	}
	duns_destroy_attr(&attr);
	return rc;
}

int
place_container(const struct place *p, daos_handle_t *ret_coh)
{
	dfs_t *dfs;
	int    rc = dfs_sys2base(p->sys, &dfs);

	if (rc == 0)
		rc = dfs_cont_get(dfs, ret_coh);
	return rc != 0 ? rc : dfs_cont_put(dfs, *ret_coh);
}

static int
query_cont_uuid(struct place *p)
{
	daos_cont_info_t info = {0};
	daos_handle_t    coh;
	int              rc = place_container(p, &coh);

	if (rc != 0)
		return rc;
	rc = daos_der2errno(daos_cont_query(coh, &info, NULL, NULL));
	uuid_copy(p->cont_uuid, info.ci_uuid);
	return rc;
}

int
place_open(struct place *p, const char *sys, dfs_attr_t *attr)
{
	int flags = (attr == NULL ? O_RDONLY : O_RDWR | O_CREAT) | DFS_BALANCED;
	dfs_t *dfs;
	int rc;

	if (p->cont[0] == '\0')
		return 0;
	rc = dfs_sys_connect(p->pool, sys, p->cont, flags, 0, attr, &p->sys) ?: dfs_sys2base(p->sys, &dfs);
	if (rc == 0) /* A copy takes all names that remain, and reports a loss at its end. */
		dfs_ignore_lost_names(dfs);
	return rc != 0 ? rc : query_cont_uuid(p);
}

void
place_close(struct place *p)
{
	if (p->sys != NULL)
		(void)dfs_sys_disconnect(p->sys);
	p->sys = NULL;
}

/* ---- names ---- */

int
place_stat(struct place *p, const char *path, struct stat *st)
{
	return p->sys != NULL ? dfs_sys_stat(p->sys, path, O_NOFOLLOW, st) : OR_ERRNO(lstat(path, st));
}

int
place_stat_target(struct place *p, const char *path, struct stat *st)
{
	return p->sys != NULL ? dfs_sys_stat(p->sys, path, 0, st) : OR_ERRNO(stat(path, st));
}

int
place_object_id(struct place *p, const char *path, int flags, daos_obj_id_t *ret_oid)
{
	dfs_obj_t *obj;
	dfs_t     *dfs;
	int        rc = dfs_sys2base(p->sys, &dfs) ?: dfs_lookup(dfs, path, O_RDONLY | flags, &obj, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_obj2id(obj, ret_oid);
	(void)dfs_release(obj);
	return rc;
}

int
place_mkdir(struct place *p, const char *path, mode_t mode)
{
	return p->sys != NULL ? dfs_sys_mkdir(p->sys, path, mode, 0) : OR_ERRNO(mkdir(path, mode));
}

int
place_chmod(struct place *p, const char *path, mode_t mode)
{
	return p->sys != NULL ? dfs_sys_chmod(p->sys, path, mode) : OR_ERRNO(chmod(path, mode));
}

int
place_readlink(struct place *p, const char *path, char *text)
{
	daos_size_t bytes = PATH_MAX;
	ssize_t     len;

	if (p->sys != NULL)
		return dfs_sys_readlink(p->sys, path, text, &bytes);
	len = readlink(path, text, PATH_MAX - 1);
	if (len < 0)
		return errno;
	text[len] = '\0';
	return 0;
}

int
place_symlink(struct place *p, const char *text, const char *path)
{
	return p->sys != NULL ? dfs_sys_symlink(p->sys, text, path) : OR_ERRNO(symlink(text, path));
}

int
place_remove(struct place *p, const char *path)
{
	return p->sys != NULL ? dfs_sys_remove(p->sys, path, false, NULL) : OR_ERRNO(unlink(path));
}

static int
next_name(struct place *p, DIR *dir, const char **ret_name)
{
	struct dirent *ent = NULL;
	int            rc = 0;

	errno = 0;
	if (p->sys != NULL)
		rc = dfs_sys_readdir(p->sys, dir, &ent);
	else if ((ent = readdir(dir)) == NULL)
		rc = errno;
	*ret_name = ent == NULL ? NULL : ent->d_name;
	return rc;
}

int
place_list(struct place *p, const char *path, int (*cb)(const char *name, void *arg), void *arg)
{
	const char *name;
	DIR        *dir = NULL;
	int         rc;

	if (p->sys != NULL)
		rc = dfs_sys_opendir(p->sys, path, 0, &dir);
	else
		rc = (dir = opendir(path)) != NULL ? 0 : errno;
	while (rc == 0 && (rc = next_name(p, dir, &name)) == 0 && name != NULL)
		if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
			rc = cb(name, arg);
	if (dir != NULL && p->sys != NULL)
		(void)dfs_sys_closedir(dir);
	else if (dir != NULL)
		closedir(dir);
	return rc;
}

/* ---- attributes ---- */

int
place_set_mtime(struct place *p, const char *path, struct timespec mtime)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, mtime};

	return p->sys != NULL ? dfs_sys_utimens(p->sys, path, times, 0) : OR_ERRNO(utimensat(AT_FDCWD, path, times, 0));
}

static int
xattr_list_once(struct place *p, const char *path, char *names, size_t *bytes)
{
	daos_size_t size = *bytes;
	ssize_t     len;
	int         rc;

	if (p->sys != NULL) {
		rc = dfs_sys_listxattr(p->sys, path, names, &size, 0);
		*bytes = size;
		return rc;
	}
	len = listxattr(path, names, *bytes);
	*bytes = len < 0 ? 0 : (size_t)len;
	return len >= 0 || errno == ENOTSUP ? 0 : errno;
}

int
place_xattr_list(struct place *p, const char *path, char **ret_names, size_t *ret_bytes)
{
	char *names = NULL;
	int   rc = ERANGE;

	for (size_t room = NAMES_BYTES_USUAL; rc == ERANGE && room <= NAMES_BYTES_MAX; room *= 8) {
		free(names);
		names = malloc(room);
		*ret_bytes = room;
		rc = names == NULL ? ENOMEM : xattr_list_once(p, path, names, ret_bytes);
	}
	if (rc == 0)
		*ret_names = names;
	else
		free(names);
	return rc;
}

int
place_xattr_get(struct place *p, const char *path, const char *name, void *value, size_t *bytes)
{
	daos_size_t size = *bytes;
	ssize_t     len;
	int         rc;

	if (p->sys != NULL) {
		rc = dfs_sys_getxattr(p->sys, path, name, value, &size, 0);
		*bytes = size;
		return rc;
	}
	len = getxattr(path, name, value, *bytes);
	*bytes = len < 0 ? 0 : (size_t)len;
	return len >= 0 ? 0 : errno;
}

int
place_xattr_set(struct place *p, const char *path, const char *name, const void *value, size_t bytes)
{
	if (value == NULL)
		return p->sys != NULL ? dfs_sys_removexattr(p->sys, path, name, 0) : OR_ERRNO(removexattr(path, name));
	if (p->sys != NULL)
		return dfs_sys_setxattr(p->sys, path, name, value, bytes, 0, 0);
	return OR_ERRNO(setxattr(path, name, value, bytes, 0));
}

/* ---- files ---- */

int
place_file_open(struct place *p, const char *path, bool create, mode_t mode, struct place_file *f)
{
	*f = (struct place_file){.fd = -1};
	if (p->sys != NULL)
		return dfs_sys_open(p->sys, path, S_IFREG | mode, create ? O_RDWR | O_CREAT | O_TRUNC : O_RDONLY, 0, 0, NULL,
				    &f->obj);
	f->fd = open(path, create ? O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC : O_RDONLY | O_CLOEXEC, mode);
	return f->fd >= 0 ? 0 : errno;
}

int
place_file_read(struct place *p, struct place_file *f, void *buf, uint64_t off, size_t *bytes)
{
	daos_size_t size = *bytes;
	ssize_t     got;
	int         rc = 0;

	if (p->sys != NULL) {
		rc = dfs_sys_read(p->sys, f->obj, buf, off, &size, NULL);
		*bytes = size;
		return rc;
	}
	do
		got = pread(f->fd, buf, *bytes, (off_t)off);
	while (got < 0 && errno == EINTR);
	*bytes = got < 0 ? 0 : (size_t)got;
	return got < 0 ? errno : 0;
}

int
place_file_write(struct place *p, struct place_file *f, const void *buf, uint64_t off, size_t bytes)
{
	const char *at = buf;
	daos_size_t size = bytes;

	if (p->sys != NULL)
		return dfs_sys_write(p->sys, f->obj, buf, off, &size, NULL);
	while (bytes > 0) {
		ssize_t put = pwrite(f->fd, at, bytes, (off_t)off);

		if (put < 0 && errno != EINTR)
			return errno;
		if (put > 0) {
			at += put;
			off += (uint64_t)put;
			bytes -= (size_t)put;
		}
	}
	return 0;
}

int
place_file_end(struct place *p, struct place_file *f, uint64_t size)
{
	dfs_t *dfs;
	int    rc;

	if (p->sys == NULL)
		return OR_ERRNO(ftruncate(f->fd, (off_t)size));
	rc = dfs_sys2base(p->sys, &dfs);
	return rc == 0 ? dfs_punch(dfs, f->obj, size, DFS_MAX_FSIZE) : rc;
}

int
place_file_close(struct place *p, struct place_file *f)
{
	return p->sys != NULL ? dfs_sys_close(f->obj) : OR_ERRNO(close(f->fd));
}
