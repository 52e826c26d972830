/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Connections. A handle is durable: it is in the rdb from the connect's reply to the disconnect or
 * eviction, over restarts of engines and changes of the leader. A connect or an eviction that comes
 * again is answered from its record; a disconnect may be repeated as it is, for no handle comes back.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include <strings.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "pool/pool_internal.h"

#define PROBE_CRED_BYTES 1024 /**< about the size of a signed credential */

/** All handles there are, or those of a machine. */
struct hdl_list {
	const char *machine; /* NULL: of all */
	uuid_t  *v;
	uint32_t nr, room;
	bool     exclusive; /* one of them is */
	struct cont_revocation *revocation; /* of their container handles, once they are evicted */
};

/** Did a program on @machine connect with it? "node7" is also "node7.example.org". */
static bool
hdl_is_of(const d_iov_t *value, const char *machine)
{
	const struct pool_hdl_df *df = value->iov_buf;
	struct sec_ident         *ident;
	size_t                    bytes = strlen(machine);
	bool                      is_of;

	if (mgmt_cred_ident(df + 1, value->iov_len - sizeof(*df), &ident) != 0)
		return false;
	is_of = strncasecmp(ident->machine, machine, bytes) == 0 &&
		(ident->machine[bytes] == '\0' || (ident->machine[bytes] == '.' && strchr(machine, '.') == NULL));
	free(ident);
	return is_of;
}

static int
hdl_list_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	struct hdl_list   *list = arg;
	struct pool_hdl_df df;

	if (key->iov_len != sizeof(uuid_t) || value->iov_len < sizeof(df))
		return -DER_DF_INVAL;
	if (list->machine != NULL && !hdl_is_of(value, list->machine))
		return 0;
	if (list->nr == list->room) {
		uint32_t room = MAX_OF(list->room * 2, 16u);
		uuid_t  *v = realloc(list->v, room * sizeof(*v));

		if (v == NULL)
			return -DER_NOMEM;
		list->v = v;
		list->room = room;
	}
	D_ASSERT(list->nr < list->room);
	memcpy(&df, value->iov_buf, sizeof(df));
	list->exclusive |= (df.flags & DAOS_PC_EX) != 0;
	memcpy(list->v[list->nr++], key->iov_buf, sizeof(uuid_t));
	return 0;
}

MAY_YIELD static int
hdl_list(struct rdb_tx *tx, struct hdl_list *list)
{
	struct rdb_path path = pool_path(POOL_KVS_HDLS);

	return rdb_tx_iterate(tx, &path, hdl_list_cb, list);
}

/* ---- connect ---- */

/** What the credential's owner may do. @ret_by_groups may be NULL, and is also set with -DER_NO_PERM. */
MAY_YIELD static int
decide(struct rdb_tx *tx, const struct sec_ident *ident, uint64_t flags, uint64_t *ret_capas, bool *ret_by_groups)
{
	static const uint32_t   types[] = {DAOS_PROP_PO_ACL, DAOS_PROP_PO_OWNER, DAOS_PROP_PO_OWNER_GROUP};
	struct rdb_path         path = pool_path(POOL_KVS_PROPS);
	struct daos_prop_entry *acl;
	struct sec_owner        owner;
	daos_prop_t            *prop;
	int                     rc = pool_props_get(tx, &path, false, types, ARRAY_NR(types), &prop);

	if (rc != 0)
		return rc;
	acl = daos_prop_entry_get(prop, DAOS_PROP_PO_ACL);
	owner.user = prop_list_str(prop, DAOS_PROP_PO_OWNER);
	owner.group = prop_list_str(prop, DAOS_PROP_PO_OWNER_GROUP);
	rc = sec_pool_capas(acl->dpe_val_ptr, &owner, ident, flags, ret_capas);
	if (ret_by_groups != NULL)
		*ret_by_groups = sec_acl_depends_on_groups(acl->dpe_val_ptr, &owner, ident);
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD static int
check_exclusive(struct rdb_tx *tx, uint64_t flags)
{
	struct hdl_list list = {0};
	int             rc = hdl_list(tx, &list);

	if (rc == 0 && (list.exclusive || ((flags & DAOS_PC_EX) && list.nr > 0)))
		rc = -DER_BUSY;
	free(list.v);
	return rc;
}

/** A user whose connections take less than this has few of them: about a hundred. */
#define FEW_HDLS_BYTES (16u << 10)

struct user_hdls {
	const char *user;
	size_t      bytes;
};

static int
user_hdls_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	const struct pool_hdl_df *df = value->iov_buf;
	struct user_hdls         *hdls = arg;
	struct sec_ident         *ident;

	if (value->iov_len < sizeof(*df) || mgmt_cred_ident(df + 1, value->iov_len - sizeof(*df), &ident) != 0)
		return 0;
	if (strcmp(ident->user, hdls->user) == 0)
		hdls->bytes += value->iov_len;
	free(ident);
	return hdls->bytes >= FEW_HDLS_BYTES;
}

