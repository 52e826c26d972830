/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Opening and creating one name of a directory. */
#include "dfs/quota/quota_charge.h"
#include "dfs/dfs_ctime.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/session/dfs_session.h"
#include "dfs/writeback/wb_ops.h"

#include <sys/sysmacros.h>
#include <unistd.h>
#include "dfs/dfs_acl.h"
#include "dfs/names/dfs_record.h"
#include "dfs/names/dfs_unnamed.h"

/** What dfs_open_stat() was asked for. */
struct open_args {
	dfs_t           *dfs;
	dfs_obj_t       *parent;
	const char      *name;
	mode_t           mode;
	int              flags;
	daos_oclass_id_t cid;
	daos_size_t      chunk_size;
	const char      *value;
	struct stat     *stbuf; /* NULL: not wanted */
	mode_t           umask_bits;
};

static int
open_check(struct open_args *a)
{
	unsigned int mode;
	int          rc;

	rc = dfs_parent_check(a->dfs, &a->parent);
	if (rc == 0)
		rc = dfs_name_check(a->name);
	if (rc == 0)
		rc = dfs_open_mode(a->flags, &mode);
	if (rc != 0)
		return rc;
	if ((a->flags & (O_CREAT | O_TRUNC)) || (a->flags & O_ACCMODE) != O_RDONLY)
		rc = dfs_write_check(a->dfs);
	if (rc != 0 || !(a->flags & O_CREAT))
		return rc;
	if (S_ISLNK(a->mode) && (a->value == NULL || a->value[0] == '\0'))
		return EINVAL;
	if (S_ISLNK(a->mode) && strnlen(a->value, DFS_MAX_PATH) >= DFS_MAX_PATH)
		return ENAMETOOLONG;
	return 0;
}

int
dfs_type_check(mode_t want, mode_t have)
{
	want &= S_IFMT;
	have &= S_IFMT;
	if (want == 0 || want == have)
		return 0;
	if (have == S_IFLNK)
		return ELOOP;
	if (have == S_IFDIR)
		return EISDIR;
	return want == S_IFDIR ? ENOTDIR : EINVAL;
}

static int
finish_open(struct open_args *a, const struct dfs_entry *entry, dfs_obj_t **ret_obj)
{
	dfs_obj_t *obj;
	int        rc;

	rc = dfs_obj_from_entry(a->dfs, a->parent->oid, a->name, a->flags, entry, &obj);
	if (rc == 0 && a->stbuf != NULL) {
		rc = dfs_entry_stat(a->dfs, entry, obj->oh, a->stbuf);
		if (rc != 0)
			(void)dfs_release(obj);
	}
	if (rc != 0)
		return rc;
	dfs_trail_set(obj, a->parent);
	*ret_obj = obj;
	return 0;
}

static int
truncate_new(struct open_args *a, const struct dfs_entry *entry)
{
	dfs_obj_t *obj;
	int        rc = dfs_obj_from_entry(a->dfs, a->parent->oid, a->name, O_RDWR, entry, &obj);

	if (rc != 0)
		return rc;
	rc = dfs_size_set(obj, 0);
	(void)dfs_release(obj);
	return rc;
}

static int
open_existing(struct open_args *a, dfs_obj_t **ret_obj)
{
	uint64_t         named_at = dfs_session_now(a->dfs);
	struct dfs_entry entry;
	int              rc;

	rc = dfs_name_find(a->parent, a->name, true, &entry);
	if (rc != 0)
		return rc;
	rc = dfs_type_check(a->mode, entry.mode);
	if (rc == 0 && (a->flags & O_TRUNC) && S_ISREG(entry.mode))
		rc = truncate_new(a, &entry);
	if (rc == 0)
		rc = finish_open(a, &entry, ret_obj);
	if (rc == 0)
		(*ret_obj)->named_at = named_at;
	free(entry.value);
	return rc;
}

