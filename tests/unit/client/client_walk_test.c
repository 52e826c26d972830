/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** DAOS_OPC_OBJ_LIST_OBJ: the keys and records of an object in one list. */
#include <stdlib.h>
#include <string.h>
#include <daos.h>
#include <daos/object.h>
#include <daos_task.h>
#include "testcluster.h"

#define DKEY_NR   6
#define EXTENT_NR 5
#define REC_NR    (DKEY_NR * (2 + EXTENT_NR))
#define LONG_KEY  1000 /**< bytes of the last dkey */

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh;

static int
start(void **state)
{
	daos_prop_t *props = tc_env_props();

	tc = tc_start(&(struct tc_opts){.engine_nr = 3, .tgt_nr = 1});
	tc_pool_create(tc, "pool", NULL);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", props, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	daos_prop_free(props);
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

/* ---- an object: dkeys "0" to "5" with the akeys "s" (small), "l" (large) and "a" (extents) ---- */

struct walk {
	daos_obj_list_obj_t args;
	daos_obj_id_t       oid;
	daos_anchor_t       anchors[3];
	uint32_t            nr, seen_nr;
	daos_key_desc_t     kds[64];
	char                buf[8192];
	uint8_t             seen[DKEY_NR][2 + EXTENT_NR];
	daos_epoch_t        newest;
};

static daos_key_t
dkey_of(uint32_t nr)
{
	static char names[DKEY_NR][LONG_KEY];
	daos_key_t  key;

	names[nr][0] = (char)('0' + nr);
	d_iov_set(&key, names[nr], nr == DKEY_NR - 1 ? LONG_KEY : 1);
	return key;
}

/** @recx NULL: a single value */
static void
put(daos_handle_t oh, uint32_t dkey_nr, const char *akey, uint64_t bytes, daos_recx_t *recx)
{
	static char value[1000] = "small";
	daos_key_t  dkey = dkey_of(dkey_nr);
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_iod_t  iod = {.iod_type = recx == NULL ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY, .iod_size = bytes, .iod_nr = 1};

	iod.iod_recxs = recx;
	d_iov_set(&iov, value, bytes * (recx == NULL ? 1 : recx->rx_nr));
	d_iov_set(&iod.iod_name, (void *)akey, 1);
	assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL), 0);
}

static void
walk_rewind(struct walk *w)
{
	memset(w->anchors, 0, sizeof(w->anchors));
	memset(w->seen, 0, sizeof(w->seen));
	w->seen_nr = 0;
}

static struct walk *
walk_make(daos_oclass_id_t cid)
{
	static uint64_t number;
	struct walk    *w = calloc(1, sizeof(*w));

	w->oid.lo = ++number;
	w->args = (daos_obj_list_obj_t){.nr = &w->nr,
					.kds = w->kds,
					.dkey_anchor = &w->anchors[0],
					.akey_anchor = &w->anchors[1],
					.anchor = &w->anchors[2]};
	assert_int_equal(daos_obj_generate_oid(coh, &w->oid, DAOS_OT_MULTI_HASHED, cid, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, w->oid, DAOS_OO_RW, &w->args.oh, NULL), 0);
	for (uint32_t d = 0; d < DKEY_NR; d++) {
		put(w->args.oh, d, "s", 5, NULL);
		put(w->args.oh, d, "l", 1000, NULL);
		for (uint64_t i = 0; i < EXTENT_NR; i++)
			put(w->args.oh, d, "a", 4, &(daos_recx_t){.rx_idx = i * 100000, .rx_nr = 3});
	}
	return w;
}

static void
walk_free(struct walk *w)
{
	assert_int_equal(daos_obj_close(w->args.oh, NULL), 0);
	free(w);
}

/* ---- reading answers ---- */

