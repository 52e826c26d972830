/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Open files. A new file has no name while it is written, so that readers see all of it or nothing. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "dfs/dfs_acl.h"
#include "dfs/dfs_ext.h"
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
	/* The rest describes a file that pydaos_file_create() made. */
	dfs_obj_t  *parent;
	char       *name;
	void       *acl; /**< the default ACL of @parent, or NULL */
	daos_size_t acl_bytes;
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

int
pydaos_file_open(struct pydaos_mount *fs, const char *path, struct pydaos_file **ret_file, struct pydaos_stat *ret_st)
{
	struct pydaos_file *file = file_alloc(fs);

	if (file == NULL)
		return ENOMEM;
	return finish_open(file, dfs_lookup(fs->dfs, path, O_RDONLY, &file->obj, NULL, &file->st), ret_file, ret_st);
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

/** Can the file take its name? Sets *ret_old to what has the name now, or to zeros. */
static int
check_replaceable(const struct pydaos_file *file, struct stat *ret_old)
{
	int rc = dfs_stat(file->dfs, file->parent, file->name, ret_old);

	if (rc == ENOENT) {
		*ret_old = (struct stat){0};
		return 0;
	}
	return rc == 0 && S_ISDIR(ret_old->st_mode) ? EISDIR : rc;
}

int
pydaos_file_create(struct pydaos_mount *fs, const char *path, uint32_t umask_bits, struct pydaos_file **ret_file,
		   struct pydaos_stat *ret_st)
{
	struct pydaos_file *file = file_alloc(fs);
	const char         *name;
	dfs_obj_t          *dir;
	struct stat         old;
	int                 rc;

	if (file == NULL)
		return ENOMEM;
	rc = pydaos_parent_open(fs, path, &dir, &name);
	if (rc != 0)
		return finish_open(file, rc, ret_file, ret_st);
	file->parent = dir;
	file->st = (struct stat){.st_uid = geteuid(), .st_gid = getegid()};
	file->name = strdup(name);
	rc = file->name == NULL ? ENOMEM : check_replaceable(file, &old);
	if (rc == 0)
		rc = dfs_acl_load(dir, DFS_ACL_DEFAULT, &file->acl, &file->acl_bytes);
	if (rc == 0)
		rc = dfs_open_unnamed(fs->dfs, dir, dfs_acl_new_mode(file->acl, file->acl_bytes, 0666, umask_bits), &file->obj,
				      &file->st);
	if (rc == 0)
		file->state = FILE_UNNAMED;
	return finish_open(file, rc, ret_file, ret_st);
}

static int
give_name(struct pydaos_file *file, const char *name)
{
	struct dfs_xattr   acl = {DFS_ACL_ACCESS, file->acl, file->acl_bytes};
	struct dfs_unnamed unnamed = {.st = file->st, .xattrs = &acl, .xattr_nr = dfs_acl_is_extended(file->acl_bytes) ? 1 : 0};
	int                rc = dfs_name_give(file->dfs, file->obj, file->parent, name, &unnamed);

	/* After another error, such as a timeout, the name may exist. Then the data must stay. */
	if (rc != EEXIST && rc != ENOENT && rc != EDQUOT && rc != ENOSPC && rc != EINVAL)
		file->state = FILE_NAMED;
	return rc;
}

/** Only a rename replaces an entry atomically, so the file has a hidden name for a moment. */
static int
replace_existing(struct pydaos_file *file)
{
	char        hidden[sizeof(".pydaos-") + 16];
	struct stat old;
	int         rc = check_replaceable(file, &old);

	if (rc != 0)
		return rc;
	if (S_ISREG(old.st_mode))
		file->st.st_mode = S_IFREG | (old.st_mode & 0777);
	snprintf(hidden, sizeof(hidden), ".pydaos-%016llx", (unsigned long long)file->st.st_ino);
	rc = give_name(file, hidden);
	if (rc != 0)
		return rc;
	rc = dfs_move(file->dfs, file->parent, hidden, file->parent, file->name, NULL);
	if (rc != 0)
		(void)dfs_remove(file->dfs, file->parent, hidden, false, NULL);
	return rc;
}

int
pydaos_file_publish(struct pydaos_file *file, int exclusive)
{
	int rc = file->state == FILE_UNNAMED ? give_name(file, file->name) : EINVAL;

	return rc == EEXIST && !exclusive ? replace_existing(file) : rc;
}

int
pydaos_file_close(struct pydaos_file *file)
{
	struct dfs_gone gone = {.mode = S_IFREG, .found = true};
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
	if (rc == 0 && dfs_file_hole_read_nr(file->obj) != holes_before)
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
