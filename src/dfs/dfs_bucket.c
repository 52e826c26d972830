/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfs/dfs_bucket.h"

#include <daos/dfs_lib_int.h>

#include "client/client_time.h"
#include "container/cont_client_eviction.h"
#include "dc/dc_call.h"
#include "dfs/dfs_internal.h"
#include "platform/platform.h"

bool
dfs_cont_has_files(daos_handle_t coh)
{
	struct daos_prop_co_roots roots;

	return dfs_roots_query(coh, &roots) == 0;
}

int
dfs_confirmed_time(dfs_t *dfs, uint64_t *ns)
{
	uint64_t pool_ns = UINT64_MAX;
	int      rc;

	if (dfs == NULL || ns == NULL)
		return EINVAL;
	rc = client_confirmed_time(dfs->coh, &pool_ns);
	*ns = MIN_OF(rc == 0 ? pool_ns : UINT64_MAX, plat_realtime_ns());
	return rc == -DER_NOTSUPPORTED ? 0 : daos_der2errno(rc); /* Servers of an earlier release leave it to the client. */
}

int
dfs_cont_query_past(daos_handle_t coh, enum dfs_past *ret_past)
{
	struct daos_prop_entry periods[] = {
		{.dpe_type = DAOS_PROP_CO_HISTORY},
		{.dpe_type = DAOS_PROP_CO_HISTORY_HOURLY},
		{.dpe_type = DAOS_PROP_CO_HISTORY_DAILY},
	};
	daos_cont_info_t info = {0};
	int rc = daos_cont_query(coh, &info, &(daos_prop_t){.dpp_nr = ARRAY_NR(periods), .dpp_entries = periods}, NULL);

	if (rc == -DER_INVAL) /* a pool service of a release without histories does not know these properties */
		rc = daos_cont_query(coh, &info, NULL, NULL);
	*ret_past = info.ci_nsnapshots > 0 ? DFS_PAST_SNAPSHOTS : DFS_PAST_NONE;
	for (size_t i = 0; rc == 0 && i < ARRAY_NR(periods); i++)
		if (periods[i].dpe_val != 0)
			*ret_past = DFS_PAST_HISTORY;
	return daos_der2errno(rc);
}

int
dfs_super_changed_at(dfs_t *dfs, struct timespec *ret_time)
{
	daos_epoch_t epoch = 0;
	int          rc = daos_obj_query_max_epoch(dfs->super_oh, DAOS_TX_NONE, &epoch, NULL);

	if (rc == 0)
		*ret_time = client_latest_time_of(dfs->coh, epoch);
	return daos_der2errno(rc);
}

time_t
dfs_rolled_back_at(dfs_t *dfs)
{
	daos_epoch_t    epoch = dc_cont_last_rollback(client_current(), dfs->coh);
	struct timespec when = {0};

	if (epoch != 0)
		when = client_latest_time_of(dfs->coh, epoch);
	return when.tv_sec;
}
