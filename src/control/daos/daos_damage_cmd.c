/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos container list-damaged and accept-loss: the files and objects whose data is lost, or waits for excluded ranks. */
#include <daos/dfs_lib_int.h>
#include <daos_changes.h>
#include <daos_damage.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "control/daos/daos_cont_cmd.h"
#include "control/daos/daos_path_text.h"
#include "control/daos/daos_reach.h"
#include "control/daos/daos_table.h"

#define ROW_FORMAT "%-10s %-10s %12s  %-32s %s\n"
#define PARTIAL_TEXT \
	"the list may lack files with corrupt blocks, because a target cannot search all its metadata. `dmg status` " \
	"says what is wrong with it. Read all files to find the others"

static const char *const state_names[] = {
	[DAOS_DAMAGE_NONE] = "unreadable",
	[DAOS_DAMAGE_WAITING] = "waiting",
	[DAOS_DAMAGE_LOST] = "lost",
};
static const char *const part_names[] = {
	[DFS_DAMAGE_SUPERBLOCK] = "superblock", [DFS_DAMAGE_DIRECTORY] = "directory",
	[DFS_DAMAGE_ENTRY] = "entry",           [DFS_DAMAGE_FILE] = "file",
	[DFS_DAMAGE_FILE_SIZE] = "size",
};

struct damage_list {
	struct cli     *cli;
	daos_handle_t   coh;
	json_t         *rows;
	uint64_t        row_nr[ARRAY_NR(state_names)]; /**< by state */
	uint64_t        omitted_nr;                    /**< files of which only the size is in doubt, without --all */
	struct oid_list named;                         /**< affected objects that have a path */
	struct oid_list known;                         /**< affected objects that running targets know */
	bool            is_partial;                    /**< objects with corrupt blocks may be missing */
	struct oid_list lost;                          /**< of daos_cont_list_lost() */
	bool            may_lack_objects;
};

/** @damage->dd_path is NULL for an object without a path. Returns 0 or ENOMEM. */
static int
row_add(struct damage_list *list, const char *type, const struct dfs_damage *damage)
{
	bool        has_size = damage->dd_size != DFS_DAMAGE_SIZE_UNKNOWN;
	const char *state = damage->dd_reverted ? "reverted" : state_names[damage->dd_damage];
	char        oid[48], size[24] = "-", *path;

	snprintf(oid, sizeof(oid), "%" PRIu64 ".%" PRIu64, damage->dd_oid.hi, damage->dd_oid.lo);
	if (list->cli->json) {
		json_t *row = json_pack("{s:s, s:s, s:s, s:o}", "state", state, "type", type, "oid", oid, "size",
					has_size ? json_integer((json_int_t)damage->dd_size) : json_null());

		list->row_nr[damage->dd_damage]++;
		return json_array_append_new(list->rows, row) == 0 && json_path_set(row, "path", damage->dd_path) == 0 ? 0 : ENOMEM;
	}
	path = path_escape(damage->dd_path != NULL ? damage->dd_path : "-", false);
	if (path == NULL)
		return ENOMEM;
	if (list->row_nr[DAOS_DAMAGE_NONE] + list->row_nr[DAOS_DAMAGE_WAITING] + list->row_nr[DAOS_DAMAGE_LOST] == 0)
		printf(ROW_FORMAT, "State", "Type", "Size", "Object", "Path");
	list->row_nr[damage->dd_damage]++;
	if (has_size)
		snprintf(size, sizeof(size), "%" PRIu64, damage->dd_size);
	printf(ROW_FORMAT, state, type, size, oid, path);
	free(path);
	return 0;
}

static int
named_damage_add(const struct dfs_damage *damage, void *arg)
{
	struct damage_list *list = arg;
	daos_obj_id_t       tail;

	if (oid_list_add(damage->dd_oid, &list->named) != 0)
		return ENOMEM;
	if (dfs_oid2tail(damage->dd_oid, &tail) == 0 && oid_list_add(tail, &list->named) != 0)
		return ENOMEM;
	if (damage->dd_part == DFS_DAMAGE_FILE_SIZE && !cli_has(list->cli, "all")) {
		list->omitted_nr++;
		return 0;
	}
	return row_add(list, part_names[damage->dd_part], damage);
}

static int
known_object_add(daos_obj_id_t oid, void *arg)
{
	struct damage_list *list = arg;
	enum daos_damage    state;
	int                 rc = daos_obj_query_damage(list->coh, oid, &state);

	return rc != 0 || (state == DAOS_DAMAGE_NONE && !oid_list_has(&list->lost, oid)) ? rc : oid_list_add(oid, &list->known);
}

