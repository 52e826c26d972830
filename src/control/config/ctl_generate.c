/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * One file serves all hosts, so it can name only what every one of them has: interfaces and free block devices of the same names.
 * Each engine gets those of its NUMA node. Without free devices, files take their place.
 */
#include "control/config/ctl_generate.h"

#include <daos_errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/util.h"

#define ENGINE_NR_MAX 8
#define PORT_FIRST    31416
#define PORT_STEP     1000
#define GIB           (1ull << 30)

struct plan_engine {
	const char *iface;
	uint32_t    port;
	json_t     *devices; /* paths */
};

struct plan {
	const char        *provider, *net_class;
	uint32_t           engine_nr, target_nr, helper_nr;
	uint64_t           file_gib; /* of each engine's file, where there are no devices */
	struct plan_engine engines[ENGINE_NR_MAX];
};

/* ---- what all hosts have ---- */

static const char *
text_of(const json_t *obj, const char *key)
{
	const char *text = json_string_value(json_object_get(obj, key));

	return text != NULL ? text : "";
}

/** "ofi+verbs;ofi_rxm" is a kind of "ofi+verbs". */
static bool
is_kind(const char *text, const char *kind)
{
	size_t len = strlen(kind);

	return strncmp(text, kind, len) == 0 && (text[len] == '\0' || text[len] == ';');
}

static bool
host_has(const json_t *host, const char *part, const char *list, const char *key, const char *value, const char *key2,
	 const char *value2)
{
	const json_t *at = json_object_get(host, part);
	json_t       *one;
	size_t        i;

	json_array_foreach(list == NULL ? at : json_object_get(at, list), i, one)
		if (strcmp(text_of(one, key), value) == 0 && is_kind(text_of(one, key2), value2))
			return true;
	return false;
}

static bool
all_have_interface(const json_t *hosts, const char *device, const char *provider)
{
	const char *name;
	json_t     *host;

	json_object_foreach((json_t *)hosts, name, host)
		if (!host_has(host, "interfaces", NULL, "device", device, "provider", provider))
			return false;
	return true;
}

static bool
all_have_device(const json_t *hosts, const char *key, const char *path)
{
	const char *name;
	json_t     *host;

	json_object_foreach((json_t *)hosts, name, host)
		if (!host_has(host, "hardware", "block_devices", key, path, "use", ""))
			return false;
	return true;
}

static const json_t *
first_host(const json_t *hosts)
{
	void *iter = json_object_iter((json_t *)hosts);

	return iter == NULL ? NULL : json_object_iter_value(iter);
}

static uint64_t
least(const json_t *hosts, const char *key)
{
	uint64_t    min = UINT64_MAX;
	const char *name;
	json_t     *host;

	json_object_foreach((json_t *)hosts, name, host)
		min = MIN_OF(min, (uint64_t)json_integer_value(json_object_get(json_object_get(host, "hardware"), key)));
	return min;
}

/* ---- the plan ---- */

/** An interface of this class for each NUMA node that has one. */
static bool
plan_network(const struct ctl_generate *g, const json_t *hosts, const char *net_class, struct plan *p)
{
	static const char *const of_class[][3] = {
		{"infiniband", "ofi+verbs", "ofi+tcp"}, {"ethernet", "ofi+tcp", NULL}, {"loopback", "ofi+tcp", NULL}};
	const json_t            *host = first_host(hosts);
	uint32_t                 nodes_seen = 0;
	json_t                  *one;
	size_t                   i;

	for (unsigned c = 0; c < ARRAY_NR(of_class); c++) {
		for (unsigned k = 1; strcmp(of_class[c][0], net_class) == 0 && k < 3 && p->engine_nr == 0; k++) {
			p->provider = g->provider != NULL ? g->provider : of_class[c][k];
			p->net_class = net_class;
			if (p->provider == NULL)
				break;
			json_array_foreach(json_object_get(host, "interfaces"), i, one) {
				uint32_t node = (uint32_t)json_integer_value(json_object_get(one, "numa_node"));

				if (strcmp(text_of(one, "class"), net_class) != 0 ||
				    !is_kind(text_of(one, "provider"), p->provider) || node > 31 || (nodes_seen & (1u << node)) ||
				    p->engine_nr == ENGINE_NR_MAX ||
				    !all_have_interface(hosts, text_of(one, "device"), p->provider))
					continue;
				nodes_seen |= 1u << node;
				p->engines[p->engine_nr++].iface = text_of(one, "device");
			}
		}
	}
	return p->engine_nr > 0;
}

