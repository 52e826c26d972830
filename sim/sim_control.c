/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What daos_server and daos_agent do in the real world: who is a member and where, where a pool's service is, who a
 * client is, and the calls to an engine that create and destroy pools. It belongs to the world: it never fails, but
 * what it tells arrives late.
 */
#include "sim.h"
#include "sim_partial.h"
#include "sim_members.h"

#include <daos_errno.h>
#include <daos_prop.h>
#include <stdlib.h>
#include <string.h>
#include "base/rank_list.h"
#include "drpc/auth.pb-c.h"
#include "mgmt/mgmt_server.h"
#include "pool/pool_internal.h"

#define TELL_NS_MEAN (50 * SIM_MS)

/* ---- questions of engines ---- */

static int
ranks_of(const struct sim_pool *pool, d_rank_list_t **ret_ranks)
{
	d_rank_list_t list = {.rl_ranks = (d_rank_t *)pool->svc_ranks, .rl_nr = pool->svc_nr};

	return d_rank_list_dup(&list, ret_ranks);
}

static MAY_YIELD int
svc_by_uuid(struct engine *eng, void *arg, const uuid_t uuid, d_rank_list_t **ret_ranks)
{
	for (uint32_t i = 0; i < SIM_POOL_MAX; i++)
		if (sim.pools[i].label[0] != '\0' && uuid_compare(sim.pools[i].uuid, uuid) == 0)
			return ranks_of(&sim.pools[i], ret_ranks);
	return -DER_NONEXIST;
}

static MAY_YIELD int
svc_by_label(struct engine *eng, void *arg, const char *label, uuid_t ret_uuid, d_rank_list_t **ret_ranks)
{
	for (uint32_t i = 0; i < SIM_POOL_MAX; i++) {
		if (sim.pools[i].label[0] == '\0' || strcmp(sim.pools[i].label, label) != 0)
			continue;
		uuid_copy(ret_uuid, sim.pools[i].uuid);
		return ranks_of(&sim.pools[i], ret_ranks);
	}
	return -DER_NONEXIST;
}

/** The leader's word counts; of one that was deposed it may come late, and then the next one's follows. */
static MAY_YIELD int
svc_changed(struct engine *eng, void *arg, const uuid_t uuid, const d_rank_list_t *ranks)
{
	for (uint32_t i = 0; i < SIM_POOL_MAX; i++) {
		struct sim_pool *pool = &sim.pools[i];

		if (pool->label[0] == '\0' || uuid_compare(pool->uuid, uuid) != 0)
			continue;
		SIM_CHECK(ranks->rl_nr > 0 && ranks->rl_nr <= ARRAY_NR(pool->svc_ranks), "a service with %u replicas",
			  ranks->rl_nr);
		pool->svc_nr = ranks->rl_nr;
		memcpy(pool->svc_ranks, ranks->rl_ranks, ranks->rl_nr * sizeof(d_rank_t));
	}
	return 0;
}

static MAY_YIELD int
check_cred(struct engine *eng, void *arg, const void *cred, size_t cred_bytes, struct sec_ident **ret_ident)
{
	return mgmt_cred_ident(cred, cred_bytes, ret_ident);
}

const struct ds_mgmt_resolver sim_resolver = {
	.svc_by_uuid = svc_by_uuid, .svc_by_label = svc_by_label, .svc_changed = svc_changed, .check_cred = check_cred};

int
sim_cred(const char *user, d_iov_t *ret_cred)
{
	Auth__Credential cred = AUTH__CREDENTIAL__INIT;
	Auth__Token      token = AUTH__TOKEN__INIT;
	Auth__Token      verifier = AUTH__TOKEN__INIT;
	Auth__Sys        sys = AUTH__SYS__INIT;
	uint8_t          packed[256];
	size_t           bytes;
	void            *buf;

	sys.user = (char *)user;
	sys.group = SIM_GROUP;
	sys.machinename = "here";
	D_ASSERT(auth__sys__get_packed_size(&sys) <= sizeof(packed));
	token.flavor = AUTH__FLAVOR__AUTH_SYS;
	token.data.data = packed;
	token.data.len = auth__sys__pack(&sys, packed);
	verifier.flavor = AUTH__FLAVOR__AUTH_NONE;
	cred.token = &token;
	cred.verifier = &verifier;
	cred.origin = "simulation";
	bytes = auth__credential__get_packed_size(&cred);
	buf = malloc(bytes);
	if (buf == NULL)
		return -DER_NOMEM;
	auth__credential__pack(&cred, buf);
	d_iov_set(ret_cred, buf, bytes);
	return 0;
}

/* ---- membership ---- */

/** News on the way to a node: what it says is what is known when it arrives. */
static struct tell {
	struct psim_event event;
	uint32_t          node;
} *tells; /* [nodes] */

