/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The record of a container's history and rollbacks, and the pure rules by which it changes. The pool service stores the record,
 * and sends it to the targets with each list of snapshots. docs/internals/history.md describes the protocol.
 *
 * The history changes in two steps, between which all targets in service must have received the record. So every target keeps a
 * moment before a client can name it, and refuses to read a moment before any target reclaims it.
 */
#pragma once

#include "base/calendar.h"
#include "vos/vos_timeline.h"

struct cont_history {
	uint64_t           periods[VOS_TIER_NR]; /**< The properties, in seconds. */
	uint64_t           locked;
	struct vos_moments offered; /**< The moments that clients can name. */
	struct vos_moments readable, kept;
	uint64_t           floor; /**< Targets refuse writes up to this epoch. */
	uint64_t           final; /**< The last floor that all targets have received. Moments up to it never change. */
};

/** It is stored and sent as 64-bit words. */
struct cont_timeline {
	uint64_t            frozen; /**< 1 while a rollback is being decided. It is stored as 0. */
	struct cont_history history;
	struct vos_rollback rollbacks[];
};
#define CONT_TIMELINE_HEAD_NR 16U
static_assert(sizeof(struct cont_timeline) == CONT_TIMELINE_HEAD_NR * sizeof(uint64_t), "stored");

/** No words at all stand for a container without a history and without rollbacks. */
bool cont_timeline_is_valid(const uint64_t *words, uint32_t nr);
/** These two borrow valid @words. */
const struct cont_timeline *cont_timeline_of(const uint64_t *words, uint32_t nr);
struct vos_rollbacks cont_timeline_rollbacks(const uint64_t *words, uint32_t nr);
/** Returns the epoch up to which no write may be stored any more. */
daos_epoch_t cont_timeline_floor(const uint64_t *words, uint32_t nr);

/** Returns for how many seconds the moments of @tier are kept. A finer tier includes the moments of the coarser ones. */
uint64_t cont_history_period(const struct cont_history *history, enum vos_tier tier);
/** Does a lock of @before allow the settings of @after? */
bool cont_history_may_become(const struct cont_history *before, const struct cont_history *after);
/** Will the second step add or remove moments? */
bool cont_history_is_changing(const struct cont_history *history);
/** Returns the epoch from which on the history may need another change, or DAOS_EPOCH_MAX. */
daos_epoch_t cont_history_due(const struct cont_history *history);
/** Does it need that change now? A target, which has no calendar, may ask too early. */
bool cont_history_is_due(const struct cont_history *history, daos_epoch_t now, const struct calendar *cal);
/**
 * The first step. With @cut 0, it gives up expired moments only if that is due. Otherwise it gives up all expired moments, and
 * those before @cut unless the history is locked. Moments expire by the time that has passed according to @cal.
 * With NULL, none does.
 */
void cont_history_begin(struct cont_history *history, daos_epoch_t now, const struct calendar *cal, daos_epoch_t cut);
/** The second step. @now is later than the clocks of the targets when they received the first. */
void cont_history_finish(struct cont_history *history, daos_epoch_t now);
/** Gives up the moments before @intact at once, even locked ones, because they are reclaimed. Returns whether there were any. */
bool cont_history_shorten(struct cont_history *history, const struct vos_moments *intact);
