/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Batches that can be stored only in part. If the process dies just after the commit, the next one gets its journal, and must
 * report the other part.
 */
#include "dfs_mounted.h"

#include "cart/crt_fault.h"
#include "dfs/names/dfs_voucher.h"
#include "dfs/writeback/wb_cache.h"
#include "dfs/writeback/wb_journal.h"
#include "dfs/writeback/wb_records.h"
#include "object/client/obj_client_voucher.h"
#include "object/client/obj_client_int.h"
#include "platform/platform.h"

#define OK(call)     assert_int_equal(call, 0)
#define TASK_NR      256u
#define RECORD_NR    64u
#define RECORD_BYTES 8192u
#define TOO_LARGE    "the pool has no space for this"
#define UNREADABLE   "unreadable"

struct journal {
	struct dfs_journal ops;
	uint32_t           nr;
	struct record {
		uint64_t words[RECORD_BYTES / sizeof(uint64_t)];
		size_t   bytes;
		bool     is_published;
	} records[RECORD_NR];
};

static struct {
	dfs_t           *dfs;
	dfs_obj_t       *dir;
	struct journal   journal;
	_Atomic uint32_t commit_nr, task_nr;
	struct task {
		struct plat_thread *thread;
		void (*fn)(void *arg);
		void *arg;
	} tasks[TASK_NR];
} process;

static struct journal left; /* what the next process gets */
static _Atomic bool   dies_after_commit;
static _Atomic int    read_rc; /* of the name UNREADABLE */

/* ---- faults ---- */

typeof(daos_array_write)   __wrap_daos_array_write, __real_daos_array_write;
typeof(daos_tx_commit)     __wrap_daos_tx_commit, __real_daos_tx_commit;
typeof(daos_obj_fetch)     __wrap_daos_obj_fetch, __real_daos_obj_fetch;
typeof(daos_obj_list_akey) __wrap_daos_obj_list_akey, __real_daos_obj_list_akey;
typeof(malloc)             __wrap_malloc, __real_malloc;

static thread_local bool lacks_memory;

void *
__wrap_malloc(size_t bytes)
{
	return lacks_memory ? NULL : __real_malloc(bytes);
}

static int
read_fault(const daos_key_t *dkey)
{
	return dkey->iov_len == strlen(UNREADABLE) && memcmp(dkey->iov_buf, UNREADABLE, dkey->iov_len) == 0 ? read_rc : 0;
}

int
__wrap_daos_obj_fetch(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey, unsigned int nr, daos_iod_t *iods,
		      d_sg_list_t *sgls, daos_iom_t *maps, daos_event_t *ev)
{
	return read_fault(dkey) ?: __real_daos_obj_fetch(oh, th, flags, dkey, nr, iods, sgls, maps, ev);
}

int
__wrap_daos_obj_list_akey(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, uint32_t *nr, daos_key_desc_t *kds,
			  d_sg_list_t *sgl, daos_anchor_t *anchor, daos_event_t *ev)
{
	return read_fault(dkey) ?: __real_daos_obj_list_akey(oh, th, dkey, nr, kds, sgl, anchor, ev);
}

int
__wrap_daos_array_write(daos_handle_t oh, daos_handle_t th, daos_array_iod_t *iod, d_sg_list_t *sgl, daos_event_t *ev)
{
	return sgl->sg_iovs[0].iov_len == strlen(TOO_LARGE) ? -DER_NOSPACE : __real_daos_array_write(oh, th, iod, sgl, ev);
}

MAY_YIELD int
__wrap_daos_tx_commit(daos_handle_t th, daos_event_t *ev)
{
	int rc = __real_daos_tx_commit(th, ev);

	process.commit_nr++;
	if (rc == 0 && atomic_exchange(&dies_after_commit, false)) {
		wb_lock(process.dfs->wb);
		left = process.journal;
		wb_unlock(process.dfs->wb);
	}
	return rc;
}

/* ---- a process ---- */

static void *
record_make(struct dfs_journal *journal, size_t bytes)
{
	D_ASSERT(process.journal.nr < RECORD_NR && bytes <= RECORD_BYTES);
	process.journal.records[process.journal.nr].bytes = bytes;
	return &process.journal.records[process.journal.nr++];
}

