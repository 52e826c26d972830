/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Listing entries by condition. The condition is a pipeline (daos_pipeline.h) over the directory's dkeys, which are names, and
 * their inodes, so that only entries which meet it cross the network:
 *
 *     is a directory, or (the name is like ... and not changed until ...)
 *
 * A pointer has no inode and passes the second test: the client makes that, with the entry that it points to. The record of
 * the directory always passes, so that the client can leave it out of the number of scanned entries.
 */
#include <endian.h>
#include <daos_pipeline.h>
#include "dfs/names/dfs_record.h"
#include "dfs/dfs_loss.h"

enum part { P_OR_RECORD, P_IS_RECORD, P_KEY, P_RECORD, P_OR, P_IS_DIR, P_MASK, P_MODE, P_FMT, P_DIR, P_AND, P_LIKE,
	P_NAME, P_PATTERN, P_AFTER, P_UNTIL, P_CTIME, P_NEWER, P_NR };

struct dfs_pipeline {
	daos_pipeline_t    pipeline;
	daos_filter_t      filter;
	daos_filter_part_t parts[P_NR];
	d_iov_t            consts[P_NR];
	char               pattern[DFS_MAX_NAME + 1];
	uint64_t           newer; /* of the inode's, little endian */
	uint32_t           fmt, dir;
};

static void
text_set(d_iov_t *iov, const char *text)
{
	d_iov_set(iov, (void *)text, strlen(text));
}

/** Where a field of the inode lies. */
static void
field_set(daos_filter_part_t *part, enum dfs_field field, const char *type)
{
	daos_recx_t recx;

	dfs_field_extent(field, &recx);
	text_set(&part->part_type, "DAOS_FILTER_AKEY");
	text_set(&part->data_type, type);
	text_set(&part->akey, DFS_INODE_AKEY);
	part->data_offset = recx.rx_idx;
	part->data_len = recx.rx_nr;
}

static void
const_set(dfs_pipeline_t *dpipe, enum part at, const char *type, void *value, size_t bytes)
{
	daos_filter_part_t *part = &dpipe->parts[at];

	text_set(&part->part_type, "DAOS_FILTER_CONST");
	text_set(&part->data_type, type);
	d_iov_set(&dpipe->consts[at], value, bytes);
	part->num_constants = 1;
	part->constant = &dpipe->consts[at];
}

static void
parts_set(dfs_pipeline_t *dpipe)
{
	static const struct {
		enum part   at;
		const char *func;
	} funcs[] = {
		{P_OR, "DAOS_FILTER_FUNC_OR"},    {P_IS_DIR, "DAOS_FILTER_FUNC_EQ"},    {P_MASK, "DAOS_FILTER_FUNC_BITAND"},
		{P_AND, "DAOS_FILTER_FUNC_AND"},  {P_LIKE, "DAOS_FILTER_FUNC_LIKE"},    {P_AFTER, "DAOS_FILTER_FUNC_NOT"},
		{P_UNTIL, "DAOS_FILTER_FUNC_LE"}, {P_OR_RECORD, "DAOS_FILTER_FUNC_OR"}, {P_IS_RECORD, "DAOS_FILTER_FUNC_LIKE"}};

	for (size_t i = 0; i < ARRAY_NR(funcs); i++) {
		text_set(&dpipe->parts[funcs[i].at].part_type, funcs[i].func);
		dpipe->parts[funcs[i].at].num_operands = funcs[i].at == P_AFTER ? 1 : 2;
	}
	dpipe->fmt = htole32(S_IFMT);
	dpipe->dir = htole32(S_IFDIR);
	field_set(&dpipe->parts[P_MODE], DFS_F_MODE, "DAOS_FILTER_TYPE_UINTEGER4");
	const_set(dpipe, P_FMT, "DAOS_FILTER_TYPE_UINTEGER4", &dpipe->fmt, sizeof(dpipe->fmt));
	const_set(dpipe, P_DIR, "DAOS_FILTER_TYPE_UINTEGER4", &dpipe->dir, sizeof(dpipe->dir));
	text_set(&dpipe->parts[P_NAME].part_type, "DAOS_FILTER_DKEY");
	text_set(&dpipe->parts[P_NAME].data_type, "DAOS_FILTER_TYPE_BINARY");
	dpipe->parts[P_KEY] = dpipe->parts[P_NAME];
	const_set(dpipe, P_RECORD, "DAOS_FILTER_TYPE_BINARY", "/%", 2);
	const_set(dpipe, P_PATTERN, "DAOS_FILTER_TYPE_BINARY", dpipe->pattern, strlen(dpipe->pattern));
	field_set(&dpipe->parts[P_CTIME], DFS_F_CTIME, "DAOS_FILTER_TYPE_INTEGER8");
	const_set(dpipe, P_NEWER, "DAOS_FILTER_TYPE_INTEGER8", &dpipe->newer, sizeof(dpipe->newer));
}

