/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "pool/pool_suppliers.h"

#include <stdlib.h>
#include "pool/pool_internal.h"

static struct pool_suppliers *
suppliers_of(struct ds_pool_child *child)
{
	struct pool_suppliers *all = &CONTAINER_OF(child, struct pool_child, pub)->suppliers;
	uint32_t               version = child->spc_pool->sp_map_version;

	if (all->map_version != version)
		all->nr = 0;
	all->map_version = version;
	return all;
}

static struct pool_supplier *
find(const struct pool_suppliers *all, struct pool_supplier supplier)
{
	for (uint32_t i = 0; i < all->nr; i++)
		if (all->v[i].rank == supplier.rank && all->v[i].tgt_idx == supplier.tgt_idx)
			return &all->v[i];
	return NULL;
}

bool
pool_suppliers_add(struct ds_pool_child *child, struct pool_supplier supplier)
{
	struct pool_suppliers *all = suppliers_of(child);
	struct pool_supplier  *v = find(all, supplier) != NULL ? NULL : realloc(all->v, (all->nr + 1) * sizeof(*v));

	if (v == NULL) /* Without memory, the next announcement adds it. */
		return false;
	all->v = v;
	all->v[all->nr++] = supplier;
	return true;
}

void
pool_suppliers_remove(struct ds_pool_child *child, struct pool_supplier supplier)
{
	struct pool_suppliers *all = suppliers_of(child);
	struct pool_supplier  *found = find(all, supplier);

	if (found != NULL)
		*found = all->v[--all->nr];
}

bool
pool_suppliers_have(struct ds_pool_child *child, struct pool_supplier supplier)
{
	return find(suppliers_of(child), supplier) != NULL;
}

bool
pool_suppliers_get(struct ds_pool_child *child, uint32_t idx, struct pool_supplier *ret_supplier)
{
	const struct pool_suppliers *all = suppliers_of(child);

	if (idx >= all->nr)
		return false;
	*ret_supplier = all->v[idx];
	return true;
}