static int
entry_init(struct open_args *a, struct dfs_entry *e)
{
	struct timespec now = dfs_now();

	*e = (struct dfs_entry){.mode = a->mode, .mtime = now, .ctime = dfs_ctime_at(a->dfs, now), .atime = now, .has_atime = true};
	e->uid = a->stbuf != NULL ? a->stbuf->st_uid : geteuid();
	e->gid = a->stbuf != NULL ? a->stbuf->st_gid : getegid();
	switch (a->mode & S_IFMT) {
	case S_IFREG:
		e->chunk_size = a->chunk_size != 0 ? a->chunk_size : a->parent->chunk_size;
		return dfs_file_oid_new(a->dfs, a->parent, a->name, a->cid, &e->oid);
	case S_IFDIR:
		e->chunk_size = a->chunk_size != 0 ? a->chunk_size : a->parent->chunk_size;
		e->oclass     = a->parent->oclass;
		break;
	case S_IFLNK:
		e->value = (char *)a->value;
		e->size  = strlen(a->value);
		e->mode  = S_IFLNK | 0777;
		break;
	case S_IFIFO:
	case S_IFSOCK:
		break;
	case S_IFCHR:
	case S_IFBLK:
		if (a->stbuf == NULL)
			return ENOTSUP; /* dfs_open() cannot say which device */
		e->device = (uint64_t)major(a->stbuf->st_rdev) << 32 | minor(a->stbuf->st_rdev);
		break;
	default:
		return ENOTSUP;
	}
	return dfs_oid_new(a->dfs, a->parent, a->mode, a->cid, &e->oid);
}

/**
 * The name is there: by us? A request whose answer was lost, because the engine died with it, is sent again and then
 * finds what it made itself. No two creations have the same object.
 */
static bool
is_made_by_us(struct open_args *a, const struct dfs_entry *ours)
{
	struct dfs_entry there;
	bool             same;

	if (wb_entry_fetch(a->parent, a->name, false, &there) != 0)
		return false;
	same = there.oid.lo == ours->oid.lo && there.oid.hi == ours->oid.hi;
	free(there.value);
	return same;
}

/** With what the directory's default access control list hands down. */
static int
insert(struct open_args *a, struct dfs_entry *entry, struct dfs_delta *reservation, bool *ret_is_cached)
{
	struct dfs_xattr lists[2] = {0};
	uint32_t         nr = 0;
	daos_size_t      bytes = 0;
	void            *acl = NULL;
	int              rc = S_ISLNK(entry->mode) ? 0 : dfs_acl_load(a->parent, DFS_ACL_DEFAULT, &acl, &bytes);

	if (rc != 0)
		return rc;
	if (!S_ISLNK(entry->mode))
		entry->mode = dfs_acl_new_mode(acl, bytes, entry->mode, a->umask_bits);
	if (dfs_acl_is_extended(bytes))
		lists[nr++] = (struct dfs_xattr){DFS_ACL_ACCESS, acl, bytes};
	if (acl != NULL && S_ISDIR(entry->mode))
		lists[nr++] = (struct dfs_xattr){DFS_ACL_DEFAULT, acl, bytes};
	if (nr > 0)
		entry->size = DFS_SIZE_ACL;
	rc = nr > 0 ? WB_NOT_CACHED : wb_insert(a->parent, a->name, entry);
	*ret_is_cached = rc == 0;
	if (rc == WB_NOT_CACHED)
		rc = dfs_intend_name(a->parent, a->name, entry->oid, reservation)
			     ?: dfs_dir_insert(a->parent, a->name, entry, lists, nr);
	if (rc == ENOSPC && dfs_reap_for_space(a->dfs))
		rc = dfs_intend_name(a->parent, a->name, entry->oid, reservation)
			     ?: dfs_dir_insert(a->parent, a->name, entry, lists, nr);
	free(acl);
	return rc;
}

static int
create(struct open_args *a, dfs_obj_t **ret_obj)
{
	struct dfs_delta   reservation = {0};
	struct dfs_entry   entry, there;
	uint64_t           named_at = dfs_session_now(a->dfs);
	bool               is_cached = false;
	int                rc;

	rc = entry_init(a, &entry);
	if (rc == 0)
		rc = dfs_reserve_new(a->parent, &entry, &reservation);
	if (rc == EDQUOT && wb_entry_fetch(a->parent, a->name, false, &there) == 0)
		rc = EEXIST;
	if (rc == 0 && dfs_is_device(entry.mode))
		rc = dfs_super_raise(a->dfs);
	if (rc == 0)
		rc = insert(a, &entry, &reservation, &is_cached);
	if ((rc == EEXIST || rc == daos_der2errno(-DER_TX_UNCERTAIN)) && entry.oid.lo != 0 && is_made_by_us(a, &entry))
		rc = 0;
	if (rc == 0)
		rc = dfs_obj_from_entry(a->dfs, a->parent->oid, a->name, a->flags, &entry, ret_obj);
	if (rc == 0) {
		(*ret_obj)->named_at = named_at;
		(*ret_obj)->is_created = true;
		(*ret_obj)->record_doubted = true; /* a new directory has no record */
		dfs_trail_set(*ret_obj, a->parent);
	}
	if (rc == 0 && !is_cached) /* a batch stores its own charges */
		dfs_charge_new(*ret_obj, a->parent, &entry, &reservation);
	dfs_delta_cancel(a->dfs, &reservation);
	if (rc == 0 && a->stbuf != NULL)
		dfs_entry_stat_new(a->dfs, &entry, a->stbuf);
	return rc;
}

