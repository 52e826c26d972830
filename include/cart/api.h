/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * CART: requests and bulk data between processes of a program's own. Servers have ranks, a group of them has a name;
 * clients know the
 * group's addresses. DAOS itself needs none of this: daos_init() makes its own connections.
 *
 *     #define HELLO_IN  ((d_string_t)(name) CRT_VAR) ((int32_t)(times) CRT_VAR)
 *     #define HELLO_OUT ((int32_t)(rc) CRT_VAR)
 *     CRT_RPC_DECLARE(hello, HELLO_IN, HELLO_OUT)              // struct hello_in, struct hello_out
 *     CRT_RPC_DEFINE(hello, HELLO_IN, HELLO_OUT)               // once in a program
 *
 *     crt_init("group", CRT_FLAG_BIT_SERVER);                  // a client: 0
 *     crt_context_create(&ctx);
 *     CRT_RPC_SRV_REGISTER(0x0A010000, 0, hello, hello_hdlr);  // a client: CRT_RPC_REGISTER
 *     crt_rank_self_set(0, 1);
 *     while (!done) crt_progress(ctx, 1000);                   // handlers and callbacks run in it
 *
 * Functions return 0 or a negative code: -DER_INVAL for a missing argument, -DER_UNINIT before crt_init(). A process has
 * one primary
 * group at a time. src/cart/README.md describes how requests travel.
 */
#ifndef __CRT_API_H__
#define __CRT_API_H__

#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>
#include <cart/fields.h>
#include <cart/iv.h>
#include <cart/swim.h>
#include <cart/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- beginning and end ---- */

/** Counted: each call needs a crt_finalize(). @param grpid  NULL: CRT_DEFAULT_GRPID @param opt  NULL: from the environment */
int
crt_init_opt(crt_group_id_t grpid, uint32_t flags, crt_init_options_t *opt);
static inline int
crt_init(crt_group_id_t grpid, uint32_t flags)
{
	return crt_init_opt(grpid, flags, NULL);
}
/** -DER_BUSY: there are contexts left. */
int
crt_finalize(void);
/** Providers this machine has. @param info_string  NULL: all; else "ofi", "tcp" or "ofi+tcp". Errors: NONEXIST there are none */
int
crt_protocol_info_get(const char *info_string, struct crt_protocol_info **protocol_info_p);
void
crt_protocol_info_free(struct crt_protocol_info *protocol_info);

/* ---- contexts: each has an index, the tag by which others reach it ---- */

int
crt_context_create(crt_context_t *crt_ctx) __asm__("cart_context_create");
/** 1: of several interfaces the first is used. */
uint32_t
crt_num_ifaces_get(void);
int
crt_context_create_on_iface_idx(uint32_t iface_index, crt_context_t *crt_ctx);
int
crt_iface_name2idx(const char *iface_name, int *idx);
int
crt_context_create_on_iface(const char *iface_name, crt_context_t *crt_ctx);
/** Of requests that are created from now on. 0 is -DER_INVAL. */
int
crt_context_set_timeout(crt_context_t crt_ctx, uint32_t timeout_sec);
int
crt_context_get_timeout(crt_context_t crt_ctx, uint32_t *timeout_sec);
/** @param force  0: -DER_BUSY while requests are in flight; else they end with -DER_CANCELED */
int
crt_context_destroy(crt_context_t crt_ctx, int force) __asm__("cart_context_destroy");
/** No request is in flight. */
bool
crt_context_ep_empty(crt_context_t crt_ctx);
/** Progress until none is. @param timeout  seconds, then -DER_TIMEDOUT; 0: for ever */
int
crt_context_flush(crt_context_t crt_ctx, uint64_t timeout);
int
crt_context_idx(crt_context_t crt_ctx, int *ctx_idx) __asm__("cart_context_idx");
int
crt_context_num(int *ctx_num);
/** free() it. */
int
crt_context_uri_get(crt_context_t crt_ctx, char **uri);
int
crt_context_quota_limit_set(crt_context_t crt_ctx, crt_quota_type_t quota, int value);
int
crt_context_quota_limit_get(crt_context_t crt_ctx, crt_quota_type_t quota, int *value);
/** @param timeout  us, then -DER_TIMEDOUT; 0: only look */
int
crt_progress(crt_context_t crt_ctx, int64_t timeout) __asm__("cart_progress");
/** Until @cond_cb returns not 0: 0 if that is positive, else its value. @param timeout  us, then -DER_TIMEDOUT; -1: for ever */
int
crt_progress_cond(crt_context_t crt_ctx, int64_t timeout, crt_progress_cond_cb_t cond_cb,
		  void *arg) __asm__("cart_progress_cond");
