/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_cipher.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "s3/s3_text.h"

#define WRAP_LABEL     "daos s3 data key"
#define WRAPPED_BYTES  (S3_CIPHER_KEY_BYTES + 8)
#define SECRET_MIN     32u
#define KEY_FILE_BYTES 16384
#define BLOCK_BYTES    16u
#define STEP_BYTES     ((size_t)1 << 30) /* OpenSSL counts in an int */

/* ---- keys ---- */

bool
s3_cipher_derive(const void *secret, size_t len, struct s3_cipher_key *ret_wrapping)
{
	return HMAC(EVP_sha256(), secret, (int)len, (const uint8_t *)WRAP_LABEL, strlen(WRAP_LABEL), ret_wrapping->bytes, NULL) !=
	       NULL;
}

/** Wraps S3_CIPHER_KEY_BYTES, or unwraps WRAPPED_BYTES. */
static bool
run_key_wrap(const struct s3_cipher_key *wrapping, const uint8_t *from, int from_bytes, uint8_t to[WRAPPED_BYTES])
{
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	int             wraps = from_bytes == S3_CIPHER_KEY_BYTES, got = 0;
	bool            good = ctx != NULL && EVP_CipherInit_ex(ctx, EVP_aes_256_wrap(), NULL, wrapping->bytes, NULL, wraps) == 1;

	good = good && EVP_CipherUpdate(ctx, to, &got, from, from_bytes) == 1;
	EVP_CIPHER_CTX_free(ctx);
	return good && got == (wraps ? WRAPPED_BYTES : S3_CIPHER_KEY_BYTES);
}

bool
s3_cipher_new_key(const struct s3_cipher_key *wrapping, struct s3_cipher_key *ret_key, char ret_wrapped[S3_WRAPPED_TEXT])
{
	uint8_t wrapped[WRAPPED_BYTES];

	if (RAND_priv_bytes(ret_key->bytes, S3_CIPHER_KEY_BYTES) != 1 ||
	    !run_key_wrap(wrapping, ret_key->bytes, S3_CIPHER_KEY_BYTES, wrapped))
		return false;
	s3_hex(wrapped, sizeof(wrapped), ret_wrapped);
	return true;
}

bool
s3_cipher_unwrap(const struct s3_cipher_key *wrapping, const char *wrapped, struct s3_cipher_key *ret_key)
{
	uint8_t bytes[WRAPPED_BYTES], key[WRAPPED_BYTES];
	bool    good = wrapped != NULL && strlen(wrapped) == S3_WRAPPED_TEXT - 1 && s3_unhex(wrapped, bytes, sizeof(bytes));

	good = good && run_key_wrap(wrapping, bytes, WRAPPED_BYTES, key);
	if (good)
		memcpy(ret_key->bytes, key, S3_CIPHER_KEY_BYTES);
	OPENSSL_cleanse(key, sizeof(key));
	return good;
}

bool
s3_cipher_hide_md5(const struct s3_cipher_key *key, char hex[33])
{
	uint8_t mac[EVP_MAX_MD_SIZE];

	if (HMAC(EVP_sha256(), key->bytes, S3_CIPHER_KEY_BYTES, (const uint8_t *)hex, strlen(hex), mac, NULL) == NULL)
		return false;
	s3_hex(mac, 16, hex);
	return true;
}

/* ---- the key file ---- */

/** Returns NULL, or what is wrong with the line. */
static const char *
add_secret(struct s3_keyring *ring, const char *line, size_t len)
{
	while (len > 0 && (line[len - 1] == '\r' || line[len - 1] == ' ' || line[len - 1] == '\t'))
		len--;
	if (len == 0 || line[0] == '#')
		return NULL;
	for (size_t i = 0; i < len; i++)
		if (line[i] <= ' ' || line[i] > '~')
			return "a secret consists of printable ASCII characters, without spaces";
	if (len < SECRET_MIN)
		return "a secret has at least 32 characters";
	if (ring->nr == S3_KEYRING_MAX)
		return "the file can have at most 64 secrets";
	return s3_cipher_derive(line, len, &ring->keys[ring->nr++]) ? NULL : "OpenSSL cannot derive a key";
}

