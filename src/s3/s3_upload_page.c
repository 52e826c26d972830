/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_upload_page.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dir/dfs_sorted.h"
#include "s3/s3_upload_id.h"

#define BATCH_NR       1000u
#define BATCH_FIRST_NR 16u /* after a jump, which the next common prefix will probably repeat */
#define BATCH_GROWTH   4u

struct scan {
	const struct s3_list_args *args;
	const char                *after_id;
	struct s3_upload_page     *page; /**< has room for args->max rows and those of one batch */
	dfs_obj_t                 *dir;
	char                       from[DFS_MAX_NAME + 2]; /**< the least ID that is left to read */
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

/** Whether the page is full, and all uploads from s->from on come behind it. */
static bool
is_page_final(const struct scan *s)
{
	const struct s3_upload_row *last;
	char                        behind_last[S3_UPLOAD_BYTES];

	if (!s->page->more)
		return false;
	last = &s->page->rows[s->page->nr - 1];
	if (s3_upload_id_orders(last->key, last->id))
		return true;
	s3_upload_id_behind_key(last->key, behind_last);
	return strcmp(s->from, behind_last) >= 0;
}

/** Skips the uploads that belong to the common prefix of @key, if IDs tell them from others. Returns true if s->from has moved. */
static bool
skip_common_prefix(struct scan *s, const char *key, size_t common_len)
{
	char behind[S3_UPLOAD_BYTES];

	if (common_len == 0 || common_len > S3_UPLOAD_STEM_BYTES)
		return false;
	s3_upload_id_behind_prefix(key, common_len, behind);
	if (strcmp(behind, s->from) <= 0)
		return false;
	strcpy(s->from, behind);
	return true;
}

/** If the batch has ended within the last row of the page, and that is a common prefix, skips the rest of its uploads. */
static bool
skip_last_row(struct scan *s)
{
	const struct s3_upload_row *last = s->page->nr == 0 ? NULL : &s->page->rows[s->page->nr - 1];
	char                        first[S3_UPLOAD_BYTES];

	if (last == NULL || last->id[0] != '\0')
		return false;
	s3_upload_id_least(last->key, first);
	return strcmp(s->from, first) >= 0 && skip_common_prefix(s, last->key, strlen(last->key));
}

/**
 * Reads the IDs from s->from up to @until. With @is_ordered, they are in the order of their keys, so the scan can skip and stop.
 */
static int
range_scan(struct scan *s, const char *until, bool is_ordered)
{
	struct dfs_page_args args = {.from = s->from, .until = until, .xattr = S3_XATTR, .flag = S3_XATTR_IMPLIED};
	bool                 seeks = is_ordered && dfs_dir_is_sorted(s->dir), more = true;
	int                  rc = 0;

	args.nr_max = seeks ? MIN_OF(s->args->max + 1, BATCH_NR) : BATCH_NR;
	while (rc == 0 && more && strcmp(s->from, until) < 0) {
		struct dfs_page batch;

		rc = dfs_page_read(s->dir, &args, &batch);
		if (rc == 0)
			rc = batch_add(s, &batch);
		more = rc == 0 && batch.more;
		if (more)
			snprintf(s->from, sizeof(s->from), "%s\x01", batch.entries[batch.nr - 1].name);
		dfs_page_fini(&batch);
		args.nr_max = more && seeks && skip_last_row(s) ? BATCH_FIRST_NR : MIN_OF(args.nr_max * BATCH_GROWTH, BATCH_NR);
		more = more && !(is_ordered && is_page_final(s));
	}
	return rc;
}

static int
uploads_scan(struct scan *s)
{
	const struct s3_list_args *args = s->args;
	char                       until[S3_UPLOAD_BYTES];
	int                        rc = range_scan(s, S3_UPLOAD_ID_LEAST, false); /* the IDs of earlier releases */

	s3_upload_id_least(strcmp(args->after, args->prefix) > 0 ? args->after : args->prefix, s->from);
	if (s3_list_common_len(args, args->after) == strlen(args->after))
		(void)skip_common_prefix(s, args->after, strlen(args->after));
	if (s3_upload_id_orders(args->after, s->after_id) && strcmp(s->after_id, s->from) > 0)
		snprintf(s->from, sizeof(s->from), "%s\x01", s->after_id);
	s3_upload_id_behind_prefix(args->prefix, strlen(args->prefix), until);
	return rc != 0 ? rc : range_scan(s, until, true);
}

int
s3_upload_page_read(struct s3_bucket *b, const struct s3_list_args *args, const char *after_id, struct s3_upload_page *ret_page)
{
	struct scan s = {.args = args, .after_id = after_id, .page = ret_page};
	int         rc;

	*ret_page = (struct s3_upload_page){.rows = calloc((size_t)args->max + BATCH_NR, sizeof(struct s3_upload_row))};
	if (ret_page->rows == NULL)
		return ENOMEM;
	rc = args->max == 0 ? ENOENT : s3_bucket_hidden(b, "uploads", false, &s.dir);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = uploads_scan(&s);
	(void)dfs_release(s.dir);
	return rc;
}
