/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Blocks of the data blob that the log carries until they are in place. */
#pragma once

#include "ult/ult.h"
#include "umem/umem_int.h"

/** Transaction @seq carries these blocks; umem_may_carry() has made room. */
void carry_add(struct umem *u, uint64_t seq, uint64_t off, const void *buf, uint64_t bytes);
/** What transactions up to it carried is durable on the data blob. */
uint64_t carry_placed_seq(const struct umem *u);
/** Until carry_placed_seq() is @seq or more; hastens that. */
MAY_YIELD int carry_wait(struct umem *u, uint64_t seq) MUST_CHECK;
/** Nobody waits, or commits any more. What is not in place stays in the log. */
MAY_YIELD void carry_stop(struct umem *u);
