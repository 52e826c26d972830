/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Options that name a past state of the open container: a snapshot or a time. The functions print errors and return exit codes. */
#pragma once

#include <daos_history.h>
#include <daos_undo.h>

#include "control/daos/daos_cli.h"

/** For a command that reads. If the history has only an earlier moment, the function takes that one and says so on stderr. */
int daos_cli_moment(struct cli *cli, const char *text, struct daos_moment *ret_moment);
/** For a command that restores. It refuses an earlier moment, which would discard more than the user has asked for. */
int daos_cli_exact_moment(struct cli *cli, const char *text, struct daos_moment *ret_moment);
