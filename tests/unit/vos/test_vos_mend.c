/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Two stores get the same writes, and reclaim at different times. Bits turn in the first, which mends itself from the second. */
#include "vos_test_util.h"
#include "bio/bio_ram.h"
#include "vos/vos_internal.h"
#include "vos/vos_offer.h"
#include "vos/vos_salvage.h"

#define ARRAY_BYTES 120000u
#define RSIZE       3u /**< records lie across blocks */
#define SINGLE      9000u

struct pair {
	struct rig   own, other;
	struct rnd   rnd;
	daos_epoch_t now;
	uint32_t     failed_nr;
	bool         away;                 /**< the other one is */
	uint32_t     wrong_nr;             /**< So many members return a wrong bit. */
	uint32_t     member_nr;            /**< The other store plays them all. */
	bool         has_no_more;          /**< Otherwise the group has further members, which do not answer. */
	void (*meanwhile)(struct pair *p); /**< once, while it is asked */
};

/** Records of the array, or with @nr 0 the single value. */
static int
io(struct vos_cont *cont, bool update, daos_epoch_t epoch, uint64_t flags, daos_recx_t recx, char *buf)
{
	daos_iod_t      iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = RSIZE, .iod_nr = 1, .iod_recxs = &recx};
	daos_unit_oid_t oid = test_oid(DAOS_OT_MULTI_HASHED, 1);
	d_iov_t         iov, dkey;
	d_sg_list_t     sgl = {.sg_nr = 1, .sg_iovs = &iov};

	if (recx.rx_nr == 0)
		iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = SINGLE, .iod_nr = 1};
	d_iov_set(&dkey, "d", 1);
	d_iov_set(&iod.iod_name, recx.rx_nr == 0 ? "s" : "a", 1);
	d_iov_set(&iov, buf, recx.rx_nr == 0 ? SINGLE : recx.rx_nr * RSIZE);
	return update ? vos_obj_update(cont, oid, epoch, flags, &dkey, 1, &iod, &sgl)
		      : vos_obj_fetch(cont, oid, epoch, 0, &dkey, 1, &iod, &sgl);
}

static void
write_both(struct pair *p, uint64_t idx, uint64_t nr, uint64_t own_flags)
{
	static char buf[ARRAY_BYTES];

	for (size_t i = 0; i < MAX_OF(nr * RSIZE, SINGLE); i++)
		buf[i] = (char)rnd_next(&p->rnd);
	assert_int_equal(io(p->other.cont, true, ++p->now, 0, (daos_recx_t){idx, nr}, buf), 0);
	if (own_flags & VOS_UPDATE_LOST)
		memset(buf, 0, sizeof(buf));
	assert_int_equal(io(p->own.cont, true, p->now, own_flags, (daos_recx_t){idx, nr}, buf), 0);
}

/** CSUM, or it is what the other one has. */
static int
compare(struct pair *p, daos_epoch_t epoch)
{
	static char own[ARRAY_BYTES], other[ARRAY_BYTES];
	int         rc = 0;

	for (uint64_t nr = 0; nr <= ARRAY_BYTES / RSIZE && rc == 0; nr += ARRAY_BYTES / RSIZE) {
		memset(own, 0, sizeof(own));
		memset(other, 0, sizeof(other));
		assert_int_equal(io(p->other.cont, false, epoch, 0, (daos_recx_t){0, nr}, other), 0);
		rc = io(p->own.cont, false, epoch, 0, (daos_recx_t){0, nr}, own);
		assert_true(rc == -DER_CSUM || (rc == 0 && memcmp(own, other, sizeof(own)) == 0));
	}
	return rc;
}

static int
other_read(void *arg, const struct vos_wanted *w, void *buf)
{
	struct pair *p = arg;
	void (*meanwhile)(struct pair * p) = p->meanwhile;
	int rc;

	p->meanwhile = NULL;
	if (meanwhile != NULL)
		meanwhile(p);
	if (p->has_no_more && w->member >= p->member_nr)
		return -DER_NONEXIST;
	if (p->away || w->member >= p->member_nr || (w->exact && !vos_cont_epoch_kept(p->other.cont, w->epoch)))
		return -DER_UNREACH;
	memset(buf, 0x55, w->iod.iod_recxs == NULL ? SINGLE : w->iod.iod_recxs[0].rx_nr * RSIZE);
	rc = io(p->other.cont, false, w->epoch, 0, w->iod.iod_recxs == NULL ? (daos_recx_t){0} : w->iod.iod_recxs[0], buf);
	((char *)buf)[w->need_off] ^= w->member < p->wrong_nr;
	return rc;
}

