/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * dmg system exclude, clear-exclude, drain, reintegrate, remove, rebuild, self-heal, cleanup: ranks of the system, in all pools.
 */
#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/dmg/dmg.h"

/** {"ranks", "hosts"}: one of them has to be given. NULL: said what is wrong, with @ret_rc. */
static json_t *
named_ranks(struct cli *cli, int *ret_rc)
{
	bool    ranks = cli_has(cli, "ranks"), hosts = cli_has(cli, "rank-hosts");
	json_t *req = json_object();

	if (ranks && hosts)
		*ret_rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "--ranks and --rank-hosts options cannot be set together");
	else if (!ranks && !hosts)
		*ret_rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "no ranks or hosts specified: give --ranks or --rank-hosts");
	else
		*ret_rc = dmg_put_selection(cli, req);
	if (*ret_rc == CLI_OK)
		return req;
	json_decref(req);
	return NULL;
}

/** "1,3" of results' "rank", of those that failed (@errored) or of all; free(). @ret_nr may be NULL */
static char *
ranks_of(const json_t *results, bool errored, size_t *ret_nr)
{
	json_t *ranks = json_array(), *r;
	char   *text;
	size_t  i;

	json_array_foreach(results, i, r)
		if (!errored || json_is_true(json_object_get(r, "errored")))
			json_array_append(ranks, json_object_get(r, "rank"));
	text = jranks(ranks);
	if (ret_nr != NULL)
		*ret_nr = json_array_size(ranks);
	json_decref(ranks);
	return text;
}

/* ---- exclude, clear-exclude ---- */

int
dmg_run_system_exclude(struct cli *cli)
{
	json_t *req, *resp;
	char   *ranks;
	int     rc = CLI_OK;

	req = named_ranks(cli, &rc);
	if (req == NULL)
		return rc;
	json_object_set_new(req, "clear", json_boolean(cli->path[cli->depth - 1]->data != 0));
	json_object_set_new(req, "force", json_boolean(cli_has(cli, "force")));
	rc = dmg_ms(cli, "system/exclude", req, &resp);
	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	ranks = ranks_of(json_object_get(resp, "results"), false, NULL);
	printf("updated ranks: %s\n", ranks != NULL ? ranks : "");
	for (size_t i = 0; i < json_array_size(json_object_get(resp, "warnings")); i++)
		fprintf(stderr, "WARNING: %s\n", json_string_value(json_array_get(json_object_get(resp, "warnings"), i)));
	free(ranks);
	json_decref(resp);
	return CLI_OK;
}

/* ---- drain, reintegrate ---- */

/** One row for all ranks of the pool with the same outcome. */
static void
add_rows(struct text_table *t, const char *pool, const json_t *results)
{
	json_t     *by_reason = json_object(), *r, *ranks;
	const char *reason;
	size_t      i;

	json_array_foreach(results, i, r) {
		reason = json_is_true(json_object_get(r, "errored")) ? jstr(r, "msg") : "-";
		if (json_object_get(by_reason, reason) == NULL)
			json_object_set_new(by_reason, reason, json_array());
		json_array_append(json_object_get(by_reason, reason), json_object_get(r, "rank"));
	}
	json_object_foreach(by_reason, reason, ranks) {
		char *text = jranks(ranks);

		text_table_row(t,
			       (const char *[]){pool, text != NULL ? text : "", strcmp(reason, "-") == 0 ? "OK" : "FAIL", reason});
		free(text);
	}
	json_decref(by_reason);
}

/** Says which failed; the exit code. */
static int
drain_errors(struct cli *cli, const json_t *responses)
{
	json_t *resp;
	char    errors[2048] = "";
	size_t  i, len = 0;

	json_array_foreach(responses, i, resp) {
		size_t nr;
		char  *ranks = ranks_of(json_object_get(resp, "results"), true, &nr);

		if (nr > 0 && len < sizeof(errors))
			len += (size_t)snprintf(errors + len, sizeof(errors) - len, "%srank%s %s failed on pool %s",
						len > 0 ? ", " : "", nr > 1 ? "s" : "", ranks, jstr(resp, "id"));
		free(ranks);
	}
	if (len == 0)
		return CLI_OK;
	return cli->json ? CLI_FAILED
			 : cli_fail(cli, CLI_FAILED, -DER_MISC, "system %s failed: %s", cli->path[cli->depth - 1]->name, errors);
}

