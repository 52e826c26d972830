/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/session/dfs_session.h"
#include "dfs/writeback/wb_ops.h"

#include <daos_uns.h>
#include "client/client_layout.h"
#include "dfs/dfs_feature.h"
#include "dfs/dir/dfs_listing.h"
#include "dfs/names/dfs_record.h"
#include "dfs/session/read_leases.h"
#include "object/obj_survey.h"
#include "platform/platform.h"
#include "dfs/dfs_loss.h"

#define MODE_BYTES   4
#define COUNT_NR_MAX 1000 /* entries of a directory whose subdirectories are counted, as in dfs_subdirs_count() */
#define NO_TARGET    UINT32_MAX

enum { AT_INODE, AT_POINTER, AT_SLINK, AT_DUNS, AT_NR };

static int
survey_run(struct dc_obj_survey *survey)
{
	int rc;

	client_array_akey(&survey->akey);
	rc = client_run(dc_obj_survey_task, &survey, sizeof(struct dc_obj_survey *), NULL);
	return rc == -DER_NOTSUPPORTED ? ENOTSUP : daos_der2errno(rc);
}

/** With @recx, the value is that part of an array of bytes. */
static daos_iod_t
iod_of(const char *akey, daos_recx_t *recx)
{
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = DAOS_REC_ANY, .iod_nr = 1};

	if (recx != NULL)
		iod = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = recx};
	d_iov_set(&iod.iod_name, (char *)akey, strlen(akey));
	return iod;
}

/* ---- from the answer to a page ---- */

/**
 * An answer for a file that ends in its first chunk is complete. A file that is empty but was changed may have been removed since
 * its entry was read, so the caller has to look at it in the usual way.
 */
static void
usage_take(struct dfs_listed *listed, const struct obj_array_end *end)
{
	if (!end->is_known || !listed->is_whole || !S_ISREG(listed->entry.mode))
		return;
	listed->has_usage = end->dkey == 1 || (end->dkey == 0 && end->newest == 0);
	listed->is_leased = end->is_leased != 0;
	listed->usage = (struct client_array_usage){.size = end->end, .used = MIN_OF(end->used, end->end), .newest = end->newest};
}

/** Decodes the values of one dkey. The lookup of a damaged entry reports the damage. */
static int
entry_take(struct dfs_listed *listed, const uint8_t *const values[AT_NR], const uint64_t sizes[AT_NR])
{
	struct dfs_entry *entry = &listed->entry;

	listed->has_duns = sizes[AT_DUNS] > 0;
	if (sizes[AT_POINTER] == DFS_OID_BYTES) {
		entry->oid = dfs_oid_decode(values[AT_POINTER]);
		return 0;
	}
	if (sizes[AT_INODE] != 1)
		return 0;
	dfs_inode_fields(values[AT_INODE], entry);
	listed->is_whole = dfs_inode_decode(values[AT_INODE], entry) == 0;
	if (!listed->is_whole || !S_ISLNK(entry->mode))
		return 0;
	listed->is_whole = entry->size > 0 && sizes[AT_SLINK] == entry->size && memchr(values[AT_SLINK], 0, entry->size) == NULL;
	if (listed->is_whole)
		entry->value = strndup((const char *)values[AT_SLINK], entry->size);
	return listed->is_whole && entry->value == NULL ? ENOMEM : 0;
}

/** @ret_asks says for each name of the page whether its size is still to be surveyed. */
static int
page_fill(struct dfs_listing *page, const struct dc_obj_survey *survey, bool *ret_asks)
{
	const uint8_t *at = (const uint8_t *)survey->values;
	const char    *key = survey->keys;
	int            rc = 0;

	for (uint32_t i = 0; rc == 0 && i < survey->nr; key += survey->kds[i++].kd_key_len) {
		const uint64_t    *sizes = &survey->sizes[(size_t)i * AT_NR];
		struct dfs_listed *listed = &page->names[page->nr];
		const uint8_t     *values[AT_NR];

		for (unsigned v = 0; v < AT_NR; v++) {
			values[v] = at;
			at += obj_survey_value_bytes(&survey->iods[v], sizes[v]);
		}
		if (survey->kds[i].kd_key_len > DFS_MAX_NAME)
			continue; /* the record of the directory */
		memcpy(listed->name, key, survey->kds[i].kd_key_len);
		rc = entry_take(listed, values, sizes);
		usage_take(listed, &survey->ends[i]);
		ret_asks[page->nr++] = listed->is_whole && S_ISREG(listed->entry.mode) && !survey->ends[i].is_known;
	}
	return rc;
}