static int
plan_engines(const struct ctl_generate *g, const json_t *hosts, struct plan *p, char *errors, size_t errors_bytes)
{
	static const char *const classes[] = {"infiniband", "ethernet", "loopback"};
	uint32_t                 have;
	const char              *port = g->fabric_ports;
	unsigned                 c = 0;

	if (g->net_class != NULL)
		(void)plan_network(g, hosts, g->net_class, p);
	while (g->net_class == NULL && c < ARRAY_NR(classes) && !plan_network(g, hosts, classes[c], p))
		c++;
	have = p->engine_nr;
	if (have == 0) {
		snprintf(errors, errors_bytes,
			 "no %s interface offers %s on %s; see `dmg network scan`, and choose with --net-class and --net-provider",
			 g->net_class != NULL ? g->net_class : "network", g->provider != NULL ? g->provider : "a provider",
			 json_object_size(hosts) > 1 ? "all hosts" : "this host");
		return -DER_INVAL;
	}
	p->engine_nr = g->engine_nr != 0 ? g->engine_nr : have;
	for (uint32_t i = 0; i < p->engine_nr; i++) {
		p->engines[i].iface = p->engines[i % have].iface;
		p->engines[i].port = port != NULL && *port != '\0' ? (uint32_t)atoi(port) : PORT_FIRST + i * PORT_STEP;
		port = port != NULL ? strchr(port, ',') : NULL;
		port += port != NULL;
	}
	return 0;
}

/** The key of the most stable name under which every host has a free device; NULL: there is none. */
static const char *
common_name_key(const json_t *hosts, const json_t *device)
{
	static const char *const keys[] = {"by_id", "by_path", "path"};

	for (size_t k = json_object_size(hosts) == 1 ? 0 : 1; k < ARRAY_NR(keys); k++) /* the same ID on two hosts: a shared disk */
		if (text_of(device, keys[k])[0] != '\0' && all_have_device(hosts, keys[k], text_of(device, keys[k])))
			return keys[k];
	return NULL;
}

/** With names of both kinds in one list, two entries could lead to the same disk on another host. */
static bool
needs_kernel_names(const json_t *hosts, const json_t *devices)
{
	json_t *one;
	size_t  i;

	json_array_foreach(devices, i, one) {
		const char *key = text_of(one, "use")[0] == '\0' ? common_name_key(hosts, one) : NULL;

		if (key != NULL && strcmp(key, "path") == 0 && json_object_size(hosts) > 1)
			return true;
	}
	return false;
}

/** Devices are dealt to the engine of their NUMA node; with fewer engines than nodes, in turn. */
static void
plan_storage(const struct ctl_generate *g, const json_t *hosts, struct plan *p)
{
	uint32_t cores = MAX_OF((uint32_t)least(hosts, "cores") / p->engine_nr, 1u);
	json_t  *devices = json_object_get(json_object_get(first_host(hosts), "hardware"), "block_devices"), *one;
	bool     kernel_names = needs_kernel_names(hosts, devices);
	size_t   i;

	p->target_nr = MIN_OF(MAX_OF(cores, 3u) - 2, 16u); /* two are for the engine itself */
	p->helper_nr = p->target_nr / 4;
	for (uint32_t e = 0; e < p->engine_nr; e++)
		p->engines[e].devices = json_array();
	if (g->ram_only)
		return;
	json_array_foreach(devices, i, one) {
		uint32_t    node = (uint32_t)json_integer_value(json_object_get(one, "numa_node"));
		const char *key = kernel_names ? "path" : common_name_key(hosts, one);

		if (text_of(one, "use")[0] == '\0' && key != NULL && all_have_device(hosts, key, text_of(one, key)))
			json_array_append(p->engines[node % p->engine_nr].devices, json_object_get(one, key));
	}
	p->file_gib = MAX_OF(MIN_OF(least(hosts, "free_bytes") / 2 / p->engine_nr / GIB, 1024u), 1u);
}