/** Called in each crt_progress(); returns the time that it may wait at most, us. */
typedef int64_t (*crt_progress_cb)(crt_context_t ctx, int64_t timeout, void *arg);
int
crt_register_progress_cb(crt_progress_cb cb, int ctx_idx, void *arg) __asm__("cart_register_progress_cb");
/** -DER_NONEXIST: not registered with these arguments. */
int
crt_unregister_progress_cb(crt_progress_cb cb, int ctx_idx, void *arg) __asm__("cart_unregister_progress_cb");

/* ---- requests ---- */

/** @param tgt_ep  NULL: crt_req_set_endpoint() says it. Errors: UNREG | NOMEM | NONEXIST no such group or rank */
int
crt_req_create(crt_context_t crt_ctx, crt_endpoint_t *tgt_ep, crt_opcode_t opc, crt_rpc_t **req) __asm__("cart_req_create");
/** -DER_INVAL: it has one. */
int
crt_req_set_endpoint(crt_rpc_t *req, crt_endpoint_t *tgt_ep);
int
crt_req_set_timeout(crt_rpc_t *req, uint32_t timeout_sec) __asm__("cart_req_set_timeout");
int
crt_req_get_timeout(crt_rpc_t *req, uint32_t *timeout_sec);
/** Keep it beyond the handler or the callback, until crt_req_decref(). */
void
crt_req_addref(crt_rpc_t *req) __asm__("cart_req_addref");
void
crt_req_decref(crt_rpc_t *req) __asm__("cart_req_decref");
/** Takes the request. With @complete_cb it always returns 0, and that says how it ended. What cr_input points to is needed
 *  until then. */
int
crt_req_send(crt_rpc_t *req, crt_cb_t complete_cb, void *arg) __asm__("cart_req_send");
/** Of a request that a handler got. -DER_PROTO: nobody waits for a reply. */
int
crt_reply_send(crt_rpc_t *req) __asm__("cart_reply_send");
/** And free what came in: cr_input is gone. */
int
crt_reply_send_input_free(crt_rpc_t *req);
static inline void *
crt_req_get(crt_rpc_t *rpc)
{
	return rpc->cr_input;
}
static inline void *
crt_reply_get(crt_rpc_t *rpc)
{
	return rpc->cr_output;
}
/** CRT_NO_RANK: a client. */
int
crt_req_src_rank_get(crt_rpc_t *req, d_rank_t *rank);
int
crt_req_dst_rank_get(crt_rpc_t *req, d_rank_t *rank);
int
crt_req_dst_tag_get(crt_rpc_t *req, uint32_t *tag);
/** How long its sender waits. */
int
crt_req_src_timeout_get(crt_rpc_t *rpc, uint32_t *timeout);
/** Who sent it, for messages: the URI of a server, "client" of others. Valid as long as the request. */
char *
crt_req_origin_addr_get(crt_rpc_t *rpc);
int
crt_req_get_proto_ver(crt_rpc_t *req);
/** It ends with -DER_CANCELED, unless it has ended. */
int
crt_req_abort(crt_rpc_t *req) __asm__("cart_req_abort");
/** All in flight to @rank end, in any context. */
int
crt_rank_abort(d_rank_t rank) __asm__("cart_rank_abort");
int
crt_rank_abort_all(crt_group_t *grp);
int
crt_ep_abort(crt_endpoint_t *ep) __asm__("cart_ep_abort");

/* ---- protocols ---- */

/** Requests of one subject and version. Errors: EXIST */
int
crt_proto_register(struct crt_proto_format *cpf) __asm__("cart_proto_register");
/** Which of @ver [count <= 32] a server knows. @param timeout  seconds; 0: the default */
int
crt_proto_query(crt_endpoint_t *tgt_ep, crt_opcode_t base_opc, uint32_t *ver, int count, uint32_t timeout, crt_proto_query_cb_t cb,
		void *arg) __asm__("cart_proto_query");
