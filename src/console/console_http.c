/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One thread a connection (libmicrohttpd). The order of checks: is there such an operation; is it a change that another site
 * cannot have made, as only scripts of this one can add the header X-Daos-Console; who asks.
 */
#include "console/console_http.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "console/console_assets.h"
#include "console/console_ops.h"
#include "control/common/ctl_addr.h"
#include "control/common/ctl_admission.h"
#include "control/pki/ctl_cert.h"
#include "http/http_server.h"

#define BODY_MAX        (1u << 20)
#define LOGIN_BODY_MAX  (8u << 10) /* of a request without a session */
#define CONNECTIONS_MAX 256u
#define BUFFER_BYTES    (512u << 10) /* of a connection: uploads come in pieces of about that */
#define IDLE_S          120u         /* of a connection with a session */

/** The pages load nothing from elsewhere, run no script in themselves, and are in nobody's frame. */
static const char *const safe_headers[][2] = {
	{"Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
				    "form-action 'self'; base-uri 'none'; frame-ancestors 'none'"},
	{"X-Content-Type-Options", "nosniff"},
	{"Referrer-Policy", "no-referrer"},
	{"Cross-Origin-Opener-Policy", "same-origin"},
	{"Cross-Origin-Resource-Policy", "same-origin"}};

/* ---- what operations use ---- */

const char *
con_arg(struct con_req *r, const char *name)
{
	const char *text = MHD_lookup_connection_value(r->conn, MHD_GET_ARGUMENT_KIND, name);

	return text != NULL ? text : "";
}

const char *
con_text(const struct con_req *r, const char *name)
{
	const char *text = json_string_value(json_object_get(r->in, name));

	return text != NULL ? text : "";
}

int
con_fail(struct con_req *r, int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(r->error, sizeof(r->error), fmt, ap);
	va_end(ap);
	return rc;
}

/** Cookies belong to a host, not to a port. Browsers take a name that begins so only from a secure page, for this host alone. */
static char *
cookie_name(const struct console *con, char *buf, size_t bytes)
{
	snprintf(buf, bytes, "%sdaos-%u", con->cert != NULL ? "__Host-" : "", con->port);
	return buf;
}

void
con_cookie_set(struct con_req *r, const char *token)
{
	char name[32];

	snprintf(r->cookie, sizeof(r->cookie), "%s=%s; Path=/; HttpOnly; SameSite=Strict%s%s",
		 cookie_name(r->con, name, sizeof(name)), token, r->con->cert != NULL ? "; Secure" : "",
		 token[0] == '\0' ? "; Max-Age=0" : "");
}

/* ---- answers ---- */

static unsigned
status_of(int rc)
{
	switch (rc) {
	case 0:
		return MHD_HTTP_OK;
	case -DER_NO_PERM:
		return MHD_HTTP_FORBIDDEN;
	case -DER_NONEXIST:
		return MHD_HTTP_NOT_FOUND;
	case -DER_EXIST:
	case -DER_BUSY:
		return MHD_HTTP_CONFLICT;
	case -DER_INVAL:
		return MHD_HTTP_BAD_REQUEST;
	case -DER_NOSPACE:
		return MHD_HTTP_INSUFFICIENT_STORAGE;
	default:
		return MHD_HTTP_BAD_GATEWAY; /* what is behind the console */
	}
}

static struct MHD_Response *
json_response(struct con_req *r)
{
	json_t              *doc = r->out != NULL ? json_incref(r->out) : json_object();
	char                *text;
	struct MHD_Response *resp;

	if (r->rc != 0) {
		json_decref(doc);
		doc = json_pack("{s:i, s:s}", "status", r->rc, "error", r->error[0] != '\0' ? r->error : d_errdesc(r->rc));
	}
	text = doc != NULL ? json_dumps(doc, JSON_COMPACT) : NULL;
	json_decref(doc);
	if (text == NULL)
		return NULL;
	resp = MHD_create_response_from_buffer(strlen(text), text, MHD_RESPMEM_MUST_FREE);
	if (resp == NULL)
		free(text);
	else
		MHD_add_response_header(resp, "Content-Type", "application/json");
	return resp;
}