/** As daos_server does: who has ended is told before the group, from which pools take who is dead. */
static int
engine_group_set(struct engine *eng)
{
	uint64_t *ended = calloc(sim.opts.engine_nr, sizeof(*ended));
	uint32_t  nr = 0;
	int       rc;

	if (ended == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (sim.engines[i].ended != 0)
			ended[nr++] = (uint64_t)i << 32 | sim.engines[i].ended;
	rc = dss_ended_set(eng, ended, nr);
	free(ended);
	return rc != 0 ? rc : dss_group_set(eng, 0, sim.map_version, sim.member_nr, sim.members);
}

/** An engine's group has more to do than a client's. @ret_rc */
static bool
group_set(uint32_t node, int *ret_rc)
{
	struct engine *eng = node <= sim.opts.engine_nr ? sim.engines[node - 1].eng : NULL;
	struct client *cl = node > sim.opts.engine_nr ? sim.clients[node - 1 - sim.opts.engine_nr].cl : NULL;
	struct crt    *crt = eng != NULL ? dss_crt(eng) : cl != NULL ? client_crt(cl)
								     : NULL;

	if (crt == NULL || crt_group_version(crt) >= sim.map_version)
		return false;
	*ret_rc = eng != NULL ? engine_group_set(eng)
			      : crt_group_set(crt, sim.map_version, sim.member_nr, sim.members);
	return true;
}

static void
tell_thread(void *arg)
{
	struct tell *tell = arg;
	int          rc;

	while (group_set(tell->node, &rc) && rc != 0 && rc != -DER_GRPVER) {
		SIM_CHECK(rc == -DER_NOMEM, "the group map is refused: " DF_RC, DP_RC(rc));
		psim_sleep_ns(SIM_SEC);
	}
}

static void
tell_due(void *arg)
{
	struct tell *tell = arg;

	if (psim_node_alive(tell->node))
		psim_node_thread(tell->node, "group map", tell_thread, tell);
}

void
sim_group_changed(void)
{
	uint32_t node_nr = 1 + sim.opts.engine_nr + sim.opts.client_nr;

	sim.member_nr = 0;
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (sim_members_in_group(&sim.engines[i]))
			sim.members[sim.member_nr++] =
			    (struct crt_member){.rank = i, .uri = sim.engines[i].uri};
	sim.map_version++;
	if (tells == NULL)
		tells = psim_world_alloc(node_nr * sizeof(*tells));
	for (uint32_t node = 1; node < node_nr && !sim.group_held; node++) {
		struct tell *tell = &tells[node];

		tell->node = node;
		tell->event.fn = tell_due;
		tell->event.arg = tell;
		if (tell->event.pos == 0)
			psim_event_at(&tell->event, psim_now() + psim_delay(TELL_NS_MEAN));
	}
}

void
sim_group_without(struct sim_engine *se)
{
	if (sim_members_end_is_silent(se))
		return;
	if (psim_below(2) == 0)
		se->ended = se->life;
	sim_group_changed();
}

bool
sim_group_known(void)
{
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		if (crt_group_version(dss_crt(sim.engines[i].eng)) != sim.map_version)
			return false;
	return true;
}

/* ---- pools ---- */

static int
pool_create_job(struct engine *eng, void *arg);

struct pool_job {
	struct sim_pool *pool;
	uint64_t         meta_bytes, data_bytes;
};

static d_rank_list_t *
first_ranks(uint32_t nr)
{
	d_rank_list_t *ranks = d_rank_list_alloc(nr);

	for (uint32_t i = 0; ranks != NULL && i < ranks->rl_nr; i++)
		ranks->rl_ranks[i] = i;
	return ranks;
}

static daos_prop_t *
pool_props(const char *label)
{
	daos_prop_t *prop = daos_prop_alloc(6 + (sim.opts.ec_data_nr != 0) + sim_partial_needs_detours());

	if (prop == NULL)
		return NULL;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_PO_LABEL;
	prop->dpp_entries[0].dpe_str = strdup(label);
	prop->dpp_entries[1].dpe_type = DAOS_PROP_PO_OWNER;
	prop->dpp_entries[1].dpe_str = strdup(SIM_USER);
	prop->dpp_entries[2].dpe_type = DAOS_PROP_PO_OWNER_GROUP;
	prop->dpp_entries[2].dpe_str = strdup(SIM_GROUP);
	prop->dpp_entries[3].dpe_type = DAOS_PROP_PO_REDUN_FAC;
	prop->dpp_entries[3].dpe_val = sim.opts.redun_fac;
	prop->dpp_entries[4].dpe_type = DAOS_PROP_PO_SCRUB_MODE;
	prop->dpp_entries[4].dpe_val = sim.rots ? DAOS_SCRUB_MODE_LAZY + sim.opts.seed % 2 : DAOS_SCRUB_MODE_LAZY;
	prop->dpp_entries[5].dpe_type = DAOS_PROP_PO_SCRUB_FREQ;
	prop->dpp_entries[5].dpe_val = sim.rots ? 20 : DAOS_PROP_PO_SCRUB_FREQ_DEFAULT;
	if (sim.opts.ec_data_nr != 0)
		prop->dpp_entries[6] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_PO_EC_CELL_SZ, .dpe_val = sim_cell_bytes()};
	if (sim_partial_needs_detours())
		prop->dpp_entries[prop->dpp_nr - 1] =
			(struct daos_prop_entry){.dpe_type = DAOS_PROP_PO_SELF_HEAL, .dpe_val = DAOS_SELF_HEAL_AUTO_REBUILD};
	return prop;
}

