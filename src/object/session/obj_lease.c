/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An object of one group is lent to a client that alone works with it, and may then keep changes in memory (docs/use/caching.md).
 * All members of the group note the lease, in memory. The holder renews it with a request that the leader answers after a second,
 * or as soon as somebody else wants the object; that one waits until the lease is given back, or has run out.
 *
 * Invariants, checked by obj_leases_check_invariants():
 *  1. A lease lasts here for more than OBJ_LEASE_NS after the arrival of the last granted request. The holder counts from the time
 *     at which it sent that request, and needs the replies of all members under one version of the pool map.
 *  2. No object is leased while a write to it is in flight. Only the leader serves a leased object, and only to the holder.
 *  3. A container records durably that it has granted a lease. After a restart, its objects that could be leased are not served
 *     until all earlier leases have expired, except to a holder that reclaims its lease.
 *  4. No lease is granted during a rebuild, and no data is copied from a container that has leases. A new member has therefore
 *     missed no lease.
 *
 * The check function asserts that the table finds each lease, and that each has an expiry time. The rest involves time and several
 * processes, and tests/system/test_leases.py covers it with competing mounts and restarts.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/server/obj_server.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/invariants.h"
#include "base/log.h"
#include "base/planted.h"
#include "object/session/obj_lease_step.h"
#include "object/obj_split.h"
#include "object/session/obj_read_lease_step.h"
#include "platform/platform.h"

#define LIFE_NS      (OBJ_LEASE_NS + OBJ_LEASE_NS / 50) /**< clocks run equally fast, but for so much */
#define TICK_NS      (100 * NSEC_PER_MSEC)              /**< who waits looks whether the pool is being closed */
#define PASS_NS      (50 * NSEC_PER_MSEC)               /**< then a request makes room for others, and comes again */
#define RECALL_NS    (30 * NSEC_PER_SEC)                /**< so long after its recall a lease is renewed no more */
#define SETTLE_NS    (8 * NSEC_PER_SEC)                 /**< for holders to send all, before a stop */
#define CLOSED_NS    (60 * NSEC_PER_SEC)                /**< a stop that was announced has come by then, or does not */
#define LEASE_NR_MAX 1024u
#define WAITER_MAX   128u
#define PAUSE_MS_MIN 100u
#define PAUSE_MS_MAX 30000u

struct lease_key {
	uuid_t        pool, cont;
	daos_obj_id_t oid;
};

struct lease {
	struct d_hash_node node;
	d_list_t           link;
	struct lease_key   key;
	uint64_t           holder, serial;
	uint64_t           until_ns, life_ns;
	uint64_t           recalled_ns; /**< 0: it is not */
	uint32_t           turn;        /**< of the request that waits for a recall */
};

struct lingering {
	d_list_t         link;
	struct lease_key key;
};

/* ---- the table ---- */

static bool
lease_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&CONTAINER_OF((struct d_hash_node *)node, struct lease, node)->key, key, bytes) == 0;
}

void
obj_leases_init(struct obj_leases *ls)
{
	d_hash_init(&ls->table, lease_has_key);
	d_list_init(&ls->all);
	d_list_init(&ls->lingering);
	ult_mutex_init(&ls->lock);
	ult_cond_init(&ls->changed);
	ls->grace_ns = plat_boot_ns() + LIFE_NS;
}

static void
obj_leases_check_invariants(const struct obj_leases *ls)
{
	const d_list_t *link = ls->all.prev;

	D_ASSERT(d_list_empty(&ls->all) == (ls->table.node_nr == 0));
	D_ASSERT(ls->table.node_nr <= LEASE_NR_MAX && ls->waiter_nr <= WAITER_MAX);
	for (uint32_t i = 0; i < 16 && link != &ls->all; i++, link = link->prev) {
		const struct lease *lease = d_list_entry(link, struct lease, link);

		D_ASSERT(d_hash_find(&ls->table, &lease->key, sizeof(lease->key)) == &lease->node);
		D_ASSERT(lease->until_ns >= LIFE_NS && !daos_is_array(lease->key.oid));
	}
}

static void
lease_free(struct obj_leases *ls, struct lease *lease)
{
	d_hash_remove(&ls->table, &lease->node);
	d_list_del(&lease->link);
	free(lease);
	ult_cond_broadcast(&ls->changed);
}

