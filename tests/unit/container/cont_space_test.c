/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Containers on a target: when space is reclaimed, who waits for it, and handles that are closed, or fetched from the engine. The
 * store is a number of free units, and epochs at which some were deleted; the clock jumps.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "container/cont_internal.h"
#include "jumptime.h"
#include "platform/platform.h"
#include "vos/vos_changes.h"
#include "vos/vos_lifetime.h"
#include "vos/vos_spared.h"

#define DELETED_MAX 32u

struct vos_cont {
	uuid_t       uuid;
	bool         exists;
	uint32_t     open_nr;
	daos_epoch_t hae, floor, spared_until;
	uint32_t     snap_nr;
};
/** The store. */
static struct {
	struct vos_cont conts[2];
	struct {
		daos_epoch_t epoch;
		uint32_t     units;
	} deleted[DELETED_MAX];
	uint32_t deleted_nr;
	uint32_t free_units, to_collect;
	uint32_t aggregate_nr, gc_nr;
	uint64_t aggregate_ns; /**< that it takes */
} vos;

struct engine {
	struct hlc hlc;
};
static struct engine        eng;
static struct dss_xstream   dx = {.dx_engine = &eng};
static _Atomic uint8_t      status = PO_COMP_ST_UPIN;
static struct ds_pool       pool = {
	      .sp_uuid = {'p'}, .sp_engine = &eng, .sp_reclaim = DAOS_RECLAIM_LAZY, .sp_tgt_status = &status, .sp_tgt_nr = 1};
static struct ds_pool_child child;
static uint32_t             asked_nr; /* of the engine, for handles */
static int                  svc_rc;
static void (*meanwhile)(void); /* runs once, while a fetched handle is on its way to the target */
static int  paused_nr;
static bool may_pause;

static uint64_t whole_through; /* as the module dtx says */

/* ---- what the folder calls ---- */

struct dss_xstream *
dss_self(void)
{
	return &dx;
}

struct hlc *
dss_hlc(struct engine *e)
{
	return &e->hlc;
}

struct ds_pool_child *
ds_pool_child_lookup(const uuid_t uuid)
{
	if (uuid_compare(uuid, pool.sp_uuid) != 0)
		return NULL;
	child.spc_ref++;
	return &child;
}

void
ds_pool_child_put(struct ds_pool_child *c)
{
	assert_true(c->spc_ref > 0);
	c->spc_ref--;
}

static uint64_t
child_whole_through(const struct ds_pool_child *c)
{
	return whole_through;
}

bool
ds_pool_is_stopping(const struct ds_pool *pool)
{
	return false;
}

const struct ds_pool_dtx_ops *
ds_pool_dtx_ops(struct engine *e)
{
	static const struct ds_pool_dtx_ops ops = {.child_whole_through = child_whole_through};

	return &ops;
}

int
vos_cont_open(struct vos_pool *p, const uuid_t uuid, struct vos_cont **ret_cont)
{
	for (uint32_t i = 0; i < ARRAY_NR(vos.conts); i++) {
		if (!vos.conts[i].exists || uuid_compare(vos.conts[i].uuid, uuid) != 0)
			continue;
		vos.conts[i].open_nr++;
		*ret_cont = &vos.conts[i];
		return 0;
	}
	return -DER_NONEXIST;
}

MAY_YIELD int
vos_cont_list(struct vos_pool *p, int (*cb)(const uuid_t uuid, void *arg), void *arg)
{
	uint32_t first = uuid_compare(vos.conts[1].uuid, vos.conts[0].uuid) < 0;
	int      rc = 0;

	for (uint32_t i = 0; i < ARRAY_NR(vos.conts) && rc == 0; i++)
		if (vos.conts[i ^ first].exists)
			rc = cb(vos.conts[i ^ first].uuid, arg);
	return rc;
}

