/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos_agent: what clients of one host need to find the system and to say who they are.
 *
 * One thread answers dRPC on <runtime_dir>/daos_agent.sock. Attach information comes from a daos_server over HTTPS and is
 * kept for a short time, so that a thousand processes starting at once ask the server once. Credentials: the kernel says
 * who is at the other end of the socket, the agent's key signs that.
 */
#include <curl/curl.h>
#include <daos_errno.h>
#include <daos_types.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#define D_LOGFAC LOG_FAC_CONTROL
#include "base/descriptors.h"
#include "base/log.h"
#include "base/log_reopen.h"
#include "control/agent/agent_attach.h"
#include "control/agent/agent_join.h"
#include "control/agent/agent_renew.h"
#include "control/agent/agent_follow.h"
#include "control/agent/agent_watch.h"
#include "cli/cli.h"
#include "control/pki/ctl_cert.h"
#include "control/pki/ctl_cred.h"
#include "control/common/ctl_dir.h"
#include "control/hardware/ctl_fabric.h"
#include "control/hardware/ctl_hardware.h"
#include "control/common/ctl_http.h"
#include "control/common/ctl_notify.h"
#include "control/common/ctl_support.h"
#include "drpc/drpc.h"
#include "drpc/mgmt.pb-c.h"
#include "na/auth/na_ticket.h"
#include "platform/platform_time.h"

#define CACHE_NS (5 * NSEC_PER_SEC)
#define SILENT_NS      (30 * NSEC_PER_SEC)
#define DAY_MS         (86400 * 1000)
#define PATIENCE_MS    4000   /**< while the system elects who answers */
#define SESSION_NR_MAX 65536u /**< client processes with something open; each takes a descriptor */

struct agent_config {
	const char          *name;
	const char         **access_points;
	uint32_t             access_points_count;
	uint32_t             port;
	const char          *runtime_dir;
	const char          *log_file;
	const char          *control_log_mask;
	bool                 disable_caching;
	bool                 disable_auto_evict;
	uint32_t             provider_idx; /**< which provider of the system clients here use */
	struct ctl_transport transport_config;
};

#define OPT CYAML_FLAG_OPTIONAL
#define STR(key, member) CYAML_FIELD_STRING_PTR(key, OPT | CYAML_FLAG_POINTER, struct agent_config, member, 0, 4096)
static const cyaml_schema_value_t host_schema = {CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char, 1, 255)};
static const cyaml_schema_field_t config_fields[] = {
	CYAML_FIELD_STRING_PTR("name", OPT | CYAML_FLAG_POINTER, struct agent_config, name, 1, DAOS_SYS_NAME_MAX),
	CYAML_FIELD_SEQUENCE("access_points", OPT | CYAML_FLAG_POINTER, struct agent_config, access_points, &host_schema, 0, 64),
	CYAML_FIELD_UINT("port", OPT | CTL_FLAG_NOT_ZERO, struct agent_config, port),
	STR("runtime_dir", runtime_dir),
	STR("log_file", log_file),
	STR("control_log_mask", control_log_mask),
	CYAML_FIELD_IGNORE("credential_config", OPT),
	CYAML_FIELD_MAPPING("transport_config", OPT, struct agent_config, transport_config, ctl_transport_fields),
	CTL_FIELD_BOOL("disable_caching", OPT, struct agent_config, disable_caching),
	CYAML_FIELD_UINT("provider_idx", OPT, struct agent_config, provider_idx),
	CYAML_FIELD_IGNORE("cache_expiration", OPT),
	CTL_FIELD_BOOL("disable_auto_evict", OPT, struct agent_config, disable_auto_evict),
	CYAML_FIELD_IGNORE("enable_evict_on_start", OPT),
	CYAML_FIELD_IGNORE("exclude_fabric_ifaces", OPT),
	CYAML_FIELD_IGNORE("include_fabric_ifaces", OPT),
	CYAML_FIELD_IGNORE("fabric_ifaces", OPT),
	CYAML_FIELD_IGNORE("telemetry_port", OPT),
	CYAML_FIELD_IGNORE("telemetry_enabled", OPT),
	CYAML_FIELD_IGNORE("telemetry_retain", OPT),
	CYAML_FIELD_IGNORE("telemetry_enabled_procs", OPT),
	CYAML_FIELD_IGNORE("telemetry_disabled_procs", OPT),
	CYAML_FIELD_END};
static const cyaml_schema_value_t config_schema = {CYAML_VALUE_MAPPING(CYAML_FLAG_POINTER, struct agent_config, config_fields)};