/** A user who leaks handles cannot take the reserve with which the others connect. */
MAY_YIELD static int
choose_level(struct pool_op *op, const struct sec_ident *ident)
{
	struct rdb_path  path = pool_path(POOL_KVS_HDLS);
	struct user_hdls hdls = {.user = ident->user};
	int              rc = pool_svc_is_full(op->svc) ? rdb_tx_iterate(op->tx, &path, user_hdls_cb, &hdls) : 0;

	rdb_tx_set_level(op->tx, hdls.bytes < FEW_HDLS_BYTES ? RDB_URGENT : RDB_PREFERRED);
	return rc;
}

static int
put_hdl(struct rdb_tx *tx, const uuid_t uuid, const struct pool_hdl *hdl)
{
	struct rdb_path     path = pool_path(POOL_KVS_HDLS);
	size_t              bytes = sizeof(struct pool_hdl_df) + hdl->cred_bytes;
	struct pool_hdl_df *df = calloc(1, bytes);
	d_iov_t             key, value;
	int                 rc;

	if (df == NULL)
		return -DER_NOMEM;
	df->flags = hdl->flags;
	df->capas = hdl->capas;
	df->cred_bytes = hdl->cred_bytes;
	memcpy(df + 1, hdl->cred, hdl->cred_bytes);
	d_iov_set(&key, (void *)uuid, sizeof(uuid_t));
	d_iov_set(&value, df, bytes);
	rc = rdb_tx_update(tx, &path, &key, &value);
	free(df);
	return rc;
}

static int
delete_hdl(struct rdb_tx *tx, const uuid_t uuid)
{
	struct rdb_path path = pool_path(POOL_KVS_HDLS);
	d_iov_t         key;

	d_iov_set(&key, (void *)uuid, sizeof(uuid_t));
	return rdb_tx_delete(tx, &path, &key);
}

/** No client has the null handle. One transaction stores and deletes it, so a crash leaves nothing behind. */
MAY_YIELD int
pool_svc_probe(struct pool_svc *svc)
{
	static const uuid_t none;
	static const char   cred[PROBE_CRED_BYTES];
	struct rdb_tx      *tx;
	int                 rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	rdb_tx_set_level(tx, RDB_URGENT);
	rc = check_exclusive(tx, DAOS_PC_RO);
	if (rc == 0)
		rc = put_hdl(tx, none, &(struct pool_hdl){.cred = (void *)cred, .cred_bytes = sizeof(cred)});
	return pool_tx_end(svc, tx, true, rc != 0 ? rc : delete_hdl(tx, none));
}

MAY_YIELD static int
connect_tx(struct pool_op *op, const struct sec_ident *ident, uint64_t *ret_capas)
{
	const struct pool_connect_in *in = op->rpc->cr_input;
	struct rdb_tx                *tx = op->tx;
	struct pool_hdl               present;
	int                           rc = pool_hdl_get(tx, op->rpc, &present);

	if (rc == 0) { /* repeated */
		*ret_capas = present.capas;
		return 0;
	}
	if (rc == -DER_NO_HDL)
		rc = decide(tx, ident, in->flags, ret_capas, NULL);
	if (rc == 0)
		rc = check_exclusive(tx, in->flags);
	if (rc == 0)
		rc = choose_level(op, ident);
	if (rc == 0)
		rc = put_hdl(tx, in->hdl.b, &(struct pool_hdl){in->flags, *ret_capas, in->cred.iov_buf, in->cred.iov_len});
	return rc;
}

/** As the first copy was answered; but what it connected may be disconnected by now. */
MAY_YIELD static int
connect_again(struct pool_op *op, uint64_t *ret_capas)
{
	struct pool_hdl present;
	int             rc = op->rec.rc;

	if (rc == 0)
		rc = pool_hdl_get(op->tx, op->rpc, &present);
	if (rc == 0)
		*ret_capas = present.capas;
	return rc;
}

