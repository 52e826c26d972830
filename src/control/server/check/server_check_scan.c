/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The checker: comparing what the system database, a pool's service and the engines know. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "control/server/check/server_check.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

/* ---- what engines have ---- */

json_t *
check_parts(struct server *srv, const char *pool, const struct ms_ranks *ranks)
{
	json_t     *parts = json_object(), *hosts = json_object(), *ask = json_pack("{s:s*}", "pool", pool), *m, *value;
	const char *addr;
	size_t      i;

	pthread_mutex_lock(&srv->lock);
	MS_EACH(member, srv->db->now->members)
		if (ms_member_serves(member) && (ranks == NULL || ms_ranks_have(*ranks, member->rank)))
			json_object_set_new(hosts, member->addr, json_true());
	pthread_mutex_unlock(&srv->lock);
	json_object_foreach(hosts, addr, value) {
		struct answer one = {0};
		char          rank[16];

		if (server_host_call(srv, addr, "host/pool-parts", ask, &one) != 0)
			continue;
		json_array_foreach(json_object_get(one.response, "engines"), i, m) {
			snprintf(rank, sizeof(rank), "%u", (unsigned)db_int(m, "rank"));
			json_object_set(parts, rank, json_object_get(m, "pools"));
		}
		json_decref(one.response);
	}
	json_decref(hosts);
	json_decref(ask);
	return parts;
}

const json_t *
check_part_of(const json_t *parts, uint32_t rank, const char *uuid, bool *ret_answers)
{
	const json_t *pools;
	char          key[16];

	snprintf(key, sizeof(key), "%u", rank);
	pools = json_object_get(parts, key);
	*ret_answers = pools != NULL;
	return json_object_get(pools, uuid);
}

static bool
has(const json_t *part, const char *what)
{
	return json_is_true(json_object_get(part, what));
}

static bool
is_in(const uint32_t *v, size_t nr, uint32_t rank)
{
	size_t i;

	for (i = 0; i < nr && v[i] != rank; i++)
		;
	return i < nr;
}

/* ---- the service's word ---- */

static int
query(struct pool_call *c, bool health_only, struct answer *a)
{
	Mgmt__PoolQueryReq msg = MGMT__POOL_QUERY_REQ__INIT;

	msg.uuid = (char *)c->rec->uuid;
	msg.n_svc_ranks = c->svc.n;
	msg.svc_ranks = c->svc.v;
	msg.health_only = health_only;
	msg.with_standbys = true;
	return pool_call_send(c, DRPC_METHOD_MGMT_POOL_QUERY, &msg.base, &mgmt__pool_query_resp__descriptor, a);
}

/** A call to the ranks that have a replica of the pool's service, whatever the system database says. */
static int
call_begin(struct server *srv, const json_t *parts, const struct ms_pool *rec, struct pool_call *c, struct answer *a)
{
	const char *rank;
	json_t     *pools;

	memset(c, 0, sizeof(*c));
	c->rec = rec;
	c->eng = pool_any_engine(srv, a);
	json_object_foreach((json_t *)parts, rank, pools)
		if (has(json_object_get(pools, rec->uuid), "svc") && c->svc.n < RANKS_MAX)
			c->svc.v[c->svc.n++] = (uint32_t)strtol(rank, NULL, 10);
	return c->eng != NULL ? 0 : a->status;
}

static void
record_fill(struct check_record *rec, const Mgmt__PoolQueryResp *r)
{
	uint64_t bytes[2] = {0}; /* a rank's share, of metadata and data */

	pool_ranks_copy((struct ms_ranks){r->n_svc_reps, r->svc_reps}, &rec->svc);
	pool_ranks_copy((struct ms_ranks){r->n_enabled_ranks, r->enabled_ranks}, &rec->ranks);
	for (size_t i = 0; i < r->n_disabled_ranks && rec->ranks.n < RANKS_MAX; i++)
		if (!is_in(r->enabled_ranks, r->n_enabled_ranks, r->disabled_ranks[i]))
			rec->ranks.v[rec->ranks.n++] = r->disabled_ranks[i];
	for (size_t i = 0; i < r->n_tier_stats && r->total_engines > 0; i++)
		bytes[r->tier_stats[i]->media_type == 1] += r->tier_stats[i]->total / r->total_engines;
	snprintf(rec->label, sizeof(rec->label), "%s", r->label);
	rec->pool.label = rec->label;
	rec->pool.ranks = pool_ranks_view(&rec->ranks);
	rec->pool.svc_reps = pool_ranks_view(&rec->svc);
	rec->pool.bytes = (struct ms_pool_bytes){bytes[0], bytes[1]};
}