int
vos_cont_create(struct vos_pool *p, const uuid_t uuid)
{
	struct vos_cont *cont = &vos.conts[vos.conts[0].exists];

	if (vos.conts[0].exists && uuid_compare(vos.conts[0].uuid, uuid) == 0)
		return -DER_EXIST;
	assert_false(cont->exists);
	*cont = (struct vos_cont){.exists = true};
	uuid_copy(cont->uuid, uuid);
	return 0;
}

void
vos_cont_close(struct vos_cont *cont)
{
	assert_true(cont->open_nr > 0);
	cont->open_nr--;
}

MAY_YIELD int
vos_cont_wait_closed(struct vos_pool *p, const uuid_t uuid, uint64_t ns)
{
	struct vos_cont *cont;

	if (vos_cont_open(p, uuid, &cont) != 0)
		return 0;
	vos_cont_close(cont);
	for (uint64_t end = plat_now_ns() + ns; cont->open_nr > 0; ult_sleep_ns(NSEC_PER_SEC / 1000)) {
		if (plat_now_ns() >= end)
			return -DER_TIMEDOUT;
	}
	return 0;
}

MAY_YIELD int
vos_cont_destroy(struct vos_pool *p, const uuid_t uuid)
{
	struct vos_cont *cont;

	if (vos_cont_open(p, uuid, &cont) != 0)
		return -DER_NONEXIST;
	vos_cont_close(cont);
	assert_int_equal(cont->open_nr, 0);
	cont->exists = false;
	return 0;
}

void
vos_cont_query(struct vos_cont *cont, struct vos_cont_info *info)
{
	*info = (struct vos_cont_info){.hae = cont->hae, .used_bytes = vos.deleted_nr};
}

int
vos_cont_set_snapshots(struct vos_cont *cont, const daos_epoch_t *epochs, uint32_t nr)
{
	cont->snap_nr = nr;
	return 0;
}

void
vos_cont_keep_epochs(struct vos_cont *cont, daos_epoch_t epoch)
{
	assert_int_equal(epoch, status == PO_COMP_ST_UP ? DAOS_EPOCH_MAX : 0); /* the pool has no loss */
}

void
vos_cont_set_floor(struct vos_cont *cont, daos_epoch_t epoch)
{
	cont->floor = MAX_OF(cont->floor, epoch);
}

bool
vos_cont_epoch_whole(const struct vos_cont *cont, daos_epoch_t epoch)
{
	return epoch > cont->hae;
}

MAY_YIELD int
vos_spared_store(struct vos_cont *cont, daos_epoch_t until)
{
	cont->spared_until = until;
	return 0;
}

MAY_YIELD int
vos_aggregate(struct vos_cont *cont, daos_epoch_t epoch, bool (*stop)(void *arg), void *arg)
{
	vos.aggregate_nr++;
	for (uint64_t ns = 0; ns < vos.aggregate_ns; ns += NSEC_PER_MSEC) {
		ult_sleep_ns(NSEC_PER_MSEC);
		if (stop(arg))
			return 0;
	}
	for (uint32_t i = vos.deleted_nr; i-- > 0;) {
		if (vos.deleted[i].epoch > epoch)
			continue;
		vos.to_collect += vos.deleted[i].units;
		vos.deleted[i] = vos.deleted[--vos.deleted_nr];
	}
	cont->hae = epoch;
	return 0;
}

MAY_YIELD int
vos_gc(struct vos_pool *p, unsigned credits)
{
	vos.gc_nr++;
	vos.free_units += vos.to_collect > 0;
	vos.to_collect -= vos.to_collect > 0;
	return (int)vos.to_collect;
}

bool
dss_req_pause(void)
{
	paused_nr += may_pause;
	return may_pause;
}

void
dss_req_resume(void)
{
	paused_nr--;
}

int
cont_tgt_hear_limits(struct cont_tgt *tgt, const struct cont_hdl_value *value)
{
	return 0;
}

void
cont_tgt_drop_limits(struct cont_tgt *tgt, const unsigned char *cont)
{
}

