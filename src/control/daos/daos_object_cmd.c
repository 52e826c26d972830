/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos object query and undo: where an object's shards are, and restoring an object. */
#include <daos/object.h>
#include <stdlib.h>
#include <string.h>

#include "control/common/ctl_json.h"
#include "control/daos/daos_undo_cmd.h"

int
daos_cli_oid(struct cli *cli, const char *text, daos_obj_id_t *oid)
{
	char *end;

	if (text != NULL) {
		oid->hi = strtoull(text, &end, 0);
		if (end != text && *end == '.') {
			const char *lo = end + 1;

			oid->lo = strtoull(lo, &end, 0);
			if (end != lo && *end == '\0')
				return CLI_OK;
		}
	}
	return cli_fail(cli, CLI_USAGE, -DER_INVAL, "'%s' is not a valid object ID: expected two numbers, HI.LO", text ? text : "");
}

static int
print_layout(struct cli *cli, daos_obj_id_t oid, const struct daos_obj_layout *layout)
{
	json_t  *shards = json_array();
	char     class[16] = "?", text[64];
	uint32_t i, k;
	int      rc;

	daos_oclass_id2name(layout->ol_class, class);
	snprintf(text, sizeof(text), "%llu.%llu", (unsigned long long)oid.hi, (unsigned long long)oid.lo);
	for (i = 0; i < layout->ol_nr; i++) {
		json_t *replicas = json_array();

		for (k = 0; k < layout->ol_shards[i]->os_replica_nr; k++)
			json_array_append_new(replicas, json_pack("{s:i, s:i}", "rank", (int)layout->ol_shards[i]->os_shard_loc[k].sd_rank,
								  "target", (int)layout->ol_shards[i]->os_shard_loc[k].sd_tgt_idx));
		json_array_append_new(shards, ctl_json_is_legacy() ? replicas : json_pack("{s:o}", "replicas", replicas));
	}
	if (!cli->json) {
		printf("oid: %s ver %u grp_nr: %u class: %s\n", text, layout->ol_ver, layout->ol_nr, class);
		for (i = 0; i < layout->ol_nr; i++) {
			printf("grp: %u\n", i);
			for (k = 0; k < layout->ol_shards[i]->os_replica_nr; k++)
				printf("replica %u: rank %u target %u\n", k, layout->ol_shards[i]->os_shard_loc[k].sd_rank,
				       layout->ol_shards[i]->os_shard_loc[k].sd_tgt_idx);
		}
	}
	rc = daos_cli_json(cli, json_pack("{s:s, s:i, s:i, s:s, s:o}", "oid", text, "version", (int)layout->ol_ver, "map_version",
					  (int)layout->ol_ver, "class", class, "shards", shards));
	return rc < 0 ? CLI_OK : rc;
}

static int
run_query(struct cli *cli)
{
	struct daos_cli        *s = cli->data;
	struct daos_obj_layout *layout;
	daos_obj_id_t           oid;
	int                     err, rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_RO);

	if (rc == CLI_OK)
		rc = daos_cli_oid(
			cli, cli_has(cli, "oid") ? cli_get(cli, "oid") : cli_arg(cli, s->arg_first),
			&oid);
	if (rc == CLI_OK) {
		err = daos_obj_layout_get(s->coh, oid, &layout);
		rc = err ? daos_cli_error(cli, "object", "", err) : print_layout(cli, oid, layout);
		if (err == 0)
			daos_obj_layout_free(layout);
	}
	daos_cli_close(cli);
	return rc;
}

/** The objects of a file system refer to each other, so restoring one alone would damage it. */
static int
refuse_file_system(struct cli *cli)
{
	struct daos_cli       *s = cli->data;
	struct daos_prop_entry type = {.dpe_type = DAOS_PROP_CO_LAYOUT_TYPE};
	int                    rc = daos_cont_query(s->coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &type}, NULL);

	if (rc != 0)
		return daos_cli_error(cli, "container", s->cont, rc);
	if (type.dpe_val == DAOS_PROP_CO_LAYOUT_POSIX)
		return cli_fail(cli, CLI_FAILED, -DER_INVAL, "container %s is a file system; use `daos filesystem undo`", s->cont);
	return CLI_OK;
}

static int
run_undo(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	daos_obj_id_t    oid;
	int              rc;

	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, cli_has(cli, "dry-run") ? DAOS_COO_RO : DAOS_COO_RW);
	if (rc == CLI_OK && cli_has(cli, "oid") && cli_arg(cli, s->arg_first) != NULL)
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "name the object either as an argument or with --oid, not both");
	if (rc == CLI_OK)
		rc = daos_cli_oid(cli, cli_get(cli, "oid") ?: cli_arg(cli, s->arg_first), &oid);
	if (rc == CLI_OK)
		rc = refuse_file_system(cli);
	if (rc == CLI_OK)
		rc = undo_run_object(cli, oid, NULL);
	daos_cli_close(cli);
	return rc;
}

static const struct cli_opt undo_opts[] = {UNDO_OPTS, {"oid", 'i', CLI_VALUE, "HI.LO", "object ID"}, POOL_CONT_OPTS, {0}};
static const struct cli_opt opts[] = {{"oid", 'i', CLI_VALUE, "HI.LO", "object ID"}, POOL_CONT_OPTS, {0}};

const struct cli_cmd daos_object_cmds[] = {
	{"query", NULL, "Show the placement of an object's shards", "<pool> <container> <HI.LO>", 0, 3, opts, .run = run_query},
	{"undo", NULL, "Restore an array or another object as it was at a time or in a snapshot", "<pool> <container> <HI.LO>", 0,
	 3, undo_opts, .run = run_undo},
	{0},
};
