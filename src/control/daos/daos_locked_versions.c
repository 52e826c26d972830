/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_locked_versions.h"

#include <daos/dfs_lib_int.h>
#include <daos_fs.h>
#include <daos_fs_diff.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"

#define METADATA_XATTR "user.s3"

struct search {
	dfs_t  *now, *then;
	int64_t now_ms; /**< surely has come */
	char   *value;  /**< a buffer for one attribute */
	char   *found;
};

/** @ret_meta is NULL if the path has no object; json_decref(). */
static int
read_metadata(struct search *s, dfs_t *dfs, const char *path, json_t **ret_meta)
{
	daos_size_t bytes = DFS_MAX_XATTR_LEN;
	dfs_obj_t  *file;
	int         rc = dfs_lookup(dfs, path, O_RDONLY | O_NOFOLLOW, &file, NULL, NULL);

	if (rc == 0) {
		rc = dfs_getxattr(dfs, file, METADATA_XATTR, s->value, &bytes);
		(void)dfs_release(file);
	}
	*ret_meta = rc == 0 ? json_loadb(s->value, bytes, 0, NULL) : NULL;
	return rc == ENOENT || rc == ENOTDIR || rc == ENODATA ? 0 : rc;
}

static bool
is_held(const json_t *meta)
{
	return strcmp(json_string_value(json_object_get(meta, "legal_hold")) ?: "", "ON") == 0;
}

/** @then is NULL if the version did not exist. */
static bool
has_newer_lock(const struct search *s, const json_t *now, const json_t *then)
{
	const json_t *retention = json_object_get(now, "retention");
	bool          is_retained = json_integer_value(json_object_get(retention, "until")) > s->now_ms;

	return (is_held(now) && !is_held(then)) || (is_retained && !json_equal(retention, json_object_get(then, "retention")));
}

static bool
is_same_version(const json_t *a, const json_t *b)
{
	const json_t *id = json_object_get(a, "version");

	return id == NULL ? json_object_get(b, "version") == NULL : json_equal(id, json_object_get(b, "version"));
}

/** A version that was both moved and edited counts as new, which errs on the safe side. */
static int
visit_change(const struct dfs_change *change, void *arg)
{
	struct search *s = arg;
	json_t        *now = NULL, *then = NULL;
	int            rc = 0;

	if (change->dfc_kind == DFS_CHANGE_CREATED || change->dfc_kind == DFS_CHANGE_MODIFIED)
		rc = read_metadata(s, s->now, change->dfc_path, &now);
	if (rc == 0 && change->dfc_kind == DFS_CHANGE_MODIFIED)
		rc = read_metadata(s, s->then, change->dfc_path, &then);
	if (rc == 0 && has_newer_lock(s, now, is_same_version(now, then) ? then : NULL))
		rc = (s->found = strdup(change->dfc_path)) == NULL ? ENOMEM : ECANCELED;
	json_decref(now);
	json_decref(then);
	return rc;
}

static int
search_changes(struct search *s, daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch)
{
	dfs_diff_t *diff;
	int         rc = dfs_diff_open(poh, coh, epoch, 0, &diff);

	if (rc != 0)
		return rc;
	rc = dfs_diff_next(diff, DFS_DIFF_NOW, visit_change, s, NULL);
	(void)dfs_diff_close(diff);
	return s->found != NULL ? 0 : rc;
}

int
locked_versions_find_newer(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch, char **ret_path)
{
	struct search s = {.value = malloc(DFS_MAX_XATTR_LEN)};
	uint64_t      confirmed_ns = 0;
	int           rc = s.value == NULL ? ENOMEM : dfs_mount(poh, coh, O_RDONLY, &s.now);

	if (rc == 0)
		rc = dfs_confirmed_time(s.now, &confirmed_ns);
	s.now_ms = (int64_t)(confirmed_ns / NSEC_PER_MSEC);
	if (rc == 0)
		rc = dfs_mount_snap(poh, coh, O_RDONLY, epoch, NULL, &s.then);
	if (rc == 0)
		rc = search_changes(&s, poh, coh, epoch);
	if (s.then != NULL)
		(void)dfs_umount(s.then);
	if (s.now != NULL)
		(void)dfs_umount(s.now);
	free(s.value);
	*ret_path = s.found;
	return rc;
}