static void
record_publish(struct dfs_journal *journal, void *record)
{
	((struct record *)record)->is_published = true;
}

static void
record_free(struct dfs_journal *journal, void *record)
{
	((struct record *)record)->is_published = false;
}

static size_t
record_bytes(struct dfs_journal *journal, void *record)
{
	return ((struct record *)record)->bytes;
}

static void
task_main(void *arg)
{
	struct task *task = arg;

	client_set_current(m.client);
	task->fn(task->arg);
}

static int
task_spawn(void (*fn)(void *arg), void *arg)
{
	struct task *task = &process.tasks[process.task_nr++];

	D_ASSERT(process.task_nr <= TASK_NR);
	*task = (struct task){.fn = fn, .arg = arg};
	return daos_der2errno(plat_thread_create("task", task_main, task, &task->thread));
}

static MAY_YIELD void
process_start(const char *dir)
{
	void  *records[RECORD_NR];
	size_t nr = 0;

	process.task_nr = process.commit_nr = 0;
	process.journal = left;
	process.journal.ops = (struct dfs_journal){record_make, record_publish, record_free, record_bytes, .has_changes = true};
	memset(&left, 0, sizeof(left));
	for (uint32_t i = 0; i < process.journal.nr; i++)
		if (process.journal.records[i].is_published)
			records[nr++] = &process.journal.records[i];
	OK(dfs_mount(m.poh, m.coh, O_RDWR, &process.dfs));
	OK(dfs_leases_start(process.dfs, task_spawn));
	process.dfs->wb->has_space_ns = process.dfs->wb->space_query_ns = INT64_MAX; /* it caches data from its first call */
	OK(dfs_journal_start(process.dfs, &process.journal.ops, records, nr));
	OK(dfs_lookup(process.dfs, dir, O_RDWR, &process.dir, NULL, NULL));
}

static MAY_YIELD void
process_stop(void)
{
	OK(dfs_release(process.dir));
	dfs_leases_stop(process.dfs);
	for (uint32_t i = 0; i < process.task_nr; i++)
		plat_thread_join(process.tasks[i].thread);
	OK(dfs_umount(process.dfs));
}

static MAY_YIELD void
file_make(const char *name, const char *text)
{
	dfs_obj_t *file;
	d_iov_t    iov;

	d_iov_set(&iov, (void *)text, strlen(text));
	dfs_lease_want(process.dir);
	OK(dfs_open(process.dfs, process.dir, name, S_IFREG | 0644, O_CREAT | O_EXCL | O_RDWR, 0, 0, NULL, &file));
	OK(dfs_write(process.dfs, file, &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, 0, NULL));
	OK(dfs_release(file));
}

/* ---- tests ---- */

static MAY_YIELD void
crash_in_a_full_pool(const char *dir)
{
	int      rc;
	uint32_t commit_nr;

	file_make("large", TOO_LARGE);
	dies_after_commit = true;
	assert_int_equal(dfs_obj_sync(process.dir), EIO);
	assert_false(dies_after_commit);
	process_stop();

	process_start(dir);
	commit_nr = process.commit_nr;
	rc = dfs_obj_sync(process.dir);
	assert_int_equal(dfs_stat(process.dfs, process.dir, "large", &(struct stat){0}), ENOENT);
	process_stop();
	assert_int_equal(rc, EIO);
	assert_int_equal(commit_nr, 0);
}

static MAY_YIELD void
a_dropped_file_is_reported(void **state)
{
	mounted_make("/dropped", S_IFDIR | 0755, NULL);
	process_start("/dropped");
	file_make("small", "stored");
	crash_in_a_full_pool("/dropped");
	assert_string_equal(mounted_read("/dropped/small"), "stored");
}

static MAY_YIELD void
a_file_is_stored_aside_once(void **state)
{
	mounted_make("/aside", S_IFDIR | 0755, NULL);
	process_start("/aside");
	file_make("small", "old");
	OK(dfs_obj_sync(process.dir));
	OK(dfs_remove(process.dfs, process.dir, "small", false, NULL));
	file_make("small", "new");
	crash_in_a_full_pool("/aside");
	assert_string_equal(mounted_read("/aside/small"), "old");
}

