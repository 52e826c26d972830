/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** All objects that a container had at a moment. The list is in memory, so it also works in a full pool. */
#pragma once

#include <daos.h>

#include "base/util.h"

/** Each object once, sorted by the high and then the low half of its ID. Zeroed: empty. free(v) */
struct oid_list {
	daos_obj_id_t *v;
	size_t         nr, capacity;
};

/** Add @oid to the struct oid_list @arg. The list is in order again after oid_list_sort(). */
int  oid_list_add(daos_obj_id_t oid, void *arg) MUST_CHECK;
void oid_list_sort(struct oid_list *list);
bool oid_list_has(const struct oid_list *list, daos_obj_id_t oid);
/** Add the objects that @th sees (DAOS_TX_NONE: those of now). */
int oid_list_add_all(struct oid_list *list, daos_handle_t coh, daos_handle_t th) MUST_CHECK;

/** Errors: NONEXIST there is no snapshot at @epoch */
int snapshot_check(daos_handle_t coh, daos_epoch_t epoch) MUST_CHECK;
/** daos_tx_open_snap(), but only at the epoch of a snapshot. NONEXIST: there is no such snapshot */
int snapshot_tx_open(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_th) MUST_CHECK;

struct obj_table {
	daos_handle_t   coh;
	daos_handle_t   th;     /**< reads the snapshot */
	daos_epoch_t    epoch;  /**< of the snapshot that has them */
	bool            is_own; /**< the snapshot goes with the table */
	struct oid_list oids;
};

/** @param epoch  of a snapshot; 0: now. Errors: NONEXIST there is no such snapshot | NO_PERM */
int table_open(daos_handle_t coh, daos_epoch_t epoch, struct obj_table *t) MUST_CHECK;
/** Call @cb with each; not 0 ends the list with that. */
int table_each(struct obj_table *t, int (*cb)(daos_obj_id_t oid, void *arg), void *arg) MUST_CHECK;
int table_close(struct obj_table *t);

/** Have more ranks failed than the container's weakest objects survive? Then a list may lack objects. */
int table_may_lack_objects(daos_handle_t coh, bool *ret_may_lack) MUST_CHECK;
