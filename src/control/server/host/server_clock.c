/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/host/server_clock.h"

#include <ctype.h>
#include <daos_errno.h>
#include <gnutls/gnutls.h>
#include <semaphore.h>
#include <string.h>

#include "base/hlc.h"
#include "control/server/host/clock_vote.h"
#include "control/server/status/status_calls.h"
#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/sysdb/server_file.h"
#include "control/server/sysdb/server_ms_hosts.h"

#define FILE_NAME       "daos_clock.json"
#define CALL_MS         2000
#define SAMPLE_NR       8 /**< A host of a larger system asks all others only before it takes a new time. */
#define POLL_NS         (60 * NSEC_PER_SEC)
#define POLL_DOUBT_NS   (5 * NSEC_PER_SEC) /**< while this host's wall clock lacks a majority */
#define SAVE_NS         (3600 * NSEC_PER_SEC)
#define WRONG_MS        1000
#define CLIENT_MAX      64
#define CLIENT_NAME_MAX 64
#define CLIENT_NS       (150 * NSEC_PER_SEC) /**< An agent reports once a minute. */
#define TIME_NS_MAX     (INT64_MAX / 2)      /**< Differences of such times do not overflow. */

struct server_clock {
	struct clock_state  state;   /**< The thread changes it, under the server's lock. */
	json_t             *clients; /**< {name: {"off_ms", "at_ns"}} of wrong ones; under the server's lock */
	struct plat_thread *thread;
	sem_t               stop;
	char                path[4200], boot_id[40];

	/* Only the thread uses these. */
	uint64_t polled_ns, saved_ns;
	int64_t  polled_wall_ns, saved_system_ns;
	bool     is_reported;
};

static int64_t
number_of(const json_t *doc, const char *key)
{
	int64_t number = json_integer_value(json_object_get(doc, key));

	return MAX_OF(MIN_OF(number, TIME_NS_MAX), -TIME_NS_MAX);
}

/** By how much the wall clock is ahead of the system time. */
static int64_t
own_error_ms(const struct server_clock *clock)
{
	return clock->state.system_ns == 0 ? 0 : (plat_wall_origin_ns() - clock->state.system_ns) / (int64_t)NSEC_PER_MSEC;
}

/* ---- the file ---- */

static void
read_boot_id(struct server_clock *clock)
{
	FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");

	if (f == NULL)
		return;
	if (fscanf(f, "%36s", clock->boot_id) != 1)
		clock->boot_id[0] = '\0';
	(void)fclose(f);
}

/** A server that restarts on a running machine has the system time at once, unless the wall clock disagrees. */
static void
state_load(struct server_clock *clock)
{
	struct clock_state *state = &clock->state;
	json_t             *doc;
	char                why[512];

	if (server_file_read(clock->path, &doc, why, sizeof(why)) != 0)
		return;
	state->wait_until_ns = plat_boot_ns() + CLOCK_WAIT_NS;
	state->earliest_ns = number_of(doc, "time_ns") - (int64_t)plat_boot_ns();
	if (clock->boot_id[0] != '\0' && strcmp(db_str(doc, "boot_id"), clock->boot_id) == 0 &&
	    plat_clocks_agree(number_of(doc, "origin_ns"), plat_wall_origin_ns())) {
		state->system_ns = plat_wall_origin_ns();
		state->since_ns = MIN_OF(db_int(doc, "since_ns"), plat_boot_ns());
		plat_steady_since_set(db_int(doc, "steady_ns"));
	}
	json_decref(doc);
}

/** The file only helps the next start. Its directory does not exist before the host is formatted. */
static void
state_save(struct server_clock *clock)
{
	json_t *doc;

	if (plat_clocks_agree(clock->saved_system_ns, clock->state.system_ns) && plat_boot_ns() - clock->saved_ns < SAVE_NS)
		return;
	doc = json_pack("{s:s, s:I, s:I, s:I, s:I}", "boot_id", clock->boot_id, "origin_ns", (json_int_t)clock->state.system_ns,
			"since_ns", (json_int_t)clock->state.since_ns, "time_ns", (json_int_t)plat_system_ns(), "steady_ns",
			(json_int_t)plat_steady_since_ns());
	if (doc != NULL)
		(void)!server_file_replace(clock->path, doc);
	json_decref(doc);
	clock->saved_system_ns = clock->state.system_ns;
	clock->saved_ns = plat_boot_ns();
}

