/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Collects the facts of a health check in two rounds. The first requests the list of members and pools from the replicas of the
 * system database. Without a leader, the newest stored list is used. The second round goes to all hosts and pools. The
 * probes run between the rounds, so that the facts show a disk that they have made faulty.
 *
 * Even this host's own facts come over the management API, so the time limits apply to them too.
 */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli_text.h"
#include "control/pki/ctl_pki.h"
#include "control/server/status/status_probe.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/members/server_witness.h"
#include "control/server/status/status.h"
#include "control/server/status/status_calls.h"
#include "platform/platform.h"
#include "platform/platform_time.h"

#define ROSTER_MS     4000
#define FACTS_MS      12000
#define POOL_S        8
#define ELECTION_NS   (5 * NSEC_PER_SEC)
#define ELECTION_US   250000 /* between two attempts to find the leader */
#define PEER_HOST_MAX 3      /* each host tests the ports of so many hosts after it */

/** A check that met an election begins again within this time. A later one could outlast the time limit of dmg. */
#define REPEAT_NS (20 * NSEC_PER_SEC)

struct check {
	struct server      *srv;
	json_t             *probes; /**< the failed ones */
	struct replica_set  replicas;
	struct status_call  rosters[REPLICA_SET_MAX + 1]; /**< to each replica, and then to this host */
	json_t             *roster;                       /**< the best response to those calls */
	const struct ms_db *db;                           /**< its members and pools */
	struct status_call *calls;                        /**< to each host of the facts, and then to each pool */
	size_t              call_nr;
	struct status_facts facts;
};

static bool
is_set(const json_t *doc, const char *key)
{
	return json_is_true(json_object_get(doc, key));
}

/* ---- the first round ---- */

/** Returns whether an election may be in progress: a majority of the replicas runs, but none leads. */
static bool
request_rosters(struct check *c)
{
	uint32_t nr, running_nr = 0;

	status_calls_release(c->rosters, ARRAY_NR(c->rosters));
	server_ms_hosts(c->srv, &c->replicas);
	nr = c->replicas.nr + (replica_set_find_addr(&c->replicas, c->srv->addr) < 0);
	for (uint32_t i = 0; i < nr; i++) {
		/* This host's own name may resolve to an address on which it does not listen. */
		bool is_self = i == c->replicas.nr || strcmp(c->replicas.of[i].addr, c->srv->addr) == 0;

		c->rosters[i] = (struct status_call){.addr = is_self ? c->srv->addr : c->replicas.of[i].name,
						     .method = "status/roster",
						     .timeout_ms = ROSTER_MS};
	}
	status_calls_run(&c->srv->cfg->transport_config, c->rosters, nr);
	c->roster = NULL;
	for (uint32_t i = 0; i < nr && !is_set(c->roster, "leads"); i++) {
		json_t *roster = c->rosters[i].response;

		running_nr += i < c->replicas.nr && c->replicas.of[i].votes && roster != NULL;
		if (is_set(roster, "leads") || db_int(roster, "map_version") > db_int(c->roster, "map_version"))
			c->roster = roster;
	}
	return !is_set(c->roster, "leads") && 2 * running_nr > replica_set_voter_nr(&c->replicas);
}

static struct status_host *
find_or_add_host(struct status_facts *f, const char *addr, const char *name)
{
	for (size_t i = 0; i < f->host_nr; i++)
		if (strcmp(f->hosts[i].addr, addr) == 0)
			return &f->hosts[i];
	f->hosts[f->host_nr] = (struct status_host){.addr = addr, .name = name};
	return &f->hosts[f->host_nr++];
}

static void
list_hosts(struct check *c)
{
	size_t  i;

	MS_EACH(member, c->db->members)
		find_or_add_host(&c->facts, member->addr, member->host);
	for (i = 0; i < c->replicas.nr; i++) {
		const json_t       *roster = c->rosters[i].response;
		const char         *addr = roster != NULL ? db_str(roster, "addr") : c->replicas.of[i].addr;
		struct status_host *host = find_or_add_host(&c->facts, addr, c->replicas.of[i].name);

		host->is_replica = c->replicas.of[i].votes;
		if (is_set(roster, "leads"))
			c->facts.leader = host;
	}
	find_or_add_host(&c->facts, c->srv->addr, "");
}

/* ---- the second round ---- */

static json_t *
peers_of(const struct check *c, size_t host_idx)
{
	const struct status_facts *f = &c->facts;
	json_t                    *peers = json_array();

	for (size_t step = 1; step <= PEER_HOST_MAX && step < f->host_nr; step++)
		MS_EACH(member, c->db->members)
			if (strcmp(member->addr, f->hosts[(host_idx + step) % f->host_nr].addr) == 0 && ms_member_serves(member))
				json_array_append_new(peers, json_deep_copy(member->stored));
	return peers;
}

