/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A page of a directory is read with a pipeline whose conditions bound the dkey. In a sorted directory, the engine seeks to the
 * lower bound. Each redundancy group of the directory has its own order, so the page is the least names of all groups.
 * The head of a split directory counts as group 0 here, and the groups of its tail follow.
 */
#include "dfs/dir/dfs_sorted.h"

#include <daos_pipeline.h>
#include "dfs/writeback/wb_ops.h"
#include "object/client/obj_client.h"

#define ROWS_MAX         1024u /* of one request */
#define TAIL_ROWS_MIN    8u
#define MODE_BYTES       4     /* the first field of an inode */
#define XATTR_BYTES_MEAN 512u

enum { AT_MODE, AT_POINTER, AT_XATTR, AT_FLAG, AT_NR };
enum { PART_FUNC, PART_NAME, PART_TEXT, PART_NR };

/** A condition that compares the name with a text. */
struct bound {
	daos_filter_t      filter;
	daos_filter_part_t parts[PART_NR], *part_list[PART_NR];
	d_iov_t            text;
};

/** The state of one dfs_page_read(). */
struct reader {
	dfs_obj_t                  *dir;
	const struct dfs_page_args *args;
	struct dfs_page            *page; /**< has room for args->nr_max entries and those of one request */
	/* The request. */
	daos_pipeline_t pipeline;
	struct bound    bounds[2];
	daos_filter_t  *filters[2];
	daos_recx_t     mode_recx;
	daos_iod_t      iods[AT_NR];
	uint32_t        iod_nr, row_max;
	char            akeys[AT_NR][sizeof(DFS_XATTR_PREFIX) + DFS_MAX_XATTR_NAME];
	/* The reply. */
	uint32_t         row_nr;
	daos_key_desc_t *kds;
	daos_size_t     *sizes;
	d_iov_t          names, values;
};

void
dfs_sort_new_dirs(dfs_t *dfs)
{
	dfs->sorts_new_dirs = true;
}

bool
dfs_dir_is_sorted(const dfs_obj_t *dir)
{
	return daos_is_dkey_lexical(dir->oid);
}

static void
entry_free(struct dfs_page_entry *entry)
{
	free(entry->name);
	free(entry->xattr);
}

void
dfs_page_fini(struct dfs_page *page)
{
	for (uint32_t i = 0; i < page->nr; i++)
		entry_free(&page->entries[i]);
	free(page->entries);
	*page = (struct dfs_page){0};
}

/* ---- the request ---- */

static d_iov_t
iov_of_text(const char *text)
{
	return (d_iov_t){.iov_buf = (void *)text, .iov_buf_len = strlen(text), .iov_len = strlen(text)};
}

/** Adds the condition "dkey @func @text" to the pipeline, unless @text is NULL or empty. */
static void
bound_add(struct reader *r, const char *func, const char *text)
{
	struct bound *b = &r->bounds[r->pipeline.num_filters];
	d_iov_t       binary = iov_of_text("DAOS_FILTER_TYPE_BINARY");

	if (text == NULL || text[0] == '\0')
		return;
	b->text = iov_of_text(text);
	b->parts[PART_FUNC] = (daos_filter_part_t){.part_type = iov_of_text(func), .num_operands = 2};
	b->parts[PART_NAME] = (daos_filter_part_t){.part_type = iov_of_text("DAOS_FILTER_DKEY"), .data_type = binary};
	b->parts[PART_TEXT] = (daos_filter_part_t){.part_type = iov_of_text("DAOS_FILTER_CONST"), .data_type = binary};
	b->parts[PART_TEXT].num_constants = 1;
	b->parts[PART_TEXT].constant = &b->text;
	for (unsigned i = 0; i < PART_NR; i++)
		b->part_list[i] = &b->parts[i];
	b->filter = (daos_filter_t){.filter_type = iov_of_text("DAOS_FILTER_CONDITION"), .num_parts = PART_NR};
	b->filter.parts = b->part_list;
	r->pipeline.filters = r->filters;
	r->filters[r->pipeline.num_filters++] = &b->filter;
}

