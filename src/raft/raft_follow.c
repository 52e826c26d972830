/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Following a leader: entries and snapshots that arrive.
 *
 *          committed │ alike: the leader's, as we know │ maybe not the leader's
 *     ───────────────┼─────────────────────────────────┼──────────────────────── log
 *     stored here ───────────────┤ being written ...                               (anywhere)
 *
 * An entry is acknowledged when it is both alike and stored. `alike` begins anew with each term; a term has one leader.
 *
 * Older images can elect a leader that lacks committed entries, while all who know of them are silent. A follower that returns with
 * such entries *diverges*. It refuses all entries, so its log stays as it is until the caller lets a snapshot replace it.
 *
 * A single voter that is resumed from a snapshot of its machine commits new entries under the term and index of forgotten ones. So
 * a copy also compares a chain of checksums, and diverges if they differ.
 */
#include <daos_errno.h>
#include "raft/raft_internal.h"

/** This term's leader spoke. */
static int
follow(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	if (r->state == RAFT_LEADER || (r->leader != 0 && r->leader != m->from))
		return -DER_PROTO; /* a term has one leader */
	r->state = RAFT_FOLLOWER;
	r->leader = m->from;
	r->heard_ns = MAX_OF(now_ns, (uint64_t)1);
	r->timer_ns = now_ns;
	r->ack_stamp = MAX_OF(r->ack_stamp, m->stamp);
	raft_hesitate_end(r);
	return 0;
}

/** What a leader says is committed is so here when it is alike and stored. */
void
raft_follow_commit(struct raft *r)
{
	raft_commit_set(r, MAX_OF(r->commit, MIN_OF(r->told_commit, MIN_OF(r->alike, r->stored))));
	r->is_unsure = r->is_unsure && (r->told_commit == 0 || r->commit < r->told_commit);
}

void
raft_acknowledge(struct raft *r)
{
	struct raft_msg *m = raft_send(r, r->leader, RAFT_APPEND_RESULT);

	m->extra = r->diverges ? 0 : r->alike;
	m->index = MIN_OF(r->stored, m->extra);
	m->stamp = r->ack_stamp;
	if (D_PLANTED(RAFT_BUG_EARLY_ACK))
		m->index = r->alike;
}

/** Say where the logs may part, so that the leader need not go back entry by entry. */
static void
refuse(struct raft *r, const struct raft_msg *m)
{
	struct raft_msg *reply = raft_send(r, m->from, RAFT_APPEND_RESULT);

	reply->flags = RAFT_REFUSED;
	reply->index = r->diverges ? 0 : MAX_OF(raft_log_seek(&r->log, m->index, m->log_term), r->commit);
	reply->log_term = raft_log_term(&r->log, reply->index);
	reply->extra = m->index;
	reply->stamp = r->ack_stamp;
}

/** To who led an older term. It may lead ours, too, by now: then this says nothing to it. */
static void
tell_term(struct raft *r, const struct raft_msg *m)
{
	raft_send(r, m->from, RAFT_APPEND_RESULT)->flags = RAFT_REFUSED;
}

/** Does a log whose entry @index has @term lack an entry that is committed here? Terms only rise along a log. */
static bool
contradicts(const struct raft *r, uint64_t index, uint64_t term)
{
	struct raft_point known = raft_known_commit(r);
	uint64_t          own = raft_log_term(&r->log, index);

	if (index <= 1 || term == 0) /* All logs begin with the same entry. */
		return false;
	if (index > known.index)
		return term < known.term;
	return own != 0 ? own != term : term > r->log.snap_term;
}

/** Does this log have other entries of @term, up to @index? */
static bool
differs(const struct raft *r, uint64_t index, uint64_t term, uint32_t sum)
{
	uint32_t own = raft_log_sum(&r->log, index);

	return index > 1 && raft_log_term(&r->log, index) == term && own != 0 && sum != 0 && own != sum;
}

/** The leader's flags say that this server may be a copy. A released mirror has yet to get the entry that says so. */
static bool
is_forked_copy(const struct raft *r, const struct raft_msg *m)
{
	uint64_t term = m->log_term;
	uint32_t sum = m->flags & RAFT_SUM_MASK;

	if (m->flags == 0 || raft_conf_find(&r->conf, r->id) < 0 || raft_conf_votes(&r->conf, r->id))
		return false;
	if ((m->flags & RAFT_FORKED) || differs(r, m->index, term, sum))
		return true;
	for (uint32_t i = 0; i < m->entry_nr && m->index + i < r->log.last; i++) {
		sum = raft_entry_sum(r, term, sum, &m->entries[i]);
		term = m->entries[i].term;
		if (differs(r, m->index + 1 + i, term, sum))
			return true;
	}
	return false;
}

static void
note_divergence(struct raft *r, const struct raft_msg *m)
{
	r->diverges |= is_forked_copy(r, m);
	r->diverges |= contradicts(r, m->index, m->log_term);
	for (uint32_t i = 0; i < m->entry_nr && m->index + i < raft_known_commit(r).index; i++)
		r->diverges |= m->entries[i].term <= m->term && contradicts(r, m->index + 1 + i, m->entries[i].term);
}

/** Entries of @m from the first one on that isn't in the log; their number if there is none. */
static uint32_t
first_new(const struct raft *r, const struct raft_msg *m)
{
	uint32_t i = 0;

	while (i < m->entry_nr && m->index + 1 + i <= r->log.last &&
	       (m->index + 1 + i <= r->commit || raft_log_term(&r->log, m->index + 1 + i) == m->entries[i].term))
		i++;
	return i;
}

