/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The buckets that a gateway has open. Concurrent requests share them, and the lock of struct s3_pool protects the list.
 *
 * Invariants, checked by s3_pool_check_invariants():
 * 1. The list has at most one bucket of each name.
 * 2. An open bucket has a mounted file system, and its configuration is a JSON object.
 * 3. An open bucket is in the list unless it is marked as gone. Only the requests that already hold a gone bucket can use it.
 * 4. A bucket that a request holds has a reference count above zero, so the gateway does not close it.
 *
 * README.md lists the rules for stored objects, which several gateways share.
 */
#include "s3/s3_bucket.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/invariants.h"
#include "dfs/dfs_connect.h"
#include "dfs/dfs_sorted.h"
#include "dfs/dfs_feature.h"
#include "platform/platform.h"
#include "s3/s3_dead.h"
#include "s3/s3_folders.h"
#include "s3/s3_settings_lock.h"
#include "s3/s3_text.h"

#define CONFIG_NS     NSEC_PER_SEC
#define IDLE_NS       (2 * NSEC_PER_SEC)
#define CONFIG_MAX    (256u << 10)
#define CHECKED_MAX   32          /* buckets that one check of the invariants visits */
#define DS3_CONTAINER "_METADATA" /* of libds3: users, not files */

int
s3_pool_open(struct s3_pool *p, const char *name, const char *sys)
{
	int rc;

	*p = (struct s3_pool){.name = name, .sys = sys, .known = json_object()};
	if (p->known == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&p->lock, NULL);
	d_list_init(&p->buckets);
	rc = daos_pool_connect(name, sys, DAOS_PC_RW, &p->poh, NULL, NULL);
	if (rc == -DER_NO_PERM)
		rc = daos_pool_connect(name, sys, DAOS_PC_RO, &p->poh, NULL, NULL);
	if (rc == 0 && s3_reaper_start(p) != 0) {
		daos_pool_disconnect(p->poh, NULL);
		rc = -DER_NOMEM;
	}
	if (rc != 0)
		json_decref(p->known);
	return rc;
}

static void
bucket_free(struct s3_bucket *b)
{
	s3_folders_destroy(b->folders);
	if (b->dfs != NULL)
		(void)dfs_disconnect(b->dfs);
	json_decref(b->config);
	pthread_mutex_destroy(&b->configuring);
	for (unsigned i = 0; i < S3_KEY_LOCK_NR; i++)
		pthread_mutex_destroy(&b->key_locks[i]);
	free(b);
}

void
s3_pool_close(struct s3_pool *p)
{
	struct s3_bucket *b, *next;

	s3_reaper_stop(p);
	d_list_for_each_safe(b, next, &p->buckets, link) {
		d_list_del(&b->link);
		bucket_free(b);
	}
	json_decref(p->known);
	daos_pool_disconnect(p->poh, NULL);
	pthread_mutex_destroy(&p->lock);
}

void
s3_pool_tidy(struct s3_pool *p)
{
	struct s3_bucket *b, *next;
	uint64_t          now_ns = plat_now_ns();

	pthread_mutex_lock(&p->lock);
	d_list_for_each_safe(b, next, &p->buckets, link)
		if (b->ref_nr == 0 && now_ns > b->used_ns + IDLE_NS) {
			d_list_del(&b->link);
			bucket_free(b);
		}
	pthread_mutex_unlock(&p->lock);
}

/* ---- the attribute ---- */

int
s3_config_read(dfs_t *dfs, json_t **ret_config)
{
	const char   *name = S3_ATTR;
	size_t        size = CONFIG_MAX;
	void         *buf = malloc(CONFIG_MAX);
	daos_handle_t coh;
	int           rc = buf == NULL ? ENOMEM : dfs_cont_get(dfs, &coh);

	if (rc != 0) {
		free(buf);
		return rc;
	}
	rc = daos_cont_get_attr(coh, 1, &name, &buf, &size, NULL);
	(void)dfs_cont_put(dfs, coh);
	*ret_config = rc == 0 ? json_loadb(buf, MIN_OF(size, (size_t)CONFIG_MAX), 0, NULL) : NULL;
	free(buf);
	if (rc != 0 && rc != -DER_NONEXIST)
		return daos_der2errno(rc);
	if (rc == 0 && !json_is_object(*ret_config)) { /* somebody else's: nobody but an administrator gets in */
		json_decref(*ret_config);
		*ret_config = json_pack("{s:s}", "owner", "");
	} else if (rc != 0) {
		*ret_config = json_object();
	}
	return *ret_config == NULL ? ENOMEM : 0;
}