static void
request_facts(struct check *c)
{
	size_t  i;

	for (i = 0; i < c->facts.host_nr; i++)
		c->calls[c->call_nr++] = (struct status_call){.addr = c->facts.hosts[i].addr,
							      .method = "status/host",
							      .request = json_pack("{s:o}", "peers", peers_of(c, i)),
							      .timeout_ms = FACTS_MS};
	MS_EACH(pool, c->db->pools) {
		bool    can_reply = c->facts.leader != NULL && pool->state != MS_POOL_CREATING;
		json_t *request = json_pack("{s:s, s:b, s:i, s:[s, s]}", "id", pool->uuid, "show_enabled", true, "timeout_s",
					    POOL_S, "names", "space_rb", "scrub");

		c->calls[c->call_nr++] = (struct status_call){.addr = can_reply ? c->facts.leader->addr : NULL,
							      .method = "status/pool",
							      .request = request,
							      .timeout_ms = FACTS_MS};
	}
	status_calls_run(&c->srv->cfg->transport_config, c->calls, c->call_nr);
}

/* ---- from responses to facts ---- */

static const json_t *
host_list(const struct check *c, size_t host_idx, const char *key)
{
	return json_object_get(c->calls[host_idx].response, key);
}

static bool
allocate_facts(struct check *c)
{
	struct status_facts *f = &c->facts;
	size_t               engine_nr = c->db->members.n, disk_nr = 0, shard_nr = 0, closed_nr = 0, k;
	json_t              *engine;

	for (size_t i = 0; i < f->host_nr; i++) {
		closed_nr += json_array_size(host_list(c, i, "closed_ports"));
		engine_nr += json_array_size(host_list(c, i, "engines"));
		json_array_foreach(host_list(c, i, "engines"), k, engine) {
			disk_nr += json_array_size(json_object_get(engine, "disks"));
			shard_nr += json_array_size(json_object_get(engine, "shards"));
		}
	}
	f->engines = calloc(engine_nr + 1, sizeof(*f->engines));
	f->disks = calloc(disk_nr + 1, sizeof(*f->disks));
	f->links = calloc(closed_nr + engine_nr + 1, sizeof(*f->links));
	f->pools = calloc(c->db->pools.n + 1, sizeof(*f->pools));
	f->shards = calloc(shard_nr + 1, sizeof(*f->shards));
	return f->shards != NULL && f->engines != NULL && f->disks != NULL && f->links != NULL && f->pools != NULL;
}

static void
read_host(struct status_host *host, const struct status_call *call)
{
	const json_t *doc = call->response;

	host->reply = call->reply;
	host->error = call->error;
	if (call->reply != STATUS_REPLIED)
		return;
	host->name = db_str(doc, "name");
	host->clock_min_ms = (int64_t)db_int(doc, "replied_ms") - call->replied_ms;
	host->clock_max_ms = (int64_t)db_int(doc, "received_ms") - call->sent_ms;
	host->clock_off_ms = json_integer_value(json_object_get(doc, "clock_off_ms"));
	host->wrong_clients = json_object_get(doc, "wrong_clients");
	host->cert = db_str(doc, "cert");
	host->cert_end_s = (int64_t)db_int(doc, "cert_end");
	host->ca_dir = json_string_value(json_object_get(doc, "ca_dir"));
	host->full_dir = json_string_value(json_object_get(doc, "full_dir"));
	host->description_error = json_string_value(json_object_get(doc, "description_error"));
}

/** Servers without a name, or with the same name, are shown by their addresses. */
static void
make_names_unique(struct status_facts *f)
{
	for (size_t i = 0; i < f->host_nr; i++) {
		const char *name = f->hosts[i].name;

		if (name[0] == '\0')
			f->hosts[i].name = f->hosts[i].addr;
		for (size_t k = i + 1; k < f->host_nr; k++)
			if (strcmp(f->hosts[k].name, name) == 0) {
				f->hosts[i].name = f->hosts[i].addr;
				f->hosts[k].name = f->hosts[k].addr;
			}
	}
}

static void
read_member(struct status_facts *f, const struct ms_member *member)
{
	const struct status_host *host = find_or_add_host(f, member->addr, "");

	f->engines[f->engine_nr++] = (struct status_engine){
		.host = host,
		.idx = member->idx,
		.rank = member->rank,
		.is_awaited = member->awaited,
		.target_nr = member->ntgts,
		.member = member->silent && member->state == MS_MEMBER_JOINED ? MS_MEMBER_EXCLUDED : member->state,
		.process = host->reply == STATUS_REPLIED ? STATUS_PROCESS_ABSENT : STATUS_PROCESS_UNKNOWN};
}

