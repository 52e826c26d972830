/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pool connections that processes share: a description of one, and a handle made of it. The description has all that a
 * connection consists of, so the other process asks nobody. Its last part may be followed by anything.
 *
 *     | magic 8 | bytes 8 | flags 8 | capabilities 8 | pool 16 | connection 16 | system's name 16 |
 *     | replicas 4 | bytes of the map 4 | a rank 4, for each replica | map |
 *
 * The accepted losses of the pool follow, if it has any. The first length leaves them out, because earlier releases check it.
 *
 *     | magic 8 | bytes of the losses 8 | connection 16 | losses |
 */
#define D_LOGFAC LOG_FAC_POOL
#include <endian.h>
#include <stdlib.h>
#include <daos_errno.h>
#include "base/iov.h"
#include "base/log.h"
#include "base/rank_list.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "pool/pool_client_int.h"
#include "pool/pool_losses.h"

#define POOL_DESC_MAGIC     0xda05b0017a000001ULL
#define POOL_LOSSES_MAGIC   0xda05b0017a1055e5ULL
#define POOL_DESC_SVC_MAX   64u
#define POOL_DESC_SYS_BYTES 16u

struct pool_desc {
	uint64_t magic, bytes;
	uint64_t flags, capas;
	uuid_t   pool, hdl;
	char     sys[POOL_DESC_SYS_BYTES];
	uint32_t svc_nr, map_bytes;
};
static_assert(sizeof(struct pool_desc) == 88 && POOL_DESC_SYS_BYTES > DAOS_SYS_NAME_MAX, "travels");

struct losses_head {
	uint64_t magic, bytes;
	uuid_t   hdl; /**< A reused buffer can still hold the losses of another pool. */
};

/** Returns the length of the part for @losses, and writes it unless @buf, which must be zeroed, is NULL. */
static size_t
losses_write(const struct dc_pool *pool, const struct accepted_loss *losses, char *buf)
{
	size_t             bytes = pool_losses_pack(losses, NULL);
	struct losses_head head = {.magic = htole64(POOL_LOSSES_MAGIC), .bytes = htole64(bytes)};

	if (losses == NULL)
		return 0;
	uuid_copy(head.hdl, pool->dp_hdl);
	if (buf != NULL)
		(void)pool_losses_pack(losses, mempcpy(buf, &head, sizeof(head)));
	return sizeof(head) + bytes;
}

/** @buf is whatever follows the map. */
static int
losses_read(struct dc_pool *pool, const char *buf, size_t bytes)
{
	struct losses_head head;

	if (bytes < sizeof(head))
		return 0;
	memcpy(&head, buf, sizeof(head));
	if (le64toh(head.magic) != POOL_LOSSES_MAGIC || uuid_compare(head.hdl, pool->dp_hdl) != 0)
		return 0;
	if (le64toh(head.bytes) > bytes - sizeof(head))
		return -DER_INVAL;
	return pool_losses_learn(&pool->dp_losses, buf + sizeof(head), le64toh(head.bytes));
}

/** Takes nothing; free(ret_desc->iov_buf). */
static int
desc_make(struct dc_pool *pool, const d_rank_list_t *svc, const struct pool_map *map, d_iov_t *ret_desc)
{
	struct accepted_loss *losses = pool->dp_losses;
	size_t            map_bytes = pool_map_packed_bytes(map);
	size_t                bytes = sizeof(struct pool_desc) + svc->rl_nr * sizeof(uint32_t) + map_bytes;
	struct pool_desc     *desc = calloc(1, bytes + losses_write(pool, losses, NULL));
	uint32_t         *ranks = (uint32_t *)(desc + 1);

	if (desc == NULL)
		return -DER_NOMEM;
	desc->magic = htole64(POOL_DESC_MAGIC);
	desc->bytes = htole64(bytes);
	desc->flags = htole64(pool->dp_flags);
	desc->capas = htole64(pool->dp_capas);
	uuid_copy(desc->pool, pool->dp_uuid);
	uuid_copy(desc->hdl, pool->dp_hdl);
	snprintf(desc->sys, sizeof(desc->sys), "%s", client_sys_name(pool->dp_client));
	desc->svc_nr = htole32(svc->rl_nr);
	desc->map_bytes = htole32((uint32_t)map_bytes);
	for (uint32_t i = 0; i < svc->rl_nr; i++)
		ranks[i] = htole32(svc->rl_ranks[i]);
	pool_map_pack(map, ranks + svc->rl_nr);
	d_iov_set(ret_desc, desc, bytes + losses_write(pool, losses, (char *)desc + bytes));
	return 0;
}

