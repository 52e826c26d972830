/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Containers in the pool service: create, destroy, open, close.
 *
 * Requests that come again are answered from their records (pool/README.md). Handles are durable,
 * like those of pools. An open tells no engine: engines fetch the handle (cont_iv.c), and the service revokes it there when it is
 * closed (cont_svc_holders.c).
 *
 * Destroying takes three steps, since it talks to engines: the handles are closed and the container
 * gets a stored mark, with which it can't be opened; then all engines destroy their shards; then it
 * leaves the rdb. If the second fails the container stays listed, and can only be destroyed again.
 * The record of the first step says which container it was: a copy, here or where another leads by
 * then, goes on with that one, though its label may be another's.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos/object.h>
#include <daos_errno.h>
#include "base/crc32c.h"
#include "base/errno_map.h"
#include "base/log.h"
#include "base/prop_table.h"
#include "container/cont_client_eviction.h"
#include "container/cont_internal.h"
#include "container/cont_svc_calendar.h"
#include "container/cont_svc_copy.h"
#include "container/cont_svc_creation.h"
#include "platform/platform.h"

struct cont_destroying {
	d_list_t link;
	uuid_t   cont;
};

static struct rdb_path
props_path(const uuid_t cont)
{
	return pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_PROPS);
}

/** Whoever made the pool handle. @ret_ident: free(). */
static int
hdl_ident(const struct pool_hdl *hdl, struct sec_ident **ret_ident)
{
	return hdl->cred == NULL ? -DER_NO_HDL : mgmt_cred_ident(hdl->cred, hdl->cred_bytes, ret_ident);
}

static uint64_t
now(struct pool_svc *svc)
{
	return hlc_get(dss_hlc(svc->ps_rsvc.rs_engine));
}

/* ---- create ---- */

static int
make_kvs(struct rdb_tx *tx, const uuid_t cont)
{
	static const struct {
		const char       *name;
		enum rdb_kvs_kind kind;
	} subs[] = {{CONT_SUB_PROPS, RDB_KVS_U64}, {CONT_SUB_ATTRS, RDB_KVS_BYTES}, {CONT_SUB_SNAPS, RDB_KVS_U64}};
	struct rdb_path parent = pool_path(CONT_KVS_CONT), path = pool_path_uuid(CONT_KVS_CONT, cont);
	d_iov_t         key;
	int             rc;

	d_iov_set(&key, (void *)cont, sizeof(uuid_t));
	rc = rdb_tx_create_kvs(tx, &parent, &key, RDB_KVS_BYTES);
	for (size_t i = 0; i < ARRAY_NR(subs) && rc == 0; i++) {
		d_iov_set(&key, (void *)subs[i].name, strlen(subs[i].name));
		rc = rdb_tx_create_kvs(tx, &path, &key, subs[i].kind);
	}
	return rc;
}

static int
make_records(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t cont, const daos_prop_t *prop)
{
	struct rdb_path path = props_path(cont);
	const char     *label = prop_list_str(prop, DAOS_PROP_CO_LABEL);
	struct cont_df  df = {0};
	int             rc;

	pool_svc_check(svc, true);
	D_ASSERT(label != NULL); /* a complete list */
	df.ctime = now(svc);
	df.mtime = df.ctime;
	df.oid_next = prop_list_num(prop, DAOS_PROP_CO_ALLOCED_OID,
				    0); /* a copy knows what its original gave out */
	rc = make_kvs(tx, cont);
	if (rc == 0)
		rc = cont_put(tx, cont, &df);
	if (rc == 0 && cont_is_label(label))
		rc = cont_label_put(tx, label, cont);
	if (rc == 0)
		rc = pool_props_put(tx, &path, prop);
	return rc != 0 ? rc : cont_intact_since_put(tx, cont, pool_map_version(svc->ps_map));
}

/** EXIST: another container has it. */
MAY_YIELD static int
label_check(struct rdb_tx *tx, const char *label)
{
	uuid_t other;
	int    rc = cont_find(tx, label, NULL, other);

	if (rc == 0)
		return -DER_EXIST;
	return rc == -DER_NONEXIST ? 0 : rc;
}

/** Moves the label from the properties of a new container to the record of its creation. */
MAY_YIELD static int
hide(struct pool_svc *svc, struct rdb_tx *tx, const struct cont_create_in *in, daos_prop_t *prop)
{
	struct daos_prop_entry *label = daos_prop_entry_get(prop, DAOS_PROP_CO_LABEL);
	int                     rc = cont_creation_begin(svc, tx, in->cont.b, in->hdl.b, label->dpe_str);

	if (rc != 0)
		return rc;
	prop_entry_fini(label);
	return prop_entry_default(prop_desc_by_type(DAOS_PROP_CO_LABEL), label);
}