/* ---- the heads that are on other targets ---- */

/** Returns the target that leads the only group of @oid, or NO_TARGET. The layout of a wide object is not computed. */
static uint32_t
leader_of(const dfs_t *dfs, daos_obj_id_t oid)
{
	struct pl_layout *layout;
	uint32_t          target = NO_TARGET;

	if ((uint16_t)daos_obj_id2class(oid) != 1 || client_obj_layout(dfs->coh, oid, &layout) != 0)
		return NO_TARGET;
	if (layout->data_nr == 0 && pl_group_leader(layout, 0) != NULL)
		target = pl_group_leader(layout, 0)->tgt_id;
	free(layout);
	return target;
}

/** The names of a page that have one leader. */
struct neighbours {
	uint32_t      leaders[OBJ_SURVEY_NR_MAX]; /**< of each name of the page; NO_TARGET: there is nothing (more) to ask */
	uint32_t      nr;
	uint32_t      idxs[OBJ_SURVEY_NR_MAX]; /**< [nr] in the page */
	daos_obj_id_t ids[OBJ_SURVEY_NR_MAX];  /**< [nr] */
};

static int
neighbours_survey(const dfs_t *dfs, struct dfs_listing *page, struct neighbours *group)
{
	struct dc_obj_survey survey = {.id_nr = group->nr, .ids = group->ids, .ref_at = OBJ_SURVEY_NO_REF};
	int                  rc = daos_der2errno(daos_obj_open(dfs->coh, group->ids[0], DAOS_OO_RO, &survey.oh, NULL));

	if (rc != 0)
		return rc;
	rc = survey_run(&survey);
	for (uint32_t i = 0; rc == 0 && i < group->nr; i++)
		usage_take(&page->names[group->idxs[i]], &survey.ends[i]);
	dc_obj_survey_fini(&survey);
	(void)daos_obj_close(survey.oh, NULL);
	return rc;
}

/** After an error, the remaining files are left to be examined one by one. So is a file that is alone on its target. */
static void
page_complete(const dfs_t *dfs, struct dfs_listing *page, const bool *asks)
{
	struct neighbours *group = malloc(sizeof(*group));
	int                rc = group == NULL ? ENOMEM : 0;

	for (uint32_t i = 0; rc == 0 && i < page->nr; i++)
		group->leaders[i] = asks[i] ? leader_of(dfs, page->names[i].entry.oid) : NO_TARGET;
	for (uint32_t first = 0; rc == 0 && first < page->nr; first++) {
		uint32_t leader = group->leaders[first];

		group->nr = 0;
		for (uint32_t i = first; leader != NO_TARGET && i < page->nr; i++) {
			if (group->leaders[i] != leader)
				continue;
			group->leaders[i] = NO_TARGET;
			group->idxs[group->nr] = i;
			group->ids[group->nr++] = page->names[i].entry.oid;
		}
		if (group->nr > 1)
			rc = neighbours_survey(dfs, page, group);
	}
	free(group);
}

void
dfs_gone_find_unwritten(const dfs_t *dfs, struct dfs_gone *files, uint32_t nr)
{
	struct dfs_listing *page = calloc(1, sizeof(*page) + nr * sizeof(page->names[0]));
	bool                asks[OBJ_SURVEY_NR_MAX] = {0};

	if (page == NULL)
		return;
	page->nr = MIN_OF(nr, OBJ_SURVEY_NR_MAX);
	for (uint32_t i = 0; i < page->nr; i++) {
		page->names[i] = (struct dfs_listed){.entry = {.oid = files[i].oid, .mode = files[i].mode}, .is_whole = true};
		asks[i] = files[i].bytes == 0 && client_array_is_head(files[i].oid);
	}
	page_complete(dfs, page, asks);
	for (uint32_t i = 0; i < page->nr; i++)
		files[i].is_unwritten = page->names[i].has_usage && page->names[i].usage.newest == 0;
	free(page);
}

/* ---- pages ---- */

