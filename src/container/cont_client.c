/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Containers on the client: create, destroy, open, close. UUIDs of containers and handles
 * are made here. Requests may be repeated: dc_svc_call() names them.
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <stdlib.h>
#include <daos_errno.h>
#include "base/log.h"
#include "base/prop_table.h"
#include "container/cont_client_eviction.h"
#include "container/cont_client_calendar.h"
#include "container/cont_client_creation.h"
#include "container/cont_client_int.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "platform/platform.h"
#include "seal/sealer.h"

/* ---- handles ---- */

static void
cont_free(struct d_hlink *hlink)
{
	struct dc_cont *cont = CONTAINER_OF(hlink, struct dc_cont, dc_hlink);

	dc_pool_put(cont->dc_pool);
	sealer_put(cont->dc_sealer);
	free(cont);
}

static const struct d_hlink_ops cont_hlink_ops = {.type = DAOS_HTYPE_CO, .free = cont_free};

struct dc_cont *
dc_hdl2cont(struct client *cl, daos_handle_t coh)
{
	struct d_hlink *hlink = dc_hdl_lookup(cl, coh, DAOS_HTYPE_CO);

	return hlink == NULL ? NULL : CONTAINER_OF(hlink, struct dc_cont, dc_hlink);
}

void
dc_cont_addref(struct dc_cont *cont)
{
	d_hlink_addref(&cont->dc_hlink);
}

void
dc_cont_put(struct dc_cont *cont)
{
	d_hlink_putref(&cont->dc_hlink);
}

/* ---- requests ---- */

static_assert(offsetof(struct cont_close_in, cont) == offsetof(struct cont_in_head, cont) &&
		      offsetof(struct cont_query_in, cont_hdl) == offsetof(struct cont_in_head, cont_hdl) &&
		      offsetof(struct cont_prop_set_in, cont_hdl) == offsetof(struct cont_in_head, cont_hdl) &&
		      offsetof(struct cont_attr_op_in, cont_hdl) == offsetof(struct cont_in_head, cont_hdl) &&
		      offsetof(struct cont_alloc_oids_in, cont_hdl) == offsetof(struct cont_in_head, cont_hdl) &&
		      offsetof(struct cont_snap_op_in, cont_hdl) == offsetof(struct cont_in_head, cont_hdl),
	      "cont_svc_call()");

int
cont_svc_call(tse_task_t *task, struct dc_cont *cont, uint32_t idx, void *in, size_t in_bytes, dc_rpc_done_t done, void *arg)
{
	struct cont_in_head *head = in;
	struct dc_svc_call   call = {.opc = CONT_OPC(idx), .may_wait = true, .in_bytes = in_bytes, .done = done, .arg = arg};

	call.may_repeat = idx == CONT_ALLOC_OIDS; /* that only leaves some IDs unused */
	D_ASSERT(!uuid_is_null(cont->dc_uuid)); /* it is open */
	uuid_copy(head->cont.b, cont->dc_uuid);
	uuid_copy(head->cont_hdl.b, cont->dc_hdl);
	return dc_pool_svc_send(task, cont->dc_pool, &call, in);
}

int
cont_name_check(const char *name)
{
	if (name == NULL)
		return -DER_INVAL;
	return daos_label_is_valid(name) || (daos_is_valid_uuid_string(name, UUID_SST_NONE) && name[36] == '\0')
		   ? 0 : -DER_INVAL;
}

void
cont_name_fill(const char *name, char **ret_label, uuid_t uuid)
{
	if (uuid_parse(name, uuid) != 0)
		*ret_label = (char *)name;
}

int
cont_task_fail(tse_task_t *task, int rc)
{
	tse_task_complete(task, rc);
	return rc;
}

/* ---- create ---- */

struct create {
	struct dc_pool *pool;
	uuid_t          uuid;
	d_iov_t         props;
	struct seal_conf seal;
};

