/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_json.h"

#include <stdlib.h>
#include <string.h>

#include "base/release.h"
#include "base/util.h"
#include "cli/cli_text.h"

bool
ctl_json_is_legacy(void)
{
	const char *value = getenv("DAOS_JSON_LEGACY");

	return d_compat_3480b63() || (value != NULL && value[0] != '\0' && strcmp(value, "0") != 0);
}

json_t *
ctl_json_rank_array(const char *text)
{
	uint32_t *ranks = NULL, nr = 0;
	json_t   *array;

	if (text == NULL || (text[0] != '\0' && text_parse_ranks(text, &ranks, &nr) != 0))
		return NULL;
	array = json_array();
	for (uint32_t i = 0; i < nr; i++)
		json_array_append_new(array, json_integer(ranks[i]));
	free(ranks);
	return array;
}

/** The mask names what the description of a pool contains, in alphabetical order. */
static void
query_mask_update(json_t *pool)
{
	static const char *const parts[][2] = {
		{"dead_ranks", "dead_engines"}, {"disabled_ranks", "disabled_engines"},   {"enabled_ranks", "enabled_engines"},
		{"rebuild", "rebuild"},         {"self_heal_policy", "self_heal_policy"}, {"tier_stats", "space"},
	};
	char   mask[128] = "";
	size_t len = 0;

	for (size_t i = 0; i < ARRAY_NR(parts); i++)
		if (json_object_get(pool, parts[i][0]) != NULL)
			len += (size_t)snprintf(mask + len, sizeof(mask) - len, "%s%s", len > 0 ? "," : "", parts[i][1]);
	json_object_set_new(pool, "query_mask", json_string(mask));
}

void
ctl_json_ranks_convert(json_t *doc)
{
	static const char *const sets[] = {"enabled_ranks", "disabled_ranks", "dead_ranks"};
	const char              *key;
	json_t                  *part;
	size_t                   i;

	json_array_foreach(doc, i, part)
		ctl_json_ranks_convert(part);
	json_object_foreach(doc, key, part)
		ctl_json_ranks_convert(part);
	for (i = 0; i < ARRAY_NR(sets); i++) {
		json_t *ranks = ctl_json_rank_array(json_string_value(json_object_get(doc, sets[i])));

		if (ranks != NULL)
			json_object_set_new(doc, sets[i], ranks);
	}
	if (json_object_get(doc, "query_mask") != NULL)
		query_mask_update(doc);
}
