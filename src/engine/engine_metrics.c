/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Metrics of the engine as a whole: its life, memory and devices, with public DAOS's names where it has them. Modules and xstreams
 * add their own to dss_tm().
 */
#define D_LOGFAC LOG_FAC_SERVER
#include <daos_errno.h>
#include "base/log.h"
#include "base/telemetry.h"
#include "engine/engine_internal.h"
#include "platform/platform.h"

/** Metrics at most; memory is taken as they are added. Each target of a pool has about 40. */
#define NODE_NR_MAX 262144

static void
set(struct engine *eng, enum d_tm_type type, const char *desc, const char *units, const char *path, uint64_t value)
{
	struct d_tm_node *node = NULL;

	if (d_tm_add_metric(eng->tm, &node, type, desc, units, "%s", path) != 0 || node == NULL)
		return; /* full: whoever could not add its own has said so */
	if (type == D_TM_TIMESTAMP)
		d_tm_record_timestamp(eng->tm, node);
	else if (type == D_TM_COUNTER)
		d_tm_set_counter(node, value);
	else
		d_tm_set_gauge(node, value);
}

/** An engine that a control server runs shares its metrics by name; others keep them to themselves. */
void
engine_metrics_start(struct engine *eng)
{
	static const struct d_tm_clock clock = {plat_now_ns, plat_realtime_ns};
	bool                           shared = eng->drpc_dir[0] != '\0';
	struct d_tm_node              *node;
	char                           name[64];
	int                            rc;

	d_tm_engine_name(eng->drpc_dir, eng->instance_idx, name, sizeof(name));
	rc = d_tm_create(shared ? name : NULL, shared ? NODE_NR_MAX : 0, &clock, &eng->tm);
	if (rc != 0 && shared) { /* `dmg status` needs them. */
		D_WARN("%s: cannot publish its metrics in /dev/shm: " DF_RC, eng->name, DP_RC(rc));
		rc = d_tm_create(NULL, NODE_NR_MAX, &clock, &eng->tm);
	}
	if (rc != 0) {
		D_WARN("%s: runs without metrics: " DF_RC, eng->name, DP_RC(rc));
		eng->tm = NULL;
		return;
	}
	set(eng, D_TM_TIMESTAMP, "When the engine was started", "", "started_at", 0);
	set(eng, D_TM_GAUGE, "Targets of the engine", "targets", "tgt_nr", eng->tgt_nr);
	if (d_tm_add_metric(eng->tm, &eng->tm_dead_ranks, D_TM_COUNTER, "Ranks that were found dead", "events",
			    "events/dead_ranks") != 0 ||
	    d_tm_add_metric(eng->tm, &node, D_TM_TIMESTAMP, "When a rank was found dead last", "", "events/last_event_ts") != 0)
		D_WARN("%s: runs without some of its metrics", eng->name);
}

void
engine_metrics_rank_died(struct engine *eng)
{
	d_tm_inc_counter(eng->tm_dead_ranks, 1);
	set(eng, D_TM_TIMESTAMP, "", "", "events/last_event_ts", 0);
}

void
engine_metrics_serving(struct engine *eng, d_rank_t rank)
{
	set(eng, D_TM_TIMESTAMP, "When the engine began to serve", "", "servicing_at", 0);
	set(eng, D_TM_GAUGE, "Rank of the engine", "", "rank", rank);
}

/* ---- what is looked at now and then ---- */

/** A component of a path has no slashes; one that is too long has the device's UUID. */
static void
dev_name(const struct dss_dev_info *info, char name[D_TM_NAME_BYTES])
{
	if (snprintf(name, D_TM_NAME_BYTES, "%s", info->path) >= D_TM_NAME_BYTES)
		snprintf(name, D_TM_NAME_BYTES, DF_UUID, DP_UUID(info->uuid));
	for (char *c = name; *c != '\0'; c++)
		if (*c == '/')
			*c = '!';
}

static void
show_dev(struct engine *eng, const struct dss_dev_info *info)
{
	const struct {
		const char    *name, *desc, *units;
		enum d_tm_type type;
		uint64_t       value;
	} metrics[] = {
		{"commands/host_read_cmds", "Reads of the device", "cmds", D_TM_COUNTER, info->health.read_nr},
		{"commands/host_write_cmds", "Writes to the device", "cmds", D_TM_COUNTER, info->health.write_nr},
		{"commands/flush_cmds", "Flushes of the device", "cmds", D_TM_COUNTER, info->health.flush_nr},
		{"commands/read_bytes", "Bytes read from the device", "bytes", D_TM_COUNTER, info->health.read_bytes},
		{"commands/written_bytes", "Bytes written to the device", "bytes", D_TM_COUNTER, info->health.write_bytes},
		{"commands/retries", "Requests to the device that were tried again", "cmds", D_TM_COUNTER, info->health.retry_nr},
		{"commands/io_errs", "Requests to the device that failed", "errs", D_TM_COUNTER, info->health.err_nr},
		{"commands/checksum_mismatch", "Blocks read from the device with a wrong checksum", "errs", D_TM_COUNTER,
		 info->health.csum_err_nr},
		{"faulty", "1: the device has failed and is not used", "", D_TM_GAUGE, info->faulty},
		{"space/size", "Size of the device", "bytes", D_TM_GAUGE, info->space.total_bytes},
		{"space/free", "Space of the device that no pool has", "bytes", D_TM_GAUGE, info->space.free_bytes},
	};
	char name[D_TM_NAME_BYTES], path[D_TM_PATH_BYTES];

	dev_name(info, name);
	for (size_t i = 0; i < ARRAY_NR(metrics); i++) {
		snprintf(path, sizeof(path), "nvme/%s/%s", name, metrics[i].name);
		set(eng, metrics[i].type, metrics[i].desc, metrics[i].units, path, metrics[i].value);
	}
}

void
engine_metrics_look(struct engine *eng)
{
	struct dss_dev_info info;

	if (eng->tm == NULL)
		return;
	for (uint32_t i = 0; dss_dev_info(eng, i, &info) == 0; i++)
		show_dev(eng, &info);
	set(eng, D_TM_GAUGE, "Memory that the engine has in use", "bytes", "mem/resident", plat_resident_bytes());
	set(eng, D_TM_GAUGE, "Limit of the metadata of all pools; 0: as the devices allow", "bytes", "mem/metadata_limit",
	    eng->heap_bytes);
}
