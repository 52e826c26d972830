/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The access rules of containers that do not follow from the permissions of a handle alone. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/prop_table.h"
#include "container/cont_copy.h"
#include "container/cont_internal.h"
#include "container/cont_svc_creation.h"
#include "container/cont_unfinished.h"
#include "placement/pl_shape.h"

#define DATA_CAPAS  (SEC_CONT_CAPA_READ_DATA | SEC_CONT_CAPA_WRITE_DATA) /**< the only ones that targets check */
#define RECALLS_MAX 64                                                   /**< at a time */

static const uint32_t access_props[] = {DAOS_PROP_CO_ACL, DAOS_PROP_CO_OWNER, DAOS_PROP_CO_OWNER_GROUP};

MAY_YIELD int
cont_rights_get(struct rdb_tx *tx, const uuid_t cont, const uuid_t pool_hdl, struct cont_rights *ret_rights)
{
	struct rdb_path   path = cont_props_path(cont);
	struct sec_ident *ident;
	struct pool_hdl   hdl;
	daos_prop_t      *prop;
	int               rc = pool_hdl_find(tx, pool_hdl, &hdl);

	if (rc == 0)
		rc = mgmt_cred_ident(hdl.cred, hdl.cred_bytes, &ident);
	if (rc != 0)
		return rc;
	rc = pool_props_get(tx, &path, true, access_props, ARRAY_NR(access_props), &prop);
	if (rc == 0) {
		struct sec_owner owner = {prop_list_str(prop, DAOS_PROP_CO_OWNER), prop_list_str(prop, DAOS_PROP_CO_OWNER_GROUP)};

		ret_rights->perms = sec_acl_perms(daos_prop_entry_get(prop, DAOS_PROP_CO_ACL)->dpe_val_ptr, &owner, ident);
		ret_rights->is_owner = sec_is_owner(&owner, ident);
		daos_prop_free(prop);
	}
	free(ident);
	return rc;
}

/** A handle for writing whose user may only read becomes one for reading. Errors: NO_PERM it has to be evicted */
MAY_YIELD static int
present_capas(struct rdb_tx *tx, daos_prop_t *prop, const struct cont_hdl_df *df, enum ds_pool_review why, uint64_t *ret_capas)
{
	struct sec_owner  owner = {prop_list_str(prop, DAOS_PROP_CO_OWNER), prop_list_str(prop, DAOS_PROP_CO_OWNER_GROUP)};
	struct daos_acl  *acl = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL)->dpe_val_ptr;
	struct sec_ident *ident;
	struct pool_hdl   hdl;
	uint64_t          capas = 0;
	bool              is_shared = !(df->flags & DAOS_COO_EX), may_suspend; /* an exclusive one would keep the others out */
	int               rc = pool_hdl_find(tx, df->pool_hdl, &hdl);

	if (rc == 0)
		rc = mgmt_cred_ident(hdl.cred, hdl.cred_bytes, &ident);
	if (rc != 0)
		return rc == -DER_NO_HDL ? -DER_NO_PERM : rc;
	rc = sec_cont_capas(acl, &owner, ident, (uint32_t)df->flags & ~DAOS_COO_EVICT_ALL, &capas);
	if (rc != 0 && is_shared)
		rc = sec_cont_capas(acl, &owner, ident, DAOS_COO_RO, &capas);
	may_suspend = why == DS_POOL_NEW_RULES && is_shared && (rc == 0 || sec_acl_depends_on_groups(acl, &owner, ident));
	free(ident);
	*ret_capas = hdl.capas == 0 ? 0 : pool_reviewed_capas(why, df->capas & ~CONT_HDL_REVISED, capas);
	return *ret_capas != 0 || may_suspend ? 0 : -DER_NO_PERM;
}

struct review {
	struct pool_op      *op;
	enum ds_pool_review  why;
	const unsigned char *author; /**< a handle that is left alone, or NULL */
	struct cont_hdls     hdls;
	daos_prop_t         *prop; /**< the access_props of @cont, or NULL */
	uuid_t               cont;
};