static int
config_write(dfs_t *dfs, const json_t *config)
{
	const char   *name = S3_ATTR;
	char         *text = json_dumps(config, JSON_COMPACT);
	size_t        size = text == NULL ? 0 : strlen(text);
	daos_handle_t coh;
	int           rc = text == NULL ? ENOMEM : size >= CONFIG_MAX ? E2BIG
								      : dfs_cont_get(dfs, &coh);

	if (rc == 0) {
		rc = daos_der2errno(daos_cont_set_attr(coh, 1, &name, (void const *const *)&text, &size, NULL));
		(void)dfs_cont_put(dfs, coh);
	}
	free(text);
	return rc;
}

/* ---- open buckets ---- */

static struct s3_bucket *
find(struct s3_pool *p, const char *name)
{
	struct s3_bucket *b;

	d_list_for_each(b, &p->buckets, link)
		if (strcmp(b->name, name) == 0)
			return b;
	return NULL;
}

/** The caller holds p->lock and a reference to @held. */
static void
s3_pool_check_invariants(struct s3_pool *p, const struct s3_bucket *held)
{
	struct s3_bucket *b;
	unsigned          visited_nr = 0;

	D_ASSERT(held->ref_nr > 0);
	D_ASSERT(held->dfs != NULL && json_is_object(held->config));
	D_ASSERT((find(p, held->name) == held) == !held->gone);
	d_list_for_each(b, &p->buckets, link) {
		if (++visited_nr > CHECKED_MAX)
			break;
		D_ASSERT(find(p, b->name) == b);
		D_ASSERT(b->dfs != NULL && json_is_object(b->config));
		D_ASSERT(!b->gone);
	}
}

static int
bucket_open(struct s3_pool *p, const char *name, struct s3_bucket **ret_bucket)
{
	struct s3_bucket *b = calloc(1, sizeof(*b));
	int               rc;

	if (b == NULL)
		return ENOMEM;
	b->pool = p;
	pthread_mutex_init(&b->configuring, NULL);
	for (unsigned i = 0; i < S3_KEY_LOCK_NR; i++)
		pthread_mutex_init(&b->key_locks[i], NULL);
	b->config_ns = plat_now_ns();
	snprintf(b->name, sizeof(b->name), "%s", name);
	rc = dfs_connect_uncached(p->name, p->sys, name, O_RDWR, NULL, &b->dfs);
	if (rc == 0)
		dfs_allow_locked_writes(b->dfs);
	if (rc == 0)
		rc = s3_config_read(b->dfs, &b->config);
	if (rc == 0 && (b->folders = s3_folders_create(b->dfs)) == NULL)
		rc = ENOMEM;
	if (rc != 0) {
		bucket_free(b);
		return rc;
	}
	dfs_sort_new_dirs(b->dfs);
	*ret_bucket = b;
	return 0;
}

static bool
config_reload(struct s3_pool *p, struct s3_bucket *b)
{
	uint64_t begin_ns = plat_now_ns();
	json_t  *config = NULL;
	int      rc = s3_config_read(b->dfs, &config);

	pthread_mutex_lock(&p->lock);
	if (rc == 0 && begin_ns > b->config_ns) { /* else a newer one has come meanwhile */
		json_decref(b->config);
		b->config = json_incref(config);
		b->config_ns = begin_ns;
	} else if (rc != 0 && !b->gone) { /* it may have been rolled back, or destroyed and made again */
		dfs_handle_stop_sharing(b->dfs);
		b->gone = true;
		d_list_del(&b->link);
	}
	pthread_mutex_unlock(&p->lock);
	json_decref(config);
	return rc == 0;
}

