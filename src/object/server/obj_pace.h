/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Users come first: how much of a target's time copying may take while they are there. One per target xstream. */
#pragma once

#include "base/util.h"

struct obj_pace {
	uint32_t share_pct;   /**< the least percentage of the time that copying gets, however busy users keep the target */
	uint32_t copy_nr;     /**< pieces in flight */
	uint64_t user_ns;     /**< when the last request of a user came */
	uint64_t copied_ns;   /**< when the last piece ended */
	uint64_t load_ns;     /**< the time spent on users' requests, of which older parts count less */
	uint64_t debt_ns;     /**< the pause that copying owes to users */
	uint64_t advanced_ns; /**< when load_ns and debt_ns were brought up to date */
};

/** DAOS_REBUILD_SHARE. */
void obj_pace_init(struct obj_pace *pace);

static inline void
obj_pace_user(struct obj_pace *pace, uint64_t now)
{
	pace->user_ns = now;
}

/** A user's request that arrived at @begun_ns is being answered. */
void obj_pace_served(struct obj_pace *pace, uint64_t begun_ns);
/** Are there users who would wait behind a copy? */
bool obj_pace_has_users(const struct obj_pace *pace);
/** Before a piece is read or written for a copy: wait for its turn. Returns what obj_pace_end() wants to know. */
MAY_YIELD uint64_t obj_pace_begin(struct obj_pace *pace);
/** The same for a piece that does not wait. */
uint64_t obj_pace_begin_now(struct obj_pace *pace);
void obj_pace_end(struct obj_pace *pace, uint64_t begun_ns);
