/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "cli/cli_number.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/text_parse.h"
#include "cli/cli.h"

int
cli_get_number(struct cli *cli, const char *name, uint32_t min, uint32_t max, uint32_t *value)
{
	const char        *text = cli_get(cli, name);
	unsigned long long number;

	if (text == NULL)
		return CLI_OK;
	number = strtoull(text, NULL, 10);
	if (text[0] == '\0' || text[strspn(text, "0123456789")] != '\0' || number < min || number > max)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s: expected a number from %u to %u", name, text, min, max);
	*value = (uint32_t)number;
	return CLI_OK;
}

int
cli_get_period(struct cli *cli, const char *name, uint32_t min, uint32_t max, uint32_t *seconds)
{
	const char *text = cli_get(cli, name);
	uint64_t    period;

	if (text == NULL)
		return CLI_OK;
	if (text_parse_period(text, TEXT_BARE_SECONDS, max, &period) != 0 || period < min)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s: expected a period of %u to %u seconds, such as 90s or 5min",
				name, text, min, max);
	*seconds = (uint32_t)period;
	return CLI_OK;
}

int
cli_get_size(struct cli *cli, const char *name, unsigned dialect, uint64_t *bytes)
{
	const char *text = cli_get(cli, name);

	if (text != NULL && (text_parse_size_as(text, dialect, bytes) != 0 || *bytes > INT64_MAX))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s=%s is not a valid size, such as " TEXT_SIZE_EXAMPLES, name, text);
	return CLI_OK;
}
