/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Detects a target that has gone back in time: it was started from an older image of its disk, its virtual machine was resumed from
 * a snapshot, or the disk has lost flushed writes.
 *
 * Each target is a witness for its peers. It keeps their receipts (dtx_receipt.c): a member gives one in its reply to the leader,
 * and a leader when it announces the commit. The witness stores it together with the next batch of commits, so no write waits.
 *
 * Release d558e95 has no receipts, so witnesses also remember the highest epoch that a peer has confirmed. A store always records a
 * bound above all of its epochs (vos_pool_epoch_max()). A confirmed epoch above the bound at the opening proves a loss too.
 *
 * A witness may lose its own disk. So a second after a replicated write, a target raises its bound, and tells it and its last
 * receipt to a few other nodes, its keepers. It also tells them under each new map.
 *
 *     UNASKED ──▶ ASKING ──▶ ASKED ──▶ FOUND ──▶ TRUSTED
 *                    └───────────────────▲          ▲  from any state, when the pool map says that the target's data is lost
 *
 * The rules, which tests/unit/dtx/dtx_rewind_test.c covers:
 *  - A target confirms nothing to a peer, and tells it nothing about its data, before it has compared with that peer. So the peer's
 *    first reply speaks only of earlier starts.
 *  - A target serves no replicated object before it has tried all targets in service, or FIRST_ROUND_NS have passed. One witness is
 *    enough, so the target is found even if the other members of a group are gone.
 *  - An image usually covers a whole engine, so a finding counts for all of the pool's targets there. Silent witnesses prove
 *    nothing. The first round therefore lasts until all those targets have asked, and pool_svc_rewound.c excludes them together.
 *  - A target that was found serves no replicated object until the pool map records the loss. The finding survives a restart.
 *  - While the map records the loss, the target raises its bound to the present. Its witnesses' old replies then prove nothing.
 *  - A resumed target does not know that it should ask. It needs the replies of its members for each write and each read lease, and
 *    those show its receipts. Under a new map that lacks a member, it first hears its keepers.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "dtx/dtx_internal.h"
#include "platform/platform.h"
#include "vos/vos_peers.h"

#define FIRST_ROUND_NS (1 * NSEC_PER_SEC)    /**< silent peers delay the start of service by at most this time */
#define ASKER_NR       8u                    /**< ranks that are asked at the same time */
#define KEEPER_NR      3u                    /**< other nodes that are told the bound under each map */
#define BOUND_STEP_NS  (150 * NSEC_PER_MSEC) /**< a bound is less than this ahead of the clock */
#define RENEW_NS       (1 * NSEC_PER_SEC)    /**< the bound is raised and told so long after a write */
#define CLOCK_JUMP_NS  (1 * NSEC_PER_SEC)
#define SIBLINGS_NS    (2 * NSEC_PER_MSEC) /**< a target looks so often whether the engine's other targets have asked */
#define NEW_MAP_NS     (50 * NSEC_PER_MSEC)
#define RETRY_NS       (1 * NSEC_PER_SEC)
/** Takes the place of a peer in the store. A stored epoch other than 0 means that this target was found to have gone back. */
#define FINDING_KEY (VOS_PEER_OWN + 1)

static uint64_t
store_key(const struct dtx_member *who)
{
	return (uint64_t)who->rank << 32 | who->tgt_idx;
}

/* ---- the witness ---- */

void
dtx_rewind_witness(struct dtx_peer *peer, daos_epoch_t epoch)
{
	if (peer != NULL)
		peer->confirmed = MAX_OF(peer->confirmed, epoch);
}

MAY_YIELD static void
store_epoch(struct dtx_peer *peer)
{
	daos_epoch_t epoch, before;

	if (peer->confirmed <= peer->confirmed_stored)
		return;
	epoch = peer->confirmed;
	before = peer->confirmed_stored;
	peer->confirmed_stored = epoch;
	if (vos_peer_set_epoch(peer->tgt->child->spc_vos, store_key(&peer->who), epoch) != 0)
		peer->confirmed_stored = before; /* The next batch of commits tries again. */
}

MAY_YIELD void
dtx_rewind_store(struct dtx_peer *peer)
{
	if (peer != NULL && peer->receipts.held != 0)
		dtx_receipt_store(peer);
	else if (peer != NULL)
		store_epoch(peer);
}

