/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Cached data, sizes and times of files that were created under a lease. A small file stays in memory until its name is flushed.
 */
#include "dfs/writeback/wb_cache.h"

#include "client/client_array.h"
#include "dfs/writeback/wb_journal.h"
#include "platform/platform.h"

#define DIR_BYTES 4096u

MAY_YIELD void
wb_obj_attach(dfs_obj_t *obj)
{
	struct wb_cache *wb = obj->dfs->wb;

	if (wb == NULL || !S_ISREG(obj->mode))
		return;
	wb_lock(wb);
	obj->wb_file = wb_file_find(wb, obj->oid);
	if (obj->wb_file != NULL)
		obj->wb_file->refs++;
	wb_unlock(wb);
}

MAY_YIELD void
wb_obj_detach(dfs_obj_t *obj)
{
	if (obj->wb_file == NULL)
		return;
	wb_lock(obj->dfs->wb);
	wb_file_put(obj->dfs->wb, obj->wb_file);
	wb_unlock(obj->dfs->wb);
}

daos_epoch_t
wb_data_epoch(const dfs_obj_t *obj)
{
	return obj->wb_file == NULL ? 0 : obj->wb_file->epoch;
}

MAY_YIELD int
wb_size_get(dfs_t *dfs, struct dfs_entry *entry, struct client_array_usage *ret_data)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_file  *file;
	struct wb_dir   *dir;
	int              rc = 0;

	if (wb == NULL)
		return WB_NOT_CACHED;
	wb_lock(wb);
	file = S_ISREG(entry->mode) ? wb_file_find(wb, entry->oid) : NULL;
	dir = S_ISDIR(entry->mode) ? wb_dir_find(wb, entry->oid) : NULL;
	if (file != NULL && (file->data < WB_DATA_CLEAN ||
			     (file->data == WB_DATA_CLEAN && file->name != NULL && wb_dir_is_valid(file->name->dir)))) {
		*ret_data = (struct client_array_usage){.size = file->size, .used = file->size};
		entry->mtime = file->mtime;
	} else if (wb_dir_is_valid(dir) && dir->mtime_state != WB_MTIME_UNKNOWN) {
		*ret_data = (struct client_array_usage){.size = DIR_BYTES, .used = DIR_BYTES};
		entry->mtime = dir->mtime;
	} else {
		rc = WB_NOT_CACHED;
	}
	wb_unlock(wb);
	return rc;
}

/* ---- handing files and directories over to the engines ---- */

/** Returns when the engines have the data of @file. */
static MAY_YIELD int
file_store(struct wb_cache *wb, struct wb_file *file)
{
	int rc = 0;

	while (rc == 0 && file->data < WB_DATA_CLEAN) {
		struct wb_dir *dir = file->name == NULL ? NULL : file->name->dir;

		/* Without data the name can stay dirty, unless the next write needs a stored charge. */
		if (file->data == WB_DATA_DIRTY && file->size == 0 && (dir == NULL || !dfs_may_have_quotas(wb->dfs))) {
			if (dir != NULL)
				wb_file_copy_mtime(file);
			wb_file_drop_data(wb, file, WB_DATA_UNCACHED);
		} else if (dir != NULL) {
			dir->refs++;
			rc = wb_dir_flush(wb, dir);
			wb_dir_put(dir);
		} else if (file->data == WB_DATA_DIRTY) {
			rc = wb_file_flush(wb, file);
		} else {
			wb_wait(wb, &wb->changed, NSEC_PER_SEC);
		}
	}
	return rc == 0 && file->data == WB_DATA_LOST ? EIO : rc;
}

static MAY_YIELD int
file_uncache(struct wb_cache *wb, struct wb_file *file)
{
	int rc = file_store(wb, file);

	if (rc == 0 && file->data == WB_DATA_CLEAN && file->name != NULL && !file->name->in_batch &&
	    !d_list_empty(&file->name->link))
		wb_file_copy_mtime(file); /* the file was renamed, and a program may have set its mtime */
	if (rc == 0)
		wb_file_drop_data(wb, file, WB_DATA_UNCACHED);
	return rc;
}

static int
unnamed_find(struct d_hash_node *node, void *ret_file)
{
	struct wb_file *file = *(struct wb_file **)ret_file = CONTAINER_OF(node, struct wb_file, node);

	return file->name == NULL && file->data < WB_DATA_CLEAN;
}

MAY_YIELD int
dfs_leases_flush_unnamed(dfs_t *dfs)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_file  *file = NULL;
	int              rc = 0;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	while (rc == 0 && d_hash_foreach(&wb->files, unnamed_find, &file) != 0) {
		file->refs++;
		rc = file_store(wb, file);
		wb_file_put(wb, file);
	}
	wb_unlock(wb);
	return rc;
}

static MAY_YIELD int
dir_uncache(struct wb_cache *wb, struct wb_dir *dir)
{
	int rc;

	dir->refs++;
	dir->changes = WB_CHANGES_BYPASSED;
	rc = wb_dir_flush(wb, dir);
	if (rc == 0) {
		wb_mtime_flush(wb, dir);
		dir->mtime_state = WB_MTIME_UNKNOWN;
	}
	wb_dir_put(dir);
	return rc;
}

/**
 * Flushes a change of mode or owner (invariant 7). Otherwise a crash could leave secret data readable, or another user's data
 * in a set-user-ID file. The caller does not hold the lock.
 */
static MAY_YIELD int
perm_flush(dfs_obj_t *obj)
{
	uint32_t      nr = obj->perm_change_nr;
	daos_obj_id_t dir;
	int           rc;

	if (nr == obj->perm_flushed_nr)
		return 0;
	wb_lock(obj->dfs->wb);
	dir = obj->perm_dir;
	wb_unlock(obj->dfs->wb);
	rc = wb_flush_dir(obj->dfs, dir);
	if (rc == 0)
		obj->perm_flushed_nr = nr;
	return rc;
}

