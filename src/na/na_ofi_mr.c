/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Registered memory. RDMA hardware checks the key of every packet, so closing a region revokes it. Providers that move the bytes in
 * software check the key once or never, and continue a transfer after its region was closed. Their keys therefore ask peers to send
 * the bytes in messages (na_net_copy.c).
 *
 * Peers of release 3480b63 and earlier ignore the mark in the key. Their transfers work, but cannot be revoked.
 */
#define D_LOGFAC LOG_FAC_NA
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "na/na_ofi.h"

struct ofi_mr {
	struct net_region region; /* in the endpoint's table only without RDMA */
	struct fid_mr    *fid;
};

/** Returns 0 or the provider's error. */
static int
mr_register(struct ofi_ep *e, struct ofi_mr *mr)
{
	uint64_t key = e->na->na.has_rdma ? e->net.key_next++ : net_key_choose(&e->net, NET_KEY_COPY);
	uint64_t access = 0;
	int      rc;

	if (mr->region.access & NA_MR_PEER_READS)
		access |= FI_REMOTE_READ;
	if (mr->region.access & NA_MR_PEER_WRITES)
		access |= FI_REMOTE_WRITE;
	rc = fi_mr_reg(e->domain, mr->region.buf, mr->region.bytes, access, 0, key, 0, &mr->fid, NULL);
	if (rc != 0 || (e->info->domain_attr->mr_mode & FI_MR_ENDPOINT) == 0)
		return rc;
	rc = fi_mr_bind(mr->fid, &e->fid->fid, 0);
	if (rc == 0)
		rc = fi_mr_enable(mr->fid);
	if (rc != 0)
		fi_close(&mr->fid->fid);
	return rc;
}

int
ofi_mr_create(struct na_ep *ep, void *buf, size_t bytes, unsigned access, struct na_mr **ret_mr, struct na_mr_remote *ret_remote)
{
	struct ofi_ep *e = ofi_ep_of(ep);
	struct ofi_mr *mr = malloc(sizeof(*mr));
	int            rc;

	if (mr == NULL)
		return -DER_NOMEM;
	*mr = (struct ofi_mr){.region = {.buf = buf, .bytes = bytes, .access = access}};
	rc = mr_register(e, mr);
	if (rc != 0) {
		D_ERROR("%zu bytes of memory cannot be registered: %s; is the limit of locked memory (ulimit -l) reached?\n", bytes,
			ofi_lib.strerror(-rc));
		free(mr);
		return ofi_rc(rc);
	}
	ret_remote->key = mr->region.key = fi_mr_key(mr->fid);
	ret_remote->base = mr->region.base = e->info->domain_attr->mr_mode & FI_MR_VIRT_ADDR ? (uintptr_t)buf : 0;
	if (!e->na->na.has_rdma)
		net_region_add(&e->net, &mr->region);
	*ret_mr = (struct na_mr *)mr;
	return 0;
}

void
ofi_mr_destroy(struct na_ep *ep, struct na_mr *na_mr)
{
	struct ofi_ep *e = ofi_ep_of(ep);
	struct ofi_mr *mr = (struct ofi_mr *)na_mr;
	int            rc = fi_close(&mr->fid->fid);

	if (rc != 0)
		D_ERROR("memory cannot be deregistered: %s\n", ofi_lib.strerror(-rc));
	if (!e->na->na.has_rdma)
		net_region_remove(&e->net, &mr->region);
	free(mr);
}
