/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Commands that the management service carries out in steps. dmg repeats one request until nothing is left to wait for. */
#include <daos_errno.h>
#include <string.h>
#include <unistd.h>

#include "control/dmg/dmg.h"
#include "platform/platform.h"

#define PAUSE_US    500000
#define PATIENCE_NS (60 * NSEC_PER_SEC)

/** An election or the restart of an engine can cause these errors. */
static bool
may_pass(int rc)
{
	return rc == -DER_NOTLEADER || rc == -DER_UNREACH || rc == -DER_TIMEDOUT || rc == -DER_AGAIN || rc == -DER_BUSY ||
	       rc == -DER_SHUTDOWN || rc == -DER_CANCELED;
}

int
dmg_await_steps(struct cli *cli, const char *method, json_t *request, json_t **response)
{
	const struct dmg               *dmg = cli->data;
	const struct ctl_client_config *conf = dmg->config;
	uint64_t                        answered_ns = plat_now_ns();
	char                            shown[1024] = "", errors[4096];
	int                             rc = CLI_OK;

	while (rc == CLI_OK && jstr(*response, "waits_for")[0] != '\0') {
		json_t *next;
		int     err;

		if (!cli->json && strcmp(shown, jstr(*response, "waits_for")) != 0) {
			snprintf(shown, sizeof(shown), "%s", jstr(*response, "waits_for"));
			printf("Waiting: %s\n", shown);
			fflush(stdout);
		}
		usleep(PAUSE_US);
		err = ctl_ms_call(dmg->http, conf->hostlist, conf->hostlist_count, conf->port, method, request, &next, errors,
				  sizeof(errors));
		if (err == 0) {
			json_decref(*response);
			*response = next;
			answered_ns = plat_now_ns();
		} else if (!may_pass(err) || plat_now_ns() - answered_ns > PATIENCE_NS) {
			json_decref(*response);
			rc = cli_fail(cli, CLI_FAILED, err, "%s. The same command continues the work", errors);
		}
	}
	json_decref(request);
	return rc;
}
