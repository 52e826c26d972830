/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The module's table, and its requests. */
#include "rebuild/rebuild_module.h"

#include "rebuild/rebuild_svc.h"
#include "rebuild/rebuild_target.h"

static_assert(offsetof(struct rebuild_list_in, epoch) == offsetof(struct rebuild_head, epoch), "the head");
static_assert(offsetof(struct rebuild_digest_in, epoch) == offsetof(struct rebuild_head, epoch), "the head");
static_assert(offsetof(struct rebuild_offer_in, epoch) == offsetof(struct rebuild_head, epoch), "the head");
CRT_RPC_DEFINE(rebuild_list, REBUILD_LIST_IN, REBUILD_LIST_OUT)
CRT_RPC_DEFINE(rebuild_digest, REBUILD_DIGEST_IN, REBUILD_DIGEST_OUT)
CRT_RPC_DEFINE(rebuild_offer, REBUILD_OFFER_IN, REBUILD_OFFER_OUT)
CRT_RPC_DEFINE(rebuild_content, REBUILD_CONTENT_IN, REBUILD_DIGEST_OUT)
CRT_RPC_DEFINE(rebuild_lost, REBUILD_LOST_IN, REBUILD_LOST_OUT)
CRT_RPC_DEFINE(rebuild_intact, REBUILD_INTACT_IN, REBUILD_INTACT_OUT)

static const struct crt_proto_rpc rebuild_rpcs[REBUILD_RPC_NR] = {
	[REBUILD_LIST] = {&rebuild_list_format, rebuild_list_handler, 0},
	[REBUILD_DIGEST] = {&rebuild_digest_format, rebuild_digest_handler, 0},
	[REBUILD_OFFER] = {&rebuild_offer_format, rebuild_offer_handler, 0},
	[REBUILD_CONTENT] = {&rebuild_content_format, rebuild_content_handler, 0},
	[REBUILD_LIST_OLD] = {&rebuild_list_format, rebuild_list_handler, 0},
	[REBUILD_LOST] = {&rebuild_lost_format, rebuild_lost_handler, 0},
	[REBUILD_INTACT] = {&rebuild_intact_format, rebuild_intact_handler, 0},
};
const struct crt_proto rebuild_proto = {.name = "rebuild",
					.mod_id = CRT_MOD_REBUILD,
					.version = REBUILD_PROTO_VERSION,
					.rpc_nr = REBUILD_RPC_NR,
					.rpcs = rebuild_rpcs};

static const struct ds_pool_rebuild_ops pool_ops = {.wake = rebuild_wake, .job = rebuild_job_serve};

MAY_YIELD static int
module_init(struct engine *eng)
{
	ds_pool_set_rebuild_ops(eng, &pool_ops);
	return 0;
}

MAY_YIELD static void
module_fini(struct engine *eng)
{
	ds_pool_set_rebuild_ops(eng, NULL);
}

const struct dss_module dss_module_rebuild = {
	.sm_name = "rebuild",
	.sm_mod_id = CRT_MOD_REBUILD,
	.sm_init = module_init,
	.sm_fini = module_fini,
	.sm_proto = &rebuild_proto,
	.sm_key = &rebuild_module_key,
};
