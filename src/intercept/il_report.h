/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What D_IL_REPORT prints on standard error. Without it these do nothing. */
#pragma once

#include <stddef.h>

void il_report_file(void);
void il_report_call(bool write, size_t bytes);
/** A name was looked up past the mount. */
void il_report_name(void);
/** Something is left to the mount since @what failed. */
void il_report_fault(const char *what, const char *why);
/** Once for a process; at its end if not before. */
void il_report_summary(void);
/** A child counts for itself. */
void il_report_forked(void);
