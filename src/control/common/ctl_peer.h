/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Who is at the other end of a TLS connection, by the certificate that was shown. */
#pragma once

#include <stdint.h>

#include "control/pki/ctl_pki.h"

struct gnutls_session_int;

struct ctl_peer {
	char cn[128];
	char key_id[CTL_KEY_ID_BYTES];
	char why[512]; /**< why it does not count; "": it is good */

	uint64_t checked_s; /**< the system time for which this verdict holds */
};

/**
 * Checks it against the authorities of @session; NULL: there is no TLS. @peer is zero, or an earlier result for the same session.
 * Certificates begin and end at whole seconds, so a result of the present second is not computed again.
 */
void ctl_peer_check(struct gnutls_session_int *session, struct ctl_peer *peer);
/** "admin", or "admin.NAME" */
bool ctl_peer_is_admin(const struct ctl_peer *peer);
