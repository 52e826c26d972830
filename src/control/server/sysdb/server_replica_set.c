/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/sysdb/server_replica_set.h"

#include <daos_errno.h>
#include <string.h>

void
replica_set_add(struct replica_set *set, uint64_t id, const char *name, const char *addr, bool votes)
{
	struct replica *replica = &set->of[set->nr];

	D_ASSERT(set->nr < REPLICA_SET_MAX);
	*replica = (struct replica){.id = id, .votes = votes};
	snprintf(replica->name, sizeof(replica->name), "%s", name);
	snprintf(replica->addr, sizeof(replica->addr), "%s", addr);
	set->nr++;
}

int
replica_set_find_id(const struct replica_set *set, uint64_t id)
{
	for (uint32_t i = 0; i < set->nr; i++)
		if (set->of[i].id == id)
			return (int)i;
	return -1;
}

int
replica_set_find_addr(const struct replica_set *set, const char *addr)
{
	for (uint32_t i = 0; i < set->nr; i++)
		if (strcmp(set->of[i].addr, addr) == 0)
			return (int)i;
	return -1;
}

uint32_t
replica_set_voter_nr(const struct replica_set *set)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < set->nr; i++)
		nr += set->of[i].votes;
	return nr;
}

bool
replica_set_is_newer(const struct replica_set *a, const struct replica_set *b)
{
	return a->epoch != b->epoch ? a->epoch > b->epoch : a->index > b->index;
}

const char *
replica_set_origin(const json_t *doc)
{
	const json_t *set = json_object_get(doc, SERVER_DB_REPLICA_SET);

	return set != NULL ? db_str(set, "origin") : db_str(doc, "uuid");
}

/* ---- the stored form ---- */

static bool
has_text(const json_t *obj, const char *key, size_t bytes)
{
	return db_str(obj, key)[0] != '\0' && strlen(db_str(obj, key)) < bytes;
}

static bool
has_number(const json_t *obj, const char *key, uint64_t min)
{
	return json_is_integer(json_object_get(obj, key)) && db_int(obj, key) >= min && db_int(obj, key) <= INT64_MAX / 2;
}

int
replica_set_decode(const json_t *json, struct replica_set *ret_set)
{
	struct replica_set set = {.epoch = db_int(json, "epoch"), .index = db_int(json, "index")};
	const json_t      *one;
	size_t             i;

	memset(ret_set, 0, sizeof(*ret_set));
	if (json == NULL)
		return -DER_NONEXIST;
	if (!has_text(json, "origin", sizeof(set.origin)) || !has_text(json, "group", sizeof(set.group)) ||
	    !has_number(json, "epoch", 0) || !has_number(json, "index", 1))
		return -DER_PROTO;
	snprintf(set.origin, sizeof(set.origin), "%s", db_str(json, "origin"));
	snprintf(set.group, sizeof(set.group), "%s", db_str(json, "group"));
	json_array_foreach(json_object_get(json, "replicas"), i, one) {
		const json_t *votes = json_object_get(one, "votes");

		if (set.nr == REPLICA_SET_MAX || !has_number(one, "id", 1) || replica_set_find_id(&set, db_int(one, "id")) >= 0 ||
		    !has_text(one, "name", REPLICA_NAME_BYTES) || !has_text(one, "addr", REPLICA_NAME_BYTES) ||
		    !json_is_boolean(votes))
			return -DER_PROTO;
		replica_set_add(&set, db_int(one, "id"), db_str(one, "name"), db_str(one, "addr"), json_is_true(votes));
	}
	if (replica_set_voter_nr(&set) == 0)
		return -DER_PROTO;
	*ret_set = set;
	return 0;
}

