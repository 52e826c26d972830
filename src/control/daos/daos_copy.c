/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_copy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_format.h"

#define BUF_BYTES (8u << 20)
#define DEPTH_MAX 1024
#define OBJECT_INO_MASK ((UINT64_C(1) << 48) - 1) /* A mount changes the other bits of an inode number. */

/** One directory of the tree, on the stack of copy_dir(). */
struct copy_level {
	struct copy *c;
	char        *src, *dst; /* paths: [PATH_MAX], names are put behind them */
	int          depth;
};

static int copy_any(struct copy *c, char *src, char *dst, int depth);

static int
note(struct copy *c, const char *path, int rc)
{
	if (rc != 0 && c->failed[0] == '\0')
		snprintf(c->failed, sizeof(c->failed), "%s", path);
	return rc;
}

/** "dir" and "name" make "dir/name"; the length of "dir" cuts it off again. */
static int
path_push(char *path, const char *name, size_t *ret_len)
{
	size_t len = strlen(path), slash = len > 0 && path[len - 1] != '/';

	*ret_len = len;
	if (len + slash + strlen(name) >= PATH_MAX)
		return ENAMETOOLONG;
	if (slash)
		path[len] = '/';
	strcpy(path + len + slash, name);
	return 0;
}

static bool
is_zero(const char *buf, size_t bytes)
{
	return buf[0] == 0 && memcmp(buf, buf + 1, bytes - 1) == 0;
}

static int
copy_data(struct copy *c, struct place_file *from, struct place_file *to, const char *src, const char *dst)
{
	uint64_t off = 0;
	size_t   bytes;
	int      rc;

	for (;;) {
		bytes = BUF_BYTES;
		rc = note(c, src, place_file_read(c->src, from, c->buf, off, &bytes));
		if (rc != 0 || bytes == 0)
			break;
		if (!is_zero(c->buf, bytes)) /* holes stay holes */
			rc = note(c, dst, place_file_write(c->dst, to, c->buf, off, bytes));
		if (rc != 0)
			break;
		off += bytes;
	}
	return rc == 0 ? note(c, dst, place_file_end(c->dst, to, off)) : rc;
}

/** Permissions that only some file systems have (set-user-ID and the like) may be refused. */
static int
copy_mode(struct copy *c, const char *dst, mode_t mode)
{
	int rc = place_chmod(c->dst, dst, mode & 07777);

	if (rc != ENOTSUP && rc != EPERM)
		return note(c, dst, rc);
	c->stats.mode_lost_nr++;
	return 0;
}

/** Whatever the names are: a container has a label and a UUID, and a file may have links. */
static bool
is_same_file(const struct copy *c, const struct stat *of_src, const struct stat *of_dst)
{
	return uuid_compare(c->src->cont_uuid, c->dst->cont_uuid) == 0 && of_src->st_dev == of_dst->st_dev &&
	       of_src->st_ino == of_dst->st_ino;
}

/** The copy belongs to whoever copies. With these bits it would run with that user's rights, not with those of the owner. */
static mode_t
mode_of_copy(struct copy *c, const char *dst, const struct stat *st)
{
	mode_t      mode = st->st_mode;
	struct stat made;

	if ((mode & (S_ISUID | S_ISGID)) == 0)
		return mode;
	if (place_stat_target(c->dst, dst, &made) != 0)
		return mode & ~(mode_t)(S_ISUID | S_ISGID);
	return mode & ~(mode_t)((made.st_uid != st->st_uid ? S_ISUID : 0) | (made.st_gid != st->st_gid ? S_ISGID : 0));
}

static bool
may_be_same_object(ino_t a, ino_t b)
{
	return ((a ^ b) & OBJECT_INO_MASK) == 0;
}

/** A local path can lead into a container, through a link or the mount of a subdirectory. That mount names no container. */
static bool
may_be_same_file(const struct copy *c, const struct stat *of_src, const struct stat *of_dst)
{
	return (c->src->sys == NULL || c->dst->sys == NULL) && S_ISREG(of_dst->st_mode) &&
	       may_be_same_object(of_src->st_ino, of_dst->st_ino);
}

