/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_sse.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_feature.h"
#include "s3/s3_table_attr.h"

#define SSE_HEADER   "x-amz-server-side-encryption"

enum key_holder { HELD_BY_NOBODY, HELD_BY_GATEWAY, HELD_BY_CUSTOMER };

static enum key_holder
holder_of(const json_t *meta)
{
	const json_t *stored = json_object_get(meta, "encryption");
	const char   *by = json_string_value(json_object_get(stored, "by"));

	if (stored == NULL)
		return HELD_BY_NOBODY;
	return by != NULL && strcmp(by, "customer") == 0 ? HELD_BY_CUSTOMER : HELD_BY_GATEWAY;
}

bool
s3_sse_is_encrypted(const json_t *meta)
{
	return holder_of(meta) != HELD_BY_NOBODY;
}

/* ---- the customer's key ---- */

static const char *const customer_prefixes[] = {
	[S3_SSE_TARGET] = SSE_HEADER "-customer-",
	[S3_SSE_COPY_SOURCE] = "x-amz-copy-source-server-side-encryption-customer-",
};

static const char *
customer_header(const struct s3_req *r, enum s3_sse_role role, const char *suffix)
{
	char name[80];

	snprintf(name, sizeof(name), "%s%s", customer_prefixes[role], suffix);
	return s3_header(r, name);
}

static bool
has_customer_key(const struct s3_req *r, enum s3_sse_role role)
{
	return customer_header(r, role, "algorithm") != NULL || customer_header(r, role, "key") != NULL ||
	       customer_header(r, role, "key-md5") != NULL;
}

bool
s3_sse_is_requested(const struct s3_req *r)
{
	return s3_header(r, SSE_HEADER) != NULL || has_customer_key(r, S3_SSE_TARGET);
}

/** A connection over the loopback interface does not leave the host. A proxy that ends TLS can therefore run there. */
static bool
is_private_connection(const struct s3_req *r)
{
	char ip[INET6_ADDRSTRLEN];

	return r->gw->secure || strncmp(s3_peer_ip(r, ip), "127.", 4) == 0 || strcmp(ip, "::1") == 0;
}

static bool
has_md5(const uint8_t *key, const char *claimed)
{
	struct s3_sum sum;
	char          text[S3_SUM_TEXT_MAX] = "";

	if (s3_sum_init(&sum, S3_SUM_MD5)) {
		s3_sum_add(&sum, key, S3_CIPHER_KEY_BYTES);
		s3_sum_end(&sum, text);
	}
	s3_sum_fini(&sum);
	return claimed != NULL && text[0] != '\0' && strcmp(text, claimed) == 0;
}

static enum s3_code
read_customer_key(struct s3_req *r, enum s3_sse_role role, struct s3_cipher_key *ret_wrapping)
{
	const char         *algorithm = customer_header(r, role, "algorithm"), *prefix = customer_prefixes[role];
	struct s3_sum_value key = {0}; /* a key of 256 bits has the text form of a SHA-256 */
	enum s3_code        code = S3_OK;

	if (!is_private_connection(r))
		return s3_fail(r, S3_INVALID_REQUEST,
			       "A customer key must be sent over HTTPS, unless the client is on the gateway's host");
	if (algorithm == NULL)
		return s3_fail(r, S3_INVALID_ARGUMENT, "A customer key needs the header %salgorithm: AES256", prefix);
	if (strcmp(algorithm, "AES256") != 0)
		return s3_fail(r, S3_INVALID_ENCRYPTION, "%salgorithm must be AES256", prefix);
	if (!s3_sum_parse(S3_SUM_SHA256, customer_header(r, role, "key"), &key))
		code = s3_fail(r, S3_INVALID_ARGUMENT, "%skey must be 32 bytes in base64", prefix);
	else if (!has_md5(key.bytes, customer_header(r, role, "key-md5")))
		code = s3_fail(r, S3_INVALID_ARGUMENT, "%skey-MD5 must be the MD5 of the key, in base64", prefix);
	else if (!s3_cipher_derive(key.bytes, S3_CIPHER_KEY_BYTES, ret_wrapping))
		code = S3_INTERNAL;
	OPENSSL_cleanse(&key, sizeof(key));
	return code;
}

/* ---- new objects ---- */