MAY_YIELD static int
create_new(struct pool_op *op, const struct pool_hdl *hdl, const daos_prop_t *given)
{
	const struct cont_create_in *in = op->rpc->cr_input;
	struct pool_svc             *svc = op->svc;
	struct rdb_tx               *tx = op->tx;
	struct sec_ident *ident;
	daos_prop_t      *prop = NULL;
	int               rc = hdl_ident(hdl, &ident);

	if (rc != 0)
		return rc;
	rc = cont_props_new(svc, tx, given, ident, &prop);
	free(ident);
	if (rc == 0)
		rc = label_check(tx, prop_list_str(prop, DAOS_PROP_CO_LABEL));
	if (rc == 0 && CRT_OPC_IDX(op->rpc->cr_opc) == CONT_CREATE_BEGIN)
		rc = hide(svc, tx, in, prop);
	if (rc == 0)
		rc = make_records(svc, tx, in->cont.b, prop);
	if (rc == 0)
		rc = cont_seal_create(tx, in->cont.b, prop, &in->seal);
	daos_prop_free(prop);
	return rc;
}

MAY_YIELD static int
create_tx(struct pool_op *op, void *given)
{
	const struct cont_create_in *in = op->rpc->cr_input;
	struct pool_hdl              hdl;
	struct cont_df               df;
	int                          rc = pool_hdl_get(op->tx, op->rpc, &hdl);

	if (rc != 0)
		return rc;
	if (!(hdl.capas & SEC_POOL_CAPA_CREATE_CONT))
		return -DER_NO_PERM;
	rc = cont_get(op->tx, in->cont.b, &df); /* repeated, where no records are kept */
	if (rc != -DER_NONEXIST)
		return rc;
	rc = create_new(op, &hdl, given);
	if (rc == 0) /* A new pool must not get data before it has stored its calendar. */
		rc = cont_calendar_put(op->svc, op->tx);
	return rc == 0 && cont_props_have_history(given) ? cont_history_create(op, in->cont.b, given) : rc;
}

MAY_YIELD int
cont_op_create(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_create_in *in = rpc->cr_input;
	daos_prop_t           *given;
	int                    rc;

	if (uuid_is_null(in->cont.b))
		return -DER_INVAL;
	rc = prop_list_decode(in->props.iov_buf, in->props.iov_len, &given);
	if (rc != 0)
		return rc;
	rc = cont_props_have_history(given) ? cont_tgts_probe(svc) : 0;
	if (rc == 0)
		rc = pool_op_run(svc, rpc, create_tx, given);
	daos_prop_free(given);
	if (rc == 0)
		pool_svc_conts_changed(svc);
	D_INFO("pool " DF_UUID ": create container " DF_UUID ": " DF_RC, DP_UUID(in->pool.b), DP_UUID(in->cont.b), DP_RC(rc));
	return rc;
}

/* ---- open ---- */

static struct cont_destroying *
destroying_find(struct pool_svc *svc, const uuid_t cont)
{
	struct cont_svc        *cs = svc->ps_cont;
	struct cont_destroying *d;

	D_ASSERT(cs != NULL);
	pool_svc_check(svc, false);
	d_list_for_each(d, &cs->destroying, link) {
		if (uuid_compare(d->cont, cont) == 0)
			return d;
	}
	return NULL;
}

/** The mark holds the time of the last open. Even a full database takes it, because a destruction is how users make space. */
MAY_YIELD static int
doomed_mark_put(struct rdb_tx *tx, const uuid_t cont)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	struct cont_df  df;
	d_iov_t         key, value;
	int             rc = cont_get(tx, cont, &df);

	if (rc != 0)
		return rc;
	rdb_tx_set_level(tx, RDB_VITAL);
	d_iov_set(&key, CONT_KEY_DOOMED, strlen(CONT_KEY_DOOMED));
	d_iov_set(&value, &df.otime, sizeof(df.otime));
	return rdb_tx_update(tx, &path, &key, &value);
}

/**
 * The leader of an earlier release ignores the mark. If it has opened the container, that may have new data, and the mark is void.
 * Errors: CONT_DESTROYING targets may have erased their shards, or may still do so
 */
MAY_YIELD static int
check_not_doomed(struct rdb_tx *tx, const uuid_t cont)
{
	struct rdb_path path = pool_path_uuid(CONT_KVS_CONT, cont);
	struct cont_df  df;
	uint64_t        otime = 0;
	d_iov_t         key, value;
	int             rc;

	d_iov_set(&key, CONT_KEY_DOOMED, strlen(CONT_KEY_DOOMED));
	d_iov_set(&value, &otime, sizeof(otime));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = cont_get(tx, cont, &df);
	return rc == 0 && df.otime == otime ? -DER_CONT_DESTROYING : rc;
}

