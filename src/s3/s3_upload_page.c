/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_upload_page.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_sorted.h"

#define BATCH_NR 1000u

struct scan {
	const struct s3_list_args *args;
	const char                *after_id;
	struct s3_upload_page     *page; /**< has room for args->max rows and those of one batch */
};

static void
row_free(struct s3_upload_row *row)
{
	free(row->key);
	free(row->id);
	json_decref(row->meta);
}

void
s3_upload_page_fini(struct s3_upload_page *page)
{
	for (uint32_t i = 0; i < page->nr; i++)
		row_free(&page->rows[i]);
	free(page->rows);
	*page = (struct s3_upload_page){0};
}

static int
compare_rows(const void *a, const void *b)
{
	const struct s3_upload_row *x = a, *y = b;
	int                         order = strcmp(x->key, y->key);

	return order != 0 ? order : strcmp(x->id, y->id);
}

/** Sorts the rows, merges equal common prefixes, and keeps the first @nr_max. */
static void
page_trim(struct s3_upload_page *page, uint32_t nr_max)
{
	uint32_t kept = 0;

	qsort(page->rows, page->nr, sizeof(page->rows[0]), compare_rows);
	for (uint32_t i = 0; i < page->nr; i++) {
		if (kept > 0 && compare_rows(&page->rows[kept - 1], &page->rows[i]) == 0) {
			row_free(&page->rows[i]);
		} else if (kept == nr_max) {
			page->more = true;
			row_free(&page->rows[i]);
		} else {
			page->rows[kept++] = page->rows[i];
		}
	}
	page->nr = kept;
}

/** Adds an upload or its common prefix, if the request asks for it. */
static int
upload_add(const struct scan *s, const char *id, json_t *meta)
{
	const struct s3_list_args *args = s->args;
	const char                *key = json_string_value(json_object_get(meta, "key"));
	struct s3_upload_row      *row = &s->page->rows[s->page->nr];
	size_t                     common_len;
	int                        order;

	if (key == NULL || strncmp(key, args->prefix, strlen(args->prefix)) != 0)
		return 0;
	common_len = s3_list_common_len(args, key);
	order = strcmp(key, args->after);
	if (order < 0 || (order == 0 && (common_len > 0 || s->after_id[0] == '\0' || strcmp(id, s->after_id) <= 0)))
		return 0;
	if (common_len > 0 && strlen(args->after) == common_len && strncmp(key, args->after, common_len) == 0)
		return 0;
	row->key = strndup(key, common_len > 0 ? common_len : S3_KEY_MAX);
	row->id = strdup(common_len > 0 ? "" : id);
	row->meta = json_incref(meta);
	s->page->nr++;
	return row->key == NULL || row->id == NULL ? ENOMEM : 0;
}

static int
batch_add(const struct scan *s, const struct dfs_page *batch)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < batch->nr; i++) {
		const struct dfs_page_entry *entry = &batch->entries[i];
		json_t                      *meta;

		if (!S_ISDIR(entry->type) || entry->has_flag || entry->xattr == NULL) /* with the flag, the upload has ended */
			continue;
		meta = json_loadb(entry->xattr, entry->xattr_bytes, 0, NULL);
		rc = upload_add(s, entry->name, meta);
		json_decref(meta);
	}
	if (rc == 0)
		page_trim(s->page, s->args->max);
	return rc;
}

int
s3_upload_page_read(struct s3_bucket *b, const struct s3_list_args *args, const char *after_id, struct s3_upload_page *ret_page)
{
	char                 from[DFS_MAX_NAME + 2] = "";
	struct dfs_page_args batch_args = {.from = from, .nr_max = BATCH_NR, .xattr = S3_XATTR, .flag = S3_XATTR_IMPLIED};
	struct scan          s = {.args = args, .after_id = after_id, .page = ret_page};
	dfs_obj_t           *dir;
	bool                 more = true;
	int                  rc;

	*ret_page = (struct s3_upload_page){.rows = calloc((size_t)args->max + BATCH_NR, sizeof(struct s3_upload_row))};
	if (ret_page->rows == NULL)
		return ENOMEM;
	rc = args->max == 0 ? ENOENT : s3_bucket_hidden(b, "uploads", false, &dir);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	while (rc == 0 && more) {
		struct dfs_page batch;

		rc = dfs_page_read(dir, &batch_args, &batch);
		if (rc == 0)
			rc = batch_add(&s, &batch);
		more = rc == 0 && batch.more;
		if (more)
			snprintf(from, sizeof(from), "%s\x01", batch.entries[batch.nr - 1].name);
		dfs_page_fini(&batch);
	}
	(void)dfs_release(dir);
	return rc;
}