int
dmg_run_system_drain(struct cli *cli)
{
	struct text_table *t;
	json_t            *req, *resp, *responses, *one;
	size_t             i;
	int                rc = CLI_OK, wait_rc = CLI_OK;

	req = named_ranks(cli, &rc);
	if (req == NULL)
		return rc;
	json_object_set_new(req, "reint", json_boolean(cli->path[cli->depth - 1]->data != 0));
	rc = dmg_ms(cli, "system/drain", req, &resp);
	if (rc != 0)
		return rc;
	responses = json_object_get(resp, "responses");
	if (!cli->json) {
		t = text_table_new(4, (const char *[]){"Pool", "Ranks", "Result", "Reason"});
		json_array_foreach(responses, i, one)
			add_rows(t, jstr(one, "id"), json_object_get(one, "results"));
		text_table_print(t, stdout);
		text_table_free(t);
	}
	rc = drain_errors(cli, responses);
	json_array_foreach(responses, i, one)
		if (rc == CLI_OK && wait_rc == CLI_OK && cli_has(cli, "wait"))
			wait_rc = dmg_wait(cli, jstr(one, "id"));
	/* A wait that failed has printed the one document. */
	if (wait_rc != CLI_OK || dmg_json_done(cli, resp) < 0)
		json_decref(resp);
	return rc != CLI_OK ? rc : wait_rc;
}

/* ---- remove ---- */

