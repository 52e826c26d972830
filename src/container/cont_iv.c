/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A pool's namespace of incast variables on one engine. There are two kinds of variables: a container handle, with the rights
 * that the pool service derived from its pool handle, and a container, with its snapshots and limits. The leader of the pool
 * service is the root. An engine fetches a variable when a request first needs it, and keeps a copy for all of its targets.
 *
 *     target ──▶ xstream 0 of its engine ──▶ relay ──▶ leader of the pool service
 *                (the copy)                  (in pools of more than RELAY_SPAN ranks)
 *
 * Concurrent fetches of one handle are merged at each step. A relay never answers from its own copy, and passes on for which ranks
 * it asks. So a value is as fresh as if the engine had asked the leader itself, and the leader knows all holders of a handle
 * (cont_svc_holders.c). An engine whose relay fails asks the leader. docs/internals/handles.md describes the whole protocol.
 *
 * Invariants, checked by iv_check_invariants():
 *  1. Only xstream 0 touches a namespace.
 *  2. Each handle's copy holds a reference to its container's copy, which has no other references.
 *  3. For each handle, at most one fetch is in flight, and at most one is queued behind it. Another engine's request joins only a
 *     queued fetch, because the leader must read the handle after that request was made.
 *  4. A message that changes or removes variables first marks the fetches in flight that it may have overtaken. Their replies are
 *     not kept. The message goes on to the targets only afterwards.
 * tests/unit/container/cont_iv_test.c tests each item, and sim/sim_handles.c tests whole engines.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "container/cont_coding.h"
#include "container/cont_internal.h"
#include "pool/pool_call.h"

#define RELAY_SPAN      32u /**< so many neighbouring ranks of the pool map share a relay */
#define RELAY_TIMEOUT_S 1
#define ROOT_TIMEOUT_S  30
#define SNAPS_TIMEOUT_S 1
#define TRIM_TIMEOUT_S  5

struct cont_iv {
	struct ds_pool *pool; /**< referenced */
	uint32_t        ref;  /**< one of the pool while it runs, and one of each ULT that may yield */
	d_rank_t        root; /**< the rank that answered last; CRT_NO_RANK: none */
	struct d_hash   hdls;
	d_list_t        conts;
	d_list_t        fetches;
};

struct iv_cont {
	d_list_t           link;
	uuid_t             uuid;
	uint32_t           ref;
	struct cont_snaps  snaps; /**< owns its epochs */
	struct cont_limits limits, pool_limits;
};

struct iv_hdl {
	struct d_hash_node node;
	uuid_t             uuid, pool_hdl;
	uint64_t           flags, capas, user;
	uint32_t           weakest;
	uint64_t           asked; /**< this engine's HLC when it sent the fetch */
	struct iv_cont    *cont;
};

enum fetch_state { FETCH_QUEUED, FETCH_IN_FLIGHT, FETCH_OVERTAKEN, FETCH_ENDED };

struct fetch {
	d_list_t            link; /**< in cont_iv.fetches until it has ended */
	uuid_t              cont, hdl;
	enum fetch_state    state;
	uint32_t            ref;
	d_rank_list_t      *askers;
	struct ult_eventual ended; /**< with the result */
	crt_rpc_t          *reply; /**< if the result is 0 */
};

static void
iv_check_invariants(const struct cont_iv *iv)
{
	const struct iv_cont *cont;
	const struct fetch   *fetch;
	uint32_t              ref_nr = 0;

	D_ASSERT_SYS_XS();
	d_list_for_each(cont, &iv->conts, link) {
		D_ASSERT(cont->ref > 0);
		ref_nr += cont->ref;
	}
	D_ASSERT(ref_nr == iv->hdls.node_nr);
	d_list_for_each(fetch, &iv->fetches, link)
		D_ASSERT(fetch->state != FETCH_ENDED && fetch->ref > 0);
}

/* ---- copies ---- */

static bool
iv_hdl_key_eq(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(CONTAINER_OF(node, struct iv_hdl, node)->uuid, key, sizeof(uuid_t)) == 0;
}

