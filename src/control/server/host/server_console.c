/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A thread starts daos_console and waits for its end. One that ends by itself is started again after 1, 2, 4 .. seconds, at most a
 * minute, unless it says that nothing will change (exit status 2).
 */
#include "control/server/host/server_console.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <daos_errno.h>

#include "cli/cli.h"
#include "control/common/ctl_addr.h"
#include "control/common/ctl_dir.h"
#include "control/server/server.h"
#include "platform/platform.h"

#define DELAY_MAX_S 60

struct server_console {
	struct server      *srv;
	struct plat_thread *thread;
	pthread_mutex_t     lock;
	pthread_cond_t      ends;
	bool                quit;
	pid_t               pid; /**< 0: none */
};

static void __attribute__((noreturn))
exec_console(const struct server *srv)
{
	const struct server_config *cfg = srv->cfg;
	const struct ctl_transport *t = &cfg->transport_config;
	char                        binary[4200], port[16], address[INET6_ADDRSTRLEN], certs[4096];
	const char                 *argv[24];
	struct sockaddr_storage     at;
	sigset_t                    blocked;
	int                         n = 0;

	prctl(PR_SET_PDEATHSIG, SIGTERM);
	sigemptyset(&blocked);
	sigaddset(&blocked, SIGHUP); /* it would end the child if it came before the child handles it */
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	(void)ctl_program_find("console/daos_console", binary, sizeof(binary));
	snprintf(port, sizeof(port), "%u", cfg->console_port);
	if (server_listen_addr(cfg, cfg->console_port, &at) != 0)
		_exit(CLI_USAGE);
	argv[n++] = "daos_console", argv[n++] = "serve";
	argv[n++] = "--port", argv[n++] = port;
	argv[n++] = "--address", argv[n++] = ctl_ip_text(&at, address, sizeof(address));
	argv[n++] = "--server", argv[n++] = srv->addr;
	argv[n++] = "--system", argv[n++] = cfg->name;
	if (cfg->console_cert != NULL || !t->allow_insecure) {
		argv[n++] = "--cert", argv[n++] = cfg->console_cert != NULL ? cfg->console_cert : t->cert;
		argv[n++] = "--key", argv[n++] = cfg->console_key != NULL ? cfg->console_key : t->key;
	}
	if (t->allow_insecure) {
		argv[n++] = "--insecure";
	} else {
		argv[n++] = "--ca-cert", argv[n++] = t->ca_cert;
		snprintf(certs, sizeof(certs), "%s", t->key);
		argv[n++] = "--certs", argv[n++] = dirname(certs);
	}
	argv[n] = NULL;
	execv(binary, (char *const *)argv);
	fprintf(stderr, "ERROR: cannot run %s: %s\n", binary, strerror(errno));
	_exit(CLI_USAGE);
}

/** Starts it, and waits until it has ended. Returns its exit status, -1: it was killed. */
static int
run_once(struct server_console *con)
{
	int   status = 0;
	pid_t pid;

	pthread_mutex_lock(&con->lock);
	pid = con->quit ? -1 : fork();
	if (pid == 0)
		exec_console(con->srv);
	con->pid = pid > 0 ? pid : 0;
	pthread_mutex_unlock(&con->lock);
	if (pid < 0)
		return -1;
	/* It stays a zombie until its number is forgotten here, so that nobody else is killed. */
	while (waitid(P_PID, (id_t)pid, &(siginfo_t){0}, WEXITED | WNOWAIT) < 0 && errno == EINTR)
		;
	pthread_mutex_lock(&con->lock);
	con->pid = 0;
	pthread_mutex_unlock(&con->lock);
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void
pause_for(struct server_console *con, uint32_t s)
{
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += s;
	pthread_mutex_lock(&con->lock);
	while (!con->quit && pthread_cond_clockwait(&con->ends, &con->lock, CLOCK_MONOTONIC, &until) != ETIMEDOUT)
		;
	pthread_mutex_unlock(&con->lock);
}

static bool
quits(struct server_console *con)
{
	bool quit;

	pthread_mutex_lock(&con->lock);
	quit = con->quit;
	pthread_mutex_unlock(&con->lock);
	return quit;
}

static void
keep_running(void *arg)
{
	struct server_console *con = arg;

	for (uint32_t delay_s = 1; !quits(con); delay_s = MIN_OF(2 * delay_s, DELAY_MAX_S)) {
		uint64_t begin_ns = plat_now_ns();
		int      status = run_once(con);

		if (quits(con))
			return;
		if (status == CLI_USAGE) {
			server_say("the web console is not running: fix the error above, and restart daos_server");
			return;
		}
		if (plat_now_ns() - begin_ns > DELAY_MAX_S * NSEC_PER_SEC)
			delay_s = 1;
		server_say("the web console exited; restarting it in %u s", delay_s);
		pause_for(con, delay_s);
	}
}

int
server_console_start(struct server *srv)
{
	struct server_console *con;
	int                    rc;

	if (srv->cfg->console_port == 0)
		return 0;
	con = calloc(1, sizeof(*con));
	if (con == NULL)
		return -DER_NOMEM;
	con->srv = srv;
	pthread_mutex_init(&con->lock, NULL);
	pthread_cond_init(&con->ends, NULL);
	rc = plat_thread_create("console", keep_running, con, &con->thread);
	if (rc != 0) {
		free(con);
		return rc;
	}
	srv->console = con;
	return 0;
}

void
server_console_signal(struct server *srv, int sig)
{
	struct server_console *con = srv->console;

	if (con == NULL)
		return;
	pthread_mutex_lock(&con->lock);
	if (con->pid != 0)
		kill(con->pid, sig);
	pthread_mutex_unlock(&con->lock);
}

void
server_console_stop(struct server *srv)
{
	struct server_console *con = srv->console;

	if (con == NULL)
		return;
	srv->console = NULL;
	pthread_mutex_lock(&con->lock);
	con->quit = true;
	if (con->pid != 0)
		kill(con->pid, SIGTERM);
	pthread_cond_broadcast(&con->ends);
	pthread_mutex_unlock(&con->lock);
	plat_thread_join(con->thread);
	pthread_cond_destroy(&con->ends);
	pthread_mutex_destroy(&con->lock);
	free(con);
}
