/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of the libfabric provider share; the theory is in na_ofi.c. */
#pragma once

#include <assert.h>
#include <netinet/in.h>
#include <rdma/fabric.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include "base/hash.h"
#include "na/na_class.h"
#include "na/na_ofi_control.h"
#include "na/na_ofi_lib.h"

#define OFI_PREFIX        "ofi+"
#define OFI_RECV_NR       128      /* receives posted */
#define OFI_SLAB_MSG_NR   32       /* messages allocated at a time */
#define OFI_CQ_READ_NR    16
#define OFI_RETRY_US      1000     /* re-poll while something could not be started */
#define OFI_IDLE_ADDR_NR   1024     /* addresses kept that nobody uses: clients come and go */
#define OFI_IDLE_SHM_NR    32       /* shm has room for 256 in all */
#define OFI_YOUNG_NS      (2000 * 1000000ULL) /* a connection counts as young */
#define OFI_YOUNG_US      10000    /* re-poll while connections are young */
#define OFI_PROBE_FIRST_NS (20 * 1000000ULL)
#define OFI_UNSENT_NS     (5000 * 1000000ULL) /* a peer that takes nothing so long is unreachable */
#define OFI_PACED_BYTES    (32u << 10)         /* of messages to one peer that it has not confirmed */
#define OFI_PACED_EXTRA    256u                /* what each counts besides its bytes */
#define OFI_QUIET_NS       (500 * 1000000ULL)  /* a transfer that is silent this long probes its peer */
#define OFI_CONNECTED_NS   (600 * 1000000000ULL) /* an address is kept this long after a message to it */

enum ofi_uri_form { OFI_URI_IP, OFI_URI_STRING, OFI_URI_HEX };

struct ofi_na {
	struct na          na;
	struct fi_info    *info; /* the template: each endpoint has its own port in a copy */
	struct fid_fabric *fabric;
	enum ofi_uri_form  form;
	enum ofi_revoke         revoke;
	bool               shm;
	bool                    fd_ok;  /* its wait descriptors are usable */
	bool               probe;  /* refused connections are silent: ask by TCP */
	bool                    paced;  /* the provider may hang if a connection's buffers are full */
	struct sockaddr_storage ip;     /* OFI_URI_IP: where endpoints listen, without a port */
};

enum ofi_op_kind { OFI_OP_RECV = 1, OFI_OP_SEND, OFI_OP_RMA };

/** What a completion's context points to. */
struct ofi_op {
	struct fi_context2 ctx;
	enum ofi_op_kind   kind;
	int                rc;   /* once it has completed */
	d_list_t           link; /* ofi_ep.completed */
};
/** A transfer: in pieces, one after the other, where it exceeds what the provider takes at a time.
 */
struct ofi_rma_op {
	struct ofi_op op;
	uint64_t      id;
	uint64_t      at;       /* the bytes before this offset are transferred */
	uint64_t      sent;     /* in messages: the bytes before this offset are requested */
	uint64_t      probe_ns; /* when the peer is probed next */
	uint64_t      quiet_ns; /* the pause before that probe */
};
static_assert(sizeof(struct ofi_rma_op) <= sizeof(((struct na_rma *)0)->prov),
	      "fits a struct na_rma");

struct ofi_mr {
	struct d_hash_node node; /* ofi_ep.mrs */
	struct fid_mr     *fid;
	uint64_t           key, base;
	char              *buf;
	size_t             bytes;
	unsigned           access;
	d_list_t           transfers; /* that peers have begun and not ended */
};

struct ofi_addr {
	struct d_hash_node node;
	fi_addr_t          fi;
	uint32_t           refs; /* na_addr_insert*(), and messages on their way; 0: on ofi_ep.idle */
	d_list_t           idle;
	size_t             name_bytes;
	char               name[NA_NAME_BYTES_MAX];
	d_list_t           msgs; /* struct na_msg that could not be started */
	d_list_t           rmas; /* struct na_rma that could not be started */
	d_list_t           link; /* ofi_ep.blocked iff msgs or rmas has something */
	uint64_t           blocked_ns, probe_ns;
	uint64_t           sent_ns; /* of the last message to this peer; 0: none */
	struct ofi_cut     *cut;     /* NULL, or its host does not acknowledge: na_ofi_cut.c */
	struct ofi_sockets *sockets; /* NULL, or the connections that na_ofi_cut.c has found */
	uint32_t           probe_nr;
	uint32_t           sent_bytes; /* of sends under way, each with OFI_PACED_EXTRA */
	pid_t              pid;      /* shm: of the peer */
	uint64_t           alive_ns; /* shm: last seen alive */
};

struct ofi_msg {
	struct ofi_op    op;
	struct na_msg    msg;
	struct ofi_addr *to;
	char             data[NA_MSG_BYTES_MAX] __attribute__((aligned(64)));
};