static void
count_failed(void *arg, const struct vos_wanted *w)
{
	((struct pair *)arg)->failed_nr++;
}

static daos_epoch_t
next_epoch(void *arg)
{
	return ((struct pair *)arg)->now + 1;
}

static bool
never(void *arg)
{
	return false;
}

static struct vos_damage_stat
scrub_and_mend(struct pair *p)
{
	struct vos_mender      mender = {other_read, count_failed, next_epoch, never, p};
	struct vos_damage_stat stat;

	assert_int_equal(vos_pool_scrub(p->own.pool, &(struct vos_scrub){0}, UINT32_MAX), 0);
	assert_int_equal(vos_pool_mend(p->own.pool, &mender), 0);
	vos_pool_damage(p->own.pool, &stat);
	return stat;
}

/** A bit in each block that is in use; returns how many they are. */
static uint64_t
rot(struct pair *p)
{
	struct vos_pool *pool = p->own.pool;
	const uint64_t  *used = umem_ptr(pool->umem, pool->df->bitmap);
	uint8_t         *buf = aligned_alloc(BIO_BLOCK_BYTES, BIO_BLOCK_BYTES);
	struct iovec     iov = {buf, BIO_BLOCK_BYTES};
	uint64_t         nr = 0;

	assert_int_equal(umem_wait_proven(pool->umem, umem_last_seq(pool->umem)), 0);
	for (uint64_t blk = 0; blk < pool->df->data_blk_nr; blk++) {
		if ((used[blk / 64] >> (blk % 64) & 1) == 0)
			continue;
		assert_int_equal(bio_readv(pool->data, blk * BIO_BLOCK_BYTES, &iov, 1), 0);
		buf[rnd_below(&p->rnd, BIO_BLOCK_BYTES)] ^= 1;
		assert_int_equal(bio_writev_flush(pool->data, blk * BIO_BLOCK_BYTES, &iov, 1), 0);
		nr++;
	}
	free(buf);
	return nr;
}

static int
pair_init(void **state)
{
	struct pair *p = calloc(1, sizeof(*p));

	rig_init(&p->own, RIG_RAM, &(struct rig_size){8 << 20, 16 << 20});
	rig_init(&p->other, RIG_VOLATILE, &(struct rig_size){32 << 20, 0});
	p->rnd = rnd_init("mend", 1);
	p->member_nr = 1;
	*state = p;
	return 0;
}

static int
pair_fini(void **state)
{
	struct pair *p = *state;

	assert_int_equal(vos_pool_check(p->own.pool), 0);
	rig_fini(&p->own);
	rig_fini(&p->other);
	free(p);
	return 0;
}

static void
write_some(struct pair *p)
{
	for (int i = 0; i < 12; i++)
		write_both(p, rnd_below(&p->rnd, 30000), i % 6 == 0 ? 0 : 1 + rnd_below(&p->rnd, i % 2 ? 200 : 10000), 0);
}

static void
all_that_can_be_read_is_mended(void **state)
{
	struct pair *p = *state;

	for (uint32_t round = 0; round < rnd_rounds(20); round++) {
		daos_epoch_t snap;

		write_some(p);
		snap = p->now;
		assert_int_equal(vos_cont_set_snapshots(p->own.cont, &snap, 1), 0);
		assert_int_equal(vos_cont_set_snapshots(p->other.cont, &snap, 1), 0);
		write_some(p);
		assert_int_equal(vos_aggregate(round % 2 ? p->own.cont : p->other.cont, p->now, NULL, NULL), 0);
		assert_true(rot(p) > 0);
		assert_int_equal(compare(p, p->now), -DER_CSUM);
		(void)scrub_and_mend(p);
		(void)compare(p, snap);
		(void)compare(p, p->now);
		/* What only this one has still, nobody can give it. */
		assert_int_equal(vos_aggregate(p->own.cont, ++p->now, NULL, NULL), 0);
		assert_int_equal(scrub_and_mend(p).left_nr, 0);
		rig_reopen(&p->own);
		assert_int_equal(compare(p, snap), 0);
		assert_int_equal(compare(p, p->now), 0);
	}
}

