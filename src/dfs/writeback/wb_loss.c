/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Remembers which files and directories lost changes when a batch was dropped, so that fsync can report it. A record outlives the
 * lease and the open object: a program may open the file again later and only then call fsync.
 *
 * A name that was created exclusively is a *claim*: it may be a lock, and programs do not sync locks. If another client has got the
 * name, its creator must neither work on nor remove the other client's lock. A lock can protect any file. So all changes of that
 * user fail until one has failed in the directory of the claim. There they go on failing until the directory or the root is synced.
 */
#include "dfs/writeback/wb_cache.h"

#include "dfs/writeback/wb_records.h"

struct loss_record {
	struct d_hash_node node; /* in wb_cache.losses */
	daos_obj_id_t      oid;
	unsigned           kinds; /* set of enum wb_loss, never empty */

	struct wb_loss_record *saved; /* in the journal, or NULL */
};

struct lost_claim {
	d_list_t            link; /* in wb_cache.lost_claims */
	daos_obj_id_t       dir;
	uid_t               uid;
	enum wb_claim_scope scope;

	struct wb_loss_record *saved;
};

static void
loss_leave_unrecorded(struct wb_cache *wb)
{
	D_ERROR("no memory to record what was lost: every change and every fsync fails until the next mount\n");
	wb->loss_unrecorded = true;
}

/** Forgets the lost claims in @dir, or all of them if that is the root. Returns whether there were any. */
static bool
claims_forget(struct wb_cache *wb, daos_obj_id_t dir)
{
	struct lost_claim *claim, *next;
	bool               found = false;

	d_list_for_each_safe(claim, next, &wb->lost_claims, link) {
		if (dfs_same_oid(claim->dir, dir) || dfs_is_root(wb->dfs, dir)) {
			d_list_del(&claim->link);
			(void)wb_journal_free(wb, claim->saved);
			free(claim);
			found = true;
		}
	}
	return found;
}

static void
claim_set_scope(struct lost_claim *claim, enum wb_claim_scope scope)
{
	claim->scope = scope;
	if (claim->saved != NULL)
		claim->saved->scope = scope == WB_CLAIM_OF_DIR ? WB_RECORD_CLAIM_OF_DIR : 0;
}

void
wb_claim_lose(struct wb_cache *wb, const struct wb_name *name, enum wb_claim_scope scope)
{
	struct lost_claim *claim;

	d_list_for_each(claim, &wb->lost_claims, link)
		if (dfs_same_oid(claim->dir, name->dir->oid) && claim->uid == name->creator) {
			claim_set_scope(claim, scope == WB_CLAIM_OF_MOUNT ? scope : claim->scope);
			return;
		}
	D_ERROR("\"%s\" in directory \"%s\" may be a lock, which another client can have now. Changes of user %u%s fail with EIO."
		" Stop the program that has created it, and then run `sync MOUNTPOINT`\n",
		name->text, name->dir->name, name->creator, scope == WB_CLAIM_OF_DIR ? " in that directory" : "");
	wb_lost_claim_add(wb, name->dir->oid, name->creator, scope);
}

void
wb_lost_claim_add(struct wb_cache *wb, daos_obj_id_t dir, uid_t uid, enum wb_claim_scope scope)
{
	struct wb_loss_record *saved = wb_journal_loss(wb, NULL, dir, 0, uid);
	struct lost_claim     *claim = malloc(sizeof(*claim));

	if (claim == NULL) {
		loss_leave_unrecorded(wb);
		return;
	}
	*claim = (struct lost_claim){.dir = dir, .uid = uid, .saved = saved};
	claim_set_scope(claim, scope);
	d_list_add_tail(&claim->link, &wb->lost_claims);
}

MAY_YIELD void
dfs_leases_disclaim(dfs_obj_t *file)
{
	if (file->wb_file == NULL)
		return;
	wb_lock(file->dfs->wb);
	if (file->wb_file->name != NULL)
		wb_name_set_claim(file->wb_file->name, false);
	wb_unlock(file->dfs->wb);
}

