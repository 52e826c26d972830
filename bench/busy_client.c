/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A client that asks again as soon as it is answered: busy_client POOL CONTAINER NR
 * Says "ready", and begins when it has read a byte of its input. Puts a counter into its own key-value store (number NR) and
 * gets it again, until its input ends; then prints how often. Many can share one pipe, and so begin and end together.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <daos.h>
#include "bench_util.h"

static void
put_and_get(daos_handle_t kv, uint64_t value)
{
	uint64_t    back = ~value;
	daos_size_t size = sizeof(back);

	BENCH_CHECK(daos_kv_put(kv, DAOS_TX_NONE, 0, "key", sizeof(value), &value, NULL) == 0);
	BENCH_CHECK(daos_kv_get(kv, DAOS_TX_NONE, 0, "key", &size, &back, NULL) == 0 && back == value);
}

int
main(int argc, char **argv)
{
	struct pollfd end = {.fd = STDIN_FILENO}; /* POLLHUP alone */
	daos_handle_t poh, coh, kv;
	daos_obj_id_t oid = {0};
	uint64_t      nr = 0;
	char          go;

	BENCH_CHECK(argc == 4 && daos_init() == 0);
	oid.lo = strtoul(argv[3], NULL, 10) + 1;
	BENCH_CHECK(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL) == 0);
	BENCH_CHECK(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL) == 0);
	BENCH_CHECK(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, OC_S1, 0, 0) == 0);
	BENCH_CHECK(daos_kv_open(coh, oid, DAOS_OO_RW, &kv, NULL) == 0);
	put_and_get(kv, 0);
	printf("ready\n");
	fflush(stdout);
	BENCH_CHECK(read(STDIN_FILENO, &go, 1) >= 0);
	while (poll(&end, 1, 0) == 0)
		put_and_get(kv, ++nr);
	printf("%lu\n", (unsigned long)nr);
	BENCH_CHECK(daos_kv_close(kv, NULL) == 0 && daos_cont_close(coh, NULL) == 0);
	BENCH_CHECK(daos_pool_disconnect(poh, NULL) == 0);
	return daos_fini();
}
