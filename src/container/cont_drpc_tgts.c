/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dRPC methods about what this engine's targets have of containers, whatever the pool's service knows of them. */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "container/cont_internal.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"
#include "vos/vos_usage.h"

struct tgt_cont {
	uuid_t   uuid;
	uint64_t bytes;
};
/** Containers of one target. */
struct tgt_conts {
	struct tgt_cont *v;
	uint32_t         nr, room;
	bool             is_open;
};

struct each {
	uuid_t            pool, cont;
	struct tgt_conts *lists; /**< by target */
	bool              wants_sizes;
	uint32_t          shard_nr; /**< The pool has the targets below this one here. */
};

static int
append_cont(struct tgt_conts *list, const uuid_t uuid, uint64_t bytes)
{
	struct tgt_cont *v;

	if (list->nr == list->room) {
		v = realloc(list->v, (list->room + 64) * sizeof(*v));
		if (v == NULL)
			return -DER_NOMEM;
		list->v = v;
		list->room += 64;
	}
	uuid_copy(list->v[list->nr].uuid, uuid);
	list->v[list->nr++].bytes = bytes;
	return 0;
}

static int
add_cont(const uuid_t uuid, void *list)
{
	return append_cont(list, uuid, 0);
}

static int
add_sizes(struct ds_pool_child *child, struct tgt_conts *list)
{
	bool serves = child->spc_pool->sp_tgt_status[child->spc_tgt_idx] & PO_ST_SERVES;
	int  rc = 0;

	for (uint32_t i = 0; i < list->nr && serves && rc == 0; i++)
		rc = vos_cont_used_bytes(child->spc_vos, list->v[i].uuid, &list->v[i].bytes);
	return rc;
}

MAY_YIELD static int
list_on(void *arg, uint32_t idx)
{
	struct each          *each = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(each->pool);
	int                   rc;

	if (child == NULL)
		return 0;
	each->lists[idx].is_open = true;
	rc = vos_cont_list(child->spc_vos, add_cont, &each->lists[idx]);
	if (rc == 0 && each->wants_sizes)
		rc = add_sizes(child, &each->lists[idx]);
	ds_pool_child_put(child);
	return rc;
}

MAY_YIELD static int
destroy_on(void *arg, uint32_t idx)
{
	struct each          *each = arg;
	struct ds_pool_child *child = ds_pool_child_lookup(each->pool);
	int                   rc;

	if (child == NULL)
		return 0;
	rc = cont_tgt_destroy(child->spc_cont_data, each->cont);
	ds_pool_child_put(child);
	return rc;
}

/** On all targets, if the pool is here. */
MAY_YIELD static int
on_targets(struct engine *eng, struct each *each, int (*fn)(void *arg, uint32_t idx))
{
	struct ds_pool *pool = ds_pool_lookup(eng, each->pool);
	int             rc;

	if (pool == NULL)
		return -DER_NONEXIST;
	each->shard_nr = pool->sp_tgt_nr;
	if (fn == destroy_on)
		cont_iv_invalidate(pool, &(struct cont_hdl_filter){.kind = CONT_HDLS_OF_CONT, .uuids = each->cont, .nr = 1});
	rc = dss_tgt_collective(eng, fn, each);
	ds_pool_put(pool);
	return rc;
}

static int
compare(const void *a, const void *b)
{
	return uuid_compare(((const struct tgt_cont *)a)->uuid, ((const struct tgt_cont *)b)->uuid);
}

/** Each container once, into the first list. */
static int
merge(struct tgt_conts *lists, uint32_t tgt_nr)
{
	struct tgt_conts *all = &lists[0];
	uint32_t          i, k, nr = 0;
	int               rc = 0;

	for (i = 1; i < tgt_nr; i++)
		for (k = 0; k < lists[i].nr && rc == 0; k++)
			rc = append_cont(all, lists[i].v[k].uuid, lists[i].v[k].bytes);
	if (rc != 0 || all->nr == 0)
		return rc;
	qsort(all->v, all->nr, sizeof(*all->v), compare);
	for (i = 0; i < all->nr; i++)
		if (i == 0 || compare(&all->v[i], &all->v[nr - 1]) != 0)
			all->v[nr++] = all->v[i];
		else
			all->v[nr - 1].bytes += all->v[i].bytes;
	all->nr = nr;
	return 0;
}

