/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Receipts prove that a target has gone back in time, even by a single write, and even together with its memory.
 *
 * A receipt is the number of the target's last durable transaction. The target gives one to a peer for each write and each commit
 * that they share. The peer keeps the highest, and shows it in every message. A target that is shown a higher receipt than it has
 * given to that peer, and than its store had when it was opened, has lost what it had confirmed. dtx_rewind.c then acts.
 *
 * A target raises a peer's receipt only after it has checked a message of that peer. Later work therefore cannot hide a loss.
 *
 * The numbers of a new or rebuilt store begin at the present epoch, which is above all receipts of the store before it.
 * That store may have had a wrong clock, so they also begin above all that peers have shown.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include "base/log.h"
#include "dtx/dtx_internal.h"
#include "vos/vos_peers.h"

#define BASE_KEY    VOS_PEER_OWN
#define RECEIPT_KEY (1ull << 31) /**< no index of a target has this bit */
#define SHOWN_GAP   (1ull << 40) /**< other peers hold later receipts of the same store */

static uint64_t
store_key(const struct dtx_peer *peer)
{
	return (uint64_t)peer->who.rank << 32 | RECEIPT_KEY | peer->who.tgt_idx;
}

/* ---- this target's receipts ---- */

static uint64_t
receipt_now(const struct dtx_tgt *tgt)
{
	return tgt->rewind.receipt_base + vos_pool_durable_seq(tgt->child->spc_vos);
}

MAY_YIELD void
dtx_receipts_renumber(struct dtx_tgt *tgt)
{
	struct vos_pool *vos = tgt->child->spc_vos;
	uint64_t         first = hlc_get(dss_hlc(tgt->child->spc_pool->sp_engine));
	uint64_t         base;

	if (tgt->rewind.shown_receipt > receipt_now(tgt))
		first = MAX_OF(first, tgt->rewind.shown_receipt + SHOWN_GAP);
	base = MAX_OF(first, receipt_now(tgt)) - vos_pool_durable_seq(vos);
	tgt->rewind.opened_receipt = UINT64_MAX; /* A full store must not be found again and again by the same receipts. */
	if (vos_peer_set_epoch(vos, BASE_KEY, base) != 0 || vos_dtx_mark_wait(vos, vos_dtx_mark(vos)) != 0)
		return;
	tgt->rewind.receipt_base = base;
	tgt->rewind.opened_receipt = receipt_now(tgt);
}

MAY_YIELD int
dtx_receipts_open(struct dtx_tgt *tgt)
{
	int rc = vos_peer_epoch(tgt->child->spc_vos, BASE_KEY, &tgt->rewind.receipt_base);

	if (rc != 0) /* The pool module deals with a damaged page. */
		tgt->rewind.receipt_base = 0;
	tgt->rewind.opened_receipt = rc == 0 ? receipt_now(tgt) : UINT64_MAX;
	if (tgt->child->spc_pool->sp_creating)
		dtx_receipts_renumber(tgt);
	return rc == -DER_NOMEM ? rc : 0;
}

void
dtx_receipt_give(struct dtx_peer *peer)
{
	if (peer != NULL && peer->tgt->rewind.state != DTX_REWIND_UNASKED && peer->tgt->rewind.state != DTX_REWIND_FOUND)
		peer->receipts.given = peer->tgt->rewind.last_receipt = receipt_now(peer->tgt);
}

/* ---- the receipts of peers ---- */

MAY_YIELD void
dtx_receipt_load(struct dtx_peer *peer)
{
	uint64_t stored;

	if (peer == NULL || peer->receipt_loaded || vos_peer_epoch(peer->tgt->child->spc_vos, store_key(peer), &stored) != 0)
		return;
	peer->receipt_loaded = true;
	peer->receipt_stored = MAX_OF(peer->receipt_stored, stored);
	peer->receipts.held = MAX_OF(peer->receipts.held, stored);
}

MAY_YIELD void
dtx_receipt_store(struct dtx_peer *peer)
{
	uint64_t before = peer->receipt_stored;

	if (peer->receipts.held <= before)
		return;
	peer->receipt_stored = peer->receipts.held;
	if (vos_peer_set_epoch(peer->tgt->child->spc_vos, store_key(peer), peer->receipt_stored) != 0)
		peer->receipt_stored = before;
}

/* ---- messages ---- */

struct dtx_receipts
dtx_receipts_for(const struct dtx_peer *peer)
{
	return peer != NULL ? peer->receipts : (struct dtx_receipts){0};
}

int
dtx_receipts_take(struct dtx_peer *peer, struct dtx_receipts theirs)
{
	if (peer == NULL)
		return 0;
	peer->receipts.held = MAX_OF(peer->receipts.held, theirs.given);
	peer->tgt->rewind.shown_receipt = MAX_OF(peer->tgt->rewind.shown_receipt, theirs.held);
	if (UNLIKELY(theirs.held > MAX_OF(peer->receipts.given, peer->tgt->rewind.opened_receipt)))
		dtx_rewind_proved(peer);
	return peer->tgt->rewind.state == DTX_REWIND_FOUND ? -DER_AGAIN : 0;
}

struct dtx_receipts
dtx_write_receipts(struct ds_pool_child *child, const struct dtx_member *to, bool is_stored)
{
	struct dtx_peer *peer = dtx_peer_get(child->spc_dtx, to);

	if (is_stored)
		dtx_receipt_give(peer);
	return dtx_receipts_for(peer);
}

int
dtx_write_check(struct ds_pool_child *child, const struct dtx_member *from, struct dtx_receipts theirs)
{
	return dtx_receipts_take(dtx_peer_get(child->spc_dtx, from), theirs);
}