#define CRED_BYTES_MAX 65536

MAY_YIELD static int renew(struct pool_svc *svc, crt_rpc_t *rpc, const struct sec_ident *ident);

MAY_YIELD int
pool_op_connect(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_connect_in  *in = rpc->cr_input;
	struct pool_connect_out *out = rpc->cr_output;
	struct sec_ident        *ident;
	struct pool_op           op;
	int                      rc;

	if (uuid_is_null(in->hdl.b) || (in->flags != POOL_CONNECT_RENEW && (in->flags & ~(uint64_t)DAOS_PC_MASK)) ||
	    in->cred.iov_len > CRED_BYTES_MAX)
		return -DER_INVAL;
	rc = ds_mgmt_check_cred(svc->ps_rsvc.rs_engine, in->cred.iov_buf, in->cred.iov_len, &ident);
	if (rc == 0 && !crt_req_may_be_of(rpc, ident->user)) { /* credentials travel in clear unless requests are encrypted */
		free(ident);
		rc = -DER_NO_PERM;
	}
	if (rc != 0) {
		D_WARN("pool " DF_UUID ": authentication of a connecting client failed: " DF_RC, DP_UUID(in->pool.b), DP_RC(rc));
		return rc;
	}
	if (in->flags == POOL_CONNECT_RENEW) {
		rc = renew(svc, rpc, ident);
		free(ident);
		return rc;
	}
	rc = pool_op_begin(svc, rpc, &op);
	if (rc == 0) {
		rc = op.found ? connect_again(&op, &out->capas) : connect_tx(&op, ident, &out->capas);
		rc = pool_op_end(&op, rc != 0 ? rc : pool_losses_reply(op.tx, rpc, &out->losses));
	}
	if (rc == 0)
		D_INFO("pool " DF_UUID ": " DF_UUID " connected, user %s on %s, flags %lx, capas %lx", DP_UUID(in->pool.b),
		       DP_UUID(in->hdl.b), ident->user, ident->machine, (unsigned long)in->flags,
		       (unsigned long)out->capas);
	else
		D_INFO("pool " DF_UUID ": user %s may not connect: " DF_RC, DP_UUID(in->pool.b), ident->user, DP_RC(rc));
	free(ident);
	if (rc == 0 && (in->bits & DPI_REBUILD_STATUS)) {
		uint32_t version = pool_map_version(svc->ps_map);

		rc = pool_svc_status(svc, &out->status) ?: pool_losses_renew(svc, version, rpc, &out->losses);
	}
	if (rc != 0)
		return rc;
	return pool_info_fill(svc, rpc, in->bits, 0, &out->map_version, &out->map, &out->svc_ranks, &out->leader,
			      &out->space);
}

/* ---- disconnect, evict ---- */

/** Take handles and what was opened with them out of the rdb. */
MAY_YIELD static int
drop_hdls(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t *hdls, uint32_t nr, struct cont_revocation **ret_revocation)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;
	int                            rc = ops == NULL ? 0 : ops->hdls_closed(svc, tx, hdls, nr, ret_revocation);

	pool_svc_check(svc, true);
	for (uint32_t i = 0; i < nr && rc == 0; i++)
		rc = delete_hdl(tx, hdls[i]);
	return rc;
}

/** ds_pool_cont_ops.hdls_revoke, if the container module is loaded. */
MAY_YIELD static int
revoke_hdls(struct pool_svc *svc, struct cont_revocation *revocation, enum ds_pool_closing closing, int tx_rc)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;

	if (ops != NULL)
		return ops->hdls_revoke(svc, revocation, closing, tx_rc);
	return closing == DS_POOL_CLOSE && tx_rc == -DER_NO_HDL ? 0 : tx_rc;
}

MAY_YIELD int
pool_op_resign(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_hdl hdl;
	struct rdb_tx  *tx;
	int             rc = pool_tx_begin(svc, false, &tx);

	if (rc == 0)
		rc = pool_tx_end(svc, tx, false, pool_hdl_get(tx, rpc, &hdl));
	if (rc == 0 && !(hdl.capas & SEC_POOL_CAPAS_WRITING))
		rc = -DER_NO_PERM;
	if (rc == 0)
		rdb_resign(svc->ps_rsvc.rs_rdb);
	return rc;
}