/** An engine that has lost its rank with its storage stands for the last member that ran in its place. */
static struct status_engine *
find_or_add_engine(struct status_facts *f, const struct status_host *host, uint32_t idx, uint32_t rank)
{
	for (size_t i = f->engine_nr; i-- > 0;) {
		struct status_engine *eng = &f->engines[i];

		if (eng->host == host && (rank != NO_RANK ? eng->rank == rank : eng->idx == idx))
			return eng;
	}
	f->engines[f->engine_nr] = (struct status_engine){.host = host, .idx = idx, .rank = rank, .member = MS_MEMBER_JOINING};
	return &f->engines[f->engine_nr++];
}

static void
read_engine(struct status_facts *f, const struct status_host *host, uint32_t idx, const json_t *doc)
{
	struct status_engine *eng = find_or_add_engine(f, host, idx, (uint32_t)db_int(doc, "rank"));
	uint64_t              process = db_int(doc, "process");
	json_t               *disk, *shard;
	size_t                i;

	eng->process = process <= STATUS_PROCESS_SERVING ? (enum status_process)process : STATUS_PROCESS_FAILED;
	if (eng->process == STATUS_PROCESS_SERVING && eng->member == MS_MEMBER_JOINING) /* it has joined between the rounds */
		eng->member = MS_MEMBER_JOINED;
	eng->error = db_str(doc, "error");
	eng->damaged_nr = db_int(doc, "damaged");
	eng->shards_error = json_string_value(json_object_get(doc, "shards_error"));
	eng->lossy_client = json_string_value(json_object_get(doc, "lossy_client"));
	json_array_foreach(json_object_get(doc, "shards"), i, shard)
		f->shards[f->shard_nr++] = (struct status_shard){.engine = eng,
								 .pool = db_str(shard, "pool"),
								 .damage = db_str(shard, "damage"),
								 .unopened = db_str(shard, "unopened"),
								 .target = (uint32_t)db_int(shard, "target")};
	json_array_foreach(json_object_get(doc, "disks"), i, disk)
		f->disks[f->disk_nr++] = (struct status_disk){.engine = eng,
							      .path = db_str(disk, "path"),
							      .uuid = db_str(disk, "uuid"),
							      .model = db_str(disk, "model"),
							      .serial = db_str(disk, "serial"),
							      .fault = (enum bio_fault)db_int(disk, "fault"),
							      .cause = db_str(disk, "cause"),
							      .corrupt_nr = db_int(disk, "corrupt"),
							      .is_slow = is_set(disk, "slow"),
							      .free_bytes = db_int(disk, "free_bytes")};
}

/** Does nothing unless @to is a known rank. */
static void
add_link(struct status_facts *f, struct status_link link, const json_t *to)
{
	for (size_t i = 0; i < f->engine_nr && json_is_integer(to) && link.to == NULL; i++)
		if (f->engines[i].rank == json_integer_value(to))
			link.to = &f->engines[i];
	if (link.to != NULL)
		f->links[f->link_nr++] = link;
}

/** Only the most telling report of an engine counts. */
static void
read_engine_link(struct status_facts *f, struct status_link link, const json_t *engine)
{
	static const char *const keys[] = {[STATUS_LINK_SMALL_ONLY] = "small_mtu_peer",
					   [STATUS_LINK_SILENT] = "silent_peer",
					   [STATUS_LINK_LOSSY] = "lossy_peer",
					   [STATUS_LINK_SLOW] = "slow_peer"};

	link.kind = STATUS_LINK_SMALL_ONLY;
	while (link.kind < STATUS_LINK_SLOW && json_object_get(engine, keys[link.kind]) == NULL)
		link.kind++;
	add_link(f, link, json_object_get(engine, keys[link.kind]));
}

static void
read_links(struct check *c, size_t host_idx)
{
	struct status_link link = {.from = &c->facts.hosts[host_idx]};
	json_t            *item;
	size_t             i;

	json_array_foreach(host_list(c, host_idx, "engines"), i, item)
		read_engine_link(&c->facts, link, item);
	link.kind = STATUS_LINK_CLOSED;
	json_array_foreach(host_list(c, host_idx, "closed_ports"), i, item) {
		link.port = (uint32_t)db_int(item, "port");
		link.first_port = (uint32_t)db_int(item, "first");
		link.last_port = (uint32_t)db_int(item, "last");
		add_link(&c->facts, link, json_object_get(item, "rank"));
	}
}

