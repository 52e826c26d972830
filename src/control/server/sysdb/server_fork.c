/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_fork.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/sysdb/server_db_copy.h"
#include "control/server/sysdb/server_events.h"
#include "control/server/sysdb/server_lead.h"
#include "control/server/sysdb/server_replica.h"
#include "platform/platform_time.h"
#include "platform/platform.h"

#define LEADER_NR_MAX 256

static const struct server_event lost_event = {.id = "system_database_lost_changes", .severity = SEVERITY_ERROR};

/** Returns when the leader began that wrote @serial in the history of @doc, or 0 if that is unknown. */
static uint64_t
leader_at(const json_t *doc, uint64_t serial)
{
	const json_t *leaders = json_object_get(doc, SERVER_DB_LEADERS);

	for (size_t i = json_array_size(leaders); i-- > 0;)
		if (db_int(json_array_get(leaders, i), "serial") <= serial)
			return db_int(json_array_get(leaders, i), "since_ms");
	return 0;
}

static bool
is_same_line(const json_t *a, const json_t *b)
{
	return a != NULL && b != NULL && strcmp(db_str(a, "uuid"), db_str(b, "uuid")) == 0 &&
	       db_int(a, "recovered_at") == db_int(b, "recovered_at");
}

bool
server_fork_drops(const json_t *doc, const json_t *old)
{
	uint64_t serial = MIN_OF(db_int(doc, "serial"), db_int(old, "serial"));
	uint64_t own = leader_at(doc, serial), other = leader_at(old, serial);

	if (other == 0 && json_array_size(json_object_get(old, SERVER_DB_LEADERS)) >= LEADER_NR_MAX)
		return false;
	return is_same_line(doc, old) && own != 0 && own != other;
}

bool
server_fork_wins(const json_t *doc, const json_t *old)
{
	return server_fork_drops(doc, old) && leader_at(doc, UINT64_MAX) > leader_at(old, UINT64_MAX);
}

int
server_fork_mark(struct server *srv, json_t *doc)
{
	json_t  *old = json_object_get(doc, SERVER_DB_LEADERS), *leaders;
	uint64_t last_ms = leader_at(doc, UINT64_MAX);

	if (last_ms != 0 && last_ms == srv->ms->led_since_ms)
		return 0;
	srv->ms->led_since_ms = MAX_OF(plat_system_ns() / NSEC_PER_MSEC, last_ms + 1);
	leaders = json_is_array(old) ? json_copy(old) : json_array(); /* Earlier documents share the old list. */
	if (json_object_set_new(doc, SERVER_DB_LEADERS, leaders) != 0)
		return -DER_NOMEM;
	if (json_array_size(leaders) >= LEADER_NR_MAX)
		json_array_remove(leaders, 0);
	if (json_array_append_new(leaders, json_pack("{s:I, s:I}", "since_ms", (json_int_t)srv->ms->led_since_ms, "serial",
						     (json_int_t)db_int(doc, "serial"))) != 0)
		return -DER_NOMEM;
	return 0;
}

int
server_fork_learn(struct server *srv, json_t *doc)
{
	struct server_ms *ms = srv->ms;
	char              path[4200];
	bool              drops;
	int               rc = 0;

	if (!server_db_is_doc(doc))
		return 0;
	pthread_mutex_lock(&ms->lock);
	drops = server_fork_drops(doc, ms->learned);
	if (drops) {
		snprintf(path, sizeof(path), "%s/daos_system.lost-%llu-%llu.json", server_db_dir(srv->cfg),
			 (unsigned long long)leader_at(ms->learned, UINT64_MAX), (unsigned long long)db_int(ms->learned, "serial"));
		rc = server_file_replace(path, ms->learned);
	}
	if (rc == 0 && (drops || !is_same_line(doc, ms->learned) || db_int(doc, "serial") > db_int(ms->learned, "serial"))) {
		json_decref(ms->learned);
		ms->learned = json_incref(doc);
	}
	pthread_mutex_unlock(&ms->lock);
	if (rc != 0)
		server_say("%s cannot be written: %s. This host keeps its old system database until it can", path, d_errdesc(rc));
	else if (drops)
		server_event(srv, &lost_event,
			     "the system database went back in time, and lacks changes that this host had stored. They are in %s. "
			     "Repeat them, or return to that file with `daos_server ms restore`",
			     path);
	return rc;
}

uint64_t
server_fork_serial(struct server *srv)
{
	uint64_t serial;

	pthread_mutex_lock(&srv->ms->lock);
	serial = db_int(srv->ms->learned, "serial");
	pthread_mutex_unlock(&srv->ms->lock);
	return serial;
}

/** The event is the first change of a new leader, so the other hosts then see the fork. */
void
server_fork_compare(struct server *srv, uint64_t serial)
{
	bool is_behind;

	pthread_mutex_lock(&srv->lock);
	is_behind = server_leads(srv) && !srv->db->is_unsure && serial > db_int(srv->db->now->stored, "serial");
	if (is_behind)
		srv->ms->led_since_ms = 0;
	pthread_mutex_unlock(&srv->lock);
	if (is_behind)
		server_event(srv, &lost_event,
			     "the system database went back in time on this host. Other hosts save the lost changes");
}
