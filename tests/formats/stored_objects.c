/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * stored_objects write|check POOL CONTAINER: objects of every kind in a container, whose content follows from their numbers, so
 * that one release can write them and a later one compare. Each function does both: see put_or_compare().
 */
#include <daos.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool          writing;
static daos_handle_t coh;

static void __attribute__((noreturn, format(printf, 1, 2)))
fail(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
	exit(1);
}

#define MUST(call)                                                                                                      \
	do {                                                                                                            \
		int rc_ = (call);                                                                                       \
		if (rc_ != 0)                                                                                           \
			fail("%s: %d", #call, rc_);                                                                     \
	} while (0)

/** Text without an end, another for each @seed. */
static char *
content(unsigned seed, size_t bytes)
{
	char *text = malloc(bytes + 1);

	if (text == NULL)
		fail("no memory");
	for (size_t i = 0; i < bytes; i++)
		text[i] = (char)('a' + (seed * 7 + i / 3 + i * i % 5) % 26);
	return text;
}

static daos_handle_t
object_open(uint64_t lo, enum daos_otype_t type, daos_oclass_id_t cid)
{
	daos_obj_id_t oid = {.lo = lo};
	daos_handle_t oh;

	MUST(daos_obj_generate_oid(coh, &oid, type, cid, 0, 0));
	MUST(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL));
	return oh;
}

/** One value, or records [idx, idx + nr) of an array. */
static void
put_or_compare(daos_handle_t oh, daos_handle_t th, const char *dkey, const char *akey, unsigned seed, size_t rec_bytes,
	       uint64_t idx, uint64_t nr)
{
	size_t      bytes = rec_bytes * (nr > 0 ? nr : 1);
	char       *want = content(seed, bytes), *got = calloc(1, bytes + 1);
	daos_recx_t recx = {.rx_idx = idx, .rx_nr = nr};
	daos_iod_t  iod = {.iod_type = nr > 0 ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
			   .iod_size = rec_bytes,
			   .iod_nr = 1,
			   .iod_recxs = nr > 0 ? &recx : NULL};
	daos_key_t  dk;
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&dk, (void *)dkey, strlen(dkey));
	d_iov_set(&iod.iod_name, (void *)akey, strlen(akey));
	d_iov_set(&iov, writing ? want : got, bytes);
	if (writing)
		MUST(daos_obj_update(oh, th, 0, &dk, 1, &iod, &sgl, NULL));
	else
		MUST(daos_obj_fetch(oh, th, 0, &dk, 1, &iod, &sgl, NULL, NULL));
	if (!writing && (iod.iod_size != rec_bytes || memcmp(want, got, bytes) != 0))
		fail("%s/%s: not as it was written (%zu bytes)", dkey, akey, bytes);
	free(want);
	free(got);
}

static void
values(void)
{
	static const size_t sizes[] = {1, 8, 100, 4095, 4096, 4097, 20000, 70001};
	daos_handle_t       oh = object_open(1, DAOS_OT_MULTI_HASHED, OC_SX);
	char                dkey[32], akey[32];

	for (unsigned d = 0; d < 12; d++) {
		for (unsigned a = 0; a < sizeof(sizes) / sizeof(sizes[0]); a++) {
			snprintf(dkey, sizeof(dkey), "place %u", d);
			snprintf(akey, sizeof(akey), "value %u", a);
			put_or_compare(oh, DAOS_TX_NONE, dkey, akey, d * 16 + a, a < 6 || d == 0 ? sizes[a] : d, 0, 0);
		}
	}
	MUST(daos_obj_close(oh, NULL));
}

/** Extents that lie apart, and one over the end of another. */
static void
extents(void)
{
	daos_handle_t oh = object_open(2, DAOS_OT_MULTI_HASHED, OC_S1);

	put_or_compare(oh, DAOS_TX_NONE, "d", "records", 1, 8, 10, 100);
	put_or_compare(oh, DAOS_TX_NONE, "d", "records", 2, 8, 1 << 20, 700);
	if (writing)
		put_or_compare(oh, DAOS_TX_NONE, "d", "covered", 3, 4, 0, 50);
	put_or_compare(oh, DAOS_TX_NONE, "d", "covered", 4, 4, 0, 60);
	MUST(daos_obj_close(oh, NULL));
}

static void
removed(void)
{
	daos_handle_t oh = object_open(3, DAOS_OT_MULTI_HASHED, OC_SX);
	daos_key_t    dk;
	daos_iod_t    iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};

	put_or_compare(oh, DAOS_TX_NONE, "stays", "a", 5, 30, 0, 0);
	d_iov_set(&dk, "goes", 4);
	d_iov_set(&iod.iod_name, "a", 1);
	if (writing) {
		put_or_compare(oh, DAOS_TX_NONE, "goes", "a", 6, 30, 0, 0);
		MUST(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, &dk, NULL));
	} else {
		MUST(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dk, 1, &iod, NULL, NULL, NULL));
		if (iod.iod_size != 0)
			fail("a removed value is back");
	}
	MUST(daos_obj_close(oh, NULL));
}