MAY_YIELD int
dtx_answer_confirmed(struct dtx_tgt *tgt, crt_rpc_t *rpc)
{
	const struct dtx_call_in *in = rpc->cr_input;
	struct dtx_peer          *peer = dtx_peer_get(tgt, &(struct dtx_member){rpc->cr_ep.ep_rank, in->tgt});
	struct dtx_ref           *ref = crt_req_alloc(rpc, sizeof(*ref));
	daos_epoch_t              stored = 0;
	int                       rc;

	if (peer == NULL || ref == NULL)
		return -DER_NOMEM;
	if (in->refs.iov_len == sizeof(*ref)) {
		dtx_rewind_witness(peer, ((const struct dtx_ref *)in->refs.iov_buf)->epoch);
		store_epoch(peer);
		dtx_receipt_store(peer);
	}
	rc = vos_peer_epoch(tgt->child->spc_vos, store_key(&peer->who), &stored);
	if (rc != 0)
		return rc;
	*ref = (struct dtx_ref){.epoch = MAX_OF(peer->confirmed, stored)};
	d_iov_set(&((struct dtx_call_out *)rpc->cr_output)->refs, ref, sizeof(*ref));
	return 0;
}

/* ---- comparing with a witness ---- */

static void rewind_wake(struct dtx_tgt *tgt);

/** Does the pool map say that this target has lost its data, and has not got it back yet? */
static bool
is_lost_by_map(const struct dtx_tgt *tgt)
{
	struct dtx_member         self = dtx_member_self(tgt->child);
	struct pool_map          *map = ds_pool_map_get(tgt->child->spc_pool);
	const struct pool_target *own = map == NULL ? NULL : pool_map_find(map, self.rank, self.tgt_idx);
	bool                      lost = own != NULL && own->fseq == 1 && (own->status & PO_ST_HAS_ALL) == 0;

	pool_map_decref(map);
	return lost;
}

/** Planted bugs that lose flushed writes turn the detection off too. It would repair the damage that tests must find. */
static bool
is_planted_off(void)
{
	return D_PLANTED(D_PLANTED_REWOUND_BELIEVED) || D_PLANTED(D_PLANTED_UNFLUSHED) || D_PLANTED(D_PLANTED_SHORT_REPLAY) ||
	       D_PLANTED(D_PLANTED_ACK_EARLY) || D_PLANTED(D_PLANTED_PREPARE_EARLY);
}

/* ---- the engine's other targets ---- */

static void
finding_share(struct dtx_tgt *tgt)
{
	tgt->rewind.rewound_nr = ++tgt->child->spc_pool->sp_rewound_nr;
}

static void
finding_adopt(struct dtx_tgt *tgt)
{
	struct dtx_rewind *rw = &tgt->rewind;
	uint32_t           rewound_nr = tgt->child->spc_pool->sp_rewound_nr;

	if (LIKELY(rw->rewound_nr == rewound_nr))
		return;
	rw->rewound_nr = rewound_nr;
	if (rw->told_lost || is_lost_by_map(tgt))
		return;
	rw->state = DTX_REWIND_FOUND;
	rewind_wake(tgt);
}

void
dtx_rewind_release(struct dtx_tgt *tgt)
{
	if (tgt->rewind.is_awaited)
		tgt->child->spc_pool->sp_unasked_nr--;
	tgt->rewind.is_awaited = false;
}

/** A target shares its finding before it releases the others, so the last look at the findings comes after the wait. */
MAY_YIELD static void
siblings_await(struct dtx_tgt *tgt)
{
	struct dtx_rewind *rw = &tgt->rewind;

	while (tgt->child->spc_pool->sp_unasked_nr > 0 && rw->state < DTX_REWIND_FOUND && plat_now_ns() < rw->asking_until_ns &&
	       dtx_pause(tgt->child, SIBLINGS_NS))
		finding_adopt(tgt);
	finding_adopt(tgt);
}

/* ---- the verdict of a witness ---- */

void
dtx_rewind_proved(struct dtx_peer *peer)
{
	struct dtx_tgt    *tgt = peer->tgt;
	struct dtx_rewind *rw = &tgt->rewind;

	/* Only a map can tell that the loss is known. The first round asks the peer again. */
	if (rw->state == DTX_REWIND_UNASKED || rw->state == DTX_REWIND_FOUND || is_planted_off())
		return;
	if (rw->told_lost || is_lost_by_map(tgt)) {
		rewind_wake(tgt); /* start_afresh() makes this receipt void too. */
		return;
	}
	D_WARN("pool " DF_UUID ": target %u lacks a write that it has confirmed to rank %u", DP_UUID(tgt->child->spc_pool->sp_uuid),
	       tgt->child->spc_tgt_idx, peer->who.rank);
	rw->state = DTX_REWIND_FOUND;
	finding_share(tgt);
	rewind_wake(tgt);
}

