/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_sum.h"

#include <endian.h>
#include <isa-l/crc.h>
#include <pthread.h>
#include <string.h>
#include <strings.h>
#include <xxhash.h>

#include "base/crc32c.h"

static const struct {
	const char *header, *element;
	unsigned    bytes;
	uint64_t    polynomial; /**< of a CRC, reflected */
	const EVP_MD *(*digest)(void);
} kinds[S3_SUM_KIND_NR] = {
	[S3_SUM_CRC32] = {"x-amz-checksum-crc32", "ChecksumCRC32", 4, 0xedb88320},
	[S3_SUM_CRC32C] = {"x-amz-checksum-crc32c", "ChecksumCRC32C", 4, 0x82f63b78},
	[S3_SUM_CRC64NVME] = {"x-amz-checksum-crc64nvme", "ChecksumCRC64NVME", 8, 0x9a6c9329ac4bc9b5},
	[S3_SUM_SHA1] = {"x-amz-checksum-sha1", "ChecksumSHA1", 20, 0, EVP_sha1},
	[S3_SUM_SHA256] = {"x-amz-checksum-sha256", "ChecksumSHA256", 32, 0, EVP_sha256},
	[S3_SUM_SHA512] = {"x-amz-checksum-sha512", "ChecksumSHA512", 64, 0, EVP_sha512},
	[S3_SUM_MD5] = {"x-amz-checksum-md5", "ChecksumMD5", 16, 0, EVP_md5},
	[S3_SUM_XXHASH64] = {"x-amz-checksum-xxhash64", "ChecksumXXHASH64", 8},
	[S3_SUM_XXHASH3] = {"x-amz-checksum-xxhash3", "ChecksumXXHASH3", 8},
	[S3_SUM_XXHASH128] = {"x-amz-checksum-xxhash128", "ChecksumXXHASH128", 16},
};

const char *
s3_sum_header(enum s3_sum_kind kind)
{
	return kind < S3_SUM_KIND_NR ? kinds[kind].header : NULL;
}

const char *
s3_sum_element(enum s3_sum_kind kind)
{
	return kinds[kind].element;
}

const char *
s3_sum_name(enum s3_sum_kind kind)
{
	return kind == S3_SUM_NONE ? "none" : kinds[kind].element + strlen("Checksum");
}

unsigned
s3_sum_bytes(enum s3_sum_kind kind)
{
	return kinds[kind].bytes;
}

bool
s3_sum_is_crc(enum s3_sum_kind kind)
{
	return kinds[kind].polynomial != 0;
}

enum s3_sum_kind
s3_sum_kind_of(const char *header)
{
	for (enum s3_sum_kind kind = S3_SUM_CRC32; kind < S3_SUM_KIND_NR; kind++)
		if (strcasecmp(kinds[kind].header, header) == 0)
			return kind;
	return S3_SUM_NONE;
}

enum s3_sum_kind
s3_sum_kind_named(const char *algorithm)
{
	for (enum s3_sum_kind kind = S3_SUM_CRC32; algorithm != NULL && kind < S3_SUM_KIND_NR; kind++)
		if (strcasecmp(s3_sum_name(kind), algorithm) == 0)
			return kind;
	return S3_SUM_NONE;
}

/* ---- CRC-64/NVME, which Debian's ISA-L lacks: eight bytes at a time ---- */

/** Row n has the CRC of a byte that n zero bytes follow. */
static uint64_t crc64_tables[8][256];

static void
crc64_make(void)
{
	for (uint32_t i = 0; i < 256; i++) {
		uint64_t crc = i;

		for (unsigned row = 0; row < 8; row++) {
			for (int bit = 0; bit < 8; bit++)
				crc = crc >> 1 ^ (crc & 1 ? kinds[S3_SUM_CRC64NVME].polynomial : 0);
			crc64_tables[row][i] = crc;
		}
	}
}

static uint64_t
crc64_add(uint64_t crc, const uint8_t *data, size_t len)
{
	crc = ~crc;
	for (; len >= 8; data += 8, len -= 8) {
		uint64_t word;

		memcpy(&word, data, sizeof(word));
		word = le64toh(word) ^ crc;
		crc = crc64_tables[7][word & 0xff] ^ crc64_tables[6][word >> 8 & 0xff] ^ crc64_tables[5][word >> 16 & 0xff] ^
		      crc64_tables[4][word >> 24 & 0xff] ^ crc64_tables[3][word >> 32 & 0xff] ^ crc64_tables[2][word >> 40 & 0xff] ^
		      crc64_tables[1][word >> 48 & 0xff] ^ crc64_tables[0][word >> 56];
	}
	for (size_t i = 0; i < len; i++)
		crc = crc >> 8 ^ crc64_tables[0][(crc ^ data[i]) & 0xff];
	return ~crc;
}

/* ---- computing ---- */

static void
set_number(struct s3_sum_value *value, uint64_t number)
{
	unsigned len = kinds[value->kind].bytes;

	for (unsigned i = 0; i < len; i++)
		value->bytes[i] = (uint8_t)(number >> 8 * (len - 1 - i));
}

static uint64_t
get_number(const struct s3_sum_value *value)
{
	uint64_t number = 0;

	for (unsigned i = 0; i < kinds[value->kind].bytes; i++)
		number = number << 8 | value->bytes[i];
	return number;
}

