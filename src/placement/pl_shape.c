/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "placement/pl_shape.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TARGETS_MAX (1u << 24)

void
pl_shape_text(const struct pl_shape *shape, char text[DAOS_POOL_SHAPE_BYTES])
{
	snprintf(text, DAOS_POOL_SHAPE_BYTES, "%u/%u/%u/%u", shape->node_nr, shape->tgt_nr, shape->rank_tgt_nr,
		 shape->grown_tgt_nr);
}

/** Moves *@at past a number and the character after it. */
static uint32_t
number_take(char **at)
{
	uint32_t number = (uint32_t)strtoul(*at, at, 10);

	*at += **at != '\0';
	return number;
}

bool
pl_shape_parse(const void *text, size_t len, struct pl_shape *ret_shape)
{
	char            copy[DAOS_POOL_SHAPE_BYTES] = "", *at = copy;
	struct pl_shape shape;

	if (len == 0 || len >= sizeof(copy))
		return false;
	memcpy(copy, text, len);
	shape.node_nr = number_take(&at);
	shape.tgt_nr = number_take(&at);
	shape.rank_tgt_nr = number_take(&at);
	shape.grown_tgt_nr = number_take(&at);
	pl_shape_text(&shape, copy);
	if (strlen(copy) != len || memcmp(copy, text, len) != 0)
		return false;
	if (shape.node_nr == 0 || shape.rank_tgt_nr == 0 || shape.tgt_nr > shape.grown_tgt_nr || shape.grown_tgt_nr > TARGETS_MAX ||
	    MAX_OF(shape.node_nr, shape.rank_tgt_nr) > shape.tgt_nr)
		return false;
	*ret_shape = shape;
	return true;
}

bool
pl_shape_covers(const struct pl_shape *shape, const struct pl_shape *other)
{
	return shape->node_nr == other->node_nr && shape->tgt_nr == other->tgt_nr && shape->rank_tgt_nr == other->rank_tgt_nr &&
	       shape->grown_tgt_nr >= other->grown_tgt_nr;
}
