/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_file.h"

#include <daos_errno.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/file.h"

const char *
db_str(const json_t *obj, const char *key)
{
	const char *text = json_string_value(json_object_get(obj, key));

	return text ? text : "";
}

uint64_t
db_int(const json_t *obj, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(obj, key));
}

/* ---- files ---- */

static int
write_synced(const char *path, const char *text)
{
	size_t len = strlen(text), done = 0;
	int    fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	int    rc = 0;

	if (fd < 0)
		return errno == ENOSPC ? -DER_NOSPACE : errno == EACCES ? -DER_NO_PERM : -DER_IO;
	while (done < len && rc == 0) {
		ssize_t n = write(fd, text + done, len - done);

		if (n > 0)
			done += n;
		else if (n < 0 && errno != EINTR)
			rc = errno == ENOSPC ? -DER_NOSPACE : -DER_IO;
	}
	if (rc == 0 && fsync(fd) != 0)
		rc = -DER_IO;
	close(fd);
	return rc;
}

static uint32_t
crc_of(const char *text)
{
	return d_crc32c(0, text, strlen(text));
}

int
server_file_replace(const char *path, json_t *body)
{
	char    temp[4200], *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS), *whole;
	json_t *doc;
	int     rc;

	if (text == NULL)
		return -DER_NOMEM;
	doc = json_pack("{s:I, s:O}", "crc32c", (json_int_t)crc_of(text), "db", body);
	whole = json_dumps(doc, JSON_INDENT(1) | JSON_SORT_KEYS);
	free(text);
	json_decref(doc);
	if (whole == NULL)
		return -DER_NOMEM;
	snprintf(temp, sizeof(temp), "%s.new", path);
	rc = write_synced(temp, whole);
	free(whole);
	if (rc == 0 && rename(temp, path) != 0)
		rc = -DER_IO;
	if (rc == 0 && d_file_sync_name(path) != 0)
		rc = -DER_IO;
	if (rc != 0)
		unlink(temp);
	return rc;
}

/** A file that cannot be read may be intact. So nobody must take it for missing, or be told to replace it. */
static int
document_load(const char *path, json_t **ret_doc, char *errors, size_t errors_bytes)
{
	json_error_t jerr;
	FILE        *file = fopen(path, "re");
	int          err = errno;

	if (file == NULL && (err == ENOENT || err == ENOTDIR))
		return -DER_NONEXIST;
	if (file != NULL) {
		*ret_doc = json_loadf(file, 0, &jerr);
		err = *ret_doc != NULL ? 0 : ferror(file) ? errno : json_error_code(&jerr) == json_error_out_of_memory ? ENOMEM : 0;
		(void)fclose(file);
	}
	if (err != 0) {
		snprintf(errors, errors_bytes, "%s cannot be read: %s", path, strerror(err));
		return -DER_IO;
	}
	if (*ret_doc == NULL)
		snprintf(errors, errors_bytes, "%s is damaged: %s", path, jerr.text);
	return *ret_doc == NULL ? -DER_DF_INVAL : 0;
}

int
server_file_read(const char *path, json_t **ret_body, char *errors, size_t errors_bytes)
{
	json_t *doc = NULL, *body;
	char   *text;
	int     rc = document_load(path, &doc, errors, errors_bytes);

	if (rc != 0)
		return rc;
	body = json_object_get(doc, "db");
	text = json_is_object(body) ? json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
	if (json_is_object(body) && text == NULL) {
		snprintf(errors, errors_bytes, "%s cannot be read: out of memory", path);
		rc = -DER_IO;
	} else if (text == NULL || !json_is_integer(json_object_get(doc, "crc32c")) ||
		   (uint32_t)json_integer_value(json_object_get(doc, "crc32c")) != crc_of(text)) {
		snprintf(errors, errors_bytes, "%s is damaged: its checksum does not match", path);
		rc = -DER_DF_INVAL;
	} else {
		*ret_body = json_incref(body);
	}
	free(text);
	json_decref(doc);
	return rc;
}

json_t *
server_super_doc(const char *uuid, uint32_t rank, const char *system)
{
	return json_pack("{s:i, s:s, s:I, s:s}", "version", SERVER_SUPER_VERSION, "uuid", uuid, "rank", (json_int_t)rank, "system",
			 system);
}
