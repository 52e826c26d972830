/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The rules of membership: which engine may join, and which rank is dead. docs/internals/membership.md explains them.
 *
 * This module only decides. It has no state, clock or socket, and learns about the network through a function of its caller.
 * daos_server (server_witness.c) and the simulation (sim/sim_members.c) both call it.
 */
#pragma once

#include "control/server/sysdb/ms_db.h"

enum ms_probe_kind {
	MS_PROBE_PING,  /**< one small message */
	MS_PROBE_PORTS, /**< a small message to each port, and a large one */
};
enum ms_reach {
	MS_REACH_YES,
	MS_REACH_NO,
	MS_REACH_SMALL_ONLY, /**< only of MS_PROBE_PORTS */
	MS_REACH_UNKNOWN,    /**< the engine that was to send did not report back, or is of an earlier release */
};
struct ms_probe {
	const struct ms_member *from, *to;
	enum ms_probe_kind      kind;
	enum ms_reach           reach; /**< the result, with the next member */
	uint32_t                tag;   /**< the context of @to that did not answer */
};

struct ms_roster {
	const struct ms_member *members;
	uint32_t                nr;
	const char             *leader_host; /**< leads the management service */
	/** Has engine probe->from send to probe->to over the fabric, and fills in the result. It may block. */
	void (*probe)(void *arg, struct ms_probe *probe);
	void *arg;
};
/** NULL: the system has no such rank. */
const struct ms_member *ms_roster_find(const struct ms_roster *roster, uint32_t rank);

/* ---- deaths ---- */

struct ms_report {
	uint32_t rank, by;       /**< rank @by says that @rank does not answer */
	uint64_t incarnation;    /**< of @rank, as SWIM knows it; 0: not known */
	uint64_t by_incarnation; /**< 0: not known */
};
enum ms_death {
	MS_DEATH_CONFIRMED,
	MS_DEATH_UNCONFIRMED,  /**< the rank stays; the reporter may report it again */
	MS_DEATH_OUTDATED,     /**< the process that the report is about is not in service any more */
	MS_DEATH_REPORTER_OUT, /**< the reporter is not a member any more, and has to join again */
};
/** Judges a report without any probe. MS_DEATH_CONFIRMED here means only that nothing speaks against it. */
enum ms_death ms_death_screen(const struct ms_roster *roster, const struct ms_report *report);
/** @ret_witness is the rank whose probe has decided, or report->by. */
enum ms_death ms_death_judge(const struct ms_roster *roster, const struct ms_report *report, uint32_t *ret_witness);

/** Does @member, which was found dead and has stayed, answer again? MS_REACH_UNKNOWN: no witness takes part. */
enum ms_reach ms_return_judge(const struct ms_roster *roster, const struct ms_member *member);

/* ---- joins ---- */

struct ms_applicant {
	const char *addr;
	uint32_t    idx;
	bool        has_rank;  /**< it has been a member of some system */
	bool        replaces;  /**< it was formatted with --replace */
	bool        twin_runs; /**< the process that joined last with its storage is still running; see ms_join_has_moved() */

	/** From `daos_server join --replace`: the storage of the lost member, or NULL, and its last process at that time. */
	const char *claimed_uuid;
	uint64_t    claimed_incarnation;
};
enum ms_join {
	MS_JOIN_RETURNS,   /**< it keeps its rank */
	MS_JOIN_NEW,       /**< it gets a new rank */
	MS_JOIN_REPLACES,  /**< it takes the rank of its predecessor */
	MS_JOIN_BARRED,    /**< refused, as are the next three */
	MS_JOIN_NO_RANK,   /**< it asks for the rank of a predecessor, and has none */
	MS_JOIN_FOREIGN,   /**< it has a rank from another system */
	MS_JOIN_DUPLICATE, /**< it is a copy of a member that runs elsewhere */
};
/** Does the applicant come from another place than @known had? Then the caller has to find out whether a twin runs. */
bool         ms_join_has_moved(const struct ms_member *known, const struct ms_applicant *applicant);
/** @known has the applicant's storage, and @predecessor ran in the applicant's place last. Either may be NULL. */
enum ms_join ms_join_judge(const struct ms_member *known, const struct ms_member *predecessor,
			   const struct ms_applicant *applicant);

enum ms_links {
	MS_LINKS_WORK,     /**< with one other host, in both directions */
	MS_LINKS_UNTESTED, /**< no other host could take part; the engine may join */
	MS_LINKS_DOUBTFUL, /**< a test failed, but the other host may be the cause; the engine may join */
	MS_LINKS_BROKEN,   /**< the engine is refused */
};
/** Tests the network of @joiner, which is in the group map. @ret_failure is set for the last two results. */
enum ms_links ms_links_judge(const struct ms_roster *roster, const struct ms_member *joiner, struct ms_probe *ret_failure);
