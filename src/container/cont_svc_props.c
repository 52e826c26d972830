/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Properties of containers: of new ones, queries, changes; attributes. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "container/cont_svc_creation.h"
#include "container/cont_unfinished.h"
#include "container/cont_notice.h"
#include "pool/pool_losses.h"

/* ---- of a new container ---- */

/** Nodes that can fail one after the other and leave one. */
static uint32_t
redun_fac_room(struct pool_svc *svc)
{
	return pool_map_node_nr(svc->ps_map) - 1;
}

/** Targets place an object by the pool's map alone, so where that has domains a container cannot ask for another way. */
static int
affinity_check(const struct pool_svc *svc, const daos_prop_t *given)
{
	struct pool_affinity has = pool_map_affinity(svc->ps_map);

	if (has.ec == 0 || (prop_list_num(given, DAOS_PROP_CO_EC_PDA, has.ec) == has.ec &&
			    prop_list_num(given, DAOS_PROP_CO_RP_PDA, has.rp) == has.rp))
		return 0;
	D_ERROR("pool " DF_UUID ": with perf_domain:group a container has the ec_pda (%u) and rp_pda (%u) of its pool; leave them "
		"out, or create a pool with others",
		DP_UUID(svc->ps_rsvc.rs_uuid), has.ec, has.rp);
	return -DER_NOTSUPPORTED;
}

static int
check_given(struct pool_svc *svc, const daos_prop_t *given)
{
	const struct daos_prop_entry *acl = daos_prop_entry_get((daos_prop_t *)given, DAOS_PROP_CO_ACL);
	uint64_t                      rf = prop_list_num(given, DAOS_PROP_CO_REDUN_FAC, 0);
	int                           rc = prop_list_check(PROP_CONT, given, PROP_SERVICE | PROP_INERT);

	if (rc == 0 && acl != NULL)
		rc = sec_acl_check_cont(acl->dpe_val_ptr);
	if (rc == 0 && rf > redun_fac_room(svc)) {
		D_ERROR("pool " DF_UUID ": a container with rd_fac %lu needs %lu nodes, the pool has %u",
			DP_UUID(svc->ps_rsvc.rs_uuid), (unsigned long)rf, (unsigned long)rf + 1,
			redun_fac_room(svc) + 1);
		rc = -DER_INVAL;
	}
	return rc != 0 ? rc : affinity_check(svc, given);
}

static int
set_str(struct daos_prop_entry *entry, const char *str)
{
	char *copy = strdup(str);

	if (copy == NULL)
		return -DER_NOMEM;
	free(entry->dpe_str);
	entry->dpe_str = copy;
	return 0;
}

/** What neither the user nor the table says. */
static int
set_derived(struct pool_svc *svc, const struct prop_desc *desc, const daos_prop_t *pool, const struct sec_ident *ident,
	    struct daos_prop_entry *entry)
{
	uint64_t rf;

	switch (desc->type) {
	case DAOS_PROP_CO_OWNER:
		return set_str(entry, ident->user);
	case DAOS_PROP_CO_OWNER_GROUP:
		return set_str(entry, ident->group);
	case DAOS_PROP_CO_ACL:
		entry->dpe_val_ptr = sec_acl_default_cont();
		return entry->dpe_val_ptr == NULL ? -DER_NOMEM : 0;
	case DAOS_PROP_CO_REDUN_FAC:
		rf = prop_list_num(pool, DAOS_PROP_PO_REDUN_FAC, 0);
		entry->dpe_val = MIN_OF(rf, redun_fac_room(svc));
		return 0;
	default:
		if (desc->flags & PROP_INHERIT)
			entry->dpe_val = prop_list_num(pool, desc->from, prop_desc_by_type(desc->from)->def);
		return 0;
	}
}

