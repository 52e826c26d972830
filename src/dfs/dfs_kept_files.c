/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Bytes, sizes and times of what was made under a lease. A small file stays in memory until its name is sent. */
#include "dfs/dfs_kept.h"

#include "client/client_array.h"
#include "platform/platform.h"

#define DIR_BYTES 4096u

void
dfs_kept_attach(dfs_obj_t *obj)
{
	struct dfs_leases *ls = obj->dfs->leases;

	if (ls == NULL || !S_ISREG(obj->mode))
		return;
	kept_lock(ls);
	obj->kept = kept_file_find(ls, obj->oid);
	if (obj->kept != NULL)
		obj->kept->refs++;
	kept_unlock(ls);
}

void
dfs_kept_detach(dfs_obj_t *obj)
{
	if (obj->kept == NULL)
		return;
	kept_lock(obj->dfs->leases);
	kept_file_put(obj->dfs->leases, obj->kept);
	kept_unlock(obj->dfs->leases);
}

daos_epoch_t
dfs_kept_epoch(const dfs_obj_t *obj)
{
	return obj->kept == NULL ? 0 : obj->kept->epoch;
}

int
dfs_kept_data(dfs_t *dfs, struct dfs_entry *entry, struct client_array_usage *ret_data)
{
	struct dfs_leases *ls = dfs->leases;
	struct kept_file  *file;
	struct kept_dir   *dir;
	int                rc = 0;

	if (ls == NULL)
		return DFS_NOT_KEPT;
	kept_lock(ls);
	file = S_ISREG(entry->mode) ? kept_file_find(ls, entry->oid) : NULL;
	dir = S_ISDIR(entry->mode) ? kept_dir_find(ls, entry->oid) : NULL;
	if (file != NULL &&
	    (file->data < KEPT_SENT || (file->data == KEPT_SENT && file->name != NULL && kept_is_valid(file->name->dir)))) {
		*ret_data = (struct client_array_usage){.size = file->size, .used = file->size};
		entry->mtime = file->mtime;
	} else if (kept_is_valid(dir) && dir->knows_time) {
		*ret_data = (struct client_array_usage){.size = DIR_BYTES, .used = DIR_BYTES};
		entry->mtime = dir->mtime;
	} else {
		rc = DFS_NOT_KEPT;
	}
	kept_unlock(ls);
	return rc;
}

/* ---- leaving it to the engines ---- */

/** Until they have its bytes. */
static int
file_store(struct dfs_leases *ls, struct kept_file *file)
{
	int rc = 0;

	while (rc == 0 && file->data < KEPT_SENT) {
		struct kept_dir *dir = file->name == NULL ? NULL : file->name->dir;

		if (file->data == KEPT_HELD && file->size == 0) { /* its name may wait */
			if (dir != NULL)
				kept_file_stamp(file);
			kept_file_become(ls, file, KEPT_FREE);
		} else if (dir != NULL) {
			dir->refs++;
			rc = kept_dir_send(ls, dir);
			kept_dir_put(dir);
		} else if (file->data == KEPT_HELD) {
			rc = kept_file_send(ls, file);
		} else {
			kept_wait(ls, &ls->changed, NSEC_PER_SEC);
		}
	}
	return rc == 0 && file->data == KEPT_LOST ? EIO : rc;
}

static int
file_release(struct dfs_leases *ls, struct kept_file *file)
{
	int rc = file_store(ls, file);

	if (rc == 0 && file->data == KEPT_SENT && file->name != NULL && !file->name->in_batch && !d_list_empty(&file->name->link))
		kept_file_stamp(file); /* it was renamed, and may have been given a time */
	if (rc == 0)
		kept_file_become(ls, file, KEPT_FREE);
	return rc;
}

static int
dir_release(struct dfs_leases *ls, struct kept_dir *dir)
{
	int rc;

	dir->refs++;
	dir->touched = dir->passed = true;
	rc = kept_dir_send(ls, dir);
	if (rc == 0) {
		kept_time_send(ls, dir);
		dir->knows_time = dir->time_due = false;
	}
	kept_dir_put(dir);
	return rc;
}

/** Invariant 7: else a crash could leave a secret readable, or a stranger's bytes set-user-ID. Without the lock. */
static int
rights_send(dfs_obj_t *obj)
{
	uint32_t      nr = obj->rights_nr;
	daos_obj_id_t dir;
	int           rc;

	if (nr == obj->rights_sent_nr)
		return 0;
	kept_lock(obj->dfs->leases);
	dir = obj->rights_dir;
	kept_unlock(obj->dfs->leases);
	rc = dfs_kept_send(obj->dfs, dir);
	if (rc == 0)
		obj->rights_sent_nr = nr;
	return rc;
}