MAY_YIELD static int
review_read_props(struct review *r, const uuid_t cont)
{
	struct rdb_path path = cont_props_path(cont);

	if (r->prop != NULL && uuid_compare(r->cont, cont) == 0)
		return 0;
	daos_prop_free(r->prop);
	r->prop = NULL;
	uuid_copy(r->cont, cont);
	return pool_props_get(r->op->tx, &path, true, access_props, ARRAY_NR(access_props), &r->prop);
}

/** Errors: NO_PERM the handle has to be evicted */
MAY_YIELD static int
review_hdl(struct review *r, const uuid_t hdl)
{
	struct cont_hdl_df df;
	uint64_t           capas = 0, changed;
	int                rc = cont_hdl_get(r->op->tx, hdl, &df);

	if (rc == 0)
		rc = review_read_props(r, df.cont);
	if (rc == 0)
		rc = present_capas(r->op->tx, r->prop, &df, r->why, &capas);
	if (rc != 0)
		return rc;
	changed = (df.capas & ~CONT_HDL_REVISED) ^ capas;
	df.capas ^= changed;
	if (changed & DATA_CAPAS) {
		df.capas |= CONT_HDL_REVISED;
		rc = cont_holders_outdate(r->op->svc, hdl);
	}
	return rc != 0 || changed == 0 ? rc : cont_hdl_put(r->op->tx, hdl, &df);
}

/** Frees the members of @r. */
MAY_YIELD static int
review_all(struct review *r, struct cont_revocation **ret_revocation)
{
	uint32_t evicted_nr = 0;
	int      rc = 0;

	for (uint32_t i = 0; i < r->hdls.nr && rc == 0; i++) {
		if (r->author == NULL || uuid_compare(r->hdls.v[i], r->author) != 0)
			rc = review_hdl(r, r->hdls.v[i]);
		if (rc == -DER_NO_PERM) {
			memmove(r->hdls.v[evicted_nr++], r->hdls.v[i], sizeof(uuid_t));
			rc = 0;
		}
	}
	if (rc == 0)
		rc = cont_revoke_begin(r->op->svc, r->op->tx, r->hdls.v, evicted_nr, ret_revocation);
	free(r->hdls.v);
	daos_prop_free(r->prop);
	return rc;
}

/** The author keeps its rights: dfs_cont_set_owner() of every release gives the container away, and then its root directory. */
MAY_YIELD int
cont_hdls_review(struct pool_op *op, const uuid_t cont, const unsigned char *author, struct cont_revocation **ret_revocation)
{
	struct review r = {.op = op, .why = DS_POOL_NEW_RULES, .author = author};

	return cont_hdls_find(op->tx, cont, NULL, 0, &r.hdls) ?: review_all(&r, ret_revocation);
}

MAY_YIELD int
cont_pool_hdls_review(struct pool_op *op, const uuid_t *pool_hdls, uint32_t nr, enum ds_pool_review why,
		      struct cont_revocation **ret_revocation)
{
	struct review r = {.op = op, .why = why};
	uuid_t       *evicted = calloc(nr, sizeof(*evicted));
	uint32_t      evicted_nr = 0;
	int           rc = evicted == NULL ? -DER_NOMEM : cont_hdls_find(op->tx, NULL, pool_hdls, nr, &r.hdls);

	if (rc == 0)
		rc = review_all(&r, ret_revocation);
	for (uint32_t i = 0; i < nr && rc == 0; i++)
		if (pool_hdl_find(op->tx, pool_hdls[i], &(struct pool_hdl){0}) == -DER_NO_HDL)
			uuid_copy(evicted[evicted_nr++], pool_hdls[i]);
	if (evicted_nr > 0)
		rc = cont_creations_discard(op->svc, op->tx, evicted, evicted_nr);
	free(evicted);
	return rc;
}

/** Gives the container of each handle that may write, sorted. */
MAY_YIELD static int
find_written(struct rdb_tx *tx, const unsigned char *cont, struct cont_hdls *ret_conts)
{
	uint32_t nr = 0;
	int      rc = cont_hdls_find(tx, cont, NULL, 0, ret_conts);

	for (uint32_t i = 0; rc == 0 && i < ret_conts->nr; i++) {
		struct cont_hdl_df df;

		rc = cont_hdl_get(tx, ret_conts->v[i], &df);
		if (rc == 0 && (df.capas & SEC_CONT_CAPA_WRITE_DATA))
			uuid_copy(ret_conts->v[nr++], df.cont);
	}
	ret_conts->nr = nr;
	cont_uuids_sort(ret_conts->v, nr);
	return rc;
}

