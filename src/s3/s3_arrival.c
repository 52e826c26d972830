/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_arrival.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "dfs/dfs_bucket.h"
#include "s3/s3_text.h"

#define PLACE_BYTES (DAOS_UUID_STR_SIZE + 2 * 17 + DFS_MAX_NAME + 1)
#define STAMP_BYTES (PLACE_BYTES + 24)

/* ---- files ---- */

/** The member "arrived" counts only while the entry has the time of change that the gateway's last edit gave it. */
static time_t
arrival_of_entry(const struct s3_object *obj)
{
	const json_t *arrived = json_object_get(obj->meta, "arrived");

	if (arrived != NULL && (uint64_t)json_integer_value(json_array_get(arrived, 1)) == s3_timespec_ns(obj->item.entry.ctime))
		return (time_t)json_integer_value(json_array_get(arrived, 0));
	return obj->item.entry.ctime.tv_sec;
}

time_t
s3_arrival_of_file(const struct s3_object *obj)
{
	return MAX_OF(arrival_of_entry(obj), obj->st.st_mtim.tv_sec);
}

int
s3_arrival_keep(struct s3_object *obj, const struct dfs_txn *txn)
{
	json_t *arrived = json_pack("[I, I]", (json_int_t)arrival_of_entry(obj), (json_int_t)s3_timespec_ns(dfs_txn_ctime(txn)));

	return json_object_set_new(obj->meta, "arrived", arrived) == 0 ? 0 : ENOMEM;
}

/* ---- stamps ---- */

static void
place_format(const struct s3_bucket *b, ino_t parent, ino_t ino, const char *name, char ret_place[PLACE_BYTES])
{
	char uuid[DAOS_UUID_STR_SIZE];

	uuid_unparse_lower(b->uuid, uuid);
	snprintf(ret_place, PLACE_BYTES, "%s %" PRIx64 " %" PRIx64 " %s", uuid, (uint64_t)parent, (uint64_t)ino, name);
}

/** A stamp is the place, a blank, and the time. Returns false if @value is no stamp of @place. */
static bool
stamp_read(const char *value, size_t bytes, const char *place, time_t *ret_time)
{
	char     text[STAMP_BYTES] = "";
	size_t   len = strlen(place);
	uint64_t seconds;

	if (value == NULL || bytes >= sizeof(text))
		return false;
	memcpy(text, value, bytes);
	if (strncmp(text, place, len) != 0 || text[len] != ' ' || !s3_number_parse(text + len + 1, &seconds) || seconds > INT64_MAX)
		return false;
	*ret_time = (time_t)seconds;
	return true;
}

/** Without the stamp, the directory can only seem younger than it is. So a failure does no harm. */
static void
stamp_write(struct s3_bucket *b, dfs_obj_t *dir, const char *place, time_t time)
{
	char text[STAMP_BYTES];
	int  len = snprintf(text, sizeof(text), "%s %lld", place, (long long)time);

	(void)dfs_setxattr(b->dfs, dir, DFS_ARRIVAL_XATTR, text, (daos_size_t)len, 0);
}

/* ---- directories and buckets ---- */

static ino_t
ino_of(const struct dfs_item *item)
{
	struct stat st = {0};

	if (item->obj != NULL)
		dfs_item_stat_entry(item, &st);
	return st.st_ino;
}

static time_t
arrival_of_dir(struct s3_bucket *b, const struct dfs_item *parent, const char *name, const struct dfs_item *dir,
	       enum s3_stamping stamping)
{
	char   place[PLACE_BYTES];
	time_t time = dir->entry.ctime.tv_sec;

	place_format(b, ino_of(parent), ino_of(dir), name, place);
	if (!stamp_read(dir->value, dir->value_bytes, place, &time) && stamping == S3_STAMPS_WRITE)
		stamp_write(b, dir->obj, place, time);
	return time;
}

int
s3_arrival_of_path(struct s3_bucket *b, struct dfs_txn *txn, const char *key, ino_t ino, enum s3_stamping stamping,
		   time_t *ret_time)
{
	const struct dfs_item_attrs attrs = {.value = DFS_ARRIVAL_XATTR, .flag = S3_XATTR_IMPLIED};
	char                        path[S3_PATH_BYTES + sizeof("/" S3_NAME_SELF)], *rest;
	struct dfs_item             parent = {0}, item = {0};
	int                         rc = 0;

	*ret_time = 0;
	s3_key_to_path(key, path);
	memcpy(path + strlen(path), "/" S3_NAME_SELF, sizeof("/" S3_NAME_SELF)); /* reached only if the key's name is a directory */
	for (char *name = strtok_r(path, "/", &rest); name != NULL; name = strtok_r(NULL, "/", &rest)) {
		time_t time;

		dfs_item_close(&parent);
		parent = item;
		rc = dfs_item_open(b->dfs, txn, parent.obj, name, &attrs, &item);
		if (rc != 0 || !S_ISDIR(item.entry.mode))
			break;
		time = arrival_of_dir(b, &parent, name, &item, stamping);
		*ret_time = MAX_OF(*ret_time, time);
	}
	if (rc == ENOENT || (rc == 0 && ino_of(&item) != ino))
		rc = ESTALE;
	dfs_item_close(&item);
	dfs_item_close(&parent);
	return rc;
}

static int
arrival_of_root(struct s3_bucket *b, dfs_obj_t *root, enum s3_stamping stamping, time_t *ret_time)
{
	char            place[PLACE_BYTES], value[STAMP_BYTES];
	daos_size_t     bytes = sizeof(value);
	struct timespec changed;
	int             rc = dfs_getxattr(b->dfs, root, DFS_ARRIVAL_XATTR, value, &bytes);

	if (rc != 0 && rc != ENODATA && rc != ERANGE)
		return rc;
	place_format(b, 0, 0, "/", place);
	if (rc == 0 && stamp_read(value, bytes, place, ret_time))
		return 0;
	rc = dfs_super_changed_at(b->dfs, &changed);
	if (rc != 0)
		return rc;
	*ret_time = changed.tv_sec;
	if (stamping == S3_STAMPS_WRITE)
		stamp_write(b, root, place, changed.tv_sec);
	return 0;
}

int
s3_arrival_of_bucket(struct s3_bucket *b, enum s3_stamping stamping, time_t *ret_time)
{
	time_t     rolled_back = dfs_rolled_back_at(b->dfs);
	dfs_obj_t *root;
	int        rc;

	*ret_time = atomic_load(&b->arrival);
	if (*ret_time != 0 && stamping == S3_STAMPS_READ)
		return 0;
	rc = dfs_lookup(b->dfs, "/", s3_bucket_mode(b), &root, NULL, NULL);
	if (rc != 0)
		return rc;
	rc = arrival_of_root(b, root, stamping, ret_time);
	(void)dfs_release(root);
	if (rc != 0)
		return rc;
	*ret_time = MAX_OF(*ret_time, rolled_back);
	atomic_store(&b->arrival, *ret_time);
	return 0;
}
