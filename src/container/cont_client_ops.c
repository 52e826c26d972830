/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Calls about an open container: query, properties, attributes, object numbers, snapshots. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "container/cont_client_fence.h"
#include "container/cont_client_int.h"
#include "container/cont_notice.h"
#include "dc/dc_call.h"
#include "platform/platform.h"
#include "security/sec_capas.h"

/** A call under way: what it needs besides its arguments. */
struct op {
	struct dc_cont      *cont;
	uint32_t             idx;
	daos_prop_t         *prop;  /* query: to be filled */
	struct crt_u32_array types;
	d_iov_t              props; /* set */
	struct dc_attr_args  args;
	struct pool_attrs    attrs;
};

static void
op_free(struct op *op)
{
	dc_cont_put(op->cont);
	free(op->types.v);
	free(op->props.iov_buf);
	free(op->attrs.v);
	free(op);
}

/** @ret_op with the container of the handle. */
static int
op_make(tse_task_t *task, daos_handle_t coh, uint32_t idx, struct op **ret_op)
{
	struct dc_cont *cont = dc_hdl2cont(dc_task2client(task), coh);
	struct op      *op;

	if (cont == NULL)
		return -DER_NO_HDL;
	op = calloc(1, sizeof(*op));
	if (op == NULL) {
		dc_cont_put(cont);
		return -DER_NOMEM;
	}
	D_ASSERT(idx < CONT_RPC_NR);
	op->cont = cont;
	op->idx = idx;
	*ret_op = op;
	return 0;
}

static int
op_call(tse_task_t *task, struct op *op, void *in, size_t in_bytes, dc_rpc_done_t done)
{
	return cont_svc_call(task, op->cont, op->idx, in, in_bytes, done, op);
}

static int
op_fail(tse_task_t *task, struct op *op, int rc)
{
	op_free(op);
	return cont_task_fail(task, rc);
}

/** For requests whose reply says nothing else. */
static int
plain_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	op_free(arg);
	return rc;
}

/* ---- query ---- */

static int
query_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_cont_query_t *args = dc_task_get_args(task);
	struct cont_query_out   *out = rc == 0 ? rpc->cr_output : NULL;
	struct op               *op = arg;
	daos_prop_t             *got = NULL;

	if (rc == 0 && args->info != NULL)
		*args->info = out->info;
	if (rc == 0 && op->prop != NULL) {
		rc = prop_list_decode(out->props.iov_buf, out->props.iov_len, &got);
		if (rc == 0)
			rc = dc_pool_prop_hand_out(op->prop, got);
		daos_prop_free(got);
	}
	op_free(op);
	return rc;
}

