/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What helps to find out why something failed: logs, configurations, and what commands say of the host. A list of it first; each
 * item can then be read in pieces, here or by dmg from another host.
 */
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "cli/cli.h"

#define SUPPORT_PIECE_BYTES (1u << 20)

/** Add a file, or all files of a directory. @list: [{"name", "path", "log"}] */
void support_add(json_t *list, const char *folder, const char *path, bool log);
/** Add the directory of --extra-logs-dir; NULL: none. If it is missing, storing it fails, so that the user hears of it. */
void support_add_extra(json_t *list, const char *path);
/** Add what a command prints, now. */
void support_add_command(json_t *list, const char *name, const char *command);
/** Add what this host is like: kernel, memory, disks, network. */
void support_add_system(json_t *list);

/** A piece of an item from @offset on. @ret_buf free(); 0 bytes: the end. Returns an errno. */
int support_read(const json_t *item, uint64_t offset, char **ret_buf, size_t *ret_bytes) __attribute__((warn_unused_result));

/** From where to where: "mm-dd-yyyy" or "yyyy-mm-dd", "hh:mm:ss". */
struct support_range {
	char from[32], to[32]; /**< as log lines begin; "": no limit */
};

/** The folder that is collected into, and what of logs. */
struct support {
	char                 folder[4096];
	struct support_range range;
	bool                 archive, stop;
	uint32_t             file_nr, failed_nr;
};
extern const struct cli_opt support_opts[];
/** Read the options and make the folder; an exit code. */
int support_begin(struct cli *cli, const char *kind, struct support *s);
/** Does the user want this kind: "admin", "control" or "server"? */
bool support_wants(struct cli *cli, const char *kind);
/** Where pieces come from. */
typedef int (*support_read_t)(void *arg, const json_t *item, uint64_t offset, char **ret_buf, size_t *ret_bytes);
/** Write all items of a list below FOLDER/@host. Errors are printed and counted; not 0: it shall stop. */
int support_store(struct support *s, const char *host, const json_t *list, support_read_t read, void *arg);
/** support_read() as such. */
int support_read_here(void *arg, const json_t *item, uint64_t offset, char **ret_buf, size_t *ret_bytes);
/** Pack the folder if wanted, and say where everything is. An exit code. */
int support_end(struct cli *cli, struct support *s);
