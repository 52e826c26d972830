/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Past states of a file system: naming one, and restoring a file or a folder from it. con_open_files() opens one for reading. */
#include <errno.h>
#include <string.h>
#include <daos_undo.h>

#include "base/errno_map.h"
#include "console/console_open.h"
#include "console/console_ops.h"

/** ?pool&cont&at. The name in the response keeps its meaning, also if "at" is relative. */
int
con_run_moment(struct con_req *r)
{
	struct daos_moment moment;
	struct con_place   p;
	int                rc = con_open_cont(r, con_arg(r, "pool"), con_arg(r, "cont"), DAOS_COO_RO, &p);

	if (rc == 0 && (rc = daos_cont_resolve_moment(p.coh, con_arg(r, "at"), &moment)) != 0)
		con_fail(r, rc, "%s", moment.dm_message);
	if (rc == 0)
		r->out = json_pack("{s:s, s:I, s:b, s:b}", "name", moment.dm_name, "time", (json_int_t)moment.dm_time, "snapshot",
				   moment.dm_kind == DAOS_MOMENT_SNAPSHOT, "thinned", moment.dm_kind == DAOS_MOMENT_THINNED);
	con_close(&p);
	return rc;
}

static int
undo_fail(struct con_req *r, const char *path, const struct daos_undo *undo, int err)
{
	const struct daos_moment *before = &undo->du_before;
	const char               *why = err == ESTALE ? "that state is no longer kept" : strerror(err);

	if (err == ENODATA)
		why = "it did not exist then";
	if (err == EXDEV)
		why = "it is in an S3 bucket, and its versions have changed since. Copy the old versions through S3";
	if (before->dm_message[0] != '\0')
		why = before->dm_message;
	if (before->dm_epoch == 0)
		return con_fail(r, daos_errno2der(err), "%s: %s. Nothing was changed", path, why);
	return con_fail(r, daos_errno2der(err),
			"%s is not completely restored: %s. Restore it again to continue. The state before is %s", path, why,
			before->dm_name);
}

/** ?pool&cont&path, {"to": a snapshot or a time, "keep_new": false} */
int
con_run_undo(struct con_req *r)
{
	const char      *path = con_arg(r, "path");
	const json_t    *keep_new = json_object_get(r->in, "keep_new");
	struct daos_undo undo = {.du_flags = json_is_true(keep_new) ? DAOS_UNDO_KEEP_NEW : 0};
	const uint64_t  *nr = undo.du_counts;
	uint64_t         restored_nr;
	struct con_place p;
	int              err, rc;

	if (json_object_size(r->in) != (json_is_boolean(keep_new) ? 2 : 1))
		return con_fail(r, -DER_INVAL, "the request must have \"to\", and may have \"keep_new\" as true or false");
	rc = con_open_files(r, true, &p);
	if (rc == 0)
		rc = con_find_past(r, &p, con_text(r, "to"), &undo.du_epoch);
	if (rc == 0 && (err = dfs_undo(p.dfs, path, &undo)) != 0)
		rc = undo_fail(r, path, &undo, err);
	restored_nr = nr[DAOS_UNDO_RECREATED] + nr[DAOS_UNDO_REPLACED] + nr[DAOS_UNDO_ATTRIBUTES];
	if (rc == 0)
		r->out = json_pack("{s:I, s:I, s:s}", "restored", (json_int_t)restored_nr, "removed",
				   (json_int_t)nr[DAOS_UNDO_REMOVED], "before", undo.du_before.dm_name);
	con_close(&p);
	return rc;
}