static void
create_free(struct create *create)
{
	dc_pool_put(create->pool);
	free(create->props.iov_buf);
	free(create);
}

static int
create_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_cont_create_t *args = dc_task_get_args(task);
	struct create            *create = arg;

	if (rc == 0 && args->cuuid != NULL)
		uuid_copy(*args->cuuid, create->uuid);
	create_free(create);
	return rc;
}

static int
create_start(tse_task_t *task, uint32_t idx)
{
	const daos_cont_create_t *args = dc_task_get_args(task);
	struct dc_pool           *pool = dc_hdl2pool(dc_task2client(task), args->poh);
	struct create            *create = pool == NULL ? NULL : calloc(1, sizeof(*create));
	struct cont_create_in     in = {0};
	int                       rc;

	if (pool == NULL)
		return cont_task_fail(task, -DER_NO_HDL);
	if (create == NULL) {
		dc_pool_put(pool);
		return cont_task_fail(task, -DER_NOMEM);
	}
	create->pool = pool;
	plat_uuid_generate(create->uuid);
	rc = prop_list_check(PROP_CONT, args->prop, PROP_SERVICE | PROP_INERT);
	if (rc == -DER_NO_PERM)
		rc = -DER_INVAL;
	if (rc == 0)
		rc = cont_seal_new(args->prop, create->uuid, &create->seal, &in.seal);
	if (rc == 0)
		rc = prop_list_encode(args->prop, &create->props);
	if (rc != 0) {
		create_free(create);
		return cont_task_fail(task, rc);
	}
	uuid_copy(in.cont.b, create->uuid);
	in.props = create->props;
	return dc_pool_svc_call(task, pool, CONT_OPC(idx), &in, sizeof(in), create_done, create);
}

int
dc_cont_create(tse_task_t *task)
{
	return create_start(task, CONT_CREATE);
}

int
dc_cont_create_begin(tse_task_t *task)
{
	return create_start(task, CONT_CREATE_BEGIN);
}

static int
pool_call_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *pool)
{
	dc_pool_put(pool);
	return rc;
}

int
dc_cont_create_end(tse_task_t *task)
{
	const struct dc_cont_create_end_args *args = dc_task_get_args(task);
	struct dc_pool                       *pool = dc_hdl2pool(dc_task2client(task), args->poh);
	struct cont_create_end_in             in = {.abandons = args->abandons};

	if (pool == NULL)
		return cont_task_fail(task, -DER_NO_HDL);
	uuid_copy(in.cont.b, args->cont);
	return dc_pool_svc_call(task, pool, CONT_OPC(CONT_CREATE_END), &in, sizeof(in), pool_call_done, pool);
}

/* ---- destroy ---- */

int
dc_cont_destroy(tse_task_t *task)
{
	const daos_cont_destroy_t *args = dc_task_get_args(task);
	int                        rc = cont_name_check(args->cont);
	struct dc_pool            *pool = rc != 0 ? NULL : dc_hdl2pool(dc_task2client(task), args->poh);
	struct cont_destroy_in     in = {.force = args->force != 0};

	if (pool == NULL)
		return cont_task_fail(task, rc != 0 ? rc : -DER_NO_HDL);
	cont_name_fill(args->cont, &in.label, in.cont.b);
	return dc_pool_svc_call(task, pool, CONT_OPC(CONT_DESTROY), &in, sizeof(in), pool_call_done, pool);
}

/* ---- open ---- */

