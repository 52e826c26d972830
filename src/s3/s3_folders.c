/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_folders.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/list.h"
#include "dfs/session/dfs_path_lease.h"
#include "platform/platform.h"

#define FOLDER_NR_MAX 4096u
#define RENEW_NS      (DFS_PATH_LEASE_NS / 4 * 3) /* early, so that other requests keep using the lease meanwhile */
/**
 * A mount of an earlier release ignores the lease. This limits how long its moves go unnoticed, to what such a mount caches itself.
 */
#define AGE_NS_MAX (5 * NSEC_PER_SEC)

struct folder {
	struct d_hash_node node;
	d_list_t           link;
	dfs_obj_t         *dir;
	uint64_t           expires_ns;
	size_t             len;
	char               path[];
};

struct s3_folders {
	dfs_t          *dfs;
	pthread_mutex_t lock; /**< of what follows; no request is sent under it */
	struct d_hash   table;
	d_list_t        by_age; /**< the oldest first */
	uint64_t        term;   /**< all folders were looked up in it; 0: there has been no lease yet */
	uint64_t        expires_ns, renew_ns;
};

static bool
folder_has_path(const struct d_hash_node *node, const void *path, size_t len)
{
	const struct folder *folder = CONTAINER_OF(node, const struct folder, node);

	return folder->len == len && memcmp(folder->path, path, len) == 0;
}

static struct folder *
folder_find(const struct s3_folders *f, const char *path, size_t len)
{
	struct d_hash_node *node = d_hash_find(&f->table, path, len);

	return node == NULL ? NULL : CONTAINER_OF(node, struct folder, node);
}

static void
folder_drop(struct s3_folders *f, struct folder *folder)
{
	d_hash_remove(&f->table, &folder->node);
	d_list_del(&folder->link);
	(void)dfs_release(folder->dir);
	free(folder);
}

/** Drops the folders that have expired, and the oldest ones beyond @nr_max. */
static void
folders_trim(struct s3_folders *f, uint32_t nr_max)
{
	uint64_t       now_ns = plat_now_ns();
	struct folder *folder, *next;

	d_list_for_each_safe(folder, next, &f->by_age, link) {
		if (f->table.node_nr <= nr_max && folder->expires_ns > now_ns)
			break;
		folder_drop(f, folder);
	}
}

struct s3_folders *
s3_folders_create(dfs_t *dfs)
{
	struct s3_folders *f = calloc(1, sizeof(*f));

	if (f == NULL)
		return NULL;
	f->dfs = dfs;
	pthread_mutex_init(&f->lock, NULL);
	d_hash_init(&f->table, folder_has_path);
	d_list_init(&f->by_age);
	return f;
}

void
s3_folders_destroy(struct s3_folders *f)
{
	if (f == NULL)
		return;
	folders_trim(f, 0);
	d_hash_fini(&f->table);
	pthread_mutex_destroy(&f->lock);
	free(f);
}

/** Releases the lock while it waits for the engines. After a failure, the previous lease stays valid until it expires. */
static void
renew_lease(struct s3_folders *f)
{
	uint64_t begin_ns = plat_now_ns(), term;
	int      rc;

	f->renew_ns = UINT64_MAX; /* one request renews at a time */
	pthread_mutex_unlock(&f->lock);
	rc = dfs_path_lease_take(f->dfs, &term);
	pthread_mutex_lock(&f->lock);
	f->renew_ns = begin_ns + RENEW_NS;
	if (rc != 0)
		return;
	if (term != f->term)
		folders_trim(f, 0);
	f->term = term;
	f->expires_ns = begin_ns + DFS_PATH_LEASE_NS;
}

uint64_t
s3_folders_term(struct s3_folders *f)
{
	uint64_t term;

	if (!dfs_has_path_leases(f->dfs))
		return 0;
	pthread_mutex_lock(&f->lock);
	if (plat_now_ns() >= f->renew_ns)
		renew_lease(f);
	term = plat_now_ns() < f->expires_ns ? f->term : 0;
	pthread_mutex_unlock(&f->lock);
	return term;
}

dfs_obj_t *
s3_folders_open(struct s3_folders *f, uint64_t term, const char *path, size_t len)
{
	struct folder *folder;
	dfs_obj_t     *dir = NULL;

	pthread_mutex_lock(&f->lock);
	folders_trim(f, FOLDER_NR_MAX);
	folder = term == f->term ? folder_find(f, path, len) : NULL;
	if (folder != NULL && dfs_dup(f->dfs, folder->dir, O_RDWR, &dir) != 0)
		dir = NULL;
	pthread_mutex_unlock(&f->lock);
	return dir;
}

/** Without memory, the directory is not cached. */
static void
folder_add(struct s3_folders *f, const char *path, size_t len, dfs_obj_t *dir)
{
	struct folder *folder = malloc(sizeof(*folder) + len);
	int            rc;

	if (folder == NULL)
		return;
	*folder = (struct folder){.expires_ns = plat_now_ns() + AGE_NS_MAX, .len = len};
	memcpy(folder->path, path, len);
	if (dfs_dup(f->dfs, dir, O_RDWR, &folder->dir) != 0) {
		free(folder);
		return;
	}
	rc = d_hash_insert(&f->table, &folder->node, path, len);
	D_ASSERT(rc == 0);
	d_list_add_tail(&folder->link, &f->by_age);
}

void
s3_folders_set(struct s3_folders *f, uint64_t term, const char *path, size_t len, dfs_obj_t *dir)
{
	struct folder *old;

	pthread_mutex_lock(&f->lock);
	old = folder_find(f, path, len);
	if (old != NULL)
		folder_drop(f, old);
	if (dir != NULL && term == f->term)
		folder_add(f, path, len, dir);
	folders_trim(f, FOLDER_NR_MAX);
	pthread_mutex_unlock(&f->lock);
}
