/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Containers and their handles on a target.
 *
 * A target gets a handle from its engine's incast variables (cont_iv.c) when a request first names it. It creates its shard of the
 * container at that moment, so a container has shards only on the targets that were asked about it.
 *
 * Invariants, checked by cont_tgt_check_invariants():
 *  1. Only the target's xstream touches this state.
 *  2. A handle is in `hdls` until it is closed. The table holds one reference to it, and each request in flight holds another. The
 *     handle holds references to its cont_child and to the pool's shard.
 *  3. A cont_child is in `conts` while it has references, and keeps the VOS container open. VOS gets the list of snapshots at that
 *     opening and at each change, so before any aggregation. A list that was in flight while another arrived may be stale, and is
 *     requested again. So is a list from before the target was last out of service.
 *  4. A handle enters `hdls` only if `news_nr` has not changed since before the target read it from the engine's copy.
 *  5. A container that is frozen for a rollback has no handle in `hdls`, so each request asks the service for the outcome.
 * tests/unit/container/cont_space_test.c tests late lists of snapshots.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/invariants.h"
#include "base/errno_map.h"
#include "base/log.h"
#include "base/uuid.h"
#include "container/cont_internal.h"
#include "placement/pl_groups.h"
#include "vos/vos_changes.h"

#define MEMBER_TRY_NR    4 /**< fetches for a change without a handle, if other messages keep overtaking them */
#define DRAIN_TRY_NR     200 /**< then the service asks again */
#define DRAIN_PAUSE_NS   (10ull * 1000000)
#define DESTROY_WAIT_NS  (5ull * 1000000000)

/* ---- containers ---- */

/** Invariants 1 and 3 */
static void
child_check(const struct cont_child *cc)
{
	D_ASSERT(cc->cc_tgt->pool->spc_tgt_idx == (uint32_t)dss_self()->dx_tgt_id);
	D_ASSERT(cc->cc_ref > 0 && !d_list_empty(&cc->cc_link));
	D_ASSERT(cc->cc_vos != NULL);
}

static struct cont_child *
child_find(struct cont_tgt *tgt, const uuid_t cont)
{
	struct cont_child *cc;

	d_list_for_each(cc, &tgt->conts, cc_link) {
		if (d_uuid_equal(cc->cc_uuid, cont))
			return cc;
	}
	return NULL;
}

void
cont_child_put(struct cont_child *cc)
{
	child_check(cc);
	if (--cc->cc_ref > 0)
		return;
	D_ASSERT(!cc->cc_dirty); /* that would be a reference */
	cc->cc_tgt->snaps_lost = MAX_OF(cc->cc_tgt->snaps_lost, cc->cc_snaps_version);
	d_list_del(&cc->cc_link);
	vos_cont_close(cc->cc_vos);
	free(cc);
}

static void
timeline_state_set(struct cont_child *cc, enum cont_timeline_state state)
{
	bool held = cc->cc_timeline.state != CONT_TIMELINE_NONE;

	cc->cc_timeline.state = state;
	cc->cc_ref += state != CONT_TIMELINE_NONE;
	if (held)
		cont_child_put(cc);
}

/** Lets the container close. If it stays open after all, the target has to ask for the timeline again. */
static void
timeline_drop(struct cont_child *cc)
{
	if (cc->cc_timeline.state == CONT_TIMELINE_NONE)
		return;
	cc->cc_tgt->snaps_lost = MAX_OF(cc->cc_tgt->snaps_lost, cc->cc_snaps_version);
	cc->cc_snaps_version = 0;
	timeline_state_set(cc, CONT_TIMELINE_NONE);
}

