/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Elections.
 *
 *     follower ── no leader for a while ──▶ pre-candidate ── a majority would vote for it ──▶ candidate ── it did ──▶ leader
 *         └────────────── a leader hands over to it ─────────────────────────────────────────────▲
 *
 * A pre-candidate asks in the next term without entering it, so a server that was cut off disturbs nobody when it is back.
 * Only stored entries count, those of who asks and of who votes: others may be gone after the next power failure.
 *
 * A server that has restarted may run on an older image of its log, and then votes for a log that lacks committed entries. So a
 * pre-candidate whose majority depends on such servers *hesitates*. It listens for the other voters, its mirror and the copies.
 *
 *  - It never stands while it lacks an entry that one of them knows to be committed.
 *  - It leaves the election to a voter or a mirror with a newer log, for as long as that one answers.
 *  - A silent server may be dead, so it stands without it in the end. That server may know terms that this majority has forgotten.
 *    The new term therefore jumps to the time in seconds, which is above those. Two different entries then never have one name.
 */
#include "raft/raft_internal.h"

#define LISTEN_PARTS       5             /**< of an election's time */
#define GIVE_WAY_ELECTIONS 3             /**< until a server with a newer log counts as silent */
#define TERM_ORIGIN_S      1767225600ull /**< the start of 2026 */
#define TERM_JUMP_MAX      (1ull << 31)  /**< a wrong clock leaves half of an epoch's terms */

static bool
is_asked(const struct raft *r, uint32_t i)
{
	return r->conf.servers[i].role == RAFT_VOTER || (r->conf.servers[i].role != RAFT_STANDBY && r->state == RAFT_PRE_CANDIDATE);
}

static void
ask_the_rest(struct raft *r, uint32_t flags)
{
	for (uint32_t i = 0; i < r->conf.nr; i++) {
		struct raft_msg *m;

		if (!is_asked(r, i) || r->peers[i].granted)
			continue;
		m = raft_send(r, r->conf.servers[i].id, RAFT_VOTE);
		m->term = r->state == RAFT_PRE_CANDIDATE ? r->term + 1 : r->term;
		m->flags = flags;
		m->index = r->stored;
		m->log_term = raft_log_term(&r->log, r->stored);
	}
}

static void
ask(struct raft *r, enum raft_state state, uint32_t flags)
{
	r->state = state;
	for (uint32_t i = 0; i < r->conf.nr; i++) {
		bool is_self = r->conf.servers[i].id == r->id;

		r->peers[i] = (struct raft_peer){.granted = is_self, .is_sure = is_self && !r->is_unsure};
	}
	ask_the_rest(r, flags);
}

static bool
is_elected(const struct raft *r)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < r->conf.nr; i++)
		nr += r->conf.servers[i].role == RAFT_VOTER && r->peers[i].granted;
	return nr > raft_conf_voter_nr(&r->conf) / 2;
}

static void
stand(struct raft *r, uint64_t now_ns, uint64_t term, uint32_t flags)
{
	raft_term_set(r, term);
	r->vote = r->id;
	r->timer_ns = now_ns;
	ask(r, RAFT_CANDIDATE, flags);
	if (is_elected(r))
		raft_lead(r, now_ns);
}

static bool
has_copies(const struct raft *r)
{
	return raft_conf_find_role(&r->conf, RAFT_MIRROR) >= 0 || raft_conf_find_role(&r->conf, RAFT_COPY) >= 0;
}

static bool
is_before(struct raft_point a, struct raft_point b)
{
	return a.term < b.term || (a.term == b.term && a.index < b.index);
}

bool
raft_is_outdated(const struct raft *r)
{
	return r->state == RAFT_PRE_CANDIDATE && r->hesitates_ns != 0 &&
	       is_before((struct raft_point){r->stored, raft_log_term(&r->log, r->stored)}, r->proven);
}