/** The service knows the handles that begin with 'k'. */
MAY_YIELD int
cont_iv_fetch(struct ds_pool *p, const uuid_t cont, const uuid_t hdl, uint64_t not_before, struct cont_hdl_value *ret_value)
{
	void (*fn)(void) = meanwhile;
	int rc = hdl[0] == 'k' ? svc_rc : -DER_NO_HDL;

	assert_true(paused_nr > 0);
	assert_true(not_before >= ((struct cont_tgt *)child.spc_cont_data)->returned);
	*ret_value = (struct cont_hdl_value){.capas = SEC_CONT_CAPA_WRITE_DATA, .snaps = {.version = ++asked_nr}};
	uuid_copy(ret_value->cont, cont);
	uuid_copy(ret_value->hdl, hdl);
	ult_sleep_ns(NSEC_PER_MSEC);
	meanwhile = NULL;
	if (fn != NULL)
		fn();
	return rc;
}

/* These containers have no history, and no index of changes. */

MAY_YIELD void
vos_change_index_start(struct vos_cont *cont)
{
}

int
vos_cont_set_timeline(struct vos_cont *cont, const struct vos_timeline *timeline)
{
	return 0;
}

void
vos_pool_query(struct vos_pool *p, struct vos_pool_info *info)
{
	*info = (struct vos_pool_info){0};
}

MAY_YIELD void
cont_tgt_expire_history(struct cont_tgt *tgt)
{
}

uint64_t
cont_tgt_expiry_ns(const struct cont_tgt *tgt)
{
	return UINT64_MAX;
}

bool
cont_tgt_awaits_reclaim(const struct cont_tgt *tgt)
{
	return false;
}

MAY_YIELD int
cont_tgt_trim_history(struct cont_tgt *tgt)
{
	return -DER_NOSPACE;
}

MAY_YIELD int
cont_iv_fetch_snaps(struct ds_pool *p, const uuid_t cont, struct cont_snaps *ret_snaps)
{
	void (*fn)(void) = meanwhile;
	int rc = svc_rc;

	asked_nr++;
	*ret_snaps = (struct cont_snaps){.version = hlc_get(&eng.hlc)};
	meanwhile = NULL;
	if (fn != NULL)
		fn();
	return rc;
}

/* ---- a test: the shard is open while @fn runs ---- */

static const uuid_t box = {'b'}, known = {'k'}, other = {'k', 2}, unknown = {'u'};

MAY_YIELD static void
run_ult(void *arg)
{
	assert_int_equal(cont_child_open(&child), 0);
	(*(void (**)(void))arg)();
	if (child.spc_cont_data != NULL) {
		cont_child_close(&child);
		assert_int_equal(child.spc_ref, 1);
		cont_child_gone(&child);
	}
	assert_int_equal(vos.conts[0].open_nr, 0);
	assert_int_equal(paused_nr, 0);
}

static void
run(void (*fn)(void))
{
	struct ult_xs_attr attr = {.name = "target", .core = -1, .spin_ns_max = 1};

	jumptime_start();
	memset(&vos, 0, sizeof(vos));
	hlc_init(&eng.hlc, jumptime_wall_ns);
	child = (struct ds_pool_child){.spc_pool = &pool, .spc_ref = 1};
	asked_nr = 0;
	svc_rc = 0;
	meanwhile = NULL;
	may_pause = true;
	assert_int_equal(ult_xs_run(&attr, run_ult, &fn), 0);
}

static struct ds_cont_hdl *
hdl_of(const uuid_t uuid)
{
	struct ds_cont_hdl *hdl;

	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, box, uuid, &hdl), 0);
	return hdl;
}

/** A request deletes something. */
static void
delete_units(uint32_t units)
{
	struct ds_cont_hdl *hdl = hdl_of(known);
	uint64_t            epoch = hlc_get(&eng.hlc);

	vos.deleted[vos.deleted_nr].epoch = epoch;
	vos.deleted[vos.deleted_nr++].units = units;
	ds_cont_changed(hdl, epoch);
	ds_cont_hdl_put(hdl);
}

