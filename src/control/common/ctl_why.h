/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The explanation of a failure, for a person. A parameter named `why` points to CTL_WHY_BYTES bytes. */
#pragma once

#include "base/util.h"

#define CTL_WHY_BYTES 2048

void ctl_why_set(char *why, const char *fmt, ...) PRINTF_LIKE(2, 3);
/** Writes the explanation, and has the value @rc. */
#define CTL_FAIL(why, rc, ...) (ctl_why_set(why, __VA_ARGS__), (rc))
