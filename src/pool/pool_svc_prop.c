/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a pool tells about itself, and what of it can be changed. */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "placement/pl_class.h"
#include "pool/pool_internal.h"
#include "pool/pool_scrub.h"

/* ---- query ---- */

#define SCRUB_TEXT_BYTES 256u
#define WIDTH_TEXT_BYTES 256u

static int
map_reply(crt_rpc_t *rpc, const struct pool_map *map, d_iov_t *ret_iov)
{
	size_t bytes = pool_map_packed_bytes(map);
	void  *buf = crt_req_alloc(rpc, bytes);

	if (buf == NULL)
		return -DER_NOMEM;
	pool_map_pack(map, buf);
	d_iov_set(ret_iov, buf, bytes);
	return 0;
}

/** Move a list into the request's memory. */
static int
ranks_reply(crt_rpc_t *rpc, d_rank_list_t *taken, d_rank_list_t **ret_ranks)
{
	d_rank_list_t *copy = crt_req_alloc(rpc, sizeof(*copy) + taken->rl_nr * sizeof(d_rank_t));

	if (copy != NULL) {
		copy->rl_nr = taken->rl_nr;
		copy->rl_ranks = (d_rank_t *)(copy + 1);
		memcpy(copy->rl_ranks, taken->rl_ranks, taken->rl_nr * sizeof(d_rank_t));
		*ret_ranks = copy;
	}
	d_rank_list_free(taken);
	return copy == NULL ? -DER_NOMEM : 0;
}

MAY_YIELD int
pool_info_fill(struct pool_svc *svc, crt_rpc_t *rpc, uint64_t bits, uint32_t known, uint32_t *map_version, d_iov_t *map,
	       d_rank_list_t **svc_ranks, uint32_t *leader, struct daos_pool_space *space)
{
	d_rank_list_t *ranks;
	int            rc = rdb_get_replicas(svc->ps_rsvc.rs_rdb, &ranks);

	if (rc != 0)
		return rc;
	rc = ranks_reply(rpc, ranks, svc_ranks);
	if (rc != 0)
		return rc;
	*leader = crt_rank_self(dss_crt(svc->ps_rsvc.rs_engine));
	*map_version = pool_map_version(svc->ps_map);
	if (*map_version > known)
		rc = map_reply(rpc, svc->ps_map, map);
	if (rc == 0 && (bits & DPI_SPACE))
		rc = pool_svc_space(svc, space, NULL, NULL);
	return rc;
}

/** The replicas are the database's to know; what is stored is who the first were. */
static int
svc_list_now(const struct pool_svc *svc, daos_prop_t *prop)
{
	struct daos_prop_entry *entry = daos_prop_entry_get(prop, DAOS_PROP_PO_SVC_LIST);
	d_rank_list_t          *ranks;
	int                     rc = entry == NULL ? 0 : rdb_get_replicas(svc->ps_rsvc.rs_rdb, &ranks);

	if (entry == NULL || rc != 0)
		return rc;
	d_rank_list_free(entry->dpe_val_ptr);
	entry->dpe_val_ptr = ranks;
	entry->dpe_flags &= ~DAOS_PROP_ENTRY_NOT_SET;
	return 0;
}