/* ---- space ---- */

static void
run_idle(void)
{
	delete_units(5);
	ult_sleep_ns(9 * NSEC_PER_SEC);
	assert_int_equal(vos.free_units, 0); /* somebody may write with an epoch before it */
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(vos.free_units, 5);
	vos.aggregate_nr = vos.gc_nr = 0;
	ult_sleep_ns(1800 * NSEC_PER_SEC);
	assert_int_equal(vos.aggregate_nr + vos.gc_nr, 0); /* nothing changes, and nothing wakes up */
}

static void
test_idle(void **state)
{
	run(run_idle);
}

/** Who finds no space waits until some is back, and hears at once when none can come. */
static void
run_wanted(void)
{
	struct ds_cont_hdl *hdl;
	uint64_t            since = 0, start;

	delete_units(3);
	hdl = hdl_of(known);
	start = plat_now_ns();
	while (vos.free_units == 0)
		assert_int_equal(ds_cont_reclaim(hdl, &since), 0);
	assert_true(plat_now_ns() - start < 3 * NSEC_PER_SEC);
	while (ds_cont_reclaim(hdl, &since) == 0)
		;
	assert_int_equal(vos.free_units, 3);
	assert_true(plat_now_ns() - start < 3 * NSEC_PER_SEC);
	start = plat_now_ns();
	since = 0;
	assert_int_equal(ds_cont_reclaim(hdl, &since), -DER_NOSPACE); /* nothing was deleted since */
	assert_true(plat_now_ns() - start < NSEC_PER_MSEC);
	ds_cont_hdl_put(hdl);
}

static void
test_wanted(void **state)
{
	run(run_wanted);
}

struct waiter {
	struct ds_cont_hdl *hdl;
	int                 rc;
	bool                ended;
	struct ult         *ult;
};

MAY_YIELD static void
waiter_ult(void *arg)
{
	struct waiter *w = arg;
	uint64_t       since = 0;

	while ((w->rc = ds_cont_reclaim(w->hdl, &since)) == 0)
		;
	ds_cont_hdl_put(w->hdl);
	w->ended = true;
}

static void
wait_for_space(struct waiter *w)
{
	*w = (struct waiter){.hdl = hdl_of(known)};
	assert_int_equal(ult_create(NULL, ULT_POOL_GENERIC, waiter_ult, w, 0, &w->ult), 0);
	ult_sleep_ns(1500 * NSEC_PER_MSEC);
	assert_false(w->ended);
}

/** The container is destroyed, or the shard closed, under somebody who waits. */
static void
run_waiters_end(void)
{
	struct waiter w;

	vos.aggregate_ns = 100 * NSEC_PER_SEC;
	delete_units(1);
	wait_for_space(&w);
	assert_int_equal(cont_tgt_destroy(child.spc_cont_data, box), 0);
	ult_join(w.ult);
	assert_int_equal(w.rc, -DER_NO_HDL);
	assert_false(vos.conts[0].exists);
	delete_units(1);
	wait_for_space(&w);
	cont_child_close(&child);
	ult_join(w.ult);
	assert_int_equal(w.rc, -DER_SHUTDOWN);
	cont_child_gone(&child);
}

static void
test_waiters_end(void **state)
{
	run(run_waiters_end);
}

/** A request that does not end keeps the container. */
static void
run_busy(void)
{
	struct ds_cont_hdl *hdl = hdl_of(known);

	assert_int_equal(cont_tgt_destroy(child.spc_cont_data, box), -DER_BUSY);
	assert_true(vos.conts[0].exists);
	ds_cont_hdl_put(hdl);
	assert_int_equal(cont_tgt_destroy(child.spc_cont_data, box), 0);
	assert_int_equal(cont_tgt_destroy(child.spc_cont_data, box), 0); /* it came twice */
}

