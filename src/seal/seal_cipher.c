/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_SECURITY
#include "seal/seal_cipher.h"

#include <daos_errno.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <string.h>
#include "base/log.h"

#define STEP_BYTES (1u << 20) /**< OpenSSL counts in int, and a data unit of AES-XTS has at most 16 MiB */
#define KEY_LABEL  "daos parcel key"

static const char *const cipher_names[] = {
	[DAOS_PROP_CO_ENCRYPT_AES_XTS128] = "AES-128-XTS",
	[DAOS_PROP_CO_ENCRYPT_AES_XTS256] = "AES-256-XTS",
	[DAOS_PROP_CO_ENCRYPT_AES_GCM128] = "AES-128-GCM",
	[DAOS_PROP_CO_ENCRYPT_AES_GCM256] = "AES-256-GCM",
};

void
seal_cipher_fini(struct seal_cipher *cipher)
{
	EVP_CIPHER_CTX_free(cipher->ctx);
}

static int
failed(struct seal_cipher *cipher)
{
	char text[160];

	ERR_error_string_n(ERR_get_error(), text, sizeof(text));
	ERR_clear_error();
	D_ERROR("%s failed in OpenSSL (%s); check the memory of this process and openssl.cnf", cipher_names[cipher->type], text);
	cipher->keyed = false;
	return -DER_MISC;
}

static bool
ctx_make(struct seal_cipher *cipher)
{
	EVP_CIPHER     *type = EVP_CIPHER_fetch(NULL, cipher_names[cipher->type], NULL);
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();

	if (type != NULL && ctx != NULL && EVP_CipherInit_ex2(ctx, type, NULL, NULL, cipher->encrypts, NULL) == 1)
		cipher->ctx = ctx;
	else
		EVP_CIPHER_CTX_free(ctx);
	EVP_CIPHER_free(type);
	return cipher->ctx != NULL;
}

/** The key of nonce.salt: the first block of HKDF-Expand (RFC 5869) with SHA-512, whose info is a label and the salt. */
static bool
key_set(struct seal_cipher *cipher)
{
	uint8_t info[sizeof(KEY_LABEL) + SEAL_SALT_BYTES + 1], key[EVP_MAX_MD_SIZE];

	D_ASSERT(cipher->type < ARRAY_NR(cipher_names) && cipher_names[cipher->type] != NULL);
	memcpy(info, KEY_LABEL, sizeof(KEY_LABEL));
	memcpy(info + sizeof(KEY_LABEL), cipher->nonce.salt, SEAL_SALT_BYTES);
	info[sizeof(info) - 1] = 1;
	cipher->keyed = (cipher->ctx != NULL || ctx_make(cipher)) &&
			HMAC(EVP_sha512(), cipher->key, SEAL_KEY_BYTES, info, sizeof(info), key, NULL) != NULL &&
			EVP_CipherInit_ex2(cipher->ctx, NULL, key, NULL, -1, NULL) == 1;
	OPENSSL_cleanse(key, sizeof(key));
	return cipher->keyed;
}

/** @step: of a long payload under AES-XTS. AES-GCM takes the first 12 bytes. */
static bool
iv_set(struct seal_cipher *cipher, uint32_t step)
{
	uint32_t iv[4] = {cipher->nonce.number, step};

	return EVP_CipherInit_ex2(cipher->ctx, NULL, NULL, (uint8_t *)iv, -1, NULL) == 1;
}

static bool
authenticate(struct seal_cipher *cipher, const struct seal_place *place, const struct seal *seal)
{
	uint64_t head[4] = {place->oid.lo, place->oid.hi, place->dkey->iov_len, place->akey->iov_len};
	int      got;

	return EVP_CipherUpdate(cipher->ctx, NULL, &got, (uint8_t *)head, sizeof(head)) == 1 &&
	       EVP_CipherUpdate(cipher->ctx, NULL, &got, (const uint8_t *)seal, sizeof(*seal)) == 1 &&
	       EVP_CipherUpdate(cipher->ctx, NULL, &got, place->dkey->iov_buf, (int)place->dkey->iov_len) == 1 &&
	       EVP_CipherUpdate(cipher->ctx, NULL, &got, place->akey->iov_buf, (int)place->akey->iov_len) == 1;
}

static bool
transform(struct seal_cipher *cipher, const struct seal_place *place, const struct seal *seal, const uint8_t *src, uint8_t *dst)
{
	bool gcm = seal_cipher_is_gcm(cipher->type);
	bool ok = !gcm || (iv_set(cipher, 0) && authenticate(cipher, place, seal));

	D_ASSERT(cipher->keyed && seal->cipher == cipher->type);
	for (uint32_t at = 0, bytes; ok && at < seal->stored_bytes; at += bytes) {
		int got;

		bytes = seal->stored_bytes - at;
		if (bytes >= STEP_BYTES + SEAL_PADDED_BYTES)
			bytes = STEP_BYTES;
		ok = (gcm || iv_set(cipher, at / STEP_BYTES)) &&
		     EVP_CipherUpdate(cipher->ctx, dst + at, &got, src + at, (int)bytes) == 1;
	}
	return ok;
}

int
seal_encrypt(struct seal_cipher *cipher, const struct seal_place *place, struct seal *seal, const void *src, void *dst)
{
	uint8_t nothing[1];
	int     got;

	D_ASSERT(cipher->encrypts);
	if (cipher->keyed && cipher->nonce.number < UINT32_MAX) {
		cipher->nonce.number++;
	} else {
		cipher->nonce.number = 0;
		if (RAND_bytes(cipher->nonce.salt, SEAL_SALT_BYTES) != 1 || !key_set(cipher))
			return failed(cipher);
	}
	memcpy(seal->tail, &cipher->nonce, sizeof(cipher->nonce));
	if (!transform(cipher, place, seal, src, dst))
		return failed(cipher);
	if (seal_cipher_is_gcm(cipher->type) &&
	    (EVP_CipherFinal_ex(cipher->ctx, nothing, &got) != 1 ||
	     EVP_CIPHER_CTX_ctrl(cipher->ctx, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG_BYTES, seal->tail + sizeof(cipher->nonce)) != 1))
		return failed(cipher);
	return 0;
}

int
seal_decrypt(struct seal_cipher *cipher, const struct seal_place *place, const struct seal *seal, const void *src, void *dst)
{
	bool    same_salt = cipher->keyed && memcmp(cipher->nonce.salt, seal->tail, SEAL_SALT_BYTES) == 0;
	uint8_t tag[SEAL_TAG_BYTES];
	int     got;

	D_ASSERT(!cipher->encrypts);
	memcpy(&cipher->nonce, seal->tail, sizeof(cipher->nonce));
	if ((!same_salt && !key_set(cipher)) || !transform(cipher, place, seal, src, dst))
		return failed(cipher);
	if (!seal_cipher_is_gcm(cipher->type))
		return 0;
	memcpy(tag, seal->tail + sizeof(cipher->nonce), sizeof(tag));
	if (EVP_CIPHER_CTX_ctrl(cipher->ctx, EVP_CTRL_AEAD_SET_TAG, sizeof(tag), tag) != 1)
		return failed(cipher);
	return EVP_CipherFinal_ex(cipher->ctx, tag, &got) == 1 ? 0 : -DER_CSUM;
}
