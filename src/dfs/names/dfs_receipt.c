/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/writeback/wb_ops.h"

#include "dfs/names/dfs_receipt.h"

int
dfs_receipt_attach(dfs_obj_t *file, struct client_array_receipt *receipt)
{
	client_array_receipt_set(file->oh, NULL, receipt);
	return wb_obj_uncache(file);
}

void
dfs_receipt_detach(dfs_obj_t *file, struct client_array_receipt *receipt)
{
	client_array_receipt_set(file->oh, receipt, NULL);
}

int
dfs_receipt_redeem(dfs_obj_t *file, const struct client_array_receipt *receipt, size_t *bytes)
{
	return daos_der2errno(client_array_receipt_redeem(file->oh, receipt, bytes));
}
