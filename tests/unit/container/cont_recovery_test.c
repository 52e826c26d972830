/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The pool service is recovered from a copy that has missed the removal of snapshots and moments. */
#include "testcluster.h"
#include <daos.h>
#include <daos_history.h>
#include "container/cont_internal.h"
#include "platform/platform.h"
#include "vos/vos_internal.h"

#define SNAP_NR 40U /**< More than a node of the target's tree holds. */

static struct {
	struct testcluster *tc;
	struct client      *client;
	uuid_t              pool, cont;
	daos_handle_t       poh, coh, oh;
	uint64_t            lag_ns;     /**< Of aggregation. */
	daos_epoch_t        aggregated; /**< The target has come so far. */
	uint32_t            entry_nr;   /**< In its record of what it has spared. */
	struct {
		uint64_t epochs[SNAP_NR], timeline[CONT_TIMELINE_HEAD_NR];
		uint32_t epoch_nr, timeline_nr;
	} copy;
} f;

static void
on_engine(int (*fn)(void *arg), uint32_t xs_id)
{
	assert_int_equal(dss_ult_execute(tc_engine(f.tc, 0), xs_id, fn, NULL), 0);
}

/* ---- the copy of the service ---- */

MAY_YIELD static void
with_database(void (*fn)(struct rdb_tx *tx, crt_rpc_t *memory))
{
	crt_endpoint_t   ep = {.ep_tag = DSS_TAG_SYS};
	struct rsvc_hint hint;
	struct rsvc     *rsvc;
	struct rdb_tx   *tx;
	crt_rpc_t       *memory;

	assert_int_equal(rsvc_lookup_leader(dss_engine(), RSVC_CLASS_POOL, f.pool, &rsvc, &hint), 0);
	assert_int_equal(crt_req_create(dss_self()->dx_ctx, &ep, CONT_OPC(CONT_SNAP_LIST), &memory), 0);
	assert_int_equal(pool_tx_begin((struct pool_svc *)rsvc, true, &tx), 0);
	fn(tx, memory);
	assert_int_equal(pool_tx_end((struct pool_svc *)rsvc, tx, true, 0), 0);
	crt_req_decref(memory);
	rsvc_put_leader(rsvc);
}

MAY_YIELD static void
copy_read(struct rdb_tx *tx, crt_rpc_t *memory)
{
	struct cont_snaps snaps;

	assert_int_equal(cont_snaps_get(tx, f.cont, memory, &snaps), 0);
	for (f.copy.epoch_nr = 0; f.copy.epoch_nr < snaps.epochs.nr; f.copy.epoch_nr++)
		f.copy.epochs[f.copy.epoch_nr] = snaps.epochs.v[f.copy.epoch_nr];
	f.copy.timeline_nr = snaps.timeline.nr;
	memcpy(f.copy.timeline, snaps.timeline.v, sizeof(f.copy.timeline));
}

MAY_YIELD static void
copy_write(struct rdb_tx *tx, crt_rpc_t *memory)
{
	struct cont_snaps snaps = {.timeline = {f.copy.timeline_nr, f.copy.timeline}};

	for (uint32_t i = 0; i < f.copy.epoch_nr; i++)
		assert_int_equal(cont_snap_put(tx, f.cont, f.copy.epochs[i], 100 + i, NULL), 0);
	if (f.copy.timeline_nr > 0)
		assert_int_equal(cont_timeline_put(tx, f.cont, &snaps), 0);
}

MAY_YIELD static int
copy_take(void *arg)
{
	with_database(copy_read);
	return 0;
}

MAY_YIELD static int
copy_recover(void *arg)
{
	struct rdb *db = rsvc_rdb(dss_engine(), RSVC_CLASS_POOL, f.pool);

	with_database(copy_write);
	(void)rdb_seize_prepare(db); /* No other replica can have a lease. */
	return rdb_seize(db, rdb_status(db).epoch + 1);
}

/* ---- the target ---- */

