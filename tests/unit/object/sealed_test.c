/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/* Containers with checksums, compression and encryption, on two engines: they read as plain ones do, and never wrong. */
#define ENGINE_NR 2u
#include "sealed_fixture.h"

#include <stdatomic.h>
#include "bio/bio_ram.h"
#include "object/server/obj_peer.h"
#include "vos/vos_internal.h"

static void
values_are_those_of_a_model(void **state)
{
	static const struct {
		const char *props;
		uint32_t    rsize, bytes;
	} cases[] = {
		{"cksum:crc32", 1, ROOM},
		{"cksum:crc16,cksum_size:1", 1, 600},
		{"cksum:crc64,cksum_size:4096,srv_cksum:on", 24, ROOM},
		{"cksum:adler32,cksum_size:1000", 5000, ROOM},
		{"cksum:sha1,compression:lz4", 1, ROOM},
		{"cksum:sha256,compression:deflate,encryption:aes-gcm128,srv_cksum:on", 3, ROOM},
		{"cksum:sha512,encryption:aes-xts128,cksum_size:7", 1, 3000},
		{"compression:zstd,encryption:aes-xts256,cksum_size:16384", 1, ROOM},
		{"encryption:aes-gcm256,cksum_size:1048576", 8, ROOM},
	};

	for (uint32_t i = 0; i < ARRAY_NR(cases); i++) {
		begin(cases[i].props, i % 3 == 2 ? OC_S1 : OC_RP_2G1);
		model_run(cases[i].rsize, cases[i].bytes);
		end();
	}
}

/** Each of these writes leaves a byte of the one before, so that a small read brings more than a reply holds. */
static void
what_is_mostly_overwritten_is_read(void **state)
{
	uint32_t bytes = 1u << 20;
	uint8_t *buf = malloc(bytes);

	begin("cksum:crc32,cksum_size:1048576", OC_S1);
	fill(buf, bytes, false);
	for (uint32_t i = 0; i < 6; i++) {
		fill(buf + i, 64, false);
		put("a", i, buf + i, bytes - i);
	}
	expect("a", 0, buf, 10);
	expect("a", 0, buf, bytes);
	end();
	free(buf);
}

static void
compression_saves_room(void **state)
{
	uint32_t bytes = 4u << 20;
	uint8_t *buf = malloc(bytes);
	d_rank_t ranks[1];
	uint32_t nr = 1, tgts[1];
	uint64_t before;

	begin("compression:zstd", OC_S1);
	assert_int_equal(dc_obj_shards(cl, oh, &nr, ranks, tgts), 0);
	fill(buf, bytes, true);
	before = shard_look(ranks[0], false).info.nvme_free;
	put("a", 0, buf, bytes);
	assert_true(shard_look(ranks[0], false).info.nvme_free + bytes / 2 > before);
	expect("a", 0, buf, bytes);
	end();
	free(buf);
}

/* ---- wrong bytes ---- */

/** From each member by itself. */
static void
expect_of_all(const char *akey, uint64_t off, const void *want, uint64_t bytes)
{
	daos_handle_t any = oh;
	daos_epoch_t  epoch;

	assert_int_equal(daos_cont_create_snap(coh, &epoch, NULL, NULL), 0);
	for (uint32_t member = 0; member < ENGINE_NR; member++) {
		assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RO, &oh, NULL), 0);
		assert_int_equal(dc_obj_look_at(cl, oh, member, epoch), 0);
		expect(akey, off, want, bytes);
		assert_int_equal(daos_obj_close(oh, NULL), 0);
	}
	oh = any;
}

