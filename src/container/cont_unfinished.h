/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The mark of a container whose content is incomplete: a rollback, clone or restore has begun to write and has not finished.
 * The `daos` command sets the mark as an attribute of the container, and deletes it at the end. While the attribute exists,
 * the service reports the container as DAOS_PROP_CO_UNCLEAN, and refuses opens without DAOS_COO_FORCE with -DER_RF.
 */
#pragma once

#include <stdint.h>

#define CONT_ATTR_UNFINISHED "daos.internal.unfinished"

enum cont_unfinished_kind {
	CONT_FINISHED = 0, /**< never stored: there is no mark */
	CONT_UNFINISHED_ROLLBACK = 1,
	CONT_UNFINISHED_CLONE = 2,
	CONT_UNFINISHED_RESTORE = 3,
};

/** The value of the attribute. The service does not read it. */
struct cont_unfinished_df {
	uint64_t kind;   /**< enum cont_unfinished_kind */
	uint64_t target; /**< rollback: the snapshot that it restores */
	uint64_t undo;   /**< rollback: a snapshot of the state before it began; 0: none was taken */
};
static_assert(sizeof(struct cont_unfinished_df) == 24, "stored");
