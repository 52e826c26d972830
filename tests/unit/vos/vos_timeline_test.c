/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Moments, snapshots and rollbacks against a model that copies the whole state for each of them. Aggregation runs in between, is
 * stopped half-way, and meets writes.
 */
#include "vos_test_util.h"
#include "vos/vos_lifetime.h"
#include "vos/vos_spared.h"
#include "vos/vos_timeline.h"

#define KEY_NR    8U /**< The bits of a key's number choose its object, its dkey and its akey. Odd keys are single values. */
#define REC_NR    24U
#define REC_BYTES 1024U
#define STEP_NR   400U
#define SECOND    16000000000ULL

struct state {
	daos_epoch_t epoch;
	uint8_t      recs[KEY_NR][REC_NR]; /**< 0: a hole */
};

static struct {
	struct rig          rig;
	struct rnd          rnd;
	struct state        now, kept[STEP_NR];
	uint32_t            kept_nr;
	struct vos_timeline timeline;
	struct vos_rollback rollbacks[STEP_NR];
	uint8_t             buf[REC_NR * REC_BYTES];
} w;

static uint32_t
below(uint32_t nr)
{
	return rnd_below(&w.rnd, nr);
}

static daos_key_t
name_of(uint32_t bit)
{
	return (daos_key_t){.iov_buf = bit != 0 ? "b" : "a", .iov_len = 1, .iov_buf_len = 1};
}

static daos_unit_oid_t
oid_of(uint32_t key)
{
	return test_oid(DAOS_OT_MULTI_HASHED, 1 + key / 4);
}

static daos_iod_t
iod_of(uint32_t key, daos_recx_t *recx, uint64_t rsize)
{
	return (daos_iod_t){.iod_name = name_of(key & 1),
			    .iod_type = key & 1 ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
			    .iod_size = rsize,
			    .iod_nr = 1,
			    .iod_recxs = key & 1 ? NULL : recx};
}

static int
put(uint32_t key, daos_recx_t recx, uint64_t rsize, uint8_t value)
{
	daos_key_t dkey = name_of(key & 2);
	daos_iod_t iod = iod_of(key, &recx, rsize);
	d_iov_t    iov;

	d_iov_set(&iov, memset(w.buf, value, sizeof(w.buf)), recx.rx_nr * rsize);
	return vos_obj_update(w.rig.cont, oid_of(key), ++w.now.epoch, 0, &dkey, 1, &iod,
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov});
}

static void
write_some(void)
{
	uint32_t key = below(KEY_NR), lo = key & 1 ? 0 : below(REC_NR), nr = key & 1 ? 1 : 1 + below(REC_NR - lo);
	uint8_t  value = below(4) == 0 ? 0 : 1 + below(255);

	assert_int_equal(put(key, (daos_recx_t){lo, nr}, value == 0 ? 0 : REC_BYTES, value), 0);
	memset(&w.now.recs[key][lo], value, nr);
}

/** Punches an object, a dkey or an akey, which have 4, 2 and 1 keys. */
static void
punch(uint32_t key, uint32_t key_nr)
{
	daos_key_t dkey = name_of(key & 2), akey = name_of(key & 1);

	assert_int_equal(vos_obj_punch(w.rig.cont, oid_of(key), ++w.now.epoch, 0, key_nr == 4 ? NULL : &dkey, key_nr == 1, &akey),
			 0);
	for (uint32_t i = 0; i < key_nr; i++)
		memset(w.now.recs[key / key_nr * key_nr + i], 0, REC_NR);
}

static int
note_akey(const struct vos_iter_entry *ent, void *listed)
{
	((bool *)listed)[*(char *)ent->key.iov_buf == 'b'] = true;
	return 0;
}

static void
verify_key(uint32_t key, daos_epoch_t epoch, const uint8_t *recs)
{
	struct vos_iter_param at = {.cont = w.rig.cont, .oid = oid_of(key), .dkey = name_of(key & 2), .epoch = epoch};
	daos_recx_t           all = {0, REC_NR}, last = {0};
	daos_iod_t            iod = iod_of(key, &all, REC_BYTES);
	bool                  listed[2] = {false};
	uint32_t              end = 0;
	d_iov_t               iov;

	d_iov_set(&iov, memset(w.buf, 0, sizeof(w.buf)), sizeof(w.buf));
	assert_int_equal(vos_obj_fetch(at.cont, at.oid, epoch, 0, &at.dkey, 1, &iod, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}),
			 0);
	for (size_t i = 0; i < REC_NR; i++) {
		assert_int_equal(w.buf[i * REC_BYTES], recs[i]);
		end = recs[i] != 0 ? i + 1 : end;
	}
	assert_int_equal(vos_iterate(&at, VOS_ITER_AKEY, &(daos_anchor_t){0}, note_akey, listed), 0);
	assert_int_equal(listed[key & 1], end > 0);
	if (key & 1)
		return;
	assert_int_equal(
		vos_obj_query_key(at.cont, at.oid, DAOS_GET_RECX | DAOS_GET_MAX, epoch, &at.dkey, &iod.iod_name, &last, NULL, NULL),
		end > 0 ? 0 : -DER_NONEXIST);
	assert_int_equal(last.rx_idx + last.rx_nr, end);
}

