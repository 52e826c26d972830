/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules about the next failure: what a pool should survive, and the commands that restore that. */
#include <string.h>

#include "control/server/status/status_verdict.h"

#define LIST_BYTES      2048
#define QUORUM_LOSS_MAX 2u /* the system database has at most five replicas */

/** An item that does not fit is left out whole. The next report names it. */
static void
list_add(char *list, const char *item)
{
	size_t len = strlen(list);

	if (len + strlen(item) + 2 <= LIST_BYTES)
		snprintf(list + len, LIST_BYTES - len, "%s%s", len > 0 ? "," : "", item);
}

static void
list_add_rank(char *list, uint32_t rank)
{
	char text[16];

	snprintf(text, sizeof(text), "%u", rank);
	list_add(list, text);
}

/** Servers that differ only in their ports fail together, and no command changes that. */
static bool
is_one_machine(const struct status_facts *f)
{
	const char *first = f->hosts[0].addr, *port = strrchr(first, ':');
	size_t      len = port != NULL ? (size_t)(port - first) : strlen(first);

	for (size_t i = 1; i < f->host_nr; i++)
		if (strncmp(f->hosts[i].addr, first, len + 1) != 0)
			return false;
	return true;
}

/** The losses that the service and the database should survive: rd_fac, if the pool has the hosts for such a quorum. */
static uint32_t
quorum_goal(const struct status_pool *pool)
{
	uint32_t possible = pool->domain_nr > 2 * QUORUM_LOSS_MAX ? QUORUM_LOSS_MAX : 1;

	return MIN_OF(pool->redun_fac, possible);
}

static bool
lacks_hosts(const struct status_pool *pool)
{
	return pool->redundancy == STATUS_REDUNDANCY_REDUCED ||
	       (pool->redun_fac > 0 && pool->domain_nr <= MAX_OF(pool->redun_fac, 2u));
}

static bool
engine_is_sound(const struct status_facts *f, const struct status_engine *eng)
{
	for (size_t i = 0; i < f->disk_nr; i++)
		if (f->disks[i].engine == eng && f->disks[i].fault != BIO_FAULT_NONE)
			return false;
	for (size_t i = 0; i < f->link_nr; i++)
		if (f->links[i].to == eng)
			return false;
	return engine_serves(f, eng);
}

/** Would @eng give @pool another host? */
static bool
is_spare(const struct status_facts *f, const struct status_pool *pool, const struct status_engine *eng)
{
	for (const struct status_engine *other = f->engines; other < f->engines + f->engine_nr; other++)
		if (other->host == eng->host && other->process != STATUS_PROCESS_ABSENT && ms_ranks_have(pool->ranks, other->rank))
			return false;
	return engine_is_sound(f, eng);
}

/** Fills @list with the ranks of as many spare hosts as the pool needs. */
static bool
find_extension(const struct status_facts *f, const struct status_pool *pool, char *list)
{
	uint32_t goal = MAX_OF(pool->redun_fac + 1, 3u), missing_nr = goal > pool->domain_nr ? goal - pool->domain_nr : 1;

	list[0] = '\0';
	for (size_t i = 0; i < f->host_nr && lacks_hosts(pool) && missing_nr > 0; i++) {
		size_t len = strlen(list);

		for (const struct status_engine *eng = f->engines; eng < f->engines + f->engine_nr; eng++)
			if (eng->host == &f->hosts[i] && is_spare(f, pool, eng) && eng->target_nr >= pool->rank_target_nr)
				list_add_rank(list, eng->rank);
		missing_nr -= strlen(list) > len;
	}
	return list[0] != '\0';
}

bool
status_advise_ranks(struct verdict *v, const struct status_pool *pool)
{
	const struct status_facts *f = v->facts;
	char                       barred[LIST_BYTES] = "", unused[LIST_BYTES] = "", spare[LIST_BYTES];

	for (const struct status_engine *eng = f->engines; eng < f->engines + f->engine_nr; eng++) {
		if (eng->member == MS_MEMBER_BARRED && ms_ranks_have(pool->ranks, eng->rank) &&
		    eng->process != STATUS_PROCESS_UNKNOWN && eng->process != STATUS_PROCESS_ABSENT)
			list_add_rank(barred, eng->rank);
		else if (ms_ranks_have(pool->disabled, eng->rank) && engine_is_sound(f, eng))
			list_add_rank(unused, eng->rank);
		else if (lacks_hosts(pool) && eng->target_nr < pool->rank_target_nr && is_spare(f, pool, eng))
			add_advice(v, "The pool cannot use rank %u, because it needs %u targets on each rank, and that one has %u.",
				   eng->rank, pool->rank_target_nr, eng->target_nr);
	}
	if (barred[0] != '\0')
		add_advice(v, "To end the exclusion, run `dmg system clear-exclude --ranks %s` and `dmg system start --ranks %s`.",
			   barred, barred);
	if (unused[0] != '\0')
		add_advice(v, "To use all its running ranks again, run `dmg pool reintegrate %s --ranks %s`.", pool->label, unused);
	if (find_extension(f, pool, spare))
		add_advice(v, "To give it more hosts, run `dmg pool extend %s --ranks %s`.", pool->label, spare);
	if (barred[0] != '\0' || unused[0] != '\0' || spare[0] != '\0')
		return true;
	if (pool->rebuild_waits && lacks_hosts(pool))
		add_advice(v, "If its missing hosts will not return, add one, and run `dmg pool extend %s --ranks NEW_RANKS`.",
			   pool->label);
	return false;
}