bool
raft_gives_way(const struct raft *r, uint64_t now_ns)
{
	return r->newer_ns != 0 && now_ns < r->newer_ns + GIVE_WAY_ELECTIONS * r->opts.election_ns;
}

void
raft_concede(struct raft *r)
{
	r->concedes = true;
}

static bool
is_beyond_doubt(const struct raft *r)
{
	uint32_t sure_nr = 0;
	bool     all = true;

	for (uint32_t i = 0; i < r->conf.nr; i++) {
		sure_nr += r->conf.servers[i].role == RAFT_VOTER && r->peers[i].is_sure;
		all = all && (r->peers[i].granted || !is_asked(r, i));
	}
	return all || sure_nr > raft_conf_voter_nr(&r->conf) / 2;
}

/** Other voters have had an election's time to start, but a single voter asks at once. */
static uint64_t
patience_ns(const struct raft *r)
{
	return r->opts.election_ns / (raft_conf_voter_nr(&r->conf) == 1 ? 1 : LISTEN_PARTS);
}

/** It skips at least one term, by which the log shows where entries may have been lost. */
static uint64_t
term_in_doubt(const struct raft *r, uint64_t now_ns)
{
	uint64_t wall_s = r->opts.wall_offset_ns == 0 ? 0 : (r->opts.wall_offset_ns + now_ns) / 1000000000;
	uint64_t jump = wall_s > TERM_ORIGIN_S ? MIN_OF(wall_s - TERM_ORIGIN_S, TERM_JUMP_MAX) : 0;

	return MAX_OF(r->term + 2, RAFT_EPOCH_FIRST_TERM(RAFT_EPOCH(r->term)) + jump);
}

/** A majority would vote for this pre-candidate. */
static void
stand_or_hesitate(struct raft *r, uint64_t now_ns)
{
	if (r->hesitates_ns == 0)
		r->hesitates_ns = MAX_OF(now_ns, (uint64_t)1);
	/* The defense against older images would hide the planted vote of an empty replica from the model. */
	if (raft_is_outdated(r) && !D_PLANTED(RAFT_BUG_EMPTY_VOTES))
		return;
	if (is_beyond_doubt(r) || D_PLANTED(RAFT_BUG_EMPTY_VOTES))
		stand(r, now_ns, r->term + 1, 0);
	else if (!raft_gives_way(r, now_ns) && now_ns >= r->hesitates_ns + patience_ns(r))
		stand(r, now_ns, term_in_doubt(r, now_ns), 0);
}

void
raft_hesitate_tick(struct raft *r, uint64_t now_ns)
{
	if (!is_elected(r))
		return;
	stand_or_hesitate(r, now_ns);
	if (r->state == RAFT_PRE_CANDIDATE)
		ask_the_rest(r, RAFT_PRE);
}

void
raft_hesitate_end(struct raft *r)
{
	r->hesitates_ns = 0;
	r->newer_ns = 0;
	r->concedes = false;
}

void
raft_ask_votes(struct raft *r, uint64_t now_ns, bool by_handover)
{
	r->timer_ns = now_ns;
	r->timeout_ns = 0;
	/* A configuration of an older epoch gives no right to lead. */
	if (RAFT_EPOCH(raft_last_term(r)) < RAFT_EPOCH(r->term))
		return;
	/* Room for a leader's first entry: once elected, it must not lack it. */
	if (!raft_conf_votes(&r->conf, r->id) || r->installing != 0 || raft_log_reserve(&r->log, 1) != 0)
		return;
	if (by_handover || (raft_conf_voter_nr(&r->conf) == 1 && !(r->is_unsure && has_copies(r)))) {
		stand(r, now_ns, r->term + 1, by_handover ? RAFT_BY_HANDOVER : 0);
		return;
	}
	r->leader = 0;
	ask(r, RAFT_PRE_CANDIDATE, RAFT_PRE);
}

