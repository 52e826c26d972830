/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** From the PCI address of an NVMe disk, as `class: nvme` lists it, to the block device of the kernel's driver. */
#pragma once

#include <stddef.h>

#include "base/util.h"

/**
 * Finds the path of the disk at @address, such as "0000:81:00.0". The caller frees *ret_path.
 *
 * The path is udev's name for the slot, or the kernel's name on a host without udev. An absent disk is not an error, because
 * the other disks of the host can serve. Its path is the name that udev will give it.
 *
 * Errors: INVAL, with the reason in @why, if @address is malformed or the disk has several namespaces | NOMEM
 */
int ctl_nvme_path(const char *address, char **ret_path, char *why, size_t why_bytes) MUST_CHECK;

/** Explains why a path of ctl_nvme_path() does not exist, and what to do. Returns false if it knows no reason. */
bool ctl_nvme_explain_absence(const char *path, char *why, size_t why_bytes);