int
dfs_kept_release(dfs_obj_t *obj)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct kept_dir   *dir;
	int                rc = rights_send(obj);

	if (rc != 0 || ls == NULL || (obj->kept == NULL && !S_ISDIR(obj->mode)))
		return rc;
	kept_lock(ls);
	if (obj->kept != NULL)
		rc = file_release(ls, obj->kept);
	else if ((dir = kept_dir_find(ls, obj->oid)) != NULL)
		rc = dir_release(ls, dir);
	kept_unlock(ls);
	return rc;
}

int
dfs_kept_destroy(dfs_t *dfs, const struct dfs_gone *gone)
{
	struct dfs_leases *ls = dfs->leases;
	struct kept_file  *file;
	struct kept_dir   *dir;
	int                rc = 0;

	if (ls == NULL)
		return DFS_NOT_KEPT;
	kept_lock(ls);
	file = kept_file_find(ls, gone->oid);
	dir = kept_dir_find(ls, gone->oid);
	if (file != NULL && file->data == KEPT_HELD) { /* it may be opened once more, as an empty file */
		kept_file_become(ls, file, KEPT_SENT);
		file->size = 0;
	}
	if (file != NULL && file->leaving)
		file->unwanted = true;
	else if (file == NULL || (file->has_data && !file->stays))
		rc = DFS_NOT_KEPT;
	if (file != NULL && file->stays && !d_list_empty(&file->link)) {
		d_list_del(&file->link);
		kept_file_put(ls, file);
	}
	if (dir != NULL && dir->depth == 0) {
		dir->time_due = false;
		kept_lease_end(ls, dir->lease);
	}
	kept_unlock(ls);
	return rc;
}

/* ---- bytes ---- */

/** Without holes, which would become zeroes. */
static bool
file_make_room(struct dfs_leases *ls, struct kept_file *file, daos_off_t off, size_t bytes)
{
	size_t room = MAX_OF(MIN_OF(2 * file->room, (size_t)KEPT_FILE_BYTES), off + bytes);
	char  *buf;

	if (file->data != KEPT_HELD || off > file->size || bytes > KEPT_FILE_BYTES - off ||
	    (file->name != NULL && !kept_takes_changes(ls, file->name->dir)))
		return false;
	if (off + bytes <= file->room)
		return true;
	buf = ls->held_bytes + room - file->room > KEPT_HELD_BYTES || !kept_has_room(ls) ? NULL : realloc(file->buf, room);
	if (buf == NULL)
		return false;
	ls->held_bytes += room - file->room;
	file->buf = buf;
	file->room = room;
	return true;
}

/** Returns DFS_NOT_KEPT, or an errno. */
static int
file_pass(struct dfs_leases *ls, struct kept_file *file)
{
	int rc = file_release(ls, file);

	return rc != 0 ? rc : DFS_NOT_KEPT;
}

int
dfs_kept_write(dfs_obj_t *obj, const d_sg_list_t *sgl, daos_off_t *off)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct kept_file  *file = obj->kept;
	const d_iov_t     *iov = sgl->sg_nr == 1 && sgl->sg_iovs->iov_len > 0 ? sgl->sg_iovs : NULL;
	daos_off_t         at;
	int                rc = rights_send(obj);

	if (rc != 0 || file == NULL)
		return rc != 0 ? rc : DFS_NOT_KEPT;
	kept_lock(ls);
	at = *off == DFS_KEPT_AT_END ? file->size : *off;
	if (iov != NULL && file_make_room(ls, file, at, iov->iov_len)) {
		memcpy(file->buf + at, iov->iov_buf, iov->iov_len);
		file->size = MAX_OF(file->size, at + iov->iov_len);
		file->mtime = kept_now(obj);
		*off = at;
	} else {
		rc = file_pass(ls, file);
	}
	kept_unlock(ls);
	return rc;
}

int
dfs_kept_resize(dfs_obj_t *obj, daos_size_t size)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct kept_file  *file = obj->kept;
	int                rc = 0;

	if (file == NULL)
		return DFS_NOT_KEPT;
	kept_lock(ls);
	if (file_make_room(ls, file, size, 0)) {
		file->size = size;
		file->mtime = kept_now(obj);
	} else {
		rc = file_pass(ls, file);
	}
	kept_unlock(ls);
	return rc;
}

int
dfs_kept_read(dfs_obj_t *obj, d_sg_list_t *sgl, daos_off_t off, daos_size_t *ret_bytes)
{
	struct dfs_leases *ls = obj->dfs->leases;
	struct kept_file  *file = obj->kept;
	int                rc = 0;

	if (file == NULL)
		return DFS_NOT_KEPT;
	kept_lock(ls);
	if (file->data < KEPT_SENT && sgl != NULL && sgl->sg_nr == 1) {
		*ret_bytes = off >= file->size ? 0 : MIN_OF(sgl->sg_iovs->iov_len, file->size - off);
		if (*ret_bytes > 0)
			memcpy(sgl->sg_iovs->iov_buf, file->buf + off, *ret_bytes);
	} else {
		rc = file_store(ls, file);
		rc = rc != 0 ? rc : DFS_NOT_KEPT;
	}
	kept_unlock(ls);
	return rc;
}
