/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * In the end all members of a redundancy group hold the same. Each target tells a hash of what it shows of every object that is
 * stored several times: keys, single values, and the bytes of arrays. How extents are cut, and which versions
 * are left, may differ. Of an erasure-coded group the keepers are compared so, and where its members have cells of which epochs.
 */
#include "sim_disaster.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "base/crc32c.h"
#include "base/log.h"
#include "container/cont_server.h"
#include "placement/pl_class.h"
#include "placement/placement.h"
#include "pool/pool_internal.h"
#include "vos/vos_sealed.h"

#define HELD_MAX      65536u
#define SETTLE_NS_MAX (120 * SIM_SEC)
#define LOOK_NS       (5 * SIM_SEC)
#define DIFFER_NR     5 /**< looks at members that differ, before they count */

/** What a target holds of an object. */
struct held {
	uuid_t          cont;
	daos_unit_oid_t oid;
	uint32_t        rank, tgt;
	uint64_t        hash;   /**< 0: nothing shows */
	bool            unread; /**< a fault of the disk is in the way */
};
static struct {
	struct held *v;
	uint32_t     nr;
	bool         unsettled;    /**< something is prepared, or a target knows no map */
	uint32_t     destroyed_nr; /**< containers at targets that should not be there */
} all;

/** A shard that is being looked at. */
struct look {
	struct vos_cont *cont;
	struct held     *held;
};

/* ---- one entry after the other, so that others can be looked at in between ---- */

struct entry {
	struct vos_iter_entry ent;
	char                  key[1024];
	bool                  found;
};

static int
entry_take(const struct vos_iter_entry *ent, void *arg)
{
	struct entry *to = arg;

	to->ent = *ent;
	to->found = true;
	SIM_CHECK(ent->key.iov_len <= sizeof(to->key), "a key of %zu bytes", ent->key.iov_len);
	if (ent->key.iov_len > 0)
		memcpy(to->key, ent->key.iov_buf, ent->key.iov_len);
	d_iov_set(&to->ent.key, to->key, ent->key.iov_len);
	return 1;
}

static MAY_YIELD bool
entry_next(const struct vos_iter_param *param, enum vos_iter_type type, daos_anchor_t *anchor, struct entry *ret)
{
	int rc;

	ret->found = false;
	if (anchor->da_type == DAOS_ANCHOR_TYPE_EOF)
		return false;
	rc = vos_iterate(param, type, anchor, entry_take, ret);
	SIM_CHECK(rc == 0 || rc == -DER_NONEXIST || rc == -DER_INPROGRESS, "a shard cannot be listed: " DF_RC, DP_RC(rc));
	all.unsettled = all.unsettled || rc == -DER_INPROGRESS;
	return ret->found;
}

/* ---- hashes ---- */

static uint32_t
key_crc(uint32_t crc, const daos_key_t *key)
{
	crc = d_crc32c(crc, &key->iov_len, sizeof(key->iov_len));
	return d_crc32c(crc, key->iov_buf, key->iov_len);
}

/** Of a parcel that is compressed, or a note: it verifies, and its payload stands for each record. */
static MAY_YIELD int
seal_crc(struct look *look, const struct vos_iter_param *at, const daos_iod_t *iod, uint32_t *crc)
{
	struct vos_io *io;
	int            rc = vos_fetch_begin(look->cont, at->oid, at->epoch, VOS_FETCH_SEALED, &at->dkey, 1, iod, &io);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < vos_io_piece_nr(io) && rc == 0; i++) {
		struct vos_sealed_piece piece = vos_io_piece(io, i);
		uint32_t                sum = d_crc32c(0, piece.payload, piece.seal->stored_bytes);

		rc = seal_verify(piece.seal, piece.payload, seal_key_sum(&at->dkey), seal_key_sum(&at->akey));
		for (uint64_t j = 0; j < piece.nr; j++)
			*crc = d_crc32c(*crc, &sum, sizeof(sum));
	}
	vos_fetch_end(io);
	return rc;
}

