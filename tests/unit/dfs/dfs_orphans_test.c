/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files without a name stay while a session has them open, and are freed afterwards. */
#include "dfs_mounted.h"

#include <daos_fs_quota.h>
#include <daos_fs_session.h>
#include "client/client_array.h"
#include "container/cont_notice.h"
#include "container/cont_session.h"
#include "dfs/dir/dfs_listing.h"
#include "dfs/names/dfs_item.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/session/session_internal.h"
#include "platform/platform.h"
#include "tse/tse.h"

#define OK(call) assert_int_equal(call, 0)

static uint32_t ask_nr;
static bool     is_silent; /* some client does not respond */
static void (*before_ask)(void), (*after_ask)(void);

static void
run_once(void (**hook)(void))
{
	void (*fn)(void) = *hook;

	*hook = NULL;
	if (fn != NULL)
		fn();
}

typeof(dfs_session_find_open) __wrap_dfs_session_find_open, __real_dfs_session_find_open;

int
__wrap_dfs_session_find_open(dfs_t *dfs, const uint64_t *inos, uint32_t nr, bool *ret_is_open)
{
	int rc;

	ask_nr++;
	run_once(&before_ask);
	rc = is_silent ? EAGAIN : __real_dfs_session_find_open(dfs, inos, nr, ret_is_open);
	run_once(&after_ask);
	return rc;
}

static _Atomic bool          has_no_leader, loses_joins;
static thread_local uint32_t own_request_nr;

typeof(dc_cont_session) __wrap_dc_cont_session, __real_dc_cont_session;

int
__wrap_dc_cont_session(tse_task_t *task)
{
	const struct dc_cont_session_args *args = dc_task_get_args(task);

	own_request_nr++;
	if (!has_no_leader && !(loses_joins && args->in->step == CONT_SESSION_JOIN))
		return __real_dc_cont_session(task);
	dfs_pause(100 * NSEC_PER_MSEC);
	tse_task_complete(task, -DER_TIMEDOUT);
	return -DER_TIMEDOUT;
}

static dfs_t     *user; /* a mount with a session */
static dfs_obj_t *file; /* open there */

static void
user_mount(void)
{
	daos_handle_t coh;

	OK(daos_cont_open(m.poh, "cont", DAOS_COO_RW, &coh, NULL, NULL));
	OK(dfs_mount(m.poh, coh, O_RDWR, &user));
}

static void
user_start(void)
{
	user_mount();
	OK(dfs_session_start(user, &(struct dfs_session_conf){0}));
}

static void
mount_close(dfs_t *dfs)
{
	daos_handle_t coh = dfs->coh;

	OK(dfs_umount(dfs));
	OK(daos_cont_close(coh, NULL));
}

static void
user_stop(void)
{
	OK(dfs_release(file));
	mount_close(user);
}

static daos_size_t
stored_bytes(daos_obj_id_t oid)
{
	daos_size_t bytes;

	OK(dfs_get_size_by_oid(m.fs, oid, 0, &bytes));
	return bytes;
}

static int
count_one(void *nr, const struct dfs_gone *orphan)
{
	++*(uint32_t *)nr;
	return 0;
}

static uint32_t
orphan_nr_after_search(void)
{
	uint32_t nr = 0;

	OK(dfs_reap_all(m.fs));
	for (uint32_t part = 0; part < DFS_ORPHAN_PART_NR; part++)
		OK(dfs_orphans_each(m.fs, part, DAOS_EQ_WAIT, count_one, &nr));
	return nr;
}

static daos_obj_id_t
file_make(const char *name, daos_size_t bytes)
{
	daos_obj_id_t oid;
	dfs_obj_t    *obj;

	OK(dfs_open(m.fs, NULL, name, S_IFREG | 0600, O_CREAT | O_RDWR, 0, 0, NULL, &obj));
	OK(dfs_extend(m.fs, obj, bytes));
	oid = obj->oid;
	OK(dfs_release(obj));
	return oid;
}

/* ---- removed files ---- */

enum name_loss { LOSS_BY_UNLINK, LOSS_BY_REPLACING, LOSS_AFTER_RENAME, LOSS_OF_TWO_LINKS };

static void
name_lose(enum name_loss how)
{
	if (how == LOSS_BY_REPLACING) {
		file_make("g", 1);
		OK(dfs_move(m.fs, NULL, "g", NULL, "f", NULL));
	} else if (how == LOSS_AFTER_RENAME) {
		OK(dfs_move(m.fs, NULL, "f", NULL, "g", NULL));
	} else if (how == LOSS_OF_TWO_LINKS) {
		OK(dfs_hard_link(user, file, NULL, "g"));
		mounted_remove("/g");
	}
	OK(dfs_remove(m.fs, NULL, how == LOSS_AFTER_RENAME ? "g" : "f", false, NULL));
}