static int
decide(const struct pool_hdl *pool_hdl, daos_prop_t *prop, uint64_t flags, uint64_t *ret_capas)
{
	struct daos_prop_entry *acl = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
	struct sec_owner        owner = {.user = prop_list_str(prop, DAOS_PROP_CO_OWNER),
					 .group = prop_list_str(prop, DAOS_PROP_CO_OWNER_GROUP)};
	struct daos_co_status   status;
	struct sec_ident       *ident;
	int                     rc;

	daos_prop_val_2_co_status(prop_list_num(prop, DAOS_PROP_CO_STATUS, 0), &status);
	if (status.dcs_status == DAOS_PROP_CO_UNCLEAN && !(flags & DAOS_COO_FORCE))
		return -DER_RF;
	rc = hdl_ident(pool_hdl, &ident);
	if (rc != 0)
		return rc;
	rc = sec_cont_capas(acl->dpe_val_ptr, &owner, ident, flags, ret_capas);
	free(ident);
	return rc;
}

/** What an open found out, for what follows its transaction. */
struct opening {
	struct cont_hdl_df      df;
	bool                    is_new;
	uuid_t                  cont;
	struct cont_hdls        evicted;
	struct cont_revocation *revocation; /**< of the evicted handles */
};

/** A number by which targets tell users apart, to give each its turn; 0: not known. */
static uint64_t
user_number(const struct pool_hdl *hdl)
{
	struct sec_ident *ident;
	uint64_t          number;

	if (hdl->cred == NULL || hdl_ident(hdl, &ident) != 0)
		return 0;
	number = 1ULL << 32 | d_crc32c(0, ident->user, strlen(ident->user));
	free(ident);
	return number;
}

/** Was the container handle opened by @user? */
MAY_YIELD static int
hdl_is_of(struct rdb_tx *tx, const uuid_t cont_hdl, const char *user, bool *ret_is)
{
	struct cont_hdl_df df;
	struct pool_hdl    pool_hdl;
	struct sec_ident  *ident;
	int                rc = cont_hdl_get(tx, cont_hdl, &df);

	if (rc == 0)
		rc = pool_hdl_find(tx, df.pool_hdl, &pool_hdl);
	if (rc == 0)
		rc = hdl_ident(&pool_hdl, &ident);
	*ret_is = rc == 0 && strcmp(ident->user, user) == 0;
	if (rc == 0)
		free(ident);
	return rc == -DER_NO_HDL ? 0 : rc; /* its pool handle is being closed */
}

/** Chooses the handles to evict: all, or with DAOS_COO_EVICT those of the user who opens. What is left stays in @hdls. */
MAY_YIELD static int
evict(struct rdb_tx *tx, uint64_t flags, const char *user, struct cont_hdls *hdls, struct cont_hdls *ret_evicted)
{
	uint32_t left = 0;
	int      rc = 0;

	ret_evicted->v = calloc(MAX_OF(hdls->nr, 1u), sizeof(*ret_evicted->v));
	if (ret_evicted->v == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < hdls->nr && rc == 0; i++) {
		bool goes = (flags & DAOS_COO_EVICT_ALL) != 0;

		if (!goes)
			rc = hdl_is_of(tx, hdls->v[i], user, &goes);
		if (rc == 0)
			uuid_copy(goes ? ret_evicted->v[ret_evicted->nr++] : hdls->v[left++], hdls->v[i]);
	}
	D_ASSERT(left + ret_evicted->nr <= hdls->nr);
	hdls->nr = left;
	return rc;
}

/** An exclusive open wants no other handle, and an exclusive handle no other open. */
MAY_YIELD static int
make_way(struct rdb_tx *tx, uint64_t flags, const struct pool_hdl *pool_hdl, struct opening *o)
{
	struct sec_ident *ident;
	struct cont_hdls  hdls;
	int               rc = cont_hdls_find(tx, o->cont, NULL, 0, &hdls);

	if (rc != 0)
		return rc;
	if (flags & (DAOS_COO_EVICT | DAOS_COO_EVICT_ALL)) {
		rc = hdl_ident(pool_hdl, &ident);
		if (rc == 0) {
			rc = evict(tx, flags, ident->user, &hdls, &o->evicted);
			free(ident);
		}
		if (rc == 0)
			rc = cont_eviction_note(tx, o->cont, flags);
	}
	if (rc == 0 && (flags & CONT_OPEN_COPY_WRITER))
		rc = cont_copy_replace_writer(tx, flags, &hdls, &o->evicted);
	if (rc == 0 && !cont_open_fits(flags, hdls.nr, hdls.exclusive))
		rc = -DER_BUSY;
	free(hdls.v);
	return rc;
}

/** A connection with fewer container handles than this has few. */
#define FEW_HDLS_NR 32

/** A program that leaks handles cannot take the reserve with which the others open containers. */
MAY_YIELD static int
choose_level(struct pool_svc *svc, struct rdb_tx *tx, const struct cont_open_in *in)
{
	struct cont_hdls hdls = {0};
	int              rc = pool_svc_is_full(svc) ? cont_hdls_find(tx, NULL, &in->hdl.b, 1, &hdls) : 0;

	rdb_tx_set_level(tx, hdls.nr < FEW_HDLS_NR ? RDB_URGENT : RDB_PREFERRED);
	free(hdls.v);
	return rc;
}

