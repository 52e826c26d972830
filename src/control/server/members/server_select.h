/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Members that a request names: by rank, by host or by state. */
#pragma once

#include "control/server/server.h"

struct server_selection {
	uint32_t   *ranks;
	uint32_t    nr;
	const char *hosts, *states;       /**< of the request */
	json_t     *addrs;                /**< {"addr" of a member: true} for the hosts that are named */
	char       *absent_hosts;         /**< those of `hosts` that no member runs on: "c,d:10001" */
	bool        not_ok, but_excluded; /**< not those that an administrator has excluded */
};

/**
 * Of {"ranks": "0-3", "hosts": "a,b:10001", "states": "joined", "not_ok"}; nothing named: all. server_selection_free() if it is 0.
 * A host is an address, a name that resolves to one, or the name that the host gave when it joined. Without the lock: it asks DNS.
 */
int  server_selection_init(struct server *srv, const json_t *req, struct server_selection *sel, struct answer *a) MUST_CHECK;
void server_selection_free(struct server_selection *sel);
bool server_selected(const struct server_selection *sel, const struct ms_member *member);
/** Does it name ranks or hosts? */
bool server_selection_names(const struct server_selection *sel);
/** Is @name among its hosts as a name, and not merely by its address? */
bool server_selection_has_name(const struct server_selection *sel, const char *name);

/** Ranks that are named, and that no member has: "5,7". free(). With the lock. */
char *server_absent_ranks(struct server *srv, const struct server_selection *sel);
/** All that is named exists, and something is. With the lock. Errors: INVAL nothing is named | NONEXIST */
int   server_selection_check(struct server *srv, const struct server_selection *sel, struct answer *a) MUST_CHECK;
/** None of the members is excluded by an administrator; the answer names those that are. With the lock. Errors: EXCLUDED */
int   server_selection_admits(struct server *srv, const struct server_selection *sel, struct answer *a) MUST_CHECK;
