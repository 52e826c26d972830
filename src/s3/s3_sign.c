/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_sign.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_text.h"

#define ALGORITHM   "AWS4-HMAC-SHA256"
#define SKEW_MAX_S  (15 * 60)
#define EXPIRES_MAX (7 * 24 * 3600)
#define EMPTY_HASH  "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

/* ---- reading ---- */

/** The value behind "@name=" in "a=b, c=d", copied to @buf. */
static bool
field(const char *text, const char *name, char *buf, size_t bytes)
{
	size_t len = strlen(name);

	for (const char *p = text; *p != '\0';) {
		p += strspn(p, ", ");
		if (strncmp(p, name, len) == 0 && p[len] == '=') {
			size_t value_len = strcspn(p + len + 1, ", ");

			if (value_len == 0 || value_len >= bytes)
				return false;
			memcpy(buf, p + len + 1, value_len);
			buf[value_len] = '\0';
			return true;
		}
		p += strcspn(p, ",");
	}
	return false;
}

/** "AKID/20260131/us-east-1/s3/aws4_request". An access key has no slash. */
static bool
split_credential(const char *credential, const char *wanted_service, struct s3_auth *auth)
{
	size_t key_len = strcspn(credential, "/");
	char   date[9], region[65], service[17], end;

	if (credential[key_len] == '\0' || key_len == 0 || key_len >= sizeof(auth->access_key) ||
	    strlen(credential + key_len + 1) >= sizeof(auth->scope))
		return false;
	snprintf(auth->access_key, sizeof(auth->access_key), "%.*s", (int)key_len, credential);
	snprintf(auth->scope, sizeof(auth->scope), "%s", credential + key_len + 1);
	return sscanf(auth->scope, "%8[0-9]/%64[^/]/%16[^/]/aws4_reques%c", date, region, service, &end) == 4 && end == 't' &&
	       strcmp(strrchr(auth->scope, '/'), "/aws4_request") == 0 &&
	       strcmp(service, wanted_service == NULL ? "s3" : wanted_service) == 0;
}

static bool
copy_arg(const struct s3_uri *uri, const char *name, char *buf, size_t bytes)
{
	const char *value = s3_uri_arg(uri, name);

	return value != NULL && value[0] != '\0' && snprintf(buf, bytes, "%s", value) < (int)bytes;
}

static enum s3_code
read_presigned(const struct s3_signed *what, struct s3_auth *auth)
{
	const char *expires = s3_uri_arg(what->uri, "X-Amz-Expires");
	char        credential[300], *end = "";

	auth->kind = S3_AUTH_PRESIGNED;
	if (strcmp(s3_uri_arg(what->uri, "X-Amz-Algorithm"), ALGORITHM) != 0 ||
	    !copy_arg(what->uri, "X-Amz-Credential", credential, sizeof(credential)) ||
	    !split_credential(credential, what->service, auth) ||
	    !copy_arg(what->uri, "X-Amz-SignedHeaders", auth->headers, sizeof(auth->headers)) ||
	    !copy_arg(what->uri, "X-Amz-Signature", auth->signature, sizeof(auth->signature)) ||
	    !copy_arg(what->uri, "X-Amz-Date", auth->date, sizeof(auth->date)) || expires == NULL)
		return S3_INVALID_ARGUMENT;
	auth->expires_s = (uint32_t)strtoul(expires, &end, 10);
	return *end != '\0' || auth->expires_s == 0 || auth->expires_s > EXPIRES_MAX ? S3_INVALID_ARGUMENT : S3_OK;
}

/** "?AWSAccessKeyId=..&Expires=<seconds since 1970>&Signature=.." */
static enum s3_code
read_old(const struct s3_signed *what, struct s3_auth *auth)
{
	auth->kind = S3_AUTH_OLD;
	return copy_arg(what->uri, "AWSAccessKeyId", auth->access_key, sizeof(auth->access_key)) &&
			       copy_arg(what->uri, "Signature", auth->signature, sizeof(auth->signature)) &&
			       copy_arg(what->uri, "Expires", auth->date, sizeof(auth->date))
		       ? S3_OK
		       : S3_INVALID_ARGUMENT;
}

