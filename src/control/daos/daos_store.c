/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "control/daos/daos_bucket.h"

#define PAGE_BYTES 4096u
/** A failing disk takes seconds for each bad page, and no parity replaces more than these. */
#define BAD_PAGES_MAX 256u

struct store {
	struct bucket *bucket; /**< NULL: a folder */
	char           place[PATH_MAX];
	int            lock_fd; /**< -1: none */
	bool           keeps_owners;
	json_t        *recovered;
};

/* ---- folders ---- */

static bool
make_folders(char *path)
{
	for (char *p = path + 1; *p != '\0'; p++)
		if (*p == '/') {
			int rc;

			*p = '\0';
			rc = mkdir(path, 0700) == 0 ? d_file_sync_name(path) : errno;
			*p = '/';
			if (rc != 0 && rc != EEXIST) {
				errno = rc;
				return false;
			}
		}
	return true;
}

static bool
write_all(int fd, const char *data, size_t bytes)
{
	while (bytes > 0) {
		ssize_t nr = write(fd, data, bytes);

		if (nr < 0 && errno != EINTR)
			return false;
		data += nr > 0 ? nr : 0;
		bytes -= nr > 0 ? (size_t)nr : 0;
	}
	return true;
}

/** A repair by root must leave the file usable for the user who writes the backups. Other users cannot give a file away. */
static void
keep_owner(const struct store *s, int fd, const char *replaced)
{
	struct stat st;

	if (!s->keeps_owners)
		return;
	if (replaced != NULL && stat(replaced, &st) == 0)
		(void)fchmod(fd, st.st_mode & 0666);
	else if (stat(s->place, &st) != 0)
		return;
	(void)!fchown(fd, st.st_uid, st.st_gid);
}

/** Written beside it and renamed: there is never a part of a file under its name. */
static bool
folder_put(const struct store *s, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	char path[PATH_MAX + 64], temp[PATH_MAX + 80];
	int  fd, rc;

	snprintf(path, sizeof(path), "%s/%s", s->place, name);
	snprintf(temp, sizeof(temp), "%s.new", path);
	(void)unlink(temp);
	fd = make_folders(temp) ? open(temp, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	if (fd >= 0)
		keep_owner(s, fd, path);
	if (fd < 0 || !write_all(fd, data, bytes) || fsync(fd) != 0) {
		snprintf(why, why_bytes, "cannot write %s: %s", temp, strerror(errno));
		if (fd >= 0)
			close(fd);
		(void)unlink(temp);
		return false;
	}
	close(fd);
	rc = rename(temp, path) != 0 ? errno : d_file_sync_name(path);
	if (rc != 0)
		snprintf(why, why_bytes, "cannot write %s: %s", path, strerror(rc));
	return rc == 0;
}

static enum store_found
folder_get(const struct store *s, const char *name, void **ret_data, size_t *ret_bytes, char *why, size_t why_bytes)
{
	char        path[PATH_MAX + 64];
	struct stat st;
	FILE       *f;
	char       *data;

	snprintf(path, sizeof(path), "%s/%s", s->place, name);
	f = fopen(path, "re");
	if (f == NULL && errno == ENOENT)
		return STORE_NONE;
	if (f == NULL || fstat(fileno(f), &st) != 0 || st.st_size > STORE_FILE_MAX) {
		snprintf(why, why_bytes, "cannot read %s: %s", path,
			 f == NULL ? strerror(errno) : "it is too large for a part of a backup");
		if (f != NULL)
			(void)fclose(f);
		return STORE_FAILED;
	}
	data = malloc((size_t)st.st_size + 1);
	if (data == NULL || fread(data, 1, (size_t)st.st_size, f) != (size_t)st.st_size) {
		snprintf(why, why_bytes, "cannot read %s: %s", path, feof(f) ? "it has become shorter" : strerror(errno));
		free(data);
		data = NULL;
	}
	(void)fclose(f);
	*ret_data = data;
	*ret_bytes = (size_t)st.st_size;
	return data == NULL ? STORE_FAILED : STORE_FOUND;
}

static bool
read_good_pages(int fd, char *data, size_t bytes)
{
	unsigned bad_nr = 0;

	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); /* A read ahead would fail for the neighbours of a bad page too. */
	for (size_t at = 0; at < bytes && bad_nr <= BAD_PAGES_MAX; at += PAGE_BYTES)
		if (pread(fd, data + at, MIN_OF(bytes - at, (size_t)PAGE_BYTES), (off_t)at) < 0)
			bad_nr++;
	return bad_nr <= BAD_PAGES_MAX;
}

static enum store_found
folder_list(const struct store *s, const char *folder, json_t *sizes)
{
	char                 path[PATH_MAX + 64];
	const struct dirent *entry;
	DIR                 *dir;
	int                  err;

	snprintf(path, sizeof(path), "%s/%s", s->place, folder);
	dir = opendir(path);
	if (dir == NULL)
		return errno == ENOENT ? STORE_FOUND : STORE_NONE;
	for (errno = 0; (entry = readdir(dir)) != NULL; errno = 0) {
		char        name[NAME_MAX + 2];
		struct stat st;

		if (entry->d_name[0] == '.' || fstatat(dirfd(dir), entry->d_name, &st, 0) != 0)
			continue;
		snprintf(name, sizeof(name), "%s%s", entry->d_name, S_ISDIR(st.st_mode) ? "/" : "");
		json_object_set_new_nocheck(sizes, name, json_integer(S_ISDIR(st.st_mode) ? 0 : st.st_size));
	}
	err = errno;
	closedir(dir);
	return err == 0 ? STORE_FOUND : STORE_NONE;
}

