/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Commands of daos_server about the host it is on: none of them needs a server that runs. */
#pragma once

#include <jansson.h>
#include "cli/cli.h"
#include "control/server/server_config.h"

#define CONFIG_PATH "/etc/daos/daos_server.yml"

extern const struct cli_cmd server_nvme_cmds[], server_scm_cmds[], server_support_cmds[], server_ms_cmds[];
extern const struct cli_cmd server_storage_cmds[];
extern const struct cli_opt server_support_group_opts[];
int server_run_generate(struct cli *cli);
int server_run_topology(struct cli *cli);
enum { RECOVER_MAY_LACK_DISKS = 1, RECOVER_JOINS = 2 /**< another host has the system database */ };
/** Writes the missing files of engines again, from their disks. Appends those engines to @recovered, unless that is NULL. */
int server_storage_recover(const struct server_config *cfg, unsigned flags, json_t *recovered, char *why);
/** Makes @copy, which comes from a disk, the system database in the folder @dir. */
int server_ms_import(json_t *copy, const char *dir, char *why);

/** The configuration that --config names, or the default one; an exit code. */
int server_cmd_config(struct cli *cli, struct server_config **ret_cfg);