static void
an_open_file_outlives_its_names(void **state)
{
	for (enum name_loss how = LOSS_BY_UNLINK; how <= LOSS_OF_TWO_LINKS; how++) {
		daos_obj_id_t oid = file_make("f", 4);
		struct stat   st = {.st_mode = 0640};
		char          value[4];

		user_start();
		OK(dfs_lookup_rel(user, NULL, "f", O_RDWR, &file, NULL, NULL));
		OK(dfs_session_pin(file));
		OK(dfs_setxattr(user, file, "user.a", "1", 1, 0));
		name_lose(how);
		assert_int_equal(orphan_nr_after_search(), 1);
		OK(dfs_osetattr(user, file, &st, DFS_SET_ATTR_MODE));
		OK(dfs_ostat(user, file, &st));
		assert_true(st.st_nlink == 0 && st.st_size == 4 && st.st_mode == (S_IFREG | 0640));
		OK(dfs_getxattr(user, file, "user.a", value, &(daos_size_t){sizeof(value)}));
		assert_int_equal(dfs_hard_link(user, file, NULL, "back"), ENOENT);
		dfs_session_unpin(file);
		user_stop();
		assert_int_equal(stored_bytes(oid), 0); /* the last user has freed it */
		assert_int_equal(dfs_row_remove(m.fs, DFS_ROW_PLACE, dfs_oid2ino(oid)), ENOENT);
		assert_int_equal(orphan_nr_after_search(), 0);
	}
}

static void
small_files_share_a_request_and_a_large_one_does_not_wait(void **state)
{
	daos_obj_id_t large = file_make("large", 1u << 30);
	uint64_t      begin_ns = plat_now_ns();

	ask_nr = 0;
	for (uint32_t i = 0; i < 100; i++) {
		file_make("f", 1);
		OK(dfs_remove(m.fs, NULL, "f", false, NULL));
	}
	assert_in_range(ask_nr, 0, 6 + (plat_now_ns() - begin_ns) / NSEC_PER_SEC);
	OK(dfs_remove(m.fs, NULL, "large", false, NULL));
	assert_int_equal(stored_bytes(large), 0);
}

static void
a_search_frees_what_a_crash_has_left_once_all_clients_respond(void **state)
{
	daos_obj_id_t oid = file_make("f", 4);

	OK(dfs_unlink(m.fs, NULL, "f", 0, &(struct dfs_gone){0}));
	is_silent = true;
	assert_int_equal(dfs_reap_all(m.fs), EAGAIN);
	is_silent = false;
	assert_int_equal(stored_bytes(oid), 4);
	assert_int_equal(orphan_nr_after_search(), 0);
	assert_int_equal(stored_bytes(oid), 0);
}

static void
a_file_that_was_taken_for_small_is_freed_whole(void **state)
{
	daos_obj_id_t   oid = file_make("f", 1u << 30);
	struct dfs_gone gone;

	assert_true(stored_bytes(client_array_tail_of(oid)) > 0);
	OK(dfs_unlink(m.fs, NULL, "f", 0, &gone));
	gone.bytes = 1;
	OK(dfs_gone_destroy(m.fs, &gone));
	assert_int_equal(orphan_nr_after_search(), 0);
	assert_true(stored_bytes(oid) == 0 && stored_bytes(client_array_tail_of(oid)) == 0);
}

/** The queue of a reaper is that wrong after a rollback. */
static void
only_a_file_on_the_list_is_freed(void **state)
{
	struct dfs_gone named = dfs_gone_of(&(struct dfs_entry){.mode = S_IFREG, .oid = file_make("named", 4)});
	daos_obj_id_t   removed = file_make("f", 4);

	is_silent = true; /* so that both are in one round */
	OK(dfs_gone_destroy(m.fs, &named));
	OK(dfs_remove(m.fs, NULL, "f", false, NULL));
	is_silent = false;
	assert_int_equal(orphan_nr_after_search(), 0);
	assert_true(stored_bytes(named.oid) == 4 && stored_bytes(removed) == 0);
}

