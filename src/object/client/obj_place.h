/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the client knows of the members of a group that do not serve reads yet. */
#pragma once

#include "object/client/obj_client_int.h"

/** Is a returning target catching up with the replicas of group @grp? It still has what it stored before it left. */
bool obj_grp_catches_up(struct dc_obj *obj, uint32_t grp);
/** Probes the paths to all members. One that cannot reach this client's memory so learns of a detour. */
void obj_grp_test_paths(struct dc_obj *obj, uint32_t grp, crt_context_t ctx);
/** Lists the members for a message, as many as fit: "rank 1 target 0, rank 2 target 1 (excluded)". */
void obj_grp_describe(struct dc_obj *obj, uint32_t grp, char *text, size_t text_bytes);