bool
s3_sum_init(struct s3_sum *s, enum s3_sum_kind kind)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	*s = (struct s3_sum){.kind = kind};
	switch (kind) {
	case S3_SUM_CRC64NVME:
		return pthread_once(&once, crc64_make) == 0;
	case S3_SUM_XXHASH64:
		s->xxhash = XXH64_createState();
		return s->xxhash != NULL && XXH64_reset(s->xxhash, 0) == XXH_OK;
	case S3_SUM_XXHASH3:
		s->xxhash = XXH3_createState();
		return s->xxhash != NULL && XXH3_64bits_reset(s->xxhash) == XXH_OK;
	case S3_SUM_XXHASH128:
		s->xxhash = XXH3_createState();
		return s->xxhash != NULL && XXH3_128bits_reset(s->xxhash) == XXH_OK;
	default:
		if (kinds[kind].digest == NULL)
			return true;
		s->ctx = EVP_MD_CTX_new();
		return s->ctx != NULL && EVP_DigestInit_ex(s->ctx, kinds[kind].digest(), NULL) == 1;
	}
}

void
s3_sum_add(struct s3_sum *s, const void *data, size_t len)
{
	if (s->kind == S3_SUM_CRC32)
		s->crc = crc32_gzip_refl((uint32_t)s->crc, data, len);
	else if (s->kind == S3_SUM_CRC32C)
		s->crc = d_crc32c((uint32_t)s->crc, data, len);
	else if (s->kind == S3_SUM_CRC64NVME)
		s->crc = crc64_add(s->crc, data, len);
	else if (s->kind == S3_SUM_XXHASH64)
		XXH64_update(s->xxhash, data, len);
	else if (s->kind == S3_SUM_XXHASH3)
		XXH3_64bits_update(s->xxhash, data, len);
	else if (s->kind == S3_SUM_XXHASH128)
		XXH3_128bits_update(s->xxhash, data, len);
	else if (s->ctx != NULL)
		EVP_DigestUpdate(s->ctx, data, len);
}

void
s3_sum_finish(struct s3_sum *s, struct s3_sum_value *ret_value)
{
	XXH128_canonical_t wide;

	*ret_value = (struct s3_sum_value){.kind = s->kind};
	if (s3_sum_is_crc(s->kind)) {
		set_number(ret_value, s->crc);
	} else if (s->kind == S3_SUM_XXHASH64) {
		set_number(ret_value, XXH64_digest(s->xxhash));
	} else if (s->kind == S3_SUM_XXHASH3) {
		set_number(ret_value, XXH3_64bits_digest(s->xxhash));
	} else if (s->kind == S3_SUM_XXHASH128) {
		XXH128_canonicalFromHash(&wide, XXH3_128bits_digest(s->xxhash));
		memcpy(ret_value->bytes, &wide, sizeof(wide));
	} else if (s->ctx != NULL) {
		EVP_DigestFinal_ex(s->ctx, ret_value->bytes, NULL);
	}
	s3_sum_fini(s);
}

void
s3_sum_end(struct s3_sum *s, char ret_text[S3_SUM_TEXT_MAX])
{
	s3_sum_end_part(s, NULL, ret_text);
}

void
s3_sum_end_part(struct s3_sum *s, struct s3_sum *composite, char ret_text[S3_SUM_TEXT_MAX])
{
	struct s3_sum_value value;

	s3_sum_finish(s, &value);
	if (composite != NULL)
		s3_sum_add(composite, value.bytes, s3_sum_bytes(value.kind));
	s3_sum_format(&value, ret_text);
}

void
s3_sum_fini(struct s3_sum *s)
{
	if (s->xxhash != NULL && s->kind == S3_SUM_XXHASH64)
		XXH64_freeState(s->xxhash);
	else if (s->xxhash != NULL)
		XXH3_freeState(s->xxhash);
	EVP_MD_CTX_free(s->ctx);
	*s = (struct s3_sum){0};
}

/* ---- finished checksums ---- */

const char *
s3_sum_format(const struct s3_sum_value *value, char buf[S3_SUM_TEXT_MAX])
{
	EVP_EncodeBlock((unsigned char *)buf, value->bytes, (int)kinds[value->kind].bytes);
	return buf;
}

bool
s3_sum_parse(enum s3_sum_kind kind, const char *text, struct s3_sum_value *ret_value)
{
	size_t  len = ((size_t)kinds[kind].bytes + 2) / 3 * 4;
	uint8_t padded[S3_SUM_BYTES_MAX + 2] = {0};
	char    again[S3_SUM_TEXT_MAX];

	if (kind == S3_SUM_NONE || text == NULL || strlen(text) != len ||
	    EVP_DecodeBlock(padded, (const unsigned char *)text, (int)len) < 0)
		return false;
	*ret_value = (struct s3_sum_value){.kind = kind};
	memcpy(ret_value->bytes, padded, kinds[kind].bytes);
	return strcmp(s3_sum_format(ret_value, again), text) == 0;
}

/** Multiplies two polynomials over GF(2), modulo that of the CRC. In the reflected form, the highest bit stands for x^0. */
static uint64_t
crc_multiply(enum s3_sum_kind kind, uint64_t a, uint64_t b)
{
	uint64_t product = 0;

	for (unsigned bit = 8 * kinds[kind].bytes; bit-- > 0;) {
		if (a >> bit & 1)
			product ^= b;
		b = b >> 1 ^ (b & 1 ? kinds[kind].polynomial : 0);
	}
	return product;
}

/** crc(A + B) is crc(A) times x^(8 * length of B), plus crc(B). The power is computed by squaring. */
void
s3_sum_append(struct s3_sum_value *whole, const struct s3_sum_value *part, uint64_t part_bytes)
{
	enum s3_sum_kind kind = whole->kind;
	uint64_t         crc = get_number(whole);
	uint64_t         power = kinds[kind].bytes == 8 ? 1ull << (63 - 8) : 1ull << (31 - 8); /* x^8 */

	for (; part_bytes > 0; part_bytes >>= 1) {
		if (part_bytes & 1)
			crc = crc_multiply(kind, power, crc);
		power = crc_multiply(kind, power, power);
	}
	set_number(whole, crc ^ get_number(part));
}
