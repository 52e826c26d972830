/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** `daos_server init`, `join` and `import`: from installed packages to a storage host in service. All return an exit code. */
#pragma once

#include "cli/cli.h"

extern const struct cli_opt server_setup_opts[], server_import_opts[];

int server_run_init(struct cli *cli);
int server_run_join(struct cli *cli);
int server_run_import(struct cli *cli);