bool
check_record_make(struct server *srv, const json_t *parts, const char *uuid, struct check_record *ret_rec, struct answer *a)
{
	struct pool_call c;
	bool             answers;

	ret_rec->pool = (struct ms_pool){.uuid = uuid, .label = uuid};
	answers = call_begin(srv, parts, &ret_rec->pool, &c, a) == 0 && c.svc.n > 0 && query(&c, false, a) == 0;
	if (answers)
		record_fill(ret_rec, (const Mgmt__PoolQueryResp *)c.resp);
	pool_call_end(&c);
	return answers;
}

/* ---- one pool ---- */

struct pool {
	struct check     *check;
	const char       *uuid, *label;
	struct rank_array ranks, svc; /**< as the system database has them */
	size_t            having, silent;
};

static void
count_parts(struct pool *p)
{
	const json_t *part;
	bool          answers;
	size_t        i;

	for (i = 0; i < p->ranks.n; i++) {
		part = check_part_of(p->check->parts, p->ranks.v[i], p->uuid, &answers);
		p->having += has(part, "targets");
		p->silent += !answers;
	}
}

/** Replicas of the service that should be there: @v, [@nr] ranks. @answered whether it serves without them. */
static void
check_replicas(struct pool *p, const uint32_t *v, size_t nr, bool answered)
{
	struct check_found found = {.rank = NO_RANK, .pool = p->uuid, .label = p->label};
	size_t             lost = 0, i;
	bool               answers;

	for (i = 0; i < nr; i++)
		lost += !has(check_part_of(p->check->parts, v[i], p->uuid, &answers), "svc") && answers;
	found.class = answered ? CHECK_POOL_LESS_SVC_WITH_QUORUM : CHECK_POOL_LESS_SVC_WITHOUT_QUORUM;
	if (lost > 0 && (answered || 2 * (nr - lost) <= nr))
		check_report(p->check, &found, "%zu of %zu replicas of the pool's service are lost%s", lost, nr,
			     answered ? "" : "; if another rank has a copy, `dmg pool recover-service` saves the pool");
}

static bool
same_ranks(const struct rank_array *ranks, const uint32_t *v, size_t nr)
{
	size_t i;

	for (i = 0; i < nr; i++)
		if (!is_in(ranks->v, ranks->n, v[i]))
			return false;
	return ranks->n == nr;
}

static void
check_database(struct pool *p, const Mgmt__PoolQueryResp *r)
{
	struct check_found found = {.rank = NO_RANK, .pool = p->uuid, .label = p->label};

	if (r->n_svc_reps > 0 && !same_ranks(&p->svc, r->svc_reps, r->n_svc_reps)) {
		found.class = CHECK_POOL_BAD_SVCL;
		check_report(p->check, &found, "the system database and the pool service list different service replicas");
	}
	if (strcmp(r->label, p->label) != 0) {
		found.class = CHECK_POOL_BAD_LABEL;
		check_report(p->check, &found, "the label is '%s' in the system database, '%s' in the pool's service", p->label,
			     r->label);
	}
}

/**
 * Has the pool's service reported a copy on @rank? A service of several ranks that is still making its copies may have one
 * anywhere.
 */
static bool
may_have_copy(const struct pool *p, uint32_t rank)
{
	const struct ms_db   *db = server_db_get(p->check->srv);
	const struct ms_pool *rec = ms_db_pool(db, p->uuid);
	bool                  may = rec != NULL && rec->service.settled ? ms_ranks_have(rec->service.copies, rank) : p->ranks.n > 1;

	ms_db_release(db);
	return may;
}

/** The pool map, against what ranks have. */
static void
check_map(struct pool *p, const Mgmt__PoolQueryResp *r)
{
	json_t     *pools;
	const char *key;

	json_object_foreach(p->check->parts, key, pools) {
		uint32_t           rank = (uint32_t)strtol(key, NULL, 10);
		struct check_found found = {.rank = rank, .pool = p->uuid, .label = p->label};
		const json_t      *part = json_object_get(pools, p->uuid);
		bool               enabled = is_in(r->enabled_ranks, r->n_enabled_ranks, rank);
		bool               disabled = is_in(r->disabled_ranks, r->n_disabled_ranks, rank);

		if (has(part, "svc") && r->n_svc_reps > 0 && !is_in(r->svc_reps, r->n_svc_reps, rank) && !may_have_copy(p, rank)) {
			found.class = CHECK_POOL_MORE_SVC;
			check_report(p->check, &found, "rank %u has a replica of the pool's service that the service does not know",
				     rank);
		}
		if (has(part, "targets") && !enabled && !disabled) {
			const json_t *conts = json_object_get(part, "conts");

			found.class = CHECK_ENGINE_NONEXIST_IN_MAP;
			/* A recovered service may have missed that the pool was extended. */
			found.instead = conts == NULL || json_array_size(conts) > 0 ? CHECK_INTERACT : CHECK_DEFAULT;
			check_report(p->check, &found, "rank %u has shards of the pool, but is not in the pool map", rank);
		} else if (has(part, "targets") && disabled && !enabled) {
			found.class = CHECK_ENGINE_DOWN_IN_MAP;
			check_report(p->check, &found, "rank %u has shards of the pool, but is excluded from it", rank);
		} else if (!has(part, "targets") && enabled) {
			found.class = CHECK_ENGINE_HAS_NO_STORAGE;
			check_report(p->check, &found, "rank %u is in the pool map, but has no shards of the pool", rank);
		}
	}
}

