/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos.h>

#include <daos_creation.h>
#include "dfs/dfs_internal.h"
#include "dfs/dfs_bucket.h"
#include "dfs/dfs_connect.h"
#include "dfs/dir/dfs_names.h"
#include "dfs/ds3/ds3_internal.h"

#define NAMES_MAX 1024

/* ---- info ---- */

static int
info_read(dfs_t *dfs, void *encoded, size_t *length)
{
	const char   *name = DS3_BUCKET_ATTR;
	size_t        size = *length;
	daos_handle_t coh;
	int           rc = dfs_cont_get(dfs, &coh);

	if (rc != 0)
		return rc;
	rc = daos_der2errno(daos_cont_get_attr(coh, 1, &name, encoded == NULL ? NULL : &encoded, &size, NULL));
	(void)dfs_cont_put(dfs, coh);
	if (rc != 0)
		return rc;
	if (encoded != NULL && size > *length)
		rc = ERANGE;
	*length = size;
	return rc;
}

static int
info_write(dfs_t *dfs, const struct ds3_bucket_info *info)
{
	const char   *name = DS3_BUCKET_ATTR;
	daos_handle_t coh;
	int           rc = dfs_cont_get(dfs, &coh);

	if (rc != 0)
		return rc;
	rc = daos_cont_set_attr(coh, 1, &name, (void const *const *)&info->encoded, &info->encoded_length, NULL);
	(void)dfs_cont_put(dfs, coh);
	return daos_der2errno(rc);
}

int
ds3_bucket_get_info(struct ds3_bucket_info *info, ds3_bucket_t *ds3b, daos_event_t *ev)
{
	return ds3_done(ds3b == NULL || info == NULL ? EINVAL : info_read(ds3b->dfs, info->encoded, &info->encoded_length), ev);
}

int
ds3_bucket_set_info(struct ds3_bucket_info *info, ds3_bucket_t *ds3b, daos_event_t *ev)
{
	return ds3_done(ds3b == NULL || info == NULL ? EINVAL : info_write(ds3b->dfs, info), ev);
}

/* ---- opening, creating, destroying ---- */

static bool
is_bucket_name(const char *name)
{
	return name != NULL && strcmp(name, DS3_META_BUCKET) != 0;
}

static int
bucket_mount(ds3_t *ds3, const char *name, dfs_t **ret_dfs)
{
	return dfs_connect_uncached(ds3->pool, ds3->sys[0] == '\0' ? NULL : ds3->sys, name, O_RDWR, NULL, ret_dfs);
}

int
ds3_bucket_open(const char *name, ds3_bucket_t **ds3b, ds3_t *ds3, daos_event_t *ev)
{
	ds3_bucket_t *made;
	int           rc;

	if (ds3 == NULL || name == NULL || ds3b == NULL)
		return -EINVAL;
	if (!is_bucket_name(name))
		return -ENOENT;
	made = calloc(1, sizeof(*made));
	rc = made == NULL ? ENOMEM : bucket_mount(ds3, name, &made->dfs);
	if (rc != 0)
		free(made);
	else
		*ds3b = made;
	return ds3_done(rc, ev);
}

int
ds3_bucket_close(ds3_bucket_t *ds3b, daos_event_t *ev)
{
	int rc = ds3b == NULL ? EINVAL : dfs_disconnect(ds3b->dfs);

	if (rc == 0)
		free(ds3b);
	return ds3_done(rc, ev);
}