static void
a_file_that_release_3_holds_is_left_to_it(void **state)
{
	for (int has_link = 0; has_link < 2; has_link++) {
		daos_obj_id_t oid = file_make("f", 4);
		struct stat   st;

		OK(dfs_entry_change_tx(m.fs->root.oh, DAOS_TX_NONE, "f", DFS_FIELD(SIZE), &(struct dfs_entry){.size = 0x400}));
		OK(dfs_lookup_rel(m.fs, NULL, "f", O_RDWR, &file, NULL, NULL));
		if (has_link) {
			OK(dfs_hard_link(m.fs, file, NULL, "g"));
			OK(dfs_remove(m.fs, NULL, "g", false, NULL));
		}
		OK(dfs_remove(m.fs, NULL, "f", false, NULL));
		assert_int_equal(orphan_nr_after_search(), 0);
		OK(dfs_ostat(m.fs, file, &st));
		assert_true(st.st_nlink == 0 && st.st_size == 4);
		OK(dfs_release(file));
		OK(dfs_cont_check(m.poh, "cont", DFS_CHECK_REMOVE, NULL)); /* that mount has crashed */
		assert_int_equal(stored_bytes(oid), 0);
	}
}

/** The reaper has seen the files empty, but one is written before it is closed. */
static void
a_late_write_to_an_empty_orphan_is_freed(void **state)
{
	daos_obj_id_t oid = {0};

	user_start();
	is_silent = true; /* so that all are in one round */
	for (int i = 0; i < 8; i++) {
		oid = file_make("f", 0);
		if (i == 7)
			OK(dfs_lookup_rel(user, NULL, "f", O_RDWR, &file, NULL, NULL));
		OK(dfs_remove(m.fs, NULL, "f", false, NULL));
	}
	OK(dfs_extend(user, file, 4));
	user_stop();
	is_silent = false;
	assert_int_equal(orphan_nr_after_search(), 0);
	assert_int_equal(stored_bytes(oid), 0);
}

static void
an_exempt_job_asks_again_once_a_session_begins(void **state)
{
	for (int restarts = 0; restarts < 2; restarts++) {
		daos_obj_id_t oid;
		struct stat   st;
		dfs_t        *job;

		user_mount();
		job = user;
		own_request_nr = 0;
		for (int i = 0; i < 20; i++) {
			oid = file_make("f", 4);
			OK(dfs_remove(job, NULL, "f", false, NULL));
			assert_int_equal(stored_bytes(oid), 0);
		}
		assert_int_equal(own_request_nr, 2);
		if (restarts) {
			tc_engine_stop(m.tc, 0);
			tc_engine_start(m.tc, 0);
		}
		oid = file_make("f", 4);
		OK(dfs_stat(job, NULL, "f", &st)); /* the engine has the job's handle */
		user_start();
		OK(dfs_lookup_rel(user, NULL, "f", O_RDWR, &file, NULL, NULL));
		OK(dfs_keep_open(file));
		OK(dfs_remove(job, NULL, "f", false, NULL));
		mount_close(job);
		assert_int_equal(orphan_nr_after_search(), 1);
		OK(dfs_ostat(user, file, &st));
		assert_true(st.st_nlink == 0 && st.st_size == 4);
		user_stop();
		assert_int_equal(stored_bytes(oid), 0);
	}
}

/* ---- a rollback through the remover's handle ---- */

static daos_epoch_t snapshot;
static uint32_t     rollback_in; /* steps; each commit has one before it and one after it. 0: no rollback is planned */

static void
rollback_step(void)
{
	if (rollback_in > 0 && --rollback_in == 0)
		OK(daos_cont_rollback(user->coh, snapshot, NULL));
}

typeof(daos_tx_commit) __wrap_daos_tx_commit, __real_daos_tx_commit;

int
__wrap_daos_tx_commit(daos_handle_t th, daos_event_t *ev)
{
	int rc;

	rollback_step();
	rc = __real_daos_tx_commit(th, ev);
	rollback_step();
	return rc;
}

enum removal { REMOVAL_LISTED, REMOVAL_EXEMPT, REMOVAL_LISTED_LATE, REMOVAL_UNLISTED, REMOVAL_BY_RENAME, REMOVAL_OF_DIRECTORY };

static void
user_file_make(dfs_obj_t *dir, const char *name, daos_size_t bytes)
{
	OK(dfs_open(user, dir, name, S_IFREG | 0600, O_CREAT | O_RDWR, 0, 0, NULL, &file));
	OK(dfs_extend(user, file, bytes));
	OK(dfs_release(file));
}

static bool has_quota;

/** The report also has the directories above, which have no limit. */
static int
quota_copy(const dfs_quota_t *quota, void *ret_quota)
{
	if (quota->dq_files_limit != DFS_QUOTA_NONE)
		*(dfs_quota_t *)ret_quota = *quota;
	return 0;
}

/** A directory has a quota of its own, which its removal ends. */
static dfs_quota_owner_t
quota_owner_of(enum removal how)
{
	return (dfs_quota_owner_t){.dqo_kind = DFS_QUOTA_DIR, .dqo_path = how == REMOVAL_OF_DIRECTORY ? "/kept" : "/"};
}

