/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Taking a request's body: decoded, checked against every checksum that came with it, and passed on to memory or a file. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_store.h"

#define OBJECT_MAX (5ull << 40)

static const char streaming[] =
	"STREAMING-UNSIGNED-PAYLOAD-TRAILER STREAMING-AWS4-HMAC-SHA256-PAYLOAD STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER";

static bool
is_hash(const char *text)
{
	return strlen(text) == S3_SHA256_TEXT - 1;
}

/** The SDK for JavaScript presigns uploads with the CRC of an empty body, because it does not know the body yet. */
static bool
is_placeholder(const struct s3_req *r, const char *name)
{
	const char *value = s3_arg(r, name);

	return value != NULL && value[strspn(value, "A=")] == '\0';
}

enum s3_code
s3_body_sum_kind(struct s3_req *r, enum s3_sum_kind *ret_kind)
{
	*ret_kind = S3_SUM_NONE;
	for (enum s3_sum_kind k = S3_SUM_CRC32; s3_sum_header(k) != NULL; k++) {
		if (s3_header(r, s3_sum_header(k)) == NULL || is_placeholder(r, s3_sum_header(k)))
			continue;
		if (*ret_kind != S3_SUM_NONE)
			return s3_fail(r, S3_INVALID_REQUEST, "A request can have only one x-amz-checksum-* header");
		*ret_kind = k;
	}
	return S3_OK;
}

/** A checksum in a header, or announced to come behind the body. */
static enum s3_code
start_sum(struct s3_req *r)
{
	const char      *trailer = s3_header(r, "x-amz-trailer");
	enum s3_sum_kind kind = S3_SUM_NONE, behind = trailer == NULL ? S3_SUM_NONE : s3_sum_kind_of(trailer);
	enum s3_code     code = r->op->body == S3_PART_LIST ? S3_OK : s3_body_sum_kind(r, &kind);

	if (code != S3_OK)
		return code;
	if (kind != S3_SUM_NONE && behind != S3_SUM_NONE && kind != behind)
		return s3_fail(r, S3_INVALID_REQUEST, "A request can have only one checksum, in a header or in a trailer");
	return s3_sum_init(&r->sum, kind == S3_SUM_NONE ? behind : kind) ? S3_OK : S3_INTERNAL;
}

static enum s3_code
start_hashes(struct s3_req *r)
{
	r->chunked = s3_words_have(streaming, r->payload);
	if (r->chunked) {
		bool is_signed = strstr(r->payload, "UNSIGNED") == NULL;

		if (is_signed && r->auth.kind != S3_AUTH_HEADER)
			return S3_ACCESS_DENIED;
		if (!s3_chunks_init(&r->chunks, is_signed ? &r->auth : NULL))
			return S3_INTERNAL;
	} else if (is_hash(r->payload)) {
		r->sha = EVP_MD_CTX_new();
		if (r->sha == NULL || EVP_DigestInit_ex(r->sha, EVP_sha256(), NULL) != 1)
			return S3_INTERNAL;
	} else if (strcmp(r->payload, "UNSIGNED-PAYLOAD") != 0) {
		return s3_fail(r, S3_INVALID_ARGUMENT, "x-amz-content-sha256 is a SHA-256, UNSIGNED-PAYLOAD, or one of: %s",
			       streaming);
	}
	return start_sum(r);
}

void
s3_body_start(struct s3_req *r)
{
	const char *length = s3_header(r, "Content-Length"), *decoded = s3_header(r, "x-amz-decoded-content-length");
	uint64_t    max = r->op->body == S3_FILE ? OBJECT_MAX : S3_BODY_MAX;

	r->want_bytes = length == NULL ? UINT64_MAX : strtoull(length, NULL, 10);
	if (length == NULL && s3_header(r, "Transfer-Encoding") == NULL)
		r->want_bytes = 0;
	if ((decoded != NULL && strtoull(decoded, NULL, 10) > max) ||
	    (r->want_bytes != UINT64_MAX && r->want_bytes > max + max / 8 + 4096)) {
		r->code = S3_ENTITY_TOO_LARGE;
		return;
	}
	r->code = start_hashes(r);
	if (r->code != S3_OK || r->op->body != S3_FILE || s3_header(r, "x-amz-copy-source") != NULL)
		return;
	if (length == NULL && s3_header(r, "Transfer-Encoding") == NULL && r->key[strlen(r->key) - 1] != '/')
		r->code = S3_MISSING_LENGTH; /* the object would become empty, whatever the client sends */
	else
		r->code = s3_store_begin(r);
}

/** Bytes of the content itself. */
static enum s3_code
sink(void *arg, const void *data, size_t len)
{
	struct s3_req *r = arg;

	r->content_bytes += len;
	s3_sum_add(&r->sum, data, len);
	if (r->file != NULL) {
		s3_new_write(r->file, data, len);
		return r->file->size > OBJECT_MAX ? S3_ENTITY_TOO_LARGE : S3_OK;
	}
	if (r->body.len + len > S3_BODY_MAX)
		return S3_ENTITY_TOO_LARGE;
	s3_text_add(&r->body, data, len);
	return r->body.failed ? S3_INTERNAL : S3_OK;
}

