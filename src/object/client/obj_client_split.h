/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Handles that follow the split of a head (obj_split.h). Other handles see the head and the tail as two ordinary objects.
 *
 * Through a following handle, each operation on a dkey reaches the object that has the dkey. A list of dkeys or a pipeline covers
 * the head and then the tail. Other operations on the whole object cover only the head, so their caller asks dc_obj_is_split()
 * afterwards. Such a handle refuses leases and surveys after the split, and the transaction of a snapshot always.
 *
 * No function here sends a request.
 */
#pragma once

#include "object/obj_split.h"

struct client;

/** Call this before the handle is used. It does nothing unless the object is a head. */
void dc_obj_follow_split(struct client *cl, daos_handle_t oh);
/** Is the handle known to be split? An operation that has succeeded through it has brought that knowledge up to date. */
bool dc_obj_is_split(struct client *cl, daos_handle_t oh);
/** Makes the handle and its client forget a split that no longer exists. */
void dc_obj_forget_split(struct client *cl, daos_handle_t oh);
/** Makes the client forget the splits in a container. Open handles keep theirs. */
void dc_cont_forget_splits(struct client *cl, daos_handle_t coh);

/** The *parts* of a head are the head itself, which is part 0, and the groups of its tail. Returns the part that has @dkey. */
uint32_t dc_obj_split_part(struct client *cl, daos_handle_t oh, const daos_key_t *dkey);
/** Moves an anchor of a one-group object to @part. It keeps its position within the group. */
void dc_obj_anchor_to_part(daos_anchor_t *anchor, uint32_t part);
bool dc_obj_anchor_is_in_tail(const daos_anchor_t *anchor);

/** What a transaction that inserts a dkey into a head tells the leader. A role that is set after a change is ignored. */
enum dc_split_role {
	DC_SPLIT_NO_ROLE,
	DC_SPLIT_OFFERS,   /**< The commit may fail with OBJ_RC_CROWDED. The caller then splits the head, and tries again. */
	DC_SPLIT_DECLINES, /**< The caller was asked and could not split the head, so other changes need not wait any longer. */
};
void dc_tx_set_split_role(struct client *cl, daos_handle_t th, enum dc_split_role role);
