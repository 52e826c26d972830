/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Chooses the ranks and the sizes of a new pool, and carries out the steps of creation_next(). The command succeeds only when the
 * state "ready" is durable. server_pool_clean.c settles a creation that has ended in any other way.
 */
#include <daos_errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "cli/cli_text.h"
#include "control/common/ctl_acl.h"
#include "control/server/members/server_witness.h"
#include "control/server/server_resend.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/pools/server_pool_call.h"
#include "control/server/pools/server_pool_room.h"
#include "control/server/pools/server_pool_service.h"
#include "control/server/sysdb/server_sysprop.h"
#include "drpc/drpc_modules.h"
#include "mgmt/mgmt_claim.h"
#include "platform/platform.h"

#define VERDICT_NS (40 * NSEC_PER_SEC) /* for the system to find a rank dead */
#define LOOK_US    250000              /* between two looks at such a rank */

/* ---- create ---- */

struct create {
	Mgmt__PoolCreateReq msg;
	char                uuid[37];
	struct rank_array   ranks, svc;
	struct rank_array   nodes;  /**< of each of ranks */
	struct rank_array   groups; /**< the same */
	struct pool_props   props;
	json_t             *acl; /**< owns the strings of msg.acl */
	char                user[256], group[256];
	uint32_t            leader;                /**< of the new service */
	uint32_t            left_out, left_out_nr; /**< the last of the members that would be chosen if they ran */
};

/** @member may be NULL. With the lock. */
static bool
is_eligible(struct server *srv, const struct ms_member *member)
{
	return ms_member_is(member, MS_MEMBER_JOINED) && !member->silent && !server_is_silent(srv, member->addr);
}

/** The ranks it will span: those named, or num_ranks of the joined ones, or all of them. */
static int
choose_ranks(struct server *srv, const json_t *req, struct create *c, struct answer *a)
{
	struct rank_array       joined = {0};
	uint64_t                num = db_int(req, "num_ranks");
	bool                    takes_all = num == 0 && json_array_size(json_object_get(req, "ranks")) == 0;
	const struct ms_member *m;
	size_t                  i, k;

	pthread_mutex_lock(&srv->lock);
	for (i = 0; i < 65536 && joined.n < srv->db->now->members.n && joined.n < RANKS_MAX; i++) {
		m = ms_db_member(srv->db->now, (uint32_t)i);
		if (is_eligible(srv, m)) {
			joined.v[joined.n++] = (uint32_t)i;
		} else if (m != NULL && m->state != MS_MEMBER_BARRED && takes_all) {
			c->left_out = (uint32_t)i;
			c->left_out_nr++;
		}
	}
	pthread_mutex_unlock(&srv->lock);
	pool_ranks_read(json_object_get(req, "ranks"), &c->ranks);
	for (i = 0; i < c->ranks.n; i++) {
		for (k = 0; k < joined.n && joined.v[k] != c->ranks.v[i]; k++)
			;
		if (k == joined.n)
			return answer_fail(a, -DER_NONEXIST,
					   "rank %u has not joined, or does not answer; see `dmg system query -v`", c->ranks.v[i]);
	}
	if (c->ranks.n == 0)
		c->ranks = joined;
	if (num > c->ranks.n)
		return answer_fail(a, -DER_INVAL, "%llu ranks were requested, but only %zu have joined", (unsigned long long)num,
				   c->ranks.n);
	if (num > 0)
		c->ranks.n = num;
	return c->ranks.n > 0 ? 0 : answer_fail(a, -DER_NONEXIST, "no rank has joined; see `dmg system query`");
}

static bool
is_in(const struct rank_array *ranks, uint32_t rank)
{
	size_t i;

	for (i = 0; i < ranks->n; i++)
		if (ranks->v[i] == rank)
			return true;
	return false;
}

/** Members that fail together, as far as one knows: of one fault path, or else of one server. */
static bool
share_node(const struct ms_member *a, const struct ms_member *b)
{
	return strcmp(a->fault_domain, b->fault_domain) == 0 && (a->fault_domain[0] != '\0' || strcmp(a->addr, b->addr) == 0);
}

uint32_t
pool_node_of(struct server *srv, uint32_t rank)
{
	const struct ms_member *self = ms_db_member(srv->db->now, rank);
	uint32_t                node = rank;

	MS_EACH(m, srv->db->now->members)
		if (self != NULL && share_node(self, m))
			node = MIN_OF(node, m->rank);
	return node;
}