static void
records_take(struct walk *w, uint32_t dkey_nr, char akey, const daos_key_desc_t *kd, const char *at)
{
	struct obj_enum_rec rec;

	assert_int_equal(kd->kd_val_type, akey == 'a' ? OBJ_ITER_RECX : OBJ_ITER_SINGLE);
	assert_true(kd->kd_key_len >= sizeof(rec));
	for (const char *end = at + kd->kd_key_len; at != end; w->seen_nr++) {
		memcpy(&rec, at, sizeof(rec));
		at += sizeof(rec) + (rec.rec_flags & RECX_INLINE ? rec.rec_size : 0);
		assert_true(at <= end && rec.rec_epr.epr_lo != 0 && rec.rec_recx.rx_idx / 100000 < EXTENT_NR);
		assert_int_equal(rec.rec_size, akey == 'a' ? 4 : akey == 's' ? 5
									     : 1000);
		assert_int_equal(rec.rec_recx.rx_nr, akey == 'a' ? 3 : 1);
		assert_int_equal(rec.rec_flags, akey == 's' ? RECX_INLINE : 0);
		assert_true(akey != 's' || memcmp(at - 5, "small", 5) == 0);
		assert_int_equal(w->seen[dkey_nr][akey == 'a' ? 2 + rec.rec_recx.rx_idx / 100000 : akey == 'l']++, 0);
		w->newest = rec.rec_epr.epr_lo > w->newest ? rec.rec_epr.epr_lo : w->newest;
	}
}

/** Returns the number of the last dkey. */
static uint32_t
answer_take(struct walk *w)
{
	const char *at = w->buf;
	uint32_t    dkey_nr = DKEY_NR;
	char        akey = 0;

	for (uint32_t i = 0; i < w->nr; at += w->kds[i++].kd_key_len) {
		if (i == 0) {
			assert_true(w->kds[i].kd_val_type == OBJ_ITER_OBJ && w->kds[i].kd_key_len == sizeof(w->oid) + 8);
			assert_memory_equal(at, &w->oid, sizeof(w->oid));
		} else if (w->kds[i].kd_val_type == OBJ_ITER_DKEY) {
			dkey_nr = (uint32_t)(at[0] - '0');
			akey = 0;
			assert_int_equal(w->kds[i].kd_key_len, dkey_of(dkey_nr).iov_len);
		} else if (w->kds[i].kd_val_type == OBJ_ITER_AKEY) {
			akey = at[0];
		} else {
			assert_true(dkey_nr < DKEY_NR && akey != 0);
			records_take(w, dkey_nr, akey, &w->kds[i], at);
		}
	}
	return dkey_nr;
}

static int
note_result(tse_task_t *task, void *arg)
{
	**(int **)arg = task->dt_result;
	return 0;
}

/** One task, into a buffer of two pieces. */
static int
walk_step(struct walk *w, uint32_t entry_nr, size_t bytes)
{
	d_iov_t     iovs[2] = {{w->buf, 7, 0}, {w->buf + 7, bytes - 7, 0}};
	d_sg_list_t sgl = {.sg_nr = 2, .sg_iovs = iovs};
	tse_sched_t sched;
	tse_task_t *task;
	bool        empty = false;
	int         rc = 1, *result = &rc;

	w->nr = entry_nr;
	w->args.sgl = &sgl;
	assert_int_equal(tse_sched_init(&sched, NULL, NULL), 0);
	assert_int_equal(daos_task_create(DAOS_OPC_OBJ_LIST_OBJ, &sched, 0, NULL, &task), 0);
	*(daos_obj_list_obj_t *)daos_task_get_args(task) = w->args;
	assert_int_equal(tse_task_register_comp_cb(task, note_result, &result, sizeof(result)), 0);
	assert_int_equal(tse_task_schedule(task, false), 0);
	while (!empty)
		assert_int_equal(daos_progress(&sched, DAOS_EQ_WAIT, &empty), 0);
	tse_sched_complete(&sched, 0, false);
	w->args.sgl = NULL;
	return rc;
}

/** To the end, with more room where that is asked for. Returns how many records were seen since the list began. */
static uint32_t
walk_on(struct walk *w, uint32_t entry_nr, size_t bytes)
{
	while (!daos_anchor_is_eof(w->args.dkey_anchor)) {
		int rc = walk_step(w, entry_nr, bytes);

		if (rc == -DER_KEY2BIG) {
			assert_in_range(w->kds[0].kd_key_len, bytes + 1, sizeof(w->buf));
			rc = walk_step(w, entry_nr, w->kds[0].kd_key_len);
		}
		assert_int_equal(rc, 0);
		assert_true(w->nr <= entry_nr && (w->nr >= 4 || daos_anchor_is_eof(w->args.dkey_anchor)));
		(void)answer_take(w);
	}
	return w->seen_nr;
}

static uint32_t
walk_all(struct walk *w)
{
	walk_rewind(w);
	return walk_on(w, 64, sizeof(w->buf));
}

/* ---- tests ---- */

