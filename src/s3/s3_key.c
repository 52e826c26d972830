/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_key.h"

#include <string.h>

#define SELF_LEN   (sizeof(S3_NAME_SELF) - 1)
#define ESCAPE_LEN (sizeof(S3_NAME_ESCAPE) - 1)

static_assert(ESCAPE_LEN + S3_CHUNK_MAX <= S3_NAME_MAX, "a chunk fits into a name");

enum s3_code
s3_key_validate(const char *key)
{
	if (key[0] == '\0')
		return S3_INVALID_KEY;
	return strnlen(key, S3_KEY_MAX + 1) > S3_KEY_MAX ? S3_KEY_TOO_LONG : S3_OK;
}

bool
s3_name_is_plain(const char *text, size_t len, bool in_root)
{
	if (len > S3_NAME_MAX || (len <= 2 && memcmp(text, "..", len) == 0))
		return false;
	if (in_root && len == strlen(S3_NAME_HIDDEN) && memcmp(text, S3_NAME_HIDDEN, len) == 0)
		return false;
	return len < SELF_LEN || memcmp(text, S3_NAME_SELF, SELF_LEN) != 0;
}

/** The length of the first chunk of a component of @len bytes. A chunk does not end inside a UTF-8 character. */
static size_t
chunk_len_of(const char *text, size_t len)
{
	size_t chunk = S3_CHUNK_MAX;

	if (len <= chunk)
		return len;
	while (chunk > S3_CHUNK_MIN && ((unsigned char)text[chunk] & 0xc0) == 0x80)
		chunk--;
	return chunk;
}

/** Writes the names of one component, and returns their end. */
static char *
component_encode(const char *text, size_t len, bool in_root, char *out)
{
	while (!s3_name_is_plain(text, len, in_root)) {
		size_t chunk = chunk_len_of(text, len);

		out = mempcpy(mempcpy(out, S3_NAME_ESCAPE, ESCAPE_LEN), text, chunk);
		if (chunk < S3_CHUNK_MIN)
			return out;
		*out++ = '/';
		text += chunk;
		len -= chunk;
		in_root = false;
	}
	return mempcpy(out, text, len);
}

void
s3_key_to_path(const char *key, char ret_path[S3_PATH_BYTES])
{
	char *out = ret_path;

	for (const char *p = key;; p++) {
		size_t len = strcspn(p, "/");

		out = component_encode(p, len, p == key, out);
		p += len;
		*out++ = *p;
		if (*p == '\0')
			return;
	}
}

enum s3_name_kind
s3_name_decode(const char *name, const char **ret_text)
{
	*ret_text = name;
	if (strncmp(name, S3_NAME_SELF, SELF_LEN) != 0)
		return S3_NAME_IS_PLAIN;
	*ret_text = name + SELF_LEN;
	if (name[SELF_LEN] == '\0')
		return S3_NAME_IS_SELF;
	if (strncmp(name, S3_NAME_ESCAPE, ESCAPE_LEN) != 0)
		return S3_NAME_IS_INVALID;
	*ret_text = name + ESCAPE_LEN;
	return strlen(*ret_text) < S3_CHUNK_MIN ? S3_NAME_IS_ESCAPED : S3_NAME_IS_CHUNK;
}

/** Decodes the first @path_len bytes of @path name by name. Returns false if a name or the key is too long. */
static bool
names_decode(const char *path, size_t path_len, char ret_key[S3_KEY_MAX + 1])
{
	size_t key_len = 0;

	for (const char *p = path;; p++) {
		size_t            len = strcspn(p, "/");
		char              name[S3_NAME_MAX + 1];
		const char       *text;
		enum s3_name_kind kind;
		bool              is_last = p + len == path + path_len, has_slash;

		if (len > S3_NAME_MAX)
			return false;
		*(char *)mempcpy(name, p, len) = '\0';
		kind = s3_name_decode(name, &text);
		has_slash = !is_last && kind != S3_NAME_IS_CHUNK;
		if (key_len + strlen(text) + has_slash > S3_KEY_MAX)
			return false;
		key_len = (size_t)(stpcpy(stpcpy(ret_key + key_len, text), has_slash ? "/" : "") - ret_key);
		if (is_last)
			return true;
		p += len;
	}
}

bool
s3_path_to_key(const char *path, char ret_key[S3_KEY_MAX + 1])
{
	const char *slash = strrchr(path, '/');
	size_t      len = slash != NULL && strcmp(slash + 1, S3_NAME_SELF) == 0 ? (size_t)(slash - path) : strlen(path);
	char        again[S3_PATH_BYTES];

	if (!names_decode(path, len, ret_key) || ret_key[0] == '\0')
		return false;
	s3_key_to_path(ret_key, again); /* each key has one path, so other spellings of it are not valid */
	return strlen(again) == len && memcmp(again, path, len) == 0;
}
