/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Calls about the system as a whole: pools a user may connect to, versions, devices. */
#define D_LOGFAC LOG_FAC_CLIENT
#include <stdlib.h>
#include "base/log.h"
#include "base/rank_list.h"
#include "client/client_internal.h"
#include "mgmt/mgmt_client.h"
#include "pool/pool_client.h"

/* ---- pools: all are listed, then each is connected to, to see whether the user may ---- */

struct pool_list {
	tse_task_t           *task; /* a reference */
	daos_mgmt_pool_list_t args;
	struct mgmt_pools     pools;
	uint32_t              at;
	daos_size_t           nr; /* handed out */
	char                  name[DAOS_UUID_STR_SIZE];
	daos_handle_t         poh;
};

static void
list_end(struct pool_list *l, int rc)
{
	tse_task_t *task = l->task;

	if (rc == 0)
		*l->args.npools = l->nr;
	mgmt_pools_free(&l->pools);
	free(l);
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

/** The strings become the caller's. */
static void
list_hand_out(struct pool_list *l)
{
	struct mgmt_pool      *pool = &l->pools.v[l->at];
	daos_mgmt_pool_info_t *info = &l->args.pools[l->nr++];

	D_ASSERT(l->at < l->pools.nr && l->nr <= *l->args.npools);
	uuid_copy(info->mgpi_uuid, pool->uuid.b);
	info->mgpi_label = pool->label;
	info->mgpi_svc = pool->svc_ranks;
	info->mgpi_ldr = pool->svc_ranks != NULL && pool->svc_ranks->rl_nr > 0 ? pool->svc_ranks->rl_ranks[0] : 0;
	pool->label = NULL;
	pool->svc_ranks = NULL;
}

static void list_next(struct pool_list *l);

static void
list_disconnected(void *arg, int rc)
{
	struct pool_list *l = arg;

	(void)rc; /* the agent closes what this one leaves open */
	l->at++;
	list_next(l);
}

static void
list_connected(void *arg, int rc)
{
	struct pool_list      *l = arg;
	daos_pool_disconnect_t args = {.poh = l->poh};

	if (rc == -DER_BAD_CERT) { /* it would hide every pool */
		list_end(l, rc);
		return;
	}
	if (rc == 0 || rc == -DER_BUSY) /* somebody else has it for himself: the user might, too */
		list_hand_out(l);
	if (rc != 0 || client_part_start(l->task, dc_pool_disconnect, &args, sizeof(args), list_disconnected, l) != 0)
		list_disconnected(l, 0);
}

static void
list_next(struct pool_list *l)
{
	daos_pool_connect_t args = {.flags = DAOS_PC_RO, .poh = &l->poh, .pool = l->name};
	int                 rc;

	if (l->at == l->pools.nr) {
		list_end(l, 0);
		return;
	}
	uuid_unparse_lower(l->pools.v[l->at].uuid.b, l->name);
	rc = client_part_start(l->task, dc_pool_connect, &args, sizeof(args), list_connected, l);
	if (rc != 0)
		list_end(l, rc);
}

static void
list_known(void *arg, int rc)
{
	struct pool_list *l = arg;

	if (rc != 0 || l->args.pools == NULL || *l->args.npools == 0) {
		l->nr = l->pools.nr;
		list_end(l, rc);
	} else if (l->pools.nr > *l->args.npools) {
		list_end(l, -DER_OVERFLOW);
	} else {
		list_next(l);
	}
}

int
client_pool_list(tse_task_t *task)
{
	const daos_mgmt_pool_list_t *args = dc_task_get_args(task);
	struct pool_list            *l = args->npools == NULL ? NULL : calloc(1, sizeof(*l));
	dc_mgmt_list_t               list;
	int                          rc;

	if (l == NULL) {
		rc = args->npools == NULL ? -DER_INVAL : -DER_NOMEM;
		tse_task_complete(task, rc);
		return rc;
	}
	tse_task_addref(task);
	l->task = task;
	l->args = *args;
	list.ret_pools = &l->pools;
	rc = client_part_start(task, dc_mgmt_list_task, &list, sizeof(list), list_known, l);
	if (rc != 0)
		list_end(l, rc);
	return 0;
}

int
daos_mgmt_list_pools(const char *group, daos_size_t *npools, daos_mgmt_pool_info_t *pools, daos_event_t *ev)
{
	daos_mgmt_pool_list_t args = {.grp = group, .pools = pools, .npools = npools};

	return client_call(DAOS_OPC_MGMT_LIST_POOLS, &args, ev);
}

/* ---- engines, one after the other ---- */

struct ask_all {
	tse_task_t     *task; /* a reference */
	d_rank_list_t  *ranks;
	uint32_t        at, answer_nr;
	dc_mgmt_ask_t   ask;
	uint32_t        state;
	int            *ret_state;
	bool            sets; /* a parameter, which all have to take */
	dc_mgmt_param_t param;
	int             refused; /* why, by the first that did not */
};

static void ask_next(struct ask_all *all);

static void
ask_end(struct ask_all *all, int rc)
{
	tse_task_t *task = all->task;

	if (rc == 0 && all->ret_state != NULL)
		*all->ret_state = (int)all->state;
	d_rank_list_free(all->ranks);
	free(all);
	tse_task_complete(task, rc);
	tse_task_decref(task);
}

static void
ask_answered(void *arg, int rc)
{
	struct ask_all *all = arg;

	all->answer_nr += rc == 0;
	if (all->refused == 0)
		all->refused = rc;
	if (rc == 0 && all->ret_state != NULL) {
		ask_end(all, 0);
		return;
	}
	all->at++;
	ask_next(all);
}

static void
ask_next(struct ask_all *all)
{
	int rc;

	D_ASSERT(all->at <= all->ranks->rl_nr && all->answer_nr <= all->at);
	if (all->at == all->ranks->rl_nr) {
		ask_end(all, all->sets ? all->refused : all->answer_nr > 0 ? 0
						: all->ret_state != NULL   ? -DER_NONEXIST
									   : -DER_UNREACH);
		return;
	}
	all->ask.rank = all->param.rank = all->ranks->rl_ranks[all->at];
	if (all->sets)
		rc = client_part_start(all->task, dc_mgmt_param_task, &all->param, sizeof(all->param), ask_answered, all);
	else
		rc = client_part_start(all->task, dc_mgmt_ask_task, &all->ask, sizeof(all->ask), ask_answered, all);
	if (rc != 0)
		ask_end(all, rc);
}

/** @ret_state NULL: have all engines log @mark, and return 0 if one did. */
static int
ask_start(tse_task_t *task, const char *mark, const uuid_t dev, int *ret_state)
{
	struct ask_all *all = calloc(1, sizeof(*all));
	int             rc;

	if (all == NULL) {
		tse_task_complete(task, -DER_NOMEM);
		return -DER_NOMEM;
	}
	tse_task_addref(task);
	all->task = task;
	all->ask.mark = mark;
	all->ret_state = ret_state;
	if (ret_state != NULL) {
		uuid_copy(all->ask.dev, dev);
		all->ask.ret_state = &all->state;
	}
	rc = crt_group_ranks(client_crt(dc_task2client(task)), &all->ranks);
	if (rc == 0)
		ask_next(all);
	else
		ask_end(all, rc);
	return 0;
}

int
client_bs_state(tse_task_t *task)
{
	const daos_mgmt_get_bs_state_t *args = dc_task_get_args(task);

	if (args->state == NULL || uuid_is_null(args->uuid)) {
		tse_task_complete(task, -DER_INVAL);
		return -DER_INVAL;
	}
	return ask_start(task, NULL, args->uuid, args->state);
}

int
daos_mgmt_get_bs_state(const char *group, uuid_t blobstore_uuid, int *blobstore_state, daos_event_t *ev)
{
	daos_mgmt_get_bs_state_t args = {.grp = group, .state = blobstore_state};

	if (blobstore_uuid == NULL)
		return -DER_INVAL;
	uuid_copy(args.uuid, blobstore_uuid);
	return client_call(DAOS_OPC_MGMT_GET_BS_STATE, &args, ev);
}

static int
mark_task(tse_task_t *task)
{
	return ask_start(task, *(const char **)dc_task_get_args(task), NULL, NULL);
}

int
daos_debug_add_mark(const char *mark)
{
	return mark == NULL || mark[0] == '\0' ? -DER_INVAL : client_run(mark_task, &mark, sizeof(mark), NULL);
}

int
client_set_params(tse_task_t *task)
{
	const daos_set_params_t *args = dc_task_get_args(task);
	struct ask_all          *all = args->key_id >= DMG_KEY_NUM ? NULL : calloc(1, sizeof(*all));
	int                      rc = args->key_id >= DMG_KEY_NUM ? -DER_INVAL : -DER_NOMEM;

	if (all == NULL) {
		tse_task_complete(task, rc);
		return rc;
	}
	tse_task_addref(task);
	all->task = task;
	all->sets = true;
	all->param = (dc_mgmt_param_t){.key = args->key_id, .value = args->value, .extra = args->value_extra};
	if (args->rank == CRT_NO_RANK) {
		rc = crt_group_ranks(client_crt(dc_task2client(task)), &all->ranks);
	} else {
		all->ranks = d_rank_list_alloc(1);
		rc = all->ranks == NULL ? -DER_NOMEM : 0;
	}
	if (rc == 0 && args->rank != CRT_NO_RANK)
		all->ranks->rl_ranks[0] = args->rank;
	if (rc == 0)
		ask_next(all);
	else
		ask_end(all, rc);
	return 0;
}

int
daos_debug_set_params(const char *grp, d_rank_t rank, unsigned int key_id, uint64_t value, uint64_t value_extra,
		      daos_event_t *ev)
{
	daos_set_params_t args = {.grp = grp, .rank = rank, .key_id = key_id, .value = value, .value_extra = value_extra};

	return client_call(DAOS_OPC_SET_PARAMS, &args, ev);
}

int
dc_mgmt_srv_version(uint32_t *major, uint32_t *minor, uint32_t *patch, char **tag)
{
	struct client *cl = client_current();
	uint32_t       version[3];
	dc_mgmt_ask_t  args = {.ret_version = version};
	d_rank_list_t *ranks;
	int            rc;

	if (major == NULL || minor == NULL || patch == NULL || tag == NULL)
		return -DER_INVAL;
	if (cl == NULL)
		return -DER_UNINIT;
	rc = client_ms_ranks(cl, &ranks);
	if (rc != 0)
		return rc;
	rc = -DER_UNREACH;
	for (uint32_t i = 0; i < ranks->rl_nr && rc != 0; i++) {
		args.rank = ranks->rl_ranks[i];
		rc = client_run(dc_mgmt_ask_task, &args, sizeof(args), NULL);
	}
	d_rank_list_free(ranks);
	if (rc != 0)
		return rc;
	*major = version[0];
	*minor = version[1];
	*patch = version[2];
	*tag = "";
	return 0;
}
