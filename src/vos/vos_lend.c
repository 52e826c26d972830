/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Slices of reading that an idle xstream does as a guest of the heap (umem.h), while this one serves others. */
#include "vos/vos_internal.h"

#define SLICE_MAX 8u /**< of one loan: the borrower may have got work of its own */

struct loan {
	struct umem *umem;
	uint32_t     ticket;
	bool (*slice)(void *arg);
	void *arg;
};

static int
loan_run(void *arg)
{
	const struct loan *loan = arg;
	bool               more = true;

	for (uint32_t nr = 0; more && nr < SLICE_MAX && umem_guest_enter(loan->umem, loan->ticket); nr++) {
		more = loan->slice(loan->arg);
		umem_guest_leave(loan->umem);
	}
	return 0;
}

MAY_YIELD bool
vos_lend(struct vos_pool *pool, bool (*slice)(void *arg), void *arg)
{
	struct ult_xs *taken =
		umem_is_paged(pool->umem) || umem_sight(pool->umem) != 0 || !ult_has_ready() ? NULL : ult_crew_take();

	if (taken != NULL)
		(void)ult_crew_run(taken, loan_run, &(struct loan){pool->umem, umem_guest_invite(pool->umem), slice, arg});
	return taken != NULL;
}
