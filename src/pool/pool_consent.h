/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An exclusion with --force is the administrator's *consent* to replace or remove the disks of those targets, even if they have a
 * last copy. Nothing is given up before that: the targets can still be reintegrated. So the pool map does not record it.
 */
#pragma once

#include "pool/pool_internal.h"

/** Notes an exclusion, a reintegration or a drain. All but a forced exclusion end the consent for the targets that they name. */
MAY_YIELD int pool_consent_note(struct pool_op *op) MUST_CHECK;
/** Is each target of @in given up, or excluded with consent? @in names one rank. */
MAY_YIELD int pool_consent_covers(struct pool_svc *svc, const struct pool_map_change_in *in, bool *ret_covers) MUST_CHECK;