struct agent {
	struct agent_config *cfg;
	struct ctl_http     *http;
	char                *key, *cert; /**< PEM; NULL: insecure */
	bool                  cert_was_expired; /**< at the last daily check */
	char                 host[256];
	char                  sock[4200];
	struct drpc_listener *listener;
	json_t              *attach;     /**< the last answer, as to the provider of this agent */
	uint64_t             attach_ns;  /**< when it came */
	_Atomic uint64_t      silent_ns;  /**< no server answered: until then, or until one does, no client waits for them */
	struct agent_watch   *watch;      /**< NULL: handles of dead processes stay open */
	struct ctl_http      *watch_http; /**< its thread's */
	struct agent_follow  *follow;
};

static void __attribute__((format(printf, 1, 2)))
say(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	fputs("daos_agent: ", stdout);
	vprintf(fmt, ap);
	putchar('\n');
	fflush(stdout);
	va_end(ap);
}

/** Says so, also when it will be soon. */
static bool
cert_expired(const struct agent *ag)
{
	const struct ctl_transport *t = &ag->cfg->transport_config;
	char                        text[4400];
	enum ctl_cert_state         state = t->allow_insecure ? CTL_CERT_GOOD : ctl_cert_state(t->cert, text, sizeof(text));

	if (state != CTL_CERT_GOOD)
		say("WARNING: %s", text);
	return state == CTL_CERT_EXPIRED;
}

/* ---- attach ---- */

static const char *
str_of(const json_t *obj, const char *key)
{
	const char *text = json_string_value(json_object_get(obj, key));

	return text ? text : "";
}

static int
ask_servers(const struct agent_config *cfg, struct ctl_http *http, const char *method, const json_t *req, json_t **ret_resp,
	    char *errors, size_t errors_bytes)
{
	static const char *const dflt[] = {"localhost"};
	bool                     named = cfg->access_points_count > 0;
	const char              *state_dir = getenv("STATE_DIRECTORY"); /* of systemd; it outlasts a reboot */
	char                     cache[4200];

	snprintf(cache, sizeof(cache), "%s/hosts.json", state_dir != NULL ? state_dir : cfg->runtime_dir);
	ctl_http_set_cache(http, cache);
	return ctl_ms_call(http, named ? cfg->access_points : (const char **)dflt, named ? cfg->access_points_count : 1, cfg->port,
			   method, req, ret_resp, errors, errors_bytes);
}

/**
 * Credentials carry the system time, so that a wrong clock on this host does not lock its users out. Returns by how many
 * milliseconds that clock is at least ahead, or behind if negative. A server of an earlier release does not tell the time.
 */
static int64_t
learn_time(const json_t *resp, uint64_t sent_ns)
{
	int64_t system_ns = json_integer_value(json_object_get(resp, "system_ns")), wall_ns = plat_wall_origin_ns(), origin_ns;

	if (system_ns <= 0)
		return 0;
	origin_ns = MAX_OF(MIN_OF(wall_ns, system_ns - (int64_t)sent_ns), system_ns - (int64_t)plat_boot_ns());
	plat_origin_set(origin_ns);
	return (wall_ns - origin_ns) / (int64_t)NSEC_PER_MSEC;
}

/** Lets `dmg status` name this host if its clock is wrong. The server forgets a report that is not repeated. */
static void
compare_clocks(const struct agent_config *cfg, struct ctl_http *http)
{
	uint64_t sent_ns = plat_boot_ns();
	char     errors[1024], name[256] = "";
	json_t  *req, *resp;
	int64_t  off_ms;

	if (ask_servers(cfg, http, "clock", NULL, &resp, errors, sizeof(errors)) != 0)
		return;
	off_ms = learn_time(resp, sent_ns);
	json_decref(resp);
	if (plat_clocks_agree(off_ms * (int64_t)NSEC_PER_MSEC, 0))
		return;
	(void)gethostname(name, sizeof(name) - 1);
	req = json_pack("{s:s, s:I}", "client", name, "off_ms", (json_int_t)off_ms);
	if (ask_servers(cfg, http, "clock", req, &resp, errors, sizeof(errors)) == 0)
		json_decref(resp);
	json_decref(req);
}

/** Any reply updates the cached hosts. A failure is reported when a client needs the servers. */
static void
refresh_hosts(void *arg)
{
	struct agent              *ag = arg;
	const struct agent_config *cfg = ag->cfg;
	struct ctl_http           *http;
	json_t                    *resp;
	char                       errors[1024];

	if (ctl_http_open(&cfg->transport_config, 20, &http, errors, sizeof(errors)) != 0)
		return;
	ctl_http_set_system(http, cfg->name);
	if (ask_servers(cfg, http, "system/get-replicas", NULL, &resp, errors, sizeof(errors)) == 0) {
		ag->silent_ns = 0;
		json_decref(resp);
		compare_clocks(cfg, http);
	}
	ctl_http_close(http);
}

/**
 * The server's answer, at most CACHE_NS old; an older one when no server answers now. One without ranks is not kept: the
 * system is starting, and who asks next wants to know what has joined since.
 */
