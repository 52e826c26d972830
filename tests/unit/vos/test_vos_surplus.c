/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How a rebuild updates a shard in place: it discards the versions that the group does not have, and copies punches. */
#include "vos_test_util.h"
#include "base/util.h"
#include "vos/vos_dtx.h"
#include "vos/vos_internal.h"

#define FIRST  10u /**< The epoch of the values '1'. */
#define SECOND 20u /**< The epoch of the values '2'. */
#define PUNCH  30u

static const struct rig_size small = {8 << 20, 16 << 20};

static daos_key_t
key_of(const char *name)
{
	return (daos_key_t){.iov_buf = (void *)name, .iov_len = 1, .iov_buf_len = 1};
}

/** Each of these has a value: an object, a dkey and an akey. */
static const char *const paths[] = {"1xa", "1xb", "1ya", "2xa"};

static daos_unit_oid_t
oid_of(const char *path)
{
	return test_oid(DAOS_OT_MULTI_HASHED, (uint64_t)path[0]);
}

static daos_iod_t
iod_of(const char *path)
{
	return (daos_iod_t){.iod_name = key_of(&path[2]), .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1, .iod_size = 1};
}

static void
value_put(struct rig *rig, const char *path, daos_epoch_t epoch, uint64_t flags, const char *value)
{
	daos_key_t  dkey = key_of(&path[1]), iov = key_of(value);
	daos_iod_t  iod = iod_of(path);
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	assert_int_equal(vos_obj_update(rig->cont, oid_of(path), epoch, flags, &dkey, 1, &iod, &sgl), 0);
}

/** A @path of one or two letters names an object or a dkey. */
static void
path_punch(struct rig *rig, const char *path, daos_epoch_t epoch, uint64_t flags)
{
	size_t     depth = strlen(path);
	daos_key_t dkey = key_of(&path[1]), akey = key_of(&path[depth - 1]);

	assert_int_equal(vos_obj_punch(rig->cont, oid_of(path), epoch, flags, depth > 1 ? &dkey : NULL, depth > 2, &akey), 0);
}

static void
path_discard(struct rig *rig, const char *path, enum vos_surplus_kind kind, daos_epoch_t lo, daos_epoch_t hi)
{
	size_t             depth = strlen(path);
	daos_key_t         dkey = key_of(&path[1]), akey = key_of(&path[depth - 1]);
	struct vos_surplus surplus = {.oid = oid_of(path),
				      .dkey = depth > 1 ? &dkey : NULL,
				      .akey = depth > 2 ? &akey : NULL,
				      .lo = lo,
				      .hi = hi,
				      .kind = kind};

	assert_int_equal(vos_discard_surplus(rig->cont, &surplus), 0);
}

/** @expected has the value of each of `paths`, or '-'. */
static void
assert_values(struct rig *rig, const char *expected)
{
	char values[ARRAY_NR(paths) + 1] = "----";

	for (size_t i = 0; i < ARRAY_NR(paths); i++) {
		daos_key_t  dkey = key_of(&paths[i][1]), iov = key_of(&values[i]);
		daos_iod_t  iod = iod_of(paths[i]);
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

		assert_int_equal(vos_obj_fetch(rig->cont, oid_of(paths[i]), 100, 0, &dkey, 1, &iod, &sgl), 0);
		if (iod.iod_size == 0)
			values[i] = '-';
	}
	assert_string_equal(values, expected);
}

static void
rig_fill(struct rig *rig)
{
	rig_init(rig, RIG_RAM, &small);
	for (size_t i = 0; i < ARRAY_NR(paths); i++) {
		value_put(rig, paths[i], FIRST, 0, "1");
		value_put(rig, paths[i], SECOND, 0, "2");
	}
}

static void
only_the_named_versions_go(void **state)
{
	static const struct {
		const char           *punched, *discarded;
		enum vos_surplus_kind kind;
		daos_epoch_t          lo, hi;
		const char           *values;
	} rows[] = {
		{NULL, "1", VOS_SURPLUS_ALL, 0, DAOS_EPOCH_MAX, "---2"},
		{NULL, "1", VOS_SURPLUS_ALL, SECOND, SECOND, "1112"},
		{NULL, "1", VOS_SURPLUS_ALL, FIRST, SECOND - 1, "2222"},
		{NULL, "1x", VOS_SURPLUS_ALL, SECOND, SECOND, "1122"},
		{NULL, "1xb", VOS_SURPLUS_ALL, 0, SECOND, "2-22"},
		{NULL, "1xb", VOS_SURPLUS_VALUES, SECOND, SECOND, "2122"},
		{NULL, "1xz", VOS_SURPLUS_VALUES, 0, DAOS_EPOCH_MAX, "2222"},
		{NULL, "1z", VOS_SURPLUS_PUNCHES, 0, DAOS_EPOCH_MAX, "2222"},
		{NULL, "3", VOS_SURPLUS_ALL, 0, DAOS_EPOCH_MAX, "2222"},
		{"1xa", "1xa", VOS_SURPLUS_VALUES, SECOND, PUNCH, "-222"},
		{"1xa", "1xa", VOS_SURPLUS_ALL, SECOND, PUNCH, "1222"},
		{"1xa", "1xa", VOS_SURPLUS_PUNCHES, PUNCH, PUNCH, "2222"},
		{"1xa", "1x", VOS_SURPLUS_PUNCHES, PUNCH, PUNCH, "-222"},
		{"1x", "1x", VOS_SURPLUS_PUNCHES, PUNCH, PUNCH, "2222"},
		{"1x", "1x", VOS_SURPLUS_PUNCHES, PUNCH + 1, DAOS_EPOCH_MAX, "--22"},
		{"1x", "1xa", VOS_SURPLUS_ALL, PUNCH, PUNCH, "--22"},
		{"1", "1", VOS_SURPLUS_PUNCHES, PUNCH, PUNCH, "2222"},
		{"1", "1", VOS_SURPLUS_PUNCHES, 0, DAOS_EPOCH_MAX, "2222"},
	};
	struct rig rig;

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		rig_fill(&rig);
		if (rows[i].punched != NULL)
			path_punch(&rig, rows[i].punched, PUNCH, 0);
		path_discard(&rig, rows[i].discarded, rows[i].kind, rows[i].lo, rows[i].hi);
		assert_values(&rig, rows[i].values);
		rig_reopen(&rig);
		assert_values(&rig, rows[i].values);
		rig_fini(&rig);
	}
}

