/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/dmg/dmg_json.h"

#include <ctype.h>
#include <string.h>

#include "base/util.h"
#include "control/common/ctl_json.h"
#include "control/dmg/dmg.h"

/** A new reference to a member; null if there is no such member. */
static json_t *
member_or_null(const json_t *obj, const char *key)
{
	json_t *value = json_object_get(obj, key);

	return value != NULL ? json_incref(value) : json_null();
}

/* ---- replies of several hosts ---- */

/** {host: message} becomes {message: hosts}. */
static void
host_errors_convert(json_t *resp)
{
	json_t     *by_message = json_object(), *message;
	const char *host;

	json_object_foreach(json_object_get(resp, "host_errors"), host, message) {
		const char *text = json_string_value(message), *others = jstr(by_message, text);

		json_object_set_new(by_message, text, json_sprintf("%s%s%s", others, others[0] != '\0' ? "," : "", host));
	}
	json_object_set_new(resp, "host_errors", by_message);
}

/**
 * Public DAOS groups hosts with equal results, under keys that mean nothing. Here each host is a group of its own. @describe makes
 * the entry of one host from its reply.
 */
static void
host_map_add(json_t *resp, const char *name, json_t *(*describe)(const char *host, const json_t *reply))
{
	json_t     *map = json_object(), *reply;
	const char *host;

	json_object_foreach(json_object_get(resp, "host_responses"), host, reply) {
		char key[24];

		snprintf(key, sizeof(key), "%zu", json_object_size(map) + 1);
		json_object_set_new(map, key, describe(host, reply));
	}
	json_object_set_new(resp, name, map);
}

/* ---- storage ---- */

static const char *
device_state(const json_t *dev)
{
	static const char *const states[][2] = {
		{"ok", "NORMAL"}, {"unformatted", "NEW"}, {"faulty", "EVICTED"}, {"damaged", "EVICTED"}, {"missing", "UNPLUGGED"},
	};

	for (size_t i = 0; i < ARRAY_NR(states); i++)
		if (strcmp(jstr(dev, "state"), states[i][0]) == 0)
			return states[i][1];
	return "UNKNOWN";
}

/** The engine counts failed reads and writes together, so they are all reported as bio_read_errs. */
static json_t *
health_describe(const json_t *health)
{
	if (health == NULL)
		return json_null();
	return json_pack("{s:I, s:I, s:I}", "bio_read_errs", (json_int_t)jint(health, "errors"), "checksum_errs",
			 (json_int_t)jint(health, "checksum_errors"), "host_bytes_written",
			 (json_int_t)jint(health, "write_bytes"));
}

/** A device is addressed by its path, where public DAOS has a PCI address. */
static json_t *
controller_describe(const json_t *dev)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:[{s:i, s:I}]}", "model", jstr(dev, "model"), "serial",
			 jstr(dev, "serial"), "pci_addr", jstr(dev, "path"), "dev_state", device_state(dev), "led_state", "NA",
			 "health_stats", health_describe(json_object_get(dev, "health")), "namespaces", "id", 1, "size",
			 (json_int_t)jint(dev, "size_bytes"));
}

static json_t *
smd_device_describe(const json_t *dev)
{
	static const char *const names[] = {"data", "meta", "wal"}; /* by the number of their bit */
	char                     roles[32] = "";
	size_t                   len = 0, i;
	json_t                  *role;
	int                      bits = 0;

	json_array_foreach(json_object_get(dev, "roles"), i, role)
		for (size_t bit = 0; bit < ARRAY_NR(names); bit++)
			bits |= strcmp(json_string_value(role) ?: "", names[bit]) == 0 ? 1 << bit : 0;
	for (size_t bit = 0; bit < ARRAY_NR(names); bit++)
		if (bits & 1 << bit)
			len += (size_t)snprintf(roles + len, sizeof(roles) - len, "%s%s", len > 0 ? "," : "", names[bit]);
	return json_pack("{s:s, s:o, s:I, s:I, s:I, s:s, s:i, s:o}", "uuid", jstr(dev, "uuid"), "tgt_ids",
			 member_or_null(dev, "tgt_ids"), "rank", (json_int_t)jint(dev, "rank"), "total_bytes",
			 (json_int_t)jint(dev, "size_bytes"), "avail_bytes", (json_int_t)jint(dev, "free_bytes"), "roles", roles,
			 "role_bits", bits, "ctrlr", controller_describe(dev));
}

