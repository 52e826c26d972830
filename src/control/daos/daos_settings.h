/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A container's properties and attributes as the members "properties" and "attributes" of a JSON object. Backups store them so. */
#pragma once

#include <daos.h>
#include <jansson.h>

#include "base/util.h"

/** Adds the two members to @settings. @ret_layout is the container's type. */
int settings_read(daos_handle_t coh, json_t *settings, uint64_t *ret_layout) MUST_CHECK;
/** The caller frees the list with daos_prop_free(). Errors: IO the member is missing or damaged. */
int settings_props(const json_t *settings, daos_prop_t **ret_props) MUST_CHECK;

enum settings_attrs { SETTINGS_ALL_ATTRS, SETTINGS_MISSING_ATTRS };
/** Sets the attributes on a container: all of them, or only those that it lacks. */
int settings_set_attrs(daos_handle_t coh, const json_t *settings, enum settings_attrs which) MUST_CHECK;
/** Gives a container exactly the attributes of @settings, and reserves the object IDs that their container has handed out. */
int settings_update(daos_handle_t coh, const json_t *settings) MUST_CHECK;
