/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the system owes after the events of an episode. The census and the record of the faults decide that; the system's own
 * reports are only compared with them. Each check is a function that returns a complaint, or NULL. The system has some minutes
 * to remove the complaint.
 */
#include "sim_disaster.h"

#include <daos_errno.h>
#include <stdarg.h>
#include <string.h>
#include "placement/pool_history.h"
#include "pool/pool_internal.h"

#define PATIENCE_NS   (240 * SIM_SEC) /**< in addition to DAOS_REBUILD_AFTER */
#define RETRY_NS      (3 * SIM_SEC)
#define STEADY_NS     (8 * SIM_SEC) /**< a map that has not changed for so long is the system's last word */
#define SVC_TIMEOUT_S 60

static const char *const verdict_names[] = {
	[POOL_DATA_SERVED] = "served", [POOL_DATA_WAITING] = "waiting", [POOL_DATA_LOST] = "lost"};

/** The value that the last complaint is about, or NULL. */
static const struct value *culprit;
/** A loss that was accepted in this episode has left stripes without enough cells. */
static bool has_lost_cells;

__attribute__((format(printf, 2, 3))) static const char *
complain(const struct value *value, const char *fmt, ...)
{
	static char text[256];
	int         len = value == NULL ? 0 : snprintf(text, sizeof(text), "%s: ", values_name(value));
	va_list     ap;

	va_start(ap, fmt);
	vsnprintf(text + len, sizeof(text) - len, fmt, ap);
	va_end(ap);
	culprit = value;
	return text;
}

static void
insist_on(const char *(*check)(void))
{
	uint64_t    begin_ns = psim_now();
	const char *complaint;

	for (uint64_t pause_ns = SIM_SEC / 2; (complaint = check()) != NULL; pause_ns = MIN_OF(2 * pause_ns, RETRY_NS)) {
		if (psim_now() > begin_ns + PATIENCE_NS + hosts.rebuild_after_ns) {
			if (culprit != NULL)
				census_print(culprit);
			sim_fail("%s, for %lu s now", complaint, (unsigned long)((psim_now() - begin_ns) / SIM_SEC));
		}
		hosts_sleep(pause_ns);
	}
}

/* ---- the truth ---- */

/** Returns whether no more hosts are absent, destroyed or behind than every value survives. */
static bool
is_within_tolerance(void)
{
	uint32_t absent = hosts_living() & ~hosts_running();

	return hosts_count(hosts.destroyed | hosts.missed | absent | hosts.partial) <= hosts.tolerance;
}

/** Returns whether the value is a prepared part of a transaction, whose outcome only hosts that are away or behind may know. */
static bool
is_in_doubt(const struct value *value)
{
	for (uint32_t version = value->doubts_from; version <= value->issued && census_is_prepared(value); version++) {
		const struct value *partner = &values[value->partners[version].value];

		if (value->partners[version].version != 0 && partner->probe_rc != 0 &&
		    !census_has(partner, hosts_running() & ~hosts.missed))
			return true;
	}
	return false;
}

/** Returns whether running hosts have the value and the outcome of its transaction, and nothing was written without them. */
static bool
must_be_readable(const struct value *value)
{
	return is_within_tolerance() || (census_has(value, hosts_running() & ~hosts.missed) && !is_in_doubt(value));
}

/** Returns the best verdict that is true, and the value that causes it. A host that is absent might still have any value. */
static enum pool_verdict
true_verdict(const struct value **ret_value)
{
	bool              all_run = (hosts_running() & ~hosts.partial) == hosts_living() && (hosts.destroyed & hosts.dead) == 0;
	enum pool_verdict verdict = POOL_DATA_SERVED;

	for (const struct value *value = values; value < values + VALUE_NR; value++) {
		if (census_may_have(value, hosts_running()))
			continue;
		*ret_value = value;
		verdict = all_run ? POOL_DATA_LOST : POOL_DATA_WAITING;
	}
	return verdict;
}

/* ---- the system's reports ---- */

