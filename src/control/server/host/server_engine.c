/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Engines of this host, each a child process.
 *
 * A thread for each engine does everything that happens to it: it starts the child when the engine is
 * wanted and formatted, joins it to the system when it says it is ready, and notices its end. The child
 * dies with that thread (PR_SET_PDEATHSIG), so a killed server leaves no engine behind. A second thread
 * waits for its end.
 *
 * An engine that ends by itself is started again: at once the first time, then after 1, 2, 4 .. seconds, at
 * most engine_auto_restart_min_delay; a run longer than that resets the count. An engine that is refused because of its
 * network is ended, and started again after REFUSED_PAUSE_S.
 */
#include <daos_errno.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "control/server/host/server_clock.h"
#include "control/server/keys/server_keys.h"
#include "control/server/host/server_hung.h"
#include "control/server/server.h"
#include "control/server/members/server_replace.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/members/server_group.h"
#include "control/server/pools/server_known.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/server_relay.h"
#include "control/server/setup/server_auto.h"
#include "control/server/setup/server_import.h"
#include "control/server/members/server_witness.h"
#include "control/server/sysdb/server_own_system.h"
#include "drpc/drpc.h"
#include "platform/platform_time.h"
#include "umem/umem.h"

/** So often in a row may an engine end by itself before who waits for it is told. */
#define ENDS_TOLERATED    2
#define JOIN_PAUSE_MS_MAX 2000
#define REFUSED_PAUSE_S   20

const char *
engine_state_name(enum engine_state state)
{
	static const char *const names[] = {
	    [ENGINE_AWAIT_FORMAT] = "AwaitFormat", [ENGINE_STOPPED] = "Stopped", [ENGINE_STARTING] = "Starting",
	    [ENGINE_READY] = "Ready",              [ENGINE_JOINED] = "Joined",   [ENGINE_ERRORED] = "Errored"};

	return names[state];
}

static void
set_state(struct server_engine *eng, enum engine_state state)
{
	eng->state = state;
	pthread_cond_broadcast(&eng->srv->changed);
	pthread_cond_broadcast(&eng->cond);
}

/* ---- the child ---- */

static void
set_child_env(const struct server_engine *eng, int end_fd)
{
	const struct server_config *cfg = eng->srv->cfg;
	char                        text[64];
	uint32_t                    i;

	snprintf(text, sizeof(text), "%d", dup(end_fd)); /* the copy outlives the exec */
	setenv("DAOS_ENGINE_END_FD", text, 1);
	setenv("D_PROVIDER", cfg->provider, 1);
	setenv("D_INTERFACE", eng->cfg->fabric_iface, 1);
	setenv("D_PORT", eng->cfg->fabric_iface_port, 1);
	if (cfg->crt_timeout > 0) {
		snprintf(text, sizeof(text), "%u", cfg->crt_timeout);
		setenv("CRT_TIMEOUT", text, 1);
	}
	setenv("DAOS_FABRIC_SECURITY", cfg->fabric_security, 1);
	setenv("DAOS_FABRIC_KEY", cfg->fabric_key, 1);
	setenv("D_LOG_MASK", eng->cfg->log_mask ? eng->cfg->log_mask : "ERR", 1);
	if (eng->cfg->log_file != NULL)
		setenv("D_LOG_FILE", eng->cfg->log_file, 1);
	if (cfg->engines_count > 1) { /* they share the memory */
		snprintf(text, sizeof(text), "%lu",
			 plat_memory_bytes() / 100 * UMEM_CACHE_PCT / cfg->engines_count / MAX_OF(eng->cfg->targets, 1U) >> 20);
		setenv("DAOS_META_CACHE_MB", text, 0);
	}
	for (i = 0; i < eng->cfg->env_vars_count; i++)
		putenv((char *)eng->cfg->env_vars[i]);
}

