/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos pool, daos system. */
#include <daos_damage.h>
#include <daos_mgmt.h>
#include <stdlib.h>
#include <string.h>

#include "base/rank_list.h"
#include "base/util.h"
#include "cli/cli_text.h"
#include "control/common/ctl_json.h"
#include "control/common/pool_print.h"
#include "control/daos/daos_attr_cmd.h"
#include "control/daos/daos_pool_cmd.h"
#include "control/daos/daos_reach.h"

/* ---- query, in the JSON of the management API so that both commands print alike ---- */

static json_t *
tier_json(const struct daos_pool_space *sp, int tier)
{
	return json_pack("{s:I, s:I, s:I, s:I, s:I, s:s}", "total", (json_int_t)sp->ps_space.s_total[tier], "free",
			 (json_int_t)sp->ps_space.s_free[tier], "min", (json_int_t)sp->ps_free_min[tier], "max",
			 (json_int_t)sp->ps_free_max[tier], "mean", (json_int_t)sp->ps_free_mean[tier], "media_type",
			 tier == DAOS_MEDIA_NVME ? "nvme" : "scm");
}

/** How full a tier is, and how much fuller its fullest target is than the emptiest, in percent of a target's share. */
static json_t *
usage_json(const struct daos_pool_space *sp, int tier)
{
	uint64_t share = sp->ps_ntargets > 0 ? sp->ps_space.s_total[tier] / sp->ps_ntargets : 0;

	return json_pack("{s:s, s:I, s:I, s:I}", "tier_name", tier == DAOS_MEDIA_NVME ? "NVME" : "SCM", "size",
			 (json_int_t)sp->ps_space.s_total[tier], "free", (json_int_t)sp->ps_space.s_free[tier], "imbalance",
			 (json_int_t)(share > 0 ? (sp->ps_free_max[tier] - sp->ps_free_min[tier]) * 100 / share : 0));
}

static json_t *
rebuild_json(const struct daos_rebuild_status *st)
{
	static const char *const states[] = {"busy", "idle", "done"};
	const char              *state = st->rs_state >= 0 && st->rs_state <= 2 ? states[st->rs_state] : "unknown";

	return json_pack("{s:i, s:s, s:s, s:I, s:I, s:I, s:I, s:b}", "status", st->rs_errno, "state", state, "derived_state",
			 pool_rebuild_derived_state(state, st->rs_errno), "objects", (json_int_t)st->rs_obj_nr, "records",
			 (json_int_t)st->rs_rec_nr, "total_objects", (json_int_t)st->rs_toberb_obj_nr, "bytes",
			 (json_int_t)st->rs_size, "degraded", (st->rs_flags & DAOS_RSF_DEGRADED) != 0);
}

static const char *
data_state_name(const struct daos_rebuild_status *st)
{
	if (st->rs_flags & DAOS_RSF_DATA_LOST)
		return "lost";
	return st->rs_flags & DAOS_RSF_DATA_WAITING ? "waiting" : "available";
}

