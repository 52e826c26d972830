/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files of this folder share. */
#pragma once

#include "base/planted.h"
#include "raft/raft.h"

/** Mistakes for the tests of this folder, which build it a second time with them (base/planted.h). */
enum raft_planted {
	RAFT_BUG_COMMIT_BACK = 1000, /**< a follower takes the leader's commit index as it comes */
	RAFT_BUG_COUNT_UNSTORED,     /**< a leader counts its own entries before they are stored */
	RAFT_BUG_LATE_WRITE,         /**< the end of a write counts for entries that took the place of what it wrote */
	RAFT_BUG_ONE_HANDOVER,       /**< whoever is to take over is asked once, and waited for without end */
	RAFT_BUG_OLD_TERM,           /**< entries of older terms are committed by counting */
	RAFT_BUG_VOTE_TWICE,         /**< a vote does not keep a server from giving another */
	RAFT_BUG_EARLY_ACK,          /**< entries are acknowledged before they are stored */
	RAFT_BUG_NO_PROMISE,         /**< servers vote though they have just heard of a leader */
	RAFT_BUG_HANDOVER_LEASE,     /**< a leader that asked another to take over trusts its lease */
	RAFT_BUG_CHANGE_EARLY,       /**< the configuration changes again before the last change is committed */
	RAFT_BUG_EMPTY_VOTES,        /**< who has not been fed yet votes */
	RAFT_BUG_END,
};

/* raft_log.c */
void     raft_log_init(struct raft_log *log, uint64_t first, uint64_t snap_index, uint64_t snap_term, uint32_t snap_sum);
void     raft_log_fini(struct raft_log *log);
int      raft_log_reserve(struct raft_log *log, uint64_t nr) MUST_CHECK; /**< NOMEM */
void     raft_log_add(struct raft_log *log, uint64_t term, uint64_t bytes, uint32_t sum); /**< there is room */
void     raft_log_set_last_sum(struct raft_log *log, uint32_t sum);
void     raft_log_truncate(struct raft_log *log, uint64_t index);
void     raft_log_drop(struct raft_log *log, uint64_t first);
/** Entries from @index on can be sent, with the term of the one before. */
bool     raft_log_reaches(const struct raft_log *log, uint64_t index);
/** The last entry up to @index whose term is at most @term; 0: not known. */
uint64_t raft_log_seek(const struct raft_log *log, uint64_t index, uint64_t term);
/** How many entries from @index on make a message. */
uint32_t raft_log_batch(const struct raft_log *log, uint64_t index, uint32_t nr_max, uint64_t bytes_max);
/** Of the entries after @from up to @to. */
uint64_t raft_log_bytes(const struct raft_log *log, uint64_t from, uint64_t to);

/* raft_conf.c */
int32_t  raft_conf_find(const struct raft_conf *conf, uint64_t id); /**< -1: it isn't there */
bool     raft_conf_votes(const struct raft_conf *conf, uint64_t id);
uint32_t raft_conf_voter_nr(const struct raft_conf *conf);
/** Does a majority of one always meet a majority of the other? */
bool     raft_conf_is_step(const struct raft_conf *from, const struct raft_conf *to);

/* raft_core.c */
void raft_begin(struct raft *r, uint64_t now_ns);
void raft_end(struct raft *r);
struct raft_act *raft_act_new(struct raft *r, enum raft_act_type type);
struct raft_msg *raft_send(struct raft *r, uint64_t to, enum raft_msg_type type);
void raft_term_set(struct raft *r, uint64_t term);
void raft_store(struct raft *r, const struct raft_entry *entries, uint32_t nr);
void raft_conf_set(struct raft *r, const struct raft_conf *conf, uint64_t index);
void raft_commit_set(struct raft *r, uint64_t index);
void raft_forget(struct raft *r, uint64_t index); /**< entries from @index on */

/** raft_log_sum() of @e, if it follows an entry with @term and @sum. */
uint32_t raft_entry_sum(const struct raft *r, uint64_t term, uint32_t sum, const struct raft_entry *e);

/* raft_vote.c */
void raft_ask_votes(struct raft *r, uint64_t now_ns, bool by_handover);
void raft_hesitate_tick(struct raft *r, uint64_t now_ns);
void raft_hesitate_end(struct raft *r);
void raft_on_vote(struct raft *r, uint64_t now_ns, const struct raft_msg *m);
void raft_on_vote_result(struct raft *r, uint64_t now_ns, const struct raft_msg *m);
void raft_on_handover(struct raft *r, uint64_t now_ns, const struct raft_msg *m);

/* raft_follow.c */
int  raft_on_append(struct raft *r, uint64_t now_ns, const struct raft_msg *m) MUST_CHECK;
int  raft_on_snapshot(struct raft *r, uint64_t now_ns, const struct raft_msg *m) MUST_CHECK;
int  raft_make_way(struct raft *r, uint64_t index) MUST_CHECK;
void raft_acknowledge(struct raft *r);
void raft_follow_commit(struct raft *r);

/* raft_lead.c */
void raft_lead(struct raft *r, uint64_t now_ns);
void raft_lead_end(struct raft *r, uint64_t now_ns);
void raft_lead_tick(struct raft *r, uint64_t now_ns);
void raft_lead_on(struct raft *r, uint64_t now_ns); /**< something was stored, here or there: commit, send */
void raft_peers_move(struct raft *r, const struct raft_conf *from);
int  raft_on_append_result(struct raft *r, uint64_t now_ns, const struct raft_msg *m) MUST_CHECK;
