/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The pools and containers of a mount: opened when they are first needed, kept until it ends. */
#include "dfuse/dfuse.h"

#include <daos_damage.h>
#include "dfs/dfs_feature.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfuse/restart/restart.h"
#include "dfs/session/dfs_session.h"

static struct dfuse_pool *
pool_find(struct dfuse *d, const uuid_t uuid)
{
	struct dfuse_pool *p = d->pools;

	while (p != NULL && uuid_compare(p->uuid, uuid) != 0)
		p = p->next;
	return p;
}

static struct dfuse_cont *
cont_find(struct dfuse *d, const struct dfuse_pool *pool, const uuid_t uuid)
{
	struct dfuse_cont *c = d->conts;

	while (c != NULL && (c->live != NULL || c->pool != pool || dfuse_cont_is_stale(c) || uuid_compare(c->uuid, uuid) != 0))
		c = c->next;
	return c;
}

/** Inode numbers stay the same after a rollback. */
static unsigned
slot_choose(struct dfuse *d, const struct dfuse_cont *cont)
{
	for (const struct dfuse_cont *c = d->conts; c != NULL; c = c->next)
		if (c->live == NULL && c->pool == cont->pool && uuid_compare(c->uuid, cont->uuid) == 0)
			return c->slot;
	return d->cont_nr++;
}

struct connect_job {
	struct dfuse      *d;
	const char        *name;
	struct dfuse_pool *pool; /* to be filled in */
};

/** Asks the agent, over a socket that blocks: not on a worker. */
static int
connect_run(void *arg)
{
	struct connect_job *job  = arg;
	const char         *sys  = job->d->args.sys;
	daos_pool_info_t    info = {0};
	int                 rc;

	rc = daos_pool_connect(job->name, sys[0] == '\0' ? NULL : sys, DAOS_PC_RO, &job->pool->poh,
			       &info, NULL);
	if (rc == 0)
		uuid_copy(job->pool->uuid, info.pi_uuid);
	return rc;
}

static MAY_YIELD int
pool_connect(struct dfuse *d, const char *name, struct dfuse_pool **ret_pool)
{
	struct dfuse_pool *pool = calloc(1, sizeof(*pool)), *other;
	struct connect_job job  = {d, name, pool};
	int                rc;

	if (pool == NULL)
		return ENOMEM;
	rc = ult_self() == NULL ? connect_run(&job) : ult_offload(connect_run, &job);
	if (rc != 0) { /* the errno says less */
		D_ERROR("pool %s: " DF_RC, name, DP_RC(rc));
		free(pool);
		return daos_der2errno(rc);
	}
	other = pool_find(d, pool->uuid);
	if (other != NULL) { /* it was known by another name */
		daos_pool_disconnect(pool->poh, NULL);
		free(pool);
		pool = other;
	} else {
		pool->next = d->pools;
		d->pools   = pool;
		restart_pool_save(d, pool);
	}
	*ret_pool = pool;
	return 0;
}

MAY_YIELD int
dfuse_pool_get(struct dfuse *d, const char *name, struct dfuse_pool **ret_pool)
{
	struct dfuse_pool *pool = NULL;
	uuid_t             uuid;
	int                rc = 0;

	ult_mutex_lock(&d->lock);
	if (uuid_parse(name, uuid) == 0)
		pool = pool_find(d, uuid);
	if (pool == NULL)
		rc = pool_connect(d, name, &pool);
	ult_mutex_unlock(&d->lock);
	if (rc == 0)
		*ret_pool = pool;
	return rc;
}

static void
cont_free(struct dfuse_cont *cont)
{
	readlease_fini(cont);
	if (cont->dfs != NULL)
		(void)dfs_umount(cont->dfs);
	if (daos_handle_is_valid(cont->coh))
		daos_cont_close(cont->coh, NULL);
	free(cont);
}

static int
reaper_spawn(void (*fn)(void *arg), void *arg)
{
	return ult_xs_self() == NULL || dfuse_has_ended() ? ESHUTDOWN : dfuse_aside(fn, arg);
}

/** The file system of a container that is open. */
static int
cont_mount(struct dfuse *d, struct dfuse_pool *pool, struct dfuse_cont *cont)
{
	int rc;

	cont->pool = pool;
	if (d->args.salvages && daos_cont_salvage(cont->coh) != 0)
		return EBADF;
	rc = dfs_mount(pool->poh, cont->coh, (cont->read_only ? O_RDONLY : O_RDWR) | DFS_BALANCED, &cont->dfs);
	if (rc != 0)
		return rc == ENOENT ? EINVAL : rc; /* the container is there, its file system is not */
	dfs_keep_dirs_whole(cont->dfs);
	if (dfs_has_feature(cont->dfs, DFS_FEATURE_OBJECT_LOCK))
		cont->read_only = true;
	dfuse_quota_init(cont);
	dfs_reaper_start(cont->dfs, reaper_spawn);
	if (d->root == NULL && !restart_is_resuming(d))
		dfs_reaper_peek(cont->dfs);
	if (d->args.caching)
		dfuse_caching_load(&cont->caching, cont->coh);
	rc = dfuse_leases_init(d, cont);
	return rc != 0 ? rc : readlease_init(d, cont);
}

