/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/pools/server_known.h"

#include <daos_errno.h>
#include <string.h>
#include <time.h>

#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_ms_move.h"
#include "platform/platform.h"

/** So long a management service that did not answer is left alone, for what is known anyway. */
#define SILENT_NS (30 * NSEC_PER_SEC)

#define SAVE_PAUSE_S      2 /**< after a save that has failed */
#define CLEAN_PAUSE_S     2 /**< after an unfinished clean-up; it doubles, because each one delays the other work */
#define CLEAN_PAUSE_S_MAX 300

#define PATIENCE_MS 3000 /**< with an election, for what is not known */

/* ---- knowing ---- */

json_t *
server_known_list(const struct ms_db *db)
{
	return json_deep_copy(json_object_get(db->stored, "pools"));
}

void
server_known_set(struct server *srv, json_t *pools)
{
	const struct ms_db *told = ms_db_of_list("pools", pools);

	if (told == NULL)
		return;
	pthread_mutex_lock(&srv->lock);
	ms_db_release(srv->known_pools);
	srv->known_pools = told;
	__atomic_store_n(&srv->ms_silent_ns, 0, __ATOMIC_RELAXED); /* a leader has spoken */
	pthread_mutex_unlock(&srv->lock);
}

int
method_known_pools(struct server *srv, json_t *req, struct answer *a)
{
	server_known_set(srv, json_object_get(req, "pools"));
	return 0;
}

/** A copy of the pool's record, or of all as pool/find has them; NULL: not known. */
static json_t *
recall(struct server *srv, const char *id)
{
	const struct ms_pool *pool;
	json_t               *found = NULL;

	pthread_mutex_lock(&srv->lock);
	if (srv->known_pools != NULL && id == NULL)
		found = json_pack("{s:o}", "pools", server_known_list(srv->known_pools));
	else if (srv->known_pools != NULL && (pool = ms_db_pool(srv->known_pools, id)) != NULL)
		found = json_deep_copy(pool->stored);
	pthread_mutex_unlock(&srv->lock);
	return found;
}

int
server_known_find(struct server *srv, const char *id, struct answer *a)
{
	bool    silent = __atomic_load_n(&srv->ms_silent_ns, __ATOMIC_RELAXED) > plat_now_ns();
	json_t *known = server_leads(srv) ? NULL : recall(srv, id), *ask;
	int     rc;

	if (!silent || known == NULL) {
		ask = id != NULL ? json_pack("{s:s}", "id", id) : json_object();
		rc = ask != NULL ? server_ms_try(srv, "pool/find", ask, known == NULL ? PATIENCE_MS : 0, a) : -DER_NOMEM;
		json_decref(ask);
		if (known == NULL || (rc != -DER_UNREACH && rc != -DER_TIMEDOUT && rc != -DER_NOTLEADER)) {
			json_decref(known);
			return rc;
		}
		server_say("%s; using the last known locations of pools", a->error);
		__atomic_store_n(&srv->ms_silent_ns, plat_now_ns() + SILENT_NS, __ATOMIC_RELAXED);
	}
	*a = (struct answer){.response = known};
	return 0;
}

/* ---- telling ---- */

/** Hosts that have engines in the system, but us, as {addr: true}; and all pools. With the lock. */
static json_t *
collect(struct server *srv, json_t **ret_request)
{
	json_t *hosts = json_object();

	MS_EACH(m, srv->db->now->members)
		if (ms_member_serves(m) && strcmp(m->addr, srv->addr) != 0)
			json_object_set_new(hosts, m->addr, json_true());
	*ret_request = json_pack("{s:o}", "pools", server_known_list(srv->db->now));
	return hosts;
}

/** Who cannot be told is told when its engines join again. */
static void
tell_all(struct server *srv, const json_t *hosts, json_t *request)
{
	const char *addr;
	json_t     *value;

	json_object_foreach((json_t *)hosts, addr, value) {
		struct answer a = {0};

		if (server_host_call(srv, addr, "host/pools", request, &a) == 0)
			json_decref(a.response);
	}
}

