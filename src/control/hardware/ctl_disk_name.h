/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Names of disks that stay the same over boots, unlike /dev/sda and /dev/nvme0n1. udev makes them. */
#pragma once

#include <stddef.h>

#define CTL_DISKS_BY_ID   "/dev/disk/by-id"   /**< by serial number: a name follows its disk */
#define CTL_DISKS_BY_PATH "/dev/disk/by-path" /**< by slot: hosts of the same build have the same names */

/** The best link in @folder that leads to the same device as @path. False: there is none, and @buf is unchanged. */
bool ctl_disk_name(const char *folder, const char *path, char *buf, size_t bytes);