static struct iv_hdl *
iv_hdl_find(struct cont_iv *iv, const uuid_t uuid)
{
	struct d_hash_node *node = d_hash_find(&iv->hdls, uuid, sizeof(uuid_t));

	return node == NULL ? NULL : CONTAINER_OF(node, struct iv_hdl, node);
}

static struct iv_cont *
iv_cont_find(struct cont_iv *iv, const uuid_t uuid)
{
	struct iv_cont *cont;

	d_list_for_each(cont, &iv->conts, link)
		if (uuid_compare(cont->uuid, uuid) == 0)
			return cont;
	return NULL;
}

static void
iv_cont_put(struct iv_cont *cont)
{
	if (--cont->ref > 0)
		return;
	d_list_del(&cont->link);
	free(cont->snaps.epochs.v);
	free(cont);
}

static void
iv_hdl_drop(struct cont_iv *iv, struct iv_hdl *hdl)
{
	d_hash_remove(&iv->hdls, &hdl->node);
	iv_cont_put(hdl->cont);
	free(hdl);
}

/** Replaces *@own, which owns its epochs, by a copy of @news, unless that is older. The timeline lies behind the epochs. */
static int
snaps_copy(struct cont_snaps *own, struct cont_snaps news)
{
	uint64_t *epochs;

	if (news.version <= own->version)
		return 0;
	epochs = calloc((size_t)news.epochs.nr + news.timeline.nr + 1, sizeof(*epochs));
	if (epochs == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < news.epochs.nr; i++)
		epochs[i] = news.epochs.v[i];
	for (uint32_t i = 0; i < news.timeline.nr; i++)
		epochs[news.epochs.nr + i] = news.timeline.v[i];
	free(own->epochs.v);
	*own = (struct cont_snaps){.version = news.version, .epochs = {.nr = news.epochs.nr, .v = epochs}};
	own->timeline = (struct crt_u64_array){.nr = news.timeline.nr, .v = epochs + news.epochs.nr};
	return 0;
}

static struct cont_snaps
snaps_of_reply(const struct cont_hdl_find_out *out)
{
	return cont_snaps_with(out->snaps, out->timeline);
}

/** Updates or creates a container's copy from a reply, and returns it with a reference. Returns NULL if memory runs out. */
static struct iv_cont *
iv_cont_keep(struct cont_iv *iv, const uuid_t uuid, const struct cont_hdl_find_out *out)
{
	struct iv_cont *cont = iv_cont_find(iv, uuid);

	if (cont == NULL) {
		cont = calloc(1, sizeof(*cont));
		if (cont == NULL)
			return NULL;
		uuid_copy(cont->uuid, uuid);
		d_list_add(&cont->link, &iv->conts);
	}
	cont->ref++;
	if (snaps_copy(&cont->snaps, snaps_of_reply(out)) != 0) {
		iv_cont_put(cont);
		return NULL;
	}
	if (out->limits.version >= cont->limits.version)
		cont->limits = out->limits;
	if (out->pool_limits.version >= cont->pool_limits.version)
		cont->pool_limits = out->pool_limits;
	return cont;
}

static int
iv_hdl_keep(struct cont_iv *iv, const struct fetch *fetch, uint64_t asked)
{
	const struct cont_hdl_find_out *out = fetch->reply->cr_output;
	struct iv_hdl                  *old = iv_hdl_find(iv, fetch->hdl);
	struct iv_cont                 *cont = iv_cont_keep(iv, fetch->cont, out);
	struct iv_hdl                  *hdl;
	int                             rc;

	if (cont == NULL)
		return -DER_NOMEM;
	hdl = malloc(sizeof(*hdl));
	if (hdl == NULL) {
		iv_cont_put(cont);
		return -DER_NOMEM;
	}
	if (old != NULL)
		iv_hdl_drop(iv, old);
	*hdl = (struct iv_hdl){.flags = out->flags, .capas = out->capas, .user = out->user, .asked = asked, .cont = cont};
	hdl->weakest = out->weakest;
	uuid_copy(hdl->uuid, fetch->hdl);
	uuid_copy(hdl->pool_hdl, out->pool_hdl.b);
	rc = d_hash_insert(&iv->hdls, &hdl->node, hdl->uuid, sizeof(uuid_t));
	D_ASSERT(rc == 0);
	return 0;
}