static void
test_busy(void **state)
{
	run(run_busy);
}

MAY_YIELD static void
destroy_box(void)
{
	svc_rc = -DER_NO_HDL;
	assert_int_equal(cont_tgt_destroy(child.spc_cont_data, box), 0);
}

/** A handle that arrives after its container was destroyed does not bring the shard back. */
static void
run_late_open(void)
{
	struct ds_cont_hdl *hdl;

	ds_cont_hdl_put(hdl_of(other));
	assert_true(vos.conts[0].exists);
	meanwhile = destroy_box;
	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, box, known, &hdl), -DER_NO_HDL);
	assert_false(vos.conts[0].exists);
	svc_rc = 0;
	ds_cont_hdl_put(hdl_of(known)); /* the service has one with that UUID again */
	assert_true(vos.conts[0].exists);
}

static void
test_late_open(void **state)
{
	run(run_late_open);
}

/** A change without a handle creates the shard and has its space reclaimed, but only if the service knows the container. */
static void
run_member(void)
{
	struct ds_cont_hdl *hdl;

	svc_rc = -DER_TIMEDOUT;
	assert_int_equal(ds_cont_hdl_member(pool.sp_uuid, box, &hdl), -DER_NO_HDL);
	svc_rc = -DER_NONEXIST;
	assert_int_equal(ds_cont_hdl_member(pool.sp_uuid, box, &hdl), -DER_NONEXIST);
	svc_rc = 0;
	meanwhile = destroy_box;
	assert_int_equal(ds_cont_hdl_member(pool.sp_uuid, box, &hdl), -DER_NO_HDL);
	assert_false(vos.conts[0].exists);
	svc_rc = asked_nr = 0;
	for (int i = 0; i < 2; i++) {
		assert_int_equal(ds_cont_hdl_member(pool.sp_uuid, box, &hdl), 0);
		ds_cont_changed(hdl, hlc_get(&eng.hlc));
		ds_cont_hdl_put(hdl);
	}
	assert_int_equal(asked_nr, 1);
	ult_sleep_ns(120 * NSEC_PER_SEC);
	assert_true(vos.aggregate_nr > 0);
	svc_rc = -DER_TIMEDOUT; /* a shard that exists does not need the service */
	assert_int_equal(ds_cont_hdl_member(pool.sp_uuid, box, &hdl), 0);
	ds_cont_hdl_put(hdl);
}

static void
test_member(void **state)
{
	run(run_member);
}

/* ---- snapshots ---- */

static int
tell_snap(uint64_t version, uint64_t epoch)
{
	return cont_tgt_set_snaps(child.spc_cont_data, box, (struct cont_snaps){.version = version, .epochs = {epoch != 0, &epoch}},
				  false);
}

/** Lists overtake each other; a snapshot behind aggregation is refused, and taken again later. */
static void
run_snapshots(void)
{
	uint64_t first;

	assert_int_equal(tell_snap(1, 5), 0); /* it is not open here */
	delete_units(1);
	first = hlc_get(&eng.hlc);
	assert_int_equal(tell_snap(20, first), 0);
	assert_int_equal(vos.conts[0].snap_nr, 1);
	assert_int_equal(vos.conts[0].floor, first); /* nothing is written before it any more */
	assert_int_equal(tell_snap(19, 0), 0);
	assert_int_equal(vos.conts[0].snap_nr, 1);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_true(vos.conts[0].hae > first);
	assert_int_equal(vos.conts[0].spared_until, 20); /* The target may have missed the snapshots after its list. */
	assert_int_equal(tell_snap(21, first), 0); /* it is known */
	assert_int_equal(tell_snap(22, first + 1), -DER_AGAIN);
	first++; /* Another list brings it first, as that of a handle does. It is late all the same. */
	assert_int_equal(cont_tgt_set_snaps(child.spc_cont_data, box, (struct cont_snaps){23, {1, &first}}, true), 0);
	assert_int_equal(tell_snap(22, first), -DER_AGAIN);
	assert_int_equal(tell_snap(24, hlc_get(&eng.hlc)), 0);
}

