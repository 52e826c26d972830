/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/status/status_probe.h"

#include <errno.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "control/pki/ctl_cred.h"
#include "control/server/members/server_attach.h"
#include "control/server/server_relay.h"
#include "control/server/setup/server_tls.h"

static json_t *
own_credential(struct server *srv)
{
	struct ctl_cred_maker maker = {.host = srv->addr, .origin = "server"};
	d_iov_t               cred;
	json_t               *text;

	if (!srv->cfg->transport_config.allow_insecure) {
		const struct server_tls_pem *pem = server_tls_pem();

		maker.key_pem = pem->key;
		maker.cert_pem = pem->cert;
	}
	if (ctl_cred_make(geteuid(), getegid(), &maker, &cred) != 0)
		return NULL;
	text = server_base64(cred.iov_buf, cred.iov_len);
	free(cred.iov_buf);
	return text;
}

/** /proc/self/exe is this release even after an upgrade of the package. The child ends itself at its time limit. */
static bool
run_child(int input, int output)
{
	char *const                argv[] = {"daos_server", "probe", NULL};
	posix_spawn_file_actions_t actions;
	pid_t                      pid;
	int                        status = -1;
	bool                       runs;

	if (posix_spawn_file_actions_init(&actions) != 0)
		return false;
	runs = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO) == 0 &&
	       posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) == 0 &&
	       posix_spawn(&pid, "/proc/self/exe", &actions, NULL, argv, environ) == 0;
	posix_spawn_file_actions_destroy(&actions);
	while (runs && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return status == 0;
}

static json_t *
ask_child(const json_t *order)
{
	int     input = memfd_create("probe-order", MFD_CLOEXEC), output = memfd_create("probe-result", MFD_CLOEXEC);
	json_t *failures = NULL;

	if (input >= 0 && output >= 0 && json_dumpfd(order, input, JSON_COMPACT) == 0 && lseek(input, 0, SEEK_SET) == 0 &&
	    run_child(input, output) && lseek(output, 0, SEEK_SET) == 0)
		failures = json_loadfd(output, 0, NULL);
	if (input >= 0)
		close(input);
	if (output >= 0)
		close(output);
	return failures;
}

json_t *
status_probe_pools(struct server *srv, const struct ms_db *db)
{
	const struct server_provider *net = &srv->cfg->engines[0].fabric.of[0];
	json_t                       *order, *failures = NULL;
	struct na_secrets             secrets;

	if (db->pools.n == 0)
		return json_object();
	pthread_mutex_lock(&srv->lock);
	secrets = srv->secrets;
	pthread_mutex_unlock(&srv->lock);
	order = json_pack("{s:s, s:s, s:o, s:O}", "provider", net->name, "iface", net->iface, "cred", own_credential(srv), "db",
			  db->stored);
	if (order != NULL && server_attach_grant(&secrets, &srv->agent_key_serial, order) == 0)
		failures = ask_child(order);
	json_decref(order);
	return failures;
}