MAY_YIELD static int
open_new(struct pool_svc *svc, struct rdb_tx *tx, const struct cont_open_in *in, const struct pool_hdl *hdl,
	 daos_prop_t *prop, struct opening *o)
{
	struct cont_df df;
	int            rc = decide(hdl, prop, in->flags, &o->df.capas);

	if (rc == 0 && !(in->flags & DAOS_COO_FORCE))
		rc = cont_check_finished(tx, o->cont);
	if (rc == 0)
		rc = choose_level(svc, tx, in);
	if (rc == 0)
		rc = make_way(tx, in->flags, hdl, o);
	if (rc == 0)
		rc = cont_revoke_begin(svc, tx, o->evicted.v, o->evicted.nr, &o->revocation);
	if (rc != 0)
		return rc;
	cont_holders_begin(svc, in->cont_hdl.b);
	uuid_copy(o->df.cont, o->cont);
	uuid_copy(o->df.pool_hdl, in->hdl.b);
	o->df.flags = in->flags | (in->knows_sessions ? CONT_HDL_KNOWS_SESSIONS : 0);
	rc = cont_sessions_admit_hdl(tx, &o->df);
	if (rc == 0)
		rc = cont_hdl_put(tx, in->cont_hdl.b, &o->df);
	if (rc != 0 || ((in->flags & DAOS_COO_RO) && (in->flags & DAOS_COO_RO_MDSTATS)))
		return rc;
	rc = cont_get(tx, o->cont, &df);
	if (rc == 0) {
		df.otime = now(svc);
		rc = cont_put(tx, o->cont, &df);
	}
	return rc;
}

/** All but the ACL, which not every user may see. */
static int
reply_props(crt_rpc_t *rpc, daos_prop_t *prop, d_iov_t *ret_iov)
{
	struct daos_prop_entry *acl = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);

	prop_entry_fini(acl);
	acl->dpe_flags |= DAOS_PROP_ENTRY_NOT_SET;
	return pool_props_reply(rpc, prop, ret_iov);
}

/** Which container, and its properties. */
MAY_YIELD static int
open_find(struct pool_op *op, struct pool_hdl *hdl, struct opening *o, daos_prop_t **ret_prop)
{
	const struct cont_open_in *in = op->rpc->cr_input;
	struct rdb_path            path;
	int                        rc = pool_hdl_get(op->tx, op->rpc, hdl);

	if (rc == 0 && !o->is_new)
		uuid_copy(o->cont, o->df.cont);
	else if (rc == 0)
		rc = cont_find(op->tx, in->label, in->cont.b, o->cont);
	if (rc == 0 && destroying_find(op->svc, o->cont) != NULL)
		rc = -DER_NONEXIST;
	if (rc == 0)
		rc = cont_creation_check_visible(op->tx, o->cont, in->hdl.b);
	if (rc == 0)
		rc = check_not_doomed(op->tx, o->cont);
	if (rc != 0)
		return rc;
	path = props_path(o->cont);
	return pool_props_get(op->tx, &path, true, NULL, 0, ret_prop);
}

/** A service of an earlier release has accepted any value. One that is too long is cut, and the client then reports it. */
MAY_YIELD static int
reply_shape(struct rdb_tx *tx, const uuid_t cont, crt_rpc_t *rpc, d_iov_t *ret_iov)
{
	struct rdb_path path = pool_path_uuid_kvs(CONT_KVS_CONT, cont, CONT_SUB_ATTRS);
	d_iov_t         key, value = {0};
	size_t          bytes;
	void           *copy;
	int             rc;

	d_iov_set(&key, DAOS_POOL_SHAPE_ATTR, strlen(DAOS_POOL_SHAPE_ATTR));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc != 0 || value.iov_len == 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	bytes = MIN_OF(value.iov_len, (size_t)DAOS_POOL_SHAPE_BYTES);
	copy = crt_req_alloc(rpc, bytes);
	if (copy == NULL)
		return -DER_NOMEM;
	d_iov_set(ret_iov, memcpy(copy, value.iov_buf, bytes), bytes);
	return 0;
}

/** A copy of an open that was carried out finds the handle, or it was closed by now. */
MAY_YIELD static int
open_tx(struct pool_op *op, struct opening *o)
{
	struct cont_open_in  *in = op->rpc->cr_input;
	struct cont_open_out *out = op->rpc->cr_output;
	struct pool_hdl       hdl;
	daos_prop_t          *prop;
	int                   rc = op->found ? op->rec.rc : 0;

	if (rc == 0)
		rc = cont_hdl_get(op->tx, in->cont_hdl.b, &o->df);
	if (rc != 0 && (op->found || rc != -DER_NO_HDL))
		return rc;
	o->is_new = rc != 0;
	rc = open_find(op, &hdl, o, &prop);
	if (rc != 0)
		return rc;
	rc = cont_seal_tell(op->tx, o->cont, op->rpc);
	if (rc == 0)
		rc = cont_copy_admit(op->tx, o->cont, op->rpc);
	if (rc == 0 && o->is_new)
		rc = open_new(op->svc, op->tx, in, &hdl, prop, o);
	if (rc == 0)
		rc = reply_props(op->rpc, prop, &out->props);
	if (rc == 0)
		rc = cont_last_rollback(op->tx, o->cont, op->rpc, &out->last_rollback);
	if (rc == 0)
		rc = cont_calendar_reply(op->svc, op->rpc, &out->calendar) ?: reply_shape(op->tx, o->cont, op->rpc, &out->shape);
	daos_prop_free(prop);
	return rc != 0 ? rc : cont_info_fill(op->tx, op->rpc, o->cont, &out->info);
}