static int
status_query(daos_handle_t poh, void *ret_status)
{
	daos_prop_t  *prop;
	daos_handle_t coh;
	int           rc = daos_cont_open(poh, "values", DAOS_COO_RO | DAOS_COO_FORCE, &coh, NULL, NULL);

	if (rc != 0)
		return rc;
	prop = daos_prop_alloc(1);
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_STATUS;
	rc = daos_cont_query(coh, NULL, prop, NULL);
	if (rc == 0) {
		struct daos_co_status status;

		daos_prop_val_2_co_status(prop->dpp_entries[0].dpe_val, &status);
		*(int *)ret_status = status.dcs_status;
	}
	daos_prop_free(prop);
	(void)daos_cont_close(coh, NULL);
	return rc;
}

/** Returns the status that a new client sees, or an error. */
static int
container_status(void)
{
	int status = 0, rc = hosts_client_run(status_query, &status);

	return rc != 0 ? rc : status;
}

static enum pool_verdict
reported_verdict(void)
{
	return sim_newest_map() == NULL ? POOL_DATA_WAITING : pool_map_verdict(sim_newest_map(), sim.opts.redun_fac);
}

/* ---- checks ---- */

static const char *
check_reads(void)
{
	census_take();
	values_probe(VALUES_PROBE_READ);
	for (const struct value *value = values; value < values + VALUE_NR; value++)
		if (value->probe_rc != 0 && must_be_readable(value))
			return complain(value, "running hosts have it and have missed no write, but reads fail with " DF_RC,
					DP_RC(value->probe_rc));
	return NULL;
}

static const char *
check_writes(void)
{
	values_probe(VALUES_PROBE_WRITE);
	for (const struct value *value = values; value < values + VALUE_NR; value++)
		if (value->probe_rc != 0)
			return complain(value, "enough hosts run, but writes fail with " DF_RC, DP_RC(value->probe_rc));
	return NULL;
}

static const char *
check_health_is_not_overstated(void)
{
	const struct value *value = NULL;
	enum pool_verdict   truth, reported;
	int                 status;

	census_take();
	truth = true_verdict(&value);
	if (truth == POOL_DATA_SERVED)
		return NULL;
	reported = reported_verdict();
	if (reported < truth)
		return complain(value, "it is %s, but the pool reports its data as %s", verdict_names[truth],
				verdict_names[reported]);
	status = container_status();
	if (status != DAOS_PROP_CO_UNCLEAN)
		return complain(value, "it is %s, but the container's status is not UNCLEAN (%d)", verdict_names[truth], status);
	return NULL;
}

static const char *
check_health_is_good(void)
{
	enum pool_verdict reported = reported_verdict();
	int               status;

	if (reported != POOL_DATA_SERVED)
		return complain(NULL, "all is well, but the pool reports its data as %s", verdict_names[reported]);
	status = container_status();
	return status == DAOS_PROP_CO_HEALTHY ? NULL : complain(NULL, "all is well, but the container is not HEALTHY (%d)", status);
}

/**
 * Each value that can be read gets all its copies, if there are enough hosts for them. An erasure-coded group is rebuilt as a
 * whole, so its small values may have to wait while the pool reports that cells are missing.
 */
static bool
must_be_redundant(const struct value *value)
{
	bool is_beside_cells = value->data_nr == 0 && value->width > sim.opts.redun_fac + 1;

	if (value->probe_rc != 0 || values_may_be_absent(value) || hosts_count(hosts_living()) < value->width)
		return false;
	return !is_beside_cells || reported_verdict() == POOL_DATA_SERVED;
}

static const char *
check_redundancy(void)
{
	census_take();
	for (const struct value *value = values; value < values + VALUE_NR; value++)
		if (must_be_redundant(value) && !census_is_redundant(value))
			return complain(value, "%u hosts run, but its redundancy is not restored", hosts_count(hosts_living()));
	return NULL;
}

static const char *
check_map_is_steady(void)
{
	uint32_t version = sim_newest_map() == NULL ? 0 : pool_map_version(sim_newest_map());

	hosts_sleep(STEADY_NS);
	if (sim_newest_map() == NULL)
		return complain(NULL, "no engine has the pool's map");
	return pool_map_version(sim_newest_map()) == version ? NULL : complain(NULL, "the pool's map keeps changing");
}

