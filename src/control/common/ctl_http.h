/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Calls of the management API (docs/reference/management-api.md) from dmg, agents and servers. */
#pragma once

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "control/config/ctl_config.h"

struct ctl_http;

/** Calls are for the system of this name: others refuse them. NULL: whatever it is called. @name borrowed. */
void ctl_http_set_system(struct ctl_http *http, const char *name);
/** Prepares for calls; checks that certificates and key can be read and that the key is not open to others. @errors says what is wrong. */
int  ctl_http_open(const struct ctl_transport *transport, uint32_t timeout_s, struct ctl_http **ret_http, char *errors,
		   size_t errors_bytes) __attribute__((warn_unused_result));
/**
 * Prepares for calls of a host that has no certificate yet. Servers are verified against @ca_pem, which is copied.
 * With NULL they are not verified at all: send no secret, and trust no reply. Errors: NOMEM
 */
int  ctl_http_open_anonymous(const char *ca_pem, uint32_t timeout_s, struct ctl_http **ret_http)
	__attribute__((warn_unused_result));
void ctl_http_close(struct ctl_http *http);
/** ctl_ms_call() then keeps the hosts of the system database in the file @path, and asks them after the configured hosts. */
void ctl_http_set_cache(struct ctl_http *http, const char *path);
/** All later requests of this process name the system @uuid, and servers of another system refuse them. "" ends that. */
void ctl_http_set_system_uuid(const char *uuid);
/**
 * This process then sends requests only to servers whose key @check accepts with 0. For a key that it does not know, @check gives a
 * new list of pki/ctl_servers.h, and a server that is endorsed from there is accepted. Call it while no other thread runs.
 */
void ctl_http_set_server_check(int (*check)(void *arg, const char *key_id, json_t **ret_known, char *why), void *arg);
/** An anonymous connection then sends requests only to the servers of @list (pki/ctl_servers.h), which is borrowed. */
void ctl_http_set_servers(struct ctl_http *http, json_t *list);
/** Returns a new {"id", "addr"} of the server whose key the last call has refused as unlisted, or NULL. */
json_t *ctl_http_refused_server(const struct ctl_http *http);
#define CTL_MS_NAMES_MAX 8
/** Takes ["machine:port"] of the management service. ctl_ms_call() resolves these names if none of its hosts leads. */
void ctl_http_set_names(struct ctl_http *http, json_t *names);
/** How long ctl_ms_call() waits for a leader. */
void ctl_http_set_patience(struct ctl_http *http, uint32_t ms);
/**
 * This program ends: from now on no call lasts longer than two or three seconds, whatever its timeout. The same happens by itself
 * while SIGTERM or SIGINT is blocked, and waits.
 */
void ctl_http_end_soon(void);
/** For connecting, and for a whole call. */
void ctl_http_set_timeout(struct ctl_http *http, uint32_t connect_ms, uint32_t ms);

/**
 * POST @request (borrowed; NULL: {}) to https://host[:port]/v1/<method>.
 * @param ret_response  the "response" member, taken by the caller, json_decref(); untouched on failure
 * @param errors        "host: what failed, and what to do"
 * Errors: UNREACH nobody answers | TIMEDOUT | SHUTDOWN ctl_http_end_soon() | BAD_CERT | NO_CERT | NO_PERM (403) |
 * PROTO answer is no JSON | or the "status" of the answer.
 */
int  ctl_http_call(struct ctl_http *http, const char *host, uint32_t port_default, const char *method, const json_t *request,
		   json_t **ret_response, char *errors, size_t errors_bytes) __attribute__((warn_unused_result));

/**
 * The same of the management service: tries @hosts in turn, and follows who leads. While no replica leads it asks again, until the
 * patience ends (ctl_http_set_patience()). All attempts carry one "request_id", so the request takes effect once.
 */
int  ctl_ms_call(struct ctl_http *http, const char *const *hosts, uint32_t host_nr, uint32_t port_default, const char *method,
		 const json_t *request, json_t **ret_response, char *errors, size_t errors_bytes)
	__attribute__((warn_unused_result));