/** Adds the affected objects that the walk has not found under a path. */
static int
unnamed_objects_add(struct damage_list *list)
{
	int rc = daos_cont_list_objects(list->coh, DAOS_TX_NONE, known_object_add, list);

	if (rc == 0)
		rc = daos_cont_list_unreadable(list->coh, oid_list_add, &list->known);
	list->is_partial |= rc == -DER_TRUNC;
	if (rc == -DER_TRUNC)
		rc = 0;
	oid_list_sort(&list->named);
	oid_list_sort(&list->known);
	for (size_t i = 0; i < list->known.nr && rc == 0; i++) {
		struct dfs_damage damage = {.dd_oid = list->known.v[i], .dd_size = DFS_DAMAGE_SIZE_UNKNOWN};

		if (oid_list_has(&list->named, damage.dd_oid))
			continue;
		rc = daos_obj_query_damage(list->coh, damage.dd_oid, &damage.dd_damage);
		if (oid_list_has(&list->lost, damage.dd_oid))
			damage.dd_damage = DAOS_DAMAGE_LOST;
		if (rc == 0 && row_add(list, "object", &damage) != 0)
			rc = -DER_NOMEM;
	}
	return rc;
}

/** A rank that is down but not excluded has no effect on the pool map, and requests to it would wait. Returns an exit code. */
static int
dead_ranks_refuse(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	json_t          *ranks = json_object();
	int              err = reach_add(s->poh, ranks), rc = CLI_OK;
	const char      *dead = json_string_value(json_object_get(ranks, "dead_ranks"));

	if (err != 0)
		rc = daos_cli_error(cli, "query of pool", s->pool, err);
	else if (dead != NULL && dead[0] != '\0')
		rc = cli_fail(cli, CLI_FAILED, -DER_AGAIN,
			      "ranks %s are down, but pool %s has not excluded them, so the list would be incomplete. Try again in "
			      "half a minute. If they are still not excluded, restart them or run `dmg pool exclude --force`",
			      dead, s->pool);
	json_decref(ranks);
	return rc;
}

static void
summary_print(const struct damage_list *list, bool is_posix, bool is_unclean)
{
	printf("%" PRIu64 " lost, %" PRIu64 " waiting for excluded ranks, %" PRIu64 " unreadable\n", list->row_nr[DAOS_DAMAGE_LOST],
	       list->row_nr[DAOS_DAMAGE_WAITING], list->row_nr[DAOS_DAMAGE_NONE]);
	if (list->omitted_nr > 0)
		printf("%" PRIu64 " more files have all their known bytes, but may not open because their size is in doubt. "
		       "--all lists them, and `dfuse -o salvage` reads them\n",
		       list->omitted_nr);
	if (is_unclean && !is_posix)
		printf("Objects that were stored only on failed ranks are missing from this list\n");
	if (list->may_lack_objects)
		printf("Reads of missing keys fail until you run `daos container accept-loss`\n");
}

static int
damage_list_run(struct cli *cli, struct damage_list *list)
{
	struct daos_cli       *s = cli->data;
	struct daos_prop_entry layout = {.dpe_type = DAOS_PROP_CO_LAYOUT_TYPE};
	int                    err = daos_cont_query(s->coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &layout}, NULL);
	bool                   is_posix = layout.dpe_val == DAOS_PROP_CO_LAYOUT_POSIX, is_unclean = false;

	if (err != 0)
		return daos_cli_error(cli, "query of container", s->cont, err);
	err = is_posix ? dfs_list_damaged(s->poh, s->coh, named_damage_add, list) : 0;
	list->is_partial = err == EMSGSIZE;
	if (err != 0 && !list->is_partial)
		return daos_cli_errno(cli, "files of container", s->cont, err);
	err = is_posix ? 0 : daos_cont_list_lost(s->coh, oid_list_add, &list->lost, &list->may_lack_objects);
	oid_list_sort(&list->lost);
	if (err == 0)
		err = unnamed_objects_add(list);
	if (err == 0 && !cli->json && !list->may_lack_objects)
		err = table_may_lack_objects(s->coh, &is_unclean);
	if (err != 0)
		return daos_cli_error(cli, "objects of container", s->cont, err);
	if (!cli->json)
		summary_print(list, is_posix, list->may_lack_objects || is_unclean);
	if (fflush(stdout) != 0 || ferror(stdout))
		return cli_fail(cli, CLI_FAILED, -DER_IO, "the list could not be written completely: %m");
	return daos_cli_verdict(cli,
				json_pack("{s:O, s:I, s:I, s:I, s:I}", "damaged", list->rows, "lost",
					  (json_int_t)list->row_nr[DAOS_DAMAGE_LOST], "waiting",
					  (json_int_t)list->row_nr[DAOS_DAMAGE_WAITING], "unreadable",
					  (json_int_t)list->row_nr[DAOS_DAMAGE_NONE], "omitted", (json_int_t)list->omitted_nr),
				list->is_partial ? PARTIAL_TEXT : NULL);
}

