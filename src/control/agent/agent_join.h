/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "cli/cli.h"

/** `daos_agent join TOKEN`: makes this host a client of a system. Returns an exit code. */
int agent_run_join(struct cli *cli);