/** A target that is damaged where the source can be read differs from it. */
static int
compare_data(struct copy *c, struct place_file *from, struct place_file *to, bool *ret_is_equal)
{
	char  *other = c->buf + BUF_BYTES / 2;
	size_t bytes, other_bytes;

	for (uint64_t off = 0;; off += MIN_OF(bytes, other_bytes)) {
		int rc;

		bytes = other_bytes = BUF_BYTES / 2;
		*ret_is_equal = false;
		rc = place_file_read(c->src, from, c->buf, off, &bytes);
		if (rc != 0)
			return rc;
		rc = place_file_read(c->dst, to, other, off, &other_bytes);
		if (rc != 0)
			return rc == EIO ? 0 : rc;
		*ret_is_equal = (bytes == 0) == (other_bytes == 0) && memcmp(c->buf, other, MIN_OF(bytes, other_bytes)) == 0;
		if (!*ret_is_equal || bytes == 0)
			return 0;
	}
}

enum target {
	TARGET_NEW,
	TARGET_OTHER,
	TARGET_EQUAL, /**< It has the bytes of the source, and may be that file. */
};

/** Different bytes prove that these are two files, unless the source has changed meanwhile: EBUSY. */
static int
compare_target(struct copy *c, struct place_file *from, const char *src, const char *dst, const struct stat *st,
	       enum target *ret_target)
{
	struct place_file to;
	struct stat       now;
	bool              is_equal = false;
	int               rc = place_file_open(c->dst, dst, false, 0, &to);

	if (rc != 0)
		return rc;
	rc = compare_data(c, from, &to, &is_equal);
	(void)!place_file_close(c->dst, &to);
	*ret_target = is_equal ? TARGET_EQUAL : TARGET_OTHER;
	if (rc != 0 || is_equal)
		return rc;
	rc = place_stat(c->src, src, &now);
	if (rc == 0 &&
	    (now.st_size != st->st_size || now.st_mtim.tv_sec != st->st_mtim.tv_sec || now.st_mtim.tv_nsec != st->st_mtim.tv_nsec))
		rc = EBUSY;
	return rc;
}

/** EINVAL: @dst is the source, which opening it for writing would empty. A damaged file has no stat, but a copy may replace it. */
static int
check_target(struct copy *c, struct place_file *from, const char *src, const char *dst, const struct stat *st,
	     enum target *ret_target)
{
	struct stat   there;
	daos_obj_id_t of_dst;
	int           rc = place_stat_target(c->dst, dst, &there);

	*ret_target = rc == ENOENT ? TARGET_NEW : TARGET_OTHER;
	if (rc == 0 && is_same_file(c, st, &there))
		return EINVAL;
	if (rc == 0)
		return may_be_same_file(c, st, &there) ? compare_target(c, from, src, dst, st, ret_target) : 0;
	if (rc == ENOENT || c->dst->sys == NULL)
		return rc == ENOENT ? 0 : rc;
	if (c->src->sys != NULL && uuid_compare(c->src->cont_uuid, c->dst->cont_uuid) != 0)
		return 0;
	rc = place_object_id(c->dst, dst, 0, &of_dst);
	if (rc != 0 || !may_be_same_object(st->st_ino, dfs_oid2ino(of_dst)))
		return rc;
	return c->src->sys == NULL ? compare_target(c, from, src, dst, st, ret_target) : EINVAL;
}

static int
write_target(struct copy *c, struct place_file *from, const char *src, const char *dst, enum target target, bool *ret_is_object)
{
	struct place_file to;
	int               rc, rc_close;

	if (target == TARGET_EQUAL)
		return copy_s3_attrs(&c->s3, src, dst, false, ret_is_object);
	rc = place_file_open(c->dst, dst, true, 0600, &to);
	if (rc != 0)
		return rc;
	rc = copy_s3_attrs(&c->s3, src, dst, target == TARGET_OTHER, ret_is_object) ?: copy_data(c, from, &to, src, dst);
	rc_close = place_file_close(c->dst, &to);
	return rc ?: rc_close;
}

