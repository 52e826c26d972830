/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Opening an object again in another process, without a request, even if it has no name. dfuse does so after a restart. */
#include "dfs/dfs_internal.h"

void
dfs_obj_facts_get(const dfs_obj_t *obj, struct dfs_obj_facts *ret_facts)
{
	*ret_facts = (struct dfs_obj_facts){.oid = obj->oid,
					    .chunk_size = obj->chunk_size,
					    .mode = obj->mode,
					    .oclass = obj->oclass,
					    .has_acl = obj->has_acl,
					    .in_table = obj->in_table};
}

const char *
dfs_obj_link_text(const dfs_obj_t *obj)
{
	return obj->value == NULL ? "" : obj->value;
}

int
dfs_obj_reopen(dfs_t *dfs, const struct dfs_obj_facts *facts, daos_obj_id_t parent_oid, const char *name, const char *link_text,
	       dfs_obj_t **ret_obj)
{
	const struct dfs_entry entry = {.mode = facts->mode,
					.oid = facts->oid,
					.chunk_size = facts->chunk_size,
					.oclass = facts->oclass,
					.size = facts->has_acl ? DFS_SIZE_ACL : 0,
					.link_nr = facts->in_table,
					.value = S_ISLNK(facts->mode) ? (char *)link_text : NULL};

	return dfs_obj_from_entry(dfs, parent_oid, name, dfs->writable ? O_RDWR : O_RDONLY, &entry, ret_obj);
}
