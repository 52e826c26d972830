/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Encoding in memory: updates of 1 MiB in cells of 128 KiB, by the client's code and by ISA-L alone.
 *
 *     ec_bench DATA PARITY
 *
 * Prints {"encode": MiB/s, "summed": MiB/s, "isal": MiB/s}; summed: with the checksums of the cells, as a client does it.
 */
#include <isa-l/erasure_code.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "object/ec/ec.h"
#include "platform/platform.h"

#define UPDATE_BYTES (1u << 20)
#define CELL_BYTES   (128u << 10)
#define UPDATE_NR    30u /**< of a turn: the machine's speed changes within a second */
#define TURN_NR      100u

static alignas(4096) char data[UPDATE_BYTES], parity[UPDATE_BYTES];

static uint64_t
ours(const struct obj_ec *ec, uint64_t *csums)
{
	daos_recx_t recx = {.rx_nr = UPDATE_BYTES};
	daos_iod_t  iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t     iov;
	uint64_t    begun = plat_now_ns();

	d_iov_set(&iov, data, UPDATE_BYTES);
	for (uint32_t i = 0; i < UPDATE_NR; i++)
		if (obj_ec_encode((struct obj_ec_walk){ec, 1, &iod}, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, parity, csums) !=
		    0)
			exit(1);
	return plat_now_ns() - begun;
}

static uint64_t
isal(size_t k, size_t p)
{
	unsigned char  matrix[OBJ_EC_SLOT_MAX * OBJ_EC_DATA_MAX], tables[OBJ_EC_DATA_MAX * OBJ_EC_PARITY_MAX * 32];
	unsigned char *cells[OBJ_EC_SLOT_MAX];
	size_t         stripe_nr = UPDATE_BYTES / (k * CELL_BYTES);
	uint64_t       begun;

	gf_gen_cauchy1_matrix(matrix, (int)(k + p), (int)k);
	ec_init_tables((int)k, (int)p, matrix + k * k, tables);
	begun = plat_now_ns();
	for (size_t i = 0; i < UPDATE_NR * stripe_nr; i++) {
		for (size_t c = 0; c < k; c++)
			cells[c] = (unsigned char *)data + (i % stripe_nr * k + c) * CELL_BYTES;
		for (size_t c = 0; c < p; c++)
			cells[k + c] = (unsigned char *)parity + (c * stripe_nr + i % stripe_nr) * CELL_BYTES;
		ec_encode_data(CELL_BYTES, (int)k, (int)p, tables, cells, cells + k);
	}
	return plat_now_ns() - begun;
}

int
main(int argc, char **argv)
{
	struct obj_ec ec = {.cell_bytes = CELL_BYTES};
	uint64_t      csums[OBJ_EC_SUM_MAX], encode_ns = 0, summed_ns = 0, isal_ns = 0;
	const double  mib_ns = 1e9 * UPDATE_NR * TURN_NR;

	if (argc == 3) {
		ec.data_nr = (uint32_t)strtoul(argv[1], NULL, 10);
		ec.parity_nr = (uint32_t)strtoul(argv[2], NULL, 10);
	}
	if ((ec.data_nr != 2 && ec.data_nr != 4 && ec.data_nr != 8) || ec.parity_nr < 1 || ec.parity_nr > 2) {
		fprintf(stderr, "usage: ec_bench 2|4|8 1|2\n");
		return 2;
	}
	memset(data, 0x5a, sizeof(data));
	for (uint32_t turn = 0; turn < TURN_NR; turn++) {
		encode_ns += ours(&ec, NULL);
		summed_ns += ours(&ec, csums);
		isal_ns += isal(ec.data_nr, ec.parity_nr);
	}
	printf("{\"encode\": %.0f, \"summed\": %.0f, \"isal\": %.0f}\n", mib_ns / (double)encode_ns, mib_ns / (double)summed_ns,
	       mib_ns / (double)isal_ns);
	return 0;
}