/* ---- folders and buckets ---- */

struct store *
store_open(const char *place, const char *endpoint, char *why, size_t why_bytes)
{
	struct bucket *bucket = NULL;
	struct store  *s;

	if (place[0] == '\0') { /* its files would go into the root directory */
		snprintf(why, why_bytes, "the backup location is empty; specify a folder or s3://BUCKET/PREFIX");
		return NULL;
	}
	if (strncmp(place, "s3://", 5) == 0 && (bucket = bucket_open(place, endpoint, why, why_bytes)) == NULL)
		return NULL;
	s = malloc(sizeof(*s));
	if (s == NULL) {
		snprintf(why, why_bytes, "out of memory");
		bucket_close(bucket);
		return NULL;
	}
	*s = (struct store){.bucket = bucket, .lock_fd = -1, .recovered = json_object()};
	snprintf(s->place, sizeof(s->place), "%s", place);
	return s;
}

void
store_close(struct store *s)
{
	if (s == NULL)
		return;
	bucket_close(s->bucket);
	if (s->lock_fd >= 0)
		close(s->lock_fd);
	json_decref(s->recovered);
	free(s);
}

bool
store_lock(struct store *s, char *why, size_t why_bytes)
{
	char path[PATH_MAX + 8];
	bool is_new;

	if (s->bucket != NULL || s->lock_fd >= 0)
		return true;
	snprintf(path, sizeof(path), "%s/lock", s->place);
	is_new = d_file_is_absent(path);
	s->lock_fd = make_folders(path) ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
	if (s->lock_fd < 0) {
		snprintf(why, why_bytes, "cannot write %s: %s", path, strerror(errno));
		return false;
	}
	if (is_new)
		keep_owner(s, s->lock_fd, NULL);
	if (flock(s->lock_fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) /* some file systems have no locks */
		return true;
	snprintf(why, why_bytes, "another backup is writing to %s: wait for it to finish", s->place);
	close(s->lock_fd);
	s->lock_fd = -1;
	return false;
}

bool
store_is_locked(const struct store *s)
{
	return s->lock_fd >= 0;
}

void
store_keep_owners(struct store *s)
{
	s->keeps_owners = true;
}

bool
store_is_away(const struct store *s)
{
	return s->bucket != NULL && bucket_is_away(s->bucket);
}

bool
store_put(struct store *s, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	return s->bucket != NULL ? bucket_put(s->bucket, name, data, bytes, why, why_bytes)
				 : folder_put(s, name, data, bytes, why, why_bytes);
}

enum store_found
store_get(struct store *s, const char *name, void **ret_data, size_t *ret_bytes, char *why, size_t why_bytes)
{
	return s->bucket != NULL ? bucket_get(s->bucket, name, ret_data, ret_bytes, why, why_bytes)
				 : folder_get(s, name, ret_data, ret_bytes, why, why_bytes);
}

enum store_found
store_has(struct store *s, const char *name, char *why, size_t why_bytes)
{
	void            *data = NULL;
	size_t           bytes;
	enum store_found found = store_get(s, name, &data, &bytes, why, why_bytes);

	free(data);
	return found;
}

/** The first look also protects on a server that ignores the condition, unless both writers come at the same moment. */
enum store_made
store_create(struct store *s, const char *name, const char *text, char *why, size_t why_bytes)
{
	enum store_found found = store_has(s, name, why, why_bytes);

	if (found != STORE_NONE)
		return found == STORE_FOUND ? STORE_TAKEN : STORE_NOT_MADE;
	if (s->bucket != NULL)
		return bucket_create(s->bucket, name, text, why, why_bytes);
	return folder_put(s, name, text, strlen(text), why, why_bytes) ? STORE_MADE : STORE_NOT_MADE;
}

bool
store_get_readable(struct store *s, const char *name, void **ret_data, size_t *ret_bytes)
{
	char        path[PATH_MAX + 64], *data = NULL;
	struct stat st;
	int         fd;

	snprintf(path, sizeof(path), "%s/%s", s->place, name);
	fd = s->bucket == NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	if (fd < 0)
		return false;
	if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size <= STORE_FILE_MAX)
		data = calloc(1, (size_t)st.st_size + 1);
	if (data != NULL && read_good_pages(fd, data, (size_t)st.st_size)) {
		*ret_data = data;
		*ret_bytes = (size_t)st.st_size;
		close(fd);
		return true;
	}
	free(data);
	close(fd);
	return false;
}

enum store_found
store_list(struct store *s, const char *folder, json_t *sizes, char *why, size_t why_bytes)
{
	return s->bucket != NULL ? bucket_list(s->bucket, folder, sizes, why, why_bytes) : folder_list(s, folder, sizes);
}

json_t *
store_recovered(const struct store *s)
{
	return s->recovered;
}
