/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "container/cont_hdl_filter.h"

#include <stdlib.h>
#include <string.h>

static int
uuid_order(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(uuid_t));
}

void
cont_uuids_sort(uuid_t *uuids, uint32_t nr)
{
	if (nr > 0)
		qsort(uuids, nr, sizeof(uuid_t), uuid_order);
}

static bool
is_listed(const struct cont_hdl_filter *filter, const uuid_t uuid)
{
	for (uint32_t i = 0; i < filter->nr; i++)
		if (uuid_order(cont_hdl_filter_uuid(filter, i), uuid) == 0)
			return true;
	return false;
}

bool
cont_hdl_filter_matches(const struct cont_hdl_filter *filter, const uuid_t cont, const uuid_t hdl, const unsigned char *pool_hdl)
{
	switch (filter->kind) {
	case CONT_HDLS_NAMED:
		return is_listed(filter, hdl);
	case CONT_HDLS_ALL_BUT:
		return filter->nr == 0 || bsearch(hdl, filter->uuids, filter->nr, sizeof(uuid_t), uuid_order) == NULL;
	case CONT_HDLS_OF_POOL_HDL:
		return pool_hdl == NULL || is_listed(filter, pool_hdl);
	case CONT_HDLS_OF_CONT:
		return is_listed(filter, cont);
	}
	return true;
}
