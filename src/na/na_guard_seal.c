/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The keys of a channel, and its messages under AES-256-GCM. Each direction has a key of its own and counts its messages, and that
 * number is the nonce. The tail is always in clear and covered by the tag; the body is encrypted, or only covered as well.
 */
#include <daos_errno.h>
#include <openssl/crypto.h>
#include "na/na_guard_int.h"

#define NONCE_BYTES        12
#define TAIL_COVERED_BYTES ((int)offsetof(struct guard_tail, tag))

static int
cipher_make(const uint8_t master[NA_KEY_BYTES], const char *purpose, bool seals, EVP_CIPHER_CTX **ret_cipher)
{
	uint8_t key[NA_KEY_BYTES];
	int     rc = na_hmac(master, purpose, strlen(purpose), key);

	EVP_CIPHER_CTX_free(*ret_cipher);
	*ret_cipher = EVP_CIPHER_CTX_new();
	if (rc == 0 && (*ret_cipher == NULL || EVP_CipherInit_ex(*ret_cipher, EVP_aes_256_gcm(), NULL, key, NULL, seals) != 1))
		rc = -DER_NOMEM;
	OPENSSL_cleanse(key, sizeof(key));
	return rc;
}

int
guard_keys_set(struct guard_channel *ch, const uint8_t key[NA_KEY_BYTES], const struct guard_greeting *hello,
	       const struct guard_greeting *welcome, uint8_t ret_mac[NA_KEY_BYTES])
{
	struct guard_greeting both[2] = {*hello, *welcome};
	uint8_t               master[NA_KEY_BYTES];
	int                   rc = na_hmac(key, both, sizeof(both) - sizeof(both[1].mac), master);

	if (rc == 0)
		rc = cipher_make(master, "from the caller", ch->calls, ch->calls ? &ch->seal : &ch->open);
	if (rc == 0)
		rc = cipher_make(master, "to the caller", !ch->calls, ch->calls ? &ch->open : &ch->seal);
	if (rc == 0)
		rc = na_hmac(master, "welcome", strlen("welcome"), ret_mac);
	OPENSSL_cleanse(master, sizeof(master));
	return rc;
}

/** Set the nonce, and cover the tail. */
static bool
cipher_begin(EVP_CIPHER_CTX *cipher, const struct guard_tail *tail)
{
	uint8_t nonce[NONCE_BYTES] = {0};
	int     len;

	memcpy(nonce, &tail->seq, sizeof(tail->seq));
	return EVP_CipherInit_ex(cipher, NULL, NULL, NULL, nonce, -1) == 1 &&
	       EVP_CipherUpdate(cipher, NULL, &len, (const uint8_t *)tail, TAIL_COVERED_BYTES) == 1;
}

/** Bytes of the body, from @from to @to, which may be the same. */
static bool
cipher_pass(EVP_CIPHER_CTX *cipher, bool encrypt, char *to, const void *from, uint32_t bytes)
{
	int len;

	if (bytes == 0)
		return true;
	if (encrypt)
		return EVP_CipherUpdate(cipher, (uint8_t *)to, &len, from, (int)bytes) == 1;
	if (to != from)
		memcpy(to, from, bytes); /* first: the program may be changing its buffer */
	return EVP_CipherUpdate(cipher, NULL, &len, (const uint8_t *)to, (int)bytes) == 1;
}

int
guard_seal(EVP_CIPHER_CTX *cipher, bool encrypt, struct guard_tail *tail, struct na_msg *msg, struct guard_source first)
{
	char   *rest = msg->data + first.bytes;
	uint8_t none[1];
	int     len;
	bool    sealed = cipher_begin(cipher, tail) && cipher_pass(cipher, encrypt, msg->data, first.src, first.bytes) &&
		      cipher_pass(cipher, encrypt, rest, rest, msg->len - first.bytes) &&
		      EVP_CipherFinal_ex(cipher, none, &len) == 1 &&
		      EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, GUARD_TAG_BYTES, tail->tag) == 1;

	return sealed ? 0 : -DER_NOMEM;
}

bool
guard_unseal(EVP_CIPHER_CTX *cipher, bool encrypt, const struct guard_tail *tail, struct na_msg *msg)
{
	uint8_t none[1];
	int     len;

	return cipher_begin(cipher, tail) && cipher_pass(cipher, encrypt, msg->data, msg->data, msg->len) &&
	       EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, GUARD_TAG_BYTES, (void *)tail->tag) == 1 &&
	       EVP_CipherFinal_ex(cipher, none, &len) == 1;
}
