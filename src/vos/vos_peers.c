/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_VOS

#include "vos/vos_peers.h"

#include "base/log.h"
#include "umem/umem_probe.h"
#include "vos/vos_headroom.h"

static const struct vos_btree_class peer_class = {sizeof(struct vos_peer_df), 8, 30, vos_btree_cmp_u64, true};

struct vos_btree
vos_peer_tree(const struct vos_pool *pool)
{
	return (struct vos_btree){pool->umem, &peer_class, &pool->df->peers};
}

struct peer_key {
	struct vos_pool *pool;
	uint64_t         peer;
};

static void
peer_look(void *arg)
{
	const struct peer_key *key = arg;
	struct vos_btree       tree = vos_peer_tree(key->pool);

	(void)vos_btree_find(&tree, &key->peer);
}

MAY_YIELD int
vos_peer_epoch(struct vos_pool *pool, uint64_t peer, daos_epoch_t *ret_epoch)
{
	struct vos_btree          tree = vos_peer_tree(pool);
	const struct vos_peer_df *ent;
	int                       rc = vos_warm(pool, peer_look, &(struct peer_key){pool, peer});

	if (rc != 0)
		return rc;
	ent = vos_btree_find(&tree, &peer);
	*ret_epoch = ent == NULL ? 0 : ent->epoch;
	return vos_sighted(pool, 0);
}

MAY_YIELD int
vos_peer_set_epoch(struct vos_pool *pool, uint64_t peer, daos_epoch_t epoch)
{
	struct vos_btree    tree = vos_peer_tree(pool);
	struct vos_peer_df *ent;
	uint64_t            seq = 0;
	int                 rc = vos_warm(pool, peer_look, &(struct peer_key){pool, peer});

	if (rc != 0)
		return rc;
	ent = vos_btree_find(&tree, &peer);
	if (ent == NULL) {
		vos_change_begin(pool);
		if (peer >= VOS_PEER_OWN)
			umem_tx_leave_free(pool->umem, pool->commit_need.bytes);
		rc = vos_change_check(pool, vos_btree_insert(&tree, &peer, &(struct vos_peer_df){peer, epoch}));
		return vos_tx_end_settled(pool, NULL, rc, &seq);
	}
	vos_tx_begin(pool);
	rc = vos_btree_touch(&tree, ent);
	if (rc == 0)
		ent->epoch = epoch;
	return vos_tx_end_settled(pool, NULL, rc, &seq);
}

uint64_t
vos_pool_durable_seq(const struct vos_pool *pool)
{
	return umem_durable_seq(pool->umem);
}

static bool
peer_less(const struct umem *u, const void *a, const void *b)
{
	return ((const struct vos_peer_df *)a)->peer < ((const struct vos_peer_df *)b)->peer;
}

int
vos_peers_check(struct vos_pool *pool)
{
	struct vos_btree tree = vos_peer_tree(pool);

	return vos_btree_check(&tree, peer_less, NULL, NULL);
}
