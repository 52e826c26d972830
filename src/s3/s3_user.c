/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_user.h"

#include <daos.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "dfs/dfs_connect.h"
#include "dfs/dir/dfs_names.h"
#include "platform/platform.h"

#define SEEN_NS      (2 * NSEC_PER_SEC) /* a user who was removed is refused after that */
#define INFO_MAX     1024
#define DS3_METADATA "_METADATA"

/** A connection of libds3 that requests share. */
struct s3_user_store {
	ds3_t      *ds3;
	atomic_uint ref_nr;
};

static int
store_connect(const struct s3_users *users, struct s3_user_store **ret_store)
{
	struct s3_user_store *store = malloc(sizeof(*store));
	int                   rc = store == NULL ? ENOMEM : -ds3_connect(users->pool, users->sys, &store->ds3, NULL);

	if (rc != 0) {
		free(store);
		return rc;
	}
	atomic_init(&store->ref_nr, 1);
	*ret_store = store;
	return 0;
}

static struct s3_user_store *
store_hold(struct s3_users *users)
{
	struct s3_user_store *store;

	pthread_mutex_lock(&users->lock);
	store = users->store;
	atomic_fetch_add(&store->ref_nr, 1);
	pthread_mutex_unlock(&users->lock);
	return store;
}

static void
store_put(struct s3_user_store *store)
{
	if (atomic_fetch_sub(&store->ref_nr, 1) > 1)
		return;
	(void)ds3_disconnect(store->ds3, NULL);
	free(store);
}

/** Several threads may connect at once. The connection of the first one stays. */
static int
store_replace(struct s3_users *users, struct s3_user_store *failed)
{
	struct s3_user_store *surplus;
	dfs_t                *existing;
	/* ds3_connect() would create a missing container, and take the label from an administrator who is restoring it. */
	int rc = dfs_connect_uncached(users->pool, users->sys, DS3_METADATA, O_RDWR, NULL, &existing);

	if (rc != 0)
		return rc;
	rc = store_connect(users, &surplus);
	(void)dfs_disconnect(existing);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&users->lock);
	if (users->store == failed) {
		users->store = surplus;
		surplus = failed;
	}
	pthread_mutex_unlock(&users->lock);
	store_put(surplus);
	return 0;
}

int
s3_users_open(struct s3_users *users, const char *pool, const char *sys)
{
	*users = (struct s3_users){.pool = pool, .sys = sys, .lock = PTHREAD_MUTEX_INITIALIZER};
	return store_connect(users, &users->store);
}

void
s3_users_close(struct s3_users *users)
{
	store_put(users->store);
	pthread_mutex_destroy(&users->lock);
	OPENSSL_cleanse(users->seen, sizeof(users->seen));
}

/* ---- one user as text ---- */

static int
copy(const json_t *doc, const char *member, char *buf, size_t bytes)
{
	const char *text = json_string_value(json_object_get(doc, member));

	return text == NULL || snprintf(buf, bytes, "%s", text) >= (int)bytes ? EIO : 0;
}

typedef int (*user_getter_t)(const char *name, struct ds3_user_info *info, ds3_t *ds3, daos_event_t *ev);

/** Calls @get, and once more with a new connection if the handles were evicted. libds3 reports that as EINVAL. */
static int
fetch(struct s3_users *users, user_getter_t get, const char *name, struct ds3_user_info *info)
{
	struct s3_user_store *store = store_hold(users);
	int                   rc = -get(name, info, store->ds3, NULL);

	if (rc == EINVAL && (rc = store_replace(users, store)) == 0) {
		store_put(store);
		store = store_hold(users);
		rc = -get(name, info, store->ds3, NULL);
	}
	store_put(store);
	return rc;
}

/** Read what @get finds under @name. */
static int
load(struct s3_users *users, user_getter_t get, const char *name, struct s3_user *ret_user)
{
	char                 buf[INFO_MAX];
	struct ds3_user_info info = {.encoded = buf, .encoded_length = sizeof(buf)};
	struct s3_user       user = {0};
	json_t              *doc;
	int                  rc = fetch(users, get, name, &info);

	if (rc != 0)
		return rc;
	doc = json_loadb(buf, info.encoded_length, 0, NULL);
	OPENSSL_cleanse(buf, sizeof(buf));
	rc = copy(doc, "name", user.name, sizeof(user.name));
	if (rc == 0)
		rc = copy(doc, "access_key", user.access_key, sizeof(user.access_key));
	if (rc == 0)
		rc = copy(doc, "secret_key", user.secret_key, sizeof(user.secret_key));
	user.admin = json_is_true(json_object_get(doc, "admin"));
	json_decref(doc);
	if (rc == 0)
		*ret_user = user;
	return rc;
}

