/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of a pool's containers: all, or those a filter matches. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_svc_creation.h"

struct conts {
	crt_rpc_t        *rpc;
	struct pool_attr *v;
	uint32_t          nr, room;
};

static int
conts_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct conts *conts = arg;
	void         *uuid;

	if (key->iov_len != sizeof(uuid_t))
		return -DER_DF_INVAL;
	if (conts->nr == conts->room) {
		uint32_t          room = MAX_OF(conts->room * 2, 16u);
		struct pool_attr *v = crt_req_alloc(conts->rpc, room * sizeof(*v));

		if (v == NULL)
			return -DER_NOMEM;
		if (conts->nr > 0)
			memcpy(v, conts->v, conts->nr * sizeof(*v));
		conts->v = v;
		conts->room = room;
	}
	uuid = crt_req_alloc(conts->rpc, sizeof(uuid_t));
	if (uuid == NULL)
		return -DER_NOMEM;
	memcpy(uuid, key->iov_buf, sizeof(uuid_t));
	conts->v[conts->nr].name = NULL;
	d_iov_set(&conts->v[conts->nr++].value, uuid, sizeof(uuid_t));
	return 0;
}

MAY_YIELD static int
label_of(struct rdb_tx *tx, crt_rpc_t *rpc, const uuid_t cont, char **ret_label)
{
	static const uint32_t type = DAOS_PROP_CO_LABEL;
	struct rdb_path       path = cont_props_path(cont);
	daos_prop_t          *prop;
	char                 *label;
	size_t                bytes;
	int                   rc = pool_props_get(tx, &path, true, &type, 1, &prop);

	if (rc != 0)
		return rc;
	bytes = strlen(prop->dpp_entries[0].dpe_str) + 1;
	label = crt_req_alloc(rpc, bytes);
	if (label != NULL) {
		memcpy(label, prop->dpp_entries[0].dpe_str, bytes);
		*ret_label = label;
	}
	daos_prop_free(prop);
	return label == NULL ? -DER_NOMEM : 0;
}

MAY_YIELD static int
conts_drop_hidden(struct rdb_tx *tx, struct conts *conts)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < conts->nr; i++) {
		int rc = cont_creation_check_visible(tx, conts->v[i].value.iov_buf, NULL);

		if (rc == 0)
			conts->v[nr++] = conts->v[i];
		else if (rc != -DER_NONEXIST)
			return rc;
	}
	conts->nr = nr;
	return 0;
}

/** All of the pool, without labels. Engines also get the hidden ones, or the checker would take their shards for orphans. */
MAY_YIELD static int
conts_find(struct rdb_tx *tx, crt_rpc_t *rpc, struct conts *ret_conts)
{
	struct rdb_path path = pool_path(CONT_KVS_CONTS);
	struct pool_hdl hdl;
	int             rc = pool_hdl_get(tx, rpc, &hdl);

	if (rc == 0 && !(hdl.capas & SEC_POOL_CAPA_READ))
		rc = -DER_NO_PERM;
	*ret_conts = (struct conts){.rpc = rpc};
	if (rc == 0)
		rc = rdb_tx_iterate(tx, &path, conts_cb, ret_conts);
	return rc != 0 || rpc->cr_ep.ep_rank != CRT_NO_RANK ? rc : conts_drop_hidden(tx, ret_conts);
}

MAY_YIELD static int
conts_label(struct rdb_tx *tx, struct conts *conts, struct pool_attrs *ret_conts)
{
	int rc = 0;

	for (uint32_t i = 0; i < conts->nr && rc == 0; i++)
		rc = label_of(tx, conts->rpc, conts->v[i].value.iov_buf, &conts->v[i].name);
	if (rc == 0)
		*ret_conts = (struct pool_attrs){.nr = conts->nr, .v = conts->v};
	return rc;
}

MAY_YIELD static int
list_tx(struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct cont_list_out *out = rpc->cr_output;
	struct conts          conts;
	int                   rc = conts_find(tx, rpc, &conts);

	if (rc == 0)
		rc = conts_label(tx, &conts, &out->conts);
	return rc != 0 || rpc->cr_ep.ep_rank == CRT_NO_RANK ? rc : cont_labels_check(tx, rpc, &out->conts, &out->wrong_labels);
}

MAY_YIELD int
cont_op_list(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	return rc != 0 ? rc : pool_tx_end(svc, tx, false, list_tx(tx, rpc));
}

/* ---- filters ---- */

MAY_YIELD static int
filter_tx(struct rdb_tx *tx, crt_rpc_t *rpc)
{
	const struct cont_filter_in *in = rpc->cr_input;
	struct cont_filter_out      *out = rpc->cr_output;
	daos_cont_info_t            *infos;
	struct conts                 conts;
	uint32_t                     nr = 0;
	int                          rc = conts_find(tx, rpc, &conts);

	if (rc != 0)
		return rc;
	infos = crt_req_alloc(rpc, MAX_OF(conts.nr, 1u) * sizeof(*infos));
	if (infos == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < conts.nr && rc == 0; i++) {
		rc = cont_info_fill(tx, rpc, conts.v[i].value.iov_buf, &infos[nr]);
		if (rc == 0 && cont_filter_matches(in, &infos[nr]))
			conts.v[nr++] = conts.v[i];
	}
	conts.nr = nr;
	out->infos = (struct cont_infos){.nr = nr, .v = infos};
	return rc != 0 ? rc : conts_label(tx, &conts, &out->conts);
}

MAY_YIELD int
cont_op_filter(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct rdb_tx *tx;
	int            rc = cont_filter_check(rpc->cr_input);

	if (rc == 0)
		rc = pool_tx_begin(svc, false, &tx);
	return rc != 0 ? rc : pool_tx_end(svc, tx, false, filter_tx(tx, rpc));
}
