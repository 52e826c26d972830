/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_backup_key.h"

#include <daos_errno.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <string.h>

#include "seal/seal_key.h"

#define NONCE_BYTES 12
#define TAG_BYTES   16
static_assert(NONCE_BYTES + TAG_BYTES == BACKUP_TRAILER_BYTES, "the trailer");

static bool
container_of_backup(const json_t *desc, uuid_t ret_uuid)
{
	const char *text = json_string_value(json_object_get(desc, "container"));

	return text != NULL && uuid_parse(text, ret_uuid) == 0;
}

int
backup_key_create(json_t *desc, struct backup_key *ret_key)
{
	struct seal_secret secret = seal_secret_of_env();
	struct seal_conf   conf = {0};
	char               hex[2 * SEAL_WRAPPED_BYTES + 1];
	uuid_t             cont;
	int                rc = container_of_backup(desc, cont) ? seal_key_create(&secret, cont, &conf) : -DER_MISC;

	if (rc != 0)
		return rc;
	if (OPENSSL_buf2hexstr_ex(hex, sizeof(hex), NULL, conf.wrapped, sizeof(conf.wrapped), '\0') != 1 ||
	    json_object_set_new(desc, "key", json_string(hex)) != 0)
		return -DER_MISC;
	return backup_key_open(desc, ret_key);
}

int
backup_key_open(const json_t *desc, struct backup_key *ret_key)
{
	struct seal_secret secret = seal_secret_of_env();
	struct seal_conf   conf = {0};
	const json_t      *hex = json_object_get(desc, "key");
	size_t             bytes = 0;
	uuid_t             cont;

	ret_key->is_set = hex != NULL;
	if (hex == NULL)
		return 0;
	if (!json_is_string(hex) || !container_of_backup(desc, cont) ||
	    OPENSSL_hexstr2buf_ex(conf.wrapped, sizeof(conf.wrapped), &bytes, json_string_value(hex), '\0') != 1 ||
	    bytes != sizeof(conf.wrapped))
		return -DER_IO;
	return seal_key_unwrap(&secret, cont, &conf, ret_key->bytes);
}

void
backup_key_wipe(struct backup_key *key)
{
	OPENSSL_cleanse(key, sizeof(*key));
}

static bool
gcm_run(const struct backup_key *key, const char *name, uint8_t *buf, size_t bytes, bool encrypts)
{
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	uint8_t        *nonce = buf + bytes, *tag = nonce + NONCE_BYTES, nothing[1];
	int             got;
	bool            ok = ctx != NULL && EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, key->bytes, nonce, encrypts) == 1;

	ok = ok && EVP_CipherUpdate(ctx, NULL, &got, (const uint8_t *)name, (int)strlen(name)) == 1;
	ok = ok && EVP_CipherUpdate(ctx, buf, &got, buf, (int)bytes) == 1;
	ok = ok && (encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1);
	ok = ok && EVP_CipherFinal_ex(ctx, nothing, &got) == 1;
	ok = ok && (!encrypts || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1);
	EVP_CIPHER_CTX_free(ctx);
	return ok;
}

bool
backup_encrypt(const struct backup_key *key, const char *name, void *buf, size_t bytes)
{
	return RAND_bytes((uint8_t *)buf + bytes, NONCE_BYTES) == 1 && gcm_run(key, name, buf, bytes, true);
}

bool
backup_decrypt(const struct backup_key *key, const char *name, void *buf, size_t bytes)
{
	return gcm_run(key, name, buf, bytes, false);
}
