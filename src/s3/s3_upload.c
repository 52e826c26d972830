/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_upload.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_text.h"

#define UPLOADS_MAX  100000u
#define DATA_NAME    "data"
#define RANGE_PREFIX "range-"
#define PART_FORMAT  "%05u"
#define NAME_BYTES   24
#define STRIDE_MAX   (5ull << 30) /* the largest part that S3 allows */

/* ---- the life of an upload ---- */

struct creation {
	dfs_obj_t       *parent, *made;
	const char      *id;
	struct dfs_xattr xattr;
};

static int
create_txn(struct dfs_txn *txn, void *arg)
{
	struct creation *c = arg;

	if (c->made != NULL)
		(void)dfs_release(c->made);
	c->made = NULL;
	return dfs_txn_mkdir(txn, c->parent, c->id, 0700, &c->xattr, &c->made);
}

int
s3_upload_create(struct s3_bucket *b, const char *key, const char *user, json_t *meta, json_t *properties,
		 char ret_id[S3_UPLOAD_BYTES])
{
	char            date[S3_TIME_BYTES];
	json_t         *all =
		json_pack("{s:s, s:s, s:s, s:o, s:o}", "key", key, "user", user, "created",
			  s3_time_iso((struct timespec){.tv_sec = time(NULL)}, date), "object", meta, "properties", properties);
	char           *text = all == NULL ? NULL : json_dumps(all, JSON_COMPACT);
	struct creation c = {.id = ret_id, .xattr = {S3_XATTR, text, text == NULL ? 0 : strlen(text)}};
	int             rc = text == NULL ? EINVAL : s3_bucket_hidden(b, "uploads", true, &c.parent);

	s3_upload_id_make(key, ret_id);
	if (rc == 0)
		rc = dfs_txn_run(b->dfs, create_txn, &c);
	if (c.made != NULL)
		(void)dfs_release(c.made);
	if (c.parent != NULL)
		(void)dfs_release(c.parent);
	free(text);
	json_decref(all);
	return rc;
}

static bool
is_live_upload(const struct s3_object *obj)
{
	return S_ISDIR(obj->st.st_mode) && !obj->item.has_flag && json_is_string(json_object_get(obj->meta, "key"));
}

int
s3_upload_open(struct s3_bucket *b, const char *id, const char *key, struct s3_upload *ret_upload)
{
	struct s3_upload *u = ret_upload;
	int               rc;

	*u = (struct s3_upload){.b = b};
	snprintf(u->id, sizeof(u->id), "%s", id);
	rc = s3_upload_id_is_valid(id) ? s3_bucket_hidden(b, "uploads", false, &u->parent) : ENOENT;
	if (rc == 0)
		rc = s3_object_load(b, NULL, u->parent, id, &u->obj);
	u->meta = u->obj.meta;
	if (rc == 0 &&
	    (!is_live_upload(&u->obj) || (key != NULL && strcmp(json_string_value(json_object_get(u->meta, "key")), key) != 0)))
		rc = ENOENT;
	if (rc != 0)
		s3_upload_close(u);
	return rc;
}

void
s3_upload_close(struct s3_upload *u)
{
	s3_object_close(&u->obj);
	if (u->parent != NULL)
		(void)dfs_release(u->parent);
	*u = (struct s3_upload){0};
}

int
s3_upload_end(struct s3_upload *u, struct dfs_txn *txn)
{
	struct dfs_item item;
	int             rc = dfs_item_open(u->b->dfs, txn, u->parent, u->id, &s3_item_attrs, &item);

	if (rc == ENOENT || (rc == 0 && item.has_flag))
		rc = EIDRM;
	if (rc == 0)
		rc = dfs_txn_set_xattr(txn, u->parent, &item, &s3_implied_xattr);
	dfs_item_close(&item);
	return rc;
}

void
s3_upload_purge(struct s3_upload *u)
{
	(void)dfs_remove(u->b->dfs, u->parent, u->id, true, NULL);
}

struct removal {
	struct s3_upload  u;
	s3_upload_guard_t guard;
	void             *arg;
	bool              is_permitted; /**< by the last try */
};

static int
end_txn(struct dfs_txn *txn, void *arg)
{
	struct removal *r = arg;
	int             rc = r->guard == NULL ? 0 : r->guard(r->arg, &r->u, txn);

	r->is_permitted = rc == 0;
	return rc != 0 ? rc : s3_upload_end(&r->u, txn);
}

