/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_lockset.h"

#include <errno.h>
#include <stdlib.h>

bool
cont_locks_overlap(const struct cont_lock *a, const struct cont_lock *b)
{
	return a->is_flock == b->is_flock && a->first <= b->last && b->first <= a->last;
}

const struct cont_lock *
cont_lockset_conflict(const struct cont_lockset *set, const struct cont_lock *want)
{
	for (uint32_t i = 0; i < set->nr && want->type != CONT_LOCK_NONE; i++) {
		const struct cont_lock *l = &set->v[i];

		if (l->owner != want->owner && cont_locks_overlap(l, want) &&
		    (l->type == CONT_LOCK_WRITE || want->type == CONT_LOCK_WRITE))
			return l;
	}
	return NULL;
}

#define CHECK_NR_MAX 16u

void
cont_lockset_check_invariants(const struct cont_lockset *set)
{
	uint32_t first = set->nr - MIN_OF(set->nr, CHECK_NR_MAX);

	D_ASSERT(set->nr <= CONT_LOCK_NR_MAX);
	for (uint32_t i = first; i < set->nr; i++) {
		const struct cont_lock *a = &set->v[i];

		D_ASSERT(a->type != CONT_LOCK_NONE && a->first <= a->last && a->last <= CONT_LOCK_END);
		for (const struct cont_lock *b = &set->v[first]; b < a; b++)
			if (cont_locks_overlap(a, b))
				D_ASSERT(a->owner != b->owner && a->type == CONT_LOCK_READ && b->type == CONT_LOCK_READ);
	}
}

static void
add_part(struct cont_lockset *set, const struct cont_lock *lock, uint64_t first, uint64_t last)
{
	struct cont_lock *part = &set->v[set->nr++];

	*part = *lock;
	part->first = first;
	part->last = last;
}

int
cont_lockset_apply(const struct cont_lockset *set, const struct cont_lock *want, struct cont_lockset *ret_set)
{
	/* an owner's locks do not overlap, so at most one is cut in two */
	struct cont_lockset next = {.v = calloc(set->nr + 2, sizeof(*next.v))};
	uint64_t            first = want->first, last = want->last;

	D_ASSERT(first <= last && last <= CONT_LOCK_END);
	if (next.v == NULL)
		return ENOMEM;
	for (uint32_t i = 0; i < set->nr; i++) {
		const struct cont_lock *l = &set->v[i];

		if (l->owner != want->owner || l->is_flock != want->is_flock || l->first > want->last + 1 ||
		    want->first > l->last + 1) {
			next.v[next.nr++] = *l;
		} else if (l->type == want->type) {
			first = MIN_OF(first, l->first);
			last = MAX_OF(last, l->last);
		} else {
			if (l->first < want->first)
				add_part(&next, l, l->first, want->first - 1);
			if (l->last > want->last)
				add_part(&next, l, want->last + 1, l->last);
		}
	}
	if (want->type != CONT_LOCK_NONE)
		add_part(&next, want, first, last);
	if (next.nr > CONT_LOCK_NR_MAX) {
		free(next.v);
		return ENOLCK;
	}
	*ret_set = next;
	return 0;
}

#define FLOCK_BIT 4u

void
cont_lock_encode(const struct cont_lock *lock, uint64_t words[CONT_LOCK_WORDS])
{
	words[0] = lock->owner;
	words[1] = lock->first;
	words[2] = lock->last;
	words[3] = lock->type | (lock->is_flock ? FLOCK_BIT : 0);
	words[4] = lock->tag;
}

bool
cont_lock_decode(const uint64_t words[CONT_LOCK_WORDS], struct cont_lock *ret_lock)
{
	uint64_t type = words[3] & ~(uint64_t)FLOCK_BIT;

	if (words[1] > words[2] || words[2] > CONT_LOCK_END || (type != CONT_LOCK_READ && type != CONT_LOCK_WRITE))
		return false;
	*ret_lock = (struct cont_lock){words[0], words[1], words[2], type, .is_flock = words[3] & FLOCK_BIT, .tag = words[4]};
	return true;
}

int
cont_lockset_decode(const uint64_t *words, size_t word_nr, struct cont_lockset *ret_set)
{
	struct cont_lockset set = {.nr = word_nr / CONT_LOCK_WORDS};

	if (word_nr % CONT_LOCK_WORDS != 0 || word_nr / CONT_LOCK_WORDS > CONT_LOCK_NR_MAX)
		return EINVAL;
	set.v = calloc(set.nr + 1, sizeof(*set.v));
	if (set.v == NULL)
		return ENOMEM;
	for (size_t i = 0; i < set.nr; i++) {
		if (!cont_lock_decode(words + i * CONT_LOCK_WORDS, &set.v[i])) {
			free(set.v);
			return EINVAL;
		}
	}
	*ret_set = set;
	return 0;
}
