/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the endpoints of TCP and of libfabric share: message buffers, the table of peers, and registered memory. */
#pragma once

#include "base/hash.h"
#include "na/na_class.h"
#include "na/na_control.h"

#define NET_IDLE_PEER_NR 1024                /* Clients come and go, so only this many unused addresses are kept. */
#define NET_UNSENT_NS    (5000 * 1000000ULL) /* A peer that takes nothing for this long is unreachable. */
#define NET_QUIET_NS     (500 * 1000000ULL)  /* A transfer that is silent for this long probes its peer. */
#define NET_CUT_QUIET_NS (4 * NET_QUIET_NS)  /* One whose pause between probes has grown to this also checks for a cut. */

/** A provider's own structure for a peer begins with this one. An na_addr_t points to it. */
struct net_peer {
	struct d_hash_node  node;
	uint32_t            refs; /**< 0: it is on net_ep.idle. */
	d_list_t            idle;
	size_t              name_bytes;
	char                name[NA_NAME_BYTES_MAX];
	struct net_cut     *cut;     /**< NULL unless its host has stopped acknowledging: na_net_cut.c */
	struct net_sockets *sockets; /**< NULL, or the connections that na_net_cut.c has found */
};

struct net_msg {
	void         *prov[12] __attribute__((aligned(16))); /**< the provider's */
	struct na_msg msg;
	char          data[NA_MSG_BYTES_MAX] __attribute__((aligned(64)));
};

/** Registered memory whose key is checked in software. A provider's own structure begins with this one. */
struct net_region {
	struct d_hash_node node;
	uint64_t           key;
	uint64_t           base; /**< what peers call the first byte */
	char              *buf;
	size_t             bytes;
	unsigned           access;
};

/** A provider's own structure for an endpoint begins with this one. */
struct net_ep {
	struct na_ep      ep;
	struct na_ep_attr attr;
	size_t            name_bytes;
	char              name[NA_NAME_BYTES_MAX];
	struct d_hash     peers; /**< by name */
	d_list_t          idle;  /**< The peers that nobody uses, longest first. */
	uint32_t          idle_nr;
	d_list_t          pool; /**< free struct na_msg */
	struct net_slab  *slabs;
	struct d_hash     regions; /**< by key */
	uint64_t          key_next;
	bool              has_shared_memory; /**< It has had a region. */
	uint64_t          rma_id;            /**< of the last transfer that it began */
	d_list_t          copies;            /**< struct na_rma that travel in messages */
	uint64_t          copy_check_ns;     /**< when those are looked at next */
	uint64_t          scan_ns;           /**< na_net_cut.c searches no descriptors before then. */
};

static inline struct net_ep *
net_ep_of(struct na_ep *ep)
{
	return CONTAINER_OF(ep, struct net_ep, ep);
}

static inline struct net_peer *
net_peer_of(na_addr_t addr)
{
	return (struct net_peer *)(uintptr_t)addr; /* NOLINT(performance-no-int-to-ptr) */
}

static inline struct net_msg *
net_msg_of(struct na_msg *msg)
{
	return CONTAINER_OF(msg, struct net_msg, msg);
}

/* ---- na_net.c; the functions that take a struct na_ep are methods of struct na_class ---- */

void net_ep_init(struct net_ep *e, const struct na_class *cls, const struct na_ep_attr *attr);
/** Destroys the regions that their owner has left registered. The endpoint is stopped. */
void net_regions_destroy(struct net_ep *e);
/** Frees all peers and messages. No region is left. */
void        net_ep_fini(struct net_ep *e);
const void *net_ep_name(struct na_ep *ep, size_t *ret_bytes);

struct na_msg *net_msg_get(struct na_ep *ep);
void           net_msg_put(struct na_ep *ep, struct na_msg *msg);
/** Takes a message that has arrived, and passes it to the endpoint's user unless it is a control message. */
void net_msg_deliver(struct net_ep *e, struct na_msg *msg);
/** Reports that @msg was not delivered. The caller keeps @msg. */
void net_msg_failed(struct net_ep *e, na_addr_t to, const struct na_msg *msg, int rc);

/** The head of a control message about a transfer of @e. */
struct net_control net_control_of(const struct net_ep *e, enum net_control_kind kind, uint64_t id, uint64_t key);
/** Sends @control, followed by a copy of @data. Errors: NOMEM. */
int net_control_send(struct net_ep *e, na_addr_t to, const struct net_control *control, const void *data, size_t data_bytes);

/** Returns the peer with one more reference, or NULL. */
struct net_peer *net_peer_find(struct net_ep *e, const void *name, size_t name_bytes);
/** @peer comes from calloc(), and gets its first reference. */
void net_peer_add(struct net_ep *e, struct net_peer *peer, const void *name, size_t name_bytes);
/** If more than @kept_nr peers are idle, returns the one that has been so longest. Otherwise returns NULL. */
struct net_peer *net_peer_surplus(struct net_ep *e, uint32_t kept_nr);
/** @peer is idle. */
void net_peer_free(struct net_ep *e, struct net_peer *peer);
void net_addr_get(struct na_ep *ep, na_addr_t addr);
void net_addr_put(struct na_ep *ep, na_addr_t addr);

/** Returns a key that no region has. */
uint64_t net_key_choose(struct net_ep *e, enum net_key_mark mark);
void     net_region_add(struct net_ep *e, struct net_region *region);
void     net_region_remove(struct net_ep *e, struct net_region *region);
/** Returns NULL if the key is revoked, or does not allow that access to those bytes. */
struct net_region *net_region_reach(struct net_ep *e, uint64_t key, unsigned access, uint64_t remote, uint64_t bytes);

/* ---- na_net_copy.c ---- */

void net_copy_start(struct net_ep *e, struct na_rma *rma);
/** Ends @rma if it travels in messages. */
void net_copy_abort(struct na_ep *ep, struct na_rma *rma);
/** Probes the peers of silent transfers. Call it every NET_QUIET_NS while net_ep.copies is not empty. */
void net_copies_check(struct net_ep *e);
void net_copy_receive(struct net_ep *e, const struct net_control *control, const char *data, size_t data_bytes);
void net_copy_send_failed(struct net_ep *e, const struct net_control *request, int rc);

/* ---- na_net_cut.c ---- */

void net_cut_free(struct net_peer *peer);
