/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Replaces the pages that neither the disk nor parity returns, in one transaction with the removal of all references to them. */
#pragma once

#include "umem/umem.h"

struct umem_loss {
	struct umem *u;
	uint64_t    *pages; /**< a bitmap; free() it */
	uint32_t     nr;
};

/** As umem_open_damaged(), but checkpoints, which may need a lost page, begin only with umem_loss_prepare(). */
MAY_YIELD int umem_open_for_repair(const struct umem_attr *attr, const unsigned char uuid[16], struct umem **ret_umem) MUST_CHECK;
/** Reads all pages. Errors: AGAIN other reads of the disk fail too | DF_INVAL a page or parity is unreadable | NOMEM | NVME_IO */
MAY_YIELD int umem_loss_find(struct umem *u, struct umem_loss *ret_loss) MUST_CHECK;
/** A range outside the heap counts as lost. */
bool umem_loss_hits(const struct umem_loss *loss, umem_off_t off, uint64_t bytes);
/** Copies bytes of the heap. Errors: DATA_LOSS they lie in a lost page | AGAIN a further page has failed */
MAY_YIELD int umem_loss_read(const struct umem_loss *loss, umem_off_t off, uint64_t bytes, void *buf) MUST_CHECK;
/** Comes right before the transaction of umem_tx_replace_lost(). */
MAY_YIELD int umem_loss_prepare(const struct umem_loss *loss) MUST_CHECK;
/**
 * Fills the lost pages with zeros, and takes their space out of use. It is the first change of its transaction. Unless that
 * commits, the caller runs umem_loss_abandon() before it yields.
 */
int umem_tx_replace_lost(const struct umem_loss *loss) MUST_CHECK;
/** The heap writes nothing any more, so the zeros do not reach the disk. */
void umem_loss_abandon(const struct umem_loss *loss, int rc);