/** The next process gets the journal as it is now. */
static MAY_YIELD void
crash_and_restart(const char *dir)
{
	wb_lock(process.dfs->wb);
	left = process.journal;
	wb_unlock(process.dfs->wb);
	process_stop();
	process_start(dir);
}

/** As gzip does. The removal comes too late for the batch of the copy, and the process dies between the two batches. */
static MAY_YIELD void
the_source_of_a_dropped_copy_stays(void **state)
{
	struct wb_cache *wb;
	struct wb_dir   *dir;

	mounted_make("/source", S_IFDIR | 0755, NULL);
	process_start("/source");
	file_make("small", "only copy");
	OK(dfs_obj_sync(process.dir));
	file_make("large", TOO_LARGE);
	wb = process.dfs->wb;
	wb_lock(wb);
	dir = wb_dir_find(wb, process.dir->oid);
	assert_true(wb_batch_start(dir));
	wb_unlock(wb);
	OK(dfs_remove(process.dfs, process.dir, "small", false, NULL));
	wb_lock(wb);
	OK(wb_batch_flush(wb, dir));
	left = process.journal;
	wb_unlock(wb);
	process_stop();

	process_start("/source");
	process_stop();
	OK(dfs_sys_access(m.sys, "/source/small", F_OK, 0));
	assert_string_equal(mounted_read("/source/small"), "only copy");
}

static MAY_YIELD int
admit_in(const char *path)
{
	dfs_obj_t *dir;
	int        rc;

	OK(dfs_lookup(process.dfs, path, O_RDWR, &dir, NULL, NULL));
	rc = dfs_leases_admit(dir, geteuid());
	OK(dfs_release(dir));
	return rc;
}

static MAY_YIELD void
claim_lose(enum wb_claim_scope scope)
{
	struct wb_dir   dir = {.oid = process.dir->oid, .name = "locks"};
	struct wb_name *name = calloc(1, sizeof(*name) + 1);

	name->dir = &dir;
	name->creator = geteuid();
	wb_lock(process.dfs->wb);
	wb_claim_lose(process.dfs->wb, name, scope);
	wb_unlock(process.dfs->wb);
	free(name);
}

static MAY_YIELD void
a_lost_claim_keeps_its_scope(void **state)
{
	int found[5];

	mounted_make("/scope", S_IFDIR | 0755, NULL);
	mounted_make("/beside", S_IFDIR | 0755, NULL);
	process_start("/scope");
	claim_lose(WB_CLAIM_OF_DIR);
	crash_and_restart("/scope");
	found[0] = admit_in("/beside");
	claim_lose(WB_CLAIM_OF_MOUNT);
	crash_and_restart("/scope");
	found[1] = admit_in("/beside");
	found[2] = admit_in("/scope");
	crash_and_restart("/scope");
	found[3] = admit_in("/beside");
	found[4] = admit_in("/scope");
	process_stop();
	assert_memory_equal(found, ((int[]){0, EIO, EIO, 0, EIO}), sizeof(found));
}

static MAY_YIELD void
a_claim_is_lost_without_memory_too(void **state)
{
	int found[4];

	mounted_make("/memory", S_IFDIR | 0755, NULL);
	process_start("/memory");
	lacks_memory = true;
	claim_lose(WB_CLAIM_OF_MOUNT);
	lacks_memory = false;
	found[0] = admit_in("/memory");
	crash_and_restart("/memory");
	found[1] = admit_in("/memory");
	found[2] = dfs_leases_forget_claims(process.dir);
	found[3] = admit_in("/memory");
	process_stop();
	assert_memory_equal(found, ((int[]){EIO, EIO, EIO, 0}), sizeof(found));
}

static MAY_YIELD dfs_obj_t *
file_open(const char *name)
{
	dfs_obj_t *file;

	OK(dfs_lookup_rel(process.dfs, process.dir, name, O_RDWR, &file, NULL, NULL));
	return file;
}

