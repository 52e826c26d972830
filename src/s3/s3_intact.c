/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_intact.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_loss.h"
#include "s3/s3_sse.h"
#include "s3/s3_upload.h"

#define VERIFY_BYTES (1u << 20)
#define MD5_BYTES    16

/** Adds @len stored bytes to @sum. */
static int
sum_range(struct s3_bucket *b, struct s3_object *obj, uint64_t off, uint64_t len, struct s3_sum *sum)
{
	char *buf = malloc(VERIFY_BYTES);
	int   rc = buf == NULL ? ENOMEM : 0;

	for (uint64_t at = 0; rc == 0 && at < len; at += VERIFY_BYTES) {
		size_t nr = MIN_OF(len - at, (uint64_t)VERIFY_BYTES);

		rc = s3_object_read_stored(b, obj, off + at, buf, nr);
		if (rc == 0)
			s3_sum_add(sum, buf, nr);
	}
	free(buf);
	return rc;
}

/** EBADMSG: the file does not have the ciphertext that was stored */
static int
verify_ciphertext(struct s3_bucket *b, struct s3_object *obj)
{
	const char   *stored = json_string_value(json_object_get(json_object_get(obj->meta, "encryption"), "crc"));
	struct s3_sum crc = {.kind = S3_SUM_CRC32C};
	char          text[S3_SUM_TEXT_MAX];
	int           rc = stored == NULL ? EBADMSG : sum_range(b, obj, 0, (uint64_t)obj->st.st_size, &crc);

	s3_sum_end(&crc, text);
	return rc == 0 && strcmp(text, stored) != 0 ? EBADMSG : rc;
}

static int
md5_of_range(struct s3_bucket *b, struct s3_object *obj, uint64_t off, uint64_t len, struct s3_sum_value *ret_md5)
{
	struct s3_sum sum;
	int           rc = s3_sum_init(&sum, S3_SUM_MD5) ? sum_range(b, obj, off, len, &sum) : ENOMEM;

	if (rc == 0)
		s3_sum_finish(&sum, ret_md5);
	s3_sum_fini(&sum);
	return rc;
}

/** The MD5 of the MD5 sums of the parts, whose sizes are in the member "parts" (s3_parts.h). */
static int
md5_of_parts(struct s3_bucket *b, struct s3_object *obj, struct s3_sum_value *ret_md5)
{
	uint64_t      size = (uint64_t)obj->st.st_size, at = 0, part_nr = 0;
	struct s3_sum all;
	json_t       *run;
	size_t        i;
	int           rc = s3_sum_init(&all, S3_SUM_MD5) ? 0 : ENOMEM;

	json_array_foreach(json_object_get(obj->meta, "parts"), i, run) {
		uint64_t len = (uint64_t)json_integer_value(json_array_get(run, 0));

		for (json_int_t left = json_integer_value(json_array_get(run, 1)); rc == 0 && left > 0; left--) {
			rc = len > size - at || ++part_nr > S3_PARTS_MAX ? EBADMSG : md5_of_range(b, obj, at, len, ret_md5);
			if (rc == 0)
				s3_sum_add(&all, ret_md5->bytes, MD5_BYTES);
			at += len;
		}
	}
	if (rc == 0)
		s3_sum_finish(&all, ret_md5);
	s3_sum_fini(&all);
	return rc == 0 && at != size ? EBADMSG : rc;
}

/** EBADMSG: the bytes do not give @etag, or the sizes of its parts are not known */
static int
verify_etag(struct s3_bucket *b, struct s3_object *obj, const char *etag)
{
	struct s3_sum_value md5;
	char                hex[2 * MD5_BYTES + 1];
	int rc = strchr(etag, '-') != NULL ? md5_of_parts(b, obj, &md5) : md5_of_range(b, obj, 0, (uint64_t)obj->st.st_size, &md5);

	if (rc != 0)
		return rc;
	s3_hex(md5.bytes, MD5_BYTES, hex);
	return strncmp(etag, hex, strlen(hex)) == 0 ? 0 : EBADMSG;
}

/** Records the time of the file that was verified. If the file has changed again, it has another time, and is verified again. */
static enum s3_code
accept_time(void *arg, struct s3_object *obj)
{
	const struct stat *verified = arg;
	json_int_t         mtime = (json_int_t)s3_timespec_ns(verified->st_mtim);

	if (obj->st.st_ino != verified->st_ino)
		return S3_PRECONDITION_FAILED;
	return json_object_set_new(obj->meta, "mtime", json_integer(mtime)) == 0 ? S3_OK : S3_INTERNAL;
}

/** A file without an ETag comes from a mount. A file with a new ID has got that as it was. The ID "null" is reused. */
bool
s3_intact_has_id(const struct s3_object *obj)
{
	if (!json_is_string(json_object_get(obj->meta, "etag")) || obj->has_new_id || strcmp(s3_version_of(obj), "null") == 0)
		return true;
	return s3_object_is_as_stored(obj) && (obj->has_stored_crc || json_object_get(obj->meta, "crc") == NULL);
}

static enum s3_code
refuse_changed(struct s3_req *r, const struct s3_object *obj)
{
	if (s3_sse_is_encrypted(obj->meta))
		return s3_fail(
			r, S3_INVALID_OBJECT_STATE,
			"The object is encrypted, but a program has written to its file on a mount. Upload it again, or remove "
			"the file's extended attribute user.s3 to serve the file as it is");
	return s3_fail(
		r, S3_INVALID_OBJECT_STATE,
		"A program on a mount has changed the file of this version, so the bytes may not be those of this version ID. "
		"Read the file on a mount, or without a version ID if it is the current one");
}

/** An object that was stored empty has lost nothing, although libdfs cannot know that. */
static bool
has_end(const struct s3_object *obj)
{
	return !S_ISREG(obj->st.st_mode) || (obj->st.st_size == 0 && s3_object_is_as_stored(obj));
}

enum s3_code
s3_intact_check(struct s3_req *r, struct s3_change where, struct s3_object *obj)
{
	const char *etag = json_string_value(json_object_get(obj->meta, "etag"));
	bool        has_size = json_integer_value(json_object_get(obj->meta, "size")) == obj->st.st_size;
	int         rc = has_end(obj) ? 0 : dfs_loss_check_end(obj->file);

	if (rc != 0)
		return s3_fail_errno(r, rc);
	if (s3_sse_is_encrypted(obj->meta) && obj->st.st_size > 0 && !s3_object_is_as_stored(obj))
		rc = has_size ? verify_ciphertext(where.b, obj) : EBADMSG;
	else if (where.version != NULL && !s3_intact_has_id(obj))
		rc = has_size ? verify_etag(where.b, obj, etag) : EBADMSG;
	else
		return S3_OK;
	if (rc != 0)
		return rc == EBADMSG ? refuse_changed(r, obj) : s3_fail_errno(r, rc);
	(void)!s3_commit_edit(&where, S3_EDIT_METADATA, accept_time, &obj->st); /* if this fails, the next request verifies again */
	if (etag != NULL)
		snprintf(obj->etag, sizeof(obj->etag), "%s", etag);
	return accept_time(&obj->st, obj);
}