MAY_YIELD int
cont_op_open(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_open_in  *in = rpc->cr_input;
	struct cont_open_out *out = rpc->cr_output;
	struct opening        o = {0};
	struct pool_op        op;
	uint64_t              own_flags = CONT_OPEN_FOR_ROLLBACK | (in->flags & CONT_OPEN_COPY_WRITER ? CONT_OPEN_COPY_FLAGS : 0);
	int                   rc = uuid_is_null(in->cont_hdl.b) ? -DER_INVAL : cont_open_flags_check(in->flags & ~own_flags);

	if (rc == 0)
		rc = pool_op_begin(svc, rpc, &op);
	if (rc != 0)
		return rc;
	rc = pool_op_end(&op, open_tx(&op, &o));
	if (rc != 0 && o.is_new)
		cont_holders_forget(svc, in->cont_hdl.b);
	if (in->flags & (DAOS_COO_EVICT | DAOS_COO_EVICT_ALL | CONT_OPEN_COPY_TAKE_OVER))
		rc = cont_revoke_end(svc, o.revocation, DS_POOL_EVICT, rc);
	if (rc == 0) {
		uuid_copy(out->cont.b, o.cont);
		out->capas = o.df.capas;
	}
	free(o.evicted.v);
	return rc;
}

/* ---- close ---- */

MAY_YIELD static int
close_tx(struct pool_svc *svc, struct rdb_tx *tx, const struct cont_close_in *in, struct cont_revocation **ret_revocation)
{
	struct cont_hdl_df hdl;
	struct cont_df     df;
	int                rc = cont_hdl_of(tx, in->cont.b, in->cont_hdl.b, &hdl);

	if (rc == 0)
		rc = cont_revoke_begin(svc, tx, &in->cont_hdl.b, 1, ret_revocation);
	if (rc == 0)
		rc = cont_get(tx, in->cont.b, &df);
	if (rc == 0 && !(hdl.flags & DAOS_COO_RO_MDSTATS)) {
		df.mtime = now(svc);
		rc = cont_put(tx, in->cont.b, &df);
	}
	return rc;
}

MAY_YIELD int
cont_op_close(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_revocation *revocation = NULL;
	struct rdb_tx          *tx;
	int                     rc = pool_tx_begin(svc, true, &tx);

	if (rc != 0)
		return rc;
	rc = pool_tx_end(svc, tx, true, close_tx(svc, tx, rpc->cr_input, &revocation));
	return cont_revoke_end(svc, revocation, DS_POOL_CLOSE, rc);
}

/* ---- destroy ---- */

MAY_YIELD static int
may_destroy(struct rdb_tx *tx, const crt_rpc_t *rpc, const uuid_t cont)
{
	static const uint32_t   types[] = {DAOS_PROP_CO_ACL, DAOS_PROP_CO_OWNER, DAOS_PROP_CO_OWNER_GROUP};
	struct rdb_path         path = props_path(cont);
	struct daos_prop_entry *acl;
	struct sec_ident       *ident;
	struct sec_owner        owner;
	struct pool_hdl         hdl;
	daos_prop_t            *prop;
	int                     rc = pool_hdl_get(tx, rpc, &hdl);

	if (rc == 0 && !(hdl.capas & SEC_POOL_CAPAS_WRITING))
		rc = -DER_NO_PERM;
	if (rc == 0)
		rc = hdl_ident(&hdl, &ident);
	if (rc != 0)
		return rc;
	rc = pool_props_get(tx, &path, true, types, ARRAY_NR(types), &prop);
	if (rc == 0) {
		acl = daos_prop_entry_get(prop, DAOS_PROP_CO_ACL);
		owner.user = prop_list_str(prop, DAOS_PROP_CO_OWNER);
		owner.group = prop_list_str(prop, DAOS_PROP_CO_OWNER_GROUP);
		rc = sec_cont_can_destroy(acl->dpe_val_ptr, &owner, ident, hdl.capas) ? 0 : -DER_NO_PERM;
		daos_prop_free(prop);
	}
	free(ident);
	return rc;
}

