/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A file that is being written: below S3_HIDDEN until all of it is there, then moved to its key, so that an object appears whole
 * and replaces an older one in one step. It takes the bytes as they come, in a few buffers, and writes one while it fills the next.
 */
#pragma once

#include <openssl/evp.h>

#include "s3/s3_object.h"

#define S3_BUF_BYTES (256u << 10)
#define S3_BUF_NR    4
/** Begins the name of a new file. A version that is displaced to such a name always has S3_XATTR_KEY. */
#define S3_NEW_PREFIX "put-"

struct s3_new {
	struct s3_bucket *b;
	dfs_obj_t        *file;
	char              name[sizeof(S3_NEW_PREFIX) + DAOS_UUID_STR_SIZE];
	ino_t             ino;
	bool              moved; /**< @name is not its name any more */
	uint64_t          size;
	EVP_MD_CTX       *md5; /**< of all bytes; NULL: none is wanted */
	uint32_t          buf; /**< the one that is being filled */
	size_t            filled;
	int               err; /**< of a write; the rest is dropped */
	struct s3_buf {
		char        *data;
		bool         busy;
		daos_event_t ev;
		d_iov_t      iov;
		d_sg_list_t  sgl;
	} bufs[S3_BUF_NR];
};

int s3_new_open(struct s3_bucket *b, struct s3_new **ret_new) MUST_CHECK;
/** Errors come with s3_new_flush(). */
void s3_new_write(struct s3_new *n, const void *data, size_t len);
/** Wait until all is stored. Returns 0 or an errno. */
int s3_new_flush(struct s3_new *n) MUST_CHECK;
/** After s3_new_flush(), the MD5 of all bytes: 32 digits. */
void s3_new_md5(struct s3_new *n, char ret_hex[33]);
/** After s3_new_flush(): keep @meta with it, with its "etag", and size and time, which are added. */
int s3_new_describe(struct s3_new *n, json_t *meta);
/** Make it the file @name in @dir. */
int s3_new_move(struct s3_new *n, dfs_obj_t *dir, const char *name, ino_t expected);
/** Make it the object @key, whose place is @place. ENOENT: its folder was removed meanwhile; find the place again */
int s3_new_commit(struct s3_new *n, const char *key, const struct s3_place *place, ino_t expected);
/** In any case at the end; removes it unless it was moved. NULL is allowed. */
void s3_new_close(struct s3_new *n);
