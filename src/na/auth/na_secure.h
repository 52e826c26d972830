/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An authenticated network over any provider. Only engines and holders of a session ticket can use it. README.md describes the
 * design.
 */
#pragma once

#include "na/na.h"
#include "na/auth/na_keyring.h"

/** The caller sets either @secrets or @session. na_secure_open() copies it. */
struct na_secure_attr {
	const struct na_secrets        *secrets; /**< An engine's secrets. */
	const struct na_session_ticket *session; /**< A client's session ticket. */
	/**
	 * Called under the endpoint's lock when the ticket needs renewal. It arranges a later call of na_secure_ticket_set(). NULL
	 * if the ticket cannot be renewed. With @was_refused, no cache should answer.
	 */
	void (*renew)(void *arg, bool was_refused);
	void *arg;
	/** An engine's secrets from then on. It outlives the network. NULL if they never change. */
	struct na_keyring *keyring;
};

/** Wraps @inner, and takes ownership of it even on failure. na_close() closes both networks. Errors: INVAL | NOMEM */
int na_secure_open(struct na *inner, const struct na_secure_attr *attr, struct na **ret_na) MUST_CHECK;
/**
 * Installs a newer session ticket of the same user. Any thread may call this.
 * @param is_confirmed  The servers have issued or confirmed it after a refusal. Only then does another refusal fail a message with
 *                      NO_PERM. A ticket from a cache can have expired during an outage, and a renewal helps.
 */
void na_secure_ticket_set(struct na *na, const struct na_session_ticket *session, bool is_confirmed);
