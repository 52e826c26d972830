/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The part that talks to engines: a library of its own, loaded when it is first needed. It has a private copy of the client,
 * so a program may use libdaos beside it. Functions return 0 or an errno.
 */
#pragma once

#include <sys/stat.h>
#include <sys/uio.h>
#include "dfuse/dfuse_bypass.h"

#define IL_STORE_LIBRARY "libdaos_il.so.2"
#define IL_STORE_SYMBOL  "il_store_3" /* another number when the struct changes */

struct il_object;

struct il_store {
	/** Attach to the system. Again in a forked child, which forgets all that was open. */
	int (*start)(uint32_t ctx_nr_max);
	/** Close all. No other call runs or follows. */
	void (*stop)(void);
	/** EALREADY: the container has failed before, and is not tried again */
	int (*open)(struct dfuse_bypass_file *where, struct il_object **ret_object);
	void (*close)(struct il_object *object);
	/** Read or write at @offset. Fewer bytes only at the end of the file. */
	int (*transfer)(struct il_object *object, bool write, const struct iovec *iovs, int iov_nr, off_t offset,
			size_t *ret_bytes);
	/** A write within one chunk is stored whole or not at all. */
	uint64_t (*chunk_bytes)(struct il_object *object);
	/** The epoch of the newest write through it; 0: none. */
	uint64_t (*written_at)(struct il_object *object);
	/** Attributes of a name. @wanted sees what the entry says, before the size is asked for. ENOENT | ECANCELED: not wanted */
	int (*stat)(struct il_object *dir, const char *name, bool (*wanted)(void *arg, mode_t mode, ino_t ino), void *arg,
		    struct stat *ret_st);
};
