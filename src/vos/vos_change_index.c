/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The stored index of changes. Each write or punch appends an entry, in its own transaction. The entry also names the previous
 * change of the same dkey. A listing from epoch F therefore needs only the entries with previous <= F < epoch, one for each dkey.
 *
 * An index that exists gets all changes, whether or not the target knows the container's snapshots yet. The index only saves time.
 * When space is short, it records that it is incomplete, and the write succeeds.
 */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_change_index.h"

#include "base/log.h"
#include "umem/umem_df.h"

#define MARGIN_BYTES  (6ull * UMEM_CHUNK_BYTES) /**< for the nodes of one insertion, and for the headroom of reclaiming */
#define CHAIN_STEP_NR 64u                       /**< entries that a late write examines to find its predecessor */

static int
change_cmp(const struct umem *u, const void *ent, const void *key)
{
	const struct vos_change_df *a = ent, *b = key;

	if (a->epoch != b->epoch)
		return a->epoch < b->epoch ? -1 : 1;
	return (a->seq > b->seq) - (a->seq < b->seq);
}

static const struct vos_btree_class change_class = {sizeof(struct vos_change_df), 16, 15, change_cmp, true};
static const struct vos_btree_class index_class = {sizeof(struct vos_change_index_ent_df), 8, 30, vos_btree_cmp_u64, true};

struct vos_btree
vos_change_tree(const struct vos_pool *pool, struct vos_change_index_df *index)
{
	return (struct vos_btree){pool->umem, &change_class, &index->changes};
}

/* ---- the indexes of a pool ---- */

/** The root of an older pool stays short if the heap was full when the pool was opened. */
static bool
has_long_root(const struct vos_pool *pool)
{
	return umem_root_bytes(pool->umem) >= sizeof(struct vos_root_df);
}

static struct vos_btree
index_tree(const struct vos_pool *pool)
{
	return (struct vos_btree){pool->umem, &index_class, &((struct vos_root_df *)pool->df)->change_indexes};
}

static struct vos_change_index_df *
index_find(const struct vos_pool *pool, const struct vos_cont_df *cont)
{
	struct vos_btree                      tree = index_tree(pool);
	const struct vos_change_index_ent_df *ent = NULL;

	if (has_long_root(pool) && umem_sight(pool->umem) == 0)
		ent = vos_btree_find(&tree, &(umem_off_t){umem_off(pool->umem, cont)});
	return ent == NULL ? NULL : umem_ptr(pool->umem, ent->index);
}

void
vos_change_index_open(struct vos_cont *cont)
{
	struct vos_change_index_df *index = index_find(cont->pool, cont->df);

	D_ASSERT(cont->changes.index == NULL);
	if (index == NULL || umem_sight(cont->pool->umem) != 0) /* A heap that has lost a page accepts no more writes. */
		return;
	umem_pin(cont->pool->umem, index, sizeof(*index));
	cont->changes.index = index;
}

void
vos_change_index_close(struct vos_cont *cont)
{
	if (cont->changes.index != NULL)
		umem_unpin(cont->pool->umem, cont->changes.index, sizeof(*cont->changes.index));
	cont->changes.index = NULL;
}

/** The index leaves the reserve to punches, and the headroom to commits. The headroom includes a commit that is being applied. */
bool
vos_change_index_has_room(const struct vos_pool *pool)
{
	const struct vos_commit_need *need = &pool->commit_need;

	return umem_free_bytes(pool->umem) >= vos_heap_reserve(pool) + need->bytes + MARGIN_BYTES &&
	       umem_unclaimed_bytes(pool->umem) >= need->bytes + MARGIN_BYTES &&
	       (need->span_bytes == 0 || umem_has_span(pool->umem, need->span_bytes + MARGIN_BYTES)) && has_long_root(pool);
}

int
vos_change_index_create(struct vos_cont *cont)
{
	struct umem                   *u = cont->pool->umem;
	struct vos_btree               tree = index_tree(cont->pool);
	struct vos_change_index_ent_df ent = {.cont = umem_off(u, cont->df)};
	struct vos_change_index_df    *index;
	int                            rc = vos_tx_format(cont->pool, VOS_POOL_VERSION_CHANGES);

	if (rc == 0)
		rc = umem_alloc_flags(u, sizeof(*index), UMEM_APART, &ent.index);
	if (rc != 0)
		return rc;
	index = umem_ptr(u, ent.index);
	index->complete_after = cont->changes.newest;
	return vos_btree_insert(&tree, &ent.cont, &ent);
}

/* ---- entries ---- */