/** vos_discard() refuses such epochs. A rebuild replaces the aggregated version with the one that the group has. */
static void
aggregated_versions_go_too(void **state)
{
	struct rig rig;

	rig_fill(&rig);
	assert_int_equal(vos_aggregate(rig.cont, PUNCH, NULL, NULL), 0);
	assert_int_not_equal(vos_discard(rig.cont, NULL, SECOND, SECOND), 0);
	path_discard(&rig, "1xa", VOS_SURPLUS_VALUES, SECOND, SECOND);
	assert_values(&rig, "-222");
	value_put(&rig, "1xa", FIRST, VOS_UPDATE_COPY, "3");
	assert_values(&rig, "3222");
	rig_fini(&rig);
}

static void
prepared_writes_stay(void **state)
{
	struct dtx_id   id = {.hlc = 1};
	daos_key_t      dkey = key_of("x");
	daos_iod_t      iod = iod_of("1xa");
	struct vos_dtx *dtx;
	struct vos_io  *io;
	struct rig      rig;

	rig_fill(&rig);
	assert_int_equal(vos_dtx_begin(rig.cont, &id, PUNCH, &dtx), 0);
	assert_int_equal(vos_dtx_update_begin(dtx, oid_of("1"), 0, &dkey, 1, &iod, &io), 0);
	*(char *)vos_io_sgl(io, 0)->sg_iovs[0].iov_buf = '3';
	assert_int_equal(vos_dtx_update(dtx, io), 0);
	assert_int_equal(vos_dtx_end(dtx, VOS_DTX_PREPARE), 0);
	path_discard(&rig, "1", VOS_SURPLUS_ALL, 0, DAOS_EPOCH_MAX);
	assert_int_equal(vos_dtx_commit(rig.cont, &id), 0);
	assert_values(&rig, "3--2");
	rig_fini(&rig);
}

/** A transaction has punched, and then written in the same epoch. A copy that is resumed brings the punch a second time. */
static void
a_copied_punch_is_not_repeated(void **state)
{
	static const struct {
		const char *punched, *values;
	} rows[] = {{"1", "3--2"}, {"1x", "3-22"}, {"1xa", "3222"}};
	struct rig rig;

	for (size_t i = 0; i < ARRAY_NR(rows); i++) {
		rig_fill(&rig);
		path_punch(&rig, rows[i].punched, PUNCH, VOS_UPDATE_COPY);
		value_put(&rig, "1xa", PUNCH, VOS_UPDATE_COPY, "3");
		assert_values(&rig, rows[i].values);
		path_punch(&rig, rows[i].punched, PUNCH, VOS_UPDATE_COPY);
		assert_values(&rig, rows[i].values);
		rig_fini(&rig);
	}
}

static void
op_seq_set(struct rig *rig, uint32_t seq)
{
	struct vos_cont *cont = rig->cont;

	vos_tx_begin(cont->pool);
	assert_int_equal(umem_tx_add(cont->pool->umem, &cont->df->op_seq, sizeof(seq)), 0);
	cont->df->op_seq = seq;
	assert_int_equal(vos_tx_end(cont->pool, NULL, 0), 0);
}

