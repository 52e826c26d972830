/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg system set-replicas, and the file in which dmg remembers the hosts of the system database. */
#include <daos_errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "control/common/ctl_hostlist.h"
#include "control/dmg/dmg.h"
#include "platform/platform.h"

#define LOOK_US 200000
#define MOVE_NS (120 * NSEC_PER_SEC)

void
dmg_use_host_cache(struct dmg *dmg)
{
	const struct ctl_client_config *config = dmg->config;
	const char                     *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
	char                            path[PATH_MAX];
	uint32_t                        crc = config->port;

	for (uint32_t i = 0; i < config->hostlist_count; i++) /* one file for each system that this user manages */
		crc = d_crc32c(crc, config->hostlist[i], strlen(config->hostlist[i]) + 1);
	if (cache != NULL && cache[0] == '/')
		snprintf(path, sizeof(path), "%s/daos/hosts-%08x.json", cache, crc);
	else if (home != NULL && home[0] == '/')
		snprintf(path, sizeof(path), "%s/.cache/daos/hosts-%08x.json", home, crc);
	else
		return;
	ctl_http_set_cache(dmg->http, path);
}

/** Gives the answer of system/get-replicas once the move has ended. Returns an exit code. */
static int
await_move(struct cli *cli, json_t **ret_state)
{
	uint64_t end_ns = plat_now_ns() + MOVE_NS;
	char     obstacle[2048] = "";

	for (; plat_now_ns() < end_ns; usleep(LOOK_US)) {
		if (dmg_ms_quiet(cli, "system/get-replicas", json_object(), ret_state) != 0) {
			snprintf(obstacle, sizeof(obstacle), "the management service does not answer");
			continue;
		}
		if (json_array_size(json_object_get(*ret_state, "moving_to")) == 0)
			return CLI_OK;
		snprintf(obstacle, sizeof(obstacle), "%s", jstr(*ret_state, "obstacle"));
		json_decref(*ret_state);
	}
	return cli_fail(cli, CLI_FAILED, -DER_TIMEDOUT,
			"the move has not finished (%s). It continues in the background; to change it, name other hosts",
			obstacle[0] != '\0' ? obstacle : "too few of its hosts answer");
}

int
dmg_run_set_replicas(struct cli *cli)
{
	json_t *resp = NULL, *name;
	char    why[512], *hosts;
	size_t  i;
	int     rc = ctl_hostlist_expand(cli_arg(cli, 0), &hosts, why, sizeof(why));

	if (rc != 0)
		return cli_fail(cli, CLI_USAGE, rc, "%s", why);
	rc = dmg_ms(cli, "system/set-replicas", json_pack("{s:s}", "hosts", hosts), &resp);
	free(hosts);
	json_decref(resp);
	if (rc == CLI_OK)
		rc = await_move(cli, &resp);
	if (rc != CLI_OK || (rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	printf("The system database is on");
	json_array_foreach(json_object_get(resp, "replicas"), i, name)
		printf("%s %s", i > 0 ? "," : "", json_is_string(name) ? json_string_value(name) : "?");
	putchar('\n');
	json_decref(resp);
	return CLI_OK;
}
