/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos_engine: an engine as a process. The main thread parses the command line, starts the engine, tells
 * daos_server that it is ready, and from then on only waits for SIGTERM or SIGINT, and reopens the log
 * on SIGHUP. All other threads have signals blocked. A signal that comes during the start-up is kept until it is over.
 *
 * Exit codes: 0 stopped as asked, or done; 1 it failed; 2 wrong command line. With --format and --erase the
 * last line printed says what happened.
 */
#define D_LOGFAC LOG_FAC_SERVER
#include <daos_errno.h>
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include "base/descriptors.h"
#include "base/hlc.h"
#include "base/log.h"
#include "base/log_cause.h"
#include "base/log_reopen.h"
#include "base/version.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"
#include "engine/engine_options.h"
#include "engine/engine_stall.h"
#include "platform/platform_time.h"

enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2 };

static void
block_signals(sigset_t *ret_waited)
{
	sigset_t blocked;

	sigfillset(&blocked);
	sigdelset(&blocked, SIGSEGV);
	sigdelset(&blocked, SIGBUS);
	sigdelset(&blocked, SIGILL);
	sigdelset(&blocked, SIGFPE);
	sigdelset(&blocked, SIGABRT);
	sigdelset(&blocked, SIGTRAP);
	sigdelset(&blocked, SIGSYS);
	pthread_sigmask(SIG_BLOCK, &blocked, NULL);
	sigemptyset(ret_waited);
	sigaddset(ret_waited, SIGTERM);
	sigaddset(ret_waited, SIGINT);
	sigaddset(ret_waited, SIGHUP);
}

