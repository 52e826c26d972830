/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos filesystem: the table of commands. */
#include "control/daos/daos_fs_cmd.h"
#include "control/daos/daos_undo_cmd.h"

#define FILE_OPTS                                                                                                        \
	{"dfs-path", 'H', CLI_VALUE, "PATH", "path of the file inside the container"},                                  \
	    {"dfs-prefix", 'I', CLI_VALUE, "PATH", "prefix to remove from --dfs-path, such as a mount point"}, POOL_CONT_OPTS

#define CLASS_OPT(name, letter, of) \
	{ \
		name, letter, CLI_VALUE, "CLASS", "object class of " of \
	}
#define CHUNK_OPT(of) \
	{ \
		"chunk-size", 'z', CLI_VALUE, "SIZE", of \
	}

static const struct cli_opt file_opts[] = {FILE_OPTS, {0}};
static const struct cli_opt set_opts[] = {
	CHUNK_OPT("chunk size of new files"),
	CLASS_OPT("oclass", 'o', "new files and directories"),
	FILE_OPTS,
	{0},
};
static const struct cli_opt chmod_opts[] = {
	{"mode", 'm', CLI_VALUE, "MODE", "permissions, such as 0755", .required = true},
	FILE_OPTS,
	{0},
};
static const struct cli_opt entry_opts[] = {
	CHUNK_OPT("chunk size with which the file was written"),
	{"type", 't', CLI_FLAG, NULL, "correct the entry's type to match its object"},
	{"remove", 0, CLI_FLAG, NULL, "delete a file whose size is lost, which a mount cannot do", .whole = true},
	FILE_OPTS,
	{0},
};
static const struct cli_opt sb_opts[] = {
	{"mode", 'M', CLI_VALUE, "MODE", "consistency mode: relaxed or balanced"},
	CHUNK_OPT("chunk size of the existing files (default: the present one, or 1 MiB)"),
	{"force", 0, CLI_FLAG, NULL, "accept a chunk size that the files do not confirm", .whole = true},
	CLASS_OPT("oclass", 'o', "new objects"),
	CLASS_OPT("dir-oclass", 'D', "new directories"),
	CLASS_OPT("file-oclass", 'F', "new files"),
	{"hints", 'H', CLI_VALUE, "HINTS", "file:single|max,dir:single|max"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt undo_opts[] = {UNDO_OPTS, {0}};
static const struct cli_opt cont_opts[] = {POOL_CONT_OPTS, {0}};
static const struct cli_opt check_opts[] = {
	{"flags", 'f', CLI_VALUE, "FLAGS",
	 "actions: print, remove, relink (into /lost+found), drop-lost (unreadable names), evict (other handles)", .adds = true},
	{"dir-name", 'n', CLI_VALUE, "NAME", "directory to create in /lost+found (default: the current time)"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt scan_opts[] = {
	{"dir-name", 'n', CLI_VALUE, "PATH", "start in this directory instead of the root"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt diff_opts[] = {
	{"from", 0, CLI_VALUE, "WHEN", "the earlier state: a snapshot, or a time such as 14:02 or '10 minutes ago'"},
	{"to", 0, CLI_VALUE, "WHEN", "the later state (default: now)"},
	{"follow", 0, CLI_FLAG, NULL, "keep printing new changes until interrupted"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt copy_opts[] = {
	{"src", 's', CLI_VALUE, "PATH", "source: a local path, or daos://POOL/CONTAINER[/PATH]", .required = true},
	{"dst", 'd', CLI_VALUE, "PATH", "destination, in the same form; a missing container is created", .required = true},
	{"preserve-props", 'm', CLI_VALUE, "FILE", "save the container's properties to this file, or restore them from it"},
	{"ignore-unsupported", 0, CLI_FLAG, NULL, "succeed even if special files or permissions could not be copied"},
	{0},
};
static const struct cli_opt clients_opts[] = {
	{"evict", 0, CLI_VALUE, "ID", "take all locks from this client, and refuse its pending writes to those files"},
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt query_opts[] = {{"inode", 0, CLI_VALUE, "NUMBER", "report whether this inode is cached"}, {0}};

#define QUOTA_OPTS \
	{"user", 'u', CLI_VALUE, "USER", "the quota of this user (name or ID)"}, \
		{"group", 'g', CLI_VALUE, "GROUP", "the quota of this group (name or ID)"}, \
		{"dfs-path", 'H', CLI_VALUE, "PATH", "the quota of this directory in the container (or use --path)"}, POOL_CONT_OPTS

static const struct cli_opt quota_opts[] = {QUOTA_OPTS, {0}};
static const struct cli_opt set_quota_opts[] = {
	{"bytes", 'b', CLI_VALUE, "SIZE", "limit on the total size of files, such as 10GiB, or none"},
	{"files", 'f', CLI_VALUE, "NUMBER", "limit on the number of files, such as 100k, or none"},
	QUOTA_OPTS,
	{0},
};
static const struct cli_opt remove_quota_opts[] = {{"all", 'a', CLI_FLAG, NULL, "all quotas of the container"}, QUOTA_OPTS, {0}};

#define CONT_ARGS "<pool> <container>"
const struct cli_cmd daos_fs_cmds[] = {
	{"copy", NULL, "Copy files into, out of or between containers", .opts = copy_opts, .run = fs_run_copy},
	{"get-attr", NULL, "Show the object class and chunk size of a file, or the defaults of a directory", CONT_ARGS, 0, 2,
	 file_opts, .run = fs_run_get},
	{"set-attr", NULL, "Set the default object class and chunk size of a directory, or create a file with them", CONT_ARGS, 0,
	 2, set_opts, .run = fs_run_set, .data = FS_SET_ATTR},
	{"reset-attr", NULL, "Reset a directory's object class and chunk size to the container's defaults", CONT_ARGS, 0, 2,
	 file_opts, .run = fs_run_set, .data = FS_RESET_ATTR},
	{"reset-chunk-size", NULL, "Reset only the chunk size", CONT_ARGS, 0, 2, file_opts, .run = fs_run_set,
	 .data = FS_RESET_CHUNK_SIZE},
	{"reset-oclass", NULL, "Reset only the object class", CONT_ARGS, 0, 2, file_opts, .run = fs_run_set,
	 .data = FS_RESET_OCLASS},
	{"undo", NULL, "Restore a file or a tree as it was at a time or in a snapshot", "<path>", 1, 1, undo_opts,
	 .run = fs_run_undo},
	{"chmod", NULL, "Change permissions", CONT_ARGS, 0, 2, chmod_opts, .run = fs_run_chmod},
	{"set-quota", NULL, "Set the quota of a container, directory, user or group", CONT_ARGS, 0, 2, set_quota_opts,
	 .run = fs_run_quota, .data = FS_QUOTA_SET},
	{"get-quota", NULL, "Show quotas and their usage", CONT_ARGS, 0, 2, quota_opts, .run = fs_run_quota, .data = FS_QUOTA_GET},
	{"remove-quota", NULL, "Remove quotas", CONT_ARGS, 0, 2, remove_quota_opts, .run = fs_run_quota, .data = FS_QUOTA_REMOVE},
	{"recount-quota", NULL, "Recalculate quota usage, for example after a client crash", CONT_ARGS, 0, 2, cont_opts,
	 .run = fs_run_quota, .data = FS_QUOTA_RECOUNT},
	{"check", NULL, "Find orphaned files and directories", CONT_ARGS, 0, 2, check_opts, .run = fs_run_check},
	{"clients", NULL, "List the clients with their open files and locks, or evict one", CONT_ARGS, 0, 2, clients_opts,
	 .run = fs_run_clients},
	{"scan", NULL, "Count files and their sizes", CONT_ARGS, 0, 2, scan_opts, .run = fs_run_scan},
	{"diff", NULL, "List the paths that were created, removed, renamed or modified", CONT_ARGS, 0, 2, diff_opts,
	 .run = fs_run_diff},
	{"upgrade", NULL, "Keep new small files in one place; clients of earlier releases cannot mount the container afterwards",
	 CONT_ARGS, 0, 2, cont_opts, .run = fs_run_upgrade},
	{"fix-sb", NULL, "Rewrite the superblock", CONT_ARGS, 0, 2, sb_opts, .run = fs_run_fix_sb},
	{"fix-root", NULL, "Relink the root directory", CONT_ARGS, 0, 2, cont_opts, .run = fs_run_fix_root},
	{"fix-entry", NULL, "Correct the type or chunk size of an entry", CONT_ARGS, 0, 2, entry_opts, .run = fs_run_fix_entry},
	{"query", NULL, "Show what a dfuse mount has cached", "<path>", 1, 1, query_opts, .run = fs_run_mount},
	{"evict", NULL, "Evict a file or directory from the cache of a dfuse mount", "<path>", 1, 1, .run = fs_run_mount,
	 .data = 1},
	{0},
};
