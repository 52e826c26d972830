/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_object.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "dfs/session/dfs_session.h"
#include "s3/s3_slot.h"

#define COMMIT_S    60   /* a commit is at most this far from the time that its gateway chose, unless a clock is wrong */
#define OPEN_TRY_NR 1000 /* each try fails only because another client's change has succeeded */

/* ---- metadata ---- */

static uint64_t
stored_number(const struct s3_object *obj, const char *member)
{
	return (uint64_t)json_integer_value(json_object_get(obj->meta, member));
}

bool
s3_object_is_as_stored(const struct s3_object *obj)
{
	return stored_number(obj, "size") == (uint64_t)obj->st.st_size &&
	       (obj->has_stored_crc || stored_number(obj, "mtime") == s3_timespec_ns(obj->st.st_mtim));
}

/** The one that was stored, or for a file that was changed on a mount one that is no MD5, which its form shows. */
static void
set_etag(struct s3_object *obj)
{
	const char *etag = json_string_value(json_object_get(obj->meta, "etag"));

	if (S_ISDIR(obj->st.st_mode))
		snprintf(obj->etag, sizeof(obj->etag), "d41d8cd98f00b204e9800998ecf8427e");
	else if (etag != NULL && s3_object_is_as_stored(obj))
		snprintf(obj->etag, sizeof(obj->etag), "%s", etag);
	else
		snprintf(obj->etag, sizeof(obj->etag), "%016" PRIx64 "%08" PRIx32 "%08" PRIx32 "-1",
			 s3_timespec_ns(obj->st.st_mtim), (uint32_t)obj->st.st_ino, (uint32_t)obj->st.st_size);
}

/** Fills in an object whose item is open. */
static int
load_from_item(struct s3_object *ret_obj)
{
	struct dfs_item *item = &ret_obj->item;

	ret_obj->file = item->obj;
	dfs_item_stat_entry(item, &ret_obj->st);
	if (item->value != NULL)
		ret_obj->meta = json_loadb(item->value, item->value_bytes, 0, NULL);
	if (!json_is_object(ret_obj->meta)) { /* none, or a user of a mount wrote something else there */
		json_decref(ret_obj->meta);
		ret_obj->meta = json_object();
	}
	if (ret_obj->meta != NULL)
		return 0;
	s3_object_close(ret_obj);
	return ENOMEM;
}

int
s3_object_load(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, struct s3_object *ret_obj)
{
	int rc;

	*ret_obj = (struct s3_object){0};
	rc = dfs_item_open(b->dfs, txn, dir, name, &s3_item_attrs, &ret_obj->item);
	return rc != 0 ? rc : load_from_item(ret_obj);
}

/* ---- reading ---- */

/** A file that is being destroyed can read as holes, so zeros count only if its data is still as it was. */
static int
read_file(struct s3_bucket *b, struct s3_object *obj, uint64_t off, void *buf, size_t len)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	uint64_t    hole_nr = dfs_file_hole_read_nr(obj->file);
	bool        unchanged = true;
	int         rc;

	d_iov_set(&iov, buf, len);
	rc = dfs_read(b->dfs, obj->file, &sgl, off, &got, NULL);
	if (rc == 0 && dfs_file_hole_read_nr(obj->file) != hole_nr)
		rc = dfs_file_is_unchanged(obj->file, dfs_obj_seen_at(obj->file), &unchanged);
	return rc == 0 && (got != len || !unchanged) ? ESTALE : rc;
}

int
s3_object_read_stored(struct s3_bucket *b, struct s3_object *obj, uint64_t off, void *buf, size_t len)
{
	if (obj->content == NULL)
		return read_file(b, obj, off, buf, len);
	if (off > (uint64_t)obj->st.st_size || len > (uint64_t)obj->st.st_size - off)
		return ESTALE;
	memcpy(buf, obj->content + off, len);
	return 0;
}

int
s3_object_read(struct s3_bucket *b, struct s3_object *obj, uint64_t off, void *buf, size_t len)
{
	int rc = s3_object_read_stored(b, obj, off, buf, len);

	if (rc != 0 || json_object_get(obj->meta, "encryption") == NULL)
		return rc;
	if (!obj->has_key)
		return ENOKEY;
	if (obj->table.nr > 0)
		return s3_part_table_decrypt(&obj->table, &obj->key, off, buf, len) ? 0 : EIO;
	return s3_cipher_apply(&obj->key, &(struct s3_cipher_iv){0}, off, buf, len) ? 0 : EIO;
}

/* ---- opening ---- */

/** ESTALE: the name has another file now, or none. */
static int
check_name(struct s3_bucket *b, dfs_obj_t *dir, const struct s3_object *obj)
{
	struct dfs_item now;
	daos_obj_id_t   dir_oid;
	int             rc = dfs_item_open(b->dfs, NULL, dir, dfs_obj_where(obj->file, &dir_oid), &s3_item_attrs, &now);

	if (rc == ENOENT || (rc == 0 && !dfs_same_oid(now.entry.oid, obj->item.entry.oid)))
		rc = ESTALE;
	dfs_item_close(&now);
	return rc;
}

static int
read_content(struct s3_bucket *b, struct s3_object *obj)
{
	size_t size = (size_t)obj->st.st_size;

	obj->content = malloc(size + 1);
	if (obj->content == NULL)
		return ENOMEM;
	return size == 0 ? 0 : read_file(b, obj, 0, obj->content, size);
}