MAY_YIELD static int
target_visit(void *arg)
{
	struct ds_pool_child *child = ds_pool_child_lookup(f.pool);
	struct cont_tgt      *tgt = child->spc_cont_data;
	struct vos_btree      spared = vos_spared_tree(child->spc_vos);
	struct vos_cont_info  info;
	struct vos_cont      *vos;

	tgt->delay_ns = 5 * NSEC_PER_MSEC;
	tgt->lag_ns = f.lag_ns;
	f.entry_nr = spared.df == NULL ? 0 : spared.df->nr;
	assert_int_equal(vos_spared_check(child->spc_vos), 0);
	if (vos_cont_open(child->spc_vos, f.cont, &vos) == 0) {
		vos_cont_query(vos, &info);
		f.aggregated = info.hae;
		vos_cont_close(vos);
	}
	ds_pool_child_put(child);
	return 0;
}

static void
lag_set(uint64_t ns)
{
	f.lag_ns = ns;
	on_engine(target_visit, DSS_XS_OF_TGT(0));
}

static daos_epoch_t
now(void)
{
	return hlc_get(dss_hlc(tc_engine(f.tc, 0)));
}

static void
put(unsigned value)
{
	assert_int_equal(daos_kv_put(f.oh, DAOS_TX_NONE, 0, "key", sizeof(value), &value, NULL), 0);
}

/** Overwrites the value until aggregation has passed @epoch. */
static void
aggregate_past(daos_epoch_t epoch)
{
	uint64_t end_ns = plat_now_ns() + 30 * NSEC_PER_SEC;

	for (f.aggregated = 0; f.aggregated <= epoch; lag_set(f.lag_ns)) {
		assert_true(plat_now_ns() < end_ns);
		put(1000);
	}
}

/* ---- the client ---- */

/** Returns the value at @epoch, 0 for a hole, or an error. */
static int
get(daos_epoch_t epoch)
{
	daos_handle_t th;
	unsigned      value = 0;
	int           rc;

	assert_int_equal(daos_tx_open_snap(f.coh, epoch, &th, NULL), 0);
	rc = daos_kv_get(f.oh, th, 0, "key", &(daos_size_t){sizeof(value)}, &value, NULL);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	return rc != 0 ? rc : (int)value;
}

static int
listed_nr(void)
{
	daos_anchor_t anchor = {0};
	daos_epoch_t  epochs[SNAP_NR];
	int           nr = SNAP_NR;

	assert_int_equal(daos_cont_list_snap(f.coh, &nr, epochs, NULL, &anchor, NULL), 0);
	return nr;
}

static daos_epoch_t
snapshot_of(unsigned value)
{
	daos_epoch_t epoch;

	put(value);
	assert_int_equal(daos_cont_create_snap(f.coh, &epoch, NULL, NULL), 0);
	return epoch;
}

static void
destroy(daos_epoch_t epoch)
{
	assert_int_equal(daos_cont_destroy_snap(f.coh, (daos_epoch_range_t){epoch, epoch}, NULL), 0);
}

static void
history_set(const char *text)
{
	daos_prop_t *prop = tc_props(text);

	assert_int_equal(daos_cont_set_prop(f.coh, prop, NULL), 0);
	daos_prop_free(prop);
}

static void
assert_offered(daos_epoch_t moment)
{
	daos_epoch_t found;

	assert_int_equal(daos_cont_find_moment(f.coh, daos_cont_epoch_time(f.coh, moment + (1 << 30)).tv_sec, &found, NULL), 0);
	assert_int_equal(found, moment);
}

/** Returns a moment that has the value 1000. */
static daos_epoch_t
next_moment(void)
{
	daos_epoch_t moment;

	put(1000);
	moment = vos_tier_ceil(VOS_SECONDS, now());
	aggregate_past(moment);
	assert_offered(moment);
	return moment;
}

/** Returns when the recovered service has listed the snapshots. */
static int
recover(void)
{
	on_engine(copy_recover, DSS_TAG_SYS);
	return listed_nr();
}

static void
restart(void)
{
	tc_engine_stop(f.tc, 0);
	tc_engine_start(f.tc, 0);
	(void)listed_nr();
	lag_set(f.lag_ns);
}

/* ---- tests ---- */

