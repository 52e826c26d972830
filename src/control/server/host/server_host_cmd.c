/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/host/server_host_cmd.h"

#include <daos_errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli_text.h"
#include "control/hardware/ctl_fabric.h"
#include "control/config/ctl_generate.h"
#include "control/hardware/ctl_hardware.h"
#include "control/common/ctl_support.h"
#include "control/hardware/ctl_sysfs.h"
#include "control/server/server.h"
#include "control/server/sysdb/server_db.h"

int
server_cmd_config(struct cli *cli, struct server_config **ret_cfg)
{
	const char *path = cli_has(cli, "config") ? cli_get(cli, "config") : CONFIG_PATH;
	char        errors[2048];
	int         rc = server_config_load(path, ret_cfg, errors, sizeof(errors));

	return rc == 0 ? CLI_OK : cli_fail(cli, CLI_FAILED, rc, "configuration %s: %s", path, errors);
}

/* ---- config generate, dump-topology ---- */

int
server_run_generate(struct cli *cli)
{
	struct ctl_generate g;
	int                 rc = ctl_generate_parse(cli, &g);

	if (rc != CLI_OK)
		return rc;
	return ctl_generate_print(cli, &g,
				  json_pack("{s:{s:o, s:o}}", "localhost", "hardware", ctl_hardware_scan(), "interfaces",
					    ctl_fabric_interfaces(NULL)));
}

int
server_run_topology(struct cli *cli)
{
	return ctl_topology_print(cli, ctl_hardware_scan(), ctl_fabric_interfaces(NULL));
}

/* ---- nvme ---- */

static int
print_nvme(struct cli *cli)
{
	json_t            *list = ctl_nvme_scan(), *hardware = ctl_hardware_scan();
	json_t            *disks = json_object_get(hardware, "block_devices"), *one;
	struct text_table *t;
	size_t             i;

	if (cli->json) {
		cli_json_out(cli, json_pack("{s:o, s:O}", "controllers", list, "block_devices", disks), NULL, 0);
		json_decref(hardware);
		return CLI_OK;
	}
	t = text_table_new(4, (const char *[]){"NVMe PCI", "Driver", "NUMA Node", "Block Device"});
	json_array_foreach(list, i, one) {
		char numa[16];

		snprintf(numa, sizeof(numa), "%u", (unsigned)db_int(one, "numa_node"));
		text_table_row(t,
			       (const char *[]){db_str(one, "pci"), db_str(one, "driver"), numa,
						json_string_value(json_array_get(json_object_get(one, "block_devices"), 0)) ?: ""});
	}
	if (json_array_size(list) == 0)
		printf("No NVMe controllers.\n");
	else
		text_table_print(t, stdout);
	text_table_free(t);
	t = text_table_new(4, (const char *[]){"Block Device", "Size", "Model", "Use"});
	json_array_foreach(disks, i, one) {
		char size[32];

		text_bytes(db_int(one, "size_bytes"), size, sizeof(size));
		text_table_row(t, (const char *[]){db_str(one, "path"), size, db_str(one, "model"),
						   db_str(one, "use")[0] != '\0' ? db_str(one, "use") : "free"});
	}
	if (json_array_size(disks) > 0) {
		putchar('\n');
		text_table_print(t, stdout);
	}
	text_table_free(t);
	json_decref(list);
	json_decref(hardware);
	return CLI_OK;
}

/** Is the controller named, or are all meant? */
static bool
is_meant(struct cli *cli, const char *pci)
{
	const char *allow = cli_arg(cli, 0), *block = cli_get(cli, "pci-block-list");

	return (allow == NULL || strstr(allow, pci) != NULL) && (block == NULL || strstr(block, pci) == NULL);
}

/** Is each of the PCI addresses in @wanted that of a controller in @list? */
static bool
has_controllers(const json_t *list, const char *wanted)
{
	for (size_t n; *wanted != '\0'; wanted += n + strspn(wanted + n, ", ")) {
		const json_t *one;
		size_t        i;
		bool          found = false;

		n = strcspn(wanted, ", ");
		json_array_foreach(list, i, one)
			found = found || (strlen(db_str(one, "pci")) == n && strncmp(db_str(one, "pci"), wanted, n) == 0);
		if (!found)
			return false;
	}
	return true;
}

