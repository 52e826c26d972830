/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Each page of a heap is lost in turn. It costs only its own keys, and none of those ever looks absent. */
#include "base/log.h"
#include "bio/bio_df.h"
#include "umem/umem_int.h"
#include "umem/umem_page.h"
#include "../umem/parity_erase.h"
#include "vos/vos_change_index.h"
#include "vos/vos_changes.h"
#include "vos/vos_dtx.h"
#include "vos/vos_lost_int.h"
#include "vos/vos_probe.h"
#include "vos/vos_spared.h"
#include "vos_test_util.h"

#define KEY_NR  240U
#define WRITTEN 10U
#define LATER   (1ULL << 40)

static const uint32_t types[] = {DAOS_OT_MULTI_HASHED, DAOS_OT_DKEY_LEXICAL, DAOS_OT_DKEY_UINT64};

/** A dkey with a single value and an array. Some values are large, and some dkeys have an object of their own. */
struct item {
	daos_unit_oid_t oid;
	char            name[32];
	uint64_t        values[2][600];
	daos_key_t      dkey;
	daos_recx_t     recx;
	daos_iod_t      iods[2];
	d_iov_t         iovs[2];
	d_sg_list_t     sgls[2];
};

static struct item *
item_of(uint64_t idx, uint64_t value)
{
	static struct item it;
	size_t             bytes = idx % 50 == 0 ? sizeof(it.values[0]) : 8 + idx % 5 / 4 * 700;

	it = (struct item){
		.oid = test_oid(types[idx % 3], idx % 20 == 19 ? idx : 1), .values = {{value}, {value}}, .recx = {0, bytes}};
	d_iov_set(&it.dkey, it.name, sprintf(it.name, "one long prefix %lu", idx));
	if (types[idx % 3] == DAOS_OT_DKEY_UINT64)
		d_iov_set(&it.dkey, memcpy(it.name, &idx, sizeof(idx)), sizeof(idx));
	it.iods[0] = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = bytes, .iod_nr = 1};
	it.iods[1] = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &it.recx};
	for (int i = 0; i < 2; i++) {
		d_iov_set(&it.iods[i].iod_name, i == 0 ? "s" : "a", 1);
		d_iov_set(&it.iovs[i], it.values[i], bytes);
		it.sgls[i] = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &it.iovs[i]};
	}
	return &it;
}

static int
put(struct rig *rig, uint64_t idx, daos_epoch_t epoch, uint64_t flags)
{
	struct item *it = item_of(idx, idx + epoch);

	return vos_obj_update(rig->cont, it->oid, epoch, flags, &it->dkey, 2, it->iods, it->sgls);
}

static bool
is_readable(struct rig *rig, uint64_t idx, daos_epoch_t epoch)
{
	struct item *it = item_of(idx, 0);
	int          rc = vos_obj_fetch(rig->cont, it->oid, epoch, 0, &it->dkey, 2, it->iods, it->sgls);

	assert_true(rc == -DER_IO || rc == -DER_CSUM ||
		    (rc == 0 && it->values[0][0] == idx + epoch && it->values[1][0] == idx + epoch));
	return rc == 0;
}

static int
count_cb(const struct vos_iter_entry *ent, void *arg)
{
	(*(uint32_t *)arg)++;
	return 0;
}

static void
lists_check(struct rig *rig)
{
	struct vos_iter_param param = {.cont = rig->cont, .epoch = LATER};
	uint64_t              last = 0;
	uint32_t              nr = 0;
	int                   rc = vos_iterate(&param, VOS_ITER_OBJ, &(daos_anchor_t){0}, count_cb, &nr);

	assert_true(rc == 0 && nr == 3 + KEY_NR / 20);
	for (size_t i = 0; i < ARRAY_NR(types); i++) {
		param.oid = test_oid(types[i], 1);
		nr = 0;
		rc = vos_iterate(&param, VOS_ITER_DKEY, &(daos_anchor_t){0}, count_cb, &nr);
		assert_true(rc == -DER_IO || (rc == 0 && nr == (KEY_NR - KEY_NR / 20) / 3));
	}
	rc = vos_obj_query_key(rig->cont, param.oid, DAOS_GET_DKEY | DAOS_GET_MAX, LATER, &(daos_key_t){&last, 8, 8}, NULL, NULL,
			       NULL, NULL);
	assert_true(rc == -DER_IO || (rc == 0 && last == KEY_NR - 4));
}

