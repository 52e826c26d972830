/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The container commands, by file. */
#pragma once

#include <daos_security.h>

#include "control/daos/daos_cli.h"

/** Print what the open container, or s->cont, is; @created: as the answer to create. Returns an exit code. */
int cont_print_info(struct cli *cli, bool created);
/** "rf:1,label:x" into a list, taken by the caller. Prints errors; returns an exit code. */
int cont_props_parse(struct cli *cli, const char *text, daos_prop_t **ret_props);
/** The list that --acl-file or --entry gives; the caller calls daos_acl_free(). Prints errors; returns an exit code. */
int cont_acl_from_options(struct cli *cli, struct daos_acl **ret_acl);
/** Positive errno of the POSIX layers as -DER_*. */
int daos_errno_to_der(int err);

/** "0x10dd92ddb5880000 (2023-05-30 02:45:59.711932416 +0000 UTC)" */
void cont_epoch_text(daos_handle_t coh, daos_epoch_t epoch, char *buf, size_t bytes);

/** What a snapshot command does is its data. */
enum snap_verb { SNAP_CREATE, SNAP_LIST, SNAP_DESTROY };
int cont_run_snap(struct cli *cli);
/** The snapshot that --snap or --epc names, which is there; an exit code. */
int cont_find_snap(struct cli *cli, daos_epoch_t *ret_epoch);
/** False: the open container has no snapshot at @epoch, or its snapshots cannot be listed. */
bool cont_snap_name_at(struct cli *cli, daos_epoch_t epoch, char ret_name[DAOS_SNAPSHOT_MAX_LEN]);

/* daos_objects_cmd.c */
int cont_run_list_objects(struct cli *cli);
int cont_run_stat(struct cli *cli);
int cont_run_check(struct cli *cli);

/* daos_damage_cmd.c */
int cont_run_accept_loss(struct cli *cli);
int cont_run_list_damaged(struct cli *cli);

/* daos_clone_cmd.c */
int cont_run_clone(struct cli *cli);
int cont_run_rollback(struct cli *cli);

/* daos_backup_cmd.c */
int cont_run_backup(struct cli *cli);
int cont_run_restore(struct cli *cli);
int cont_run_list_backups(struct cli *cli);
int cont_run_verify_backup(struct cli *cli);

/* daos_follow_cmd.c, daos_receive_cmd.c and daos_promote_cmd.c */
int cont_run_follow(struct cli *cli);
int cont_run_receive(struct cli *cli);
int cont_run_promote(struct cli *cli);

/* daos_cont_use_cmd.c */
int cont_run_link(struct cli *cli);
int cont_run_evict(struct cli *cli);

int cont_run_get_prop(struct cli *cli);
int cont_run_set_prop(struct cli *cli);
int cont_run_get_acl(struct cli *cli);
int cont_run_overwrite_acl(struct cli *cli);
int cont_run_update_acl(struct cli *cli);
int cont_run_delete_acl(struct cli *cli);
int cont_run_set_owner(struct cli *cli);
int cont_run_set_key(struct cli *cli);
