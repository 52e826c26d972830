/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The management port: HTTPS with one thread a connection (libmicrohttpd). GnuTLS checks client certificates against our CA.
 *
 * The certificate and the method are checked as soon as the headers have arrived. The body of a refused request is never read.
 * An agent's connection is closed once it has its reply, because a system has thousands of agents and each calls seldom.
 */
#include <daos_errno.h>
#include <errno.h>
#include <arpa/inet.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_addr.h"
#include "control/common/ctl_admission.h"
#include "control/common/ctl_peer.h"
#include "control/server/keys/server_keys.h"
#include "control/server/server.h"
#include "control/server/setup/server_tls.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_ms_hosts.h"
#include "control/server/sysdb/server_own_system.h"
#include "http/http_server.h"

#define BODY_MAX       (16u << 20)
#define AGENT_BODY_MAX (64u << 10)
#define JOIN_BODY_MAX  (4u << 10)
#define CONNECTION_MAX 16384u
#define IDLE_S         120u
#define AGENT_IDLE_S   10u /* while it asks again and again for a leader */

struct request {
	unsigned callers; /**< enum caller: what the certificate allows */
	char    *data;
	size_t   len, len_max;
	bool     too_large;
	bool     is_claim; /**< counted in server.claim_nr */
	char     key_id[CTL_KEY_ID_BYTES];
};

enum after_reply {
	KEEP_CONNECTION,
	CLOSE_CONNECTION,
};

static enum MHD_Result
reply_json(struct MHD_Connection *conn, unsigned status, json_t *doc, enum after_reply after)
{
	char                *text = json_dumps(doc, JSON_COMPACT);
	struct MHD_Response *resp;
	enum MHD_Result      rc;

	json_decref(doc);
	if (text == NULL)
		return MHD_NO;
	resp = MHD_create_response_from_buffer(strlen(text), text, MHD_RESPMEM_MUST_FREE);
	if (resp == NULL) {
		free(text);
		return MHD_NO;
	}
	MHD_add_response_header(resp, "Content-Type", "application/json");
	if (after == CLOSE_CONNECTION)
		MHD_add_response_header(resp, "Connection", "close");
	rc = MHD_queue_response(conn, status, resp);
	MHD_destroy_response(resp);
	return rc;
}

static enum MHD_Result
reply_error(struct MHD_Connection *conn, unsigned http, int status, const char *text)
{
	return reply_json(conn, http, json_pack("{s:i, s:n, s:s}", "status", status, "response", "error", text), CLOSE_CONNECTION);
}

static unsigned
caller_of(const struct server *srv, struct MHD_Connection *conn, struct ctl_peer *peer)
{
	if (srv->cfg->transport_config.allow_insecure)
		return CALLER_ADMIN | CALLER_AGENT | CALLER_SERVER;
	*peer = ctl_admission_peer(conn);
	if (peer->why[0] != '\0')
		return 0;
	if (strcmp(peer->cn, "server") == 0)
		return CALLER_SERVER;
	if (strcmp(peer->cn, "agent") == 0)
		return CALLER_AGENT;
	return ctl_peer_is_admin(peer) ? CALLER_ADMIN : 0;
}

/** Another host may have a newer list than this one, unless this one leads. BAD_CERT makes callers of all releases try the next. */
static enum MHD_Result
refuse_key(struct server *srv, struct MHD_Connection *conn, int rc, const char *why)
{
	if (rc == -DER_BAD_CERT && !server_ms_in_office(srv))
		return reply_error(conn, MHD_HTTP_UNAUTHORIZED, rc, why);
	return reply_error(conn, MHD_HTTP_FORBIDDEN, -DER_NO_PERM, why);
}

static void
note_key(struct server *srv, struct MHD_Connection *conn, const struct ctl_peer *peer, int check_rc)
{
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
	char                            ip[INET6_ADDRSTRLEN] = "";

	if (info != NULL)
		ctl_ip_text((const struct sockaddr_storage *)info->client_addr, ip, sizeof(ip));
	if (check_rc == 0)
		server_keys_note_use(srv, peer->key_id, ctl_peer_is_admin(peer) ? "admin" : peer->cn, ip);
	else if (check_rc == -DER_BAD_CERT && strcmp(peer->cn, "server") == 0)
		server_keys_note_stranger(srv, ip);
}

