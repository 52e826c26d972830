/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Reads a damaged value one block at a time, and lets the copy of a lost block keep its checksum. */
#pragma once

#include "vos/vos_mend.h"

#define VOS_FRAGMENT_BYTES_MAX 4096u

/** Bytes of a value that lie in one block, or in the heap. */
struct vos_fragment {
	uint32_t bytes;
	bool     is_intact;
	/** The CRC-32C of a block that has the right bytes, followed by zeros. It is 0 if the copy cannot tell. */
	uint32_t csum;
};

/**
 * Reads the fragment that begins at byte @off of @wanted. @buf has VOS_FRAGMENT_BYTES_MAX bytes, and is filled if it is intact.
 * Errors: NONEXIST no plain bytes of that record size are there | those of a fetch
 */
MAY_YIELD int vos_fragment_read(struct vos_cont *cont, const struct vos_wanted *wanted, uint64_t off, char *buf,
				struct vos_fragment *ret_fragment) MUST_CHECK;
/** Does @buf match the checksum of the intact @fragment? An earlier release gives none for bytes in the heap, and those pass. */
bool vos_fragment_matches(const struct vos_fragment *fragment, const char *buf);
/**
 * Fills at least four bytes of @buf with a stand-in for the fragment @lost. If vos_lost_store() puts that at the
 * start of a block, the block gets the checksum of the right bytes, so vos_extent_offer() can repair it.
 */
void vos_fragment_stand_in(const struct vos_fragment *lost, char *buf);
/**
 * Stores @wanted with VOS_UPDATE_LOST. @stand_in has VOS_FRAGMENT_BYTES_MAX more bytes than the value, which pad its last block.
 * Errors: those of an update
 */
MAY_YIELD int vos_lost_store(struct vos_cont *cont, const struct vos_wanted *wanted, const char *stand_in) MUST_CHECK;
