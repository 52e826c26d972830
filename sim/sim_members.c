/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The profile `members`: the control plane decides who is in the group with the rules of daos_server (server_members.h), and with
 * real probes between the engines. Each engine is a host. Half of the engines that end take their host with them, so that nobody
 * reports their end. Now and then a host gets a firewall: it reaches all others and gets their replies, but no request reaches it.
 *
 * Two checks apply. A healthy engine is never excluded or refused. A dead or firewalled one leaves the group within LEAVE_NS_MAX.
 * Unlike daos_server, this control plane tests a joining engine after it has been set up.
 */
#include "sim_members.h"

#include <daos_errno.h>
#include <string.h>
#include "cart/crt_swim.h"
#include "cart/crt_wire.h"
#include "control/server/members/server_members.h"
#include "mgmt/mgmt_probe.h"

#define LEAVE_NS_MAX (60 * SIM_SEC)
#define RECOVER_NS   (12 * SIM_SEC) /**< after a firewall, a ping may still wait behind a lost lookup of the address */
#define NO_FIREWALL  UINT32_MAX

struct host {
	uint32_t life;      /**< of the process that joined last */
	uint64_t harmed_ns; /**< since when the others could have found it dead; 0: it is healthy, or not in the group */
};

static struct {
	struct ms_member *members; /**< [engine_nr], by rank; NULL: another profile is in use */
	struct host      *hosts;
	uint32_t          firewalled; /**< a rank */
	uint32_t          lifted;     /**< the rank whose firewall ended last, at lifted_ns */
	uint64_t          lifted_ns;
	bool              is_request; /**< of the message whose fate is being decided */
	uint32_t          excluded_nr, refused_nr, unconfirmed_nr;
} control;

void
sim_members_init(void)
{
	control.members = psim_world_alloc(sim.opts.engine_nr * sizeof(*control.members));
	control.hosts = psim_world_alloc(sim.opts.engine_nr * sizeof(*control.hosts));
	control.firewalled = control.lifted = NO_FIREWALL;
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		control.members[i] = (struct ms_member){
			.rank = i, .state = MS_MEMBER_STOPPED, .addr = sim.engines[i].name, .ntgts = sim.opts.tgt_nr};
}

bool
sim_members_in_use(void)
{
	return control.members != NULL;
}

/* ---- the group ---- */

static bool
is_mapped(const struct ms_member *member)
{
	return member->state == MS_MEMBER_JOINING || member->state == MS_MEMBER_JOINED;
}

bool
sim_members_in_group(const struct sim_engine *se)
{
	struct ms_member *member;

	if (!sim_members_in_use())
		return se->eng != NULL;
	member = &control.members[se->rank];
	if (se->eng != NULL && se->life != control.hosts[se->rank].life) {
		control.hosts[se->rank] = (struct host){.life = se->life};
		member->state = MS_MEMBER_JOINING;
		member->incarnation++;
		crt_swim_confirm_deaths(dss_crt(se->eng));
	}
	return is_mapped(member);
}

bool
sim_members_end_is_silent(const struct sim_engine *se)
{
	struct ms_member *member;

	if (!sim_members_in_use())
		return false;
	member = &control.members[se->rank];
	if (member->state == MS_MEMBER_JOINED && psim_below(2) == 0)
		return true;
	if (is_mapped(member))
		member->state = MS_MEMBER_STOPPED;
	return false;
}

/** Is the engine running, and has its host had no firewall since @since_ns? */
static bool
is_healthy_since(uint32_t rank, uint64_t since_ns)
{
	return sim.engines[rank].state == SIM_ENGINE_UP && rank != control.firewalled &&
	       (rank != control.lifted || control.lifted_ns + RECOVER_NS < since_ns);
}

/** The engine ends, as it does when its server refuses it or when it learns of its exclusion. It is started again later. */
static void
member_remove(uint32_t rank, enum ms_member_state state)
{
	struct sim_engine *se = &sim.engines[rank];

	control.members[rank].state = state;
	if (se->state == SIM_ENGINE_UP)
		sim_engine_kill(se, false);
	else
		sim_group_changed();
}

/* ---- the firewall ---- */

void
sim_members_message_seen(void *arg, uint32_t from, uint32_t to, const void *data, size_t bytes)
{
	struct crt_hdr_wire hdr;

	if (!sim_members_in_use() || bytes < sizeof(hdr))
		return;
	memcpy(&hdr, data, sizeof(hdr));
	control.is_request = hdr.kind == CRT_MSG_REQUEST;
}

