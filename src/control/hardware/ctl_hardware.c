/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/hardware/ctl_hardware.h"

#include <daos_errno.h>
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "bio/bio_probe.h"
#include "cli/cli.h"
#include "control/hardware/ctl_disk_name.h"
#include "control/hardware/ctl_sysfs.h"
#include "platform/platform.h"
#include "platform/platform_cgroup.h"

/* ---- block devices ---- */

static bool
is_disk(const char *name)
{
	static const char *const others[] = {"loop", "ram", "zram", "fd", "sr", "nbd", "dm-", "md"};

	for (unsigned i = 0; i < ARRAY_NR(others); i++)
		if (strncmp(name, others[i], strlen(others[i])) == 0)
			return false;
	return true;
}

static int
count_cb(const char *name, void *arg)
{
	(void)name;
	++*(unsigned *)arg;
	return 0;
}

static int
partition_cb(const char *name, void *arg)
{
	struct sysfs_dir *dir = arg;
	char              text[16];

	return sysfs_read(text, sizeof(text), "%s/%s/partition", dir->path, name) == 0;
}

/** Why nobody else may take it; "": it is free. */
static const char *
use_of(const char *name, const char *path)
{
	struct sysfs_dir dir = {0};
	char             text[16];
	unsigned         holders = 0;
	struct bio_probe probe;

	snprintf(dir.path, sizeof(dir.path), "block/%s", name);
	if (sysfs_read(text, sizeof(text), "block/%s/ro", name) == 0 && text[0] == '1')
		return "read-only";
	if (sysfs_list(&dir, partition_cb, &dir) != 0)
		return "partitions";
	snprintf(dir.path, sizeof(dir.path), "block/%s/holders", name);
	(void)!sysfs_list(&dir, count_cb, &holders);
	if (holders > 0)
		return "part of another device";
	if (access(path, R_OK) != 0 && errno == EACCES)
		return "not readable by this user";
	bio_probe_path(path, &probe);
	if (probe.busy)
		return "mounted, or in use";
	if (probe.content == BIO_CONTENT_MISSING || probe.content == BIO_CONTENT_UNREADABLE)
		return "cannot be opened";
	return probe.content == BIO_CONTENT_BLANK ? "" : "has data";
}

static int
numa_of(const char *name)
{
	char text[16];

	return sysfs_read(text, sizeof(text), "block/%s/device/device/numa_node", name) == 0 ||
			       sysfs_read(text, sizeof(text), "block/%s/device/numa_node", name) == 0
		       ? MAX_OF(atoi(text), 0)
		       : 0;
}

static int
add_disk(const char *name, void *arg)
{
	char     path[300], size[32], model[64] = "", rotational[8] = "0", pci[32] = "";
	char     by_id[300] = "", by_path[300] = "";
	uint64_t bytes;

	if (!is_disk(name) || sysfs_read(size, sizeof(size), "block/%s/size", name) != 0)
		return 0;
	bytes = strtoull(size, NULL, 10) * 512;
	if (bytes == 0)
		return 0;
	snprintf(path, sizeof(path), "/dev/%s", name);
	(void)!sysfs_read(model, sizeof(model), "block/%s/device/model", name);
	(void)!sysfs_read(rotational, sizeof(rotational), "block/%s/queue/rotational", name);
	(void)!sysfs_read(pci, sizeof(pci), "block/%s/device/address", name);
	(void)ctl_disk_name(CTL_DISKS_BY_ID, path, by_id, sizeof(by_id));
	(void)ctl_disk_name(CTL_DISKS_BY_PATH, path, by_path, sizeof(by_path));
	json_array_append_new(arg,
			      json_pack("{s:s, s:s, s:s, s:I, s:s, s:i, s:b, s:s, s:s}", "path", path, "by_id", by_id, "by_path",
					by_path, "size_bytes", (json_int_t)bytes, "model", model, "numa_node", numa_of(name),
					"rotational", rotational[0] == '1', "pci", pci, "use", use_of(name, path)));
	return 0;
}

