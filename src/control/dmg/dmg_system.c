/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg system, dmg server. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/common/pool_print.h"
#include "control/dmg/dmg.h"
#include "control/dmg/dmg_json.h"

/** Calls a method for the ranks that the options select. An exit code. */
static int
call_for_ranks(struct cli *cli, const char *method, json_t **ret_resp)
{
	json_t *req = json_object();
	int     rc = dmg_put_selection(cli, req);

	if (rc != CLI_OK) {
		json_decref(req);
		return rc;
	}
	json_object_set_new(req, "force", json_boolean(cli_has(cli, "force")));
	json_object_set_new(req, "ignore_admin_excluded", json_boolean(cli_has(cli, "ignore-admin-excluded")));
	if (cli_has(cli, "with-states"))
		json_object_set_new(req, "states", json_string(cli_get(cli, "with-states")));
	if (cli_has(cli, "not-ok"))
		json_object_set_new(req, "not_ok", json_true());
	return dmg_ms(cli, method, req, ret_resp);
}

static void
print_members_verbose(const json_t *members)
{
	static const char *const titles[] = {"Rank", "UUID", "Control Address", "Fault Domain", "State", "Reason"};
	struct text_table       *t = text_table_new(ARRAY_NR(titles), titles);
	json_t                  *m;
	size_t                   i;

	json_array_foreach(members, i, m) {
		char        rank[16], host_path[260];
		const char *domain = jstr(m, "fault_domain");

		snprintf(rank, sizeof(rank), "%u", (unsigned)jint(m, "rank"));
		snprintf(host_path, sizeof(host_path), "/%s", jstr(m, "host"));
		if (domain[0] == '\0' && host_path[1] != '\0') /* as public DAOS shows a host without a fault_path */
			domain = host_path;
		text_table_row(t,
			       (const char *[]){rank, jstr(m, "uuid"), jstr(m, "addr"), domain, jstr(m, "state"), jstr(m, "info")});
	}
	text_table_print(t, stdout);
	text_table_free(t);
}

/** One row per value of @key, with all ranks that have it: `[0-2] Joined`. */
static void
print_grouped(const json_t *rows, int column_nr, const char *const *titles, const char *const *keys)
{
	struct text_table *t = text_table_new(column_nr, titles);
	json_t            *groups = json_object(), *row, *ranks;
	const char        *name;
	size_t             i;
	int                k;

	json_array_foreach(rows, i, row) {
		char group[1024];
		int  len = 0;

		for (k = 0; k < column_nr - 1; k++)
			len += snprintf(group + len, len < (int)sizeof(group) ? sizeof(group) - len : 0, "%s\t", jstr(row, keys[k]));
		if (json_object_get(groups, group) == NULL)
			json_object_set_new(groups, group, json_array());
		json_array_append(json_object_get(groups, group), json_object_get(row, "rank"));
	}
	json_object_foreach(groups, name, ranks) {
		const char *cells[8];
		char       *list = jranks(ranks), *copy = strdup(name), *p = copy, shown[256];

		snprintf(shown, sizeof(shown), json_array_size(ranks) > 1 ? "[%s]" : "%s", list ? list : "");
		cells[0] = shown;
		for (k = 1; k < column_nr; k++)
			cells[k] = strsep(&p, "\t");
		text_table_row(t, cells);
		free(list);
		free(copy);
	}
	json_decref(groups);
	text_table_print(t, stdout);
	text_table_free(t);
}

/** "a;b;c" */
static bool
has_word(const char *words, const char *word)
{
	for (size_t n; *words != '\0'; words += n + (words[n] != '\0')) {
		n = strcspn(words, ";");
		if (n == strlen(word) && strncmp(words, word, n) == 0)
			return true;
	}
	return false;
}

/** What the system's self_heal leaves to the administrator. */
static void
print_heal_off(const char *policy)
{
	static const char *const flags[] = {"exclude", "pool_exclude", "pool_rebuild"};
	char                     off[64] = "";
	size_t                   len = 0, nr = 0;

	for (size_t i = 0; i < ARRAY_NR(flags); i++)
		if (!has_word(policy, flags[i]))
			len += (size_t)snprintf(off + len, sizeof(off) - len, "%s%s", nr++ > 0 ? ", " : "", flags[i]);
	if (nr > 0)
		printf("System property self_heal flag%s disabled: %s\n", nr > 1 ? "s" : "", off);
}

