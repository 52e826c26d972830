/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of `dmg status` about corruption that has been repaired, or that nobody looks for. */
#include "control/server/status/status_verdict.h"

#include <string.h>

#define CORRUPT_NR_MANY 50u

void
status_check_corruption(struct verdict *v, const struct status_disk *disk)
{
	const struct status_engine *eng = disk->engine;

	if (disk->fault != BIO_FAULT_NONE || disk->corrupt_nr < CORRUPT_NR_MANY)
		return;
	add_problem(v, WARNING, "disk_corrupts", json_sprintf("%s on %s", disk->path, eng->host->name),
		    "Disk %s of rank %u on %s has returned %llu corrupt blocks since its engine started.", disk->path, eng->rank,
		    eng->host->name, (unsigned long long)disk->corrupt_nr);
	add_advice(v, "Run `dmg pool scrub POOL --wait` for each pool, while the intact blocks of this disk can repair others.");
	add_advice(v, "Then insert a blank disk, and run `dmg -l %s storage replace disk NEW_DISK --old %s --force`.",
		   eng->host->addr, disk->uuid);
	add_advice(v, "If the disk was not the cause, run `dmg system stop --ranks %u` and `dmg system start --ranks %u`.",
		   eng->rank, eng->rank);
}

void
status_check_scrubbing(struct verdict *v, const struct status_pool *pool)
{
	if (pool->scrub == NULL || strcmp(pool->scrub, "off") != 0)
		return;
	add_problem(v, WARNING, "scrub_off", json_string(pool->label),
		    "Pool %s is not scrubbed, so corruption stays unnoticed until the data is needed.", pool->label);
	add_advice(v, "Run `dmg pool set-prop %s scrub:lazy`.", pool->label);
}