/** The cache sends no request, so only the voucher tells the next process that the journal has the change. */
static MAY_YIELD void
a_cached_truncation_and_a_cached_rename_fill_in_their_vouchers(void **state)
{
	struct dfs_vouchers vouchers = {0};
	dfs_obj_t          *file;

	mounted_make("/truncated", S_IFDIR | 0755, NULL);
	process_start("/truncated");
	file_make("f", "old");
	file = file_open("f");
	process.commit_nr = 0;
	dfs_vouchers_begin(&vouchers);
	OK(dfs_punch(process.dfs, file, 0, DFS_MAX_FSIZE));
	OK(dfs_move(process.dfs, process.dir, "f", process.dir, "g", NULL));
	dfs_vouchers_end();
	assert_int_equal(process.commit_nr, 0);
	OK(dfs_release(file));
	process_stop();
	assert_int_equal(vouchers.size.last.state, DC_VOUCHER_DONE);
	assert_int_equal(vouchers.names.state, DC_VOUCHER_DONE);
}

/** The client gives up on the commit of the batch, which is lost on its way or loses its reply. */
static MAY_YIELD void
sync_in_outage(enum crt_fault_where where)
{
	struct crt           *crt = where == CRT_FAULT_REQUEST ? client_crt(m.client) : dss_crt(tc_engine(m.tc, 0));
	struct crt_fault_rule rule = {.where = where,
				      .what = CRT_FAULT_ERROR,
				      .arg = -DER_UNREACH,
				      .opc = OBJ_OPC(OBJ_OPC_TX),
				      .rank = CRT_FAULT_ANY_RANK,
				      .prob_ppm = 1000000};

	obj_client_of(m.client)->retry_ns = 1;
	crt_faults_reset(crt, 1);
	OK(crt_fault_set(crt, &rule));
	crt_faults_enable(crt, true);
	assert_int_equal(dfs_obj_sync(process.dir), ETIMEDOUT);
	crt_faults_enable(crt, false);
	obj_client_of(m.client)->retry_ns = OBJ_RETRY_S_DEFAULT * NSEC_PER_SEC;
}

/** Another client removes the new directory of a batch in doubt, if it exists. Returns whether it exists in the end. */
static MAY_YIELD bool
doubted_dir_exists(const char *dir, enum crt_fault_where where, bool crashes)
{
	char path[64];

	snprintf(path, sizeof(path), "%s/sub", dir);
	mounted_make(dir, S_IFDIR | 0755, NULL);
	process_start(dir);
	file_make("earlier", "its voucher must not count for the next batch");
	OK(dfs_obj_sync(process.dir));
	OK(dfs_mkdir(process.dfs, process.dir, "sub", 0755, 0));
	sync_in_outage(where);
	if (where == CRT_FAULT_REPLY)
		mounted_remove(path);
	if (crashes)
		crash_and_restart(dir);
	OK(dfs_obj_sync(process.dir));
	process_stop();
	return dfs_sys_access(m.sys, path, F_OK, 0) == 0;
}

static MAY_YIELD void
a_batch_in_doubt_is_stored_once(void **state)
{
	assert_true(doubted_dir_exists("/unsent", CRT_FAULT_REQUEST, false));
	assert_true(doubted_dir_exists("/unsent_crash", CRT_FAULT_REQUEST, true));
	assert_false(doubted_dir_exists("/unanswered", CRT_FAULT_REPLY, false));
	assert_false(doubted_dir_exists("/unanswered_crash", CRT_FAULT_REPLY, true));
}

/** The bytes behind the record look like the voucher of a stored batch. */
static MAY_YIELD void
a_short_record_of_a_directory_has_no_voucher(void **state)
{
	mounted_make("/short", S_IFDIR | 0755, NULL);
	process_start("/short");
	file_make("earlier", "it takes the lease");
	OK(dfs_obj_sync(process.dir));
	OK(dfs_mkdir(process.dfs, process.dir, "sub", 0755, 0));
	sync_in_outage(CRT_FAULT_REQUEST);
	wb_lock(process.dfs->wb);
	for (struct record *record = process.journal.records; record < process.journal.records + process.journal.nr; record++) {
		struct wb_dir_record *dir = (void *)record->words;

		if (dir->kind == WB_RECORD_DIR) {
			record->bytes = offsetof(struct wb_dir_record, voucher);
			dc_voucher_drop(m.client, &dir->voucher);
			dir->voucher.state = DC_VOUCHER_DONE;
		}
	}
	wb_unlock(process.dfs->wb);
	crash_and_restart("/short");
	process_stop();
	OK(dfs_sys_access(m.sys, "/short/sub", F_OK, 0));
}