/** A container with a timeline stays open, so that its history expires, and gives way when the target is full. */
static int
timeline_set(struct cont_child *cc, struct crt_u64_array words)
{
	const struct cont_timeline *timeline = cont_timeline_of(words.v, words.nr);
	struct vos_rollbacks        rollbacks;
	int                         rc;

	if (words.nr == 0 && cc->cc_timeline.state == CONT_TIMELINE_NONE)
		return 0;
	if (!cont_timeline_is_valid(words.v, words.nr))
		return -DER_PROTO;
	if (cc->cc_ending || cc->cc_tgt->stopping)
		return -DER_AGAIN;
	rollbacks = cont_timeline_rollbacks(words.v, words.nr);
	rc = vos_cont_set_timeline(cc->cc_vos,
				   &(struct vos_timeline){timeline->history.readable, timeline->history.kept, rollbacks});
	if (rc != 0)
		return rc;
	vos_cont_set_floor(cc->cc_vos, cont_timeline_floor(words.v, words.nr));
	(void)!hlc_follow(dss_hlc(cc->cc_tgt->pool->spc_pool->sp_engine), cont_timeline_floor(words.v, words.nr));
	cc->cc_timeline.history = timeline->history;
	cc->cc_timeline.rollback = rollbacks.nr == 0 ? 0 : rollbacks.v[rollbacks.nr - 1].at;
	timeline_state_set(cc, timeline->frozen ? CONT_TIMELINE_FROZEN : CONT_TIMELINE_KEPT);
	cont_agg_touch(cc);
	return 0;
}

/** What readers at a snapshot see does not change any more: changes under way with an epoch before it are repeated with a new one. */
static int
snaps_set(struct cont_child *cc, struct cont_snaps snaps)
{
	struct cont_hdl_filter of_cont = cont_hdl_filter_of_cont(cc->cc_uuid);
	bool                   was_frozen = cc->cc_timeline.state == CONT_TIMELINE_FROZEN;
	int                    rc;

	if (snaps.version <= cc->cc_snaps_version)
		return 0; /* it was overtaken */
	rc = timeline_set(cc, snaps.timeline);
	if (rc == 0)
		rc = vos_cont_set_snapshots(cc->cc_vos, snaps.epochs.v, snaps.epochs.nr);
	if (cc->cc_timeline.state == CONT_TIMELINE_FROZEN && !was_frozen) /* invariant 5 */
		cont_tgt_close(cc->cc_tgt, &of_cont);
	if (rc != 0)
		return rc;
	cc->cc_snaps_version = snaps.version;
	for (uint32_t i = 0; i < snaps.epochs.nr; i++) {
		vos_cont_set_floor(cc->cc_vos, snaps.epochs.v[i]);
		if (vos_cont_epoch_whole(cc->cc_vos, snaps.epochs.v[i])) /* A pending one may come late with a handle. */
			cc->cc_snap_newest = MAX_OF(cc->cc_snap_newest, snaps.epochs.v[i]);
	}
	if (snaps.epochs.nr > 0) /* All engines may have died before any was told of it. */
		(void)!hlc_follow(dss_hlc(cc->cc_tgt->pool->spc_pool->sp_engine), snaps.epochs.v[snaps.epochs.nr - 1]);
	return 0;
}

/** Returns the container with a reference. Errors: NONEXIST it has no shard here | NOMEM */
static int
child_get(struct cont_tgt *tgt, const uuid_t cont, struct cont_child **ret_cc)
{
	struct cont_child *cc = child_find(tgt, cont);
	struct vos_cont   *vos;
	int                rc;

	if (cc == NULL) {
		rc = vos_cont_open(tgt->pool->spc_vos, cont, &vos);
		if (rc != 0)
			return rc;
		cc = malloc(sizeof(*cc));
		if (cc == NULL) {
			vos_cont_close(vos);
			return -DER_NOMEM;
		}
		*cc = (struct cont_child){.cc_vos = vos, .cc_tgt = tgt};
		d_uuid_copy(cc->cc_uuid, cont);
		d_list_add_tail(&cc->cc_link, &tgt->conts);
	}
	cc->cc_ref++;
	child_check(cc);
	*ret_cc = cc;
	return 0;
}

/** Whoever takes a snapshot is told to take a later one, if this one comes behind aggregation. */
static bool
snap_is_late(const struct cont_child *cc, struct cont_snaps snaps)
{
	uint64_t newest = snaps.epochs.nr == 0 ? 0 : snaps.epochs.v[snaps.epochs.nr - 1];

	return newest > cc->cc_snap_newest && !vos_cont_epoch_whole(cc->cc_vos, newest);
}

