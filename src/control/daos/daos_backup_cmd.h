/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Options that the commands on backups share. The functions return an exit status. */
#pragma once

#include "cli/cli.h"
#include "control/daos/daos_store.h"

/** Opens the store that the option @opt and --endpoint name. */
int backup_cli_store(struct cli *cli, const char *opt, struct store **ret_store) MUST_CHECK;
/** Reads --number. Without it, @ret_nr is 0. */
int backup_cli_number(struct cli *cli, uint32_t *ret_nr) MUST_CHECK;