json_t *
replica_set_encode(const struct replica_set *set)
{
	json_t *replicas;

	if (set->index == 0)
		return NULL;
	replicas = json_array();
	for (const struct replica *one = set->of; one < set->of + set->nr; one++)
		json_array_append_new(replicas, json_pack("{s:I, s:s, s:s, s:b}", "id", (json_int_t)one->id, "name", one->name,
							  "addr", one->addr, "votes", one->votes));
	return json_pack("{s:s, s:s, s:I, s:I, s:o}", "origin", set->origin, "group", set->group, "epoch", (json_int_t)set->epoch,
			 "index", (json_int_t)set->index, "replicas", replicas);
}

json_t *
replica_set_names(const struct replica_set *set)
{
	json_t *names = json_array();

	for (uint32_t i = 0; i < set->nr; i++)
		if (set->of[i].votes)
			json_array_append_new(names, json_string(set->of[i].name));
	return names;
}

/* ---- changes ---- */

static enum replica_step
remove_at(struct replica_set *set, uint32_t at)
{
	set->nr--;
	memmove(&set->of[at], &set->of[at + 1], (set->nr - at) * sizeof(set->of[0]));
	return REPLICA_STEP_CHANGE;
}

/** A working voter is removed only after its successor votes, so a move does not lower the number of working voters. */
enum replica_step
replica_set_step(struct replica_set *set, const json_t *wanted, uint64_t leader_id)
{
	const char *addr;
	json_t     *value;
	int         unwanted = -1, standby = -1;

	D_ASSERT(json_object_size(wanted) >= 1 && json_object_size(wanted) <= SERVER_REPLICAS_MAX);
	for (uint32_t i = 0; i < set->nr; i++) {
		const struct replica *one = &set->of[i];
		bool                  stays = json_object_get(wanted, one->addr) != NULL;

		if (!stays && (!one->votes || one->silent))
			return remove_at(set, i);
		if (!stays && (unwanted < 0 || one->id != leader_id))
			unwanted = (int)i;
		if (!one->votes)
			standby = (int)i;
	}
	if (standby >= 0) {
		set->of[standby].votes = true;
		return REPLICA_STEP_CHANGE;
	}
	if (unwanted >= 0 && set->nr > json_object_size(wanted))
		return set->of[unwanted].id == leader_id ? REPLICA_STEP_HAND_OVER : remove_at(set, (uint32_t)unwanted);
	json_object_foreach((json_t *)wanted, addr, value) {
		if (replica_set_find_addr(set, addr) < 0 && set->nr < REPLICA_SET_MAX) {
			/* Each committed set has its own index, and the first replicas have the ids below REPLICA_SET_MAX. */
			replica_set_add(set, set->index + REPLICA_SET_MAX, addr, addr, false);
			return REPLICA_STEP_CHANGE;
		}
	}
	return REPLICA_STEP_NONE;
}

json_t *
replica_set_choose(const struct replica_set *set, uint64_t leader_id, json_t *spares, const json_t *leaving, size_t max_nr)
{
	json_t     *chosen = json_object(), *value; /* an object keeps the order in which its keys were first set */
	const char *addr;
	void       *next;
	size_t      nr, at = 0;
	int         leader = replica_set_find_id(set, leader_id);

	if (leader >= 0)
		json_object_set_new(chosen, set->of[leader].addr, json_true());
	for (int silent = 0; silent <= 1; silent++)
		for (uint32_t i = 0; i < set->nr; i++)
			if (set->of[i].votes && set->of[i].silent == silent)
				json_object_set_new(chosen, set->of[i].addr, json_true());
	json_object_update_missing(chosen, spares);
	json_object_foreach((json_t *)leaving, addr, value)
		json_object_del(chosen, addr);
	nr = MIN_OF(json_object_size(chosen), MIN_OF(max_nr, (size_t)SERVER_REPLICAS_MAX));
	if (nr > 0 && nr % 2 == 0)
		nr--;
	json_object_foreach_safe(chosen, next, addr, value)
	{
		if (at++ >= nr)
			json_object_del(chosen, addr);
	}
	return chosen;
}