MAY_YIELD static int
query_tx(const struct pool_svc *svc, struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct pool_query_in  *in = rpc->cr_input;
	struct pool_query_out *out = rpc->cr_output;
	struct rdb_path        path = pool_path(POOL_KVS_PROPS);
	struct pool_hdl        hdl;
	daos_prop_t           *prop;
	int                    rc = pool_hdl_get(tx, rpc, &hdl);

	if (rc != 0)
		return rc;
	if (!(hdl.capas & SEC_POOL_CAPA_READ))
		return -DER_NO_PERM;
	if (in->map_version < pool_map_version(svc->ps_map))
		rc = pool_losses_reply(tx, rpc, &out->losses);
	if (rc != 0 || (!in->prop_all && in->prop_types.nr == 0))
		return rc;
	if (!(hdl.capas & SEC_POOL_CAPA_GET_PROP))
		return -DER_NO_PERM;
	rc = pool_props_get(tx, &path, false, in->prop_types.v, in->prop_all ? 0 : in->prop_types.nr, &prop);
	if (rc != 0)
		return rc;
	rc = svc_list_now(svc, prop);
	if (rc == 0 && in->prop_all && (in->bits & POOL_QUERY_EXTRAS) && uuid_is_null(in->hdl.b))
		rc = pool_props_add_extras(tx, &path, prop);
	if (rc == 0)
		rc = pool_props_reply(rpc, prop, &out->props);
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD static int
query_outlook(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_query_out *out = rpc->cr_output;
	struct pool_outlook    outlook;
	int                    rc = pool_svc_status(svc, &out->status);

	if (rc == 0) /* Clients ignore the outlook, so they need not wait for a silent engine. */
		rc = pool_svc_outlook(svc, rpc->cr_ep.ep_rank != CRT_NO_RANK, &outlook);
	if (rc != 0)
		return rc;
	out->copied_objs = svc->ps_copied.objs;
	out->copied_recs = svc->ps_copied.recs;
	out->copied_bytes = svc->ps_copied.bytes;
	out->todo_objs = svc->ps_copied.todo;
	out->left_s = outlook.left_s;
	out->next = outlook.next;
	out->svc_lacks = outlook.svc_lacks;
	out->svc_bytes = rdb_state_bytes(svc->ps_rsvc.rs_rdb);
	out->svc_bytes_max = rdb_state_bytes_max(svc->ps_rsvc.rs_rdb);
	if (pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops != NULL)
		out->date_delay_s = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops->date_delay_s(svc);
	out->outlook = crt_req_alloc(rpc, strlen(outlook.text) + WIDTH_TEXT_BYTES + SCRUB_TEXT_BYTES);
	if (out->outlook == NULL)
		return -DER_NOMEM;
	strcpy(out->outlook, outlook.text);
	return 0;
}

/** Lines for people, each behind a line break. */
static void
scrub_text(const uint64_t counts[POOL_SCRUB_COUNT_NR], char *text, size_t bytes)
{
	size_t len;

	D_ASSERT(bytes > 0);
	text[0] = '\0';
	if (counts[POOL_SCRUB_RUNNING] > 0)
		snprintf(text, bytes, "\nScrubbing on %lu targets: %lu of %lu MiB are checked",
			 (unsigned long)counts[POOL_SCRUB_RUNNING], (unsigned long)(counts[POOL_SCRUB_DONE] >> 20),
			 (unsigned long)(counts[POOL_SCRUB_TODO] >> 20));
	len = strlen(text);
	if (counts[POOL_SCRUB_MENDED] + counts[POOL_SCRUB_LEFT] > 0)
		snprintf(text + len, bytes - len,
			 "\nDamaged blocks: %lu repaired from other replicas, %lu left. `dmg system events` says where",
			 (unsigned long)counts[POOL_SCRUB_MENDED], (unsigned long)counts[POOL_SCRUB_LEFT]);
}

/** Copies of what was on lost nodes are whole again, but cells that found no node are not. Only targets know the classes in use. */
static void
width_tell(struct pool_query_out *out, uint32_t cid, uint32_t left)
{
	uint32_t        lack;
	struct pl_class cls;
	char            name[MAX_OBJ_CLASS_NAME_LEN];

	if (pl_class_find(cid, &cls) != 0 || pl_class_cell_nr(cid) <= left)
		return;
	out->too_wide = cid;
	lack = cls.grp_size - left;
	(void)daos_oclass_id2name(cid, name);
	if (lack > cls.parity_nr && out->status.verdict == POOL_DATA_SERVED) { /* The map has forgotten the accepted loss. */
		out->status.verdict = POOL_DATA_LOST;
		snprintf(out->outlook + strlen(out->outlook), WIDTH_TEXT_BYTES,
			 "\nStripes of class %s can be neither read nor written: they need %u nodes, and %u are left. Accepting "
			 "the loss "
			 "again does not help. Destroy their containers, or run `dmg pool extend {pool}` and restore them",
			 name, pl_class_data_nr(cid), left);
		return;
	}
	snprintf(out->outlook + strlen(out->outlook), WIDTH_TEXT_BYTES,
		 "\nObjects of class %s need %u nodes, and %u are left: they survive the loss of %u more, not %u. Restart the "
		 "excluded ranks, or add a host and run `dmg pool extend {pool}`",
		 name, cls.grp_size, left, cls.parity_nr - MIN_OF(lack, cls.parity_nr), cls.parity_nr);
}

/** Waits for a silent engine at most once. query_outlook() has left room for the texts. */
MAY_YIELD static int
query_targets(struct pool_svc *svc, uint64_t bits, struct pool_query_out *out)
{
	uint64_t scrub[POOL_SCRUB_COUNT_NR] = {0};
	uint32_t left = pool_nodes_left(svc->ps_map), cid = 0;
	bool     has_shrunk = pool_has_shrunk(svc->ps_map);
	int      rc = 0;

	if (bits & DPI_SPACE)
		rc = pool_svc_space(svc, &out->space, scrub, has_shrunk ? &cid : NULL);
	else if ((bits & POOL_QUERY_HEALTH) && has_shrunk)
		rc = pool_svc_widest(svc, &cid);
	if (rc != 0)
		return rc;
	width_tell(out, cid, left);
	scrub_text(scrub, out->outlook + strlen(out->outlook), SCRUB_TEXT_BYTES);
	return 0;
}

MAY_YIELD static int
query_shortfall(struct pool_svc *svc, struct pool_query_out *out)
{
	struct pool_factors factors;
	int                 rc = pool_factors_read(svc, &factors);

	out->redun_shortfall = MAX_OF(factors.pool, factors.lowest_rd_fac) - factors.lowest;
	out->redun_surplus = factors.lowest_rd_fac - MIN_OF(factors.lowest_rd_fac, factors.pool);
	return rc;
}

/** What a pool survives is computed from these ranks, and a replica that is still being filled is part of no quorum. */
static void
keep_voters(struct pool_svc *svc, d_rank_list_t *ranks)
{
	struct rdb_replica replicas[RDB_REPLICA_NR_MAX];

	for (uint32_t i = 0, nr = rdb_replicas(svc->ps_rsvc.rs_rdb, replicas); i < nr; i++)
		if (!replicas[i].votes)
			(void)d_rank_list_del(ranks, replicas[i].rank);
}

MAY_YIELD int
pool_op_query(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_query_in  *in = rpc->cr_input;
	struct pool_query_out *out = rpc->cr_output;
	struct rdb_tx         *tx;
	uint32_t               version;
	int                    rc = pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	version = pool_map_version(svc->ps_map);
	rc = pool_tx_end(svc, tx, false, query_tx(svc, tx, rpc));
	if (rc != 0)
		return rc;
	rc = query_outlook(svc, rpc);
	if (rc == 0 && ((in->bits & POOL_QUERY_HEALTH) || ((in->bits & DPI_SPACE) && rpc->cr_ep.ep_rank != CRT_NO_RANK)))
		rc = query_shortfall(svc, out);
	if (rc == 0)
		rc = pool_losses_renew(svc, version, rpc, &out->losses);
	if (rc != 0)
		return rc;
	rc = pool_info_fill(svc, rpc, 0, in->map_version, &out->map_version, &out->map, &out->svc_ranks, &out->leader, NULL);
	if (rc == 0 && (in->bits & (DPI_SPACE | POOL_QUERY_HEALTH)) && !(in->bits & POOL_QUERY_STANDBYS) && uuid_is_null(in->hdl.b))
		keep_voters(svc, out->svc_ranks);
	return rc == 0 && (in->bits & (DPI_SPACE | POOL_QUERY_HEALTH)) ? query_targets(svc, in->bits, out) : rc;
}

/* ---- properties and ACL: the control plane's ---- */

/** Whether records of requests are kept is a property: turned on or off, those there are don't tell all. */
MAY_YIELD static int
forget_ops(struct pool_op *op, const daos_prop_t *prop)
{
	uint64_t now_on = op->recorded;

	if (prop_list_num(prop, DAOS_PROP_PO_SVC_OPS_ENABLED, now_on) == now_on)
		return 0;
	return rsvc_ops_reset(op->tx, op->lim.now);
}

/** Where objects are must not change. */
static int
affinity_check(const struct pool_svc *svc, const daos_prop_t *prop)
{
	struct pool_affinity has = pool_map_affinity(svc->ps_map);

	if (has.ec == 0 || (prop_list_num(prop, DAOS_PROP_PO_EC_PDA, has.ec) == has.ec &&
			    prop_list_num(prop, DAOS_PROP_PO_RP_PDA, has.rp) == has.rp))
		return 0;
	D_ERROR("pool " DF_UUID ": ec_pda and rp_pda cannot be changed with perf_domain:group, because placement depends on them; "
		"create another pool",
		DP_UUID(svc->ps_rsvc.rs_uuid));
	return -DER_NO_PERM;
}

/** A lower factor would remove replicas, and those that stay might be ones that have just died. */
MAY_YIELD static int
svc_redun_check(struct rdb_tx *tx, const daos_prop_t *prop)
{
	uint64_t present;
	int      rc = pool_num_prop(tx, DAOS_PROP_PO_SVC_REDUN_FAC, &present);

	return rc == 0 && prop_list_num(prop, DAOS_PROP_PO_SVC_REDUN_FAC, present) < present ? -DER_NO_PERM : rc;
}

MAY_YIELD static int
prop_set_tx(struct pool_op *op, void *prop)
{
	struct rdb_path path = pool_path(POOL_KVS_PROPS);
	int             rc = svc_redun_check(op->tx, prop);

	if (rc == 0)
		rc = forget_ops(op, prop);
	return rc != 0 ? rc : pool_props_put(op->tx, &path, prop);
}

MAY_YIELD static int
begin_access_change(struct pool_svc *svc, crt_rpc_t *rpc, struct pool_op *op)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;

	if (ops != NULL)
		ops->recall_writers(svc, NULL);
	return pool_op_begin(svc, rpc, op);
}

