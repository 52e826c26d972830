/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How a container is sealed (seal/seal_conf.h): kept from its creation on, and told to whoever opens it. The record, not the
 * properties, says that it is: earlier releases took these properties without acting on them, and their containers hold plain
 * values.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "seal/seal_conf.h"

static d_iov_t
seal_key(void)
{
	d_iov_t key;

	d_iov_set(&key, CONT_KEY_SEAL, strlen(CONT_KEY_SEAL));
	return key;
}

static int
seal_put(struct rdb_tx *tx, const uuid_t cont, const d_iov_t *seal)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key = seal_key();

	D_ASSERT(seal->iov_len == sizeof(struct seal_conf));
	return rdb_tx_update(tx, &path, &key, seal);
}

/** *@ret_seal is the transaction's, and empty if there is none. */
MAY_YIELD static int
seal_get(struct rdb_tx *tx, const uuid_t cont, d_iov_t *ret_seal)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key = seal_key();
	int             rc;

	*ret_seal = (d_iov_t){0};
	rc = rdb_tx_lookup(tx, &path, &key, ret_seal);
	return rc == -DER_NONEXIST ? 0 : rc;
}

int
cont_seal_create(struct rdb_tx *tx, const uuid_t cont, const daos_prop_t *prop, const d_iov_t *seal)
{
	struct seal_conf asked, given;

	if (!seal_conf_of_props(prop, &asked))
		return seal->iov_len == 0 ? 0 : -DER_INVAL;
	if (seal_conf_decode(seal->iov_buf, seal->iov_len, &given) != 0) /* the client is of a release that seals nothing */
		return -DER_NOTSUPPORTED;
	return seal_conf_is_like(&asked, &given) ? seal_put(tx, cont, seal) : -DER_INVAL;
}

MAY_YIELD int
cont_seal_tell(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc)
{
	const struct cont_open_in *in = rpc->cr_input;
	struct cont_open_out      *out = rpc->cr_output;
	d_iov_t                    seal;
	int                        rc = seal_get(tx, cont, &seal);

	out->seal_version = SEAL_CONF_VERSION;
	if (rc != 0 || seal.iov_len == 0)
		return rc;
	if (in->seal_version < SEAL_CONF_VERSION) {
		D_WARN("container " DF_UUID
		       " has checksums, compression or encryption, and cannot be opened by a client that lacks them; "
		       "upgrade the client",
		       DP_UUID(cont));
		return -DER_NOTSUPPORTED;
	}
	d_iov_set(&out->seal, crt_req_alloc(rpc, seal.iov_len), seal.iov_len);
	if (out->seal.iov_buf == NULL) {
		out->seal = (d_iov_t){0};
		return -DER_NOMEM;
	}
	memcpy(out->seal.iov_buf, seal.iov_buf, seal.iov_len);
	return 0;
}

/** Who may change the owner may change the owner's key. */
MAY_YIELD static int
set_key_tx(struct pool_op *op, void *arg)
{
	const struct cont_set_key_in *in = op->rpc->cr_input;
	struct seal_conf              before, after;
	struct cont_hdl_df            hdl;
	d_iov_t                       stored;
	int                           rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_SET_OWNER, &hdl);

	if (rc == 0) /* A new secret would make the history unreadable for those who have the old one. */
		rc = cont_history_check_unlocked(op, in->cont.b);
	if (rc == 0)
		rc = seal_get(op->tx, in->cont.b, &stored);
	if (rc != 0)
		return rc;
	if (seal_conf_decode(in->before.iov_buf, in->before.iov_len, &before) != 0 ||
	    seal_conf_decode(in->after.iov_buf, in->after.iov_len, &after) != 0 || !seal_conf_is_like(&before, &after))
		return -DER_INVAL;
	if (stored.iov_len != sizeof(before) ||
	    (memcmp(stored.iov_buf, &before, sizeof(before)) != 0 && memcmp(stored.iov_buf, &after, sizeof(after)) != 0))
		return -DER_MISMATCH;
	return seal_put(op->tx, in->cont.b, &in->after);
}

MAY_YIELD int
cont_op_set_key(struct pool_svc *svc, crt_rpc_t *rpc)
{
	return pool_op_run(svc, rpc, set_key_tx, NULL);
}

MAY_YIELD int
cont_coding_tell(struct rdb_tx *tx, const uuid_t cont, struct cont_hdl_find_out *out)
{
	struct rdb_path path = cont_props_path(cont);
	daos_prop_t    *prop;
	d_iov_t         seal;
	int             rc = pool_props_get(tx, &path, true, &(uint32_t){DAOS_PROP_CO_EC_CELL_SZ}, 1, &prop);

	if (rc != 0)
		return rc;
	out->ec_cell_bytes = (uint32_t)prop->dpp_entries->dpe_val;
	daos_prop_free(prop);
	rc = seal_get(tx, cont, &seal);
	out->has_csums = seal.iov_len > 0;
	return rc;
}
