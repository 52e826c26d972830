/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Containers that were destroyed while a target was out of service, or while data moved. A target that was away still has them,
 * and one that was being filled may have copied them. So the service notes them, and tells the ranks again whenever its map has
 * come to rest. A note is dropped when all targets have heard it, or after NOTE_LIFE_S: a rank may be gone for good.
 *
 * Targets are never told to drop whatever the service does not know: a service that was restored may know too little, and then an
 * administrator decides (dmg check).
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "platform/platform.h"

#define NOTE_LIFE_S (30 * 86400ULL)
#define BATCH_NR    16u /**< notes in one step of a sweep; healing goes on between steps */

/** Is each target in service, with all its data, and has that been so since the map had @version? */
static bool
all_served_since(const struct pool_svc *svc, uint32_t version)
{
	const struct pool_map *map = svc->ps_map;

	return pool_map_version(map) == version && !pool_map_moves(map) &&
	       pool_map_count(map, PO_COMP_ST_UPIN) == pool_map_target_nr(map);
}

int
cont_gone_note(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, uint32_t told_version)
{
	struct rdb_path root = {.nr = 0}, path = pool_path(CONT_KVS_GONE);
	uint64_t        now = hlc_get(dss_hlc(svc->ps_rsvc.rs_engine));
	d_iov_t         key, value;
	int             rc;

	if (all_served_since(svc, told_version))
		return 0;
	d_iov_set(&key, CONT_KVS_GONE, strlen(CONT_KVS_GONE));
	rc = rdb_tx_create_kvs(tx, &root, &key, RDB_KVS_BYTES);
	if (rc != 0 && rc != -DER_EXIST)
		return rc;
	if (pool_map_version(svc->ps_map) != told_version) /* the sweep for this map may be over */
		pool_svc_sweep_anew(svc);
	d_iov_set(&key, (void *)cont, sizeof(uuid_t));
	d_iov_set(&value, &now, sizeof(now));
	return rdb_tx_update(tx, &path, &key, &value);
}

/* ---- sweeping ---- */

struct batch {
	const unsigned char *after;
	uint32_t             nr;
	struct {
		uuid_t   cont;
		uint64_t epoch;
		bool     is_back; /**< a container of this UUID was made since */
	} notes[BATCH_NR];
};

static int
batch_add(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct batch *batch = arg;

	if (key->iov_len != sizeof(uuid_t) || value->iov_len != sizeof(uint64_t))
		return -DER_DF_INVAL;
	if (memcmp(key->iov_buf, batch->after, sizeof(uuid_t)) <= 0)
		return 0;
	D_ASSERT(batch->nr < BATCH_NR);
	memcpy(batch->notes[batch->nr].cont, key->iov_buf, sizeof(uuid_t));
	memcpy(&batch->notes[batch->nr].epoch, value->iov_buf, sizeof(uint64_t));
	return ++batch->nr == BATCH_NR;
}

MAY_YIELD static int
batch_read(struct rdb_tx *tx, struct batch *batch)
{
	struct rdb_path path = pool_path(CONT_KVS_GONE);
	int             rc = rdb_tx_iterate(tx, &path, batch_add, batch);

	for (uint32_t i = 0; i < batch->nr && rc >= 0; i++) {
		struct cont_df df;

		rc = cont_get(tx, batch->notes[i].cont, &df);
		batch->notes[i].is_back = rc == 0;
		rc = rc == -DER_NONEXIST ? 0 : rc;
	}
	return rc == -DER_NONEXIST ? 0 : MIN_OF(rc, 0);
}

/** Those of the batch that are not needed any more. */
MAY_YIELD static int
batch_drop(struct pool_svc *svc, const struct batch *batch, uint32_t told_version)
{
	struct rdb_path path = pool_path(CONT_KVS_GONE);
	uint64_t        old = hlc_get(dss_hlc(svc->ps_rsvc.rs_engine)) - hlc_span_from_ns(NOTE_LIFE_S * NSEC_PER_SEC);
	struct rdb_tx  *tx;
	d_iov_t         key;
	int             rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < batch->nr && rc == 0; i++) {
		d_iov_set(&key, (void *)batch->notes[i].cont, sizeof(uuid_t));
		if (all_served_since(svc, told_version) || batch->notes[i].epoch < old)
			rc = rdb_tx_delete(tx, &path, &key);
	}
	return pool_tx_end(svc, tx, true, rc);
}

MAY_YIELD int
cont_gone_sweep(struct pool_svc *svc, uuid_t at)
{
	struct batch   batch = {.after = at};
	uint32_t       version = pool_map_version(svc->ps_map);
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	D_ASSERT_SYS_XS();
	if (rc == 0)
		rc = pool_tx_end(svc, tx, false, batch_read(tx, &batch));
	for (uint32_t i = 0; i < batch.nr && rc == 0; i++)
		rc = batch.notes[i].is_back ? 0 : cont_tgts_destroy_again(svc, batch.notes[i].cont);
	if (rc != 0 || batch.nr == 0)
		return rc;
	rc = batch_drop(svc, &batch, version);
	if (rc == 0)
		uuid_copy(at, batch.notes[batch.nr - 1].cont);
	return rc != 0 ? rc : -DER_INPROGRESS;
}
