/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The root of a pool's incast variables (cont_iv.c). The leader notes which ranks fetch each container handle. When the handle is
 * closed or evicted, the leader revokes it at these holders, and replies only afterwards.
 *
 * All of this is in the leader's memory. A new leader assumes the worst: every rank may hold any handle that is older than its
 * term, and also handles that the previous leader removed from the rdb but failed to revoke. A rank that may hold a removed handle
 * is "in doubt". The leader resolves the doubt by sending it the list of all open handles, and the rank drops the others. That
 * happens in the background, and before the reply to an eviction or to a close that finds its handle already gone.
 * The list leaves out handles whose rights have changed, so the rank fetches those again.
 *
 * Invariants, checked by holders_check_invariants():
 *  1. Only xstream 0 touches this state. A holder is noted in the transaction that reads the handle for it, so the transaction that
 *     removes the handle sees all holders. Any rank may hold a handle that has no record.
 *  2. A holder is in doubt from the transaction that removes the handle until it confirms the revocation, or a list that was read
 *     after the revocation failed.
 * tests/unit/container/cont_holders_test.c tests both items with unreachable engines and changes of the leader.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "container/cont_internal.h"
#include "raft/raft.h"

#define REVOKE_TIMEOUT_S 5
#define WORD_BITS        64u

/** The ranks that have fetched a handle. */
struct holder_set {
	struct d_hash_node node;
	uuid_t             hdl;
	uint32_t           word_nr;
	uint64_t          *words; /**< a bit for each rank */
};

/** Times are values of cont_holders.clock. */
struct rank_doubt {
	uint32_t revoking_nr; /**< revocations that the rank has yet to answer */
	uint64_t missed;      /**< when it last missed one; 0 stands for those of earlier leaders */
	uint64_t listed;      /**< when the last list that it confirmed was read; 0: it has confirmed none */
};

struct cont_holders {
	struct d_hash      sets;
	struct rank_doubt *doubts; /**< by rank */
	uint32_t           doubt_nr;
	uint64_t           clock;
	bool               has_drained; /**< in this term */
};

struct cont_revocation {
	struct cont_hdls hdls;
	d_rank_list_t   *ranks; /**< the holders of any of them */
};

static struct cont_holders *
holders_of(const struct pool_svc *svc)
{
	return ((struct cont_svc *)svc->ps_cont)->holders;
}

static void
holders_check_invariants(const struct cont_holders *holders)
{
	D_ASSERT_SYS_XS();
	for (uint32_t rank = 0; rank < holders->doubt_nr; rank++)
		D_ASSERT(holders->doubts[rank].missed <= holders->clock && holders->doubts[rank].listed <= holders->clock);
}

/* ---- noting holders ---- */

static bool
set_key_eq(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(CONTAINER_OF(node, struct holder_set, node)->hdl, key, sizeof(uuid_t)) == 0;
}

static struct holder_set *
set_find(struct cont_holders *holders, const uuid_t hdl)
{
	struct d_hash_node *node = d_hash_find(&holders->sets, hdl, sizeof(uuid_t));

	return node == NULL ? NULL : CONTAINER_OF(node, struct holder_set, node);
}

static int
set_drop(struct d_hash_node *node, void *arg)
{
	struct holder_set   *set = CONTAINER_OF(node, struct holder_set, node);
	struct cont_holders *holders = arg;

	d_hash_remove(&holders->sets, node);
	free(set->words);
	free(set);
	return 0;
}

static int
set_add(struct holder_set *set, d_rank_t rank)
{
	uint32_t word = rank / WORD_BITS;

	if (word >= set->word_nr) {
		uint64_t *words = realloc(set->words, (word + 1) * sizeof(*words));

		if (words == NULL)
			return -DER_NOMEM;
		memset(words + set->word_nr, 0, (word + 1 - set->word_nr) * sizeof(*words));
		set->words = words;
		set->word_nr = word + 1;
	}
	set->words[word] |= 1ull << rank % WORD_BITS;
	return 0;
}

static bool
set_has(const struct holder_set *set, d_rank_t rank)
{
	return rank / WORD_BITS < set->word_nr && (set->words[rank / WORD_BITS] >> rank % WORD_BITS & 1) != 0;
}

struct cont_holders *
cont_holders_create(void)
{
	struct cont_holders *holders = calloc(1, sizeof(*holders));

	if (holders != NULL)
		d_hash_init(&holders->sets, set_key_eq);
	return holders;
}

void
cont_holders_free(struct cont_holders *holders)
{
	d_hash_foreach(&holders->sets, set_drop, holders);
	d_hash_fini(&holders->sets);
	free(holders->doubts);
	free(holders);
}

