/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * How a replica of the system database begins that has none. It asks the others what they have, and decides by their answers:
 *
 *     "nothing"  it has no database either
 *     "alone"    it has one that it kept alone until now, or that was restored
 *     "begun"    it has the first document of the replicas, and there was no leader yet
 *     "member"   it belongs to replicas that had a leader
 *
 * A replica that lost its disk looks like a new one. So a new database is made only when all hosts answer, and none knows of one.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"
#include "control/server/sysdb/server_replicas.h"

enum server_found {
	FOUND_WAIT,  /**< and ask again */
	FOUND_BEGIN, /**< with the database that is here, or a new one */
	FOUND_TAKE,  /**< what another begins with */
	FOUND_CLASH, /**< a person has to choose */
};
/**
 * @answers   by id - 1: {"state", "seed"}, our own, too; NULL: none came. "seed" as server_raft_seed() made it
 * @ret_seed  to take; borrowed
 * @why       what is waited for, or clashes
 */
enum server_found server_found_decide(const struct server_replicas *replicas, json_t *const *answers, const json_t **ret_seed,
				      char *why, size_t why_bytes);
