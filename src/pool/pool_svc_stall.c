/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service ends stalls. While engines report suspect paths, one ULT has these tested in rounds, together with the paths from a
 * few witnesses to their ends. pool_stall_next() decides on the results.
 *
 * The service stores the *cause* of an exclusion before it changes the map. The rank's targets stay out until that path is good in
 * both directions, whoever leads or restarts meanwhile.
 *
 * A rank that stalls again soon after its return also gets a *hold*: its cause lasts for some time, even if the path is good.
 * Holds are not stored. They only save pauses, so a new leader may forget them.
 */
#define D_LOGFAC LOG_FAC_POOL
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "placement/pl_class.h"
#include "placement/pool_history.h"
#include "platform/platform.h"
#include "pool/pool_internal.h"
#include "pool/pool_stall.h"

#define ROUND_NS        (250 * NSEC_PER_MSEC)
#define IDLE_ROUND_NS   NSEC_PER_SEC /**< While only causes are tested. */
#define TEST_TIMEOUT_S  1
#define WANTED_NS       (5 * NSEC_PER_SEC)     /**< A path is tested for so long after its last report. */
#define FRESH_NS        (3 * NSEC_PER_SEC)     /**< A result counts for so long. */
#define HEARING_NS      (1500 * NSEC_PER_MSEC) /**< By then a witness knows whether its own path is late. */
#define LOSS_HEARING_NS (3 * NSEC_PER_SEC)     /**< It needs so much longer to notice lost packets. */
#define RECONNECT_NS    (5 * NSEC_PER_SEC)
#define WITNESS_NR      3u
#define TRIAL_NR_MAX    (4 + 6 * WITNESS_NR) /**< That one report adds. */
#define HOLD_NS_MIN     (15 * NSEC_PER_SEC)
#define HOLD_NS_MAX     (3600 * NSEC_PER_SEC)
#define HOLD_NS_LONG    (480 * NSEC_PER_SEC) /**< A shorter hold is not worth a rebuild. */
#define HOLD_NS_EXPOSED (30 * NSEC_PER_SEC)  /**< The limit while some data would survive no further failure. */
#define HOLD_NS_MANUAL  (60 * NSEC_PER_SEC)  /**< The limit while only an administrator would start a rebuild. */
#define RETURN_NS       (30 * NSEC_PER_SEC)  /**< A hold leaves the rank so long to return before a rebuild is due. */
#define QUIET_NS        (600 * NSEC_PER_SEC) /**< A rank that has served for so long gets no hold. */

/** A path under test. */
struct trial {
	struct pool_path path;
	uint64_t         begun_ns, wanted_ns, result_ns;
	uint64_t         reported_ns;     /**< Of the last report; 0: there was none lately. */
	uint64_t         heard_ns;        /**< By then its witnesses have been heard. */
	bool             is_untestable;   /**< Its engine is of an earlier release. */
	bool             rank_is_suspect; /**< POOL_PATH_RANK_SUSPECT */
};

/** Added to the state of a stored path: pool_stall_action.is_isolated. */
#define CAUSE_ISOLATED 0x200u

struct cause_df {
	d_rank_t         rank;
	struct pool_path path;
};
static_assert(sizeof(struct cause_df) == 24, "stored");

/** Only the ULT removes trials, and changes causes. */
struct pool_stalls {
	struct cause_df *causes;
	uint32_t         cause_nr, trial_nr;
	bool             has_ult;
	uint64_t         round_ns; /**< When the last round began. */
	struct trial     trials[POOL_PATH_NR_MAX];
	struct pool_path room[POOL_PATH_NR_MAX]; /**< The ULT's, for a request or for facts. */

	struct pool_isolation isolation;
	bool                  any_broken; /**< In the last round, a path that matters was broken. */
};

/** A rank that a stall has kept out during this term. */
struct pool_hold {
	d_rank_t rank;
	uint64_t begun_ns, length_ns; /**< Of its last hold; length 0: it had none. */
	uint64_t back_ns;             /**< When its last cause ended; 0: it is still out. */
	bool     is_pardoned;         /**< An administrator has reintegrated it since its last exclusion. */
	bool     is_ended;            /**< pool_stall_holds_end() */
	uint32_t node_nr_min;         /**< So many nodes are enough for all members of each group. 0: unknown */
};

static d_rank_t
self_of(const struct pool_svc *svc)
{
	return crt_rank_self(dss_crt(svc->ps_rsvc.rs_engine));
}

void
pool_path_describe(const struct pool_path *path, char *buf, size_t buf_bytes)
{
	if ((path->state & ~CAUSE_ISOLATED) == CRT_PATH_LOSSY)
		snprintf(buf, buf_bytes, "packets are lost between rank %u and rank %u", path->from.rank, path->to.rank);
	else if (path->to.tag == DSS_TAG_SYS)
		snprintf(buf, buf_bytes, "rank %u gets no reply from rank %u", path->from.rank, path->to.rank);
	else
		snprintf(buf, buf_bytes, "rank %u gets no reply from target %u of rank %u", path->from.rank,
			 path->to.tag - DSS_TAG_TGT0, path->to.rank);
}

