/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The heap as its own files see it. */
#pragma once

#include <stdatomic.h>
#include "umem/umem.h"
#include "umem/umem_heap.h"
#include "umem/umem_tx.h"

struct umem_log;
struct umem_ckpt;
struct umem_carry;
struct umem_pages;
struct umem_table;

struct umem {
	uint8_t          *base;
	uint64_t           plain_bytes; /**< struct umem_front ends here */
	uint64_t          bytes;
	bool               invited; /**< guests may be in */
	struct umem_pages *pages;
	struct umem_table *table; /**< NULL: volatile */
	unsigned char     uuid[16];
	int               err; /**< not 0: the log or a checkpoint failed, nothing more is accepted */
	struct umem_heap  heap;
	struct umem_tx    tx;
	uint64_t          last_seq;
	uint64_t          tx_nr;
	uint64_t          replayed_tx_nr;
	uint64_t          replay_rate; /**< bytes a second */
	uint32_t          replay_ms;   /**< what a replay may take */
	struct umem_log  *log;  /**< NULL: volatile */
	struct bio_blob  *data; /**< borrowed; NULL: none */
	struct umem_ckpt *ckpt; /**< NULL: volatile */

	struct umem_carry *carry;  /**< NULL: the log has carried no data yet */
	_Atomic uint64_t   guests; /**< umem_guest.c */
};

static_assert(offsetof(struct umem, base) == offsetof(struct umem_front, base) &&
		       offsetof(struct umem, plain_bytes) == offsetof(struct umem_front, plain_bytes),
	       "a heap begins with its front");

/** If u->invited, before anything changes that a reader looks at. */
void umem_guests_dismiss(struct umem *u);
/** A write failed: refuse whatever comes, wake who waits. Logs the first time. */
void umem_fail(struct umem *u, int rc, const char *what, const struct bio_blob *blob);
/** Until the log has, durably, all that the heap holds now. */
MAY_YIELD int umem_log_sync(struct umem *u) MUST_CHECK;
/** After a pause, since there was no memory, and not too often yet? Each repeats only what may be written twice. */
MAY_YIELD bool umem_try_again(int rc, uint32_t *try_nr);

/** Can this machine open a heap of @bytes? Errors, which are logged: INVAL | NOMEM */
int umem_check_bytes(uint64_t bytes, const unsigned char uuid[16], bool has_cache) MUST_CHECK;