/** What a peer sends is checked before anything is done with it. */
static int
check_entries(const struct raft *r, const struct raft_msg *m)
{
	uint64_t         term = m->log_term, at = raft_log_term(&r->log, m->index);
	struct raft_conf conf;

	if (at != 0 && at != term)
		return -DER_PROTO;
	for (uint32_t i = 0; i < m->entry_nr; i++) {
		const struct raft_entry *e = &m->entries[i];

		if (e->term == 0 || e->term < term || e->term > m->term || e->type < RAFT_COMMAND || e->type > RAFT_CHANGE ||
		    (e->type == RAFT_CHANGE && raft_conf_decode(e->data, e->len, &conf) != 0))
			return -DER_PROTO;
		term = e->term;
		at = raft_log_term(&r->log, m->index + 1 + i);
		if (m->index + 1 + i <= r->commit && at != 0 && at != e->term)
			return -DER_PROTO; /* what is committed does not change (invariant 4) */
	}
	return 0;
}

/** Entries that were never committed give way to the leader's. */
int
raft_make_way(struct raft *r, uint64_t index)
{
	D_ASSERT(index > r->commit || D_PLANTED(RAFT_BUG_COMMIT_BACK));
	if (index > r->log.last)
		return 0;
	if (index <= r->conf_index && (index <= r->conf_old_index || r->conf_old_index == 0))
		return -DER_PROTO; /* that one was committed, see invariant 6 */
	raft_act_new(r, RAFT_DO_TRUNCATE)->index = index;
	raft_forget(r, index);
	r->stored = MIN_OF(r->stored, index - 1);
	r->epoch++;
	return 0;
}

static int
take_entries(struct raft *r, const struct raft_msg *m)
{
	uint32_t from = first_new(r, m), nr = m->entry_nr - from;
	int      rc = 0;

	if (nr == 0)
		return 0;
	rc = raft_log_reserve(&r->log, nr);
	if (rc == 0)
		rc = raft_make_way(r, m->index + 1 + from);
	if (rc == 0)
		raft_store(r, m->entries + from, nr);
	return rc;
}

int
raft_on_append(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	uint64_t end = m->index + m->entry_nr;
	int      rc;

	if (m->term < r->term) {
		tell_term(r, m);
		return 0;
	}
	rc = follow(r, now_ns, m);
	if (rc != 0)
		return rc;
	if (r->installing != 0) {
		raft_acknowledge(r); /* the log is about to go; the leader hears that we follow */
		return 0;
	}
	note_divergence(r, m);
	if (r->diverges || m->index > r->log.last || (m->index > r->commit && raft_log_term(&r->log, m->index) != m->log_term)) {
		refuse(r, m);
		return 0;
	}
	rc = check_entries(r, m);
	if (rc == 0 && m->index == r->log.last && raft_log_sum(&r->log, m->index) == 0) /* after an earlier release's snapshot */
		raft_log_set_last_sum(&r->log, m->flags & RAFT_SUM_MASK);
	if (rc == 0)
		rc = take_entries(r, m);
	if (rc != 0)
		return rc;
	r->alike = MAX_OF(r->alike, end);
	r->told_commit = MAX_OF(r->told_commit, m->extra);
	raft_follow_commit(r);
	if (D_PLANTED(RAFT_BUG_COMMIT_BACK))
		raft_commit_set(r, MAX_OF(MIN_OF(m->extra, r->alike), r->log.snap_index));
	if (r->act_nr == 0 || r->acts[r->act_nr - 1].type != RAFT_DO_STORE || D_PLANTED(RAFT_BUG_EARLY_ACK))
		raft_acknowledge(r); /* else when they are stored */
	return 0;
}

/* ---- snapshots ---- */

int
raft_on_snapshot(struct raft *r, uint64_t now_ns, const struct raft_msg *m)
{
	int rc;

	if (m->term < r->term) {
		tell_term(r, m);
		return 0;
	}
	if (m->index == 0 || m->log_term == 0 || m->log_term > m->term || m->extra > m->index || m->conf == NULL ||
	    raft_conf_check(m->conf) != 0)
		return -DER_PROTO;
	rc = follow(r, now_ns, m);
	if (rc != 0)
		return rc;
	note_divergence(r, m);
	if (r->installing == 0 && !r->diverges && (m->index <= r->commit || raft_log_term(&r->log, m->index) == m->log_term)) {
		/* All it stands for is here, and maybe more that we have acknowledged: keep it. */
		r->alike = MAX_OF(r->alike, m->index);
		r->told_commit = MAX_OF(r->told_commit, m->index);
		raft_follow_commit(r);
	} else if (r->installing == 0) {
		r->installing = m->index;
		r->installing_term = m->log_term;
		r->installing_sum = m->flags & RAFT_SUM_MASK;
		r->installing_conf = *m->conf;
		r->installing_conf_index = m->extra;
		raft_act_new(r, RAFT_DO_INSTALL)->index = m->index;
		return 0;
	}
	raft_acknowledge(r);
	return 0;
}

void
raft_installed(struct raft *r, uint64_t now_ns, bool ok)
{
	uint64_t index = r->installing;

	D_ASSERT(index != 0 && r->state != RAFT_LEADER);
	raft_begin(r, now_ns);
	r->installing = 0;
	if (ok) {
		raft_log_init(&r->log, index + 1, index, r->installing_term, r->installing_sum);
		r->epoch++;
		r->stored = r->commit = index;
		r->alike = index;
		if (r->diverges)
			r->told_commit = index;
		r->saved_commit = 0;
		r->diverges = false;
		r->conf = r->installing_conf;
		r->conf_index = r->installing_conf_index;
		r->conf_old_index = 0;
	}
	if (r->leader != 0)
		raft_acknowledge(r);
	raft_end(r);
}
