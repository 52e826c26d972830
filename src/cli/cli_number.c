/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "cli/cli_number.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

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