MAY_YIELD static int
set_props(struct pool_svc *svc, crt_rpc_t *rpc, daos_prop_t *prop)
{
	struct pool_op op;
	int            rc;

	if (daos_prop_entry_get(prop, DAOS_PROP_PO_ACL) == NULL && daos_prop_entry_get(prop, DAOS_PROP_PO_OWNER) == NULL &&
	    daos_prop_entry_get(prop, DAOS_PROP_PO_OWNER_GROUP) == NULL)
		return pool_op_run(svc, rpc, prop_set_tx, prop);
	rc = begin_access_change(svc, rpc, &op);
	return rc != 0 ? rc : pool_op_end_access_change(&op, op.found ? op.rec.rc : prop_set_tx(&op, prop));
}

MAY_YIELD static int
limits_tell(struct pool_svc *svc, daos_prop_t *prop)
{
	const struct ds_pool_cont_ops *ops = pool_module_of(svc->ps_rsvc.rs_engine)->cont_ops;

	if (daos_prop_entry_get(prop, DAOS_PROP_PO_MAX_IOPS) == NULL && daos_prop_entry_get(prop, DAOS_PROP_PO_MAX_BW) == NULL)
		return 0;
	return ops == NULL ? 0 : ops->limits_changed(svc, NULL);
}

MAY_YIELD int
pool_op_prop_set(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_prop_set_in *in = rpc->cr_input;
	daos_prop_t             *prop;
	int                      rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	rc = prop_list_decode(in->props.iov_buf, in->props.iov_len, &prop);
	if (rc != 0 || prop == NULL)
		return rc != 0 ? rc : -DER_INVAL;
	rc = prop_list_check(PROP_POOL, prop, PROP_SERVICE | PROP_CREATE | PROP_INERT);
	for (uint32_t i = 0; i < prop->dpp_nr && rc == 0; i++) {
		if (prop->dpp_entries[i].dpe_type == DAOS_PROP_PO_ACL)
			rc = sec_acl_check_pool(prop->dpp_entries[i].dpe_val_ptr);
	}
	if (rc == 0)
		rc = affinity_check(svc, prop);
	if (rc == 0)
		rc = set_props(svc, rpc, prop);
	if (rc == 0 && svc->ps_rsvc.rs_state == RSVC_UP) /* the replicas and the mirror follow svc_rf and rd_fac */
		pool_svc_care(svc);
	if (rc == 0)
		rc = limits_tell(svc, prop);
	daos_prop_free(prop);
	if (rc == 0)
		pool_svc_distribute(svc, NULL);
	return rc;
}