int
dc_pool_share(struct client *cl, daos_handle_t poh, d_iov_t *glob)
{
	struct dc_pool   *pool = dc_hdl2pool(cl, poh);
	d_iov_t           desc = {0};
	struct pool_map  *map;
	d_rank_list_t    *svc;
	int               rc;

	if (pool == NULL)
		return -DER_NO_HDL;
	rc = dc_svc_ranks(&pool->dp_svc, &svc);
	if (rc == 0) {
		map = dc_pool_map_get(pool);
		rc = desc_make(pool, svc, map, &desc);
		pool_map_decref(map);
		d_rank_list_free(svc);
	}
	if (rc == 0)
		rc = d_iov_hand_out(glob, desc.iov_buf, desc.iov_len);
	free(desc.iov_buf);
	dc_pool_put(pool);
	return rc;
}

/** The head of a description whose parts lie within @glob. */
static int
desc_read(const d_iov_t *glob, struct pool_desc *desc)
{
	uint64_t bytes;

	if (glob->iov_buf == NULL || glob->iov_len < sizeof(*desc))
		return -DER_INVAL;
	memcpy(desc, glob->iov_buf, sizeof(*desc));
	desc->svc_nr = le32toh(desc->svc_nr);
	desc->map_bytes = le32toh(desc->map_bytes);
	bytes = sizeof(*desc) + (uint64_t)desc->svc_nr * sizeof(uint32_t) + desc->map_bytes;
	if (le64toh(desc->magic) != POOL_DESC_MAGIC || desc->svc_nr == 0 || desc->svc_nr > POOL_DESC_SVC_MAX ||
	    le64toh(desc->bytes) != bytes || bytes > glob->iov_len || desc->sys[sizeof(desc->sys) - 1] != '\0')
		return -DER_INVAL;
	return 0;
}

static int
svc_ranks_set(struct dc_pool *pool, const char *packed, uint32_t nr)
{
	d_rank_list_t *ranks = d_rank_list_alloc(nr);
	int            rc;

	if (ranks == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		uint32_t rank;

		memcpy(&rank, packed + i * sizeof(rank), sizeof(rank));
		ranks->rl_ranks[i] = le32toh(rank);
	}
	rc = dc_pool_svc_init(pool, ranks);
	d_rank_list_free(ranks);
	return rc;
}

int
dc_pool_shared_open(struct client *cl, const d_iov_t *glob, daos_handle_t *ret_poh)
{
	struct pool_desc desc;
	struct dc_pool  *pool;
	const char      *ranks;
	size_t           losses_at;
	int              rc = desc_read(glob, &desc);

	if (rc == 0 && strcmp(desc.sys, client_sys_name(cl)) != 0)
		rc = -DER_INVAL;
	if (rc != 0)
		return rc;
	pool = dc_pool_alloc(cl);
	if (pool == NULL)
		return -DER_NOMEM;
	pool->dp_shared = true;
	pool->dp_flags = le64toh(desc.flags);
	pool->dp_capas = le64toh(desc.capas);
	uuid_copy(pool->dp_uuid, desc.pool);
	uuid_copy(pool->dp_hdl, desc.hdl);
	ranks = (const char *)glob->iov_buf + sizeof(desc);
	rc = svc_ranks_set(pool, ranks, desc.svc_nr);
	if (rc == 0)
		rc = pool_map_unpack(ranks + desc.svc_nr * sizeof(uint32_t), desc.map_bytes, &pool->dp_map);
	losses_at = le64toh(desc.bytes);
	if (rc == 0)
		rc = losses_read(pool, (const char *)glob->iov_buf + losses_at, glob->iov_len - losses_at);
	if (rc == -DER_DF_INVAL || rc == -DER_DF_INCOMPT)
		rc = -DER_INVAL;
	if (rc == 0) {
		pool->dp_map_version = pool_map_version(pool->dp_map);
		rc = dc_hdl_insert(cl, &pool->dp_hlink, ret_poh);
	}
	dc_pool_put(pool);
	return rc;
}
