/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The environment variables (docs/use/interception.md), as they were when the program started; and what the kernel is like. */
#pragma once

#include <stdint.h>

struct il_options {
	bool     report;      /**< D_IL_REPORT is set */
	uint64_t report_nr;   /**< so many calls of each kind get a line */
	uint32_t ctx_nr_max;  /**< D_IL_MAX_EQ; 0: the client's default */
	bool     eager;       /**< D_IL_EAGER */
	bool     eager_names; /**< the same, or D_IL_NO_BYPASS */
	bool     unordered;   /**< D_IL_UNORDERED */
	bool     pages_wait;  /**< the kernel counts a page of a mount as written when dfuse has answered, not before: Linux 6.16 */
};

extern struct il_options il_options;
