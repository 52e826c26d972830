/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The file system commands, by file. */
#pragma once

#include "control/daos/daos_cli.h"

/* daos_fs_cmd.c; what fs_run_set() does is the command's data */
enum fs_verb { FS_SET_ATTR, FS_RESET_ATTR, FS_RESET_CHUNK_SIZE, FS_RESET_OCLASS };
int fs_run_set(struct cli *cli);
int fs_run_get(struct cli *cli);
int fs_run_chmod(struct cli *cli);
int fs_run_fix_sb(struct cli *cli);
int fs_run_fix_root(struct cli *cli);
int fs_run_upgrade(struct cli *cli);
int fs_run_fix_entry(struct cli *cli);
int fs_run_scan(struct cli *cli);
int fs_run_check(struct cli *cli);

/* daos_clients_cmd.c */
int fs_run_clients(struct cli *cli);
/** Call it right after taking a snapshot for a user. Warns of stalled clients, and returns them, or NULL. json_decref() */
json_t *fs_warn_of_stalled(daos_handle_t coh);

/* daos_quota_cmd.c; what fs_run_quota() does is the command's data */
enum fs_quota_verb { FS_QUOTA_SET, FS_QUOTA_REMOVE, FS_QUOTA_GET, FS_QUOTA_RECOUNT };
int fs_run_quota(struct cli *cli);

/* daos_copy_cmd.c */
int fs_run_copy(struct cli *cli);

/* daos_mount_cmd.c; whether to evict is the command's data */
int fs_run_mount(struct cli *cli);

/* daos_diff_cmd.c */
int fs_run_diff(struct cli *cli);
