/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The table of operations, and their functions by file. */
#pragma once

#include "base/prop_table.h"
#include "console/console_http.h"

extern const struct con_op con_ops[];

/* console_admin.c: what the management API does */
int con_run_call(struct con_req *r);
/** Of r->in: "hash" is that of "password" afterwards, absent without one. Errors: INVAL too short or too long | MISC */
int con_hash_password(struct con_req *r) MUST_CHECK;
int con_run_hosts(struct con_req *r);
int con_run_host_call(struct con_req *r);
int con_run_status(struct con_req *r);
int con_run_pools(struct con_req *r);
/* console_metrics.c */
int con_run_metrics(struct con_req *r);
/* console_cont.c */
int con_run_cont_list(struct con_req *r);
int con_run_cont_create(struct con_req *r);
int con_run_cont_get(struct con_req *r);
int con_run_cont_set(struct con_req *r);
int con_run_cont_destroy(struct con_req *r);
int con_run_cont_grant(struct con_req *r);
/** Adds "choices" to the description of a property, if its value is one of a few words. */
void con_add_choices(json_t *prop, const struct prop_desc *desc);
/* console_snap.c */
int con_run_snap_list(struct con_req *r);
int con_run_snap_create(struct con_req *r);
int con_run_snap_destroy(struct con_req *r);
/* console_undo.c */
int con_run_moment(struct con_req *r);
int con_run_undo(struct con_req *r);
/* console_quota.c */
int con_run_quota_list(struct con_req *r);
int con_run_quota_set(struct con_req *r);
/* console_file.c, console_load.c */
int  con_run_dir(struct con_req *r);
int  con_run_dir_change(struct con_req *r);
int  con_run_download(struct con_req *r);
/** An upload writes to a file with this prefix and 16 hexadecimal digits, until it is complete. */
#define CON_UPLOAD_PREFIX ".upload-"
int  con_run_upload_check(struct con_req *r);
void con_upload_take(struct con_req *r, const char *data, size_t bytes);
int  con_run_upload(struct con_req *r);
void con_upload_end(struct con_req *r);
/* console_s3.c */
int con_run_s3_list(struct con_req *r);
int con_run_s3_add(struct con_req *r);
int con_run_s3_remove(struct con_req *r);
