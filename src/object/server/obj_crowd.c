/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "object/server/obj_crowd.h"

#include <string.h>

static void
rest_begin(struct obj_crowd *crowd, uint64_t now_ns)
{
	crowd->state = OBJ_CROWD_RESTING;
	crowd->until_ns = now_ns + OBJ_CROWD_REST_NS;
}

/** Returns the slot of @key, which may belong to another head. Its state is that at @now_ns. */
static struct obj_crowd *
slot_of(struct obj_crowds *crowds, const struct obj_crowd_key *key, uint64_t now_ns)
{
	struct obj_crowd *crowd = &crowds->slots[((key->oid.lo + key->oid.hi) * 0x9e3779b97f4a7c15ULL >> 32) % OBJ_CROWD_SLOT_NR];

	if (crowd->state == OBJ_CROWD_PAUSED && now_ns >= crowd->until_ns)
		rest_begin(crowd, crowd->until_ns);
	return crowd;
}

static bool
has_key(const struct obj_crowd *crowd, const struct obj_crowd_key *key)
{
	return memcmp(&crowd->key, key, sizeof(*key)) == 0;
}

static void
client_add(struct obj_crowd *crowd, uint64_t client)
{
	for (uint32_t i = 0; i < crowd->client_nr; i++)
		if (crowd->clients[i] == client)
			return;
	if (crowd->client_nr < OBJ_CROWD_CLIENT_NR)
		crowd->clients[crowd->client_nr++] = client;
}

bool
obj_crowd_count(struct obj_crowds *crowds, const struct obj_crowd_key *key, uint64_t client, uint64_t now_ns)
{
	struct obj_crowd *crowd = slot_of(crowds, key, now_ns);

	if (now_ns >= crowd->until_ns || (crowd->state == OBJ_CROWD_RESTING && !has_key(crowd, key)))
		*crowd = (struct obj_crowd){.key = *key};
	if (crowd->state != OBJ_CROWD_COUNTING || !has_key(crowd, key))
		return false;
	crowd->until_ns = now_ns + OBJ_CROWD_GAP_NS;
	crowd->insert_nr += crowd->insert_nr < OBJ_CROWD_INSERT_NR;
	client_add(crowd, client);
	if (crowd->insert_nr < OBJ_CROWD_INSERT_NR || crowd->client_nr < OBJ_CROWD_CLIENT_NR)
		return false;
	crowd->state = OBJ_CROWD_PAUSED;
	crowd->until_ns = now_ns + OBJ_CROWD_PAUSE_NS;
	return true;
}

bool
obj_crowd_is_paused(struct obj_crowds *crowds, const struct obj_crowd_key *key, uint64_t now_ns)
{
	const struct obj_crowd *crowd = slot_of(crowds, key, now_ns);

	return crowd->state == OBJ_CROWD_PAUSED && has_key(crowd, key);
}

void
obj_crowd_resume(struct obj_crowds *crowds, const struct obj_crowd_key *key, uint64_t now_ns)
{
	if (obj_crowd_is_paused(crowds, key, now_ns))
		rest_begin(slot_of(crowds, key, now_ns), now_ns);
}
