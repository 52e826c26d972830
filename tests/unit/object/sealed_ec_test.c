/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Erasure code in containers with checksums, compression and encryption, on four engines. */
#define ENGINE_NR 4u
#include "sealed_fixture.h"

#include <daos_pipeline.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <unistd.h>
#include "bio/bio_ram.h"
#include "object/ec/ec_server.h"
#include "pool/pool_internal.h"

#define CELL   (16u << 10)
#define STRIPE (2 * CELL)
#define CELLS  ",ec_cell_sz:16384"

/** The engine of each slot of the open object. */
static d_rank_t
rank_of(uint32_t slot)
{
	d_rank_t ranks[ENGINE_NR];
	uint32_t nr = ENGINE_NR, tgts[ENGINE_NR];

	assert_int_equal(dc_obj_shards(cl, oh, &nr, ranks, tgts), 0);
	assert_true(slot < nr);
	return ranks[slot];
}

/** Of all engines. */
static struct vos_pool_info
total(void)
{
	struct vos_pool_info sum = {0};

	for (d_rank_t rank = 0; rank < ENGINE_NR; rank++) {
		struct vos_pool_info info = shard_look(rank, false).info;

		sum.nvme_free += info.nvme_free;
		sum.obj_nr += info.obj_nr;
		sum.csum_err_nr += info.csum_err_nr;
	}
	return sum;
}

static void
values_are_those_of_a_model(void **state)
{
	static const struct {
		const char *props;
		uint32_t    rsize;
	} cases[] = {
		{"cksum:crc32,ec_cell_sz:4096", 1},
		{"cksum:crc64,cksum_size:5000,srv_cksum:on,ec_cell_sz:8192", 24},
		{"cksum:sha1,compression:lz4,cksum_size:3000,ec_cell_sz:8192", 1},
		{"compression:zstd,encryption:aes-gcm128,srv_cksum:on" CELLS, 3},
		{"encryption:aes-xts256,cksum_size:8191,ec_cell_sz:4096", 1},
	};

	for (uint32_t i = 0; i < ARRAY_NR(cases); i++) {
		begin(cases[i].props, i % 2 == 0 ? OC_EC_2P1G1 : OC_EC_2P2G1);
		model_run(cases[i].rsize, ROOM);
		assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
		end();
	}
}

/** Room that a MiB takes, in hundredths. */
static uint64_t
room_taken(const char *props, uint8_t *buf, bool text)
{
	uint32_t bytes = 1u << 20;
	uint64_t before = total().nvme_free, taken;

	begin(props, OC_EC_2P1G1);
	fill(buf, bytes, text);
	put("a", 0, buf, bytes);
	taken = before - total().nvme_free;
	expect("a", 0, buf, bytes);
	expect("a", 100000, buf + 100000, 500000);
	end();
	return taken * 100 / bytes;
}

static void
cells_are_as_long_as_payloads_and_hide_them(void **state)
{
	uint8_t *buf = malloc(1u << 20);

	assert_int_equal(room_taken("cksum:crc32", buf, false), 150);
	assert_in_range(room_taken("compression:zstd", buf, true), 10, 75);
	assert_int_equal(room_taken("encryption:aes-gcm256", buf, false), 150);
	for (d_rank_t rank = 0; rank < ENGINE_NR; rank++) {
		struct bio_ram *ram = tc_dev_ram(tc, rank, 0);

		assert_null(memmem(bio_ram_data(ram), bio_ram_bytes(ram), buf + 70000, 16));
	}
	free(buf);
}