static dfs_quota_t
quota_of(enum removal how)
{
	dfs_quota_owner_t owner = quota_owner_of(how);
	dfs_quota_t       quota = {0};

	OK(dfs_quota_report(user, &owner, quota_copy, &quota));
	return quota;
}

static void
quota_check(enum removal how, uint32_t step)
{
	dfs_quota_t kept = quota_of(how), counted;

	OK(dfs_quota_recount(user));
	counted = quota_of(how);
	if (kept.dq_files != counted.dq_files || kept.dq_bytes != counted.dq_bytes || kept.dq_files_limit != 100)
		fail_msg("removal %d, step %u: the quota has %ju of %ju files, and the limit %ju", how, step,
			 (uintmax_t)kept.dq_files, (uintmax_t)counted.dq_files, (uintmax_t)kept.dq_files_limit);
}

/** The snapshot has "kept". Afterwards that is named "f", in place of another file, and is empty if it is a directory. */
static void
removal_prepare(enum removal how, daos_size_t bytes)
{
	dfs_obj_t *dir = NULL;

	if (how == REMOVAL_OF_DIRECTORY)
		OK(dfs_open(user, NULL, "kept", S_IFDIR | 0700, O_CREAT | O_RDWR, 0, 0, NULL, &dir));
	user_file_make(dir, "kept", bytes);
	user_file_make(NULL, "f", 1);
	user_file_make(NULL, "g", 1);
	if (has_quota) {
		dfs_quota_owner_t owner = quota_owner_of(how);

		OK(dfs_quota_set(user, &owner, DFS_QUOTA_NONE, 100));
	}
	OK(daos_cont_create_snap(user->coh, &snapshot, NULL, NULL));
	OK(dfs_move(user, NULL, "f", NULL, "aside", NULL));
	OK(dfs_move(user, NULL, "kept", NULL, "f", NULL));
	if (dir != NULL) {
		OK(dfs_remove(user, dir, "kept", false, NULL));
		OK(dfs_release(dir));
	}
	if (how == REMOVAL_EXEMPT || how == REMOVAL_LISTED_LATE) {
		OK(dfs_remove(user, NULL, "aside", false, NULL));
		assert_true(dfs_reaper_is_exempt(user));
	}
	if (how == REMOVAL_LISTED_LATE)
		OK(client_run(dc_cont_notify, &user->coh, sizeof(user->coh), NULL));
	if (how == REMOVAL_UNLISTED)
		dfs_orphans_note_full(user);
}

/** Returns false if the removal has fewer steps. */
static bool
removal_roll_back(enum removal how, daos_size_t bytes, uint32_t step)
{
	daos_handle_t coh;
	struct stat   st;
	bool          has_step;

	OK(dfs_cont_create_with_label(m.poh, "rolled", NULL, NULL, &coh, &user));
	removal_prepare(how, bytes);
	rollback_in = step;
	OK(how == REMOVAL_BY_RENAME ? dfs_move(user, NULL, "g", NULL, "f", NULL) : dfs_remove(user, NULL, "f", true, NULL));
	OK(dfs_reap_all(user));
	has_step = rollback_in == 0;
	rollback_in = !has_step;
	rollback_step();
	OK(dfs_lookup(user, how == REMOVAL_OF_DIRECTORY ? "/kept/kept" : "/kept", O_RDONLY, &file, NULL, &st));
	if ((daos_size_t)st.st_size != bytes)
		fail_msg("removal %d, step %u: %jd of %ju bytes are left", how, step, (intmax_t)st.st_size, (uintmax_t)bytes);
	if (has_quota)
		quota_check(how, step);
	OK(dfs_remove(user, NULL, "kept", true, NULL)); /* A removal after the rollback frees its file. */
	OK(dfs_reap_all(user));
	OK(dfs_get_size_by_oid(user, file->oid, 0, &bytes));
	assert_int_equal(bytes, 0);
	user_stop();
	OK(daos_cont_destroy(m.poh, "rolled", false, NULL));
	return has_step;
}

static void
a_rollback_at_any_step_of_a_removal_restores_the_whole_file(void **state)
{
	for (enum removal how = REMOVAL_LISTED; how <= REMOVAL_OF_DIRECTORY; how++) {
		uint32_t step = 1;

		while (removal_roll_back(how, 4, step))
			(void)removal_roll_back(how, 1u << 30, step++);
		assert_true(step > 2);
	}
}

static void
a_rollback_at_any_step_of_a_removal_restores_the_quota(void **state)
{
	static const enum removal removals[] = {REMOVAL_LISTED, REMOVAL_UNLISTED, REMOVAL_BY_RENAME, REMOVAL_OF_DIRECTORY};

	has_quota = true;
	for (size_t i = 0; i < ARRAY_NR(removals); i++) /* With quotas, each removal uses the list of orphans. */
		for (uint32_t step = 1; removal_roll_back(removals[i], 4, step); step++)
			;
	has_quota = false;
}