int
dmg_run_system_remove(struct cli *cli)
{
	int     rc = CLI_OK;
	json_t *req = named_ranks(cli, &rc), *resp;

	if (req == NULL)
		return rc;
	json_object_set_new(req, "force", json_boolean(cli_has(cli, "force")));
	rc = dmg_ms(cli, "system/remove", req, &resp);
	if (rc == CLI_OK && json_object_get(resp, "keys_pending") != NULL) /* Only a request by ranks waits for the keys. */
		json_object_set(resp, "waits_for", json_object_get(resp, "keys_pending"));
	if (rc == CLI_OK)
		rc = dmg_await_steps(cli, "system/remove",
				     json_pack("{s:s, s:b}", "ranks", jstr(resp, "ranks"), "force", cli_has(cli, "force")), &resp);
	if (rc != CLI_OK || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("Removed ranks: %s\n", jstr(resp, "ranks"));
	if (json_object_get(resp, "keys_pending") != NULL || json_object_get(resp, "keys_exposed") != NULL)
		puts("Keys of a removed host still work; `dmg status` says why, and what to do.");
	json_decref(resp);
	return CLI_OK;
}

/* ---- rebuild ---- */

/** "- Errors:      2 pools (a, b)", if there are any. */
static void
print_pools(const char *what, const json_t *ids, bool verbose)
{
	size_t  nr = json_array_size(ids), i;
	json_t *id;

	if (nr == 0)
		return;
	printf("- %-34s %zu pool%s", what, nr, nr > 1 ? "s" : "");
	json_array_foreach(ids, i, id)
		if (verbose)
			printf("%s%s", i == 0 ? " (" : ", ", json_string_value(id));
	puts(verbose ? ")" : "");
}

static int
rebuild_done(struct cli *cli, const json_t *results, const char *name)
{
	json_t *ok = json_array(), *bad = json_array(), *r;
	size_t  nr = json_array_size(results), i;
	int     rc = CLI_OK;

	json_array_foreach(results, i, r)
		json_array_append(json_is_true(json_object_get(r, "errored")) ? bad : ok, json_object_get(r, "id"));
	if (!cli->json && nr == 0) {
		puts("No pools in system.");
	} else if (!cli->json) {
		printf("System-rebuild %s requested for %zu pool%s\n", name, nr, nr > 1 ? "s" : "");
		print_pools("Successfully requested:", ok, cli_has(cli, "verbose"));
		print_pools("Errors:", bad, cli_has(cli, "verbose"));
	}
	if (!cli->json && json_array_size(bad) == 0)
		puts("Command completed successfully.");
	json_array_foreach(results, i, r)
		if (json_is_true(json_object_get(r, "errored")))
			rc = cli->json ? CLI_FAILED
				       : cli_fail(cli, CLI_FAILED, -DER_MISC, "pool-rebuild %s failed on pool %s: %s", name,
						  jstr(r, "id"), jstr(r, "msg"));
	json_decref(ok);
	json_decref(bad);
	return rc;
}

static int
run_rebuild(struct cli *cli)
{
	const struct cli_cmd *cmd = cli->path[cli->depth - 1];
	json_t               *resp, *results;
	int                   rc = dmg_ms(cli, "system/rebuild", json_pack("{s:i}", "op_code", (int)cmd->data), &resp);

	if (rc != 0)
		return rc;
	results = json_incref(json_object_get(resp, "results"));
	if (dmg_json_done(cli, resp) < 0)
		json_decref(resp);
	rc = rebuild_done(cli, results, cmd->name);
	json_decref(results);
	return rc;
}

static const struct cli_opt start_opts[] = {{"verbose", 'v', CLI_FLAG, NULL, "list the affected pools"}, {0}};
static const struct cli_opt stop_opts[] = {
	{"verbose", 'v', CLI_FLAG, NULL, "list the affected pools"},
	{"force", 'f', CLI_FLAG, NULL, "", .hidden = true},
	{0},
};

const struct cli_cmd dmg_system_rebuild_cmds[] = {
	{"start", NULL, "Start rebuilding the data of failed ranks now, in all pools", .opts = start_opts, .run = run_rebuild,
	 .data = 1},
	{"stop", NULL, "Stop the rebuild in all pools until it is started again", .opts = stop_opts, .run = run_rebuild, .data = 2},
	{0},
};

/* ---- self-heal ---- */

static int
run_eval(struct cli *cli)
{
	json_t *resp;
	int     rc = dmg_ms(cli, "system/self-heal-eval", json_object(), &resp);

	if (rc != 0 || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("System self-heal eval request succeeded\n");
	json_decref(resp);
	return CLI_OK;
}

const struct cli_cmd dmg_system_heal_cmds[] = {
	{"eval", NULL, "Apply the current self_heal policy to ranks that have already failed", .run = run_eval},
	{0},
};

/* ---- cleanup ---- */

int
dmg_run_system_cleanup(struct cli *cli)
{
	struct text_table *t;
	json_t            *resp, *results, *r;
	size_t             i;
	uint64_t           count = 0;
	int                failed = 0, rc = dmg_ms(cli, "system/cleanup", json_pack("{s:s}", "machine", cli_arg(cli, 0)), &resp);

	if (rc != 0)
		return rc;
	results = json_incref(json_object_get(resp, "results"));
	t = text_table_new(2, (const char *[]){"Pool", "Handles Revoked"});
	json_array_foreach(results, i, r) {
		char nr[32];

		snprintf(nr, sizeof(nr), "%u", (unsigned)jint(r, "count"));
		text_table_row(t, (const char *[]){jstr(r, "pool_id"), nr});
		failed += jint(r, "status") != 0;
		count += jint(r, "count");
	}
	if (dmg_json_done(cli, resp) < 0) {
		json_decref(resp);
		if (count == 0 && failed == 0)
			puts("No handles cleaned up");
		else if (cli_has(cli, "verbose"))
			text_table_print(t, stdout);
		else if (failed == 0)
			puts("System Cleanup Success");
	}
	text_table_free(t);
	json_array_foreach(results, i, r)
		if (jint(r, "status") != 0)
			rc = cli->json ? CLI_FAILED
				       : cli_fail(cli, CLI_FAILED, (int)jint(r, "status"), "system cleanup failed: %s",
						  jstr(r, "msg"));
	json_decref(results);
	return rc;
}