static void
print_query(struct cli *cli, const json_t *resp)
{
	const json_t *members = json_object_get(resp, "members");

	if (json_array_size(members) == 0)
		printf("Query matches no ranks in system\n");
	else if (cli_has(cli, "verbose"))
		print_members_verbose(members);
	else
		print_grouped(members, 2, (const char *[]){"Rank", "State"}, (const char *[]){"state"});
	if (jstr(resp, "absentranks")[0] != '\0')
		printf("Unknown ranks: %s\n", jstr(resp, "absentranks"));
	if (jstr(resp, "absenthosts")[0] != '\0')
		printf("Unknown hosts: %s\n", jstr(resp, "absenthosts"));
	print_heal_off(jstr(resp, "sys_self_heal_policy"));
	notes_print("", json_object_get(resp, "notes"), stdout);
}

static int
run_query(struct cli *cli)
{
	static const char unknown[] = "some of the specified ranks or hosts are not members of the system";
	json_t           *resp;
	bool              complete;
	int               rc = call_for_ranks(cli, "system/query", &resp);

	if (rc != CLI_OK)
		return rc;
	complete = jstr(resp, "absentranks")[0] == '\0' && jstr(resp, "absenthosts")[0] == '\0';
	if (cli->json) {
		cli_json_out(cli, dmg_json_convert(cli, resp), complete ? NULL : unknown, complete ? 0 : -DER_NONEXIST);
		return complete ? CLI_OK : CLI_FAILED;
	}
	print_query(cli, resp);
	json_decref(resp);
	return complete ? CLI_OK : cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "%s", unknown);
}

static int
results_done(struct cli *cli, json_t *resp)
{
	json_t *results = json_object_get(resp, "results"), *r;
	size_t  i;
	int     failed = 0, rc;

	json_array_foreach(results, i, r)
		failed += json_is_true(json_object_get(r, "errored"));
	if (json_array_size(results) == 0 && (cli_has(cli, "ranks") || cli_has(cli, "rank-hosts")) &&
	    !cli_has(cli, "ignore-admin-excluded")) {
		json_decref(resp);
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST, "no server has such a rank; `dmg system query -v` lists the ranks");
	}
	rc = dmg_json_done(cli, resp);
	if (rc >= 0)
		return failed ? CLI_FAILED : rc;
	if (json_array_size(results) == 0)
		printf("No results returned\n");
	else
		print_grouped(results, 4, (const char *[]){"Rank", "Operation", "Result", "State"},
			      (const char *[]){"action", "msg", "state"});
	json_decref(resp);
	return failed ? cli_fail(cli, CLI_FAILED, -DER_MISC, "failed on %d rank%s", failed, failed > 1 ? "s" : "") : CLI_OK;
}

/** start, stop and erase: the command's data is the method. */
static int
run_ranks(struct cli *cli)
{
	json_t *resp;
	int     rc = call_for_ranks(cli, (const char *)cli->path[cli->depth - 1]->data, &resp);

	return rc != 0 ? rc : results_done(cli, resp);
}

/** "title: a, b" */
static void
print_hosts(const char *title, const json_t *hosts)
{
	printf("%s: ", title);
	for (size_t i = 0; i < json_array_size(hosts); i++) {
		const char *host = json_string_value(json_array_get(hosts, i));

		printf("%s%s", i > 0 ? ", " : "", host != NULL ? host : "?");
	}
	puts(json_array_size(hosts) == 0 ? "none" : "");
}