/** Containers of the pool's service: {uuid: true}, or {uuid: {"label", "index"}} where these disagree. NULL: it does not answer. */
static json_t *
service_conts(const struct pool *p)
{
	const struct ms_pool            rec = {.uuid = p->uuid, .label = p->label};
	json_t                         *conts = NULL;
	Mgmt__PoolReq                   msg = MGMT__POOL_REQ__INIT;
	const Mgmt__ListContainersResp *resp;
	struct answer                   a = {0};
	struct pool_call                c;
	size_t                          i;

	if (call_begin(p->check->srv, p->check->parts, &rec, &c, &a) == 0) {
		msg.uuid = (char *)p->uuid;
		msg.n_svc_ranks = c.svc.n;
		msg.svc_ranks = c.svc.v;
		if (pool_call_send(&c, DRPC_METHOD_MGMT_LIST_CONTAINERS, &msg.base, &mgmt__list_containers_resp__descriptor, &a) ==
		    0) {
			resp = (const Mgmt__ListContainersResp *)c.resp;
			conts = json_object();
			for (i = 0; i < resp->n_containers; i++)
				json_object_set_new(conts, resp->containers[i]->uuid,
						    resp->containers[i]->wrong
							    ? json_pack("{s:s, s:s}", "label", resp->containers[i]->label, "index",
									resp->containers[i]->index_label)
							    : json_true());
		}
	}
	pool_call_end(&c);
	return conts;
}

/** @index: the label by which the pool's service finds it; "": none */
static void
check_label(const struct pool *p, const char *cont, const char *label, const char *index)
{
	struct check_found found = {
		.class = CHECK_CONT_BAD_LABEL, .rank = NO_RANK, .pool = p->uuid, .label = p->label, .cont = cont};

	if (index[0] == '\0') {
		found.instead = CHECK_TRUST_TARGET;
		check_report(p->check, &found, "the container has the label '%s', but the pool's service finds it by UUID only",
			     label);
	} else {
		check_report(p->check, &found, "the container has the label '%s', but the pool's service finds it by '%s'", label,
			     index);
	}
}

static void
check_conts(struct pool *p)
{
	json_t     *known = service_conts(p), *pools, *cont;
	const char *key;
	size_t      i;

	if (known == NULL)
		return;
	json_object_foreach(known, key, cont)
		if (json_is_object(cont))
			check_label(p, key, db_str(cont, "label"), db_str(cont, "index"));
	json_object_foreach(p->check->parts, key, pools) {
		json_array_foreach(json_object_get(json_object_get(pools, p->uuid), "conts"), i, cont) {
			struct check_found found = {.class = CHECK_CONT_NONEXIST_ON_PS,
						    .rank = (uint32_t)strtol(key, NULL, 10),
						    .pool = p->uuid,
						    .label = p->label,
						    .cont = json_string_value(cont)};

			if (json_object_get(known, found.cont) == NULL)
				check_report(
					p->check, &found,
					"rank %u has a container that the pool's service does not know: it was destroyed, or a "
					"recovered service has missed its creation",
					found.rank);
		}
	}
	json_decref(known);
}

/** @return whether the pool's service answered */
static bool
check_by_service(struct pool *p, const struct ms_pool *rec)
{
	const Mgmt__PoolQueryResp *r;
	struct answer              a = {0};
	struct pool_call           c;
	bool                       answered;

	answered = call_begin(p->check->srv, p->check->parts, rec, &c, &a) == 0 && c.svc.n > 0 && query(&c, true, &a) == 0;
	if (answered) {
		r = (const Mgmt__PoolQueryResp *)c.resp;
		check_replicas(p, r->svc_reps, r->n_svc_reps, true);
		check_database(p, r);
		check_map(p, r);
	}
	pool_call_end(&c);
	return answered;
}

bool
check_pool(struct check *check, const struct ms_pool *rec)
{
	struct pool        p = {.check = check, .uuid = rec->uuid, .label = rec->label};
	struct check_found found = {.class = CHECK_POOL_NONEXIST_ON_ENGINE, .rank = NO_RANK, .pool = p.uuid, .label = p.label};

	pool_ranks_copy(rec->ranks, &p.ranks);
	pool_ranks_copy(rec->svc_reps, &p.svc);
	count_parts(&p);
	if (p.having == 0 && p.silent > 0)
		return false;
	if (p.having == 0) {
		check_report(check, &found, "the pool is in the system database, but none of its ranks has shards of it");
		return true;
	}
	if (check_by_service(&p, rec)) {
		check_conts(&p);
		return true;
	}
	check_replicas(&p, p.svc.v, p.svc.n, false);
	return false;
}