/* ---- polls ---- */

/** Returns {address: true} for the other hosts. A new host knows only those of the management service. */
static json_t *
list_peers(struct server *srv)
{
	json_t             *doc = server_db_read_local(srv), *peers = json_object();
	const struct ms_db *db = ms_db_of_list("members", json_object_get(doc, "members"));
	struct replica_set  set;

	if (db != NULL) {
		MS_EACH(member, db->members)
			if (member->state != MS_MEMBER_BARRED)
				json_object_set_new(peers, member->addr, json_true());
		ms_db_release(db);
	}
	json_decref(doc);
	server_ms_hosts(srv, &set);
	for (uint32_t i = 0; i < set.nr; i++)
		json_object_set_new(peers, set.of[i].addr, json_true());
	json_object_del(peers, srv->addr);
	json_object_del(peers, "");
	return peers;
}

static void
sample_peers(json_t *peers, struct status_call *calls, uint32_t call_nr)
{
	uint32_t    nr = 0;
	const char *addr;
	json_t     *unused;

	json_object_foreach(peers, addr, unused) {
		uint64_t slot = nr < call_nr ? nr : plat_random() % (nr + 1);

		if (slot < call_nr)
			calls[slot] = (struct status_call){.addr = addr, .method = "clock", .timeout_ms = CALL_MS};
		nr++;
	}
}

/** The other host has read its clocks before the reply arrived, so the result is never too late. */
static struct clock_ballot
ballot_of(const struct status_call *call)
{
	int64_t system_ns = number_of(call->response, "system_ns");

	return (struct clock_ballot){.wall_ns = number_of(call->response, "wall_ns") - (int64_t)call->replied_boot_ns,
				     .system_ns = system_ns > 0 ? system_ns - (int64_t)call->replied_boot_ns : 0,
				     .slack_ns = (int64_t)(call->replied_boot_ns - call->sent_boot_ns),
				     .kept_ns = db_int(call->response, "kept_ns")};
}

/** Asks up to @max hosts. The caller frees ret_poll->peers. False: there is no memory. */
static bool
poll_peers(struct server *srv, uint32_t max, struct clock_poll *ret_poll)
{
	json_t              *peers = list_peers(srv);
	uint32_t             nr = MIN_OF((uint32_t)json_object_size(peers), max);
	struct status_call  *calls = calloc(nr + 1, sizeof(*calls));
	struct clock_ballot *ballots = calloc(nr + 1, sizeof(*ballots));

	if (calls == NULL || ballots == NULL) {
		free(calls);
		free(ballots);
		json_decref(peers);
		return false;
	}
	sample_peers(peers, calls, nr);
	status_calls_run(&srv->cfg->transport_config, calls, nr);
	*ret_poll = (struct clock_poll){.now_ns = plat_boot_ns(),
					.wall_ns = plat_wall_origin_ns(),
					.peers = ballots,
					.is_sample = nr < json_object_size(peers)};
	for (uint32_t i = 0; i < nr; i++) {
		/* An old address of this host may lead back to it, and must not give it a second vote. */
		if (calls[i].reply == STATUS_FOREIGN || strcmp(db_str(calls[i].response, "addr"), srv->addr) == 0)
			continue;
		ret_poll->asked_nr += calls[i].reply != STATUS_OUTDATED;
		if (calls[i].reply == STATUS_REPLIED)
			ret_poll->peers[ret_poll->nr++] = ballot_of(&calls[i]);
	}
	status_calls_release(calls, nr);
	free(calls);
	json_decref(peers);
	return true;
}

