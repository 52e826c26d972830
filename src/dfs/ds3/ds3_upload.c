/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Multipart uploads. Each bucket has a directory with one subdirectory for each upload. That subdirectory stores the upload's info
 * and key, and holds one file for each part.
 */
#include "dfs/dfs_internal.h"
#include "dfs/dir/dfs_names.h"
#include "dfs/ds3/ds3_internal.h"

#define PART_NAME  "%06" PRIu64
#define UPLOAD_MAX 10000 /**< the most parts of one upload */
#define NAMES_MAX  (1u << 20)

/** Opens the directory of a bucket's uploads, or with @id the directory of that upload. */
static int
dir_open(ds3_t *ds3, const char *bucket, const char *id, dfs_obj_t **ret_dir)
{
	dfs_obj_t *dir;
	int        rc = dfs_lookup_rel(ds3->meta, ds3->dirs[DS3_MULTIPART], bucket, O_RDWR, &dir, NULL, NULL);

	if (rc != 0 || id == NULL) {
		*ret_dir = dir;
		return rc;
	}
	rc = dfs_lookup_rel(ds3->meta, dir, id, O_RDWR, ret_dir, NULL, NULL);
	(void)dfs_release(dir);
	return rc;
}

/** Reads the object key of an upload, and terminates it with a NUL. */
static int
key_read(ds3_t *ds3, dfs_obj_t *dir, char key[DS3_MAX_KEY_BUFF])
{
	daos_size_t size = DS3_MAX_KEY_BUFF - 1;
	int         rc = dfs_xattr_get(ds3->meta, dir, DS3_KEY_XATTR, key, &size);

	key[rc == 0 ? size : 0] = '\0';
	return rc;
}

int
ds3_upload_init(struct ds3_multipart_upload_info *info, const char *bucket_name, ds3_t *ds3)
{
	dfs_obj_t *bucket, *dir = NULL;
	int        rc = info == NULL || bucket_name == NULL || ds3 == NULL ? EINVAL : dir_open(ds3, bucket_name, NULL, &bucket);

	if (rc != 0)
		return -rc;
	rc = dfs_open(ds3->meta, bucket, info->upload_id, S_IFDIR | 0700, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &dir);
	if (rc == 0)
		rc = ds3_info_set(ds3->meta, dir, DS3_ENTRY_XATTR, info->encoded, info->encoded_length);
	if (rc == 0)
		rc = dfs_xattr_set(ds3->meta, dir, DS3_KEY_XATTR, info->key, strlen(info->key), 0);
	if (rc != 0 && dir != NULL)
		(void)dfs_remove(ds3->meta, bucket, info->upload_id, true, NULL);
	if (dir != NULL)
		(void)dfs_release(dir);
	(void)dfs_release(bucket);
	return -rc;
}

int
ds3_upload_remove(const char *bucket_name, const char *upload_id, ds3_t *ds3)
{
	dfs_obj_t *bucket;
	int        rc = bucket_name == NULL || upload_id == NULL || ds3 == NULL ? EINVAL : 0;

	if (rc == 0)
		rc = dir_open(ds3, bucket_name, NULL, &bucket);

	if (rc != 0)
		return -rc;
	rc = dfs_remove(ds3->meta, bucket, upload_id, true, NULL);
	(void)dfs_release(bucket);
	return -rc;
}

int
ds3_upload_get_info(struct ds3_multipart_upload_info *info, const char *bucket_name, const char *upload_id, ds3_t *ds3)
{
	dfs_obj_t *dir;
	int        rc = info == NULL || bucket_name == NULL || upload_id == NULL || ds3 == NULL
				? EINVAL
				: dir_open(ds3, bucket_name, upload_id, &dir);

	if (rc != 0)
		return -rc;
	rc = ds3_info_get(ds3->meta, dir, DS3_ENTRY_XATTR, info->encoded, &info->encoded_length);
	if (rc == 0)
		rc = key_read(ds3, dir, info->key);
	(void)dfs_release(dir);
	return -rc;
}

/* ---- listing uploads ---- */

struct upload {
	char key[DS3_MAX_KEY_BUFF];
	char id[DS3_MAX_UPLOAD_ID];
};

static int
by_key(const void *a, const void *b)
{
	const struct upload *x = a, *y = b;
	int                  order = strcmp(x->key, y->key);

	return order != 0 ? order : strcmp(x->id, y->id);
}

/** Loads the uploads in @names that match @prefix and sort after @after. The caller frees the list. */
static int
uploads_load(ds3_t *ds3, dfs_obj_t *bucket, const struct dfs_names *names, const char *prefix, const char *after,
	     struct upload **ret_all, uint32_t *ret_nr)
{
	struct upload *all = calloc(names->nr + 1, sizeof(*all));
	uint32_t       nr = 0;
	int            rc = all == NULL ? ENOMEM : 0;

