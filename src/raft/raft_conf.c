/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Configurations: who the replicas are, and how an entry of the log says it. Little endian, without gaps, zeros up to a
 * multiple of 8:
 *
 *     version(1) = 1 | nr(8) | { id(8) address(text, ends with 0) role(1) }[nr] | zeros
 *
 * The address is the id less one, in decimal. It is written, since programs that stored logs before read it, and passed over.
 */
#include <daos_errno.h>
#include <stdio.h>
#include <string.h>
#include "raft/raft_internal.h"

#define CONF_VERSION 1

int
raft_conf_check(const struct raft_conf *conf)
{
	if (conf->nr == 0 || conf->nr > RAFT_SERVER_MAX)
		return -DER_INVAL;
	for (uint32_t i = 0; i < conf->nr; i++) {
		const struct raft_server *s = &conf->servers[i];

		if (s->id == 0 || s->role > RAFT_MIRROR || raft_conf_find(conf, s->id) != (int32_t)i)
			return -DER_INVAL;
		if (s->role == RAFT_MIRROR &&
		    (raft_conf_find_role(conf, RAFT_MIRROR) != (int32_t)i || raft_conf_voter_nr(conf) != 1))
			return -DER_INVAL;
	}
	return 0;
}

size_t
raft_conf_encode(const struct raft_conf *conf, char buf[RAFT_CONF_BYTES_MAX])
{
	char    *pos = buf;
	uint64_t nr = conf->nr;

	D_ASSERT(raft_conf_check(conf) == 0);
	memset(buf, 0, RAFT_CONF_BYTES_MAX);
	*pos++ = CONF_VERSION;
	memcpy(pos, &nr, sizeof(nr));
	pos += sizeof(nr);
	for (uint32_t i = 0; i < nr; i++) {
		uint64_t id = conf->servers[i].id;

		memcpy(pos, &id, sizeof(id));
		pos += sizeof(id);
		pos += snprintf(pos, buf + RAFT_CONF_BYTES_MAX - pos, "%lu", (unsigned long)id - 1) + 1;
		*pos++ = (char)conf->servers[i].role;
	}
	return (pos - buf + 7) / 8 * 8;
}

/** *pos goes past a server; false: its bytes end early. */
static bool
take_server(const char **pos, const char *end, struct raft_server *s)
{
	const char *address = *pos + sizeof(s->id), *zero;

	if (end - *pos < (ptrdiff_t)sizeof(s->id))
		return false;
	zero = memchr(address, 0, end - address);
	if (zero == NULL || zero + 1 == end)
		return false;
	memcpy(&s->id, *pos, sizeof(s->id));
	s->role = (unsigned char)zero[1];
	*pos = zero + 2;
	return true;
}

int
raft_conf_decode(const void *data, size_t len, struct raft_conf *conf)
{
	const char      *pos = data, *end = pos + len;
	struct raft_conf c = {0};
	uint64_t         nr;

	if (len < 1 + sizeof(nr) || *pos++ != CONF_VERSION)
		return -DER_PROTO;
	memcpy(&nr, pos, sizeof(nr));
	pos += sizeof(nr);
	if (nr > RAFT_SERVER_MAX)
		return -DER_PROTO;
	for (c.nr = 0; c.nr < nr; c.nr++) {
		if (!take_server(&pos, end, &c.servers[c.nr]))
			return -DER_PROTO;
	}
	if (raft_conf_check(&c) != 0)
		return -DER_PROTO;
	*conf = c;
	return 0;
}

int32_t
raft_conf_find(const struct raft_conf *conf, uint64_t id)
{
	for (uint32_t i = 0; i < conf->nr; i++) {
		if (conf->servers[i].id == id)
			return (int32_t)i;
	}
	return -1;
}

int32_t
raft_conf_find_role(const struct raft_conf *conf, enum raft_role role)
{
	for (uint32_t i = 0; i < conf->nr; i++) {
		if (conf->servers[i].role == role)
			return (int32_t)i;
	}
	return -1;
}

bool
raft_conf_votes(const struct raft_conf *conf, uint64_t id)
{
	int32_t i = raft_conf_find(conf, id);

	return i >= 0 && conf->servers[i].role == RAFT_VOTER;
}

uint32_t
raft_conf_voter_nr(const struct raft_conf *conf)
{
	uint32_t nr = 0;

	for (uint32_t i = 0; i < conf->nr; i++)
		nr += conf->servers[i].role == RAFT_VOTER;
	return nr;
}

bool
raft_conf_is_step(const struct raft_conf *from, const struct raft_conf *to)
{
	uint32_t come_nr = 0, go_nr = 0;

	for (uint32_t i = 0; i < to->nr; i++)
		come_nr += to->servers[i].role == RAFT_VOTER && !raft_conf_votes(from, to->servers[i].id);
	for (uint32_t i = 0; i < from->nr; i++)
		go_nr += from->servers[i].role == RAFT_VOTER && !raft_conf_votes(to, from->servers[i].id);
	return come_nr + go_nr <= 1 && raft_conf_voter_nr(to) > 0;
}
