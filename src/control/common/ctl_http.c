/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <curl/curl.h>
#include <daos_errno.h>
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uuid/uuid.h>

#include "base/key_file.h"
#include "base/util.h"
#include "control/common/ctl_addr.h"
#include "control/pki/ctl_cert.h"
#include "control/pki/ctl_servers.h"
#include "control/common/ctl_http.h"
#include "control/common/ctl_ms_cache.h"
#include "platform/platform.h"

#define BODY_MAX       (64u << 20)
#define CONNECT_MS     10000L
#define CONNECT_ONE_MS 1000L /* to one host of several */
#define GONE_MS        3000  /* a host whose kernel acknowledges nothing for so long, however long its server may take */
#define SILENT_ROUNDS  20    /* then hosts that took too long are asked again */
#define PATIENCE_MS    8000
#define ELECTING_US    100000 /* between two questions who leads */
#define BUSY_LEADER_MS 3000   /* a silent leader that replicas still name after this time is busy, not lost */
#define RESENDS_MAX    8      /* attempts that a change of the leader interrupts, and that renew the patience */
#define ENDING_MS      2000   /* a call of a program that ends */

static uint64_t ending_ns; /* since when this program ends; 0: it does not */

/* It belongs to the process, so that no caller can leave it out of a request. */
static pthread_mutex_t system_uuid_lock = PTHREAD_MUTEX_INITIALIZER;
static char            system_uuid[37];
static int (*server_check)(void *arg, const char *key_id, json_t **ret_known, char *why);
static void *server_check_arg;

struct ctl_http {
	CURL                       *curl;
	struct curl_slist          *headers, *connect_to;
	const struct ctl_transport *transport; /* borrowed */
	const char                 *system;    /* borrowed */
	uint32_t                    host_idx;  /* of the management service's hosts: who was asked last */
	uint32_t                    patience_ms;
	char                       *cache_path; /* NULL: none */
	json_t                     *ms_hosts;   /* "mgmt_svc_hosts" of the last successful reply that had them */
	json_t                     *ms_names;   /* "mgmt_svc_names" likewise */
	uint64_t                    begun_ns; /* the present call */
	bool                        answered; /* a server did, so certificates are in order */
	enum { CALL_UNSENT, CALL_UNANSWERED, CALL_ANSWERED } last_call;
	char                        curl_error[CURL_ERROR_SIZE];
	char                        distrust[CTL_WHY_BYTES]; /* why check_server() has stopped the present call */

	json_t *servers;    /* the keys that a client accepts; NULL: all */
	bool    asks_chain; /* the present call tells no secret, and its reply is not trusted */
	char    refused[CTL_KEY_ID_BYTES], refused_addr[CTL_ADDR_TEXT]; /* the server of the last call, if it is unlisted */
	char    endorsed[CTL_KEY_ID_BYTES];                             /* an unlisted key that the present call accepts */
	char    leader[CTL_ADDR_TEXT];                                  /* the last known leader of the management service */
};

struct body {
	char  *data;
	size_t len;
};

static size_t
body_write(char *data, size_t size, size_t nr, void *arg)
{
	struct body *b = arg;
	char        *bigger;

	if (b->len + size * nr > BODY_MAX)
		return 0;
	bigger = realloc(b->data, b->len + size * nr + 1);
	if (bigger == NULL)
		return 0;
	memcpy(bigger + b->len, data, size * nr);
	b->data = bigger;
	b->len += size * nr;
	b->data[b->len] = '\0';
	return size * nr;
}

void
ctl_http_end_soon(void)
{
	__atomic_store_n(&ending_ns, plat_now_ns(), __ATOMIC_RELAXED);
}

/** A program that takes signals between calls only has one waiting. */
static bool
was_told_to_end(void)
{
	sigset_t set;

	return sigpending(&set) == 0 && (sigismember(&set, SIGTERM) == 1 || sigismember(&set, SIGINT) == 1);
}

static bool
is_ending(void)
{
	if (__atomic_load_n(&ending_ns, __ATOMIC_RELAXED) == 0 && was_told_to_end())
		ctl_http_end_soon();
	return __atomic_load_n(&ending_ns, __ATOMIC_RELAXED) != 0;
}

/** Called about once a second, too, while nothing arrives. */
static int
gives_up(void *arg, curl_off_t down_all, curl_off_t down, curl_off_t up_all, curl_off_t up)
{
	const struct ctl_http *http = arg;
	uint64_t               since_ns;

	if (!is_ending())
		return 0;
	since_ns = MAX_OF(http->begun_ns, __atomic_load_n(&ending_ns, __ATOMIC_RELAXED));
	return plat_now_ns() > since_ns + ENDING_MS * NSEC_PER_MSEC;
}