static void
pipelines_read_cells(void **state)
{
	static uint8_t  buf[STRIPE + 100], got[sizeof(buf)];
	daos_recx_t     recx = {0, sizeof(buf)};
	daos_iod_t      iod = {.iod_name = {"a", 1, 1}, .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	char            key[8];
	d_iov_t         iovs[] = {{key, sizeof(key)}, {got, sizeof(got)}};
	d_sg_list_t     keys = {.sg_nr = 1, .sg_iovs = &iovs[0]}, values = {.sg_nr = 1, .sg_iovs = &iovs[1]};
	daos_anchor_t   anchor = {0};
	daos_key_desc_t kd;
	daos_pipeline_t pipe;
	daos_size_t     rsize;
	uint32_t        iod_nr = 1, nr = 1;

	begin("cksum:crc32" CELLS, OC_EC_2P1G1);
	fill(buf, sizeof(buf), false);
	put("a", 0, buf, sizeof(buf));
	fill(buf + 50, 10, false);
	put("a", 50, buf + 50, 10);
	daos_pipeline_init(&pipe);
	assert_int_equal(daos_pipeline_run(coh, oh, &pipe, DAOS_TX_NONE, 0, NULL, &iod_nr, &iod, &anchor, &nr, &kd, &keys, &values,
					   &rsize, NULL, NULL, NULL),
			 0);
	assert_true(nr == 1 && memcmp(got, buf, sizeof(buf)) == 0);
	end();
}

/* ---- wrong bytes ---- */

static void
what_goes_wrong_on_the_way_is_sent_again(void **state)
{
	static uint8_t buf[3 * STRIPE];
	uint64_t       wrong_nr = total().csum_err_nr;

	begin("cksum:crc32" CELLS, OC_EC_2P2G1);
	for (uint32_t slot = 0; slot < ENGINE_NR; slot++) {
		fill(buf, sizeof(buf), false);
		garble(rank_of(slot), D_FAULT_OBJ_UPDATE, 1);
		put("a", 0, buf, sizeof(buf));
		assert_int_equal(garbled_nr(rank_of(slot), D_FAULT_OBJ_UPDATE), 1);
		garble(rank_of(slot), D_FAULT_OBJ_FETCH, 2);
		expect("a", 0, buf, sizeof(buf));
		assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
		assert_int_equal(garbled_nr(rank_of(slot), D_FAULT_OBJ_FETCH), 2);
	}
	assert_int_equal(total().csum_err_nr, wrong_nr);
	end();
}

/** Each of the @slots stores a wrong bit. */
static void
put_wrong(uint32_t slots, const char *akey, uint64_t off, uint8_t *buf, uint64_t bytes)
{
	fill(buf, bytes, false);
	for (uint32_t left = slots; left != 0; left &= left - 1)
		garble(rank_of(__builtin_ctz(left)), D_FAULT_OBJ_CELLS, 1);
	put(akey, off, buf, bytes);
	for (uint32_t left = slots; left != 0; left &= left - 1)
		assert_int_equal(garbled_nr(rank_of(__builtin_ctz(left)), D_FAULT_OBJ_CELLS), 1);
}

/** Readers find wrong data, and a check wrong parity. In arrays and single values; chunks that do not divide cells. */
static void
a_wrong_cell_is_computed_from_others_and_mended(void **state)
{
	static const uint32_t wrong[] = {1, 2, 4, 8, 1 | 2, 2 | 4, 4 | 8};
	static uint8_t        buf[STRIPE];

	begin("encryption:aes-xts128,cksum_size:10000" CELLS, OC_EC_2P2G1);
	for (uint32_t i = 0; i < 2 * ARRAY_NR(wrong); i++) {
		uint32_t slots = wrong[i / 2];
		uint64_t before = total().csum_err_nr, off = i % 2 ? UINT64_MAX : STRIPE, bytes = sizeof(buf) - i % 2;

		put_wrong(slots, i % 2 ? "s" : "a", off, buf, bytes);
		for (uint32_t again = 0; again < 2; again++) {
			expect(i % 2 ? "s" : "a", off, buf, bytes);
			assert_int_equal(total().csum_err_nr - before, __builtin_popcount(slots & 3));
		}
		for (uint32_t again = 0; again < 2; again++) {
			assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
			assert_int_equal(total().csum_err_nr - before, __builtin_popcount(slots));
		}
	}
	for (d_rank_t rank = 0; rank < ENGINE_NR; rank++)
		assert_int_equal(shard_look(rank, true).damage.left_nr, 0);
	end();
}

static void
what_too_many_have_wrong_reaches_nobody(void **state)
{
	static uint8_t buf[2 * STRIPE], got[sizeof(buf)];

	begin("cksum:crc64" CELLS, OC_EC_2P1G1);
	put_wrong(1 | 2, "a", 0, buf, sizeof(buf));
	assert_int_equal(move(false, DAOS_TX_NONE, "a", 0, got, sizeof(got)), -DER_CSUM);
	for (size_t i = 0; i < sizeof(got); i++)
		assert_true(got[i] == 0 || got[i] == UNTOUCHED);
	assert_int_not_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
	expect("a", STRIPE, buf + STRIPE, STRIPE);
	put("a", 0, buf, STRIPE);
	expect("a", 0, buf, sizeof(buf));
	end();
}

/** The leader is away, so no member reads the buffer before it has changed. */
static int
put_and_change(uint8_t *buf, uint64_t bytes)
{
	daos_recx_t  recx = {0, bytes};
	daos_iod_t   iod = {.iod_name = {"a", 1, 1}, .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t      iov = {buf, bytes, bytes};
	d_sg_list_t  sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_event_t ev;
	bool         done;
	int          rc;

	tc_engine_stop(tc, rank_of(0));
	assert_int_equal(daos_event_init(&ev, DAOS_HDL_INVAL, NULL), 0);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, &ev), 0);
	assert_int_equal(daos_event_test(&ev, DAOS_EQ_NOWAIT, &done), 0);
	assert_false(done);
	buf[CELL + 5] ^= 1;
	tc_engine_start(tc, rank_of(0));
	assert_int_equal(daos_event_test(&ev, DAOS_EQ_WAIT, &done), 0);
	rc = ev.ev_error;
	assert_int_equal(daos_event_fini(&ev), 0);
	return rc;
}

