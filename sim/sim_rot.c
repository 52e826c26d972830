/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The event `rot`: bits flip in data blocks on all hosts at once, before the other events of an episode strike.
 *
 * The blocks belong to *logs* in a container of their own. Several threads append to them at once, so that each replica has other
 * neighbours on its disk, and aggregation merges other extents. Each block names itself, so the disks tell which hosts have it.
 * A block is *owed* while a host that no event has destroyed had it intact. A read of owed blocks must succeed.
 */
#include "sim_disaster.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include "bio/bio.h"

#define LOG_NR       6u
#define LANE_NR      2u
#define BLOCK_NR     32u /* of a log */
#define APPEND_NR    8u  /* blocks; a write of this size goes to its place on the disk at once */
#define WORD_NR      (BIO_BLOCK_BYTES / sizeof(uint64_t))
#define MAGIC        0x726f74746572ull
#define AGGREGATE_NS (50 * SIM_SEC)
#define EPISODE_NR   64u

struct log {
	daos_obj_id_t oid;
	enum { LOG_ARRAY, LOG_SINGLE, LOG_CODED } kind;
	uint32_t rotten[BLOCK_NR], intact[BLOCK_NR]; /**< engines */
};

static struct {
	struct log    logs[LOG_NR];
	uint64_t      generation; /**< Blocks of earlier episodes are still on the disks. */
	bool          exists;
	uint32_t      one_in, lane_nr;
	uuid_t        conts[EPISODE_NR]; /**< by generation */
	daos_handle_t coh;
	daos_epoch_t  snapshot;
	char          complaint[200];
} rot;

static void
block_fill(uint64_t *words, const struct log *log, uint32_t block)
{
	words[0] = MAGIC + rot.generation;
	words[1] = (uint64_t)(log - rot.logs) * BLOCK_NR + block;
	for (uint32_t i = 2; i < WORD_NR; i++)
		words[i] = (words[i - 1] + 1) * 0x9e3779b97f4a7c15ULL;
}

static int
transfer(const struct log *log, daos_handle_t th, bool writes, uint32_t first, uint32_t nr, void *buf)
{
	daos_recx_t   recx = {(uint64_t)first * BIO_BLOCK_BYTES, (uint64_t)nr * BIO_BLOCK_BYTES};
	daos_iod_t    iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t       iov;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t oh;
	int           rc = daos_obj_open(rot.coh, log->oid, DAOS_OO_RW, &oh, NULL);

	if (rc != 0)
		return rc;
	if (log->kind == LOG_SINGLE)
		iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_size = recx.rx_nr, .iod_nr = 1};
	d_iov_set(&iod.iod_name, "k", 1);
	d_iov_set(&iov, buf, recx.rx_nr);
	rc = writes ? daos_obj_update(oh, th, 0, &iod.iod_name, 1, &iod, &sgl, NULL)
		    : daos_obj_fetch(oh, th, 0, &iod.iod_name, 1, &iod, &sgl, NULL, NULL);
	(void)daos_obj_close(oh, NULL);
	return rc;
}

/* ---- writing ---- */

static void
lane_main(void *first)
{
	uint64_t *buf = calloc(BLOCK_NR, BIO_BLOCK_BYTES);

	client_set_current(sim.clients[DISASTER_CLIENT_NR - 1].cl);
	for (const struct log *log = first; log < rot.logs + LOG_NR; log += LANE_NR) {
		uint32_t nr = log->kind == LOG_ARRAY ? APPEND_NR : BLOCK_NR;

		for (uint32_t at = 0; at < BLOCK_NR; at += nr) {
			int rc;

			for (uint32_t i = 0; i < nr; i++)
				block_fill(buf + i * WORD_NR, log, at + i);
			rc = transfer(log, DAOS_TX_NONE, true, at, nr, buf);
			SIM_CHECK(rc == 0, "a log cannot be written: " DF_RC, DP_RC(rc));
			psim_sleep_ns(psim_below(2) * psim_below(SIM_SEC));
		}
	}
	client_set_current(NULL);
	free(buf);
	rot.lane_nr--;
}

