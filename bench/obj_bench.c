/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Updates and fetches of single values by a client, some at a time.
 *
 *     obj_bench POOL CONTAINER CLASS BYTES IN_FLIGHT NUMBER [FETCHES]
 *     obj_bench POOL CONTAINER pair BYTES 1 NUMBER      transactions that write two objects, each stored once, on two engines
 *     obj_bench POOL CONTAINER turns BYTES 1 NUMBER FETCHES     fetches of 1, 2 and 3 copies in turns: [1/s, 1/s, 1/s]
 *
 * Prints {"update": 1/s, "fetch": 1/s}. Each update writes a key of its own, each fetch reads one of those: each
 * once, or with FETCHES so many that are chosen at random.
 */
#include <string.h>
#include "bench_op.h"
#include "dc/dc_call.h"
#include "object/client/obj_client.h"

#define IN_FLIGHT_MAX 64
#define TURN_NR       20

static daos_handle_t poh, coh, queue;
static struct op     ops[IN_FLIGHT_MAX];
static uint64_t      op_nr, key_nr, value_bytes;
static uint32_t      in_flight;
static bool          at_random;

static daos_handle_t
object_open(const char *class_name)
{
	static uint64_t number;

	return bench_object_open(coh, class_name, (daos_obj_id_t){.lo = ++number, .hi = (uint32_t)bench_now_ns()});
}

static int
op_start(daos_handle_t oh, struct op *op, uint64_t key, bool update, daos_event_t *event)
{
	bench_op_prepare(op, key, value_bytes);
	return update ? daos_obj_update(oh, DAOS_TX_NONE, 0, &op->dkey, 1, &op->iod, &op->sgl, event)
		      : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &op->dkey, 1, &op->iod, &op->sgl, NULL, event);
}

/** The key of the @i-th operation: in no order that would help. */
static uint64_t
key_of(uint64_t i)
{
	return (at_random ? (uint64_t)random() % key_nr : i) * 0x9e3779b97f4a7c15ULL;
}

static void
run_queued(daos_handle_t oh, bool update)
{
	daos_event_t *done[IN_FLIGHT_MAX];
	uint64_t      started = 0, ended = 0;

	for (; started < in_flight; started++)
		BENCH_CHECK(op_start(oh, &ops[started], key_of(started), update, &ops[started].event) == 0);
	while (ended < op_nr) {
		int nr = daos_eq_poll(queue, 1, DAOS_EQ_WAIT, IN_FLIGHT_MAX, done);

		BENCH_CHECK(nr > 0);
		for (int i = 0; i < nr; i++, ended++) {
			BENCH_CHECK(done[i]->ev_error == 0);
			if (started < op_nr)
				BENCH_CHECK(op_start(oh, (struct op *)done[i], key_of(started++), update, done[i]) == 0);
		}
	}
}

static double
rate(daos_handle_t oh, bool update)
{
	uint64_t begin_ns = bench_now_ns();

	if (in_flight > 1)
		run_queued(oh, update);
	for (uint64_t i = 0; in_flight == 1 && i < op_nr; i++)
		BENCH_CHECK(op_start(oh, &ops[0], key_of(i), update, NULL) == 0);
	return (double)op_nr * 1e9 / (double)(bench_now_ns() - begin_ns);
}

static d_rank_t
rank_of(daos_handle_t oh)
{
	uint32_t nr = 1, tgt_idx;
	d_rank_t rank;

	BENCH_CHECK(dc_obj_shards(client_current(), oh, &nr, &rank, &tgt_idx) == 0);
	return rank;
}

static double
pair_rate(void)
{
	daos_handle_t first = object_open("S1"), second = object_open("S1"), th;
	uint64_t      begin_ns;

	while (rank_of(first) == rank_of(second)) {
		BENCH_CHECK(daos_obj_close(second, NULL) == 0);
		second = object_open("S1");
	}
	begin_ns = bench_now_ns();
	for (uint64_t i = 0; i < op_nr; i++) {
		bench_op_prepare(&ops[0], key_of(i), value_bytes);
		BENCH_CHECK(daos_tx_open(coh, &th, 0, NULL) == 0);
		BENCH_CHECK(daos_obj_update(first, th, 0, &ops[0].dkey, 1, &ops[0].iod, &ops[0].sgl, NULL) == 0);
		BENCH_CHECK(daos_obj_update(second, th, 0, &ops[0].dkey, 1, &ops[0].iod, &ops[0].sgl, NULL) == 0);
		BENCH_CHECK(daos_tx_commit(th, NULL) == 0);
		BENCH_CHECK(daos_tx_close(th, NULL) == 0);
	}
	return (double)op_nr * 1e9 / (double)(bench_now_ns() - begin_ns);
}

/** The speed of a virtual machine changes more from second to second than these differ. */
static void
fetches_in_turns(uint64_t fetch_nr)
{
	static const char *const classes[] = {"S1", "RP_2G1", "RP_3G1"};
	daos_handle_t            ohs[ARRAY_NR(classes)];
	double                   each_s[ARRAY_NR(classes)] = {0};

	for (uint32_t i = 0; i < ARRAY_NR(classes); i++) {
		ohs[i] = object_open(classes[i]);
		(void)rate(ohs[i], true);
	}
	op_nr = MAX_OF(fetch_nr / TURN_NR, (uint64_t)1);
	at_random = true;
	for (uint32_t turn = 0; turn < TURN_NR; turn++)
		for (uint32_t i = 0; i < ARRAY_NR(classes); i++)
			each_s[i] += 1 / rate(ohs[i], false) / TURN_NR;
	printf("[%.1f, %.1f, %.1f]\n", 1 / each_s[0], 1 / each_s[1], 1 / each_s[2]);
}

int
main(int argc, char **argv)
{
	daos_handle_t oh;

	if (argc != 7 && argc != 8) {
		fprintf(stderr, "usage: obj_bench POOL CONTAINER CLASS|pair|turns BYTES IN_FLIGHT NUMBER [FETCHES]\n");
		return 2;
	}
	value_bytes = strtoull(argv[4], NULL, 0);
	in_flight = (uint32_t)strtoul(argv[5], NULL, 0);
	op_nr = key_nr = strtoull(argv[6], NULL, 0);
	BENCH_CHECK(in_flight > 0 && in_flight <= IN_FLIGHT_MAX && op_nr >= in_flight);
	BENCH_CHECK(daos_init() == 0);
	BENCH_CHECK(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL) == 0);
	BENCH_CHECK(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL) == 0);
	BENCH_CHECK(daos_eq_create(&queue) == 0);
	for (uint32_t i = 0; i < in_flight; i++) {
		ops[i].value = calloc(1, value_bytes);
		BENCH_CHECK(ops[i].value != NULL);
		BENCH_CHECK(daos_event_init(&ops[i].event, queue, NULL) == 0);
	}
	if (strcmp(argv[3], "pair") == 0) {
		printf("{\"update\": %.1f}\n", pair_rate());
		return 0;
	}
	if (strcmp(argv[3], "turns") == 0 && argc == 8) {
		fetches_in_turns(strtoull(argv[7], NULL, 0));
		return 0;
	}
	oh = object_open(argv[3]);
	BENCH_CHECK(op_start(oh, &ops[0], UINT64_MAX, true, NULL) == 0); /* connecting does not count */
	printf("{\"update\": %.1f, ", rate(oh, true));
	if (argc == 8)
		op_nr = MAX_OF(strtoull(argv[7], NULL, 0), key_nr);
	at_random = op_nr > key_nr;
	printf("\"fetch\": %.1f}\n", rate(oh, false));
	return 0;
}
