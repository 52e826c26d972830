/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What checksums, compression and encryption cost. Prints one JSON object of median times in us.
 *
 *     seal_bench io POOL CONTAINER...    arrays: writes and reads of 1 MiB and 4 KiB, one in flight, container after container
 *     seal_bench memory FILE             the first MiB of a file, in chunks: by the client's code, and by each library alone
 */
#include <isa-l/igzip_lib.h>
#include <lz4.h>
#include <openssl/evp.h>
#include <string.h>
#include <zstd.h>
#include "bench_op.h"
#include "seal/sealer.h"

#define MIB       (1u << 20)
#define CHUNK     (32u << 10)
#define CONT_MAX  8
#define LARGE_NR  200u
#define SMALL_NR  2000u
#define MEMORY_NR 30u

static char *plain, *packed;

/* ---- through engines ---- */

static uint64_t
io_ns(daos_handle_t oh, bool writes, uint64_t key, uint64_t bytes)
{
	struct op op = {.value = writes ? plain : packed, .recx.rx_nr = bytes};
	uint64_t  begin_ns;

	bench_op_prepare(&op, key, bytes);
	op.iod.iod_type = DAOS_IOD_ARRAY;
	op.iod.iod_size = 1;
	op.iod.iod_recxs = &op.recx;
	begin_ns = bench_now_ns();
	BENCH_CHECK((writes ? daos_obj_update(oh, DAOS_TX_NONE, 0, &op.dkey, 1, &op.iod, &op.sgl, NULL)
			    : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &op.dkey, 1, &op.iod, &op.sgl, NULL, NULL)) == 0);
	begin_ns = bench_now_ns() - begin_ns;
	BENCH_CHECK(writes || memcmp(plain, packed, 4096) == 0);
	return begin_ns;
}

static void
io_all(const char *pool, char **conts, uint32_t cont_nr)
{
	static uint64_t ns[CONT_MAX][SMALL_NR];
	daos_handle_t   poh, cohs[CONT_MAX], ohs[CONT_MAX];

	for (uint32_t i = 0; i < MIB; i++)
		plain[i] = (char)random();
	BENCH_CHECK(cont_nr <= CONT_MAX && daos_init() == 0 && daos_pool_connect(pool, NULL, DAOS_PC_RW, &poh, NULL, NULL) == 0);
	for (uint32_t c = 0; c < cont_nr; c++) {
		BENCH_CHECK(daos_cont_open(poh, conts[c], DAOS_COO_RW, &cohs[c], NULL, NULL) == 0);
		ohs[c] = bench_object_open(cohs[c], "S1", (daos_obj_id_t){.lo = bench_now_ns()});
	}
	for (uint32_t kind = 0; kind < 4; kind++) {
		uint32_t nr = kind < 2 ? LARGE_NR : SMALL_NR;

		for (uint32_t i = 0; i < nr * cont_nr; i++) {
			uint32_t c = (i + i / cont_nr) % cont_nr; /* none is always behind the same other */

			ns[c][i / cont_nr] = io_ns(ohs[c], kind % 2 == 0, kind / 2 * SMALL_NR + i / cont_nr, kind < 2 ? MIB : 4096);
		}
		for (uint32_t c = 0; c < cont_nr; c++)
			printf("%s\"%s%s.%s\": %.2f", kind + c == 0 ? "{" : ", ", kind % 2 ? "read" : "write",
			       kind < 2 ? "1m" : "4k", conts[c],
			       bench_percentile_us(ns[c], nr, 50));
	}
	printf("}\n");
	for (uint32_t c = 0; c < cont_nr; c++)
		BENCH_CHECK(daos_obj_close(ohs[c], NULL) == 0 && daos_cont_close(cohs[c], NULL) == 0);
	BENCH_CHECK(daos_pool_disconnect(poh, NULL) == 0 && daos_fini() == 0);
}

/* ---- from memory to memory ---- */

static EVP_CIPHER_CTX *cipher_ctx;
static ZSTD_CCtx      *zstd_ctx;

static void
lz4_alone(uint32_t off)
{
	BENCH_CHECK(LZ4_compress_default(plain + off, packed + off, CHUNK, CHUNK) > 0);
}

static void
zstd_alone(uint32_t off)
{
	BENCH_CHECK(!ZSTD_isError(ZSTD_compressCCtx(zstd_ctx, packed + off, CHUNK, plain + off, CHUNK, 1)));
}

static void
deflate_alone(uint32_t off)
{
	static struct isal_zstream stream;
	static uint8_t             level_buf[ISAL_DEF_LVL1_DEFAULT];

	isal_deflate_stateless_init(&stream);
	stream.level = stream.end_of_stream = 1;
	stream.level_buf = level_buf;
	stream.level_buf_size = sizeof(level_buf);
	stream.next_in = (uint8_t *)plain + off;
	stream.next_out = (uint8_t *)packed + off;
	stream.avail_in = stream.avail_out = CHUNK;
	BENCH_CHECK(isal_deflate_stateless(&stream) == COMP_OK);
}

