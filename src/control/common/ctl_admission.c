/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A thread of this file closes idle connections. libmicrohttpd's own timeout is not used: with a thread for each connection and
 * poll(), version 0.9.75 spins through the last second before a timeout, so one silent connection a second would occupy a core.
 */
#include "control/common/ctl_admission.h"

#include <daos_errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "base/crc32c.h"
#include "base/list.h"
#include "platform/platform.h"

#define SOURCE_NR 1024 /* addresses with the same hash count as one */
#define NEVER_NS  UINT64_MAX

enum slot_state {
	SLOT_ANONYMOUS,
	SLOT_AUTHENTICATED,
	SLOT_EVICTED, /**< shut down; libmicrohttpd has yet to close it */
};

/** The anonymous connections of one address, the oldest first. */
struct source {
	d_list_t slots;
	unsigned nr;
};

/** One connection. */
struct slot {
	struct ctl_admission *admission;
	struct source        *source;
	d_list_t              link;     /**< in its source, while it is anonymous */
	d_list_t              all_link; /**< in the list of all slots */
	enum slot_state       state;
	int                   fd;        /**< libmicrohttpd closes it only after the slot is removed */
	uint64_t              order;     /**< of arrival */
	uint64_t              active_ns; /**< its latest known activity; NEVER_NS while the server works on its request */
	unsigned              idle_s;    /**< its timeout */
	struct ctl_peer       peer;      /**< only for the handler of its requests */
};

struct ctl_admission {
	pthread_mutex_t     lock;
	unsigned            connection_max, anonymous_nr, authenticated_nr;
	uint64_t            arrival_nr;
	d_list_t            slots;
	struct plat_thread *reaper;
	pthread_cond_t      wake;
	uint64_t            wake_ns; /**< when the reaper looks next; NEVER_NS: when it is told to */
	bool                quit;
	struct source       sources[SOURCE_NR];
};

static struct source *
source_of(struct ctl_admission *adm, const struct sockaddr *addr)
{
	uint32_t hash = 0;

	if (addr->sa_family == AF_INET6)
		hash = d_crc32c(0, &((const struct sockaddr_in6 *)addr)->sin6_addr, sizeof(struct in6_addr));
	else if (addr->sa_family == AF_INET)
		hash = d_crc32c(0, &((const struct sockaddr_in *)addr)->sin_addr, sizeof(struct in_addr));
	return &adm->sources[hash % SOURCE_NR];
}

static struct slot *
oldest_slot(struct source *source)
{
	return d_list_first(&source->slots, struct slot, link);
}

/** With the lock. */
static void
end_anonymity(struct slot *slot, enum slot_state state)
{
	d_list_del(&slot->link);
	slot->source->nr--;
	slot->admission->anonymous_nr--;
	slot->admission->authenticated_nr += state == SLOT_AUTHENTICATED;
	slot->state = state;
}

/** With the lock. The connection's thread then sees the end of the stream, and libmicrohttpd closes it. */
static void
evict_slot(struct slot *slot)
{
	if (slot->state == SLOT_ANONYMOUS)
		end_anonymity(slot, SLOT_EVICTED);
	else if (slot->state == SLOT_AUTHENTICATED)
		slot->admission->authenticated_nr--;
	slot->state = SLOT_EVICTED;
	(void)shutdown(slot->fd, SHUT_RDWR);
}

/** With the lock, and with at least one anonymous connection. Of equally busy addresses, the oldest connection goes. */
static void
evict_one(struct ctl_admission *adm)
{
	struct slot *victim = NULL;

	for (struct source *s = adm->sources; s < adm->sources + SOURCE_NR; s++) {
		if (s->nr == 0 || (victim != NULL && s->nr < victim->source->nr))
			continue;
		if (victim == NULL || s->nr > victim->source->nr || oldest_slot(s)->order < victim->order)
			victim = oldest_slot(s);
	}
	D_ASSERT(victim != NULL);
	evict_slot(victim);
}

/* ---- idle connections ---- */

/** With the lock. */
static uint64_t
deadline_of(const struct slot *slot)
{
	return slot->active_ns == NEVER_NS || slot->state == SLOT_EVICTED ? NEVER_NS
									  : slot->active_ns + slot->idle_s * NSEC_PER_SEC;
}