/** Removes UNREADABLE and creates "new" in the cache. Returns the result of a sync whose reads of the first name give @rc. */
static MAY_YIELD int
sync_with_fault(const char *dir, int rc, bool is_late)
{
	dfs_obj_t *file;
	int        err;

	mounted_make(dir, S_IFDIR | 0755, NULL);
	process_start(dir);
	OK(dfs_open(process.dfs, process.dir, UNREADABLE, S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &file));
	OK(dfs_setxattr(process.dfs, file, "user.a", "b", 1, 0));
	OK(dfs_release(file));
	file_make("new", "stored");
	OK(dfs_remove(process.dfs, process.dir, UNREADABLE, false, NULL));
	wb_lock(process.dfs->wb);
	read_rc = rc;
	if (is_late)
		wb_dir_find(process.dfs->wb, process.dir->oid)->lease->until_ns = plat_boot_ns();
	wb_unlock(process.dfs->wb);
	err = dfs_obj_sync(process.dir);
	read_rc = 0;
	process_stop();
	return err;
}

static MAY_YIELD void
a_file_with_damaged_attributes_is_removed(void **state)
{
	OK(sync_with_fault("/attributes", -DER_CSUM, false));
	assert_string_equal(mounted_read("/attributes/new"), "stored");
	assert_int_equal(dfs_sys_access(m.sys, "/attributes/" UNREADABLE, F_OK, 0), ENOENT);
}

static MAY_YIELD void
a_late_batch_leaves_only_a_damaged_entry_alone(void **state)
{
	assert_int_equal(sync_with_fault("/entry", -DER_CSUM, true), EIO);
	assert_string_equal(mounted_read("/entry/new"), "stored");
	OK(dfs_sys_access(m.sys, "/entry/" UNREADABLE, F_OK, 0));
}

static MAY_YIELD void
a_batch_ends_with_its_handle(void **state)
{
	assert_int_equal(sync_with_fault("/evicted", -DER_NO_HDL, true), EIO);
	assert_int_equal(dfs_sys_access(m.sys, "/evicted/new", F_OK, 0), ENOENT); /* it was not tried again */
}

static MAY_YIELD void
a_batch_outlasts_a_timeout(void **state)
{
	assert_int_equal(sync_with_fault("/timeout", -DER_TIMEDOUT, false), ETIMEDOUT);
	assert_string_equal(mounted_read("/timeout/new"), "stored");
	assert_int_equal(dfs_sys_access(m.sys, "/timeout/" UNREADABLE, F_OK, 0), ENOENT);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_dropped_file_is_reported),
		cmocka_unit_test(a_file_is_stored_aside_once),
		cmocka_unit_test(the_source_of_a_dropped_copy_stays),
		cmocka_unit_test(a_lost_claim_keeps_its_scope),
		cmocka_unit_test(a_claim_is_lost_without_memory_too),
		cmocka_unit_test(a_cached_truncation_and_a_cached_rename_fill_in_their_vouchers),
		cmocka_unit_test(a_batch_in_doubt_is_stored_once),
		cmocka_unit_test(a_short_record_of_a_directory_has_no_voucher),
		cmocka_unit_test(a_file_with_damaged_attributes_is_removed),
		cmocka_unit_test(a_late_batch_leaves_only_a_damaged_entry_alone),
		cmocka_unit_test(a_batch_ends_with_its_handle),
		cmocka_unit_test(a_batch_outlasts_a_timeout),
	};

	setenv("DFS_TEST_NO_FLUSH_TIMER", "1", 1);
	return cmocka_run_group_tests_name("journal", tests, mounted_start, mounted_stop);
}
