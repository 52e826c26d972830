/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What raft must find again after a restart; theory in rdb_store.c. */
#pragma once

#include "raft/raft.h"
#include "rdb/rdb.h"

struct rdb_store;

/** Which entries a snapshot stands for, and who the replicas were. */
struct rdb_snap_meta {
	uint64_t index, term, conf_index;
	uint32_t         sum; /**< raft_log_sum() */
	struct raft_conf conf;
};
#define RDB_REPLICA_MAX RAFT_SERVER_MAX
static_assert(RDB_REPLICA_MAX == RDB_REPLICA_NR_MAX, "rdb.h");

/** Blobs, heap, and the first entry: the configuration; without one (@conf_len 0) the log is empty. EXIST | NOSPACE. */
MAY_YIELD int  rdb_store_create(const struct vos_store *vs, const uuid_t uuid, uint64_t bytes, const void *conf,
				size_t conf_len, struct rdb_store **ret_store) MUST_CHECK;
/** NONEXIST | DF_INVAL | DF_INCOMPT | IO. */
MAY_YIELD int  rdb_store_open(const struct vos_store *vs, const uuid_t uuid, struct rdb_store **ret_store) MUST_CHECK;
MAY_YIELD void rdb_store_close(struct rdb_store *store);
MAY_YIELD int  rdb_store_destroy(const struct vos_store *vs, const uuid_t uuid) MUST_CHECK;
/** Is there one on the system store, running or not? */
MAY_YIELD bool rdb_store_exists(const struct vos_store *vs, const uuid_t uuid);
/** Every replica on this engine's system store. @cb returns non-zero to stop. */
MAY_YIELD int  rdb_store_list(const struct vos_store *vs, int (*cb)(const uuid_t uuid, void *arg), void *arg) MUST_CHECK;

void rdb_store_vote(struct rdb_store *store, uint64_t *ret_term, uint64_t *ret_vote);
MAY_YIELD int rdb_store_set_vote(struct rdb_store *store, uint64_t term, uint64_t vote) MUST_CHECK; /**< durable on return */

/** An entry of the log that is committed, or 0. Setting it does not wait for the device. */
uint64_t      rdb_store_commit(struct rdb_store *store);
MAY_YIELD int rdb_store_set_commit(struct rdb_store *store, uint64_t index) MUST_CHECK;

uint64_t rdb_store_start_index(struct rdb_store *store);
uint64_t rdb_store_entry_nr(struct rdb_store *store);
/** The entry at @index; its bytes are valid until the caller yields. NONEXIST: a snapshot took its place. */
int      rdb_store_entry(struct rdb_store *store, uint64_t index, struct raft_entry *ret_entry) MUST_CHECK;
/** Durable when rdb_store_wait(*ret_seq) returned 0. NOSPACE, NOMEM: nothing was appended. */
MAY_YIELD int rdb_store_append(struct rdb_store *store, const struct raft_entry *entries, unsigned nr, uint64_t *ret_seq) MUST_CHECK;
MAY_YIELD int rdb_store_wait(struct rdb_store *store, uint64_t seq) MUST_CHECK;
/** Drop the entries from @index on. Durable on return. */
MAY_YIELD int rdb_store_truncate(struct rdb_store *store, uint64_t index) MUST_CHECK;

/** Replace the snapshot; drop the entries up to meta->index - trailing (@trailing 0: all entries). Durable on return. */
MAY_YIELD int rdb_store_snap_put(struct rdb_store *store, const struct rdb_snap_meta *meta, const void *data, size_t len,
				 uint64_t trailing) MUST_CHECK;
/** NONEXIST: there is none. @ret_data is malloc'ed; NULL: only @meta is wanted. */
int rdb_store_snap_get(struct rdb_store *store, struct rdb_snap_meta *meta, void **ret_data, size_t *ret_len) MUST_CHECK;

/** Drawn when it was created; 0: it is volatile. */
uint64_t rdb_store_id(struct rdb_store *store);
/** Bytes of entries in the log, and of the heap. */
uint64_t rdb_store_log_bytes(struct rdb_store *store);
uint64_t rdb_store_heap_bytes(struct rdb_store *store);
/** For scrubbing. */
struct umem *rdb_store_heap(struct rdb_store *store);