static const char *
check_settled(void)
{
	if (hosts_are_settled())
		return NULL;
	return complain(NULL, "the engines %x live, but the engines %x are in service, or data is still being copied",
			hosts_living(), hosts_in_service());
}

static const char *
check_working_disks_serve(void)
{
	FOR_EACH_ENGINE(se, hosts.partial & hosts_running() & ~hosts.drained) {
		for (uint32_t t = 0; t < sim.opts.tgt_nr; t++) {
			const struct pool_target *tgt =
				sim_newest_map() == NULL ? NULL : pool_map_find(sim_newest_map(), se->rank, t);
			bool has_disk = (hosts.absent_tgts[se->rank] >> t & 1) == 0;

			if (tgt == NULL || (tgt->status & (has_disk ? PO_COMP_ST_UPIN : PO_ST_FAILED)) == 0)
				return complain(NULL, "target %u of %s %s", t, se->name,
						has_disk ? "has its disk, but does not serve"
							 : "lacks its disk, but is not excluded");
		}
	}
	return NULL;
}

/** A value that cannot be read must show in the pool's health, so that the administrator can act. */
static const char *
check_failures_are_reported(void)
{
	const char *complaint = check_reads();

	for (const struct value *value = values; value < values + VALUE_NR && complaint == NULL; value++) {
		if (value->probe_rc == 0)
			continue;
		if (reported_verdict() < (value->probe_rc == -DER_DATA_LOSS ? POOL_DATA_LOST : POOL_DATA_WAITING))
			return complain(value, "reads fail with " DF_RC ", but the pool reports its data as %s",
					DP_RC(value->probe_rc), verdict_names[reported_verdict()]);
		if (value->probe_rc != -DER_DATA_LOSS && (hosts.destroyed & hosts.dead) == 0)
			return complain(value, "no host is absent, but reads fail with " DF_RC, DP_RC(value->probe_rc));
	}
	return complaint;
}

/* ---- the administrator ---- */

struct command {
	enum pool_map_change change;
	uint32_t             engines;
};

MAY_YIELD static int
command_ult(void *arg)
{
	const struct command     *command = arg;
	d_rank_t                  named[DISASTER_ENGINE_MAX];
	d_rank_list_t             svc = {.rl_ranks = sim.pools[0].svc_ranks, .rl_nr = sim.pools[0].svc_nr};
	d_rank_list_t             ranks = {.rl_ranks = named};
	struct pool_map_change_in in = {.change = command->change, .ranks = &ranks};
	crt_rpc_t                *rpc;
	int                       rc;

	FOR_EACH_ENGINE(se, command->engines)
		named[ranks.rl_nr++] = se->rank;
	uuid_copy(in.pool.b, sim.pools[0].uuid);
	rc = ds_pool_svc_call(&svc, POOL_OPC(POOL_MAP_CHANGE), &in, sizeof(in), SVC_TIMEOUT_S, &rpc);
	if (rc == 0)
		crt_req_decref(rpc);
	return rc;
}

static int
command_job(struct engine *eng, void *command)
{
	return dss_ult_execute(eng, DSS_TAG_SYS, command_ult, command);
}

static int
command_run(enum pool_map_change change, uint32_t engines)
{
	return sim_engine_do(&sim.engines[__builtin_ctz(hosts_running())], command_job, &(struct command){change, engines});
}

int
judge_ask_to_accept(struct sim_engine *se)
{
	return sim_engine_do(se, command_job, &(struct command){POOL_MAP_ACCEPT_LOSS, hosts.dead});
}

int
judge_ask_to_exclude(struct sim_engine *se, uint32_t engines)
{
	return sim_engine_do(se, command_job, &(struct command){POOL_MAP_EXCLUDE, engines});
}

/** The pool may refuse the drain, or have no service. */
void
judge_ask_to_drain(void)
{
	uint32_t engines = hosts_engines_of(psim_below(sim.opts.host_nr));
	int      rc;

	if ((engines & ~hosts_running()) != 0 || !hosts_have_quorum(hosts_running()))
		return;
	census_take();
	hosts.drained = engines;
	rc = command_run(POOL_MAP_DRAIN, engines);
	sim_log("event: drain, engines %x: %d", engines, rc);
}

