/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/hardware/ctl_fabric.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/hardware/ctl_sysfs.h"
#include "na/na.h"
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

static bool
is_same_ip(const struct sockaddr *a, const struct sockaddr *b)
{
	if (a == NULL || b == NULL || a->sa_family != b->sa_family)
		return false;
	if (a->sa_family == AF_INET6)
		return IN6_ARE_ADDR_EQUAL(&((const struct sockaddr_in6 *)a)->sin6_addr,
					  &((const struct sockaddr_in6 *)b)->sin6_addr);
	return a->sa_family == AF_INET &&
	       ((const struct sockaddr_in *)a)->sin_addr.s_addr == ((const struct sockaddr_in *)b)->sin_addr.s_addr;
}

/** The domain of verbs is an adapter, such as mlx5_0, so only the IP address leads to the interface. */
static bool
runs_on(const struct fi_info *fi, const struct ifaddrs *ifs, const char *iface)
{
	const char *domain = fi->domain_attr && fi->domain_attr->name ? fi->domain_attr->name : "";

	if (strcmp(fi->fabric_attr->prov_name, "verbs;ofi_rxm") != 0)
		return strncmp(domain, iface, strlen(iface)) == 0 || strstr(fi->fabric_attr->prov_name, "tcp") != NULL;
	for (; ifs != NULL; ifs = ifs->ifa_next)
		if (strcmp(ifs->ifa_name, iface) == 0 && is_same_ip(ifs->ifa_addr, fi->src_addr))
			return true;
	return false;
}

static void
add_provider(json_t *out, json_t *seen, const char *name, const char *iface, const char *wanted)
{
	if (json_object_get(seen, name) != NULL)
		return;
	if (wanted != NULL && strcmp(wanted, "all") != 0 && strncmp(name, wanted, strlen(wanted)) != 0)
		return;
	json_object_set_new(seen, name, json_true());
	json_array_append_new(out, json_pack("{s:s, s:s, s:i, s:s}", "provider", name, "device", iface, "numa_node", numa_of(iface),
					     "class", class_of(iface)));
}

/** What libfabric offers for the interface, and TCP, which works without that library. */
static void
add_providers(json_t *out, const struct fi_info *all, const struct ifaddrs *ifs, const char *iface, const char *wanted)
{
	const struct fi_info *fi;
	json_t               *seen = json_object();

	for (fi = all; fi != NULL; fi = fi->next) {
		char name[128];

		if (fi->ep_attr->type != FI_EP_RDM || !runs_on(fi, ifs, iface))
			continue;
		snprintf(name, sizeof(name), "ofi+%s", fi->fabric_attr->prov_name);
		add_provider(out, seen, name, iface, wanted);
	}
	add_provider(out, seen, NA_TCP_PROVIDER, iface, wanted);
	json_decref(seen);
}

json_t *
ctl_fabric_interfaces(const char *provider)
{
	struct ifaddrs *ifs = NULL, *i;
	struct fi_info *hints = ofi_lib_load() == 0 ? ofi_lib.dupinfo(NULL) : NULL, *all = NULL;
	json_t         *out = json_array(), *done = json_object();

	if (hints != NULL) {
		/* Providers for RDMA hardware appear only if the caller accepts their rules for memory, as src/na does. */
		hints->domain_attr->mr_mode = FI_MR_VIRT_ADDR | FI_MR_ALLOCATED | FI_MR_PROV_KEY | FI_MR_ENDPOINT;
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
			add_providers(out, all, ifs, i->ifa_name, provider);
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