/** Gets the attributes of a file that has a stored CRC, and its bytes if it still has the stored size. */
static int
stat_with_content(struct s3_bucket *b, struct s3_object *obj)
{
	size_t size = stored_number(obj, "size");
	int    rc;

	obj->content = malloc(size + 1);
	rc = obj->content == NULL ? ENOMEM : dfs_item_read_whole(&obj->item, obj->content, size, &obj->st);
	if (rc != ESTALE)
		return rc;
	free(obj->content);
	obj->content = NULL;
	rc = dfs_item_stat(&obj->item, &obj->st);
	return rc == 0 && (size_t)obj->st.st_size == size ? read_content(b, obj) : rc;
}

/** The file system shows the time of the commit. S3 shows the time that the gateway chose, by which versions are ordered. */
static void
verify_crc(struct s3_object *obj)
{
	const struct dfs_entry *entry = &obj->item.entry;

	obj->has_stored_crc =
		obj->content != NULL && d_crc32c(0, obj->content, (size_t)obj->st.st_size) == stored_number(obj, "crc");
	if (obj->has_stored_crc && labs(obj->st.st_mtim.tv_sec - entry->mtime.tv_sec) <= COMMIT_S)
		obj->st.st_mtim = entry->mtime;
}

static int
stat_file(struct s3_bucket *b, struct s3_object *obj)
{
	bool has_crc = json_object_get(obj->meta, "crc") != NULL && stored_number(obj, "size") <= S3_INLINE_BYTES;
	int  rc = has_crc ? stat_with_content(b, obj) : dfs_item_stat(&obj->item, &obj->st);

	if (rc == 0 && has_crc)
		verify_crc(obj);
	return rc;
}

static int
finish_file(struct s3_bucket *b, dfs_obj_t *dir, enum s3_intent intent, struct s3_object *obj)
{
	int rc = stat_file(b, obj);

	/* If the file and its metadata disagree, either a mount has changed the file, or it was destroyed in between. */
	if (rc == 0 && !s3_object_is_as_stored(obj))
		rc = check_name(b, dir, obj);
	if (rc != 0 || intent != S3_FOR_CONTENT || obj->content != NULL)
		return rc;
	if (obj->st.st_size <= S3_SMALL_BYTES)
		return read_content(b, obj);
	(void)!dfs_session_try_start(b->dfs); /* without one, only a removal breaks the download */
	rc = dfs_session_pin(obj->file);
	obj->is_pinned = rc == 0;
	return rc == ENOENT ? ESTALE : rc;
}

int
s3_object_finish(struct s3_bucket *b, dfs_obj_t *dir, enum s3_intent intent, struct s3_object *obj)
{
	int rc;

	if (obj->etag[0] != '\0')
		return 0;
	if (S_ISREG(obj->st.st_mode)) {
		rc = finish_file(b, dir, intent, obj);
	} else {
		rc = dfs_item_stat(&obj->item, &obj->st);
		obj->st.st_size = 0;
	}
	set_etag(obj);
	return rc;
}

int
s3_object_open_at(struct s3_bucket *b, dfs_obj_t *dir, const char *name, bool folder, struct s3_object *ret_obj)
{
	int rc = ESTALE;

	for (unsigned tries = 0; rc == ESTALE && tries < OPEN_TRY_NR; tries++) {
		rc = s3_object_load(b, NULL, dir, name, ret_obj);
		if (rc == 0 && !(folder ? S_ISDIR(ret_obj->st.st_mode) && !ret_obj->item.has_flag : S_ISREG(ret_obj->st.st_mode)))
			rc = ENOENT;
		if (rc == 0)
			rc = s3_object_finish(b, dir, S3_FOR_METADATA, ret_obj);
		if (rc != 0)
			s3_object_close(ret_obj);
	}
	return rc == ESTALE ? EBUSY : rc;
}

int
s3_object_open_entry(struct s3_bucket *b, dfs_obj_t *dir, const struct dfs_page_entry *entry, struct s3_object *ret_obj)
{
	int rc;

	*ret_obj = (struct s3_object){0};
	rc = dfs_item_open_listed(dir, entry, &ret_obj->item);
	if (rc == 0)
		rc = load_from_item(ret_obj);
	if (rc == 0)
		rc = stat_file(b, ret_obj);
	if (rc == 0)
		set_etag(ret_obj);
	else
		s3_object_close(ret_obj);
	return rc;
}

int
s3_object_open_for(struct s3_bucket *b, const char *key, enum s3_intent intent, struct s3_object *ret_obj)
{
	int rc = ESTALE;

	for (unsigned tries = 0; rc == ESTALE && tries < OPEN_TRY_NR; tries++) {
		struct s3_slot slot;

		rc = s3_slot_open(b, NULL, key, &slot);
		if (rc == 0)
			rc = s3_slot_take(&slot, intent, ret_obj);
		s3_slot_close(&slot);
	}
	return rc == ESTALE ? EBUSY : rc;
}

int
s3_object_open(struct s3_bucket *b, const char *key, struct s3_object *ret_obj)
{
	return s3_object_open_for(b, key, S3_FOR_METADATA, ret_obj);
}

void
s3_object_close(struct s3_object *obj)
{
	if (obj->is_pinned)
		dfs_session_unpin(obj->file);
	dfs_item_close(&obj->item);
	json_decref(obj->meta);
	free(obj->content);
	free(obj->table_bytes);
	OPENSSL_cleanse(&obj->key, sizeof(obj->key));
	*obj = (struct s3_object){0};
}
