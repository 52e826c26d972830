/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What cli.c and cli_doc.c share. */
#pragma once

#include "cli/cli.h"

extern const struct cli_opt cli_help_opts[];
/** By name or alias; NULL: none. */
const struct cli_cmd *cli_find_cmd(const struct cli_cmd *cmds, const char *word);
/** An exact name wins; else an abbreviation that fits one option only. -1: unknown, -2: ambiguous. */
int cli_find_long(const struct cli *cli, const char *name, size_t len, const struct cli_opt **ret_opt);
const struct cli_opt *cli_find_short(const struct cli *cli, char letter);
/** Print what may follow a line that is being typed. */
void cli_complete(const struct cli_program *program, const char *line);
