/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_found.h"

#include <string.h>

#include "control/server/sysdb/server_db.h"

struct view {
	const struct server_replicas *replicas;
	json_t *const                *answers;
};

/** The first host in that state; NULL: none. */
static const char *
who_is(const struct view *v, const char *state)
{
	for (uint32_t i = 0; i < v->replicas->nr; i++)
		if (strcmp(db_str(v->answers[i], "state"), state) == 0)
			return v->replicas->names[i];
	return NULL;
}

static uint32_t
count(const struct view *v, const char *state)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < v->replicas->nr; i++)
		nr += strcmp(db_str(v->answers[i], "state"), state) == 0;
	return nr;
}

static const json_t *
seed_of(const struct view *v, const char *state)
{
	for (uint32_t i = 0; i < v->replicas->nr; i++) {
		const json_t *seed = json_object_get(v->answers[i], "seed");

		if (strcmp(db_str(v->answers[i], "state"), state) == 0 && json_is_object(seed))
			return seed;
	}
	return NULL;
}

/** "waiting for b:10001, c:10001" */
static void
name_silent(const struct view *v, char *why, size_t why_bytes)
{
	size_t len = (size_t)snprintf(why, why_bytes, "it is created once all hosts in mgmt_svc_replicas are running: waiting for");

	for (uint32_t i = 0; i < v->replicas->nr && len < why_bytes; i++)
		if (v->answers[i] == NULL)
			len += (size_t)snprintf(why + len, why_bytes - len, " %s", v->replicas->names[i]);
}

enum server_found
server_found_decide(const struct server_replicas *replicas, json_t *const *answers, const json_t **ret_seed, char *why,
		    size_t why_bytes)
{
	struct view v = {replicas, answers};
	const char *self = replicas->names[replicas->self - 1], *has = who_is(&v, "member");
	bool        alone = strcmp(db_str(answers[replicas->self - 1], "state"), "alone") == 0;

	D_ASSERT(answers[replicas->self - 1] != NULL);
	has = has != NULL ? has : who_is(&v, "begun");
	if ((alone && has != NULL) || count(&v, "alone") > 1) {
		has = has != NULL ? has : who_is(&v, "alone");
		snprintf(why, why_bytes,
			 "%s and another host both have one: decide which has the correct ranks and pools, and move "
			 "daos_system.json away on the others",
			 has);
		return FOUND_CLASH;
	}
	*ret_seed = seed_of(&v, "member");
	if (*ret_seed != NULL)
		return FOUND_TAKE;
	for (uint32_t i = 0; i < replicas->nr; i++) {
		if (answers[i] == NULL) {
			name_silent(&v, why, why_bytes);
			return FOUND_WAIT;
		}
	}
	if (who_is(&v, "member") != NULL) {
		snprintf(why, why_bytes, "%s has it, but no leader has been elected", has);
		return FOUND_WAIT;
	}
	*ret_seed = seed_of(&v, "begun");
	if (*ret_seed != NULL)
		return FOUND_TAKE;
	if (alone || (count(&v, "alone") == 0 && strcmp(self, replicas->names[0]) == 0))
		return FOUND_BEGIN;
	snprintf(why, why_bytes, "another host is about to create it");
	return FOUND_WAIT;
}
