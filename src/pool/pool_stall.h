/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Broken paths between the ranks of a pool (docs/internals/partial-failures.md). On xstream 0, unless a comment says otherwise. */
#pragma once

#include "engine/engine_stall.h"
#include "pool/pool_stall_plan.h"
#include "pool/pool_svc.h"

#define POOL_PATH_WORD_NR (sizeof(struct pool_path) / sizeof(uint32_t))
#define POOL_PATH_NR_MAX  512u /**< In a request, and under test for one pool. Engines repeat the reports that did not fit. */
/** Added to the state in the result of a test: some path between the two ranks is suspect. */
#define POOL_PATH_RANK_SUSPECT 0x100u

/* pool_tgt_paths.c */
/** Reports this engine's suspect paths to the services of its pools. On any xstream. */
void           pool_paths_report(struct engine *eng);
MAY_YIELD void pool_tgt_paths_handler(crt_rpc_t *rpc);

/* pool_svc_stall.c */
/** An engine suspects @path. The leader has it tested, and acts if it is broken. */
void pool_stall_suspect(struct pool_svc *svc, const struct pool_path *path);
/** Reads the stored causes when the service becomes the leader. */
MAY_YIELD int pool_stall_load(struct pool_svc *svc, struct rdb_tx *tx) MUST_CHECK;
/** Makes sure that they are being tested. */
void pool_stall_wake(struct pool_svc *svc);
void pool_stall_free(struct pool_svc *svc);
/** Returns the path that keeps the excluded targets of @rank from returning, or NULL. It is valid until the next yield. */
const struct pool_path *pool_stall_cause(const struct pool_svc *svc, d_rank_t rank);
/** Has that @path tested good in both directions? */
bool pool_stall_has_passed(const struct pool_svc *svc, const struct pool_path *path);
/** Returns for how many more seconds @rank may stay out even if its path is good, because it has stalled repeatedly. */
uint32_t pool_stall_hold_s(const struct pool_svc *svc, d_rank_t rank);
/** An administrator reintegrates @ranks. That ends their holds, and their next exclusions count as first ones. */
void pool_stall_pardon(struct pool_svc *svc, const d_rank_list_t *ranks);
/** The pool needs all its replicas. The holds end, and the next ones are still longer. */
void pool_stall_holds_end(struct pool_svc *svc);
/** Writes a clause such as "rank 1 gets no reply from target 0 of rank 2". */
void pool_path_describe(const struct pool_path *path, char *buf, size_t buf_bytes);
