/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** S3 users. Each user is a file; symbolic links index it by email address and by access key ID. */
#include "dfs/dfs_internal.h"
#include "dfs/ds3/ds3_internal.h"

static bool
is_name(const char *name)
{
	return name != NULL && name[0] != '\0' && strnlen(name, DS3_MAX_USER_NAME) < DS3_MAX_USER_NAME;
}

static int
user_check(const char *name, const struct ds3_user_info *info, const ds3_t *ds3)
{
	return ds3 == NULL || info == NULL || !is_name(name) || (info->access_ids_nr > 0 && info->access_ids == NULL) ? EINVAL : 0;
}

static int
name_remove(ds3_t *ds3, enum ds3_dir dir, const char *name)
{
	int rc = dfs_remove(ds3->meta, ds3->dirs[dir], name, false, NULL);

	return rc == ENOENT ? 0 : rc;
}

/** Points the index entry @name at @user, even if it pointed at another user before. */
static int
index_add(ds3_t *ds3, enum ds3_dir dir, const char *name, const char *user)
{
	char text[DS3_MAX_USER_NAME + 16];

	snprintf(text, sizeof(text), "../users/%s", user);
	return ds3_link_replace(ds3->meta, ds3->dirs[dir], name, text);
}

static bool
has_access_id(const struct ds3_user_info *info, const char *id)
{
	for (size_t i = 0; i < info->access_ids_nr; i++)
		if (strcmp(info->access_ids[i], id) == 0)
			return true;
	return false;
}

/** Removes the entries of @info that @kept does not have. */
static int
indexes_remove(ds3_t *ds3, const struct ds3_user_info *info, const struct ds3_user_info *kept)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < info->access_ids_nr; i++)
		if (!has_access_id(kept, info->access_ids[i]))
			rc = name_remove(ds3, DS3_ACCESS_KEYS, info->access_ids[i]);
	if (rc == 0 && info->email != NULL && info->email[0] != '\0' &&
	    (kept->email == NULL || strcmp(kept->email, info->email) != 0))
		rc = name_remove(ds3, DS3_EMAILS, info->email);
	return rc;
}

/** The file is written in the root, where no list of users finds it. So a failure keeps the old record. */
static int
user_store(ds3_t *ds3, const char *name, struct ds3_user_info *info)
{
	char        temporary[DS3_TEMPORARY_BYTES];
	daos_size_t size = info->encoded_length;
	dfs_obj_t  *file;
	int         rc;

	ds3_temporary_name(temporary);
	rc = dfs_open(ds3->meta, NULL, temporary, S_IFREG | 0600, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &file);
	if (rc != 0)
		return rc;
	if (size > 0)
		rc = ds3_io(ds3->meta, file, info->encoded, 0, &size, true, NULL);
	(void)dfs_release(file);
	if (rc == 0)
		rc = dfs_move(ds3->meta, NULL, temporary, ds3->dirs[DS3_USERS], name, NULL);
	if (rc != 0)
		(void)dfs_remove(ds3->meta, NULL, temporary, false, NULL);
	return rc;
}

int
ds3_user_set(const char *name, struct ds3_user_info *info, struct ds3_user_info *old_info, ds3_t *ds3, daos_event_t *ev)
{
	int rc = user_check(name, info, ds3);

	if (rc == 0)
		rc = user_store(ds3, name, info);
	for (size_t i = 0; rc == 0 && i < info->access_ids_nr; i++)
		rc = index_add(ds3, DS3_ACCESS_KEYS, info->access_ids[i], name);
	if (rc == 0 && info->email != NULL && info->email[0] != '\0')
		rc = index_add(ds3, DS3_EMAILS, info->email, name);
	if (rc == 0 && old_info != NULL)
		rc = indexes_remove(ds3, old_info, info);
	return ds3_done(rc, ev);
}

int
ds3_user_remove(const char *name, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev)
{
	int rc = user_check(name, info, ds3);

	if (rc == 0)
		rc = indexes_remove(ds3, info, &(struct ds3_user_info){0});
	if (rc == 0)
		rc = name_remove(ds3, DS3_USERS, name);
	return ds3_done(rc, ev);
}

/** Looks a user up in directory @dir. The whole path is walked, because the links of an index lead to another directory. */
static int
user_lookup(const char *dir, const char *name, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev)
{
	char        path[DS3_MAX_USER_NAME + 16];
	daos_size_t size = 0;
	dfs_obj_t  *file;
	int         rc = user_check(name, info, ds3);

	if (rc == 0 && strchr(name, '/') != NULL)
		rc = ENOENT;
	if (rc == 0) {
		snprintf(path, sizeof(path), "/%s/%s", dir, name);
		rc = dfs_lookup(ds3->meta, path, O_RDONLY, &file, NULL, NULL);
	}
	if (rc != 0)
		return ds3_done(rc, ev);
	rc = dfs_get_size(ds3->meta, file, &size);
	if (rc == 0 && size > info->encoded_length)
		rc = ERANGE;
	else if (rc == 0 && size > 0)
		rc = ds3_io(ds3->meta, file, info->encoded, 0, &size, false, NULL);
	if (rc == 0 || rc == ERANGE)
		info->encoded_length = size;
	(void)dfs_release(file);
	return ds3_done(rc, ev);
}

int
ds3_user_get(const char *name, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev)
{
	return user_lookup("users", name, info, ds3, ev);
}

int
ds3_user_get_by_email(const char *email, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev)
{
	return user_lookup("emails", email, info, ds3, ev);
}

int
ds3_user_get_by_key(const char *key, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev)
{
	return user_lookup("access_keys", key, info, ds3, ev);
}