int
crt_proto_query_with_ctx(crt_endpoint_t *tgt_ep, crt_opcode_t base_opc, uint32_t *ver, int count, uint32_t timeout,
			 crt_proto_query_cb_t cb, void *arg, crt_context_t ctx);
/** A single request, to be sent. @param flags  CRT_RPC_FEAT_* */
int
crt_rpc_register(crt_opcode_t opc, uint32_t flags, struct crt_req_format *drf);
/** To be answered. */
int
crt_rpc_srv_register(crt_opcode_t opc, uint32_t flags, struct crt_req_format *crf, crt_rpc_cb_t rpc_handler);
/** Run @rpc_hdlr(@rpc_hdlr_arg) now or elsewhere. An error is what the sender gets. */
typedef int (*crt_rpc_task_t)(crt_context_t *ctx, void *rpc_hdlr_arg, void (*rpc_hdlr)(void *), void *arg);
/** How handlers are started in this context. @param iv_resp_cb  not called */
int
crt_context_register_rpc_task(crt_context_t crt_ctx, crt_rpc_task_t rpc_cb, crt_rpc_task_t iv_resp_cb,
			      void *arg) __asm__("cart_context_register_rpc_task");

/* ---- collective requests: one to many ranks, over a tree ---- */

enum crt_tree_type {
	CRT_TREE_INVALID = 0,
	CRT_TREE_MIN = 1,
	CRT_TREE_FLAT = 1,    /**< the sender reaches all others itself */
	CRT_TREE_KARY = 2,    /**< each rank reaches up to branch_ratio others */
	CRT_TREE_KNOMIAL = 3, /**< those reached early reach more */
	CRT_TREE_MAX = 3,
};
#define CRT_TREE_TYPE_SHIFT (16U)
#define CRT_TREE_MAX_RATIO  (64)
#define CRT_TREE_MIN_RATIO  (2)
static inline int
crt_tree_topo(enum crt_tree_type tree_type, uint32_t branch_ratio)
{
	if (tree_type < CRT_TREE_MIN || tree_type > CRT_TREE_MAX)
		return -DER_INVAL;
	return (int)((uint32_t)tree_type << CRT_TREE_TYPE_SHIFT | (branch_ratio & 0xffff));
}

struct crt_corpc_ops {
	/** Merge the output of @source into that of @result, which began zeroed. @param arg  of crt_corpc_req_create();
	 *  NULL elsewhere */
	int (*co_aggregate)(crt_rpc_t *source, crt_rpc_t *result, void *arg);
	/** Before it is sent on; an error ends it here. NULL: nothing. */
	int (*co_pre_forward)(crt_rpc_t *rpc, void *arg);
	/** After this rank has answered. NULL: nothing. */
	int (*co_post_reply)(crt_rpc_t *rpc, void *arg);
};
/** @param drf, rpc_handler  NULL: as registered before @param co_ops  NULL: replies are not merged */
int
crt_corpc_register(crt_opcode_t opc, struct crt_req_format *drf, crt_rpc_cb_t rpc_handler, struct crt_corpc_ops *co_ops);
/**
 * A request of a server to @grp without @filter_ranks, or with CRT_RPC_FLAG_FILTER_INVERT only to them; then like any other.
 * @param filter_ranks  NULL: none; ranks of the primary group
 * @param co_bulk_hdl   NULL, or data that each rank gets, as cr_co_bulk_hdl
 */
int
crt_corpc_req_create(crt_context_t crt_ctx, crt_group_t *grp, d_rank_list_t *filter_ranks, crt_opcode_t opc, crt_bulk_t co_bulk_hdl,
		     void *priv, uint32_t flags, int tree_topo, crt_rpc_t **req);

/* ---- bulk data: memory that others reach ---- */

/** @param sgl  its memory is needed until crt_bulk_free() */
int
crt_bulk_create(crt_context_t crt_ctx, d_sg_list_t *sgl, crt_bulk_perm_t bulk_perm,
		crt_bulk_t *bulk_hdl) __asm__("cart_bulk_create");