int
cont_run_list_damaged(struct cli *cli)
{
	struct daos_cli   *s = cli->data;
	struct damage_list list = {.cli = cli, .rows = json_array()};
	int                rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_RO | DAOS_COO_FORCE);

	list.coh = s->coh;
	if (rc == CLI_OK)
		rc = dead_ranks_refuse(cli);
	if (rc == CLI_OK)
		rc = damage_list_run(cli, &list);
	json_decref(list.rows);
	free(list.named.v);
	free(list.known.v);
	free(list.lost.v);
	daos_cli_close(cli);
	return rc;
}

static const char *
settle_advice(daos_handle_t coh, int err)
{
	enum daos_damage damage = DAOS_DAMAGE_NONE;

	if (daos_cont_query_damage(coh, &damage) == 0 && damage != DAOS_DAMAGE_NONE)
		return "An administrator must first bring the excluded ranks back, or run `dmg pool accept-loss`";
	if (err == EROFS)
		return "A follower's copy must be created again, and a bucket with object lock needs the right to set its ACL";
	if (err == ENOSPC)
		return "That needs free space, and room for one more snapshot";
	return "Repair what `daos container list-damaged` names, with `daos filesystem fix-sb` or `check`";
}

/** From the acceptance on, removals free old files again. So no file may keep a name that its other entries do not count. */
static int
names_settle(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	daos_handle_t    coh;
	bool             is_open;
	int              err = dfs_loss_is_open(s->coh, DAOS_EPOCH_MAX, &is_open);

	if (err == 0 && is_open && daos_cont_open(s->poh, s->cont, DAOS_COO_RW | DAOS_COO_FORCE, &coh, NULL, NULL) == 0) {
		err = dfs_settle_names(s->poh, coh, DFS_SETTLE_ORIGINAL, stderr);
		(void)daos_cont_close(coh, NULL);
	} else if (err == 0 && is_open) { /* A follower's copy opens only for reading. */
		err = dfs_settle_names(s->poh, s->coh, DFS_SETTLE_NOTHING, stderr);
	}
	if (err == 0)
		return CLI_OK;
	return cli_fail(cli, CLI_FAILED, daos_errno2der(err),
			"container %s shows its old copies, but has not accepted the loss: its names cannot be checked or repaired "
			"(%s). %s. The option --skip-names accepts the loss anyway, and a removal can then empty a moved file",
			s->cont, strerror(err), settle_advice(s->coh, err));
}

static int
loss_accept(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	bool             only_old = cli_has(cli, "old-copies");
	enum daos_damage damage;
	int              err;

	if (!cli_has(cli, "force"))
		return cli_fail(
			cli, CLI_FAILED, -DER_NO_PERM,
			"nothing was changed. With --force, %solder data counts as current. That cannot be undone, so first "
			"restore what `daos container list-damaged` names",
			only_old ? ""
				 : "lost ranges read as zeros, files end where their remaining data ends, lost keys are absent, "
				   "and ");
	err = daos_cont_accept_loss(s->coh, true);
	if (err == 0 && !only_old) {
		int rc = cli_has(cli, "skip-names") ? CLI_OK : names_settle(cli);

		if (rc != CLI_OK)
			return rc;
		err = daos_cont_accept_loss(s->coh, false);
	}
	if (err == 0)
		err = daos_cont_query_damage(s->coh, &damage);
	if (err != 0)
		return daos_cli_error(cli, "container", s->cont, err);
	if (damage == DAOS_DAMAGE_LOST)
		return cli_fail(
			cli, CLI_FAILED, -DER_DATA_LOSS,
			"container %s has accepted only earlier losses; an administrator must first run `dmg pool accept-loss %s`",
			s->cont, s->pool);
	if (!cli->json)
		printf("Container %s continues with %s\n", s->cont, only_old ? "its old copies" : "its remaining data");
	return daos_cli_verdict(cli, json_object(), NULL);
}

int
cont_run_accept_loss(struct cli *cli)
{
	int rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, DAOS_COO_RO | DAOS_COO_FORCE);

	if (rc == CLI_OK)
		rc = loss_accept(cli);
	daos_cli_close(cli);
	return rc;
}
