/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Chooses the slots for pages, stripe by stripe, and keeps their parity. Callers that may yield hold the table's write lock. */
#pragma once

#include "umem/umem_table.h"

struct umem_stripes;

int  stripes_create(struct umem_table *t, struct umem_stripes **ret_stripes) MUST_CHECK;
void stripes_destroy(struct umem_stripes *st);

/** Prepares *@ret_nr slots, at least one, for stripes_take(). It uses the table's buffer, and may commit the table. */
MAY_YIELD int stripes_make_room(struct umem_stripes *st, uint32_t *ret_nr) MUST_CHECK;
uint32_t      stripes_take(struct umem_stripes *st);
/** The write of @image to a slot from stripes_take() has completed. */
void stripes_written(struct umem_stripes *st, struct table_place place, const uint8_t *image);
/** Waits for the write that stripes_make_room() may have begun, even if that has failed. Call it before releasing the lock. */
MAY_YIELD int stripes_wait(struct umem_stripes *st) MUST_CHECK;
/** table_commit(), together with the parity of all written pages. */
MAY_YIELD int stripes_commit(struct umem_stripes *st) MUST_CHECK;

/** Is the page in a slot that parity needs, although the heap has room for it elsewhere? */
bool stripes_want_moved(const struct umem_stripes *st, struct table_place place);
/** Verifies the parity of @stripe, and writes it if it is missing or wrong. It uses the table's buffer, and does not flush. */
MAY_YIELD int stripes_renew(struct umem_stripes *st, uint32_t stripe) MUST_CHECK;
/** Computes the page at @place from the rest of its stripe, while the thread waits. Errors: CSUM it is lost | NOMEM | NVME_IO */
int stripes_restore(const struct umem_stripes *st, struct table_place place, uint8_t *ret_image) MUST_CHECK;
/** Could it be restored? Errors: IO a part of its stripe is unreadable, so that is unknown | those of stripes_restore() */
int stripes_probe(const struct umem_stripes *st, struct table_place place) MUST_CHECK;
