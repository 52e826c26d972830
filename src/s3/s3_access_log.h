/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The access log: one line of JSON for each request. It has no query strings, because those of presigned URLs are credentials. */
#pragma once

#include "s3/s3_request.h"

/** Appends to the file @path, which is borrowed. "-" is standard output. Returns 0 or an errno. */
int s3_access_log_open(const char *path, struct s3_access_log **ret_log) MUST_CHECK;

/* These do nothing if @log is NULL. */
void s3_access_log_close(struct s3_access_log *log);
/** For log rotation. If the file cannot be opened, the log continues in the old one. */
void s3_access_log_reopen(struct s3_access_log *log);
void s3_access_log_add(struct s3_access_log *log, const struct s3_req *r, const struct s3_outcome *outcome);
