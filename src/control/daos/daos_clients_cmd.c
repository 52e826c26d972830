/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos filesystem clients: lists the sessions of a container, and evicts one. Snapshots name the stalled ones. */
#include <daos_fs_session.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "base/util.h"
#include "cli/cli_text.h"
#include "control/daos/daos_fs_cmd.h"
#include "dfs/session/dfs_stalled.h"

#define ID_DIGITS 16
#define SHOWN_NR  3 /* locked files in the table; the JSON has all */

static const char *const status_names[] = {"active", "silent", "fenced"};

/** A client chooses the name of its program, so that may contain any bytes. */
static json_t *
text_clean(const char *given)
{
	char    text[256];
	json_t *clean;

	snprintf(text, sizeof(text), "%s", given);
	for (char *at = text; *at != '\0'; at++)
		if ((unsigned char)*at < ' ')
			*at = '?';
	clean = json_string(text);
	for (char *at = text; *at != '\0' && clean == NULL; at++)
		if ((unsigned char)*at > '~')
			*at = '?';
	return clean != NULL ? clean : json_string(text);
}

static int
client_add(void *clients, const dfs_client_t *client)
{
	json_t *locked = json_array(), *row;

	for (uint32_t i = 0; i < client->dc_locked_nr; i++)
		json_array_append_new(locked, json_integer((json_int_t)client->dc_locked[i]));
	row = json_pack("{s:o, s:o, s:o, s:I, s:o, s:s, s:I, s:I, s:o, s:I}", "id", json_sprintf("%016" PRIx64, client->dc_id),
			"host", text_clean(client->dc_host), "user", text_clean(client->dc_user), "pid", (json_int_t)client->dc_pid,
			"program", text_clean(client->dc_program), "state", status_names[client->dc_state], "silent_seconds",
			(json_int_t)client->dc_silent_s, "open_files", (json_int_t)client->dc_open_nr, "locked_inodes", locked,
			"waiting", (json_int_t)client->dc_waiting_nr);
	return json_array_append_new(clients, row) == 0 ? 0 : ENOMEM;
}

static int
stalled_warn(void *clients, const dfs_client_t *client, const char *text)
{
	fprintf(stderr, "Warning: %s\n", text);
	return client == NULL ? 0 : client_add(clients, client);
}

json_t *
fs_warn_of_stalled(daos_handle_t coh)
{
	json_t *clients = json_array();

	stalled_each(coh, stalled_warn, clients);
	if (json_array_size(clients) > 0)
		return clients;
	json_decref(clients);
	return NULL;
}

static const char *
cell_of(const json_t *value, char *buf, size_t bytes)
{
	size_t len = 0;

	if (json_is_string(value))
		return json_string_value(value);
	if (json_is_integer(value))
		snprintf(buf, bytes, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
	else
		snprintf(buf, bytes, "none");
	for (size_t i = 0; i < MIN_OF(json_array_size(value), (size_t)SHOWN_NR); i++)
		len += (size_t)snprintf(buf + len, bytes - len, "%s%" JSON_INTEGER_FORMAT, i == 0 ? "" : ",",
					json_integer_value(json_array_get(value, i)));
	if (json_array_size(value) > SHOWN_NR)
		snprintf(buf + len, bytes - len, " and %zu more", json_array_size(value) - SHOWN_NR);
	return buf;
}

static void
table_print(const json_t *clients)
{
	static const char *const titles[] = {"ID", "Host", "User", "PID", "Program", "State", "Open", "Waiting", "Locked Inodes"};
	static const char *const keys[] = {"id",    "host",       "user",    "pid",          "program",
					   "state", "open_files", "waiting", "locked_inodes"};
	struct text_table       *table = text_table_new(ARRAY_NR(titles), titles);
	const char              *cells[ARRAY_NR(keys)];
	char                     bufs[ARRAY_NR(keys)][32 * (SHOWN_NR + 1)];

	for (size_t i = 0; i < json_array_size(clients); i++) {
		for (size_t k = 0; k < ARRAY_NR(keys); k++)
			cells[k] = cell_of(json_object_get(json_array_get(clients, i), keys[k]), bufs[k], sizeof(bufs[k]));
		text_table_row(table, cells);
	}
	text_table_print(table, stdout);
	text_table_free(table);
}

static int
clients_fail(struct cli *cli, int err)
{
	const struct daos_cli *s = cli->data;
	const char            *advice = "run `dmg status` to find the cause";

	if (err == ENOENT)
		advice = "there is no such client; list them without --evict";
	else if (err == EPERM)
		advice = "listing needs the right to read; only a client's own user and the container's owner may evict it";
	else if (err == ENOTSUP)
		advice = "the servers run an earlier release; upgrade them";
	return cli_fail(cli, CLI_FAILED, daos_errno2der(err), "clients of container %s: %s: %s", s->cont, strerror(err), advice);
}

static int
client_evict(struct cli *cli, const char *id)
{
	const struct daos_cli *s = cli->data;
	int                    err = dfs_client_evict(s->coh, strtoull(id, NULL, 16));

	if (err != 0)
		return clients_fail(cli, err);
	if (!cli->json)
		fprintf(cli->out, "Client %s has lost its locks\n", id);
	return daos_cli_done(cli);
}

static int
clients_print(struct cli *cli)
{
	const struct daos_cli *s = cli->data;
	json_t                *clients = json_array();
	int                    rc = dfs_clients_list(s->coh, client_add, clients);

	if (rc != 0) {
		json_decref(clients);
		return clients_fail(cli, rc);
	}
	if (!cli->json && json_array_size(clients) == 0)
		fprintf(cli->out, "Container %s has no clients with a session\n", s->cont);
	else if (!cli->json)
		table_print(clients);
	rc = daos_cli_json(cli, json_pack("{s:o}", "clients", clients));
	return rc < 0 ? CLI_OK : rc;
}

int
fs_run_clients(struct cli *cli)
{
	const char *id = cli_get(cli, "evict");
	int         rc;

	if (id != NULL && (strspn(id, "0123456789abcdefABCDEF") != ID_DIGITS || id[ID_DIGITS] != '\0'))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--evict '%s': an ID has 16 hexadecimal digits; list them without --evict", id);
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_RO);
	if (rc == CLI_OK)
		rc = id != NULL ? client_evict(cli, id) : clients_print(cli);
	daos_cli_close(cli);
	return rc;
}