MAY_YIELD int
pool_op_disconnect(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_disconnect_in *in = rpc->cr_input;
	struct cont_revocation    *revocation = NULL;
	struct pool_hdl            hdl;
	struct rdb_tx             *tx;
	uuid_t                     hdls[1];
	int                        rc;

	if (uuid_is_null(in->hdl.b))
		return -DER_INVAL;
	uuid_copy(hdls[0], in->hdl.b);
	rc = pool_tx_begin(svc, true, &tx);
	if (rc != 0)
		return rc;
	rc = pool_hdl_find(tx, hdls[0], &hdl);
	if (rc == 0)
		rc = drop_hdls(svc, tx, hdls, 1, &revocation);
	return revoke_hdls(svc, revocation, DS_POOL_CLOSE, pool_tx_end(svc, tx, true, rc));
}

/** @list: of handles, as they were */
MAY_YIELD static int
evict_all(struct pool_op *op, struct hdl_list *list)
{
	int rc = drop_hdls(op->svc, op->tx, list->v, list->nr, &list->revocation);

	if (rc == 0)
		pool_op_reply(op, &list->nr, sizeof(list->nr));
	return rc;
}

MAY_YIELD static int
evict_tx(struct pool_op *op, void *varg)
{
	const struct pool_evict_in *in = op->rpc->cr_input;
	struct hdl_list            *list = varg;
	int                         rc;

	list->machine = in->machine != NULL && in->machine[0] != '\0' ? in->machine : NULL;
	rc = hdl_list(op->tx, list);

	return rc != 0 ? rc : evict_all(op, list);
}

/** Not while somebody is connected, or containers are there, unless that is accepted. */
MAY_YIELD static int
destroy_prep_tx(struct pool_op *op, void *varg)
{
	const struct pool_destroy_prep_in *in = op->rpc->cr_input;
	const struct ds_pool_cont_ops     *ops = pool_module_of(op->svc->ps_rsvc.rs_engine)->cont_ops;
	struct hdl_list                   *list = varg;
	uint64_t                           cont_nr = 0;
	int                                rc = hdl_list(op->tx, list);

	if (rc == 0 && ops != NULL)
		rc = ops->count(op->tx, &cont_nr);
	if (rc == 0 && ((list->nr > 0 && !in->force) || (cont_nr > 0 && !in->recursive)))
		rc = -DER_BUSY;
	return rc != 0 ? rc : evict_all(op, list);
}

/** @ret_nr: handles that were closed */
MAY_YIELD static int
evict(struct pool_svc *svc, crt_rpc_t *rpc, pool_op_body_t body, enum ds_pool_closing closing, uint32_t *ret_nr)
{
	struct hdl_list list = {0};
	struct pool_op  op;
	int             rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	rc = pool_op_begin(svc, rpc, &op);
	if (rc != 0)
		return rc;
	rc = pool_op_end(&op, op.found ? op.rec.rc : body(&op, &list));
	rc = revoke_hdls(svc, list.revocation, closing, rc);
	free(list.v);
	if (rc == 0 && !pool_op_replied(&op, ret_nr, sizeof(*ret_nr)))
		rc = -DER_DF_INVAL;
	return rc;
}

MAY_YIELD int
pool_op_evict(struct pool_svc *svc, crt_rpc_t *rpc)
{
	return evict(svc, rpc, evict_tx, DS_POOL_EVICT, &((struct pool_evict_out *)rpc->cr_output)->count);
}

MAY_YIELD int
pool_op_destroy_prep(struct pool_svc *svc, crt_rpc_t *rpc)
{
	uint32_t nr;

	return evict(svc, rpc, destroy_prep_tx, DS_POOL_TIDY, &nr);
}

/* ---- changed rights ---- */

/** A user who may only read keeps the connection, unless it is exclusive. Without any right, @ret_capas is 0. */
MAY_YIELD static int
present_capas(struct rdb_tx *tx, const struct sec_ident *ident, uint64_t flags, uint64_t *ret_capas, bool *ret_may_suspend)
{
	int rc;

	*ret_capas = 0;
	rc = decide(tx, ident, flags, ret_capas, NULL);
	if (rc == -DER_NO_PERM && !(flags & DAOS_PC_EX))
		rc = decide(tx, ident, DAOS_PC_RO, ret_capas, ret_may_suspend);
	return rc == -DER_NO_PERM ? 0 : rc;
}

