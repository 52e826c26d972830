/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** A small POSIX tree in memory, with which the workload `turns' compares the results of libdfs. */
#pragma once

#include <stdint.h>
#include <sys/stat.h>

#define MODEL_NAME_NR    4u /**< a name is a number below this */
#define MODEL_NODE_MAX   64u
#define MODEL_FILE_BYTES 100u

/** The results that POSIX allows for a call: a bit for each errno. Where several errors apply, a call may report any of them. */
typedef uint64_t model_results_t;
#define MODEL_RESULT(err) ((model_results_t)1 << (err))
#define MODEL_OK          MODEL_RESULT(0)

struct model_node {
	mode_t             mode;
	struct model_node *parent; /**< NULL: the node is the top, or was removed */
	bool               is_removed;
	struct model_node *children[MODEL_NAME_NR];
	uint32_t           size;
	uint8_t            bytes[MODEL_FILE_BYTES]; /**< zeros from `size' on */
};

struct model_tree {
	uint32_t          node_nr;
	struct model_node nodes[MODEL_NODE_MAX]; /**< the first one is the top; none is used twice */
};

/* A function that returns MODEL_OK has changed the tree. */

void model_init(struct model_tree *tree);
/** The tree must have an unused node. */
model_results_t model_create(struct model_tree *tree, struct model_node *dir, uint32_t name, mode_t mode);
model_results_t model_remove(struct model_node *dir, uint32_t name);
model_results_t model_rename(struct model_node *dir, uint32_t name, struct model_node *new_dir, uint32_t new_name);
model_results_t model_exchange(struct model_node *dir1, uint32_t name1, struct model_node *dir2, uint32_t name2);
void model_write(struct model_node *file, const uint8_t *bytes, uint32_t byte_nr, uint32_t offset);
void model_truncate(struct model_node *file, uint32_t size);
