/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_table_attr.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"

#define ATTR_NAME "user.s3.parts.%u"

bool
s3_table_describe(const struct s3_text *bytes, json_t *meta)
{
	json_int_t crc = d_crc32c(0, bytes->data, bytes->len);

	return json_object_set_new(meta, "part_table", json_pack("{s:I, s:I}", "bytes", (json_int_t)bytes->len, "crc", crc)) == 0;
}

void
s3_table_split(const struct s3_text *bytes, struct s3_table_attrs *ret_attrs)
{
	uint32_t nr = 0;

	for (size_t at = 0; at < bytes->len && nr < S3_TABLE_ATTR_NR_MAX; at += DFS_MAX_XATTR_LEN, nr++) {
		size_t len = MIN_OF(bytes->len - at, (size_t)DFS_MAX_XATTR_LEN);

		snprintf(ret_attrs->names[nr], sizeof(ret_attrs->names[nr]), ATTR_NAME, nr);
		ret_attrs->all[nr] = (struct dfs_xattr){ret_attrs->names[nr], bytes->data + at, len};
	}
	ret_attrs->nr = nr;
}

/** EBADMSG: an attribute is missing, or has the wrong length */
static int
read_pieces(struct s3_bucket *b, dfs_obj_t *file, char *buf, size_t len)
{
	int rc = 0;

	for (size_t at = 0; rc == 0 && at < len; at += DFS_MAX_XATTR_LEN) {
		daos_size_t wanted = MIN_OF(len - at, (size_t)DFS_MAX_XATTR_LEN), got = wanted;
		char        name[32];

		snprintf(name, sizeof(name), ATTR_NAME, (unsigned)(at / DFS_MAX_XATTR_LEN));
		rc = dfs_xattr_get(b->dfs, file, name, buf + at, &got);
		if (rc == ENODATA || rc == ERANGE || (rc == 0 && got != wanted))
			rc = EBADMSG;
	}
	return rc;
}

int
s3_table_load(struct s3_bucket *b, struct s3_object *obj)
{
	const json_t *described = json_object_get(obj->meta, "part_table");
	json_int_t    len = json_integer_value(json_object_get(described, "bytes"));
	struct stat   st;
	char         *buf;
	int           rc;

	if (obj->table_bytes != NULL)
		return 0;
	if (described == NULL)
		return ENODATA;
	if (len <= 0 || len > S3_TABLE_BYTES_MAX)
		return EIO;
	buf = malloc((size_t)len);
	rc = buf == NULL ? ENOMEM : read_pieces(b, obj->file, buf, (size_t)len);
	if (rc == 0 && (d_crc32c(0, buf, (size_t)len) != json_integer_value(json_object_get(described, "crc")) ||
			!s3_part_table_decode(buf, (size_t)len, (uint64_t)obj->st.st_size, &obj->table)))
		rc = EBADMSG;
	if (rc == 0) {
		obj->table_bytes = buf;
		return 0;
	}
	free(buf);
	if (rc != EBADMSG)
		return rc;
	/* Attributes are read by name, so these may have been those of a newer object. */
	return dfs_ostat(b->dfs, obj->file, &st) == ENOENT ? ESTALE : EIO;
}
