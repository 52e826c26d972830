/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What this host has: memory, NUMA nodes, block devices, network interfaces. From /proc and /sys (or SYSFS_PATH). */
#pragma once

#include <jansson.h>
#include <stddef.h>

/**
 * {"memory_bytes", "free_bytes" in /var/lib, "numa_nodes": [{"node", "cores": "0-3,8"}],
 * "block_devices": [{"path", "size_bytes", "model", "numa_node", "rotational", "pci", "use"}]}.
 * "use" is "" for a device that nobody uses, else why not: "mounted", "partitions", ...
 * A device also has "by_id" and "by_path", its stable names (ctl_disk_name.h), or "".
 */
json_t *ctl_hardware_scan(void);

/** [{"pci", "driver", "numa_node", "block_devices": [path]}] of NVMe controllers. */
json_t *ctl_nvme_scan(void);
/** The entry of ctl_nvme_scan() for one PCI address, or NULL if no NVMe controller is there. */
json_t *ctl_nvme_controller(const char *pci);
/** Give a controller to the kernel's nvme driver, whoever has it now. Errors: NONEXIST | NO_PERM | MISC, with @errors */
int ctl_nvme_bind(const char *pci, char *errors, size_t errors_bytes) __attribute__((warn_unused_result));

/** LEDs of a block device: "ON", "OFF", or "NA" where the kernel knows of none. @set NULL: only look; else "1" or "0". */
int ctl_led(const char *device, const char *set, char state[8], char *errors, size_t errors_bytes)
	__attribute__((warn_unused_result));

/** Print both, or write them to --output; they are taken. An exit code. */
struct cli;
int ctl_topology_print(struct cli *cli, json_t *hardware, json_t *interfaces);
