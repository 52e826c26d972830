/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The form of seals, and their checksums: CRCs and Adler-32 by ISA-L, digests by OpenSSL. */
#include "seal/seal.h"

#include <daos_errno.h>
#include <daos_prop.h>
#include <isa-l/crc.h>
#include <isa-l/crc64.h>
#include <isa-l/igzip_lib.h>
#include <openssl/evp.h>
#include <string.h>
#include "base/crc32c.h"

#define SUM_BYTES_MAX 64u

static uint64_t
crc16_add(uint64_t sum, const void *buf, size_t bytes)
{
	return crc16_t10dif((uint16_t)sum, buf, bytes);
}

static uint64_t
crc32_add(uint64_t sum, const void *buf, size_t bytes)
{
	return d_crc32c((uint32_t)sum, buf, bytes);
}

static uint64_t
crc64_add(uint64_t sum, const void *buf, size_t bytes)
{
	return crc64_ecma_refl(sum, buf, bytes);
}

static uint64_t
adler32_add(uint64_t sum, const void *buf, size_t bytes)
{
	return isal_adler32((uint32_t)sum, buf, bytes);
}

static const struct sum_type {
	uint32_t bytes;
	uint64_t first;
	uint64_t (*add)(uint64_t sum, const void *buf, size_t bytes);
	const EVP_MD *(*digest)(void);
} sum_types[] = {
	[DAOS_PROP_CO_CSUM_CRC16] = {2, .add = crc16_add},
	[DAOS_PROP_CO_CSUM_CRC32] = {4, .add = crc32_add},
	[DAOS_PROP_CO_CSUM_CRC64] = {8, .add = crc64_add},
	[DAOS_PROP_CO_CSUM_ADLER32] = {4, .first = 1, .add = adler32_add},
	[DAOS_PROP_CO_CSUM_SHA1] = {20, .digest = EVP_sha1},
	[DAOS_PROP_CO_CSUM_SHA256] = {32, .digest = EVP_sha256},
	[DAOS_PROP_CO_CSUM_SHA512] = {SUM_BYTES_MAX, .digest = EVP_sha512},
};
static_assert(sizeof(struct seal) + sizeof(struct seal_nonce) + SEAL_TAG_BYTES + SUM_BYTES_MAX == SEAL_BYTES_MAX, "the longest");

bool
seal_cipher_is_gcm(uint32_t cipher)
{
	return cipher == DAOS_PROP_CO_ENCRYPT_AES_GCM128 || cipher == DAOS_PROP_CO_ENCRYPT_AES_GCM256;
}

uint32_t
seal_bytes_of(uint32_t csum, uint32_t cipher)
{
	uint32_t bytes = sizeof(struct seal);

	if (csum >= ARRAY_NR(sum_types))
		return 0;
	if (seal_cipher_is_gcm(cipher))
		bytes += sizeof(struct seal_nonce) + SEAL_TAG_BYTES;
	else if (cipher == DAOS_PROP_CO_ENCRYPT_AES_XTS128 || cipher == DAOS_PROP_CO_ENCRYPT_AES_XTS256)
		bytes += sizeof(struct seal_nonce);
	else if (cipher != DAOS_PROP_CO_ENCRYPT_OFF)
		return 0;
	return bytes + sum_types[csum].bytes;
}

uint32_t
seal_sum_bytes(const struct seal *seal)
{
	D_ASSERT(seal->csum < ARRAY_NR(sum_types));
	return sum_types[seal->csum].bytes;
}

static bool
sizes_agree(const struct seal *seal)
{
	uint64_t plain = seal_plain_bytes(seal);

	if (plain == 0 || plain > UINT32_MAX || seal->rec_nr > UINT64_MAX - seal->lo || seal->stored_bytes == 0)
		return false;
	if (seal->csum == DAOS_PROP_CO_CSUM_OFF)
		return seal->stored_bytes == 1;
	if (seal_is_note(seal))
		return seal->stored_bytes >= sizeof(struct seal_note) + sizeof(*seal) &&
		       seal->stored_bytes <= sizeof(struct seal_note) + SEAL_BYTES_MAX;
	if (seal->codec != DAOS_PROP_CO_COMPRESS_OFF)
		return seal->stored_bytes < plain && seal->stored_bytes >= SEAL_PADDED_BYTES;
	if (seal->cipher == DAOS_PROP_CO_ENCRYPT_OFF || seal_cipher_is_gcm(seal->cipher))
		return seal->stored_bytes == plain;
	return seal->stored_bytes == MAX_OF(plain, (uint64_t)SEAL_PADDED_BYTES);
}

