/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The client's side of a list of changes. It asks each target in service for the groups that the target leads. If the pool map
 * changes, groups may get other leaders, so the list starts again.
 */
#define D_LOGFAC LOG_FAC_OBJECT
#include "object/obj_changes.h"

#include <stdlib.h>
#include <string.h>
#include "cart/crt_path.h"
#include "container/cont_losses.h"
#include "dc/dc.h"
#include "dc/dc_call.h"
#include "object/client/obj_client_int.h"
#include "placement/pl_class.h"
#include "placement/pool_history.h"
#include "platform/platform.h"
#include "tse/tse.h"

#define MAP_CHANGE_NR_MAX 64u
#define UNREACH_TRY_NR    4u

struct change_list {
	daos_handle_t      oh;
	bool               of_damage; /**< It lists the akeys with damaged blocks instead. */
	uint64_t           wait_ns;   /**< as in dc_obj_list_damage() */
	struct dc_cont    *cont;
	daos_epoch_range_t epochs;
	daos_change_cb_t   cb;
	void              *cb_arg;

	struct pool_map       *map;
	uint32_t               served_from; /**< Objects that survive so many failures are known to be in service. */
	bool                   is_outdated; /**< A request has failed, and the pool has another map by now. */
	bool                   is_partial;  /**< A target could not name the owners of all its damaged blocks. */
	uint32_t               silent_nr;   /**< nodes of which a rank was skipped */
	uint32_t               silent_node; /**< the last of them */
	uint32_t               target;
	struct obj_changes_out page; /**< The target's last reply. Its buffers are copies. */
};

static void
page_clear(struct obj_changes_out *page)
{
	free(page->dkey.iov_buf);
	free(page->akey.iov_buf);
	free(page->changes.iov_buf);
	*page = (struct obj_changes_out){0};
}

/* ---- one request ---- */

static struct change_list *
list_of(void *task_args)
{
	return *(struct change_list **)task_args;
}

static int
prepare_page(struct obj_op *op)
{
	op->epoch = list_of(op->args)->epochs.epr_hi;
	op->req_flags = 0;
	obj_op_set_part(op, list_of(op->args)->target);
	return 0;
}

static const struct pool_domain *
rank_of(const struct change_list *list)
{
	return pool_map_find_rank(list->map, pool_map_target(list->map, list->target)->rank);
}

static uint32_t
silent_nr_with_target(const struct change_list *list)
{
	return list->silent_nr + (list->silent_nr == 0 || list->silent_node != rank_of(list)->node);
}

/** A lost block is damaged on more nodes than the redundancy factor, so the status can do without that many. */
static int
retry_check(const struct change_list *list, const struct obj_op *op, int last_rc)
{
	bool is_unreachable = last_rc == -DER_UNREACH && op->retry_nr >= UNREACH_TRY_NR;
	/* The rank has stopped, or has just returned. If its targets are needed, the agent gets time to learn the address. */
	bool              lacks_address = last_rc == -DER_OOG && op->retry_nr >= UNREACH_TRY_NR;
	_Atomic uint64_t *gave_up_ns = &obj_client_of(op->obj->cl)->gave_up_ns;
	/* Another container has just waited in vain, and many may follow. */
	bool is_impatient = *gave_up_ns != 0 && plat_now_ns() < *gave_up_ns + list->wait_ns;
	bool is_silent = is_unreachable || lacks_address || (op->retry_nr > 0 && last_rc == -DER_TIMEDOUT);
	bool is_late = op->retry_nr > 0 && plat_now_ns() - op->begin_ns > list->wait_ns;

	/* A rank that is only suspect may have the one copy of a block, so the result is unknown without it. */
	if (!is_silent && is_impatient && crt_rank_is_suspect(client_crt(op->obj->cl), rank_of(list)->rank)) {
		*gave_up_ns = plat_now_ns();
		return -DER_CANCELED;
	}
	if (!is_silent)
		return is_late ? -DER_CANCELED : 0;
	if (silent_nr_with_target(list) <= list->cont->dc_props.redun_fac)
		return -DER_NOTAPPLICABLE;
	if (is_late || is_impatient)
		*gave_up_ns = plat_now_ns();
	return is_unreachable || is_late || is_impatient ? -DER_CANCELED : 0;
}