static void
without_another_copy_it_stays_damaged(void **state)
{
	struct pair           *p = *state;
	struct vos_damage_stat stat;
	uint64_t               nr;

	write_both(p, 0, 10000, 0);
	nr = rot(p);
	p->away = true;
	stat = scrub_and_mend(p);
	assert_true(stat.found_nr == nr && stat.left_nr == nr && stat.mended_nr == 0 && p->failed_nr == nr);
	assert_int_equal(compare(p, p->now), -DER_CSUM);
	p->away = false;
	stat = scrub_and_mend(p);
	assert_true(stat.found_nr == nr && stat.left_nr == 0 && stat.mended_nr == nr);
	assert_int_equal(compare(p, p->now), 0);
}

static void
overwrite(struct pair *p)
{
	write_both(p, 0, 10, 0);
}

/** No checksum tells what its bytes were, so newer ones must not be taken for them. */
static void
what_was_lost_gets_its_own_bytes_or_none(void **state)
{
	struct pair           *p = *state;
	struct vos_damage_stat stat;

	write_both(p, 0, 10, VOS_UPDATE_COPY | VOS_UPDATE_LOST);
	rig_reopen(&p->own);
	assert_int_equal(compare(p, 1), -DER_CSUM);
	p->meanwhile = overwrite;
	assert_int_equal(scrub_and_mend(p).left_nr, 1);
	assert_int_equal(compare(p, 1), -DER_CSUM);
	stat = scrub_and_mend(p);
	assert_true(stat.left_nr == 0 && stat.found_nr == 0); /* the device is not to blame */
	assert_int_equal(compare(p, 1), 0);
}

static bool
at_once(void *arg)
{
	return true;
}

static void
an_epoch_is_not_kept_while_it_is_reclaimed(void **state)
{
	struct pair *p = *state;

	for (int i = 0; i < 500; i++)
		overwrite(p);
	assert_true(vos_cont_epoch_kept(p->own.cont, 1));
	assert_int_equal(vos_aggregate(p->own.cont, p->now, at_once, NULL), 0);
	assert_int_equal(p->own.cont->df->hae, 0);
	assert_false(vos_cont_epoch_kept(p->own.cont, 1));
	assert_true(vos_cont_epoch_kept(p->own.cont, p->now));
}

static uint64_t
left_after_a_restart(struct pair *p)
{
	struct vos_damage_stat stat;

	assert_int_equal(vos_pool_damage_save(p->own.pool), 0);
	rig_reopen(&p->own);
	assert_int_equal(vos_pool_damage_load(p->own.pool), 0);
	vos_pool_damage(p->own.pool, &stat);
	return stat.left_nr;
}

static void
damage_is_stored_until_it_is_repaired(void **state)
{
	struct pair *p = *state;
	uint64_t     nr;

	for (int i = 0; i < 8; i++)
		write_both(p, 0, ARRAY_BYTES / RSIZE, 0);
	nr = rot(p);
	p->away = true;
	assert_int_equal(scrub_and_mend(p).left_nr, nr);
	assert_int_equal(left_after_a_restart(p), nr);
	p->away = false;
	assert_int_equal(scrub_and_mend(p).left_nr, 0);
	assert_int_equal(left_after_a_restart(p), 0);
}