static void
judge_reply(struct dtx_peer *peer, daos_epoch_t confirmed)
{
	struct dtx_rewind *rw = &peer->tgt->rewind;

	/* After an earlier reply, this target may have confirmed new writes to the peer. */
	if (peer->compared || rw->state >= DTX_REWIND_FOUND)
		return;
	peer->compared = true;
	if (confirmed > rw->opened_bound)
		dtx_rewind_proved(peer);
}

MAY_YIELD static int
compare_with(struct dtx_tgt *tgt, const struct dtx_member *who)
{
	struct dtx_peer           *peer = dtx_peer_get(tgt, who);
	const struct dtx_call_out *out;
	crt_rpc_t                 *rpc;
	int                        rc;

	if (peer == NULL)
		return -DER_NOMEM;
	if (peer->compared)
		return 0;
	rc = dtx_call(tgt, who, DTX_CONFIRMED, NULL, 0, &rpc);
	if (rc == -DER_PROTO) /* An engine of an earlier release remembers nothing. */
		judge_reply(peer, 0);
	if (rc != 0)
		return peer->compared ? 0 : rc;
	out = rpc->cr_output;
	if (out->refs.iov_len == sizeof(struct dtx_ref))
		judge_reply(peer, ((const struct dtx_ref *)out->refs.iov_buf)->epoch);
	else
		rc = -DER_PROTO;
	crt_req_decref(rpc);
	return rc;
}

/* ---- asking all targets ---- */

struct round {
	struct dtx_tgt  *tgt;
	struct pool_map *map;
	uint32_t         next; /**< position in the map of the next rank to ask */
};

MAY_YIELD static void
asker_ult(void *arg)
{
	struct round   *round = arg;
	struct dtx_tgt *tgt = round->tgt;
	d_rank_t        self = dtx_member_self(tgt->child).rank;

	while (round->next < pool_map_rank_nr(round->map)) {
		const struct pool_domain *dom = pool_map_domain(round->map, round->next++);

		for (uint32_t i = 0; i < dom->tgt_nr && dom->rank != self; i++) {
			if (tgt->stopping || tgt->rewind.state >= DTX_REWIND_FOUND)
				return;
			if ((pool_map_target(round->map, dom->tgt_first + i)->status & PO_ST_SERVES) == 0)
				continue;
			if (compare_with(tgt, &(struct dtx_member){dom->rank, i}) == -DER_TIMEDOUT)
				break;
		}
	}
}

/** Tries each target in service once. The next map, or the first request between the two, tries a silent target again. */
MAY_YIELD static void
ask_round(struct dtx_tgt *tgt)
{
	struct round round = {.tgt = tgt, .map = ds_pool_map_get(tgt->child->spc_pool)};
	struct ult  *askers[ASKER_NR - 1];
	uint32_t     nr = 0;

	D_ASSERT(round.map != NULL);
	while (nr < ARRAY_NR(askers) && nr + 2 < pool_map_rank_nr(round.map) &&
	       ult_create(NULL, ULT_POOL_GENERIC, asker_ult, &round, 0, &askers[nr]) == 0)
		nr++;
	asker_ult(&round);
	while (nr > 0)
		ult_join(askers[--nr]);
	pool_map_decref(round.map);
}

/* ---- telling the bound ---- */

static bool
is_among(const uint32_t *nodes, uint32_t nr, uint32_t node)
{
	for (uint32_t i = 0; i < nr; i++)
		if (nodes[i] == node)
			return true;
	return false;
}

MAY_YIELD static void
tell_keeper(struct dtx_tgt *tgt, const struct dtx_member *who, daos_epoch_t bound)
{
	struct dtx_peer *peer = dtx_peer_get(tgt, who);

	if (peer == NULL || dtx_rewind_check(tgt->child, who) != 0)
		return;
	/* The keeper shows its old receipt before it gets a new one. */
	if (peer->receipts.given < tgt->rewind.last_receipt && dtx_call(tgt, who, DTX_CONFIRMED, NULL, 0, NULL) != 0)
		return;
	peer->receipts.given = tgt->rewind.last_receipt;
	(void)!dtx_call(tgt, who, DTX_CONFIRMED, &(struct dtx_ref){.epoch = bound}, 1, NULL);
}