	for (uint32_t i = 0; rc == 0 && i < names->nr; i++) {
		size_t     len = strlen(names->all[i].text);
		dfs_obj_t *dir;

		if (len > DS3_MAX_UPLOAD_ID || names->all[i].text[len - 1] != '/')
			continue;
		snprintf(all[nr].id, sizeof(all[nr].id), "%.*s", (int)len - 1, names->all[i].text);
		rc = dfs_lookup_rel(ds3->meta, bucket, all[nr].id, O_RDONLY, &dir, NULL, NULL);
		if (rc == 0) {
			rc = key_read(ds3, dir, all[nr].key);
			(void)dfs_release(dir);
		}
		nr += rc == 0 && strncmp(all[nr].key, prefix, strlen(prefix)) == 0 && strcmp(all[nr].key, after) > 0;
		rc = rc == ENOENT || rc == ENODATA ? 0 : rc;
	}
	if (rc != 0) {
		free(all);
		return rc;
	}
	qsort(all, nr, sizeof(*all), by_key);
	*ret_all = all;
	*ret_nr = nr;
	return 0;
}

struct upload_list {
	ds3_t                            *ds3;
	const char                       *bucket, *prefix, *delim;
	struct ds3_multipart_upload_info *mps;
	struct ds3_common_prefix_info    *cps;
	uint32_t                          mp_nr, mp_room, cp_nr, cp_room;
};

/** Adds upload @u to the listing. Sets *@ret_more if the listing is full. */
static int
list_upload(struct upload_list *l, const struct upload *u, bool *ret_more)
{
	const char *at = l->delim[0] == '\0' ? NULL : strstr(u->key + strlen(l->prefix), l->delim);
	int         len = at == NULL ? 0 : (int)(at - u->key + strlen(l->delim)), rc;

	if (at != NULL && l->cp_nr > 0 && strlen(l->cps[l->cp_nr - 1].prefix) == (size_t)len &&
	    strncmp(l->cps[l->cp_nr - 1].prefix, u->key, (size_t)len) == 0)
		return 0;
	*ret_more = at != NULL ? l->cp_nr == l->cp_room : l->mp_nr == l->mp_room;
	if (*ret_more)
		return 0;
	if (at != NULL) {
		snprintf(l->cps[l->cp_nr++].prefix, DS3_MAX_KEY_BUFF, "%.*s", len, u->key);
		return 0;
	}
	rc = -ds3_upload_get_info(&l->mps[l->mp_nr], l->bucket, u->id, l->ds3);
	if (rc == 0)
		snprintf(l->mps[l->mp_nr++].upload_id, DS3_MAX_UPLOAD_ID, "%s", u->id);
	return rc == ENOENT || rc == ENODATA ? 0 : rc;
}

static int
list_uploads(struct upload_list *l, char *marker, bool *ret_more)
{
	struct dfs_names_args args = {.dfs = l->ds3->meta, .prefix = "", .after = "", .nr_max = NAMES_MAX};
	struct dfs_names      names;
	struct upload        *all = NULL;
	uint32_t              nr = 0;
	int                   rc = dir_open(l->ds3, l->bucket, NULL, &args.dir);

	if (rc != 0)
		return rc;
	rc = dfs_names_load(&args, &names);
	if (rc == 0)
		rc = uploads_load(l->ds3, args.dir, &names, l->prefix, marker == NULL ? "" : marker, &all, &nr);
	dfs_names_fini(&names);
	(void)dfs_release(args.dir);
	for (uint32_t i = 0; rc == 0 && !*ret_more && i < nr; i++) {
		rc = list_upload(l, &all[i], ret_more);
		if (rc == 0 && !*ret_more && marker != NULL)
			snprintf(marker, DS3_MAX_KEY_BUFF, "%s", all[i].key);
	}
	free(all);
	return rc;
}

int
ds3_bucket_list_multipart(const char *bucket_name, uint32_t *nmp, struct ds3_multipart_upload_info *mps, uint32_t *ncp,
			  struct ds3_common_prefix_info *cps, const char *prefix, const char *delim, char *marker,
			  bool *is_truncated, ds3_t *ds3)
{
	struct upload_list l = {.ds3 = ds3,
				.bucket = bucket_name,
				.prefix = prefix == NULL ? "" : prefix,
				.delim = delim == NULL ? "" : delim,
				.mps = mps,
				.cps = cps};
	bool               more = false;
	int                rc = 0;

	if (bucket_name == NULL || ds3 == NULL || nmp == NULL || ncp == NULL || strnlen(l.prefix, DS3_MAX_KEY) == DS3_MAX_KEY)
		return -EINVAL;
	l.mp_room = *nmp;
	l.cp_room = *ncp;
	if (*nmp > 0)
		rc = list_uploads(&l, marker, &more);
	if (rc == 0) {
		*nmp = l.mp_nr;
		*ncp = l.cp_nr;
	}
	if (rc == 0 && is_truncated != NULL)
		*is_truncated = more;
	return -rc;
}

/* ---- parts ---- */