static void
a_buffer_that_changes_after_its_parity_is_refused(void **state)
{
	static uint8_t old[STRIPE], buf[STRIPE];

	for (int sealed = 0; sealed <= 1; sealed++) {
		begin(sealed ? "cksum:crc32" CELLS : "cksum:off" CELLS, OC_EC_2P1G1);
		fill(old, sizeof(old), false);
		fill(buf, sizeof(buf), false);
		put("a", 0, old, sizeof(old));
		assert_int_equal(put_and_change(buf, sizeof(buf)), sealed ? -DER_CSUM : -DER_IO_INVAL);
		expect("a", 0, old, sizeof(old));
		assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
		end();
	}
}

/** Each member, that with the parity too, waits until the client has encoded; if that takes too long, the client asks again. */
static void
late_parity_is_waited_for(void **state)
{
	static uint8_t buf[4 * STRIPE + 100];

	begin("cksum:off" CELLS, OC_EC_2P1G1);
	for (uint32_t i = 0; i < 6; i++) {
		uint32_t wrong_nr = i < 3 ? 3 : 50;

		fill(buf, sizeof(buf), false);
		garble(rank_of(i % 3), D_FAULT_OBJ_SUMS, wrong_nr);
		put("a", 0, buf, sizeof(buf));
		assert_int_equal(garbled_nr(rank_of(i % 3), D_FAULT_OBJ_SUMS), wrong_nr);
		expect("a", 0, buf, sizeof(buf));
		assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
	}
	end();
}

/* ---- folding ---- */

/** The leader has one parcel wrong, and another shows in part. The object gets its shards of cells by the fold. */
static void
parcels_are_folded_as_they_were_sealed(void **state)
{
	static uint8_t       buf[STRIPE];
	struct vos_pool_info before;

	begin("compression:lz4,encryption:aes-gcm256,cksum_size:4096" CELLS, OC_EC_2P1G1);
	fill(buf, sizeof(buf), false);
	memset(buf + 9000, 0, 5000);
	garble(rank_of(0), D_FAULT_OBJ_UPDATE, 1);
	put("a", 0, buf, 7000);
	assert_int_equal(garbled_nr(rank_of(0), D_FAULT_OBJ_UPDATE), 1);
	put("a", 6000, buf + 6000, sizeof(buf) - 6000);
	before = total();
	while (total().obj_nr < before.obj_nr + 3)
		usleep(50000); /* between two looks */
	assert_int_equal(total().csum_err_nr, before.csum_err_nr + 1);
	expect("a", 0, buf, sizeof(buf));
	expect("a", 5990, buf + 5990, 20000);
	assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
	end();
}

/* ---- when stripes must stay replicas ---- */