/** The entry of a host in a map of storage. @key is the member of "storage" that the command fills; @value is taken. */
static json_t *
host_storage_make(const char *host, const char *key, json_t *value)
{
	json_t *storage = json_pack("{s:n, s:n, s:n, s:n, s:n, s:b, s:n}", "nvme_devices", "scm_modules", "scm_namespaces",
				    "scm_mount_points", "smd_info", "reboot_required", 0, "mem_info");

	json_object_set_new(storage, key, value);
	return json_pack("{s:o, s:s}", "storage", storage, "hosts", host);
}

static json_t *
devices_describe(const char *host, const json_t *reply)
{
	json_t *devices = json_array(), *dev;
	size_t  i;

	json_array_foreach(json_object_get(reply, "bdevs"), i, dev)
		json_array_append_new(devices, smd_device_describe(dev));
	return host_storage_make(host, "smd_info", json_pack("{s:o, s:n}", "devices", devices, "pools"));
}

static json_t *
leds_describe(const char *host, const json_t *reply)
{
	json_t *devices = json_array(), *led;
	size_t  i;

	json_array_foreach(json_object_get(reply, "leds"), i, led)
		json_array_append_new(devices, json_pack("{s:s, s:{s:s, s:s}}", "uuid", jstr(led, "id"), "ctrlr", "pci_addr",
							 jstr(led, "device"), "led_state", jstr(led, "state")));
	return host_storage_make(host, "smd_info", json_pack("{s:o, s:n}", "devices", devices, "pools"));
}

/** The shards of a pool on the host's ranks are listed under the pool's UUID. */
static json_t *
pools_describe(const char *host, const json_t *reply)
{
	json_t *pools = json_object(), *shards;
	size_t  i;

	json_array_foreach(json_object_get(reply, "pools"), i, shards) {
		const char *uuid = jstr(shards, "uuid");

		if (json_object_get(pools, uuid) == NULL)
			json_object_set_new(pools, uuid, json_array());
		json_array_append_new(json_object_get(pools, uuid),
				      json_pack("{s:s, s:o, s:I}", "uuid", uuid, "tgt_ids", member_or_null(shards, "tgt_ids"),
						"rank", (json_int_t)jint(shards, "rank")));
	}
	return host_storage_make(host, "smd_info", json_pack("{s:n, s:o}", "devices", "pools", pools));
}

static json_t *
scan_describe(const char *host, const json_t *reply)
{
	const json_t *memory = json_object_get(reply, "mem_info");
	json_t       *controllers = json_array(), *dev, *entry, *storage;
	size_t        i;

	json_array_foreach(json_object_get(reply, "bdevs"), i, dev) {
		json_t *controller = controller_describe(dev);

		json_object_set_new(controller, "smd_devices",
				    jstr(dev, "uuid")[0] != '\0' ? json_pack("[o]", smd_device_describe(dev)) : json_null());
		json_array_append_new(controllers, controller);
	}
	entry = host_storage_make(host, "nvme_devices", controllers);
	storage = json_object_get(entry, "storage");
	json_object_set_new(storage, "scm_mount_points", member_or_null(reply, "scm_mount_points"));
	json_object_set_new(storage, "mem_info",
			    json_pack("{s:I, s:I}", "mem_total_kb", (json_int_t)(jint(memory, "total_bytes") / 1024),
				      "mem_available_kb", (json_int_t)(jint(memory, "available_bytes") / 1024)));
	return entry;
}

static json_t *
format_describe(const char *host, const json_t *reply)
{
	json_t *mounts = json_array(), *controllers = json_array(), *engine, *dev, *entry;
	size_t  i, k;

	json_array_foreach(json_object_get(reply, "engines"), i, engine) {
		const char *info = jint(engine, "status") == 0 ? "CTL_SUCCESS" : jstr(engine, "error");

		json_array_append_new(mounts, json_pack("{s:s, s:s}", "path", jstr(engine, "scm_mount"), "info", info));
		json_array_foreach(json_object_get(engine, "bdevs"), k, dev)
			json_array_append_new(controllers, json_pack("{s:s, s:s}", "pci_addr", jstr(dev, "path"), "info", info));
	}
	entry = host_storage_make(host, "nvme_devices", controllers);
	json_object_set_new(json_object_get(entry, "storage"), "scm_mount_points", mounts);
	return entry;
}