/* ---- trials ---- */

static struct trial *
trial_find(struct pool_stalls *stalls, struct pool_end from, struct pool_end to)
{
	for (struct trial *trial = stalls->trials; trial < stalls->trials + stalls->trial_nr; trial++)
		if (pool_end_equal(trial->path.from, from) && pool_end_equal(trial->path.to, to))
			return trial;
	return NULL;
}

/** Returns NULL if there is no room. */
static struct trial *
trial_want(struct pool_stalls *stalls, struct pool_end from, struct pool_end to)
{
	struct trial *trial = trial_find(stalls, from, to);

	if (trial == NULL && stalls->trial_nr < POOL_PATH_NR_MAX) {
		trial = &stalls->trials[stalls->trial_nr++];
		*trial = (struct trial){.path = {from, to}, .begun_ns = plat_now_ns()};
	}
	if (trial != NULL)
		trial->wanted_ns = plat_now_ns();
	return trial;
}

/** A host may lose only the packets that it sends, so the end's rank also probes the witness. */
static void
witness_ask(struct pool_stalls *stalls, d_rank_t rank, struct pool_end end)
{
	struct pool_end witness = {rank, DSS_TAG_SYS}, whole = {end.rank, DSS_TAG_SYS};

	(void)trial_want(stalls, witness, end);
	(void)trial_want(stalls, witness, whole);
	(void)trial_want(stalls, whole, witness);
}

/** The witnesses are the leader and the ranks that follow it in the map, from nodes that are not involved. */
static uint32_t
witnesses_find(const struct pool_svc *svc, const struct pool_path *path, d_rank_t ret_ranks[WITNESS_NR])
{
	const struct pool_map    *map = svc->ps_map;
	const struct pool_domain *own = pool_map_find_rank(map, self_of(svc));
	uint32_t                  first = own == NULL ? 0 : (uint32_t)(own - pool_map_domain(map, 0)), nr = 0;

	for (uint32_t i = 0; i < pool_map_rank_nr(map) && nr < WITNESS_NR; i++) {
		const struct pool_domain *dom = pool_map_domain(map, (first + i) % pool_map_rank_nr(map));

		if (dom->node == pool_map_node(map, path->from.rank) || dom->node == pool_map_node(map, path->to.rank) ||
		    (dom != own && !pool_rank_counts(map, dom->rank)))
			continue;
		ret_ranks[nr++] = dom->rank;
	}
	return nr;
}

static void
witnesses_ask(struct pool_svc *svc, const struct pool_path *path)
{
	d_rank_t ranks[WITNESS_NR];

	for (uint32_t i = witnesses_find(svc, path, ranks); i-- > 0;) {
		witness_ask(svc->ps_stalls, ranks[i], path->from);
		witness_ask(svc->ps_stalls, ranks[i], path->to);
	}
}

void
pool_stall_suspect(struct pool_svc *svc, const struct pool_path *path)
{
	struct pool_end from = {path->from.rank, DSS_TAG_SYS}, to = {path->to.rank, DSS_TAG_SYS};
	struct trial   *trial;

	if (!pool_path_matters(svc->ps_map, path, self_of(svc)) || D_PLANTED(D_PLANTED_STALL_IGNORED))
		return;
	if (svc->ps_stalls == NULL && (svc->ps_stalls = calloc(1, sizeof(*svc->ps_stalls))) == NULL)
		return;
	trial = trial_find(svc->ps_stalls, path->from, path->to);
	/* A path is judged only with all its witnesses, and the other half of the room is for the causes. */
	if ((trial == NULL || trial->reported_ns == 0) && svc->ps_stalls->trial_nr + TRIAL_NR_MAX > POOL_PATH_NR_MAX / 2)
		return;
	trial = trial_want(svc->ps_stalls, path->from, path->to);
	/* A path that is broken at its first report may be left over from an earlier fault. Probes from both ends reconnect it. */
	if (trial->reported_ns == 0)
		trial->heard_ns = plat_now_ns() + (crt_path_is_broken(path->state) ? RECONNECT_NS : HEARING_NS);
	trial->reported_ns = plat_now_ns();
	(void)trial_want(svc->ps_stalls, path->to, path->from);
	(void)trial_want(svc->ps_stalls, from, to);
	(void)trial_want(svc->ps_stalls, to, from);
	witnesses_ask(svc, path);
	pool_stall_wake(svc);
}

