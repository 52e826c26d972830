/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The files of a server: {"crc32c": 123, "db": {...}}. The checksum is that of the member "db", printed compactly with sorted keys.
 * A file is replaced as a whole: written beside, synced, renamed, and its directory synced.
 */
#pragma once

#include <jansson.h>

#include "base/util.h"

/** A file replaced atomically and durably; shared with the superblocks. */
int server_file_replace(const char *path, json_t *body) MUST_CHECK;
#define SERVER_FILE_MAY_BE_INTACT "The server continues without it. It may be intact: check its owner, its mode and its disk"
/** Reads such a file and checks it; NONEXIST | DF_INVAL it is damaged | IO it may be intact. @ret_body taken. */
int server_file_read(const char *path, json_t **ret_body, char *errors, size_t errors_bytes) MUST_CHECK;

#define SERVER_SUPER_VERSION 1
/** What an engine's superblock.json holds. New; NULL: no memory. */
json_t *server_super_doc(const char *uuid, uint32_t rank, const char *system);

/* Members of a message or a file, with defaults. */
const char *db_str(const json_t *obj, const char *key);
uint64_t    db_int(const json_t *obj, const char *key);
