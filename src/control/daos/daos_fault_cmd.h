/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos faults. */
#pragma once

#include "cli/cli.h"

extern const struct cli_cmd daos_fault_cmds[];
