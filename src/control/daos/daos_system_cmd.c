/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos pool list, daos health check, daos server-version: the whole system, as far as the user may see it. */
#include <daos_damage.h>
#include <daos_mgmt.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#include "base/rank_list.h"
#include "base/util.h"
#include "cli/cli_text.h"
#include "control/common/ctl_json.h"
#include "control/common/pool_print.h"
#include "control/daos/daos_health_cmd.h"
#include "control/daos/daos_pool_cmd.h"

#define CONT_THREAD_NR_MAX 64u   /**< For the containers of one pool. */
#define THREAD_NR_MAX      1024u /**< For all pools, and again for all containers. */

/* ---- threads ---- */

struct jobs {
	void (*fn)(void *arg, daos_size_t idx);
	void               *arg;
	daos_size_t         nr;
	_Atomic daos_size_t next;
	sem_t              *spare; /**< NULL, or counts the threads that these jobs share with others */
};

static void *
jobs_take(void *arg)
{
	struct jobs *jobs = arg;

	for (daos_size_t i = jobs->next++; i < jobs->nr; i = jobs->next++)
		jobs->fn(jobs->arg, i);
	return NULL;
}

static bool
jobs_add_thread(struct jobs *jobs, pthread_t *ret_thread)
{
	if (jobs->spare != NULL && sem_trywait(jobs->spare) != 0)
		return false;
	if (pthread_create(ret_thread, NULL, jobs_take, jobs) == 0)
		return true;
	if (jobs->spare != NULL)
		sem_post(jobs->spare);
	return false;
}

/** Each pool and each container waits for a silent target, so they do that side by side. */
static void
jobs_run(struct jobs *jobs, size_t thread_nr)
{
	pthread_t others[THREAD_NR_MAX - 1];
	size_t    nr = 0;

	while (nr < ARRAY_NR(others) && nr + 1 < MIN_OF(jobs->nr, thread_nr) && jobs_add_thread(jobs, &others[nr]))
		nr++;
	jobs_take(jobs);
	while (nr > 0) {
		pthread_join(others[--nr], NULL);
		if (jobs->spare != NULL)
			sem_post(jobs->spare);
	}
}

/* ---- pools ---- */

struct pools {
	daos_mgmt_pool_info_t *v;
	daos_size_t            nr;
};

static void
pools_free(struct pools *p)
{
	for (daos_size_t i = 0; i < p->nr; i++) {
		free(p->v[i].mgpi_label);
		d_rank_list_free(p->v[i].mgpi_svc);
	}
	free(p->v);
}

/** Pools may be made between counting and listing: ask again until the room is enough. */
static int
pools_fetch(struct pools *ret)
{
	daos_size_t nr = 0;
	int         rc;

	do {
		free(ret->v);
		*ret = (struct pools){0};
		rc = daos_mgmt_list_pools(NULL, &nr, NULL, NULL);
		if (rc != 0)
			return rc;
		nr += 16;
		ret->v = calloc(nr, sizeof(*ret->v));
		if (ret->v == NULL)
			return -DER_NOMEM;
		rc = daos_mgmt_list_pools(NULL, &nr, ret->v, NULL);
	} while (rc == -DER_OVERFLOW);
	ret->nr = rc == 0 ? nr : 0;
	return rc;
}

/** What is known without asking the pool. */
static json_t *
listed_json(const daos_mgmt_pool_info_t *info, const char *state)
{
	json_t *svc = json_array(), *doc;
	char    uuid[37];

	for (uint32_t i = 0; info->mgpi_svc != NULL && i < info->mgpi_svc->rl_nr; i++)
		json_array_append_new(svc, json_integer(info->mgpi_svc->rl_ranks[i]));
	doc = json_pack("{s:s, s:s, s:s, s:o}", "uuid", uuid_text(info->mgpi_uuid, uuid), "label", info->mgpi_label, "state", state,
			"svc_reps", svc);
	return doc;
}

static const char *
cont_health(daos_handle_t poh, const uuid_t uuid)
{
	enum daos_health health = DAOS_HEALTH_UNKNOWN;
	daos_handle_t    coh;
	char             text[37];

	if (daos_cont_open(poh, uuid_text(uuid, text), DAOS_COO_RO | DAOS_COO_RO_MDSTATS | DAOS_COO_FORCE, &coh, NULL, NULL) == 0) {
		health = daos_cont_examine(poh, coh, UINT64_MAX);
		(void)daos_cont_close(coh, NULL);
	}
	return daos_health_str(health);
}

