/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules for keys (docs/internals/keys.md). These functions use nothing but their arguments. */
#pragma once

#include "control/server/sysdb/ms_db.h"
#include "na/auth/na_ticket.h"

/** So many keys take about half of the space that a data disk has for its copy of the database. */
#define MS_KEYS_MAX 8192

const struct ms_key *ms_trust_key(const struct ms_db *db, const char *id);
const struct ms_holder *ms_trust_holder(const struct ms_db *db, const char *uuid);
/** Finds a member's host that has the key @id. */
const struct ms_holder *ms_trust_member_with(const struct ms_db *db, const char *id);
/** Finds a host that has lost a member, and whose keys have not been dealt with. */
const struct ms_holder *ms_trust_departed(const struct ms_db *db);
/** Finds a member whose host has not reported its keys. Until it has, a revocation could shut it out. */
const struct ms_member *ms_trust_unreported(const struct ms_db *db);
/** Has a revocation or a rotation ever begun? Before that, the hosts need no list. */
bool ms_trust_is_in_force(const struct ms_db *db);
/** Is @key a client's, and is no call of it recorded for @date? */
bool ms_trust_lacks_call(const struct ms_db *db, const struct ms_key *key, uint32_t date);
/** Would ms_trust_make_room() succeed? */
bool ms_trust_has_room(const struct ms_db *db);

/* ---- edits ---- */

/** Ties the records to the key of an authority. Under a new one, no former certificate works, so the list opens again. */
void ms_trust_bind(struct ms_db *draft, const char *authority);
/** Adds a key unless it is known. It never undoes a revocation. */
void ms_trust_add(struct ms_db *draft, const char *id, const char *role, const char *host);
/** Records that the keys @used, {id: {"role", "host"}}, have called on @date. An open list takes the new ones. */
void ms_trust_record_calls(struct ms_db *draft, json_t *used, uint32_t date);
/** Is there room for a further client? A full list drops a client that is gone for it. */
bool ms_trust_make_room(struct ms_db *draft);
/** Refuses unlisted keys from now on. */
void ms_trust_close(struct ms_db *draft);
/** @draft is an older database, and takes over the keys of @newer, which must outlive it. */
void ms_trust_carry_over(struct ms_db *draft, const struct ms_db *newer);
/** Records the keys of the member that @report names. */
void ms_trust_report(struct ms_db *draft, const struct ms_holder *report);
/** Revokes a known key, and asks for a rotation. */
void ms_trust_revoke(struct ms_db *draft, const char *id);
/** Gives each member a holder, so that its departure will be noticed. */
void ms_trust_add_holders(struct ms_db *draft);
/** Revokes the keys of hosts that have left, or records why that is impossible. */
void ms_trust_settle(struct ms_db *draft);

/** Returns the step after @last, and changes @secrets for it. @fresh is a new random secret. */
enum ms_rotation ms_rotation_next(enum ms_rotation last, struct na_secrets *secrets, const uint8_t fresh[NA_KEY_BYTES]);
