/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Times as people write them. All numbers are seconds since 1970 in UTC.
 *
 *   time  = "now" | amount... "ago" | date | [(date | "today" | "yesterday") (" " | "T")] clock [zone]
 *   date  = YYYY-MM-DD, which alone means its midnight
 *   clock = H:MM[:SS]
 *   zone  = "Z" | "UTC" | ("+" | "-") HH[[:]MM]; without a zone, the time zone of the process applies
 *
 * An amount is a number and a unit from seconds to weeks, as in "10 minutes" or "1h 30m". A day has 24 hours there.
 */
#pragma once

#include "base/util.h"

#define MOMENT_TEXT_BYTES 48
#define MOMENT_WHY_BYTES  256

enum moment_form {
	MOMENT_UNKNOWN,  /**< The text does not have the form of a time. */
	MOMENT_REFUSED,  /**< The text has that form, but names no time or two times. */
	MOMENT_FIXED,    /**< The text has a date. */
	MOMENT_RELATIVE, /**< The meaning of the text depends on the present time. */
};

/** @param why  gets the reason and advice if the result is MOMENT_UNKNOWN or MOMENT_REFUSED. It does not repeat @text. */
enum moment_form moment_parse(const char *text, uint64_t now, uint64_t *ret_time, char why[MOMENT_WHY_BYTES]) MUST_CHECK;
/** Writes the local time with its offset, as in "2026-12-29T14:02:00+01:00", which moment_parse() reads. Returns @text. */
const char *moment_format(uint64_t time, char text[MOMENT_TEXT_BYTES]);
