/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Ends the sessions that the last daemon of a mount has left behind. The pool service would keep them for a next daemon, and only
 * the supervisor knows that none will come. It has no network, so a child process does the work.
 */
#include "dfuse/restart/restart_internal.h"

#include <daos_fs_session.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define PATIENCE_S 10 /* The end of a mount does not wait for servers that are down. */

/** An evicted session leaves the list only if its handle is closed, and the agent may not have done that yet. */
static void
connections_close(const struct restart_state *state, const uuid_t pool, daos_handle_t poh)
{
	for (struct restart_record *r = NULL; (r = restart_record_next(state, r, SAVED_POOL)) != NULL;) {
		const struct saved_pool *saved = (void *)r->data;

		if (uuid_compare(saved->pool, pool) == 0)
			(void)!restart_pool_disconnect(poh, saved->handle);
	}
}

/** ENOENT: the session is gone already */
static int
session_evict(const struct restart_state *state, const char *sys, const struct saved_cont *saved, uint64_t id)
{
	char          name[DAOS_UUID_STR_SIZE];
	daos_handle_t poh, coh;
	int           rc;

	uuid_unparse_lower(saved->pool, name);
	rc = daos_der2errno(daos_pool_connect(name, sys[0] == '\0' ? NULL : sys, DAOS_PC_RO, &poh, NULL, NULL));
	if (rc != 0)
		return rc;
	connections_close(state, saved->pool, poh);
	uuid_unparse_lower(saved->cont, name);
	rc = daos_der2errno(daos_cont_open(poh, name, DAOS_COO_RO, &coh, NULL, NULL));
	if (rc == 0) {
		rc = dfs_client_evict(coh, id);
		(void)daos_cont_close(coh, NULL);
	}
	(void)daos_pool_disconnect(poh, NULL);
	return rc;
}

/** Returns true if no session is left. */
static bool
sessions_evict(int state_fd, const char *sys)
{
	void *memory = mmap(NULL, RESTART_STATE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, state_fd, 0);
	const struct restart_record *client;
	struct restart_state         state;
	bool                         is_done = true;

	if (memory == MAP_FAILED || restart_state_attach(&state, memory, RESTART_STATE_BYTES) != 0)
		return false;
	client = restart_record_next(&state, NULL, SAVED_CLIENT);
	if (client == NULL || restart_record_next(&state, NULL, SAVED_CONT) == NULL)
		return true;
	if (daos_init() != 0)
		return false;
	for (struct restart_record *r = NULL; (r = restart_record_next(&state, r, SAVED_CONT)) != NULL;) {
		int rc = session_evict(&state, sys, (void *)r->data, client->key);

		is_done &= rc == 0 || rc == ENOENT;
	}
	(void)daos_fini();
	return is_done;
}

void
restart_sessions_abandon(int state_fd, const char *sys, const char *mount_path)
{
	pid_t pid = fork();
	int   status;

	if (pid == 0) {
		sigset_t none;

		sigemptyset(&none);
		(void)sigprocmask(SIG_SETMASK, &none, NULL);
		(void)signal(SIGALRM, SIG_DFL);
		alarm(PATIENCE_S);
		_exit(!sessions_evict(state_fd, sys));
	}
	if (pid < 0 || waitpid(pid, &status, 0) != pid || status != 0)
		D_WARN("the session of %s may stay listed; evict it with `daos filesystem clients`\n", mount_path);
}