enum s3_code
s3_user_find(struct s3_users *users, const char *access_key, struct s3_user *ret_user)
{
	uint64_t now_ns = plat_now_ns();
	size_t   slot = 0;
	int      rc;

	pthread_mutex_lock(&users->lock);
	for (size_t i = 0; i < ARRAY_NR(users->seen); i++) {
		if (users->seen[i].until_ns > now_ns && strcmp(users->seen[i].user.access_key, access_key) == 0) {
			*ret_user = users->seen[i].user;
			pthread_mutex_unlock(&users->lock);
			return S3_OK;
		}
		slot = users->seen[i].until_ns < users->seen[slot].until_ns ? i : slot;
	}
	pthread_mutex_unlock(&users->lock);
	if (access_key[0] == '\0' || strlen(access_key) >= DS3_MAX_USER_NAME || strchr(access_key, '/') != NULL ||
	    access_key[0] == '.')
		return S3_INVALID_ACCESS_KEY;
	rc = load(users, ds3_user_get_by_key, access_key, ret_user);
	if (rc == ENOENT || rc == EIO || (rc == 0 && strcmp(ret_user->access_key, access_key) != 0))
		return S3_INVALID_ACCESS_KEY;
	if (rc != 0) {
		fprintf(stderr, "daos_s3: cannot read users: %s\n", strerror(rc));
		return S3_INTERNAL;
	}
	pthread_mutex_lock(&users->lock);
	users->seen[slot].user = *ret_user;
	users->seen[slot].until_ns = now_ns + SEEN_NS;
	pthread_mutex_unlock(&users->lock);
	return S3_OK;
}

/* ---- changing them ---- */

bool
s3_user_name_ok(const char *name)
{
	size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.@+");

	return len > 0 && name[len] == '\0' && len < 64 && name[0] != '.';
}

static int
make_key(char *buf, size_t len, const char *letters)
{
	size_t  nr = strlen(letters); /* at most 64 */
	uint8_t random[64];

	if (RAND_bytes(random, (int)len) != 1)
		return EIO;
	for (size_t i = 0; i < len; i++)
		buf[i] = letters[random[i] % nr];
	buf[len] = '\0';
	return 0;
}

int
s3_user_add(struct s3_users *users, struct s3_user *user)
{
	static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567abcdefghijklmnopqrstuvwxyz0189-_";
	struct s3_user    old;
	const char       *ids[] = {user->access_key};
	json_t           *doc;
	char             *text;
	int               rc = 0;

	if (user->access_key[0] == '\0')
		rc = make_key(user->access_key, 20, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567");
	if (rc == 0 && user->secret_key[0] == '\0')
		rc = make_key(user->secret_key, 40, letters);
	if (rc == 0 && (load(users, ds3_user_get, user->name, &old) != ENOENT ||
			load(users, ds3_user_get_by_key, user->access_key, &old) != ENOENT))
		rc = EEXIST;
	if (rc != 0)
		return rc;
	doc = json_pack("{s:s, s:s, s:s, s:b}", "name", user->name, "access_key", user->access_key, "secret_key", user->secret_key,
			"admin", user->admin);
	text = doc == NULL ? NULL : json_dumps(doc, JSON_COMPACT);
	if (text != NULL) {
		struct ds3_user_info info = {.name = user->name,
					     .email = "",
					     .access_ids = ids,
					     .access_ids_nr = 1,
					     .encoded = text,
					     .encoded_length = strlen(text)};

		rc = -ds3_user_set(user->name, &info, NULL, users->store->ds3, NULL);
		OPENSSL_cleanse(text, strlen(text));
	}
	free(text);
	json_decref(doc);
	return text == NULL ? ENOMEM : rc;
}

int
s3_user_get(struct s3_users *users, const char *name, struct s3_user *ret_user)
{
	return load(users, ds3_user_get, name, ret_user);
}

int
s3_user_remove(struct s3_users *users, const char *name)
{
	struct s3_user user;
	const char    *ids[] = {user.access_key};
	int            rc = load(users, ds3_user_get, name, &user);

	if (rc == 0) {
		struct ds3_user_info info = {.email = "", .access_ids = ids, .access_ids_nr = 1};

		rc = -ds3_user_remove(name, &info, users->store->ds3, NULL);
	}
	return rc;
}

int
s3_user_list(struct s3_users *users, json_t **ret_list)
{
	struct dfs_names_args args = {.prefix = "", .after = "", .nr_max = 1 << 16};
	struct dfs_names      names = {0};
	json_t               *list = json_array();
	int                   rc = dfs_connect_uncached(users->pool, users->sys, DS3_METADATA, O_RDONLY, NULL, &args.dfs);

	if (rc == 0) {
		rc = dfs_lookup(args.dfs, "/users", O_RDONLY, &args.dir, NULL, NULL);
		if (rc == 0) {
			rc = dfs_names_load(&args, &names);
			(void)dfs_release(args.dir);
		}
		(void)dfs_disconnect(args.dfs);
	}
	for (uint32_t i = 0; rc == 0 && i < names.nr; i++) {
		struct s3_user user;

		rc = load(users, ds3_user_get, names.all[i].text, &user);
		if (rc == 0)
			json_array_append_new(list, json_pack("{s:s, s:s, s:b}", "name", user.name, "access_key", user.access_key,
							      "admin", user.admin));
		rc = rc == ENOENT || rc == EIO ? 0 : rc; /* removed meanwhile, or another program's */
	}
	dfs_names_fini(&names);
	if (rc != 0)
		json_decref(list);
	else
		*ret_list = list;
	return rc;
}
