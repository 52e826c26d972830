/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: a replica set of the system database, as a file or another server gives it. */
#include <stdlib.h>
#include "control/server/sysdb/server_replica_set.h"
#include "fuzz_replay.h"

void
fuzz_start(void)
{
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	json_t            *input = json_loadb((const char *)data, bytes, 0, NULL), *first = NULL, *second = NULL;
	struct replica_set set;

	if (replica_set_decode(input, &set) == 0) {
		first = replica_set_encode(&set);
		if (replica_set_decode(first, &set) != 0)
			abort();
		second = replica_set_encode(&set);
		if (!json_equal(first, second))
			abort();
	} else if (set.nr != 0) {
		abort();
	}
	json_decref(input);
	json_decref(first);
	json_decref(second);
	return 0;
}