/** The date of an HTTP header, as version 4 writes it. */
static bool
copy_http_date(const char *text, struct s3_auth *auth)
{
	struct tm   tm = {0};
	const char *end = text == NULL ? NULL : strptime(text, "%a, %d %b %Y %H:%M:%S ", &tm);
	time_t      t;

	if (end != NULL && s3_words_have("GMT UTC +0000 -0000", end))
		t = timegm(&tm);
	else if (text == NULL || !(s3_time_parse(text, &t) || s3_time_parse_amz(text, &t)))
		return false;
	return strftime(auth->date, sizeof(auth->date), "%Y%m%dT%H%M%SZ", gmtime_r(&t, &tm)) > 0;
}

/** @text is "KEY:SIGNATURE". */
static enum s3_code
read_old_header(const struct s3_signed *what, const char *text, struct s3_auth *auth)
{
	const char *date = s3_headers_get(what->headers, "x-amz-date");
	size_t      key_len = strcspn(text, ":");

	auth->kind = S3_AUTH_OLD_HEADER;
	if (key_len == 0 || key_len >= sizeof(auth->access_key) || text[key_len] == '\0' ||
	    strlen(text + key_len + 1) >= sizeof(auth->signature))
		return S3_INVALID_ARGUMENT;
	memcpy(auth->access_key, text, key_len);
	strcpy(auth->signature, text + key_len + 1);
	return copy_http_date(date != NULL ? date : s3_headers_get(what->headers, "Date"), auth) ? S3_OK : S3_ACCESS_DENIED;
}

enum s3_code
s3_auth_read(const struct s3_signed *what, struct s3_auth *ret_auth)
{
	const char *text = s3_headers_get(what->headers, "Authorization"), *date = s3_headers_get(what->headers, "x-amz-date");
	char        credential[300];

	*ret_auth = (struct s3_auth){0};
	if (text == NULL && s3_uri_arg(what->uri, "AWSAccessKeyId") != NULL)
		return read_old(what, ret_auth);
	if (text == NULL)
		return s3_uri_arg(what->uri, "X-Amz-Algorithm") != NULL ? read_presigned(what, ret_auth) : S3_OK;
	if (strncmp(text, "AWS ", 4) == 0)
		return read_old_header(what, text + 4, ret_auth);
	if (strncmp(text, ALGORITHM " ", strlen(ALGORITHM) + 1) != 0)
		return S3_NOT_IMPLEMENTED;
	text += strlen(ALGORITHM) + 1;
	ret_auth->kind = S3_AUTH_HEADER;
	if (!field(text, "Credential", credential, sizeof(credential)) || !split_credential(credential, what->service, ret_auth) ||
	    !field(text, "SignedHeaders", ret_auth->headers, sizeof(ret_auth->headers)) ||
	    !field(text, "Signature", ret_auth->signature, sizeof(ret_auth->signature)))
		return S3_INVALID_ARGUMENT;
	if (date != NULL) {
		snprintf(ret_auth->date, sizeof(ret_auth->date), "%s", date);
		return S3_OK;
	}
	return copy_http_date(s3_headers_get(what->headers, "Date"), ret_auth) ? S3_OK : S3_ACCESS_DENIED;
}

static bool
copy_field(const json_t *fields, const char *name, char *buf, size_t bytes)
{
	const char *value = json_string_value(json_object_get(fields, name));

	return value != NULL && value[0] != '\0' && snprintf(buf, bytes, "%s", value) < (int)bytes;
}

