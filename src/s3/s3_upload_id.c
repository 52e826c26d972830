/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_upload_id.h"

#include <string.h>
#include <uuid/uuid.h>

#include "s3/s3_text.h"

#define UUID_LEN 36

/** Writes the beginning of an ID, and then @end. A dot sorts before all digits, so a key comes before the longer ones. */
static void
write_stem(const char *key, size_t len, const char *end, char ret_text[S3_UPLOAD_BYTES])
{
	char *digits = stpcpy(ret_text, S3_UPLOAD_ID_LEAST);

	len = MIN_OF(len, (size_t)S3_UPLOAD_STEM_BYTES);
	s3_hex((const uint8_t *)key, len, digits);
	strcpy(digits + 2 * len, end);
}

void
s3_upload_id_make(const char *key, char ret_id[S3_UPLOAD_BYTES])
{
	uuid_t uuid;

	write_stem(key, strlen(key), ".", ret_id);
	uuid_generate(uuid);
	uuid_unparse_lower(uuid, ret_id + strlen(ret_id));
}

bool
s3_upload_id_is_valid(const char *id)
{
	uuid_t uuid;

	if (id[0] == S3_UPLOAD_ID_LEAST[0]) {
		size_t digit_nr = strspn(id + 1, "0123456789abcdef");

		if (digit_nr > 2 * (size_t)S3_UPLOAD_STEM_BYTES || id[1 + digit_nr] != '.')
			return false;
		id += digit_nr + 2;
	}
	return strlen(id) == UUID_LEN && uuid_parse(id, uuid) == 0;
}

bool
s3_upload_id_orders(const char *key, const char *id)
{
	char stem[S3_UPLOAD_BYTES];

	write_stem(key, strlen(key), ".", stem);
	return strlen(key) < S3_UPLOAD_STEM_BYTES && s3_upload_id_is_valid(id) && strncmp(id, stem, strlen(stem)) == 0;
}

void
s3_upload_id_least(const char *key, char ret_bound[S3_UPLOAD_BYTES])
{
	write_stem(key, strlen(key), "", ret_bound);
}

void
s3_upload_id_behind_key(const char *key, char ret_bound[S3_UPLOAD_BYTES])
{
	write_stem(key, strlen(key), "/", ret_bound); /* the character behind the dot */
}

void
s3_upload_id_behind_prefix(const char *prefix, size_t len, char ret_bound[S3_UPLOAD_BYTES])
{
	write_stem(prefix, len, "g", ret_bound); /* the character behind the digits */
}