/** Tells @bound to the next targets in the map that have all their data, each on another node. */
MAY_YIELD static void
tell_keepers(struct dtx_tgt *tgt, const struct pool_map *map, daos_epoch_t bound)
{
	struct dtx_member         self = dtx_member_self(tgt->child);
	const struct pool_target *own = pool_map_find(map, self.rank, self.tgt_idx);
	uint32_t                  nodes[1 + KEEPER_NR] = {pool_map_node(map, self.rank)}, node_nr = 1;

	for (uint32_t i = 1; own != NULL && i < pool_map_target_nr(map) && node_nr < ARRAY_NR(nodes); i++) {
		const struct pool_target *other = pool_map_target(map, (own->id + i) % pool_map_target_nr(map));
		struct dtx_member         who = {other->rank, other->tgt_idx};

		if (tgt->stopping || tgt->rewind.state == DTX_REWIND_FOUND)
			return;
		if ((other->status & PO_ST_HAS_ALL) == 0 || is_among(nodes, node_nr, pool_map_node(map, other->rank)))
			continue;
		nodes[node_nr++] = pool_map_node(map, other->rank);
		tell_keeper(tgt, &who, bound);
	}
}

MAY_YIELD static void
tell_bound(struct dtx_tgt *tgt)
{
	struct vos_pool *vos = tgt->child->spc_vos;
	struct pool_map *map = ds_pool_map_get(tgt->child->spc_pool);
	daos_epoch_t     bound = vos_pool_epoch_max(vos);

	if ((bound != 0 || tgt->child->spc_pool->sp_degraded) && pool_map_node_nr(map) > 1 &&
	    vos_dtx_mark_wait(vos, vos_dtx_mark(vos)) == 0)
		tell_keepers(tgt, map, bound);
	pool_map_decref(map);
}

/** The store had no room for its new numbers. After a restart, its old receipts would prove the repaired loss again. */
static bool
must_renumber(const struct dtx_rewind *rw)
{
	return rw->state == DTX_REWIND_TRUSTED && rw->opened_receipt == UINT64_MAX;
}

MAY_YIELD static void
renew_ult(void *arg)
{
	struct dtx_tgt    *tgt = arg;
	struct dtx_rewind *rw = &tgt->rewind;

	while (rw->renewal == DTX_RENEWAL_DUE && dtx_pause(tgt->child, RENEW_NS)) {
		rw->renewal = DTX_RENEWAL_TELLING;
		if (must_renumber(rw))
			rewind_wake(tgt);
		/*
		 * A higher bound would hide a rewind from the witnesses that have not been asked yet, if the target then restarts.
		 */
		if ((rw->state == DTX_REWIND_ASKED || rw->state == DTX_REWIND_TRUSTED) &&
		    vos_pool_epoch_reserve(tgt->child->spc_vos, hlc_get(dss_hlc(tgt->child->spc_pool->sp_engine))) == 0)
			tell_bound(tgt);
	}
	rw->renewal = DTX_RENEWAL_IDLE;
	ds_pool_child_put(tgt->child);
}

void
dtx_rewind_committed(struct dtx_peer *peer)
{
	struct dtx_tgt *tgt = peer == NULL ? NULL : peer->tgt;

	if (tgt == NULL || tgt->stopping || peer->who.rank == dtx_member_self(tgt->child).rank)
		return;
	if (tgt->rewind.renewal == DTX_RENEWAL_IDLE) {
		if (ult_create(NULL, ULT_POOL_GENERIC, renew_ult, tgt, 0, NULL) != 0)
			return;
		tgt->child->spc_ref++;
	}
	tgt->rewind.renewal = DTX_RENEWAL_DUE;
}

/* ---- after a finding ---- */

/** Returns when the finding is durable. */
MAY_YIELD static int
store_finding(struct dtx_tgt *tgt, bool found)
{
	struct vos_pool *vos = tgt->child->spc_vos;
	int              rc;

	if (tgt->rewind.finding_stored == found)
		return 0;
	rc = vos_peer_set_epoch(vos, FINDING_KEY, found);
	if (rc == 0)
		rc = vos_dtx_mark_wait(vos, vos_dtx_mark(vos));
	if (rc == 0)
		tgt->rewind.finding_stored = found;
	return rc;
}

/** Returns how long to wait before the next step. */
MAY_YIELD static uint64_t
report_finding(struct dtx_tgt *tgt)
{
	int rc;

	(void)!store_finding(tgt, true); /* Without the record, the witnesses still tell the same after a restart. */
	rc = ds_pool_child_rewound(tgt->child, &tgt->rewind.announced);
	if (rc == 0 && is_lost_by_map(tgt))
		return 0;
	ds_pool_behind(tgt->child->spc_pool);
	return rc == 0 || rc == -DER_MISMATCH ? NEW_MAP_NS : RETRY_NS;
}