/** A shard that no handle keeps open takes the list too, because it may have space to reclaim after a snapshot is removed. */
MAY_YIELD int
cont_tgt_set_snaps(struct cont_tgt *tgt, const uuid_t cont, struct cont_snaps snaps, bool none_new)
{
	struct cont_child *cc;
	int                rc = child_get(tgt, cont, &cc);

	D_ASSERT_TGT_XS();
	tgt->news_nr++;
	if (rc != 0) {
		tgt->snaps_lost = MAX_OF(tgt->snaps_lost, snaps.version);
		return rc == -DER_NONEXIST ? 0 : rc;
	}
	if (!none_new && snap_is_late(cc, snaps)) {
		rc = -DER_AGAIN;
	} else if (cc->cc_snaps_version == 0 && snaps.version <= tgt->snaps_lost) {
		/* A newer list may have overtaken this one. Aggregation by this one would then destroy a snapshot. */
		if (snaps.epochs.nr > 0)
			vos_cont_set_floor(cc->cc_vos, snaps.epochs.v[snaps.epochs.nr - 1]);
	} else {
		rc = snaps_set(cc, snaps);
		if (rc == 0 && !cc->cc_ending) {
			cont_agg_touch(cc); /* what only a snapshot kept goes */
			tgt->reclaim.changed = MAX_OF(tgt->reclaim.changed, cc->cc_touched);
			vos_change_index_start(cc->cc_vos);
		}
	}
	cont_child_put(cc);
	return rc;
}

/* ---- handles ---- */

/** Invariant 2 */
static void
hdl_check(const struct cont_hdl *hdl)
{
	D_ASSERT(hdl->pub.sch_ref > 0);
	D_ASSERT(hdl->child->cc_ref > 0 && hdl->pub.sch_pool->spc_ref > 0);
	D_ASSERT(hdl->pub.sch_vos == hdl->child->cc_vos);
}

static bool
hdl_key_eq(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	const struct cont_hdl *hdl = CONTAINER_OF(node, struct cont_hdl, node);

	return memcmp(hdl->pub.sch_uuid, key, sizeof(uuid_t)) == 0;
}

static struct cont_hdl *
hdl_find(struct cont_tgt *tgt, const uuid_t uuid)
{
	struct d_hash_node *node = d_hash_find(&tgt->hdls, uuid, sizeof(uuid_t));

	return node == NULL ? NULL : CONTAINER_OF(node, struct cont_hdl, node);
}

/** Checks an open handle, and its container. */
static void
cont_tgt_check_invariants(struct cont_tgt *tgt, const struct cont_hdl *hdl)
{
	child_check(hdl->child);
	D_ASSERT(hdl_find(tgt, hdl->pub.sch_uuid) == hdl);
	D_ASSERT(child_find(tgt, hdl->pub.sch_cont_uuid) == hdl->child);
	D_ASSERT(hdl->child->cc_timeline.state != CONT_TIMELINE_FROZEN);
	D_ASSERT(hdl->child->cc_tgt == tgt && hdl->pub.sch_pool == tgt->pool);
}

void
ds_cont_hdl_put(struct ds_cont_hdl *pub)
{
	struct cont_hdl *hdl = CONTAINER_OF(pub, struct cont_hdl, pub);

	hdl_check(hdl);
	if (--pub->sch_ref > 0)
		return;
	cont_child_put(hdl->child);
	ds_pool_child_put(pub->sch_pool);
	free(pub->sch_losses.v);
	free(hdl);
}

