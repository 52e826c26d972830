/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/setup/server_import.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/pools/server_arbiter.h"
#include "control/server/sysdb/server_change.h"
#include "control/server/sysdb/server_db_copy.h"

#define NAMED_RANKS_BYTES 250

/** @draft has just received the records of @source. */
static void
await_members(struct ms_db *draft, const struct ms_db *source)
{
	draft->imported = (struct ms_age){.recovered_at = source->recovered_at,
					  .map_version = source->map_version,
					  .serial = db_int(source->stored, "serial")};
	MS_EACH(each, draft->members) {
		struct ms_member *member = ms_db_edit(draft, each);

		member->silent = false;
		if (member->state == MS_MEMBER_BARRED)
			continue;
		member->awaited = true;
		member->state = MS_MEMBER_EXCLUDED;
		member->info = "its disks have not been imported; run `daos_server import` with a token on their host";
	}
	/* The pool may have been restored since the copy was made. So the clean-up has to keep shards with containers. */
	MS_EACH(each, draft->left)
		((struct ms_left *)ms_db_edit(draft, each))->destroyed = false;
	arbiter_forget_mirrors(draft);
}

void
server_import_begin(struct ms_db *draft)
{
	await_members(draft, draft);
}

static bool
is_importing(const struct ms_db *db)
{
	MS_EACH(member, db->members)
		if (member->awaited)
			return true;
	return false;
}

static void
mark_arrived(struct ms_db *draft, const char *uuid, const char *addr, uint32_t idx)
{
	struct ms_member *member = ms_db_edit(draft, ms_db_member_by_uuid(draft, uuid));

	if (member == NULL || !member->awaited)
		return;
	member->awaited = false;
	member->addr = addr;
	member->idx = idx;
	member->info = SERVER_IMPORT_ARRIVED;
}

static bool
is_newer_copy(const struct ms_db *copy, const struct ms_db *db)
{
	json_t *age = json_object_get(db->stored, "imported");

	return strcmp(copy->uuid, db->uuid) == 0 && server_db_is_newer(copy->stored, age);
}

static void
replace_members_of(json_t *object, json_t *newer)
{
	json_object_clear(object);
	json_object_update(object, newer);
}

/** What belongs to the new installation stays: tokens, events and the hosts of the database. */
static void
adopt_copy(struct ms_db *draft, const struct ms_db *copy)
{
	const struct ms_db before = *draft;

	draft->members = copy->members;
	draft->pools = copy->pools;
	draft->left = copy->left;
	draft->removed = copy->removed;
	draft->users = copy->users;
	replace_members_of(draft->props, copy->props);
	replace_members_of(draft->attrs, copy->attrs);
	draft->map_version = MAX_OF(draft->map_version, copy->map_version);
	await_members(draft, copy);
	MS_EACH(member, before.members)
		if (!member->awaited && member->state != MS_MEMBER_BARRED)
			mark_arrived(draft, member->uuid, member->addr, member->idx);
}

struct arrival {
	const json_t *req;
	struct ms_db *copy; /**< a draft, whose records the edit may change; or NULL */
};

static int
note_arrival(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct arrival *arrival = arg;

	if (arrival->copy != NULL && is_newer_copy(arrival->copy, draft))
		adopt_copy(draft, arrival->copy);
	mark_arrived(draft, db_str(arrival->req, "uuid"), db_str(arrival->req, "addr"), (uint32_t)db_int(arrival->req, "idx"));
	return 0;
}

static int
name_awaited(const struct ms_db *db, struct answer *a)
{
	char   ranks[NAMED_RANKS_BYTES + 100] = "";
	size_t len = 0;

	MS_EACH(member, db->members)
		if (member->awaited && len < NAMED_RANKS_BYTES)
			len += (size_t)snprintf(ranks + len, sizeof(ranks) - len, "%s rank %u (%.64s)", len > 0 ? "," : "",
						member->rank, member->host[0] != '\0' ? member->host : member->addr);
	return answer_fail(a, -DER_INPROGRESS, SERVER_IMPORT_WAITS "%s%s", ranks, len >= NAMED_RANKS_BYTES ? " ..." : "");
}

int
server_import_admit(struct server *srv, json_t *req, struct answer *a)
{
	json_t             *offer = json_object_get(req, "db");
	const struct ms_db *offered = NULL;
	struct arrival      arrival = {.req = req};
	int                 rc = offer != NULL ? ms_db_decode(offer, &offered, NULL) : 0;

	if (offered != NULL) {
		arrival.copy = ms_db_draft(offered);
		rc = arrival.copy != NULL ? 0 : -DER_NOMEM;
	}
	pthread_mutex_lock(&srv->lock);
	if (rc == 0 && is_importing(srv->db->now))
		rc = server_change_locked(srv, note_arrival, &arrival, a);
	if (rc == 0 && is_importing(srv->db->now))
		rc = name_awaited(srv->db->now, a);
	pthread_mutex_unlock(&srv->lock);
	ms_db_release(arrival.copy);
	ms_db_release(offered);
	return rc;
}

static int
stop_waiting(struct ms_db *draft, void *unused, struct answer *a)
{
	MS_EACH(member, draft->members)
		((struct ms_member *)ms_db_edit(draft, member))->awaited = false;
	return 0;
}

int
method_import_finish(struct server *srv, json_t *req, struct answer *a)
{
	return server_change(srv, stop_waiting, NULL, a);
}

json_t *
server_import_offer(const struct server_engine *eng)
{
	char    path[4200], ignored[256];
	json_t *super, *db;

	snprintf(path, sizeof(path), "%s/superblock.json", server_ram_tier(eng->cfg)->scm_mount);
	if (!eng->recovered || server_file_read(path, &super, ignored, sizeof(ignored)) != 0)
		return NULL;
	db = json_incref(json_object_get(super, "db"));
	json_decref(super);
	return db;
}