uint32_t
pool_group_of(struct server *srv, uint32_t rank)
{
	const struct ms_member *member = ms_db_member(srv->db->now, rank);
	const char             *path = member != NULL ? member->fault_domain : "", *node = strrchr(path, '/');

	return node == NULL ? 0 : d_crc32c(0, path, (size_t)(node - path));
}

static void
find_nodes(struct server *srv, struct create *c)
{
	size_t i;

	pthread_mutex_lock(&srv->lock);
	c->nodes.n = c->groups.n = c->ranks.n;
	for (i = 0; i < c->ranks.n; i++) {
		c->nodes.v[i] = pool_node_of(srv, c->ranks.v[i]);
		c->groups.v[i] = pool_group_of(srv, c->ranks.v[i]);
	}
	pthread_mutex_unlock(&srv->lock);
}

static bool
is_on(const struct create *c, uint32_t node)
{
	size_t i, k;

	for (i = 0; i < c->svc.n; i++)
		for (k = 0; k < c->ranks.n; k++)
			if (c->ranks.v[k] == c->svc.v[i] && c->nodes.v[k] == node)
				return true;
	return false;
}

/** Replicas on different nodes as far as there are any; the first ranks first. */
static void
spread_svc(struct create *c, size_t wanted)
{
	size_t i;

	c->svc.n = 0;
	for (i = 0; i < c->ranks.n && c->svc.n < wanted; i++)
		if (!is_on(c, c->nodes.v[i]))
			c->svc.v[c->svc.n++] = c->ranks.v[i];
	for (i = 0; i < c->ranks.n && c->svc.n < wanted; i++)
		if (!is_in(&c->svc, c->ranks.v[i]))
			c->svc.v[c->svc.n++] = c->ranks.v[i];
}

/** The service starts on the MS's own engines first: they are nearest to who asks. */
static int
choose_svc(struct server *srv, const json_t *req, struct create *c, struct answer *a)
{
	uint64_t wanted = db_int(req, "num_svc_reps");

	if (wanted == 0)
		wanted = c->ranks.n >= 5 ? 5 : c->ranks.n >= 3 ? 3 : 1;
	if (wanted > c->ranks.n)
		return answer_fail(a, -DER_INVAL, "%llu service replicas were requested, but the pool has only %zu ranks",
				   (unsigned long long)wanted, c->ranks.n);
	find_nodes(srv, c);
	spread_svc(c, wanted);
	return 0;
}

static double
meta_percent_of(const json_t *req)
{
	const json_t *ratio = json_object_get(req, "tier_ratio");

	return ratio != NULL ? json_number_value(json_array_get(ratio, 0)) : POOL_META_PERCENT;
}

static int
choose_sizes(struct server *srv, const json_t *req, struct create *c, struct answer *a)
{
	const json_t        *tiers = json_object_get(req, "tier_bytes");
	double               meta_pct = meta_percent_of(req), pct = json_number_value(json_object_get(req, "total_percent"));
	uint64_t             total = db_int(req, "total_bytes") / c->ranks.n;
	struct ms_pool_bytes room;
	int                  rc;

	if (json_array_size(tiers) > 0) {
		c->msg.meta_bytes = (uint64_t)json_integer_value(json_array_get(tiers, 0));
		c->msg.data_bytes = (uint64_t)json_integer_value(json_array_get(tiers, 1));
	} else {
		if (pct > 0) {
			rc = pool_room_of(srv, pool_ranks_view(&c->ranks), meta_pct, &room, a);
			if (rc != 0)
				return rc;
			if (room.meta + room.data == 0)
				return answer_fail(a, -DER_NOSPACE,
						   "one of the ranks has no space for another pool; see `dmg storage query usage "
						   "--show-usable`");
			total = (uint64_t)((double)(room.meta + room.data) * pct / 100);
		}
		c->msg.meta_bytes = (uint64_t)((double)total * meta_pct / 100);
		c->msg.data_bytes = total - c->msg.meta_bytes;
	}
	if (c->msg.meta_bytes == 0)
		return answer_fail(a, -DER_INVAL, "the pool's size is missing or zero");
	return 0;
}

