/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Provider "ofi+<libfabric provider>": reliable datagram endpoints of libfabric. "ofi+tcp" does not come here, but to tcp/.
 *
 * Each endpoint has a domain of its own, with its completion queue and address table: endpoints of
 * different xstreams then share no lock and no progress, and the domain may be opened for one
 * thread at a time (FI_THREAD_DOMAIN), since the owner serializes. Memory is registered per
 * endpoint for the same reason.
 *
 * Messages are plain sends and receives with CART's header: no tag matching. What the provider does
 * not take now (FI_EAGAIN: no connection yet, queues full) waits in a queue per peer, so one peer
 * cannot hold up others, and is retried by progress. libfabric does not say when a connection is refused, but tries again for
 * ever. So a peer is unreachable after it has taken nothing for 5 s. With the provider net, a TCP connection asks after 20 ms
 * whether anybody listens.
 *
 * Invariants, checked by ofi_ep_check_invariants():
 *  1. A message has exactly one owner: the pool, a posted receive, a send in flight, a peer's queue, or the user.
 *  2. An address is on the list `blocked` exactly when one of its queues is not empty.
 *
 * The check function sees the queues of blocked and idle addresses. flood() and peer_gone() in tests/unit/na/na_test.c cover the
 * other owners of messages.
 */
#define D_LOGFAC LOG_FAC_NA
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include <rdma/fi_errno.h>
#include "base/log.h"
#include "na/na_ofi.h"

#define OFI_API FI_VERSION(1, 15)

int
ofi_rc(ssize_t fi_rc)
{
	switch (-fi_rc) {
	case 0:
		return 0;
	case FI_ENOMEM:
	case FI_ENOBUFS:
		return -DER_NOMEM;
	case FI_EINVAL:
		return -DER_INVAL;
	case FI_ENODATA:
	case FI_ENODEV:
	case FI_ENOSYS:
		return -DER_NONEXIST;
	case FI_EADDRINUSE:
		return -DER_BUSY;
	case FI_EAGAIN:
		return -DER_AGAIN;
	case FI_EACCES:
	case FI_EPERM:
	case FI_EKEYREJECTED:
		return -DER_NO_PERM;
	case FI_ETRUNC:
	case FI_EMSGSIZE:
		return -DER_TRUNC;
	case FI_ECANCELED:
		return -DER_CANCELED;
	default:
		return -DER_UNREACH;
	}
}

void
ofi_fid_close(struct fid *fid)
{
	int rc = fi_close(fid);

	if (rc != 0)
		D_WARN("closing a libfabric object failed: %s\n", ofi_lib.strerror(-rc));
}

static bool
ofi_match(const char *provider)
{
	return strncmp(provider, OFI_PREFIX, strlen(OFI_PREFIX)) == 0;
}

static struct fi_info *
hints_make(const struct ofi_na *n, const char *prov, const char *domain)
{
	struct fi_info *h = ofi_lib.dupinfo(NULL);

	if (h == NULL)
		return NULL;
	h->caps                       = FI_MSG | FI_RMA;
	h->mode                       = FI_CONTEXT | FI_CONTEXT2;
	h->ep_attr->type              = FI_EP_RDM;
	h->domain_attr->mr_mode =
	    FI_MR_VIRT_ADDR | FI_MR_ALLOCATED | FI_MR_PROV_KEY | FI_MR_ENDPOINT;
	if (!n->na.has_rdma) /* our keys carry a mark */
		h->domain_attr->mr_mode &= ~FI_MR_PROV_KEY;
	if (strcmp(prov, "sockets") == 0) /* its thread would use the memory of an endpoint while fi_close() frees it */
		h->domain_attr->data_progress = FI_PROGRESS_MANUAL;
	h->domain_attr->threading     = FI_THREAD_DOMAIN;
	h->domain_attr->resource_mgmt = FI_RM_ENABLED;
	h->fabric_attr->prov_name     = strdup(prov);
	if (strstr(prov, "ofi_rxm") != NULL) /* rxm copies all of a message's size: no completion to wait for */
		h->tx_attr->inject_size = NA_MSG_BYTES_MAX;
	if (n->form == OFI_URI_IP)
		h->addr_format = n->ip.ss_family == AF_INET6 ? FI_SOCKADDR_IN6 : FI_SOCKADDR_IN;
	if (domain != NULL && domain[0] != '\0')
		h->domain_attr->name = strdup(domain);
	return h;
}