/** First step; or what a copy finds of it. */
MAY_YIELD static int
destroy_begin_tx(struct pool_op *op, uuid_t ret_cont, struct cont_revocation **ret_revocation)
{
	const struct cont_destroy_in *in = op->rpc->cr_input;
	struct cont_hdls              hdls = {0};
	struct cont_df                df;
	int                           rc = 0;

	if (!op->found)
		rc = cont_find(op->tx, in->label, in->cont.b, ret_cont);
	else if (!op->rec.begun)
		return op->rec.rc;
	else if (!pool_op_replied(op, ret_cont, sizeof(uuid_t)))
		return -DER_DF_INVAL;
	else
		rc = cont_get(op->tx, ret_cont, &df); /* gone: another destroyed it */
	if (rc == 0 && destroying_find(op->svc, ret_cont) != NULL)
		rc = -DER_INPROGRESS;
	if (rc == 0 && !op->found)
		rc = may_destroy(op->tx, op->rpc, ret_cont);
	if (rc == 0 && !op->found)
		rc = cont_history_check_unlocked(op, ret_cont);
	if (rc == 0)
		rc = cont_hdls_find(op->tx, ret_cont, NULL, 0, &hdls);
	if (rc == 0 && hdls.nr > 0 && !in->force)
		rc = -DER_BUSY;
	if (rc == 0)
		rc = doomed_mark_put(op->tx, ret_cont);
	if (rc == 0)
		rc = cont_revoke_begin(op->svc, op->tx, hdls.v, hdls.nr, ret_revocation);
	free(hdls.v);
	if (rc == 0)
		pool_op_reply(op, ret_cont, sizeof(uuid_t));
	return rc;
}

/** Third step. */
MAY_YIELD static int
destroy_end_tx(struct rdb_tx *tx, const uuid_t cont)
{
	static const uint32_t type = DAOS_PROP_CO_LABEL;
	struct rdb_path       path = props_path(cont);
	const char           *label;
	daos_prop_t          *prop;
	int                   rc = pool_props_get(tx, &path, true, &type, 1, &prop);

	if (rc != 0)
		return rc;
	label = prop->dpp_entries[0].dpe_str;
	rc = cont_label_drop(tx, cont, label);
	if (rc == 0)
		rc = cont_creation_forget(tx, cont);
	if (rc == 0)
		rc = cont_remove(tx, cont);
	daos_prop_free(prop);
	return rc;
}

/** Second and third step. A failure that the client asks again after leaves the record of the first. */
MAY_YIELD static int
destroy_rest(struct pool_svc *svc, crt_rpc_t *rpc, const uuid_t cont)
{
	uint32_t       told_version = pool_map_version(svc->ps_map);
	struct pool_op op;
	int            rc, begin_rc;

	rc = cont_tgts_destroy(svc, cont);
	if (rc == -DER_BUSY) /* A target still uses it. The user would take BUSY for a refusal that has erased nothing. */
		rc = -DER_INPROGRESS;
	if (daos_rc_ask_again(rc))
		return rc;
	begin_rc = pool_op_begin(svc, rpc, &op);
	if (begin_rc != 0)
		return begin_rc;
	if (rc == 0)
		rc = destroy_end_tx(op.tx, cont);
	cont_budgets_drop(svc->ps_cont, cont);
	cont_rosters_drop(svc->ps_cont, cont);
	return pool_op_end(&op, rc != 0 ? rc : cont_gone_note(svc, op.tx, cont, told_version));
}

MAY_YIELD int
cont_op_destroy(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_svc        *cs = svc->ps_cont;
	struct cont_destroying *d = calloc(1, sizeof(*d));
	struct cont_revocation *revocation = NULL;
	struct pool_op          op;
	bool                    ended;
	int                     rc;

	if (d == NULL)
		return -DER_NOMEM;
	rc = pool_op_begin(svc, rpc, &op);
	if (rc == 0) {
		ended = op.found && !op.rec.begun;
		rc = destroy_begin_tx(&op, d->cont, &revocation);
		if (rc == 0 && !ended)
			d_list_add_tail(&d->link, &cs->destroying);
		else
			d_list_init(&d->link);
		rc = ended ? pool_op_end(&op, rc) : pool_op_end_step(&op, rc);
		rc = cont_revoke_end(svc, revocation, DS_POOL_TIDY, rc);
		if (rc == 0 && !ended)
			rc = destroy_rest(svc, rpc, d->cont);
		D_ASSERT(svc->ps_cont == cs); /* the service leads while a request is under way */
		d_list_del(&d->link);
		if (rc == 0)
			pool_svc_conts_changed(svc);
		D_INFO("pool " DF_UUID ": destroy container " DF_UUID ": " DF_RC, DP_UUID(svc->ps_rsvc.rs_uuid),
		       DP_UUID(d->cont), DP_RC(rc));
	}
	free(d);
	return rc;
}

/* ---- for engines, and object numbers ---- */

/** An engine of an earlier release would show what was rolled back, and reclaim the history. It therefore gets no handle. */
MAY_YIELD static int
snaps_reply(struct pool_svc *svc, struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct cont_hdl_find_in  *in = rpc->cr_input;
	struct cont_hdl_find_out *out = rpc->cr_output;
	struct cont_svc          *cs = svc->ps_cont;
	int                       rc = cont_snaps_get(tx, in->cont.b, rpc, &out->snaps);

	if (rc == 0)
		rc = cont_snaps_add_pending(cs, in->cont.b, rpc, &out->snaps);
	if (rc != 0)
		return rc;
	if (uuid_compare(cs->frozen, in->cont.b) == 0)
		cont_timeline_edit(&out->snaps)->frozen = 1;
	out->timeline = out->snaps.timeline;
	return out->timeline.nr > 0 && !in->knows_timeline ? -DER_NOTSUPPORTED : 0;
}

