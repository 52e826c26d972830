/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The pins that <daos_history.h> does not offer. */
#pragma once

#include "container/cont_client_history.h"

/** Sends any request of container/cont_pin.h, and waits. */
int client_pin_request(struct dc_cont_pin_args args) MUST_CHECK;
/** As daos_cont_pin_moment(), with CONT_PIN_READ or CONT_PIN_COMPARE. */
int client_pin(daos_handle_t coh, enum cont_pin_action action, daos_epoch_t epoch, uint64_t *ret_pin) MUST_CHECK;
