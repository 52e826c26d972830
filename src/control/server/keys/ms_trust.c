/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/keys/ms_trust.h"

#include <string.h>

#include "control/server/sysdb/server_file.h"

/** A client counts as gone after a silence of as many days as it was in use, within these bounds. */
#define SILENT_DAYS_MIN 3u
#define SILENT_DAYS_MAX 90u

static bool
same(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

const struct ms_key *
ms_trust_key(const struct ms_db *db, const char *id)
{
	MS_EACH(key, db->trust.keys)
		if (same(key->id, id))
			return key;
	return NULL;
}

const struct ms_holder *
ms_trust_holder(const struct ms_db *db, const char *uuid)
{
	MS_EACH(holder, db->trust.holders)
		if (same(holder->uuid, uuid))
			return holder;
	return NULL;
}

const struct ms_holder *
ms_trust_member_with(const struct ms_db *db, const char *id)
{
	MS_EACH(holder, db->trust.holders)
		if (id[0] != '\0' && (same(holder->server, id) || same(holder->admin, id) || same(holder->agent, id)) &&
		    ms_db_member_by_uuid(db, holder->uuid) != NULL)
			return holder;
	return NULL;
}

const struct ms_holder *
ms_trust_departed(const struct ms_db *db)
{
	MS_EACH(holder, db->trust.holders)
		if (ms_db_member_by_uuid(db, holder->uuid) == NULL)
			return holder;
	return NULL;
}

/** Has the host of a member at @addr reported the key @server? NULL stands for any key. */
static bool
has_reported(const struct ms_db *db, const char *addr, const char *server)
{
	MS_EACH(holder, db->trust.holders)
		if (holder->server[0] != '\0' && same(holder->addr, addr) && (server == NULL || same(holder->server, server)) &&
		    ms_db_member_by_uuid(db, holder->uuid) != NULL)
			return true;
	return false;
}

const struct ms_member *
ms_trust_unreported(const struct ms_db *db)
{
	MS_EACH(member, db->members) {
		const struct ms_holder *holder = ms_trust_holder(db, member->uuid);

		/* A member whose storage was formatted never reports. Its successor at the same address does. */
		if ((holder == NULL || holder->server[0] == '\0') &&
		    (ms_member_serves(member) || !has_reported(db, member->addr, NULL)))
			return member;
	}
	return NULL;
}

bool
ms_trust_is_in_force(const struct ms_db *db)
{
	return db->trust.generation > 0 || db->trust.rotation != MS_ROTATION_NONE;
}

bool
ms_trust_lacks_call(const struct ms_db *db, const struct ms_key *key, uint32_t date)
{
	return same(key->role, "agent") && (db->trust.date != date || key->last_day != db->trust.day);
}

/** Finds the client that is most surely gone. Only a closed list can spare a revoked one, because it refuses it anyway. */
static const struct ms_key *
find_dispensable(const struct ms_db *db)
{
	const struct ms_key *best = NULL;
	double               best_ratio = 1;

	MS_EACH(key, db->trust.keys) {
		uint32_t limit = MIN_OF(MAX_OF(key->last_day - key->first_day, SILENT_DAYS_MIN), SILENT_DAYS_MAX);
		double   ratio = ((double)db->trust.day - key->last_day) / limit;

		if (!same(key->role, "agent"))
			continue;
		if (key->state == MS_KEY_REVOKED && db->trust.closed)
			return key;
		if (key->state != MS_KEY_REVOKED && ratio > best_ratio && ms_trust_member_with(db, key->id) == NULL) {
			best = key;
			best_ratio = ratio;
		}
	}
	return best;
}

bool
ms_trust_has_room(const struct ms_db *db)
{
	return db->trust.keys.n < MS_KEYS_MAX || find_dispensable(db) != NULL;
}

/* ---- edits ---- */

static void
expose(struct ms_db *draft, const char *host, enum ms_exposure_cause cause, const char *key)
{
	MS_EACH(known, draft->trust.exposures)
		if (same(known->host, host) && known->cause == cause && same(known->key, key))
			return;
	MS_ADD(draft, trust.exposures, .host = host, .cause = cause, .key = key);
}

void
ms_trust_bind(struct ms_db *draft, const char *authority)
{
	struct ms_trust *trust = &draft->trust;

	trust->learning |= trust->authority == NULL && draft->pools.n > 0 && draft->imported.stored == NULL;
	if (trust->authority == NULL && draft->imported.stored == NULL)
		MS_EACH(removed, draft->removed)
			expose(draft, ms_db_printf(draft, "rank-%u", removed->rank), MS_EXPOSED_UNKNOWN, "");
	if (trust->authority != NULL && !same(trust->authority, authority)) {
		trust->closed = trust->clients_check = trust->learning = false;
		trust->exposures.n = 0;
		for (size_t i = trust->keys.n; i-- > 0;)
			if (trust->keys.v[i].state != MS_KEY_REVOKED)
				MS_REMOVE(draft, trust.keys, &trust->keys.v[i]);
	}
	trust->authority = authority;
}

void
ms_trust_add(struct ms_db *draft, const char *id, const char *role, const char *host)
{
	if (id[0] == '\0' || ms_trust_key(draft, id) != NULL)
		return;
	MS_ADD(draft, trust.keys, .id = id, .role = role, .host = host, .first_day = draft->trust.day,
	       .last_day = draft->trust.day);
}

bool
ms_trust_make_room(struct ms_db *draft)
{
	const struct ms_key *gone;

	if (draft->trust.keys.n < MS_KEYS_MAX)
		return true;
	gone = find_dispensable(draft);
	if (gone != NULL)
		MS_REMOVE(draft, trust.keys, gone);
	draft->trust.learning |= gone == NULL && !draft->trust.closed; /* this client goes unrecorded */
	return gone != NULL;
}

/** Downtime and a wrong clock count as one day, so they make no client look silent. */
void
ms_trust_record_calls(struct ms_db *draft, json_t *used, uint32_t date)
{
	const char *id;
	json_t     *each;

	if (json_object_size(used) == 0)
		return;
	draft->trust.day += draft->trust.date != date;
	draft->trust.date = date;
	MS_EACH(key, draft->trust.keys)
		if (json_object_get(used, key->id) != NULL)
			((struct ms_key *)ms_db_edit(draft, key))->last_day = draft->trust.day;
	json_object_foreach(used, id, each) {
		if (draft->trust.closed || ms_trust_key(draft, id) != NULL)
			continue;
		if (!ms_trust_make_room(draft))
			break;
		ms_trust_add(draft, id, db_str(each, "role"), db_str(each, "host"));
	}
}

void
ms_trust_close(struct ms_db *draft)
{
	if (!draft->trust.closed)
		draft->trust.rotation = MS_ROTATION_DUE;
	draft->trust.closed = true;
	draft->trust.learning = false;
	for (size_t i = draft->trust.exposures.n; i-- > 0;)
		if (draft->trust.exposures.v[i].cause == MS_EXPOSED_AUTHORITY)
			MS_REMOVE(draft, trust.exposures, &draft->trust.exposures.v[i]);
}

/** The holders stay. That of a host which joined later would have no member, and so would count as removed. */
void
ms_trust_carry_over(struct ms_db *draft, const struct ms_db *newer)
{
	struct ms_trust trust = newer->trust;

	trust.holders = draft->trust.holders;
	draft->trust = trust;
}

static void
add_reported(struct ms_db *draft, const char *id, const char *role, const char *host)
{
	struct ms_key *key = ms_db_edit(draft, ms_trust_key(draft, id));

	if (key != NULL && ms_trust_member_with(draft, id) == NULL) /* at its first use, only an address was known */
		key->host = host;
	if (key != NULL && same(key->role, "added"))
		key->role = role;
	ms_trust_add(draft, id, role, host);
}

void
ms_trust_report(struct ms_db *draft, const struct ms_holder *report)
{
	struct ms_holder *holder = ms_db_edit(draft, ms_trust_holder(draft, report->uuid)), updated = *report;

	if (holder == NULL)
		return;
	add_reported(draft, report->server, "server", report->host);
	add_reported(draft, report->admin, "admin", report->host);
	add_reported(draft, report->agent, "agent", report->host);
	updated.stored = holder->stored;
	updated.removed_itself = holder->removed_itself;
	*holder = updated;
}

void
ms_trust_revoke(struct ms_db *draft, const char *id)
{
	struct ms_key *key = ms_db_edit(draft, ms_trust_key(draft, id));

	if (key == NULL || key->state == MS_KEY_REVOKED)
		return;
	key->state = MS_KEY_REVOKED;
	if (same(key->role, "server")) { /* a storage host may have the authority's key */
		draft->trust.clients_check = true;
		if (draft->trust.learning)
			expose(draft, key->host, MS_EXPOSED_AUTHORITY, "");
		else
			ms_trust_close(draft);
	}
	draft->trust.rotation = MS_ROTATION_DUE;
	for (size_t i = draft->trust.exposures.n; i-- > 0;)
		if (same(draft->trust.exposures.v[i].key, id))
			MS_REMOVE(draft, trust.exposures, &draft->trust.exposures.v[i]);
}

static bool
a_member_can_administer(const struct ms_db *db)
{
	MS_EACH(holder, db->trust.holders)
		if (holder->admin[0] != '\0' && ms_db_member_by_uuid(db, holder->uuid) != NULL)
			return true;
	return false;
}

static void
revoke_unless_shared(struct ms_db *draft, const char *id, const struct ms_holder *gone)
{
	struct ms_key *key = ms_db_edit(draft, ms_trust_key(draft, id));

	if (ms_trust_member_with(draft, id) != NULL) {
		expose(draft, gone->host, MS_EXPOSED_SHARED, "");
	} else if (key != NULL) {
		key->left_with = gone->server;
		key->left_at = gone->addr;
		ms_trust_revoke(draft, id);
	}
}

static void
retire_holder(struct ms_db *draft, const struct ms_holder *gone)
{
	struct ms_key *server = ms_db_edit(draft, ms_trust_key(draft, gone->server));

	if (gone->server[0] == '\0')
		expose(draft, gone->host, MS_EXPOSED_UNKNOWN, "");
	if (server == NULL) /* a reported key is missing only if a former authority had certified it */
		return;
	if (server->state == MS_KEY_REVOKED || has_reported(draft, gone->addr, gone->server)) /* the host has another rank */
		return;
	/* Where a person has copied the server's key, clients probably have copies of the other two. */
	if (!gone->issues || server->state == MS_KEY_SHARED || ms_trust_member_with(draft, gone->server) != NULL) {
		server->state = MS_KEY_SHARED;
		expose(draft, gone->host, MS_EXPOSED_SHARED, "");
		return;
	}
	revoke_unless_shared(draft, gone->server, gone);
	revoke_unless_shared(draft, gone->agent, gone);
	if (gone->admin[0] != '\0' && ms_trust_member_with(draft, gone->admin) == NULL &&
	    (gone->removed_itself || !a_member_can_administer(draft)))
		expose(draft, gone->host, MS_EXPOSED_ADMIN, gone->admin);
	else
		revoke_unless_shared(draft, gone->admin, gone);
}

void
ms_trust_add_holders(struct ms_db *draft)
{
	MS_EACH(member, draft->members)
		if (ms_trust_holder(draft, member->uuid) == NULL)
			MS_ADD(draft, trust.holders, .uuid = member->uuid,
			       .host = member->host[0] != '\0' ? member->host : member->addr, .addr = member->addr, .server = "",
			       .admin = "", .agent = "");
}

void
ms_trust_settle(struct ms_db *draft)
{
	const struct ms_holder *gone;

	while ((gone = ms_trust_departed(draft)) != NULL && ms_trust_unreported(draft) == NULL) {
		retire_holder(draft, gone);
		MS_REMOVE(draft, trust.holders, gone);
	}
}

/* ---- the rotation ---- */

enum ms_rotation
ms_rotation_next(enum ms_rotation last, struct na_secrets *secrets, const uint8_t fresh[NA_KEY_BYTES])
{
	uint8_t added[NA_KEY_BYTES];

	if (secrets->nr == 0 || last == MS_ROTATION_NONE || last == MS_ROTATION_DROP)
		return MS_ROTATION_NONE;
	if (last == MS_ROTATION_DUE) { /* only the first secret is in use, so a full file can spare its last one */
		secrets->nr += secrets->nr < NA_SECRET_NR_MAX;
		memcpy(secrets->keys[secrets->nr - 1], fresh, NA_KEY_BYTES);
		return MS_ROTATION_ADD;
	}
	if (last == MS_ROTATION_ADD) {
		memcpy(added, secrets->keys[secrets->nr - 1], NA_KEY_BYTES);
		memmove(secrets->keys + 1, secrets->keys, (size_t)(secrets->nr - 1) * NA_KEY_BYTES);
		memcpy(secrets->keys[0], added, NA_KEY_BYTES);
		return MS_ROTATION_USE;
	}
	secrets->nr = 1;
	return MS_ROTATION_DROP;
}