/** Why there was no space, in figures. Returns the error to report, because the engines test their memory before their disks. */
static int
explain_space(struct server *srv, const json_t *req, const struct create *c, int rc, char *buf, size_t bytes)
{
	struct answer        a = {0};
	struct ms_pool_bytes room = {0};
	char                 text[32];
	bool                 has_figures = (rc == -DER_NOSPACE || rc == -DER_NOMEM) &&
			   pool_room_of(srv, pool_ranks_view(&c->ranks), meta_percent_of(req), &room, &a) == 0;

	buf[0] = '\0';
	if (has_figures && db_int(req, "total_bytes") / c->ranks.n > room.meta + room.data)
		rc = -DER_NOSPACE;
	if (has_figures && rc == -DER_NOSPACE)
		snprintf(buf, bytes, "; the largest pool that fits has %s (-z 100%%)",
			 text_bytes((room.meta + room.data) * c->ranks.n, text, sizeof(text)));
	if (rc == -DER_NOMEM)
		snprintf(buf, bytes,
			 "; the metadata index is kept in memory: reduce the metadata size (--scm-size, --tier-ratio), or raise "
			 "the memory limit");
	return rc;
}

/** "bob" becomes "bob@"; none: who runs the server. */
static void
principal(char *buf, size_t bytes, const char *given)
{
	struct passwd *pw = given[0] ? NULL : getpwuid(geteuid());

	snprintf(buf, bytes, "%s%s", given[0] ? given : pw ? pw->pw_name : "root", strchr(given, '@') ? "" : "@");
}

/** Without entries, the pool gets the default list. */
static int
put_acl(const json_t *list, struct create *c, struct answer *a)
{
	char why[CTL_ACL_WHY_BYTES];
	int  rc;

	if (list == NULL || json_is_null(list) || (json_is_array(list) && json_array_size(list) == 0))
		return 0;
	rc = ctl_acl_check(list, CTL_ACL_POOL, &c->acl, why);
	if (rc != 0)
		return answer_fail(a, rc, "acl: %s", why);
	c->msg.acl = (char **)ctl_acl_strings(c->acl);
	c->msg.n_acl = json_array_size(c->acl);
	return c->msg.acl != NULL ? 0 : -DER_NOMEM;
}

static void
create_free(struct create *c)
{
	free(c->msg.acl);
	json_decref(c->acl);
	free(c);
}

/** A creation that fails erases the shards of its UUID. They must not be those of a pool that the system database lacks. */
static int
check_uuid_is_new(struct server *srv, const struct create *c, struct answer *a)
{
	struct pool_holdings held = pool_holdings_of(srv, &(struct ms_pool){.uuid = c->uuid, .ranks = pool_ranks_view(&c->ranks)});

	if (held.shard_nr > 0)
		return answer_fail(a, -DER_EXIST,
				   "%zu ranks have shards of a pool %s already: choose another UUID, or run `dmg check`",
				   held.shard_nr, c->uuid);
	if (held.unknown_nr > 0)
		return answer_fail(a, -DER_UNREACH, "%zu ranks do not tell whether they have a pool %s; see `dmg system query`",
				   held.unknown_nr, c->uuid);
	return 0;
}

static int
create_fill(struct server *srv, const json_t *req, struct create *c, struct answer *a)
{
	json_t *defaults;
	uuid_t  uuid;
	int     rc;

	mgmt__pool_create_req__init(&c->msg);
	plat_uuid_generate(uuid);
	uuid_unparse_lower(uuid, c->uuid);
	if (text_is_uuid(db_str(req, "uuid")) && uuid_parse(db_str(req, "uuid"), uuid) == 0)
		uuid_unparse_lower(uuid, c->uuid);
	c->msg.uuid = c->uuid;
	c->msg.label = (char *)db_str(req, "label");
	if (!text_is_label(c->msg.label))
		return answer_fail(a, -DER_INVAL,
				   "'%s' is not a valid label: use 1 to 127 letters, digits and ._:- that do not form a UUID",
				   c->msg.label);
	rc = choose_ranks(srv, req, c, a);
	if (rc == 0 && text_is_uuid(db_str(req, "uuid")))
		rc = check_uuid_is_new(srv, c, a);
	if (rc == 0)
		rc = choose_svc(srv, req, c, a);
	if (rc == 0)
		rc = choose_sizes(srv, req, c, a);
	if (rc == 0)
		rc = pool_props_parse(req, &c->props, a);
	if (rc != 0)
		return rc;
	defaults = server_pool_defaults(srv);
	pool_props_complete(defaults, &c->props);
	json_decref(defaults);
	c->msg.properties = c->props.ptrs;
	c->msg.n_properties = c->props.nr;
	c->msg.n_ranks = c->ranks.n;
	c->msg.ranks = c->ranks.v;
	c->msg.n_nodes = c->nodes.n;
	c->msg.nodes = c->nodes.v;
	c->msg.n_groups = c->groups.n;
	c->msg.groups = c->groups.v;
	c->msg.n_svc_ranks = c->svc.n;
	c->msg.svc_ranks = c->svc.v;
	return put_acl(json_object_get(req, "acl"), c, a);
}

