/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos filesystem: the table of commands. */
#include "control/daos/daos_fs_cmd.h"

#define FILE_OPTS                                                                                                        \
	{"dfs-path", 'H', CLI_VALUE, "PATH", "the file, by its path in the container"},                                  \
	    {"dfs-prefix", 'I', CLI_VALUE, "PATH", "what to cut off --dfs-path, such as a mount point"}, POOL_CONT_OPTS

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
	CHUNK_OPT("chunk of new files"), CLASS_OPT("oclass", 'o', "what is new in there"), FILE_OPTS, {0}};
static const struct cli_opt chmod_opts[] = {
	{"mode", 'm', CLI_VALUE, "MODE", "permissions, such as 0755", .required = true}, FILE_OPTS, {0}};
static const struct cli_opt entry_opts[] = {CHUNK_OPT("that its data was written with"),
					    {"type", 't', CLI_FLAG, NULL, "set the type to what the object is"},
					    FILE_OPTS,
					    {0}};
static const struct cli_opt sb_opts[] = {{"mode", 'M', CLI_VALUE, "MODE", "relaxed or balanced"},
					 CHUNK_OPT("chunk that files have (default 1 MiB)"),
					 CLASS_OPT("oclass", 'o', "new objects"),
					 CLASS_OPT("dir-oclass", 'D', "new directories"),
					 CLASS_OPT("file-oclass", 'F', "new files"),
					 {"hints", 'H', CLI_VALUE, "HINTS", "file:single|max,dir:single|max"},
					 POOL_CONT_OPTS,
					 {0}};
static const struct cli_opt cont_opts[] = {POOL_CONT_OPTS, {0}};
static const struct cli_opt check_opts[] = {
	{"flags", 'f', CLI_VALUE, "FLAGS", "print, remove, relink (below /lost+found), evict (whoever has it open)", .adds = true},
	{"dir-name", 'n', CLI_VALUE, "NAME", "directory below /lost+found (default: the time)"},
	POOL_CONT_OPTS,
	{0}};
static const struct cli_opt scan_opts[] = {
	{"dir-name", 'n', CLI_VALUE, "PATH", "begin there, not in the root"}, POOL_CONT_OPTS, {0}};
static const struct cli_opt copy_opts[] = {
	{"src", 's', CLI_VALUE, "PATH", "a local path, or daos://POOL/CONTAINER[/PATH]", .required = true},
	{"dst", 'd', CLI_VALUE, "PATH", "the same; a container that is missing is made", .required = true},
	{"preserve-props", 'm', CLI_VALUE, "FILE", "keep the container's properties in a file, or restore them from there"},
	{"ignore-unsupported", 0, CLI_FLAG, NULL, "succeed although special files or permissions could not be copied"},
	{0}};
static const struct cli_opt query_opts[] = {{"inode", 0, CLI_VALUE, "NUMBER", "is this inode in memory?"}, {0}};

#define QUOTA_OPTS \
	{"user", 'u', CLI_VALUE, "USER", "of this user, by name or number"}, \
		{"group", 'g', CLI_VALUE, "GROUP", "of this group, by name or number"}, \
		{"dfs-path", 'H', CLI_VALUE, "PATH", "of this directory of the container; or give --path"}, POOL_CONT_OPTS

static const struct cli_opt quota_opts[] = {QUOTA_OPTS, {0}};
static const struct cli_opt set_quota_opts[] = {{"bytes", 'b', CLI_VALUE, "SIZE", "limit of all sizes, such as 10GiB, or none"},
						{"files", 'f', CLI_VALUE, "NUMBER", "limit of files, such as 100k, or none"},
						QUOTA_OPTS,
						{0}};
static const struct cli_opt remove_quota_opts[] = {{"all", 'a', CLI_FLAG, NULL, "all quotas of the container"}, QUOTA_OPTS, {0}};

#define CONT_ARGS "<pool> <container>"
const struct cli_cmd daos_fs_cmds[] = {
	{"copy", NULL, "Copy files into, out of or between containers", .opts = copy_opts, .run = fs_run_copy},
	{"get-attr", NULL, "Class and chunk size of a file, and of what is made in a directory", CONT_ARGS, 0, 2, file_opts,
	 .run = fs_run_get},
	{"set-attr", NULL, "Set them for what will be made in a directory, or make a file", CONT_ARGS, 0, 2, set_opts,
	 .run = fs_run_set, .data = FS_SET_ATTR},
	{"reset-attr", NULL, "Back to those of the container", CONT_ARGS, 0, 2, file_opts, .run = fs_run_set,
	 .data = FS_RESET_ATTR},
	{"reset-chunk-size", NULL, "The chunk size alone", CONT_ARGS, 0, 2, file_opts, .run = fs_run_set,
	 .data = FS_RESET_CHUNK_SIZE},
	{"reset-oclass", NULL, "The class alone", CONT_ARGS, 0, 2, file_opts, .run = fs_run_set, .data = FS_RESET_OCLASS},
	{"chmod", NULL, "Change permissions", CONT_ARGS, 0, 2, chmod_opts, .run = fs_run_chmod},
	{"set-quota", NULL, "Limit bytes and files of a container, directory, user or group", CONT_ARGS, 0, 2, set_quota_opts,
	 .run = fs_run_quota, .data = FS_QUOTA_SET},
	{"get-quota", NULL, "Usage and limits", CONT_ARGS, 0, 2, quota_opts, .run = fs_run_quota, .data = FS_QUOTA_GET},
	{"remove-quota", NULL, "Remove limits", CONT_ARGS, 0, 2, remove_quota_opts, .run = fs_run_quota, .data = FS_QUOTA_REMOVE},
	{"recount-quota", NULL, "Count all files anew, after a client died", CONT_ARGS, 0, 2, cont_opts, .run = fs_run_quota,
	 .data = FS_QUOTA_RECOUNT},
	{"check", NULL, "Find files and directories that no name leads to; nobody else may use the container", CONT_ARGS, 0, 2,
	 check_opts, .run = fs_run_check},
	{"scan", NULL, "Count files and their sizes", CONT_ARGS, 0, 2, scan_opts, .run = fs_run_scan},
	{"fix-sb", NULL, "Write the superblock anew", CONT_ARGS, 0, 2, sb_opts, .run = fs_run_fix_sb},
	{"fix-root", NULL, "Link the root directory again", CONT_ARGS, 0, 2, cont_opts, .run = fs_run_fix_root},
	{"fix-entry", NULL, "Correct type or chunk size of an entry", CONT_ARGS, 0, 2, entry_opts, .run = fs_run_fix_entry},
	{"query", NULL, "What a mount has in memory", "<path>", 1, 1, query_opts, .run = fs_run_mount},
	{"evict", NULL, "Have a mount forget a file or directory", "<path>", 1, 1, .run = fs_run_mount, .data = 1},
	{0}};
