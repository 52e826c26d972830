/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_follow_metrics.h"

#ifdef HAS_MICROHTTPD

#include <errno.h>
#include <microhttpd.h>
#include <string.h>
#include <time.h>

#include "control/common/ctl_addr.h"
#include "http/http_server.h"

#define PORT_DEFAULT   9193
#define CONNECTION_MAX 64u
#define IDLE_S         10u

static void
print_name(FILE *out, const struct follow_metrics *metrics, const char *name, const char *type, const char *help)
{
	fprintf(out, "# HELP %s %s\n# TYPE %s %s\n%s{%s} ", name, help, name, type, name, metrics->labels);
}

static void
print_lag(FILE *out, daos_epoch_t copied_time)
{
	struct timespec now, copied;

	clock_gettime(CLOCK_REALTIME, &now);
	if (copied_time == 0 || daos_hlc2timespec(copied_time, &copied) != 0)
		fprintf(out, "+Inf\n");
	else
		fprintf(out, "%.3f\n",
			MAX_OF((double)(now.tv_sec - copied.tv_sec) + (double)(now.tv_nsec - copied.tv_nsec) / 1e9, 0.0));
}

static void
print_metrics(FILE *out, const struct follow_metrics *metrics)
{
	print_name(out, metrics, "daos_follow_lag_seconds", "gauge", "The age of the state that the copy has.");
	print_lag(out, metrics->copied_time);
	print_name(out, metrics, "daos_follow_connected", "gauge", "Whether the follower is connected to the copy.");
	fprintf(out, "%d\n", (int)metrics->is_connected);
	print_name(out, metrics, "daos_follow_transfers_total", "counter", "Completed transfers.");
	fprintf(out, "%llu\n", (unsigned long long)metrics->transfer_nr);
	print_name(out, metrics, "daos_follow_failures_total", "counter", "Failed connections and transfers.");
	fprintf(out, "%llu\n", (unsigned long long)metrics->failure_nr);
	print_name(out, metrics, "daos_follow_sent_bytes_total", "counter", "Bytes of changes that were sent.");
	fprintf(out, "%llu\n", (unsigned long long)metrics->sent_bytes);
}

static enum MHD_Result
handle_request(void *arg, struct MHD_Connection *conn, const char *url, const char *method, const char *version, const char *upload,
	       size_t *upload_bytes, void **state)
{
	char                 text[8192] = "";
	FILE                *out = fmemopen(text, sizeof(text) - 1, "w");
	bool                 is_found = strcmp(url, "/metrics") == 0;
	struct MHD_Response *response;
	enum MHD_Result      result;

	if (out == NULL)
		return MHD_NO;
	if (is_found)
		print_metrics(out, arg);
	else
		fprintf(out, "metrics are at /metrics\n");
	(void)fclose(out);
	response = MHD_create_response_from_buffer(strlen(text), text, MHD_RESPMEM_MUST_COPY);
	if (response == NULL)
		return MHD_NO;
	(void)MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, "text/plain; version=0.0.4");
	result = MHD_queue_response(conn, is_found ? MHD_HTTP_OK : MHD_HTTP_NOT_FOUND, response);
	MHD_destroy_response(response);
	return result;
}

int
follow_metrics_start(struct cli *cli, struct follow_metrics *metrics)
{
	const char             *text = cli_get(cli, "metrics");
	struct http_server_args args = {
		.on_request = handle_request, .arg = metrics, .connection_max = CONNECTION_MAX, .idle_s = IDLE_S};
	struct ctl_addr         addr;
	char                    why[256];

	if (text == NULL)
		return CLI_OK;
	if (ctl_addr_parse(text, PORT_DEFAULT, &addr, why, sizeof(why)) != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--metrics=%s: %s", text, why);
	if (ctl_host_resolve(addr.host, &args.addr) != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--metrics=%s: the host is not known", text);
	args.port = (uint16_t)addr.port;
	metrics->server = http_server_start(&args);
	return metrics->server != NULL ? CLI_OK : daos_cli_errno(cli, "cannot listen on --metrics", text, errno ?: EINVAL);
}

void
follow_metrics_stop(struct follow_metrics *metrics)
{
	if (metrics->server != NULL)
		MHD_stop_daemon(metrics->server);
}

#else

int
follow_metrics_start(struct cli *cli, struct follow_metrics *metrics)
{
	if (!cli_has(cli, "metrics"))
		return CLI_OK;
	return cli_fail(cli, CLI_USAGE, -DER_NOTSUPPORTED, "--metrics: this program was built without libmicrohttpd");
}

void
follow_metrics_stop(struct follow_metrics *metrics)
{
}

#endif