struct recalls {
	struct pool_svc *svc;
	struct cont_hdls conts;
	uint32_t         next;
};

MAY_YIELD static void
recall_the_rest(void *arg)
{
	struct recalls *all = arg;

	while (all->next < all->conts.nr) {
		uint32_t i = all->next++;

		if (i == 0 || uuid_compare(all->conts.v[i], all->conts.v[i - 1]) != 0)
			(void)cont_tgts_recall(all->svc, all->conts.v[i]);
	}
}

/** The recalls overlap, because a silent engine or mount costs each of them its timeout. */
MAY_YIELD void
cont_recall_writers(struct pool_svc *svc, const unsigned char *cont)
{
	struct recalls all = {.svc = svc};
	struct ult    *ults[RECALLS_MAX - 1];
	struct rdb_tx *tx;
	uint32_t       nr = 0;

	if (pool_tx_begin(svc, false, &tx) == 0)
		(void)!pool_tx_end(svc, tx, false, find_written(tx, cont, &all.conts));
	while (cont == NULL && nr < ARRAY_NR(ults) && nr + 1 < all.conts.nr &&
	       dss_ult_create(svc->ps_rsvc.rs_engine, DSS_TAG_SYS, ULT_POOL_GENERIC, recall_the_rest, &all, &ults[nr]) == 0)
		nr++;
	recall_the_rest(&all);
	while (nr > 0)
		ult_join(ults[--nr]);
	free(all.conts.v);
}

static bool
marks_rollback(const d_iov_t *value)
{
	struct cont_unfinished_df mark;

	if (value->iov_len != sizeof(mark))
		return false;
	memcpy(&mark, value->iov_buf, sizeof(mark));
	return mark.kind == CONT_UNFINISHED_ROLLBACK;
}

/**
 * Other users than the owner may continue a follower's copy. They may also roll back, and release 3480b63 marks the container
 * meanwhile, through an exclusive handle. Any later rollback removes that mark.
 */
static bool
writer_may_change(const struct cont_hdl_df *hdl, const struct pool_attr *attr, const d_iov_t *stored, bool sets)
{
	if (strcmp(attr->name, CONT_ATTR_COPY) == 0)
		return !sets || stored->iov_len == sizeof(struct cont_copy_df);
	if (stored->iov_buf != NULL && !marks_rollback(stored))
		return false;
	return !sets || ((hdl->flags & DAOS_COO_EX) && marks_rollback(&attr->value));
}

static bool
is_invalid_shape(const struct pool_attr *attr)
{
	struct pl_shape shape;

	return attr->name != NULL && strcmp(attr->name, DAOS_POOL_SHAPE_ATTR) == 0 &&
	       !pl_shape_parse(attr->value.iov_buf, attr->value.iov_len, &shape);
}

MAY_YIELD int
cont_attrs_check_reserved(struct rdb_tx *tx, const struct cont_hdl_df *hdl, const struct pool_attrs *attrs, bool sets)
{
	struct rdb_path path = pool_path_uuid_kvs(CONT_KVS_CONT, hdl->cont, CONT_SUB_ATTRS);

	for (uint32_t i = 0; i < attrs->nr; i++) {
		const char        *name = attrs->v[i].name;
		struct cont_rights rights;
		d_iov_t            key, stored = {0};
		int                rc;

		if (sets && is_invalid_shape(&attrs->v[i]))
			return -DER_INVAL;
		if (name == NULL || (strcmp(name, CONT_ATTR_UNFINISHED) != 0 && strcmp(name, CONT_ATTR_COPY) != 0))
			continue;
		d_iov_set(&key, (void *)name, strlen(name));
		rc = rdb_tx_lookup(tx, &path, &key, &stored);
		if (rc == 0 || rc == -DER_NONEXIST)
			rc = cont_rights_get(tx, hdl->cont, hdl->pool_hdl, &rights);
		if (rc != 0)
			return rc;
		if (!rights.is_owner && !writer_may_change(hdl, &attrs->v[i], &stored, sets))
			return -DER_NO_PERM;
	}
	return 0;
}
