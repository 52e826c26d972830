/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <daos_errno.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/file.h"
#include "base/util.h"
#include "control/common/ctl_addr.h"
#include "control/config/ctl_config.h"
#include "control/common/ctl_file.h"

const cyaml_strval_t ctl_bools[CTL_BOOL_NR] = {{"true", 1}, {"false", 0}, {"yes", 1}, {"no", 0}, {"on", 1},
					       {"off", 0},  {"y", 1},     {"n", 0},   {"1", 1},  {"0", 0}};

const cyaml_schema_field_t ctl_transport_fields[] = {
    CTL_FIELD_BOOL("allow_insecure", CYAML_FLAG_OPTIONAL, struct ctl_transport, allow_insecure),
    CYAML_FIELD_STRING_PTR("client_cert_dir", CYAML_FLAG_OPTIONAL | CYAML_FLAG_POINTER, struct ctl_transport, client_cert_dir,
			   0, 4096),
    CYAML_FIELD_STRING_PTR("ca_cert", CYAML_FLAG_OPTIONAL | CYAML_FLAG_POINTER, struct ctl_transport, ca_cert, 0, 4096),
    CYAML_FIELD_STRING_PTR("cert", CYAML_FLAG_OPTIONAL | CYAML_FLAG_POINTER, struct ctl_transport, cert, 0, 4096),
    CYAML_FIELD_STRING_PTR("key", CYAML_FLAG_OPTIONAL | CYAML_FLAG_POINTER, struct ctl_transport, key, 0, 4096),
    CYAML_FIELD_END};

static const cyaml_schema_value_t host_schema = {
    CYAML_VALUE_STRING(CYAML_FLAG_POINTER, char, 1, 255),
};

static const cyaml_schema_field_t client_fields[] = {
	CYAML_FIELD_STRING_PTR("name", CYAML_FLAG_OPTIONAL | CYAML_FLAG_POINTER, struct ctl_client_config, name, 1, 15),
	CYAML_FIELD_UINT("port", CYAML_FLAG_OPTIONAL | CTL_FLAG_NOT_ZERO, struct ctl_client_config, port),
	CYAML_FIELD_SEQUENCE("hostlist", CYAML_FLAG_OPTIONAL | CYAML_FLAG_POINTER, struct ctl_client_config, hostlist, &host_schema,
			     0, 1024),
	CTL_FIELD_BOOL("discover_hosts", CYAML_FLAG_OPTIONAL, struct ctl_client_config, discover_hosts),
	CYAML_FIELD_MAPPING_PTR("transport_config", CYAML_FLAG_OPTIONAL | CYAML_FLAG_POINTER, struct ctl_client_config,
				transport_config, ctl_transport_fields),
	CYAML_FIELD_END};

static const cyaml_schema_value_t client_schema = {
    CYAML_VALUE_MAPPING(CYAML_FLAG_POINTER, struct ctl_client_config, client_fields),
};

/** What it refuses after ctl_yaml_check() let it pass; its messages end with a newline. */
static void
log_to_buf(cyaml_log_t level, void *ctx, const char *fmt, va_list args)
{
	struct iovec *buf = ctx;

	if (level >= CYAML_LOG_ERROR && buf != NULL && ((char *)buf->iov_base)[0] == '\0') {
		vsnprintf(buf->iov_base, buf->iov_len, fmt, args);
		((char *)buf->iov_base)[strcspn(buf->iov_base, "\n")] = '\0';
	}
}

static cyaml_config_t
config_of(struct iovec *errors)
{
	return (cyaml_config_t){.log_fn = log_to_buf, .log_ctx = errors, .mem_fn = cyaml_mem, .log_level = CYAML_LOG_ERROR};
}

static int
load_content(const char *data, size_t bytes, const cyaml_schema_value_t *schema, void **ret_config, char *errors,
	     size_t errors_bytes)
{
	struct iovec   buf = {errors, errors_bytes};
	cyaml_config_t cfg = config_of(&buf);
	cyaml_err_t    err;
	void          *config = NULL;
	int            rc;

	errors[0] = '\0';
	rc = ctl_yaml_check(data, bytes, schema, errors, errors_bytes);
	if (rc != 0)
		return rc;
	err = cyaml_load_data((const uint8_t *)data, bytes, &cfg, schema, (cyaml_data_t **)&config, NULL);
	if (err != CYAML_OK) {
		if (errors[0] == '\0')
			snprintf(errors, errors_bytes, "%s", cyaml_strerror(err));
		return err == CYAML_ERR_OOM ? -DER_NOMEM : -DER_INVAL;
	}
	if (config == NULL) {
		snprintf(errors, errors_bytes, "the file is empty");
		return -DER_INVAL;
	}
	*ret_config = config;
	return 0;
}

int
ctl_config_load(const char *path, const cyaml_schema_value_t *schema, void **ret_config, char *errors, size_t errors_bytes)
{
	char  *data;
	size_t bytes;
	int    rc = ctl_file_read(path, &data, &bytes, errors, errors_bytes);

	if (rc != 0)
		return rc;
	rc = load_content(data, bytes, schema, ret_config, errors, errors_bytes);
	free(data);
	return rc;
}