MAY_YIELD int
cont_props_new(struct pool_svc *svc, struct rdb_tx *tx, const daos_prop_t *given, const struct sec_ident *ident,
	       daos_prop_t **ret_prop)
{
	struct rdb_path         path = pool_path("props");
	uint32_t                nr;
	const struct prop_desc *table = prop_table(PROP_CONT, &nr);
	daos_prop_t            *prop = NULL, *pool = NULL;
	int                     rc = check_given(svc, given);

	if (rc == 0)
		rc = pool_props_get(tx, &path, false, NULL, 0, &pool);
	if (rc != 0)
		return rc;
	prop = daos_prop_alloc(nr);
	rc = prop == NULL ? -DER_NOMEM : 0;
	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		struct daos_prop_entry       *entry = &prop->dpp_entries[i];
		const struct daos_prop_entry *want = daos_prop_entry_get((daos_prop_t *)given, table[i].type);

		if (want != NULL && daos_prop_is_set((struct daos_prop_entry *)want) &&
		    !((table[i].flags & PROP_INHERIT) && want->dpe_val == 0)) {
			rc = prop_entry_copy(entry, want);
			continue;
		}
		rc = prop_entry_default(&table[i], entry);
		if (rc == 0)
			rc = set_derived(svc, &table[i], pool, ident, entry);
	}
	daos_prop_free(pool);
	if (rc == 0)
		rc = prop_list_add_extras(PROP_CONT, prop, given);
	if (rc != 0) {
		daos_prop_free(prop);
		return rc;
	}
	*ret_prop = prop;
	return 0;
}

/* ---- query ---- */

MAY_YIELD int
cont_info_fill(struct rdb_tx *tx, crt_rpc_t *rpc, const uuid_t cont, daos_cont_info_t *ret_info)
{
	struct cont_snaps snaps;
	struct cont_hdls     hdls;
	struct cont_df       df;
	int                  rc = cont_get(tx, cont, &df);

	if (rc == 0)
		rc = cont_snaps_get(tx, cont, rpc, &snaps);
	if (rc == 0)
		rc = cont_hdls_find(tx, cont, NULL, 0, &hdls);
	if (rc != 0)
		return rc;
	free(hdls.v);
	uuid_copy(ret_info->ci_uuid, cont);
	ret_info->ci_lsnapshot = snaps.epochs.nr > 0 ? snaps.epochs.v[snaps.epochs.nr - 1] : 0;
	ret_info->ci_nsnapshots = snaps.epochs.nr;
	ret_info->ci_nhandles = hdls.nr;
	ret_info->ci_md_otime = df.otime;
	ret_info->ci_md_mtime = df.mtime;
	return 0;
}

/** Owners can be seen with either permission, the ACL and all others with their own. */
static bool
may_see(uint64_t capas, const daos_prop_t *prop)
{
	for (uint32_t i = 0; i < prop->dpp_nr; i++) {
		uint32_t type = prop->dpp_entries[i].dpe_type;
		uint64_t need = SEC_CONT_CAPA_GET_PROP;

		if (type == DAOS_PROP_CO_ACL)
			need = SEC_CONT_CAPA_GET_ACL;
		else if (type == DAOS_PROP_CO_OWNER || type == DAOS_PROP_CO_OWNER_GROUP)
			need = SEC_CONT_CAPA_GET_PROP | SEC_CONT_CAPA_GET_ACL;
		if (!(capas & need))
			return false;
	}
	return true;
}

/** A property that is not among the stored ones. */
MAY_YIELD static int
add_next_oid(struct rdb_tx *tx, const uuid_t cont, daos_prop_t *prop)
{
	struct daos_prop_entry *oid = daos_prop_entry_get(prop, DAOS_PROP_CO_ALLOCED_OID);
	struct cont_df          df;
	int                     rc;

	if (oid == NULL)
		return 0;
	rc = cont_get(tx, cont, &df);
	if (rc == 0)
		oid->dpe_val = df.oid_next;
	return rc;
}

