/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The truth about copies. A census looks into the storage of every running target, whatever the pool map says about that target,
 * and notes which version of each value is there. For an engine that does not run, its last census stands.
 *
 * A value has *parts*. Part 0 is a replica; of an erasure-coded value it is the record that says which cells are current. The
 * other parts are the cells. A census reads only metadata, so slow disks do not delay it: the tag that is written with each
 * version tells the version of an epoch.
 *
 * A copy is *established* once it was seen on a member of its group that was in service. Other copies may be incomplete or not
 * yet durable, so the system owes nothing for them. Two rules hold for the current version of each value:
 *  - An established copy stays for as long as its target is a member of the group. Only a fault removes it.
 *  - Unless a fault has destroyed a copy, the disks hold enough to read the value.
 */
#include "sim_disaster.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "placement/placement.h"
#include "placement/pool_history.h"
#include "pool/pool_server.h"
#include "rebuild/rebuild_plan.h"
#include "vos/vos.h"

#define PART_MAX  (1 + SIM_EC_DATA_MAX + SIM_RF_MAX)
#define TGT_MAX   (DISASTER_ENGINE_MAX * DISASTER_TGT_MAX)
#define EPOCH_NR  16u
#define PERIOD_NS (10 * SIM_SEC)

/** What one target holds of one part. */
struct copy {
	daos_epoch_t epoch;    /**< as the last census saw it; 0: it saw nothing, or only a piece */
	uint32_t     version;  /**< of that epoch; 0: none */
	uint32_t     maybe_to; /**< the target may hold a version up to this one that a census cannot see */
	uint32_t     established_version;
	bool         is_prepared; /**< a write that is only prepared hides the copy */
};

struct value_census {
	struct copy copies[TGT_MAX][PART_MAX];
	uint32_t    destroyed_to; /**< the newest version of which a fault may have destroyed a copy */
	uint32_t    floor_before; /**< the value's floor when the last census began */
	uint32_t    epoch_next;
	struct {
		daos_epoch_t epoch;
		uint32_t     version;
	} epochs[EPOCH_NR];
};

static struct value_census census[VALUE_NR];
static uint32_t            census_map_version;
static uint64_t            census_ns;
static bool                target_was_seen[TGT_MAX];

static uint32_t
target_nr(void)
{
	return sim.opts.engine_nr * sim.opts.tgt_nr;
}

static uint32_t
part_nr(const struct value *value)
{
	return value->data_nr == 0 ? 1 : 1 + value->width;
}

static bool
is_absent(uint32_t tgt)
{
	return (hosts.partial >> tgt / sim.opts.tgt_nr & hosts.absent_tgts[tgt / sim.opts.tgt_nr] >> tgt % sim.opts.tgt_nr & 1) !=
	       0;
}

/** Only the set of all engines includes the disks that running engines lack. */
static bool
is_among(uint32_t tgt, uint32_t engines)
{
	return (engines >> tgt / sim.opts.tgt_nr & 1) != 0 && (engines == ~0u || !is_absent(tgt));
}

/* ---- looking into a target ---- */

static uint32_t
version_of(const struct value_census *vc, daos_epoch_t epoch)
{
	for (uint32_t i = 0; i < EPOCH_NR && epoch != 0; i++)
		if (vc->epochs[i].epoch == epoch)
			return vc->epochs[i].version;
	return 0;
}

/** The visible records of one akey. */
struct records {
	daos_epoch_t epoch;
	uint64_t     bytes;
	bool         is_array, mixed;
};

static int
records_add(const struct vos_iter_entry *ent, void *arg)
{
	struct records *records = arg;

	if (ent->rsize == 0)
		return 0;
	records->mixed |= records->epoch != 0 && records->epoch != ent->epoch;
	records->epoch = ent->epoch;
	records->bytes += ent->rsize * (records->is_array ? ent->recx.rx_nr : 1);
	return 0;
}

