/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the command groups of dmg share. */
#pragma once

#include <jansson.h>

#include "cli/cli.h"
#include "control/common/ctl_http.h"

struct dmg {
	struct ctl_client_config *config;
	struct ctl_http          *http;
};

extern const struct cli_cmd dmg_storage_cmds[], dmg_network_cmds[], dmg_system_cmds[], dmg_pool_cmds[], dmg_server_cmds[],
	dmg_container_cmds[], dmg_check_cmds[], dmg_config_cmds[], dmg_support_cmds[], dmg_telemetry_cmds[], dmg_fault_cmds[],
	dmg_console_cmds[], dmg_key_cmds[], dmg_token_cmds[];

/* dmg_status.c */
extern const struct cli_opt dmg_status_opts[];
int dmg_run_status(struct cli *cli);

/* dmg_system_ranks.c */
extern const struct cli_cmd dmg_system_rebuild_cmds[], dmg_system_heal_cmds[];
int dmg_run_system_exclude(struct cli *cli);
int dmg_run_system_drain(struct cli *cli);
int dmg_run_system_remove(struct cli *cli);
int dmg_run_system_cleanup(struct cli *cli);

/* dmg_replicas.c */
int dmg_run_set_replicas(struct cli *cli);
/** Lets calls fall back to the hosts that had the system database at the last call. */
void dmg_use_host_cache(struct dmg *dmg);
/** Has the system trust the removed hosts of --host-list again. After a failure, requests to such a host are still refused. */
void dmg_readmit_hosts(struct cli *cli);

/**
 * Repeats @request, which it takes, until "waits_for" of *@response is empty. Each answer replaces *@response, and a failure frees
 * it. Returns an exit code.
 */
int dmg_await_steps(struct cli *cli, const char *method, json_t *request, json_t **response);

/** Until the pool's data has been copied, showing how far it is; with -j silently. An exit code. */
int dmg_wait(struct cli *cli, const char *id);
#define DMG_WAIT_OPT \
	{ \
		"wait", 'w', CLI_FLAG, NULL, "wait until the rebuild finishes; Ctrl-C stops waiting, but not the rebuild" \
	}

/** As dmg_ms(), without a word about errors: a negative DER code. */
int dmg_ms_quiet(struct cli *cli, const char *method, json_t *request, json_t **ret_response);
/** Call the management service; prints errors itself. @request is taken. 0 and the response, or an exit code. */
int dmg_ms(struct cli *cli, const char *method, json_t *request, json_t **ret_response);
/**
 * Call every host of the host list (-l, or the configuration's). @request is taken.
 * The response is {"host_responses": {host: response}, "host_errors": {host: text}}; all failed: an exit code.
 */
int dmg_hosts(struct cli *cli, const char *method, json_t *request, json_t **ret_response);
/**
 * With -j print @response (taken) and return its exit code; without it return -1 and leave it to the caller.
 * The exit code and the document's status say failure if any host, rank or pool in the response failed.
 */
int dmg_json_done(struct cli *cli, json_t *response);
/** Print "host: text" of host_errors to stderr; CLI_FAILED if there was one. */
int dmg_print_host_errors(const json_t *response);

/** Members of an object, with defaults for what is missing. */
const char *jstr(const json_t *obj, const char *key);
uint64_t    jint(const json_t *obj, const char *key);
/** "0,2-3" of a JSON array of ranks, "" if none; free(). */
char       *jranks(const json_t *array);
/** Parse an option that names ranks into a JSON array in @request[key]. */
int dmg_put_ranks(struct cli *cli, const char *opt, json_t *request, const char *key);
/** --ranks and --rank-hosts as "ranks" and "hosts" of @request, with ranges of hosts expanded. An exit code. */
int dmg_put_selection(struct cli *cli, json_t *request);
/** "k:v,k2:v2" into [{"name","value"}]. */
int dmg_put_props(struct cli *cli, const char *text, json_t *request, const char *key);

/* dmg_pool_grow.c */
extern const struct cli_opt dmg_pool_grow_opts[];
int dmg_pool_run_grow(struct cli *cli);

/* dmg_pool_scrub.c */
extern const struct cli_opt dmg_pool_scrub_opts[];
int dmg_pool_run_scrub(struct cli *cli);

/* dmg_pool_loss.c */
extern const struct cli_opt dmg_pool_accept_loss_opts[];
int                         dmg_pool_run_accept_loss(struct cli *cli);