static void
leases_expire(struct obj_leases *ls, uint64_t now_ns)
{
	struct lease *lease, *next;

	d_list_for_each_safe(lease, next, &ls->all, link)
		if (lease->until_ns <= now_ns)
			lease_free(ls, lease);
}

void
obj_leases_fini(struct obj_leases *ls)
{
	D_ASSERT(ls->waiter_nr == 0 && d_list_empty(&ls->lingering));
	leases_expire(ls, UINT64_MAX);
	d_hash_fini(&ls->table);
}

static struct lease_key
key_of(const struct obj_call *call)
{
	struct lease_key key = {.oid = call->in->oid.id_pub};

	uuid_copy(key.pool, call->in->pool.b);
	uuid_copy(key.cont, call->in->cont.b);
	return key;
}

static bool
same_cont(const struct lease_key *a, const struct lease_key *b)
{
	return memcmp(a, b, offsetof(struct lease_key, oid)) == 0;
}

uint64_t
obj_call_holder(const struct obj_call *call)
{
	uint64_t client, hdl;

	memcpy(&client, call->in->dti.uuid, sizeof(client));
	memcpy(&hdl, call->in->hdl.b, sizeof(hdl));
	return client ^ hdl;
}

static struct lease *
lease_find(const struct obj_call *call)
{
	struct obj_leases  *ls = &call->tls->leases;
	struct lease_key    key = key_of(call);
	struct d_hash_node *node = d_hash_find(&ls->table, &key, sizeof(key));
	struct lease       *lease = node == NULL ? NULL : CONTAINER_OF(node, struct lease, node);

	if (lease == NULL || lease->until_ns > plat_boot_ns())
		return lease;
	lease_free(ls, lease);
	return NULL;
}

static struct obj_lease_slot *
slot_of(struct obj_leases *ls, daos_obj_id_t oid)
{
	return &ls->slots[((oid.lo * 0x9e3779b97f4a7c15ULL + oid.hi) * 0xff51afd7ed558ccdULL >> 32) % OBJ_LEASE_SLOT_NR];
}

MAY_YIELD static void
changed_wait(struct obj_leases *ls, uint64_t ns)
{
	ult_mutex_lock(&ls->lock);
	(void)!ult_cond_timedwait(&ls->changed, &ls->lock, ns);
	ult_mutex_unlock(&ls->lock);
}

/** What is fought over is lent to nobody, for twice as long each time. */
static void
lease_recall(struct obj_leases *ls, struct lease *lease)
{
	struct obj_lease_slot *slot = slot_of(ls, lease->key.oid);
	uint64_t               now_ns = plat_boot_ns();

	if (lease->recalled_ns != 0)
		return;
	lease->recalled_ns = now_ns;
	if (now_ns > slot->paused_ns + slot->pause_ms * NSEC_PER_MSEC + NSEC_PER_SEC)
		slot->pause_ms = 0;
	slot->pause_ms = MIN_OF(MAX_OF(2 * slot->pause_ms, PAUSE_MS_MIN), PAUSE_MS_MAX);
	slot->paused_ns = now_ns + slot->pause_ms * NSEC_PER_MSEC;
	ult_cond_broadcast(&ls->changed);
}

/** Counts those of a container, and with @recalls asks for them. @param recalled_by_ns  0, or only those count that were by then */
static uint32_t
cont_leases(struct obj_leases *ls, const struct lease_key *key, uint64_t recalled_by_ns, bool recalls)
{
	struct lease *lease;
	uint32_t      nr = 0;

	leases_expire(ls, plat_boot_ns());
	d_list_for_each(lease, &ls->all, link) {
		if (!same_cont(&lease->key, key))
			continue;
		nr += recalled_by_ns == 0 || (lease->recalled_ns != 0 && lease->recalled_ns <= recalled_by_ns);
		if (recalls)
			lease_recall(ls, lease);
	}
	return nr;
}

/* ---- requests of others ---- */

/** Of this target. Holders look at the others, less often. */
static bool
is_roomy(const struct obj_call *call)
{
	struct vos_pool_info info;

	vos_pool_query(call->hdl->sch_pool->spc_vos, &info);
	return obj_lease_has_room(info.scm_total, info.scm_free) && obj_lease_has_room(info.nvme_total, info.nvme_free);
}

