/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Options whose value is a number. */
#pragma once

#include <stdint.h>

#include "base/util.h"

struct cli;

/**
 * Reads option @name as a decimal number from @min to @max. Without the option, @value stays as it is.
 * Prints an error for any other text, and returns an exit code.
 */
int cli_get_number(struct cli *cli, const char *name, uint32_t min, uint32_t max, uint32_t *value) MUST_CHECK;
/** Likewise a period of @min to @max seconds. A number without a unit is in seconds. */
int cli_get_period(struct cli *cli, const char *name, uint32_t min, uint32_t max, uint32_t *seconds) MUST_CHECK;
/** Likewise a size that JSON can hold. @dialect has bits of enum text_dialect. */
int cli_get_size(struct cli *cli, const char *name, unsigned dialect, uint64_t *bytes) MUST_CHECK;
