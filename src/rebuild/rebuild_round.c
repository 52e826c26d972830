/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The state of a round of copying on one target. The first job or request of a round creates it, and a ULT frees it afterwards. */
#define D_LOGFAC LOG_FAC_REBUILD
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "platform/platform.h"
#include "rebuild/rebuild_target.h"

#define LOOK_NS   (1 * NSEC_PER_SEC)
#define TIMEOUT_S 5

int
rebuild_array_add(struct rebuild_array *array, const void *element, size_t bytes)
{
	if (array->nr == array->room) {
		size_t room = MAX_OF(2 * array->room, (size_t)8);
		void  *v = realloc(array->v, room * bytes);

		if (v == NULL)
			return -DER_NOMEM;
		array->v = v;
		array->room = room;
	}
	memcpy((char *)array->v + array->nr++ * bytes, element, bytes);
	return 0;
}

int
rebuild_list_add(struct rebuild_list *list, const struct rebuild_entry *entry, uint32_t to, const uint64_t *punches)
{
	struct rebuild_item item = {.entry = *entry, .to = to, .punch_at = list->punches.nr};
	int                 rc = 0;

	for (uint32_t i = 0; i < entry->punch_nr && rc == 0; i++)
		rc = rebuild_array_add(&list->punches, &punches[i], sizeof(*punches));
	return rc != 0 ? rc : rebuild_array_add(&list->items, &item, sizeof(item));
}

void
rebuild_list_fini(struct rebuild_list *list)
{
	free(list->items.v);
	free(list->punches.v);
	*list = (struct rebuild_list){0};
}

/* ---- rounds ---- */

static void *
rounds_init(struct dss_xstream *dx)
{
	d_list_t *rounds = malloc(sizeof(*rounds));

	if (rounds != NULL)
		d_list_init(rounds);
	return rounds;
}

MAY_YIELD static void
rounds_fini(struct dss_xstream *dx, void *rounds)
{
	D_ASSERT(d_list_empty((d_list_t *)rounds));
	free(rounds);
}

struct dss_module_key rebuild_module_key = {.name = "rebuild", .tags = DSS_HAS_TGT, .init = rounds_init, .fini = rounds_fini};

bool
rebuild_round_is_over(const struct rebuild_round *round)
{
	const struct ds_pool *pool = round->child->spc_pool;

	return round->is_replaced || pool->sp_map_version != pool_map_version(round->map) || ds_pool_round_has_ended(pool) ||
	       ds_pool_is_stopping(pool);
}

void
rebuild_round_put(struct rebuild_round *round)
{
	D_ASSERT(round->ref > 0);
	if (--round->ref > 0)
		return;
	rebuild_list_fini(&round->scan.list);
	rebuild_list_fini(&round->work.list);
	for (uint32_t id = 0; round->work.sources != NULL && id < pool_map_target_nr(round->map); id++)
		free(round->work.sources[id].lost.v);
	free(round->lost.v);
	free(round->work.sources);
	pool_map_decref(round->map);
	ds_pool_child_put(round->child);
	free(round);
}

MAY_YIELD static void
keeper_ult(void *arg)
{
	struct rebuild_round *round = arg;

	while (!rebuild_round_is_over(round) && dtx_pause(round->child, LOOK_NS))
		continue;
	round->is_replaced = true;
	d_list_del(&round->link);
	rebuild_round_put(round);
}

static int
round_begin(struct ds_pool_child *child, struct pool_map *map, daos_epoch_t epoch, struct rebuild_round **ret_round)
{
	const struct pool_target *self = pool_map_find(map, crt_rank_self(dss_crt(child->spc_pool->sp_engine)), child->spc_tgt_idx);
	struct rebuild_round     *round = self == NULL ? NULL : calloc(1, sizeof(*round));

	if (round == NULL)
		return self == NULL ? -DER_AGAIN : -DER_NOMEM;
	*round = (struct rebuild_round){.child = child, .map = pool_map_addref(map), .epoch = epoch, .self = self->id, .ref = 1};
	child->spc_ref++;
	ult_mutex_init(&round->discard_lock);
	ult_mutex_init(&round->lock);
	ult_cond_init(&round->ult_ended);
	if (ult_create(NULL, ULT_POOL_GENERIC, keeper_ult, round, 0, NULL) != 0) {
		rebuild_round_put(round);
		return -DER_NOMEM;
	}
	d_list_add(&round->link, (d_list_t *)dss_module_tls(&rebuild_module_key));
	*ret_round = round;
	return 0;
}

int
rebuild_round_get(struct ds_pool_child *child, uint32_t version, daos_epoch_t epoch, struct rebuild_round **ret_round)
{
	struct pool_map      *map = ds_pool_map_get(child->spc_pool);
	struct rebuild_round *round, *found = NULL;
	int                   rc = 0;

	if (map == NULL || pool_map_version(map) < version)
		ds_pool_behind(child->spc_pool);
	if (map == NULL || pool_map_version(map) != version || !pool_map_is_copying(map) ||
	    ds_pool_round_has_ended(child->spc_pool))
		rc = -DER_AGAIN;
	d_list_for_each(round, (d_list_t *)dss_module_tls(&rebuild_module_key), link) {
		if (rc != 0 || round->child != child || rebuild_round_is_over(round))
			continue;
		round->is_replaced = round->epoch < epoch;
		if (round->epoch == epoch)
			found = round;
		else if (round->epoch > epoch)
			rc = -DER_AGAIN;
	}
	if (rc == 0 && found == NULL)
		rc = round_begin(child, map, epoch, &found);
	pool_map_decref(map);
	if (rc == 0) {
		found->ref++;
		*ret_round = found;
	}
	return rc;
}

int
rebuild_round_of(crt_rpc_t *rpc, struct rebuild_round **ret_round)
{
	const struct rebuild_head *head = rpc->cr_input;
	struct ds_pool_child      *child;
	int                        rc;

	if (rpc->cr_ep.ep_rank == CRT_NO_RANK)
		return -DER_NO_PERM;
	if (dss_self()->dx_tgt_id < 0)
		return -DER_BAD_TARGET;
	if (head->epoch == 0)
		return -DER_PROTO;
	child = ds_pool_child_lookup(head->pool.b);
	if (child == NULL)
		return -DER_AGAIN;
	rc = child->spc_dtx == NULL ? -DER_AGAIN : rebuild_round_get(child, head->version, head->epoch, ret_round);
	ds_pool_child_put(child);
	return rc;
}

int
rebuild_request(const struct rebuild_round *round, uint32_t to, enum rebuild_rpc idx, crt_rpc_t **ret_rpc)
{
	const struct pool_target *tgt = pool_map_target(round->map, to);
	crt_endpoint_t            ep = {.ep_rank = tgt->rank, .ep_tag = DSS_XS_OF_TGT(tgt->tgt_idx)};
	struct rebuild_head      *head;
	int                       rc = crt_req_create(dss_self()->dx_ctx, &ep, REBUILD_OPC(idx), ret_rpc);

	if (rc != 0)
		return rc;
	head = (*ret_rpc)->cr_input;
	uuid_copy(head->pool.b, round->child->spc_pool->sp_uuid);
	head->version = pool_map_version(round->map);
	head->epoch = round->epoch;
	rc = crt_req_set_timeout(*ret_rpc, TIMEOUT_S);
	if (rc != 0)
		crt_req_decref(*ret_rpc);
	return rc;
}
