/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <ctype.h>
#include <daos_errno.h>
#include <daos_types.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/util.h"
#include "cli/cli_text.h"
#include "control/common/ctl_addr.h"
#include "control/hardware/ctl_nvme.h"
#include "control/server/server_config.h"
#include "control/server/sysdb/server_db.h"
#include "na/auth/na_ticket.h"

/** Streams of an engine besides targets and helpers: the one that serves the system, and SWIM's. */
#define SYSTEM_STREAM_NR 2

#define OPT CYAML_FLAG_OPTIONAL
#define STR(key, type, member) CYAML_FIELD_STRING_PTR(key, OPT | CYAML_FLAG_POINTER, type, member, 0, 4096)
#define PERIOD(key, member) \
	CYAML_FIELD_STRING_PTR(key, OPT | CYAML_FLAG_POINTER | CTL_FLAG_PERIOD, struct server_config, member, 0, 4096)

static const cyaml_schema_value_t string_schema = {CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char, 0, 4096)};
#define STRS(key, type, member) CYAML_FIELD_SEQUENCE(key, OPT | CYAML_FLAG_POINTER, type, member, &string_schema, 0, 1024)

static const cyaml_schema_value_t number_schema = {CYAML_VALUE_UINT(CYAML_FLAG_DEFAULT, uint32_t)};
#define NUMBERS(key, type, member) CYAML_FIELD_SEQUENCE(key, OPT | CYAML_FLAG_POINTER, type, member, &number_schema, 0, 64)

static const cyaml_schema_field_t faulty_fields[] = {
	CTL_FIELD_BOOL("enable", OPT, struct server_auto_faulty, enable),
	CYAML_FIELD_UINT_PTR("max_io_errs", OPT | CYAML_FLAG_POINTER, struct server_auto_faulty, max_io_errs),
	CYAML_FIELD_UINT_PTR("max_csum_errs", OPT | CYAML_FLAG_POINTER, struct server_auto_faulty, max_csum_errs),
	CYAML_FIELD_END};

static const cyaml_schema_field_t tier_fields[] = {
    STR("class", struct server_tier, class),
    STR("scm_mount", struct server_tier, scm_mount),
    STR("scm_size", struct server_tier, scm_size),
    CYAML_FIELD_IGNORE("scm_list", OPT),
    CYAML_FIELD_IGNORE("scm_hugepages_disabled", OPT),
    STRS("bdev_list", struct server_tier, bdev_list),
    STR("bdev_size", struct server_tier, bdev_size),
    STRS("bdev_roles", struct server_tier, bdev_roles),
    CYAML_FIELD_IGNORE("bdev_busid_range", OPT),
    CYAML_FIELD_MAPPING_PTR("bdev_auto_faulty", OPT | CYAML_FLAG_POINTER, struct server_tier, bdev_auto_faulty, faulty_fields),
    CYAML_FIELD_IGNORE("spdk_iobuf", OPT),
    CYAML_FIELD_END};
static const cyaml_schema_value_t tier_schema = {CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct server_tier, tier_fields)};

static const cyaml_schema_field_t engine_fields[] = {
    CYAML_FIELD_UINT("targets", OPT, struct server_engine_config, targets),
    CYAML_FIELD_UINT("nr_xs_helpers", OPT, struct server_engine_config, nr_xs_helpers),
    CYAML_FIELD_UINT_PTR("pinned_numa_node", OPT | CYAML_FLAG_POINTER, struct server_engine_config, pinned_numa_node),
    CYAML_FIELD_UINT_PTR("first_core", OPT | CYAML_FLAG_POINTER, struct server_engine_config, first_core),
    CYAML_FIELD_IGNORE("bypass_health_chk", OPT),
    STR("fabric_iface", struct server_engine_config, fabric_iface),
    STR("fabric_iface_port", struct server_engine_config, fabric_iface_port),
    NUMBERS("secondary_provider_endpoints", struct server_engine_config, secondary_endpoints),
    STR("log_mask", struct server_engine_config, log_mask),
    STR("log_file", struct server_engine_config, log_file),
    STRS("env_vars", struct server_engine_config, env_vars),
    CYAML_FIELD_SEQUENCE("storage", OPT | CYAML_FLAG_POINTER, struct server_engine_config, storage, &tier_schema, 0, 16),
    CYAML_FIELD_END};
