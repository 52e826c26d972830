/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Packed blocks: blocks of the data blob that small values share (vos_shelf.c). A tree says how many bytes of each are in use, and
 * the block goes with the last of them. Pieces that are cut from a value divide its bytes, so cutting changes no account.
 */
#pragma once

#include "vos/vos_btree.h"
#include "vos/vos_space.h"

struct vos_btree vos_pack_tree(const struct vos_space *sp);
/** For looks: the accounts of these bytes of the data blob are about to change. */
void vos_pack_look(const struct vos_space *sp, uint64_t addr, uint64_t bytes);
/** The account of a block becomes @bytes; 0: it has none. Inside a transaction, as the next. NOSPACE, NOMEM */
int vos_pack_set(const struct vos_space *sp, uint64_t blk, uint64_t bytes) MUST_CHECK;
/** Nobody needs these bytes any more. */
int vos_pack_free(struct vos_space *sp, uint64_t addr, uint64_t bytes) MUST_CHECK;