/* ---- the file ---- */

/** "a, b" or "a b" as a list. */
static json_t *
words(const char *text)
{
	json_t *list = json_array();

	while (*text != '\0') {
		size_t len = strcspn(text, ", ");

		if (len > 0)
			json_array_append_new(list, json_stringn(text, len));
		text += len + (text[len] != '\0');
	}
	return list;
}

static json_t *
engine_config(const struct ctl_generate *g, const struct plan *p, uint32_t i)
{
	const struct plan_engine *e = &p->engines[i];
	json_t                   *mount = json_sprintf("/var/lib/daos/engine%u", i),
	       *storage = json_pack("[{s:s, s:o}]", "class", "ram", "scm_mount", mount);

	if (!g->ram_only && json_array_size(e->devices) > 0)
		json_array_append_new(storage, json_pack("{s:s, s:O}", "class", "kdev", "bdev_list", e->devices));
	else if (!g->ram_only)
		json_array_append_new(storage,
				      json_pack("{s:s, s:[o], s:I}", "class", "file", "bdev_list",
						json_sprintf("/var/lib/daos/disk%u", i), "bdev_size", (json_int_t)p->file_gib));
	return json_pack("{s:i, s:i, s:s, s:i, s:o, s:o}", "targets", (int)p->target_nr, "nr_xs_helpers", (int)p->helper_nr,
			 "fabric_iface", e->iface, "fabric_iface_port", (int)e->port, "log_file",
			 json_sprintf("/var/log/daos_engine.%u.log", i), "storage", storage);
}

int
ctl_generate(const struct ctl_generate *g, const json_t *hosts, json_t **ret_config, char *errors, size_t errors_bytes)
{
	struct plan p = {0};
	json_t     *config, *engines = json_array();
	int         rc = plan_engines(g, hosts, &p, errors, errors_bytes);

	if (rc != 0) {
		json_decref(engines);
		return rc;
	}
	plan_storage(g, hosts, &p);
	config = json_pack("{s:s, s:o, s:s}", "name", "daos_server", "mgmt_svc_replicas", words(g->replicas), "provider",
			   p.provider);
	json_object_set_new(config, "fabric_security", json_string("signed"));
	json_object_set_new(config, "fabric_key", json_string("/etc/daos/certs/fabric.key"));
	if (g->metadata != NULL)
		json_object_set_new(config, "control_metadata", json_pack("{s:s}", "path", g->metadata));
	json_object_set_new(config, "transport_config",
			    json_pack("{s:s, s:s, s:s}", "ca_cert", "/etc/daos/certs/daosCA.crt", "cert",
				      "/etc/daos/certs/server.crt", "key", "/etc/daos/certs/server.key"));
	for (uint32_t i = 0; i < p.engine_nr; i++) {
		json_array_append_new(engines, engine_config(g, &p, i));
		json_decref(p.engines[i].devices);
	}
	json_object_set_new(config, "engines", engines);
	*ret_config = config;
	return 0;
}

static void print_yaml(const json_t *value, int indent, bool first, FILE *f);

static void
print_scalars(const json_t *list, FILE *f)
{
	json_t *one;
	size_t  i;

	fputc('[', f);
	json_array_foreach(list, i, one)
		fprintf(f, "%s\"%s\"", i > 0 ? ", " : "", json_string_value(one));
	fputs("]\n", f);
}

static void
print_member(const char *key, const json_t *value, int indent, FILE *f)
{
	fprintf(f, "%s:", key);
	if (json_is_integer(value)) {
		fprintf(f, " %lld\n", (long long)json_integer_value(value));
	} else if (json_is_string(value)) {
		fprintf(f, " %s\n", json_string_value(value));
	} else if (json_is_array(value) && !json_is_object(json_array_get(value, 0))) {
		fputc(' ', f);
		print_scalars(value, f);
	} else {
		fputc('\n', f);
		print_yaml(value, json_is_array(value) ? indent : indent + 2, false, f);
	}
}

