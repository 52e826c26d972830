/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The use of vouchers (dc_voucher.h). */
#pragma once

#include "base/util.h"
#include "dc/dc_voucher.h"

struct client;

/** The commit of @th fills in @voucher, if that is not NULL. */
void dc_tx_set_voucher(struct client *cl, daos_handle_t th, struct dc_voucher *voucher);
/**
 * Asks for the outcome of a voucher in the state DC_VOUCHER_SENT, and waits. Afterwards the change cannot take effect any more.
 * The handle of a dead process must be closed first. After an error, such as an outage, the state is unchanged.
 */
int dc_voucher_redeem(daos_handle_t coh, struct dc_voucher *voucher) MUST_CHECK;
/** Nobody is going to redeem @voucher, so the engines may forget its name and all later ones. */
void dc_voucher_drop(struct client *cl, const struct dc_voucher *voucher);
