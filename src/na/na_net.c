/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_NA
#include "na/na_net.h"

#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "platform/platform.h"

/** Messages are allocated in groups, and stay in the endpoint's pool until it closes. */
struct net_slab {
	struct net_slab *next;
	struct net_msg   msgs[16];
};

/* ---- messages ---- */

static void
slab_add(struct net_ep *e)
{
	struct net_slab *slab = aligned_alloc(alignof(struct net_slab), sizeof(*slab));

	if (slab == NULL)
		return;
	slab->next = e->slabs;
	e->slabs = slab;
	for (size_t i = 0; i < ARRAY_NR(slab->msgs); i++) {
		slab->msgs[i].msg = (struct na_msg){.data = slab->msgs[i].data};
		d_list_add(&slab->msgs[i].msg.link, &e->pool);
	}
}

struct na_msg *
net_msg_get(struct na_ep *ep)
{
	struct net_ep *e = net_ep_of(ep);
	struct na_msg *msg;

	if (d_list_empty(&e->pool))
		slab_add(e);
	msg = d_list_first(&e->pool, struct na_msg, link);
	if (msg == NULL)
		return NULL;
	d_list_del(&msg->link);
	msg->has_next = false;
	return msg;
}

void
net_msg_put(struct na_ep *ep, struct na_msg *msg)
{
	d_list_add(&msg->link, &net_ep_of(ep)->pool);
}

void
net_msg_deliver(struct net_ep *e, struct na_msg *msg)
{
	struct net_control control;

	if (net_control_parse(msg, &control)) {
		if (control.kind > NET_CONTROL_END)
			net_copy_receive(e, &control, msg->data + sizeof(control), msg->len - sizeof(control));
		net_msg_put(&e->ep, msg);
		return;
	}
	msg->peer = NA_ADDR_NONE;
	e->attr.recv(e->attr.arg, msg);
}

void
net_msg_failed(struct net_ep *e, na_addr_t to, const struct na_msg *msg, int rc)
{
	struct net_control control;

	if (net_control_parse(msg, &control))
		net_copy_send_failed(e, &control, rc);
	else
		e->attr.send_failed(e->attr.arg, msg, to, rc);
}

struct net_control
net_control_of(const struct net_ep *e, enum net_control_kind kind, uint64_t id, uint64_t key)
{
	struct net_control control = {.magic = NET_CONTROL_MAGIC, .kind = kind, .name_bytes = e->name_bytes, .id = id, .key = key};

	memcpy(control.name, e->name, e->name_bytes);
	return control;
}

int
net_control_send(struct net_ep *e, na_addr_t to, const struct net_control *control, const void *data, size_t data_bytes)
{
	struct na_msg *msg = net_msg_get(&e->ep);

	D_ASSERT(sizeof(*control) + data_bytes <= NA_MSG_BYTES_MAX);
	if (msg == NULL)
		return -DER_NOMEM;
	memcpy(msg->data, control, sizeof(*control));
	if (data_bytes > 0)
		memcpy(msg->data + sizeof(*control), data, data_bytes);
	msg->len = sizeof(*control) + data_bytes;
	e->ep.cls->msg_send(&e->ep, to, msg);
	return 0;
}

/* ---- peers ---- */

static bool
peer_has_name(const struct d_hash_node *node, const void *name, size_t name_bytes)
{
	const struct net_peer *peer = CONTAINER_OF(node, struct net_peer, node);

	return peer->name_bytes == name_bytes && memcmp(peer->name, name, name_bytes) == 0;
}

void
net_addr_get(struct na_ep *ep, na_addr_t addr)
{
	struct net_peer *peer = net_peer_of(addr);

	if (peer->refs++ > 0)
		return;
	d_list_del(&peer->idle);
	net_ep_of(ep)->idle_nr--;
}

void
net_addr_put(struct na_ep *ep, na_addr_t addr)
{
	struct net_peer *peer = net_peer_of(addr);

	D_ASSERT(peer->refs > 0);
	if (--peer->refs > 0)
		return;
	d_list_add_tail(&peer->idle, &net_ep_of(ep)->idle);
	net_ep_of(ep)->idle_nr++;
}

