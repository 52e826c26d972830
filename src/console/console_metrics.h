/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The engines' metrics, summed up by pool. A thread takes a sample every half minute, and a request takes one if the last is two
 * seconds old. One ring holds the latest samples. Another holds one sample for each five minutes of the last day.
 */
#pragma once

#include "console/console.h"

/** Errors: NOMEM */
int  con_samples_open(struct console *con) MUST_CHECK;
void con_samples_close(struct console *con);
