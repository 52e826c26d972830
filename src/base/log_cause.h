/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The cause of a failed start, for a message outside the log. */
#pragma once

#define D_LOG_CAUSE_BYTES 480

/** Copies the first error that this process has logged, without its prefix. Later errors usually follow from it. "": none. */
void d_log_first_error(char buf[D_LOG_CAUSE_BYTES]);
