/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_store.h"

#include <curl/curl.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

#define RETRIES    4
#define ANSWER_MAX 2048

struct store {
	char  place[PATH_MAX]; /**< a folder, or the address before a file's name */
	CURL *curl;            /**< NULL: a folder */
	char  keys[512], region[128];
	char *token_header; /**< of temporary credentials; NULL: none */
	int   lock_fd;      /**< -1: none */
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

/** Written beside it and renamed: there is never a part of a file under its name. */
static bool
folder_put(const struct store *s, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	char path[PATH_MAX + 64], temp[PATH_MAX + 80];
	int  fd, rc;

	snprintf(path, sizeof(path), "%s/%s", s->place, name);
	snprintf(temp, sizeof(temp), "%s.new", path);
	fd = make_folders(temp) ? open(temp, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
	if (fd < 0 || !write_all(fd, data, bytes) || fsync(fd) != 0) {
		snprintf(why, why_bytes, "cannot write %s: %s", temp, strerror(errno));
		if (fd >= 0)
			close(fd);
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
		snprintf(why, why_bytes, "cannot read %s", path);
		free(data);
		data = NULL;
	}
	(void)fclose(f);
	*ret_data = data;
	*ret_bytes = (size_t)st.st_size;
	return data == NULL ? STORE_FAILED : STORE_FOUND;
}

/* ---- S3 ---- */

/** What is sent, and what comes back. */
struct transfer {
	const char *data;
	size_t      bytes, at;
	char       *answer;
	size_t      answer_bytes, room;
};

static size_t
on_read(char *buf, size_t size, size_t nr, void *arg)
{
	struct transfer *t = arg;
	size_t           bytes = MIN_OF(size * nr, t->bytes - t->at);

	memcpy(buf, t->data + t->at, bytes);
	t->at += bytes;
	return bytes;
}

static int
on_seek(void *arg, curl_off_t off, int origin)
{
	((struct transfer *)arg)->at = (size_t)off;
	return origin == SEEK_SET ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_FAIL;
}

static size_t
on_write(char *data, size_t size, size_t nr, void *arg)
{
	struct transfer *t = arg;
	size_t           bytes = size * nr;
	char            *more = t->answer;

	if (t->answer_bytes + bytes > STORE_FILE_MAX)
		return 0;
	if (t->answer_bytes + bytes >= t->room) {
		t->room = MAX_OF(2 * t->room, t->answer_bytes + bytes + 1);
		more = realloc(t->answer, t->room);
		if (more == NULL)
			return 0;
		t->answer = more;
	}
	memcpy(more + t->answer_bytes, data, bytes);
	t->answer_bytes += bytes;
	more[t->answer_bytes] = '\0';
	return bytes;
}

static struct curl_slist *
hash_header(const struct transfer *t)
{
	unsigned char hash[EVP_MAX_MD_SIZE] = {0};
	char          text[100] = "x-amz-content-sha256: ";
	size_t        len = strlen(text);

	EVP_Digest(t->data == NULL ? "" : t->data, t->bytes, hash, NULL, EVP_sha256(), NULL);
	for (int i = 0; i < 32; i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%02x", hash[i]);
	return curl_slist_append(NULL, text);
}

/** The HTTP status, or 0 if there was no answer. */
static long
call_once(struct store *s, const char *url, struct transfer *t, char *error)
{
	struct curl_slist *headers = hash_header(t);
	char               provider[200];
	long               status = 0;
	CURLcode           rc;

	if (headers != NULL && s->token_header != NULL && curl_slist_append(headers, s->token_header) == NULL) {
		snprintf(error, CURL_ERROR_SIZE, "out of memory");
		curl_slist_free_all(headers);
		return 0;
	}
	snprintf(provider, sizeof(provider), "aws:amz:%s:s3", s->region);
	curl_easy_reset(s->curl);
	curl_easy_setopt(s->curl, CURLOPT_URL, url);
	curl_easy_setopt(s->curl, CURLOPT_AWS_SIGV4, provider);
	curl_easy_setopt(s->curl, CURLOPT_USERPWD, s->keys);
	curl_easy_setopt(s->curl, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(s->curl, CURLOPT_ERRORBUFFER, error);
	curl_easy_setopt(s->curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(s->curl, CURLOPT_CONNECTTIMEOUT, 30L);
	curl_easy_setopt(s->curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(s->curl, CURLOPT_LOW_SPEED_TIME, 120L);
	curl_easy_setopt(s->curl, CURLOPT_WRITEFUNCTION, on_write);
	curl_easy_setopt(s->curl, CURLOPT_WRITEDATA, t);
	if (t->data != NULL) {
		curl_easy_setopt(s->curl, CURLOPT_UPLOAD, 1L);
		curl_easy_setopt(s->curl, CURLOPT_READFUNCTION, on_read);
		curl_easy_setopt(s->curl, CURLOPT_READDATA, t);
		curl_easy_setopt(s->curl, CURLOPT_SEEKFUNCTION, on_seek);
		curl_easy_setopt(s->curl, CURLOPT_SEEKDATA, t);
		curl_easy_setopt(s->curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)t->bytes);
	}
	rc = curl_easy_perform(s->curl);
	if (rc == CURLE_OK)
		curl_easy_getinfo(s->curl, CURLINFO_RESPONSE_CODE, &status);
	else if (error[0] == '\0')
		snprintf(error, CURL_ERROR_SIZE, "%s", curl_easy_strerror(rc));
	curl_slist_free_all(headers);
	return status;
}

/** Again if the server is away or busy. An answer other than 200 and 404 is an error, said in @why. */
static long
call(struct store *s, const char *name, struct transfer *t, char *why, size_t why_bytes)
{
	char url[PATH_MAX + 64], error[CURL_ERROR_SIZE] = "";
	long status = 0;

	snprintf(url, sizeof(url), "%s%s", s->place, name);
	for (int i = 0; i < RETRIES && (status == 0 || status >= 500); i++) {
		if (i > 0)
			sleep(1u << (i - 1));
		t->at = t->answer_bytes = 0;
		error[0] = '\0';
		status = call_once(s, url, t, error);
	}
	if (status == 0)
		snprintf(why, why_bytes, "%s: %s", url, error);
	else if (status != 200 && status != 404)
		snprintf(why, why_bytes, "%s: status %ld: %.*s", url, status, (int)MIN_OF(t->answer_bytes, (size_t)ANSWER_MAX),
			 t->answer == NULL ? "" : t->answer);
	return status;
}

static bool
s3_put(struct store *s, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	struct transfer t = {.data = data, .bytes = bytes};
	long            status = call(s, name, &t, why, why_bytes);

	if (status == 404)
		snprintf(why, why_bytes, "%s%s: there is no such bucket", s->place, name);
	free(t.answer);
	return status == 200;
}

static enum store_found
s3_get(struct store *s, const char *name, void **ret_data, size_t *ret_bytes, char *why, size_t why_bytes)
{
	struct transfer t = {0};
	long            status = call(s, name, &t, why, why_bytes);

	if (status != 200) {
		bool lacks_bucket = status == 404 && t.answer_bytes > 0 && strstr(t.answer, "<Code>NoSuchBucket<") != NULL;

		if (lacks_bucket)
			snprintf(why, why_bytes, "%s%s: there is no such bucket", s->place, name);
		free(t.answer);
		return status == 404 && !lacks_bucket ? STORE_NONE : STORE_FAILED;
	}
	*ret_data = t.answer != NULL ? t.answer : calloc(1, 1);
	*ret_bytes = t.answer_bytes;
	return *ret_data == NULL ? STORE_FAILED : STORE_FOUND;
}

/** Only what an address can have as it is, so that it is signed as it is sent. */
static bool
is_plain(const char *text)
{
	return text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~/")] == '\0';
}

/** libcurl signs this header with the others. */
static bool
take_session_token(struct store *s, char *why, size_t why_bytes)
{
	const char *token = getenv("AWS_SESSION_TOKEN");

	if (token == NULL || token[0] == '\0')
		return true;
	for (const char *p = token; *p != '\0'; p++)
		if (*p <= ' ' || *p > '~') {
			snprintf(why, why_bytes, "%s: AWS_SESSION_TOKEN has a space, a line break or another invalid character",
				 s->place);
			return false;
		}
	if (asprintf(&s->token_header, "x-amz-security-token: %s", token) >= 0)
		return true;
	s->token_header = NULL;
	snprintf(why, why_bytes, "out of memory");
	return false;
}

static bool
s3_open(struct store *s, const char *place, const char *endpoint, char *why, size_t why_bytes)
{
	const char *key = getenv("AWS_ACCESS_KEY_ID"), *secret = getenv("AWS_SECRET_ACCESS_KEY"), *region = getenv("AWS_REGION");
	size_t      len = strlen(place);

	region = region != NULL ? region : getenv("AWS_DEFAULT_REGION");
	region = region != NULL ? region : "us-east-1";
	endpoint = endpoint != NULL ? endpoint : getenv("AWS_ENDPOINT_URL_S3") ?: getenv("AWS_ENDPOINT_URL");
	if (key == NULL || secret == NULL) {
		snprintf(why, why_bytes, "%s: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", place);
		return false;
	}
	if (endpoint != NULL && endpoint[0] == '\0') {
		snprintf(why, why_bytes, "%s: --endpoint, AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL is empty", place);
		return false;
	}
	if (!is_plain(place + 5) || place[5] == '\0' || place[5] == '/') {
		snprintf(why, why_bytes, "%s: expected s3://BUCKET/PREFIX of letters, digits and -_.~", place);
		return false;
	}
	snprintf(s->keys, sizeof(s->keys), "%s:%s", key, secret);
	snprintf(s->region, sizeof(s->region), "%s", region);
	if (endpoint == NULL)
		snprintf(s->place, sizeof(s->place), "https://s3.%s.amazonaws.com/%s%s", region, place + 5,
			 place[len - 1] == '/' ? "" : "/");
	else
		snprintf(s->place, sizeof(s->place), "%s%s%s%s", endpoint, endpoint[strlen(endpoint) - 1] == '/' ? "" : "/",
			 place + 5, place[len - 1] == '/' ? "" : "/");
	if (!take_session_token(s, why, why_bytes))
		return false;
	s->curl = curl_easy_init();
	if (s->curl == NULL)
		snprintf(why, why_bytes, "out of memory");
	return s->curl != NULL;
}

/* ---- both ---- */

struct store *
store_open(const char *place, const char *endpoint, char *why, size_t why_bytes)
{
	struct store *s = calloc(1, sizeof(*s));

	if (s == NULL) {
		snprintf(why, why_bytes, "out of memory");
		return NULL;
	}
	s->lock_fd = -1;
	if (place[0] == '\0') { /* its files would go into the root directory */
		snprintf(why, why_bytes, "the backup location is empty; specify a folder or s3://BUCKET/PREFIX");
		store_close(s);
		return NULL;
	}
	if (strncmp(place, "s3://", 5) == 0) {
		if (!s3_open(s, place, endpoint, why, why_bytes)) {
			store_close(s);
			return NULL;
		}
	} else {
		snprintf(s->place, sizeof(s->place), "%s", place);
	}
	return s;
}

void
store_close(struct store *s)
{
	if (s == NULL)
		return;
	if (s->curl != NULL)
		curl_easy_cleanup(s->curl);
	explicit_bzero(s->keys, sizeof(s->keys));
	if (s->token_header != NULL)
		explicit_bzero(s->token_header, strlen(s->token_header));
	free(s->token_header);
	if (s->lock_fd >= 0)
		close(s->lock_fd);
	free(s);
}

bool
store_lock(struct store *s, char *why, size_t why_bytes)
{
	char path[PATH_MAX + 8];

	if (s->curl != NULL)
		return true;
	snprintf(path, sizeof(path), "%s/lock", s->place);
	s->lock_fd = make_folders(path) ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
	if (s->lock_fd < 0) {
		snprintf(why, why_bytes, "cannot write %s: %s", path, strerror(errno));
		return false;
	}
	if (flock(s->lock_fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) /* some file systems have no locks */
		return true;
	snprintf(why, why_bytes, "another backup is writing to %s: wait for it to finish", s->place);
	return false;
}

bool
store_put(struct store *s, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	return s->curl != NULL ? s3_put(s, name, data, bytes, why, why_bytes) : folder_put(s, name, data, bytes, why, why_bytes);
}

enum store_found
store_get(struct store *s, const char *name, void **ret_data, size_t *ret_bytes, char *why, size_t why_bytes)
{
	return s->curl != NULL ? s3_get(s, name, ret_data, ret_bytes, why, why_bytes)
			       : folder_get(s, name, ret_data, ret_bytes, why, why_bytes);
}

bool
store_lacks(struct store *s, const char *name, uint64_t bytes)
{
	char        path[sizeof(s->place) + 80];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", s->place, name);
	return s->curl == NULL && (stat(path, &st) != 0 || (uint64_t)st.st_size < bytes);
}

uint32_t
store_highest_folder(struct store *s, const char *name)
{
	DIR                 *dir = s->curl == NULL ? opendir(s->place) : NULL;
	const struct dirent *entry;
	uint32_t             highest = 0;

	if (dir == NULL)
		return 0;
	while ((entry = readdir(dir)) != NULL) {
		char          path[NAME_MAX + 64], *end;
		unsigned long nr = strtoul(entry->d_name, &end, 10);

		snprintf(path, sizeof(path), "%s/%s", entry->d_name, name);
		if (*end == '\0' && nr > highest && nr <= UINT32_MAX && faccessat(dirfd(dir), path, F_OK, 0) == 0)
			highest = (uint32_t)nr;
	}
	closedir(dir);
	return highest;
}
