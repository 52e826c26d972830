/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Packing and unpacking lists of changes. */
#include "object/obj_changes.h"

#include <stdlib.h>
#include <string.h>

static uint64_t
padded_bytes(uint64_t bytes)
{
	return align_up(bytes, sizeof(uint64_t));
}

static uint64_t
record_bytes(const struct obj_change_head *head)
{
	return sizeof(*head) + padded_bytes(head->dkey_bytes) + padded_bytes(head->akey_bytes) +
	       head->range_nr * sizeof(daos_recx_t);
}

static void
pack_append(struct obj_change_pack *pack, const void *buf, size_t bytes)
{
	if (bytes == 0)
		return;
	memcpy(pack->buf + pack->bytes, buf, bytes);
	memset(pack->buf + pack->bytes + bytes, 0, padded_bytes(bytes) - bytes);
	pack->bytes += padded_bytes(bytes);
}

int
obj_changes_pack(struct obj_change_pack *pack, const struct obj_change_head *head, const void *dkey, const void *akey,
		 const daos_recx_t *ranges)
{
	size_t need = pack->bytes + record_bytes(head);

	if (need > pack->cap) {
		char *buf = realloc(pack->buf, 2 * need);

		if (buf == NULL)
			return -DER_NOMEM;
		pack->buf = buf;
		pack->cap = 2 * need;
	}
	pack_append(pack, head, sizeof(*head));
	pack_append(pack, dkey, head->dkey_bytes);
	pack_append(pack, akey, head->akey_bytes);
	pack_append(pack, ranges, head->range_nr * sizeof(*ranges));
	return 0;
}

static bool
head_is_valid(const struct obj_change_head *head)
{
	return head->scope <= DAOS_CHANGE_RECORDS && (head->dkey_bytes > 0) == (head->scope >= DAOS_CHANGE_DKEY) &&
	       (head->akey_bytes > 0) == (head->scope >= DAOS_CHANGE_AKEY) &&
	       (head->range_nr > 0) == (head->scope == DAOS_CHANGE_RECORDS);
}

static int
record_report(const struct obj_change_head *head, char *body, daos_change_cb_t cb, void *arg)
{
	struct daos_change change = {.dch_oid = head->oid, .dch_scope = head->scope};
	daos_recx_t       *range = &change.dch_records;
	int                rc = 0;

	if (head->dkey_bytes > 0)
		d_iov_set(&change.dch_dkey, body, head->dkey_bytes);
	body += padded_bytes(head->dkey_bytes);
	if (head->akey_bytes > 0)
		d_iov_set(&change.dch_akey, body, head->akey_bytes);
	body += padded_bytes(head->akey_bytes);
	if (head->range_nr == 0)
		return cb(&change, arg);
	for (uint32_t i = 0; i < head->range_nr && rc == 0; i++) {
		memcpy(range, body + i * sizeof(*range), sizeof(*range));
		rc = range->rx_nr == 0 || range->rx_nr > UINT64_MAX - range->rx_idx ? -DER_PROTO : cb(&change, arg);
	}
	return rc;
}

int
obj_changes_unpack(void *buf, size_t bytes, daos_change_cb_t cb, void *arg)
{
	struct obj_change_head head;
	int                    rc = 0;

	for (size_t at = 0; at < bytes && rc == 0; at += record_bytes(&head)) {
		if (bytes - at < sizeof(head))
			return -DER_PROTO;
		memcpy(&head, (char *)buf + at, sizeof(head));
		if (!head_is_valid(&head) || record_bytes(&head) > bytes - at)
			return -DER_PROTO;
		rc = record_report(&head, (char *)buf + at + sizeof(head), cb, arg);
	}
	return rc;
}
