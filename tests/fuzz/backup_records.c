/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: each input is read as the records of a backup, and as the head of a follower's message. */
#include <stdlib.h>
#include <string.h>
#include "control/daos/daos_link.h"
#include "control/daos/daos_record.h"
#include "fuzz_replay.h"

void
fuzz_start(void)
{
}

static int
encode_again(void *arg, const struct record *record)
{
	if (record_append(arg, record->head, &record->dkey, &record->akey, record->data.iov_buf) != 0)
		abort();
	return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct record_buf again = {0};
	struct link_head  head;
	int               rc = record_each((void *)data, size, encode_again, &again);

	if ((rc == 0) != (again.bytes == size) || (again.bytes > 0 && memcmp(again.v, data, again.bytes) != 0))
		abort();
	free(again.v);
	if (size >= sizeof(head)) {
		memcpy(&head, data, sizeof(head));
		if (link_head_is_valid(&head) && head.bytes > INT32_MAX)
			abort();
	}
	return 0;
}

void
fuzz_seeds(const char *dir)
{
	static const char data[24] = "some data";
	struct link_head  ping = {.magic = LINK_MAGIC, .kind = LINK_PING};
	struct record_buf buf = {0};
	daos_key_t        key;

	d_iov_set(&key, "key", 3);
	for (uint64_t type = 0; type <= RECORD_ENTRY_TIME; type++)
		for (unsigned parts = 0; parts < 8; parts++) { /* only the combination that fits the type is appended */
			struct record_head head = {.type = type, .rec_bytes = parts & 4 ? sizeof(data) : 0, .nr = 1};

			(void)!record_append(&buf, head, parts & 1 ? &key : NULL, parts & 2 ? &key : NULL, data);
		}
	fuzz_seed(dir, "all_types", "", 0, buf.v, buf.bytes);
	fuzz_seed(dir, "ping", "", 0, &ping, sizeof(ping));
	free(buf.v);
}
