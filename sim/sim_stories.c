/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fixed courses of events that random disasters seldom take: --story. The seed still decides the placement and the timing. */
#include "sim_disaster.h"

#include <daos_errno.h>
#include "placement/placement.h"

#define HOST_NR       7u
#define DATA_BYTES    (16ull << 20)
#define QUIET_NS      (8 * SIM_SEC) /**< by then all members have committed a write, and the keepers know of it */
#define SETTLE_NS_MAX (300 * SIM_SEC)

/* The roles of the hosts, counted from the first replica of the service. */
#define SERVICE     hosts_from(0, 3)
#define OLD_HOST    hosts_from(3, 1)
#define ITS_KEEPERS hosts_from(4, 3)
#define LAST_HOST   hosts_from(6, 1)

static uint32_t
hosts_from(uint32_t first, uint32_t nr)
{
	uint32_t engines = 0;

	for (uint32_t i = first; i < first + nr; i++)
		engines |= 1u << (sim.pools[0].svc_ranks[0] + i) % HOST_NR;
	return engines;
}

void
stories_opts_set(struct sim_opts *opts)
{
	opts->client_nr = DISASTER_CLIENT_NR;
	opts->redun_fac = 1;
	opts->tgt_nr = 2;
	opts->engine_nr = opts->host_nr = HOST_NR;
}

/* ---- an old image of which only one target has a witness ---- */

/** For each target of OLD_HOST, an object that it leads. The other replica of the second one is on a keeper. */
static daos_obj_id_t oids[2];

static bool
is_placed(daos_obj_id_t oid, uint32_t tgt_idx)
{
	uint32_t          others = tgt_idx == 1 ? ITS_KEEPERS : SERVICE;
	bool              has_old = false, has_other = false;
	struct pl_layout *layout;

	SIM_CHECK(pl_obj_layout(sim_newest_map(), oid, &layout) == 0, "an object has no layout");
	for (const struct pl_shard *shard = layout->shards; shard < layout->shards + layout->shard_nr; shard++) {
		has_old |= 1u << shard->rank == OLD_HOST && shard->tgt_idx == tgt_idx && shard == pl_group_leader(layout, 0);
		has_other |= (others >> shard->rank & 1) != 0;
	}
	free(layout);
	return has_old && has_other;
}

/** @arg: a function that says whether an object may be the one with that index. */
static int
pair_create(daos_handle_t poh, void *arg)
{
	bool (*suits)(daos_obj_id_t oid, uint32_t idx) = arg;
	daos_handle_t coh;
	int           rc = daos_cont_create_with_label(poh, "pair", NULL, NULL, NULL);

	rc = rc ?: daos_cont_open(poh, "pair", DAOS_COO_RW, &coh, NULL, NULL);
	for (uint64_t lo = 1, i = 0; i < ARRAY_NR(oids) && rc == 0; lo++) {
		oids[i] = (daos_obj_id_t){.lo = lo};
		rc = daos_obj_generate_oid(coh, &oids[i], DAOS_OT_MULTI_HASHED, OC_RP_2G1, 0, 0);
		i += rc == 0 && suits(oids[i], i);
	}
	return rc ?: daos_cont_close(coh, NULL);
}

struct access {
	daos_obj_id_t oid;
	bool          writes;
	uint32_t      version;
};

static int
value_access(daos_handle_t poh, void *arg)
{
	struct access *access = arg;
	daos_iod_t     iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(access->version), .iod_nr = 1};
	d_iov_t        iov;
	d_sg_list_t    sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t  coh, oh;
	int            rc = daos_cont_open(poh, "pair", DAOS_COO_RW | DAOS_COO_FORCE, &coh, NULL, NULL);

	SIM_CHECK(rc == 0 && daos_obj_open(coh, access->oid, DAOS_OO_RW, &oh, NULL) == 0, "an object cannot be opened");
	d_iov_set(&iod.iod_name, "k", 1);
	d_iov_set(&iov, &access->version, sizeof(access->version));
	rc = access->writes ? daos_obj_update(oh, DAOS_TX_NONE, 0, &iod.iod_name, 1, &iod, &sgl, NULL)
			    : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &iod.iod_name, 1, &iod, &sgl, NULL, NULL);
	(void)daos_obj_close(oh, NULL);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

