/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Quotas of cached files. A new name borrows its quota from the mount's ledger, and its batch stores the charge with the entry.
 * The ledger lends only far from a limit. Near one, calls go to the engines, so that they get EDQUOT themselves. Calls that change
 * a stored charge always do.
 *
 * All directories of a lease are under one directory quota. A client that changes that quota lists them, which recalls the lease.
 */
#include "dfs/writeback/wb_cache.h"

#include "dfs/quota/quota_charge.h"

MAY_YIELD int
wb_quota_dir(dfs_t *dfs, daos_obj_id_t oid, uint64_t *ret_dir)
{
	struct wb_cache *wb = dfs->wb;
	struct wb_dir   *dir, *top;
	int              rc = 0;

	if (wb == NULL)
		return WB_NOT_CACHED;
	wb_lock(wb);
	dir = wb_dir_find(wb, oid);
	if (dir == NULL || (!wb_dir_is_valid(dir) && (dir->entry == NULL || wb_name_is_stored(dir->entry)))) {
		rc = WB_NOT_CACHED;
	} else if ((*ret_dir = dir->lease->quota_dir) == 0 || !wb_dir_is_valid(dir)) {
		top = d_list_first(&dir->lease->dirs, struct wb_dir, link);
		top->refs++;
		wb_unlock(wb);
		rc = dfs_charge_dir_stored(dfs, top->oid, ret_dir);
		wb_lock(wb);
		if (rc == 0 && top->lease != NULL)
			top->lease->quota_dir = *ret_dir;
		wb_dir_put(top);
	}
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
wb_charge_get(dfs_obj_t *obj, struct dfs_charge *ret_charge)
{
	int rc = WB_NOT_CACHED;

	if (obj->wb_file == NULL)
		return rc;
	wb_lock(obj->dfs->wb);
	if (obj->wb_file->name != NULL && obj->wb_file->name->charge.dir != 0) {
		*ret_charge = obj->wb_file->name->charge;
		rc = 0;
	}
	wb_unlock(obj->dfs->wb);
	return rc;
}

/* ---- borrowing ---- */

static bool
charge_borrow(struct wb_cache *wb, struct wb_name *name, struct dfs_charge charge)
{
	if (charge.dir == 0)
		return !dfs_may_have_quotas(wb->dfs);
	if (!dfs_delta_borrow(wb->dfs, &name->loan, &charge))
		return false;
	name->charge = charge;
	return true;
}

bool
wb_quota_create(struct wb_cache *wb, struct wb_name *name, const struct dfs_entry *entry)
{
	struct dfs_charge charge = {.dir = name->dir->lease->quota_dir, .uid = entry->uid, .gid = entry->gid};

	return !dfs_may_have_quotas(wb->dfs) || charge_borrow(wb, name, charge);
}

bool
wb_quota_resize(struct wb_cache *wb, struct wb_file *file, size_t size)
{
	struct dfs_charge charge = file->name == NULL ? (struct dfs_charge){0} : file->name->charge;

	charge.bytes = size;
	return size == file->size || charge_borrow(wb, file->name, charge);
}

bool
wb_quota_chown(struct wb_cache *wb, struct wb_name *name, const struct dfs_entry *entry)
{
	struct dfs_charge charge = {.dir = name->charge.dir, .uid = entry->uid, .gid = entry->gid, .bytes = name->charge.bytes};

	return (entry->uid == name->entry.uid && entry->gid == name->entry.gid) || charge_borrow(wb, name, charge);
}

void
wb_quota_release(struct wb_cache *wb, struct wb_name *name)
{
	dfs_delta_cancel(wb->dfs, &name->loan);
	name->charge = (struct dfs_charge){0};
}

/* ---- batches ---- */

static bool
is_kept(const struct wb_name *name)
{
	return name->state == WB_NAME_PRESENT && (name->fate == WB_FATE_STORE || name->fate == WB_FATE_ASIDE);
}

bool
wb_batch_has_charges(const struct wb_dir *dir)
{
	const struct wb_name *name;

	d_list_for_each(name, &dir->batch, link)
		if (name->charge.dir != 0)
			return true;
	return false;
}

int
wb_charges_store(const struct wb_merge *m, struct wb_charges *charges)
{
	dfs_t                *dfs = m->dir_obj->dfs;
	const struct wb_name *name;
	int                   rc = wb_batch_has_charges(m->dir) ? dfs_ledger_round(dfs, 0, &charges->round) : 0;

	dfs_delta_cancel(dfs, &charges->delta); /* of an earlier try */
	d_list_for_each(name, &m->dir->batch, link) {
		struct dfs_charge charge = name->charge;

		charge.round = charges->round;
		charge.uid = name->entry.uid;
		charge.gid = name->entry.gid;
		if (rc == 0 && charge.round != 0 && charge.dir != 0 && is_kept(name))
			rc = dfs_charge_insert(dfs, m->th, name->entry.oid, &charge, &charges->delta);
	}
	return rc != 0 ? rc : dfs_delta_store(dfs, m->th, &charges->delta, charges->round);
}

void
wb_charges_commit(const struct wb_merge *m, struct wb_charges *charges, bool is_late)
{
	dfs_t          *dfs = m->dir_obj->dfs;
	struct wb_name *name;

	dfs_delta_commit(dfs, &charges->delta, charges->round, NULL);
	d_list_for_each(name, &m->dir->batch, link)
		dfs_delta_cancel(dfs, &name->loan);
	if (!dfs_may_have_quotas(dfs))
		return;
	if (!daos_obj_id_is_nil(m->substitute))
		dfs_charge_placed(dfs, m->substitute_place, m->substitute);
	d_list_for_each(name, &m->dir->batch, link)
		if (is_kept(name) && (is_late || name->missed_quotas || (name->charge.dir == 0 && !wb_name_is_stored(name))))
			dfs_charge_placed(dfs, wb_merge_place(m, name), name->entry.oid);
	dfs_ledger_report_if_due(dfs);
}
