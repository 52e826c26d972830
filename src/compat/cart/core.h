/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An interface to src/cart for the files that include <cart/...>. They cannot use src/cart directly, because both define types of
 * the same names. At this level a request is an opcode and opaque bytes.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <daos_errno.h>
#include <gurt/types.h>

struct crt;
struct crt_ctx;
struct crt_bulk;
struct core_group; /* A secondary group. */
struct core_call;  /* A request, on the sender or on the receiver. */

/* ---- a process ---- */

struct core_attr {
	const char *provider, *interface, *domain;
	int         port;
	bool        server, faults;
	uint32_t    timeout_s, credits, ctx_nr;
};
int         core_open(const struct core_attr *attr, struct crt **ret_crt);
void        core_close(struct crt *crt);
uint64_t    core_incarnation(const struct crt *crt);
/** Returns the name of provider @idx, or NULL after the last one. */
const char *core_provider(uint32_t idx);

int  core_ctx_create(struct crt *crt, void *data, struct crt_ctx **ret_ctx);
void core_ctx_destroy(struct crt_ctx *ctx);
int  core_ctx_idx(struct crt_ctx *ctx);
int  core_ctx_uri(struct crt_ctx *ctx, char *buf, size_t bytes);
/** Returns the number of events handled, or -DER_TIMEDOUT. */
int  core_progress(struct crt_ctx *ctx, int64_t timeout_us);
int  core_progress_cond(struct crt_ctx *ctx, int64_t timeout_us, int (*cond)(void *arg), void *arg);

/* ---- requests ---- */

/** The header of a request. In a handler, @rank and @tag identify the sender. */
struct core_head {
	uint32_t opc, timeout_s;
	d_rank_t rank;
	uint32_t tag;
	bool     one_way, collective, clock_ahead;
};
/** Called once for each request. @reply is valid only during the call. */
typedef void (*core_done_t)(void *arg, int rc, const d_iov_t *reply);
/** Sends a request. @body must stay valid until the callback runs. Until then, *@ret_call may be passed to core_abort(). */
int  core_send(struct crt_ctx *ctx, const struct core_head *head, const d_iov_t *body, core_done_t done, void *arg,
	       struct core_call **ret_call);
void core_abort(struct core_call *call);
/** Sends a reply. If @status is an error, the sender gets that error instead of a reply. */
int  core_reply(struct core_call *call, int status, const d_iov_t *body);
void core_ref(struct core_call *call);
void core_unref(struct core_call *call);

/**
 * Called by crt_progress() for each request (cart_serve.c). @data belongs to the context. core_ref() keeps @call beyond the call.
 */
void cart_on_request(void *data, struct core_call *call, const struct core_head *head, const d_iov_t *body);

/* ---- collective requests ---- */

struct core_cast {
	uint32_t             opc, timeout_s;
	int                  tree_type, tree_ratio; /* The arguments of crt_tree_topo(). */
	const d_rank_list_t *filter;
	bool                 invert;
	const d_iov_t       *chained; /* The chained data, or NULL. It must stay valid until the request ends. */
};
int core_cast(struct crt_ctx *ctx, const struct core_cast *cast, const d_iov_t *body, core_done_t done, void *arg,
	      struct core_call **ret_call);
/** Returns the chained data of a collective request, in its handler. */
d_iov_t core_chained(const struct core_call *call);
/** Called before a collective request is forwarded. An error ends the request at this rank. */
int  cart_on_forward(void *data, struct core_call *call, const struct core_head *head, const d_iov_t *body);
/** Merges @source into @result, whose new bytes come from malloc(). On the starting rank, @call is the result of core_cast(). */
int  cart_on_merge(void *data, const struct core_call *call, uint32_t opc, const d_iov_t *source, d_iov_t *result);
void cart_on_answered(void *data, const struct core_call *call, uint32_t opc, const d_iov_t *result);

/* ---- bulk ---- */

enum { CORE_BULK_RW, CORE_BULK_RO, CORE_BULK_WO };
int      core_bulk_create(struct crt_ctx *ctx, const d_sg_list_t *sgl, int perm, struct crt_bulk **ret_bulk);
/** Frees a local or an unpacked handle. */
void     core_bulk_free(struct crt_bulk *bulk, void *memory);
uint64_t core_bulk_len(struct crt_bulk *bulk);
uint32_t core_bulk_seg_nr(const struct crt_bulk *bulk);
int      core_bulk_bind(struct crt_bulk *bulk);
/** Returns the packed size of a handle. It writes the handle only if @room is large enough. */
size_t   core_bulk_pack(struct crt_bulk *bulk, void *buf, size_t room);
/** Unpacks a handle, and returns the number of bytes read or an error. core_bulk_free() needs *@ret_memory. */
ssize_t  core_bulk_unpack(const void *buf, size_t bytes, struct crt_bulk **ret_bulk, void **ret_memory);
struct core_transfer {
	struct core_call  *call;
	bool               get;
	struct crt_bulk   *remote;
	uint64_t           remote_off, local_off, bytes;
	const d_sg_list_t *local;
};
int core_transfer(const struct core_transfer *transfer, void (*done)(void *arg, int rc), void *arg);