/** Let the handle say whose memory it is, so that who gets it may pass it on to a third. */
int
crt_bulk_bind(crt_bulk_t bulk_hdl, crt_context_t crt_ctx) __asm__("cart_bulk_bind");
int
crt_bulk_addref(crt_bulk_t bulk_hdl);
/** The segments of memory of this process. -DER_TRUNC: sg_nr is too small, sg_nr_out says how many there are. */
int
crt_bulk_access(crt_bulk_t bulk_hdl, d_sg_list_t *sgl);
int
crt_bulk_free(crt_bulk_t bulk_hdl) __asm__("cart_bulk_free");
/** @param opid  NULL, or for crt_bulk_abort(). @complete_cb runs once, unless this fails. Errors: OVERFLOW beyond the end
 *  of either */
int
crt_bulk_transfer(struct crt_bulk_desc *bulk_desc, crt_bulk_cb_t complete_cb, void *arg,
		  crt_bulk_opid_t *opid) __asm__("cart_bulk_transfer");
/** With the owner of a bound handle, whoever sent the request. */
int
crt_bulk_bind_transfer(struct crt_bulk_desc *bulk_desc, crt_bulk_cb_t complete_cb, void *arg, crt_bulk_opid_t *opid);
int
crt_bulk_get_len(crt_bulk_t bulk_hdl, size_t *bulk_len);
int
crt_bulk_get_sgnum(crt_bulk_t bulk_hdl, unsigned int *bulk_sgnum);
/** Its callback gets -DER_CANCELED, once the network has left the memory. */
int
crt_bulk_abort(crt_context_t crt_ctx, crt_bulk_opid_t opid);

/* ---- groups ---- */

/** NULL: there is none of that name. @param grp_id  NULL: the primary group */
crt_group_t *
crt_group_lookup(crt_group_id_t grp_id) __asm__("cart_group_lookup");
/** A secondary group, or the view of a client. @param grp_destroy_cb  NULL, or called before it returns */
typedef int (*crt_grp_destroy_cb_t)(void *arg, int status);
int
crt_group_destroy(crt_group_t *grp, crt_grp_destroy_cb_t grp_destroy_cb, void *arg);
/** This process's rank. -DER_NONEXIST: it has none. */
int
crt_group_rank(crt_group_t *grp, d_rank_t *rank);
int
crt_group_version(crt_group_t *grp, uint32_t *version) __asm__("cart_group_version");
int
crt_group_version_set(crt_group_t *grp, uint32_t version);
int
crt_group_size(crt_group_t *grp, uint32_t *size) __asm__("cart_group_size");
/** d_rank_list_free() it. */
int
crt_group_ranks_get(crt_group_t *group, d_rank_list_t **list);
/** A server's rank, once. @param group_version_min  the version of the group that it joins; not 0 */
int
crt_rank_self_set(d_rank_t rank, uint32_t group_version_min) __asm__("cart_rank_self_set");
/** free() it. -DER_OOG: not known. */
int
crt_rank_uri_get(crt_group_t *grp, d_rank_t rank, int tag, char **uri);
int
crt_self_uri_get(int tag, char **uri);
/** A number that another run of this process does not have. */
int
crt_self_incarnation_get(uint64_t *incarnation);
/** @param uri  of the rank's context 0 */
int
crt_group_primary_rank_add(crt_context_t ctx, crt_group_t *grp, d_rank_t primary_rank, char *uri);
int
crt_group_rank_remove(crt_group_t *group, d_rank_t rank);
/**
 * Change the members in one step.
 * @param ctxs, incarnations  may be NULL
 * @param uris     of each rank's context 0; NULL to remove
 * @param version  above the present one, else -DER_GRPVER
 */
int
crt_group_primary_modify(crt_group_t *grp, crt_context_t *ctxs, int num_ctxs, d_rank_list_t *ranks, uint64_t *incarnations,
			 char **uris, crt_group_mod_op_t op, uint32_t version);

/** The servers, as a client knows them. */
int
crt_group_view_create(crt_group_id_t grpid, crt_group_t **ret_grp);
int
crt_group_view_destroy(crt_group_t *grp);
/** Write addresses into a file, "GROUP.attach_info_tmp", that clients attach with. @param forall  false: only this rank's */
int
crt_group_config_save(crt_group_t *grp, bool forall);
int
crt_group_config_remove(crt_group_t *grp);
/** Where it is; else in CRT_ATTACH_INFO_PATH, else in /tmp. */
int
crt_group_config_path_set(const char *path);
/** A view of what is in the file. */
int
crt_group_attach(crt_group_id_t srv_grpid, crt_group_t **attached_grp);
int
crt_group_detach(crt_group_t *attached_grp);

