/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** `-o root_squash`: root has the rights of the user nobody. */
#pragma once

#include "dfuse/dfuse.h"

/** Turns a request of root into one of nobody, and checks its permissions. Returns false if it has answered the request. */
MAY_YIELD bool dfuse_squash_admit(struct dfuse *d, const struct dfuse_running_req *run, struct fuse_buf *buf) MUST_CHECK;
