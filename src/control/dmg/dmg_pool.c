/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg pool. */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli_number.h"
#include "cli/cli_text.h"
#include "control/common/ctl_acl.h"
#include "control/common/pool_print.h"
#include "control/dmg/dmg.h"
#include "control/dmg/dmg_json.h"

/* ---- create ---- */

static int
put_size(struct cli *cli, const char *opt, uint64_t *ret_bytes)
{
	int rc = cli_get_size(cli, opt, 0, ret_bytes);

	if (rc == CLI_OK && *ret_bytes > 0 && *ret_bytes < TEXT_POOL_BYTES_MIN)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--%s=%s means %u bytes, which is too small for a pool: give a unit, as in " TEXT_SIZE_EXAMPLES,
				opt, cli_get(cli, opt), (unsigned)*ret_bytes);
	return rc;
}

/** "6,94", "6" (the rest is the second tier's), also with percent signs. */
static int
put_ratio(struct cli *cli, json_t *req)
{
	const char *text = cli_has(cli, "tier-ratio") ? cli_get(cli, "tier-ratio") : "6,94";
	char       *end;
	double      first = strtod(text, &end), second;

	if (end == text)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--tier-ratio=%s: expected percentages such as 6,94", text);
	end += *end == '%';
	second = *end == ',' ? strtod(end + 1, &end) : 100 - first;
	end += *end == '%';
	if (*end != '\0' || first < 0 || second < 0 || first + second < 99.5 || first + second > 100.5)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--tier-ratio=%s: expected percentages that add up to 100", text);
	json_object_set_new(req, "tier_ratio", json_pack("[f, f]", first, second));
	return CLI_OK;
}

static int
put_auto_size(struct cli *cli, json_t *req)
{
	const char *text = cli_get(cli, "size");
	uint64_t    bytes = 0;
	double      percent;

	if (strchr(text, '%') != NULL) {
		if (text_parse_percent(text, &percent) != 0)
			return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--size=%s: expected 1%% to 100%%", text);
		json_object_set_new(req, "total_percent", json_real(percent));
	} else {
		int rc = put_size(cli, "size", &bytes);

		if (rc != CLI_OK)
			return rc;
		json_object_set_new(req, "total_bytes", json_integer((json_int_t)bytes));
	}
	return put_ratio(cli, req);
}

static int
put_sizes(struct cli *cli, json_t *req)
{
	bool     has_auto = cli_has(cli, "size"), has_tier = cli_has(cli, "scm-size") || cli_has(cli, "nvme-size");
	bool     has_md = cli_has(cli, "meta-size") || cli_has(cli, "data-size");
	uint64_t meta = 0, data = 0;
	int      rc;

	if (has_auto + has_tier + has_md != 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"specify one of --size, --scm-size [--nvme-size] or --meta-size [--data-size]");
	if (has_auto)
		return put_auto_size(cli, req);
	rc = put_size(cli, has_tier ? "scm-size" : "meta-size", &meta);
	if (rc == CLI_OK)
		rc = put_size(cli, has_tier ? "nvme-size" : "data-size", &data);
	if (rc == CLI_OK && meta == 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s is required with --%s", has_tier ? "scm-size" : "meta-size",
				has_tier ? "nvme-size" : "data-size");
	json_object_set_new(req, "tier_bytes", json_pack("[I, I]", (json_int_t)meta, (json_int_t)data));
	return rc;
}

static int
put_acl(struct cli *cli, json_t *req, const char *key)
{
	json_t *entries;
	int     rc = ctl_acl_from_options(cli, CTL_ACL_POOL, &entries);

	if (rc == CLI_OK)
		json_object_set_new(req, key, entries);
	return rc;
}

static int
put_number(struct cli *cli, const char *opt, json_t *req, const char *key)
{
	uint32_t value = 0;
	int      rc = cli_get_number(cli, opt, 1, UINT32_MAX, &value);

	if (value != 0)
		json_object_set_new(req, key, json_integer(value));
	return rc;
}

