/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The ACL of a follower's copy follows that of its source. The other site may have users of its own, so only the entries that
 * change on the source are changed. The receiver keeps its own access, because it must write and promote the copy.
 */
#pragma once

#include <daos.h>
#include <jansson.h>

#include "base/util.h"

/**
 * The ACLs of the source that the copy has followed, one struct daos_acl behind the other. There are several only after an
 * interrupted change, which may have reached any of the entries.
 */
#define COPY_ACL_ATTR "daos.internal.copy.acl"

/**
 * Applies the changes that the source's @settings have since the last call.
 * Errors: NO_PERM | OVERFLOW the ACL would be too long | CSUM the attribute is invalid
 */
int copy_acl_follow(daos_handle_t coh, const json_t *settings) MUST_CHECK;