static void
trials_expire(struct pool_svc *svc)
{
	struct pool_stalls *stalls = svc->ps_stalls;
	uint64_t            now_ns = plat_now_ns();
	uint32_t            nr = 0;

	for (struct trial *trial = stalls->trials; trial < stalls->trials + stalls->trial_nr; trial++) {
		if (now_ns >= trial->result_ns + FRESH_NS)
			trial->path.state = CRT_PATH_UNKNOWN;
		/* A rank that returns gets a new hearing. */
		if (now_ns >= trial->reported_ns + WANTED_NS || !pool_path_matters(svc->ps_map, &trial->path, self_of(svc)))
			trial->reported_ns = 0;
		if (now_ns < trial->wanted_ns + WANTED_NS)
			stalls->trials[nr++] = *trial;
	}
	stalls->trial_nr = nr;
}

static int
results_take(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	const struct pool_tgt_paths_out *out = rc == 0 ? rpc->cr_output : NULL;
	struct pool_stalls              *stalls = arg;

	for (uint32_t i = 0; i < stalls->trial_nr; i++)
		if (stalls->trials[i].path.from.rank == rank)
			stalls->trials[i].is_untestable = rc == -DER_UNREG;
	for (uint32_t i = 0; out != NULL && i < out->paths.nr / POOL_PATH_WORD_NR; i++) {
		const struct pool_path *path = (const struct pool_path *)out->paths.v + i;
		struct trial           *trial = trial_find(stalls, path->from, path->to);

		if (trial != NULL && path->from.rank == rank && (path->state & ~POOL_PATH_RANK_SUSPECT) < CRT_PATH_STATE_NR) {
			trial->path.state = path->state & ~POOL_PATH_RANK_SUSPECT;
			trial->rank_is_suspect = (path->state & POOL_PATH_RANK_SUSPECT) != 0;
			trial->result_ns = plat_now_ns();
		}
	}
	return 0;
}

/** A rank that does not answer the leader's probes would only delay the round. */
static bool
may_answer(struct pool_svc *svc, d_rank_t rank)
{
	const struct trial *own =
		trial_find(svc->ps_stalls, (struct pool_end){self_of(svc), DSS_TAG_SYS}, (struct pool_end){rank, DSS_TAG_SYS});

	return own == NULL || (own->path.state != CRT_PATH_LATE && own->path.state != CRT_PATH_SILENT);
}

MAY_YIELD static void
trials_run(struct pool_svc *svc)
{
	struct pool_stalls      *stalls = svc->ps_stalls;
	struct pool_tgt_paths_in in = {.op = POOL_PATHS_TEST};
	d_rank_list_t            ranks = {0};
	struct dss_cast          cast = {.ranks = &ranks,
					 .tag = DSS_TAG_SYS,
					 .opc = POOL_OPC(POOL_TGT_PATHS),
					 .in = &in,
					 .in_bytes = sizeof(in),
					 .timeout_s = TEST_TIMEOUT_S,
					 .done = results_take,
					 .arg = stalls};

	for (uint32_t i = 0; i < stalls->trial_nr; i++) {
		d_rank_t rank = stalls->trials[i].path.from.rank;

		stalls->room[i] = stalls->trials[i].path;
		if (d_rank_list_find(&ranks, rank) < 0 && may_answer(svc, rank))
			(void)!d_rank_list_append(&ranks, rank);
	}
	in.paths = (struct crt_u32_array){.nr = stalls->trial_nr * POOL_PATH_WORD_NR, .v = (uint32_t *)stalls->room};
	(void)!dss_rpc_multicast_directly(dss_self(), &cast);
	free(ranks.rl_ranks);
}

/* ---- holds ---- */

static struct pool_hold *
hold_find(const struct pool_svc *svc, d_rank_t rank)
{
	for (uint32_t i = 0; i < svc->ps_hold_nr; i++)
		if (svc->ps_holds[i].rank == rank)
			return &svc->ps_holds[i];
	return NULL;
}

/** Notes that a stall keeps @rank out. Without memory, the rank gets no hold. */
static void
hold_begin(struct pool_svc *svc, d_rank_t rank)
{
	struct pool_hold *hold = hold_find(svc, rank), *grown;
	uint64_t          now_ns = plat_now_ns(), length_ns = 0;

	if (hold == NULL && (grown = realloc(svc->ps_holds, (svc->ps_hold_nr + 1) * sizeof(*grown))) != NULL) {
		svc->ps_holds = grown;
		grown[svc->ps_hold_nr++] = (struct pool_hold){.rank = rank};
	}
	if (hold == NULL || hold->back_ns == 0) /* A further target of a rank that is still out belongs to the same stall. */
		return;
	if (!hold->is_pardoned && now_ns < hold->back_ns + QUIET_NS)
		length_ns = MIN_OF(MAX_OF(2 * hold->length_ns, HOLD_NS_MIN), HOLD_NS_MAX);
	*hold = (struct pool_hold){.rank = rank, .begun_ns = now_ns, .length_ns = length_ns};
}