/** Whose addresses are IP addresses and ports. */
static const char *const ip_providers[] = {"tcp", "verbs", "sockets", "net"};

/** Providers that move the bytes of a transfer in software, and do not stop when its memory is deregistered. */
static const char *const software_providers[] = {"tcp", "net", "sockets", "shm", "udp"};

static bool
has_rdma(const char *prov)
{
	for (size_t i = 0; i < ARRAY_NR(software_providers); i++)
		if (strncmp(prov, software_providers[i], strlen(software_providers[i])) == 0)
			return false;
	return true;
}

/** A provider's name in libfabric, its name in URIs, and how its addresses are written. */
static const char *
provider_set(struct ofi_na *n, const char *provider)
{
	const char *prov = provider + strlen(OFI_PREFIX);

	if (strcmp(prov, "verbs") == 0)
		prov = "verbs;ofi_rxm";
	n->form = OFI_URI_HEX;
	for (size_t i = 0; i < ARRAY_NR(ip_providers); i++)
		if (strncmp(prov, ip_providers[i], strlen(ip_providers[i])) == 0)
			n->form = OFI_URI_IP;
	if (strcmp(prov, "shm") == 0)
		n->form = OFI_URI_STRING;
	n->probe = strcmp(prov, "net") == 0;
	n->na.has_rdma = has_rdma(prov);
	n->paced = strcmp(prov, "sockets") == 0;
	snprintf(n->na.provider, sizeof(n->na.provider), OFI_PREFIX "%s", prov);
	return prov;
}

/** Who used libfabric first in this process chose the size for all. */
static void
report_buffers(const char *how)
{
	D_ERROR("another library in this process (such as MPI) started libfabric with FI_OFI_RXM_BUFFER_SIZE "
		"%s %u, so no server can be reached; unset that variable, or call daos_init() first\n",
		how, NA_MSG_BYTES_MAX);
}

static int
info_find(struct ofi_na *n, struct fi_info *hints)
{
	char node[INET6_ADDRSTRLEN];
	bool ip = n->form == OFI_URI_IP;

	if (ip)
		getnameinfo((struct sockaddr *)&n->ip, na_ip_bytes(n->ip.ss_family), node, sizeof(node), NULL, 0, NI_NUMERICHOST);
	ofi_lib.freeinfo(n->info);
	n->info = NULL;
	return ofi_lib.getinfo(OFI_API, ip ? node : NULL, NULL, ip ? FI_SOURCE : 0, hints, &n->info);
}

/** Peers refuse connections with larger buffers than theirs; from libfabric 1.20 on smaller ones,
 * too. */
static int
info_find_any_buffers(struct ofi_na *n, struct fi_info *hints)
{
	int rc = info_find(n, hints);

	if (hints->tx_attr->inject_size == 0)
		return rc;
	if (rc == -FI_ENODATA) { /* larger messages are sent, too */
		hints->tx_attr->inject_size = 0;
		rc = info_find(n, hints);
		if (rc == 0 && FI_VERSION_GE(ofi_lib.version(), FI_VERSION(1, 20)))
			report_buffers("below");
	} else if (rc == 0) {
		struct fi_info *larger;

		hints->tx_attr->inject_size++;
		if (ofi_lib.getinfo(OFI_API, NULL, NULL, 0, hints, &larger) == 0) {
			ofi_lib.freeinfo(larger);
			report_buffers("above");
		}
	}
	return rc;
}

static int
info_get(struct ofi_na *n, const struct na_attr *attr, const char *prov)
{
	struct fi_info *hints = hints_make(n, prov, attr->domain);
	int             rc;

	if (hints == NULL)
		return -DER_NOMEM;
	ofi_env_enter();
	rc = info_find_any_buffers(n, hints);
	if (rc == -FI_ENODATA && strcmp(prov, "net") == 0) { /* part of tcp since libfabric 1.18 */
		free(hints->fabric_attr->prov_name);
		hints->fabric_attr->prov_name = strdup("tcp");
		rc = info_find(n, hints);
	}
	ofi_env_leave();
	ofi_lib.freeinfo(hints);
	if (rc == 0)
		return 0;
	D_ERROR("provider '%s' is not available on interface '%s', domain '%s': %s; `fi_info -p '%s'` lists "
		"where it is available\n",
		attr->provider, attr->interface == NULL ? "" : attr->interface, attr->domain == NULL ? "" : attr->domain,
		ofi_lib.strerror(-rc), prov);
	return ofi_rc(rc);
}