static int
attach_info(struct agent *ag, bool with_grant, char *errors, size_t errors_bytes)
{
	uint64_t now = plat_now_ns(), sent_ns = plat_boot_ns();
	json_t  *req, *resp, *selected;
	int      rc;

	if (now < ag->silent_ns) /* the client may need the address of a rank that has returned since */
		agent_follow_soon(ag->follow);
	if (!ag->cfg->disable_caching && json_array_size(json_object_get(ag->attach, "rank_uris")) > 0 &&
	    (now - ag->attach_ns < CACHE_NS || now < ag->silent_ns))
		return 0;
	ctl_http_set_patience(ag->http, ag->attach != NULL ? PATIENCE_MS : 2 * PATIENCE_MS);
	req = json_pack("{s:b}", "grant", with_grant);
	rc = ask_servers(ag->cfg, ag->http, "attach-info", req, &resp, errors, errors_bytes);
	json_decref(req);
	if (rc == -DER_NO_PERM && strstr(errors, CTL_KEY_REVOKED) != NULL) { /* programs would wait for a ticket that works */
		json_decref(ag->attach);
		ag->attach = NULL;
	}
	if (rc != 0 && ag->attach != NULL) {
		say("%s; clients receive the last known addresses", errors);
		ag->silent_ns = plat_now_ns() + SILENT_NS;
		return 0;
	}
	if (rc != 0)
		return rc;
	(void)learn_time(resp, sent_ns);
	rc = agent_attach_select(resp, ag->cfg->provider_idx, &selected, errors, errors_bytes);
	json_decref(resp);
	if (rc != 0)
		return rc;
	/* Each answer has another agent key, and a program that gets another ticket repeats all its handshakes. */
	if (na_agent_key_is_current(str_of(ag->attach, "grant"), str_of(selected, "grant")))
		json_object_set(selected, "grant", json_object_get(ag->attach, "grant"));
	json_decref(ag->attach);
	ag->attach = selected;
	ag->attach_ns = now;
	return 0;
}

static void
fill_attach(const json_t *doc, Mgmt__GetAttachInfoResp *resp, Mgmt__ClientNetHint *hint)
{
	const json_t *uris = json_object_get(doc, "rank_uris"), *ms = json_object_get(doc, "ms_ranks");
	const json_t *net = json_object_get(doc, "client_net_hint"), *env = json_object_get(net, "env_vars");
	size_t        i;

	resp->sys = (char *)str_of(doc, "sys");
	resp->map_version = (uint32_t)json_integer_value(json_object_get(doc, "map_version"));
	resp->rank_uris = calloc(json_array_size(uris) + 1, sizeof(*resp->rank_uris));
	for (i = 0; resp->rank_uris != NULL && i < json_array_size(uris); i++) {
		Mgmt__RankUri *u = calloc(1, sizeof(*u));

		if (u == NULL)
			break;
		mgmt__rank_uri__init(u);
		u->rank = (uint32_t)json_integer_value(json_object_get(json_array_get(uris, i), "rank"));
		u->uri = (char *)str_of(json_array_get(uris, i), "uri");
		resp->rank_uris[resp->n_rank_uris++] = u;
	}
	resp->ms_ranks = calloc(json_array_size(ms) + 1, sizeof(uint32_t));
	for (i = 0; resp->ms_ranks != NULL && i < json_array_size(ms); i++)
		resp->ms_ranks[resp->n_ms_ranks++] = (uint32_t)json_integer_value(json_array_get(ms, i));
	mgmt__client_net_hint__init(hint);
	hint->provider = (char *)str_of(net, "provider");
	hint->interface = (char *)str_of(net, "interface");
	hint->domain = (char *)str_of(net, "domain");
	hint->crt_timeout = (uint32_t)json_integer_value(json_object_get(net, "crt_timeout"));
	hint->env_vars = calloc(json_array_size(env) + 1, sizeof(char *));
	for (i = 0; hint->env_vars != NULL && i < json_array_size(env); i++)
		if (json_is_string(json_array_get(env, i)))
			hint->env_vars[hint->n_env_vars++] = (char *)json_string_value(json_array_get(env, i));
	resp->net_hint = hint;
}

/** The pass of the user who asks, if the system wants one; @resp points to it. */
static int
fill_pass(const json_t *doc, uid_t uid, struct na_session_ticket *pass, Mgmt__GetAttachInfoResp *resp)
{
	const char *grant = json_string_value(json_object_get(doc, "grant"));
	char       *user;
	int         rc;

	if (grant == NULL)
		return 0;
	user = ctl_cred_user(uid);
	rc = user == NULL ? -DER_NOMEM : na_ticket_from_agent_key(grant, user, pass);
	if (rc == 0)
		resp->pass = (ProtobufCBinaryData){.len = sizeof(*pass), .data = (uint8_t *)pass};
	free(user);
	return rc;
}

