/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What engines and clients of this host can talk through. */
#pragma once

#include <jansson.h>

#include "cli/cli.h"

/**
 * [{"provider", "device", "numa_node", "class": "ethernet" | "infiniband" | "loopback"}],
 * an entry for each provider of each interface.
 * @param provider  only those whose names begin like that; NULL, "all": all
 */
json_t *ctl_fabric_interfaces(const char *provider);
/** The command that prints them; --provider chooses. */
int ctl_fabric_run_scan(struct cli *cli);