static void
reclaimed_snapshots_stay_destroyed(void **state)
{
	daos_epoch_t epochs[SNAP_NR];

	for (unsigned i = 0; i < SNAP_NR; i++)
		epochs[i] = snapshot_of(1 + i);
	aggregate_past(now());
	on_engine(copy_take, DSS_TAG_SYS);
	for (unsigned i = 1; i < SNAP_NR; i += 2)
		destroy(epochs[i]);
	aggregate_past(now());
	restart();
	assert_int_equal(f.entry_nr, 1 + SNAP_NR / 2);
	assert_int_equal(recover(), SNAP_NR / 2);
	for (unsigned i = 0; i < SNAP_NR; i++)
		assert_int_equal(get(epochs[i]), i % 2 == 0 ? 1 + (int)i : -DER_EP_OLD);
	assert_int_equal(daos_cont_rollback(f.coh, epochs[1], NULL), -DER_NONEXIST);
}

/** Aggregation has seen neither the new snapshot nor the removal, as on storage of an earlier release. */
static void
intact_snapshots_stay_listed(void **state)
{
	daos_epoch_t first = snapshot_of(1), second;

	aggregate_past(now());
	lag_set(3600 * NSEC_PER_SEC);
	second = snapshot_of(2);
	on_engine(copy_take, DSS_TAG_SYS);
	destroy(first);
	assert_int_equal(recover(), 2);
	lag_set(20 * NSEC_PER_MSEC);
	aggregate_past(now());
	assert_int_equal(recover(), 2);
	assert_int_equal(get(first), 1);
	assert_int_equal(get(second), 2);
}

static void
reclaimed_moments_stay_expired(void **state)
{
	daos_epoch_t old, recent, later;

	history_set("history:1h");
	old = next_moment();
	on_engine(copy_take, DSS_TAG_SYS);
	history_set("history:0");
	aggregate_past(vos_tier_ceil(VOS_SECONDS, now()));
	later = vos_tier_floor(VOS_SECONDS, f.aggregated);
	(void)recover();
	assert_int_equal(get(old), -DER_EP_OLD);
	assert_int_equal(get(later), -DER_EP_OLD); /* The copy would offer it too. */
	recent = next_moment();
	assert_int_equal(recover(), 0); /* Its bounds are older than the target's. */
	assert_int_equal(get(old), -DER_EP_OLD);
	assert_int_equal(daos_cont_rollback(f.coh, old, NULL), -DER_NONEXIST);
	assert_int_equal(get(recent), 1000);
	assert_offered(recent);
	assert_int_equal(daos_cont_snapshot_moment(f.coh, recent, "kept"), 0);
	history_set("history:0");
	aggregate_past(now());
	on_engine(copy_take, DSS_TAG_SYS);
	assert_int_equal(recover(), 1);
	assert_int_equal(get(recent), 1000);
}

static int
set_up(void **state)
{
	daos_obj_id_t oid = {.lo = 1};

	memset(&f, 0, sizeof(f));
	f.tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1});
	tc_pool_create(f.tc, "tank", f.pool);
	lag_set(20 * NSEC_PER_MSEC);
	f.client = tc_client_start(f.tc);
	assert_int_equal(daos_pool_connect("tank", NULL, DAOS_PC_RW, &f.poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(f.poh, "box", NULL, &f.cont, NULL), 0);
	assert_int_equal(daos_cont_open(f.poh, "box", DAOS_COO_RW, &f.coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(f.coh, &oid, DAOS_OT_KV_HASHED, OC_S1, 0, 0), 0);
	return daos_kv_open(f.coh, oid, DAOS_OO_RW, &f.oh, NULL);
}

static int
tear_down(void **state)
{
	assert_int_equal(daos_kv_close(f.oh, NULL), 0);
	assert_int_equal(daos_cont_close(f.coh, NULL), 0);
	assert_int_equal(daos_cont_destroy(f.poh, "box", 0, NULL), 0);
	lag_set(f.lag_ns);
	assert_int_equal(f.entry_nr, 0);
	assert_int_equal(daos_pool_disconnect(f.poh, NULL), 0);
	tc_client_stop(f.tc, f.client);
	tc_stop(f.tc);
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(reclaimed_snapshots_stay_destroyed, set_up, tear_down),
		cmocka_unit_test_setup_teardown(intact_snapshots_stay_listed, set_up, tear_down),
		cmocka_unit_test_setup_teardown(reclaimed_moments_stay_expired, set_up, tear_down),
	};

	return cmocka_run_group_tests_name("container/recovery", tests, NULL, NULL);
}
