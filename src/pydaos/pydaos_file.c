/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Open files. A new file has no name while it is written, so that readers see all of it or nothing. */
#include <daos_fs_session.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "dfs/dfs_acl.h"
#include "dfs/dfs_loss.h"
#include "dfs/names/dfs_unnamed.h"
#include "pydaos/pydaos_files.h"

enum file_state {
	FILE_NAMED,   /**< it has a name, or an attempt to give it one had an unknown result */
	FILE_UNNAMED, /**< closing it deletes its data */
};

struct pydaos_file {
	dfs_t          *dfs;
	dfs_obj_t      *obj;
	struct stat     st;
	enum file_state state;
	bool            is_kept; /**< by dfs_keep_open(), so libdfs checks each read */
	/* The rest describes a file that pydaos_file_create() made. */
	dfs_obj_t  *parent;
	char       *name;
	void       *acl; /**< the default ACL of @parent, or NULL */
	daos_size_t acl_bytes;
	bool        is_exclusive, imposes_mode;
};

/** Ends each function that opens a file: hands @file to the caller, or closes it if @rc is an error. */
static int
finish_open(struct pydaos_file *file, int rc, struct pydaos_file **ret_file, struct pydaos_stat *ret_st)
{
	if (rc == 0 && !S_ISREG(file->st.st_mode))
		rc = S_ISDIR(file->st.st_mode) ? EISDIR : EINVAL;
	if (rc != 0) {
		(void)pydaos_file_close(file);
		return rc;
	}
	*ret_file = file;
	*ret_st = pydaos_stat_of(&file->st);
	return 0;
}

static struct pydaos_file *
file_alloc(const struct pydaos_mount *fs)
{
	struct pydaos_file *file = calloc(1, sizeof(*file));

	if (file != NULL)
		file->dfs = fs->dfs;
	return file;
}

/**
 * Opens the file so that it outlives its name. If that is not possible, a later removal makes reads fail with ESTALE.
 * Workers that share a handle take no session, because they end without closing it, and would then count as silent.
 */
static int
lookup_and_keep(const struct pydaos_mount *fs, const char *path, struct pydaos_file *file)
{
	for (;;) {
		int rc = dfs_lookup(fs->dfs, path, O_RDONLY, &file->obj, NULL, &file->st);

		if (rc != 0 || !daos_handle_is_valid(fs->coh))
			return rc;
		rc = dfs_keep_open(file->obj);
		file->is_kept = rc == 0;
		if (rc != ESTALE)
			return 0;
		(void)dfs_release(file->obj);
		file->obj = NULL;
	}
}

int
pydaos_file_open(struct pydaos_mount *fs, const char *path, struct pydaos_file **ret_file, struct pydaos_stat *ret_st)
{
	struct pydaos_file *file = file_alloc(fs);
	int                 rc;

	if (file == NULL)
		return ENOMEM;
	rc = lookup_and_keep(fs, path, file);
	if (rc == 0 && S_ISREG(file->st.st_mode)) /* Nobody reads a file that seems empty. */
		rc = dfs_loss_check_end(file->obj);
	return finish_open(file, rc, ret_file, ret_st);
}

int
pydaos_file_open_to_append(struct pydaos_mount *fs, const char *path, uint32_t umask_bits, struct pydaos_file **ret_file,
			   struct pydaos_stat *ret_st)
{
	struct pydaos_file *file = file_alloc(fs);
	const char         *name;
	dfs_obj_t          *dir;
	int                 rc;

	if (file == NULL)
		return ENOMEM;
	rc = pydaos_parent_open(fs, path, &dir, &name);
	if (rc == 0) {
		file->st = (struct stat){.st_uid = geteuid(), .st_gid = getegid()};
		rc = dfs_open_masked(fs->dfs, dir, name, S_IFREG | 0666, umask_bits, O_CREAT | O_RDWR, NULL, &file->obj, &file->st);
		(void)dfs_release(dir);
	}
	if (rc == ELOOP) /* the name is a symbolic link */
		rc = dfs_lookup(fs->dfs, path, O_RDWR, &file->obj, NULL, &file->st);
	return finish_open(file, rc, ret_file, ret_st);
}

