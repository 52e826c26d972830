/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * embed_bench FOLDER NUMBER close|crash: opens an embedded system, and prints the milliseconds until daos_embed_open() had
 * returned, and until a value was read. Then it stores so many values, and ends in that way.
 */
#include <string.h>
#include <unistd.h>
#include <daos_embed.h>
#include "bench_util.h"

int
main(int argc, char **argv)
{
	uint64_t      begin = bench_now_ns(), opened;
	daos_handle_t pool, cont, kv;
	daos_obj_id_t oid = {.lo = 1};
	char          value[100] = "";
	daos_size_t   bytes = sizeof(value);

	BENCH_CHECK(argc == 4);
	BENCH_CHECK(daos_embed_open(argv[1], &(daos_embed_attr_t){.ea_pool = "tank"}) == 0);
	opened = bench_now_ns();
	BENCH_CHECK(daos_pool_connect("tank", NULL, DAOS_PC_RW, &pool, NULL, NULL) == 0);
	while (daos_cont_open(pool, "bench", DAOS_COO_RW, &cont, NULL, NULL) != 0)
		BENCH_CHECK(daos_cont_create_with_label(pool, "bench", NULL, NULL, NULL) == 0);
	BENCH_CHECK(daos_obj_generate_oid(cont, &oid, DAOS_OT_KV_HASHED, OC_SX, 0, 0) == 0);
	BENCH_CHECK(daos_kv_open(cont, oid, DAOS_OO_RW, &kv, NULL) == 0);
	BENCH_CHECK(daos_kv_get(kv, DAOS_TX_NONE, 0, "1", &bytes, value, NULL) == 0);
	printf("%.2f %.2f\n", (opened - begin) / 1e6, (bench_now_ns() - begin) / 1e6);
	fflush(stdout);
	for (int n = atoi(argv[2]); n > 0; n--) {
		snprintf(value, sizeof(value), "%d", n);
		BENCH_CHECK(daos_kv_put(kv, DAOS_TX_NONE, 0, value, sizeof(value), value, NULL) == 0);
	}
	if (strcmp(argv[3], "crash") == 0)
		_exit(0);
	BENCH_CHECK(daos_kv_close(kv, NULL) == 0 && daos_cont_close(cont, NULL) == 0 && daos_pool_disconnect(pool, NULL) == 0);
	BENCH_CHECK(daos_embed_close() == 0);
	return 0;
}