void
s3_body_take(struct s3_req *r, const char *data, size_t len)
{
	r->got_bytes += len;
	if (r->code != S3_OK)
		return; /* the rest is not wanted */
	if (r->sha != NULL)
		EVP_DigestUpdate(r->sha, data, len);
	r->code = r->chunked ? s3_chunks_feed(&r->chunks, data, len, sink, r) : sink(r, data, len);
}

static enum s3_code
check_sum(struct s3_req *r)
{
	const char *name = s3_sum_header(r->sum.kind), *wanted = name == NULL ? NULL : s3_header(r, name);
	char        text[S3_SUM_TEXT_MAX], trailer[S3_SUM_TEXT_MAX];
	bool                behind = name != NULL && r->chunked && s3_chunks_trailer(&r->chunks, name, trailer, sizeof(trailer));
	struct s3_sum_value value;

	if (r->chunks.trailer_nr > (behind ? 1u : 0u))
		return s3_fail(r, S3_INVALID_REQUEST, "The body has a trailer that x-amz-trailer does not announce");
	if (name == NULL)
		return S3_OK;
	s3_sum_finish(&r->sum, &value);
	s3_sum_format(&value, text);
	if (behind)
		wanted = trailer;
	if (wanted == NULL || strcmp(wanted, text) != 0)
		return s3_fail(r, S3_BAD_DIGEST, "%s is %s, the body's is %s", name, wanted == NULL ? "missing" : wanted, text);
	if (r->file != NULL)
		r->checksum = value;
	return S3_OK;
}

static enum s3_code
check_sha(struct s3_req *r)
{
	uint8_t hash[EVP_MAX_MD_SIZE];
	char    hex[S3_SHA256_TEXT];

	if (r->sha == NULL)
		return S3_OK;
	if (EVP_DigestFinal_ex(r->sha, hash, NULL) != 1)
		return S3_INTERNAL;
	s3_hex(hash, S3_SHA256_BYTES, hex);
	return strcasecmp(hex, r->payload) == 0 ? S3_OK : S3_CONTENT_SHA256;
}

/** Of a document; a file's is known when it is stored (s3_op_object.c). */
static enum s3_code
check_md5(struct s3_req *r)
{
	const char *wanted = s3_header(r, "Content-MD5");
	uint8_t     hash[EVP_MAX_MD_SIZE];
	char        text[32];

	if (wanted == NULL || r->file != NULL)
		return S3_OK;
	if (EVP_Digest(r->body.data == NULL ? "" : r->body.data, r->body.len, hash, NULL, EVP_md5(), NULL) != 1)
		return S3_INTERNAL;
	EVP_EncodeBlock((unsigned char *)text, hash, 16);
	return strlen(wanted) != 24 ? S3_INVALID_DIGEST : strcmp(text, wanted) == 0 ? S3_OK
										    : S3_BAD_DIGEST;
}

static enum s3_code
check_content(struct s3_req *r)
{
	const char *text = s3_header(r, "x-amz-decoded-content-length");
	uint64_t    bytes;

	if (text != NULL && (!s3_number_parse(text, &bytes) || bytes != r->content_bytes))
		return s3_fail(r, S3_INCOMPLETE_BODY, "The content is not as long as x-amz-decoded-content-length says");
	if (r->content_bytes > 0 && s3_header(r, "x-amz-copy-source") != NULL)
		return s3_fail(r, S3_INVALID_REQUEST, "A request has either x-amz-copy-source or a body");
	return S3_OK;
}

void
s3_body_end(struct s3_req *r)
{
	if (r->code == S3_OK && r->want_bytes != UINT64_MAX && r->got_bytes != r->want_bytes)
		r->code = S3_INCOMPLETE_BODY;
	if (r->code == S3_OK && r->chunked && !s3_chunks_ended(&r->chunks))
		r->code = S3_INCOMPLETE_BODY;
	if (r->code == S3_OK)
		r->code = check_content(r);
	if (r->code == S3_OK)
		r->code = check_sha(r);
	if (r->code == S3_OK)
		r->code = check_md5(r);
	if (r->code == S3_OK)
		r->code = check_sum(r);
}

enum s3_code
s3_body_document(struct s3_req *r, const struct s3_xml_shape *shapes, struct s3_xml **ret_doc)
{
	char why[300];

	*ret_doc = s3_xml_read(r->body.data, r->body.len, shapes[0].name);
	if (*ret_doc == NULL)
		return s3_fail(r, S3_MALFORMED_XML, "The body is not an XML document %s", shapes[0].name);
	if (s3_xml_fits(*ret_doc, shapes, why, sizeof(why)))
		return S3_OK;
	s3_xml_free(*ret_doc);
	*ret_doc = NULL;
	return s3_fail(r, S3_NOT_IMPLEMENTED, "Nothing was done: %s", why);
}

void
s3_body_fini(struct s3_req *r)
{
	s3_chunks_fini(&r->chunks);
	EVP_MD_CTX_free(r->sha);
	s3_sum_fini(&r->sum);
	s3_text_fini(&r->body);
	s3_new_close(r->file);
	r->file = NULL;
	OPENSSL_cleanse(&r->encryption, sizeof(r->encryption));
}
