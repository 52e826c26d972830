/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Changing objects. Each change of a key is one transaction. It tests the request's condition, keeps or discards the old version,
 * and stores the new entry with its metadata. It commits only if the key, its folder and the bucket's versioning state are still
 * as it has seen them, and otherwise runs again. So any number of gateways can change the same key.
 *
 * Functions return 0 or an errno. ECANCELED: a callback has refused the change, and @refusal says why.
 */
#pragma once

#include "s3/s3_version.h"

/** A callback of a change. It runs in each try of the transaction, and returns S3_OK or the reason for a refusal. */
typedef enum s3_code (*s3_guard_t)(void *arg, const struct s3_object *obj);

struct s3_change {
	struct s3_bucket *b;
	const char       *key;
	const char       *version; /**< the version to delete or edit; NULL: the current one */

	/* Each callback may be NULL. */
	s3_guard_t condition;  /**< sees the version that the request is about, or NULL if there is none */
	s3_guard_t permission; /**< runs before it, and also sees a version "null" that gives way. It must use only the metadata. */
	void      *arg;        /**< of these two */
	/** Adds reads or changes to the transaction, or ends it with an errno. In a deletion it runs after @condition. */
	int (*also)(struct dfs_txn *txn, void *also_arg);
	void *also_arg;
	/**
	 * Ends each try, when the result below is known, and stores the events of the change. @txn is NULL in a deletion that has
	 * found no space for them, because a full pool must let deletions pass.
	 */
	int (*announce)(const struct s3_change *c, struct dfs_txn *txn);
	void *announce_arg;
	bool  noncurrent_only;   /**< a deletion of @version is refused if that is the current one */
	bool  bypass_governance; /**< the change may remove a version that has governance retention */

	int64_t client_ms; /**< s3_lock_client_ms(), or 0 */

	/* The result. */
	enum s3_code    refusal;
	char            id[S3_VERSION_BYTES]; /**< of the version that was made or edited; "": the bucket has no versions */
	bool            mark;                 /**< a delete marker was made or removed */
	struct timespec mtime;                /**< of the version that was made or renewed */
};

/** Makes the flushed bytes @n the current version. @meta gets the members "size", "mtime" and "version". */
int s3_commit_put(struct s3_change *c, struct s3_new *n, json_t *meta) MUST_CHECK;
/**
 * Without c->version: deletes the object, or leaves a delete marker. With it: removes that version for good. If it was the newest,
 * the version before it becomes the object. ENOENT: there was nothing to delete
 */
int s3_commit_delete(struct s3_change *c) MUST_CHECK;

enum s3_edit_kind {
	S3_EDIT_METADATA,
	S3_EDIT_RENEW, /**< the object also gets a new modification time. EXDEV: the bucket has versions */
};
/** Changes obj->meta, or refuses to. It runs in each try of the transaction. */
typedef enum s3_code (*s3_edit_t)(void *arg, struct s3_object *obj);
/** Changes the metadata of a version, which may be a delete marker. ENOENT */
int s3_commit_edit(struct s3_change *c, enum s3_edit_kind kind, s3_edit_t edit, void *arg) MUST_CHECK;

/** Moves the file @name of @dir to the versions of c->key. An earlier release has displaced it from that key (s3_recover.h). */
int s3_commit_recover(struct s3_change *c, dfs_obj_t *dir, const char *name) MUST_CHECK;