static void
what_goes_wrong_on_the_way_is_sent_again(void **state)
{
	static uint8_t buf[100000];
	uint64_t       found_nr = shard_look(1, false).damage.found_nr;
	daos_handle_t  th;

	begin("cksum:crc32,srv_cksum:on", OC_RP_2G1);
	fill(buf, sizeof(buf), false);
	for (d_rank_t rank = 0; rank < ENGINE_NR; rank++) {
		garble(rank, D_FAULT_OBJ_UPDATE, 2);
		put("a", 0, buf, sizeof(buf));
		assert_int_equal(garbled_nr(rank, D_FAULT_OBJ_UPDATE), 2);
	}
	garble(1, D_FAULT_OBJ_UPDATE, 1);
	assert_int_equal(daos_tx_open(coh, &th, 0, NULL), 0);
	assert_int_equal(move(true, th, "s", UINT64_MAX, buf, 100), 0);
	assert_int_equal(daos_tx_commit(th, NULL), 0);
	assert_int_equal(daos_tx_close(th, NULL), 0);
	assert_int_equal(garbled_nr(1, D_FAULT_OBJ_UPDATE), 1);
	garble(1, D_FAULT_OBJ_FETCH, 2);
	expect_of_all("a", 0, buf, sizeof(buf));
	assert_int_equal(garbled_nr(1, D_FAULT_OBJ_FETCH), 2);
	expect_of_all("s", UINT64_MAX, buf, 100);
	assert_int_equal(shard_look(1, false).damage.found_nr, found_nr);

	garble(1, D_FAULT_OBJ_UPDATE, 0);
	assert_int_equal(move(true, DAOS_TX_NONE, "a", 0, buf + 1, 50), -DER_CSUM);
	assert_true(garbled_nr(1, D_FAULT_OBJ_UPDATE) > 1);
	expect_of_all("a", 0, buf, 50);
	end();
}

/** The checksums of a large update follow it. An engine that has them wrong, as one that is too early has, reads them again;
 *  if that does not help, the client repeats the request. */
static void
late_checksums_are_waited_for(void **state)
{
	static const uint32_t wrong_nrs[] = {1, 5, 50};
	static uint8_t        buf[100000];

	begin("cksum:sha1,srv_cksum:on", OC_RP_2G1);
	for (uint32_t i = 0; i < ENGINE_NR * ARRAY_NR(wrong_nrs); i++) {
		fill(buf, sizeof(buf), false);
		garble(i % ENGINE_NR, D_FAULT_OBJ_SUMS, wrong_nrs[i / ENGINE_NR]);
		put("a", 7, buf, sizeof(buf));
		assert_int_equal(garbled_nr(i % ENGINE_NR, D_FAULT_OBJ_SUMS), wrong_nrs[i / ENGINE_NR]);
		expect_of_all("a", 7, buf, sizeof(buf));
	}
	end();
}

/** On the data blob and in the heap; a single value, and a parcel of which a part is overwritten. */
static void
what_is_stored_wrong_is_mended_and_counted(void **state)
{
	static const uint64_t lengths[] = {100, 20000, 100000};
	static uint8_t        buf[100000];

	begin("encryption:aes-xts128", OC_RP_2G1);
	for (uint32_t i = 0; i < 2 * ARRAY_NR(lengths); i++) {
		d_rank_t          rank = i / 2 % ENGINE_NR;
		struct shard_look before = shard_look(rank, false), after;
		uint64_t          off = i % 2 ? UINT64_MAX : 0, bytes = lengths[i / 2];
		char              akey[2] = {(char)('a' + i)};

		fill(buf, bytes, false);
		garble(rank, D_FAULT_OBJ_UPDATE, 1);
		put(akey, off, buf, bytes);
		assert_int_equal(garbled_nr(rank, D_FAULT_OBJ_UPDATE), 1);
		if (off == 0)
			put(akey, 10, buf + 10, 20);
		expect_of_all(akey, off, buf, bytes);
		expect_of_all(akey, off, buf, bytes);
		after = shard_look(rank, false);
		assert_int_equal(after.damage.mended_nr, before.damage.mended_nr + 1);
		assert_int_equal(after.info.csum_err_nr, before.info.csum_err_nr + 1);
	}
	end();
}

static void
what_is_wrong_everywhere_reaches_nobody(void **state)
{
	static uint8_t buf[65536], got[65536];

	begin("cksum:crc64", OC_RP_2G1);
	fill(buf, sizeof(buf), false);
	garble(0, D_FAULT_OBJ_UPDATE, 1);
	garble(1, D_FAULT_OBJ_UPDATE, 1);
	put("a", 0, buf, sizeof(buf));
	assert_int_equal(move(false, DAOS_TX_NONE, "a", 0, got, sizeof(got)), -DER_CSUM);
	for (size_t i = 0; i < sizeof(got); i++)
		assert_true(got[i] == 0 || got[i] == UNTOUCHED);
	assert_int_equal(move(false, DAOS_TX_NONE, "a", 5, got, 1), -DER_CSUM);
	expect("a", 32768, buf + 32768, 32768);
	put("a", 0, buf, 32768);
	expect("a", 0, buf, sizeof(buf));
	end();
}

