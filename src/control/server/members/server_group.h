/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Members as the database and join have them (JSON), and as engines are told (GroupUpdate). */
#pragma once

#include "control/server/sysdb/ms_db.h"

#include "base/util.h"
#include "drpc/mgmt.pb-c.h"

struct server_group {
	Mgmt__GroupUpdateReq req;
	Mgmt__GroupMember   *members;
	Mgmt__GroupMember  **member_ptrs;
	char               **uris; /**< the secondary ones, member after member */
	uint64_t            *ended;
};

/**
 * @members [{"rank","uri","secondary_uris"}]: borrowed until the release. @ended: server_group_ended(), or NULL, as from older
 * servers. Errors: NOMEM; released then, too
 */
int  server_group_init(struct server_group *group, const json_t *members, const json_t *ended, uint32_t version) MUST_CHECK;
void server_group_release(struct server_group *group);

/** Of all members of @db: the last process of each that is known to have ended, as GroupUpdateReq has them. */
json_t *server_group_ended(const struct ms_db *db);

/** A list of few strings; or absent (NULL), as from servers that know of no secondary providers. */
bool    server_secondary_uris_ok(const json_t *uris);
/** Those of a member; new, and empty when it has none. */
json_t *server_secondary_uris(const struct ms_member *member);
