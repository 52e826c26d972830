/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The Reed-Solomon code that protects the pages of one stripe. These functions compute, and do no I/O. */
#pragma once

#include "umem/umem_media_df.h"

/** Adds @image, the page in slot @idx of its stripe, to the META_PARITY_NR pages at @rows. Adding it again removes it. */
void parity_add(uint8_t *rows, size_t page_bytes, uint32_t idx, const uint8_t *image);

/** A stripe as it was read. Any of its pages may hold wrong bytes. */
struct parity_stripe {
	const struct meta_stripe_df *df;
	size_t                       page_bytes;
	uint8_t                     *images;  /**< META_STRIPE_SLOTS pages, of which only the members count. */
	uint8_t                     *rows;    /**< META_PARITY_NR pages. */
	uint8_t                     *scratch; /**< As many again. */
};
/** Corrects the image of the member @idx. Returns whether it then matches its checksum. */
bool parity_restore(const struct parity_stripe *stripe, uint32_t idx) MUST_CHECK;