static void
on_attach(struct agent *ag, struct drpc_request *req)
{
	Mgmt__GetAttachInfoReq *msg = mgmt__get_attach_info_req__unpack(NULL, req->body_bytes, req->body);
	Mgmt__GetAttachInfoResp resp = MGMT__GET_ATTACH_INFO_RESP__INIT;
	Mgmt__ClientNetHint     hint;
	struct na_session_ticket pass;
	char                    errors[1024];
	size_t                  i;
	uint64_t                 asked_ns = plat_now_ns();

	if (msg == NULL) {
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	memset(&hint, 0, sizeof(hint));
	if (msg->uncached)
		ag->attach_ns = asked_ns - CACHE_NS;
	resp.status = attach_info(ag, true, errors, sizeof(errors));
	if (resp.status != 0) {
		say("no attach information: %s", errors);
		if (cert_expired(ag))
			resp.status = -DER_BAD_CERT;
	} else if (msg->sys[0] != '\0' && strcmp(msg->sys, str_of(ag->attach, "sys")) != 0) {
		say("a client requested system '%s'; this agent serves '%s'", msg->sys, str_of(ag->attach, "sys"));
		resp.status = -DER_NONEXIST;
	} else {
		fill_attach(ag->attach, &resp, &hint);
		resp.cached = ag->attach_ns < asked_ns;
		resp.status = fill_pass(ag->attach, req->uid, &pass, &resp);
	}
	drpc_reply_msg(req, &resp.base);
	for (i = 0; i < resp.n_rank_uris; i++)
		free(resp.rank_uris[i]);
	free(resp.rank_uris);
	free(resp.ms_ranks);
	free(hint.env_vars);
	mgmt__get_attach_info_req__free_unpacked(msg, NULL);
}

/* ---- credentials ---- */

static void
on_creds(struct agent *ag, struct drpc_request *req)
{
	struct ctl_cred_maker maker = {.host = ag->host, .origin = "agent", .key_pem = ag->key};

	if (ag->cert_was_expired) /* the server of this host may have renewed the file since */
		agent_renew_reload(ag->cfg->transport_config.cert, &ag->cert);
	maker.cert_pem = ag->cert;
	ctl_cred_reply(req, req->uid, req->gid, &maker);
}

/* ---- handles of processes that end ---- */

static void
on_handle(struct agent *ag, struct drpc_request *req)
{
	Mgmt__PoolHandleReq *msg = mgmt__pool_handle_req__unpack(NULL, req->body_bytes, req->body);
	Mgmt__DaosResp       resp = MGMT__DAOS_RESP__INIT;

	if (msg == NULL) {
		drpc_reply(req, DRPC__STATUS__FAILED_UNMARSHAL_PAYLOAD, NULL, 0);
		return;
	}
	if (ag->watch != NULL && req->method == DRPC_METHOD_MGMT_NOTIFY_POOL_CONNECT)
		resp.status = agent_watch_add(ag->watch, req->session, msg->pool, msg->handle);
	else if (ag->watch != NULL)
		agent_watch_del(ag->watch, req->session, msg->handle);
	drpc_reply_msg(req, &resp.base);
	mgmt__pool_handle_req__free_unpacked(msg, NULL);
}

static void
on_session_end(const struct drpc_session *session, void *arg)
{
	struct agent *ag = arg;

	if (ag->watch != NULL)
		agent_watch_ended(ag->watch, session);
}

/** On the thread of the watch. */
static int
close_handles(void *arg, const char *pool, const char *const *handles, uint32_t nr)
{
	struct agent *ag = arg;
	json_t       *req = json_pack("{s:s, s:[]}", "id", pool, "handles"), *resp = NULL;
	char          errors[1024];
	int           rc;

	for (uint32_t i = 0; i < nr; i++)
		json_array_append_new(json_object_get(req, "handles"), json_string(handles[i]));
	rc = ask_servers(ag->cfg, ag->watch_http, "pool/close-handles", req, &resp, errors, sizeof(errors));
	json_decref(req);
	json_decref(resp);
	if (rc == 0)
		say("pool %s: closed %u handles whose processes have ended", pool, nr);
	else
		say("pool %s: handles whose processes have ended cannot be closed: %s", pool, errors);
	return rc;
}

static int
watch_start(struct agent *ag, char *errors, size_t errors_bytes)
{
	int rc;

	if (ag->cfg->disable_auto_evict)
		return 0;
	rc = ctl_http_open(&ag->cfg->transport_config, 300, &ag->watch_http, errors, errors_bytes);
	if (rc != 0)
		return rc;
	ctl_http_set_system(ag->watch_http, ag->cfg->name);
	rc = agent_watch_create(close_handles, ag, &ag->watch);
	if (rc != 0)
		snprintf(errors, errors_bytes, "a thread cannot be started: %s", d_errdesc(rc));
	return rc;
}

static void
dispatch(struct drpc_request *req, void *arg)
{
	if (req->module == DRPC_MODULE_MGMT && req->method == DRPC_METHOD_MGMT_GET_ATTACH_INFO) {
		on_attach(arg, req);
	} else if (req->module == DRPC_MODULE_SEC_AGENT && req->method == DRPC_METHOD_SEC_AGENT_REQUEST_CREDS) {
		on_creds(arg, req);
	} else if (req->module == DRPC_MODULE_MGMT && (req->method == DRPC_METHOD_MGMT_NOTIFY_POOL_CONNECT ||
						       req->method == DRPC_METHOD_MGMT_NOTIFY_POOL_DISCONNECT)) {
		on_handle(arg, req);
	} else if (req->module == DRPC_MODULE_MGMT && req->method == DRPC_METHOD_MGMT_NOTIFY_EXIT) {
		Mgmt__DaosResp resp = MGMT__DAOS_RESP__INIT;

		drpc_reply_msg(req, &resp.base);
	} else {
		drpc_reply(req, req->module == DRPC_MODULE_MGMT || req->module == DRPC_MODULE_SEC_AGENT
				    ? DRPC__STATUS__UNKNOWN_METHOD : DRPC__STATUS__UNKNOWN_MODULE, NULL, 0);
	}
}

/* ---- start ---- */

static int
read_pem(const char *path, char **ret_text)
{
	struct stat st;
	FILE       *f = fopen(path, "r");
	char       *text = NULL;
	int         rc = -DER_NO_CERT;

	if (f != NULL && fstat(fileno(f), &st) == 0 && st.st_size < (1 << 20)) {
		text = calloc(1, (size_t)st.st_size + 1);
		if (text != NULL && fread(text, 1, (size_t)st.st_size, f) == (size_t)st.st_size) {
			*ret_text = text;
			text = NULL;
			rc = 0;
		}
	}
	free(text);
	if (f != NULL)
		fclose(f);
	return rc;
}

static int
check_config(const struct agent_config *cfg, char *errors, size_t errors_bytes)
{
	int rc = ctl_hosts_check("access_points", cfg->access_points, cfg->access_points_count, errors, errors_bytes);

	if (rc == 0)
		rc = ctl_path_check("runtime_dir", cfg->runtime_dir, errors, errors_bytes);
	if (rc == 0)
		rc = ctl_path_check("log_file", cfg->log_file, errors, errors_bytes);
	if (rc == 0)
		rc = ctl_transport_check(&cfg->transport_config, errors, errors_bytes);
	if (rc == 0 && cfg->port > UINT16_MAX) {
		snprintf(errors, errors_bytes, "port %u is out of range", cfg->port);
		rc = -DER_INVAL;
	}
	return rc;
}

static int
load_config(struct cli *cli, struct agent_config **ret_cfg)
{
	const char          *path = cli_get(cli, "config-path");
	struct agent_config *cfg = NULL;
	char                 errors[2048];
	int                  rc;

	if (path == NULL && access("/etc/daos/daos_agent.yml", F_OK) == 0)
		path = "/etc/daos/daos_agent.yml";
	if (path != NULL) {
		rc = ctl_config_load(path, &config_schema, (void **)&cfg, errors, sizeof(errors));
		if (rc == 0)
			rc = check_config(cfg, errors, sizeof(errors));
		if (rc != 0)
			return cli_fail(cli, CLI_FAILED, rc, "configuration %s: %s", path, errors);
	} else {
		cfg = calloc(1, sizeof(*cfg));
	}
	if (cli_has(cli, "runtime_dir"))
		cfg->runtime_dir = strdup(cli_get(cli, "runtime_dir"));
	if (cfg->runtime_dir == NULL)
		cfg->runtime_dir = strdup("/var/run/daos_agent");
	if (cli_has(cli, "logfile"))
		cfg->log_file = strdup(cli_get(cli, "logfile"));
	if (cfg->port == 0)
		cfg->port = CTL_PORT_DEFAULT;
	if (cli_has(cli, "insecure"))
		cfg->transport_config.allow_insecure = true;
	ctl_transport_defaults(&cfg->transport_config, "agent");
	*ret_cfg = cfg;
	return CLI_OK;
}

static int
open_agent(struct cli *cli, struct agent *ag)
{
	char errors[2048];
	int  rc = load_config(cli, &ag->cfg);

	if (rc != CLI_OK)
		return rc;
	gethostname(ag->host, sizeof(ag->host) - 1);
	setenv("D_LOG_MASK", ag->cfg->control_log_mask ? ag->cfg->control_log_mask : "INFO", 0);
	if (ag->cfg->log_file != NULL)
		setenv("D_LOG_FILE", ag->cfg->log_file, 0);
	rc = d_log_init();
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "log file %s cannot be opened", ag->cfg->log_file ? ag->cfg->log_file : "");
	curl_global_init(CURL_GLOBAL_DEFAULT);
	rc = ctl_http_open(&ag->cfg->transport_config, 20, &ag->http, errors, sizeof(errors));
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", errors);
	ctl_http_set_system(ag->http, ag->cfg->name);
	if (!ag->cfg->transport_config.allow_insecure &&
	    (read_pem(ag->cfg->transport_config.key, &ag->key) != 0 || read_pem(ag->cfg->transport_config.cert, &ag->cert) != 0))
		return cli_fail(cli, CLI_FAILED, -DER_NO_CERT, "cannot read %s and %s", ag->cfg->transport_config.key,
				ag->cfg->transport_config.cert);
	return CLI_OK;
}

