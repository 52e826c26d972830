/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Leading: what is sent to whom, what is committed, and how long the leader is one.
 *
 * Each input has a time of its own, `stamp`. Messages to followers carry it, their answers bring it back. `quorum` is the newest
 * time that came back from a majority, and says three things:
 *     lease      nobody else was elected until `quorum` + election_ns, for a majority promised it
 *     read       a question asked at that time or before is answered: we led then
 *     step down  `quorum` is older than an election's time: others may have elected a leader
 *
 * A follower is *probed* with empty messages until it is known where its log and ours part. From then on entries are sent
 * without waiting for answers, as many bytes as opts allow. An answer to something sent later than entries it doesn't tell of
 * means that those were lost.
 */
#include <daos_errno.h>
#include <string.h>
#include "raft/raft_internal.h"

#define SNAP_RETRY_ELECTIONS 4
#define LEASE_TENTHS         9 /* of an election's time: clocks may run at speeds that differ by a tenth */

/* ---- majorities ---- */

/** The greatest value that a majority of the voters has reached. */
static uint64_t
majority(const struct raft *r, uint64_t own, uint64_t (*of)(const struct raft_peer *peer))
{
	uint64_t values[RAFT_SERVER_MAX];
	uint32_t nr = 0;

	for (uint32_t i = 0; i < r->conf.nr; i++) {
		uint64_t v = r->conf.servers[i].id == r->id ? own : of(&r->peers[i]);
		uint32_t at = nr;

		if (r->conf.servers[i].role != RAFT_VOTER)
			continue;
		for (; at > 0 && values[at - 1] < v; at--)
			values[at] = values[at - 1];
		values[at] = v;
		nr++;
	}
	D_ASSERT(nr > 0);
	return values[nr / 2];
}

static uint64_t
match_of(const struct raft_peer *p)
{
	return p->match;
}

static uint64_t
stamp_of(const struct raft_peer *p)
{
	return p->stamp;
}

static bool
is_alone(const struct raft *r)
{
	return raft_conf_voter_nr(&r->conf) == 1 && raft_conf_votes(&r->conf, r->id);
}

/** Returns what the leader knows of its mirror, or NULL if it has none. */
static const struct raft_peer *
mirror_of(const struct raft *r)
{
	int32_t i = raft_conf_find_role(&r->conf, RAFT_MIRROR);

	return i < 0 ? NULL : &r->peers[i];
}

/* ---- messages to followers ---- */

static bool
is_fed(const struct raft *r, uint32_t i)
{
	return r->conf.servers[i].id != r->id;
}

/** A copy can be made a standby or the mirror before it has compared its log. */
static bool
may_be_copy(const struct raft *r, uint32_t i)
{
	enum raft_role role = r->conf.servers[i].role;

	return role == RAFT_MIRROR ? r->peers[i].match < r->conf_index : role != RAFT_VOTER;
}

static struct raft_msg *
send_append(struct raft *r, uint32_t i, uint64_t index)
{
	struct raft_msg *m = raft_send(r, r->conf.servers[i].id, RAFT_APPEND);

	m->index = index;
	m->log_term = raft_log_term(&r->log, index);
	m->extra = r->commit;
	m->stamp = r->stamp;
	if (may_be_copy(r, i))
		m->flags = raft_log_sum(&r->log, index) | (r->peers[i].is_forked ? RAFT_FORKED : 0);
	return m;
}

/** A heartbeat names an entry only as a probe, or for a copy to compare what it has acknowledged. */
static uint64_t
beat_index(const struct raft *r, uint32_t i)
{
	const struct raft_peer *p = &r->peers[i];

	if (p->probing)
		return raft_log_reaches(&r->log, p->next) ? p->next - 1 : 0;
	return r->conf.servers[i].role == RAFT_COPY && raft_log_reaches(&r->log, p->match + 1) ? p->match : 0;
}

/** To all: we lead. */
static void
beat(struct raft *r, uint64_t now_ns)
{
	r->beat_ns = now_ns;
	for (uint32_t i = 0; i < r->conf.nr; i++) {
		if (is_fed(r, i))
			(void)send_append(r, i, beat_index(r, i));
	}
}