/** Is the log of who asks at least as new as what is stored here? */
static bool
is_up_to_date(const struct raft *r, const struct raft_msg *m)
{
	uint64_t log_term = raft_log_term(&r->log, r->stored);

	return m->log_term > log_term || (m->log_term == log_term && m->index >= r->stored);
}

/** Leases and quiet depend on it: whoever follows a leader elects no other for a time, unless that one asks for it. */
static bool
has_promised(const struct raft *r, uint64_t now_ns)
{
	return (r->state == RAFT_LEADER || (r->heard_ns != 0 && now_ns - r->heard_ns < r->opts.election_ns)) &&
	       !D_PLANTED(RAFT_BUG_NO_PROMISE);
}

static enum raft_role
own_role(const struct raft *r)
{
	int32_t i = raft_conf_find(&r->conf, r->id);

	return i < 0 ? RAFT_STANDBY : r->conf.servers[i].role;
}

void
raft_on_vote(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	bool             pre = m->flags & RAFT_PRE, grant;
	bool             is_copy = own_role(r) == RAFT_COPY || own_role(r) == RAFT_MIRROR;
	bool             contends = own_role(r) == RAFT_VOTER || (own_role(r) == RAFT_MIRROR && !r->concedes);
	struct raft_msg *reply;

	/* Made anew in the place of one that was removed, it doesn't know what that one stored until it is fed: invariant 9. */
	if (raft_conf_find(&r->conf, r->id) < 0 && !D_PLANTED(RAFT_BUG_EMPTY_VOTES))
		return;
	/* Neither a refusal nor the answer of a copy helps to elect another leader. */
	if (m->term >= r->term && !(m->flags & RAFT_BY_HANDOVER) && has_promised(r, now_ns) &&
	    !(pre && (!is_up_to_date(r, m) || is_copy)))
		return;
	if (!pre && m->term > r->term)
		raft_term_set(r, m->term);
	if (pre)
		grant = m->term > r->term;
	else
		grant = m->term == r->term && (r->vote == 0 || r->vote == m->from || D_PLANTED(RAFT_BUG_VOTE_TWICE));
	grant = grant && is_up_to_date(r, m);
	if (grant && !pre) {
		r->vote = m->from;
		r->unsaved = true;
		r->timer_ns = now_ns;
	}
	reply = raft_send(r, m->from, RAFT_VOTE_RESULT);
	reply->flags = (pre ? RAFT_PRE : 0) | (grant ? RAFT_GRANTED : 0);
	if (pre)
		reply->flags |= (r->is_unsure ? RAFT_UNSURE : 0) | (contends && !is_up_to_date(r, m) ? RAFT_AHEAD : 0);
	reply->index = raft_known_commit(r).index;
	reply->log_term = raft_known_commit(r).term;
	reply->term = pre && grant ? m->term : r->term;
}

void
raft_on_vote_result(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	bool    pre = m->flags & RAFT_PRE;
	int32_t i = raft_conf_find(&r->conf, m->from);

	if (i >= 0 && (m->flags & RAFT_AHEAD) && r->state == RAFT_PRE_CANDIDATE)
		r->newer_ns = MAX_OF(now_ns, (uint64_t)1);
	if (i >= 0 && m->log_term <= r->term && is_before(r->proven, (struct raft_point){m->index, m->log_term}))
		r->proven = (struct raft_point){m->index, m->log_term};
	if (i < 0 || !(m->flags & RAFT_GRANTED) || r->state != (pre ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE) ||
	    m->term != (pre ? r->term + 1 : r->term))
		return;
	r->peers[i].granted = true;
	r->peers[i].is_sure = !(m->flags & RAFT_UNSURE);
	if (!is_elected(r))
		return;
	if (pre)
		stand_or_hesitate(r, now_ns);
	else
		raft_lead(r, now_ns);
}

void
raft_on_handover(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	if (m->term == r->term && r->leader == m->from)
		raft_ask_votes(r, now_ns, true);
}
