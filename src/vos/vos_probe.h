/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A trial of a shard's disks, for `dmg status`. */
#pragma once

#include "vos/vos.h"

/**
 * Commits a transaction that changes nothing, and reads the header of the metadata and the first data in use from the disks.
 * It allocates no space, so it works in a full pool. Errors: those of a commit and of a read | DF_INVAL the header is damaged
 */
MAY_YIELD int vos_pool_probe(struct vos_pool *pool) MUST_CHECK;