static enum MHD_Result
reply(struct con_req *r)
{
	unsigned        http = r->http != 0 ? r->http : status_of(r->rc);
	enum MHD_Result done;

	if (r->response == NULL || r->rc != 0) {
		struct MHD_Response *resp = json_response(r);

		if (r->response != NULL)
			MHD_destroy_response(r->response);
		r->response = resp;
		if (resp == NULL)
			return MHD_NO;
		MHD_add_response_header(resp, "Cache-Control", "no-store");
	}
	for (size_t i = 0; i < ARRAY_NR(safe_headers); i++)
		MHD_add_response_header(r->response, safe_headers[i][0], safe_headers[i][1]);
	if (r->cookie[0] != '\0')
		MHD_add_response_header(r->response, "Set-Cookie", r->cookie);
	done = MHD_queue_response(r->conn, http, r->response);
	MHD_destroy_response(r->response);
	r->response = NULL;
	return done;
}

/* ---- requests ---- */

static bool
op_is(const struct con_op *op, const char *method, const char *url, const char **ret_rest)
{
	size_t len = strlen(op->path);
	bool   open_end = op->path[len - 1] == '/';

	if (strcmp(op->method, method) != 0 || strncmp(op->path, url, len) != 0 || (!open_end && url[len] != '\0'))
		return false;
	*ret_rest = url + len;
	return true;
}

static void
find_session(struct con_req *r)
{
	char        name[32];
	const char *token = MHD_lookup_connection_value(r->conn, MHD_COOKIE_KIND, cookie_name(r->con, name, sizeof(name)));

	if (token != NULL)
		r->session = con_session_get(r->con, token);
	if (r->session != NULL)
		ctl_admission_authenticated(r->conn, IDLE_S);
}

/** What can be said before the body comes. */
static int
route(struct con_req *r, const char *method, const char *url)
{
	for (size_t i = 0; con_ops[i].method != NULL && r->op == NULL; i++)
		if (op_is(&con_ops[i], method, url, &r->rest))
			r->op = &con_ops[i];
	if (r->op == NULL)
		return con_fail(r, -DER_NONEXIST, "there is no %s %.200s", method, url);
	if (strcmp(method, "GET") != 0 && MHD_lookup_connection_value(r->conn, MHD_HEADER_KIND, "X-Daos-Console") == NULL)
		return con_fail(r, -DER_NO_PERM, "a change needs the header X-Daos-Console");
	find_session(r);
	if (r->session == NULL && r->op->who != CON_ANYBODY) {
		r->http = MHD_HTTP_UNAUTHORIZED;
		return con_fail(r, -DER_NO_PERM, "log in first");
	}
	if (r->op->who == CON_ADMIN && !r->session->admin)
		return con_fail(r, -DER_NO_PERM, "this is for administrators");
	return 0;
}

static void
take_json(struct con_req *r, const char *data, size_t bytes)
{
	size_t bytes_max = r->session != NULL ? BODY_MAX : LOGIN_BODY_MAX;
	char  *bigger = r->data_bytes + bytes > bytes_max ? NULL : realloc(r->data, r->data_bytes + bytes);

	if (bigger == NULL) {
		r->rc = con_fail(r, -DER_INVAL, "the request is larger than %s", r->session != NULL ? "1 MiB" : "8 KiB");
		return;
	}
	memcpy(bigger + r->data_bytes, data, bytes);
	r->data = bigger;
	r->data_bytes += bytes;
}

static void
run(struct con_req *r)
{
	if (r->op->take == NULL) {
		r->in = r->data != NULL ? json_loadb(r->data, r->data_bytes, 0, NULL) : json_object();
		if (!json_is_object(r->in)) {
			r->rc = con_fail(r, -DER_INVAL, "the request's body is not a JSON object");
			return;
		}
	}
	r->rc = r->op->run(r);
}

