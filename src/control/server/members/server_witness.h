/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Connects the rules of server_members.h to the system database, and carries out their probes through other servers. */
#pragma once

#include "control/server/server.h"
#include "control/server/members/server_members.h"

/** The members at one moment. It needs no lock. */
struct server_roster {
	struct ms_roster roster;
	struct server   *srv;
	const struct ms_db *db;
};
/** {"leader", "map_version", "members"}: what the rules need of the database. On the leader, with the lock. NULL: no memory. */
json_t *server_roster_doc(struct server *srv);
/** @doc is taken, also on failure. Errors: NOMEM | INVAL @doc is NULL, or was not made by server_roster_doc() */
int     server_roster_init(struct server_roster *roster, struct server *srv, json_t *doc) MUST_CHECK;
void    server_roster_fini(struct server_roster *roster);

/** Is the process of @member running on its host? False if that host does not tell. Without the lock. */
bool server_member_runs(struct server *srv, const struct ms_member *member);
/** Does its host say that this process has ended? Without the lock. */
bool server_member_has_ended(struct server *srv, const struct ms_member *member);
/** Does its engine respond to its own server? False if that server does not tell. Without the lock. */
bool server_member_responds(struct server *srv, const struct ms_member *member);
/** Does the server at its address answer, and have its storage? Without the lock. */
bool server_member_is_present(struct server *srv, const struct ms_member *member);
/** Explains a failed MS_PROBE_PORTS of this roster to an administrator. */
void server_probe_explain(const struct server_roster *roster, const struct ms_probe *probe, char *text, size_t text_bytes);

/** {"rank", "incarnation"} */
int method_engine_runs(struct server *srv, json_t *req, struct answer *a);
/** {"rank", "incarnation", "to", "tags", "map_version"} */
int method_probe(struct server *srv, json_t *req, struct answer *a);
