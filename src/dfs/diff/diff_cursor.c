/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** <daos_fs_diff.h>: a cursor that moves from one state of a container to the next. */
#include "dfs/diff/diff.h"

#include <daos_changes.h>
#include <daos_history.h>
#include "client/client_time.h"
#include "dfs/dfs_snap.h"
#include "platform/platform.h"

struct diff_state {
	daos_epoch_t epoch;
	bool         owns_snapshot;
};

struct dfs_diff {
	daos_handle_t             poh, coh;
	struct daos_prop_co_roots roots;
	struct diff_state         state;
	struct diff_catalog       catalog;
	int                       release_rc; /**< the first failure to destroy a snapshot */
};

/** Waits for the next second of the history. Returns a DER. NONEXIST, NOTSUPPORTED: the history does not keep seconds */
static int
next_moment_await(daos_handle_t coh, daos_epoch_t *ret_epoch)
{
	struct daos_history_info info = {0};
	int                      rc = client_query_logical_history(coh, &info);

	if (rc != 0 || info.hi_seconds_from == 0)
		return rc != 0 ? rc : -DER_NONEXIST;
	return diff_moment_await(coh, info.hi_now + 1, ret_epoch);
}

static int
state_acquire(const dfs_diff_t *diff, daos_epoch_t epoch, struct diff_state *state)
{
	char name[DAOS_SNAPSHOT_MAX_LEN];
	int  rc;

	*state = (struct diff_state){.epoch = epoch};
	if (epoch != DFS_DIFF_NOW)
		return epoch == DAOS_EPOCH_MAX ? EINVAL : 0;
	rc = next_moment_await(diff->coh, &state->epoch);
	if (rc == -DER_NONEXIST || rc == -DER_NOTSUPPORTED) {
		snprintf(name, sizeof(name), "diff-%016jx", (uintmax_t)plat_random());
		rc = daos_cont_create_snap(diff->coh, &state->epoch, name, NULL);
		state->owns_snapshot = rc == 0;
	}
	return daos_der2errno(rc);
}

static void
state_release(dfs_diff_t *diff, struct diff_state state)
{
	int rc = state.owns_snapshot ? daos_cont_destroy_snap(diff->coh, (daos_epoch_range_t){state.epoch, state.epoch}, NULL) : 0;

	if (diff->release_rc == 0 && rc != -DER_NONEXIST)
		diff->release_rc = daos_der2errno(rc);
}

int
dfs_diff_open(daos_handle_t poh, daos_handle_t coh, daos_epoch_t from, uint32_t flags, dfs_diff_t **ret_diff)
{
	dfs_diff_t *diff;
	int         rc;

	if (ret_diff == NULL || (flags & ~DFS_DIFF_FOLLOW) != 0)
		return EINVAL;
	diff = calloc(1, sizeof(*diff));
	if (diff == NULL)
		return ENOMEM;
	diff->poh = poh;
	diff->coh = coh;
	diff_catalog_init(&diff->catalog, flags & DFS_DIFF_FOLLOW);
	rc = dfs_roots_query(coh, &diff->roots);
	if (rc == 0)
		rc = state_acquire(diff, from, &diff->state);
	if (rc == 0)
		*ret_diff = diff;
	else
		free(diff);
	return rc;
}

static int
states_compare(dfs_diff_t *diff, struct dfs_diff_info *info, dfs_change_cb_t cb, void *arg)
{
	struct diff_run run = {.coh = diff->coh, .catalog = &diff->catalog, .info = info};
	int             rc = dfs_mount_at(diff->poh, diff->coh, info->di_from, &diff->roots, &run.mounts[DIFF_OLD]);

	diff_graph_init(&run);
	if (rc == 0)
		rc = dfs_mount_at(diff->poh, diff->coh, info->di_to, &diff->roots, &run.mounts[DIFF_NEW]);
	for (enum diff_side side = DIFF_OLD; side < DIFF_SIDE_NR && rc == 0; side++)
		dfs_pin(run.mounts[side], CONT_PIN_COMPARE);
	if (rc == 0)
		rc = diff_collect(&run);
	if (rc == 0)
		rc = diff_locate(&run);
	if (rc == 0)
		rc = diff_report(&run, cb, arg);
	if (rc != 0 || !diff->catalog.keeps_all || diff_catalog_advance(&run) != 0)
		diff_catalog_clear(&diff->catalog);
	diff_graph_fini(&run);
	for (enum diff_side side = DIFF_OLD; side < DIFF_SIDE_NR; side++)
		if (run.mounts[side] != NULL)
			(void)dfs_umount(run.mounts[side]);
	return rc;
}

static int
change_ignore(const struct daos_change *change, void *arg)
{
	return 0;
}

/** Reads of a state that is gone fail with EPERM, as do reads without permission. An empty list tells the two cases apart. */
static bool
state_is_gone(const dfs_diff_t *diff, daos_epoch_t epoch)
{
	return daos_cont_list_changes(diff->coh, epoch, epoch, change_ignore, NULL) == -DER_EP_OLD;
}

int
dfs_diff_next(dfs_diff_t *diff, daos_epoch_t to, dfs_change_cb_t cb, void *arg, struct dfs_diff_info *info)
{
	struct dfs_diff_info own_info;
	struct diff_state    next;
	int                  rc = diff == NULL || cb == NULL ? EINVAL : state_acquire(diff, to, &next);

	if (rc != 0)
		return rc;
	if (info == NULL)
		info = &own_info;
	*info = (struct dfs_diff_info){.di_from = diff->state.epoch, .di_to = next.epoch};
	rc = info->di_to < info->di_from ? EINVAL : states_compare(diff, info, cb, arg);
	if (rc == EPERM && (state_is_gone(diff, info->di_from) || state_is_gone(diff, info->di_to)))
		rc = ESTALE;
	if (rc != 0 || next.epoch == diff->state.epoch) {
		state_release(diff, next);
		return rc;
	}
	state_release(diff, diff->state);
	diff->state = next;
	return 0;
}

int
dfs_diff_close(dfs_diff_t *diff)
{
	int rc;

	if (diff == NULL)
		return EINVAL;
	state_release(diff, diff->state);
	diff_catalog_clear(&diff->catalog);
	rc = diff->release_rc;
	free(diff);
	return rc;
}
