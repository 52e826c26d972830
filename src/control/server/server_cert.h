/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/** daosCA, server, agent, admin (.crt, .key) and fabric.key in @dir, which is made. EXIST: any of them exists, without @force. */
int server_certs_generate(const char *dir, const char *system, bool force, char *error, size_t error_bytes)
	__attribute__((warn_unused_result));
/**
 * New pairs of server, agent and admin, of the same authority. @ret_ca_changed: daosCA.crt is new, too, since it would have ended
 * before them. Errors: NO_CERT the authority's key is not in @dir | NO_PERM | IO
 */
int server_certs_renew(const char *dir, bool *ret_ca_changed, char *error, size_t error_bytes) __attribute__((warn_unused_result));