MAY_YIELD int
dfs_leases_admit(dfs_obj_t *obj, uid_t uid)
{
	struct wb_cache   *wb = obj->dfs->wb;
	struct lost_claim *claim;
	int                rc;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	rc = wb_expired_claims_flush(wb);
	if (wb->loss_unrecorded)
		rc = EIO;
	d_list_for_each(claim, &wb->lost_claims, link) {
		bool is_inside = dfs_same_oid(claim->dir, obj->oid) || dfs_same_oid(claim->dir, dfs_obj_place(obj).dir);

		if (claim->uid == uid && (is_inside || claim->scope == WB_CLAIM_OF_MOUNT)) {
			claim_set_scope(claim, is_inside ? WB_CLAIM_OF_DIR : claim->scope);
			rc = EIO;
		}
	}
	wb_unlock(wb);
	return rc;
}

MAY_YIELD int
dfs_leases_forget_claims(dfs_obj_t *top)
{
	struct wb_cache *wb = top->dfs->wb;
	bool             found;

	if (wb == NULL)
		return 0;
	wb_lock(wb);
	found = claims_forget(wb, wb->dfs->root.oid);
	wb_unlock(wb);
	return found ? EIO : 0;
}

void
dfs_leases_watch_unsaved(dfs_t *dfs, dfs_unsaved_cb_t cb, void *arg)
{
	dfs->wb->on_unsaved = cb;
	dfs->wb->unsaved_arg = arg;
}

static bool
record_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&CONTAINER_OF(node, struct loss_record, node)->oid, key, bytes) == 0;
}

static struct loss_record *
record_find(struct wb_cache *wb, daos_obj_id_t oid)
{
	struct d_hash_node *node = d_hash_find(&wb->losses, &oid, sizeof(oid));

	return node == NULL ? NULL : CONTAINER_OF(node, struct loss_record, node);
}

static int
record_free(struct d_hash_node *node, void *table)
{
	d_hash_remove(table, node);
	free(CONTAINER_OF(node, struct loss_record, node));
	return 0;
}

void
wb_losses_init(struct wb_cache *wb)
{
	d_hash_init(&wb->losses, record_has_key);
	d_list_init(&wb->lost_claims);
}

void
wb_losses_fini(struct wb_cache *wb)
{
	(void)d_hash_foreach(&wb->losses, record_free, &wb->losses);
	d_hash_fini(&wb->losses);
	(void)claims_forget(wb, wb->dfs->root.oid);
}

void
wb_loss_record(struct wb_cache *wb, daos_obj_id_t oid, unsigned kinds)
{
	struct loss_record *record = record_find(wb, oid);

	wb->loss_nr++;
	if (record != NULL) {
		record->kinds |= kinds;
		record->saved = wb_journal_loss(wb, record->saved, oid, record->kinds, 0);
		return;
	}
	record = malloc(sizeof(*record));
	if (record != NULL)
		*record = (struct loss_record){.oid = oid, .kinds = kinds, .saved = wb_journal_loss(wb, NULL, oid, kinds, 0)};
	if (record == NULL || d_hash_insert(&wb->losses, &record->node, &record->oid, sizeof(record->oid)) != 0) {
		loss_leave_unrecorded(wb);
		free(record);
	}
}

bool
wb_is_orphan(struct wb_cache *wb, daos_obj_id_t dir)
{
	const struct loss_record *record = record_find(wb, dir);

	return record != NULL && (record->kinds & WB_LOSS_ORPHAN);
}

/** Returns whether @oid has one of @kinds, and clears those that are reported only once. */
static bool
record_report(struct wb_cache *wb, daos_obj_id_t oid, unsigned kinds)
{
	struct loss_record *record = record_find(wb, oid);

	if (record == NULL || !(record->kinds & kinds))
		return false;
	record->kinds &= ~kinds | WB_LOSS_ORPHAN;
	record->saved =
		record->kinds == 0 ? wb_journal_free(wb, record->saved) : wb_journal_loss(wb, record->saved, oid, record->kinds, 0);
	if (record->kinds == 0)
		(void)record_free(&record->node, &wb->losses);
	return true;
}

/* ---- files: the struct wb_file reports a loss while it exists, and the journal passes that on to the next process ---- */

void
wb_file_lose(struct wb_cache *wb, struct wb_file *file)
{
	if (wb->is_replaying)
		wb_loss_record(wb, file->oid, WB_LOSS_ORPHAN);
	else
		(void)wb_journal_loss(wb, NULL, file->oid, WB_LOSS_ORPHAN, 0);
	wb_file_drop_data(wb, file, WB_DATA_LOST);
}

static void
file_set_aside(struct wb_cache *wb, struct wb_file *file)
{
	file->is_aside = true;
	file->aside_record = wb_journal_loss(wb, file->aside_record, file->oid, WB_LOSS_ASIDE, 0);
}

