/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_replicas.h"

#include <arpa/inet.h>
#include <daos_errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_addr.h"
#include "control/common/ctl_http.h"
#include "control/server/server.h"
#include "platform/platform.h"

#define QUEUE_MAX  32
#define CONNECT_MS 500
#define SEND_MS    3000 /* a message may have a document of some megabytes */

/* ---- who they are ---- */

static int
compare(const void *a, const void *b)
{
	return strcmp(a, b);
}

/** Compares the part before the first dot with that of this machine's name. */
static bool
is_own_name(const char *host)
{
	char   own[256] = "";
	size_t len = strcspn(host, ".");

	return gethostname(own, sizeof(own) - 1) == 0 && strcspn(own, ".") == len && strncasecmp(own, host, len) == 0;
}

/** Finds the address of replica @i, and whether it is this server. Errors: NONEXIST the name does not resolve | INVAL */
static int
locate(const struct server_config *cfg, struct server_replicas *r, uint32_t i, struct sockaddr_storage *ret_at, char *errors,
       size_t errors_bytes)
{
	struct sockaddr_storage at;
	struct ctl_addr         addr;
	char                    ip[INET6_ADDRSTRLEN];
	int                     rc = ctl_addr_parse(r->names[i], cfg->port, &addr, errors, errors_bytes);

	if (rc != 0)
		return rc;
	if (ctl_host_resolve(addr.host, &at) != 0) {
		snprintf(errors, errors_bytes, "host %s cannot be resolved; check the name, or give an address", addr.host);
		ctl_addr_text(addr.host, addr.port, r->addrs[i], sizeof(r->addrs[i]));
		return addr.port == cfg->port && is_own_name(addr.host) ? -DER_INVAL : -DER_NONEXIST;
	}
	if (ret_at->ss_family == AF_UNSPEC || (ctl_addr_is_loopback(ret_at) && !ctl_addr_is_loopback(&at)))
		*ret_at = at;
	r->loopback_only = r->loopback_only && ctl_host_is_loopback(addr.host);
	ctl_addr_text(ctl_ip_text(&at, ip, sizeof(ip)), addr.port, r->addrs[i], sizeof(r->addrs[i]));
	if (addr.port != cfg->port || !ctl_addr_is_local(&at))
		return 0;
	if (r->self != 0) {
		snprintf(errors, errors_bytes, "%s and %s are the same host", r->names[r->self - 1], r->names[i]);
		return -DER_INVAL;
	}
	r->self = i + 1;
	return 0;
}

int
server_replicas_find(const struct server_config *cfg, bool contacts_only, struct server_replicas *r,
		     struct sockaddr_storage *ret_at, char *errors, size_t errors_bytes)
{
	struct ctl_addr addr;
	char            first[sizeof(r->names[0])];
	uint32_t        unresolved_nr = 0;
	int             rc = 0;

	memset(r, 0, sizeof(*r));
	r->nr = MAX_OF(cfg->ms_replicas_count, 1u);
	D_ASSERT(r->nr <= SERVER_REPLICAS_MAX);
	for (uint32_t i = 0; i < r->nr && rc == 0; i++) {
		rc = ctl_addr_parse(cfg->ms_replicas_count ? cfg->ms_replicas[i] : "localhost", cfg->port, &addr, errors,
				    errors_bytes);
		if (rc == 0)
			ctl_addr_text(addr.host, addr.port, r->names[i], sizeof(r->names[i]));
	}
	strcpy(first, r->names[0]);
	if (rc == 0)
		qsort(r->names, r->nr, sizeof(r->names[0]), compare);
	r->loopback_only = true;
	ret_at->ss_family = AF_UNSPEC;
	for (uint32_t i = 0; i < r->nr && rc == 0; i++) {
		rc = locate(cfg, r, i, ret_at, errors, errors_bytes);
		/* A majority is enough, because each call resolves the name again. */
		if (rc == -DER_NONEXIST && (++unresolved_nr <= r->nr / 2 || contacts_only))
			rc = 0;
	}
	r->loopback_only = r->loopback_only && unresolved_nr < r->nr;
	r->is_first = r->self != 0 && strcmp(r->names[r->self - 1], first) == 0;
	return rc;
}

json_t *
server_replicas_json(const struct server_replicas *r)
{
	json_t *names = json_array();

	for (uint32_t i = 0; i < r->nr; i++)
		json_array_append_new(names, json_string(r->names[i]));
	return names;
}

char *
server_names_text(const json_t *names, char *buf, size_t bytes)
{
	size_t len = 0;

	buf[0] = '\0';
	for (size_t i = 0; i < json_array_size(names) && len < bytes; i++) {
		const char *name = json_string_value(json_array_get(names, i));

		len += (size_t)snprintf(buf + len, bytes - len, "%s%s", i > 0 ? ", " : "", name != NULL ? name : "?");
	}
	return buf;
}