MAY_YIELD int
cont_check_finished(struct rdb_tx *tx, const uuid_t cont)
{
	struct rdb_path path = pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_ATTRS);
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, CONT_ATTR_UNFINISHED, strlen(CONT_ATTR_UNFINISHED));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc == 0)
		return -DER_RF;
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** Finds the worst state that the pool map allows for the data of a container. */
MAY_YIELD static int
cont_verdict(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, enum pool_verdict *ret_verdict)
{
	uint32_t rd_fac, weakest;
	int      rc = cont_redundancy_get(tx, cont, &rd_fac, &weakest);

	if (rc != 0)
		return rc;
	*ret_verdict = pool_map_verdict(svc->ps_map, pool_judged_fac(rd_fac, weakest));
	return 0;
}

/**
 * The status is not stored either. A container is unclean while some of its data may be lost or waiting, and while it is marked
 * as unfinished. The mark does not count for an exclusive handle: a rollback must see failed ranks.
 * @lacks_nodes is the result of stripes_lack_nodes().
 */
MAY_YIELD static int
add_status(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, uint64_t open_flags, bool lacks_nodes, daos_prop_t *prop)
{
	struct daos_prop_entry *status = daos_prop_entry_get(prop, DAOS_PROP_CO_STATUS);
	enum pool_verdict       verdict;
	bool                    is_whole, has_losses;
	int                     rc;

	if (status == NULL)
		return 0;
	rc = open_flags & DAOS_COO_EX ? 0 : cont_check_finished(tx, cont);
	is_whole = rc == 0;
	if (rc == 0 || rc == -DER_RF)
		rc = cont_verdict(svc, tx, cont, &verdict);
	if (rc == 0)
		rc = pool_losses_exist(tx, &has_losses);
	if (rc != 0)
		return rc;
	is_whole = is_whole && verdict == POOL_DATA_SERVED && !lacks_nodes;
	status->dpe_val = DAOS_PROP_CO_STATUS_VAL(is_whole ? DAOS_PROP_CO_HEALTHY : DAOS_PROP_CO_UNCLEAN, 0,
						  has_losses ? (uint32_t)status->dpe_val : pool_map_version(svc->ps_map));
	return 0;
}

MAY_YIELD static int
query_tx(struct pool_svc *svc, struct rdb_tx *tx, crt_rpc_t *rpc, bool lacks_nodes)
{
	struct cont_query_in  *in = rpc->cr_input;
	struct cont_query_out *out = rpc->cr_output;
	struct rdb_path        path = cont_props_path(in->cont.b);
	struct cont_hdl_df     df;
	daos_prop_t           *prop;
	int                    rc = cont_hdl_check(tx, in->cont.b, in->cont_hdl.b, 0, &df);

	if (rc == 0)
		rc = cont_info_fill(tx, rpc, in->cont.b, &out->info);
	if (rc != 0 || (!in->prop_all && in->prop_types.nr == 0))
		return rc;
	rc = pool_props_get(tx, &path, true, in->prop_types.v, in->prop_all ? 0 : in->prop_types.nr, &prop);
	if (rc != 0)
		return rc;
	rc = may_see(df.capas, prop) ? add_next_oid(tx, in->cont.b, prop) : -DER_NO_PERM;
	if (rc == 0)
		rc = add_status(svc, tx, in->cont.b, df.flags, lacks_nodes, prop);
	if (rc == 0)
		rc = pool_props_reply(rpc, prop, &out->props);
	daos_prop_free(prop);
	return rc;
}

/** Does the query ask for the status of a container with stripes that too few nodes are left for? Outside a transaction. */
MAY_YIELD static bool
stripes_lack_nodes(struct pool_svc *svc, const struct cont_query_in *in)
{
	bool     asks = in->prop_all;
	uint32_t cid;

	for (uint32_t i = 0; i < in->prop_types.nr; i++)
		asks = asks || in->prop_types.v[i] == DAOS_PROP_CO_STATUS;
	if (!asks || !pool_stripes_lack_nodes(svc->ps_map, svc->ps_widest))
		return false;
	return pool_svc_widest_in(svc, in->cont.b, &cid) != 0 || pool_stripes_lack_nodes(svc->ps_map, cid);
}

