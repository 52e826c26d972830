/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The checker: finds and repairs what disagrees between the system database, the services of pools, and the targets.
 *
 * server_check_host.c asks the engines of a host what their targets have. On the management service server_check_scan.c
 * compares that with what the others know, and makes a report of each difference; server_check_fix.c repairs one.
 * server_check.c has the methods, the policies and the state, which is kept in the system database (struct ms_check).
 */
#pragma once

#include "control/common/ctl_check.h"
#include "control/server/pools/server_pool_call.h"
#include "control/server/server.h"

/** A way to repair what is of a class. */
struct check_choice {
	enum check_class class;
	enum check_action action;
	const char       *text;
};
/** The @idx-th of the class; NULL: there are no more. */
const struct check_choice *check_choice(enum check_class class, size_t idx);

/** What one scan is about. */
struct check {
	struct server *srv;
	const json_t  *pools;    /**< array of UUIDs and labels; empty: all */
	struct ms_check_policies policies;
	bool           dry_run, failout, automatic, orphans;
	bool           failed; /**< a repair */
	json_t        *parts;  /**< {rank: {pool: {"svc", "targets", "conts"}}} of the ranks that answer */

	/** NULL, or a report. The scan then only looks for that difference, and sets is_found. */
	const struct ms_check_report *sought;
	bool                          is_found;
};

/** Asks the engines of @ranks what they have of @pool. NULL means all. Returns new parts as in struct check. Without the lock. */
json_t *check_parts(struct server *srv, const char *pool, const struct ms_ranks *ranks);
/** What the rank has of the pool. @ret_answers: whether it tells at all. */
const json_t *check_part_of(const json_t *parts, uint32_t rank, const char *uuid, bool *ret_answers);
/** Scans the report's pool again: is the difference still there? Without the lock. */
bool check_still_holds(struct server *srv, const struct ms_check_report *report);
/** Is what a discard would remove known to be gone? A silent rank proves nothing. Without the lock. */
bool check_is_discarded(struct server *srv, const struct ms_check_report *report);
/** Without the lock; false: neither engines nor the pool's service tell enough. */
bool check_pool(struct check *check, const struct ms_pool *rec);
/** Pools that engines have, and the system database does not. */
void check_orphans(struct check *check);

/** Fields of a difference that was found. */
struct check_found {
	enum check_class class;
	enum check_action instead; /**< of the class's default, when that cannot work here; 0: it can */
	uint32_t          rank;    /**< NO_RANK: of none */
	const char       *pool, *label, *cont;
};
/** Report it, and repair it as the policy says. */
void check_report(struct check *check, const struct check_found *found, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/** One that was not found, for tests; @encoded is taken. Without the lock. */
int  check_report_add(struct server *srv, json_t *encoded, struct answer *a);
/** Without the lock. @report names pool, container and rank. */
int  check_repair(struct server *srv, const struct ms_check_report *report, enum check_action action, struct answer *a);
/** A pool's record as its service tells it. It points into itself. */
struct check_record {
	struct ms_pool    pool;
	char              label[DAOS_PROP_LABEL_MAX_LEN + 1];
	struct rank_array ranks, svc;
};
/** @parts as in struct check. Returns false if the service does not answer. */
bool check_record_make(struct server *srv, const json_t *parts, const char *uuid, struct check_record *ret_rec, struct answer *a);
enum check_put { CHECK_PUT_LABEL, CHECK_PUT_REPLICAS, CHECK_PUT_ALL /**< adds the record if there is none */ };
/** Writes that part of @rec into the system database. Errors: EXIST another pool has the label | NONEXIST */
int check_record_put(struct server *srv, const struct ms_pool *rec, enum check_put part, struct answer *a);
/** Destroy what all ranks have of the pool, without asking its service; the system database is left alone. */
int check_destroy_everywhere(struct server *srv, const char *uuid, struct answer *a);

int method_check_enable(struct server *srv, json_t *req, struct answer *a);
int method_check_disable(struct server *srv, json_t *req, struct answer *a);
int method_check_start(struct server *srv, json_t *req, struct answer *a);
int method_check_stop(struct server *srv, json_t *req, struct answer *a);
int method_check_query(struct server *srv, json_t *req, struct answer *a);
int method_check_set_policy(struct server *srv, json_t *req, struct answer *a);
int method_check_get_policy(struct server *srv, json_t *req, struct answer *a);
int method_check_repair(struct server *srv, json_t *req, struct answer *a);

/* Of a host, about its engines. */
int method_pool_parts(struct server *srv, json_t *req, struct answer *a);
int method_cont_sizes(struct server *srv, json_t *req, struct answer *a);
int method_cont_discard(struct server *srv, json_t *req, struct answer *a);
