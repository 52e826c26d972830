/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Lists of changes are compared with reads of both states. Other tests count their work, and the size of the index. */
#include "vos_test_util.h"
#include "vos/vos_changes.h"
#include "vos/vos_dtx.h"
#include "vos/vos_internal.h"

#define OBJ_NR    3
#define DKEY_NR   12
#define RECORD_NR 32
#define KEY_BYTES 300
#define SNAP_NR   4

enum akey { SINGLE, ARRAY, AKEY_NR };

struct spot {
	uint32_t  obj, dkey;
	enum akey akey;
};

struct request {
	daos_unit_oid_t oid;
	char            key[KEY_BYTES], bytes[RECORD_NR];
	daos_key_t      dkey, iov;
	daos_recx_t     recx;
	daos_iod_t      iod;
	d_sg_list_t     sgl;
};

static struct rig rig;

static daos_unit_oid_t
test_oid_of(uint32_t obj)
{
	static const uint32_t types[OBJ_NR] = {DAOS_OT_MULTI_HASHED, DAOS_OT_DKEY_LEXICAL, DAOS_OT_DKEY_UINT64};

	return test_oid(types[obj % OBJ_NR], obj);
}

/** Lexical keys share their first bytes, and the first three share more than an entry of the index stores. */
static void
request_init(struct request *req, struct spot at, daos_recx_t recx)
{
	size_t bytes = at.dkey < 3 ? KEY_BYTES : 20;

	*req = (struct request){.oid = test_oid_of(at.obj), .recx = recx, .sgl = {1, 0, &req->iov}};
	d_iov_set(&req->dkey, req->key, at.obj % OBJ_NR == 2 ? sizeof(uint64_t) : bytes);
	memcpy(req->key + req->dkey.iov_len - sizeof(at.dkey), &at.dkey, sizeof(at.dkey));
	req->iod = (daos_iod_t){.iod_type = at.akey == ARRAY ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	req->iod.iod_recxs = at.akey == ARRAY ? &req->recx : NULL;
	d_iov_set(&req->iod.iod_name, at.akey == ARRAY ? "a" : "s", 1);
	d_iov_set(&req->iov, req->bytes, at.akey == ARRAY ? recx.rx_nr : 1);
}

static int
byte_write(struct spot at, daos_epoch_t epoch)
{
	struct request req;

	request_init(&req, at, (daos_recx_t){0, 1});
	return vos_obj_update(rig.cont, req.oid, epoch, 0, &req.dkey, 1, &req.iod, &req.sgl);
}

static void
random_change(struct rnd *rnd, daos_epoch_t epoch)
{
	struct spot    at = {rnd_below(rnd, OBJ_NR), rnd_below(rnd, DKEY_NR), rnd_below(rnd, AKEY_NR)};
	uint64_t       first = rnd_below(rnd, RECORD_NR), kind = rnd_below(rnd, 100);
	uint64_t       flags = kind % 3 == 0 ? VOS_UPDATE_QUIET : 0;
	struct request req;

	request_init(&req, at, (daos_recx_t){first, 1 + rnd_below(rnd, RECORD_NR - first)});
	memset(req.bytes, (int)(1 + epoch % 255), sizeof(req.bytes));
	req.iod.iod_size = kind >= 30;
	if (kind < 10)
		assert_int_equal(
			vos_obj_punch(rig.cont, req.oid, epoch, 0, kind > 0 ? &req.dkey : NULL, kind > 5, &req.iod.iod_name), 0);
	else
		assert_int_equal(vos_obj_update(rig.cont, req.oid, epoch, flags, &req.dkey, 1, &req.iod, &req.sgl), 0);
}

static struct listed {
	bool                      covers[OBJ_NR][DKEY_NR][AKEY_NR][RECORD_NR];
	uint32_t                  change_nr;
	struct vos_changes_work   work;
	struct vos_changes_anchor anchor;
	char                      dkey[KEY_BYTES], akey[1];
} listed;

static int
select_all(daos_unit_oid_t oid, void *arg)
{
	return 1;
}

static int
change_note(const struct vos_difference *change, void *arg)
{
	listed.change_nr++;
	for (uint32_t i = 0; i < DKEY_NR * AKEY_NR && change->oid.id_pub.lo < OBJ_NR; i++) {
		struct spot    at = {change->oid.id_pub.lo, i / AKEY_NR, i % AKEY_NR};
		bool          *covers = listed.covers[at.obj][at.dkey][at.akey];
		struct request req;

		request_init(&req, at, (daos_recx_t){0, 1});
		if ((change->scope >= DAOS_CHANGE_DKEY && !vos_key_same(&req.dkey, &change->dkey)) ||
		    (change->scope >= DAOS_CHANGE_AKEY && !vos_key_same(&req.iod.iod_name, &change->akey)))
			continue;
		memset(covers, true, change->scope == DAOS_CHANGE_RECORDS ? 0 : RECORD_NR);
		for (uint32_t j = 0; j < change->range_nr; j++)
			memset(covers + change->ranges[j].rx_idx, true, change->ranges[j].rx_nr);
	}
	return listed.change_nr % 2;
}

static int
anchor_keep(const struct vos_changes_anchor *anchor, void *arg)
{
	listed.anchor = *anchor;
	if (anchor->dkey.iov_len > 0)
		listed.anchor.dkey.iov_buf = memmove(listed.dkey, anchor->dkey.iov_buf, anchor->dkey.iov_len);
	if (anchor->akey.iov_len > 0)
		listed.anchor.akey.iov_buf = memmove(listed.akey, anchor->akey.iov_buf, anchor->akey.iov_len);
	return 0;
}

static int
changes_list(daos_epoch_t from, daos_epoch_t to)
{
	struct vos_changes_query query = {from, to, 5, select_all, change_note, anchor_keep};
	int                      rc;

	listed = (struct listed){0};
	do {
		struct vos_changes_anchor anchor = listed.anchor;

		listed.anchor.stage = 0;
		rc = vos_changes_list(rig.cont, &query, &anchor, &listed.work);
	} while (rc == 0 && listed.anchor.stage != 0);
	return rc;
}

static void
assert_list_is_complete(daos_epoch_t from, daos_epoch_t to)
{
	assert_int_equal(changes_list(from, to), 0);
	for (uint32_t i = 0; i < OBJ_NR * DKEY_NR * AKEY_NR; i++) {
		struct spot    at = {i / (DKEY_NR * AKEY_NR), i / AKEY_NR % DKEY_NR, i % AKEY_NR};
		struct request old, new;

		request_init(&old, at, (daos_recx_t){0, RECORD_NR});
		request_init(&new, at, (daos_recx_t){0, RECORD_NR});
		assert_int_equal(vos_obj_fetch(rig.cont, old.oid, from, 0, &old.dkey, 1, &old.iod, &old.sgl), 0);
		assert_int_equal(vos_obj_fetch(rig.cont, new.oid, to, 0, &new.dkey, 1, &new.iod, &new.sgl), 0);
		for (uint32_t j = 0; j < RECORD_NR; j++)
			assert_true(old.bytes[j] == new.bytes[j] || listed.covers[at.obj][at.dkey][at.akey][j]);
	}
}

static void
snapshots_set(const daos_epoch_t *epochs, uint32_t nr)
{
	assert_int_equal(vos_cont_set_snapshots(rig.cont, epochs, nr), 0);
	vos_change_index_start(rig.cont);
}

static int
rig_start(void **state)
{
	rig_init(&rig, RIG_RAM, &(struct rig_size){7 << 20, 16 << 20});
	return 0;
}

static int
rig_stop(void **state)
{
	assert_int_equal(vos_pool_check(rig.pool), 0);
	rig_fini(&rig);
	return 0;
}

/** Writes arrive in any order. The first snapshots precede the index, and after a restart the snapshots are unknown for a while. */
static void
lists_cover_all_differences(void **state)
{
	struct rnd   rnd = rnd_init("changes", 1);
	daos_epoch_t snaps[SNAP_NR] = {100, 200, 300, 400}, now = 400;
	uint64_t     scan_nr = 0, list_nr = 0;

	for (daos_epoch_t epoch = 1; epoch <= now; epoch += 3)
		random_change(&rnd, epoch);
	for (uint32_t round = 0; round < rnd_rounds(getenv("TEST_CACHE_BYTES") == NULL ? 100 : 15); round++) {
		uint32_t dropped = rnd_below(&rnd, SNAP_NR);

		for (uint32_t i = rnd_below(&rnd, 60); i > 0; i--)
			random_change(&rnd, now + 1 + rnd_below(&rnd, 100));
		now += 100;
		memmove(&snaps[dropped], &snaps[dropped + 1], (SNAP_NR - 1 - dropped) * sizeof(*snaps));
		snaps[SNAP_NR - 1] = now - rnd_below(&rnd, 50);
		snapshots_set(snaps, SNAP_NR);
		if (rnd_below(&rnd, 2) == 0)
			assert_int_equal(vos_aggregate(rig.cont, now, NULL, NULL), 0);
		for (uint32_t from = 0; from + 1 < SNAP_NR; from++, list_nr++) {
			assert_list_is_complete(snaps[from], snaps[from + 1 + rnd_below(&rnd, SNAP_NR - 1 - from)]);
			scan_nr += listed.work.scan_nr;
		}
		if (rnd_below(&rnd, 10) == 0)
			rig_reopen(&rig);
	}
	assert_in_range(scan_nr, 1, list_nr * 3 / 4);
	assert_int_equal(changes_list(1, now + 1), -DER_EP_OLD);
}

static void
work_grows_with_the_changes(void **state)
{
	for (uint32_t i = 0; i < 400; i++) {
		assert_int_equal(byte_write((struct spot){i % OBJ_NR, i, ARRAY}, 1), 0);
		assert_int_equal(byte_write((struct spot){i, 5, SINGLE}, 1), 0);
	}
	assert_null(rig.cont->changes.index);
	snapshots_set((daos_epoch_t[]){10}, 1);
	rig_reopen(&rig);
	for (uint32_t i = 300; i < 330; i++)
		assert_int_equal(byte_write((struct spot){i % OBJ_NR, i, ARRAY}, i), 0);
	rig_reopen(&rig);
	assert_int_equal(changes_list(10, 1000), 0);
	assert_int_equal(listed.change_nr, 30);
	assert_int_equal(listed.work.visit_nr, 3 * 30);
}

static void
index_shrinks_as_snapshots_go(void **state)
{
	const struct vos_btree_df *indexes = &((struct vos_root_df *)rig.pool->df)->change_indexes;
	const daos_epoch_t         snaps[] = {1, 600, 300};

	snapshots_set(snaps, 3);
	for (uint32_t i = 2; i < 900; i++) /* Every second write is late. */
		assert_int_equal(byte_write((struct spot){1, 5, ARRAY}, i < 4 || i % 300 < 4 ? i : i ^ 1), 0);
	for (uint32_t nr = 3; nr > 0; nr--) {
		snapshots_set(snaps, nr);
		assert_int_equal(vos_aggregate(rig.cont, 1000 - nr, NULL, NULL), 0);
		assert_int_equal(rig.cont->changes.index->changes.nr, nr);
	}
	snapshots_set(NULL, 0);
	assert_int_equal(vos_aggregate(rig.cont, 1000, NULL, NULL), 0);
	assert_int_equal(indexes->nr, 0);

	snapshots_set((daos_epoch_t[]){1001}, 1);
	for (uint32_t i = 0; i < 100; i++)
		assert_int_equal(byte_write((struct spot){1, i, ARRAY}, 1002), 0);
	vos_cont_close(rig.cont);
	rig.cont = NULL;
	assert_int_equal(vos_cont_destroy(rig.pool, rig.cont_uuid), 0);
	assert_int_equal(vos_gc(rig.pool, 10000), 0);
	assert_int_equal(indexes->nr, 0);
}

/** Each kind of punch removes what was written after the first snapshot. One key of each object lives until the second one. */
static void
keys_between_snapshots_leave_nothing(void **state)
{
	const daos_epoch_t snaps[] = {1, 5000};
	daos_epoch_t       epoch = 1;
	uint64_t           free_bytes;

	snapshots_set(snaps, 2);
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(byte_write((struct spot){i, 0, SINGLE}, ++epoch), 0);
	free_bytes = umem_free_bytes(rig.pool->umem);
	for (uint32_t i = 1; i <= 900; i++) {
		struct spot    at = {i % 4 == 0 ? OBJ_NR + i : i % OBJ_NR, i % 4 == 1 ? 0 : i, ARRAY};
		struct request req;

		request_init(&req, at, (daos_recx_t){0, 1});
		assert_int_equal(byte_write(at, ++epoch), 0);
		assert_int_equal(
			vos_obj_punch(rig.cont, req.oid, ++epoch, 0, i % 4 == 0 ? NULL : &req.dkey, i % 2, &req.iod.iod_name), 0);
	}
	for (uint32_t i = 0; i < OBJ_NR; i++)
		assert_int_equal(vos_obj_punch(rig.cont, test_oid_of(i), snaps[1] + 1, 0, NULL, 0, NULL), 0);
	assert_int_equal(vos_aggregate(rig.cont, snaps[1] + 1, NULL, NULL), 0);
	assert_int_equal(vos_gc(rig.pool, 100000), 0);
	assert_in_range(free_bytes - umem_free_bytes(rig.pool->umem), 0, 4096);
	assert_int_equal(rig.cont->changes.index->changes.nr, 2 * OBJ_NR);
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(changes_list(snaps[i], snaps[1] + 2 * i), 0);
		assert_int_equal(listed.change_nr, OBJ_NR);
	}
}