static sem_t cont_threads; /* The pools share them, or each would multiply the threads. */

struct examination {
	daos_handle_t               poh;
	struct daos_pool_cont_info *list;
	const char                **healths;
	daos_size_t                 nr;
};

static void
cont_examine(void *arg, daos_size_t idx)
{
	struct examination *ex = arg;

	ex->healths[idx] = cont_health(ex->poh, ex->list[idx].pci_uuid);
}

/** Add each container and its health to the array @conts. */
static int
add_conts(daos_handle_t poh, json_t *conts)
{
	struct examination ex = {.poh = poh};
	char               uuid[37];
	int                rc = daos_conts_fetch(poh, &ex.list, &ex.nr);

	if (rc != 0)
		return rc;
	ex.healths = calloc(ex.nr + 1, sizeof(*ex.healths));
	if (ex.healths == NULL) {
		free(ex.list);
		return -DER_NOMEM;
	}
	jobs_run(&(struct jobs){.fn = cont_examine, .arg = &ex, .nr = ex.nr, .spare = &cont_threads}, CONT_THREAD_NR_MAX);
	for (daos_size_t i = 0; i < ex.nr; i++)
		json_array_append_new(conts, json_pack("{s:s, s:s, s:s}", "container_uuid", uuid_text(ex.list[i].pci_uuid, uuid),
						       "container_label", ex.list[i].pci_label, "health", ex.healths[i]));
	free(ex.healths);
	free(ex.list);
	return 0;
}

/** A pool as `daos pool query` shows it, and its containers if @conts. One that fails says why. */
static json_t *
asked_json(struct cli *cli, const daos_mgmt_pool_info_t *info, json_t *conts)
{
	json_t       *doc = listed_json(info, "Unknown"), *found;
	daos_handle_t poh;
	char          uuid[37];
	int           rc = daos_pool_connect(uuid_text(info->mgpi_uuid, uuid), NULL, DAOS_PC_RO, &poh, NULL, NULL);

	if (rc == 0) {
		rc = daos_pool_json(cli, poh, info->mgpi_label, &found);
		if (rc == 0) {
			json_object_update(doc, found);
			json_decref(found);
		}
		if (rc == 0 && conts != NULL)
			rc = add_conts(poh, conts);
		(void)daos_pool_disconnect(poh, NULL);
	}
	if (rc != 0)
		json_object_set_new(doc, "query_error", json_string(d_errdesc(rc)));
	return doc;
}

/** @doc describes pools, and is taken. An exit code. */
static int
pools_json_print(struct cli *cli, json_t *doc)
{
	if (!ctl_json_is_legacy())
		ctl_json_ranks_convert(doc);
	return daos_cli_json(cli, doc);
}

int
pool_run_list(struct cli *cli)
{
	bool         no_query = cli_has(cli, "no-query");
	struct pools pools = {0};
	json_t      *list = json_array();
	int          err, rc = daos_cli_start(cli);

	if (rc == CLI_OK) {
		err = pools_fetch(&pools);
		for (daos_size_t i = 0; i < pools.nr; i++)
			json_array_append_new(list,
					      no_query ? listed_json(&pools.v[i], "Ready") : asked_json(cli, &pools.v[i], NULL));
		if (err != 0)
			rc = daos_cli_error(cli, "list of pools", "", err);
		else if (cli->json)
			rc = pools_json_print(cli, json_pack("{s:O}", "pools", list));
		else
			pool_print_list(list, cli_has(cli, "verbose"), no_query, stdout);
	}
	pools_free(&pools);
	json_decref(list);
	daos_cli_close(cli);
	return rc;
}

/* ---- versions ---- */

static int
server_version(char *buf, size_t bytes)
{
	uint32_t major, minor, patch;
	char    *tag;
	int      rc = dc_mgmt_srv_version(&major, &minor, &patch, &tag);

	if (rc == 0)
		snprintf(buf, bytes, "%u.%u.%u", major, minor, patch);
	return rc;
}

int
system_run_server_version(struct cli *cli)
{
	static const char name[] = "DAOS Control Server";
	char              version[64];
	int               err, rc = daos_cli_start(cli);

	if (rc == CLI_OK) {
		err = server_version(version, sizeof(version));
		if (err != 0)
			rc = daos_cli_error(cli, "version of the servers", "", err);
		else if (cli->json)
			rc = cli_json_out(cli, json_pack("{s:s, s:s}", "name", name, "version", version), NULL, 0) == 0
				     ? CLI_OK
				     : CLI_FAILED;
		else
			printf("%s v%s\n", name, version);
	}
	daos_cli_close(cli);
	return rc;
}