static enum s3_code
choose_wrapping_key(struct s3_req *r, struct s3_cipher_key *ret_wrapping)
{
	const json_t *settings = json_object_get(r->config, "encryption");
	const char   *algorithm = s3_header(r, SSE_HEADER);

	if (r->encryption.by_customer && algorithm != NULL)
		return s3_fail(r, S3_INVALID_ARGUMENT, "A request has either " SSE_HEADER " or a customer key");
	if (r->encryption.by_customer && json_is_true(json_object_get(settings, "no_customer_keys")))
		return s3_fail(r, S3_ACCESS_DENIED, "Access denied: the bucket's encryption settings block customer keys (SSE-C)");
	if (r->encryption.by_customer)
		return read_customer_key(r, S3_SSE_TARGET, ret_wrapping);
	if (algorithm != NULL && s3_words_have("aws:*", algorithm))
		return s3_fail(r, S3_NOT_IMPLEMENTED, "The gateway has no key management service: use AES256 or a customer key");
	if (algorithm != NULL && strcmp(algorithm, "AES256") != 0)
		return s3_fail(r, S3_INVALID_ARGUMENT, SSE_HEADER " must be AES256");
	if (r->gw->keyring.nr == 0)
		return s3_fail(
			r, S3_NOT_IMPLEMENTED,
			"The %s asks for encryption, but this gateway has no key, and stored nothing. Its administrator must "
			"start it with --sse-key-file",
			algorithm != NULL ? "request" : "bucket");
	*ret_wrapping = r->gw->keyring.keys[0];
	return S3_OK;
}

enum s3_code
s3_sse_choose(struct s3_req *r)
{
	struct s3_encryption *chosen = &r->encryption;
	struct s3_cipher_key  wrapping;
	enum s3_code          code;

	if (!s3_sse_is_requested(r) && !json_is_true(json_object_get(json_object_get(r->config, "encryption"), "default")))
		return S3_OK;
	*chosen = (struct s3_encryption){.by_customer = has_customer_key(r, S3_SSE_TARGET)};
	code = choose_wrapping_key(r, &wrapping);
	if (code == S3_OK && !s3_cipher_new_key(&wrapping, &chosen->key, chosen->wrapped))
		code = S3_INTERNAL;
	OPENSSL_cleanse(&wrapping, sizeof(wrapping));
	if (code == S3_OK)
		code = s3_fail_errno(r, dfs_add_feature(r->b->dfs, DFS_FEATURE_ENCRYPTED_OBJECTS));
	chosen->is_on = code == S3_OK;
	return code;
}

static enum s3_code
check_repeated_algorithm(struct s3_req *r, const json_t *meta)
{
	const char *algorithm = s3_header(r, SSE_HEADER);

	if (algorithm == NULL || (strcmp(algorithm, "AES256") == 0 && holder_of(meta) == HELD_BY_GATEWAY))
		return S3_OK;
	return s3_fail(r, S3_INVALID_REQUEST, "The upload was not begun with this " SSE_HEADER);
}

enum s3_code
s3_sse_verify_repeated(struct s3_req *r, const json_t *meta)
{
	enum s3_code code = check_repeated_algorithm(r, meta);

	return code != S3_OK ? code : s3_sse_verify(r, meta);
}

enum s3_code
s3_sse_choose_for_part(struct s3_req *r, const json_t *meta)
{
	enum s3_code code = s3_sse_find_key(r, S3_SSE_TARGET, meta, &r->encryption.key);

	if (code == S3_OK)
		code = check_repeated_algorithm(r, meta);
	if (code != S3_OK || !s3_sse_is_encrypted(meta))
		return code;
	r->encryption.by_customer = holder_of(meta) == HELD_BY_CUSTOMER;
	r->encryption.is_on = s3_cipher_new_iv(&r->encryption.iv);
	return r->encryption.is_on ? S3_OK : S3_INTERNAL;
}

bool
s3_sse_describe(const struct s3_req *r, json_t *meta)
{
	const struct s3_encryption *chosen = &r->encryption;
	const char                 *by = chosen->by_customer ? "customer" : "gateway";

	return !chosen->is_on ||
	       json_object_set_new(meta, "encryption", json_pack("{s:s, s:s}", "by", by, "key", chosen->wrapped)) == 0;
}

bool
s3_sse_store_crc(json_t *meta, const struct s3_sum_value *crc)
{
	char text[S3_SUM_TEXT_MAX];

	return json_object_set_new(json_object_get(meta, "encryption"), "crc", json_string(s3_sum_format(crc, text))) == 0;
}

bool
s3_sse_describe_file(struct s3_req *r, json_t *meta)
{
	struct s3_sum_value crc;

	if (!r->encryption.is_on)
		return true;
	s3_sum_finish(&r->file->cipher_crc, &crc);
	return s3_sse_describe(r, meta) && s3_sse_store_crc(meta, &crc);
}

