/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/pools/server_survival.h"

#include <stdio.h>

/** How many more hosts can fail before an object with the pool's rd_fac may lose its last copy. */
static uint32_t
data_survives(const struct survival_pool *pool)
{
	uint32_t whole_nr = 0, lacking_nr = 0, nr;

	for (size_t i = 0; i < pool->host_nr; i++) {
		whole_nr += pool->hosts[i].has_data && !pool->hosts[i].lacks_data;
		lacking_nr += pool->hosts[i].lacks_data;
	}
	if (whole_nr == 0 || lacking_nr >= pool->redun_fac)
		return 0;
	nr = pool->redun_fac - lacking_nr;
	return MIN_OF(nr, whole_nr - 1);
}

/** How many hosts can fail before the voters lose their quorum. In the worst case those with most voters fail first. */
static uint32_t
quorum_survives(const struct survival_pool *pool)
{
	uint32_t left = 0, lost_nr = 0;

	for (size_t i = 0; i < pool->host_nr; i++)
		left += pool->hosts[i].voter_nr;
	for (uint32_t size = left; size > 0; size--) {
		for (size_t i = 0; i < pool->host_nr; i++) {
			if (pool->hosts[i].voter_nr != size)
				continue;
			left -= size;
			if (left <= pool->voter_nr / 2)
				return lost_nr;
			lost_nr++;
		}
	}
	return lost_nr;
}

/** How many hosts can fail before no replica or copy of the service is left. */
static uint32_t
copies_survive(const struct survival_pool *pool)
{
	uint32_t nr = 0;

	for (size_t i = 0; i < pool->host_nr; i++)
		nr += pool->hosts[i].voter_nr > 0 || pool->hosts[i].has_copy;
	return nr > 0 ? nr - 1 : 0;
}

/** A failover needs the management service, so it does not help when that is lost with the same host. */
static bool
loses_arbiter(const struct survival_pool *pool)
{
	for (size_t i = 0; i < pool->host_nr; i++)
		if (pool->hosts[i].has_system_db && (pool->hosts[i].voter_nr > 0 || pool->hosts[i].has_copy))
			return true;
	return false;
}

static const char *
hosts_word(uint32_t nr)
{
	return nr == 1 ? "host" : "hosts";
}

static json_t *
survival_text(const struct survival_pool *pool, uint32_t alone, uint32_t recovered, uint32_t data)
{
	char limit[128];

	snprintf(limit, sizeof(limit), "%s%s", recovered < data ? " (its service has fewer copies than its data)" : "",
		 pool->database < alone ? ", unless the system database loses its quorum with it" : "");
	if (recovered == 0)
		return json_sprintf("no loss of a host%s", limit);
	if (alone == recovered)
		return json_sprintf("the loss of any %u %s%s", alone, hosts_word(alone), limit);
	if (pool->mirrored)
		return json_string("the loss of any 1 host, but needs a manual recovery if that host has the system database");
	if (alone == 0)
		return json_sprintf("the loss of any %u %s, but may need `dmg pool recover-service`%s", recovered,
				    hosts_word(recovered), limit);
	return json_sprintf("the loss of any %u %s, or of %u with `dmg pool recover-service`%s", alone, hosts_word(alone),
			    recovered, limit);
}

json_t *
server_survival(const struct survival_pool *pool)
{
	uint32_t data = data_survives(pool), copies = copies_survive(pool);
	uint32_t service = pool->mirrored && !loses_arbiter(pool) ? 1 : quorum_survives(pool);
	uint32_t alone = MIN_OF(data, service), recovered = MIN_OF(data, copies);

	return json_pack("{s:i, s:i, s:i, s:i, s:i, s:i, s:o}", "now", (int)MIN_OF(alone, pool->database), "database",
			 (int)pool->database, "hosts", (int)alone, "hosts_with_recovery", (int)recovered, "data", (int)data,
			 "service", (int)service, "text", survival_text(pool, alone, recovered, data));
}

enum survival_loss
survival_loss(const struct survival_pool *before, const struct survival_pool *after)
{
	uint32_t whole_nr = 0, lacking_nr = 0, voter_nr = 0;
	bool     takes_data = false;

	for (size_t i = 0; i < after->host_nr; i++) {
		const struct survival_host *was = &before->hosts[i], *is = &after->hosts[i];

		takes_data |= was->has_data != is->has_data || was->lacks_data != is->lacks_data;
		whole_nr += is->has_data && !is->lacks_data;
		lacking_nr += is->lacks_data;
		voter_nr += is->voter_nr;
	}
	if (takes_data && (whole_nr == 0 || lacking_nr > after->redun_fac))
		return SURVIVAL_LOSES_DATA;
	return 2 * voter_nr > after->voter_nr || after->mirrored ? SURVIVAL_LOSES_NOTHING : SURVIVAL_LOSES_QUORUM;
}
