/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The space that the copies of a rollback take on each target, compared with what is free there. It is an upper estimate:
 * compression is not counted, nor is the space that the punches free.
 */
#include <daos/object.h>
#include <stdio.h>

#include "control/daos/daos_grow.h"
#include "control/daos/daos_rollback.h"

#define BLOCK_BYTES    4096u /**< smaller values are stored with the metadata */
#define METADATA_BYTES 512u  /**< of an update, besides its keys */
#define CHECKSUM_SHARE 128u  /**< metadata for checksums and further extents: one part in so many of the data */

struct space_need {
	uint64_t metadata_bytes;
	uint64_t small_bytes; /**< of values that move to the data tier when the metadata tier is full */
	uint64_t data_bytes;
};

struct target_need {
	d_rank_t          rank;
	uint32_t          target;
	struct space_need need;
};

struct estimate {
	struct target_need *v; /**< sorted by rank and target */
	size_t              nr, capacity;
	uint64_t            cell_bytes; /**< of the container's erasure code; 0: not known */
};

/** An open object, and how its groups store a value. */
struct placed_object {
	daos_handle_t           oh;
	struct daos_obj_layout *layout;
	unsigned                data_nr, parity_nr; /**< 0: no erasure code */
};

static int
by_target(const void *a, const void *b)
{
	const struct target_need *x = a, *y = b;

	if (x->rank != y->rank)
		return x->rank < y->rank ? -1 : 1;
	return (x->target > y->target) - (x->target < y->target);
}

/** NULL: out of memory */
static struct space_need *
need_of_target(struct estimate *e, d_rank_t rank, uint32_t target)
{
	struct target_need  key = {.rank = rank, .target = target};
	struct target_need *found = e->nr == 0 ? NULL : bsearch(&key, e->v, e->nr, sizeof(key), by_target);

	if (found != NULL)
		return &found->need;
	if (LIST_MAKE_ROOM(e) != 0)
		return NULL;
	e->v[e->nr++] = key;
	qsort(e->v, e->nr, sizeof(key), by_target);
	return need_of_target(e, rank, target);
}

static void
need_add_value(struct space_need *need, const struct rollback_step *step, uint64_t bytes)
{
	need->metadata_bytes += METADATA_BYTES + step->dkey.iov_len + step->akey.iov_len + bytes / CHECKSUM_SHARE;
	if (bytes < BLOCK_BYTES)
		need->small_bytes += bytes;
	else
		need->data_bytes += align_up(bytes, (uint64_t)BLOCK_BYTES);
}

/** The bytes of a copy that are erasure-coded: its full stripes. The rest is replicated. */
static uint64_t
coded_bytes_of(const struct estimate *e, const struct placed_object *obj, const struct rollback_step *step)
{
	uint64_t stripe_nr, first, end;

	if (obj->data_nr == 0 || e->cell_bytes == 0 || step->kind == STEP_COPY_SINGLE)
		return 0;
	stripe_nr = obj->data_nr * MAX_OF(e->cell_bytes / step->rec_bytes, 1u);
	first = step->recx.rx_idx / stripe_nr + (step->recx.rx_idx % stripe_nr != 0);
	end = (step->recx.rx_idx + step->recx.rx_nr) / stripe_nr;
	return end > first ? (end - first) * stripe_nr * step->rec_bytes : 0;
}

static int
charge_group(struct estimate *e, const struct placed_object *obj, uint32_t group, const struct rollback_step *step)
{
	const struct daos_obj_shard *members = obj->layout->ol_shards[group];
	uint32_t                     replica_nr = obj->data_nr == 0 ? members->os_replica_nr : obj->parity_nr + 1;
	uint64_t                     coded_bytes = coded_bytes_of(e, obj, step);

	for (uint32_t i = 0; i < members->os_replica_nr; i++) {
		struct space_need *need = need_of_target(e, members->os_shard_loc[i].sd_rank, members->os_shard_loc[i].sd_tgt_idx);

		if (need == NULL)
			return -DER_NOMEM;
		if (i < replica_nr)
			need_add_value(need, step, step->recx.rx_nr * step->rec_bytes - coded_bytes);
		if (coded_bytes > 0)
			need_add_value(need, step, coded_bytes / obj->data_nr);
	}
	return 0;
}

