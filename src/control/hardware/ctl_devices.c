/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** NVMe controllers and their drivers; LEDs of disks. */
#include <daos_errno.h>
#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/hardware/ctl_hardware.h"
#include "control/hardware/ctl_sysfs.h"

#define NVME_CLASS "0x010802"

/* ---- controllers ---- */

/** With the kernel's multipath support, a controller lists nvme0c1n2, which is its hidden path to the device nvme0n2. */
static int
add_block(const char *name, void *arg)
{
	char subsystem[16], number[16];

	if (sscanf(name, "nvme%15[0-9]n%15[0-9]", subsystem, number) == 2 ||
	    sscanf(name, "nvme%15[0-9]c%*[0-9]n%15[0-9]", subsystem, number) == 2)
		json_array_append_new(arg, json_sprintf("/dev/nvme%sn%s", subsystem, number));
	return 0;
}

static int
add_namespaces(const char *name, void *arg)
{
	struct sysfs_dir *pci = ((void **)arg)[0], dir = {0};

	snprintf(dir.path, sizeof(dir.path), "%.400s/nvme/%.64s", pci->path, name);
	return sysfs_list(&dir, add_block, ((void **)arg)[1]);
}

json_t *
ctl_nvme_controller(const char *pci)
{
	struct sysfs_dir dir = {0}, nvme = {0};
	char class[16], driver[64] = "", node[16] = "0";
	json_t *blocks;

	if (sysfs_read(class, sizeof(class), "bus/pci/devices/%s/class", pci) != 0 || strcmp(class, NVME_CLASS) != 0)
		return NULL;
	(void)!sysfs_link(driver, sizeof(driver), "bus/pci/devices/%s/driver", pci);
	(void)!sysfs_read(node, sizeof(node), "bus/pci/devices/%s/numa_node", pci);
	blocks = json_array();
	snprintf(dir.path, sizeof(dir.path), "bus/pci/devices/%.64s", pci);
	snprintf(nvme.path, sizeof(nvme.path), "%.400s/nvme", dir.path);
	(void)!sysfs_list(&nvme, add_namespaces, (void *[]){&dir, blocks});
	return json_pack("{s:s, s:s, s:i, s:o}", "pci", pci, "driver", driver, "numa_node", MAX_OF(atoi(node), 0), "block_devices",
			 blocks);
}

static int
add_controller(const char *name, void *arg)
{
	json_t *controller = ctl_nvme_controller(name);

	if (controller != NULL)
		json_array_append_new(arg, controller);
	return 0;
}

json_t *
ctl_nvme_scan(void)
{
	struct sysfs_dir dir = {"bus/pci/devices"};
	json_t          *list = json_array();

	(void)!sysfs_list(&dir, add_controller, list);
	return list;
}

int
ctl_nvme_bind(const char *pci, char *errors, size_t errors_bytes)
{
	char class[16], driver[64] = "";
	int rc;

	if (strchr(pci, '/') != NULL || sysfs_read(class, sizeof(class), "bus/pci/devices/%s/class", pci) != 0 ||
	    strcmp(class, NVME_CLASS) != 0) {
		snprintf(errors, errors_bytes,
			 "%s is not an NVMe controller of this host; `daos_server nvme scan` lists the controllers", pci);
		return -DER_NONEXIST;
	}
	if (sysfs_link(driver, sizeof(driver), "bus/pci/devices/%s/driver", pci) == 0 && strcmp(driver, "nvme") == 0)
		return 0;
	rc = sysfs_write("nvme", "bus/pci/devices/%s/driver_override", pci);
	if (rc == 0 && driver[0] != '\0')
		rc = sysfs_write(pci, "bus/pci/drivers/%s/unbind", driver);
	if (rc == 0)
		rc = sysfs_write(pci, "bus/pci/drivers_probe");
	if (rc != 0) {
		snprintf(errors, errors_bytes, "%s remains bound to driver '%s': %s%s", pci, driver, strerror(rc),
			 rc == EACCES ? "; run the command as root" : "");
		return rc == EACCES || rc == EPERM ? -DER_NO_PERM : -DER_MISC;
	}
	return 0;
}

/* ---- LEDs: of a slot in an enclosure (SES), or of a PCIe slot ---- */

struct led {
	const char *device;    /* name of the block device */
	char        pci[32];   /* its controller, without the function: as slots are named */
	char        file[600]; /* what switches it; "": none found */
	char        enclosure[512];
};

static int
enclosure_slot(const char *name, void *arg)
{
	struct led      *led = arg;
	char             found[64];
	struct sysfs_dir dir = {0};

	(void)dir;
	if (sysfs_read(found, sizeof(found), "%.400s/%.64s/device/block/%.32s/size", led->enclosure, name, led->device) != 0)
		return 0;
	snprintf(led->file, sizeof(led->file), "%.400s/%.64s/locate", led->enclosure, name);
	return 1;
}

static int
enclosure(const char *name, void *arg)
{
	struct led      *led = arg;
	struct sysfs_dir dir = {0};

	snprintf(led->enclosure, sizeof(led->enclosure), "class/enclosure/%.64s", name);
	memcpy(dir.path, led->enclosure, sizeof(dir.path));
	return sysfs_list(&dir, enclosure_slot, led);
}

static int
pci_slot(const char *name, void *arg)
{
	struct led *led = arg;
	char        address[32];

	if (led->pci[0] == '\0' || sysfs_read(address, sizeof(address), "bus/pci/slots/%s/address", name) != 0 ||
	    strcmp(address, led->pci) != 0)
		return 0;
	snprintf(led->file, sizeof(led->file), "bus/pci/slots/%.64s/attention", name);
	return 1;
}

int
ctl_led(const char *device, const char *set, char state[8], char *errors, size_t errors_bytes)
{
	char             real[PATH_MAX]; /* sysfs knows the kernel's name, not those in /dev/disk */
	const char      *slash = strrchr(realpath(device, real) != NULL ? real : device, '/');
	struct sysfs_dir enclosures = {"class/enclosure"}, slots = {"bus/pci/slots"};
	struct led       led = {.device = slash != NULL ? slash + 1 : device};
	char             text[16];
	int              rc = 0;

	strcpy(state, "NA");
	if (sysfs_read(led.pci, sizeof(led.pci), "block/%s/device/address", led.device) == 0)
		led.pci[strcspn(led.pci, ".")] = '\0';
	if (sysfs_list(&enclosures, enclosure, &led) == 0 && sysfs_list(&slots, pci_slot, &led) == 0) {
		snprintf(errors, errors_bytes,
			 "%s: not supported: the kernel has no LED for this disk, which is neither in an enclosure "
			 "(class/enclosure) nor in a slot with an indicator (bus/pci/slots)",
			 device);
		return -DER_NOTSUPPORTED;
	}
	if (set != NULL)
		rc = sysfs_write(set, "%s", led.file);
	if (rc == 0)
		rc = sysfs_read(text, sizeof(text), "%s", led.file);
	if (rc != 0) {
		snprintf(errors, errors_bytes, "%s: LED at /sys/%s: %s", device, led.file, strerror(rc));
		return rc == EACCES || rc == EPERM ? -DER_NO_PERM : -DER_IO;
	}
	strcpy(state, text[0] == '0' ? "OFF" : "ON");
	return 0;
}