bool
s3_sse_describe_part(struct s3_req *r, json_t *meta)
{
	char iv[2 * S3_CIPHER_IV_BYTES + 1], crc[S3_SUM_TEXT_MAX];

	if (!r->encryption.is_on)
		return true;
	s3_hex(r->encryption.iv.bytes, S3_CIPHER_IV_BYTES, iv);
	s3_sum_end(&r->file->cipher_crc, crc);
	return json_object_set_new(meta, "iv", json_string(iv)) == 0 &&
	       json_object_set_new(meta, "cipher_crc", json_string(crc)) == 0;
}

bool
s3_sse_read_part(const json_t *meta, struct s3_cipher_iv *ret_iv, struct s3_sum_value *ret_crc)
{
	const char *iv = json_string_value(json_object_get(meta, "iv"));

	return iv != NULL && strlen(iv) == 2 * sizeof(ret_iv->bytes) && s3_unhex(iv, ret_iv->bytes, S3_CIPHER_IV_BYTES) &&
	       s3_sum_parse(S3_SUM_CRC32C, json_string_value(json_object_get(meta, "cipher_crc")), ret_crc);
}

/* ---- stored objects ---- */

void
s3_sse_report(struct s3_req *r, const json_t *meta)
{
	const char *md5 = customer_header(r, S3_SSE_TARGET, "key-md5");

	if (holder_of(meta) == HELD_BY_GATEWAY)
		s3_set_header(r, SSE_HEADER, "AES256");
	if (holder_of(meta) != HELD_BY_CUSTOMER)
		return;
	s3_set_header(r, SSE_HEADER "-customer-algorithm", "AES256");
	if (md5 != NULL)
		s3_set_header(r, SSE_HEADER "-customer-key-MD5", md5);
}

static enum s3_code
unwrap_by_customer(struct s3_req *r, enum s3_sse_role role, const char *wrapped, struct s3_cipher_key *ret_key)
{
	struct s3_cipher_key wrapping;
	enum s3_code         code;

	if (!has_customer_key(r, role))
		return s3_fail(r, S3_INVALID_REQUEST, "The object is encrypted with a customer key: send that key in %skey",
			       customer_prefixes[role]);
	code = read_customer_key(r, role, &wrapping);
	if (code == S3_OK && !s3_cipher_unwrap(&wrapping, wrapped, ret_key))
		code = s3_fail(r, S3_ACCESS_DENIED, "Access denied: the object is encrypted with another customer key");
	OPENSSL_cleanse(&wrapping, sizeof(wrapping));
	return code;
}

enum s3_code
s3_sse_find_key(struct s3_req *r, enum s3_sse_role role, const json_t *meta, struct s3_cipher_key *ret_key)
{
	const char *wrapped = json_string_value(json_object_get(json_object_get(meta, "encryption"), "key"));

	if (holder_of(meta) == HELD_BY_CUSTOMER)
		return unwrap_by_customer(r, role, wrapped, ret_key);
	if (has_customer_key(r, role))
		return s3_fail(r, S3_INVALID_REQUEST, "The object is not encrypted with a customer key: leave out %s*",
			       customer_prefixes[role]);
	if (holder_of(meta) == HELD_BY_NOBODY)
		return S3_OK;
	for (unsigned i = 0; i < r->gw->keyring.nr; i++)
		if (s3_cipher_unwrap(&r->gw->keyring.keys[i], wrapped, ret_key))
			return S3_OK;
	return s3_fail(
		r, S3_INVALID_OBJECT_STATE,
		"The object is encrypted with a secret that this gateway lacks. Its administrator must add the secret to the "
		"file of --sse-key-file");
}

enum s3_code
s3_sse_verify(struct s3_req *r, const json_t *meta)
{
	struct s3_cipher_key key;
	enum s3_code         code = S3_OK;

	if (holder_of(meta) == HELD_BY_CUSTOMER || has_customer_key(r, S3_SSE_TARGET))
		code = s3_sse_find_key(r, S3_SSE_TARGET, meta, &key);
	OPENSSL_cleanse(&key, sizeof(key));
	return code;
}

enum s3_code
s3_sse_unlock(struct s3_req *r, enum s3_sse_role role, struct s3_bucket *b, struct s3_object *obj)
{
	enum s3_code code = s3_sse_find_key(r, role, obj->meta, &obj->key);
	int          rc;

	if (code != S3_OK || !s3_sse_is_encrypted(obj->meta))
		return code;
	rc = obj->st.st_size == 0 ? ENODATA : s3_table_load(b, obj);
	obj->has_key = rc == 0 || rc == ENODATA;
	return obj->has_key ? S3_OK : s3_fail_errno(r, rc);
}