/** Errors: NONEXIST the container has no shard here | AGAIN it is frozen | SHUTDOWN | NOMEM */
static int
hdl_open(struct cont_tgt *tgt, const struct cont_hdl_value *value)
{
	struct cont_child *cc;
	struct cont_hdl   *hdl;
	int                rc = tgt->stopping ? -DER_SHUTDOWN : cont_tgt_hear_limits(tgt, value);

	if (rc == 0)
		rc = child_get(tgt, value->cont, &cc);
	if (rc != 0)
		return rc;
	hdl = calloc(1, sizeof(*hdl));
	rc = hdl == NULL ? -DER_NOMEM : snaps_set(cc, value->snaps);
	if (rc == 0 && cc->cc_timeline.state == CONT_TIMELINE_FROZEN) { /* The next request must not get the engine's copy again. */
		tgt->trusts_from = hlc_get(dss_hlc(tgt->pool->spc_pool->sp_engine));
		rc = -DER_AGAIN;
	}
	if (rc != 0) {
		free(hdl);
		cont_child_put(cc);
		return rc;
	}
	d_uuid_copy(hdl->pub.sch_uuid, value->hdl);
	d_uuid_copy(hdl->pub.sch_cont_uuid, value->cont);
	d_uuid_copy(hdl->pool_hdl, value->pool_hdl);
	hdl->pub.sch_flags = value->flags;
	hdl->pub.sch_sec_capas = value->capas;
	hdl->pub.sch_losses.weakest = value->weakest;
	hdl->user = value->user;
	hdl->pub.sch_vos = cc->cc_vos;
	hdl->pub.sch_ref = 1;
	hdl->child = cc;
	tgt->pool->spc_ref++;
	hdl->pub.sch_pool = tgt->pool;
	rc = d_hash_insert(&tgt->hdls, &hdl->node, hdl->pub.sch_uuid, sizeof(uuid_t));
	D_ASSERT(rc == 0);
	hdl_check(hdl);
	D_CHECK_INVARIANTS(cont_tgt_check_invariants(tgt, hdl));
	return 0;
}

static void
hdl_close(struct cont_hdl *hdl, const struct cont_hdl_filter *filter)
{
	/* The other filters also serve to make this target forget handles that are still open. */
	hdl->pub.sch_closed = filter->kind == CONT_HDLS_NAMED || filter->kind == CONT_HDLS_OF_POOL_HDL;
	hdl->pub.sch_dropped = true;
	hdl->child->cc_tgt->late_nr += hdl->change_nr;
	d_hash_remove(&hdl->child->cc_tgt->hdls, &hdl->node);
	ds_cont_hdl_put(&hdl->pub);
}

static int
close_if_matches(struct d_hash_node *node, void *filter)
{
	struct cont_hdl *hdl = CONTAINER_OF(node, struct cont_hdl, node);

	if (cont_hdl_filter_matches(filter, hdl->pub.sch_cont_uuid, hdl->pub.sch_uuid, hdl->pool_hdl))
		hdl_close(hdl, filter);
	return 0;
}

void
cont_tgt_close(struct cont_tgt *tgt, const struct cont_hdl_filter *filter)
{
	tgt->news_nr++;
	if (filter->kind != CONT_HDLS_NAMED)
		d_hash_foreach(&tgt->hdls, close_if_matches, (void *)filter);
	for (uint32_t i = 0; filter->kind == CONT_HDLS_NAMED && i < filter->nr; i++) {
		struct cont_hdl *hdl = hdl_find(tgt, cont_hdl_filter_uuid(filter, i));

		if (hdl != NULL)
			hdl_close(hdl, filter);
	}
}

int
ds_cont_change_begin(struct ds_cont_hdl *pub, uint64_t generation)
{
	if (generation != 0 && generation < cont_hdl_generation(pub->sch_flags))
		return -DER_AGAIN;
	CONTAINER_OF(pub, struct cont_hdl, pub)->change_nr++;
	return 0;
}

void
ds_cont_change_end(struct ds_cont_hdl *pub)
{
	struct cont_hdl *hdl = CONTAINER_OF(pub, struct cont_hdl, pub);
	struct cont_tgt *tgt = hdl->child->cc_tgt;

	D_ASSERT(hdl->change_nr > 0);
	hdl->change_nr--;
	if (tgt->late_nr > 0 && hdl_find(tgt, pub->sch_uuid) != hdl)
		tgt->late_nr--;
}