static json_t *
pool_json(struct cli *cli, const daos_pool_info_t *info, const d_rank_list_t *ranks, const char *label)
{
	bool    space = !cli_has(cli, "health-only");
	char    uuid[37];
	json_t *doc = json_pack("{s:s, s:s, s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:o, s:i, s:i}", "query_mask",
				space ? "rebuild,space" : "rebuild", "state",
				info->pi_rebuild_st.rs_flags & DAOS_RSF_DEGRADED ? "Degraded" : "Ready", "uuid",
				uuid_text(info->pi_uuid, uuid), "total_targets", info->pi_ntargets, "active_targets",
				info->pi_space.ps_ntargets, "total_engines", info->pi_nnodes, "disabled_targets",
				info->pi_ndisabled, "version", info->pi_map_ver, "svc_ldr", info->pi_leader, "rebuild",
				rebuild_json(&info->pi_rebuild_st), "pool_layout_ver", 4, "upgrade_layout_ver", 4);

	json_object_set_new(doc, "data_state", json_string(data_state_name(&info->pi_rebuild_st)));
	if (label != NULL && label[0] != '\0')
		json_object_set_new(doc, "label", json_string(label));
	if (space) {
		json_object_set_new(doc, "tier_stats", json_pack("[o, o]", tier_json(&info->pi_space, DAOS_MEDIA_SCM),
								 tier_json(&info->pi_space, DAOS_MEDIA_NVME)));
		json_object_set_new(doc, "usage",
				    json_pack("[o, o]", usage_json(&info->pi_space, DAOS_MEDIA_SCM),
					      usage_json(&info->pi_space, DAOS_MEDIA_NVME)));
	}
	if (ranks != NULL) {
		char *text = text_ranks(ranks->rl_ranks, ranks->rl_nr);

		json_object_set_new(doc, "enabled_ranks", ranks->rl_nr > 0 && text ? json_sprintf("[%s]", text) : json_string(""));
		free(text);
	}
	return doc;
}

int
daos_pool_json(struct cli *cli, daos_handle_t poh, const char *label, json_t **ret_doc)
{
	daos_pool_info_t info = {.pi_bits = DPI_REBUILD_STATUS};
	d_rank_list_t   *ranks = NULL;
	json_t          *doc;
	uint32_t         silent = 0; /* a rank may be dead before the system knows */
	int              rc;

	if (!cli_has(cli, "health-only"))
		info.pi_bits |= DPI_SPACE;
	if (cli_has(cli, "show-enabled"))
		info.pi_bits |= DPI_ENGINES_ENABLED;
	rc = daos_pool_query(poh, cli_has(cli, "show-enabled") ? &ranks : NULL, &info, NULL, NULL);
	if (rc != 0)
		return rc;
	doc = pool_json(cli, &info, ranks, label);
	d_rank_list_free(ranks);
	rc = reach_add(poh, doc);
	if (rc != 0) {
		json_decref(doc);
		return rc;
	}
	if (info.pi_space.ps_ntargets + info.pi_ndisabled < info.pi_ntargets && !cli_has(cli, "health-only"))
		silent = info.pi_ntargets - info.pi_ndisabled - info.pi_space.ps_ntargets;
	json_object_set_new(doc, "silent_targets", json_integer(silent));
	if (silent > 0 || json_string_length(json_object_get(doc, "dead_ranks")) > 0) {
		json_object_set_new(doc, "state", json_string("Degraded"));
		json_object_set_new(json_object_get(doc, "rebuild"), "degraded", json_true());
	}
	*ret_doc = doc;
	return 0;
}

