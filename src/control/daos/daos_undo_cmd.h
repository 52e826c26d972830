/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The commands `daos filesystem undo`, `daos kv undo` and `daos object undo`. The functions return exit codes. */
#pragma once

#include "control/daos/daos_cli.h"

#define UNDO_OPTS \
	{"to", 't', CLI_VALUE, "TIME", "a snapshot, or a time such as 14:02 or '10 minutes ago'", .required = true}, \
		{"dry-run", 'n', CLI_FLAG, NULL, "list the changes, and make none"}, \
		{"keep-new", 0, CLI_FLAG, NULL, "keep the files or keys that were created later"}, \
		{"force", 0, CLI_FLAG, NULL, "begin even if the copies do not seem to fit into the pool"}, \
		{"remove", 0, CLI_FLAG, NULL, "remove the path, key or object itself if it did not exist then"}, \
	{ \
		"no-snapshot", 0, CLI_FLAG, NULL, "do not preserve the present state; without a history, the undo is final" \
	}

int fs_run_undo(struct cli *cli);
/** Restores an object of the open container. @param key  one key of a key-value store, or NULL */
int undo_run_object(struct cli *cli, daos_obj_id_t oid, const char *key);