/** Decides on the headers alone. A reply from here ends the request and its connection. */
static enum MHD_Result
admit_request(struct server *srv, struct MHD_Connection *conn, const char *url, const char *method, struct request *r)
{
	struct ctl_peer peer = {0};
	char            text[CTL_WHY_BYTES];
	unsigned        allowed;
	int             rc;

	if (strcmp(method, "POST") != 0)
		return reply_error(conn, MHD_HTTP_METHOD_NOT_ALLOWED, -DER_INVAL, "methods are called with POST /v1/<method>");
	if (strncmp(url, "/v1/", 4) != 0)
		return reply_error(conn, MHD_HTTP_NOT_FOUND, -DER_NONEXIST, "methods are at /v1/<method>");
	r->callers = caller_of(srv, conn, &peer);
	allowed = server_method_callers(url + 4);
	if (allowed == CALLER_ANYONE) { /* the connection stays under the limits for anonymous clients */
		r->callers = CALLER_ANYONE;
		r->len_max = JOIN_BODY_MAX;
		return MHD_YES;
	}
	if (peer.why[0] != '\0')
		return reply_error(conn, MHD_HTTP_FORBIDDEN, -DER_NO_PERM, peer.why);
	if (r->callers != 0 && allowed == 0)
		return reply_error(conn, MHD_HTTP_NOT_FOUND, -DER_NONEXIST, "no such method");
	if (!(r->callers & allowed)) {
		snprintf(text, sizeof(text), "a certificate for '%s' may not call %s", peer.cn, url + 4);
		return reply_error(conn, MHD_HTTP_FORBIDDEN, -DER_NO_PERM, text);
	}
	rc = server_keys_check(srv, peer.key_id, text);
	note_key(srv, conn, &peer, rc);
	if (rc != 0)
		return refuse_key(srv, conn, rc, text);
	memcpy(r->key_id, peer.key_id, sizeof(r->key_id));
	r->len_max = r->callers == CALLER_AGENT ? AGENT_BODY_MAX : BODY_MAX;
	ctl_admission_authenticated(conn, r->callers == CALLER_AGENT ? AGENT_IDLE_S : IDLE_S);
	return MHD_YES;
}

static enum MHD_Result
run_request(struct server *srv, struct MHD_Connection *conn, const char *name, struct request *r)
{
	struct answer a = {0};
	json_t       *req, *resp;
	uint64_t      servers_version;
	bool          of_agent = r->callers & server_method_callers(name) & CALLER_AGENT; /* without certificates, it may be one */
	int           rc;

	if (r->too_large)
		return reply_error(conn, MHD_HTTP_CONTENT_TOO_LARGE, -DER_REC2BIG,
				   r->len_max == BODY_MAX ? "the request is larger than 16 MiB"
							  : "the request is larger than 64 KiB");
	rc = r->key_id[0] != '\0' ? server_keys_check(srv, r->key_id, a.error) : 0; /* the body may have taken long */
	if (rc != 0)
		return refuse_key(srv, conn, rc, a.error);
	req = json_loadb(r->data ? r->data : "{}", r->data ? r->len : 2, 0, NULL);
	if (!json_is_object(req)) {
		json_decref(req);
		return reply_error(conn, MHD_HTTP_BAD_REQUEST, -DER_INVAL, "the request body is not a JSON object");
	}
	if (r->callers == CALLER_ADMIN)
		json_object_set_new(req, "caller_key", json_string(r->key_id));
	servers_version = db_int(req, "servers_version");
	json_object_del(req, "servers_version");
	r->is_claim = strcmp(name, "pool/claim") == 0;
	srv->claim_nr += r->is_claim;
	ctl_admission_work_begin(conn);
	rc = server_method_run(srv, name, r->callers, req, &a);
	ctl_admission_work_end(conn);
	json_decref(req);
	if (rc != 0) /* admit_request() has refused all of these */
		return MHD_NO;
	resp = json_pack("{s:i, s:o, s:o, s:o*, s:o*}", "status", a.status, "response", a.response ? a.response : json_null(),
			 "error", a.status ? json_string(a.error) : json_null(), "mgmt_svc_hosts", server_ms_hosts_moved(srv),
			 "mgmt_svc_names", r->callers != CALLER_ANYONE ? server_own_system_names(srv) : NULL);
	if (r->callers == CALLER_ADMIN || r->callers == CALLER_AGENT)
		json_object_set_new(resp, "servers", server_keys_for_client(srv, servers_version));
	return reply_json(conn, MHD_HTTP_OK, resp, of_agent && a.status != -DER_NOTLEADER ? CLOSE_CONNECTION : KEEP_CONNECTION);
}

