/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Mistakes planted for tests that must find them: a place asks D_PLANTED(which) and does it wrong. Only a build made
 * for such a test (options planted_bugs and sim) has them, and only the one that was asked for is on; everywhere else
 * the question is `false` and nothing of it is left.
 */
#pragma once

#include <stdint.h>

#define D_PLANTED_LIST(X) \
	X(D_PLANTED_UNFLUSHED, "an acknowledged write is not flushed") \
	X(D_PLANTED_SHORT_REPLAY, "replaying the log stops one record early") \
	X(D_PLANTED_TWO_REPLIES, "a request that could not be sent is completed twice") \
	X(D_PLANTED_VOTE, "a vote is not stored before it is given") \
	X(D_PLANTED_NO_RECHECK, "a leader that waited does not check again whether it leads still") \
	X(D_PLANTED_EXTENT, "an extent is one cell short at a chunk's border") \
	X(D_PLANTED_LOST_WAKE, "of several that wait for one log write, the last is not woken") \
	X(D_PLANTED_LEAK, "a request is leaked when it fails") \
	X(D_PLANTED_RENAME, "a rename takes the old name away before the new one is there") \
	X(D_PLANTED_ACK_EARLY, "a change is answered before its log record is written") \
	X(D_PLANTED_RESEND, "a change that is sent again is carried out again") \
	X(D_PLANTED_SVC_RESEND, "a pool's service carries out again what is asked again") \
	X(D_PLANTED_STALE_MAP, "an engine serves whoever has an old pool map") \
	X(D_PLANTED_CLOCK_BACK, "an engine gives epochs by its wall clock alone when it starts") \
	X(D_PLANTED_NO_LEASE, "who leads a group reads without having heard of the others") \
	X(D_PLANTED_NO_HOLD, "changes are answered while who left the group may read") \
	X(D_PLANTED_ACK_FIRST, "a leader answers before all members have a change") \
	X(D_PLANTED_DROP_LEFT, "a new leader drops what it finds prepared") \
	X(D_PLANTED_NOT_LIVE, "who is filled gets no changes meanwhile") \
	X(D_PLANTED_OLD_LEADER, "members take changes from who led under an older map") \
	X(D_PLANTED_PREPARE_EARLY, "members answer before what they prepared is flushed") \
	X(D_PLANTED_PASS_PREPARED, "readers pass over what is prepared") \
	X(D_PLANTED_PART_ALONE, "a part of a transaction is committed without its decider") \
	X(D_PLANTED_UNPROMISED, "a transaction is committed though a group refuses its part") \
	X(D_PLANTED_NO_IDS, "whoever is filled gets no ids of changes") \
	X(D_PLANTED_NOT_EMPTIED, "what a target has from before counts as everything when it comes back") \
	X(D_PLANTED_READ_UNNOTED, "what transactions read is not noted") \
	X(D_PLANTED_LOW_CLOCK, "a new leader gives epochs at which others may have read") \
	X(D_PLANTED_REFUSED, "a member that refuses a change counts as if it had it") \
	X(D_PLANTED_PART_ANY_EPOCH, "a group takes its part of a transaction at any epoch") \
	X(D_PLANTED_FORGET_EARLY, "ids are forgotten before all members have committed") \
	X(D_PLANTED_FULL_EARLY, "a target is in service before it is filled") \
	X(D_PLANTED_RESEND_EPOCH, "a change has another epoch when a member is asked again") \
	X(D_PLANTED_APART_UNNOTED, "what is committed while a target is away is not noted for it") \
	X(D_PLANTED_UNCLEAN, "targets get data of groups that they had before, and keep what they had") \
	X(D_PLANTED_MOVE_ALL, "what is stored once moves away from lost ranks") \
	X(D_PLANTED_LATE_FETCH, "who did not answer a read in time may write into its buffer still") \
	X(D_PLANTED_SEALED_ANEW, "who is filled computes checksums anew instead of verifying those it gets") \
	X(D_PLANTED_EC_MIXED, "cells are computed from others whatever their epochs are") \
	X(D_PLANTED_EC_FOLD, "a stripe is folded though it has changed since it was read") \
	X(D_PLANTED_EC_BORDER, "a read that begins with the last byte of a cell takes it from the next one") \
	X(D_PLANTED_NO_HOLES, "who is filled gets what a snapshot keeps, and not the reclaimed hole above it") \
	X(D_PLANTED_NO_RECALL, "a leased directory is served to others") \
	X(D_PLANTED_LENT_MEMBER, "a member that does not lead serves a leased directory") \
	X(D_PLANTED_GIVE_EARLY, "a lease is given back before its changes are sent") \
	X(D_PLANTED_NAME_FIRST, "a batch stores names before the bytes of their files") \
	X(D_PLANTED_SYNC_LATE, "fsync does not wait for the batch") \
	X(D_PLANTED_NO_COMPARE, "a batch replaces names that others have changed since its lease ran out") \
	X(D_PLANTED_LOOSE_YES, "a member tells a new leader of a change that is not in its log yet") \
	X(D_PLANTED_UNCONFIRMED, "a transaction that only reads is committed without asking") \
	X(D_PLANTED_LATE_HANDLE, "an engine keeps a handle that was closed while the engine fetched it") \
	X(D_PLANTED_UNTOLD_HOLDER, "an eviction succeeds though an engine that has the handle was not told") \
	X(D_PLANTED_LOSS_UNRECORDED, "the pool map does not record that a target has lost its data") \
	X(D_PLANTED_REWOUND_BELIEVED, "a target that was started from an older image of its disk is believed") \
	X(D_PLANTED_ONE_WORD, "one rank's word is believed when it says that another is dead") \
	X(D_PLANTED_DEAD_STAYS, "a dead rank stays in the map when more have failed than the pool survives") \
	X(D_PLANTED_EMPTIED_FIRST, "a returning target erases its data before it has the new data") \
	X(D_PLANTED_COPIED_AGAIN, "a copy that starts again does not skip what the target has") \
	X(D_PLANTED_NO_ANCESTORS, "a directory is moved without a check of its new ancestors") \
	X(D_PLANTED_STALE_ANCESTORS, "the new ancestors of a directory are read outside the transaction that moves it") \
	X(D_PLANTED_NO_RECORD, "a name is inserted without a test of the directory's record") \
	X(D_PLANTED_NO_PLACE, "a rename does not note the new place of a file") \
	X(D_PLANTED_READ_NO_GRACE, "a restarted engine accepts changes while read leases from before the restart are valid") \
	X(D_PLANTED_READ_OLD_MAP, "a new leader accepts changes while read leases of an older pool map are valid") \
	X(D_PLANTED_READ_IN_FLIGHT, "a read lease is granted while a change of the object is in flight") \
	X(D_PLANTED_READ_UNRECALLED, "a write lease is granted without a recall of the read leases") \
	X(D_PLANTED_BLIND_RECORD, "the first batch of a new directory succeeds though another client has removed the directory") \
	X(D_PLANTED_UNLISTED_PUNCH, "a list of changes leaves out punched dkeys") \
	X(D_PLANTED_NO_MOMENTS, "aggregation does not spare the moments of the history") \
	X(D_PLANTED_NO_FORK, "aggregation does not spare the target of a rollback while a later state is kept") \
	X(D_PLANTED_NO_REVIVAL, "aggregation reclaims an extent whose overwrite was rolled back") \
	X(D_PLANTED_BLIND_DIFF, "a list of changes ignores the rollbacks between its two states") \
	X(D_PLANTED_SPLIT_IGNORED, "an engine accepts a change from a client that has not heard of the directory's split") \
	X(D_PLANTED_WHOLE_REPLICA, "a read needs a replica in which all of its blocks are intact") \
	X(D_PLANTED_STALL_IGNORED, "the pool service ignores reports of broken paths") \
	X(D_PLANTED_STALL_FLAPS, "an excluded rank returns while its path is still broken") \
	X(D_PLANTED_OWN_CLOCK, "a host trusts its own clock") \
	X(D_PLANTED_JUMP_AGES, "a jump of the epochs counts as time that has passed") \
	X(D_PLANTED_NO_PARITY, "a corrupt page of metadata costs its whole shard") \
	X(D_PLANTED_NO_FENCE, "engines accept the changes of a session that has lost its locks") \
	X(D_PLANTED_LOCKS_UNRECALLED, "a lock is granted without a recall of the file's delegation") \
	X(D_PLANTED_LOCKS_NO_GRACE, "a new leader grants locks before all sessions have reclaimed theirs") \
	X(D_PLANTED_OPEN_UNASKED, "an orphan is freed without asking the other sessions") \
	X(D_PLANTED_LATE_PIN, "a client opens a file after it has answered that the file is closed") \
	X(D_PLANTED_ROLLBACK_NO_HOLD, "a rollback ends while an excluded engine still serves reads") \
	X(D_PLANTED_PUT_UNLEASED, "an excluded engine fills a reader's buffer before it checks its lease")

#define D_PLANTED_ENUM(name, text) name,
enum d_planted { D_PLANTED_NONE, D_PLANTED_LIST(D_PLANTED_ENUM) D_PLANTED_END };
#undef D_PLANTED_ENUM

#ifdef D_PLANTED_BUGS
extern uint32_t d_planted_bug; /* of the test, set before anything runs */
#define D_PLANTED(bug) (d_planted_bug == (bug))
#else
#define D_PLANTED(bug) false
#endif