/** Without O_EXCL others may create or unlink in between: then the other way is taken. */
static int
open_or_create(struct open_args *a, dfs_obj_t **ret_obj)
{
	int rc;

	if (!(a->flags & O_CREAT))
		return open_existing(a, ret_obj);
	if ((a->flags & O_EXCL) || !(S_ISREG(a->mode) || S_ISDIR(a->mode)))
		return create(a, ret_obj);
	for (unsigned tries = 0; tries < 100; tries++) {
		rc = open_existing(a, ret_obj);
		if (rc != ENOENT)
			return rc;
		rc = create(a, ret_obj);
		if (rc != EEXIST)
			return rc;
	}
	return EBUSY;
}

int
dfs_open_stat(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
	      daos_oclass_id_t cid, daos_size_t chunk_size, const char *value, dfs_obj_t **obj,
	      struct stat *stbuf)
{
	struct open_args a = {dfs, parent, name, mode, flags, cid, chunk_size, value, stbuf, 0};
	int              rc;

	if (dfs == NULL || obj == NULL)
		return EINVAL;
	if (flags & O_APPEND)
		return ENOTSUP; /* writes say where they go */
	if ((mode & S_IFMT) == 0 && (flags & O_CREAT))
		return EINVAL;
	rc = open_check(&a);
	return rc == 0 ? open_or_create(&a, obj) : rc;
}

int
dfs_open_masked(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, mode_t umask_bits, int flags, const char *value,
		dfs_obj_t **obj, struct stat *stbuf)
{
	struct open_args a = {dfs, parent, name, mode, flags, 0, 0, value, stbuf, umask_bits & 0777};
	int              rc = open_check(&a);

	return rc == 0 ? open_or_create(&a, obj) : rc;
}

int
dfs_open(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, int flags,
	 daos_oclass_id_t cid, daos_size_t chunk_size, const char *value, dfs_obj_t **obj)
{
	int rc = dfs_open_stat(dfs, parent, name, mode, flags, cid, chunk_size, value, obj, NULL);

	if (rc != EISDIR && rc != ELOOP)
		return rc;
	return S_ISDIR(mode) ? ENOTDIR : EINVAL; /* another type, as public DAOS has it */
}

int
dfs_mkdir(dfs_t *dfs, dfs_obj_t *parent, const char *name, mode_t mode, daos_oclass_id_t cid)
{
	dfs_obj_t *obj;
	int        rc;

	rc = dfs_open_stat(dfs, parent, name, S_IFDIR | (mode & ~(mode_t)S_IFMT),
			   O_CREAT | O_EXCL | O_RDWR, cid, 0, NULL, &obj, NULL);
	return rc == 0 ? dfs_release(obj) : rc;
}

/** A link was found where it is not wanted: what it leads to. */
static int
follow(dfs_t *dfs, dfs_obj_t *parent, const char *name, int flags, dfs_obj_t **obj, struct stat *stbuf)
{
	int rc;

	(void)dfs_release(*obj);
	rc = dfs_obj_find(dfs, parent, name, flags & O_ACCMODE, obj);
	if (rc != 0)
		return rc;
	if ((flags & O_TRUNC) && S_ISREG((*obj)->mode))
		rc = dfs_punch(dfs, *obj, 0, DFS_MAX_FSIZE);
	if (rc == 0 && stbuf != NULL)
		rc = dfs_ostat(dfs, *obj, stbuf);
	if (rc != 0)
		(void)dfs_release(*obj);
	return rc;
}