static daos_iod_t
iod_of_single(const char *akey)
{
	return (daos_iod_t){.iod_name = iov_of_text(akey), .iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};
}

/** Requests an extended attribute with each row. Returns how much room its values need. */
static size_t
xattr_request(struct reader *r, const char *name)
{
	if (name == NULL)
		return 0;
	snprintf(r->akeys[r->iod_nr], sizeof(r->akeys[0]), DFS_XATTR_PREFIX "%s", name);
	r->iods[r->iod_nr] = iod_of_single(r->akeys[r->iod_nr]);
	r->iod_nr++;
	return DFS_MAX_XATTR_LEN + 1;
}

/** The caller calls reader_fini() also after an error. */
static int
reader_init(struct reader *r)
{
	size_t name_bytes, value_bytes;

	/* One more row is requested, because a directory can have a dkey that is not an entry. */
	r->row_max = dfs_dir_is_sorted(r->dir) ? MIN_OF(r->args->nr_max, ROWS_MAX - 1) + 1 : ROWS_MAX;
	name_bytes = (size_t)r->row_max * DFS_MAX_NAME;
	r->mode_recx = (daos_recx_t){.rx_nr = r->args->with_inodes ? DFS_INODE_BYTES : MODE_BYTES};
	value_bytes = (size_t)r->row_max * (r->mode_recx.rx_nr + DFS_OID_BYTES);
	daos_pipeline_init(&r->pipeline);
	bound_add(r, "DAOS_FILTER_FUNC_GE", r->args->from);
	bound_add(r, "DAOS_FILTER_FUNC_LT", r->args->until);
	r->iods[AT_MODE] = (daos_iod_t){.iod_name = iov_of_text(DFS_INODE_AKEY), .iod_type = DAOS_IOD_ARRAY, .iod_size = 1};
	r->iods[AT_MODE].iod_nr = 1;
	r->iods[AT_MODE].iod_recxs = &r->mode_recx;
	r->iods[AT_POINTER] = iod_of_single(DFS_POINTER_AKEY);
	r->iod_nr = AT_XATTR;
	value_bytes += xattr_request(r, r->args->xattr);
	value_bytes += xattr_request(r, r->args->flag); /* it is the last value of a row */
	if (r->args->xattr != NULL)
		value_bytes += (size_t)r->row_max * XATTR_BYTES_MEAN;
	r->kds = calloc(r->row_max, sizeof(*r->kds));
	r->sizes = calloc((size_t)r->row_max * AT_NR, sizeof(*r->sizes));
	d_iov_set(&r->names, malloc(name_bytes), name_bytes);
	d_iov_set(&r->values, malloc(value_bytes), value_bytes);
	r->page->entries = calloc((size_t)r->args->nr_max + r->row_max, sizeof(*r->page->entries));
	if (r->kds == NULL || r->sizes == NULL || r->names.iov_buf == NULL || r->values.iov_buf == NULL)
		return ENOMEM;
	return r->page->entries == NULL ? ENOMEM : 0;
}

static void
reader_fini(struct reader *r)
{
	free(r->kds);
	free(r->sizes);
	free(r->names.iov_buf);
	free(r->values.iov_buf);
}

/**
 * The start of a group. The anchor holds as much of the first name as fits, because a client that runs the pipeline itself, as in
 * an encrypted container, does not seek by the condition.
 */
static int
anchor_of_group(const struct reader *r, uint32_t group, daos_anchor_t *ret_anchor)
{
	daos_key_t key = iov_of_text(r->args->from);
	int        rc = 0;

	*ret_anchor = (daos_anchor_t){0};
	key.iov_len = MIN_OF(key.iov_len, (size_t)DC_OBJ_ANCHOR_KEY_MAX);
	if (dfs_dir_is_sorted(r->dir) && key.iov_len > 0)
		rc = dc_obj_anchor_key(client_current(), r->dir->oh, &key, NULL, ret_anchor);
	ret_anchor->da_shard = (uint16_t)group;
	if (obj_split_is_head(r->dir->oid))
		dc_obj_anchor_to_part(ret_anchor, group);
	return daos_der2errno(rc);
}