static int
logs_write(daos_handle_t poh, void *arg)
{
	int rc = daos_cont_create_with_label(poh, "logs", NULL, &rot.conts[rot.generation % EPISODE_NR], NULL)
			 ?: daos_cont_open(poh, "logs", DAOS_COO_RW, &rot.coh, NULL, NULL);

	for (uint32_t i = 0; i < LOG_NR && rc == 0; i++) {
		struct log      *log = &rot.logs[i];
		daos_oclass_id_t replicated = sim.opts.redun_fac == 1 ? OC_RP_2G1 : OC_RP_3G1;

		*log = (struct log){.oid.lo = psim_below(UINT32_MAX) * LOG_NR + i, .kind = i == 0 ? LOG_SINGLE : LOG_ARRAY};
		if (sim.opts.ec_data_nr != 0 && i >= LOG_NR - 2)
			log->kind = LOG_CODED;
		rc = daos_obj_generate_oid(rot.coh, &log->oid, DAOS_OT_MULTI_HASHED,
					   log->kind == LOG_CODED ? sim_oclass() : replicated, 0, 0);
	}
	if (rc != 0)
		return rc;
	rot.lane_nr = LANE_NR;
	for (uint32_t i = 0; i < LANE_NR; i++)
		psim_node_thread(sim.clients[DISASTER_CLIENT_NR - 1].node, "lane", lane_main, &rot.logs[i]);
	while (rot.lane_nr > 0)
		psim_sleep_ns(100 * SIM_MS);
	return daos_cont_create_snap(rot.coh, &rot.snapshot, NULL, NULL) ?: daos_cont_close(rot.coh, NULL);
}

/* ---- the oracle ---- */

static bool
block_is_owed(const struct log *log, uint32_t block)
{
	uint32_t cell_nr = sim_cell_bytes() / BIO_BLOCK_BYTES, stripe_nr = cell_nr * sim.opts.ec_data_nr, lacking = hosts.destroyed;

	if ((log->intact[block] & ~hosts.destroyed) != 0)
		return true;
	if (log->kind != LOG_CODED)
		return hosts_count(lacking | log->rotten[block]) <= sim.opts.redun_fac;
	for (uint32_t i = block % cell_nr; i < stripe_nr; i += cell_nr)
		lacking |= log->rotten[block - block % stripe_nr + i];
	return hosts_count(lacking) <= sim.opts.redun_fac;
}

static void
range_check(const struct log *log, daos_handle_t th, uint32_t first, uint32_t nr)
{
	uint64_t *buf = calloc(nr + 1, BIO_BLOCK_BYTES), *right = buf + nr * WORD_NR;
	int       rc = transfer(log, th, false, first, nr, buf);
	bool      is_owed = true;

	for (uint32_t i = 0; i < nr; i++) {
		block_fill(right, log, first + i);
		SIM_CHECK(rc != 0 || memcmp(buf + i * WORD_NR, right, BIO_BLOCK_BYTES) == 0, "block %u of log %u has wrong bytes",
			  first + i, (uint32_t)(log - rot.logs));
		is_owed &= block_is_owed(log, first + i);
		if (rc != 0 && log->rotten[first + i] != 0)
			sim_log("log %u, block %u: rotten on %x, intact on %x", (uint32_t)(log - rot.logs), first + i,
				log->rotten[first + i], log->intact[first + i]);
	}
	if (rc != 0 && (is_owed || rc != -DER_CSUM))
		snprintf(rot.complaint, sizeof(rot.complaint),
			 "log %u: a read of %u blocks from %u on, which %s, fails with " DF_RC, (uint32_t)(log - rot.logs), nr,
			 first, is_owed ? "all have a readable copy" : "are corrupt", DP_RC(rc));
	free(buf);
}