static void __attribute__((noreturn)) exec_engine(const struct server_engine *eng, const char *bdevs, int end_fd)
{
	const struct server_config *cfg = eng->srv->cfg;
	char                        binary[4096], targets[16], helpers[16], core[16], node[16], idx[16], heap[32];
	const struct server_tier   *ram = server_ram_tier(eng->cfg);
	uint64_t                    heap_bytes = 0;
	const char                 *argv[32];
	sigset_t                    blocked;
	char                        uuid[UUID_STR_LEN];
	int                         n = 0;

	prctl(PR_SET_PDEATHSIG, SIGTERM);
	(void)setpgid(0, 0); /* Ctrl-C is for the server, which stops its engines in order */
	sigemptyset(&blocked);
	sigaddset(&blocked, SIGHUP); /* it would end the child if it came before the child handles it */
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	server_engine_binary(binary, sizeof(binary));
	snprintf(targets, sizeof(targets), "%u", eng->cfg->targets);
	snprintf(helpers, sizeof(helpers), "%u", eng->cfg->nr_xs_helpers);
	snprintf(idx, sizeof(idx), "%u", eng->idx);
	uuid_unparse_lower(eng->uuid, uuid);
	argv[n++] = "daos_engine";
	argv[n++] = "-t", argv[n++] = targets;
	argv[n++] = "-x", argv[n++] = helpers;
	argv[n++] = "-g", argv[n++] = cfg->name;
	argv[n++] = "-d", argv[n++] = cfg->socket_dir;
	argv[n++] = "-s", argv[n++] = ram->scm_mount;
	argv[n++] = "-I", argv[n++] = idx;
	argv[n++] = "--uuid", argv[n++] = uuid;
	if (bdevs[0] != '\0')
		argv[n++] = "-n", argv[n++] = bdevs;
	if (eng->cfg->first_core != NULL) {
		snprintf(core, sizeof(core), "%u", *eng->cfg->first_core);
		argv[n++] = "-f", argv[n++] = core;
	}
	if (eng->cfg->pinned_numa_node != NULL) {
		snprintf(node, sizeof(node), "%u", *eng->cfg->pinned_numa_node);
		argv[n++] = "-p", argv[n++] = node;
	}
	if (ram->scm_size != NULL && server_size(ram->scm_size, &heap_bytes) == 0 && heap_bytes > 0) {
		snprintf(heap, sizeof(heap), "%llu", (unsigned long long)(heap_bytes >> 20));
		argv[n++] = "-r", argv[n++] = heap;
	}
	argv[n] = NULL;
	set_child_env(eng, end_fd);
	plat_origin_pass();
	execv(binary, (char *const *)argv);
	fprintf(stderr, "ERROR: cannot run %s: %s\n", binary, strerror(errno));
	_exit(127);
}

/** An engine that cannot start leaves the cause in a file. With the lock. */
static void
explain_exit(struct server_engine *eng, int status)
{
	char  path[4200], cause[480];
	FILE *f;

	snprintf(path, sizeof(path), "%s/daos_engine_%u.error", eng->srv->cfg->socket_dir, eng->idx);
	f = fopen(path, "re");
	if (f == NULL || fgets(cause, sizeof(cause), f) == NULL)
		snprintf(cause, sizeof(cause), "its log says why (%s)", eng->cfg->log_file ? eng->cfg->log_file : "stderr");
	if (f != NULL)
		(void)fclose(f);
	(void)unlink(path);
	for (char *c = cause; *c != '\0'; c++) /* JSON refuses a character that was cut in two */
		if ((*c & 0x80) != 0)
			*c = '?';
	snprintf(eng->error, sizeof(eng->error), "exited with status %d; %s", status, cause);
}

struct child {
	struct server_engine *eng;
	int                   end_pipe[2];
};

static void
wait_child(void *arg)
{
	struct child         *child = arg;
	struct server_engine *eng = child->eng;
	int                   status = server_await_engine_end(eng->pid, child->end_pipe[0]);

	free(child);
	pthread_mutex_lock(&eng->srv->lock);
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL && plat_oom_kills() != eng->oom_kills)
		snprintf(eng->error, sizeof(eng->error),
			 "killed for lack of memory: its limit is %llu MiB; raise the limit, or lower DAOS_META_CACHE_MB",
			 (unsigned long long)plat_memory_bytes() >> 20);
	else if (WIFSIGNALED(status))
		snprintf(eng->error, sizeof(eng->error), "killed by signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
	else if (WEXITSTATUS(status) != 0)
		explain_exit(eng, WEXITSTATUS(status));
	else
		eng->error[0] = '\0';
	eng->exited = true;
	pthread_cond_broadcast(&eng->cond);
	pthread_mutex_unlock(&eng->srv->lock);
}