/** Add the bytes of a value, or of an extent. */
static MAY_YIELD uint32_t
bytes_crc(struct look *look, const struct vos_iter_param *at, const struct vos_iter_entry *ent, bool is_array, uint32_t crc)
{
	daos_recx_t recx = ent->recx;
	size_t      bytes = ent->rsize * (is_array ? recx.rx_nr : 1);
	daos_iod_t  iod = {.iod_name = at->akey,
			   .iod_type = is_array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
			   .iod_size = ent->rsize,
			   .iod_nr = 1,
			   .iod_recxs = is_array ? &recx : NULL};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	void       *buf = malloc(bytes + 1);
	int         rc;

	SIM_CHECK(buf != NULL, "no memory to compare members");
	d_iov_set(&iov, buf, bytes);
	rc = vos_obj_fetch(look->cont, at->oid, at->epoch, 0, &at->dkey, 1, &iod, &sgl);
	if (rc == -DER_NOTSUPPORTED) {
		bytes = 0;
		rc = seal_crc(look, at, &iod, &crc);
	}
	all.unsettled = all.unsettled || rc == -DER_INPROGRESS;
	SIM_CHECK(rc == 0 || rc == -DER_INPROGRESS || sim_fault_rots(rc) || sim_fault_excuses(rc, 0),
		  "a value cannot be read: " DF_RC, DP_RC(rc));
	look->held->unread |= rc != 0;
	crc = rc == 0 && !uoid_has_cells(at->oid.id_shard) ? d_crc32c(crc, buf, bytes) : crc;
	free(buf);
	return crc;
}

/** In place of bytes that differ, or are elsewhere; a record at a time, for extents may be cut anywhere. */
static uint32_t
epoch_crc(const struct vos_iter_entry *ent, bool is_array, uint32_t crc)
{
	for (uint64_t i = 0; i < (is_array ? ent->recx.rx_nr : 1); i++)
		crc = d_crc32c(crc, &ent->epoch, sizeof(ent->epoch));
	return crc;
}

static MAY_YIELD uint32_t
akey_crc(struct look *look, const struct vos_iter_param *at, bool is_array)
{
	daos_anchor_t anchor = {0};
	uint64_t      end = UINT64_MAX;
	uint32_t      crc = key_crc(is_array, &at->akey);
	uint32_t      epochs = 0; /* A sum of its own, so that it does not matter where a stub is cut. */
	struct entry *e = malloc(sizeof(*e));

	while (entry_next(at, is_array ? VOS_ITER_RECX : VOS_ITER_SINGLE, &anchor, e)) {
		if (e->ent.rsize == 0)
			continue;
		if (is_array && e->ent.recx.rx_idx != end) /* where one extent follows another does not matter */
			crc = d_crc32c(crc, &e->ent.recx.rx_idx, sizeof(e->ent.recx.rx_idx));
		end = e->ent.recx.rx_idx + e->ent.recx.rx_nr;
		if (e->ent.code != 0 || e->ent.note != NULL || uoid_has_cells(at->oid.id_shard))
			epochs = epoch_crc(&e->ent, is_array, epochs);
		if (e->ent.code == 0)
			crc = bytes_crc(look, at, &e->ent, is_array, crc);
	}
	free(e);
	return d_crc32c(crc, &epochs, sizeof(epochs));
}

static void
key_log(const struct look *look, const struct vos_iter_param *at, daos_epoch_t epoch, uint64_t hash)
{
	char text[64] = "";

	for (size_t i = 0; i < at->dkey.iov_len && i < 16; i++)
		sprintf(text + 2 * i, "%02x", ((unsigned char *)at->dkey.iov_buf)[i]);
	sim_log("rank %u target %u: object " DF_UOID " dkey %s akey %.*s changed at %lu: %08lx", look->held->rank, look->held->tgt,
		DP_UOID(at->oid), text, (int)at->akey.iov_len, (char *)at->akey.iov_buf, (unsigned long)epoch, (unsigned long)hash);
}