static enum MHD_Result
advance_request(struct console *con, struct MHD_Connection *conn, const char *url, const char *method, const char *data,
		size_t *bytes, void **con_cls)
{
	struct con_req *r = *con_cls;

	if (r == NULL) {
		r = calloc(1, sizeof(*r));
		*con_cls = r;
		if (r == NULL)
			return MHD_NO;
		r->con = con;
		r->conn = conn;
		r->rc = route(r, method, url);
		/* A body that is refused need not be sent: the connection ends with the answer. */
		return r->rc != 0 ? reply(r) : MHD_YES;
	}
	if (*bytes > 0) {
		if (r->rc == 0 && r->op->take != NULL)
			r->op->take(r, data, *bytes);
		else if (r->rc == 0)
			take_json(r, data, *bytes);
		*bytes = 0;
		return MHD_YES;
	}
	if (r->rc == 0)
		run(r);
	return reply(r);
}

static enum MHD_Result
on_request(void *cls, struct MHD_Connection *conn, const char *url, const char *method, const char *version, const char *data,
	   size_t *bytes, void **con_cls)
{
	enum MHD_Result result;

	ctl_admission_work_begin(conn);
	result = advance_request(cls, conn, url, method, data, bytes, con_cls);
	ctl_admission_work_end(conn);
	return result;
}

static void
on_end(void *cls, struct MHD_Connection *conn, void **con_cls, enum MHD_RequestTerminationCode why)
{
	struct con_req *r = *con_cls;

	*con_cls = NULL;
	if (r == NULL)
		return;
	if (r->op != NULL && r->op->end != NULL)
		r->op->end(r);
	con_session_put(r->con, r->session);
	json_decref(r->in);
	json_decref(r->out);
	free(r->data);
	free(r);
}

/* ---- start and stop ---- */

static int
load_certs(struct console *con)
{
	char why[4600] = "";
	int  rc = ctl_pem_read(con->cert, false, &con->pem_cert, why, sizeof(why));

	if (rc == 0)
		rc = ctl_pem_read(con->key, true, &con->pem_key, why, sizeof(why));
	if (rc == 0 && !con->insecure)
		rc = ctl_pem_read(con->admin.ca_cert, false, &con->pem_ca, why, sizeof(why));
	if (rc != 0)
		fprintf(stderr, "ERROR: daos_console: %s\n", why);
	return rc;
}

int
con_http_start(struct console *con)
{
	struct MHD_OptionItem   limits[CTL_ADMISSION_OPTION_NR];
	struct http_server_args args = {.port = (uint16_t)con->port,
					.may_block = true,
					.on_request = on_request,
					.on_end = on_end,
					.arg = con,
					.buffer_bytes = BUFFER_BYTES,
					.admission = limits};
	int                     rc = con->cert != NULL ? load_certs(con) : 0;

	if (rc == 0)
		rc = ctl_host_resolve_ip(con->address, &args.addr);
	if (rc == 0)
		rc = ctl_admission_create(CONNECTIONS_MAX, limits, &con->admission);
	if (rc != 0)
		return rc;
	args.tls = (struct http_tls){.cert = con->pem_cert, .key = con->pem_key, .client_ca = con->pem_ca};
	con->http = http_server_start(&args);
	if (con->http != NULL)
		return 0;
	fprintf(stderr, "ERROR: daos_console: cannot listen on console_port %u: %s\n", con->port,
		errno == EADDRINUSE ? "another program uses it"
		: errno != 0        ? strerror(errno)
				    : "check the certificate and its key");
	return errno == EADDRINUSE ? -DER_BUSY : -DER_BAD_CERT;
}

void
con_http_stop(struct console *con)
{
	if (con->http != NULL)
		MHD_stop_daemon(con->http);
	con->http = NULL;
	ctl_admission_destroy(con->admission);
	con->admission = NULL;
	free(con->pem_cert);
	free(con->pem_key);
	free(con->pem_ca);
	con->pem_cert = con->pem_key = con->pem_ca = NULL;
}