static int
query(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	json_t          *doc;
	int              rc = daos_pool_json(cli, s->poh, text_is_uuid(s->pool) ? NULL : s->pool, &doc);

	if (rc != 0)
		return daos_cli_error(cli, "query of pool", s->pool, rc);
	if (!cli->json)
		pool_print_query(doc, stdout);
	else if (!ctl_json_is_legacy())
		ctl_json_ranks_convert(doc);
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

static int
run_query(struct cli *cli)
{
	int rc = daos_cli_open(cli, WANT_POOL, DAOS_PC_RO, 0);

	if (rc == CLI_OK)
		rc = query(cli);
	daos_cli_close(cli);
	return rc;
}

/* ---- list containers ---- */

int
daos_conts_fetch(daos_handle_t poh, struct daos_pool_cont_info **ret_list, daos_size_t *ret_nr)
{
	struct daos_pool_cont_info *list = NULL;
	daos_size_t                 nr = 0, cap;
	int                         rc;

	/* Containers may be made between counting and listing: ask again until the room is enough. */
	do {
		rc = daos_pool_list_cont(poh, &nr, NULL, NULL);
		if (rc != 0)
			break;
		cap = nr + 16;
		free(list);
		list = calloc(cap, sizeof(*list));
		if (list == NULL)
			return -DER_NOMEM;
		nr = cap;
		rc = daos_pool_list_cont(poh, &nr, list, NULL);
	} while (rc == -DER_TRUNC);
	if (rc != 0) {
		free(list);
		return rc;
	}
	*ret_list = list;
	*ret_nr = nr;
	return 0;
}

static int
list_conts(struct cli *cli)
{
	struct daos_cli            *s = cli->data;
	struct daos_pool_cont_info *list;
	struct text_table          *t;
	daos_size_t                 nr, i;
	json_t                     *doc = json_array();
	char                        uuid[37];
	int                         rc = daos_conts_fetch(s->poh, &list, &nr);

	if (rc != 0) {
		json_decref(doc);
		return daos_cli_error(cli, "containers of pool", s->pool, rc);
	}
	t = text_table_new(2, (const char *[]){"Label", "UUID"});
	for (i = 0; i < nr; i++) {
		uuid_text(list[i].pci_uuid, uuid);
		text_table_row(t, (const char *[]){list[i].pci_label, uuid});
		json_array_append_new(doc, json_pack("{s:s, s:s}", "uuid", uuid, "label", list[i].pci_label));
	}
	free(list);
	if (!cli->json && nr == 0)
		printf("No containers.\n");
	else if (!cli->json) {
		printf("Containers in pool %s:\n", s->pool);
		text_table_print(t, stdout);
	}
	text_table_free(t);
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

int
daos_pool_run_list_cont(struct cli *cli)
{
	int rc = daos_cli_open(cli, WANT_POOL, DAOS_PC_RO, 0);

	if (rc == CLI_OK)
		rc = list_conts(cli);
	daos_cli_close(cli);
	return rc;
}

static int
run_attr(struct cli *cli)
{
	static const struct attr_ops ops = {daos_pool_list_attr, daos_pool_get_attr, daos_pool_set_attr, daos_pool_del_attr};
	enum attr_verb               verb = cli->path[cli->depth - 1]->data;
	struct daos_cli             *s = cli->data;
	int rc = daos_cli_open(cli, WANT_POOL, verb == ATTR_SET || verb == ATTR_DEL ? DAOS_PC_RW : DAOS_PC_RO, 0);

	if (rc == CLI_OK)
		rc = attr_run(cli, verb, &ops, s->poh, "pool", s->pool);
	daos_cli_close(cli);
	return rc;
}

/* ---- daos system query ---- */

json_t *
daos_system_json(const struct daos_sys_info *info)
{
	json_t *uris = json_array(), *ms_uris = json_array();

	for (uint32_t i = 0; i < info->dsi_nr_ranks; i++) {
		json_t *uri = json_pack("{s:i, s:s}", "rank", info->dsi_ranks[i].dru_rank, "uri", info->dsi_ranks[i].dru_uri);

		for (uint32_t k = 0; k < info->dsi_nr_ms_ranks; k++)
			if (info->dsi_ms_ranks[k] == info->dsi_ranks[i].dru_rank)
				json_array_append(ms_uris, uri);
		json_array_append_new(uris, uri);
	}
	return json_pack("{s:s, s:s, s:s, s:o, s:o}", "system_name", info->dsi_system_name, "fabric_provider",
			 info->dsi_fabric_provider, "agent_path", info->dsi_agent_path, "rank_uris", uris, "access_point_rank_uris",
			 ms_uris);
}

static int
run_system(struct cli *cli)
{
	struct daos_sys_info *info;
	json_t               *doc;
	uint32_t              i;
	int                   rc = daos_init();

	if (rc == 0) {
		rc = daos_mgmt_get_sys_info(cli_get(cli, "sys-name"), &info);
		if (rc != 0)
			daos_fini();
	}
	if (rc != 0)
		return daos_cli_error(cli, "query of the system", "", rc);
	if (!cli->json) {
		printf("connected to DAOS system:\n\tname: %s\n\tfabric provider: %s\n\tagent socket: %s\n\nengines:\n",
		       info->dsi_system_name, info->dsi_fabric_provider, info->dsi_agent_path);
		for (i = 0; i < info->dsi_nr_ranks; i++)
			printf("  rank %u: %s\n", info->dsi_ranks[i].dru_rank, info->dsi_ranks[i].dru_uri);
	}
	doc = daos_system_json(info);
	daos_mgmt_put_sys_info(info);
	daos_fini();
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

static const struct cli_opt query_opts[] = {
	{"show-enabled", 'e', CLI_FLAG, NULL, "list enabled ranks"},
	{"health-only", 't', CLI_FLAG, NULL, "show only health, without space usage"},
	{"pool", 'p', CLI_VALUE, "POOL", "", .hidden = true},
	{0},
};
static const struct cli_opt pool_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "show more detail"},
	{"pool", 'p', CLI_VALUE, "POOL", "", .hidden = true},
	{0},
};
static const struct cli_opt list_attr_opts[] = {
	{"verbose", 'V', CLI_FLAG, NULL, "also show the values"},
	{"pool", 'p', CLI_VALUE, "POOL", "", .hidden = true},
	{0},
};

static const struct cli_opt target_opts[] = {
	{"rank", 0, CLI_VALUE, "RANK", "rank to query", .required = true},
	{"target-idx", 0, CLI_VALUE, "LIST", "targets to query (default: all)"},
	{"pool", 'p', CLI_VALUE, "POOL", "", .hidden = true},
	{0},
};
static const struct cli_opt autotest_opts[] = {
	{"skip-big", 'S', CLI_FLAG, NULL, "skip the steps with large values"},
	{"deadline-limit", 'D', CLI_VALUE, "SECONDS", "maximum number of seconds that each step writes (default 10)"},
	{"pool", 'p', CLI_VALUE, "POOL", "", .hidden = true},
	{0},
};

static const struct cli_opt list_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "show more columns"},
	{"no-query", 'n', CLI_FLAG, NULL, "list only the names, without querying the pools"},
	{0},
};

