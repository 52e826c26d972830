/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What lets a database go on without a quorum: watching and dropping a mirror, fencing, and seizing a new epoch. This file has the
 * mechanisms. The owner decides when they are safe, with the help of an arbiter outside the database (README.md).
 */
#define D_LOGFAC LOG_FAC_RDB
#include <daos_errno.h>
#include "base/log.h"
#include "platform/platform.h"
#include "rdb/rdb_campaign.h"
#include "rdb/rdb_internal.h"

static d_rank_t
rank_in_role(const struct rdb *db, enum raft_role role)
{
	int32_t i = raft_conf_find_role(&db->raft.conf, role);

	return i < 0 ? CRT_NO_RANK : RDB_RANK_OF_ID(db->raft.conf.servers[i].id);
}

/** When this replica last heard a leader. A replica that has just started may have heard one a moment before. */
static uint64_t
last_heard_ns(const struct rdb *db)
{
	return MAX_OF(db->raft.heard_ns, db->opened_ns);
}

struct rdb_status
rdb_status(struct rdb *db)
{
	const struct raft *r = &db->raft;
	struct rdb_status  status = {.epoch = RAFT_EPOCH(raft_last_term(r)),
				     .last_term = raft_last_term(r),
				     .last_index = r->log.last,
				     .commit = r->commit,
				     .silent_ns = plat_boot_ns() - MAX_OF(last_heard_ns(db), db->ended_heard_ns),
				     .conf_index = r->conf_index,
				     .first_voter = rank_in_role(db, RAFT_VOTER),
				     .mirror = rank_in_role(db, RAFT_MIRROR),
				     .leads = r->state == RAFT_LEADER && !db->fenced,
				     .fenced = db->fenced};

	for (uint32_t i = 0; i < r->conf.nr; i++) {
		status.voter_nr += r->conf.servers[i].role == RAFT_VOTER;
		status.votes |= r->conf.servers[i].role == RAFT_VOTER && r->conf.servers[i].id == r->id;
	}
	status.votes &= !raft_is_outdated(r);
	return status;
}

/* ---- fencing ---- */

void
rdb_fence(struct rdb *db)
{
	if (db->fenced)
		return;
	D_NOTE("rdb " DF_UUID ": this replica is fenced, because the database has continued without it", DP_UUID(db->uuid));
	db->fenced = true;
	db->tick_due = true; /* the tick ends the leadership, and fails the transactions that wait */
	rdb_wake(&db->wake);
}

int
rdb_epoch_admit(struct rdb *db, uint64_t term)
{
	if (RAFT_EPOCH(term) < RAFT_EPOCH(db->raft.term))
		return -DER_STALE;
	/* This log may hold entries that were committed, and that the new epoch does not have. Raft cannot repair that. */
	if (RAFT_EPOCH(term) > RAFT_EPOCH(db->raft.term) && db->raft.log.last > 0)
		rdb_fence(db);
	return db->fenced ? -DER_NOTREPLICA : 0;
}

/* ---- the mirror ---- */

/**
 * A mirror whose disk hangs still answers heartbeats, so the leader also looks at the progress of its commits. Only entries that it
 * has stored itself count. If its own disk hangs, it must keep the mirror, which could not take over after a release.
 */
static bool
mirror_fails(struct rdb *db, d_rank_t mirror, uint64_t now_ns)
{
	const struct raft *r = &db->raft;

	if (r->commit != db->watched_commit || r->stored <= r->commit || db->watched_ns < r->lead_ns) {
		db->watched_commit = r->commit;
		db->watched_ns = now_ns;
	}
	if (dss_has_left(db->engine, mirror) || rdb_member_has_trouble(db, RDB_ID_OF_RANK(mirror)))
		return true;
	if (now_ns - db->watched_ns >= r->opts.election_ns)
		return true;
	return now_ns - r->lead_ns >= r->opts.election_ns && !raft_answers(r, now_ns, RDB_ID_OF_RANK(mirror));
}

void
rdb_mirror_watch(struct rdb *db)
{
	d_rank_t mirror = rank_in_role(db, RAFT_MIRROR);
	uint64_t now_ns = plat_boot_ns();
	bool     missing;

	if (mirror == CRT_NO_RANK || db->cbs->peer_missing == NULL || db->closing || db->stopping || db->err != 0)
		return;
	if (RDB_ID_OF_RANK(mirror) == db->raft.id)
		missing = db->fenced || now_ns - last_heard_ns(db) >= db->raft.opts.election_ns ||
			  dss_has_left(db->engine, rank_in_role(db, RAFT_VOTER));
	else
		missing = !db->fenced && db->raft.state == RAFT_LEADER && mirror_fails(db, mirror, now_ns);
	if (missing)
		db->cbs->peer_missing(db, db->cb_arg);
}

bool
rdb_gives_way_to_mirror(struct rdb *db)
{
	return raft_gives_way(&db->raft, plat_boot_ns()) && rank_in_role(db, RAFT_MIRROR) != CRT_NO_RANK;
}

void
rdb_mirror_concede(struct rdb *db)
{
	raft_concede(&db->raft);
}

/* ---- forced changes of the configuration ---- */

/** A request to the raft ULT. It has either @epoch or @conf_index. */
struct forced_change {
	struct rdb_event    ev;
	uint32_t            epoch;
	uint64_t            conf_index;
	struct ult_eventual done;
};

MAY_YIELD static void
ev_force(struct rdb *db, struct rdb_event *ev)
{
	struct forced_change *change = CONTAINER_OF(ev, struct forced_change, ev);
	int                   rc;

	if (db->closing || db->err != 0 || (db->fenced && change->epoch == 0))
		rc = -DER_NOTLEADER;
	else if (change->epoch != 0)
		rc = raft_seize(&db->raft, plat_boot_ns(), change->epoch);
	else if (change->conf_index != db->raft.conf_index)
		rc = -DER_BUSY;
	else
		rc = raft_drop_mirror(&db->raft, plat_boot_ns());
	if (rc == 0) {
		db->fenced = false;
		rc = rdb_act(db, NULL);
	}
	ult_eventual_set(&change->done, rc);
}

MAY_YIELD static int
force_change(struct rdb *db, struct forced_change *change)
{
	ult_eventual_init(&change->done);
	rdb_event_push(db, &change->ev, ev_force);
	return ult_eventual_wait(&change->done);
}

MAY_YIELD int
rdb_mirror_drop(struct rdb *db, uint64_t conf_index)
{
	return force_change(db, &(struct forced_change){.conf_index = conf_index});
}

uint64_t
rdb_seize_prepare(struct rdb *db)
{
	uint64_t end_ns = last_heard_ns(db) + db->raft.opts.election_ns, now_ns = plat_boot_ns();
	d_rank_t voter = rank_in_role(db, RAFT_VOTER);

	rdb_fence(db);
	if (rank_in_role(db, RAFT_MIRROR) != CRT_NO_RANK && db->leader_life != 0 &&
	    dss_has_ended(db->engine, voter, db->leader_life))
		return 0;
	return end_ns > now_ns ? end_ns - now_ns : 0;
}

MAY_YIELD int
rdb_seize(struct rdb *db, uint32_t epoch)
{
	return epoch == 0 ? -DER_STALE : force_change(db, &(struct forced_change){.epoch = epoch});
}
