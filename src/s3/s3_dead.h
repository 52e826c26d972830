/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Dead files: large objects that were replaced or deleted, and that a download on any gateway may still be reading. The transaction
 * that takes such a file from its key moves it to S3_HIDDEN/dead. A thread of each gateway, the reaper, removes it half a minute
 * later. A download that takes longer *pins* its file: the reaper of its gateway keeps creating empty files in the same directory,
 * whose names tell all reapers to wait.
 */
#pragma once

#include "s3/s3_object.h"

/** Starts the reaper of @p. Returns 0 or an errno. */
int  s3_reaper_start(struct s3_pool *p) MUST_CHECK;
/** All downloads must have ended. */
void s3_reaper_stop(struct s3_pool *p);

/** Moves the loaded file @obj from @dir to the dead files. The caller releases *@dead_dir, which starts as NULL, after the try. */
int s3_dead_add(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const struct s3_object *obj,
		dfs_obj_t **dead_dir) MUST_CHECK;
/** Tells the reaper that @b has dead files. */
void s3_dead_schedule(struct s3_bucket *b);

enum s3_reap_urgency {
	S3_REAP_DUE,
	S3_REAP_FOR_SPACE, /**< the pool is full: do not wait for downloads that have no pin yet */
};
/** Removes dead files, and pins that have expired. Returns the number of removed files. */
uint32_t s3_dead_reap(struct s3_bucket *b, enum s3_reap_urgency urgency);

/** Keeps the file with number @ino from being reaped until s3_pin_end(). The caller holds @b until then. Sends no request. */
int  s3_pin_begin(struct s3_bucket *b, ino_t ino, struct s3_pin **ret_pin) MUST_CHECK;
/** NULL is allowed. */
void s3_pin_end(struct s3_pin *pin);