/** A directory in the write-back cache is listed from there. */
static int
survey_check(dfs_obj_t *dir)
{
	if (!dfs_has_feature(dir->dfs, DFS_FEATURE_PROGRESSIVE) || wb_dir_exists(dir) != WB_NOT_CACHED)
		return ENOTSUP;
	return wb_flush_dir(dir->dfs, dir->oid);
}

static int
page_make(const dfs_t *dfs, const struct dc_obj_survey *survey, uint64_t begin_ns, struct dfs_listing **ret_page)
{
	struct dfs_listing *page = calloc(1, sizeof(*page) + survey->nr * sizeof(page->names[0]));
	bool               *asks = calloc(survey->nr + 1, sizeof(*asks));
	int                 rc = page == NULL || asks == NULL ? ENOMEM : page_fill(page, survey, asks);

	if (rc == 0) {
		page_complete(dfs, page, asks);
		for (struct dfs_listed *listed = page->names; listed < page->names + page->nr; listed++)
			if (listed->has_usage)
				listed->is_leased = read_leases_note_array(dfs, listed->entry.oid, begin_ns, listed->is_leased);
		*ret_page = page;
	} else {
		dfs_listing_free(page);
	}
	free(asks);
	return rc;
}

/** @param name  the only one to list, or NULL */
static int
page_read(dfs_obj_t *dir, daos_anchor_t *anchor, uint32_t nr_max, const char *name, struct dfs_listing **ret_page)
{
	daos_recx_t          inode = {.rx_nr = DFS_INODE_BYTES};
	daos_iod_t           iods[AT_NR] = {[AT_INODE] = iod_of(DFS_INODE_AKEY, &inode),
					    [AT_POINTER] = iod_of(DFS_POINTER_AKEY, NULL),
					    [AT_SLINK] = iod_of(DFS_SLINK_AKEY, NULL),
					    [AT_DUNS] = iod_of(DFS_XATTR_PREFIX DUNS_XATTR_NAME, NULL)};
	daos_anchor_t        next = *anchor;
	struct dc_obj_survey survey = {.oh = dir->oh, .anchor = &next, .iod_nr = AT_NR, .iods = iods, .ref_at = MODE_BYTES};
	uint64_t             begin_ns = plat_now_ns(), named_at = dfs_session_now(dir->dfs);
	int                  rc;

	survey.nr_max = MIN_OF(nr_max, OBJ_SURVEY_NR_MAX);
	if (name != NULL)
		d_iov_set(&survey.dkey, (char *)name, strlen(name));
	rc = survey_run(&survey);
	if (rc == 0 && name == NULL && daos_anchor_is_eof(&next) && dfs_loss_check_names(dir) != 0)
		rc = ENOTSUP; /* The plain listing returns these names, and then the error. */
	if (rc == 0 && name != NULL && (survey.nr != 1 || survey.kds[0].kd_key_len != survey.dkey.iov_len))
		rc = ENOTSUP;
	if (rc == 0 && name != NULL && survey.sizes[AT_INODE] == 0 && survey.sizes[AT_POINTER] == 0)
		rc = ENOENT;
	/* A replica that does not lead the file's group gives no lease. Each later lookup would then take a request too. */
	if (rc == 0 && name != NULL && dir->dfs->read_leases != NULL && !survey.ends[0].is_leased)
		survey.ends[0].is_known = 0;
	if (rc == 0)
		rc = page_make(dir->dfs, &survey, begin_ns, ret_page);
	for (uint32_t i = 0; rc == 0 && i < (*ret_page)->nr; i++)
		(*ret_page)->names[i].named_at = named_at;
	if (rc == 0)
		*anchor = next;
	dc_obj_survey_fini(&survey);
	return rc;
}

int
dfs_listing_read(dfs_obj_t *dir, daos_anchor_t *anchor, uint32_t nr_max, struct dfs_listing **ret_page)
{
	int rc = nr_max == 0 || anchor->da_shard != 0 || dc_obj_anchor_is_in_tail(anchor) ? ENOTSUP : survey_check(dir);

	return rc != 0 ? rc : page_read(dir, anchor, nr_max, NULL, ret_page);
}

int
dfs_listing_read_name(dfs_obj_t *dir, const char *name, struct dfs_listing **ret_page)
{
	if (!S_ISDIR(dir->mode) || dfs_name_check(name) != 0 || !dfs_has_feature(dir->dfs, DFS_FEATURE_PROGRESSIVE) ||
	    wb_has_dir(dir))
		return ENOTSUP;
	return read_memo_lacks_name(dir, name) ? ENOENT : page_read(dir, &(daos_anchor_t)DAOS_ANCHOR_INIT, 1, name, ret_page);
}

