/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dir/dfs_names.h"

#include <daos.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define AT_ONCE 1024

void
dfs_names_fini(struct dfs_names *names)
{
	for (uint32_t i = 0; i < names->nr; i++)
		free(names->all[i].text);
	free(names->all);
	*names = (struct dfs_names){0};
}

static int
by_text(const void *a, const void *b)
{
	return strcmp(((const struct dfs_name *)a)->text, ((const struct dfs_name *)b)->text);
}

/** Sorts the names, drops repeated ones, and keeps the first @nr_max. */
static void
settle(struct dfs_names *names, uint32_t nr_max)
{
	uint32_t kept = 0;

	if (names->nr > 0)
		qsort(names->all, names->nr, sizeof(names->all[0]), by_text);
	for (uint32_t i = 0; i < names->nr; i++) {
		if (kept > 0 && strcmp(names->all[kept - 1].text, names->all[i].text) == 0) {
			free(names->all[i].text);
		} else if (kept == nr_max) {
			names->more = true;
			free(names->all[i].text);
		} else {
			names->all[kept++] = names->all[i];
		}
	}
	names->nr = kept;
}

static bool
is_wanted(const struct dfs_names_args *args, const char *text)
{
	return strncmp(text, args->prefix, strlen(args->prefix)) == 0 && strcmp(text, args->after) > 0;
}

static int
add(const struct dfs_names_args *args, struct dfs_names *names, const char *name, const char *end)
{
	char text[DFS_MAX_NAME + 2];

	snprintf(text, sizeof(text), "%s%s", name, end);
	if (!is_wanted(args, text))
		return 0;
	if (names->nr == names->room) {
		settle(names, args->nr_max);
		if (names->more && strcmp(text, names->all[names->nr - 1].text) > 0)
			return 0;
	}
	names->all[names->nr] = (struct dfs_name){.text = strdup(text)};
	if (names->all[names->nr].text == NULL)
		return ENOMEM;
	names->nr++;
	return 0;
}

static int
add_entry(const struct dfs_names_args *args, struct dfs_names *names, const struct dirent *d)
{
	if (d->d_type != DT_REG && d->d_type != DT_DIR)
		return 0;
	return add(args, names, d->d_name, d->d_type == DT_DIR ? "/" : "");
}

static int
load_dir(const struct dfs_names_args *args, struct dirent *entries, struct dfs_names *names)
{
	daos_anchor_t   anchor = {0};
	dfs_pipeline_t *all;
	int             rc = dfs_pipeline_create(args->dfs, (dfs_predicate_t){0}, 0, &all);

	if (rc != 0)
		return rc;
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = AT_ONCE;

		rc = dfs_readdir_with_filter(args->dfs, args->dir, all, &anchor, &nr, entries, NULL, NULL, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr; i++)
			rc = add_entry(args, names, &entries[i]);
	}
	(void)dfs_pipeline_destroy(all);
	return rc;
}

int
dfs_names_load(const struct dfs_names_args *args, struct dfs_names *ret_names)
{
	struct dirent *entries = malloc(AT_ONCE * sizeof(*entries));
	uint32_t       room = 2 * args->nr_max;
	int            rc = 0;

	*ret_names = (struct dfs_names){.all = calloc(room, sizeof(struct dfs_name)), .room = room};
	if (entries == NULL || ret_names->all == NULL)
		rc = ENOMEM;
	if (rc == 0 && args->dir != NULL)
		rc = load_dir(args, entries, ret_names);
	if (rc == 0)
		settle(ret_names, args->nr_max);
	free(entries);
	return rc;
}
