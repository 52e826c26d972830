/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/dfuse_snap.h"

#include <daos_history.h>
#include <time.h>
#include "dfs/dfs_snap.h"
#include "dfuse/dfuse_top.h"

#define SNAPS_AT_ONCE 64

struct dfuse_cont *
dfuse_snap_find(struct dfuse *d, const struct dfuse_cont *cont, daos_epoch_t epoch)
{
	struct dfuse_cont *c = d->conts;

	while (c != NULL && (c->live != cont || c->snap != epoch))
		c = c->next;
	return c;
}

/** It shares the handles of the container, which is open until the mount ends. */
int
dfuse_snap_init(struct dfuse *d, struct dfuse_cont *cont, daos_epoch_t epoch, const char *name, struct dfuse_cont *snap)
{
	*snap = (struct dfuse_cont){.pool = cont->pool, .live = cont, .snap = epoch, .caching = cont->caching, .read_only = true};
	uuid_copy(snap->uuid, cont->uuid);
	return dfs_mount_unpinned(cont->pool->poh, cont->coh, epoch, name, &snap->dfs);
}

static int
snap_mount(struct dfuse *d, struct dfuse_cont *cont, daos_epoch_t epoch, const char *name, struct dfuse_cont **ret_snap)
{
	struct dfuse_cont *snap = calloc(1, sizeof(*snap));
	int                rc;

	if (snap == NULL)
		return ENOMEM;
	rc = dfuse_snap_init(d, cont, epoch, name, snap);
	if (rc != 0) {
		free(snap);
		return rc;
	}
	snap->slot = d->cont_nr++;
	snap->next = d->conts;
	d->conts = snap;
	*ret_snap = snap;
	return 0;
}

MAY_YIELD int
dfuse_snap_get(struct dfuse *d, struct dfuse_cont *cont, daos_epoch_t epoch, const char *name, struct dfuse_cont **ret_snap)
{
	struct dfuse_cont *snap;
	int                rc = 0;

	ult_mutex_lock(&d->lock);
	snap = epoch == 0 ? NULL : dfuse_snap_find(d, cont, epoch);
	if (snap == NULL)
		rc = snap_mount(d, cont, epoch, name, &snap);
	ult_mutex_unlock(&d->lock);
	if (rc == 0)
		*ret_snap = snap;
	return rc;
}

/* ---- the directory of snapshots ---- */

/** What has no name is called by its time. */
static const char *
dir_name(daos_handle_t coh, const char *name, daos_epoch_t epoch, char buf[64])
{
	struct timespec ts = {0};
	struct tm       tm;
	size_t          len;

	if (name[0] != '\0')
		return name;
	ts = daos_cont_epoch_time(coh, epoch);
	gmtime_r(&ts.tv_sec, &tm);
	len = strftime(buf, 64, "%Y-%m-%dT%H:%M:%S", &tm);
	snprintf(buf + len, 64 - len, ".%09ldZ", ts.tv_nsec);
	return buf;
}

typedef int (*each_cb_t)(void *arg, const char *name, daos_epoch_t epoch);

static int
each(struct dfuse_cont *cont, each_cb_t cb, void *arg)
{
	char          bufs[SNAPS_AT_ONCE][DAOS_SNAPSHOT_MAX_LEN], *names[SNAPS_AT_ONCE], time[64];
	daos_epoch_t  epochs[SNAPS_AT_ONCE];
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           rc = 0;

	for (int i = 0; i < SNAPS_AT_ONCE; i++)
		names[i] = bufs[i];
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		int nr = SNAPS_AT_ONCE;

		memset(epochs, 0, sizeof(epochs));
		rc = daos_der2errno(daos_cont_list_snap(cont->coh, &nr, epochs, names, &anchor, NULL));
		for (int i = 0; rc == 0 && i < SNAPS_AT_ONCE && epochs[i] != 0; i++)
			rc = cb(arg, dir_name(cont->coh, names[i], epochs[i], time), epochs[i]);
	}
	return rc;
}

struct wanted {
	const char  *name;
	daos_epoch_t epoch;
};

static int
compare_cb(void *arg, const char *name, daos_epoch_t epoch)
{
	struct wanted *w = arg;

	if (w->epoch == 0 && strcmp(w->name, name) == 0)
		w->epoch = epoch;
	return 0;
}

MAY_YIELD int
dfuse_snap_lookup(struct dfuse *d, struct dfuse_cont *cont, const char *name, struct dfuse_cont **ret_snap)
{
	struct wanted w = {.name = name};
	int           rc = each(cont, compare_cb, &w);

	if (rc == 0 && w.epoch == 0)
		rc = ENOENT;
	return rc == 0 ? dfuse_snap_get(d, cont, w.epoch, NULL, ret_snap) : rc;
}

struct lister {
	int (*cb)(void *arg, const char *name);
	void *arg;
};

static int
list_cb(void *arg, const char *name, daos_epoch_t epoch)
{
	struct lister *l = arg;

	(void)epoch;
	return l->cb(l->arg, name);
}

int
dfuse_snap_list(struct dfuse_cont *cont, int (*cb)(void *arg, const char *name), void *arg)
{
	struct lister l = {.cb = cb, .arg = arg};

	return each(cont, list_cb, &l);
}

bool
dfuse_snap_is_dir(const struct dfuse *d, const struct dfuse_inode *dir, const char *name)
{
	return dir->cont != NULL && dir->cont->live == NULL && strcmp(name, DFUSE_SNAPS_NAME) == 0 && dfuse_is_top(d, dir);
}

int
dfuse_snap_dir(struct dfuse *d, struct dfuse_cont *cont, struct dfuse_inode **ret_inode)
{
	return dfuse_inode_get_virtual(d, &cont->snap, NULL, cont, ret_inode);
}