/** Snapshots that were taken while it was away are not known here. */
static void
run_returned(void)
{
	struct ds_cont_hdl *hdl;
	uint64_t            returned;

	delete_units(1);
	assert_int_equal(tell_snap(hlc_get(&eng.hlc), 0), 0);
	returned = hlc_get(&eng.hlc);
	ds_cont_returned(&child, returned);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(vos.conts[0].hae, 0);
	svc_rc = -DER_NONEXIST; /* No replica of the service runs. A rebuild must not take the local bytes for absent. */
	assert_int_equal(ds_cont_hdl_informed(pool.sp_uuid, box, &hdl), -DER_AGAIN);
	svc_rc = asked_nr = 0;
	hdl = hdl_of(known);
	assert_int_equal(asked_nr, 1);
	ds_cont_returned(&child, returned); /* it is filled once more */
	ds_cont_hdl_put(hdl);
	assert_int_equal(tell_snap(hlc_get(&eng.hlc), 0), 0);
	delete_units(1);
	assert_int_equal(asked_nr, 1);
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_true(vos.conts[0].hae > returned);
}

/** The second deletion has come after writes that the target has missed. */
static void
run_catching_up(void)
{
	uint64_t left_at;

	delete_units(1);
	left_at = hlc_get(&eng.hlc);
	delete_units(2);
	status = PO_COMP_ST_UP;
	child.spc_dtx = (struct dtx_tgt *)&child;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(vos.aggregate_nr, 0);
	whole_through = left_at;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(vos.conts[0].hae, left_at);
	assert_int_equal(vos.deleted_nr, 1);
	status = PO_COMP_ST_UPIN;
	ult_sleep_ns(60 * NSEC_PER_SEC);
	assert_int_equal(vos.deleted_nr, 0);
}

static void
close_known(void)
{
	cont_tgt_close(child.spc_cont_data, &(struct cont_hdl_filter){CONT_HDLS_NAMED, known, 1});
}

/** A shard that no handle keeps open reclaims what a removed snapshot kept, but not by a list that may have been overtaken. */
static void
run_without_handles(void)
{
	uint64_t     overtaken, old;
	daos_epoch_t hae;

	delete_units(1);
	overtaken = hlc_get(&eng.hlc);
	old = hlc_get(&eng.hlc);
	assert_int_equal(tell_snap(hlc_get(&eng.hlc), old), 0);
	close_known();
	ult_sleep_ns(120 * NSEC_PER_SEC);
	assert_int_equal(vos.conts[0].open_nr, 0);
	hae = vos.conts[0].hae;
	assert_int_equal(tell_snap(overtaken, 0), 0);
	assert_int_equal(tell_snap(hlc_get(&eng.hlc), old + 1), -DER_AGAIN); /* a new snapshot, behind aggregation */
	ult_sleep_ns(120 * NSEC_PER_SEC);
	assert_int_equal(vos.conts[0].hae, hae);
	assert_int_equal(cont_tgt_set_snaps(child.spc_cont_data, box, (struct cont_snaps){hlc_get(&eng.hlc), {1, &old}}, true), 0);
	ult_sleep_ns(120 * NSEC_PER_SEC);
	assert_true(vos.conts[0].hae > hae);
	assert_int_equal(vos.conts[0].snap_nr, 1);
}

static void
test_without_handles(void **state)
{
	run(run_without_handles);
}

static void
test_returned(void **state)
{
	run(run_returned);
	run(run_catching_up);
}

static void
test_snapshots(void **state)
{
	run(run_snapshots);
}

/* ---- handles ---- */

static void
change_snaps(void)
{
	assert_int_equal(tell_snap(9, 0), 0);
}

static void
evict_known(void)
{
	svc_rc = -DER_NO_HDL;
	close_known();
}