/** @param first  the line has its indent already */
static void
print_yaml(const json_t *value, int indent, bool first, FILE *f)
{
	const char *key;
	json_t     *one;
	size_t      i;

	json_array_foreach(value, i, one) {
		fprintf(f, "%*s- ", indent, "");
		print_yaml(one, indent + 2, true, f);
	}
	json_object_foreach((json_t *)value, key, one) {
		if (!first)
			fprintf(f, "%*s", indent, "");
		first = false;
		print_member(key, one, indent, f);
	}
}

/* ---- the commands ---- */

const struct cli_opt ctl_generate_opts[] = {
	{"ms-replicas", 'r', CLI_VALUE, "HOSTS", "hosts that run the management service (default localhost)", .adds = true},
	{"access-points", 'a', CLI_VALUE, "HOSTS", "", .hidden = true},
	{"num-engines", 'e', CLI_VALUE, "N", "number of engines per host (default: one for each NUMA node with an interface)"},
	{"scm-only", 's', CLI_FLAG, NULL, "use no disks: data is kept in memory and is lost when an engine stops"},
	{"net-class", 'c', CLI_VALUE, "CLASS", "ethernet or infiniband (default: the fastest class that all hosts have)"},
	{"net-provider", 'p', CLI_VALUE, "NAME", "fabric provider, such as ofi+tcp"},
	{"use-tmpfs-scm", 't', CLI_FLAG, NULL, "accepted for compatibility; has no effect", .hidden = true},
	{"control-metadata-path", 'm', CLI_VALUE, "PATH", "directory of the system database"},
	{"fabric-ports", 'f', CLI_VALUE, "PORTS", "first port of each engine (default 31416,32416,...)"},
	{"skip-prep", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};

int
ctl_generate_parse(struct cli *cli, struct ctl_generate *g)
{
	const char *nr = cli_get(cli, "num-engines"), *net_class = cli_get(cli, "net-class");

	*g = (struct ctl_generate){.replicas = cli_has(cli, "ms-replicas") ? cli_get(cli, "ms-replicas")
									   : cli_get(cli, "access-points"),
				   .net_class = net_class,
				   .provider = cli_get(cli, "net-provider"),
				   .metadata = cli_get(cli, "control-metadata-path"),
				   .fabric_ports = cli_get(cli, "fabric-ports"),
				   .engine_nr = nr != NULL ? (uint32_t)atoi(nr) : 0,
				   .ram_only = cli_has(cli, "scm-only")};
	if (g->replicas == NULL)
		g->replicas = "localhost";
	if (nr != NULL && (strspn(nr, "0123456789") != strlen(nr) || g->engine_nr == 0 || g->engine_nr > ENGINE_NR_MAX))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--num-engines=%s: expected a number from 1 to %d", nr, ENGINE_NR_MAX);
	if (g->fabric_ports != NULL && g->fabric_ports[strspn(g->fabric_ports, "0123456789, ")] != '\0')
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--fabric-ports=%s: expected numbers such as 31416,32416",
				g->fabric_ports);
	if (net_class != NULL && strcmp(net_class, "ethernet") != 0 && strcmp(net_class, "infiniband") != 0)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--net-class=%s: expected ethernet or infiniband", net_class);
	return CLI_OK;
}

int
ctl_generate_print(struct cli *cli, const struct ctl_generate *g, json_t *hosts)
{
	json_t *config = NULL;
	char    errors[1024];
	int     rc = ctl_generate(g, hosts, &config, errors, sizeof(errors));

	json_decref(hosts);
	if (rc != 0)
		return cli_fail(cli, CLI_FAILED, rc, "%s", errors);
	if (cli->json)
		return cli_json_out(cli, config, NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	puts("# /etc/daos/daos_server.yml, the same on all storage hosts. `daos_server config check` tests it, `daos_server cert "
	     "generate`\n"
	     "# makes the certificates, and `dmg storage format` erases the devices in bdev_list.");
	print_yaml(config, 0, false, stdout);
	json_decref(config);
	return CLI_OK;
}
