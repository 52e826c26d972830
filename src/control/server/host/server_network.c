/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Network interfaces of this host: what there is, and whether what the configuration names can be used. */
#include <daos_errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#include "control/common/ctl_addr.h"
#include "control/hardware/ctl_fabric.h"
#include "control/server/server.h"
#include "na/na.h"
#include "platform/platform.h"

int
method_network_scan(struct server *srv, json_t *req, struct answer *a)
{
	a->response = json_pack("{s:o, s:i, s:i}", "interfaces",
				ctl_fabric_interfaces(json_string_value(json_object_get(req, "provider"))), "numa_nodes", 1,
				"cores_per_numa", (int)plat_core_nr());
	return 0;
}

/* ---- what is configured ---- */

/** "lo, eth0" */
static void
list_interfaces(char *buf, size_t bytes)
{
	struct if_nameindex *all = if_nameindex(), *i;
	size_t               len = 0;

	buf[0] = '\0';
	for (i = all; i != NULL && i->if_name != NULL && len < bytes; i++)
		len += snprintf(buf + len, bytes - len, "%s%s", len > 0 ? ", " : "", i->if_name);
	if_freenameindex(all);
}

/** The engine opens it in the same way. */
static int
check_provider(const struct server_provider *p, uint32_t engine, char *errors, size_t errors_bytes)
{
	const struct na_attr    attr = {.provider = p->name, .interface = p->iface};
	struct sockaddr_storage addr;
	char                    here[512];
	struct na              *na;

	if (ctl_iface_or_ip(p->iface, AF_INET, &addr) != 0) {
		list_interfaces(here, sizeof(here));
		snprintf(errors, errors_bytes,
			 "engines[%u]: fabric_iface: '%s' does not exist here, or has no address; the interfaces are %s", engine,
			 p->iface, here);
		return -DER_NONEXIST;
	}
	if (na_open(&attr, &na) != 0) {
		snprintf(errors, errors_bytes,
			 "provider: '%s' is not available on %s; `daos_server network scan` lists the available providers", p->name,
			 p->iface);
		return -DER_NONEXIST;
	}
	na_close(na);
	return 0;
}

int
server_network_check(const struct server_config *cfg, char *errors, size_t errors_bytes)
{
	uint32_t e, i;
	int      rc = 0;

	for (e = 0; e < cfg->engines_count; e++)
		for (i = 0; i < cfg->engines[e].fabric.nr && rc == 0; i++)
			rc = check_provider(&cfg->engines[e].fabric.of[i], e, errors, errors_bytes);
	return rc;
}
