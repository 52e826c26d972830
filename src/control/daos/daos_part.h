/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A part is a file of a backup. Its parity lies beside it, as NAME.parity, except in the backups of earlier releases. */
#pragma once

#include "control/daos/daos_parity.h"
#include "control/daos/daos_store.h"

#define PART_PARITY_SUFFIX ".parity"

/** A text holds its own checksum, unless an earlier release wrote it or the damage has hit the name of that checksum. */
enum part_verdict { VERDICT_DAMAGED, VERDICT_UNCHECKED, VERDICT_INTACT };

/** What a reader expects. */
struct part {
	char     name[80];
	size_t   bytes; /**< 0: it is a text of any length, which @check_text checks in place of @crc */
	uint32_t crc;
	enum part_verdict (*check_text)(const char *text, size_t bytes);
};

enum part_state {
	PART_FAILED,  /**< The store could not be asked. @why has the reason. */
	PART_MISSING, /**< A text whose parity exists counts as damaged instead. */
	PART_DAMAGED,
	PART_RECOVERED, /**< The file is damaged or missing, and its parity has given the contents. */
	PART_INTACT,
};

/** Writes the parity, and then the file. */
bool part_put(struct store *store, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes) MUST_CHECK;
bool part_put_parity(struct store *store, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes) MUST_CHECK;
/** The caller frees @ret_data, which is NULL unless the part is recovered or intact. store_recovered() lists the former. */
enum part_state part_get(struct store *store, const struct part *part, void **ret_data, size_t *ret_bytes, char *why,
			 size_t why_bytes) MUST_CHECK;
/**
 * After part_get() has returned @state and no data: reads what is left of a part of known length, and finds its intact blocks.
 * The caller frees @ret_data, also after an error. false: the store cannot be asked, so the part may be intact
 */
bool part_salvage(struct store *store, const struct part *part, enum part_state state, void **ret_data, struct parity_map *ret_map,
		  char *why, size_t why_bytes) MUST_CHECK;
/** Compares the stored parity with that of the intact @data. The result is never PART_RECOVERED. */
enum part_state part_check_parity(struct store *store, const char *name, const void *data, size_t bytes, char *why,
				  size_t why_bytes) MUST_CHECK;
