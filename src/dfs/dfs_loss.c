/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Remembers which files and directories lost changes when a batch was dropped, so that fsync can report it. A record outlives the
 * lease and the open object: a program may open the file again later and only then call fsync.
 */
#include "dfs/dfs_kept.h"

struct loss_record {
	struct d_hash_node node; /* in dfs_leases.losses */
	daos_obj_id_t      oid;
	unsigned           kinds; /* set of enum kept_loss, never empty */
};

static bool
record_has_key(const struct d_hash_node *node, const void *key, size_t bytes)
{
	return memcmp(&CONTAINER_OF(node, struct loss_record, node)->oid, key, bytes) == 0;
}

static struct loss_record *
record_find(struct dfs_leases *ls, daos_obj_id_t oid)
{
	struct d_hash_node *node = d_hash_find(&ls->losses, &oid, sizeof(oid));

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
kept_losses_init(struct dfs_leases *ls)
{
	d_hash_init(&ls->losses, record_has_key);
}

void
kept_losses_fini(struct dfs_leases *ls)
{
	(void)d_hash_foreach(&ls->losses, record_free, &ls->losses);
	d_hash_fini(&ls->losses);
}

void
kept_loss_note(struct dfs_leases *ls, daos_obj_id_t oid, unsigned kinds)
{
	struct loss_record *record = record_find(ls, oid);

	ls->loss_nr++;
	if (record != NULL) {
		record->kinds |= kinds;
		return;
	}
	record = malloc(sizeof(*record));
	if (record != NULL)
		*record = (struct loss_record){.oid = oid, .kinds = kinds};
	if (record == NULL || d_hash_insert(&ls->losses, &record->node, &record->oid, sizeof(record->oid)) != 0) {
		D_ERROR("no memory to record which files lost changes: every fsync fails until the next mount\n");
		ls->loss_unrecorded = true;
		free(record);
	}
}

bool
kept_is_orphan(struct dfs_leases *ls, daos_obj_id_t dir)
{
	const struct loss_record *record = record_find(ls, dir);

	return record != NULL && (record->kinds & KEPT_LOSS_ORPHAN);
}

/** Returns whether @oid has one of @kinds, and clears those that are reported only once. */
static bool
record_report(struct dfs_leases *ls, daos_obj_id_t oid, unsigned kinds)
{
	struct loss_record *record = record_find(ls, oid);

	if (record == NULL || !(record->kinds & kinds))
		return false;
	record->kinds &= ~kinds | KEPT_LOSS_ORPHAN;
	if (record->kinds == 0)
		(void)record_free(&record->node, &ls->losses);
	return true;
}

bool
kept_loss_report(struct dfs_leases *ls, const dfs_obj_t *obj)
{
	bool lost = record_report(ls, obj->oid, KEPT_LOSS_OWN | KEPT_LOSS_INSIDE | KEPT_LOSS_ORPHAN);

	if (!S_ISDIR(obj->mode) && record_report(ls, obj->parent_oid, KEPT_LOSS_INSIDE | KEPT_LOSS_ORPHAN))
		lost = true;
	return lost || ls->loss_unrecorded || (obj->kept != NULL && obj->kept->data == KEPT_LOST);
}

bool
dfs_obj_is_lost(dfs_obj_t *obj)
{
	bool lost;

	if (obj->kept == NULL)
		return false;
	kept_lock(obj->dfs->leases);
	lost = obj->kept->data == KEPT_LOST;
	kept_unlock(obj->dfs->leases);
	return lost;
}

bool
dfs_leases_lost_changes(dfs_t *dfs)
{
	bool lost;

	if (dfs->leases == NULL)
		return false;
	kept_lock(dfs->leases);
	lost = dfs->leases->loss_nr > 0;
	kept_unlock(dfs->leases);
	return lost;
}
