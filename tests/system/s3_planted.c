/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Faults for the gateway daos_s3_planted, which test_s3_oracle.py must find. The linker puts these functions between the gateway
 * and libdfs, and $S3_PLANTED selects one fault. A pause makes its race likely.
 *
 *     condition        A key is read outside the transaction, and the commit overwrites whatever it has by then.
 *     empty-read       A GET of a file that has just been replaced answers with the size that it has once it is destroyed.
 *     lost-version     The same as "condition", with a new version: the version that has slipped in is not kept.
 *     removed-folder   A new name does not depend on its directory still being there.
 *
 * "stall" is not a fault: the gateway stops itself once, between the reads and the commit of a PUT (test_s3_commit.py).
 */
#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "dfs/names/dfs_record.h"
#include "dfs/names/dfs_txn.h"

#define PAUSE_US 3000

#define WRAPPED(function) typeof(function) __real_##function, __wrap_##function
WRAPPED(dfs_item_open);
WRAPPED(dfs_item_read_whole);
WRAPPED(dfs_txn_create);
WRAPPED(dfs_txn_read_fence);
WRAPPED(dfs_dir_require);
WRAPPED(dfs_record_establish);

/* The gateway would notice an empty read when it checks the name once more, so that check sees the old file. */
static thread_local bool          is_next_name_check_blind;
static thread_local daos_obj_id_t blind_oid;
static thread_local struct {
	dfs_obj_t                   *dir;
	const struct dfs_item_attrs *attrs;
	daos_obj_id_t                found;
} last_lookup;

static bool
is_planted(const char *fault)
{
	const char *planted = getenv("S3_PLANTED");

	return planted != NULL && strcmp(planted, fault) == 0;
}

static bool
ignores_rivals(void)
{
	return is_planted("condition") || is_planted("lost-version");
}

int
__wrap_dfs_item_open(dfs_t *dfs, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_item_attrs *attrs,
		     struct dfs_item *ret_item)
{
	bool is_key = strcmp(name, "one") == 0 || strcmp(name, "two") == 0;
	int  rc;

	if (is_next_name_check_blind) {
		is_next_name_check_blind = false;
		*ret_item = (struct dfs_item){.entry.oid = blind_oid};
		return 0;
	}
	if (txn != NULL && is_key && is_planted("removed-folder"))
		usleep(10 * PAUSE_US);
	rc = __real_dfs_item_open(dfs, is_key && ignores_rivals() ? NULL : txn, dir, name, attrs, ret_item);
	if (rc == 0)
		last_lookup = (typeof(last_lookup)){dir, attrs, ret_item->entry.oid};
	return rc;
}

int
__wrap_dfs_txn_read_fence(struct dfs_txn *txn, uint32_t copy, uint64_t *ret_value)
{
	*ret_value = 0;
	return ignores_rivals() ? 0 : __real_dfs_txn_read_fence(txn, copy, ret_value);
}

int
__wrap_dfs_txn_create(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_txn_file *file)
{
	static atomic_bool has_stalled;
	int                rc = 0;

	if (is_planted("stall") && !atomic_exchange(&has_stalled, true))
		raise(SIGSTOP);
	if (ignores_rivals()) {
		usleep(PAUSE_US);
		rc = dfs_txn_touch(txn, dir, name, NULL); /* this clears the name */
	}
	return rc != 0 ? rc : __real_dfs_txn_create(txn, dir, name, file);
}

/** The gateway destroys a replaced file too late for this race, so the fault does not wait for that. */
static bool
is_replaced_after_a_pause(const struct dfs_item *item)
{
	struct dfs_item now;
	daos_obj_id_t   dir_oid;
	bool            is_replaced;

	if (!dfs_same_oid(last_lookup.found, item->entry.oid))
		return false;
	usleep(PAUSE_US);
	if (__real_dfs_item_open(item->obj->dfs, NULL, last_lookup.dir, dfs_obj_where(item->obj, &dir_oid), last_lookup.attrs,
				 &now) != 0)
		return false;
	is_replaced = !dfs_same_oid(now.entry.oid, item->entry.oid);
	dfs_item_close(&now);
	return is_replaced;
}

int
__wrap_dfs_item_read_whole(struct dfs_item *item, void *buf, size_t bytes, struct stat *ret_st)
{
	bool is_listing = item->obj->flags == O_RDONLY; /* the fault is that of a GET */

	if (!is_planted("empty-read") || is_listing || !is_replaced_after_a_pause(item))
		return __real_dfs_item_read_whole(item, buf, bytes, ret_st);
	dfs_item_stat_entry(item, ret_st);
	is_next_name_check_blind = true;
	blind_oid = item->entry.oid;
	return 0;
}

int
__wrap_dfs_dir_require(dfs_obj_t *dir, daos_handle_t th, const char *name)
{
	return is_planted("removed-folder") ? 0 : __real_dfs_dir_require(dir, th, name);
}

int
__wrap_dfs_record_establish(dfs_obj_t *dir)
{
	return is_planted("removed-folder") ? 0 : __real_dfs_record_establish(dir);
}