static void
key_values(void)
{
	daos_obj_id_t oid = {.lo = 4};
	daos_handle_t kh;
	char          key[32], got[512];

	MUST(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, OC_SX, 0, 0));
	MUST(daos_kv_open(coh, oid, DAOS_OO_RW, &kh, NULL));
	for (unsigned i = 0; i < 150; i++) {
		daos_size_t bytes = i * 7 % 500 + 1, size = sizeof(got);
		char       *want = content(i, bytes);

		snprintf(key, sizeof(key), "key-%03u", i);
		if (writing)
			MUST(daos_kv_put(kh, DAOS_TX_NONE, 0, key, bytes, want, NULL));
		else
			MUST(daos_kv_get(kh, DAOS_TX_NONE, 0, key, &size, got, NULL));
		if (!writing && (size != bytes || memcmp(want, got, bytes) != 0))
			fail("%s: not as it was written", key);
		free(want);
	}
	MUST(daos_kv_close(kh, NULL));
}

/** Written at its beginning and beyond a hole. */
static void
array(void)
{
	daos_obj_id_t    oid = {.lo = 5};
	daos_handle_t    ah;
	daos_size_t      cell = 4, chunk = 1000, size;
	daos_range_t     ranges[] = {{.rg_idx = 0, .rg_len = 5000}, {.rg_idx = 20000, .rg_len = 10}};
	daos_array_iod_t iod = {.arr_nr = 2, .arr_rgs = ranges};
	size_t           bytes = 4 * 5010;
	char            *want = content(9, bytes), *got = calloc(1, bytes);
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = 1, .sg_iovs = &iov};

	MUST(daos_array_generate_oid(coh, &oid, true, OC_SX, 0, 0));
	d_iov_set(&iov, writing ? want : got, bytes);
	if (writing) {
		MUST(daos_array_create(coh, oid, DAOS_TX_NONE, cell, chunk, &ah, NULL));
		MUST(daos_array_write(ah, DAOS_TX_NONE, &iod, &sgl, NULL));
	} else {
		cell = chunk = 0;
		MUST(daos_array_open(coh, oid, DAOS_TX_NONE, DAOS_OO_RO, &cell, &chunk, &ah, NULL));
		MUST(daos_array_read(ah, DAOS_TX_NONE, &iod, &sgl, NULL));
		MUST(daos_array_get_size(ah, DAOS_TX_NONE, &size, NULL));
		if (cell != 4 || chunk != 1000 || size != 20010 || memcmp(want, got, bytes) != 0)
			fail("the array is not as it was written");
	}
	MUST(daos_array_close(ah, NULL));
	free(want);
	free(got);
}

/** What was written before it is seen in it, what came later is not. */
static void
snapshot(void)
{
	daos_handle_t oh = object_open(6, DAOS_OT_MULTI_HASHED, OC_SX), th;
	daos_epoch_t  epoch = 0;
	daos_anchor_t anchor = {0};
	int           nr = 1;

	if (writing) {
		put_or_compare(oh, DAOS_TX_NONE, "d", "a", 10, 5000, 0, 0);
		MUST(daos_cont_create_snap(coh, &epoch, NULL, NULL));
		put_or_compare(oh, DAOS_TX_NONE, "d", "a", 11, 5000, 0, 0);
	} else {
		MUST(daos_cont_list_snap(coh, &nr, &epoch, NULL, &anchor, NULL));
		if (nr != 1)
			fail("%d snapshots, there was one", nr);
		MUST(daos_tx_open_snap(coh, epoch, &th, NULL));
		put_or_compare(oh, th, "d", "a", 10, 5000, 0, 0);
		MUST(daos_tx_close(th, NULL));
		put_or_compare(oh, DAOS_TX_NONE, "d", "a", 11, 5000, 0, 0);
	}
	MUST(daos_obj_close(oh, NULL));
}

int
main(int argc, char **argv)
{
	daos_handle_t poh;

	if (argc != 4 || (strcmp(argv[1], "write") != 0 && strcmp(argv[1], "check") != 0))
		fail("usage: stored_objects write|check POOL CONTAINER");
	writing = strcmp(argv[1], "write") == 0;
	MUST(daos_init());
	MUST(daos_pool_connect(argv[2], NULL, DAOS_PC_RW, &poh, NULL, NULL));
	MUST(daos_cont_open(poh, argv[3], DAOS_COO_RW, &coh, NULL, NULL));
	values();
	extents();
	removed();
	key_values();
	array();
	snapshot();
	MUST(daos_cont_close(coh, NULL));
	MUST(daos_pool_disconnect(poh, NULL));
	MUST(daos_fini());
	puts("objects: as they were written");
	return 0;
}