/** The receiver has reclaimed such a punch, and the source has not. The copy skips the value, because the receiver has it. */
static void
a_reclaimed_punch_returns_before_its_values(void **state)
{
	static const struct {
		const char *punched, *values;
	} rows[] = {{"1", "3--2"}, {"1x", "3-22"}, {"1xa", "3222"}};
	static const uint32_t op_seqs[] = {100, INT32_MAX, UINT32_MAX - 2, UINT32_MAX - 1};
	struct rig            rig;

	for (size_t k = 0; k < ARRAY_NR(op_seqs); k++) {
		for (size_t i = 0; i < ARRAY_NR(rows); i++) {
			rig_fill(&rig);
			op_seq_set(&rig, op_seqs[k]);
			value_put(&rig, "1xb", PUNCH, 0, "2"); /* A punch hides what its transaction wrote before. */
			path_punch(&rig, rows[i].punched, PUNCH, 0);
			value_put(&rig, "1xa", PUNCH, 0, "3");
			assert_int_equal(vos_aggregate(rig.cont, PUNCH + 1, NULL, NULL), 0);
			path_punch(&rig, rows[i].punched, PUNCH, VOS_UPDATE_COPY);
			assert_values(&rig, rows[i].values);
			assert_int_equal(vos_aggregate(rig.cont, PUNCH + 2, NULL, NULL), 0);
			rig_reopen(&rig);
			assert_values(&rig, rows[i].values);
			rig_fini(&rig);
		}
	}
}

/** Writes @text into the array "1xa" from @idx on, as a rebuild does. With @is_hole, it punches as many records. */
static void
extent_copy(struct rig *rig, daos_epoch_t epoch, uint64_t idx, const char *text, bool is_hole)
{
	daos_recx_t recx = {idx, strlen(text)};
	daos_key_t  dkey = key_of("x");
	daos_iod_t  iod = {
		 .iod_name = key_of("a"), .iod_type = DAOS_IOD_ARRAY, .iod_size = !is_hole, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t     iov = {.iov_buf = (void *)text, .iov_len = recx.rx_nr, .iov_buf_len = recx.rx_nr};
	d_sg_list_t sgl = {.sg_nr = !is_hole, .sg_iovs = &iov};

	assert_int_equal(vos_obj_update(rig->cont, oid_of("1"), epoch, VOS_UPDATE_COPY, &dkey, 1, &iod, &sgl), 0);
}

static void
assert_array(struct rig *rig, daos_epoch_t epoch, const char *expected)
{
	char        text[] = "---";
	daos_recx_t recx = {0, strlen(text)};
	daos_key_t  dkey = key_of("x");
	daos_iod_t  iod = {.iod_name = key_of("a"), .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t     iov = {.iov_buf = text, .iov_buf_len = recx.rx_nr};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	assert_int_equal(vos_obj_fetch(rig->cont, oid_of("1"), epoch, 0, &dkey, 1, &iod, &sgl), 0);
	for (uint64_t i = 0; i < recx.rx_nr; i++)
		if (text[i] == '\0')
			text[i] = '-';
	assert_string_equal(text, expected);
}

/** Snapshots keep an extent whose hole is reclaimed. A rebuild then brings a version from between the two. */
static void
a_copy_arrives_where_nothing_is_live(void **state)
{
	const daos_epoch_t snapshots[] = {FIRST, SECOND};
	struct rig         rig;

	rig_init(&rig, RIG_RAM, &small);
	assert_int_equal(vos_cont_set_snapshots(rig.cont, snapshots, ARRAY_NR(snapshots)), 0);
	extent_copy(&rig, FIRST, 0, "111", false);
	extent_copy(&rig, PUNCH, 0, "---", true);
	assert_int_equal(vos_aggregate(rig.cont, PUNCH + 1, NULL, NULL), 0);
	extent_copy(&rig, SECOND, 1, "2", false);
	extent_copy(&rig, PUNCH, 1, "-", true);
	assert_array(&rig, FIRST, "111");
	assert_array(&rig, SECOND, "121");
	assert_array(&rig, 100, "---");
	path_discard(&rig, "1xa", VOS_SURPLUS_VALUES, PUNCH, PUNCH);
	assert_array(&rig, 100, "-2-");
	rig_fini(&rig);
}

/** The newest value is reclaimed, and a snapshot keeps an older one. A rebuild then brings a still older one. */
static void
a_copied_value_stays_below_a_kept_one(void **state)
{
	struct rig rig;

	rig_init(&rig, RIG_RAM, &small);
	assert_int_equal(vos_cont_set_snapshots(rig.cont, &(daos_epoch_t){100}, 1), 0);
	value_put(&rig, "1xa", SECOND, 0, "2");
	value_put(&rig, "1xa", 110, 0, "3");
	path_punch(&rig, "1xa", 120, 0);
	assert_int_equal(vos_aggregate(rig.cont, 130, NULL, NULL), 0);
	value_put(&rig, "1xa", FIRST, VOS_UPDATE_COPY, "1");
	assert_values(&rig, "2---");
	rig_fini(&rig);
}

static int
group_run(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_named_versions_go),
		cmocka_unit_test(aggregated_versions_go_too),
		cmocka_unit_test(prepared_writes_stay),
		cmocka_unit_test(a_copied_punch_is_not_repeated),
		cmocka_unit_test(a_reclaimed_punch_returns_before_its_values),
		cmocka_unit_test(a_copy_arrives_where_nothing_is_live),
		cmocka_unit_test(a_copied_value_stays_below_a_kept_one),
	};

	return cmocka_run_group_tests_name("vos/surplus", tests, NULL, NULL);
}

int
main(void)
{
	return vos_test_run(group_run);
}
