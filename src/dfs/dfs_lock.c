/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_internal.h"

#include "base/hlc.h"
#include "base/invariants.h"
#include "dfs/dfs_lock.h"
#include "dfs/writeback/wb_ops.h"
#include "object/obj_client.h"
#include "platform/platform.h"

/* ---- holders ---- */

static int
holder_write(dfs_t *dfs, struct dfs_holder *h, uint64_t cond)
{
	uint64_t       sent_ns = plat_boot_ns();
	uint8_t        until[8];
	daos_epoch_t   epoch = 0;
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_HOLDER, h->id, &row);

	if (rc != 0)
		return rc;
	(void)dfs_put_le(until, h->engine_ns + (sent_ns - h->sent_ns) + h->life_ns, sizeof(until));
	rc = dfs_row_put(&row, DAOS_TX_NONE, cond, until, sizeof(until));
	if (rc == 0)
		rc = daos_der2errno(dc_obj_changed_at(client_current(), row.oh, &epoch));
	dfs_row_close(&row);
	if (rc == 0) {
		h->engine_ns = hlc_to_unix_ns(epoch);
		h->sent_ns = sent_ns;
		h->got_ns = plat_boot_ns();
	}
	return rc;
}

int
dfs_holder_renew(dfs_t *dfs, struct dfs_holder *holder)
{
	return holder_write(dfs, holder, DAOS_COND_DKEY_UPDATE);
}

int
dfs_holder_begin(dfs_t *dfs, uint64_t life_ns, struct dfs_holder *ret_holder)
{
	struct dfs_holder h = {.id = plat_random() | 1, .life_ns = life_ns};
	int               rc = holder_write(dfs, &h, 0); /* tells the time; nobody looks at the row yet */

	if (rc == 0)
		rc = dfs_holder_renew(dfs, &h);
	if (rc == 0)
		*ret_holder = h;
	return rc;
}

int
dfs_holder_end(dfs_t *dfs, const struct dfs_holder *holder)
{
	int rc = dfs_row_remove(dfs, DFS_ROW_HOLDER, holder->id);

	return rc == ENOENT ? 0 : rc;
}

int
dfs_holder_confirm(dfs_t *dfs, uint64_t id, uint64_t now_ns)
{
	uint64_t       until_ns;
	uint8_t        until[8] = {0};
	size_t         bytes = sizeof(until);
	struct dfs_row row;
	int            rc = dfs_row_open(dfs, DFS_ROW_HOLDER, id, &row);

	if (rc != 0)
		return rc;
	rc = dfs_row_get(&row, DAOS_TX_NONE, until, &bytes);
	dfs_row_close(&row);
	(void)dfs_get_le(until, &until_ns, sizeof(until));
	return rc == 0 && until_ns < now_ns - HLC_EPSILON_NS ? ENOENT : rc;
}