static uint32_t
group_of_anchor(const daos_anchor_t *anchor)
{
	return anchor->da_shard + (uint32_t)dc_obj_anchor_is_in_tail(anchor);
}

/** Group n of a tail has about 1/n of the least names so far. A whole page from each group would mostly be thrown away. */
static uint32_t
rows_wanted(const struct reader *r, const daos_anchor_t *anchor)
{
	if (!dfs_dir_is_sorted(r->dir) || !dc_obj_anchor_is_in_tail(anchor))
		return r->row_max;
	return MIN_OF(r->row_max, 2 * r->row_max / (anchor->da_shard + 1u) + TAIL_ROWS_MIN);
}

static int
rows_fetch(struct reader *r, daos_anchor_t *anchor)
{
	d_sg_list_t names = {.sg_nr = 1, .sg_iovs = &r->names}, values = {.sg_nr = 1, .sg_iovs = &r->values};

	r->row_nr = rows_wanted(r, anchor);
	return daos_der2errno(daos_pipeline_run(r->dir->dfs->coh, r->dir->oh, &r->pipeline, DAOS_TX_NONE, 0, NULL, &r->iod_nr,
						r->iods, anchor, &r->row_nr, r->kds, &names, &values, r->sizes, NULL, NULL, NULL));
}

/* ---- the reply ---- */

/** Adds a dkey to the page, unless it is not an entry. @value has the row's values one after the other. */
static int
row_add(struct reader *r, const char *name, const daos_size_t *sizes, const uint8_t *value)
{
	struct dfs_page_entry *entry = &r->page->entries[r->page->nr];
	const uint8_t         *inode = value;
	uint64_t               mode = 0;

	if (sizes[AT_MODE] != 0) {
		(void)dfs_get_le(inode, &mode, MODE_BYTES);
		value += r->mode_recx.rx_nr;
	} else if (sizes[AT_POINTER] != 0) {
		struct dfs_entry linked;
		int              rc = dfs_entry_find(r->dir->dfs, r->dir->oh, name, false, &linked);

		if (rc != 0)
			return rc == ENOENT ? 0 : rc;
		mode = linked.mode;
	} else {
		return 0;
	}
	*entry = (struct dfs_page_entry){.name = strdup(name), .type = (mode_t)mode & S_IFMT};
	if (entry->name == NULL)
		return ENOMEM;
	r->page->nr++;
	if (r->args->with_inodes && sizes[AT_MODE] != 0 && sizes[AT_POINTER] == 0)
		entry->has_inode = dfs_inode_decode(inode, &entry->inode) == 0;
	entry->has_flag = r->args->flag != NULL && sizes[r->iod_nr - 1] > 0;
	if (r->args->xattr == NULL || sizes[AT_XATTR] == 0)
		return 0;
	entry->xattr_bytes = sizes[AT_XATTR] - 1; /* DFS_XATTR_TAG comes first */
	entry->xattr = calloc(1, entry->xattr_bytes + 1);
	if (entry->xattr == NULL)
		return ENOMEM;
	memcpy(entry->xattr, value + sizes[AT_POINTER] + 1, entry->xattr_bytes);
	return 0;
}