/* ---- invalidation and refresh ---- */

struct dropping {
	struct cont_iv               *iv;
	const struct cont_hdl_filter *filter;
};

static int
drop_if_matches(struct d_hash_node *node, void *arg)
{
	struct iv_hdl   *hdl = CONTAINER_OF(node, struct iv_hdl, node);
	struct dropping *dropping = arg;

	if (cont_hdl_filter_matches(dropping->filter, hdl->cont->uuid, hdl->uuid, hdl->pool_hdl))
		iv_hdl_drop(dropping->iv, hdl);
	return 0;
}

/** Invariant 4. */
static void
fetches_overtake(struct cont_iv *iv, const struct cont_hdl_filter *filter)
{
	struct fetch *fetch;

	d_list_for_each(fetch, &iv->fetches, link)
		if (fetch->state == FETCH_IN_FLIGHT && cont_hdl_filter_matches(filter, fetch->cont, fetch->hdl, NULL))
			fetch->state = FETCH_OVERTAKEN;
}

static void
iv_invalidate(struct cont_iv *iv, const struct cont_hdl_filter *filter)
{
	if (!D_PLANTED(D_PLANTED_LATE_HANDLE))
		fetches_overtake(iv, filter);
	if (filter->kind != CONT_HDLS_NAMED)
		d_hash_foreach(&iv->hdls, drop_if_matches, &(struct dropping){iv, filter});
	for (uint32_t i = 0; filter->kind == CONT_HDLS_NAMED && i < filter->nr; i++) {
		struct iv_hdl *hdl = iv_hdl_find(iv, cont_hdl_filter_uuid(filter, i));

		if (hdl != NULL)
			iv_hdl_drop(iv, hdl);
	}
	D_CHECK_INVARIANTS(iv_check_invariants(iv));
}

void
cont_iv_invalidate(struct ds_pool *pool, const struct cont_hdl_filter *filter)
{
	if (pool->sp_iv != NULL)
		iv_invalidate(pool->sp_iv, filter);
}

bool
cont_iv_lacks(struct ds_pool *pool, const struct cont_hdl_filter *named)
{
	if (pool->sp_iv == NULL)
		return true;
	for (uint32_t i = 0; i < named->nr; i++)
		if (iv_hdl_find(pool->sp_iv, cont_hdl_filter_uuid(named, i)) != NULL)
			return false;
	fetches_overtake(pool->sp_iv, named);
	return true;
}

void
cont_iv_refresh_snaps(struct ds_pool *pool, const uuid_t uuid, struct cont_snaps snaps)
{
	struct cont_hdl_filter of_cont = cont_hdl_filter_of_cont(uuid);
	struct iv_cont        *cont;

	if (pool->sp_iv == NULL)
		return;
	fetches_overtake(pool->sp_iv, &of_cont);
	cont = iv_cont_find(pool->sp_iv, uuid);
	if (cont != NULL && snaps_copy(&cont->snaps, snaps) != 0)
		iv_invalidate(pool->sp_iv, &of_cont);
}

/* ---- the namespace ---- */

/** Returns the namespace of a running pool with a reference. Errors: AGAIN the pool does not run here | NOMEM */
static int
iv_get(const uuid_t uuid, struct cont_iv **ret_iv)
{
	struct ds_pool *pool = ds_pool_lookup(dss_engine(), uuid);
	struct cont_iv *iv;

	D_ASSERT_SYS_XS();
	if (pool == NULL)
		return -DER_AGAIN;
	if (pool->sp_iv != NULL) {
		*ret_iv = pool->sp_iv;
		pool->sp_iv->ref++;
		ds_pool_put(pool);
		return 0;
	}
	iv = malloc(sizeof(*iv));
	if (iv == NULL) {
		ds_pool_put(pool);
		return -DER_NOMEM;
	}
	*iv = (struct cont_iv){.pool = pool, .ref = 2, .root = CRT_NO_RANK};
	d_hash_init(&iv->hdls, iv_hdl_key_eq);
	d_list_init(&iv->conts);
	d_list_init(&iv->fetches);
	*ret_iv = pool->sp_iv = iv;
	return 0;
}

