/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_linked.h"

#include <daos_uns.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "control/daos/daos_path_text.h"

/* docs/internals/formats/dfs.md describes how an entry stores an extended attribute. */
#define LINK_AKEY    "x:" DUNS_XATTR_NAME
#define VALUE_PREFIX "vDAOS."

static bool
has_link_akey(const struct record *record)
{
	return record->akey.iov_len == strlen(LINK_AKEY) && memcmp(record->akey.iov_buf, LINK_AKEY, strlen(LINK_AKEY)) == 0;
}

static bool
writes_link(const struct record *record)
{
	return record->head.type == RECORD_SINGLE && has_link_akey(record) && record->data.iov_len > strlen(VALUE_PREFIX) &&
	       memcmp(record->data.iov_buf, VALUE_PREFIX, strlen(VALUE_PREFIX)) == 0;
}

static int
add_link(struct linked *linked, const char *id, const struct record *record)
{
	const char *target = (const char *)record->data.iov_buf + 1;

	if (linked->objects == NULL)
		linked->objects = json_object();
	if (json_object_get(linked->objects, id) == NULL && json_object_set_new(linked->objects, id, json_object()) != 0)
		return -DER_NOMEM;
	if (json_object_setn_new_nocheck(json_object_get(linked->objects, id), record->dkey.iov_buf, record->dkey.iov_len,
					 json_stringn_nocheck(target, record->data.iov_len - 1)) != 0)
		return -DER_NOMEM;
	return 0;
}

int
linked_note(struct linked *linked, const struct record *record)
{
	uint64_t type = record->head.type;
	char     id[40];

	if (type == RECORD_OBJECT)
		linked->oid = (daos_obj_id_t){.hi = record->head.idx, .lo = record->head.nr};
	if (!has_link_akey(record) && (linked->objects == NULL || (type != RECORD_PUNCH_OBJECT && type != RECORD_PUNCH_DKEY)))
		return 0;
	snprintf(id, sizeof(id), "%" PRIx64 ".%" PRIx64, linked->oid.hi, linked->oid.lo);
	if (writes_link(record))
		return add_link(linked, id, record);
	if (type == RECORD_PUNCH_OBJECT)
		json_object_del(linked->objects, id);
	else
		json_object_deln(json_object_get(linked->objects, id), record->dkey.iov_buf, record->dkey.iov_len);
	return 0;
}

static json_t *
warn_of_one(const char *name, const char *target, const char *advice)
{
	char   *name_text = path_escape(name, false), *target_text = path_escape(target, true);
	json_t *row = json_pack("{s:s*}", "target", target_text);

	fprintf(stderr, "Warning: '%s' is a link to another container, %s. %s\n", name_text ?: "", target_text ?: "", advice);
	json_path_set(row, "name", name);
	free(name_text);
	free(target_text);
	return row;
}

json_t *
linked_warn(const struct linked *linked, const char *advice)
{
	json_t     *rows = NULL, *links, *target;
	const char *id, *name;

	json_object_foreach(linked->objects, id, links) {
		json_object_foreach(links, name, target) {
			rows = rows ?: json_array();
			json_array_append_new(rows, warn_of_one(name, json_string_value(target), advice));
		}
	}
	return rows;
}

void
linked_clear(struct linked *linked)
{
	json_decref(linked->objects);
	*linked = (struct linked){0};
}
