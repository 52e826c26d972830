/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** How long certificates hold, told before it is over. */
#pragma once

#include <stddef.h>
#include <time.h>

#include "base/util.h"

/** The end of a message about a certificate or key that cannot be read. */
#define CTL_CERT_MISSING_ADVICE \
	"copy it from the host where the system's certificates were made. For a new system, make them with " \
	"`daos_server cert generate`, or set `transport_config: {allow_insecure: true}`"

#define CTL_CERT_WARN_DAYS 30
#define CTL_CERT_RENEW_DAYS 365 /**< automatic renewal begins so long before the end */

enum ctl_cert_state { CTL_CERT_GOOD, CTL_CERT_ENDS_SOON, CTL_CERT_EXPIRED };

/** When the certificate in the file ends. Errors: NO_CERT it cannot be read */
int ctl_cert_end(const char *path, time_t *ret_end) MUST_CHECK;
/** When the certificate in the text @pem ends. Errors: NO_CERT */
int ctl_cert_text_end(const char *pem, time_t *ret_end) MUST_CHECK;
/**
 * @param text  unless it is good: "certificate /etc/daos/certs/agent.crt expired on 2027-01-31; ..."
 * What cannot be read is good here: who uses it says so.
 */
enum ctl_cert_state ctl_cert_state(const char *path, char *text, size_t bytes);
/**
 * The text of a certificate or key, free(). @secret: nobody else may be able to read it.
 * Errors: NO_CERT cannot be read | BAD_CERT open to others | NOMEM; @why says what to do
 */
int ctl_pem_read(const char *path, bool secret, char **ret_text, char *why, size_t why_bytes) MUST_CHECK;
/** "2027-01-31". Returns @buf. */
char *ctl_date_text(time_t at, char *buf, size_t bytes);
