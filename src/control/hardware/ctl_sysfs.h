/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Files of /sys, by their path in there. The environment variable SYSFS_PATH names another directory with the same files. */
#pragma once

#include <stddef.h>

#include "base/util.h"

struct sysfs_dir {
	char path[512];
};

/** The first line without its end. Returns an errno. */
int sysfs_read(char *buf, size_t bytes, const char *fmt, ...) __attribute__((format(printf, 3, 4))) MUST_CHECK;
int sysfs_write(const char *text, const char *fmt, ...) __attribute__((format(printf, 2, 3))) MUST_CHECK;
/** The last name of what a link points to. */
int sysfs_link(char *buf, size_t bytes, const char *fmt, ...) __attribute__((format(printf, 3, 4))) MUST_CHECK;
/** Call @cb with each name; not 0 ends that and is returned. A directory that is not there has none. */
int sysfs_list(const struct sysfs_dir *dir, int (*cb)(const char *name, void *arg), void *arg) MUST_CHECK;