static void
iv_put(struct cont_iv *iv)
{
	if (--iv->ref > 0)
		return;
	D_ASSERT(d_list_empty(&iv->fetches));
	iv_invalidate(iv, &(struct cont_hdl_filter){.kind = CONT_HDLS_ALL_BUT});
	d_hash_fini(&iv->hdls);
	ds_pool_put(iv->pool);
	free(iv);
}

void
cont_iv_pool_stopped(struct ds_pool *pool)
{
	struct cont_iv *iv = pool->sp_iv;

	pool->sp_iv = NULL;
	if (iv != NULL)
		iv_put(iv);
}

/* ---- asking upwards ---- */

/** Returns the first rank in service among the neighbours of @self, or @self if the pool is too small for relays. */
static d_rank_t
relay_of(const struct pool_map *map, d_rank_t self)
{
	uint32_t nr = pool_map_rank_nr(map);
	d_rank_t relay = CRT_NO_RANK;

	for (uint32_t i = 0; nr > RELAY_SPAN && i < nr; i++) {
		const struct pool_domain *dom = pool_map_domain(map, i);

		if (i % RELAY_SPAN == 0)
			relay = CRT_NO_RANK;
		if (relay == CRT_NO_RANK && (dom->status & PO_ST_HAS_ALL) != 0)
			relay = dom->rank;
		if (dom->rank == self)
			return relay == CRT_NO_RANK ? self : relay;
	}
	return self;
}

MAY_YIELD static int
ask_relay(d_rank_t relay, const struct cont_hdl_find_in *in, crt_rpc_t **ret_reply)
{
	crt_endpoint_t ep = {.ep_rank = relay, .ep_tag = DSS_TAG_SYS};
	crt_rpc_t     *rpc;
	int            rc = -DER_CANCELED; /* if the engine has closed its network */

	if (dss_self()->dx_ctx != NULL)
		rc = crt_req_create(dss_self()->dx_ctx, &ep, CONT_OPC(CONT_TGT_FETCH), &rpc);
	if (rc != 0)
		return rc;
	crt_req_set_input(rpc, in, sizeof(*in));
	rc = crt_req_set_timeout(rpc, RELAY_TIMEOUT_S);
	if (rc == 0)
		rc = dss_rpc_send(rpc);
	if (rc == 0)
		rc = ((struct cont_hdl_find_out *)rpc->cr_output)->rc;
	if (rc == 0)
		*ret_reply = rpc;
	else
		crt_req_decref(rpc);
	return rc;
}

/** The leader's reply also carries the pool's map and properties, if this engine lacks them. */
MAY_YIELD static int
ask_root(struct cont_iv *iv, const struct cont_hdl_find_in *in, uint32_t timeout_s, int gone_rc, crt_rpc_t **ret_reply)
{
	const struct cont_hdl_find_out *out;
	d_rank_list_t                  *ranks;
	int                             at, rc = ds_pool_svc_ranks(iv->pool, &ranks);

	if (rc != 0)
		return rc;
	at = d_rank_list_find(ranks, iv->root);
	if (at > 0) {
		ranks->rl_ranks[at] = ranks->rl_ranks[0];
		ranks->rl_ranks[0] = iv->root;
	}
	rc = ds_pool_svc_call_or(gone_rc, ranks, CONT_OPC(CONT_HDL_FIND), in, sizeof(*in), timeout_s, ret_reply);
	d_rank_list_free(ranks);
	if (rc != 0)
		return rc;
	iv->root = (*ret_reply)->cr_ep.ep_rank;
	out = (*ret_reply)->cr_output;
	if (out->map.iov_len > 0)
		rc = ds_pool_learn(iv->pool, &out->map, &out->losses, out->svc_ranks);
	return rc != 0 ? rc : ds_pool_learn_props(iv->pool, &out->pool_props);
}

