/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The service's side of pool_losses.h. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "pool/pool_df.h"
#include "pool/pool_internal.h"
#include "pool/pool_losses.h"

static const d_iov_t losses_key = {(void *)POOL_KEY_LOSSES, sizeof(POOL_KEY_LOSSES) - 1, sizeof(POOL_KEY_LOSSES) - 1};

MAY_YIELD int
pool_losses_get(struct rdb_tx *tx, d_iov_t *ret_value)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	int             rc;

	*ret_value = (d_iov_t){0};
	rc = rdb_tx_lookup(tx, &path, &losses_key, ret_value);
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD int
pool_losses_exist(struct rdb_tx *tx, bool *ret_exist)
{
	d_iov_t stored;
	int     rc = pool_losses_get(tx, &stored);

	*ret_exist = stored.iov_len > 0;
	return rc;
}

MAY_YIELD int
pool_losses_add(struct pool_svc *svc, struct rdb_tx *tx, const struct pool_map *map, bool hides_old)
{
	struct pool_loss_df head = {hlc_get(dss_hlc(svc->ps_rsvc.rs_engine)), (uint32_t)pool_map_packed_bytes(map), hides_old};
	struct rdb_path     path = pool_path(POOL_KVS_POOL);
	d_iov_t             older, all;
	size_t              bytes;
	int                 rc = pool_losses_get(tx, &older);

	if (rc != 0)
		return rc;
	bytes = older.iov_len + sizeof(head) + align_up(head.map_bytes, 8);
	d_iov_set(&all, calloc(1, bytes), bytes);
	if (all.iov_buf == NULL)
		return -DER_NOMEM;
	if (older.iov_len > 0)
		memcpy(all.iov_buf, older.iov_buf, older.iov_len);
	pool_map_pack(map, mempcpy((char *)all.iov_buf + older.iov_len, &head, sizeof(head)));
	rc = rdb_tx_update(tx, &path, &losses_key, &all);
	free(all.iov_buf);
	return rc;
}

MAY_YIELD int
pool_losses_reply(struct rdb_tx *tx, crt_rpc_t *rpc, d_iov_t *ret_losses)
{
	d_iov_t stored;
	void   *copy;
	int     rc = pool_losses_get(tx, &stored);

	if (rc != 0 || stored.iov_len == 0)
		return rc;
	copy = crt_req_alloc(rpc, stored.iov_len);
	if (copy == NULL)
		return -DER_NOMEM;
	d_iov_set(ret_losses, memcpy(copy, stored.iov_buf, stored.iov_len), stored.iov_len);
	return 0;
}

MAY_YIELD int
pool_losses_renew(struct pool_svc *svc, uint32_t version, crt_rpc_t *rpc, d_iov_t *losses)
{
	struct rdb_tx *tx;

	if (version == pool_map_version(svc->ps_map))
		return 0;
	return pool_tx_begin(svc, false, &tx) ?: pool_tx_end(svc, tx, false, pool_losses_reply(tx, rpc, losses));
}
