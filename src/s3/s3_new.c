/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_new.h"

#include <daos_event.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "platform/platform.h"
#include "s3/s3_text.h"

/** The directory is opened once. */
static int
dir_of(struct s3_bucket *b, dfs_obj_t **ret_dir)
{
	int rc = 0;

	pthread_rwlock_rdlock(&b->dirs);
	*ret_dir = b->hidden_new;
	pthread_rwlock_unlock(&b->dirs);
	if (*ret_dir != NULL)
		return 0;
	pthread_rwlock_wrlock(&b->dirs);
	if (b->hidden_new == NULL)
		rc = s3_bucket_hidden(b, "new", true, &b->hidden_new);
	*ret_dir = b->hidden_new;
	pthread_rwlock_unlock(&b->dirs);
	return rc;
}

int
s3_new_open(struct s3_bucket *b, struct s3_new **ret_new)
{
	struct s3_new *n = calloc(1, sizeof(*n));
	dfs_obj_t     *dir = NULL;
	daos_obj_id_t  oid;
	uuid_t         uuid;
	int            rc = n == NULL ? ENOMEM : dir_of(b, &dir);

	if (rc != 0) {
		free(n);
		return rc;
	}
	n->b = b;
	uuid_generate(uuid);
	memcpy(n->name, S3_NEW_PREFIX, sizeof(S3_NEW_PREFIX));
	uuid_unparse_lower(uuid, n->name + strlen(S3_NEW_PREFIX));
	n->md5 = EVP_MD_CTX_new();
	if (n->md5 == NULL || EVP_DigestInit_ex(n->md5, EVP_md5(), NULL) != 1)
		rc = ENOMEM;
	if (rc == 0)
		rc = dfs_open(b->dfs, dir, n->name, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &n->file);
	if (rc == 0)
		rc = dfs_obj2id(n->file, &oid);
	if (rc != 0) {
		s3_new_close(n);
		return rc;
	}
	n->ino = dfs_oid2ino(oid);
	*ret_new = n;
	return 0;
}

/* ---- writing ---- */

/** Take the result of the write of @buf, if there is one: wait for it, or only help it on. */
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
	if (n->err == 0)
		n->err = rc < 0 ? EIO : rc;
}

static void
wait_for(struct s3_new *n, struct s3_buf *buf)
{
	take_result(n, buf, DAOS_EQ_WAIT);
}

/** Begin to write what the buffer has, and go on to the next. */
static void
send_buf(struct s3_new *n)
{
	struct s3_buf *buf = &n->bufs[n->buf];
	uint64_t       off = n->size - n->filled;

	if (n->filled > 0 && n->err == 0) {
		d_iov_set(&buf->iov, buf->data, n->filled);
		buf->sgl = (d_sg_list_t){.sg_nr = 1, .sg_iovs = &buf->iov};
		n->err = daos_der2errno(daos_event_init(&buf->ev, DAOS_HDL_INVAL, NULL));
		if (n->err == 0) {
			n->err = dfs_write(n->b->dfs, n->file, &buf->sgl, off, &buf->ev);
			buf->busy = n->err == 0;
			if (n->err != 0)
				(void)daos_event_fini(&buf->ev);
		}
	}
	n->filled = 0;
	n->buf = (n->buf + 1) % S3_BUF_NR;
}

void
s3_new_write(struct s3_new *n, const void *data, size_t len)
{
	for (uint32_t i = 0; i < S3_BUF_NR; i++) /* what is under way goes on while this hashes and waits for the client */
		take_result(n, &n->bufs[i], DAOS_EQ_NOWAIT);
	if (n->md5 != NULL)
		EVP_DigestUpdate(n->md5, data, len);
	while (len > 0 && n->err == 0) {
		struct s3_buf *buf = &n->bufs[n->buf];
		size_t         nr = MIN_OF(len, S3_BUF_BYTES - n->filled);

		if (n->filled == 0)
			wait_for(n, buf);
		if (buf->data == NULL)
			buf->data = malloc(S3_BUF_BYTES);
		if (buf->data == NULL) {
			n->err = ENOMEM;
			return;
		}
		memcpy(buf->data + n->filled, data, nr);
		n->filled += nr;
		n->size += nr;
		data = (const char *)data + nr;
		len -= nr;
		if (n->filled == S3_BUF_BYTES)
			send_buf(n);
	}
}

int
s3_new_flush(struct s3_new *n)
{
	send_buf(n);
	for (uint32_t i = 0; i < S3_BUF_NR; i++)
		wait_for(n, &n->bufs[i]);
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

int
s3_new_describe(struct s3_new *n, json_t *meta)
{
	struct s3_object obj = {.file = n->file, .meta = meta};
	int              rc = dfs_ostat(n->b->dfs, n->file, &obj.st);

	if (rc != 0)
		return rc;
	if ((uint64_t)obj.st.st_size != n->size)
		return EIO;
	json_object_set_new(meta, "size", json_integer((json_int_t)obj.st.st_size));
	json_object_set_new(meta, "mtime",
			    json_integer((json_int_t)obj.st.st_mtim.tv_sec * (json_int_t)NSEC_PER_SEC + obj.st.st_mtim.tv_nsec));
	return s3_object_keep_meta(n->b, &obj);
}

int
s3_new_move(struct s3_new *n, dfs_obj_t *dir, const char *name, ino_t expected)
{
	struct stat st;
	int         rc = dfs_move_if(n->b->dfs, n->b->hidden_new, n->name, DFS_EXPECT_ANY, dir, name, expected);

	n->moved = rc == 0;
	/* A name that is a directory's is refused by different errors. */
	if (rc != 0 && dfs_stat(n->b->dfs, dir, name, &st) == 0 && S_ISDIR(st.st_mode))
		rc = EISDIR;
	return rc;
}

int
s3_new_commit(struct s3_new *n, const char *key, const struct s3_place *place, ino_t expected)
{
	int rc = s3_new_move(n, place->dir, place->name, expected);

	/* Another gateway or a mount may have removed the folder while it was still empty. Nobody would find the file there. */
	if (rc == 0)
		rc = s3_place_check(n->b, key, place);
	if (rc != ENOENT || !n->moved)
		return rc;
	if (dfs_move_if(n->b->dfs, place->dir, place->name, n->ino, n->b->hidden_new, n->name, DFS_EXPECT_NONE) != 0)
		return EBUSY;
	n->moved = false;
	return ENOENT;
}

void
s3_new_close(struct s3_new *n)
{
	if (n == NULL)
		return;
	for (uint32_t i = 0; i < S3_BUF_NR; i++) {
		wait_for(n, &n->bufs[i]);
		free(n->bufs[i].data);
	}
	if (n->file != NULL) {
		(void)dfs_release(n->file);
		/* After an exchange whose answer was lost, the name can have an older version of the object. That one must stay. */
		if (!n->moved && dfs_remove_if(n->b->dfs, n->b->hidden_new, n->name, n->ino) == ESTALE)
			atomic_store(&n->b->recovered, false); /* the next request recovers it */
	}
	EVP_MD_CTX_free(n->md5);
	free(n);
}
