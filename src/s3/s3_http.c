/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_http.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/key_file.h"
#include "control/common/ctl_admission.h"
#include "http/http_server.h"
#include "platform/platform.h"
#include "s3/s3_access_log.h"
#include "s3/s3_metrics.h"
#include "s3/s3_read_cache.h"

/**
 * Each connection has such a buffer for headers and for pieces of bodies. The library clears it after each request, so it is
 * resident while the connection is idle.
 */
#define BUFFER_BYTES  (32u << 10)
#define IDLE_S        120u
#define SLOT_WAIT_S   20u
#define PEM_MAX       (1 << 20)
#define SCRAPERS_MAX  64u
#define STATUS_BROKEN 499u /* in logs and metrics, as in nginx: the connection ended before the response did */

/* ---- requests ---- */

/** The target as it was sent, which signatures need; what the library makes of it comes later. */
static void *
on_target(void *cls, const char *target, struct MHD_Connection *conn)
{
	struct s3_gateway *gw = cls;
	struct s3_req     *r = calloc(1, sizeof(*r));
	uint64_t           id = atomic_fetch_add(&gw->next_id, 1);

	if (r == NULL)
		return NULL;
	for (size_t i = sizeof(r->id) - 1; i-- > 0; id >>= 4)
		r->id[i] = "0123456789ABCDEF"[id & 15];
	r->gw = gw;
	r->conn = conn;
	r->target = strdup(target);
	return r;
}

/** The headers are there. */
static void
begin_request(struct s3_req *r, const char *method)
{
	r->started = true;
	r->begin_ns = plat_now_ns();
	snprintf(r->method_text, sizeof(r->method_text), "%s", method);
	r->method = r->method_text;
	atomic_fetch_add(&r->gw->request_nr, 1);
	ctl_admission_authenticated(r->conn, IDLE_S); /* a bucket may be public, so any request counts */
	s3_route(r);
	if (r->code != S3_OK || r->op == NULL)
		return;
	if (!s3_load_take(&r->gw->load, &r->share, r->user.name[0] == '\0' ? S3_LOAD_UNSIGNED : S3_LOAD_SIGNED, SLOT_WAIT_S))
		r->code = s3_fail(r, S3_TOO_MANY, "The gateway is working on as many requests as --max-requests allows: try again");
	else if (r->op->body == S3_FORM)
		s3_form_start(r);
	else
		s3_body_start(r);
}

/** The body is there. */
static void
run_request(struct s3_req *r)
{
	if (strcmp(r->method, "OPTIONS") == 0) {
		s3_cors_preflight(r);
		return;
	}
	if (r->op != NULL)
		s3_body_end(r);
	if (r->code == S3_OK)
		r->code = s3_permit_body(r);
	if (r->code == S3_OK)
		r->code = r->op->run(r);
}

/** The last eighth of the connections is not left to the idle connections of clients' pools, so that a new client gets in. */
static enum MHD_Result
send_response(struct s3_req *r)
{
	struct ctl_admission_use use = ctl_admission_use(r->gw->admission);

	r->last = atomic_load(&r->gw->draining) || use.authenticated_nr > use.connection_max - use.connection_max / 8;
	r->code = s3_bucket_error(r->b, r->code);
	return s3_reply(r);
}

