/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "http/http_server.h"

#include <errno.h>
#include <netinet/in.h>

#include "base/util.h"

#define TLS_VERSIONS "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"

static unsigned
flags_of(const struct http_server_args *args)
{
	/* With select() instead of poll(), the library would refuse all sockets above 1023. */
	unsigned flags = MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC;

	if (args->may_block)
		flags |= MHD_USE_THREAD_PER_CONNECTION;
	if (args->tls.cert != NULL || args->tls.retrieve != NULL)
		flags |= MHD_USE_TLS;
	if (args->addr.ss_family == AF_INET6)
		flags |= MHD_USE_DUAL_STACK; /* the address "::" also serves IPv4 */
	return flags;
}

struct MHD_Daemon *
http_server_start(const struct http_server_args *args)
{
	struct sockaddr_storage     addr = args->addr;
	unsigned                    flags = flags_of(args);
	const struct MHD_OptionItem optional[] = {
		{MHD_OPTION_ARRAY, 0, (void *)args->admission},
		{MHD_OPTION_CONNECTION_LIMIT, args->connection_max, NULL},
		{MHD_OPTION_CONNECTION_TIMEOUT, args->idle_s, NULL},
		{MHD_OPTION_CONNECTION_MEMORY_LIMIT, (intptr_t)args->buffer_bytes, NULL},
		{MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)args->tls.key},
		{MHD_OPTION_HTTPS_MEM_CERT, 0, (void *)args->tls.cert},
		{MHD_OPTION_HTTPS_CERT_CALLBACK, 0, args->tls.retrieve},
		{MHD_OPTION_HTTPS_MEM_TRUST, 0, (void *)args->tls.client_ca},
		{MHD_OPTION_HTTPS_PRIORITIES, 0, flags & MHD_USE_TLS ? TLS_VERSIONS : NULL},
	};
	struct MHD_OptionItem given[ARRAY_NR(optional) + 1];
	size_t                nr = 0;

	for (size_t i = 0; i < ARRAY_NR(optional); i++)
		if (optional[i].value != 0 || optional[i].ptr_value != NULL)
			given[nr++] = optional[i];
	given[nr] = (struct MHD_OptionItem){MHD_OPTION_END, 0, NULL};
	if (addr.ss_family == AF_INET6)
		((struct sockaddr_in6 *)&addr)->sin6_port = htons(args->port);
	else
		((struct sockaddr_in *)&addr)->sin_port = htons(args->port);
	errno = 0;
	return MHD_start_daemon(flags, args->port, NULL, NULL, args->on_request, args->arg, MHD_OPTION_SOCK_ADDR, &addr,
				MHD_OPTION_URI_LOG_CALLBACK, args->on_target, args->arg, MHD_OPTION_NOTIFY_COMPLETED, args->on_end,
				args->arg, MHD_OPTION_ARRAY, given, MHD_OPTION_END);
}