/** Keys come in any order. */
static MAY_YIELD uint64_t
dkey_hash(struct look *look, struct vos_iter_param *at)
{
	daos_anchor_t anchor = {0};
	uint64_t      hash = 0, one;
	struct entry *e = malloc(sizeof(*e));

	while (entry_next(at, VOS_ITER_AKEY, &anchor, e)) {
		at->akey = e->ent.key;
		one = akey_crc(look, at, e->ent.is_array);
		one = (one << 32 | key_crc(one, &at->dkey)) * 0x9e3779b97f4a7c15ULL;
		key_log(look, at, e->ent.epoch, one);
		hash += one;
	}
	at->akey = (daos_key_t){0};
	free(e);
	return hash;
}

static MAY_YIELD void
obj_look(struct look *look)
{
	struct vos_iter_param at = {.cont = look->cont, .oid = look->held->oid, .epoch = DAOS_EPOCH_MAX};
	daos_anchor_t         anchor = {0};
	struct entry         *e = malloc(sizeof(*e));

	while (entry_next(&at, VOS_ITER_DKEY, &anchor, e)) {
		at.dkey = e->ent.key;
		look->held->hash += dkey_hash(look, &at);
	}
	free(e);
}

/* ---- a target ---- */

static MAY_YIELD void
cont_look(struct vos_cont *cont, const uuid_t uuid)
{
	struct vos_iter_param param = {.cont = cont, .epoch = DAOS_EPOCH_MAX};
	daos_anchor_t         anchor = {0};
	struct entry         *e = malloc(sizeof(*e));

	while (entry_next(&param, VOS_ITER_OBJ, &anchor, e)) {
		struct look     look = {.cont = cont, .held = &all.v[all.nr]};
		struct pl_class cls;

		SIM_CHECK(pl_class_find(daos_obj_id2class(e->ent.oid.id_pub), &cls) == 0, "an object of no class");
		SIM_CHECK(++all.nr < HELD_MAX, "more objects than can be compared");
		*look.held = (struct held){
			.oid = e->ent.oid, .rank = crt_rank_self(dss_crt(dss_engine())), .tgt = dss_self()->dx_tgt_id};
		uuid_copy(look.held->cont, uuid);
		if (cls.grp_size > 1)
			obj_look(&look);
	}
	free(e);
}

struct conts {
	uuid_t   v[64];
	uint32_t nr;
};

static int
cont_take(const uuid_t uuid, void *arg)
{
	struct conts *conts = arg;

	SIM_CHECK(conts->nr < ARRAY_NR(conts->v), "more containers than can be compared");
	uuid_copy(conts->v[conts->nr++], uuid);
	return 0;
}

/** What a target shows depends on the container's rollbacks. It keeps them once it has heard of them. */
MAY_YIELD static void
rollbacks_learn(struct ds_pool_child *child, const uuid_t cont)
{
	struct ds_cont_hdl *hdl;
	int                 rc = ds_cont_hdl_informed(child->spc_pool->sp_uuid, cont, &hdl);

	if (rc == 0)
		ds_cont_hdl_put(hdl);
	all.unsettled |= rc == -DER_AGAIN;
}

static MAY_YIELD int
target_look(void *arg)
{
	struct ds_pool_child *child = ds_pool_child_lookup(sim.pools[0].uuid);
	struct conts          conts = {.nr = 0};
	struct vos_cont      *cont;
	int                   rc;

	(void)arg;
	if (child == NULL || vos_pool_prepared_nr(child->spc_vos) > 0) {
		sim_log("rank %u target %u: %lu changes are prepared", crt_rank_self(dss_crt(dss_engine())), dss_self()->dx_tgt_id,
			child == NULL ? 0ul : (unsigned long)vos_pool_prepared_nr(child->spc_vos));
		all.unsettled = true;
	}
	if (child == NULL)
		return 0;
	rc = vos_cont_list(child->spc_vos, cont_take, &conts);
	for (uint32_t i = 0; rc == 0 && i < conts.nr; i++) {
		if (sim_rot_was_destroyed(conts.v[i])) { /* An old image of a disk brings it back, with its corrupt blocks. */
			all.destroyed_nr++;
			continue;
		}
		if (sim.healing && sim_life_was_destroyed(conts.v[i]))
			all.destroyed_nr++;
		if (sim.opts.work_mask & SIM_WORK_PAST)
			rollbacks_learn(child, conts.v[i]);
		if (vos_cont_open(child->spc_vos, conts.v[i], &cont) != 0)
			continue;
		cont_look(cont, conts.v[i]);
		vos_cont_close(cont);
	}
	ds_pool_child_put(child);
	return rc;
}

