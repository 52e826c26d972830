/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Past states of a container of type PYTHON. The rules of pydaos_native.h apply. */
#pragma once

#include <daos_undo.h>

#include "pydaos/pydaos_native.h"

/** Sets the property `history'. */
int pydaos_keep_history(const struct pydaos_cont *c, uint64_t seconds);
/** As daos_cont_resolve_moment(), or without @text as daos_cont_mark_moment(). */
int pydaos_moment(const struct pydaos_cont *c, const char *text, struct daos_moment *ret_moment);
/** Opens a read-only view of the container at @epoch. It is closed with pydaos_past_close(), before the container. */
int pydaos_past_open(const struct pydaos_cont *c, uint64_t epoch, struct pydaos_cont *ret);
int pydaos_past_close(const struct pydaos_cont *past);
/**
 * Restores the object of @entry, or without @entry the store of names. Keys that did not exist at @epoch are removed.
 * @param key     NULL: all keys
 * @param before  as du_before of struct daos_undo; zeroed for the first of several calls
 */
int pydaos_undo(const struct pydaos_cont *c, uint64_t epoch, const struct pydaos_entry *entry, const char *key,
		struct daos_moment *before);
int pydaos_rollback(const struct pydaos_cont *c, uint64_t epoch);
