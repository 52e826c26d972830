/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: the text of fabric.key, which servers also exchange. What was read is printed so that it reads the same. */
#include <stdlib.h>
#include <string.h>
#include "fuzz_replay.h"
#include "na/auth/na_ticket.h"

void
fuzz_start(void)
{
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	struct na_secrets first = {0}, second = {0};
	char             *text = bytes > 0 ? strndup((const char *)data, bytes) : NULL, printed[NA_SECRETS_TEXT_BYTES], why[256];

	if (text != NULL && na_secrets_parse(text, "input", &first, why, sizeof(why)) == 0) {
		na_secrets_print(&first, printed);
		if (na_secrets_parse(printed, "output", &second, why, sizeof(why)) != 0 ||
		    memcmp(&first, &second, sizeof(first)) != 0)
			abort();
	}
	free(text);
	return 0;
}
