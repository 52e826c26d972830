/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The state and the steps of dfs_cont_check(). Functions return an errno, unless they say otherwise. */
#pragma once

#include <daos/dfs_lib_int.h>
#include <daos_damage.h>

#include "dfs/check/dfs_tree.h"

#define OIDS_AT_ONCE 256
#define LOST_FOUND   "lost+found"

struct check {
	dfs_t         *dfs;
	dfs_t         *view; /**< for reading the tree: @dfs, or a snapshot */
	bool           is_shared;
	bool           has_open_loss; /**< An object without a name may have lost it. Only a removal sets this. */
	daos_handle_t  table;
	daos_epoch_t   epoch; /**< of the snapshot that it is of */
	uint64_t       flags;
	dfs_obj_t     *lost; /**< directory for what is found */
	uint64_t       marked_nr, lost_nr, loop_nr, spared_nr, doubted_nr;
	daos_obj_id_t *damaged; /**< what entries that make no sense name: each may be a directory */
	uint32_t       damaged_nr, looked_nr;

	struct dfs_findings left;
};

/* ---- check_marks.c ---- */

/** Returns a DER. NONEXIST: the object is empty, and so is not in the table */
int check_mark_object(struct check *c, daos_obj_id_t oid) MUST_CHECK;
/** The tail of a progressive file or of a split directory has no name. It shares the fate of its head. */
int check_mark_tail(struct check *c, daos_obj_id_t oid) MUST_CHECK;
int check_mark(struct check *c, daos_obj_id_t oid) MUST_CHECK;
/** Visits what is below @oid, if that can be a directory. It needs no entry. */
int check_visit_below(struct check *c, daos_obj_id_t oid, dfs_tree_cb_t cb, void *arg) MUST_CHECK;
/** A relinked directory keeps its contents, so they need no new names. */
int check_mark_below(struct check *c, daos_obj_id_t oid) MUST_CHECK;
int check_mark_below_damaged(struct check *c) MUST_CHECK;
int check_mark_all(struct check *c) MUST_CHECK;
/** Call @fn with each object without a mark that a file system makes. @fn may set marks. */
int check_each_lost(struct check *c, int (*fn)(struct check *c, daos_obj_id_t oid)) MUST_CHECK;

/* ---- check_shared.c ---- */

/** The session keeps clients of earlier releases away, which would not answer. The lock does so with other checks. */
int check_sharing_begin(struct check *c) MUST_CHECK;
int check_orphans_free(struct check *c) MUST_CHECK;
/** All other handles are closed, so each eviction removes its session. */
int check_clients_evict(daos_handle_t coh) MUST_CHECK;
/** A question makes the service drop the sessions of dead clients. EAGAIN: another one stays */
int check_clients_await_end(struct check *c) MUST_CHECK;
int check_cont_open(struct check *c, daos_handle_t poh, const char *cont, daos_handle_t *ret_coh) MUST_CHECK;
int check_mark_all_shared(struct check *c) MUST_CHECK;

/* ---- check_lost.c ---- */

/** If lost directory @oid is part of a loop, reports that. A relink cuts the loop; a removal marks all of it, so that it stays. */
int check_handle_loop(struct check *c, daos_obj_id_t oid) MUST_CHECK;
int check_handle_lost(struct check *c, daos_obj_id_t oid) MUST_CHECK;
/** /lost+found/NAME, which must be new; NULL: the time in UTC. */
int check_make_dir(struct check *c, const char *name) MUST_CHECK;
