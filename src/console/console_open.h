/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Pools, containers and file systems, opened by the thread as the user of a request, and closed with it. So the engines check each
 * request against the access lists as they are then. Errors are said in r->error.
 */
#pragma once

#include <daos.h>
#include <daos_fs.h>

#include "console/console_http.h"

struct con_place {
	daos_handle_t poh, coh;
	bool          pool_open, cont_open;
	dfs_t        *dfs; /**< NULL: not mounted */
};

/** The pool that the argument "pool" names. @flags: DAOS_PC_* */
int  con_open_pool(struct con_req *r, const char *pool, unsigned flags, struct con_place *p) MUST_CHECK;
/** And a container. @flags: DAOS_COO_* */
int  con_open_cont(struct con_req *r, const char *pool, const char *cont, unsigned flags, struct con_place *p) MUST_CHECK;
/** And its file system. The argument "at" selects a past state, which cannot be written. */
int  con_open_files(struct con_req *r, bool writes, struct con_place *p) MUST_CHECK;
/** Finds exactly the snapshot or the time that @text names. */
int con_find_past(struct con_req *r, const struct con_place *p, const char *text, daos_epoch_t *ret_epoch) MUST_CHECK;
/** Also after a failed opening. The thread is nobody again. */
void con_close(struct con_place *p);

/** "photos/cat.jpg: No such file or directory" Returns -DER_*. */
int con_fail_errno(struct con_req *r, const char *what, int err);
/** The same for libdaos. Returns @rc. */
int con_fail_der(struct con_req *r, const char *what, int rc);