MAY_YIELD static int
hdl_find_tx(struct pool_svc *svc, struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct cont_hdl_find_in  *in = rpc->cr_input;
	struct cont_hdl_find_out *out = rpc->cr_output;
	struct cont_hdl_df        df;
	struct pool_hdl           pool_hdl;
	d_rank_list_t             sender = {.rl_ranks = &rpc->cr_ep.ep_rank, .rl_nr = 1};
	int                       rc = cont_hdl_of(tx, in->cont.b, in->cont_hdl.b, &df);

	if (rc == 0)
		rc = cont_sessions_admit_hdl(tx, &df);
	if (rc != 0) /* An earlier client waits, because an error would make it drop the writes that it has cached. */
		return rc == -DER_NOTSUPPORTED ? -DER_AGAIN : rc;
	cont_holders_add(svc, in->cont_hdl.b, in->askers != NULL && in->askers->rl_nr > 0 ? in->askers : &sender);
	if (pool_hdl_find(tx, df.pool_hdl, &pool_hdl) == 0)
		out->user = user_number(&pool_hdl);
	out->flags = df.flags;
	out->capas = df.capas;
	uuid_copy(out->pool_hdl.b, df.pool_hdl);
	rc = cont_limits_get(tx, in->cont.b, &out->limits) ?: cont_redundancy_get(tx, in->cont.b, &(uint32_t){0}, &out->weakest);
	if (rc == 0)
		rc = cont_limits_get(tx, NULL, &out->pool_limits);
	if (rc == 0 && in->wants_props)
		rc = pool_tgt_props_reply(tx, rpc, &out->pool_props);
	return rc != 0 ? rc : snaps_reply(svc, tx, rpc);
}

MAY_YIELD static int
snaps_find_tx(struct pool_svc *svc, struct rdb_tx *tx, crt_rpc_t *rpc)
{
	struct cont_hdl_find_in *in = rpc->cr_input;
	struct cont_df           df;
	int                      rc = destroying_find(svc, in->cont.b) != NULL ? -DER_NONEXIST : cont_get(tx, in->cont.b, &df);

	if (rc == 0)
		rc = cont_coding_tell(tx, in->cont.b, rpc->cr_output);
	return rc != 0 ? rc : snaps_reply(svc, tx, rpc);
}

MAY_YIELD int
cont_op_hdl_find(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_hdl_find_in  *in = rpc->cr_input;
	struct cont_hdl_find_out *out = rpc->cr_output;
	struct daos_pool_space    space;
	uint32_t                  version, leader;
	struct rdb_tx            *tx;
	int                       rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	rc = pool_tx_begin(svc, false, &tx);
	if (rc != 0)
		return rc;
	rc = uuid_is_null(in->cont_hdl.b) ? snaps_find_tx(svc, tx, rpc) : hdl_find_tx(svc, tx, rpc);
	if (rc == 0 && in->map_version < pool_map_version(svc->ps_map))
		rc = pool_losses_reply(tx, rpc, &out->losses);
	rc = pool_tx_end(svc, tx, false, rc);
	if (rc == -DER_NONEXIST && uuid_is_null(in->cont_hdl.b))
		rc = cont_gone_recall(svc, in->cont.b);
	if (rc != 0)
		return rc;
	return pool_info_fill(svc, rpc, 0, in->map_version, &version, &out->map, &out->svc_ranks, &leader, &space);
}

MAY_YIELD static int
alloc_oids_tx(struct pool_op *op)
{
	const struct cont_alloc_oids_in *in = op->rpc->cr_input;
	struct cont_hdl_df               hdl;
	struct cont_df                   df;
	int rc = cont_hdl_check(op->tx, in->cont.b, in->cont_hdl.b, SEC_CONT_CAPA_WRITE_DATA, &hdl);

	if (rc == 0)
		rc = cont_get(op->tx, in->cont.b, &df);
	if (rc != 0)
		return rc;
	if (df.oid_next + in->num < df.oid_next)
		return -DER_OVERFLOW;
	pool_op_reply(op, &df.oid_next, sizeof(df.oid_next));
	df.oid_next += in->num;
	return cont_losses_store(op, in->cont.b, DAOS_EPOCH_MAX) ?: cont_put(op->tx, in->cont.b, &df);
}

MAY_YIELD int
cont_op_alloc_oids(struct pool_svc *svc, crt_rpc_t *rpc)
{
	struct cont_alloc_oids_in  *in = rpc->cr_input;
	struct cont_alloc_oids_out *out = rpc->cr_output;
	struct pool_op              op;
	int                         rc;

	if (in->num == 0)
		return -DER_INVAL;
	rc = pool_op_begin(svc, rpc, &op);
	if (rc == 0)
		rc = pool_op_end(&op, op.found ? op.rec.rc : alloc_oids_tx(&op));
	if (rc == 0 && !pool_op_replied(&op, &out->oid, sizeof(out->oid)))
		rc = -DER_DF_INVAL;
	return rc;
}

