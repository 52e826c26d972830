/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Buckets: the POSIX containers of a pool. An open one is a mount that requests share; it is closed when nobody used it for
 * some seconds, so that others can destroy the container. What S3 knows of a bucket beside its files is in its container's
 * attribute "s3", a JSON object: owner, created, versioning, policy, lifecycle, cors, tags; acl, ownership and
 * public_access_block (s3_acl.h); notification (s3_event.h); object_lock and default_retention (s3_lock.h).
 */
#pragma once

#include <daos.h>
#include <daos_fs.h>
#include <fcntl.h>
#include <jansson.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/errno_map.h"
#include "base/list.h"
#include "dfs/names/dfs_txn.h"
#include "s3/s3_connection.h"
#include "s3/s3_error.h"
#include "s3/s3_jobs.h"

/** Where the gateway keeps what is no object: uploads, versions, files that are being written. Not part of the bucket. */
#define S3_HIDDEN "/.daos_s3"
#define S3_ATTR   "s3"

#define S3_KEY_LOCK_NR DFS_FENCE_COPY_NR

enum s3_bucket_state {
	S3_BUCKET_RESERVED, /**< one thread opens the container, or needs it closed; the other requests for this name wait */
	S3_BUCKET_OPEN,
	S3_BUCKET_GONE, /**< in no list: ends with its last user */
};

struct s3_bucket {
	char             name[DAOS_PROP_MAX_LABEL_BUF_LEN];
	dfs_t           *dfs;
	struct s3_connection *conn;
	daos_handle_t         coh;
	uuid_t                uuid; /**< of the container */
	struct s3_pool    *pool;
	struct s3_folders *folders;     /**< s3_folders.h */
	pthread_mutex_t    configuring; /**< held while this gateway changes the configuration */
	_Atomic uint64_t   fence;       /**< @config was read after the fence of the file system had this value */
	pthread_mutex_t    key_locks[S3_KEY_LOCK_NR];
	_Atomic time_t        arrival;   /**< s3_arrival_of_bucket(); 0: not known yet */
	atomic_bool        recovered; /**< a request has looked for displaced versions since the bucket was opened */
	/* Under the lock of struct s3_pool: */
	d_list_t link;
	uint32_t ref_nr;
	json_t  *config; /**< replaced, never changed */
	uint64_t config_ns, used_ns;
	enum s3_bucket_state state;
	pthread_cond_t       released; /**< the state is no longer S3_BUCKET_RESERVED */
};

struct s3_pool {
	const char         *name;
	struct s3_connector connector;
	struct s3_jobs      jobs;
	pthread_mutex_t     lock; /**< no request is sent under it */
	d_list_t        buckets;
	json_t         *known; /**< by UUID, what s3_pool_list() learnt of containers */
	bool                salvages; /**< buckets are read-only, with daos_cont_salvage() */
};

/** @name, @sys borrowed. -DER_* */
int  s3_pool_open(struct s3_pool *p, const char *name, const char *sys, bool salvages) MUST_CHECK;
void s3_pool_close(struct s3_pool *p);
/** Starts to close the buckets that nobody has used for some seconds. */
void s3_pool_tidy(struct s3_pool *p);

/** TOO_MANY: another thread has been opening the bucket for a long time */
enum s3_code s3_bucket_get(struct s3_pool *p, const char *name, struct s3_bucket **ret_bucket) MUST_CHECK;
/** O_RDWR or O_RDONLY, for the directories that reads and writes share. */
int s3_bucket_mode(const struct s3_bucket *b);
/** For one more user of it. */
struct s3_bucket *s3_bucket_hold(struct s3_pool *p, struct s3_bucket *b);
void         s3_bucket_put(struct s3_pool *p, struct s3_bucket *b);
/** The same after the gateway's own use, which must not keep a bucket open. */
void s3_bucket_put_idle(struct s3_pool *p, struct s3_bucket *b);
/** Closes the bucket of that name if nobody has used it for some seconds. */
void s3_bucket_close_idle(struct s3_pool *p, const char *name);
/** Closes the bucket of that name, and makes its requests wait until s3_bucket_unreserve(). EBUSY: a request uses it | ENOMEM */
int  s3_bucket_reserve(struct s3_pool *p, const char *name, struct s3_bucket **ret_reservation) MUST_CHECK;
void s3_bucket_unreserve(struct s3_bucket *reservation);
/** A number below S3_KEY_LOCK_NR that depends on @key alone. */
uint32_t s3_bucket_key_stripe(const char *key);
/** Lock out this gateway's other changes of @key. Returns the mutex to unlock. */
pthread_mutex_t *s3_bucket_lock_key(struct s3_bucket *b, const char *key);
/** For a user that has held the bucket for long: read the configuration again if it is older than a second. false: that failed */
bool s3_bucket_refresh(struct s3_pool *p, struct s3_bucket *b) MUST_CHECK;
/**
 * The configuration, for a transaction about @key that must not commit after the versioning state or the lifecycle rules have
 * changed; json_decref(). Returns 0 or an errno.
 */
int s3_bucket_config_in(struct s3_bucket *b, struct dfs_txn *txn, const char *key, json_t **ret_config) MUST_CHECK;
/**
 * Returns @code, or an error that clients retry if the bucket's handle was evicted, as by a rollback. libdfs reports that as
 * EINVAL. The next request then opens the bucket again. @b may be NULL.
 */
enum s3_code s3_bucket_error(struct s3_bucket *b, enum s3_code code);
/** Wait until all gateways use the configuration that is stored now. */
void s3_bucket_await_gateways(void);
/** Its configuration, at most a second older than s3_bucket_get() or s3_bucket_refresh(); json_decref(). */
json_t *s3_bucket_config(struct s3_pool *p, struct s3_bucket *b);
/** Set a member of the configuration, or remove it: @value NULL. Takes @value. */
enum s3_code s3_bucket_configure(struct s3_pool *p, struct s3_bucket *b, const char *member, json_t *value);

/** Reads the configuration of a container: an empty object if it has none. Returns 0 or an errno. */
int s3_config_read(daos_handle_t coh, json_t **ret_config) MUST_CHECK;

/** A container of that name. It gets the name last, so no request finds it without its owner. @owner NULL: all users'. */
enum s3_code s3_bucket_create(struct s3_pool *p, const char *name, const char *owner, bool with_object_lock);
/** [{"name", "created", "owner"}] by name; json_decref(). */
enum s3_code s3_pool_list(struct s3_pool *p, json_t **ret_list);
/** Gets one member of that list. Returns false if it wants no more. */
typedef bool (*s3_bucket_cb_t)(void *arg, json_t *bucket);
/** Visits the buckets whose names begin with @prefix and sort behind @after. Only the pool service is asked. */
enum s3_code s3_pool_each(struct s3_pool *p, const char *prefix, const char *after, s3_bucket_cb_t cb, void *arg);
