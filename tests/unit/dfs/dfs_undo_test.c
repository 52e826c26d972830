/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_undo.h>. tests/system/test_undo.py compares whole trees. */
#include <errno.h>
#include <string.h>
#include <unistd.h>
#include <daos_undo.h>
#include "dfs_mounted.h"

static struct daos_undo
undo_to_present(void)
{
	struct daos_moment marked, found;

	assert_int_equal(daos_cont_mark_moment(m.coh, &marked), 0);
	assert_int_equal(daos_cont_resolve_moment(m.coh, marked.dm_name, &found), 0);
	assert_int_equal(found.dm_epoch, marked.dm_epoch);
	return (struct daos_undo){.du_epoch = found.dm_epoch};
}

static void
stop_at_a_file(enum daos_undo_action action, const void *name, size_t name_len, int error, void *stop)
{
	*(int *)stop = action == DAOS_UNDO_REPLACED;
}

static void
stop_at_a_removal(enum daos_undo_action action, const void *name, size_t name_len, int error, void *stop)
{
	*(int *)stop |= action == DAOS_UNDO_REMOVED;
}

static void
a_canceled_undo_continues(void **state)
{
	static const char *const paths[] = {"/a", "/b", "/c"};
	struct daos_undo         undo;
	int                      stop = 0;

	for (int i = 0; i < 3; i++) {
		mounted_make(paths[i], S_IFREG | 0600, NULL);
		mounted_write(paths[i], "old");
	}
	undo = undo_to_present();
	for (int i = 0; i < 3; i++)
		mounted_write(paths[i], "new");
	undo.du_report = stop_at_a_file;
	undo.du_stop = undo.du_arg = &stop;
	assert_int_equal(dfs_undo(m.fs, "/", &undo), ECANCELED);
	assert_int_equal(undo.du_counts[DAOS_UNDO_REPLACED], 1);
	undo.du_stop = NULL;
	assert_int_equal(dfs_undo(m.fs, "/", &undo), 0);
	assert_int_equal(undo.du_counts[DAOS_UNDO_REPLACED], 3);
	assert_int_equal(dfs_undo(m.fs, "/a", &(struct daos_undo){.du_epoch = undo.du_before.dm_epoch}), 0);
	assert_string_equal(mounted_read("/a"), "new");
	assert_string_equal(mounted_read("/b"), "old");
}

static void
a_name_that_changed_its_type_loses_no_later_data(void **state)
{
	struct daos_undo undo;
	int              stop = 0;

	mounted_make("/types", S_IFDIR | 0700, NULL);
	mounted_make("/types/was-dir", S_IFDIR | 0700, NULL);
	mounted_make("/types/was-file", S_IFREG | 0600, NULL);
	mounted_make("/types/changed", S_IFREG | 0600, NULL);
	undo = undo_to_present();
	mounted_remove("/types/was-dir");
	mounted_remove("/types/was-file");
	mounted_make("/types/was-dir", S_IFREG | 0600, NULL);
	mounted_write("/types/was-dir", "later");
	mounted_make("/types/was-file", S_IFDIR | 0700, NULL);
	mounted_make("/types/was-file/later", S_IFREG | 0600, NULL);
	mounted_write("/types/changed", "new");

	undo.du_flags = DAOS_UNDO_KEEP_NEW;
	assert_int_equal(dfs_undo(m.fs, "/types/was-dir", &undo), EEXIST);
	assert_string_equal(mounted_read("/types/was-dir"), "later");
	mounted_remove("/types/was-dir");

	undo.du_flags = 0;
	undo.du_report = stop_at_a_removal;
	undo.du_stop = undo.du_arg = &stop;
	(void)!dfs_undo(m.fs, "/types", &undo);
	assert_true(stop);
	assert_string_equal(mounted_read("/types/changed"), ""); /* Removals come last. */
	assert_int_equal(dfs_sys_access(m.sys, "/types/was-dir", F_OK, 0), 0);
	undo.du_stop = NULL;
	assert_int_equal(dfs_undo(m.fs, "/types", &undo), 0);
	assert_string_equal(mounted_read("/types/was-file"), "");
}

static void
bad_arguments_are_refused(void **state)
{
	struct daos_undo undo = undo_to_present();

	assert_int_equal(dfs_undo(m.fs, "", &undo), EINVAL);
	assert_int_equal(dfs_undo(m.fs, "/..", &undo), EINVAL);
	assert_int_equal(dfs_undo(m.fs, "/no/such", &undo), ENODATA);
	assert_int_equal(dfs_undo(m.fs, "/", &(struct daos_undo){0}), EINVAL);
	assert_int_equal(dfs_undo(m.fs, "/", &(struct daos_undo){.du_epoch = 1}), ESTALE);
	assert_int_equal(dfs_undo(m.fs, "/", &(struct daos_undo){.du_epoch = undo.du_epoch, .du_flags = 64}), EINVAL);
}

