/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_stream.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"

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
	if (!store_put(o->store, name, o->buf, o->filled, o->why, o->why_bytes))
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

bool
stream_lacks_files(struct store *store, uint32_t backup, const char *kind, const json_t *desc)
{
	uint64_t bytes = (uint64_t)json_integer_value(json_object_get(desc, "bytes"));
	char     name[80];

	for (size_t nr = 0; nr < json_array_size(json_object_get(desc, "crc32c")); nr++) {
		snprintf(name, sizeof(name), "%06u/%s.%06zu", backup, kind, nr);
		if (store_lacks(store, name, MIN_OF(bytes - nr * STREAM_PIECE_BYTES, (uint64_t)STREAM_PIECE_BYTES)))
			return true;
	}
	return false;
}

bool
stream_in_open(struct stream_in *i, struct store *store, uint32_t backup, const char *kind, const json_t *desc,
	       const struct backup_key *key, char *why, size_t why_bytes)
{
	*i = (struct stream_in){.store = store, .key = key, .piece_nr = SIZE_MAX, .why = why, .why_bytes = why_bytes};
	snprintf(i->name, sizeof(i->name), "%06u/%s", backup, kind);
	i->crcs = json_incref(json_object_get(desc, "crc32c"));
	i->bytes = (uint64_t)json_integer_value(json_object_get(desc, "bytes"));
	if (!json_is_array(i->crcs) || json_array_size(i->crcs) != (i->bytes + STREAM_PIECE_BYTES - 1) / STREAM_PIECE_BYTES) {
		snprintf(why, why_bytes, "backup %u is damaged: its description of '%s' is invalid", backup, kind);
		return false;
	}
	return true;
}

static bool
load(struct stream_in *i, size_t nr)
{
	uint64_t         plain_bytes = MIN_OF(i->bytes - (uint64_t)nr * STREAM_PIECE_BYTES, (uint64_t)STREAM_PIECE_BYTES);
	char             name[80];
	void            *data = NULL;
	size_t           bytes = 0;
	enum store_found found;

	if (nr == i->piece_nr)
		return true;
	snprintf(name, sizeof(name), "%s.%06zu", i->name, nr);
	found = store_get(i->store, name, &data, &bytes, i->why, i->why_bytes);
	if (found == STORE_NONE)
		snprintf(i->why, i->why_bytes, "the backup is damaged: file %s is missing", name);
	if (found != STORE_FOUND)
		return false;
	if (bytes != plain_bytes + (i->key->is_set ? BACKUP_TRAILER_BYTES : 0) ||
	    d_crc32c(0, data, bytes) != (uint32_t)json_integer_value(json_array_get(i->crcs, nr)) ||
	    (i->key->is_set && !backup_decrypt(i->key, name, data, plain_bytes))) {
		snprintf(i->why, i->why_bytes, "the backup is damaged: file %s differs from what was written", name);
		free(data);
		return false;
	}
	free(i->piece);
	i->piece = data;
	i->piece_bytes = plain_bytes;
	i->piece_nr = nr;
	return true;
}

bool
stream_in_read(struct stream_in *i, uint64_t off, void *buf, size_t bytes)
{
	if (off > i->bytes || bytes > i->bytes - off) {
		snprintf(i->why, i->why_bytes, "the backup is damaged: %s ends before byte %" PRIu64, i->name, off + bytes);
		return false;
	}
	while (bytes > 0) {
		size_t at = off % STREAM_PIECE_BYTES, nr = MIN_OF(bytes, STREAM_PIECE_BYTES - at);

		if (!load(i, off / STREAM_PIECE_BYTES))
			return false;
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
	json_decref(i->crcs);
	free(i->piece);
	*i = (struct stream_in){0};
}