/** Starts the process, and the thread that waits for it. */
static int
spawn(struct server_engine *eng, const char *bdevs)
{
	struct child *child = malloc(sizeof(*child));

	if (child == NULL || pipe2(child->end_pipe, O_CLOEXEC) != 0) {
		free(child);
		return -DER_NOMEM;
	}
	child->eng = eng;
	eng->pid = fork();
	if (eng->pid == 0)
		exec_engine(eng, bdevs, child->end_pipe[1]);
	close(child->end_pipe[1]);
	if (eng->pid > 0 && plat_thread_create("engine-wait", wait_child, child, &eng->waiter) == 0)
		return 0;
	if (eng->pid > 0) {
		kill(eng->pid, SIGKILL);
		waitpid(eng->pid, NULL, 0);
	}
	eng->pid = 0;
	close(child->end_pipe[0]);
	free(child);
	return -DER_NOMEM;
}

/** With the lock. Only async-signal-safe work is safe after fork() in a threaded program; this child's setup is
 *  plain string work, and no other thread can hold the allocator over fork() in glibc. */
static int
start_child(struct server_engine *eng)
{
	char  bdevs[4096] = "";
	int   rc = eng->super_rc != 0 ? server_super_load(eng) : 0;

	if (rc != 0) /* Without its identity, it would join as a new rank, and replace the superblock. */
		return rc;
	rc = server_bdevs_write(eng, bdevs, sizeof(bdevs));
	if (rc != 0) {
		snprintf(eng->error, sizeof(eng->error), "cannot write its device list in %s: %s", eng->srv->cfg->socket_dir,
			 d_errdesc(rc));
		return rc;
	}
	eng->oom_kills = plat_oom_kills();
	eng->origin_ns = (int64_t)(plat_system_ns() - plat_boot_ns());
	rc = spawn(eng, bdevs);
	if (rc != 0)
		return rc;
	eng->exited = false;
	eng->refused = false;
	eng->error[0] = '\0';
	eng->started_ns = plat_now_ns();
	set_state(eng, ENGINE_STARTING);
	return 0;
}

/* ---- dRPC to it ---- */

int
server_engine_call(struct server_engine *eng, int method, const ProtobufCMessage *req,
		   const ProtobufCMessageDescriptor *resp_desc, uint32_t timeout_s, ProtobufCMessage **ret_resp)
{
	char sock[sizeof(eng->sock)];

	if (eng == &eng->srv->elsewhere)
		return server_relay_call(eng->srv, method, req, resp_desc, timeout_s, ret_resp);
	pthread_mutex_lock(&eng->srv->lock);
	memcpy(sock, eng->sock, sizeof(sock));
	pthread_mutex_unlock(&eng->srv->lock);
	if (sock[0] == '\0')
		return -DER_UNREACH;
	return drpc_call_msg(sock, DRPC_MODULE_MGMT, method, req, resp_desc, timeout_s, ret_resp);
}

static int
call_status(struct server_engine *eng, int method, const ProtobufCMessage *req)
{
	ProtobufCMessage *resp;
	int               rc = server_engine_call(eng, method, req, &mgmt__daos_resp__descriptor, 60, &resp);

	if (rc != 0)
		return rc;
	rc = ((Mgmt__DaosResp *)resp)->status;
	protobuf_c_message_free_unpacked(resp, NULL);
	return rc;
}

/** Hand the engine the members the join told us, so that it can reach them at once. */
static int
send_map(struct server_engine *eng, const json_t *joined)
{
	struct server_group group;
	uint32_t            version = (uint32_t)db_int(joined, "map_version");
	const json_t       *members = json_object_get(joined, "members"), *ended = json_object_get(joined, "ended");
	int                 rc = server_group_init(&group, members, ended, version);

	group.req.heal_off = (uint32_t)db_int(joined, "heal_off");
	if (rc == 0)
		rc = call_status(eng, DRPC_METHOD_MGMT_GROUP_UPDATE, &group.req.base);
	server_group_release(&group);
	return rc;
}

static json_t *
secondary_uris_json(const struct server_engine *eng)
{
	json_t  *list = json_array();
	uint32_t i;

	for (i = 0; i < eng->secondary_nr; i++)
		json_array_append_new(list, json_string(eng->secondary_uris[i]));
	return list;
}

static json_t *
own_host_name(void)
{
	char name[256] = "";

	(void)gethostname(name, sizeof(name) - 1);
	return json_string(name);
}