/* ---- sessions ---- */

static void
only_the_first_reader_waits_for_a_leader(void **state)
{
	int rc;

	file_make("read", 4);
	user_mount();
	OK(dfs_lookup_rel(user, NULL, "read", O_RDONLY, &file, NULL, NULL));
	has_no_leader = true;
	assert_int_equal(dfs_keep_open(file), EAGAIN);
	own_request_nr = 0;
	assert_int_equal(dfs_keep_open(file), EAGAIN);
	assert_int_equal(own_request_nr, 0);
	has_no_leader = false;
	while ((rc = dfs_keep_open(file)) == EAGAIN)
		dfs_pause(10 * NSEC_PER_MSEC);
	OK(rc);
	user_stop();
}

static void
a_copy_of_a_freed_file_cannot_be_kept(void **state)
{
	daos_obj_id_t oid = file_make("copied", 4);
	dfs_obj_t    *copy;

	user_mount();
	OK(dfs_lookup_rel(user, NULL, "copied", O_RDWR, &file, NULL, NULL));
	OK(dfs_remove(m.fs, NULL, "copied", false, NULL));
	assert_true(orphan_nr_after_search() == 0 && stored_bytes(oid) == 0);
	OK(dfs_session_start(user, &(struct dfs_session_conf){0}));
	OK(dfs_dup(user, file, O_RDWR, &copy));
	assert_int_equal(dfs_keep_open(copy), ESTALE);
	OK(dfs_release(copy));
	user_stop();
}

static thread_local void (*after_fetch)(void);

typeof(daos_obj_fetch) __wrap_daos_obj_fetch, __real_daos_obj_fetch;

int
__wrap_daos_obj_fetch(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey, unsigned int nr, daos_iod_t *iods,
		      d_sg_list_t *sgls, daos_iom_t *ioms, daos_event_t *ev)
{
	int rc = __real_daos_obj_fetch(oh, th, flags, dkey, nr, iods, sgls, ioms, ev);

	run_once(&after_fetch);
	return rc;
}

/** Answers about other numbers then take all slots in the session's memory. */
static void
free_and_forget(void)
{
	OK(dfs_remove(m.fs, NULL, "f", false, NULL));
	assert_int_equal(orphan_nr_after_search(), 0);
	for (uint64_t number = 1; number <= 16 * SESSION_RELEASE_NR; number++)
		session_pins_answer(user->session, &(struct crt_u64_array){.nr = 1, .v = (uint64_t[]){number}});
}

enum lookup { LOOKUP_BY_PATH, LOOKUP_BY_NAME, LOOKUP_OF_ITEM, LOOKUP_BY_LISTING };

/** @meanwhile runs when the engine has read the entry. */
static void
user_look_up(enum lookup how, void (*meanwhile)(void))
{
	struct dfs_listing *page;
	struct dfs_item     item;

	after_fetch = meanwhile;
	if (how == LOOKUP_BY_PATH) {
		OK(dfs_lookup(user, "/f", O_RDONLY, &file, NULL, NULL));
	} else if (how == LOOKUP_BY_NAME) {
		OK(dfs_lookup_rel(user, NULL, "f", O_RDONLY, &file, NULL, NULL));
	} else if (how == LOOKUP_OF_ITEM) {
		OK(dfs_item_open(user, NULL, NULL, "f", NULL, &item));
		OK(dfs_dup(user, item.obj, O_RDONLY, &file));
		dfs_item_close(&item);
	} else {
		OK(dfs_listing_read_name(&user->root, "f", &page));
		run_once(&after_fetch);
		OK(dfs_listed_open(&user->root, page->names, O_RDONLY, &file, &(struct stat){0}));
		dfs_listing_free(page);
	}
	assert_null(after_fetch);
}

static void
refuse_request(void)
{
	fail_msg("the pin of a file that was just looked up has fetched its entry");
}

static void
a_file_that_is_freed_during_its_lookup_cannot_be_kept(void **state)
{
	/* Engines cannot read sealed entries, so they refuse a listing with attributes. */
	enum lookup last = tc_env_props() == NULL ? LOOKUP_BY_LISTING : LOOKUP_OF_ITEM;

	user_start();
	for (enum lookup how = LOOKUP_BY_PATH; how <= last; how++) {
		file_make("f", 4);
		user_look_up(how, NULL);
		after_fetch = refuse_request;
		OK(dfs_keep_open(file));
		OK(dfs_release(file));
		user_look_up(how, free_and_forget);
		assert_int_equal(dfs_keep_open(file), ESTALE);
		OK(dfs_release(file));
	}
	mount_close(user);
}

