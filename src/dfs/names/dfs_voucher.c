/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/names/dfs_voucher.h"

#include "dfs/dfs_loss.h"
#include "dfs/quota/quota_charge.h"
#include "object/client/obj_client_voucher.h"
#include "ult/ult_local.h"

#define FIXED_NR 3u /* the vouchers before `ranges` */

static struct dc_voucher *
voucher_at(struct dfs_vouchers *vouchers, uint32_t i)
{
	struct dc_voucher *fixed[FIXED_NR] = {&vouchers->names, &vouchers->size.cell, &vouchers->size.last};

	return i < FIXED_NR ? fixed[i] : &vouchers->ranges[i - FIXED_NR].voucher;
}

uint32_t
dfs_vouchers_range_nr(const dfs_obj_t *file, size_t bytes, bool punches)
{
	return (uint32_t)MAX_OF(bytes / MAX_OF(file->chunk_size, 1u), punches ? DFS_PUNCH_CHUNK_NR : 0u) + 2;
}

void
dfs_vouchers_begin(struct dfs_vouchers *vouchers)
{
	D_ASSERT(*ult_local() == NULL);
	*ult_local() = vouchers;
}

struct dfs_vouchers *
dfs_vouchers_get(void)
{
	return *ult_local();
}

void
dfs_vouchers_end(void)
{
	struct dfs_vouchers *vouchers = dfs_vouchers_get();

	for (uint32_t i = 0; vouchers != NULL && i < FIXED_NR + vouchers->range_nr; i++)
		dc_voucher_drop(client_current(), voucher_at(vouchers, i));
	*ult_local() = NULL;
}

bool
dfs_vouchers_are_used(struct dfs_vouchers *vouchers)
{
	for (uint32_t i = 0; vouchers != NULL && i < FIXED_NR + vouchers->range_nr; i++)
		if (voucher_at(vouchers, i)->state != DC_VOUCHER_BLANK)
			return true;
	return false;
}

void
dfs_vouchers_clear(struct dfs_vouchers *vouchers)
{
	for (uint32_t i = 0; i < FIXED_NR + vouchers->range_nr; i++)
		voucher_at(vouchers, i)->state = DC_VOUCHER_BLANK;
	vouchers->hole_size = vouchers->hole_at = 0;
}

int
dfs_vouchers_redeem(dfs_t *dfs, struct dfs_vouchers *vouchers)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && vouchers != NULL && i < FIXED_NR + vouchers->range_nr; i++)
		rc = dc_voucher_redeem(dfs->coh, voucher_at(vouchers, i));
	return daos_der2errno(rc);
}

/** In a file of another size, a later loss may have hit what other clients have written. */
int
dfs_truncation_finish(dfs_obj_t *file, daos_size_t size)
{
	daos_size_t size_now;
	int         rc = dfs_get_size(file->dfs, file, &size_now);

	file->unsettled = DFS_UNSETTLED;
	dfs_quota_settle(file);
	if (rc == ENOENT) /* another client has removed the file */
		return 0;
	return rc == 0 && size_now == size ? dfs_loss_punched(file, size, UINT64_MAX) : rc;
}