bool
s3_bucket_refresh(struct s3_pool *p, struct s3_bucket *b)
{
	uint64_t now_ns = plat_now_ns();
	bool     fresh;

	pthread_mutex_lock(&p->lock);
	fresh = now_ns <= b->config_ns + CONFIG_NS;
	pthread_mutex_unlock(&p->lock);
	return fresh || config_reload(p, b);
}

enum s3_code
s3_bucket_error(struct s3_bucket *b, enum s3_code code)
{
	if (b == NULL || code == S3_OK || (code != S3_INVALID_ARGUMENT && !dfs_handle_was_refused(b->dfs)))
		return code;
	return config_reload(b->pool, b) ? code : S3_BUCKET_REOPENING;
}

bool
s3_bucket_pass_fence(struct s3_bucket *b, uint64_t fence)
{
	if (!config_reload(b->pool, b))
		return false;
	atomic_store(&b->fence, fence);
	return true;
}

void
s3_bucket_await_gateways(void)
{
	struct timespec left = {.tv_sec = CONFIG_NS / NSEC_PER_SEC, .tv_nsec = CONFIG_NS % NSEC_PER_SEC};

	while (nanosleep(&left, &left) != 0 && errno == EINTR)
		;
}

static enum s3_code
get_once(struct s3_pool *p, const char *name, struct s3_bucket **ret_bucket)
{
	struct s3_bucket *b;
	int               rc = 0;

	pthread_mutex_lock(&p->lock);
	b = find(p, name);
	if (b == NULL) {
		rc = bucket_open(p, name, &b);
		if (rc == 0)
			d_list_add(&b->link, &p->buckets);
	}
	if (rc == 0)
		b->ref_nr++;
	pthread_mutex_unlock(&p->lock);
	if (rc != 0)
		return rc == ENOENT || rc == EINVAL ? S3_NO_SUCH_BUCKET : s3_error_of(rc);
	if (!s3_bucket_refresh(p, b)) {
		s3_bucket_put(p, b);
		return S3_NO_SUCH_BUCKET;
	}
	*ret_bucket = b;
	return S3_OK;
}

enum s3_code
s3_bucket_get(struct s3_pool *p, const char *name, struct s3_bucket **ret_bucket)
{
	enum s3_code code;

	/* Only a label names a bucket. A UUID would reach DS3_CONTAINER, and policies would not recognize their bucket. */
	if (!daos_label_is_valid(name) || strcmp(name, DS3_CONTAINER) == 0)
		return S3_NO_SUCH_BUCKET;
	code = get_once(p, name, ret_bucket);
	/* What was open may be an old one of the same name. */
	return code == S3_NO_SUCH_BUCKET ? get_once(p, name, ret_bucket) : code;
}

struct s3_bucket *
s3_bucket_hold(struct s3_pool *p, struct s3_bucket *b)
{
	pthread_mutex_lock(&p->lock);
	b->ref_nr++;
	pthread_mutex_unlock(&p->lock);
	return b;
}

void
s3_bucket_put_idle(struct s3_pool *p, struct s3_bucket *b)
{
	bool last;

	pthread_mutex_lock(&p->lock);
	D_CHECK_INVARIANTS(s3_pool_check_invariants(p, b));
	last = --b->ref_nr == 0 && b->gone;
	pthread_mutex_unlock(&p->lock);
	if (last)
		bucket_free(b);
}

void
s3_bucket_put(struct s3_pool *p, struct s3_bucket *b)
{
	if (b == NULL)
		return;
	pthread_mutex_lock(&p->lock);
	b->used_ns = plat_now_ns();
	pthread_mutex_unlock(&p->lock);
	s3_bucket_put_idle(p, b);
}

void
s3_bucket_close_unused(struct s3_pool *p, const char *name)
{
	struct s3_bucket *b = find(p, name);

	if (b != NULL && b->ref_nr == 0) {
		d_list_del(&b->link);
		bucket_free(b);
	}
}

