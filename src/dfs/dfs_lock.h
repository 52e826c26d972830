/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A client that takes holds (dfs_hold.h) is a holder: it has a row that says until when it lives, and renews that. */
#pragma once

#include <daos_fs.h>
#include "base/util.h"

struct dfs_holder {
	uint64_t id; /**< 0: none */
	uint64_t life_ns;
	uint64_t engine_ns;       /**< the engine's time at the last renewal, */
	uint64_t sent_ns, got_ns; /**< which was between these, of plat_boot_ns(). It lives until sent_ns + life_ns at least */
};

int dfs_holder_begin(dfs_t *dfs, uint64_t life_ns, struct dfs_holder *ret_holder) MUST_CHECK;
/** ENOENT: too late, its locks are lost */
int dfs_holder_renew(dfs_t *dfs, struct dfs_holder *holder) MUST_CHECK;
/** Does holder @id live at @now_ns of the engines' clock? ENOENT */
int dfs_holder_confirm(dfs_t *dfs, uint64_t id, uint64_t now_ns) MUST_CHECK;
/** All its locks end with it. */
int dfs_holder_end(dfs_t *dfs, const struct dfs_holder *holder) MUST_CHECK;
