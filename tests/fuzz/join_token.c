/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: each input is read as a join token and as the lifetime of one. */
#include <stdlib.h>
#include <string.h>
#include "control/pki/ctl_token.h"
#include "fuzz_replay.h"

void
fuzz_start(void)
{
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char            *text = strndup((const char *)data, size), again[CTL_TOKEN_BYTES], why[CTL_WHY_BYTES] = "";
	struct ctl_token token;
	uint32_t         seconds;

	if (text == NULL)
		return 0;
	if (ctl_token_parse(text, &token, why) == 0) {
		ctl_token_format(&token, again);
		if (strcmp(text, again) != 0)
			abort();
	} else if (why[0] == '\0') {
		abort();
	}
	if (ctl_token_ttl_parse(text, &seconds) == 0 && (seconds == 0 || seconds > CTL_TOKEN_TTL_MAX_S))
		abort();
	free(text);
	return 0;
}