/** Invariant 3. */
static bool
cont_is_in_grace(struct obj_leases *ls, const struct vos_cont *vos)
{
	if (ls->grace_ns != 0 && plat_boot_ns() >= ls->grace_ns)
		ls->grace_ns = 0;
	return ls->grace_ns != 0 && vos_cont_lent_before(vos, VOS_LEASES_WRITE);
}

static bool
is_in_grace(const struct obj_call *call)
{
	return cont_is_in_grace(&call->tls->leases, obj_call_vos(call));
}

MAY_YIELD int
obj_lease_pass(struct obj_call *call)
{
	struct obj_leases *ls = &call->tls->leases;
	struct lease      *lease;

	if (daos_is_array(call->in->oid.id_pub) || (call->in->flags & OBJ_RF_OWN) ||
	    (call->access == OBJ_READS && call->in->epoch != 0 && !(call->in->flags & OBJ_RF_TX)))
		return 0; /* never lent, or no look at the present */
	lease = lease_find(call);
	if (lease == NULL)
		return is_in_grace(call) ? -DER_AGAIN : 0;
	if (call->follows)
		return D_PLANTED(D_PLANTED_LENT_MEMBER) ? 0 : -DER_NOTLEADER;
	if (lease->holder == obj_call_holder(call) || D_PLANTED(D_PLANTED_NO_RECALL)) {
		if (call->access == OBJ_CHANGES && !is_roomy(call)) /* batches come faster than renewals */
			lease_recall(ls, lease);
		return 0;
	}
	lease_recall(ls, lease);
	if (call->part) /* other groups have it prepared, and the holder may need those */
		return -DER_TX_BUSY;
	if (ls->waiter_nr == WAITER_MAX || plat_now_ns() - call->begun_ns > PASS_NS)
		return -DER_AGAIN;
	ls->waiter_nr++;
	changed_wait(ls, PASS_NS);
	ls->waiter_nr--;
	return OBJ_CALL_REPEAT;
}

int
obj_lease_pass_copy(struct obj_call *call)
{
	struct lease_key key = key_of(call);

	if (!call->hdl->sch_pool->spc_pool->sp_filling && !call->hdl->sch_pool->spc_pool->sp_moving)
		return 0; /* a block is mended */
	return cont_leases(&call->tls->leases, &key, 0, true) > 0 || is_in_grace(call) ? -DER_AGAIN : 0;
}

int
obj_leases_pass_scan(const struct ds_pool_child *child, const unsigned char cont[16], const struct vos_cont *vos)
{
	struct obj_leases *ls = obj_leases_own();
	struct lease_key   key = {0};

	uuid_copy(key.pool, child->spc_pool->sp_uuid);
	uuid_copy(key.cont, cont);
	if (cont_leases(ls, &key, 0, true) > 0 || cont_is_in_grace(ls, vos))
		return -DER_AGAIN;
	return obj_read_leases_pass_scan(child, cont, vos);
}

void
obj_lease_change_begin(struct obj_call *call)
{
	call->slot = slot_of(&call->tls->leases, call->in->oid.id_pub);
	call->slot->change_nr++;
	obj_read_lease_change_begin(call);
}

void
obj_lease_change_end(struct obj_call *call)
{
	if (call->slot != NULL)
		call->slot->change_nr--;
	call->slot = NULL;
	obj_read_lease_change_end(call);
}

/** Returns false if the caller has waited long enough. */
MAY_YIELD static bool
recall_wait(struct obj_leases *ls, const struct ds_pool_child *child, uint64_t until_ns)
{
	if (plat_boot_ns() >= until_ns || ds_pool_is_stopping(child->spc_pool))
		return false;
	changed_wait(ls, TICK_NS);
	return true;
}

