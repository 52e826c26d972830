/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_sum.h"

#include <isa-l/crc.h>
#include <pthread.h>
#include <string.h>
#include <strings.h>

#include "base/crc32c.h"

static const char *const headers[] = {
	[S3_SUM_CRC32] = "x-amz-checksum-crc32",
	[S3_SUM_CRC32C] = "x-amz-checksum-crc32c",
	[S3_SUM_CRC64NVME] = "x-amz-checksum-crc64nvme",
	[S3_SUM_SHA1] = "x-amz-checksum-sha1",
	[S3_SUM_SHA256] = "x-amz-checksum-sha256",
	[S3_SUM_SHA512] = "x-amz-checksum-sha512",
	[S3_SUM_MD5] = "x-amz-checksum-md5",
};

const char *
s3_sum_header(enum s3_sum_kind kind)
{
	return kind < ARRAY_NR(headers) ? headers[kind] : NULL;
}

enum s3_sum_kind
s3_sum_kind_of(const char *header)
{
	for (enum s3_sum_kind kind = S3_SUM_CRC32; kind < ARRAY_NR(headers); kind++)
		if (strcasecmp(headers[kind], header) == 0)
			return kind;
	return S3_SUM_NONE;
}

enum s3_sum_kind
s3_sum_kind_named(const char *algorithm)
{
	for (enum s3_sum_kind kind = S3_SUM_CRC32; kind < ARRAY_NR(headers); kind++)
		if (strcasecmp(headers[kind] + strlen("x-amz-checksum-"), algorithm) == 0)
			return kind;
	return S3_SUM_NONE;
}

/* ---- CRC-64/NVME: reflected, polynomial ad93d23594c93659 ---- */

static uint64_t crc64_table[256];

static void
crc64_make(void)
{
	for (uint32_t i = 0; i < 256; i++) {
		uint64_t crc = i;

		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1 ? 0x9a6c9329ac4bc9b5ull : 0);
		crc64_table[i] = crc;
	}
}

static uint64_t
crc64(uint64_t crc, const uint8_t *data, size_t len)
{
	crc = ~crc;
	for (size_t i = 0; i < len; i++)
		crc = crc >> 8 ^ crc64_table[(crc ^ data[i]) & 0xff];
	return ~crc;
}

/* ---- all of them ---- */

/** NULL: it is a CRC. */
static const EVP_MD *
digest_of(enum s3_sum_kind kind)
{
	switch (kind) {
	case S3_SUM_SHA1:
		return EVP_sha1();
	case S3_SUM_SHA256:
		return EVP_sha256();
	case S3_SUM_SHA512:
		return EVP_sha512();
	case S3_SUM_MD5:
		return EVP_md5();
	default:
		return NULL;
	}
}

bool
s3_sum_init(struct s3_sum *s, enum s3_sum_kind kind)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	*s = (struct s3_sum){.kind = kind};
	if (kind == S3_SUM_CRC64NVME)
		return pthread_once(&once, crc64_make) == 0;
	if (digest_of(kind) == NULL)
		return true;
	s->ctx = EVP_MD_CTX_new();
	return s->ctx != NULL && EVP_DigestInit_ex(s->ctx, digest_of(kind), NULL) == 1;
}

void
s3_sum_add(struct s3_sum *s, const void *data, size_t len)
{
	if (s->kind == S3_SUM_CRC32)
		s->crc = crc32_gzip_refl((uint32_t)s->crc, data, len);
	else if (s->kind == S3_SUM_CRC32C)
		s->crc = d_crc32c((uint32_t)s->crc, data, len);
	else if (s->kind == S3_SUM_CRC64NVME)
		s->crc = crc64(s->crc, data, len);
	else if (s->ctx != NULL)
		EVP_DigestUpdate(s->ctx, data, len);
}

void
s3_sum_end(struct s3_sum *s, char ret_text[S3_SUM_TEXT_MAX])
{
	s3_sum_end_part(s, NULL, ret_text);
}

void
s3_sum_end_part(struct s3_sum *s, struct s3_sum *composite, char ret_text[S3_SUM_TEXT_MAX])
{
	uint8_t  bytes[EVP_MAX_MD_SIZE];
	unsigned len = s->kind == S3_SUM_CRC64NVME ? 8 : 4;

	for (unsigned i = 0; i < len; i++)
		bytes[i] = (uint8_t)(s->crc >> 8 * (len - 1 - i));
	if (s->ctx != NULL)
		EVP_DigestFinal_ex(s->ctx, bytes, &len);
	if (composite != NULL)
		s3_sum_add(composite, bytes, len);
	EVP_EncodeBlock((unsigned char *)ret_text, bytes, (int)len);
	s3_sum_fini(s);
}

void
s3_sum_fini(struct s3_sum *s)
{
	EVP_MD_CTX_free(s->ctx);
	s->ctx = NULL;
}