static void
verify(void)
{
	const struct state *past = w.kept_nr == 0 ? NULL : &w.kept[below(w.kept_nr)];

	assert_true(past == NULL || vos_cont_epoch_kept(w.rig.cont, past->epoch));
	for (uint32_t key = 0; key < KEY_NR; key++) {
		verify_key(key, DAOS_EPOCH_MAX, w.now.recs[key]);
		if (past != NULL)
			verify_key(key, past->epoch, past->recs[key]);
	}
}

/** States at full seconds are moments, and the others are snapshots. */
static void
tell(void)
{
	daos_epoch_t snaps[STEP_NR];
	uint32_t     snap_nr = 0, nr = 0;

	for (uint32_t i = 0; i < w.kept_nr; i++) {
		if (w.kept[i].epoch % SECOND != 0)
			snaps[snap_nr++] = w.kept[i].epoch;
		else if (!vos_moments_have(&w.timeline.kept, w.kept[i].epoch))
			continue;
		w.kept[nr++] = w.kept[i];
	}
	w.kept_nr = nr;
	w.timeline.readable = w.timeline.kept;
	assert_int_equal(vos_cont_set_snapshots(w.rig.cont, snaps, snap_nr), 0);
	assert_int_equal(vos_cont_set_timeline(w.rig.cont, &w.timeline), 0);
}

static void
keep(daos_epoch_t epoch)
{
	w.now.epoch = epoch;
	w.kept[w.kept_nr++] = w.now;
	tell();
}

static void
roll_back(const struct state *to)
{
	w.rollbacks[w.timeline.rollbacks.nr++] = (struct vos_rollback){to->epoch, ++w.now.epoch};
	memcpy(w.now.recs, to->recs, sizeof(to->recs));
	tell();
}

static bool
between_slices(void *arg)
{
	write_some();
	verify();
	return below(6) == 0;
}

static void
aggregate(daos_epoch_t epoch, bool (*stop)(void *arg))
{
	assert_int_equal(vos_aggregate(w.rig.cont, epoch, stop, NULL), 0);
	while (vos_gc(w.rig.pool, 1000) > 0)
		;
	assert_int_equal(vos_pool_check(w.rig.pool), 0);
}

static void
step(void)
{
	daos_epoch_t *from = w.timeline.kept.from;
	uint32_t      kind = below(40);

	if (kind < 20) {
		write_some();
	} else if (kind < 22) {
		punch(below(KEY_NR), 1U << below(3));
	} else if (kind < 24) {
		keep(w.now.epoch + 1);
	} else if (kind < 27) {
		keep(vos_tier_ceil(below(4) == 0 ? VOS_HOURS : VOS_SECONDS, w.now.epoch + 1));
	} else if (kind < 30 && w.kept_nr > 0) {
		w.kept[below(w.kept_nr)].epoch = 0;
	} else if (kind < 32 && w.kept_nr > 0) {
		roll_back(&w.kept[below(w.kept_nr)]);
	} else if (kind < 34 && from[VOS_SECONDS] != 0) {
		enum vos_tier tier = below(2);

		from[tier] = MAX_OF(from[tier], vos_tier_ceil(tier, w.now.epoch - below(3) * SECOND));
	} else if (kind < 39) {
		aggregate(w.now.epoch - below(4), between_slices);
	} else if (below(4) == 0) {
		rig_reopen(&w.rig);
	}
	tell();
	verify();
}

static void
begin(bool has_history)
{
	struct rnd rnd = w.rnd;

	memset(&w, 0, sizeof(w));
	w.rnd = rnd;
	w.now.epoch = 3600 * SECOND;
	w.timeline.rollbacks.v = w.rollbacks;
	if (has_history)
		w.timeline.kept = (struct vos_moments){{w.now.epoch, w.now.epoch}};
	rig_init(&w.rig, RIG_RAM, &(struct rig_size){8 << 20, 16 << 20});
	tell();
}

static uint64_t
used_bytes(void)
{
	struct vos_cont_info info;

	vos_cont_query(w.rig.cont, &info);
	return info.used_bytes;
}

static void
all_kept_states_stay_and_the_rest_goes(void **state)
{
	w.rnd = rnd_init("timeline", 1);
	for (uint32_t round = 0; round < rnd_rounds(8); round++) {
		uint64_t bytes = 0;

		begin(round % 2 == 1);
		for (uint32_t i = 0; i < STEP_NR; i++)
			step();
		w.kept_nr = 0;
		w.timeline.kept = (struct vos_moments){0};
		tell();
		aggregate(++w.now.epoch, NULL);
		verify();
		for (uint32_t i = 0; i < KEY_NR * REC_NR; i++)
			bytes += w.now.recs[i / REC_NR][i % REC_NR] != 0 ? REC_BYTES : 0;
		assert_int_equal(used_bytes(), bytes);
		rig_fini(&w.rig);
	}
}