MAY_YIELD int
cont_op_query(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct rdb_tx *tx;
	bool           lacks_nodes = stripes_lack_nodes(svc, rpc->cr_input);
	int            rc = pool_tx_begin(svc, false, &tx);

	return rc != 0 ? rc : pool_tx_end(svc, tx, false, query_tx(svc, tx, rpc, lacks_nodes));
}

/* ---- changes ---- */

static uint64_t
capa_to_set(const daos_prop_t *prop)
{
	uint64_t capas = 0;

	for (uint32_t i = 0; i < prop->dpp_nr; i++) {
		uint32_t type = prop->dpp_entries[i].dpe_type;

		if (type == DAOS_PROP_CO_ACL)
			capas |= SEC_CONT_CAPA_SET_ACL;
		else if (type == DAOS_PROP_CO_OWNER || type == DAOS_PROP_CO_OWNER_GROUP)
			capas |= SEC_CONT_CAPA_SET_OWNER;
		else
			capas |= SEC_CONT_CAPA_SET_PROP;
	}
	return capas;
}

MAY_YIELD int
cont_mtime_update(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont)
{
	struct cont_df df;
	int            rc = cont_get(tx, cont, &df);

	if (rc != 0)
		return rc;
	df.mtime = hlc_get(dss_hlc(svc->ps_rsvc.rs_engine));
	return cont_put(tx, cont, &df);
}

/** Users can only set the status to healthy, and only if it is true. Accepting a loss is the administrator's decision. */
MAY_YIELD static int
status_clear(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, struct daos_prop_entry *status)
{
	enum pool_verdict verdict;
	int               rc = cont_verdict(svc, tx, cont, &verdict);

	if (rc != 0)
		return rc;
	if (verdict != POOL_DATA_SERVED)
		return verdict == POOL_DATA_LOST ? -DER_DATA_LOSS : -DER_RF;
	status->dpe_val =
		DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, MIN_OF((uint32_t)status->dpe_val, pool_map_version(svc->ps_map)));
	return 0;
}

MAY_YIELD int
cont_intact_since_put(struct rdb_tx *tx, const uuid_t cont, uint32_t map_version)
{
	struct daos_prop_entry status = {.dpe_type = DAOS_PROP_CO_STATUS,
					 .dpe_val = DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, 0, map_version)};
	struct rdb_path        path = cont_props_path(cont);
	bool                   has_losses;
	int                    rc = pool_losses_exist(tx, &has_losses);

	return rc != 0 || !has_losses ? rc : pool_props_put(tx, &path, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &status});
}

struct prop_change {
	daos_prop_t            *prop;
	struct cont_revocation *revocation;
};

static bool
changes_access(const daos_prop_t *prop)
{
	return (capa_to_set(prop) & (SEC_CONT_CAPA_SET_ACL | SEC_CONT_CAPA_SET_OWNER)) != 0;
}

MAY_YIELD static int
prop_set_tx(struct pool_op *op, void *arg)
{
	struct prop_change      *change = arg;
	struct cont_prop_set_in *in = op->rpc->cr_input;
	struct pool_svc         *svc = op->svc;
	struct rdb_tx           *tx = op->tx;
	daos_prop_t             *prop = change->prop;
	struct rdb_path          path = cont_props_path(in->cont.b);
	struct daos_prop_entry  *status = daos_prop_entry_get(prop, DAOS_PROP_CO_STATUS);
	const char              *label = prop_list_str(prop, DAOS_PROP_CO_LABEL);
	struct cont_hdl_df       df;
	int                      rc = cont_hdl_check(tx, in->cont.b, in->cont_hdl.b, capa_to_set(prop), &df);

	if (rc == 0 && status != NULL)
		rc = status_clear(svc, tx, in->cont.b, status);
	if (rc == 0 && label != NULL)
		rc = cont_label_set(tx, in->cont.b, label) ?: cont_creation_forget(tx, in->cont.b);
	if (rc == 0 && cont_props_have_history(prop))
		rc = cont_history_set(op, in->cont.b, prop);
	if (rc == 0)
		rc = pool_props_put(tx, &path, prop);
	if (rc == 0 && changes_access(prop))
		rc = cont_hdls_review(op, in->cont.b, in->cont_hdl.b, &change->revocation);
	return rc != 0 ? rc : cont_mtime_update(svc, tx, in->cont.b);
}