int
s3_upload_remove(struct s3_bucket *b, const char *id, s3_upload_guard_t guard, void *arg)
{
	struct removal r = {.guard = guard, .arg = arg};
	int            rc = s3_upload_open(b, id, NULL, &r.u);

	if (rc == 0)
		rc = dfs_txn_run(b->dfs, end_txn, &r);
	if (rc == 0 || (rc == ENOSPC && r.is_permitted)) { /* a full pool must not keep a user from freeing space */
		rc = dfs_remove(b->dfs, r.u.parent, r.u.id, true, NULL);
		rc = rc == ENOENT ? 0 : rc; /* another gateway has freed the space already */
	}
	s3_upload_close(&r.u);
	return rc == EIDRM ? ENOENT : rc;
}

/* ---- all uploads ---- */

struct upload_scan {
	struct s3_bucket *b;
	dfs_obj_t        *dir;
	json_t           *list;
};

static int
scan_uploads(struct upload_scan *s, s3_name_cb_t cb)
{
	int rc = s3_bucket_hidden(s->b, "uploads", false, &s->dir);

	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	rc = s3_dir_each(s->dir, "", NULL, cb, s);
	(void)dfs_release(s->dir);
	return rc;
}

static int
purge_if_ended(void *arg, const char *name, mode_t type)
{
	const struct upload_scan *s = arg;
	struct dfs_item           item;

	if (S_ISDIR(type) && dfs_item_open(s->b->dfs, NULL, s->dir, name, &s3_item_attrs, &item) == 0) {
		if (item.has_flag)
			(void)dfs_remove(s->b->dfs, s->dir, name, true, NULL);
		dfs_item_close(&item);
	}
	return 0;
}

void
s3_upload_purge_ended(struct s3_bucket *b)
{
	(void)scan_uploads(&(struct upload_scan){.b = b}, purge_if_ended);
}

static int
list_if_live(void *arg, const char *name, mode_t type)
{
	const struct upload_scan *s = arg;
	struct s3_object          obj;
	int                       rc = ENOENT;

	if (S_ISDIR(type) && s3_upload_id_is_valid(name))
		rc = s3_object_load(s->b, NULL, s->dir, name, &obj);
	if (rc != 0)
		return rc == ENOENT ? 0 : rc;
	if (is_live_upload(&obj) &&
	    (json_object_set_new(obj.meta, "id", json_string(name)) != 0 || json_array_append(s->list, obj.meta) != 0))
		rc = ENOMEM;
	s3_object_close(&obj);
	return rc == 0 && json_array_size(s->list) == UPLOADS_MAX ? E2BIG : rc;
}

int
s3_upload_list(struct s3_bucket *b, json_t **ret_list)
{
	struct upload_scan s = {.b = b, .list = json_array()};
	int                rc = s.list == NULL ? ENOMEM : scan_uploads(&s, list_if_live);

	if (rc == E2BIG)
		rc = 0;
	if (rc != 0)
		json_decref(s.list);
	else
		*ret_list = s.list;
	return rc;
}

/* ---- reserving the range of a part ---- */

struct reservation {
	struct s3_upload *u;
	uint32_t          nr;
	uint64_t          bytes, stride;
	char              name[NAME_BYTES];
	struct s3_object  data;
};

/** The first part to arrive sets the stride, unless it looks like the last part, which is shorter than the others. */
static bool
sets_stride(const struct reservation *r)
{
	if (r->bytes > STRIDE_MAX)
		return false;
	return r->nr == 1 ? r->bytes > S3_INLINE_BYTES : r->bytes >= S3_PART_BYTES_MIN && r->bytes % 1024 == 0;
}

static int
create_data_file(struct dfs_txn *txn, dfs_obj_t *dir, uint64_t stride)
{
	json_t *meta = json_pack("{s:I}", "stride", (json_int_t)stride);
	int     rc = meta == NULL ? ENOMEM : s3_data_file_create(txn, dir, DATA_NAME, meta, dfs_now());

	json_decref(meta);
	return rc;
}

static int
create_reservation(struct dfs_txn *txn, dfs_obj_t *dir, const struct reservation *r)
{
	json_t *meta = json_pack("{s:I}", "part", (json_int_t)r->nr);
	int     rc = meta == NULL ? ENOMEM : s3_empty_file_create(txn, dir, r->name, meta, dfs_now());

	json_decref(meta);
	return rc;
}

/**
 * Creates the data file if it is missing, and otherwise the reservation. Reading the data file's entry keeps the reservation from
 * being made after a completion has taken that file. EXDEV: the part cannot be written in place
 */