/** Some ranks of the primary group, with numbers of their own. @param ranks  NULL: none yet */
int
crt_group_secondary_create(crt_group_id_t grp_name, crt_group_t *primary_grp, d_rank_list_t *ranks,
			   crt_group_t **ret_grp) __asm__("cart_group_secondary_create");
int
crt_group_secondary_destroy(crt_group_t *grp) __asm__("cart_group_secondary_destroy");
int
crt_group_secondary_rank_add(crt_group_t *grp, d_rank_t secondary_rank,
			     d_rank_t primary_rank) __asm__("cart_group_secondary_rank_add");
int
crt_group_secondary_modify(crt_group_t *grp, d_rank_list_t *sec_ranks, d_rank_list_t *prim_ranks, crt_group_mod_op_t op,
			   uint32_t version);
/** Who leaves the primary group leaves the others, too. */
int
crt_group_auto_rank_remove(crt_group_t *grp, bool enable);
int
crt_group_rank_p2s(crt_group_t *subgrp, d_rank_t rank_in, d_rank_t *rank_out) __asm__("cart_group_rank_p2s");
int
crt_group_rank_s2p(crt_group_t *subgrp, d_rank_t rank_in, d_rank_t *rank_out) __asm__("cart_group_rank_s2p");

/* ---- who is alive ---- */

/** The servers watch each other from contexts of this index. */
int
crt_swim_init(int crt_ctx_idx);
void
crt_swim_fini(void);
int
crt_rank_state_get(crt_group_t *grp, d_rank_t rank, struct swim_member_state *state);

enum crt_event_source { CRT_EVS_UNKNOWN, CRT_EVS_SWIM, CRT_EVS_GRPMOD };
enum crt_event_type { CRT_EVT_ALIVE, CRT_EVT_DEAD };
/** A rank was found alive or dead, or joined or left the group. It does not wait. */
typedef void (*crt_event_cb)(d_rank_t rank, uint64_t incarnation, enum crt_event_source src, enum crt_event_type type, void *arg);
int
crt_register_event_cb(crt_event_cb event_handler, void *arg);
/** -DER_NONEXIST: not registered with these arguments. */
int
crt_unregister_event_cb(crt_event_cb event_handler, void *arg);
typedef void (*crt_hlc_error_cb)(void *arg);
/** Called when a request comes from a machine whose clock is more than a second ahead. One; NULL: none. */
int
crt_register_hlc_error_cb(crt_hlc_error_cb event_handler, void *arg);

/* ---- values in requests: one function encodes, decodes and frees ---- */

typedef enum {
	CRT_PROC_ENCODE,
	CRT_PROC_DECODE,
	CRT_PROC_FREE /**< what decoding allocated */
} crt_proc_op_t;
#define ENCODING(proc_op) ((proc_op) == CRT_PROC_ENCODE)
#define DECODING(proc_op) ((proc_op) == CRT_PROC_DECODE)
#define FREEING(proc_op)  ((proc_op) == CRT_PROC_FREE)