/** The fragment lies in the middle of its block, and its copy at the start of another one. */
static void
a_lost_copy_accepts_only_the_right_bytes(void **state)
{
	struct pair        *p = *state;
	daos_recx_t         recx = {100, 700};
	struct vos_wanted   w = {.cont = p->own.cont->df->uuid, .oid = test_oid(DAOS_OT_MULTI_HASHED, 1), .epoch = 1};
	struct vos_fragment fragment;
	char                right[VOS_FRAGMENT_BYTES_MAX], buf[2 * VOS_FRAGMENT_BYTES_MAX] = {0};

	w.iod = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = RSIZE, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_set(&w.dkey, "d", 1);
	d_iov_set(&w.iod.iod_name, "a", 1);
	write_both(p, 0, 5000, 0);
	assert_int_equal(vos_fragment_read(p->own.cont, &w, 0, right, &fragment), 0);
	assert_int_equal(fragment.bytes, recx.rx_nr * RSIZE);
	vos_fragment_stand_in(&fragment, buf);
	w.epoch = ++p->now;
	assert_int_equal(vos_lost_store(p->own.cont, &w, buf), 0);
	for (int flip_nr = 1; flip_nr <= 2; flip_nr++) {
		right[17] ^= 1;
		assert_int_equal(vos_extent_offer(p->own.cont, &w, right), 0);
		assert_int_equal(compare(p, p->now), flip_nr == 1 ? -DER_CSUM : 0);
	}
}

/** RSIZE whole blocks. */
static void
write_blocks(struct pair *p, uint64_t own_flags)
{
	write_both(p, 0, BIO_BLOCK_BYTES, own_flags);
}

static void
bytes_that_the_checksum_refutes_are_refused(void **state)
{
	struct pair *p = *state;
	uint64_t     nr;

	write_blocks(p, 0);
	nr = rot(p);
	p->wrong_nr = 1;
	assert_int_equal(scrub_and_mend(p).left_nr, nr);
	assert_int_equal(compare(p, p->now), -DER_CSUM);
	p->member_nr = 2;
	assert_int_equal(scrub_and_mend(p).left_nr, 0);
	assert_int_equal(compare(p, p->now), 0);
}

static void
write_with_wrong_checksums(struct pair *p)
{
	struct vos_pool *pool = p->own.pool;

	write_blocks(p, 0);
	assert_int_equal(umem_wait_proven(pool->umem, umem_last_seq(pool->umem)), 0);
	for (uint64_t blk = 0; blk < pool->df->data_blk_nr; blk++) {
		static const char other_bytes[BIO_BLOCK_BYTES] = {1};

		if ((pool->bitmap[blk / 64] >> (blk % 64) & 1) == 0)
			continue;
		vos_tx_begin(pool);
		assert_int_equal(vos_tx_end(pool, NULL, vos_csum_put(pool, blk, other_bytes, NULL, 1, false)), 0);
	}
	assert_int_equal(compare(p, p->now), -DER_CSUM);
}

static void
two_equal_copies_overrule_a_wrong_checksum(void **state)
{
	struct pair *p = *state;

	write_with_wrong_checksums(p);
	assert_int_equal(scrub_and_mend(p).left_nr, 0);
	assert_int_equal(compare(p, p->now), 0);
}

static void
all_other_members_overrule_wrong_bytes_and_their_checksum(void **state)
{
	struct pair *p = *state;
	uint64_t     nr;

	write_with_wrong_checksums(p);
	nr = rot(p);
	assert_int_equal(scrub_and_mend(p).left_nr, nr); /* A silent member may have bytes that match. */
	p->has_no_more = true;
	assert_int_equal(scrub_and_mend(p).left_nr, nr); /* A single member may have stored wrong bytes. */
	p->member_nr = 2;
	p->wrong_nr = 1;
	assert_int_equal(scrub_and_mend(p).left_nr, nr);
	p->wrong_nr = 0;
	assert_int_equal(scrub_and_mend(p).left_nr, 0);
	assert_int_equal(compare(p, p->now), 0);
}

/** The other store has only the later write. */
static void
another_write_overrules_no_checksum(void **state)
{
	struct pair *p = *state;
	uint64_t     nr;

	write_with_wrong_checksums(p);
	nr = rot(p);
	write_blocks(p, 0);
	assert_int_equal(vos_aggregate(p->other.cont, p->now, NULL, NULL), 0);
	p->has_no_more = true;
	assert_int_equal(scrub_and_mend(p).left_nr, nr);
}

static void
whole_blocks_that_were_copied_as_lost_are_mended(void **state)
{
	struct pair *p = *state;

	for (int rots = 0; rots <= 1; rots++) {
		write_blocks(p, VOS_UPDATE_COPY | VOS_UPDATE_LOST);
		if (rots)
			assert_true(rot(p) > 0);
		assert_int_equal(compare(p, p->now), -DER_CSUM);
		assert_int_equal(scrub_and_mend(p).left_nr, 0);
		assert_int_equal(compare(p, p->now), 0);
	}
}