enum s3_code
s3_auth_read_form(const json_t *fields, struct s3_auth *ret_auth)
{
	static const char *const parts[] = {"policy", "signature", "x-amz-algorithm", "x-amz-credential", "x-amz-signature"};
	char                     algorithm[32], credential[300];
	bool                     good = json_object_get(fields, "policy") != NULL;

	*ret_auth = (struct s3_auth){0};
	for (size_t i = 0; i < ARRAY_NR(parts); i++)
		if (json_object_get(fields, parts[i]) != NULL)
			ret_auth->kind = S3_AUTH_FORM;
	if (json_object_get(fields, "awsaccesskeyid") != NULL) {
		ret_auth->kind = S3_AUTH_OLD_FORM;
		good = good && copy_field(fields, "awsaccesskeyid", ret_auth->access_key, sizeof(ret_auth->access_key)) &&
		       copy_field(fields, "signature", ret_auth->signature, sizeof(ret_auth->signature));
	} else {
		good = good && copy_field(fields, "x-amz-algorithm", algorithm, sizeof(algorithm)) &&
		       strcmp(algorithm, ALGORITHM) == 0 &&
		       copy_field(fields, "x-amz-credential", credential, sizeof(credential)) &&
		       split_credential(credential, NULL, ret_auth) &&
		       copy_field(fields, "x-amz-date", ret_auth->date, sizeof(ret_auth->date)) &&
		       copy_field(fields, "x-amz-signature", ret_auth->signature, sizeof(ret_auth->signature));
	}
	return good || ret_auth->kind == S3_AUTH_NONE ? S3_OK : S3_INVALID_ARGUMENT;
}

/* ---- what is signed ---- */

/** "name=value" each, ordered by name and then by value: "a=" comes before "a-b=". */
static int
by_name(const void *a, const void *b)
{
	const char *x = *(char *const *)a, *y = *(char *const *)b;
	size_t      x_len = strcspn(x, "="), y_len = strcspn(y, "=");
	int         order = strncmp(x, y, MIN_OF(x_len, y_len));

	if (order != 0 || x_len == y_len)
		return strcmp(x, y);
	return x_len < y_len ? -1 : 1;
}

static void
add_query(struct s3_text *t, const struct s3_uri *uri)
{
	struct s3_text one = {0};
	char          *parts[S3_ARGS_MAX];
	uint32_t       nr = 0;

	for (uint32_t i = 0; i < uri->arg_nr; i++) {
		if (strcmp(uri->args[i].name, "X-Amz-Signature") == 0)
			continue;
		s3_text_url(&one, uri->args[i].name, strlen(uri->args[i].name), "");
		s3_text_str(&one, "=");
		s3_text_url(&one, uri->args[i].value, strlen(uri->args[i].value), "");
		t->failed |= one.failed;
		parts[nr] = one.data;
		nr += one.data != NULL;
		one = (struct s3_text){0};
	}
	qsort(parts, nr, sizeof(parts[0]), by_name);
	for (uint32_t i = 0; i < nr; i++) {
		s3_text_str(t, i == 0 ? "" : "&");
		s3_text_str(t, parts[i]);
		free(parts[i]);
	}
}

/** The value without spaces at its ends, and with one where there are several. */
static void
add_header(struct s3_text *t, const char *name, const char *value)
{
	s3_text_fmt(t, "%s:", name);
	for (const char *p = value + strspn(value, " \t"); *p != '\0';) {
		size_t len = strcspn(p, " \t"), gap = strspn(p + len, " \t");

		s3_text_add(t, p, len);
		if (gap > 0 && p[len + gap] != '\0')
			s3_text_str(t, " ");
		p += len + gap;
	}
	s3_text_str(t, "\n");
}

/** false: a header that must be signed is not. */
static bool
add_headers(struct s3_text *t, const struct s3_signed *what, const char *names)
{
	bool has_host = false;

	for (const char *p = names; *p != '\0';) {
		size_t      len = strcspn(p, ";");
		char        name[256];
		const char *value;

		if (len >= sizeof(name))
			return false;
		snprintf(name, sizeof(name), "%.*s", (int)len, p);
		value = s3_headers_get(what->headers, name);
		add_header(t, name, value == NULL ? "" : value);
		has_host |= strcmp(name, "host") == 0;
		p += len + (p[len] == ';');
	}
	return has_host;
}

static void
hash_text(const void *data, size_t len, char ret_hex[S3_SHA256_TEXT])
{
	uint8_t hash[S3_SHA256_BYTES] = {0};

	EVP_Digest(data, len, hash, NULL, EVP_sha256(), NULL);
	s3_hex(hash, sizeof(hash), ret_hex);
}

static void
hmac(const void *key, size_t key_len, const char *text, size_t len, uint8_t ret[S3_SHA256_BYTES])
{
	HMAC(EVP_sha256(), key, (int)key_len, (const unsigned char *)text, len, ret, NULL);
}

