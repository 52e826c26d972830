/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A container with the attribute CONT_ATTR_COPY is a follower's copy: `daos container backup --follow` writes it. Its present state
 * is usually a mix of two states of the source. The pool service therefore admits only one writer, which must ask for that role.
 * Every other handle is read-only, and reads the snapshot that was the last complete one when the handle was opened.
 */
#pragma once

#include <stdint.h>

#define CONT_ATTR_COPY "daos.internal.copy"

/* These flags of daos_cont_open() are not public. A service of an earlier release refuses them with -DER_INVAL. */
#define CONT_OPEN_COPY_WRITER    (1u << 30) /**< The handle may write a copy. -DER_BUSY: another handle has this flag. */
#define CONT_OPEN_COPY_TAKE_OVER (1u << 29) /**< The open evicts that other handle, unless it is exclusive. */
#define CONT_OPEN_COPY_FLAGS     (CONT_OPEN_COPY_WRITER | CONT_OPEN_COPY_TAKE_OVER)

/** The value of the attribute. The service reads only @snapshot. */
struct cont_copy_df {
	uint64_t snapshot;     /**< the copy's last complete snapshot; 0: the first transfer has not finished */
	uint64_t source_epoch; /**< the snapshot of the source that has the same contents */
	uint64_t heartbeat;    /**< grows while the writer hears from its follower */
	uint8_t  source[16];   /**< the UUID of the source container */
	uint8_t  follower[16]; /**< a random ID of the follower's process */
};
static_assert(sizeof(struct cont_copy_df) == 56, "stored");
