/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * When an object has arrived at its key. Lifecycle rules count from then. The modification time does not tell, because `mv`,
 * `cp -p` and `tar` set it to the past. An object has arrived at the latest of these times:
 *
 *     its file      was created, renamed, written or otherwise changed, except by the gateway's edits of its metadata
 *     a directory   on its path was created or moved
 *     its bucket    was created, restored, cloned or rolled back
 *
 * libdfs does not record when a directory was moved. Its time of change is never earlier than that, but programs such as rsync
 * advance it daily. The gateway therefore *stamps* a directory with that time and with its place. The stamp counts while the
 * directory has that place, and a rename removes it. The stamp of the root does the same for the bucket. Functions return 0 or an
 * errno.
 */
#pragma once

#include "s3/s3_object.h"

enum s3_stamping { S3_STAMPS_READ, S3_STAMPS_WRITE };

/** Of a finished file, without its directories and its bucket. Sends no request. */
time_t s3_arrival_of_file(const struct s3_object *obj);
/** Adds to obj->meta what keeps its arrival when @txn stores that metadata. */
int s3_arrival_keep(struct s3_object *obj, const struct dfs_txn *txn) MUST_CHECK;

/**
 * The latest arrival of the directories that lead to the file @ino of @key. ESTALE: the key does not have that file
 * @param txn  NULL, or a transaction that then commits only if the directories stay in place
 */
int s3_arrival_of_path(struct s3_bucket *b, struct dfs_txn *txn, const char *key, ino_t ino, enum s3_stamping stamping,
		       time_t *ret_time) MUST_CHECK;
/** With S3_STAMPS_READ, only the first call for an open bucket sends requests. */
int s3_arrival_of_bucket(struct s3_bucket *b, enum s3_stamping stamping, time_t *ret_time) MUST_CHECK;
