/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which pins keep a moment that leaves the history. tests/system/test_pins.py has the full pools. */
#include <fcntl.h>
#include <daos_undo.h>
#include "client/client_history.h"
#include "dfs_mounted.h"

static void
set_props(const char *text)
{
	daos_prop_t *props = tc_props(text);

	assert_int_equal(daos_cont_set_prop(m.coh, props, NULL), 0);
	daos_prop_free(props);
}

static struct daos_moment
new_moment(void)
{
	struct daos_moment moment;

	set_props("history:1d,history_daily:9d");
	do
		assert_int_equal(daos_cont_mark_moment(m.coh, &moment), 0);
	while (moment.dm_time % 86400 == 0);
	assert_int_equal(moment.dm_kind, DAOS_MOMENT_EXACT);
	return moment;
}

/** All seconds leave the history at once, but for midnights. */
static void
drop_seconds(void)
{
	set_props("history:off");
}

static bool
is_kept(const struct daos_moment *moment)
{
	daos_epoch_t epoch = 0;

	return daos_cont_find_moment(m.coh, moment->dm_time, &epoch, NULL) == 0 && epoch == moment->dm_epoch;
}

static void
a_moment_stays_until_its_last_reader_ends(void **state)
{
	struct daos_moment moment;
	struct stat        st;
	uint64_t           pin;
	dfs_t             *past;

	mounted_make("/file", S_IFREG | 0600, NULL);
	moment = new_moment();
	mounted_remove("/file");
	assert_int_equal(daos_cont_pin_moment(m.coh, moment.dm_epoch, &pin), 0);
	assert_int_equal(dfs_mount_snap(m.poh, m.coh, O_RDONLY, moment.dm_epoch, NULL, &past), 0);
	drop_seconds();
	assert_int_equal(daos_cont_unpin_moment(m.coh, pin), 0);
	assert_int_equal(dfs_stat(past, NULL, "file", &st), 0);
	assert_true(is_kept(&moment));
	assert_int_equal(dfs_umount(past), 0);
	assert_false(is_kept(&moment));
	assert_int_equal(daos_cont_pin_moment(m.coh, moment.dm_epoch, &pin), -DER_NONEXIST);
	assert_int_equal(daos_cont_snapshot_moment(m.coh, moment.dm_epoch, NULL), -DER_NONEXIST);
}

static void
pins_end_with_their_handle_or_their_time(void **state)
{
	struct daos_moment moment = new_moment();
	daos_cont_info_t   info;
	daos_handle_t      coh;
	uint64_t           pin;
	char               name[DAOS_UUID_STR_SIZE];

	assert_int_equal(daos_cont_query(m.coh, &info, NULL, NULL), 0);
	uuid_unparse(info.ci_uuid, name);
	assert_int_equal(daos_cont_open(m.poh, name, DAOS_COO_RO, &coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_pin_moment(coh, moment.dm_epoch, &pin), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(client_pin_request((struct dc_cont_pin_args){m.coh, CONT_PIN_READ, .seconds = 1, moment.dm_epoch, 7}), 0);
	new_moment(); /* Two further seconds begin. */
	new_moment();
	drop_seconds();
	assert_false(is_kept(&moment));
}

static void
the_snapshot_of_a_user_outlives_readers_and_undos(void **state)
{
	struct daos_moment moment = new_moment();
	uint64_t           pin;

	assert_int_equal(daos_cont_pin_moment(m.coh, moment.dm_epoch, &pin), 0);
	drop_seconds();
	assert_int_equal(daos_cont_snapshot_moment(m.coh, moment.dm_epoch, "a/b"), -DER_INVAL);
	assert_int_equal(daos_cont_snapshot_moment(m.coh, moment.dm_epoch, "mine"), 0);
	assert_int_equal(daos_cont_unpin_moment(m.coh, pin), 0);
	assert_int_equal(dfs_undo(m.fs, "/", &(struct daos_undo){.du_epoch = moment.dm_epoch}), 0);
	assert_true(is_kept(&moment));
}

static void
set_owner_entry(const char *entry)
{
	struct daos_acl *acl;

	assert_int_equal(daos_acl_from_strs(&entry, 1, &acl), 0);
	assert_int_equal(daos_cont_update_acl(m.coh, acl, NULL), 0);
	daos_acl_free(acl);
}

static void
a_user_who_may_not_write_reads_without_a_pin(void **state)
{
	struct daos_moment moment = new_moment();
	uint64_t           pin;
	dfs_t             *past;

	set_owner_entry("A::OWNER@:rt");
	assert_int_equal(daos_cont_pin_moment(m.coh, moment.dm_epoch, &pin), -DER_NO_PERM);
	assert_int_equal(dfs_mount_snap(m.poh, m.coh, O_RDONLY, moment.dm_epoch, NULL, &past), 0);
	drop_seconds();
	assert_false(is_kept(&moment));
	assert_int_equal(dfs_umount(past), 0);
	set_owner_entry("A::OWNER@:rwdtTaAo");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_moment_stays_until_its_last_reader_ends),
		cmocka_unit_test(pins_end_with_their_handle_or_their_time),
		cmocka_unit_test(the_snapshot_of_a_user_outlives_readers_and_undos),
		cmocka_unit_test(a_user_who_may_not_write_reads_without_a_pin),
	};

	return cmocka_run_group_tests_name("dfs pins", tests, mounted_start, mounted_stop);
}