/** Returns the number of unreadable keys. */
static uint32_t
work_after_loss(struct rig *rig)
{
	uint32_t lost_nr = 0;

	assert_int_equal(vos_pool_check(rig->pool), 0);
	lists_check(rig);
	for (uint64_t i = 0; i < KEY_NR; i++) {
		int rc = put(rig, i, LATER, DAOS_COND_DKEY_INSERT);

		assert_true(rc == -DER_EXIST || rc == -DER_IO);
		if (is_readable(rig, i, WRITTEN))
			continue;
		if (lost_nr++ % 2 == 0)
			assert_true(put(rig, i, LATER, 0) == 0 && is_readable(rig, i, LATER) && !is_readable(rig, i, WRITTEN));
	}
	assert_int_equal(vos_aggregate(rig->cont, LATER + 1, NULL, NULL), 0);
	lists_check(rig);
	for (uint64_t i = 0; i < KEY_NR; i++)
		assert_int_equal(vos_obj_punch(rig->cont, item_of(i, 0)->oid, LATER + 2, 0, NULL, 0, NULL), 0);
	assert_int_equal(vos_aggregate(rig->cont, LATER + 3, NULL, NULL), 0);
	assert_int_equal(vos_gc(rig->pool, UINT32_MAX), 0);
	assert_true(vos_pool_lost_nr(rig->pool) == 0 && rig->pool->df->obj_nr == 0);
	assert_int_equal(vos_pool_check(rig->pool), 0);
	return lost_nr;
}

/** The stored list names each block that a scrub finds, or it says that it is incomplete. Returns whether it does that. */
static bool
damage_list_check(struct rig *rig)
{
	struct vos_damage_stat listed, found;
	int                    rc = vos_pool_damage_load(rig->pool);

	vos_pool_damage(rig->pool, &listed);
	assert_int_equal(vos_pool_scrub(rig->pool, &(struct vos_scrub){0}, UINT32_MAX), 0);
	vos_pool_damage(rig->pool, &found);
	assert_true(rc == -DER_TRUNC || (rc == 0 && listed.left_nr > 0 && listed.left_nr == found.left_nr));
	assert_int_equal(vos_pool_damage_renew(rig->pool), 0);
	assert_int_equal(vos_pool_damage_load(rig->pool), 0);
	return rc != 0;
}