static const cyaml_schema_value_t engine_schema = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_DEFAULT, struct server_engine_config, engine_fields)};

static const cyaml_schema_field_t metadata_fields[] = {
	CYAML_FIELD_STRING_PTR("path", OPT | CYAML_FLAG_POINTER, typeof(((struct server_config *)0)->control_metadata), path, 0,
			       4096),
	CYAML_FIELD_STRING_PTR("device", OPT | CYAML_FLAG_POINTER, typeof(((struct server_config *)0)->control_metadata), device, 0,
			       4096),
	CYAML_FIELD_END};

static const cyaml_schema_field_t telemetry_fields[] = {
	CYAML_FIELD_UINT("telemetry_port", OPT, struct server_telemetry, port),
	CYAML_FIELD_END,
};

static const cyaml_schema_field_t config_fields[] = {
	STR("name", struct server_config, name),
	STRS("mgmt_svc_replicas", struct server_config, ms_replicas),
	CTL_FIELD_BOOL("mgmt_svc_spread", OPT, struct server_config, ms_spread),
	STRS("access_points", struct server_config, access_points),
	CYAML_FIELD_MAPPING("control_metadata", OPT, struct server_config, control_metadata, metadata_fields),
	CYAML_FIELD_UINT("port", OPT | CTL_FLAG_NOT_ZERO, struct server_config, port),
	STR("control_iface", struct server_config, control_iface),
	CYAML_FIELD_MAPPING("transport_config", OPT, struct server_config, transport_config, ctl_transport_fields),
	STR("fault_path", struct server_config, fault_path),
	CYAML_FIELD_IGNORE("fault_cb", OPT),
	STR("provider", struct server_config, provider),
	NUMBERS("secondary_provider_endpoints", struct server_config, secondary_endpoints),
	PERIOD("crt_timeout", crt_timeout_text),
	STR("fabric_security", struct server_config, fabric_security),
	STR("fabric_key", struct server_config, fabric_key),
	STR("ca_key", struct server_config, ca_key),
	CYAML_FIELD_IGNORE("disable_srx", OPT),
	CYAML_FIELD_IGNORE("fabric_auth_key", OPT),
	CYAML_FIELD_IGNORE("core_dump_filter", OPT),
	CYAML_FIELD_IGNORE("bdev_exclude", OPT),
	CYAML_FIELD_IGNORE("disable_vfio", OPT),
	CYAML_FIELD_IGNORE("disable_vmd", OPT),
	CYAML_FIELD_IGNORE("disable_hotplug", OPT),
	CYAML_FIELD_IGNORE("hyperthreads", OPT),
	STR("socket_dir", struct server_config, socket_dir),
	CYAML_FIELD_IGNORE("nr_hugepages", OPT),
	CYAML_FIELD_IGNORE("disable_hugepages", OPT),
	CYAML_FIELD_IGNORE("allow_numa_imbalance", OPT),
	CYAML_FIELD_IGNORE("allow_thp", OPT),
	CYAML_FIELD_IGNORE("kernel_config_path", OPT),
	CYAML_FIELD_IGNORE("system_ram_reserved", OPT),
	STR("control_log_mask", struct server_config, control_log_mask),
	STR("control_log_file", struct server_config, control_log_file),
	CYAML_FIELD_IGNORE("control_log_json", OPT),
	CYAML_FIELD_IGNORE("helper_log_file", OPT),
	CYAML_FIELD_IGNORE("firmware_helper_log_file", OPT),
	CYAML_FIELD_UINT("telemetry_port", OPT, struct server_config, telemetry_port),
	CYAML_FIELD_MAPPING("telemetry_config", OPT, struct server_config, telemetry_config, telemetry_fields),
	CYAML_FIELD_UINT("console_port", OPT, struct server_config, console_port),
	STR("console_cert", struct server_config, console_cert),
	STR("console_key", struct server_config, console_key),
	CTL_FIELD_BOOL("disable_engine_auto_restart", OPT, struct server_config, disable_engine_auto_restart),
	PERIOD("engine_auto_restart_min_delay", restart_delay_text),
	STRS("client_env_vars", struct server_config, client_env_vars),
	CYAML_FIELD_IGNORE("support_config", OPT),
	CYAML_FIELD_SEQUENCE("engines", OPT | CYAML_FLAG_POINTER, struct server_config, engines, &engine_schema, 0, 64),
	CYAML_FIELD_END};
