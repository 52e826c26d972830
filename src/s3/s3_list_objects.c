/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The size of a file that is being destroyed means nothing. If a file does not match its metadata, which is true of all files from
 * mounts, its name must therefore be read again after its size. The files of one directory wait in a batch for that, so that one
 * request reads all their names.
 */
#include "s3/s3_list_objects.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dir/dfs_sorted.h"
#include "s3/s3_version.h"

#define BATCH_NR 100u

struct waiting_file {
	char            *key;
	struct s3_object obj;
};

struct object_listing {
	struct s3_bucket   *b;
	s3_listed_cb_t      cb;
	void               *arg;
	dfs_obj_t          *dir; /**< of all files in the batch; NULL while that is empty */
	uint32_t            nr;
	struct waiting_file batch[BATCH_NR];
};

static const char *
name_of(const struct waiting_file *file)
{
	daos_obj_id_t dir_oid;

	return dfs_obj_where(file->obj.file, &dir_oid);
}

static bool
is_same_dir(dfs_obj_t *a, dfs_obj_t *b)
{
	daos_obj_id_t x = {0}, y = {0};

	return dfs_obj2id(a, &x) == 0 && dfs_obj2id(b, &y) == 0 && dfs_same_oid(x, y);
}

/** Reads the names of the batch again. The page can lack some of them, for example if clients have added many names in between. */
static int
batch_read_names(const struct object_listing *l, struct dfs_page *ret_page)
{
	char                 until[DFS_MAX_NAME + 2];
	struct dfs_page_args args = {.from = name_of(&l->batch[0]), .until = until, .nr_max = 2 * l->nr, .with_inodes = true};

	snprintf(until, sizeof(until), "%s\x01", name_of(&l->batch[l->nr - 1]));
	return dfs_page_read(l->dir, &args, ret_page);
}

static int
compare_name_to_entry(const void *name, const void *entry)
{
	return strcmp(name, ((const struct dfs_page_entry *)entry)->name);
}

static bool
page_has_file(const struct dfs_page *page, const struct waiting_file *file)
{
	const struct dfs_page_entry *entry = bsearch(name_of(file), page->entries, page->nr, sizeof(*entry), compare_name_to_entry);

	return entry != NULL && entry->has_inode && dfs_same_oid(entry->inode.oid, file->obj.item.entry.oid);
}

static int
give_reopened(const struct object_listing *l, const char *key)
{
	struct s3_object obj;
	int              rc = s3_object_open(l->b, key, &obj);

	if (rc == ENOENT)
		l->cb(l->arg, S3_LISTED_GONE, key, NULL);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	l->cb(l->arg, S3_LISTED_OBJECT, key, &obj);
	s3_object_close(&obj);
	return 0;
}

static void
batch_clear(struct object_listing *l)
{
	for (uint32_t i = 0; i < l->nr; i++) {
		s3_object_close(&l->batch[i].obj);
		free(l->batch[i].key);
	}
	if (l->dir != NULL)
		(void)dfs_release(l->dir);
	l->dir = NULL;
	l->nr = 0;
}

static int
batch_give(struct object_listing *l)
{
	struct dfs_page page = {0};
	int             rc = l->nr == 0 ? 0 : batch_read_names(l, &page);

	for (uint32_t i = 0; rc == 0 && i < l->nr; i++) {
		const struct waiting_file *file = &l->batch[i];

		if (s3_object_is_as_stored(&file->obj) || page_has_file(&page, file))
			l->cb(l->arg, S3_LISTED_OBJECT, file->key, &file->obj);
		else
			rc = give_reopened(l, file->key);
	}
	dfs_page_fini(&page);
	batch_clear(l);
	return rc;
}

/** Takes @obj. It waits if its name needs a check, or if an earlier file is waiting. */
static int
batch_add(struct object_listing *l, const struct s3_list_item *item, struct s3_object *obj)
{
	struct waiting_file *file = &l->batch[l->nr];
	int                  rc;

	if (l->nr == 0 && s3_object_is_as_stored(obj)) {
		l->cb(l->arg, S3_LISTED_OBJECT, item->key, obj);
		s3_object_close(obj);
		return 0;
	}
	*file = (struct waiting_file){.key = strdup(item->key), .obj = *obj};
	l->nr++;
	rc = l->dir != NULL ? 0 : dfs_dup(l->b->dfs, item->dir, O_RDONLY, &l->dir);
	return rc == 0 && file->key == NULL ? ENOMEM : rc;
}

/** A file whose size is lost must not hide the others from a salvage. */
static bool
is_left_out(const struct object_listing *l, int open_rc)
{
	return open_rc == EIO && l->b->pool->salvages;
}

/** For a folder, a hard link, a file with much metadata, or a directory that each read of names scans whole. */
static int
give_opened(const struct object_listing *l, const struct s3_list_item *item)
{
	struct s3_object obj;
	int              rc = s3_version_open_listed(l->b, item, &obj);

	if (rc != 0)
		return rc == ENOENT || is_left_out(l, rc) ? S3_LIST_SKIP : rc;
	l->cb(l->arg, S3_LISTED_OBJECT, item->key, &obj);
	s3_object_close(&obj);
	return 0;
}

static int
take_item(void *arg, const struct s3_list_item *item)
{
	struct object_listing *l = arg;
	struct s3_object       obj;
	bool                   has_entry = item->entry != NULL;
	int                    rc = 0;

	if (l->nr > 0 && (!has_entry || l->nr == BATCH_NR || !is_same_dir(l->dir, item->dir)))
		rc = batch_give(l);
	if (rc == 0 && item->common)
		l->cb(l->arg, S3_LISTED_PREFIX, item->key, NULL);
	if (rc != 0 || item->common)
		return rc;
	if (!has_entry)
		return give_opened(l, item);
	rc = s3_object_open_entry(l->b, item->dir, item->entry, &obj);
	if (rc != ESTALE && !is_left_out(l, rc))
		return rc != 0 ? rc : batch_add(l, item, &obj);
	rc = batch_give(l);
	return rc != 0 ? rc : give_opened(l, item);
}

int
s3_list_objects(struct s3_bucket *b, const struct s3_list_args *args, s3_listed_cb_t cb, void *arg, bool *ret_more)
{
	struct object_listing *l = calloc(1, sizeof(*l));
	struct s3_list_args    with_entries = *args;
	int                    rc;

	if (l == NULL)
		return ENOMEM;
	l->b = b;
	l->cb = cb;
	l->arg = arg;
	with_entries.with_entries = true;
	rc = s3_list(b, &with_entries, take_item, l, ret_more);
	if (rc == 0)
		rc = batch_give(l);
	batch_clear(l);
	free(l);
	return rc;
}