static int
cont_open(struct dfuse *d, struct dfuse_pool *pool, const char *name, struct dfuse_cont *cont)
{
	daos_cont_info_t info = {0};
	int              rc = -DER_NO_PERM;

	cont->read_only = d->args.read_only;
	if (!cont->read_only)
		rc = restart_cont_open(d, pool, name, DAOS_COO_RW, &cont->coh, &info);
	if (rc == -DER_NO_PERM) { /* who may only read it reads it */
		cont->read_only = true;
		rc = restart_cont_open(d, pool, name, DAOS_COO_RO, &cont->coh, &info);
	}
	if (rc != 0) /* A link to a half-destroyed container must stay usable, so that the user can finish the destruction. */
		return rc == -DER_CONT_DESTROYING ? ENOENT : daos_der2errno(rc);
	uuid_copy(cont->uuid, info.ci_uuid);
	dfuse_rollback_init(d, cont);
	return cont_mount(d, pool, cont);
}

/** A daemon that resumes a mount starts its sessions when it has restored the open files and their locks. */
static int
cont_join(struct dfuse *d, struct dfuse_cont *cont)
{
	int rc = dfuse_session_prepare(d, cont);

	return rc != 0 || restart_is_restoring(d) ? rc : dfs_session_start(cont->dfs, NULL);
}

MAY_YIELD int
dfuse_cont_get(struct dfuse *d, struct dfuse_pool *pool, const char *name,
	       struct dfuse_cont **ret_cont)
{
	struct dfuse_cont *cont = NULL, *other;
	uuid_t             uuid;
	int                rc = 0;

	ult_mutex_lock(&d->lock);
	if (uuid_parse(name, uuid) == 0)
		cont = cont_find(d, pool, uuid);
	if (cont == NULL) {
		cont = calloc(1, sizeof(*cont));
		rc   = cont == NULL ? ENOMEM : cont_open(d, pool, name, cont);
		other = rc == 0 ? cont_find(d, pool, cont->uuid) : NULL;
		if (rc == 0 && other == NULL)
			rc = cont_join(d, cont);
		if (cont != NULL && (rc != 0 || other != NULL)) {
			cont_free(cont);
			cont = other;
		} else if (cont != NULL) {
			cont->slot = slot_choose(d, cont);
			cont->next = d->conts;
			d->conts   = cont;
			rc = restart_cont_add(d, cont);
		}
	}
	ult_mutex_unlock(&d->lock);
	if (rc == 0)
		*ret_cont = cont;
	return rc;
}

MAY_YIELD bool
dfuse_cont_is_destroyed(const struct dfuse_cont *cont)
{
	char          name[DAOS_UUID_STR_SIZE];
	daos_handle_t coh;
	int           rc;

	uuid_unparse_lower(cont->uuid, name);
	rc = daos_cont_open(cont->pool->poh, name, DAOS_COO_RO, &coh, NULL, NULL);
	if (rc == 0)
		(void)daos_cont_close(coh, NULL);
	return rc == -DER_NONEXIST || rc == -DER_CONT_DESTROYING;
}

MAY_YIELD void
dfuse_conts_each(struct dfuse *d, void (*fn)(dfs_t *dfs))
{
	ult_mutex_lock(&d->lock);
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (cont->dfs != NULL && !cont->read_only)
			fn(cont->dfs);
	ult_mutex_unlock(&d->lock);
}

/* ---- handles that mounts share ---- */

MAY_YIELD int
dfuse_conts_add(struct dfuse *d, daos_handle_t poh, daos_handle_t coh, struct dfuse_pool **ret_pool, struct dfuse_cont **ret_cont)
{
	struct dfuse_pool *pool = calloc(1, sizeof(*pool));
	struct dfuse_cont *cont = calloc(1, sizeof(*cont));
	daos_pool_info_t   pinfo = {0};
	daos_cont_info_t   cinfo = {0};
	int                rc = pool == NULL || cont == NULL ? ENOMEM : 0;

	if (rc == 0)
		rc = daos_der2errno(daos_pool_query(poh, NULL, &pinfo, NULL, NULL));
	if (rc == 0)
		rc = daos_der2errno(daos_cont_query(coh, &cinfo, NULL, NULL));
	if (rc != 0) {
		free(pool);
		free(cont);
		return rc;
	}
	pool->poh = poh;
	uuid_copy(pool->uuid, pinfo.pi_uuid);
	cont->coh = coh;
	cont->read_only = d->args.read_only;
	uuid_copy(cont->uuid, cinfo.ci_uuid);
	ult_mutex_lock(&d->lock);
	cont->slot = d->cont_nr++;
	d->pools = *ret_pool = pool; /* the first of the mount */
	d->conts = *ret_cont = cont;
	ult_mutex_unlock(&d->lock);
	rc = cont_mount(d, pool, cont);
	return rc != 0 ? rc : cont_join(d, cont);
}

void
dfuse_conts_close(struct dfuse *d)
{
	while (d->conts != NULL) {
		struct dfuse_cont *cont = d->conts;

		d->conts = cont->next;
		cont_free(cont);
	}
	while (d->pools != NULL) {
		struct dfuse_pool *pool = d->pools;

		d->pools = pool->next;
		daos_pool_disconnect(pool->poh, NULL);
		free(pool);
	}
}
