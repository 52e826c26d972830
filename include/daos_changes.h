/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * For backup tools: which objects a container has, and what has changed since a snapshot. Not in public DAOS.
 * The functions wait, write nothing, and return 0 or -DER_*.
 */
#ifndef __DAOS_CHANGES_H__
#define __DAOS_CHANGES_H__

#include <daos.h>

#if defined(__cplusplus)
extern "C" {
#endif

/** A result other than 0 ends the list, which then returns that result. */
typedef int (*daos_obj_id_cb_t)(daos_obj_id_t oid, void *arg);

/**
 * Call @cb for each object of a container, in no order. An object is reported once for each target that stores a part of it.
 * Objects whose targets are all excluded from the pool are left out; the container's status is then DAOS_PROP_CO_UNCLEAN.
 * @param th  of daos_tx_open_snap(), or DAOS_TX_NONE for the present state
 * Errors: NO_HDL | NO_PERM | INVAL | NOMEM | UNINIT
 */
int daos_cont_list_objects(daos_handle_t coh, daos_handle_t th, daos_obj_id_cb_t cb, void *arg);

struct daos_obj_changes {
	/** No change that the engines know of is later. It may be up to 0.3 s after the last change. 0: they know of none. */
	daos_epoch_t oc_epoch;
	/** How many of the object's redundancy groups hold data. */
	uint32_t oc_group_nr;
	uint32_t oc_padding;
};

/**
 * Find out when an object last changed in any way. daos_obj_query_max_epoch() gives a time of modification instead: it leaves out
 * changes of the mode, owner and extended attributes of a directory's entries.
 *
 * While a snapshot at epoch E exists, an object is as it was at E if oc_epoch <= E. Without the snapshot, the engines forget
 * a group whose keys were all punched. The object is then unchanged only if oc_group_nr is the same, too, as it was in a
 * query that gave oc_epoch <= E while the snapshot existed.
 *
 * Errors: NO_HDL | NO_PERM | INVAL | NOTSUPPORTED an engine that stores the object is of a release without this query
 */
int daos_obj_query_changes(daos_handle_t oh, struct daos_obj_changes *changes);

/** How much of an object a change covers. */
enum daos_change_scope {
	DAOS_CHANGE_OBJECT,  /**< Any key may differ, because the object was punched. */
	DAOS_CHANGE_DKEY,    /**< Anything below the dkey may differ. */
	DAOS_CHANGE_AKEY,    /**< The akey's single value, or any record of its array, may differ. */
	DAOS_CHANGE_RECORDS, /**< A range of the akey's array may differ. */
};

/** The keys are valid until the callback returns. Fields below the scope are zero. */
struct daos_change {
	daos_obj_id_t dch_oid;
	uint32_t      dch_scope; /**< enum daos_change_scope */
	uint32_t      dch_padding;
	daos_key_t    dch_dkey;
	daos_key_t    dch_akey;
	daos_recx_t   dch_records;
};

/** A result other than 0 ends the list, which then returns that result. The callback may call libdaos. */
typedef int (*daos_change_cb_t)(const struct daos_change *change, void *arg);

/**
 * Calls @cb for everything that differs between the states at @from and at @to. Each is a snapshot or a moment of the history, and
 * @from is the earlier one. Whatever is not reported is equal in both states. Changes come in no order, they may overlap, and one
 * may cover data that is equal. The work grows with the changes, and not with the container.
 * If the container has had objects with less redundancy than its rd_fac, their redundancy decides how many ranks may have failed.
 * Errors: NO_HDL | NO_PERM | INVAL | NOMEM | EP_OLD a state is not kept | DATA_LOSS data may be lost |
 * RF data is only on excluded ranks | NOTSUPPORTED an engine runs an earlier release
 */
int daos_cont_list_changes(daos_handle_t coh, daos_epoch_t from, daos_epoch_t to, daos_change_cb_t cb, void *arg);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_CHANGES_H__ */