/** Returns false after it has said why @pool needs @rank to stay a member. */
static bool
pool_releases(struct verdict *v, const struct status_pool *pool, uint32_t rank)
{
	char spare[LIST_BYTES];

	if (!ms_ranks_have(pool->ranks, rank))
		return true;
	if (pool->reply != STATUS_REPLIED || pool->data != STATUS_DATA_AVAILABLE || !ms_ranks_have(pool->disabled, rank))
		add_advice(v, "Keep the disks of rank %u: they may have the last copy of some data of pool %s.", rank, pool->label);
	else if (find_extension(v->facts, pool, spare))
		add_advice(v, "If rank %u will not return, first run `dmg pool extend %s --ranks %s`.", rank, pool->label, spare);
	else
		return true;
	return false;
}

void
status_advise_removal(struct verdict *v, const struct status_host *host, const struct status_engine *eng)
{
	const struct status_facts *f = v->facts;
	char                       ranks[LIST_BYTES] = "";

	for (const struct status_engine *each = f->engines; each < f->engines + f->engine_nr; each++) {
		/* The engine of a host that only this server cannot reach still serves. */
		if (eng != NULL ? each != eng : each->host != host || each->member == MS_MEMBER_JOINED)
			continue;
		for (size_t i = 0; i < f->pool_nr; i++)
			if (!pool_releases(v, &f->pools[i], each->rank))
				return;
		list_add_rank(ranks, each->rank);
	}
	if (ranks[0] != '\0')
		add_advice(v, "If it is lost permanently, run `dmg system remove --ranks %s --force`.", ranks);
	if (ranks[0] != '\0' && eng == NULL && strchr(ranks, ',') == NULL)
		add_advice(v, "Or let a new host take its place: run `daos_server join TOKEN --storage DISKS --replace %s` there.",
			   ranks);
}

static bool
host_serves(const struct status_facts *f, const struct status_host *host)
{
	for (size_t i = 0; i < f->engine_nr; i++)
		if (f->engines[i].host == host && engine_serves(f, &f->engines[i]))
			return true;
	return false;
}

/** The present replicas come first, so that the database moves as little as possible. */
static void
advise_database(struct verdict *v, uint32_t wanted_nr)
{
	const struct status_facts *f = v->facts;
	char                       hosts[LIST_BYTES] = "";
	uint32_t                   nr = 0;

	for (size_t i = 0; i < 2 * f->host_nr && nr < wanted_nr; i++) {
		const struct status_host *host = &f->hosts[i % f->host_nr];

		if (host->is_replica == (i < f->host_nr) && host_serves(f, host)) {
			list_add(hosts, host->addr);
			nr++;
		}
	}
	if (nr == wanted_nr)
		add_advice(v, "To keep the system database on %u running hosts, run `dmg system set-replicas %s`.", nr, hosts);
	else
		add_advice(v, "The system database needs %u running hosts, and has %u. Start or add the others.", wanted_nr, nr);
}

void
status_check_risk(struct verdict *v, const struct status_pool *pool)
{
	const struct status_survival *survives = &pool->survives;
	uint32_t                      goal = quorum_goal(pool);

	if (survives->text == NULL || is_one_machine(v->facts) || (survives->now >= goal && survives->data >= pool->redun_fac))
		return;
	add_problem(v, WARNING, "pool_at_risk", json_string(pool->label),
		    "Pool %s is less safe than rd_fac:%u promises. It survives %s.", pool->label, pool->redun_fac, survives->text);
	if ((survives->data < pool->redun_fac || survives->service < goal) && !status_advise_ranks(v, pool)) {
		if (lacks_hosts(pool) || survives->data < pool->redun_fac)
			add_advice(v, "Start its hosts, or add one and run `dmg pool extend %s --ranks NEW_RANKS`.", pool->label);
		else
			add_advice(v,
				   "If that lasts over a minute, and its svc_rf is below %u, run `dmg pool set-prop %s svc_rf:%u`.",
				   goal, pool->label, goal);
	}
	if (survives->database < goal)
		advise_database(v, 2 * goal + 1);
}
