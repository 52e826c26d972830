/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: what an engine reads to find its devices. The input is its list of devices, and the beginning of a device. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "bio/bio_probe.h"
#include "engine/engine_known.h"
#include "fuzz_replay.h"

static char dir[] = "/tmp/device_input_XXXXXX", path[64];

static void
files_remove(void)
{
	unlink(path);
	rmdir(dir);
}

void
fuzz_start(void)
{
	if (mkdtemp(dir) == NULL)
		abort();
	snprintf(path, sizeof(path), "%s/devices", dir);
	atexit(files_remove);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	FILE               *f = fopen(path, "we");
	struct engine_known known;
	struct bio_probe    probe;

	if (f == NULL || fwrite(data, 1, size, f) != size || fclose(f) != 0)
		abort();
	(void)!engine_known_read(dir, &known);
	free(known.devs);
	bio_probe_content(path, &probe);
	if (probe.what[0] == '\0' || (size > 0 && data[0] != 0 && size < 64 && probe.content == BIO_CONTENT_BLANK))
		abort();
	return 0;
}
