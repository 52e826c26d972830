/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Checks a valid configuration against this host: its disks, names, ports and certificates. Nothing is changed or started. */
#pragma once

#include <jansson.h>

#include "control/server/server_config.h"

struct server_preflight {
	json_t *errors;   /**< strings: the server, or a part that is configured, cannot work */
	json_t *warnings; /**< strings: it works, but probably not as the administrator expects */
	int     status;   /**< -DER_* of the first error; 0 if there is none */
};

/** Collects all faults, not only the first. The caller calls server_preflight_free(). */
void server_preflight_run(const struct server_config *cfg, struct server_preflight *ret_result);
void server_preflight_free(struct server_preflight *result);