/** Closes the pool. With @crashes, the last keys are only in the log. Returns the place of the @nth stored page, or NULL. */
static uint8_t *
fill(struct rig *rig, uint32_t nth, bool crashes)
{
	const struct umem_table *t = rig->pool->umem->table;
	uint8_t                 *at = NULL;

	for (uint64_t i = 0; i < KEY_NR; i++) {
		assert_int_equal(put(rig, i, WRITTEN, 0), 0);
		if (i == KEY_NR / 2) {
			uint64_t word = 0;

			while (rig->pool->bitmap[word] == 0)
				word++;
			vos_damage_note(rig->pool, word * 64 + __builtin_ctzll(rig->pool->bitmap[word]), false);
			assert_int_equal(vos_pool_damage_save(rig->pool), 0);
		}
		if (i == KEY_NR - (crashes ? 10 : 1))
			assert_int_equal(umem_checkpoint(rig->pool->umem), 0);
	}
	for (uint32_t page = 0; page < t->page_top; page++)
		if (t->places[page].slot1 != 0 && nth-- == 0)
			at = bio_ram_data(rig->ram) + (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES +
			     table_slot_off(t, t->places[page].slot1 - 1);
	parity_erase(rig->ram, rig->pool->umem);
	umem_fail(rig->pool->umem, -DER_IO, "the engine", t->blob);
	vos_cont_close(rig->cont);
	vos_pool_close(rig->pool);
	return at;
}

static void
a_lost_page_costs_its_own_keys(void **state)
{
	uint32_t page_nr = 0, refused_nr = 0, small_nr = 0, unlisted_nr = 0;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	for (bool more = true; more; page_nr++) {
		struct rig rig;
		uint8_t   *page;
		uint32_t   lost_nr;
		int        rc;

		rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
		assert_int_equal(vos_pool_set_scrub_mark(rig.pool, (struct vos_scrub_mark){.begun_s = 1}), 0);
		page = fill(&rig, page_nr, page_nr % 2 == 0);
		more = page != NULL;
		if (more)
			*page ^= 1;
		rc = vos_pool_excise(&rig.store, rig.pool_uuid, LATER);
		if (rc != 0 && more) /* A refusal has changed nothing. */
			*page ^= 1;
		assert_true(rc == 0 || rc == -DER_DF_INVAL);
		assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
		assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
		unlisted_nr += damage_list_check(&rig);
		lost_nr = work_after_loss(&rig);
		assert_true(lost_nr == 0 || (rc == 0 && more));
		assert_true(lost_nr == 0 || vos_pool_scrub_mark(rig.pool).begun_s == 0);
		refused_nr += rc != 0;
		small_nr += lost_nr > 0 && lost_nr <= 12;
		rig_fini(&rig);
	}
	assert_int_equal(d_log_setmasks("ERR"), 0);
	print_message("%u pages: %u cannot be cut out, and %u cost at most 12 keys\n", page_nr, refused_nr, small_nr);
	/* The heap's header, its chunk table, the root, the container and its index of objects. */
	assert_true(refused_nr <= 5 && small_nr > page_nr * 2 / 3);
	assert_int_equal(unlisted_nr, 1);
}

static void
a_lost_page_of_an_index_keeps_no_other_one(void **state)
{
	const daos_epoch_t       snapshot = 1, last = 5000;
	const struct umem_table *t;
	struct vos_btree         tree;
	struct rig               rig;
	uint64_t                 free_bytes, page;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	assert_int_equal(put(&rig, 1, snapshot, 0), 0);
	assert_int_equal(vos_cont_set_snapshots(rig.cont, &snapshot, 1), 0);
	vos_change_index_start(rig.cont);
	free_bytes = umem_free_bytes(rig.pool->umem);
	for (daos_epoch_t epoch = snapshot + 1; epoch <= last; epoch++)
		assert_int_equal(vos_obj_punch(rig.cont, test_oid(DAOS_OT_MULTI_HASHED, 2), epoch, 0, NULL, 0, NULL), 0);
	assert_int_equal(umem_checkpoint(rig.pool->umem), 0);
	tree = vos_change_tree(rig.pool, rig.cont->changes.index);
	t = rig.pool->umem->table;
	page = umem_off(rig.pool->umem, vos_btree_probe(&tree, VOS_BTREE_GE, &(struct vos_change_df){last / 2}, NULL)) >>
	       rig.pool->umem->pages->shift;
	bio_ram_data(rig.ram)[(uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES + table_slot_off(t, t->places[page].slot1 - 1)] ^= 1;
	parity_erase(rig.ram, rig.pool->umem);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	umem_fail(rig.pool->umem, -DER_IO, "the engine", t->blob);
	vos_cont_close(rig.cont);
	vos_pool_close(rig.pool);
	assert_int_equal(vos_pool_excise(&rig.store, rig.pool_uuid, LATER), 0);
	assert_int_equal(d_log_setmasks("ERR"), 0);

	assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
	assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
	assert_int_equal(vos_pool_check(rig.pool), 0);
	assert_true(rig.cont->changes.index == NULL || rig.cont->changes.index->complete_after >= last);
	assert_int_equal(vos_cont_set_snapshots(rig.cont, &snapshot, 1), 0);
	assert_int_equal(vos_aggregate(rig.cont, last, NULL, NULL), 0);
	assert_in_range(free_bytes - umem_free_bytes(rig.pool->umem), 0, 16 << 10);
	assert_in_range(rig.cont->changes.index->complete_after, last, DAOS_EPOCH_MAX - 1);
	assert_int_equal(vos_pool_check(rig.pool), 0);
	rig_fini(&rig);
}

/** The record of spared snapshots must not survive in part, because a missing entry says that its snapshot is gone. */
static void
a_lost_page_costs_no_snapshot(void **state)
{
	daos_epoch_t snaps[200];
	struct rig   rig;
	uint8_t     *at, *end;
	bool         lacks;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	for (size_t i = 0; i < ARRAY_NR(snaps); i++)
		snaps[i] = 0x736e6170000000 + 2 * i;
	assert_int_equal(vos_cont_set_snapshots(rig.cont, snaps, ARRAY_NR(snaps)), 0);
	assert_int_equal(vos_spared_store(rig.cont, snaps[199]), 0);
	assert_true(vos_spared_lacks(rig.cont, snaps[0] + 1, &lacks) == 0 && lacks);
	assert_int_equal(umem_checkpoint(rig.pool->umem), 0);
	vos_cont_close(rig.cont);
	vos_pool_close(rig.pool);
	parity_erase(rig.ram, NULL);
	end = bio_ram_data(rig.ram) + bio_ram_bytes(rig.ram);
	at = bio_ram_data(rig.ram) + (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES;
	at = memmem(at, end - at, &snaps[150], sizeof(snaps[0]));
	assert_non_null(at);
	*at ^= 1;
	assert_int_equal(vos_pool_excise(&rig.store, rig.pool_uuid, LATER), 0);
	assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
	assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
	for (size_t i = 0; i < ARRAY_NR(snaps); i++)
		assert_true(vos_spared_lacks(rig.cont, snaps[i], &lacks) == 0 && !lacks);
	assert_int_equal(vos_spared_store(rig.cont, snaps[199]), 0);
	assert_int_equal(vos_pool_check(rig.pool), 0);
	rig_fini(&rig);
	assert_int_equal(d_log_setmasks("ERR"), 0);
}

/** A leader that took a committed transaction for a new one would run it again, and its members would drop their parts. */
static void
a_lost_id_does_not_count_as_new(void **state)
{
	struct dtx_id   id = {.uuid = "a client", .hlc = 0x6964656e740000};
	struct vos_dtx *dtx;
	struct rig      rig;
	uint8_t        *at, *end;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	for (unsigned i = 0; i < 2000; i++, id.hlc++)
		assert_int_equal(vos_dtx_note(rig.cont, &id, WRITTEN), 0);
	id.hlc -= 1000;
	assert_int_equal(vos_dtx_begin(rig.cont, &id, LATER, &dtx), -DER_ALREADY);
	assert_int_equal(umem_checkpoint(rig.pool->umem), 0);
	vos_cont_close(rig.cont);
	vos_pool_close(rig.pool);
	parity_erase(rig.ram, NULL);
	end = bio_ram_data(rig.ram) + bio_ram_bytes(rig.ram);
	at = bio_ram_data(rig.ram) + (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES;
	while ((at = memmem(at, end - at, &id.hlc, sizeof(id.hlc))) != NULL)
		*at ^= 1;
	assert_int_equal(vos_pool_open_damaged(&rig.store, rig.pool_uuid, &rig.pool), 0);
	assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
	assert_int_equal(vos_dtx_begin(rig.cont, &id, LATER, &dtx), -DER_IO);
	rig_fini(&rig);
	assert_int_equal(d_log_setmasks("ERR"), 0);
}

static const uint8_t *unreadable;
static bool           is_parity_unreadable;

typeof(bio_ram_readv) __real_bio_ram_readv, __wrap_bio_ram_readv;

int
__wrap_bio_ram_readv(struct bio_ram *ram, uint64_t off, const struct iovec *iov, int nr)
{
	const uint8_t *from = bio_ram_data(ram) + off, *end = from;

	for (int i = 0; i < nr; i++)
		end += iov[i].iov_len;
	for (const uint8_t *at = from; is_parity_unreadable && at < end; at += BIO_BLOCK_BYTES)
		if (memcmp(at, &(uint64_t){META_STRIPE_MAGIC}, sizeof(uint64_t)) == 0)
			return -DER_IO;
	return unreadable != NULL && from <= unreadable && unreadable < end ? -DER_IO : __real_bio_ram_readv(ram, off, iov, nr);
}

static void
a_passing_read_error_costs_no_key(void **state)
{
	setenv("TEST_CACHE_BYTES", "1048576", 1);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	for (uint32_t page = 20; page < 26; page++) {
		struct rig rig;
		int        rc;

		rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
		unreadable = fill(&rig, page, page % 2 == 0);
		rc = vos_pool_excise(&rig.store, rig.pool_uuid, LATER);
		unreadable = NULL;
		assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
		assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
		assert_int_equal(work_after_loss(&rig), 0);
		assert_int_equal(rc, -DER_DF_INVAL);
		rig_fini(&rig);
	}
	assert_int_equal(d_log_setmasks("ERR"), 0);
}

#define MARKED_IDX 4U
#define MARKED_NR  40U
#define MARK       0x6b72616d6b72616dULL

/** Writes versions of one item, or the first version of many. Closes the pool, and corrupts the middle write. */
static void
marked_corrupt(struct rig *rig, bool are_versions)
{
	uint8_t *at, *end;

	rig_init(rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	for (uint64_t i = 0; i < MARKED_NR; i++) {
		uint64_t     idx = MARKED_IDX + (are_versions ? 0 : 5 * i), epoch = WRITTEN + (are_versions ? i : 0);
		struct item *it = item_of(idx, idx + epoch);

		it->values[0][1] = i == MARKED_NR / 2 ? MARK : 0;
		assert_int_equal(vos_obj_update(rig->cont, it->oid, epoch, 0, &it->dkey, 2, it->iods, it->sgls), 0);
	}
	assert_int_equal(umem_checkpoint(rig->pool->umem), 0);
	at = bio_ram_data(rig->ram) + (uint64_t)BIO_FIRST_CLUSTER * BIO_CLUSTER_BYTES;
	end = bio_ram_data(rig->ram) + bio_ram_bytes(rig->ram);
	vos_cont_close(rig->cont);
	vos_pool_close(rig->pool);
	at = memmem(at, end - at, &(uint64_t){MARK}, sizeof(uint64_t));
	assert_non_null(at);
	memset(at, 0, sizeof(uint64_t));
}

static void
unreadable_parity_costs_no_key(void **state)
{
	struct rig rig;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	marked_corrupt(&rig, false);
	is_parity_unreadable = true;
	assert_int_equal(vos_pool_open_damaged(&rig.store, rig.pool_uuid, &rig.pool), 0);
	(void)!vos_pool_scrub_meta(rig.pool, &(struct umem_scrub){0}, UINT64_MAX); /* as an engine does before a cut */
	vos_pool_close(rig.pool);
	assert_int_equal(vos_pool_excise(&rig.store, rig.pool_uuid, LATER), -DER_DF_INVAL);
	is_parity_unreadable = false;
	assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
	assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
	for (uint64_t i = 0; i < MARKED_NR; i++)
		assert_true(is_readable(&rig, MARKED_IDX + 5 * i, WRITTEN));
	rig_fini(&rig);
}

static void
a_lost_version_costs_no_other(void **state)
{
	struct rig rig;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	marked_corrupt(&rig, true);
	parity_erase(rig.ram, NULL);
	assert_int_equal(vos_pool_excise(&rig.store, rig.pool_uuid, LATER), -DER_DF_INVAL);
	assert_int_equal(vos_pool_open_damaged(&rig.store, rig.pool_uuid, &rig.pool), 0);
	assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
	assert_true(is_readable(&rig, MARKED_IDX, WRITTEN) && is_readable(&rig, MARKED_IDX, WRITTEN + MARKED_NR - 1));
	rig_fini(&rig);
}

/** Only the end of each write is still in use, and it can lie in another page than the start. */
static void
a_lost_start_of_a_write_costs_no_intact_extent(void **state)
{
	uint32_t intact_nr = 0;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	for (uint64_t marked = 8; marked < 12; marked++) {
		struct rig rig;
		uint8_t   *at, *base;

		rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
		for (uint64_t i = 0; i < 20; i++) {
			struct item *it = item_of(i, i == marked ? MARK : 0);

			it->recx.rx_nr = it->iovs[1].iov_len = it->iovs[1].iov_buf_len = 3000;
			assert_int_equal(vos_obj_update(rig.cont, it->oid, WRITTEN, 0, &it->dkey, 1, &it->iods[1], &it->sgls[1]),
					 0);
			it->recx.rx_nr = 1200;
			it->iods[1].iod_size = 0;
			assert_int_equal(vos_obj_update(rig.cont, it->oid, WRITTEN + 1, 0, &it->dkey, 1, &it->iods[1], NULL), 0);
		}
		assert_int_equal(vos_aggregate(rig.cont, LATER, NULL, NULL), 0);
		assert_int_equal(umem_checkpoint(rig.pool->umem), 0);
		vos_cont_close(rig.cont);
		vos_pool_close(rig.pool);
		parity_erase(rig.ram, NULL);
		base = bio_ram_data(rig.ram);
		at = memmem(base, bio_ram_bytes(rig.ram), &(uint64_t){MARK}, sizeof(uint64_t));
		assert_non_null(at);
		*at ^= 1;
		if ((at - base) % BIO_BLOCK_BYTES + 1200 >= BIO_BLOCK_BYTES) {
			intact_nr++;
			assert_int_equal(vos_pool_excise(&rig.store, rig.pool_uuid, LATER), -DER_DF_INVAL);
		}
		*at ^= 1;
		assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
		assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
		rig_fini(&rig);
	}
	assert_true(intact_nr > 0);
}

#define SMALL_BYTES 1400U

static uint8_t
small_byte(uint64_t idx, daos_epoch_t epoch, uint64_t at)
{
	return idx * 7 + epoch * 31 + at % 251;
}

/** Returns how many bytes of the item can be read one by one. They must be those that were written at @epoch. */
static uint32_t
small_readable_nr(struct rig *rig, uint64_t idx, daos_epoch_t epoch)
{
	struct item *it = item_of(idx, 0);
	uint32_t     nr = 0;

	for (it->recx.rx_nr = 1; it->recx.rx_idx < SMALL_BYTES; it->recx.rx_idx++) {
		int rc = vos_obj_fetch(rig->cont, it->oid, epoch, 0, &it->dkey, 1, &it->iods[1], &it->sgls[1]);

		assert_true(rc == -DER_IO || (rc == 0 && (uint8_t)it->values[1][0] == small_byte(idx, epoch, it->recx.rx_idx)));
		nr += rc == 0;
	}
	return nr;
}

static const void *
small_put(struct rig *rig, uint64_t idx, daos_epoch_t epoch, uint64_t flags)
{
	struct item *it = item_of(idx, 0);

	for (uint64_t at = 0; at < SMALL_BYTES; at++)
		((uint8_t *)it->values[1])[at] = small_byte(idx, epoch, at);
	it->recx.rx_nr = it->iovs[1].iov_len = it->iovs[1].iov_buf_len = SMALL_BYTES;
	assert_int_equal(vos_obj_update(rig->cont, it->oid, epoch, flags, &it->dkey, 1, &it->iods[1], &it->sgls[1]), 0);
	return it->values[1];
}

/** Returns how many bytes the loss of the page with item @marked costs. Each item has @version_nr versions. */
static uint32_t
small_writes_cut(uint64_t marked, uint32_t version_nr)
{
	const uint64_t item_nr = 16;
	uint8_t        mark[SMALL_BYTES], *at;
	uint32_t       lost_nr = 0;
	struct rig     rig;

	rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	for (uint64_t i = 0; i < item_nr * version_nr; i++) {
		const void *bytes = small_put(&rig, i / version_nr, WRITTEN + i % version_nr, 0);

		if (i / version_nr == marked)
			memcpy(mark, bytes, sizeof(mark));
	}
	assert_int_equal(umem_checkpoint(rig.pool->umem), 0);
	vos_cont_close(rig.cont);
	vos_pool_close(rig.pool);
	parity_erase(rig.ram, NULL);
	at = memmem(bio_ram_data(rig.ram), bio_ram_bytes(rig.ram), mark, sizeof(mark));
	assert_non_null(at);
	*at ^= 1;
	if (vos_pool_excise(&rig.store, rig.pool_uuid, LATER) != 0)
		*at ^= 1;
	assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
	assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
	assert_int_equal(vos_pool_check(rig.pool), 0);
	for (uint64_t i = 0; i < item_nr * version_nr; i++)
		lost_nr += SMALL_BYTES - small_readable_nr(&rig, i / version_nr, WRITTEN + i % version_nr);
	for (uint64_t i = 0; i < item_nr; i++) { /* Neither an older write nor an interrupted copy may show through. */
		small_put(&rig, i, WRITTEN - 1, VOS_UPDATE_COPY);
		small_put(&rig, i, WRITTEN, VOS_UPDATE_COPY);
		(void)small_readable_nr(&rig, i, WRITTEN + version_nr - 1);
	}
	assert_int_equal(vos_pool_check(rig.pool), 0);
	rig_fini(&rig);
	return lost_nr;
}

static void
a_lost_page_of_small_writes_costs_only_its_bytes(void **state)
{
	setenv("TEST_CACHE_BYTES", "1048576", 1);
	assert_int_equal(d_log_setmasks("FATAL"), 0);
	for (uint32_t version_nr = 1; version_nr <= 2; version_nr++) {
		uint32_t cut_nr = 0;

		for (uint64_t marked = 4; marked < 12; marked++) {
			uint32_t lost_nr = small_writes_cut(marked, version_nr);

			assert_in_range(lost_nr, 0, BIO_BLOCK_BYTES);
			cut_nr += lost_nr > 0;
		}
		assert_true(cut_nr > 0);
	}
	assert_int_equal(d_log_setmasks("ERR"), 0);
}

/** The returning shard has all keys and the newest change of each object and dkey, but an older single value. */
static void
a_missed_overwrite_never_counts_as_current(void **state)
{
	struct rig returning;
	size_t     range_nr = 0;

	setenv("TEST_CACHE_BYTES", "1048576", 1);
	rig_init(&returning, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	for (uint64_t i = 0; i < KEY_NR; i++) {
		struct item *it;

		assert_int_equal(put(&returning, i, WRITTEN - 1, 0), 0);
		it = item_of(i, i + WRITTEN);
		assert_int_equal(vos_obj_update(returning.cont, it->oid, WRITTEN, 0, &it->dkey, 1, &it->iods[1], &it->sgls[1]), 0);
	}
	assert_int_equal(vos_pool_set_return_epoch(returning.pool, LATER + 1), 0);
	for (uint32_t page = 8; page < 40; page += 3) {
		struct vos_lost_list lost = {0};
		struct rig           rig;
		uint8_t             *at;

		rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
		at = fill(&rig, page, false);
		*at ^= 1;
		if (vos_pool_excise(&rig.store, rig.pool_uuid, LATER) != 0)
			*at ^= 1;
		assert_int_equal(vos_pool_open(&rig.store, rig.pool_uuid, &rig.pool), 0);
		assert_int_equal(vos_cont_open(rig.pool, rig.cont_uuid, &rig.cont), 0);
		assert_int_equal(vos_lost_get_all(rig.pool, &lost), 0);
		for (size_t i = 0; i < lost.nr; i++, range_nr++)
			assert_false(vos_lost_parent_matches(returning.cont, &lost.v[i]));
		free(lost.v);
		rig_fini(&rig);
	}
	assert_true(range_nr > 0);
	rig_fini(&returning);
}

/** A target stores ranges as another one has sent them. */
static void
malformed_ranges_give_no_wrong_data(void **state)
{
	unsigned   seed = 1;
	uint32_t   refused_nr = 0;
	struct rig rig;

	rig_init(&rig, RIG_RAM, &(struct rig_size){.meta_bytes = 16 << 20, .data_bytes = 16 << 20});
	for (uint64_t i = 0; i < KEY_NR; i++)
		assert_int_equal(put(&rig, i, WRITTEN, 0), 0);
	for (uint32_t i = 0; i < 4 * KEY_NR; i++) {
		struct item          *it = item_of(i % KEY_NR, 0);
		struct vos_lost_range range = {.epoch = WRITTEN};

		vos_span_of(it->oid, &it->dkey, &it->iods[1].iod_name, &range.span);
		for (uint32_t nr = 1U << rand_r(&seed) % 10; nr > 0; nr--) {
			size_t at = rand_r(&seed) % sizeof(range);

			((uint8_t *)&range)[at] = rand_r(&seed);
		}
		if (rand_r(&seed) % 2 == 0)
			range.span.hi = range.span.lo;
		range.oid = it->oid;
		uuid_copy(range.cont, rig.cont_uuid);
		assert_int_equal(vos_lost_set(rig.pool, range.cont, range.oid, &(struct vos_lost_list){&range, 1}), 0);
		refused_nr += !is_readable(&rig, i % KEY_NR, WRITTEN);
		lists_check(&rig);
	}
	assert_true(refused_nr > 0);
	assert_int_equal(vos_pool_check(rig.pool), 0);
	rig_fini(&rig);
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_lost_page_costs_its_own_keys),
					   cmocka_unit_test(a_lost_page_of_an_index_keeps_no_other_one),
					   cmocka_unit_test(a_lost_page_costs_no_snapshot),
					   cmocka_unit_test(a_lost_id_does_not_count_as_new),
					   cmocka_unit_test(a_passing_read_error_costs_no_key),
					   cmocka_unit_test(unreadable_parity_costs_no_key),
					   cmocka_unit_test(a_lost_version_costs_no_other),
					   cmocka_unit_test(a_lost_start_of_a_write_costs_no_intact_extent),
					   cmocka_unit_test(a_lost_page_of_small_writes_costs_only_its_bytes),
					   cmocka_unit_test(a_missed_overwrite_never_counts_as_current),
					   cmocka_unit_test(malformed_ranges_give_no_wrong_data)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
