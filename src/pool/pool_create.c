/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Making a whole pool: shards on all its ranks first, then the replicas of its service, the one that
 * bootstraps last. Whatever fails, all that was made is unmade. Unmaking goes the other way: the
 * service agrees, closes its handles and is removed, then the shards; it may be repeated until it
 * succeeds. Ranks that do not answer can be left out: who asked removes what they hold when they are back.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_svc_plan.h"

#define SVC_TIMEOUT_S  60
#define BUSY_TRY_NR    100
#define BUSY_PAUSE_NS  (100 * NSEC_PER_MSEC)

/** A request to all ranks whose reply begins with rc; remembers what failed first. */
struct cast {
	const struct pool_create_req *req;
	const unsigned char          *uuid;
	uint32_t                      tgt_nr;
	d_iov_t                       props;
	d_rank_t                      failed_rank;
	const char                   *what;
	d_rank_list_t                *ok; /* ranks that succeeded; may be NULL */
	d_rank_list_t                *missed; /* ranks that may keep a part, which is no failure; NULL: it is */
	bool                          force;  /* those that do not answer are among them */
};

static int
cast_done(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct cast *cast = arg;

	if (rc != 0 && cast->missed != NULL && cast->force) {
		D_WARN("pool " DF_UUID ": %s on rank %u was skipped: " DF_RC, DP_UUID(cast->uuid), cast->what, rank, DP_RC(rc));
		return d_rank_list_append(cast->missed, rank);
	}
	if (rc == 0)
		rc = *(int32_t *)rpc->cr_output; /* the first member of each of these replies */
	if (rc == -DER_NVME_IO && cast->missed != NULL && rpc->cr_opc == POOL_OPC(POOL_TGT_DESTROY))
		return d_rank_list_append(cast->missed, rank);
	if (rc == 0 && cast->ok != NULL)
		rc = d_rank_list_append(cast->ok, rank);
	if (rc != 0) {
		D_ERROR("pool " DF_UUID ": %s on rank %u: " DF_RC, DP_UUID(cast->uuid), cast->what, rank, DP_RC(rc));
		if (cast->failed_rank == CRT_NO_RANK)
			cast->failed_rank = rank;
	}
	return rc;
}

static_assert(offsetof(struct pool_tgt_create_out, rc) == 0 && offsetof(struct pool_svc_create_out, rc) == 0 &&
		      offsetof(struct pool_tgt_destroy_out, rc) == 0 && offsetof(struct pool_svc_stop_out, rc) == 0,
	      "cast_done()");

/** @ok: is told the ranks that succeeded; may be NULL */
MAY_YIELD static int
cast_to(const d_rank_list_t *ranks, uint32_t idx, const void *in, size_t in_bytes, const char *what, d_rank_list_t *ok,
	struct cast *cast)
{
	struct dss_cast all = {.ranks = ranks,
			       .tag = DSS_TAG_SYS,
			       .opc = POOL_OPC(idx),
			       .in = in,
			       .in_bytes = in_bytes,
			       .once = idx == POOL_TGT_CREATE, /* carried out twice, it would find what it made itself */
			       .done = cast_done,
			       .arg = cast};

	D_ASSERT(!uuid_is_null(cast->uuid));
	cast->what = what;
	cast->ok = ok;
	return dss_rpc_multicast(dss_self(), &all);
}

MAY_YIELD static int
tgts_create(const d_rank_list_t *ranks, d_rank_list_t *ok, struct cast *cast)
{
	struct pool_tgt_create_in in = {
		.tgt_nr = cast->tgt_nr, .meta_bytes = cast->req->meta_bytes, .data_bytes = cast->req->data_bytes};

	uuid_copy(in.pool.b, cast->uuid);
	return cast_to(ranks, POOL_TGT_CREATE, &in, sizeof(in), "creating targets", ok, cast);
}

MAY_YIELD static int
tgts_destroy(const d_rank_list_t *ranks, const char *what, struct cast *cast)
{
	struct pool_tgt_destroy_in in = {0};

	uuid_copy(in.pool.b, cast->uuid);
	return cast_to(ranks, POOL_TGT_DESTROY, &in, sizeof(in), what, NULL, cast);
}

