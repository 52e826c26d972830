/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_new.h"

#include <daos_event.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/errno_map.h"
#include "dfs/names/dfs_expect.h"
#include "platform/platform.h"
#include "s3/s3_table_attr.h"
#include "s3/s3_text.h"

#define POLL_NS          (200 * NSEC_PER_USEC)
#define HASH_PIECE_BYTES (64u << 10)

int
s3_new_open(struct s3_bucket *b, struct s3_new **ret_new)
{
	struct s3_new *n = calloc(1, sizeof(*n));

	if (n == NULL)
		return ENOMEM;
	n->b = b;
	n->room = UINT64_MAX;
	n->cipher_crc.kind = S3_SUM_CRC32C;
	n->md5 = EVP_MD_CTX_new();
	if (n->md5 == NULL || EVP_DigestInit_ex(n->md5, EVP_md5(), NULL) != 1) {
		s3_new_close(n);
		return ENOMEM;
	}
	*ret_new = n;
	return 0;
}

/* ---- writing ---- */

/**
 * Content that fills a buffer gets the plain layout, by naming the class that files have anyway. The progressive layout would
 * cost it more requests, and replicas of its first chunk in place of erasure code.
 */
static int
create_staged_file(struct s3_new *n)
{
	dfs_obj_info_t dir_info = {.doi_file_oclass_id = OC_UNKNOWN};
	uuid_t         uuid;
	int            rc = s3_bucket_hidden(n->b, "new", true, &n->dir);

	uuid_generate(uuid);
	memcpy(n->name, S3_NEW_PREFIX, sizeof(S3_NEW_PREFIX));
	uuid_unparse_lower(uuid, n->name + strlen(S3_NEW_PREFIX));
	if (rc == 0 && n->filled == S3_BUF_BYTES)
		rc = dfs_obj_get_info(n->b->dfs, n->dir, &dir_info);
	if (rc == 0)
		rc = dfs_open(n->b->dfs, n->dir, n->name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, dir_info.doi_file_oclass_id, 0,
			      NULL, &n->file);
	if (rc == 0)
		n->state = S3_NEW_STAGED;
	return rc;
}

/** Takes the result of the write of @buf, if there is one: waits for it, or only helps it on. */
static void
take_result(struct s3_new *n, struct s3_buf *buf, int64_t timeout)
{
	bool ended = false;
	int  rc;

	if (!buf->busy)
		return;
	rc = daos_der2errno(daos_event_test(&buf->ev, timeout, &ended));
	if (rc == 0 && !ended)
		return;
	if (rc == 0)
		rc = buf->ev.ev_error;
	(void)daos_event_fini(&buf->ev);
	buf->busy = false;
	if (rc == ENOSPC && n->err == 0) /* a write without an event frees orphans if it needs their space */
		rc = dfs_write(n->b->dfs, n->file, &buf->sgl, buf->off, NULL);
	if (n->err == 0)
		n->err = rc < 0 ? EIO : rc;
}

static void
wait_for_all(struct s3_new *n)
{
	for (uint32_t i = 0; i < S3_BUF_NR; i++)
		take_result(n, &n->bufs[i], DAOS_EQ_WAIT);
}

/** A write over the network advances only while a thread polls for it. A poll takes system calls, so not every call makes one. */
static void
poll_writes(struct s3_new *n)
{
	uint64_t now_ns = plat_now_ns();

	if (now_ns - n->polled_ns < POLL_NS)
		return;
	n->polled_ns = now_ns;
	for (uint32_t i = 0; i < S3_BUF_NR; i++)
		take_result(n, &n->bufs[i], DAOS_EQ_NOWAIT);
}

/** Adds the bytes of the current buffer that are not hashed yet to the checksums. */
static void
hash_buffered(struct s3_new *n)
{
	while (n->hashed < n->filled) {
		const char *piece = n->bufs[n->buf].data + n->hashed;
		size_t      len = MIN_OF(n->filled - n->hashed, (size_t)HASH_PIECE_BYTES);

		if (n->md5 != NULL)
			EVP_DigestUpdate(n->md5, piece, len);
		s3_sum_add(&n->sum, piece, len);
		n->hashed += len;
		poll_writes(n);
	}
}

/** Begins to write what the buffer has, and goes on to the next. */
static void
send_buf(struct s3_new *n)
{
	struct s3_buf *buf = &n->bufs[n->buf];

	if (n->err == 0 && n->state == S3_NEW_IN_MEMORY)
		n->err = create_staged_file(n);
	if (n->filled > 0 && n->err == 0) {
		buf->off = n->base + n->size - n->filled;
		d_iov_set(&buf->iov, buf->data, n->filled);
		buf->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &buf->iov};
		n->err = daos_der2errno(daos_event_init(&buf->ev, DAOS_HDL_INVAL, NULL));
		if (n->err == 0) {
			n->err = dfs_write(n->b->dfs, n->file, &buf->sgl, buf->off, &buf->ev);
			buf->busy = n->err == 0;
			if (n->err != 0)
				(void)daos_event_fini(&buf->ev);
		}
	}
	hash_buffered(n); /* the engines store the bytes meanwhile */
	n->filled = n->hashed = 0;
	n->buf = (n->buf + 1) % S3_BUF_NR;
}

/** Encrypts the last @len bytes, which follow the first n->size. The checksums are those of the plain bytes. */
static void
encrypt_next(struct s3_new *n, void *data, size_t len)
{
	hash_buffered(n);
	if (!s3_cipher_apply(&n->encryption->key, &n->encryption->iv, n->size, data, len))
		n->err = EIO;
	s3_sum_add(&n->cipher_crc, data, len);
}

