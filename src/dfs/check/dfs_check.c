/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * dfs_cont_check(): objects that no name leads to. A table has all objects of the container; those that the directories name are
 * marked in it, and what is left without a mark is lost.
 */
#include <inttypes.h>
#include <stdio.h>

#include "dfs/check/check_internal.h"
#include "dfs/check/dfs_claims.h"
#include "dfs/check/dfs_drop.h"
#include "dfs/orphans/orphan_list.h"
#include "dfs/session/dfs_session.h"
#include "platform/platform.h"

/* ---- copies ---- */

static int
compare_copies(struct check *c)
{
	daos_obj_id_t oids[OIDS_AT_ONCE];
	daos_anchor_t anchor = DAOS_ANCHOR_INIT;
	int           rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = OIDS_AT_ONCE;

		rc = daos_oit_list(c->table, oids, &nr, &anchor, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			rc = daos_obj_verify(c->dfs->coh, oids[i], c->epoch);
			if (rc != -DER_MISMATCH)
				continue;
			c->left.df_mismatch_nr++;
			rc = 0;
			if (c->flags & DFS_CHECK_PRINT)
				printf("%" PRIu64 ".%" PRIu64 " failed data consistency check!\n", oids[i].hi, oids[i].lo);
		}
	}
	if (rc == 0)
		printf("DFS checker: Number of OIDs that failed data consistency check = %" PRIu64 "\n", c->left.df_mismatch_nr);
	return daos_der2errno(rc);
}

/* ---- a check ---- */

/** Damage does not end the check. While the loss is open, reapers go on sparing the files that may be disputed. */
static int
disputes_handle(struct check *c)
{
	bool repairs = (c->flags & (DFS_CHECK_RELINK | DFS_CHECK_REMOVE)) != 0;
	int  rc = repairs ? dfs_claims_settle(c->dfs, false, stdout) : dfs_claims_count(c->dfs, stdout, &c->left.df_disputed_nr);

	if (rc == EIO)
		printf("DFS checker: damage prevents the search for names that old copies have restored\n");
	return rc == EIO ? 0 : rc;
}

/** Only an old copy causes disputes, so other containers are spared the survey. */
static int
disputes_handle_after_loss(struct check *c)
{
	bool is_open = false;
	int  rc = dfs_loss_is_open(c->dfs->coh, DAOS_EPOCH_MAX, &is_open);

	return rc != 0 || !is_open ? rc : disputes_handle(c);
}

static int
run(struct check *c, const char *name)
{
	uint64_t begin_ns = plat_now_ns();
	int      rc = c->flags & DFS_CHECK_VERIFY ? compare_copies(c) : 0;

	if (rc == 0)
		rc = c->is_shared ? check_mark_all_shared(c) : check_mark_all(c);
	if (rc == 0 && c->spared_nr > 0)
		printf("DFS checker: %" PRIu64 " objects without a name stay, because clients may use them\n", c->spared_nr);
	if (rc == 0)
		printf("DFS checker: marked %" PRIu64 " files/directories\n", c->marked_nr);
	if (rc == 0 && (c->flags & DFS_CHECK_RELINK))
		rc = check_make_dir(c, name);
	if (rc == 0)
		rc = check_each_lost(c, check_handle_loop);
	if (rc == 0 && (c->flags & DFS_CHECK_RELINK)) /* The repair of a split map can take a name from a file. */
		rc = check_each_lost(c, check_mark_tail);
	if (rc == 0 && (c->flags & DFS_CHECK_RELINK))
		rc = check_each_lost(c, check_mark_below);
	if (rc == 0)
		rc = check_mark_below_damaged(c);
	if (rc == 0)
		rc = check_each_lost(c, check_mark_tail);
	if (rc == 0 && (c->flags & DFS_CHECK_REMOVE)) /* The walk may have brought the news of a loss. */
		rc = dfs_loss_is_open(c->dfs->coh, c->epoch, &c->has_open_loss);
	if (rc == 0)
		rc = check_each_lost(c, check_handle_lost);
	if (rc == 0 && c->has_open_loss && c->left.df_orphan_nr > 0)
		printf("DFS checker: %" PRIu64 " objects without a name stay, because a loss of data may have taken their names\n",
		       c->left.df_orphan_nr);
	if (rc == 0 && (c->flags & DFS_CHECK_DROP_LOST))
		rc = dfs_drop_note_relinked(c->dfs);
	if (c->lost != NULL)
		(void)dfs_release(c->lost);
	if (rc == 0)
		printf("DFS checker: Done! (runtime: %" PRIu64 " sec)\nDFS checker: Number of leaked OIDs in namespace = %" PRIu64
		       "\n",
		       (plat_now_ns() - begin_ns) / 1000000000, c->lost_nr);
	return rc == 0 && c->loop_nr > 0 && (c->flags & DFS_CHECK_REMOVE) ? ELOOP : rc;
}

