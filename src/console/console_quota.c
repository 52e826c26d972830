/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Quotas of a POSIX container. The console lists all of them, and sets those of directories. */
#include <errno.h>
#include <daos_errno.h>
#include <daos_fs_quota.h>

#include "console/console_open.h"
#include "console/console_ops.h"
#include "cli/cli_text.h"

static int
add_quota(const dfs_quota_t *quota, void *list)
{
	static const char *const kinds[] = {[DFS_QUOTA_DIR] = "folder", [DFS_QUOTA_USER] = "user", [DFS_QUOTA_GROUP] = "group"};
	const dfs_quota_owner_t *owner = &quota->dq_owner;
	json_t *name = owner->dqo_kind == DFS_QUOTA_DIR ? json_string(owner->dqo_path) : json_sprintf("%u", owner->dqo_id);
	json_t *doc = json_pack("{s:s, s:o?, s:I, s:I, s:I, s:I, s:b}", "kind", kinds[owner->dqo_kind], "name", name, "bytes",
				(json_int_t)quota->dq_bytes, "bytes_limit", (json_int_t)quota->dq_bytes_limit, "files",
				(json_int_t)quota->dq_files, "files_limit", (json_int_t)quota->dq_files_limit, "counted",
				quota->dq_counted);

	return json_array_append_new(list, doc) == 0 ? 0 : ENOMEM;
}

/** ?pool&cont */
int
con_run_quota_list(struct con_req *r)
{
	struct con_place p;
	int              err, rc = con_open_files(r, false, &p);

	if (rc == 0) {
		r->out = json_pack("{s:[]}", "quotas");
		err = dfs_quota_report(p.dfs, NULL, add_quota, json_object_get(r->out, "quotas"));
		rc = err == 0 || err == ENODATA ? 0 : con_fail_errno(r, con_arg(r, "cont"), err);
	}
	con_close(&p);
	return rc;
}

static int
parse_limit(struct con_req *r, const char *key, uint64_t *ret_limit)
{
	const char *text = json_string_value(json_object_get(r->in, key));

	*ret_limit = DFS_QUOTA_NONE;
	if (text == NULL || (text[0] != '\0' && (text_parse_size(text, ret_limit) != 0 || *ret_limit > INT64_MAX)))
		return con_fail(r, -DER_INVAL, "the limit of %s must be text such as 5000 or 20G, or be empty for no limit", key);
	return 0;
}

/** ?pool&cont, {"path", "bytes", "files"}. With two empty limits, the quota is removed. */
int
con_run_quota_set(struct con_req *r)
{
	dfs_quota_owner_t owner = {.dqo_kind = DFS_QUOTA_DIR, .dqo_path = con_text(r, "path")};
	struct con_place  p;
	uint64_t          bytes, files;
	int               err, rc;

	if (parse_limit(r, "bytes", &bytes) != 0 || parse_limit(r, "files", &files) != 0)
		return -DER_INVAL;
	rc = con_open_files(r, true, &p);
	err = rc == 0 ? dfs_quota_set(p.dfs, &owner, bytes, files) : 0;
	con_close(&p);
	if (err == ENODATA)
		return con_fail(r, -DER_INVAL, "%.200s has no quota to remove; enter a limit to set one", owner.dqo_path);
	return err == 0 ? rc : con_fail_errno(r, owner.dqo_path, err);
}