static const cyaml_schema_value_t config_schema = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_POINTER, struct server_config, config_fields)};

int
server_size(const char *text, uint64_t *ret_bytes)
{
	uint64_t bytes;

	if (text_parse_size_as(text, TEXT_BARE_GIB, &bytes) != 0 || bytes > INT64_MAX)
		return -DER_INVAL;
	*ret_bytes = bytes;
	return 0;
}

const struct server_tier *
server_ram_tier(const struct server_engine_config *engine)
{
	uint32_t i;

	for (i = 0; i < engine->storage_count; i++)
		if (engine->storage[i].class != NULL && strcmp(engine->storage[i].class, "ram") == 0)
			return &engine->storage[i];
	return NULL;
}

uint32_t
server_tier_roles(const struct server_tier *tier)
{
	uint32_t i, roles = 0;

	for (i = 0; i < tier->bdev_roles_count; i++)
		roles |= strcmp(tier->bdev_roles[i], "wal") == 0    ? 1
			 : strcmp(tier->bdev_roles[i], "meta") == 0 ? 2
			 : strcmp(tier->bdev_roles[i], "data") == 0 ? 4
								    : 8;
	return tier->bdev_roles_count ? roles : 7;
}

/* ---- checks ---- */

struct checker {
	char  *errors;
	size_t bytes;
};

static int __attribute__((format(printf, 2, 3)))
refuse(struct checker *c, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(c->errors, c->bytes, fmt, ap);
	va_end(ap);
	return -DER_INVAL;
}

static int
check_tier_paths(struct checker *c, const struct server_tier *t, uint32_t e, uint32_t i)
{
	char     key[64];
	uint32_t k;
	int      rc;

	snprintf(key, sizeof(key), "engines[%u].storage[%u]: scm_mount", e, i);
	rc = ctl_path_check(key, t->scm_mount, c->errors, c->bytes);
	snprintf(key, sizeof(key), "engines[%u].storage[%u]: bdev_list", e, i);
	for (k = 0; k < t->bdev_list_count && rc == 0; k++)
		rc = ctl_path_check(key, t->bdev_list[k], c->errors, c->bytes);
	return rc;
}

static int
check_tier(struct checker *c, const struct server_tier *t, uint32_t e, uint32_t i, uint32_t *roles)
{
	uint64_t bytes = 0;
	int      rc;

	if (t->class == NULL)
		return refuse(c, "engines[%u].storage[%u]: class is missing (ram, file, kdev or nvme)", e, i);
	rc = check_tier_paths(c, t, e, i);
	if (rc != 0)
		return rc;
	if (strcmp(t->class, "ram") == 0) {
		if (t->scm_mount == NULL)
			return refuse(
				c, "engines[%u].storage[%u]: scm_mount is missing: specify a directory for the engine's own files",
				e, i);
		if (t->scm_size != NULL && server_size(t->scm_size, &bytes) != 0)
			return refuse(c, "engines[%u].storage[%u]: scm_size '%s' is not a valid size, such as 4 (GiB) or 512MiB", e,
				      i, t->scm_size);
		return 0;
	}
	if (strcmp(t->class, "dcpm") == 0)
		return refuse(c,
			      "engines[%u].storage[%u]: class dcpm is not supported without a tier of class nvme: use class ram, "
			      "and a tier of class kdev with the block device (/dev/pmem0)",
			      e, i);
	if (strcmp(t->class, "file") != 0 && strcmp(t->class, "kdev") != 0)
		return refuse(c, "engines[%u].storage[%u]: class '%s' is unknown (ram, file, kdev or nvme)", e, i, t->class);
	if (t->bdev_list_count == 0)
		return refuse(c, "engines[%u].storage[%u]: bdev_list is empty: specify the %s", e, i,
			      strcmp(t->class, "file") == 0 ? "file's path" : "block device");
	if (strcmp(t->class, "file") == 0) {
		if (t->bdev_size == NULL)
			return refuse(c,
				      "engines[%u].storage[%u]: bdev_size is missing: specify the size of the file, such as 4 "
				      "(GiB) or 512MiB",
				      e, i);
		if (server_size(t->bdev_size, &bytes) != 0)
			return refuse(
				c, "engines[%u].storage[%u]: bdev_size '%s' is not a valid size, such as 4 (GiB), 8.5GiB or 512MiB",
				e, i, t->bdev_size);
		if (bytes < (256u << 20))
			return refuse(c, "engines[%u].storage[%u]: bdev_size %s is below 256MiB", e, i, t->bdev_size);
	}
	if (server_tier_roles(t) & 8)
		return refuse(c, "engines[%u].storage[%u]: bdev_roles may contain only wal, meta and data", e, i);
	*roles |= server_tier_roles(t);
	return 0;
}