bool
sim_members_firewall_drops(uint32_t from, uint32_t to)
{
	bool is_request = control.is_request;

	control.is_request = false; /* a transfer of memory is not seen first */
	return is_request && control.firewalled != NO_FIREWALL && !sim.healing && from != to &&
	       to == sim.engines[control.firewalled].node;
}

/* ---- probes ---- */

struct probe_job {
	uint32_t                  rank, tag_nr, map_version;
	struct mgmt_probe_failure failure;
};

/** As the dRPC handler of a probe. -DER_NOREPLY: the other rank is silent. */
static int
probe_job(struct engine *eng, void *arg)
{
	struct probe_job *job = arg;
	int               rc;

	if (crt_group_version(dss_crt(eng)) < job->map_version)
		return -DER_GRPVER;
	rc = job->rank == crt_rank_self(dss_crt(eng)) ? 0 : mgmt_probe(eng, job->rank, job->tag_nr, &job->failure);
	return rc == -DER_UNREACH ? -DER_NOREPLY : rc;
}

/** @arg is the version of the group that the roster was taken from. */
static void
probe_run(void *arg, struct ms_probe *probe)
{
	struct probe_job job = {.rank = probe->to->rank};
	int              rc = -DER_UNREACH;

	if (probe->kind == MS_PROBE_PORTS) {
		job.tag_nr = ms_member_tag_nr(probe->to);
		job.map_version = *(uint32_t *)arg;
	}
	if (control.members[probe->from->rank].incarnation == probe->from->incarnation)
		rc = sim_engine_do(&sim.engines[probe->from->rank], probe_job, &job);
	probe->tag = job.failure.tag;
	if (rc == -DER_NOREPLY)
		probe->reach = job.failure.large ? MS_REACH_SMALL_ONLY : MS_REACH_NO;
	else
		probe->reach = rc == 0 ? MS_REACH_YES : MS_REACH_UNKNOWN;
}

/** The members at one moment, because they change while probes are under way. Rank 0 is on the leader's host. */
struct snapshot {
	struct ms_roster roster;
	uint32_t         map_version;
	struct ms_member members[];
};

static struct snapshot *
snapshot_take(void)
{
	size_t           bytes = sim.opts.engine_nr * sizeof(struct ms_member);
	struct snapshot *s = psim_world_alloc(sizeof(*s) + bytes);

	memcpy(s->members, control.members, bytes);
	s->map_version = sim.map_version;
	s->roster = (struct ms_roster){.members = s->members,
				       .nr = sim.opts.engine_nr,
				       .leader_host = s->members[0].addr,
				       .probe = probe_run,
				       .arg = &s->map_version};
	return s;
}

/* ---- what the server of each engine does ---- */

static void
joiner_test(uint32_t rank)
{
	uint64_t         begin_ns = psim_now();
	struct snapshot *s = snapshot_take();
	struct ms_probe  failure;
	enum ms_links    verdict;

	psim_sleep_ns(SIM_SEC / 2); /* daos_server waits until the others have the group */
	verdict = ms_links_judge(&s->roster, &s->members[rank], &failure);
	if (control.members[rank].incarnation != s->members[rank].incarnation || control.members[rank].state != MS_MEMBER_JOINING) {
		sim_log("rank %u has ended during its test", rank);
	} else if (verdict == MS_LINKS_BROKEN && !sim.healing) {
		/* Of two hosts, the one that joins is refused, whichever has the firewall. */
		SIM_CHECK(!is_healthy_since(rank, begin_ns) || (sim.opts.engine_nr == 2 && !is_healthy_since(1 - rank, begin_ns)),
			  "rank %u is healthy, and is refused", rank);
		sim_log("rank %u is refused: rank %u does not reach rank %u", rank, failure.from->rank, failure.to->rank);
		control.refused_nr++;
		member_remove(rank, MS_MEMBER_STOPPED);
	} else {
		control.members[rank].state = MS_MEMBER_JOINED;
	}
	psim_world_free(s);
}

