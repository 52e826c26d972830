/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Limits on the shape of a YAML file. Without them, a small file can keep libyaml and libcyaml busy for hours. */
#pragma once

#include <stddef.h>

#include "base/util.h"

#define CTL_YAML_DEPTH_MAX  32     /**< levels of lists and mappings */
#define CTL_YAML_VALUE_MAX  100000 /**< keys, values, lists and mappings, with each alias counted as what it stands for */
#define CTL_YAML_ANCHOR_MAX 256

/**
 * Stops at the first place that exceeds a limit, and never expands an alias. It leaves errors of syntax to the next reader.
 * Errors: INVAL, with the line in @errors | NOMEM
 */
int ctl_yaml_check_limits(const char *data, size_t bytes, char *errors, size_t errors_bytes) MUST_CHECK;