/** The system does not take this process. The event is raised once for each reason. Without the lock. */
static void
note_refusal(struct server_engine *eng, const char *reason)
{
	struct server_event event = {"engine_join_failed", SEVERITY_ERROR, .of_rank = eng->rank != NO_RANK, .rank = eng->rank};
	char                text[sizeof(eng->refusal)];

	snprintf(text, sizeof(text), "cannot join the system: %.480s", reason);
	if (strcmp(text, eng->refusal) != 0) /* before anybody who waits for the engine is told */
		server_event(eng->srv, &event, "DAOS engine %u %s", eng->idx, text);
	pthread_mutex_lock(&eng->srv->lock);
	strcpy(eng->refusal, text);
	strcpy(eng->error, text);
	eng->refused = true;
	pthread_mutex_unlock(&eng->srv->lock);
}

/** The engine gets its group map only when it has to send, because SWIM then opens connections that others could use. */
struct link_test {
	struct server_roster  roster;
	struct server_engine *eng;
	const json_t         *joined;
	void (*probe)(void *arg, struct ms_probe *probe);
	bool has_map;
};

static void
link_test_probe(void *arg, struct ms_probe *probe)
{
	struct link_test *test = arg;

	if (probe->from->rank == test->eng->rank && !test->has_map)
		test->has_map = send_map(test->eng, test->joined) == 0;
	test->probe(&test->roster, probe);
}

/** Tests the network of an engine that has its rank. Without the lock. Errors: UNREACH, after note_refusal() */
static int
test_links(struct server_engine *eng, const json_t *joined)
{
	struct link_test        test = {.eng = eng, .joined = joined};
	struct ms_roster       *roster = &test.roster.roster;
	const struct ms_member *self;
	struct ms_probe         failure;
	enum ms_links           verdict = MS_LINKS_UNTESTED;
	char                    reason[480];
	bool                    runs;

	if (server_roster_init(&test.roster, eng->srv, json_incref(json_object_get(joined, "roster"))) != 0)
		return 0; /* a leader of an earlier release sends none */
	test.probe = roster->probe;
	roster->probe = link_test_probe;
	roster->arg = &test;
	self = ms_roster_find(roster, eng->rank);
	if (self != NULL)
		verdict = ms_links_judge(roster, self, &failure);
	runs = self != NULL && server_member_runs(eng->srv, self);
	if (verdict == MS_LINKS_DOUBTFUL || verdict == MS_LINKS_BROKEN)
		server_probe_explain(&test.roster, &failure, reason, sizeof(reason));
	server_roster_fini(&test.roster);
	if (runs && verdict == MS_LINKS_DOUBTFUL)
		server_event(eng->srv,
			     &(struct server_event){"link_test_failed", SEVERITY_WARNING, .of_rank = true, .rank = eng->rank}, "%s",
			     reason);
	if (!runs || verdict != MS_LINKS_BROKEN) /* an engine that has ended fails the next step */
		return 0;
	note_refusal(eng, reason);
	return -DER_UNREACH;
}

static json_t *
join_request(const struct server_engine *eng, const char *uuid)
{
	const struct server *srv = eng->srv;
	json_t              *req;

	req = json_pack("{s:s, s:I, s:s, s:i, s:i, s:I, s:s, s:s}", "uuid", uuid, "rank", (json_int_t)eng->rank, "uri", eng->uri,
			"nctxs", (int)eng->nctxs, "idx", (int)eng->idx, "incarnation", (json_int_t)eng->incarnation, "addr",
			srv->addr, "fault_domain", srv->cfg->fault_path ? srv->cfg->fault_path : "");
	json_object_set_new(req, "host", own_host_name());
	json_object_set_new(req, "ntgts", json_integer(eng->ntgts));
	json_object_set_new(req, "time_ns",
			    json_integer(MAX_OF(eng->origin_ns + (int64_t)plat_boot_ns(), (int64_t)plat_system_ns())));
	json_object_set_new(req, "replace", json_boolean(eng->replace));
	json_object_set_new(req, "claim", server_rank_claim_load(eng));
	json_object_set_new(req, "recovered", json_boolean(eng->recovered));
	json_object_set_new(req, "db", server_import_offer(eng));
	json_object_set_new(req, "secondary_uris", secondary_uris_json(eng));
	return req;
}