int
ds_cont_read_check(const struct ds_cont_hdl *hdl, uint64_t generation)
{
	return hdl->sch_dropped || generation < cont_hdl_generation(hdl->sch_flags) ? -DER_AGAIN : 0;
}

MAY_YIELD int
cont_tgt_drain(struct cont_tgt *tgt)
{
	for (uint32_t i = 0; i < DRAIN_TRY_NR && tgt->late_nr > 0; i++)
		ult_sleep_ns(DRAIN_PAUSE_NS);
	return tgt->late_nr > 0 ? -DER_BUSY : 0;
}

static const struct cont_hdl_filter all_hdls = {.kind = CONT_HDLS_ALL_BUT};

/** The target may have missed messages until now, and so may its engine. */
static void
distrust_past(struct cont_tgt *tgt)
{
	tgt->trusts_from = hlc_get(dss_hlc(tgt->pool->spc_pool->sp_engine));
	tgt->snaps_lost = MAX_OF(tgt->snaps_lost, tgt->trusts_from);
}

void
ds_cont_returned(struct ds_pool_child *child, uint64_t epoch)
{
	struct cont_tgt *tgt = child->spc_cont_data;

	D_ASSERT_TGT_XS();
	if (tgt->returned >= epoch) /* it is filled once more */
		return;
	tgt->returned = epoch;
	tgt->reclaim.all_touched = false;
	distrust_past(tgt);
	cont_tgt_close(tgt, &all_hdls);
}

MAY_YIELD int
cont_tgt_destroy(struct cont_tgt *tgt, const uuid_t cont)
{
	struct cont_hdl_filter of_cont = cont_hdl_filter_of_cont(cont);
	struct cont_child     *cc;
	int                    rc;

	D_ASSERT_TGT_XS();
	cont_tgt_close(tgt, &of_cont);
	cc = child_find(tgt, cont);
	if (cc != NULL) { /* requests under way, or aggregation */
		cc->cc_ending = true;
		cc->cc_ref++;
		cont_agg_forget(cc);
		timeline_drop(cc);
		cont_child_put(cc);
		cont_agg_moved(tgt);
	}
	/* Also for transactions that are told their end: they have it open without a handle. */
	rc = vos_cont_wait_closed(tgt->pool->spc_vos, cont, DESTROY_WAIT_NS);
	if (rc != 0) {
		cc = child_find(tgt, cont);
		if (cc != NULL)
			cc->cc_ending = false;
		return -DER_BUSY;
	}
	cont_tgt_drop_limits(tgt, cont);
	rc = vos_cont_destroy(tgt->pool->spc_vos, cont);
	if (rc == 0)
		cont_agg_gc(tgt);
	return rc == -DER_NONEXIST ? 0 : rc;
}

/* ---- finding handles for requests ---- */

/** Gets a step nearer to an open handle. The caller repeats this until the handle is there, or until it fails. */
MAY_YIELD static int
hdl_fetch_step(struct cont_tgt *tgt, const uuid_t cont, const uuid_t hdl)
{
	struct cont_hdl_value value;
	uint64_t              news_nr = tgt->news_nr;
	int                   rc = cont_iv_fetch(tgt->pool->spc_pool, cont, hdl, tgt->trusts_from, &value);

	if (rc != 0) /* NONEXIST says that the service has no replica, but a client would take its key for absent. */
		return rc == -DER_NONEXIST ? -DER_AGAIN : rc;
	if (tgt->news_nr == news_nr && hdl_find(tgt, hdl) == NULL) /* invariant 4 */
		rc = hdl_open(tgt, &value);
	free(value.snaps.epochs.v);
	if (hdl_find(tgt, hdl) != NULL)
		vos_change_index_start(hdl_find(tgt, hdl)->pub.sch_vos);
	if (rc == -DER_NONEXIST) /* the handle is valid, so the container exists */
		rc = vos_cont_create(tgt->pool->spc_vos, cont);
	return rc == -DER_EXIST ? 0 : rc;
}

