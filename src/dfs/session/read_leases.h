/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What libdfs itself uses of read leases. The functions that take a mount or an object also work without read leases. */
#pragma once

#include "dfs/dfs_internal.h"
#include "dfs/session/dfs_read_leases.h"

/* ---- read_leases.c ---- */

/** A moment in the life of one object. */
struct read_mark {
	daos_obj_id_t oid;
	uint64_t      ticket;    /**< 0: none */
	uint64_t      change_nr; /**< of this mount, until then */
};

struct read_mark read_mark_take(const dfs_t *dfs, daos_obj_id_t oid);
/** Is @slot covered since @mark, and has this mount left the object alone? */
bool read_mark_holds(const dfs_t *dfs, const struct read_mark *mark, uint32_t slot);
/** A survey that began at @begin_ns has examined array @oid. Returns whether a lease covers that. */
bool read_leases_note_array(const dfs_t *dfs, daos_obj_id_t oid, uint64_t begin_ns, bool is_granted);

/* ---- read_memo.c: recent answers that save requests. Take each mark before the read. ---- */

#define READ_MEMO_NAME_NR_MAX 1001u

struct read_memo;
struct read_memo *read_memo_create(void);
void              read_memo_destroy(struct read_memo *memo);

/** The entry of an open object. The mark is that of the directory, table or super object that has the entry under @key. */
void read_memo_put_entry(const dfs_t *dfs, const struct read_mark *mark, const char *key, const struct dfs_entry *entry);
bool read_memo_get_entry(const dfs_obj_t *obj, daos_obj_id_t holder, const char *key, struct dfs_entry *ret_entry) MUST_CHECK;
/** All @nr names of a directory, one after the other in @keys. */
void read_memo_put_names(const dfs_t *dfs, const struct read_mark *mark, const daos_key_desc_t *kds, const char *keys, uint32_t nr);
bool read_memo_lacks_name(const dfs_obj_t *dir, const char *name);
/** The size of a file after an append, which must be this mount's only change of it since @mark. */
void read_memo_put_end(const dfs_t *dfs, const struct read_mark *mark, uint64_t end);
/** Returns CLIENT_ARRAY_END_UNKNOWN if anybody may have changed the file since. */
uint64_t read_memo_get_end(const dfs_obj_t *file);
