/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "pool/pool_losses.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

int
pool_losses_learn(struct accepted_loss *_Atomic *list, const void *buf, size_t bytes)
{
	for (size_t at = 0, length; at < bytes; at += length) {
		struct accepted_loss *newest = *list, *loss;
		struct pool_loss_df   head;
		int                   rc;

		length = pool_loss_read((const char *)buf + at, bytes - at, &head);
		if (length == 0)
			return -DER_DF_INVAL;
		if (newest != NULL && head.epoch <= newest->epoch)
			continue;
		loss = malloc(sizeof(*loss));
		if (loss == NULL)
			return -DER_NOMEM;
		*loss = (struct accepted_loss){.epoch = head.epoch, .older = newest, .hides_old = head.hides_old != 0};
		loss->index = newest != NULL ? newest->index + 1 : 0;
		rc = pool_map_unpack((const char *)buf + at + sizeof(head), head.map_bytes, &loss->map);
		if (rc != 0) {
			free(loss);
			return rc;
		}
		*list = loss;
	}
	return 0;
}

static size_t
record_bytes(const struct accepted_loss *loss)
{
	return sizeof(struct pool_loss_df) + align_up(pool_map_packed_bytes(loss->map), 8);
}

size_t
pool_losses_pack(const struct accepted_loss *list, void *buf)
{
	size_t bytes = 0;

	for (const struct accepted_loss *loss = list; loss != NULL; loss = loss->older)
		bytes += record_bytes(loss);
	for (size_t at = bytes; buf != NULL && list != NULL; list = list->older) {
		struct pool_loss_df head = {list->epoch, (uint32_t)pool_map_packed_bytes(list->map), list->hides_old};

		at -= record_bytes(list);
		pool_map_pack(list->map, mempcpy((char *)buf + at, &head, sizeof(head)));
	}
	return bytes;
}

void
pool_losses_free(struct accepted_loss *list)
{
	for (struct accepted_loss *older; list != NULL; list = older) {
		older = list->older;
		pool_map_decref(list->map);
		free(list);
	}
}
