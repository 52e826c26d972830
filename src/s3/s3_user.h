/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Users and their keys, kept by libds3 in a container of the pool that only its owner can open. All gateways of the pool
 * know them. What libds3 stores of each is a JSON object: name, access_key, secret_key, admin.
 */
#pragma once

#include <daos_s3.h>
#include <jansson.h>
#include <pthread.h>

#include "s3/s3_error.h"

#define S3_ACCESS_KEY_MAX 128
#define S3_SECRET_KEY_MAX 128

struct s3_user {
	char name[DS3_MAX_USER_NAME]; /**< "": nobody, who did not sign */
	char access_key[S3_ACCESS_KEY_MAX + 1];
	char secret_key[S3_SECRET_KEY_MAX + 1];
	bool admin; /**< may do everything with every bucket */
};

/** Users that were looked up a short time ago. */
struct s3_users {
	const char           *pool, *sys;
	pthread_mutex_t       lock;  /**< no request is sent under it */
	struct s3_user_store *store; /**< replaced after an eviction */
	struct {
		struct s3_user user;
		uint64_t       until_ns;
	} seen[64];
};

/** Borrows @pool and @sys. Returns 0 or an errno. */
int  s3_users_open(struct s3_users *users, const char *pool, const char *sys) MUST_CHECK;
void s3_users_close(struct s3_users *users);
/** INVALID_ACCESS_KEY: it is nobody's */
enum s3_code s3_user_find(struct s3_users *users, const char *access_key, struct s3_user *ret_user);

/* For `daos_s3 user`; errno. */

bool s3_user_name_ok(const char *name);
/** Keys that are "" are made up. EEXIST: there is one of that name, or of that access key */
int s3_user_add(struct s3_users *users, struct s3_user *user);
int s3_user_get(struct s3_users *users, const char *name, struct s3_user *ret_user);
int s3_user_remove(struct s3_users *users, const char *name);
/** [{"name", "access_key", "admin"}]; json_decref(). */
int s3_user_list(struct s3_users *users, json_t **ret_list);
