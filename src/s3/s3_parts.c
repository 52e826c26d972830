/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_parts.h"

#define RUNS_MAX 2000 /* of parts of one size; these fit into the attribute beside the other metadata */

void
s3_parts_describe(json_t *meta, const struct s3_part *parts, uint32_t nr)
{
	json_t  *runs = json_array();
	uint32_t first = 0;
	bool     good = runs != NULL;

	for (uint32_t i = 1; good && i <= nr; i++) {
		if (i < nr && parts[i].size == parts[first].size)
			continue;
		good = json_array_size(runs) < RUNS_MAX &&
		       json_array_append_new(runs, json_pack("[I, I]", (json_int_t)parts[first].size, (json_int_t)(i - first))) ==
			       0;
		first = i;
	}
	if (good)
		json_object_set(meta, "parts", runs);
	json_decref(runs);
}

/** false: the sizes do not describe this file. Users of a mount can write anything into the attribute. */
static bool
find_in_runs(const json_t *runs, uint64_t size, uint32_t number, struct s3_part_range *range)
{
	uint64_t at = 0;
	json_t  *run;
	size_t   i;

	json_array_foreach(runs, i, run) {
		uint64_t len = (uint64_t)json_integer_value(json_array_get(run, 0));
		uint64_t count = (uint64_t)json_integer_value(json_array_get(run, 1));

		if (count == 0 || count > S3_PARTS_MAX - range->part_nr || len > (size - at) / count)
			return false;
		if (number > range->part_nr && number - range->part_nr <= count) {
			range->begin = at + len * (number - range->part_nr - 1);
			range->len = len;
		}
		at += len * count;
		range->part_nr += (uint32_t)count;
	}
	return range->part_nr > 0 && at == size;
}

bool
s3_parts_find(const struct s3_object *obj, uint32_t number, struct s3_part_range *ret_range)
{
	uint64_t size = (uint64_t)obj->st.st_size;

	*ret_range = (struct s3_part_range){0};
	if (s3_object_is_as_stored(obj) && find_in_runs(json_object_get(obj->meta, "parts"), size, number, ret_range))
		return number <= ret_range->part_nr;
	*ret_range = (struct s3_part_range){.len = size};
	return number == 1;
}