static void
pair_write(uint32_t version)
{
	static struct access access;

	for (uint32_t i = 0; i < ARRAY_NR(oids); i++) {
		access = (struct access){oids[i], true, version};
		SIM_CHECK(hosts_client_run(value_access, &access) == 0, "a value cannot be written");
	}
	hosts_sleep(QUIET_NS);
}

static void
siblings_tell(void)
{
	static struct access access;
	int                  rc;

	SIM_CHECK(hosts_client_run(pair_create, is_placed) == 0, "the container cannot be created");
	pair_write(1);
	events_save_images_of(OLD_HOST);
	pair_write(2);
	events_lose(ITS_KEEPERS, psim_now() + SIM_SEC);
	events_rewind(OLD_HOST, psim_now() + 2 * SIM_SEC);
	for (uint32_t i = 0; i < 2; i++) { /* The first read is already waiting when the host boots. */
		access = (struct access){oids[1]};
		rc = hosts_client_run(value_access, &access);
		SIM_CHECK(rc == -DER_DATA_LOSS, "version 2 is on no disk, but a read gives version %u and " DF_RC, access.version,
			  DP_RC(rc));
		hosts_sleep(60 * SIM_SEC);
	}
}

/* ---- a host returns with a prepared write, just after another one has lost its disk ---- */

static uint32_t
engines_of(daos_obj_id_t oid)
{
	struct pl_layout *layout;
	uint32_t          engines;

	SIM_CHECK(pl_obj_layout(sim_newest_map(), oid, &layout) == 0, "an object has no layout");
	engines = 1u << layout->shards[0].rank | 1u << layout->shards[1].rank;
	free(layout);
	return engines;
}

static uint32_t
follower_of(daos_obj_id_t oid)
{
	return engines_of(oid) & ~OLD_HOST;
}

static uint64_t crash_ns;

static void
old_host_crash(void)
{
	struct sim_engine *se = &sim.engines[__builtin_ctz(OLD_HOST)];

	if (psim_now() < crash_ns)
		return;
	crash_ns = hosts.back_ns[se->rank] = DISASTER_NEVER;
	sim_engine_kill(se, false);
}

static void
dropped_tell(void)
{
	static struct access access;
	uint32_t             follower;
	int                  rc;

	SIM_CHECK(hosts_client_run(pair_create, is_placed) == 0, "the container cannot be created");
	follower = follower_of(oids[1]);
	pair_write(1);
	hosts_cut_links(OLD_HOST, follower_of(oids[0]), 0, DISASTER_NEVER);
	crash_ns = psim_now() + 2 * SIM_SEC;
	hosts_set_watch(old_host_crash);
	access = (struct access){oids[0], true, 2}; /* OLD_HOST prepares this write, and another leader repeats it. */
	SIM_CHECK(hosts_client_run(value_access, &access) == 0, "a value cannot be written");
	hosts_mend_links();
	events_lose(follower, psim_now() + 60 * SIM_SEC);
	hosts.back_ns[__builtin_ctz(OLD_HOST)] = psim_now() + SIM_SEC;
	hosts_sleep(90 * SIM_SEC);
	access = (struct access){oids[1]};
	rc = hosts_client_run(value_access, &access);
	SIM_CHECK(rc == 0 && access.version == 1, "a replica has missed no write, but a read gives version %u and " DF_RC,
		  access.version, DP_RC(rc));
	hosts_await(hosts_are_settled, SETTLE_NS_MAX, "all hosts are in service");
}

/* ---- both replicas of a transaction's coordinator die, and the loss is accepted ---- */

#define COORDINATORS hosts_from(3, 2)
#define PARTICIPANTS hosts_from(5, 2)

static bool
is_apart(daos_obj_id_t oid, uint32_t idx)
{
	return engines_of(oid) == (idx == 0 ? COORDINATORS : PARTICIPANTS);
}