/** Of secondary_provider_endpoints; @where "" or "engines[0]: ". */
static int
check_endpoints(struct checker *c, const uint32_t *endpoints, uint32_t nr, uint32_t secondary_nr, const char *where)
{
	uint32_t i;

	if (nr > 0 && nr != secondary_nr)
		return refuse(c, "%ssecondary_provider_endpoints has %u value%s, expected one for each secondary provider: %u",
			      where, nr, nr == 1 ? "" : "s", secondary_nr);
	for (i = 0; i < nr; i++)
		if (endpoints[i] == 0)
			return refuse(c, "%ssecondary_provider_endpoints: value %u is 0, expected 1 or more", where, i + 1);
	return 0;
}

uint64_t
server_engine_port_nr(const struct server_engine_config *eng)
{
	return (uint64_t)eng->targets + eng->nr_xs_helpers + SYSTEM_STREAM_NR;
}

/** Two engines of one host: neither may have the other's directory, or ports. */
static int
check_pair(struct checker *c, const struct server_config *cfg, uint32_t k, uint32_t i)
{
	const struct server_engine_config *a = &cfg->engines[k], *b = &cfg->engines[i];
	uint32_t                           n, m;

	if (strcmp(server_ram_tier(a)->scm_mount, server_ram_tier(b)->scm_mount) == 0)
		return refuse(c, "engines[%u] and engines[%u] have the same scm_mount", k, i);
	for (n = 0; n < a->fabric.nr; n++) {
		for (m = 0; m < b->fabric.nr; m++) {
			const struct server_provider *p = &a->fabric.of[n], *q = &b->fabric.of[m];

			if (strcmp(p->iface, q->iface) == 0 && p->port < q->port + server_engine_port_nr(b) &&
			    q->port < p->port + server_engine_port_nr(a))
				return refuse(c,
					      "engines[%u] and engines[%u]: fabric_iface_port %u and %u overlap on %s: the engines "
					      "use %llu and %llu consecutive ports; set them farther apart",
					      k, i, p->port, q->port, p->iface, (unsigned long long)server_engine_port_nr(a),
					      (unsigned long long)server_engine_port_nr(b));
		}
	}
	return 0;
}

static int
check_fabric(struct checker *c, const struct server_config *cfg, struct server_engine_config *eng, uint32_t e)
{
	char why[1024], where[32];

	snprintf(where, sizeof(where), "engines[%u]: ", e);
	if (server_fabric_parse(cfg->provider, eng->fabric_iface, eng->fabric_iface_port, server_engine_port_nr(eng), &eng->fabric,
				why, sizeof(why)) != 0)
		return refuse(c, "%s%s", where, why);
	return check_endpoints(c, eng->secondary_endpoints, eng->secondary_endpoints_count, eng->fabric.nr - 1, where);
}