MAY_YIELD int
obj_leases_recall(struct obj_leases *ls, struct ds_pool_child *child, const unsigned char cont[16])
{
	struct lease_key key = {0};
	struct vos_cont *vos;
	uint64_t         until_ns = plat_boot_ns() + LIFE_NS, recalled_ns;
	bool             awaits_claims = false;
	int              rc = vos_cont_open(child->spc_vos, cont, &vos);

	if (rc == -DER_NOMEM)
		return -DER_AGAIN;
	if (rc == 0) { /* A shard on a dead disk could store no batch anyway. */
		awaits_claims = cont_is_in_grace(ls, vos);
		vos_cont_close(vos);
	}
	while (awaits_claims && plat_boot_ns() < ls->grace_ns)
		if (!recall_wait(ls, child, until_ns))
			return -DER_AGAIN;
	uuid_copy(key.pool, child->spc_pool->sp_uuid);
	uuid_copy(key.cont, cont);
	(void)cont_leases(ls, &key, 0, true);
	recalled_ns = plat_boot_ns();
	while (cont_leases(ls, &key, recalled_ns, false) > 0)
		if (!recall_wait(ls, child, until_ns))
			return -DER_AGAIN;
	return 0;
}

MAY_YIELD void
obj_leases_settle(struct obj_leases *ls)
{
	uint64_t      begin_ns = plat_boot_ns();
	struct lease *lease;

	ls->closed_ns = begin_ns + CLOSED_NS;
	d_list_for_each(lease, &ls->all, link)
		lease_recall(ls, lease);
	while (!d_list_empty(&ls->all) && plat_boot_ns() < begin_ns + SETTLE_NS) {
		changed_wait(ls, TICK_NS);
		leases_expire(ls, plat_boot_ns());
	}
}

/* ---- requests of holders ---- */

/** Invariants 1 and 4. */
static int
pool_check(const struct obj_call *call)
{
	const struct ds_pool *pool = call->hdl->sch_pool->spc_pool;

	if (ds_cont_is_ending(call->hdl) || ds_pool_is_stopping(pool))
		return -DER_SHUTDOWN;
	return call->in->map_version != pool->sp_map_version || pool->sp_filling || pool->sp_moving ? -DER_STALE : 0;
}

static struct lease *
lease_of(const struct obj_call *call, const struct obj_lease_in *in)
{
	struct lease *lease = lease_find(call);

	return lease != NULL && lease->holder == obj_call_holder(call) && lease->serial == in->serial ? lease : NULL;
}

static int
lease_renew(struct lease *lease)
{
	uint64_t now_ns = plat_boot_ns();

	if (lease->recalled_ns != 0 && now_ns - lease->recalled_ns > RECALL_NS)
		return -DER_EVICTED;
	lease->until_ns = now_ns + lease->life_ns;
	return 0;
}

static int
lease_new(struct obj_call *call, const struct obj_lease_in *in)
{
	struct obj_leases           *ls = &call->tls->leases;
	const struct obj_lease_slot *slot = slot_of(ls, in->hdr.oid.id_pub);
	struct lease                *lease;
	int                          rc;

	leases_expire(ls, plat_boot_ns());
	if (ls->table.node_nr == LEASE_NR_MAX || slot->change_nr > 0)
		return -DER_BUSY;
	if (in->step == OBJ_LEASE_CLAIM
		    ? !is_in_grace(call)
		    : is_in_grace(call) || plat_boot_ns() < MAX_OF(slot->paused_ns, ls->closed_ns) || !is_roomy(call))
		return -DER_BUSY;
	lease = malloc(sizeof(*lease));
	if (lease == NULL)
		return -DER_NOMEM;
	*lease = (struct lease){.key = key_of(call), .holder = obj_call_holder(call), .serial = in->serial};
	/* The holder's read leases, which last longer, also cover what it has created under this one. */
	lease->life_ns = OBJ_READ_LEASE_TARGET_NS + OBJ_READ_LEASE_KEEP_NS;
	rc = d_hash_insert(&ls->table, &lease->node, &lease->key, sizeof(lease->key));
	D_ASSERT(rc == 0);
	d_list_add_tail(&lease->link, &ls->all);
	if (in->step == OBJ_LEASE_CLAIM) /* only to send what it has */
		lease_recall(ls, lease);
	return lease_renew(lease);
}

MAY_YIELD static int
take(struct obj_call *call, const struct obj_lease_in *in)
{
	struct lease *lease = lease_find(call);
	int           rc;

	if (lease == NULL)
		rc = lease_new(call, in);
	else
		rc = lease == lease_of(call, in) ? lease_renew(lease) : -DER_BUSY;
	D_CHECK_INVARIANTS(obj_leases_check_invariants(&call->tls->leases));
	/* A lease of a head would not cover its tail. No other client can split the head from here on. */
	if (rc == 0 && obj_split_is_head(in->hdr.oid.id_pub) && obj_split_check(call, DAOS_EPOCH_MAX) != 0) {
		lease = lease_of(call, in);
		if (lease != NULL)
			lease_free(&call->tls->leases, lease);
		return -DER_BUSY;
	}
	return rc != 0 ? rc : vos_cont_set_lent(obj_call_vos(call), VOS_LEASES_WRITE, true);
}

