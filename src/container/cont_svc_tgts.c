/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service's side of telling engines about containers. Those whose targets are all excluded are told as the others
 * are, but it does not matter whether they hear it: when they return they are told again what was destroyed (cont_svc_gone.c),
 * and ask for handles and snapshots (ds_cont_returned()).
 */
#define D_LOGFAC LOG_FAC_CONTAINER
#include <daos_errno.h>
#include "base/log.h"
#include "base/planted.h"
#include "container/cont_internal.h"

#define AGAIN_TIMEOUT_S 5

struct cast {
	struct pool_svc *svc;
	const char      *what;
	bool             again; /**< nobody waits for it: ranks that are out of service are left out */
	int (*examine)(struct cast *cast, const void *out); /**< NULL, or gets each successful reply. */
	uint64_t bytes;
	uint32_t tgt_nr, purged_nr;
	uint32_t missed_nr; /**< ranks that have failed, also those out of service */
};

static_assert(offsetof(struct cont_tgt_destroy_out, rc) == 0 && offsetof(struct cont_tgt_snaps_out, rc) == 0 &&
		      offsetof(struct cont_tgt_limits_out, rc) == 0,
	      "cast_done()");

static int
cast_done(crt_rpc_t *rpc, d_rank_t rank, int rc, void *arg)
{
	struct cast *cast = arg;

	if (rc == 0)
		rc = *(int32_t *)rpc->cr_output;
	if (rc == 0 && cast->examine != NULL)
		rc = cast->examine(cast, rpc->cr_output);
	cast->missed_nr += rc != 0;
	if (rc != 0)
		D_INFO("pool " DF_UUID ": %s on rank %u: " DF_RC, DP_UUID(cast->svc->ps_rsvc.rs_uuid), cast->what, rank,
		       DP_RC(rc));
	return pool_svc_rank_is_in(cast->svc, rank) ? rc : 0;
}

MAY_YIELD static int
cast_all(struct cast *cast, uint32_t idx, const void *in, size_t in_bytes)
{
	struct dss_cast all = {.tag = DSS_TAG_SYS,
			       .opc = CONT_OPC(idx),
			       .in = in,
			       .in_bytes = in_bytes,
			       .timeout_s = cast->again ? AGAIN_TIMEOUT_S : 0,
			       .done = cast_done,
			       .arg = cast};
	d_rank_list_t  *ranks;
	int             rc = (cast->again ? pool_svc_ranks_in : pool_svc_ranks_all)(cast->svc, &ranks);

	D_ASSERT_SYS_XS();
	if (rc != 0)
		return rc;
	all.ranks = ranks;
	rc = dss_rpc_multicast(dss_self(), &all);
	d_rank_list_free(ranks);
	return rc;
}

int
cont_memory_create(crt_rpc_t **ret_rpc)
{
	crt_endpoint_t ep = {.ep_tag = DSS_TAG_SYS};

	if (dss_self()->dx_ctx == NULL) /* The engine has closed its network. */
		return -DER_CANCELED;
	return crt_req_create(dss_self()->dx_ctx, &ep, CONT_OPC(CONT_TGT_SNAPS), ret_rpc);
}

MAY_YIELD int
cont_tgts_limits(struct pool_svc *svc, const uuid_t cont, const struct cont_limits *limits)
{
	struct cast               cast = {.svc = svc, .what = "telling limits"};
	struct cont_tgt_limits_in in = {.limits = *limits};

	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	uuid_copy(in.cont.b, cont);
	return cast_all(&cast, CONT_TGT_LIMITS, &in, sizeof(in));
}

MAY_YIELD static int
cast_destroy(struct pool_svc *svc, const uuid_t cont, bool again)
{
	struct cast                cast = {.svc = svc, .what = "destroying a container", .again = again};
	struct cont_tgt_destroy_in in = {0};

	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	uuid_copy(in.cont.b, cont);
	return cast_all(&cast, CONT_TGT_DESTROY, &in, sizeof(in));
}

MAY_YIELD int
cont_tgts_destroy(struct pool_svc *svc, const uuid_t cont)
{
	return cast_destroy(svc, cont, false);
}

MAY_YIELD int
cont_tgts_destroy_again(struct pool_svc *svc, const uuid_t cont)
{
	return cast_destroy(svc, cont, true);
}

MAY_YIELD static int
cast_snaps(struct cast *cast, const uuid_t cont, struct cont_snaps snaps, bool none_new)
{
	struct cont_tgt_snaps_in in = {.snaps = snaps, .none_new = none_new, .timeline = snaps.timeline};

	uuid_copy(in.pool.b, cast->svc->ps_rsvc.rs_uuid);
	uuid_copy(in.cont.b, cont);
	return cast_all(cast, CONT_TGT_SNAPS, &in, sizeof(in));
}