static int
check_engine(struct checker *c, const struct server_config *cfg, uint32_t e)
{
	struct server_engine_config *eng = &cfg->engines[e];
	uint32_t i, roles = 0;
	int      rc;

	if (eng->targets == 0 || eng->targets > 128)
		return refuse(c, "engines[%u]: targets is %u: expected 1 to 128", e, eng->targets);
	rc = check_fabric(c, cfg, eng, e);
	if (rc != 0)
		return rc;
	for (i = 0; i < eng->storage_count; i++) {
		rc = check_tier(c, &eng->storage[i], e, i, &roles);
		if (rc != 0)
			return rc;
	}
	if (server_ram_tier(eng) == NULL)
		return refuse(c, "engines[%u]: storage has no tier of class ram", e);
	if (roles != 0 && roles != 7)
		return refuse(c, "engines[%u]: the tiers' bdev_roles must cover all of wal, meta and data", e);
	return 0;
}

static int
check_twice(struct checker *c, const struct server_config *cfg)
{
	struct ctl_addr a, b;
	char            why[8];

	for (uint32_t i = 0; i < cfg->ms_replicas_count; i++)
		for (uint32_t k = 0; k < i; k++)
			if (ctl_addr_parse(cfg->ms_replicas[k], cfg->port, &a, why, sizeof(why)) == 0 &&
			    ctl_addr_parse(cfg->ms_replicas[i], cfg->port, &b, why, sizeof(why)) == 0 && a.port == b.port &&
			    strcasecmp(a.host, b.host) == 0)
				return refuse(c, "mgmt_svc_replicas: %s and %s are the same host", cfg->ms_replicas[k],
					      cfg->ms_replicas[i]);
	return 0;
}

/** The older name may stand beside the newer one, when both say the same. */
static int
check_replicas(struct checker *c, const struct server_config *cfg)
{
	bool same = cfg->access_points_count == cfg->ms_replicas_count;

	for (uint32_t i = 0; same && i < cfg->access_points_count; i++)
		same = strcmp(cfg->access_points[i], cfg->ms_replicas[i]) == 0;
	if (cfg->ms_replicas_count > SERVER_REPLICAS_MAX ||
	    (!cfg->ms_spread && cfg->ms_replicas_count > 0 && cfg->ms_replicas_count % 2 == 0))
		return refuse(c, "mgmt_svc_replicas: %u hosts are given, expected 1, 3 or 5: a majority of them must be running",
			      cfg->ms_replicas_count);
	if (cfg->access_points_count > 0 && !same)
		return refuse(c, "access_points is the older name of mgmt_svc_replicas, and the two differ: remove access_points");
	if (ctl_hosts_check("mgmt_svc_replicas", cfg->ms_replicas, cfg->ms_replicas_count, c->errors, c->bytes) != 0)
		return -DER_INVAL;
	return check_twice(c, cfg);
}

static int
check_paths(struct checker *c, const struct server_config *cfg)
{
	const struct {
		const char *key, *path;
	} paths[] = {
		{"control_metadata.path", cfg->control_metadata.path},
		{"socket_dir", cfg->socket_dir},
		{"control_log_file", cfg->control_log_file},
		{"console_cert", cfg->console_cert},
		{"console_key", cfg->console_key},
		{"fabric_key", cfg->fabric_key},
		{"ca_key", cfg->ca_key},
	};
	uint32_t i;
	int      rc = ctl_transport_check(&cfg->transport_config, c->errors, c->bytes);

	for (i = 0; i < ARRAY_NR(paths) && rc == 0; i++)
		rc = ctl_path_check(paths[i].key, paths[i].path, c->errors, c->bytes);
	for (i = 0; i < cfg->engines_count && rc == 0; i++)
		rc = ctl_path_check("engines: log_file", cfg->engines[i].log_file, c->errors, c->bytes);
	return rc;
}