static MAY_YIELD int
create_ult(void *arg)
{
	return pool_create(dss_engine(), arg);
}

/** In the engine, as its dRPC handler would. */
static int
pool_create_job(struct engine *eng, void *arg)
{
	struct pool_job       *job = arg;
	d_rank_list_t         *ranks = first_ranks(job->pool->rank_nr);
	d_rank_list_t          svc = {.rl_ranks = job->pool->svc_ranks, .rl_nr = job->pool->svc_nr};
	daos_prop_t           *prop = pool_props(job->pool->label);
	struct pool_create_req req = {.ranks = ranks,
				      .svc_ranks = &svc,
				      .tgts_per_rank = sim.opts.tgt_nr,
				      .meta_bytes = job->meta_bytes,
				      .data_bytes = job->data_bytes,
				      .prop = prop};
	int                    rc;

	if (sim.opts.host_nr != 0) {
		req.nodes = (struct crt_u32_array){.nr = ranks->rl_nr, .v = calloc(ranks->rl_nr, sizeof(uint32_t))};
		for (uint32_t i = 0; i < ranks->rl_nr; i++)
			req.nodes.v[i] = i / sim_engines_per_host();
	}
	uuid_copy(req.uuid, job->pool->uuid);
	rc = dss_ult_execute(eng, DSS_TAG_SYS, create_ult, &req);
	free(req.nodes.v);
	daos_prop_free(prop);
	d_rank_list_free(ranks);
	if (rc != 0)
		sim_log("pool '%s' is not created: " DF_RC " %s", job->pool->label, DP_RC(rc), req.message);
	return rc;
}

static struct sim_pool *
pool_find(const char *label)
{
	for (uint32_t i = 0; i < SIM_POOL_MAX; i++)
		if (strcmp(sim.pools[i].label, label) == 0)
			return &sim.pools[i];
	return NULL;
}

int
sim_pool_create(const char *label, uint32_t rank_nr, uint32_t svc_nr, uint64_t meta_bytes, uint64_t data_bytes)
{
	struct sim_pool *pool = pool_find("");
	struct pool_job  job = {.pool = pool, .meta_bytes = meta_bytes, .data_bytes = data_bytes};
	uint32_t         first = psim_below(rank_nr);
	int              rc;

	D_ASSERT(pool != NULL && svc_nr <= ARRAY_NR(pool->svc_ranks));
	plat_uuid_generate(pool->uuid);
	pool->rank_nr = rank_nr;
	pool->svc_nr = svc_nr;
	for (uint32_t i = 0; i < svc_nr; i++)
		pool->svc_ranks[i] = (first + i * sim_engines_per_host()) % rank_nr;
	snprintf(pool->label, sizeof(pool->label), "%s", label);
	rc = sim_engine_do(&sim.engines[first], pool_create_job, &job);
	return rc;
}

struct destroy {
	struct sim_pool *pool;
	d_rank_list_t   *ranks;
};

static MAY_YIELD int
destroy_ult(void *arg)
{
	struct destroy *d = arg;
	d_rank_list_t   svc = {.rl_ranks = d->pool->svc_ranks, .rl_nr = d->pool->svc_nr};

	return pool_destroy(dss_engine(), d->pool->uuid, d->ranks, &svc, true, true, NULL);
}

static int
pool_destroy_job(struct engine *eng, void *arg)
{
	struct destroy d = {.pool = arg, .ranks = first_ranks(sim.opts.engine_nr)};
	int            rc = d.ranks == NULL ? -DER_NOMEM : dss_ult_execute(eng, DSS_TAG_SYS, destroy_ult, &d);

	d_rank_list_free(d.ranks);
	return rc;
}

int
sim_pool_destroy(const char *label)
{
	struct sim_pool *pool = pool_find(label);
	int              rc;

	if (pool == NULL)
		return -DER_NONEXIST;
	rc = sim_engine_do(&sim.engines[psim_below(sim.opts.engine_nr)], pool_destroy_job, pool);
	if (rc == 0)
		pool->label[0] = '\0';
	return rc;
}
