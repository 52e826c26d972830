/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** CRC-32C (Castagnoli, as in iSCSI): the checksum of every durable structure. */
#pragma once

#include "base/util.h"

/** @param crc  0 to begin, or what a call on the bytes before returned */
uint32_t d_crc32c(uint32_t crc, const void *buf, size_t len_bytes);

#define D_CRC32C_BLOCK_BYTES 4096u
/** Of each of @block_nr blocks in a row. */
void d_crc32c_blocks(const void *buf, size_t block_nr, uint32_t *crcs);
/** That of some bytes and a block behind them, from the checksums of both. */
uint32_t d_crc32c_add_block(uint32_t crc, uint32_t block_crc);