MAY_YIELD int
wb_obj_uncache(dfs_obj_t *obj)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_dir   *dir;
	int              rc = perm_flush(obj);

	if (rc != 0 || wb == NULL || (obj->wb_file == NULL && !S_ISDIR(obj->mode)))
		return rc;
	wb_lock(wb);
	if (obj->wb_file != NULL)
		rc = file_uncache(wb, obj->wb_file);
	else if ((dir = wb_dir_find(wb, obj->oid)) != NULL)
		rc = dir_uncache(wb, dir);
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
wb_destroy_defer(dfs_t *dfs, const struct dfs_gone *gone)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_file  *file;
	struct wb_dir   *dir;
	int              rc = 0;

	if (wb == NULL)
		return WB_NOT_CACHED;
	wb_lock(wb);
	file = wb_file_find(wb, gone->oid);
	dir = wb_dir_find(wb, gone->oid);
	if (file != NULL && file->data == WB_DATA_DIRTY) { /* a later open sees an empty file */
		wb_file_drop_data(wb, file, WB_DATA_CLEAN);
		file->size = 0;
	}
	if (file != NULL)
		file->gone.bytes = gone->bytes;
	if (file != NULL && file->unlink == WB_UNLINK_PENDING)
		file->closed = true;
	else if (file == NULL || ((file->has_data || file->named) && file->unlink != WB_UNLINK_LOST))
		rc = WB_NOT_CACHED;
	if (file != NULL && file->unlink == WB_UNLINK_LOST && !d_list_empty(&file->link)) {
		d_list_del(&file->link);
		wb_file_put(wb, file);
	}
	if (dir != NULL && dir->depth == 0) {
		wb_mtime_set_dirty(dir, false);
		wb_lease_end(wb, dir->lease);
	}
	wb_unlock(wb);
	return rc;
}

/* ---- file data ---- */

/** Grows the buffer for a write. False: the write cannot be cached, for example because it would leave a hole. */
static bool
file_reserve(struct wb_cache *wb, struct wb_file *file, daos_off_t off, size_t bytes)
{
	size_t capacity = MAX_OF(MIN_OF(2 * file->capacity, (size_t)WB_FILE_BYTES_MAX), off + bytes);
	char  *buf;

	if (file->data != WB_DATA_DIRTY || off > file->size || bytes > WB_FILE_BYTES_MAX - off ||
	    (file->name != NULL && !wb_dir_accepts_changes(wb, file->name->dir)))
		return false;
	if (off + bytes <= file->capacity)
		return true;
	buf = wb->dirty_bytes + capacity - file->capacity > WB_DIRTY_BYTES_MAX || !wb_has_space(wb) ? NULL
												    : realloc(file->buf, capacity);
	if (buf == NULL)
		return false;
	wb->dirty_bytes += capacity - file->capacity;
	file->buf = buf;
	file->capacity = capacity;
	return true;
}

/** Hands @file over to the engines. Returns WB_NOT_CACHED, or an errno. */
static MAY_YIELD int
file_bypass(struct wb_cache *wb, struct wb_file *file)
{
	int rc = file_uncache(wb, file);

	return rc != 0 ? rc : WB_NOT_CACHED;
}

MAY_YIELD int
wb_write(dfs_obj_t *obj, const d_sg_list_t *sgl, daos_off_t *off)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_file  *file = obj->wb_file;
	const d_iov_t   *iov = sgl->sg_nr == 1 && sgl->sg_iovs->iov_len > 0 ? sgl->sg_iovs : NULL;
	daos_off_t       at;
	int              rc = perm_flush(obj);

	if (rc != 0 || file == NULL)
		return rc != 0 ? rc : WB_NOT_CACHED;
	wb_lock(wb);
	at = *off == WB_AT_END ? file->size : *off;
	if (iov != NULL && file_reserve(wb, file, at, iov->iov_len) &&
	    wb_quota_resize(wb, file, MAX_OF(file->size, at + iov->iov_len))) {
		memcpy(file->buf + at, iov->iov_buf, iov->iov_len);
		file->size = MAX_OF(file->size, at + iov->iov_len);
		file->mtime = wb_now(obj);
		wb_journal_data(wb, file, at, iov->iov_len);
		*off = at;
	} else {
		rc = file_bypass(wb, file);
	}
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
wb_truncate(dfs_obj_t *obj, daos_size_t size)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_file  *file = obj->wb_file;
	int              rc = 0;

	if (file == NULL)
		return WB_NOT_CACHED;
	wb_lock(wb);
	if (file_reserve(wb, file, size, 0) && wb_quota_resize(wb, file, size)) {
		file->size = size;
		file->mtime = wb_now(obj);
		wb_journal_truncation(wb, file);
	} else {
		rc = file_bypass(wb, file);
	}
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
wb_read(dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_size_t *ret_bytes)
{
	struct wb_cache *wb = obj->dfs->wb;
	struct wb_file  *file = obj->wb_file;
	int              rc = 0;

	if (file == NULL)
		return WB_NOT_CACHED;
	wb_lock(wb);
	if (file->data < WB_DATA_CLEAN && sgl != NULL && sgl->sg_nr == 1) {
		*ret_bytes = off >= file->size ? 0 : MIN_OF(sgl->sg_iovs->iov_len, file->size - off);
		if (*ret_bytes > 0)
			memcpy(sgl->sg_iovs->iov_buf, file->buf + off, *ret_bytes);
	} else {
		rc = file_store(wb, file);
		rc = rc != 0 ? rc : WB_NOT_CACHED;
	}
	wb_unlock(wb);
	return rc;
}