/** The signals that the agent handles, as a descriptor. */
static int
signals_fd(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/** Reads a pending signal. SIGHUP reopens the log; any other signal ends the agent. */
static bool
signal_ends_agent(int sig_fd)
{
	struct signalfd_siginfo info;

	if (read(sig_fd, &info, sizeof(info)) != sizeof(info))
		return false;
	if (info.ssi_signo == SIGHUP)
		(void)d_log_file_reopen();
	else
		ctl_http_end_soon();
	return info.ssi_signo != SIGHUP;
}

static int
listen_at(struct agent *ag, char *errors, size_t errors_bytes)
{
	int rc = ag->listener == NULL ? drpc_listen(ag->sock, 0666, dispatch, ag, &ag->listener)
				      : drpc_listener_rebind(ag->listener);

	if (rc != 0)
		snprintf(errors, errors_bytes, "cannot listen on %s: %s%s", ag->sock, d_errdesc(rc),
			 rc == -DER_ALREADY ? "; another daos_agent is listening there" : "");
	return rc;
}

/** Who tidied up the directory took the socket away: without it no client comes any more. */
static void
check_socket(struct agent *ag, int watch_fd)
{
	char buf[4096] __attribute__((aligned(8))), errors[4500];

	if (read(watch_fd, buf, sizeof(buf)) < 0 || access(ag->sock, F_OK) == 0)
		return;
	if (listen_at(ag, errors, sizeof(errors)) == 0)
		say("%s was removed, and has been recreated", ag->sock);
	else
		say("%s was removed: %s", ag->sock, errors);
}

/** Renews the certificate if that is due, and warns of its end. It runs at the start, once a day, and after SIGHUP. */
static void
maintain_certificate(struct agent *ag)
{
	const struct ctl_transport *t = &ag->cfg->transport_config;
	char                        why[CTL_WHY_BYTES];
	json_t                     *request, *reply = NULL;

	if (t->allow_insecure)
		return;
	request = agent_renew_request(t);
	if (request != NULL) {
		int rc = ask_servers(ag->cfg, ag->http, "cert/renew", request, &reply, why, sizeof(why));

		if (rc == 0)
			rc = agent_renew_store(t, reply, why);
		if (rc == 0)
			say("renewed the certificate %s", t->cert);
		else if (rc != -DER_NOTSUPPORTED && rc != -DER_NONEXIST) /* such a system is renewed by hand */
			say("WARNING: cannot renew the certificate %s, and will try again in a day: %s", t->cert, why);
	}
	json_decref(request);
	json_decref(reply);
	ag->cert_was_expired = cert_expired(ag);
	agent_renew_reload(t->cert, &ag->cert);
}

static void
serve_clients(struct agent *ag, int sig_fd, int watch_fd)
{
	struct pollfd fds[3] = {{.fd = drpc_listener_fd(ag->listener), .events = POLLIN},
				{.fd = sig_fd, .events = POLLIN},
				{.fd = watch_fd, .events = POLLIN}};
	bool          unread = false; /* clients may have said more */
	uint64_t      due_ms = 0;     /* of maintain_certificate() */

	while (!(fds[1].revents & POLLIN) || !signal_ends_agent(sig_fd)) {
		uint64_t now_ms = plat_now_ns() / NSEC_PER_MSEC;
		int      nr;

		if (now_ms >= due_ms || (fds[1].revents & POLLIN)) {
			maintain_certificate(ag);
			due_ms = now_ms + DAY_MS;
		}
		nr = poll(fds, ARRAY_NR(fds), unread ? 0 : (int)(due_ms - now_ms));
		if (nr == 0 && unread && ag->watch != NULL)
			agent_watch_settle(ag->watch);
		unread = nr > 0 && (fds[0].revents & POLLIN);
		if (unread)
			drpc_progress(ag->listener, 0);
		if (nr > 0 && (fds[2].revents & POLLIN))
			check_socket(ag, watch_fd);
	}
}

static int
serve(struct cli *cli, struct agent *ag)
{
	char errors[4500];
	int  rc, sig_fd = signals_fd(), watch_fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);

	if (ctl_dirs_make(ag->cfg->runtime_dir, 0755) != 0)
		return cli_fail(cli, CLI_FAILED, -DER_NO_PERM, "cannot create runtime_dir %s: %s; create it, or change runtime_dir",
				ag->cfg->runtime_dir, strerror(errno));
	snprintf(ag->sock, sizeof(ag->sock), "%s/daos_agent.sock", ag->cfg->runtime_dir);
	rc = watch_start(ag, errors, sizeof(errors));
	if (rc == 0)
		rc = listen_at(ag, errors, sizeof(errors));
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", errors);
	if (agent_follow_start(refresh_hosts, ag, &ag->follow) != 0)
		say("a thread cannot be started: this agent learns of a moved system database only when a client connects");
	drpc_listener_watch(ag->listener, on_session_end, SESSION_NR_MAX);
	if (watch_fd >= 0 && inotify_add_watch(watch_fd, ag->cfg->runtime_dir, IN_DELETE | IN_MOVED_FROM) < 0)
		say("%s is not watched: %s", ag->cfg->runtime_dir, strerror(errno));
	say("DAOS Agent v%s (pid %d) listening on %s%s", D_RELEASE_NAME, getpid(), ag->sock,
	    ag->cfg->transport_config.allow_insecure ? " without certificates" : "");
	ctl_notify_ready();
	serve_clients(ag, sig_fd, watch_fd);
	/* the sessions end with the agent, not with their processes */
	rc = ag->watch == NULL ? 0 : agent_watch_stop(ag->watch, 2);
	drpc_listener_watch(ag->listener, NULL, 0);
	drpc_listener_close(ag->listener);
	if (rc != 0) /* its thread waits for a server, and has all that is to be freed */
		_exit(CLI_OK);
	close(sig_fd);
	if (watch_fd >= 0)
		close(watch_fd);
	return CLI_OK;
}

