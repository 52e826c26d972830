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
 * pre-candidate whose majority depends on such servers *hesitates*. It listens for the other voters, or for its mirror, and leaves
 * the election to one with a newer log. Both waits are bounded: a silent server may be dead, and a newer log may be unable to win.
 */
#include "raft/raft_internal.h"

#define LISTEN_PARTS       5 /**< of an election's time */
#define GIVE_WAY_ELECTIONS 3

static bool
is_asked(const struct raft *r, uint32_t i)
{
	return r->conf.servers[i].role == RAFT_VOTER || (r->conf.servers[i].role == RAFT_MIRROR && r->state == RAFT_PRE_CANDIDATE);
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
stand(struct raft *r, uint64_t now_ns, uint32_t flags)
{
	raft_term_set(r, r->term + 1);
	r->vote = r->id;
	r->timer_ns = now_ns;
	ask(r, RAFT_CANDIDATE, flags);
	if (is_elected(r))
		raft_lead(r, now_ns);
}

static bool
has_mirror(const struct raft *r)
{
	return raft_conf_find_role(&r->conf, RAFT_MIRROR) >= 0;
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
	if (r->knows_newer)
		return GIVE_WAY_ELECTIONS * r->opts.election_ns;
	return r->opts.election_ns / (has_mirror(r) ? 1 : LISTEN_PARTS);
}

/** A majority would vote for this pre-candidate. */
static void
stand_or_hesitate(struct raft *r, uint64_t now_ns)
{
	if (r->hesitates_ns == 0)
		r->hesitates_ns = MAX_OF(now_ns, (uint64_t)1);
	if (is_beyond_doubt(r) || now_ns >= r->hesitates_ns + patience_ns(r))
		stand(r, now_ns, 0);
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
	r->knows_newer = false;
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
	if (by_handover || (raft_conf_voter_nr(&r->conf) == 1 && !(r->is_unsure && has_mirror(r)))) {
		stand(r, now_ns, by_handover ? RAFT_BY_HANDOVER : 0);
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

void
raft_on_vote(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	bool             pre = m->flags & RAFT_PRE, grant;
	struct raft_msg *reply;

	/* Made anew in the place of one that was removed, it doesn't know what that one stored until it is fed: invariant 9. */
	if (raft_conf_find(&r->conf, r->id) < 0 && !D_PLANTED(RAFT_BUG_EMPTY_VOTES))
		return;
	/* Neither a refusal nor the answer of a mirror helps to elect another leader. */
	if (m->term >= r->term && !(m->flags & RAFT_BY_HANDOVER) && has_promised(r, now_ns) &&
	    !(pre && (!is_up_to_date(r, m) || has_mirror(r))))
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
		reply->flags |= (r->is_unsure ? RAFT_UNSURE : 0) | (is_up_to_date(r, m) ? 0 : RAFT_AHEAD);
	reply->term = pre && grant ? m->term : r->term;
}

void
raft_on_vote_result(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	bool    pre = m->flags & RAFT_PRE;
	int32_t i = raft_conf_find(&r->conf, m->from);

	if (i >= 0 && (m->flags & RAFT_AHEAD) && r->state == RAFT_PRE_CANDIDATE)
		r->knows_newer = true;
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