void
ctl_config_free(const cyaml_schema_value_t *schema, void *config)
{
	cyaml_config_t cfg = config_of(NULL);

	if (config != NULL)
		cyaml_free(&cfg, schema, config, 0);
}

static void
default_path(const char **field, const char *role, const char *suffix)
{
	char path[256];

	if (*field != NULL)
		return;
	snprintf(path, sizeof(path), "/etc/daos/certs/%s.%s", role, suffix);
	*field = strdup(path);
}

void
ctl_transport_defaults(struct ctl_transport *t, const char *role)
{
	default_path(&t->ca_cert, "daosCA", "crt");
	default_path(&t->cert, role, "crt");
	default_path(&t->key, role, "key");
}

int
ctl_hosts_check(const char *key, const char *const *hosts, uint32_t nr, char *errors, size_t errors_bytes)
{
	struct ctl_addr addr;
	char            why[512];
	uint32_t        i;

	for (i = 0; i < nr; i++) {
		if (ctl_addr_parse(hosts[i], CTL_PORT_DEFAULT, &addr, why, sizeof(why)) != 0) {
			snprintf(errors, errors_bytes, "%s: %s", key, why);
			return -DER_INVAL;
		}
	}
	return 0;
}

int
ctl_path_check(const char *key, const char *path, char *errors, size_t errors_bytes)
{
	if (path == NULL || path[0] == '/')
		return 0;
	snprintf(errors, errors_bytes, "%s: '%.200s' is not an absolute path: it must begin with /; ~ and $HOME are not expanded",
		 key, path);
	return -DER_INVAL;
}

int
ctl_transport_check(const struct ctl_transport *t, char *errors, size_t errors_bytes)
{
	int rc = ctl_path_check("transport_config.ca_cert", t->ca_cert, errors, errors_bytes);

	if (rc == 0)
		rc = ctl_path_check("transport_config.cert", t->cert, errors, errors_bytes);
	return rc == 0 ? ctl_path_check("transport_config.key", t->key, errors, errors_bytes) : rc;
}

static int
client_defaults(struct ctl_client_config *c)
{
	c->named = c->name != NULL;
	if (c->name == NULL)
		c->name = strdup(CTL_SYS_DEFAULT);
	if (c->port == 0)
		c->port = CTL_PORT_DEFAULT;
	if (c->hostlist_count == 0) {
		free(c->hostlist);
		c->hostlist = calloc(1, sizeof(*c->hostlist));
		if (c->hostlist == NULL)
			return -DER_NOMEM;
		c->hostlist[0] = strdup("localhost");
		c->hostlist_count = 1;
	}
	if (c->transport_config == NULL)
		c->transport_config = calloc(1, sizeof(*c->transport_config));
	if (c->name == NULL || c->hostlist[0] == NULL || c->transport_config == NULL)
		return -DER_NOMEM;
	ctl_transport_defaults(c->transport_config, "admin");
	return c->port > UINT16_MAX ? -DER_INVAL : 0;
}

/** The next file can name another system, so a failure must not lead there. But sudo can leave the HOME of another user. */
static bool
is_to_be_used(const char *path)
{
	return !d_file_is_absent(path) && (access(path, F_OK) == 0 || errno != EACCES);
}

int
ctl_client_config_load(const char *path, struct ctl_client_config **ret_config, char *errors, size_t errors_bytes)
{
	struct ctl_client_config *config = NULL;
	const char               *home = getenv("HOME");
	char                      in_home[4096];
	int                       rc;

	errors[0] = '\0';
	snprintf(in_home, sizeof(in_home), "%s/.daos_control.yml", home ? home : "");
	if (path == NULL && home != NULL && is_to_be_used(in_home))
		path = in_home;
	if (path == NULL && is_to_be_used("/etc/daos/daos_control.yml"))
		path = "/etc/daos/daos_control.yml";
	if (path == NULL)
		config = calloc(1, sizeof(*config));
	rc = path == NULL ? (config ? 0 : -DER_NOMEM)
			  : ctl_config_load(path, &client_schema, (void **)&config, errors, errors_bytes);
	if (rc != 0 && path == in_home)
		snprintf(errors + strlen(errors), errors_bytes - strlen(errors), " (%.200s)", path);
	if (rc != 0)
		return rc;
	rc = client_defaults(config);
	if (rc != 0)
		snprintf(errors, errors_bytes, "port %u is out of range", config->port);
	else
		rc = ctl_hosts_check("hostlist", config->hostlist, config->hostlist_count, errors, errors_bytes);
	if (rc != 0) {
		ctl_client_config_free(config);
		return rc;
	}
	*ret_config = config;
	return 0;
}

void
ctl_client_config_free(struct ctl_client_config *config)
{
	ctl_config_free(&client_schema, config);
}