static json_t *
space_describe(const json_t *engine, const char *total, const char *available, const char *usable)
{
	return json_pack("{s:I, s:I, s:I, s:I}", "rank", (json_int_t)jint(engine, "rank"), "total_bytes",
			 (json_int_t)jint(engine, total), "avail_bytes", (json_int_t)jint(engine, available), "usable_bytes",
			 (json_int_t)jint(engine, usable));
}

/** An engine's space for metadata appears as one SCM namespace, and its space for data as one device. */
static json_t *
usage_describe(const char *host, const json_t *reply)
{
	json_t *namespaces = json_array(), *controllers = json_array(), *engine, *entry;
	size_t  i;

	json_array_foreach(json_object_get(reply, "engines"), i, engine) {
		json_array_append_new(namespaces, json_pack("{s:I, s:o}", "size", (json_int_t)jint(engine, "scm_total"), "mount",
							    space_describe(engine, "scm_total", "scm_free", "scm_usable")));
		json_array_append_new(controllers, json_pack("{s:[o]}", "smd_devices",
							     space_describe(engine, "nvme_total", "nvme_free", "nvme_usable")));
	}
	entry = host_storage_make(host, "nvme_devices", controllers);
	json_object_set_new(json_object_get(entry, "storage"), "scm_namespaces", namespaces);
	return entry;
}

static json_t *
fabric_describe(const char *host, const json_t *reply)
{
	json_t     *interfaces = json_array(), *seen = json_object(), *providers = json_array(), *item;
	const char *provider;
	size_t      i;

	json_array_foreach(json_object_get(reply, "interfaces"), i, item) {
		json_array_append_new(interfaces, json_pack("{s:s, s:s, s:I}", "Provider", jstr(item, "provider"), "Device",
							    jstr(item, "device"), "NumaNode", (json_int_t)jint(item, "numa_node")));
		json_object_set_new(seen, jstr(item, "provider"), json_true());
	}
	json_object_foreach(seen, provider, item)
		json_array_append_new(providers, json_string(provider));
	json_decref(seen);
	return json_pack("{s:{s:o, s:o, s:I, s:I}, s:s}", "HostFabric", "Interfaces", interfaces, "Providers", providers,
			 "NumaCount", (json_int_t)jint(reply, "numa_nodes"), "CoresPerNuma",
			 (json_int_t)jint(reply, "cores_per_numa"), "HostSet", host);
}

/* ---- the system. Each function takes a reply and returns the document. ---- */

static json_t *
version_convert(json_t *resp)
{
	json_t *first = json_object_iter_value(json_object_iter(json_object_get(resp, "host_responses")));

	json_object_update_missing(resp, first);
	return resp;
}

static json_t *
members_convert(json_t *resp)
{
	json_t *member;
	size_t  i;

	json_array_foreach(json_object_get(resp, "members"), i, member)
		json_object_set_new(member, "secondary_fabric_uris", member_or_null(member, "secondary_uris"));
	return resp;
}

/** Public DAOS capitalizes most names here, and has the state in lower case. */
static json_t *
rank_results_convert(json_t *resp)
{
	json_t *results = json_array(), *one;
	size_t  i;

	json_array_foreach(json_object_get(resp, "results"), i, one) {
		char state[32];

		snprintf(state, sizeof(state), "%s", jstr(one, "state"));
		for (char *at = state; *at != '\0'; at++)
			*at = (char)tolower((unsigned char)*at);
		json_array_append_new(results,
				      json_pack("{s:s, s:s, s:I, s:s, s:b, s:s}", "state", state, "Addr", jstr(one, "addr"), "Rank",
						(json_int_t)jint(one, "rank"), "Action", jstr(one, "action"), "Errored",
						json_is_true(json_object_get(one, "errored")), "Msg", jstr(one, "msg")));
	}
	json_object_set_new(resp, "Results", results);
	return resp;
}

static json_t *
system_props_convert(json_t *resp)
{
	static const char *const descriptions[][2] = {
		{"daos_version", "DAOS version"},
		{"daos_system", "DAOS system name"},
		{"pool_scrub_mode", "Checksum scrubbing mode"},
		{"pool_scrub_thresh", "Checksum scrubbing threshold"},
		{"self_heal", "Self-heal policy for the system"},
	};
	json_t     *list = json_array(), *value;
	const char *key;

	json_object_foreach(json_object_get(resp, "properties"), key, value) {
		const char *description = key;

		for (size_t i = 0; i < ARRAY_NR(descriptions); i++)
			description = strcmp(key, descriptions[i][0]) == 0 ? descriptions[i][1] : description;
		json_array_append_new(list, json_pack("{s:s, s:O, s:s}", "key", key, "value", value, "description", description));
	}
	json_decref(resp);
	return list;
}