/** @param ret_last  the last name of the reply */
static int
rows_add(struct reader *r, char ret_last[DFS_MAX_NAME + 1])
{
	const char *key = r->names.iov_buf;
	size_t      at = 0;
	int         rc = 0;

	ret_last[0] = '\0';
	for (uint32_t i = 0; rc == 0 && i < r->row_nr; key += r->kds[i++].kd_key_len) {
		const daos_size_t *sizes = &r->sizes[(size_t)i * r->iod_nr];
		const uint8_t     *value = (const uint8_t *)r->values.iov_buf + at;
		size_t             len = r->kds[i].kd_key_len;

		if (sizes[AT_MODE] > 1)
			return EIO;
		for (uint32_t k = 0; k < r->iod_nr; k++) {
			daos_size_t bytes = k == AT_MODE ? sizes[k] * r->mode_recx.rx_nr : sizes[k];

			if (bytes > r->values.iov_buf_len - at)
				return EIO;
			at += bytes;
		}
		if (len > DFS_MAX_NAME || memchr(key, '\0', len) != NULL)
			continue;
		memcpy(ret_last, key, len);
		ret_last[len] = '\0';
		if (dfs_name_check(ret_last) == 0)
			rc = row_add(r, ret_last, sizes, value);
	}
	return rc;
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(((const struct dfs_page_entry *)a)->name, ((const struct dfs_page_entry *)b)->name);
}

/** Sorts the page, and keeps its first @nr_max names. An engine can list a long name twice (vos_anchor.c). */
static void
page_trim(struct dfs_page *page, uint32_t nr_max)
{
	uint32_t kept = 0;

	qsort(page->entries, page->nr, sizeof(page->entries[0]), compare_names);
	for (uint32_t i = 0; i < page->nr; i++) {
		if (kept > 0 && strcmp(page->entries[kept - 1].name, page->entries[i].name) == 0) {
			entry_free(&page->entries[i]);
		} else if (kept == nr_max) {
			page->more = true;
			entry_free(&page->entries[i]);
		} else {
			page->entries[kept++] = page->entries[i];
		}
	}
	page->nr = kept;
}

/** Whether no name behind @last, in the group that listed it, can be on the page. */
static bool
group_is_done(const struct reader *r, const char *last)
{
	const struct dfs_page *page = r->page;

	return dfs_dir_is_sorted(r->dir) && page->nr == r->args->nr_max && strcmp(last, page->entries[page->nr - 1].name) >= 0;
}

static int
groups_read(struct reader *r)
{
	daos_anchor_t anchor;
	uint32_t      group_nr = 0;
	int           rc = daos_der2errno(dc_obj_grps(client_current(), r->dir->oh, &group_nr));

	if (rc == 0)
		rc = anchor_of_group(r, 0, &anchor);
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		char     last[DFS_MAX_NAME + 1];
		uint32_t group = group_of_anchor(&anchor);

		rc = rows_fetch(r, &anchor);
		if (rc == 0)
			rc = rows_add(r, last);
		if (rc != 0)
			break;
		page_trim(r->page, r->args->nr_max);
		if (daos_anchor_is_eof(&anchor))
			break;
		if (group_of_anchor(&anchor) != group) { /* the reply ended a group, so @last says nothing about the next one */
			if (anchor.da_type == DAOS_ANCHOR_TYPE_ZERO && dfs_dir_is_sorted(r->dir))
				rc = anchor_of_group(r, group_of_anchor(&anchor), &anchor);
		} else if (group_is_done(r, last)) {
			r->page->more = true;
			if (dc_obj_is_split(client_current(), r->dir->oh)) /* the request may have revealed that */
				group_nr = 1u + obj_split_tail_grp_nr(r->dir->oid);
			if (group + 1 >= group_nr)
				break;
			rc = anchor_of_group(r, group + 1, &anchor);
		}
	}
	return rc;
}

int
dfs_page_read(dfs_obj_t *dir, const struct dfs_page_args *args, struct dfs_page *ret_page)
{
	struct reader r = {.dir = dir, .args = args, .page = ret_page};
	int           rc;

	*ret_page = (struct dfs_page){0};
	if (!S_ISDIR(dir->mode))
		return ENOTDIR;
	if (args->nr_max == 0)
		return EINVAL;
	rc = reader_init(&r);
	if (rc == 0)
		rc = wb_flush_dir(dir->dfs, dir->oid);
	if (rc == 0)
		rc = groups_read(&r);
	reader_fini(&r);
	return rc;
}