/**
 * The last known state of the provider's completion queue. na_mr_destroy() uses it to avoid polling an empty queue. It does so only
 * with providers that add completions solely during our calls.
 */
enum ofi_cq_state {
	OFI_CQ_UNKNOWN,
	OFI_CQ_EMPTY,   /* The last call to the provider has found it empty. */
	OFI_CQ_DRAINED, /* The same, and that call was not a poll. It stands in for the next poll. */
};

struct ofi_ep {
	struct na_ep       ep;
	struct ofi_na     *na;
	struct na_ep_attr  attr;
	struct fi_info    *info;
	struct fid_domain *domain;
	struct fid_cq     *cq;
	struct fid_av     *av;
	struct fid_ep     *fid;
	int                fd;
	bool               stopped;
	bool               has_shared_memory; /* it has registered memory at least once */
	uint64_t           key_next;
	struct d_hash      mrs;       /* by key; empty with OFI_REVOKE_CLOSE */
	d_list_t           completed; /* struct ofi_op that progress has yet to deliver */
	d_list_t           watched;   /* struct na_rma in flight that probe a silent peer */
	uint64_t           rma_id;
	uint64_t           probe_ns; /* when the watched transfers are looked at next */
	size_t             name_bytes;
	char               name[NA_NAME_BYTES_MAX];
	struct d_hash      addrs;   /* by name */
	d_list_t           blocked; /* struct ofi_addr */
	d_list_t           idle;    /* struct ofi_addr that nobody uses, longest first */
	uint32_t           idle_nr;
	d_list_t           pool;    /* struct na_msg */
	void             **slabs;
	uint32_t           slab_nr;
	uint32_t           unposted; /* receives that could not be posted */
	enum ofi_cq_state  cq_state;
	uint64_t           young_ns; /* last time the address table grew or a peer was blocked */
	uint64_t           scan_ns;  /* na_ofi_cut.c searches no descriptors before then */
	uint64_t           active_ns; /* last event; without a descriptor */
};

static inline struct ofi_ep *
ofi_ep_of(struct na_ep *ep)
{
	return CONTAINER_OF(ep, struct ofi_ep, ep);
}

/** Returns the provider's endpoint, for a call that posts an operation. Any such call may move the bytes of other operations. */
static inline struct fid_ep *
ofi_enter(struct ofi_ep *e)
{
	e->cq_state = OFI_CQ_UNKNOWN;
	return e->fid;
}

static inline struct ofi_addr *
ofi_addr_of(na_addr_t addr)
{
	return (struct ofi_addr *)(uintptr_t)addr;
}

static inline struct ofi_rma_op *
ofi_rma_op_of(struct na_rma *rma)
{
	return (struct ofi_rma_op *)rma->prov;
}

/* na_ofi.c */
int ofi_rc(ssize_t fi_rc);
void ofi_fid_close(struct fid *fid);
int ofi_source_info(struct ofi_na *n, int port, struct fi_info **ret_info) MUST_CHECK;

/* na_ofi_ep.c */
int  ofi_ep_open(struct na *na, const struct na_ep_attr *attr, struct na_ep **ret_ep);
void ofi_ep_stop(struct na_ep *ep);
void ofi_ep_close(struct na_ep *ep);
int  ofi_ep_uri(struct na_ep *ep, char *buf, size_t buf_bytes);
const void *ofi_ep_name(struct na_ep *ep, size_t *ret_bytes);

/* na_ofi_addr.c */
static inline size_t
ofi_sockaddr_bytes(int family)
{
	return family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
}
/** "10.0.0.1:31416", "[fd00::1]:31416" */
int  ofi_ip_to_text(const struct sockaddr_storage *addr, char *buf, size_t buf_bytes);
/** "10.0.0.1", "fd00::1"; false: no address. */
bool ofi_ip_from_text(const char *text, struct sockaddr_storage *ret_ip);
void ofi_port_set(struct sockaddr_storage *addr, int port);
int  ofi_addr_insert(struct na_ep *ep, const char *uri, na_addr_t *ret_addr);
int  ofi_addr_insert_name(struct na_ep *ep, const void *name, size_t bytes, na_addr_t *ret_addr);
void ofi_addr_get(struct ofi_ep *e, struct ofi_addr *a);
void ofi_addr_hold(struct na_ep *ep, na_addr_t addr);
void ofi_addr_put(struct na_ep *ep, na_addr_t addr);
/** Closes the connection to the peer at once. Operations on it fail, and the next one connects again. */
void ofi_addr_disconnect(struct ofi_ep *e, struct ofi_addr *a);
void ofi_addrs_free(struct ofi_ep *e);
int  ofi_name_to_uri(const struct ofi_na *n, const char *name, size_t bytes, char *buf,
		     size_t buf_bytes) MUST_CHECK;
/** Does nobody listen at this address? Only a refusal counts; takes no time. */
bool ofi_addr_refuses(const struct ofi_addr *a);

