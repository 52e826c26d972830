/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/hardware/ctl_nvme.h"

#include <ctype.h>
#include <daos_errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "control/hardware/ctl_disk_name.h"
#include "control/hardware/ctl_hardware.h"

#define SLOT_PREFIX   CTL_DISKS_BY_PATH "/pci-"
#define SLOT_SUFFIX   "-nvme-1"
#define ADDRESS_BYTES sizeof("ffffffff:ff:ff.7")

/** Writes the address as sysfs spells it. The domain has four digits, or more behind Intel's VMD. */
static bool
address_parse(const char *text, size_t len, char address[ADDRESS_BYTES])
{
	size_t domain_len;

	if (len >= ADDRESS_BYTES)
		return false;
	for (size_t i = 0; i < len; i++)
		address[i] = (char)tolower((unsigned char)text[i]);
	address[len] = '\0';
	domain_len = strspn(address, "0123456789abcdef");
	return domain_len >= 4 && fnmatch(":[[:xdigit:]][[:xdigit:]]:[01][[:xdigit:]].[0-7]", address + domain_len, 0) == 0;
}

int
ctl_nvme_path(const char *address, char **ret_path, char *why, size_t why_bytes)
{
	char    pci[ADDRESS_BYTES], path[PATH_MAX];
	json_t *controller, *devices;
	size_t  namespace_nr;

	if (!address_parse(address, strlen(address), pci)) {
		snprintf(why, why_bytes, "'%.200s' is not a PCI address, such as 0000:81:00.0; for a path, use class kdev",
			 address);
		return -DER_INVAL;
	}
	controller = ctl_nvme_controller(pci);
	devices = json_object_get(controller, "block_devices");
	namespace_nr = json_array_size(devices);
	snprintf(path, sizeof(path), SLOT_PREFIX "%s" SLOT_SUFFIX, pci);
	if (namespace_nr == 1) {
		const char *device = json_string_value(json_array_get(devices, 0));

		if (!ctl_disk_name(CTL_DISKS_BY_PATH, device, path, sizeof(path)))
			snprintf(path, sizeof(path), "%s", device);
	}
	json_decref(controller);
	if (namespace_nr > 1) {
		snprintf(why, why_bytes, "%s has %zu namespaces; list those that DAOS may use in a tier of class kdev", pci,
			 namespace_nr);
		return -DER_INVAL;
	}
	*ret_path = strdup(path);
	return *ret_path == NULL ? -DER_NOMEM : 0;
}

bool
ctl_nvme_explain_absence(const char *path, char *why, size_t why_bytes)
{
	char    pci[ADDRESS_BYTES];
	json_t *controller;
	bool    explained = true;

	if (fnmatch(SLOT_PREFIX "*" SLOT_SUFFIX, path, 0) != 0 ||
	    !address_parse(path + strlen(SLOT_PREFIX), strlen(path) - strlen(SLOT_PREFIX SLOT_SUFFIX), pci))
		return false;
	controller = ctl_nvme_controller(pci);
	if (controller == NULL)
		snprintf(why, why_bytes, "%s is not an NVMe controller of this host; `daos_server nvme scan` lists them", pci);
	else if (strcmp(json_string_value(json_object_get(controller, "driver")), "nvme") != 0)
		snprintf(why, why_bytes, "%s is not bound to the kernel's nvme driver; run `daos_server nvme prepare %s`", pci,
			 pci);
	else if (json_array_size(json_object_get(controller, "block_devices")) == 0)
		snprintf(why, why_bytes, "%s has no namespace; look for errors in `dmesg`, or create one with nvme-cli", pci);
	else
		explained = false;
	json_decref(controller);
	return explained;
}