/** Sets @ret_epoch to the epoch of the akey if it has all @bytes of one write, and else to 0. */
MAY_YIELD static int
akey_epoch(struct vos_iter_param *at, const char *akey, bool is_array, uint64_t bytes, daos_epoch_t *ret_epoch)
{
	struct records records = {.is_array = is_array};
	daos_anchor_t  anchor = {0};
	int            rc;

	d_iov_set(&at->akey, (void *)akey, 1);
	rc = vos_iterate(at, is_array ? VOS_ITER_RECX : VOS_ITER_SINGLE, &anchor, records_add, &records);
	*ret_epoch = rc == 0 && !records.mixed && records.bytes == bytes ? records.epoch : 0;
	return rc == -DER_NONEXIST ? 0 : rc;
}

MAY_YIELD static int
tag_learn(struct vos_iter_param *at, struct value_census *vc)
{
	uint32_t     version = 0;
	daos_iod_t   iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(version), .iod_nr = 1};
	d_iov_t      iov;
	d_sg_list_t  sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_epoch_t epoch;
	int          rc = akey_epoch(at, VALUE_AKEY_TAG, false, sizeof(version), &epoch);

	if (rc != 0 || epoch == 0 || version_of(vc, epoch) != 0)
		return rc;
	iod.iod_name = at->akey;
	d_iov_set(&iov, &version, sizeof(version));
	rc = vos_obj_fetch(at->cont, at->oid, epoch, 0, &at->dkey, 1, &iod, &sgl);
	if (rc == -DER_EP_OLD) /* the epoch is aggregated, so the tag has not just been overwritten */
		rc = vos_obj_fetch(at->cont, at->oid, DAOS_EPOCH_MAX, 0, &at->dkey, 1, &iod, &sgl);
	vc->epochs[vc->epoch_next % EPOCH_NR].epoch = epoch;
	vc->epochs[vc->epoch_next++ % EPOCH_NR].version = version;
	return rc;
}

static uint32_t
group_of(const struct value *value, const struct pl_layout *layout)
{
	d_iov_t dkey;

	d_iov_set(&dkey, (void *)&value->dkey, sizeof(value->dkey));
	return pl_dkey_group(pl_dkey_hash(value->oid, &dkey), layout->grp_nr);
}

/** The shard of each value, which does not depend on the map. */
static daos_unit_oid_t value_shards[VALUE_NR];

MAY_YIELD static void
part_look(struct vos_cont *cont, struct value *value, uint32_t part, struct copy *copy)
{
	struct vos_iter_param at = {.cont = cont, .oid = value_shards[value - values], .epoch = DAOS_EPOCH_MAX};
	int                   rc = 0;

	d_iov_set(&at.dkey, &value->dkey, sizeof(value->dkey));
	if (part > 0)
		at.oid = uoid_of_cells(at.oid, part - 1);
	copy->epoch = 0;
	if (cont != NULL)
		rc = akey_epoch(&at, VALUE_AKEY_DATA, value->is_array, part == 0 ? value->bytes : sim_cell_bytes(), &copy->epoch);
	if (rc == 0 && part == 0 && copy->epoch != 0 && version_of(&census[value - values], copy->epoch) == 0)
		rc = tag_learn(&at, &census[value - values]);
	SIM_CHECK(rc == 0 || rc == -DER_INPROGRESS, "%s cannot be looked at: " DF_RC, values_name(value), DP_RC(rc));
	copy->is_prepared = rc == -DER_INPROGRESS;
	copy->maybe_to = copy->is_prepared ? value->issued : 0;
}

MAY_YIELD static int
target_look(void *arg)
{
	const struct sim_engine *se = arg;
	uint32_t                 tgt = se->rank * sim.opts.tgt_nr + dss_self()->dx_tgt_id;
	struct ds_pool_child    *child = is_absent(tgt) ? NULL : ds_pool_child_lookup(sim.pools[0].uuid);
	struct vos_cont         *cont = NULL;
	int                      rc;

	if (child == NULL)
		return 0;
	rc = vos_cont_open(child->spc_vos, values_cont_uuid(), &cont);
	SIM_CHECK(rc == 0 || rc == -DER_NONEXIST, "the container cannot be opened on %s: " DF_RC, se->name, DP_RC(rc));
	for (struct value *value = values; value < values + VALUE_NR; value++)
		for (uint32_t part = 0; part < part_nr(value); part++)
			part_look(rc == 0 ? cont : NULL, value, part, &census[value - values].copies[tgt][part]);
	if (rc == 0)
		vos_cont_close(cont);
	ds_pool_child_put(child);
	target_was_seen[tgt] = true;
	return 0;
}