static void
props_take(const daos_prop_t *prop, struct dc_cont_props *p)
{
	p->layout_type = prop_list_num(prop, DAOS_PROP_CO_LAYOUT_TYPE, 0);
	p->csum = prop_list_num(prop, DAOS_PROP_CO_CSUM, DAOS_PROP_CO_CSUM_OFF);
	p->csum_chunk_bytes = prop_list_num(prop, DAOS_PROP_CO_CSUM_CHUNK_SIZE, 32768);
	p->csum_srv_verify = prop_list_num(prop, DAOS_PROP_CO_CSUM_SERVER_VERIFY, 0);
	p->redun_fac = prop_list_num(prop, DAOS_PROP_CO_REDUN_FAC, 0);
	p->redun_lvl = prop_list_num(prop, DAOS_PROP_CO_REDUN_LVL, DAOS_PROP_CO_REDUN_DEFAULT);
	p->ec_cell_bytes = prop_list_num(prop, DAOS_PROP_CO_EC_CELL_SZ, 0);
	p->ec_pda = prop_list_num(prop, DAOS_PROP_CO_EC_PDA, 0);
	p->rp_pda = prop_list_num(prop, DAOS_PROP_CO_RP_PDA, 0);
	p->obj_version = prop_list_num(prop, DAOS_PROP_CO_OBJ_VERSION, 0);
	p->global_version = prop_list_num(prop, DAOS_PROP_CO_GLOBAL_VERSION, 0);
	p->perf_domain = prop_list_num(prop, DAOS_PROP_CO_PERF_DOMAIN, 0);
	p->dedup = prop_list_num(prop, DAOS_PROP_CO_DEDUP, 0);
	p->dedup_threshold_bytes = prop_list_num(prop, DAOS_PROP_CO_DEDUP_THRESHOLD, 0);
	p->status = prop_list_num(prop, DAOS_PROP_CO_STATUS, 0);
}

static int
open_take(struct dc_cont *cont, const struct cont_open_out *out, daos_handle_t *ret_coh)
{
	daos_prop_t *prop;
	int          rc = prop_list_decode(out->props.iov_buf, out->props.iov_len, &prop);

	if (rc != 0)
		return rc;
	props_take(prop, &cont->dc_props);
	uuid_copy(cont->dc_uuid, out->cont.b);
	cont->dc_capas = out->capas;
	cont->dc_snap = out->snapshot;
	cont->dc_last_rollback = out->last_rollback;
	if (out->shape.iov_len > 0 && !pl_shape_parse(out->shape.iov_buf, out->shape.iov_len, &cont->dc_shape))
		D_ERROR("the container's attribute " DAOS_POOL_SHAPE_ATTR " is invalid, so programs may not find the objects whose "
			"IDs they compute; correct or delete it");
	rc = cont_seal_opened(cont, prop, out);
	if (rc == 0)
		rc = dc_calendar_learn(cont->dc_pool, &out->calendar);
	daos_prop_free(prop);
	return rc != 0 ? rc : dc_hdl_insert(cont->dc_pool->dp_client, &cont->dc_hlink, ret_coh);
}

void
cont_uncount(struct dc_cont *cont)
{
	pthread_mutex_lock(&cont->dc_pool->dp_lock);
	D_ASSERT(cont->dc_pool->dp_cont_nr > 0);
	cont->dc_pool->dp_cont_nr--;
	pthread_mutex_unlock(&cont->dc_pool->dp_lock);
}

static int
open_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_cont_open_t *args = dc_task_get_args(task);
	struct dc_cont         *cont = arg;
	daos_handle_t           coh;

	if (rc == -DER_RF && !(args->flags & DAOS_COO_RO_MDSTATS)) /* tools that only inspect it say so themselves */
		D_ERROR("the container cannot be opened: a rollback, clone or restore of it has not finished; "
			"`daos container query` says what to do");
	if (rc == 0)
		rc = open_take(cont, rpc->cr_output, &coh);
	if (rc == 0) {
		if (args->info != NULL)
			*args->info = ((struct cont_open_out *)rpc->cr_output)->info;
		*args->coh = coh;
	} else {
		cont_uncount(cont);
	}
	dc_cont_put(cont);
	return rc;
}

int
cont_make(struct client *cl, daos_handle_t poh, uint64_t flags, struct dc_cont **ret_cont)
{
	struct dc_pool *pool = dc_hdl2pool(cl, poh);

	return pool == NULL ? -DER_NO_HDL : cont_make_in(pool, flags, ret_cont);
}