/** The engine takes calls here before any query can show it as joined. Without the lock. */
static int
confirm_join(struct server_engine *eng, const char *uuid)
{
	struct answer a = {0};
	json_t       *req = json_pack("{s:s}", "uuid", uuid);
	int           rc;

	pthread_mutex_lock(&eng->srv->lock);
	eng->awaits_confirmation = true;
	set_state(eng, ENGINE_JOINED);
	pthread_mutex_unlock(&eng->srv->lock);
	rc = server_ms_call(eng->srv, "system/joined", req, &a);
	json_decref(req);
	json_decref(a.response);
	return rc;
}

/** It is ready: ask the MS for its rank, tell it, set it up. Without the lock. */
static int
join_engine(struct server_engine *eng)
{
	struct server    *srv = eng->srv;
	Mgmt__SetRankReq  set_rank = MGMT__SET_RANK_REQ__INIT;
	Mgmt__Empty       empty = MGMT__EMPTY__INIT;
	struct answer     a = {0};
	char              uuid[37], why[1024];
	json_t           *req;
	int               rc;

	uuid_unparse_lower(eng->uuid, uuid);
	req = join_request(eng, uuid);
	rc = server_ms_call(srv, "system/join", req, &a);
	json_decref(req);
	if (rc != 0) {
		pthread_mutex_lock(&srv->lock);
		snprintf(eng->error, sizeof(eng->error), "cannot join the system: %.400s", a.error);
		pthread_mutex_unlock(&srv->lock);
		if ((rc == -DER_NO_PERM || rc == -DER_EXCLUDED) && strstr(a.error, CTL_KEY_REVOKED) != NULL)
			rc = -DER_EXIST; /* the rank or the whole host was removed, so the refusal is as final as that of a copy */
		if (rc == -DER_EXIST || rc == -DER_HLC_SYNC)
			note_refusal(eng, a.error);
		return rc;
	}
	if (server_format_order_end(srv->config_path, why, sizeof(why)) != 0)
		server_say("WARNING: %s", why);
	if (server_keys_take(srv, json_object_get(a.response, "keys"), a.error) != 0)
		server_say("WARNING: engine %u may lack the present secret: %s", eng->idx, a.error);
	pthread_mutex_lock(&srv->lock);
	eng->rank = (uint32_t)json_integer_value(json_object_get(a.response, "rank"));
	eng->replace = eng->recovered = false;
	pthread_mutex_unlock(&srv->lock);
	server_own_system_learn(srv, db_str(a.response, "system_uuid"), json_object_get(a.response, "names"));
	server_known_set(srv, json_object_get(a.response, "pools"));
	set_rank.rank = eng->rank;
	set_rank.system_uuid = (char *)json_string_value(json_object_get(a.response, "system_uuid"));
	rc = server_super_save(eng);
	if (rc == 0)
		rc = call_status(eng, DRPC_METHOD_MGMT_SET_RANK, &set_rank.base);
	if (rc == 0)
		rc = test_links(eng, a.response);
	if (rc == 0)
		rc = send_map(eng, a.response);
	if (rc == 0)
		rc = call_status(eng, DRPC_METHOD_MGMT_SET_UP, &empty.base);
	json_decref(a.response);
	if (rc == 0)
		rc = confirm_join(eng, uuid);
	pthread_mutex_lock(&srv->lock);
	if (rc != 0 && !eng->refused)
		snprintf(eng->error, sizeof(eng->error), "rank %u could not be set up: %s", eng->rank, d_errdesc(rc));
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

/** The last server here may have ended without a word: then the system takes the engine for joined. With the lock. */
static void
tell_starting(struct server_engine *eng)
{
	struct answer a = {0};
	char          uuid[37];
	json_t       *req;

	uuid_unparse_lower(eng->uuid, uuid);
	pthread_mutex_unlock(&eng->srv->lock);
	req = json_pack("{s:s, s:s, s:i}", "uuid", uuid, "addr", eng->srv->addr, "idx", (int)eng->idx);
	if (server_ms_call(eng->srv, "system/starting", req, &a) != 0)
		a.error[0] = '\0'; /* joining says what is wrong, if it is that still */
	json_decref(req);
	json_decref(a.response);
	pthread_mutex_lock(&eng->srv->lock);
}

/* ---- its thread ---- */

static void
wait_timed(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t ns)
{
	uint64_t        at = plat_now_ns() + ns;
	struct timespec ts = {.tv_sec = (time_t)(at / NSEC_PER_SEC), .tv_nsec = (long)(at % NSEC_PER_SEC)};

	pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, &ts);
}