/* ---- what the census shows ---- */

static bool
copy_may_be_current(const struct copy *copy, uint32_t floor)
{
	return MAX_OF(copy->version, copy->maybe_to) >= floor;
}

static bool
copy_is_established(const struct copy *copy, uint32_t floor)
{
	return copy->established_version >= floor;
}

/** Returns a bit for each part of which @engines have a copy that passes @test. */
static uint32_t
parts_with(const struct value *value, uint32_t engines, bool (*test)(const struct copy *copy, uint32_t floor))
{
	const struct value_census *vc = &census[value - values];
	uint32_t                   parts = 0;

	for (uint32_t tgt = 0; tgt < target_nr(); tgt++)
		for (uint32_t part = 0; part < part_nr(value) && is_among(tgt, engines); part++)
			parts |= (uint32_t)test(&vc->copies[tgt][part], vc->floor_before) << part;
	return parts;
}

static bool
parts_suffice(const struct value *value, uint32_t parts)
{
	return (parts & 1) != 0 && (uint32_t)__builtin_popcount(parts >> 1) >= value->data_nr;
}

bool
census_may_have(const struct value *value, uint32_t engines)
{
	return values_may_be_absent(value) || parts_suffice(value, parts_with(value, engines, copy_may_be_current));
}

bool
census_has(const struct value *value, uint32_t engines)
{
	return !values_may_be_absent(value) && parts_suffice(value, parts_with(value, engines, copy_is_established));
}

static bool
copy_is_current(const struct copy *copy, uint32_t floor)
{
	return copy->version >= floor || copy_is_established(copy, floor);
}

bool
census_has_anywhere(const struct value *value, uint32_t engines)
{
	return !values_may_be_absent(value) && parts_suffice(value, parts_with(value, engines, copy_is_current));
}

bool
census_has_newest(const struct value *value, uint32_t engines)
{
	const struct value_census *vc = &census[value - values];
	uint32_t                   newest = 0, parts = 0;

	for (uint32_t tgt = 0; tgt < target_nr(); tgt++)
		if (is_among(tgt, engines))
			newest = MAX_OF(newest, vc->copies[tgt][0].established_version);
	for (uint32_t tgt = 0; tgt < target_nr(); tgt++)
		for (uint32_t part = 0; part < part_nr(value) && is_among(tgt, engines); part++)
			parts |= (uint32_t)(vc->copies[tgt][part].established_version == newest) << part;
	return census_has(value, engines) && parts_suffice(value, parts);
}

static bool
copy_is_prepared(const struct copy *copy, uint32_t floor)
{
	return copy->is_prepared;
}

bool
census_is_prepared(const struct value *value)
{
	return parts_with(value, hosts_running(), copy_is_prepared) != 0;
}

bool
census_is_redundant(const struct value *value)
{
	uint32_t replica_nr = 0, host_nr = 0;

	for (uint32_t host = 0; host < sim.opts.host_nr; host++) {
		uint32_t parts = parts_with(value, hosts_engines_of(host) & hosts_running(), copy_is_established);

		replica_nr += parts & 1;
		host_nr += parts > 1;
	}
	if (value->data_nr != 0 &&
	    (host_nr < value->width || parts_with(value, hosts_running(), copy_is_established) + 1 != 1u << part_nr(value)))
		return false;
	return replica_nr > sim.opts.redun_fac;
}