/** The first place of the device that has these bytes; NULL: none. */
static uint8_t *
device_find(d_rank_t rank, const void *bytes, size_t len)
{
	struct bio_ram *ram = tc_dev_ram(tc, rank, 0);

	return memmem(bio_ram_data(ram), bio_ram_bytes(ram), bytes, len);
}

/** Neither member has the chunk whole. */
static void
a_chunk_is_put_together_from_blocks_of_all(void **state)
{
	static uint8_t buf[131072];
	uint64_t       mended_nrs[ENGINE_NR];

	begin("cksum:sha256,cksum_size:131072", OC_RP_2G1);
	fill(buf, sizeof(buf), false);
	put("a", 0, buf, sizeof(buf));
	expect_of_all("a", 0, buf, sizeof(buf));
	for (d_rank_t rank = 0; rank < ENGINE_NR; rank++) {
		uint8_t *at = device_find(rank, buf + 5000 + (size_t)rank * 10000, 32);

		assert_non_null(at);
		mended_nrs[rank] = shard_look(rank, false).damage.mended_nr;
		*at ^= 4;
	}
	for (d_rank_t rank = 0; rank < ENGINE_NR; rank++) {
		(void)shard_look(rank, true);
		while (shard_look(rank, false).damage.left_nr > 0)
			sched_yield();
		assert_int_equal(shard_look(rank, false).damage.mended_nr, mended_nrs[rank] + 1);
	}
	expect_of_all("a", 0, buf, sizeof(buf));
	end();
}

/* ---- repairs that give a block a new checksum ---- */

static atomic_bool garbles_next_copy;

typeof(dss_rpc_send) __real_dss_rpc_send, __wrap_dss_rpc_send;

int
__wrap_dss_rpc_send(crt_rpc_t *rpc)
{
	int      rc = __real_dss_rpc_send(rpc);
	d_iov_t *data = NULL;

	if (rc == 0 && rpc->cr_opc == OBJ_OPC(OBJ_OPC_FETCH))
		data = &((struct obj_rw_out *)rpc->cr_output)->data;
	if (rc == 0 && rpc->cr_opc == OBJ_OPC(OBJ_OPC_FRAGMENT))
		data = &((struct obj_fragment_out *)rpc->cr_output)->data;
	if (data != NULL && data->iov_len > 0 && atomic_exchange(&garbles_next_copy, false))
		*(char *)data->iov_buf ^= 1;
	return rc;
}

/** @start is the first bytes of the block. */
MAY_YIELD static int
block_harm_ult(void *start)
{
	struct ds_pool_child *child = ds_pool_child_lookup(pool_uuid);
	struct vos_pool      *pool = child->spc_vos;
	struct iovec          iov = {aligned_alloc(BIO_BLOCK_BYTES, BIO_BLOCK_BYTES), BIO_BLOCK_BYTES};
	uint8_t              *block = iov.iov_base;
	int                   rc = umem_wait_proven(pool->umem, umem_last_seq(pool->umem));

	for (uint64_t blk = 0; rc == 0 && blk < pool->df->data_blk_nr; blk++) {
		if ((pool->bitmap[blk / 64] >> (blk % 64) & 1) == 0 || vos_block_read(pool, blk, iov.iov_base) != 0 ||
		    memcmp(block, start, 32) != 0)
			continue;
		block[100] ^= 1;
		rc = bio_writev_flush(pool->data, blk * BIO_BLOCK_BYTES, &iov, 1);
	}
	free(block);
	ds_pool_child_put(child);
	return rc;
}

/** Damages the block at @off of a value of @bytes on rank 0, and awaits its repair. */
static void
expect_repair(uint64_t bytes, uint64_t off)
{
	static uint8_t buf[65536];
	uint64_t       mended_nr = shard_look(0, false).damage.mended_nr;
	time_t         until = time(NULL) + 60;

	begin("cksum:off", OC_RP_2G1);
	fill(buf, bytes, false);
	put("a", 0, buf, bytes);
	expect_of_all("a", 0, buf, bytes);
	assert_int_equal(dss_ult_execute(tc_engine(tc, 0), DSS_XS_OF_TGT(0), block_harm_ult, buf + off), 0);
	(void)shard_look(0, true);
	while (shard_look(0, false).damage.left_nr > 0 && time(NULL) < until)
		sched_yield();
	assert_int_equal(shard_look(0, false).damage.mended_nr, mended_nr + 1);
	expect_of_all("a", 0, buf, bytes);
	end();
}