/** The rebuild is responsible for all that is missing here, so the witnesses' memories are obsolete. */
MAY_YIELD static int
start_afresh(struct dtx_tgt *tgt)
{
	daos_epoch_t now = hlc_get(dss_hlc(tgt->child->spc_pool->sp_engine));
	int          rc = vos_pool_epoch_reserve(tgt->child->spc_vos, now + hlc_span_from_ns(BOUND_STEP_NS));

	dtx_receipts_renumber(tgt);
	if (rc == 0)
		rc = store_finding(tgt, false);
	if (rc != 0)
		return rc;
	tgt->rewind.state = DTX_REWIND_TRUSTED;
	tgt->rewind.told_lost = tgt->rewind.announced = false;
	return 0;
}

/* ---- the ULT ---- */

MAY_YIELD static void
rewind_ult(void *arg)
{
	struct dtx_tgt    *tgt = arg;
	struct dtx_rewind *rw = &tgt->rewind;
	uint64_t           pause_ns = 0;

	while ((rw->woken || rw->state == DTX_REWIND_FOUND) && dtx_pause(tgt->child, pause_ns)) {
		rw->woken = false;
		pause_ns = 0;
		if (rw->must_share && !rw->told_lost && !is_lost_by_map(tgt))
			finding_share(tgt);
		rw->must_share = false;
		if (rw->told_lost || is_lost_by_map(tgt))
			pause_ns = start_afresh(tgt) == 0 ? 0 : RETRY_NS;
		else if (rw->state == DTX_REWIND_FOUND)
			pause_ns = report_finding(tgt);
		else if (rw->state != DTX_REWIND_TRUSTED)
			ask_round(tgt);
		else if (must_renumber(rw))
			dtx_receipts_renumber(tgt);
		dtx_rewind_release(tgt);
		if (rw->state == DTX_REWIND_ASKING)
			siblings_await(tgt);
		if (rw->state == DTX_REWIND_ASKING)
			rw->state = DTX_REWIND_ASKED;
		if (!ult_eventual_is_set(&rw->first_round))
			ult_eventual_set(&rw->first_round, 0);
		if (rw->must_tell && rw->state != DTX_REWIND_FOUND) {
			rw->must_tell = false;
			tell_bound(tgt);
		}
		if ((!rw->must_tell || rw->state == DTX_REWIND_FOUND) && !ult_eventual_is_set(&rw->keepers_heard))
			ult_eventual_set(&rw->keepers_heard, 0);
	}
	rw->running = false;
	ds_pool_child_put(tgt->child);
}

static void
rewind_wake(struct dtx_tgt *tgt)
{
	struct dtx_rewind *rw = &tgt->rewind;

	rw->woken = true;
	if (rw->running || tgt->stopping || tgt->child->spc_pool->sp_map_version == 0)
		return;
	tgt->child->spc_ref++;
	rw->running = ult_create(NULL, ULT_POOL_GENERIC, rewind_ult, tgt, 0, NULL) == 0;
	if (!rw->running) {
		ds_pool_child_put(tgt->child);
	} else if (rw->state == DTX_REWIND_UNASKED) {
		rw->state = DTX_REWIND_ASKING;
		rw->asking_until_ns = plat_now_ns() + FIRST_ROUND_NS;
	}
}

MAY_YIELD int
dtx_rewind_open(struct dtx_tgt *tgt)
{
	struct dtx_rewind *rw = &tgt->rewind;
	daos_epoch_t       found = 0;
	int                rc;

	/* If the page with the finding is damaged, the pool module deals with that, and the witnesses are asked as usual. */
	if (vos_peer_epoch(tgt->child->spc_vos, FINDING_KEY, &found) == -DER_NOMEM)
		return -DER_NOMEM;
	*rw = (struct dtx_rewind){.opened_bound = vos_pool_epoch_max(tgt->child->spc_vos), .finding_stored = found != 0};
	rw->clock_lead = hlc_get(dss_hlc(tgt->child->spc_pool->sp_engine)) - hlc_span_from_ns(plat_boot_ns());
	ult_eventual_init(&rw->first_round);
	ult_eventual_init(&rw->keepers_heard);
	if (found != 0)
		rw->state = DTX_REWIND_FOUND;
	else if (tgt->child->spc_pool->sp_creating)
		rw->state = DTX_REWIND_TRUSTED;
	rc = dtx_receipts_open(tgt);
	if (rc != 0)
		return rc;
	rw->must_share = found != 0;
	rw->rewound_nr = tgt->child->spc_pool->sp_rewound_nr;
	rw->is_awaited = rw->state != DTX_REWIND_TRUSTED;
	tgt->child->spc_pool->sp_unasked_nr += rw->is_awaited;
	return 0;
}