static int
create_request(struct cli *cli, json_t *req)
{
	const char *label = cli_has(cli, "label") ? cli_get(cli, "label") : cli_arg(cli, 0);
	int         rc;

	if (label == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify a label for the pool");
	if (!text_is_label(label))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"'%s' is not a valid label: use 1 to 127 letters, digits and ._:- that do not form a UUID", label);
	json_object_set_new(req, "label", json_string(label));
	if (cli_has(cli, "user"))
		json_object_set_new(req, "user", json_string(cli_get(cli, "user")));
	if (cli_has(cli, "group"))
		json_object_set_new(req, "user_group", json_string(cli_get(cli, "group")));
	rc = put_sizes(cli, req);
	if (rc == CLI_OK)
		rc = put_number(cli, "nranks", req, "num_ranks");
	if (rc == CLI_OK)
		rc = put_number(cli, "nsvc", req, "num_svc_reps");
	if (rc == CLI_OK)
		rc = dmg_put_ranks(cli, "ranks", req, "ranks");
	if (rc == CLI_OK && cli_has(cli, "properties"))
		rc = dmg_put_props(cli, cli_get(cli, "properties"), req, "properties");
	if (rc == CLI_OK && cli_has(cli, "acl-file"))
		rc = put_acl(cli, req, "acl");
	return rc;
}

static void
print_created(const json_t *resp)
{
	char    *svc = jranks(json_object_get(resp, "svc_reps")), *tgt = jranks(json_object_get(resp, "tgt_ranks"));
	uint64_t ranks = json_array_size(json_object_get(resp, "tgt_ranks"));
	uint64_t tier[2], total;
	char     a[32], b[32], head[96];
	int      i;

	for (i = 0; i < 2; i++)
		tier[i] = (uint64_t)json_integer_value(json_array_get(json_object_get(resp, "tier_bytes"), i));
	total = (tier[0] + tier[1]) * ranks;
	snprintf(head, sizeof(head), "Pool created with %.2f%%,%.2f%% storage tier ratio",
		 total ? 100.0 * tier[0] * ranks / total : 0, total ? 100.0 * tier[1] * ranks / total : 0);
	printf("%s\n", head);
	for (i = 0; head[i] != '\0'; i++)
		putchar('-');
	printf("\n  UUID                 : %s\n  Service Leader       : %u\n", jstr(resp, "uuid"), (unsigned)jint(resp, "svc_ldr"));
	printf("  Service Ranks        : %s\n  Storage Ranks        : %s\n", svc, tgt);
	printf("  Total Size           : %s\n", text_bytes(total, a, sizeof(a)));
	printf("  Storage tier 0 (SCM) : %s (%s / rank)\n", text_bytes(tier[0] * ranks, a, sizeof(a)), text_bytes(tier[0], b, sizeof(b)));
	printf("  Storage tier 1 (NVMe): %s (%s / rank)\n", text_bytes(tier[1] * ranks, a, sizeof(a)), text_bytes(tier[1], b, sizeof(b)));
	if (json_is_object(json_object_get(resp, "survives")))
		printf("  Survives             : %s\n", jstr(json_object_get(resp, "survives"), "text"));
	free(svc);
	free(tgt);
}

