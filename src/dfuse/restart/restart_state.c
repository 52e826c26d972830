/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/restart/restart_state.h"

#include <errno.h>
#include <string.h>
#include "base/invariants.h"
#include "base/log.h"

#define STATE_MAGIC 0xda05f17e57a7e001ULL

static uint64_t
class_bytes(uint32_t size_class)
{
	return (uint64_t)RESTART_RECORD_ALIGN << size_class;
}

static struct restart_record *
record_at_offset(const struct restart_state *state, uint64_t offset)
{
	return (struct restart_record *)((char *)state->header + offset);
}

uint64_t
restart_record_offset(const struct restart_state *state, const struct restart_record *record)
{
	return (uint64_t)((const char *)record - (const char *)state->header);
}

/** Checks the first record of each free list. The caller holds the lock. */
static void
restart_state_check_invariants(const struct restart_state *state)
{
	D_ASSERT(state->header->end >= RESTART_HEADER_BYTES && state->header->end <= state->bytes);
	for (uint32_t i = 0; i < RESTART_SIZE_CLASS_NR; i++) {
		const struct restart_record *record = state->free_lists[i];

		if (record == NULL)
			continue;
		D_ASSERT(restart_record_offset(state, record) + class_bytes(i) <= state->header->end); /* invariant 1 */
		D_ASSERT(record->kind == 0 && record->size_class == i);                                /* invariant 2 */
	}
}

void
restart_state_format(void *memory)
{
	struct restart_header *header = memory;

	header->magic = STATE_MAGIC;
	header->version = header->supervisor_version = RESTART_STATE_VERSION;
	header->end = RESTART_HEADER_BYTES;
}

static void
free_list_push(struct restart_state *state, struct restart_record *record)
{
	record->live = state->free_lists[record->size_class];
	state->free_lists[record->size_class] = record;
}

static bool
record_is_valid(const struct restart_record *record, uint64_t room)
{
	if (room < RESTART_RECORD_ALIGN || record->size_class >= RESTART_SIZE_CLASS_NR || class_bytes(record->size_class) > room)
		return false;
	return record->kind == 0 ||
	       (record->bytes <= class_bytes(record->size_class) - sizeof(*record) && record->serial < INT64_MAX);
}

int
restart_state_attach(struct restart_state *state, void *memory, uint64_t bytes)
{
	struct restart_header *header = memory;
	struct restart_record *record;

	if (bytes < RESTART_HEADER_BYTES || header->magic != STATE_MAGIC || header->version == 0 ||
	    header->version > RESTART_STATE_VERSION)
		return EPROTO;
	if (header->end < RESTART_HEADER_BYTES || header->end > bytes)
		return EIO;
	*state = (struct restart_state){.header = header, .bytes = bytes};
	for (uint64_t at = RESTART_HEADER_BYTES; at < header->end; at += class_bytes(record->size_class)) {
		record = record_at_offset(state, at);
		if (!record_is_valid(record, header->end - at))
			return EIO;
		record->live = NULL;
		if (record->kind == 0)
			free_list_push(state, record);
		else
			state->serial = MAX_OF(state->serial, record->serial);
	}
	pthread_mutex_init(&state->lock, NULL);
	return 0;
}

/** The caller holds the lock. */
static struct restart_record *
record_take(struct restart_state *state, uint32_t size_class)
{
	struct restart_record *record = state->free_lists[size_class];
	uint64_t               end = state->header->end;

	if (record != NULL) {
		state->free_lists[size_class] = record->live;
		return record;
	}
	if (class_bytes(size_class) > state->bytes - end)
		return NULL;
	record = record_at_offset(state, end);
	record->kind = 0;
	record->size_class = size_class;
	state->header->end = end + class_bytes(size_class); /* last: invariant 1 */
	return record;
}

struct restart_record *
restart_record_new(struct restart_state *state, uint64_t key, size_t bytes)
{
	struct restart_record *record;
	uint32_t               size_class = 0;

	while (size_class < RESTART_SIZE_CLASS_NR && class_bytes(size_class) - sizeof(*record) < bytes)
		size_class++;
	if (size_class == RESTART_SIZE_CLASS_NR)
		return NULL;
	pthread_mutex_lock(&state->lock);
	record = record_take(state, size_class);
	if (record != NULL)
		record->serial = ++state->serial;
	D_CHECK_INVARIANTS(restart_state_check_invariants(state));
	pthread_mutex_unlock(&state->lock);
	if (record == NULL)
		return NULL;
	record->key = key;
	record->bytes = bytes;
	record->live = NULL;
	memset(record->data, 0, bytes);
	return record;
}

void
restart_record_publish(struct restart_record *record, uint32_t kind)
{
	D_ASSERT(kind != 0 && record->kind == 0);
	record->kind = kind;
}

void
restart_record_free(struct restart_state *state, struct restart_record *record)
{
	if (record == NULL)
		return;
	record->kind = 0;
	pthread_mutex_lock(&state->lock);
	free_list_push(state, record);
	pthread_mutex_unlock(&state->lock);
}

struct restart_record *
restart_record_next(const struct restart_state *state, const struct restart_record *record, uint32_t kind)
{
	uint64_t at =
		record == NULL ? RESTART_HEADER_BYTES : restart_record_offset(state, record) + class_bytes(record->size_class);

	while (at < state->header->end) {
		struct restart_record *next = record_at_offset(state, at);

		if (next->kind == kind)
			return next;
		at += class_bytes(next->size_class);
	}
	return NULL;
}

struct restart_record *
restart_record_at(const struct restart_state *state, uint64_t offset, uint32_t kind)
{
	if (offset < RESTART_HEADER_BYTES || offset >= state->header->end || offset % RESTART_RECORD_ALIGN != 0)
		return NULL;
	return record_at_offset(state, offset)->kind == kind ? record_at_offset(state, offset) : NULL;
}
