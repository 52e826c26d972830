/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The service *prunes* a long list of rollbacks. An entry goes when no reader sees the epochs that it hides, and all targets have
 * proved that they store nothing of them (vos/vos_purge.h). The last entry stays, because clients and targets compare with it.
 */
#pragma once

#include "container/cont_internal.h"

/** A purge reads all metadata of a container twice, which a shorter list is not worth. */
#define CONT_PRUNE_FROM_NR 256U

/** Prunes what is purged, and has the targets purge the rest for a later call. Under snap_lock. @rpc requests a rollback. */
MAY_YIELD void cont_rollbacks_prune(struct pool_svc *svc, crt_rpc_t *rpc);
