/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Writes a file under a temporary name, so that a failure leaves the present key, certificate or configuration as it is. */
#pragma once

#include <stdio.h>
#include <sys/types.h>

#include "base/util.h"

struct ctl_new_file {
	FILE *stream;
	char  path[4200], temporary[4230];
};

/** A new file gets exactly the permissions of @mode, whatever the umask. Errors: NO_PERM */
int ctl_new_file_open(struct ctl_new_file *f, const char *path, mode_t mode, char *error, size_t error_bytes) MUST_CHECK;
/** Makes the content durable and closes the stream. @written: the caller's writes succeeded. Errors: IO */
int ctl_new_file_close(struct ctl_new_file *f, bool written, char *error, size_t error_bytes) MUST_CHECK;
/** Gives a closed file its name. Errors: IO */
int ctl_new_file_publish(const struct ctl_new_file *f, char *error, size_t error_bytes) MUST_CHECK;
/** Does all three steps. */
int ctl_new_file_write(const char *path, mode_t mode, const char *text, char *error, size_t error_bytes) MUST_CHECK;
