/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_internal.h"
#include "dfs/ds3/ds3_internal.h"
#include "platform/platform.h"

static bool
is_latest(const char *key)
{
	size_t len = strlen(key), end = strlen(DS3_LATEST);

	return len >= end && strcmp(key + len - end, DS3_LATEST) == 0;
}

static int
check_key(const char *key)
{
	return key == NULL || strnlen(key, DS3_MAX_KEY) == DS3_MAX_KEY ? EINVAL : 0;
}

/** Opens the file of @key, following symbolic links. With @create a missing file is created. */
static int
open_file(ds3_bucket_t *b, const char *key, bool create, dfs_obj_t **ret_file)
{
	const char *name;
	dfs_obj_t  *dir;
	mode_t      mode = S_IFREG;
	int         rc = ds3_parent_open(b->dfs, key, create, &dir, &name);

	if (rc != 0)
		return rc;
	if (create)
		rc = dfs_open(b->dfs, dir, name, S_IFREG | 0644, O_RDWR | O_CREAT | O_TRUNC, 0, 0, NULL, ret_file);
	else
		rc = dfs_lookup_rel(b->dfs, dir, name, O_RDWR, ret_file, &mode, NULL);
	if (dir != NULL)
		(void)dfs_release(dir);
	if (rc == 0 && !S_ISREG(mode)) {
		(void)dfs_release(*ret_file);
		rc = EISDIR;
	}
	return rc;
}

static int
obj_make(dfs_obj_t *file, ds3_obj_t **ds3o)
{
	ds3_obj_t *made = malloc(sizeof(*made));

	if (made == NULL) {
		(void)dfs_release(file);
		return -ENOMEM;
	}
	made->file = file;
	*ds3o = made;
	return 0;
}

int
ds3_obj_create(const char *key, ds3_obj_t **ds3o, ds3_bucket_t *ds3b)
{
	dfs_obj_t *file;
	int        rc = ds3b == NULL || ds3o == NULL ? EINVAL : check_key(key);

	if (rc == 0 && is_latest(key))
		rc = EINVAL;
	if (rc == 0)
		rc = open_file(ds3b, key, true, &file);
	return rc != 0 ? -rc : obj_make(file, ds3o);
}

int
ds3_obj_open(const char *key, ds3_obj_t **ds3o, ds3_bucket_t *ds3b)
{
	char       plain[DS3_MAX_KEY_BUFF];
	dfs_obj_t *file;
	int        rc = ds3b == NULL || ds3o == NULL ? EINVAL : check_key(key);

	if (rc == 0)
		rc = open_file(ds3b, key, false, &file);
	if (rc == ENOENT && is_latest(key)) { /* the bucket had no versions when the object was stored */
		snprintf(plain, sizeof(plain), "%.*s", (int)(strlen(key) - strlen(DS3_LATEST)), key);
		rc = open_file(ds3b, plain, false, &file);
	}
	return rc != 0 ? -rc : obj_make(file, ds3o);
}

int
ds3_obj_close(ds3_obj_t *ds3o)
{
	int rc = ds3o == NULL ? EINVAL : dfs_release(ds3o->file);

	if (rc == 0)
		free(ds3o);
	return -rc;
}

int
ds3_obj_get_info(struct ds3_object_info *info, ds3_bucket_t *ds3b, ds3_obj_t *ds3o)
{
	if (info == NULL || ds3b == NULL || ds3o == NULL)
		return -EINVAL;
	return -ds3_info_get(ds3b->dfs, ds3o->file, DS3_ENTRY_XATTR, info->encoded, &info->encoded_length);
}

int
ds3_obj_set_info(struct ds3_object_info *info, ds3_bucket_t *ds3b, ds3_obj_t *ds3o)
{
	if (info == NULL || ds3b == NULL || ds3o == NULL)
		return -EINVAL;
	return -ds3_info_set(ds3b->dfs, ds3o->file, DS3_ENTRY_XATTR, info->encoded, info->encoded_length);
}

int
ds3_obj_read(void *buf, daos_off_t off, daos_size_t *size, ds3_bucket_t *ds3b, ds3_obj_t *ds3o, daos_event_t *ev)
{
	return buf == NULL || size == NULL || ds3b == NULL || ds3o == NULL
		       ? -EINVAL
		       : -ds3_io(ds3b->dfs, ds3o->file, buf, off, size, false, ev);
}

int
ds3_obj_write(void *buf, daos_off_t off, daos_size_t *size, ds3_bucket_t *ds3b, ds3_obj_t *ds3o, daos_event_t *ev)
{
	return buf == NULL || size == NULL || ds3b == NULL || ds3o == NULL
		       ? -EINVAL
		       : -ds3_io(ds3b->dfs, ds3o->file, buf, off, size, true, ev);
}

int
ds3_obj_destroy(const char *key, ds3_bucket_t *ds3b)
{
	const char *name;
	dfs_obj_t  *dir;
	int         rc = ds3b == NULL ? EINVAL : check_key(key);

	if (rc == 0)
		rc = ds3_parent_open(ds3b->dfs, key, false, &dir, &name);
	if (rc != 0)
		return -rc;
	rc = dfs_remove(ds3b->dfs, dir, name, false, NULL);
	if (dir != NULL)
		(void)dfs_release(dir);
	return -rc;
}

void
ds3_temporary_name(char ret_name[DS3_TEMPORARY_BYTES])
{
	char   text[DAOS_UUID_STR_SIZE];
	uuid_t id;

	plat_uuid_generate(id);
	uuid_unparse_lower(id, text);
	snprintf(ret_name, DS3_TEMPORARY_BYTES, ".ds3-%s", text);
}

int
ds3_link_replace(dfs_t *dfs, dfs_obj_t *dir, const char *name, const char *text)
{
	char       temporary[DS3_TEMPORARY_BYTES];
	dfs_obj_t *link;
	int        rc = dfs_open(dfs, dir, name, S_IFLNK | 0777, O_RDWR | O_CREAT | O_EXCL, 0, 0, text, &link);

	if (rc != EEXIST)
		return rc ?: dfs_release(link);
	ds3_temporary_name(temporary);
	rc = dfs_open(dfs, dir, temporary, S_IFLNK | 0777, O_RDWR | O_CREAT | O_EXCL, 0, 0, text, &link);
	if (rc == 0 && (rc = dfs_release(link) ?: dfs_move(dfs, dir, temporary, dir, name, NULL)) != 0)
		(void)dfs_remove(dfs, dir, temporary, false, NULL);
	return rc;
}

int
ds3_obj_mark_latest(const char *key, ds3_bucket_t *ds3b)
{
	char        link_name[DFS_MAX_NAME + sizeof(DS3_LATEST)];
	const char *name, *bracket;
	dfs_obj_t  *dir;
	int         rc = ds3b == NULL ? EINVAL : check_key(key);

	if (rc == 0 && is_latest(key))
		rc = EINVAL;
	if (rc == 0)
		rc = ds3_parent_open(ds3b->dfs, key, false, &dir, &name);
	if (rc != 0)
		return -rc;
	bracket = strrchr(name, '[');
	snprintf(link_name, sizeof(link_name), "%.*s%s",
		 bracket == NULL ? (int)MIN_OF(strlen(name), (size_t)DFS_MAX_NAME) : (int)(bracket - name), name, DS3_LATEST);
	rc = ds3_link_replace(ds3b->dfs, dir, link_name, name);
	if (dir != NULL)
		(void)dfs_release(dir);
	return -rc;
}
