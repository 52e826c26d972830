/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_fabric.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control/common/cli_text.h"
#include "control/common/ctl_sysfs.h"
#include "na/na_ofi_lib.h"

static int
numa_of(const char *iface)
{
	char text[16];

	return sysfs_read(text, sizeof(text), "class/net/%s/device/numa_node", iface) == 0 ? MAX_OF(atoi(text), 0) : 0;
}

/** As the kernel's ARP numbers say. */
static const char *
class_of(const char *iface)
{
	char type[16];

	if (sysfs_read(type, sizeof(type), "class/net/%s/type", iface) != 0)
		return "ethernet";
	return strcmp(type, "32") == 0 ? "infiniband" : strcmp(type, "772") == 0 ? "loopback"
										 : "ethernet";
}

/** What the fabric library offers for the interface. */
static void
add_providers(json_t *out, const struct fi_info *all, const char *iface, const char *wanted)
{
	const struct fi_info *fi;
	json_t               *seen = json_object();

	for (fi = all; fi != NULL; fi = fi->next) {
		char        name[128];
		const char *domain = fi->domain_attr && fi->domain_attr->name ? fi->domain_attr->name : "";

		if (strncmp(domain, iface, strlen(iface)) != 0 && strstr(fi->fabric_attr->prov_name, "tcp") == NULL)
			continue;
		snprintf(name, sizeof(name), "ofi+%s", fi->fabric_attr->prov_name);
		if (fi->ep_attr->type != FI_EP_RDM || json_object_get(seen, name) != NULL)
			continue;
		if (wanted != NULL && strcmp(wanted, "all") != 0 && strncmp(name, wanted, strlen(wanted)) != 0)
			continue;
		json_object_set_new(seen, name, json_true());
		json_array_append_new(out, json_pack("{s:s, s:s, s:i, s:s}", "provider", name, "device", iface, "numa_node",
						     numa_of(iface), "class", class_of(iface)));
	}
	json_decref(seen);
}

json_t *
ctl_fabric_interfaces(const char *provider)
{
	struct ifaddrs *ifs = NULL, *i;
	struct fi_info *hints = ofi_lib_load() == 0 ? ofi_lib.dupinfo(NULL) : NULL, *all = NULL;
	json_t         *out = json_array(), *done = json_object();

	if (hints != NULL) {
		if (ofi_lib.getinfo(FI_VERSION(1, 14), NULL, NULL, 0, hints, &all) != 0)
			all = NULL;
		ofi_lib.freeinfo(hints);
	}
	if (getifaddrs(&ifs) == 0) {
		for (i = ifs; i != NULL; i = i->ifa_next) {
			if (i->ifa_addr == NULL || (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6) ||
			    !(i->ifa_flags & IFF_UP) || json_object_get(done, i->ifa_name) != NULL)
				continue;
			json_object_set_new(done, i->ifa_name, json_true());
			add_providers(out, all, i->ifa_name, provider);
		}
		freeifaddrs(ifs);
	}
	if (all != NULL)
		ofi_lib.freeinfo(all);
	json_decref(done);
	return out;
}

int
ctl_fabric_run_scan(struct cli *cli)
{
	json_t            *list = ctl_fabric_interfaces(cli_get(cli, "provider")), *d;
	struct text_table *t;
	size_t             i;

	if (cli->json)
		return cli_json_out(cli, json_pack("{s:o}", "interfaces", list), NULL, 0);
	t = text_table_new(3, (const char *[]){"NUMA Socket", "Network Device", "Provider(s)"});
	json_array_foreach(list, i, d) {
		char numa[16];

		snprintf(numa, sizeof(numa), "%lld", (long long)json_integer_value(json_object_get(d, "numa_node")));
		text_table_row(t, (const char *[]){numa, json_string_value(json_object_get(d, "device")),
						   json_string_value(json_object_get(d, "provider"))});
	}
	text_table_print(t, stdout);
	text_table_free(t);
	json_decref(list);
	return CLI_OK;
}