/** Engines use block devices: controllers belong to the kernel's driver, before and after. */
static int
run_nvme_bind(struct cli *cli)
{
	json_t  *list = ctl_nvme_scan(), *one;
	uint32_t bound = 0, failed = 0;
	char     errors[512];
	size_t   i;

	if (cli_arg(cli, 0) != NULL && !has_controllers(list, cli_arg(cli, 0))) {
		json_decref(list);
		return cli_fail(cli, CLI_FAILED, -DER_NONEXIST,
				"not all of %s are NVMe controllers of this host; `daos_server nvme scan` lists them",
				cli_arg(cli, 0));
	}
	json_array_foreach(list, i, one) {
		if (!is_meant(cli, db_str(one, "pci")) || strcmp(db_str(one, "driver"), "nvme") == 0)
			continue;
		if (ctl_nvme_bind(db_str(one, "pci"), errors, sizeof(errors)) == 0) {
			bound++;
			continue;
		}
		fprintf(stderr, "ERROR: daos_server: %s\n", errors);
		failed++;
	}
	json_decref(list);
	if (failed > 0)
		return cli_fail(cli, CLI_FAILED, -DER_MISC, "%u controllers could not be bound to the kernel's nvme driver",
				failed);
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:i}", "bound", (int)bound), NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	printf(bound > 0 ? "%u controllers were bound to the kernel's nvme driver\n"
			 : "All NVMe controllers are already bound to the kernel's nvme driver\n",
	       bound);
	return CLI_OK;
}

static int
run_nvme_scan(struct cli *cli)
{
	return print_nvme(cli);
}

/* ---- scm: persistent memory, as the kernel's nd devices ---- */

static int
add_region(const char *name, void *arg)
{
	char size[32] = "0", available[32] = "0";

	if (strncmp(name, "region", 6) != 0 || sysfs_read(size, sizeof(size), "bus/nd/devices/%s/size", name) != 0)
		return 0;
	(void)!sysfs_read(available, sizeof(available), "bus/nd/devices/%s/available_size", name);
	json_array_append_new(arg, json_pack("{s:s, s:I, s:I}", "region", name, "size_bytes", (json_int_t)strtoull(size, NULL, 10),
					     "available_bytes", (json_int_t)strtoull(available, NULL, 10)));
	return 0;
}

static int
add_pmem(const char *name, void *arg)
{
	char size[32];

	if (strncmp(name, "pmem", 4) == 0 && sysfs_read(size, sizeof(size), "block/%s/size", name) == 0)
		json_array_append_new(arg, json_pack("{s:o, s:I}", "path", json_sprintf("/dev/%s", name), "size_bytes",
						     (json_int_t)strtoull(size, NULL, 10) * 512));
	return 0;
}

static void
scan_scm(json_t **ret_regions, json_t **ret_spaces)
{
	struct sysfs_dir nd = {"bus/nd/devices"}, block = {"block"};

	*ret_regions = json_array();
	*ret_spaces = json_array();
	(void)!sysfs_list(&nd, add_region, *ret_regions);
	(void)!sysfs_list(&block, add_pmem, *ret_spaces);
}

static int
run_scm_scan(struct cli *cli)
{
	json_t *regions, *spaces, *one;
	char    size[32];
	size_t  i;

	scan_scm(&regions, &spaces);
	if (cli->json)
		return cli_json_out(cli, json_pack("{s:o, s:o}", "regions", regions, "namespaces", spaces), NULL, 0) == 0
			       ? CLI_OK
			       : CLI_FAILED;
	if (json_array_size(regions) + json_array_size(spaces) == 0)
		printf("No persistent memory. None is needed: metadata is kept in memory and on the devices.\n");
	json_array_foreach(regions, i, one)
		printf("%s: %s\n", db_str(one, "region"), text_bytes(db_int(one, "size_bytes"), size, sizeof(size)));
	json_array_foreach(spaces, i, one)
		printf("%s: %s; usable in bdev_list\n", db_str(one, "path"),
		       text_bytes(db_int(one, "size_bytes"), size, sizeof(size)));
	json_decref(regions);
	json_decref(spaces);
	return CLI_OK;
}

/** Namespaces are made and removed by ndctl, which knows the kernel's interface. */
static int
run_scm_change(struct cli *cli)
{
	bool    prepare = cli->path[cli->depth - 1]->data != 0;
	json_t *regions, *spaces, *one;
	size_t  i;
	int     failed = 0, done = 0;

	if (!prepare && cli_has(cli, "socket"))
		return cli_fail(
			cli, CLI_USAGE, -DER_NOTSUPPORTED,
			"--socket is not supported: `scm reset` erases the persistent memory of all sockets. For one region, "
			"use `ndctl destroy-namespace`");
	scan_scm(&regions, &spaces);
	json_array_foreach(regions, i, one) {
		char cmd[128];

		if (prepare && db_int(one, "available_bytes") == 0)
			continue;
		snprintf(cmd, sizeof(cmd),
			 prepare ? "ndctl create-namespace --mode=fsdax --region=%.32s >&2"
				 : "ndctl destroy-namespace --force --region=%.32s all >&2",
			 db_str(one, "region"));
		if (system(cmd) == 0)
			done++;
		else
			failed++;
	}
	if (json_array_size(regions) == 0 && !cli->json)
		printf("No persistent memory: nothing to do\n");
	json_decref(regions);
	json_decref(spaces);
	if (failed > 0)
		return cli_fail(cli, CLI_FAILED, -DER_MISC, "ndctl failed for %d regions; is it installed, and are you root?",
				failed);
	return cli->json && cli_json_out(cli, json_pack("{s:i}", "regions", done), NULL, 0) != 0 ? CLI_FAILED : CLI_OK;
}