void
cont_holders_begin(struct pool_svc *svc, const uuid_t hdl)
{
	struct holder_set *set = calloc(1, sizeof(*set));

	pool_svc_check(svc, true);
	if (set == NULL)
		return;
	uuid_copy(set->hdl, hdl);
	if (d_hash_insert(&holders_of(svc)->sets, &set->node, set->hdl, sizeof(uuid_t)) != 0)
		free(set);
}

void
cont_holders_forget(struct pool_svc *svc, const uuid_t hdl)
{
	struct holder_set *set = set_find(holders_of(svc), hdl);

	if (set != NULL)
		set_drop(&set->node, holders_of(svc));
}

void
cont_holders_add(struct pool_svc *svc, const uuid_t hdl, const d_rank_list_t *ranks)
{
	struct holder_set *set = set_find(holders_of(svc), hdl);

	pool_svc_check(svc, false);
	for (uint32_t i = 0; set != NULL && i < ranks->rl_nr; i++) {
		if (ranks->rl_ranks[i] >= D_RANK_PARSE_NR_MAX || set_add(set, ranks->rl_ranks[i]) != 0) {
			cont_holders_forget(svc, hdl);
			return;
		}
	}
}

/* ---- ranks in doubt ---- */

/** Makes sure that each rank of the present map has an entry in `doubts`. */
static int
doubts_grow(struct pool_svc *svc)
{
	struct cont_holders *holders = holders_of(svc);
	struct rank_doubt   *doubts;
	uint32_t             nr = 0;

	for (uint32_t i = 0; i < pool_map_rank_nr(svc->ps_map); i++)
		nr = MAX_OF(nr, pool_map_domain(svc->ps_map, i)->rank + 1);
	if (nr <= holders->doubt_nr)
		return 0;
	doubts = realloc(holders->doubts, nr * sizeof(*doubts));
	if (doubts == NULL)
		return -DER_NOMEM;
	memset(doubts + holders->doubt_nr, 0, (nr - holders->doubt_nr) * sizeof(*doubts));
	holders->doubts = doubts;
	holders->doubt_nr = nr;
	return 0;
}

static bool
is_in_doubt(const struct rank_doubt *doubt)
{
	return doubt->revoking_nr > 0 || doubt->listed <= doubt->missed;
}

int
cont_holders_outdate(struct pool_svc *svc, const uuid_t hdl)
{
	struct cont_holders     *holders = holders_of(svc);
	const struct holder_set *set = set_find(holders, hdl);
	int                      rc = doubts_grow(svc);

	pool_svc_check(svc, true);
	for (uint32_t rank = 0; rank < holders->doubt_nr; rank++)
		if (set == NULL || set_has(set, rank))
			holders->doubts[rank].missed = ++holders->clock;
	pool_svc_sweep_anew(svc);
	return rc;
}

/* ---- telling engines ---- */

struct telling {
	struct pool_svc         *svc;
	enum ds_pool_closing     closing;
	uint64_t                 listed; /**< when the list of open handles was read; 0: this is a revocation */
	struct cont_tgt_close_in in;
};

static int
telling_done(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct telling    *telling = arg;
	struct rank_doubt *doubt = &holders_of(telling->svc)->doubts[rank];

	if (rc == 0)
		rc = ((struct cont_tgt_close_out *)rpc->cr_output)->rc;
	if (rc == 0 || rc == -DER_AGAIN) { /* AGAIN: the pool does not run there, so the engine has none of its handles */
		doubt->listed = MAX_OF(doubt->listed, telling->listed);
		return 0;
	}
	if (telling->listed == 0)
		doubt->missed = ++holders_of(telling->svc)->clock;
	/* An engine that has left the system must restart to rejoin. The return of an excluded rank starts a sweep. */
	if (rc == -DER_OOG || !pool_svc_rank_is_in(telling->svc, rank))
		return 0;
	if (telling->listed == 0)
		pool_svc_sweep_anew(telling->svc);
	if (telling->closing == DS_POOL_CLOSE && rc == -DER_UNREACH) /* nothing listens there, or SWIM has found it dead */
		return 0;
	if (D_PLANTED(D_PLANTED_UNTOLD_HOLDER))
		return 0;
	if (telling->closing != DS_POOL_TIDY)
		D_WARN("pool " DF_UUID ": rank %u may still accept handles that were closed, because it does not answer: " DF_RC
		       "; restore the connection to it, or exclude it",
		       DP_UUID(telling->in.pool.b), rank, DP_RC(rc));
	return -DER_UNREACH;
}