MAY_YIELD static int
svc_create(const d_rank_list_t *ranks, bool bootstrap, const char *what, struct cast *cast)
{
	const struct pool_create_req *req = cast->req;
	struct pool_svc_create_in     in = {.svc_ranks = (d_rank_list_t *)req->svc_ranks,
					    .ranks = (d_rank_list_t *)req->ranks,
					    .nodes = req->nodes,
					    .groups = req->groups,
					    .tgts_per_rank = cast->tgt_nr,
					    .bytes = POOL_SVC_BYTES,
					    .bootstrap = bootstrap,
					    .props = cast->props};

	uuid_copy(in.pool.b, cast->uuid);
	return cast_to(ranks, POOL_SVC_CREATE, &in, sizeof(in), what, NULL, cast);
}

MAY_YIELD static int
svc_destroy(const d_rank_list_t *ranks, const char *what, struct cast *cast)
{
	struct pool_svc_stop_in in = {.destroy = true};

	uuid_copy(in.pool.b, cast->uuid);
	return cast_to(ranks, POOL_SVC_STOP, &in, sizeof(in), what, NULL, cast);
}

/* ---- create ---- */

/** Who asks for another number of replicas than it would get anyway wants as many later, too. */
static uint32_t
svc_redun_fac(const struct pool_create_req *req)
{
	uint32_t usual = pool_svc_replica_nr_on(DAOS_PROP_PO_SVC_REDUN_FAC_DEFAULT, req->ranks->rl_nr);

	return req->svc_ranks->rl_nr == usual ? DAOS_PROP_PO_SVC_REDUN_FAC_DEFAULT
					      : MIN_OF((req->svc_ranks->rl_nr - 1) / 2, (uint32_t)DAOS_PROP_PO_SVC_REDUN_FAC_MAX);
}

/** The complete list of properties of a new pool: defaults, then what was asked for, then the replicas. */
static int
create_props(const struct pool_create_req *req, daos_prop_t **ret_prop)
{
	uint32_t                nr;
	const struct prop_desc *table = prop_table(PROP_POOL, &nr);
	daos_prop_t            *prop = daos_prop_alloc(nr);
	int                     rc = prop == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		const struct daos_prop_entry *given = daos_prop_entry_get((daos_prop_t *)req->prop, table[i].type);
		struct daos_prop_entry       *entry = &prop->dpp_entries[i];

		if (given != NULL)
			rc = prop_entry_copy(entry, given);
		else
			rc = prop_entry_default(&table[i], entry);
		if (rc == 0 && given == NULL && table[i].type == DAOS_PROP_PO_REDUN_FAC)
			entry->dpe_val = pool_default_redun_fac(req->nodes.nr > 0 ? req->nodes.v : NULL, req->ranks->rl_nr);
		if (rc == 0 && given == NULL && table[i].type == DAOS_PROP_PO_SVC_REDUN_FAC)
			entry->dpe_val = svc_redun_fac(req);
		if (rc == 0 && given == NULL && table[i].type == DAOS_PROP_PO_ACL) {
			entry->dpe_val_ptr = sec_acl_default_pool();
			rc = entry->dpe_val_ptr == NULL ? -DER_NOMEM : 0;
		}
		if (rc == 0 && table[i].type == DAOS_PROP_PO_SVC_LIST)
			rc = d_rank_list_dup(req->svc_ranks, (d_rank_list_t **)&entry->dpe_val_ptr);
	}
	if (rc == 0)
		rc = prop_list_add_extras(PROP_POOL, prop, req->prop);
	if (rc != 0) {
		daos_prop_free(prop);
		return rc;
	}
	*ret_prop = prop;
	return 0;
}

