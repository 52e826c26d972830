/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Where a part table (s3_part_table.h) is stored: in the extended attributes "user.s3.parts.0", "user.s3.parts.1" and so on,
 * because one attribute holds only 64 KiB. The member "part_table" of the object's metadata has the table's length and CRC.
 * Most requests do not need the table, and do not read it.
 */
#pragma once

#include "s3/s3_object.h"

#define S3_TABLE_ATTR_NR_MAX (S3_TABLE_BYTES_MAX / DFS_MAX_XATTR_LEN + 1)

/** The attributes of an encoded table. They point into it. */
struct s3_table_attrs {
	struct dfs_xattr all[S3_TABLE_ATTR_NR_MAX];
	char             names[S3_TABLE_ATTR_NR_MAX][32];
	uint32_t         nr;
};

/** Records the encoded table @bytes in @meta. false: there is no memory. */
bool s3_table_describe(const struct s3_text *bytes, json_t *meta) MUST_CHECK;
void s3_table_split(const struct s3_text *bytes, struct s3_table_attrs *ret_attrs);
/**
 * Reads obj->table, unless that has been done.
 * ENODATA the object has no table | ESTALE the object has been replaced or deleted | EIO the table is damaged
 */
int s3_table_load(struct s3_bucket *b, struct s3_object *obj) MUST_CHECK;
