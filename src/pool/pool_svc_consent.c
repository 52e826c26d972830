/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <stdlib.h>
#include "pool/pool_consent.h"
#include "pool/pool_df.h"

/** In POOL_KVS_POOL: one byte for each target, by its ID. Targets beyond its end have no consent. */
#define POOL_KEY_CONSENT "consent"

static const d_iov_t consent_key = {(void *)POOL_KEY_CONSENT, sizeof(POOL_KEY_CONSENT) - 1, sizeof(POOL_KEY_CONSENT) - 1};

/** The bytes are valid until @tx ends. */
MAY_YIELD static int
consent_get(struct rdb_tx *tx, d_iov_t *ret_value)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	int             rc;

	*ret_value = (d_iov_t){0};
	rc = rdb_tx_lookup(tx, &path, &consent_key, ret_value);
	return rc == -DER_NONEXIST ? 0 : rc;
}

static bool
has_consent(const d_iov_t *stored, uint32_t id)
{
	return id < stored->iov_len && ((const uint8_t *)stored->iov_buf)[id] != 0;
}

MAY_YIELD static int
consent_put(struct pool_op *op, const d_iov_t *stored, const struct pool_tgt_ids *ids, bool consents)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	uint32_t        nr = pool_map_target_nr(op->svc->ps_map);
	uint8_t        *next = malloc(nr);
	int             rc;

	if (next == NULL)
		return -DER_NOMEM;
	for (uint32_t id = 0; id < nr; id++)
		next[id] = has_consent(stored, id);
	for (uint32_t i = 0; i < ids->nr; i++)
		next[ids->v[i]] = consents;
	rc = rdb_tx_update(op->tx, &path, &consent_key, &(d_iov_t){next, nr, nr});
	free(next);
	return rc;
}

MAY_YIELD int
pool_consent_note(struct pool_op *op)
{
	const struct pool_map_change_in *in = op->rpc->cr_input;
	const struct pool_map           *map = op->svc->ps_map;
	bool                             consents = in->change == POOL_MAP_EXCLUDE && in->force;
	struct pool_tgt_ids              ids = {0};
	d_iov_t                          stored;
	int                              rc = consent_get(op->tx, &stored);

	if (rc != 0 || (stored.iov_len == 0 && !consents))
		return rc;
	ids.v = calloc(pool_map_target_nr(map), sizeof(*ids.v));
	if (ids.v == NULL)
		return -DER_NOMEM;
	rc = pool_ids_collect(map, in, (struct pool_wanted){.status = UINT32_MAX, .all = true}, &ids);
	if (rc == 0)
		rc = consent_put(op, &stored, &ids, consents);
	free(ids.v);
	return rc;
}

MAY_YIELD int
pool_consent_covers(struct pool_svc *svc, const struct pool_map_change_in *in, bool *ret_covers)
{
	struct rdb_tx *tx;
	d_iov_t        stored;
	int            rc = pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	rc = consent_get(tx, &stored);
	*ret_covers = rc == 0;
	for (uint32_t i = 0; i < in->tgts.nr && *ret_covers; i++) {
		const struct pool_target *tgt = pool_map_find(svc->ps_map, in->ranks->rl_ranks[0], in->tgts.v[i]);

		*ret_covers = tgt != NULL && (tgt->given_up || (tgt->held && has_consent(&stored, tgt->id)));
	}
	return pool_tx_end(svc, tx, false, rc);
}
