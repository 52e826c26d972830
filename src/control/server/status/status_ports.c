/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Tests the fabric ports of other hosts with new TCP connections. A request over the fabric would use an established connection,
 * which a stateful firewall keeps open after it has closed the port for new clients.
 */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/common/ctl_addr.h"
#include "control/server/sysdb/server_db.h"
#include "control/server/members/server_witness.h"
#include "control/server/status/status.h"
#include "platform/platform.h"

#define WAIT_NS     (3 * NSEC_PER_SEC) /* enough for one lost SYN */
#define ATTEMPT_MAX 512

struct attempt {
	uint32_t rank, port, first, last;
	int      fd; /**< -1: connect() has failed at once */
};

/** Starts to connect to each port of @peer. Returns the number of attempts, which is 0 if its provider does not use TCP. */
static size_t
begin_attempts(const struct ms_member *peer, struct attempt *attempts, size_t max)
{
	const char             *uri = peer->uri, *scheme_end = strstr(uri, "://");
	struct sockaddr_storage to;
	struct ctl_addr         addr;
	char                    why[256];
	uint32_t                nr;

	if (scheme_end == NULL || memmem(uri, (size_t)(scheme_end - uri), "tcp", 3) == NULL ||
	    ctl_addr_parse(scheme_end + 3, 0, &addr, why, sizeof(why)) != 0 || !addr.has_port ||
	    ctl_host_resolve_ip(addr.host, &to) != 0)
		return 0;
	for (nr = 0; nr < ms_member_tag_nr(peer) && nr < max; nr++) {
		uint32_t port = addr.port + nr;
		int      fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

		if (fd < 0)
			break;
		if (to.ss_family == AF_INET)
			((struct sockaddr_in *)&to)->sin_port = htons((uint16_t)port);
		else
			((struct sockaddr_in6 *)&to)->sin6_port = htons((uint16_t)port);
		if (connect(fd, (struct sockaddr *)&to, ctl_addr_bytes(&to)) != 0 && errno != EINPROGRESS) {
			close(fd);
			fd = -1;
		}
		attempts[nr] = (struct attempt){peer->rank, port, addr.port, addr.port + ms_member_tag_nr(peer) - 1, fd};
	}
	return nr;
}

/** Closes the socket. Returns whether it had connected by @end_ns. */
static bool
finish_attempt(const struct attempt *attempt, uint64_t end_ns)
{
	struct pollfd wanted = {.fd = attempt->fd, .events = POLLOUT};
	uint64_t      left_ns = end_ns - MIN_OF(end_ns, plat_now_ns());
	int           error = ETIMEDOUT;

	if (attempt->fd < 0)
		return false;
	if (poll(&wanted, 1, (int)(left_ns / NSEC_PER_MSEC)) == 1)
		(void)getsockopt(attempt->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(error)});
	close(attempt->fd);
	return error == 0;
}

json_t *
status_closed_ports(const json_t *peers)
{
	const struct ms_db *db = ms_db_of_list("members", peers);
	struct attempt attempts[ATTEMPT_MAX];
	json_t             *closed = json_array();
	uint32_t       listed_rank = NO_RANK;
	uint64_t       end_ns;
	size_t              nr = 0;

	if (db == NULL)
		return closed;
	MS_EACH(peer, db->members)
		nr += begin_attempts(peer, attempts + nr, ATTEMPT_MAX - nr);
	ms_db_release(db);
	end_ns = plat_now_ns() + WAIT_NS;
	for (const struct attempt *at = attempts; at < attempts + nr; at++) {
		if (finish_attempt(at, end_ns) || at->rank == listed_rank)
			continue;
		listed_rank = at->rank;
		json_array_append_new(closed, json_pack("{s:I, s:i, s:i, s:i}", "rank", (json_int_t)at->rank, "port", (int)at->port,
							"first", (int)at->first, "last", (int)at->last));
	}
	return closed;
}
