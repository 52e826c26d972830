/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The state of a mount: records in shared memory that outlives the daemon. This file knows nothing of their meaning.
 * docs/internals/formats/dfuse-state.md describes the bytes.
 *
 * A daemon can be killed between any two instructions. So it fills a record first, and then publishes it with one store.
 *
 * Invariants, checked by restart_state_check_invariants():
 *   1. The records lie side by side, from the header up to `end'. The size of each is a power of two, and never changes.
 *   2. A record that is not published is in the free list of its size, or a thread is filling it. Each daemon rebuilds the lists.
 *   3. A record that was created later has a higher serial number.
 */
#pragma once

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include "base/util.h"

#define RESTART_STATE_VERSION  2             /* another one when the layout or the meaning of a record changes */
#define RESTART_STATE_BYTES    (16ULL << 30) /* address space; only the part in use takes memory */
#define RESTART_HEADER_BYTES   8192
#define RESTART_RECORD_ALIGN   64
#define RESTART_SIZE_CLASS_NR  26
#define RESTART_DEAD_HELPER_NR 8

enum restart_phase {
	RESTART_MOUNTING,     /**< the first daemon has not begun the session: nothing can be resumed */
	RESTART_RESUMING,     /**< a later daemon is starting */
	RESTART_SERVING,      /**< the daemon serves requests */
	RESTART_HANDING_OVER, /**< it is about to exit for an upgrade */
	RESTART_ENDING,       /**< the mount ends with this daemon */
};

/** The supervisor is not upgraded with the daemon, so no later version may change the members up to `mount_path'. */
struct restart_header {
	uint64_t         magic;
	uint32_t         version;
	_Atomic uint32_t phase; /**< enum restart_phase */
	int32_t          supervisor_pid; /**< 0: the mount has none yet */
	uint32_t         is_fallback; /**< the daemon runs the supervisor's own program, because the installed one did not start */
	uint64_t         device;      /**< of the mount */
	char             mount_path[PATH_MAX];

	_Atomic uint64_t end;
	uint64_t         root_node;
	uint32_t         generation;                         /**< the number of daemons that have resumed the session */
	_Atomic uint64_t helpers[RESTART_DEAD_HELPER_NR];    /**< only earlier releases use it */
	_Atomic uint64_t resizing_node, resizing_from_bytes; /**< likewise */

	/* Since version 2. The supervisor uses the first two, so they must stay in place. */
	uint32_t         supervisor_version; /**< the version when the mount began; 0 stands for 1 */
	_Atomic uint32_t has_saved_requests; /**< all unanswered requests have records, so the kernel must not repeat them */
	uint64_t         upgrade_unique;     /**< the request for the last upgrade */
	uint64_t         marks_token;        /**< of dfuse_marks.c; 0: the last daemon had no marks */
	int32_t          marks_id;
	_Atomic uint64_t loans_end_ns;      /**< the kernel may cache names until then, by plat_boot_ns() */
	_Atomic uint64_t stored_nr;         /**< grows while a daemon that resumes makes progress; the supervisor reads it */
	_Atomic uint32_t has_unsynced_loss; /**< `sync -f` has yet to report a loss, of which no record may be left */
};
static_assert(sizeof(struct restart_header) <= RESTART_HEADER_BYTES, "records follow the header");
static_assert(offsetof(struct restart_header, has_saved_requests) == 4236, "older supervisors read it");
static_assert(offsetof(struct restart_header, stored_nr) == 4272, "older supervisors read it");

struct restart_record {
	_Atomic uint32_t kind; /**< 0: not published */
	uint32_t         size_class;
	uint64_t         serial;
	uint64_t         key;
	uint64_t         bytes; /**< of the data */
	void            *live;  /**< belongs to the present daemon; NULL when it attaches */
	uint64_t         data[];
};

struct restart_state {
	struct restart_header *header;
	uint64_t               bytes;
	pthread_mutex_t        lock; /**< of what follows, and of header->end */
	uint64_t               serial;
	struct restart_record *free_lists[RESTART_SIZE_CLASS_NR];
};

/** Makes an empty state of zeroed memory. */
void restart_state_format(void *memory);
/** EPROTO: a later version has written it | EIO: it is damaged */
int restart_state_attach(struct restart_state *state, void *memory, uint64_t bytes) MUST_CHECK;
/** Returns a record with @bytes of zeroed data, which is not published yet. NULL: the memory is full */
struct restart_record *restart_record_new(struct restart_state *state, uint64_t key, size_t bytes);
/** From now on the next daemon finds the record. @param kind  not 0 */
void restart_record_publish(struct restart_record *record, uint32_t kind);
/** Takes NULL. */
void restart_record_free(struct restart_state *state, struct restart_record *record);
/** Returns the next published record of @kind after @record, or the first one if that is NULL. @record may have been freed. */
struct restart_record *restart_record_next(const struct restart_state *state, const struct restart_record *record, uint32_t kind);
/** The offset of a record is its name for as long as it exists. It is even, and not 0. */
uint64_t restart_record_offset(const struct restart_state *state, const struct restart_record *record);
/** NULL: no record of @kind is published at @offset. */
struct restart_record *restart_record_at(const struct restart_state *state, uint64_t offset, uint32_t kind);
