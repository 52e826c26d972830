/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Containers that were destroyed while a target was out of service, or while data moved. A target that was away still has them,
 * and one that was being filled may have copied them. So the service notes them, and tells the ranks again whenever its map has
 * come to rest. A note is dropped when all targets have heard it, or after NOTE_LIFE_S: a rank may be gone for good.
 *
 * An old image of a disk can bring a container back after all targets have heard. So the service also remembers the last PAST_NR
 * containers that it has removed, and notes one again when an engine asks for it. A target asks for all its containers after it was
 * found to be old, and when it has a corrupt block or lacks space.
 *
 * Targets are never told to drop whatever the service does not know: a service that was restored may know too little, and then an
 * administrator decides (dmg check).
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/errno_map.h"
#include "base/log.h"
#include "container/cont_internal.h"
#include "platform/platform.h"

#define NOTE_LIFE_S (30 * 86400ULL)
#define BATCH_NR    16u /**< notes in one step of a sweep; healing goes on between steps */
#define PAST_NR     1024u /**< slots of a ring; the key PAST_NR has the number of the next one */

/** Is each target in service, with all its data, and has that been so since the map had @version? */
static bool
all_served_since(const struct pool_svc *svc, uint32_t version)
{
	const struct pool_map *map = svc->ps_map;

	return pool_map_version(map) == version && !pool_map_moves(map) &&
	       pool_map_count(map, PO_COMP_ST_UPIN) == pool_map_target_nr(map);
}

/** Makes the store @kvs if this is its first entry. */
static int
entry_put(struct rdb_tx *tx, const char *kvs, const void *key, size_t key_bytes, const void *value, size_t value_bytes)
{
	struct rdb_path root = {.nr = 0}, path = pool_path(kvs);
	d_iov_t         k, v;
	int             rc;

	d_iov_set(&k, (void *)kvs, strlen(kvs));
	rc = rdb_tx_create_kvs(tx, &root, &k, RDB_KVS_BYTES);
	if (rc != 0 && rc != -DER_EXIST)
		return rc;
	d_iov_set(&k, (void *)key, key_bytes);
	d_iov_set(&v, (void *)value, value_bytes);
	return rdb_tx_update(tx, &path, &k, &v);
}

static int
note_put(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont)
{
	uint64_t now = hlc_get(dss_hlc(svc->ps_rsvc.rs_engine));

	return entry_put(tx, CONT_KVS_GONE, cont, sizeof(uuid_t), &now, sizeof(now));
}

MAY_YIELD static int
past_add(struct rdb_tx *tx, const uuid_t cont)
{
	struct rdb_path path = pool_path(CONT_KVS_PAST);
	uint32_t        head = PAST_NR, slot = 0, next;
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, &head, sizeof(head));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc != 0 && rc != -DER_NONEXIST)
		return rc;
	if (rc == 0 && value.iov_len == sizeof(slot))
		memcpy(&slot, value.iov_buf, sizeof(slot));
	slot %= PAST_NR;
	next = slot + 1;
	return entry_put(tx, CONT_KVS_PAST, &slot, sizeof(slot), cont, sizeof(uuid_t))
		       ?: entry_put(tx, CONT_KVS_PAST, &head, sizeof(head), &next, sizeof(next));
}

MAY_YIELD int
cont_gone_note(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, uint32_t told_version)
{
	int rc = past_add(tx, cont);

	rdb_tx_set_level(tx, RDB_VITAL); /* The removal frees more than these entries take. */
	if (rc != 0 || all_served_since(svc, told_version))
		return rc;
	if (pool_map_version(svc->ps_map) != told_version) /* the sweep for this map may be over */
		pool_svc_sweep_anew(svc);
	return note_put(svc, tx, cont);
}

/* ---- containers that have come back ---- */

static int
past_match(const d_iov_t *key, const d_iov_t *value, void *cont)
{
	return value->iov_len == sizeof(uuid_t) && memcmp(value->iov_buf, cont, sizeof(uuid_t)) == 0 ? -DER_EXIST : 0;
}

/** Errors: NONEXIST the container exists, or the service does not know what became of it */
MAY_YIELD static int
check_destroyed(struct rdb_tx *tx, const uuid_t cont, bool *ret_has_note)
{
	struct rdb_path notes = pool_path(CONT_KVS_GONE), past = pool_path(CONT_KVS_PAST);
	struct cont_df  df;
	d_iov_t         key, value = {0};
	int             rc = cont_get(tx, cont, &df);

	if (rc != -DER_NONEXIST)
		return rc ?: -DER_NONEXIST;
	d_iov_set(&key, (void *)cont, sizeof(uuid_t));
	rc = rdb_tx_lookup(tx, &notes, &key, &value);
	*ret_has_note = rc == 0;
	if (rc != -DER_NONEXIST)
		return rc;
	rc = rdb_tx_iterate(tx, &past, past_match, (void *)cont);
	return rc == -DER_EXIST ? 0 : rc ?: -DER_NONEXIST;
}

/** The ranks cannot be told here, because the target that asks has the container open. */
MAY_YIELD int
cont_gone_recall(struct pool_svc *svc, const uuid_t cont)
{
	struct cont_svc *cs = svc->ps_cont;
	struct rdb_tx   *tx;
	bool             has_note = false;
	int              rc = pool_tx_begin(svc, false, &tx);

	if (rc == 0)
		rc = pool_tx_end(svc, tx, false, check_destroyed(tx, cont, &has_note));
	if (rc == 0 && !has_note && (rc = pool_tx_begin(svc, true, &tx)) == 0)
		rc = pool_tx_end(svc, tx, true, note_put(svc, tx, cont));
	if (rc != 0)
		return daos_rc_ask_again(rc) ? rc : -DER_NONEXIST;
	uuid_copy(cs->stray, cont);
	pool_svc_sweep_anew(svc);
	return -DER_NONEXIST;
}

/** If this fails, the target asks again. The note stays, because the copy may pass the container on meanwhile. */
MAY_YIELD void
cont_gone_sweep_stray(struct pool_svc *svc)
{
	struct cont_svc *cs = svc->ps_cont;
	struct rdb_tx   *tx;
	uuid_t           cont;
	bool             has_note;

	if (cs == NULL || uuid_is_null(cs->stray))
		return;
	uuid_copy(cont, cs->stray);
	uuid_clear(cs->stray);
	if (pool_tx_begin(svc, false, &tx) == 0 && pool_tx_end(svc, tx, false, check_destroyed(tx, cont, &has_note)) == 0)
		(void)!cont_tgts_destroy_again(svc, cont);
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
