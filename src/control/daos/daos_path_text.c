/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_path_text.h"

#include <stdlib.h>
#include <string.h>

char *
path_escape(const char *path, bool is_ascii)
{
	char *text = malloc(4 * strlen(path) + 1), *at = text;

	if (text == NULL)
		return NULL;
	for (const unsigned char *c = (const unsigned char *)path; *c != '\0'; c++) {
		if (*c < ' ' || *c == '\\' || *c == 127 || (is_ascii && *c > 127))
			at += sprintf(at, "\\%03o", *c);
		else
			*at++ = (char)*c;
	}
	*at = '\0';
	return text;
}

int
json_path_set(json_t *row, const char *key, const char *path)
{
	json_t *plain = path == NULL ? json_null() : json_string(path);
	char   *escaped, escaped_key[64];
	int     rc;

	if (plain != NULL)
		return json_object_set_new(row, key, plain);
	snprintf(escaped_key, sizeof(escaped_key), "escaped_%s", key);
	escaped = path_escape(path, true);
	rc = json_object_set_new(row, key, json_null()) | json_object_set_new(row, escaped_key, json_string(escaped));
	free(escaped);
	return rc;
}