/* ---- all of them ---- */

static int
held_cmp(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct held, hash));
}

static struct held
held_of(const struct held *one, const struct pl_shard *shards, uint32_t slot)
{
	const struct pl_shard *shard = &shards[slot];
	struct held            key = *one, *found;

	if (uoid_has_cells(one->oid.id_shard))
		key.oid = uoid_of_cells(one->oid, slot);
	key.unread = false;
	key.rank = shard->rank;
	key.tgt = shard->tgt_idx;
	key.hash = 0;
	found = bsearch(&key, all.v, all.nr, sizeof(key), held_cmp);
	return found == NULL ? key : *found;
}

/** Is it where the pool's map has it? Else nobody reads it, and it takes space. */
static bool
is_at_its_place(const struct pool_map *map, const struct held *one)
{
	struct pl_layout *lo;
	bool              is = false;

	SIM_CHECK(pl_obj_layout(map, one->oid.id_pub, &lo) == 0, "object " DF_UOID " has no place", DP_UOID(one->oid));
	for (uint32_t i = 0; i < lo->grp_size && uoid_grp(one->oid.id_shard) < lo->grp_nr; i++) {
		const struct pl_shard *shard = &lo->shards[uoid_grp(one->oid.id_shard) * lo->grp_size + i];

		if (uoid_has_cells(one->oid.id_shard) ? i == uoid_slot(one->oid.id_shard) : shard->keeps)
			is = is || (shard->rank == one->rank && shard->tgt_idx == one->tgt);
	}
	free(lo);
	return is;
}

/** One that is not; NULL: all are. */
static const struct held *
left_behind(void)
{
	for (uint32_t i = 0; i < all.nr; i++)
		if (!is_at_its_place(sim_newest_map(), &all.v[i]))
			return &all.v[i];
	return NULL;
}

/** Has the object only one member, which has lost it with a disk? */
static bool
is_lost_with_disk(const struct pool_map *map, daos_unit_oid_t oid)
{
	uint32_t          grp = uoid_grp(oid.id_shard);
	struct pl_layout *lo;
	bool              is;

	SIM_CHECK(pl_obj_layout(map, oid.id_pub, &lo) == 0, "object " DF_UOID " has no place", DP_UOID(oid));
	is = lo->grp_size == 1 && grp < lo->grp_nr && pl_group_state(lo, grp) == PL_GROUP_LOST &&
	     sim.engines[lo->shards[grp].rank].lost_nr > 0;
	free(lo);
	return is;
}

/** A target must keep its old copy of a lost group until the loss is accepted. Afterwards, the copy has no excuse. */
static void
old_copy_release(const struct held *left)
{
	if (is_lost_with_disk(sim_newest_map(), left->oid))
		sim_log("the administrator accepts the loss of object " DF_UOID ", which has an old copy: %d", DP_UOID(left->oid),
			judge_ask_to_accept(&sim.engines[left->rank]));
}

static uint32_t
ranks_in_service(const struct pool_map *map)
{
	uint32_t nr = 0;

	for (uint32_t rank = 0; rank < sim.opts.engine_nr; rank++) {
		bool serves = false;

		for (uint32_t i = 0; i < pool_map_target_nr(map); i++)
			serves |= pool_map_target(map, i)->rank == rank && (pool_map_target(map, i)->status & PO_ST_FAILED) == 0;
		nr += serves;
	}
	return nr;
}

