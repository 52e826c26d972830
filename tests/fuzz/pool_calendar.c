/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A calendar from a database or a peer: every function can use one that is accepted, and a further reading keeps it valid. */
#include <stdlib.h>
#include "base/calendar.h"
#include "fuzz_replay.h"

void
fuzz_start(void)
{
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct calendar cal, copy;
	uint64_t        epoch;

	if (!calendar_decode(data, size, &cal))
		return 0;
	(void)!calendar_epoch_of(&cal, calendar_time_of(&cal, cal.time_ns), &epoch);
	if (calendar_epoch_before(&cal, size) > cal.epoch || calendar_confirmed_ns(&cal) > cal.time_ns)
		abort();
	(void)calendar_add(&cal, &(struct calendar_reading){.epoch = cal.epoch + size, .time_ns = epoch, .skipped = size / 3});
	if (!calendar_decode(&cal, calendar_bytes(&cal), &copy))
		abort();
	return 0;
}
