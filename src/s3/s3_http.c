/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_http.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include "control/common/ctl_admission.h"

#define CONNECTIONS_MAX 2048u
#define BUFFER_BYTES    (256u << 10) /* of a connection; a body comes in pieces of about that */
#define IDLE_S          120u
#define PEM_MAX         (1 << 20)

/** The target as it was sent, which signatures need; what the library makes of it comes later. */
static void *
on_target(void *cls, const char *target, struct MHD_Connection *conn)
{
	struct s3_req *r = calloc(1, sizeof(*r));
	uint64_t       id = 0;

	if (r == NULL)
		return NULL;
	RAND_bytes((unsigned char *)&id, sizeof(id));
	snprintf(r->id, sizeof(r->id), "%016" PRIX64, id);
	r->gw = cls;
	r->conn = conn;
	r->target = strdup(target);
	return r;
}

static void
run(struct s3_req *r)
{
	if (r->op != NULL)
		s3_body_end(r);
	if (strcmp(r->method, "OPTIONS") == 0)
		s3_cors_preflight(r);
	else if (r->code == S3_OK)
		r->code = r->op->run(r);
}

static enum MHD_Result
advance_request(struct s3_req *r, const char *method, const char *data, size_t *bytes)
{
	if (r == NULL || r->target == NULL)
		return MHD_NO;
	if (!r->started) {
		r->started = true;
		r->method = method;
		ctl_admission_authenticated(r->conn, IDLE_S); /* a bucket may be public, so any request counts */
		s3_route(r);
		if (r->code == S3_OK && r->op != NULL)
			s3_body_start(r);
		/* A client that waits for permission to send a body learns of an error before. Others do when they have sent it. */
		return r->code != S3_OK && s3_header(r, "Expect") != NULL ? s3_reply(r) : MHD_YES;
	}
	if (*bytes > 0) {
		s3_body_take(r, data, *bytes);
		*bytes = 0;
		return MHD_YES;
	}
	run(r);
	return s3_reply(r);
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
on_end(void *cls, struct MHD_Connection *conn, void **con_cls, enum MHD_RequestTerminationCode why)
{
	struct s3_req *r = *con_cls;

	*con_cls = NULL;
	if (r == NULL)
		return;
	s3_body_fini(r);
	if (r->response != NULL)
		MHD_destroy_response(r->response);
	json_decref(r->config);
	s3_bucket_put(&r->gw->pool, r->b);
	s3_text_fini(&r->headers);
	s3_text_fini(&r->out);
	s3_headers_fini(&r->sent);
	s3_uri_fini(&r->uri);
	free(r->bucket);
	free(r->target);
	free(r);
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
	else if (secret && (st.st_mode & 037) != 0)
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
resolve(const struct s3_listen *l, struct sockaddr_storage *ret_addr, char *why, size_t why_bytes)
{
	const struct addrinfo hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
	struct addrinfo      *found;
	char                  port[8];
	int                   rc;

	snprintf(port, sizeof(port), "%u", l->port);
	rc = getaddrinfo(l->address, port, &hints, &found);
	if (rc != 0) {
		snprintf(why, why_bytes, "address %s: %s", l->address, gai_strerror(rc));
		return false;
	}
	memset(ret_addr, 0, sizeof(*ret_addr));
	memcpy(ret_addr, found->ai_addr, found->ai_addrlen);
	freeaddrinfo(found);
	return true;
}

bool
s3_http_start(struct s3_gateway *gw, const struct s3_listen *l, char *why, size_t why_bytes)
{
	/* With select() instead of poll(), the library would refuse all sockets above 1023. */
	unsigned                flags = MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC;
	struct sockaddr_storage addr;
	struct MHD_OptionItem   limits[CTL_ADMISSION_OPTION_NR];
	struct MHD_OptionItem   tls[] = {
		  {MHD_OPTION_END, 0, NULL}, {MHD_OPTION_END, 0, NULL}, {MHD_OPTION_END, 0, NULL}, {MHD_OPTION_END, 0, NULL}};

	if (!resolve(l, &addr, why, why_bytes))
		return false;
	if (addr.ss_family == AF_INET6)
		flags |= MHD_USE_IPv6;
	if (l->cert != NULL) {
		gw->cert = read_pem(l->cert, false, why, why_bytes);
		gw->key = gw->cert == NULL ? NULL : read_pem(l->key, true, why, why_bytes);
		if (gw->key == NULL)
			return false;
		flags |= MHD_USE_TLS;
		tls[0] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_MEM_KEY, 0, gw->key};
		tls[1] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_MEM_CERT, 0, gw->cert};
		tls[2] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_PRIORITIES, 0, "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"};
		gw->secure = true;
	}
	if (ctl_admission_create(CONNECTIONS_MAX, limits, &gw->admission) != 0) {
		snprintf(why, why_bytes, "out of memory");
		return false;
	}
	errno = 0;
	gw->http = MHD_start_daemon(flags, l->port, NULL, NULL, on_request, gw, MHD_OPTION_SOCK_ADDR, &addr,
				    MHD_OPTION_URI_LOG_CALLBACK, on_target, gw, MHD_OPTION_NOTIFY_COMPLETED, on_end, NULL,
				    MHD_OPTION_ARRAY, limits, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)BUFFER_BYTES,
				    MHD_OPTION_ARRAY, tls, MHD_OPTION_END);
	if (gw->http == NULL)
		snprintf(why, why_bytes, "cannot listen on port %u: %s", l->port,
			 errno == EADDRINUSE ? "another program uses it; choose another with --port"
			 : errno != 0        ? strerror(errno)
					     : "check the certificate and its key");
	return gw->http != NULL;
}

void
s3_http_stop(struct s3_gateway *gw)
{
	if (gw->http != NULL)
		MHD_stop_daemon(gw->http);
	gw->http = NULL;
	ctl_admission_destroy(gw->admission);
	gw->admission = NULL;
	free(gw->cert);
	free(gw->key);
	gw->cert = gw->key = NULL;
}

uint16_t
s3_http_port(const struct s3_gateway *gw)
{
	const union MHD_DaemonInfo *info = MHD_get_daemon_info(gw->http, MHD_DAEMON_INFO_BIND_PORT);

	return info == NULL ? 0 : info->port;
}
