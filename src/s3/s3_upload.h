/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Multipart uploads. Each has a directory S3_HIDDEN/uploads/ID, whose attribute S3_XATTR has the key and what the object will be
 * described with. In it, each part has a file such as "00001", with its ETag in the same attribute.
 *
 * Nearly all clients send parts of one size, the *stride*. Part n is then written *in place*: at (n - 1) times the stride into the
 * file "data", which becomes the object without a copy. The part's own file stays empty. A request first reserves that range by
 * creating the file "range-00001". A range whose part was acknowledged is never released, so its bytes never change. A part that is
 * sent again, or does not fit its range, goes to its own file, and the completion then copies all parts.
 *
 * The transaction that completes or aborts an upload gives its directory the attribute S3_XATTR_IMPLIED. From then on the upload
 * does not exist, and the directory only waits to be removed. Functions return 0 or an errno.
 */
#pragma once

#include "s3/s3_new.h"
#include "s3/s3_upload_id.h"

#define S3_PARTS_MAX      10000u
#define S3_PART_BYTES_MIN (5ull << 20) /**< of each part but the last */

struct s3_upload {
	struct s3_bucket *b;
	char              id[S3_UPLOAD_BYTES];
	dfs_obj_t        *parent; /**< S3_HIDDEN/uploads */
	struct s3_object  obj;    /**< its directory */
	json_t           *meta;   /**< that of @obj: key, created, user, properties, object: as s3_meta_read() made it */
};

struct s3_part {
	uint32_t        nr;
	uint64_t        size;
	char            etag[S3_ETAG_BYTES];
	struct timespec mtime;
	bool            in_place;
	uint64_t        offset; /**< in the data file */
	json_t         *meta;   /**< all that s3_upload_keep() has stored */
};

/** Runs in the transaction that ends an upload. Returns 0, or an errno to keep the upload. */
typedef int (*s3_upload_guard_t)(void *arg, const struct s3_upload *u, struct dfs_txn *txn);

/** Takes @meta, and @properties, which come from s3_policy_properties(). */
int s3_upload_create(struct s3_bucket *b, const char *key, const char *user, json_t *meta, json_t *properties,
		     char ret_id[S3_UPLOAD_BYTES]);
/** ENOENT: there is none of this ID for this key. @key NULL: any */
int  s3_upload_open(struct s3_bucket *b, const char *id, const char *key, struct s3_upload *ret_upload);
/** A zeroed upload may be closed, too. */
void s3_upload_close(struct s3_upload *u);
/** Up to 100,000 uploads by ID, [{"key", "id", "created", "user"}]; json_decref(). */
int s3_upload_list(struct s3_bucket *b, json_t **ret_list);

/** Makes @txn end the upload. EIDRM: another request has ended it */
int  s3_upload_end(struct s3_upload *u, struct dfs_txn *txn) MUST_CHECK;
/** Frees the space of an upload that has ended. */
void s3_upload_purge(struct s3_upload *u);
/** Ends an upload and frees its space. @guard may be NULL. ENOENT */
int  s3_upload_remove(struct s3_bucket *b, const char *id, s3_upload_guard_t guard, void *arg);
/** Frees the space of all uploads that have ended, which a crash can leave. */
void s3_upload_purge_ended(struct s3_bucket *b);

/** Directs @n, which is still empty, to the range of part @nr, if @bytes fit that range and it is free. */
int s3_upload_reserve(struct s3_upload *u, uint32_t nr, uint64_t bytes, struct s3_new *n) MUST_CHECK;
/** Makes the flushed bytes @n part @nr. @meta has its "etag", and gets more members. ENOENT: the upload has ended */
int s3_upload_keep(struct s3_upload *u, uint32_t nr, struct s3_new *n, json_t *meta) MUST_CHECK;
/** Parts by number; s3_upload_parts_free(). */
int  s3_upload_parts(struct s3_upload *u, struct s3_part **ret_parts, uint32_t *ret_nr) MUST_CHECK;
void s3_upload_parts_free(struct s3_part *parts, uint32_t nr);
/** Opens the file that has the bytes of @part, from part->offset on. ESTALE: the part was replaced or removed */
int s3_upload_open_part(struct s3_upload *u, const struct s3_part *part, struct s3_object *ret_obj) MUST_CHECK;

/** Makes @n, which is still empty, stand for the data file with its first @bytes. Closing @n leaves that file alone. */
int s3_upload_adopt_data(struct s3_upload *u, uint64_t bytes, struct s3_new *n) MUST_CHECK;
/**
 * Makes @txn, which moves the data file @n to its key, depend on no request writing to that file.
 * EXDEV: a range behind part @part_nr is reserved, or was written
 */
int s3_upload_confirm_data(struct s3_upload *u, struct dfs_txn *txn, uint32_t part_nr, struct s3_new *n) MUST_CHECK;
