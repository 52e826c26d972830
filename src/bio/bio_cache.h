/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Copies of blocks that are read again and again, for all blobs of a context. Reads and writes of bio.h go past them: the
 * owner of a blob offers what it has read and verified, and says when a block gets another content.
 */
#pragma once

#include "bio/bio.h"

/** Keep up to so many bytes of blocks; 0, the default: none. Before any blob is opened. */
void bio_cache_limit(struct bio_ctx *ctx, uint64_t bytes);
/** Copy @blk_nr blocks from @blk on to @buf. False: one is missing, and @buf may hold others. */
bool bio_cache_read(struct bio_blob *blob, uint64_t blk, uint64_t blk_nr, void *buf);
/** These blocks were read, and @buf has their present content. They may be kept. */
void bio_cache_offer(struct bio_blob *blob, uint64_t blk, uint64_t blk_nr, const void *buf);
/** These blocks get another content. */
void bio_cache_forget(struct bio_blob *blob, uint64_t blk, uint64_t blk_nr);