static void
cipher_alone(uint32_t off)
{
	uint32_t iv[4] = {off};
	int      got;

	BENCH_CHECK(EVP_EncryptInit_ex2(cipher_ctx, NULL, NULL, (uint8_t *)iv, NULL) == 1 &&
		    EVP_EncryptUpdate(cipher_ctx, (uint8_t *)packed + off, &got, (uint8_t *)plain + off, CHUNK) == 1);
}

static void
by_sealer(struct sealer *sealer)
{
	static const d_iov_t key = {"k", 1, 1};
	struct seal_place    place = {.dkey = &key, .akey = &key};
	struct seal_work    *work = seal_work_get(sealer);
	uint8_t              room[SEAL_BYTES_MAX];
	struct seal         *seal = (struct seal *)room;

	for (uint32_t off = 0; off < MIB; off += CHUNK) {
		*seal = (struct seal){.lo = off, .rec_nr = CHUNK, .rsize = 1};
		BENCH_CHECK(work != NULL && seal_make(work, &place, plain + off, seal, packed + off) == 0);
	}
	seal_work_put(work);
}

static const struct way {
	const char *name;
	uint8_t     codec, cipher;
	void (*alone)(uint32_t off);
	const EVP_CIPHER *(*evp)(void);
} ways[] = {
	{"lz4", DAOS_PROP_CO_COMPRESS_LZ4, 0, lz4_alone},
	{"zstd", DAOS_PROP_CO_COMPRESS_ZSTD, 0, zstd_alone},
	{"deflate", DAOS_PROP_CO_COMPRESS_DEFLATE, 0, deflate_alone},
	{"aes-xts256", 0, DAOS_PROP_CO_ENCRYPT_AES_XTS256, cipher_alone, EVP_aes_256_xts},
	{"aes-gcm256", 0, DAOS_PROP_CO_ENCRYPT_AES_GCM256, cipher_alone, EVP_aes_256_gcm},
};

static void
memory_one(const struct way *way)
{
	static const uuid_t cont = {1};
	struct seal_secret  secret = seal_secret_of_env();
	struct seal_conf    conf = {SEAL_CONF_VERSION, CHUNK, DAOS_PROP_CO_CSUM_CRC32, way->codec, way->cipher};
	uint64_t            ours[MEMORY_NR], alone[MEMORY_NR];
	struct sealer      *sealer;

	BENCH_CHECK(seal_key_create(&secret, cont, &conf) == 0 && sealer_create(&conf, cont, &sealer) == 0 &&
		    sealer_unlock(sealer, &secret) == 0);
	BENCH_CHECK(way->evp == NULL || EVP_EncryptInit(cipher_ctx, way->evp(), (uint8_t *)plain, NULL) == 1);
	for (uint32_t i = 0; i < MEMORY_NR; i++) {
		uint64_t begin_ns = bench_now_ns();

		by_sealer(sealer);
		ours[i] = bench_now_ns() - begin_ns;
		for (uint32_t off = 0; off < MIB; off += CHUNK)
			way->alone(off);
		alone[i] = bench_now_ns() - begin_ns - ours[i];
	}
	printf("%s\"%s\": [%.2f, %.2f]", way == ways ? "{" : ", ", way->name, bench_percentile_us(ours, MEMORY_NR, 50),
	       bench_percentile_us(alone, MEMORY_NR, 50));
	sealer_put(sealer);
}

static void
memory_all(const char *path)
{
	FILE *file = fopen(path, "r");

	BENCH_CHECK(file != NULL && fread(plain, 1, MIB, file) == MIB && fclose(file) == 0);
	cipher_ctx = EVP_CIPHER_CTX_new();
	zstd_ctx = ZSTD_createCCtx();
	for (size_t i = 0; i < ARRAY_NR(ways); i++)
		memory_one(&ways[i]);
	printf("}\n");
}

int
main(int argc, char **argv)
{
	plain = aligned_alloc(4096, MIB);
	packed = aligned_alloc(4096, MIB);
	BENCH_CHECK(plain != NULL && packed != NULL);
	if (argc >= 4 && strcmp(argv[1], "io") == 0)
		io_all(argv[2], argv + 3, argc - 3);
	else if (argc == 3 && strcmp(argv[1], "memory") == 0)
		memory_all(argv[2]);
	else
		return fprintf(stderr, "usage: seal_bench io POOL CONTAINER... | memory FILE\n"), 2;
	return 0;
}