static struct ms_pool
record_of(const struct create *c)
{
	return (struct ms_pool){.uuid = c->uuid,
				.label = c->msg.label,
				.ranks = pool_ranks_view(&c->ranks),
				.svc_reps = pool_ranks_view(&c->svc),
				.bytes = {c->msg.meta_bytes, c->msg.data_bytes}};
}

/** Also keeps the clean-up away from the record, until create_end(). */
static int
create_record(struct server *srv, const struct create *c, struct answer *a)
{
	struct ms_pool pool = record_of(c);
	int            rc;

	pthread_mutex_lock(&srv->lock);
	if (srv->creations == NULL)
		srv->creations = json_object();
	strcpy(a->subject, c->uuid);
	rc = server_change_locked(srv, ms_pool_record, &pool, a);
	if (rc == 0 && json_object_set_new(srv->creations, c->uuid, json_true()) != 0)
		rc = -DER_NOMEM;
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

/** Afterwards @c has the replicas and the sizes that the engines have chosen. */
static int
create_make(struct server_engine *eng, const json_t *req, struct create *c, struct answer *a)
{
	Mgmt__PoolCreateResp *resp = NULL;
	char                  why[256];
	int rc = server_engine_call(eng, DRPC_METHOD_MGMT_POOL_CREATE, &c->msg.base, &mgmt__pool_create_resp__descriptor, 280,
				    (ProtobufCMessage **)&resp);

	if (rc == 0) /* After TIMEDOUT, the caller would repeat the creation through each host, for minutes. */
		rc = resp->status == -DER_TIMEDOUT ? -DER_CANCELED : resp->status;
	if (rc != 0) {
		rc = explain_space(eng->srv, req, c, rc, why, sizeof(why));
		answer_fail(a, rc, "pool %s cannot be created: %s%s%s%s", c->msg.label, d_errdesc(rc),
			    resp && resp->message[0] ? "; " : "", resp ? resp->message : "", why);
	} else {
		if (resp->n_svc_reps > 0)
			pool_ranks_copy((struct ms_ranks){resp->n_svc_reps, resp->svc_reps}, &c->svc);
		c->msg.meta_bytes = resp->meta_bytes ? resp->meta_bytes : c->msg.meta_bytes;
		c->msg.data_bytes = resp->data_bytes ? resp->data_bytes : c->msg.data_bytes;
		c->leader = resp->leader;
	}
	if (resp != NULL)
		protobuf_c_message_free_unpacked(&resp->base, NULL);
	return rc;
}

static json_t *
created_json(const struct ms_pool *pool, uint32_t leader)
{
	return json_pack("{s:s, s:I, s:o, s:o, s:[I, I], s:I, s:b}", "uuid", pool->uuid, "svc_ldr", (json_int_t)leader, "svc_reps",
			 pool_ranks_json(pool->svc_reps.v, pool->svc_reps.n), "tgt_ranks",
			 pool_ranks_json(pool->ranks.v, pool->ranks.n), "tier_bytes", (json_int_t)pool->bytes.meta,
			 (json_int_t)pool->bytes.data, "mem_file_bytes", (json_int_t)pool->bytes.meta, "md_on_ssd_active", 0);
}

/** Errors: NOTLEADER the next leader settles the creation | those of server_db_change() */
static int
create_done(struct server *srv, const struct create *c, struct answer *a)
{
	struct ms_pool pool = record_of(c);
	struct answer  why = {0};
	int            rc = server_change(srv, ms_pool_confirm, &pool, &why);

	if (rc == -DER_NONEXIST || rc == -DER_NOTLEADER)
		return answer_fail(a, rc, "%s", why.error);
	if (rc != 0) /* The write may have taken effect, so the shards must stay. */
		return answer_fail(a, rc, "%s. Pool %s becomes ready when that works again", why.error, pool.label);
	a->response = created_json(&pool, c->leader);
	return 0;
}

/** Has the pool a host without a replica of its service, and so few hosts that each gets a copy? */
static bool
gets_copies(const struct create *c)
{
	size_t host_nr = 0;
	bool   lacks = false;

	for (size_t i = 0; i < c->nodes.n && host_nr <= POOL_SVC_COPY_HOSTS_MAX; i++) {
		size_t first = 0;

		while (c->nodes.v[first] != c->nodes.v[i])
			first++;
		host_nr += first == i;
		lacks |= !is_on(c, c->nodes.v[i]);
	}
	return lacks && host_nr <= POOL_SVC_COPY_HOSTS_MAX;
}

/**
 * Adds what the new pool survives to the answer. The pool exists even if this fails. The data disks learn of it before its creator
 * does, so the loss of the system disk cannot take it along.
 */
static void
complete_answer(struct server *srv, const char *uuid, struct answer *a)
{
	json_t       *ask = json_pack("{s:s, s:b}", "id", uuid, "health_only", true);
	struct answer query = {0};

	if (ask != NULL && method_pool_query(srv, ask, &query) == 0) {
		json_object_set(a->response, "svc_ldr", json_object_get(query.response, "svc_ldr"));
		json_object_set(a->response, "svc_copies", json_object_get(query.response, "svc_copies"));
		json_object_set(a->response, "survives", json_object_get(query.response, "survives"));
	}
	json_decref(query.response);
	json_decref(ask);
	if (!server_db_copy_await(srv))
		json_object_set_new(a->response, "warning",
				    json_string("not all data disks have recorded the pool yet, so an import could miss it; see "
						"`dmg status`"));
}

/** After a failure, the record is still there. The shards decide what becomes of it: the engine's answer may have been lost. */
static void
create_end(struct server *srv, const struct create *c, int rc)
{
	pthread_mutex_lock(&srv->lock);
	json_object_del(srv->creations, c->uuid);
	pthread_mutex_unlock(&srv->lock);
	if (rc == 0)
		return;
	if (server_leads(srv))
		pool_creation_settle(srv, c->uuid);
	pthread_mutex_lock(&srv->lock);
	server_known_joined(srv);
	pthread_mutex_unlock(&srv->lock);
}

static int
create_run(struct server_engine *eng, const json_t *req, struct create *c, struct answer *a)
{
	struct server        *srv = eng->srv;
	struct creation_facts facts = {.progress = CREATION_REQUESTED};
	int                   rc = 0;

	while (facts.progress != CREATION_ABANDONED) {
		const struct ms_db *db = server_db_get(srv);
		enum creation_verb  verb = creation_next(ms_db_pool(db, c->uuid), &facts);

		ms_db_release(db);
		facts.progress = CREATION_ABANDONED;
		if (verb == CREATION_RECORD) {
			rc = create_record(srv, c, a);
			if (rc != 0)
				return rc;
			facts.progress = CREATION_RECORDED;
		} else if (verb == CREATION_MAKE) {
			rc = create_make(eng, req, c, a);
			if (rc == 0)
				facts.progress = CREATION_MADE;
		} else if (verb == CREATION_CONFIRM) {
			rc = create_done(srv, c, a);
		} else if (rc == 0) {
			rc = answer_fail(a, -DER_CANCELED,
					 "pool %s: another leader or command has ended its creation; create the pool again unless "
					 "`dmg pool list` shows it",
					 c->msg.label);
		}
	}
	create_end(srv, c, rc);
	return rc;
}

/** Waits until @rank responds, or is out of service. Returns whether it is out. */
static bool
await_verdict(struct server *srv, uint32_t rank, uint64_t until_ns)
{
	for (;;) {
		const struct ms_db *db;
		bool                is_out, is_over;

		pthread_mutex_lock(&srv->lock);
		db = ms_db_hold(srv->db->now);
		is_out = !is_eligible(srv, ms_db_member(db, rank));
		is_over = is_out || srv->quit || plat_now_ns() >= until_ns;
		pthread_mutex_unlock(&srv->lock);
		is_over = is_over || !server_leads(srv) || server_member_responds(srv, ms_db_member(db, rank));
		ms_db_release(db);
		if (is_over)
			return is_out;
		usleep(LOOK_US);
	}
}

/**
 * The creation @c has failed with @rc, perhaps because it has chosen a rank that has died or restarted. Can it run again? One
 * missed reply must not make a pool smaller, so the rules of membership decide who is dead.
 */
static bool
may_try_again(struct server *srv, const json_t *req, const struct create *c, int rc)
{
	uint64_t            until_ns = plat_now_ns() + VERDICT_NS;
	bool                has_changed = rc == -DER_OOG, is_recorded;
	const struct ms_db *db;

	if (json_array_size(json_object_get(req, "ranks")) > 0 || text_is_uuid(db_str(req, "uuid")) ||
	    (!pool_call_is_silence(rc) && rc != -DER_CANCELED))
		return false;
	MS_EACH(rank, pool_ranks_view(&c->ranks))
		has_changed |= await_verdict(srv, *rank, until_ns);
	if (!has_changed || !server_leads(srv))
		return false;
	server_pool_clean(srv); /* The next attempt needs the space of this one. */
	db = server_db_get(srv);
	is_recorded = ms_db_pool(db, c->uuid) != NULL; /* its shards have not shown yet that it is incomplete */
	ms_db_release(db);
	return !is_recorded;
}

/** The default redundancy follows the number of hosts, so a missing rank can lower it. */
static void
warn_of_left_out(const struct create *c, struct answer *a)
{
	const char *earlier = db_str(a->response, "warning");
	char        others[32] = "";

	if (c->left_out_nr == 0)
		return;
	if (c->left_out_nr > 1)
		snprintf(others, sizeof(others), " and %u more", c->left_out_nr - 1);
	json_object_set_new(a->response, "warning",
			    json_sprintf("the pool lacks rank %u%s, which did not run or respond; check that it survives what you "
					 "expect, and see `dmg system query -v`%s%s",
					 c->left_out, others, earlier[0] != '\0' ? "; " : "", earlier));
}

/** @ret_may_repeat may be NULL. It is set after a failure. */
static int
create_once(struct server *srv, json_t *req, bool *ret_may_repeat, struct answer *a)
{
	struct server_engine *eng = pool_any_engine(srv, a);
	struct create        *c;
	int                   rc;

	if (eng == NULL)
		return a->status;
	c = calloc(1, sizeof(*c));
	if (c == NULL)
		return -DER_NOMEM;
	rc = create_fill(srv, req, c, a);
	principal(c->user, sizeof(c->user), db_str(req, "user"));
	principal(c->group, sizeof(c->group), db_str(req, "user_group"));
	c->msg.user = c->user;
	c->msg.user_group = c->group;
	if (rc == 0)
		rc = create_run(eng, req, c, a);
	if (rc == 0) {
		if (gets_copies(c))
			server_pool_await_copies(srv, c->uuid);
		complete_answer(srv, c->uuid, a);
		warn_of_left_out(c, a);
		server_event(srv, &(struct server_event){"pool_created", SEVERITY_NOTICE, .pool = c->uuid}, "pool %s was created",
			     c->msg.label);
	} else if (ret_may_repeat != NULL) {
		*ret_may_repeat = may_try_again(srv, req, c, rc);
	}
	create_free(c);
	return rc;
}

/** There is no third attempt, because the creation itself may be what ends the engines. */
int
method_pool_create(struct server *srv, json_t *req, struct answer *a)
{
	bool may_repeat = false;
	int  rc = create_once(srv, req, &may_repeat, a);

	if (!may_repeat)
		return rc;
	a->status = 0;
	a->error[0] = '\0';
	return create_once(srv, req, NULL, a);
}

/** The shards decide what has become of the earlier attempt. If it is dropped, the clean-up frees its space for the next one. */
int
resume_pool_create(struct server *srv, json_t *req, struct answer *a)
{
	const struct ms_db   *db;
	const struct ms_pool *pool;
	int                   rc = 0;

	server_pool_clean(srv);
	db = server_db_get(srv);
	pool = ms_db_pool(db, a->subject);
	if (pool == NULL) {
		rc = method_pool_create(srv, req, a);
	} else if (pool->state == MS_POOL_READY) {
		a->response = created_json(pool, pool->service.leader);
		complete_answer(srv, pool->uuid, a);
	} else {
		rc = answer_fail(a, -DER_UNREACH,
				 "the creation of pool %s was interrupted, and some of its ranks do not answer. When they do, the "
				 "pool is completed or removed; see `dmg status` and `dmg pool list`",
				 pool->label);
	}
	ms_db_release(db);
	return rc;
}
