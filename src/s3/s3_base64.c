/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_base64.h"

#include <openssl/evp.h>
#include <stdlib.h>

#define PIECE_BYTES 48 /* a multiple of 3, so that only the last piece is padded */

void
s3_base64_encode(struct s3_text *out, const void *data, size_t len)
{
	unsigned char text[PIECE_BYTES / 3 * 4 + 1];

	for (size_t at = 0; at < len; at += PIECE_BYTES) {
		int nr = EVP_EncodeBlock(text, (const unsigned char *)data + at, (int)MIN_OF(len - at, (size_t)PIECE_BYTES));

		s3_text_add(out, text, (size_t)nr);
	}
}

bool
s3_base64_decode(struct s3_text *out, const char *text, size_t len)
{
	EVP_ENCODE_CTX *ctx = EVP_ENCODE_CTX_new();
	unsigned char  *bytes = malloc(len + 4);
	int             nr = 0, last_nr = 0;
	bool            good = ctx != NULL && bytes != NULL && len <= INT32_MAX;

	if (good) {
		EVP_DecodeInit(ctx);
		good = EVP_DecodeUpdate(ctx, bytes, &nr, (const unsigned char *)text, (int)len) >= 0 &&
		       EVP_DecodeFinal(ctx, bytes + nr, &last_nr) == 1;
	}
	if (good)
		s3_text_add(out, bytes, (size_t)nr + (size_t)last_nr);
	free(bytes);
	EVP_ENCODE_CTX_free(ctx);
	return good && !out->failed;
}