/* ---- the rest ---- */

static int
add_node(const char *name, void *arg)
{
	char cores[256];

	if (strncmp(name, "node", 4) != 0 || name[4] < '0' || name[4] > '9' ||
	    sysfs_read(cores, sizeof(cores), "devices/system/node/%s/cpulist", name) != 0 || cores[0] == '\0')
		return 0;
	json_array_append_new(arg, json_pack("{s:i, s:s}", "node", atoi(name + 4), "cores", cores));
	return 0;
}

/** What a file that stands for a disk could have. */
static uint64_t
free_bytes(void)
{
	struct statvfs st;

	return statvfs("/var/lib", &st) == 0 ? (uint64_t)st.f_bavail * st.f_frsize : 0;
}

json_t *
ctl_hardware_scan(void)
{
	struct sysfs_dir block = {"block"}, node = {"devices/system/node"};
	json_t          *disks = json_array(), *nodes = json_array();

	(void)!sysfs_list(&block, add_disk, disks);
	(void)!sysfs_list(&node, add_node, nodes);
	if (json_array_size(nodes) == 0) {
		char cores[32];

		snprintf(cores, sizeof(cores), "0-%u", plat_core_nr() - 1);
		json_array_append_new(nodes, json_pack("{s:i, s:s}", "node", 0, "cores", cores));
	}
	return json_pack("{s:I, s:I, s:i, s:o, s:o}", "memory_bytes", (json_int_t)plat_memory_bytes(), "free_bytes",
			 (json_int_t)free_bytes(), "cores", (int)plat_core_budget(), "numa_nodes", nodes, "block_devices", disks);
}

static void
print_all(FILE *f, const char *title, const json_t *list, const char *const *keys)
{
	json_t *one, *value;
	size_t  i;

	fprintf(f, "%s:\n", title);
	json_array_foreach(list, i, one) {
		for (const char *const *k = keys; *k != NULL; k++) {
			value = json_object_get(one, *k);
			if (json_is_string(value) && json_string_length(value) > 0)
				fprintf(f, "  %s %s", *k, json_string_value(value));
			else if (json_is_integer(value))
				fprintf(f, "  %s %lld", *k, (long long)json_integer_value(value));
		}
		fputc('\n', f);
	}
}

static void
print_topology(FILE *f, const json_t *hardware, const json_t *interfaces)
{
	static const char *const node_keys[] = {"node", "cores", NULL}, *const net_keys[] = {"device", "class", "numa_node",
											     "provider", NULL};
	static const char *const disk_keys[] = {"path", "size_bytes", "numa_node", "pci", "model", "by_id", "use", NULL};

	fprintf(f, "Memory: %lld bytes\n", (long long)json_integer_value(json_object_get(hardware, "memory_bytes")));
	print_all(f, "NUMA nodes", json_object_get(hardware, "numa_nodes"), node_keys);
	print_all(f, "Block devices", json_object_get(hardware, "block_devices"), disk_keys);
	print_all(f, "Network interfaces", interfaces, net_keys);
}

int
ctl_topology_print(struct cli *cli, json_t *hardware, json_t *interfaces)
{
	const char *path = cli_get(cli, "output");
	FILE       *f = path == NULL || strcmp(path, "stdout") == 0 ? stdout : fopen(path, "w");
	int         rc = CLI_OK;

	if (f == NULL) {
		rc = cli_fail(cli, CLI_FAILED, -DER_IO, "%s: %s", path, strerror(errno));
	} else if (cli->json && f == stdout) {
		cli_json_out(cli, json_pack("{s:O, s:O}", "hardware", hardware, "interfaces", interfaces), NULL, 0);
	} else {
		print_topology(f, hardware, interfaces);
		if (f != stdout && fclose(f) != 0)
			rc = cli_fail(cli, CLI_FAILED, -DER_IO, "%s: %s", path, strerror(errno));
	}
	json_decref(hardware);
	json_decref(interfaces);
	return rc;
}