int
crt_proc_get_op(crt_proc_t proc, crt_proc_op_t *proc_op);
int
crt_proc_memcpy(crt_proc_t proc, crt_proc_op_t proc_op, void *data, size_t data_size);
#define crt_proc_raw crt_proc_memcpy
int
crt_proc_int8_t(crt_proc_t proc, crt_proc_op_t proc_op, int8_t *data);
int
crt_proc_uint8_t(crt_proc_t proc, crt_proc_op_t proc_op, uint8_t *data) __asm__("cart_proc_uint8_t");
int
crt_proc_int16_t(crt_proc_t proc, crt_proc_op_t proc_op, int16_t *data);
int
crt_proc_uint16_t(crt_proc_t proc, crt_proc_op_t proc_op, uint16_t *data) __asm__("cart_proc_uint16_t");
int
crt_proc_int32_t(crt_proc_t proc, crt_proc_op_t proc_op, int32_t *data) __asm__("cart_proc_int32_t");
int
crt_proc_uint32_t(crt_proc_t proc, crt_proc_op_t proc_op, uint32_t *data) __asm__("cart_proc_uint32_t");
int
crt_proc_int64_t(crt_proc_t proc, crt_proc_op_t proc_op, int64_t *data) __asm__("cart_proc_int64_t");
int
crt_proc_uint64_t(crt_proc_t proc, crt_proc_op_t proc_op, uint64_t *data) __asm__("cart_proc_uint64_t");
int
crt_proc_bool(crt_proc_t proc, crt_proc_op_t proc_op, bool *data) __asm__("cart_proc_bool");
/** A handle that came in lives as long as its request, or until the last crt_bulk_free(). */
int
crt_proc_crt_bulk_t(crt_proc_t proc, crt_proc_op_t proc_op, crt_bulk_t *bulk_hdl) __asm__("cart_proc_crt_bulk_t");
int
crt_proc_d_string_t(crt_proc_t proc, crt_proc_op_t proc_op, d_string_t *data);
int
crt_proc_d_const_string_t(crt_proc_t proc, crt_proc_op_t proc_op, d_const_string_t *data);
int
crt_proc_uuid_t(crt_proc_t proc, crt_proc_op_t proc_op, uuid_t *data);
int
crt_proc_d_rank_list_t(crt_proc_t proc, crt_proc_op_t proc_op, d_rank_list_t **data);
int
crt_proc_d_iov_t(crt_proc_t proc, crt_proc_op_t proc_op, d_iov_t *data);
int
crt_proc_d_sg_list_t(crt_proc_t proc, crt_proc_op_t proc_op, d_sg_list_t *data);
/** The number of elements of an array, and when decoding zeroed memory for them, by malloc(). */
int
crt_proc_array(crt_proc_t proc, crt_proc_op_t proc_op, uint64_t *count, void **elements, size_t element_bytes);
#define crt_proc__Bool          crt_proc_bool
#define crt_proc_d_rank_t       crt_proc_uint32_t
#define crt_proc_int            crt_proc_int32_t
#define crt_proc_crt_status_t   crt_proc_int32_t
#define crt_proc_crt_group_id_t crt_proc_d_string_t

/** For values outside requests. What does not fit into @buf when encoding is only counted. */
int
crt_proc_create(crt_context_t crt_ctx, void *buf, size_t buf_size, crt_proc_op_t proc_op, crt_proc_t *proc);
int
crt_proc_destroy(crt_proc_t proc);
int
crt_proc_reset(crt_proc_t proc, void *buf, size_t buf_size, crt_proc_op_t proc_op);
size_t
crp_proc_get_size_used(crt_proc_t proc);

/** Not worth an error in the log. */
static inline bool
crt_quiet_error(int err)
{
	return err == -DER_GRPVER;
}

/* ---- declaring requests ---- */

/** struct NAME_in, struct NAME_out; <cart/fields.h> says how fields are written. */
#define CRT_RPC_DECLARE(rpc_name, fields_in, fields_out)                                                                         \
	CRT_GEN_STRUCT(rpc_name##_in, fields_in)                                                                                 \
	CRT_GEN_STRUCT(rpc_name##_out, fields_out)                                                                               \
	extern struct crt_req_format CQF_##rpc_name;
#define CRT_RPC_DEFINE(rpc_name, fields_in, fields_out)                                                                          \
	CRT_GEN_PROC_FUNC(rpc_name##_in, fields_in)                                                                              \
	CRT_GEN_PROC_FUNC(rpc_name##_out, fields_out)                                                                            \
	struct crt_req_format CQF_##rpc_name = {(crt_proc_cb_t)crt_proc_##rpc_name##_in, (crt_proc_cb_t)crt_proc_##rpc_name##_out, \
						sizeof(struct rpc_name##_in), sizeof(struct rpc_name##_out)};
#define CRT_RPC_REGISTER(opcode, flags, rpc_name) crt_rpc_register(opcode, flags, &CQF_##rpc_name)
#define CRT_RPC_SRV_REGISTER(opcode, flags, rpc_name, rpc_handler) \
	crt_rpc_srv_register(opcode, flags, &CQF_##rpc_name, rpc_handler)
#define CRT_RPC_CORPC_REGISTER(opcode, rpc_name, rpc_handler, co_ops) \
	crt_corpc_register(opcode, &CQF_##rpc_name, rpc_handler, co_ops)

#ifdef __cplusplus
}
#endif

#endif /* __CRT_API_H__ */
