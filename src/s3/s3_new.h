/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The bytes of an object or a part that is being written. They arrive in two buffers. One is written while it is hashed and the
 * other is filled. Small content stays in memory until the transaction that commits it. Larger content is *staged*: it goes to a
 * file with a temporary name in S3_HIDDEN/new, and the transaction moves that file to its key. Functions return 0 or an errno.
 */
#pragma once

#include <openssl/evp.h>

#include "s3/s3_object.h"

/** A buffer is one durable write. It has the default size of a chunk, so that erasure coding gets whole stripes. */
#define S3_BUF_BYTES (1u << 20)
#define S3_BUF_NR    2
/** Begins the temporary name of a staged file. */
#define S3_NEW_PREFIX "put-"

enum s3_new_state {
	S3_NEW_IN_MEMORY,
	S3_NEW_STAGED,   /**< @file has the temporary @name in @dir */
	S3_NEW_IN_RANGE, /**< it fills a range of the data file of an upload, which @name in @dir reserves (s3_upload.h) */
	S3_NEW_KEPT,     /**< closing it removes nothing */
};

/** How the bytes of a request are encrypted (s3_sse.h). Zeroed, they are not. */
struct s3_encryption {
	bool                 is_on, by_customer;
	struct s3_cipher_key key;
	struct s3_cipher_iv  iv;
	char                 wrapped[S3_WRAPPED_TEXT];
};

struct s3_new {
	struct s3_bucket *b;
	enum s3_new_state state;
	dfs_obj_t        *file, *dir;
	char              name[sizeof(S3_NEW_PREFIX) + DAOS_UUID_STR_SIZE];
	uint64_t          base, room; /**< the range of @file that it may fill */
	uint64_t          size;
	EVP_MD_CTX       *md5; /**< of all bytes; NULL: none is wanted */
	uint32_t          buf; /**< the one that is being filled */
	size_t            filled;
	size_t            hashed;    /**< of the @filled bytes */
	uint64_t          polled_ns; /**< when the writes that are under way were last helped on */
	int               err; /**< of a write; the rest is dropped */
	struct s3_buf {
		char        *data;
		uint64_t     off;
		bool         busy;
		daos_event_t ev;
		d_iov_t      iov;
		d_sg_list_t  sgl;
	} bufs[S3_BUF_NR];

	struct s3_sum               sum;        /**< of all bytes, if the gateway computes a checksum of its own accord */
	const struct s3_encryption *encryption; /**< NULL: the bytes are stored as they come */
	struct s3_sum               cipher_crc; /**< of the encrypted bytes */
	const struct s3_text       *table;      /**< NULL, or an encoded part table to store with the file (s3_table_attr.h) */
};

/** Sends no request. */
int s3_new_open(struct s3_bucket *b, struct s3_new **ret_new) MUST_CHECK;
/** Every write of an object's bytes passes here. Errors come with s3_new_flush(). */
void s3_new_write(struct s3_new *n, const void *data, size_t len);
/**
 * Drives the writes in flight until they end, or the socket @fd is readable. Nobody polls for them while the thread waits for its
 * client, and a write that is half done holds up other requests for its file.
 */
void s3_new_await_input(struct s3_new *n, int fd);
/** After the last write: waits until all is stored that does not stay in memory. */
int s3_new_flush(struct s3_new *n) MUST_CHECK;
/** After s3_new_flush(), the MD5 of all bytes: 32 digits. */
void s3_new_md5(struct s3_new *n, char ret_hex[33]);
/**
 * After s3_new_flush(): makes @txn create the file at the vacant @name of @dir. The file gets @meta, to which its size and @mtime
 * are added. After the commit, the caller sets the state to S3_NEW_KEPT.
 */
int s3_new_create(struct s3_new *n, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, json_t *meta,
		  struct timespec mtime) MUST_CHECK;
/** In any case at the end. NULL is allowed. */
void s3_new_close(struct s3_new *n);

/** Makes @txn create an empty file that has @meta. */
int s3_empty_file_create(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const json_t *meta,
			 struct timespec mtime) MUST_CHECK;
/**
 * The same for the data file of an upload, which gets the plain layout. A part can still arrive after an abort has removed that
 * file, and the gateway must then free these bytes. In the tail of a progressive file, no spread mark would lead to them.
 */
int s3_data_file_create(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const json_t *meta,
			struct timespec mtime) MUST_CHECK;
