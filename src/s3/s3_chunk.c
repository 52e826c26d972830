/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_chunk.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_text.h"

#define TRAILER_SIGNATURE "x-amz-trailer-signature:"

bool
s3_chunks_init(struct s3_chunks *c, const struct s3_auth *auth)
{
	*c = (struct s3_chunks){.auth = auth, .sha = auth == NULL ? NULL : EVP_MD_CTX_new()};
	if (auth == NULL)
		return true;
	snprintf(c->before, sizeof(c->before), "%s", auth->signature);
	return c->sha != NULL && EVP_DigestInit_ex(c->sha, EVP_sha256(), NULL) == 1;
}

void
s3_chunks_fini(struct s3_chunks *c)
{
	EVP_MD_CTX_free(c->sha);
	c->sha = NULL;
}

/** The piece, or with its length 0 the end of all pieces, has come. */
static enum s3_code
check_piece(struct s3_chunks *c)
{
	uint8_t hash[S3_SHA256_BYTES];
	char    hex[S3_SHA256_TEXT], signature[S3_SHA256_TEXT];

	if (c->auth == NULL)
		return S3_OK;
	if (EVP_DigestFinal_ex(c->sha, hash, NULL) != 1 || EVP_DigestInit_ex(c->sha, EVP_sha256(), NULL) != 1)
		return S3_INTERNAL;
	s3_hex(hash, sizeof(hash), hex);
	s3_chunk_sign(c->auth, "PAYLOAD", c->before, hex, signature);
	if (strcmp(signature, c->claimed) != 0)
		return S3_SIGNATURE;
	memcpy(c->before, signature, sizeof(signature));
	return S3_OK;
}

static enum s3_code
begin_piece(struct s3_chunks *c)
{
	static const char word[] = ";chunk-signature=";
	size_t            digits = strspn(c->line, "0123456789abcdefABCDEF");
	const char       *rest = c->line + digits;

	if (digits == 0 || digits > 16)
		return S3_INVALID_REQUEST;
	c->left = strtoull(c->line, NULL, 16);
	if (c->left > S3_BODY_CHUNK_MAX)
		return S3_INVALID_REQUEST;
	if (c->auth != NULL) {
		if (strncmp(rest, word, strlen(word)) != 0 || strlen(rest + strlen(word)) != S3_SHA256_TEXT - 1)
			return S3_SIGNATURE;
		memcpy(c->claimed, rest + strlen(word), S3_SHA256_TEXT);
	}
	c->state = c->left > 0 ? S3_CHUNK_DATA : S3_CHUNK_TRAILER;
	return c->left > 0 ? S3_OK : check_piece(c);
}

static enum s3_code
check_trailer(struct s3_chunks *c, const char *claimed)
{
	uint8_t hash[S3_SHA256_BYTES];
	char    hex[S3_SHA256_TEXT], signature[S3_SHA256_TEXT];

	if (c->auth == NULL)
		return S3_OK;
	if (EVP_Digest(c->trailer, c->trailer_len, hash, NULL, EVP_sha256(), NULL) != 1)
		return S3_INTERNAL;
	s3_hex(hash, sizeof(hash), hex);
	s3_chunk_sign(c->auth, "TRAILER", c->before, hex, signature);
	c->trailer_signed = true;
	return strcmp(signature, claimed) == 0 ? S3_OK : S3_SIGNATURE;
}

/** An empty line ends the body, unless the trailer's signature is still to come: minio-go sends an empty line before that. */
static enum s3_code
take_trailer(struct s3_chunks *c)
{
	if (c->line_len == 0) {
		if (c->auth == NULL || c->trailer_len == 0 || c->trailer_signed)
			c->state = S3_CHUNK_END;
		return S3_OK;
	}
	if (strncasecmp(c->line, TRAILER_SIGNATURE, strlen(TRAILER_SIGNATURE)) == 0)
		return check_trailer(c, c->line + strlen(TRAILER_SIGNATURE));
	if (c->trailer_signed || c->trailer_len + c->line_len + 1 >= sizeof(c->trailer))
		return S3_INVALID_REQUEST;
	memcpy(c->trailer + c->trailer_len, c->line, c->line_len);
	c->trailer_len += c->line_len;
	c->trailer[c->trailer_len++] = '\n';
	c->trailer_nr++;
	return S3_OK;
}

/** Collect bytes up to the end of a line. Returns how many were used. */
static size_t
take_line(struct s3_chunks *c, const char *data, size_t len, bool *ret_whole, enum s3_code *ret_code)
{
	const char *end = memchr(data, '\n', len);
	size_t      nr = end == NULL ? len : (size_t)(end - data);

	*ret_whole = end != NULL;
	if (nr >= sizeof(c->line) - c->line_len) {
		*ret_code = S3_INVALID_REQUEST;
		return 0;
	}
	memcpy(c->line + c->line_len, data, nr);
	c->line_len += nr;
	if (end != NULL && c->line_len > 0 && c->line[c->line_len - 1] == '\r')
		c->line_len--;
	c->line[c->line_len] = '\0';
	if (strlen(c->line) != c->line_len)
		*ret_code = S3_INVALID_REQUEST;
	return nr + (end != NULL);
}

static enum s3_code
run_line(struct s3_chunks *c)
{
	enum s3_code code = S3_OK;

	if (c->state == S3_CHUNK_HEAD)
		code = begin_piece(c);
	else if (c->state == S3_CHUNK_TRAILER)
		code = take_trailer(c);
	else if (c->line_len != 0)
		code = S3_INVALID_REQUEST; /* a piece is longer than it said */
	else
		c->state = S3_CHUNK_HEAD;
	c->line_len = 0;
	return code;
}

enum s3_code
s3_chunks_feed(struct s3_chunks *c, const char *data, size_t len, s3_sink_t sink, void *arg)
{
	enum s3_code code = S3_OK;

	while (len > 0 && code == S3_OK) {
		size_t used;

		if (c->state == S3_CHUNK_END) { /* some clients send more empty lines */
			used = 1;
			code = *data == '\r' || *data == '\n' ? S3_OK : S3_INVALID_REQUEST;
		} else if (c->state != S3_CHUNK_DATA) {
			bool whole;

			used = take_line(c, data, len, &whole, &code);
			if (code == S3_OK && whole)
				code = run_line(c);
		} else {
			used = MIN_OF(c->left, (uint64_t)len);
			c->left -= used;
			if (c->sha != NULL)
				EVP_DigestUpdate(c->sha, data, used);
			code = sink(arg, data, used);
			if (code == S3_OK && c->left == 0) {
				code = check_piece(c);
				c->state = S3_CHUNK_GAP;
			}
		}
		data += used;
		len -= used;
	}
	return code;
}

bool
s3_chunks_ended(const struct s3_chunks *c)
{
	/* Some clients leave out the last empty line. */
	return c->state == S3_CHUNK_END || (c->state == S3_CHUNK_TRAILER && c->trailer_len == 0 && c->line_len == 0);
}

bool
s3_chunks_trailer(const struct s3_chunks *c, const char *name, char *buf, size_t bytes)
{
	size_t len = strlen(name);

	for (size_t at = 0; at < c->trailer_len;) {
		const char *line = c->trailer + at;
		size_t      line_len = (size_t)((const char *)memchr(line, '\n', c->trailer_len - at) - line);

		if (line_len > len && strncasecmp(line, name, len) == 0 && line[len] == ':' && line_len - len - 1 < bytes) {
			snprintf(buf, bytes, "%.*s", (int)(line_len - len - 1), line + len + 1);
			return true;
		}
		at += line_len + 1;
	}
	return false;
}
