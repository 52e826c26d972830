/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: the description on a disk. The input is tried as the stored bytes, and as the text inside them. */
#include <stdlib.h>
#include <zstd.h>
#include "control/server/sysdb/server_description.h"
#include "fuzz_replay.h"

void
fuzz_start(void)
{
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t  room = ZSTD_compressBound(size);
	void   *packed = malloc(room);
	json_t *found = server_description_decode(packed, ZSTD_compress(packed, room, data, size, 1));

	if (server_description_is_newer(found, found))
		abort();
	json_decref(found);
	json_decref(server_description_decode(data, size));
	free(packed);
	return 0;
}