/* na_ofi_route.c */
/** Of a peer's URI; 0: it has no IP address in it. */
int  ofi_uri_family(const char *uri);
/** The address of ours from which the peer can be reached. */
bool ofi_source_ip(const char *uri, struct sockaddr_storage *ret_ip);

/* na_ofi_shm.c */
/** Remove what processes that are no more left in /dev/shm. */
void ofi_shm_sweep(void);
/** Around the life of an endpoint. */
void ofi_shm_ep_opened(void);
void ofi_shm_ep_stopped(const struct ofi_ep *e);
void ofi_shm_ep_closed(void);
/** Close something of an endpoint, or its fabric, when no endpoint of this process can use it. */
void ofi_shm_close(struct fid *fid);
void ofi_shm_addr_init(struct ofi_addr *a);
/** Sending to a peer that is gone succeeds, or crashes when it was in this process: look first. */
bool ofi_shm_gone(struct ofi_addr *a);

/* na_ofi_msg.c */
struct na_msg *ofi_msg_get(struct na_ep *ep);
void ofi_msg_put(struct na_ep *ep, struct na_msg *msg);
void ofi_msg_send(struct na_ep *ep, na_addr_t to, struct na_msg *msg);
/** Reports that @msg was not delivered. The caller keeps @msg. */
void ofi_msg_failed(struct ofi_ep *e, struct ofi_addr *to, const struct na_msg *msg, int rc);
/** The head of a control message about @rma. */
struct ofi_control ofi_control_of(const struct ofi_ep *e, enum ofi_control_kind kind, struct na_rma *rma);
/** Sends @control, followed by a copy of @data. Errors: NOMEM. */
int  ofi_control_send(struct ofi_ep *e, na_addr_t to, const struct ofi_control *control, const void *data, size_t data_bytes);
void ofi_msgs_free(struct ofi_ep *e);
int  ofi_recvs_post(struct ofi_ep *e, uint32_t nr);
/** Try again what could not be started; give up on peers that refuse. Returns events. */
int  ofi_blocked_retry(struct ofi_ep *e);
/** The peer takes nothing now: start its clock. */
void ofi_addr_block(struct ofi_ep *e, struct ofi_addr *a);

/* na_ofi_cq.c */
int  ofi_ep_progress(struct na_ep *ep, uint32_t event_nr);
/** Empties the completion queue without running callbacks. The next ofi_ep_progress() runs them. */
void ofi_cq_drain(struct ofi_ep *e);
int  ofi_ep_fd(struct na_ep *ep);
bool ofi_ep_arm(struct na_ep *ep);
bool ofi_ep_busy(struct na_ep *ep);
uint32_t ofi_ep_repoll_us(struct na_ep *ep);

/* na_ofi_mr.c */
void ofi_mrs_init(struct ofi_ep *e);
/** Also destroys regions that their owner has left registered. The endpoint is stopped. */
void ofi_mrs_fini(struct ofi_ep *e);
int  ofi_mr_create(struct na_ep *ep, void *buf, size_t bytes, unsigned access,
		   struct na_mr **ret_mr, struct na_mr_remote *ret_remote);
void ofi_mr_destroy(struct na_ep *ep, struct na_mr *mr);
/** NULL: no memory is registered under @key. */
struct ofi_mr *ofi_mr_find(struct ofi_ep *e, uint64_t key);
/** Handles a BEGIN or an END. */
void ofi_mr_notice(struct ofi_ep *e, const struct ofi_control *notice);

/* na_ofi_rma.c */
void ofi_rma_start(struct na_ep *ep, struct na_rma *rma);
void ofi_rma_abort(struct na_ep *ep, struct na_rma *rma);
/** 0, or the provider's error; -FI_EAGAIN: later. */
ssize_t ofi_rma_post(struct ofi_ep *e, struct ofi_addr *a, struct na_rma *rma);
/** The provider has completed a piece. Posts the next one, or ends the transfer. */
void ofi_rma_piece_done(struct ofi_ep *e, struct na_rma *rma, int rc);
/** Ends the transfer and runs its callback. */
void ofi_rma_end(struct ofi_ep *e, struct na_rma *rma, int rc);
/** Starts the time after which the peer of @rma counts as silent. */
void ofi_rma_watch(struct ofi_ep *e, struct na_rma *rma);
/** Probes the peers of watched transfers that are silent. */
void ofi_rmas_probe(struct ofi_ep *e);

/* na_ofi_copy.c */
void ofi_copy_start(struct ofi_ep *e, struct na_rma *rma);
void ofi_copy_probe(struct ofi_ep *e, struct na_rma *rma);
/** Handles any control message other than BEGIN and END. */
void ofi_copy_receive(struct ofi_ep *e, const struct ofi_control *control, const char *data, size_t data_bytes);
void ofi_copy_send_failed(struct ofi_ep *e, const struct ofi_control *request, int rc);

/* na_ofi_cut.c */
void ofi_cut_free(struct ofi_addr *a);
