/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How a leader decides that a head (obj_split.h) is crowded, and should be split. The state is only in memory. Losing it delays a
 * split, or makes one try fail.
 */
#pragma once

#include <daos_types.h>

#include "platform/platform.h"

/* A head is crowded after so many contended inserts of so many clients. An insert is contended if so many changes are in flight. */
#define OBJ_CROWD_INSERT_NR    1024u
#define OBJ_CROWD_CLIENT_NR    8u
#define OBJ_CROWD_IN_FLIGHT_NR 4u

#define OBJ_CROWD_GAP_NS   NSEC_PER_SEC        /**< After so long without a contended insert, the count begins again. */
#define OBJ_CROWD_PAUSE_NS (2 * NSEC_PER_SEC)  /**< Other changes wait so long for the client that splits the head. */
#define OBJ_CROWD_REST_NS  (60 * NSEC_PER_SEC) /**< If that client fails, no other is asked for so long. */
#define OBJ_CROWD_SLOT_NR  16u

enum obj_crowd_state { OBJ_CROWD_COUNTING, OBJ_CROWD_PAUSED, OBJ_CROWD_RESTING };

struct obj_crowd_key {
	unsigned char cont[16];
	daos_obj_id_t oid;
};

struct obj_crowd {
	struct obj_crowd_key key;
	enum obj_crowd_state state;
	uint64_t             until_ns; /**< when the state ends */
	uint32_t             insert_nr, client_nr;
	uint64_t             clients[OBJ_CROWD_CLIENT_NR];
};

/** The heads that one target watches. All zeros is the initial state. */
struct obj_crowds {
	struct obj_crowd slots[OBJ_CROWD_SLOT_NR];
};

/** Counts a contended insert. Returns true if its client should split the head, which is paused from now on. */
bool obj_crowd_count(struct obj_crowds *crowds, const struct obj_crowd_key *key, uint64_t client, uint64_t now_ns);
bool obj_crowd_is_paused(struct obj_crowds *crowds, const struct obj_crowd_key *key, uint64_t now_ns);
/** Ends a pause early, because the client that was asked has given up. */
void obj_crowd_resume(struct obj_crowds *crowds, const struct obj_crowd_key *key, uint64_t now_ns);