static void
a_kept_file_gives_errors_if_it_was_freed_during_a_silence(void **state)
{
	d_iov_t     iov = {(char[1]){0}, 1, 1};
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	file_make("kept", 4);
	user_start();
	OK(dfs_lookup_rel(user, NULL, "kept", O_RDWR, &file, NULL, NULL));
	OK(dfs_keep_open(file));
	OK(dfs_entry_remove(m.fs->root.oh, DAOS_TX_NONE, "kept"));
	user->session->complete_from = ++user->session->clock; /* as in the join of a fenced session */
	assert_int_equal(dfs_write(user, file, &sgl, 0, NULL), ESTALE);
	assert_int_equal(dfs_read(user, file, &sgl, 0, &(daos_size_t){0}, NULL), ESTALE);
	assert_int_equal(dfs_keep_open(file), ESTALE);
	user_stop();
}

typeof(daos_array_write) __wrap_daos_array_write, __real_daos_array_write;

/** The engines refuse the write of an evicted client until it has joined again. */
int
__wrap_daos_array_write(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, d_sg_list_t *sgl, daos_event_t *ev)
{
	loses_joins = false;
	return __real_daos_array_write(oh, th, iod, sgl, ev);
}

/** Reads or writes the first 8 bytes of the user's file. */
static int
kept_io(bool writes, bool has_event, daos_size_t *ret_bytes)
{
	d_iov_t       iov = {(char[8]){0}, 8, 8};
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_event_t  event;
	daos_event_t *ev = has_event ? &event : NULL;
	bool          is_done;
	int           rc;

	OK(daos_event_init(&event, DAOS_HDL_INVAL, NULL));
	rc = writes ? dfs_write(user, file, &sgl, 0, ev) : dfs_read(user, file, &sgl, 0, ret_bytes, ev);
	if (rc == 0 && has_event) {
		OK(daos_event_test(ev, DAOS_EQ_WAIT, &is_done));
		assert_true(is_done);
		rc = ev->ev_error;
	}
	OK(daos_event_fini(&event));
	return rc;
}

static void
kept_open(void)
{
	file_make("kept", 4);
	user_start();
	OK(dfs_lookup_rel(user, NULL, "kept", O_RDWR, &file, NULL, NULL));
	OK(dfs_keep_open(file));
}

static void
user_evict(void)
{
	loses_joins = true;
	OK(dfs_client_evict(m.fs->coh, user->session->id));
}

static void
user_rejoin(void)
{
	uint64_t token = user->session->token;

	loses_joins = false;
	while (user->session->token == token || user->session->state != SESSION_ACTIVE)
		dfs_pause(10 * NSEC_PER_MSEC);
}

static void
a_kept_file_gives_errors_before_its_client_knows_of_an_eviction(void **state)
{
	for (int has_event = 0; has_event < 2; has_event++) {
		daos_size_t bytes = 0;

		kept_open();
		user_evict();
		OK(kept_io(false, has_event, &bytes));
		assert_int_equal(bytes, 4);
		OK(dfs_remove(m.fs, NULL, "kept", false, NULL));
		assert_int_equal(orphan_nr_after_search(), 0);
		assert_int_equal(kept_io(false, has_event, &bytes), ESTALE);
		assert_int_equal(dfs_get_size(user, file, &bytes), ESTALE);
		assert_int_equal(dfs_punch(user, file, 1, 1), ESTALE);
		assert_int_equal(kept_io(true, has_event, NULL), ESTALE);
		user_stop();
	}
}

static void
rejoin_and_use(void)
{
	daos_size_t bytes = 0;

	user_rejoin();
	OK(kept_io(false, false, &bytes));
	assert_int_equal(bytes, 4);
	OK(kept_io(true, false, NULL));
}

/** The client returns between the reaper's question and its claim. */
static void
a_kept_orphan_works_after_an_eviction_until_it_is_freed(void **state)
{
	daos_size_t bytes = 0;

	kept_open();
	user_evict();
	after_ask = rejoin_and_use;
	OK(dfs_remove(m.fs, NULL, "kept", false, NULL));
	assert_true(orphan_nr_after_search() == 0 && after_ask == NULL);
	assert_int_equal(kept_io(false, false, &bytes), ESTALE);
	assert_int_equal(dfs_get_size(user, file, &bytes), ESTALE);
	assert_int_equal(kept_io(true, false, NULL), ESTALE);
	user_stop();
}