/** With a table of its own, which goes afterwards. */
static int
with_table(struct check *c, const char *name)
{
	daos_handle_t coh = c->dfs->coh;
	daos_epoch_t  epoch = 0;
	int           rc = daos_cont_create_snap_opt(coh, &epoch, NULL, DAOS_SNAP_OPT_CR | DAOS_SNAP_OPT_OIT, NULL);

	if (rc == 0)
		rc = daos_oit_open(coh, epoch, &c->table, NULL);
	rc = daos_der2errno(rc);
	c->epoch = epoch;
	if (rc == 0) {
		rc = run(c, name);
		daos_cont_snap_oit_destroy(coh, c->table, NULL);
	}
	if (epoch != 0)
		daos_cont_destroy_snap(coh, (daos_epoch_range_t){.epr_lo = epoch, .epr_hi = epoch}, NULL);
	return rc;
}

int
dfs_cont_check_findings(daos_handle_t poh, const char *cont, uint64_t flags, const char *name, struct dfs_findings *findings)
{
	const uint64_t known = DFS_CHECK_PRINT | DFS_CHECK_REMOVE | DFS_CHECK_RELINK | DFS_CHECK_VERIFY | DFS_CHECK_EVICT_ALL |
			       DFS_CHECK_DROP_LOST;
	struct check  c = {.flags = flags};
	daos_handle_t coh;
	int           rc;

	if (cont == NULL || findings == NULL || (flags & ~known) != 0 || ((flags & DFS_CHECK_REMOVE) && (flags & DFS_CHECK_RELINK)))
		return EINVAL;
	if ((flags & DFS_CHECK_DROP_LOST) && !(flags & DFS_CHECK_RELINK))
		return EINVAL;
	if (name != NULL && (rc = dfs_name_check(name)) != 0)
		return rc;
	rc = check_cont_open(&c, poh, cont, &coh);
	if (rc != 0)
		return rc;
	rc = (flags & DFS_CHECK_DROP_LOST ? dfs_drop_resume(poh, coh) : 0) ?: dfs_mount(poh, coh, O_RDWR | DFS_BALANCED, &c.dfs);
	if (rc == 0) {
		c.view = c.dfs;
		rc = dfs_begin_maintenance(c.dfs);
		if (rc == 0 && c.is_shared)
			rc = check_sharing_begin(&c);
		else if (rc == 0 && (flags & DFS_CHECK_EVICT_ALL))
			rc = check_clients_evict(coh);
		if (rc == 0 && (flags & DFS_CHECK_REMOVE))
			rc = dfs_drop_check_relinked(c.dfs) ?: disputes_handle_after_loss(&c) ?: check_orphans_free(&c);
		if (rc == 0 && (flags & DFS_CHECK_DROP_LOST))
			rc = check_clients_await_end(&c) ?: dfs_drop_lost(c.dfs);
		if (rc == 0 && !(flags & DFS_CHECK_REMOVE))
			rc = disputes_handle_after_loss(&c);
		if (rc == 0)
			rc = with_table(&c, name);
		if (rc == 0 && (flags & DFS_CHECK_RELINK)) /* A relinked directory can bring further claims, and so can a copy. */
			rc = disputes_handle(&c);
		if (rc == EAGAIN)
			printf("DFS checker: a client does not respond; `daos filesystem clients` shows it. "
			       "If its host is gone, run `dmg system cleanup HOST`, and evict that client\n");
		dfs_lock_release_tagged(c.dfs, dfs_creator_of(0), 0);
		(void)dfs_umount(c.dfs);
		free(c.damaged);
	}
	daos_cont_close(coh, NULL);
	*findings = c.left;
	return rc;
}

int
dfs_cont_check(daos_handle_t poh, const char *cont, uint64_t flags, const char *name)
{
	return dfs_cont_check_findings(poh, cont, flags, name, &(struct dfs_findings){0});
}