/** With the lock. */
static void
set_active(struct slot *slot, uint64_t active_ns)
{
	slot->active_ns = active_ns;
	if (deadline_of(slot) < slot->admission->wake_ns) {
		slot->admission->wake_ns = deadline_of(slot);
		pthread_cond_signal(&slot->admission->wake);
	}
}

/** With the lock. The kernel knows when data last passed, also during a handshake or a download, which no handler sees. */
static void
evict_if_idle(struct slot *slot, uint64_t now_ns)
{
	struct tcp_info info;
	socklen_t       bytes = sizeof(info);

	if (getsockopt(slot->fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) == 0) {
		uint64_t silent_ns = MIN_OF(info.tcpi_last_data_recv, info.tcpi_last_data_sent) * NSEC_PER_MSEC;

		if (silent_ns < now_ns - slot->active_ns)
			slot->active_ns = now_ns - silent_ns;
	}
	if (deadline_of(slot) <= now_ns)
		evict_slot(slot);
}

/** With the lock. Returns when to look again, which is at most once a second. */
static uint64_t
evict_idle_slots(struct ctl_admission *adm, uint64_t now_ns)
{
	uint64_t     next_ns = NEVER_NS;
	struct slot *slot;

	d_list_for_each(slot, &adm->slots, all_link) {
		if (deadline_of(slot) <= now_ns)
			evict_if_idle(slot, now_ns);
		next_ns = MIN_OF(next_ns, deadline_of(slot));
	}
	return MAX_OF(next_ns, now_ns + NSEC_PER_SEC);
}

static void
reaper_thread(void *arg)
{
	struct ctl_admission *adm = arg;

	pthread_mutex_lock(&adm->lock);
	while (!adm->quit) {
		uint64_t now_ns = plat_now_ns();

		if (adm->wake_ns == NEVER_NS) {
			pthread_cond_wait(&adm->wake, &adm->lock);
		} else if (adm->wake_ns <= now_ns) {
			adm->wake_ns = evict_idle_slots(adm, now_ns);
		} else {
			struct timespec until;

			clock_gettime(CLOCK_MONOTONIC, &until);
			until.tv_sec += (time_t)((adm->wake_ns - now_ns) / NSEC_PER_SEC + 1);
			pthread_cond_clockwait(&adm->wake, &adm->lock, CLOCK_MONOTONIC, &until);
		}
	}
	pthread_mutex_unlock(&adm->lock);
}

/* ---- what libmicrohttpd and the handlers call ---- */

