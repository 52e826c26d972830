/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Containers: sets of objects with common properties, inside a pool. */
#ifndef __DAOS_CONT_H__
#define __DAOS_CONT_H__

#define daos_cont_open    daos_cont_open2
#define daos_cont_destroy daos_cont_destroy2
#define daos_cont_create  daos_cont_create2

#include <daos_event.h>
#include <daos_security.h>

#if defined(__cplusplus)
extern "C" {
#endif

/** How to open a container. */
#define DAOS_COO_RO           (1U << 0) /**< read only */
#define DAOS_COO_RW           (1U << 1) /**< read and write */
#define DAOS_COO_EX           (1U << 2) /**< the only handle */
#define DAOS_COO_FORCE        (1U << 3) /**< even if it is marked unclean */
#define DAOS_COO_RO_MDSTATS   (1U << 4) /**< leave its open and close times as they are; for DAOS_COO_RO */
#define DAOS_COO_EVICT        (1U << 5) /**< take this user's other handles away; not with the next or DAOS_COO_EX */
#define DAOS_COO_EVICT_ALL    (1U << 6) /**< take all other handles away; with DAOS_COO_EX only */
#define DAOS_COO_NEW_LAYOUT   (1U << 7)
#define DAOS_COO_NBITS        (8)
#define DAOS_COO_MASK         ((1U << DAOS_COO_NBITS) - 1)
#define DAOS_COO_IO_BASE_MASK (DAOS_COO_RO | DAOS_COO_RW | DAOS_COO_EX)

#define DAOS_CONT_HINT_MAX_LEN 128

/**
 * Create a container with a UUID of its own.
 * @param uuid       NULL or set to it
 * @param cont_prop  NULL, or properties other than the defaults
 * Errors: NO_HDL | NO_PERM | EXIST the label is taken | INVAL
 */
int
daos_cont_create(daos_handle_t poh, uuid_t *uuid, daos_prop_t *cont_prop, daos_event_t *ev);

/** The same, with a label beside the properties. */
int
daos_cont_create_with_label(daos_handle_t poh, const char *label, daos_prop_t *cont_prop,
			    uuid_t *uuid, daos_event_t *ev);

/**
 * Open a container.
 * @param cont   label or UUID
 * @param flags  DAOS_COO_*
 * @param info   NULL or filled
 * Errors: NO_HDL | NONEXIST | NO_PERM | BUSY | RF it is unclean | INVAL
 */
int
daos_cont_open(daos_handle_t poh, const char *cont, unsigned int flags, daos_handle_t *coh,
	       daos_cont_info_t *info, daos_event_t *ev);

int
daos_cont_close(daos_handle_t coh, daos_event_t *ev);

/** Describe an open container for another process, as daos_pool_local2global() does a pool. INVAL | NO_HDL | TRUNC */
int
daos_cont_local2global(daos_handle_t coh, d_iov_t *glob);
/**
 * Use a container that another process opened. Closing ends this handle only.
 * @param poh  of daos_pool_global2local(), for the connection the container was opened with
 * Errors: INVAL no such description, or of another connection | NO_HDL
 */
int
daos_cont_global2local(daos_handle_t poh, d_iov_t glob, daos_handle_t *coh);

/** @param force  even if somebody has it open; else -DER_BUSY */
int
daos_cont_destroy(daos_handle_t poh, const char *cont, int force, daos_event_t *ev);

/** @param cont_prop  NULL, or a list whose types are filled; no entries: all, allocated */
int
daos_cont_query(daos_handle_t coh, daos_cont_info_t *info, daos_prop_t *cont_prop,
		daos_event_t *ev);

/** *@acl_prop: ACL, owner and group; freed with daos_prop_free(). */
int
daos_cont_get_acl(daos_handle_t coh, daos_prop_t **acl_prop, daos_event_t *ev);

/** Change properties that can be changed. NO_PERM | INVAL */
int
daos_cont_set_prop(daos_handle_t coh, daos_prop_t *prop, daos_event_t *ev);

/** Mark the container healthy again. */
int
daos_cont_status_clear(daos_handle_t coh, daos_event_t *ev);

/** Replace the ACL. */
int
daos_cont_overwrite_acl(daos_handle_t coh, struct daos_acl *acl, daos_event_t *ev);
/** Add entries to the list; those for principals that have one already replace it. INVAL | NO_PERM */
int
daos_cont_update_acl(daos_handle_t coh, struct daos_acl *acl, daos_event_t *ev);
/** Take a principal's entry off the list. @param name  of a user or group. NONEXIST it has none | INVAL | NO_PERM */
int
daos_cont_delete_acl(daos_handle_t coh, enum daos_acl_principal_type type, d_string_t name, daos_event_t *ev);
/** What a user of this host may do with a container: as daos_pool_get_perms(), from DAOS_PROP_CO_ACL and its like. */
int
daos_cont_get_perms(daos_prop_t *cont_prop, uid_t uid, gid_t *gids, size_t nr_gids, uint64_t *perms);

/** Change owners; NULL leaves one as it is. NONEXIST no such user or group on this machine */
int
daos_cont_set_owner(daos_handle_t coh, d_string_t user, d_string_t group, daos_event_t *ev);

/** The same for names this machine may not know. */
int
daos_cont_set_owner_no_check(daos_handle_t coh, d_string_t user, d_string_t group,
			     daos_event_t *ev);

/**
 * Give an encrypted container another secret: that in @key_file, or what @key_command prints; one of them is NULL. The present one
 * is where $DAOS_KEY_FILE or $DAOS_KEY_COMMAND says. No data is rewritten. Not in public DAOS.
 * @key_command runs twice, and must print the same both times.
 * Errors: NOTAPPLICABLE it is not encrypted | NO_PERM a secret is missing or wrong, or the handle may not change the owner |
 * MISMATCH the secret was changed since the handle was opened | INVAL
 */
int
daos_cont_set_key(daos_handle_t coh, const char *key_file, const char *key_command, daos_event_t *ev);

/** Attributes work as a pool's: see daos_pool_list_attr() and the following. */
int
daos_cont_list_attr(daos_handle_t coh, char *buffer, size_t *size, daos_event_t *ev);

int
daos_cont_get_attr(daos_handle_t coh, int n, char const *const names[], void *const buffers[],
		   size_t sizes[], daos_event_t *ev);

int
daos_cont_set_attr(daos_handle_t coh, int n, char const *const names[],
		   void const *const values[], size_t const sizes[], daos_event_t *ev);

int
daos_cont_del_attr(daos_handle_t coh, int n, char const *const names[], daos_event_t *ev);

/** Reserve @num_oids numbers, unique in the container, from *@oid on. */
int
daos_cont_alloc_oids(daos_handle_t coh, daos_size_t num_oids, uint64_t *oid, daos_event_t *ev);

/** Longest name of a snapshot. */
#define DAOS_SNAPSHOT_MAX_LEN 128

/** Keep the container as it is now. @param epoch [out] the snapshot's  @param name NULL: none */
int
daos_cont_create_snap(daos_handle_t coh, daos_epoch_t *epoch, char *name, daos_event_t *ev);

enum daos_snapshot_opts {
	DAOS_SNAP_OPT_CR = (1 << 0),  /**< take a snapshot */
	DAOS_SNAP_OPT_OIT = (1 << 1), /**< with a table of all its objects: daos_oit_open() */
};

/**
 * Keep the container as it is now.
 * @param opts  DAOS_SNAP_OPT_CR, or with DAOS_SNAP_OPT_OIT. If the table fails there is the snapshot, and *epoch is set
 */
int
daos_cont_create_snap_opt(daos_handle_t coh, daos_epoch_t *epoch, char *name, enum daos_snapshot_opts opts,
			  daos_event_t *ev);

/** Make the table of a snapshot's objects. Done again, marks in it are lost. @param name  ignored. NONEXIST no such snapshot */
int
daos_cont_snap_oit_create(daos_handle_t coh, daos_epoch_t epoch, char *name, daos_event_t *ev);
/** Destroy a table, of daos_oit_open(), which is closed all the same. It is not part of its snapshot, and stays without it. */
int
daos_cont_snap_oit_destroy(daos_handle_t coh, daos_handle_t oh, daos_event_t *ev);

/**
 * List snapshots.
 * @param nr      [in] room in the arrays [out] snapshots there are
 * @param epochs  [nr] or NULL
 * @param names   [nr] of DAOS_SNAPSHOT_MAX_LEN bytes each, or NULL
 * @param anchor  where to go on
 */
int
daos_cont_list_snap(daos_handle_t coh, int *nr, daos_epoch_t *epochs, char **names,
		    daos_anchor_t *anchor, daos_event_t *ev);

/**
 * Ask for the space of versions that no snapshot needs, up to @epoch (0: now). Targets reclaim it by themselves all the time,
 * seconds after it is free; this call checks that one may ask. NO_PERM
 */
int
daos_cont_aggregate(daos_handle_t coh, daos_epoch_t epoch, daos_event_t *ev);

/**
 * Gives all objects the contents that they had at @epoch, which is a snapshot or a moment of the history (<daos_history.h>).
 * The rollback is atomic, and needs no free space. Later snapshots and moments remain. Public DAOS returns -DER_NOSYS.
 * Close the container's objects and transactions first, and unmount it from libdfs.
 * Errors: NO_HDL | NO_PERM | NONEXIST that state is not kept | BUSY the container has another open handle |
 * NOTSUPPORTED an engine runs an earlier release | OVERFLOW the container has reached its limit of rollbacks
 */
int
daos_cont_rollback(daos_handle_t coh, daos_epoch_t epoch, daos_event_t *ev);

/** Reserved: -DER_NOSYS, as in public DAOS. */
int
daos_cont_subscribe(daos_handle_t coh, daos_epoch_t *epoch, daos_event_t *ev);

/** Drop the snapshot of an epoch (lo and hi are the same), or those in a range. */
int
daos_cont_destroy_snap(daos_handle_t coh, daos_epoch_range_t epr, daos_event_t *ev);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_CONT_H__ */