/** @one against all full members of its group that could be looked at. */
static bool
group_is_equal(const struct pool_map *map, const struct held *one, bool must)
{
	struct pl_layout *lo;
	int               rc = pl_obj_layout(map, one->oid.id_pub, &lo);
	bool              equal = true;

	SIM_CHECK(rc == 0 && uoid_grp(one->oid.id_shard) < lo->grp_nr, "object " DF_UOID " has no place: " DF_RC, DP_UOID(one->oid),
		  DP_RC(rc));
	for (uint32_t i = 0; i < lo->grp_size && equal; i++) {
		const struct pl_shard *shards = &lo->shards[uoid_grp(one->oid.id_shard) * lo->grp_size];
		const struct pl_shard *leader = pl_group_leader(lo, uoid_grp(one->oid.id_shard));
		struct held            a = held_of(one, shards, leader == NULL ? 0 : leader - shards);
		struct held            b = held_of(one, shards, i);

		if (lo->data_nr != 0 && !(uoid_has_cells(one->oid.id_shard) ? pl_shard_has_cells(lo, &shards[i]) : shards[i].keeps))
			continue;
		if ((shards[i].status & PO_ST_FAILED) != 0 &&
		    (sim.opts.scenario != SIM_SCENARIO_NONE || ranks_in_service(map) < lo->grp_size))
			continue; /* its host is dead, and no other host can take its place */
		equal = a.hash == b.hash || a.unread || b.unread;
		SIM_CHECK(equal || !must,
			  "members of a group differ: container " DF_UUID " object " DF_UOID
			  " at rank %u target %u: %016lx, at rank %u target %u: %016lx",
			  DP_UUID(one->cont), DP_UOID(one->oid), a.rank, a.tgt, (unsigned long)a.hash, b.rank, b.tgt,
			  (unsigned long)b.hash);
	}
	free(lo);
	return equal;
}

static bool
all_are_equal(const struct pool_map *map, bool must)
{
	for (uint32_t i = 0; i < all.nr; i++) {
		if (uoid_has_cells(all.v[i].oid.id_shard) && values_lack_cells(all.v[i].oid.id_pub))
			continue;
		if (!group_is_equal(map, &all.v[i], must))
			return false;
	}
	return true;
}

/** Can all other shards of cells of its group be read? */
static bool
is_only_unread(const struct held *one)
{
	for (const struct held *other = all.v; other < all.v + all.nr; other++)
		if (other != one && other->unread && uuid_compare(other->cont, one->cont) == 0 &&
		    memcmp(&other->oid.id_pub, &one->oid.id_pub, sizeof(one->oid.id_pub)) == 0 &&
		    uoid_has_cells(other->oid.id_shard) && uoid_grp(other->oid.id_shard) == uoid_grp(one->oid.id_shard))
			return false;
	return true;
}

/** A copy that cannot be read though another one can; NULL: there is none. Copies are neighbours in the list. */
static const struct held *
unmended(void)
{
	for (uint32_t i = 0; i < all.nr; i++)
		if (all.v[i].unread && uoid_has_cells(all.v[i].oid.id_shard) && is_only_unread(&all.v[i]))
			return &all.v[i];
	for (uint32_t i = 1; i < all.nr; i++)
		if (memcmp(&all.v[i - 1], &all.v[i], offsetof(struct held, rank)) == 0 && all.v[i - 1].unread != all.v[i].unread)
			return all.v[i].unread ? &all.v[i] : &all.v[i - 1];
	return NULL;
}

static uint32_t
newest_map_version(void)
{
	const struct pool_map *map = sim_newest_map();

	return map == NULL ? 0 : pool_map_version(map);
}

/** Collects what the running engines hold. That takes time, so the result is unsettled if the pool's map has changed meanwhile. */
static void
look_around(void)
{
	uint32_t version = newest_map_version();

	all.nr = all.destroyed_nr = 0;
	all.unsettled = false;
	for (uint32_t i = 0; i < sim.opts.engine_nr && !all.unsettled; i++) {
		int rc = sim_targets_do(&sim.engines[i], target_look, NULL);

		SIM_CHECK(rc == 0 || rc == -DER_UNREACH, "%s cannot be looked at: " DF_RC, sim.engines[i].name, DP_RC(rc));
	}
	all.unsettled |= newest_map_version() != version;
	qsort(all.v, all.nr, sizeof(*all.v), held_cmp);
}