static bool
signal_is_pending(void)
{
	sigset_t pending;

	return sigpending(&pending) == 0 &&
	       (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

/* ---- telling the control server ---- */

static int
ready_call(struct engine *eng, const Mgmt__NotifyReadyReq *req)
{
	size_t           len = mgmt__notify_ready_req__get_packed_size(req), resp_len;
	uint8_t         *body = malloc(len > 0 ? len : 1);
	Mgmt__DaosResp  *resp;
	void            *resp_body = NULL;
	int              rc;

	if (body == NULL)
		return -DER_NOMEM;
	mgmt__notify_ready_req__pack(req, body);
	rc = engine_drpc_upcall_blocking(eng, DRPC_MODULE_SRV, DRPC_METHOD_SRV_NOTIFY_READY, body, len,
					 &resp_body, &resp_len);
	free(body);
	if (rc != 0)
		return rc;
	resp = mgmt__daos_resp__unpack(NULL, resp_len, resp_body);
	free(resp_body);
	if (resp == NULL)
		return -DER_PROTO;
	rc = resp->status;
	mgmt__daos_resp__free_unpacked(resp, NULL);
	return rc;
}

static int
notify_ready(struct engine *eng)
{
	Mgmt__NotifyReadyReq req = MGMT__NOTIFY_READY_REQ__INIT;
	char                 uris[ENGINE_NET_MAX][256], *secondary[ENGINE_NET_MAX];

	for (uint32_t i = 0; i < dss_net_nr(eng); i++) {
		int rc = engine_uri(eng, i, uris[i], sizeof(uris[i]));

		if (rc != 0)
			return rc;
		secondary[i] = uris[i];
	}
	req.uri = uris[0];
	req.secondary_uris = secondary + 1;
	req.n_secondary_uris = dss_net_nr(eng) - 1;
	req.nctxs = dss_xs_nr(eng);
	req.drpc_listener_sock = (char *)engine_drpc_path(eng);
	req.instance_idx = dss_instance_idx(eng);
	req.ntgts = dss_tgt_nr(eng);
	req.incarnation = hlc_get(dss_hlc(eng));
	req.pid = getpid();
	req.life = crt_life(dss_crt(eng));
	return ready_call(eng, &req);
}

/* ---- commands ---- */

/** daos_server reads the file, and shows the cause in `dmg status`. */
static void
report_failed_start(const struct engine_options *opts, int rc)
{
	char  cause[D_LOG_CAUSE_BYTES], path[4200];
	FILE *f;

	d_log_first_error(cause);
	if (cause[0] == '\0')
		snprintf(cause, sizeof(cause), "%s", d_errdesc(rc));
	fprintf(stderr, "daos_engine: %s did not start: %s (%d): %s\n", opts->name, d_errstr(rc), rc, cause);
	snprintf(path, sizeof(path), "%s/daos_engine_%u.error", opts->attr.drpc_dir, opts->attr.instance_idx);
	f = fopen(path, "wxe");
	if (f == NULL)
		return;
	fputs(cause, f);
	(void)fclose(f);
}

/** The stuck thread may hold the lock of the log. The alarm then ends the process. */
static void
exit_stuck(const struct engine_options *opts, const char *xstream)
{
	sigset_t alarms;

	sigemptyset(&alarms);
	sigaddset(&alarms, SIGALRM);
	pthread_sigmask(SIG_UNBLOCK, &alarms, NULL);
	alarm(1);
	D_CRIT("%s: xstream %s is stuck; the engine exits, so that daos_server restarts it", opts->name, xstream);
	_exit(EXIT_FAILED);
}

/** Returns the signal that stops the engine. Until then, this thread is its watchdog. */
static int
await_stop(const struct engine_options *opts, struct engine *eng, const sigset_t *signals)
{
	for (;;) {
		int         sig = sigtimedwait(signals, NULL, &(struct timespec){.tv_sec = 1});
		const char *stuck = sig < 0 && errno == EAGAIN ? engine_watchdog_tick(eng) : NULL;

		if (stuck != NULL)
			exit_stuck(opts, stuck);
		if (sig == SIGHUP)
			(void)d_log_file_reopen();
		else if (sig > 0)
			return sig;
	}
}

MAY_YIELD static int
run(const struct engine_options *opts, const sigset_t *signals)
{
	struct engine *eng;
	int            sig, rc = plat_origin_inherit();

	if (rc == 0)
		rc = engine_start(&opts->attr, &eng);
	else
		D_ERROR("DAOS_CLOCK_FD does not name the clock of daos_server; remove it from the environment");
	if (rc != 0) {
		report_failed_start(opts, rc);
		return EXIT_FAILED;
	}
	if (!signal_is_pending())
		rc = notify_ready(eng);
	if (rc != 0) {
		fprintf(stderr, "daos_engine: daos_server doesn't take notice on %s/daos_server.sock: %s (%d): %s; "
			"is it running, and is -d its socket_dir?\n", opts->attr.drpc_dir, d_errstr(rc), rc,
			d_errdesc(rc));
		engine_stop(eng);
		return EXIT_FAILED;
	}
	sig = await_stop(opts, eng, signals);
	D_NOTE("%s: signal %d", opts->name, sig);
	engine_stop(eng);
	return EXIT_OK;
}

/** Device by device, so that the message can name the one that failed. */
static int
each_device(const struct engine_options *opts, const char *done, int (*fn)(const struct engine_options *opts,
									     const struct engine_attr *one))
{
	for (uint32_t i = 0; i < opts->attr.bdev_nr; i++) {
		struct engine_attr one = opts->attr;
		int                rc;

		one.bdevs = &opts->attr.bdevs[i];
		one.bdev_nr = 1;
		one.other_path_nr = i == 0 ? one.other_path_nr : 0;
		rc = fn(opts, &one);
		if (rc != 0) {
			fprintf(stderr, "device %s: %s (%d): %s\n", one.bdevs->attr.path, d_errstr(rc), rc, d_errdesc(rc));
			return EXIT_FAILED;
		}
	}
	printf("{\"status\": 0, \"devices\": %u, \"done\": \"%s\"}\n", opts->attr.bdev_nr, done);
	return EXIT_OK;
}

static int
format_one(const struct engine_options *opts, const struct engine_attr *one)
{
	return engine_format(one, opts->attr.uuid, opts->force);
}

static int
format_all(const struct engine_options *opts)
{
	char why[1024];

	if (engine_format_check(&opts->attr, opts->force, why, sizeof(why)) == 0)
		return each_device(opts, "format", format_one);
	fprintf(stderr, "%s\n", why);
	return EXIT_FAILED;
}

static int
erase_one(const struct engine_options *opts, const struct engine_attr *one)
{
	(void)opts;
	return engine_erase(one);
}

/** A disk that hangs can keep the process from ending. This tells daos_server that its ports and its other disks are free. */
static void
report_end(uint8_t exit_code)
{
	const char *fd = getenv("DAOS_ENGINE_END_FD");

	if (fd != NULL)
		(void)!write((int)strtol(fd, NULL, 10), &exit_code, 1);
}

MAY_YIELD int
main(int argc, char **argv)
{
	struct engine_options opts;
	sigset_t              signals;
	int                   rc;

	if (d_version_shown("daos_engine", argc, argv))
		return EXIT_OK;
	d_descriptors_raise_limit();
	block_signals(&signals);
	rc = engine_options_parse(argc, argv, &opts);
	if (rc != 0) {
		fprintf(stderr, "daos_engine: %s\n", opts.error);
		engine_options_fini(&opts);
		return EXIT_USAGE;
	}
	if (opts.command == ENGINE_CMD_DONE)
		return EXIT_OK;
	rc = d_log_init();
	if (rc != 0) {
		fprintf(stderr, "daos_engine: the log (D_LOG_FILE, D_LOG_MASK) can't be opened: %s\n", d_errdesc(rc));
		engine_options_fini(&opts);
		return EXIT_FAILED;
	}
	if (opts.command == ENGINE_CMD_FORMAT)
		rc = format_all(&opts);
	else if (opts.command == ENGINE_CMD_ERASE)
		rc = each_device(&opts, "erase", erase_one);
	else
		rc = run(&opts, &signals);
	d_log_fini();
	engine_options_fini(&opts);
	report_end(rc);
	return rc;
}