static enum MHD_Result
advance_request(struct s3_req *r, const char *method, const char *data, size_t *bytes)
{
	if (r == NULL || r->target == NULL)
		return MHD_NO;
	if (!r->started) {
		begin_request(r, method);
		/* A client that waits for permission to send a body learns of an error before. Others do when they have sent it. */
		return r->code != S3_OK && s3_header(r, "Expect") != NULL ? send_response(r) : MHD_YES;
	}
	if (*bytes > 0) {
		r->received_bytes += *bytes;
		if (r->form != NULL)
			s3_form_take(r, data, *bytes);
		else
			s3_body_take(r, data, *bytes);
		if (r->file != NULL)
			s3_new_await_input(r->file,
					   MHD_get_connection_info(r->conn, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd);
		*bytes = 0;
		return MHD_YES;
	}
	if (r->form != NULL)
		s3_form_end(r);
	else
		run_request(r);
	return send_response(r);
}

static enum MHD_Result
on_request(void *cls, struct MHD_Connection *conn, const char *url, const char *method, const char *version, const char *data,
	   size_t *bytes, void **con_cls)
{
	enum MHD_Result result;

	ctl_admission_work_begin(conn);
	result = advance_request(*con_cls, method, data, bytes);
	ctl_admission_work_end(conn);
	return result;
}

static void
record_request(const struct s3_req *r, bool completed)
{
	const struct s3_outcome outcome = {
		.status = completed ? r->status : STATUS_BROKEN,
		.received_bytes = r->received_bytes,
		.sent_bytes = completed && strcmp(r->method, "HEAD") != 0 ? r->response_bytes : 0,
		.took_ns = plat_now_ns() - r->begin_ns,
	};

	s3_access_log_add(r->gw->access_log, r, &outcome);
	s3_metrics_add(r->gw->metrics, r->form != NULL ? &s3_form_op : r->op, &outcome);
}

static void
on_end(void *cls, struct MHD_Connection *conn, void **con_cls, enum MHD_RequestTerminationCode why)
{
	struct s3_req *r = *con_cls;

	*con_cls = NULL;
	if (r == NULL)
		return;
	if (r->started) /* the library itself replies to a body that is not valid HTTP */
		record_request(r, why == MHD_REQUEST_TERMINATED_COMPLETED_OK && r->status != 0);
	s3_body_fini(r);
	s3_form_fini(r);
	if (r->response != NULL)
		MHD_destroy_response(r->response);
	json_decref(r->config);
	json_decref(r->body_tags);
	s3_permit_forget(r);
	s3_bucket_put(&r->gw->pool, r->b);
	s3_session_fini(&r->session);
	s3_text_fini(&r->headers);
	s3_text_fini(&r->out);
	s3_headers_fini(&r->sent);
	s3_uri_fini(&r->uri);
	s3_load_leave(&r->gw->load, &r->share);
	if (r->started)
		atomic_fetch_sub(&r->gw->request_nr, 1);
	free(r->bucket);
	free(r->target);
	free(r);
}

static enum MHD_Result
on_scrape(void *cls, struct MHD_Connection *conn, const char *url, const char *method, const char *version, const char *data,
	  size_t *bytes, void **con_cls)
{
	bool                 known = s3_words_have("GET HEAD", method) && strcmp(url, "/metrics") == 0;
	struct s3_text       text = {0};
	struct MHD_Response *response = NULL;
	enum MHD_Result      result = MHD_NO;

	if (known)
		s3_metrics_write(cls, &text);
	else
		s3_text_str(&text, "This port serves only GET /metrics.\n");
	if (!text.failed)
		response = MHD_create_response_from_buffer(text.len, text.data, MHD_RESPMEM_MUST_COPY);
	s3_text_fini(&text);
	if (response == NULL)
		return MHD_NO;
	if (MHD_add_response_header(response, "Content-Type", "text/plain; version=0.0.4") == MHD_YES)
		result = MHD_queue_response(conn, known ? MHD_HTTP_OK : MHD_HTTP_NOT_FOUND, response);
	MHD_destroy_response(response);
	return result;
}

/* ---- start and stop ---- */

static char *
read_pem(const char *path, bool secret, char *why, size_t why_bytes)
{
	struct stat st;
	FILE       *f = fopen(path, "r");
	char       *text = NULL;

	if (f == NULL || fstat(fileno(f), &st) != 0 || st.st_size > PEM_MAX)
		snprintf(why, why_bytes, "cannot read %s: %s", path, errno != 0 ? strerror(errno) : "it is too large");
	else if (secret && !d_key_file_is_private(&st))
		snprintf(why, why_bytes, "key %s is open to others (mode %03o): chmod 0400 it", path, st.st_mode & 0777);
	else
		text = calloc(1, (size_t)st.st_size + 1);
	if (text != NULL && fread(text, 1, (size_t)st.st_size, f) != (size_t)st.st_size) {
		snprintf(why, why_bytes, "cannot read %s", path);
		free(text);
		text = NULL;
	}
	if (f != NULL)
		(void)fclose(f);
	return text;
}

static bool
resolve_address(const char *address, uint16_t port, struct sockaddr_storage *ret_addr, char *why, size_t why_bytes)
{
	const struct addrinfo hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
	struct addrinfo      *found;
	char                  service[8];
	int                   rc;

	snprintf(service, sizeof(service), "%u", port);
	rc = getaddrinfo(address, service, &hints, &found);
	if (rc != 0) {
		snprintf(why, why_bytes, "address %s: %s", address, gai_strerror(rc));
		return false;
	}
	memset(ret_addr, 0, sizeof(*ret_addr));
	memcpy(ret_addr, found->ai_addr, found->ai_addrlen);
	freeaddrinfo(found);
	return true;
}

/** After http_server_start() has failed. */
static void
explain_failure(uint16_t port, const char *option, char *why, size_t why_bytes)
{
	if (errno == EADDRINUSE)
		snprintf(why, why_bytes, "cannot listen on port %u: another program uses it; choose another with %s", port, option);
	else
		snprintf(why, why_bytes, "cannot listen on port %u: %s", port,
			 errno != 0 ? strerror(errno) : "check the certificate and its key");
}

static bool
start_s3_server(struct s3_gateway *gw, const struct s3_listen *l, char *why, size_t why_bytes)
{
	struct MHD_OptionItem   limits[CTL_ADMISSION_OPTION_NR];
	struct http_server_args args = {.port = l->port,
					.may_block = true,
					.on_request = on_request,
					.on_end = on_end,
					.on_target = on_target,
					.arg = gw,
					.buffer_bytes = BUFFER_BYTES,
					.admission = limits};

	if (!resolve_address(l->address, l->port, &args.addr, why, why_bytes))
		return false;
	if (l->cert != NULL) {
		gw->cert = read_pem(l->cert, false, why, why_bytes);
		gw->key = gw->cert == NULL ? NULL : read_pem(l->key, true, why, why_bytes);
		if (gw->key == NULL)
			return false;
		args.tls = (struct http_tls){.cert = gw->cert, .key = gw->key};
		gw->secure = true;
	}
	if (ctl_admission_create(l->connection_max, limits, &gw->admission) != 0) {
		snprintf(why, why_bytes, "out of memory");
		return false;
	}
	gw->http = http_server_start(&args);
	if (gw->http == NULL)
		explain_failure(l->port, "--port", why, why_bytes);
	return gw->http != NULL;
}

static bool
start_metrics_server(struct s3_gateway *gw, const struct s3_listen *l, char *why, size_t why_bytes)
{
	struct http_server_args args = {.port = l->metrics_port,
					.on_request = on_scrape,
					.arg = gw,
					.connection_max = SCRAPERS_MAX,
					.idle_s = CTL_ANONYMOUS_IDLE_S};

	if (!resolve_address(l->metrics_address, l->metrics_port, &args.addr, why, why_bytes))
		return false;
	gw->metrics_http = http_server_start(&args);
	if (gw->metrics_http == NULL)
		explain_failure(l->metrics_port, "--metrics-port", why, why_bytes);
	return gw->metrics_http != NULL;
}

bool
s3_http_start(struct s3_gateway *gw, const struct s3_listen *l, char *why, size_t why_bytes)
{
	uint64_t first_id;

	gw->listen_fd = -1;
	s3_load_init(&gw->load, l->request_max);
	gw->metrics = s3_metrics_create();
	gw->read_cache = s3_read_cache_create((uint64_t)l->cache_mib << 20);
	if (gw->metrics == NULL || gw->read_cache == NULL || RAND_bytes((unsigned char *)&first_id, sizeof(first_id)) != 1) {
		snprintf(why, why_bytes, "out of memory");
		return false;
	}
	atomic_store(&gw->next_id, first_id);
	return start_s3_server(gw, l, why, why_bytes) &&
	       (l->metrics_address == NULL || start_metrics_server(gw, l, why, why_bytes));
}

void
s3_http_drain(struct s3_gateway *gw)
{
	atomic_store(&gw->draining, true);
	gw->listen_fd = MHD_quiesce_daemon(gw->http);
	if (gw->listen_fd >= 0) /* the library's thread may still use the descriptor, so it is closed later */
		(void)shutdown(gw->listen_fd, SHUT_RDWR);
}

void
s3_http_stop(struct s3_gateway *gw)
{
	s3_load_close(&gw->load);
	if (gw->metrics_http != NULL)
		MHD_stop_daemon(gw->metrics_http);
	if (gw->http != NULL)
		MHD_stop_daemon(gw->http);
	gw->http = gw->metrics_http = NULL;
	if (gw->listen_fd >= 0)
		close(gw->listen_fd);
	ctl_admission_destroy(gw->admission);
	gw->admission = NULL;
	s3_metrics_destroy(gw->metrics);
	gw->metrics = NULL;
	s3_read_cache_destroy(gw->read_cache);
	gw->read_cache = NULL;
	s3_load_fini(&gw->load);
	free(gw->cert);
	free(gw->key);
	gw->cert = gw->key = NULL;
}

uint16_t
s3_http_port(struct MHD_Daemon *server)
{
	const union MHD_DaemonInfo *info = MHD_get_daemon_info(server, MHD_DAEMON_INFO_BIND_PORT);

	return info == NULL ? 0 : info->port;
}