int
cont_make_in(struct dc_pool *pool, uint64_t flags, struct dc_cont **ret_cont)
{
	struct dc_cont *cont;
	int             rc = 0;

	cont = calloc(1, sizeof(*cont));
	pthread_mutex_lock(&pool->dp_lock);
	if (cont == NULL)
		rc = -DER_NOMEM;
	else if (pool->dp_closing)
		rc = -DER_NO_HDL;
	else
		pool->dp_cont_nr++;
	pthread_mutex_unlock(&pool->dp_lock);
	if (rc != 0) {
		free(cont);
		dc_pool_put(pool);
		return rc;
	}
	d_hlink_init(&cont->dc_hlink, &cont_hlink_ops);
	cont->dc_pool = pool;
	cont->dc_flags = flags;
	crt_handle_make(client_crt(pool->dp_client), cont->dc_hdl);
	*ret_cont = cont;
	return 0;
}

/** Both halves change alike, because their difference names the user: crt_handle_make(). */
static void
handle_choose(uuid_t hdl, uint64_t first_half)
{
	uint64_t halves[2];

	memcpy(halves, hdl, sizeof(halves));
	halves[1] ^= halves[0] ^ first_half;
	halves[0] = first_half;
	memcpy(hdl, halves, sizeof(halves));
}

int
dc_cont_open(tse_task_t *task)
{
	return dc_cont_open_as(task, 0);
}

int
dc_cont_open_as(tse_task_t *task, uint64_t first_half)
{
	const daos_cont_open_t *args = dc_task_get_args(task);
	struct cont_open_in     in = {.flags = args->flags, .seal_version = SEAL_CONF_VERSION, .knows_copies = true};
	struct dc_cont         *cont;
	int                     rc = args->coh == NULL ? -DER_INVAL : cont_name_check(args->cont);

	if (rc == 0)
		rc = cont_make(dc_task2client(task), args->poh, args->flags, &cont);
	if (rc != 0)
		return cont_task_fail(task, rc);
	if (first_half != 0)
		handle_choose(cont->dc_hdl, first_half);
	cont_name_fill(args->cont, &in.label, in.cont.b);
	uuid_copy(in.cont_hdl.b, cont->dc_hdl);
	in.knows_sessions = true;
	return dc_pool_svc_call(task, cont->dc_pool, CONT_OPC(CONT_OPEN), &in, sizeof(in), open_done, cont);
}

/* ---- close ---- */

static int
close_done(tse_task_t *task, crt_rpc_t *rpc, int rc, void *arg)
{
	const daos_cont_close_t *args = dc_task_get_args(task);
	struct dc_cont          *cont = arg;

	if (rc == -DER_NONEXIST) /* destroyed by force, or its pool was: the handle went with it */
		rc = 0;
	if (rc == 0)
		rc = dc_hdl_delete(cont->dc_pool->dp_client, args->coh, DAOS_HTYPE_CO);
	if (rc == 0) {
		cont_uncount(cont);
	}
	dc_cont_put(cont);
	return rc;
}

int
dc_cont_close(tse_task_t *task)
{
	const daos_cont_close_t *args = dc_task_get_args(task);
	struct dc_cont          *cont = dc_hdl2cont(dc_task2client(task), args->coh);
	struct cont_close_in     in = {0};

	if (cont == NULL)
		return cont_task_fail(task, -DER_NO_HDL);
	if (cont->dc_shared) {
		int rc = close_done(task, NULL, 0, cont);

		tse_task_complete(task, rc);
		return rc;
	}
	return cont_svc_call(task, cont, CONT_CLOSE, &in, sizeof(in), close_done, cont);
}

const struct dc_module dc_cont_module = {
	.dm_name = "cont", .dm_mod_id = CRT_MOD_CONT, .dm_proto = &cont_proto_client};