/** Writes the version at @arg to both objects. The group of the first write coordinates. */
static int
pair_transact(daos_handle_t poh, void *arg)
{
	daos_iod_t    iod = {.iod_type = DAOS_IOD_SINGLE, .iod_size = sizeof(uint32_t), .iod_nr = 1};
	d_iov_t       iov;
	d_sg_list_t   sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t coh, th, ohs[ARRAY_NR(oids)];
	int           rc = daos_cont_open(poh, "pair", DAOS_COO_RW, &coh, NULL, NULL) ?: daos_tx_open(coh, &th, 0, NULL);

	d_iov_set(&iod.iod_name, "k", 1);
	d_iov_set(&iov, arg, sizeof(uint32_t));
	for (uint32_t i = 0; i < ARRAY_NR(oids) && rc == 0; i++)
		rc = daos_obj_open(coh, oids[i], DAOS_OO_RW, &ohs[i], NULL)
			     ?: daos_obj_update(ohs[i], th, 0, &iod.iod_name, 1, &iod, &sgl, NULL);
	SIM_CHECK(rc == 0, "a transaction cannot begin: " DF_RC, DP_RC(rc));
	if (*(const uint32_t *)arg > 1) { /* The participants prepare their part, but nobody hears of it. */
		hosts_cut_links(PARTICIPANTS, COORDINATORS, 0, DISASTER_NEVER);
		crash_ns = psim_now() + SIM_SEC / 2;
	}
	rc = daos_tx_commit(th, NULL);
	(void)daos_tx_close(th, NULL);
	for (uint32_t i = 0; i < ARRAY_NR(oids); i++)
		(void)daos_obj_close(ohs[i], NULL);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

static void
coordinators_die(void)
{
	if (psim_now() < crash_ns)
		return;
	crash_ns = DISASTER_NEVER;
	events_lose(COORDINATORS, DISASTER_NEVER);
	hosts.dead = COORDINATORS;
}

static void
vacant_tell(void)
{
	static struct access access;
	static uint32_t      version = 1;
	struct sim_engine   *away = &sim.engines[__builtin_ctz(LAST_HOST)];
	int                  rc;

	SIM_CHECK(hosts_client_run(pair_create, is_apart) == 0, "the container cannot be created");
	SIM_CHECK(hosts_client_run(pair_transact, &version) == 0, "a transaction fails in a healthy pool");
	version++;
	crash_ns = DISASTER_NEVER;
	hosts_set_watch(coordinators_die);
	SIM_CHECK(hosts_client_run(pair_transact, &version) != 0, "a transaction succeeds without its coordinator");
	access = (struct access){oids[1]};
	SIM_CHECK(hosts_client_run(value_access, &access) != 0, "no part is in doubt, so the story shows nothing");
	sim_engine_kill(away, false);
	hosts.back_ns[away->rank] = psim_now() + 30 * SIM_SEC;
	hosts_sleep(60 * SIM_SEC);
	rc = judge_ask_to_accept(&sim.engines[__builtin_ctz(SERVICE)]);
	SIM_CHECK(rc == 0, "the loss cannot be accepted: " DF_RC, DP_RC(rc));
	hosts_await(hosts_are_settled, SETTLE_NS_MAX, "the living hosts are in service after the loss was accepted");
	rc = hosts_client_run(value_access, &access);
	SIM_CHECK(rc == 0 && access.version == 1, "the transaction has failed, but a read gives version %u and " DF_RC,
		  access.version, DP_RC(rc));
}

/* ---- a rollback just after the exclusion of a host that only clients can reach ---- */

/** Rolls back as another process of a job does. Its copy of the handles has a pool map of its own. */
static int
peer_roll_back(daos_handle_t poh, daos_handle_t coh, daos_epoch_t epoch)
{
	static char   buf[1 << 16];
	d_iov_t       global = {.iov_buf = buf, .iov_buf_len = sizeof(buf)};
	daos_handle_t peer_poh, peer_coh;
	int           rc = daos_pool_local2global(poh, &global) ?: daos_pool_global2local(global, &peer_poh);

	rc = rc ?: daos_cont_local2global(coh, &global) ?: daos_cont_global2local(peer_poh, global, &peer_coh);
	rc = rc ?: daos_cont_rollback(peer_coh, epoch, NULL);
	return rc ?: daos_cont_close(peer_coh, NULL) ?: daos_pool_disconnect(peer_poh, NULL);
}

/** So large that the engine puts the bytes straight into the client's buffer. */
static char array[64 << 10];

/** Writes @text to the first @nr bytes. Without it, reads them into zeros, which the holes leave as they are. */
static int
array_access(daos_handle_t oh, char text, size_t nr)
{
	daos_recx_t recx = {0, nr};
	daos_iod_t  iod = {.iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iod.iod_name, "a", 1);
	d_iov_set(&iov, memset(array, text, nr), nr);
	return text != 0 ? daos_obj_update(oh, DAOS_TX_NONE, 0, &iod.iod_name, 1, &iod, &sgl, NULL)
			 : daos_obj_fetch(oh, DAOS_TX_NONE, 0, &iod.iod_name, 1, &iod, &sgl, NULL, NULL);
}

/** The client keeps its handles, and so its old pool map. */
static int
array_roll_back(daos_handle_t poh, void *arg)
{
	daos_handle_t coh, oh;
	daos_epoch_t  epoch;
	int           rc = daos_cont_open(poh, "pair", DAOS_COO_RW, &coh, NULL, NULL);

	rc = rc ?: daos_obj_open(coh, oids[1], DAOS_OO_RW, &oh, NULL) ?: array_access(oh, 'k', 1);
	rc = rc ?: daos_cont_create_snap(coh, &epoch, NULL, NULL) ?: array_access(oh, 'd', sizeof(array));
	SIM_CHECK(rc == 0, "an array cannot be written: " DF_RC, DP_RC(rc));
	hosts_refuse_peers(OLD_HOST); /* If its messages were only lost, the rollback would wait until its leases have ended. */
	rc = judge_ask_to_exclude(&sim.engines[__builtin_ctz(SERVICE)], OLD_HOST);
	rc = rc ?: peer_roll_back(poh, coh, epoch);
	SIM_CHECK(rc == 0, "the container cannot be rolled back without a host: " DF_RC, DP_RC(rc));
	rc = array_access(oh, 0, sizeof(array));
	(void)daos_obj_close(oh, NULL);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

static void
rollback_tell(void)
{
	int rc;

	SIM_CHECK(hosts_client_run(pair_create, is_placed) == 0, "the container cannot be created");
	pair_write(1);
	rc = hosts_client_run(array_roll_back, NULL);
	SIM_CHECK(rc == 0 && array[0] == 'k', "after the rollback, a read gives byte %#x and " DF_RC, array[0], DP_RC(rc));
	SIM_CHECK(memchr(array, 'd', sizeof(array)) == NULL, "a hole shows bytes that were rolled back");
	hosts_mend_links();
}

/* ---- old images with a destroyed container, which has corrupt blocks ---- */

static bool
last_host_is_rebuilt(void)
{
	return pool_map_find(sim_newest_map(), __builtin_ctz(LAST_HOST), 0)->status == PO_COMP_ST_DOWNOUT && hosts_are_settled();
}

/** Without @lacks_writes, nothing shows that the images are old, and the rebuild of another host meets the container. */
static void
revival_tell(bool lacks_writes)
{
	uint32_t old = lacks_writes ? OLD_HOST : hosts_from(3, 3);

	values_start();
	hosts.tolerance = 1;
	if (lacks_writes)
		rot_strike_with(UINT32_MAX); /* No corrupt block draws attention to the container. */
	else
		rot_strike_with(2);
	events_save_images_of(old);
	rot_judge(true);
	if (lacks_writes)
		values_probe(VALUES_PROBE_WRITE);
	hosts_sleep(QUIET_NS);
	hosts.troubled = true;
	events_rewind(old, psim_now() + SIM_SEC);
	hosts_sleep(30 * SIM_SEC);
	if (lacks_writes) {
		judge_health();
	} else { /* The container may stay, if the rebuild meets none of its corrupt blocks. */
		hosts_await(hosts_are_settled, SETTLE_NS_MAX, "the hosts with old images are in service");
		events_lose(LAST_HOST, DISASTER_NEVER);
		hosts.dead = LAST_HOST;
		hosts_await(last_host_is_rebuilt, SETTLE_NS_MAX, "the dead host is rebuilt");
	}
	values_stop();
}

void
stories_direct(struct sim_result *result)
{
	bool waits = sim.opts.scenario == SIM_SCENARIO_DROPPED || sim.opts.scenario == SIM_SCENARIO_VACANT;

	hosts_set_up(waits ? 300 : 5, DATA_BYTES);
	SIM_CHECK(hosts_service_engines() == SERVICE, "the story would take a replica from the service");
	if (sim.opts.scenario == SIM_SCENARIO_SIBLINGS)
		siblings_tell();
	else if (sim.opts.scenario == SIM_SCENARIO_DROPPED)
		dropped_tell();
	else if (sim.opts.scenario == SIM_SCENARIO_VACANT)
		vacant_tell();
	else if (sim.opts.scenario == SIM_SCENARIO_ROLLBACK)
		rollback_tell();
	else
		revival_tell(sim.opts.scenario == SIM_SCENARIO_REVIVAL);
}