/** @map is the one before the exclusion. Without a reply about erasure codes, the rank counts as needed. */
MAY_YIELD static void
hold_judge(struct pool_svc *svc, const struct pool_map *map, d_rank_t rank, const struct pool_factors *factors)
{
	struct pool_hold *hold = hold_find(svc, rank);
	uint32_t          left_nr = pool_map_nodes_with(map, PO_ST_SERVES) - 1, cid = 0;
	uint32_t          copy_nr = MAX_OF(factors->pool, factors->highest) + 1;

	if (hold == NULL || hold->length_ns == 0 || (left_nr < PL_CELL_NR_MAX && pool_svc_widest_without(svc, rank, &cid) != 0))
		return;
	hold_find(svc, rank)->node_nr_min =
		MAX_OF(copy_nr, left_nr < PL_CELL_NR_MAX ? (uint32_t)pl_class_cell_nr(cid) : (uint32_t)PL_CELL_NR_MAX);
}

/** Are the other nodes enough for all members of each group? The pool can shrink during a hold. */
static bool
is_replaceable(const struct pool_svc *svc, const struct pool_hold *hold)
{
	const struct pool_map *map = svc->ps_map;
	uint32_t               node = pool_map_node(map, hold->rank);
	bool                   node_serves = false;

	for (uint32_t r = 0; r < pool_map_rank_nr(map); r++)
		node_serves |= pool_map_domain(map, r)->node == node && pool_rank_has(map, r, PO_ST_SERVES);
	return hold->node_nr_min != 0 && pool_map_nodes_with(map, PO_ST_SERVES) - node_serves >= hold->node_nr_min;
}

void
pool_stall_pardon(struct pool_svc *svc, const d_rank_list_t *ranks)
{
	for (uint32_t i = 0; i < svc->ps_hold_nr; i++)
		svc->ps_holds[i].is_pardoned |= d_rank_list_find(ranks, svc->ps_holds[i].rank) >= 0;
}

void
pool_stall_holds_end(struct pool_svc *svc)
{
	for (uint32_t i = 0; i < svc->ps_hold_nr; i++)
		svc->ps_holds[i].is_ended = true;
}

/** The delay counts from ps_down_ns, which an unfinished resync carries over from an earlier exclusion. */
static bool
rebuild_is_near(const struct pool_svc *svc)
{
	uint64_t away_ns = svc->ps_down_ns == 0 ? 0 : plat_boot_ns() - svc->ps_down_ns;

	return svc->ps_rebuild == POOL_REBUILD_NOW || pool_map_moves(svc->ps_map) ||
	       (svc->ps_record->flags & POOL_RECORD_OVERDUE) != 0 ||
	       away_ns + RETURN_NS >= pool_module_of(svc->ps_rsvc.rs_engine)->rebuild_after_ns;
}

/** During a hold, exactly one node is absent. In a pool that has shrunk, wide groups may lack further members. */
static bool
is_exposed(const struct pool_svc *svc, const struct pool_hold *hold)
{
	if (is_replaceable(svc, hold) && pool_map_count(svc->ps_map, PO_COMP_ST_DOWN | PO_COMP_ST_UP) == 0)
		return false; /* The rank's data was rebuilt, so the pool has all its redundancy. */
	return !svc->ps_verdict.has_facs || svc->ps_verdict.facs.weakest < 2 ||
	       (!is_replaceable(svc, hold) && pool_groups_may_lack_places(svc->ps_map));
}

/** Nothing but the rank's return would restore the redundancy. */
static bool
rebuild_is_barred(const struct pool_svc *svc)
{
	return pool_map_count(svc->ps_map, PO_COMP_ST_DOWN) > 0 &&
	       (svc->ps_rebuild == POOL_REBUILD_NOT || !svc->ps_rebuilds_itself);
}

/** A rebuild takes long, so a hold leads to one only if all data survives a further failure meanwhile. */
static bool
may_outlast_rebuild(const struct pool_svc *svc, const struct pool_hold *hold)
{
	return is_replaceable(svc, hold) && !is_exposed(svc, hold) && svc->ps_rebuild_rc == 0 && !rebuild_is_barred(svc) &&
	       (pool_map_count(svc->ps_map, PO_COMP_ST_DOWN) == 0 ||
		hold->length_ns >= MAX_OF(HOLD_NS_LONG, pool_module_of(svc->ps_rsvc.rs_engine)->rebuild_after_ns + RETURN_NS));
}