/** Can the file take its name? */
static int
check_replaceable(const struct pydaos_file *file)
{
	struct stat old;
	int         rc = dfs_stat(file->dfs, file->parent, file->name, &old);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (file->is_exclusive)
		return EEXIST;
	return S_ISDIR(old.st_mode) ? EISDIR : 0;
}

static int
class_parse(const char *name, daos_oclass_id_t *ret_cid)
{
	if (strncmp(name, "OC_", 3) == 0)
		name += 3;
	*ret_cid = strcmp(name, "UNKNOWN") == 0 ? OC_UNKNOWN : daos_oclass_name2id(name);
	return *ret_cid == OC_UNKNOWN && strcmp(name, "UNKNOWN") != 0 ? EINVAL : 0;
}

int
pydaos_file_create(struct pydaos_mount *fs, const char *path, const struct pydaos_new_file *how, struct pydaos_file **ret_file,
		   struct pydaos_stat *ret_st)
{
	struct pydaos_file *file = file_alloc(fs);
	daos_oclass_id_t    cid;
	const char         *name;
	dfs_obj_t          *dir;
	int                 rc;

	if (file == NULL)
		return ENOMEM;
	rc = class_parse(how->oclass, &cid);
	if (rc == 0)
		rc = pydaos_parent_open(fs, path, &dir, &name);
	if (rc != 0)
		return finish_open(file, rc, ret_file, ret_st);
	file->parent = dir;
	file->is_exclusive = how->is_exclusive != 0;
	file->imposes_mode = how->imposes_mode != 0;
	file->st = (struct stat){.st_uid = geteuid(), .st_gid = getegid()};
	file->name = strdup(name);
	rc = file->name == NULL ? ENOMEM : check_replaceable(file);
	if (rc == 0)
		rc = dfs_acl_load(dir, DFS_ACL_DEFAULT, &file->acl, &file->acl_bytes);
	if (rc == 0)
		rc = dfs_open_unnamed_as(fs->dfs, dir, dfs_acl_new_mode(file->acl, file->acl_bytes, how->mode, how->umask_bits),
					 cid, how->chunk_bytes, &file->obj, &file->st);
	if (rc == 0)
		file->state = FILE_UNNAMED;
	return finish_open(file, rc, ret_file, ret_st);
}

static int
give_name(struct pydaos_file *file, const char *name, const struct dfs_unnamed *unnamed)
{
	int rc = dfs_name_give(file->dfs, file->obj, file->parent, name, unnamed);

	if (rc == 0) /* After an error the name may exist too, but only an orphan is ever freed. */
		file->state = FILE_NAMED;
	return rc;
}

/** Only a rename replaces an entry atomically, so the file has a hidden name for a moment. */
static int
replace_existing(struct pydaos_file *file, const struct dfs_unnamed *unnamed)
{
	char hidden[sizeof(".pydaos-") + 16];
	int  rc;

	snprintf(hidden, sizeof(hidden), ".pydaos-%016llx", (unsigned long long)file->st.st_ino);
	rc = give_name(file, hidden, unnamed);
	if (rc != 0)
		return rc;
	rc = dfs_move(file->dfs, file->parent, hidden, file->parent, file->name, NULL);
	if (rc != 0)
		(void)dfs_remove(file->dfs, file->parent, hidden, false, NULL);
	return rc;
}

/** A write ends the capabilities of a program. The S3 gateway's attributes describe the old bytes: checksums, parts and keys. */
static bool
outlives_contents(const char *xattr)
{
	return strcmp(xattr, "security.capability") != 0 && strcmp(xattr, "user.s3") != 0 &&
	       strncmp(xattr, "user.s3.", strlen("user.s3.")) != 0;
}

/** Loads the attributes of the file that has the name now. Leaves *ret_old zeroed if there is no such file. */
static int
predecessor_load(const struct pydaos_file *file, struct pydaos_attrs *ret_old)
{
	struct stat st;
	dfs_obj_t  *obj;
	int         rc;

	do {
		rc = dfs_lookup_rel(file->dfs, file->parent, file->name, O_RDONLY | O_NOFOLLOW, &obj, NULL, &st);
		if (rc != 0)
			return rc == ENOENT ? 0 : rc;
		if (S_ISREG(st.st_mode))
			rc = pydaos_attrs_load(file->dfs, obj, &st, outlives_contents, ret_old);
		(void)dfs_release(obj);
	} while (rc == ESTALE); /* another writer was faster */
	return rc;
}