static int
run_create(struct cli *cli)
{
	json_t *req = json_object(), *resp;
	int     rc = create_request(cli, req);

	if (rc != CLI_OK) {
		json_decref(req);
		return rc;
	}
	rc = dmg_ms(cli, "pool/create", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	print_created(resp);
	if (json_object_get(resp, "warning") != NULL)
		fprintf(stderr, "WARNING: %s\n", jstr(resp, "warning"));
	json_decref(resp);
	return CLI_OK;
}

/* ---- the others ---- */

static json_t *
id_request(struct cli *cli)
{
	return json_pack("{s:s}", "id", cli_arg(cli, 0));
}

/** Ranks that did not run when the pool was destroyed. */
static void
print_skipped(const json_t *ranks)
{
	size_t    nr = json_array_size(ranks), i;
	uint32_t *v = calloc(nr + 1, sizeof(*v));
	char     *text;

	for (i = 0; v != NULL && i < nr; i++)
		v[i] = (uint32_t)json_integer_value(json_array_get(ranks, i));
	text = v != NULL ? text_ranks(v, (uint32_t)nr) : NULL;
	if (nr > 0 && text != NULL)
		printf("Skipped because not running: rank%s %s. A skipped rank deletes its shards of the pool when it rejoins.\n"
		       "A rank that runs without one of its disks is listed too.\n",
		       nr > 1 ? "s" : "", text);
	free(text);
	free(v);
}

static int
run_destroy(struct cli *cli)
{
	json_t *req = id_request(cli), *resp;
	int     rc;

	json_object_set_new(req, "force", json_boolean(cli_has(cli, "force")));
	json_object_set_new(req, "recursive", json_boolean(cli_has(cli, "recursive")));
	rc = dmg_ms(cli, "pool/destroy", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("Pool-destroy command succeeded\n");
	print_skipped(json_object_get(resp, "skipped_ranks"));
	json_decref(resp);
	return CLI_OK;
}

static int
run_evict(struct cli *cli)
{
	json_t *resp;
	int     rc = dmg_ms(cli, "pool/evict", id_request(cli), &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("Pool-evict command succeeded, %u handles evicted\n", (unsigned)jint(resp, "count"));
	json_decref(resp);
	return CLI_OK;
}

static int
run_recover_service(struct cli *cli)
{
	json_t *req = id_request(cli), *resp;
	int     rc;

	json_object_set_new(req, "force", json_boolean(cli_has(cli, "force")));
	rc = dmg_ms(cli, "pool/recover-service", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("The service of pool %s was recovered from its copy on rank %u\n", cli_arg(cli, 0), (unsigned)jint(resp, "svc_ldr"));
	printf("Warning: that copy may list snapshots and moments that were already removed. They can read wrong data.\n"
	       "Destroy such snapshots again, and do not roll back to them or to such moments.\n");
	json_decref(resp);
	return CLI_OK;
}

/** What a property of the pool is; "" if it cannot be asked. free() */
static char *
prop_value(struct cli *cli, const char *name)
{
	json_t *req = id_request(cli), *resp;
	char   *value = NULL;

	json_object_set_new(req, "names", json_pack("[s]", name));
	if (dmg_ms(cli, "pool/get-prop", req, &resp) != CLI_OK)
		return strdup("");
	value = strdup(jstr(json_array_get(resp, 0), "value"));
	json_decref(resp);
	return value;
}

/** Storage is converted when a pool is opened: a pool that answers has the format of this version. */
static int
run_upgrade(struct cli *cli)
{
	unsigned from, to;
	json_t  *resp;
	bool     several;
	char    *rf;
	int      rc = dmg_ms(cli, "pool/query", id_request(cli), &resp);

	if (rc != 0)
		return rc;
	from = (unsigned)jint(resp, "pool_layout_ver");
	to = (unsigned)jint(resp, "upgrade_layout_ver");
	several = jint(resp, "total_engines") > 1;
	if (from != to) {
		json_decref(resp);
		return cli_fail(cli, CLI_FAILED, -DER_DF_INCOMPT,
				"pool %s has layout %u, which this version cannot convert to layout %u; see the release notes",
				cli_arg(cli, 0), from, to);
	}
	if ((rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	json_decref(resp);
	printf("Pool-upgrade command succeeded: pool %s has layout %u, the newest\n", cli_arg(cli, 0), to);
	rf = prop_value(cli, "rd_fac");
	if (several && rf != NULL && strcmp(rf, "0") == 0)
		printf("New containers in this pool are not replicated. For two replicas, run: dmg pool set-prop %s rd_fac:1\n",
		       cli_arg(cli, 0));
	free(rf);
	return CLI_OK;
}

extern const struct cli_opt dmg_pool_list_opts[];
int                         dmg_pool_run_list(struct cli *cli);

int
dmg_pool_run_list(struct cli *cli)
{
	json_t *resp;
	int     rc = dmg_ms(cli, "pool/list", json_pack("{s:b}", "no_query", cli_has(cli, "no-query")), &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	pool_print_list(json_object_get(resp, "pools"), cli_has(cli, "verbose"), cli_has(cli, "no-query"), stdout);
	json_decref(resp);
	return CLI_OK;
}

static int
run_query(struct cli *cli)
{
	json_t *req = id_request(cli), *resp;
	int     rc;

	json_object_set_new(req, "health_only", json_boolean(cli_has(cli, "health-only")));
	json_object_set_new(req, "show_enabled", json_boolean(cli_has(cli, "show-enabled")));
	rc = dmg_ms(cli, "pool/query", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	pool_print_query(resp, stdout);
	json_decref(resp);
	return CLI_OK;
}

static int
run_query_targets(struct cli *cli)
{
	json_t *req = id_request(cli), *resp, *info;
	size_t   i;
	uint32_t rank = 0;
	int      rc = cli_get_number(cli, "rank", 0, UINT32_MAX, &rank);

	if (rc == CLI_OK)
		rc = dmg_put_ranks(cli, "target-idx", req, "targets");
	json_object_set_new(req, "rank", json_integer(rank));
	if (rc != CLI_OK) {
		json_decref(req);
		return rc;
	}
	rc = dmg_ms(cli, "pool/query-targets", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	json_array_foreach(json_object_get(resp, "infos"), i, info)
		pool_print_target(info, stdout);
	json_decref(resp);
	return CLI_OK;
}

static int
wait_if_asked(struct cli *cli)
{
	return cli_has(cli, "wait") ? dmg_wait(cli, cli_arg(cli, 0)) : CLI_OK;
}

/** With -j there is one document, so it follows the wait, which may fail. @resp is taken. */
static int
wait_then_print_json(struct cli *cli, json_t *resp)
{
	int rc = wait_if_asked(cli);

	if (rc == CLI_OK)
		return dmg_json_done(cli, resp);
	json_decref(resp);
	return rc;
}

/** exclude, reintegrate, drain, extend. */
static int
run_ranks(struct cli *cli)
{
	const struct cli_cmd *cmd = cli->path[cli->depth - 1];
	json_t               *req = id_request(cli), *resp;
	char                 *untold;
	int                   rc = dmg_put_ranks(cli, cli_has(cli, "rank") ? "rank" : "ranks", req, "ranks");

	if (rc == CLI_OK && json_object_get(req, "ranks") == NULL)
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify the ranks with --ranks");
	if (rc == CLI_OK)
		rc = dmg_put_ranks(cli, "target-idx", req, "targets");
	if (rc != CLI_OK) {
		json_decref(req);
		return rc;
	}
	json_object_set_new(req, "force", json_boolean(cli_has(cli, "force")));
	rc = dmg_ms(cli, (const char *)cmd->data, req, &resp);
	if (rc != CLI_OK || cli->json)
		return rc != CLI_OK ? rc : wait_then_print_json(cli, resp);
	printf("Pool-%s command succeeded, map version %u\n", cmd->name, (unsigned)jint(resp, "version"));
	untold = jranks(json_object_get(resp, "untold_ranks"));
	if (untold != NULL && untold[0] != '\0')
		printf("Not notified yet, because they are unreachable: ranks %s\n", untold);
	free(untold);
	json_decref(resp);
	return wait_if_asked(cli);
}

static int
run_rebuild(struct cli *cli)
{
	const struct cli_cmd *cmd = cli->path[cli->depth - 1];
	json_t               *resp;
	int                   rc = dmg_ms(cli, (const char *)cmd->data, id_request(cli), &resp);

	if (rc != CLI_OK || cli->json)
		return rc != CLI_OK ? rc : wait_then_print_json(cli, resp);
	printf("Pool-rebuild %s command succeeded\n", cmd->name);
	json_decref(resp);
	return wait_if_asked(cli);
}

static int
run_confirm_time(struct cli *cli)
{
	json_t *resp;
	int     rc = dmg_ms(cli, "pool/confirm-time", id_request(cli), &resp);

	if (rc != CLI_OK)
		return rc;
	if (cli->json) {
		cli_json_out(cli, resp, NULL, 0);
		return CLI_OK;
	}
	printf("Pool %s now applies retentions and lifecycle rules by the system time\n", cli_arg(cli, 0));
	json_decref(resp);
	return CLI_OK;
}

static int
run_get_prop(struct cli *cli)
{
	json_t     *req = id_request(cli), *names = json_array(), *resp;
	char        title[256];
	int         rc;

	for (struct text_list l = {cli_arg(cli, 1)}; text_list_next(&l);)
		json_array_append_new(names, json_stringn(l.item, l.len));
	json_object_set_new(req, "names", names);
	rc = dmg_ms(cli, "pool/get-prop", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	snprintf(title, sizeof(title), "Pool %s properties:", cli_arg(cli, 0));
	props_print(title, resp, stdout);
	json_decref(resp);
	return CLI_OK;
}

static int
run_set_prop(struct cli *cli)
{
	json_t *req = id_request(cli), *resp;
	int     rc = dmg_put_props(cli, cli_arg(cli, 1), req, "properties");

	if (rc != CLI_OK) {
		json_decref(req);
		return rc;
	}
	rc = dmg_ms(cli, "pool/set-prop", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("pool set-prop succeeded\n");
	json_decref(resp);
	return CLI_OK;
}

static int
acl_done(struct cli *cli, json_t *resp)
{
	json_t *acl = dmg_json_convert(cli, resp);
	int     rc = ctl_acl_print(cli, acl);

	json_decref(acl);
	return rc;
}

/** The command's data is the method. */
static int
run_acl(struct cli *cli)
{
	json_t *req = id_request(cli), *resp;
	int     rc = ctl_acl_option_once(cli, "principal");

	if (cli_has(cli, "principal"))
		json_object_set_new(req, "principal", json_string(cli_get(cli, "principal")));
	else if (strcmp(cli->path[cli->depth - 1]->name, "get-acl") != 0)
		rc = put_acl(cli, req, "entries");
	if (rc != CLI_OK) {
		json_decref(req);
		return rc;
	}
	rc = dmg_ms(cli, (const char *)cli->path[cli->depth - 1]->data, req, &resp);
	return rc != 0 ? rc : acl_done(cli, resp);
}

static const struct cli_opt create_opts[] = {
	{"size", 'z', CLI_VALUE, "SIZE", "total size on all ranks, or a percentage of the free space"},
	{"tier-ratio", 't', CLI_VALUE, "META,DATA", "percentages of metadata and data (default 6,94)"},
	{"scm-size", 's', CLI_VALUE, "SIZE", "size of tier 0 (metadata) on each rank"},
	{"nvme-size", 'n', CLI_VALUE, "SIZE", "size of tier 1 (data) on each rank"},
	{"meta-size", 0, CLI_VALUE, "SIZE", "metadata size on each rank"},
	{"data-size", 0, CLI_VALUE, "SIZE", "data size on each rank"},
	{"mem-ratio", 0, CLI_VALUE, "PERCENT", "accepted for compatibility; has no effect", .hidden = true},
	{"nranks", 'k', CLI_VALUE, "N", "use this many ranks"},
	{"ranks", 'r', CLI_VALUE, "RANKS", "use these ranks", .adds = true},
	{"nsvc", 'v', CLI_VALUE, "N", "number of pool service replicas"},
	{"user", 'u', CLI_VALUE, "USER@", "owner (default: the current user)"},
	{"group", 'g', CLI_VALUE, "GROUP@", "owner group"},
	{"properties", 'P', CLI_VALUE, "NAME:VALUE,...", "pool properties", .adds = true},
	{"acl-file", 'a', CLI_VALUE, "PATH", "file with the access control list"},
	{"label", 0, CLI_VALUE, "LABEL", "label (older form of the argument)", .hidden = true},
	{0},
};
static const struct cli_opt destroy_opts[] = {
	{"force", 'f', CLI_FLAG, NULL, "destroy the pool even if it has open handles or some of its ranks are not running"},
	{"recursive", 'r', CLI_FLAG, NULL, "destroy the pool even if it has containers"},
	{0},
};
static const struct cli_opt recover_service_opts[] = {
	{"force", 'f', CLI_FLAG, NULL, "use the newest copy even if it is known to have missed changes"},
	{0},
};
const struct cli_opt dmg_pool_list_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "show more columns"},
	{"no-query", 'n', CLI_FLAG, NULL, "list only the names, without querying the pools"},
	{"rebuild-only", 'r', CLI_FLAG, NULL, "show only rebuild states", .hidden = true},
	{0},
};
static const struct cli_opt query_opts[] = {
	{"health-only", 't', CLI_FLAG, NULL, "show only health, without space usage"},
	{"show-enabled", 'e', CLI_FLAG, NULL, "list enabled ranks"},
	{"no-self-heal-check", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};
static const struct cli_opt target_opts[] = {
	{"rank", 0, CLI_VALUE, "RANK", "rank to query", true},
	{"target-idx", 0, CLI_VALUE, "TARGETS", "only these targets"},
	{0},
};
#define RANKS_OPTS \
	{"ranks", 'r', CLI_VALUE, "RANKS", "list of ranks, such as 0-3,5", .adds = true}, \
	    {"rank", 0, CLI_VALUE, "RANK", "a single rank (older form of --ranks)", .hidden = true}
#define TARGET_OPT \
	{ \
		"target-idx", 0, CLI_VALUE, "TARGETS", "only these targets of each rank" \
	}
static const struct cli_opt exclude_opts[] = {
	RANKS_OPTS,   TARGET_OPT, {"force", 'f', CLI_FLAG, NULL, "proceed even if this exceeds the redundancy factor"},
	DMG_WAIT_OPT, {0},
};
static const struct cli_opt ranks_tgts_opts[] = {RANKS_OPTS, TARGET_OPT, DMG_WAIT_OPT, {0}};
static const struct cli_opt ranks_opts[] = {RANKS_OPTS, DMG_WAIT_OPT, {0}};
static const struct cli_opt rebuild_start_opts[] = {DMG_WAIT_OPT, {0}};
static const struct cli_opt get_acl_opts[] = {
	{"outfile", 'O', CLI_VALUE, "PATH", "write the output to this file"},
	{"force", 'f', CLI_FLAG, NULL, "overwrite the file if it exists"},
	{"verbose", 'v', CLI_FLAG, NULL, "explain each entry in a comment"},
	{0},
};
static const struct cli_opt set_acl_opts[] = {{"acl-file", 'a', CLI_VALUE, "PATH", "file with one entry per line", true}, {0}};
static const struct cli_opt update_acl_opts[] = {
	{"acl-file", 'a', CLI_VALUE, "PATH", "file with one entry per line"},
	{"entry", 'e', CLI_VALUE, "ACE", "a single entry, such as A::bob@:rw"},
	{0},
};
static const struct cli_opt delete_acl_opts[] = {
	{"principal", 'p', CLI_VALUE, "NAME", "principal, such as u:bob@, g:staff@ or OWNER@", true},
	{0},
};

static const struct cli_opt rebuild_stop_opts[] = {{"force", 'f', CLI_FLAG, NULL, "", .hidden = true}, {0}};
static const struct cli_cmd rebuild_cmds[] = {
	{"start", NULL, "Start rebuilding the data of failed ranks now", "<pool>", 1, 1, rebuild_start_opts, .run = run_rebuild,
	 .data = (uintptr_t) "pool/rebuild-start"},
	{"stop", NULL, "Stop the rebuild until it is started again", "<pool>", 1, 1, rebuild_stop_opts, .run = run_rebuild,
	 .data = (uintptr_t) "pool/rebuild-stop"},
	{0},
};

const struct cli_cmd dmg_pool_cmds[] = {
	{"create", NULL, "Create a pool", "<label>", 0, 1, create_opts, .run = run_create},
	{"destroy", NULL, "Destroy a pool and all its data", "<pool>", 1, 1, destroy_opts, .run = run_destroy},
	{"list", "ls", "List pools", .opts = dmg_pool_list_opts, .run = dmg_pool_run_list},
	{"query", NULL, "Show the state, health and space usage of a pool", "<pool>", 1, 1, query_opts, .run = run_query},
	{"query-targets", NULL, "Show the state and space usage of individual targets", "<pool>", 1, 1, target_opts,
	 .run = run_query_targets},
	{"exclude", NULL, "Take targets out of service", "<pool>", 1, 1, exclude_opts, .run = run_ranks,
	 .data = (uintptr_t) "pool/exclude"},
	{"reintegrate", "reint", "Bring targets back into service", "<pool>", 1, 1, ranks_tgts_opts, .run = run_ranks,
	 .data = (uintptr_t) "pool/reintegrate"},
	{"drain", NULL, "Migrate data to other targets, then take the targets out of service", "<pool>", 1, 1, ranks_tgts_opts,
	 .run = run_ranks, .data = (uintptr_t) "pool/drain"},
	{"grow", NULL, "Enlarge a pool on its ranks, whose engines restart one at a time", "<pool>", 1, 1, dmg_pool_grow_opts,
	 .run = dmg_pool_run_grow},
	{"extend", NULL, "Add ranks to a pool and rebalance its data", "<pool>", 1, 1, ranks_opts, .run = run_ranks,
	 .data = (uintptr_t) "pool/extend"},
	{"rebuild", NULL, "Start or stop rebuilds", .subs = rebuild_cmds},
	{"scrub", NULL, "Verify all stored data now, and repair it", "<pool>", 1, 1, dmg_pool_scrub_opts,
	 .run = dmg_pool_run_scrub},
	{"accept-loss", NULL, "Let a pool continue without the data that it has lost", "<pool>", 1, 1, dmg_pool_accept_loss_opts,
	 .run = dmg_pool_run_accept_loss},
	{"recover-service", NULL, "Recover a pool service that has lost its quorum, from one surviving copy", "<pool>", 1, 1,
	 recover_service_opts, .run = run_recover_service},
	{"evict", NULL, "Close all handles of a pool", "<pool>", 1, 1, .run = run_evict},
	{"upgrade", NULL, "Upgrade a pool to the newest format", "<pool>", 1, 1, .run = run_upgrade},
	{"confirm-time", NULL, "Confirm the servers' time, so that S3 dates apply without delay", "<pool>", 1, 1,
	 .run = run_confirm_time},
	{"get-prop", NULL, "Print pool properties", "<pool> [key[,key...]]", 1, 2, .run = run_get_prop},
	{"set-prop", NULL, "Set pool properties", "<pool> <key:val[,key:val...]>", 2, 2, .run = run_set_prop},
	{"get-acl", NULL, "Print the access control list", "<pool>", 1, 1, get_acl_opts, .run = run_acl,
	 .data = (uintptr_t) "pool/get-acl"},
	{"overwrite-acl", NULL, "Replace the access control list", "<pool>", 1, 1, set_acl_opts, .run = run_acl,
	 .data = (uintptr_t) "pool/overwrite-acl"},
	{"update-acl", NULL, "Add or change entries of the access control list", "<pool>", 1, 1, update_acl_opts, .run = run_acl,
	 .data = (uintptr_t) "pool/update-acl"},
	{"delete-acl", NULL, "Delete a principal's entry from the access control list", "<pool>", 1, 1, delete_acl_opts,
	 .run = run_acl, .data = (uintptr_t) "pool/delete-acl"},
	{0},
};