static int
check_config(struct checker *c, const struct server_config *cfg)
{
	size_t   name_len = strlen(cfg->name);
	uint32_t i, k;
	int      rc;

	if (name_len == 0 || name_len > DAOS_SYS_NAME_MAX)
		return refuse(c, "name: '%.200s' has %zu characters, expected 1 to %d", cfg->name, name_len, DAOS_SYS_NAME_MAX);
	if (na_secure_level_parse(cfg->fabric_security, &(enum na_secure_level){0}) != 0)
		return refuse(c, "fabric_security: '%.200s' is not one of none, signed, encrypted", cfg->fabric_security);
	if (cfg->port == 0 || cfg->port > UINT16_MAX)
		return refuse(c, "port %u is out of range", cfg->port);
	if (cfg->telemetry_port > UINT16_MAX || cfg->telemetry_port == cfg->port)
		return refuse(c, "telemetry_port %u is %s", cfg->telemetry_port,
			      cfg->telemetry_port == cfg->port ? "the same as `port`: choose another port" : "out of range");
	if (cfg->console_port > UINT16_MAX ||
	    (cfg->console_port != 0 && (cfg->console_port == cfg->port || cfg->console_port == cfg->telemetry_port)))
		return refuse(c, "console_port %u is %s", cfg->console_port,
			      cfg->console_port > UINT16_MAX ? "out of range"
							     : "the same as `port` or `telemetry_port`: choose another port");
	if ((cfg->console_cert == NULL) != (cfg->console_key == NULL))
		return refuse(c, "console_cert and console_key belong together: set both or neither");
	if (cfg->engines_count == 0)
		return refuse(c, "engines: no engine is configured");
	rc = check_replicas(c, cfg);
	if (rc == 0)
		rc = check_paths(c, cfg);
	if (rc != 0)
		return rc;
	for (i = 0; i < cfg->engines_count; i++) {
		rc = check_engine(c, cfg, i);
		for (k = 0; k < i && rc == 0; k++)
			rc = check_pair(c, cfg, k, i);
		if (rc != 0)
			return rc;
	}
	return check_endpoints(c, cfg->secondary_endpoints, cfg->secondary_endpoints_count, cfg->engines[0].fabric.nr - 1, "");
}

static void
lower(const char *const *text)
{
	char *p;

	for (p = (char *)*text; p != NULL && *p != '\0'; p++) /* libcyaml's copy, which is ours */
		*p = (char)tolower((unsigned char)*p);
}

/** Words of ours are meant however they are written. */
static void
lower_words(struct server_config *cfg)
{
	uint32_t e, i, k;

	lower(&cfg->fabric_security);
	for (e = 0; e < cfg->engines_count; e++) {
		for (i = 0; i < cfg->engines[e].storage_count; i++) {
			struct server_tier *t = &cfg->engines[e].storage[i];

			lower(&t->class);
			for (k = 0; k < t->bdev_roles_count; k++)
				lower(&t->bdev_roles[k]);
		}
	}
}

static int
fill_defaults(struct server_config *cfg)
{
	const struct {
		const char **field, *value;
	} defaults[] = {
		{&cfg->name, CTL_SYS_DEFAULT}, {&cfg->provider, "ofi+tcp"}, {&cfg->socket_dir, "/var/run/daos_server"}, {&cfg->control_log_mask, "INFO"}, {&cfg->fabric_security, "none"}, {&cfg->fabric_key, "/etc/daos/certs/fabric.key"}};
	uint32_t i;

	for (i = 0; i < ARRAY_NR(defaults); i++)
		if (*defaults[i].field == NULL && (*defaults[i].field = strdup(defaults[i].value)) == NULL)
			return -DER_NOMEM;
	if (cfg->port == 0)
		cfg->port = CTL_PORT_DEFAULT;
	cfg->crt_timeout = ctl_yaml_seconds(cfg->crt_timeout_text);
	cfg->engine_auto_restart_min_delay = ctl_yaml_seconds(cfg->restart_delay_text);
	if (cfg->engine_auto_restart_min_delay == 0)
		cfg->engine_auto_restart_min_delay = 300;
	if (cfg->ms_replicas_count == 0 && cfg->access_points_count > 0) {
		cfg->ms_replicas = cfg->access_points;
		cfg->ms_replicas_count = cfg->access_points_count;
		cfg->access_points = NULL;
		cfg->access_points_count = 0;
	}
	ctl_transport_defaults(&cfg->transport_config, "server");
	lower_words(cfg);
	return 0;
}

/* ---- the spellings of public DAOS ---- */

static bool
tier_is(const struct server_tier *t, const char *class)
{
	return t->class != NULL && strcmp(t->class, class) == 0;
}

/** Takes ownership of @value, which is NULL if its allocation failed. */
static int
string_replace(const char **field, const char *value)
{
	if (value == NULL)
		return -DER_NOMEM;
	free((char *)*field);
	*field = value;
	return 0;
}