static int
check_req(struct pool_create_req *req)
{
	const struct daos_prop_entry *acl;
	int                           rc;

	if (uuid_is_null(req->uuid) || req->ranks == NULL || req->ranks->rl_nr == 0 || req->svc_ranks == NULL ||
	    req->svc_ranks->rl_nr == 0 || req->meta_bytes == 0) {
		snprintf(req->message, sizeof(req->message), "the request lacks a UUID, ranks, replicas or a size");
		return -DER_INVAL;
	}
	for (uint32_t i = 0; i < req->svc_ranks->rl_nr; i++) {
		if (d_rank_list_find(req->ranks, req->svc_ranks->rl_ranks[i]) < 0) {
			snprintf(req->message, sizeof(req->message), "rank %u is to hold the service but not the pool",
				 req->svc_ranks->rl_ranks[i]);
			return -DER_INVAL;
		}
	}
	if (req->nodes.nr != 0 && req->nodes.nr != req->ranks->rl_nr) {
		snprintf(req->message, sizeof(req->message), "the request has %u ranks, but nodes of %u", req->ranks->rl_nr,
			 req->nodes.nr);
		return -DER_INVAL;
	}
	rc = prop_list_check(PROP_POOL, req->prop, PROP_SERVICE | PROP_INERT);
	acl = daos_prop_entry_get((daos_prop_t *)req->prop, DAOS_PROP_PO_ACL);
	if (rc == 0 && acl != NULL)
		rc = sec_acl_check_pool(acl->dpe_val_ptr);
	if (rc != 0)
		snprintf(req->message, sizeof(req->message), "a property is not valid");
	return rc;
}

static void
say_failed(struct pool_create_req *req, const struct cast *cast, int rc)
{
	if (cast->failed_rank == CRT_NO_RANK)
		snprintf(req->message, sizeof(req->message), "%s: " DF_RC, cast->what, DP_RC(rc));
	else if (rc == -DER_TIMEDOUT || rc == -DER_UNREACH)
		snprintf(req->message, sizeof(req->message),
			 "%s on rank %u: rank %u gets no reply; check that rank and the network with `dmg status`", cast->what,
			 cast->failed_rank, crt_rank_self(dss_crt(dss_engine())));
	else
		snprintf(req->message, sizeof(req->message), "%s on rank %u: " DF_RC, cast->what, cast->failed_rank,
			 DP_RC(rc));
}

MAY_YIELD static int
create_svc(struct cast *cast)
{
	const d_rank_list_t *svc = cast->req->svc_ranks;
	d_rank_list_t        first = {.rl_ranks = svc->rl_ranks, .rl_nr = 1};
	d_rank_list_t        rest = {.rl_ranks = svc->rl_ranks + 1, .rl_nr = svc->rl_nr - 1};
	int                  rc;

	D_ASSERT(svc->rl_nr > 0); /* check_req() */
	rc = svc_create(&rest, false, "creating a service replica", cast);
	return rc != 0 ? rc : svc_create(&first, true, "creating the service", cast);
}

/** Unmake on all ranks asked: one whose answer was lost may have made something. */
MAY_YIELD static void
create_undo(struct cast *cast, bool svc)
{
	if (svc)
		(void)!svc_destroy(cast->req->svc_ranks, "undoing the service", cast);
	(void)!tgts_destroy(cast->req->ranks, "undoing targets", cast);
}

/** A UUID that exists already on some rank is not ours: then only what this call made is unmade. */
MAY_YIELD static int
create_all(struct pool_create_req *req, struct cast *cast)
{
	d_rank_list_t *made = d_rank_list_alloc(0);
	int            rc;

	if (made == NULL)
		return -DER_NOMEM;
	rc = tgts_create(req->ranks, made, cast);
	if (rc == -DER_EXIST) {
		say_failed(req, cast, rc);
		(void)!tgts_destroy(made, "undoing targets", cast);
	} else if (rc != 0) {
		say_failed(req, cast, rc);
		create_undo(cast, false);
	} else {
		rc = create_svc(cast);
		if (rc != 0) {
			say_failed(req, cast, rc);
			create_undo(cast, true);
		}
	}
	d_rank_list_free(made);
	return rc;
}

