/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The table of what the kernel knows: entries found by object, counted by references. Pure.
 *
 * Invariants, checked by dfuse_itable_check_invariants():
 *   1. Every entry in the table has a reference. A lookup adds one for its caller.
 *   2. The caller that drops the last reference owns the entry, which is then no longer in the table.
 *   3. At most one entry of an object is attached. A replaced entry stays in a separate list until its last reference is dropped.
 */
#pragma once

#include <pthread.h>
#include <daos_types.h>
#include "base/util.h"

struct dfuse_ientry {
	const void          *space; /**< what the object ID is unique in */
	daos_obj_id_t        oid;
	struct dfuse_ientry *next;
	uint64_t             ref_nr; /**< under the lock of its stripe */
	bool                 attached;
};

#define DFUSE_ITABLE_STRIPES 64
#define DFUSE_ITABLE_BUCKETS 1024 /**< of a stripe */

struct dfuse_itable {
	struct dfuse_istripe {
		pthread_mutex_t      lock;
		uint64_t             entry_nr;
		struct dfuse_ientry *buckets[DFUSE_ITABLE_BUCKETS];
		struct dfuse_ientry *replaced; /**< detached, and referred to */
	} stripes[DFUSE_ITABLE_STRIPES];
};

struct dfuse_itable *dfuse_itable_create(void);
/** Calls @free_cb for each entry that has references still, also for those that were replaced. */
void dfuse_itable_destroy(struct dfuse_itable *t, void (*free_cb)(struct dfuse_ientry *));

void dfuse_ientry_init(struct dfuse_ientry *e, const void *space, daos_obj_id_t oid);
/** With a reference; NULL: not there. */
struct dfuse_ientry *dfuse_itable_find(struct dfuse_itable *t, const void *space, daos_obj_id_t oid);
/** By the inode number alone, which is the low half of both parts of the ID. The caller has a reference already. */
struct dfuse_ientry *dfuse_itable_peek(struct dfuse_itable *t, const void *space, uint64_t lo, uint32_t hi);
/** The entry of that object, with a reference: @fresh, or the one that is there already. */
struct dfuse_ientry *dfuse_itable_insert(struct dfuse_itable *t, struct dfuse_ientry *fresh);
/** @fresh takes the place of @old, if that is still attached; as dfuse_itable_insert() otherwise. */
struct dfuse_ientry *dfuse_itable_replace(struct dfuse_itable *t, struct dfuse_ientry *old,
					  struct dfuse_ientry *fresh);
void dfuse_itable_get(struct dfuse_itable *t, struct dfuse_ientry *e);
/** Drop @nr references. True: they were the last. */
bool dfuse_itable_put(struct dfuse_itable *t, struct dfuse_ientry *e, uint64_t nr) MUST_CHECK;
/** Is there an entry that @is says yes to? It may not call the table. */
bool dfuse_itable_has(struct dfuse_itable *t, bool (*is)(const struct dfuse_ientry *e, const void *arg), const void *arg);
/** Calls @fn with each entry, also with those that were replaced. It may not call the table. */
void dfuse_itable_each(struct dfuse_itable *t, void (*fn)(struct dfuse_ientry *e, void *arg), void *arg);
uint64_t dfuse_itable_nr(struct dfuse_itable *t);