static void
each_record_is_listed_once_whatever_the_room(void **state)
{
	const daos_oclass_id_t classes[] = {OC_SX, OC_RP_2G1, OC_EC_2P1G1};

	for (size_t i = 0; i < (getenv("TEST_CONT_PROPS") == NULL ? 3 : 2); i++) {
		struct walk *w = walk_make(classes[i]);

		assert_int_equal(walk_all(w), REC_NR);
		walk_rewind(w);
		assert_int_equal(walk_on(w, 4, sizeof(w->buf)), REC_NR);
		walk_rewind(w);
		assert_int_equal(walk_on(w, 64, 150), REC_NR);
		walk_rewind(w);
		assert_int_equal(walk_on(w, 5, 10), REC_NR);
		assert_true(walk_step(w, 4, 100) == 0 && w->nr == 0);
		walk_free(w);
	}
}

static void
keys_and_epochs_narrow_the_list(void **state)
{
	struct walk       *w = walk_make(OC_SX);
	daos_key_t         dkey = dkey_of(2), akey = {"a", 1, 1};
	daos_epoch_range_t range = {0};

	w->args.akey = &akey;
	assert_int_equal(walk_all(w), DKEY_NR * EXTENT_NR);
	w->args.dkey = &dkey;
	assert_true(walk_all(w) == EXTENT_NR && w->seen[2][2]);
	w->args.dkey = w->args.akey = NULL;

	assert_int_equal(daos_cont_create_snap(coh, &range.epr_hi, NULL, NULL), 0);
	assert_int_equal(daos_obj_punch_dkeys(w->args.oh, DAOS_TX_NONE, 0, 1, &dkey, NULL), 0);
	put(w->args.oh, 3, "s", 5, NULL);
	assert_true(walk_all(w) == REC_NR - 2 - EXTENT_NR && w->newest > range.epr_hi);
	w->args.eprs = &range;
	assert_int_equal(walk_all(w), REC_NR);
	assert_int_equal(daos_tx_open_snap(coh, range.epr_hi, &w->args.th, NULL), 0);
	assert_int_equal(walk_step(w, 4, 100), -DER_INVAL);
	w->args.eprs = NULL;
	assert_int_equal(walk_all(w), REC_NR);
	assert_int_equal(daos_tx_close(w->args.th, NULL), 0);
	w->args.th = DAOS_TX_NONE;
	range = (daos_epoch_range_t){.epr_lo = range.epr_hi + 1, .epr_hi = DAOS_EPOCH_MAX};
	w->args.eprs = &range;
	assert_true(walk_all(w) == 1 && w->seen[3][0]);
	walk_free(w);
}

static void
a_dkey_that_goes_takes_nothing_from_the_next(void **state)
{
	struct walk *w = walk_make(OC_S1);
	daos_key_t   dkey;
	uint32_t     before;

	assert_int_equal(walk_step(w, 6, sizeof(w->buf)), 0); /* two of its three akeys */
	dkey = dkey_of(answer_take(w));
	before = w->seen_nr;
	assert_int_equal(daos_obj_punch_dkeys(w->args.oh, DAOS_TX_NONE, 0, 1, &dkey, NULL), 0);
	assert_int_equal(walk_on(w, 64, sizeof(w->buf)), before + REC_NR - 2 - EXTENT_NR);
	walk_free(w);
}

static void
bad_arguments_are_refused(void **state)
{
	struct walk  *w = walk_make(OC_S1);
	daos_handle_t oh = w->args.oh;

	assert_int_equal(walk_step(w, 3, 1000), -DER_INVAL);
	w->args.anchor = NULL;
	assert_int_equal(walk_step(w, 4, 1000), -DER_INVAL);
	w->args.anchor = &w->anchors[2];
	w->args.oh = coh;
	assert_int_equal(walk_step(w, 4, 1000), -DER_NO_HDL);
	w->args.oh = oh;
	assert_int_equal(daos_obj_punch(oh, DAOS_TX_NONE, 0, NULL), 0);
	assert_int_equal(walk_all(w), 0);
	walk_free(w);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_record_is_listed_once_whatever_the_room),
		cmocka_unit_test(keys_and_epochs_narrow_the_list),
		cmocka_unit_test(a_dkey_that_goes_takes_nothing_from_the_next),
		cmocka_unit_test(bad_arguments_are_refused),
	};

	return cmocka_run_group_tests_name("client/walk", tests, start, stop);
}