MAY_YIELD int
pool_create(struct engine *eng, struct pool_create_req *req)
{
	struct cast  cast = {.req = req, .uuid = req->uuid, .failed_rank = CRT_NO_RANK, .what = "preparing"};
	daos_prop_t *prop = NULL;
	int          rc = check_req(req);

	if (rc != 0)
		return rc;
	cast.tgt_nr = req->tgts_per_rank != 0 ? req->tgts_per_rank : dss_tgt_nr(eng);
	rc = create_props(req, &prop);
	if (rc == 0)
		rc = prop_list_encode(prop, &cast.props);
	daos_prop_free(prop);
	if (rc != 0)
		return rc;
	rc = create_all(req, &cast);
	free(cast.props.iov_buf);
	D_NOTE("pool " DF_UUID ": create on %u ranks, %u targets each: " DF_RC, DP_UUID(req->uuid), req->ranks->rl_nr,
	       cast.tgt_nr, DP_RC(rc));
	return rc;
}

/* ---- destroy ---- */

/** Does the service agree? With force its silence is consent. NONEXIST: no replica runs, so nobody has looked for containers. */
MAY_YIELD static int
destroy_prep(const uuid_t uuid, const d_rank_list_t *svc_ranks, bool force, bool recursive)
{
	struct pool_destroy_prep_in in = {.force = force, .recursive = recursive};
	crt_rpc_t                  *rpc;
	int                         rc;

	if (svc_ranks->rl_nr == 0)
		return 0;
	uuid_copy(in.pool.b, uuid);
	rc = ds_pool_svc_call(svc_ranks, POOL_OPC(POOL_DESTROY_PREP), &in, sizeof(in), SVC_TIMEOUT_S, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	else if (rc == -DER_NONEXIST && (force || recursive)) /* It was removed before, or does not open. */
		rc = 0;
	else if (rc != -DER_BUSY && force) {
		D_WARN("pool " DF_UUID ": its service does not reply; destroying it anyway: " DF_RC, DP_UUID(uuid), DP_RC(rc));
		rc = 0;
	}
	return rc;
}

/** Replicas are removed wherever the pool is: those that @svc_ranks leaves out too. */
MAY_YIELD static int
destroy_all(const d_rank_list_t *ranks, struct cast *cast)
{
	d_rank_list_t *left;
	int            rc = d_rank_list_dup(ranks, &left);

	if (rc != 0)
		return rc;
	rc = svc_destroy(left, "removing the service", cast);
	for (uint32_t i = 0; cast->missed != NULL && i < cast->missed->rl_nr; i++)
		d_rank_list_del(left, cast->missed->rl_ranks[i]);
	if (rc == 0)
		rc = tgts_destroy(left, "removing targets", cast);
	d_rank_list_free(left);
	return rc;
}

/** A rank is busy for a moment while it starts or stops a replica of the service, which it does after an exclusion. */
MAY_YIELD static int
destroy_when_idle(const d_rank_list_t *ranks, struct cast *cast)
{
	int rc = destroy_all(ranks, cast);

	for (uint32_t tries = 1; rc == -DER_BUSY && tries < BUSY_TRY_NR; tries++) {
		ult_sleep_ns(BUSY_PAUSE_NS);
		if (cast->missed != NULL)
			cast->missed->rl_nr = 0;
		rc = destroy_all(ranks, cast);
	}
	return rc;
}

MAY_YIELD int
pool_destroy(struct engine *eng, const uuid_t uuid, const d_rank_list_t *ranks, const d_rank_list_t *svc_ranks, bool force,
	     bool recursive, d_rank_list_t *missed)
{
	struct cast cast = {.uuid = uuid, .failed_rank = CRT_NO_RANK, .missed = missed, .force = force};
	int         rc = destroy_prep(uuid, svc_ranks, force, recursive);

	if (rc == 0)
		rc = destroy_when_idle(ranks, &cast);
	D_NOTE("pool " DF_UUID ": destroy: " DF_RC, DP_UUID(uuid), DP_RC(rc));
	return rc;
}