static bool
answers(const struct raft *r, const struct raft_peer *p, uint64_t now_ns)
{
	return p->stamp != 0 && (p->stamp > now_ns || now_ns - p->stamp < r->opts.election_ns);
}

static void
feed_snapshot(struct raft *r, uint32_t i, uint64_t now_ns)
{
	struct raft_peer *p = &r->peers[i];

	if (!answers(r, p, now_ns) ||
	    (p->snap_index != 0 && now_ns - p->snap_sent_ns < SNAP_RETRY_ELECTIONS * r->opts.election_ns))
		return;
	D_ASSERT(r->log.snap_index > 0);
	p->snap_index = r->log.snap_index;
	p->snap_sent_ns = now_ns;
	p->sent_max = r->log.last; /* The caller may have a newer snapshot. */
	raft_send(r, r->conf.servers[i].id, RAFT_SNAPSHOT)->stamp = r->stamp;
}

/** The next message of entries to a server, if there are any and it can take them. */
static void
feed(struct raft *r, uint32_t i, uint64_t now_ns)
{
	struct raft_peer *p = &r->peers[i];
	uint64_t          flight_bytes;
	uint32_t          nr;

	if (p->snap_index != 0 || !raft_log_reaches(&r->log, p->next)) {
		feed_snapshot(r, i, now_ns);
		return;
	}
	if (p->probing || p->next > r->log.last || !answers(r, p, now_ns))
		return;
	nr = raft_log_batch(&r->log, p->next, r->opts.msg_entries_max, r->opts.msg_bytes_max);
	flight_bytes = raft_log_bytes(&r->log, p->match, p->next - 1 + nr);
	if (p->next > p->match + 1 && flight_bytes > r->opts.flight_bytes_max)
		return;
	send_append(r, i, p->next - 1)->entry_nr = nr;
	p->next += nr;
	p->sent_max = MAX_OF(p->sent_max, p->next - 1);
	p->sent_stamp = r->stamp;
}

/* ---- handing over ---- */

/** The voter that has most, of those not asked yet; 0: there is none. */
static uint64_t
best_heir(const struct raft *r, uint64_t now_ns)
{
	uint64_t best = 0, best_match = 0;

	for (uint32_t i = 0; i < r->conf.nr; i++) {
		const struct raft_peer *p = &r->peers[i];

		if (r->conf.servers[i].role != RAFT_VOTER || r->conf.servers[i].id == r->id || p->asked ||
		    !answers(r, p, now_ns) || (best != 0 && p->match <= best_match))
			continue;
		best = r->conf.servers[i].id;
		best_match = p->match;
	}
	return best;
}

static void
heir_set(struct raft *r, uint64_t now_ns, uint64_t heir)
{
	r->heir = heir;
	r->heir_until_ns = now_ns + r->opts.election_ns;
}

/** Tell the heir to ask for votes, once it has all entries. */
static void
heir_ask(struct raft *r)
{
	int32_t i = raft_conf_find(&r->conf, r->heir);

	D_ASSERT(i >= 0);
	if (r->peers[i].match != r->log.last)
		return;
	if (r->peers[i].asked && D_PLANTED(RAFT_BUG_ONE_HANDOVER))
		return;
	r->peers[i].asked = true;
	(void)raft_send(r, r->heir, RAFT_HANDOVER);
}

/** The message, or the votes, may have been lost: ask with each heartbeat, and after an election's time the next one. */
static void
heir_tick(struct raft *r, uint64_t now_ns)
{
	if (r->heir == 0)
		return;
	if (now_ns >= r->heir_until_ns && !D_PLANTED(RAFT_BUG_ONE_HANDOVER)) {
		int32_t i = raft_conf_find(&r->conf, r->heir);

		r->peers[i].asked = true;
		heir_set(r, now_ns, r->heir_any ? best_heir(r, now_ns) : 0);
	}
	if (r->heir != 0)
		heir_ask(r);
}

