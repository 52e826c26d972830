/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The gateway daos_s3_gated, which a test can hold at a chosen call, and whose clock a test can set (s3_gated.py). The linker puts
 * these functions between the gateway and its libraries. They look for files in the directory $S3_GATES:
 *
 *     mount.BUCKET, umount.BUCKET   The gateway opens or closes the bucket.
 *     read.NAME                     It reads a directory entry.
 *     delete.NAME                   It is about to begin the transaction that deletes a key with that last name.
 *     remove.NAME, mark.NAME        A transaction has done its reads, and removes the file or sets an attribute of it.
 *     fail.NAME                     Not a gate: the deletion of a key with that last name fails with EIO.
 *     time                          Not a gate: time() returns the modification time of this file, and the pool confirms it.
 *
 * A thread that finds its gate appends a byte to it, and waits until the test has unlocked the file.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "dfs/dfs_internal.h"
#include "s3/s3_commit.h"
#include "s3/s3_lock.h"

#define WRAPPED(function) typeof(function) __real_##function, __wrap_##function
WRAPPED(dfs_mount);
WRAPPED(dfs_umount);
WRAPPED(dfs_item_open);
WRAPPED(dfs_txn_remove);
WRAPPED(dfs_txn_set_xattr);
WRAPPED(s3_commit_delete);
WRAPPED(time);
WRAPPED(s3_time_bounds);

static void
pass_gate(const char *kind, const char *name)
{
	char path[PATH_MAX];
	int  fd;

	snprintf(path, sizeof(path), "%s/%s.%s", getenv("S3_GATES"), kind, name);
	fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	if (fd < 0)
		return;
	if (write(fd, "x", 1) != 1 || flock(fd, LOCK_SH) != 0)
		abort();
	close(fd);
}

static void
pass_gate_of_container(const char *kind, daos_handle_t coh)
{
	daos_prop_t *label = daos_prop_alloc(1);

	label->dpp_entries[0].dpe_type = DAOS_PROP_CO_LABEL;
	if (daos_cont_query(coh, NULL, label, NULL) == 0 && label->dpp_entries[0].dpe_str != NULL)
		pass_gate(kind, label->dpp_entries[0].dpe_str);
	daos_prop_free(label);
}

int
__wrap_dfs_mount(daos_handle_t poh, daos_handle_t coh, int flags, dfs_t **dfs)
{
	pass_gate_of_container("mount", coh);
	return __real_dfs_mount(poh, coh, flags, dfs);
}

int
__wrap_dfs_umount(dfs_t *dfs)
{
	pass_gate_of_container("umount", dfs->coh);
	return __real_dfs_umount(dfs);
}

int
__wrap_dfs_item_open(dfs_t *dfs, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const struct dfs_item_attrs *attrs,
		     struct dfs_item *ret_item)
{
	pass_gate("read", name);
	return __real_dfs_item_open(dfs, txn, dir, name, attrs, ret_item);
}

int
__wrap_dfs_txn_remove(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item)
{
	pass_gate("remove", item->obj->name);
	return __real_dfs_txn_remove(txn, dir, item);
}

int
__wrap_dfs_txn_set_xattr(struct dfs_txn *txn, dfs_obj_t *dir, const struct dfs_item *item, const struct dfs_xattr *xattr)
{
	pass_gate("mark", item->obj->name);
	return __real_dfs_txn_set_xattr(txn, dir, item, xattr);
}

int
__wrap_s3_commit_delete(struct s3_change *c)
{
	const char *slash = strrchr(c->key, '/');
	const char *name = slash == NULL ? c->key : slash + 1;
	char        path[PATH_MAX];

	pass_gate("delete", name);
	snprintf(path, sizeof(path), "%s/fail.%s", getenv("S3_GATES"), name);
	return access(path, F_OK) == 0 ? EIO : __real_s3_commit_delete(c);
}

time_t
__wrap_time(time_t *ret_now)
{
	char        path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/time", getenv("S3_GATES"));
	if (stat(path, &st) != 0)
		return __real_time(ret_now);
	if (ret_now != NULL)
		*ret_now = st.st_mtime;
	return st.st_mtime;
}

int
__wrap_s3_time_bounds(const struct s3_bucket *b, int64_t *ret_earliest_ms, int64_t *ret_latest_ms)
{
	*ret_earliest_ms = *ret_latest_ms = (int64_t)__wrap_time(NULL) * 1000;
	return 0;
}