/** Blocks of a device that begin with these bytes cannot be read. */
static const char *unreadable;
static size_t      unreadable_bytes;

typeof(bio_ram_readv) __real_bio_ram_readv, __wrap_bio_ram_readv;

int
__wrap_bio_ram_readv(struct bio_ram *ram, uint64_t off, const struct iovec *iov, int nr)
{
	const uint8_t *at = bio_ram_data(ram) + off, *end = at;

	for (int i = 0; i < nr; i++)
		end += iov[i].iov_len;
	for (; unreadable != NULL && at < end; at += BIO_BLOCK_BYTES)
		if (memcmp(at, unreadable, unreadable_bytes) == 0)
			return -DER_IO;
	return __real_bio_ram_readv(ram, off, iov, nr);
}

#define ERR_LIMIT 10

static void
one_bad_sector_does_not_make_the_disk_faulty(void **state)
{
	static char  first[6 * RSIZE], buf[ARRAY_BYTES];
	struct pair *p = *state;

	write_both(p, 0, 10000, 0);
	assert_int_equal(io(p->other.cont, false, p->now, 0, (daos_recx_t){0, 6}, first), 0);
	assert_int_equal(umem_wait_proven(p->own.pool->umem, umem_last_seq(p->own.pool->umem)), 0);
	bio_dev_set_err_limit(p->own.dev, ERR_LIMIT);
	unreadable = first;
	unreadable_bytes = sizeof(first);
	p->away = true;
	for (int i = 0; i < 2 * ERR_LIMIT; i++) {
		assert_int_equal(scrub_and_mend(p).left_nr, 1);
		assert_int_equal(io(p->own.cont, false, p->now, 0, (daos_recx_t){0, 10000}, buf), -DER_IO);
	}
	assert_false(bio_dev_is_faulty(p->own.dev));
	assert_int_equal(io(p->own.cont, false, p->now, 0, (daos_recx_t){5000, 5000}, buf), 0);
	p->away = false;
	assert_int_equal(scrub_and_mend(p).left_nr, 0);
	unreadable = NULL;
	assert_int_equal(compare(p, p->now), 0);
}

static void
many_bad_sectors_make_the_disk_faulty(void **state)
{
	struct pair *p = *state;

	write_both(p, 0, ARRAY_BYTES / RSIZE, 0);
	assert_int_equal(umem_wait_proven(p->own.pool->umem, umem_last_seq(p->own.pool->umem)), 0);
	assert_int_equal(vos_pool_scrub(p->own.pool, &(struct vos_scrub){0}, UINT32_MAX), 0); /* It loads the checksums. */
	bio_dev_set_err_limit(p->own.dev, ERR_LIMIT);
	unreadable = "";
	unreadable_bytes = 0;
	assert_int_equal(vos_pool_scrub(p->own.pool, &(struct vos_scrub){0}, UINT32_MAX), -DER_NVME_IO);
	unreadable = NULL;
	assert_true(bio_dev_is_faulty(p->own.dev));
}

static int
group(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(all_that_can_be_read_is_mended, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(without_another_copy_it_stays_damaged, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(what_was_lost_gets_its_own_bytes_or_none, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(damage_is_stored_until_it_is_repaired, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(a_lost_copy_accepts_only_the_right_bytes, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(an_epoch_is_not_kept_while_it_is_reclaimed, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(bytes_that_the_checksum_refutes_are_refused, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(two_equal_copies_overrule_a_wrong_checksum, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(all_other_members_overrule_wrong_bytes_and_their_checksum, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(another_write_overrules_no_checksum, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(whole_blocks_that_were_copied_as_lost_are_mended, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(one_bad_sector_does_not_make_the_disk_faulty, pair_init, pair_fini),
		cmocka_unit_test_setup_teardown(many_bad_sectors_make_the_disk_faulty, pair_init, pair_fini),
	};

	return cmocka_run_group_tests_name("vos/mend", tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group);
}
