/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The layout of an object under the pool map that the client has, for the layers above libdaos. */
#pragma once

#include <daos_damage.h>
#include "container/cont_losses.h"
#include "placement/pl_first.h"
#include "placement/placement.h"

/** The caller frees @ret_layout. Errors: UNINIT | NO_HDL | those of pl_obj_layout() */
int              client_obj_layout(daos_handle_t coh, daos_obj_id_t oid, struct pl_layout **ret_layout) MUST_CHECK;
enum daos_damage client_group_damage(const struct pl_layout *layout, uint32_t grp);
/** Returns the worst damage of all groups. */
enum daos_damage client_layout_damage(const struct pl_layout *layout);
/** pl_first_draw_of() for an object with the redundancy of @cid. Errors: NO_HDL | INVAL unknown class */
int client_obj_first_draw(daos_handle_t coh, daos_obj_id_t oid, daos_oclass_id_t cid, struct pl_first_draw *ret_draw) MUST_CHECK;

struct client_losses {
	const struct accepted_loss *accepted; /**< pool/pool_losses.h; valid while the container is open */
	bool                        salvages; /**< daos_cont_salvage() was called */
	uint32_t                    map_version;
	daos_epoch_t                epoch; /**< at which the handle reads */
	uint64_t                    rollback_nr;
};
struct client_losses client_cont_losses(daos_handle_t coh);
/** dc_cont_losses(). Errors: also NO_HDL */
int client_cont_losses_ask(daos_handle_t coh, enum cont_losses_action action, struct cont_losses *losses) MUST_CHECK;
/** The caller examines files for lost data itself, so the engines may show it the holes of lost groups. */
void client_cont_checks_files(daos_handle_t coh);
