/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_bucket.h"

#include <curl/curl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/daos/daos_listing.h"

/* A backup cannot be resumed, so it outlasts five minutes of trouble. A mistyped address fails after seven seconds. */
#define ATTEMPTS            15u
#define ATTEMPTS_IF_UNHEARD 4u
#define PAUSE_MAX_S         30u
#define ANSWER_MAX          2048

enum http_status {
	HTTP_NO_ANSWER = 0,
	HTTP_OK = 200,
	HTTP_BAD_REQUEST = 400,
	HTTP_NOT_FOUND = 404,
	HTTP_TIMEOUT = 408,
	HTTP_CONFLICT = 409,
	HTTP_PRECONDITION_FAILED = 412,
	HTTP_TOO_MANY_REQUESTS = 429,
	HTTP_SERVER_ERROR = 500,
	HTTP_NOT_IMPLEMENTED = 501,
};

struct bucket {
	CURL       *curl;
	char        url[PATH_MAX];    /**< of the bucket, without a slash at the end */
	char        prefix[PATH_MAX]; /**< empty, or with a slash at the end */
	char        keys[512], region[128];
	char       *token_header; /**< of temporary credentials; NULL: none */
	const char *ca_file;      /**< NULL: only the host's authorities count */
	unsigned    attempt_max;
	bool        was_heard; /**< The server has answered a request. */
	bool        is_away;   /**< The last request has used up its attempts. */
};

/* ---- one request ---- */