/** In a full pool, a removed file gets no row in the list of orphans. */
static void
a_kept_file_needs_no_entry_while_its_session_lasts(void **state)
{
	daos_size_t bytes = 0;

	kept_open();
	OK(dfs_entry_remove(m.fs->root.oh, DAOS_TX_NONE, "kept"));
	OK(kept_io(false, false, &bytes));
	assert_int_equal(bytes, 4);
	OK(kept_io(true, true, NULL));
	OK(dfs_get_size(user, file, &bytes));
	assert_int_equal(bytes, 8);
	user_stop();
}

static int
change_root_and_file(daos_handle_t th, void *oh)
{
	OK(dfs_entry_remove(user->root.oh, th, "locked"));
	return daos_der2errno(daos_obj_punch(*(daos_handle_t *)oh, th, 0, NULL));
}

static void
a_transaction_cannot_change_a_file_whose_lock_is_lost(void **state)
{
	daos_obj_id_t    oid = file_make("locked", 4);
	struct cont_lock all = {.last = CONT_LOCK_END, .type = CONT_LOCK_WRITE};
	daos_handle_t    oh;

	user_mount();
	OK(dfs_session_prepare(user, &(struct dfs_session_conf){0}));
	OK(dfs_lock_restore(user, &(struct dfs_saved_locks){.ino = dfs_oid2ino(oid), .set = {.v = &all, .nr = 1}}));
	OK(dfs_session_start(user, NULL)); /* the service does not believe the lock */
	OK(dfs_lookup_rel(user, NULL, "locked", O_RDWR, &file, NULL, NULL));
	OK(daos_obj_open(user->coh, oid, DAOS_OO_RW, &oh, NULL));
	assert_int_equal(dfs_tx_run(user, change_root_and_file, &oh), EIO);
	assert_int_equal(stored_bytes(oid), 4);
	OK(dfs_lock_release(user, dfs_oid2ino(oid), &all));
	OK(dfs_tx_run(user, change_root_and_file, &oh));
	OK(daos_obj_close(oh, NULL));
	user_stop();
}

/* ---- files that get their name later ---- */

static daos_obj_id_t
user_start_unnamed(void)
{
	user_start();
	OK(dfs_open_unnamed(user, NULL, 0600, &file, &(struct stat){0}));
	OK(dfs_extend(user, file, 4));
	return file->oid;
}

static void
a_new_file_stays_until_its_creator_ends(void **state)
{
	daos_obj_id_t oid = user_start_unnamed();

	assert_int_equal(orphan_nr_after_search(), 1);
	user_stop();
	assert_int_equal(orphan_nr_after_search(), 0);
	assert_int_equal(stored_bytes(oid), 0);
}

static void
give_name_and_stop(void)
{
	OK(dfs_name_give(user, file, NULL, "late", &(struct dfs_unnamed){0}));
	user_stop();
}

static void
a_new_file_is_either_named_or_freed(void **state)
{
	daos_obj_id_t oid = user_start_unnamed();

	before_ask = give_name_and_stop;
	assert_int_equal(orphan_nr_after_search(), 0);
	assert_true(before_ask == NULL && stored_bytes(oid) == 4);

	oid = user_start_unnamed();
	OK(dfs_orphans_claim(m.fs, &(struct dfs_gone){.oid = oid, .kind = DFS_ORPHAN_UNNAMED}, 1)); /* that reaper then crashes */
	assert_int_equal(dfs_name_give(user, file, NULL, "too late", &(struct dfs_unnamed){0}), ENOENT);
	assert_int_equal(dfs_hard_link(user, file, NULL, "too late"), ENOENT);
	user_stop();
	assert_int_equal(orphan_nr_after_search(), 0);
	assert_int_equal(stored_bytes(oid), 0);
}

/* ---- a check beside mounts ---- */

static struct dfs_entry unsent = {.mode = S_IFREG | 0600};

static void
send_name_and_stop(void)
{
	OK(dfs_entry_insert(user->root.oh, "sent", &unsent));
	user_stop();
}

static void
a_check_removes_only_what_nobody_uses(void **state)
{
	daos_obj_id_t lost = file_make("lost", 4), open = file_make("open", 4), unnamed = user_start_unnamed();
	dfs_obj_t    *obj;

	OK(dfs_oid_new(user, &user->root, S_IFREG, 0, &unsent.oid)); /* as the write-back cache stores data before its name */
	OK(dfs_obj_from_entry(user, user->root.oid, "sent", O_RDWR, &unsent, &obj));
	OK(dfs_extend(user, obj, 4));
	OK(dfs_release(obj));
	OK(dfs_lookup_rel(user, NULL, "open", O_RDWR, &obj, NULL, NULL));
	OK(dfs_session_pin(obj));
	OK(dfs_entry_remove(m.fs->root.oh, DAOS_TX_NONE, "lost"));
	OK(dfs_entry_remove(m.fs->root.oh, DAOS_TX_NONE, "open"));
	OK(dfs_cont_check(m.poh, "cont", DFS_CHECK_REMOVE, NULL));
	assert_true(stored_bytes(lost) == 0 && stored_bytes(open) == 4 && stored_bytes(unnamed) == 4 &&
		    stored_bytes(unsent.oid) == 4);

	dfs_session_unpin(obj);
	OK(dfs_release(obj));
	OK(dfs_hard_link(user, file, NULL, "first name"));
	before_ask = send_name_and_stop; /* after the first snapshot */
	OK(dfs_cont_check(m.poh, "cont", DFS_CHECK_REMOVE, NULL));
	assert_true(before_ask == NULL && stored_bytes(open) == 0 && stored_bytes(unnamed) == 4 && stored_bytes(unsent.oid) == 4);
}