static json_t *
reports_convert(json_t *resp)
{
	if (json_array_size(json_object_get(resp, "reports")) == 0)
		json_object_set_new(resp, "reports", json_null());
	return resp;
}

/* ---- pools ---- */

static json_t *
pools_convert(json_t *resp)
{
	ctl_json_ranks_convert(resp);
	return resp;
}

static json_t *
targets_convert(json_t *resp)
{
	json_object_set_new(resp, "status", json_integer(0));
	json_object_set_new(resp, "Infos", member_or_null(resp, "infos"));
	return resp;
}

/** The value of a property that counts something is a number. Its text moves to "text". */
static json_t *
pool_props_convert(json_t *resp)
{
	json_t *prop;
	size_t  i;

	json_array_foreach(resp, i, prop) {
		json_t *value = json_incref(json_object_get(prop, "number"));

		if (strcmp(jstr(prop, "name"), "svc_list") == 0)
			value = ctl_json_rank_array(jstr(prop, "value"));
		json_object_set_new(prop, "text", member_or_null(prop, "value"));
		if (value != NULL)
			json_object_set_new(prop, "value", value);
		json_object_del(prop, "number");
	}
	return resp;
}

static json_t *
acl_convert(json_t *resp)
{
	json_object_set_new(resp, "ACL", json_copy(resp));
	return resp;
}

/* ---- commands ---- */

static const struct conversion {
	const char *group, *command; /**< the first and the last word of the command */
	json_t *(*convert)(json_t *resp);
	const char *host_map; /**< the name of a map of hosts to add, whose entries @describe makes */
	json_t *(*describe)(const char *host, const json_t *reply);
} conversions[] = {
	{"check", "query", reports_convert},
	{"network", "scan", NULL, "HostFabrics", fabric_describe},
	{"pool", "delete-acl", acl_convert},
	{"pool", "get-acl", acl_convert},
	{"pool", "get-prop", pool_props_convert},
	{"pool", "list", pools_convert},
	{"pool", "overwrite-acl", acl_convert},
	{"pool", "query", pools_convert},
	{"pool", "query-targets", targets_convert},
	{"pool", "update-acl", acl_convert},
	{"pool", "upgrade", pools_convert},
	{"server-version", "server-version", version_convert},
	{"storage", "check", NULL, "host_storage_map", leds_describe},
	{"storage", "device-health", NULL, "host_storage_map", devices_describe},
	{"storage", "format", NULL, "HostStorage", format_describe},
	{"storage", "identify", NULL, "host_storage_map", leds_describe},
	{"storage", "list-devices", NULL, "host_storage_map", devices_describe},
	{"storage", "list-pools", NULL, "host_storage_map", pools_describe},
	{"storage", "scan", NULL, "HostStorage", scan_describe},
	{"storage", "usage", NULL, "HostStorage", usage_describe},
	{"system", "clear-exclude", rank_results_convert},
	{"system", "exclude", rank_results_convert},
	{"system", "get-prop", system_props_convert},
	{"system", "list-pools", pools_convert},
	{"system", "query", members_convert},
	{"system", "start", rank_results_convert},
	{"system", "stop", rank_results_convert},
};

static const struct conversion *
conversion_find(const struct cli *cli)
{
	const char *group = cli->path[0]->name, *command = cli->path[cli->depth - 1]->name;

	if (cli->depth > 2 && strcmp(group, "storage") != 0) /* `system rebuild stop` is not `system stop` */
		return NULL;
	for (size_t i = 0; i < ARRAY_NR(conversions); i++)
		if (strcmp(conversions[i].group, group) == 0 && strcmp(conversions[i].command, command) == 0)
			return &conversions[i];
	return NULL;
}

json_t *
dmg_json_convert(const struct cli *cli, json_t *response)
{
	const struct conversion *conversion = conversion_find(cli);

	if (ctl_json_is_legacy())
		return response;
	if (json_object_get(response, "host_errors") != NULL)
		host_errors_convert(response);
	if (conversion != NULL && conversion->host_map != NULL)
		host_map_add(response, conversion->host_map, conversion->describe);
	return conversion != NULL && conversion->convert != NULL ? conversion->convert(response) : response;
}