/** One HTTP request and its response. */
struct transfer {
	const char *data; /**< NULL: the request is a GET */
	size_t      bytes, at;
	bool        is_conditional; /**< The object must not exist. */
	CURLcode    result;
	char        error[CURL_ERROR_SIZE];
	long        status;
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

static bool
add_header(struct curl_slist **headers, const char *text)
{
	struct curl_slist *longer = curl_slist_append(*headers, text);

	if (longer != NULL)
		*headers = longer;
	return longer != NULL;
}

static bool
add_sha256(struct curl_slist **headers, const struct transfer *t)
{
	unsigned char hash[EVP_MAX_MD_SIZE] = {0};
	char          text[100] = "x-amz-content-sha256: ";
	size_t        len = strlen(text);

	EVP_Digest(t->data == NULL ? "" : t->data, t->bytes, hash, NULL, EVP_sha256(), NULL);
	for (int i = 0; i < 32; i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%02x", hash[i]);
	return add_header(headers, text);
}

/** A bucket with a default retention requires this header. OpenSSL has no MD5 in its FIPS mode. */
static bool
add_md5(struct curl_slist **headers, const struct transfer *t)
{
	unsigned char hash[EVP_MAX_MD_SIZE];
	unsigned      bytes = 0;
	char          text[64] = "Content-MD5: ";

	if (t->data == NULL || EVP_Digest(t->data, t->bytes, hash, &bytes, EVP_md5(), NULL) != 1)
		return true;
	EVP_EncodeBlock((unsigned char *)text + strlen(text), hash, (int)bytes);
	return add_header(headers, text);
}

static void
call_once(struct bucket *b, const char *url, const struct curl_slist *headers, struct transfer *t)
{
	char provider[200];

	t->at = t->answer_bytes = 0;
	t->error[0] = '\0';
	t->status = HTTP_NO_ANSWER;
	snprintf(provider, sizeof(provider), "aws:amz:%s:s3", b->region);
	curl_easy_reset(b->curl);
	curl_easy_setopt(b->curl, CURLOPT_URL, url);
	curl_easy_setopt(b->curl, CURLOPT_AWS_SIGV4, provider);
	curl_easy_setopt(b->curl, CURLOPT_USERPWD, b->keys);
	curl_easy_setopt(b->curl, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(b->curl, CURLOPT_ERRORBUFFER, t->error);
	curl_easy_setopt(b->curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(b->curl, CURLOPT_CONNECTTIMEOUT, 30L);
	curl_easy_setopt(b->curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(b->curl, CURLOPT_LOW_SPEED_TIME, 120L);
	curl_easy_setopt(b->curl, CURLOPT_WRITEFUNCTION, on_write);
	curl_easy_setopt(b->curl, CURLOPT_WRITEDATA, t);
	if (b->ca_file != NULL)
		curl_easy_setopt(b->curl, CURLOPT_CAINFO, b->ca_file);
	if (t->data != NULL) {
		curl_easy_setopt(b->curl, CURLOPT_UPLOAD, 1L);
		curl_easy_setopt(b->curl, CURLOPT_READFUNCTION, on_read);
		curl_easy_setopt(b->curl, CURLOPT_READDATA, t);
		curl_easy_setopt(b->curl, CURLOPT_SEEKFUNCTION, on_seek);
		curl_easy_setopt(b->curl, CURLOPT_SEEKDATA, t);
		curl_easy_setopt(b->curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)t->bytes);
	}
	t->result = curl_easy_perform(b->curl);
	curl_easy_setopt(b->curl, CURLOPT_ERRORBUFFER, NULL);
	if (t->result == CURLE_OK)
		curl_easy_getinfo(b->curl, CURLINFO_RESPONSE_CODE, &t->status);
	else if (t->error[0] == '\0')
		snprintf(t->error, sizeof(t->error), "%s", curl_easy_strerror(t->result));
	b->was_heard |= t->status != HTTP_NO_ANSWER;
}

/* ---- repeating it ---- */

static bool
answer_has(const struct transfer *t, const char *text)
{
	return t->answer_bytes > 0 && strstr(t->answer, text) != NULL;
}

/** May the same request succeed later? */
static bool
is_transient(const struct transfer *t)
{
	switch (t->status) {
	case HTTP_NO_ANSWER:
		return t->result != CURLE_PEER_FAILED_VERIFICATION && t->result != CURLE_SSL_CACERT_BADFILE &&
		       t->result != CURLE_WRITE_ERROR;
	case HTTP_BAD_REQUEST:
		return answer_has(t, "<Code>RequestTimeout<");
	case HTTP_CONFLICT: /* Another write of that object was in progress. */
		return answer_has(t, "<Code>ConditionalRequestConflict<") || answer_has(t, "<Code>OperationAborted<");
	case HTTP_TIMEOUT:
	case HTTP_TOO_MANY_REQUESTS:
		return true;
	default:
		return t->status >= HTTP_SERVER_ERROR && t->status != HTTP_NOT_IMPLEMENTED;
	}
}

static void
describe_failure(const char *url, const struct transfer *t, char *why, size_t why_bytes)
{
	if (t->result == CURLE_PEER_FAILED_VERIFICATION)
		snprintf(why, why_bytes, "%s: %s; AWS_CA_BUNDLE names the file of a private authority", url, t->error);
	else if (t->status == HTTP_NO_ANSWER)
		snprintf(why, why_bytes, "%s: %s", url, t->error);
	else if (t->status == HTTP_NOT_FOUND && (t->data != NULL || answer_has(t, "<Code>NoSuchBucket<")))
		snprintf(why, why_bytes, "%s: there is no such bucket", url);
	else
		snprintf(why, why_bytes, "%s: status %ld: %.*s", url, t->status, (int)MIN_OF(t->answer_bytes, (size_t)ANSWER_MAX),
			 t->answer == NULL ? "" : t->answer);
}

static void
call(struct bucket *b, const char *url, struct transfer *t)
{
	struct curl_slist *headers = NULL;
	bool               is_ready = add_sha256(&headers, t) && add_md5(&headers, t);

	is_ready = is_ready && (b->token_header == NULL || add_header(&headers, b->token_header));
	is_ready = is_ready && (!t->is_conditional || add_header(&headers, "If-None-Match: *"));
	t->status = HTTP_NO_ANSWER;
	snprintf(t->error, sizeof(t->error), "out of memory");
	for (unsigned attempt = 1, pause_s = 1; is_ready; attempt++, pause_s = MIN_OF(2 * pause_s, PAUSE_MAX_S)) {
		call_once(b, url, headers, t);
		if (!is_transient(t) || attempt >= b->attempt_max || (!b->was_heard && attempt >= ATTEMPTS_IF_UNHEARD))
			break;
		if (attempt == ATTEMPTS_IF_UNHEARD)
			fprintf(stderr, "Note: %s: the server is busy or away; trying again\n", url);
		sleep(pause_s);
	}
	b->is_away = t->status == HTTP_NO_ANSWER || is_transient(t);
	curl_slist_free_all(headers);
}

bool
bucket_is_away(const struct bucket *b)
{
	return b->is_away;
}

/* ---- objects ---- */

#define URL_BYTES (2 * PATH_MAX + 128)

static const char *
object_url(const struct bucket *b, const char *name, char url[URL_BYTES])
{
	snprintf(url, URL_BYTES, "%s/%s%s", b->url, b->prefix, name);
	return url;
}

bool
bucket_put(struct bucket *b, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	struct transfer t = {.data = data, .bytes = bytes};
	char            url[URL_BYTES];

	call(b, object_url(b, name, url), &t);
	if (t.status != HTTP_OK)
		describe_failure(url, &t, why, why_bytes);
	free(t.answer);
	return t.status == HTTP_OK;
}

enum store_made
bucket_create(struct bucket *b, const char *name, const char *text, char *why, size_t why_bytes)
{
	struct transfer t = {.data = text, .bytes = strlen(text), .is_conditional = true};
	char            url[URL_BYTES];

	call(b, object_url(b, name, url), &t);
	if (t.status == HTTP_NOT_IMPLEMENTED) {
		t.is_conditional = false;
		call(b, url, &t);
	}
	if (t.status != HTTP_OK && t.status != HTTP_PRECONDITION_FAILED)
		describe_failure(url, &t, why, why_bytes);
	free(t.answer);
	if (t.status == HTTP_PRECONDITION_FAILED)
		return STORE_TAKEN;
	return t.status == HTTP_OK ? STORE_MADE : STORE_NOT_MADE;
}

enum store_found
bucket_get(struct bucket *b, const char *name, void **ret_data, size_t *ret_bytes, char *why, size_t why_bytes)
{
	struct transfer t = {0};
	char            url[URL_BYTES];

	call(b, object_url(b, name, url), &t);
	if (t.status != HTTP_OK) {
		bool is_absent = t.status == HTTP_NOT_FOUND && !answer_has(&t, "<Code>NoSuchBucket<");

		if (!is_absent)
			describe_failure(url, &t, why, why_bytes);
		free(t.answer);
		return is_absent ? STORE_NONE : STORE_FAILED;
	}
	*ret_data = t.answer != NULL ? t.answer : calloc(1, 1);
	*ret_bytes = t.answer_bytes;
	return *ret_data == NULL ? STORE_FAILED : STORE_FOUND;
}

/** libcurl 7.88 signs a query as it is, so its parameters must be sorted and escaped here. The caller frees the result. */
static char *
listing_url(const struct bucket *b, const char *prefix, const char *token)
{
	char *escaped_prefix = curl_easy_escape(b->curl, prefix, 0), *escaped_token = curl_easy_escape(b->curl, token ?: "", 0);
	char *url = NULL;

	if (escaped_prefix == NULL || escaped_token == NULL ||
	    asprintf(&url, "%s?%s%s%sdelimiter=%%2F&list-type=2&prefix=%s", b->url, token != NULL ? "continuation-token=" : "",
		     escaped_token, token != NULL ? "&" : "", escaped_prefix) < 0)
		url = NULL;
	curl_free(escaped_prefix);
	curl_free(escaped_token);
	return url;
}

/** Replaces @token by that of the next page. */
static enum store_found
list_page(struct bucket *b, const char *prefix, char **token, json_t *sizes, char *why, size_t why_bytes)
{
	struct transfer  t = {0};
	char            *url = listing_url(b, prefix, *token), *next = NULL;
	enum store_found found = STORE_NONE;

	if (url == NULL) {
		snprintf(why, why_bytes, "out of memory");
		return STORE_FAILED;
	}
	call(b, url, &t);
	if (b->is_away) {
		describe_failure(url, &t, why, why_bytes);
		found = STORE_FAILED;
	} else if (t.status == HTTP_OK && t.answer != NULL && listing_parse(t.answer, t.answer_bytes, prefix, sizes, &next)) {
		found = next != NULL && *token != NULL && strcmp(next, *token) == 0 ? STORE_NONE : STORE_FOUND;
	}
	free(*token);
	*token = next;
	free(t.answer);
	free(url);
	return found;
}

enum store_found
bucket_list(struct bucket *b, const char *folder, json_t *sizes, char *why, size_t why_bytes)
{
	char             prefix[PATH_MAX + 64], *token = NULL;
	enum store_found found;

	snprintf(prefix, sizeof(prefix), "%s%s", b->prefix, folder);
	do
		found = list_page(b, prefix, &token, sizes, why, why_bytes);
	while (found == STORE_FOUND && token != NULL);
	free(token);
	return found;
}

/* ---- the environment ---- */

/** Only what an address can have as it is, so that it is signed as it is sent. */
static bool
is_plain(const char *text)
{
	return text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~/")] == '\0';
}

/** libcurl signs this header with the others. */
static bool
take_session_token(struct bucket *b, const char *place, char *why, size_t why_bytes)
{
	const char *token = getenv("AWS_SESSION_TOKEN");

	if (token == NULL || token[0] == '\0')
		return true;
	for (const char *p = token; *p != '\0'; p++)
		if (*p <= ' ' || *p > '~') {
			snprintf(why, why_bytes, "%s: AWS_SESSION_TOKEN has a space, a line break or another invalid character",
				 place);
			return false;
		}
	if (asprintf(&b->token_header, "x-amz-security-token: %s", token) >= 0)
		return true;
	b->token_header = NULL;
	snprintf(why, why_bytes, "out of memory");
	return false;
}

static bool
take_attempts(struct bucket *b, const char *place, char *why, size_t why_bytes)
{
	const char   *text = getenv("AWS_MAX_ATTEMPTS");
	char         *end;
	unsigned long nr;

	b->attempt_max = ATTEMPTS;
	if (text == NULL || text[0] == '\0')
		return true;
	nr = strtoul(text, &end, 10);
	b->attempt_max = (unsigned)MIN_OF(nr, (unsigned long)INT_MAX);
	if (text[0] >= '0' && text[0] <= '9' && *end == '\0' && nr > 0)
		return true;
	snprintf(why, why_bytes, "%s: AWS_MAX_ATTEMPTS must be a number from 1", place);
	return false;
}

/** Other programs set the last two variables for their own servers, so only the first one must name a file. */
static bool
take_authority(struct bucket *b, const char *place, char *why, size_t why_bytes)
{
	static const char *const names[] = {"AWS_CA_BUNDLE", "CURL_CA_BUNDLE", "SSL_CERT_FILE"};

	for (size_t i = 0; i < ARRAY_NR(names) && b->ca_file == NULL && strncasecmp(b->url, "https:", 6) == 0; i++) {
		const char *path = getenv(names[i]);

		if (path == NULL || path[0] == '\0')
			continue;
		if (access(path, R_OK) == 0) {
			b->ca_file = path;
		} else if (i == 0) {
			snprintf(why, why_bytes, "%s: cannot read %s, which %s names", place, path, names[i]);
			return false;
		}
	}
	return true;
}

static bool
take_address(struct bucket *b, const char *place, const char *endpoint, char *why, size_t why_bytes)
{
	const char *path = place + strlen("s3://"), *prefix = strchrnul(path, '/');
	int         name_len = (int)(prefix - path);

	endpoint = endpoint != NULL ? endpoint : getenv("AWS_ENDPOINT_URL_S3") ?: getenv("AWS_ENDPOINT_URL");
	if (endpoint != NULL && endpoint[0] == '\0') {
		snprintf(why, why_bytes, "%s: --endpoint, AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL is empty", place);
		return false;
	}
	if (!is_plain(path) || name_len == 0) {
		snprintf(why, why_bytes, "%s: expected s3://BUCKET/PREFIX of letters, digits and -_.~", place);
		return false;
	}
	if (endpoint == NULL)
		snprintf(b->url, sizeof(b->url), "https://s3.%s.amazonaws.com/%.*s", b->region, name_len, path);
	else
		snprintf(b->url, sizeof(b->url), "%s%s%.*s", endpoint, endpoint[strlen(endpoint) - 1] == '/' ? "" : "/", name_len,
			 path);
	if (prefix[0] != '\0' && prefix[1] != '\0')
		snprintf(b->prefix, sizeof(b->prefix), "%s%s", prefix + 1, prefix[strlen(prefix) - 1] == '/' ? "" : "/");
	return true;
}

struct bucket *
bucket_open(const char *place, const char *endpoint, char *why, size_t why_bytes)
{
	const char    *key = getenv("AWS_ACCESS_KEY_ID"), *secret = getenv("AWS_SECRET_ACCESS_KEY");
	struct bucket *b;

	if (key == NULL || secret == NULL) {
		snprintf(why, why_bytes, "%s: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", place);
		return NULL;
	}
	b = calloc(1, sizeof(*b));
	if (b != NULL)
		b->curl = curl_easy_init();
	if (b == NULL || b->curl == NULL) {
		snprintf(why, why_bytes, "out of memory");
		free(b);
		return NULL;
	}
	snprintf(b->keys, sizeof(b->keys), "%s:%s", key, secret);
	snprintf(b->region, sizeof(b->region), "%s", getenv("AWS_REGION") ?: getenv("AWS_DEFAULT_REGION") ?: "us-east-1");
	if (take_address(b, place, endpoint, why, why_bytes) && take_session_token(b, place, why, why_bytes) &&
	    take_attempts(b, place, why, why_bytes) && take_authority(b, place, why, why_bytes))
		return b;
	bucket_close(b);
	return NULL;
}

void
bucket_close(struct bucket *b)
{
	if (b == NULL)
		return;
	curl_easy_cleanup(b->curl);
	explicit_bzero(b->keys, sizeof(b->keys));
	if (b->token_header != NULL)
		explicit_bzero(b->token_header, strlen(b->token_header));
	free(b->token_header);
	free(b);
}
