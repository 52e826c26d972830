/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the command groups of `daos` share: finding and opening the pool and container a command names. */
#pragma once

#include <daos.h>
#include <jansson.h>
#include <limits.h>

#include "cli/cli.h"

struct daos_cli {
	bool          inited;
	const char   *pool, *cont; /**< as named: label or UUID */
	char          pool_buf[DAOS_PROP_MAX_LABEL_BUF_LEN], cont_buf[DAOS_PROP_MAX_LABEL_BUF_LEN];
	const char   *path;        /**< --path, when it named them */
	char          rel_path[PATH_MAX]; /**< of what it names, in the container; "/": the root */
	const char   *new_path;    /**< --path, of what is to be made there */
	int           arg_first;   /**< positional arguments from here on are the command's own */
	daos_handle_t poh, coh;
};

/** WANT_NEW_PATH: --path is where a container is to be linked; it names the pool only if nothing else does. */
enum {
	WANT_POOL = 1,
	WANT_CONT = 2,
	WANT_NEW_PATH = 4,
	WANT_NAMED = 8,  /**< the caller has set pool and cont */
	WANT_WHOLE = 16, /**< --path must name the container itself, and no part of it */
};

extern const struct cli_cmd daos_pool_cmds[], daos_cont_cmds[], daos_system_cmds[],
	daos_object_cmds[], daos_kv_cmds[], daos_fs_cmds[];

/**
 * Find out which pool and container are meant (positional arguments, --pool/--cont, -p/-c, --path), connect
 * and open. Prints errors. Returns an exit code; daos_cli_close() in any case.
 */
int  daos_cli_open(struct cli *cli, int want, unsigned pool_flags, unsigned cont_flags);
void daos_cli_close(struct cli *cli);
/** What commands without a pool begin with; the same. */
int  daos_cli_start(struct cli *cli);
/** "verb: pool tank: Entity does not exist" and an exit code. */
int  daos_cli_error(struct cli *cli, const char *what, const char *name, int rc);
/** The same for an errno of the POSIX layers. */
int  daos_cli_errno(struct cli *cli, const char *what, const char *name, int err);
/** Print @response under -j (taken), or free it and return -1. */
int  daos_cli_json(struct cli *cli, json_t *response);
/** Ends a check, and takes its JSON @response. @damage says what it has found, or is NULL. Returns the exit code. */
int daos_cli_verdict(struct cli *cli, json_t *response, const char *damage);
/** It is done: print "null" under -j. An exit code. */
int  daos_cli_done(struct cli *cli);
/** Values of --chunk-size and the like; 0 where they are not given. Exit codes. */
int daos_cli_chunk_size(struct cli *cli, uint64_t *ret_bytes);
int daos_cli_oclass(struct cli *cli, const char *opt, daos_oclass_id_t *ret_cid);
int daos_cli_mode(struct cli *cli, uint32_t *ret_mode);
/** "HI.LO", decimal or 0x; an exit code. */
int daos_cli_oid(struct cli *cli, const char *text, daos_obj_id_t *ret_oid);
/** uuid as text. */
const char *uuid_text(const uuid_t uuid, char buf[37]);

#define POOL_CONT_OPTS                                                                             \
	{"pool", 0, CLI_VALUE, "POOL", "pool (older form of the argument)", .hidden = true},         \
	    {"cont", 'c', CLI_VALUE, "CONT", "container (older form of the argument)", .hidden = true},  \
	{                                                                                          \
		"path", 'p', CLI_VALUE, "PATH", "path that identifies the pool and the container"             \
	}
