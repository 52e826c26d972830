/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Changes that this target leads.
 *
 * Invariants, checked by dtx_lead_check_invariants():
 *  1. The leader lists an attempt, with its epoch, before any other member hears of it. The attempt stays listed until all members
 *     have it or none has. [6]
 *  2. The epochs within a bucket ascend. The leader takes an epoch from the clock when it lists the attempt, without a yield
 *     between.
 *  3. A reply counts only under the version of the pool map for which it was given. [5]
 *  4. An attempt is committed when all full members of the current map have it, and all earlier writes of its dkey have ended. [8]
 *  5. Requests in flight refer to the lead and to the client's request. All of them have ended before dtx_lead_end() returns.
 *  6. Once invariant 4 holds, the attempt is never dropped. The client gets its reply before this target's trees contain the write.
 *
 * The numbers in brackets refer to the invariants in README.md. tests/unit/dtx/dtx_lead_test.c covers invariants 3, 4 and 6, which
 * involve several members.
 */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/errno_map.h"
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "base/uuid.h"
#include "dtx/dtx_internal.h"
#include "engine/engine_stall.h"
#include "platform/platform.h"
#include "ult/ult_wait.h"

#define ASK_TIMEOUT_S 5
#define LOOK_NS       (50 * NSEC_PER_MSEC) /**< how often it is looked whether the map changed, while answers are missing */
#define PAUSE_NS      (5 * NSEC_PER_MSEC)  /**< before a member that could not take it is asked again */

struct dtx_waiter {
	d_list_t            link;
	struct ult_eventual ended;
};

/** The request to one member. */
struct dtx_ask {
	struct dtx_lead  *lead;
	struct dtx_member to;
	crt_rpc_t        *rpc; /**< sent, not looked at yet; NULL: none */
	bool              answered;
	int               rc;      /**< of the transport */
	uint32_t          version; /**< of the map it was sent under */
	uint32_t          has;     /**< version under which the member has it; 0: not known to */
	uint32_t          csum;
	uint64_t          sent_ns; /**< by plat_boot_ns() */
	uint64_t          first_ns; /**< sent_ns of the first copy */
	uint64_t          next_ns; /**< not asked again before */
};

