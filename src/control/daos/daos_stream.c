/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_stream.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"

#define DIFFERS "differs from what was written"

/* ---- out ---- */

bool
stream_out_open(struct stream_out *o, struct store *store, uint32_t backup, const char *kind, const struct backup_key *key,
		char *why, size_t why_bytes)
{
	*o = (struct stream_out){.store = store, .key = key, .crcs = json_array(), .why = why, .why_bytes = why_bytes};
	o->buf = malloc(STREAM_PIECE_BYTES + BACKUP_TRAILER_BYTES);
	snprintf(o->name, sizeof(o->name), "%06u/%s", backup, kind);
	if (o->buf == NULL || o->crcs == NULL)
		snprintf(why, why_bytes, "out of memory");
	return o->buf != NULL && o->crcs != NULL;
}

static bool
flush(struct stream_out *o)
{
	char name[80];

	if (o->filled == 0)
		return true;
	snprintf(name, sizeof(name), "%s.%06zu", o->name, json_array_size(o->crcs));
	if (o->key->is_set) {
		if (!backup_encrypt(o->key, name, o->buf, o->filled)) {
			snprintf(o->why, o->why_bytes, "OpenSSL cannot encrypt file %s", name);
			return false;
		}
		o->filled += BACKUP_TRAILER_BYTES;
	}
	if (!part_put(o->store, name, o->buf, o->filled, o->why, o->why_bytes))
		return false;
	json_array_append_new(o->crcs, json_integer(d_crc32c(0, o->buf, o->filled)));
	o->filled = 0;
	return true;
}

bool
stream_out_add(struct stream_out *o, const void *data, size_t bytes)
{
	while (bytes > 0) {
		size_t nr = MIN_OF(bytes, STREAM_PIECE_BYTES - o->filled);

		memcpy(o->buf + o->filled, data, nr);
		o->filled += nr;
		o->bytes += nr;
		data = (const char *)data + nr;
		bytes -= nr;
		if (o->filled == STREAM_PIECE_BYTES && !flush(o))
			return false;
	}
	return true;
}

json_t *
stream_out_end(struct stream_out *o)
{
	return flush(o) ? json_pack("{s:I, s:O}", "bytes", (json_int_t)o->bytes, "crc32c", o->crcs) : NULL;
}

void
stream_out_close(struct stream_out *o)
{
	free(o->buf);
	json_decref(o->crcs);
	*o = (struct stream_out){0};
}

/* ---- in ---- */

static uint64_t
stream_bytes(const json_t *desc)
{
	return (uint64_t)json_integer_value(json_object_get(desc, "bytes"));
}

size_t
stream_part_nr(const json_t *desc)
{
	return json_array_size(json_object_get(desc, "crc32c"));
}

bool
stream_is_valid(const json_t *desc)
{
	uint64_t bytes = stream_bytes(desc);

	return json_is_array(json_object_get(desc, "crc32c")) &&
	       stream_part_nr(desc) == bytes / STREAM_PIECE_BYTES + (bytes % STREAM_PIECE_BYTES != 0);
}

struct part
stream_part(uint32_t backup, const char *kind, const json_t *desc, bool is_encrypted, size_t nr)
{
	struct part part = {.crc = (uint32_t)json_integer_value(json_array_get(json_object_get(desc, "crc32c"), nr))};

	snprintf(part.name, sizeof(part.name), "%06u/%s.%06zu", backup, kind, nr);
	part.bytes = MIN_OF(stream_bytes(desc) - (uint64_t)nr * STREAM_PIECE_BYTES, (uint64_t)STREAM_PIECE_BYTES);
	part.bytes += is_encrypted ? BACKUP_TRAILER_BYTES : 0;
	return part;
}

bool
stream_in_open(struct stream_in *i, struct store *store, uint32_t backup, const char *kind, json_t *desc,
	       const struct backup_key *key, char *why, size_t why_bytes)
{
	*i = (struct stream_in){.store = store, .key = key, .piece_nr = SIZE_MAX, .why = why, .why_bytes = why_bytes};
	i->backup = backup;
	i->kind = kind;
	i->desc = json_incref(desc);
	i->bytes = stream_bytes(desc);
	if (!stream_is_valid(desc)) {
		snprintf(why, why_bytes, "backup %u is damaged: its description of '%s' is invalid", backup, kind);
		return false;
	}
	return true;
}

static bool
damage_explain(struct stream_in *i, size_t nr, const char *how)
{
	snprintf(i->why, i->why_bytes, "the backup is damaged: file %06u/%s.%06zu %s", i->backup, i->kind, nr, how);
	i->has_met_damage = true;
	return false;
}

/** The cipher authenticates only a whole file, so no block of an encrypted one is used. */
static bool
load_remains(struct stream_in *i, const struct part *part, enum part_state state)
{
	void *data;
	bool  is_read = part_salvage(i->store, part, state, &data, &i->map, i->why, i->why_bytes);

	i->piece = data;
	if (i->key->is_set)
		i->map = (struct parity_map){0};
	if (!is_read)
		return false;
	fprintf(stderr, "Warning: the file %s is damaged beyond repair\n", part->name);
	i->why[0] = '\0';
	return true;
}

static bool
load(struct stream_in *i, size_t nr)
{
	struct part     part;
	void           *data;
	size_t          bytes = 0;
	enum part_state state;

	if (nr == i->piece_nr)
		return true;
	part = stream_part(i->backup, i->kind, i->desc, i->key->is_set, nr);
	state = part_get(i->store, &part, &data, &bytes, i->why, i->why_bytes);
	free(i->piece);
	i->piece = data;
	i->piece_nr = SIZE_MAX;
	i->is_piece_damaged =
		data == NULL || (i->key->is_set && !backup_decrypt(i->key, part.name, data, bytes - BACKUP_TRAILER_BYTES));
	if (i->is_piece_damaged && i->salvages) {
		free(data);
		if (!load_remains(i, &part, state))
			return false;
	} else if (i->is_piece_damaged) {
		return state != PART_FAILED && damage_explain(i, nr, state == PART_MISSING ? "is missing" : DIFFERS);
	}
	i->piece_nr = nr;
	return true;
}

bool
stream_in_read(struct stream_in *i, uint64_t off, void *buf, size_t bytes)
{
	i->has_met_damage = false;
	if (off > i->bytes || bytes > i->bytes - off) {
		snprintf(i->why, i->why_bytes, "the backup is damaged: %06u/%s ends before byte %" PRIu64, i->backup, i->kind,
			 off + bytes);
		return false;
	}
	while (bytes > 0) {
		size_t at = off % STREAM_PIECE_BYTES, nr = MIN_OF(bytes, STREAM_PIECE_BYTES - at);

		if (!load(i, off / STREAM_PIECE_BYTES))
			return false;
		if (i->is_piece_damaged && !parity_map_is_intact(&i->map, at, nr))
			return damage_explain(i, i->piece_nr, DIFFERS);
		memcpy(buf, i->piece + at, nr);
		buf = (char *)buf + nr;
		off += nr;
		bytes -= nr;
	}
	return true;
}

void
stream_in_close(struct stream_in *i)
{
	json_decref(i->desc);
	free(i->piece);
	*i = (struct stream_in){0};
}
