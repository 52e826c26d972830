/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_fs_diff.h> for the Python package. */
#pragma once

#include <daos_fs_diff.h>
#include <daos_undo.h>
#include "pydaos/pydaos_files.h"

/** A struct dfs_change. The path, the old path and the ranges follow it. */
struct pydaos_change {
	uint64_t size, range_nr, path_bytes, old_path_bytes;
	uint32_t kind, parts, mode, padding;
};

/** As daos_cont_resolve_moment(). It returns a DER, while the other functions return an errno. */
int pydaos_fs_moment(struct pydaos_mount *fs, const char *text, struct daos_moment *ret_moment);
int pydaos_diff_open(struct pydaos_mount *fs, uint64_t from, int follows, dfs_diff_t **ret_diff);
/** The caller frees *ret_buf, which has the changes, also after an error. */
int pydaos_diff_next(dfs_diff_t *diff, uint64_t to, char **ret_buf, uint64_t *ret_bytes);
int pydaos_diff_close(dfs_diff_t *diff);
/** Gives a line for each client whose files the present state may lack. The caller frees *ret_buf, also after an error. */
int pydaos_fs_stalled(struct pydaos_mount *fs, char **ret_buf, uint64_t *ret_bytes);