static int
copy_file(struct copy *c, const char *src, const char *dst, const struct stat *st)
{
	struct place_file from;
	enum target       target;
	bool              is_object = false;
	int               rc = note(c, src, place_file_open(c->src, src, false, 0, &from));

	if (rc != 0)
		return rc;
	rc = note(c, dst, check_target(c, &from, src, dst, st, &target) ?: write_target(c, &from, src, dst, target, &is_object));
	(void)!place_file_close(c->src, &from);
	if (rc == 0 && is_object)
		rc = note(c, dst, copy_s3_mtime(&c->s3, dst, st->st_mtim));
	if (rc == 0)
		rc = copy_mode(c, dst, mode_of_copy(c, dst, st));
	c->stats.file_nr += rc == 0;
	return rc;
}

/** EINVAL: the link @src with the @text leads to @dst, which it would replace. */
static int
check_link_target(struct copy *c, const char *src, const char *text, const char *dst)
{
	struct stat of_target, there;
	int         rc = place_stat(c->dst, dst, &there);

	if (rc != 0 || S_ISLNK(there.st_mode))
		return rc;
	/* On a mount, an absolute link leaves its container. */
	if (text[0] == '/' && stat(text, &of_target) == 0 && may_be_same_object(of_target.st_ino, there.st_ino))
		return EINVAL;
	rc = place_stat_target(c->src, src, &of_target);
	if (rc == 0)
		return is_same_file(c, &of_target, &there) || may_be_same_file(c, &of_target, &there) ? EINVAL : 0;
	return rc == ENOENT || rc == ENOTDIR || rc == ELOOP || rc == EINVAL || rc == EACCES ? 0 : rc;
}

static int
copy_link(struct copy *c, const char *src, const char *dst)
{
	char text[PATH_MAX];
	int  rc = note(c, src, place_readlink(c->src, src, text));

	if (rc == 0)
		rc = place_symlink(c->dst, text, dst);
	if (rc == EEXIST && (rc = check_link_target(c, src, text, dst)) == 0)
		rc = place_remove(c->dst, dst) == 0 ? place_symlink(c->dst, text, dst) : EEXIST;
	c->stats.link_nr += rc == 0;
	return note(c, dst, rc);
}

static int
copy_child(const char *name, void *arg)
{
	struct copy_level *l = arg;
	size_t             src_len, dst_len;
	int                rc = path_push(l->src, name, &src_len);

	if (rc == 0) {
		rc = path_push(l->dst, name, &dst_len);
		if (rc == 0) {
			rc = copy_any(l->c, l->src, l->dst, l->depth + 1);
			l->dst[dst_len] = '\0';
		}
		l->src[src_len] = '\0';
	}
	return note(l->c, name, rc);
}

/** Only a mount crosses a link to another container. A copy would take it for empty, or hide files below it. */
static int
find_container_link(struct copy *c, struct place *p, const char *path, bool *is_link)
{
	char   value[DUNS_MAX_XATTR_LEN];
	size_t bytes = sizeof(value);
	int    rc = p->sys == NULL || *is_link ? ENODATA : place_xattr_get(p, path, DUNS_XATTR_NAME, value, &bytes);

	if (rc != 0)
		return rc == ENODATA || rc == ERANGE ? 0 : note(c, path, rc);
	fprintf(stderr, "Not copied: %s is a link to another container. Copy to or from that container by itself\n", path);
	c->stats.container_nr++;
	*is_link = true;
	return 0;
}

