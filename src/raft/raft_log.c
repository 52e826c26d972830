/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What raft has to know of the log: terms and sizes of its entries, in a ring by index, and where the snapshot ends.
 *
 *          snapshot ─────────────────┐
 *     ... dropped ... │ first ... snap_index ... last │       both parts may be empty
 */
#include <daos_errno.h>
#include <stdlib.h>
#include "raft/raft_internal.h"

#define LOG_SIZE_MIN 64u

static struct raft_slot *
slot_at(const struct raft_log *log, uint64_t index)
{
	D_ASSERT(index >= log->first && index <= log->last);
	return &log->slots[index & (log->size - 1)];
}

void
raft_log_init(struct raft_log *log, uint64_t first, uint64_t snap_index, uint64_t snap_term, uint32_t snap_sum)
{
	D_ASSERT(first > 0 && first <= snap_index + 1);
	log->first = first;
	log->last = first - 1;
	log->snap_index = snap_index;
	log->snap_term = snap_term;
	log->snap_sum = snap_sum;
}

void
raft_log_fini(struct raft_log *log)
{
	free(log->slots);
	log->slots = NULL;
	log->size = 0;
}

int
raft_log_reserve(struct raft_log *log, uint64_t nr)
{
	uint64_t          need = log->last + 1 - log->first + nr;
	uint64_t          size = MAX_OF(log->size, (uint64_t)LOG_SIZE_MIN);
	struct raft_slot *slots;

	if (need <= log->size)
		return 0;
	while (size < need)
		size *= 2;
	slots = malloc(size * sizeof(*slots));
	if (slots == NULL)
		return -DER_NOMEM;
	for (uint64_t i = log->first; i <= log->last; i++)
		slots[i & (size - 1)] = *slot_at(log, i);
	free(log->slots);
	log->slots = slots;
	log->size = size;
	return 0;
}

/** Where the entry ends that is @index, or was the last one dropped. */
static uint64_t
log_end(const struct raft_log *log, uint64_t index)
{
	return index < log->first ? log->first_bytes : slot_at(log, index)->end_bytes;
}

void
raft_log_add(struct raft_log *log, uint64_t term, uint64_t bytes, uint32_t sum)
{
	uint64_t before = log_end(log, log->last);

	D_ASSERT(log->last + 1 - log->first < log->size);
	D_ASSERT(term >= raft_log_term(log, log->last));
	log->last++;
	*slot_at(log, log->last) = (struct raft_slot){.term = term, .end_bytes = before + bytes, .sum = sum};
}

uint32_t
raft_log_sum(const struct raft_log *log, uint64_t index)
{
	if (index == log->snap_index)
		return log->snap_sum;
	return index >= log->first && index <= log->last ? slot_at(log, index)->sum : 0;
}

void
raft_log_set_last_sum(struct raft_log *log, uint32_t sum)
{
	if (log->last == log->snap_index)
		log->snap_sum = sum;
	else
		slot_at(log, log->last)->sum = sum;
}

void
raft_log_truncate(struct raft_log *log, uint64_t index)
{
	D_ASSERT(index >= log->first && index > log->snap_index && index <= log->last);
	log->last = index - 1;
}

void
raft_log_drop(struct raft_log *log, uint64_t first)
{
	D_ASSERT(first >= log->first && first <= log->last + 1 && first <= log->snap_index + 1);
	log->first_bytes = log_end(log, first - 1);
	log->first = first;
}

uint64_t
raft_log_term(const struct raft_log *log, uint64_t index)
{
	if (index >= log->first && index <= log->last)
		return slot_at(log, index)->term;
	return index == log->snap_index ? log->snap_term : 0;
}

bool
raft_log_reaches(const struct raft_log *log, uint64_t index)
{
	return index >= log->first && (index == 1 || raft_log_term(log, index - 1) != 0);
}

uint64_t
raft_log_seek(const struct raft_log *log, uint64_t index, uint64_t term)
{
	index = MIN_OF(index, log->last);
	while (raft_log_term(log, index) > term)
		index--;
	return raft_log_term(log, index) == 0 ? 0 : index;
}

uint64_t
raft_log_bytes(const struct raft_log *log, uint64_t from, uint64_t to)
{
	if (to <= from || to < log->first)
		return 0;
	return log_end(log, to) - log_end(log, from);
}

uint32_t
raft_log_batch(const struct raft_log *log, uint64_t index, uint32_t nr_max, uint64_t bytes_max)
{
	uint32_t nr = 1;

	D_ASSERT(index >= log->first && index <= log->last && nr_max > 0);
	while (nr < nr_max && index + nr <= log->last && raft_log_bytes(log, index - 1, index + nr) <= bytes_max)
		nr++;
	return nr;
}