/** While a request waits for the service, another one takes its place: requests with known handles must not queue behind it. */
MAY_YIELD static int
hdl_fetch(struct cont_tgt *tgt, const uuid_t cont, const uuid_t hdl)
{
	int rc = 0;

	if (!dss_req_pause())
		return -DER_AGAIN;
	while (rc == 0 && hdl_find(tgt, hdl) == NULL)
		rc = hdl_fetch_step(tgt, cont, hdl);
	dss_req_resume();
	return rc;
}

/** With a reference of the shard held by the caller. */
MAY_YIELD static int
hdl_get(struct cont_tgt *tgt, const uuid_t cont, const uuid_t uuid, struct ds_cont_hdl **ret_hdl)
{
	struct cont_hdl *hdl = hdl_find(tgt, uuid);
	int              rc;

	if (hdl == NULL) {
		rc = hdl_fetch(tgt, cont, uuid);
		if (rc != 0)
			return rc;
		hdl = hdl_find(tgt, uuid);
	}
	if (!d_uuid_equal(hdl->pub.sch_cont_uuid, cont))
		return -DER_NO_HDL;
	if (hdl->pub.sch_sec_capas & SEC_CONT_CAPA_WRITE_DATA)
		cont_agg_touch(hdl->child);
	hdl_check(hdl);
	hdl->pub.sch_ref++;
	*ret_hdl = &hdl->pub;
	return 0;
}

MAY_YIELD int
ds_cont_hdl_get(const uuid_t pool, const uuid_t cont, const uuid_t uuid, struct ds_cont_hdl **ret_hdl)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	int                   rc;

	if (child == NULL) /* destroyed, or lost with its disks: the client asks the pool's service which it is */
		return -DER_AGAIN;
	rc = hdl_get(child->spc_cont_data, cont, uuid, ret_hdl);
	ds_pool_child_put(child);
	return rc;
}

uint64_t
ds_cont_hdl_user(const uuid_t pool, const uuid_t uuid)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	struct cont_hdl      *hdl = child == NULL ? NULL : hdl_find(child->spc_cont_data, uuid);
	uint64_t              user = hdl == NULL ? 0 : hdl->user;

	if (child != NULL)
		ds_pool_child_put(child);
	return user;
}

static int
hdl_local(struct ds_pool_child *child, const uuid_t cont, struct ds_cont_hdl **ret_hdl)
{
	struct cont_child *cc;
	struct cont_hdl   *hdl = calloc(1, sizeof(*hdl));
	int                rc = hdl == NULL ? -DER_NOMEM : child_get(child->spc_cont_data, cont, &cc);

	if (rc != 0) {
		free(hdl);
		return rc;
	}
	d_uuid_copy(hdl->pub.sch_cont_uuid, cont);
	hdl->pub.sch_sec_capas = SEC_CONT_CAPA_READ_DATA;
	hdl->pub.sch_vos = cc->cc_vos;
	hdl->pub.sch_ref = 1;
	hdl->child = cc;
	child->spc_ref++;
	hdl->pub.sch_pool = child;
	*ret_hdl = &hdl->pub;
	return 0;
}

MAY_YIELD int
ds_cont_hdl_local(const uuid_t pool, const uuid_t cont, struct ds_cont_hdl **ret_hdl)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	int                   rc;

	if (child == NULL)
		return -DER_AGAIN;
	rc = hdl_local(child, cont, ret_hdl);
	ds_pool_child_put(child);
	return rc;
}

/** Returns a handle without a user, after the service has confirmed the container and listed its snapshots. */
MAY_YIELD static int
hdl_local_fetched(struct cont_tgt *tgt, const uuid_t cont, struct ds_cont_hdl **ret_hdl)
{
	struct cont_snaps  snaps;
	struct cont_child *cc;
	int                rc = -DER_AGAIN;

	for (uint32_t i = 0; i < MEMBER_TRY_NR && rc == -DER_AGAIN; i++) {
		uint64_t news_nr = tgt->news_nr;

		rc = cont_iv_fetch_snaps(tgt->pool->spc_pool, cont, &snaps);
		if (rc != 0)
			return rc;
		rc = tgt->news_nr == news_nr ? vos_cont_create(tgt->pool->spc_vos, cont) : -DER_AGAIN;
		if (rc == 0 || rc == -DER_EXIST)
			rc = tgt->news_nr == news_nr ? child_get(tgt, cont, &cc) : -DER_AGAIN;
		if (rc == 0) {
			rc = snaps_set(cc, snaps);
			if (rc == 0)
				rc = hdl_local(tgt->pool, cont, ret_hdl);
			cont_child_put(cc);
		}
		free(snaps.epochs.v);
	}
	return rc;
}