/** A hold uses up redundancy and delays other copies. So it applies only while the pool has no other trouble or work. */
static bool
pool_can_spare(const struct pool_svc *svc, const struct pool_hold *hold)
{
	const struct pool_map *map = svc->ps_map;
	d_rank_t               rank = hold->rank;
	bool                   may_move = may_outlast_rebuild(svc, hold);

	if (svc->ps_verdict.current != POOL_DATA_SERVED || (svc->ps_verdict.has_facs && svc->ps_verdict.facs.weakest == 0) ||
	    pool_map_has_history(map) || svc->ps_stalls->any_broken || svc->ps_dying.rl_nr > 0 || svc->ps_full != CRT_NO_RANK ||
	    pool_map_count(map, PO_COMP_ST_DRAIN | PO_COMP_ST_NEW) > 0 || (!may_move && rebuild_is_near(svc)))
		return false;
	for (uint32_t r = 0; r < pool_map_rank_nr(map); r++) {
		const struct pool_domain *dom = pool_map_domain(map, r);

		if ((dom->rank == rank && !may_move && pool_rank_has(map, r, PO_COMP_ST_DOWNOUT)) ||
		    (dom->node != pool_map_node(map, rank) && pool_rank_has(map, r, PO_COMP_ST_DOWN | PO_COMP_ST_UP)))
			return false;
	}
	return true;
}

static uint64_t
hold_until_ns(const struct pool_svc *svc, const struct pool_hold *hold)
{
	uint64_t limit_ns = rebuild_is_barred(svc) ? HOLD_NS_MANUAL : HOLD_NS_MAX;

	return hold->begun_ns + MIN_OF(hold->length_ns, is_exposed(svc, hold) ? HOLD_NS_EXPOSED : limit_ns);
}

uint32_t
pool_stall_hold_s(const struct pool_svc *svc, d_rank_t rank)
{
	const struct pool_hold *hold = hold_find(svc, rank);
	uint64_t                now_ns = plat_now_ns();

	if (svc->ps_stalls == NULL || hold == NULL || hold->is_pardoned || hold->is_ended || hold->back_ns != 0 ||
	    now_ns >= hold_until_ns(svc, hold) || !pool_can_spare(svc, hold))
		return 0;
	return (uint32_t)((hold_until_ns(svc, hold) - now_ns + NSEC_PER_SEC - 1) / NSEC_PER_SEC);
}

/* ---- causes ---- */

MAY_YIELD int
pool_stall_load(struct pool_svc *svc, struct rdb_tx *tx)
{
	struct rdb_path path = pool_path(POOL_KVS_POOL);
	d_iov_t         key, value = {0};
	int             rc;

	d_iov_set(&key, POOL_KEY_STALLS, strlen(POOL_KEY_STALLS));
	rc = rdb_tx_lookup(tx, &path, &key, &value);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	if (value.iov_len == 0 || value.iov_len % sizeof(struct cause_df) != 0)
		return -DER_DF_INVAL;
	svc->ps_stalls = calloc(1, sizeof(*svc->ps_stalls));
	if (svc->ps_stalls == NULL || (svc->ps_stalls->causes = malloc(value.iov_len)) == NULL)
		return -DER_NOMEM;
	memcpy(svc->ps_stalls->causes, value.iov_buf, value.iov_len);
	svc->ps_stalls->cause_nr = value.iov_len / sizeof(struct cause_df);
	for (uint32_t i = 0; i < svc->ps_stalls->cause_nr; i++)
		hold_begin(svc, svc->ps_stalls->causes[i].rank);
	return 0;
}

/** Stores the causes without @removed, and with @added. Either may be NULL. */
MAY_YIELD static int
causes_change(struct pool_svc *svc, const struct cause_df *removed, const struct cause_df *added)
{
	struct pool_stalls *stalls = svc->ps_stalls;
	struct cause_df    *causes = calloc(stalls->cause_nr + 1, sizeof(*causes));
	struct rdb_path     path = pool_path(POOL_KVS_POOL);
	struct rdb_tx      *tx;
	d_iov_t             key, value;
	uint32_t            nr = 0;
	int                 rc;

	if (causes == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < stalls->cause_nr; i++)
		if (&stalls->causes[i] != removed && (added == NULL || memcmp(&stalls->causes[i], added, sizeof(*added)) != 0))
			causes[nr++] = stalls->causes[i];
	if (added != NULL)
		causes[nr++] = *added;
	d_iov_set(&key, POOL_KEY_STALLS, strlen(POOL_KEY_STALLS));
	d_iov_set(&value, causes, nr * sizeof(*causes));
	rc = pool_tx_begin(svc, true, &tx);
	if (rc == 0)
		rc = pool_tx_end(svc, tx, true, nr == 0 ? rdb_tx_delete(tx, &path, &key) : rdb_tx_update(tx, &path, &key, &value));
	if (rc != 0) {
		free(causes);
		return rc;
	}
	free(stalls->causes);
	stalls->causes = causes;
	stalls->cause_nr = nr;
	return 0;
}