const struct seal *
seal_next(d_iov_t *seals)
{
	const struct seal *seal = seals->iov_buf;

	if (seals->iov_len < sizeof(*seal) || seals->iov_len < seal->bytes || seal->bytes == 0)
		return NULL;
	if (seal->bytes != seal_bytes_of(seal->csum, seal->cipher) || !sizes_agree(seal))
		return NULL;
	d_iov_set(seals, (char *)seals->iov_buf + seal->bytes, seals->iov_len - seal->bytes);
	return seal;
}

uint32_t
seal_key_sum(const d_iov_t *key)
{
	return d_crc32c(0, key->iov_buf, key->iov_len);
}

static int
sum_make(const struct seal *seal, const void *payload, uint8_t ret_sum[SUM_BYTES_MAX])
{
	const struct sum_type *type = &sum_types[seal->csum];
	size_t                 head_bytes = seal->bytes - type->bytes;
	EVP_MD_CTX            *ctx;
	bool                   done;

	D_ASSERT(type->bytes > 0 && head_bytes >= sizeof(*seal));
	if (type->add != NULL) {
		uint64_t sum = type->add(type->add(type->first, seal, head_bytes), payload, seal->stored_bytes);

		memcpy(ret_sum, &sum, sizeof(sum));
		return 0;
	}
	ctx = EVP_MD_CTX_new();
	done = ctx != NULL && EVP_DigestInit_ex(ctx, type->digest(), NULL) == 1 && EVP_DigestUpdate(ctx, seal, head_bytes) == 1 &&
	       EVP_DigestUpdate(ctx, payload, seal->stored_bytes) == 1 && EVP_DigestFinal_ex(ctx, ret_sum, NULL) == 1;
	EVP_MD_CTX_free(ctx);
	return done ? 0 : -DER_NOMEM;
}

int
seal_sum_set(struct seal *seal, const void *payload)
{
	uint8_t sum[SUM_BYTES_MAX];
	int     rc;

	D_ASSERT(seal->bytes == seal_bytes_of(seal->csum, seal->cipher) && sizes_agree(seal));
	rc = sum_make(seal, payload, sum);
	if (rc == 0)
		memcpy((uint8_t *)seal + seal->bytes - sum_types[seal->csum].bytes, sum, sum_types[seal->csum].bytes);
	return rc;
}

int
seal_verify(const struct seal *seal, const void *payload, uint32_t dkey_sum, uint32_t akey_sum)
{
	uint8_t  sum[SUM_BYTES_MAX];
	uint32_t bytes;
	int      rc;

	if (seal->csum == DAOS_PROP_CO_CSUM_OFF || seal->bytes == 0 || seal->bytes != seal_bytes_of(seal->csum, seal->cipher) ||
	    seal->dkey_sum != dkey_sum || seal->akey_sum != akey_sum)
		return -DER_CSUM;
	rc = sum_make(seal, payload, sum);
	if (rc != 0)
		return rc;
	bytes = sum_types[seal->csum].bytes;
	return memcmp((const uint8_t *)seal + seal->bytes - bytes, sum, bytes) == 0 ? 0 : -DER_CSUM;
}

void
seal_note_make(const struct seal *of, struct seal_note *note, struct seal *seal)
{
	int rc;

	memcpy(note->seal, of, of->bytes);
	*seal = *of;
	seal->stored_bytes = sizeof(*note) + of->bytes;
	seal->csum = DAOS_PROP_CO_CSUM_CRC32;
	seal->codec = SEAL_CODEC_NOTE;
	seal->cipher = DAOS_PROP_CO_ENCRYPT_OFF;
	seal->bytes = SEAL_NOTE_SEAL_BYTES;
	rc = seal_sum_set(seal, note);
	D_ASSERT(rc == 0); /* a CRC takes no memory */
}

const struct seal *
seal_of_note(const struct seal *seal, const struct seal_note *note)
{
	const struct seal *of;
	d_iov_t            rest;

	D_ASSERT(seal_is_note(seal));
	d_iov_set(&rest, (void *)note->seal, seal->stored_bytes - sizeof(*note));
	of = seal_next(&rest);
	if (of == NULL || rest.iov_len > 0 || seal_is_note(of) || note->cell_bytes == 0)
		return NULL;
	return of->lo == seal->lo && of->rec_nr == seal->rec_nr && of->rsize == seal->rsize ? of : NULL;
}

void
seal_set_lost(struct seal *seal, uint64_t lo, uint32_t rec_nr, uint32_t rsize, const d_iov_t *dkey, const d_iov_t *akey)
{
	*seal = (struct seal){
		.lo = lo,
		.rec_nr = rec_nr,
		.rsize = rsize,
		.stored_bytes = 1,
		.dkey_sum = seal_key_sum(dkey),
		.akey_sum = seal_key_sum(akey),
		.bytes = sizeof(struct seal),
	};
}