void
dfs_listing_free(struct dfs_listing *page)
{
	for (uint32_t i = 0; page != NULL && i < page->nr; i++)
		free(page->names[i].entry.value);
	free(page);
}

/* ---- using a name ---- */

int
dfs_listed_stat(dfs_obj_t *dir, const struct dfs_listed *listed, struct stat *ret_st)
{
	if (!listed->is_whole)
		return dfs_stat(dir->dfs, dir, listed->name, ret_st);
	if (!listed->has_usage)
		return dfs_entry_stat(dir->dfs, &listed->entry, DAOS_HDL_INVAL, ret_st);
	dfs_entry_stat_with(dir->dfs, &listed->entry, &listed->usage, ret_st);
	return 0;
}

static uint32_t
subdirs_count(const struct dc_obj_survey *survey)
{
	const uint8_t *at = (const uint8_t *)survey->values;
	uint32_t       nr = 0;
	uint64_t       mode;

	for (uint32_t i = 0; i < survey->nr; at += survey->sizes[i++] * MODE_BYTES) {
		if (survey->sizes[i] != 1)
			continue;
		(void)dfs_get_le(at, &mode, MODE_BYTES);
		nr += S_ISDIR(mode);
	}
	return nr;
}

/** One request finds the times, the number of subdirectories, and which names are missing. */
int
dfs_dir_stat(dfs_obj_t *dir, const struct dfs_entry *entry, struct stat *ret_st)
{
	daos_recx_t          mode = {.rx_nr = MODE_BYTES};
	daos_iod_t           iod = iod_of(DFS_INODE_AKEY, &mode);
	daos_anchor_t        anchor = DAOS_ANCHOR_INIT;
	struct dc_obj_survey survey = {.oh = dir->oh,
				       .nr_max = COUNT_NR_MAX + 1,
				       .anchor = &anchor,
				       .iod_nr = 1,
				       .iods = &iod,
				       .ref_at = OBJ_SURVEY_NO_REF};
	struct read_mark     mark = read_mark_take(dir->dfs, dir->oid);
	int                  rc = dir->is_large || wb_has_dir(dir) ? ENOTSUP : survey_check(dir);

	if (rc == 0)
		rc = survey_run(&survey);
	if (rc == 0)
		dfs_entry_stat_with(dir->dfs, entry, &(struct client_array_usage){.newest = survey.newest}, ret_st);
	if (rc == 0 && daos_anchor_is_eof(&anchor)) {
		ret_st->st_nlink = 2 + subdirs_count(&survey);
		read_memo_put_names(dir->dfs, &mark, survey.kds, survey.keys, survey.nr);
	}
	dc_obj_survey_fini(&survey);
	return rc == 0 ? 0 : dfs_entry_stat(dir->dfs, entry, dir->oh, ret_st);
}

int
dfs_listed_open(dfs_obj_t *dir, const struct dfs_listed *listed, int flags, dfs_obj_t **ret_obj, struct stat *ret_st)
{
	dfs_obj_t *obj;
	int        rc;

	if (!listed->is_whole)
		return dfs_lookup_rel(dir->dfs, dir, listed->name, flags | O_NOFOLLOW, ret_obj, NULL, ret_st);
	rc = dfs_obj_from_entry(dir->dfs, dir->oid, listed->name, flags, &listed->entry, &obj);
	if (rc != 0)
		return rc;
	obj->named_at = listed->named_at;
	if (listed->has_usage) {
		client_array_note_seen(obj->oh, listed->usage.newest);
		dfs_entry_stat_with(dir->dfs, &listed->entry, &listed->usage, ret_st);
	} else if (S_ISDIR(obj->mode) && !listed->is_counted) {
		rc = dfs_dir_stat(obj, &listed->entry, ret_st);
	} else {
		rc = dfs_entry_stat(dir->dfs, &listed->entry, obj->oh, ret_st);
	}
	if (rc != 0) {
		(void)dfs_release(obj);
		return rc;
	}
	dfs_trail_set(obj, dir);
	*ret_obj = obj;
	return 0;
}