static bool
part_is_wanted(enum part at, uint64_t flags)
{
	if (at < P_OR)
		return true;
	if (at < P_AND)
		return !(flags & DFS_FILTER_INCLUDE_DIRS);
	if (at == P_AND)
		return (flags & DFS_FILTER_NAME) && (flags & DFS_FILTER_NEWER);
	return flags & (at < P_AFTER ? DFS_FILTER_NAME : DFS_FILTER_NEWER);
}

/** Which parts there are: they stand in the order in which a filter wants them. */
static int
parts_add(dfs_pipeline_t *dpipe, uint64_t flags)
{
	int rc = 0;

	if (!(flags & (DFS_FILTER_NAME | DFS_FILTER_NEWER)))
		return 0; /* all */
	for (enum part at = 0; at < P_NR && rc == 0; at++)
		if (part_is_wanted(at, flags))
			rc = daos_filter_add(&dpipe->filter, &dpipe->parts[at]);
	if (rc == 0)
		rc = daos_pipeline_add(&dpipe->pipeline, &dpipe->filter);
	return rc;
}

int
dfs_pipeline_create(dfs_t *dfs, dfs_predicate_t pred, uint64_t flags, dfs_pipeline_t **dpipe)
{
	dfs_pipeline_t *made;
	int             rc;

	if (dfs == NULL || dpipe == NULL ||
	    (flags & ~(uint64_t)(DFS_FILTER_NAME | DFS_FILTER_NEWER | DFS_FILTER_INCLUDE_DIRS)))
		return EINVAL;
	made = calloc(1, sizeof(*made));
	if (made == NULL)
		return ENOMEM;
	memcpy(made->pattern, pred.dp_name, sizeof(pred.dp_name));
	made->newer = htole64((uint64_t)(flags & DFS_FILTER_NEWER ? pred.dp_newer : INT64_MIN));
	daos_pipeline_init(&made->pipeline);
	daos_filter_init(&made->filter);
	text_set(&made->filter.filter_type, "DAOS_FILTER_CONDITION");
	parts_set(made);
	rc = daos_der2errno(parts_add(made, flags));
	if (rc != 0) {
		(void)dfs_pipeline_destroy(made);
		return rc;
	}
	*dpipe = made;
	return 0;
}

int
dfs_pipeline_destroy(dfs_pipeline_t *dpipe)
{
	if (dpipe == NULL)
		return 0;
	free(dpipe->filter.parts);
	dpipe->filter.parts = NULL;
	(void)daos_pipeline_free(&dpipe->pipeline);
	free(dpipe);
	return 0;
}

/* ---- listing ---- */

/** What comes of a call: names one after the other, and an inode for each. */
struct listing {
	daos_key_desc_t *kds;
	char            *names;
	uint8_t (*inodes)[DFS_INODE_BYTES];
	daos_size_t *sizes;
	uint32_t     nr;
};

static int
list_some(dfs_obj_t *obj, dfs_pipeline_t *dpipe, daos_anchor_t *anchor, struct listing *l, uint64_t *nr_scanned)
{
	daos_recx_t           recx = {.rx_nr = DFS_INODE_BYTES};
	daos_iod_t            iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t               names, inodes;
	d_sg_list_t           names_sgl = {.sg_nr = 1, .sg_iovs = &names}, inodes_sgl = {.sg_nr = 1, .sg_iovs = &inodes};
	daos_pipeline_stats_t stats = {0};
	uint32_t              iod_nr = 1;
	int                   rc;

	text_set(&iod.iod_name, DFS_INODE_AKEY);
	d_iov_set(&names, l->names, (size_t)l->nr * DFS_RECORD_KEY_BYTES);
	d_iov_set(&inodes, l->inodes, (size_t)l->nr * DFS_INODE_BYTES);
	rc = daos_pipeline_run(obj->dfs->coh, obj->oh, &dpipe->pipeline, DAOS_TX_NONE, 0, NULL, &iod_nr, &iod, anchor, &l->nr,
			       l->kds, &names_sgl, &inodes_sgl, l->sizes, NULL, &stats, NULL);
	*nr_scanned += stats.nr_dkeys;
	for (uint32_t i = 0; rc == 0 && i < l->nr; i++)
		*nr_scanned -= l->kds[i].kd_key_len == DFS_RECORD_KEY_BYTES;
	return daos_der2errno(rc);
}