static void
run_handles(void)
{
	struct ds_cont_hdl *hdl, *again;
	uuid_t              pool_hdl = {0};

	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, box, unknown, &hdl), -DER_NO_HDL);
	assert_int_equal(ds_cont_hdl_get(unknown, box, known, &hdl), -DER_AGAIN);
	svc_rc = -DER_TIMEDOUT;
	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, box, known, &hdl), -DER_TIMEDOUT);
	svc_rc = -DER_NONEXIST;
	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, box, known, &hdl), -DER_AGAIN);
	svc_rc = 0;
	hdl = hdl_of(known);
	asked_nr = 0;
	again = hdl_of(known);
	assert_ptr_equal(hdl, again);
	assert_int_equal(asked_nr, 0);                                                        /* it is known by now */
	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, unknown, known, &again), -DER_NO_HDL); /* another container's */
	may_pause = false;
	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, box, other, &again), -DER_AGAIN); /* too many requests wait already */
	ds_cont_hdl_put(hdl_of(known));
	may_pause = true;
	close_known();
	ds_cont_hdl_put(again);
	ds_cont_hdl_put(hdl);
	hdl = hdl_of(other);
	ds_cont_hdl_put(hdl);
	cont_tgt_close(child.spc_cont_data, &(struct cont_hdl_filter){CONT_HDLS_OF_POOL_HDL, pool_hdl, 1}); /* all have it here */
	asked_nr = 0;
	meanwhile = change_snaps;
	hdl = hdl_of(other);
	assert_int_equal(asked_nr, 2); /* what the service said may have been older than the snapshots that came meanwhile */
	ds_cont_hdl_put(hdl);
	meanwhile = evict_known;
	assert_int_equal(ds_cont_hdl_get(pool.sp_uuid, box, known, &hdl), -DER_NO_HDL);
}

static void
test_handles(void **state)
{
	run(run_handles);
}

static void
return_again(void)
{
	ds_cont_returned(&child, hlc_get(&eng.hlc));
	ds_cont_review(&child);
}

/** A review goes on until the service has answered for each container, also if it says that one does not exist. */
static void
run_review(void)
{
	delete_units(1);
	return_again();
	svc_rc = -DER_TIMEDOUT;
	ult_sleep_ns(600 * NSEC_PER_SEC);
	svc_rc = -DER_NONEXIST;
	asked_nr = 0;
	ult_sleep_ns(600 * NSEC_PER_SEC);
	assert_int_equal(asked_nr, 1);

	return_again();
	meanwhile = return_again;
	asked_nr = 0;
	ult_sleep_ns(600 * NSEC_PER_SEC);
	assert_int_equal(asked_nr, 2);
}

/** Each question to a silent service takes seconds, in which nothing is reclaimed. */
static void
run_review_stops(void)
{
	assert_int_equal(vos_cont_create(NULL, box), 0);
	assert_int_equal(vos_cont_create(NULL, unknown), 0);
	svc_rc = -DER_NO_SERVICE;
	return_again();
	ult_sleep_ns(10 * NSEC_PER_SEC);
	assert_int_equal(asked_nr, 1);
	svc_rc = -DER_NONEXIST;
	ult_sleep_ns(600 * NSEC_PER_SEC);
	assert_int_equal(asked_nr, 3);
}

static void
test_review(void **state)
{
	run(run_review);
	run(run_review_stops);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_idle),      cmocka_unit_test(test_wanted),    cmocka_unit_test(test_waiters_end),
		cmocka_unit_test(test_busy),      cmocka_unit_test(test_late_open), cmocka_unit_test(test_member),
		cmocka_unit_test(test_snapshots), cmocka_unit_test(test_returned),  cmocka_unit_test(test_without_handles),
		cmocka_unit_test(test_handles),   cmocka_unit_test(test_review),
	};

	return cmocka_run_group_tests_name("container/space", tests, NULL, NULL);
}