static void
close_agent(struct agent *ag)
{
	agent_follow_stop(ag->follow);
	agent_watch_destroy(ag->watch);
	ctl_http_close(ag->watch_http);
	ctl_http_close(ag->http);
	json_decref(ag->attach);
	free(ag->key);
	free(ag->cert);
	ctl_config_free(&config_schema, ag->cfg);
}

static int
run_start(struct cli *cli)
{
	struct agent ag = {0};
	int          rc = open_agent(cli, &ag);

	if (rc == CLI_OK)
		rc = serve(cli, &ag);
	clearerr(stdout); /* a lost message is not a failure of a daemon */
	close_agent(&ag);
	return rc;
}

/** -n instead of the configuration's. */
static int
take_provider_idx(struct cli *cli, struct agent *ag)
{
	const char *text = cli_get(cli, "provider_idx");

	if (text == NULL)
		return CLI_OK;
	if (text[0] == '\0' || strspn(text, "0123456789") != strlen(text) || strlen(text) > 3)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--provider_idx '%s' is not a valid index (0, 1, ...)", text);
	ag->cfg->provider_idx = (uint32_t)atoi(text);
	return CLI_OK;
}

static int
print_attach(struct cli *cli, json_t *attach)
{
	const char *path = cli_get(cli, "output");
	bool        to_file = path != NULL && strcmp(path, "stdout") != 0;

	if (to_file && json_dump_file(attach, path, JSON_INDENT(2)) != 0)
		return cli_fail(cli, CLI_FAILED, -DER_IO, "%s cannot be written: %s", path, strerror(errno));
	if (to_file)
		return CLI_OK;
	if (cli->json)
		return cli_json_out(cli, json_incref(attach), NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	json_dumpf(attach, stdout, JSON_INDENT(2));
	putchar('\n');
	return CLI_OK;
}

static int
run_dump(struct cli *cli)
{
	struct agent ag = {0};
	char         errors[2048];
	int          rc = open_agent(cli, &ag);

	if (rc == CLI_OK)
		rc = take_provider_idx(cli, &ag);
	if (rc == CLI_OK) {
		int err = attach_info(&ag, false, errors, sizeof(errors));

		if (err != 0)
			rc = cli_fail(cli, CLI_FAILED, err, "%s", errors);
		else
			rc = print_attach(cli, ag.attach);
	}
	close_agent(&ag);
	return rc;
}

/* ---- what this host and the servers are like ---- */

static int
run_server_version(struct cli *cli)
{
	struct agent ag = {0};
	char         errors[2048] = "no access_points";
	json_t      *resp = NULL;
	int          err = -DER_UNREACH, rc = open_agent(cli, &ag);

	for (uint32_t i = 0; rc == CLI_OK && err != 0 && i < MAX_OF(ag.cfg->access_points_count, 1u); i++)
		err = ctl_http_call(ag.http, ag.cfg->access_points_count > 0 ? ag.cfg->access_points[i] : "localhost", ag.cfg->port,
				    "host/server-version", NULL, &resp, errors, sizeof(errors));
	if (rc == CLI_OK && err != 0) {
		rc = cli_fail(cli, CLI_FAILED, err, "%s", errors);
	} else if (rc == CLI_OK && cli->json) {
		cli_json_out(cli, json_incref(resp), NULL, 0);
	} else if (rc == CLI_OK) {
		printf("%s v", json_string_value(json_object_get(resp, "name")));
		cli_version_print(resp);
	}
	json_decref(resp);
	close_agent(&ag);
	return rc;
}

static int
run_topology(struct cli *cli)
{
	return ctl_topology_print(cli, ctl_hardware_scan(), ctl_fabric_interfaces(NULL));
}

static int
run_support(struct cli *cli)
{
	struct agent_config *cfg = NULL;
	struct support       s = {0};
	char                 host[256] = "localhost";
	json_t              *list;
	int                  rc = load_config(cli, &cfg);

	if (rc == CLI_OK)
		rc = support_begin(cli, "client", &s);
	if (rc == CLI_OK) {
		gethostname(host, sizeof(host) - 1);
		list = json_array();
		support_add(list, "config", cli_has(cli, "config-path") ? cli_get(cli, "config-path") : "/etc/daos/daos_agent.yml",
			    false);
		support_add(list, "logs", cfg->log_file, true);
		support_add(list, "logs", getenv("D_LOG_FILE"), true);
		support_add_extra(list, cli_get(cli, "extra-logs-dir"));
		support_add_system(list);
		if (support_store(&s, host, list, support_read_here, NULL) != 0)
			rc = cli_fail(cli, CLI_FAILED, -DER_IO, "collection stopped early; the files collected so far are in %s",
				      s.folder);
		json_decref(list);
	}
	if (cfg != NULL)
		ctl_config_free(&config_schema, cfg);
	return rc == CLI_OK ? support_end(cli, &s) : rc;
}

static int
run_version(struct cli *cli)
{
	if (cli->json)
		return cli_json_out(cli, cli_version_doc("DAOS Agent"), NULL, 0);
	printf("DAOS Agent v%s\n", D_RELEASE_NAME);
	return CLI_OK;
}

static const struct cli_opt global_opts[] = {
	{"config-path", 'o', CLI_VALUE, "PATH", "configuration file (default /etc/daos/daos_agent.yml)"},
	{"insecure", 'i', CLI_FLAG, NULL, "disable authentication and use plain HTTP"},
	{"runtime_dir", 's', CLI_VALUE, "PATH", "directory for the agent's socket"},
	{"logfile", 'l', CLI_VALUE, "PATH", "log file"},
	{"json", 'j', CLI_FLAG, NULL, "print the output as JSON"},
	{"debug", 'd', CLI_FLAG, NULL, "log debug messages"},
	{"json-logging", 'J', CLI_FLAG, NULL, "", .hidden = true},
	{"allow-proxy", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};
static const struct cli_opt topology_opts[] = {{"output", 'o', CLI_VALUE, "PATH", "output file (default: standard output)"}, {0}};
static const struct cli_opt net_opts[] = {{"provider", 'p', CLI_VALUE, "NAME", "only this provider"}, {0}};
static const struct cli_cmd support_cmds[] = {
	{"collect-log", NULL, "Collect logs, the configuration and host information", .opts = support_opts, .run = run_support},
	{0},
};
static const struct cli_opt dump_opts[] = {
	{"output", 0, CLI_VALUE, "PATH", "output file (default: standard output)"},
	{"provider_idx", 'n', CLI_VALUE, "N", "use provider N of the system, where 0 is the primary (default: as configured)"},
	{0},
};
static const struct cli_cmd cmds[] = {
	{"start", NULL, "Serve the clients of this host (the default command)", .run = run_start},
	{"join", NULL, "Make this host a client of a system, and start the agent; - reads the token from standard input", "<token>",
	 1, 1, .run = agent_run_join},
	{"dump-attachinfo", NULL, "Print the connection information that clients receive", .opts = dump_opts, .run = run_dump},
	{"dump-topology", NULL, "Show the NUMA nodes, disks and network interfaces of this host", .opts = topology_opts,
	 .run = run_topology},
	{"net-scan", NULL, "List the network interfaces and providers of this host", .opts = net_opts, .run = ctl_fabric_run_scan},
	{"support", NULL, "Collect logs for troubleshooting", .subs = support_cmds},
	{"server-version", NULL, "Print the version of the servers", .run = run_server_version},
	{"version", NULL, "Print the version", .run = run_version},
	CLI_MANPAGE,
	{0},
};

int
main(int argc, char **argv)
{
	static const struct cli_program program = {
		.name = "daos_agent",
		.help = "Gives the clients of one host the addresses of a DAOS system, and authenticates their users.",
		.opts = global_opts,
		.cmds = cmds,
		.deflt = "start"};

	d_descriptors_raise_limit();
	return cli_main(&program, argc, argv, NULL);
}
