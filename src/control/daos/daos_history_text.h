/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the container commands say about a history. */
#pragma once

#include <daos_history.h>
#include "control/daos/daos_cli.h"

/** These two add nothing for a container without a history. */
void history_print(const struct daos_history_info *info);
void history_add_json(json_t *doc, const struct daos_history_info *info);
/** As daos_cli_error(), for a request that the lock of a history can refuse. */
int history_explain_error(struct cli *cli, const char *what, int err);
/** Does @props name a property of the history? */
bool history_is_named(daos_prop_t *props);
/** Prints why such properties could not be set, and returns an exit code. */
int history_explain_setting(struct cli *cli, int err);