struct net_peer *
net_peer_find(struct net_ep *e, const void *name, size_t name_bytes)
{
	struct d_hash_node *node = d_hash_find(&e->peers, name, name_bytes);
	struct net_peer    *peer = node == NULL ? NULL : CONTAINER_OF(node, struct net_peer, node);

	if (peer != NULL)
		net_addr_get(&e->ep, (uintptr_t)peer);
	return peer;
}

void
net_peer_add(struct net_ep *e, struct net_peer *peer, const void *name, size_t name_bytes)
{
	int rc;

	peer->refs = 1;
	d_list_init(&peer->idle);
	memcpy(peer->name, name, name_bytes);
	peer->name_bytes = name_bytes;
	rc = d_hash_insert(&e->peers, &peer->node, peer->name, name_bytes);
	D_ASSERT(rc == 0); /* The caller has looked it up. */
}

struct net_peer *
net_peer_surplus(struct net_ep *e, uint32_t kept_nr)
{
	return e->idle_nr > kept_nr ? d_list_first(&e->idle, struct net_peer, idle) : NULL;
}

static int
peer_remove(struct d_hash_node *node, void *peers)
{
	struct net_peer *peer = CONTAINER_OF(node, struct net_peer, node);

	d_hash_remove(peers, node);
	net_cut_free(peer);
	free(peer);
	return 0;
}

void
net_peer_free(struct net_ep *e, struct net_peer *peer)
{
	D_ASSERT(peer->refs == 0);
	d_list_del(&peer->idle);
	e->idle_nr--;
	peer_remove(&peer->node, &e->peers);
}

/* ---- registered memory ---- */

static bool
region_has_key(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	return memcmp(&CONTAINER_OF(node, struct net_region, node)->key, key, key_bytes) == 0;
}

uint64_t
net_key_choose(struct net_ep *e, enum net_key_mark mark)
{
	uint64_t key;

	do
		key = (uint64_t)mark << 32 | (uint32_t)e->key_next++;
	while (d_hash_find(&e->regions, &key, sizeof(key)) != NULL);
	return key;
}

void
net_region_add(struct net_ep *e, struct net_region *region)
{
	int rc = d_hash_insert(&e->regions, &region->node, &region->key, sizeof(region->key));

	D_ASSERT(rc == 0); /* net_key_choose() has looked. */
	e->has_shared_memory = true;
}

void
net_region_remove(struct net_ep *e, struct net_region *region)
{
	d_hash_remove(&e->regions, &region->node);
}

struct net_region *
net_region_reach(struct net_ep *e, uint64_t key, unsigned access, uint64_t remote, uint64_t bytes)
{
	struct d_hash_node *node = d_hash_find(&e->regions, &key, sizeof(key));
	struct net_region  *region = node == NULL ? NULL : CONTAINER_OF(node, struct net_region, node);
	uint64_t            offset;

	if (region == NULL || (region->access & access) == 0)
		return NULL;
	offset = remote - region->base;
	return offset <= region->bytes && bytes <= region->bytes - offset ? region : NULL;
}

static int
region_destroy(struct d_hash_node *node, void *arg)
{
	struct na_ep *ep = arg;

	ep->cls->mr_destroy(ep, (struct na_mr *)CONTAINER_OF(node, struct net_region, node));
	return 0;
}

void
net_regions_destroy(struct net_ep *e)
{
	d_hash_foreach(&e->regions, region_destroy, &e->ep);
}

/* ---- endpoints ---- */

void
net_ep_init(struct net_ep *e, const struct na_class *cls, const struct na_ep_attr *attr)
{
	*e = (struct net_ep){.ep.cls = cls, .attr = *attr, .key_next = plat_random()};
	d_hash_init(&e->peers, peer_has_name);
	d_hash_init(&e->regions, region_has_key);
	d_list_init(&e->idle);
	d_list_init(&e->pool);
	d_list_init(&e->copies);
}

void
net_ep_fini(struct net_ep *e)
{
	d_hash_foreach(&e->peers, peer_remove, &e->peers);
	d_hash_fini(&e->peers);
	d_hash_fini(&e->regions);
	while (e->slabs != NULL) {
		struct net_slab *slab = e->slabs;

		e->slabs = slab->next;
		free(slab);
	}
}

const void *
net_ep_name(struct na_ep *ep, size_t *ret_bytes)
{
	*ret_bytes = net_ep_of(ep)->name_bytes;
	return net_ep_of(ep)->name;
}
