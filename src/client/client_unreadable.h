/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include <daos_damage.h>
#include "base/util.h"

/** daos_cont_list_unreadable() with the @wait_ns of dc_obj_list_damage(). */
int client_list_unreadable(daos_handle_t coh, uint64_t wait_ns, daos_obj_id_cb_t cb, void *arg) MUST_CHECK;
