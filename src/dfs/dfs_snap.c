/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Mounts of a container as it was at a snapshot. Such a mount has a container handle of its own, which only reads there. */
#include "dfs/dfs_internal.h"

#include <daos_history.h>
#include "base/hlc.h"
#include "client/client_history.h"
#include "client/client_time.h"
#include "dfs/dfs_snap.h"
#include "platform/platform.h"

#define SNAPS_AT_ONCE 64

int
dfs_mount_at(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, const struct daos_prop_co_roots *roots, dfs_t **ret_dfs)
{
	struct client *cl = client_current();
	daos_handle_t  snap;
	dfs_t         *dfs;
	int            rc = cl == NULL ? EINVAL : daos_der2errno(dc_cont_at_snap(cl, coh, epoch, &snap));

	if (rc != 0)
		return rc;
	rc = dfs_mount_roots(poh, snap, O_RDONLY, roots, &dfs);
	if (rc != 0) {
		daos_cont_close(snap, NULL);
		return rc;
	}
	dfs->snap = epoch;
	*ret_dfs = dfs;
	return 0;
}

/** With an epoch: is there such a snapshot? Else the one of that name. ENOENT */
static int
snap_find(daos_handle_t coh, const char *name, daos_epoch_t *epoch)
{
	char          bufs[SNAPS_AT_ONCE][DAOS_SNAPSHOT_MAX_LEN], *names[SNAPS_AT_ONCE];
	daos_epoch_t  epochs[SNAPS_AT_ONCE], found = 0;
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           rc = 0;

	for (int i = 0; i < SNAPS_AT_ONCE; i++)
		names[i] = bufs[i];
	while (rc == 0 && found == 0 && !daos_anchor_is_eof(&anchor)) {
		int nr = SNAPS_AT_ONCE;

		memset(epochs, 0, sizeof(epochs)); /* of those beyond the last there is none */
		rc = daos_der2errno(daos_cont_list_snap(coh, &nr, epochs, names, &anchor, NULL));
		for (int i = 0; rc == 0 && i < SNAPS_AT_ONCE && epochs[i] != 0; i++)
			if (*epoch != 0 ? epochs[i] == *epoch : strcmp(names[i], name) == 0)
				found = epochs[i];
	}
	if (rc == 0 && found == 0)
		rc = ENOENT;
	*epoch = found;
	return rc;
}

int
dfs_past_epoch_check(daos_handle_t coh, daos_epoch_t epoch)
{
	daos_epoch_t found = epoch;
	int          rc = epoch == 0 ? EINVAL : snap_find(coh, "", &found);

	if (rc != ENOENT)
		return rc;
	rc = client_find_logical_moment(coh, (hlc_to_unix_ns(epoch) + NSEC_PER_SEC / 2) / NSEC_PER_SEC, &found, NULL);
	return rc == -DER_INVAL || rc == -DER_NOTSUPPORTED || (rc == 0 && found != epoch) ? ENOENT : daos_der2errno(rc);
}

int
dfs_mount_unpinned(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, const char *name, dfs_t **dfs)
{
	struct daos_prop_co_roots roots;
	int                       rc;

	if (dfs == NULL || (epoch == 0 && (name == NULL || name[0] == '\0')) || (epoch != 0 && name != NULL))
		return EINVAL;
	rc = epoch != 0 ? dfs_past_epoch_check(coh, epoch) : snap_find(coh, name, &epoch);
	if (rc == 0)
		rc = dfs_roots_query(coh, &roots);
	return rc == 0 ? dfs_mount_at(poh, coh, epoch, &roots, dfs) : rc;
}

void
dfs_pin(dfs_t *dfs, enum cont_pin_action action)
{
	if (dfs->pin == 0)
		(void)!client_pin(dfs->coh, action, dfs->snap, &dfs->pin);
}

int
dfs_mount_snap(daos_handle_t poh, daos_handle_t coh, int flags, daos_epoch_t epoch, const char *name, dfs_t **dfs)
{
	int rc = (flags & O_ACCMODE) == O_WRONLY ? EINVAL : dfs_mount_unpinned(poh, coh, epoch, name, dfs);

	if (rc == 0)
		dfs_pin(*dfs, CONT_PIN_READ);
	return rc;
}