void
vos_change_index_look(struct vos_cont *cont)
{
	if (cont->changes.index != NULL) {
		struct vos_btree tree = vos_change_tree(cont->pool, cont->changes.index);

		(void)vos_btree_probe(&tree, VOS_BTREE_LAST, NULL, NULL);
	}
}

int
vos_change_index_give_up(struct vos_cont *cont, daos_epoch_t epoch)
{
	struct vos_change_index_df *index = cont->changes.index;
	int                         rc;

	if (epoch <= index->complete_after)
		return 0;
	rc = umem_tx_add(cont->pool->umem, &index->complete_after, sizeof(index->complete_after));
	if (rc == 0)
		index->complete_after = epoch;
	return rc;
}

/** Returns a change of @dkey at or before @epoch, or VOS_VER_NONE. Any such change is correct, and a later one saves more work. */
static struct vos_ver
previous_change(const struct vos_btree *tree, const struct vos_key_df *dkey, daos_epoch_t epoch)
{
	struct vos_ver ver = vos_inc_change(&dkey->inc);

	if (dkey->inc.punch_nr > 0)
		ver = vos_ver_max(ver, vos_inc_punch_last(tree->umem, &dkey->inc));
	for (uint32_t i = 0; ver.epoch > epoch; i++) {
		const struct vos_change_df *later = vos_btree_find(tree, &(struct vos_change_df){ver.epoch, ver.seq});

		if (later == NULL || i == CHAIN_STEP_NR)
			return VOS_VER_NONE;
		ver = (struct vos_ver){later->previous_epoch, later->previous_seq};
	}
	return ver;
}

/** Many lexical keys share an order number, because that is only their first eight bytes. The entry then needs more of the key. */
static int
entry_name_dkey(struct umem *u, struct vos_change_df *entry, const struct vos_key_df *dkey)
{
	struct vos_key_probe probe;
	int                  rc;

	vos_key_probe_of(dkey, &probe);
	if (probe.kind != VOS_KEY_LEX) {
		entry->kind = VOS_CHANGE_ORDER;
		entry->dkey = probe.ord;
		return 0;
	}
	entry->kind = VOS_CHANGE_PREFIX;
	entry->prefix_bytes = MIN_OF(probe.bytes, VOS_CHANGE_PREFIX_BYTES);
	rc = umem_alloc_flags(u, entry->prefix_bytes, UMEM_APART, &entry->dkey);
	if (rc == 0)
		memcpy(umem_ptr(u, entry->dkey), probe.buf, entry->prefix_bytes);
	return rc;
}

struct vos_key_df *
vos_change_next_dkey(struct vos_pool *pool, const struct vos_change_df *entry, struct vos_obj_df *obj,
		     const struct vos_key_probe *after)
{
	struct vos_btree             tree = vos_key_tree(pool, &obj->dkeys);
	struct vos_key_probe         first = {.ord = entry->dkey, .edge = -1};
	const struct vos_key_ent_df *ent;
	struct vos_key_df           *dkey;

	if (entry->kind == VOS_CHANGE_PREFIX) {
		daos_key_t prefix = {umem_ptr(pool->umem, entry->dkey), entry->prefix_bytes, entry->prefix_bytes};

		if (vos_key_probe_init(&first, VOS_KEY_LEX, &prefix) != 0)
			return NULL;
	}
	if (after != NULL)
		ent = vos_btree_probe(&tree, VOS_BTREE_GT, after, NULL);
	else
		ent = vos_btree_probe(&tree, VOS_BTREE_GE, &first, NULL);
	if (ent == NULL || ent->ord != first.ord)
		return NULL;
	dkey = vos_key_of(pool, ent);
	if (entry->kind != VOS_CHANGE_PREFIX)
		return dkey;
	if (MIN_OF(dkey->key_bytes, VOS_CHANGE_PREFIX_BYTES) != first.bytes)
		return NULL;
	return memcmp(vos_key_bytes(dkey), first.buf, first.bytes) == 0 ? dkey : NULL;
}

/** Finds the place of a new entry, which is usually behind the last one. Returns false if the place is taken. */
static bool
place_find(const struct vos_btree *tree, const struct vos_change_df *entry, struct vos_btree_cur *cur)
{
	const struct vos_change_df *last = vos_btree_probe(tree, VOS_BTREE_LAST, NULL, cur);

	if (last == NULL || change_cmp(tree->umem, last, entry) >= 0)
		return vos_btree_probe(tree, VOS_BTREE_EQ, entry, cur) == NULL;
	cur->lvl[cur->depth - 1].pos++;
	return true;
}

