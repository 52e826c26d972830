/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Pipelines against engines: what they let through is compared with what a loop over the same rows finds. */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <daos.h>
#include <daos_pipeline.h>
#include "testcluster.h"

#define ROW_NR 300
#define NAME(s) \
	{ \
		.iov_buf = s, .iov_buf_len = sizeof(s) - 1, .iov_len = sizeof(s) - 1 \
	}

static struct testcluster *tc;
static struct client      *client;
static daos_handle_t       poh, coh, oh;
static daos_handle_t       th; /* of rows that are put, and of runs */

/** Row i: dkey "row-i", akey "number" i - 100 (8 bytes, none where i is a multiple of 10), akey "bytes" an array of 4 + i % 4. */
static int64_t
number_of(int i)
{
	return i - 100;
}

static void
row_put(int i)
{
	char        name[16];
	int64_t     number = number_of(i);
	uint8_t     bytes[8];
	d_iov_t     key, iovs[2];
	d_sg_list_t sgls[2] = {{.sg_nr = 1, .sg_iovs = &iovs[0]}, {.sg_nr = 1, .sg_iovs = &iovs[1]}};
	daos_recx_t recx = {.rx_idx = 2, .rx_nr = 4 + (uint64_t)i % 4};
	daos_iod_t  iods[2] = {
		 {.iod_name = NAME("bytes"), .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx},
		 {.iod_name = NAME("number"), .iod_type = DAOS_IOD_SINGLE, .iod_size = 8, .iod_nr = 1}};

	memset(bytes, i % 7, sizeof(bytes));
	d_iov_set(&key, name, (size_t)snprintf(name, sizeof(name), "row-%d", i));
	d_iov_set(&iovs[0], bytes, recx.rx_nr);
	d_iov_set(&iovs[1], &number, sizeof(number));
	assert_int_equal(daos_obj_update(oh, th, 0, &key, i % 10 == 0 ? 1 : 2, iods, sgls, NULL), 0);
}