int
dfs_lookup_rel(dfs_t *dfs, dfs_obj_t *parent, const char *name, int flags, dfs_obj_t **obj,
	       mode_t *mode, struct stat *stbuf)
{
	struct stat      st = {0};
	struct open_args a  = {.dfs = dfs, .parent = parent, .name = name,
			       .flags = flags & (O_ACCMODE | O_TRUNC)};
	int              rc;

	if (dfs == NULL || obj == NULL)
		return EINVAL;
	if (flags & O_APPEND)
		return ENOTSUP;
	a.stbuf = stbuf == NULL ? NULL : &st;
	rc      = open_check(&a);
	if (rc == 0)
		rc = open_existing(&a, obj);
	if (rc == 0 && S_ISLNK((*obj)->mode) && !(flags & O_NOFOLLOW))
		rc = follow(dfs, parent, name, flags, obj, a.stbuf);
	if (rc == 0 && mode != NULL)
		*mode = (*obj)->mode;
	if (rc == 0 && stbuf != NULL)
		*stbuf = st;
	return rc;
}

/* ---- files that get their name later ---- */

int
dfs_open_unnamed(dfs_t *dfs, dfs_obj_t *parent, mode_t mode, dfs_obj_t **obj, struct stat *stbuf)
{
	return dfs_open_unnamed_as(dfs, parent, mode, OC_UNKNOWN, 0, obj, stbuf);
}

int
dfs_open_unnamed_as(dfs_t *dfs, dfs_obj_t *parent, mode_t mode, daos_oclass_id_t cid, daos_size_t chunk_size, dfs_obj_t **obj,
		    struct stat *stbuf)
{
	struct open_args   a = {.dfs = dfs,
				.parent = parent,
				.mode = S_IFREG | (mode & 07777),
				.cid = cid,
				.chunk_size = chunk_size,
				.stbuf = stbuf};
	struct dfs_delta   reservation = {0};
	struct dfs_entry   entry;
	int                rc = dfs_parent_check(dfs, &a.parent);

	if (rc == 0)
		rc = dfs_write_check(dfs);
	if (rc == 0)
		rc = entry_init(&a, &entry);
	if (rc == 0)
		rc = dfs_reserve_new(a.parent, &entry, &reservation);
	if (rc == 0) /* no entry of a directory is called "/" */
		rc = dfs_obj_from_entry(dfs, a.parent->oid, "/", O_RDWR, &entry, obj);
	if (rc == 0)
		(*obj)->named_at = dfs_session_now(dfs);
	if (rc == 0 && (rc = dfs_unnamed_add(*obj, &entry)) != 0) {
		(void)dfs_release(*obj);
		*obj = NULL;
	}
	if (rc == 0)
		dfs_charge_new(*obj, a.parent, &entry, &reservation);
	dfs_delta_cancel(dfs, &reservation);
	if (rc != 0)
		return rc;
	dfs_entry_stat_new(dfs, &entry, stbuf);
	stbuf->st_nlink = 0;
	return 0;
}

int
dfs_name_give(dfs_t *dfs, dfs_obj_t *obj, dfs_obj_t *parent, const char *name, const struct dfs_unnamed *file)
{
	struct open_args   a = {.dfs = dfs, .parent = parent, .name = name, .flags = O_RDWR};
	struct dfs_entry   entry = {.mode = S_IFREG | (file->st.st_mode & 07777),
				    .oid = obj->oid,
				    .mtime = file->st.st_mtim,
				    .ctime = dfs_ctime_now(dfs),
				    .atime = file->st.st_atim,
				    .has_atime = true,
				    .chunk_size = obj->chunk_size,
				    .uid = file->st.st_uid,
				    .gid = file->st.st_gid,
				    .epoch = file->mtime_at};
	struct dfs_delta   reservation = {0};
	int                rc = open_check(&a);

	for (uint32_t i = 0; rc == 0 && i < file->xattr_nr; i++) {
		if (dfs_xattr_is_flagged(file->xattrs[i].name)) {
			entry.size = DFS_SIZE_ACL;
			dfs_obj_acl_seen(obj);
			rc = dfs_acl_is_name(file->xattrs[i].name) ? dfs_super_raise(dfs) : 0;
		}
	}
	if (rc == 0)
		rc = dfs_reserve_change(dfs, &entry, a.parent, &reservation)
			     ?: dfs_intend_name(a.parent, name, obj->oid, &reservation);
	if (rc == 0)
		rc = dfs_dir_insert_unnamed(a.parent, name, &entry, file);
	if (rc == EEXIST && is_made_by_us(&a, &entry))
		rc = 0;
	if (rc == 0) {
		dfs_obj_rename(obj, a.parent, name);
		dfs_charge_moved(a.parent, name, obj->oid, &reservation);
	}
	dfs_delta_cancel(dfs, &reservation);
	return rc;
}