static int
reply(struct dss_drpc_call *call, const struct tgt_conts *all)
{
	Mgmt__ContTargetsResp resp = MGMT__CONT_TARGETS_RESP__INIT;
	char(*text)[DAOS_UUID_STR_SIZE] = calloc(all->nr + 1, sizeof(*text));
	char **ptrs = calloc(all->nr + 1, sizeof(*ptrs));
	uint64_t *bytes = calloc(all->nr + 1, sizeof(*bytes));
	int       rc = text == NULL || ptrs == NULL || bytes == NULL ? -DER_NOMEM : 0;

	for (uint32_t i = 0; i < all->nr && rc == 0; i++) {
		uuid_unparse_lower(all->v[i].uuid, text[i]);
		bytes[i] = all->v[i].bytes;
		ptrs[i] = text[i];
	}
	if (rc == 0) {
		resp.conts = ptrs;
		resp.bytes = bytes;
		resp.n_conts = resp.n_bytes = all->nr;
		ds_mgmt_drpc_reply(call, &resp);
	}
	free(text);
	free(ptrs);
	free(bytes);
	return rc;
}

/** The server erases shards without containers, so it gets an empty list only if all of them have opened. */
static bool
may_hide_all(const struct each *each, uint32_t tgt_nr)
{
	bool has_closed = false;

	for (uint32_t i = 0; i < MIN_OF(each->shard_nr, tgt_nr); i++)
		has_closed |= !each->lists[i].is_open;
	return has_closed && each->lists[0].nr == 0 && !each->wants_sizes;
}

MAY_YIELD static void
drpc_list(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__ContTargetsReq *req = mgmt__cont_targets_req__unpack(NULL, call->body_bytes, call->body);
	Mgmt__ContTargetsResp resp = MGMT__CONT_TARGETS_RESP__INIT;
	uint32_t              tgt_nr = dss_tgt_nr(eng);
	struct each           each;
	int                   rc = -DER_INVAL;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	each.wants_sizes = req->sizes;
	each.lists = calloc(tgt_nr, sizeof(*each.lists));
	if (each.lists == NULL)
		rc = -DER_NOMEM;
	else if (uuid_parse(req->pool, each.pool) == 0)
		rc = on_targets(eng, &each, list_on);
	if (rc == 0)
		rc = merge(each.lists, tgt_nr);
	if (rc == 0)
		rc = may_hide_all(&each, tgt_nr) ? -DER_AGAIN : reply(call, &each.lists[0]);
	if (rc != 0) {
		resp.status = rc;
		ds_mgmt_drpc_reply(call, &resp);
	}
	for (uint32_t i = 0; i < tgt_nr && each.lists != NULL; i++)
		free(each.lists[i].v);
	free(each.lists);
	mgmt__cont_targets_req__free_unpacked(req, NULL);
}

MAY_YIELD static void
drpc_destroy(struct engine *eng, struct dss_drpc_call *call)
{
	Mgmt__ContTargetsReq *req = mgmt__cont_targets_req__unpack(NULL, call->body_bytes, call->body);
	struct each           each = {0};
	int                   rc = -DER_INVAL;

	if (req == NULL) {
		ds_mgmt_drpc_malformed(call);
		return;
	}
	if (uuid_parse(req->pool, each.pool) == 0 && uuid_parse(req->cont, each.cont) == 0)
		rc = on_targets(eng, &each, destroy_on);
	ds_mgmt_drpc_reply_status(call, rc);
	mgmt__cont_targets_req__free_unpacked(req, NULL);
}

const struct ds_mgmt_drpc_method cont_drpc_tgt_methods[] = {
	{DRPC_METHOD_MGMT_CONT_TARGETS_LIST, drpc_list},
	{DRPC_METHOD_MGMT_CONT_TARGETS_DESTROY, drpc_destroy},
	{0, NULL},
};