/** Returns -DER_UNREACH if a rank holds the request up. After any other error, no rank was told. */
MAY_YIELD static int
tell_ranks(struct telling *telling, const d_rank_list_t *ranks, int (*done)(crt_rpc_t *, d_rank_t, int, void *))
{
	struct dss_cast cast = {.ranks = ranks,
				.tag = DSS_TAG_SYS,
				.opc = CONT_OPC(CONT_TGT_CLOSE),
				.in = &telling->in,
				.in_bytes = sizeof(telling->in),
				.timeout_s = REVOKE_TIMEOUT_S,
				.done = done,
				.arg = telling};

	uuid_copy(telling->in.pool.b, telling->svc->ps_rsvc.rs_uuid);
	return ranks->rl_nr == 0 ? 0 : dss_rpc_multicast(dss_self(), &cast);
}

MAY_YIELD static int
send_open_handles(struct pool_svc *svc, enum ds_pool_closing closing, const d_rank_list_t *ranks, bool drains)
{
	struct telling   telling = {.svc = svc, .closing = closing, .in.closes_others = true, .in.drains = drains};
	struct cont_hdls open = {0};
	struct rdb_tx   *tx;
	int              rc = pool_tx_begin(svc, false, &tx);

	if (rc != 0)
		return rc;
	telling.listed = ++holders_of(svc)->clock;
	rc = pool_tx_end(svc, tx, false, cont_hdls_find_unrevised(tx, &open));
	if (rc == 0) {
		cont_uuids_sort(open.v, open.nr);
		d_iov_set(&telling.in.open_hdls, open.v, open.nr * sizeof(uuid_t));
		rc = tell_ranks(&telling, ranks, telling_done);
	}
	free(open.v);
	return rc;
}

MAY_YIELD int
cont_holders_resolve(struct pool_svc *svc, enum ds_pool_closing closing)
{
	d_rank_list_t *ranks;
	uint32_t       nr = 0;
	int            rc = doubts_grow(svc);

	if (rc == 0)
		rc = pool_svc_ranks_in(svc, &ranks);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < ranks->rl_nr; i++)
		if (is_in_doubt(&holders_of(svc)->doubts[ranks->rl_ranks[i]]))
			ranks->rl_ranks[nr++] = ranks->rl_ranks[i];
	ranks->rl_nr = nr;
	if (nr > 0)
		rc = send_open_handles(svc, closing, ranks, false);
	d_rank_list_free(ranks);
	D_CHECK_INVARIANTS(holders_check_invariants(holders_of(svc)));
	return rc;
}

MAY_YIELD static int
ranks_drain(struct pool_svc *svc, enum ds_pool_closing closing)
{
	d_rank_list_t *ranks;
	int            rc = doubts_grow(svc);

	if (rc == 0)
		rc = pool_svc_ranks_in(svc, &ranks);
	if (rc != 0)
		return rc;
	rc = send_open_handles(svc, closing, ranks, true);
	holders_of(svc)->has_drained |= rc == 0;
	d_rank_list_free(ranks);
	return rc;
}

MAY_YIELD int
cont_holders_drain(struct pool_svc *svc)
{
	return ranks_drain(svc, DS_POOL_EVICT);
}

/**
 * Each later leader repeats this, because it cannot know whether its predecessor has finished. Dead engines do not count: those
 * that were lost with the service may still be in the pool map.
 */
MAY_YIELD int
cont_holders_confirm_recovery(struct pool_svc *svc)
{
	return RAFT_EPOCH(svc->ps_rsvc.rs_term) == 0 || holders_of(svc)->has_drained ? 0 : ranks_drain(svc, DS_POOL_CLOSE);
}

/** An engine of an earlier release does not know the question, and so counts as a holder. */
static int
seeking_done(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	const struct cont_tgt_close_out *out;

	if (rc != 0) /* As for a close, an engine that is stopped or dead does not count. */
		return rc == -DER_OOG || rc == -DER_UNREACH ? 0 : -DER_UNREACH;
	out = rpc->cr_output;
	return out->lacks_sought || out->rc == -DER_AGAIN ? 0 : -DER_EXIST;
}

MAY_YIELD int
cont_holders_check_unused(struct pool_svc *svc, const struct cont_hdls *hdls)
{
	struct telling telling = {.svc = svc};
	d_rank_list_t *ranks;
	int            rc;

	for (uint32_t i = 0; i < hdls->nr; i++)
		if (set_find(holders_of(svc), hdls->v[i]) != NULL)
			return -DER_EXIST;
	rc = pool_svc_ranks_in(svc, &ranks);
	if (rc != 0)
		return rc;
	d_iov_set(&telling.in.sought, hdls->v, hdls->nr * sizeof(uuid_t));
	rc = tell_ranks(&telling, ranks, seeking_done);
	d_rank_list_free(ranks);
	return rc;
}