static void
ofi_close(struct na *na)
{
	struct ofi_na *n = CONTAINER_OF(na, struct ofi_na, na);

	if (n->fabric != NULL && n->shm)
		ofi_shm_close(&n->fabric->fid);
	else if (n->fabric != NULL)
		ofi_fid_close(&n->fabric->fid);
	if (n->info != NULL)
		ofi_lib.freeinfo(n->info);
	free(n);
}

static int
ofi_open(const struct na_attr *attr, struct na **ret_na)
{
	struct ofi_na *n;
	const char    *prov;
	int            rc = ofi_lib_load();

	if (rc != 0)
		return rc;
	n = calloc(1, sizeof(*n));
	if (n == NULL)
		return -DER_NOMEM;
	n->na.cls = &na_ofi_class;
	prov      = provider_set(n, attr->provider);
	if (n->form == OFI_URI_IP)
		rc = na_ip_find_own(attr->interface, attr->peer, &n->ip);
	if (rc == 0)
		rc = info_get(n, attr, prov);
	if (rc == 0) {
		n->info->domain_attr->threading = FI_THREAD_DOMAIN;
		n->shm   = strcmp(prov, "shm") == 0;
		n->fd_ok = !n->shm && strcmp(prov, "net") != 0 && strcmp(prov, "sockets") != 0;
		if (n->shm)
			ofi_shm_sweep();
		rc = ofi_rc(ofi_lib.fabric(n->info->fabric_attr, &n->fabric, NULL));
	}
	if (rc != 0) {
		ofi_close(&n->na);
		return rc;
	}
	*ret_na = &n->na;
	return 0;
}

/** A copy of the template that listens on @port (0: any). */
int
ofi_source_info(struct ofi_na *n, int port, struct fi_info **ret_info)
{
	struct fi_info *info = ofi_lib.dupinfo(n->info);

	if (info == NULL)
		return -DER_NOMEM;
	if (n->form == OFI_URI_IP) {
		struct sockaddr_storage *addr = calloc(1, sizeof(*addr));

		if (addr == NULL) {
			ofi_lib.freeinfo(info);
			return -DER_NOMEM;
		}
		*addr = n->ip;
		na_ip_port_set(addr, port);
		free(info->src_addr);
		info->src_addr = addr;
		info->src_addrlen = na_ip_bytes(addr->ss_family);
	}
	*ret_info = info;
	return 0;
}

const struct na_class na_ofi_class = {
	.name = "ofi",
	.match = ofi_match,
	.open = ofi_open,
	.close = ofi_close,
	.ep_open = ofi_ep_open,
	.ep_stop = ofi_ep_stop,
	.ep_close = ofi_ep_close,
	.ep_uri = ofi_ep_uri,
	.ep_name = net_ep_name,
	.ep_progress = ofi_ep_progress,
	.ep_fd = ofi_ep_fd,
	.ep_arm = ofi_ep_arm,
	.ep_busy = ofi_ep_busy,
	.ep_repoll_us = ofi_ep_repoll_us,
	.addr_insert = ofi_addr_insert,
	.addr_insert_name = ofi_addr_insert_name,
	.addr_get = net_addr_get,
	.addr_put = net_addr_put,
	.msg_get = net_msg_get,
	.msg_put = net_msg_put,
	.msg_send = ofi_msg_send,
	.mr_create = ofi_mr_create,
	.mr_destroy = ofi_mr_destroy,
	.rma_start = ofi_rma_start,
	.rma_abort = net_copy_abort,
};

#ifdef __SANITIZE_ADDRESS__
/**
 * The tcp provider of libfabric 1.17 leaks connection requests that are in its event queue when an
 * endpoint is closed. Its symbols are stripped, so the whole library is left out of leak reports.
 */
const char *__lsan_default_suppressions(void);

__attribute__((weak)) const char *
__lsan_default_suppressions(void)
{
	return "leak:libfabric.so\n";
}
#endif
