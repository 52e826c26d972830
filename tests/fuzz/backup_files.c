/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: each input is read as a bucket's listing and as parity. It is also damaged, and repaired with its own parity. */
#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "control/daos/daos_listing.h"
#include "control/daos/daos_parity.h"
#include "fuzz_replay.h"

#define FLIP_NR 10

void
fuzz_start(void)
{
}

static void
read_listing(const uint8_t *data, size_t size)
{
	json_t *sizes = json_object();
	char   *token;

	if (!listing_parse((const char *)data, size, "home/", sizes, &token) && token != NULL)
		abort();
	free(token);
	json_decref(sizes);
}

/** The checksum of the input chooses bytes of the file and of its parity. */
static void
damage_and_repair(const uint8_t *data, size_t size)
{
	size_t   parity_bytes, repaired_bytes;
	uint8_t *parity = parity_make(data, size, &parity_bytes), *file = memcpy(malloc(size), data, size);
	uint32_t random = d_crc32c(0, data, size);
	void    *repaired;

	for (int i = 0; i < FLIP_NR; i++) {
		random = d_crc32c(random, &i, sizeof(i));
		if (random % 4 == 0)
			parity[random / 4 % parity_bytes] ^= 1;
		else
			file[random / 4 % size] ^= 1;
	}
	if (parity_repair(parity, parity_bytes, file, size, &repaired, &repaired_bytes) != PARITY_REPAIRED ||
	    repaired_bytes < size || memcmp(repaired, data, size) != 0)
		abort();
	free(repaired);
	free(file);
	free(parity);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	void  *repaired;
	size_t bytes;

	read_listing(data, size);
	if (parity_repair(data, size, "text", 4, &repaired, &bytes) == PARITY_REPAIRED)
		free(repaired);
	if (size > 0)
		damage_and_repair(data, size);
	return 0;
}

void
fuzz_seeds(const char *dir)
{
	static const char listing[] =
		"<ListBucketResult><Prefix>home/</Prefix><IsTruncated>true</IsTruncated>"
		"<NextContinuationToken>a&amp;b</NextContinuationToken><Contents><Key>home/id</Key><Size>36</Size></Contents>"
		"<CommonPrefixes><Prefix>home/000001/</Prefix></CommonPrefixes></ListBucketResult>";
	size_t bytes;
	void  *parity = parity_make(listing, strlen(listing), &bytes);

	fuzz_seed(dir, "listing", "", 0, listing, strlen(listing));
	fuzz_seed(dir, "parity", "", 0, parity, bytes);
	free(parity);
}
