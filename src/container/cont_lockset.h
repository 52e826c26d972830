/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The locks of a file, by the rules of fcntl(2) and flock(2), and their form in messages. Pure. */
#pragma once

#include "base/util.h"

#define CONT_LOCK_END    ((uint64_t)INT64_MAX) /**< to the end of the file, however it grows */
#define CONT_LOCK_NR_MAX 10000                 /**< of one file */
#define CONT_LOCK_WORDS  5

enum cont_lock_type { CONT_LOCK_NONE, CONT_LOCK_READ, CONT_LOCK_WRITE };

/** dfuse leaves these to its next release, so the layout must not change. */
struct cont_lock {
	uint64_t            owner; /**< its locks do not exclude each other. */
	uint64_t            first, last;
	enum cont_lock_type type;
	bool                is_flock; /**< the two kinds do not see each other */
	int32_t             pid;      /**< the process that took it; it is not sent */
	uint64_t            tag;      /**< dfuse: the open file through which it was taken. In a message: the ticket of a waiter. */
};

/** Zeroes are an empty one. @v is to be freed. */
struct cont_lockset {
	struct cont_lock *v;
	uint32_t          nr;
};

/** Of one kind, with a byte in common? */
bool cont_locks_overlap(const struct cont_lock *a, const struct cont_lock *b);
/** A lock of another owner that is in the way of @want; NULL: none. */
const struct cont_lock *cont_lockset_conflict(const struct cont_lockset *set, const struct cont_lock *want);
/** A new set in which @want replaces what its owner had in that range; neighbours of one type are joined. ENOMEM | ENOLCK */
int cont_lockset_apply(const struct cont_lockset *set, const struct cont_lock *want, struct cont_lockset *ret_set) MUST_CHECK;
/** Asserts that the newest locks of @set are valid and do not conflict. Never call it on a set that was decoded from a message. */
void cont_lockset_check_invariants(const struct cont_lockset *set);

void cont_lock_encode(const struct cont_lock *lock, uint64_t words[CONT_LOCK_WORDS]);
/** Returns false if the words are no lock. */
bool cont_lock_decode(const uint64_t words[CONT_LOCK_WORDS], struct cont_lock *ret_lock) MUST_CHECK;
/** The set has room for one more lock. Errors: EINVAL | ENOMEM */
int cont_lockset_decode(const uint64_t *words, size_t word_nr, struct cont_lockset *ret_set) MUST_CHECK;
