/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A *voucher* is the name of a write or a commit, saved before its first request. The engines remember such a name for an hour, to
 * detect a resent request. So whoever has the voucher can ask them whether the change was carried out: dc_voucher_redeem(). That
 * may be the next process, if the voucher lies in memory that outlives this one. A voucher costs no request until then.
 */
#pragma once

#include <daos/tse.h>
#include <daos_types.h>
#include "base/dtx_id.h"

enum dc_voucher_state {
	DC_VOUCHER_BLANK,   /**< no change was sent, or it had no effect */
	DC_VOUCHER_SENT,    /**< the change has no reply; redeem the voucher before it is used again */
	DC_VOUCHER_DONE,    /**< the change was carried out */
	DC_VOUCHER_UNKNOWN, /**< nobody can tell */
};

/** A part of dfuse's saved state, so the layout must not change. The process can die between any two instructions. */
struct dc_voucher {
	_Atomic uint32_t state; /**< enum dc_voucher_state; written after the other members */
	uint32_t         grp;   /**< of @oid; its leader decides the change */
	daos_obj_id_t    oid;
	struct dtx_id    id;
	uint64_t         sent_ns; /**< plat_boot_ns() */
};

/** The update or punch of @task fills in @voucher, if that is not NULL. Of a punch in several groups, it covers the first. */
void               dc_task_set_voucher(tse_task_t *task, struct dc_voucher *voucher);
struct dc_voucher *dc_task_get_voucher(tse_task_t *task);
