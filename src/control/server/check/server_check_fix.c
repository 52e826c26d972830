/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The checker: ways to repair a difference, and repairing it. */
#include <daos_errno.h>
#include <string.h>

#include "control/server/check/server_check.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/pools/server_known.h"
#include "control/server/pools/server_pool_call.h"
#include "drpc/drpc_modules.h"

static const struct check_choice choices[] = {
	{CHECK_POOL_LESS_SVC_WITH_QUORUM, CHECK_IGNORE, "Leave the pool service unchanged: it still works"},
	{CHECK_POOL_LESS_SVC_WITHOUT_QUORUM, CHECK_INTERACT, "Ask"},
	{CHECK_POOL_LESS_SVC_WITHOUT_QUORUM, CHECK_DISCARD, "Destroy the pool and all its data"},
	{CHECK_POOL_LESS_SVC_WITHOUT_QUORUM, CHECK_IGNORE, "Leave the pool unchanged: it remains unusable"},
	{CHECK_POOL_MORE_SVC, CHECK_IGNORE, "Keep the replica: it only uses space"},
	{CHECK_POOL_NONEXIST_ON_MS, CHECK_READD, "Add the pool to the system database"},
	{CHECK_POOL_NONEXIST_ON_MS, CHECK_DISCARD, "Destroy the pool's shards on the engines, with all their data"},
	{CHECK_POOL_NONEXIST_ON_MS, CHECK_IGNORE, "Keep the pool's shards on the engines: the pool remains unusable"},
	{CHECK_POOL_NONEXIST_ON_ENGINE, CHECK_DISCARD, "Remove the pool from the system database"},
	{CHECK_POOL_NONEXIST_ON_ENGINE, CHECK_IGNORE, "Leave the pool in the system database"},
	{CHECK_POOL_BAD_SVCL, CHECK_TRUST_PS, "Use the replica list of the pool service"},
	{CHECK_POOL_BAD_SVCL, CHECK_IGNORE, "Leave the system database unchanged"},
	{CHECK_POOL_BAD_LABEL, CHECK_TRUST_PS, "Use the label in the pool service"},
	{CHECK_POOL_BAD_LABEL, CHECK_TRUST_MS, "Use the label in the system database"},
	{CHECK_POOL_BAD_LABEL, CHECK_IGNORE, "Leave both labels"},
	{CHECK_ENGINE_NONEXIST_IN_MAP, CHECK_DISCARD, "Remove the rank's shards of the pool, with all their data"},
	{CHECK_ENGINE_NONEXIST_IN_MAP, CHECK_IGNORE, "Keep the rank's shards of the pool: they only use space"},
	{CHECK_ENGINE_DOWN_IN_MAP, CHECK_IGNORE, "Leave the rank excluded"},
	{CHECK_ENGINE_DOWN_IN_MAP, CHECK_READD, "Reintegrate the rank"},
	{CHECK_ENGINE_HAS_NO_STORAGE, CHECK_DISCARD, "Exclude the rank from the pool"},
	{CHECK_ENGINE_HAS_NO_STORAGE, CHECK_IGNORE, "Leave the rank in the pool map"},
	{CHECK_CONT_NONEXIST_ON_PS, CHECK_INTERACT, "Ask"},
	{CHECK_CONT_NONEXIST_ON_PS, CHECK_DISCARD, "Remove the rank's shards of the container, with all their data"},
	{CHECK_CONT_NONEXIST_ON_PS, CHECK_IGNORE, "Keep the rank's shards of the container: they only use space"},
	{CHECK_CONT_BAD_LABEL, CHECK_TRUST_PS, "Use the label in the pool service's index"},
	{CHECK_CONT_BAD_LABEL, CHECK_TRUST_TARGET, "Use the container's own label property"},
	{CHECK_CONT_BAD_LABEL, CHECK_IGNORE, "Leave both labels"},
};

const struct check_choice *
check_choice(enum check_class class, size_t idx)
{
	size_t i;

	for (i = 0; i < ARRAY_NR(choices); i++)
		if (choices[i].class == class && idx-- == 0)
			return &choices[i];
	return NULL;
}

struct record_change {
	const struct ms_pool *rec;
	enum check_put        part;
};