static struct status_tier
read_tier(const json_t *query, size_t idx)
{
	const json_t *tier = json_array_get(json_object_get(query, "tier_stats"), idx);

	return (struct status_tier){.total = db_int(tier, "total"), .least_free = db_int(tier, "min")};
}

static struct status_survival
read_survival(const json_t *doc)
{
	return (struct status_survival){.now = (uint32_t)db_int(doc, "now"),
					.data = (uint32_t)db_int(doc, "data"),
					.service = (uint32_t)db_int(doc, "service"),
					.database = (uint32_t)db_int(doc, "database"),
					.text = json_object_get(doc, "now") != NULL ? db_str(doc, "text") : NULL};
}

/** The caller frees the array. */
static struct ms_ranks
read_ranks(const char *text)
{
	uint32_t *ranks, nr;

	return text_parse_ranks(text, &ranks, &nr) == 0 ? (struct ms_ranks){nr, ranks} : (struct ms_ranks){0};
}

static void
read_pool(struct status_facts *f, const struct ms_pool *record, const struct status_call *call)
{
	const json_t      *doc = call->response, *rebuild = json_object_get(doc, "rebuild");
	const char        *error = json_string_value(json_object_get(doc, "error")), *progress = db_str(rebuild, "derived_state");
	struct status_pool pool = {.label = record->label[0] != '\0' ? record->label : record->uuid,
				   .uuid = record->uuid,
				   .ranks = record->ranks,
				   .rebuild_waits = strcmp(db_str(rebuild, "next"), "waits") == 0,
				   .scrub = db_str(doc, "scrub"),
				   .rank_target_nr =
					   (uint32_t)(db_int(doc, "total_targets") / MAX_OF(db_int(doc, "total_engines"), 1u)),
				   .survives = read_survival(json_object_get(doc, "survives")),
				   .reply = error != NULL ? STATUS_FAILED : call->reply,
				   .error = error != NULL ? error : call->error,
				   .dead_ranks = db_str(doc, "dead_ranks"),
				   .notes = json_object_get(doc, "notes"),
				   .redun_fac = (uint32_t)MAX_OF(db_int(doc, "rd_fac"), db_int(doc, "containers_rd_fac")),
				   .domain_nr = (uint32_t)db_int(doc, "domains"),
				   .target_nr = (uint32_t)db_int(doc, "active_targets"),
				   .reserve_pct = (uint32_t)db_int(doc, "space_rb"),
				   .svc_bytes = (uint64_t)db_int(doc, "svc_bytes"),
				   .svc_bytes_max = (uint64_t)db_int(doc, "svc_bytes_max"),
				   .date_delay_s = (uint64_t)db_int(doc, "date_delay_s"),
				   .meta = read_tier(doc, 0),
				   .bulk = read_tier(doc, 1)};

	if (strcmp(db_str(doc, "data_state"), "available") != 0)
		pool.data = strcmp(db_str(doc, "data_state"), "lost") == 0 ? STATUS_DATA_LOST : STATUS_DATA_WAITING;
	if (strcmp(progress, "failing") == 0 || strcmp(progress, "failed") == 0)
		pool.redundancy = STATUS_REDUNDANCY_FAILING;
	else if (is_set(rebuild, "degraded"))
		pool.redundancy = STATUS_REDUNDANCY_DEGRADED;
	else if (is_set(rebuild, "reduced"))
		pool.redundancy = STATUS_REDUNDANCY_REDUCED;
	else if (pool.rebuild_waits) /* such as a drain that cannot begin */
		pool.redundancy = STATUS_REDUNDANCY_FAILING;
	if (is_set(doc, "gone") || record->state == MS_POOL_CREATING)
		return;
	pool.enabled = read_ranks(db_str(doc, "enabled_ranks"));
	pool.disabled = read_ranks(db_str(doc, "disabled_ranks"));
	f->pools[f->pool_nr++] = pool;
}

static void
read_keys(struct check *c)
{
	struct status_facts *f = &c->facts;

	f->keys = json_object_get(c->roster, "keys");
	for (size_t i = 0; i < f->host_nr; i++)
		if (f->hosts[i].reply == STATUS_TLS_FAILED && strstr(f->hosts[i].error, CTL_KEY_REVOKED) != NULL)
			f->refusal = f->hosts[i].error;
	if (f->refusal != NULL)
		f->revoked = find_or_add_host(f, c->srv->addr, "");
}