static int
run_leader(struct cli *cli)
{
	const json_t *down;
	json_t       *resp;
	int           rc = dmg_ms(cli, "system/leader-query", json_object(), &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	down = json_object_get(resp, "down_replicas");
	printf("Current Leader: %s\n", jstr(resp, "current_leader"));
	print_hosts("   Replica Set", json_object_get(resp, "replicas"));
	if (cli_has(cli, "down-replicas") || json_array_size(down) > 0)
		print_hosts("Unresponsive Replicas", down);
	json_decref(resp);
	return CLI_OK;
}

/** get-prop, get-attr. */
static int
run_get(struct cli *cli)
{
	bool        props = strcmp(cli->path[cli->depth - 1]->name, "get-prop") == 0;
	json_t     *req = json_object(), *keys = json_array(), *resp, *value;
	const char *key;
	int         rc;

	for (struct text_list l = {cli_arg(cli, 0), .dialect = props ? 0 : TEXT_KEEPS_SPACES}; text_list_next(&l);)
		json_array_append_new(keys, json_stringn(l.item, l.len));
	json_object_set_new(req, "keys", keys);
	rc = dmg_ms(cli, props ? "system/get-prop" : "system/get-attr", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	struct text_table *t = text_table_new(2, (const char *[]){"Name", "Value"});

	json_object_foreach(json_object_get(resp, props ? "properties" : "attributes"), key, value)
		text_table_row(t, (const char *[]){key, json_string_value(value)});
	text_table_print(t, stdout);
	text_table_free(t);
	json_decref(resp);
	return CLI_OK;
}

/** set-prop, set-attr: "k:v,..." into {"k": "v"}; del-attr: null values. */
static int
run_set(struct cli *cli)
{
	const char *name = cli->path[cli->depth - 1]->name;
	bool        props = strcmp(name, "set-prop") == 0, del = strcmp(name, "del-attr") == 0;
	json_t     *req = json_object(), *map = json_object(), *resp;
	int         rc;

	for (struct text_list l = {cli_arg(cli, 0), .dialect = props ? 0 : TEXT_KEEPS_SPACES}; text_list_next(&l);) {
		const char *end = l.item + l.len, *colon = del ? end : memchr(l.item, ':', l.len);
		char       *key;

		if (colon == NULL) {
			json_decref(map);
			json_decref(req);
			return cli_fail(cli, CLI_USAGE, -DER_INVAL, "'%.*s': expected key:value", (int)l.len, l.item);
		}
		key = strndup(l.item, colon - l.item);
		if (json_object_get(map, key) != NULL) {
			rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "%s is given twice", key);
			free(key);
			json_decref(map);
			json_decref(req);
			return rc;
		}
		json_object_set_new(map, key, del ? json_null() : json_stringn(colon + 1, end - colon - 1));
		free(key);
	}
	json_object_set_new(req, props ? "properties" : "attributes", map);
	rc = dmg_ms(cli, props ? "system/set-prop" : "system/set-attr", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("system/%s succeeded\n", name);
	json_decref(resp);
	return CLI_OK;
}

#define RANK_OPTS                                                                                  \
	{"ranks", 'r', CLI_VALUE, "RANKS", "only these ranks, such as 0-3,5", .adds = true},                     \
	    {"rank-hosts", 0, CLI_VALUE, "HOSTS", "only ranks on these hosts", .adds = true},                    \
	{                                                                                          \
		"ignore-admin-excluded", 0, CLI_FLAG, NULL, "skip ranks that an administrator excluded"  \
	}

static const struct cli_opt query_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "show one row per rank, with all details"},
	{"ranks", 'r', CLI_VALUE, "RANKS", "only these ranks, such as 0-3,5", .adds = true},
	{"rank-hosts", 0, CLI_VALUE, "HOSTS", "only ranks on these hosts", .adds = true},
	{"not-ok", 0, CLI_FLAG, NULL, "only ranks that are not joined"},
	{"with-states", 0, CLI_VALUE, "STATES", "only ranks in these states, such as joined,stopped", .adds = true},
	{0},
};
static const struct cli_opt stop_opts[] = {
	RANK_OPTS,
	{"force", 0, CLI_FLAG, NULL, "stop even a pool's last copy or quorum, and kill engines that do not stop in time"},
	{0}};
static const struct cli_opt start_opts[] = {RANK_OPTS, {0}};
static const struct cli_opt named_opts[] = {
	{"ranks", 'r', CLI_VALUE, "RANKS", "these ranks, such as 0-3,5", .adds = true},
	{"rank-hosts", 0, CLI_VALUE, "HOSTS", "all ranks on these hosts", .adds = true},
	{0},
};
static const struct cli_opt exclude_opts[] = {
	{"ranks", 'r', CLI_VALUE, "RANKS", "these ranks, such as 0-3,5", .adds = true},
	{"rank-hosts", 0, CLI_VALUE, "HOSTS", "all ranks on these hosts", .adds = true},
	{"force", 0, CLI_FLAG, NULL, "do not ask the pools whether they need the ranks"},
	{0},
};
static const struct cli_opt drain_opts[] = {
	{"ranks", 'r', CLI_VALUE, "RANKS", "these ranks, such as 0-3,5", .adds = true},
	{"rank-hosts", 0, CLI_VALUE, "HOSTS", "all ranks on these hosts", .adds = true},
	DMG_WAIT_OPT,
	{0},
};
static const struct cli_opt cleanup_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "show the number of handles closed in each pool"},
	{0},
};
static const struct cli_opt leader_opts[] = {
	{"down-replicas", 'N', CLI_FLAG, NULL, "list unresponsive replicas, even if there are none"},
	{0},
};

