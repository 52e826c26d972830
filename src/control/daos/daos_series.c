/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_series.h"

#include <stdio.h>
#include <string.h>

#include "base/grow.h"
#include "control/daos/daos_table.h"

#define SNAPS_AT_ONCE 64

struct epoch_list {
	daos_epoch_t *v;
	size_t        nr, capacity;
};

int
series_add(daos_handle_t coh, const char *prefix, daos_epoch_t *ret_epoch)
{
	char   name[DAOS_SNAPSHOT_MAX_LEN], unique[UUID_STR_LEN];
	uuid_t uuid;

	uuid_generate_random(uuid);
	uuid_unparse_lower(uuid, unique);
	snprintf(name, sizeof(name), "%s%.8s", prefix, unique);
	return daos_cont_create_snap(coh, ret_epoch, name, NULL);
}

static int
series_list(daos_handle_t coh, const char *prefix, struct epoch_list *list)
{
	char          bufs[SNAPS_AT_ONCE][DAOS_SNAPSHOT_MAX_LEN], *names[SNAPS_AT_ONCE];
	daos_anchor_t anchor = {0};
	int           rc = 0;

	for (int i = 0; i < SNAPS_AT_ONCE; i++)
		names[i] = bufs[i];
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		daos_epoch_t epochs[SNAPS_AT_ONCE] = {0};
		int          nr = SNAPS_AT_ONCE;

		rc = daos_cont_list_snap(coh, &nr, epochs, names, &anchor, NULL);
		for (int i = 0; rc == 0 && i < SNAPS_AT_ONCE && epochs[i] != 0; i++) {
			if (strncmp(names[i], prefix, strlen(prefix)) != 0)
				continue;
			rc = LIST_MAKE_ROOM(list);
			if (rc == 0)
				list->v[list->nr++] = epochs[i];
		}
	}
	return rc;
}

int
series_oldest(daos_handle_t coh, const char *prefix, daos_epoch_t *ret_epoch)
{
	struct epoch_list list = {0};
	int               rc = series_list(coh, prefix, &list);

	*ret_epoch = list.nr == 0 ? 0 : list.v[0];
	for (size_t i = 1; i < list.nr; i++)
		*ret_epoch = MIN_OF(*ret_epoch, list.v[i]);
	free(list.v);
	return rc;
}

int
series_find_rewind(daos_handle_t coh, const char *prefix, daos_epoch_t base, daos_epoch_t *ret_earlier)
{
	daos_epoch_t oldest;
	int          rc = series_oldest(coh, prefix, &oldest);

	if (rc == 0 && oldest != 0 && oldest < base)
		rc = snapshot_check(coh, base);
	*ret_earlier = rc == -DER_NONEXIST && oldest < base ? oldest : 0;
	return *ret_earlier != 0 ? 0 : rc;
}

int
series_prune(daos_handle_t coh, const char *prefix, daos_epoch_t keep)
{
	struct epoch_list list = {0};
	int               rc = prefix[0] == '\0' ? -DER_INVAL : series_list(coh, prefix, &list);

	for (size_t i = 0; rc == 0 && i < list.nr; i++) {
		if (list.v[i] != keep)
			rc = daos_cont_destroy_snap(coh, (daos_epoch_range_t){.epr_lo = list.v[i], .epr_hi = list.v[i]}, NULL);
		if (rc == -DER_BUSY || rc == -DER_NONEXIST)
			rc = 0;
	}
	free(list.v);
	return rc;
}
