/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Guests: other threads that read a heap while its own goes on. One word has the number of the invitation in its upper half, and in
 * the lower how many are in. Before anything changes, the owner counts the invitation up, and waits for those who are in.
 */
#include <sched.h>
#include "umem/umem_int.h"

#define INVITATION (1ULL << 32)

uint32_t
umem_guest_invite(struct umem *u)
{
	D_ASSERT(!umem_is_paged(u) && !u->tx.active);
	u->invited = true;
	/* What the guest is going to read comes to it with the ticket. */
	return (uint32_t)(atomic_load_explicit(&u->guests, memory_order_relaxed) / INVITATION);
}

bool
umem_guest_enter(struct umem *u, uint32_t ticket)
{
	uint64_t guests = atomic_load(&u->guests);

	while (guests / INVITATION == ticket)
		if (atomic_compare_exchange_weak(&u->guests, &guests, guests + 1))
			return true;
	return false;
}

void
umem_guest_leave(struct umem *u)
{
	atomic_fetch_sub(&u->guests, 1);
}

void
umem_guests_dismiss(struct umem *u)
{
	u->invited = false;
	atomic_fetch_add(&u->guests, INVITATION);
	while (atomic_load(&u->guests) % INVITATION != 0) /* for no longer than their reading would have taken here */
		sched_yield();
}
