/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The cryptography of server-side encryption, all from OpenSSL.
 *
 * Each object has a random data key, and its bytes are encrypted with AES-256 in counter mode. The ciphertext is therefore as long
 * as the content, and any range can be decrypted alone. An object that is stored in one request begins with the counter 0. Each
 * upload of a part draws a random first counter, so a part that is uploaded twice never reuses a key stream.
 *
 * The data key is stored only in wrapped form (AES key wrap, RFC 3394). The wrapping key is derived by HMAC-SHA-256 from a secret:
 * a line of the gateway's key file, or the customer's key. Unwrapping with another secret fails, which is how a key is verified.
 */
#pragma once

#include "base/util.h"

#define S3_CIPHER_KEY_BYTES 32
#define S3_CIPHER_IV_BYTES  16
#define S3_WRAPPED_TEXT     (2 * (S3_CIPHER_KEY_BYTES + 8) + 1)
#define S3_KEYRING_MAX      64

struct s3_cipher_key {
	uint8_t bytes[S3_CIPHER_KEY_BYTES];
};

/** The first counter of a key stream. */
struct s3_cipher_iv {
	uint8_t bytes[S3_CIPHER_IV_BYTES];
};

/** The wrapping keys of a gateway. The first wraps new data keys, and the others serve objects that were stored earlier. */
struct s3_keyring {
	struct s3_cipher_key keys[S3_KEYRING_MAX];
	unsigned             nr;
};

/** Reads the text of a key file, which has one secret on each line. false: @why says what is wrong. */
bool s3_keyring_parse(const char *text, size_t len, struct s3_keyring *ret_ring, char *why, size_t why_bytes) MUST_CHECK;
bool s3_keyring_load(const char *path, struct s3_keyring *ret_ring, char *why, size_t why_bytes) MUST_CHECK;

/* The following functions return false if OpenSSL fails. */

bool s3_cipher_derive(const void *secret, size_t len, struct s3_cipher_key *ret_wrapping) MUST_CHECK;
/** Draws a data key, and wraps it. @ret_wrapped gets hexadecimal digits. */
bool s3_cipher_new_key(const struct s3_cipher_key *wrapping, struct s3_cipher_key *ret_key,
		       char ret_wrapped[S3_WRAPPED_TEXT]) MUST_CHECK;
/** Also false if @wrapped is damaged, or if another key has wrapped it. */
bool s3_cipher_unwrap(const struct s3_cipher_key *wrapping, const char *wrapped, struct s3_cipher_key *ret_key) MUST_CHECK;
/** Replaces an MD5 in hexadecimal by 32 digits that confirm no guess of the content to someone who lacks the data @key. */
bool s3_cipher_hide_md5(const struct s3_cipher_key *key, char hex[33]) MUST_CHECK;
bool s3_cipher_new_iv(struct s3_cipher_iv *ret_iv) MUST_CHECK;
/** Encrypts or decrypts @len bytes in place. They are at @offset in the key stream that begins with @iv. */
bool s3_cipher_apply(const struct s3_cipher_key *key, const struct s3_cipher_iv *iv, uint64_t offset, void *data,
		     size_t len) MUST_CHECK;