static void
a_key_that_came_and_went_lists_its_object(void **state)
{
	struct request req;

	assert_int_equal(byte_write((struct spot){0, 0, SINGLE}, 1), 0);
	snapshots_set((daos_epoch_t[]){1}, 1);
	for (uint32_t i = 1; i < 10; i++) {
		request_init(&req, (struct spot){0, i, SINGLE}, (daos_recx_t){0, 1});
		assert_int_equal(byte_write((struct spot){0, i, SINGLE}, 2 * i), 0);
		assert_int_equal(vos_obj_punch(rig.cont, req.oid, 2 * i + 1, 0, &req.dkey, 0, NULL), 0);
	}
	assert_int_equal(vos_aggregate(rig.cont, 100, NULL, NULL), 0);
	assert_int_equal(changes_list(1, 101), 0);
	assert_int_equal(listed.change_nr, 1);

	req.oid = test_oid_of(OBJ_NR); /* The same holds for an object that a rebuild has copied. */
	assert_int_equal(vos_obj_punch(rig.cont, req.oid, 110, VOS_UPDATE_COPY, &req.dkey, 0, NULL), 0);
	assert_int_equal(vos_obj_note_change(rig.cont, req.oid, 110), 0);
	assert_int_equal(vos_aggregate(rig.cont, 200, NULL, NULL), 0);
	assert_int_equal(changes_list(1, 201), 0);
	assert_int_equal(listed.change_nr, 2);
}