/** After further failures, an excluded rank may have the last copy of data that the exclusion was meant to keep in service. */
static bool
rank_is_needed(const struct pool_svc *svc, const struct cause_df *cause)
{
	const struct pool_cont_facs *facs = &svc->ps_verdict.facs;
	uint32_t limit = pool_stall_limit(facs->weakest, facs->highest, (cause->path.state & CAUSE_ISOLATED) != 0);

	/* The verdict leaves out the unreplicated objects of redundant containers. */
	if (svc->ps_verdict.current == POOL_DATA_SERVED)
		return svc->ps_verdict.has_facs && facs->weakest == 0 && pool_map_verdict(svc->ps_map, limit) != POOL_DATA_SERVED;
	return pool_map_has_history(svc->ps_map) || pool_map_verdict(svc->ps_map, limit) != POOL_DATA_SERVED;
}

const struct pool_path *
pool_stall_cause(const struct pool_svc *svc, d_rank_t rank)
{
	if (svc->ps_stalls == NULL || D_PLANTED(D_PLANTED_STALL_FLAPS))
		return NULL;
	for (uint32_t i = 0; i < svc->ps_stalls->cause_nr; i++)
		if (svc->ps_stalls->causes[i].rank == rank && !rank_is_needed(svc, &svc->ps_stalls->causes[i]))
			return &svc->ps_stalls->causes[i].path;
	return NULL;
}

static bool
waits_to_return(const struct pool_map *map, d_rank_t rank)
{
	const struct pool_target *tgt;

	for (uint32_t t = 0; (tgt = pool_map_find(map, rank, t)) != NULL; t++)
		if ((tgt->status & PO_ST_FAILED) != 0 && !tgt->held)
			return true;
	return false;
}

/** The other connections between the two ranks may take longer to recover. */
static bool
has_passed(const struct trial *trial)
{
	return trial != NULL && ((trial->path.state == CRT_PATH_GOOD && !trial->rank_is_suspect) || trial->is_untestable);
}

bool
pool_stall_has_passed(const struct pool_svc *svc, const struct pool_path *path)
{
	return has_passed(trial_find(svc->ps_stalls, path->from, path->to)) &&
	       has_passed(trial_find(svc->ps_stalls, path->to, path->from));
}

/** Slow connections to third ranks would have the rank excluded again. A witness that does not answer has no say. */
static bool
witnesses_object(struct pool_svc *svc, const struct cause_df *cause)
{
	struct pool_stalls *stalls = svc->ps_stalls;
	d_rank_t            ranks[WITNESS_NR];
	bool                objects = false;

	for (uint32_t i = witnesses_find(svc, &cause->path, ranks); i-- > 0;) {
		struct pool_end     witness = {ranks[i], DSS_TAG_SYS}, whole = {cause->rank, DSS_TAG_SYS};
		const struct trial *there = trial_want(stalls, witness, whole), *back = trial_want(stalls, whole, witness);

		if (there == NULL || back == NULL)
			continue;
		if (there->result_ns != 0 && plat_now_ns() < there->result_ns + FRESH_NS)
			objects |= there->rank_is_suspect || back->rank_is_suspect;
		else
			objects |= plat_now_ns() < there->begun_ns + FRESH_NS;
	}
	return objects;
}

/** A cause also ends if the other end has left the pool, so that a dead rank keeps nobody out. */
static bool
cause_lasts(struct pool_svc *svc, const struct cause_df *cause)
{
	struct pool_end     other = cause->path.from.rank == cause->rank ? cause->path.to : cause->path.from;
	const struct trial *there, *back;

	if (!waits_to_return(svc->ps_map, cause->rank) || (!pool_end_serves(svc->ps_map, other) && other.rank != self_of(svc)))
		return false;
	there = trial_want(svc->ps_stalls, cause->path.from, cause->path.to);
	back = trial_want(svc->ps_stalls, cause->path.to, cause->path.from);
	return !has_passed(there) || !has_passed(back) || witnesses_object(svc, cause) || pool_stall_hold_s(svc, cause->rank) > 0;
}

MAY_YIELD static void
cause_end(struct pool_svc *svc, const struct cause_df *cause)
{
	d_rank_t          rank = cause->rank;
	struct pool_hold *hold;

	if (causes_change(svc, cause, NULL) != 0)
		return;
	pool_svc_heal(svc);
	for (uint32_t i = 0; i < svc->ps_stalls->cause_nr; i++)
		if (svc->ps_stalls->causes[i].rank == rank)
			return;
	hold = hold_find(svc, rank);
	if (hold != NULL && hold->back_ns == 0)
		hold->back_ns = plat_now_ns();
}

MAY_YIELD static void
causes_review(struct pool_svc *svc)
{
	for (uint32_t i = svc->ps_stalls->cause_nr; i-- > 0;)
		if (!cause_lasts(svc, &svc->ps_stalls->causes[i]))
			cause_end(svc, &svc->ps_stalls->causes[i]);
}

/* ---- acting ---- */

