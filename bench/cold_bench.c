/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Very many values of 64 bytes in one object, whose keys come in no order that would help.
 *
 *     cold_bench POOL CONTAINER put|get IN_FLIGHT FIRST END     those with the numbers from FIRST to before END
 *     cold_bench POOL CONTAINER pick IN_FLIGHT NUMBER END       so many of those before END, chosen at random
 *
 * Prints {"rate": 1/s}. All that is read is compared with what was written.
 */
#include <string.h>
#include "bench_op.h"

#define IN_FLIGHT_MAX 256
#define VALUE_WORDS   8

static daos_handle_t poh, coh, oh, queue;
static struct op     ops[IN_FLIGHT_MAX];
static uint64_t      values[IN_FLIGHT_MAX][VALUE_WORDS];
static bool          put, pick;
static uint64_t      end;

static uint64_t
word_of(uint64_t key, int idx)
{
	return (key + idx + 1) * 0xbf58476d1ce4e5b9ULL;
}

/** No two numbers have the same. */
static uint64_t
key_of(uint64_t number)
{
	number *= 0x9e3779b97f4a7c15ULL;
	return (number ^ number >> 32) * 0xd6e8feb86659fd93ULL;
}

static void
op_start(struct op *op, uint64_t number)
{
	bench_op_prepare(op, key_of(pick ? (uint64_t)random() % end : number), sizeof(values[0]));
	for (int i = 0; i < VALUE_WORDS; i++)
		values[op - ops][i] = put ? word_of(op->key, i) : 0;
	BENCH_CHECK((put ? daos_obj_update(oh, DAOS_TX_NONE, 0, &op->dkey, 1, &op->iod, &op->sgl, &op->event)
			 : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &op->dkey, 1, &op->iod, &op->sgl, NULL, &op->event)) == 0);
}

static void
op_check(const struct op *op)
{
	BENCH_CHECK(op->event.ev_error == 0);
	for (int i = 0; i < VALUE_WORDS; i++)
		BENCH_CHECK(values[op - ops][i] == word_of(op->key, i));
}

static void
run(uint64_t first, uint64_t nr, uint32_t in_flight)
{
	daos_event_t *done[IN_FLIGHT_MAX];
	uint64_t      started = 0, ended = 0;

	for (; started < in_flight && started < nr; started++) {
		ops[started].value = (char *)values[started];
		BENCH_CHECK(daos_event_init(&ops[started].event, queue, NULL) == 0);
		op_start(&ops[started], first + started);
	}
	while (ended < nr) {
		int done_nr = daos_eq_poll(queue, 1, DAOS_EQ_WAIT, IN_FLIGHT_MAX, done);

		BENCH_CHECK(done_nr > 0);
		for (int i = 0; i < done_nr; i++, ended++) {
			op_check((struct op *)done[i]);
			if (started < nr)
				op_start((struct op *)done[i], first + started++);
		}
	}
}

int
main(int argc, char **argv)
{
	uint64_t first, nr, begin_ns;
	uint32_t in_flight;

	if (argc != 7) {
		fprintf(stderr, "usage: cold_bench POOL CONTAINER put|get|pick IN_FLIGHT FIRST|NUMBER END\n");
		return 2;
	}
	put = strcmp(argv[3], "put") == 0;
	pick = strcmp(argv[3], "pick") == 0;
	in_flight = (uint32_t)strtoul(argv[4], NULL, 0);
	first = strtoull(argv[5], NULL, 0);
	end = strtoull(argv[6], NULL, 0);
	nr = pick ? first : end - first;
	BENCH_CHECK(in_flight > 0 && in_flight <= IN_FLIGHT_MAX && (pick ? end > 0 : first < end));
	BENCH_CHECK(daos_init() == 0);
	BENCH_CHECK(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL) == 0);
	BENCH_CHECK(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL) == 0);
	BENCH_CHECK(daos_eq_create(&queue) == 0);
	oh = bench_object_open(coh, "S1", (daos_obj_id_t){.lo = 1});
	begin_ns = bench_now_ns();
	srandom((unsigned)begin_ns);
	run(first, nr, in_flight);
	printf("{\"rate\": %.1f}\n", (double)nr * 1e9 / (double)(bench_now_ns() - begin_ns));
	BENCH_CHECK(daos_obj_close(oh, NULL) == 0 && daos_cont_close(coh, NULL) == 0 && daos_pool_disconnect(poh, NULL) == 0);
	return 0;
}
