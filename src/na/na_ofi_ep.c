/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Endpoints of libfabric: opening, and an order of closing that leaves no memory in use. */
#define D_LOGFAC LOG_FAC_NA
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include <rdma/fi_cm.h>
#include <rdma/fi_errno.h>
#include "base/descriptors.h"
#include "base/log.h"
#include "na/na_ofi.h"

static void
fid_close(const struct ofi_ep *e, struct fid *fid)
{
	if (e->na->shm)
		ofi_shm_close(fid);
	else
		ofi_fid_close(fid);
}

static int
ep_fids_open(struct ofi_ep *e)
{
	struct fi_cq_attr cq = {.size     = e->info->rx_attr->size + e->info->tx_attr->size,
				.format   = FI_CQ_FORMAT_MSG,
				.wait_obj = e->na->fd_ok ? FI_WAIT_FD : FI_WAIT_NONE};
	struct fi_av_attr av = {.type = FI_AV_TABLE, .count = 256};
	int               rc = fi_domain(e->na->fabric, e->info, &e->domain, NULL);

	if (rc == 0)
		rc = fi_cq_open(e->domain, &cq, &e->cq, NULL);
	if (rc == 0)
		rc = fi_av_open(e->domain, &av, &e->av, NULL);
	if (rc == 0) {
		struct ofi_signals signals; /* the shm provider installs handlers with its first endpoint */

		ofi_signals_save(&signals);
		ofi_env_enter();
		rc = fi_endpoint(e->domain, e->info, &e->fid, NULL);
		ofi_env_leave();
		ofi_signals_restore(&signals);
	}
	if (rc == 0)
		rc = fi_ep_bind(e->fid, &e->cq->fid, FI_TRANSMIT | FI_RECV);
	if (rc == 0)
		rc = fi_ep_bind(e->fid, &e->av->fid, 0);
	if (rc == 0)
		rc = fi_enable(e->fid);
	if (rc == 0 && e->na->fd_ok && fi_control(&e->cq->fid, FI_GETWAIT, &e->fd) != 0)
		e->fd = -1; /* has none: is looked at by the clock */
	return rc;
}

static void
open_failed(struct ofi_ep *e, int fi_rc)
{
	struct sockaddr_storage ip = e->na->ip;
	char                    at[64] = "(local)";

	if (e->na->form == OFI_URI_IP) {
		na_ip_port_set(&ip, e->net.attr.port);
		na_ip_to_text(&ip, at, sizeof(at));
	}
	(void)d_descriptors_exhausted();
	if (fi_rc == -FI_EADDRINUSE)
		na_ip_report_in_use(&ip);
	else if (strstr(e->na->na.provider, "verbs") != NULL)
		D_ERROR("%s endpoint at %s cannot be opened: %s; RDMA needs `ulimit -l unlimited`, and a device with small queues, "
			"such as Soft-RoCE, needs FI_UNIVERSE_SIZE=128\n",
			e->na->na.provider, at, ofi_lib.strerror(-fi_rc));
	else
		D_ERROR("%s endpoint at %s cannot be opened: %s\n", e->na->na.provider, at, ofi_lib.strerror(-fi_rc));
}

static int
ep_setup(struct ofi_ep *e)
{
	int rc = ofi_source_info(e->na, e->net.attr.port, &e->info);
	int fi;

	if (rc != 0)
		return rc;
	fi = ep_fids_open(e);
	if (fi == 0) {
		e->net.name_bytes = sizeof(e->net.name);
		fi = fi_getname(&e->fid->fid, e->net.name, &e->net.name_bytes);
	}
	if (fi != 0) {
		open_failed(e, fi);
		return ofi_rc(fi);
	}
	if (e->net.name_bytes > sizeof(e->net.name))
		return -DER_OVERFLOW;
	return ofi_recvs_post(e, OFI_RECV_NR);
}

int
ofi_ep_open(struct na *na, const struct na_ep_attr *attr, struct na_ep **ret_ep)
{
	struct ofi_ep *e = calloc(1, sizeof(*e));
	int            rc;

	if (e == NULL)
		return -DER_NOMEM;
	net_ep_init(&e->net, &na_ofi_class, attr);
	e->na = CONTAINER_OF(na, struct ofi_na, na);
	e->net.ep.uses_tcp = e->na->form == OFI_URI_IP && !na->has_rdma;
	e->fd = -1;
	d_list_init(&e->blocked);
	if (e->na->shm)
		ofi_shm_ep_opened();
	rc = ep_setup(e);
	if (rc != 0) {
		ofi_ep_close(&e->net.ep);
		return rc;
	}
	*ret_ep = &e->net.ep;
	return 0;
}

void
ofi_ep_stop(struct na_ep *ep)
{
	struct ofi_ep *e = ofi_ep_of(ep);

	if (e->fid != NULL && e->na->shm)
		ofi_shm_ep_stopped(e);
	if (e->fid != NULL)
		fid_close(e, &e->fid->fid);
	e->fid     = NULL;
	e->stopped = true;
	d_list_init(&e->net.copies); /* They end without a callback, and their owners may free them. */
}

void
ofi_ep_close(struct na_ep *ep)
{
	struct ofi_ep *e = ofi_ep_of(ep);

	ofi_ep_stop(ep);
	net_regions_destroy(&e->net);
	if (e->av != NULL)
		fid_close(e, &e->av->fid);
	if (e->cq != NULL)
		fid_close(e, &e->cq->fid);
	if (e->domain != NULL)
		fid_close(e, &e->domain->fid);
	if (e->na->shm)
		ofi_shm_ep_closed();
	if (e->info != NULL)
		ofi_lib.freeinfo(e->info);
	net_ep_fini(&e->net);
	free(e);
}

int
ofi_ep_uri(struct na_ep *ep, char *buf, size_t buf_bytes)
{
	struct ofi_ep *e = ofi_ep_of(ep);

	return ofi_name_to_uri(e->na, e->net.name, e->net.name_bytes, buf, buf_bytes);
}
