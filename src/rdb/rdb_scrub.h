/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "rdb/rdb.h"

/** Verifies and repairs what this engine stores of the database @uuid, if a replica runs. On the system xstream. Errors: NOMEM */
MAY_YIELD int rdb_scrub(struct engine *eng, const uuid_t uuid) MUST_CHECK;
