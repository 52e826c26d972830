/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A stream of bytes in a store: files of 16 MiB, "000001/data.000000", whose checksums are kept elsewhere. */
#pragma once

#include <jansson.h>

#include "control/daos/daos_backup_key.h"
#include "control/daos/daos_part.h"

#define STREAM_PIECE_BYTES (16u << 20)

struct stream_out {
	struct store *store;
	char          name[64]; /**< "000001/data" */
	char         *buf;
	size_t        filled;
	uint64_t      bytes; /**< of all */
	json_t       *crcs;  /**< of the files that are written */
	char         *why;
	size_t        why_bytes;

	const struct backup_key *key; /**< borrowed */
};

/** Errors of the store come as false, with a text in @why, which is borrowed. */
bool stream_out_open(struct stream_out *o, struct store *store, uint32_t backup, const char *kind, const struct backup_key *key,
		     char *why, size_t why_bytes) MUST_CHECK;
bool stream_out_add(struct stream_out *o, const void *data, size_t bytes) MUST_CHECK;
/** The rest, and a description to open it with: json_decref(). NULL: it failed */
json_t *stream_out_end(struct stream_out *o);
void    stream_out_close(struct stream_out *o);

struct stream_in {
	struct store *store;
	uint32_t      backup;
	const char   *kind; /**< borrowed */
	json_t       *desc;
	uint64_t      bytes;
	char         *piece;
	size_t        piece_nr; /**< which one is in memory; SIZE_MAX: none */
	char         *why;
	size_t        why_bytes;

	bool              salvages;       /**< The reader sets this, to get the intact blocks of damaged files. */
	bool              has_met_damage; /**< That is why the last read has failed. */
	bool              is_piece_damaged;
	struct parity_map map; /**< of a damaged piece */

	const struct backup_key *key; /**< borrowed */
};

/** The number of files of a stream. @desc may be NULL. */
size_t stream_part_nr(const json_t *desc);
/** Describes the file @nr of a stream. */
struct part stream_part(uint32_t backup, const char *kind, const json_t *desc, bool is_encrypted, size_t nr);
/** Does @desc have one checksum for each file? */
bool stream_is_valid(const json_t *desc);
/** @desc  of stream_out_end() */
bool stream_in_open(struct stream_in *i, struct store *store, uint32_t backup, const char *kind, json_t *desc,
		    const struct backup_key *key, char *why, size_t why_bytes) MUST_CHECK;
/** false: it is damaged, or ends before */
bool stream_in_read(struct stream_in *i, uint64_t off, void *buf, size_t bytes) MUST_CHECK;
void stream_in_close(struct stream_in *i);