/** A key for one day, region and service. That takes four HMACs, and a connection's next request usually needs the same key. */
static void
make_key(const char *secret, const char *scope, uint8_t ret_key[S3_SHA256_BYTES])
{
	static thread_local struct {
		char    input[300]; /**< "AWS4", the secret, a NUL, and the scope */
		uint8_t key[S3_SHA256_BYTES];
	} last;
	char    input[sizeof(last.input)] = "AWS4";
	size_t  secret_len = strlen(secret), scope_len = strlen(scope);
	uint8_t next[S3_SHA256_BYTES];

	D_ASSERT(4 + secret_len + 1 + scope_len < sizeof(input));
	memcpy(input + 4, secret, secret_len + 1);
	memcpy(input + 4 + secret_len + 1, scope, scope_len + 1);
	if (CRYPTO_memcmp(input, last.input, sizeof(input)) != 0) {
		hmac(input, 4 + secret_len, scope, strcspn(scope, "/"), last.key);
		for (const char *p = strchr(scope, '/'); p != NULL; p = strchr(p, '/')) {
			p++;
			hmac(last.key, S3_SHA256_BYTES, p, strcspn(p, "/"), next);
			memcpy(last.key, next, sizeof(next));
		}
		memcpy(last.input, input, sizeof(input));
	}
	memcpy(ret_key, last.key, S3_SHA256_BYTES);
	OPENSSL_cleanse(input, sizeof(input));
}

static bool
is_same(const char *a, const char *b)
{
	return strlen(a) == strlen(b) && CRYPTO_memcmp(a, b, strlen(a)) == 0;
}

static enum s3_code
check_time(const struct s3_auth *auth, time_t now)
{
	time_t date;

	if (!s3_time_parse_amz(auth->date, &date) || strncmp(auth->date, auth->scope, 8) != 0)
		return S3_ACCESS_DENIED;
	if (date > now + SKEW_MAX_S || (auth->kind == S3_AUTH_HEADER && date < now - SKEW_MAX_S))
		return S3_TIME_TOO_SKEWED;
	return auth->kind == S3_AUTH_PRESIGNED && now > date + (time_t)auth->expires_s ? S3_ACCESS_DENIED : S3_OK;
}

static bool
is_old_kind(const struct s3_auth *auth)
{
	return auth->kind == S3_AUTH_OLD || auth->kind == S3_AUTH_OLD_HEADER;
}

/** Parameters that are part of what was signed in version 2. */
static bool
is_old_part(const char *name)
{
	return s3_words_have("accelerate acl cors delete lifecycle location logging notification object-lock partNumber policy "
			     "replication requestPayment response-* tagging torrent uploadId uploads versionId versioning versions "
			     "website",
			     name);
}

/** Is @name in a list like "host;x-amz-date"? */
static bool
is_listed(const char *names, const char *name)
{
	for (const char *p = names; *p != '\0'; p += *p == ';') {
		size_t len = strcspn(p, ";");

		if (len == strlen(name) && strncasecmp(p, name, len) == 0)
			return true;
		p += len;
	}
	return false;
}

static bool
is_in_query(const struct s3_uri *uri, const char *name)
{
	for (uint32_t i = 0; i < uri->arg_nr; i++)
		if (strcasecmp(uri->args[i].name, name) == 0 && !s3_is_signature_arg(uri->args[i].name))
			return true;
	return false;
}

const char *
s3_auth_uncovered(const struct s3_signed *what, const struct s3_auth *auth, const char *selector)
{
	if (auth->kind == S3_AUTH_NONE)
		return NULL;
	if (is_old_kind(auth)) /* it covers all x-amz-* headers. Both kinds of listing need the same right */
		return selector == NULL || is_old_part(selector) || strcmp(selector, "list-type") == 0 ? NULL : selector;
	for (uint32_t i = 0; i < what->headers->nr; i++) {
		const char *name = what->headers->all[i].name;

		/* The query and the hash of the payload are always signed. */
		if (s3_is_amz_name(name) && !is_listed(auth->headers, name) && !is_in_query(what->uri, name) &&
		    strcmp(name, "x-amz-content-sha256") != 0)
			return name;
	}
	return NULL;
}

