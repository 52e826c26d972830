/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: any text as an S3 key, and as the path of a file that a user of a mount has created in a bucket. */
#include <stdlib.h>
#include <string.h>

#include "fuzz_replay.h"
#include "s3/s3_key.h"

void
fuzz_start(void)
{
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);
	char  key[S3_KEY_MAX + 1], path[S3_PATH_BYTES];

	if (text == NULL)
		return 0;
	if (s3_key_validate(text) == S3_OK) {
		s3_key_to_path(text, path);
		if (!s3_path_to_key(path, key) || strcmp(key, text) != 0)
			abort();
	}
	if (s3_path_to_key(text, key)) {
		if (s3_key_validate(key) != S3_OK)
			abort();
		s3_key_to_path(key, path);
		if (strncmp(text, path, strlen(path)) != 0)
			abort();
		if (text[strlen(path)] != '\0' && strcmp(text + strlen(path), "/" S3_NAME_SELF) != 0)
			abort();
	}
	free(text);
	return 0;
}