static int
reserve_txn(struct dfs_txn *txn, void *arg)
{
	struct reservation *r = arg;
	dfs_obj_t          *dir = r->u->obj.file;
	struct dfs_item     taken;
	int                 rc;

	s3_object_close(&r->data);
	rc = s3_object_load(r->u->b, txn, dir, DATA_NAME, &r->data);
	if (rc == ENOENT)
		return sets_stride(r) ? create_data_file(txn, dir, r->bytes) : EXDEV;
	r->stride = (uint64_t)json_integer_value(json_object_get(r->data.meta, "stride"));
	if (rc != 0 || r->bytes > r->stride || r->stride > STRIDE_MAX || !S_ISREG(r->data.st.st_mode))
		return rc != 0 ? rc : EXDEV;
	rc = dfs_item_open(r->u->b->dfs, txn, dir, r->name, &s3_item_attrs, &taken);
	dfs_item_close(&taken);
	if (rc == ENOENT)
		return create_reservation(txn, dir, r);
	return rc != 0 ? rc : EXDEV;
}

/** Gives @n its own handles of the upload's directory and of @data. */
static int
attach_to_data(struct s3_upload *u, const struct s3_object *data, struct s3_new *n)
{
	int rc = dfs_dup(u->b->dfs, u->obj.file, O_RDWR, &n->dir);

	return rc != 0 ? rc : dfs_dup(u->b->dfs, data->file, O_RDWR, &n->file);
}

int
s3_upload_reserve(struct s3_upload *u, uint32_t nr, uint64_t bytes, struct s3_new *n)
{
	struct reservation r = {.u = u, .nr = nr, .bytes = bytes};
	int                rc = bytes == 0 ? EXDEV : 0;

	snprintf(r.name, sizeof(r.name), RANGE_PREFIX PART_FORMAT, nr);
	while (rc == 0 && r.data.file == NULL)
		rc = dfs_txn_run(u->b->dfs, reserve_txn, &r);
	if (rc == 0)
		rc = attach_to_data(u, &r.data, n);
	s3_object_close(&r.data);
	if (rc != 0)
		return rc == EXDEV || rc == EBUSY ? 0 : rc;
	n->state = S3_NEW_IN_RANGE;
	n->base = (nr - 1) * r.stride;
	n->room = r.stride;
	memcpy(n->name, r.name, sizeof(r.name));
	return 0;
}

/* ---- parts ---- */

struct keeping {
	struct s3_upload *u;
	struct s3_new    *n;
	json_t           *meta;
	char              name[NAME_BYTES];
	bool              in_place;
};

static int
keep_txn(struct dfs_txn *txn, void *arg)
{
	struct keeping *k = arg;
	dfs_obj_t      *dir = k->u->obj.file;
	struct dfs_item old;
	int             rc = dfs_item_open(k->u->b->dfs, txn, dir, k->name, &s3_item_attrs, &old);

	if (rc == 0)
		rc = dfs_txn_remove(txn, dir, &old);
	else if (rc == ENOENT)
		rc = 0;
	dfs_item_close(&old);
	if (rc != 0)
		return rc;
	if (k->in_place)
		return s3_empty_file_create(txn, dir, k->name, k->meta, dfs_now());
	return s3_new_create(k->n, txn, dir, k->name, k->meta, dfs_now());
}

int
s3_upload_keep(struct s3_upload *u, uint32_t nr, struct s3_new *n, json_t *meta)
{
	struct keeping k = {.u = u, .n = n, .meta = meta, .in_place = n->state == S3_NEW_IN_RANGE};
	int            rc = 0;

	snprintf(k.name, sizeof(k.name), PART_FORMAT, nr);
	if (k.in_place && (json_object_set_new(meta, "offset", json_integer((json_int_t)n->base)) != 0 ||
			   json_object_set_new(meta, "size", json_integer((json_int_t)n->size)) != 0))
		return ENOMEM;
	rc = dfs_txn_run(u->b->dfs, keep_txn, &k);
	if (rc == 0 || (k.in_place && rc != ENOENT)) /* a commit that has failed without an answer may have kept the part */
		n->state = S3_NEW_KEPT;
	return rc;
}

struct part_scan {
	struct s3_upload *u;
	struct s3_part   *parts;
	uint32_t          nr;
};

