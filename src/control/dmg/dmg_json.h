/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Converts the replies of the management API into the JSON that the dmg of public DAOS prints. */
#pragma once

#include <jansson.h>

#include "cli/cli.h"

/**
 * Returns the document that the running command prints for @response, which is taken. The members of the reply stay, unless public
 * DAOS has a different value under the same name.
 */
json_t *dmg_json_convert(const struct cli *cli, json_t *response);
