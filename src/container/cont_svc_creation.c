/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_CONTAINER
#include "container/cont_svc_creation.h"

#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "raft/raft.h"

#define KVS_CREATING "creating"

/**
 * For so long, a creation makes others of its label wait. That spares the service a container for each process of a job. It decides
 * nothing: the first creation that ends gets the label.
 */
#define HEAD_START_NS (10 * NSEC_PER_SEC)

struct creation_df {
	uint8_t  pool_hdl[16];
	uint64_t begun; /**< HLC */
	char     label[128];
	uint64_t svc_epoch; /**< Each recovery of the service begins another one. */
};
static_assert(sizeof(struct creation_df) == 160 && DAOS_PROP_LABEL_MAX_LEN < 128, "stored");

typedef MAY_YIELD int (*creation_cb_t)(struct rdb_tx *tx, const uuid_t cont, const struct creation_df *df, void *arg);

/* ---- records ---- */

static int
creation_decode(const d_iov_t *value, struct creation_df *ret_df)
{
	if (value->iov_len != sizeof(*ret_df))
		return -DER_DF_INVAL;
	memcpy(ret_df, value->iov_buf, sizeof(*ret_df));
	return ret_df->label[sizeof(ret_df->label) - 1] == '\0' ? 0 : -DER_DF_INVAL;
}

/** Errors: NONEXIST the container is not hidden */
MAY_YIELD static int
creation_get(struct rdb_tx *tx, const uuid_t cont, struct creation_df *ret_df)
{
	struct rdb_path path = pool_path(KVS_CREATING);
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, (void *)cont, sizeof(uuid_t));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	return rc != 0 ? rc : creation_decode(&value, ret_df);
}

int
cont_creation_forget(struct rdb_tx *tx, const uuid_t cont)
{
	struct rdb_path path = pool_path(KVS_CREATING);
	d_iov_t         key;
	int             rc;

	d_iov_set(&key, (void *)cont, sizeof(uuid_t));
	rc = rdb_tx_delete(tx, &path, &key);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** Deletes the record. Errors: NONEXIST an earlier release has led the service meanwhile, and has destroyed the container */
MAY_YIELD static int
creation_del(struct rdb_tx *tx, const uuid_t cont)
{
	struct cont_df df;
	int            rc = cont_creation_forget(tx, cont);

	return rc != 0 ? rc : cont_get(tx, cont, &df);
}

static uint64_t
svc_epoch(const struct pool_svc *svc)
{
	return RAFT_EPOCH(svc->ps_rsvc.rs_term);
}

/**
 * A leader of an earlier release knows no records. It shows the container, gives it a label or ends its creator's connection, and
 * leaves the record. The container may then have data. Errors: NONEXIST the record is such a leftover
 */
MAY_YIELD static int
creation_check_current(struct rdb_tx *tx, const uuid_t cont, const struct creation_df *df)
{
	static const uint32_t type = DAOS_PROP_CO_LABEL;
	struct rdb_path       path = cont_props_path(cont);
	struct pool_hdl       creator;
	daos_prop_t          *prop;
	int                   rc = pool_hdl_find(tx, df->pool_hdl, &creator);

	if (rc == 0)
		rc = pool_props_get(tx, &path, true, &type, 1, &prop);
	if (rc != 0)
		return rc == -DER_NO_HDL ? -DER_NONEXIST : rc;
	rc = cont_is_label(prop->dpp_entries[0].dpe_str) ? -DER_NONEXIST : 0;
	daos_prop_free(prop);
	return rc;
}

struct walk {
	struct rdb_tx *tx;
	creation_cb_t  cb;
	void          *arg;
};

MAY_YIELD static int
walk_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	const struct walk *walk = arg;
	struct creation_df df;
	int                rc = key->iov_len == sizeof(uuid_t) ? creation_decode(value, &df) : -DER_DF_INVAL;

	return rc != 0 ? rc : walk->cb(walk->tx, key->iov_buf, &df, walk->arg);
}

/** @cb must not return NONEXIST. */
MAY_YIELD static int
creations_walk(struct rdb_tx *tx, creation_cb_t cb, void *arg)
{
	struct rdb_path path = pool_path(KVS_CREATING);
	int             rc = rdb_tx_iterate(tx, &path, walk_cb, &(struct walk){tx, cb, arg});

	return rc == -DER_NONEXIST ? 0 : rc;
}

/* ---- beginning ---- */

static int
check_rival(struct rdb_tx *tx, const uuid_t cont, const struct creation_df *rival, void *arg)
{
	const struct creation_df *own = arg;

	return strcmp(rival->label, own->label) == 0 && own->begun - rival->begun < hlc_span_from_ns(HEAD_START_NS)
		       ? -DER_INPROGRESS
		       : 0;
}