void
sim_equal_verify(bool (*is_whole)(void))
{
	uint64_t until = psim_now() + SETTLE_NS_MAX;

	if (sim.opts.redun_fac == 0 || sim_fault_ruins())
		return;
	if (all.v == NULL)
		all.v = psim_world_alloc(HELD_MAX * sizeof(*all.v));
	for (look_around(); all.unsettled || !is_whole() || left_behind() != NULL; look_around()) {
		const struct held *left = all.unsettled || !is_whole() ? NULL : left_behind();

		SIM_CHECK(psim_now() < until || left == NULL,
			  "object " DF_UOID " is still at rank %u target %u, where it does not belong", DP_UOID(left->oid),
			  left->rank, left->tgt);
		SIM_CHECK(psim_now() < until, "%lu s later %s", (unsigned long)(SETTLE_NS_MAX / SIM_SEC),
			  is_whole() ? "changes are prepared still" : "a target is out of service still");
		if (left != NULL)
			old_copy_release(left);
		psim_sleep_ns(SIM_SEC);
	}
	for (; all.destroyed_nr > 0; look_around()) {
		SIM_CHECK(psim_now() < until, "targets still have %u parts of containers that were destroyed", all.destroyed_nr);
		psim_sleep_ns(SIM_SEC);
	}
	for (const struct held *bad; (bad = unmended()) != NULL; look_around()) {
		SIM_CHECK(psim_now() < until, "object " DF_UOID " is still damaged at rank %u target %u, and whole elsewhere",
			  DP_UOID(bad->oid), bad->rank, bad->tgt);
		psim_sleep_ns(LOOK_NS);
	}
	while (sim.opts.ec_data_nr != 0 && psim_now() < until && (all.unsettled || !all_are_equal(sim_newest_map(), false))) {
		psim_sleep_ns(LOOK_NS); /* stripes are being folded */
		look_around();
	}
	(void)all_are_equal(sim_newest_map(), true);
	sim_log("members of groups hold the same of %u shards of objects", all.nr);
}

/* ---- and meanwhile ---- */

/** The pool's map says that there are enough copies of everything, and all engines that it needs run. */
static bool
is_complete(const struct pool_map *map)
{
	bool complete = map != NULL && !pool_map_is_degraded(map) && !pool_map_moves(map);

	for (uint32_t i = 0; complete && i < pool_map_target_nr(map); i++) {
		const struct pool_target *tgt = pool_map_target(map, i);

		complete = (tgt->status & PO_ST_HAS_ALL) == 0 || sim.engines[tgt->rank].state == SIM_ENGINE_UP;
	}
	return complete;
}

/** Clients change things meanwhile, so they are looked at again before a difference counts. */
static void
watcher(void *arg)
{
	uint32_t version = 0, differ_nr = 0;

	while (!sim.healing) {
		const struct pool_map *map = sim_newest_map();
		bool                   equal = true;

		if (!is_complete(map) || pool_map_version(map) != version) {
			version = map == NULL ? 0 : pool_map_version(map);
			differ_nr = 0;
			psim_sleep_ns(LOOK_NS);
			continue;
		}
		look_around();
		map = sim_newest_map();
		if (all.unsettled || !is_complete(map) || pool_map_version(map) != version) {
			psim_sleep_ns(SIM_SEC);
			continue;
		}
		equal = all_are_equal(map, differ_nr == DIFFER_NR);
		differ_nr = equal ? 0 : differ_nr + 1;
		psim_sleep_ns(equal ? 10 * LOOK_NS : LOOK_NS);
	}
}

void
sim_equal_watch(void)
{
	if (!sim.years || sim.opts.redun_fac == 0)
		return;
	all.v = psim_world_alloc(HELD_MAX * sizeof(*all.v));
	psim_node_thread(psim_node_self(), "watcher", watcher, NULL);
}
