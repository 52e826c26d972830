/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A target erases the data of groups that have moved to other targets. It erases nothing of a group that lacks full members in
 * service, because that data may be the last that is left. After an accepted loss, it also waits until a copy has reached the
 * group (rebuild_salvage.c), and while that copy lacks a part (rebuild_kept.c).
 */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "base/planted.h"
#include "platform/platform.h"
#include "rebuild/rebuild_target.h"

#define BATCH_NR 256u
#define PAUSE_NS (20 * NSEC_PER_MSEC)
#define PAUSE_NR 50u /* A running job holds up the next one, so the wait for prepared writes is short. */

struct foreign {
	struct ds_pool_child *child;
	daos_unit_oid_t       v[BATCH_NR];
	uint32_t              nr;
	struct rebuild_kept   kept;
};

/** A member of an erasure-coded group may also have cells of a slot that it has left. */
int
rebuild_shard_is_foreign(struct ds_pool_child *child, daos_unit_oid_t oid, bool *ret_is)
{
	struct dtx_group group;
	struct dtx_cells cells;
	int              rc = dtx_group_find(child, oid.id_pub, oid.id_shard, &group);

	*ret_is = false;
	if (rc != 0 || group.salvaged)
		return rc;
	*ret_is = group.full_nr >= MAX_OF(group.data_nr, 1u) &&
		  (!group.member ||
		   (D_PLANTED(D_PLANTED_EMPTIED_FIRST) && (child->spc_pool->sp_tgt_status[child->spc_tgt_idx] & PO_ST_FAILED)));
	if (*ret_is || !uoid_has_cells(oid.id_shard))
		return rc;
	rc = dtx_cells_find(child, oid, &cells);
	*ret_is = rc == 0 && !(cells.own & 1u << uoid_slot(oid.id_shard)) && dtx_cells_check(&cells) == 0;
	return rc;
}

static int
foreign_cb(const struct vos_iter_entry *ent, void *arg)
{
	struct foreign *foreign = arg;
	bool            is;
	int             rc = rebuild_shard_is_foreign(foreign->child, ent->oid, &is);

	if (rc != 0 || !is)
		return rc;
	foreign->v[foreign->nr++] = ent->oid;
	return foreign->nr == BATCH_NR ? 1 : 0;
}

MAY_YIELD static int
cont_clean(struct foreign *foreign, const uuid_t uuid, struct vos_cont *cont, uint32_t version)
{
	struct vos_iter_param param = {.cont = cont, .epoch = DAOS_EPOCH_MAX, .all = true};
	daos_anchor_t         anchor = {0};
	int                   rc = 0;

	while (rc == 0 && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		foreign->nr = 0;
		rc = vos_iterate(&param, VOS_ITER_OBJ, &anchor, foreign_cb, foreign);
		for (uint32_t i = 0; i < foreign->nr && rc == 0; i++) {
			struct vos_surplus all = {.oid = foreign->v[i], .hi = DAOS_EPOCH_MAX};
			bool               keeps;

			rc = rebuild_kept_judge(foreign->child, &foreign->kept, uuid, all.oid, &keeps);
			if (rc == 0 && foreign->child->spc_pool->sp_map_version != version)
				rc = -DER_AGAIN;
			if (rc == 0 && !keeps)
				rc = vos_discard_surplus(cont, &all);
		}
	}
	if (rc == 0)
		rc = vos_cont_wait_durable(cont);
	return rc == -DER_BUSY ? -DER_AGAIN : rc; /* Aggregation is running. */
}

/** A lost range outlasts the records of its object, because it hides those that are outdated. */
MAY_YIELD static int
ranges_clean(struct ds_pool_child *child, uint32_t version)
{
	struct vos_lost_list lost = {0};
	int                  rc = vos_lost_get_all(child->spc_vos, &lost);

	for (size_t i = 0; i < lost.nr && rc == 0; i++) {
		bool is_foreign = false;

		rc = child->spc_pool->sp_map_version == version ? rebuild_shard_is_foreign(child, lost.v[i].oid, &is_foreign)
								: -DER_AGAIN;
		if (rc == 0 && is_foreign)
			rc = vos_lost_set(child->spc_vos, lost.v[i].cont, lost.v[i].oid, &(struct vos_lost_list){0});
	}
	free(lost.v);
	return rc;
}