static int
put_record(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct record_change *change = arg;
	const struct ms_pool       *rec = change->rec, *other;
	struct ms_pool             *pool;

	if (change->part == CHECK_PUT_ALL && ms_db_pool(draft, rec->uuid) == NULL)
		MS_ADD(draft, pools, .uuid = rec->uuid, .label = "");
	pool = ms_db_edit(draft, ms_db_pool(draft, rec->uuid));
	if (pool == NULL)
		return answer_fail(a, -DER_NONEXIST, "pool %s is not in the system database any more", rec->uuid);
	if (change->part != CHECK_PUT_REPLICAS) {
		other = ms_db_pool(draft, rec->label);
		if (other != NULL && other != pool)
			return answer_fail(a, -DER_EXIST,
					   "pool %s already has the label '%s': change its label with `dmg pool set-prop`",
					   other->uuid, rec->label);
		pool->label = rec->label;
	}
	if (change->part != CHECK_PUT_LABEL)
		pool->svc_reps = rec->svc_reps;
	if (change->part == CHECK_PUT_ALL) {
		pool->state = MS_POOL_READY;
		pool->ranks = rec->ranks;
		pool->bytes = rec->bytes;
	}
	return 0;
}

int
check_record_put(struct server *srv, const struct ms_pool *rec, enum check_put part, struct answer *a)
{
	return server_change(srv, put_record, &(struct record_change){rec, part}, a);
}

/** Takes that @part of the record from the pool's service. */
static int
trust_service(struct server *srv, const char *uuid, enum check_put part, struct answer *a)
{
	struct check_record rec;
	json_t             *parts = check_parts(srv, uuid, NULL);
	bool                answers = check_record_make(srv, parts, uuid, &rec, a);

	json_decref(parts);
	if (!answers)
		return a->status != 0 ? a->status : answer_fail(a, -DER_NONEXIST, "no engine hosts the service of pool %s", uuid);
	return check_record_put(srv, &rec.pool, part, a);
}

/** Destroy what the ranks have, without asking the pool's service. */
static int
destroy_parts(struct server *srv, const char *uuid, struct rank_array *ranks, struct answer *a)
{
	Mgmt__PoolDestroyReq msg = MGMT__POOL_DESTROY_REQ__INIT;
	struct pool_call     c = {.rec = &(struct ms_pool){.uuid = uuid, .label = uuid}, .eng = pool_any_engine(srv, a)};
	int                  rc = a->status;

	msg.uuid = (char *)uuid;
	msg.n_ranks = ranks->n;
	msg.ranks = ranks->v;
	msg.force = true;
	msg.recursive = true;
	if (c.eng != NULL)
		rc = pool_call_send(&c, DRPC_METHOD_MGMT_POOL_DESTROY, &msg.base, &mgmt__pool_destroy_resp__descriptor, a);
	pool_call_end(&c);
	return rc;
}

int
check_destroy_everywhere(struct server *srv, const char *uuid, struct answer *a)
{
	struct rank_array ranks = {0};
	const char       *rank;
	json_t           *parts = check_parts(srv, uuid, NULL), *pools;

	json_object_foreach(parts, rank, pools)
		if (json_object_get(pools, uuid) != NULL && ranks.n < RANKS_MAX)
			ranks.v[ranks.n++] = (uint32_t)strtol(rank, NULL, 10);
	json_decref(parts);
	return ranks.n > 0 ? destroy_parts(srv, uuid, &ranks, a) : 0;
}

/** Run a method of the management API; @req taken. */
static int
run(struct server *srv, int (*method)(struct server *, json_t *, struct answer *), json_t *req, struct answer *a)
{
	int rc = method(srv, req, a);

	json_decref(a->response);
	a->response = NULL;
	json_decref(req);
	return rc;
}

static int
discard_cont(struct server *srv, const struct ms_check_report *report, struct answer *a)
{
	char    addr[300];
	json_t *req = json_pack("{s:s, s:s, s:I}", "pool", report->pool, "cont", report->cont, "rank", (json_int_t)report->rank);
	int     rc;

	pthread_mutex_lock(&srv->lock);
	snprintf(addr, sizeof(addr), "%s", ms_db_addr_of(srv->db->now, report->rank));
	pthread_mutex_unlock(&srv->lock);
	rc = server_host_call(srv, addr, "host/cont-discard", req, a);
	json_decref(a->response);
	a->response = NULL;
	json_decref(req);
	return rc;
}