static uint64_t
restart_delay_ns(const struct server_engine *eng)
{
	uint64_t max = (uint64_t)eng->srv->cfg->engine_auto_restart_min_delay;
	uint64_t s = eng->restart_nr <= 1 ? 0 : 1ULL << MIN_OF(eng->restart_nr - 2, 20);

	return (eng->refused ? REFUSED_PAUSE_S : MIN_OF(s, max)) * NSEC_PER_SEC;
}

/** The child ended. With the lock. */
static void
child_gone(struct server_engine *eng)
{
	struct plat_thread *waiter = eng->waiter;
	uint64_t            ran_ns = plat_now_ns() - eng->started_ns;
	bool                expected = !eng->want || eng->srv->quit;
	bool                refused = eng->refused;
	uint64_t            until;

	eng->waiter = NULL;
	eng->pid = 0;
	eng->exited = false;
	eng->sock[0] = '\0';
	pthread_mutex_unlock(&eng->srv->lock);
	plat_thread_join(waiter);
	pthread_mutex_lock(&eng->srv->lock);
	if (eng->refused)
		strcpy(eng->error, eng->refusal);
	if (expected) {
		server_say("engine %u (rank %d) stopped", eng->idx, (int)eng->rank);
		eng->restart_nr = 0;
		set_state(eng, ENGINE_STOPPED);
	} else if (refused && eng->is_wanted_anew) { /* The cause may be gone, so the command gets an attempt of its own. */
		server_say("engine %u (rank %d) %s; trying again", eng->idx, (int)eng->rank, eng->error);
		set_state(eng, ENGINE_ERRORED);
	} else {
		if (ran_ns > eng->srv->cfg->engine_auto_restart_min_delay * NSEC_PER_SEC)
			eng->restart_nr = 0;
		eng->restart_nr++;
		if (eng->srv->cfg->disable_engine_auto_restart)
			eng->want = false;
		server_say("engine %u (rank %d) %s; %s", eng->idx, (int)eng->rank,
			   eng->error[0] ? eng->error : "exited unexpectedly",
			   eng->want ? "restarting it" : "not restarted (disable_engine_auto_restart): run `dmg system start`");
		set_state(eng, ENGINE_ERRORED);
	}
	pthread_mutex_unlock(&eng->srv->lock);
	server_engine_ended(eng);
	pthread_mutex_lock(&eng->srv->lock);
	until = plat_now_ns() + (expected ? 0 : restart_delay_ns(eng));
	/* `dmg system start` resets the count, and so ends the pause after a refusal. */
	while (eng->want && !eng->srv->quit && plat_now_ns() < until && !(refused && eng->restart_nr == 0))
		wait_timed(&eng->cond, &eng->srv->lock, until - plat_now_ns());
}

/** Joining failed: try again while the child lives, less and less often. With the lock. */
static void
do_join(struct server_engine *eng)
{
	uint64_t delay_ms = 100;
	int      rc;

	while (eng->state == ENGINE_READY && !eng->exited && eng->want && !eng->srv->quit) {
		eng->is_wanted_anew = false;
		pthread_mutex_unlock(&eng->srv->lock);
		rc = join_engine(eng);
		pthread_mutex_lock(&eng->srv->lock);
		eng->awaits_import = rc == -DER_INPROGRESS && !eng->is_wanted_anew;
		eng->awaits_confirmation = false;
		set_state(eng, rc == 0 && !eng->exited ? ENGINE_JOINED : ENGINE_READY);
		/* The management service starts an excluded engine when it may come back. A copy must not wait for its chance. */
		if (!eng->is_wanted_anew && (rc == -DER_EXCLUDED || (rc == -DER_EXIST && eng->refused))) {
			server_say("engine %u is stopping: %s", eng->idx, eng->error);
			eng->want = false;
			return;
		}
		if (eng->refused) { /* a new process has no stuck connections, and takes no rank for dead */
			server_engine_kill(eng);
			while (!eng->exited)
				pthread_cond_wait(&eng->cond, &eng->srv->lock);
			return;
		}
		if (eng->state == ENGINE_JOINED) {
			eng->refusal[0] = '\0';
			server_say("engine %u joined as rank %u", eng->idx, eng->rank);
			eng->error[0] = '\0';
			server_known_joined(eng->srv);
			pthread_mutex_unlock(&eng->srv->lock);
			if (server_leads(eng->srv)) /* the first one here: ranks elsewhere have not been told of it yet */
				server_ms_distribute(eng->srv);
			server_storage_note(eng);
			pthread_mutex_lock(&eng->srv->lock);
			return;
		}
		if (delay_ms == 1600)
			server_say("engine %u: %s; retrying", eng->idx, eng->error);
		if (!eng->exited)
			wait_timed(&eng->cond, &eng->srv->lock, delay_ms * NSEC_PER_MSEC);
		delay_ms = MIN_OF(delay_ms * 2, JOIN_PAUSE_MS_MAX);
	}
}