static int
run_events(struct cli *cli)
{
	const char        *last = cli_has(cli, "last") ? cli_get(cli, "last") : "0";
	char              *end;
	unsigned long      nr = strtoul(last, &end, 10);
	struct text_table *t;
	json_t            *resp, *events, *e;
	size_t             i;
	int                rc;

	if (*end != '\0' || last[0] < '0' || last[0] > '9')
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--last=%s is not a number", last);
	rc = dmg_ms(cli, "system/events",
		    json_pack("{s:I, s:s}", "last", (json_int_t)nr, "pool", cli_has(cli, "pool") ? cli_get(cli, "pool") : ""), &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	events = json_object_get(resp, "events");
	t = text_table_new(5, (const char *[]){"Time", "Severity", "Event", "Pool", "Message"});
	json_array_foreach(events, i, e) {
		char time[20];

		snprintf(time, sizeof(time), "%s", jstr(e, "timestamp"));
		text_table_row(t, (const char *[]){time, jstr(e, "severity"), jstr(e, "id"),
						   jstr(e, jstr(e, "pool_label")[0] != '\0' ? "pool_label" : "pool_uuid"),
						   jstr(e, "msg")});
	}
	if (json_array_size(events) > 0)
		text_table_print(t, stdout);
	else
		puts("No events");
	text_table_free(t);
	json_decref(resp);
	return CLI_OK;
}

static const struct cli_opt remove_opts[] = {
	{"ranks", 'r', CLI_VALUE, "RANKS", "ranks to remove, such as 0-3,5", .adds = true},
	{"rank-hosts", 0, CLI_VALUE, "HOSTS", "remove all ranks of these hosts", .adds = true},
	{"force", 'f', CLI_FLAG, NULL, "also remove failed ranks, and give up their data without redundancy"},
	{0},
};

static const struct cli_opt events_opts[] = {
	{"last", 'n', CLI_VALUE, "N", "show only the last N events"},
	{"pool", 'p', CLI_VALUE, "POOL", "show only the events of this pool"},
	{0},
};

extern int dmg_pool_run_list(struct cli *cli);
extern const struct cli_opt dmg_pool_list_opts[];

const struct cli_cmd dmg_system_cmds[] = {
	{"query", NULL, "Show the ranks and their states", .opts = query_opts, .run = run_query},
	{"stop", NULL, "Shut down ranks cleanly", .opts = stop_opts, .run = run_ranks, .data = (uintptr_t) "system/stop"},
	{"start", NULL, "Start stopped ranks", .opts = start_opts, .run = run_ranks, .data = (uintptr_t) "system/start"},
	{"exclude", NULL, "Exclude ranks from the system until clear-exclude is run", .opts = exclude_opts,
	 .run = dmg_run_system_exclude},
	{"clear-exclude", NULL, "Allow excluded ranks to rejoin", .opts = named_opts, .run = dmg_run_system_exclude, .data = 1},
	{"drain", NULL, "Migrate data off ranks in all pools, then take the ranks out of service", .opts = drain_opts,
	 .run = dmg_run_system_drain},
	{"reintegrate", "reint", "Reintegrate ranks into all their pools", .opts = drain_opts, .run = dmg_run_system_drain,
	 .data = 1},
	{"remove", NULL, "Move everything off ranks or hosts, then remove them permanently", .opts = remove_opts,
	 .run = dmg_run_system_remove},
	{"rebuild", NULL, "Start or stop rebuilds", .subs = dmg_system_rebuild_cmds},
	{"self-heal", NULL, "Control the automatic recovery from rank failures", .subs = dmg_system_heal_cmds},
	{"cleanup", NULL, "Close the pool handles of all programs on a client host", "<machine>", 1, 1, cleanup_opts,
	 .run = dmg_run_system_cleanup},
	{"events", NULL, "Show the failures and recoveries of ranks, disks and pools", .opts = events_opts, .run = run_events},
	{"erase", NULL, "Erase all data and metadata on all hosts of the system", .run = run_ranks,
	 .data = (uintptr_t) "system/erase"},
	{"leader-query", NULL, "Show the leader of the management service", .opts = leader_opts, .run = run_leader},
	{"set-replicas", NULL, "Move the system database to 1, 3 or 5 hosts, in service", "<host[,host...]>", 1, 1,
	 .run = dmg_run_set_replicas},
	{"list-pools", NULL, "List pools", .opts = dmg_pool_list_opts, .run = dmg_pool_run_list},
	{"get-prop", NULL, "Print system properties", "[key[,key...]]", 0, 1, .run = run_get},
	{"set-prop", NULL, "Set system properties", "<key:val[,key:val...]>", 1, 1, .run = run_set},
	{"get-attr", NULL, "Print system attributes", "[key[,key...]]", 0, 1, .run = run_get},
	{"set-attr", NULL, "Set system attributes", "<key:val[,key:val...]>", 1, 1, .run = run_set},
	{"del-attr", NULL, "Delete system attributes", "<key[,key...]>", 1, 1, .run = run_set},
	{0},
};

/* ---- dmg server ---- */

static int
run_logmasks(struct cli *cli)
{
	const char *masks = cli_has(cli, "masks") ? cli_get(cli, "masks") : cli_arg(cli, 0);
	json_t     *req = json_object(), *resp, *one, *r;
	const char *host;
	size_t      i;
	int         rc, failed = 0;

	json_object_set_new(req, "masks", masks ? json_string(masks) : json_null());
	json_object_set_new(req, "streams", cli_has(cli, "streams") ? json_string(cli_get(cli, "streams")) : json_null());
	json_object_set_new(req, "subsystems", cli_has(cli, "subsystems") ? json_string(cli_get(cli, "subsystems")) : json_null());
	rc = dmg_hosts(cli, "host/set-logmasks", req, &resp);
	if (rc != 0)
		return rc;
	json_object_foreach(json_object_get(resp, "host_responses"), host, one) {
		json_array_foreach(json_object_get(one, "results"), i, r) {
			failed += jint(r, "status") != 0;
			if (!cli->json)
				printf("%s: rank %u: %s\n", host, (unsigned)jint(r, "rank"),
				       jint(r, "status") ? d_errdesc((int)jint(r, "status")) : jstr(r, "masks"));
		}
	}
	rc = dmg_json_done(cli, resp);
	if (rc < 0) {
		rc = dmg_print_host_errors(resp);
		json_decref(resp);
	}
	return failed ? CLI_FAILED : rc;
}

static const struct cli_opt logmask_opts[] = {
	{"masks", 'm', CLI_VALUE, "MASKS", "log masks, such as ERR,mgmt=DEBUG"},
	{"streams", 'd', CLI_VALUE, "STREAMS", "has no effect; use --masks instead"},
	{"subsystems", 's', CLI_VALUE, "NAMES", "has no effect; use --masks instead"},
	{0},
};

const struct cli_cmd dmg_server_cmds[] = {
	{"set-logmasks", "slm", "Change the log masks of running engines; without --masks, restore the configured masks", "[masks]",
	 0, 1, logmask_opts, .run = run_logmasks},
	{0},
};

/* ---- dmg container ---- */

static int
run_set_owner(struct cli *cli)
{
	json_t *req = json_pack("{s:s, s:s}", "pool", cli_arg(cli, 0), "cont", cli_arg(cli, 1)), *resp;
	int     rc;

	if (!cli_has(cli, "user") && !cli_has(cli, "group")) {
		json_decref(req);
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify --user, --group or both");
	}
	if (cli_has(cli, "user"))
		json_object_set_new(req, "user", json_string(cli_get(cli, "user")));
	if (cli_has(cli, "group"))
		json_object_set_new(req, "group", json_string(cli_get(cli, "group")));
	rc = dmg_ms(cli, "cont/set-owner", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("Container-set-owner command succeeded\n");
	json_decref(resp);
	return CLI_OK;
}

static int
run_unlock_history(struct cli *cli)
{
	json_t *req = json_pack("{s:s, s:s}", "pool", cli_arg(cli, 0), "cont", cli_arg(cli, 1)), *resp;
	int     rc = dmg_ms(cli, "cont/unlock-history", req, &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("The history of container %s is unlocked\n", cli_arg(cli, 1));
	json_decref(resp);
	return CLI_OK;
}

static const struct cli_opt owner_opts[] = {
	{"user", 'u', CLI_VALUE, "USER@", "new owner"},
	{"group", 'g', CLI_VALUE, "GROUP@", "new owner group"},
	{0},
};

const struct cli_cmd dmg_container_cmds[] = {
	{"set-owner", NULL, "Change the owner of a container", "<pool> <container>", 2, 2, owner_opts, .run = run_set_owner},
	{"unlock-history", NULL, "Let the owner shorten the history of a container again", "<pool> <container>", 2, 2, NULL,
	 .run = run_unlock_history},
	{0},
};