/** @oids and @csizes may be NULL. @param filled  how many of them are, before and after */
static int
list_take(dfs_obj_t *dir, const dfs_pipeline_t *dpipe, const struct listing *l, struct dirent *dirs, daos_obj_id_t *oids,
	  daos_size_t *csizes, uint32_t *filled)
{
	const char *name = l->names;
	uint32_t    inode = 0;

	for (uint32_t i = 0; i < l->nr; name += l->kds[i++].kd_key_len) {
		struct dirent   *d = &dirs[*filled];
		struct dfs_entry entry;

		if (l->kds[i].kd_key_len > DFS_MAX_NAME && l->sizes[i] == 0)
			continue; /* the record of the directory */
		memset(d, 0, sizeof(*d));
		memcpy(d->d_name, name, MIN_OF(l->kds[i].kd_key_len, (uint64_t)DFS_MAX_NAME));
		if (l->sizes[i] != 0) {
			dfs_inode_fields(l->inodes[inode++], &entry);
		} else {
			int rc = dfs_entry_find(dir->dfs, dir->oh, d->d_name, false, &entry);

			if (rc != 0 && rc != ENOENT)
				return rc;
			if (rc == ENOENT || entry.ctime.tv_sec <= (int64_t)le64toh(dpipe->newer))
				continue;
		}
		d->d_type = IFTODT(entry.mode);
		if (oids != NULL)
			oids[*filled] = entry.oid;
		if (csizes != NULL)
			csizes[*filled] = dfs_is_device(entry.mode) ? 0 : entry.chunk_size;
		(*filled)++;
	}
	return 0;
}

int
dfs_readdir_with_filter(dfs_t *dfs, dfs_obj_t *obj, dfs_pipeline_t *dpipe, daos_anchor_t *anchor, uint32_t *nr,
			struct dirent *dirs, daos_obj_id_t *oids, daos_size_t *csizes, uint64_t *nr_scanned)
{
	struct listing l = {0};
	uint32_t       room, filled = 0;
	uint64_t       scanned = 0;
	int            rc = 0;

	if (dfs == NULL || nr == NULL)
		return EINVAL;
	if (obj == NULL || !S_ISDIR(obj->mode))
		return ENOTDIR;
	if (*nr == 0)
		return 0;
	if (dpipe == NULL || anchor == NULL || dirs == NULL)
		return EINVAL;
	room = MIN_OF(*nr, 1024u);
	l.kds = calloc(room + 1, sizeof(*l.kds));
	l.names = malloc((size_t)room * DFS_RECORD_KEY_BYTES);
	l.inodes = malloc((size_t)room * DFS_INODE_BYTES + 1);
	l.sizes = malloc((room + 1) * sizeof(*l.sizes));
	if (l.kds == NULL || l.names == NULL || l.inodes == NULL || l.sizes == NULL)
		rc = ENOMEM;
	else
		dfs_loss_before_list(anchor);
	while (rc == 0 && filled < room && !daos_anchor_is_eof(anchor)) {
		l.nr = room - filled;
		rc = list_some(obj, dpipe, anchor, &l, &scanned);
		if (rc == 0)
			rc = list_take(obj, dpipe, &l, dirs, oids, csizes, &filled);
	}
	rc = rc ?: dfs_loss_after_list(obj, anchor, filled > 0);
	free(l.kds);
	free(l.names);
	free(l.inodes);
	free(l.sizes);
	if (rc == 0)
		*nr = filled;
	if (rc == 0 && nr_scanned != NULL)
		*nr_scanned = scanned;
	return rc;
}
