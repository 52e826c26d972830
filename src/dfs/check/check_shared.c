/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * If others have the container open, the check is *shared*. It then reads the tree in the snapshot of the table. A mount can store
 * an object before its name, so the check spares all objects of mounts that still have a session. For the other mounts, it reads
 * the tree once more, in a snapshot from after their end.
 * The session of a restarting mount has no handle, and makes the check shared too.
 */
#include <daos_fs_session.h>

#include "dfs/check/check_internal.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/orphans/orphan_reaper.h"
#include "dfs/session/dfs_session.h"
#include "platform/platform.h"

#define SILENCE_NS (60 * NSEC_PER_SEC) /* longer than it takes to fence a silent client */

/** Returns true, after a pause, if the call that gave @rc should be repeated. */
static bool
awaits_clients(int rc, uint64_t begin_ns)
{
	if (rc != EAGAIN || plat_now_ns() - begin_ns > SILENCE_NS)
		return false;
	dfs_pause(NSEC_PER_SEC);
	return true;
}

/** The service may not know all that a fenced client uses, and that client can return. */
static int
client_refuse_fenced(void *arg, const dfs_client_t *client)
{
	return client->dc_state == DFS_CLIENT_FENCED ? EAGAIN : 0;
}

int
check_sharing_begin(struct check *c)
{
	const struct cont_lock all = {.last = CONT_LOCK_END, .type = CONT_LOCK_WRITE};
	int                    rc = dfs_session_start(c->dfs, &(struct dfs_session_conf){0});

	if (rc == 0)
		rc = dfs_lock_take(c->dfs, dfs_creator_of(0), &all, &(struct dfs_lock_wait){.limit_ns = SILENCE_NS});
	return rc == EPROTONOSUPPORT || rc == EAGAIN ? EBUSY : rc;
}

int
check_orphans_free(struct check *c)
{
	uint64_t begin_ns = plat_now_ns();
	int      rc;

	do
		rc = dfs_reap_all(c->dfs);
	while (awaits_clients(rc, begin_ns));
	return rc;
}

static int
mark_all_at(struct check *c, daos_epoch_t epoch)
{
	struct daos_prop_co_roots roots = {.cr_oids = {c->dfs->super_oid, c->dfs->root.oid}};
	dfs_t                    *snapshot;
	int                       rc = dfs_mount_at(c->dfs->poh, c->dfs->coh, epoch, &roots, &snapshot);

	if (rc != 0)
		return rc;
	c->marked_nr = c->left.df_entry_nr = c->left.df_hidden_nr = c->looked_nr = 0;
	c->view = snapshot;
	rc = check_mark_all(c);
	c->view = c->dfs;
	(void)dfs_umount(snapshot);
	return rc;
}

static int
sessions_ask(struct check *c, uint64_t number, bool *ret_is_open)
{
	uint64_t begin_ns = plat_now_ns();
	int      rc;

	do
		rc = dfs_session_find_open(c->dfs, &number, 1, ret_is_open);
	while (awaits_clients(rc, begin_ns));
	return rc != 0 || *ret_is_open ? rc : dfs_clients_list(c->dfs->coh, client_refuse_fenced, NULL);
}

/** Marks @oid and what is below it, if a session has @number open. */
static int
spare_if_open(struct check *c, daos_obj_id_t oid, uint64_t number)
{
	bool is_open = false;
	int  rc = sessions_ask(c, number, &is_open);

	if (rc == 0 && !is_open) /* A fenced client may have joined between the question and the list. */
		rc = sessions_ask(c, number, &is_open);
	c->spared_nr += is_open;
	c->doubted_nr += !is_open;
	return rc != 0 || !is_open ? rc : daos_der2errno(check_mark_object(c, oid)) ?: check_mark_below(c, oid);
}

static int
spare_new(struct check *c, daos_obj_id_t oid)
{
	return dfs_oid_is_table(oid) ? 0 : spare_if_open(c, oid, dfs_creator_of(dfs_oid2ino(oid)));
}

static int
spare_open(struct check *c, daos_obj_id_t oid)
{
	return daos_is_array(oid) ? spare_if_open(c, oid, dfs_oid2ino(oid)) : 0;
}

/** EEXIST: @ret_id has the first client */
static int
client_take_id(void *ret_id, const dfs_client_t *client)
{
	*(uint64_t *)ret_id = client->dc_id;
	return EEXIST;
}

/** ENOENT: the container has no sessions */
static int
client_find_any(daos_handle_t coh, uint64_t *ret_id)
{
	int rc = dfs_clients_list(coh, client_take_id, ret_id);

	if (rc == 0 || rc == ENOTSUP)
		return ENOENT;
	return rc == EEXIST ? 0 : rc;
}

int
check_clients_evict(daos_handle_t coh)
{
	uint64_t id = 0;
	int      rc;

	while ((rc = client_find_any(coh, &id)) == 0) {
		rc = dfs_client_evict(coh, id);
		if (rc != 0 && rc != ENOENT)
			return rc;
	}
	return rc == ENOENT ? 0 : rc;
}

int
check_clients_await_end(struct check *c)
{
	uint64_t begin_ns = plat_now_ns(), id = 0;
	int      rc;

	do
		rc = dfs_session_find_open(c->dfs, &id, 1, &(bool){false});
	while (awaits_clients(rc, begin_ns));
	if (rc == 0)
		rc = client_find_any(c->dfs->coh, &id) ?: EAGAIN;
	return rc == ENOENT ? 0 : rc;
}

int
check_cont_open(struct check *c, daos_handle_t poh, const char *cont, daos_handle_t *ret_coh)
{
	bool evicts = (c->flags & DFS_CHECK_EVICT_ALL) != 0, may_share = !(c->flags & DFS_CHECK_DROP_LOST);
	int  rc = daos_cont_open(poh, cont, DAOS_COO_EX | (evicts ? DAOS_COO_EVICT_ALL : 0), ret_coh, NULL, NULL), err = 0;

	if (rc == 0 && may_share && !evicts)
		err = client_find_any(*ret_coh, &(uint64_t){0}) ?: EBUSY;
	if (err != 0 && err != ENOENT) {
		(void)daos_cont_close(*ret_coh, NULL);
		if (err != EBUSY)
			return err;
		rc = -DER_BUSY;
	}
	c->is_shared = rc == -DER_BUSY && may_share;
	return daos_der2errno(c->is_shared ? daos_cont_open(poh, cont, DAOS_COO_RW, ret_coh, NULL, NULL) : rc);
}

int
check_mark_all_shared(struct check *c)
{
	daos_epoch_t epoch = 0;
	int          rc = mark_all_at(c, c->epoch) ?: check_each_lost(c, spare_new);

	if (rc == 0 && c->doubted_nr > 0)
		rc = daos_der2errno(daos_cont_create_snap(c->dfs->coh, &epoch, NULL, NULL));
	if (rc == 0 && epoch != 0) {
		rc = mark_all_at(c, epoch) ?: check_each_lost(c, spare_open);
		(void)daos_cont_destroy_snap(c->dfs->coh, (daos_epoch_range_t){.epr_lo = epoch, .epr_hi = epoch}, NULL);
	}
	return rc;
}
