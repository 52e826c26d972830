/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Users of the S3 gateways of a pool. They are kept where only who runs the gateways can read them, so the command `daos_s3 user`
 * is run, as the user that daos_server is, by the daos_agent of this host.
 */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <daos_errno.h>

#include "console/console_ops.h"
#include "cli/cli_text.h"
#include "control/common/ctl_dir.h"
#include "control/pki/ctl_password.h"

/** What the program writes, to the end; NULL: it could not be started. free() */
static json_t *
run_program(const char *path, const char *const *argv)
{
	posix_spawn_file_actions_t acts;
	json_t                    *doc = NULL;
	FILE                      *f;
	pid_t                      pid;
	int                        fds[2], rc;

	if (pipe2(fds, O_CLOEXEC) != 0)
		return NULL;
	posix_spawn_file_actions_init(&acts);
	posix_spawn_file_actions_adddup2(&acts, fds[1], STDOUT_FILENO);
	rc = posix_spawn(&pid, path, &acts, NULL, (char *const *)argv, environ);
	posix_spawn_file_actions_destroy(&acts);
	close(fds[1]);
	f = rc == 0 ? fdopen(fds[0], "r") : NULL;
	if (f == NULL) {
		close(fds[0]);
	} else {
		doc = json_loadf(f, 0, NULL);
		(void)fclose(f);
	}
	while (rc == 0 && waitpid(pid, NULL, 0) < 0 && errno == EINTR)
		;
	return doc;
}

/** `daos_s3 -j user VERB POOL [NAME] [OPTION]` */
static int
run_command(struct con_req *r, const char *verb, const char *pool, const char *name, const char *option)
{
	const char *argv[] = {"daos_s3", "-j", "user", verb, pool, name, option, NULL}, *error;
	char        path[4200];
	json_t     *doc;
	int         rc;

	if (!text_is_label(pool) && !text_is_uuid(pool))
		return con_fail(r, -DER_INVAL, "which pool?");
	if (name != NULL && !ctl_user_name_ok(name))
		return con_fail(r, -DER_INVAL, "'%.100s' is not a user name: expected 1 to 63 letters, digits and ._-", name);
	if (!ctl_program_find("s3/daos_s3", path, sizeof(path)))
		return con_fail(r, -DER_NOTSUPPORTED, "this host has no daos_s3: install the package daos-s3");
	doc = run_program(path, argv);
	error = json_string_value(json_object_get(doc, "error"));
	rc = (int)json_integer_value(json_object_get(doc, "status"));
	if (doc == NULL)
		rc = con_fail(r, -DER_AGENT_COMM, "`daos_s3 user` did not respond: this needs a daos_agent on the console's host");
	else if (rc != 0)
		con_fail(r, rc, "%s", error != NULL ? error : d_errdesc(rc));
	else
		r->out = json_pack("{s:O}", "response", json_object_get(doc, "response"));
	json_decref(doc);
	return rc;
}

int
con_run_s3_list(struct con_req *r)
{
	return run_command(r, "list", con_arg(r, "pool"), NULL, NULL);
}

/** {"pool", "name", "admin"} -> with the keys */
int
con_run_s3_add(struct con_req *r)
{
	return run_command(r, "add", con_text(r, "pool"), con_text(r, "name"),
			   json_is_true(json_object_get(r->in, "admin")) ? "--admin" : NULL);
}

int
con_run_s3_remove(struct con_req *r)
{
	return run_command(r, "remove", con_arg(r, "pool"), con_arg(r, "name"), NULL);
}