static int
fill_page(struct obj_op *op, struct obj_part *part, void *request)
{
	const struct change_list *list = list_of(op->args);
	struct obj_changes_in    *in = request;
	int                       rc = list->wait_ns != 0 ? retry_check(list, op, part->rc) : 0;

	if (rc != 0)
		return rc;
	in->from = list->epochs.epr_lo;
#define COPY_FIELD(type, name) in->name = list->page.name;
	OBJ_CHANGES_ANCHOR(COPY_FIELD)
#undef COPY_FIELD
	return in->hdr.map_version == pool_map_version(list->map) ? 0 : -DER_MISMATCH;
}

/** Replaces the buffer of @iov with a copy, or with NULL if there is no memory. */
static void
iov_detach(d_iov_t *iov)
{
	void *copy = malloc(iov->iov_len + 1);

	if (copy != NULL && iov->iov_len > 0)
		memcpy(copy, iov->iov_buf, iov->iov_len);
	d_iov_set(iov, copy, iov->iov_len);
}

static int
answer_page(struct obj_op *op, struct obj_part *part, void *reply, int rc)
{
	struct obj_changes_out *page = &list_of(op->args)->page;

	if (rc != 0)
		return rc;
	page_clear(page);
	*page = *(struct obj_changes_out *)reply;
	iov_detach(&page->dkey);
	iov_detach(&page->akey);
	iov_detach(&page->changes);
	return page->dkey.iov_buf == NULL || page->akey.iov_buf == NULL || page->changes.iov_buf == NULL ? -DER_NOMEM : 0;
}

static const struct obj_op_kind page_kind = {
	.opc = OBJ_OPC_CHANGES, .prepare = prepare_page, .fill = fill_page, .answer = answer_page};
static const struct obj_op_kind damage_kind = {
	.opc = OBJ_OPC_DAMAGE, .prepare = prepare_page, .fill = fill_page, .answer = answer_page};

static int
page_task(tse_task_t *task)
{
	const struct change_list *list = list_of(dc_task_get_args(task));

	return obj_op_run(task, list->of_damage ? &damage_kind : &page_kind, list->oh, DAOS_TX_NONE, 0);
}

static void
map_refreshed(void *task, int rc)
{
	tse_task_complete(task, rc);
}

static int
map_refresh_task(tse_task_t *task)
{
	dc_pool_map_refresh(task, list_of(dc_task_get_args(task))->cont->dc_pool, 0, map_refreshed, task);
	return 0;
}

static int
task_run(tse_task_func_t func, struct change_list *list)
{
	tse_task_t *task;
	int         rc = dc_task_create(func, NULL, NULL, &task);

	if (rc != 0)
		return rc;
	*(struct change_list **)dc_task_get_args(task) = list;
	return dc_task_schedule(task, true);
}

/* ---- all targets ---- */

/** Does every group that survives @failure_nr failures have a leader? */
static int
check_served(struct change_list *list, uint32_t failure_nr)
{
	if (failure_nr >= list->served_from || list->of_damage)
		return 0;
	list->served_from = failure_nr;
	if (pool_map_verdict(list->map, failure_nr) == POOL_DATA_SERVED)
		return 0;
	return pool_map_verdict(list->map, failure_nr) == POOL_DATA_LOST ? -DER_DATA_LOSS : -DER_RF;
}

