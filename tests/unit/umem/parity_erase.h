/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** For tests of pages that are really lost. */
#pragma once

#include <string.h>
#include "base/log.h"
#include "bio/bio_ram.h"
#include "umem/umem_ckpt.h"

/** Destroys all parity on @ram, and in the memory of the idle heap @u, which may be NULL. */
static inline void
parity_erase(struct bio_ram *ram, struct umem *u)
{
	int rc;

	for (uint64_t at = 0; at < bio_ram_bytes(ram); at += BIO_BLOCK_BYTES)
		if (memcmp(bio_ram_data(ram) + at, &(uint64_t){META_STRIPE_MAGIC}, sizeof(uint64_t)) == 0)
			bio_ram_data(ram)[at] = 0;
	if (u == NULL)
		return;
	stripes_destroy(u->ckpt->stripes);
	rc = stripes_create(u->table, &u->ckpt->stripes);
	D_ASSERT(rc == 0);
}
