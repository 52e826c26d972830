/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/members/server_select.h"

#include <daos_errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/cli_text.h"
#include "control/common/ctl_addr.h"
#include "control/server/sysdb/server_db.h"

/* ---- hosts ---- */

/** A host as a request names it. */
struct named_host {
	struct ctl_addr  given;
	struct addrinfo *resolved; /**< NULL: the name does not resolve */
};

/** On Debian, this server's own name resolves to 127.0.1.1. "localhost" does not mean this server: dmg may run on another host. */
static bool
resolves_to(const struct server *srv, const struct named_host *host, const struct ctl_addr *member)
{
	struct ctl_addr own;
	char            ip[INET6_ADDRSTRLEN], why[256];
	bool            is_here = ctl_addr_parse(srv->addr, 0, &own, why, sizeof(why)) == 0 && strcmp(own.host, member->host) == 0;

	if (strcasecmp(host->given.host, "localhost") == 0)
		return ctl_host_is_loopback(member->host);
	for (const struct addrinfo *ai = host->resolved; ai != NULL; ai = ai->ai_next) {
		struct sockaddr_storage at = {0};

		memcpy(&at, ai->ai_addr, ai->ai_addrlen);
		if (strcmp(ctl_ip_text(&at, ip, sizeof(ip)), member->host) == 0)
			return true;
		if (is_here && ctl_addr_is_loopback(&at) && !ctl_host_is_loopback(host->given.host))
			return true;
	}
	return false;
}

/** "node1" and "node1.example.org" are the same host; "node1.a.org" and "node1.b.org" are not. */
static bool
same_host_name(const char *a, const char *b)
{
	size_t len = MIN_OF(strlen(a), strlen(b));
	char   next = (char)(a[len] | b[len]);

	return len > 0 && strncasecmp(a, b, len) == 0 && (next == '\0' || (next == '.' && memchr(a, '.', len) == NULL));
}

enum host_match {
	MATCH_ADDRESS,
	MATCH_HOST_NAME,
};

/** Adds the addresses of the members on @host to @addrs, and returns whether there are any. With the lock. */
static bool
add_members(struct server *srv, const struct named_host *host, enum host_match match, json_t *addrs)
{
	bool    found = false;

	MS_EACH(m, srv->db->now->members) {
		struct ctl_addr member;
		char            why[256];

		if (ctl_addr_parse(m->addr, 0, &member, why, sizeof(why)) != 0 ||
		    (host->given.has_port && host->given.port != member.port))
			continue;
		if (match == MATCH_ADDRESS ? resolves_to(srv, host, &member) : same_host_name(host->given.host, m->host)) {
			json_object_set_new(addrs, m->addr, json_true());
			found = true;
		}
	}
	return found;
}

/** A host's name may resolve to another network than the one that its server uses, so the recorded name is the second choice. */
static bool
select_host(struct server *srv, const char *text, json_t *addrs)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	struct named_host     host = {0};
	char                  why[512];
	bool                  found;

	if (ctl_addr_parse(text, 0, &host.given, why, sizeof(why)) != 0)
		return false;
	if (getaddrinfo(host.given.host, NULL, &hints, &host.resolved) != 0)
		host.resolved = NULL;
	pthread_mutex_lock(&srv->lock);
	found = add_members(srv, &host, MATCH_ADDRESS, addrs) ||
		(!ctl_host_is_loopback(host.given.host) && add_members(srv, &host, MATCH_HOST_NAME, addrs));
	pthread_mutex_unlock(&srv->lock);
	if (host.resolved != NULL)
		freeaddrinfo(host.resolved);
	return found;
}

static int
select_hosts(struct server *srv, struct server_selection *sel)
{
	char   host[CTL_ADDR_TEXT];
	size_t len = 0;

	sel->addrs = json_object();
	sel->absent_hosts = calloc(1, strlen(sel->hosts) + 1);
	if (sel->addrs == NULL || sel->absent_hosts == NULL)
		return -DER_NOMEM;
	for (struct text_list l = {sel->hosts}; text_list_next(&l);) {
		snprintf(host, sizeof(host), "%.*s", (int)l.len, l.item);
		if (l.len > 0 && !select_host(srv, host, sel->addrs))
			len += (size_t)sprintf(sel->absent_hosts + len, "%s%s", len > 0 ? "," : "", host);
	}
	return 0;
}

/* ---- selections ---- */

static bool
in_words(const char *words, const char *word, size_t len)
{
	for (struct text_list l = {words}; text_list_next(&l);)
		if (l.len == len && strncasecmp(l.item, word, len) == 0)
			return true;
	return words[0] == '\0';
}

static int
check_states(const char *states, struct answer *a)
{
	static const char known[] = "joining,joined,stopped,excluded,adminexcluded,errored,unresponsive";
	static const char of_public_daos[] = "awaitformat,starting,ready,stopping,checkerstarted,unknown";

	for (struct text_list l = {states}; text_list_next(&l);)
		if (!in_words(known, l.item, l.len) && !in_words(of_public_daos, l.item, l.len))
			return answer_fail(a, -DER_INVAL, "'%.*s' is not a state of a rank; the states are %s", (int)l.len, l.item,
					   known);
	return 0;
}