/** An object can have less redundancy than its container asks for. */
static int
check_weakest_served(struct change_list *list)
{
	uint32_t           rd_fac = (uint32_t)list->cont->dc_props.redun_fac;
	struct cont_losses losses = {.weakest = rd_fac};
	int                rc = 0;

	if (!list->of_damage && losses.weakest > 0 && pool_map_verdict(list->map, 0) != POOL_DATA_SERVED)
		rc = dc_cont_losses(list->cont, CONT_LOSSES_QUERY, &losses);
	free(losses.v);
	return rc != 0 ? rc : check_served(list, list->epochs.epr_hi < losses.weak_since ? rd_fac : losses.weakest);
}

/** Earlier releases did not record weak objects. If one has changed, an excluded target may hold others. */
static int
change_report(const struct daos_change *change, void *arg)
{
	struct change_list *list = arg;
	struct pl_class     cls;
	int                 rc = pl_class_find(daos_obj_id2class(change->dch_oid), &cls);

	if (rc == 0)
		rc = check_served(list, cls.failures_max);
	return rc != 0 ? rc : list->cb(change, list->cb_arg);
}

static void
rank_skip(struct change_list *list)
{
	const struct pool_domain *rank = rank_of(list);

	list->silent_nr = silent_nr_with_target(list);
	list->silent_node = rank->node;
	list->target = rank->tgt_first + rank->tgt_nr - 1;
}

static int
list_target(struct change_list *list)
{
	int rc;

	do {
		rc = task_run(page_task, list);
		list->is_outdated = rc != 0 && dc_pool_map_version(list->cont->dc_pool) != pool_map_version(list->map);
		if (rc == -DER_NOTAPPLICABLE && list->wait_ns != 0 && !list->is_outdated) {
			rank_skip(list);
			rc = 0;
			break;
		}
		/* An engine of an earlier release keeps no such list. */
		if ((rc == -DER_UNREG || rc == -DER_TRUNC) && list->of_damage) {
			list->is_partial |= rc == -DER_TRUNC;
			rc = 0;
			break;
		}
		if (rc == -DER_UNREG)
			rc = -DER_NOTSUPPORTED;
		if (rc == 0)
			rc = obj_changes_unpack(list->page.changes.iov_buf, list->page.changes.iov_len, change_report, list);
	} while (rc == 0 && list->page.stage != 0);
	page_clear(&list->page);
	return rc;
}

static int
list_targets(struct change_list *list)
{
	struct pool_map *map = dc_pool_map_get(list->cont->dc_pool);
	int              rc;

	list->map = map;
	list->served_from = UINT32_MAX;
	list->silent_nr = 0;
	list->is_outdated = list->is_partial = false;
	rc = check_weakest_served(list);
	for (list->target = 0; rc == 0 && list->target < pool_map_target_nr(map); list->target++)
		if (pool_map_target(map, list->target)->status & PO_ST_SERVES)
			rc = list_target(list);
	pool_map_decref(map);
	return rc == 0 && list->is_partial ? -DER_TRUNC : rc;
}

static int
list_run(struct client *cl, struct change_list list)
{
	struct dc_obj     *obj = dc_hdl2obj(cl, list.oh);
	int                rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	list.cont = obj->cont;
	/* An old map may name a leader that has missed writes, and that does not know of its own exclusion. */
	rc = task_run(map_refresh_task, &list);
	if (rc == 0)
		rc = list_targets(&list);
	for (uint32_t i = 0; list.is_outdated && i < MAP_CHANGE_NR_MAX; i++)
		rc = list_targets(&list);
	dc_obj_put(obj);
	return list.is_outdated ? -DER_TIMEDOUT : rc;
}

int
dc_obj_list_changes(struct client *cl, daos_handle_t oh, daos_epoch_range_t epochs, daos_change_cb_t cb, void *arg)
{
	return list_run(cl, (struct change_list){.oh = oh, .epochs = epochs, .cb = cb, .cb_arg = arg});
}

int
dc_obj_list_damage(struct client *cl, daos_handle_t oh, uint64_t wait_ns, daos_change_cb_t cb, void *arg)
{
	return list_run(cl, (struct change_list){.oh = oh, .of_damage = true, .wait_ns = wait_ns, .cb = cb, .cb_arg = arg});
}
