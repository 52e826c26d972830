/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_record.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "control/daos/daos_times.h"

static bool
head_fits_type(const struct record_head *head)
{
	bool has_no_keys = head->dkey_bytes == 0 && head->akey_bytes == 0;
	bool has_only_dkey = head->dkey_bytes != 0 && head->akey_bytes == 0;
	bool has_both_keys = head->dkey_bytes != 0 && head->akey_bytes != 0;
	bool has_extent = head->nr != 0 && head->nr - 1 <= UINT64_MAX - head->idx;
	bool has_time = head->rec_bytes == sizeof(struct file_time) && head->nr == 1;

	switch (head->type) {
	case RECORD_SINGLE:
		return has_both_keys && head->rec_bytes != 0 && head->nr == 1;
	case RECORD_ARRAY:
		return has_both_keys && head->rec_bytes != 0 && has_extent;
	case RECORD_OBJECT:
	case RECORD_PUNCH_OBJECT:
		return has_no_keys && head->rec_bytes == 0;
	case RECORD_PUNCH_DKEY:
		return has_only_dkey && head->rec_bytes == 0;
	case RECORD_PUNCH_AKEY:
		return has_both_keys && head->rec_bytes == 0;
	case RECORD_PUNCH_EXTENT:
		return has_both_keys && head->rec_bytes == 0 && has_extent;
	case RECORD_WRITE_TIME:
		return has_no_keys && has_time;
	case RECORD_ENTRY_TIME:
		return has_only_dkey && head->dkey_bytes <= NAME_MAX && has_time;
	default:
		return false;
	}
}

size_t
record_size(const struct record_head *head)
{
	if (!head_fits_type(head) || head->dkey_bytes > RECORD_KEY_MAX || head->akey_bytes > RECORD_KEY_MAX)
		return 0;
	if (head->rec_bytes != 0 && head->nr > RECORD_DATA_MAX / head->rec_bytes)
		return 0;
	return sizeof(*head) + head->dkey_bytes + head->akey_bytes + head->rec_bytes * head->nr;
}

int
record_each(void *buf, size_t bytes, record_cb_t cb, void *arg)
{
	char *at = buf;
	int   rc = 0;

	while (rc == 0 && bytes > 0) {
		struct record r;
		size_t        size;

		if (bytes < sizeof(r.head))
			return -DER_PROTO;
		memcpy(&r.head, at, sizeof(r.head));
		size = record_size(&r.head);
		if (size == 0 || size > bytes)
			return -DER_PROTO;
		d_iov_set(&r.encoded, at, size);
		d_iov_set(&r.dkey, at + sizeof(r.head), r.head.dkey_bytes);
		d_iov_set(&r.akey, (char *)r.dkey.iov_buf + r.dkey.iov_len, r.head.akey_bytes);
		d_iov_set(&r.data, (char *)r.akey.iov_buf + r.akey.iov_len, r.head.rec_bytes * r.head.nr);
		rc = cb(arg, &r);
		at += size;
		bytes -= size;
	}
	return rc;
}

int
record_buf_reserve(struct record_buf *buf, size_t bytes)
{
	size_t capacity = 2 * buf->bytes + bytes;
	char  *larger;

	if (bytes <= buf->capacity - buf->bytes)
		return 0;
	larger = realloc(buf->v, capacity);
	if (larger == NULL)
		return -DER_NOMEM;
	buf->v = larger;
	buf->capacity = capacity;
	return 0;
}

int
record_append(struct record_buf *buf, struct record_head head, const daos_key_t *dkey, const daos_key_t *akey, const void *data)
{
	size_t size;
	char  *at;

	head.dkey_bytes = dkey == NULL ? 0 : (uint32_t)dkey->iov_len;
	head.akey_bytes = akey == NULL ? 0 : (uint32_t)akey->iov_len;
	size = record_size(&head);
	if (size == 0)
		return -DER_REC2BIG;
	if (record_buf_reserve(buf, size) != 0)
		return -DER_NOMEM;
	at = mempcpy(buf->v + buf->bytes, &head, sizeof(head));
	if (dkey != NULL)
		at = mempcpy(at, dkey->iov_buf, dkey->iov_len);
	if (akey != NULL)
		at = mempcpy(at, akey->iov_buf, akey->iov_len);
	if (data != NULL)
		memcpy(at, data, head.rec_bytes * head.nr);
	buf->bytes += size;
	return 0;
}
