/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "umem/umem.h"

/** As umem_open(), but a lost page fails the opening only if it belongs to the allocator's table, or if @attr has no cache. */
MAY_YIELD int umem_open_damaged(const struct umem_attr *attr, const unsigned char uuid[16], struct umem **ret_umem) MUST_CHECK;
/** Reads the header of the meta blob, as an opening does. Errors: DF_INVAL both copies are damaged | NOMEM | those of a read */
MAY_YIELD int umem_probe(struct umem *u) MUST_CHECK;
/** @fn runs each time that umem_stat.repaired_nr grows, until the heap is closed. It must neither yield nor use the heap. */
void umem_set_repair_fn(struct umem *u, void (*fn)(void *arg), void *arg);
/** The last transaction that a crash cannot take back. The numbers continue when the heap is opened again. */
uint64_t umem_durable_seq(const struct umem *u);