/** Only a handle that has the right @capa to make the change may disturb the other clients. */
MAY_YIELD static void
recall_before_change(struct pool_svc *svc, const uuid_t cont, const uuid_t hdl, uint64_t capa)
{
	struct cont_hdl_df df;
	struct rdb_tx     *tx;

	if (pool_tx_begin(svc, false, &tx) == 0 && pool_tx_end(svc, tx, false, cont_hdl_check(tx, cont, hdl, capa, &df)) == 0)
		cont_recall_writers(svc, cont);
}

MAY_YIELD static int
set_props(struct pool_svc *svc, crt_rpc_t *rpc, daos_prop_t *prop)
{
	struct prop_change change = {.prop = prop};
	int                rc = pool_op_run(svc, rpc, prop_set_tx, &change);

	return changes_access(prop) ? cont_revoke_end(svc, change.revocation, DS_POOL_EVICT, rc) : rc;
}

/** @body gets the place for the result of cont_hdls_review(). */
MAY_YIELD static int
change_access(struct pool_svc *svc, crt_rpc_t *rpc, pool_op_body_t body)
{
	struct cont_revocation *revocation = NULL;
	int                     rc = pool_op_run(svc, rpc, body, &revocation);

	return cont_revoke_end(svc, revocation, DS_POOL_EVICT, rc);
}

MAY_YIELD static int
set_with_history(struct pool_svc *svc, crt_rpc_t *rpc, daos_prop_t *prop)
{
	struct cont_prop_set_in *in = rpc->cr_input;
	struct cont_svc         *cs = svc->ps_cont;
	int                      rc;

	ult_mutex_lock(&cs->snap_lock);
	rc = cont_tgts_probe(svc);
	if (rc == 0)
		rc = set_props(svc, rpc, prop);
	if (rc == 0)
		rc = cont_history_settle(svc, rpc, in->cont.b, 0);
	ult_mutex_unlock(&cs->snap_lock);
	return rc;
}