static const char *
check_drained_are_taken_back(void)
{
	int rc = (hosts.drained & hosts_living()) == 0 ? 0 : command_run(POOL_MAP_REINTEGRATE, hosts.drained);

	return rc == 0 ? NULL : complain(NULL, "the drained host cannot be reintegrated: " DF_RC, DP_RC(rc));
}

static const char *
check_loss_is_accepted(void)
{
	int rc = judge_ask_to_accept(&sim.engines[__builtin_ctz(hosts_running())]);

	return rc == 0 ? NULL : complain(NULL, "the loss cannot be accepted: " DF_RC, DP_RC(rc));
}

static const char *
check_owner_accepts(void)
{
	int rc = hosts_client_run(values_accept_loss, NULL);

	return rc == 0 ? NULL : complain(NULL, "the container cannot accept the loss: " DF_RC, DP_RC(rc));
}

/**
 * The administrator accepts the loss, and gives up the dead hosts. Values that could be read must keep their versions. So must
 * those that a running target still has, unless an older image of a disk makes it unclear which member is the newest.
 */
static void
loss_accept(void)
{
	uint32_t nr = 0;

	census_take();
	for (struct value *value = values; value < values + VALUE_NR; value++) {
		value->lacks_cells = value->data_nr != 0 && !census_has_newest(value, hosts_running());
		has_lost_cells |= value->lacks_cells;
		if (value->probe_rc == 0 || (hosts.rewound == 0 && value->data_nr == 0 && census_has(value, hosts_running())))
			continue;
		values_give_up_past(value); /* The new place of a cancelled migration may have only the newest version. */
		if (hosts.rewound == 0 && value->data_nr == 0 && census_has_anywhere(value, hosts_running()))
			continue;
		values_give_up(value);
		nr++;
	}
	sim_log("the administrator accepts the loss of %u values", nr);
	insist_on(check_loss_is_accepted);
	insist_on(check_owner_accepts);
}

/* ---- for the director ---- */

void
judge_outage(void)
{
	if (!hosts_keep_service(hosts_running() & ~hosts.partial))
		return;
	sim_log("judging the outage: engines %x run", hosts_running());
	insist_on(check_reads);
	if (!hosts.full)
		insist_on(check_working_disks_serve);
	if (is_within_tolerance() && values_are_written() && !hosts.full)
		insist_on(check_writes);
	insist_on(check_health_is_not_overstated);
}

static bool
living_hosts_run(void)
{
	return hosts_running() == hosts_living();
}

/** The known defect `doubted-transaction-blocks-a-rebuild`. Its way around is to accept the loss before the rebuild has ended. */
static bool
transaction_may_block_rebuild(void)
{
	for (const struct value *value = values; value < values + VALUE_NR; value++)
		if (is_in_doubt(value))
			return true;
	return false;
}

void
judge_recovery(void)
{
	hosts_await(living_hosts_run, PATIENCE_NS, "the engines boot");
	values_set_load(VALUES_IDLE, 0);
	insist_on(check_drained_are_taken_back);
	hosts.drained = 0;
	sim_log("judging the recovery: engines %x run", hosts_running());
	if (is_within_tolerance())
		return;
	insist_on(check_health_is_not_overstated);
	insist_on(check_map_is_steady);
	insist_on(check_failures_are_reported);
	if (!sim.opts.avoids_defects || !transaction_may_block_rebuild())
		insist_on(check_redundancy);
	if (reported_verdict() == POOL_DATA_SERVED)
		return;
	if (hosts.destroyed != 0)
		loss_accept();
}

void
judge_health(void)
{
	insist_on(check_settled);
	insist_on(check_health_is_good);
	rot_judge(hosts.destroyed != 0 && !is_within_tolerance());
	hosts.destroyed = hosts.missed = hosts.rewound = 0;
	insist_on(check_reads);
	insist_on(check_redundancy);
	sim_equal_verify(hosts_are_settled);
	insist_on(check_writes);
	if (has_lost_cells) /* they are overwritten now, so no stripe is exempt any more */
		sim_equal_verify(hosts_are_settled);
	has_lost_cells = false;
	hosts.troubled = hosts.has_hung = hosts.full = false;
	values_forget_doubts();
}
