/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Finds the links to other containers among records. A copy has such a link, but not the files behind it, so its user is told. */
#pragma once

#include <jansson.h>

#include "control/daos/daos_record.h"

/** Zeroed: empty. */
struct linked {
	daos_obj_id_t oid;     /**< The next records belong to this object. RECORD_OBJECT sets it. */
	json_t       *objects; /**< {ID of a directory: {name: target}}, where names and targets are any bytes */
};

/** Adds or removes the link that @record writes or punches. Errors: NOMEM */
int linked_note(struct linked *linked, const struct record *record) MUST_CHECK;
/** Prints a warning with @advice for each link. Returns them as an array for the JSON output, or NULL if there is none. */
json_t *linked_warn(const struct linked *linked, const char *advice);
/** Leaves @linked empty. */
void linked_clear(struct linked *linked);
