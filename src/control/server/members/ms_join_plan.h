/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The two changes of the system database by which an engine joins. Between them, its server stores the rank and sets the engine up.
 * After any failure the engine begins again, and the UUID of its storage leads it to the same rank.
 */
#pragma once

#include "control/server/members/server_members.h"
#include "control/server/sysdb/server_db.h"

struct join_request {
	const struct ms_member *asked; /**< A request has the fields of a member. */
	struct ms_applicant     applicant;
};
/** An edit that takes a struct join_request. It puts the engine into the group map. Errors: EXCLUDED | EXIST | NONEXIST */
int ms_join_admit(struct ms_db *draft, void *arg, struct answer *a);
/** An edit that takes the UUID of an engine that is set up. Errors: EXCLUDED | NONEXIST */
int ms_join_confirm(struct ms_db *draft, void *uuid, struct answer *a);

/** Returns the member whose heir the applicant is, or NULL. */
const struct ms_member *ms_inherited_member(const struct ms_db *db, const struct ms_applicant *applicant);
/** Returns that member, else the last one that ran in the applicant's place, else NULL. */
const struct ms_member *ms_predecessor(const struct ms_db *db, const struct ms_applicant *applicant);
/** Explains in @a that the engine at @addr has no predecessor. Returns -DER_EXIST, which stops a joining engine. */
int server_refuse_replacement(const char *addr, struct answer *a);