int
raft_handover(struct raft *r, uint64_t now_ns, uint64_t to)
{
	raft_begin(r, now_ns);
	if (r->state != RAFT_LEADER)
		return -DER_NOTLEADER;
	if (r->heir != 0)
		return -DER_BUSY;
	for (uint32_t i = 0; i < r->conf.nr; i++)
		r->peers[i].asked = false;
	r->heir_any = to == 0;
	if (to == 0)
		to = best_heir(r, now_ns);
	if (to == 0 || to == r->id || !raft_conf_votes(&r->conf, to))
		return -DER_NONEXIST;
	heir_set(r, now_ns, to);
	r->no_lease = true; /* until the term ends: what tells the heir may arrive at any time */
	heir_ask(r);
	raft_end(r);
	return 0;
}

/* ---- what followers have, and what follows from it ---- */

void
raft_lead_end(struct raft *r, uint64_t now_ns)
{
	r->state = RAFT_FOLLOWER;
	r->leader = 0;
	r->heir = 0;
	r->timer_ns = now_ns;
}

void
raft_step_down(struct raft *r, uint64_t now_ns)
{
	D_ASSERT(r->state == RAFT_LEADER);
	raft_begin(r, now_ns);
	raft_lead_end(r, now_ns);
	raft_end(r);
}

static void
advance_commit(struct raft *r)
{
	uint64_t own = D_PLANTED(RAFT_BUG_COUNT_UNSTORED) ? r->log.last : r->stored;
	uint64_t index = majority(r, own, match_of);

	/* The entries that follow the mirror's appointment need the mirror: invariant 11. */
	if (mirror_of(r) != NULL)
		index = MIN_OF(index, MAX_OF(mirror_of(r)->match, r->conf_index));
	/* Entries of older terms are committed by one of this term that follows on them, never by counting: invariant 5. */
	if (index > r->commit && (raft_log_term(&r->log, index) == r->term || D_PLANTED(RAFT_BUG_OLD_TERM)))
		raft_commit_set(r, index);
}

void
raft_lead_on(struct raft *r, uint64_t now_ns)
{
	const struct raft_peer *mirror = mirror_of(r);

	advance_commit(r);
	r->quorum = MAX_OF(r->quorum, mirror != NULL ? mirror->stamp : majority(r, r->stamp, stamp_of));
	if (r->conf_index <= r->commit && !raft_conf_votes(&r->conf, r->id)) {
		beat(r, now_ns); /* so they know it is committed */
		raft_lead_end(r, now_ns);
		return;
	}
	for (uint32_t i = 0; i < r->conf.nr; i++) {
		if (is_fed(r, i))
			feed(r, i, now_ns);
	}
}

static void
accepted(struct raft *r, uint32_t i, const struct raft_msg *m)
{
	struct raft_peer *p = &r->peers[i];

	if (m->index > p->match) {
		p->match = m->index;
		p->match_stamp = r->stamp;
	}
	if (p->snap_index != 0) {
		p->next = p->match + 1;
		if (p->match < p->snap_index)
			return;
		p->snap_index = 0;
		p->probing = false;
	}
	if (p->probing)
		p->probing = m->extra < p->next - 1;
	else if (m->stamp > p->sent_stamp && m->extra + 1 < p->next)
		p->next = m->extra + 1; /* what it doesn't know of was lost */
	p->next = MAX_OF(p->next, p->match + 1);
	if (m->extra < p->match && m->stamp > p->sent_stamp && raft_log_reaches(&r->log, p->match + 1))
		(void)send_append(r, i, p->match); /* it began anew, and doesn't know that what it has is ours */
}

static void
refused(struct raft *r, uint32_t i, const struct raft_msg *m)
{
	struct raft_peer *p = &r->peers[i];
	uint64_t          part;

	/* The follower refuses an entry after it has acknowledged it. So it was started from an older image of its log. */
	if (p->snap_index == 0 && m->extra > 0 && m->extra <= p->match && m->stamp > p->match_stamp) {
		p->match = 0;
		p->next = m->extra + 1;
	}
	if (p->snap_index != 0 || m->extra <= p->match || m->extra >= p->next || (p->probing && m->extra + 1 != p->next))
		return; /* an answer to something older */
	part = MIN_OF(raft_log_seek(&r->log, m->index, m->log_term), m->extra - 1);
	p->next = MAX_OF(p->match, part) + 1;
	p->probing = true;
	if (raft_log_reaches(&r->log, p->next))
		(void)send_append(r, i, p->next - 1);
}