/* ---- health ---- */

static int
add_versions(json_t *doc)
{
	char    server[64], lib[64];
	int     rc = server_version(server, sizeof(server));
	json_t *builds = json_object();

	snprintf(lib, sizeof(lib), "%d.%d.%d", DAOS_API_VERSION_MAJOR, DAOS_API_VERSION_MINOR, DAOS_API_VERSION_FIX);
	if (rc == 0)
		json_object_set_new(builds, "server", json_pack("{s:s}", "version", server));
	json_object_set_new(builds, "client", json_pack("{s:s}", "version", D_VERSION));
	json_object_set_new(builds, "libdaos", json_pack("{s:s}", "version", lib));
	json_object_set_new(doc, "component_build_info", builds);
	return rc;
}

static int
add_system(json_t *doc)
{
	struct daos_sys_info *info;
	int                   rc = daos_mgmt_get_sys_info(NULL, &info);

	if (rc != 0)
		return rc;
	json_object_set_new(doc, "system_info", daos_system_json(info));
	daos_mgmt_put_sys_info(info);
	return 0;
}

struct pool_check {
	struct cli                  *cli;
	const daos_mgmt_pool_info_t *info;
	json_t                      *doc, *conts;
};

static void
pool_examine(void *checks, daos_size_t idx)
{
	struct pool_check *check = (struct pool_check *)checks + idx;

	check->doc = asked_json(check->cli, check->info, check->conts);
}

static int
add_pools(struct cli *cli, json_t *doc)
{
	json_t            *all = json_object(), *containers = json_object();
	struct pools       pools = {0};
	char               uuid[37];
	int                rc = pools_fetch(&pools);
	struct pool_check *checks = calloc(pools.nr + 1, sizeof(*checks));
	daos_size_t        nr = checks == NULL ? 0 : pools.nr;

	if (checks == NULL)
		rc = -DER_NOMEM;
	for (daos_size_t i = 0; i < nr; i++)
		checks[i] = (struct pool_check){.cli = cli, .info = &pools.v[i], .conts = json_array()};
	sem_init(&cont_threads, 0, THREAD_NR_MAX);
	jobs_run(&(struct jobs){.fn = pool_examine, .arg = checks, .nr = nr}, THREAD_NR_MAX);
	sem_destroy(&cont_threads);
	for (daos_size_t i = 0; i < nr; i++) {
		uuid_text(pools.v[i].mgpi_uuid, uuid);
		json_object_set_new(all, uuid, checks[i].doc);
		json_object_set_new(containers, uuid, checks[i].conts);
	}
	free(checks);
	pools_free(&pools);
	json_object_set_new(doc, "pools", all);
	json_object_set_new(doc, "pool_containers", containers);
	return rc;
}

static const char *
text_at(const json_t *doc, const char *a, const char *b)
{
	const char *text = json_string_value(json_object_get(b == NULL ? doc : json_object_get(doc, a), b == NULL ? a : b));

	return text != NULL ? text : "unknown";
}

/** "Healthy (3.2 GB Free)", or what is wrong. */
static void
print_pool(const json_t *pool, bool verbose)
{
	const json_t *tier, *rebuild = json_object_get(pool, "rebuild"), *usage = json_object_get(pool, "usage");
	const char   *error = json_string_value(json_object_get(pool, "query_error")), *label = text_at(pool, "label", NULL);
	uint64_t      free_bytes = 0;
	char          lost[256], text[32];
	size_t        i;

	printf("  %s: ", label[0] != '\0' ? label : text_at(pool, "uuid", NULL));
	if (error != NULL) {
		printf("Unknown: %s\n", error);
		return;
	}
	if (pool_data_trouble(pool) != NULL)
		printf("Degraded: %s; `daos container list-damaged` shows the affected files\n", pool_data_trouble(pool));
	else if (strcmp(text_at(rebuild, "state", NULL), "busy") == 0)
		printf("Rebuilding (%lld objects; %lld records)\n",
		       (long long)json_integer_value(json_object_get(rebuild, "objects")),
		       (long long)json_integer_value(json_object_get(rebuild, "records")));
	else if (json_is_true(json_object_get(rebuild, "degraded")) && pool_lost_ranks(pool, lost, sizeof(lost))[0] != '\0')
		printf("Degraded: %s\n", lost);
	else if (strcmp(text_at(pool, "state", NULL), "Ready") != 0)
		printf("%s\n", text_at(pool, "state", NULL));
	else if (pool_full_tier(pool) != NULL)
		printf("Full: a target has no %s space left\n", pool_full_tier(pool));
	else {
		json_array_foreach((json_t *)usage, i, tier)
			free_bytes += (uint64_t)json_integer_value(json_object_get(tier, "free"));
		printf("Healthy (%s Free)\n", text_bytes(free_bytes, text, sizeof(text)));
	}
	json_array_foreach((json_t *)usage, i, tier)
		if (verbose)
			printf("    %s: %s free, imbalance %lld%%\n", text_at(tier, "tier_name", NULL),
			       text_bytes((uint64_t)json_integer_value(json_object_get(tier, "free")), text, sizeof(text)),
			       (long long)json_integer_value(json_object_get(tier, "imbalance")));
}

