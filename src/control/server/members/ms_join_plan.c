/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/ms_join_plan.h"

#include <daos_errno.h>
#include <string.h>

#include "control/server/server.h"

const struct ms_member *
ms_inherited_member(const struct ms_db *db, const struct ms_applicant *applicant)
{
	const struct ms_member *m = applicant->claimed_uuid != NULL ? ms_db_member_by_uuid(db, applicant->claimed_uuid) : NULL;

	return m != NULL && m->incarnation == applicant->claimed_incarnation && !ms_member_serves(m) ? m : NULL;
}

const struct ms_member *
ms_predecessor(const struct ms_db *db, const struct ms_applicant *applicant)
{
	const struct ms_member *last = ms_inherited_member(db, applicant);

	if (last != NULL)
		return last;
	MS_EACH(m, db->members)
		if (!ms_join_has_moved(m, applicant) && (last == NULL || m->incarnation > last->incarnation))
			last = m;
	return last;
}

int
server_refuse_replacement(const char *addr, struct answer *a)
{
	return answer_fail(
		a, -DER_EXIST,
		"the system knows no rank at %s that --replace could take over. If the system database was lost, stop this "
		"server, and run `daos_server ms recover` on another host (docs/operate/recover-services.md). For a new rank, "
		"format without --replace",
		addr);
}

static uint32_t
free_rank(const struct ms_db *db)
{
	uint32_t rank = 0;

	while (ms_db_member(db, rank) != NULL || ms_db_rank_is_removed(db, rank))
		rank++;
	return rank;
}

/** An engine on new storage gets a new rank, and leaves the rank of the engine before it behind as excluded. */
static void
new_member(struct ms_db *draft, const char *uuid, struct ms_member *old)
{
	uint32_t rank = free_rank(draft);

	if (old != NULL && old->state != MS_MEMBER_BARRED) {
		old->state = MS_MEMBER_EXCLUDED;
		old->info = ms_db_printf(draft, "its storage was formatted; the engine is rank %u now", rank);
	}
	MS_ADD(draft, members, .rank = rank, .uuid = uuid);
}

/** @member is the one that the verdict is about, if there is one. */
static void
refuse_join(enum ms_join verdict, const struct ms_member *member, const json_t *req, struct answer *a)
{
	if (verdict == MS_JOIN_BARRED)
		answer_fail(a, -DER_EXCLUDED,
			    "rank %u was excluded by an administrator; `dmg system clear-exclude --ranks %u` allows it to rejoin",
			    member->rank, member->rank);
	else if (verdict == MS_JOIN_NO_RANK)
		server_refuse_replacement(db_str(req, "addr"), a);
	else if (verdict == MS_JOIN_DUPLICATE)
		answer_fail(
			a, -DER_EXIST,
			"the engine on %s has a copy of the storage of rank %u, which is running on %s. Switch the copy off, or "
			"erase it with `dmg -l %s storage format --force` to make it a new rank",
			db_str(req, "addr"), member->rank, member->addr, db_str(req, "addr"));
	else if ((uint32_t)db_int(req, "rank") == NO_RANK)
		answer_fail(a, -DER_NONEXIST,
			    "the recovered disks belong to engine %s, which this system does not know. If they are from another "
			    "system, `dmg -l %s storage format --force` destroys their data and lets the engine join",
			    db_str(req, "uuid"), db_str(req, "addr"));
	else
		answer_fail(a, -DER_NONEXIST,
			    "engine %s says it is rank %u, but this system does not know it. If the system database was lost, "
			    "restore it with `daos_server ms restore`. If the engine belongs to another system or to an erased "
			    "one, `dmg -l %s storage format --force` destroys its data and lets it join",
			    db_str(req, "uuid"), (uint32_t)db_int(req, "rank"), db_str(req, "addr"));
}

int
ms_join_admit(struct ms_db *draft, void *arg, struct answer *a)
{
	const struct join_request *join = arg;
	const char                *uuid = join->asked->uuid;
	const struct ms_member    *known = ms_db_member_by_uuid(draft, uuid);
	struct ms_member          *old = ms_db_edit(draft, ms_predecessor(draft, &join->applicant)), *m, joined = *join->asked;
	enum ms_join               verdict = ms_join_judge(known, old, &join->applicant);

	if (ms_db_storage_is_removed(draft, uuid))
		return answer_fail(
			a, -DER_EXCLUDED,
			"this engine was removed from the system; `dmg -l %s storage format --force` erases it and makes it a "
			"new rank",
			join->asked->addr);
	if (verdict == MS_JOIN_NEW) {
		new_member(draft, uuid, old);
	} else if (verdict == MS_JOIN_REPLACES) {
		server_say("rank %u continues with new storage: %s instead of %s", old->rank, uuid, old->uuid);
		old->uuid = uuid;
	} else if (verdict != MS_JOIN_RETURNS) {
		refuse_join(verdict, known != NULL ? known : old, join->asked->stored, a);
		return a->status;
	}
	m = ms_db_edit(draft, ms_db_member_by_uuid(draft, uuid));
	if (m == NULL)
		return -DER_NOMEM;
	joined.stored = m->stored;
	joined.rank = m->rank;
	joined.ended = m->ended;
	joined.state = MS_MEMBER_JOINING;
	*m = joined;
	draft->map_version++;
	return 0;
}

int
ms_join_confirm(struct ms_db *draft, void *uuid, struct answer *a)
{
	struct ms_member *member = ms_db_edit(draft, ms_db_member_by_uuid(draft, uuid));

	if (member == NULL)
		return -DER_NONEXIST;
	if (member->state == MS_MEMBER_BARRED)
		return answer_fail(a, -DER_EXCLUDED, "rank %u was excluded by an administrator while it joined", member->rank);
	member->state = MS_MEMBER_JOINED;
	return 0;
}