/* ---- support ---- */

static int
run_support(struct cli *cli)
{
	const char           *path = cli_has(cli, "config") ? cli_get(cli, "config") : CONFIG_PATH;
	struct server_config *cfg = NULL;
	struct support        s = {0};
	char                  host[256] = "localhost";
	json_t               *list;
	int                   rc = server_cmd_config(cli, &cfg);

	if (rc == CLI_OK)
		rc = support_begin(cli, "server", &s);
	if (rc != CLI_OK) {
		server_config_free(cfg);
		return rc;
	}
	gethostname(host, sizeof(host) - 1);
	list = json_array();
	server_support_files(cfg, path, support_wants(cli, "control"), support_wants(cli, "server"), list);
	support_add_extra(list, cli_get(cli, "extra-logs-dir"));
	if (!cli_has(cli, "log-type"))
		support_add_system(list);
	if (support_store(&s, host, list, support_read_here, NULL) != 0)
		rc = cli_fail(cli, CLI_FAILED, -DER_IO, "collection stopped early; the files collected so far are in %s", s.folder);
	json_decref(list);
	server_config_free(cfg);
	return rc == CLI_OK ? support_end(cli, &s) : rc;
}

/* ---- tables ---- */

#define HELPER_OPTS                                                                                                      \
	{"config", 'o', CLI_VALUE, "PATH", "", .hidden = true}, {"ignore-config", 0, CLI_FLAG, NULL, "", .hidden = true}, \
	    {"helper-log-file", 'l', CLI_VALUE, "PATH", "", .hidden = true}
static const struct cli_opt nvme_opts[] = {
	{"pci-block-list", 0, CLI_VALUE, "PCI,...", "skip these controllers"},
	{"hugepages", 'p', CLI_VALUE, "N", "", .hidden = true},
	{"target-user", 'u', CLI_VALUE, "USER", "", .hidden = true},
	{"disable-vfio", 0, CLI_FLAG, NULL, "", .hidden = true},
	{"disable-vmd", 0, CLI_FLAG, NULL, "", .hidden = true},
	{"skip-prep", 0, CLI_FLAG, NULL, "", .hidden = true},
	HELPER_OPTS,
	{0},
};
static const struct cli_opt scm_opts[] = {
	{"socket", 0, CLI_VALUE, "N", "", .hidden = true},
	{"scm-ns-per-socket", 'S', CLI_VALUE, "N", "", .hidden = true},
	{"force", 'f', CLI_FLAG, NULL, "", .hidden = true},
	HELPER_OPTS,
	{0},
};
const struct cli_opt server_support_group_opts[] = {
	{"config", 'o', CLI_VALUE, "PATH", "configuration file (default " CONFIG_PATH ")"},
	{"ignore-config", 0, CLI_FLAG, NULL, "", .hidden = true},
	{0},
};

const struct cli_cmd server_nvme_cmds[] = {
	{"scan", NULL, "List NVMe controllers and block devices, and show which are unused", .opts = nvme_opts,
	 .run = run_nvme_scan},
	{"prepare", NULL, "Bind controllers to the kernel's nvme driver, so that engines can use their block devices",
	 "[<pci>,...]", 0, 1, nvme_opts, .run = run_nvme_bind},
	{"reset", NULL, "Same as prepare: controllers always use the kernel's nvme driver", "[<pci>,...]", 0, 1, nvme_opts,
	 .run = run_nvme_bind},
	{0},
};
const struct cli_cmd server_scm_cmds[] = {
	{"scan", NULL, "Manage persistent memory", .opts = scm_opts, .run = run_scm_scan},
	{"prepare", NULL, "Create block devices from persistent memory", .opts = scm_opts, .run = run_scm_change, .data = 1},
	{"reset", NULL, "Remove those block devices and erase their data", .opts = scm_opts, .run = run_scm_change},
	{0},
};
const struct cli_cmd server_support_cmds[] = {
	{"collect-log", NULL, "Collect logs, the configuration and host information", .opts = support_opts, .run = run_support},
	{0},
};