static void
destroy_the_past(enum daos_undo_action action, const void *name, size_t name_len, int error, void *arg)
{
	const struct daos_undo *undo = arg;

	assert_int_equal(action, DAOS_UNDO_RECREATED);
	assert_int_equal(daos_cont_destroy_snap(m.coh, (daos_epoch_range_t){undo->du_epoch, undo->du_epoch}, NULL), 0);
}

static void
a_state_that_is_gone_removes_nothing(void **state)
{
	struct daos_undo undo;

	mounted_make("/gone", S_IFREG | 0600, NULL);
	undo = undo_to_present();
	mounted_remove("/gone");
	undo.du_flags = DAOS_UNDO_KEEP_NEW;
	undo.du_report = destroy_the_past;
	undo.du_arg = &undo;
	assert_int_equal(dfs_undo(m.fs, "/gone", &undo), 0);
	undo.du_flags = DAOS_UNDO_MAY_REMOVE;
	assert_int_equal(dfs_undo(m.fs, "/gone", &undo), ESTALE);
}

/** Writes or reads one record at @index of an array, or a single value if @index is negative. Returns the size of the record. */
static size_t
transfer_record(daos_handle_t oh, bool writes, char *akey, int index, void *buf, size_t bytes)
{
	daos_recx_t recx = {index, 1};
	daos_iod_t  iod = {.iod_name = {akey, 1, 1}, .iod_size = bytes, .iod_nr = 1, .iod_recxs = index < 0 ? NULL : &recx};
	d_iov_t     dkey = {"d", 1, 1}, iov = {buf, bytes, bytes};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	iod.iod_type = index < 0 ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY;
	if (writes)
		assert_int_equal(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL), 0);
	else
		assert_int_equal(daos_obj_fetch(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL, NULL), 0);
	return iod.iod_size;
}

static void
akeys_get_their_shape_back(void **state)
{
	static char      large[33 << 20]; /* more than a transaction takes */
	daos_obj_id_t    oid = {.lo = 1000};
	char             text[8] = "";
	struct daos_undo undo;
	daos_handle_t    oh;

	assert_int_equal(daos_obj_generate_oid(m.coh, &oid, DAOS_OT_MULTI_HASHED, OC_S1, 0, 0), 0);
	assert_int_equal(daos_obj_open(m.coh, oid, DAOS_OO_RW, &oh, NULL), 0);
	transfer_record(oh, true, "a", 5, "old", 4);
	transfer_record(oh, true, "l", -1, large, sizeof(large));
	undo = undo_to_present();
	assert_int_equal(daos_obj_punch_akeys(oh, DAOS_TX_NONE, 0, &(d_iov_t){"d", 1, 1}, 1, &(d_iov_t){"a", 1, 1}, NULL), 0);
	transfer_record(oh, true, "a", 9, "longer", 7);
	transfer_record(oh, true, "n", -1, "new", 4);
	assert_int_equal(daos_obj_undo(m.coh, oid, NULL, &undo), 0);
	assert_int_equal(undo.du_bytes, 4);
	transfer_record(oh, false, "a", 9, text, 4);
	assert_string_equal(text, "");
	transfer_record(oh, false, "a", 5, text, 4);
	assert_string_equal(text, "old");
	assert_int_equal(transfer_record(oh, false, "n", -1, text, 4), 0);
	transfer_record(oh, true, "l", -1, "short", 6);
	assert_int_equal(daos_obj_undo(m.coh, oid, NULL, &undo), 0);
	assert_int_equal(transfer_record(oh, false, "l", -1, large, sizeof(large)), sizeof(large));
	assert_int_equal(daos_obj_undo(m.coh, oid, &(d_iov_t){"x", 1, 1}, &undo), -DER_NONEXIST);
	assert_int_equal(daos_obj_close(oh, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_canceled_undo_continues),  cmocka_unit_test(a_name_that_changed_its_type_loses_no_later_data),
		cmocka_unit_test(bad_arguments_are_refused),  cmocka_unit_test(a_state_that_is_gone_removes_nothing),
		cmocka_unit_test(akeys_get_their_shape_back),
	};

	return cmocka_run_group_tests_name("dfs undo", tests, mounted_start, mounted_stop);
}