static bool
read_probes(struct status_facts *f, json_t *failures)
{
	const char *key;
	json_t     *doc;

	f->lacks_probes = failures == NULL;
	f->probes = calloc(json_object_size(failures) + 1, sizeof(*f->probes));
	if (f->probes == NULL)
		return false;
	json_object_foreach(failures, key, doc)
		f->probes[f->probe_nr++] = (struct status_probe){.pool = db_str(doc, "pool"),
								 .rank = (uint32_t)db_int(doc, "rank"),
								 .status = (int)db_int(doc, "status"),
								 .of_shard = is_set(doc, "of_shard"),
								 .of_service = is_set(doc, "of_service")};
	return true;
}

static json_t *
evaluate_responses(struct check *c)
{
	struct status_facts *f = &c->facts;
	json_t              *item, *report;
	size_t               i, k;

	if (!allocate_facts(c) || !read_probes(f, c->probes))
		return NULL;
	for (i = 0; i < f->host_nr; i++)
		read_host(&f->hosts[i], &c->calls[i]);
	make_names_unique(f);
	read_keys(c);
	MS_EACH(member, c->db->members)
		read_member(f, member);
	for (i = 0; i < f->host_nr; i++)
		json_array_foreach(host_list(c, i, "engines"), k, item)
			read_engine(f, &f->hosts[i], (uint32_t)k, item);
	for (i = 0; i < f->host_nr; i++)
		read_links(c, i);
	for (i = 0; i < f->engine_nr; i++)
		f->engines[i].is_removed = ms_db_rank_is_removed(c->db, f->engines[i].rank);
	for (i = 0; i < c->db->pools.n; i++)
		read_pool(f, &c->db->pools.v[i], &c->calls[f->host_nr + i]);
	f->now_s = (int64_t)(plat_system_ns() / NSEC_PER_SEC);
	report = status_evaluate(f);
	json_object_set_new(report, "checked_by", json_string(find_or_add_host(f, c->srv->addr, "")->name));
	return report;
}

/** The leader of the first round has then refused to ask a pool, which says nothing about that pool. */
static bool
met_election(const struct check *c)
{
	for (size_t i = c->facts.host_nr; i < c->call_nr; i++)
		if (c->calls[i].rc == -DER_NOTLEADER)
			return true;
	return false;
}

/** With @probe, it replaces *@probes. */
static json_t *
check_once(struct server *srv, bool probe, json_t **probes, bool *ret_met_election)
{
	static const struct ms_db no_db;
	struct check              c = {.srv = srv, .facts.system = srv->cfg->name};
	uint64_t     elected_ns = plat_now_ns() + ELECTION_NS;
	json_t      *report = NULL;
	size_t       host_max;

	while (request_rosters(&c) && plat_now_ns() < elected_ns)
		usleep(ELECTION_US);
	if (ms_db_decode(c.roster, &c.db, NULL) != 0)
		c.db = &no_db;
	host_max = c.db->members.n + ARRAY_NR(c.rosters);
	c.facts.hosts = calloc(host_max, sizeof(*c.facts.hosts));
	c.calls = calloc(host_max + c.db->pools.n, sizeof(*c.calls));
	if (c.facts.hosts != NULL && c.calls != NULL) {
		list_hosts(&c);
		if (probe && c.facts.leader != NULL) {
			json_decref(*probes);
			*probes = status_probe_pools(srv, c.db);
		}
		c.probes = *probes;
		request_facts(&c);
		report = evaluate_responses(&c);
	}
	*ret_met_election = met_election(&c);
	status_calls_release(c.calls, c.call_nr);
	status_calls_release(c.rosters, ARRAY_NR(c.rosters));
	ms_db_release(c.db);
	free(c.calls);
	free(c.facts.hosts);
	free(c.facts.engines);
	free(c.facts.disks);
	free(c.facts.shards);
	free(c.facts.probes);
	free(c.facts.links);
	for (size_t i = 0; i < c.facts.pool_nr; i++) {
		free((void *)c.facts.pools[i].enabled.v);
		free((void *)c.facts.pools[i].disabled.v);
	}
	free(c.facts.pools);
	return report;
}

json_t *
status_check_system(struct server *srv, bool probe)
{
	uint64_t end_ns = plat_now_ns() + REPEAT_NS;
	bool     repeats;
	json_t  *probes = json_object(), *report = check_once(srv, probe, &probes, &repeats);

	while (repeats && plat_now_ns() < end_ns) {
		json_decref(report);
		usleep(ELECTION_US);
		report = check_once(srv, false, &probes, &repeats);
	}
	json_decref(probes);
	return report;
}
