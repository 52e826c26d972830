/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of POSIX for names in a tree. */
#include "sim_tree_model.h"

#include <errno.h>
#include <string.h>
#include "base/log.h"

static bool
node_is_empty(const struct model_node *node)
{
	for (uint32_t name = 0; name < MODEL_NAME_NR; name++)
		if (node->children[name] != NULL)
			return false;
	return true;
}

/** Is @node the same as @top, or below it? */
static bool
node_is_within(const struct model_node *node, const struct model_node *top)
{
	while (node != NULL && node != top)
		node = node->parent;
	return node != NULL;
}

static void
name_set(struct model_node *dir, uint32_t name, struct model_node *node)
{
	dir->children[name] = node;
	node->parent = dir;
}

void
model_init(struct model_tree *tree)
{
	*tree = (struct model_tree){.node_nr = 1, .nodes[0].mode = S_IFDIR | 0755};
}

model_results_t
model_create(struct model_tree *tree, struct model_node *dir, uint32_t name, mode_t mode)
{
	D_ASSERT(tree->node_nr < MODEL_NODE_MAX);
	if (dir->is_removed)
		return MODEL_RESULT(ENOENT);
	if (dir->children[name] != NULL)
		return MODEL_RESULT(EEXIST);
	tree->nodes[tree->node_nr].mode = mode;
	name_set(dir, name, &tree->nodes[tree->node_nr++]);
	return MODEL_OK;
}

model_results_t
model_remove(struct model_node *dir, uint32_t name)
{
	struct model_node *node = dir->children[name];

	if (node == NULL)
		return MODEL_RESULT(ENOENT);
	if (!node_is_empty(node))
		return MODEL_RESULT(ENOTEMPTY);
	node->is_removed = true;
	node->parent = NULL;
	dir->children[name] = NULL;
	return MODEL_OK;
}

model_results_t
model_rename(struct model_node *dir, uint32_t name, struct model_node *new_dir, uint32_t new_name)
{
	struct model_node *node = dir->children[name], *replaced = new_dir->children[new_name];
	model_results_t    errors = 0;

	if (node == NULL || new_dir->is_removed)
		return MODEL_RESULT(ENOENT);
	if (node == replaced)
		return MODEL_OK;
	if (node_is_within(new_dir, node))
		errors |= MODEL_RESULT(EINVAL);
	if (replaced != NULL && S_ISDIR(node->mode) != S_ISDIR(replaced->mode))
		errors |= MODEL_RESULT(S_ISDIR(node->mode) ? ENOTDIR : EISDIR);
	if (replaced != NULL && !node_is_empty(replaced))
		errors |= MODEL_RESULT(ENOTEMPTY);
	if (errors != 0)
		return errors;
	if (replaced != NULL)
		(void)model_remove(new_dir, new_name);
	dir->children[name] = NULL;
	name_set(new_dir, new_name, node);
	return MODEL_OK;
}

model_results_t
model_exchange(struct model_node *dir1, uint32_t name1, struct model_node *dir2, uint32_t name2)
{
	struct model_node *node1 = dir1->children[name1], *node2 = dir2->children[name2];

	if (node1 == NULL || node2 == NULL)
		return MODEL_RESULT(ENOENT);
	if (node_is_within(dir2, node1) || node_is_within(dir1, node2))
		return MODEL_RESULT(EINVAL);
	name_set(dir1, name1, node2);
	name_set(dir2, name2, node1);
	return MODEL_OK;
}

void
model_write(struct model_node *file, const uint8_t *bytes, uint32_t byte_nr, uint32_t offset)
{
	D_ASSERT(offset + byte_nr <= MODEL_FILE_BYTES);
	memcpy(file->bytes + offset, bytes, byte_nr);
	if (offset + byte_nr > file->size)
		file->size = offset + byte_nr;
}

void
model_truncate(struct model_node *file, uint32_t size)
{
	memset(file->bytes + size, 0, MODEL_FILE_BYTES - size);
	file->size = size;
}
