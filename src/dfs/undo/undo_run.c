/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The options and the results in struct daos_undo, for files and for objects. */
#include "dfs/undo/undo.h"

#include "dfs/dfs_snap.h"

#define KNOWN_FLAGS (DAOS_UNDO_DRY_RUN | DAOS_UNDO_KEEP_NEW | DAOS_UNDO_MAY_REMOVE | DAOS_UNDO_NO_MARK)

int
undo_check(daos_handle_t coh, const struct daos_undo *undo)
{
	int rc;

	if (undo == NULL || undo->du_epoch == 0 || (undo->du_flags & ~(uint64_t)KNOWN_FLAGS))
		return EINVAL;
	if ((undo->du_flags & DAOS_UNDO_KEEP_NEW) && (undo->du_flags & DAOS_UNDO_MAY_REMOVE))
		return EINVAL;
	rc = dfs_past_epoch_check(coh, undo->du_epoch);
	return rc == ENOENT ? ESTALE : rc;
}

bool
undo_is_dry(const struct daos_undo *undo)
{
	return undo->du_flags & DAOS_UNDO_DRY_RUN;
}

bool
undo_is_stopped(const struct daos_undo *undo)
{
	return undo->du_stop != NULL && *undo->du_stop != 0;
}

int
undo_prepare_write(daos_handle_t coh, struct daos_undo *undo)
{
	D_ASSERT(!undo_is_dry(undo));
	if (undo->du_before.dm_epoch != 0 || (undo->du_flags & DAOS_UNDO_NO_MARK))
		return 0;
	return daos_cont_mark_moment(coh, &undo->du_before) == 0 ? 0 : ECANCELED;
}

void
undo_report(struct daos_undo *undo, enum daos_undo_action action, const void *name, size_t name_len, int error)
{
	undo->du_counts[action]++;
	if (undo->du_report != NULL)
		undo->du_report(action, name, name_len, error, undo->du_arg);
}