/* ---- pools that the system database does not have ---- */

void
check_orphans(struct check *check)
{
	json_t             *seen = json_object(), *pools, *part;
	struct check_record rec;
	const char *rank, *uuid;
	bool                known, answers;

	json_object_foreach(check->parts, rank, pools)
		json_object_foreach(pools, uuid, part)
			json_object_set_new(seen, uuid, json_true());
	json_object_foreach(seen, uuid, part) {
		struct check_found found = {.class = CHECK_POOL_NONEXIST_ON_MS, .rank = NO_RANK, .pool = uuid};
		struct answer      a = {0};

		pthread_mutex_lock(&check->srv->lock);
		known = ms_db_pool(check->srv->db->now, uuid) != NULL || ms_db_left(check->srv->db->now, uuid) != NULL;
		pthread_mutex_unlock(&check->srv->lock);
		if (known)
			continue;
		answers = check_record_make(check->srv, check->parts, uuid, &rec, &a);
		found.label = answers ? rec.label : "";
		found.instead = answers ? CHECK_DEFAULT : CHECK_INTERACT;
		check_report(check, &found, "engines have a pool that the system database does not have%s",
			     answers ? "" : "; its service does not answer, so it can only be discarded");
	}
	json_decref(seen);
}

/* ---- reports that may be out of date ---- */

bool
check_still_holds(struct server *srv, const struct ms_check_report *report)
{
	const char           *uuid = report->pool;
	struct check          again = {.srv = srv, .sought = report, .parts = check_parts(srv, uuid, NULL)};
	const struct ms_db   *db = server_db_get(srv);
	const struct ms_pool *rec = ms_db_pool(db, uuid);

	if (rec == NULL)
		check_orphans(&again);
	else if (rec->state != MS_POOL_CREATING)
		check_pool(&again, rec);
	ms_db_release(db);
	json_decref(again.parts);
	return again.is_found;
}

static bool
no_rank_has(const struct ms_db *db, const json_t *parts, const char *uuid)
{
	bool answers;

	MS_EACH(member, db->members)
		if (check_part_of(parts, member->rank, uuid, &answers) != NULL || (!answers && member->state != MS_MEMBER_BARRED))
			return false;
	return true;
}

static bool
lacks_cont(const json_t *part, const char *uuid)
{
	json_t *conts = json_object_get(part, "conts"), *cont;
	size_t  i;

	json_array_foreach(conts, i, cont)
		if (!json_is_string(cont) || strcmp(json_string_value(cont), uuid) == 0)
			return false;
	return conts != NULL;
}

static bool
is_excluded(struct server *srv, const json_t *parts, const struct ms_pool *rec, uint32_t rank)
{
	struct answer    a = {0};
	struct pool_call c;
	bool             is_out = false;

	if (call_begin(srv, parts, rec, &c, &a) == 0 && c.svc.n > 0 && query(&c, true, &a) == 0) {
		const Mgmt__PoolQueryResp *r = (const Mgmt__PoolQueryResp *)c.resp;

		is_out = !is_in(r->enabled_ranks, r->n_enabled_ranks, rank);
	}
	pool_call_end(&c);
	return is_out;
}

bool
check_is_discarded(struct server *srv, const struct ms_check_report *report)
{
	json_t               *parts = check_parts(srv, report->pool, NULL);
	const struct ms_db   *db = server_db_get(srv);
	const struct ms_pool *rec = ms_db_pool(db, report->pool);
	bool                  answers, is_gone = false;
	const json_t         *part = check_part_of(parts, report->rank, report->pool, &answers);

	if (report->class == CHECK_POOL_LESS_SVC_WITHOUT_QUORUM || report->class == CHECK_POOL_NONEXIST_ON_ENGINE)
		is_gone = rec == NULL;
	else if (report->class == CHECK_POOL_NONEXIST_ON_MS)
		is_gone = no_rank_has(db, parts, report->pool);
	else if (report->class == CHECK_ENGINE_NONEXIST_IN_MAP)
		is_gone = answers && !has(part, "targets");
	else if (report->class == CHECK_ENGINE_HAS_NO_STORAGE)
		is_gone = rec != NULL && is_excluded(srv, parts, rec, report->rank);
	else if (report->class == CHECK_CONT_NONEXIST_ON_PS)
		is_gone = lacks_cont(part, report->cont);
	ms_db_release(db);
	json_decref(parts);
	return is_gone;
}