/** An anchor names the group of its dkey. A dkey that is too long for an anchor is charged to all groups. */
static int
charge_step(struct estimate *e, const struct placed_object *obj, struct rollback_step *step)
{
	daos_anchor_t anchor;
	int           rc = daos_obj_key2anchor(obj->oh, DAOS_TX_NONE, &step->dkey, NULL, &anchor, NULL);

	if (rc == 0)
		return anchor.da_shard < obj->layout->ol_nr ? charge_group(e, obj, anchor.da_shard, step) : -DER_STALE;
	if (rc != -DER_KEY2BIG)
		return rc;
	rc = 0;
	for (uint32_t group = 0; rc == 0 && group < obj->layout->ol_nr; group++)
		rc = charge_group(e, obj, group, step);
	return rc;
}

/** All steps from *@idx on that are of one object. */
static int
charge_object(struct estimate *e, const struct rollback_plan *plan, size_t *idx)
{
	daos_obj_id_t        oid = plan->v[*idx].oid;
	struct placed_object obj = {0};
	char class[MAX_OBJ_CLASS_NAME_LEN] = "";
	int rc = daos_obj_open(plan->coh, oid, DAOS_OO_RO, &obj.oh, NULL);

	if (rc != 0)
		return rc;
	/* NOLINTNEXTLINE(cert-err34-c): the library wrote the name */
	if (daos_oclass_id2name(daos_obj_id2class(oid), class) != 0 || sscanf(class, "EC_%uP%u", &obj.data_nr, &obj.parity_nr) != 2)
		obj.data_nr = 0;
	rc = daos_obj_layout_get(plan->coh, oid, &obj.layout);
	for (; rc == 0 && *idx < plan->nr && plan->v[*idx].oid.hi == oid.hi && plan->v[*idx].oid.lo == oid.lo; (*idx)++)
		if (rollback_step_copies(&plan->v[*idx]))
			rc = charge_step(e, &obj, &plan->v[*idx]);
	(void)daos_obj_layout_free(obj.layout);
	(void)daos_obj_close(obj.oh, NULL);
	return rc;
}

/** What updates may still use of a tier. */
static uint64_t
usable_bytes(const struct daos_space *space, int tier, uint64_t reserve_pct)
{
	return space->s_free[tier] - MIN_OF(space->s_free[tier], space->s_total[tier] / 100 * reserve_pct);
}

static void
note_shortage(struct rollback_shortage *worst, const struct target_need *t, const char *tier, uint64_t needed, uint64_t usable)
{
	if (needed > usable && needed - usable > worst->needed_bytes - worst->free_bytes)
		*worst = (struct rollback_shortage){t->rank, t->target, tier, needed, usable};
}

static int
check_target(daos_handle_t poh, const struct target_need *t, uint64_t reserve_pct, struct rollback_shortage *worst)
{
	daos_target_info_t info = {0};
	struct space_need  need = t->need;
	uint64_t           metadata_free, metadata_left;
	int                rc = daos_pool_query_target(poh, t->target, t->rank, &info, NULL);

	if (rc != 0 || info.ta_space.s_total[DAOS_MEDIA_SCM] == 0) /* an excluded target gets no writes */
		return rc;
	metadata_free = usable_bytes(&info.ta_space, DAOS_MEDIA_SCM, reserve_pct);
	metadata_left = metadata_free - MIN_OF(metadata_free, need.metadata_bytes);
	if (info.ta_space.s_total[DAOS_MEDIA_NVME] == 0) {
		need.metadata_bytes += need.small_bytes + need.data_bytes;
		need.data_bytes = 0;
	} else if (need.small_bytes > metadata_left) {
		need.data_bytes += need.small_bytes - metadata_left;
	}
	note_shortage(worst, t, "metadata", need.metadata_bytes, metadata_free);
	note_shortage(worst, t, "data", need.data_bytes, usable_bytes(&info.ta_space, DAOS_MEDIA_NVME, reserve_pct));
	return 0;
}

int
rollback_check_space(daos_handle_t poh, const struct rollback_plan *plan, struct rollback_shortage *ret_shortage)
{
	struct daos_prop_entry cell = {.dpe_type = DAOS_PROP_CO_EC_CELL_SZ}, reserve = {.dpe_type = DAOS_PROP_PO_SPACE_RB};
	struct estimate        e = {0};
	int                    rc = daos_pool_query(poh, NULL, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &reserve}, NULL);

	*ret_shortage = (struct rollback_shortage){0};
	if (daos_cont_query(plan->coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &cell}, NULL) == 0)
		e.cell_bytes = cell.dpe_val;
	for (size_t i = 0; rc == 0 && i < plan->nr;)
		rc = charge_object(&e, plan, &i);
	for (size_t i = 0; rc == 0 && i < e.nr; i++)
		rc = check_target(poh, &e.v[i], reserve.dpe_val, ret_shortage);
	free(e.v);
	return rc == 0 && ret_shortage->tier != NULL ? -DER_NOSPACE : rc;
}