static void
exclusion_announce(struct pool_svc *svc, const struct pool_stall_action *action)
{
	struct dss_ras event = {
		.id = "pool_stall_excluded", .sev = DSS_RAS_ERROR, .state_change = true, .pool = svc->ps_rsvc.rs_uuid};
	char target[32] = "", why[96];

	if (action->victim.tag != DSS_TAG_SYS)
		snprintf(target, sizeof(target), "target %u of ", action->victim.tag - DSS_TAG_TGT0);
	pool_path_describe(&action->cause, why, sizeof(why));
	dss_ras(svc->ps_rsvc.rs_engine, &event, "%srank %u was excluded, because %s; map version %u", target, action->victim.rank,
		why, pool_map_version(svc->ps_map));
}

/**
 * In a pool that has shrunk, the first absent node can already be one too many for an erasure code. ps_data_nr is enough only for
 * a refusal: a new leader does not know it yet, and clients may have created wider objects since.
 * Errors: RF | NOMEM | AGAIN, after which the next round tries again
 */
MAY_YIELD static int
cells_check(struct pool_svc *svc, const struct pool_map *map, d_rank_t victim)
{
	uint32_t node_nr = pool_map_nodes_with(map, PO_ST_SERVES | PO_COMP_ST_DOWN), failed_nr, cid;
	int      rc;

	(void)pool_exclusion_fits(map, &(d_rank_list_t){.rl_ranks = &victim, .rl_nr = 1}, 0, &failed_nr);
	if (node_nr >= failed_nr + svc->ps_data_nr && pool_groups_may_lack_places(map)) {
		rc = pool_svc_widest_without(svc, victim, &cid);
		if (rc != 0)
			return rc;
		svc->ps_data_nr = (uint8_t)MAX_OF(pl_class_data_nr(cid), svc->ps_data_nr);
	}
	return node_nr < failed_nr + MAX_OF(svc->ps_data_nr, 1u) ? -DER_RF : 0;
}

MAY_YIELD static int
victim_exclude(struct pool_svc *svc, const struct pool_map *map, const struct pool_stall_action *action)
{
	struct pool_end  victim = action->victim;
	struct cause_df  cause = {victim.rank, action->cause};
	struct pool_map *after;
	int              rc = cells_check(svc, map, victim.rank);

	if (rc != 0)
		return rc;
	cause.path.state |= action->is_isolated ? CAUSE_ISOLATED : 0;
	rc = causes_change(svc, NULL, &cause);
	if (rc != 0)
		return rc;
	if (victim.tag == DSS_TAG_SYS)
		return pool_svc_rank_exclude(svc, map, victim.rank, PO_ST_SERVES | PO_COMP_ST_NEW, PO_COMP_ST_DOWN);
	rc = pool_map_exclude(map, &pool_map_find(map, victim.rank, victim.tag - DSS_TAG_TGT0)->id, 1, PO_COMP_ST_DOWN, &after);
	return rc != 0 ? rc : pool_svc_commit(svc, &(struct pool_commit){.version = pool_map_version(map)}, after);
}

/** Is each path known to be good, or to have trouble in one direction? */
static bool
all_are_decided(struct pool_stalls *stalls, const struct pool_stall_facts *facts)
{
	for (const struct trial *trial = stalls->trials; trial < stalls->trials + stalls->trial_nr; trial++) {
		const struct trial *back;

		if (trial->path.state >= CRT_PATH_GOOD || trial->is_untestable ||
		    !pool_path_matters(facts->map, &trial->path, facts->leader))
			continue;
		back = trial_find(stalls, trial->path.to, trial->path.from);
		if (back == NULL || !crt_path_is_suspect(back->path.state))
			return false;
	}
	return true;
}

/** A broken path counts only as suspect until its witnesses have been heard. Returns false if none is broken then. */
static bool
paths_gather(struct pool_svc *svc, struct pool_stall_facts *facts)
{
	struct pool_stalls *stalls = svc->ps_stalls;
	bool                any_broken = false, is_decided;

	trials_expire(svc);
	is_decided = all_are_decided(stalls, facts);
	for (uint32_t i = 0; i < stalls->trial_nr; i++) {
		const struct trial *trial = &stalls->trials[i];
		bool                is_lossy = trial->path.state == CRT_PATH_LOSSY;
		/* Lost packets can also make a path silent. */
		uint64_t heard_ns = trial->heard_ns + (is_lossy || !is_decided ? LOSS_HEARING_NS : 0);

		if (trial->is_untestable)
			continue;
		stalls->room[facts->path_nr++] = trial->path;
		if (!crt_path_is_broken(trial->path.state))
			continue;
		if (trial->reported_ns == 0 || stalls->round_ns < heard_ns)
			stalls->room[facts->path_nr - 1].state = is_lossy ? CRT_PATH_DROPS : CRT_PATH_LATE;
		else
			any_broken |= pool_path_matters(facts->map, &trial->path, facts->leader);
	}
	facts->paths = stalls->room;
	return any_broken;
}

