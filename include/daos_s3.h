/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * DS3: what an S3 gateway stores, in a pool. A bucket is a container with a file system, an object a file in it. Users and uploads
 * that are not complete are in a container of their own, "_METADATA". What the gateway knows of each of them comes and goes
 * encoded: its bytes mean nothing here.
 *
 * Functions return 0 or a negative errno. `encoded` is the caller's buffer and `encoded_length` [in] its size, or what to
 * store, [out] the length of what was stored: -ERANGE, it does not fit. With an event, a function that reads or writes data
 * returns at once; others are done when they return, and complete the event.
 */
#ifndef __DAOS_S3_H__
#define __DAOS_S3_H__

#include <daos_event.h>
#include <daos_fs.h>

#if defined(__cplusplus)
extern "C" {
#endif

#define DS3_MAX_BUCKET_NAME DAOS_PROP_MAX_LABEL_BUF_LEN
/** Of a key, with room for "[latest]" behind it. */
#define DS3_MAX_KEY         (DFS_MAX_PATH - 8)
#define DS3_MAX_KEY_BUFF    DFS_MAX_PATH
#define DS3_MAX_USER_NAME   DFS_MAX_NAME
#define DS3_MAX_UPLOAD_ID   35
#define DS3_MAX_ENCODED_LEN DFS_MAX_XATTR_LEN
/** Key "a[latest]" is the version of "a" that ds3_obj_mark_latest() named, or "a" itself. */
#define DS3_LATEST_INSTANCE "latest"

typedef struct ds3        ds3_t;        /**< a connected pool */
typedef struct ds3_bucket ds3_bucket_t; /**< an open bucket */
typedef struct ds3_obj    ds3_obj_t;    /**< an open object */
typedef struct ds3_part   ds3_part_t;   /**< an open part of an upload */

struct ds3_user_info {
	const char  *name;
	const char  *email; /**< "": none */
	const char **access_ids;
	const size_t access_ids_nr;
	void        *encoded;
	size_t       encoded_length;
};

struct ds3_bucket_info {
	char   name[DS3_MAX_BUCKET_NAME];
	void  *encoded;
	size_t encoded_length;
};

struct ds3_object_info {
	char   key[DS3_MAX_KEY_BUFF];
	void  *encoded;
	size_t encoded_length;
};

struct ds3_common_prefix_info {
	char prefix[DS3_MAX_KEY_BUFF];
};

struct ds3_multipart_upload_info {
	char   upload_id[DS3_MAX_UPLOAD_ID];
	char   key[DS3_MAX_KEY_BUFF];
	void  *encoded;
	size_t encoded_length;
};

struct ds3_multipart_part_info {
	uint64_t part_num;
	void    *encoded;
	size_t   encoded_length;
};

/** Start and end the library, daos_init() included; counted. */
int
ds3_init(void);
int
ds3_fini(void);

/**
 * Connect a pool. Its container of users and uploads is made if it is missing, for its owner alone. @param sys  NULL:
 * the default
 */
int
ds3_connect(const char *pool, const char *sys, ds3_t **ds3, daos_event_t *ev);
/** NULL is fine. */
int
ds3_disconnect(ds3_t *ds3, daos_event_t *ev);

/* ---- users ---- */

/** Store a user, with an index by email and access IDs. @param old_info  NULL, or what is removed from the index first */
int
ds3_user_set(const char *name, struct ds3_user_info *info, struct ds3_user_info *old_info, ds3_t *ds3, daos_event_t *ev);
/** @param info  with the email and access IDs to take out of the index. No error if there is no such user */
int
ds3_user_remove(const char *name, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev);
/** Read @info->encoded. -ENOENT: nobody has this name, email or access ID */
int
ds3_user_get(const char *name, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev);
int
ds3_user_get_by_email(const char *email, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev);
int
ds3_user_get_by_key(const char *key, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev);

/* ---- buckets ---- */

/**
 * List buckets by name. Containers that were not made by ds3_bucket_create() are none.
 * @param nbuck   [in] room in @buf [out] buckets in it
 * @param buf     [*nbuck]; encoded NULL: not wanted. A bucket that is busy or damaged gets an encoded_length of 0.
 * @param marker  [in] list those after this name, "": all [out] the last one; of DS3_MAX_BUCKET_NAME bytes
 */
int
ds3_bucket_list(daos_size_t *nbuck, struct ds3_bucket_info *buf, char *marker, bool *is_truncated, ds3_t *ds3, daos_event_t *ev);
/** @param attr  NULL, or of the container. -EEXIST */
int
ds3_bucket_create(const char *name, struct ds3_bucket_info *info, dfs_attr_t *attr, ds3_t *ds3, daos_event_t *ev);
/** @param force  with all objects, snapshots and the history; else any of these gives -ENOTEMPTY */
int
ds3_bucket_destroy(const char *name, bool force, ds3_t *ds3, daos_event_t *ev);
int
ds3_bucket_open(const char *name, ds3_bucket_t **ds3b, ds3_t *ds3, daos_event_t *ev);
int
ds3_bucket_close(ds3_bucket_t *ds3b, daos_event_t *ev);
int
ds3_bucket_get_info(struct ds3_bucket_info *info, ds3_bucket_t *ds3b, daos_event_t *ev);
int
ds3_bucket_set_info(struct ds3_bucket_info *info, ds3_bucket_t *ds3b, daos_event_t *ev);

/**
 * List objects of one folder, in S3's order. Files without info are left out.
 * @param nobj          [in] room in @objs [out] objects in it; 0: nothing is done
 * @param objs          [*nobj]; each with its buffer
 * @param ncp           [in] room in @cps [out] folders in it, each with a slash behind it
 * @param prefix        NULL, or how keys begin: "folder/na"
 * @param delim         "/"; -EINVAL for others
 * @param marker        NULL, or [in] list what comes after this key, "": all [out] the last one; of DS3_MAX_KEY_BUFF bytes
 * @param list_versions also "key[version]"; else these are left out
 * @param is_truncated  NULL, or set: there are more
 */
int
ds3_bucket_list_obj(uint32_t *nobj, struct ds3_object_info *objs, uint32_t *ncp, struct ds3_common_prefix_info *cps,
		    const char *prefix, const char *delim, char *marker, bool list_versions, bool *is_truncated,
		    ds3_bucket_t *ds3b);

/* ---- objects ---- */

/** Create an empty object, or make one empty, with the folders that its key needs. -EINVAL: the key ends with "[latest]" */
int
ds3_obj_create(const char *key, ds3_obj_t **ds3o, ds3_bucket_t *ds3b);
int
ds3_obj_open(const char *key, ds3_obj_t **ds3o, ds3_bucket_t *ds3b);
int
ds3_obj_close(ds3_obj_t *ds3o);
/** -ENODATA: it has none */
int
ds3_obj_get_info(struct ds3_object_info *info, ds3_bucket_t *ds3b, ds3_obj_t *ds3o);
int
ds3_obj_set_info(struct ds3_object_info *info, ds3_bucket_t *ds3b, ds3_obj_t *ds3o);
/** @param size  [in] of @buf [out] bytes read: less at the end */
int
ds3_obj_read(void *buf, daos_off_t off, daos_size_t *size, ds3_bucket_t *ds3b, ds3_obj_t *ds3o, daos_event_t *ev);
int
ds3_obj_destroy(const char *key, ds3_bucket_t *ds3b);
int
ds3_obj_write(void *buf, daos_off_t off, daos_size_t *size, ds3_bucket_t *ds3b, ds3_obj_t *ds3o, daos_event_t *ev);
/** Let "name[latest]" be @key, which is "name[version]" or "name". */
int
ds3_obj_mark_latest(const char *key, ds3_bucket_t *ds3b);

/* ---- uploads in parts ---- */

/** List uploads of a bucket by key and ID; arguments as of ds3_bucket_list_obj(), with any @delim, NULL or "": none. */
int
ds3_bucket_list_multipart(const char *bucket_name, uint32_t *nmp, struct ds3_multipart_upload_info *mps, uint32_t *ncp,
			  struct ds3_common_prefix_info *cps, const char *prefix, const char *delim, char *marker,
			  bool *is_truncated, ds3_t *ds3);
/** List parts by number. @param marker  [in] list those after this number [out] the last one. Parts without info are left out */
int
ds3_upload_list_parts(const char *bucket_name, const char *upload_id, uint32_t *npart, struct ds3_multipart_part_info *parts,
		      uint32_t *marker, bool *is_truncated, ds3_t *ds3);
/** @param info  with the ID, which must be new, and the key */
int
ds3_upload_init(struct ds3_multipart_upload_info *info, const char *bucket_name, ds3_t *ds3);
/** With all its parts. */
int
ds3_upload_remove(const char *bucket_name, const char *upload_id, ds3_t *ds3);
int
ds3_upload_get_info(struct ds3_multipart_upload_info *info, const char *bucket_name, const char *upload_id, ds3_t *ds3);
/** @param truncate  make it, or make it empty; else it must be there */
int
ds3_part_open(const char *bucket_name, const char *upload_id, uint64_t part_num, bool truncate, ds3_part_t **ds3p, ds3_t *ds3);
int
ds3_part_close(ds3_part_t *ds3p);
int
ds3_part_write(void *buf, daos_off_t off, daos_size_t *size, ds3_part_t *ds3p, ds3_t *ds3, daos_event_t *ev);
int
ds3_part_read(void *buf, daos_off_t off, daos_size_t *size, ds3_part_t *ds3p, ds3_t *ds3, daos_event_t *ev);
int
ds3_part_set_info(struct ds3_multipart_part_info *info, ds3_part_t *ds3p, ds3_t *ds3, daos_event_t *ev);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_S3_H__ */
