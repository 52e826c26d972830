/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A connection serves one call at a time. Those that are free are kept for the next ones. */
#include "console/console_call.h"

#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>

#include "control/common/ctl_http.h"

#define FREE_MAX  8
#define CONNECT_MS 10000
#define TIMEOUT_S 300
/* Of one host of many: one that is gone shall not keep the others waiting. */
#define HOST_CONNECT_MS 1000
#define HOST_MS         20000

struct con_calls {
	pthread_mutex_t  lock;
	struct ctl_http *free[FREE_MAX];
	uint32_t         free_nr;
};

int
con_calls_open(struct console *con)
{
	con->calls = calloc(1, sizeof(*con->calls));
	if (con->calls == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&con->calls->lock, NULL);
	return 0;
}

void
con_calls_close(struct console *con)
{
	if (con->calls == NULL)
		return;
	while (con->calls->free_nr > 0)
		ctl_http_close(con->calls->free[--con->calls->free_nr]);
	pthread_mutex_destroy(&con->calls->lock);
	free(con->calls);
	con->calls = NULL;
}

static int
take(struct console *con, struct ctl_http **ret_http, char error[CON_ERROR_BYTES])
{
	struct con_calls *calls = con->calls;
	struct ctl_http  *http = NULL;
	int               rc;

	pthread_mutex_lock(&calls->lock);
	if (calls->free_nr > 0)
		http = calls->free[--calls->free_nr];
	pthread_mutex_unlock(&calls->lock);
	if (http == NULL) {
		rc = ctl_http_open(&con->admin, TIMEOUT_S, &http, error, CON_ERROR_BYTES);
		if (rc != 0)
			return rc;
		ctl_http_set_system(http, con->system);
	}
	*ret_http = http;
	return 0;
}

static void
give(struct console *con, struct ctl_http *http)
{
	struct con_calls *calls = con->calls;

	pthread_mutex_lock(&calls->lock);
	if (calls->free_nr < FREE_MAX) {
		calls->free[calls->free_nr++] = http;
		http = NULL;
	}
	pthread_mutex_unlock(&calls->lock);
	ctl_http_close(http);
}

int
con_call(struct console *con, const char *method, const json_t *request, json_t **ret_response, char error[CON_ERROR_BYTES])
{
	struct ctl_http *http;
	int              rc = take(con, &http, error);

	if (rc != 0)
		return rc;
	ctl_http_set_timeout(http, CONNECT_MS, TIMEOUT_S * 1000);
	rc = ctl_ms_call(http, &con->server, 1, CTL_PORT_DEFAULT, method, request, ret_response, error, CON_ERROR_BYTES);
	give(con, http);
	return rc;
}

static int
call_host_within(struct console *con, const char *host, uint32_t connect_ms, uint32_t ms, const char *method, const json_t *request,
		 json_t **ret_response, char error[CON_ERROR_BYTES])
{
	struct ctl_http *http;
	int              rc = take(con, &http, error);

	if (rc != 0)
		return rc;
	ctl_http_set_timeout(http, connect_ms, ms);
	rc = ctl_http_call(http, host, CTL_PORT_DEFAULT, method, request, ret_response, error, CON_ERROR_BYTES);
	give(con, http);
	return rc;
}

int
con_call_host(struct console *con, const char *host, const char *method, const json_t *request, json_t **ret_response,
	      char error[CON_ERROR_BYTES])
{
	return call_host_within(con, host, CONNECT_MS, TIMEOUT_S * 1000, method, request, ret_response, error);
}

/** Is the member's host to be asked, and was not yet? */
static const char *
host_of(const json_t *member, const char *state, const json_t *asked)
{
	const char *host = json_string_value(json_object_get(member, "addr"));
	const char *is = json_string_value(json_object_get(member, "state"));

	if (host == NULL || is == NULL || (state != NULL && strcmp(state, is) != 0) || json_object_get(asked, host) != NULL)
		return NULL;
	return host;
}

int
con_call_hosts(struct console *con, const char *state, const char *method, const json_t *request, json_t **ret_response,
	       char error[CON_ERROR_BYTES])
{
	json_t *system, *member, *all;
	size_t  i;
	int     rc = con_call(con, "system/query", NULL, &system, error);

	if (rc != 0)
		return rc;
	all = json_object();
	json_array_foreach(json_object_get(system, "members"), i, member) {
		const char *host = host_of(member, state, all);
		json_t     *one;

		if (host == NULL)
			continue;
		if (call_host_within(con, host, HOST_CONNECT_MS, HOST_MS, method, request, &one, error) != 0)
			one = json_pack("{s:s}", "error", error);
		json_object_set_new(all, host, one);
	}
	json_decref(system);
	*ret_response = all;
	return 0;
}
