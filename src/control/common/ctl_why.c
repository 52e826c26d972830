/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_why.h"

#include <stdarg.h>
#include <stdio.h>

void
ctl_why_set(char *why, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(why, CTL_WHY_BYTES, fmt, args);
	va_end(args);
}