/** Loads the file of a part. ESTALE: a client has just replaced it */
static int
load_part(struct s3_upload *u, const char *name, struct s3_part *ret_part)
{
	struct s3_object obj;
	const char      *etag;
	int              rc = s3_object_load(u->b, NULL, u->obj.file, name, &obj);

	if (rc != 0)
		return rc;
	*ret_part =
		(struct s3_part){.nr = (uint32_t)strtoul(name, NULL, 10), .in_place = json_object_get(obj.meta, "offset") != NULL};
	if (ret_part->in_place) {
		ret_part->offset = (uint64_t)json_integer_value(json_object_get(obj.meta, "offset"));
		ret_part->size = (uint64_t)json_integer_value(json_object_get(obj.meta, "size"));
		etag = json_string_value(json_object_get(obj.meta, "etag"));
	} else {
		rc = s3_object_finish(u->b, u->obj.file, S3_FOR_METADATA, &obj);
		ret_part->size = (uint64_t)obj.st.st_size;
		etag = obj.etag;
	}
	snprintf(ret_part->etag, sizeof(ret_part->etag), "%s", etag == NULL ? "" : etag);
	ret_part->mtime = obj.st.st_mtim;
	ret_part->meta = rc == 0 ? json_incref(obj.meta) : NULL;
	s3_object_close(&obj);
	return rc;
}

static int
add_part(void *arg, const char *name, mode_t type)
{
	struct part_scan *s = arg;
	int               rc = ESTALE;

	if (!S_ISREG(type) || s->nr == S3_PARTS_MAX)
		return 0;
	if ((s->nr & (s->nr - 1)) == 0) { /* the array doubles whenever its length is a power of two */
		struct s3_part *parts = realloc(s->parts, MAX_OF(2 * s->nr, 1u) * sizeof(*parts));

		if (parts == NULL)
			return ENOMEM;
		s->parts = parts;
	}
	for (unsigned tries = 0; rc == ESTALE && tries < 100; tries++)
		rc = load_part(s->u, name, &s->parts[s->nr]);
	s->nr += rc == 0;
	return rc == ENOENT ? 0 : rc;
}

int
s3_upload_parts(struct s3_upload *u, struct s3_part **ret_parts, uint32_t *ret_nr)
{
	struct part_scan s = {.u = u};
	int              rc = s3_dir_each(u->obj.file, "0", ":", add_part, &s); /* the names that begin with a digit */

	if (rc != 0) {
		s3_upload_parts_free(s.parts, s.nr);
		return rc;
	}
	*ret_parts = s.parts;
	*ret_nr = s.nr;
	return 0;
}

void
s3_upload_parts_free(struct s3_part *parts, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++)
		json_decref(parts[i].meta);
	free(parts);
}

int
s3_upload_open_part(struct s3_upload *u, const struct s3_part *part, struct s3_object *ret_obj)
{
	char name[NAME_BYTES];
	int  rc;

	snprintf(name, sizeof(name), PART_FORMAT, part->nr);
	rc = s3_object_open_at(u->b, u->obj.file, part->in_place ? DATA_NAME : name, false, ret_obj);
	if (rc == 0 && !part->in_place && !json_equal(ret_obj->meta, part->meta)) {
		s3_object_close(ret_obj);
		rc = ESTALE;
	}
	return rc == ENOENT ? ESTALE : rc;
}

/* ---- completing without a copy ---- */

int
s3_upload_adopt_data(struct s3_upload *u, uint64_t bytes, struct s3_new *n)
{
	struct s3_object data;
	int              rc = s3_object_load(u->b, NULL, u->obj.file, DATA_NAME, &data);

	if (rc == 0)
		rc = attach_to_data(u, &data, n);
	s3_object_close(&data);
	n->state = S3_NEW_KEPT;
	n->size = bytes;
	return rc;
}

static int
refuse_later_range(void *arg, const char *name)
{
	const uint32_t *part_nr = arg;
	size_t          len = strlen(RANGE_PREFIX);

	return strncmp(name, RANGE_PREFIX, len) == 0 && strtoul(name + len, NULL, 10) > *part_nr ? EXDEV : 0;
}

int
s3_upload_confirm_data(struct s3_upload *u, struct dfs_txn *txn, uint32_t part_nr, struct s3_new *n)
{
	struct stat st;
	int         rc = dfs_txn_list(txn, u->obj.file, refuse_later_range, &part_nr);

	if (rc == 0) /* after the listing: a request that has released its range may have written to it */
		rc = dfs_ostat(u->b->dfs, n->file, &st);
	return rc == ENOENT || (rc == 0 && (uint64_t)st.st_size != n->size) ? EXDEV : rc;
}
