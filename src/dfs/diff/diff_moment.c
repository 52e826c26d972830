/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a diff gets from the history: a moment for the present, and a look at the second after the later state.
 *
 * A mount stores the data of a new file just before its name, so a moment often has data that no name leads to. Only a scan could
 * prove that from the two states. But if the file gets its name in the next second, and loses none, then it had no name before.
 */
#include "dfs/diff/diff.h"

#include <daos_history.h>
#include "base/hlc.h"
#include "client/client_time.h"
#include "platform/platform.h"

#define MOMENT_PAUSE_NS (NSEC_PER_SEC / 10)
#define MOMENT_TRY_NR   100

int
diff_moment_await(daos_handle_t coh, uint64_t time, daos_epoch_t *ret_epoch)
{
	uint64_t kept_time = 0;
	int      rc = client_find_logical_moment(coh, time, ret_epoch, &kept_time);

	for (unsigned nr = 0; rc == -DER_INVAL && nr < MOMENT_TRY_NR; nr++) {
		dfs_pause(MOMENT_PAUSE_NS);
		rc = client_find_logical_moment(coh, time, ret_epoch, &kept_time);
	}
	return rc == 0 && kept_time != time ? -DER_NONEXIST : rc;
}

/** Settles the wanted files of @run whose names change in @next. */
static int
wanted_files_settle(struct diff_run *run, const struct diff_run *next)
{
	int rc = 0;

	for (struct diff_inode *inode = run->first; inode != NULL && rc == 0; inode = inode->next) {
		const struct diff_inode *later = diff_inode_find(next, inode->ino);

		if (inode->stage != DIFF_WANTED || inode->entries[DIFF_NEW].link_nr > 0 || later == NULL)
			continue;
		if (later->names[DIFF_OLD] != NULL)
			rc = diff_name_read(run, later->names[DIFF_OLD]->dir_oid, later->names[DIFF_OLD]->name, 0);
		if (later->names[DIFF_OLD] != NULL || later->names[DIFF_NEW] != NULL)
			inode->stage = DIFF_LOCATED;
	}
	return rc;
}

int
diff_look_ahead(struct diff_run *run)
{
	dfs_t                    *dfs = run->mounts[DIFF_NEW];
	struct daos_prop_co_roots roots = {.cr_oids = {dfs->super_oid, dfs->root.oid}};
	struct dfs_diff_info      info = {.di_from = run->info->di_to};
	struct diff_run           next = {.coh = run->coh, .mounts = {dfs}, .info = &info};
	uint64_t                  time = (hlc_to_unix_ns(info.di_from) + NSEC_PER_SEC / 2) / NSEC_PER_SEC + 1;
	int                       rc = 0;

	if (diff_moment_await(run->coh, time, &info.di_to) != 0 ||
	    dfs_mount_at(dfs->poh, run->coh, info.di_to, &roots, &next.mounts[DIFF_NEW]) != 0)
		return 0;
	diff_graph_init(&next);
	if (diff_collect(&next) == 0)
		rc = wanted_files_settle(run, &next);
	run->info->di_visited_nr += info.di_visited_nr;
	diff_graph_fini(&next);
	(void)dfs_umount(next.mounts[DIFF_NEW]);
	return rc;
}