static void
full_pool_commits_and_punches(void **state)
{
	struct dtx_id   id = {.hlc = 1};
	struct vos_dtx *dtx;
	struct request  req;
	uint32_t        nr = 0;

	snapshots_set((daos_epoch_t[]){1}, 1);
	request_init(&req, (struct spot){0, 5, ARRAY}, (daos_recx_t){0, 1});
	assert_int_equal(vos_dtx_begin(rig.cont, &id, 20, &dtx), 0);
	assert_int_equal(vos_dtx_punch(dtx, req.oid, 0, &req.dkey, 0, NULL), 0);
	assert_int_equal(vos_dtx_end(dtx, VOS_DTX_PREPARE), 0);
	while (byte_write((struct spot){OBJ_NR + nr, 0, ARRAY}, 10) == 0)
		nr++;
	assert_int_equal(changes_list(1, 30), -DER_INPROGRESS);
	assert_int_equal(vos_dtx_commit(rig.cont, &id), 0);
	for (uint32_t i = 0; i < nr; i++) {
		request_init(&req, (struct spot){OBJ_NR + i, 0, ARRAY}, (daos_recx_t){0, 1});
		assert_int_equal(vos_obj_punch(rig.cont, req.oid, 30, 0, &req.dkey, 0, NULL), 0);
	}
	assert_int_equal(changes_list(10, 30), 0);
	assert_int_equal(listed.change_nr, nr + 1);
	assert_int_equal(listed.work.scan_nr, 1);
}

static int
group_run(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(lists_cover_all_differences, rig_start, rig_stop),
		cmocka_unit_test_setup_teardown(work_grows_with_the_changes, rig_start, rig_stop),
		cmocka_unit_test_setup_teardown(index_shrinks_as_snapshots_go, rig_start, rig_stop),
		cmocka_unit_test_setup_teardown(a_key_that_came_and_went_lists_its_object, rig_start, rig_stop),
		cmocka_unit_test_setup_teardown(keys_between_snapshots_leave_nothing, rig_start, rig_stop),
		cmocka_unit_test_setup_teardown(full_pool_commits_and_punches, rig_start, rig_stop),
	};

	if (getenv("TEST_CACHE_BYTES") != NULL) /* Filling a pool through a cache of a few pages takes too long. */
		cmocka_set_skip_filter("full_pool*");
	return cmocka_run_group_tests_name("vos/changes", tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group_run);
}