static int
mend_label(struct server *srv, const struct ms_check_report *report, bool by_index, struct answer *a)
{
	Mgmt__ContLabelMendReq msg = MGMT__CONT_LABEL_MEND_REQ__INIT;
	json_t                *req = json_pack("{s:s}", "id", report->pool);
	struct pool_call       c;
	int                    rc = pool_call_begin(srv, req, &c, a);

	json_decref(req);
	if (rc != 0)
		return rc;
	msg.pool_uuid = (char *)c.rec->uuid;
	msg.cont = (char *)report->cont;
	msg.by_index = by_index;
	msg.n_svc_ranks = c.svc.n;
	msg.svc_ranks = c.svc.v;
	rc = pool_call_send(&c, DRPC_METHOD_MGMT_CONT_LABEL_MEND, &msg.base, &mgmt__daos_resp__descriptor, a);
	if (rc == -DER_EXIST)
		answer_fail(a, rc, "another container already has this label");
	pool_call_end(&c);
	return rc;
}

/** The difference is not found. An earlier attempt may have removed it, and have lost its leader before it could record that. */
static int
finish_discard(struct server *srv, const struct ms_check_report *report, struct answer *a)
{
	struct ms_check_report rest = *report;

	rest.class = CHECK_POOL_NONEXIST_ON_ENGINE; /* a destruction drops the pool's record last */
	if (report->class == CHECK_POOL_LESS_SVC_WITHOUT_QUORUM && check_still_holds(srv, &rest))
		return pool_forget(srv, report->pool, NULL, a);
	if (check_is_discarded(srv, report))
		return 0;
	return answer_fail(
		a, -DER_MISMATCH,
		"the checker cannot confirm this difference, so nothing was removed in this attempt; when all ranks run, "
		"`dmg check start` shows what is left");
}

int
check_repair(struct server *srv, const struct ms_check_report *report, enum check_action action, struct answer *a)
{
	const char       *uuid = report->pool;
	uint32_t          rank = report->rank;
	struct rank_array one = {.n = 1, .v = {rank}};

	if (action == CHECK_IGNORE)
		return 0;
	/* The report may be days old, and even a running check compares answers that it got at different times. */
	if (action == CHECK_DISCARD && !check_still_holds(srv, report))
		return finish_discard(srv, report, a);
	switch (report->class) {
	case CHECK_POOL_LESS_SVC_WITHOUT_QUORUM:
		return run(srv, method_pool_destroy, json_pack("{s:s, s:b, s:b}", "id", uuid, "force", 1, "recursive", 1), a);
	case CHECK_POOL_NONEXIST_ON_MS:
		return action == CHECK_READD ? trust_service(srv, uuid, CHECK_PUT_ALL, a) : check_destroy_everywhere(srv, uuid, a);
	case CHECK_POOL_NONEXIST_ON_ENGINE:
		return pool_forget(srv, uuid, NULL, a);
	case CHECK_POOL_BAD_SVCL:
		return trust_service(srv, uuid, CHECK_PUT_REPLICAS, a);
	case CHECK_POOL_BAD_LABEL:
		if (action == CHECK_TRUST_PS)
			return trust_service(srv, uuid, CHECK_PUT_LABEL, a);
		return run(srv, method_pool_set_prop,
			   json_pack("{s:s, s:[{s:s, s:s}]}", "id", uuid, "properties", "name", "label", "value", report->label),
			   a);
	case CHECK_ENGINE_NONEXIST_IN_MAP:
		return destroy_parts(srv, uuid, &one, a);
	case CHECK_ENGINE_DOWN_IN_MAP:
		return run(srv, method_pool_reintegrate, json_pack("{s:s, s:[I]}", "id", uuid, "ranks", (json_int_t)rank), a);
	case CHECK_ENGINE_HAS_NO_STORAGE:
		return run(srv, method_pool_exclude, json_pack("{s:s, s:[I]}", "id", uuid, "ranks", (json_int_t)rank), a);
	case CHECK_CONT_NONEXIST_ON_PS:
		return discard_cont(srv, report, a);
	case CHECK_CONT_BAD_LABEL:
		return mend_label(srv, report, action == CHECK_TRUST_PS, a);
	default:
		return answer_fail(a, -DER_NOTSUPPORTED, "there is nothing to repair");
	}
}
