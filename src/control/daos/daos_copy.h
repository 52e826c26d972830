/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Copying a file or a tree from one place to another. */
#pragma once

#include "control/daos/daos_copy_s3.h"

struct copy_stats {
	uint64_t dir_nr, file_nr, link_nr;
	uint64_t mode_lost_nr; /**< whose permissions the destination cannot store */
	uint64_t skipped_nr;   /**< neither file, directory nor link */
	uint64_t container_nr; /**< links to other containers, which were not entered */
};

struct copy {
	struct place     *src, *dst;
	struct copy_stats stats;
	struct copy_s3    s3;
	char              failed[PATH_MAX]; /**< where an error came up */
	char             *buf;              /**< internal */
	struct stat       top;              /**< internal: the directory that is written first */
};

/** As `cp -r`: into the destination if that is a directory. Links are copied as such. EINVAL: a file onto itself, or a
 *  directory into itself | ENOKEY: see copy_s3_attrs() */
int copy_run(struct copy *c) MUST_CHECK;