/** Of a change that this target leads: it is on the xstream that owns the target's part of it. */
static void
lead_check(const struct dtx_lead *lead)
{
	D_ASSERT(lead->tgt->child->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	D_ASSERT(lead->group.leads && lead->group.full_nr <= lead->group.nr && lead->group.nr <= DTX_MEMBER_MAX);
	D_ASSERT(lead->att.epoch != 0 && !d_list_empty(&lead->att.link)); /* invariant 1 */
}

/* ---- attempts ---- */

static d_list_t *
bucket_of(struct dtx_tgt *tgt, const daos_unit_oid_t *oid)
{
	uint64_t hash = (oid->id_pub.lo ^ oid->id_pub.hi ^ oid->id_shard) * 0x9e3779b97f4a7c15ULL;

	return &tgt->buckets[hash >> 32 & (DTX_BUCKET_NR - 1)];
}

struct dtx_attempt *
dtx_attempt_find(const struct dtx_tgt *tgt, const struct dtx_id *id)
{
	struct d_hash_node *node = d_hash_find(&tgt->attempts, id, sizeof(*id));

	return node == NULL ? NULL : CONTAINER_OF(node, struct dtx_attempt, node);
}

static bool
attempts_meet(const struct dtx_attempt *a, const struct dtx_attempt *b)
{
	return (a->dkey_hash == 0 || b->dkey_hash == 0 || a->dkey_hash == b->dkey_hash) &&
	       memcmp(&a->oid, &b->oid, sizeof(a->oid)) == 0 && d_uuid_equal(a->cont, b->cont);
}

/** The lead's attempt must be open. This also asserts invariant 1 of dtx_part.c. */
static void
dtx_lead_check_invariants(const struct dtx_lead *lead)
{
	const struct dtx_attempt *att = &lead->att;
	const d_list_t           *bucket = bucket_of(lead->tgt, &att->oid), *link = att->link.prev;

	D_ASSERT(dtx_attempt_find(lead->tgt, &att->id) == att);
	D_ASSERT(att->link.next == bucket || d_list_entry(att->link.next, struct dtx_attempt, link)->epoch >= att->epoch);
	for (uint32_t i = 0; i < 16 && link != bucket; i++, link = link->prev) {
		const struct dtx_attempt *earlier = d_list_entry(link, struct dtx_attempt, link);

		D_ASSERT(earlier->epoch <= att->epoch);
		D_ASSERT(!lead->promised || !attempts_meet(earlier, att));
	}
	/* The lead keeps each request that it has sent until that request has ended. */
	for (uint32_t i = 0; i < lead->ask_nr; i++)
		D_ASSERT(lead->asks[i].rpc != NULL || lead->asks[i].answered || lead->asks[i].version == 0);
}

void
dtx_lead_narrow(struct dtx_lead *lead, const daos_key_t *const dkeys[2])
{
	for (uint32_t i = 0; i < ARRAY_NR(lead->att.pair); i++)
		lead->att.pair[i] = pl_dkey_hash(lead->att.oid.id_pub, dkeys[i]) | 1;
}

static bool
pair_spares(const struct dtx_attempt *att, uint64_t dkey_hash)
{
	return att->pair[0] != 0 && dkey_hash != 0 && att->pair[0] != dkey_hash && att->pair[1] != dkey_hash;
}

bool
dtx_has_later_part(struct dtx_tgt *tgt, const struct dtx_attempt *att)
{
	struct dtx_attempt *other;

	d_list_for_each(other, bucket_of(tgt, &att->oid), link)
		if (other->epoch >= att->epoch && attempts_meet(other, att) && !pair_spares(other, att->dkey_hash) &&
		    CONTAINER_OF(other, struct dtx_lead, att)->promised)
			return true;
	return false;
}

int
dtx_attempt_open_at(struct dtx_tgt *tgt, struct dtx_attempt *att, daos_epoch_t epoch)
{
	d_list_t           *bucket = bucket_of(tgt, &att->oid);
	struct dtx_attempt *other, *after = NULL;

	d_list_for_each(other, bucket, link) {
		if (other->epoch >= epoch && attempts_meet(other, att)) /* deciders may choose the same one */
			return -DER_TX_BUSY;
		if (other->epoch < epoch)
			after = other;
	}
	if (d_hash_insert(&tgt->attempts, &att->node, &att->id, sizeof(att->id)) != 0)
		return -DER_INPROGRESS;
	att->epoch = epoch;
	d_list_init(&att->waiters);
	d_list_add(&att->link, after == NULL ? bucket : &after->link);
	return 0;
}

static int
attempt_open(struct dtx_tgt *tgt, struct dtx_attempt *att)
{
	int rc = d_hash_insert(&tgt->attempts, &att->node, &att->id, sizeof(att->id));

	if (rc != 0)
		return -DER_INPROGRESS;
	att->epoch = hlc_get(dss_hlc(tgt->child->spc_pool->sp_engine));
	d_list_init(&att->waiters);
	D_ASSERT(d_list_empty(bucket_of(tgt, &att->oid)) ||
		 d_list_entry(bucket_of(tgt, &att->oid)->prev, struct dtx_attempt, link)->epoch < att->epoch); /* invariant 2 */
	d_list_add_tail(&att->link, bucket_of(tgt, &att->oid));
	return 0;
}

static void
attempt_close(struct dtx_tgt *tgt, struct dtx_attempt *att)
{
	struct dtx_waiter *waiter;

	d_hash_remove(&tgt->attempts, &att->node);
	d_list_del(&att->link);
	while ((waiter = d_list_first(&att->waiters, struct dtx_waiter, link)) != NULL) {
		d_list_del(&waiter->link);
		ult_eventual_set(&waiter->ended, 0);
	}
}

MAY_YIELD void
dtx_attempt_wait(struct dtx_attempt *att)
{
	struct dtx_waiter waiter;

	ult_eventual_init(&waiter.ended);
	d_list_add_tail(&waiter.link, &att->waiters);
	(void)ult_eventual_wait_patiently(&waiter.ended);
}

MAY_YIELD void
dtx_wait_before(struct dtx_tgt *tgt, struct dtx_attempt *att)
{
	struct dtx_attempt *other;
	bool                found = true;

	while (found) {
		found = false;
		d_list_for_each(other, bucket_of(tgt, &att->oid), link) {
			if (other == att || other->epoch >= att->epoch)
				break;
			if (attempts_meet(other, att)) {
				found = true;
				break;
			}
		}
		if (found)
			dtx_attempt_wait(other);
	}
}

/* ---- beginning ---- */

static int
why_short(struct ds_pool_child *child, daos_unit_oid_t oid)
{
	struct dtx_cells cells;
	int              rc = dtx_cells_find(child, oid, &cells);

	if (rc == 0)
		rc = dtx_cells_check(&cells);
	return rc == -DER_RF || rc == -DER_DATA_LOSS ? rc : -DER_AGAIN;
}

MAY_YIELD int
dtx_lead_prepare(struct dtx_lead *lead, struct ds_cont_hdl *hdl, const struct dtx_id *id, daos_unit_oid_t oid,
		 const daos_key_t *dkey)
{
	struct ds_pool_child *child = hdl->sch_pool;
	int                   rc;

	*lead = (struct dtx_lead){.hdl = hdl, .tgt = child->spc_dtx, .att = {.id = *id, .oid = uoid_of_keys(oid)}, .oid = oid};
	if (lead->tgt == NULL)
		return -DER_NOTSUPPORTED;
	ult_eventual_init(&lead->answered);
	d_uuid_copy(lead->att.cont, hdl->sch_cont_uuid);
	if (dkey != NULL)
		lead->att.dkey_hash = pl_dkey_hash(oid.id_pub, dkey) | 1;
	do {
		rc = dtx_group_find(child, oid.id_pub, oid.id_shard, &lead->group);
		if (rc == 0 && !lead->group.leads)
			rc = -DER_STALE;
		if (rc == 0 && dtx_group_is_short(&lead->group))
			rc = why_short(child, oid);
		if (rc == 0)
			rc = dtx_take_over(lead->tgt, &lead->group);
		if (rc != 0)
			return rc;
	} while (lead->group.version != child->spc_pool->sp_map_version);
	return 0;
}

MAY_YIELD int
dtx_lead_begin(struct dtx_lead *lead, struct ds_cont_hdl *hdl, const struct dtx_id *id, daos_unit_oid_t oid,
	       const daos_key_t *dkey, bool conditional)
{
	int rc;

	/*
	 * A leader without other members commits the write in one step, and readers see it at once. So it first waits for the
	 * leases of the members that have left, and reports the write.
	 */
	do {
		rc = dtx_lead_prepare(lead, hdl, id, oid, dkey);
		if (rc == 0 && dtx_lead_is_alone(lead))
			dtx_hold(lead->tgt);
	} while (rc == 0 && lead->group.version != hdl->sch_pool->spc_pool->sp_map_version);
	if (rc == 0 && lead->group.lacks)
		rc = dtx_witness(hdl->sch_pool, lead->group.version, POOL_USE_WRITE,
				 hlc_get(dss_hlc(hdl->sch_pool->spc_pool->sp_engine)));
	if (rc == 0)
		rc = attempt_open(lead->tgt, &lead->att);
	if (rc == 0 && conditional)
		dtx_wait_before(lead->tgt, &lead->att);
	return rc;
}

MAY_YIELD int
dtx_view_begin(struct ds_cont_hdl *hdl, daos_unit_oid_t oid, daos_epoch_t *epoch)
{
	const struct dtx_id nobody = {0};
	struct dtx_lead     lead;
	daos_epoch_t        now;
	int                 rc = dtx_lead_prepare(&lead, hdl, &nobody, oid, NULL);

	if (rc != 0)
		return rc;
	now = hlc_get(dss_hlc(hdl->sch_pool->spc_pool->sp_engine));
	*epoch = MIN_OF(*epoch, now);
	dtx_marks_floor(lead.tgt, *epoch); /* parts have epochs of other engines' clocks */
	lead.att.epoch = *epoch + 1;       /* a change at the same epoch is seen, too */
	dtx_wait_before(lead.tgt, &lead.att);
	return lead.tgt->stopping ? -DER_SHUTDOWN : 0;
}

/* ---- asking the members ---- */

/** On the scheduler. */
static void
ask_answered(const struct crt_cb_info *info)
{
	struct dtx_ask *ask = info->cci_arg;

	D_ASSERT(ask->rpc != NULL && !ask->answered);
	ask->rc = info->cci_rc;
	ask->answered = true;
	if (!ult_eventual_is_set(&ask->lead->answered))
		ult_eventual_set(&ask->lead->answered, 0);
}

static void
ask_send(struct dtx_ask *ask, uint32_t version)
{
	struct dtx_lead *lead = ask->lead;
	uint64_t         off = D_PLANTED(D_PLANTED_RESEND_EPOCH) && ask->sent_ns != 0;
	int              rc = lead->ops->make(lead->arg, &ask->to, version, lead->att.epoch + off, &ask->rpc);

	if (rc == 0)
		rc = crt_req_set_timeout(ask->rpc, ASK_TIMEOUT_S);
	if (rc != 0) {
		D_DEBUG("rank %u target %u is asked later: " DF_RC, ask->to.rank, ask->to.tgt_idx, DP_RC(rc));
		if (ask->rpc != NULL)
			crt_req_decref(ask->rpc);
		ask->rpc = NULL;
		ask->next_ns = plat_now_ns() + PAUSE_NS;
		return;
	}
	ask->version = version;
	ask->sent_ns = plat_boot_ns();
	ask->first_ns = ask->first_ns != 0 ? ask->first_ns : ask->sent_ns;
	ask->answered = false;
	crt_req_addref(ask->rpc); /* crt_req_send() takes one; the answer is read with the other */
	(void)crt_req_send(ask->rpc, ask_answered, ask);
}

/** Members come and go while a change is under way. */
static uint32_t
ask_nr_max(const struct dtx_lead *lead)
{
	return uoid_has_cells(lead->oid.id_shard) ? 2 * DTX_MEMBER_MAX : 2 * DTX_COPY_MAX;
}

static struct dtx_ask *
asks_alloc(const struct dtx_lead *lead)
{
	size_t bytes = ask_nr_max(lead) * sizeof(struct dtx_ask);

	return uoid_has_cells(lead->oid.id_shard) ? malloc(bytes) : d_spares_get(&lead->tgt->spare_asks, bytes);
}

static void
asks_free(const struct dtx_lead *lead)
{
	if (lead->asks == NULL || uoid_has_cells(lead->oid.id_shard))
		free(lead->asks);
	else
		d_spares_put(&lead->tgt->spare_asks, lead->asks);
}

static struct dtx_ask *
ask_of(struct dtx_lead *lead, const struct dtx_member *to)
{
	for (uint32_t i = 0; i < lead->ask_nr; i++)
		if (lead->asks[i].to.rank == to->rank && lead->asks[i].to.tgt_idx == to->tgt_idx)
			return &lead->asks[i];
	D_ASSERT(lead->ask_nr < ask_nr_max(lead));
	lead->asks[lead->ask_nr] = (struct dtx_ask){.lead = lead, .to = *to};
	return &lead->asks[lead->ask_nr++];
}

void
dtx_lead_send(struct dtx_lead *lead, const struct dtx_request_ops *ops, void *arg)
{
	lead_check(lead);
	D_ASSERT(lead->ops == NULL && lead->ask_nr == 0);
	lead->ops = ops;
	lead->arg = arg;
	lead->asks = asks_alloc(lead);
	for (uint32_t i = 0; lead->asks != NULL && i < lead->group.nr; i++)
		ask_send(ask_of(lead, &lead->group.others[i]), lead->group.version);
}

/** Take the answer of a member. Returns what makes the change impossible, else 0. */
static int
ask_settle(struct dtx_ask *ask)
{
	int              rc = ask->rc != 0 ? ask->rc : ask->lead->ops->answer(ask->lead->arg, ask->rpc, &ask->csum);
	bool             lacks_values = rc > 0;
	struct dtx_peer *peer;

	crt_req_decref(ask->rpc);
	ask->rpc = NULL;
	rc = lacks_values ? -rc : rc;
	if (rc == 0 || D_PLANTED(D_PLANTED_REFUSED))
		ask->has = ask->version;
	peer = rc == 0 ? dtx_peer_get(ask->lead->tgt, &ask->to) : NULL;
	dtx_rewind_witness(peer, ask->lead->att.epoch);
	if (peer != NULL)
		dtx_lease_heard(peer, ask->sent_ns, ask->version, ask->lead->att.epoch);
	else
		ask->next_ns = plat_now_ns() + PAUSE_NS;
	if (rc == -DER_STALE)
		ds_pool_behind(ask->lead->tgt->child->spc_pool);
	return daos_rc_is_transient(rc) && rc != -DER_NO_HDL && !lacks_values ? 0 : rc;
}

static int
settle_answered(struct dtx_lead *lead)
{
	int rc = 0;

	ult_eventual_reset(&lead->answered);
	for (uint32_t i = 0; i < lead->ask_nr; i++) {
		int one = lead->asks[i].rpc != NULL && lead->asks[i].answered ? ask_settle(&lead->asks[i]) : 0;

		rc = rc == 0 ? one : rc;
	}
	return rc;
}

/** No request refers to the lead any more. */
MAY_YIELD static void
asks_end(struct dtx_lead *lead)
{
	for (uint32_t i = 0; i < lead->ask_nr; i++) {
		struct dtx_ask *ask = &lead->asks[i];

		if (ask->rpc == NULL)
			continue;
		crt_req_abort(ask->rpc);
		while (!ask->answered) {
			(void)ult_eventual_wait(&lead->answered);
			ult_eventual_reset(&lead->answered);
		}
		crt_req_decref(ask->rpc);
		ask->rpc = NULL;
	}
}

/** Ask whoever has not got it under the present map. *ret_all: all have. */
static int
ask_missing(struct dtx_lead *lead, bool *ret_all)
{
	int rc = 0;

	if (lead->group.version != lead->hdl->sch_pool->spc_pool->sp_map_version)
		rc = dtx_group_find(lead->hdl->sch_pool, lead->oid.id_pub, lead->oid.id_shard, &lead->group);
	if (rc != 0 || !lead->group.leads)
		return rc != 0 ? rc : -DER_STALE;
	if (dtx_group_is_short(&lead->group)) /* it stays prepared until enough are back */
		return -DER_AGAIN;
	*ret_all = true;
	for (uint32_t i = 0; i < lead->group.nr; i++) {
		struct dtx_ask *ask = ask_of(lead, &lead->group.others[i]);

		if (ask->has == lead->group.version)
			continue;
		*ret_all = false;
		if (ask->rpc == NULL && plat_now_ns() >= ask->next_ns)
			ask_send(ask, lead->group.version);
	}
	return 0;
}

static void
slow_members_note(struct dtx_lead *lead)
{
	for (uint32_t i = 0; i < lead->group.nr; i++) {
		const struct dtx_ask *ask = ask_of(lead, &lead->group.others[i]);

		if (ask->has == 0 && ask->first_ns != 0 && plat_boot_ns() - ask->first_ns >= DSS_SLOW_S * NSEC_PER_SEC)
			dss_request_is_slow(lead->tgt->child->spc_pool->sp_engine, ask->to.rank);
	}
}

/** Until all members have it under one version of the map. */
MAY_YIELD static int
collect(struct dtx_lead *lead)
{
	bool all = false;
	int  rc, value;

	for (;;) {
		rc = settle_answered(lead);
		if (rc == 0)
			rc = ask_missing(lead, &all);
		if (rc != 0 || all || D_PLANTED(D_PLANTED_ACK_FIRST))
			return rc;
		if (lead->tgt->stopping)
			return -DER_SHUTDOWN;
		if (ult_eventual_timedwait(&lead->answered, LOOK_NS, &value) != 0)
			slow_members_note(lead);
	}
}

static int
check_csums(const struct dtx_lead *lead, uint32_t csum)
{
	for (uint32_t i = 0; i < lead->ask_nr; i++)
		if (lead->asks[i].has != 0 && lead->asks[i].csum != 0 && csum != 0 && lead->asks[i].csum != csum)
			return -DER_IO_INVAL; /* the program changed its buffer meanwhile */
	return 0;
}

/* ---- ending ---- */

static struct dtx_ref
ref_of(const struct dtx_attempt *att)
{
	struct dtx_ref ref = {.id = att->id, .epoch = att->epoch};

	d_uuid_copy(ref.cont, att->cont);
	return ref;
}

/** All have it under the present map, and what came before has ended. */
MAY_YIELD static int
all_have_it(struct dtx_lead *lead, uint32_t csum)
{
	int rc;

	do {
		rc = collect(lead);
		if (rc == 0)
			rc = check_csums(lead, csum);
		if (rc != 0)
			return rc;
		dtx_wait_before(lead->tgt, &lead->att);
		if (lead->group.lacks)
			rc = dtx_witness(lead->tgt->child, lead->group.version, POOL_USE_WRITE, lead->att.epoch);
		dtx_hold(lead->tgt);
	} while (lead->group.version != lead->tgt->child->spc_pool->sp_map_version);
	return rc;
}

static enum dtx_needs
needs_of(const struct dtx_lead *lead)
{
	if (lead->outcome != DTX_REF_UNKNOWN)
		return DTX_NEEDS_NOBODY;
	return lead->decides ? DTX_NEEDS_PARTS : DTX_NEEDS_CLIENT;
}

/** AGAIN: it cannot be done here for now. All have it, so it stays prepared, and settling commits it (invariant 6). */
MAY_YIELD static int
commit(struct dtx_lead *lead)
{
	struct dtx_ref ref = ref_of(&lead->att);
	int            rc;

	dtx_mark_changed(lead->tgt, &lead->att);
	if (lead->ops != NULL && lead->ops->stored != NULL)
		lead->ops->stored(lead->arg);
	do {
		rc = vos_dtx_commit_grouped(lead->hdl->sch_vos, &lead->att.id);
		if (rc == -DER_NOSPACE || rc == -DER_NOMEM) {
			dss_wait_has_reason();
			ult_sleep_ns(LOOK_NS); /* it cannot be aborted any more: wait for others to free space */
		}
	} while ((rc == -DER_NOSPACE || rc == -DER_NOMEM) && !lead->tgt->stopping && !ds_cont_is_ending(lead->hdl));
	if (rc != 0)
		return -DER_AGAIN;
	lead->told = dtx_tell_committed(lead->tgt, &lead->group, &ref, needs_of(lead));
	return 0;
}

/** Is it left to whoever leads by now, or to our next life? */
static bool
is_left(int rc)
{
	return rc == -DER_STALE || rc == -DER_SHUTDOWN || rc == -DER_AGAIN;
}

/** It has failed with @rc. Nobody hears that while a member may have it still (invariant 2 of README.md). */
MAY_YIELD static int
drop(struct dtx_lead *lead, int rc)
{
	struct dtx_ref ref = ref_of(&lead->att);
	int            drop_rc;

	drop_rc = is_left(rc) ? rc : dtx_drop_everywhere(lead->tgt, &lead->group, lead->hdl->sch_vos, lead->oid, &ref);
	if (drop_rc == 0)
		return rc;
	dtx_mark_changed(lead->tgt, &lead->att); /* settling may commit it */
	return is_left(drop_rc) ? drop_rc : -DER_AGAIN;
}

MAY_YIELD int
dtx_lead_end(struct dtx_lead *lead, int rc, uint32_t csum)
{
	struct dtx_ref ref = ref_of(&lead->att);

	lead_check(lead);
	D_CHECK_INVARIANTS(dtx_lead_check_invariants(lead));
	if (lead->asks == NULL && lead->ops != NULL && rc == 0)
		rc = -DER_NOMEM;
	if (lead->ops == NULL) { /* nobody else knows of it */
		if (rc == 0) {
			dtx_hold(lead->tgt);
			dtx_mark_changed(lead->tgt, &lead->att);
			lead->told = dtx_tell_committed(lead->tgt, &lead->group, &ref, needs_of(lead));
		}
		attempt_close(lead->tgt, &lead->att);
		return rc;
	}
	if (rc == 0)
		rc = all_have_it(lead, csum);
	if (rc == 0)
		rc = commit(lead);
	asks_end(lead);
	if (rc != 0)
		rc = drop(lead, rc);
	for (uint32_t i = 0; i < lead->ask_nr; i++)
		D_ASSERT(lead->asks[i].rpc == NULL); /* invariant 5 */
	attempt_close(lead->tgt, &lead->att);
	if (is_left(rc))
		dtx_look_after(lead->tgt);
	asks_free(lead);
	return rc;
}

/* ---- parts of transactions ---- */

/** It is gone everywhere, or left to others. */
MAY_YIELD static int
part_drop(struct dtx_lead *lead, int rc)
{
	if (lead->ops != NULL)
		asks_end(lead);
	rc = drop(lead, rc);
	attempt_close(lead->tgt, &lead->att);
	if (is_left(rc))
		dtx_look_after(lead->tgt);
	asks_free(lead);
	return rc;
}

MAY_YIELD int
dtx_part_promise(struct dtx_lead *lead, int rc)
{
	if (lead->asks == NULL && lead->ops != NULL && rc == 0)
		rc = -DER_NOMEM;
	if (rc == 0)
		rc = all_have_it(lead, 0);
	lead->promised = rc == 0;
	D_CHECK_INVARIANTS(dtx_lead_check_invariants(lead));
	if (rc == 0)
		return 0;
	/* The decider will repeat its request with this epoch. Members that were told to drop the part would refuse it then. */
	if (rc == -DER_INPROGRESS && lead->ops == NULL) {
		attempt_close(lead->tgt, &lead->att);
		return rc;
	}
	/* A member has dropped an earlier copy of this request. That bars the epoch, and not the transaction. */
	return part_drop(lead, rc == -DER_CANCELED ? -DER_TX_BUSY : rc);
}

MAY_YIELD void
dtx_part_finish(struct dtx_lead *lead)
{
	int rc = lead->outcome == DTX_REF_COMMITTED ? 0 : lead->outcome == DTX_REF_UNKNOWN ? -DER_CANCELED
											   : -DER_SHUTDOWN;

	while (rc == 0) { /* nobody can refuse it any more: a new member without room leaves by the map */
		rc = all_have_it(lead, 0);
		if (rc == 0 || is_left(rc))
			break;
		/* A new member lacks the container, or has merged past the epoch: settling ends the part, and it gets a copy. */
		rc = rc == -DER_NONEXIST || rc == -DER_EP_OLD ? -DER_AGAIN : 0;
		dss_wait_has_reason();
		ult_sleep_ns(LOOK_NS);
	}
	if (rc == 0)
		rc = commit(lead);
	if (rc != 0) {
		(void)!part_drop(lead, is_left(rc) || rc == -DER_CANCELED ? rc : -DER_AGAIN);
		return;
	}
	if (lead->ops != NULL)
		asks_end(lead);
	attempt_close(lead->tgt, &lead->att);
	asks_free(lead);
}

MAY_YIELD int
dtx_await(struct ds_cont_hdl *hdl, const struct dtx_id *id)
{
	struct dtx_tgt     *tgt = hdl->sch_pool->spc_dtx;
	struct dtx_attempt *att = tgt == NULL ? NULL : dtx_attempt_find(tgt, id);
	struct dtx_group    group;
	int                 rc;

	if (tgt == NULL)
		return -DER_NOTSUPPORTED;
	if (att != NULL) {
		dtx_attempt_wait(att);
		return 0;
	}
	rc = dtx_group_of(tgt, hdl->sch_vos, id, &group);
	if (rc == -DER_NONEXIST)
		return 0;
	if (rc == 0 && !group.leads)
		rc = -DER_STALE;
	if (rc == 0)
		rc = dtx_settle(tgt);
	if (rc == 0 && vos_dtx_check(hdl->sch_vos, id, NULL) == VOS_DTX_PREPARED) /* another group decides it */
		rc = dtx_part_doubt(tgt, hdl->sch_vos, id);
	return rc;
}