static void
a_partly_used_block_takes_no_bytes_that_changed_on_the_way(void **state)
{
	garbles_next_copy = true;
	expect_repair(61440 + 500, 61440);
	assert_false(garbles_next_copy);
}

/* ---- keys ---- */

static int
reopen_with(const char *command)
{
	int rc;

	setenv("DAOS_KEY_COMMAND", command, 1);
	assert_int_equal(daos_cont_open(poh, label, DAOS_COO_RW, &coh, NULL, NULL), 0);
	rc = daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL);
	if (rc != 0)
		assert_int_equal(daos_cont_close(coh, NULL), 0);
	return rc;
}

static void
the_owners_secret_can_be_changed(void **state)
{
	const char *second = SECRET "-second";

	begin("encryption:aes-gcm256", OC_S1);
	put("a", 0, "what is kept", 12);
	assert_int_equal(daos_cont_set_key(coh, NULL, NULL, NULL), -DER_INVAL);
	assert_int_equal(daos_cont_set_key(coh, NULL, "echo short", NULL), -DER_NO_PERM);
	assert_int_equal(daos_cont_set_key(coh, NULL, "cat /proc/sys/kernel/random/uuid", NULL), -DER_NO_PERM);
	assert_int_equal(daos_cont_set_key(coh, NULL, second, NULL), 0);
	assert_int_equal(daos_cont_set_key(coh, NULL, SECRET "-third", NULL), -DER_MISMATCH);
	expect("a", 0, "what is kept", 12);
	end();
	assert_int_equal(reopen_with(""), -DER_NO_PERM);
	assert_int_equal(reopen_with(SECRET), -DER_NO_PERM);
	assert_int_equal(reopen_with(second), 0);
	expect("a", 0, "what is kept", 12);
	end();
	setenv("DAOS_KEY_COMMAND", "", 1);
	assert_int_equal(cont_create("encryption:aes-gcm256"), -DER_NO_PERM);
	setenv("DAOS_KEY_COMMAND", SECRET, 1);
	assert_int_equal(cont_create("encryption:aes-cbc192"), -DER_NOTSUPPORTED);
	begin("cksum:crc32", OC_S1);
	assert_int_equal(daos_cont_set_key(coh, NULL, second, NULL), -DER_NOTAPPLICABLE);
	end();
}

static void
a_shared_handle_seals_too(void **state)
{
	char          desc[512];
	d_iov_t       glob = {desc, sizeof(desc), 0};
	daos_handle_t first_coh, first_oh;

	begin("encryption:aes-xts256,compression:lz4", OC_S1);
	first_coh = coh;
	first_oh = oh;
	assert_int_equal(daos_cont_local2global(coh, &glob), 0);
	glob.iov_len -= 8;
	assert_int_equal(daos_cont_global2local(poh, glob, &coh), -DER_INVAL);
	glob.iov_len += 8;
	assert_int_equal(daos_cont_global2local(poh, glob, &coh), 0);
	assert_int_equal(daos_obj_open(coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	put("a", 3, "shared", 6);
	end();
	coh = first_coh;
	oh = first_oh;
	expect("a", 3, "shared", 6);
	end();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_chunk_is_put_together_from_blocks_of_all),
		cmocka_unit_test(a_partly_used_block_takes_no_bytes_that_changed_on_the_way),
		cmocka_unit_test(values_are_those_of_a_model),
		cmocka_unit_test(what_is_mostly_overwritten_is_read),
		cmocka_unit_test(compression_saves_room),
		cmocka_unit_test(what_goes_wrong_on_the_way_is_sent_again),
		cmocka_unit_test(late_checksums_are_waited_for),
		cmocka_unit_test(what_is_stored_wrong_is_mended_and_counted),
		cmocka_unit_test(what_is_wrong_everywhere_reaches_nobody),
		cmocka_unit_test(the_owners_secret_can_be_changed),
		cmocka_unit_test(a_shared_handle_seals_too),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
