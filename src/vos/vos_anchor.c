/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Anchors: where a list goes on. That of keys has the last key that was listed, or one that somebody has named to begin at; that of
 * extents has the next offset.
 *
 * A key longer than the anchor is kept as prefix, order number and a second hash. Should such a key be removed between two calls,
 * a hashed list goes on behind its order number; a lexical one begins again at the first key with that prefix, and may list some
 * of those twice.
 */
#define D_LOGFAC LOG_FAC_VOS

#include <string.h>
#include <xxhash.h>
#include "base/log.h"
#include "vos/vos_iter_int.h"

#define ANCHOR_KEY_MAX 80u
#define ANCHOR_SEED    0x616e63686f72ULL

/** Clients make such an anchor in dc_obj_anchor_order(). */
struct iter_anchor {
	uint32_t key_bytes;
	uint32_t reserved;
	uint64_t ord;
	uint64_t hash; /**< of the whole key, seeded */
	uint8_t  key[ANCHOR_KEY_MAX];
};
static_assert(sizeof(struct iter_anchor) <= DAOS_ANCHOR_BUF_MAX, "anchor buffer");

/* ---- keys ---- */

static struct iter_anchor
last_key_of(const daos_anchor_t *anchor)
{
	struct iter_anchor a;

	memcpy(&a, anchor->da_buf, sizeof(a));
	return a;
}

/** In the anchor: its length, 4 bytes, then the key. False: it is none of this kind, and the list begins at the first. */
static bool
named_key_of(const daos_anchor_t *anchor, enum vos_key_kind kind, struct vos_key_probe *ret_key)
{
	uint32_t   bytes;
	daos_key_t key;

	memcpy(&bytes, anchor->da_buf, sizeof(bytes));
	d_iov_set(&key, (void *)(anchor->da_buf + sizeof(bytes)), MIN_OF(bytes, DAOS_ANCHOR_BUF_MAX - sizeof(bytes)));
	return vos_key_probe_init(ret_key, kind, &key) == 0;
}

void
vos_anchor_set_key(daos_anchor_t *anchor, const struct vos_key_probe *key)
{
	struct iter_anchor a = {.key_bytes = key->bytes, .ord = key->ord};

	memcpy(a.key, key->buf, MIN_OF(key->bytes, ANCHOR_KEY_MAX));
	if (key->bytes > ANCHOR_KEY_MAX)
		a.hash = XXH3_64bits_withSeed(key->buf, key->bytes, ANCHOR_SEED);
	memcpy(anchor->da_buf, &a, sizeof(a));
	anchor->da_type = DAOS_ANCHOR_TYPE_KEY;
}

static bool
anchor_is_key(const struct iter_anchor *a, const void *key, uint32_t bytes)
{
	return bytes == a->key_bytes && XXH3_64bits_withSeed(key, bytes, ANCHOR_SEED) == a->hash;
}

bool
vos_anchor_names(const daos_anchor_t *anchor, const struct vos_key_probe *key)
{
	struct iter_anchor a = last_key_of(anchor);

	return anchor_is_key(&a, key->buf, key->bytes);
}

bool
vos_anchor_rewind(daos_anchor_t *anchor, enum vos_key_kind kind)
{
	struct iter_anchor a = last_key_of(anchor);
	uint32_t           bytes = ANCHOR_KEY_MAX;

	if (anchor->da_type != DAOS_ANCHOR_TYPE_KEY || kind != VOS_KEY_LEX || a.key_bytes <= ANCHOR_KEY_MAX)
		return false;
	anchor->da_type = DAOS_ANCHOR_TYPE_HKEY;
	memcpy(mempcpy(anchor->da_buf, &bytes, sizeof(bytes)), a.key, bytes);
	return true;
}

