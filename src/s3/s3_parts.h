/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The sizes of the parts that an object was uploaded in, so that a client can read one part by its number. */
#pragma once

#include "s3/s3_upload.h"

/** Add the sizes to an object's @meta. Thousands of different sizes do not fit: the object then counts as one part. */
void s3_parts_describe(json_t *meta, const struct s3_part *parts, uint32_t nr);

struct s3_part_range {
	uint64_t begin, len;
	uint32_t part_nr; /**< of the object; 0: it has no known parts, and all of it is part 1 */
};

/** Where part @number, from 1, is. false: the object has no such part */
bool s3_parts_find(const struct s3_object *obj, uint32_t number, struct s3_part_range *ret_range) MUST_CHECK;
