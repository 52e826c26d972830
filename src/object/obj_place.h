/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the client knows of the members of a group that do not serve reads yet. */
#pragma once

#include "object/obj_client_int.h"

/** Is a returning target catching up with the replicas of group @grp? It still has what it stored before it left. */
bool obj_grp_catches_up(struct dc_obj *obj, uint32_t grp);