MAY_YIELD int
cont_creation_begin(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, const uuid_t pool_hdl, const char *label)
{
	struct rdb_path    root = {.nr = 0}, path = pool_path(KVS_CREATING);
	struct creation_df df = {.begun = hlc_get(dss_hlc(dss_engine())), .svc_epoch = svc_epoch(svc)};
	d_iov_t            key, value;
	int                rc;

	if (strcmp(label, ".") == 0 || strcmp(label, "..") == 0) /* as cont_label_put() will say */
		return -DER_INVAL;
	uuid_copy(df.pool_hdl, pool_hdl);
	snprintf(df.label, sizeof(df.label), "%s", label);
	rc = cont_is_label(label) ? creations_walk(tx, check_rival, &df) : 0;
	d_iov_set(&key, KVS_CREATING, strlen(KVS_CREATING));
	if (rc == 0)
		rc = rdb_tx_create_kvs(tx, &root, &key, RDB_KVS_BYTES);
	if (rc != 0 && rc != -DER_EXIST)
		return rc;
	d_iov_set(&key, (void *)cont, sizeof(uuid_t));
	d_iov_set(&value, &df, sizeof(df));
	return rdb_tx_update(tx, &path, &key, &value);
}

MAY_YIELD int
cont_creation_check_visible(struct rdb_tx *tx, const uuid_t cont, const unsigned char *pool_hdl)
{
	struct creation_df df;
	int                rc = creation_get(tx, cont, &df);

	if (rc == 0)
		rc = creation_check_current(tx, cont, &df);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	return pool_hdl != NULL && uuid_compare(df.pool_hdl, pool_hdl) == 0 ? 0 : -DER_NONEXIST;
}

/* ---- ending ---- */

/** Errors: EXIST another container has got the label | NONEXIST */
MAY_YIELD static int
publish(struct rdb_tx *tx, const uuid_t cont, const struct creation_df *df)
{
	struct daos_prop_entry label = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = (char *)df->label};
	struct rdb_path        path = cont_props_path(cont);
	int                    rc = creation_del(tx, cont);

	if (rc != 0 || !cont_is_label(df->label))
		return rc;
	rc = cont_label_set(tx, cont, df->label);
	return rc != 0 ? rc : pool_props_put(tx, &path, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &label});
}

MAY_YIELD static int
publish_anyway(struct rdb_tx *tx, const uuid_t cont, const struct creation_df *df, void *arg)
{
	int rc = publish(tx, cont, df);

	return rc == -DER_EXIST || rc == -DER_NONEXIST ? 0 : rc;
}

/** The sweep of cont_svc_gone.c destroys the shards, so this works while engines are down. */
MAY_YIELD static int
discard(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, const struct creation_df *df)
{
	int rc = creation_check_current(tx, cont, df);

	if (rc != 0)
		return rc == -DER_NONEXIST ? cont_creation_forget(tx, cont) : rc;
	if (df->svc_epoch != svc_epoch(svc)) /* An earlier release has recovered the service, without cont_creations_recover(). */
		return publish_anyway(tx, cont, df, NULL);
	rc = cont_creation_forget(tx, cont);
	if (rc != 0)
		return rc;
	svc->ps_verdict.has_facs = false;
	cont_budgets_drop(svc->ps_cont, cont);
	rc = cont_remove(tx, cont);
	return rc != 0 ? rc : cont_gone_note(svc, tx, cont, 0);
}

struct ending {
	struct pool_svc *svc;
	const uuid_t    *pool_hdls;
	uint32_t         nr;
};

MAY_YIELD static int
discard_if_ending(struct rdb_tx *tx, const uuid_t cont, const struct creation_df *df, void *arg)
{
	const struct ending *ending = arg;

	for (uint32_t i = 0; i < ending->nr; i++)
		if (uuid_compare(ending->pool_hdls[i], df->pool_hdl) == 0)
			return discard(ending->svc, tx, cont, df);
	return 0;
}

MAY_YIELD int
cont_creations_discard(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t *pool_hdls, uint32_t nr)
{
	return creations_walk(tx, discard_if_ending, &(struct ending){svc, pool_hdls, nr});
}

MAY_YIELD int
cont_creations_recover(struct rdb_tx *tx)
{
	return creations_walk(tx, publish_anyway, NULL);
}

/** A creator that has lost the reply to its end abandons the creation. By then the container may be in use, and must stay. */
MAY_YIELD static int
end_tx(struct pool_op *op, void *ret_revocation)
{
	const struct cont_create_end_in *in = op->rpc->cr_input;
	struct creation_df               df;
	struct cont_hdls                 hdls = {0};
	struct cont_df                   cont_df;
	int                              rc = creation_get(op->tx, in->cont.b, &df);

	if (rc == -DER_NONEXIST)
		return in->abandons ? 0 : cont_get(op->tx, in->cont.b, &cont_df);
	if (rc == 0 && uuid_compare(df.pool_hdl, in->hdl.b) != 0)
		rc = -DER_NO_PERM;
	if (rc != 0)
		return rc;
	rdb_tx_set_level(op->tx, RDB_PREFERRED);
	if (!in->abandons)
		return publish(op->tx, in->cont.b, &df);
	rc = cont_hdls_find(op->tx, in->cont.b, NULL, 0, &hdls);
	if (rc == 0)
		rc = cont_revoke_begin(op->svc, op->tx, hdls.v, hdls.nr, ret_revocation);
	free(hdls.v);
	return rc != 0 ? rc : discard(op->svc, op->tx, in->cont.b, &df);
}

MAY_YIELD int
cont_op_create_end(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_revocation *revocation = NULL;
	int                     rc = pool_op_run(svc, rpc, end_tx, &revocation);

	return cont_revoke_end(svc, revocation, DS_POOL_TIDY, rc);
}
