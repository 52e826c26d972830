/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The read leases of a mount (docs/internals/read-leases.md). A cache above libdfs takes a ticket before it asks, and keeps the
 * answer if the leases cover that ticket for each slot that the answer depends on. A recall of one of them drops the answer.
 */
#pragma once

#include "dfs/dfs_ext.h"
#include "object/session/obj_read_lease_step.h"

struct dfs_read_leases;

/** The cache. recall() and set_until() must not wait, or call libdfs. */
struct dfs_read_cache_ops {
	/** Drops all that depends on @slot. Without @will_change, the reason is the end of a session. */
	void (*recall)(void *arg, uint32_t slot, bool will_change);
	/** The cache may answer until @until_ns, by plat_boot_ns(). With 0, and when that time has come, it drops everything. */
	void (*set_until)(void *arg, uint64_t until_ns);
	/** Returns when no program can see what was dropped so far. It must not wait for libdfs. @with_pages: also in mappings */
	void (*flush)(void *arg, bool with_pages);
	/** A target does not know the container's handle. May be NULL. */
	void (*on_no_handle)(void *arg);
};

struct dfs_read_leases_conf {
	const struct dfs_read_cache_ops *ops;
	void                            *arg;
	dfs_spawn_t                      spawn;
	_Atomic uint64_t                *ticket_nr; /**< a ticket is the value after an increment; several mounts may share it */
	uint32_t                         eager_nr;  /**< with at most so many targets, all sessions begin before they are needed */
	uint64_t                         idle_ns;   /**< a session ends when it has held nothing for so long */
};

/** Call it after dfs_leases_start(), if at all, and before other threads use the mount. Returns an errno. */
int dfs_read_leases_create(dfs_t *dfs, const struct dfs_read_leases_conf *conf, struct dfs_read_leases **ret_leases) MUST_CHECK;
/** Keeps the sessions, in tasks that it spawns. Returns after dfs_read_leases_stop(), when all sessions have ended. */
MAY_YIELD void dfs_read_leases_run(struct dfs_read_leases *leases);
/** Waits, for at most @ns, until the first sessions have been requested. */
MAY_YIELD void dfs_read_leases_await(struct dfs_read_leases *leases, uint64_t ns);
/** The cache drops everything, and nothing is covered from now on. */
void dfs_read_leases_stop(struct dfs_read_leases *leases);
/** Call it before the unmount, when no call and no task uses the mount. */
void dfs_read_leases_destroy(struct dfs_read_leases *leases);

/** Was @slot leased from before @ticket until now, provided that it was read in that time? This takes no lock. */
bool dfs_read_leases_cover(struct dfs_read_leases *leases, uint32_t slot, uint64_t ticket);

/** What an existing entry depends on. */
struct dfs_entry_slots {
	uint32_t all, own; /**< for all entries of its directory, and for this one */
};
struct dfs_entry_slots dfs_name_slots(daos_obj_id_t dir, const char *name);
/** False: the place of the entry is not known. */
bool dfs_obj_entry_slots(const dfs_obj_t *obj, struct dfs_entry_slots *ret_slots) MUST_CHECK;
/** Has the call that opened @obj created it? */
bool dfs_obj_is_created(const dfs_obj_t *obj);
/** @obj was just created. True if OBJ_READ_LEASE_SLOT_NEW stands for its data as if that had been read. */
bool dfs_read_leases_hold_new(dfs_obj_t *obj);