/** Sets *@unanswered, unless that is NULL, if the service has given no final reply. */
MAY_YIELD static int
hdl_of_member(struct cont_tgt *tgt, const uuid_t cont, bool *unanswered, struct ds_cont_hdl **ret_hdl)
{
	struct cont_child *cc = child_find(tgt, cont);
	int                fetch_rc, rc;

	if (cc != NULL && cont_child_is_informed(cc))
		return hdl_local(tgt->pool, cont, ret_hdl);
	fetch_rc = hdl_local_fetched(tgt, cont, ret_hdl);
	if (unanswered != NULL && daos_rc_ask_again(fetch_rc))
		*unanswered = true;
	if (fetch_rc == 0 || fetch_rc == -DER_NOSPACE)
		return fetch_rc;
	/* The leader has prepared the change, and readers wait for it. So it is accepted now, or refused permanently. */
	rc = hdl_local(tgt->pool, cont, ret_hdl);
	return rc == -DER_NONEXIST && fetch_rc != -DER_NONEXIST ? -DER_NO_HDL : rc;
}

MAY_YIELD int
ds_cont_hdl_member(const uuid_t pool, const uuid_t cont, struct ds_cont_hdl **ret_hdl)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool);
	int                   rc;

	if (child == NULL)
		return -DER_AGAIN;
	rc = hdl_of_member(child->spc_cont_data, cont, NULL, ret_hdl);
	ds_pool_child_put(child);
	return rc;
}

MAY_YIELD int
cont_child_refresh(struct cont_child *cc)
{
	struct cont_snaps snaps;
	uint64_t          news_nr = cc->cc_tgt->news_nr;
	int               rc = cont_iv_fetch_snaps(cc->cc_tgt->pool->spc_pool, cc->cc_uuid, &snaps);

	if (rc != 0)
		return rc;
	/* A container without any list ignores some newer ones (cont_tgt_set_snaps()), which may have overtaken this one. */
	rc = cc->cc_snaps_version == 0 && cc->cc_tgt->news_nr != news_nr ? -DER_AGAIN : snaps_set(cc, snaps);
	free(snaps.epochs.v);
	return rc;
}

MAY_YIELD int
ds_cont_hdl_informed(const uuid_t pool, const uuid_t cont, struct ds_cont_hdl **ret_hdl)
{
	struct ds_cont_hdl *hdl;
	struct cont_child  *cc;
	int                 rc = ds_cont_hdl_local(pool, cont, &hdl);

	if (rc != 0)
		return rc;
	cc = CONTAINER_OF(hdl, struct cont_hdl, pub)->child;
	if (!cont_child_is_informed(cc))
		(void)!cont_child_refresh(cc);
	if (!cont_child_is_informed(cc)) {
		ds_cont_hdl_put(hdl);
		return -DER_AGAIN;
	}
	*ret_hdl = hdl;
	return 0;
}

MAY_YIELD bool
ds_cont_is_informed(struct ds_pool_child *child, const uuid_t cont)
{
	struct ds_cont_hdl *hdl;

	if (ds_cont_hdl_informed(child->spc_pool->sp_uuid, cont, &hdl) != 0)
		return false;
	ds_cont_hdl_put(hdl);
	return true;
}

bool
ds_cont_continues_from(const struct ds_cont_hdl *hdl, daos_epoch_t epoch)
{
	const struct cont_child *cc = CONTAINER_OF(hdl, struct cont_hdl, pub)->child;

	return cont_child_is_informed(cc) && cc->cc_timeline.rollback < epoch;
}

