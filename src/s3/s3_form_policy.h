/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The policy of a browser's form: a signed document that says until when the form is valid, and what its fields may be. Pure. */
#pragma once

#include <jansson.h>
#include <time.h>

#include "s3/s3_error.h"

/** The sizes that the file may have. */
struct s3_form_range {
	uint64_t min_bytes, max_bytes;
};

/**
 * Tests @fields against the policy in their member "policy", and narrows @range to what the policy allows. @fields has lower-case
 * names, and includes "bucket". On an error @why says what is wrong.
 * INVALID_POLICY_DOCUMENT | ACCESS_DENIED it has expired, a condition does not hold, or no condition names a field
 */
enum s3_code s3_form_policy_check(const json_t *fields, time_t now, struct s3_form_range *range, char *why,
				  size_t why_bytes) MUST_CHECK;