static void
map_note(struct dtx_tgt *tgt, bool needs_keepers)
{
	struct dtx_rewind *rw = &tgt->rewind;
	uint32_t           version = tgt->child->spc_pool->sp_map_version;

	rw->told_lost = rw->told_lost || is_lost_by_map(tgt);
	finding_adopt(tgt); /* A leader of an earlier release excludes only the targets that report. */
	if ((needs_keepers || rw->told_lost) && version != rw->told_version) { /* A new store must learn its old receipts. */
		rw->told_version = version;
		rw->must_tell = true;
		rw->keepers_until_ns = plat_now_ns() + FIRST_ROUND_NS;
		if (ult_eventual_is_set(&rw->keepers_heard))
			ult_eventual_reset(&rw->keepers_heard);
	}
	if (rw->state != DTX_REWIND_TRUSTED || rw->told_lost || rw->must_tell)
		rewind_wake(tgt);
}

/** An empty store has nothing to tell, so it hears its keepers only when a request needs that. */
void
dtx_rewind_told(struct dtx_tgt *tgt)
{
	map_note(tgt, vos_pool_epoch_max(tgt->child->spc_vos) != 0);
}

void
dtx_rewind_watch_clock(struct ds_pool_child *child, daos_epoch_t sent)
{
	struct dtx_tgt  *tgt = child->spc_dtx;
	daos_epoch_t     now = hlc_get(dss_hlc(child->spc_pool->sp_engine));
	uint64_t         lead = MAX_OF(sent, now) - hlc_span_from_ns(plat_boot_ns());
	struct dtx_peer *peer;

	if (UNLIKELY((int64_t)(lead - tgt->rewind.clock_lead) > (int64_t)hlc_span_from_ns(CLOCK_JUMP_NS))) {
		d_list_for_each(peer, &tgt->peers, link)
			peer->heard_ns = 0;
		tgt->reports[POOL_USE_READ].sent_ns = 0;
	}
	tgt->rewind.clock_lead = lead;
}

/** The member that has left may have been the only one to hold this target's last receipt. */
MAY_YIELD static void
keepers_await(struct dtx_tgt *tgt)
{
	struct dtx_rewind *rw = &tgt->rewind;
	uint64_t           now_ns;
	int                value;

	if (rw->told_version != tgt->child->spc_pool->sp_map_version)
		map_note(tgt, true);
	if (!ult_eventual_is_set(&rw->keepers_heard) && (now_ns = plat_now_ns()) < rw->keepers_until_ns)
		(void)!ult_eventual_timedwait(&rw->keepers_heard, rw->keepers_until_ns - now_ns, &value);
}

MAY_YIELD int
dtx_rewind_check(struct ds_pool_child *child, const struct dtx_member *peer)
{
	struct dtx_tgt    *tgt = child->spc_dtx;
	struct dtx_rewind *rw;
	uint64_t           now_ns;
	int                value, rc = 0;

	if (tgt != NULL && peer == NULL && UNLIKELY(child->spc_pool->sp_degraded))
		keepers_await(tgt);
	if (tgt != NULL)
		finding_adopt(tgt);
	if (tgt == NULL || tgt->rewind.state == DTX_REWIND_TRUSTED)
		return 0;
	rw = &tgt->rewind;
	if (rw->state == DTX_REWIND_UNASKED || rw->state == DTX_REWIND_FOUND)
		rewind_wake(tgt);
	if (rw->state == DTX_REWIND_ASKING && (now_ns = plat_now_ns()) < rw->asking_until_ns)
		(void)!ult_eventual_timedwait(&rw->first_round, rw->asking_until_ns - now_ns, &value);
	if (rw->state == DTX_REWIND_UNASKED) /* There is no map yet. */
		return -DER_AGAIN;
	if (peer != NULL && rw->state < DTX_REWIND_FOUND)
		rc = compare_with(tgt, peer);
	return rc != 0 || rw->state == DTX_REWIND_FOUND ? -DER_AGAIN : 0;
}
