/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Transactions over objects of several classes on three engines. */
#include "testcluster.h"
#include <cmocka.h>
#include <daos.h>
#include <daos_errno.h>
#include <string.h>

#define OBJ_NR 4u

static struct testcluster *tc;
static struct client      *cl;
static daos_handle_t       poh, coh, oh[OBJ_NR];

static int
start(void **state)
{
	static const daos_oclass_id_t classes[OBJ_NR] = {OC_S1, OC_RP_2G1, OC_S2, OC_RP_3G1};

	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 3, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	cl = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", tc_env_props(), NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		daos_obj_id_t oid = {.lo = i + 1};

		assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, classes[i], 0, 0), 0);
		assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh[i], NULL), 0);
	}
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(daos_obj_close(oh[i], NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, cl);
	tc_stop(tc);
	return 0;
}

static int
put(daos_handle_t th, uint32_t obj, const char *dkey_text, const char *text, uint64_t conds)
{
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = strlen(text), .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, (void *)text, strlen(text));
	return daos_obj_update(oh[obj], th, conds, &dkey, 1, &iod, &sgl, NULL);
}

/** Compares; "": nothing is there. Returns the call's result. */
static int
get(daos_handle_t th, uint32_t obj, const char *dkey_text, const char *want)
{
	char        buf[64] = {0};
	daos_key_t  dkey;
	daos_iod_t  iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	int         rc;

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, buf, sizeof(buf));
	rc = daos_obj_fetch(oh[obj], th, 0, &dkey, 1, &iod, &sgl, NULL, NULL);
	if (rc == 0 && want != NULL) {
		assert_int_equal(iod.iod_size, strlen(want));
		assert_string_equal(iod.iod_size == 0 ? "" : buf, want);
	}
	return rc;
}

static int
punch(daos_handle_t th, uint32_t obj, const char *dkey_text)
{
	daos_key_t dkey;

	d_iov_set(&dkey, (void *)dkey_text, strlen(dkey_text));
	return daos_obj_punch_dkeys(oh[obj], th, 0, 1, &dkey, NULL);
}

static daos_handle_t
tx_open(uint64_t flags)
{
	daos_handle_t th;

	assert_int_equal(daos_tx_open(coh, &th, flags, NULL), 0);
	return th;
}

static void
test_all_objects_change_together(void **state)
{
	daos_handle_t th = tx_open(0);
	daos_epoch_t  epoch, changed;

	(void)state;
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(put(th, i, "together", "one", 0), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &epoch), -DER_UNINIT);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(get(DAOS_TX_NONE, i, "together", ""), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(get(DAOS_TX_NONE, i, "together", "one"), 0);
	assert_int_equal(daos_tx_hdl2epoch(th, &epoch), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		assert_int_equal(daos_obj_query_max_epoch(oh[i], DAOS_TX_NONE, &changed, NULL), 0);
		assert_int_equal(changed, epoch);
	}
	assert_int_equal(put(th, 0, "together", "two", 0), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_HDL);
}

static void
test_abort_leaves_nothing(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(th, 0, "aborted", "x", 0), 0);
	assert_int_equal(put(th, 1, "aborted", "x", 0), 0);
	assert_int_equal(daos_tx_abort(th, NULL), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "aborted", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "aborted", ""), 0);
}

static void
test_own_writes_are_seen(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 1, "own", "before", 0), 0);
	assert_int_equal(put(th, 1, "own", "after it", 0), 0);
	assert_int_equal(get(th, 1, "own", "after it"), 0);
	assert_int_equal(punch(th, 1, "own"), 0);
	assert_int_equal(get(th, 1, "own", ""), 0);
	assert_int_equal(put(th, 1, "own", "again", 0), 0);
	assert_int_equal(get(th, 1, "own", "again"), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "own", "before"), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "own", "again"), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

/** A condition that does not hold in one group undoes the others. */
static void
test_conditions_are_of_all(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 3, "cond", "there", 0), 0);
	assert_int_equal(put(th, 0, "cond", "x", 0), 0);
	assert_int_equal(put(th, 1, "cond", "x", 0), 0);
	assert_int_equal(put(th, 3, "cond", "x", DAOS_COND_DKEY_INSERT), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_EXIST);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "cond", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 1, "cond", ""), 0);
	assert_int_equal(get(DAOS_TX_NONE, 3, "cond", "there"), 0);
}

/** Until it is done: a target's first transaction may be asked to begin again. */
static void
read_two(daos_handle_t th, const char *want)
{
	int rc;

	do {
		rc = get(th, 0, "conflict", want);
		if (rc == 0)
			rc = get(th, 1, "conflict", want);
		if (rc == -DER_TX_RESTART)
			assert_int_equal(daos_tx_restart(th, NULL), 0);
	} while (rc == -DER_TX_RESTART);
	assert_int_equal(rc, 0);
}