/**
 * A follower answers what this leader has not sent, so the leader was resumed from a snapshot of its machine. Its new entries may
 * have the names of others that it has forgotten.
 */
static int
lead_disown(struct raft *r, uint64_t now_ns)
{
	raft_lead_end(r, now_ns);
	r->is_unsure = true;
	return raft_make_way(r, MAX_OF(r->commit + 1, r->lead_index));
}

int
raft_on_append_result(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	int32_t i = raft_conf_find(&r->conf, m->from);

	if (r->state != RAFT_LEADER || m->term < r->term || i < 0)
		return 0;
	if (m->stamp > INT64_MAX) /* No clock has shown that. */
		return -DER_PROTO;
	if (m->stamp > r->stamp || (m->extra > r->log.last && r->peers[i].match >= r->lead_index))
		return lead_disown(r, now_ns);
	if (m->index > r->log.last || m->extra > r->log.last) {
		if (r->peers[i].probing) /* The next heartbeat shows the follower that it diverges. */
			r->peers[i].next = r->log.last + 1;
		return -DER_PROTO;
	}
	r->peers[i].is_forked =
		r->conf.servers[i].role == RAFT_COPY && !(m->flags & RAFT_REFUSED) && m->extra > r->peers[i].sent_max;
	if (r->peers[i].is_forked) /* The next heartbeat tells it. */
		return 0;
	r->peers[i].stamp = MAX_OF(r->peers[i].stamp, m->stamp);
	if (m->flags & RAFT_REFUSED)
		refused(r, i, m);
	else
		accepted(r, i, m);
	raft_lead_on(r, now_ns);
	if (r->heir == m->from && !r->peers[i].asked)
		heir_ask(r);
	return 0;
}

/* ---- being the leader ---- */

static void
peer_new(struct raft *r, struct raft_peer *p)
{
	*p = (struct raft_peer){.next = r->log.last + 1, .sent_max = r->log.last, .probing = true};
}

/** Appends @conf to the leader's log, without the checks of raft_propose(). */
static void
store_conf(struct raft *r, const struct raft_conf *conf)
{
	r->own_entry = (struct raft_entry){.term = r->term, .type = RAFT_CHANGE, .data = r->own_conf};
	r->own_entry.len = (uint32_t)raft_conf_encode(conf, r->own_conf);
	raft_store(r, &r->own_entry, 1);
}

/** Sets the state of a new leader, which then has to store the first entry of its term. */
static void
lead_begin(struct raft *r, uint64_t now_ns)
{
	r->state = RAFT_LEADER;
	r->leader = r->id;
	r->lead_ns = now_ns;
	r->lead_index = r->log.last + 1;
	r->quorum = 0;
	r->heir = 0;
	r->no_lease = false;
	r->is_unsure = false;
	for (uint32_t i = 0; i < r->conf.nr; i++)
		peer_new(r, &r->peers[i]);
}

void
raft_lead(struct raft *r, uint64_t now_ns)
{
	uint32_t sum = raft_log_sum(&r->log, r->log.last);

	lead_begin(r, now_ns);
	/* The barrier's bytes link the checksums of this term to the earlier ones. Nothing else reads them. */
	memcpy(r->own_conf, &sum, sizeof(sum));
	r->own_entry = (struct raft_entry){.term = r->term, .type = RAFT_BARRIER, .data = r->own_conf};
	r->own_entry.len = sum != 0 ? sizeof(sum) : 0;
	raft_store(r, &r->own_entry, 1);
	beat(r, now_ns);
	raft_lead_on(r, now_ns);
}