/** Else a call that is under way when its host loses power, or its network, would wait for all of its time. */
static int
socket_watch(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){GONE_MS}, sizeof(int));
	return CURL_SOCKOPT_OK;
}

static int
check_files(const struct ctl_transport *t, char *errors, size_t errors_bytes)
{
	const char *files[] = {t->ca_cert, t->cert, t->key};
	struct stat st;
	int         i;

	for (i = 0; i < ARRAY_NR(files); i++) {
		if (access(files[i], R_OK) == 0)
			continue;
		snprintf(errors, errors_bytes, "cannot read %s: %s; " CTL_CERT_MISSING_ADVICE, files[i], strerror(errno));
		return -DER_NO_CERT;
	}
	if (stat(t->key, &st) == 0 && !d_key_file_is_private(&st)) {
		snprintf(errors, errors_bytes, "key %s is accessible to other users (mode %03o); run chmod 0400 on it", t->key,
			 st.st_mode & 0777);
		return -DER_BAD_CERT;
	}
	return 0;
}

void
ctl_http_set_server_check(int (*check)(void *arg, const char *key_id, json_t **ret_known, char *why), void *arg)
{
	server_check = check;
	server_check_arg = arg;
}

void
ctl_http_set_servers(struct ctl_http *http, json_t *list)
{
	json_decref(http->servers);
	http->servers = json_incref(list);
}

json_t *
ctl_http_refused_server(const struct ctl_http *http)
{
	return http->refused[0] != '\0' ? json_pack("{s:s, s:s}", "id", http->refused, "addr", http->refused_addr) : NULL;
}

/** A server has the whole list of keys instead. */
static bool
learns_servers(const struct ctl_http *http)
{
	return server_check == NULL && !http->transport->allow_insecure && http->transport->ca_cert != NULL && !http->asks_chain;
}

/** Root on a storage host must reach its own server, to repair the list or to hear of the removal. */
static bool
is_own_server(const struct ctl_transport *t, const char *id)
{
	const char *slash = t->key != NULL ? strrchr(t->key, '/') : NULL;
	char        path[PATH_MAX], why[CTL_WHY_BYTES], own[CTL_KEY_ID_BYTES];
	X509       *cert;

	if (slash == NULL || id[0] == '\0')
		return false;
	snprintf(path, sizeof(path), "%.*s/server.crt", (int)(slash - t->key), t->key);
	cert = ctl_pki_cert_load(path, why);
	ctl_pki_key_id(cert, own);
	X509_free(cert);
	return strcmp(own, id) == 0;
}

/** The check of a server that calls another one. */
static bool
accepts_peer(struct ctl_http *http, const char id[CTL_KEY_ID_BYTES])
{
	ctl_http_set_servers(http, NULL);
	if (server_check(server_check_arg, id, &http->servers, http->distrust) == 0)
		return true;
	if (http->servers == NULL || id[0] == '\0')
		return false;
	if (strcmp(id, http->endorsed) != 0) {
		memcpy(http->refused, id, CTL_KEY_ID_BYTES);
		return false;
	}
	http->distrust[0] = '\0';
	return true;
}

/** Runs before each request, also on a connection that is reused. */
static int
check_server(void *arg, char *peer_ip, char *own_ip, int peer_port, int own_port)
{
	struct ctl_http            *http = arg;
	struct curl_tlssessioninfo *tls = NULL;
	char                        id[CTL_KEY_ID_BYTES] = "";

	if ((server_check == NULL && http->servers == NULL) || http->transport->allow_insecure || http->asks_chain)
		return CURL_PREREQFUNC_OK;
	if (curl_easy_getinfo(http->curl, CURLINFO_TLS_SSL_PTR, &tls) == CURLE_OK && tls->backend == CURLSSLBACKEND_OPENSSL &&
	    tls->internals != NULL)
		ctl_pki_key_id(SSL_get0_peer_certificate(tls->internals), id);
	if (server_check != NULL)
		return accepts_peer(http, id) ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
	if (ctl_servers_have(http->servers, id) || (id[0] != '\0' && strcmp(id, http->endorsed) == 0) ||
	    (strcmp(peer_ip, own_ip) == 0 && is_own_server(http->transport, id)))
		return CURL_PREREQFUNC_OK;
	memcpy(http->refused, id, sizeof(id));
	ctl_addr_text(peer_ip, (uint32_t)peer_port, http->refused_addr, sizeof(http->refused_addr));
	if (learns_servers(http))
		ctl_servers_explain(http->transport->ca_cert, id, http->distrust);
	else
		ctl_why_set(http->distrust, "it " CTL_KEY_REVOKED "; `dmg token create` prints a token with the present hosts");
	return CURL_PREREQFUNC_ABORT;
}