/** Add the entries of @more to the list. */
static int
acl_merge(struct daos_acl **acl, struct daos_acl *more)
{
	int rc = 0;

	for (struct daos_ace *a = daos_acl_get_next_ace(more, NULL); a != NULL && rc == 0;
	     a = daos_acl_get_next_ace(more, a))
		rc = daos_acl_add_ace(acl, a);
	return rc;
}

int
pool_acl_apply(const struct pool_acl_edit *edit, struct daos_acl **acl)
{
	struct daos_prop_entry  given = {0};
	const struct prop_desc *desc = prop_desc_by_type(DAOS_PROP_PO_ACL);
	int                     rc;

	if (edit->change == POOL_ACL_DELETE)
		return daos_acl_remove_ace(acl, edit->principal_type, edit->principal);
	rc = prop_value_decode(desc, edit->acl.iov_buf, edit->acl.iov_len, &given);
	if (rc == 0) {
		rc = edit->check(given.dpe_val_ptr);
		if (rc == 0 && edit->change == POOL_ACL_UPDATE) {
			rc = acl_merge(acl, given.dpe_val_ptr);
		} else if (rc == 0 && edit->change == POOL_ACL_OVERWRITE) {
			daos_acl_free(*acl);
			*acl = given.dpe_val_ptr;
			return 0;
		} else if (rc == 0) {
			rc = -DER_INVAL;
		}
		daos_acl_free(given.dpe_val_ptr);
	}
	return rc;
}