static int
start(void **state)
{
	daos_obj_id_t oid = {.lo = 1};

	(void)state;
	tc = tc_start(&(struct tc_opts){.engine_nr = 2, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	client = tc_client_start(tc);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_with_label(poh, "cont", tc_env_props(), NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "cont", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, OC_SX, 0, 0), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	for (int i = 0; i < ROW_NR; i++)
		row_put(i);
	return 0;
}

static int
stop(void **state)
{
	(void)state;
	assert_int_equal(daos_obj_close(oh, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	tc_client_stop(tc, client);
	tc_stop(tc);
	return 0;
}

/* ---- parts ---- */

static int64_t            minus_fifty = -50, fifty = 50, two = 2;
static uint8_t            three = 3, five = 5;
static d_iov_t            const_minus_fifty = {&minus_fifty, 8, 8}, const_fifty = {&fifty, 8, 8}, const_two = {&two, 8, 8};
static d_iov_t            const_bytes[2] = {{&three, 1, 1}, {&five, 1, 1}};
static d_iov_t            pattern = NAME("row-1%");
static daos_filter_part_t number = {
	.part_type = NAME("DAOS_FILTER_AKEY"), .data_type = NAME("DAOS_FILTER_TYPE_INTEGER8"), .akey = NAME("number")};
static daos_filter_part_t byte = {.part_type = NAME("DAOS_FILTER_AKEY"),
				  .data_type = NAME("DAOS_FILTER_TYPE_UINTEGER1"),
				  .akey = NAME("bytes"),
				  .data_offset = 3,
				  .data_len = 1};
static daos_filter_part_t name = {.part_type = NAME("DAOS_FILTER_DKEY"), .data_type = NAME("DAOS_FILTER_TYPE_BINARY")};
#define CONST_PART(type, nr, value) \
	{ \
		.part_type = NAME("DAOS_FILTER_CONST"), .data_type = NAME("DAOS_FILTER_TYPE_" type), .num_constants = nr, \
		.constant = value \
	}
#define FUNC_PART(func, nr) \
	{ \
		.part_type = NAME("DAOS_FILTER_FUNC_" func), .num_operands = nr \
	}
static daos_filter_part_t low = CONST_PART("INTEGER8", 1, &const_minus_fifty), high = CONST_PART("INTEGER8", 1, &const_fifty),
			  twice = CONST_PART("INTEGER8", 1, &const_two), some_bytes = CONST_PART("UINTEGER1", 2, const_bytes),
			  like_row1 = CONST_PART("BINARY", 1, &pattern);
static daos_filter_part_t and2 = FUNC_PART("AND", 2), or2 = FUNC_PART("OR", 2), not1 = FUNC_PART("NOT", 1), gt = FUNC_PART("GT", 2),
			  le = FUNC_PART("LE", 2), in = FUNC_PART("IN", 2), like = FUNC_PART("LIKE", 2),
			  is_null = FUNC_PART("ISNULL", 1), mul = FUNC_PART("MUL", 2), sum = FUNC_PART("SUM", 1),
			  min = FUNC_PART("MIN", 1), max = FUNC_PART("MAX", 1), avg = FUNC_PART("AVG", 1);

/** A pipeline with this filter, too; parts end with NULL. */
static void
filter(daos_pipeline_t *pipe, daos_filter_t *f, bool sums, daos_filter_part_t *const *parts)
{
	daos_filter_init(f);
	f->filter_type = sums ? (d_iov_t)NAME("DAOS_FILTER_AGGREGATION") : (d_iov_t)NAME("DAOS_FILTER_CONDITION");
	for (; *parts != NULL; parts++)
		assert_int_equal(daos_filter_add(f, *parts), 0);
	assert_int_equal(daos_pipeline_add(pipe, f), 0);
}
#define PARTS(...) ((daos_filter_part_t *const[]){__VA_ARGS__, NULL})

static daos_recx_t all_bytes = {.rx_idx = 0, .rx_nr = 6};
static daos_iod_t  both[2] = {{.iod_name = NAME("number"), .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1},
			      {.iod_name = NAME("bytes"), .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &all_bytes}};

/** Run to the end with room for @room rows a call, mark in @seen what comes, and check its values. Returns rows scanned. */
static uint64_t
run(daos_pipeline_t *pipe, uint32_t room, bool *seen)
{
	daos_anchor_t         anchor = {0};
	daos_key_desc_t       kds[16];
	daos_size_t           sizes[32];
	char                  keys[256], data[512], *key, *value;
	d_iov_t               key_iov, data_iov;
	d_sg_list_t           key_sgl = {.sg_nr = 1, .sg_iovs = &key_iov}, data_sgl = {.sg_nr = 1, .sg_iovs = &data_iov};
	daos_pipeline_stats_t stats;
	uint64_t              scanned = 0;

	memset(seen, 0, ROW_NR);
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = room, iod_nr = 2;

		d_iov_set(&key_iov, keys, sizeof(keys));
		d_iov_set(&data_iov, data, sizeof(data));
		assert_int_equal(daos_pipeline_run(coh, oh, pipe, th, 0, NULL, &iod_nr, both, &anchor, &nr, kds, &key_sgl,
						   &data_sgl, sizes, NULL, &stats, NULL),
				 0);
		assert_true(nr <= room && (nr > 0 || daos_anchor_is_eof(&anchor)));
		assert_true(stats.nr_dkeys >= scanned);
		scanned = stats.nr_dkeys;
		key = keys;
		value = data;
		for (uint32_t i = 0; i < nr; i++, key += kds[i - 1].kd_key_len) {
			char text[16];
			int  row;

			snprintf(text, sizeof(text), "%.*s", (int)kds[i].kd_key_len, key);
			assert_int_equal(sscanf(text, "row-%d", &row), 1);
			assert_false(seen[row]);
			seen[row] = true;
			assert_int_equal(sizes[2 * i], row % 10 == 0 ? 0 : 8);
			assert_int_equal(sizes[2 * i + 1], 1);
			if (row % 10 != 0)
				assert_memory_equal(value, &(int64_t){number_of(row)}, 8);
			value += sizes[2 * i];
			assert_memory_equal(value, "\0\0", 2); /* the hole before the array's first record */
			assert_int_equal(value[2], row % 7);
			value += 6;
		}
		assert_int_equal(value - data, nr == 0 ? 0 : (long)data_iov.iov_len);
	}
	return scanned;
}

static void
conditions_choose_rows(void **state)
{
	daos_pipeline_t pipe;
	daos_filter_t   f[2];
	static bool     seen[ROW_NR];

	(void)state;
	daos_pipeline_init(&pipe);
	assert_int_equal(run(&pipe, 16, seen), ROW_NR); /* no conditions: all */
	for (int i = 0; i < ROW_NR; i++)
		assert_true(seen[i]);
	/* -50 < number and number * 2 <= 50, and: byte 3 is 3 or 5, or the name begins with row-1 */
	filter(&pipe, &f[0], false, PARTS(&and2, &gt, &number, &low, &le, &mul, &number, &twice, &high));
	filter(&pipe, &f[1], false, PARTS(&or2, &in, &byte, &some_bytes, &like, &name, &like_row1));
	assert_int_equal(daos_pipeline_check(&pipe), 0);
	for (uint32_t room = 1; room <= 16; room += 15) {
		assert_int_equal(run(&pipe, room, seen), ROW_NR);
		for (int i = 0; i < ROW_NR; i++) {
			char text[16];
			int  first = snprintf(text, sizeof(text), "%d", i) > 0 && text[0] == '1';

			assert_int_equal(seen[i], i % 10 != 0 && number_of(i) > -50 && number_of(i) * 2 <= 50 &&
							  (i % 7 == 3 || i % 7 == 5 || first));
		}
	}
	assert_int_equal(daos_pipeline_free(&pipe), 0);

	filter(&pipe, &f[0], false, PARTS(&not1, &is_null, &number));
	assert_int_equal(run(&pipe, 16, seen), ROW_NR);
	for (int i = 0; i < ROW_NR; i++)
		assert_int_equal(seen[i], i % 10 != 0);
	assert_int_equal(daos_pipeline_free(&pipe), 0);
}

static void
sums_are_of_all_targets(void **state)
{
	daos_pipeline_t pipe;
	daos_filter_t   f[5];
	daos_anchor_t   anchor = {0};
	double          got[4], total = 0;
	d_iov_t         iovs[4], key;
	d_sg_list_t     sgl = {.sg_nr = 4, .sg_iovs = iovs};
	uint32_t        iod_nr = 1, nr = 0;

	(void)state;
	daos_pipeline_init(&pipe);
	filter(&pipe, &f[0], false, PARTS(&gt, &number, &low));
	filter(&pipe, &f[1], true, PARTS(&sum, &number));
	filter(&pipe, &f[2], true, PARTS(&min, &number));
	filter(&pipe, &f[3], true, PARTS(&max, &mul, &number, &twice));
	filter(&pipe, &f[4], true, PARTS(&avg, &number));
	for (int i = 0; i < 4; i++)
		d_iov_set(&iovs[i], &got[i], sizeof(got[i]));
	for (int i = 0; i < ROW_NR; i++)
		if (i % 10 != 0 && number_of(i) > -50) {
			total += (double)number_of(i);
			nr++;
		}
	assert_int_equal(daos_pipeline_run(coh, oh, &pipe, DAOS_TX_NONE, 0, NULL, &iod_nr, both, &anchor, NULL, NULL, NULL, NULL,
					   NULL, &sgl, NULL, NULL),
			 0);
	assert_true(daos_anchor_is_eof(&anchor));
	assert_true(got[0] == total && got[1] == -49 && got[2] == 2 * number_of(299) && fabs(got[3] - total / nr) < 1e-9);

	anchor = (daos_anchor_t){0}; /* of one dkey, which does not meet the condition */
	d_iov_set(&key, "row-7", 5);
	assert_int_equal(daos_pipeline_run(coh, oh, &pipe, DAOS_TX_NONE, 0, &key, &iod_nr, both, &anchor, NULL, NULL, NULL, NULL,
					   NULL, &sgl, NULL, NULL),
			 0);
	assert_true(got[0] == 0 && isinf(got[1]) && got[2] < 0 && isinf(got[2]) && got[3] == 0);
	assert_int_equal(daos_pipeline_free(&pipe), 0);
}

static void
wrong_pipelines_are_refused(void **state)
{
	daos_filter_part_t        unknown = FUNC_PART("SORT", 1), text = CONST_PART("CSTRING", 1, &pattern);
	daos_filter_part_t *const wrong[][5] = {
		{&gt, &number},             /* an operand is missing */
		{&gt, &number, &low, &low}, /* one too many */
		{&gt, &number, &like_row1}, /* a number and a text */
		{&gt, &some_bytes, &byte},  /* several constants on the left */
		{&not1, &number},           /* no condition */
		{&number},                  /* the same */
		{&sum, &number},            /* an aggregation among conditions */
		{&like, &name, &text},      /* no NUL at its end */
	};
	daos_pipeline_t pipe;
	daos_filter_t   f;
	daos_anchor_t   anchor = {0};
	uint32_t        iod_nr = 2, nr = 0;

	(void)state;
	daos_pipeline_init(&pipe);
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		filter(&pipe, &f, false, wrong[i]);
		assert_int_equal(daos_pipeline_check(&pipe), -DER_INVAL);
		assert_int_equal(daos_pipeline_run(coh, oh, &pipe, DAOS_TX_NONE, 0, NULL, &iod_nr, both, &anchor, &nr, NULL, NULL,
						   NULL, NULL, NULL, NULL, NULL),
				 -DER_INVAL);
		assert_int_equal(daos_pipeline_free(&pipe), 0);
	}
	filter(&pipe, &f, false, PARTS(&unknown, &number));
	assert_int_equal(daos_pipeline_check(&pipe), -DER_NOSYS);
	assert_int_equal(daos_pipeline_free(&pipe), 0);
	assert_int_equal(daos_pipeline_run(coh, oh, &pipe, DAOS_TX_NONE, 0, NULL, &iod_nr, both, &anchor, &nr, NULL, NULL, NULL,
					   NULL, NULL, NULL, NULL),
			 -DER_INVAL); /* nothing is asked for */
	assert_int_equal(daos_pipeline_check(NULL), -DER_INVAL);
	assert_int_equal(daos_pipeline_free(NULL), -DER_INVAL);
	assert_int_equal(daos_pipeline_add(NULL, &f), -DER_INVAL);
	assert_int_equal(daos_filter_add(&f, NULL), -DER_INVAL);
}

static void
a_transaction_finds_its_own_rows(void **state)
{
	daos_pipeline_t pipe;
	daos_epoch_t    epoch;
	static bool     seen[ROW_NR];
	int             rc;

	daos_pipeline_init(&pipe);
	assert_int_equal(daos_tx_open(coh, &th, 0, NULL), 0);
	rc = daos_obj_query_max_epoch(oh, th, &epoch, NULL); /* a target's first transaction may have to begin again */
	assert_true(rc == 0 || rc == -DER_TX_RESTART);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(daos_tx_open(coh, &th, 0, NULL), 0);
	assert_int_equal(daos_obj_punch(oh, th, 0, NULL), 0);
	row_put(7);
	row_put(11);
	assert_int_equal(run(&pipe, 16, seen), 2);
	assert_true(seen[7] && seen[11]);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	th = DAOS_TX_NONE;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(conditions_choose_rows),
		cmocka_unit_test(sums_are_of_all_targets),
		cmocka_unit_test(wrong_pipelines_are_refused),
		cmocka_unit_test(a_transaction_finds_its_own_rows),
	};

	return cmocka_run_group_tests_name("client/pipe", tests, start, stop);
}
