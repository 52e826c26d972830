/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Remembers which files and directories lost changes when a batch was dropped, so that fsync can report it. A record outlives the
 * lease and the open object: a program may open the file again later and only then call fsync.
 */
#include "dfs/writeback/wb_cache.h"

struct loss_record {
	struct d_hash_node node; /* in wb_cache.losses */
	daos_obj_id_t      oid;
	unsigned           kinds; /* set of enum wb_loss, never empty */
};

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
}

void
wb_losses_fini(struct wb_cache *wb)
{
	(void)d_hash_foreach(&wb->losses, record_free, &wb->losses);
	d_hash_fini(&wb->losses);
}

void
wb_loss_record(struct wb_cache *wb, daos_obj_id_t oid, unsigned kinds)
{
	struct loss_record *record = record_find(wb, oid);

	wb->loss_nr++;
	if (record != NULL) {
		record->kinds |= kinds;
		return;
	}
	record = malloc(sizeof(*record));
	if (record != NULL)
		*record = (struct loss_record){.oid = oid, .kinds = kinds};
	if (record == NULL || d_hash_insert(&wb->losses, &record->node, &record->oid, sizeof(record->oid)) != 0) {
		D_ERROR("no memory to record which files lost changes: every fsync fails until the next mount\n");
		wb->loss_unrecorded = true;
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
	if (record->kinds == 0)
		(void)record_free(&record->node, &wb->losses);
	return true;
}

bool
wb_loss_report(struct wb_cache *wb, const dfs_obj_t *obj)
{
	bool lost = record_report(wb, obj->oid, WB_LOSS_OWN | WB_LOSS_INSIDE | WB_LOSS_ORPHAN);

	if (!S_ISDIR(obj->mode) && record_report(wb, obj->parent_oid, WB_LOSS_INSIDE | WB_LOSS_ORPHAN))
		lost = true;
	return lost || wb->loss_unrecorded || (obj->wb_file != NULL && obj->wb_file->data == WB_DATA_LOST);
}

/** The files below a lost directory are marked only when their lease has ended. Until then, this finds them. */
static bool
is_below_orphan(const struct wb_name *name)
{
	for (; name != NULL; name = name->dir->entry)
		if (name->dir->state == WB_DIR_ORPHANED)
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
	lost = obj->wb_file->data == WB_DATA_LOST || is_below_orphan(obj->wb_file->name);
	wb_unlock(obj->dfs->wb);
	return lost;
}

MAY_YIELD bool
dfs_leases_lost_changes(dfs_t *dfs)
{
	bool lost;

	if (dfs->wb == NULL)
		return false;
	wb_lock(dfs->wb);
	lost = dfs->wb->loss_nr > 0;
	wb_unlock(dfs->wb);
	return lost;
}