int
dc_cont_query(tse_task_t *task)
{
	const daos_cont_query_t *args = dc_task_get_args(task);
	struct cont_query_in     in = {0};
	struct op               *op;
	int                      rc = op_make(task, args->coh, CONT_QUERY, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	op->prop = args->prop;
	if (op->prop != NULL)
		rc = dc_pool_prop_types(op->prop, &in.prop_all, &op->types);
	in.prop_types = op->types;
	return rc != 0 ? op_fail(task, op, rc) : op_call(task, op, &in, sizeof(in), query_done);
}

/* ---- set properties ---- */

int
dc_cont_set_prop(tse_task_t *task)
{
	const daos_cont_set_prop_t *args = dc_task_get_args(task);
	struct cont_prop_set_in     in = {0};
	struct op                  *op;
	int                         rc = op_make(task, args->coh, CONT_PROP_SET, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	rc = args->prop == NULL || args->prop->dpp_nr == 0
		     ? -DER_INVAL
		     : prop_list_check(PROP_CONT, args->prop, PROP_SERVICE | PROP_CREATE | PROP_INERT);
	if (rc == 0)
		rc = prop_list_encode(args->prop, &op->props);
	in.props = op->props;
	return rc != 0 ? op_fail(task, op, rc) : op_call(task, op, &in, sizeof(in), plain_done);
}

/* ---- access control lists ---- */

int
dc_cont_update_acl(tse_task_t *task)
{
	const daos_cont_update_acl_t *args = dc_task_get_args(task);
	struct cont_acl_change_in     in = {.change = POOL_ACL_UPDATE};
	struct op                    *op;
	int                           rc = op_make(task, args->coh, CONT_ACL_CHANGE, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	if (args->acl == NULL || daos_acl_validate(args->acl) != 0)
		return op_fail(task, op, -DER_INVAL);
	d_iov_set(&in.acl, args->acl, (size_t)daos_acl_get_size(args->acl));
	return op_call(task, op, &in, sizeof(in), plain_done);
}

int
dc_cont_delete_acl(tse_task_t *task)
{
	const daos_cont_delete_acl_t *args = dc_task_get_args(task);
	bool                          named = args->type == DAOS_ACL_USER || args->type == DAOS_ACL_GROUP;
	struct cont_acl_change_in     in = {
		    .change = POOL_ACL_DELETE, .principal_type = args->type, .principal = named ? args->name : NULL};
	struct op *op;
	int        rc = op_make(task, args->coh, CONT_ACL_CHANGE, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	if (args->type >= NUM_DAOS_ACL_TYPES || (named && !daos_acl_principal_is_valid(args->name)))
		return op_fail(task, op, -DER_INVAL);
	return op_call(task, op, &in, sizeof(in), plain_done);
}

int
dc_cont_notify(tse_task_t *task)
{
	const daos_handle_t      *coh = dc_task_get_args(task);
	struct cont_acl_change_in in = {.change = CONT_NOTICE_CHANGE};
	struct op                *op;
	int                       rc = op_make(task, *coh, CONT_ACL_CHANGE, &op);

	return rc != 0 ? cont_task_fail(task, rc) : op_call(task, op, &in, sizeof(in), plain_done);
}

/* ---- aggregation ---- */

/** Targets aggregate by themselves (cont_agg.c), up to seconds ago: what is left to do is to say who may ask for it. */
int
dc_cont_aggregate(tse_task_t *task)
{
	const daos_cont_aggregate_t *args = dc_task_get_args(task);
	struct cont_query_in         in = {0};
	struct op                   *op;
	int                          rc = op_make(task, args->coh, CONT_QUERY, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	if (args->epoch == DAOS_EPOCH_MAX)
		return op_fail(task, op, -DER_INVAL);
	if (!(op->cont->dc_capas & SEC_CONT_CAPA_WRITE_DATA))
		return op_fail(task, op, -DER_NO_PERM);
	return op_call(task, op, &in, sizeof(in), plain_done);
}

/* ---- object numbers ---- */

static int
oids_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_cont_alloc_oids_t *args = dc_task_get_args(task);

	if (rc == 0)
		*args->oid = ((struct cont_alloc_oids_out *)rpc->cr_output)->oid;
	op_free(arg);
	return rc;
}

int
dc_cont_alloc_oids(tse_task_t *task)
{
	const daos_cont_alloc_oids_t *args = dc_task_get_args(task);
	struct cont_alloc_oids_in     in = {.num = args->num_oids};
	struct op                    *op;
	int                           rc = op_make(task, args->coh, CONT_ALLOC_OIDS, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	if (args->oid == NULL || args->num_oids == 0)
		return op_fail(task, op, -DER_INVAL);
	return op_call(task, op, &in, sizeof(in), oids_done);
}

/* ---- attributes ---- */

static int
attr_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	struct op *op = arg;

	if (rc == 0 && op->idx == CONT_ATTR_LIST)
		dc_attrs_list_out(&op->args, &((struct cont_attr_op_out *)rpc->cr_output)->attrs);
	if (rc == 0 && op->idx == CONT_ATTR_GET)
		rc = dc_attrs_get_out(&op->args, &((struct cont_attr_op_out *)rpc->cr_output)->attrs);
	op_free(op);
	return rc;
}

static int
attr_start(tse_task_t *task, daos_handle_t coh, uint32_t idx, const struct dc_attr_args *args)
{
	struct cont_attr_op_in in = {0};
	struct op             *op;
	int                    rc = op_make(task, coh, idx, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	op->args = *args;
	if (idx == CONT_ATTR_LIST)
		rc = args->size == NULL ? -DER_INVAL : 0;
	else if (idx == CONT_ATTR_GET && args->out_sizes == NULL)
		rc = -DER_INVAL;
	else
		rc = dc_attrs_make(args, idx == CONT_ATTR_SET, &op->attrs);
	if (rc == 0 && (idx == CONT_ATTR_SET || idx == CONT_ATTR_DEL))
		rc = dc_cont_fence_check(op->cont, DAOS_OBJ_NIL, &in.generation);
	in.attrs = op->attrs;
	return rc != 0 ? op_fail(task, op, rc) : op_call(task, op, &in, sizeof(in), attr_done);
}

int
dc_cont_list_attr(tse_task_t *task)
{
	const daos_cont_list_attr_t *a = dc_task_get_args(task);
	struct dc_attr_args          args = {.buf = a->buf, .size = a->size};

	return attr_start(task, a->coh, CONT_ATTR_LIST, &args);
}

int
dc_cont_get_attr(tse_task_t *task)
{
	const daos_cont_get_attr_t *a = dc_task_get_args(task);
	struct dc_attr_args         args = {.n = a->n, .names = a->names, .out = a->values, .out_sizes = a->sizes};

	return attr_start(task, a->coh, CONT_ATTR_GET, &args);
}

int
dc_cont_set_attr(tse_task_t *task)
{
	const daos_cont_set_attr_t *a = dc_task_get_args(task);
	struct dc_attr_args         args = {.n = a->n, .names = a->names, .in = a->values, .in_sizes = a->sizes};

	return attr_start(task, a->coh, CONT_ATTR_SET, &args);
}

int
dc_cont_del_attr(tse_task_t *task)
{
	const daos_cont_del_attr_t *a = dc_task_get_args(task);
	struct dc_attr_args         args = {.n = a->n, .names = a->names};

	return attr_start(task, a->coh, CONT_ATTR_DEL, &args);
}

/* ---- snapshots ---- */

static int
snap_create_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_cont_create_snap_t *args = dc_task_get_args(task);
	struct cont_snap_op_out     *out = rc == 0 ? rpc->cr_output : NULL;

	if (rc == 0 && out->epochs.nr != 1)
		rc = -DER_PROTO;
	if (rc == 0)
		*args->epoch = out->epochs.v[0];
	op_free(arg);
	return rc;
}

int
dc_cont_create_snap(tse_task_t *task)
{
	const daos_cont_create_snap_t *args = dc_task_get_args(task);
	struct cont_snap_op_in         in = {.name = args->name};
	struct op                     *op;
	int                            rc = op_make(task, args->coh, CONT_SNAP_CREATE, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	if (args->epoch == NULL || (args->name != NULL && !cont_snap_name_is_valid(args->name)))
		return op_fail(task, op, -DER_INVAL);
	in.lo = plat_random(); /* names this call: asked again, it takes no second snapshot */
	return op_call(task, op, &in, sizeof(in), snap_create_done);
}

int
dc_cont_destroy_snap(tse_task_t *task)
{
	const daos_cont_destroy_snap_t *args = dc_task_get_args(task);
	struct cont_snap_op_in          in = {.lo = args->epr.epr_lo, .hi = args->epr.epr_hi};
	struct op                      *op;
	int                             rc = op_make(task, args->coh, CONT_SNAP_DESTROY, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	if (in.lo > in.hi)
		return op_fail(task, op, -DER_INVAL);
	return op_call(task, op, &in, sizeof(in), plain_done);
}

/** The name after @at, or the first for NULL; NULL: the list is too short. */
static const char *
next_name(const d_iov_t *names, const char *at)
{
	const char *end = (char *)names->iov_buf + names->iov_len;

	at = at == NULL ? names->iov_buf : at + strlen(at) + 1;
	return at != NULL && at < end && memchr(at, 0, (size_t)(end - at)) != NULL ? at : NULL;
}

/** Go on after the epoch in the anchor, which moves. */
static int
snaps_copy(const daos_cont_list_snap_t *args, const struct cont_snap_op_out *out)
{
	const struct crt_u64_array *all = &out->epochs;
	uint32_t                    room = args->epochs == NULL || *args->nr < 0 ? 0 : (uint32_t)*args->nr, nr = 0, at;
	const char                 *name = NULL;
	daos_epoch_t last;

	memcpy(&last, args->anchor->da_buf, sizeof(last)); /* 0 at the start */
	for (at = 0; at < all->nr && (nr < room || all->v[at] <= last); at++) {
		name = next_name(&out->names, name);
		if (name == NULL)
			return -DER_PROTO;
		if (all->v[at] <= last)
			continue;
		args->epochs[nr] = all->v[at];
		if (args->names != NULL)
			snprintf(args->names[nr], DAOS_SNAPSHOT_MAX_LEN, "%s", name);
		nr++;
	}
	if (nr > 0)
		last = args->epochs[nr - 1];
	memcpy(args->anchor->da_buf, &last, sizeof(last));
	args->anchor->da_type = at < all->nr && args->epochs != NULL ? DAOS_ANCHOR_TYPE_HKEY : DAOS_ANCHOR_TYPE_EOF;
	return 0;
}

static int
snap_list_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_cont_list_snap_t *args = dc_task_get_args(task);
	struct cont_snap_op_out     *out = rc == 0 ? rpc->cr_output : NULL;

	if (rc == 0)
		rc = snaps_copy(args, out);
	if (rc == 0)
		*args->nr = (int)out->epochs.nr;
	op_free(arg);
	return rc;
}

int
dc_cont_list_snap(tse_task_t *task)
{
	const daos_cont_list_snap_t *args = dc_task_get_args(task);
	struct cont_snap_op_in       in = {0};
	struct op                   *op;
	int                          rc = op_make(task, args->coh, CONT_SNAP_LIST, &op);

	if (rc != 0)
		return cont_task_fail(task, rc);
	if (args->nr == NULL || args->anchor == NULL)
		return op_fail(task, op, -DER_INVAL);
	return op_call(task, op, &in, sizeof(in), snap_list_done);
}

static int
snap_open_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_tx_open_snap_t *args = dc_task_get_args(task);
	struct cont_snap_op_out   *out = rc == 0 ? rpc->cr_output : NULL;
	struct op                 *op = arg;
	uint32_t                   i = 0;

	while (rc == 0 && i < out->epochs.nr && out->epochs.v[i] != args->epoch)
		i++;
	if (rc == 0 && i == out->epochs.nr && !out->is_moment)
		rc = -DER_NONEXIST;
	if (rc == 0)
		rc = cont_tx_insert(dc_task2client(task), op->cont, args->epoch, args->th);
	op_free(op);
	return rc;
}

int
dc_tx_open_snap(tse_task_t *task)
{
	const daos_tx_open_snap_t *args = dc_task_get_args(task);
	struct cont_snap_op_in     in = {.lo = args->epoch};
	struct op                 *op;
	int                        rc = op_make(task, args->coh, CONT_SNAP_LIST, &op);

	return rc != 0 ? cont_task_fail(task, rc) : op_call(task, op, &in, sizeof(in), snap_open_done);
}