MAY_YIELD static void
stall_judge(struct pool_svc *svc, const struct pool_map *map)
{
	struct pool_stall_facts  facts = {.map = map, .leader = self_of(svc)};
	struct pool_stall_action action;
	struct pool_factors      factors;
	uint64_t                 policy;

	svc->ps_stalls->any_broken = paths_gather(svc, &facts);
	if (!svc->ps_stalls->any_broken || pool_factors_read(svc, &factors) != 0 || pool_svc_heal_policy(svc, &policy) != 0)
		return;
	if ((policy & DAOS_SELF_HEAL_AUTO_EXCLUDE) != 0) {
		facts.lowest_fac = factors.weakest;
		facts.highest_fac = factors.highest;
	}
	facts.may_resign = rdb_status(svc->ps_rsvc.rs_rdb).voter_nr > 1;
	action = pool_stall_next(&facts);
	if (!pool_stall_is_confirmed(&facts, &action, &svc->ps_stalls->isolation, plat_now_ns()))
		return;
	if (action.verb == POOL_STALL_RESIGN) {
		rdb_resign(svc->ps_rsvc.rs_rdb);
	} else if (action.verb == POOL_STALL_EXCLUDE && victim_exclude(svc, map, &action) == 0) {
		svc->ps_stalls->any_broken = false; /* The next round finds out whether any is left. */
		hold_begin(svc, action.victim.rank);
		exclusion_announce(svc, &action);
		pool_svc_greet(svc); /* The rebuild's driver sends the map, so this ULT does not wait for the silent rank. */
		hold_judge(svc, map, action.victim.rank, &factors);
	}
}

/* ---- the ULT ---- */

static void
stalls_free(struct pool_svc *svc)
{
	if (svc->ps_stalls != NULL)
		free(svc->ps_stalls->causes);
	free(svc->ps_stalls);
	svc->ps_stalls = NULL;
}

/** Returns the pause before the next round, or 0 if nothing is left to test. */
MAY_YIELD static uint64_t
stall_round(struct pool_svc *svc)
{
	struct pool_stalls *stalls = svc->ps_stalls;
	struct pool_map    *map;

	stalls->round_ns = plat_now_ns();
	trials_run(svc);
	map = pool_map_addref(svc->ps_map);
	stall_judge(svc, map);
	pool_map_decref(map);
	causes_review(svc);
	if (stalls->trial_nr + stalls->cause_nr > 0)
		return stalls->trial_nr > 2 * stalls->cause_nr ? ROUND_NS : IDLE_ROUND_NS;
	stalls_free(svc);
	return 0;
}

struct tester {
	struct engine *eng;
	uuid_t         pool;
	uint64_t       term;
};

MAY_YIELD static void
stall_ult(void *arg)
{
	struct tester      *tester = arg;
	struct pool_module *pm = pool_module_of(tester->eng);
	uint64_t            pause_ns = ROUND_NS;
	int                 stopped;

	do {
		struct rsvc_hint hint;
		struct rsvc     *rsvc;
		int              rc = rsvc_lookup_leader(tester->eng, RSVC_CLASS_POOL, tester->pool, &rsvc, &hint);

		if (rc == 0) {
			pause_ns = rsvc->rs_term == tester->term ? stall_round(CONTAINER_OF(rsvc, struct pool_svc, ps_rsvc)) : 0;
			rsvc_put_leader(rsvc);
		} else if (rc != -DER_INPROGRESS) { /* Otherwise the service is still becoming the leader. */
			pause_ns = 0;
		}
	} while (pause_ns != 0 && ult_eventual_timedwait(&pm->heal_stop, pause_ns, &stopped) == -DER_TIMEDOUT);
	free(tester);
	pool_heal_left(pm);
}

void
pool_stall_wake(struct pool_svc *svc)
{
	struct pool_module *pm = pool_module_of(svc->ps_rsvc.rs_engine);
	struct tester      *tester;

	if (svc->ps_stalls == NULL || svc->ps_stalls->has_ult || pm->heal_stopping || (tester = malloc(sizeof(*tester))) == NULL)
		return;
	*tester = (struct tester){.eng = svc->ps_rsvc.rs_engine, .term = svc->ps_rsvc.rs_term};
	uuid_copy(tester->pool, svc->ps_rsvc.rs_uuid);
	svc->ps_stalls->has_ult = dss_ult_create(tester->eng, DSS_TAG_SYS, ULT_POOL_GENERIC, stall_ult, tester, NULL) == 0;
	if (svc->ps_stalls->has_ult)
		pm->heal_nr++;
	else
		free(tester);
}

void
pool_stall_free(struct pool_svc *svc)
{
	stalls_free(svc);
	free(svc->ps_holds);
	svc->ps_holds = NULL;
	svc->ps_hold_nr = 0;
}
