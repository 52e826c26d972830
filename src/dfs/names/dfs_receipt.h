/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How a process learns whether an append of its dead predecessor has taken effect. See client_array_receipt.h. */
#pragma once

#include <daos_fs.h>
#include "client/client_array_receipt.h"

/** This takes the data of @file out of the write-back cache. */
int  dfs_receipt_attach(dfs_obj_t *file, struct client_array_receipt *receipt) MUST_CHECK;
void dfs_receipt_detach(dfs_obj_t *file, struct client_array_receipt *receipt);
/** ENOENT: the append had no effect */
int dfs_receipt_redeem(dfs_obj_t *file, const struct client_array_receipt *receipt, size_t *bytes) MUST_CHECK;