bool
s3_keyring_parse(const char *text, size_t len, struct s3_keyring *ret_ring, char *why, size_t why_bytes)
{
	static const char hint[] = "`openssl rand -hex 32` makes a secret";
	unsigned          line_nr = 1;

	ret_ring->nr = 0;
	for (size_t at = 0; at < len; line_nr++) {
		const char *end = memchr(text + at, '\n', len - at);
		size_t      line_len = end == NULL ? len - at : (size_t)(end - text) - at;
		const char *wrong = add_secret(ret_ring, text + at, line_len);

		if (wrong != NULL) {
			snprintf(why, why_bytes, "line %u: %s; %s", line_nr, wrong, hint);
			return false;
		}
		at += line_len + 1;
	}
	if (ret_ring->nr == 0)
		snprintf(why, why_bytes, "the file has no secret; %s", hint);
	return ret_ring->nr > 0;
}

bool
s3_keyring_load(const char *path, struct s3_keyring *ret_ring, char *why, size_t why_bytes)
{
	char    text[KEY_FILE_BYTES + 1];
	int     fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t got = fd < 0 ? -1 : 1;
	size_t  len = 0;
	bool    good = false;

	while (got > 0 && len < sizeof(text)) { /* without stdio, whose buffers are not wiped */
		got = read(fd, text + len, sizeof(text) - len);
		len += got > 0 ? (size_t)got : 0;
	}
	if (got < 0)
		snprintf(why, why_bytes, "%s", strerror(errno));
	else if (len > KEY_FILE_BYTES)
		snprintf(why, why_bytes, "the file has more than %d bytes", KEY_FILE_BYTES);
	else
		good = s3_keyring_parse(text, len, ret_ring, why, why_bytes);
	if (fd >= 0)
		close(fd);
	OPENSSL_cleanse(text, sizeof(text));
	return good;
}

/* ---- data ---- */

bool
s3_cipher_new_iv(struct s3_cipher_iv *ret_iv)
{
	return RAND_bytes(ret_iv->bytes, S3_CIPHER_IV_BYTES) == 1;
}

/** The counter is a big-endian number of 128 bits, which wraps around. */
static struct s3_cipher_iv
advance_counter(struct s3_cipher_iv counter, uint64_t block_nr)
{
	for (unsigned i = S3_CIPHER_IV_BYTES; i-- > 0; block_nr >>= 8) {
		block_nr += counter.bytes[i];
		counter.bytes[i] = (uint8_t)block_nr;
	}
	return counter;
}

bool
s3_cipher_apply(const struct s3_cipher_key *key, const struct s3_cipher_iv *iv, uint64_t offset, void *data, size_t len)
{
	struct s3_cipher_iv counter = advance_counter(*iv, offset / BLOCK_BYTES);
	EVP_CIPHER_CTX     *ctx = EVP_CIPHER_CTX_new();
	uint8_t             skipped[BLOCK_BYTES] = {0}, *bytes = data;
	int                 got;
	bool                good = ctx != NULL && EVP_EncryptInit_ex(ctx, EVP_aes_256_ctr(), NULL, key->bytes, counter.bytes) == 1;

	if (good && offset % BLOCK_BYTES != 0)
		good = EVP_EncryptUpdate(ctx, skipped, &got, skipped, (int)(offset % BLOCK_BYTES)) == 1;
	for (size_t at = 0; good && at < len; at += STEP_BYTES)
		good = EVP_EncryptUpdate(ctx, bytes + at, &got, bytes + at, (int)MIN_OF(len - at, STEP_BYTES)) == 1;
	EVP_CIPHER_CTX_free(ctx);
	return good;
}