/** Asks up to @max hosts. False: they are too few to decide. */
static bool
hold_vote(struct server *srv, uint32_t max)
{
	struct server_clock *clock = srv->clock;
	int64_t              before_ns = clock->state.system_ns, step_ms;
	struct clock_poll    poll;
	bool                 is_decided;

	if (!poll_peers(srv, max, &poll))
		return true; /* The vote is still due. */
	pthread_mutex_lock(&srv->lock);
	is_decided = clock_vote(&clock->state, &poll);
	if (!plat_clocks_agree(before_ns, clock->state.system_ns))
		plat_steady_since_set(plat_time_by_origin(clock->state.system_ns));
	plat_origin_set(clock->state.system_ns);
	for (uint32_t i = 0; before_ns == 0 && i < srv->cfg->engines_count; i++)
		pthread_cond_broadcast(&srv->engines[i].cond);
	pthread_mutex_unlock(&srv->lock);
	free(poll.peers);
	if (!is_decided)
		return false;
	if (clock->state.system_ns == 0 && clock->polled_ns == 0)
		server_say("the engines wait up to %llu s for other hosts to confirm the time", CLOCK_WAIT_NS / NSEC_PER_SEC);
	clock->polled_ns = poll.now_ns;
	clock->polled_wall_ns = poll.wall_ns;
	step_ms = before_ns == 0 ? 0 : (clock->state.system_ns - before_ns) / (int64_t)NSEC_PER_MSEC;
	if (llabs(step_ms) > WRONG_MS)
		server_event(srv, &(struct server_event){.id = "system_time_set", .severity = SEVERITY_WARNING},
			     "the system time on host %s was set %s by %.1f s, to follow the clocks of the hosts", srv->addr,
			     step_ms > 0 ? "forward" : "back", (double)llabs(step_ms) / 1000);
	return true;
}

static bool
vote_is_due(const struct server_clock *clock)
{
	int64_t wall_ns = plat_wall_origin_ns();

	return clock->state.system_ns == 0 || !plat_clocks_agree(wall_ns, clock->polled_wall_ns) ||
	       plat_boot_ns() - clock->polled_ns >= (clock->state.is_confirmed ? POLL_NS : POLL_DOUBT_NS);
}

/* ---- reports ---- */

static void
report_wrong(struct server *srv, const char *kind, const char *name, int64_t off_ms)
{
	server_event(srv, &(struct server_event){.id = "clock_wrong", .severity = SEVERITY_WARNING},
		     "the clock of %s %s is %.1f s %s the system time; check its time server", kind, name,
		     (double)llabs(off_ms) / 1000, off_ms > 0 ? "ahead of" : "behind");
}

static void
report_own_clock(struct server *srv)
{
	struct server_clock *clock = srv->clock;
	int64_t              off_ms = own_error_ms(clock);

	if (!clock->is_reported && llabs(off_ms) > WRONG_MS) {
		clock->is_reported = true;
		report_wrong(srv, "host", srv->addr, off_ms);
	} else if (clock->is_reported && llabs(off_ms) < WRONG_MS / 2) {
		clock->is_reported = false;
		server_event(srv, &(struct server_event){.id = "clock_right", .severity = SEVERITY_NOTICE},
			     "the clock of host %s agrees with the system time again", srv->addr);
	}
}

/** With the lock. */
static void
forget_silent_clients(struct server_clock *clock)
{
	const char *name;
	json_t     *client;
	void       *next;

	json_object_foreach_safe(clock->clients, next, name, client) if (plat_boot_ns() - db_int(client, "at_ns") > CLIENT_NS)
		json_object_del(clock->clients, name);
}

static void
note_client(struct server *srv, const char *given, int64_t off_ms)
{
	json_t *clients = srv->clock->clients, *known;
	char    name[CLIENT_NAME_MAX + 1] = "";
	bool    is_new;

	for (size_t i = 0; i < CLIENT_NAME_MAX && given[i] != '\0'; i++)
		name[i] = isascii(given[i]) && isgraph(given[i]) ? given[i] : '?';
	pthread_mutex_lock(&srv->lock);
	forget_silent_clients(srv->clock);
	known = json_object_get(clients, name);
	is_new = known == NULL && llabs(off_ms) > WRONG_MS && json_object_size(clients) < CLIENT_MAX;
	if (is_new || known != NULL)
		json_object_set_new(clients, name,
				    json_pack("{s:I, s:I}", "off_ms", (json_int_t)off_ms, "at_ns", (json_int_t)plat_boot_ns()));
	pthread_mutex_unlock(&srv->lock);
	if (is_new)
		report_wrong(srv, "client", name, off_ms);
}