void
census_print(const struct value *value)
{
	const struct value_census *vc = &census[value - values];

	if (!sim.opts.verbose)
		return;
	sim_log("%s: versions %u to %u are current; the last census, at %.3f s, found:", values_name(value), value->floor,
		value->issued, census_ns / 1e9);
	for (uint32_t i = 0; i < target_nr() * part_nr(value); i++) {
		uint32_t           tgt = i / part_nr(value), part = i % part_nr(value);
		const struct copy *copy = &vc->copies[tgt][part];

		if (copy->version != 0 || copy->established_version != 0 || copy->maybe_to != 0)
			sim_log("  rank %u target %u: part %u, version %u at epoch %lx, perhaps up to %u, established %u",
				tgt / sim.opts.tgt_nr, tgt % sim.opts.tgt_nr, part, copy->version, (unsigned long)copy->epoch,
				copy->maybe_to, copy->established_version);
	}
	sim_log("  engines: dead %x, destroyed %x, rewound %x, missed writes %x, running %x", hosts.dead, hosts.destroyed,
		hosts.rewound, hosts.missed, hosts_running());
}

/* ---- taking a census ---- */

/** Returns the member of the value's group on @tgt that should hold @part, or NULL. */
static const struct pl_shard *
member_for(const struct value *value, const struct pl_layout *layout, uint32_t tgt, uint32_t part)
{
	const struct pl_shard *group = &layout->shards[group_of(value, layout) * layout->grp_size];

	for (uint32_t slot = 0; slot < layout->grp_size; slot++)
		if (group[slot].tgt_id == tgt && (part == 0 ? group[slot].keeps : slot == part - 1))
			return &group[slot];
	return NULL;
}

/** A write that has failed can take effect after the next one. Its copies then count as those of the version that it covers. */
static uint32_t
version_counted(const struct value *value, daos_epoch_t epoch)
{
	const struct value_census *vc = &census[value - values];
	uint32_t                   version = version_of(vc, epoch);

	for (uint32_t i = 0; i < EPOCH_NR; i++)
		if (vc->epochs[i].version > version && vc->epochs[i].epoch > epoch)
			return version;
	return values_may_come_late(value, version) ? value->floor : version;
}

static void
copy_update(const struct value *value, const struct pl_shard *member, uint32_t tgt, struct copy *copy)
{
	uint32_t version = version_counted(value, copy->epoch);

	if (member == NULL)
		copy->established_version = 0;
	if (!target_was_seen[tgt])
		return;
	copy->version = version;
	if (version == 0 && copy->epoch != 0) /* a cell whose tag no running target has */
		copy->maybe_to = value->issued;
	if (copy->established_version >= value->floor && !copy_may_be_current(copy, value->floor) && !values_may_be_absent(value)) {
		census_print(value);
		sim_fail("%s: the system has deleted the current version %u from rank %u target %u, a member of its group",
			 values_name(value), copy->established_version, member->rank, member->tgt_idx);
	}
	if (copy->maybe_to == 0 && version < copy->established_version)
		copy->established_version = 0;
	if (member != NULL && (member->status & PO_ST_HAS_ALL) != 0)
		copy->established_version = MAX_OF(copy->established_version, version);
}

static struct pl_layout *
layout_of(const struct value *value, const struct pool_map *map)
{
	struct pl_layout *layout;
	int               rc = pl_obj_layout(map, value->oid, &layout);

	SIM_CHECK(rc == 0, "%s has no layout: " DF_RC, values_name(value), DP_RC(rc));
	return layout;
}

static void
shards_init(const struct pool_map *map)
{
	for (uint32_t i = 0; i < VALUE_NR; i++) {
		struct pl_layout *layout = layout_of(&values[i], map);

		value_shards[i] = (daos_unit_oid_t){.id_pub = values[i].oid, .id_shard = group_of(&values[i], layout)};
		free(layout);
	}
}

/** Returns false if the map has changed meanwhile. Data may then have moved behind the census. */
static bool
targets_look(void)
{
	const struct pool_map *map = sim_newest_map();

	census_map_version = pool_map_version(map);
	if (census_ns == 0)
		shards_init(map);
	census_ns = psim_now();
	memset(target_was_seen, 0, sizeof(target_was_seen));
	for (uint32_t i = 0; i < VALUE_NR; i++)
		census[i].floor_before = values[i].floor;
	FOR_EACH_ENGINE(se, hosts_running()) {
		int rc = sim_targets_do(se, target_look, se);

		SIM_CHECK(rc == 0, "%s cannot be looked at: " DF_RC, se->name, DP_RC(rc));
	}
	return pool_map_version(sim_newest_map()) == census_map_version;
}