/* ---- with the pool ---- */

static int
cont_bootstrap(struct rdb_tx *tx)
{
	static const char *const names[] = {CONT_KVS_CONTS, CONT_KVS_LABELS, CONT_KVS_HDLS, CONT_KVS_CONT};
	struct rdb_path          root = {.nr = 0};
	d_iov_t                  key;
	int                      rc = 0;

	for (size_t i = 0; i < ARRAY_NR(names) && rc == 0; i++) {
		d_iov_set(&key, (void *)names[i], strlen(names[i]));
		rc = rdb_tx_create_kvs(tx, &root, &key, RDB_KVS_BYTES);
	}
	return rc;
}

MAY_YIELD static int
cont_step_up(struct pool_svc *svc)
{
	struct cont_svc *cs = calloc(1, sizeof(*cs));

	if (cs == NULL)
		return -DER_NOMEM;
	cs->holders = cont_holders_create();
	if (cs->holders == NULL) {
		free(cs);
		return -DER_NOMEM;
	}
	D_ASSERT(svc->ps_cont == NULL);
	d_list_init(&cs->destroying);
	d_list_init(&cs->budgets);
	d_list_init(&cs->rosters);
	cs->up_ns = plat_boot_ns();
	ult_mutex_init(&cs->snap_lock);
	svc->ps_cont = cs;
	return cont_calendar_open(svc);
}

MAY_YIELD static void
cont_step_down(struct pool_svc *svc)
{
	struct cont_svc *cs = svc->ps_cont;

	D_ASSERT(cs == NULL || d_list_empty(&cs->destroying));
	if (cs != NULL) {
		cont_calendar_close(svc);
		cont_budgets_drop(cs, NULL);
		cont_rosters_drop(cs, NULL);
		cont_holders_free(cs->holders);
	}
	free(cs);
	svc->ps_cont = NULL;
}

MAY_YIELD static int
cont_sweep(struct pool_svc *svc, uuid_t at)
{
	int rc = cont_gone_sweep(svc, at);

	return rc ?: cont_holders_resolve(svc, DS_POOL_TIDY) ?: cont_snaps_sweep(svc);
}

MAY_YIELD static int
cont_hdls_closed(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t *pool_hdls, uint32_t nr,
		 struct cont_revocation **ret_revocation)
{
	struct cont_hdls hdls;
	int              rc = nr == 0 ? 0 : cont_hdls_find(tx, NULL, pool_hdls, nr, &hdls);

	if (nr == 0 || rc != 0)
		return rc;
	rc = cont_revoke_begin(svc, tx, hdls.v, hdls.nr, ret_revocation);
	free(hdls.v);
	return rc != 0 ? rc : cont_creations_discard(svc, tx, pool_hdls, nr);
}

MAY_YIELD static int
cont_recover(struct rdb_tx *tx)
{
	int rc = cont_skip_oids(tx);

	if (rc == 0)
		rc = cont_creations_recover(tx);
	return rc != 0 ? rc : cont_hdls_fence_all(tx);
}

static int
count_cb(const d_iov_t *key, const d_iov_t *value, void *arg)
{
	(*(uint64_t *)arg)++;
	return 0;
}

MAY_YIELD static int
cont_count(struct rdb_tx *tx, uint64_t *ret_nr)
{
	struct rdb_path path = pool_path(CONT_KVS_CONTS);
	uint64_t        nr = 0;
	int             rc = rdb_tx_iterate(tx, &path, count_cb, &nr);

	if (rc == 0)
		*ret_nr = nr;
	return rc;
}

const struct ds_pool_cont_ops cont_pool_ops = {
	.bootstrap = cont_bootstrap,
	.step_up = cont_step_up,
	.step_down = cont_step_down,
	.sweep = cont_sweep,
	.sweep_stray = cont_gone_sweep_stray,
	.hdls_closed = cont_hdls_closed,
	.hdls_review = cont_pool_hdls_review,
	.hdls_revoke = cont_revoke_end,
	.recall_writers = cont_recall_writers,
	.limits_changed = cont_limits_changed,
	.count = cont_count,
	.redun_facs = cont_redun_facs,
	.date_delay_s = cont_calendar_delay_s,
	.time_confirm = cont_calendar_confirm,
	.recover = cont_recover,
	.recover_snaps = cont_snaps_recover,
	.child_open = cont_child_open,
	.child_close = cont_child_close,
	.child_gone = cont_child_gone,
	.child_damaged = ds_cont_review,
	.child_is_informed = ds_cont_is_informed,
	.tgt_hdls_closed = cont_tgt_pool_hdls_closed,
	.pool_stopped = cont_iv_pool_stopped,
};