static bool
is_text_or_absent(const json_t *value)
{
	return value == NULL || json_is_null(value) || json_is_string(value);
}

int
server_selection_init(struct server *srv, const json_t *req, struct server_selection *sel, struct answer *a)
{
	int rc;

	memset(sel, 0, sizeof(*sel));
	sel->hosts = db_str(req, "hosts");
	sel->states = db_str(req, "states");
	sel->not_ok = json_is_true(json_object_get(req, "not_ok"));
	/* Anything else would read as "", which selects all ranks. */
	if (!is_text_or_absent(json_object_get(req, "ranks")) || !is_text_or_absent(json_object_get(req, "hosts")))
		return answer_fail(a, -DER_INVAL, "ranks and hosts are strings, such as \"0-3,5\" and \"node1,node2\"");
	if (text_parse_ranks(db_str(req, "ranks"), &sel->ranks, &sel->nr) != 0)
		return answer_fail(a, -DER_INVAL, "'%s' is not a valid list of ranks, such as 0-3,5", db_str(req, "ranks"));
	rc = check_states(sel->states, a);
	if (rc == 0)
		rc = select_hosts(srv, sel);
	if (rc != 0)
		server_selection_free(sel);
	return rc;
}

void
server_selection_free(struct server_selection *sel)
{
	free(sel->ranks);
	free(sel->absent_hosts);
	json_decref(sel->addrs);
	sel->ranks = NULL;
	sel->absent_hosts = NULL;
	sel->addrs = NULL;
}

static bool
in_ranks(const struct server_selection *sel, uint32_t rank)
{
	for (uint32_t i = 0; i < sel->nr; i++)
		if (sel->ranks[i] == rank)
			return true;
	return sel->nr == 0;
}

static bool
in_hosts(const struct server_selection *sel, const char *addr)
{
	return sel->hosts[0] == '\0' || json_object_get(sel->addrs, addr) != NULL;
}

bool
server_selected(const struct server_selection *sel, const struct ms_member *m)
{
	const char *state = ms_member_state_name(m->state);

	return in_ranks(sel, m->rank) && in_hosts(sel, m->addr) && in_words(sel->states, state, strlen(state)) &&
	       !(sel->not_ok && m->state == MS_MEMBER_JOINED) && !(sel->but_excluded && m->state == MS_MEMBER_BARRED);
}

bool
server_selection_names(const struct server_selection *sel)
{
	return sel->nr > 0 || sel->hosts[0] != '\0';
}

bool
server_selection_has_name(const struct server_selection *sel, const char *name)
{
	char word[256];

	for (struct text_list l = {sel->hosts}; text_list_next(&l);) {
		snprintf(word, sizeof(word), "%.*s", (int)l.len, l.item);
		if (same_host_name(word, name))
			return true;
	}
	return false;
}

char *
server_absent_ranks(struct server *srv, const struct server_selection *sel)
{
	uint32_t *absent = calloc(sel->nr + 1, sizeof(*absent)), nr = 0;
	char     *text;

	if (absent == NULL)
		return NULL;
	for (uint32_t i = 0; i < sel->nr; i++)
		if (ms_db_member(srv->db->now, sel->ranks[i]) == NULL)
			absent[nr++] = sel->ranks[i];
	text = text_ranks(absent, nr);
	free(absent);
	return text;
}

int
server_selection_check(struct server *srv, const struct server_selection *sel, struct answer *a)
{
	char *ranks = server_absent_ranks(srv, sel);
	int   rc = 0;

	if (ranks == NULL)
		rc = -DER_NOMEM;
	else if (!server_selection_names(sel))
		rc = answer_fail(a, -DER_INVAL, "no hosts or ranks specified");
	else if (sel->absent_hosts[0] != '\0')
		rc = answer_fail(a, -DER_NONEXIST, "invalid host(s): %s; `dmg system query -v` lists the hosts", sel->absent_hosts);
	else if (ranks[0] != '\0')
		rc = answer_fail(a, -DER_NONEXIST, "invalid rank(s): %s; `dmg system query` lists the ranks", ranks);
	free(ranks);
	return rc;
}

int
server_selection_admits(struct server *srv, const struct server_selection *sel, struct answer *a)
{
	uint32_t *barred = calloc(srv->db->now->members.n + 1, sizeof(*barred)), nr = 0;
	char     *text;

	if (barred == NULL)
		return -DER_NOMEM;
	MS_EACH(m, srv->db->now->members)
		if (server_selected(sel, m) && m->state == MS_MEMBER_BARRED)
			barred[nr++] = m->rank;
	text = nr > 0 ? text_ranks(barred, nr) : NULL;
	free(barred);
	if (nr == 0)
		return 0;
	answer_fail(a, -DER_EXCLUDED,
		    "rank%s %s %s excluded by an administrator; `dmg system clear-exclude --ranks %s` allows %s to rejoin",
		    nr > 1 ? "s" : "", text, nr > 1 ? "are" : "is", text, nr > 1 ? "them" : "it");
	free(text);
	return -DER_EXCLUDED;
}