int
raft_seize(struct raft *r, uint64_t now_ns, uint32_t epoch)
{
	struct raft_conf conf = {.nr = 1, .servers = {{.id = r->id, .role = RAFT_VOTER}}};

	raft_begin(r, now_ns);
	if (r->log.last == 0)
		return -DER_UNINIT;
	if (epoch <= RAFT_EPOCH(raft_last_term(r)) || epoch < RAFT_EPOCH(r->term))
		return -DER_STALE;
	if (r->installing != 0)
		return -DER_BUSY;
	if (raft_log_reserve(&r->log, 1) != 0)
		return -DER_NOMEM;
	/* The term is in this epoch already if a crash interrupted an earlier attempt. */
	raft_term_set(r, MAX_OF(r->term + 1, RAFT_EPOCH_FIRST_TERM(epoch)));
	r->vote = r->id;
	lead_begin(r, now_ns);
	store_conf(r, &conf);
	raft_lead_on(r, now_ns);
	raft_end(r);
	return 0;
}

int
raft_drop_mirror(struct raft *r, uint64_t now_ns)
{
	struct raft_conf conf = r->conf;
	int32_t          i = raft_conf_find_role(&conf, RAFT_MIRROR);

	raft_begin(r, now_ns);
	if (r->state != RAFT_LEADER)
		return -DER_NOTLEADER;
	if (i < 0)
		return -DER_NONEXIST;
	if (r->stored < r->conf_index) /* once the only voter has stored it, no leader can take it back */
		return -DER_BUSY;
	if (raft_log_reserve(&r->log, 1) != 0)
		return -DER_NOMEM;
	conf.servers[i].role = RAFT_COPY;
	store_conf(r, &conf);
	raft_lead_on(r, now_ns);
	raft_end(r);
	return 0;
}

void
raft_lead_tick(struct raft *r, uint64_t now_ns)
{
	uint64_t since_ns = MAX_OF(r->quorum, r->lead_ns);

	if (!is_alone(r) && now_ns > since_ns && now_ns - since_ns >= r->opts.election_ns && !D_PLANTED(D_PLANTED_NO_RECHECK)) {
		raft_lead_end(r, now_ns);
		return;
	}
	/* The caller had time to drop a silent mirror, and did not. A new term fails the proposals that would wait for ever. */
	if (mirror_of(r) != NULL && raft_leads(r) && now_ns > since_ns && now_ns - since_ns >= r->opts.election_ns * 3 / 2) {
		raft_lead_end(r, now_ns);
		raft_ask_votes(r, now_ns, false);
		return;
	}
	if (now_ns - r->beat_ns >= r->opts.heartbeat_ns) {
		beat(r, now_ns);
		heir_tick(r, now_ns);
	}
	raft_lead_on(r, now_ns);
}

/** The configuration changed: what is known of servers stays with them. */
void
raft_peers_move(struct raft *r, const struct raft_conf *from)
{
	struct raft_peer old[RAFT_SERVER_MAX];

	memcpy(old, r->peers, sizeof(old));
	for (uint32_t i = 0; i < r->conf.nr; i++) {
		int32_t was = raft_conf_find(from, r->conf.servers[i].id);

		if (was >= 0)
			r->peers[i] = old[was];
		else
			peer_new(r, &r->peers[i]);
	}
}

bool
raft_is_filled(const struct raft *r, uint64_t id)
{
	int32_t                 i = raft_conf_find(&r->conf, id);
	const struct raft_peer *p = &r->peers[MAX_OF(i, 0)];

	return i >= 0 && r->state == RAFT_LEADER && p->match >= r->conf_index && !p->probing && p->snap_index == 0 &&
	       raft_log_bytes(&r->log, p->match, r->log.last) <= r->opts.flight_bytes_max;
}

bool
raft_is_behind(const struct raft *r, uint64_t id)
{
	int32_t i = raft_conf_find(&r->conf, id);

	return i >= 0 && id != r->id && r->state == RAFT_LEADER && r->peers[i].match < r->commit;
}

