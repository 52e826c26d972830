/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which ranks should have a replica of the pool's service? Looks at the map and the replicas alone. */
#pragma once

#include "placement/pool_map.h"
#include "rdb/rdb.h"

struct pool_svc_want {
	const struct pool_map    *map;
	const struct rdb_replica *v; /**< [nr] */
	uint32_t                  nr;
	uint32_t                  redun_fac; /**< property svc_rf */
	d_rank_t                  self;      /**< who leads */
	const d_rank_list_t      *barred;    /**< ranks that could not take a replica; may be NULL */
	const struct rdb_replica *copies;    /**< [copy_nr] */
	uint32_t                  copy_nr;
	bool                      keeps_copies; /**< the control plane can recover the service from a copy */
	bool                      may_mirror;   /**< the pool has redundancy, so a failover of its service is worth having */
};

enum pool_svc_step {
	POOL_SVC_DONE,      /**< the replicas are as they should be, or as good as can be */
	POOL_SVC_WAIT,      /**< one is being filled */
	POOL_SVC_ADD,       /**< *ret_rank gets one */
	POOL_SVC_REMOVE,    /**< that of *ret_rank goes */
	POOL_SVC_HAND_OVER, /**< the leader's goes next, so another one should lead */
	POOL_SVC_ADD_COPY,  /**< *ret_rank gets a copy, which does not vote */
	POOL_SVC_MIRROR,    /**< the copy on *ret_rank becomes the mirror */
	POOL_SVC_RELEASE,   /**< the mirror becomes a plain copy */
	POOL_SVC_AWAY,      /**< the copy that should become the mirror does not answer */
};

/** What comes next. Steps end: after finitely many, with the same map, it says DONE. */
enum pool_svc_step pool_svc_plan(const struct pool_svc_want *want, d_rank_t *ret_rank);
/** So many more replicas should be able to vote: until they are, the service survives less than it could. */
uint32_t           pool_svc_lacks(const struct pool_svc_want *want);

/** Replicas that survive the loss of @redun_fac of them. */
uint32_t pool_svc_replica_nr(uint32_t redun_fac);
/** As many as that, if there are so many ranks: an odd number, for an even one survives no more than the next lower. */
uint32_t pool_svc_replica_nr_on(uint32_t redun_fac, uint32_t rank_nr);
/**
 * The default rd_fac. A pool survives the loss of one node if it has another. A large pool survives two, because failures overlap
 * there; its default service survives two as well. @nodes has the node of each rank; NULL: each rank is a node.
 */
uint32_t pool_default_redun_fac(const uint32_t *nodes, uint32_t rank_nr);
