/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What commands, the web console and Python say about the results of dfs_clients_list_stalled(). */
#pragma once

#include <daos_fs_session.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define STALLED_TEXT_BYTES 512

/** Gets a sentence without a full stop, in printable ASCII. @client is NULL if the clients could not be asked. Returns an errno. */
typedef int (*stalled_cb_t)(void *arg, const dfs_client_t *client, const char *text);

struct stalled_listing {
	stalled_cb_t cb;
	void        *arg;
};

/** A client chooses the names of its host and its program, so they may contain any bytes. */
static inline void
stalled_name(const dfs_client_t *client, char text[STALLED_TEXT_BYTES], const char *reason)
{
	snprintf(text, STALLED_TEXT_BYTES, "the latest files of process %u on host %s (%s) may be missing, because %s",
		 client->dc_pid, client->dc_host, client->dc_program, reason);
	for (char *at = text; *at != '\0'; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
}

static inline int
stalled_report(void *arg, const dfs_client_t *client)
{
	const struct stalled_listing *listing = arg;
	char                          text[STALLED_TEXT_BYTES];

	stalled_name(client, text,
		     client->dc_state == DFS_CLIENT_ACTIVE
			     ? "it could not store them in time. Repeat the command in a minute"
			     : "it does not respond. Repeat the command when it is back; see `daos filesystem clients`");
	return listing->cb(listing->arg, client, text);
}

/** Calls @cb with each warning about the snapshot that was just taken. */
static inline void
stalled_each(daos_handle_t coh, stalled_cb_t cb, void *arg)
{
	char text[STALLED_TEXT_BYTES];
	int  err = dfs_clients_list_stalled(coh, stalled_report, &(struct stalled_listing){cb, arg});

	if (err == 0 || err == ENOTSUP)
		return;
	snprintf(text, sizeof(text), "the latest files of a stalled mount may be missing; cannot ask the clients: %s",
		 strerror(err));
	(void)cb(arg, NULL, text);
}