int
vos_change_index_add(struct vos_cont *cont, const daos_unit_oid_t *oid, const struct vos_key_df *dkey, struct vos_ver ver)
{
	struct vos_btree     tree = vos_change_tree(cont->pool, cont->changes.index);
	struct vos_change_df entry = {.epoch = ver.epoch, .seq = ver.seq, .oid = *oid, .kind = VOS_CHANGE_OBJECT};
	struct vos_ver       previous;
	struct vos_btree_cur cur;
	int                  rc;

	/* The replica members of an erasure-coded group have a stub for everything that is in cells. */
	if (ver.epoch <= cont->changes.index->complete_after || uoid_has_cells(oid->id_shard))
		return 0;
	previous = dkey == NULL ? VOS_VER_NONE : previous_change(&tree, dkey, ver.epoch);
	if (previous.epoch == ver.epoch)
		return 0;
	entry.previous_epoch = previous.epoch;
	entry.previous_seq = previous.seq;
	if (ver.epoch <= cont->changes.skips_to || !vos_change_index_has_room(cont->pool) || !place_find(&tree, &entry, &cur))
		return vos_change_index_give_up(cont, ver.epoch);
	rc = vos_sighted(cont->pool, 0);
	if (rc == 0 && dkey != NULL)
		rc = entry_name_dkey(tree.umem, &entry, dkey);
	return rc != 0 ? rc : vos_btree_insert_at(&tree, &cur, &entry);
}

int
vos_change_index_delete(struct vos_pool *pool, struct vos_change_index_df *index, struct vos_change_df entry)
{
	struct vos_btree tree = vos_change_tree(pool, index);
	int              rc = vos_btree_delete(&tree, &entry);

	return rc == 0 && entry.kind == VOS_CHANGE_PREFIX ? umem_free(pool->umem, entry.dkey) : rc;
}

int
vos_change_index_drain(struct vos_pool *pool, struct vos_cont_df *cont, uint32_t *credits)
{
	struct vos_change_index_df *index = index_find(pool, cont);
	struct vos_btree            indexes = index_tree(pool), tree;
	int                         rc = vos_sighted(pool, 0);

	if (index == NULL)
		return rc;
	tree = vos_change_tree(pool, index);
	for (; rc == 0 && *credits > 0 && index->changes.nr > 0; (*credits)--) {
		const struct vos_change_df *last = vos_btree_probe(&tree, VOS_BTREE_LAST, NULL, NULL);

		rc = last == NULL ? -DER_IO : vos_change_index_delete(pool, index, *last);
	}
	if (rc != 0 || *credits == 0)
		return rc;
	rc = vos_btree_delete(&indexes, &(umem_off_t){umem_off(pool->umem, cont)});
	return rc != 0 ? rc : umem_free(pool->umem, umem_off(pool->umem, index));
}

/* ---- checking ---- */

static bool
change_less(const struct umem *u, const void *a, const void *b)
{
	return change_cmp(u, a, b) < 0;
}

static int
entry_check(void *ent, void *arg)
{
	const struct vos_change_df *entry = ent;
	const struct vos_pool      *pool = arg;
	bool                        is_valid = entry->kind == VOS_CHANGE_OBJECT || entry->kind == VOS_CHANGE_ORDER;

	if (entry->kind == VOS_CHANGE_PREFIX)
		is_valid = entry->prefix_bytes > 0 && entry->prefix_bytes <= VOS_CHANGE_PREFIX_BYTES &&
			   umem_off_valid(pool->umem, entry->dkey, entry->prefix_bytes);
	if (is_valid && entry->previous_epoch < entry->epoch)
		return 0;
	D_ERROR("pool check: the index of changes has an invalid entry at epoch %#lx\n", (unsigned long)entry->epoch);
	return -DER_DF_INVAL;
}

static bool
index_less(const struct umem *u, const void *a, const void *b)
{
	return vos_btree_cmp_u64(u, a, b) < 0;
}

static int
index_check(void *index_ent, void *arg)
{
	const struct vos_change_index_ent_df *ent = index_ent;
	struct vos_pool                      *pool = arg;
	struct vos_btree                      tree;

	if (!umem_off_valid(pool->umem, ent->index, sizeof(struct vos_change_index_df))) {
		D_ERROR("pool check: an index of changes is outside of the heap (%#lx)\n", (unsigned long)ent->index);
		return -DER_DF_INVAL;
	}
	tree = vos_change_tree(pool, umem_ptr(pool->umem, ent->index));
	return vos_btree_check(&tree, change_less, entry_check, pool);
}

int
vos_change_index_check(struct vos_pool *pool)
{
	struct vos_btree tree = index_tree(pool);

	return has_long_root(pool) ? vos_btree_check(&tree, index_less, index_check, pool) : 0;
}