/** Without memory, it shuts the connection down and returns NULL. */
static struct slot *
slot_add(struct ctl_admission *adm, struct MHD_Connection *conn)
{
	struct slot *slot = calloc(1, sizeof(*slot));
	int          fd = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;

	if (slot == NULL) {
		(void)shutdown(fd, SHUT_RDWR);
		return NULL;
	}
	slot->admission = adm;
	slot->fd = fd;
	slot->idle_s = CTL_ANONYMOUS_IDLE_S;
	slot->source = source_of(adm, MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
	pthread_mutex_lock(&adm->lock);
	if (adm->anonymous_nr > 0 && 4 * adm->anonymous_nr + 3 * adm->authenticated_nr >= 3 * adm->connection_max)
		evict_one(adm);
	slot->order = adm->arrival_nr++;
	d_list_add_tail(&slot->link, &slot->source->slots);
	slot->source->nr++;
	adm->anonymous_nr++;
	d_list_add_tail(&slot->all_link, &adm->slots);
	set_active(slot, plat_now_ns());
	pthread_mutex_unlock(&adm->lock);
	return slot;
}

static void
slot_remove(struct ctl_admission *adm, struct slot *slot)
{
	pthread_mutex_lock(&adm->lock);
	if (slot->state == SLOT_ANONYMOUS)
		end_anonymity(slot, SLOT_EVICTED);
	else if (slot->state == SLOT_AUTHENTICATED)
		adm->authenticated_nr--;
	d_list_del(&slot->all_link);
	pthread_mutex_unlock(&adm->lock);
	free(slot);
}

static void
on_connection(void *arg, struct MHD_Connection *conn, void **context, enum MHD_ConnectionNotificationCode code)
{
	if (code == MHD_CONNECTION_NOTIFY_STARTED) {
		*context = slot_add(arg, conn);
	} else if (*context != NULL) {
		slot_remove(arg, *context);
		*context = NULL;
	}
}

static struct slot *
slot_of(struct MHD_Connection *conn)
{
	return MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

struct ctl_peer
ctl_admission_peer(struct MHD_Connection *conn)
{
	struct slot *slot = slot_of(conn);
	/* This query comes last: in libmicrohttpd 1.0, each query of a connection overwrites the result of the one before. */
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_GNUTLS_SESSION);

	if (slot == NULL)
		return (struct ctl_peer){.cn = "nobody", .why = "the server is out of memory"};
	ctl_peer_check(info != NULL ? info->tls_session : NULL, &slot->peer);
	return slot->peer;
}

void
ctl_admission_authenticated(struct MHD_Connection *conn, unsigned idle_s)
{
	struct slot *slot = slot_of(conn);

	if (slot == NULL)
		return;
	pthread_mutex_lock(&slot->admission->lock);
	if (slot->state == SLOT_ANONYMOUS)
		end_anonymity(slot, SLOT_AUTHENTICATED);
	slot->idle_s = idle_s;
	pthread_mutex_unlock(&slot->admission->lock);
}

static void
note_activity(struct MHD_Connection *conn, uint64_t active_ns)
{
	struct slot *slot = slot_of(conn);

	if (slot == NULL)
		return;
	pthread_mutex_lock(&slot->admission->lock);
	set_active(slot, active_ns);
	pthread_mutex_unlock(&slot->admission->lock);
}

void
ctl_admission_work_begin(struct MHD_Connection *conn)
{
	note_activity(conn, NEVER_NS);
}

void
ctl_admission_work_end(struct MHD_Connection *conn)
{
	note_activity(conn, plat_now_ns());
}

struct ctl_admission_use
ctl_admission_use(struct ctl_admission *admission)
{
	struct ctl_admission_use use;

	pthread_mutex_lock(&admission->lock);
	use = (struct ctl_admission_use){admission->connection_max, admission->anonymous_nr, admission->authenticated_nr};
	pthread_mutex_unlock(&admission->lock);
	return use;
}

int
ctl_admission_create(unsigned connection_max, struct MHD_OptionItem ret_options[CTL_ADMISSION_OPTION_NR],
		     struct ctl_admission **ret_admission)
{
	struct ctl_admission *adm = calloc(1, sizeof(*adm));
	struct rlimit         files;
	int                   rc;

	if (adm == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&adm->lock, NULL);
	pthread_cond_init(&adm->wake, NULL);
	d_list_init(&adm->slots);
	adm->wake_ns = NEVER_NS;
	for (size_t i = 0; i < SOURCE_NR; i++)
		d_list_init(&adm->sources[i].slots);
	adm->connection_max = connection_max;
	if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / 4 * 3 < connection_max)
		adm->connection_max = (unsigned)(files.rlim_cur / 4 * 3);
	ret_options[0] = (struct MHD_OptionItem){MHD_OPTION_CONNECTION_LIMIT, adm->connection_max, NULL};
	ret_options[1] = (struct MHD_OptionItem){MHD_OPTION_LISTEN_BACKLOG_SIZE, MAX_OF(connection_max, (unsigned)SOMAXCONN), NULL};
	ret_options[2] = (struct MHD_OptionItem){MHD_OPTION_NOTIFY_CONNECTION, (intptr_t)on_connection, adm};
	ret_options[3] = (struct MHD_OptionItem){MHD_OPTION_END, 0, NULL};
	rc = plat_thread_create("http-idle", reaper_thread, adm, &adm->reaper);
	if (rc == 0)
		*ret_admission = adm;
	else
		free(adm);
	return rc;
}

void
ctl_admission_destroy(struct ctl_admission *admission)
{
	if (admission == NULL)
		return;
	pthread_mutex_lock(&admission->lock);
	admission->quit = true;
	pthread_cond_signal(&admission->wake);
	pthread_mutex_unlock(&admission->lock);
	plat_thread_join(admission->reaper);
	pthread_cond_destroy(&admission->wake);
	pthread_mutex_destroy(&admission->lock);
	free(admission);
}