MAY_YIELD int
cont_op_prop_set(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_prop_set_in *in = rpc->cr_input;
	struct daos_prop_entry  *acl;
	daos_prop_t             *prop;
	int                      rc = prop_list_decode(in->props.iov_buf, in->props.iov_len, &prop);

	if (rc != 0 || prop == NULL)
		return rc != 0 ? rc : -DER_INVAL;
	rc = prop_list_check(PROP_CONT, prop, PROP_SERVICE | PROP_CREATE | PROP_INERT);
	acl = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
	if (rc == 0 && acl != NULL)
		rc = sec_acl_check_cont(acl->dpe_val_ptr);
	if (rc == 0 && changes_access(prop))
		recall_before_change(svc, in->cont.b, in->cont_hdl.b, capa_to_set(prop));
	if (rc == 0)
		rc = cont_props_have_history(prop) ? set_with_history(svc, rpc, prop) : set_props(svc, rpc, prop);
	if (rc == 0 &&
	    (daos_prop_entry_get(prop, DAOS_PROP_CO_MAX_IOPS) != NULL || daos_prop_entry_get(prop, DAOS_PROP_CO_MAX_BW) != NULL))
		rc = cont_limits_changed(svc, in->cont.b);
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD static int
acl_change_tx(struct pool_op *op, void *ret_revocation)
{
	static const uint32_t            type = DAOS_PROP_CO_ACL;
	const struct cont_acl_change_in *in = op->rpc->cr_input;
	struct pool_acl_edit             edit = {.change = in->change,
						 .acl = in->acl,
						 .principal_type = in->principal_type,
						 .principal = in->principal,
						 .check = sec_acl_check_cont};
	struct rdb_path                  path = cont_props_path(in->cont.b);
	struct cont_hdl_df               df;
	struct daos_acl                 *acl;
	daos_prop_t                     *prop;
	int                              rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_SET_ACL, &df);

	if (rc == 0)
		rc = pool_props_get(op->tx, &path, true, &type, 1, &prop);
	if (rc != 0)
		return rc;
	acl = prop->dpp_entries[0].dpe_val_ptr;
	rc = acl == NULL ? -DER_DF_INVAL : pool_acl_apply(&edit, &acl);
	prop->dpp_entries[0].dpe_val_ptr = acl;
	if (rc == 0)
		rc = pool_props_put(op->tx, &path, prop);
	daos_prop_free(prop);
	if (rc == 0)
		rc = cont_hdls_review(op, in->cont.b, in->cont_hdl.b, ret_revocation);
	return rc != 0 ? rc : cont_mtime_update(op->svc, op->tx, in->cont.b);
}

struct notice {
	struct cont_revocation *revocation;
	bool                    misses_a_client;
};

MAY_YIELD static int
hdl_notify(struct pool_op *op, const uuid_t hdl, struct notice *notice)
{
	struct cont_hdl_df df;
	int                rc = cont_hdl_get(op->tx, hdl, &df);

	if (rc != 0 || !(df.flags & (DAOS_COO_RW | DAOS_COO_EX)))
		return rc;
	if (!(df.flags & CONT_HDL_KNOWS_SESSIONS)) {
		notice->misses_a_client = true;
		return 0;
	}
	cont_hdl_notice_raise(&df);
	return cont_holders_outdate(op->svc, hdl) ?: cont_hdl_put(op->tx, hdl, &df);
}

MAY_YIELD static int
notify_tx(struct pool_op *op, void *arg)
{
	const struct cont_acl_change_in *in = op->rpc->cr_input;
	struct notice                   *notice = arg;
	struct cont_hdls                 hdls = {0};
	struct cont_hdl_df               df;
	int                              rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_SET_ACL, &df);

	if (rc == 0)
		rc = cont_hdls_find(op->tx, in->cont.b, NULL, 0, &hdls);
	for (uint32_t i = 0; rc == 0 && i < hdls.nr; i++)
		rc = hdl_notify(op, hdls.v[i], notice);
	if (rc == 0)
		rc = cont_revoke_begin(op->svc, op->tx, hdls.v, 0, &notice->revocation);
	free(hdls.v);
	return rc;
}

MAY_YIELD static int
notify(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct notice notice = {0};
	int           rc = pool_op_run(svc, rpc, notify_tx, &notice);

	rc = cont_revoke_end(svc, notice.revocation, DS_POOL_EVICT, rc);
	return rc == 0 && notice.misses_a_client ? -DER_INVAL : rc;
}

MAY_YIELD int
cont_op_acl_change(struct pool_svc *svc, crt_rpc_t *rpc)
{
	const struct cont_acl_change_in *in = rpc->cr_input;

	if (in->change == CONT_NOTICE_CHANGE)
		return notify(svc, rpc);
	if (in->change != POOL_ACL_UPDATE && in->change != POOL_ACL_DELETE)
		return -DER_INVAL;
	recall_before_change(svc, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_SET_ACL);
	return change_access(svc, rpc, acl_change_tx);
}

