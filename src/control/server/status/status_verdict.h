/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the files with the rules of `dmg status` share. */
#pragma once

#include "control/server/status/status_rules.h"

enum severity { HEALTHY, WARNING, CRITICAL };

struct verdict {
	const struct status_facts *facts;
	json_t                    *problems;
	json_t                    *advice; /**< of the last problem */
	enum severity              worst;
};

/* ---- status_rules.c ---- */
/** @subject is taken. With @id, it identifies the problem for as long as the problem lasts. */
void add_problem(struct verdict *v, enum severity severity, const char *id, json_t *subject, const char *fmt, ...)
	__attribute__((format(printf, 5, 6)));
void add_advice(struct verdict *v, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
bool engine_serves(const struct status_facts *f, const struct status_engine *eng);

/* ---- status_scrub.c ---- */
void status_check_corruption(struct verdict *v, const struct status_disk *disk);
void status_check_scrubbing(struct verdict *v, const struct status_pool *pool);

/* ---- status_keys.c ---- */
/** Reports keys that should not work, but do. On a removed host, its one problem replaces all others, so call it last. */
void status_check_keys(struct verdict *v);

/* ---- status_risk.c ---- */
/** Reports a pool that works, but survives less than it should. */
void status_check_risk(struct verdict *v, const struct status_pool *pool);
/** Names the commands that give @pool more hosts. Returns false if the system has none to give. */
bool status_advise_ranks(struct verdict *v, const struct status_pool *pool);
/** Says how to give up @eng, or all engines of @host if @eng is NULL, unless they may have a last copy. */
void status_advise_removal(struct verdict *v, const struct status_host *host, const struct status_engine *eng);
