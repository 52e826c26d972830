/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Access control entries as people write them: in a file, on a command line or in a request. A list is accepted whole, or it is
 * refused with the place and the cause of its first fault. A program that uses these functions links src/security or libdaos.
 *
 * The functions that read return a new JSON array of entries in the strict form that daos_ace_from_str() takes.
 * The array is never empty.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"

struct cli;

/** Pools and containers have different permissions. */
enum ctl_acl_kind {
	CTL_ACL_POOL,
	CTL_ACL_CONT,
};

#define CTL_ACL_WHY_BYTES 1024
/** Why a service refuses to add valid entries to a list. */
#define CTL_ACL_FULL_TEXT "with these entries the access control list would exceed its limit of 64 KiB; nothing was changed"

/**
 * Parses the content of a file: one entry a line, and comments after `#`. Blanks around fields are ignored. The encoding is UTF-8,
 * or UTF-16 with a byte order mark. Lines end with LF, CRLF or CR.
 * Errors: INVAL, with "line 3: 'A::ann:r': ..." in @why | NOMEM
 */
int ctl_acl_parse(const char *data, size_t bytes, enum ctl_acl_kind kind, json_t **ret_entries,
		  char why[CTL_ACL_WHY_BYTES]) MUST_CHECK;
/** Checks the JSON array of a request. Errors: INVAL, with "entry 3: ..." in @why | NOMEM */
int ctl_acl_check(const json_t *list, enum ctl_acl_kind kind, json_t **ret_entries, char why[CTL_ACL_WHY_BYTES]) MUST_CHECK;
/** Refuses an option that is repeated, because only its last value would be applied. Prints errors, and returns an exit code. */
int ctl_acl_option_once(struct cli *cli, const char *name) MUST_CHECK;
/** Reads --acl-file or --entry; exactly one must be given. Prints errors, and returns an exit code. */
int ctl_acl_from_options(struct cli *cli, enum ctl_acl_kind kind, json_t **ret_entries) MUST_CHECK;

/**
 * Prints {"entries", "owner_user", "owner_group"} as an ACL file, or as JSON with -j. With --outfile the ACL file is written there;
 * only --force replaces a file. Returns an exit code.
 */
int ctl_acl_print(struct cli *cli, json_t *acl) MUST_CHECK;

/** The entries as an array for C interfaces. The caller frees the array; the strings belong to @entries. NULL: out of memory. */
const char **ctl_acl_strings(const json_t *entries);