uint32_t
s3_bucket_key_stripe(const char *key)
{
	return d_crc32c(0, key, strlen(key)) % S3_KEY_LOCK_NR;
}

pthread_mutex_t *
s3_bucket_lock_key(struct s3_bucket *b, const char *key)
{
	pthread_mutex_t *lock = &b->key_locks[s3_bucket_key_stripe(key)];

	pthread_mutex_lock(lock);
	return lock;
}

json_t *
s3_bucket_config(struct s3_pool *p, struct s3_bucket *b)
{
	json_t *config;

	pthread_mutex_lock(&p->lock);
	config = json_incref(b->config);
	pthread_mutex_unlock(&p->lock);
	return config;
}

enum s3_code
s3_bucket_configure(struct s3_pool *p, struct s3_bucket *b, const char *member, json_t *value)
{
	struct dfs_holder holder;
	json_t *config = NULL;
	int     rc;

	pthread_mutex_lock(&b->configuring);
	rc = s3_settings_lock(b->dfs, &holder);
	if (rc == 0)
		rc = s3_config_read(b->dfs, &config);
	if (rc == 0 && value != NULL)
		rc = json_object_set_new(config, member, json_incref(value)) == 0 ? 0 : ENOMEM;
	else if (rc == 0)
		json_object_del(config, member);
	if (rc == 0)
		rc = config_write(b->dfs, config);
	json_decref(value);
	pthread_mutex_lock(&p->lock);
	if (rc == 0) {
		json_t *old = b->config;

		b->config = config;
		b->config_ns = plat_now_ns();
		config = old;
	}
	pthread_mutex_unlock(&p->lock);
	s3_settings_unlock(b->dfs, &holder);
	pthread_mutex_unlock(&b->configuring);
	if (rc == 0 && strcmp(member, "versioning") == 0) /* a change that relies on the old state must not commit any more */
		rc = dfs_fence_raise(b->dfs);
	json_decref(config);
	return rc == E2BIG ? S3_ENTITY_TOO_LARGE : s3_error_of(rc);
}

/* ---- creating and listing ---- */

static int
write_first_config(dfs_t *dfs, const char *owner, bool with_versions)
{
	char            created[S3_TIME_BYTES];
	struct timespec now = {.tv_sec = time(NULL)};
	json_t         *config = json_pack("{s:s, s:s*, s:s*}", "created", s3_time_iso(now, created), "owner", owner, "versioning",
                                   with_versions ? "Enabled" : NULL);
	int             rc = config == NULL ? ENOMEM : config_write(dfs, config);

	json_decref(config);
	return rc;
}

/** EEXIST: another container has that label. */
static int
set_label(daos_handle_t coh, const char *label)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_LABEL, .dpe_str = (char *)label};

	return daos_der2errno(daos_cont_set_prop(coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL));
}

enum s3_code
s3_bucket_create(struct s3_pool *p, const char *name, const char *owner, bool with_object_lock)
{
	char              id[DAOS_UUID_STR_SIZE];
	struct s3_bucket *b;
	daos_handle_t     coh;
	uuid_t            uuid;
	dfs_t            *dfs;
	int               rc;

	if (!daos_label_is_valid(name))
		return S3_INVALID_BUCKET_NAME;
	if (s3_bucket_get(p, name, &b) == S3_OK) { /* some clients ask before every upload */
		s3_bucket_put_idle(p, b);
		return S3_BUCKET_EXISTS;
	}
	rc = dfs_cont_create_sorted(p->poh, &uuid, &coh, &dfs);
	if (rc != 0)
		return s3_error_of(rc);
	rc = write_first_config(dfs, owner, with_object_lock);
	if (rc == 0 && with_object_lock)
		rc = dfs_add_feature(dfs, DFS_FEATURE_OBJECT_LOCK);
	(void)dfs_umount(dfs);
	if (rc == 0)
		rc = set_label(coh, name);
	(void)daos_cont_close(coh, NULL);
	if (rc != 0) {
		uuid_unparse_lower(uuid, id);
		(void)daos_cont_destroy(p->poh, id, 0, NULL);
	}
	return rc == EEXIST ? S3_BUCKET_EXISTS : s3_error_of(rc);
}