static int
write_first_info(const struct daos_cont_creation *creation, const struct ds3_bucket_info *info)
{
	const char   *name = DS3_BUCKET_ATTR;
	daos_handle_t coh;
	int           rc = daos_cont_open(creation->cc_poh, creation->cc_name, DAOS_COO_RW, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = daos_cont_set_attr(coh, 1, &name, (void const *const *)&info->encoded, &info->encoded_length, NULL);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

int
ds3_bucket_create(const char *name, struct ds3_bucket_info *info, dfs_attr_t *attr, ds3_t *ds3, daos_event_t *ev)
{
	struct daos_cont_creation creation;
	int                       rc;

	if (ds3 == NULL || info == NULL || !is_bucket_name(name))
		return -EINVAL;
	rc = dfs_cont_creation_begin(ds3->poh, name, attr, &creation);
	if (rc != 0)
		return -rc;
	rc = dfs_mkdir(ds3->meta, ds3->dirs[DS3_MULTIPART], name, 0700, 0);
	if (rc != 0 && rc != EEXIST)
		return ds3_done(daos_cont_creation_end(&creation, rc), ev);
	return ds3_done(daos_der2errno(daos_cont_creation_end(&creation, write_first_info(&creation, info))), ev);
}

/** ENOTEMPTY: the container has files, snapshots or a history */
static int
check_empty(ds3_t *ds3, daos_handle_t coh)
{
	daos_anchor_t anchor = {0};
	struct dirent entry;
	enum dfs_past past = DFS_PAST_NONE;
	dfs_obj_t    *root = NULL;
	uint32_t      nr = 0;
	dfs_t        *dfs;
	int           rc = dfs_mount(ds3->poh, coh, O_RDONLY, &dfs);

	if (rc != 0)
		return rc;
	rc = dfs_lookup(dfs, "/", O_RDONLY, &root, NULL, NULL);
	while (rc == 0 && nr == 0 && !daos_anchor_is_eof(&anchor)) {
		nr = 1;
		rc = dfs_readdir(dfs, root, &anchor, &nr, &entry);
	}
	if (root != NULL)
		(void)dfs_release(root);
	(void)dfs_umount(dfs);
	if (rc == 0)
		rc = dfs_cont_query_past(coh, &past);
	return rc == 0 && (nr > 0 || past != DFS_PAST_NONE) ? ENOTEMPTY : rc;
}

/** Evicts all other handles, so that no client can store an object between the check and the destruction. */
static int
destroy_exclusively(ds3_t *ds3, const char *id)
{
	daos_handle_t coh;
	int           rc = daos_cont_open(ds3->poh, id, DAOS_COO_EX | DAOS_COO_EVICT_ALL, &coh, NULL, NULL);

	if (rc == -DER_NO_PERM) /* only the owner may evict; for other users, the pool service refuses if the container is open */
		rc = daos_cont_open(ds3->poh, id, DAOS_COO_EX, &coh, NULL, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = check_empty(ds3, coh);
	if (rc == 0)
		rc = daos_der2errno(daos_cont_destroy(ds3->poh, id, 1, NULL));
	(void)daos_cont_close(coh, NULL);
	return rc;
}

/** The first check spares the users of a bucket that is not empty from being evicted. The label may pass to another container. */
static int
destroy_if_empty(ds3_t *ds3, const char *name)
{
	char             id[DAOS_UUID_STR_SIZE];
	daos_cont_info_t info = {0};
	daos_handle_t    coh;
	int              rc = daos_der2errno(daos_cont_open(ds3->poh, name, DAOS_COO_RW, &coh, &info, NULL));

	if (rc != 0)
		return rc;
	rc = check_empty(ds3, coh);
	(void)daos_cont_close(coh, NULL);
	uuid_unparse_lower(info.ci_uuid, id);
	return rc != 0 ? rc : destroy_exclusively(ds3, id);
}

int
ds3_bucket_destroy(const char *name, bool force, ds3_t *ds3, daos_event_t *ev)
{
	int rc;

	if (ds3 == NULL || name == NULL)
		return -EINVAL;
	if (!is_bucket_name(name))
		return -ENOENT;
	rc = force ? daos_der2errno(daos_cont_destroy(ds3->poh, name, 1, NULL)) : destroy_if_empty(ds3, name);
	if (rc == 0) {
		rc = dfs_remove(ds3->meta, ds3->dirs[DS3_MULTIPART], name, true, NULL);
		rc = rc == ENOENT ? 0 : rc; /* an older program made the bucket, or it is half destroyed */
	}
	return ds3_done(rc, ev);
}

/* ---- listing buckets ---- */

static int
by_label(const void *a, const void *b)
{
	return strcmp(((const struct daos_pool_cont_info *)a)->pci_label, ((const struct daos_pool_cont_info *)b)->pci_label);
}

/** Lists all containers of the pool, sorted by label. The caller frees the list. */
static int
containers_list(ds3_t *ds3, struct daos_pool_cont_info **ret_conts, daos_size_t *ret_nr)
{
	struct daos_pool_cont_info *conts = NULL;
	daos_size_t                 nr = 0, room;
	int                         rc = daos_pool_list_cont(ds3->poh, &nr, NULL, NULL);

	do {
		room = nr + 16; /* other clients may create containers meanwhile */
		free(conts);
		conts = calloc(room, sizeof(*conts));
		nr = room;
		if (rc == 0 || rc == -DER_TRUNC)
			rc = conts == NULL ? -DER_NOMEM : daos_pool_list_cont(ds3->poh, &nr, conts, NULL);
	} while (rc == -DER_TRUNC);
	if (rc != 0) {
		free(conts);
		return daos_der2errno(rc);
	}
	qsort(conts, nr, sizeof(*conts), by_label);
	*ret_conts = conts;
	*ret_nr = nr;
	return 0;
}

/** A busy or damaged container must not fail the list. Returns 0 if it is a bucket, which is then listed without its info. */
static int
classify_unreadable(ds3_t *ds3, const char *name, int error)
{
	if (error == ENOENT || error == EINVAL || error == EPERM || error == EACCES)
		return ENOENT;
	if (error == ERANGE || error == ENOMEM || error == ETIMEDOUT)
		return error;
	return dfs_access(ds3->meta, ds3->dirs[DS3_MULTIPART], name, F_OK); /* ds3_bucket_create() makes this directory. */
}

/** Fills @info for container @name. ENOENT: the container is not a bucket. ERANGE: the buffer is too small. */
static int
bucket_describe(ds3_t *ds3, const char *name, struct ds3_bucket_info *info)
{
	dfs_t *dfs;
	int    rc = name[0] == '\0' || !is_bucket_name(name) ? ENOENT : bucket_mount(ds3, name, &dfs);

	if (rc == 0) {
		rc = info_read(dfs, info->encoded, &info->encoded_length);
		(void)dfs_disconnect(dfs);
	}
	if (rc != 0 && (rc = classify_unreadable(ds3, name, rc)) == 0)
		info->encoded_length = 0;
	if (rc != ENOENT)
		snprintf(info->name, sizeof(info->name), "%s", name);
	return rc;
}

int
ds3_bucket_list(daos_size_t *nbuck, struct ds3_bucket_info *buf, char *marker, bool *is_truncated, ds3_t *ds3, daos_event_t *ev)
{
	struct daos_pool_cont_info *conts = NULL;
	struct ds3_bucket_info      one;
	daos_size_t                 nr = 0, filled = 0;
	bool                        more = false;
	int                         rc;

	if (ds3 == NULL || nbuck == NULL || buf == NULL || marker == NULL || is_truncated == NULL)
		return -EINVAL;
	rc = containers_list(ds3, &conts, &nr);
	for (daos_size_t i = 0; rc == 0 && !more && i < nr; i++) {
		if (strcmp(conts[i].pci_label, marker) <= 0)
			continue;
		one = (struct ds3_bucket_info){0};
		rc = bucket_describe(ds3, conts[i].pci_label, filled < *nbuck ? &buf[filled] : &one);
		more = rc == 0 && filled == *nbuck;
		filled += rc == 0 && !more;
		rc = rc == ENOENT ? 0 : rc;
	}
	free(conts);
	if (rc == 0) {
		*nbuck = filled;
		*is_truncated = more;
		if (filled > 0)
			memmove(marker, buf[filled - 1].name, strlen(buf[filled - 1].name) + 1);
	}
	return ds3_done(rc, ev);
}

/* ---- listing objects ---- */

struct list {
	ds3_bucket_t                  *b;
	dfs_obj_t                     *dir;
	const char                    *base; /* the directory part of all listed keys */
	uint32_t                       obj_nr, obj_room, cp_nr, cp_room;
	struct ds3_object_info        *objs;
	struct ds3_common_prefix_info *cps;
	bool                           versions, more;
	char                           last[DS3_MAX_KEY_BUFF];
};

/** "name[version]" is old if it is not the latest version. If no version is marked as the latest, none counts as old. */
static int
is_old_version(const struct list *l, const char *name, bool *ret_is_old)
{
	const char *bracket = strrchr(name, '[');
	char        latest[DFS_MAX_NAME + sizeof(DS3_LATEST)], text[DFS_MAX_PATH];
	daos_size_t size = sizeof(text);
	dfs_obj_t  *link;
	int         rc;

	*ret_is_old = false;
	if (l->versions || bracket == NULL || name[strlen(name) - 1] != ']')
		return 0;
	snprintf(latest, sizeof(latest), "%.*s%s", (int)(bracket - name), name, DS3_LATEST);
	if (strlen(latest) > DFS_MAX_NAME)
		return 0;
	rc = dfs_lookup_rel(l->b->dfs, l->dir, latest, O_RDONLY | O_NOFOLLOW, &link, NULL, NULL);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	*ret_is_old = dfs_get_symlink_value(link, text, &size) == 0 && strcmp(text, name) != 0;
	(void)dfs_release(link);
	return 0;
}

static int
list_object(struct list *l, const char *name)
{
	struct ds3_object_info none = {0}, *info = l->obj_nr < l->obj_room ? &l->objs[l->obj_nr] : &none;
	dfs_obj_t             *file;
	int                    rc = dfs_lookup_rel(l->b->dfs, l->dir, name, O_RDONLY | O_NOFOLLOW, &file, NULL, NULL);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = ds3_info_get(l->b->dfs, file, DS3_ENTRY_XATTR, info->encoded, &info->encoded_length);
	(void)dfs_release(file);
	if (rc == ENODATA)
		return 0;
	if (info == &none)
		l->more = true;
	else if (rc == 0)
		l->obj_nr += snprintf(info->key, sizeof(info->key), "%s%s", l->base, name) < (int)sizeof(info->key);
	return info == &none ? 0 : rc;
}

static int
list_name(struct list *l, const char *name)
{
	bool folder = name[strlen(name) - 1] == '/', is_old = false;
	int  rc = folder ? 0 : is_old_version(l, name, &is_old);

	if (rc != 0 || is_old)
		return rc;
	if (!folder)
		rc = list_object(l, name);
	else if (l->cp_nr == l->cp_room)
		l->more = true;
	else
		l->cp_nr += snprintf(l->cps[l->cp_nr].prefix, DS3_MAX_KEY_BUFF, "%s%s", l->base, name) < DS3_MAX_KEY_BUFF;
	if (rc == 0 && !l->more)
		snprintf(l->last, sizeof(l->last), "%s%s", l->base, name);
	return rc;
}

static int
list_dir(struct list *l, const char *prefix, const char *after)
{
	struct dfs_names_args args = {.dfs = l->b->dfs, .dir = l->dir, .prefix = prefix, .after = after, .nr_max = NAMES_MAX};
	struct dfs_names      names;
	char                  last[DFS_MAX_NAME + 2];
	bool                  more = true;
	int                   rc = 0;

	while (rc == 0 && more && !l->more) {
		rc = dfs_names_load(&args, &names);
		for (uint32_t i = 0; rc == 0 && !l->more && i < names.nr; i++)
			rc = list_name(l, names.all[i].text);
		more = names.more;
		if (more)
			snprintf(last, sizeof(last), "%s", names.all[names.nr - 1].text);
		args.after = last;
		dfs_names_fini(&names);
	}
	return rc;
}

int
ds3_bucket_list_obj(uint32_t *nobj, struct ds3_object_info *objs, uint32_t *ncp, struct ds3_common_prefix_info *cps,
		    const char *prefix, const char *delim, char *marker, bool list_versions, bool *is_truncated, ds3_bucket_t *ds3b)
{
	struct list *l;
	char         base[DS3_MAX_KEY_BUFF];
	const char  *name, *after = marker == NULL ? "" : marker;
	int          rc;

	prefix = prefix == NULL ? "" : prefix;
	if (ds3b == NULL || nobj == NULL || ncp == NULL || delim == NULL || strcmp(delim, "/") != 0 ||
	    strnlen(prefix, DS3_MAX_KEY) == DS3_MAX_KEY)
		return -EINVAL;
	if (is_truncated != NULL)
		*is_truncated = false;
	if (*nobj == 0)
		return 0;
	l = calloc(1, sizeof(*l));
	if (l == NULL)
		return -ENOMEM;
	*l = (struct list){
		.b = ds3b, .base = base, .objs = objs, .obj_room = *nobj, .cps = cps, .cp_room = *ncp, .versions = list_versions};
	rc = ds3_parent_open(ds3b->dfs, prefix, false, &l->dir, &name);
	if (rc == 0 && l->dir == NULL)
		rc = dfs_lookup(ds3b->dfs, "/", O_RDONLY, &l->dir, NULL, NULL);
	if (rc == 0) {
		snprintf(base, sizeof(base), "%.*s", (int)(name - prefix), prefix);
		after = strncmp(after, base, strlen(base)) == 0 ? after + strlen(base) : strcmp(after, base) > 0 ? "\xff"
														 : "";
		rc = list_dir(l, name, after);
		(void)dfs_release(l->dir);
	}
	if (rc == 0) {
		*nobj = l->obj_nr;
		*ncp = l->cp_nr;
		if (is_truncated != NULL)
			*is_truncated = l->more;
		if (marker != NULL && l->last[0] != '\0')
			memcpy(marker, l->last, strlen(l->last) + 1);
	}
	free(l);
	return -rc;
}