/** Sets fetch->reply on success, and possibly also on failure. */
MAY_YIELD static int
ask_upwards(struct cont_iv *iv, struct fetch *fetch, d_rank_t self)
{
	struct ds_pool         *pool = iv->pool;
	struct cont_hdl_find_in in = {.map_version = pool->sp_map_version, .askers = fetch->askers, .knows_timeline = true};
	bool                    relays = fetch->askers->rl_nr > 1 || fetch->askers->rl_ranks[0] != self;
	d_rank_t                relay = self;

	uuid_copy(in.pool.b, pool->sp_uuid);
	uuid_copy(in.cont.b, fetch->cont);
	uuid_copy(in.cont_hdl.b, fetch->hdl);
	in.wants_props = !pool->sp_has_props;
	/* A relay always asks the root, so engines with different maps cannot pass a fetch round in a circle. */
	if (!relays && !in.wants_props && pool->sp_map != NULL)
		relay = relay_of(pool->sp_map, self);
	if (relay != self) {
		int rc = ask_relay(relay, &in, &fetch->reply);

		if (rc == 0 || rc == -DER_NO_HDL)
			return rc;
	}
	return ask_root(iv, &in, ROOT_TIMEOUT_S, -DER_NONEXIST, &fetch->reply);
}

/* ---- merging fetches ---- */

static struct fetch *
fetch_find(struct cont_iv *iv, const uuid_t cont, const uuid_t hdl, bool queued)
{
	struct fetch *fetch;

	d_list_for_each(fetch, &iv->fetches, link)
		if (uuid_compare(fetch->hdl, hdl) == 0 && uuid_compare(fetch->cont, cont) == 0 &&
		    (fetch->state == FETCH_QUEUED) == queued)
			return fetch;
	return NULL;
}

static void
fetch_put(struct fetch *fetch)
{
	if (fetch == NULL || --fetch->ref > 0)
		return;
	if (fetch->reply != NULL)
		crt_req_decref(fetch->reply);
	d_rank_list_free(fetch->askers);
	free(fetch);
}

/** Returns a queued fetch for @asker with one reference, or NULL if memory runs out. */
static struct fetch *
fetch_create(struct cont_iv *iv, const uuid_t cont, const uuid_t hdl, d_rank_t asker)
{
	struct fetch *fetch = malloc(sizeof(*fetch));

	if (fetch == NULL)
		return NULL;
	*fetch = (struct fetch){.state = FETCH_QUEUED, .ref = 1, .askers = d_rank_list_alloc(1)};
	if (fetch->askers == NULL) {
		free(fetch);
		return NULL;
	}
	fetch->askers->rl_ranks[0] = asker;
	uuid_copy(fetch->cont, cont);
	uuid_copy(fetch->hdl, hdl);
	ult_eventual_init(&fetch->ended);
	d_list_add_tail(&fetch->link, &iv->fetches);
	return fetch;
}

/** Sends a queued fetch once the one before it has ended. Keeps a copy if this engine is among the askers. */
MAY_YIELD static int
fetch_send(struct cont_iv *iv, struct fetch *fetch, d_rank_t self)
{
	struct fetch *before = fetch_find(iv, fetch->cont, fetch->hdl, false);
	uint64_t      asked;
	int           rc;

	if (before != NULL) {
		before->ref++;
		(void)ult_eventual_wait(&before->ended);
		fetch_put(before);
	}
	fetch->state = FETCH_IN_FLIGHT;
	asked = hlc_get(dss_hlc(dss_engine()));
	rc = ask_upwards(iv, fetch, self);
	if (rc == 0 && fetch->state == FETCH_IN_FLIGHT && d_rank_list_find(fetch->askers, self) >= 0)
		rc = iv_hdl_keep(iv, fetch, asked);
	fetch->state = FETCH_ENDED;
	d_list_del(&fetch->link);
	ult_eventual_set(&fetch->ended, rc);
	D_CHECK_INVARIANTS(iv_check_invariants(iv));
	return rc;
}