static int
by_header_name(const void *a, const void *b)
{
	return strcmp(((const struct s3_header *)a)->name, ((const struct s3_header *)b)->name);
}

/** Version 2 signs all x-amz-* headers, ordered by name. */
static void
add_old_headers(struct s3_text *t, const struct s3_headers *headers)
{
	struct s3_header sorted[S3_HEADERS_MAX];
	uint32_t         nr = 0;

	for (uint32_t i = 0; i < headers->nr; i++)
		if (s3_is_amz_name(headers->all[i].name))
			sorted[nr++] = headers->all[i];
	qsort(sorted, nr, sizeof(sorted[0]), by_header_name);
	for (uint32_t i = 0; i < nr; i++)
		s3_text_fmt(t, "%s:%s\n", sorted[i].name, sorted[i].value);
}

static int
by_arg_name(const void *a, const void *b)
{
	return strcmp((*(const struct s3_arg *const *)a)->name, (*(const struct s3_arg *const *)b)->name);
}

/** Clients of version 2 sign the path in one of these forms. All of them name the same resource. */
enum old_path { OLD_PATH_ESCAPED, OLD_PATH_AS_SENT, OLD_PATH_BUCKET_SLASH, OLD_PATH_NR };

static void
add_old_resource(struct s3_text *t, const struct s3_signed *what, enum old_path form)
{
	const struct s3_arg *parts[S3_ARGS_MAX];
	const char          *path = what->uri->path;
	uint32_t             nr = 0;

	if (what->host_bucket != NULL)
		s3_text_fmt(t, "/%s", what->host_bucket);
	if (form == OLD_PATH_AS_SENT && what->target != NULL)
		s3_text_add(t, what->target, strcspn(what->target, "?"));
	else
		s3_text_url(t, path, strlen(path), "/");
	if (form == OLD_PATH_BUCKET_SLASH && what->host_bucket == NULL && path[1] != '\0' && strchr(path + 1, '/') == NULL)
		s3_text_str(t, "/");
	for (uint32_t i = 0; i < what->uri->arg_nr; i++)
		if (is_old_part(what->uri->args[i].name))
			parts[nr++] = &what->uri->args[i];
	qsort(parts, nr, sizeof(parts[0]), by_arg_name);
	for (uint32_t i = 0; i < nr; i++) {
		s3_text_fmt(t, "%c%s%s%s", i == 0 ? '?' : '&', parts[i]->name, parts[i]->value[0] == '\0' ? "" : "=",
			    parts[i]->value);
		/* Values are not escaped here. A link to one version would stay valid with its versionId inside another value. */
		t->failed |= strstr(parts[i]->value, "&versionId=") != NULL;
	}
}

static bool
is_old_signature(const struct s3_auth *auth, const char *secret, const char *text)
{
	uint8_t  mac[EVP_MAX_MD_SIZE];
	unsigned len = 0;
	char     signature[S3_SHA256_TEXT];

	HMAC(EVP_sha1(), secret, (int)strlen(secret), (const unsigned char *)text, strlen(text), mac, &len);
	EVP_EncodeBlock((unsigned char *)signature, mac, (int)len);
	return len > 0 && is_same(signature, auth->signature);
}

static enum s3_code
check_old_time(const struct s3_auth *auth, time_t now)
{
	time_t date;

	if (auth->kind == S3_AUTH_OLD) {
		bool is_number = strspn(auth->date, "0123456789") == strlen(auth->date);

		return is_number && now <= strtoll(auth->date, NULL, 10) ? S3_OK : S3_ACCESS_DENIED;
	}
	if (!s3_time_parse_amz(auth->date, &date))
		return S3_ACCESS_DENIED;
	return date > now + SKEW_MAX_S || date < now - SKEW_MAX_S ? S3_TIME_TOO_SKEWED : S3_OK;
}

static const char *
header_or_empty(const struct s3_signed *what, const char *name)
{
	const char *value = s3_headers_get(what->headers, name);

	return value == NULL ? "" : value;
}

