/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Calls of the management API to many hosts at once, within a time limit. A host that hangs delays only its own call. */
#pragma once

#include "control/common/ctl_http.h"
#include "control/server/status/status_rules.h"

struct status_call {
	const char *addr, *method; /**< borrowed; a call without an address is skipped */
	json_t     *request;       /**< may be NULL */
	uint32_t    timeout_ms;

	enum status_reply reply;
	int               rc;
	json_t           *response;            /**< if it replied */
	char              error[1024];         /**< if it did not */
	int64_t           sent_ms, replied_ms; /**< by this host's clock */
	uint64_t          sent_boot_ns, replied_boot_ns;
};

void    status_calls_run(const struct ctl_transport *transport, struct status_call *calls, size_t nr);
/** Frees the requests and the responses, but not the array. */
void    status_calls_release(struct status_call *calls, size_t nr);
/** The wall clock. */
int64_t status_now_ms(void);