/** Fetches a handle for the rank @asker, alone or with others. The caller ends with fetch_put(*@ret_fetch), also on errors. */
MAY_YIELD static int
fetch_for(struct cont_iv *iv, const uuid_t cont, const uuid_t hdl, d_rank_t asker, struct fetch **ret_fetch)
{
	d_rank_t      self = crt_rank_self(dss_crt(dss_engine()));
	struct fetch *fetch = fetch_find(iv, cont, hdl, false);

	*ret_fetch = NULL;
	if (fetch == NULL || asker != self || d_rank_list_find(fetch->askers, self) < 0) /* invariant 3 */
		fetch = fetch_find(iv, cont, hdl, true);
	if (fetch == NULL) {
		*ret_fetch = fetch_create(iv, cont, hdl, asker);
		return *ret_fetch == NULL ? -DER_NOMEM : fetch_send(iv, *ret_fetch, self);
	}
	if (d_rank_list_find(fetch->askers, asker) < 0 && d_rank_list_append(fetch->askers, asker) != 0)
		return -DER_NOMEM;
	fetch->ref++;
	*ret_fetch = fetch;
	return ult_eventual_wait(&fetch->ended);
}

/* ---- for the targets of this engine ---- */

struct lookup {
	const unsigned char   *pool, *cont, *hdl;
	uint64_t               not_before;
	struct cont_hdl_value *value;
	struct ds_cont_coding  coding;
	int                    gone_rc; /**< the result of snaps_lookup_ult() if no replica of the service runs */
};

MAY_YIELD static int
lookup_in(struct cont_iv *iv, const struct lookup *lookup)
{
	struct iv_hdl *hdl;
	struct fetch  *fetch;

	while ((hdl = iv_hdl_find(iv, lookup->hdl)) == NULL || hdl->asked < lookup->not_before) {
		int rc = fetch_for(iv, lookup->cont, lookup->hdl, crt_rank_self(dss_crt(dss_engine())), &fetch);

		fetch_put(fetch);
		if (rc != 0)
			return rc;
	}
	if (uuid_compare(hdl->cont->uuid, lookup->cont) != 0)
		return -DER_NO_HDL;
	*lookup->value = (struct cont_hdl_value){.flags = hdl->flags,
						 .capas = hdl->capas,
						 .user = hdl->user,
						 .weakest = hdl->weakest,
						 .limits = hdl->cont->limits,
						 .pool_limits = hdl->cont->pool_limits};
	uuid_copy(lookup->value->cont, lookup->cont);
	uuid_copy(lookup->value->hdl, lookup->hdl);
	uuid_copy(lookup->value->pool_hdl, hdl->pool_hdl);
	return snaps_copy(&lookup->value->snaps, hdl->cont->snaps);
}

MAY_YIELD static int
lookup_ult(void *arg)
{
	struct lookup  *lookup = arg;
	struct cont_iv *iv;
	int             rc = iv_get(lookup->pool, &iv);

	if (rc != 0)
		return rc;
	rc = lookup_in(iv, lookup);
	iv_put(iv);
	return rc;
}

MAY_YIELD int
cont_iv_fetch(struct ds_pool *pool, const uuid_t cont, const uuid_t hdl, uint64_t not_before, struct cont_hdl_value *ret_value)
{
	struct lookup lookup = {.pool = pool->sp_uuid, .cont = cont, .hdl = hdl, .not_before = not_before, .value = ret_value};

	if (uuid_is_null(hdl)) /* to the service, that would ask for the container alone */
		return -DER_NO_HDL;
	return dss_ult_execute(pool->sp_engine, DSS_TAG_SYS, lookup_ult, &lookup);
}

