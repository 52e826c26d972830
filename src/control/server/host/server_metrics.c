/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A request reads the engines' shared memory, so they do nothing for it. An engine that has ended is left out, whatever its memory
 * still says.
 */
#include "control/common/ctl_admission.h"
#include "control/server/host/server_metrics.h"

#include <arpa/inet.h>
#include <errno.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "base/telemetry.h"
#include "cli/cli.h"
#include "control/pki/ctl_cert.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/host/server_prom.h"
#include "control/server/status/status.h"
#include "http/http_server.h"
#include "platform/platform.h"

#define CONNECTION_MAX 64u

/** An engine as it was when a request came. */
struct seen {
	uint32_t rank;
	bool     runs;
};

static void
add_certs(const struct server *srv, struct prom *prom)
{
	const struct ctl_transport *t = &srv->cfg->transport_config;
	const char *const           files[] = {t->ca_cert, t->cert};
	char                        labels[PROM_LABEL_BYTES], path[PROM_LABEL_BYTES - 16];
	time_t                      end;

	for (size_t i = 0; i < ARRAY_NR(files) && !t->allow_insecure; i++) {
		if (ctl_cert_end(files[i], &end) != 0)
			continue;
		snprintf(labels, sizeof(labels), "file=\"%s\"", prom_escape(files[i], path, sizeof(path)));
		prom_add(prom, PROM_GAUGE, "daos_server_certificate_end_timestamp_seconds", "When a certificate expires", labels,
			 end);
	}
}

static void
add_engine(const struct server *srv, struct prom *prom, uint32_t idx, const struct seen *seen)
{
	struct d_tm *tm;
	char         name[64], labels[64];

	snprintf(labels, sizeof(labels), "engine=\"%u\"", idx);
	prom_add(prom, PROM_GAUGE, "daos_server_engine_up", "1: the engine runs and has joined the system", labels, seen->runs);
	d_tm_engine_name(srv->cfg->socket_dir, idx, name, sizeof(name));
	if (!seen->runs || d_tm_open(name, &tm) != 0)
		return;
	prom_add_engine(prom, tm, seen->rank);
	d_tm_close(tm);
}

/** Metrics name pools by UUID, which stays; people want to read labels. Known on every host. */
static void
add_pools(struct prom *prom, const struct ms_db *db)
{
	char    labels[PROM_LABEL_BYTES], label[2 * 128];

	MS_EACH(pool, db->pools) {
		snprintf(labels, sizeof(labels), "pool=\"%s\",label=\"%s\"", pool->uuid,
			 prom_escape(pool->label, label, sizeof(label)));
		prom_add(prom, PROM_GAUGE, "daos_pool_info", "Label of a pool", labels, 1);
	}
}

static int
collect(struct server *srv, struct prom *prom)
{
	struct seen *seen = calloc(MAX_OF(srv->cfg->engines_count, 1u), sizeof(*seen));
	char         labels[64];
	const struct ms_db *db;
	bool         leads;

	if (seen == NULL)
		return -DER_NOMEM;
	pthread_mutex_lock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		seen[i] = (struct seen){.rank = srv->engines[i].rank, .runs = srv->engines[i].state == ENGINE_JOINED};
	leads = server_leads(srv);
	db = ms_db_hold(leads ? srv->db->now : srv->known_pools);
	pthread_mutex_unlock(&srv->lock);
	for (uint32_t i = 0; i < srv->cfg->engines_count; i++)
		add_engine(srv, prom, i, &seen[i]);
	free(seen);
	if (db != NULL)
		add_pools(prom, db);
	ms_db_release(db);
	add_certs(srv, prom);
	snprintf(labels, sizeof(labels), "version=\"%s\",release=\"%d\"", D_VERSION, D_RELEASE);
	prom_add(prom, PROM_GAUGE, "daos_server_build_info", "Version of the programs", labels, 1);
	prom_add(prom, PROM_GAUGE, "daos_server_leads", "1: this host leads the management service", NULL, leads);
	prom_add(prom, PROM_GAUGE, "daos_server_time_seconds", "The host's clock", NULL, plat_realtime_ns() / 1e9);
	return 0;
}

static enum MHD_Result
reply(struct MHD_Connection *conn, unsigned status, const char *type, char *text, size_t bytes, enum MHD_ResponseMemoryMode mode)
{
	struct MHD_Response *resp = MHD_create_response_from_buffer(bytes, text, mode);
	enum MHD_Result      rc;

	if (resp == NULL) {
		if (mode == MHD_RESPMEM_MUST_FREE)
			free(text);
		return MHD_NO;
	}
	MHD_add_response_header(resp, "Content-Type", type);
	rc = MHD_queue_response(conn, status, resp);
	MHD_destroy_response(resp);
	return rc;
}

static enum MHD_Result
reply_page(struct MHD_Connection *conn, unsigned status, const char *page)
{
	return reply(conn, status, "text/html; charset=utf-8", (char *)page, strlen(page), MHD_RESPMEM_PERSISTENT);
}