static void
engine_thread(void *arg)
{
	struct server_engine *eng = arg;
	struct server        *srv = eng->srv;
	bool                  told = false;

	pthread_mutex_lock(&srv->lock);
	for (;;) {
		bool run = eng->want && !srv->quit;

		if (eng->exited)
			child_gone(eng);
		else if (eng->pid == 0 && srv->quit)
			break;
		else if (eng->pid == 0 && run && eng->state != ENGINE_AWAIT_FORMAT && server_clock_is_set(srv)) {
			if (start_child(eng) != 0) {
				server_say("engine %u cannot be started: %s", eng->idx, eng->error);
				eng->want = false;
				set_state(eng, ENGINE_ERRORED);
			} else if (!told && eng->rank != NO_RANK) {
				told = true;
				tell_starting(eng);
			}
		} else if (eng->pid != 0 && eng->state == ENGINE_READY && run)
			do_join(eng);
		else {
			if (eng->pid != 0 && !run)
				kill(eng->pid, SIGTERM);
			pthread_cond_wait(&eng->cond, &srv->lock);
		}
	}
	pthread_mutex_unlock(&srv->lock);
}

/* ---- for the others ---- */

void
server_engine_want(struct server_engine *eng, bool want)
{
	eng->want = want;
	if (want) {
		eng->restart_nr = 0;
		eng->all_stop = false;
		eng->awaits_import = false;
		eng->is_wanted_anew = true;
	}
	pthread_cond_broadcast(&eng->cond);
}

void
server_engine_kill(struct server_engine *eng)
{
	if (eng->pid != 0)
		kill(eng->pid, SIGKILL);
}

void
server_engine_end_hung(struct server *srv, uint32_t rank)
{
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].rank == rank && srv->engines[i].state == ENGINE_JOINED) {
			server_say("engine %u is running, but does not answer the other ranks: restarting it", i);
			server_engine_kill(&srv->engines[i]);
		}
}

void
server_engines_signal(struct server *srv, int sig)
{
	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].pid != 0 && !srv->engines[i].exited)
			kill(srv->engines[i].pid, sig);
	pthread_mutex_unlock(&srv->lock);
}

int
server_engine_wait(struct server_engine *eng, bool running, uint32_t timeout_s)
{
	struct server *srv = eng->srv;
	uint64_t       deadline = plat_now_ns() + timeout_s * NSEC_PER_SEC;
	int            rc = 0;

	pthread_mutex_lock(&srv->lock);
	while (running ? eng->state != ENGINE_JOINED || eng->awaits_confirmation : eng->pid != 0) {
		uint64_t now = plat_now_ns();

		if (running &&
		    (!eng->want || eng->awaits_import || eng->state == ENGINE_AWAIT_FORMAT || eng->restart_nr > ENDS_TOLERATED ||
		     (eng->refused && eng->state == ENGINE_ERRORED && eng->restart_nr > 0))) {
			rc = -DER_CANCELED;
			break;
		}
		if (now >= deadline || srv->quit) {
			rc = -DER_TIMEDOUT;
			break;
		}
		wait_timed(&srv->changed, &srv->lock, deadline - now);
	}
	pthread_mutex_unlock(&srv->lock);
	return rc;
}

