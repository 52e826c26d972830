/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Comparing and restoring the attributes of a file that stays in place. ACLs are extended attributes. */
#include "dfs/undo/undo.h"

#include <daos_history.h>

#define USUAL_LIST_BYTES 1024

struct xattr_pair {
	dfs_obj_t *past, *now;
	bool       restores;
	bool       differs;
	char       past_value[DFS_MAX_XATTR_LEN], now_value[DFS_MAX_XATTR_LEN];
};

static int
xattr_compare(struct xattr_pair *pair, const char *name)
{
	daos_size_t past_bytes = sizeof(pair->past_value), now_bytes = sizeof(pair->now_value);
	int         past_rc = dfs_xattr_get(pair->past->dfs, pair->past, name, pair->past_value, &past_bytes);
	int         now_rc = dfs_xattr_get(pair->now->dfs, pair->now, name, pair->now_value, &now_bytes);

	if (past_rc != 0 && past_rc != ENODATA)
		return past_rc;
	if (now_rc != 0 && now_rc != ENODATA)
		return now_rc;
	if (past_rc == ENODATA && now_rc == ENODATA)
		return 0;
	if (past_rc == now_rc && past_bytes == now_bytes && memcmp(pair->past_value, pair->now_value, now_bytes) == 0)
		return 0;
	pair->differs = true;
	if (!pair->restores)
		return 0;
	if (past_rc == ENODATA)
		return dfs_xattr_remove(pair->now->dfs, pair->now, name);
	return dfs_xattr_set(pair->now->dfs, pair->now, name, pair->past_value, past_bytes, 0);
}

/** Compares the extended attributes that @obj has. */
static int
xattrs_visit(struct xattr_pair *pair, dfs_obj_t *obj)
{
	daos_size_t bytes = USUAL_LIST_BYTES;
	char       *names = NULL;
	int         rc = ERANGE;

	while (rc == ERANGE) {
		free(names);
		names = malloc(bytes);
		rc = names == NULL ? ENOMEM : dfs_xattr_list(obj->dfs, obj, names, &bytes);
	}
	for (size_t at = 0; rc == 0 && at < bytes; at += strlen(names + at) + 1)
		rc = xattr_compare(pair, names + at);
	free(names);
	return rc;
}

static int
xattrs_compare(const struct undo_node *past, const struct undo_node *now, bool restores, bool *ret_same)
{
	struct xattr_pair *pair = malloc(sizeof(*pair));
	int                rc;

	if (pair == NULL)
		return ENOMEM;
	pair->past = past->obj;
	pair->now = now->obj;
	pair->restores = restores;
	pair->differs = false;
	rc = xattrs_visit(pair, now->obj);
	if (rc == 0)
		rc = xattrs_visit(pair, past->obj);
	*ret_same = !pair->differs;
	free(pair);
	return rc;
}

/** If the engines no longer know a past time, they report that of the past state. Any earlier time may then be the true one. */
bool
undo_same_mtime(const struct undo_node *past, const struct undo_node *now)
{
	struct timespec of_state = daos_cont_epoch_time(past->obj->dfs->coh, past->obj->dfs->snap);

	if (dfs_is_same_time(&past->st.st_mtim, &of_state))
		return !dfs_is_later(&now->st.st_mtim, &of_state);
	return dfs_is_same_time(&past->st.st_mtim, &now->st.st_mtim);
}

static bool
has_same_owners(const struct dfs_entry *past, const struct dfs_entry *now)
{
	return past->uid == now->uid && past->gid == now->gid;
}

/** A directory has defaults for the layout of its new files. */
static bool
has_same_defaults(const struct dfs_entry *past, const struct dfs_entry *now)
{
	return !S_ISDIR(past->mode) || (past->chunk_size == now->chunk_size && past->oclass == now->oclass);
}

int
undo_same_attrs(const struct undo_node *past, const struct undo_node *now, bool *ret_same)
{
	*ret_same = past->entry.mode == now->entry.mode && has_same_owners(&past->entry, &now->entry) &&
		    has_same_defaults(&past->entry, &now->entry) && undo_same_mtime(past, now);
	return *ret_same ? xattrs_compare(past, now, false, ret_same) : 0;
}

int
undo_restore_attrs(const struct undo_node *past, const struct undo_node *now)
{
	struct stat st = past->st;
	bool        same;
	int         flags = DFS_SET_ATTR_ATIME, rc = xattrs_compare(past, now, true, &same);

	if (!S_ISLNK(st.st_mode))
		flags |= DFS_SET_ATTR_MODE;
	if (!has_same_owners(&past->entry, &now->entry))
		flags |= DFS_SET_ATTR_UID | DFS_SET_ATTR_GID;
	if (!undo_same_mtime(past, now))
		flags |= DFS_SET_ATTR_MTIME;
	if (rc == 0 && !has_same_defaults(&past->entry, &now->entry)) {
		rc = dfs_obj_change(now->obj->dfs, now->obj, DFS_FIELD(CHUNK_SIZE) | DFS_FIELD(OCLASS), &past->entry);
		dfs_obj_learn(now->obj, past->obj);
	}
	return rc != 0 ? rc : dfs_osetattr(now->obj->dfs, now->obj, &st, flags);
}