/** The session's last report lacks that pin. */
static void
evict_and_pin_creator(void)
{
	user_evict();
	OK(dfs_session_pin_number(user, dfs_creator_of(dfs_oid2ino(unsent.oid))));
}

static void
a_check_spares_the_new_file_of_a_fenced_client_that_returns(void **state)
{
	user_start();
	OK(dfs_oid_new(user, &user->root, S_IFREG, 0, &unsent.oid));
	OK(dfs_obj_from_entry(user, user->root.oid, "unsent", O_RDWR, &unsent, &file));
	OK(dfs_extend(user, file, 4));
	before_ask = evict_and_pin_creator;
	after_ask = user_rejoin;
	OK(dfs_cont_check(m.poh, "cont", DFS_CHECK_REMOVE, NULL));
	assert_null(after_ask);
	assert_int_equal(stored_bytes(unsent.oid), 4);
	user_stop();
}

/** A session makes the service refuse to exempt m.fs, so that all of its removals go through the list. */
static int
start(void **state)
{
	mounted_start(state);
	user_start();
	for (int i = 0; i < 2; i++) {
		file_make("f", 1);
		OK(dfs_remove(m.fs, NULL, "f", false, NULL));
	}
	mount_close(user);
	return 0;
}

static int
conflict_and_then_give_up(daos_handle_t th, void *try_nr)
{
	return daos_der2errno(++*(int *)try_nr == 1 ? -DER_TX_RESTART : -DER_AGAIN);
}

/** A closed shard answers AGAIN, so each try would take the whole time for retries. */
static void
a_transaction_ends_when_a_request_has_given_up(void **state)
{
	int try_nr = 0;

	assert_int_equal(dfs_tx_run(m.fs, conflict_and_then_give_up, &try_nr), ETIMEDOUT);
	assert_int_equal(try_nr, 2);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_open_file_outlives_its_names),
		cmocka_unit_test(small_files_share_a_request_and_a_large_one_does_not_wait),
		cmocka_unit_test(a_search_frees_what_a_crash_has_left_once_all_clients_respond),
		cmocka_unit_test(a_file_that_was_taken_for_small_is_freed_whole),
		cmocka_unit_test(only_a_file_on_the_list_is_freed),
		cmocka_unit_test(a_file_that_release_3_holds_is_left_to_it),
		cmocka_unit_test(a_late_write_to_an_empty_orphan_is_freed),
		cmocka_unit_test(an_exempt_job_asks_again_once_a_session_begins),
		cmocka_unit_test(a_rollback_at_any_step_of_a_removal_restores_the_whole_file),
		cmocka_unit_test(a_rollback_at_any_step_of_a_removal_restores_the_quota),
		cmocka_unit_test(only_the_first_reader_waits_for_a_leader),
		cmocka_unit_test(a_copy_of_a_freed_file_cannot_be_kept),
		cmocka_unit_test(a_file_that_is_freed_during_its_lookup_cannot_be_kept),
		cmocka_unit_test(a_kept_file_gives_errors_if_it_was_freed_during_a_silence),
		cmocka_unit_test(a_kept_file_gives_errors_before_its_client_knows_of_an_eviction),
		cmocka_unit_test(a_kept_orphan_works_after_an_eviction_until_it_is_freed),
		cmocka_unit_test(a_kept_file_needs_no_entry_while_its_session_lasts),
		cmocka_unit_test(a_transaction_cannot_change_a_file_whose_lock_is_lost),
		cmocka_unit_test(a_transaction_ends_when_a_request_has_given_up),
		cmocka_unit_test(a_new_file_stays_until_its_creator_ends),
		cmocka_unit_test(a_new_file_is_either_named_or_freed),
		cmocka_unit_test(a_check_removes_only_what_nobody_uses),
		cmocka_unit_test(a_check_spares_the_new_file_of_a_fenced_client_that_returns),
	};

	return cmocka_run_group_tests_name("dfs/orphans", tests, start, mounted_stop);
}