void
server_clock_describe(struct server *srv, json_t *host)
{
	json_t     *wrong = json_object(), *client;
	const char *name;

	pthread_mutex_lock(&srv->lock);
	forget_silent_clients(srv->clock);
	json_object_foreach(srv->clock->clients, name, client)
		if (llabs(number_of(client, "off_ms")) > WRONG_MS)
			json_object_set_new(wrong, name, json_integer(number_of(client, "off_ms")));
	if (server_clock_is_set(srv))
		json_object_set_new(host, "clock_off_ms", json_integer(own_error_ms(srv->clock)));
	pthread_mutex_unlock(&srv->lock);
	json_object_set_new(host, "wrong_clients", wrong);
}

int
server_clock_admit(const json_t *req, struct answer *a)
{
	int64_t ahead_ns = number_of(req, "time_ns") - (int64_t)plat_system_ns();

	if (ahead_ns < (int64_t)HLC_KEPT_LEAD_NS)
		return 0;
	return answer_fail(
		a, -DER_HLC_SYNC,
		"the engine's time is %.0f s ahead of that of the management service; it joins when the hosts have agreed "
		"on the time. Check their clocks",
		(double)ahead_ns / NSEC_PER_SEC);
}

int
method_clock(struct server *srv, json_t *req, struct answer *a)
{
	struct clock_state state;

	if (db_str(req, "client")[0] != '\0')
		note_client(srv, db_str(req, "client"), number_of(req, "off_ms"));
	pthread_mutex_lock(&srv->lock);
	state = srv->clock->state;
	pthread_mutex_unlock(&srv->lock);
	a->response = json_pack("{s:s, s:I, s:I, s:I}", "addr", srv->addr, "wall_ns", (json_int_t)plat_realtime_ns(), "system_ns",
				(json_int_t)(state.system_ns != 0 ? plat_system_ns() : 0), "kept_ns",
				(json_int_t)(plat_boot_ns() - state.since_ns));
	return a->response != NULL ? 0 : -DER_NOMEM;
}

/* ---- the thread ---- */

static bool
has_joined(struct server *srv)
{
	bool joined;

	pthread_mutex_lock(&srv->lock);
	joined = server_own_engine(srv) != NULL;
	pthread_mutex_unlock(&srv->lock);
	return joined;
}

static void
clock_thread(void *arg)
{
	struct server  *srv = arg;
	struct timespec until;

	do {
		if (vote_is_due(srv->clock) && !hold_vote(srv, SAMPLE_NR))
			(void)hold_vote(srv, UINT32_MAX);
		if (has_joined(srv)) { /* Before that, no management service may be there to store an event. */
			state_save(srv->clock);
			report_own_clock(srv);
		}
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec++;
	} while (sem_clockwait(&srv->clock->stop, CLOCK_MONOTONIC, &until) != 0);
}

static time_t
system_seconds(time_t *ret_now)
{
	time_t now = (time_t)(plat_system_ns() / NSEC_PER_SEC);

	if (ret_now != NULL)
		*ret_now = now;
	return now;
}

int
server_clock_open(struct server *srv)
{
	struct server_clock *clock = calloc(1, sizeof(*clock));

	if (clock == NULL)
		return -DER_NOMEM;
	srv->clock = clock;
	sem_init(&clock->stop, 0, 0);
	clock->clients = json_object();
	if (clock->clients == NULL || plat_origin_share() != 0) {
		server_say(
			"cannot share the system time with the engines; allow memfd_create(), and check the limit of open files");
		return -DER_NOMEM;
	}
	snprintf(clock->path, sizeof(clock->path), "%s/" FILE_NAME, server_db_dir(srv->cfg));
	read_boot_id(clock);
	state_load(clock);
	plat_origin_set(clock->state.system_ns);
	gnutls_global_set_time_function(system_seconds); /* for the certificates of callers */
	return 0;
}

int
server_clock_start(struct server *srv)
{
	return plat_thread_create("clock", clock_thread, srv, &srv->clock->thread);
}

void
server_clock_stop(struct server *srv)
{
	if (srv->clock == NULL || srv->clock->thread == NULL)
		return;
	sem_post(&srv->clock->stop);
	plat_thread_join(srv->clock->thread);
}

void
server_clock_close(struct server *srv)
{
	if (srv->clock == NULL)
		return;
	sem_destroy(&srv->clock->stop);
	json_decref(srv->clock->clients);
	free(srv->clock);
	srv->clock = NULL;
}

bool
server_clock_is_set(const struct server *srv)
{
	return srv->clock->state.system_ns != 0;
}