const struct cli_cmd daos_pool_cmds[] = {
	{"list", "ls", "List the pools that you can access", .opts = list_opts, .run = pool_run_list},
	{"query", NULL, "Show the state, health and space usage of a pool", "<pool>", 0, 1, query_opts, .run = run_query},
	{"query-targets", NULL, "Show the state and space usage of a rank's targets", "<pool>", 0, 1, target_opts,
	 .run = pool_run_targets},
	{"autotest", NULL, "Test a pool by writing, reading and removing data", "<pool>", 0, 1, autotest_opts,
	 .run = pool_run_autotest},
	{"list-containers", "list-cont,list-conts", "List the containers of a pool", "<pool>", 0, 1, pool_opts,
	 .run = daos_pool_run_list_cont},
	{"list-attr", "list-attrs,lsattr", "List the names of the pool's attributes", "<pool>", 0, 1, list_attr_opts,
	 .run = run_attr, .data = ATTR_LIST},
	{"get-attr", "getattr", "Print the values of attributes", "<pool> [key[,key...]]", 0, 2, pool_opts, .run = run_attr,
	 .data = ATTR_GET},
	{"set-attr", "setattr", "Set attributes", "<pool> <key:val[,key:val...]>", 1, 2, pool_opts, .run = run_attr,
	 .data = ATTR_SET},
	{"del-attr", "delattr", "Delete attributes", "<pool> <key[,key...]>", 1, 2, pool_opts, .run = run_attr, .data = ATTR_DEL},
	{0},
};
const struct cli_cmd daos_system_cmds[] = {
	{"query", NULL, "Show the ranks and the fabric provider of the system", .run = run_system},
	{0},
};