/** @ret_text: taken, free(). */
static int
metrics_text(struct server *srv, bool typed, bool with_health, char **ret_text, size_t *ret_bytes)
{
	struct prom *prom;
	int          rc = prom_create(&prom);

	if (rc != 0)
		return rc;
	rc = collect(srv, prom);
	if (with_health)
		status_add_metrics(srv, prom);
	if (rc == 0)
		rc = prom_text(prom, typed, ret_text, ret_bytes);
	prom_destroy(prom);
	return rc;
}

/** Does a line belong to one of the families? Comments have the name behind `# HELP ` or `# TYPE `. */
static bool
is_wanted(const char *line, const json_t *names)
{
	const char   *at = line[0] == '#' ? line + 7 : line;
	const json_t *name;
	size_t        i;

	json_array_foreach(names, i, name) {
		const char *text = json_string_value(name);
		size_t      len = text != NULL ? strlen(text) : 0;

		if (len > 0 && strncmp(at, text, len) == 0 && strchr(" {_", at[len]) != NULL)
			return true;
	}
	return false;
}

/** Takes the other lines out. */
static void
keep_wanted(char *text, const json_t *names)
{
	char *to = text, *next;

	for (char *line = text; *line != '\0'; line = next) {
		size_t len = strcspn(line, "\n");

		len += line[len] == '\n';
		next = line + len;
		if (len > 7 && is_wanted(line, names)) {
			memmove(to, line, len);
			to += len;
		}
	}
	*to = '\0';
}

int
method_metrics(struct server *srv, json_t *req, struct answer *a)
{
	const json_t *names = json_object_get(req, "names");
	char         *text;
	size_t        bytes;
	int           rc = metrics_text(srv, true, json_array_size(names) == 0, &text, &bytes);

	if (rc != 0)
		return rc;
	if (json_array_size(names) > 0)
		keep_wanted(text, names);
	a->response = json_pack("{s:s}", "text", text);
	free(text);
	return a->response != NULL ? 0 : -DER_NOMEM;
}

static enum MHD_Result
reply_metrics(struct server *srv, struct MHD_Connection *conn)
{
	bool   typed = MHD_lookup_connection_value(conn, MHD_GET_ARGUMENT_KIND, "typed") != NULL;
	char  *text;
	size_t bytes;
	int    rc = metrics_text(srv, typed, true, &text, &bytes);

	if (rc != 0)
		return reply_page(conn, MHD_HTTP_INTERNAL_SERVER_ERROR, "not enough memory\n");
	return reply(conn, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", text, bytes, MHD_RESPMEM_MUST_FREE);
}

static enum MHD_Result
handle(void *cls, struct MHD_Connection *conn, const char *url, const char *method, const char *version, const char *data,
       size_t *data_bytes, void **con_cls)
{
	static int begun;

	if (*con_cls == NULL) { /* the headers alone are here */
		*con_cls = &begun;
		return MHD_YES;
	}
	if (*data_bytes > 0) {
		*data_bytes = 0;
		return MHD_YES;
	}
	if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
		return reply_page(conn, MHD_HTTP_METHOD_NOT_ALLOWED, "metrics are read with GET\n");
	if (strcmp(url, "/metrics") == 0) {
		enum MHD_Result result;

		ctl_admission_work_begin(conn);
		result = reply_metrics(cls, conn);
		ctl_admission_work_end(conn);
		return result;
	}
	if (strcmp(url, "/") == 0)
		return reply_page(conn, MHD_HTTP_OK,
				  "<!DOCTYPE html><html lang=\"en\"><title>DAOS</title><p><a href=\"/metrics\">Metrics of this "
				  "host</a></html>\n");
	return reply_page(conn, MHD_HTTP_NOT_FOUND, "metrics are at /metrics\n");
}

int
server_metrics_start(struct server *srv)
{
	uint32_t                port = srv->cfg->telemetry_port;
	struct MHD_OptionItem   limits[CTL_ADMISSION_OPTION_NR];
	struct http_server_args args = {.port = (uint16_t)port, .on_request = handle, .arg = srv, .admission = limits};
	int                     rc;

	if (port == 0)
		return 0;
	rc = server_listen_addr(srv->cfg, port, &args.addr);
	if (rc == 0)
		rc = ctl_admission_create(CONNECTION_MAX, limits, &srv->metrics_admission);
	if (rc != 0)
		return rc;
	srv->metrics = http_server_start(&args);
	if (srv->metrics != NULL)
		return 0;
	server_say("cannot listen on telemetry_port %u: %s%s", port, strerror(errno),
		   errno == EADDRINUSE ? "; another program uses it, maybe another server of this host: each needs its own" : "");
	return errno == EADDRINUSE ? -DER_BUSY : -DER_NOMEM;
}

void
server_metrics_stop(struct server *srv)
{
	if (srv->metrics != NULL)
		MHD_stop_daemon(srv->metrics);
	srv->metrics = NULL;
	ctl_admission_destroy(srv->metrics_admission);
	srv->metrics_admission = NULL;
}