/** The engine keeps no copy, so the target itself must check that no newer list has overtaken this one. */
MAY_YIELD static int
snaps_lookup_ult(void *arg)
{
	struct lookup          *lookup = arg;
	struct cont_hdl_find_in in = {.knows_timeline = true};
	crt_rpc_t              *reply = NULL;
	struct cont_iv         *iv;
	int                     rc = iv_get(lookup->pool, &iv);

	if (rc != 0)
		return rc;
	uuid_copy(in.pool.b, lookup->pool);
	uuid_copy(in.cont.b, lookup->cont);
	in.map_version = iv->pool->sp_map_version;
	rc = ask_root(iv, &in, SNAPS_TIMEOUT_S, lookup->gone_rc, &reply);
	if (rc == 0) {
		const struct cont_hdl_find_out *out = reply->cr_output;

		lookup->coding = (struct ds_cont_coding){out->ec_cell_bytes, out->has_csums};
		rc = snaps_copy(&lookup->value->snaps, snaps_of_reply(out));
	}
	if (reply != NULL)
		crt_req_decref(reply);
	iv_put(iv);
	return rc;
}

MAY_YIELD int
cont_iv_fetch_snaps(struct ds_pool *pool, const uuid_t cont, struct cont_snaps *ret_snaps)
{
	struct cont_hdl_value value = {0};
	struct lookup         lookup = {.pool = pool->sp_uuid, .cont = cont, .value = &value, .gone_rc = -DER_NO_SERVICE};
	int                   rc = dss_ult_execute(pool->sp_engine, DSS_TAG_SYS, snaps_lookup_ult, &lookup);

	*ret_snaps = value.snaps;
	return rc;
}

MAY_YIELD int
ds_cont_coding_fetch(struct ds_pool *pool, const uuid_t cont, struct ds_cont_coding *ret_coding)
{
	struct cont_hdl_value value = {0};
	struct lookup         lookup = {.pool = pool->sp_uuid, .cont = cont, .value = &value, .gone_rc = -DER_NONEXIST};
	int                   rc = dss_ult_execute(pool->sp_engine, DSS_TAG_SYS, snaps_lookup_ult, &lookup);

	free(value.snaps.epochs.v);
	if (rc != 0 || lookup.coding.cell_bytes == 0)
		return rc ?: -DER_NOTSUPPORTED;
	*ret_coding = lookup.coding;
	return 0;
}

MAY_YIELD int
cont_iv_trim_history(struct ds_pool *pool, const uuid_t cont, daos_epoch_t cut)
{
	struct cont_history_in in = {.epoch = cut};
	d_rank_list_t         *ranks;
	crt_rpc_t             *reply;
	int                    rc = ds_pool_svc_ranks(pool, &ranks);

	if (rc != 0)
		return rc;
	uuid_copy(in.pool.b, pool->sp_uuid);
	uuid_copy(in.cont.b, cont);
	rc = ds_pool_svc_call(ranks, CONT_OPC(CONT_HISTORY_TRIM), &in, sizeof(in), TRIM_TIMEOUT_S, &reply);
	d_rank_list_free(ranks);
	if (rc == 0)
		crt_req_decref(reply);
	return rc;
}

/* ---- as a relay ---- */

MAY_YIELD void
cont_tgt_fetch_handler(crt_rpc_t *rpc)
{
	const struct cont_hdl_find_in *in = rpc->cr_input;
	struct cont_hdl_find_out      *out = rpc->cr_output;
	struct fetch                  *fetch = NULL;
	struct cont_iv                *iv;
	int                            rc = rpc->cr_ep.ep_rank == CRT_NO_RANK ? -DER_NO_PERM : iv_get(in->pool.b, &iv);

	if (rc == 0) {
		rc = fetch_for(iv, in->cont.b, in->cont_hdl.b, rpc->cr_ep.ep_rank, &fetch);
		iv_put(iv);
	}
	if (rc == 0) {
		*out = *(struct cont_hdl_find_out *)fetch->reply->cr_output;
		out->map = out->losses = out->pool_props = (d_iov_t){0};
		out->svc_ranks = NULL;
	}
	out->rc = rc;
	crt_reply_send(rpc);
	fetch_put(fetch);
}
