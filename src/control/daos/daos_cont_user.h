/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** `daos container create --user`: a new container for somebody else. The functions print their errors, and return exit codes. */
#pragma once

#include "control/daos/daos_cli.h"

/** Refuses a --user whom this host does not know, before anything is created. */
int cont_user_check(struct cli *cli);
/** Gives the new container @cont and its root directory to --user, if there is one, and lets that user connect to the pool. */
int cont_user_give(struct cli *cli, const char *cont, bool is_posix);