static const char *
health_text(const char *health)
{
	if (strcmp(health, "HEALTHY") == 0)
		return "Healthy";
	if (strcmp(health, "UNCLEAN") == 0)
		return "Unclean: more hosts failed than its redundancy factor allows, some data is unreadable, "
		       "or a rollback, clone or restore is unfinished";
	return "Unknown";
}

static void
print_health(const json_t *doc, bool verbose)
{
	json_t     *builds = json_object_get(doc, "component_build_info"), *pools = json_object_get(doc, "pools");
	json_t     *pool, *conts, *cont;
	const char *uuid;
	size_t      i;

	printf("Component Build Information\n  Server: %s\n  Client: %s\n",
	       text_at(json_object_get(builds, "server"), "version", NULL),
	       text_at(json_object_get(builds, "client"), "version", NULL));
	if (verbose)
		printf("Client Library Information\n  Libdaos: %s\n", text_at(json_object_get(builds, "libdaos"), "version", NULL));
	printf("System Information\n  System Name: %s\n  Fabric Provider: %s\n", text_at(doc, "system_info", "system_name"),
	       text_at(doc, "system_info", "fabric_provider"));
	if (verbose)
		printf("  Agent Path: %s\n", text_at(doc, "system_info", "agent_path"));
	printf("Pool Status\n");
	if (json_object_size(pools) == 0)
		printf("  No pools in system.\n");
	json_object_foreach(pools, uuid, pool) {
		print_pool(pool, verbose);
		printf("    Container Status\n");
		conts = json_object_get(json_object_get(doc, "pool_containers"), uuid);
		if (json_array_size(conts) == 0)
			printf("      No containers in pool.\n");
		json_array_foreach(conts, i, cont)
			printf("      %s: %s\n", text_at(cont, "container_label", NULL),
			       health_text(text_at(cont, "health", NULL)));
	}
}

/** Returns NULL if no data is damaged. A pool that only lacks redundancy is a matter for `dmg status`. */
static const char *
damage_of(const json_t *doc)
{
	const char *uuid;
	json_t     *pool, *cont;
	size_t      i;

	json_object_foreach(json_object_get(doc, "pools"), uuid, pool) {
		if (pool_data_trouble(pool) != NULL)
			return "a pool has lost or unavailable data; `daos container list-damaged` shows the affected files";
		json_array_foreach(json_object_get(json_object_get(doc, "pool_containers"), uuid), i, cont)
			if (strcmp(text_at(cont, "health", NULL), "UNCLEAN") == 0)
				return "a container is unclean; `daos container query` says what to do";
	}
	return NULL;
}

static int
report_health(struct cli *cli, json_t *doc)
{
	if (!cli->json)
		print_health(doc, cli_has(cli, "verbose"));
	else if (!ctl_json_is_legacy())
		ctl_json_ranks_convert(doc);
	return daos_cli_verdict(cli, json_incref(doc), damage_of(doc));
}

int
health_run_check(struct cli *cli)
{
	json_t *doc = json_object();
	int     err, rc = daos_cli_start(cli);

	if (rc == CLI_OK) {
		err = add_versions(doc);
		if (err == 0)
			err = add_system(doc);
		if (err == 0)
			err = add_pools(cli, doc);
		if (err != 0)
			rc = daos_cli_error(cli, "check of the system", "", err);
		else
			rc = report_health(cli, doc);
	}
	json_decref(doc);
	daos_cli_close(cli);
	return rc;
}