daos_epoch_t
ds_cont_last_rollback(const struct ds_cont_hdl *hdl)
{
	const struct cont_child *cc = CONTAINER_OF(hdl, struct cont_hdl, pub)->child;

	return cc->cc_timeline.state == CONT_TIMELINE_FROZEN ? DAOS_EPOCH_MAX : cc->cc_timeline.rollback;
}

/** Replaces the UUID in @arg with the next higher one. */
static int
cont_next_cb(const uuid_t uuid, void *arg)
{
	if (uuid_compare(uuid, arg) <= 0)
		return 0;
	d_uuid_copy(arg, uuid);
	return 1;
}

MAY_YIELD bool
cont_tgt_touch_all(struct cont_tgt *tgt, bool (*gives_way)(const struct cont_tgt *tgt))
{
	uint64_t returned = tgt->returned;
	uuid_t   cont = {0};
	bool     all = true, unanswered = false;

	while (!tgt->reclaim.all_touched && !tgt->stopping && vos_cont_list(tgt->pool->spc_vos, cont_next_cb, cont) > 0) {
		struct ds_cont_hdl *hdl;
		struct cont_child  *cc;
		int                 rc;

		if (gives_way != NULL && (unanswered || gives_way(tgt)))
			return false;
		rc = hdl_of_member(tgt, cont, &unanswered, &hdl);
		if (rc != 0) {
			all = all && (rc == -DER_NONEXIST || rc == -DER_NO_HDL);
			continue;
		}
		cc = CONTAINER_OF(hdl, struct cont_hdl, pub)->child;
		if (!cont_child_is_informed(cc)) /* The service did not answer, so the snapshots are not known. */
			all = false;
		else if (!cc->cc_ending)
			cont_agg_touch(cc);
		ds_cont_hdl_put(hdl);
	}
	tgt->reclaim.all_touched = all && tgt->returned == returned;
	return !unanswered;
}

/* ---- with the pool's shard ---- */

MAY_YIELD int
cont_child_open(struct ds_pool_child *child)
{
	struct cont_tgt *tgt = calloc(1, sizeof(*tgt));
	int              rc;

	D_ASSERT_TGT_XS();
	D_ASSERT(child->spc_cont_data == NULL);
	if (tgt == NULL)
		return -DER_NOMEM;
	tgt->pool = child;
	distrust_past(tgt);
	d_hash_init(&tgt->hdls, hdl_key_eq);
	d_list_init(&tgt->conts);
	d_list_init(&tgt->gates);
	rc = cont_agg_start(tgt);
	if (rc != 0) {
		d_hash_fini(&tgt->hdls);
		free(tgt);
		return rc;
	}
	child->spc_cont_data = tgt;
	return 0;
}

/**
 * Requests under way keep their handles, which keep the shard: they end first. New ones find neither
 * (the shard is out of its list), and opens under way see `stopping`.
 */
MAY_YIELD void
cont_child_close(struct ds_pool_child *child)
{
	struct cont_tgt   *tgt = child->spc_cont_data;
	struct cont_child *cc, *next;

	D_ASSERT(tgt->pool == child && !tgt->stopping);
	tgt->stopping = true;
	cont_agg_stop(tgt);
	d_list_for_each_safe(cc, next, &tgt->conts, cc_link)
		timeline_drop(cc);
	cont_tgt_close(tgt, &all_hdls);
}

void
cont_child_gone(struct ds_pool_child *child)
{
	struct cont_tgt *tgt = child->spc_cont_data;

	D_ASSERT(tgt->stopping && d_list_empty(&tgt->conts));
	D_ASSERT(tgt->reclaim.waiters == 0);
	cont_tgt_drop_limits(tgt, NULL);
	for (size_t i = 0; i < ARRAY_NR(tgt->lost_groups); i++)
		pl_groups_free(tgt->lost_groups[i]);
	d_hash_fini(&tgt->hdls);
	free(tgt);
	child->spc_cont_data = NULL;
}