/* ---- the group ---- */

void     core_self_set(struct crt *crt, d_rank_t rank);
d_rank_t core_self(struct crt *crt);
enum core_group_op { CORE_GROUP_REPLACE, CORE_GROUP_ADD, CORE_GROUP_REMOVE };
/** Changes the primary group. @version must not decrease. */
int      core_group_modify(struct crt *crt, uint32_t version, enum core_group_op op, uint32_t nr, const d_rank_t *ranks,
			   char *const *uris);
int      core_group_ranks(struct crt *crt, d_rank_list_t **ret_ranks);
/** Returns the URI of any known tag of a rank. */
int      core_rank_uri(struct crt *crt, d_rank_t rank, uint32_t tag, char *buf, size_t bytes);
void     core_rank_abort(struct crt *crt, d_rank_t rank);
void     core_ep_abort(struct crt *crt, d_rank_t rank, uint32_t tag);

int      core_sub_create(struct crt *crt, const char *name, uint32_t nr, const d_rank_t *ranks, struct core_group **ret_group);
void     core_sub_destroy(struct core_group *group);
int      core_sub_add(struct core_group *group, d_rank_t secondary, d_rank_t primary);
int      core_sub_remove(struct core_group *group, d_rank_t secondary);
int      core_sub_s2p(struct core_group *group, d_rank_t secondary, d_rank_t *ret_primary);
int      core_sub_p2s(struct core_group *group, d_rank_t primary, d_rank_t *ret_secondary);
/** Returns the ranks of a secondary group, in ascending order. */
int      core_sub_ranks(struct core_group *group, d_rank_list_t **ret_ranks);

/* ---- incast variables: @klass is the caller's, and given to what is called here ---- */

struct core_iv;
struct core_iv_attr {
	uint32_t             id;
	int                  tree_type, tree_ratio;
	const d_rank_list_t *ranks; /* NULL for the whole group. */
	uint32_t             class_nr;
	void *const         *classes; /* [class_nr] */
};
enum core_iv_sync { CORE_IV_NONE, CORE_IV_EAGER, CORE_IV_LAZY };
struct core_iv_op {
	uint32_t          class_id;
	d_iov_t           key, value;
	uint64_t          version;
	enum core_iv_sync sync;
	bool              notify, to_root;
};
typedef void (*core_iv_done_t)(void *arg, const d_iov_t *key, const d_iov_t *value, uint64_t version, int rc);
int  core_iv_create(struct crt_ctx *ctx, const struct core_iv_attr *attr, struct core_iv **ret_iv);
void core_iv_destroy(struct core_iv *iv);
/** Frees a namespace. No operation may be in flight. */
void core_iv_free(struct core_iv *iv);
int  core_iv_fetch(struct core_iv *iv, const struct core_iv_op *op, core_iv_done_t done, void *arg);
int  core_iv_update(struct core_iv *iv, const struct core_iv_op *op, core_iv_done_t done, void *arg);
int  core_iv_invalidate(struct core_iv *iv, const struct core_iv_op *op, core_iv_done_t done, void *arg);
/** Returns the number of this rank's children in the tree of @root. */
int  core_iv_child_nr(struct crt *crt, const struct core_iv_attr *attr, d_rank_t root, uint32_t *ret_nr);

/** The core calls the following functions, which cart_iv.c implements. */
d_rank_t cart_iv_root(void *klass, const d_iov_t *key);
size_t   cart_iv_size(void *klass, const d_iov_t *key);
/** Fetches a value into @value, which has space for iov_buf_len bytes. */
int      cart_iv_fetched(void *klass, const d_iov_t *key, d_iov_t *value, uint64_t *version);
int      cart_iv_updated(void *klass, const d_iov_t *key, const d_iov_t *value, uint64_t version);
/** Refreshes a cached value. A NULL @value invalidates it. */
int      cart_iv_refreshed(void *klass, const d_iov_t *key, const d_iov_t *value, uint64_t version);
int      cart_iv_passed_on(void *klass, const d_iov_t *key, const d_iov_t *value, uint64_t version);
enum core_iv_before { CORE_IV_FETCH, CORE_IV_UPDATE, CORE_IV_REFRESH };
/** Arranges a call of go(@arg), now or later. */
void     cart_iv_before(void *klass, enum core_iv_before what, const d_iov_t *key, void (*go)(void *arg), void *arg);

/* ---- who is alive ---- */

int  core_swim_enable(struct crt_ctx *ctx);
void core_swim_disable(struct crt_ctx *ctx);
/** Returns a rank's status, from SWIM_MEMBER_ALIVE to SWIM_MEMBER_DEAD. */
int  core_swim_status(struct crt *crt, d_rank_t rank);
/** The core calls this when the status of a rank changes. */
void cart_on_rank(d_rank_t rank, uint64_t incarnation, bool alive);
