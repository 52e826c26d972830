/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What the Python package calls, with ctypes: many operations a call, as calls from Python are slow. Functions return 0 or -DER_*,
 * those of files a positive errno. Handles are numbers. They may be called from several threads.
 */
#pragma once

#include <daos.h>
#include <daos_fs.h>

/* ---- starting and stopping ---- */

/** libpydaos.so only. Starts the client of a cluster. In a forked child, it replaces the client of the parent. */
int pydaos_start(void);
/**
 * libpydaos_embed.so only. Opens the system in @folder. If @pool is not NULL, a missing system is created with that pool.
 * The errors are those of daos_embed_open().
 */
int pydaos_start_embedded(const char *folder, const char *pool, uint64_t bytes, uint32_t meta_percent, uint32_t targets);
int pydaos_stop(void);

/** The name and the description of a -DER_* number. */
const char *pydaos_error_name(int rc);
const char *pydaos_error_text(int rc);

/* ---- containers of type PYTHON: names of dictionaries and arrays ---- */

struct pydaos_cont {
	daos_handle_t poh, coh, names;
	daos_obj_id_t names_oid;
	uint64_t      pin; /**< of a past state */
};

enum pydaos_type { PYDAOS_DICT, PYDAOS_ARRAY, PYDAOS_NDARRAY };

/** What is stored under a name. For PYDAOS_NDARRAY, a description follows it (README.md). */
struct pydaos_entry {
	daos_obj_id_t oid;
	uint32_t      type; /**< enum pydaos_type */
	uint32_t      cell; /**< of an array: letter of Python's module array */
	uint64_t      reserved[5];
};

/** Opens the container for writing if the user may. With @create, a missing one is created. INVAL it is of another type */
int pydaos_cont_open(const char *pool, const char *cont, int create, struct pydaos_cont *ret);
/** What a path stands for, as `daos cont create --path` makes it; a positive errno if it stands for nothing. */
int pydaos_cont_open_path(const char *path, struct pydaos_cont *ret);
int pydaos_cont_close(const struct pydaos_cont *c);
/**
 * Gives a name to a new object.
 * @param class  "0": chosen by the container
 * @param entry  [in] the @bytes to store [out] with the ID of the object
 * EXIST | INVAL no such class
 */
int pydaos_make(const struct pydaos_cont *c, const char *name, const char *class, struct pydaos_entry *entry, uint64_t bytes);
/** Removes a name, and the object that its @entry refers to. */
int pydaos_unmake(const struct pydaos_cont *c, const char *name, const struct pydaos_entry *entry);

/* ---- dictionaries ---- */

int pydaos_dict_open(const struct pydaos_cont *c, const struct pydaos_entry *entry, uint64_t *ret_oh);
int pydaos_dict_close(uint64_t oh);
/** @param sizes  [nr]; 0: remove the key */
int pydaos_dict_put(uint64_t oh, uint64_t nr, const char *const *keys, const char *const *values, const uint64_t *sizes);
/**
 * @param guess   bytes of a value that are read at once; a longer one takes a second request
 * @param values  [nr] set to allocated bytes; NULL: there is no such key. All are pydaos_free()'s, also after an error
 */
int pydaos_dict_get(uint64_t oh, uint64_t nr, const char *const *keys, uint64_t guess, char **values, uint64_t *sizes);
void pydaos_free(uint64_t nr, char **values);
/**
 * List keys; they follow each other in @buf.
 * @param anchor  zeroes at first; afterwards *is_end tells whether there are more
 * @param nr      [in] room in @lens [out] keys
 * KEY2BIG: lens[0] is the room a key takes
 */
int pydaos_dict_list(uint64_t oh, daos_anchor_t *anchor, uint32_t *nr, uint64_t *lens, char *buf, uint64_t bytes, int *is_end);

/* ---- arrays ---- */

int pydaos_array_open(const struct pydaos_cont *c, const struct pydaos_entry *entry, uint64_t *ret_oh);
int pydaos_array_close(uint64_t oh);
int pydaos_array_size(uint64_t oh, uint64_t *ret_cells);
int pydaos_array_resize(uint64_t oh, uint64_t row_cells, uint64_t cells);
/** Transfers @range_nr ranges of cells, which follow each other in @buf. */
int pydaos_array_read(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, void *buf, uint64_t bytes);
int pydaos_array_write(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, const void *buf, uint64_t bytes);

/** One call that adds rows. The caller sets @row_cells and @patience_s, and zeroes the rest. */
struct pydaos_append {
	uint64_t row_cells;
	uint64_t patience_s; /**< how long it waits for the owner of another mark */
	uint64_t mark;       /**< the random number that it has stored to make others wait, or 0 */
	uint64_t first, end; /**< its newest cells, as far back as no other append lies between them */
};

/**
 * Atomically adds whole rows, or the next part of one row.
 * EXIST: another client has moved the end of the array since the last part of that row
 */
int pydaos_array_grow(uint64_t oh, struct pydaos_append *append, const void *piece, uint64_t bytes);
/** Removes the newest cells of @append again. EXIST: they stay, because they are no longer the last ones */
int pydaos_array_take_back(uint64_t oh, struct pydaos_append *append);