int
server_engine_ready(struct server *srv, const Mgmt__NotifyReadyReq *req)
{
	struct server_engine *eng;
	size_t                i;

	if (req->instance_idx >= srv->cfg->engines_count || req->n_secondary_uris > SERVER_SECONDARIES_MAX)
		return -DER_INVAL;
	eng = &srv->engines[req->instance_idx];
	if (eng->pid == 0 || (req->pid != 0 && (pid_t)req->pid != eng->pid) ||
	    strlen(req->drpc_listener_sock) >= sizeof(eng->sock) || strlen(req->uri) >= sizeof(eng->uri))
		return -DER_INVAL;
	for (i = 0; i < req->n_secondary_uris; i++)
		if (strlen(req->secondary_uris[i]) >= sizeof(eng->secondary_uris[i]))
			return -DER_INVAL;
	for (i = 0; i < req->n_secondary_uris; i++)
		strcpy(eng->secondary_uris[i], req->secondary_uris[i]);
	eng->secondary_nr = (uint32_t)req->n_secondary_uris;
	strcpy(eng->sock, req->drpc_listener_sock);
	strcpy(eng->uri, req->uri);
	eng->nctxs = req->nctxs;
	eng->ntgts = req->ntgts;
	eng->incarnation = req->incarnation ? req->incarnation : plat_realtime_ns();
	eng->life = req->life;
	set_state(eng, ENGINE_READY);
	return 0;
}

bool
server_is_starting(struct server *srv)
{
	bool     starting = false;
	uint32_t i;

	pthread_mutex_lock(&srv->lock);
	for (i = 0; i < srv->cfg->engines_count; i++)
		starting |= srv->engines[i].state == ENGINE_STARTING || srv->engines[i].state == ENGINE_READY ||
			    (srv->engines[i].state == ENGINE_STOPPED && srv->engines[i].want);
	pthread_mutex_unlock(&srv->lock);
	return starting;
}

struct server_engine *
server_own_engine(struct server *srv)
{
	uint32_t i;

	for (i = 0; i < srv->cfg->engines_count; i++)
		if (srv->engines[i].state == ENGINE_JOINED)
			return &srv->engines[i];
	return NULL;
}

struct server_engine *
server_any_engine(struct server *srv)
{
	struct server_engine *last_choice = server_own_engine(srv);

	for (struct server_engine *eng = srv->engines; eng < srv->engines + srv->cfg->engines_count; eng++)
		if (eng->state == ENGINE_JOINED && ms_member_answers(ms_db_member(srv->db->now, eng->rank)))
			return eng;
	MS_EACH(m, srv->db->now->members) {
		if (server_relay_reaches(srv, m) && !m->silent)
			return &srv->elsewhere;
		if (server_relay_reaches(srv, m) && last_choice == NULL)
			last_choice = &srv->elsewhere;
	}
	return last_choice;
}

int
server_engines_start(struct server *srv)
{
	uint32_t i;
	int      rc = 0;

	srv->elsewhere = (struct server_engine){.srv = srv, .rank = NO_RANK};
	srv->engines = calloc(srv->cfg->engines_count, sizeof(*srv->engines));
	if (srv->engines == NULL)
		return -DER_NOMEM;
	for (i = 0; i < srv->cfg->engines_count && rc == 0; i++) {
		struct server_engine *eng = &srv->engines[i];

		eng->srv = srv;
		eng->cfg = &srv->cfg->engines[i];
		eng->idx = i;
		eng->rank = NO_RANK;
		pthread_cond_init(&eng->cond, NULL);
		rc = server_super_load(eng);
		eng->state = rc == -DER_UNINIT ? ENGINE_AWAIT_FORMAT : rc != 0 ? ENGINE_ERRORED : ENGINE_STOPPED;
		eng->want = rc == 0 || rc == -DER_UNINIT;
		if (rc == -DER_UNINIT && !srv->formats)
			server_say("engine %u: its storage is not formatted; run `dmg storage format`", i);
		else if (rc != 0 && rc != -DER_UNINIT)
			server_say("engine %u will not start: %s", i, eng->error);
		rc = plat_thread_create("engine", engine_thread, eng, &eng->thread);
	}
	return rc;
}

void
server_engines_stop(struct server *srv)
{
	uint32_t i;

	if (srv->engines == NULL)
		return;
	pthread_mutex_lock(&srv->lock);
	srv->quit = true;
	for (i = 0; i < srv->cfg->engines_count; i++)
		pthread_cond_broadcast(&srv->engines[i].cond);
	pthread_cond_broadcast(&srv->changed);
	pthread_mutex_unlock(&srv->lock);
	for (i = 0; i < srv->cfg->engines_count; i++) {
		if (srv->engines[i].thread == NULL)
			continue;
		plat_thread_join(srv->engines[i].thread);
		pthread_cond_destroy(&srv->engines[i].cond);
	}
}

void
server_engines_free(struct server *srv)
{
	free(srv->engines);
	srv->engines = NULL;
}
