/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Records describe the contents of objects, or their changes. Backups store them, and a follower sends them.
 * A record is a struct record_head, a dkey, an akey and data. Numbers are little endian.
 */
#pragma once

#include <daos.h>

#include "base/util.h"

#define RECORD_KEY_MAX  (1u << 20)
#define RECORD_DATA_MAX (1u << 30)
#define RECORD_MAX      (sizeof(struct record_head) + 2ul * RECORD_KEY_MAX + RECORD_DATA_MAX)

enum record_type {
	RECORD_SINGLE = DAOS_IOD_SINGLE,
	RECORD_ARRAY = DAOS_IOD_ARRAY,
	RECORD_OBJECT = 16,  /**< The following records belong to the object whose ID has the halves @idx (high) and @nr. */
	RECORD_PUNCH_OBJECT, /**< It precedes all other changes of its object. */
	RECORD_PUNCH_DKEY,
	RECORD_PUNCH_AKEY,
	RECORD_PUNCH_EXTENT,
	RECORD_WRITE_TIME, /**< The data is a struct file_time: when an object of that file or directory was last written. */
	RECORD_ENTRY_TIME, /**< The data is a struct file_time: the modification time of the entry under the dkey. */
};

struct record_head {
	uint32_t dkey_bytes, akey_bytes;
	uint64_t type;
	uint64_t rec_bytes; /**< the size of an element of the data; 0: there is no data */
	uint64_t idx, nr;   /**< the elements */
};
static_assert(sizeof(struct record_head) == 40, "stored");

/** All pointers lead into the encoded bytes. */
struct record {
	struct record_head head;
	daos_key_t         dkey, akey;
	d_iov_t            data;
	d_iov_t            encoded;
};

/** A result other than 0 ends the sequence of records with that error. */
typedef int (*record_cb_t)(void *arg, const struct record *record);

/** Encoded records. Zeroed: empty. free(v) */
struct record_buf {
	char  *v;
	size_t bytes, capacity;
};

/** Returns the size of the whole record, or 0 if @head is not valid. */
size_t record_size(const struct record_head *head);
/** Calls @cb for each record of @buf. Errors: PROTO a record is invalid or cut short */
int    record_each(void *buf, size_t bytes, record_cb_t cb, void *arg) MUST_CHECK;
/** Appends a record. The sizes of the keys come from @dkey and @akey, which may be NULL. Errors: NOMEM | REC2BIG */
int    record_append(struct record_buf *buf, struct record_head head, const daos_key_t *dkey, const daos_key_t *akey,
		     const void *data) MUST_CHECK;
/** Makes space for @bytes more. Errors: NOMEM */
int    record_buf_reserve(struct record_buf *buf, size_t bytes) MUST_CHECK;