int
ds3_part_open(const char *bucket_name, const char *upload_id, uint64_t part_num, bool truncate, ds3_part_t **ds3p, ds3_t *ds3)
{
	char        name[24];
	ds3_part_t *made;
	dfs_obj_t  *dir;
	int         rc;

	if (ds3p == NULL || bucket_name == NULL || upload_id == NULL || ds3 == NULL)
		return -EINVAL;
	made = malloc(sizeof(*made));
	rc = made == NULL ? ENOMEM : dir_open(ds3, bucket_name, upload_id, &dir);
	if (rc == 0) {
		snprintf(name, sizeof(name), PART_NAME, part_num);
		rc = dfs_open(ds3->meta, dir, name, S_IFREG | 0600, truncate ? O_RDWR | O_CREAT | O_TRUNC : O_RDWR, 0, 0, NULL,
			      &made->file);
		(void)dfs_release(dir);
	}
	if (rc != 0)
		free(made);
	else
		*ds3p = made;
	return -rc;
}

int
ds3_part_close(ds3_part_t *ds3p)
{
	int rc = ds3p == NULL ? EINVAL : dfs_release(ds3p->file);

	if (rc == 0)
		free(ds3p);
	return -rc;
}

int
ds3_part_write(void *buf, daos_off_t off, daos_size_t *size, ds3_part_t *ds3p, ds3_t *ds3, daos_event_t *ev)
{
	return buf == NULL || size == NULL || ds3p == NULL || ds3 == NULL
		       ? -EINVAL
		       : -ds3_io(ds3->meta, ds3p->file, buf, off, size, true, ev);
}

int
ds3_part_read(void *buf, daos_off_t off, daos_size_t *size, ds3_part_t *ds3p, ds3_t *ds3, daos_event_t *ev)
{
	return buf == NULL || size == NULL || ds3p == NULL || ds3 == NULL
		       ? -EINVAL
		       : -ds3_io(ds3->meta, ds3p->file, buf, off, size, false, ev);
}

int
ds3_part_set_info(struct ds3_multipart_part_info *info, ds3_part_t *ds3p, ds3_t *ds3, daos_event_t *ev)
{
	if (info == NULL || ds3p == NULL || ds3 == NULL)
		return -EINVAL;
	return ds3_done(ds3_info_set(ds3->meta, ds3p->file, DS3_PART_XATTR, info->encoded, info->encoded_length), ev);
}

/** Fills @part for the part file @name. ENODATA: the part has no info. */
static int
part_describe(ds3_t *ds3, dfs_obj_t *dir, const char *name, struct ds3_multipart_part_info *part)
{
	dfs_obj_t *file;
	int        rc = dfs_lookup_rel(ds3->meta, dir, name, O_RDONLY, &file, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = ds3_info_get(ds3->meta, file, DS3_PART_XATTR, part->encoded, &part->encoded_length);
	(void)dfs_release(file);
	return rc;
}

static int
list_parts(ds3_t *ds3, dfs_obj_t *dir, uint32_t *npart, struct ds3_multipart_part_info *parts, uint32_t *marker, bool *ret_more)
{
	struct dfs_names_args args = {.dfs = ds3->meta, .dir = dir, .prefix = "", .after = "", .nr_max = UPLOAD_MAX};
	struct dfs_names      names;
	uint32_t              nr = 0, last = *marker;
	int                   rc = dfs_names_load(&args, &names);

	for (uint32_t i = 0; rc == 0 && !*ret_more && i < names.nr; i++) {
		struct ds3_multipart_part_info none = {0}, *part = nr < *npart ? &parts[nr] : &none;
		char                          *end;
		unsigned long                  num = strtoul(names.all[i].text, &end, 10);

		if (*end != '\0' || num <= *marker)
			continue;
		rc = part_describe(ds3, dir, names.all[i].text, part);
		*ret_more = part == &none && rc == 0;
		if (rc == 0 && !*ret_more) {
			part->part_num = last = (uint32_t)num;
			nr++;
		}
		rc = rc == ENODATA || rc == ENOENT ? 0 : rc;
	}
	dfs_names_fini(&names);
	if (rc == 0) {
		*npart = nr;
		*marker = last;
	}
	return rc;
}

int
ds3_upload_list_parts(const char *bucket_name, const char *upload_id, uint32_t *npart, struct ds3_multipart_part_info *parts,
		      uint32_t *marker, bool *is_truncated, ds3_t *ds3)
{
	bool       more = false;
	dfs_obj_t *dir;
	int        rc;

	if (bucket_name == NULL || upload_id == NULL || npart == NULL || marker == NULL || ds3 == NULL)
		return -EINVAL;
	rc = *npart == 0 ? 0 : dir_open(ds3, bucket_name, upload_id, &dir);
	if (rc == 0 && *npart > 0) {
		rc = list_parts(ds3, dir, npart, parts, marker, &more);
		(void)dfs_release(dir);
	}
	if (rc == 0 && is_truncated != NULL)
		*is_truncated = more;
	return -rc;
}