MAY_YIELD static int
set_owner_tx(struct pool_op *op, void *ret_revocation)
{
	const struct cont_set_owner_in *in = op->rpc->cr_input;
	struct rdb_tx         *tx = op->tx;
	struct daos_prop_entry entries[2];
	daos_prop_t            prop = {.dpp_entries = entries};
	struct rdb_path        path;
	uuid_t                 cont;
	int                    rc = cont_find(tx, in->label, in->cont.b, cont);

	if (rc != 0)
		return rc;
	if (in->user != NULL && in->user[0] != '\0')
		entries[prop.dpp_nr++] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_OWNER, .dpe_str = in->user};
	if (in->group != NULL && in->group[0] != '\0')
		entries[prop.dpp_nr++] =
		    (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_OWNER_GROUP, .dpe_str = in->group};
	rc = prop.dpp_nr == 0 ? -DER_INVAL : prop_list_check(PROP_CONT, &prop, 0);
	if (rc != 0)
		return rc;
	path = cont_props_path(cont);
	rc = pool_props_put(tx, &path, &prop);
	if (rc == 0)
		rc = cont_hdls_review(op, cont, NULL, ret_revocation);
	return rc != 0 ? rc : cont_mtime_update(op->svc, tx, cont);
}

MAY_YIELD int
cont_op_set_owner(struct pool_svc *svc, crt_rpc_t *rpc)
{
	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	cont_recall_writers(svc, NULL); /* the request may have only a label */
	return change_access(svc, rpc, set_owner_tx);
}

/* ---- attributes ---- */

MAY_YIELD static int
attr_read_tx(struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct cont_attr_op_in  *in = rpc->cr_input;
	struct cont_attr_op_out *out = rpc->cr_output;
	struct rdb_path          path = pool_path_uuid_kvs(CONT_KVS_CONT, in->cont.b, CONT_SUB_ATTRS);
	struct cont_hdl_df       df;
	int                      rc = cont_hdl_check(tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_READ_DATA, &df);

	if (rc != 0)
		return rc;
	return CRT_OPC_IDX(rpc->cr_opc) == CONT_ATTR_LIST ? pool_attrs_list(tx, &path, rpc, &out->attrs)
							  : pool_attrs_get(tx, &path, &in->attrs, rpc, &out->attrs);
}

MAY_YIELD static int
attr_write_tx(struct pool_op *op, void *arg)
{
	struct cont_attr_op_in *in = op->rpc->cr_input;
	struct rdb_path         path = pool_path_uuid_kvs(CONT_KVS_CONT, in->cont.b, CONT_SUB_ATTRS);
	struct cont_hdl_df      df;
	int rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_WRITE_DATA, &df);

	(void)arg;
	if (rc == 0 && in->generation != 0 && in->generation < cont_hdl_generation(df.flags))
		rc = -DER_EVICTED;
	if (rc == 0)
		rc = cont_attrs_check_reserved(op->tx, &df, &in->attrs, CRT_OPC_IDX(op->rpc->cr_opc) == CONT_ATTR_SET);
	if (rc == 0)
		rc = CRT_OPC_IDX(op->rpc->cr_opc) == CONT_ATTR_SET ? pool_attrs_set(op->tx, &path, &in->attrs)
								   : pool_attrs_del(op->tx, &path, &in->attrs);
	return rc != 0 ? rc : cont_mtime_update(op->svc, op->tx, in->cont.b);
}

MAY_YIELD int
cont_op_attr(struct pool_svc *svc, crt_rpc_t *rpc)
{
	uint32_t       idx = CRT_OPC_IDX(rpc->cr_opc);
	struct rdb_tx *tx;
	int            rc;

	if (idx == CONT_ATTR_SET || idx == CONT_ATTR_DEL)
		return pool_op_run(svc, rpc, attr_write_tx, NULL);
	rc = pool_tx_begin(svc, false, &tx);
	return rc != 0 ? rc : pool_tx_end(svc, tx, false, attr_read_tx(tx, rpc));
}