/** What to list of a container; NULL: it is no bucket, or not for us. */
static json_t *
describe(struct s3_pool *p, const char *name)
{
	char              buf[S3_TIME_BYTES];
	struct s3_bucket *b;
	struct stat       st = {0};
	json_t           *config, *found;
	const char       *created;

	if (name[0] == '\0' || s3_bucket_get(p, name, &b) != S3_OK)
		return NULL;
	config = s3_bucket_config(p, b);
	created = json_string_value(json_object_get(config, "created"));
	if (created == NULL && dfs_stat(b->dfs, NULL, NULL, &st) == 0)
		created = s3_time_iso(st.st_ctim, buf);
	found = json_pack("{s:s, s:s, s:O*}", "name", name, "created", created == NULL ? "" : created, "owner",
			  json_object_get(config, "owner"));
	json_decref(config);
	s3_bucket_put_idle(p, b);
	return found;
}

static int
by_label(const void *a, const void *b)
{
	return strcmp(((const struct daos_pool_cont_info *)a)->pci_label, ((const struct daos_pool_cont_info *)b)->pci_label);
}

/** The containers of the pool by label; free(). Returns a DER. */
static int
containers_list(struct s3_pool *p, struct daos_pool_cont_info **ret_conts, daos_size_t *ret_nr)
{
	int rc = daos_pool_list_cont(p->poh, ret_nr, NULL, NULL);

	*ret_conts = NULL;
	while (rc == 0 || rc == -DER_TRUNC) {
		free(*ret_conts);
		*ret_nr += 16;
		*ret_conts = calloc(*ret_nr, sizeof(**ret_conts));
		rc = *ret_conts == NULL ? -DER_NOMEM : daos_pool_list_cont(p->poh, ret_nr, *ret_conts, NULL);
		if (rc == 0)
			break;
	}
	if (rc == 0)
		qsort(*ret_conts, *ret_nr, sizeof(**ret_conts), by_label);
	return rc;
}

enum s3_code
s3_pool_each(struct s3_pool *p, const char *prefix, const char *after, s3_bucket_cb_t cb, void *arg)
{
	struct daos_pool_cont_info *conts;
	json_t                     *known = json_object();
	daos_size_t                 nr = 0;
	bool                        wants_more = true;
	int                         rc = containers_list(p, &conts, &nr);

	for (daos_size_t i = 0; rc == 0 && i < nr; i++) {
		const char *label = conts[i].pci_label;
		bool        is_wanted = wants_more && strncmp(label, prefix, strlen(prefix)) == 0 && strcmp(label, after) > 0;
		char        key[DAOS_UUID_STR_SIZE + DAOS_PROP_MAX_LABEL_BUF_LEN + 1], uuid[DAOS_UUID_STR_SIZE];
		json_t     *one;

		uuid_unparse_lower(conts[i].pci_uuid, uuid);
		snprintf(key, sizeof(key), "%s %s", uuid, label); /* the label can change */
		pthread_mutex_lock(&p->lock);
		one = json_incref(json_object_get(p->known, key));
		pthread_mutex_unlock(&p->lock);
		if (one == NULL && is_wanted)
			one = describe(p, label);
		if (one != NULL && is_wanted)
			wants_more = cb(arg, one);
		if (one != NULL)
			json_object_set_new(known, key, one);
	}
	free(conts);
	pthread_mutex_lock(&p->lock);
	json_decref(p->known);
	p->known = known;
	pthread_mutex_unlock(&p->lock);
	return s3_error_of(daos_der2errno(rc));
}

static bool
append_bucket(void *list, json_t *bucket)
{
	return json_array_append(list, bucket) == 0;
}

enum s3_code
s3_pool_list(struct s3_pool *p, json_t **ret_list)
{
	json_t      *list = json_array();
	enum s3_code code = s3_pool_each(p, "", "", append_bucket, list);

	if (code != S3_OK)
		json_decref(list);
	else
		*ret_list = list;
	return code;
}