void
wb_name_report_file(struct wb_cache *wb, const struct wb_name *name, enum wb_loss kind)
{
	if (wb->is_replaying && name->state == WB_NAME_PRESENT && S_ISREG(name->entry.mode))
		wb_loss_record(wb, name->entry.oid, kind);
	if (name->file != NULL && kind == WB_LOSS_ASIDE)
		file_set_aside(wb, name->file);
	else if (name->file != NULL)
		wb_file_lose(wb, name->file);
}

static int
file_adopt(struct wb_cache *wb, dfs_obj_t *obj, unsigned kinds)
{
	struct wb_file *file = wb_file_find(wb, obj->oid);

	if (file != NULL)
		file->refs++;
	else if ((file = wb_file_new(wb, obj->oid, obj->mode)) == NULL)
		return ENOMEM;
	obj->wb_file = file;
	wb_file_drop_data(wb, file, kinds & WB_LOSS_ORPHAN ? WB_DATA_LOST : WB_DATA_UNCACHED);
	file->named = !(kinds & WB_LOSS_ORPHAN);
	if (kinds & WB_LOSS_ASIDE)
		file_set_aside(wb, file);
	return 0;
}

MAY_YIELD int
dfs_journal_adopt(dfs_obj_t *obj)
{
	struct wb_cache          *wb = obj->dfs->wb;
	const struct loss_record *record;
	int                       rc = 0;

	if (wb == NULL || !S_ISREG(obj->mode) || obj->wb_file != NULL)
		return 0;
	wb_lock(wb);
	record = record_find(wb, obj->oid);
	if (record != NULL && (record->kinds & (WB_LOSS_ORPHAN | WB_LOSS_ASIDE)))
		rc = file_adopt(wb, obj, record->kinds);
	wb_unlock(wb);
	return rc;
}

static int
record_forget_aside(struct d_hash_node *node, void *wb)
{
	(void)record_report(wb, CONTAINER_OF(node, struct loss_record, node)->oid, WB_LOSS_ASIDE);
	return 0;
}

MAY_YIELD void
dfs_journal_adopt_end(dfs_t *dfs)
{
	if (dfs->wb == NULL)
		return;
	wb_lock(dfs->wb);
	(void)d_hash_foreach(&dfs->wb->losses, record_forget_aside, dfs->wb);
	wb_unlock(dfs->wb);
}

/* ---- reporting ---- */

bool
wb_loss_report(struct wb_cache *wb, const dfs_obj_t *obj)
{
	bool lost = record_report(wb, obj->oid, WB_LOSS_OWN | WB_LOSS_INSIDE | WB_LOSS_ORPHAN);

	if (!S_ISDIR(obj->mode) && record_report(wb, obj->parent_oid, WB_LOSS_INSIDE | WB_LOSS_ORPHAN))
		lost = true;
	lost |= claims_forget(wb, obj->oid);
	return lost || wb->loss_unrecorded ||
	       (obj->wb_file != NULL && (obj->wb_file->data == WB_DATA_LOST || obj->wb_file->is_aside));
}

/** The files below a lost directory are marked only when their lease has ended. Until then, this finds them. */
static bool
is_below_orphan(const struct wb_name *name)
{
	for (; name != NULL; name = name->dir->entry)
		if (name->dir->state == WB_DIR_ORPHANED || name->dir->state == WB_DIR_ASIDE)
			return true;
	return false;
}

MAY_YIELD bool
dfs_obj_is_lost(dfs_obj_t *obj)
{
	bool lost;

	if (obj->wb_file == NULL)
		return false;
	wb_lock(obj->dfs->wb);
	lost = obj->wb_file->data == WB_DATA_LOST || obj->wb_file->is_aside || is_below_orphan(obj->wb_file->name);
	wb_unlock(obj->dfs->wb);
	return lost;
}

MAY_YIELD uint64_t
dfs_leases_loss_nr(dfs_t *dfs)
{
	uint64_t nr;

	if (dfs->wb == NULL)
		return 0;
	wb_lock(dfs->wb);
	nr = dfs->wb->loss_nr;
	wb_unlock(dfs->wb);
	return nr;
}

MAY_YIELD bool
dfs_leases_lost_changes(dfs_t *dfs)
{
	return dfs_leases_loss_nr(dfs) > 0;
}
