/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_admission.h"

#include <daos_errno.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "base/crc32c.h"
#include "base/list.h"

#define SOURCE_NR 1024 /* addresses with the same hash count as one */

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
	d_list_t              link; /**< in its source, while it is anonymous */
	enum slot_state       state;
	int                   fd;    /**< libmicrohttpd closes it only after the slot is removed */
	uint64_t              order; /**< of arrival */
};

struct ctl_admission {
	pthread_mutex_t lock;
	unsigned        connection_max, anonymous_nr, authenticated_nr;
	uint64_t        arrival_nr;
	struct source   sources[SOURCE_NR];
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
	(void)shutdown(victim->fd, SHUT_RDWR);
	end_anonymity(victim, SLOT_EVICTED);
}

/** Returns NULL without memory; the connection then has only its timeout. */
static struct slot *
slot_add(struct ctl_admission *adm, struct MHD_Connection *conn)
{
	struct slot *slot = calloc(1, sizeof(*slot));

	if (slot == NULL)
		return NULL;
	slot->admission = adm;
	slot->fd = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
	slot->source = source_of(adm, MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
	pthread_mutex_lock(&adm->lock);
	if (adm->anonymous_nr > 0 && 4 * adm->anonymous_nr + 3 * adm->authenticated_nr >= 3 * adm->connection_max)
		evict_one(adm);
	slot->order = adm->arrival_nr++;
	d_list_add_tail(&slot->link, &slot->source->slots);
	slot->source->nr++;
	adm->anonymous_nr++;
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

void
ctl_admission_authenticated(struct MHD_Connection *conn, unsigned idle_s)
{
	struct slot *slot = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;

	(void)MHD_set_connection_option(conn, MHD_CONNECTION_OPTION_TIMEOUT, idle_s);
	if (slot == NULL)
		return;
	pthread_mutex_lock(&slot->admission->lock);
	if (slot->state == SLOT_ANONYMOUS)
		end_anonymity(slot, SLOT_AUTHENTICATED);
	pthread_mutex_unlock(&slot->admission->lock);
}

int
ctl_admission_create(unsigned connection_max, struct MHD_OptionItem ret_options[CTL_ADMISSION_OPTION_NR],
		     struct ctl_admission **ret_admission)
{
	struct ctl_admission *adm = calloc(1, sizeof(*adm));
	struct rlimit         files;

	if (adm == NULL)
		return -DER_NOMEM;
	pthread_mutex_init(&adm->lock, NULL);
	for (size_t i = 0; i < SOURCE_NR; i++)
		d_list_init(&adm->sources[i].slots);
	adm->connection_max = connection_max;
	if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / 4 * 3 < connection_max)
		adm->connection_max = (unsigned)(files.rlim_cur / 4 * 3);
	ret_options[0] = (struct MHD_OptionItem){MHD_OPTION_CONNECTION_LIMIT, adm->connection_max, NULL};
	ret_options[1] = (struct MHD_OptionItem){MHD_OPTION_LISTEN_BACKLOG_SIZE, MAX_OF(connection_max, (unsigned)SOMAXCONN), NULL};
	ret_options[2] = (struct MHD_OptionItem){MHD_OPTION_CONNECTION_TIMEOUT, CTL_ANONYMOUS_IDLE_S, NULL};
	ret_options[3] = (struct MHD_OptionItem){MHD_OPTION_NOTIFY_CONNECTION, (intptr_t)on_connection, adm};
	ret_options[4] = (struct MHD_OptionItem){MHD_OPTION_END, 0, NULL};
	*ret_admission = adm;
	return 0;
}

void
ctl_admission_destroy(struct ctl_admission *admission)
{
	if (admission == NULL)
		return;
	pthread_mutex_destroy(&admission->lock);
	free(admission);
}