bool
raft_answers(const struct raft *r, uint64_t now_ns, uint64_t id)
{
	int32_t i = raft_conf_find(&r->conf, id);

	return i >= 0 && r->state == RAFT_LEADER && (id == r->id || answers(r, &r->peers[i], now_ns));
}

/** Who comes to vote has been fed as a standby: invariant 9. */
static bool
new_voter_is_filled(const struct raft *r, const struct raft_conf *to)
{
	for (uint32_t i = 0; i < to->nr; i++) {
		uint64_t id = to->servers[i].id;

		if (to->servers[i].role == RAFT_VOTER && !raft_conf_votes(&r->conf, id) && !raft_is_filled(r, id))
			return false;
	}
	return true;
}

/**
 * Do those who answer suffice to commit it? If not, it would stay at the end of our log. Should one that it needs be lost for
 * good, nobody could be elected any more: not we, who need that one, nor those that the change leaves out, whose logs are older.
 */
static bool
majority_answers(const struct raft *r, uint64_t now_ns, const struct raft_conf *to)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < to->nr; i++)
		nr += to->servers[i].role == RAFT_VOTER && raft_answers(r, now_ns, to->servers[i].id);
	return nr > raft_conf_voter_nr(to) / 2;
}

/** Is this change of configuration one that may begin now? Invariants 6 and 10. */
static int
check_change(const struct raft *r, uint64_t now_ns, const struct raft_entry *e, uint32_t nr)
{
	struct raft_conf conf;

	if (nr != 1 || raft_conf_decode(e->data, e->len, &conf) != 0 || !raft_conf_is_step(&r->conf, &conf))
		return -DER_INVAL;
	if (mirror_of(r) != NULL) /* raft_drop_mirror() comes first */
		return -DER_BUSY;
	if ((r->conf_index > r->commit || r->lead_index > r->commit) && !D_PLANTED(RAFT_BUG_CHANGE_EARLY))
		return -DER_BUSY;
	return new_voter_is_filled(r, &conf) && majority_answers(r, now_ns, &conf) ? 0 : -DER_BUSY;
}

int
raft_propose(struct raft *r, uint64_t now_ns, struct raft_entry *entries, uint32_t nr, uint64_t *ret_index)
{
	int rc = 0;

	D_ASSERT(nr > 0);
	raft_begin(r, now_ns);
	if (r->state != RAFT_LEADER || r->heir != 0)
		return -DER_NOTLEADER;
	for (uint32_t i = 0; i < nr && rc == 0; i++) {
		entries[i].term = r->term;
		if (entries[i].type == RAFT_CHANGE)
			rc = check_change(r, now_ns, &entries[i], nr);
	}
	if (rc == 0)
		rc = raft_log_reserve(&r->log, nr);
	if (rc != 0)
		return rc;
	*ret_index = r->log.last + 1;
	raft_store(r, entries, nr);
	raft_lead_on(r, now_ns);
	raft_end(r);
	return 0;
}

int
raft_read(struct raft *r, uint64_t now_ns, uint64_t *ret_ticket)
{
	raft_begin(r, now_ns);
	if (!raft_leads(r))
		return -DER_NOTLEADER;
	*ret_ticket = r->stamp;
	beat(r, now_ns);
	if (now_ns >= r->heir_until_ns) /* A stream of reads keeps the regular heartbeat from becoming due. */
		heir_tick(r, now_ns);
	raft_lead_on(r, now_ns);
	raft_end(r);
	return 0;
}

/* ---- questions ---- */

bool
raft_leads(const struct raft *r)
{
	return r->state == RAFT_LEADER && raft_apply_index(r) >= r->lead_index;
}

uint64_t
raft_confirmed(const struct raft *r)
{
	return r->state == RAFT_LEADER ? r->quorum : 0;
}

bool
raft_has_lease(const struct raft *r, uint64_t now_ns)
{
	if (!raft_leads(r) || (r->no_lease && !D_PLANTED(RAFT_BUG_HANDOVER_LEASE)))
		return false;
	return (is_alone(r) && mirror_of(r) == NULL) || now_ns < r->quorum + r->opts.election_ns * LEASE_TENTHS / 10;
}