/** What EC aggregation has done. Each of these tests has its own cluster. */
static struct {
	atomic_bool  members_are_full;
	atomic_bool  one_object_is_full; /**< the first that is tried */
	atomic_ulong full_oid_lo;
	atomic_uint  tried_stripes; /**< a bit for each */
	atomic_uint  trim_nr;
	sem_t        encoded, dropped;
} seen;

typeof(obj_ec_update_run)       __real_obj_ec_update_run, __wrap_obj_ec_update_run;
typeof(ds_cont_reclaim_history) __real_ds_cont_reclaim_history, __wrap_ds_cont_reclaim_history;

int
__wrap_obj_ec_update_run(struct obj_call *call, uint64_t flags)
{
	const daos_iod_t *iod = ((const struct obj_rw_in *)call->rpc->cr_input)->iods.v;
	bool              aggregates = (call->in->flags & OBJ_RF_AGGREGATE) != 0, encodes = aggregates && iod->iod_size != 0;
	int               rc;

	if (encodes)
		seen.tried_stripes |= 1u << (iod->iod_recxs->rx_idx / STRIPE % 32);
	if (encodes && call->member && seen.members_are_full)
		return -DER_NOSPACE;
	if (encodes && call->member && seen.one_object_is_full) {
		(void)atomic_compare_exchange_strong(&seen.full_oid_lo, &(unsigned long){0}, call->in->oid.id_pub.lo);
		if (seen.full_oid_lo == call->in->oid.id_pub.lo)
			return -DER_NOSPACE;
	}
	rc = __real_obj_ec_update_run(call, flags);
	if (rc == 0 && aggregates && !call->member)
		sem_post(encodes ? &seen.encoded : &seen.dropped);
	return rc;
}

int
__wrap_ds_cont_reclaim_history(struct ds_cont_hdl *hdl, uint64_t *since)
{
	seen.trim_nr++;
	return __real_ds_cont_reclaim_history(hdl, since);
}

static int
watch_start(void **state)
{
	seen.members_are_full = seen.one_object_is_full = false;
	seen.full_oid_lo = 0;
	seen.tried_stripes = seen.trim_nr = 0;
	assert_int_equal(sem_init(&seen.encoded, 0, 0), 0);
	assert_int_equal(sem_init(&seen.dropped, 0, 0), 0);
	return start(state);
}

static bool
happens(sem_t *event)
{
	return sem_timedwait(event, &(struct timespec){.tv_sec = time(NULL) + 60}) == 0;
}

static void
put_replicas(uint8_t *buf)
{
	fill(buf, 2 * STRIPE, false);
	for (uint32_t off = 0; off < 2 * STRIPE; off += CELL)
		put("a", off, buf + off, CELL);
}

/** Stripes 0 and 1 are replicas. Stripe 2 is punched, so a pass drops its cells after it has visited the other two. */
static void
put_work_for_a_pass(uint8_t *buf)
{
	daos_recx_t last = {2 * STRIPE, STRIPE};
	daos_iod_t  punch = {.iod_name = {"a", 1, 1}, .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &last};

	put_replicas(buf);
	put("a", last.rx_idx, buf, STRIPE);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &punch, NULL, NULL), 0);
}

static void
expect_encoding(const uint8_t *buf)
{
	assert_true(happens(&seen.encoded) && happens(&seen.encoded));
	expect("a", 0, buf, 2 * STRIPE);
	assert_int_equal(daos_obj_verify(coh, oid, DAOS_EPOCH_MAX), 0);
}

static void
a_full_member_keeps_its_history_and_drops_cells(void **state)
{
	static uint8_t buf[2 * STRIPE];
	bool           has_dropped;

	begin("cksum:off" CELLS, OC_EC_2P1G1);
	seen.members_are_full = true;
	put_work_for_a_pass(buf);
	has_dropped = happens(&seen.dropped);
	assert_int_equal(seen.trim_nr, 0);
	assert_true(has_dropped);
	assert_int_equal(seen.tried_stripes, 1);
	seen.members_are_full = false;
	expect_encoding(buf);
	end();
}

/** Opens the next object that @rank leads. */
static void
open_led_by(d_rank_t rank)
{
	do {
		assert_int_equal(daos_obj_close(oh, NULL), 0);
		oid.lo++;
		assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	} while (rank_of(0) != rank);
}

