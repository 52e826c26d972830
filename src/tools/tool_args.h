/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Arguments of the programs that work on objects, and what they say about them. */
#pragma once

#include "base/util.h"

/** "obj_ctl: TEXT", to stderr. */
void tool_say(const char *fmt, ...) PRINTF_LIKE(1, 2);
/** Say it, name --help, and end with status 2. */
[[noreturn]] void tool_misused(const char *fmt, ...) PRINTF_LIKE(1, 2);
/**
 * A number from @min to @max: decimal, 0x..., with k, m, g for powers of 1000 or K, M, G for powers of 1024 after it.
 * @param end  what follows it; NULL: nothing may
 * Returns false, with *ret as it was, when it is none.
 */
bool tool_number(const char *text, uint64_t min, uint64_t max, const char **end, uint64_t *ret);
/** The same for the value of an option: the program ends when it is none. */
uint64_t tool_option_number(const char *option, const char *text, uint64_t min, uint64_t max);
