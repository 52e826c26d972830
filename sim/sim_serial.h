/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The history of transactions over a few keys. A value names the transaction that wrote it; 0 is the value before all. */
#pragma once

#include <stdint.h>

#define SIM_SERIAL_KEY_NR 12u

/** Returns its number, from 1 on. Until one of the last two calls it may take effect at any time. */
uint32_t sim_serial_begin(void);
void     sim_serial_read(uint32_t tx, uint32_t key, uint32_t writer);
/** It has read that key before. */
void sim_serial_write(uint32_t tx, uint32_t key);
void sim_serial_committed(uint32_t tx);
void sim_serial_refused(uint32_t tx);

/** Ends the run unless the history so far is strictly serializable. */
void sim_serial_check(void);