static void
test_what_was_read_must_not_change(void **state)
{
	daos_handle_t th = tx_open(0);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 0, "conflict", "0", 0), 0);
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "0", 0), 0);
	read_two(th, "0");
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "1", 0), 0);
	assert_int_equal(put(th, 0, "conflict", "9", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
	assert_int_equal(put(th, 0, "conflict", "9", 0), -DER_TX_RESTART);
	assert_int_equal(get(DAOS_TX_NONE, 0, "conflict", "0"), 0);
	assert_int_equal(daos_tx_restart(th, NULL), 0);
	assert_int_equal(get(th, 1, "conflict", "1"), 0);
	assert_int_equal(put(th, 0, "conflict", "9", 0), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(get(DAOS_TX_NONE, 0, "conflict", "9"), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

static void
test_one_that_reads(void **state)
{
	daos_handle_t th = tx_open(DAOS_TF_RDONLY);

	(void)state;
	assert_int_equal(put(DAOS_TX_NONE, 0, "conflict", "r", 0), 0);
	assert_int_equal(put(DAOS_TX_NONE, 1, "conflict", "r", 0), 0);
	read_two(th, "r");
	assert_int_equal(put(th, 0, "conflict", "9", 0), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_open(coh, &th, 1ull << 40, NULL), -DER_INVAL);
}

static void
test_one_that_reads_needs_all_unchanged_at_its_commit(void **state)
{
	for (uint32_t obj = 0; obj < 2; obj++) {
		daos_handle_t th = tx_open(DAOS_TF_RDONLY);

		read_two(th, NULL);
		assert_int_equal(put(DAOS_TX_NONE, obj, "conflict", "later", 0), 0);
		assert_int_equal(daos_tx_commit(th, NULL), -DER_TX_RESTART);
		assert_int_equal(daos_tx_close(th, NULL), 0);
	}
}

/* ---- a transaction reads what a program would that has made the same changes without one ---- */

#define AKEY_NR    3u /* the last is a single value */
#define RECORD_NR  24u
#define RECORD_LEN 2u

/** Arguments and results of an update or fetch. */
struct io {
	uint32_t    nr;
	uint64_t    conds;
	daos_iod_t  iods[AKEY_NR];
	d_sg_list_t sgls[AKEY_NR];
	daos_iom_t  ioms[AKEY_NR];
	daos_recx_t recxs[AKEY_NR][2], found[AKEY_NR][RECORD_NR];
	d_iov_t     iovs[AKEY_NR][2];
	char        bufs[AKEY_NR][RECORD_NR * RECORD_LEN];
};

static void
value_draw(struct io *io, uint32_t akey, bool update, unsigned *seed)
{
	uint32_t    i = io->nr++;
	bool        single = akey == AKEY_NR - 1;
	size_t      bytes = single ? 4 + rand_r(seed) % 20 : sizeof(io->bufs[i]);
	daos_iod_t *iod = &io->iods[i];

	*iod = single ? (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = update ? bytes : DAOS_REC_ANY}
		      : (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_nr = 2, .iod_size = RECORD_LEN, .iod_recxs = io->recxs[i]};
	d_iov_set(&iod->iod_name, &"abc"[akey], 1);
	iod->iod_flags = !update && rand_r(seed) % 2 ? DAOS_COND_AKEY_FETCH : 0;
	for (uint32_t k = 0; k < 2; k++) {
		io->recxs[i][k].rx_idx = k * RECORD_NR / 2 + rand_r(seed) % (RECORD_NR / 4);
		io->recxs[i][k].rx_nr = 1 + rand_r(seed) % (RECORD_NR / 4);
	}
	for (size_t k = 0; k < bytes && update; k++)
		io->bufs[i][k] = (char)(1 + rand_r(seed) % 100);
	d_iov_set(&io->iovs[i][0], io->bufs[i], 3);
	d_iov_set(&io->iovs[i][1], io->bufs[i] + 3, bytes - 3);
	io->sgls[i] = (d_sg_list_t){.sg_nr = 2, .sg_iovs = io->iovs[i]};
	io->ioms[i] = (daos_iom_t){.iom_flags = DAOS_IOMF_DETAIL, .iom_nr = RECORD_NR, .iom_recxs = io->found[i]};
}

static void
io_draw(struct io *io, bool update, unsigned seed)
{
	static const uint64_t conds[] = {0, 0, DAOS_COND_DKEY_FETCH, DAOS_COND_AKEY_FETCH, DAOS_COND_PER_AKEY};
	uint32_t              akeys = 1 + rand_r(&seed) % ((1u << AKEY_NR) - 1);

	memset(io, 0, sizeof(*io));
	io->conds = conds[rand_r(&seed) % ARRAY_NR(conds)];
	for (uint32_t akey = 0; akey < AKEY_NR; akey++)
		if (akeys >> akey & 1)
			value_draw(io, akey, update, &seed);
}

static int
change_at_random(daos_handle_t obj, daos_handle_t th, daos_key_t *dkey, unsigned seed)
{
	struct io io;

	io_draw(&io, true, seed);
	if (seed % 8 == 0)
		return daos_obj_punch_dkeys(obj, th, 0, 1, dkey, NULL);
	if (seed % 8 == 1)
		return daos_obj_punch_akeys(obj, th, 0, dkey, 1, &io.iods[0].iod_name, NULL);
	if (seed % 8 < 4)
		io.iods[0].iod_size = 0;
	return daos_obj_update(obj, th, 0, dkey, io.nr, io.iods, io.sgls, NULL);
}

static void
assert_fetches_alike(daos_handle_t th, daos_key_t *dkey, unsigned seed, bool with_conds)
{
	struct io got, want;
	int       rc;

	io_draw(&want, false, seed);
	io_draw(&got, false, seed);
	if (!with_conds)
		got.conds = want.conds = 0;
	rc = daos_obj_fetch(oh[0], DAOS_TX_NONE, want.conds, dkey, want.nr, want.iods, want.sgls, want.ioms, NULL);
	assert_int_equal(daos_obj_fetch(oh[1], th, got.conds, dkey, got.nr, got.iods, got.sgls, got.ioms, NULL), rc);
	for (uint32_t i = 0; i < want.nr && rc != -DER_NONEXIST; i++) {
		if (want.iods[i].iod_type == DAOS_IOD_SINGLE || want.sgls[i].sg_nr_out > 0)
			assert_int_equal(got.iods[i].iod_size, want.iods[i].iod_size);
		if (rc != 0)
			continue;
		assert_memory_equal(got.bufs[i], want.bufs[i], sizeof(want.bufs[i]));
		assert_int_equal(got.sgls[i].sg_nr_out, want.sgls[i].sg_nr_out);
		for (uint32_t k = 0; k < want.sgls[i].sg_nr_out; k++)
			assert_int_equal(got.iovs[i][k].iov_len, want.iovs[i][k].iov_len);
		assert_int_equal(got.ioms[i].iom_nr_out, want.ioms[i].iom_nr_out);
		assert_memory_equal(got.found[i], want.found[i], sizeof(want.found[i]));
	}
}

static void
test_own_changes_read_as_stored_ones(void **state)
{
	for (unsigned round = 1; round <= 300; round++) {
		daos_handle_t th = tx_open(0);
		daos_key_t    dkey;
		unsigned      seed = round;
		bool          pieces = false; /* were taken away: conditions do not see whether any is left */

		d_iov_set(&dkey, &round, sizeof(round));
		for (unsigned step = 0; step < 7; step++) {
			daos_handle_t in = step < round % 4 ? DAOS_TX_NONE : th;
			unsigned      change = rand_r(&seed);

			assert_int_equal(change_at_random(oh[0], DAOS_TX_NONE, &dkey, change), 0);
			assert_int_equal(change_at_random(oh[1], in, &dkey, change), 0);
			if (daos_handle_is_valid(in) && change % 8 < 4)
				pieces = change % 8 != 0;
			assert_fetches_alike(in, &dkey, rand_r(&seed), !pieces);
		}
		assert_int_equal(daos_tx_commit(th, NULL), 0);
		assert_int_equal(daos_tx_close(th, NULL), 0);
		for (unsigned i = 0; i < 4; i++)
			assert_fetches_alike(DAOS_TX_NONE, &dkey, rand_r(&seed), true);
	}
}

static void
events_await(daos_handle_t queue, uint32_t nr)
{
	daos_event_t *done;

	for (uint32_t i = 0; i < nr; i++) {
		assert_int_equal(daos_eq_poll(queue, 1, DAOS_EQ_WAIT, 1, &done), 1);
		assert_int_equal(done->ev_error, 0);
	}
}

/** Reads that begin together get several epochs. A commit under way needs what the transaction keeps. */
static void
test_reads_and_commit_with_events(void **state)
{
	daos_handle_t th = tx_open(DAOS_TF_RDONLY), queue;
	daos_event_t  events[OBJ_NR];
	struct io     ios[OBJ_NR];
	daos_key_t    dkey;

	d_iov_set(&dkey, "events", 6);
	assert_int_equal(daos_eq_create(&queue), 0);
	for (uint32_t i = 0; i < OBJ_NR; i++) {
		io_draw(&ios[i], false, i);
		assert_int_equal(daos_event_init(&events[i], queue, NULL), 0);
		assert_int_equal(daos_obj_fetch(oh[i], th, 0, &dkey, ios[i].nr, ios[i].iods, ios[i].sgls, NULL, &events[i]), 0);
	}
	events_await(queue, OBJ_NR);
	assert_int_equal(daos_tx_commit(th, &events[0]), 0);
	assert_int_equal(daos_tx_abort(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_restart(th, NULL), -DER_NO_PERM);
	assert_int_equal(daos_tx_commit(th, NULL), -DER_NO_PERM);
	events_await(queue, 1);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(daos_event_fini(&events[i]), 0);
	assert_int_equal(daos_eq_destroy(queue, 0), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_objects_change_together),
		cmocka_unit_test(test_abort_leaves_nothing),
		cmocka_unit_test(test_own_writes_are_seen),
		cmocka_unit_test(test_conditions_are_of_all),
		cmocka_unit_test(test_what_was_read_must_not_change),
		cmocka_unit_test(test_one_that_reads),
		cmocka_unit_test(test_one_that_reads_needs_all_unchanged_at_its_commit),
		cmocka_unit_test(test_reads_and_commit_with_events),
		cmocka_unit_test(test_own_changes_read_as_stored_ones),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