MAY_YIELD int
cont_tgts_snaps(struct pool_svc *svc, const uuid_t cont, struct cont_snaps snaps, bool none_new)
{
	return cast_snaps(&(struct cast){.svc = svc, .what = "telling snapshots"}, cont, snaps, none_new);
}

MAY_YIELD int
cont_tgts_snaps_again(struct pool_svc *svc, const uuid_t cont, struct cont_snaps snaps)
{
	return cast_snaps(&(struct cast){.svc = svc, .what = "telling snapshots", .again = true}, cont, snaps, true);
}

/** An excluded rank that misses the freeze may still reach clients. It serves their reads until its leases end. */
MAY_YIELD int
cont_tgts_freeze(struct pool_svc *svc, const uuid_t cont, struct cont_snaps snaps)
{
	struct cast              freeze = {.svc = svc, .what = "freezing a container"};
	struct cast              hold = {.svc = svc, .what = "waiting for read leases", .again = true};
	struct cont_tgt_snaps_in in = {0};
	int                      rc = cast_snaps(&freeze, cont, snaps, true);

	if (rc != 0 || freeze.missed_nr == 0 || D_PLANTED(D_PLANTED_ROLLBACK_NO_HOLD))
		return rc;
	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	in.hold_version = pool_map_version(svc->ps_map);
	return cast_all(&hold, CONT_TGT_SNAPS, &in, sizeof(in));
}

/** A list of snapshots without a version means that; to releases without leases it is an old one. */
MAY_YIELD int
cont_tgts_recall(struct pool_svc *svc, const uuid_t cont)
{
	struct cast              cast = {.svc = svc, .what = "recalling leases", .again = true};
	struct cont_tgt_snaps_in in = {0};

	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	uuid_copy(in.cont.b, cont);
	return cast_all(&cast, CONT_TGT_SNAPS, &in, sizeof(in));
}

static int
examine_probe(struct cast *cast, const void *reply)
{
	const struct cont_tgt_snaps_out *out = reply;

	return out->knows_timeline ? 0 : -DER_NOTSUPPORTED;
}

/** It recalls the leases of no container, which all releases answer. */
MAY_YIELD int
cont_tgts_probe(struct pool_svc *svc)
{
	struct cast              cast = {.svc = svc, .what = "asking for the release", .again = true, .examine = examine_probe};
	struct cont_tgt_snaps_in in = {0};

	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	return cast_all(&cast, CONT_TGT_SNAPS, &in, sizeof(in));
}

static int
examine_space(struct cast *cast, const void *out)
{
	cast->bytes += ((const struct cont_tgt_history_space_out *)out)->bytes;
	return 0;
}

MAY_YIELD int
cont_tgts_history_space(struct pool_svc *svc, const uuid_t cont, uint64_t *ret_bytes)
{
	struct cast cast = {.svc = svc, .what = "counting the space of a history", .again = true, .examine = examine_space};
	struct cont_tgt_history_space_in in;
	int                              rc;

	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	uuid_copy(in.cont.b, cont);
	rc = cast_all(&cast, CONT_TGT_HISTORY_SPACE, &in, sizeof(in));
	*ret_bytes = cast.bytes;
	return rc;
}

static int
examine_purged(struct cast *cast, const void *reply)
{
	const struct cont_tgt_purged_out *out = reply;

	cast->tgt_nr += out->tgt_nr;
	cast->purged_nr = MIN_OF(cast->purged_nr, out->purged_nr);
	return 0;
}

MAY_YIELD uint32_t
cont_tgts_count_purged(struct pool_svc *svc, const uuid_t cont, struct vos_rollbacks ranges)
{
	struct cast cast = {
		.svc = svc, .what = "asking for a purge", .again = true, .examine = examine_purged, .purged_nr = ranges.nr};
	struct cont_tgt_purged_in in = {.map_version = pool_map_version(svc->ps_map),
					.ranges = {.v = (uint64_t *)ranges.v, .nr = 2 * ranges.nr}};
	uint32_t                  tgt_nr = pool_map_count(svc->ps_map, PO_ST_HAS_ALL);

	uuid_copy(in.pool.b, svc->ps_rsvc.rs_uuid);
	uuid_copy(in.cont.b, cont);
	return cast_all(&cast, CONT_TGT_PURGED, &in, sizeof(in)) == 0 && cast.tgt_nr == tgt_nr ? cast.purged_nr : 0;
}