/** After a power cut the first engines to boot may have no map, or an old one, which tells nothing about membership. */
static bool
map_is_current(void)
{
	return sim_newest_map() != NULL && pool_map_version(sim_newest_map()) >= census_map_version;
}

void
census_take(void)
{
	if (!map_is_current())
		return;
	while (!targets_look())
		;
	for (const struct value *value = values; value < values + VALUE_NR; value++) {
		struct value_census *vc = &census[value - values];
		struct pl_layout    *layout = layout_of(value, sim_newest_map());

		for (uint32_t tgt = 0; tgt < target_nr(); tgt++)
			for (uint32_t part = 0; part < part_nr(value); part++)
				copy_update(value, member_for(value, layout, tgt, part), tgt, &vc->copies[tgt][part]);
		free(layout);
		if (vc->destroyed_to >= vc->floor_before || value->floor != vc->floor_before || census_may_have(value, ~0u))
			continue;
		census_print(value);
		sim_fail("%s: no disk has the current version %u, although no fault has destroyed a copy", values_name(value),
			 value->floor);
	}
}

/** A migration writes to new places. An excluded engine that still has places in the new layouts has missed those writes. */
static void
migration_watch(const struct pool_map *map)
{
	static uint32_t moved_before;
	static bool     was_migrating;

	for (uint32_t i = 0; was_migrating && pool_map_moved(map) != moved_before && i < pool_map_target_nr(map); i++)
		if (pool_map_target(map, i)->status == PO_COMP_ST_DOWN)
			hosts.missed |= 1u << pool_map_target(map, i)->rank;
	moved_before = pool_map_moved(map);
	was_migrating = rebuild_phase_of(map) == REBUILD_PHASE_MIGRATE;
}

void
census_watch(void)
{
	uint32_t in_service = hosts_in_service();

	if (values_are_written())
		hosts.missed |= hosts_living() & ~(hosts_running() & in_service);
	if (!map_is_current())
		return;
	migration_watch(sim_newest_map());
	if (pool_map_version(sim_newest_map()) != census_map_version)
		sim_log("map version %u: engines in service %x%s", pool_map_version(sim_newest_map()), in_service,
			pool_map_is_copying(sim_newest_map()) ? ", data is being copied" : "");
	if (pool_map_version(sim_newest_map()) != census_map_version || psim_now() >= census_ns + PERIOD_NS)
		census_take();
}

/* ---- faults ---- */

void
census_freeze(const struct sim_engine *se)
{
	if (values_are_written())
		hosts.missed |= 1u << se->rank;
	for (const struct value *value = values; value < values + VALUE_NR; value++) {
		struct value_census *vc = &census[value - values];

		if (value->issued == vc->floor_before)
			continue;
		for (uint32_t tgt = se->rank * sim.opts.tgt_nr; tgt < (se->rank + 1) * sim.opts.tgt_nr; tgt++)
			for (uint32_t part = 0; part < part_nr(value); part++)
				vc->copies[tgt][part].maybe_to = value->issued;
	}
}

void
census_destroy(const struct sim_engine *se, bool rewound)
{
	hosts.destroyed |= 1u << se->rank;
	hosts.rewound |= (uint32_t)rewound << se->rank;
	for (const struct value *value = values; value < values + VALUE_NR; value++) {
		struct value_census *vc = &census[value - values];

		for (uint32_t i = 0; i < sim.opts.tgt_nr * part_nr(value); i++) {
			struct copy *copy = &vc->copies[se->rank * sim.opts.tgt_nr + i / part_nr(value)][i % part_nr(value)];

			vc->destroyed_to = MAX_OF(vc->destroyed_to, MAX_OF(copy->version, copy->maybe_to));
			*copy = (struct copy){.maybe_to = rewound ? value->issued : 0};
		}
	}
}