static void
a_rollback_restores_the_record_size(void **state)
{
	begin(false);
	assert_int_equal(put(0, (daos_recx_t){0, 2}, 4, 1), 0);
	keep(w.now.epoch + 1);
	punch(0, 1);
	assert_int_equal(put(0, (daos_recx_t){0, 1}, 8, 2), 0);
	roll_back(&w.kept[0]);
	assert_int_equal(put(0, (daos_recx_t){5, 1}, 8, 3), -DER_INVAL);
	assert_int_equal(put(0, (daos_recx_t){5, 1}, 4, 3), 0);
	rig_fini(&w.rig);
}

/** A replica that has left at @left still has the overwrite, and must not take its bytes for those of the first write. */
static void
a_later_rollback_ends_the_epochs_that_replicas_share(void **state)
{
	daos_epoch_t first, snapshot, overwrite, left, after;

	begin(false);
	assert_int_equal(put(0, (daos_recx_t){0, 1}, REC_BYTES, 1), 0);
	first = w.now.epoch;
	snapshot = first + 10;
	keep(snapshot);
	assert_int_equal(put(0, (daos_recx_t){0, 1}, REC_BYTES, 2), 0);
	overwrite = w.now.epoch;
	left = overwrite + 10;
	keep(left + 10);
	assert_int_equal(vos_cont_unhidden_end(w.rig.cont, first, left), left);

	roll_back(&w.kept[1]);
	assert_int_equal(vos_cont_unhidden_end(w.rig.cont, first, left), left);
	roll_back(&w.kept[0]); /* It is not the next rollback, and reaches further back. */
	after = w.now.epoch + 1;
	assert_int_equal(vos_cont_unhidden_end(w.rig.cont, first, left), snapshot + 1);
	assert_int_equal(vos_cont_unhidden_end(w.rig.cont, first, after), snapshot + 1);
	assert_int_equal(vos_cont_unhidden_end(w.rig.cont, first, snapshot), snapshot);
	assert_int_equal(vos_cont_unhidden_end(w.rig.cont, overwrite, left), overwrite);
	assert_int_equal(vos_cont_unhidden_end(w.rig.cont, after, after + 10), after + 10);
	rig_fini(&w.rig);
}

static bool
never(void *arg)
{
	return false;
}

static void
a_history_keeps_one_version_for_each_second(void **state)
{
	struct vos_history_space space;

	begin(true);
	for (uint32_t i = 1; i <= 50; i++) {
		assert_int_equal(put(0, (daos_recx_t){0, REC_NR}, REC_BYTES, i), 0);
		if (i == 10)
			keep(w.now.epoch + 1);
		if (i % 10 == 0)
			keep(vos_tier_ceil(VOS_SECONDS, w.now.epoch));
	}
	/* A snapshot keeps the version of the first second, and that of the fifth is the present one. */
	assert_int_equal(vos_cont_history_space(w.rig.cont, ++w.now.epoch, never, NULL, &space), 0);
	assert_int_equal(space.bytes / sizeof(w.buf), 3);
	aggregate(w.now.epoch, NULL);
	assert_int_equal(used_bytes(), 5 * sizeof(w.buf));
	w.timeline.kept = (struct vos_moments){{vos_tier_ceil(VOS_SECONDS, space.cut)}};
	tell();
	aggregate(w.now.epoch, NULL);
	assert_int_equal(used_bytes(), 4 * sizeof(w.buf));
	assert_false(vos_cont_epoch_kept(w.rig.cont, vos_tier_floor(VOS_SECONDS, space.cut)));
	rig_fini(&w.rig);
}

/** A recovered service can turn a history on again. A second recovery must not take its new moments for reclaimed ones. */
static void
a_history_that_returns_has_not_ended(void **state)
{
	struct vos_timeline off = {0}, on = {.kept.from[VOS_SECONDS] = 100 * SECOND};
	struct vos_moments  intact;
	struct rig          rig;

	rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	assert_int_equal(vos_cont_set_timeline(rig.cont, &off) ?: vos_spared_store(rig.cont, 200 * SECOND), 0);
	assert_int_equal(vos_aggregate(rig.cont, 300 * SECOND, NULL, NULL), 0);
	assert_int_equal(vos_cont_set_timeline(rig.cont, &on) ?: vos_spared_store(rig.cont, 200 * SECOND), 0);
	assert_int_equal(vos_aggregate(rig.cont, 900 * SECOND, NULL, NULL), 0);
	assert_int_equal(vos_spared_moments(rig.cont, &on.kept, &intact), 0);
	rig_fini(&rig);
	assert_int_equal(intact.from[VOS_SECONDS], 300 * SECOND + 1);
}

static int
group_run(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_kept_states_stay_and_the_rest_goes),
		cmocka_unit_test(a_rollback_restores_the_record_size),
		cmocka_unit_test(a_later_rollback_ends_the_epochs_that_replicas_share),
		cmocka_unit_test(a_history_keeps_one_version_for_each_second),
		cmocka_unit_test(a_history_that_returns_has_not_ended),
	};

	return cmocka_run_group_tests_name("vos/timeline", tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group_run);
}
