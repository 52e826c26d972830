/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The system of the tests of split directories. One client splits /dir and adds names. The other one has had /dir open all along,
 * and has not heard of the split. Each client has a container handle of its own, so they share no split map.
 */
#pragma once

#include "testcluster.h"

#include <daos/dfs_lib_int.h>
#include <stdio.h>

#include "dfs/dfs_internal.h"

#define OK(call)  assert_int_equal(call, 0)
#define OLD_NR    8u  /* the names "old0", "old1", ... from before the split */
#define NEW_NR    24u /* the names "new0", "new1", ... */
#define NAME_NR   (OLD_NR + NEW_NR)
#define NAMES_MAX 64u

#define TEST_IN(kind, test) \
	{ \
#test " (" #kind ")", test, kind##_start, container_stop \
	}

struct mount {
	daos_handle_t coh;
	dfs_t        *fs;
	dfs_obj_t    *dir; /* NULL: /dir does not exist */
};

struct world {
	struct testcluster *tc;
	struct client      *client;
	daos_handle_t       poh;
	char                label[16];
	daos_obj_id_t       head;
};

/** Counts the requests to objects, and makes one fail. */
struct requests {
	uint32_t    nr, fail_at;
	tse_task_t *victim; /**< Its repeated requests fail too. Otherwise it would survive a failed redirection to the leader. */
};

struct names {
	uint32_t nr;
	char     v[NAMES_MAX][16];
};

enum reader { READ_PLAIN, READ_PLUS, READ_FILTERED, READER_NR };

extern struct world     world;
extern struct mount     splitter, stale;
extern struct requests  requests;
extern _Atomic bool     is_crowded; /**< Leaders find every head crowded. */
extern _Atomic uint32_t decline_nr; /**< requests that have declined a split */

void mount_open(struct mount *mount);
void mount_close(struct mount *mount);
void stale_reopen(void);
int  file_create(const struct mount *mount, const char *name);
void files_create(const char *prefix, uint32_t nr);
/** Makes a new /dir with the old names, and opens it in both mounts. */
void dir_prepare(void);
void dir_split(void);

/* The kinds of container for TEST_IN(). */
int replicated_start(void **state);
int single_start(void **state);
int encrypted_start(void **state);
int bucket_start(void **state);
int plain_bucket_start(void **state);
int compat_bucket_start(void **state);
/** The client runs the pipelines of its listings itself. */
int encrypted_bucket_start(void **state);

int container_stop(void **state);
int world_start(void **state);
int world_stop(void **state);

bool names_have(const struct names *names, const char *name);
void names_add(struct names *names, const char *name);
/** Adds up to three names. */
void         page_read(dfs_obj_t *dir, enum reader reader, daos_anchor_t *anchor, struct names *names);
void         rest_read(dfs_obj_t *dir, enum reader reader, daos_anchor_t anchor, struct names *names);
struct names names_of(dfs_obj_t *dir, enum reader reader);
/** A new client lists @nr names, each once, and can look up each. The name @present is among them, and @absent is not. */
void dir_verify(uint32_t nr, const char *present, const char *absent);

uint32_t dkey_nr_of(daos_obj_id_t oid);
void     object_punch(daos_obj_id_t oid);
