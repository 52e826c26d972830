/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The keys of a channel, and the protection of its messages by AES-256-GCM. Each direction has its own key, and the message's
 * sequence number is the nonce. The tail is authenticated but never encrypted. The body is always authenticated, and is encrypted
 * if the security level asks for that.
 */
#include <daos_errno.h>
#include "na/auth/na_secure_int.h"

#define NONCE_BYTES        12
#define TAIL_COVERED_BYTES ((int)offsetof(struct secure_tail, tag))

/** A part of the nonce. It keeps a staging buffer apart from the message that offers it. */
enum nonce_use { NONCE_OF_MESSAGE, NONCE_OF_OFFER };

static bool
cipher_make(const uint8_t key[NA_KEY_BYTES], bool sends, EVP_CIPHER_CTX **ret_cipher)
{
	EVP_CIPHER_CTX_free(*ret_cipher);
	*ret_cipher = EVP_CIPHER_CTX_new();
	return *ret_cipher != NULL && EVP_CipherInit_ex(*ret_cipher, EVP_aes_256_gcm(), NULL, key, NULL, sends) == 1;
}

int
secure_keys_set(struct secure_channel *ch, const uint8_t send_key[NA_KEY_BYTES], const uint8_t recv_key[NA_KEY_BYTES])
{
	return cipher_make(send_key, true, &ch->send_cipher) && cipher_make(recv_key, false, &ch->recv_cipher) ? 0 : -DER_NOMEM;
}

static bool
nonce_set(EVP_CIPHER_CTX *cipher, uint64_t seq, enum nonce_use use)
{
	uint8_t nonce[NONCE_BYTES] = {[sizeof(seq)] = use};

	memcpy(nonce, &seq, sizeof(seq));
	return EVP_CipherInit_ex(cipher, NULL, NULL, NULL, nonce, -1) == 1;
}

/** Sets the nonce and authenticates the tail. */
static bool
cipher_begin(EVP_CIPHER_CTX *cipher, const struct secure_tail *tail)
{
	int len;

	return nonce_set(cipher, tail->seq, NONCE_OF_MESSAGE) &&
	       EVP_CipherUpdate(cipher, NULL, &len, (const uint8_t *)tail, TAIL_COVERED_BYTES) == 1;
}

static bool
tag_make(EVP_CIPHER_CTX *cipher, uint8_t ret_tag[SECURE_TAG_BYTES])
{
	uint8_t none[1];
	int     len;

	return EVP_CipherFinal_ex(cipher, none, &len) == 1 &&
	       EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, SECURE_TAG_BYTES, ret_tag) == 1;
}

static bool
tag_matches(EVP_CIPHER_CTX *cipher, const uint8_t tag[SECURE_TAG_BYTES])
{
	uint8_t none[1];
	int     len;

	return EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, SECURE_TAG_BYTES, (void *)tag) == 1 &&
	       EVP_CipherFinal_ex(cipher, none, &len) == 1;
}

/** Passes bytes of the body through the cipher, from @from to @to. Both may be the same address. */
static bool
cipher_update(EVP_CIPHER_CTX *cipher, bool encrypt, char *to, const void *from, uint32_t bytes)
{
	int len;

	if (bytes == 0)
		return true;
	if (encrypt)
		return EVP_CipherUpdate(cipher, (uint8_t *)to, &len, from, (int)bytes) == 1;
	if (to != from)
		memcpy(to, from, bytes); /* Copy first, because the application may be changing its buffer. */
	return EVP_CipherUpdate(cipher, NULL, &len, (const uint8_t *)to, (int)bytes) == 1;
}

int
secure_protect(EVP_CIPHER_CTX *cipher, bool encrypt, struct secure_tail *tail, struct na_msg *msg, struct secure_source first)
{
	char *rest = msg->data + first.bytes;
	bool  done = cipher_begin(cipher, tail) && cipher_update(cipher, encrypt, msg->data, first.src, first.bytes) &&
		    cipher_update(cipher, encrypt, rest, rest, msg->len - first.bytes) && tag_make(cipher, tail->tag);

	return done ? 0 : -DER_NOMEM;
}

bool
secure_verify(EVP_CIPHER_CTX *cipher, bool encrypt, const struct secure_tail *tail, struct na_msg *msg)
{
	return cipher_begin(cipher, tail) && cipher_update(cipher, encrypt, msg->data, msg->data, msg->len) &&
	       tag_matches(cipher, tail->tag);
}

int
secure_offer_encrypt(EVP_CIPHER_CTX *cipher, struct secure_offer *offer, void *to, const void *from)
{
	bool done = nonce_set(cipher, offer->seq, NONCE_OF_OFFER) && cipher_update(cipher, true, to, from, offer->piece.bytes) &&
		    tag_make(cipher, offer->tag);

	return done ? 0 : -DER_NOMEM;
}

bool
secure_offer_decrypt(EVP_CIPHER_CTX *cipher, const struct secure_offer *offer, void *to, const void *from)
{
	if (nonce_set(cipher, offer->seq, NONCE_OF_OFFER) && cipher_update(cipher, true, to, from, offer->piece.bytes) &&
	    tag_matches(cipher, offer->tag))
		return true;
	memset(to, 0, offer->piece.bytes);
	return false;
}