static void
a_full_group_holds_up_no_other(void **state)
{
	static uint8_t buf[2 * STRIPE];

	begin("cksum:off" CELLS, OC_EC_2P1G1);
	seen.one_object_is_full = true;
	for (int i = 0; i < 2; i++) {
		open_led_by(1);
		put_replicas(buf);
	}
	expect_encoding(buf);
	end();
}

MAY_YIELD static int
map_change_ult(void *in)
{
	d_rank_list_t service = {.rl_ranks = &(d_rank_t){0}, .rl_nr = 1};
	crt_rpc_t    *rpc;
	int           rc = ds_pool_svc_call(&service, POOL_OPC(POOL_MAP_CHANGE), in, sizeof(struct pool_map_change_in), 60, &rpc);

	if (rc == 0)
		crt_req_decref(rpc);
	return rc;
}

static void
map_change(uint32_t change, d_rank_t rank)
{
	struct pool_map_change_in in = {.change = change, .ranks = &(d_rank_list_t){.rl_ranks = &rank, .rl_nr = 1}, .force = true};

	uuid_copy(in.pool.b, pool_uuid);
	assert_int_equal(dss_ult_execute(tc_engine(tc, 0), DSS_TAG_SYS, map_change_ult, &in), 0);
}

/** The group spans all engines, so nothing is rebuilt until the member returns. No write follows that. */
static void
a_degraded_group_keeps_its_replicas_until_it_is_whole(void **state)
{
	static uint8_t buf[2 * STRIPE];
	d_rank_t       parity;

	begin("cksum:off" CELLS, OC_EC_2P2G1);
	parity = rank_of(3);
	map_change(POOL_MAP_EXCLUDE, parity);
	put_work_for_a_pass(buf);
	assert_true(happens(&seen.dropped));
	assert_int_equal(seen.tried_stripes, 0);
	map_change(POOL_MAP_REINTEGRATE, parity);
	expect_encoding(buf);
	end();
}

/** The fourth engine takes the leader's place, and has never seen a request for these containers. */
static void
a_rebuilt_leader_encodes_without_a_write(void **state)
{
	static uint8_t bufs[2][2 * STRIPE];
	daos_handle_t  plain_coh, plain_oh;

	begin("cksum:off,rd_fac:1" CELLS, OC_EC_2P1G1);
	open_led_by(1);
	plain_coh = coh;
	plain_oh = oh;
	put_replicas(bufs[0]);
	begin("cksum:crc32,cksum_size:4096,rd_fac:1" CELLS, OC_EC_2P1G1);
	open_led_by(1);
	put_replicas(bufs[1]);
	map_change(POOL_MAP_EXCLUDE, 1);
	assert_true(happens(&seen.encoded) && happens(&seen.encoded));
	expect_encoding(bufs[1]);
	end();
	coh = plain_coh;
	oh = plain_oh;
	expect("a", 0, bufs[0], 2 * STRIPE);
	end();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			parcels_are_folded_as_they_were_sealed), /* first: nothing else is folded, freed or counted meanwhile */
		cmocka_unit_test(cells_are_as_long_as_payloads_and_hide_them),
		cmocka_unit_test(pipelines_read_cells),
		cmocka_unit_test(what_goes_wrong_on_the_way_is_sent_again),
		cmocka_unit_test(a_wrong_cell_is_computed_from_others_and_mended),
		cmocka_unit_test(what_too_many_have_wrong_reaches_nobody),
		cmocka_unit_test(values_are_those_of_a_model),
		cmocka_unit_test(a_buffer_that_changes_after_its_parity_is_refused),
		cmocka_unit_test(late_parity_is_waited_for),
	};
	const struct CMUnitTest watched[] = {
		cmocka_unit_test_setup_teardown(a_full_member_keeps_its_history_and_drops_cells, watch_start, stop),
		cmocka_unit_test_setup_teardown(a_full_group_holds_up_no_other, watch_start, stop),
		cmocka_unit_test_setup_teardown(a_rebuilt_leader_encodes_without_a_write, watch_start, stop),
		cmocka_unit_test_setup_teardown(a_degraded_group_keeps_its_replicas_until_it_is_whole, watch_start, stop),
	};

	return cmocka_run_group_tests(watched, NULL, NULL) + cmocka_run_group_tests(tests, start, stop);
}
