/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The parser of sizes, periods and lists, for options, properties, files and the environment. docs/reference/values.md has the
 * grammar. Nothing depends on the locale. A function that fails returns -DER_INVAL, and leaves its results as they were.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/util.h"

/** Spellings that only some places accept, because releases accepted them there. */
enum text_dialect {
	TEXT_BARE_SECONDS = 1 << 0,   /**< a period without a unit is in seconds */
	TEXT_M_IS_MINUTES = 1 << 1,   /**< elsewhere "3M" is refused, because people also write it for months */
	TEXT_BARE_MIB = 1 << 2,       /**< a size without a unit is in MiB */
	TEXT_BARE_GIB = 1 << 3,       /**< or in GiB */
	TEXT_BINARY_LETTERS = 1 << 4, /**< "4k" is 4096, while "4kB" stays 4000 */
	TEXT_EXPONENT = 1 << 5,       /**< "1e6" and "4." are numbers */
	TEXT_KEEPS_SPACES = 1 << 6,   /**< they belong to the items of a list, as to the names and values of attributes */
	TEXT_HOSTS = 1 << 7,          /**< a space ends an item too, but nothing does in brackets */
};

/** For messages, after "such as". */
#define TEXT_SIZE_EXAMPLES   "500MB, 4GB or 1.5TiB"
#define TEXT_PERIOD_EXAMPLES "90s, 30min, 1h30m, 7d or 2w"

/** "4g", "1.5TiB", "4096", "10 MB": k, m, g, t, p and e, with or without B, are powers of 1000, and with i of 1024. */
int text_parse_size(const char *text, uint64_t *ret_bytes) MUST_CHECK;
int text_parse_size_as(const char *text, unsigned dialect, uint64_t *ret_bytes) MUST_CHECK;
/** "50%", "12.5 %": above 0, and at most 100. */
int text_parse_percent(const char *text, double *ret_percent) MUST_CHECK;

/** "90s", "1h30m", "7 days", "a week", "0". More than @max_seconds is an error. */
int text_parse_period(const char *text, unsigned dialect, uint64_t max_seconds, uint64_t *ret_seconds) MUST_CHECK;
/** Moves @at past a period with units and the spaces after it. Returns false if none begins there. */
bool text_take_period(const char **at, unsigned dialect, uint64_t *ret_seconds) MUST_CHECK;
/** The seconds in the environment variable @name. Returns @fallback if it is unset, and with a warning if it is invalid. */
uint64_t text_period_of_env(const char *name, uint64_t max_seconds, uint64_t fallback);
/** Likewise a size in whole MiB, which is also the unit of a plain number. */
uint64_t text_mib_of_env(const char *name, uint64_t fallback);

/** Walks a list with commas: `for (struct text_list l = {text}; text_list_next(&l);)`. NULL and "" have no items. */
struct text_list {
	const char *rest;
	const char *item; /**< without the spaces around it, and not terminated */
	size_t      len;
	unsigned    dialect;
};

bool text_list_next(struct text_list *list) MUST_CHECK;
bool text_list_item_is(const struct text_list *list, const char *word);

/** "0-3, 5", "[0-3,5]" or "" into at most @max_nr ascending, unique numbers, which the caller frees. Errors: INVAL | NOMEM */
int text_parse_ranges(const char *text, uint32_t max_nr, uint32_t **ret_numbers, uint32_t *ret_nr) MUST_CHECK;
/** The same, with the limit that commands have. */
int text_parse_ranks(const char *text, uint32_t **ret_ranks, uint32_t *ret_nr) MUST_CHECK;