/* ---- revoking ---- */

/** Removes the ranks that hold none of @hdls from @ranks. */
static void
keep_holders(struct cont_holders *holders, const struct cont_hdls *hdls, d_rank_list_t *ranks)
{
	uint32_t nr = 0;

	for (uint32_t h = 0; h < hdls->nr && nr < ranks->rl_nr; h++) {
		const struct holder_set *set = set_find(holders, hdls->v[h]);

		for (uint32_t i = nr; i < ranks->rl_nr; i++) {
			d_rank_t rank = ranks->rl_ranks[i];

			if (set != NULL && !set_has(set, rank))
				continue;
			ranks->rl_ranks[i] = ranks->rl_ranks[nr];
			ranks->rl_ranks[nr++] = rank;
		}
	}
	ranks->rl_nr = nr;
}

static void
revocation_free(struct cont_revocation *revocation)
{
	d_rank_list_free(revocation->ranks);
	free(revocation->hdls.v);
	free(revocation);
}

int
cont_revoke_begin(struct pool_svc *svc, struct rdb_tx *tx, const uuid_t *hdls, uint32_t nr, struct cont_revocation **ret_revocation)
{
	struct cont_revocation *revocation;
	int                     rc;

	pool_svc_check(svc, true);
	D_ASSERT(*ret_revocation == NULL);
	if (nr == 0)
		return 0;
	revocation = calloc(1, sizeof(*revocation));
	if (revocation == NULL)
		return -DER_NOMEM;
	revocation->hdls = (struct cont_hdls){.v = calloc(nr, sizeof(uuid_t)), .nr = nr, .room = nr};
	rc = revocation->hdls.v == NULL ? -DER_NOMEM : doubts_grow(svc);
	if (rc == 0)
		rc = pool_svc_ranks_all(svc, &revocation->ranks);
	for (uint32_t i = 0; i < nr && rc == 0; i++)
		rc = cont_hdl_del(tx, hdls[i]);
	if (rc != 0) {
		revocation_free(revocation);
		return rc;
	}
	memcpy(revocation->hdls.v, hdls, nr * sizeof(uuid_t));
	keep_holders(holders_of(svc), &revocation->hdls, revocation->ranks);
	for (uint32_t i = 0; i < nr; i++)
		cont_holders_forget(svc, hdls[i]);
	for (uint32_t i = 0; i < revocation->ranks->rl_nr; i++)
		holders_of(svc)->doubts[revocation->ranks->rl_ranks[i]].revoking_nr++;
	*ret_revocation = revocation;
	return 0;
}

/** Tells the holders, unless the transaction failed with @tx_rc. Then it may still have been committed, so they stay in doubt. */
MAY_YIELD static int
revocation_send(struct pool_svc *svc, struct cont_revocation *revocation, enum ds_pool_closing closing, int tx_rc)
{
	struct cont_holders *holders = holders_of(svc);
	struct telling       telling = {.svc = svc, .closing = closing};
	bool                 untold;
	int                  rc;

	d_iov_set(&telling.in.hdls, revocation->hdls.v, revocation->hdls.nr * sizeof(uuid_t));
	rc = tx_rc != 0 ? tx_rc : tell_ranks(&telling, revocation->ranks, telling_done);
	untold = tx_rc != 0 || (rc != 0 && rc != -DER_UNREACH);
	for (uint32_t i = 0; i < revocation->ranks->rl_nr; i++) {
		struct rank_doubt *doubt = &holders->doubts[revocation->ranks->rl_ranks[i]];

		D_ASSERT(doubt->revoking_nr > 0);
		doubt->revoking_nr--;
		if (untold)
			doubt->missed = ++holders->clock;
	}
	if (untold && revocation->ranks->rl_nr > 0)
		pool_svc_sweep_anew(svc);
	revocation_free(revocation);
	return rc;
}

MAY_YIELD int
cont_revoke_end(struct pool_svc *svc, struct cont_revocation *revocation, enum ds_pool_closing closing, int tx_rc)
{
	int rc = revocation == NULL ? tx_rc : revocation_send(svc, revocation, closing, tx_rc);

	if (closing == DS_POOL_TIDY)
		return tx_rc;
	if (closing == DS_POOL_CLOSE && tx_rc == -DER_NO_HDL) /* a repeated request, or another one has evicted the handle */
		return cont_holders_resolve(svc, closing);
	return rc == 0 && closing == DS_POOL_EVICT ? cont_holders_resolve(svc, closing) : rc;
}
