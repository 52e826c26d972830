/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The folder of an embedded system. Its files are those of `daos_server start --auto`, so a server takes it as it is:
 *
 *     disk0                      the device
 *     engine0/superblock.json    who the engine is
 *     engine0/daos_system.json   the system database: one member, the pools
 *
 * While a system is made, engine0 is called engine0.new. That appears first and is renamed last: who finds it begins again.
 * All functions log why they fail.
 */
#pragma once

#include <limits.h>
#include <daos_types.h>
#include "mgmt/mgmt_rpc.h"

#define EMBED_RANK 0

struct embed_folder {
	char              path[PATH_MAX - 64]; /**< from the root: the program may change its directory */
	char              device[PATH_MAX];
	int               fd;     /**< holds the lock */
	bool              is_new; /**< until embed_folder_commit() */
	char              sys_name[DAOS_SYS_NAME_MAX + 1];
	uuid_t            engine; /**< of a new one */
	uint32_t          tgt_nr;
	struct mgmt_pools pools;
};

/**
 * Lock it, and read what it has.
 * @param new_pool, new_tgt_nr  of the system that is begun where there is none; NULL: none is
 * Errors: those of daos_embed_open()
 */
int embed_folder_open(struct embed_folder *f, const char *path, const char *new_pool, uint32_t new_tgt_nr) MUST_CHECK;
/** The device of a new one has its pool, of that size: from now on the system exists. */
int embed_folder_commit(struct embed_folder *f, uint64_t meta_bytes, uint64_t data_bytes) MUST_CHECK;
/** Of one that is still new, the files are removed. */
void embed_folder_close(struct embed_folder *f);