/** To its users the new file is the old one with other contents, so the same users may read it. */
static int
replace_and_inherit(struct pydaos_file *file, struct dfs_unnamed unnamed)
{
	struct pydaos_attrs old = {0};
	int                 rc = predecessor_load(file, &old);

	if (rc == 0 && S_ISREG(old.st.mode)) {
		unnamed.st.st_mode = file->imposes_mode ? file->st.st_mode : S_IFREG | (old.st.mode & 0777);
		unnamed.st.st_uid = old.st.uid;
		unnamed.st.st_gid = old.st.gid;
		unnamed.xattrs = old.xattrs;
		unnamed.xattr_nr = old.xattr_nr;
	}
	if (rc == 0)
		rc = replace_existing(file, &unnamed);
	pydaos_attrs_fini(&old);
	return rc;
}

int
pydaos_file_publish(struct pydaos_file *file, const struct pydaos_attrs *attrs)
{
	struct dfs_xattr   acl = {DFS_ACL_ACCESS, file->acl, file->acl_bytes};
	struct dfs_unnamed unnamed = {.st = file->st, .xattrs = &acl, .xattr_nr = dfs_acl_is_extended(file->acl_bytes) ? 1 : 0};
	struct timespec    written;
	int                rc = file->state == FILE_UNNAMED ? 0 : EINVAL;

	if (rc == 0 && attrs != NULL) {
		unnamed =
			(struct dfs_unnamed){.st = pydaos_attrs_stat(attrs), .xattrs = attrs->xattrs, .xattr_nr = attrs->xattr_nr};
		rc = dfs_obj_changed_at(file->obj, &unnamed.mtime_at, &written);
	}
	if (rc == 0)
		rc = give_name(file, file->name, &unnamed);
	if (rc != EEXIST)
		return rc;
	rc = check_replaceable(file);
	if (rc != 0 || file->is_exclusive)
		return rc ?: EEXIST;
	return attrs != NULL ? replace_existing(file, &unnamed) : replace_and_inherit(file, unnamed);
}

int
pydaos_file_close(struct pydaos_file *file)
{
	struct dfs_gone gone = {.mode = S_IFREG, .found = true, .kind = DFS_ORPHAN_UNNAMED};
	int             rc = 0;

	if (file->state == FILE_UNNAMED)
		rc = dfs_obj2id(file->obj, &gone.oid);
	if (file->obj != NULL)
		(void)dfs_release(file->obj);
	if (file->state == FILE_UNNAMED && rc == 0)
		rc = dfs_gone_destroy(file->dfs, &gone);
	if (file->parent != NULL)
		(void)dfs_release(file->parent);
	free(file->acl);
	free(file->name);
	free(file);
	return rc;
}

int
pydaos_file_read(struct pydaos_file *file, uint64_t offset, void *buf, uint64_t bytes)
{
	uint64_t    holes_before = dfs_file_hole_read_nr(file->obj);
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	int         rc;

	d_iov_set(&iov, buf, bytes);
	rc = dfs_read(file->dfs, file->obj, &sgl, offset, &got, NULL);
	if (rc == 0 && got < bytes)
		return ESTALE;
	/* The data of a file that is being removed reads as a hole. */
	if (rc == 0 && !file->is_kept && dfs_file_hole_read_nr(file->obj) != holes_before)
		rc = dfs_obj_confirm(file->obj);
	return rc == ENOENT ? ESTALE : rc;
}

int
pydaos_file_write(struct pydaos_file *file, uint64_t offset, const void *buf, uint64_t bytes)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, (void *)buf, bytes);
	return dfs_write(file->dfs, file->obj, &sgl, offset, NULL);
}

int
pydaos_file_append(struct pydaos_file *file, const void *buf, uint64_t bytes)
{
	int rc = 0;

	for (size_t done = 0, nr = 0; rc == 0 && done < bytes; done += nr) {
		daos_off_t offset;

		rc = dfs_append(file->dfs, file->obj, (const char *)buf + done, bytes - done, &offset, &nr);
	}
	/* The engines accept writes to a file that has no name any more. The caller must not believe that they are stored. */
	if (rc == 0)
		rc = dfs_obj_confirm(file->obj);
	return rc == ENOENT ? ESTALE : rc;
}