static void
set_tls(CURL *c, const struct ctl_transport *t)
{
	curl_easy_setopt(c, CURLOPT_CAINFO, t->ca_cert);
	curl_easy_setopt(c, CURLOPT_CAPATH, NULL);
	curl_easy_setopt(c, CURLOPT_SSLCERT, t->cert);
	curl_easy_setopt(c, CURLOPT_SSLKEY, t->key);
	curl_easy_setopt(c, CURLOPT_SSL_VERIFYPEER, 1L);
	curl_easy_setopt(c, CURLOPT_SSL_VERIFYHOST, 2L);
	curl_easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
}

static int
http_create(const struct ctl_transport *transport, uint32_t timeout_s, struct ctl_http **ret_http)
{
	struct ctl_http *http = calloc(1, sizeof(*http));

	if (http == NULL)
		return -DER_NOMEM;
	http->transport = transport;
	http->patience_ms = PATIENCE_MS;
	http->curl = curl_easy_init();
	http->headers = curl_slist_append(NULL, "Content-Type: application/json");
	if (http->curl == NULL || http->headers == NULL) {
		ctl_http_close(http);
		return -DER_NOMEM;
	}
	if (!transport->allow_insecure)
		set_tls(http->curl, transport);
	curl_easy_setopt(http->curl, CURLOPT_HTTPHEADER, http->headers);
	curl_easy_setopt(http->curl, CURLOPT_WRITEFUNCTION, body_write);
	curl_easy_setopt(http->curl, CURLOPT_ERRORBUFFER, http->curl_error);
	curl_easy_setopt(http->curl, CURLOPT_TIMEOUT, (long)timeout_s);
	curl_easy_setopt(http->curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	curl_easy_setopt(http->curl, CURLOPT_TCP_KEEPALIVE, 1L);
	curl_easy_setopt(http->curl, CURLOPT_TCP_KEEPIDLE, 1L);
	curl_easy_setopt(http->curl, CURLOPT_TCP_KEEPINTVL, 1L);
	curl_easy_setopt(http->curl, CURLOPT_SOCKOPTFUNCTION, socket_watch);
	curl_easy_setopt(http->curl, CURLOPT_NOSIGNAL, 1L);
	/* If hosts exchange their addresses, a cached one leads to the wrong host, and that connection would then be kept. */
	curl_easy_setopt(http->curl, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
	curl_easy_setopt(http->curl, CURLOPT_NOPROGRESS, 0L);
	curl_easy_setopt(http->curl, CURLOPT_XFERINFOFUNCTION, gives_up);
	curl_easy_setopt(http->curl, CURLOPT_XFERINFODATA, http);
	curl_easy_setopt(http->curl, CURLOPT_PREREQFUNCTION, check_server);
	curl_easy_setopt(http->curl, CURLOPT_PREREQDATA, http);
	/* A proxy between the nodes of a storage system is a mistake of the environment. */
	curl_easy_setopt(http->curl, CURLOPT_NOPROXY, "*");
	*ret_http = http;
	return 0;
}

int
ctl_http_open(const struct ctl_transport *transport, uint32_t timeout_s, struct ctl_http **ret_http, char *errors,
	      size_t errors_bytes)
{
	int rc = transport->allow_insecure ? 0 : check_files(transport, errors, errors_bytes);

	return rc != 0 ? rc : http_create(transport, timeout_s, ret_http);
}

int
ctl_http_open_anonymous(const char *ca_pem, uint32_t timeout_s, struct ctl_http **ret_http)
{
	static const struct ctl_transport without_files;
	struct curl_blob ca = {.data = (void *)ca_pem, .len = ca_pem != NULL ? strlen(ca_pem) : 0, .flags = CURL_BLOB_COPY};
	int              rc = http_create(&without_files, timeout_s, ret_http);

	if (rc != 0)
		return rc;
	if (ca_pem == NULL) {
		curl_easy_setopt((*ret_http)->curl, CURLOPT_SSL_VERIFYPEER, 0L);
	} else if (curl_easy_setopt((*ret_http)->curl, CURLOPT_CAINFO_BLOB, &ca) != CURLE_OK) {
		ctl_http_close(*ret_http);
		return -DER_NOMEM;
	}
	return 0;
}

void
ctl_http_set_system(struct ctl_http *http, const char *name)
{
	http->system = name;
}

void
ctl_http_set_system_uuid(const char *uuid)
{
	pthread_mutex_lock(&system_uuid_lock);
	snprintf(system_uuid, sizeof(system_uuid), "%s", uuid);
	pthread_mutex_unlock(&system_uuid_lock);
}

void
ctl_http_set_names(struct ctl_http *http, json_t *names)
{
	json_decref(http->ms_names);
	http->ms_names = names;
}

void
ctl_http_set_cache(struct ctl_http *http, const char *path)
{
	free(http->cache_path);
	http->cache_path = strdup(path);
}

void
ctl_http_set_patience(struct ctl_http *http, uint32_t ms)
{
	http->patience_ms = ms;
}

void
ctl_http_set_timeout(struct ctl_http *http, uint32_t connect_ms, uint32_t ms)
{
	curl_easy_setopt(http->curl, CURLOPT_CONNECTTIMEOUT_MS, (long)connect_ms);
	curl_easy_setopt(http->curl, CURLOPT_TIMEOUT_MS, (long)ms);
}

void
ctl_http_close(struct ctl_http *http)
{
	if (http == NULL)
		return;
	curl_easy_cleanup(http->curl);
	curl_slist_free_all(http->headers);
	curl_slist_free_all(http->connect_to);
	json_decref(http->ms_hosts);
	json_decref(http->ms_names);
	json_decref(http->servers);
	free(http->cache_path);
	free(http);
}

static int
transport_error(struct ctl_http *http, CURLcode code, const char *host, char *errors, size_t errors_bytes)
{
	const char *hint = "is daos_server running there?";
	long        err = 0;
	int         rc = -DER_UNREACH;

	if (http->distrust[0] != '\0') {
		snprintf(errors, errors_bytes, "%s: nothing was sent to this server: %s", host, http->distrust);
		return -DER_UNREACH;
	}
	if (code == CURLE_RECV_ERROR || code == CURLE_SEND_ERROR)
		curl_easy_getinfo(http->curl, CURLINFO_OS_ERRNO, &err);
	if (err == ETIMEDOUT || err == EHOSTUNREACH || err == ENETUNREACH) {
		snprintf(errors, errors_bytes, "%s: the host stopped responding during the request; check the host and the network",
			 host);
		return -DER_TIMEDOUT;
	}
	if (http->answered && (code == CURLE_RECV_ERROR || code == CURLE_SEND_ERROR || code == CURLE_GOT_NOTHING)) {
		snprintf(errors, errors_bytes, "%s: daos_server exited during the request", host);
		return rc;
	}
	switch (code) {
	case CURLE_OPERATION_TIMEDOUT:
		hint = "the server did not answer in time";
		rc = -DER_TIMEDOUT;
		break;
	case CURLE_ABORTED_BY_CALLBACK:
		hint = "the request was canceled because this program is exiting";
		rc = -DER_SHUTDOWN;
		break;
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_CONNECT_ERROR:
	case CURLE_SSL_CERTPROBLEM:
	case CURLE_RECV_ERROR:
	case CURLE_SEND_ERROR:
		hint = "certificates of both sides must come from the same CA, and both sides must agree on allow_insecure";
		rc = -DER_BAD_CERT;
		break;
	case CURLE_GOT_NOTHING:
		hint = "the server uses HTTPS: configure certificates, or set allow_insecure on both sides";
		rc = -DER_PROTO;
		break;
	case CURLE_COULDNT_RESOLVE_HOST:
		hint = "no such host";
		break;
	default:
		break;
	}
	snprintf(errors, errors_bytes, "%s: %s; %s", host,
		 http->curl_error[0] ? http->curl_error : curl_easy_strerror(code), hint);
	return rc;
}

static int
take_answer(struct ctl_http *http, const struct body *b, long http_status, const char *host, json_t **ret_response, char *errors,
	    size_t errors_bytes)
{
	json_error_t jerr;
	json_t      *doc = b->data ? json_loadb(b->data, b->len, 0, &jerr) : NULL;
	const char  *text = json_string_value(json_object_get(doc, "error"));
	int          rc = (int)json_integer_value(json_object_get(doc, "status"));

	if (http_status == 403)
		rc = -DER_NO_PERM;
	else if (!json_is_object(doc) || !json_is_integer(json_object_get(doc, "status")))
		rc = -DER_PROTO;
	if (learns_servers(http))
		ctl_servers_learn(http->transport->ca_cert, json_object_get(doc, "servers"));
	if (rc == 0 && !http->asks_chain && json_is_array(json_object_get(doc, "mgmt_svc_hosts"))) {
		json_decref(http->ms_hosts);
		http->ms_hosts = json_incref(json_object_get(doc, "mgmt_svc_hosts"));
	}
	if (rc == 0 && !http->asks_chain && json_is_array(json_object_get(doc, "mgmt_svc_names")))
		ctl_http_set_names(http, json_incref(json_object_get(doc, "mgmt_svc_names")));
	if (rc == 0 || rc == -DER_NOTLEADER) {
		json_t *response = json_object_get(doc, "response");

		*ret_response = response ? json_incref(response) : json_null();
	}
	if (rc != 0)
		snprintf(errors, errors_bytes, "%s: %s", host,
			 text                 ? text
			 : rc == -DER_PROTO   ? "the reply did not come from a daos_server"
			 : rc == -DER_NO_PERM ? "this certificate is not authorized for the request"
					      : d_errdesc(rc));
	json_decref(doc);
	return rc;
}

/**
 * Certificates of servers all carry the name "server", whatever host they run on. With TLS the URL says
 * "server" and the connection goes to the real host: the library then checks the name for us.
 */
static int
set_target(struct ctl_http *http, const struct ctl_addr *addr, const char *method)
{
	char at[CTL_ADDR_TEXT], url[512], connect_to[512];

	curl_slist_free_all(http->connect_to);
	http->connect_to = NULL;
	ctl_addr_text(addr->host, addr->port, at, sizeof(at));
	if (http->transport->allow_insecure) {
		snprintf(url, sizeof(url), "http://%s/v1/%s", at, method);
	} else {
		snprintf(url, sizeof(url), "https://server:%u/v1/%s", addr->port, method);
		snprintf(connect_to, sizeof(connect_to), "server:%u:%s", addr->port, at);
		http->connect_to = curl_slist_append(NULL, connect_to);
		if (http->connect_to == NULL)
			return -DER_NOMEM;
	}
	curl_easy_setopt(http->curl, CURLOPT_CONNECT_TO, http->connect_to);
	curl_easy_setopt(http->curl, CURLOPT_URL, url);
	return 0;
}

/** The request with "sys" in it; free(). */
static char *
request_text(const struct ctl_http *http, const json_t *request)
{
	json_t *doc = request != NULL ? json_copy((json_t *)request) : json_object();
	char   *text;

	if (http->system != NULL && json_object_get(doc, "sys") == NULL)
		json_object_set_new(doc, "sys", json_string(http->system));
	if (http->servers != NULL)
		json_object_set_new(doc, "servers_version", json_integer(ctl_servers_version(http->servers)));
	pthread_mutex_lock(&system_uuid_lock);
	if (system_uuid[0] != '\0')
		json_object_set_new(doc, "sys_uuid", json_string(system_uuid));
	pthread_mutex_unlock(&system_uuid_lock);
	text = json_dumps(doc, JSON_COMPACT);
	json_decref(doc);
	return text;
}

static int
call_once(struct ctl_http *http, const char *host, uint32_t port_default, const char *method, const json_t *request,
	  json_t **ret_response, char *errors, size_t errors_bytes)
{
	struct body     body = {0};
	struct ctl_addr addr;
	char           *text;
	long            http_status = 0;
	curl_off_t      sent_bytes = 0;
	CURLcode        code;
	int             rc = ctl_addr_parse(host, port_default, &addr, errors, errors_bytes);

	http->last_call = CALL_UNSENT;
	if (rc == 0)
		rc = set_target(http, &addr, method);
	if (rc != 0)
		return rc;
	text = request_text(http, request);
	if (text == NULL)
		return -DER_NOMEM;
	http->curl_error[0] = http->distrust[0] = '\0';
	curl_easy_setopt(http->curl, CURLOPT_WRITEDATA, &body);
	curl_easy_setopt(http->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)strlen(text));
	curl_easy_setopt(http->curl, CURLOPT_POSTFIELDS, text);
	http->begun_ns = plat_now_ns();
	code = curl_easy_perform(http->curl);
	curl_easy_getinfo(http->curl, CURLINFO_RESPONSE_CODE, &http_status);
	curl_easy_getinfo(http->curl, CURLINFO_SIZE_UPLOAD_T, &sent_bytes);
	if (code == CURLE_OK || sent_bytes > 0)
		http->last_call = code == CURLE_OK ? CALL_ANSWERED : CALL_UNANSWERED;
	http->answered |= code == CURLE_OK;
	rc = code != CURLE_OK ? transport_error(http, code, host, errors, errors_bytes)
			      : take_answer(http, &body, http_status, host, ret_response, errors, errors_bytes);
	free(text);
	free(body.data);
	return rc;
}

/** Can @host show that the key which was just refused is newer than the list? */
static bool
is_endorsed(struct ctl_http *http, const char *host, uint32_t port_default)
{
	json_t *request = json_pack("{s:s}", "id", http->refused), *reply = NULL;
	char    ignored[256];
	bool    ok;

	http->asks_chain = true;
	ok = call_once(http, host, port_default, "key/chain", request, &reply, ignored, sizeof(ignored)) == 0 &&
	     ctl_servers_lead_to(http->servers, json_object_get(reply, "chain"), http->refused);
	http->asks_chain = false;
	json_decref(request);
	json_decref(reply);
	return ok;
}

int
ctl_http_call(struct ctl_http *http, const char *host, uint32_t port_default, const char *method, const json_t *request,
	      json_t **ret_response, char *errors, size_t errors_bytes)
{
	int rc;

	if (learns_servers(http)) {
		json_decref(http->servers);
		http->servers = ctl_servers_load(http->transport->ca_cert);
	}
	http->refused[0] = http->endorsed[0] = '\0';
	rc = call_once(http, host, port_default, method, request, ret_response, errors, errors_bytes);
	if (http->refused[0] == '\0' || !is_endorsed(http, host, port_default))
		return rc;
	memcpy(http->endorsed, http->refused, sizeof(http->endorsed));
	http->refused[0] = '\0';
	return call_once(http, host, port_default, method, request, ret_response, errors, errors_bytes);
}

/* ---- the management service ---- */

/** A question, and what came of it so far. */
struct ms_call {
	struct ctl_http   *http;
	const char *const *hosts;
	uint32_t           host_nr, port_default;
	const char        *method;
	const json_t      *request;
	json_t           **ret_response;
	char              *errors;
	size_t             errors_bytes;
	json_t            *hints;      /**< the first answer of one that does not lead */
	json_t            *silent;     /**< hosts that took too long: {host: true}; they are not waited for again */
	bool               electing;   /**< one of several replicas answered: soon one will lead, if none does */
	uint64_t           busy_ns;    /**< from this time on, a silent leader counts as busy */
	char               says[1024]; /**< what it said */
	json_t            *down;       /**< hosts that did not respond to their last call: {"host:port": true} */

	uint32_t lost_office_nr; /**< attempts during which the leader changed */
	bool     is_uncertain;   /**< an attempt may have taken effect */
	int      leader_rc;      /**< a leader's last answer that it could not reach an engine, or 0 */
	char     leader_says[2048];
};

/** Worth asking another host: this one cannot be reached, does not lead, or ended while it was asked. */
static bool
try_next(const struct ms_call *c, int rc)
{
	return rc == -DER_UNREACH || rc == -DER_TIMEDOUT || rc == -DER_NOTLEADER ||
	       ((c->host_nr > 1 || c->electing) && (rc == -DER_BAD_CERT || rc == -DER_PROTO));
}

static void
note_if_down(struct ms_call *c, const char *host, int rc)
{
	struct ctl_addr addr;
	char            text[CTL_ADDR_TEXT];

	if (ctl_addr_parse(host, c->port_default, &addr, text, sizeof(text)) != 0)
		return;
	ctl_addr_text(addr.host, addr.port, text, sizeof(text));
	if (rc == -DER_UNREACH || rc == -DER_TIMEDOUT)
		json_object_set_new(c->down, text, json_true());
	else
		json_object_del(c->down, text);
}

/** An error of the method itself says more than the redirections of the other hosts. */
static void
note_attempt(struct ms_call *c, const char *host, int rc, const json_t *response)
{
	bool is_answer = c->http->last_call == CALL_ANSWERED, is_silence = rc == -DER_UNREACH || rc == -DER_TIMEDOUT;

	note_if_down(c, host, is_answer ? 0 : rc);
	if (is_answer && is_silence) {
		c->leader_rc = rc;
		snprintf(c->leader_says, sizeof(c->leader_says), "%s", c->errors);
	} else if (json_is_true(json_object_get(response, "interrupted")) ||
		   (c->http->last_call == CALL_UNANSWERED && is_silence)) {
		c->leader_rc = 0;
		c->lost_office_nr += is_answer;
		c->is_uncertain = true;
	}
}

/** The hosts that are down come first, because they are the cause. */
static void
explain_no_leader(const struct ms_call *c)
{
	char        hosts[512] = "";
	const char *host;
	json_t     *value;

	json_object_foreach(c->down, host, value)
		snprintf(hosts + strlen(hosts), sizeof(hosts) - strlen(hosts), "%s%s", hosts[0] != '\0' ? ", " : "", host);
	if (hosts[0] == '\0')
		snprintf(c->errors, c->errors_bytes, "%s", c->says);
	else
		snprintf(c->errors, c->errors_bytes, "no response from %s; see `dmg status`. %s", hosts, c->says);
}

/** Returns the error of a call that has run out of hosts or patience. @rc is that of its last attempt. */
static int
explain_failure(const struct ms_call *c, int rc)
{
	size_t len;

	if (c->leader_rc != 0) {
		snprintf(c->errors, c->errors_bytes, "%s", c->leader_says);
		return c->leader_rc;
	}
	if (c->electing)
		explain_no_leader(c);
	len = strlen(c->errors);
	if (c->is_uncertain)
		snprintf(c->errors + len, c->errors_bytes - len, ". The request was interrupted, and may have taken effect");
	return c->electing ? -DER_NOTLEADER : rc;
}

/** Ask a host, and @follow who leads as it says. */
static int
ms_ask(struct ms_call *c, const char *host, bool follow)
{
	json_t *response = NULL, *leader;
	int     rc;

	if (json_object_get(c->silent, host) != NULL)
		return -DER_TIMEDOUT;
	rc = ctl_http_call(c->http, host, c->port_default, c->method, c->request, &response, c->errors, c->errors_bytes);
	note_attempt(c, host, rc, response);
	if (rc == -DER_TIMEDOUT)
		json_object_set_new(c->silent, host, json_true());
	if (rc != -DER_NOTLEADER) {
		if (rc == 0) {
			*c->ret_response = response;
			snprintf(c->http->leader, sizeof(c->http->leader), "%s", host);
		}
		return rc;
	}
	leader = json_object_get(response, "leader");
	if (leader != NULL) {
		c->electing = true;
		snprintf(c->says, sizeof(c->says), "%s", c->errors);
		curl_easy_setopt(c->http->curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_ONE_MS);
	}
	if (follow && json_is_string(leader)) {
		if (plat_now_ns() >= c->busy_ns) { /* thousands of agents may be ahead of us */
			json_object_del(c->silent, json_string_value(leader));
			curl_easy_setopt(c->http->curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
		}
		rc = ms_ask(c, json_string_value(leader), false);
		curl_easy_setopt(c->http->curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_ONE_MS);
	}
	if (c->hints == NULL)
		c->hints = response;
	else
		json_decref(response);
	return rc;
}

/** All hosts, those first that answered last time; then those that they name. */
static int
ms_ask_all(struct ms_call *c)
{
	const json_t *named;
	int           rc = -DER_UNREACH;
	uint32_t      first = c->http->host_idx, i;

	for (i = 0; i < c->host_nr && try_next(c, rc); i++) {
		c->http->host_idx = (first + i) % c->host_nr;
		rc = ms_ask(c, c->hosts[c->http->host_idx], true);
	}
	/* The only configured host may be the one that this command removes. */
	if (try_next(c, rc) && c->http->refused[0] != '\0' && c->http->leader[0] != '\0') {
		char leader[CTL_ADDR_TEXT];

		rc = ms_ask(c, strcpy(leader, c->http->leader), true);
	}
	named = json_object_get(c->hints, "replicas");
	for (i = 0; i < json_array_size(named) && try_next(c, rc); i++)
		if (json_is_string(json_array_get(named, i)))
			rc = ms_ask(c, json_string_value(json_array_get(named, i)), false);
	json_decref(c->hints);
	c->hints = NULL;
	return rc;
}

static int
ms_call_hosts(struct ctl_http *http, const char *const *hosts, uint32_t host_nr, uint32_t port_default, const char *method,
	      const json_t *request, json_t **ret_response, char *errors, size_t errors_bytes)
{
	struct ms_call c = {
		.http = http,
		.hosts = hosts,
		.host_nr = host_nr,
		.port_default = port_default,
		.method = method,
		.request = request,
		.ret_response = ret_response,
		.errors = errors,
		.errors_bytes = errors_bytes,
		.silent = json_object(),
		.down = json_object(),
		.busy_ns = UINT64_MAX,
	};
	uint64_t end = 0;
	int      rc;

	snprintf(errors, errors_bytes, "no host is configured");
	if (host_nr > 1)
		curl_easy_setopt(http->curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_ONE_MS);
	for (uint32_t round = 1;; round++) {
		uint32_t lost_nr = c.lost_office_nr;

		rc = ms_ask_all(&c);
		/* A leader may have worked on it for long, and then have lost its office. */
		if (round == 1 || (c.lost_office_nr > lost_nr && lost_nr < RESENDS_MAX)) {
			end = plat_now_ns() + http->patience_ms * NSEC_PER_MSEC;
			c.busy_ns = plat_now_ns() + BUSY_LEADER_MS * NSEC_PER_MSEC;
		}
		if (!try_next(&c, rc) || !c.electing || plat_now_ns() >= end || is_ending())
			break;
		if (round % SILENT_ROUNDS == 0)
			json_object_clear(c.silent);
		usleep(ELECTING_US);
	}
	if (rc == -DER_TIMEDOUT && !c.electing && host_nr > 1) { /* none answered in that short time: they may be far, or busy */
		json_object_clear(c.silent);
		curl_easy_setopt(http->curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
		rc = ms_ask_all(&c);
	}
	json_decref(c.silent);
	if (try_next(&c, rc))
		rc = explain_failure(&c, rc);
	json_decref(c.down);
	return rc;
}

/** Resolves @name. Returns false unless that gives an address of another machine which is not among the @asked hosts. */
static bool
find_new_address(const char *name, const char *const *asked, uint32_t asked_nr, char ret_addr[CTL_ADDR_TEXT])
{
	struct sockaddr_storage at;
	struct ctl_addr         addr;
	char                    ip[INET6_ADDRSTRLEN];

	if (name == NULL || ctl_addr_parse(name, CTL_PORT_DEFAULT, &addr, ret_addr, CTL_ADDR_TEXT) != 0 ||
	    ctl_host_resolve(addr.host, &at) != 0 || ctl_addr_is_local(&at))
		return false;
	ctl_addr_text(ctl_ip_text(&at, ip, sizeof(ip)), addr.port, ret_addr, CTL_ADDR_TEXT);
	for (uint32_t i = 0; i < asked_nr; i++)
		if (strcmp(asked[i], ret_addr) == 0 || strcmp(asked[i], ip) == 0)
			return false;
	return true;
}

/** If none of the @hosts leads, the service may have new addresses. The names of its machines then lead to it. */
static int
ms_call_anywhere(struct ctl_http *http, const char *const *hosts, uint32_t host_nr, uint32_t port_default, const char *method,
		 const json_t *request, json_t **ret_response, char *errors, size_t errors_bytes)
{
	char        addrs[CTL_MS_NAMES_MAX][CTL_ADDR_TEXT];
	const char *moved[CTL_MS_NAMES_MAX];
	uint32_t    nr = 0;
	int         rc = ms_call_hosts(http, hosts, host_nr, port_default, method, request, ret_response, errors, errors_bytes);

	if (rc != -DER_UNREACH && rc != -DER_TIMEDOUT && rc != -DER_NOTLEADER && rc != -DER_BAD_CERT)
		return rc;
	for (size_t i = 0; i < CTL_MS_NAMES_MAX && !is_ending(); i++) {
		moved[nr] = addrs[nr];
		nr += find_new_address(json_string_value(json_array_get(http->ms_names, i)), hosts, host_nr, addrs[nr]);
	}
	return nr == 0 ? rc : ms_call_hosts(http, moved, nr, port_default, method, request, ret_response, errors, errors_bytes);
}

/** Takes the names from the cache if no reply has given any, and otherwise stores them there. */
static void
sync_cached_names(struct ctl_http *http, json_t *configured)
{
	char    path[PATH_MAX];
	json_t *cached;

	if (http->cache_path == NULL)
		return;
	snprintf(path, sizeof(path), "%s.names", http->cache_path);
	cached = ctl_ms_cache_read(path, configured);
	if (json_array_size(http->ms_names) == 0)
		ctl_http_set_names(http, json_incref(cached));
	else if (!json_equal(cached, http->ms_names))
		ctl_ms_cache_write(path, configured, http->ms_names);
	json_decref(cached);
}

/** Returns a copy of @request with an ID, by which the service recognizes a resent request. NULL: no memory. */
static json_t *
name_request(const json_t *request)
{
	json_t *named = request != NULL ? json_copy((json_t *)request) : json_object();
	uuid_t  id;
	char    text[UUID_STR_LEN];

	plat_uuid_generate(id);
	uuid_unparse_lower(id, text);
	json_object_set_new(named, "request_id", json_string(text));
	return named;
}

int
ctl_ms_call(struct ctl_http *http, const char *const *hosts, uint32_t host_nr, uint32_t port_default, const char *method,
	    const json_t *request, json_t **ret_response, char *errors, size_t errors_bytes)
{
	json_t      *configured = json_array(), *named = name_request(request), *cached;
	const char **all;
	uint32_t     nr;
	int          rc = -DER_NOMEM;

	for (uint32_t i = 0; i < host_nr; i++)
		json_array_append_new(configured, json_string(hosts[i]));
	cached = http->cache_path != NULL ? ctl_ms_cache_read(http->cache_path, configured) : NULL;
	nr = host_nr + (uint32_t)json_array_size(cached);
	all = calloc(nr + 1, sizeof(*all));
	snprintf(errors, errors_bytes, "out of memory");
	if (all != NULL && named != NULL) {
		for (uint32_t i = 0; i < nr; i++)
			all[i] = i < host_nr ? hosts[i] : json_string_value(json_array_get(cached, i - host_nr));
		sync_cached_names(http, configured);
		rc = ms_call_anywhere(http, all, nr, port_default, method, named, ret_response, errors, errors_bytes);
		sync_cached_names(http, configured);
	}
	if (rc == 0 && http->cache_path != NULL && http->ms_hosts != NULL && !json_equal(cached, http->ms_hosts))
		ctl_ms_cache_write(http->cache_path, configured, http->ms_hosts);
	free(all);
	json_decref(named);
	json_decref(cached);
	json_decref(configured);
	return rc;
}