static enum s3_code
check_old(const struct s3_signed *what, const struct s3_auth *auth, const char *secret, time_t now)
{
	const char  *date = auth->date;
	enum s3_code code = check_old_time(auth, now);
	bool         good = false;

	if (code != S3_OK)
		return code;
	if (auth->kind == S3_AUTH_OLD_HEADER) /* x-amz-date is signed among the other headers */
		date = s3_headers_get(what->headers, "x-amz-date") != NULL ? "" : header_or_empty(what, "Date");
	for (enum old_path form = OLD_PATH_ESCAPED; !good && form < OLD_PATH_NR; form++) {
		struct s3_text t = {0};

		s3_text_fmt(&t, "%s\n%s\n%s\n%s\n", what->method, header_or_empty(what, "Content-MD5"),
			    header_or_empty(what, "Content-Type"), date);
		add_old_headers(&t, what->headers);
		add_old_resource(&t, what, form);
		good = !t.failed && is_old_signature(auth, secret, t.data);
		s3_text_fini(&t);
	}
	return good ? S3_OK : S3_SIGNATURE;
}

enum s3_code
s3_auth_check(const struct s3_signed *what, struct s3_auth *auth, const char *secret, const char *payload, time_t now)
{
	struct s3_text t = {0};
	char           hash[S3_SHA256_TEXT], signature[S3_SHA256_TEXT], text[400];
	uint8_t        mac[S3_SHA256_BYTES];
	enum s3_code   code;
	bool           good;

	if (is_old_kind(auth))
		return check_old(what, auth, secret, now);
	code = check_time(auth, now);
	if (code != S3_OK)
		return code;
	if (s3_auth_uncovered(what, auth, NULL) != NULL)
		return S3_ACCESS_DENIED;
	s3_text_fmt(&t, "%s\n", what->method);
	s3_text_url(&t, what->uri->path, strlen(what->uri->path), "/");
	s3_text_str(&t, "\n");
	add_query(&t, what->uri);
	s3_text_str(&t, "\n");
	good = add_headers(&t, what, auth->headers);
	s3_text_fmt(&t, "\n%s\n%s", auth->headers, payload);
	if (!good || t.failed) {
		s3_text_fini(&t);
		return good ? S3_INTERNAL : S3_ACCESS_DENIED;
	}
	hash_text(t.data, t.len, hash);
	s3_text_fini(&t);
	snprintf(text, sizeof(text), ALGORITHM "\n%s\n%s\n%s", auth->date, auth->scope, hash);
	make_key(secret, auth->scope, auth->key);
	hmac(auth->key, sizeof(auth->key), text, strlen(text), mac);
	s3_hex(mac, sizeof(mac), signature);
	return is_same(signature, auth->signature) ? S3_OK : S3_SIGNATURE;
}

enum s3_code
s3_auth_check_form(const struct s3_auth *auth, const char *secret, const char *policy)
{
	uint8_t key[S3_SHA256_BYTES], mac[S3_SHA256_BYTES];
	char    signature[S3_SHA256_TEXT];

	if (auth->kind == S3_AUTH_OLD_FORM)
		return is_old_signature(auth, secret, policy) ? S3_OK : S3_SIGNATURE;
	make_key(secret, auth->scope, key);
	hmac(key, sizeof(key), policy, strlen(policy), mac);
	s3_hex(mac, sizeof(mac), signature);
	return is_same(signature, auth->signature) ? S3_OK : S3_SIGNATURE;
}

void
s3_chunk_sign(const struct s3_auth *auth, const char *kind, const char *before, const char *hash,
	      char ret_signature[S3_SHA256_TEXT])
{
	bool    payload = strcmp(kind, "PAYLOAD") == 0; /* the hash of headers, which a chunk has none of, is in between */
	char    text[600];
	uint8_t mac[S3_SHA256_BYTES];

	snprintf(text, sizeof(text), ALGORITHM "-%s\n%s\n%s\n%s\n%s%s", kind, auth->date, auth->scope, before,
		 payload ? EMPTY_HASH "\n" : "", hash);
	hmac(auth->key, sizeof(auth->key), text, strlen(text), mac);
	s3_hex(mac, sizeof(mac), ret_signature);
}