bool
vos_anchor_has_passed(const daos_anchor_t *anchor, const struct vos_key_probe *key)
{
	struct iter_anchor   a = last_key_of(anchor);
	struct vos_key_probe at = {.ord = a.ord, .buf = a.key, .bytes = a.key_bytes, .kind = key->kind};

	if (anchor->da_type == DAOS_ANCHOR_TYPE_ZERO)
		return false;
	if (anchor->da_type == DAOS_ANCHOR_TYPE_HKEY)
		return named_key_of(anchor, key->kind, &at) && vos_key_probe_cmp(key, &at) < 0;
	return a.key_bytes > ANCHOR_KEY_MAX ? key->ord <= a.ord : vos_key_probe_cmp(key, &at) <= 0;
}

/** First entry behind a key the anchor could not hold whole. */
static struct vos_key_ent_df *
long_key_seek(const struct vos_btree *tree, const struct iter_anchor *a, enum vos_key_kind kind,
	      struct vos_btree_cur *cur)
{
	struct vos_key_probe   probe = {.ord = a->ord,
					.buf = a->key,
					.bytes = ANCHOR_KEY_MAX,
					.kind = kind,
					.edge = kind == VOS_KEY_LEX ? 0 : -1};
	struct vos_key_ent_df *ent;

	for (ent = vos_btree_probe(tree, VOS_BTREE_GE, &probe, cur); ent != NULL;
	     ent = vos_btree_next(tree, cur)) {
		struct vos_key_df *key = umem_ptr(tree->umem, ent->key);

		if (ent->ord != a->ord)
			break;
		if (anchor_is_key(a, vos_key_bytes(key), key->key_bytes))
			return vos_btree_next(tree, cur);
		if (kind == VOS_KEY_LEX &&
		    (key->key_bytes < ANCHOR_KEY_MAX ||
		     memcmp(vos_key_bytes(key), a->key, ANCHOR_KEY_MAX) != 0))
			break;
	}
	if (kind != VOS_KEY_LEX) {
		probe.edge = 1;
		return vos_btree_probe(tree, VOS_BTREE_GT, &probe, cur);
	}
	return vos_btree_probe(tree, VOS_BTREE_GE, &probe, cur);
}

struct vos_key_ent_df *
vos_anchor_seek(const daos_anchor_t *anchor, const struct vos_btree *tree, enum vos_key_kind kind, struct vos_btree_cur *cur)
{
	struct iter_anchor   a = last_key_of(anchor);
	struct vos_key_probe probe = {.ord = a.ord, .buf = a.key, .bytes = a.key_bytes, .kind = kind};

	if (anchor->da_type == DAOS_ANCHOR_TYPE_HKEY && named_key_of(anchor, kind, &probe))
		return vos_btree_probe(tree, VOS_BTREE_GE, &probe, cur);
	if (anchor->da_type == DAOS_ANCHOR_TYPE_ZERO || anchor->da_type == DAOS_ANCHOR_TYPE_HKEY)
		return vos_btree_probe(tree, VOS_BTREE_FIRST, NULL, cur);
	return a.key_bytes > ANCHOR_KEY_MAX ? long_key_seek(tree, &a, kind, cur) : vos_btree_probe(tree, VOS_BTREE_GT, &probe, cur);
}

/* ---- extents ---- */

static uint64_t
end_of(bool reverse)
{
	return reverse ? 0 : UINT64_MAX;
}

uint64_t
vos_anchor_offset(const daos_anchor_t *anchor, bool reverse)
{
	uint64_t at;

	if (anchor->da_type == DAOS_ANCHOR_TYPE_ZERO || anchor->da_type == DAOS_ANCHOR_TYPE_EOF)
		return end_of(reverse == (anchor->da_type == DAOS_ANCHOR_TYPE_EOF));
	memcpy(&at, anchor->da_buf, sizeof(at));
	return at;
}

void
vos_anchor_set_offset(daos_anchor_t *anchor, uint64_t at, bool reverse)
{
	memcpy(anchor->da_buf, &at, sizeof(at));
	anchor->da_type = at == end_of(reverse) ? DAOS_ANCHOR_TYPE_EOF : DAOS_ANCHOR_TYPE_KEY;
}
