/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The engine of a folder, on a network inside the process. */
#pragma once

#include <daos_embed.h>
#include "embed/embed_folder.h"
#include "na/na.h"

#define EMBED_PROVIDER "self"

struct embed_engine {
	struct engine        *eng;
	struct na_self_world *world;
	struct crt_member     member; /**< where it is in there */
	char                  uri[NA_URI_BYTES_MAX];
};

/**
 * Returns when its pools answer. A new folder is formatted, gets its pool and is committed.
 * @param f       borrowed until embed_engine_stop()
 * @param create  of a new folder, with all numbers
 */
MAY_YIELD int  embed_engine_start(struct embed_engine *e, struct embed_folder *f, const daos_embed_attr_t *create) MUST_CHECK;
MAY_YIELD void embed_engine_stop(struct embed_engine *e);