static void
death_report(uint32_t by, uint32_t rank)
{
	uint64_t         begin_ns = psim_now();
	struct snapshot *s = snapshot_take();
	struct ms_report report = {.rank = rank, .by = by, .incarnation = s->members[rank].incarnation};
	struct ms_roster now = {.members = control.members, .nr = sim.opts.engine_nr};
	uint32_t         witness;
	enum ms_death    verdict = ms_death_judge(&s->roster, &report, &witness);

	psim_world_free(s);
	control.unconfirmed_nr += verdict == MS_DEATH_UNCONFIRMED;
	if (verdict != MS_DEATH_CONFIRMED || ms_death_screen(&now, &report) != MS_DEATH_CONFIRMED || sim.healing)
		return;
	SIM_CHECK(!is_healthy_since(rank, begin_ns), "rank %u is healthy, and is excluded on the word of rank %u", rank, witness);
	sim_log("rank %u is excluded: rank %u has reported it, and rank %u has confirmed that", rank, by, witness);
	control.excluded_nr++;
	member_remove(rank, MS_MEMBER_EXCLUDED);
}

/** Sets arg[rank] for each rank that SWIM takes for dead. As in engine_swim.c, an engine that misses most ranks accuses nobody. */
static int
dead_ranks_ult(void *arg)
{
	bool       *dead = arg;
	struct crt *crt = dss_crt(dss_engine());
	uint32_t    dead_nr = 0;

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		dead[i] = crt_swim_status(crt, i) == SWIM_DEAD;
		dead_nr += dead[i];
	}
	return 2 * dead_nr <= crt_group_size(crt) ? 0 : -DER_UNREACH;
}

static int
dead_ranks_job(struct engine *eng, void *arg)
{
	return dss_ult_execute(eng, DSS_TAG_MON, dead_ranks_ult, arg);
}

static void
server_thread(void *arg)
{
	struct sim_engine *se = arg;
	bool              *dead = psim_world_alloc(sim.opts.engine_nr * sizeof(*dead));

	while (!sim.healing) {
		if (se->state == SIM_ENGINE_UP && control.members[se->rank].state == MS_MEMBER_JOINING)
			joiner_test(se->rank);
		if (sim_engine_do(se, dead_ranks_job, dead) == 0)
			for (uint32_t rank = 0; rank < sim.opts.engine_nr; rank++)
				if (dead[rank])
					death_report(se->rank, rank);
		psim_sleep_ns(SIM_SEC / 4);
	}
	psim_world_free(dead);
}

/* ---- the course of a run ---- */

/** The time of a dead rank runs only while most ranks are healthy, because a minority reports nobody. */
static void
check_departures(void)
{
	uint32_t healthy_nr = 0;

	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		healthy_nr += control.members[i].state == MS_MEMBER_JOINED && is_healthy_since(i, psim_now());
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++) {
		struct host *host = &control.hosts[i];

		if (!is_mapped(&control.members[i]) || (sim.engines[i].state == SIM_ENGINE_UP && i != control.firewalled) ||
		    2 * healthy_nr < sim.member_nr)
			host->harmed_ns = 0;
		else if (host->harmed_ns == 0)
			host->harmed_ns = psim_now();
		else
			SIM_CHECK(psim_now() - host->harmed_ns < LEAVE_NS_MAX, "rank %u is out of reach, and stays in the group",
				  i);
	}
}

static void
watch_for(uint64_t ns)
{
	for (uint64_t until = psim_now() + ns; psim_now() < until && !sim.healing; psim_sleep_ns(SIM_SEC))
		check_departures();
}

static void
firewall_thread(void *arg)
{
	while (!sim.healing) {
		watch_for(psim_between(RECOVER_NS, 40 * SIM_SEC));
		if (sim.healing)
			break;
		control.firewalled = psim_below(sim.opts.engine_nr);
		sim_log("fault: a firewall on the host of rank %u", control.firewalled);
		sim.fault_nr++;
		watch_for(psim_between(20 * SIM_SEC, 70 * SIM_SEC));
		control.lifted = control.firewalled;
		control.lifted_ns = psim_now();
		control.firewalled = NO_FIREWALL;
		sim_log("the firewall is lifted");
	}
	sim_log("%u ranks were excluded and %u refused; %u reports were not confirmed", control.excluded_nr, control.refused_nr,
		control.unconfirmed_nr);
}

void
sim_members_start(void)
{
	if (!sim_members_in_use())
		return;
	for (uint32_t i = 0; i < sim.opts.engine_nr; i++)
		psim_node_thread(psim_node_self(), "server", server_thread, &sim.engines[i]);
	psim_node_thread(psim_node_self(), "firewall", firewall_thread, NULL);
}
