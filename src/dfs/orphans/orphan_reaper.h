/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The reaper of a mount frees the orphans that no session has open. README.md says when. Errors are errno. */
#pragma once

#include "dfs/dfs_ext.h"

struct dfs_entry;
struct dfs_reaper;

/** NULL: no memory */
struct dfs_reaper *dfs_reaper_create(dfs_t *dfs);
/** Frees what this mount has removed last. Orphans that are open elsewhere stay on the list. NULL is allowed. */
void dfs_reaper_destroy(struct dfs_reaper *reaper);

/** From now on, a task frees orphans in the background. It exists only while there is work. */
void dfs_reaper_start(dfs_t *dfs, dfs_spawn_t spawn);
/** Makes that task end soon. */
void dfs_reaper_stop(dfs_t *dfs);
/** The state at @epoch had no disputed object (check/dfs_claims.h). So earlier losses keep no file from being freed. */
void dfs_reaper_trust_names(dfs_t *dfs, daos_epoch_t epoch);
/** The mount is in use. The task searches the list for what other clients have left, unless it has done so lately. */
void dfs_reaper_search_soon(dfs_t *dfs);
/** If the list is empty, that counts as a search. A new mount is then idle from its first moment. */
void dfs_reaper_peek(dfs_t *dfs);

/** Hands over what has lost its last name in a committed transaction. Anything but a regular file is freed at once. */
int dfs_reaper_add(dfs_t *dfs, const struct dfs_gone *gone) MUST_CHECK;
/** A file is about to be removed. May it bypass the list, because the container has no sessions? This can ask the service. */
bool dfs_reaper_is_exempt(dfs_t *dfs);
/** Hands over a file that has bypassed the list. It is freed at once, unless a session has begun. */
int dfs_reaper_add_exempt(dfs_t *dfs, const struct dfs_entry *entry, daos_epoch_t decided_at) MUST_CHECK;
/** This mount has closed a file that a reaper had asked about. */
void dfs_reaper_closed(dfs_obj_t *file);

/** Searches the list, and frees all orphans that are not open. EAGAIN: a client is silent */
int dfs_reap_all(dfs_t *dfs) MUST_CHECK;
/** A call has failed with ENOSPC. True: space was freed, so the call may succeed now. */
bool dfs_reap_for_space(dfs_t *dfs);
