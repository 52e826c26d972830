/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The module, and its part of each shard of a pool. */
#define D_LOGFAC LOG_FAC_DTX
#include <daos_errno.h>
#include <stdlib.h>
#include "base/log.h"
#include "dtx/dtx_internal.h"
#include "platform/platform.h"

struct dtx_module *
dtx_module_of(struct engine *eng)
{
	struct dtx_module *mod = dss_module_data(eng, CRT_MOD_DTX);

	D_ASSERT(mod != NULL);
	return mod;
}

void
dtx_set_settled_fn(struct engine *eng, dtx_settled_fn_t fn)
{
	struct dtx_module *mod = dss_module_data(eng, CRT_MOD_DTX);

	if (mod != NULL)
		mod->settled = fn;
}

void
dtx_stored(struct ds_pool_child *child)
{
	dtx_look_after(child->spc_dtx);
}

/* ---- with a pool's shard ---- */

static bool
attempt_eq(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	const struct dtx_attempt *att = CONTAINER_OF(node, struct dtx_attempt, node);

	return key_bytes == sizeof(att->id) && memcmp(&att->id, key, key_bytes) == 0;
}

static bool
peer_eq(const struct d_hash_node *node, const void *key, size_t key_bytes)
{
	const struct dtx_peer *peer = CONTAINER_OF(node, struct dtx_peer, node);

	return key_bytes == sizeof(peer->who) && memcmp(&peer->who, key, key_bytes) == 0;
}

MAY_YIELD static int
child_open(struct ds_pool_child *child)
{
	struct dtx_tgt *tgt = calloc(1, sizeof(*tgt));

	if (tgt == NULL)
		return -DER_NOMEM;
	tgt->child = child;
	if (dtx_rewind_open(tgt) != 0) {
		free(tgt);
		return -DER_NOMEM;
	}
	tgt->opened_ns = plat_boot_ns();
	d_hash_init(&tgt->attempts, attempt_eq);
	for (uint32_t i = 0; i < DTX_BUCKET_NR; i++)
		d_list_init(&tgt->buckets[i]);
	d_list_init(&tgt->peers);
	d_hash_init(&tgt->peer_tab, peer_eq);
	d_list_init(&tgt->closed);
	d_list_init(&tgt->resolving);
	ult_mutex_init(&tgt->settle_lock);
	ult_mutex_init(&tgt->held_lock);
	ult_mutex_init(&tgt->report_lock);
	ult_cond_init(&tgt->held);
	ult_eventual_init(&tgt->stop);
	child->spc_dtx = tgt;
	return 0;
}

static void
child_start(struct ds_pool_child *child)
{
	if (vos_pool_prepared_nr(child->spc_vos) > 0)
		dtx_look_after(child->spc_dtx);
}

static void
child_close(struct ds_pool_child *child)
{
	struct dtx_tgt *tgt = child->spc_dtx;

	tgt->stopping = true;
	dtx_rewind_release(tgt);
	ult_eventual_set(&tgt->stop, 0);
}

static void
child_gone(struct ds_pool_child *child)
{
	struct dtx_tgt *tgt = child->spc_dtx;

	D_ASSERT(tgt->attempts.node_nr == 0);
	dtx_news_free(tgt);
	dtx_places_free(tgt);
	d_hash_fini(&tgt->attempts);
	d_hash_fini(&tgt->peer_tab);
	d_spares_free(&tgt->spare_asks);
	free(tgt->widths.v);
	free(tgt->gone);
	free(tgt->marks);
	free(tgt);
	child->spc_dtx = NULL;
}

/** The earliest change of @cont that is led here. */
static struct dtx_attempt *
earliest_of(struct dtx_tgt *tgt, const uuid_t cont, uint64_t epoch)
{
	struct dtx_attempt *att;

	for (uint32_t i = 0; i < DTX_BUCKET_NR; i++)
		d_list_for_each(att, &tgt->buckets[i], link)
			if (att->epoch <= epoch && uuid_compare(att->cont, cont) == 0)
				return att;
	return NULL;
}

MAY_YIELD void
dtx_changes_await(struct dtx_tgt *tgt, const uuid_t cont, uint64_t epoch)
{
	struct dtx_attempt *att;

	while ((att = earliest_of(tgt, cont, epoch)) != NULL)
		dtx_attempt_wait(att);
}

MAY_YIELD static void
child_settle(struct ds_pool_child *child, const uuid_t cont, uint64_t epoch)
{
	dtx_marks_floor(child->spc_dtx, epoch);
	dtx_changes_await(child->spc_dtx, cont, epoch);
}

MAY_YIELD static void
child_hold(struct ds_pool_child *child)
{
	dtx_hold(child->spc_dtx);
}

/** The map says by now that the target has everything: that stays so while it serves. */
MAY_YIELD static void
child_told(struct ds_pool_child *child)
{
	struct dtx_tgt *tgt = child->spc_dtx;

	dtx_rewind_told(tgt);
	dtx_marks_told(tgt);
	if (tgt->filled && (child->spc_pool->sp_tgt_status[child->spc_tgt_idx] & PO_ST_HAS_ALL) != 0)
		tgt->filled = vos_pool_set_whole_to(child->spc_vos, DAOS_EPOCH_MAX) != 0;
}

static const struct ds_pool_dtx_ops pool_ops = {.child_open = child_open,
						.child_start = child_start,
						.child_close = child_close,
						.child_gone = child_gone,
						.child_settle = child_settle,
						.child_hold = child_hold,
						.child_widest = dtx_target_widest,
						.child_whole_through = dtx_target_whole_through,
						.child_told = child_told,
						.child_ids_look = dtx_ids_look,
						.child_ids_forget = dtx_ids_forget,
						.child_ids_release = dtx_ids_release};

/* ---- the module ---- */

MAY_YIELD static int
dtx_init(struct engine *eng)
{
	struct dtx_module *mod = calloc(1, sizeof(*mod));

	if (mod == NULL)
		return -DER_NOMEM;
	mod->pool_ops = &pool_ops;
	dss_module_set_data(eng, CRT_MOD_DTX, mod);
	return 0;
}

MAY_YIELD static void
dtx_fini(struct engine *eng)
{
	free(dss_module_data(eng, CRT_MOD_DTX));
	dss_module_set_data(eng, CRT_MOD_DTX, NULL);
}

static const struct crt_proto_rpc dtx_rpcs[] = {{&dtx_call_format, dtx_call_handler, 0}};
static const struct crt_proto     dtx_proto = {
	    .name = "dtx", .mod_id = CRT_MOD_DTX, .version = DTX_PROTO_VERSION, .rpc_nr = ARRAY_NR(dtx_rpcs), .rpcs = dtx_rpcs};

const struct dss_module dss_module_dtx = {
	.sm_name = "dtx",
	.sm_mod_id = CRT_MOD_DTX,
	.sm_init = dtx_init,
	.sm_fini = dtx_fini,
	.sm_proto = &dtx_proto,
};