static int
translate_nvme_tier(struct checker *c, struct server_tier *t, uint32_t e, uint32_t i)
{
	char why[512] = "out of memory", *path;

	if (t->bdev_list_count == 0)
		return refuse(c, "engines[%u].storage[%u]: bdev_list is empty: specify the disk's PCI address", e, i);
	for (uint32_t k = 0; k < t->bdev_list_count; k++)
		if (ctl_nvme_path(t->bdev_list[k], &path, why, sizeof(why)) != 0 || string_replace(&t->bdev_list[k], path) != 0)
			return refuse(c, "engines[%u].storage[%u]: bdev_list: %s", e, i, why);
	return string_replace(&t->class, strdup("kdev"));
}

/** Memory can stand in for persistent memory only if the engine has disks, which then store the metadata too. */
static int
translate_tiers(struct checker *c, struct server_engine_config *eng, uint32_t e)
{
	bool has_nvme = false;
	int  rc = 0;

	for (uint32_t i = 0; i < eng->storage_count; i++)
		has_nvme |= tier_is(&eng->storage[i], "nvme");
	for (uint32_t i = 0; i < eng->storage_count && has_nvme && rc == 0; i++) {
		struct server_tier *t = &eng->storage[i];

		t->was_dcpm = tier_is(t, "dcpm");
		if (t->was_dcpm)
			rc = string_replace(&t->class, strdup("ram"));
		else if (tier_is(t, "nvme"))
			rc = translate_nvme_tier(c, t, e, i);
	}
	return rc;
}

static int
translate_config(struct checker *c, struct server_config *cfg)
{
	int rc = 0;

	if (cfg->telemetry_port == 0)
		cfg->telemetry_port = cfg->telemetry_config.port;
	if (cfg->telemetry_config.port != 0 && cfg->telemetry_config.port != cfg->telemetry_port)
		return refuse(c, "telemetry_port differs from the port in telemetry_config: remove one of them");
	for (uint32_t e = 0; e < cfg->engines_count && rc == 0; e++)
		rc = translate_tiers(c, &cfg->engines[e], e);
	return rc;
}

/* ---- loading ---- */

int
server_config_check(struct server_config *config, char *errors, size_t errors_bytes)
{
	struct checker c = {errors, errors_bytes};

	return check_config(&c, config);
}

int
server_config_secrets(const struct server_config *cfg, struct na_secrets *ret_secrets, char *errors, size_t errors_bytes)
{
	struct checker c = {errors, errors_bytes};
	char           why[4400];
	int            rc;

	*ret_secrets = (struct na_secrets){0};
	rc = na_secure_level_parse(cfg->fabric_security, &ret_secrets->level);
	if (rc != 0 || ret_secrets->level == NA_SECURE_NONE)
		return rc;
	if (cfg->transport_config.allow_insecure)
		return refuse(
			&c,
			"fabric_security: %s protects nothing with allow_insecure, because anybody can request a session ticket",
			cfg->fabric_security);
	rc = na_secrets_load(cfg->fabric_key, ret_secrets->level, ret_secrets, why, sizeof(why));
	if (rc != 0)
		snprintf(errors, errors_bytes, "fabric_key: %s", why);
	return rc;
}

int
server_config_load(const char *path, struct server_config **ret_config, char *errors, size_t errors_bytes)
{
	struct server_config *cfg;
	int                   rc = ctl_config_load(path, &config_schema, (void **)&cfg, errors, errors_bytes);

	if (rc != 0)
		return rc;
	rc = fill_defaults(cfg);
	if (rc == 0)
		rc = translate_config(&(struct checker){errors, errors_bytes}, cfg);
	if (rc == 0)
		rc = server_config_check(cfg, errors, errors_bytes);
	if (rc != 0) {
		server_config_free(cfg);
		return rc;
	}
	*ret_config = cfg;
	return 0;
}

void
server_config_free(struct server_config *config)
{
	ctl_config_free(&config_schema, config);
}

const char *
server_db_dir(const struct server_config *cfg)
{
	return cfg->control_metadata.path ? cfg->control_metadata.path : server_ram_tier(&cfg->engines[0])->scm_mount;
}
