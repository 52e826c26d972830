/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/agent/agent_join.h"

#include <daos_errno.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_file.h"
#include "control/common/ctl_join.h"
#include "control/common/ctl_service.h"

/** Has an earlier join of this client written the configuration, with nothing but the system's name and its hosts of that time? */
static bool
config_is_generated(void)
{
	char  *text, why[256];
	size_t bytes;
	int    end = 0;

	if (ctl_file_read(CTL_AGENT_YML, &text, &bytes, why, sizeof(why)) != 0)
		return false;
	if (strstr(text, "localhost") == NULL) /* the agent of a storage host asks its own server */
		(void)sscanf(text, "name: %*s access_points: [\"%*[^\n#] %n", &end);
	free(text);
	return end > 0 && (size_t)end == bytes;
}

/**
 * A host that is already a client of this system gets a new key and certificate. It keeps a configuration that a person has
 * extended.
 */
static int
join_as_client(struct ctl_join *join, const char *token, char *why)
{
	int rc = ctl_join_begin(join, token, CTL_TOKEN_CLIENT, CTL_AGENT_YML, why);

	if (rc == 0)
		rc = ctl_join_enroll(join, why);
	if (rc == 0)
		rc = ctl_service_stop(CTL_SERVICE_AGENT, why);
	if (rc == 0)
		rc = ctl_join_store(join, why);
	if (rc == 0 && config_is_generated())
		(void)unlink(CTL_AGENT_YML);
	if (rc == 0)
		rc = ctl_join_write_agent_config(json_object_get(join->reply, "system"), why);
	return rc != 0 ? rc : ctl_service_start(CTL_SERVICE_AGENT, why);
}

int
agent_run_join(struct cli *cli)
{
	static const char *const foreign_options[] = {"config-path", "insecure", "runtime_dir", "logfile"};
	struct ctl_join          join;
	char                     why[CTL_WHY_BYTES];
	int                      rc;

	for (size_t i = 0; i < ARRAY_NR(foreign_options); i++)
		if (cli_has(cli, foreign_options[i]))
			return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s does not apply to join, which writes " CTL_AGENT_YML,
					foreign_options[i]);
	rc = join_as_client(&join, cli_arg(cli, 0), why);
	ctl_join_free(&join);
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", why);
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:s}", "config", CTL_AGENT_YML), NULL, 0);
	printf("This host has joined as a client. `daos pool list` shows the pools that you can use.\n");
	return CLI_OK;
}
