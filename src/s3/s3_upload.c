/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_upload.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_names.h"
#include "s3/s3_text.h"

#define UPLOADS_MAX 100000u

static int
dir_of(struct s3_bucket *b, bool create, dfs_obj_t **ret_dir)
{
	return s3_bucket_hidden(b, "uploads", create, ret_dir);
}

int
s3_upload_create(struct s3_bucket *b, const char *key, const char *user, json_t *meta, char ret_id[S3_UPLOAD_BYTES])
{
	struct timespec  now = {.tv_sec = time(NULL)};
	char             date[S3_TIME_BYTES];
	struct s3_object obj = {.meta = json_pack("{s:s, s:s, s:s, s:o}", "key", key, "user", user, "created",
						  s3_time_iso(now, date), "object", meta)};
	dfs_obj_t       *dir = NULL;
	uuid_t           uuid;
	int              rc = obj.meta == NULL ? EINVAL : dir_of(b, true, &dir);

	uuid_generate(uuid);
	uuid_unparse_lower(uuid, ret_id);
	if (rc == 0)
		rc = dfs_open(b->dfs, dir, ret_id, S_IFDIR | 0700, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &obj.file);
	if (rc == 0) {
		rc = s3_object_keep_meta(b, &obj);
		(void)dfs_release(obj.file);
	}
	if (dir != NULL)
		(void)dfs_release(dir);
	json_decref(obj.meta);
	return rc;
}

static bool
is_id(const char *id)
{
	uuid_t uuid;

	return strlen(id) == 36 && uuid_parse(id, uuid) == 0;
}

int
s3_upload_open(struct s3_bucket *b, const char *id, const char *key, struct s3_upload *ret_upload)
{
	struct s3_object obj;
	const char      *own;
	dfs_obj_t       *dir;
	int              rc = is_id(id) ? dir_of(b, false, &dir) : ENOENT;

	if (rc != 0)
		return rc;
	rc = s3_object_open_at(b, dir, id, true, &obj);
	(void)dfs_release(dir);
	if (rc != 0)
		return rc;
	own = json_string_value(json_object_get(obj.meta, "key"));
	if (own == NULL || (key != NULL && strcmp(own, key) != 0)) {
		s3_object_close(&obj);
		return ENOENT;
	}
	*ret_upload = (struct s3_upload){.dir = obj.file, .meta = obj.meta};
	snprintf(ret_upload->id, sizeof(ret_upload->id), "%s", id);
	return 0;
}

void
s3_upload_close(struct s3_upload *u)
{
	if (u->dir != NULL)
		(void)dfs_release(u->dir);
	json_decref(u->meta);
	*u = (struct s3_upload){0};
}

int
s3_upload_remove(struct s3_bucket *b, const char *id)
{
	dfs_obj_t *dir;
	int        rc = is_id(id) ? dir_of(b, false, &dir) : ENOENT;

	if (rc != 0)
		return rc;
	rc = dfs_remove(b->dfs, dir, id, true, NULL);
	(void)dfs_release(dir);
	return rc;
}

/* ---- lists ---- */

static int
by_key(const void *a, const void *b)
{
	const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
	int           order = strcmp(json_string_value(json_object_get(x, "key")), json_string_value(json_object_get(y, "key")));

	return order != 0 ? order
			  : strcmp(json_string_value(json_object_get(x, "id")), json_string_value(json_object_get(y, "id")));
}

/** json_t has no sort: take the members out and put them back. */
static int
sort(json_t *list)
{
	size_t   nr = json_array_size(list);
	json_t **all = malloc((nr + 1) * sizeof(json_t *));

	if (all == NULL)
		return ENOMEM;
	for (size_t i = 0; i < nr; i++)
		all[i] = json_incref(json_array_get(list, i));
	qsort(all, nr, sizeof(json_t *), by_key);
	json_array_clear(list);
	for (size_t i = 0; i < nr; i++)
		json_array_append_new(list, all[i]);
	free(all);
	return 0;
}

int
s3_upload_list(struct s3_bucket *b, json_t **ret_list)
{
	struct dfs_names_args args = {.dfs = b->dfs, .prefix = "", .after = "", .nr_max = UPLOADS_MAX};
	struct dfs_names      names = {0};
	json_t               *list = json_array();
	int                   rc = dir_of(b, false, &args.dirs[0]);

	if (rc == 0) {
		rc = dfs_names_load(&args, &names);
		(void)dfs_release(args.dirs[0]);
	}
	for (uint32_t i = 0; rc == 0 && i < names.nr; i++) {
		struct s3_upload u;
		char             id[S3_UPLOAD_BYTES];

		snprintf(id, sizeof(id), "%.*s", (int)strcspn(names.all[i].text, "/"), names.all[i].text);
		rc = s3_upload_open(b, id, NULL, &u);
		if (rc == 0) {
			json_object_set_new(u.meta, "id", json_string(id));
			json_array_append(list, u.meta);
			s3_upload_close(&u);
		}
		rc = rc == ENOENT ? 0 : rc;
	}
	dfs_names_fini(&names);
	rc = rc == ENOENT ? 0 : rc;
	if (rc == 0)
		rc = sort(list);
	if (rc != 0)
		json_decref(list);
	else
		*ret_list = list;
	return rc;
}

/* ---- parts ---- */

int
s3_upload_keep(struct s3_upload *u, uint32_t nr, struct s3_new *n, const char *etag)
{
	json_t *meta = json_pack("{s:s}", "etag", etag);
	char    name[S3_PART_BYTES];
	int     rc = meta == NULL ? ENOMEM : s3_new_describe(n, meta);

	snprintf(name, sizeof(name), S3_PART_NAME, nr);
	json_decref(meta);
	return rc != 0 ? rc : s3_new_move(n, u->dir, name, DFS_EXPECT_ANY);
}

int
s3_upload_parts(struct s3_bucket *b, struct s3_upload *u, struct s3_part **ret_parts, uint32_t *ret_nr)
{
	struct dfs_names_args args = {.dfs = b->dfs, .dirs = {u->dir}, .prefix = "", .after = "", .nr_max = S3_PARTS_MAX};
	struct dfs_names      names;
	struct s3_part       *parts = NULL;
	uint32_t              nr = 0;
	int                   rc = dfs_names_load(&args, &names);

	if (rc == 0) {
		parts = calloc(names.nr + 1, sizeof(*parts));
		rc = parts == NULL ? ENOMEM : 0;
	}
	for (uint32_t i = 0; rc == 0 && i < names.nr; i++) {
		struct s3_object obj;

		rc = s3_object_open_at(b, u->dir, names.all[i].text, false, &obj);
		if (rc == 0) {
			parts[nr].nr = (uint32_t)strtoul(names.all[i].text, NULL, 10);
			parts[nr].size = (uint64_t)obj.st.st_size;
			parts[nr].mtime = obj.st.st_mtim;
			snprintf(parts[nr++].etag, S3_ETAG_BYTES, "%s", obj.etag);
			s3_object_close(&obj);
		}
		rc = rc == ENOENT ? 0 : rc;
	}
	dfs_names_fini(&names);
	if (rc != 0) {
		free(parts);
		return rc;
	}
	*ret_parts = parts;
	*ret_nr = nr;
	return 0;
}
