/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The client of bench_work.py and bench_history.py. It uses only the public API, so it runs with the libdaos of any release.
 *
 *     work_client POOL CONTAINER
 *
 * It prints "ready" when it has connected, and again after each command. A command is one line of standard input:
 *
 *     update|fetch CLASS OBJECT BYTES IN_FLIGHT FIRST_KEY NUMBER
 */
#include <poll.h>
#include <string.h>
#include <unistd.h>
#include "bench_op.h"

#define IN_FLIGHT_MAX   16
#define VALUE_BYTES_MAX (1U << 20)

struct batch {
	daos_handle_t oh;
	bool          is_update;
	uint64_t      value_bytes;
	uint64_t      in_flight;
	uint64_t      next_key;
	uint64_t      end_key;
};

static daos_handle_t coh, queue;
static struct op     ops[IN_FLIGHT_MAX];

/** Keys are scattered, and each value begins with its key. */
static void
op_start(struct batch *batch, struct op *op, daos_event_t *event)
{
	bench_op_prepare(op, batch->next_key++ * 0x9e3779b97f4a7c15ULL, batch->value_bytes);
	*(uint64_t *)op->value = batch->is_update ? op->key : ~op->key;
	if (batch->is_update)
		BENCH_CHECK(daos_obj_update(batch->oh, DAOS_TX_NONE, 0, &op->dkey, 1, &op->iod, &op->sgl, event) == 0);
	else
		BENCH_CHECK(daos_obj_fetch(batch->oh, DAOS_TX_NONE, 0, &op->dkey, 1, &op->iod, &op->sgl, NULL, event) == 0);
}

static void
op_verify(const struct batch *batch, const struct op *op)
{
	BENCH_CHECK(op->iod.iod_size == batch->value_bytes && *(const uint64_t *)op->value == op->key);
}

static void
batch_run_blocking(struct batch *batch)
{
	while (batch->next_key < batch->end_key) {
		op_start(batch, &ops[0], NULL);
		op_verify(batch, &ops[0]);
	}
}

static void
batch_run_queued(struct batch *batch)
{
	daos_event_t *done[IN_FLIGHT_MAX];
	uint64_t      left = batch->end_key - batch->next_key;

	for (uint64_t i = 0; i < batch->in_flight && i < left; i++)
		op_start(batch, &ops[i], &ops[i].event);
	while (left > 0) {
		int nr = daos_eq_poll(queue, 1, DAOS_EQ_WAIT, IN_FLIGHT_MAX, done);

		BENCH_CHECK(nr > 0);
		for (int i = 0; i < nr; i++, left--) {
			BENCH_CHECK(done[i]->ev_error == 0);
			op_verify(batch, (struct op *)done[i]);
			if (batch->next_key < batch->end_key)
				op_start(batch, (struct op *)done[i], done[i]);
		}
	}
}

static const char *
next_word(char **line)
{
	const char *word = strsep(line, " \n");

	BENCH_CHECK(word != NULL);
	return word;
}

static uint64_t
next_number(char **line)
{
	return strtoull(next_word(line), NULL, 10);
}

static void
command_run(char *line)
{
	struct batch batch = {.is_update = strcmp(next_word(&line), "update") == 0};
	const char  *class_name = next_word(&line);

	batch.oh = bench_object_open(coh, class_name, (daos_obj_id_t){.lo = next_number(&line)});
	batch.value_bytes = next_number(&line);
	batch.in_flight = next_number(&line);
	batch.next_key = next_number(&line);
	batch.end_key = batch.next_key + next_number(&line);
	BENCH_CHECK(batch.value_bytes <= VALUE_BYTES_MAX && batch.in_flight <= IN_FLIGHT_MAX);
	if (batch.in_flight > 1)
		batch_run_queued(&batch);
	else
		batch_run_blocking(&batch);
	BENCH_CHECK(daos_obj_close(batch.oh, NULL) == 0);
}

/** Waits in ppoll(), where work_preload.c lets the other threads run. */
static bool
command_read(char *line, int bytes)
{
	struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

	BENCH_CHECK(puts("ready") >= 0 && fflush(stdout) == 0);
	while (ppoll(&input, 1, NULL, NULL) != 1)
		continue;
	return fgets(line, bytes, stdin) != NULL;
}

int
main(int argc, char **argv)
{
	daos_handle_t poh;
	char          line[256];

	if (argc != 3) {
		fprintf(stderr, "usage: work_client POOL CONTAINER\n");
		return 2;
	}
	BENCH_CHECK(daos_init() == 0);
	BENCH_CHECK(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL) == 0);
	BENCH_CHECK(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL) == 0);
	BENCH_CHECK(daos_eq_create(&queue) == 0);
	for (int i = 0; i < IN_FLIGHT_MAX; i++) {
		ops[i].value = calloc(1, VALUE_BYTES_MAX);
		BENCH_CHECK(ops[i].value != NULL);
		BENCH_CHECK(daos_event_init(&ops[i].event, queue, NULL) == 0);
	}
	while (command_read(line, sizeof(line)))
		command_run(line);
	return 0;
}