static int
next_cont_cb(const uuid_t uuid, void *at)
{
	if (uuid_compare(uuid, at) <= 0)
		return 0;
	uuid_copy(at, uuid);
	return 1;
}

int
rebuild_next_cont(struct ds_pool_child *child, uuid_t at, struct vos_cont **ret_cont)
{
	int rc = vos_cont_list(child->spc_vos, next_cont_cb, at);

	*ret_cont = NULL;
	return rc <= 0 ? rc : vos_cont_open(child->spc_vos, at, ret_cont);
}

MAY_YIELD int
rebuild_clean(struct ds_pool_child *child, uint64_t *ret_kept_nr)
{
	struct foreign  *foreign = calloc(1, sizeof(*foreign));
	uint32_t         version = child->spc_pool->sp_map_version;
	uuid_t           at = {0};
	struct vos_cont *cont;
	int              rc = foreign == NULL ? -DER_NOMEM : 0;

	while (rc == 0 && (rc = rebuild_next_cont(child, at, &cont)) == 0 && cont != NULL) {
		foreign->child = child;
		rc = cont_clean(foreign, at, cont, version);
		vos_cont_close(cont);
	}
	*ret_kept_nr = foreign == NULL ? 0 : foreign->kept.nr;
	free(foreign);
	return rc != 0 || *ret_kept_nr > 0 ? rc : ranges_clean(child, version); /* A kept shard needs its ranges. */
}

/* ---- writes that were prepared before the data moved ---- */

struct prepared_search {
	struct ds_pool_child *child;
	daos_epoch_t          limit;
	daos_epoch_t          newest; /**< The newest write up to @limit that has cells, or 0. */
};

/** A group that lacks members may be unable to decide its writes. The cleaning runs again when those members return. */
static int
prepared_cb(const uuid_t cont, const struct dtx_id *id, daos_epoch_t epoch, daos_unit_oid_t oid, void *arg)
{
	struct prepared_search *search = arg;
	struct dtx_group        group;
	int                     rc;

	if (epoch > search->limit || !uoid_has_cells(oid.id_shard))
		return 0;
	rc = dtx_group_find(search->child, oid.id_pub, oid.id_shard, &group);
	if (rc == 0 && group.leader.rank != CRT_NO_RANK && group.full_nr + group.full >= group.data_nr)
		search->newest = MAX_OF(search->newest, epoch);
	return rc;
}

/** Waits for the outcome of the writes of cells that are prepared now. Later writes follow the present map. */
MAY_YIELD static int
prepared_cells_await(struct ds_pool_child *child)
{
	daos_epoch_t limit = DAOS_EPOCH_MAX;

	for (uint32_t i = 0; i < PAUSE_NR; i++) {
		struct prepared_search search = {.child = child, .limit = limit};
		int                    rc = vos_pool_prepared_list(child->spc_vos, prepared_cb, &search);

		if (rc != 0 || search.newest == 0)
			return rc;
		limit = search.newest;
		ult_sleep_ns(PAUSE_NS);
	}
	return -DER_AGAIN;
}

/*
 * A target can stop being a replica member of an erasure-coded group, and keep its cells. dtx_target_ready() must not drop its
 * prepared writes then. Their commit also stores keys and extents, which would bring an erased shard back.
 */
MAY_YIELD int
rebuild_clean_finally(struct ds_pool_child *child, uint64_t *ret_kept_nr)
{
	int wait_rc = prepared_cells_await(child);
	int rc = rebuild_clean(child, ret_kept_nr); /* A commit may be waiting for this space. */

	return rc != 0 ? rc : wait_rc;
}