/** Read the list; also what a copy is told: the list as it is now. */
MAY_YIELD static int
acl_read(struct rdb_tx *tx, daos_prop_t **ret_prop)
{
	static const uint32_t type = DAOS_PROP_PO_ACL;
	struct rdb_path       path = pool_path(POOL_KVS_PROPS);
	daos_prop_t          *prop;
	int                   rc = pool_props_get(tx, &path, false, &type, 1, &prop);

	if (rc == 0 && prop->dpp_entries[0].dpe_val_ptr == NULL) {
		daos_prop_free(prop);
		rc = -DER_DF_INVAL;
	}
	if (rc == 0)
		*ret_prop = prop;
	return rc;
}

static int
acl_reply(crt_rpc_t *rpc, const struct daos_acl *acl)
{
	struct pool_acl_change_out *out = rpc->cr_output;
	size_t                      bytes = daos_acl_get_size((struct daos_acl *)acl);
	void                       *copy = crt_req_alloc(rpc, bytes);

	if (copy == NULL)
		return -DER_NOMEM;
	memcpy(copy, acl, bytes);
	d_iov_set(&out->acl, copy, bytes);
	return 0;
}

MAY_YIELD static int
acl_change_tx(struct pool_op *op)
{
	const struct pool_acl_change_in *in = op->rpc->cr_input;
	struct pool_acl_edit             edit = {.change = in->change,
						 .acl = in->acl,
						 .principal_type = in->principal_type,
						 .principal = in->principal,
						 .check = sec_acl_check_pool};
	struct rdb_path  path = pool_path(POOL_KVS_PROPS);
	struct daos_acl *acl;
	daos_prop_t     *prop;
	int              rc = op->found ? op->rec.rc : 0;

	if (rc == 0)
		rc = acl_read(op->tx, &prop);
	if (rc != 0)
		return rc;
	acl = prop->dpp_entries[0].dpe_val_ptr;
	if (!op->found) {
		rc = pool_acl_apply(&edit, &acl);
		prop->dpp_entries[0].dpe_val_ptr = acl;
		if (rc == 0)
			rc = pool_props_put(op->tx, &path, prop);
	}
	if (rc == 0)
		rc = acl_reply(op->rpc, acl);
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD int
pool_op_acl_change(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct pool_op op;
	int            rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	rc = begin_access_change(svc, rpc, &op);
	return rc != 0 ? rc : pool_op_end_access_change(&op, acl_change_tx(&op));
}

/* ---- attributes ---- */

/** Check the handle, do one of the four. */
MAY_YIELD static int
attr_tx(struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct pool_attr_op_in  *in = rpc->cr_input;
	struct pool_attr_op_out *out = rpc->cr_output;
	struct rdb_path          path = pool_path(POOL_KVS_ATTRS);
	uint32_t                 idx = CRT_OPC_IDX(rpc->cr_opc);
	bool                     write = idx == POOL_ATTR_SET || idx == POOL_ATTR_DEL;
	struct pool_hdl          hdl;
	int                      rc = pool_hdl_get(tx, rpc, &hdl);

	if (rc != 0)
		return rc;
	if (!(hdl.capas & (write ? SEC_POOL_CAPA_SET_PROP : SEC_POOL_CAPA_GET_PROP)))
		return -DER_NO_PERM;
	switch (idx) {
	case POOL_ATTR_LIST:
		return pool_attrs_list(tx, &path, rpc, &out->attrs);
	case POOL_ATTR_GET:
		return pool_attrs_get(tx, &path, &in->attrs, rpc, &out->attrs);
	case POOL_ATTR_SET:
		return pool_attrs_set(tx, &path, &in->attrs);
	default:
		return pool_attrs_del(tx, &path, &in->attrs);
	}
}

MAY_YIELD static int
attr_read(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct rdb_tx *tx;
	int            rc = pool_tx_begin(svc, false, &tx);

	return rc != 0 ? rc : pool_tx_end(svc, tx, false, attr_tx(tx, rpc));
}

MAY_YIELD static int
attr_write_tx(struct pool_op *op, void *arg)
{
	(void)arg;
	return attr_tx(op->tx, op->rpc);
}

MAY_YIELD int
pool_op_attr_list(struct pool_svc *svc, crt_rpc_t *rpc)
{
	return attr_read(svc, rpc);
}

MAY_YIELD int
pool_op_attr_get(struct pool_svc *svc, crt_rpc_t *rpc)
{
	return attr_read(svc, rpc);
}

MAY_YIELD int
pool_op_attr_set(struct pool_svc *svc, crt_rpc_t *rpc)
{
	return pool_op_run(svc, rpc, attr_write_tx, NULL);
}

MAY_YIELD int
pool_op_attr_del(struct pool_svc *svc, crt_rpc_t *rpc)
{
	return pool_op_run(svc, rpc, attr_write_tx, NULL);
}