void
s3_new_write(struct s3_new *n, const void *data, size_t len)
{
	poll_writes(n);
	if (n->err == 0 && len > n->room - n->size)
		n->err = EFBIG;
	while (len > 0 && n->err == 0) {
		struct s3_buf *buf = &n->bufs[n->buf];
		size_t         nr = MIN_OF(len, S3_BUF_BYTES - n->filled);

		if (n->filled == 0)
			take_result(n, buf, DAOS_EQ_WAIT);
		if (buf->data == NULL)
			buf->data = malloc(S3_BUF_BYTES);
		if (buf->data == NULL) {
			n->err = ENOMEM;
			return;
		}
		memcpy(buf->data + n->filled, data, nr);
		n->filled += nr;
		if (n->encryption != NULL)
			encrypt_next(n, buf->data + n->filled - nr, nr);
		n->size += nr;
		data = (const char *)data + nr;
		len -= nr;
		if (n->filled == S3_BUF_BYTES)
			send_buf(n);
	}
}

void
s3_new_await_input(struct s3_new *n, int fd)
{
	struct pollfd input = {.fd = fd, .events = POLLIN};

	for (struct s3_buf *buf = n->bufs; buf < n->bufs + S3_BUF_NR; buf++) {
		while (buf->busy) {
			if (poll(&input, 1, 0) > 0)
				return;
			take_result(n, buf, POLL_NS / NSEC_PER_USEC);
		}
	}
}

static int
store_everything(struct s3_new *n)
{
	send_buf(n);
	wait_for_all(n);
	return n->err;
}

int
s3_new_flush(struct s3_new *n)
{
	if (n->state != S3_NEW_IN_MEMORY || n->size > S3_INLINE_BYTES)
		return store_everything(n);
	hash_buffered(n);
	return n->err;
}

/* ---- giving it a name ---- */

void
s3_new_md5(struct s3_new *n, char ret_hex[33])
{
	uint8_t hash[EVP_MAX_MD_SIZE] = {0};

	EVP_DigestFinal_ex(n->md5, hash, NULL);
	s3_hex(hash, 16, ret_hex);
}

static int
create_with_meta(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const json_t *meta, struct dfs_txn_file *file)
{
	char *text = json_dumps(meta, JSON_COMPACT);
	int   rc;

	if (text == NULL)
		return ENOMEM;
	file->xattr = (struct dfs_xattr){S3_XATTR, text, strlen(text)};
	rc = dfs_txn_create(txn, dir, name, file);
	free(text);
	return rc;
}

int
s3_empty_file_create(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const json_t *meta, struct timespec mtime)
{
	return create_with_meta(txn, dir, name, meta, &(struct dfs_txn_file){.mtime = mtime});
}

int
s3_data_file_create(struct dfs_txn *txn, dfs_obj_t *dir, const char *name, const json_t *meta, struct timespec mtime)
{
	return create_with_meta(txn, dir, name, meta, &(struct dfs_txn_file){.mtime = mtime, .will_be_large = true});
}

int
s3_new_create(struct s3_new *n, struct dfs_txn *txn, dfs_obj_t *dir, const char *name, json_t *meta, struct timespec mtime)
{
	struct dfs_txn_file   file = {.data = n->bufs[0].data, .bytes = n->size, .mtime = mtime};
	struct s3_table_attrs table;
	int                   rc = n->err; /* an earlier try of the transaction may have failed to write the staged file */

	if (rc == 0 && n->state == S3_NEW_IN_MEMORY && !dfs_txn_takes_data(n->b->dfs, dir, n->size))
		rc = store_everything(n);
	if (rc == 0 && (json_object_set_new(meta, "size", json_integer((json_int_t)n->size)) != 0 ||
			json_object_set_new(meta, "mtime", json_integer((json_int_t)s3_timespec_ns(mtime))) != 0))
		rc = ENOMEM;
	json_object_del(meta, "crc");
	if (rc == 0 && n->state == S3_NEW_IN_MEMORY && n->size > 0 &&
	    json_object_set_new(meta, "crc", json_integer(d_crc32c(0, file.data, file.bytes))) != 0)
		rc = ENOMEM;
	if (n->table != NULL) {
		s3_table_split(n->table, &table);
		file.more_xattrs = table.all;
		file.more_xattr_nr = table.nr;
	}
	file.staged = n->file;
	file.staged_dir = n->dir;
	return rc != 0 ? rc : create_with_meta(txn, dir, name, meta, &file);
}

/**
 * Another request may fill the range once it is released. After a failed write the range stays reserved, because that write might
 * still arrive. If the reservation is gone, the upload was removed, and the last writes have brought its data file back.
 */
static void
release_range(struct s3_new *n)
{
	struct dfs_gone data = {.mode = S_IFREG, .found = true};

	if (n->err == 0 && dfs_remove_if(n->b->dfs, n->dir, n->name, DFS_EXPECT_ANY) == ENOENT &&
	    dfs_obj2id(n->file, &data.oid) == 0)
		(void)!dfs_gone_destroy(n->b->dfs, &data);
}

void
s3_new_close(struct s3_new *n)
{
	if (n == NULL)
		return;
	wait_for_all(n);
	for (uint32_t i = 0; i < S3_BUF_NR; i++)
		free(n->bufs[i].data);
	if (n->state == S3_NEW_IN_RANGE)
		release_range(n);
	if (n->file != NULL)
		(void)dfs_release(n->file);
	if (n->state == S3_NEW_STAGED) /* if a commit has succeeded without an answer, the name is gone and the file stays */
		(void)!dfs_remove_if(n->b->dfs, n->dir, n->name, DFS_EXPECT_ANY);
	if (n->dir != NULL)
		(void)dfs_release(n->dir);
	EVP_MD_CTX_free(n->md5);
	s3_sum_fini(&n->sum);
	free(n);
}