static void
append_body(struct request *r, const char *data, size_t bytes)
{
	char *bigger = r->len + bytes > r->len_max ? NULL : realloc(r->data, r->len + bytes);

	if (bigger == NULL) {
		r->too_large = true;
		return;
	}
	memcpy(bigger + r->len, data, bytes);
	r->data = bigger;
	r->len += bytes;
}

static enum MHD_Result
handle(void *cls, struct MHD_Connection *conn, const char *url, const char *method, const char *version, const char *data,
       size_t *data_bytes, void **con_cls)
{
	struct request *r = *con_cls;

	if (r == NULL) {
		r = calloc(1, sizeof(*r));
		*con_cls = r;
		return r != NULL ? admit_request(cls, conn, url, method, r) : MHD_NO;
	}
	if (r->len_max == 0) /* it was not admitted */
		return MHD_NO;
	if (*data_bytes == 0)
		return run_request(cls, conn, url + 4, r);
	append_body(r, data, *data_bytes);
	*data_bytes = 0;
	return r->too_large && r->callers == CALLER_ANYONE ? MHD_NO : MHD_YES;
}

static void
completed(void *cls, struct MHD_Connection *conn, void **con_cls, enum MHD_RequestTerminationCode toe)
{
	struct server  *srv = cls;
	struct request *r = *con_cls;

	if (r != NULL) {
		srv->claim_nr -= r->is_claim;
		free(r->data);
		free(r);
		*con_cls = NULL;
	}
}

/* ---- start and stop ---- */

/** Can sockets be of IPv6 here? It may be switched off. */
static bool
has_ipv6(void)
{
	int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

int
server_listen_addr(const struct server_config *cfg, uint32_t port, struct sockaddr_storage *sa)
{
	const char *iface = cfg->control_iface;

	memset(sa, 0, sizeof(*sa));
	sa->ss_family = has_ipv6() ? AF_INET6 : AF_INET;
	if (iface != NULL && ctl_iface_addr(iface, AF_INET, sa) != 0) {
		server_say("control_iface %s does not exist or has no address here", iface);
		return -DER_NONEXIST;
	}
	if (sa->ss_family == AF_INET6)
		((struct sockaddr_in6 *)sa)->sin6_port = htons(port);
	else
		((struct sockaddr_in *)sa)->sin_port = htons(port);
	return 0;
}

int
server_http_start(struct server *srv)
{
	const struct ctl_transport *t = &srv->cfg->transport_config;
	struct MHD_OptionItem       limits[CTL_ADMISSION_OPTION_NR];
	struct http_server_args     args = {.port = (uint16_t)srv->cfg->port,
					    .may_block = true,
					    .on_request = handle,
					    .on_end = completed,
					    .arg = srv,
					    .admission = limits};
	int                         rc = server_listen_addr(srv->cfg, srv->cfg->port, &args.addr);

	if (rc == 0)
		rc = ctl_admission_create(CONNECTION_MAX, limits, &srv->http_admission);
	if (rc != 0)
		return rc;
	if (!t->allow_insecure)
		args.tls = (struct http_tls){.retrieve = server_tls_retrieve, .client_ca = server_tls_pem()->ca};
	srv->http = http_server_start(&args);
	if (srv->http == NULL) {
		server_say("cannot listen on port %u: %s; %s", srv->cfg->port, strerror(errno),
			   errno == EADDRINUSE ? "another program uses it: stop that program, or change `port`"
					       : "check the port, the certificate and its key");
		return errno == EADDRINUSE ? -DER_BUSY : -DER_BAD_CERT;
	}
	return 0;
}

void
server_http_stop(struct server *srv)
{
	if (srv->http != NULL)
		MHD_stop_daemon(srv->http);
	srv->http = NULL;
	ctl_admission_destroy(srv->http_admission);
	srv->http_admission = NULL;
}