/** @ret_affects_conts: the handle is evicted or suspended, or was suspended. */
MAY_YIELD static int
review_hdl(struct rdb_tx *tx, const uuid_t uuid, bool *ret_affects_conts)
{
	struct sec_ident *ident;
	struct pool_hdl   hdl;
	uint64_t          before;
	bool              may_suspend = false;
	int               rc = pool_hdl_find(tx, uuid, &hdl);

	if (rc == 0)
		rc = mgmt_cred_ident(hdl.cred, hdl.cred_bytes, &ident);
	if (rc != 0)
		return rc;
	before = hdl.capas;
	rc = present_capas(tx, ident, hdl.flags, &hdl.capas, &may_suspend);
	free(ident);
	*ret_affects_conts = before == 0 || hdl.capas == 0;
	if (rc == 0 && hdl.capas == 0 && !may_suspend)
		return delete_hdl(tx, uuid);
	return rc != 0 || hdl.capas == before ? rc : put_hdl(tx, uuid, &hdl);
}

MAY_YIELD static int
review_conts(struct pool_op *op, const uuid_t *hdls, uint32_t nr, enum ds_pool_review why, struct cont_revocation **ret_revocation)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(op->svc->ps_rsvc.rs_engine)->cont_ops;

	return ops == NULL || nr == 0 ? 0 : ops->hdls_review(op, hdls, nr, why, ret_revocation);
}

MAY_YIELD int
pool_op_end_access_change(struct pool_op *op, int rc)
{
	struct hdl_list list = {0};
	uint32_t        nr = 0;

	if (rc == 0 && !op->found)
		rc = hdl_list(op->tx, &list);
	for (uint32_t i = 0; i < list.nr && rc == 0; i++) {
		bool affects_conts = false;

		rc = review_hdl(op->tx, list.v[i], &affects_conts);
		if (affects_conts)
			memmove(list.v[nr++], list.v[i], sizeof(uuid_t));
	}
	if (rc == 0)
		rc = review_conts(op, list.v, nr, DS_POOL_NEW_RULES, &list.revocation);
	free(list.v);
	return revoke_hdls(op->svc, list.revocation, DS_POOL_EVICT, pool_op_end(op, rc));
}

MAY_YIELD static int
renew_tx(struct pool_op *op, const struct sec_ident *ident, struct cont_revocation **ret_revocation)
{
	const struct pool_connect_in *in = op->rpc->cr_input;
	enum ds_pool_review           why;
	struct sec_ident             *former;
	struct pool_hdl               hdl;
	uint64_t                      capas;
	int                           rc = pool_hdl_find(op->tx, in->hdl.b, &hdl);

	if (rc == 0)
		rc = mgmt_cred_ident(hdl.cred, hdl.cred_bytes, &former);
	if (rc != 0)
		return rc;
	why = sec_same_groups(former, ident) ? DS_POOL_SAME_GROUPS : DS_POOL_NEW_GROUPS;
	rc = strcmp(former->user, ident->user) == 0 ? present_capas(op->tx, ident, hdl.flags, &capas, NULL) : -DER_NO_PERM;
	free(former);
	if (rc != 0)
		return rc;
	if (capas == 0) /* Groups that could not connect must not reach containers through the former ones. */
		why = DS_POOL_SAME_GROUPS;
	capas = pool_reviewed_capas(why, hdl.capas, capas);
	if (capas == 0)
		rc = delete_hdl(op->tx, in->hdl.b);
	else if (why == DS_POOL_NEW_GROUPS)
		rc = choose_level(op, ident)
			     ?: put_hdl(op->tx, in->hdl.b,
					&(struct pool_hdl){hdl.flags, capas, in->cred.iov_buf, in->cred.iov_len});
	return rc != 0 ? rc : review_conts(op, &in->hdl.b, 1, why, ret_revocation);
}

/** It can be repeated, so it needs no record. Most renewals change nothing, and then write nothing. */
MAY_YIELD static int
renew(struct pool_svc *svc, crt_rpc_t *rpc, const struct sec_ident *ident)
{
	struct cont_revocation *revocation = NULL;
	struct pool_op          op = {.svc = svc, .rpc = rpc};
	int                     rc = pool_tx_begin(svc, true, &op.tx);

	if (rc != 0)
		return rc;
	rc = pool_tx_end(svc, op.tx, true, renew_tx(&op, ident, &revocation));
	rc = revoke_hdls(svc, revocation, DS_POOL_CLOSE, rc);
	/* As a repeated close does, it waits for each engine with an outdated copy. A concurrent renewal may have left one. */
	return rc != 0 ? rc : revoke_hdls(svc, NULL, DS_POOL_CLOSE, -DER_NO_HDL);
}