/** Reads each run of owed blocks at once, and each other block by itself. */
static void
log_check(const struct log *log, daos_handle_t th)
{
	for (uint32_t first = 0, end; first < BLOCK_NR; first = end) {
		end = log->kind == LOG_SINGLE ? BLOCK_NR : first + 1;
		while (end < BLOCK_NR && block_is_owed(log, first) && block_is_owed(log, end))
			end++;
		range_check(log, th, first, end - first);
	}
}

static int
logs_read(daos_handle_t poh, void *arg)
{
	daos_handle_t th;
	int           rc = daos_cont_open(poh, "logs", DAOS_COO_RW, &rot.coh, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = daos_tx_open_snap(rot.coh, rot.snapshot, &th, NULL);
	for (uint32_t i = 0; i < LOG_NR && rc == 0; i++)
		log_check(&rot.logs[i], psim_below(2) == 0 ? th : DAOS_TX_NONE);
	if (rc == 0)
		rc = daos_tx_close(th, NULL);
	(void)daos_cont_close(rot.coh, NULL);
	return rc;
}

static void
logs_check(void)
{
	int rc = hosts_client_run(logs_read, NULL);

	SIM_CHECK(rc == 0, "the logs cannot be opened: " DF_RC, DP_RC(rc));
	SIM_CHECK(rot.complaint[0] == '\0', "%s", rot.complaint);
}

/* ---- for the director ---- */

static bool
block_rots(const void *block, void *arg)
{
	const struct sim_engine *se = arg;
	const uint64_t          *words = block;
	struct log              *log;
	bool                     rots;

	if (words[0] != MAGIC + rot.generation || words[1] / BLOCK_NR >= LOG_NR)
		return false;
	log = &rot.logs[words[1] / BLOCK_NR];
	rots = psim_below(rot.one_in) == 0;
	(rots ? log->rotten : log->intact)[words[1] % BLOCK_NR] |= 1u << se->rank;
	log->intact[words[1] % BLOCK_NR] &= ~log->rotten[words[1] % BLOCK_NR]; /* A repeated write leaves a copy in free space. */
	return rots;
}

void
rot_strike_with(uint32_t one_in)
{
	int rc;

	if (hosts.dead != 0) /* The classes of the logs may not fit the pool. */
		return;
	rot.generation++;
	rot.exists = true;
	rc = hosts_client_run(logs_write, NULL);
	SIM_CHECK(rc == 0, "the logs cannot be created: " DF_RC, DP_RC(rc));
	hosts_sleep(psim_below(2) == 0 ? AGGREGATE_NS : 8 * SIM_SEC);
	rot.one_in = one_in ?: psim_between(3, 20);
	FOR_EACH_ENGINE(se, hosts_living()) {
		bio_sim_rot_each(se->disk, BIO_ROLE_DATA, block_rots, se);
		if (se->second_disk != NULL)
			bio_sim_rot_each(se->second_disk, BIO_ROLE_DATA, block_rots, se);
	}
	sim_log("event: rot, in one of %u blocks of the logs", rot.one_in);
	sim.fault_nr++;
	if (one_in == 0 && psim_below(3) == 0)
		logs_check();
}

void
rot_strike(void)
{
	rot_strike_with(0);
}

static int
logs_destroy(daos_handle_t poh, void *arg)
{
	return daos_cont_destroy(poh, "logs", 1, NULL);
}

bool
sim_rot_was_destroyed(const uuid_t cont)
{
	for (uint32_t i = 0; i < EPISODE_NR; i++)
		if (uuid_compare(rot.conts[i], cont) == 0)
			return !rot.exists || i != rot.generation % EPISODE_NR;
	return false;
}

void
rot_judge(bool may_have_lost_groups)
{
	int rc;

	if (!rot.exists)
		return;
	if (!may_have_lost_groups)
		logs_check();
	rc = hosts_client_run(logs_destroy, NULL);
	SIM_CHECK(rc == 0, "the logs cannot be destroyed: " DF_RC, DP_RC(rc));
	rot.exists = false;
}