static int
copy_dir(struct copy *c, char *src, char *dst, int depth, const struct stat *st)
{
	struct copy_level level = {.c = c, .src = src, .dst = dst, .depth = depth};
	struct stat       there;
	int               rc = place_mkdir(c->dst, dst, 0700); /* until all is in it */
	bool              is_new = rc == 0, is_object, is_link = false;

	if (rc == EEXIST && place_stat(c->dst, dst, &there) == 0 && S_ISDIR(there.st_mode))
		rc = 0;
	if (rc == 0 && depth == 0)
		rc = place_stat(c->dst, dst, &c->top);
	if (rc == 0 && is_same_file(c, st, &c->top))
		rc = EINVAL;
	if (rc == 0 && is_new)
		rc = copy_s3_attrs(&c->s3, src, dst, false, &is_object);
	if (rc == 0 && depth == 0)
		rc = copy_s3_top(&c->s3, dst);
	rc = note(c, dst, rc);
	if (rc == 0)
		rc = find_container_link(c, c->src, src, &is_link);
	if (rc == 0 && !is_new)
		rc = find_container_link(c, c->dst, dst, &is_link);
	if (rc == 0 && !is_link)
		rc = note(c, src, place_list(c->src, src, copy_child, &level));
	if (rc == 0)
		rc = copy_mode(c, dst, st->st_mode);
	c->stats.dir_nr += rc == 0;
	return rc;
}

static int
copy_any(struct copy *c, char *src, char *dst, int depth)
{
	struct stat st;
	int         rc = depth > DEPTH_MAX ? ELOOP : place_stat(c->src, src, &st);

	if (rc != 0)
		return note(c, src, rc);
	if (S_ISDIR(st.st_mode))
		return copy_dir(c, src, dst, depth, &st);
	if (S_ISREG(st.st_mode))
		return copy_file(c, src, dst, &st);
	if (S_ISLNK(st.st_mode))
		return copy_link(c, src, dst);
	c->stats.skipped_nr++;
	return 0;
}

/** Into a directory that is there: the last name of the source is added. */
static int
into_dir(const char *src, char *dst)
{
	char   name[PATH_MAX];
	size_t len;
	char  *last;

	snprintf(name, sizeof(name), "%s", src);
	len = strlen(name);
	while (len > 0 && name[len - 1] == '/')
		name[--len] = '\0';
	last = strrchr(name, '/') != NULL ? strrchr(name, '/') + 1 : name;
	return len == 0 || strcmp(last, "..") == 0 ? 0 : path_push(dst, last, &len); /* Without a name, the contents go there. */
}

static bool
is_below(const struct copy *c, const char *src, const char *dst)
{
	size_t len = strlen(src);

	if (strcmp(c->src->pool, c->dst->pool) != 0 || strcmp(c->src->cont, c->dst->cont) != 0)
		return false;
	while (len > 0 && src[len - 1] == '/')
		len--;
	return strncmp(src, dst, len) == 0 && (dst[len] == '/' || dst[len] == '\0');
}

int
copy_run(struct copy *c)
{
	char        src[PATH_MAX], dst[PATH_MAX];
	struct stat st, there;
	bool        is_link = false;
	int         rc;

	snprintf(src, sizeof(src), "%s", c->src->path);
	snprintf(dst, sizeof(dst), "%s", c->dst->path);
	rc = note(c, src, place_stat(c->src, src, &st));
	if (rc != 0)
		return rc;
	rc = place_stat(c->dst, dst, &there);
	if (rc == 0 && S_ISDIR(there.st_mode))
		rc = find_container_link(c, c->dst, dst, &is_link) ?: into_dir(src, dst);
	else if (rc == 0 && S_ISDIR(st.st_mode))
		rc = ENOTDIR;
	else if (rc == ENOENT)
		rc = 0;
	if (rc == 0 && is_below(c, src, dst))
		rc = EINVAL;
	if (rc != 0 || is_link)
		return note(c, dst, rc ?: EXDEV);
	c->buf = malloc(BUF_BYTES);
	if (c->buf == NULL)
		return ENOMEM;
	rc = note(c, dst, copy_s3_begin(&c->s3, c->src, src, c->dst, dst));
	if (rc == 0)
		rc = copy_any(c, src, dst, 0);
	if (rc == 0)
		rc = note(c, dst, copy_s3_finish(&c->s3));
	copy_s3_fini(&c->s3);
	free(c->buf);
	return rc;
}