/** Stores the queued facts. After a failure it pauses, and the teller tries again. With the lock. */
static void
store_facts(struct server *srv)
{
	uint32_t        version = srv->db->now->map_version;
	struct timespec until;

	if (server_change_locked(srv, NULL, NULL, NULL) == 0) {
		srv->to_distribute |= srv->db->now->map_version != version;
		return;
	}
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += SAVE_PAUSE_S;
	pthread_cond_clockwait(&srv->tell, &srv->lock, CLOCK_MONOTONIC, &until);
}

struct cleaning {
	uint32_t        pause_s; /**< 0: the last clean-up has finished */
	struct timespec next;
};

static void
clean_up(struct server *srv, struct cleaning *cleaning)
{
	pthread_mutex_unlock(&srv->lock);
	cleaning->pause_s = server_pool_clean(srv) ? 0 : MIN_OF(MAX_OF(2 * cleaning->pause_s, CLEAN_PAUSE_S), CLEAN_PAUSE_S_MAX);
	clock_gettime(CLOCK_MONOTONIC, &cleaning->next);
	cleaning->next.tv_sec += cleaning->pause_s;
	pthread_mutex_lock(&srv->lock);
}

static void
await_work(struct server *srv, struct cleaning *cleaning)
{
	if (cleaning->pause_s == 0)
		pthread_cond_wait(&srv->tell, &srv->lock);
	else if (pthread_cond_clockwait(&srv->tell, &srv->lock, CLOCK_MONOTONIC, &cleaning->next) != 0 && server_ms_in_office(srv))
		clean_up(srv, cleaning);
}

static void
teller(void *arg)
{
	struct server *srv = arg;
	json_t        *hosts, *request;
	struct cleaning cleaning = {0};

	pthread_mutex_lock(&srv->lock);
	while (!srv->quit) {
		if (!server_ms_in_office(srv)) { /* another replica does it */
			pthread_cond_wait(&srv->tell, &srv->lock);
			continue;
		}
		if (srv->took_over) {
			srv->took_over = false;
			pthread_mutex_unlock(&srv->lock);
			server_event(srv, &(struct server_event){"system_leader_changed", SEVERITY_NOTICE, .state_change = true},
				     "%s leads the management service", srv->addr);
			server_ms_distribute_soon(srv); /* a lost rank must not hold up the next map, or the list of pools */
			pthread_mutex_lock(&srv->lock);
			continue;
		}
		if (srv->to_distribute) {
			srv->to_distribute = false;
			pthread_mutex_unlock(&srv->lock);
			server_ms_distribute_soon(srv);
			pthread_mutex_lock(&srv->lock);
			continue;
		}
		if (srv->rank_joined) {
			srv->rank_joined = false;
			cleaning.pause_s = 0;
			clean_up(srv, &cleaning);
			continue;
		}
		if (server_change_is_due(srv) && !(srv->db->is_unsure && srv->pools_changed)) {
			store_facts(srv);
			continue;
		}
		if (!srv->pools_changed) {
			await_work(srv, &cleaning);
			continue;
		}
		srv->pools_changed = false;
		hosts = collect(srv, &request);
		pthread_mutex_unlock(&srv->lock);
		tell_all(srv, hosts, request);
		json_decref(hosts);
		json_decref(request);
		pthread_mutex_lock(&srv->lock);
	}
	pthread_mutex_unlock(&srv->lock);
}

void
server_known_tell(struct server *srv)
{
	srv->pools_changed = true;
	pthread_cond_signal(&srv->tell);
}

void
server_known_distribute(struct server *srv)
{
	srv->to_distribute = true;
	pthread_cond_signal(&srv->tell);
}

void
server_known_joined(struct server *srv)
{
	srv->rank_joined = true;
	server_mover_wake(srv);
	pthread_cond_signal(&srv->tell);
}

int
server_known_start(struct server *srv)
{
	return plat_thread_create("pools", teller, srv, &srv->teller);
}

void
server_known_stop(struct server *srv)
{
	pthread_mutex_lock(&srv->lock);
	srv->quit = true;
	pthread_cond_signal(&srv->tell);
	pthread_mutex_unlock(&srv->lock);
	if (srv->teller != NULL)
		plat_thread_join(srv->teller);
	srv->teller = NULL;
	ms_db_release(srv->known_pools);
	json_decref(srv->creations);
	srv->known_pools = NULL;
	srv->creations = NULL;
}