char *
server_replicas_text(const struct server_replicas *r, char *buf, size_t bytes)
{
	json_t *names = server_replicas_json(r);

	server_names_text(names, buf, bytes);
	json_decref(names);
	return buf;
}

/* ---- messages to them ---- */

struct peer {
	struct server_peers *all;
	struct peer         *next;
	char                 name[300];
	json_t              *queue[QUEUE_MAX];
	uint32_t             nr;
	pthread_cond_t       more;
	struct plat_thread  *thread;
	struct ctl_http     *http;
	bool                 silent;
};
struct server_peers {
	pthread_mutex_t lock;
	bool            closing;
	const struct ctl_transport *transport;
	struct peer                *first;
};

/** Say when it ceases to answer, and when it does again. */
static void
note_answer(struct peer *p, int rc, const char *errors)
{
	bool silent = rc != 0 && rc != -DER_CANCELED;

	if (silent == p->silent)
		return;
	p->silent = silent;
	if (silent)
		server_say("replica of the system database: %s", errors);
	else
		server_say("replica of the system database: %s answers", p->name);
}

static void
sender(void *arg)
{
	struct peer         *p = arg;
	struct server_peers *all = p->all;

	pthread_mutex_lock(&all->lock);
	while (!all->closing) {
		char    errors[1024] = "";
		json_t *msg, *response = NULL;
		int     rc;

		if (p->nr == 0) {
			pthread_cond_wait(&p->more, &all->lock);
			continue;
		}
		msg = p->queue[0];
		memmove(p->queue, p->queue + 1, --p->nr * sizeof(msg));
		pthread_mutex_unlock(&all->lock);
		rc = p->http != NULL ? 0 : ctl_http_open(all->transport, 0, &p->http, errors, sizeof(errors));
		if (rc == 0) {
			ctl_http_set_timeout(p->http, CONNECT_MS, SEND_MS);
			rc = ctl_http_call(p->http, p->name, CTL_PORT_DEFAULT, "ms/message", msg, &response, errors,
					   sizeof(errors));
		}
		note_answer(p, rc, errors);
		json_decref(response);
		json_decref(msg);
		pthread_mutex_lock(&all->lock);
	}
	pthread_mutex_unlock(&all->lock);
}

/** Finds the peer, or starts its thread. Returns NULL if that fails. With the lock. */
static struct peer *
peer_get(struct server_peers *peers, const char *name)
{
	struct peer *p;

	for (p = peers->first; p != NULL; p = p->next)
		if (strncmp(p->name, name, sizeof(p->name) - 1) == 0)
			return p;
	p = calloc(1, sizeof(*p));
	if (p == NULL)
		return NULL;
	p->all = peers;
	p->next = peers->first;
	snprintf(p->name, sizeof(p->name), "%s", name);
	pthread_cond_init(&p->more, NULL);
	if (plat_thread_create("ms-send", sender, p, &p->thread) != 0) {
		pthread_cond_destroy(&p->more);
		free(p);
		return NULL;
	}
	peers->first = p;
	return p;
}

void
server_peers_send(struct server_peers *peers, const char *name, json_t *msg)
{
	struct peer *p;

	pthread_mutex_lock(&peers->lock);
	p = peer_get(peers, name);
	if (p == NULL) {
		pthread_mutex_unlock(&peers->lock);
		json_decref(msg);
		return;
	}
	if (p->nr == QUEUE_MAX) {
		json_decref(p->queue[0]);
		memmove(p->queue, p->queue + 1, --p->nr * sizeof(msg));
	}
	p->queue[p->nr++] = msg;
	pthread_cond_signal(&p->more);
	pthread_mutex_unlock(&peers->lock);
}

int
server_peers_start(const struct ctl_transport *transport, struct server_peers **ret_peers)
{
	struct server_peers *peers = calloc(1, sizeof(*peers));

	if (peers == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&peers->lock, NULL);
	peers->transport = transport;
	*ret_peers = peers;
	return 0;
}

void
server_peers_stop(struct server_peers *peers)
{
	if (peers == NULL)
		return;
	pthread_mutex_lock(&peers->lock);
	peers->closing = true;
	for (struct peer *p = peers->first; p != NULL; p = p->next)
		pthread_cond_signal(&p->more);
	pthread_mutex_unlock(&peers->lock);
	while (peers->first != NULL) {
		struct peer *p = peers->first;

		peers->first = p->next;
		plat_thread_join(p->thread);
		ctl_http_close(p->http);
		while (p->nr > 0)
			json_decref(p->queue[--p->nr]);
		pthread_cond_destroy(&p->more);
		free(p);
	}
	pthread_mutex_destroy(&peers->lock);
	free(peers);
}