MAY_YIELD static int
keep(struct obj_call *call, const struct obj_lease_in *in, struct obj_lease_out *out)
{
	struct lease *lease = lease_of(call, in);
	uint64_t      until_ns = plat_now_ns() + OBJ_LEASE_KEEP_NS;
	int           rc = lease == NULL ? -DER_NONEXIST : lease_renew(lease);
	uint32_t      turn = rc == 0 ? ++lease->turn : 0;

	while (rc == 0) {
		if (!is_roomy(call))
			lease_recall(&call->tls->leases, lease);
		out->recalled = lease->recalled_ns != 0;
		if (call->follows || lease->turn != turn || (out->recalled && in->step == OBJ_LEASE_KEEP) ||
		    plat_now_ns() >= until_ns)
			break;
		changed_wait(&call->tls->leases, TICK_NS);
		lease = lease_of(call, in);
		rc = lease == NULL ? -DER_NONEXIST : pool_check(call);
	}
	return rc;
}

/** A second after its last lease the container says that it has none: a start need not wait then. */
MAY_YIELD static void
linger(struct obj_call *call)
{
	struct obj_leases *ls = &call->tls->leases;
	struct lingering   self = {.key = key_of(call)}, *other;

	d_list_for_each(other, &ls->lingering, link)
		if (same_cont(&other->key, &self.key))
			return;
	d_list_add(&self.link, &ls->lingering);
	for (uint64_t ns = 0; ns < NSEC_PER_SEC && pool_check(call) != -DER_SHUTDOWN; ns += TICK_NS)
		if (call->hdl->sch_pool->spc_dtx == NULL || !dtx_pause(call->hdl->sch_pool, TICK_NS))
			break;
	d_list_del(&self.link);
	if (cont_leases(ls, &self.key, 0, false) == 0 && !is_in_grace(call))
		(void)!vos_cont_set_lent(obj_call_vos(call), VOS_LEASES_WRITE, false);
}

MAY_YIELD static int
serve(struct obj_call *call, const struct obj_lease_in *in)
{
	struct lease *lease = lease_of(call, in);
	int           rc;

	if (in->step > OBJ_LEASE_GIVE || daos_obj_id_is_nil(in->hdr.oid.id_pub) || daos_is_array(in->hdr.oid.id_pub) ||
	    in->hdr.oid.id_shard != 0 || in->hdr.flags != 0 || in->hdr.epoch != 0)
		return -DER_INVAL;
	if (in->step == OBJ_LEASE_GIVE) {
		if (lease != NULL)
			lease_free(&call->tls->leases, lease);
		return 0;
	}
	do {
		rc = obj_call_place(call);
		if (rc == 0)
			rc = pool_check(call);
		if (rc == 0 && in->step == OBJ_LEASE_TAKE && !D_PLANTED(D_PLANTED_READ_UNRECALLED))
			rc = obj_read_leases_recall(call); /* the holder will change the object without telling us */
	} while (rc == OBJ_CALL_REPEAT);
	if (rc != 0)
		return rc;
	return in->step == OBJ_LEASE_TAKE || in->step == OBJ_LEASE_CLAIM ? take(call, in) : keep(call, in, call->rpc->cr_output);
}

MAY_YIELD void
ds_obj_lease_hdlr(crt_rpc_t *rpc)
{
	const struct obj_lease_in *in = rpc->cr_input;
	struct obj_call            call;
	int                        rc = obj_call_open(&call, rpc, OBJ_CHANGES);

	crt_req_addref(rpc); /* it goes on after its answer */
	call.out->rc = rc = rc != 0 ? rc : serve(&call, in);
	(void)!crt_reply_send(rpc);
	if (rc == 0 && in->step == OBJ_LEASE_GIVE)
		linger(&call);
	if (call.hdl != NULL)
		ds_cont_hdl_put(call.hdl);
	crt_req_decref(rpc);
}
